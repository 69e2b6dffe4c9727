/* functions.c - the functions of pg_catalog that look at the schema.
 * SPDX-License-Identifier: Apache-2.0 */
#include <strings.h>

#include "data/read_only.h"
#include "router/gate/gate.h"
#include "scalar/func/support.h"
#include "scalar/value/charset.h"
#include "sql/bind/names/qualified.h"
#include "sql/bind/print/print.h"
#include "sql/bind/stored/user_types.h"
#include "sql/catalog/databases/database_comment.h"
#include "sql/catalog/indexes/operator_classes.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/names/overloads.h"
#include "sql/catalog/objects/statistics_objects.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/txn.h"
#include "sql/storage/sizes.h"
#include "sql/storage/statistics.h"
#include "sql/storage/table.h"
#include "sql/system/cairn/bucket_functions.h"
#include "sql/system/cairn/documents.h"
#include "sql/system/cairn/grant_checks.h"
#include "sql/system/cairn/key_descriptions.h"
#include "sql/system/cairn/past_functions.h"
#include "sql/system/cairn/topics.h"
#include "sql/system/cairn/undo_functions.h"
#include "sql/system/catalogs/built_in_catalogs.h"
#include "sql/system/catalogs/column_statistics.h"
#include "sql/system/catalogs/large_object_catalogs.h"
#include "sql/system/catalogs/replication_catalogs.h"
#include "sql/system/catalogs/routine_catalogs.h"
#include "sql/system/catalogs/statistics_catalogs.h"
#include "sql/system/definitions/partition_conditions.h"
#include "sql/system/functions/index_properties.h"
#include "sql/system/system_internal.h"

static bool give_text(struct value *out, const char *text)
{
    return give(out, text != NULL ? value_string(text) : value_null());
}
static uint32_t oid_of(struct value value) { return (uint32_t)value.i; }

/* The optional last argument of the pg_get_ functions. */
static bool wants_pretty(const struct call *call, const struct value *args)
{
    size_t last = call->argument_count - 1;
    return call->argument_types[last] == TYPE_BOOL && args[last].i != 0;
}

static bool format_type(struct call *call, const struct value *args, struct value *out)
{
    if (args[0].null) return give(out, args[0]);
    uint32_t type = oid_of(args[0]);
    if (type == TYPE_BPCHAR && !args[1].null && args[1].i < 0)
        return give_text(out, "bpchar"); /* `character` means character(1) */
    if (type == TYPE_BIT && !args[1].null && args[1].i < 0) return give_text(out, "\"bit\"");
    return give_text(
        out, type == TYPE_NONE
                 ? "-"
                 : type_for_reader(call->context, type, args[1].null ? -1 : modifier_declared((int32_t)args[1].i)));
}

static bool is_partition_bound(struct bytes text)
{
    return bytes_equal(text, BYTES_LIT("DEFAULT")) ||
           bytes_equal(bytes_of(text.p, MIN(text.n, strlen("FOR VALUES"))), BYTES_LIT("FOR VALUES"));
}

/* A pg_node_tree already holds SQL text: one expression, or the list of an index's. */
static bool get_expression(struct call *call, const struct value *args, struct value *out)
{
    if (!wants_pretty(call, args)) return give(out, args[0]);
    if (is_partition_bound(value_view(args[0]))) return give(out, args[0]);
    struct arena *arena = call->context->arena;
    const char *list = arena_printf(arena, "ARRAY[%s]", arena_string(arena, value_view(args[0])));
    const char *pretty = sql_show_expression(call->context, list, true) + strlen("ARRAY[");
    return give(out, value_bytes(bytes_of(pretty, strlen(pretty) - 1)));
}

static bool get_index(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *table;
    const struct index *index = schema_index(&call->context->txn->names, oid_of(args[0]), &table);
    size_t column = call->argument_count > 1 ? (size_t)args[1].i : 0;
    if (index == NULL) return give(out, value_null());
    if (column-- == 0) return give_text(out, index_definition(call->context, table, index, wants_pretty(call, args)));
    if (column < index->key_count)
        return give_text(out,
                         index_key_definition(call->context, table, &index->keys[column], wants_pretty(call, args)));
    column -= index->key_count;
    return give_text(out, column < index->included_count
                              ? quoted_name(call->context, table->columns[index->included[column]].name)
                              : "");
}

