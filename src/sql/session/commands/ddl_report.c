/* ddl_report.c - what a statement has created, altered and dropped, as event triggers are told.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/commands/ddl_report.h"

#include <ctype.h>

#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/txn/txn.h"

#define NODE(kind)        PG_QUERY__NODE__NODE_##kind
#define OBJECT_TYPE(kind) PG_QUERY__OBJECT_TYPE__OBJECT_##kind

/* One definition, before the statement and after it. */
struct difference {
    const struct relation *old, *new;
    struct object_parts old_parts, new_parts;
    bool is_named;
};

struct differences {
    struct difference *items;
    size_t count;
};

static void append(struct ddl_report *r, struct reported_list *list, struct reported_object entry)
{
    list->items = arena_grow(r->context.arena, list->items, list->count, sizeof entry);
    list->items[list->count++] = entry;
}

static void add_command(struct ddl_report *r, struct object_part part, const char *tag)
{
    if (part.kind == PART_TRIGGER || strcmp(part.type, "policy") == 0) part.schema = NULL;
    append(r, &r->commands, (struct reported_object){part, tag});
}

static const char *in_capitals(struct ddl_report *r, const char *verb, const char *type)
{
    char *tag = arena_strdup(r->context.arena, arena_printf(r->context.arena, "%s%s", verb, type));
    for (char *c = tag; *c != 0; c++) *c = (char)toupper((unsigned char)*c);
    return tag;
}

/* ---- what a statement names ---- */

struct target {
    enum part_kind kind;
    const char *name; /* NULL: any */
    const char *type; /* likewise */
};

static const char *last_name(const PgQuery__Node *node)
{
    if (node == NULL) return NULL;
    if (node->node_case == NODE(LIST)) return last_name(node->list->items[node->list->n_items - 1]);
    return node->node_case == NODE(STRING) ? node->string->sval : NULL;
}

static struct target target_of_type(PgQuery__ObjectType type, const char *name)
{
    switch (type) {
    case OBJECT_TYPE(COLUMN):
    case OBJECT_TYPE(ATTRIBUTE): return (struct target){PART_COLUMN, name};
    case OBJECT_TYPE(TABCONSTRAINT):
    case OBJECT_TYPE(DOMCONSTRAINT): return (struct target){PART_CONSTRAINT, name};
    case OBJECT_TYPE(INDEX): return (struct target){PART_INDEX, name};
    case OBJECT_TYPE(TRIGGER): return (struct target){PART_TRIGGER, name};
    case OBJECT_TYPE(STATISTIC_EXT): return (struct target){PART_STATISTICS, name};
    case OBJECT_TYPE(POLICY): return (struct target){PART_WHOLE, name, "policy"};
    default: return (struct target){PART_WHOLE, name};
    }
}

static struct target target_of(const PgQuery__Node *node)
{
    switch (node->node_case) {
    case NODE(RENAME_STMT): return target_of_type(node->rename_stmt->rename_type, node->rename_stmt->newname);
    case NODE(COMMENT_STMT): return target_of_type(node->comment_stmt->objtype, last_name(node->comment_stmt->object));
    case NODE(CREATE_TRIG_STMT): return (struct target){PART_TRIGGER, node->create_trig_stmt->trigname};
    case NODE(ALTER_OWNER_STMT):
        return target_of_type(node->alter_owner_stmt->object_type, last_name(node->alter_owner_stmt->object));
    case NODE(ALTER_OBJECT_SCHEMA_STMT):
        return target_of_type(node->alter_object_schema_stmt->object_type,
                              last_name(node->alter_object_schema_stmt->object));
    case NODE(ALTER_STATS_STMT):
        return (struct target){PART_STATISTICS,
                               last_name(node->alter_stats_stmt->defnames[node->alter_stats_stmt->n_defnames - 1])};
    case NODE(ALTER_POLICY_STMT): return (struct target){.type = "policy"};
    case NODE(ALTER_PUBLICATION_STMT): return (struct target){.type = "publication"};
    case NODE(ALTER_TABLE_STMT):
        if (node->alter_table_stmt->objtype == OBJECT_TYPE(TYPE)) return (struct target){PART_TYPE};
        return target_of_type(node->alter_table_stmt->objtype, node->alter_table_stmt->relation->relname);
    default: return (struct target){PART_WHOLE};
    }
}

static bool is_target(const struct object_part *part, struct target target)
{
    return part->kind == target.kind && (target.name == NULL || strcmp(part->name, target.name) == 0) &&
           (target.type == NULL || strcmp(part->type, target.type) == 0);
}

