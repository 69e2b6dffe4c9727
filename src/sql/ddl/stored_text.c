/* stored_text.c - the SQL text of stored expressions and views, and how it follows a rename.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Stored text is resolved (src/sql/bind/README.md): each relation, sequence and enum in it has its schema, and each
 * constant its type. So a walk over its syntax finds exactly the places that name an object.
 *
 * A view follows a renamed column by being resolved again. If it joins by USING on that name, or gives a join an alias,
 * it gets a list of column aliases instead, which keeps the old name inside the view and hides a new column of the same
 * name. */
#include "sql/ddl/stored_text.h"
#include "scalar/expr/stack.h"
#include "scalar/func/extension.h"
#include "scalar/value/array.h"
#include "scalar/value/scalar.h"
#include "sql/bind/print/print.h"
#include "sql/bind/routines/routine_body.h"
#include "sql/bind/stored/stored_calls.h"
#include "sql/bind/stored/stored_query.h"
#include "sql/catalog/extensions/extensions.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/objects/statistics_objects.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/ddl/extensions/extension.h"
#include "sql/ddl/routines/routine.h"
#include "sql/ddl/types/collation.h"

enum { WALK_STACK_BYTES = 64 << 10 };

/* What a walk over a tree does. With from_name NULL, any object of from_schema is meant. */
struct rewrite {
    struct ddl *ddl;
    void (*visit)(struct rewrite *rewrite, ProtobufCMessage *message);
    const char *from_schema, *from_name, *to_schema, *to_name;
    bool changed;
    bool failed;                  /* the statement's error is filled */
    const struct relation *table; /* with `position`, of alias_column */
    size_t position;
    const struct relation *enum_before, *enum_after; /* of rename_label */
    bool name_is_free;                               /* see check_item_name */
    bool of_configuration;                           /* from_name is that of a text search configuration */
    bool joins_by_name, lists_join_columns;          /* see inspect_join */
};

static bool walk(struct rewrite *rewrite, ProtobufCMessage *message)
{
    if (message == NULL) return true;
    if (!sql_reserve_stack(WALK_STACK_BYTES, rewrite->ddl->err)) return false;
    rewrite->visit(rewrite, message);
    if (rewrite->failed) return false;
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        void *member = (char *)message + field->offset, *quantifier = (char *)message + field->quantifier_offset;
        if (field->type != PROTOBUF_C_TYPE_MESSAGE) continue;
        if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 && *(uint32_t *)quantifier != field->id) continue;
        bool repeated = field->label == PROTOBUF_C_LABEL_REPEATED;
        ProtobufCMessage **children = repeated ? *(ProtobufCMessage ***)member : member;
        for (size_t k = 0; k < (repeated ? *(size_t *)quantifier : 1); k++)
            if (!walk(rewrite, children[k])) return false;
    }
    return true;
}

static PgQuery__Node *string_node(struct arena *arena, const char *text)
{
    PgQuery__Node *node = ARENA_NEW(arena, PgQuery__Node);
    pg_query__node__init(node);
    node->node_case = PG_QUERY__NODE__NODE_STRING;
    node->string = ARENA_NEW(arena, PgQuery__String);
    pg_query__string__init(node->string);
    node->string->sval = arena_strdup(arena, text);
    return node;
}

static void set_type_name(struct arena *arena, PgQuery__TypeName *type, const char *schema, const char *name)
{
    typedef PgQuery__Node *node_pointer;
    type->n_names = 0;
    type->names = ARENA_ARRAY(arena, node_pointer, 2);
    if (schema != NULL) type->names[type->n_names++] = string_node(arena, schema);
    type->names[type->n_names++] = string_node(arena, name);
}

static bool is_text_constant(const PgQuery__Node *node)
{
    return NODE_IS(node, A_CONST) && node->a_const->val_case == PG_QUERY__A__CONST__VAL_SVAL;
}

/* The cast in 'text'::type, or NULL. */
static const PgQuery__TypeCast *typed_constant(ProtobufCMessage *message)
{
    const PgQuery__TypeCast *cast = (PgQuery__TypeCast *)message;
    return message->descriptor == &pg_query__type_cast__descriptor && is_text_constant(cast->arg) ? cast : NULL;
}

/* The names in a constant of type regclass, regtype, regnamespace or regconfig, or of an array of them. */
struct object_names {
    uint32_t type; /* TYPE_NONE: the message is no such constant */
    char **text;
    struct value array; /* of text, if the constant is an array */
    const char **items;
    size_t count;
};

static struct object_names object_names_in(struct ddl *ddl, ProtobufCMessage *message)
{
    const PgQuery__TypeCast *cast = typed_constant(message);
    uint32_t type = cast != NULL ? type_by_name(string_of(cast->type_name->names[cast->type_name->n_names - 1]))
                                 : TYPE_NONE;
    if (type != TYPE_REGCLASS && type != TYPE_REGTYPE && type != TYPE_REGNAMESPACE && type != TYPE_REGCONFIG)
        return (struct object_names){0};
    if (type == TYPE_REGCONFIG && strchr(cast->arg->a_const->sval->sval, '.') == NULL)
        return (struct object_names){0}; /* built in */
    struct object_names names = {type, &cast->arg->a_const->sval->sval, value_null(), .count = 1};
    struct sql_error ignored;
    if (cast->type_name->n_array_bounds != 0) {
        if (!value_from_text(&(struct sql_context){ddl->arena, &ignored}, TYPE_TEXT_ARRAY, -1, bytes_str(*names.text),
                             &names.array))
            return (struct object_names){0};
        names.count = array_count(names.array);
    }
    names.items = ARENA_ARRAY(ddl->arena, const char *, names.count);
    for (size_t i = 0; i < names.count; i++) {
        struct value item = names.array.null ? value_string(*names.text) : array_at(names.array, i);
        names.items[i] = item.null ? NULL : arena_string(ddl->arena, value_view(item));
    }
    return names;
}

