/* gate.h - what every door shares: takes a request to the partition that serves it, and brings the answer back once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    one gate per shard. It gives each write an op id, finds the partition and its leader (here, on another shard,
 *             on another node), sends it there, follows leaders as they change, and retries by op id until the deadline, so
 *             that a write is applied once. It never reports "failed" for what may have happened.
 * Outcomes:   ST_OK: result is the op's (which may be an error result). ST_UNAVAILABLE, ST_OVERLOADED, ST_TIMEOUT with
 *             executed == false: not executed. ST_OUTCOME_UNKNOWN: it may have been. ST_NOT_FOUND: not executed, for the table was
 *             dropped. The errors of demands_check: not executed, for a newer definition of the table does not allow it.
 * Epochs:     each attempt names the epoch of this node's catalog. A store that knows a newer definition of the table refuses it and
 *             hands its catalog out; the request is checked against that, and sent again.
 * Levels:     a read that asks for less than strong goes to a near copy: one of this node, else one of this zone, else any, whichever
 *             answers soonest; evenly, among equals. If that can't prove what is asked for, the leader is asked.
 * Ownership:  the request is the caller's until gate_submit, the gate's until done has run.
 * Threading:  the gate's shard. done never runs inside gate_submit.
 * Bounds:     requests under way per gate (limits.requests_max), and as many more that await something: ST_OVERLOADED at once
 *             beyond, through done. */
#ifndef CAIRN_ROUTER_GATE_GATE_H
#define CAIRN_ROUTER_GATE_GATE_H

#include "base/bytes.h"
#include "base/cluster_version.h"
#include "base/hlc.h"
#include "base/list.h"
#include "base/quota.h"
#include "base/status.h"
#include "env/clock_guard.h"
#include "env/env.h"
#include "router/gate/demands.h"
#include "table/level.h"
#include "table/place.h"

struct gate;

enum request_kind {
    REQUEST_WRITE, /* op, logged and applied */
    REQUEST_READ,  /* op with OP_READ, linearizable */
    REQUEST_WAIT,  /* answers how many replicas besides the leader hold all that this partition has logged so far, once
                      that is >= wait_count, or at the deadline (result: an integer; never an error for too few) */
    REQUEST_AWAIT, /* op with OP_READ that answers nil while there is nothing: answered once it is something else, however
                      long that takes and whoever leads. gate_cancel ends it */
};

struct request {
    /* set by the caller */
    uint8_t kind;
    bool spans; /* its result may be "parted", and `at` is the point of its first key: see model/kv/kv_span.h */
    uint32_t table;
    struct point at; /* which partition: the one that has this point of the table's space */
    uint16_t opcode;
    uint8_t op_flags; /* OP_READ, OP_EVALUATE, OP_PLACED (then its keys are in `slot`); the gate adds OP_HAS_ID */
    struct buf
        body; /* owned by the request; the caller deinits it after done. A large one is empty then, unless it was refused */
    uint64_t timeout_ns; /* 0: the gate's default */
    unsigned wait_count; /* REQUEST_AWAIT: the line it stands in (replica/await.c), 0 for none */
    uint64_t since_ns;   /* REQUEST_AWAIT: when its client began to wait, which is its place in the line */
    uint32_t of_rows; /* not the table's partitions, but those with these rows (catalog_table.rows); 0: the table's */
    struct consistency
        consistency;    /* asked for; with ST_OK: what it got. Of a REQUEST_AWAIT and REQUEST_WAIT: not looked at */
    uint64_t epoch;     /* it waits until this node has a catalog of that epoch, or a later one; 0: any */
    uint64_t near_node; /* of a read below strong: its replica is asked in place of the nearest; 0: none */
    struct demands demands;
    void (*done)(struct request *r);

    /* set by the gate, before done */
    enum status status;
    struct point seen_hi; /* with ST_OK: where the partition ended that answered. Who asks for all keys goes on there */
    bool seen_before; /* … and whether it began before the point that was asked for: he may have its keys already */
    struct bytes result; /* encoded (model/result.h); borrowed during done */
    struct buf *
        result_whole; /* during done; not NULL: the result is large and lies in it, and it may be taken (base/large.h) */
    struct error err;

    /* the gate's own */
    uint32_t rows; /* of the table's partitions that `at` is a point of (model/catalog.h) */
    struct link link;
    uint64_t sequence, deadline_ns;
    uint32_t attempts;
    bool sent_maybe_executed;
    void *owner;
    void *impl[4];
};

