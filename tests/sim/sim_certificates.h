// Real TLS for a simulated cluster, and what an operator does for it: tokens are carried to servers that
// join, and ca.pem to the clients. While one of these lives, keys and signatures follow from the seed.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "common/tls/tls_credentials.h"
#include "tests/sim/sim_world.h"

namespace understudy::sim {

class SimCertificates {
 public:
  static constexpr const char* kTokenFile = "/token";

  // `leader` names the host of the name node that leads, if any. The world's processes end before this does.
  SimCertificates(SimWorld& world, std::function<std::string()> leader);
  ~SimCertificates();
  SimCertificates(const SimCertificates&) = delete;

  // They believe every authority that there has been.
  TlsCredentials* of_clients() { return &of_clients_; }
  // Copies "join-token" or "name-node-token" to kTokenFile of that host, as soon as there is one.
  Task<void> bring_token(Env& env, std::string name, std::string host);

 private:
  Task<void> watch_leader(Env& env);
  void copy_from(const SimDisk& disk);

  SimWorld& world_;
  std::function<std::string()> leader_;
  SimRandom random_;
  std::map<std::string, Bytes> copies_;
  TlsCredentials of_clients_;
};

}  // namespace understudy::sim
