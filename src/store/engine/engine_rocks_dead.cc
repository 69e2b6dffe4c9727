/* engine_rocks_dead.cc - deletes the files whose rows a range tombstone has all hidden, which a compaction would read to the end.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Deleting a file changes nothing that anyone can read, now or after a crash, if:
 *  1. it is in the last level, and shares no key with a neighbour: then it hides nothing itself;
 *  2. at some moment after it was listed no row lay between its first and last key;
 *  3. all writes up to that moment are durable, and no snapshot is older. Open iterators keep their files.
 * Files do not change, so later writes to the range do not matter. The noted ranges only say where it is worth looking. */
#include <rocksdb/db.h>
#include <rocksdb/metadata.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "store/engine/engine_rocks_extra.h"

using Range = std::pair<std::string, std::string>;

struct rocks_dead_files {
    std::mutex mutex;
    std::vector<Range> ranges; /* deleted since the last search */
};

struct rocks_doomed {
    std::vector<std::string> names;
    rocksdb::SequenceNumber dead_at;
};

namespace
{
constexpr size_t RANGES_MAX = 4096;        /* further ones are left to compactions */
constexpr uint64_t WORTH_BYTES = 1u << 20; /* and so are files that have less together */
constexpr int SNAPSHOT_WAITS = 50;         /* of 10 ms; a scan holds its snapshot for one page */

rocksdb::DB *db_of(rocksdb_t *db) { return *reinterpret_cast<rocksdb::DB **>(db); /* its only member (db/c.cc) */ }

/* Sorted. A range begins above the end of the one before. */
std::vector<Range> merged(std::vector<Range> ranges)
{
    std::vector<Range> out;
    std::sort(ranges.begin(), ranges.end());
    for (Range &range : ranges) {
        if (out.empty() || out.back().second < range.first) out.push_back(std::move(range));
        else out.back().second = std::max(out.back().second, range.second);
    }
    return out;
}

bool lies_within(const std::vector<Range> &ranges, const rocksdb::SstFileMetaData &file)
{
    auto range = std::partition_point(ranges.begin(), ranges.end(),
                                      [&](const Range &r) { return r.second <= file.smallestkey; });
    return range != ranges.end() && range->first <= file.smallestkey && file.largestkey < range->second;
}

bool shares_a_key(const std::vector<rocksdb::SstFileMetaData> &files, size_t i)
{
    return (i != 0 && files[i - 1].largestkey == files[i].smallestkey) ||
           (i + 1 != files.size() && files[i].largestkey == files[i + 1].smallestkey);
}

/* In doubt, no. */
bool is_dead(rocksdb::DB *db, const rocksdb::SstFileMetaData &file)
{
    const std::string end = file.largestkey + '\0';
    const rocksdb::Slice bound(end);
    rocksdb::ReadOptions options;
    options.iterate_upper_bound = &bound;
    options.fill_cache = false;
    rocks_watch_blocks();
    std::unique_ptr<rocksdb::Iterator> rows(db->NewIterator(options));
    rows->Seek(file.smallestkey);
    char *damage = rocks_block_error();
    bool dead = !rows->Valid() && rows->status().ok() && damage == nullptr;
    rocksdb_free(damage);
    return dead;
}

bool has_snapshot_below(rocksdb::DB *db, rocksdb::SequenceNumber sequence)
{
    uint64_t count = 1, oldest = 0;
    db->GetIntProperty("rocksdb.oldest-snapshot-sequence", &oldest); /* 0 also if there is none */
    db->GetIntProperty("rocksdb.num-snapshots", &count);
    return oldest < sequence && count != 0;
}
} // namespace

extern "C" rocks_dead_files *rocks_dead_files_new(void) { return new rocks_dead_files; }

extern "C" void rocks_dead_files_free(rocks_dead_files *dead) { delete dead; }

extern "C" void rocks_note_deleted(rocks_dead_files *dead, const char *lo, size_t lo_size, const char *hi,
                                   size_t hi_size)
{
    std::lock_guard<std::mutex> guard(dead->mutex);
    if (dead->ranges.size() < RANGES_MAX) dead->ranges.emplace_back(std::string(lo, lo_size), std::string(hi, hi_size));
}

extern "C" rocks_doomed *rocks_find_dead_files(rocks_dead_files *dead, rocksdb_t *handle)
{
    rocksdb::DB *db = db_of(handle);
    std::vector<Range> ranges;
    {
        std::lock_guard<std::mutex> guard(dead->mutex);
        ranges.swap(dead->ranges);
    }
    if (ranges.empty()) return nullptr;
    ranges = merged(std::move(ranges));
    rocksdb::ColumnFamilyMetaData all;
    db->GetColumnFamilyMetaData(&all);
    const auto &files = all.levels.back().files;
    auto doomed = std::make_unique<rocks_doomed>();
    uint64_t bytes = 0;
    for (size_t i = 0; i < files.size(); i++) {
        if (!lies_within(ranges, files[i]) || shares_a_key(files, i) || !is_dead(db, files[i])) continue;
        doomed->names.push_back(files[i].name);
        bytes += files[i].size;
    }
    doomed->dead_at = db->GetLatestSequenceNumber();
    return bytes >= WORTH_BYTES ? doomed.release() : nullptr;
}

extern "C" bool rocks_outwait_snapshots(rocksdb_t *db, uint64_t below_sequence)
{
    for (int waits = 0; has_snapshot_below(db_of(db), below_sequence); waits++) {
        if (waits == SNAPSHOT_WAITS) return false;
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return true;
}

extern "C" void rocks_delete_files(rocks_doomed *doomed, rocksdb_t *handle)
{
    rocksdb::DB *db = db_of(handle);
    if (!rocks_outwait_snapshots(handle, doomed->dead_at)) return;
    /* It passes over a file that a compaction has taken meanwhile. */
    for (const std::string &name : doomed->names) db->DeleteFile(name).PermitUncheckedError();
}

extern "C" void rocks_doomed_free(rocks_doomed *doomed) { delete doomed; }

extern "C" void rocks_hold_compactions(rocksdb_t *db, bool held)
{
    /* This cannot fail for a valid option: RocksDB only logs it if the file OPTIONS can't be written. */
    db_of(db)->SetOptions({{"disable_auto_compactions", held ? "true" : "false"}}).PermitUncheckedError();
}
