/* engine_rocks_sift.cc - gives the space of dead rows back without the room that a compaction needs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A compaction keeps all its input files until it has written all its output, and the input may be most of the engine. Sifting rewrites
 * one file at a time, in its own level, so it needs room only for the live rows of that file. The tombstones and newer values that
 * make a row dead lie in other files, so a filter looks each row up in a snapshot of the whole engine, and turns a dead one into a
 * tombstone with the same sequence number.
 *
 * That changes nothing that anyone can read, now or after a crash, because whatever hides the row in the snapshot also hides the new
 * tombstone, provided that:
 *  1. the snapshot has all rows of the file;
 *  2. all writes up to the snapshot are durable;
 *  3. no other snapshot is older. Open iterators keep their files. */
#include <rocksdb/compaction_filter.h>
#include <rocksdb/db.h>
#include <rocksdb/listener.h>
#include <rocksdb/metadata.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "store/engine/share/file_system.h"

namespace
{
constexpr uint64_t MERGED_BYTES_MAX = 32u << 20; /* of small neighbours in level 0, which become one file */
constexpr uint64_t FILE_BYTES = 64u << 20;

rocksdb::DB *db_of(rocksdb_t *db) { return *reinterpret_cast<rocksdb::DB **>(db); /* its only member (db/c.cc) */ }

/* The rows of a snapshot. After any error it is `broken`, and what it shows means nothing. */
class LiveRows
{
  public:
    LiveRows(rocksdb::DB *db, const rocksdb::Snapshot *snapshot)
    {
        rocksdb::ReadOptions options;
        options.snapshot = snapshot;
        options.fill_cache = false;
        rows_.reset(db->NewIterator(options));
    }

    /* Keys have to come in rising order. In doubt, yes. */
    bool has(const rocksdb::Slice &key, const rocksdb::Slice &value)
    {
        if (placed_ && is_before(key)) next();
        if (!placed_ || is_before(key)) seek(key);
        return broken_ || (rows_->Valid() && rows_->key() == key && rows_->value() == value);
    }

    /* Whether the rows from `first` to `last` (empty: the end) take at most so many bytes. In doubt, no. */
    bool fit(const std::string &first, const std::string &last, uint64_t bytes_max)
    {
        uint64_t bytes = 0;
        for (seek(first); !broken_ && rows_->Valid() && (last.empty() || rows_->key().compare(last) <= 0); next()) {
            bytes += rows_->key().size() + rows_->value().size() + ROW_OVERHEAD_BYTES;
            if (bytes > bytes_max) return false;
        }
        return !broken_;
    }

  private:
    static constexpr uint64_t ROW_OVERHEAD_BYTES = 16;

    bool is_before(const rocksdb::Slice &key) const
    {
        return !broken_ && rows_->Valid() && rows_->key().compare(key) < 0;
    }

    void seek(const rocksdb::Slice &key)
    {
        rocks_watch_blocks();
        rows_->Seek(key);
        end_move();
    }

    void next()
    {
        rocks_watch_blocks();
        rows_->Next();
        end_move();
    }

    void end_move()
    {
        char *damage = rocks_block_error();
        broken_ = broken_ || damage != nullptr || !rows_->status().ok();
        placed_ = true;
        rocksdb_free(damage);
    }

