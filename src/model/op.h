/* op.h - an op: a deterministic operation of a model on one partition.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    what is logged, replicated and applied, and how a replica applies it without knowing the model.
 * Rules:      an op reads its entry and its partition's rows, and nothing else: no clock, setting, limit, hash order or
 *             memory. Time is the entry's. The same rows and op give the same rows and result on every machine. The one
 *             exception also reads the past of another table, which is the same everywhere too (txn/txn_clone.h).
 * Format:     (docs/internals/formats.md, "Ops")
 *               semantics u8 | opcode u16 | flags u8 | [session u64, sequence u64, resolved u64 if OP_HAS_ID]
 *               | [since u64 if OP_SINCE] | [slot u16 if OP_PLACED] | [answer_mib u16 if OP_LIMITED] | body
 *             An unknown semantics version or opcode stops the replica (ST_VERSION); it never skips.
 * Op ids:     session and sequence are chosen by the gateway. `resolved`: every sequence of that session below it has got its
 *             answer, so the partition's outcome window forgets those. `since`: a timestamp of the partition that the gateway
 *             had been told before it made the op; so whatever was forgotten up to then can't have been this op.
 * Threading:  pure; the view's owner calls. */
#ifndef CAIRN_MODEL_OP_H
#define CAIRN_MODEL_OP_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/hlc.h"
#include "base/status.h"
#include "table/place.h"

#define OP_SEMANTICS 1 /* the newest version this build writes; it applies 1 … OP_SEMANTICS */

enum op_flags {
    OP_HAS_ID = 1,
    OP_READ = 2,     /* changes nothing: answered by a read, never logged */
    OP_EVALUATE = 4, /* the leader evaluates it into a write set (OPCODE_WRITE_SET) first */
    OP_SINCE = 8,    /* with OP_HAS_ID: `since` is there; else it is 0 */
    OP_PLACED =
        16, /* its keys lie in `slot`, not where the table's partitioner puts them: keys with parts in several slots */
    OP_LIMITED = 32, /* the values in its result may come to `answer_mib` at most */
    OP_BACKGROUND =
        64, /* from cluster version 3: its store may hold it back for up to a second, for the sake of clients */
    OP_FREES_SPACE = 128, /* it carries a delete to a replica of a multi-master table */
};

/* Opcodes: the high byte is the model. */
enum {
    OPCODE_WRITE_SET = 0x0001, /* versions of the rows read, and an op to run if they are unchanged: see op.c */
    OPCODE_KV = 0x0100,        /* model/kv.h */
    OPCODE_CATALOG = 0x0200,   /* model/catalog.h */
    OPCODE_TXN = 0x0300,       /* model/txn/txn_op.h */
};

struct op {
    uint8_t semantics;
    uint16_t opcode;
    uint8_t flags;
    uint64_t session, sequence, resolved;
    hlc_t since;
    uint16_t slot; /* with OP_PLACED */
    uint16_t
        answer_mib; /* with OP_LIMITED; else 0. A setting of the gateway: in the op, it is the same for every replica */
    struct bytes body; /* borrowed */
};
/* Where the op's keys lie, in a table that is partitioned so. */
static inline struct partitioner op_partitioner(const struct op *op, struct partitioner table)
{
    return op->flags & OP_PLACED ? (struct partitioner){PLACED, op->slot} : table;
}
static inline bool op_is_background(struct bytes encoded) { return encoded.n > 3 && encoded.p[3] & OP_BACKGROUND; }
bool op_decode(struct bytes in, struct op *out); /* false: malformed */
void op_encode(const struct op *op, struct buf *out);
/* In place: an encoded op's `since` is at most this. */
void op_limit_since(uint8_t *encoded, size_t n, hlc_t most);

/* Where a partition stands that hands its keys over to those of another table, or takes them (model/kv_handover.h). */
enum handover_state {
    HANDOVER_NONE,
    HANDOVER_NOTING, /* what changes is noted; no op has keys that the successor will have apart */
    HANDOVER_GIVEN,  /* the same, and every key was given once */
    HANDOVER_CLOSED, /* nothing is served until it is certain who has the keys */
    HANDOVER_GONE,   /* the successor has them */
    HANDOVER_TAKING, /* a successor, while it is filled: nothing is served */
    HANDOVER_OPEN, /* a successor that serves whoever comes; till it is certain that it is one, nothing expires by itself */
    HANDOVER_STATES,
};
/* What becomes of transactions meanwhile. All but the first are from cluster version 3 on. */
enum handover_transactions {
    HANDOVER_TXN_REFUSED, /* HANDOVER waits until the partition has no records */
    HANDOVER_TXN_SERVED,  /* what they write is noted like any change */
    HANDOVER_TXN_PAUSED,  /* those that have begun to commit can end; all other ops get a conflict */
    HANDOVER_TXN_DRAINED, /* the same, and HANDOVER waits until the partition has no records */
};
struct handover {
    uint8_t state : 4, transactions : 2;
    struct partitioner by; /* the successor's */
    uint32_t to;           /* … and what its rows begin with */
    uint64_t run;          /* of who drives it: an older one has no say */
};

