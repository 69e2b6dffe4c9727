/* node_internal.h - what the files of node/ share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_NODE_NODE_INTERNAL_H
#define CAIRN_NODE_NODE_INTERNAL_H

#include "base/id_queue.h"
#include "base/latency.h"
#include "cluster/control/control.h"
#include "data/data_node.h"
#include "mesh/mesh.h"
#include "node/address_list.h"
#include "node/alert/rules.h"
#include "node/identity.h"
#include "node/live_settings.h"
#include "node/node.h"
#include "node/peers.h"
#include "node/upgrade.h"
#include "replica/txn/node_time.h"
#include "replica/txn/pins.h"
#include "router/admin/salter.h"
#include "router/gate/gate.h"
#include "sql/catalog/txn/engine.h"
#include "sql/catalog/txn/stats.h"
#include "store/disk_space.h"
#include "wire/connection.h"
#include "wire/http/http_guard.h"
#include "wire/port.h"
#include "wire/resp/resp_door.h"

/* What a shard tells shard 0 of itself, once a second: for INFO, status and alerts. /metrics reads it afresh. */
struct shard_stats {
    struct gate_stats gate;
    struct resp_door_stats resp;
    struct data_stats data;
    struct sql_stats sql;
    struct latencies latencies;
    uint64_t failed_logins, oldest_transaction_ns;
    uint32_t oldest_transaction_project, oldest_transaction_process_id;
    uint64_t column_cache_bytes, column_files_bytes;
    bool has_stopped_replica;
    uint64_t laggard;             /* a node whose voter has long taken none of the entries that it lacks; 0: none */
    uint64_t alert_visits;        /* replicas and partitions that alerts have looked at */
    uint64_t alerts[ALERT_KINDS]; /* that fire and are not silenced; shard 0 has them */
    bool engine_damaged;
    struct port_stats port;
    struct budget_stats budget;
    struct host_stats hosts;         /* added up over the shard's stores */
    uint64_t clients, keys, expires; /* keys of partitions led here */
    uint64_t lost;                   /* copies whose log is damaged and whose partition has no leader */
    char lost_text[400];             /* the first of them */
    struct blob_report files;        /* of the whole cluster; shard 0 alone fills it in */
    bool has_files;
    char store_trouble[400]; /* a full disk or a damaged engine; "": none */
    uint64_t clock_ahead_ms; /* host_condition.ahead_ms, the largest */
    uint64_t mistaken_for;   /* mesh_mistaken_for */
    bool disk_stalls;        /* of one of its stores */
    unsigned busy_permille;  /* of its loop, averaged over some seconds */
};

/* Those of all shards, as shard 0 passes them on: immutable, and shared by counted references. */
struct node_stats {
    _Atomic unsigned refs;
    struct shard_stats shards[];
};

