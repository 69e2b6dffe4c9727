/* models_internal.h - what the files of this folder share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_MODELS_MODELS_INTERNAL_H
#define CAIRN_SQL_MODELS_MODELS_INTERNAL_H

#include "scalar/func/support.h"
#include "sql/catalog/txn/txn.h"

/* A call that has passed the common checks. */
struct model_call {
    struct sql_txn *txn;
    struct sql_context context; /* its arena ends with the call */
    struct sql_error *err;
    const uint32_t *types;
    struct value args[FUNCTION_PARAMETERS_MAX]; /* NULL where they were left out */
    struct value result;
    size_t argument_count;
};

static inline bool model_flag(const struct model_call *call, size_t position)
{
    return !call->args[position].null && call->args[position].i != 0;
}
/* A bytea as it is, and any other value as its text. For NULL, out->p is NULL. */
bool model_bytes(struct model_call *call, size_t position, struct bytes *out);
/* The names and values of a jsonb object, in turn. Values are as ->> gives them. `what` names the argument in errors. */
bool model_pairs(struct model_call *call, size_t position, const char *what, struct bytes **out,
                 size_t *out_pair_count);
/* As sql_txn_ok, where ST_NOT_FOUND is about the object that the call names. */
bool model_ok(struct model_call *call, enum status st);
struct arena_budget *model_budget(const struct model_call *call); /* or NULL */

bool model_create_topic(struct model_call *call);
bool model_produce(struct model_call *call);
bool model_committed_offset(struct model_call *call);
bool model_commit_offset(struct model_call *call);
bool model_get_key(struct model_call *call);
bool model_get_key_bytes(struct model_call *call);
bool model_set_key(struct model_call *call);
bool model_delete_key(struct model_call *call);
bool model_add_to_list(struct model_call *call);
bool model_add_to_stream(struct model_call *call);
bool model_insert_document(struct model_call *call);
bool model_update_document(struct model_call *call);
bool model_delete_document(struct model_call *call);
bool model_put_file(struct model_call *call);
bool model_delete_file(struct model_call *call);

#endif