#define OP_SEALED_MAX UINT16_MAX /* more than a partition ever has */

/* A partition's counters, kept in its applied row; part of the replicated state. Ops may change them. */
struct op_counters {
    int64_t keys;    /* heads */
    int64_t expires; /* heads with an expiry */
    int64_t garbage; /* garbage rows */
    uint64_t
        last_delete; /* timestamp of the last op that removed a head: the version of what is absent (kv.h, WATCH) */
    /* History: how long what is superseded is kept (0: it is not), and from which time on all of it is there. Reads below the
     * watermark are refused; history rows at or below it may go. It never falls. */
    uint64_t retention_ms;
    hlc_t watermark;
    /* While a split is being prepared: how the rows behind op_view.mark have changed since (replica/split.c). */
    int64_t behind_keys, behind_expires, behind_garbage;
    struct handover handover;
    /* Sealed keys (kv_seal.h): there are at most so many, for both halves of a split keep the number. SEAL is refused below the floor. */
    uint64_t sealed : 16, seal_floor : 48;
    /* Transactions (txn/txn_directory.h): the number of records, and when the last one committed that changed guarded keys. */
    uint64_t transactions;
    hlc_t guarded_ts;
    /* Holds (txn/txn_versions.h): the epoch of the catalog that last said that it has some, and since when its version log is
     * whole. 0: it has none; it keeps no such log. */
    uint64_t hold_epoch;
    hlc_t versions_since;
};

#define OP_FRONT_BYTES 24
#define OP_WHOLE_BYTES 96
#define OP_ROW_COST    2048 /* of a row gone through, in bytes gone through */

/* An op whose rows are more than its body (COPY, BITOP) makes them in parts where the view has one of these: after about
 * bytes_max of them it ends ST_BUSY. What it wrote into incarnations of its own is then to be put where it belongs, the rest to
 * be dropped, and the op run again: `at` says where it goes on. Running it from the beginning instead does no harm. */
struct op_parts {
    uint64_t bytes_max;
    struct buf at; /* empty at the beginning; the op's own */
};

enum op_held {
    HELD_FROM_NOW, /* it has just become one */
    HELD_RENEWED,  /* it says that it is alive. False: too late */
    HELD_FOUND,    /* it is one */
    HELD_NO_MORE,  /* it has given it back */
};

/* A partition's rows, as an op sees them. Writes go to the entry's overlay: later reads of the same entry see them, and all
 * are dropped if the op ends ST_NOT_READY (it is then run again once the row is in memory). */