/* Puts changed items back into the constant. The array's text is kept but for its elements, which all get quotes. */
static void object_names_store(struct ddl *ddl, const struct object_names *names)
{
    if (names->array.null) {
        *names->text = (char *)names->items[0];
        return;
    }
    struct buf text = {0};
    const char *at = strchr(*names->text, '{');
    buf_put(&text, *names->text, (size_t)(at - *names->text));
    for (size_t i = 0; i < names->count; i++) {
        size_t punctuation = strspn(at, "{}, ");
        buf_put(&text, at, punctuation);
        bool quoted = false;
        for (at += punctuation; quoted || strchr(",}", *at) == NULL; at += *at == '\\' ? 2 : 1) quoted ^= *at == '"';
        buf_put_text(&text, names->items[i] != NULL ? "\"" : "NULL");
        for (const char *p = names->items[i]; p != NULL && *p != '\0'; p++)
            buf_printf(&text, "%s%c%s", *p == '"' || *p == '\\' ? "\\" : "", *p, p[1] == '\0' ? "\"" : "");
    }
    buf_put_text(&text, at);
    *names->text = arena_string(ddl->arena, buf_view(&text));
    buf_deinit(&text);
}

const char *sequence_literal(struct ddl *ddl, const struct relation *sequence)
{
    struct buf text = {0};
    sql_quote_literal(
        bytes_str(ddl_qualified(ddl, schema_namespace_name(&ddl->txn->names, sequence->namespace_oid), sequence->name)),
        &text);
    const char *literal = arena_printf(ddl->arena, "%.*s::regclass", (int)text.n, (const char *)text.p);
    buf_deinit(&text);
    return literal;
}

static bool print_statements(struct ddl *ddl, const PgQuery__ParseResult *statements, const char **out)
{
    struct sql_context context = {ddl->arena, ddl->err};
    struct buf all = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < statements->n_stmts; i++) {
        const char *text;
        ok = sql_print(&context, statements->stmts[i]->stmt, (struct sql_print_options){0}, &text);
        if (ok) buf_printf(&all, "%s%s", i > 0 ? ";\n" : "", text);
    }
    if (ok) *out = arena_string(ddl->arena, buf_view(&all));
    buf_deinit(&all);
    return ok;
}

/* The walk is made on a tree of its own, since the statement's may be run again. */
static bool rewrite_text(struct rewrite *rewrite, const struct relation *owner, bool is_query, const char **text)
{
    struct ddl *ddl = rewrite->ddl;
    PgQuery__ParseResult *statements;
    PgQuery__Node *node;
    if (*text == NULL) return true;
    if (is_query ? !sql_parse(bytes_str(*text), ddl->arena, &statements, ddl->err)
                 : !sql_parse_expression(*text, ddl->arena, &node, ddl->err))
        return false;
    bool changed_before = rewrite->changed;
    rewrite->changed = false;
    if (!walk(rewrite, is_query ? &statements->base : &node->base)) return false;
    if (rewrite->changed && owner != NULL) {
        if (is_query
                ? !print_statements(ddl, statements, text)
                : !sql_print(&(struct sql_context){ddl->arena, ddl->err}, node, (struct sql_print_options){0}, text))
            return false;
        *text = object_text(owner, *text);
    }
    rewrite->changed = rewrite->changed || changed_before;
    return true;
}

/* The call, if the message is one that names a schema; else NULL. */
static PgQuery__FuncCall *qualified_call(ProtobufCMessage *message)
{
    PgQuery__FuncCall *call = (PgQuery__FuncCall *)message;
    return message->descriptor == &pg_query__func_call__descriptor && call->n_funcname == 2 ? call : NULL;
}

static const PgQuery__AExpr *qualified_operator(ProtobufCMessage *message)
{
    const PgQuery__AExpr *operation = (PgQuery__AExpr *)message;
    return message->descriptor == &pg_query__a__expr__descriptor && operation->n_name == 2 ? operation : NULL;
}

/* Keeps others from renaming or dropping the enums and sequences that new text names, until they can see that text. */
static void lock_named(struct rewrite *rewrite, ProtobufCMessage *message)
{
    struct ddl *ddl = rewrite->ddl;
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    const PgQuery__TypeName *type = (PgQuery__TypeName *)message;
    if (message->descriptor == &pg_query__type_name__descriptor && type->n_names == 2) {
        const struct relation *object = schema_find_enum(&ddl->txn->names, string_of(type->names[0]),
                                                         string_of(type->names[1]));
        if (object == NULL)
            object = schema_find_relation(&ddl->txn->names, string_of(type->names[0]), string_of(type->names[1]));
        rewrite->failed = object != NULL && object->cache != NULL &&
                          !catalog_lock(ddl->txn, object, DATA_SHARE, ddl->err);
    }
    const PgQuery__CollateClause *collate = (PgQuery__CollateClause *)message;
    uint32_t collation;
    if (message->descriptor == &pg_query__collate_clause__descriptor)
        rewrite->failed = !ddl_collation_named(ddl, collate->collname, collate->n_collname, TYPE_TEXT, &collation);
    const PgQuery__FuncCall *call = qualified_call(message);
    size_t count = 0;
    const struct relation *const *routines = call == NULL ? NULL
                                                          : schema_find_routines(&ddl->txn->names, ddl->arena,
                                                                                 string_of(call->funcname[0]),
                                                                                 string_of(call->funcname[1]), &count);
    for (size_t i = 0; !rewrite->failed && i < count; i++)
        rewrite->failed = !catalog_lock(ddl->txn, routines[i], DATA_SHARE, ddl->err);
    const PgQuery__AExpr *operation = qualified_operator(message);
    if (operation != NULL)
        routines = schema_find_operators(&ddl->txn->names, ddl->arena, string_of(operation->name[0]),
                                         string_of(operation->name[1]), &count);
    for (size_t i = 0; operation != NULL && !rewrite->failed && i < count; i++)
        rewrite->failed = !catalog_lock(ddl->txn, routines[i], DATA_SHARE, ddl->err);
    const struct extension *extension;
    for (size_t i = 0; !rewrite->failed && (extension = extension_at(i)) != NULL; i++)
        rewrite->failed = is_member_of(member_name_in(message), extension->name) &&
                          !ddl_lock_extension(ddl, extension->name);
    struct object_names names = object_names_in(ddl, message);
    for (size_t i = 0; !rewrite->failed && i < names.count; i++) {
        struct value oid;
        if (names.items[i] == NULL || !value_from_text(&context, names.type, -1, bytes_str(names.items[i]), &oid))
            continue;
        const struct relation *object = ddl_object(ddl, (uint32_t)oid.i);
        rewrite->failed = object != NULL && !catalog_lock(ddl->txn, object, DATA_SHARE, ddl->err);
    }
}

