// Which commands of the log a program knows. Whoever applies the log ends at one that it does not know, so
// whoever leads writes newer ones only while every name node of its group knows them: Proposer::all_know().
// Each command tells the level in use, so a name node that goes back to an older program ends too.
#pragma once

#include <cstdint>

namespace understudy {

// Rises by one in a release that adds commands, or fields that change what a command does.
inline constexpr uint32_t kLevelOfMoves = 1;         // Also Together, and the fields that came with them.
inline constexpr uint32_t kLevelOfRuns = 2;          // create_file_beside.
inline constexpr uint32_t kLevelOfSingleRuns = 3;    // create_file_in_run.
inline constexpr uint32_t kLevelOfOwedNames = 4;     // RegisterServer.names_at_once.
inline constexpr uint32_t kLevelOfLeadingLinks = 5;  // CreateFolder.links_must_lead.
// RemovedFile.has_parent, RemoveUser.with_removed_folders, PasswordHash.leaving.
inline constexpr uint32_t kLevelOfWholeRemovals = 6;
inline constexpr uint32_t kLevelOfNewStores = 7;         // RegisterServer.with_root and ends_absence.
inline constexpr uint32_t kLevelOfCheckedPasswords = 7;  // SetPassword.of_generation.
inline constexpr uint32_t kLevelOfSparedReturns = 8;     // Announced.spares_returns.
inline constexpr uint32_t kLevelOfOwnLines = 8;          // from_own_line.
inline constexpr uint32_t kLevelOfKeptMissing = 9;       // keeps_missing, only_checkpoints_since.
inline constexpr uint32_t kLevelOfMissedVersions = 10;   // RemovedFile.stands_on, Announced.tells_parents.
inline constexpr uint32_t kLevelOfOwnTombstones = 10;    // JobDone.apart_since.
inline constexpr uint32_t kLevelOfToldJoins =
    10;  // From this one on, a name node tells its level when it joins.
inline constexpr uint32_t kLevelOfDeleters = 11;         // also_deleter.
inline constexpr uint32_t kLevelOfClosedDeleted = 12;    // FollowTree.with_deleted.
inline constexpr uint32_t kLevelOfAgreedClocks = 13;     // Command.clock_us.
inline constexpr uint32_t kLevelOfSamePersons = 14;      // AddUser.same_person.
inline constexpr uint32_t kLevelOfComparedTargets = 14;  // AddHints.compared.
inline constexpr uint32_t kLevelOfNotedSetBacks = 15;    // RegisterServer.notes_set_back.
inline constexpr uint32_t kLevelOfMovesInto = 15;        // MoveNode.only_into.
inline constexpr uint32_t kLevelOfSparedDeleted = 16;    // ForgetDeleted.after_us.
inline constexpr uint32_t kLevelOfSameNodes = 16;        // SetOwner.top, RemoveIntent.only_id.
inline constexpr uint32_t kLevelOfRenewedRows = 17;      // JobDone.newest.
inline constexpr uint32_t kLevelOfRowsAsSeen = 18;       // JobDone.newest.version, NewJob.unannounced.
inline constexpr uint32_t kLevelOfToldGroupEnds = 19;    // SetGroup.tells_servers.
inline constexpr uint32_t kLevelOfRequestsAnew = 19;     // AskAccess.numbers_anew.
inline constexpr uint32_t kLevelOfOwnDeleted = 19;       // of_owner.
inline constexpr uint32_t kCommandLevel = kLevelOfToldGroupEnds;

}  // namespace understudy
