/* op_table.h - the properties of each op.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   code that treats a class of ops alike asks this table, and does not compare opcodes. The rows are in op_list.h, where a
 *            value is written without its prefix.
 * Rules:     timestamps, keys, handover and most traits decide what a logged op does. They never change once it is released.
 * Threading: the table is constant. */
#ifndef CAIRN_MODEL_OP_TABLE_H
#define CAIRN_MODEL_OP_TABLE_H

#include "model/op.h"

/* What an op does to the size of its partition. A full disk admits the writes that do not add to it. */
enum op_effect {
    EFFECT_UNKNOWN, /* this build has no such op */
    EFFECT_READS,   /* it runs on views that take no writes */
    EFFECT_KEEPS, /* it adds no data: it ends a transaction, whose keys can't even be read until then, or sets a hold */
    EFFECT_SHRINKS,
    EFFECT_NOTES, /* it adds a little, on the way to freeing space: an expiry time, or who has taken an entry of a stream */
    EFFECT_GROWS,
    EFFECT_BY_BODY, /* its items or its sub-ops decide */
};

static inline enum op_effect op_effect_of_both(enum op_effect a, enum op_effect b)
{
    return a == EFFECT_UNKNOWN || b == EFFECT_UNKNOWN ? EFFECT_GROWS : MAX(a, b);
}

/* Where the body of a key-value op names its keys. From KEYS_IF_THEN on it has sub-ops. */
enum kv_keys {
    KEYS_NONE,
    KEYS_BODY,    /* the body is the key */
    KEYS_FIRST,   /* lp */
    KEYS_TWO,     /* lp, lp */
    KEYS_LIST,    /* varint count, lp … */
    KEYS_PAIRS,   /* varint count, lp key, lp value, … */
    KEYS_READ,    /* of streams: kv_build_stream.h */
    KEYS_RECORDS, /* kv_handover.h */
    KEYS_IF_THEN, /* its own, and those of the op in it */
    KEYS_MULTI,
    KEYS_EFFECT,
};

/* How many timestamps a write takes: one for each incarnation that it can make (op_timestamps). */
enum op_timestamps {
    TIMESTAMPS_ONE,
    TIMESTAMPS_TWO,     /* a stream's and its group's number; a long string's and that of a replica's own state */
    TIMESTAMPS_PAIRS,   /* one for each key and value */
    TIMESTAMPS_RECORDS, /* kv_handover.h */
    TIMESTAMPS_ITEMS,   /* kv_seal.h */
    TIMESTAMPS_SUB_OPS,
    TIMESTAMPS_PIECE, /* TXN_PIECE_INCARNATIONS */
};

/* Which rows of a key-value op are fetched before it is applied, beside the heads of its keys (op_reads). */
enum kv_prefetch {
    PREFETCH_HEADS,    /* no others */
    PREFETCH_FIELDS,   /* the fields or members that it names */
    PREFETCH_PIECES,   /* of a long string */
    PREFETCH_GARBAGE,  /* a garbage row and its elements */
    PREFETCH_SUMS,     /* the sums of a multi-master table that cover its keys */
    PREFETCH_REGISTER, /* these, and the head that they hang on */
    PREFETCH_TAKEN,    /* these, if the op has OP_PLACED */
    PREFETCH_STREAM,
    PREFETCH_SUB_OPS,
};

/* Whether a key-value write may be sent in one MULTI with its neighbours in a pipeline (kv_may_share). */
enum kv_shares { SHARES_NO, SHARES_YES, SHARES_BY_BODY };

/* When a transaction's op runs in a partition that hands its keys over, or takes them. */
enum txn_handover {
    TXN_HANDOVER_REFUSED,  /* never: what it writes would not be noted */
    TXN_HANDOVER_IDLE,     /* the same, but it also runs in a round-robin table */
    TXN_HANDOVER_SERVED,   /* while the partition serves transactions */
    TXN_HANDOVER_READABLE, /* while it serves anything */
    TXN_HANDOVER_ALWAYS,   /* it finishes what has begun, whatever else happens to the partition */
};

/* What sets a few ops apart. */
enum op_traits {
    OP_OWN_ENTRY = 1 << 0, /* it may write or delete much more than its body says (op_grows) */

    /* Key-value ops. */
    OP_MANY_VALUES = 1 << 1,     /* a write that can answer with more than one value (kv_limit_answer) */
    OP_ENDS_WITH_TIME = 1 << 2,  /* its timestamp has to be above the last eight bytes of its body (op_above) */
    OP_PASSES_SEALS = 1 << 3,    /* it moves a sealed key, or lists its changes, which tell that it is salted */
    OP_CLEANS = 1 << 4,          /* what it removes is not visible any more, at any time that may be asked for */
    OP_HANDS_OVER = 1 << 5,      /* it is a step of a handover (kv_handover.h) */
    OP_EXPIRES_KEYS = 1 << 6,    /* it finds or deletes expired keys */
    OP_READS_ALL_KEYS = 1 << 7,  /* any intent in the partition is in its way */
    OP_FINDS_KEYS = 1 << 8,      /* a write that finds its keys as it goes, and is checked against intents afterwards */
    OP_NEEDS_LEADER = 1 << 9,    /* a leader counts how long locks are held */
    OP_DELETES_WHOLE = 1 << 10,  /* if its key is gone afterwards, it deleted the key, and not a last element */
    OP_ADDS_CONSUMER = 1 << 11,  /* it may add a consumer to a stream's group on the way */
    OP_SETS_DEADLINES = 1 << 12, /* of a hash's fields */

    /* Ops of transactions. */
    OP_USES_LOCKS = 1 << 13,    /* it acts on the leader's table of locks */
    OP_HAS_ITEMS = 1 << 14,     /* txn_items_of finds them */
    OP_APPLIES_PIECE = 1 << 15, /* it writes a transaction's keys, and its locks end with it */
    OP_MAY_BE_BULK = 1 << 16,   /* with TXN_FLAG_BULK it has an entry of its own */
    OP_AFTER_DROP = 1 << 18,    /* it also runs in a dropped table that is kept (catalog_dropped.h) */

    /* Ops of the catalog. */
    OP_BEFORE_INIT = 1 << 17, /* it runs in a cluster that is not initialised */
};

/* A column that an op's model does not have is 0. */
struct op_row {
    uint32_t traits;    /* enum op_traits */
    uint8_t effect;     /* enum op_effect */
    uint8_t timestamps; /* enum op_timestamps */
    uint8_t keys;       /* enum kv_keys */
    uint8_t prefetch;   /* enum kv_prefetch */
    uint8_t shares;     /* enum kv_shares */
    uint8_t handover;   /* enum txn_handover */
};

#define OPCODE_END 0x0400u /* above the opcodes of all models */
extern const struct op_row op_table[OPCODE_END];

/* The row of an unknown opcode is all 0. */
static inline const struct op_row *op_row(uint16_t opcode) { return &op_table[opcode < OPCODE_END ? opcode : 0]; }
static inline bool op_has(uint16_t opcode, uint32_t any_of_traits)
{
    return (op_row(opcode)->traits & any_of_traits) != 0;
}
static inline bool op_writes(uint16_t opcode) { return op_row(opcode)->effect > EFFECT_READS; }

#endif