bool statements_lock_named(struct ddl *ddl, const char *text)
{
    return rewrite_text(&(struct rewrite){ddl, lock_named}, NULL, true, &text);
}

bool expression_store(struct ddl *ddl, const struct relation *owner, PgQuery__Node *node,
                      struct row_expression_options options, const char **out_text,
                      const struct row_expression_description **out_description)
{
    struct builder builder;
    const struct row_expression *expression;
    const char *text;
    builder_init(&builder, &ddl->txn->context, ddl->arena, ddl->err);
    if (!bind_resolve_expression(&builder, node, &options, &text) ||
        !row_expression_parse(ddl->txn, text, &options, ddl->arena, &expression, ddl->err) ||
        !rewrite_text(&(struct rewrite){ddl, lock_named}, NULL, false, &text))
        return false;
    if (out_description != NULL) *out_description = row_expression_describe(expression);
    *out_text = object_text(owner, text);
    return true;
}

bool view_resolve(struct ddl *ddl, const PgQuery__Node *query, struct resolve_options options, const char **out)
{
    struct builder builder;
    PgQuery__ParseResult *parsed;
    const char *text, *again;
    builder_init(&builder, &ddl->txn->context, ddl->arena, ddl->err);
    bool is_stored = options.rename.name != NULL;
    if (!(is_stored ? bind_resolve_stored_query : bind_resolve_query)(&builder, query, &options, &text)) return false;
    /* The text is nested more deeply than the query was. What could not be read later is refused now. */
    builder_init(&builder, &ddl->txn->context, ddl->arena, ddl->err);
    if (!sql_parse(bytes_str(text), ddl->arena, &parsed, ddl->err) ||
        (!is_stored && !bind_resolve_stored_query(&builder, parsed->stmts[0]->stmt, &options, &again))) {
        ddl->err->position = 0;
        if (strcmp(ddl->err->sqlstate, "42702") != 0) return false;
        return sql_unsupported(ddl->err, "a view with a column of USING whose name another item of FROM has too");
    }
    *out = text;
    return walk(&(struct rewrite){ddl, lock_named}, &parsed->base);
}

static bool retype_text(struct ddl *ddl, struct relation *table, const char **text,
                        struct row_expression_options options, const char *immutable_part)
{
    PgQuery__Node *node;
    const struct row_expression_description *description;
    const struct row_expression *old = NULL;
    struct row_expression_options before = options;
    if (*text == NULL) return true;
    /* An earlier release may have stored an index that is not immutable. That does not keep other columns from changing. */
    before.relation = ddl_object(ddl, table->oid);
    if (immutable_part != NULL && row_expression_parse(ddl->txn, *text, &before, ddl->arena, &old, ddl->err) &&
        !row_expression_describe(old)->immutable)
        immutable_part = NULL;
    if (!sql_parse_expression(*text, ddl->arena, &node, ddl->err) ||
        !expression_store(ddl, table, node, options, text, &description)) {
        ddl->err->position = 0;
        return false;
    }
    return immutable_part == NULL || description->immutable ||
           sql_fail(ddl->err, "42P17", "functions in index %s must be marked IMMUTABLE", immutable_part);
}

bool texts_retype(struct ddl *ddl, struct relation *table)
{
    const struct row_expression_options condition = {table, "check constraints", TYPE_BOOL, -1, NULL};
    for (size_t i = 0; i < table->constraint_count; i++)
        if (!retype_text(ddl, table, &table->constraints[i].check_sql, condition, NULL)) return false;
    for (size_t i = 0; i < table->statistics_count; i++)
        for (size_t k = 0; k < table->statistics[i].expression_count; k++)
            if (!retype_text(ddl, table, &table->statistics[i].expressions[k],
                             (struct row_expression_options){table, "statistics expressions"}, NULL))
                return false;
    for (size_t i = 0; i < table->index_count; i++) {
        struct index *index = &table->indexes[i];
        if (!retype_text(ddl, table, &index->predicate_sql, condition, "predicate")) return false;
        for (size_t k = 0; k < index->key_count; k++)
            if (!retype_text(ddl, table, &index->keys[k].expression_sql,
                             (struct row_expression_options){table, "index expressions"}, "expression"))
                return false;
    }
    return true;
}

/* ---- columns ---- */

static void rename_column(struct rewrite *rewrite, ProtobufCMessage *message)
{
    if (message->descriptor != &pg_query__column_ref__descriptor) return;
    const PgQuery__ColumnRef *ref = (PgQuery__ColumnRef *)message;
    PgQuery__Node *field = ref->fields[ref->n_fields - 1];
    if (!NODE_IS(field, STRING) || strcmp(string_of(field), rewrite->from_name) != 0) return;
    field->string->sval = (char *)rewrite->to_name;
    rewrite->changed = true;
}

bool expression_uses_column(struct ddl *ddl, const struct relation *table, const char *text, int column, bool *out)
{
    const char *name = table->columns[column].name;
    struct rewrite rewrite = {ddl, rename_column, .from_name = name, .to_name = name};
    bool ok = rewrite_text(&rewrite, NULL, false, &text);
    *out = rewrite.changed;
    return ok;
}