static bool get_constraint(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *table;
    const struct constraint *constraint = find_constraint(call->context->txn, oid_of(args[0]), &table);
    return give_text(out, constraint != NULL
                              ? constraint_definition(call->context, table, constraint, wants_pretty(call, args))
                              : NULL);
}

static bool relation_argument(struct call *call, const struct value *args, size_t position, const struct relation **out)
{
    uint32_t oid = oid_of(args[position]);
    if (call->argument_types[position] == TYPE_TEXT &&
        !system_object_oid(call->context, TYPE_REGCLASS, value_view(args[position]), &oid))
        return false;
    *out = schema_object(&call->context->txn->names, oid);
    return true;
}

static bool get_view(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *view;
    return relation_argument(call, args, 0, &view) &&
           give_text(out, view != NULL && view->oid >= OID_FIRST_USER && view->view_sql != NULL
                              ? view_definition(call->context, view, wants_pretty(call, args))
                              : NULL);
}

/* The only rules are those that stand for views. Each has its view's oid. */
static bool get_rule(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    const struct relation *view = schema_object(&context->txn->names, oid_of(args[0]));
    if (view == NULL || view->oid < OID_FIRST_USER || view->view_sql == NULL || view->kind == OBJECT_POLICY)
        return give(out, value_null());
    bool pretty = wants_pretty(call, args);
    return give_text(out, arena_printf(context->arena, "CREATE RULE \"_RETURN\" AS\n    ON SELECT TO %s DO INSTEAD %s",
                                       pretty ? system_object_name(context, TYPE_REGCLASS, view->oid)
                                              : qualified_name(context, view->namespace_oid, view->name),
                                       view_definition(context, view, pretty)));
}

static bool get_serial_sequence(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *table;
    if (!relation_argument(call, args, 0, &table)) return false;
    const char *name = arena_string(call->context->arena, value_view(args[1]));
    int position = table != NULL ? relation_find_column(table, name) : -1;
    if (position < 0)
        return sql_fail(call->context->error, "42703", "column \"%s\" of relation \"%.*s\" does not exist", name,
                        SHOWN(value_view(args[0])));
    size_t count;
    const struct relation *const *objects = schema_linked(&call->context->txn->names, call->context->arena,
                                                          link_of_id(LINK_OWNER, table->oid), &count);
    for (size_t i = 0; i < count; i++) {
        const struct sequence *sequence = &objects[i]->sequence;
        if (objects[i]->kind == OBJECT_SEQUENCE && sequence->owner_oid == table->oid &&
            sequence->owner_number == table->columns[position].number)
            return give_text(out, qualified_name(call->context, objects[i]->namespace_oid, objects[i]->name));
    }
    return give(out, value_null());
}

static bool get_user(struct call *call, const struct value *args, struct value *out)
{
    uint32_t oid = oid_of(args[0]);
    const char *name = role_name(call->context, oid);
    return give_text(out, name != NULL ? name : arena_printf(call->context->arena, "unknown (OID=%u)", oid));
}

static const struct function *function_of(struct value oid) { return built_in_by_oid(oid_of(oid)); }

static bool get_function_arguments(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *object = routine_by_oid(call->context, oid_of(args[0]));
    if (object != NULL)
        return give_text(out, routine_arguments(call->context, object->routine, call->function->variant != 0));
    const struct function *function = function_of(args[0]);
    const char *list = function != NULL ? "" : NULL;
    for (size_t i = 0; function != NULL && i < function_parameter_count(function); i++)
        list = arena_printf(call->context->arena, "%s%s%s", list, i > 0 ? ", " : "",
                            type_format(call->context, function->parameters[i], -1));
    return give_text(out, list);
}

static bool get_function_definition(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *object = routine_by_oid(call->context, oid_of(args[0]));
    if (object == NULL && function_of(args[0]) != NULL)
        return sql_unsupported(call->context->error, "the definition of a built-in function");
    if (object != NULL && object->routine->step_oid != 0)
        return sql_fail(call->context->error, "42809", "\"%s\" is an aggregate function", object->name);
    return give_text(out, object != NULL ? routine_definition(call->context, object) : NULL);
}

