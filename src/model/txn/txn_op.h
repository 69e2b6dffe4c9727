/* txn_op.h - the ops that a transaction's coordinator sends to partitions, and their answers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    opcodes and encodings, shared by the coordinator (data/), the leader (replica/txn/) and the model. They are
 *             permanent: writes are in logs. docs/internals/transactions.md explains the protocol.
 * Threading:  pure.
 *
 * Numbers are varints; lp is a varint length and the bytes. Every body begins with struct txn_header, and every result is one
 * bulk that begins with a verdict byte and a number.
 *
 *   op          rest of the body                                number with VERDICT_OK   rest of the answer
 *   READ        read_ts, keys (lp, to the end, ascending)       when it was read         a txn_value for each key it could answer
 *   LOCK        txn_waiter, mode, then as READ                  as READ                  as READ
 *   SCAN        read_ts, rows_max, lo lp, hi lp                 when it was read         rows, then where to go on (txn_read.c)
 *   ELEMENTS    version, rows_max, key lp, lo lp, hi lp         -                        txn_elements
 *   TIME        -                                               the partition's time     -
 *   RECORDS     -                                               -                        the directory (txn_directory.h)
 *   PREPARE     the decider's txn_address, items                this op's timestamp      the record's prepare timestamp
 *   COMMIT      opened, not_after, participants lp, items       the commit timestamp     -
 *   RESOLVE     -  (`above` is the commit timestamp; 0: abort)  pieces left              -
 *   SETTLE      how long an abort must be remembered            commit timestamp, or 0   -
 *   FORGET      -                                               -                        -
 *   LOCK_RANGE  txn_waiter, lo lp, hi lp                        when it was locked       -
 *   ALIVE       txn_waiter, the timestamp to pin                -                        -
 *   RELEASE     -                                               -                        -
 *   LOCKS       -                                               -                        txn_lock_info, to the end
 *   CONFIRM     items, of which only the locks count            -                        -
 *   UNLOCK      the savepoint from which on locks are released  -                        -
 *
 * The last six, and the locking of LOCK, act on the leader's memory. */
#ifndef CAIRN_MODEL_TXN_OP_H
#define CAIRN_MODEL_TXN_OP_H

#include "model/op.h"
#include "model/txn/lock_modes.h"
#include "model/txn/txn_flags.h"

enum txn_opcode {
    TXN_OP_READ = OPCODE_TXN + 1,
    TXN_OP_SCAN,
    TXN_OP_ELEMENTS,
    TXN_OP_TIME,
    TXN_OP_RECORDS,
    TXN_OP_LOCK,
    TXN_OP_LOCK_RANGE,
    TXN_OP_ALIVE,
    TXN_OP_RELEASE,
    TXN_OP_LOCKS,
    TXN_OP_PREPARE,
    TXN_OP_COMMIT,
    TXN_OP_RESOLVE,
    TXN_OP_SETTLE,
    TXN_OP_FORGET,
    TXN_OP_HELD_TIME, /* these three: txn_transfer.h */
    TXN_OP_EXPORT,
    TXN_OP_IMPORT,
    TXN_OP_CONFIRM,
    TXN_OP_RUN,  /* txn_bulk.h */
    TXN_OP_HOLD, /* these two: txn_versions.h */
    TXN_OP_VERSIONS,
    TXN_OP_ERASE = OPCODE_TXN + 0x28, /* these two: txn_erase.h */
    TXN_OP_ERASE_HISTORY,
    TXN_OP_CHANGED = OPCODE_TXN + 0x30, /* txn_changed.h */
    TXN_OP_WRITTEN = OPCODE_TXN + 0x38, /* txn_written.h */
    TXN_OP_DRAW = OPCODE_TXN + 0x40,    /* txn_counter.h */
    TXN_OP_LOCK_FREE,                   /* txn_free_locks.h */
    TXN_OP_CLONE,                       /* txn_clone.h */
    TXN_OP_UNLOCK = OPCODE_TXN + 0x48,
    TXN_OP_RECLAIM,                     /* txn_reclaim.h */
    TXN_OP_READ_AT = OPCODE_TXN + 0x50, /* txn_read_at.h */
    TXN_OP_AWAIT = OPCODE_TXN + 0x58,   /* txn_await.h */
    TXN_OP_BUNDLE = OPCODE_TXN + 0x68,  /* txn_bundle.h */
};
static inline bool txn_is_op(uint16_t opcode) { return (opcode & 0xff00) == OPCODE_TXN; }

