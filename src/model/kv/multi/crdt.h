/* crdt.h - a key's value on a table without a leader: whatever order its versions are merged in, all replicas end up equal.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a value is a set of entries, each with the dot (time and actor) of the write that made it, and the newest dot seen of each
 *             actor. An entry that one side lacks although it has seen its dot was superseded there, so it goes; one whose dot
 *             it has not seen stays. That one rule (Almeida et al., "Delta State Replicated Data Types", causal CRDTs) serves all types:
 *               value    a write supersedes all it has seen. Several entries are siblings: written without knowing of one another
 *               count    each actor has a total of its own; the sum counts. What is added while elsewhere the key is deleted brings
 *                        back what that actor had added before. An increment of a value that is an integer supersedes it, and
 *                        carries it as its *base*, which counts once. Counts with different bases are different counters: the
 *                        newest is shown, the others are hidden
 *               member   of a set; added and removed at once: it is there
 *               field    of a map, with a value that is as above
 *               flag     as a member without a name: set and cleared at once, it is set
 *             Merging takes nothing away that nobody has seen. Which sibling is shown is the reader's matter: the newest dot (last
 *             writer wins), or all. A write that supersedes an entry which nobody may have been shown, as a newer sibling or
 *             something of another kind was there, keeps it as a *lost* entry: the conflict record, of the latest CRDT_LOST_MAX
 *             and a count of the older ones.
 * Actors:     replicas, by ids that are never given again: not even to the same replica, once it has lost anything. An actor makes its
 *             writes one after another, each from all it has, and keeps the value before it sends it.
 * Encoding:   equal values have equal bytes, so replicas can be compared by hashes. Borrowed by whoever reads it.
 * Errors:     crdt_read answers false for what no value can be; the others want what crdt_read has accepted. ST_TOO_LARGE: more than
 *             CRDT_ACTORS_MAX actors; nothing is written.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CRDT_H
#define CAIRN_MODEL_CRDT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/hlc.h"
#include "base/status.h"

#define CRDT_ACTORS_MAX  200u
#define CRDT_LOST_MAX    64u
#define CRDT_FLAG_STRING BYTES_LIT("\x80") /* a flag that is set, as a string: bit 0 of a bitmap */

enum crdt_kind { CRDT_VALUE = 1, CRDT_COUNT, CRDT_MEMBER, CRDT_FIELD, CRDT_FLAG, CRDT_LOST };

struct crdt_dot {
    hlc_t ts;
    uint64_t actor;
};
struct crdt_entry {
    uint8_t kind; /* enum crdt_kind */
    struct crdt_dot dot;
    struct bytes
        name; /* of a member or field; of a count: none, or its base: ts u64, actor u64, i64; CRDT_LOST: BE: its ts u64, its actor u64, its kind u8, its name */
    struct bytes value; /* of a value or field; a count: i64, 8 bytes */
};

/* A value being read: for (struct crdt_entry e; crdt_next(&c, &e);), by kind, name and dot. */
struct crdt {
    struct crdt_dot seen[CRDT_ACTORS_MAX]; /* the newest of each actor, by actor */
    unsigned actors;
    struct reader left;
};
bool crdt_read(struct bytes in, struct crdt *out); /* no bytes: never written */
bool crdt_next(struct crdt *c, struct crdt_entry *out);
/* The entry that a CRDT_LOST one was. Of kind CRDT_LOST again: its value, as a count's, says how many the record had no room for. */
struct crdt_entry crdt_lost(const struct crdt_entry *e);
bool crdt_has_seen(const struct crdt *c, const struct crdt_dot *dot);
int crdt_dot_compare(const struct crdt_dot *a, const struct crdt_dot *b); /* by time, then actor */

/* Both, as one. */
enum status crdt_merge(struct bytes a, struct bytes b, struct buf *out, struct error *err);

