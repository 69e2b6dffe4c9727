/* deferred.h - writes that are made only when their transaction commits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    many transactions add to the same topic or list, and none should hold its lock while it waits for a client. So
 *             such a write is only noted, under its *target*. A rollback to a savepoint drops the later notes. txn_commit has
 *             each type make its writes, which locks targets in the order of their names, so commits can't deadlock there.
 * Ownership:  the transaction owns targets and writes. A target exists while it has a write.
 * Threading:  the session's fiber, in an open transaction.
 * Errors:     ST_TOO_LARGE beyond the bounds below; ST_NO_MEMORY beyond the budget. */
#ifndef CAIRN_DATA_TXN_DEFERRED_H
#define CAIRN_DATA_TXN_DEFERRED_H

#include "base/arena.h"
#include "data/data.h"

enum { DEFERRED_BYTES_MAX = 256 << 20, DEFERRED_TARGETS_MAX = 100000 }; /* of each type, in one transaction */

struct deferred_target {
    struct bytes name;
    struct deferred_write *first, *last;
};

struct deferred_write {
    struct deferred_target *target;
    struct deferred_write *next, *previous; /* of its type */
    struct deferred_write *next_of_target, *previous_of_target;
    uint64_t sequence;      /* as txn_savepoint counts */
    struct arena_mark mark; /* before it was noted */
    size_t size;
    uint8_t note[]; /* the type's own; aligned as a pointer is */
};

/* What a committing transaction has of one type. */
struct deferred_writes {
    struct deferred_target **targets; /* by name */
    size_t target_count;
    const struct deferred_write *first; /* in the order in which they were noted */
    struct buf news;                    /* for `write` to fill, and `committed` to read */
};

enum deferred_kind { DEFERRED_KEYS, DEFERRED_RECORDS, DEFERRED_KINDS }; /* in the order in which they lock */

/* The functions that write run at READ COMMITTED, and as the node: grants are checked when a write is noted. */
struct deferred_type {
    enum deferred_kind kind;
    /* Only of records. Does not block. Returns true if it has given all the writes to txn_append. `write` is then called only if the
     * partition refuses them. */
    bool (*append)(struct data_session *s, const struct deferred_writes *writes);
    enum status (*write)(struct data_session *s, struct deferred_writes *writes, struct error *err);
    void (*committed)(struct data_session *s, const struct deferred_writes *writes); /* or NULL */
    /* Appends the key that the target's writes change, and returns its table; 0 if they change none. Does not block. */
    uint32_t (*locate)(const struct deferred_target *target, struct buf *out_key);
};

/* Neither blocks. `budget` is charged for the memory, and may be NULL. */
enum status txn_defer(struct data_session *s, const struct deferred_type *type, struct bytes target, struct bytes note,
                      struct arena_budget *budget, struct error *err);
const struct deferred_target *txn_deferred_target(struct data_session *s, enum deferred_kind kind,
                                                  struct bytes name); /* or NULL */

/* ST_UNSUPPORTED, with the reason, if the table can't take part in the transaction. Does not block. */
enum status txn_check_table(struct data_session *s, uint32_t table, struct error *err);

/* The transaction shares no commit with others (group_commit.c), because somebody may read each of its changes. */
void txn_keep_own_timestamp(struct data_session *s);

/* Adds an ITEM_APPEND (model/txn/txn_append.c), which needs no lock, to the COMMIT. Each head gets at most one. Returns false if one
 * COMMIT can't carry it with the earlier ones. */
bool txn_append(struct data_session *s, uint32_t table, struct bytes head_key, struct bytes batch_row);

/* ---- the shard's front ends, whose clients see these writes as they see each other's ---- */

/* A Redis command, and the op that it stands for. */
struct key_command {
    uint32_t table;
    uint16_t opcode;
    const char *name;
    struct bytes body;
};

struct deferred_front_ends {
    /* As data_run. It also appends the command's keyspace events, which `publish` sends after the commit. */
    enum status (*run_command)(void *ctx, struct data_session *s, const struct key_command *command,
                               struct buf *out_result, struct buf *events, struct error *err);
    void (*publish)(void *ctx, struct bytes events);
    void *ctx;
    size_t argument_bytes_max; /* of a Redis command */
};
struct deferred_front_ends *data_front_ends(struct data *d); /* the node fills it before it takes clients */

#endif
