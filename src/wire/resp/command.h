/* command.h - the table of Redis commands: arity, keys, flags, grants, events, and how a data command becomes an op.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    one row per command, with all that the front end knows about it; command_row.h says how a row is written. The
 *             rows of data commands stand beside their builders, and the others are in cmd/cmd_door_rows.c.
 * Errors:     texts are those of Redis 7.0, byte for byte.
 * Threading:  pure; the table is constant. */
#ifndef CAIRN_WIRE_RESP_COMMAND_H
#define CAIRN_WIRE_RESP_COMMAND_H

#include "base/bytes.h"
#include "base/status.h"
#include "table/place.h"

enum command_scope {
    SCOPE_DOOR,   /* the connection or the node answers: PING, CLIENT, CLUSTER … */
    SCOPE_SLOT,   /* all its keys must be in one slot: one op */
    SCOPE_FANOUT, /* its keys are grouped by slot, one op each, replies put together (merge) */
    SCOPE_ALL,    /* every partition of the table: DBSIZE, KEYS, SCAN, RANDOMKEY, FLUSHDB */
};
enum command_merge { MERGE_NONE, MERGE_SUM, MERGE_OK, MERGE_BY_KEY /* MGET: an array in the order of the keys */ };
/* These are not stored, and have 64 bits. From bit 31 on, write one as UINT64_C(1) << n. */
enum command_flags {
    COMMAND_WRITE = 1,
    COMMAND_READONLY = 2,
    COMMAND_EVALUATE = 4, /* OP_EVALUATE */
    COMMAND_APART = 8,    /* takes requests of its own, so inside MULTI it is run beside the transaction */
    COMMAND_FAST = 16,
    COMMAND_ADMIN = 32,
    COMMAND_RANDOM = 64,       /* its builder uses command_op.random */
    COMMAND_BLOCKING = 128,    /* it may wait until there is something to answer (resp_block.c) */
    COMMAND_STREAM_KEYS = 256, /* its keys stand behind STREAMS, and before as many ids */
    COMMAND_KEY_COUNT = 2048,  /* its first argument says how many keys follow */
    COMMAND_NO_MULTI = 1024,   /* not allowed inside MULTI */
    COMMAND_GROWS = 4096,      /* a full table refuses it (Redis: denyoom) */
    COMMAND_NO_KEY = 8192,     /* a data command without one: ELSE, which is for the transaction that it is in */
    COMMAND_IN_PARTS = 512,    /* its op may answer that there is more to do: an array with a number, to be added up */
    COMMAND_KEY_COUNT_SECOND = 1 << 14, /* its second argument says how many keys follow; key_first may name one more */
    COMMAND_WHOLE_KEYS = 1 << 15,       /* it needs a table in which each key lies in one place */
    COMMAND_NO_SCRIPT = 1 << 16,        /* a script may not call it */
    COMMAND_NEEDS_CATALOG = 1 << 17,    /* it names no key, yet answers from the catalog */
    COMMAND_BARRIER = 1 << 18,          /* its handler runs only when no other command of the connection is pending */
    COMMAND_CONTAINER = 1 << 19,        /* its second argument names a sub-command */
    COMMAND_NOT_QUEUED = 1 << 20,       /* executed at once also inside MULTI */
    COMMAND_SUBSCRIBED = 1 << 21,       /* allowed on a RESP2 connection that has subscriptions */
    COMMAND_SECRET = 1 << 22,           /* its arguments may hold a password */
    COMMAND_PUBLISHES = 1 << 23,        /* it writes no key, yet CLIENT PAUSE WRITE and read-only scripts stop it */
    COMMAND_RUNS_SCRIPT = 1 << 24,
    COMMAND_OPTION_KEYS = 1 << 25, /* its options may name more keys */
    COMMAND_ALL_TABLES = 1 << 26,  /* it is for every database, not only the connection's */
    COMMAND_LISTS_KEYS = 1 << 27,  /* it lists or counts the keys of the table */
    COMMAND_HAS_THEN = 1 << 28,    /* another command may stand behind its THEN */
    COMMAND_SILENT = 1 << 29,      /* it does not become a program for the sake of keyspace events */
};

/* As COMMAND DOCS names it. It also gives the command its ACL category. */
enum command_group {
    GROUP_STRING,
    GROUP_BITMAP,
    GROUP_GENERIC,
    GROUP_HASH,
    GROUP_SET,
    GROUP_STREAM,
    GROUP_LOCK,
    GROUP_LIST,
    GROUP_SORTED_SET,
    GROUP_HYPERLOGLOG,
    GROUP_GEO,
    GROUP_JSON,
    GROUP_SCRIPTING,
    GROUP_PUBSUB,
    GROUP_TRANSACTIONS,
    GROUP_CLUSTER,
    GROUP_SERVER,
    GROUP_CONNECTION,
};

/* What the user needs privileges on. */
enum command_target {
    TARGET_CLUSTER,
    TARGET_CURRENT_TABLE,
    TARGET_NAMED_TABLE,
    TARGET_SELECTED_TABLE,
    TARGET_CHANNELS,
    TARGET_NOBODY, /* not even a login */
};