/* Which hidden entries have lost. Hidden are those behind a newer entry of their name, or of another kind. */
enum crdt_losers {
    CRDT_LOSERS_NONE,
    CRDT_LOSERS_ALL,
    CRDT_LOSERS_BUT_VALUES, /* values are siblings: they wait to be resolved */
};

/* What a write changes. It supersedes what it replaces: a value all entries, a member, field or flag those of its kind and name, a count
 * the actor's own. */
struct crdt_change {
    uint8_t kind;
    bool removes; /* … and puts nothing in its place. A value: the key is deleted; CRDT_LOST: the conflict record is */
    struct bytes name, value; /* a count's value: i64 that is added, 8 bytes */
};
struct crdt_write {
    struct crdt_dot dot; /* above all that the value has seen of its actor (crdt_now) */
    /* NULL: it replaces what is there. Else only what this has seen; of that its writer was shown the entries of the change's kind, and
     * the others are recorded. */
    const struct crdt *shown;
    const struct crdt_change
        *changes; /* one; or several members, or several fields: of two with the same name the latter counts */
    size_t count;
    enum crdt_losers drops; /* it also removes these, without recording them */
};
bool crdt_write_valid(const struct crdt_write *w);
/* out_differ: changes that made a difference: something is there that was not, or the other way round. The time that it takes grows with
 * the value and the changes, not with their product. */
enum status crdt_write(struct bytes in, const struct crdt_write *w, struct buf *out, int64_t *out_differ,
                       struct error *err);
/* A value that one write made, of entries in any order, no two of the same kind and name; their dots don't count. They get sorted. */
void crdt_make(const struct crdt_dot *dot, struct crdt_entry *entries, size_t n, struct buf *out);
/* The earliest time at which this actor may write next. */
hlc_t crdt_now(const struct crdt *c, uint64_t actor);

/* ---- what readers are shown ---- */

/* What the newest entry is, but for lost ones: the key's type. 0: there is none, the key is absent. */
uint8_t crdt_kind(struct bytes in);
/* The newest value; of CRDT_FIELD: of the field `name`. False: none. */
bool crdt_newest(struct bytes in, uint8_t kind, struct bytes name, struct crdt_entry *out);
bool crdt_has(struct bytes in, uint8_t kind, struct bytes name);
unsigned crdt_count(struct bytes in, uint8_t kind); /* entries of that kind */
/* Were several values written at once, or things of several kinds? Then there is more than readers are shown. */
bool crdt_conflicts(struct bytes in);
/* Goes through the entries that readers are shown; or through the losers: first the hidden ones, which will be
 * recorded when they are replaced, then the conflict record, as crdt_lost gives it. */
struct crdt_walk {
    struct crdt value;
    struct crdt_entry next; /* of kind 0 at the end */
    uint8_t shown;
    struct bytes base; /* of the counter that is shown */
};
void crdt_walk_init(struct crdt_walk *w, struct bytes in);
bool crdt_next_shown(struct crdt_walk *w, struct crdt_entry *out);
bool crdt_next_loser(struct crdt_walk *w, enum crdt_losers which, struct crdt_entry *out);
bool crdt_has_losers(struct bytes in); /* hidden or recorded */
hlc_t crdt_latest(struct bytes in);    /* of the newest write that was seen; 0: none */
/* It has nothing but what it has seen. Quick, however much there is. False also for what is no value. */
bool crdt_is_deleted(struct bytes in);
/* That alone: what a writer gives back to say what it was shown. */
void crdt_context(struct bytes in, struct buf *out);
/* The newest counter's base and counts. Concurrent increments may take that beyond an i64. */
__int128 crdt_total(struct bytes in);
#define CRDT_TOTAL_TEXT 41u
struct bytes crdt_total_text(struct bytes in, char room[CRDT_TOTAL_TEXT]);
/* Is a value shown, and is it an integer? */
bool crdt_integer(struct bytes in, int64_t *out);

#endif
