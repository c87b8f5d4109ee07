// A local file that is being fetched. It is written beside the final name under a temporary one, for nobody
// else to read; finish() puts it in place. Runs of zeros become holes. Not finished, nothing of it stays,
// also when the process is interrupted.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "client/files/local_calls.h"
#include "client/session/transfer.h"
#include "common/env/folder.h"

namespace understudy::client {

class FileSink : public Sink {
 public:
  static Task<Result<std::unique_ptr<FileSink>>> create(Env& env, LocalCalls* calls_outliving,
                                                        std::string path);
  // Replaces whatever has that name there.
  static Task<Result<std::unique_ptr<FileSink>>> create(Env& env, LocalCalls* calls_outliving,
                                                        std::shared_ptr<Folder> folder, std::string name);
  ~FileSink() override;
  Task<Status> write(Bytes bytes) override;
  Task<Status> write_zeros(uint64_t size) override;
  Status restart() override;
  // Of the file that has the name at the last moment; perhaps on another thread.
  using MayReplace = std::function<Status(const FileInfo&)>;
  Task<Status> finish(Attributes attributes, MayReplace may_replace = {});
  // Also behind an error of finish(), if that was only about its mode or time.
  bool is_in_place() const;
  void drop();

 private:
  struct Part;
  FileSink(LocalCalls* calls, std::shared_ptr<Part> part);

  LocalCalls* calls_;
  std::shared_ptr<Part> part_;
  uint64_t size_ = 0;
  bool ends_in_hole_ = false;
};

// Removes what FileSinks have not finished: for an interruption, which ends the process.
void remove_unfinished_files();

}  // namespace understudy::client
