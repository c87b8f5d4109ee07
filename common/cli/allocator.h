// How a server's jemalloc is set; for its main file. MALLOC_CONF in the environment goes before this.
//
// Batches make and free hundreds of equal objects at once, more than a thread keeps at hand by default.
// Huge pages save faults and look-ups of pages (docs/decisions/0001-libraries.md). Each arena begins some of
// its own, so there is one. Other processors may have huge pages of up to 512 MiB, and get none.
// Without its background thread it gives memory back only while the server allocates.
#pragma once

extern "C" {
const char* malloc_conf =
#if defined(__x86_64__)
    "thp:always,metadata_thp:always,narenas:1,"
#endif
    "background_thread:true,"
    "tcache_nslots_small_max:2048,lg_tcache_nslots_mul:4,tcache_gc_incr_bytes:4194304,oversize_threshold:0";
}
