/* engine_rocks_extra.cc - what engine_rocks.c needs of RocksDB and its C interface lacks.
 * SPDX-License-Identifier: Apache-2.0 */
#include "store/engine/engine_rocks_extra.h"

#include <rocksdb/db.h>
#include <rocksdb/options.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/rate_limiter.h>

#include <cstring>
#include <memory>

extern "C" void rocks_count_misses(bool on)
{
    if (on) {
        rocksdb::get_perf_context()->EnablePerLevelPerfContext();
        rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
    } else {
        rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable);
    }
}

extern "C" uint64_t rocks_misses(void)
{
    uint64_t n = 0;
    const auto *levels = rocksdb::get_perf_context()->level_to_perf_context;
    if (levels == nullptr) return 0;
    for (const auto &level : *levels) n += level.second.block_cache_miss_count;
    return n;
}

extern "C" char *rocks_verify_files(rocksdb_t *db)
{
    rocksdb::ReadOptions options;
    options.fill_cache = false;
    options.readahead_size = 1 << 20;
    rocksdb::Status status = (*reinterpret_cast<rocksdb::DB **>(db))->VerifyChecksum(options); /* db/c.cc */
    return status.ok() ? nullptr : strdup(status.ToString().c_str());
}

namespace
{
/* A rate limiter is asked before each write of a file's buffer. This one has no rate of its own. */
class BetweenPieces : public rocksdb::RateLimiter
{
  public:
    BetweenPieces(void (*between)(void *, bool), void *ctx) : between_(between), ctx_(ctx) {}

    using RateLimiter::Request;
    void Request(int64_t, rocksdb::Env::IOPriority priority) override
    {
        /* During a stall both have IO_USER. */
        if (priority == rocksdb::Env::IO_HIGH || priority == rocksdb::Env::IO_LOW)
            between_(ctx_, priority == rocksdb::Env::IO_HIGH);
    }
    int64_t GetSingleBurstBytes() const override { return INT32_MAX; }
    int64_t GetBytesPerSecond() const override { return 0; } /* so delayed_write_rate keeps its default */
    void SetBytesPerSecond(int64_t) override {}
    int64_t GetTotalBytesThrough(rocksdb::Env::IOPriority) const override { return 0; }
    int64_t GetTotalRequests(rocksdb::Env::IOPriority) const override { return 0; }

  private:
    void (*between_)(void *, bool);
    void *ctx_;
};
} // namespace

extern "C" void rocks_between_pieces(rocksdb_options_t *options, size_t piece_bytes,
                                     void (*between)(void *ctx, bool flush), void *ctx)
{
    auto *o = reinterpret_cast<rocksdb::Options *>(options); /* its only member (db/c.cc) */
    o->rate_limiter = std::make_shared<BetweenPieces>(between, ctx);
    o->writable_file_max_buffer_size = piece_bytes;
}
