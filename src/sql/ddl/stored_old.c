/* stored_old.c - resolves the stored SQL of objects whose text is not marked as resolved.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Cluster versions 1 and 2 stored text that each reader bound with its own search_path and time zone. Such text is
 * resolved in memory whenever a shard loads the object, so this needs no write, and a restored backup is no special case.
 * All shards get the same result, because nothing of the loading session is used: the zone is UTC, and the path is the
 * object's schema and then public. DDL that could change the result first stores it (views_save_resolved).
 *
 * A continuous view keeps the zone of its creation.
 *
 * - Text that can't be bound is kept, and fails when it is used. So is a view over files, because loading the schema
 *   reads no files.
 * - A default, check or view with a literal such as `'now'` is kept, and goes on following the clock.
 * - An index whose text depends on the zone or the clock, or can't be bound, becomes not valid: writers keep it up, and
 *   no query reads it until REINDEX has rebuilt it. */
#include "scalar/value/datetime.h"
#include "sql/ddl/ddl_internal.h"

struct resolver {
    struct relation *object;
    struct sql_context context;
    struct sql_error error;
    bool complete;    /* every text so far was resolved */
    bool interrupted; /* the loading statement was cancelled */
};

static const char *resolve_at(struct resolver *resolver, const char *text, const struct row_expression_options *options,
                              int64_t now_us)
{
    struct arena *arena = resolver->context.arena;
    struct builder builder;
    PgQuery__ParseResult *parsed;
    PgQuery__Node *node;
    builder_init(&builder, &resolver->context, arena, &resolver->error);
    builder.context.transaction_time_us = builder.context.statement_time_us = now_us;
    bool ok = options != NULL ? sql_parse_expression(text, arena, &node, &resolver->error) &&
                                    bind_resolve_expression(&builder, node, options, &text)
                              : sql_parse(bytes_str(text), arena, &parsed, &resolver->error) &&
                                    bind_resolve_query(&builder, parsed->stmts[0]->stmt,
                                                       &(struct resolve_options){.no_files = true}, &text);
    resolver->interrupted = resolver->interrupted || (!ok && strncmp(resolver->error.sqlstate, "57", 2) == 0);
    return ok ? text : NULL;
}

/* `options` is NULL for a query. With `keeps_clock`, a text with a literal such as 'now' stays as it is: a default or a
 * view that has followed the clock so far must not stop at an arbitrary time. */
static bool resolve(struct resolver *resolver, const char **text, const struct row_expression_options *options,
                    bool keeps_clock)
{
    if (*text == NULL) return true;
    int64_t now_us = resolver->context.transaction_time_us;
    const char *resolved = resolve_at(resolver, *text, options, now_us);
    /* Binding it again also shows that the text is not nested too deeply to be read. */
    if (resolved != NULL && resolve_at(resolver, resolved, options, now_us) == NULL) resolved = NULL;
    const char *later = resolved != NULL && keeps_clock
                            ? resolve_at(resolver, *text, options, now_us + DAY_US + HOUR_US)
                            : resolved;
    if (later == NULL || strcmp(later, resolved) != 0) return resolver->complete = false;
    if (strcmp(*text, resolved) == 0) return true;
    resolver->object->cache->view_unsaved = resolver->object->cache->view_unsaved || options == NULL;
    *text = object_text(resolver->object, resolved);
    return true;
}

/* Returns false if sessions may have disagreed on the expression's value, and so on the index's entries. */
static bool resolve_for_index(struct resolver *resolver, const char **text, struct row_expression_options options)
{
    if (*text == NULL) return true;
    struct builder builder;
    PgQuery__Node *node;
    const char *name;
    builder_init(&builder, &resolver->context, resolver->context.arena, &resolver->error);
    struct expr *expr = sql_parse_expression(*text, builder.arena, &node, &resolver->error)
                            ? bind_row_expression(&builder, node, &options, &name)
                            : NULL;
    const struct time_zone *zone = resolver->context.time_zone, another = {.offset_s = zone->offset_s + 3600};
    resolver->context.time_zone = &another;
    const char *elsewhere = resolve_at(resolver, *text, &options, resolver->context.transaction_time_us);
    resolver->context.time_zone = zone;
    return resolve(resolver, text, &options, false) && elsewhere != NULL && strcmp(elsewhere, *text) == 0 &&
           expr != NULL && (expr_simplify(&builder, expr)->flags & (EXPR_LATE | EXPR_STABLE | EXPR_VOLATILE)) == 0;
}

