/* command.h - the table of Redis commands: arity, keys, and how a data command becomes an op.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    one row per command. cmd_string.c, cmd_bit.c, cmd_key.c, cmd_hash.c, cmd_set.c, cmd_stream.c, cmd_lock.c have the data
 *             commands (build),
 *             the door's own files the rest (handled where `build` is NULL).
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
    COMMAND_VERSION_2 = 1 << 15,        /* it needs cluster version 2, and a table whose keys lie in one place */
    COMMAND_NO_SCRIPT = 1 << 16,        /* a script may not call it */
    COMMAND_NEEDS_CATALOG = 1 << 17,    /* it names no key, yet answers from the catalog */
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
    bool first_version;          /* … and whether the cluster is still at version 1 */
    bool third_version;          /* … or has reached version 3 */
    bool has_transactions;       /* … and, for COMMAND_BLOCKING, whether a program is as good as an op here */
    bool queued;                 /* … and whether it is in a MULTI */
    bool version_1_only;         /* … and whether commands with COMMAND_VERSION_2 can't be used */
    bool any_slots;              /* … and whether its keys may lie in several slots */
    bool apart;                  /* its keys lie in several slots, which its key specification may not show */
    bool takes_program;          /* … and whether the builder may set `program` */
    command_program_run program; /* not NULL: there is no op */
    struct command_wait wait;
    uint8_t flags;     /* enum op_flags; builders may set OP_READ or OP_EVALUATE (GETEX without options is a read) */
    struct buf *body;  /* append here */
    struct buf *error; /* on ST_INVALID: the error text, e.g. "ERR syntax error" */
};

struct command {
    const char *name; /* lower case; sub-commands as "client|setname" */
    int arity;        /* Redis's: counts the name; negative: at least */
    uint8_t scope, merge;
    uint32_t flags;
    int key_first, key_last, key_step; /* Redis's key specification; 0: no keys */
    /* Parses arguments after the arity check. ST_OK, or ST_INVALID with the text. For SCOPE_FANOUT argv holds the name and
     * the group's keys (for MSET: pairs). */
    enum status (*build)(const struct bytes *argv, size_t argc, struct command_op *out);
};

/* By name, case-insensitive; NULL: unknown. */
const struct command *command_find(struct bytes name);
bool command_each(size_t *at, const struct command **out);

/* The keys of a COMMAND_STREAM_KEYS: argv[first … last]. false: there are none, building it says what is wrong. */
bool command_stream_keys(const struct bytes *argv, size_t argc, size_t *out_first, size_t *out_last);

/* The data commands' rows, one array per file, ended by a row with name NULL. */
extern const struct command commands_string[], commands_bit[], commands_key[], commands_hash[], commands_set[],
    commands_stream[], commands_lock[], commands_list[], commands_zset[], commands_hyperloglog[], commands_geo[],
    commands_script[], commands_door[];
bool command_in(const struct command *array, const struct command *command);

#endif
