// The client's own side of a transfer: local files, standard input and output.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/files/local_calls.h"
#include "client/session/transfer.h"
#include "client/terminal/console.h"
#include "common/env/folder.h"

namespace understudy::client {

// Standard input as bytes and as lines, in one order.
class StandardInput {
 public:
  // `console` outlives it.
  StandardInput(Env& env, Console& console) : env_(env), console_(console) {}
  // What is there, at least one byte; empty at its end.
  Task<Result<Bytes>> read();
  // Without its newline; nothing at the end. INVALID for a line of more than 16 MiB.
  Task<Result<std::optional<std::string>>> next_line();
  uint64_t lines_taken() const { return lines_taken_; }
  // A whole one has been read already.
  bool has_line() const { return buffer_.find('\n', at_) != Bytes::npos; }
  // What has been read already and not taken; it may end inside a line.
  std::string_view ahead() const { return std::string_view(buffer_).substr(at_); }

 private:
  Env& env_;
  Console& console_;
  Bytes buffer_;
  size_t at_ = 0;  // What stands before it in buffer_ was taken already.
  uint64_t lines_taken_ = 0;
  bool ended_ = false;
};

class OutputSink : public Sink {
 public:
  OutputSink(Env& env, Console& console) : env_(env), console_(console) {}
  Task<Status> write(Bytes bytes) override;
  Status restart() override;
  // Whether a prompt behind it would stand at the start of a line.
  bool at_line_start() const { return at_line_start_; }

 private:
  Env& env_;
  Console& console_;
  bool written_ = false;
  bool at_line_start_ = true;
};

class FileSource : public Source {
 public:
  // NOT_FOUND, IS_FOLDER, or the system's words.
  static Result<std::unique_ptr<FileSource>> open(Env& env, std::string path);
  // `info`: from before it was opened.
  FileSource(Env& env, std::string path, std::unique_ptr<File> file, FileInfo info)
      : env_(env), path_(std::move(path)), file_(std::move(file)), info_(std::move(info)), changed_at_(changed_at()) {}
  Task<Result<Bytes>> read(uint64_t offset, uint32_t size) override;
  // The same from its beginning, as its only read: then it is closed.
  static Task<Result<Bytes>> read_once(std::shared_ptr<FileSource> source, uint32_t size, LocalCalls* calls_outliving);
  uint64_t size_bytes() const override { return info_.size_bytes; }
  uint64_t hole_at(uint64_t offset) const override;
  const FileInfo& info() const { return info_; }
  // Whether somebody wrote the file while it was read, as was seen at its end: then that read is refused with CONFLICT,
  // before a mixture of old and new is stored, unless it is to be taken as it is.
  bool changed() const { return changed_; }
  void take_as_it_is() { as_it_is_ = true; }
  // Its ctime, on a real disk.
  std::optional<FileTime> changed_at() const;
  // Until a write would show in its times, for `longest` at most. False: that is not known, or it was written meanwhile.
  Task<bool> until_writes_show(Duration longest) const;

 private:
  Future<Result<Bytes>> read_listed(uint64_t offset, uint32_t size);
  bool is_as_before() const;
  Status note_end(bool as_before);
  Env& env_;
  std::string path_;
  std::unique_ptr<File> file_;
  FileInfo info_;
  std::optional<FileTime> changed_at_;
  bool changed_ = false;
  bool as_it_is_ = false;
};

// Whose links a typed path leads through, at any level. What is written goes through the user's own and root's: anybody may have put
// others into a shared folder, to anywhere.
enum class Follow : uint8_t { kAll, kOwn };

// What stands behind the links at the end of `path`, which becomes its own name. Opening something else than a file may block
// for ever, and renaming onto a device would replace it.
Result<FileInfo> behind_links(Env& env, std::string& path, Follow follow);

// Makes room for a name in a folder: what is no folder is replaced by renaming onto it, an empty folder goes, another one is
// NOT_EMPTY.
Status clear_the_way(Folder& folder, const std::string& name, bool dry_run = false);

// For what gets its real name when it is whole.
std::string temporary_name(Env& env);
bool is_temporary_name(std::string_view name);
// That name is gone by the time that somebody reads of it.
Status by_final_name(Error error, const std::string& temporary, const std::string& name);

// "folder/name"
std::string join_local(const std::string& folder, const std::string& name);
// The last name of a path, "a" of "/x/a/".
std::string last_name(std::string_view path);

}  // namespace understudy::client
