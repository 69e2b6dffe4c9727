/* kv_handover.h - handing the keys of a table's partitions over to others, which partition them in another way.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   what `cairn table repartition` is made of (docs/internals/partitions.md): a partition notes what changes, gives
 *            its keys away as records, and serves nothing any more once others have them; the others take records in.
 * Ops:       HANDOVER  state u8 (enum handover_state), partitioner u8, u16, rows u32 (what the successor's rows begin with), run u64,
 *                      above u64              array: the state, the op's time. 0: not yet, for its time is not above `above`.
 *                                             The state's byte has enum handover_transactions in bits 4 and 5.
 *                                             Who was GIVEN or CLOSED and is told NOTING is GIVEN: it goes on where it was
 *            GIVE      noted u8, bytes_max u64, cursor…        array: bulk cursor to go on (empty: it has come round), array of
 *                                                              records, array of notes that are done with once these are taken,
 *                                                              and 1 if it is behind: it left out elements that clients have
 *                                                              changed, for want of room (earlier builds do not say).
 *                                                              noted 0: all keys in their order; 1: what has changed
 *            FORGET    run u64, varint count, count × lp note  number forgotten: those not renewed meanwhile. None given: any
 *                                                              FORGET_MAX of them, for a handover that was given up
 *            TAKE      run u64, varint count, count × lp record   how many of them, from the first on; the rest has to come again
 *            LACKS     as TAKE, of a replica of a multi table   how many of them it has not, or not all of
 * Record:    key lp, flags u8 (enum handover_flags), [head lp, elements: rest lp, there u8, [value lp]]. A key with more elements
 *            than fit comes as several records. Heads are as in rows; who takes them gives its own incarnations.
 *            To and from a multi table keys come whole: key lp, HANDOVER_MERGED, value lp (crdt.h). Each of its replicas gives what it
 *            has; all but the first of a set to that one, which merges it (docs/internals/partitions.md). Registers are given
 *            likewise, and taken from each replica as: key lp, HANDOVER_REGISTER, its number in the set u8, value lp.
 *            To and from a round-robin table streams come as items: kv_deal.h.
 * Note:      what of its row follows table, point and space (enum note_kind), lp; time u64.
 * Threading: pure. */
#ifndef CAIRN_MODEL_KV_HANDOVER_H
#define CAIRN_MODEL_KV_HANDOVER_H

#include "model/op.h"

#define KV_FORGET_MAX 1024u

enum handover_flags {
    HANDOVER_WHOLE = 1,    /* the first record of a key whose elements all come */
    HANDOVER_ABSENT = 2,   /* there is no such key */
    HANDOVER_MERGED = 4,   /* a value that merges */
    HANDOVER_REGISTER = 8, /* what one replica has of a register */
    HANDOVER_ITEMS = 16,   /* kv_deal.h */
};

/* `key` is, in a round-robin table, the slot of the part (u16 BE) and the key. */
enum note_kind {
    NOTE_KEY = 0,     /* key: its head has changed */
    NOTE_WHOLE = 1,   /* key: its elements are all others */
    NOTE_ELEMENT = 2, /* incarnation u64, slot u16, hash48 of the unit, the rest of its row: it has changed */
    NOTE_OUTLINE = 3, /* of a taker: kv_deal.c */
    NOTE_GROUP =
        4, /* as an element's, with a number u64 for the rest: a group that was destroyed. The value is its name */
    NOTE_KINDS
};
/* The beginning of such a row, in `out`, which is cleared. */
void handover_note_row(struct buf *out, const struct op_view *v, enum note_kind kind);
/* The whole row, likewise. */
void handover_group_note(struct buf *out, const struct op_view *v, const struct point *at, uint64_t incarnation,
                         uint64_t number);

void kv_build_handover(struct buf *body, const struct handover *h, hlc_t above);
/* Of such a body: whether the op has to wait while the partition has records of transactions. */
bool handover_awaits_records(struct bytes body);
void kv_build_give(struct buf *body, bool noted, uint64_t bytes_max, struct bytes cursor);
/* Followed by `count` lp notes or records. */
void kv_build_forget(struct buf *body, uint64_t run, uint64_t count);
void kv_build_take(struct buf *body, uint64_t run, uint64_t count);

/* Of a note in GIVE's answer: does it say that all changes of one key have been given? */
bool handover_note_ends_key(struct bytes note);

/* Appends (lp) the record that a replica of a table with conflicts paxos gave, as it is taken. */
void handover_put_register(struct buf *records, struct bytes given, unsigned replica);

/* Can a table without siblings take that record? Else why not, with the key's name. shown_all: there nobody was shown but all values. */
bool handover_fits(struct bytes record, bool shown_all, struct error *err);

/* Writes down what an op changes, while its partition hands its keys over. As history_writer (history_view.h). */
struct note_writer {
    struct op_view view; /* give this one to the op */
    struct op_view *base;
    struct buf row, value;
    enum status status; /* ST_OK, or why a row that was changed could not be read: the op ends with it */
};
void note_writer_init(struct note_writer *w, struct op_view *base);
void note_writer_deinit(struct note_writer *w);

/* May an op run, that is none of these and cleans nothing, in that state? Else its result is 'H'. */
static inline bool handover_serves(const struct handover *h)
{
    return h->state <= HANDOVER_GIVEN || h->state == HANDOVER_OPEN;
}
static inline bool handover_notes(const struct handover *h)
{
    return h->state == HANDOVER_NOTING || h->state == HANDOVER_GIVEN;
}
/* The notes of the elements of a key that had this incarnation there: [lo, hi). */
void handover_notes_of(const struct op_view *v, const struct point *at, uint64_t incarnation, struct buf *lo,
                       struct buf *hi);
void handover_refuse(const struct handover *h, struct buf *out);

/* Of the replicated state of a partition. */
void handover_put(const struct handover *h, struct buf *out);
bool handover_get(struct reader *r, struct handover *out);

#endif
