/* engine_rocks_marks.cc - marks files with many deletions for compaction.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A marked file is compacted into the next level, whose new files are marked in turn, until the tombstone has met all that it
 * covers. The marks are in the manifest, so a restart loses none.
 *
 * Tombstones that are neighbours in a file may lie scattered among the rows of other files. Scans lose little to those, and a compaction
 * would rewrite all the live rows between them. So a run of tombstones counts only if a scan of a sample of it meets mostly dead
 * rows. The space of scattered rows comes back by engine_shrink.
 *
 * A flushed file reaches over all keys, so its compaction rewrites the whole base level. Range tombstones therefore count only if they
 * hide a fair part of that much. Otherwise each small replica that left a node would cost it a hundred megabytes of writes.
 *
 * A compaction ends its files so that each reaches over only a little of the next level. But it can end one only at a key, so a file with
 * two range tombstones may reach over a whole table between them. Compacting that would take the room of the table a second time. Such a
 * file is not marked, and the rows below its tombstones are left to engine_shrink. */
#include <rocksdb/db.h>
#include <rocksdb/metadata.h>
#include <rocksdb/options.h>
#include <rocksdb/table_properties.h>

#include <algorithm>
#include <memory>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "store/engine/engine_rocks_extra.h"

namespace
{
constexpr uint64_t RUN_MIN = 32768;         /* a steady sweep of history leaves shorter runs, between rows that stay */
constexpr uint64_t SAMPLE = 1024;           /* tombstones at the end of a run */
constexpr uint64_t STEPS_A_ROW_MAX = 5;     /* a dead row takes two, so two in three may be dead */
constexpr uint64_t HIDDEN_SHARE = 8;        /* range tombstones must hide one byte for this many of the base level */
constexpr uint64_t ENDS_BYTES = 128u << 20; /* of the two files that lie under the ends of any file */

class MarksDeletions : public rocksdb::TablePropertiesCollector
{
  public:
    MarksDeletions(rocksdb::DB *db, int level) : db_(db), level_(level) {}

    /* The range tombstones come last, in the order of their first keys. */
    rocksdb::Status AddUserKey(const rocksdb::Slice &key, const rocksdb::Slice &value, rocksdb::EntryType type,
                               rocksdb::SequenceNumber, uint64_t) override
    {
        run_ = type == rocksdb::kEntryDelete ? run_ + 1 : 0;
        if (run_ == RUN_MIN - SAMPLE) sample_from_ = key.ToString();
        marked_ = marked_ || (run_ == RUN_MIN && is_mostly_dead(key));
        if (run_ == RUN_MIN) run_ = 0;
        if (type == rocksdb::kEntryRangeDeletion) add_range(key.ToString(), value.ToString());
        else if (level_ > 0) last_.assign(key.data(), key.size());
        if (first_.empty()) first_ = key.ToString();
        return rocksdb::Status::OK();
    }
    rocksdb::Status Finish(rocksdb::UserCollectedProperties *) override
    {
        if (deleted_.empty()) return rocksdb::Status::OK();
        if (db_ == nullptr) marked_ = true;
        else if (level_ <= 0) marked_ = marked_ || hides_much();
        else marked_ = !reaches_too_far();
        return rocksdb::Status::OK();
    }
    rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
    const char *Name() const override { return "cairn.deletions"; }
    bool NeedCompact() const override { return marked_; }

  private:
    /* RocksDB holds no lock while it writes a file. In doubt, yes. */
    bool is_mostly_dead(const rocksdb::Slice &sample_to) const
    {
        if (db_ == nullptr) return true;
        rocksdb::ReadOptions options;
        options.iterate_upper_bound = &sample_to;
        options.fill_cache = false;
        options.max_skippable_internal_keys = STEPS_A_ROW_MAX * SAMPLE;
        std::unique_ptr<rocksdb::Iterator> rows(db_->NewIterator(options));
        uint64_t live = 0, steps = 0;
        rocks_count_misses(true);
        const uint64_t before = rocks_count_steps().skipped;
        for (rows->Seek(sample_from_); rows->Valid() && steps < STEPS_A_ROW_MAX * SAMPLE; rows->Next()) {
            steps = rocks_count_steps().skipped - before;
            live++;
        }
        steps = rocks_count_steps().skipped - before;
        rocks_count_misses(false);
        return steps >= STEPS_A_ROW_MAX * live || !rows->status().ok();
    }