bool syntax_names_column(struct ddl *ddl, PgQuery__Node *node, const char *name, bool *out)
{
    struct rewrite rewrite = {ddl, rename_column, .from_name = name, .to_name = name};
    bool ok = node == NULL || walk(&rewrite, &node->base);
    *out = rewrite.changed;
    return ok;
}

/* The texts of an object, as pointers into it. */
static const char ***texts_of(struct ddl *ddl, const struct relation *object, size_t *out_count)
{
    struct buf texts = {0};
    for (size_t i = 0; i < object->column_count; i++)
        buf_put(&texts, (const char **[]){&object->columns[i].default_sql, &object->columns[i].generated_sql},
                2 * sizeof(const char **));
    for (size_t i = 0; i < object->constraint_count; i++)
        buf_put(&texts, (const char **[]){&object->constraints[i].check_sql}, sizeof(const char **));
    for (size_t i = 0; i < object->index_count; i++) {
        struct index *index = &object->indexes[i];
        buf_put(&texts, (const char **[]){&index->predicate_sql}, sizeof(const char **));
        for (size_t k = 0; k < index->key_count; k++)
            buf_put(&texts, (const char **[]){&index->keys[k].expression_sql}, sizeof(const char **));
    }
    for (size_t i = 0; i < object->statistics_count; i++)
        for (size_t k = 0; k < object->statistics[i].expression_count; k++)
            buf_put(&texts, (const char **[]){&object->statistics[i].expressions[k]}, sizeof(const char **));
    for (size_t i = 0; i < partition_expression_count(object); i++)
        buf_put(&texts, (const char **[]){&object->partitioning->expressions[i].sql}, sizeof(const char **));
    for (size_t i = 0; i < object->trigger_count; i++)
        buf_put(&texts, (const char **[]){&object->triggers[i].when_sql}, sizeof(const char **));
    for (size_t i = 0; object->routine != NULL && i < object->routine->parameter_count; i++)
        buf_put(&texts, (const char **[]){&object->routine->parameters[i].default_sql}, sizeof(const char **));
    *out_count = BUF_COUNT(texts, const char **);
    const char ***copy = texts.n > 0 ? arena_copy(ddl->arena, texts.p, texts.n) : NULL;
    buf_deinit(&texts);
    return copy;
}

static bool rewrite_texts(struct rewrite *rewrite, struct relation *object)
{
    size_t count;
    const char ***texts = texts_of(rewrite->ddl, object, &count);
    for (size_t i = 0; i < count; i++)
        if (!rewrite_text(rewrite, object, false, texts[i])) return false;
    return true;
}

bool texts_rename_column(struct ddl *ddl, struct relation *table, const char *from, const char *to)
{
    return rewrite_texts(&(struct rewrite){ddl, rename_column, .from_name = from, .to_name = to}, table);
}

bool expression_rename_column(struct ddl *ddl, const struct relation *owner, const char **text, const char *from,
                              const char *to)
{
    return rewrite_text(&(struct rewrite){ddl, rename_column, .from_name = from, .to_name = to}, owner, false, text);
}

/* ---- objects ---- */

static bool is_of_users_schema(PgQuery__Node *const *names, size_t count)
{
    return count == 2 && strcmp(string_of(names[0]), "pg_catalog") != 0;
}

static void find_any_object(struct rewrite *rewrite, ProtobufCMessage *message)
{
    const PgQuery__TypeName *type = (PgQuery__TypeName *)message;
    const PgQuery__CollateClause *collate = (PgQuery__CollateClause *)message;
    const PgQuery__FuncCall *call = qualified_call(message);
    const struct extension *extension;
    if (message->descriptor == &pg_query__type_name__descriptor)
        rewrite->changed |= is_of_users_schema(type->names, type->n_names);
    if (message->descriptor == &pg_query__collate_clause__descriptor)
        rewrite->changed |= is_of_users_schema(collate->collname, collate->n_collname);
    rewrite->changed |= qualified_operator(message) != NULL;
    if (call != NULL) rewrite->changed |= is_of_users_schema(call->funcname, call->n_funcname);
    for (size_t i = 0; (extension = extension_at(i)) != NULL; i++)
        rewrite->changed |= is_member_of(member_name_in(message), extension->name);
    rewrite->changed |= object_names_in(rewrite->ddl, message).count != 0;
}

bool expression_names_objects(struct ddl *ddl, const char *text, bool *out)
{
    struct rewrite search = {ddl, find_any_object};
    bool ok = rewrite_text(&search, NULL, false, &text);
    *out = search.changed;
    return ok;
}

static bool is_renamed(struct rewrite *rewrite, const char *schema, const char *name)
{
    bool same = strcmp(schema, rewrite->from_schema) == 0 &&
                (rewrite->from_name == NULL || strcmp(name, rewrite->from_name) == 0);
    rewrite->changed = rewrite->changed || same;
    return same;
}

static PgQuery__Alias *alias_of(struct arena *arena, PgQuery__RangeVar *relation)
{
    if (relation->alias != NULL) return relation->alias;
    relation->alias = ARENA_NEW(arena, PgQuery__Alias);
    pg_query__alias__init(relation->alias);
    relation->alias->aliasname = relation->relname;
    return relation->alias;
}

static void rename_relation(struct rewrite *rewrite, PgQuery__RangeVar *relation)
{
    if (!is_renamed(rewrite, relation->schemaname, relation->relname)) return;
    relation->schemaname = (char *)rewrite->to_schema;
    if (rewrite->to_name == NULL || strcmp(rewrite->to_name, relation->relname) == 0) return;
    if (!rewrite->name_is_free) alias_of(rewrite->ddl->arena, relation); /* its columns go on using the old name */
    relation->relname = (char *)rewrite->to_name;
}

/* Clears name_is_free unless the old name can be replaced wherever it stands before a column: no other FROM item has
 * the old name or the new one. */
