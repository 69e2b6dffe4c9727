/* engine_rocks_extra.cc - what engine_rocks.c needs of RocksDB and its C interface lacks.
 * SPDX-License-Identifier: Apache-2.0 */
#include "store/engine/engine_rocks_extra.h"

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/rate_limiter.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "store/engine/engine_rocks_version.h"

extern "C" unsigned rocks_version(void) { return ROCKS_VERSION; }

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

extern "C" struct rocks_steps rocks_count_steps(void)
{
    const rocksdb::PerfContext *counts = rocksdb::get_perf_context();
    return {counts->internal_delete_skipped_count + counts->internal_key_skipped_count,
            counts->user_key_comparison_count};
}

static rocksdb::DB *db_of(rocksdb_t *db)
{
    return *reinterpret_cast<rocksdb::DB **>(db); /* its only member (db/c.cc) */
}

extern "C" char *rocks_compact_range(rocksdb_t *db, const char *lo, size_t lo_size, const char *hi, size_t hi_size)
{
    rocksdb::CompactRangeOptions options;
    options.exclusive_manual_compaction = false;
    options.allow_write_stall = true; /* it does not wait for a quiet moment */
    options.bottommost_level_compaction =
        rocksdb::BottommostLevelCompaction::kSkip; /* the filter is only for sifting */
    const rocksdb::Slice first(lo, lo_size), last(hi, hi_size);
    rocksdb::Status status = db_of(db)->CompactRange(options, &first, hi_size != 0 ? &last : nullptr);
    return status.ok() ? nullptr : strdup(status.ToString().c_str());
}

/* DB::VerifyChecksum opens each file anew, without its number. Those of table_file.c have no identity of their own either, so in the block
 * cache one would find the index of another. */
extern "C" char *rocks_verify_files(rocksdb_t *db)
{
    rocksdb::BlockBasedTableOptions uncached;
    rocksdb::Options options;
    rocksdb::ReadOptions reading;
    std::vector<rocksdb::LiveFileMetaData> files;
    uncached.no_block_cache = true;
    options.env = db_of(db)->GetEnv();
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(uncached));
    reading.readahead_size = 1 << 20;
    db_of(db)->GetLiveFilesMetaData(&files);
    for (const rocksdb::LiveFileMetaData &file : files) {
        rocksdb::Status status = rocksdb::VerifySstFileChecksum(options, rocksdb::EnvOptions(), reading,
                                                                file.db_path + file.name, file.largest_seqno);
        if (status.ok()) continue;
        std::vector<rocksdb::LiveFileMetaData> now; /* a compaction may have read it and deleted it meanwhile */
        db_of(db)->GetLiveFilesMetaData(&now);
        if (std::any_of(now.begin(), now.end(), [&](const auto &live) { return live.name == file.name; }))
            return strdup(status.ToString().c_str());
    }
    return nullptr;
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

/* RocksDB's own recovery waits for as much free space as the failed job could need at worst, and until then refuses the
 * very compactions that would free some. */
class NoSpace : public rocksdb::EventListener
{
  public:
    NoSpace(void (*tell)(void *), void *ctx) : tell_(tell), ctx_(ctx) {}

    void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status error, bool *auto_recovery) override
    {
        if (!error.IsNoSpace()) return;
        *auto_recovery = false;
        tell_(ctx_);
    }

  private:
    void (*tell_)(void *);
    void *ctx_;
};

class ToCallback : public rocksdb::Logger
{
  public:
    explicit ToCallback(void (*tell)(bool, const char *)) : Logger(rocksdb::WARN_LEVEL), tell_(tell) {}

    void Logv(const char *, va_list) override {} /* lines without a level only list the options */
    void Logv(const rocksdb::InfoLogLevel level, const char *format, va_list args) override
    {
        char line[400];
        if (level < rocksdb::WARN_LEVEL || level == rocksdb::HEADER_LEVEL) return;
        vsnprintf(line, sizeof line, format, args);
        std::replace(line, line + strlen(line), '\n', ' ');
        std::replace(line, line + strlen(line), '"', '\'');
        tell_(level > rocksdb::WARN_LEVEL, line);
    }

  private:
    void (*tell_)(bool, const char *);
};
} // namespace

extern "C" void rocks_log_to(rocksdb_options_t *options, void (*tell)(bool is_error, const char *line))
{
    reinterpret_cast<rocksdb::Options *>(options)->info_log = std::make_shared<ToCallback>(tell);
}

extern "C" void rocks_on_no_space(rocksdb_options_t *options, void (*tell)(void *ctx), void *ctx)
{
    reinterpret_cast<rocksdb::Options *>(options)->listeners.push_back(std::make_shared<NoSpace>(tell, ctx));
}

extern "C" char *rocks_resume(rocksdb_t *db)
{
    rocksdb::Status status = db_of(db)->Resume();
    return status.ok() ? nullptr : strdup(status.ToString().c_str());
}

extern "C" void rocks_between_pieces(rocksdb_options_t *options, size_t piece_bytes,
                                     void (*between)(void *ctx, bool flush), void *ctx)
{
    auto *o = reinterpret_cast<rocksdb::Options *>(options); /* its only member (db/c.cc) */
    o->rate_limiter = std::make_shared<BetweenPieces>(between, ctx);
    o->writable_file_max_buffer_size = piece_bytes;
}

extern "C" void rocks_set_sizes(rocksdb_t *db, rocks_sizes sizes)
{
    /* This cannot fail for valid options: RocksDB only logs it if the file OPTIONS can't be written. */
    db_of(db)
        ->SetOptions({{"target_file_size_base", std::to_string(sizes.file_bytes)},
                      {"max_compaction_bytes", std::to_string(sizes.compaction_bytes)},
                      {"max_bytes_for_level_base", std::to_string(sizes.base_level_bytes)}})
        .PermitUncheckedError();
}