static bool get_function_body(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *object = routine_by_oid(call->context, oid_of(args[0]));
    return give_text(out, object != NULL ? routine_atomic_body(call->context, object->routine) : NULL);
}

static bool get_trigger_definition(struct call *call, const struct value *args, struct value *out)
{
    return give_text(out,
                     trigger_definition(call->context, oid_of(args[0]), call->argument_count > 1 && args[1].i != 0));
}

static bool trigger_depth(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(routine_runner()->trigger_depth(call->context->txn)));
}

static bool get_parameter_default(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *object = routine_by_oid(call->context, (uint32_t)args[0].i);
    bool exists = object != NULL && args[1].i >= 1 && (size_t)args[1].i <= object->routine->parameter_count;
    const char *text = exists ? object->routine->parameters[args[1].i - 1].default_sql : NULL;
    return give(out, text != NULL ? value_string(expression_definition(call->context, text)) : value_null());
}

static bool get_function_result(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *object = routine_by_oid(call->context, oid_of(args[0]));
    if (object != NULL) return give_text(out, routine_result(call->context, object->routine));
    const struct function *function = function_of(args[0]);
    if (function == NULL) return give(out, value_null());
    return give_text(out, arena_printf(call->context->arena, "%s%s", function->kind == FUNCTION_SET ? "SETOF " : "",
                                       type_format(call->context, function->result, -1)));
}

static bool table_is_visible(struct call *call, const struct value *args, struct value *out)
{
    uint32_t namespace_oid;
    const char *name;
    if (!class_identity(call->context->txn, oid_of(args[0]), &namespace_oid, &name)) return give(out, value_null());
    return give(out, value_bool(find_class(call->context->txn, NULL, name) == oid_of(args[0])));
}

/* `variant` is the kind of a user's object. */
static bool function_is_visible(struct call *call, const struct value *args, struct value *out)
{
    struct sql_names *names = &call->context->txn->names;
    const struct relation *object = oid_of(args[0]) >= OID_FIRST_USER ? schema_object(names, oid_of(args[0])) : NULL;
    if (object != NULL && (int)object->kind == call->function->variant)
        return give(out, value_bool(overload_is_visible(names, call->context->arena, object)));
    const struct function *function = function_of(args[0]);
    return give(out, function != NULL ? value_bool(built_in_is_visible(names, call->context->arena, function))
                                      : value_null());
}

static bool type_is_visible(struct call *call, const struct value *args, struct value *out)
{
    uint32_t type = oid_of(args[0]);
    if (type_name(call->context, type) == NULL) return give(out, value_null());
    if (type >= TYPE_CITEXT) type &= ~1u;
    else if (type_info(type) == NULL) type = type_element(type);
    struct type_use found = schema_find_type(&call->context->txn->names, NULL, type_name(call->context, type));
    return give(out, value_bool(type_declared(found.type, found.modifier) == type));
}

static bool failed_for_other_database(const struct call *call)
{
    return strncmp(call->context->error->message, SQL_CROSS_DATABASE, strlen(SQL_CROSS_DATABASE)) == 0;
}

/* to_regclass and its kin: NULL where the cast would find nothing. */
static bool to_object(struct call *call, const struct value *args, struct value *out)
{
    uint32_t oid;
    if (system_object_oid(call->context, call->result_type, value_view(args[0]), &oid))
        return give(out, value_int(oid));
    if (failed_for_other_database(call)) return false;
    return strstr("42P01 3F000 42704 42725 42883 0A000", call->context->error->sqlstate) != NULL &&
           give(out, value_null());
}