struct op_view {
    void *ctx;
    uint32_t table;
    struct partitioner by;       /* the table's: where its keys lie */
    bool round_robin;            /* the table is; op_run sets it, for `by` then is that of the op's place */
    const struct point *lo, *hi; /* the partition: [lo, hi) */
    const struct point *mark;    /* where it is being split; NULL: it is not */
    hlc_t ts;                    /* of this op: unique in the partition; reads: the read timestamp */
    bool keep_history;           /* counters->retention_ms is set: what rows were becomes history (history_view.h) */
    bool as_of;                  /* reads: ts may lie in the past; counters are those of now all the same */
    struct op_counters *counters;
    uint64_t *budget; /* what may still be gone through here; NULL: anything. An op that needs more ends ST_TOO_LARGE */
    struct op_parts *parts; /* NULL: all at once */
    /* ST_OK, ST_NOT_FOUND, ST_NOT_READY, or a fault of this replica (ST_CORRUPT, ST_IO). Borrowed until the next call. */
    enum status (*get)(void *ctx, struct bytes row, struct bytes *out);
    /* As get, but of a value of more than OP_WHOLE_BYTES only the first OP_FRONT_BYTES are sure to be there: for ops that ask
     * what a row is, not what it holds. Costs less where only the front is in memory. */
    enum status (*get_front)(void *ctx, struct bytes row, struct bytes *out);
    /* Rows of [lo, hi), reversed if asked, until each returns false. each must not call the view. */
    enum status (*scan)(void *ctx, struct bytes lo, struct bytes hi, bool reverse,
                        bool (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx);
    /* NULL, but in a TXN_OP_CLONE on a worker: the rows of the table that it names, as a read sees them (txn/txn_clone.h). */
    struct op_view *source;
    /* NULL in reads. */
    void (*put)(void *ctx, struct bytes row, struct bytes value);
    void (*del)(void *ctx, struct bytes row);
    /* NULL unless the op has an entry of its own (op_grows). Deletes [lo, hi) when the op has ended, before its other writes. */
    void (*del_range)(void *ctx, struct bytes lo, struct bytes hi);
    /* NULL where nobody counts. Tells who counts how long locks are held (replica/hold.c) of a holder: what it answers decides
     * nothing that is replicated. */
    bool (*held)(void *held_ctx, struct bytes key, uint64_t token, uint64_t ttl_ms, enum op_held what);
    void *held_ctx;
    /* NULL where nobody counts. Asked before the values in the result come to so many bytes. After any other status than ST_OK
     * nothing that the op did may be used, however it ends. */
    enum status (*answers)(void *answers_ctx, uint64_t bytes);
    void *answers_ctx;
    /* Not 0: what is written belongs to a transaction that committed at this time, at or before ts. */
    hlc_t commit_ts;
    /* Reads: only the intents of transactions prepared up to this time are in the way. 0: all are. */
    hlc_t intents_up_to;
    /* NULL, but in some reads: a time that no deletion of this head row was later than. */
    hlc_t (*deleted_at)(void *deleted_at_ctx, struct bytes row);
    /* NULL, but in some reads: names each head row that was deleted after a time, and maybe others. A row may be named by its first
     * bytes. False: they are not known. */
    bool (*deleted_after)(void *deleted_after_ctx, hlc_t ts, void (*each)(void *ctx, struct bytes front), void *ctx);
    void *deleted_at_ctx, *deleted_after_ctx;
};
/* The version of what an op writes, and the time of the change in history. */
static inline hlc_t op_write_ts(const struct op_view *v) { return v->commit_ts != 0 ? v->commit_ts : v->ts; }
/* What an op changed at a point. */
void op_count(struct op_view *v, const struct point *at, int64_t keys, int64_t expires, int64_t garbage);
static inline bool op_here(const struct op_view *v, const struct point *at) { return point_in(at, v->lo, v->hi); }

/* How many timestamps a write op takes: the driver gives the first op of an entry the entry's ts, and each following one the
 * ts of the one before plus this. At least 1; more for ops that make several incarnations. Bounded by the body's size. */
uint64_t op_timestamps(const struct op *op);

/* What its timestamp has to be above: who stamps it sees to that. 0: nothing. */
hlc_t op_above(const struct op *op);

/* May it write or delete much more than its body says? Then it has an entry of its own, and can be run in parts. */
bool op_grows(const struct op *op);

/* Runs an op (read or write) and appends its result to out. ST_OK: done, the result may be an error result. ST_NOT_READY:
 * nothing was decided; fetch and run again. ST_STALE: a key is not in the partition: nothing was decided or written, route again.
 * ST_VERSION: this build does not know it. ST_TOO_LARGE, ST_BUSY: see op_view.budget and .parts. ST_LOCKED: see txn/txn.h. Others: the view's faults. Exactly one result is appended on ST_OK; otherwise out
 * and the counters are as before, and the caller drops the overlay's writes. */
enum status op_run(const struct op *op, struct op_view *view, struct buf *out);

/* Leader, for OP_EVALUATE ops: runs the op on the leader's applied state, which it does not change, and encodes a
 * OPCODE_WRITE_SET op (same id) that checks the versions read and has the effects. ST_OK, ST_NOT_READY, ST_STALE. If the op
 * turned out to change nothing, *out_op stays empty and the result is in *out_result. */
enum status op_evaluate(const struct op *op, struct op_view *view, struct buf *out_op, struct buf *out_result);

/* What an op will read, as far as its body and the heads in memory tell: a row (hi is empty), or the rows of [lo, hi).
 * more: once this row is in memory, asking again may name others that hang on it. lo and hi are borrowed for the call. */
typedef void (*op_reads_each)(void *ctx, struct bytes lo, struct bytes hi, bool more);

/* A key that an op names; read: the op, or its part that names it, does not change it. False: no more are wanted. */
typedef bool (*op_keys_each)(void *ctx, struct bytes key, bool read);

/* The table through which models are found; each model has one of these. */
struct op_model {
    const char *name;
    /* As op_run. */
    enum status (*run)(const struct op *op, struct op_view *view, struct buf *out);
    /* As op_reads. NULL: it names none. */
    void (*reads)(const struct op *op, struct op_view *view, op_reads_each each, void *ctx);
    /* As op_keys. NULL: it names none. */
    void (*keys)(const struct op *op, op_keys_each each, void *ctx);
    /* As op_timestamps. NULL: always 1. */
    uint64_t (*timestamps)(const struct op *op);
    hlc_t (*above)(const struct op *op); /* as op_above. NULL: always 0 */
    bool (*grows)(const struct op *op);  /* as op_grows. NULL: none does */
    /* Computes an OP_EVALUATE op: appends a plain op (encoded) that has the same effects and result on the same rows, and
     * nothing else but deterministic work, to out_op; or only a result to out_result. May write to the view, which is
     * thrown away. NULL: the model has no such ops. */
    enum status (*evaluate)(const struct op *op, struct op_view *view, struct buf *out_op, struct buf *out_result);
    /* The version in a head row's value as it counts at ts: 0 if it is absent then (expired). */
    uint64_t (*version)(struct bytes row_value, hlc_t ts);
};
extern const struct op_model kv_model;
extern const struct op_model catalog_model;
/* Names what is worth having in memory before the op is run, so that it can be fetched when the entry is appended. Only a
 * hint: it may name too much, too little, or a row twice. Only `table` and `get` of the view are used; get should answer
 * ST_NOT_READY for what is not in memory. */
void op_reads(const struct op *op, struct op_view *view, op_reads_each each, void *ctx);

/* Names the keys of an op as clients send it, a key as often as the op does: for those who count. */
void op_keys(const struct op *op, op_keys_each each, void *ctx);

#endif
