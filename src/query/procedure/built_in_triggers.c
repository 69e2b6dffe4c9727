/* built_in_triggers.c - the trigger functions that PostgreSQL has built in.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/procedure/frame_internal.h"

static bool suppress_redundant(struct sql_context *context, const struct trigger_call *call, struct value **row)
{
    struct buf before = {0}, after = {0};
    if (call->event != TRIGGER_UPDATE)
        return sql_fail(context->error, "39P01", "suppress_redundant_updates_trigger: must be called on update");
    for (size_t i = 0; i < call->table->column_count; i++) {
        if (call->table->columns[i].generated_sql != NULL) continue;
        value_encode(call->table->columns[i].type, call->old_row[i], &before);
        value_encode(call->table->columns[i].type, call->new_row[i], &after);
    }
    if (bytes_equal(buf_view(&before), buf_view(&after))) *row = NULL;
    buf_deinit(&before);
    buf_deinit(&after);
    return true;
}

static const struct built_in_trigger {
    uint32_t oid;
    const char *name;
    bool (*run)(struct sql_context *context, const struct trigger_call *call, struct value **row); /* changes the new row */
} built_ins[] = {
    {1291, "suppress_redundant_updates_trigger", suppress_redundant},
};

static const struct built_in_trigger *built_in_of(uint32_t oid)
{
    for (size_t i = 0; i < ARRAY_COUNT(built_ins); i++)
        if (built_ins[i].oid == oid) return &built_ins[i];
    return NULL;
}

uint32_t built_in_trigger_named(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(built_ins); i++)
        if (strcmp(built_ins[i].name, name) == 0) return built_ins[i].oid;
    return 0;
}

const char *built_in_trigger_name(uint32_t oid) { return built_in_of(oid) != NULL ? built_in_of(oid)->name : NULL; }

bool built_in_trigger_fire(struct sql_txn *txn, const struct trigger_call *call, struct arena *arena,
                           struct value **out_row, struct sql_error *err)
{
    const struct built_in_trigger *built_in = built_in_of(call->trigger->routine_oid);
    ASSERT(built_in != NULL);
    if ((call->trigger->type & TRIGGER_BEFORE) == 0 || call->new_row == NULL)
        return sql_fail(err, "39P01", "%s: must be called before the insert or update of each row", built_in->name);
    struct sql_context context = sql_txn_local_context(txn, arena, err);
    *out_row = arena_copy(arena, call->new_row, call->table->column_count * sizeof **out_row);
    return built_in->run(&context, call, out_row);
}
