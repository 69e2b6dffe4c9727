/* engine_rocks_runs.cc - has compactions end their files where bulk runs have ended, so that the next runs fit between them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * RocksDB puts an ingested file into a level only if no file there reaches over it. A compacted file usually reaches from a table's
 * last row to the replicas' own rows, and so over all that a load is about to add. While the last level is the only one in use, each
 * run would go to level 0, and every dozen of them would have the whole table rewritten.
 *
 * Rows that are appended by ordinary writes, such as a topic's records or the old rows of a large DELETE, need the same gap. So a file
 * also ends after a long *stretch* of keys that begin alike. The later ones then move down to the last level without being rewritten.
 *
 * They also end them before and after shared tables and their sources, which a file that reached over them would have rewritten on its way down. */
#include <rocksdb/db.h>
#include <rocksdb/metadata.h>
#include <rocksdb/options.h>
#include <rocksdb/sst_partitioner.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "store/engine/engine_rocks_merge.h"
#include "store/engine/share/file_system.h"

namespace
{
/* More than level 0 can hold, so a compaction knows the ends of all runs that it takes from there. */
constexpr size_t ENDS_MAX = 64;
constexpr size_t STRETCH_PREFIX_BYTES = 13;      /* the keys of one SQL table or topic share at least so many */
constexpr uint64_t STRETCH_BYTES_MIN = 16 << 20; /* so these cuts add at most one file for so many bytes */

std::vector<std::string> shared_bounds(rocks_directory *directory, const rocksdb::Slice &first,
                                       const rocksdb::Slice &last)
{
    std::vector<std::string> bounds;
    const rocks_range range = {first.data(), last.data(), first.size(), last.size()};
    auto add = [](void *all, const char *key, size_t size) {
        static_cast<std::vector<std::string> *>(all)->emplace_back(key, size);
    };
    rocks_each_shared_bound(directory, &range, add, &bounds);
    return bounds;
}

class CutsAfterRuns : public rocksdb::SstPartitioner
{
  public:
    CutsAfterRuns(std::vector<std::string> sorted_ends, rocks_directory *files)
        : ends(std::move(sorted_ends)), directory(files)
    {
    }
    const char *Name() const override { return "CutsAfterRuns"; }
    bool CanDoTrivialMove(const rocksdb::Slice &first, const rocksdb::Slice &last) override
    {
        return shared_bounds(directory, first, last).empty();
    }

    /* The keys rise from call to call. */
    rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest &request) override
    {
        bool cuts = false;
        for (; next < ends.size() && request.current_user_key->compare(ends[next]) >= 0; next++)
            cuts = request.prev_user_key->compare(ends[next]) < 0;
        return ends_long_stretch(request) || cuts ? rocksdb::kRequired : rocksdb::kNotRequired;
    }

  private:
    bool ends_long_stretch(const rocksdb::PartitionerRequest &request)
    {
        const uint64_t size = request.current_output_file_size;
        stretch_bytes += size >= file_bytes ? size - file_bytes : size; /* or another file has begun */
        file_bytes = size;
        const rocksdb::Slice &last = *request.prev_user_key;
        if (request.current_user_key->starts_with({last.data(), std::min(last.size(), STRETCH_PREFIX_BYTES)}))
            return false;
        return std::exchange(stretch_bytes, 0) >= STRETCH_BYTES_MIN && rocks_thread_merging() == ROCKS_NOT_MERGING;
    }

    std::vector<std::string> ends;
    rocks_directory *directory;
    size_t next = 0;
    uint64_t stretch_bytes = 0, file_bytes = 0;
};

class RunEnds : public rocksdb::SstPartitionerFactory
{
  public:
    explicit RunEnds(rocks_directory *files) : directory(files) {}
    const char *Name() const override { return "RunEnds"; }

    void add(std::string key)
    {
        std::lock_guard<std::mutex> guard(mutex);
        if (ends.size() == ENDS_MAX) ends.pop_front();
        ends.push_back(std::move(key));
    }

    std::unique_ptr<rocksdb::SstPartitioner>
    CreatePartitioner(const rocksdb::SstPartitioner::Context &context) const override
    {
        std::vector<std::string> sorted = shared_bounds(directory, context.smallest_user_key, context.largest_user_key);
        std::lock_guard<std::mutex> guard(mutex);
        if (rocks_thread_merging() == ROCKS_NOT_MERGING) sorted.insert(sorted.end(), ends.begin(), ends.end());
        /* The replicas' own rows begin there, and all future tables lie just below. */
        if (context.output_level == ROCKS_LAST_LEVEL) sorted.emplace_back("\xff");
        std::sort(sorted.begin(), sorted.end());
        return std::make_unique<CutsAfterRuns>(std::move(sorted), directory);
    }

  private:
    rocks_directory *directory;
    mutable std::mutex mutex;
    std::deque<std::string> ends; /* just above the last keys of the latest runs */
};
} // namespace

extern "C" void rocks_leave_room_for_runs(rocksdb_options_t *options, rocks_directory *directory)
{
    reinterpret_cast<rocksdb::Options *>(options)->sst_partitioner_factory = std::make_shared<RunEnds>(directory);
}

extern "C" void rocks_note_run_end(rocksdb_options_t *options, const char *key, size_t size)
{
    auto *factory = reinterpret_cast<rocksdb::Options *>(options)->sst_partitioner_factory.get();
    static_cast<RunEnds *>(factory)->add(std::string(key, size) + '\0');
}

/* While only the last level has files, level 0 is compacted straight into it, and each time all ingested files are
 * rewritten. Once the level above it has one, that takes the flushes, until it has outgrown max_bytes_for_level_base. */
extern "C" void rocks_open_upper_level(rocksdb_t *handle)
{
    rocksdb::DB *db = *reinterpret_cast<rocksdb::DB **>(handle); /* its only member (db/c.cc) */
    rocksdb::ColumnFamilyMetaData all;
    db->GetColumnFamilyMetaData(&all);
    const size_t last = all.levels.size() - 1;
    for (size_t level = 1; level < last; level++)
        if (!all.levels[level].files.empty()) return;
    const auto &flushed = all.levels[0].files;
    if (flushed.empty() || flushed.back().being_compacted) return;
    rocksdb::CompactionOptions options;
    options.compression = rocksdb::kDisableCompressionOption; /* as the level has it */
    /* The oldest file. If this fails, the next ingestion tries again. */
    db->CompactFiles(options, {flushed.back().name}, static_cast<int>(last) - 1).PermitUncheckedError();
}

extern "C" void rocks_make_room_at(rocksdb_t *handle, const char *key, size_t size)
{
    rocksdb::DB *db = *reinterpret_cast<rocksdb::DB **>(handle); /* its only member (db/c.cc) */
    const std::string at(key, size);
    rocksdb::ColumnFamilyMetaData all;
    rocksdb::CompactionOptions as_configured;
    as_configured.compression = rocksdb::kDisableCompressionOption;
    rocks_open_upper_level(handle);
    db->GetColumnFamilyMetaData(&all);
    for (const rocksdb::SstFileMetaData &file : all.levels.back().files)
        if (file.smallestkey < at && at < file.largestkey)
            db->CompactFiles(as_configured, {file.name}, all.levels.back().level).PermitUncheckedError();
}