struct shard {
    struct node *node;
    uint16_t index;
    struct env_loop *loop;
    struct node_options options; /* the shard's copy: what may change at run time changes here (live_settings.h) */
    struct live_settings live;
    /* Copies from the node's identity, which shard 0 writes while the doors of all shards are open. Zeros: it has not joined. */
    uint64_t node_id;
    uint8_t cluster_id[16];
    struct mesh *mesh;
    struct gate *gate;
    struct access *access;
    struct data *data;
    struct port *port;
    struct resp_door *resp;
    uint64_t alert_visits;          /* see shard_stats */
    struct connections connections; /* of PostgreSQL's, MongoDB's, CQL's and Kafka's clients */
    struct list projects;           /* project/served.h */
    struct sql_engine *sql;         /* the default project's, as are `access`, `data` and `blobs` */
    struct http_door *http;
    struct blob_service *blobs;
    struct backup_service *backups;
    struct outside_client *outside;
    struct salvage *salvage;
    struct host **hosts; /* of stores index, index + shards, …: by store / shards */
    size_t host_count;
    bool opened;             /* and may have replicas */
    struct catalog *catalog; /* as last published here: where requests go, and what leaders do */
    uint64_t new_replicas;   /* next_replica of the first one that knew of this start; 0: none yet */
    struct catalog *saved;   /* the last of them that is on disk: which replicas are here */
    struct clock_guard clock;
    struct pins pins;
    bool keeps_pins; /* pin_keeper.c's fiber runs */
    bool logs_read;  /* since the start, of all its replicas */
    struct env_timer tick;
    uint64_t stats_ns;
    unsigned busy_permille; /* of its loop, averaged over some seconds */
    struct {
        _Atomic uint64_t keys, expires;
    } databases[TABLE_DATABASES]; /* of the partitions led here, by the number for SELECT; all shards read them */
    uint64_t ask_ns;              /* when leaders that the gate has forgotten may be asked for again */
    struct node_stats *stats;     /* as last heard */
    uint64_t strangers_epoch;     /* of the catalog by which they were dropped last; UINT64_MAX: there are none */
    uint64_t
        looked_epoch; /* of the saved catalog by which replicas were opened and dropped last; 0: all are looked at */
    uint64_t gone_dropped;    /* copies of so many partitions that are no more are not here either (catalog_gone) */
    struct map again;         /* partition id → what is left to do for it (LEFT_…) */
    bool swept;               /* rows of tables that are no more were looked for */
    uint64_t swept_gone;      /* … when catalog_gone was this */
    bool quiet;               /* the next tick is far: nothing is to be done */
    bool cleaned;             /* what a crash may have left is being looked for */
    bool reconciled;          /* the replicas here are those that the catalog wants */
    bool freed;               /* … and nothing is left of those that have left their groups */
    uint32_t copying;         /* partitions of the cluster that copy rows, as meta's leader has heard */
    struct list censuses;     /* node_users.c: questions to all nodes that are under way */
    struct id_queue steer;    /* partitions whose leader here has steps to take */
    struct id_queue transfer; /* partitions led here that another replica should lead as soon as it can */
};

struct node {
    struct env *env;
    struct node_options options;
    char dir[400], listen[300], advertise[300], join[ADDRESS_LIST_BYTES];
    struct env_file *lock;
    struct identity identity; /* written by shard 0 before the stores are opened, read by all after */
    struct shard *shards;
    uint16_t shard_count;
    struct budget *budget; /* of the memory that clients hold, on all shards */
    struct query_budget query_budget;
    struct column_cache *column_cache;
    struct segment_files *segment_files;
    struct node_memory *memory; /* sets the limits of the budgets and quotas here */
    struct share_use *share_uses;
    struct node_time time;
    struct disk_space disk;
    struct read_pool *readers;
    struct shared_reads *shared_reads;      /* NULL: it has one shard */
    _Atomic uint64_t database_tables[1024]; /* shard_connections.c */
    _Atomic unsigned copying_sessions;      /* likewise: how many have come */
    struct quota results;                   /* of large results between the stores and the doors */
    struct quota building;                  /* of large results of writes, while their ops run */
    struct shard_stats *heard;              /* shard 0's: the latest of each shard */
    unsigned heard_count;                   /* … reports since they were last passed on */
    struct control *control;                /* shard 0's */
    struct repartitioner *repartitioner;    /* likewise */
    struct salter *salter;                  /* likewise */
    struct anti_entropy *anti_entropy;      /* likewise */
    bool jobs_failing;                      /* likewise */
    struct alerts *alerts;                  /* likewise; NULL while they are not watched for */
    struct recorder *recorder;              /* likewise; NULL while no record is kept */
    struct upgrade upgrade;                 /* likewise */
    struct migration *migration;            /* likewise; NULL unless the node has started with old data */
    struct peers *peers;                    /* likewise */
    uint16_t port;
    uint64_t started_ns, started_unix_ms;
    struct env_timer join_timer, found_timer, ready_timer, stop_timer, ask_timer;
    /* When the others were last asked to let this node in, and the latest of their wall clocks (0: none). Written as `identity` is. */
    uint64_t asked_ns, others_wall_ms;
    unsigned joins;              /* requests to join so far; they go to the entries of `join` in turn */
    char joining[ADDRESS_BYTES]; /* where the last one went */
    char join_text[300];         /* why the last one failed */
    bool join_void;              /* its answer must be ignored */
    bool join_states_disk;       /* the cluster has asked whether this node encrypts its disk */
    struct init *init;           /* the `cairn init` that is under way here */
    uint64_t founded_ns;         /* when this process founded the cluster; 0: it did not */
    uint64_t stranger_ns;        /* mesh_options.stranger was last called; 0: never */
    unsigned ask_strangers;      /* entries of `join` that have answered as members of another cluster, in this round */
    unsigned asks, asks_out;     /* rounds, and calls under way, of asking the others whether this start may be */
    bool ask_busy;               /* someone hears another incarnation of this node still */
    bool ask_heard;              /* someone answered */
    char ask_text[500];          /* … and says so */
    struct catalog *ask_catalog; /* NULL: not there; who is given with --join is asked first */
    bool fenced;
    bool refuses;       /* init_refuse_if_mistaken has done so */
    bool watches_fence; /* for fence_watch */
    bool ready_told, init_proposed;
    bool checkpointing;                  /* one is being made: shard 0's */
    _Atomic bool draining;               /* from node_stop on; written by shard 0, read by all */
    _Atomic bool stopping;               /* once open transactions have had their time; likewise */
    unsigned opened, closed;             /* shards; counted on shard 0 */
    _Atomic unsigned under_way;          /* what goes from shard to shard and comes back: it holds up `stopped` */
    unsigned shards_asked, shards_ready; /* whether they can serve: answers still to come, and those that were yes */
    unsigned stop_step;                  /* node.c: what is being ended before the shards are closed */
    uint64_t step_ns;                    /* … since when */
    size_t left;                         /* … how much of it there is still, by the shards that have said so */
    unsigned shards_left;                /* … those that have not yet */
};

