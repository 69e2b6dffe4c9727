/* qualified.c - finds every place in a syntax tree where a name can have a database as its first part.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/names/qualified.h"

#include "base/status.h"
#include "scalar/value/value.h"

enum { OBJECT_PARTS = 3 /* database.schema.object */, MEMBER_PARTS = 4 /* and a column or a constraint */ };

struct name {
    PgQuery__Node *const *parts;
    size_t count;
    size_t parts_max; /* a name that has as many begins with a database */
    int location;
};

static bool check_name(struct name name, const char *database, struct sql_error *err)
{
    if (name.count < name.parts_max || name.parts[0]->node_case != PG_QUERY__NODE__NODE_STRING) return true;
    if (name.count == name.parts_max && strcmp(name.parts[0]->string->sval, database) == 0) return true;
    struct buf text = {0};
    for (size_t i = 0; i < name.count; i++)
        buf_printf(&text, "%s%s", i > 0 ? "." : "",
                   name.parts[i]->node_case == PG_QUERY__NODE__NODE_STRING ? name.parts[i]->string->sval : "*");
    if (name.count > name.parts_max)
        sql_error_set(err, "42601", "improper qualified name (too many dotted names): %.*s", (int)text.n,
                      (const char *)text.p);
    else sql_error_set(err, "0A000", SQL_CROSS_DATABASE ": %.*s", (int)text.n, (const char *)text.p);
    buf_deinit(&text);
    return sql_at(err, name.location);
}

/* Statements that work on many kinds of objects give most names as a list. Other forms are nodes of their own. */
static struct name listed_name(const PgQuery__Node *node, size_t parts_max)
{
    if (node == NULL || node->node_case != PG_QUERY__NODE__NODE_LIST) return (struct name){.parts_max = parts_max};
    return (struct name){node->list->items, node->list->n_items, parts_max, -1};
}

static struct name object_name(const PgQuery__Node *node, PgQuery__ObjectType type)
{
    bool of_table = type == PG_QUERY__OBJECT_TYPE__OBJECT_COLUMN ||
                    type == PG_QUERY__OBJECT_TYPE__OBJECT_TABCONSTRAINT ||
                    type == PG_QUERY__OBJECT_TYPE__OBJECT_TRIGGER || type == PG_QUERY__OBJECT_TYPE__OBJECT_POLICY ||
                    type == PG_QUERY__OBJECT_TYPE__OBJECT_RULE;
    return listed_name(node, of_table ? MEMBER_PARTS : OBJECT_PARTS);
}

/* Lists of parts that are a field of a message. */
#define NAME_FIELD(type, lower, field, parts_max)                                                                 \
    {                                                                                                             \
        &pg_query__##lower##__descriptor, offsetof(PgQuery__##type, field), offsetof(PgQuery__##type, n_##field), \
            parts_max                                                                                             \
    }
static const struct {
    const ProtobufCMessageDescriptor *descriptor;
    size_t parts_offset, count_offset, parts_max;
} name_fields[] = {
    NAME_FIELD(ColumnRef, column_ref, fields, MEMBER_PARTS),
    NAME_FIELD(FuncCall, func_call, funcname, OBJECT_PARTS),
    NAME_FIELD(TypeName, type_name, names, OBJECT_PARTS),
    NAME_FIELD(AExpr, a__expr, name, OBJECT_PARTS),
    NAME_FIELD(SubLink, sub_link, oper_name, OBJECT_PARTS),
    NAME_FIELD(SortBy, sort_by, use_op, OBJECT_PARTS),
    NAME_FIELD(CollateClause, collate_clause, collname, OBJECT_PARTS),
    NAME_FIELD(IndexElem, index_elem, collation, OBJECT_PARTS),
    NAME_FIELD(IndexElem, index_elem, opclass, OBJECT_PARTS),
    NAME_FIELD(RangeTableSample, range_table_sample, method, OBJECT_PARTS),
    NAME_FIELD(ObjectWithArgs, object_with_args, objname, OBJECT_PARTS),
    NAME_FIELD(CreateEnumStmt, create_enum_stmt, type_name, OBJECT_PARTS),
    NAME_FIELD(AlterEnumStmt, alter_enum_stmt, type_name, OBJECT_PARTS),
    NAME_FIELD(CreateFunctionStmt, create_function_stmt, funcname, OBJECT_PARTS),
    NAME_FIELD(CreateTrigStmt, create_trig_stmt, funcname, OBJECT_PARTS),
    NAME_FIELD(DefineStmt, define_stmt, defnames, OBJECT_PARTS),
    NAME_FIELD(CreateDomainStmt, create_domain_stmt, domainname, OBJECT_PARTS),
    NAME_FIELD(AlterDomainStmt, alter_domain_stmt, type_name, OBJECT_PARTS),
    NAME_FIELD(CreateRangeStmt, create_range_stmt, type_name, OBJECT_PARTS),
    NAME_FIELD(CreateStatsStmt, create_stats_stmt, defnames, OBJECT_PARTS),
    NAME_FIELD(PartitionElem, partition_elem, collation, OBJECT_PARTS),
    NAME_FIELD(PartitionElem, partition_elem, opclass, OBJECT_PARTS),
};