static bool object_description(struct call *call, const struct value *args, struct value *out)
{
    if (call->argument_count == 2 && bytes_equal(value_view(args[1]), BYTES_LIT("pg_largeobject")))
        return large_object_description(call->context, oid_of(args[0]), out);
    struct sql_txn *txn = call->context->txn;
    const struct relation *object;
    const struct index *index = schema_index(&txn->names, oid_of(args[0]), &object);
    if (index != NULL) return give_text(out, index->comment);
    object = schema_object(&txn->names,
                           type_is_composite(oid_of(args[0])) ? type_object(oid_of(args[0])) : oid_of(args[0]));
    if (object != NULL) return give_text(out, object_comment(object));
    for (uint32_t after = 0;
         (object = schema_next_linked(&txn->names, link_of_id(LINK_PART, oid_of(args[0])), &after)) != NULL;)
        for (size_t i = 0; i < object->trigger_count; i++)
            if (object->triggers[i].oid == oid_of(args[0])) return give_text(out, object->triggers[i].comment);
    const struct statistics_object *statistics = statistics_with_oid(&txn->names, oid_of(args[0])).object;
    if (statistics != NULL) return give_text(out, statistics->comment);
    const struct constraint *constraint = find_constraint(txn, oid_of(args[0]), &object);
    return give_text(out, constraint != NULL ? constraint->comment : NULL);
}

static bool shared_description(struct call *call, const struct value *args, struct value *out)
{
    const char *comment = NULL;
    return (!bytes_equal(value_view(args[1]), BYTES_LIT("pg_database")) ||
            database_comment_read(call->context, oid_of(args[0]), &comment)) &&
           give_text(out, comment);
}

static bool column_description(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *table = schema_object(&call->context->txn->names, oid_of(args[0]));
    int position = table != NULL ? relation_column_by_number(table, (int16_t)args[1].i) : -1;
    return give_text(out, position >= 0 ? table->columns[position].comment : NULL);
}

static bool encoding_name(struct call *call, const struct value *args, struct value *out)
{
    return give_text(out, (uint64_t)args[0].i < CHARSET_COUNT ? charset_name((int)args[0].i) : "");
}

static bool encoding_width(struct call *call, const struct value *args, struct value *out)
{
    return give(out, (uint64_t)args[0].i < CHARSET_COUNT ? value_int(charset_character_bytes_max((int)args[0].i))
                                                         : value_null());
}

static bool encoding_number(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(charset_find(value_view(args[0]))));
}

static bool client_encoding(struct call *call, const struct value *args, struct value *out)
{
    return give_text(out, charset_name(call->context->txn->settings->client_charset));
}

static bool database_encoding(struct call *call, const struct value *args, struct value *out)
{
    return give_text(out, "UTF8");
}

/* Looks up a kind of object that Cairn does not have, such as a trigger; PostgreSQL too gives NULL for an unknown oid. */
static bool no_such_object(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_null());
}

static bool is_in_recovery(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(data_role(data_of(call->context->txn->data)) != CLUSTER_PRIMARY));
}

static bool last_replay_time(struct call *call, const struct value *args, struct value *out)
{
    const struct catalog *catalog = gate_catalog(data_gate(data_of(call->context->txn->data)));
    uint64_t ms = catalog_standby_applied(catalog, catalog_standby_id(catalog)).ms;
    return give(out, ms != 0 ? value_int((int64_t)ms * 1000 - SQL_EPOCH_UNIX_US) : value_null());
}

static bool empty_text(struct call *call, const struct value *args, struct value *out) { return give_text(out, ""); }

static bool options_to_table(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if ((size_t)state->position >= array_count(args[0])) return end_of_set(state);
    struct bytes option = value_view(array_at(args[0], (size_t)state->position++));
    const uint8_t *equals = memchr(option.p, '=', option.n);
    size_t length = equals != NULL ? (size_t)(equals - option.p) : option.n;
    row[0] = value_bytes(bytes_of(option.p, length));
    row[1] = equals != NULL ? value_bytes(text_from(option, length + 1)) : value_null();
    return true;
}

static bool expand_array(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if ((size_t)state->position >= array_count(args[0])) return end_of_set(state);
    row[0] = array_at(args[0], (size_t)state->position++);
    row[1] = value_int(state->position);
    return true;
}