void gate_submit(struct gate *g, struct request *r);
/* With ST_MOVED: the table has become a multi or a round-robin table, or has ceased to be, so that the op is not one for it. Ask anew. */
#define GATE_OTHER_KIND "the table's replication or partitioning has just been changed: ask again"
/* A request that names a sealed key is not executed. ST_DENIED: the key is salted, and its door knew. Else ST_MOVED: ask again. */
#define GATE_KEY_SALTED \
    "a key is salted, and can only be used alone, by the commands of its type: TABLE UNSALT makes it whole again"
#define GATE_KEY_MOVES "a key has just been salted or unsalted"

/* Ends a REQUEST_AWAIT, whose leader is told, or a REQUEST_READ of a table without `conflicts paxos`: done will not run. */
void gate_cancel(struct gate *g, struct request *r);
/* Of a REQUEST_AWAIT that was answered ST_OK: its client will not fetch what there is, so it is the turn of the next in its line. */
void gate_pass_on(struct gate *g, const struct request *r);

/* Serves a read at once if this shard leads the partition, its lease holds and the rows are in memory: appends the result to
 * out and returns true. Else false: submit it. */
bool gate_read_now(struct gate *g, struct request *r, struct buf *out);

/* The map, for CLUSTER commands, redirects, and requests to all partitions. Borrowed until the loop's next turn. */
struct gate_node {
    uint64_t node_id;
    char host[256];
    uint16_t port;
    bool up, self;
};
struct gate_partition {
    uint64_t partition_id;
    uint32_t table;
    struct point lo, hi;
    uint64_t epoch;
    uint64_t leader_node; /* 0: unknown */
    bool joins;           /* catalog_joins */
    bool stranded;        /* a replica that it replaced is still kept */
    uint64_t began;       /* the epoch at which it was last replaced or recovered; 0: never */
    uint8_t replica_count;
    uint64_t replica_nodes[16];
};
struct gate_map {
    const struct gate_node *nodes;
    size_t node_count;
    const struct gate_partition *partitions; /* of the asked table, by lo */
    size_t partition_count;
    size_t leaderless; /* of them: nobody here knows who leads */
    uint64_t epoch, self_node;
};
/* Borrowed until the loop's next turn, or until GATE_MAPS other tables were asked for. */
void gate_map(struct gate *g, uint32_t table, struct gate_map *out);
#define GATE_MAPS 8u
struct clock_guard *gate_clock(struct gate *g);
uint64_t gate_self(const struct gate *g); /* this node's id */
/* The partition of a point, NULL while the map is not there yet. */
const struct gate_partition *gate_partition_of(struct gate *g, uint32_t table, const struct point *at);
bool gate_leads(struct gate *g, uint32_t table, const struct point *at); /* does this node lead it now? */
/* Does the answer of a multi table's replica count toward a quorum of its set as that was at r->epoch? Not if the replica has been
 * replaced, nor if it knows of a later replacement of any (src/router/multi/README.md). */
bool gate_answer_counts(struct gate *g, const struct request *r);

/* How far another node is: by its zone and region, then by what messages to it take. Those that take about the same are equal.
 * UINT64_MAX: it can't be reached. */
uint64_t gate_distance(const struct gate *g, uint64_t node_id);
/* A number for the region that a node stands in (0: this one); equal for those of the same region. */
uint32_t gate_region(const struct gate *g, uint64_t node_id);

/* Tables as this node knows them; NULL: there is none. Borrowed until the loop's next turn. */
struct catalog_table;
struct catalog_own;
const struct catalog_table *gate_table(struct gate *g, uint32_t id);
const struct catalog_table *gate_table_named(struct gate *g, uint32_t project, struct bytes name);
/* gate_table_named and gate_each_table leave internal tables out. These two have them. */
const struct catalog_table *gate_any_table_named(struct gate *g, uint32_t project, struct bytes name);
struct catalog;
const struct catalog *gate_catalog(const struct gate *g); /* NULL: this node has none yet */
bool gate_table_gone(struct gate *g, uint32_t id);        /* it is known to be dropped */
/* All that have a name, by id: *at begins with 0. NULL: that was the last one. */
const struct catalog_table *gate_each_table(struct gate *g, uint32_t project, size_t *at);
/* As catalog_parts_of. */
const struct catalog_table *gate_parts_of(struct gate *g, const struct catalog_table *t, struct bytes key);
/* Why the cutover of its repartition is put off; "": it is not. */
const char *gate_table_waits(struct gate *g, const struct catalog_table *t);
/* As catalog_each_tenant. */
bool gate_each_tenant(struct gate *g, const struct catalog_table *t, size_t *at, struct catalog_own *out);
/* What tokens of sessions are marked with: the cluster (upper 16 bits), and its incarnation (lower 4), which changes when a majority of copies
 * is given up; 0: not known yet. */
