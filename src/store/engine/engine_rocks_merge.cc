/* engine_rocks_merge.cc - merges the small files that bulk runs leave in the last level into large ones.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each run is a file of a few MiB, and RocksDB never rewrites the last level for the size of its files. So a thread looks at that level
 * from the first run until nothing is left to do, and compacts neighbours there. Each row is rewritten about once.
 *
 * A merged file must not reach over a gap that later runs will fill, or those would land a level higher. The file before such a gap
 * is young as long as its load goes on. So only files that were there at the last look are merged, and only within one space of one table.
 *
 * A file with several names is left alone. It belongs to a branch or a checkpoint too, which would keep the old bytes. */
#include "store/engine/engine_rocks_merge.h"

#include <rocksdb/db.h>
#include <rocksdb/metadata.h>
#include <sys/stat.h>

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "store/engine/share/file_system.h"

struct rocks_merger {
    rocksdb::DB *db;
    bool (*may_merge)(void *ctx);
    void *ctx;
    std::mutex mutex;
    std::condition_variable changed;
    std::thread thread;
    bool is_running = false, is_wanted = false, is_merging = false, is_stopped = false;
    unsigned pauses = 0;
};

namespace
{
constexpr uint64_t MERGED_BYTES = 64 << 20, SMALL_BYTES = MERGED_BYTES / 4;
constexpr size_t FILES_MIN = 4;
constexpr size_t FILES_BEHIND = 128; /* with more to merge, the thread does not rest */
constexpr size_t SPACE_BYTES = 7;    /* of a key: table, slot, space */
constexpr std::chrono::seconds LOOK_EVERY(2);

thread_local enum rocks_merging merging = ROCKS_NOT_MERGING;

struct Group {
    std::vector<std::string> names;
    std::string space;
    uint64_t bytes = 0;
};

struct Look {
    std::set<std::string> small;
    std::vector<Group> groups;
    size_t files = 0;       /* of the groups */
    bool has_young = false; /* or some that a compaction has taken */
};

bool is_unshared(const std::string &path)
{
    struct stat facts = {};
    return stat(path.c_str(), &facts) == 0 && facts.st_nlink == 1 && !rocks_is_shared_table(path.c_str());
}

/* A group that may still grow waits until it is large. */
void end_group(Look *look, Group *group, bool may_grow)
{
    if (group->names.size() >= FILES_MIN && !may_grow) {
        look->files += group->names.size();
        look->groups.push_back(*group);
    }
    *group = Group();
}

Look look_at(rocksdb::DB *db, const std::set<std::string> &small_before)
{
    rocksdb::ColumnFamilyMetaData all;
    Look look;
    Group group;
    db->GetColumnFamilyMetaData(&all);
    for (const rocksdb::SstFileMetaData &file : all.levels.back().files) {
        const std::string space = file.smallestkey.substr(0, SPACE_BYTES);
        const bool is_small = file.size < SMALL_BYTES && file.largestkey.compare(0, SPACE_BYTES, space) == 0;
        const bool is_young = is_small && (small_before.count(file.name) == 0 || file.being_compacted);
        if (is_small) look.small.insert(file.name);
        look.has_young = look.has_young || is_young;
        if (space != group.space || group.bytes + file.size > MERGED_BYTES) end_group(&look, &group, false);
        if (!is_small || is_young || !is_unshared(file.db_path + file.name)) {
            end_group(&look, &group, is_young);
            continue;
        }
        group.names.push_back(file.name);
        group.space = space;
        group.bytes += file.size;
    }
    end_group(&look, &group, false);
    return look;
}

/* If it fails, as when a compaction has taken one of the files, the next look tells what is left. */
bool merge(rocksdb::DB *db, const Group &group, bool is_behind)
{
    rocksdb::CompactionOptions as_configured;
    as_configured.compression = rocksdb::kDisableCompressionOption;
    merging = is_behind ? ROCKS_MERGING_BEHIND : ROCKS_MERGING;
    const bool is_merged = db->CompactFiles(as_configured, group.names, ROCKS_LAST_LEVEL).ok();
    merging = ROCKS_NOT_MERGING;
    return is_merged;
}

/* A pause may give a group's files more names, so it ends the round. Returns whether another look is worth while. */
bool merge_round(rocks_merger *m, std::set<std::string> *small)
{
    Look look = look_at(m->db, *small);
    bool has_merged = false;
    *small = std::move(look.small);
    for (const Group &group : look.groups) {
        {
            std::lock_guard<std::mutex> guard(m->mutex);
            if (m->is_stopped || m->pauses != 0) return true;
        }
        if (!m->may_merge(m->ctx)) return true;
        has_merged = merge(m->db, group, look.files > FILES_BEHIND) || has_merged;
        look.files -= group.names.size();
    }
    return has_merged || look.has_young;
}

void keep_merging(rocks_merger *m)
{
    std::set<std::string> small;
    std::unique_lock<std::mutex> lock(m->mutex);
    while (m->is_wanted && !m->changed.wait_for(lock, LOOK_EVERY, [m] { return m->is_stopped; })) {
        if (m->pauses != 0) continue;
        m->is_wanted = false;
        m->is_merging = true;
        lock.unlock();
        const bool has_more = merge_round(m, &small);
        lock.lock();
        m->is_wanted = m->is_wanted || has_more;
        m->is_merging = false;
        m->changed.notify_all();
    }
    m->is_running = false;
}
} // namespace

extern "C" rocks_merger *rocks_merger_new(rocksdb_t *db, bool (*may_merge)(void *ctx), void *ctx)
{
    auto *m = new rocks_merger;
    m->db = *reinterpret_cast<rocksdb::DB **>(db); /* its only member (db/c.cc) */
    m->may_merge = may_merge;
    m->ctx = ctx;
    return m;
}

extern "C" void rocks_merger_free(rocks_merger *m)
{
    if (m == nullptr) return;
    {
        std::lock_guard<std::mutex> guard(m->mutex);
        m->is_stopped = true;
    }
    m->changed.notify_all();
    if (m->thread.joinable()) m->thread.join();
    delete m;
}

extern "C" void rocks_merger_wake(rocks_merger *m)
{
    std::lock_guard<std::mutex> guard(m->mutex);
    m->is_wanted = true;
    if (m->is_running) return;
    if (m->thread.joinable()) m->thread.join(); /* it has given up the lock for the last time */
    m->is_running = true;
    m->thread = std::thread(keep_merging, m);
}

extern "C" void rocks_merger_pause(rocks_merger *m)
{
    std::unique_lock<std::mutex> lock(m->mutex);
    m->pauses++;
    m->changed.wait(lock, [m] { return !m->is_merging; });
}

extern "C" void rocks_merger_resume(rocks_merger *m)
{
    std::lock_guard<std::mutex> guard(m->mutex);
    m->pauses--;
}

extern "C" enum rocks_merging rocks_thread_merging(void) { return merging; }
