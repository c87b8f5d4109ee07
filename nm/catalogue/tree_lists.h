// Access lists from before a folder's list counted for all that is in it: each said all there was to say of
// its object, and was copied to what was made in a folder. Taken over, what a folder gives anyway goes from
// the lists of what is in it, so that it ends with the folder's entry; and where a folder would give somebody
// more than before, a limit stands, until the folder's entry is given anew or the object is moved. So
// everybody may do just what they might.
#pragma once

#include <functional>

#include "nm/catalogue/store.h"

namespace understudy {

// with_deleted: deleted files get limits too, for the folders that they would come back to.
// is_old: whether that object's list is one of those. changed: entries went from the object's list.
void take_over_lists(CatalogueStore& store, bool with_deleted, const std::function<bool(FileId)>& is_old,
                     const std::function<void(const Node&)>& changed);

}  // namespace understudy
