// Contents cross the network compressed, where both ends have said in their Hello that they take them so
// (docs/wire.md). Passwords, tokens and capabilities never do: how short they get would tell of them.
#pragma once

#include "common/wire/frame.h"

namespace understudy {

// Says it in a Hello, or in its answer; whether the other end did.
void offer_compression(Bytes& hello);
bool offers_compression(BytesView hello);

// The parts that hold contents, where it pays.
void compress_frame(Frame& frame);
// INVALID: a part is damaged, longer than its limit, or many times longer than it came.
Status decompress_frame(Frame& frame, FrameLimits limits);

}  // namespace understudy