/* For struct connections. */
bool shard_move_connection(void *shard, const struct session_hints *hints, uint8_t user_hash, enum protocol protocol,
                           struct env_stream *stream, struct bytes input);
void shard_note_database_table(void *shard, struct bytes database, uint32_t table);

/* Runs fn(shard, arg) on a shard's thread, soon. arg is the function's to free. */
void node_on_shard(struct node *n, uint16_t shard, void (*fn)(struct shard *s, void *arg), void *arg);
/* Around what visits several shards, or waits for workers, and comes back: the node does not say that it has stopped before all is
 * back. node_enter: from a shard's thread; false: the node is stopping, and nothing new begins. */
bool node_enter(struct node *n);
void node_leave(struct node *n);                                  /* any shard */
void node_fail(struct node *n, enum status st, const char *text); /* any shard */
/* Ends the node if this start of it is known, which its directory may not come from: for ever, if it does not. */
void node_judge(struct node *n, struct incarnation known);
void node_fence(struct node *n,
                const char *text); /* as node_fail; for ever: the directory says so from then on. Any shard */

/* shard.c and the other files of shard_internal.h */
enum status shard_init(struct shard *s, struct node *n, uint16_t index, struct env_loop *loop, struct error *err);
void shard_open_doors(struct shard *s);                                        /* once the port is known */
bool shard_replica_is_new(void *shard, uint64_t replica_id);                   /* host_options.is_new */
enum status shard_replaceable(void *shard, uint16_t store, struct error *err); /* host_options.replaceable */
void shard_open_stores(struct shard *s, void *unused);                         /* once the node has its id */
void shard_go(struct shard *s,
              void *unused); /* once all stores are open, and the identity says so: opens the replicas */
void shard_set_access(struct shard *s, const struct catalog *c);                /* the users of a catalog alone */
void shard_set_peers(struct shard *s, const struct catalog *c, uint64_t since); /* those changed after that epoch */
void shard_set_catalog(struct shard *s, void *arg);   /* takes the reference to a catalog over */
void shard_catalog_saved(struct shard *s, void *arg); /* likewise */
/* A catalog op whose outcome is learned from the catalog. */
void shard_propose(struct shard *s, uint16_t opcode, struct bytes body, uint64_t timeout_ns);
void shard_copying(struct shard *s, void *arg); /* a uint32_t: how many partitions of the cluster copy rows */
void shard_close(struct shard *s);
void shard_free(struct shard *s);
struct replica *shard_replica(struct shard *s, uint64_t partition_id);
/* How many connections of each kind one shard takes, so that the stores and peers keep the descriptors they need. */
struct shard_places {
    size_t clients, http, unidentified;
};
struct shard_places shard_places(const struct shard *s);
void shard_tick_soon(struct shard *s);