static bool add_target(struct ddl_report *r, struct differences all, struct target target)
{
    for (size_t i = 0; i < all.count; i++) {
        for (size_t k = 0; k < all.items[i].new_parts.count; k++) {
            if (!is_target(&all.items[i].new_parts.items[k], target)) continue;
            add_command(r, all.items[i].new_parts.items[k], r->tag);
            return true;
        }
    }
    return false;
}

/* ---- commands ---- */

static void add_new_parts(struct ddl_report *r, const struct difference *d, enum part_kind kind, const char *tag)
{
    for (size_t i = 0; i < d->new_parts.count; i++)
        if (d->new_parts.items[i].kind == kind && !object_parts_have(d->old_parts, &d->new_parts.items[i]))
            add_command(r, d->new_parts.items[i], tag);
}

static bool is_of_column(const struct ddl_report *r, const struct relation *object)
{
    return object != NULL && object->sequence.owner_oid != 0 && r->statement->node_case != NODE(CREATE_SEQ_STMT);
}

static void add_sequences_of_columns(struct ddl_report *r, struct differences all, const char *tag)
{
    for (size_t i = 0; i < all.count; i++)
        if (is_of_column(r, all.items[i].new)) add_new_parts(r, &all.items[i], PART_WHOLE, tag);
}

/* PostgreSQL makes a table's indexes and foreign keys by commands of their own, unless a partition inherits them. */
static void add_created(struct ddl_report *r, const struct difference *d)
{
    if (d->old != NULL || d->new_parts.count == 0 || is_of_column(r, d->new) || d->new->part_of != 0) return;
    struct object_part whole = d->new_parts.items[0];
    add_command(r, whole,
                r->statement->node_case == NODE(CREATE_SCHEMA_STMT) ? in_capitals(r, "CREATE ", whole.type) : r->tag);
    if (partition_parent_oid(d->new) != 0) return;
    add_new_parts(r, d, PART_INDEX, "CREATE INDEX");
    add_new_parts(r, d, PART_TRIGGER, "CREATE TRIGGER");
    add_new_parts(r, d, PART_STATISTICS, "CREATE STATISTICS");
    bool has_foreign_key = false;
    for (size_t i = 0; i < d->new_parts.count; i++)
        has_foreign_key |= d->new_parts.items[i].constraint == CONSTRAINT_FOREIGN;
    if (has_foreign_key) add_command(r, whole, "ALTER TABLE");
}

static void add_grant(struct ddl_report *r, PgQuery__ObjectType type, const char *ending)
{
    const char *word = protobuf_c_enum_descriptor_get_value(&pg_query__object_type__descriptor, (int)type)->name;
    word = type == OBJECT_TYPE(LARGEOBJECT) ? "LARGE OBJECT" : word + strlen("OBJECT_");
    add_command(r, (struct object_part){.type = in_capitals(r, word, ending)}, r->tag);
}

static void add_commands(struct ddl_report *r, struct differences all)
{
    const PgQuery__Node *node = r->statement;
    switch (node->node_case) {
    case NODE(DROP_STMT):
    case NODE(DROP_OWNED_STMT): return;
    case NODE(GRANT_STMT): add_grant(r, node->grant_stmt->objtype, ""); return;
    case NODE(ALTER_DEFAULT_PRIVILEGES_STMT):
        add_grant(r, node->alter_default_privileges_stmt->action->objtype, "S");
        return;
    case NODE(INDEX_STMT):
        if (all.count != 0) add_new_parts(r, &all.items[0], PART_INDEX, r->tag);
        return;
    case NODE(CREATE_STATS_STMT):
        if (all.count != 0) add_new_parts(r, &all.items[0], PART_STATISTICS, r->tag);
        return;
    default: break;
    }
    bool creates = strncmp(r->tag, "CREATE ", strlen("CREATE ")) == 0 || node->node_case == NODE(SELECT_STMT);
    bool may_replace = node->node_case == NODE(VIEW_STMT) || node->node_case == NODE(CREATE_FUNCTION_STMT) ||
                       node->node_case == NODE(CREATE_TRIG_STMT) || node->node_case == NODE(DEFINE_STMT);
    bool changes_members = node->node_case == NODE(ALTER_PUBLICATION_STMT) &&
                           node->alter_publication_stmt->n_options == 0;
    add_sequences_of_columns(r, all, "CREATE SEQUENCE");
    for (size_t i = 0; i < all.count; i++) {
        if (creates) add_created(r, &all.items[i]);
        if (changes_members) add_new_parts(r, &all.items[i], PART_MEMBER, r->tag);
    }
    struct target target = target_of(node);
    if ((creates ? may_replace && r->commands.count == 0 : !changes_members) && !add_target(r, all, target) &&
        target.name != NULL)
        add_target(r, all, (struct target){PART_INDEX, target.name}); /* ALTER TABLE may name one */
    add_sequences_of_columns(r, all, "ALTER SEQUENCE");
}

