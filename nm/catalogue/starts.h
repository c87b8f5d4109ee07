// Tells an older copy of the catalogue from the newest, by what storage servers remember of the name node's
// log.
//
// Each start of a name node is a random number in the log, and every storage server is told the log's mark
// (that number, and how far the log is) and keeps it. A server that comes with a mark which does not stand in
// the log has heard a name node that this catalogue knows nothing of.
#pragma once

namespace understudy {

namespace wire {
class LogMark;
class RegisterRequest;
}  // namespace wire
class CatalogueStore;

// That server remembers what the catalogue lacks, or may. `mark`: what it kept; without a start: nothing.
// `alone`: there is no other name node.
bool is_behind(CatalogueStore& store, const wire::RegisterRequest& request, const wire::LogMark& mark,
               bool alone);
bool stands_in_log(const CatalogueStore& store, const wire::LogMark& mark, bool alone);

}  // namespace understudy