static void check_item_name(struct rewrite *rewrite, ProtobufCMessage *message)
{
    const PgQuery__RangeVar *relation = (PgQuery__RangeVar *)message;
    const char *name = NULL;
    if (message->descriptor == &pg_query__alias__descriptor) name = ((PgQuery__Alias *)message)->aliasname;
    if (message->descriptor == &pg_query__range_var__descriptor &&
        (strcmp(relation->schemaname, rewrite->from_schema) != 0 || strcmp(relation->relname, rewrite->from_name) != 0))
        name = relation->relname;
    if (name != NULL && (strcmp(name, rewrite->from_name) == 0 || strcmp(name, rewrite->to_name) == 0))
        rewrite->name_is_free = false;
}

/* The new spelling of one name in a constant, or NULL if the rename does not concern it. */
static const char *renamed_constant(struct rewrite *rewrite, uint32_t type, const char *name)
{
    struct ddl *ddl = rewrite->ddl;
    if (name == NULL || (type == TYPE_REGNAMESPACE && rewrite->from_name != NULL)) return NULL;
    if (rewrite->from_name != NULL && (type == TYPE_REGCONFIG) != rewrite->of_configuration) return NULL;
    const char *from = ddl_qualified(ddl, rewrite->from_schema, rewrite->from_name);
    const char *to = ddl_qualified(ddl, rewrite->to_schema, rewrite->to_name);
    size_t dot = type == TYPE_REGNAMESPACE, length = strlen(from) - dot; /* a schema alone ends with a dot */
    if (strncmp(name, from, length) != 0) return NULL;
    bool whole = name[length] == '\0' || strcmp(name + length, "[]") == 0;
    if (!whole && (rewrite->from_name != NULL || type == TYPE_REGNAMESPACE)) return NULL;
    return arena_printf(ddl->arena, "%.*s%s", (int)(strlen(to) - dot), to, name + length);
}

/* from_name is that of an extension, or NULL for any. */
static void move_member(struct rewrite *rewrite, ProtobufCMessage *message)
{
    struct member_name name = member_name_in(message);
    if (name.schema == NULL || strcmp(string_of(*name.schema), rewrite->from_schema) != 0) return;
    if (rewrite->from_name != NULL && !is_member_of(name, rewrite->from_name)) return;
    *name.schema = string_node(rewrite->ddl->arena, rewrite->to_schema);
    rewrite->changed = true;
}

static void rename_call(struct rewrite *rewrite, ProtobufCMessage *message)
{
    PgQuery__FuncCall *call = qualified_call(message);
    if (call == NULL || !is_renamed(rewrite, string_of(call->funcname[0]), string_of(call->funcname[1]))) return;
    call->funcname[0] = string_node(rewrite->ddl->arena, rewrite->to_schema);
    if (rewrite->to_name != NULL) call->funcname[1] = string_node(rewrite->ddl->arena, rewrite->to_name);
}

static void rename_in_constant(struct rewrite *rewrite, ProtobufCMessage *message)
{
    struct object_names names = object_names_in(rewrite->ddl, message);
    bool changed = false;
    for (size_t i = 0; i < names.count; i++) {
        const char *name = renamed_constant(rewrite, names.type, names.items[i]);
        if (name != NULL) names.items[i] = name;
        changed = changed || name != NULL;
    }
    if (changed) object_names_store(rewrite->ddl, &names);
    rewrite->changed = rewrite->changed || changed;
}

static void rename_reference(struct rewrite *rewrite, ProtobufCMessage *message)
{
    struct ddl *ddl = rewrite->ddl;
    if (rewrite->from_name == NULL) move_member(rewrite, message);
    if (rewrite->from_name == NULL) rename_call(rewrite, message);
    if (message->descriptor == &pg_query__range_var__descriptor) {
        rename_relation(rewrite, (PgQuery__RangeVar *)message);
    } else if (message->descriptor == &pg_query__column_ref__descriptor) {
        PgQuery__ColumnRef *ref = (PgQuery__ColumnRef *)message;
        if (!rewrite->name_is_free || rewrite->from_name == NULL || ref->n_fields != 2 ||
            strcmp(string_of(ref->fields[0]), rewrite->from_name) != 0)
            return;
        ref->fields[0] = string_node(ddl->arena, rewrite->to_name);
        rewrite->changed = true;
    } else if (message->descriptor == &pg_query__collate_clause__descriptor) {
        PgQuery__Node **names = ((PgQuery__CollateClause *)message)->collname;
        if (((PgQuery__CollateClause *)message)->n_collname != 2 ||
            !is_renamed(rewrite, string_of(names[0]), string_of(names[1])))
            return;
        names[0] = string_node(ddl->arena, rewrite->to_schema);
        if (rewrite->to_name != NULL) names[1] = string_node(ddl->arena, rewrite->to_name);
    } else if (message->descriptor == &pg_query__type_name__descriptor) {
        PgQuery__TypeName *type = (PgQuery__TypeName *)message;
        if (type->n_names == 2 && is_renamed(rewrite, string_of(type->names[0]), string_of(type->names[1])))
            set_type_name(ddl->arena, type, rewrite->to_schema,
                          rewrite->to_name != NULL ? rewrite->to_name : string_of(type->names[1]));
    }
    rename_in_constant(rewrite, message);
}

static bool may_spell(struct ddl *ddl, const char *text, const char *name)
{
    return text != NULL && strstr(text, arena_string(ddl->arena, bytes_of(name, strcspn(name, "\"'\\")))) != NULL;
}

/* *out_namesake, if that is not NULL, is set if the text also calls another routine of the same name. */
static bool text_calls(struct ddl *ddl, const struct relation *owner, const char *text, const struct relation *routine,
                       bool *out_namesake)
{
    struct buf called = {0};
    bool calls = false;
    if (may_spell(ddl, text, routine->name)) stored_calls(ddl->txn, owner, text, &called);
    for (size_t i = 0; i < BUF_COUNT(called, uint32_t); i++) {
        const struct relation *other = ddl_object(ddl, BUF_ITEMS(called, uint32_t)[i]);
        if (other->oid == routine->oid) calls = true;
        else if (out_namesake != NULL)
            *out_namesake |= other->routine != NULL && other->namespace_oid == routine->namespace_oid &&
                             strcmp(other->name, routine->name) == 0;
    }
    buf_deinit(&called);
    return calls;
}

