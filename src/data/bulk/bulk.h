/* bulk.h - loads any number of new keys into an internal table, outside transactions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    sorts keys and values, and sends them to their partitions as bulk runs (src/data/bulk/README.md). They take no locks
 *             and leave no history or change feed, and each run takes effect by itself. So use it only for keys that nobody else
 *             reads or writes until a transaction publishes them, and that are deleted as garbage if none does.
 * Memory:     about options.memory_bytes. Keys that come in order are sent as they come; others are sorted in a temporary file.
 * Threading:  one fiber at a time; calls that take `err` may block it.
 * Errors:     ST_EXISTS: a key was added twice, or was there before; see data_bulk_duplicate. ST_CONFLICT: the witness has changed.
 *             Others as in data.h, but never ST_OUTCOME_UNKNOWN. After an error any of the keys may have been written, and the
 *             load can only be closed. An error may be reported by a later call than the one that added its key. */
#ifndef CAIRN_DATA_BULK_BULK_H
#define CAIRN_DATA_BULK_BULK_H

#include "data/data.h"

/* No run takes effect later than this after its witness was last found unchanged, allowing for clocks that differ. */
#define DATA_BULK_LATE_NS (12 * NS_PER_S)

struct data_bulk_options {
    uint32_t table;
    size_t memory_bytes;
    /* If it is not empty: all keys lie at or above it, with no other keys among them. A large load then splits the table there,
     * and further as it goes. */
    struct bytes start;
    struct bytes
        end; /* if it is not empty: all lie below it. The table is split there too, so it can be erased unread */
    /* The load stops if this key has another version. Whoever changes it can delete the loaded keys DATA_BULK_LATE_NS later, and
     * leaves none behind. Runs are stamped above that version. table 0: there is no such key. */
    struct {
        uint32_t table;
        struct bytes key;
        uint64_t version;
    } witness;
};

struct data_bulk;

/* The options are copied. The session must stay open until the load is closed. */
struct data_bulk *data_bulk_open(struct data_session *s, const struct data_bulk_options *options);
enum status data_bulk_add(struct data_bulk *b, struct bytes key, struct bytes value, struct error *err);
/* After ST_OK all keys are as durable as a commit, and the session's token is at or above their versions. */
enum status data_bulk_finish(struct data_bulk *b, struct error *err);
uint64_t data_bulk_stored(const struct data_bulk *b);        /* the keys of the runs that were acknowledged */
struct bytes data_bulk_duplicate(const struct data_bulk *b); /* after ST_EXISTS: the key, or its first 200 bytes */
void data_bulk_close(struct data_bulk *b);                   /* does not block; NULL is fine */

/* Asks for a partition of an internal table to begin at the key, and returns at once. It may not happen, and small neighbours are
 * merged again in time. */
void data_split_soon(struct data *d, uint32_t table, struct bytes key);

#endif
