// How a server's jemalloc is set; for its main file. Batches make and free hundreds of equal objects at once,
// more than a thread keeps at hand by default. MALLOC_CONF in the environment goes before this.
#pragma once

extern "C" {
const char* malloc_conf =
    "tcache_nslots_small_max:2048,lg_tcache_nslots_mul:4,tcache_gc_incr_bytes:4194304,oversize_threshold:0";
}
