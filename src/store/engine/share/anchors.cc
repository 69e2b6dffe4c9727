/* anchors.cc - puts a key at the start of each range tombstone, so that a compaction can begin a file there.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A file with a range tombstone is soon compacted into the last level, which rewrites all tables that it reaches over. Compactions therefore
 * end their files before shared tables (engine_rocks_runs.cc). But RocksDB 7 cuts only at keys, and gives a tombstone to the file of the
 * key before it, however far away that is. Dropping one branch would thus have its neighbour written out.
 *
 * An *anchor* is the deletion of a tombstone's first key, if that has no row, so it changes nothing. A snapshot from just before it keeps the
 * first compaction from dropping it as needless. The next flush may be merged with the tombstone before that has gone down, so each anchor
 * is set again with the next few. All of this only saves space: if a step fails, some shared table is rewritten. */
#include <rocksdb/db.h>
#include <rocksdb/metadata.h>
#include <rocksdb/write_batch.h>

#include <chrono>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "store/engine/share/file_system.h"

struct rocks_anchors {
    std::mutex mutex;
    std::vector<std::string> wanted;
    std::map<std::string, int> recent; /* how many more times each is set */
    const rocksdb::Snapshot *before = nullptr;
};

namespace
{
constexpr size_t ANCHORS_MAX = 4096;
constexpr int COMPACTION_WAITS = 250; /* of 2 ms */
constexpr int TIMES_SET = 16;

rocksdb::DB *db_of(rocksdb_t *db) { return *reinterpret_cast<rocksdb::DB **>(db); /* its only member (db/c.cc) */ }

/* A compaction heeds the snapshots that were open when it took its files. */
bool last_flush_is_taken(rocksdb::DB *db)
{
    rocksdb::ColumnFamilyMetaData all;
    db->GetColumnFamilyMetaData(&all);
    return all.levels[0].files.empty() || all.levels[0].files.front().being_compacted;
}
} // namespace

extern "C" rocks_anchors *rocks_anchors_new(void) { return new rocks_anchors; }

extern "C" void rocks_anchors_free(rocks_anchors *anchors) { delete anchors; }

extern "C" void rocks_want_anchor(rocks_anchors *anchors, const char *start, size_t size)
{
    std::lock_guard<std::mutex> guard(anchors->mutex);
    if (anchors->wanted.size() < ANCHORS_MAX) anchors->wanted.emplace_back(start, size);
}

extern "C" bool rocks_set_anchors(rocks_anchors *anchors, rocksdb_t *handle)
{
    rocksdb::DB *db = db_of(handle);
    rocksdb::WriteBatch deletions;
    rocksdb::WriteOptions without_waiting;
    without_waiting.disableWAL = without_waiting.no_slowdown = true;
    std::vector<std::string> starts;
    {
        std::lock_guard<std::mutex> guard(anchors->mutex);
        starts.swap(anchors->wanted);
    }
    if (starts.empty()) return false;
    std::string value;
    if (anchors->recent.size() > ANCHORS_MAX) anchors->recent.clear();
    for (const std::string &start : starts) anchors->recent[start] = TIMES_SET;
    for (auto anchor = anchors->recent.begin(); anchor != anchors->recent.end();) {
        auto &[start, times] = *anchor;
        if (db->Get(rocksdb::ReadOptions(), start, &value).IsNotFound()) deletions.Delete(start).PermitUncheckedError();
        anchor = --times == 0 ? anchors->recent.erase(anchor) : std::next(anchor);
    }
    anchors->before = db->GetSnapshot();
    db->Write(without_waiting, &deletions).PermitUncheckedError();
    return true;
}

extern "C" void rocks_release_anchors(rocks_anchors *anchors, rocksdb_t *db, bool expects_compaction)
{
    for (int waits = 0; expects_compaction && waits < COMPACTION_WAITS && !last_flush_is_taken(db_of(db)); waits++)
        std::this_thread::sleep_for(std::chrono::milliseconds(2));
    db_of(db)->ReleaseSnapshot(anchors->before);
    anchors->before = nullptr;
}
