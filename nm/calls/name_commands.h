// The commands that clients' changes of names become.
#pragma once

#include <string>

#include "common/wire/commands.pb.h"
#include "common/wire/convert.h"
#include "nm/catalogue/proposer.h"
#include "nm/core/command_level.h"

namespace understudy {

inline wire::Command command_of(const wire::CreateFolderRequest& request, const std::string& user,
                                const Proposer& proposer) {
  wire::Command command;
  auto* folder = command.mutable_create_folder();
  folder->set_path(request.path());
  folder->set_parents(request.parents());
  folder->set_exist_ok(request.exist_ok());
  folder->set_owner(user);
  folder->set_links_must_lead(proposer.all_know(kLevelOfLeadingLinks));
  put_attributes(*folder, attributes_of(request));
  return command;
}

inline wire::Command command_of(const wire::CreateLinkRequest& request, const std::string& user) {
  wire::Command command;
  auto* link = command.mutable_create_link();
  link->set_path(request.path());
  link->set_target(request.target());
  link->set_replace(request.replace());
  link->set_owner(user);
  put_attributes(*link, attributes_of(request));
  return command;
}

inline wire::Command command_of(const wire::SetAttributesRequest& request) {
  wire::Command command;
  auto* attributes = command.mutable_set_attributes();
  attributes->set_path(request.path());
  put_attributes(*attributes, attributes_of(request));
  return command;
}

inline wire::Command command_of(const wire::MoveRequest& request, const Proposer& proposer) {
  wire::Command command;
  command.mutable_move()->set_from(request.from());
  command.mutable_move()->set_to(request.to());
  command.mutable_move()->set_only_into(request.only_into() && proposer.all_know(kLevelOfMovesInto));
  return command;
}

}  // namespace understudy
