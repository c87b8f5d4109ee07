// A written sentence put in its place in the newest version: a new version with one run of its bytes replaced.
#pragma once

#include <functional>

#include "common/base/result.h"
#include "common/env/task.h"
#include "ss/core/edit_trail.h"
#include "ss/core/write_session.h"
#include "ss/store/file_store.h"

namespace understudy {

// `base`: the newest appended version, a text of that style, in which the sentence that began `begun_before`
// (sentences_begun()) stands at `place`. CONFLICT if another one is the newest by then.
// `appended` is told of the new version before that is durable.
Task<Result<VersionInfo>> merge_sentence(FileStore* store, Change change, Appended base, TextStyle style,
                                         SentencePlace place, int64_t begun_before, WriteSession writing,
                                         std::function<void(Version, const Splice&)> appended);

}  // namespace understudy
