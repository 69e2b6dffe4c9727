/* control_internal.h - the state that control.c, control_report.c and control_plan.c share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLUSTER_CONTROL_INTERNAL_H
#define CAIRN_CLUSTER_CONTROL_INTERNAL_H

#include "cluster/control/control.h"
#include "cluster/control/control_copy.h"
#include "cluster/control/leads.h"
#include "cluster/plan/busy.h"
#include "cluster/plan/follow.h"
#include "cluster/plan/growth.h"
#include "cluster/plan/plan_merge.h"

#define PAIRS_MAX       64
#define ROWS_BYTES_KEPT (64u << 10)
#define REST_TICKS      5 /* who has nothing to do looks for it so much more seldom */

struct peer {
    struct leads_place told;          /* how far it follows our list, by its own last word: if it leads meta */
    uint64_t handed_epoch, handed_ns; /* control_hand_out: the catalog that it was last sent, and when */
    /* Meta's leader: */
    struct leads_place heard;    /* how far the node's list is followed here */
    uint64_t epoch;              /* the catalog that it has … */
    struct leads_place follows;  /* … and how far it follows `leaders`: as we believe. If it does not, it says so */
    uint64_t room_bytes;         /* on its disk, by its last report; 0: it has not said */
    struct plan_threads threads; /* by its last report */
};

/* Neighbours that could be merged. */
struct waiting_pairs {
    struct {
        struct plan_pair is;
        uint64_t since_ns;
    } at[PAIRS_MAX];
    size_t count;
    uint64_t look_ns; /* when they are looked at next */
};

struct control {
    struct control_options options;
    struct env *env;
    struct catalog *catalog;
    struct leads led;     /* partitions led by this node */
    struct leads reports; /* meta's leader: of all partitions */
    struct leads leaders; /* … and of these who leads, for all to follow; its run is the term in which it leads meta */
    struct leads_place followed; /* how far this node has followed that list */
    struct leads_place answered; /* how far the leader of that run follows `led`; run 0: it has not said yet */
    uint64_t meta_node;          /* who answered last */
    unsigned unanswered;         /* reports since */
    unsigned skip_ticks;         /* before the next one */
    struct {
        uint64_t now, sent, answered;
    } room_bytes; /* control_disk_room, rounded down; as last reported; as of the last answer */
    struct {
        struct plan_threads now;
        uint64_t changes, sent, answered; /* how often that has changed; as last reported; as of the last answer */
    } threads;
    uint64_t told_all_ns; /* meta's leader: when it last looked who lacks something */
    struct buf delta;     /* of the catalog, since that epoch: most nodes lack the same */
    uint64_t delta_since, delta_epoch;
    struct map copying; /* partitions that it says copy rows */
    uint32_t copying_told;
    struct map freed;        /* replicas of this node, until the catalog has forgotten them → their partitions */
    struct map freed_heard;  /* meta's leader: of all nodes, likewise */
    uint64_t gone_forgotten; /* so many partitions that are no more are in none of these lists (catalog_gone) */
    struct map peers;        /* node → struct peer */
    uint64_t led_term;       /* of meta, 0: does not lead here */
    uint64_t led_since_ns;
    uint64_t loaded_applied;             /* what meta's replica here had applied when its rows were read last … */
    struct buf rows;                     /* … and what it has written since: (lp row, there u8, lp value) …; */
    bool rows_unknown;                   /* … or more than that: all are read */
    bool plan_wanted;                    /* something that plans follow from has changed */
    bool use_changed;                    /* … sizes or load have, which is less urgent */
    uint64_t planning_term, planning_ns; /* when the plan began that the planner is at; term 0: none */
    uint64_t planned_ns;                 /* not before then, but for new tables */
    size_t nodes_seen[PLAN_LOST + 1];    /* how many had each health when that was looked at last */
    struct waiting_pairs pairs, database_pairs;
    struct growth growth;
    struct follow follow;
    struct throttle throttle;
    struct busy busy;
    uint64_t spread_ns;        /* leaders are not spread again before */
    uint64_t store_sizes_ns;   /* no replica moves between stores for its size alone before */
    uint64_t settling_ns;      /* until when plan_input.is_settling holds */
    uint64_t follow_merges_ns; /* follow_merges begins none before */
    uint64_t full_ns;          /* when tables with limits are looked at next */
    struct map merges_seen;    /* epoch of a merge that has begun → when it was seen first */
    bool resting;              /* the next tick is far */
    struct watch *watch;
    struct env_timer tick;
    struct env_task reload;
    struct env_worker *worker, *planner;
    struct control_copy copy;         /* the worker's */
    struct env_timer rest;            /* after a copy was saved */
    bool saving, save_again, stopped; /* saving: or resting after it */
    uint64_t saved_epoch;
    struct buf message;
    uint64_t slow_until_ns[CATALOG_NODES_MAX + 1]; /* by node: how long plans take it for slow */
};

/* control.c */
void control_adopt(struct control *c, struct catalog *newer); /* takes the reference; saves and publishes it */
void control_hurry(struct control *c);                        /* the next tick comes soon */

/* control_report.c */
bool control_must_report(const struct control *c);
void control_report(struct control *c);
bool control_tell_all(struct control *c);       /* true: call it again soon */
void control_forget_reports(struct control *c); /* of partitions and replicas that the catalog no longer has */

/* control_plan.c */
bool control_may_plan(const struct control *c);
void control_make_plans(struct control *c);                             /* now, unless one is being made */
void control_plan_tick(struct control *c);                              /* makes those that are due */
void control_note_slow(struct control *c, uint64_t node_id, bool slow); /* as the detector says from now on */
void control_forget_merges(struct control *c);

#endif