/* A COMMIT or RESOLVE takes this many timestamps, so one piece can create as many collections or long strings. */
#define TXN_PIECE_INCARNATIONS 256u
/* A commit whose decider has no prepared record must be logged this soon after its first PREPARE. */
#define TXN_COMMIT_WINDOW_MS   10000u

#define TXN_FORGETS_MAX        64u /* of one op */

/* A leader holds a request for a lock so long before it answers VERDICT_LOCKED. */
#define TXN_LOCK_POLL_MS       250u

/* The holder of an advisory lock gives it up so long after it sent the last request that was granted or confirmed. No leader grants
 * it to another until the second time has passed since then. Both are measured by monotonic clocks. */
#define TXN_ADVISORY_HOLDER_MS 2000u
#define TXN_ADVISORY_LEADER_MS 2500u

/* The lease of locks that are held for hours: see TXN_FLAG_LONG_LEASE. */
#define TXN_LONG_LEASE_MS      4500u

/* What a leader has to know of the statement that sends an op: see data/txn/savepoint_locks.h. */
struct txn_statement_info {
    uint64_t savepoint; /* the ops that lock, and UNLOCK: the number of the transaction's newest; 0: it has none */
};

struct txn_header {
    struct point at;        /* the op is for the partition that has this point */
    uint64_t owner;         /* the transaction, as it holds locks */
    uint64_t attempt;       /* one try to commit it: the id of its records */
    uint64_t priority;      /* lower is older */
    hlc_t above;            /* the op runs only at a later timestamp */
    hlc_t guard;            /* the transaction's guards were read at or after this; 0: it has none */
    uint64_t flags;         /* enum txn_flags */
    uint64_t unfollowed_at; /* not 0: it lacks a journal, as no stream followed it in the catalog of this epoch */
    uint64_t changes;       /* how many its streams get at most: see txn_versions.h */
    struct txn_statement_info statement;
    struct bytes forgets; /* attempts, u64 each. The op first does their FORGETs, whatever its own verdict */
    struct bytes fields;  /* that a LOCK needs of its rows: see txn_tuples.h */
};
void txn_header_put(const struct txn_header *h, struct buf *out);
bool txn_header_get(struct reader *in, struct txn_header *out);

enum txn_verdict {
    VERDICT_OK,
    VERDICT_CONFLICT,      /* validation failed */
    VERDICT_EXISTS,        /* an ITEM_INSERT met its key. Rest: the first TXN_KEY_SHOWN bytes of the key */
    VERDICT_BLOCKED,       /* by a prepared transaction. Number: its priority */
    VERDICT_LOCKED,        /* number: the index of the key or item. Rest: txn_probes */
    VERDICT_GUARD_CHANGED, /* number: the commit timestamp of the change */
    VERDICT_TOO_OLD,       /* the history that it needs is gone */
    VERDICT_MOVED,         /* not all items are in this partition. Rest: its first point and its end */
    VERDICT_ABORTED,       /* the attempt was aborted, or came too late. Number: the partition's time */
    VERDICT_REFUSED,       /* rest: why, as text */
    VERDICT_LOCK_LOST,     /* another transaction may have held one of its locks */
    VERDICT_HOLDS_CHANGED, /* since `unfollowed_at`. Number: the catalog's epoch */
    VERDICT_COUNT
};
#define TXN_KEY_SHOWN 200u /* so that the answer fits an outcome window */