static bool relation_size(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    const struct relation *table = NULL;
    const struct index *index = schema_index(&txn->names, oid_of(args[0]), &table);
    if (index == NULL) table = schema_object(&txn->names, oid_of(args[0]));
    if (table == NULL) return give(out, value_null());
    const char *fork = call->argument_count > 1 ? arena_string(call->context->arena, value_view(args[1])) : "main";
    if (strcmp(fork, "fsm") == 0 || strcmp(fork, "vm") == 0 || strcmp(fork, "init") == 0)
        return give(out, value_int(0));
    if (strcmp(fork, "main") != 0) return sql_fail(call->context->error, "22023", "invalid fork name");
    uint64_t bytes = 0;
    unsigned parts = (unsigned)call->function->variant;
    bool ok = index == NULL
                  ? table_add_bytes(txn, table, parts, &bytes, call->context->error)
                  : parts == PART_INDEXES || statistics_recent_bytes(txn, table, index, &bytes, call->context->error);
    return ok && give(out, value_int((int64_t)bytes));
}

static bool estimated_rows(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *table = schema_object(&call->context->txn->names, oid_of(args[0]));
    bool is_table = table != NULL && table->kind == OBJECT_TABLE;
    return give(out, value_int(is_table ? (int64_t)statistics_live_rows(call->context->txn, table) : 0));
}

static bool own_temporary_schema(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(schema_find_namespace(&call->context->txn->names, "pg_temp")));
}

static bool is_other_temporary_schema(struct call *call, const struct value *args, struct value *out)
{
    const char *name = schema_namespace_name(&call->context->txn->names, oid_of(args[0]));
    bool temporary = name != NULL && strncmp(name, "pg_temp_", strlen("pg_temp_")) == 0;
    return give(
        out, value_bool(temporary && oid_of(args[0]) != schema_find_namespace(&call->context->txn->names, "pg_temp")));
}

static const struct function_column option_columns[] = {{"option_name", TYPE_TEXT}, {"option_value", TYPE_TEXT}, {0}};
static const struct function_column expanded_columns[] = {{"x", TYPE_ANYELEMENT}, {"n", TYPE_INT4}, {0}};

static bool collation_is_visible(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct collation collation;
    if (!collation_describe(txn, call->context->arena, oid_of(args[0]), &collation)) return give(out, value_null());
    return give(out, value_bool(collation_find(&txn->names, NULL, collation.name) == oid_of(args[0])));
}

static bool search_configuration_is_visible(struct call *call, const struct value *args, struct value *out)
{
    bool exists = system_object_name(call->context, TYPE_REGCONFIG, oid_of(args[0])) != NULL;
    return give(out, exists ? value_bool(configuration_is_visible(call->context, oid_of(args[0]))) : value_null());
}

/* A family has the oid of its class. */
static bool class_is_visible(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct index_class class;
    for (size_t position = 0; index_class_next(call->context->arena, &position, &class);)
        if (class.oid == oid_of(args[0]))
            return give(out,
                        value_bool(search_path_reaches(&txn->names, NULL, member_namespace(txn, class.extension))));
    return give(out, value_null());
}

static bool sequence_last_value(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    const struct relation *sequence = schema_object(&context->txn->names, oid_of(args[0]));
    struct sequence_position at;
    if (sequence == NULL || sequence->kind != OBJECT_SEQUENCE)
        return sql_fail(context->error, "42809", "\"%s\" is not a sequence",
                        value_describe(context, TYPE_REGCLASS, args[0]));
    return privileges_check_sequence(context->txn, sequence, MAY_READ, context->error) &&
           sequence_position(context->txn, sequence, &at, context->error) &&
           give(out, at.called ? value_int(at.last_value) : value_null());
}

