/* resp_door.h - the Redis door: takes over streams that speak RESP and serves them through the gate.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    one door per shard. It owns its connections, the pool of their commands, and what CLIENT, INFO and CONFIG
 * tell of them. Ownership:  the door owns a stream from resp_conn_new on. Requests that are with the gate outlive their
 * connection: the door can be freed only once resp_door_busy is 0 (the gate has answered all). Threading:  the gate's
 * shard. Bounds:     all in struct resp_door_config. */
#ifndef CAIRN_WIRE_RESP_RESP_DOOR_H
#define CAIRN_WIRE_RESP_RESP_DOOR_H

#include "router/gate/gate.h"
#include "table/notify.h"
#include "wire/budget.h"
#include "wire/resp/resp_parse.h"

struct catalog_table;
struct mesh_frame;
struct resp_conn;
#define RESP_SENTINEL_NAME "mymaster" /* as in the examples of Redis and its clients */

struct resp_door;
struct table_change;
struct table_users;

/* A question that goes round all doors of the node, one after another, and comes back. */
struct resp_round {
    void (*visit)(struct resp_round *r, struct resp_door *d); /* on d's shard */
    void (*done)(struct resp_round *r);                       /* on the shard that asked; frees it */
};

struct resp_door_config {
    struct gate *gate;
    struct data *data;
    /* Submits a client's change, if the layers above allow it. NULL: all are submitted. */
    void (*guard_change)(struct gate *gate, struct data *data, struct table_change *change);
    struct mesh *mesh;           /* NULL: there are no other nodes */
    struct budget_share *budget; /* of the memory that connections hold; NULL: no bound but their own */
    uint32_t table;              /* what database 0 is */
    struct resp_limits limits;   /* of the parser */
    size_t clients_max;          /* connections of this door */
    size_t commands_max;         /* commands under way, all connections */
    size_t pending_max;          /* commands under way, one connection: no more are read from it beyond */
    size_t pending_bytes_max;    /* bytes of those commands and their waiting replies */
    size_t output_pause;         /* unsent bytes beyond which no more commands are read */
    size_t output_max;     /* bytes of replies kept behind others: a read beyond is done again when its turn has come */
    size_t reply_max;      /* bytes put together from several partitions or slots: beyond, the answer is an error */
    uint64_t reader_ns;    /* a client that takes nothing for so long, while much waits for it, is cut off */
    uint64_t sender_ns;    /* … as is one that sends nothing for so long in the middle of a command */
    size_t keys_reply_max; /* bytes of a KEYS reply */
    /* Arguments of a command on keys, and of all that a transaction has: each may be a row, and they are applied together, so that
     * every copy's store is held up by them. */
    size_t data_args_max;
    size_t txn_commands_max;     /* queued by MULTI; their bytes are bounded by limits.command_max */
    size_t subscriber_bytes_max; /* a subscriber with more unsent is disconnected */
    uint64_t script_ns;          /* for which a script may run */
    uint64_t wait_max_ms;        /* what WAIT … 0 means */
    uint64_t catalog_wait_ns;    /* for which a connection may wait for the node's first catalog */
    bool redirects;              /* answer MOVED for slots led elsewhere, as Redis Cluster does */
    bool ordered_pipelines;      /* a connection's commands run in order, also on different slots */
    uint16_t port;               /* the one listened on, for INFO */
    const char *sentinel_name;   /* of the master; it outlives the front end */
    char laddr[64];              /* "host:port" listened on, for CLIENT LIST */
    /* Client ids are first, first + step, …: shards of a node take turns. */
    uint64_t client_id_first, client_id_step;
    /* Takes a round to all doors of the node, the one that asks included, then back. NULL: this is the only door. */
    void (*go_round)(void *ctx, struct resp_round *r);
    /* Asks all nodes before a table is dropped (router/admin/table_change.h). NULL: nobody is asked. */
    void (*count_users)(void *ctx, struct table_users *u);
    /* Brings this shard's share of INFO keyspace up to date. May be NULL. */
    void (*count_keys)(void *ctx);
    /* Called when a connection is gone, after the door has closed it. May be NULL. */
    void (*left)(void *ctx);
    void *ctx;
};
/* The defaults; gate must be set by the caller. */
void resp_door_config_init(struct resp_door_config *c);

/* Sets the largest value, and with it what has to hold one: a command's bytes, and a reply that waits to be read. No
 * value, command or transaction may be larger than `memory_max`, which the nodes' memory has room for. */
void resp_door_config_value_max(struct resp_door_config *c, size_t value_max, size_t memory_max);

struct map;

struct resp_door_stats {
    uint64_t connections, rejected, commands, errors, bytes_in, bytes_out, slow_closed, stalled_closed, killed;
    uint64_t expired_keys, evicted_keys; /* by the partitions that this shard leads */
    uint64_t blocked;                    /* clients that wait, now */
};

struct resp_door *resp_door_new(const struct resp_door_config *config);
/* Closes every connection, at once. */
void resp_door_free(struct resp_door *d);
/* From now on no transaction begins. Returns how many are open: from WATCH or MULTI until EXEC has its reply. */
size_t resp_door_drain(struct resp_door *d);
/* Connections that are idle are closed, the others as soon as the replies of what they sent have left. New ones are
 * refused. */
void resp_door_stop(struct resp_door *d);
/* Closes every connection, at once; their requests stay with the gate. */
void resp_door_close_all(struct resp_door *d);
/* To be called about ten times a second: looks after clients that are slow to read or to send. */
void resp_door_tick(struct resp_door *d);
/* Changes what may be changed while it runs. Connections that are open, and values that are stored, stay. */
void resp_door_configure(struct resp_door *d, size_t clients_max, size_t value_max, size_t memory_max, bool redirects,
                         bool ordered_pipelines);
void resp_door_deliver(struct resp_door *d, const struct mesh_frame *f); /* MESH_REDIS */
/* A partition of the table that this shard leads has removed a key, or fields of it, by itself. t may be NULL. */
void resp_door_key_removed(struct resp_door *d, const struct catalog_table *t, struct bytes key, enum key_removal why);
void resp_door_access_changed(struct resp_door *d); /* users or grants have */
/* Closes the newest connection, and tells its client why. False if there is none. */
bool resp_door_evict(struct resp_door *d, const char *why);
size_t resp_door_clients(const struct resp_door *d);
size_t resp_door_users(const struct resp_door *d, uint32_t table); /* connections that have chosen it */
size_t resp_door_busy(const struct resp_door *d); /* commands and parts of commands not yet answered by the gate */
void resp_door_stats(const struct resp_door *d, struct resp_door_stats *out);

/* Takes the stream over; `first` are the bytes read so far (borrowed). NULL: refused (and told why), the stream is
 * closed. */
struct resp_conn *resp_conn_new(struct resp_door *d, struct env_stream *s, struct bytes first);
/* The shard's coordinator of multi tables (router/multi.h); the door is busy while that is. */
struct multi *resp_door_multi(struct resp_door *d);

#endif