static void resolve_texts(struct resolver *resolver)
{
    struct relation *object = resolver->object;
    const struct row_expression_options condition = {object, "conditions", TYPE_BOOL, -1, NULL};
    for (size_t i = 0; i < object->column_count; i++) {
        struct column *column = &object->columns[i];
        struct row_expression_options options = {object, "columns", column->type, column->typmod, column->name};
        resolve(resolver, &column->generated_sql, &options, false);
        options.relation = NULL;
        resolve(resolver, &column->default_sql, &options, true);
    }
    for (size_t i = 0; i < object->constraint_count; i++)
        resolve(resolver, &object->constraints[i].check_sql, &condition, true);
    for (size_t i = 0; i < object->index_count; i++) {
        struct index *index = &object->indexes[i];
        if (!resolve_for_index(resolver, &index->predicate_sql, condition)) index->valid = false;
        for (size_t k = 0; k < index->key_count; k++)
            if (!resolve_for_index(resolver, &index->keys[k].expression_sql,
                                   (struct row_expression_options){object, "index expressions"}))
                index->valid = false;
    }
    resolve(resolver, &object->view_sql, NULL, true);
}

static bool resolve_object(struct sql_txn *txn, struct relation *object, struct sql_error *err)
{
    struct arena arena = {0};
    struct resolver resolver = {object, .complete = true};
    struct sql_settings *settings = arena_copy(&arena, txn->names.settings, sizeof *settings);
    const struct sql_settings *own_settings = txn->names.settings;
    struct buf path = {0};
    const char *schema = schema_namespace_name(&txn->names, object->namespace_oid);
    sql_quote_identifier(bytes_str(schema != NULL ? schema : "public"), &path);
    settings->search_path = arena_printf(&arena, "%.*s, public", (int)path.n, (const char *)path.p);
    buf_deinit(&path);

    /* A continuous view has always computed in the zone, and at the time, of its creation. */
    const struct continuous_options *continuous = &object->continuous;
    struct time_zone zone = {.offset_s = continuous->zone_offset_s};
    if (continuous->zone_name != NULL) time_zone_find(bytes_str(continuous->zone_name), &zone);
    resolver.context = sql_txn_local_context(txn, &arena, &resolver.error);
    resolver.context.time_zone = &zone;
    resolver.context.extra_float_digits = 1;
    resolver.context.style = (struct text_style){0};
    resolver.context.transaction_time_us = (int64_t)(hlc_ms(object->version) * 1000) - SQL_EPOCH_UNIX_US;

    txn->names.settings = settings;
    resolve_texts(&resolver);
    txn->names.settings = own_settings;
    arena_deinit(&arena);
    object->sql_resolved = resolver.complete;
    if (resolver.interrupted) return sql_fail(err, "57014", "canceling statement while it loaded the schema");
    return true;
}

bool ddl_resolve_old_object(struct sql_txn *txn, struct schema_view *view, struct relation *object,
                            struct sql_error *err)
{
    struct sql_names own = txn->names;
    struct relation *stored = object_copy(object); /* stands in for it, since its links change with its texts */
    stored->version = object->version;
    schema_view_set(view, object->oid, stored);
    txn->names.view = view;
    txn->names.temporary_namespace = 0;
    txn->names.lookups = NULL;
    bool ok = resolve_object(txn, object, err);
    txn->names = own;
    schema_view_set(view, object->oid, object);
    object_unref(stored);
    return ok;
}

bool views_save_resolved(struct ddl *ddl, uint32_t used_oid)
{
    size_t count;
    uint32_t link = used_oid != 0 ? link_of_id(LINK_USES, used_oid) : link_of_id(LINK_UNSAVED, 0);
    const struct relation *const *objects = schema_linked(&ddl->txn->names, ddl->arena, link, &count);
    for (size_t i = 0; i < count; i++) {
        if (!objects[i]->cache->view_unsaved || (used_oid != 0 && !view_names(objects[i], used_oid))) continue;
        struct relation *view = ddl_edit(ddl, objects[i]->oid);
        if (view == NULL || !ddl_store(ddl, view)) return false;
    }
    return true;
}
