/* changes.h - follows what changes in a table, for every door.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   asks the partitions of a table what has changed since a time (model/kv_changes.h), puts their answers together in the
 *            order of time, and waits while there is nothing. For one key its own partition is asked alone.
 * Order:     by the timestamps of the ops that made the changes. Each partition says up to which time it has told all; what is above the
 *            least of these is kept back, so no change comes later that belongs before one that was given.
 * Resuming:  changes_upto is all that has to be remembered: who begins there, on any node, gets every later change, once. Nothing is kept
 *            for him anywhere. It is possible as long as the table keeps history back to there: ST_STALE says from when it does.
 * Bounds:    an answer has count_max changes, or more if they are of one time: what one op did stays together. Of each partition about
 *            as many are in memory, and PART_BYTES. Nothing is asked for until changes_next is called.
 * Errors:    ST_NOT_FOUND: no such table; ST_UNSUPPORTED: it keeps no history; ST_STALE; ST_UNAVAILABLE, ST_OVERLOADED …: for now, and
 *            changes_next may be called again. The text is for people.
 * Threading: the gate's shard. done never runs inside a call of this module. */
#ifndef CAIRN_ROUTER_CHANGES_H
#define CAIRN_ROUTER_CHANGES_H

#include "router/gate/gate.h"

struct changes;

struct changes_options {
    struct gate *gate;
    uint32_t table;
    struct bytes text; /* what the keys begin with; copied */
    bool key;          /* it is the whole key */
    hlc_t from;        /* changes later than that; 0: than now */
    size_t count_max;
    void (*done)(void *ctx, struct changes *c);
    void *ctx;
};

struct changes *changes_new(const struct changes_options *options);
void changes_free(struct changes *c); /* done does not run any more. NULL is fine */

/* The next ones: done runs once. wait: when there are some; else in any case, with all that was there at the call (if no partition's clock
 * is behind by more than a second: then what is missing comes next). Not before done of the last call has run. */
void changes_next(struct changes *c, bool wait);
/* Whoever waits is answered now, with what there is. */
void changes_wait_no_more(struct changes *c);

/* Of the last done. */
const struct error *changes_error(const struct changes *c); /* its status is ST_OK: none */
size_t changes_count(const struct changes *c);
struct change {
    hlc_t ts;
    uint8_t what; /* enum kv_change */
    struct bytes key;
};
struct change changes_at(const struct changes *c, size_t i); /* borrowed until changes_next */
/* All changes up to here were given. It rises while it waits, too. */
hlc_t changes_upto(const struct changes *c);

/* A time as people and clients see it: "MS-COUNTER", milliseconds since 1970 and a counter. MS alone: all of that millisecond and what
 * follows. */
#define CHANGES_TIME_MAX 32u
size_t changes_put_time(hlc_t ts, char out[CHANGES_TIME_MAX]);
bool changes_take_time(struct bytes text, hlc_t *out); /* false: it is none */

#endif