/* ---- drops ---- */

static bool command_drops(const PgQuery__AlterTableCmd *command, const struct object_part *part)
{
    switch (command->subtype) {
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropColumn: return is_target(part, (struct target){PART_COLUMN, command->name});
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropConstraint:
        return is_target(part, (struct target){PART_CONSTRAINT, command->name});
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropExpression:
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ColumnDefault:
        return is_target(part, (struct target){PART_DEFAULT, command->name});
    default: return false;
    }
}

static bool is_original(const PgQuery__Node *node, const struct difference *d, const struct object_part *part)
{
    bool is_named = false;
    switch (node->node_case) {
    case NODE(DROP_STMT):
        for (size_t i = 0; i < node->drop_stmt->n_objects && !is_named; i++)
            is_named = is_target(part,
                                 target_of_type(node->drop_stmt->remove_type, last_name(node->drop_stmt->objects[i])));
        return is_named && (d->is_named || node->drop_stmt->remove_type == OBJECT_TYPE(POLICY) ||
                            d->old->kind == OBJECT_PUBLICATION || d->old->kind == OBJECT_EXTENSION);
    case NODE(ALTER_TABLE_STMT):
        for (size_t i = 0; i < node->alter_table_stmt->n_cmds && !is_named; i++)
            is_named = command_drops(node->alter_table_stmt->cmds[i]->alter_table_cmd, part);
        return is_named && (d->is_named || partition_parent_oid(d->old) != 0);
    case NODE(DROP_OWNED_STMT): return d->is_named && part->kind == PART_WHOLE;
    default: return true;
    }
}

static bool loses_sequence(const struct ddl_report *r, uint32_t table_oid, int column)
{
    struct sql_names before = {.view = r->before};
    const struct relation *owned;
    for (uint32_t after = 0; (owned = schema_next_linked(&before, link_of_id(LINK_OWNER, table_oid), &after)) != NULL;)
        if (owned->sequence.owner_oid == table_oid && owned->sequence.owner_number == column)
            return schema_view_object(r->after, owned->oid) == NULL;
    return false;
}

/* Whether it has a normal dependency, in the terms of pg_depend, on something else that is dropped. */
static bool is_normal(const struct ddl_report *r, const struct difference *d, const struct object_part *part)
{
    if (part->kind == PART_RULE || part->constraint == CONSTRAINT_CHECK) return d->old->kind != OBJECT_DOMAIN;
    if (part->kind == PART_DEFAULT && loses_sequence(r, d->old->oid, part->column)) return true;
    if (part->kind != PART_WHOLE) return d->new != NULL && !d->is_named &&partition_parent_oid(d->old) == 0;
    if (d->old->kind == OBJECT_POLICY) return schema_view_object(r->after, d->old->namespace_oid) != NULL;
    return schema_view_object(r->after, d->old->namespace_oid) == NULL ||
           (d->old->sequence.owner_oid == 0 && partition_parent_oid(d->old) == 0);
}

static void add_dropped(struct ddl_report *r, const struct difference *d)
{
    for (size_t i = 0; i < d->old_parts.count; i++) {
        const struct object_part *part = &d->old_parts.items[i];
        if ((part->kind == PART_COLUMN && d->new == NULL) || object_parts_have(d->new_parts, part)) continue;
        bool original = is_original(r->statement, d, part);
        append(r, &r->dropped, (struct reported_object){*part, NULL, original, !original && is_normal(r, d, part)});
    }
}

bool ddl_report_fill(struct ddl_report *report)
{
    struct sql_context *context = &report->context;
    struct differences all = {.count = BUF_COUNT(report->touched.list, struct touched_object)};
    all.items = ARENA_ARRAY(context->arena, struct difference, all.count);
    for (size_t i = 0; i < all.count; i++) {
        const struct touched_object *touched = &BUF_ITEMS(report->touched.list, struct touched_object)[i];
        const struct relation *now = schema_view_object(report->after, touched->oid);
        /* The statement may have swept away what an ended session has left. */
        if (touched->before != NULL && touched->before->temporary &&
            touched->before->namespace_oid != context->txn->names.temporary_namespace)
            continue;
        all.items[i] = (struct difference){touched->before, now,
                                           object_parts_of(context, report->before, touched->before),
                                           object_parts_of(context, report->after, now), touched->is_named};
        if (touched->before != NULL) add_dropped(report, &all.items[i]);
        if (!sql_txn_poll(context->txn, context->error)) return false;
        if (context->arena->bytes > context->txn->settings->query.memory_bytes_max)
            return sql_fail(context->error, "53200",
                            "what event triggers are told does not fit into cairn.statement_memory");
    }
    add_commands(report, all);
    return true;
}
