/* pace.h - how fast a store copies rows: below a bound, and only as fast as those who wait for it do not feel it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    copying takes disk, network and processors that requests need. The pace hears how long syncs of the log and writes take,
 *             and how late the loop is. What is usual is learned; while it is 1.5 times that the rate is halved, ten times a second,
 *             else it rises by a quarter. It never falls below PACE_FLOOR or the operator's floor (or the bound, if that is lower): a cluster
 *             that is busy for good must be able to grow, and what has lost a copy needs a new one soon.
 *             On a store without clients it doubles instead, and makes way only for delays that could cost an election.
 *             A store that has become slower for good is the usual one after some minutes.
 * Threading:  values; one owner. Times come in with the calls. */
#ifndef CAIRN_REPLICA_PACE_H
#define CAIRN_REPLICA_PACE_H

#include <stdbool.h>
#include <stdint.h>

#define PACE_FLOOR (4u << 20) /* bytes a second */
#define PACE_TOP   (UINT64_C(4) << 30)

enum pace_signal { PACE_SYNC, PACE_WRITE, PACE_LOOP, PACE_SIGNALS };

struct pace {
    uint64_t floor, bound; /* bytes a second at least, and at most; 0: none */
    bool has_clients;      /* the owner keeps this up to date */
    uint64_t rate;         /* at present */
    int64_t credit;        /* bytes that may go now; below 0: what went ahead of time */
    uint64_t refilled_ns, judged_ns, copying_until_ns;
    bool held_back; /* pace_may has said no since it was last judged */
    struct {
        uint64_t usual_ns;   /* 0: not known yet */
        uint64_t sum, count; /* since it was last judged */
    } signals[PACE_SIGNALS];
};

void pace_init(struct pace *p, uint64_t now_ns);
void pace_set_bounds(struct pace *p, uint64_t floor, uint64_t bound);
void pace_heard(struct pace *p, enum pace_signal s, uint64_t took_ns);
void pace_tick(struct pace *p, uint64_t now_ns); /* also while nothing is copied: that is when the usual is learned */
/* May some more go? Then say how much it was: the larger, the longer until the next may. */
bool pace_may(struct pace *p, uint64_t now_ns);
void pace_took(struct pace *p, uint64_t bytes);

#endif
