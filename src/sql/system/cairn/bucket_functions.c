/* bucket_functions.c - the administrator's functions for outside buckets. None shows a secret.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/cairn/bucket_functions.h"

#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/txn.h"
#include "sql/files/outside.h"

bool register_bucket(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    const char *texts[5] = {0};
    for (size_t i = 0; i < call->argument_count; i++) texts[i] = arena_string(context->arena, value_view(args[i]));
    if (!outside_bucket_write(context->txn, (struct outside_bucket){texts[0], texts[1], texts[2], texts[3], texts[4]},
                              context->error))
        return false;
    *out = value_string("");
    return true;
}

const struct function_column registered_bucket_columns[] = {
    {"name", TYPE_TEXT}, {"endpoint", TYPE_TEXT}, {"region", TYPE_TEXT}, {"access_key", TYPE_TEXT}, {0}};

struct bucket_list {
    struct outside_bucket *buckets;
    size_t count;
};

bool registered_buckets_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct sql_context *context = call->context;
    struct bucket_list *list = state->data;
    if (list == NULL) {
        list = state->data = ARENA_NEW(call->state_arena, struct bucket_list);
        if (!privileges_check_cluster(context->txn, MAY_ADMINISTER, context->error) ||
            !outside_buckets_read(&context->txn->runtime, call->state_arena, &list->buckets, &list->count,
                                  context->error))
            return false;
    }
    state->done = (size_t)state->position == list->count;
    if (state->done) return true;
    const struct outside_bucket *bucket = &list->buckets[state->position++];
    row[0] = value_string(bucket->name);
    row[1] = value_string(bucket->endpoint);
    row[2] = value_string(bucket->region);
    row[3] = value_string(bucket->key);
    return true;
}
