#include "nm/catalogue/tree_lists.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "nm/catalogue/catalogue.h"

namespace understudy {
namespace {

constexpr uint32_t kNodesAtOnce = 1000;

// What a folder gives, to whom.
using Gives = std::map<std::string, Right, std::less<>>;

class TakeOver {
 public:
  TakeOver(CatalogueStore& store, const std::function<bool(FileId)>& is_old,
           const std::function<void(const Node&)>& changed)
      : store_(store), people_(store.people()), is_old_(is_old), changed_(changed) {
    std::string after;
    for (auto page = people_.users(after, kNodesAtOnce); !page.empty();
         page = people_.users(after, kNodesAtOnce)) {
      after = page.back().name;
      for (const UserRow& user : page) {
        if (user.administrator) administrators_.insert(user.name);
      }
    }
    administrators_.insert(kFirstUser);
    auto any = store_.db().statement("SELECT 1 FROM access LIMIT 1");
    any_lists_ = any.step().value_or(true);
  }

  void run(bool with_deleted) {
    for (FileId top : {kRootFolder, kTrashFolder}) {
      if (auto node = store_.node(top)) open_.push_back({top, gives_of(*node, std::make_shared<Gives>())});
    }
    while (!open_.empty()) {
      const Folder folder = std::move(open_.back());
      open_.pop_back();
      std::string after;
      for (bool more = true; more;) {
        const auto page = store_.children(folder.id, after, kNodesAtOnce);
        more = page.size() == kNodesAtOnce;
        for (const Node& node : page) settle(node, folder.gives);
        if (more) after = page.back().name;
      }
    }
    if (with_deleted) limit_deleted();
    forget_lists_of_deleted();
  }

 private:
  struct Folder {
    FileId id;
    std::shared_ptr<const Gives> gives;
  };

  void limit_deleted() {
    DeletedFile last;
    for (bool more = true; more;) {
      const auto page = store_.deleted(last.deleted_us, last.id, "", kNodesAtOnce);
      more = page.size() == kNodesAtOnce && page.back().deleted_us != 0;
      for (const DeletedFile& file : page) {
        const auto node = is_old_(file.id) ? store_.deleted_node(file.id) : std::nullopt;
        if (node) fit(*node, *gives_above(file.path));
      }
      if (more) last = page.back();
    }
  }

  // Of those folders of the path that are there.
  std::shared_ptr<const Gives> gives_above(std::string_view path) {
    const std::string_view folder = path.substr(0, path.rfind('/'));
    if (last_gives_ && folder == last_folder_) return last_gives_;
    last_folder_ = folder;
    last_gives_ = std::make_shared<Gives>();
    std::optional<Node> at = store_.node(kRootFolder);
    for (std::string_view rest = folder; at && at->kind == NodeKind::kFolder;) {
      last_gives_ = gives_of(*at, last_gives_);
      if (rest.empty()) break;
      const std::string_view name = rest.substr(1, rest.find('/', 1) - 1);
      rest.remove_prefix(1 + name.size());
      at = store_.child(at->id, name);
    }
    return last_gives_;
  }

  // What comes back gets the rights of the folder that it comes to.
  void forget_lists_of_deleted() {
    if (!any_lists_) return;
    std::vector<FileId> deleted;
    {
      auto rows = store_.db().statement(
          "SELECT DISTINCT a.object FROM access a JOIN nodes n ON n.id = a.object WHERE n.state = 3");
      while (rows.step().value_or(false)) deleted.push_back(FileId{rows.column_uint64(0)});
    }
    for (FileId id : deleted) {
      if (!is_old_(id)) continue;
      for (const AccessRow& row : people_.access_list(id, "", UINT32_MAX)) people_.erase_access(id, row.user);
    }
  }

  std::vector<AccessRow> list_of(const Node& node) {
    return any_lists_ && node.kind != NodeKind::kLink ? people_.access_list(node.id, "", UINT32_MAX)
                                                      : std::vector<AccessRow>();
  }

  void settle(const Node& node, const std::shared_ptr<const Gives>& above) {
    if (is_old_(node.id) && fit(node, *above)) changed_(node);
    if (node.kind == NodeKind::kFolder) open_.push_back({node.id, gives_of(node, above)});
  }

  // True: entries went from its list.
  bool fit(const Node& node, const Gives& above) {
    std::vector<AccessRow> list;
    bool listed = false;
    bool fewer = false;
    for (const auto& [user, given] : above) {
      const bool counts = node.kind != NodeKind::kLink || given == Right::kOwn;  // Links have no lists.
      if (!counts || user == node.owner) continue;
      if (!std::exchange(listed, true)) list = list_of(node);
      auto row = std::ranges::lower_bound(list, user, {}, &AccessRow::user);
      const bool has_row = row != list.end() && row->user == user;
      const Right before = has_row ? row->right : Right::kNone;
      if (before > given) continue;
      if (before < given) people_.put_limit(node.id, user, before);
      if (!has_row) continue;
      people_.erase_access(node.id, user);
      fewer = true;
    }
    return fewer;
  }

  // With the same list as above mostly, which then stands in memory once.
  std::shared_ptr<const Gives> gives_of(const Node& folder, const std::shared_ptr<const Gives>& above) {
    Gives gives = *above;
    for (const AccessRow& limit : people_.limits(folder.id)) {
      if (auto given = gives.find(limit.user); given != gives.end())
        given->second = std::min(given->second, limit.right);
    }
    for (const AccessRow& row : list_of(folder)) {
      if (row.since_us == 0) gives[row.user] = std::max(gives[row.user], row.right);
    }
    if (!folder.owner.empty()) gives[folder.owner] = Right::kOwn;
    std::erase_if(gives, [this](const auto& one) {
      return one.second == Right::kNone || administrators_.contains(one.first);
    });
    return gives == *above ? above : std::make_shared<const Gives>(std::move(gives));
  }

  CatalogueStore& store_;
  PeopleStore& people_;
  const std::function<bool(FileId)>& is_old_;
  const std::function<void(const Node&)>& changed_;
  std::set<std::string, std::less<>> administrators_;  // They may do everything anyway.
  std::vector<Folder> open_;
  std::string last_folder_;
  std::shared_ptr<const Gives> last_gives_;
  bool any_lists_ = true;
};

}  // namespace

void take_over_lists(CatalogueStore& store, bool with_deleted, const std::function<bool(FileId)>& is_old,
                     const std::function<void(const Node&)>& changed) {
  TakeOver(store, is_old, changed).run(with_deleted);
}

}  // namespace understudy
