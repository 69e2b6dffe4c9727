/* kv_type.h - the table of value types: all that the rest of the model needs to know about a type.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a new collection type is one file that fills in a struct kv_value_type, and one line in kv_type.c. Its head holds an
 *            incarnation and a count, and its contents are element rows, so expiry, DEL, RENAME, COPY, history, splits and
 *            repartitioning work on it without knowing it.
 * Threading: the table is constant. */
#ifndef CAIRN_MODEL_KV_TYPE_H
#define CAIRN_MODEL_KV_TYPE_H

#include "model/kv/kv_build_types.h"
#include "model/kv/kv_internal.h"

/* Where a body names its keys. */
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

struct kv_row_op {
    enum status (*run)(struct kv_run *run); /* NULL: evaluated by the leader, never applied */
    bool read;                              /* runs on views that take no writes */
    uint8_t keys;                           /* enum kv_keys */
};

struct kv_value_type {
    const char *name; /* as TYPE answers it */
    bool counted;     /* its head is an incarnation and a count, and nothing else */
    bool never_empty; /* the key is deleted with its last element */
    /* As OBJECT ENCODING names it. NULL: it is a string. */
    enum status (*encoding)(struct kv_run *run, struct kv_key *k, const char **out);
    /* Appends its members as bulks, in their order if they have one. NULL: SORT does not take it. */
    enum status (*members)(struct kv_run *run, struct kv_key *k, struct buf *out);
    /* About what one element takes. NULL: each is a row. */
    enum status (*element_bytes)(struct kv_run *run, struct kv_key *k, uint64_t *out);
    /* Reads all of it and says how many element rows it must have. ST_CORRUPT: they do not fit together. May be NULL. */
    enum status (*check)(struct kv_run *run, struct kv_key *k, uint64_t *out_rows);
};

/* Ops with consecutive opcodes that one file implements. */
struct kv_op_family {
    uint16_t first, count;
    const struct kv_row_op *ops;
};

extern const struct kv_value_type kv_list_type, kv_zset_type;
extern const struct kv_op_family kv_list_ops, kv_zset_ops, kv_zset_combine_ops, kv_hyperloglog_ops, kv_evict_ops,
    kv_hash_expiry_ops;

const struct kv_value_type *kv_type_of(uint8_t type); /* NULL: KV_NONE, or no type of this build */
const struct kv_row_op *kv_type_op(uint16_t opcode);  /* NULL: no family has it */

/* About what the rows of a key take; kv_open has opened it. Of a large collection some elements are taken to be typical. */
enum status kv_key_bytes(struct kv_run *run, struct kv_key *k, uint64_t *out);

/* Takes a list (varint count, lp …) off the body, and returns a reader that stands at its first item. */
struct reader kv_take_list(struct reader *body, uint64_t *out_count);

#endif
