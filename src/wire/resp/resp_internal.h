/* resp_internal.h - what the door's files share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A command's life:  FREE -take-> (built) -> WAITING (an earlier command of its slot is unfinished)
 *                                         -> RUNNING (with the gate) -> DONE (its reply waits for earlier ones) -> FREE
 * A read whose reply there is no room for is forgotten, and RUNNING again when its turn has come: RUNNING -> AGAIN -> RUNNING.
 * resp_pipeline.c makes all these moves. A command that is answered at once while nothing is pending never becomes one. */
#ifndef CAIRN_WIRE_RESP_RESP_INTERNAL_H
#define CAIRN_WIRE_RESP_RESP_INTERNAL_H

#include "base/list.h"
#include "base/map.h"
#include "data/backends.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "router/gate/gate.h"
#include "wire/resp/command.h"
#include "wire/resp/resp_access.h"
#include "wire/resp/resp_door.h"
#include "wire/resp/resp_level.h"
#include "wire/resp/resp_parse.h"
#include "wire/resp/resp_reply.h"

#define RESP_VERSION        "7.0.15" /* of Redis: whose behaviour this is */
#define SLOT_BUCKETS        256u     /* slots of one connection that are told apart */
#define CMD_KEEP            4096u    /* free commands kept */
#define BUF_KEEP            4096u    /* bytes a pooled buffer may keep */
#define SPARES_MAX          64u      /* output buffers kept */
#define SPARE_KEEP          (256u * 1024u)
#define INPUT_AHEAD         (64u * 1024u) /* bytes read while a connection can't go on */
#define OUTPUT_AHEAD        (256u * 1024u) /* bytes with the stream that the kernel has not taken: more follow when it has */
#define OUTPUT_TURN         (4u << 20) /* bytes that one connection sends in a turn */
#define GROUP_MAX           128u       /* waiting commands of one partition that are sent as one op */
#define GROUP_BYTES_MAX     (256u * 1024u)
#define CLIENT_NAME_MAX     1024u
#define JOB_PARTS_UNDER_WAY 64u
#define JOB_READS_AT_ONCE   256u /* parts of a job that are answered without others having their turn in between */

#define RESP_TABLE_UNMADE   (TABLE_SYSTEM - 1) /* a project's database 0 before its first use; no table has this id */

enum cmd_state { CMD_FREE, CMD_WAITING, CMD_RUNNING, CMD_DONE, CMD_AGAIN };

/* What the slow log needs of a command that is not answered at once (resp_stats.c). */
struct command_trace {
    uint64_t began_ns;
    size_t reply_at; /* in the connection's output, if resp_cmd_out has put the reply there; else SIZE_MAX */
    uint32_t argc;   /* 0: it is not to be logged */
    uint8_t n;
    uint8_t text[163]; /* of as many arguments as fit: their whole length (varint), and their first bytes */
};

struct resp_cmd {
    struct link link;       /* conn->pending, in order of arrival */
    struct resp_cmd *group; /* RUNNING: the next of those that its request carries, in order */
    struct resp_cmd *next;  /* door's free list; the waiting queue of its bucket */
    struct resp_conn *conn; /* NULL: the connection is gone */
    struct resp_door *door;
    struct steps *steps; /* not NULL: it is a step of this EXEC, and not pending */
    struct wave *wave;   /* of a read that runs in one (resp_order.c) */
    const struct command *command;
    struct buf reply; /* RESP, when DONE */
    size_t bytes;     /* counted in conn->pending_bytes */
    uint8_t state;    /* enum cmd_state */
    uint8_t proto;
    uint8_t bucket;
    bool write, silent, in_slot;
    bool exclusive;         /* it runs alone in its bucket */
    bool trimming;          /* an XADD that has been applied: `reply` has its result, and the request is an XTRIM */
    bool alone;             /* it is not to be sent with others */
    bool by_itself;         /* it is not to run together with commands on other slots (resp_order.c) */
    bool on_parts;          /* of a salted key */
    bool apart;             /* its own keys lie in several slots */
    bool was_parted;        /* a spanning op that carried it was refused, so it joins no other */
    struct demands demands; /* of the first of a group: its own, while its request has those of all */
    struct resp_receipt receipt;
    struct command_trace trace;
    struct request request;
};

