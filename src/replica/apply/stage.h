/* stage.h - the rows that one entry writes, before they are put into the table of newest rows all together.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    gives ops a view (model/op.h) in which later ops of the entry see what earlier ones wrote, and from which all
 *             can be dropped when a row turns out not to be in memory. Also serves reads, with nothing to write.
 * Missing:    after ST_NOT_READY, `missing` names the row, or `missing_hi` too: the range, that has to be fetched.
 * Fresh:      no row below the stage can be an element of an incarnation that the entry makes itself. If one is there all the same,
 *             the process ended while the entry was being applied, after some of its rows had been written early
 *             (replica_apply.c): it is not seen.
 * Threading:  the store's shard; a stage whose base is no table of rows may be used elsewhere until it is committed. */
#ifndef CAIRN_REPLICA_STAGE_H
#define CAIRN_REPLICA_STAGE_H

#include "model/op.h"
#include "store/rows/rows.h"

struct stage_row {
    size_t key_at, value_at; /* in text */
    uint32_t key_size, value_size;
    uint32_t value_room;    /* in text, from value_at on */
    uint32_t writer;        /* stage.writer of all who wrote it; UINT32_MAX if they differ */
    const uint8_t *outside; /* not NULL: the value lies here, in `stable` */
    bool deleted;
    bool early; /* it is in the engine already */
};

struct stage {
    struct rows *rows;
    struct buf text;
    struct bytes stable;    /* what stays where it is until the stage is cleared: large values of it are not copied */
    struct stage_row *list; /* in order of first writing */
    size_t count, cap;
    uint32_t writer; /* the place in its entry of the op that runs */
    uint64_t fresh;  /* incarnations from here on are the entry's own; UINT64_MAX: there is no entry */
    uint32_t *index; /* open addressing over list, +1; 0 is free */
    size_t index_cap;
    struct buf sorted; /* uint32_t: the first places of list, in the order of their keys. Scans add to it */
    struct buf missing, missing_hi;
    struct buf ranges; /* to be deleted: lo lp, hi lp */
    bool unseen;       /* nobody looks at any of its rows before the entry has been applied: all may be put early */
    bool cold;         /* the copy serves no reads: what is written makes room for others first */
    bool brief;        /* hardly anybody reads what is written: it need not stay in the table of rows */
    bool past;         /* … nor get there at all: the caller flushes right after the commit (rows_write_past) */
    /* What lies below; the table of rows, unless it is set to something else. */
    enum status (*base_get)(void *ctx, struct bytes row, struct bytes *out);
    enum status (*base_get_front)(void *ctx, struct bytes row, struct bytes *out);
    enum status (*base_scan)(void *ctx, struct bytes lo, struct bytes hi, bool reverse,
                             bool (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx);
    void *base_ctx;
    /* If it is set, it sees each row that is put, and returns true for those that it takes instead of the stage. */
    bool (*diverts)(void *ctx, struct bytes row, struct bytes value);
    void *diverts_ctx;
};

void stage_init(struct stage *o, struct rows *rows);
void stage_deinit(struct stage *o);
void stage_clear(struct stage *o);
struct bytes stage_key(const struct stage *o, size_t at); /* of the rows written, at < count */
/* Fills in ctx and the functions; `writable` gives put and del. The caller sets table, slots, ts, counters. */
void stage_view(struct stage *o, bool writable, struct op_view *out);
void stage_del_range(void *stage, struct bytes lo, struct bytes hi); /* for op_view.del_range */
/* Writes some of the elements of fresh incarnations to the engine, past the table of rows: about bytes_max of them, from *at on,
 * which moves on. ST_BUSY: the engine refuses, again later. */
enum status stage_put_early(struct stage *o, size_t bytes_max, size_t *at, struct error *err);
size_t stage_bytes(const struct stage *o); /* of what was written to it */
/* Puts everything else into the rows and clears. */
void stage_commit(struct stage *o);

#endif
