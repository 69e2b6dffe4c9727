/* disk_space.h - the room on a node's disk, which its stores and temporary files share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    free space alone says little: what has been acknowledged may still be in memory. Each store adds what it owes the disk,
 *             and everyone judges by what is *available*, which is the free space less all of that. The reserve is spent in this order:
 *
 *               available below      what stops
 *               reserve + headroom   writes that add data: the disk is *full*
 *               3/4 of the reserve   temporary files; the notes of writes that free space, but for a small allowance
 *               1/2 of the reserve   followers' copies of writes that add data: the disk is *exhausted*
 *               1/8 of the reserve   reclaiming, snapshots that are received, the temporary files of deletes; the rest is for the
 *                                    log and for flushes
 *
 *             The headroom is what reclaiming needs beyond that, to rewrite one file of the engine.
 * Ownership:  the node's. All zero but for the first two fields.
 * Threading:  any thread. The sums are a moment old. */
#ifndef CAIRN_STORE_DISK_SPACE_H
#define CAIRN_STORE_DISK_SPACE_H

#include <stdatomic.h>

#include "base/bytes.h"
#include "base/status.h"

#define DISK_HEADROOM_BYTES_MAX (UINT64_C(64) << 20)
#define DISK_RECOVERY_NS        (60 * NS_PER_S) /* a disk takes writes again long before all that was freed is back */

struct disk_space {
    uint64_t reserve_bytes;
    uint16_t stores;
    _Atomic uint64_t free_bytes;       /* as a store last measured it */
    _Atomic uint64_t owed_bytes;       /* rows that are not flushed, and the logs' next segments */
    _Atomic uint64_t engine_bytes;     /* of all stores' files */
    _Atomic uint64_t claimed_bytes;    /* by stores whose turn it is to compact */
    _Atomic uint64_t promised_bytes;   /* what the step of reclaiming that is under way may write */
    _Atomic uint64_t pressed_until_ns; /* see disk_is_pressed */
    _Atomic uint64_t full_ns;          /* when a store last was full; 0: never */
    _Atomic uint32_t full_stores;
    atomic_bool reclaiming; /* one store at a time does, as each may take all the room */
    atomic_bool hurried;    /* a store has urgent work for that, to which a run without deletes gives way */
};

static inline uint64_t disk_available(const struct disk_space *disk, uint64_t free_bytes)
{
    uint64_t owed_bytes = disk->owed_bytes;
    return free_bytes - MIN(free_bytes, owed_bytes);
}

static inline uint64_t disk_full_below(const struct disk_space *disk)
{
    uint64_t headroom = disk->engine_bytes / 8;
    return disk->reserve_bytes + MIN(headroom, MIN(disk->reserve_bytes, DISK_HEADROOM_BYTES_MAX));
}

static inline uint64_t disk_notes_above(const struct disk_space *disk) { return disk->reserve_bytes / 4 * 3; }
static inline uint64_t disk_exhausted_below(const struct disk_space *disk) { return disk->reserve_bytes / 2; }
static inline uint64_t disk_last_bytes(const struct disk_space *disk)
{
    return MIN(disk->reserve_bytes / 8, DISK_HEADROOM_BYTES_MAX);
}

/* In a cluster with projects, one that fills the disk is stopped before its neighbours are. Below these amounts of available space it
 * loses its large temporary files, then its history, and then its writes. */
static inline uint64_t disk_margin(const struct disk_space *disk)
{
    return disk->reserve_bytes + disk->engine_bytes / 64;
}
static inline uint64_t disk_project_spills_above(const struct disk_space *disk)
{
    return disk_full_below(disk) + 2 * disk_margin(disk);
}
static inline uint64_t disk_project_history_above(const struct disk_space *disk)
{
    return disk_full_below(disk) + disk_margin(disk) / 2 * 3;
}
static inline uint64_t disk_project_writes_above(const struct disk_space *disk)
{
    return disk_full_below(disk) + disk_margin(disk);
}

/* Space comes back only through compactions, which need room themselves. So it counts as short long before the disk is full. */
static inline bool disk_is_short(const struct disk_space *disk)
{
    uint64_t free_bytes = disk->free_bytes;
    return free_bytes < disk->engine_bytes / 4 || free_bytes / 16 < disk->reserve_bytes;
}

static inline bool disk_is_filling(const struct disk_space *disk)
{
    return disk->free_bytes / 4 < disk->reserve_bytes || disk->full_stores != 0;
}

/* A disk that refuses writes again and again may be full for only a moment each time, as its logs shrink and its compactions end. */
static inline bool disk_was_full_since(const struct disk_space *disk, uint64_t since_ns)
{
    return disk->full_ns > since_ns;
}

/* Whether a disk of the cluster is full, or has been in the last minute. Then work that frees space does not rest. It may be another
 * node's, as that work falls to leaders, and a full node hands its leaderships over. */
static inline bool disk_is_pressed(const struct disk_space *disk, uint64_t now_ns)
{
    return now_ns < disk->pressed_until_ns;
}

#endif