/* The commands of one connection that touch the slots of one bucket. */
struct slot_bucket {
    uint16_t reads, writes;       /* RUNNING */
    struct resp_cmd *head, *tail; /* WAITING, oldest first */
};
struct slot_table {
    struct slot_bucket buckets[SLOT_BUCKETS];
    struct slot_table *next;
    bool ordered; /* all commands share one bucket, and run alone in it */
};

struct resp_door {
    struct resp_door_config config;
    uint32_t project;
    struct resp_door *of_default; /* the default project's, which may be this one */
    struct resp_door *next;       /* the shard's front ends form a chain, which begins with of_default */
    struct gate *gate;
    struct env_loop *loop;
    struct env *env;
    struct list conns, late; /* late: those with replies that wait for their reader (by conn.late) */
    size_t conn_count;
    uint64_t next_client_id;
    uint64_t tracked_keys_max; /* tracking-table-max-keys; 0: only memory bounds them */
    struct resp_cmd *cmds;     /* free */
    size_t cmds_free, cmds_out, parts_out;
    struct slot_table *slot_tables; /* free, all zero */
    struct buf spares[SPARES_MAX];  /* empty output buffers */
    size_t spare_count;
    struct buf scratch; /* a result, while it is translated */
    struct dealt_turn {
        uint32_t next, round; /* a place of the partition whose turn it is; how often all have had theirs */
    } dealt[256];             /* round-robin and salted tables: by a hash of the key */
    struct multi *multi;      /* requests to multi tables; NULL in a project, which has none */
    struct buf nowhere;       /* replies nobody wants (CLIENT REPLY OFF) */
    struct resp_receipt_text receipt_texts[RECEIPT_TEXTS];
    struct resp_door_stats stats;
    struct resp_stats *counts;
    struct resp_pubsub *pubsub;     /* NULL: nobody has subscribed yet */
    struct resp_sequence *sequence; /* NULL: nothing has been published yet */
    struct resp_interest *interest;
    struct tracking *tracking;    /* NULL: nobody has turned it on yet */
    struct resp_scripts *scripts; /* NULL: nobody has sent one yet */
    struct map askings;           /* resp_peers.c: its questions that wait for other nodes, by number */
    uint64_t last_asking;
    uint64_t started_ns;
    uint64_t used_ns;         /* of a project: about when it last ran a command */
    uint64_t swept_ns;        /* when it last looked for commands that stay unfinished */
    uint64_t sentinel_master; /* the node that subscribers know as the master; 0: none */
    uint64_t spread_until_ns; /* cmd_cluster.c: until when CLUSTER NODES may wait for masters; 0: no splits were due */
    bool draining, stopping;
    /* CLIENT PAUSE: until then no command of a client begins, or none that writes. */
    uint64_t pause_ns;
    bool pause_all;
    bool awaits_catalog;             /* some command is held back until the node has one, or a newer one */
    struct buf flush_leases;         /* resp_flush.c: the flushes that hold commands back */
    struct resp_door_stats reported; /* of a project: how much of `stats` is in the node's totals */
    struct {
        bool is_under_way;
        uint64_t looked_epoch; /* of the last catalog that lacked it */
        uint64_t retry_ns;     /* until then, commands that need it fail with `err` */
        struct error err;
    } making; /* of a project's database 0 */
};

/* Lets the connections whose next command was held back try again. */
void resp_door_wake_held(struct resp_door *d);