static int location_of(const ProtobufCMessage *message)
{
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(message->descriptor,
                                                                                            "location");
    return field != NULL ? *(const int32_t *)((const uint8_t *)message + field->offset) : -1;
}

static bool check_fields(const ProtobufCMessage *message, const char *database, struct sql_error *err)
{
    const uint8_t *base = (const uint8_t *)message;
    if (message->descriptor == &pg_query__range_var__descriptor) {
        const PgQuery__RangeVar *name = (const PgQuery__RangeVar *)message;
        if (*name->catalogname == 0 || strcmp(name->catalogname, database) == 0) return true;
        sql_error_set(err, "0A000", SQL_CROSS_DATABASE ": \"%s.%s.%s\"", name->catalogname, name->schemaname,
                      name->relname);
        return sql_at(err, name->location);
    }
    for (size_t i = 0; i < ARRAY_COUNT(name_fields); i++) {
        if (name_fields[i].descriptor != message->descriptor) continue;
        struct name name = {*(PgQuery__Node *const *const *)(base + name_fields[i].parts_offset),
                            *(const size_t *)(base + name_fields[i].count_offset), name_fields[i].parts_max};
        if (message->descriptor == &pg_query__type_name__descriptor && ((const PgQuery__TypeName *)message)->pct_type)
            name.parts_max = MEMBER_PARTS;
        if (name.count < name.parts_max) continue;
        name.location = location_of(message);
        if (!check_name(name, database, err)) return false;
    }
    return true;
}

static bool check_objects(PgQuery__Node *const *objects, size_t count, PgQuery__ObjectType type, const char *database,
                          struct sql_error *err)
{
    for (size_t i = 0; i < count; i++)
        if (!check_name(object_name(objects[i], type), database, err)) return false;
    return true;
}

/* Names whose form depends on the statement or the option that they are in. */
static bool check_node(const PgQuery__Node *node, const char *database, struct sql_error *err)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_DROP_STMT:
        return check_objects(node->drop_stmt->objects, node->drop_stmt->n_objects, node->drop_stmt->remove_type,
                             database, err);
    case PG_QUERY__NODE__NODE_GRANT_STMT:
        return check_objects(node->grant_stmt->objects, node->grant_stmt->n_objects, node->grant_stmt->objtype,
                             database, err);
    case PG_QUERY__NODE__NODE_COMMENT_STMT:
        return check_objects(&node->comment_stmt->object, 1, node->comment_stmt->objtype, database, err);
    case PG_QUERY__NODE__NODE_RENAME_STMT:
        return check_objects(&node->rename_stmt->object, 1, node->rename_stmt->rename_type, database, err);
    case PG_QUERY__NODE__NODE_ALTER_OBJECT_SCHEMA_STMT:
        return check_objects(&node->alter_object_schema_stmt->object, 1, node->alter_object_schema_stmt->object_type,
                             database, err);
    case PG_QUERY__NODE__NODE_ALTER_OWNER_STMT:
        return check_objects(&node->alter_owner_stmt->object, 1, node->alter_owner_stmt->object_type, database, err);
    case PG_QUERY__NODE__NODE_DEF_ELEM:
        if (strcmp(node->def_elem->defname, "owned_by") == 0)
            return check_name(listed_name(node->def_elem->arg, MEMBER_PARTS), database, err);
        return (strcmp(node->def_elem->defname, "sequence_name") != 0 &&
                strcmp(node->def_elem->defname, "from") != 0) ||
               check_name(listed_name(node->def_elem->arg, OBJECT_PARTS), database, err);
    default: return true;
    }
}

/* Last first, so that they leave the stack in the order of the text. */
static void push_children(const ProtobufCMessage *message, struct buf *stack)
{
    const uint8_t *base = (const uint8_t *)message;
    for (unsigned f = message->descriptor->n_fields; f-- > 0;) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[f];
        if (field->type != PROTOBUF_C_TYPE_MESSAGE) continue;
        bool repeated = field->label == PROTOBUF_C_LABEL_REPEATED;
        ProtobufCMessage *const *children = repeated ? *(ProtobufCMessage *const *const *)(base + field->offset)
                                                     : (ProtobufCMessage *const *)(base + field->offset);
        for (size_t i = repeated ? *(const size_t *)(base + field->quantifier_offset) : 1; i-- > 0;)
            if (children[i] != NULL) buf_put(stack, &children[i], sizeof(void *));
    }
}

bool sql_check_qualified_names(const PgQuery__Node *root, const char *database, struct sql_error *err)
{
    struct buf stack = {0};
    bool ok = true;
    buf_put(&stack, &root, sizeof(void *));
    while (ok && stack.n != 0) {
        const ProtobufCMessage *message;
        stack.n -= sizeof(void *);
        memcpy(&message, stack.p + stack.n, sizeof(void *));
        if (message->descriptor == &pg_query__node__descriptor) {
            const PgQuery__Node *node = (const PgQuery__Node *)message;
            if (node->node_case == PG_QUERY__NODE__NODE__NOT_SET || node->node_case == PG_QUERY__NODE__NODE_A_CONST)
                continue;
            ok = check_node(node, database, err);
            message = (const ProtobufCMessage *)node->list; /* the members of a node are one union */
        }
        ok = ok && check_fields(message, database, err);
        push_children(message, &stack);
    }
    buf_deinit(&stack);
    return ok;
}