const struct function system_functions[] = {
    SQL_FUNCTION("format_type", format_type, TYPE_TEXT, (TYPE_OID, TYPE_INT4),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_expr", get_expression, TYPE_TEXT, (TYPE_PG_NODE_TREE, TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_expr", get_expression, TYPE_TEXT, (TYPE_PG_NODE_TREE, TYPE_OID, TYPE_BOOL),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_indexdef", get_index, TYPE_TEXT, (TYPE_OID), .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_indexdef", get_index, TYPE_TEXT, (TYPE_OID, TYPE_INT4, TYPE_BOOL),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_constraintdef", get_constraint, TYPE_TEXT, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_constraintdef", get_constraint, TYPE_TEXT, (TYPE_OID, TYPE_BOOL),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_viewdef", get_view, TYPE_TEXT, (TYPE_OID), .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_viewdef", get_view, TYPE_TEXT, (TYPE_OID, TYPE_BOOL),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_viewdef", get_view, TYPE_TEXT, (TYPE_OID, TYPE_INT4),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_viewdef", get_view, TYPE_TEXT, (TYPE_TEXT), .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_viewdef", get_view, TYPE_TEXT, (TYPE_TEXT, TYPE_BOOL),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_serial_sequence", get_serial_sequence, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_userbyid", get_user, TYPE_NAME, (TYPE_OID), .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_function_arguments", get_function_arguments, TYPE_TEXT, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION, .variant = true),
    SQL_FUNCTION("pg_get_functiondef", get_function_definition, TYPE_TEXT, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_trigger_depth", trigger_depth, TYPE_INT4, (TYPE_NONE),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_function_identity_arguments", get_function_arguments, TYPE_TEXT, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_function_arg_default", get_parameter_default, TYPE_TEXT, (TYPE_OID, TYPE_INT4),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_function_result", get_function_result, TYPE_TEXT, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_table_is_visible", table_is_visible, TYPE_BOOL, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_type_is_visible", type_is_visible, TYPE_BOOL, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_function_is_visible", function_is_visible, TYPE_BOOL, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION, .variant = OBJECT_ROUTINE),
    SQL_FUNCTION("pg_operator_is_visible", function_is_visible, TYPE_BOOL, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION, .variant = OBJECT_OPERATOR),
    SQL_FUNCTION("pg_opclass_is_visible", class_is_visible, TYPE_BOOL, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_opfamily_is_visible", class_is_visible, TYPE_BOOL, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_conversion_is_visible", no_such_object, TYPE_BOOL, (TYPE_OID), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("pg_statistics_obj_is_visible", statistics_are_visible, TYPE_BOOL, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_collation_is_visible", collation_is_visible, TYPE_BOOL, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("to_regclass", to_object, TYPE_REGCLASS, (TYPE_TEXT), .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("to_regtype", to_object, TYPE_REGTYPE, (TYPE_TEXT), .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("to_regnamespace", to_object, TYPE_REGNAMESPACE, (TYPE_TEXT),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_index_column_has_property", index_column_has_property, TYPE_BOOL,
                 (TYPE_REGCLASS, TYPE_INT4, TYPE_TEXT), .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("to_regprocedure", to_object, TYPE_REGPROCEDURE, (TYPE_TEXT),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("to_regproc", to_object, TYPE_REGPROC, (TYPE_TEXT), .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("to_regrole", to_object, TYPE_REGROLE, (TYPE_TEXT), .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("obj_description", object_description, TYPE_TEXT, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("obj_description", object_description, TYPE_TEXT, (TYPE_OID, TYPE_NAME),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("col_description", column_description, TYPE_TEXT, (TYPE_OID, TYPE_INT4),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("shobj_description", shared_description, TYPE_TEXT, (TYPE_OID, TYPE_NAME),
                 .flags = FUNCTION_SESSION | FUNCTION_STABLE),
    SQL_FUNCTION("pg_get_triggerdef", get_trigger_definition, TYPE_TEXT, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_triggerdef", get_trigger_definition, TYPE_TEXT, (TYPE_OID, TYPE_BOOL),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_ruledef", get_rule, TYPE_TEXT, (TYPE_OID), .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_ruledef", get_rule, TYPE_TEXT, (TYPE_OID, TYPE_BOOL),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_statisticsobjdef", get_statistics_definition, TYPE_TEXT, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_statisticsobjdef_columns", get_statistics_keys, TYPE_TEXT, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_tablespace_location", empty_text, TYPE_TEXT, (TYPE_OID), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("pg_encoding_to_char", encoding_name, TYPE_NAME, (TYPE_INT4), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("pg_char_to_encoding", encoding_number, TYPE_INT4, (TYPE_NAME), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("getdatabaseencoding", database_encoding, TYPE_NAME, (TYPE_NONE), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("pg_client_encoding", client_encoding, TYPE_NAME, (TYPE_NONE),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_last_wal_receive_lsn", no_such_object, TYPE_PG_LSN, (TYPE_NONE), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("pg_last_wal_replay_lsn", no_such_object, TYPE_PG_LSN, (TYPE_NONE), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("pg_last_xact_replay_timestamp", last_replay_time, TYPE_TIMESTAMPTZ, (TYPE_NONE),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_is_in_recovery", is_in_recovery, TYPE_BOOL, (TYPE_NONE),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_relation_size", relation_size, TYPE_INT8, (TYPE_REGCLASS, TYPE_TEXT),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .variant = PART_ROWS),
    SQL_FUNCTION("pg_relation_size", relation_size, TYPE_INT8, (TYPE_REGCLASS),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .variant = PART_ROWS),
    SQL_FUNCTION("pg_table_size", relation_size, TYPE_INT8, (TYPE_REGCLASS),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .variant = PART_ROWS),
    SQL_FUNCTION("pg_indexes_size", relation_size, TYPE_INT8, (TYPE_REGCLASS),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .variant = PART_INDEXES),
    SQL_FUNCTION("pg_total_relation_size", relation_size, TYPE_INT8, (TYPE_REGCLASS),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .variant = PART_ROWS | PART_INDEXES),
    SQL_FUNCTION("pg_stat_get_live_tuples", estimated_rows, TYPE_INT8, (TYPE_OID),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_my_temp_schema", own_temporary_schema, TYPE_OID, (TYPE_NONE),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_is_other_temp_schema", is_other_temporary_schema, TYPE_BOOL, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_function_sqlbody", get_function_body, TYPE_TEXT, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_ts_config_is_visible", search_configuration_is_visible, TYPE_BOOL, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION, .variant = OBJECT_SEARCH_CONFIGURATION),
    SQL_SET("cairn.documents", documents_next, TYPE_RECORD, (TYPE_TEXT, TYPE_TEXT),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .columns = document_columns),
    SQL_SET("cairn.documents", documents_next, TYPE_RECORD, (TYPE_TEXT, TYPE_TEXT, TYPE_JSONB),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .columns = document_columns),
    SQL_SET("cairn.documents", documents_next, TYPE_RECORD, (TYPE_TEXT, TYPE_TEXT, TYPE_ANY, TYPE_TEXT),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .columns = extended_document_columns),
    SQL_SET("cairn.entries", entries_next, TYPE_RECORD, (TYPE_TEXT), .flags = FUNCTION_VOLATILE | FUNCTION_SESSION,
            .columns = entry_columns),
    SQL_SET("cairn.entries", entries_next, TYPE_RECORD, (TYPE_TEXT, TYPE_TEXT),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .columns = entry_columns),
    SQL_SET("pg_get_publication_tables", publication_tables_next, TYPE_RECORD, (TYPE_TEXT),
            .flags = FUNCTION_SESSION | FUNCTION_STABLE, .columns = publication_table_columns),
    SQL_SET("pg_get_replication_slots", replication_slots_next, TYPE_RECORD, (TYPE_NONE),
            .flags = FUNCTION_SESSION | FUNCTION_VOLATILE, .columns = replication_slot_columns),
    SQL_FUNCTION("pg_get_replica_identity_index", replica_identity_index, TYPE_REGCLASS, (TYPE_REGCLASS),
                 .flags = FUNCTION_SESSION | FUNCTION_STABLE),
    SQL_FUNCTION("pg_relation_is_publishable", relation_is_publishable, TYPE_BOOL, (TYPE_REGCLASS),
                 .flags = FUNCTION_SESSION | FUNCTION_STABLE),
    SQL_FUNCTION("cairn.set_retention", set_retention, TYPE_VOID, (TYPE_INTERVAL),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    SQL_FUNCTION("cairn.set_collection_retention", set_collection_retention, TYPE_VOID, (TYPE_INTERVAL),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    SQL_FUNCTION("cairn.undo_collection", undo_collection, TYPE_VOID, (TYPE_TEXT),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    SQL_FUNCTION("cairn.undo_collection", undo_collection, TYPE_VOID, (TYPE_TEXT, TYPE_TEXT),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    SQL_FUNCTION("cairn.undo_database", undo_database, TYPE_VOID, (TYPE_TEXT),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    SQL_FUNCTION("cairn.undo_database", undo_database, TYPE_VOID, (TYPE_TEXT, TYPE_TEXT),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    SQL_SET("cairn.past", past_rows_next, TYPE_ANYELEMENT, (TYPE_ANYELEMENT, TYPE_TIMESTAMPTZ),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION | FUNCTION_TAKES_NULL),
    SQL_FUNCTION("cairn.register_bucket", register_bucket, TYPE_VOID,
                 (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT, TYPE_TEXT, TYPE_TEXT),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    SQL_FUNCTION("cairn.unregister_bucket", register_bucket, TYPE_VOID, (TYPE_TEXT),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    SQL_SET("cairn.registered_buckets", registered_buckets_next, TYPE_RECORD, (TYPE_NONE),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .columns = registered_bucket_columns),
    SQL_SET("cairn.undoable", undoable_next, TYPE_RECORD, (TYPE_NONE), .flags = FUNCTION_VOLATILE | FUNCTION_SESSION,
            .columns = undoable_columns),
    SQL_FUNCTION("cairn.state_rows", count_state_rows, TYPE_INT8, (TYPE_REGCLASS),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    SQL_SET("cairn.late_rows", late_rows_next, TYPE_RECORD, (TYPE_REGCLASS),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .columns = late_row_columns),
    SQL_SET("cairn.set_aside_rows", set_aside_rows_next, TYPE_RECORD, (TYPE_REGCLASS),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .columns = set_aside_row_columns),
    SQL_SET("cairn.rejected_rows", rejected_rows_next, TYPE_RECORD, (TYPE_REGCLASS),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .columns = rejected_row_columns),
    SQL_SET("pg_options_to_table", options_to_table, TYPE_RECORD, (TYPE_TEXT_ARRAY), .columns = option_columns,
            .flags = FUNCTION_DECLARED_STABLE),
    SQL_SET("_pg_expandarray", expand_array, TYPE_RECORD, (TYPE_ANYARRAY), .columns = expanded_columns),
    SQL_SET("cairn.check_table", check_table_next, TYPE_RECORD, (TYPE_REGCLASS),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .columns = finding_columns),
    SQL_SET("cairn.check_collection", check_collection_next, TYPE_RECORD, (TYPE_TEXT, TYPE_TEXT),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .columns = finding_columns),
    SQL_SET("cairn.describe_key", describe_key_next, TYPE_RECORD, (TYPE_TEXT, TYPE_BYTEA),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .columns = key_description_columns),
    SQL_SET("cairn.collections", collections_next, TYPE_RECORD, (TYPE_NONE),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .columns = collection_columns),
    SQL_SET("cairn.topics", topics_next, TYPE_RECORD, (TYPE_NONE), .flags = FUNCTION_VOLATILE | FUNCTION_SESSION,
            .columns = topic_columns),
    SQL_SET("cairn.collection_size", collection_size_next, TYPE_RECORD, (TYPE_TEXT, TYPE_TEXT),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .columns = collection_size_columns),
    SQL_SET("cairn.check_grants", check_grants_next, TYPE_RECORD, (TYPE_NONE),
            .flags = FUNCTION_VOLATILE | FUNCTION_SESSION, .columns = grant_finding_columns),
    {0},
};

/* The additions (scalar/func/registry.h). */
const struct function added_system_functions[] = {
    SQL_FUNCTION("pg_sequence_last_value", sequence_last_value, TYPE_INT8, (TYPE_REGCLASS),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_get_partition_constraintdef", partition_condition, TYPE_TEXT, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("to_regcollation", to_object, TYPE_REGCOLLATION, (TYPE_TEXT),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("to_regoper", to_object, TYPE_REGOPER, (TYPE_TEXT), .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("to_regoperator", to_object, TYPE_REGOPERATOR, (TYPE_TEXT),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_encoding_max_length", encoding_width, TYPE_INT4, (TYPE_INT4)),
    SQL_FUNCTION("pg_index_has_property", index_has_property, TYPE_BOOL, (TYPE_REGCLASS, TYPE_TEXT),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_indexam_has_property", index_method_has_property, TYPE_BOOL, (TYPE_OID, TYPE_TEXT),
                 .flags = FUNCTION_STABLE),
    SQL_FUNCTION("pg_stat_get_last_analyze_time", sample_time, TYPE_TIMESTAMPTZ, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_stat_get_mod_since_analyze", changes_since_sample, TYPE_INT8, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    {0},
};