struct resp_txn;
struct resp_block;
struct steps;
struct resp_watch {
    uint64_t version;
    size_t key_at, key_n; /* in watch_keys */
    uint32_t table, rows; /* rows: catalog_table.rows when the WATCH began */
};

/* Of a connection's salted keys (resp_salt.h). */
struct resp_salt {
    bool any;                       /* its table has some, as of table_epoch */
    uint32_t table;                 /* not 0: its own table, while resp_conn.table is that of a key's parts, … */
    struct partitioner by;          /* … and likewise */
    uint64_t waits_epoch, waits_ns; /* the state of a key that a command last waited for, and since when */
    uint64_t quiet_epoch;           /* all that is pending began under this epoch of the catalog, or a later one */
    struct env_timer look;
    struct buf blocked; /* the command under way, as RESP, if it blocks and can be begun anew */
};

/* Where a connection's additions to salted counters go, and how many more of them. */
struct addition_run {
    uint32_t table;
    uint16_t slot, left;
};

struct resp_conn {
    struct link link; /* door->conns */
    struct resp_door *door;
    struct env_stream *stream;
    struct intake *intake;
    uint64_t id, since_ns, active_ns;
    uint8_t proto;
    uint8_t database;       /* the table's number for SELECT; TABLE_NO_DATABASE: it was chosen by its name */
    uint32_t table;         /* the one that its commands are about */
    uint64_t branch;        /* the id of the branch that the table is part of, even after a drop; 0: none */
    struct partitioner by;  /* the table's, as of table_epoch */
    struct kv_id added;     /* in a round-robin table: the highest id that its XADDs were answered */
    bool trim_due;          /* … and its next XADD with MAXLEN trims the whole stream */
    uint64_t value_max;     /* the table's, as of table_epoch */
    uint8_t full;           /* likewise: enum catalog_full */
    uint64_t table_epoch;   /* the catalog's; 0: look again */
    struct demands demands; /* of the command that is being executed; after MULTI, of all that were queued */
    bool stalled;           /* the command at the front of the input waits until nothing is pending */
    bool stuffed;           /* too much output is unsent to execute more */
    bool held;              /* by CLIENT PAUSE, a flush, or the lack of a catalog or of database 0 */
    bool again;             /* AT: its command must wait, and comes again */
    bool barrier;           /* one command is under way, and nothing may pass it */
    bool starved;           /* the input holds no complete command */
    bool hang_up;           /* nothing more is executed; close when all replies have left */
    bool eof;               /* the client sends no more */
    bool kill;              /* close at once */
    bool dead;              /* closed; its last turn frees it */
    bool turn_queued;
    bool reply_off, reply_skip, reply_skip_next;
    bool readonly, capa_redirect;
    bool takes_end_mark, wants_only_rdb; /* by REPLCONF */
    bool more_input;                     /* another command has arrived behind the one that is being executed */
    bool flushing;                       /* its barrier is a flush that holds others back */
    bool capa_unordered;                 /* its commands on different slots may overtake each other */
    struct resp_parser parser;
    struct buf room; /* for the op of a large command, prepared while that arrives (base/large.h) */
    struct buf in;   /* bytes not yet executed, from in_at */
    size_t in_at;
    struct buf out; /* replies, handed over up to out_at */
    size_t out_at;
    struct link late;          /* in door->late */
    uint64_t taken, taken_ns;  /* bytes that the kernel had taken when it was last seen to take some, and when */
    uint64_t handed;           /* bytes given to the stream */
    struct buf *out_elsewhere; /* where the replies of commands inside EXEC go */
    struct env_task turn;
    struct list pending;
    size_t pending_count, pending_bytes;
    uint64_t answered;        /* how many commands have left `pending` */
    size_t barrier_bytes;     /* of the results that the barrier under way has gathered */
    struct slot_table *slots; /* NULL while nothing is pending */
    const struct command *last_command;
    const struct command *found_command; /* the one that is being executed; NULL: its name or arity is wrong */
    struct resp_subscriber *subscriber;  /* NULL: it has not subscribed to anything */
    size_t subscribed_bytes;
    struct tracker *tracker;         /* NULL: CLIENT TRACKING is off */
    bool notifies;                   /* its writes make keyspace notifications, as of table_epoch */
    struct resp_block *block;        /* NULL: it is not blocked */
    char *name, *lib_name, *lib_ver; /* NULL: none */