/* shard_replicas.c */
void shard_replica_refused(void *shard, uint64_t partition_id); /* as host_options.refused */
void shard_reconcile_replicas(struct shard *s); /* again with each tick, until `reconciled` and `freed` */
void shard_open_metadata(struct shard *s, const struct catalog *saved); /* and no other replica; may be repeated */
void shard_clean_stores(struct shard *s); /* of what a crash has left; likewise, until `cleaned` */

/* shard_steer.c */
void shard_steer(struct shard *s);          /* one step for some of the partitions in `steer` and `transfer` */
void shard_register_terms(struct shard *s); /* the one step that is still taken while the node stops */
/* Sets which disks must have a write before it is answered. t is NULL for the catalog's own partition. */
void shard_want_acks(const struct catalog_table *t, struct raft_config *out);

/* shard_stats.c */
/* Not after shard_close. It visits no replica, so `has_stopped_replica`, `laggard` and `lost` stay zero. */
void shard_read_stats(struct shard *s, struct shard_stats *out);
void shard_tell_stats(struct shard *s);
void shard_count_keys(void *shard);     /* into shard.databases */
void shard_stats_init(struct shard *s); /* shard 0 first */
void shard_stats_deinit(struct shard *s);

/* join.c */
void node_found_or_join(struct node *n);
enum status node_found_now(struct node *n, struct error *err); /* of an empty node that runs; shard 0 */
void node_catalog_saved(struct node *n);                       /* shard 0 */
/* Calls each entry of --join but the node's own address, and returns how many. */
unsigned node_call_listed(struct node *n, enum mesh_kind kind, struct bytes body, uint64_t timeout_ns,
                          void (*done)(void *ctx, const struct mesh_frame *answer, const char *why_not), void *ctx);
void node_on_join(struct shard *s, const struct mesh_frame *f);
/* What a node that asks to join says of its disk. These numbers are sent. */
enum join_disk { JOIN_DISK_UNSTATED, JOIN_DISK_PLAIN, JOIN_DISK_PLAIN_ON_PURPOSE, JOIN_DISK_ENCRYPTED };
/* The body of MESH_JOIN; address has room for max bytes. */
enum status join_decode(struct bytes body, uint8_t uuid[16], char *address, size_t max, uint16_t *stores,
                        struct lineage *lineage, struct catalog_site *site, enum join_disk *disk, struct error *err);
void node_on_who(struct shard *s, const struct mesh_frame *f); /* shard 0 */
/* mesh_options.outdated_call: tells an older binary that it may not join or start. */
void node_on_outdated_call(void *shard, const struct mesh_frame *f, uint16_t callers_version);
void who_put_question(const struct node *n, struct buf *out);
uint64_t who_answer_wall_ms(const struct mesh_frame *f); /* 0: it does not say */
void node_founded(struct node *n);                       /* all stores are open */
bool node_has_peers(const struct catalog *c, uint64_t self);
void node_stop_joining(struct node *n);
/* node.c */
size_t node_client_bytes(const struct node_options *o); /* the limit of the budget, and of the results */
void node_make_control(struct node *n, struct catalog *first);
void node_begin_writing(struct node *n); /* starts what writes to the directory beside the stores; once */

/* node_users.c */
void users_count(void *ctx, struct table_users *u); /* table_guard.count_users; ctx is the shard */
void users_on_question(struct shard *s, const struct mesh_frame *f);
void users_on_answer(struct shard *s, const struct mesh_frame *f);
void users_stop(struct shard *s); /* ends all questions; after gate_stop, so that no drop follows from them */

/* node_info.c */
void node_info(struct shard *s, const char *section, struct buf *out);
bool node_config_get(struct shard *s, size_t at, const char **out_name, char *out_value, size_t value_max);
enum status node_config_set(struct shard *s, const char *name, const char *value, struct error *err);

/* node_files.c: http_door_options.is_transfer and transfer; ctx is the shard */
bool node_is_file_request(void *ctx, const struct http_head *head);
void node_file_request(void *ctx, struct http_transfer *t);

/* node_http.c */
bool node_is_named(const struct shard *s, struct bytes host); /* does some node listen on this name, or advertise it? */
struct http_site node_site(struct shard *s);                  /* for http_guard */
void node_http(void *ctx, struct http_exchange *x, const struct http_request *r);

#endif
