// The table of commands (grammar.h). A command of a later version stands here by
// name, so that it is refused as such.
#include <algorithm>
#include <cctype>

#include "client/shell/grammar.h"

namespace understudy::client {
namespace {

using enum CommandId;
using enum ArgumentKind;
constexpr uint8_t kAny = 255;
constexpr OptionSpec kSpool{"--spool", "DIR|off", "with -: where a long input is kept for a failover; default $TMPDIR or /var/tmp"};

const std::vector<CommandSpec>& table() {
  static const std::vector<CommandSpec> commands = {
      // Files
      {kCreate, "CREATE", "CREATE f", "an empty file, owned by its creator", 1, 1, {kPath}, {}},
      {kRead, "READ", "READ f [--version V] [--range A-B]", "exact bytes to standard output", 1, 1, {kPath},
       {{"--version", "V", "an older version, epoch.counter"},
        {"--range", "A-B", "bytes A to B, both inclusive; either may be left out"}}},
      {kStream, "STREAM", "STREAM f", "word by word, 0.1 s apart, from the last committed version", 1, 1, {kPath}, {}},
      {kPut, "PUT", "PUT [-r] local|- f | PUT local... d", "any bytes as one new version, into f if that is a folder, or several files into d; - is standard input", 2, kAny,
       {kLocalPath, kPath}, {{"-r", "", "a whole folder, merged into the path", 2},
        {"--checksum", "", "with -r: compares contents, where else size and time decide"}, kSpool}},
      {kGet, "GET", "GET [-r] f local|- | GET f... local", "the way back, of several files into a local folder; - is standard output", 2, kAny, {kPath, kLocalPath},
       {{"-r", "", "a whole folder", 2}}},
      {kSync, "SYNC", "SYNC [--delete [--renames]] [--dry-run] [--checksum] local path | SYNC --back ... path local",
       "makes a folder of the store like a local one, carrying what differs; --back: the other way", 2, 2, {kLocalPath, kPath},
       {{"--delete", "", "removes what the other one does not have"},
        {"--renames", "", "with --delete: a file that was renamed or moved is renamed there too, and does not travel"},
        {"--dry-run", "", "only lists what it would do"},
        {"--checksum", "", "compares contents, where else size and time decide"},
        {"--back", "", "from the store, which then stands first, to the local folder"}}},
      {kAppend, "APPEND", "APPEND [--encoding NAME] f text...|-", "the words joined by one blank, without a newline; - is standard input",
       2, kAny, {kPath, kText}, {{"--encoding", "NAME", "of a file that is not in UTF-8: windows-1252, ..."}, kSpool}, true},
      {kDelete, "DELETE", "DELETE [--skip-missing] f...", "removes files", 1, kAny, {kPath},
       {{"--skip-missing", "", "a name that is not there is no error"}}},
      {kUndelete, "UNDELETE", "UNDELETE f|d | UNDELETE -r [--since TIME] [--dry-run] d",
       "brings a removed file back, with its past, or a removed folder, with all that was in it", 1, 1, {kPath},
       {{"-r", "", "all that was deleted in a folder and below it"},
        {"--since", "TIME", "with -r: only what was deleted in the last 10m, 2h, ..."},
        {"--dry-run", "", "with -r: only lists what it would bring back"}}},
      {kPurge, "PURGE", "PURGE [-a]", "gives the space of removed files and folders back now: UNDELETE brings none of them back any more", 0, 0, {},
       {{"-a", "", "everybody's; administrators only"}}},
      {kInfo, "INFO", "INFO f|d", "all that is known of a file or folder, and who may do what with it", 1, 1, {kPath}, {}},
      {kHistory, "HISTORY", "HISTORY f", "its versions, newest first: when, by whom, how large, made by what", 1, 1, {kPath},
       {}},
      {kUndo, "UNDO", "UNDO f", "takes the last change back, as a new version; again: one further", 1, 1, {kPath}, {}},
      {kWait, "WAIT", "WAIT [path] [time]", "until both halves durably hold the newest versions, or for so long", 0, 3,
       {kPath, kText}, {}},
      // Documents
      {kWrite, "WRITE", "WRITE f sentence [--edit '<word> <content>']...",
       "edits one sentence: lines of <word> <content>, then ETIRW commits, ABORT drops", 2, 2, {kPath, kText},
       {{"--edit", "'<word> <content>'", "an edit line; all given are applied and committed"},
        {"--encoding", "NAME", "of a file that is not in UTF-8: windows-1252, ..."}}},
      {kCheckpoint, "CHECKPOINT", "CHECKPOINT f tag", "names the newest version", 2, 2, {kPath, kText}, {}},
      {kListCheckpoints, "LISTCHECKPOINTS", "LISTCHECKPOINTS f", "its tags, with version, time and user", 1, 1, {kPath}, {}},
      {kViewCheckpoint, "VIEWCHECKPOINT", "VIEWCHECKPOINT f tag", "a named version's content", 2, 2, {kPath, kText}, {}},
      {kRevert, "REVERT", "REVERT f tag", "a named version's content as a new version", 2, 2, {kPath, kText}, {}},
      {kLocks, "LOCKS", "LOCKS [f] | LOCKS --break f sentence", "who is writing which sentence; the owner ends it with --break", 0, 2,
       {kPath, kText}, {{"--break", "", "drops what is being written in that sentence; the file's owner only"}}},
      // Folders and names
      {kCreateFolder, "CREATEFOLDER", "CREATEFOLDER [-p] d", "a folder", 1, 1, {kFolder},
       {{"-p", "", "its parents too; no error if it is there"}}},
      {kDeleteFolder, "DELETEFOLDER", "DELETEFOLDER [-r] d", "removes an empty folder", 1, 1, {kFolder},
       {{"-r", "", "with all that is in it; UNDELETE brings it back"}}},
      {kMove, "MOVE", "MOVE from to | MOVE [--skip-missing] from... d", "a file or folder to a new name, or any number into a folder", 2, kAny,
       {kPath, kPath}, {{"--skip-missing", "", "a name that is not there is no error"}}},
      {kViewFolder, "VIEWFOLDER", "VIEWFOLDER [d]", "what is in a folder", 0, 1, {kFolder}, {}},
      {kView, "VIEW", "VIEW [-a] [-l] [d] | VIEW [-a] --deleted", "the files of the user; with a folder, those in it and below", 0, 1, {kFolder},
       {{"-a", "", "everybody's files"},
        {"-l", "", "with words, characters, last access, owner"},
        {"--deleted", "", "removed files and folders that UNDELETE brings back, newest first", 0}}},
      {kSearch, "SEARCH", "SEARCH text|pattern [d]",
       "names that contain the text, in any letter case, or fit a pattern as '*.txt'; with a folder, those in it and below", 1, 2, {kText, kFolder}},
      {kCd, "CD", "CD [d]", "changes the shell's folder; / if none is given", 0, 1, {kFolder}, {}},
      {kPwd, "PWD", "PWD", "the shell's folder", 0, 0, {}, {}},
      // People
      {kAddAccess, "ADDACCESS", "ADDACCESS -R|-W f user|@group", "lets a user or group read, or write and read; of a folder: all that is in it",
       2, 2, {kPath, kText}, {{"-R", "", "to read"}, {"-W", "", "to write, and read"}}},
      {kRemAccess, "REMACCESS", "REMACCESS f user|@group", "takes access away, at once; what the user owns in a folder stays theirs", 2, 2, {kPath, kText}, {}},
      {kGive, "GIVE", "GIVE [-r] f user", "makes a file or folder another user's", 2, 2, {kPath, kText},
       {{"-r", "", "with all in the folder that belongs to its owner"}}},
      {kRequestAccess, "REQUESTACCESS", "REQUESTACCESS -R|-W f", "asks the owner for access", 1, 1, {kPath},
       {{"-R", "", "to read"}, {"-W", "", "to write, and read"}}},
      {kViewRequests, "VIEWREQUESTS", "VIEWREQUESTS", "the requests that wait for you, and your own", 0, 0, {}, {}},
      {kApprove, "APPROVE", "APPROVE id", "grants a request", 1, 1, {kText}, {}},
      {kDeny, "DENY", "DENY id", "refuses a request", 1, 1, {kText}, {}},
      {kList, "LIST", "LIST", "every user ever registered", 0, 0, {}, {}},
      {kAddGroup, "ADDGROUP", "ADDGROUP group [user...]", "makes a group, or puts users into one; access lists name it as @group", 1, kAny, {kText}, {}},
      {kRemGroup, "REMGROUP", "REMGROUP group [user...]", "takes users out of a group, or ends it", 1, kAny, {kText}, {}},
      {kGroups, "GROUPS", "GROUPS", "every group, and who is in it", 0, 0, {}, {}},
      {kAddUser, "ADDUSER", "ADDUSER name [--admin]", "registers a user; the password is asked for, or in UNDERSTUDY_NEW_PASSWORD",
       1, 1, {kText}, {{"--admin", "", "who may do everything"}}},
      {kDelUser, "DELUSER", "DELUSER name [--give-to USER]", "removes a user; CONFLICT while they own something and nobody is named to have it",
       1, 1, {kText}, {{"--give-to", "USER", "whose all of theirs is from then on"}}},
      {kPasswd, "PASSWD", "PASSWD [user]", "a new password; an administrator sets anybody's", 0, 1, {kText}, {}},
      {kWhoAmI, "WHOAMI", "WHOAMI", "who you are here", 0, 0, {}, {}},
      {kLogin, "LOGIN", "LOGIN name", "becomes a user, and stays one for the next commands", 1, 1, {kText}, {}},
      {kLogout, "LOGOUT", "LOGOUT [--all]", "ends the session, also for whoever copied its token", 0, 0, {},
       {{"--all", "", "every session of yours, on every machine"}}},
      // The cluster
      {kStatus, "STATUS", "STATUS [--watch]", "whether all data is on both machines, and every server's state", 0, 0,
       {}, {{"--watch", "", "drawn again every second"}}},
      {kExplain, "EXPLAIN", "EXPLAIN f", "where the file is and why, and what if a server dies now", 1, 1, {kPath}, {}},
      {kEvents, "EVENTS", "EVENTS [--follow]", "failures, promotions, hand-backs, versions set aside", 0, 0, {},
       {{"--follow", "", "and what happens from now on"}}},
      {kPromote, "PROMOTE", "PROMOTE pair [--force]", "the backup acts as primary, without losing a write, until HANDBACK", 1, 1,
       {kServer}, {{"--force", "", "serve from the half that is left, in sync or not; what may be lost is named"}}},
      {kHandback, "HANDBACK", "HANDBACK pair", "the home primary acts again", 1, 1, {kServer}, {}},
      {kDrain, "DRAIN", "DRAIN server", "its partner takes over and holds everything: the server may be stopped; HANDBACK ends it", 1, 1, {kServer}, {}},
      {kReplace, "REPLACE", "REPLACE server [--force]", "lets an empty server take a dead one's name and place", 1, 1, {kServer},
       {{"--force", "", "although its disk alone has the newest version of some files, which are lost with it"}}},
      {kSetDurability, "SETDURABILITY", "SETDURABILITY path async|sync",
       "what written means in a folder and all below it, from now on: on one machine, or on two", 2, 2, {kFolder, kText}, {}},
      {kBalance, "BALANCE", "BALANCE [--dry-run] | BALANCE pause|resume|stop", "moves files between pairs until each has its share, in proportion to its disk",
       0, 1, {kText}, {{"--dry-run", "", "only says what would move"}}},
      {kRetire, "RETIRE", "RETIRE pair [--cancel]", "moves all files of a pair to the others, and lets its servers go", 1, 1, {kServer},
       {{"--cancel", "", "it stays after all"}}},
      {kSetPlace, "SETPLACE", "SETPLACE path pair|any", "to which pair new files in a folder and all below it go", 2, 2, {kFolder, kServer}, {}},
      {kBackup, "BACKUP", "BACKUP [folder]", "a copy of the running name node's folder, on its own machine: a whole path there, or by itself under its data folder",
       0, 1, {kText}, {}},
      {kNameNodes, "NAMENODES", "NAMENODES [--lead NAME | --remove NAME [--force]]", "which name nodes there are, who leads, and how far behind the others are",
       0, 0, {}, {{"--lead", "NAME", "that one leads from now on; nobody notices"},
                  {"--remove", "NAME", "it is a name node no more"},
                  {"--force", "", "although it alone keeps acknowledged versions for a storage server that is away"}}},
      {kRotateKeys, "ROTATEKEYS", "ROTATEKEYS", "new keys for sessions and capabilities", 0, 0, {}, {}},
      {kAuthority, "AUTHORITY", "AUTHORITY", "the certificate and fingerprint by which the cluster is recognised", 0, 0, {}, {}},
      {kJoinToken, "JOINTOKEN", "JOINTOKEN [--lifetime TIME] [--for SERVER]", "a new join token, for a storage server", 0, 0, {},
       {{"--lifetime", "TIME", "how long it holds; default 24h"},
        {"--for", "SERVER", "lets that server in once with another key, as with an older copy of its folder"}}},
      {kJoinTokens, "JOINTOKENS", "JOINTOKENS", "the join tokens that hold", 0, 0, {}, {}},
      {kRevokeToken, "REVOKETOKEN", "REVOKETOKEN id|--all", "a join token holds no more", 0, 1, {},
       {{"--all", "", "none of those given out until now"}}},
      {kRotateAuthority, "ROTATEAUTHORITY", "ROTATEAUTHORITY [--finish]", "a new authority beside the old one; then without it", 0, 0,
       {}, {{"--finish", "", "the old one counts no more"}, {"--force", "", "although some server has no new certificate yet"}}},
      // The shell
      {kHelp, "HELP", "HELP [command]", "this list, or one command", 0, 1, {kCommand}, {}},
      {kExit, "EXIT", "EXIT", "leaves the shell", 0, 0, {}, {}},
  };
  return commands;
}

}  // namespace

std::span<const CommandSpec> command_table() { return table(); }

const CommandSpec* find_command(std::string_view name) {
  auto same = [](char a, char b) { return std::toupper(static_cast<unsigned char>(a)) == b; };
  for (const CommandSpec& command : table()) {
    if (std::ranges::equal(name, command.name, same)) return &command;
  }
  return nullptr;
}

std::string help_text(const CommandSpec& command) {
  std::string text = std::string(command.usage) + "\n    " + std::string(command.help) + "\n";
  for (const OptionSpec& option : command.options) {
    std::string name = std::string(option.name) + (option.value.empty() ? "" : " ") + std::string(option.value);
    name.resize(std::max<size_t>(name.size() + 2, 18), ' ');
    text += "    " + name + std::string(option.help) + "\n";
  }
  return text;
}

std::string help_text(bool narrow) {
  std::string text;
  for (const CommandSpec& command : table()) {
    if (narrow) {
      text += std::string(command.usage) + "\n    " + std::string(command.help) + "\n";
      continue;
    }
    std::string usage(command.usage);
    usage.resize(std::max<size_t>(usage.size() + 2, 38), ' ');
    text += usage + std::string(command.help) + "\n";
  }
  return text;
}

}  // namespace understudy::client
