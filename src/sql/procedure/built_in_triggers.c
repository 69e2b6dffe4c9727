/* built_in_triggers.c - the trigger functions that PostgreSQL has built in.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/search/text_search.h"
#include "sql/procedure/frame_internal.h"

enum { OID_TSVECTOR_UPDATE = 3752 };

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

/* The position of the column that an argument names, which must have this type or be text like it. -1 with an error. */
static int named_column(struct sql_context *context, const struct trigger_call *call, size_t argument, uint32_t type)
{
    const char *name = call->trigger->arguments[argument];
    int position = relation_find_column(call->table, name);
    uint32_t found = position >= 0 ? call->table->columns[position].type : TYPE_NONE;
    if (found == type || (type == TYPE_TEXT && (found == TYPE_VARCHAR || found == TYPE_CITEXT))) return position;
    if (position < 0) sql_error_set(context->error, "42703", "column \"%s\" does not exist", name);
    else
        sql_error_set(context->error, "42804", "column \"%s\" is not of type %s", name, type_format(context, type, -1));
    return -1;
}

static bool find_configuration(struct sql_context *context, const struct trigger_call *call, struct value *out)
{
    const char *name = call->trigger->arguments[1];
    if (call->trigger->routine_oid == OID_TSVECTOR_UPDATE) {
        if (strchr(name, '.') == NULL)
            return sql_fail(context->error, "22023", "text search configuration name \"%s\" must be schema-qualified",
                            name);
        return value_from_text(context, TYPE_REGCONFIG, -1, bytes_str(name), out);
    }
    int position = named_column(context, call, 1, TYPE_REGCONFIG);
    if (position < 0) return false;
    *out = call->new_row[position];
    return !out->null || sql_fail(context->error, "22004", "configuration column \"%s\" must not be null", name);
}

/* The arguments are the tsvector's column, the configuration or its column, and the columns of text. */
static bool update_tsvector(struct sql_context *context, const struct trigger_call *call, struct value **row)
{
    if (call->trigger->argument_count < 3)
        return sql_fail(context->error, "XX000", "tsvector_update_trigger needs two columns and a configuration");
    struct value oid;
    int target = named_column(context, call, 0, TYPE_TSVECTOR);
    if (target < 0 || !find_configuration(context, call, &oid)) return false;
    size_t count = call->trigger->argument_count - 2;
    struct value *texts = ARENA_ARRAY(context->arena, struct value, count);
    bool changed = call->old_row == NULL;
    for (size_t i = 0; i < count; i++) {
        int source = named_column(context, call, i + 2, TYPE_TEXT);
        if (source < 0) return false;
        texts[i] = call->new_row[source];
        changed = changed ||
                  (call->assigned != NULL ? call->assigned[source]
                                          : value_compare_as(REPR_BYTES, call->old_row[source], texts[i]) != 0);
    }
    return !changed || tsvector_of_texts(context, oid, texts, count, &(*row)[target]);
}

static const struct built_in_trigger {
    uint32_t oid;
    const char *name;
    bool (*run)(struct sql_context *context, const struct trigger_call *call,
                struct value **row); /* changes the new row */
} built_ins[] = {
    {1291, "suppress_redundant_updates_trigger", suppress_redundant},
    {OID_TSVECTOR_UPDATE, "tsvector_update_trigger", update_tsvector},
    {OID_TSVECTOR_UPDATE + 1, "tsvector_update_trigger_column", update_tsvector},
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
