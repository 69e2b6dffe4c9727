/* gate_internal.h - the state that the files of the gate share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_ROUTER_GATE_GATE_INTERNAL_H
#define CAIRN_ROUTER_GATE_GATE_INTERNAL_H

#include "base/hash.h"
#include "base/map.h"
#include "base/mutation.h"
#include "model/catalog/catalog_dropped.h"
#include "model/catalog/catalog_restore.h"
#include "model/op_table.h"
#include "router/gate/gate.h"

/* What a gate knows of a partition. Who leads is known from news and from answers; that a request was not answered says
 * nothing about it, so then the leader is only doubted: others are asked, and the map goes on naming it. */
struct place {
    uint64_t partition_id;
    uint64_t session, next_sequence;
    hlc_t since;                                /* what the partition has said that it has forgotten up to (op.since) */
    struct list writes;                         /* flights with an id, by rising sequence */
    store_addr_t leader;                        /* 0: unknown */
    uint64_t term;                              /* of the newest news; 0: none */
    bool own;                                   /* that news was of a replica on this node */
    bool doubted;                               /* the leader did not answer: requests go to the members in turn */
    uint64_t registered_term, registered_epoch; /* catalog_registered_term, as of that catalog; 0: not looked up */
    uint64_t written_ns, written_sent_ns;       /* when a write by the mesh was last answered, and when that was sent */
    uint64_t leader_heard_ns;                   /* when it was last seen to have a leader: see gate_patience.c */
    unsigned rotate;                            /* which member to ask when nobody knows */
};

struct gate {
    struct gate_options options;
    struct env *env;
    struct shared_reads *shared; /* NULL: the node has one shard */
    uint64_t node_id;
    struct catalog *catalog;
    uint32_t session_tag;
    uint64_t loss_count;
    struct map places;                     /* partition id → struct place */
    uint64_t gone_forgotten;               /* of so many partitions that are no more there is none (catalog_gone) */
    struct map flights;                    /* id → struct flight */
    struct list all, sent, waiting, early; /* early: the catalog lacks their partition or version (by queue) */
    struct list awaits, awaits_sent;       /* as all and sent, of REQUEST_AWAIT */
    struct list near_sent;                 /* as sent, of those that went to near copies */
    struct env_task answer;                /* answers what could be answered at once */
    struct list answered;                  /* flights, by queue */
    struct env_timer tick;                 /* runs while there are requests */
    uint64_t tick_due_ns;
    uint64_t woke_ns;           /* when a tick last came far too late; 0: never */
    uint64_t awaits_checked_ns; /* when it last looked for awaits that a broken connection has lost */
    bool has_patience;          /* gate_patience.h */
    bool stopped;
    const char *refusal;     /* not NULL: why new requests are refused */
    const char *writes_held; /* gate_hold.h */
    /* It has heard from the metadata leader since the node started. Until then the cluster may have given this node up, and what
     * its replicas hold may have been declared lost. So all reads go to leaders. */
    bool in_touch;
    uint64_t id_next, life;
    struct map attempts; /* target << 1 | bulk → how many were sent there by that lane */
    struct rng rng;
    struct flight *pool;
    size_t pool_count;
    struct gate_stats stats;
    struct agreed *agreed;       /* requests to tables whose replicas agree on each write */
    bool any_agree;              /* the catalog has some */
    uint8_t role;                /* enum cluster_role */
    struct restore_mark restore; /* the catalog's */
    bool keeps_dropped;          /* the catalog has dropped tables whose partitions still exist */
    struct {
        struct request read; /* of the cluster version, from the metadata leader (gate_version.c) */
        bool is_reading;
        uint64_t reads;    /* how many were sent */
        uint32_t answered; /* the highest version in an answer, which may be above the catalog's */
    } version;
    /* the map as doors see it */
    uint64_t map_version; /* rises when something in it changes */
    struct gate_node *map_nodes;
    struct gate_node *network_nodes; /* the last result of gate_map_for_network */
    size_t map_node_count;
    uint64_t map_nodes_version;
    bool node_down[CATALOG_NODES_MAX + 1]; /* by node id */
    struct table_map {
        uint32_t table;
        uint64_t version, used; /* version: g->map_version when it was made; 0: never */
        struct gate_partition *partitions;
        size_t count, leaderless;
    } maps[GATE_MAPS];
    uint64_t map_uses;
};

/* ---- gate_route.c ---- */

struct place *gate_place(struct gate *g, uint64_t partition_id); /* made on first use */
void gate_learn_leader(struct gate *g, struct place *p, store_addr_t leader);
/* Who to ask: the leader as last heard; else the members in turn. 0: none. */
store_addr_t gate_choose(struct gate *g, struct place *p, const struct request *r);
/* Who may answer instead of the leader: a copy on this node, else the nearest, in turn if there are several. 0: none is known. */
store_addr_t gate_choose_near(struct gate *g, struct place *place, const struct request *r);

static inline bool gate_keeps_dropped(const struct gate *g, uint32_t table)
{
    return g->keeps_dropped && catalog_dropped_table(g->catalog, table) != NULL;
}
/* The request's table still has its partitions, but only for backups and the archive. */
static inline bool gate_is_barred_by_drop(const struct gate *g, const struct request *r)
{
    if (!gate_keeps_dropped(g, r->table)) return false;
    return !op_has(r->opcode, OP_AFTER_DROP) || (MUTATION("drop_stops_resolving") && r->kind == REQUEST_WRITE);
}
static inline bool gate_request_is_gone(const struct gate *g, const struct request *r)
{
    return g->catalog != NULL && (catalog_table_gone(g->catalog, r->table) || gate_is_barred_by_drop(g, r));
}

/* ---- gate_map.c ---- */

void gate_note_losses(struct gate *g); /* session_tag and loss_count, from a new catalog */
/* For consistency.term_below of a request that goes to that partition. */
uint64_t gate_term_below(struct gate *g, const struct request *r, uint64_t partition_id);

#endif