struct txn_answer {
    enum txn_verdict verdict;
    uint64_t number;
    struct bytes rest;
};
void txn_answer_put(enum txn_verdict verdict, uint64_t number, struct bytes rest, struct buf *out);
void txn_answer_begin(enum txn_verdict verdict, uint64_t number, size_t rest_bytes,
                      struct buf *out); /* all but the rest */
bool txn_answer_get(struct bytes result, struct txn_answer *out);

/* A partition, as the one that has a point of a table. */
struct txn_address {
    uint32_t table;
    uint32_t rows; /* catalog_table.rows: it changes when the table is repartitioned */
    struct point at;
};
void txn_address_put(const struct txn_address *a, struct buf *out);
bool txn_address_get(struct reader *in, struct txn_address *out);

/* ---- what a commit validates and writes. The items that one op carries are a piece ---- */

enum txn_item_kind {
    ITEM_VERSION = 1, /* the key has the version `number` (0: it is absent) */
    ITEM_EXISTS,
    ITEM_UNCHANGED, /* the key has not changed since the timestamp `number` */
    ITEM_RANGE,     /* no key from `key` up to `value` (empty: the table's end) has changed since `number` */
    ITEM_GUARDED,   /* the partitions of that range note the commit timestamp in their counters */
    ITEM_PUT,
    ITEM_INSERT,
    ITEM_DELETE,
    /* `value` is an encoded head (lp) and txn_element to the end. With `number` 1 the elements are all that the key has; with 0
     * they are changes to those it has. */
    ITEM_HEAD,
    /* An ITEM_VERSION or ITEM_EXISTS may also name a lock on its key: see txn_held_put. */
    ITEM_LOCKED_RANGE, /* the transaction has held the range from `key` up to `value` since the timestamp `number` */
    ITEM_LOCKED_KEY,   /* the transaction `number` has held the key as `value` says (txn_held_put) */
    /* `value` is chunk `number` of the journal. The key only chooses the partition. */
    ITEM_JOURNAL,
    ITEM_APPEND, /* only in a COMMIT: see txn_append.c */
    /* The key has the version `number`, and gets the value that the patch `value` (base/patch.h) makes of its
     * present one. Otherwise it is as ITEM_PUT. */
    ITEM_PATCH,
    ITEM_KINDS
};
struct txn_item {
    enum txn_item_kind kind;
    struct bytes key, value;
    uint64_t number;
};
static inline bool txn_item_writes(enum txn_item_kind kind)
{
    return (kind >= ITEM_PUT && kind <= ITEM_HEAD) || kind == ITEM_APPEND || kind == ITEM_PATCH;
}
static inline bool txn_item_is_range(enum txn_item_kind kind)
{
    return kind == ITEM_RANGE || kind == ITEM_GUARDED || kind == ITEM_LOCKED_RANGE;
}
bool txn_item_makes_incarnation(const struct txn_item *item);
/* How many bytes of values a partition may have to go through for it: for a patch, those of the whole value. */
size_t txn_item_value_bytes(const struct txn_item *item);
void txn_item_put(const struct txn_item *item, struct buf *out);
/* False at the end, and if it is malformed: then in->failed is set. */
bool txn_item_get(struct reader *in, struct txn_item *out);

/* An element row: `name` is what follows the incarnation in its key. */
struct txn_element {
    struct bytes name, value;
    bool deleted;
};
void txn_element_put(const struct txn_element *e, struct buf *out);
bool txn_element_get(struct reader *in, struct txn_element *out); /* as txn_item_get */

struct txn_elements {
    bool complete;     /* there are no others in the range that was asked for */
    struct bytes rows; /* txn_element, to the end */
};
void txn_elements_put(const struct txn_elements *e, struct buf *out);
struct txn_elements txn_elements_get(struct reader *in);

struct txn_value {
    bool found;
    uint64_t version; /* if it is absent: no deletion of it was later than this */
    struct bytes value;
};
struct txn_value txn_value_get(struct reader *in);

