// A local tree that is being stored. Others may write to it meanwhile, so nothing below its top is reached
// through a link: that could lead to whatever the user who runs this may read.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/files/local_io.h"
#include "common/env/folder.h"

namespace understudy::client {

// None of these names in that folder is a file, link or folder that somebody has put there.
bool is_nobodys_data(Folder& folder, const std::vector<std::string>& names);

// Every `local` is the top's path, with names joined to it.
class SourceTree {
 public:
  SourceTree(Env& env, std::string top) : env_(env), top_(std::move(top)) {}

  // Its top has nobody's data, like a disk that is not mounted.
  bool looks_empty() const;
  // CONFLICT, as for files: a link stands there, or on the way.
  Result<std::unique_ptr<Folder>> open_folder(const std::string& local) const;
  Result<std::unique_ptr<FileSource>> open_file(const std::string& local) const;
  // For many files of one folder, which stays open. If that has moved, the file counts as changed once it is
  // read.
  Task<Result<std::shared_ptr<FileSource>>> open_next_file(std::string local, LocalCalls* calls_outliving);

 private:
  Env& env_;
  const std::string top_;
  std::string last_path_;
  std::shared_ptr<Folder> last_;
};

}  // namespace understudy::client
