/* txn_internal.h - what the files of the transaction model share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A handler takes its fields off run->kv.body. If it returns ST_OK, the answer is run->verdict, run->number and run->rest. It
 * writes nothing unless the verdict is VERDICT_OK. */
#ifndef CAIRN_MODEL_TXN_INTERNAL_H
#define CAIRN_MODEL_TXN_INTERNAL_H

#include "model/kv/kv_internal.h"
#include "model/txn/txn_directory.h"
#include "model/txn/txn_unwritten.h"

struct txn_run {
    struct kv_run kv;
    struct txn_header header;
    enum txn_verdict verdict;
    uint64_t number;
    struct buf rest;
    struct intents intents;          /* of the op */
    struct bytes fields;             /* that a read names (txn_tuples.h); empty: all */
    struct buf projected;            /* the text of the last head that was projected on those */
    struct buf committed;            /* see txn_check_read */
    struct txn_unwritten *unwritten; /* not NULL: kv.view is its view */
};

static inline enum status txn_verdict(struct txn_run *run, enum txn_verdict verdict, uint64_t number)
{
    run->verdict = verdict;
    run->number = number;
    buf_clear(&run->rest);
    return ST_OK;
}
enum status txn_refuse(struct txn_run *run, const char *why);
static inline enum status txn_malformed(struct txn_run *run) { return txn_refuse(run, "the op is malformed"); }
enum status txn_moved(struct txn_run *run); /* answers VERDICT_MOVED */
#define TXN_KEY_SALTED "a salted key cannot be used in a transaction"

/* Whether the op may go on after a step that returned st. */
static inline bool txn_going(const struct txn_run *run, enum status st)
{
    return st == ST_OK && run->verdict == VERDICT_OK;
}

/* Checks the header's guard and run->intents against the records prepared up to a time. A guard that is out of date becomes the
 * verdict. ST_LOCKED: run->number is the priority of the transaction in the way. */
enum status txn_check_others(struct txn_run *run, hlc_t prepared_up_to);
/* The same for a read that locks nothing. No large commit is in its way, but for the moment of its decision. Those that have been
 * committed and may have yet to write what it reads are left in run->committed, for txn_unwritten_new. */
enum status txn_check_read(struct txn_run *run, hlc_t prepared_up_to);

static inline bool txn_has_history(const struct op_view *view, hlc_t ts)
{
    return view->counters->retention_ms != 0 && ts >= view->counters->watermark;
}
/* Whether none of `count` keys from `first` to `last`, which existed at `since`, has changed since. It reads only the history, and
 * says false where that would cost more than reading the keys. */
enum status txn_probe_keys(struct txn_run *run, struct bytes first, struct bytes last, size_t count, hlc_t since,
                           bool *out_unchanged);
/* The same for `count` keys (lp each) in any order. It also gives up if they lie too far apart. */
enum status txn_probe_listed_keys(struct txn_run *run, struct reader keys, size_t count, hlc_t since,
                                  bool *out_unchanged);
/* Both say true when the history that would tell is gone. */
enum status txn_key_changed(struct txn_run *run, struct bytes key, hlc_t since, bool *out_changed);
enum status txn_range_changed(struct txn_run *run, struct bytes lo_row, struct bytes hi_row, hlc_t since,
                              bool *out_changed);
/* The head rows of the keys from lo to hi (empty: no end) that lie in the partition. Valid while the op runs. */
struct intent txn_range_rows(struct txn_run *run, struct bytes lo, struct bytes hi);
void txn_add_range_lock_intent(struct txn_run *run, struct bytes lo, struct bytes hi);

enum status txn_op_lock_range(struct txn_run *run);
enum status txn_op_confirm(struct txn_run *run);
enum status txn_op_read(struct txn_run *run);
enum status txn_op_read_at(struct txn_run *run);
enum status txn_op_draw(struct txn_run *run);
struct txn_read_options;
void txn_follow_entries(struct txn_run *run, const struct txn_read_options *options); /* completes the answer */
enum status txn_op_scan(struct txn_run *run);
enum status txn_op_elements(struct txn_run *run);
enum status txn_op_time(struct txn_run *run);
enum status txn_op_prepare(struct txn_run *run);
enum status txn_op_commit(struct txn_run *run);
enum status txn_op_resolve(struct txn_run *run);
enum status txn_op_settle(struct txn_run *run);
enum status txn_op_forget(struct txn_run *run);
enum status txn_forget_carried(struct txn_run *run); /* the decisions that the header names */
enum status txn_op_erase(struct txn_run *run);
enum status txn_op_erase_history(struct txn_run *run);
enum status txn_op_run(struct txn_run *run);
enum status txn_op_clone(struct txn_run *run);
enum status txn_op_hold(struct txn_run *run);
enum status txn_op_versions(struct txn_run *run);
enum status txn_op_held_time(struct txn_run *run);
enum status txn_op_export(struct txn_run *run);
enum status txn_op_changed(struct txn_run *run);
void txn_note_restore(struct op_view *view); /* before a restore's rows are written */
enum status txn_op_import(struct txn_run *run);
void txn_import_reads(struct reader body, struct op_view *view, op_reads_each each, void *ctx);

/* txn_piece.c. Validates a piece and collects its intents; says whether it writes keys, and whether it has an ITEM_GUARDED. */
struct piece_summary {
    bool writes, guarded, appends;
};
enum status txn_piece_validate(struct txn_run *run, struct bytes items, struct piece_summary *out);
/* Writes what a validated piece says, as of commit_ts. */
enum status txn_piece_apply(struct txn_run *run, struct bytes items, hlc_t commit_ts, uint64_t flags);
void txn_piece_write_head(struct kv_run *kv, struct kv_key *k, const struct txn_item *item); /* an ITEM_HEAD */

/* txn_append.c. Replaces the appends of a validated piece by puts. VERDICT_MOVED: a head is gone, or its batch would lie in another
 * partition. */
enum status txn_appends_place(struct txn_run *run, struct bytes *items);
bool txn_append_is_well_formed(const struct txn_item *item);

#endif