uint32_t gate_session_tag(const struct gate *g);
/* Of asynchronous tables (model/catalog_loss.h): how many losses this node knows of, and whether one of them hits a session. */
uint64_t gate_loss_count(const struct gate *g);
bool gate_saw_lost(const struct gate *g, const struct exposure *e);
hlc_t gate_losses_kept_since(const struct gate *g); /* losses before that time may have been forgotten; 0: none was */
#define GATE_LOST_WITH_LEADER "an asynchronous table has failed over"
uint64_t gate_epoch(const struct gate *g); /* of the catalog that this node has; 0: none */
/* The cluster version in this node's catalog; CLUSTER_VERSION_1 while it has none. */
uint32_t gate_cluster_version(const struct gate *g);
static inline bool gate_has_feature(const struct gate *g, enum cluster_feature feature)
{
    return gate_cluster_version(g) >= (uint32_t)feature;
}
/* Call this before starting anything that older binaries can't read. ST_UNSUPPORTED: "FEATURE: not until all nodes are upgraded". */
static inline enum status gate_require_version(const struct gate *g, uint32_t needed, const char *feature,
                                               struct error *err)
{
    return cluster_version_require(gate_cluster_version(g), needed, feature, err);
}
/* Does this node know who leads the partition that has the point? `table`: its id. */
bool gate_knows_leader(const struct gate *g, uint32_t table, const struct point *at);

struct env_loop *gate_loop(struct gate *g);

/* What a door reports of the node: appended as lines "name:value\r\n" under "# Section" heads; section "" means all. */
void gate_info(struct gate *g, const char *section, struct buf *out);
/* Settings that exist, for CONFIG GET/SET. false: unknown name. */
bool gate_config_get(struct gate *g, size_t at, const char **out_name, char *out_value, size_t value_max);
enum status gate_config_set(struct gate *g, const char *name, const char *value, struct error *err);

/* ---- for the node, which makes gates ---- */

struct catalog;
struct replica;
struct mesh;
struct mesh_frame;

struct gate_options {
    struct clock_guard *clock; /* the shard's */
    struct env_loop *loop;
    struct mesh *mesh;
    uint16_t shard;
    size_t requests_max;
    uint64_t timeout_ns;         /* of a request that names none */
    uint64_t attempt_ns;         /* without an answer: ask again (by the same op id), perhaps elsewhere */
    const struct quota *results; /* the node's: no write asks for a result above its limit. NULL: no bound */
    /* The replica of the partition if its store runs on this shard; else NULL. */
    struct replica *(*local)(void *ctx, uint64_t partition_id);
    void (*info)(void *ctx, const char *section, struct buf *out);
    bool (*config_get)(void *ctx, size_t at, const char **out_name, char *out_value, size_t value_max);
    enum status (*config_set)(void *ctx, const char *name, const char *value, struct error *err);
    void *ctx;
};

struct gate *gate_new(const struct gate_options *options);
/* Answers the requests under way (writes that may have been executed: ST_OUTCOME_UNKNOWN) and refuses new ones. Free it in a
 * later turn of the loop. NULL is fine for both. */
void gate_stop(struct gate *g);
/* The same for a node that goes on running. `why` is the text of every error from now on, and must stay. */
void gate_refuse(struct gate *g, const char *why);
void gate_free(struct gate *g);
void gate_set_self(struct gate *g, uint64_t node_id);
/* Of requests that name none; those under way keep theirs. */
void gate_set_timeout(struct gate *g, uint64_t timeout_ns);
/* A newer catalog; takes a reference. */
void gate_set_catalog(struct gate *g, struct catalog *c);
/* News of who leads in a term (leader_store 0: nobody that is known), from a replica of this node (own) or from meta.
 * News of an older term are ignored, and those of meta where a replica of this node knows as much: so they may be repeated,
 * and come in any order. Requests that were sent elsewhere are sent again at once. */
void gate_leader(struct gate *g, uint64_t partition_id, uint64_t leader_store, uint64_t term, bool own);
/* What the failure detector says of a node, for gate_node.up. */
void gate_node_down(struct gate *g, uint64_t node_id, bool down);
void gate_deliver(struct gate *g, const struct mesh_frame *f); /* MESH_REPLY */

struct gate_stats {
    uint64_t under_way, awaiting, reads_here, near_refused, reads, writes, forwarded, retries, unknown, unavailable,
        overloaded;
};
void gate_stats(const struct gate *g, struct gate_stats *out);

#endif
