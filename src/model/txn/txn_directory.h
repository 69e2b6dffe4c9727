/* txn_directory.h - a partition's records of transactions that are being committed, and their intents.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    replicated state of two-phase commit. The records lie in rows that are numbered without gaps, so that an op finds
 *             them all by look-ups and a step rewrites only its own. op_counters.transactions counts them; while it is 0 there
 *             is no row. A record that is made without TXN_FLAG_OWN_ROW joins the last row, so before cluster version 3 there
 *             is only the first. The last row takes the place of one that has become empty.
 * Rows:       all lie at the partition's first point, in SPACE_TRANSACTION; numbers are big-endian. A partition is not split or
 *             merged away while it has records.
 *               (nothing)                  the directory's row 0: txn_record, to the end
 *               0 u64 | number u32         its other rows
 *               attempt u64 | number u32   a prepared piece: txn_item, to the end
 *             txn_exact.h has two more.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_DIRECTORY_H
#define CAIRN_MODEL_TXN_DIRECTORY_H

#include "model/txn/txn_op.h"

#define TXN_RECORDS_MAX 4096u /* of one partition */
#define TXN_INTENTS_MAX 64u   /* of one record and family: beyond that, neighbours are widened into ranges */
#define TXN_INTENTS_FEW 2u    /* the same, with TXN_FLAG_FEW_INTENTS */

/*   PREPARE ──► PREPARED ──► COMMITTED or ABORTED ──► gone
 *                         ▲                        ▲
 *       RESOLVE; at the decider COMMIT or SETTLE   the RESOLVE of its last piece; at the decider FORGET
 *
 * COMMIT and SETTLE create a decided record if there is none. */
enum txn_state { RECORD_PREPARED = 1, RECORD_COMMITTED, RECORD_ABORTED };

/* The head rows from `first` to `last`, among which a record has intents that are listed elsewhere (txn_exact.h). */
struct intent_span {
    uint8_t modes; /* intent_bit of each mode that occurs; 0: it has none */
    struct bytes first, last;
};

struct txn_record {
    uint64_t attempt, owner, priority;
    enum txn_state state;
    bool is_decision; /* others learn the outcome from this record, so it stays until FORGET */
    uint64_t flags;   /* enum txn_flags */
    hlc_t prepare_ts; /* of its first piece */
    hlc_t commit_ts;  /* of an aborted decision: until when it must be remembered */
    uint32_t pieces, pieces_resolved;
    struct bytes decider;      /* a txn_address; empty if it was never prepared */
    struct bytes participants; /* of a committed decision: txn_address, to the end */
    struct bytes intents;      /* to the end: mode u8, lo lp, hi lp */
    struct intent_span span;   /* with TXN_FLAG_EXACT */
};
void txn_record_put(const struct txn_record *record, struct buf *out);
/* False at the end, and if it is malformed: then in->failed is set. */
bool txn_record_get(struct reader *in, struct txn_record *out);

/* Two families, each weakest first. Two of the first four conflict if one writes and the other does more than INTENT_EXISTS, or if
 * one deletes. The others stand for confirmed locks until the transaction is decided. They conflict with locks and writes as the
 * locks themselves do, and never with reads. */
enum intent_mode {
    INTENT_EXISTS,
    INTENT_READ,
    INTENT_WRITE,
    INTENT_DELETE,
    INTENT_LOCK_KEY_SHARE,
    INTENT_LOCK_SHARE,
    INTENT_LOCK_UPDATE,
    INTENT_LOCK_EXCLUSIVE,
};
static inline enum intent_mode intent_of_lock(enum lock_mode mode)
{
    return (enum intent_mode)(INTENT_DELETE + lock_row_mode(mode));
}
static inline uint8_t intent_bit(enum intent_mode mode) { return (uint8_t)(1u << mode); }
bool intent_modes_conflict(enum intent_mode mode, uint8_t other_bits);

/* The head rows that an op or a record reads and writes. */
struct intent {
    enum intent_mode mode;
    struct bytes lo, hi; /* [lo, hi); with an empty hi, the row lo alone */
};
bool intent_get(struct reader *in, struct intent *out); /* as txn_record_get */
static inline bool intent_ends_after(const struct intent *intent, struct bytes row)
{
    return intent->hi.n != 0 ? bytes_compare(row, intent->hi) < 0 : bytes_compare(row, intent->lo) <= 0;
}
static inline size_t bytes_common_prefix(struct bytes a, struct bytes b)
{
    size_t n = 0;
    while (n < a.n && n < b.n && a.p[n] == b.p[n]) n++;
    return n;
}

struct intents {
    struct buf encoded; /* as in txn_record.intents */
    size_t count;
};
void intents_add(struct intents *set, struct intent intent);
void intents_add_key(struct intents *set, const struct op_view *view, struct bytes key, enum intent_mode mode);
/* Appends encoded intents that cover all the given ones: at most count_max of each family. */
void intents_condense(struct bytes encoded, size_t count_max, struct buf *out);

/* Who asks, and which records may block it. */
struct intent_query {
    struct bytes intents;  /* encoded */
    uint64_t attempt;      /* its own record blocks nothing */
    hlc_t prepared_up_to;  /* records prepared later block nothing */
    uint64_t any_of_flags; /* a record with one of these blocks it, whatever their intents */
};
/* ST_OK, ST_LOCKED with the priority of a record that blocks it, or the view's status. */
enum status txn_directory_blocks(struct op_view *view, const struct intent_query *query, uint64_t *out_priority);

/* Appends all records. */
enum status txn_directory_list(struct op_view *view, struct buf *out);

void txn_directory_row(const struct op_view *view, uint32_t number, struct buf *out);
void txn_piece_row(const struct op_view *view, uint64_t attempt, uint32_t number, struct buf *out);

/* The directory, opened to change the record of one attempt. */
struct txn_directory {
    uint32_t row_count, number;   /* of the row that has the record */
    struct buf row, last_row;     /* copies of that one, and of the last one if that is another */
    size_t record_at, record_end; /* in row */
    bool found;
    struct txn_record record; /* if found; it points into row */
};
/* `own_row` says where the record goes if it is new. */
enum status txn_directory_open(struct op_view *view, uint64_t attempt, bool own_row, struct txn_directory *out);
/* Writes `record` in place of the one that was found; NULL removes that. */
void txn_directory_store(struct op_view *view, const struct txn_directory *d, const struct txn_record *record);
void txn_directory_close(struct txn_directory *d);

#endif