bool text_names_object(struct ddl *ddl, const char *text, const struct relation *object, bool *out)
{
    bool is_called = object->routine != NULL || object->kind == OBJECT_OPERATOR;
    *out = is_called && text_calls(ddl, ddl->examined, text, object, NULL);
    if (is_called || object->kind == OBJECT_CAST || object->sql_extension != NULL) return true;
    bool is_extension = object->kind == OBJECT_EXTENSION;
    if (object->kind == OBJECT_NAMESPACE || text == NULL || (!is_extension && !may_spell(ddl, text, object->name)))
        return true;
    const char *schema = schema_namespace_name(&ddl->txn->names,
                                               is_extension ? extension_schema_oid(object) : object->namespace_oid);
    if (schema == NULL) return true; /* no text names what lies in no schema, such as a policy */
    struct rewrite rewrite = {ddl,         is_extension ? move_member : rename_reference, schema, object->name, schema,
                              object->name};
    rewrite.of_configuration = object->kind == OBJECT_SEARCH_CONFIGURATION;
    if (rewrite.of_configuration) rewrite.visit = rename_in_constant;
    PgQuery__ParseResult *parsed;
    struct sql_error ignored;
    if (!sql_parse(bytes_str(arena_printf(ddl->arena, "SELECT (%s)", text)), ddl->arena, &parsed, &ignored) &&
        !sql_parse(bytes_str(text), ddl->arena, &parsed, &ignored)) /* a routine's statements are no expression */
        return true;
    bool ok = walk(&rewrite, &parsed->base);
    *out = rewrite.changed;
    return ok;
}

/* A cheap test before any text is parsed. Quotes in a name are doubled in the text, so only what is before them counts. */
static bool may_name(struct ddl *ddl, const struct relation *object, const char *name)
{
    size_t count;
    const char ***texts = texts_of(ddl, object, &count);
    for (size_t i = 0; i < count; i++)
        if (may_spell(ddl, *texts[i], name)) return true;
    return may_spell(ddl, object_statements(object), name);
}

static bool rewrite_object(struct rewrite *rewrite, struct relation *object)
{
    bool has_body = object->routine != NULL && object->routine->body_resolved;
    return rewrite_texts(rewrite, object) &&
           rewrite_text(rewrite, object, true, has_body ? &object->routine->body : &object->view_sql);
}

/* Rewrites an object, and stores it if that changed it. */
static bool rewrite_and_store(struct rewrite rewrite, const struct relation *current)
{
    struct ddl *ddl = rewrite.ddl;
    struct relation *object = object_copy(current);
    bool ok = rewrite_object(&rewrite, object) &&
              (!rewrite.changed ||
               (catalog_lock(ddl->txn, current, DATA_EXCLUSIVE, ddl->err) && ddl_store(ddl, object)));
    object_unref(object);
    return ok;
}

bool texts_rename_object(struct ddl *ddl, const char *from_schema, const char *from_name, const char *to_schema,
                         const char *to_name)
{
    size_t count;
    const struct relation *const *objects = schema_spelling(&ddl->txn->names, ddl->arena,
                                                            from_name != NULL ? from_name : from_schema, &count);
    for (size_t i = 0; i < count; i++) {
        const struct relation *object = objects[i];
        if (!may_name(ddl, object, from_name != NULL ? from_name : from_schema)) continue;
        struct rewrite rewrite = {ddl, check_item_name, from_schema, from_name, to_schema, to_name};
        const char *query = object->view_sql;
        /* A table's own expressions can name only its own row. */
        rewrite.name_is_free = from_name != NULL && strcmp(from_name, to_name) != 0 && object->sql_resolved &&
                               (query != NULL || object == schema_find_relation(&ddl->txn->names, to_schema, to_name));
        if (rewrite.name_is_free && !rewrite_text(&rewrite, NULL, true, &query)) return false;
        rewrite.visit = rename_reference;
        if (!rewrite_and_store(rewrite, object)) return false;
    }
    return true;
}

bool texts_rename_configuration(struct ddl *ddl, const char *from_schema, const char *from_name, const char *to_schema,
                                const char *to_name)
{
    size_t count;
    const struct relation *const *objects = schema_spelling(&ddl->txn->names, ddl->arena, from_name, &count);
    struct rewrite rewrite = {ddl,     rename_in_constant,      from_schema, from_name, to_schema,
                              to_name, .of_configuration = true};
    for (size_t i = 0; i < count; i++)
        if (may_name(ddl, objects[i], from_name) && !rewrite_and_store(rewrite, objects[i])) return false;
    return true;
}

bool texts_move_extension(struct ddl *ddl, const char *extension, const char *from_schema, const char *to_schema)
{
    size_t count;
    const struct relation *const *objects = schema_spelling(&ddl->txn->names, ddl->arena, from_schema, &count);
    for (size_t i = 0; i < count; i++)
        if (!rewrite_and_store((struct rewrite){ddl, move_member, from_schema, extension, to_schema}, objects[i]))
            return false;
    return true;
}