    struct script_batch *script_batch; /* NULL: none is pending */

    struct resp_txn *txn; /* NULL: no MULTI */
    struct steps *steps;  /* an EXEC under way that has several (resp_txn.c) */
    struct resp_watch *watches;
    size_t watch_count, watch_cap;
    struct buf watch_keys;
    struct point watch_at;
    uint32_t watch_table;   /* of the first watched key, as watch_at is */
    bool watch_is_confined; /* a watched table can't be in a transaction with others */
    bool watch_apart;       /* the watched keys lie in several slots */
    bool watch_failed;      /* a WATCH could not read its versions: EXEC must not run */

    struct budget_holder holder; /* these six: resp_memory.c */
    size_t kept_bytes;           /* as counted for its project */
    bool evicted;                /* by the budget: no more output is sent */
    bool replies_lost;           /* … and something was unanswered then */
    char *evicted_why;           /* NULL: it was not, or can't be told, being in the middle of a reply */
    unsigned silent_sweeps;      /* in a row, before which nothing came of its unfinished command */

    struct resp_identity identity;
    struct resp_session session;
    struct addition_run additions;
    struct resp_salt salt;

    uint64_t *written;        /* SLOTS bits: written since the last WAIT that was satisfied; NULL: none */
    uint32_t *written_tables; /* … and other tables, used before this one */
    size_t written_table_count;
    bool wait_satisfied;

    struct backend backend;
};

/* ---- resp_conn.c ---- */

/* Looks whether the client still takes what waits for it. */
void resp_conn_late(struct resp_conn *c);
/* Runs the connection at the end of the loop's turn. Counts its memory now (resp_memory_count). */
void resp_conn_wake(struct resp_conn *c);
void resp_conn_close(struct resp_conn *c); /* frees it; not from inside its own execution */
void resp_conn_set_text(char **field, struct bytes text);
void resp_conn_wrote(struct resp_conn *c, const struct point *at); /* for WAIT */
void resp_conn_wrote_table(struct resp_conn *c, uint32_t table);
/* From now on its commands are about another table; call only when nothing is pending. */
void resp_conn_use(struct resp_conn *c, const struct catalog_table *t);
void resp_conn_use_default(struct resp_conn *c);

static inline void resp_buf_recycle(struct buf *b)
{
    if (b->cap > BUF_KEEP) buf_deinit(b);
    b->n = 0;
}

static inline size_t resp_conn_unsent(const struct resp_conn *c)
{
    return c->out.n - c->out_at + env_stream_queued(c->stream);
}

/* ---- resp_pipeline.c ---- */

/* Where the reply to the command that is being executed goes. Valid until the next reply begins. */
struct buf *resp_conn_out(struct resp_conn *c);
/* Begins a command that nothing of its connection passes; call only when nothing is pending. NULL: no room, the error
 * reply has been written. Its reply goes to cmd->reply; then resp_cmd_done. */
struct resp_cmd *resp_conn_barrier(struct resp_conn *c, const struct command *command, bool write);
void resp_cmd_done(struct resp_cmd *cmd);
/* Where the reply of a command goes that ends now, all of it: if it is its turn that is the output, without a copy. Its client is there. */
struct buf *resp_cmd_out(struct resp_cmd *cmd);
/* true: execution may begin. false: it must wait until nothing is pending; the command comes again. */
bool resp_conn_quiet(const struct resp_conn *c);
/* false: it must wait until nothing is pending, and comes again. */
bool resp_execute_slot(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                       const struct point *at);
/* The reply of a DONE command has grown. */
void resp_pending_grow(struct resp_conn *c, struct resp_cmd *cmd);
/* Sends the replies that are next. */
void resp_pending_advance(struct resp_conn *c);
/* Submits the read whose turn it is, if there was no room for its reply and now there is. */
void resp_pending_read_again(struct resp_conn *c);
/* Starts the commands that were held back because of more_input. */
void resp_pending_start(struct resp_conn *c);
void resp_cmd_give(struct resp_cmd *cmd);

