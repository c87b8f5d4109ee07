#include "tests/sim/sim_certificates.h"

#include <openssl/rand.h>

#include <algorithm>
#include <utility>

#include "common/env/sync.h"
#include "common/tls/certificates.h"

namespace understudy::sim {
namespace {

constexpr Duration kLeadersFilesCopiedEvery = std::chrono::milliseconds(20);

// Signatures differ in length, and so would the times of all that follows. nullptr: OpenSSL's own again.
void let_openssl_draw_from(SimRandom* random) {
  static SimRandom* source = nullptr;
  static RAND_METHOD method{};
  source = random;
  method.status = [] { return 1; };
  method.bytes = [](unsigned char* to, int size) {
    std::generate_n(to, size, [] { return static_cast<unsigned char>(source->next()); });
    return 1;
  };
  // The other way is a provider, which cannot be changed once it has been used.
#pragma clang diagnostic push
#pragma clang diagnostic ignored "-Wdeprecated-declarations"
  CHECK(RAND_set_rand_method(random == nullptr ? RAND_OpenSSL() : &method) == 1);
#pragma clang diagnostic pop
}

}  // namespace

SimCertificates::SimCertificates(SimWorld& world, std::function<std::string()> leader)
    : world_(world), leader_(std::move(leader)), random_(world.random("keys")) {
  let_openssl_draw_from(&random_);
  world.start(world.host("courier"), "courier", [this](Env& env) { return watch_leader(env); });
}

SimCertificates::~SimCertificates() { let_openssl_draw_from(nullptr); }

Task<void> SimCertificates::watch_leader(Env& env) {
  while (true) {
    if (const std::string leader = leader_(); !leader.empty()) copy_from(world_.host(leader).disk);
    co_await sleep_for(env, kLeadersFilesCopiedEvery);
  }
}

void SimCertificates::copy_from(const SimDisk& disk) {
  const Bytes before = copies_["ca.pem"];
  for (const std::string name : {"ca.pem", "join-token", "name-node-token"}) {
    if (auto content = disk.peek("/data/" + name)) copies_[name] = *std::move(content);
  }
  if (copies_["ca.pem"] == before) return;
  TlsMaterial material = of_clients_.material();
  const auto authorities = parse_pem_certificates(copies_["ca.pem"]);
  CHECK(authorities.has_value());
  for (const Bytes& one : *authorities) {
    if (std::ranges::count(material.authorities, one) == 0) material.authorities.push_back(one);
  }
  CHECK(of_clients_.set(std::move(material)).has_value());
}

Task<void> SimCertificates::bring_token(Env& env, std::string name, std::string host) {
  while (!copies_.contains(name)) co_await sleep_for(env, kLeadersFilesCopiedEvery);
  world_.host(host).disk.put(kTokenFile, copies_.at(name));
}

}  // namespace understudy::sim
