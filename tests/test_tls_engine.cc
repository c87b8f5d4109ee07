// Two ends of a TLS connection, without a network between them.
#include <gtest/gtest.h>

#include "common/tls/tls_engine.h"
#include "tests/sim/some_bytes.h"
#include "tests/tls_fixture.h"

namespace understudy {
namespace {

// What `from` has to say, as `to` reads it. Adds the bytes on the line to `sent`.
Bytes carry(TlsEngine& from, TlsEngine& to, size_t* sent) {
  Bytes plain;
  for (Bytes& piece : from.take_output()) {
    *sent += piece.size();
    const Status fed = to.feed(std::move(piece), plain);
    EXPECT_TRUE(fed) << fed.error().message;
  }
  return plain;
}

// Of twenty writes each way, in bytes on the line.
size_t converse(uint64_t bytes_per_key) {
  const TestAuthority authority;
  TlsEngine client(*TlsContext::make(authority.client()), TlsEngine::Side::kClient, bytes_per_key);
  TlsEngine server(*TlsContext::make(authority.name_node()), TlsEngine::Side::kServer, bytes_per_key);
  Bytes nothing;
  size_t handshake = 0, sent = 0;
  EXPECT_TRUE(client.feed({}, nothing));
  carry(client, server, &handshake);
  carry(server, client, &handshake);
  carry(client, server, &handshake);
  for (int i = 0; i < 20; ++i) {
    const Bytes text = some_bytes(i, 40'000);
    EXPECT_TRUE(client.write(text) && carry(client, server, &sent) == text) << i;
    EXPECT_TRUE(server.write(text) && carry(server, client, &sent) == text) << i;
  }
  return sent;
}

// A connection between servers lasts for months, and its cipher may be another library's.
TEST(TlsEngine, ItGoesOnUnderANewKey) {
  constexpr size_t kKeyUpdateBytes = 27, kUpdatesEachWay = 6;
  EXPECT_EQ(converse(100'000) - converse(TlsEngine::kBytesPerKey), 2 * kUpdatesEachWay * kKeyUpdateBytes);
}

}  // namespace
}  // namespace understudy