/* ---- resp_execute.c ---- */

/* false: it must wait until nothing is pending, or until a pause ends, and comes again. */
bool resp_execute(struct resp_conn *c, const struct bytes *argv, size_t argc);
/* Before a command of its table: takes over how the table is now. False: what the session has seen is lost, and the error is written. */
bool resp_conn_look(struct resp_conn *c);
/* Executes a door command's handler outside of the pipeline's order: inside EXEC. */
void resp_conn_run_door(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc);
/* What a builder is told of the connection and its table. */
struct command_op resp_conn_op(const struct resp_conn *c, struct buf *body, struct buf *error);
/* true, and the reply is written: this slot is served elsewhere and the client wants to be told. Of the default table only: no
 * client of Redis Cluster knows of others. */
bool resp_conn_moved(struct resp_conn *c, const struct point *at, bool read, struct buf *out);

/* Redis's key specification applied; false: none, or argc does not fit. */
bool resp_command_keys(const struct command *command, const struct bytes *argv, size_t argc, size_t *out_first,
                       size_t *out_last, size_t *out_step);
/* Finds a command with its sub-command. NULL: the error is in out. */
const struct command *resp_command_lookup(const struct bytes *argv, size_t argc, struct buf *out);

/* Whether it writes or publishes: read-only scripts can't call it, and CLIENT PAUSE WRITE holds it back. */
bool resp_command_has_effects(const struct command *command);

/* ---- resp_door.c ---- */

/* CLIENT PAUSE: the longer of two pauses counts, and the wider. 0: it is over. */
void resp_door_pause(struct resp_door *d, uint64_t until_ns, bool all);
void resp_door_clear_scratch(struct resp_door *d); /* and gives a large one back */
void resp_door_reset_stats(struct resp_door *d);

/* ---- resp_projects.c ---- */

/* Takes a connection that has nothing pending, queued or subscribed out of the default project. It is then in database 0, and not
 * logged in. The command that is being executed must come again. */
void resp_conn_move(struct resp_conn *c, struct resp_door *to);
void resp_door_go_round(struct resp_door *d, struct resp_round *r); /* to those of d's project */
/* Replaces RESP_TABLE_UNMADE in the front end and its connections, if this node knows the table. False: it does not. */
bool resp_door_find_table(struct resp_door *d);
/* While database 0 is unmade: has it made if the command needs it. */
enum resp_admission resp_await_table(struct resp_conn *c, const struct command *command, const struct bytes *argv,
                                     size_t argc);

/* ---- cmd/cmd_cluster.c ---- */

void resp_cluster_tick(struct resp_door *d);
/* Whether CLUSTER NODES is held back, as the table is being split for redirects. The next tick wakes the connection. */
bool resp_cluster_awaits_masters(struct resp_conn *c);

/* ---- script/ ---- */

void resp_scripts_free(struct resp_scripts *all);      /* NULL is fine */
void resp_scripts_free_idle(struct resp_scripts *all); /* the interpreters that run nothing; likewise */
/* Pipelined scripts share transactions (script_batch.c). A command to which that applies waits until there is room, and is added when
 * it is pending and RUNNING. No other command of the connection begins before the batch has ended. */
bool script_batch_applies(const struct resp_conn *c, const struct command *command);
bool script_batch_has_room(const struct resp_conn *c);
void script_batch_add(struct resp_cmd *cmd, const struct bytes *argv, size_t argc);

#endif