/* How the answers of the parts of a round-robin or salted key are put together (spread/resp_dealt.c). */
enum parts_merge {
    PARTS_REFUSED,
    PARTS_REFUSED_ANY_TYPE, /* a whole key of any type would take it */
    PARTS_REFUSED_EXPIRY,   /* it changes a time to live */
    /* All that follow are answered. */
    PARTS_SUM,     /* of numbers */
    PARTS_HIGHEST, /* number, of each key; then the sum: a key is there, or deleted, where one of its parts is */
    PARTS_LOWEST,  /* number: a consumer is new only if it is new to all parts */
    PARTS_OK,
    PARTS_TYPE,
    PARTS_BY_ID,   /* what begins with an id, in order */
    PARTS_PENDING, /* XPENDING without a range */
    PARTS_INFO,
    PARTS_READ,
    PARTS_GROUP,
    PARTS_CLAIM,     /* place after place */
    PARTS_COUNTER,   /* the sum of texts */
    PARTS_UNION,     /* of sets that have nothing in common */
    PARTS_BY_MEMBER, /* in the order of the arguments */
    PARTS_MEMBERS,   /* resp_dealt_set.c */
    PARTS_ADD,       /* resp_dealt_add.c */
};

struct command_parts {
    uint8_t merge; /* enum parts_merge */
    uint8_t ids;   /* not 0: from this argument on there are ids, or members, each for its own place */
    uint8_t of;    /* of which kind of table; 0: of all */
    bool one;      /* its plain form is one op on one part */
};

struct command_key_use {
    uint16_t first, others; /* enum key_flags. others: of the second key on; 0: the same */
    const char *notes;      /* NULL: none */
};

/* How a COMMAND_BLOCKING waits. The bodies of all its ops are the same. */
struct command_wait {
    bool asked;              /* it may */
    int64_t ms;              /* so long; 0: for ever */
    uint16_t prepare_opcode; /* not 0: a read before all else, of whose result `prepare` makes the body of the others */
    bool (*prepare)(struct buf *body, struct bytes result);
    uint16_t opcode;  /* a read that is nil while there is nothing, else an error that ends the command, or … */
    bool answers;     /* … its reply; if not that: the op may be tried again */
    uint32_t line;    /* not 0: of those who have the same number, one at a time is told that it may */
    bool in_turn;     /* it tries only when it is told to: who waits already comes first */
    uint8_t pop_type; /* not 0: it pops from a value of this type (resp_pop.c), and only `ms` and `pop_keys` count */
    size_t pop_keys;  /* how many of its op's keys it waits for */
};

/* A command that is no single op, but a function that runs ops in a transaction (resp_program.h). */
struct resp_program;
typedef enum status (*command_program_run)(struct resp_program *p, const struct bytes *argv, size_t argc,
                                           struct buf *out_result);

struct command_op {
    uint16_t opcode;
    uint64_t random;             /* set by the door for COMMAND_RANDOM: goes into the op */
    uint64_t value_max;          /* set by the door: the longest value that may come to be; 0: KV_STRING_MAX */
    struct partitioner by;       /* set by the door: of the connection's table */
    uint8_t database;            /* … and its number for SELECT */
    uint16_t slot;               /* … and in a round-robin table the slot that it is for */
    bool cluster;                /* … and whether it answers as Redis Cluster does */
    bool orders_hashes;          /* … and whether new hashes keep the order of their fields */
    bool pops_from_buckets;      /* … and whether SPOP may be KV_SPOP_BUCKETS */
    bool has_transactions;       /* … and, for COMMAND_BLOCKING, whether a program is as good as an op here */
    bool queued;                 /* … and whether it is in a MULTI */
    bool multi_master;           /* … and whether Paxos replicates the table, which has no COMMAND_WHOLE_KEYS */
    bool is_paged;               /* its program reads on where the op stops, so the op must be bounded */
    bool any_slots;              /* … and whether its keys may lie in several slots */
    bool apart;                  /* its keys lie in several slots, which its key specification may not show */
    bool takes_program;          /* … and whether the builder may set `program` */
    command_program_run program; /* not NULL: there is no op */
    struct command_wait wait;
    uint8_t flags;     /* enum op_flags; builders may set OP_READ or OP_EVALUATE (GETEX without options is a read) */
    struct buf *body;  /* append here */
    struct buf *error; /* on ST_INVALID: the error text, e.g. "ERR syntax error" */
};

struct resp_conn;
struct script;

struct command {
    const char *name; /* lower case; sub-commands as "client|setname" */
    int arity;        /* Redis's: counts the name; negative: at least */
    uint8_t scope, merge;
    uint64_t flags;                    /* enum command_flags */
    int key_first, key_last, key_step; /* Redis's key specification; 0: no keys */
    /* Parses arguments after the arity check. ST_OK, or ST_INVALID with the text. For SCOPE_FANOUT argv holds the name and
     * the group's keys (for MSET: pairs). */
    enum status (*build)(const struct bytes *argv, size_t argc, struct command_op *out);
    /* SCOPE_DOOR: its handler, and what it does in a script (NULL: it is not allowed there). */
    void (*run)(struct resp_conn *c, const struct bytes *argv, size_t argc);
    void (*in_script)(struct script *s, const struct command *command, const struct bytes *argv, size_t argc);
    uint8_t group; /* enum command_group */
    struct {
        uint8_t target, privileges; /* enum command_target, enum privilege */
    } grant;
    struct command_parts parts;
    struct command_key_use key_use;
    struct {
        uint32_t class; /* enum notify_class; 0: it makes none */
        const char *name;
    } event;
};

/* By name, case-insensitive; NULL: unknown. */
const struct command *command_find(struct bytes name);
bool command_each(size_t *at, const struct command **out);

/* The keys of a COMMAND_STREAM_KEYS: argv[first … last]. false: there are none, building it says what is wrong. */
bool command_stream_keys(const struct bytes *argv, size_t argc, size_t *out_first, size_t *out_last);

/* The data commands' rows, one array per file, ended by a row with name NULL. */
extern const struct command commands_string[], commands_bit[], commands_key[], commands_hash[], commands_set[],
    commands_stream[], commands_lock[], commands_list[], commands_zset[], commands_hyperloglog[], commands_geo[],
    commands_conditional[], commands_json[], commands_script[], commands_door[];

#endif