    void add_range(std::string lo, std::string hi)
    {
        if (deleted_.empty() || deleted_.back().second < lo) deleted_.emplace_back(std::move(lo), std::move(hi));
        else deleted_.back().second = std::max(deleted_.back().second, hi);
    }

    bool hides_much() const
    {
        std::vector<rocksdb::Range> ranges;
        std::vector<uint64_t> hidden_bytes(deleted_.size());
        uint64_t engine_bytes = 0;
        for (const auto &[lo, hi] : deleted_) ranges.emplace_back(lo, hi);
        if (!db_->GetApproximateSizes(ranges.data(), static_cast<int>(ranges.size()), hidden_bytes.data()).ok() ||
            !db_->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &engine_bytes))
            return true;
        return HIDDEN_SHARE * std::reduce(hidden_bytes.begin(), hidden_bytes.end()) >=
               std::min(engine_bytes, db_->GetOptions().max_bytes_for_level_base);
    }

    bool is_deleted(const rocksdb::SstFileMetaData &file) const
    {
        auto range = std::partition_point(deleted_.begin(), deleted_.end(),
                                          [&](const auto &r) { return r.second <= file.smallestkey; });
        return range != deleted_.end() && range->first <= file.smallestkey && file.largestkey < range->second;
    }

    bool reaches_too_far() const
    {
        const std::string &first = std::min(first_, deleted_.front().first),
                          &last = std::max(last_, deleted_.back().second);
        rocksdb::ColumnFamilyMetaData all;
        uint64_t kept_bytes = 0;
        db_->GetColumnFamilyMetaData(&all);
        auto next = std::find_if(all.levels.begin(), all.levels.end(),
                                 [&](const auto &level) { return level.level > level_ && !level.files.empty(); });
        if (next == all.levels.end()) return false;
        for (const rocksdb::SstFileMetaData &file : next->files)
            if (first <= file.largestkey && file.smallestkey <= last && !is_deleted(file)) kept_bytes += file.size;
        return kept_bytes > db_->GetOptions().max_compaction_bytes + ENDS_BYTES;
    }

    rocksdb::DB *const db_; /* null: it is being opened or closed */
    const int level_;
    uint64_t run_ = 0;
    bool marked_ = false;
    std::string first_, last_, sample_from_;
    std::vector<std::pair<std::string, std::string>> deleted_;
};

class MarksDeletionsFactory : public rocksdb::TablePropertiesCollectorFactory
{
  public:
    MarksDeletionsFactory(rocksdb_t *(*opened)(void *), void *ctx) : opened_(opened), ctx_(ctx) {}

    rocksdb::TablePropertiesCollector *CreateTablePropertiesCollector(Context context) override
    {
        auto **db = reinterpret_cast<rocksdb::DB **>(opened_(ctx_)); /* its only member (db/c.cc) */
        return new MarksDeletions(db != nullptr ? *db : nullptr, context.level_at_creation);
    }
    const char *Name() const override { return "cairn.deletions"; }

  private:
    rocksdb_t *(*opened_)(void *);
    void *ctx_;
};
} // namespace

extern "C" void rocks_compact_deleted_rows(rocksdb_options_t *options, rocksdb_t *(*opened)(void *ctx), void *ctx)
{
    reinterpret_cast<rocksdb::Options *>(options)->table_properties_collector_factories.push_back(
        std::make_shared<MarksDeletionsFactory>(opened, ctx));
}