/* All users are examined before any is rewritten, because a view is bound through the views that it reads. */
bool texts_rename_routine(struct ddl *ddl, const struct relation *routine, const char *to_schema, const char *to_name)
{
    size_t count;
    const struct relation *const *users = schema_spelling(&ddl->txn->names, ddl->arena, routine->name, &count);
    bool *calls = ARENA_ARRAY(ddl->arena, bool, count);
    for (size_t i = 0; i < count; i++) {
        size_t text_count;
        const char ***texts = texts_of(ddl, users[i], &text_count);
        bool namesake = false;
        for (size_t k = 0; k <= text_count; k++)
            calls[i] |= text_calls(ddl, users[i], k < text_count ? *texts[k] : object_statements(users[i]), routine,
                                   &namesake);
        if (calls[i] && namesake)
            return sql_fail(ddl->err, "0A000",
                            "renaming function %s is not supported while \"%s\" calls another of that name too",
                            routine->name, users[i]->name);
    }
    struct rewrite rewrite = {
        ddl,           rename_call, schema_namespace_name(&ddl->txn->names, routine->namespace_oid),
        routine->name, to_schema,   to_name};
    for (size_t i = 0; i < count; i++)
        if (calls[i] && !rewrite_and_store(rewrite, users[i])) return false;
    return true;
}

/* ---- labels ---- */

static bool find_owner(struct sql_context *context, uint32_t type, struct enum_type *out)
{
    const struct relation *object = context->owner;
    *out = (struct enum_type){object->name, object->labels, object->label_count};
    return type == object->oid;
}

/* A value of an enum is its label's place in the order, which a rename keeps. */
static void rename_label(struct rewrite *rewrite, ProtobufCMessage *message)
{
    static const struct sql_hooks hooks = {.find_enum = find_owner};
    const PgQuery__TypeCast *cast = typed_constant(message);
    const PgQuery__TypeName *name = cast != NULL ? cast->type_name : NULL;
    if (name == NULL || name->n_names != 2 || strcmp(string_of(name->names[0]), rewrite->from_schema) != 0 ||
        strcmp(string_of(name->names[1]), rewrite->enum_before->name) != 0)
        return;
    uint32_t type = name->n_array_bounds != 0 ? type_array_of(rewrite->enum_before->oid) : rewrite->enum_before->oid;
    char **text = &cast->arg->a_const->sval->sval;
    struct sql_error ignored;
    struct sql_context context = {rewrite->ddl->arena, &ignored, .hooks = &hooks,
                                  .owner = (void *)rewrite->enum_before};
    struct value value;
    if (!value_from_text(&context, type, -1, bytes_str(*text), &value)) return;
    context.owner = (void *)rewrite->enum_after;
    const char *renamed = value_describe(&context, type, value);
    rewrite->changed = rewrite->changed || strcmp(renamed, *text) != 0;
    *text = (char *)renamed;
}

bool texts_rename_label(struct ddl *ddl, const struct relation *before, const struct relation *after)
{
    struct rewrite rewrite = {ddl, rename_label, schema_namespace_name(&ddl->txn->names, before->namespace_oid),
                              .enum_before = before, .enum_after = after};
    size_t count;
    const struct relation *const *objects = schema_spelling(&ddl->txn->names, ddl->arena, before->name, &count);
    for (size_t i = 0; i < count; i++)
        if (may_name(ddl, objects[i], before->name) && !rewrite_and_store(rewrite, objects[i])) return false;
    return true;
}

/* ---- the columns of views' tables ---- */

static void alias_column(struct rewrite *rewrite, ProtobufCMessage *message)
{
    typedef PgQuery__Node *node_pointer;
    PgQuery__RangeVar *relation = (PgQuery__RangeVar *)message;
    struct arena *arena = rewrite->ddl->arena;
    size_t position = rewrite->position;
    if (message->descriptor != &pg_query__range_var__descriptor) return;
    bool listed = relation->alias != NULL && position < relation->alias->n_colnames;
    if (listed != (rewrite->to_name == NULL) || !is_renamed(rewrite, relation->schemaname, relation->relname)) return;
    PgQuery__Alias *alias = alias_of(arena, relation);
    if (listed) {
        for (alias->n_colnames--; position < alias->n_colnames; position++)
            alias->colnames[position] = alias->colnames[position + 1];
        return;
    }
    node_pointer *names = ARENA_ARRAY(arena, node_pointer, position + 1);
    for (size_t i = 0; i < position; i++)
        names[i] = i < alias->n_colnames ? alias->colnames[i] : string_node(arena, rewrite->table->columns[i].name);
    names[position] = string_node(arena, rewrite->to_name);
    alias->colnames = names;
    alias->n_colnames = position + 1;
}

/* USING, NATURAL and a join with an alias find columns by name alone, whichever table they are of. */
static void inspect_join(struct rewrite *rewrite, ProtobufCMessage *message)
{
    const PgQuery__JoinExpr *join = (PgQuery__JoinExpr *)message;
    if (message->descriptor != &pg_query__join_expr__descriptor) return;
    if (join->alias != NULL || join->is_natural) rewrite->joins_by_name = true;
    for (size_t i = 0; i < join->n_using_clause; i++)
        if (strcmp(string_of(join->using_clause[i]), rewrite->from_name) == 0 ||
            strcmp(string_of(join->using_clause[i]), rewrite->to_name) == 0)
            rewrite->joins_by_name = true;
    if (join->alias == NULL || join->alias->n_colnames == 0) return;
    /* Such a list goes by position, so only columns at the end of the join can come and go. */
    const PgQuery__Node *last = join->rarg;
    struct rewrite search = {rewrite->ddl,         rename_reference,     rewrite->from_schema,
                             rewrite->table->name, rewrite->from_schema, rewrite->table->name};
    bool added_last = rewrite->position == rewrite->table->column_count && NODE_IS(last, RANGE_VAR);
    rewrite->failed = !walk(&search, &join->larg->base) || (!added_last && !walk(&search, &join->rarg->base));
    rewrite->lists_join_columns = rewrite->lists_join_columns || search.changed;
}

/* The table that a statement changes can have no list of aliases, so a body that would need one stands in the way. */
static bool body_follow_column(struct ddl *ddl, const struct relation *routine, struct column_rename rename,
                               bool needs_alias)
{
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    struct resolved_body body;
    if (needs_alias)
        return sql_fail(
            ddl->err, "0A000",
            "naming a column \"%s\" is not supported while function %s joins its table with USING or an alias",
            rename.name, routine->name);
    if (!routine_body_resolve_again(&context, routine, rename, &body)) return false;
    if (strcmp(body.text, routine->routine->body) == 0) return true;
    struct relation *edited = ddl_edit(ddl, routine->oid);
    if (edited != NULL) edited->routine->body = object_text(edited, body.text);
    return edited != NULL && ddl_store(ddl, edited);
}

