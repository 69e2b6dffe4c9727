/* state.h - what a long-running job keeps between its checkpoints: rows under a key prefix of its own.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   reads and writes in the SQL session's transaction, which holds the lock of the job's checkpoint. A key is
 *            the prefix, the number of a space (2 bytes, big-endian), and whatever the owner of that space appends.
 * Threading: the session's fiber.
 * Errors:    false, with the error in state->err. */
#ifndef CAIRN_SQL_CONTINUOUS_STATE_STATE_H
#define CAIRN_SQL_CONTINUOUS_STATE_STATE_H

#include "base/bytes_map.h"
#include "data/data.h"
#include "scalar/value/value.h"

struct sql_txn;

struct state {
    struct sql_txn *txn;
    uint32_t table;
    struct bytes prefix;
    struct sql_error *err;
    struct wakeup *wakeup; /* sources name here what they have read; or NULL */
    /* Where the first spaces are stored, if a new query has given operators other numbers than they had. */
    const uint16_t *moved_spaces;
    size_t moved_count;
};

static inline uint16_t state_space(const struct state *state, uint16_t space)
{
    return space < state->moved_count ? state->moved_spaces[space] : space;
}

/* How far a source has been read, or what else an operator carries from one checkpoint to the next. Zero is the start. */
struct position {
    uint64_t major, minor;
};

/* An identity of up to so many bytes stands in a key as it is. A longer one keeps these, and its SHA-256 follows. */
enum { STATE_IDENTITY_BYTES = 96, STATE_BATCH_KEYS = 1024 };

void state_key_begin(const struct state *state, uint16_t space, struct buf *key); /* replaces the content */
/* Bounds the length of what has been appended to the key from `start` on. */
void state_key_shorten(struct buf *key, size_t start);

/* The values are copied into the arena. An absent one has p == NULL. */
bool state_get(const struct state *state, const struct bytes *keys, size_t count, struct arena *arena,
               struct bytes **out_values);
/* Reads one key under a lock. The value is borrowed until the session's next call. */
bool state_lock(const struct state *state, struct bytes key, enum data_lock lock, struct bytes *out_value);
bool state_put(const struct state *state, struct bytes key, struct bytes value);
bool state_delete(const struct state *state, struct bytes key);
bool state_corrupt(const struct state *state);

struct state_scan {
    struct bytes lo, hi; /* an empty hi: all keys that begin with lo */
    unsigned flags;      /* DATA_REVERSE, DATA_KEYS_ONLY */
    size_t expected_rows;
    /* May read and write the state, and may set `done`. */
    bool (*page)(struct state_scan *scan, const struct data_row *rows, size_t count);
    void *ctx;
    bool done;
};
bool state_scan(const struct state *state, struct state_scan *scan);

/* ---- a table in memory, by keys of bytes, that lists its entries in the order of their arrival ---- */

/* The first member of every entry. */
struct memo_entry {
    struct bytes key;
};

struct memo {
    struct bytes_map by_key;
    struct buf entries;
    uint64_t seed;
};

/* A new entry is `size` zeroed bytes in the arena, with a copy of the key. `out_added` may be NULL. */
void *memo_find(struct memo *memo, struct arena *arena, struct bytes key, size_t size, bool *out_added);
static inline size_t memo_count(const struct memo *memo) { return memo->entries.n / sizeof(void *); }
static inline void *memo_at(const struct memo *memo, size_t index) { return ((void **)(void *)memo->entries.p)[index]; }
/* The keys of `count` entries from `first` on, in the arena. */
struct bytes *memo_keys(const struct memo *memo, size_t first, size_t count, struct arena *arena);
/* Takes entries off the list. They can still be found, so clear the memo before it is used again. */
void memo_keep(struct memo *memo, bool (*is_kept)(const void *entry));
void memo_clear(struct memo *memo); /* also frees its memory */

static inline struct bytes bytes_in_arena(struct arena *arena, struct bytes bytes)
{
    return bytes.n != 0 ? bytes_of(arena_copy(arena, bytes.p, bytes.n), bytes.n) : BYTES_LIT("");
}

#endif