    std::unique_ptr<rocksdb::Iterator> rows_;
    bool placed_ = false, broken_ = false;
};

thread_local LiveRows *sieve; /* CompactFiles runs on the thread that calls it */

class DropsDeadRows : public rocksdb::CompactionFilter
{
  public:
    bool Filter(int, const rocksdb::Slice &key, const rocksdb::Slice &value, std::string *, bool *) const override
    {
        return !sieve->has(key, value);
    }
    const char *Name() const override { return "cairn.sift"; }
};

class DropsDeadRowsFactory : public rocksdb::CompactionFilterFactory
{
  public:
    std::unique_ptr<rocksdb::CompactionFilter>
    CreateCompactionFilter(const rocksdb::CompactionFilter::Context &) override
    {
        return sieve != nullptr ? std::make_unique<DropsDeadRows>() : nullptr;
    }
    const char *Name() const override { return "cairn.sift"; }
};

/* The files that one step rewrites. */
struct Step {
    int level;
    std::vector<std::string> names;
    std::string first, last; /* keys */
    uint64_t bytes;
    bool overlaps; /* some range that was asked for */
};

bool overlaps(const rocksdb::SstFileMetaData &file, const rocks_sifting &c)
{
    return std::any_of(c.ranges, c.ranges + c.count, [&](const rocks_range &range) {
        const rocksdb::Slice lo(range.lo, range.lo_size), hi(range.hi, range.hi_size);
        return lo.compare(file.largestkey) <= 0 && (hi.empty() || hi.compare(file.smallestkey) > 0);
    });
}

/* Level 0 is ordered by sequence numbers. That of an ingested file may lie amid those of a flushed one, and RocksDB 7.8 takes a
 * merger of such files for corruption. So a file with a single number stays alone. */
std::vector<Step> plan(rocksdb::DB *db, const rocksdb::Snapshot *snapshot, const rocks_sifting &c,
                       uint64_t merged_bytes_max)
{
    rocksdb::ColumnFamilyMetaData all;
    std::vector<Step> steps;
    db->GetColumnFamilyMetaData(&all);
    for (const rocksdb::LevelMetaData &level : all.levels) {
        bool last_may_grow = false;
        for (const rocksdb::SstFileMetaData &file : level.files) {
            bool is_known = file.largest_seqno <= snapshot->GetSequenceNumber();
            bool may_merge = is_known && level.level == 0 && file.smallest_seqno != file.largest_seqno;
            bool joins = last_may_grow && may_merge && steps.back().bytes + file.size <= merged_bytes_max;
            last_may_grow = may_merge;
            if (!is_known) continue;
            if (!joins) steps.push_back({level.level, {}, file.smallestkey, file.largestkey, 0, false});
            Step &step = steps.back();
            step.names.push_back(file.name);
            step.first = std::min(step.first, file.smallestkey);
            step.last = std::max(step.last, file.largestkey);
            step.bytes += file.size;
            step.overlaps = step.overlaps || overlaps(file, c);
        }
    }
    auto is_needless = [](const Step &step) { return !step.overlaps && step.names.size() == 1; };
    steps.erase(std::remove_if(steps.begin(), steps.end(), is_needless), steps.end());
    /* The room that the small ones give back may let the large ones run. */
    std::stable_sort(steps.begin(), steps.end(), [](const Step &a, const Step &b) { return a.bytes < b.bytes; });
    return steps;
}

/* Each step has its own iterator, which would otherwise keep the files of the earlier steps on the disk. */
rocksdb::Status take_step(rocksdb::DB *db, const rocksdb::Snapshot *snapshot, const Step &step,
                          rocksdb::CompactionJobInfo *out_job = nullptr)
{
    rocksdb::CompactionOptions options;
    options.compression = rocksdb::kDisableCompressionOption; /* as the engine is configured */
    options.max_subcompactions = 1;
    if (step.level != 0) options.output_file_size_limit = FILE_BYTES;
    LiveRows rows(db, snapshot);
    sieve = &rows;
    rocksdb::Status status = db->CompactFiles(options, step.names, step.level, -1, nullptr, out_job);
    sieve = nullptr;
    return status;
}

const rocksdb::Snapshot *snapshot_of(const rocksdb_snapshot_t *snapshot)
{
    return *reinterpret_cast<const rocksdb::Snapshot *const *>(snapshot); /* its only member (db/c.cc) */
}
} // namespace

extern "C" void rocks_allow_sifting(rocksdb_options_t *options)
{
    reinterpret_cast<rocksdb::Options *>(options)->compaction_filter_factory = std::make_shared<DropsDeadRowsFactory>();
}

extern "C" bool rocks_is_oldest_snapshot(rocksdb_t *db, const rocksdb_snapshot_t *snapshot)
{
    return rocks_outwait_snapshots(db, snapshot_of(snapshot)->GetSequenceNumber());
}

extern "C" bool rocks_live_rows_fit(rocksdb_t *db, const rocksdb_snapshot_t *snapshot, uint64_t bytes_max)
{
    return LiveRows(db_of(db), snapshot_of(snapshot)).fit("", "", bytes_max);
}

extern "C" char *rocks_sift(rocksdb_t *handle, const rocksdb_snapshot_t *view, const rocks_sifting *c)
{
    rocksdb::DB *db = db_of(handle);
    const rocksdb::Snapshot *snapshot = snapshot_of(view);
    rocksdb::Status outcome;
    for (const Step &step : plan(db, snapshot, *c, std::min(MERGED_BYTES_MAX, c->room(c->ctx) / 2))) {
        uint64_t room = c->room(c->ctx);
        if (room == 0) return strdup(rocksdb::Status::NoSpace().ToString().c_str());
        /* Rewriting a shared table takes space for the rows that it has shared so far. */
        const std::string path = db->GetName() + step.names.front();
        if (rocks_is_shared_table(path.c_str())) room = std::min(room, rocks_bytes_freed_with(path.c_str()));
        if (step.bytes > room && !LiveRows(db, snapshot).fit(step.first, step.last, room)) continue;
        rocksdb::Status status = take_step(db, snapshot, step);
        bool is_taken = status.IsAborted() || status.IsInvalidArgument(); /* by a compaction, or gone already */
        if (is_taken) outcome = rocksdb::Status::Incomplete("a compaction has taken a file");
        else if (!status.ok()) return strdup(status.ToString().c_str());
    }
    return outcome.ok() ? nullptr : strdup(outcome.ToString().c_str());
}

extern "C" char *rocks_sift_file(rocksdb_t *handle, const rocksdb_snapshot_t *view, const char *path,
                                 uint64_t *out_written_bytes)
{
    rocksdb::DB *db = db_of(handle);
    std::vector<rocksdb::LiveFileMetaData> files;
    db->GetLiveFilesMetaData(&files);
    auto file = std::find_if(files.begin(), files.end(), [&](const auto &f) { return f.db_path + f.name == path; });
    rocksdb::CompactionJobInfo job;
    rocksdb::Status status = rocksdb::Status::Aborted();
    if (file != files.end() && file->largest_seqno <= snapshot_of(view)->GetSequenceNumber())
        status = take_step(db, snapshot_of(view), {file->level, {file->name}, {}, {}, file->size, true}, &job);
    job.status.PermitUncheckedError();
    if (status.IsAborted() || status.IsInvalidArgument())
        status = rocksdb::Status::Incomplete("a compaction has taken a file");
    if (status.ok()) *out_written_bytes = job.stats.total_output_bytes;
    return status.ok() ? nullptr : strdup(status.ToString().c_str());
}
