// Every command, as a coroutine: a file for each group. A command writes its results
// to shell->out and answers with what went wrong.
#pragma once

#include <string>

#include "client/files/disk_traits.h"
#include "client/shell/shell.h"
#include "common/base/path.h"

namespace understudy::client {

// files.cc
Task<Status> run_create(Shell* shell, Command command);
Task<Status> run_read(Shell* shell, Command command);
Task<Status> run_put(Shell* shell, Command command);
Task<Status> run_get(Shell* shell, Command command);
Task<Status> run_append(Shell* shell, Command command);
Task<Status> run_delete(Shell* shell, Command command);
// Written so short a while ago that the next write might not show in its time.
bool is_young(Env& env, const FileInfo& info);
// A local file as the newest version. One that changes while it is read is read again, up to three times; changed: it did so
// to the end, and is stored as it was read. One `of_tree` keeps its time, and its mode unless `options` have one.
// `is_written`: it was named by itself, so as a rule nobody is half way through saving it.
class SourceTree;
Task<Result<wire::VersionReply>> put_local_file(Shell* shell, std::string local, std::string path, UploadOptions options,
                                                const SourceTree* of_tree, bool* changed, bool is_written = false);
constexpr std::string_view kStoredAsReadLast = ": changed each time it was read, and is stored as it was read last; put it again when it rests";
Status changed_meanwhile(const std::string& local);
// Where a GET is to go. A name that ends in a slash is made, if it is not there.
Result<bool> is_local_folder(Env& env, const std::string& local);
// Says so when it is done.
Task<Status> get_file(Shell* shell, std::string path, std::string local, DownloadOptions options);
// info.cc
Task<Status> run_info(Shell* shell, Command command);
Task<Status> run_explain(Shell* shell, Command command);
// past.cc
Task<Status> run_history(Shell* shell, Command command);
Task<Status> run_undo(Shell* shell, Command command);
Task<Status> run_undelete(Shell* shell, Command command);
Task<Status> run_purge(Shell* shell, Command command);
Task<Status> view_deleted(Shell* shell, bool all);
Task<Status> run_checkpoint(Shell* shell, Command command);
Task<Status> run_list_checkpoints(Shell* shell, Command command);
Task<Status> run_view_checkpoint(Shell* shell, Command command);
Task<Status> run_revert(Shell* shell, Command command);
// put_tree.cc, get_tree.cc
struct SyncOptions {
  bool replace = false;   // Also what is of another kind there.
  bool remove = false;    // What the other tree does not have.
  bool dry_run = false;   // Only says what it would do.
  bool checksum = false;  // Compares contents, whatever times say.
  bool renames = false;   // Renames in the target what was renamed in the source.
  bool spare_folders = false;  // For now no local folder makes way.
  bool compared = false;       // A moment ago, so what has the same size and time has the same content.
};
Task<Status> put_tree(Shell* shell, std::string local, std::string path, SyncOptions options);
Task<Status> get_tree(Shell* shell, std::string path, std::string local, SyncOptions options);
// sync.cc, sync_back.cc
Task<Status> run_sync(Shell* shell, Command command);
Task<Status> sync_back(Shell* shell, std::string path, std::string local, SyncOptions options);
struct ListedFile {
  Version version;   // The newest that the name node knows.
  std::string pair;  // An older name node does not tell.
  FileId file = kNoFile;
  std::optional<uint64_t> size_bytes{};
};
// The newest version of a file in a tree, or of another one that has its name by now. Where the half that answered first has not got the `listed` one yet, that one is
// fetched; if it cannot be, a note says so.
Task<Result<ReadAnswer>> download_listed(Shell* shell, std::string path, ListedFile listed, Sink* sink);
// By size, time and those bits of the mode, as the file's server knows them. A version before `listed` is not the same.
Task<Result<bool>> same_on_server(Shell* shell, FileInfo here, DiskTraits traits, std::string path, uint32_t mode_bits, Version listed = {});
// documents.cc
Task<Status> run_write(Shell* shell, Command command);
Task<Status> run_locks(Shell* shell, Command command);
Task<Status> run_stream(Shell* shell, Command command);
// folders.cc
Task<Status> run_create_folder(Shell* shell, Command command);
Task<Status> run_delete_folder(Shell* shell, Command command);
Task<Status> run_move(Shell* shell, Command command);
Task<Status> run_view_folder(Shell* shell, Command command);
Task<Status> run_view(Shell* shell, Command command);
Task<Status> run_search(Shell* shell, Command command);
Task<Status> run_cd(Shell* shell, Command command);
Task<Status> run_pwd(Shell* shell, Command command);
// people.cc
Task<Status> run_add_user(Shell* shell, Command command);
Task<Status> run_passwd(Shell* shell, Command command);
Task<Status> run_login(Shell* shell, Command command);
Task<Status> run_logout(Shell* shell, Command command);
Task<Status> run_del_user(Shell* shell, Command command);
Task<Status> run_who_am_i(Shell* shell, Command command);
Task<Status> run_list(Shell* shell, Command command);
Task<Status> run_add_access(Shell* shell, Command command);
Task<Status> run_rem_access(Shell* shell, Command command);
Task<Status> run_give(Shell* shell, Command command);
Task<Status> run_add_group(Shell* shell, Command command);
Task<Status> run_rem_group(Shell* shell, Command command);
Task<Status> run_groups(Shell* shell, Command command);
Task<Status> run_request_access(Shell* shell, Command command);
Task<Status> run_view_requests(Shell* shell, Command command);
Task<Status> run_approve(Shell* shell, Command command);
Task<Status> run_deny(Shell* shell, Command command);
Task<Status> run_rotate_keys(Shell* shell, Command command);
// cluster.cc
Task<Status> run_status(Shell* shell, Command command);
Task<Status> run_events(Shell* shell, Command command);
Task<Status> run_wait(Shell* shell, Command command);
Task<Status> run_promote(Shell* shell, Command command);
Task<Status> run_handback(Shell* shell, Command command);
Task<Status> run_drain(Shell* shell, Command command);
Task<Status> run_replace(Shell* shell, Command command);
Task<Status> run_set_durability(Shell* shell, Command command);
Task<Status> run_backup(Shell* shell, Command command);
// pairs.cc
Task<Status> run_balance(Shell* shell, Command command);
Task<Status> run_retire(Shell* shell, Command command);
Task<Status> run_set_place(Shell* shell, Command command);
// name_nodes.cc
Task<Status> run_name_nodes(Shell* shell, Command command);
// trust.cc
Task<Status> run_authority(Shell* shell, Command command);
Task<Status> run_join_token(Shell* shell, Command command);
Task<Status> run_join_tokens(Shell* shell, Command command);
Task<Status> run_revoke_token(Shell* shell, Command command);
Task<Status> run_rotate_authority(Shell* shell, Command command);
// help.cc
Task<Status> run_help(Shell* shell, Command command);
Task<Status> run_exit(Shell* shell, Command command);

// "file", "folder", "link"
std::string_view kind_name(wire::NodeKind kind);
// path, version, size_bytes, durability, second_holder
Json version_object(const std::string& path, const wire::VersionReply& reply);
// ", also on ss1_backup" of a sync write, else empty.
std::string also_on(const wire::VersionReply& reply);
// "put /a, version 1.2, 3 MB"
std::string done_line(std::string_view what, const std::string& path, const wire::VersionReply& reply);
// Tells of an answer that has an older version than this session saw, or is by a half that does not act as primary: by
// request, or because it was faster.
void note_whose(Shell* shell, const ReadAnswer& answer);
// Of an answer with `newer_away`.
std::string missing_words(const ReadAnswer& answer);
// Of the target of a file, as it was typed: NOT_FOUND if it ends in a slash and nothing has that name. True: it does, and a folder is there.
Task<Result<bool>> check_folder_if_meant(Shell* shell, std::string typed);
// At a prompt a content that ends within a line gets the rest of it.
void end_line(Shell* shell, const OutputSink& sink);
// "epoch.counter", "none"
std::string version_text(const wire::VersionNumber& version);

}  // namespace understudy::client