static bool view_follow_column(struct ddl *ddl, const struct relation *view, const struct relation *table,
                               size_t position, const char *name)
{
    bool added = position == table->column_count, renamed = !added && name != NULL;
    ASSERT(!added || name != NULL);
    const char *schema = schema_namespace_name(&ddl->txn->names, table->namespace_oid);
    const char *old_name = added ? name : table->columns[position].name, *text;
    struct rewrite joins = {ddl,
                            inspect_join,
                            schema,
                            old_name,
                            .to_name = name != NULL ? name : old_name,
                            .table = table,
                            .position = position};
    PgQuery__ParseResult *parsed;
    if (!sql_parse(bytes_str(object_statements(view)), ddl->arena, &parsed, ddl->err) || !walk(&joins, &parsed->base))
        return false;
    if (joins.lists_join_columns && !renamed)
        return sql_fail(
            ddl->err, "0A000",
            "adding or dropping a column of \"%s\" is not supported while view \"%s\" gives a join of it a list of column names",
            table->name, view->name);
    bool needs_alias = joins.joins_by_name || (view->routine == NULL && !view->sql_resolved);
    if (added && (!needs_alias || (!may_name(ddl, view, name) && !may_name(ddl, view, "NATURAL")))) return true;
    if (view->routine != NULL && name != NULL)
        return body_follow_column(ddl, view, (struct column_rename){table->oid, position, name}, needs_alias);
    if (renamed && !needs_alias &&
        view_resolve(ddl, parsed->stmts[0]->stmt,
                     (struct resolve_options){{table->oid, position, name}, .no_files = true}, &text)) {
        if (strcmp(text, view->view_sql) == 0) return true;
        struct relation *edited = ddl_edit(ddl, view->oid);
        if (edited != NULL) edited->view_sql = object_text(edited, text);
        return edited != NULL && ddl_store(ddl, edited);
    }
    /* A list of aliases lets the view go on calling the column by its old name, or hides the new column. */
    const char *alias = added     ? arena_printf(ddl->arena, "added_%u_%d", table->oid, table->last_number + 1)
                        : renamed ? old_name
                                  : NULL;
    return rewrite_and_store((struct rewrite){ddl, alias_column, schema, table->name, .to_name = alias, .table = table,
                                              .position = position},
                             view);
}

/* Stored text names the columns of a function in FROM by position, so only the last of an item can gain one. */
static void inspect_function(struct rewrite *rewrite, ProtobufCMessage *message)
{
    const PgQuery__RangeFunction *item = (PgQuery__RangeFunction *)message;
    for (size_t i = 0; message->descriptor == &pg_query__range_function__descriptor && i < item->n_functions; i++) {
        const PgQuery__Node *node = item->functions[i]->list->items[0];
        const PgQuery__FuncCall *call = NODE_IS(node, FUNC_CALL) ? node->func_call : NULL;
        bool added_last = rewrite->position == rewrite->table->column_count && i + 1 == item->n_functions &&
                          !item->ordinality;
        if (call != NULL && call->n_funcname == 2 && !added_last &&
            is_renamed(rewrite, string_of(call->funcname[0]), string_of(call->funcname[1])))
            rewrite->changed = true;
    }
}

static bool check_views_of_routine(struct ddl *ddl, const struct relation *routine, const struct relation *table,
                                   size_t position)
{
    size_t count;
    const struct relation *const *users = schema_spelling(&ddl->txn->names, ddl->arena, routine->name, &count);
    for (size_t i = 0; i < count; i++) {
        struct rewrite search = {
            ddl,           inspect_function, schema_namespace_name(&ddl->txn->names, routine->namespace_oid),
            routine->name, .table = table,   .position = position};
        PgQuery__ParseResult *parsed;
        if (users[i]->view_sql == NULL) continue;
        if (!sql_parse(bytes_str(users[i]->view_sql), ddl->arena, &parsed, ddl->err) || !walk(&search, &parsed->base))
            return false;
        if (search.changed)
            return sql_fail(
                ddl->err, "0A000",
                "changing the columns of \"%s\" is not supported while view \"%s\" reads its rows from function %s",
                table->name, users[i]->name, routine->name);
    }
    return true;
}

static bool returns_rows_of(const struct relation *object, const struct relation *table)
{
    return object->routine != NULL &&
           (object->routine->result_relation == table->oid || object->routine->result == type_of_rows(table->oid));
}

bool views_check_routines(struct ddl *ddl, const struct relation *table, size_t position)
{
    size_t count;
    const struct relation *const *objects = schema_linked(&ddl->txn->names, ddl->arena,
                                                          link_of_id(LINK_USES, table->oid), &count);
    for (size_t i = 0; i < count; i++)
        if (returns_rows_of(objects[i], table) && !check_views_of_routine(ddl, objects[i], table, position))
            return false;
    return true;
}

bool views_follow_column(struct ddl *ddl, const struct relation *table, size_t position, const char *name)
{
    bool renamed = position != table->column_count && name != NULL;
    if (!views_save_resolved(ddl, table->oid) || (!renamed && !views_check_routines(ddl, table, position)))
        return false;
    size_t count;
    const struct relation *const *objects = schema_linked(&ddl->txn->names, ddl->arena,
                                                          link_of_id(LINK_USES, table->oid), &count);
    /* Routines come first: a body is bound through the views that it names, which can't be bound once they have the new name. */
    for (int routines = 1; routines >= 0; routines--)
        for (size_t i = 0; i < count; i++)
            if ((objects[i]->routine != NULL) == routines && view_names(objects[i], table->oid) &&
                !view_follow_column(ddl, objects[i], table, position, name))
                return false;
    return true;
}
