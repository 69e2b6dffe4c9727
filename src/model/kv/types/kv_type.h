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

extern const struct kv_value_type kv_list_type, kv_zset_type, kv_json_type;

const struct kv_value_type *kv_type_of(uint8_t type); /* NULL: KV_NONE, or no type of this build */

/* About what the rows of a key take; kv_open has opened it. Of a large collection some elements are taken to be typical. */
enum status kv_key_bytes(struct kv_run *run, struct kv_key *k, uint64_t *out);

/* Deletes a piece of k that kv_put_piece has written (kv_long.c). */
void kv_delete_piece(struct kv_run *run, const struct kv_key *k, uint64_t piece);

/* Takes a list (varint count, lp …) off the body, and returns a reader that stands at its first item. */
struct reader kv_take_list(struct reader *body, uint64_t *out_count);

#endif
