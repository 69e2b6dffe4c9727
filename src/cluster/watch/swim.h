/* swim.h - how the other nodes do: up, slow, suspect or down, and why.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    each node has a detector. Twice a second it pings one other, in an order that is drawn anew each round; who does not
 *             answer is asked after through three others; who answers them neither is suspected, and is down unless it objects in time.
 *             What a node finds travels on these same messages, so a node's traffic does not depend on how many there are.
 *             (Das, Gupta and Motivala, "SWIM", 2002; Hayashibara and others, "The phi accrual failure detector", 2004; Dadgar, Phillips
 *             and Currey, "Lifeguard", 2018.)
 * Members:    are those of the catalog. The detector says how they do, never who they are.
 * Records:    what is said of a node. Only the node itself raises its incarnation, and that is how it objects. Of two records the one
 *             of the higher incarnation holds; of the same one, the worse.
 * Patience:   how long an answer is waited for follows from how long that node's answers took (phi: how surprising the silence is). It
 *             grows while this node's own pings fail, whoever they go to: then the fault is likely here. Time in which this node's loop
 *             stood still does not count against others.
 * Own faults: a node says of itself that its disk stalls, its loop is late, its clock or its distance differs from the others', or that
 *             it has no connection with a node that others hear.
 * Bounds:     a message has at most SWIM_MESSAGE_MAX bytes, and a step sends at most ASKED_MAX + 1 of them, but for answers that are due.
 * Threading:  one owner. It neither sends nor looks at a clock: `send` and `changed` are called within the calls below, and must not call
 *             back. Call swim_tick at swim_next_ns. */
#ifndef CAIRN_CLUSTER_SWIM_H
#define CAIRN_CLUSTER_SWIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"

enum swim_state {
    SWIM_UP,
    SWIM_SLOW,    /* it answers, but its disk, its loop or its network does badly */
    SWIM_SUSPECT, /* it does not answer, and may still object */
    SWIM_DOWN,
};
const char *swim_state_name(enum swim_state s); /* "up", … */

/* What is wrong with a node that answers, in its own words: bits. */
enum swim_trouble {
    SWIM_DISK = 1,  /* a store's disk stalls */
    SWIM_LOOP = 2,  /* its loop stood still, or is late again and again */
    SWIM_FAR = 4,   /* answers take it much longer than they take others */
    SWIM_CLOCK = 8, /* its wall clock is off from most others' */
    SWIM_CUT = 16,  /* it and node `about` do not hear each other, though others hear both */
    SWIM_TROUBLES = 31,
    SWIM_TROUBLES_SLOW = SWIM_DISK | SWIM_LOOP | SWIM_FAR,
};

enum {
    SWIM_RECORD_BYTES = 26,
    SWIM_RECORDS_MAX = 9, /* of a message: the sender's own, and eight more */
    SWIM_MESSAGE_MAX = 27 + SWIM_RECORDS_MAX * SWIM_RECORD_BYTES,
};

struct swim_health {
    enum swim_state state;
    uint8_t troubles;
    uint64_t about;    /* down, suspect: who says so; SWIM_CUT: whom it does not hear */
    uint64_t since_ns; /* when this node learned of it, by its own clock */
    uint64_t rtt_ns;   /* of its answers to this node; 0: none yet */
    double phi; /* how surprising its present silence is: 1 in 10^phi answers would take so long; 0: none is due */
};
/* "no answer to node 2", "its disk stalls, its clock is off"; "" if all is well. */
void swim_reason(const struct swim_health *h, char *out, size_t max);

struct swim;

struct swim_options {
    uint64_t self;
    uint64_t incarnation; /* above all that earlier starts of the node used */
    uint64_t period_ns;   /* between pings */
    uint64_t seed;
    void (*send)(void *ctx, uint64_t node_id, struct bytes message);
    /* A member's state or troubles are others than before; this node's own, too. */
    void (*changed)(void *ctx, uint64_t node_id, const struct swim_health *now);
    void *ctx;
};

struct swim *swim_new(const struct swim_options *options, uint64_t now_ns);
void swim_free(struct swim *s); /* NULL is fine */

/* The nodes of the cluster, in any order, this one among them or not. New ones are taken for up until they fail to answer. */
void swim_members(struct swim *s, uint64_t now_ns, const uint64_t *node_ids, size_t count);

#define SWIM_NEVER (UINT64_MAX / 2) /* there are no others */
uint64_t swim_next_ns(const struct swim *s);
/* wall_ms: the wall clock. */
void swim_tick(struct swim *s, uint64_t now_ns, uint64_t wall_ms);
/* A message has arrived. False: it is malformed, and changed nothing. */
bool swim_step(struct swim *s, uint64_t now_ns, uint64_t wall_ms, uint64_t from, struct bytes message);
/* Something speaks against that node (a lease ran out, say): it is pinged now. */
void swim_doubt(struct swim *s, uint64_t now_ns, uint64_t wall_ms, uint64_t node_id);
/* Do this node's disks stall? */
void swim_disk_stalls(struct swim *s, uint64_t now_ns, bool stalls);

/* False: it is no member. This node itself is one. */
bool swim_health(const struct swim *s, uint64_t now_ns, uint64_t node_id, struct swim_health *out);
/* Looks at the numbered invariants of the README. */
void swim_check(const struct swim *s);

#endif
