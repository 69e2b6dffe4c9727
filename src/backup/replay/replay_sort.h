/* replay_sort.h - brings the changes of each key together, within a fixed amount of memory.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    takes the *pieces* of keys in any order, and gives back those that no later change has superseded. What does not fit
 *             in memory goes to a temporary file, as sorted runs (data/sorter.h).
 * Order:      by table, and then by key. A key comes as its newest patch, its newest replacement, and then the newest of each of its
 *             elements since that replacement, by name. Each of these may be absent. The blobs of a table follow its keys.
 * Ownership:  it must not move. A piece that is added is copied.
 * Threading:  several fibers may add. One reads, afterwards. */
#ifndef CAIRN_BACKUP_REPLAY_REPLAY_SORT_H
#define CAIRN_BACKUP_REPLAY_REPLAY_SORT_H

#include "backup/backup_internal.h"
#include "base/arena.h"
#include "data/sorter.h"

enum piece_kind {
    PIECE_PATCH,   /* the new head of a key that keeps its other elements */
    PIECE_HEAD,    /* replaces the key. Its elements have the same number */
    PIECE_GONE,    /* likewise, unless a head has the same number */
    PIECE_ELEMENT, /* has a name */
    PIECE_DELETED, /* likewise */
};

struct piece {
    uint32_t table;
    uint8_t kind;    /* enum piece_kind */
    bool is_of_blob; /* the key is a blob's id */
    uint64_t number; /* of its change; a later one has a higher number */
    struct bytes key, name, value;
};

/* What the pieces so far say of the key that they have reached. */
struct piece_filter {
    bool has_key, is_of_blob, has_patch, is_replaced, has_element;
    uint32_t table;
    uint64_t replaced_by;
    struct buf key, name;
};

struct replay_sort {
    struct env_worker *worker;
    size_t bytes_max;
    struct turns turns;
    struct arena memory;
    struct buf held; /* pointers to pieces in that memory */
    size_t held_bytes, next_held;
    struct sorter runs;
    struct piece_filter filter;
};

/* `directory` is borrowed, and is used only if the pieces take more than `bytes_max`. */
void replay_sort_init(struct replay_sort *s, struct backup_run *run, const char *directory, size_t bytes_max);
void replay_sort_deinit(struct replay_sort *s);
enum status replay_sort_add(struct replay_sort *s, const struct piece *piece, struct error *err);
enum status replay_sort_finish(struct replay_sort *s, struct error *err);
/* *out is valid until the next call, and NULL at the end. *out_begins_key: the piece before it was of another key. */
enum status replay_sort_next(struct replay_sort *s, const struct piece **out, bool *out_begins_key, struct error *err);

#endif
