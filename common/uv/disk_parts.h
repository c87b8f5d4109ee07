// Private to common/uv: what paths (disk.cc) and open folders (folder.cc) have in common.
#pragma once

#include <sys/stat.h>

#include <array>
#include <memory>
#include <string>

#include "common/env/file_warmer.h"
#include "common/env/folder.h"
#include "common/uv/file_bytes.h"
#include "common/uv/loop.h"

namespace understudy {

// Of a failed call on a name.
std::unexpected<Error> name_error(const std::string& path, int error_number);
std::unexpected<Error> read_error(const Descriptor& file, uint64_t offset, int error_number);

// Without a link's target.
FileInfo file_info(const struct stat& about);
// For utimensat(), of a time of modification.
std::array<timespec, 2> times_to_set(const FileTime& time);

// They set out for the page cache, if the file system is known to read without waiting.
void ask_ahead(const Descriptor& file, uint64_t offset, uint64_t size);
Future<Result<Bytes>> read_through_cache(UvLoop& loop, std::shared_ptr<Descriptor> file, uint64_t offset,
                                         uint32_t size);

// An open file, which is no folder.
std::unique_ptr<LocalFile> make_uv_file(UvLoop& loop, Disk& disk, std::shared_ptr<Descriptor> file);

// A deep tree has a descriptor open for each level: as many as the machine allows, where the usual number is
// too few. False: there are no more.
bool allow_more_files();

std::unique_ptr<FileWarmer> make_warmer(const std::string& path);

Result<std::unique_ptr<Folder>> open_uv_folder(UvLoop& loop, Disk& disk, const std::string& path);

// Sorted. It closes `number`, the folder at `path`; -1: that could not be opened, as errno says.
Result<std::vector<std::string>> names_in(int number, const std::string& path);

}  // namespace understudy
