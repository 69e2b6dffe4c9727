/* txn_directory.h - a partition's records of transactions that are being committed, and their intents.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    replicated state of two-phase commit. An op finds a record by its attempt, and an intent by its row, with a few
 *             look-ups however many records there are. op_counters.transactions counts the records; while it is 0 there is no row.
 * Records:    one that is made with TXN_FLAG_INDEXED lies in one of 64 buckets, by the hash of its attempt. The others, of cluster
 *             version 6, lie in rows that are numbered without gaps, and every op reads them all. One that is made without
 *             TXN_FLAG_OWN_ROW joins the last such row. The last row takes the place of one that has become empty.
 * Intents:    those of an indexed record lie in the partition's tree (txn_intent_tree.h). A record is *broad* if it also has others,
 *             which every op has to look at: it is large (txn_exact.h), changes guarded keys, or has found the tree full.
 * Rows:       all lie at the partition's first point, in SPACE_TRANSACTION; numbers in keys are big-endian. A partition is not split
 *             or merged away while it has records.
 *               (nothing)                                     numbered row 0: txn_record, to the end
 *               0 u64 | number u32                            the other numbered rows
 *               0 u64 | 0xffffffff u32 | kind u8 | number u32   see enum txn_index_row
 *               attempt u64 | number u32                      a prepared piece: txn_item, to the end
 *             txn_exact.h has more.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_DIRECTORY_H
#define CAIRN_MODEL_TXN_DIRECTORY_H

#include "model/txn/txn_intent_tree.h"
#include "model/txn/txn_op.h"

#define TXN_RECORDS_MAX 4096u /* of one partition */
#define TXN_INTENTS_MAX \
    64u /* of one family that a record holds itself: beyond that, neighbours are widened into ranges */
#define TXN_INTENTS_FEW 2u /* the same, with TXN_FLAG_FEW_INTENTS */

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
    struct bytes intents;      /* those that are neither in the tree nor listed: intent_put, to the end */
    struct intent_span span;   /* with TXN_FLAG_EXACT */
    /* With TXN_FLAG_INDEXED. */
    uint32_t seat; /* no other record of its bucket has it, so it names the record's own rows */
    bool is_in_tree;
    /* With TXN_FLAG_MAPPED: a sorted piece is written in steps (txn_sorted.h). */
    uint32_t written_bytes; /* of the next piece */
    uint32_t step_items;    /* that the next step takes; 0: it is the first */
};
void txn_record_put(const struct txn_record *record, struct buf *out);
/* False at the end, and if it is malformed: then in->failed is set. */
bool txn_record_get(struct reader *in, struct txn_record *out);

/* Who asks, and which records may block it. */
struct intent_query {
    struct bytes intents;  /* encoded */
    uint64_t attempt;      /* its own record blocks nothing */
    hlc_t prepared_up_to;  /* records prepared later block nothing */
    uint64_t any_of_flags; /* a record with one of these blocks it, whatever their intents */
    bool
        passes_staged; /* for a read that locks nothing: the intents of a record with TXN_FLAG_STAGED do not block it */
    /* Not NULL: a committed record with TXN_FLAG_MAPPED blocks nothing. It is appended here if it may have a conflicting intent. */
    struct buf *committed;
    bool heeds_only_unwritten; /* only such a record blocks it */
};
/* ST_OK, ST_LOCKED with the priority of a record that blocks it, or the view's status. */
enum status txn_directory_blocks(struct op_view *view, const struct intent_query *query, uint64_t *out_priority);

/* Appends all records. */
enum status txn_directory_list(struct op_view *view, struct buf *out);

/* For those who fetch rows: finds a record without the partition's counters, and tells `each` the rows that it reads. The record is
 * borrowed from the view. False also if a row is not in memory. */
bool txn_directory_peek(struct op_view *view, uint64_t attempt, op_reads_each each, void *ctx, struct txn_record *out);

/* The keys of these rows come back again and again, so the row cache knows them, and few tombstones pile up. */
enum txn_index_row {
    INDEX_SUMMARY, /* struct txn_summary */
    INDEX_BUCKET,  /* txn_record, to the end */
    INDEX_ROOT,    /* these two: txn_intent_tree.h */
    INDEX_LEAF,
    INDEX_INTENTS,     /* by seat and bucket: those that the record has in the tree */
    INDEX_FIRST_PIECE, /* by seat and bucket */
};
/* The row has to exist, unless it is the summary. */
enum status txn_index_get(struct op_view *view, enum txn_index_row kind, uint32_t number, struct bytes *out);
void txn_index_put(struct op_view *view, enum txn_index_row kind, uint32_t number,
                   struct bytes value); /* empty: deletes it */

/* These append a row's key. */
void txn_attempt_row(const struct op_view *view, uint64_t attempt, uint32_t number, struct buf *out);
void txn_piece_row(const struct op_view *view, const struct txn_record *record, uint32_t number, struct buf *out);

/* What has yet to be written of a piece, given its row's value. */
static inline struct bytes txn_piece_rest(const struct txn_record *record, uint32_t number, struct bytes stored)
{
    size_t written = number == record->pieces_resolved ? MIN(record->written_bytes, stored.n) : 0;
    return written != 0 ? bytes_of(stored.p + written, stored.n - written) : stored;
}

/* Of the indexed records. */
struct txn_summary {
    uint64_t records;
    uint64_t cross_table; /* how many are prepared, and have TXN_FLAG_CROSS_TABLE */
    uint64_t buckets;     /* a bit for each that is not empty */
    struct intent_tree tree;
    struct buf broad; /* their attempts, u64 each */
};

/* The directory, opened to change the record of one attempt. */
struct txn_directory {
    struct txn_summary summary;
    bool is_indexed;              /* the record lies in a bucket, or will */
    uint32_t row_count;           /* of the numbered rows */
    uint32_t number;              /* of the bucket or the numbered row that has the record */
    uint32_t free_seat;           /* of that bucket */
    struct buf row, last_row;     /* copies of that row, and of the last numbered one if that is another */
    size_t record_at, record_end; /* in row */
    bool found;
    struct txn_record record; /* if found; it points into row */
};
/* The op's flags say where the record goes if it is new. */
enum status txn_directory_open(struct op_view *view, uint64_t attempt, uint64_t flags, struct txn_directory *out);
/* Puts sorted intents of an indexed record into the tree, unless that is full. txn_directory_store has to follow. */
enum status txn_directory_add_intents(struct op_view *view, struct txn_directory *d, struct txn_record *record,
                                      struct bytes intents, const struct intent_tree_limits *limits, bool *out_added);
/* Writes `record` in place of the one that was found; NULL removes that. Its intents leave the tree if it no longer says is_in_tree. */
enum status txn_directory_store(struct op_view *view, struct txn_directory *d, const struct txn_record *record);
void txn_directory_close(struct txn_directory *d);

#endif
