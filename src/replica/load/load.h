/* load.h - what partitions are asked for lately, where in them it falls, and where a cut would halve it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    struct load counts what one partition's leader serves. struct load_slots is a store's: how the load of its
 *             partitions falls on their slots, from sampled requests. load_cut says which slot halves a partition's load, or
 *             that one slot takes nearly all of it, which no split cures.
 * Lately:     all that is counted is halved every LOAD_HALVED_NS, and so is the time it stands for: what is older than ten
 *             seconds or so hardly counts. Nothing runs for that: it is caught up with when somebody counts or looks.
 * Units:      load is counted in reads: a write costs its leader about LOAD_WRITE_COST of them (docs/guides/tables.md).
 * Bounds:     LOAD_TABLES_MAX tables of a store at a time have slots counted, 64 KiB each; the slots of others are not known.
 *             Slots belong to partitions one at a time, so it does not matter how many partitions there are, and what is known
 *             outlives a split or a merge.
 * Threading:  the store's shard. load_cut and load_heaviest are pure. */
#ifndef CAIRN_REPLICA_LOAD_H
#define CAIRN_REPLICA_LOAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "env/env.h"
#include "table/place.h"

#define LOAD_HALVED_NS  (4 * NS_PER_S)
#define LOAD_WRITE_COST 6u
#define LOAD_TABLES_MAX 64u

/* What a write costs beyond LOAD_WRITE_COST, in reads. One op may hold many commits, and a commit many rows. */
static inline uint64_t load_of_bytes(uint64_t write_bytes) { return write_bytes / 64; }

/* The time that counts stand for. All zero: nothing was counted yet. */
struct load_time {
    uint64_t began_ns; /* of the part that was not halved yet */
    uint64_t span_ns;  /* of what was, halved likewise */
};
/* How often what is counted has to be halved now (64 or more: nothing is left). Times may not fall. */
unsigned load_time_pass(struct load_time *t, uint64_t now_ns);
/* What so many counts are a second. Right after the first count, a second is taken to have passed. */
uint64_t load_time_rate(const struct load_time *t, uint64_t now_ns, uint64_t count);

/* ---- a partition ---- */

/* Lately, or a second. */
struct load_counts {
    uint64_t reads, writes;
    uint64_t write_bytes; /* of the encoded writes */
    uint64_t busy_ns; /* that the shard's loop spent on it: processor time, but not that of log, network and doors */
};

/* All zero is one that was asked for nothing. */
struct load {
    struct load_time time;
    struct load_counts counts;
};
void load_pass(struct load *l, uint64_t now_ns); /* before counting */
struct load_counts load_rates(const struct load *l, uint64_t now_ns);
static inline uint64_t load_total(const struct load_counts *c) { return c->reads + LOAD_WRITE_COST * c->writes; }

/* ---- the slots of a store's partitions ---- */

struct load_table {
    uint32_t table;
    uint32_t *slots; /* of SLOTS; LOAD_SLOT_UNIT is one read */
};
#define LOAD_SLOT_UNIT 16u

/* All zero is empty. */
struct load_slots {
    struct load_time time;
    struct load_table tables[LOAD_TABLES_MAX];
    size_t count;
};
void load_slots_deinit(struct load_slots *s);
void load_slots_add(struct load_slots *s, uint64_t now_ns, uint32_t table, uint16_t slot, uint64_t reads);
/* How the load of a table's slots compares: SLOTS numbers, borrowed until the next call. NULL: nothing is known of it. */
const uint32_t *load_slots_peek(struct load_slots *s, uint64_t now_ns, uint32_t table);

/* ---- the units of ordered tables ---- */

#define LOAD_UNITS     2048u /* samples that a store keeps, of all its ordered tables: a new one replaces the oldest */
#define LOAD_UNITS_NS  (8 * NS_PER_S) /* older ones do not count */
#define LOAD_UNITS_MIN 24u            /* of a partition: fewer tell nothing */
struct load_unit {
    uint64_t at_ns;
    uint32_t table, reads; /* reads: that it stands for */
    struct point at;
};
#define LOAD_COMMITS 512u /* likewise */
struct load_commit {
    uint64_t at_ns;
    uint32_t table;
    struct point first, last; /* of the keys that it writes */
};
/* All zero is empty. */
struct load_units {
    struct load_unit *samples; /* LOAD_UNITS of them, once there is one */
    size_t count, next;
    struct {
        uint64_t began_ns, reads; /* the present period, and what was offered in it */
        uint32_t kept;            /* in it */
        uint32_t step;            /* a lighter sample is kept only by chance, and then stands for so many reads */
    } thinning;
    struct load_commit *commits; /* LOAD_COMMITS of them, once there is one */
    size_t commit_count;
};
void load_units_deinit(struct load_units *u);
void load_units_add(struct load_units *u, uint64_t now_ns, uint32_t table, const struct point *at, uint32_t reads,
                    uint64_t random);
void load_units_add_commit(struct load_units *u, const struct load_commit *commit, uint64_t random);

/* ---- decisions ---- */

enum load_cut_kind {
    LOAD_CUT_UNKNOWN,  /* too little was counted to tell */
    LOAD_CUT_AT,       /* [lo, at) and [at, hi) each get a good part of the load */
    LOAD_CUT_ONE_SLOT, /* `heaviest` (in an ordered table: one unit) takes most of it: wherever it is cut, one part has nearly all that load again */
    LOAD_CUT_MOVING, /* in an ordered table: the load travels, as with rising keys, and would soon be in one part again */
};
struct load_cut {
    enum load_cut_kind kind;
    struct point at;            /* LOAD_CUT_AT: where the upper part begins, lo < at < hi */
    uint32_t lower_permille;    /* … and what of the load is below it */
    uint32_t heaviest;          /* the slot with the most load, unless LOAD_CUT_UNKNOWN or in an ordered table */
    uint32_t heaviest_permille; /* … and its part */
    struct point third; /* LOAD_CUT_AT: where a third of the load is below, or above; `at` if no cut does that better */
    struct point hot;   /* LOAD_CUT_ONE_SLOT, LOAD_CUT_MOVING: where the load is */
};
#define LOAD_CUT_MIN  200u /* reads, lately: fewer tell nothing */
#define LOAD_CUT_MOST 800u /* permille: if the larger part would have more than that, a cut does not help */
/* Of the partition [lo, hi). slots as from load_slots_peek, NULL too. Of cuts that are equally good, the one nearest to the
 * middle is taken, so that what is cold is halved as well. */
struct load_cut load_cut(const uint32_t *slots, uint32_t lo, uint32_t hi);
/* … of an ordered table: the cut is a short border between two units that were seen. It must divide both the earlier and
 * the later half of the samples. It may be less even if it lies between two tables or indexes, or if fewer commits write on both
 * sides of it. */
struct load_cut load_cut_units(const struct load_units *u, uint64_t now_ns, uint32_t table, const struct point *lo,
                               const struct point *hi);

/* The heaviest slots of [lo, hi), the heaviest first; those without load are left out. Returns how many. */
struct load_slot {
    uint32_t slot, permille; /* of the load of [lo, hi) */
};
size_t load_heaviest(const uint32_t *slots, uint32_t lo, uint32_t hi, struct load_slot *out, size_t max);

#endif
