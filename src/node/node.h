/* node.h - one node of a cluster: its shards, and all that runs on them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    puts the parts together. node_start opens the data directory, listens, and either founds a cluster, joins one,
 *             or comes back into the one it belongs to; node_stop hands leaderships over and closes everything.
 * Files:      identity.c who this node is (on disk); shard.c what runs on one shard; join.c founding and joining; node.c
 *             start, stop and news between shards; node_info.c INFO and CONFIG; node_http.c status, metrics, admin.
 * Threading:  node_start is called before the loops run, node_stop from any loop's thread; callbacks run on shard 0.
 * Errors:     what is wrong with directory, address or arguments comes from node_start; what fails later through `failed`. */
#ifndef CAIRN_NODE_NODE_H
#define CAIRN_NODE_NODE_H

#include "blob/service.h"
#include "cluster/plan/plan.h"
#include "env/env.h"
#include "mesh/mesh.h"
#include "model/catalog/catalog.h"
#include "replica/host/host.h"

struct node;
struct external_logins;
struct storage;
struct tls_context;

enum { NODE_SETTINGS_MAX = 128 }; /* rows of node/settings.c */

struct node_options {
    const char *dir;
    const char *listen;     /* "host:port"; port 0: any free one */
    const char *advertise;  /* the address told to others; NULL: listen, with the port taken */
    const char *join;       /* addresses of other nodes (address_list.h), or NULL */
    bool awaits_init;       /* without `join` too, an empty node founds no cluster before `cairn init` */
    bool keep_new_cluster;  /* it serves even if it seems to have founded its cluster by mistake */
    bool join_unencrypted;  /* without a key, it joins even a cluster whose nodes all encrypt their disks */
    bool hold_upgrade;      /* the cluster version does not rise to this binary's before `cairn upgrade finish` */
    char lost_members[200]; /* ids, separated by commas, of the nodes that the migration does not wait for */
    uint16_t stores;        /* when the directory is new; later what is there counts */
    uint32_t partitions;    /* of the default table, when founding */
    uint8_t replicas;       /* wanted copies of the default table's partitions, when founding */
    uint64_t retention_ns;  /* how long the default table keeps what is superseded, when founding; 0: not */
    uint64_t split_keys;    /* a partition with more keys is split; 0: none is for that */
    uint64_t split_load;    /* one that is asked for more is, in reads a second; 0: none is for that */
    uint64_t
        merge_after_ns; /* neighbours that together had less than half of each bound for so long are merged; 0: by hand only */
    struct plan_databases
        databases;            /* takes the place of those for SQL databases; a setting that is given changes both */
    struct catalog_site site; /* told to the catalog at each start */
    uint64_t repartition_pause_ns;  /* the longest that the cutover of a repartition may make clients wait */
    uint64_t repartition_linger_ns; /* how long its former partitions are kept; only the simulator changes it */
    uint64_t salt_grace_ns;         /* router/admin/salter.h; likewise */
    uint64_t move_spread_ns;        /* cluster/throttle.h */
    uint64_t replace_after_ns;      /* copies on a node that is silent for so long are made elsewhere; 0: never */
    uint64_t compare_ns;            /* between two comparisons of replicas of multi tables */
    bool redirects;                 /* MOVED on all Redis connections */
    bool ordered_pipelines;         /* a Redis connection's commands run in order, also on different slots */
    bool auto_topics;               /* a Kafka client creates a topic by its first use */
    uint64_t kafka_session_ns;      /* the session timeout of members that use Kafka's consumer protocol */
    uint64_t query_memory_bytes;    /* for the operators of SQL statements; 0: half of cache_bytes */
    uint64_t cache_bytes;           /* for the caches that limits leaves at 0; 0: a quarter of memory_limit_bytes */
    uint64_t memory_limit_bytes;    /* of the whole node; 0: node_default_memory_limit */
    size_t clients_max;             /* of the whole node */
    size_t client_bytes_max; /* that all their connections hold; at least four times value_bytes_max is allowed */
    size_t value_bytes_max;
    size_t txn_memory_bytes; /* these two: data/data_node.h */
    unsigned txn_piece_items;
    bool txn_few_intents;
    uint64_t snapshot_history_ns;
    uint64_t default_retention_ns;
    uint64_t hold_limit_bytes;
    uint64_t request_timeout_ns;
    uint64_t stop_grace_ns;          /* for open transactions, after node_stop */
    uint64_t idle_poll_ns;           /* for whoever makes the loops: env_real_loop_poll */
    uint64_t accept_loss;            /* host_options.accept_loss */
    uint16_t newest_cluster_version; /* only tests lower it, to play an older binary */
    uint8_t log_level;       /* enum diag_level; told to the process's sink only when it is changed while running */
    struct tls_context *tls; /* NULL: the port is not encrypted */
    const struct external_logins *logins; /* by certificates and tokens; NULL: none */
    const char *cluster_key;              /* shown to peers until the catalog has one; NULL: none */
    bool alerts;                          /* are watched for, and the record is kept; the simulator has neither */
    bool always_locked;                   /* access_options.always_locked */
    uint64_t column_cache_bytes;          /* 0: as cache_bytes */
    uint64_t column_files_bytes;
    uint64_t record_bytes; /* on disk; 0: nothing is recorded */
    bool is_given
        [NODE_SETTINGS_MAX]; /* by setting_index: a flag, variable or file names it, so it wins over the cluster's */
    struct host_limits limits;
    struct blob_limits files;
    char mongo_replica_set[64];            /* "": to MongoDB drivers the node is a router */
    char s3_domain[128];                   /* "": no host's name is that of a bucket */
    bool job_programs;                     /* the node runs the programs of jobs */
    uint16_t job_tasks;                    /* … so many at a time; 0: as many as it has shards */
    const struct sandbox_calls *sandboxes; /* the simulator's; NULL: real ones */
    char project_hosts[1024];
    uint16_t cassandra_version;                 /* the major one that CQL's clients are told */
    char client_networks[400], proxy_from[400]; /* wire/networks.h */
    char redis_sentinel_name[64];
    char backup_places
        [1024]; /* the directories and S3 endpoints that backups may use from this node, separated by commas */
    char password_dir[1024];               /* holds the files that subscriptions may take their passwords from */
    char extension_dir[1024];              /* holds the control files and scripts of extensions */
    struct storage *backup_storage;        /* the simulator's; NULL: real ones */
    const struct cold_client *cold_client; /* likewise */
    /* From now on the directory may be written to: it is not one that must be left as it is. Once. May be NULL. */
    void (*writes_directory)(void *ctx);
    /* All partitions of the default table have a leader and this node can serve. Once. May be NULL. */
    void (*ready)(void *ctx);
    /* The node can't go on: the process should end with this text. */
    void (*failed)(void *ctx, enum status st, const char *text);
    /* Disturbs single frames of the mesh (mesh_options.fate). NULL, but in the simulator. */
    enum mesh_fate (*frame_fate)(void *ctx, const struct mesh_frame *f, uint64_t *out_delay_ns);
    void (*catalog_seen)(void *ctx,
                         const struct catalog *c); /* each that a shard routes by. NULL, but in the simulator */
    raft_trace_fn raft_trace; /* what the rafts do (raft_options.trace). NULL, but in the simulator */
    void *raft_trace_ctx;
    unsigned (*loop_busy_permille)(const struct env_loop *loop); /* as env_real_loop_busy_permille; NULL: always 0 */
    void (*stopped)(void *ctx);                                  /* node_stop is done: the loops may be stopped */
    void *ctx;
};
void node_options_default(struct node_options *o);
#define NODE_MEMORY_LIMIT_MIN (UINT64_C(256) << 20) /* that can be set */
/* The memory of the machine, or of its cgroup. 0 in the simulator: there is no limit. */
uint64_t node_default_memory_limit(struct env *env);

enum status node_start(struct env *env, struct env_loop *const *loops, uint16_t loop_count,
                       const struct node_options *options, struct node **out, struct error *err);
/* Starts an orderly stop; `stopped` runs on shard 0 when it is done. */
void node_stop(struct node *n);
/* After `stopped`, with no loop running: frees the rest. */
void node_free(struct node *n);

uint16_t node_port(const struct node *n);
uint64_t node_id(const struct node *n); /* 0: not joined yet */

#endif
