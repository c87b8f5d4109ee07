// Which of SQLite's own file layers opens a database.
//
// The usual one maps the index of the write-ahead log from a file (-shm), and writes there even to read.
// Where a file system needs new space for every write, that ends the process by SIGBUS on a full disk, and
// some FUSE drivers map no file at all. So there the index stays in the process's memory, and other processes
// are locked out of the database.
#pragma once

#include <string>

namespace understudy {

// Empty: the usual one.
std::string system_vfs_for(const std::string& path);

// Heeds no locks, for a look at a database from which this process is locked out.
inline constexpr char kVfsWithoutLocks[] = "unix-none";

}  // namespace understudy