/* Where the incarnation lies in an encoded head; 0 if the head has none, or is malformed. */
size_t txn_head_incarnation_at(struct bytes head);
bool txn_head_is_lock(struct bytes head);
hlc_t txn_head_version(struct bytes head); /* its front is enough */

/* ---- locks ---- */

/* The lock that a commit claims for an item that writes. The log orders appends, so they share theirs. */
static inline enum lock_mode txn_item_lock(enum txn_item_kind kind)
{
    return kind == ITEM_APPEND ? LOCK_SHARE : kind == ITEM_PUT || kind == ITEM_PATCH ? LOCK_UPDATE : LOCK_EXCLUSIVE;
}

/* Appends a key near the start of a range, which nothing is stored under. Whoever locks it with LOCK_KEY_SHARE keeps others from
 * locking the range, and holds up nothing else. That is the range's *weak lock*. */
static inline void txn_weak_lock_key(struct bytes range_lo, struct buf *out)
{
    buf_put_bytes(out, range_lo);
    buf_put_bytes(out, BYTES_LIT("\0table lock"));
}

/* A lock that a commit relies on. */
struct txn_held {
    enum lock_mode mode;
    hlc_t since;    /* the time that the partition named when it first granted the lock */
    uint64_t owner; /* 0: the transaction that commits */
};
#define TXN_HELD_BYTES_MAX (1 + VARINT_MAX)
/* The `value` of an item that names a lock on its key: mode u8, since varint. The result lies in `space`. */
struct bytes txn_held_put(enum lock_mode mode, hlc_t since, uint8_t space[TXN_HELD_BYTES_MAX]);
/* False if the item names no lock, or a malformed one. */
bool txn_item_held(const struct txn_item *item, struct txn_held *out);

/* Deadlock detection by edge chasing. A probe names one wait of one transaction. A waiter learns the probes of those that block
 * it, and passes on those of transactions with a higher id. So only the highest member of a cycle gets its own probe back. */
#define TXN_PROBES_MAX 8u
struct txn_probe {
    uint64_t owner, wait;
};
/* The number of a transaction's nth wait. Its second probe, which is to confirm a cycle, is marked. Earlier releases count from 1. */
#define TXN_WAIT_IN_CYCLE (1ull << 31)
static inline uint64_t txn_wait_number(uint64_t nth, bool is_in_cycle)
{
    return nth << 32 | (is_in_cycle ? TXN_WAIT_IN_CYCLE : 0);
}
struct txn_probes {
    struct txn_probe at[TXN_PROBES_MAX]; /* the highest owners, descending */
    uint32_t count;
};
void txn_probes_add(struct txn_probes *probes, struct txn_probe probe);
void txn_probes_put(const struct txn_probes *probes, struct buf *out);
bool txn_probes_get(struct reader *in, struct txn_probes *out);

/* What a transaction tells the leaders of its locks about itself. */
struct txn_waiter {
    uint64_t node_id;
    uint64_t wait;            /* numbers its waits; 0: it is not waiting */
    struct txn_probes probes; /* if it is not waiting: those of another transaction of its client, which is */
};
void txn_waiter_put(const struct txn_waiter *w, struct buf *out);
bool txn_waiter_get(struct reader *in, struct txn_waiter *out);

struct txn_lock_info {
    struct bytes key, range_hi;
    bool is_range, granted;
    enum lock_mode mode;
    uint64_t owner, node_id;
    union {
        uint64_t blocked_by; /* in the answer of LOCKS */
        uint64_t savepoint;  /* in a hand-over: the owner's newest when it got the lock in this mode */
    };
    union {
        uint64_t age_ms;  /* in the answer of LOCKS */
        hlc_t held_since; /* in a hand-over */
    };
};
void txn_lock_info_put(const struct txn_lock_info *info, struct buf *out);
bool txn_lock_info_get(struct reader *in, struct txn_lock_info *out); /* as txn_item_get */

#endif
