// What is here, as the name node asks for it: to compare the halves of a pair, and to build a catalogue anew.
#pragma once

#include "ss/store/versions.h"

namespace understudy {

class Inventory {
 public:
  Inventory(StoreCore& core, Versions& versions) : core_(core), env_(core.env()), versions_(versions) {}

  // As FileStore has them.
  Task<Result<wire::DigestReply>> digest(wire::DigestRequest request);
  Task<Result<wire::ListPartitionReply>> list_partition(wire::ListPartitionRequest request);
  Result<wire::ListPartitionReply> list_changed(const wire::ListPartitionRequest& request);
  Result<wire::ListAsideReply> list_aside(const wire::ListAsideRequest& request);
  Result<wire::MemberStatReply> member_stat(FileId file);
  Task<Result<wire::ListObjectsReply>> list_objects(wire::ListObjectsRequest request);

 private:
  Task<Result<wire::ListPartitionReply>> list_only(wire::ListPartitionRequest request);
  Result<wire::FileDigest> listed(const ObjectRow& object);
  // Of a version that was set aside: whether the newer one as which it came back is here too.
  Result<bool> came_back_here(const VersionRow& row);
  Task<Result<wire::NameRecord>> name_of_object(ObjectRow object);

  StoreCore& core_;
  Env& env_;
  Versions& versions_;
};

}  // namespace understudy
