/* built_in_catalogs.c - the rows of pg_type, pg_proc, pg_operator and pg_cast.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/catalogs/built_in_catalogs.h"

#include "scalar/derived/derived.h"
#include "scalar/value/added_types.h"
#include "scalar/value/range.h"
#include "sql/catalog/names/overloads.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/catalogs/routine_catalogs.h"
#include "sql/system/lookup.h"

enum { OID_FIRST_CAST = 10000, ROWS_OF_A_SET = 1000 };

uint32_t built_in_oid(const struct function *function)
{
    if (function == NULL) return 0;
    if (strcmp(function->name, "array_in") == 0) return OID_ARRAY_IN;
    if (strcmp(function->name, "enum_in") == 0) return OID_ENUM_IN;
    return OID_FIRST_FUNCTION + (uint32_t)function_number(function);
}

const struct function *built_in_by_oid(uint32_t oid)
{
    if (oid == OID_ARRAY_IN || oid == OID_ENUM_IN) return function_named(oid == OID_ARRAY_IN ? "array_in" : "enum_in");
    return oid >= OID_FIRST_FUNCTION ? function_at(oid - OID_FIRST_FUNCTION) : NULL;
}

static void row_function(struct system_scan *scan, const char *column, const struct function *function)
{
    row_int(scan, column, built_in_oid(function));
}

/* ---- pg_type ---- */

bool type_is_by_value(uint32_t type)
{
    int length = type_length(type);
    return length == 1 || length == 2 || length == 4 || (length == 8 && type != TYPE_MACADDR8);
}

int type_alignment(uint32_t type)
{
    int length = type_length(type);
    uint32_t inner = range_kind_of(type) != NULL ? range_kind_of(type)->element : type_element(type);
    if (inner != TYPE_NONE) return type_alignment(inner) == 'd' ? 'd' : 'i';
    if (length == 1 || length == -2 || type == TYPE_NAME || type == TYPE_UUID) return 'c';
    if (length == 2 || type == TYPE_TID) return 's';
    if (length > 0) return length >= 8 && type != TYPE_MACADDR8 && type != TYPE_ACLITEM ? 'd' : 'i';
    bool is_snapshot = type_info(type) != NULL && strstr(type_info(type)->name, "snapshot") != NULL;
    return is_snapshot || strchr("PCG", type_category(type)) != NULL ? 'd' : 'i';
}

int type_storage(uint32_t type)
{
    if (type_length(type) != -1 || type == TYPE_INT2VECTOR || type == TYPE_OIDVECTOR || type == TYPE_TSQUERY)
        return 'p';
    return type == TYPE_NUMERIC || type_category(type) == 'I' ? 'm' : 'x';
}

static int kind_of(uint32_t type)
{
    if (type_category(type) == 'P' || type == TYPE_UNKNOWN || type == TYPE_RECORD_ARRAY) return 'p';
    if (range_kind_of(type) != NULL) return type_is_range(type) ? 'r' : 'm';
    return type_is_enum(type) ? 'e' : 'b';
}

static void row_type_functions(struct system_scan *scan, uint32_t type, uint32_t base)
{
    static const char *const columns[TYPE_ROLE_COUNT] = {"typinput", "typoutput", "typreceive", "typsend",
                                                         "typmodin", "typmodout", "typanalyze", "typsubscript"};
    bool is_domain = type != base && !type_is_array(type);
    for (enum type_role role = 0; role < TYPE_ROLE_COUNT; role++) {
        if (!is_domain) row_function(scan, columns[role], function_of_type(type, role));
        else if (role == ROLE_INPUT) row_function(scan, columns[role], function_named("domain_in"));
        else if (role == ROLE_RECEIVE) row_function(scan, columns[role], function_named("domain_recv"));
        else if (role == ROLE_OUTPUT || role == ROLE_SEND || role == ROLE_ANALYZE)
            row_function(scan, columns[role], function_of_type(base, role));
    }
}

static void add_type(struct system_scan *scan, uint32_t type, uint32_t namespace_oid, const struct relation *object)
{
    if (type == TYPE_NONE || namespace_oid == 0 || !lookup_wants_oid(scan, type)) return;
    const struct type_info *info = type_info(type);
    uint32_t base = type_use_of(&scan->txn->names, type).type;
    int length = type_length(base);
    row_begin(scan);
    row_int(scan, "oid", type);
    row_text(scan, "typname", type_name(&scan->context, type));
    row_int(scan, "typnamespace", namespace_oid);
    row_int(scan, "typowner", relation_owner_oid(scan, object));
    row_int(scan, "typlen", length);
    row_int(scan, "typbyval", type_is_by_value(base));
    row_char(scan, "typtype", kind_of(type));
    row_char(scan, "typcategory", type == TYPE_RECORD_ARRAY ? 'P' : type_category(base));
    row_int(scan, "typispreferred", info != NULL && info->preferred);
    row_int(scan, "typisdefined", true);
    row_char(scan, "typdelim", type_delimiter(type_is_array(base) ? type_element(base) : base));
    row_int(scan, "typelem", type_subscript_result(type));
    row_int(scan, "typarray", type_array_of(type));
    row_type_functions(scan, type, base);
    row_char(scan, "typalign", type_alignment(base));
    row_char(scan, "typstorage", type_storage(base));
    row_int(scan, "typtypmod", -1);
    row_int(scan, "typcollation", type_collation(base));
    if (object != NULL) row_user_type(scan, object);
    row_end(scan);
}

bool pg_type_rows(struct system_scan *scan)
{
    const struct type_info *info;
    for (size_t i = 0; (info = type_info_at(i)) != NULL; i++) {
        add_type(scan, info->oid, member_namespace(scan->txn, info->extension), NULL);
        add_type(scan, info->array_oid, member_namespace(scan->txn, info->extension), NULL);
    }
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        uint32_t type = object_type_oid(object);
        if (type == TYPE_NONE) continue;
        add_type(scan, type, object->namespace_oid, object);
        add_type(scan, type_array_of(type), object->namespace_oid, NULL);
    }
    return !scan->failed;
}

/* ---- pg_proc, pg_operator, pg_aggregate and pg_cast ---- */

uint32_t function_namespace(struct system_scan *scan, const struct function *function)
{
    if ((function->flags & FUNCTION_HIDDEN) != 0 || function->name[0] == '\0') return 0;
    uint32_t oid = built_in_namespace(&scan->txn->names, function);
    return oid != OID_NAMESPACE_CAIRN || shows_own_schema(scan) ? oid : 0;
}

static void row_parameters(struct system_scan *scan, const struct function *function)
{
    size_t inputs = function_parameter_count(function), count = inputs;
    bool is_variadic = (function->flags & FUNCTION_VARIADIC) != 0;
    while (function->columns != NULL && function->columns[count - inputs].name != NULL) count++;
    struct value types[SYSTEM_COLUMNS_MAX], modes[SYSTEM_COLUMNS_MAX], names[SYSTEM_COLUMNS_MAX];
    bool has_names = function_parameter_name(function->name, 0) != NULL;
    ASSERT(count <= SYSTEM_COLUMNS_MAX);
    for (size_t i = 0; i < count; i++) {
        struct function_column parameter = i >= inputs
                                               ? function->columns[i - inputs]
                                               : (struct function_column){
                                                     has_names ? function_parameter_name(function->name, i) : NULL,
                                                     function->parameters[i]};
        bool spreads = is_variadic && i + 1 == inputs;
        if (spreads) row_int(scan, "provariadic", parameter.type);
        types[i] = value_int(spreads && parameter.type != TYPE_ANY ? type_array_of(parameter.type) : parameter.type);
        modes[i] = value_string(i >= inputs ? "o" : spreads ? "v" : "i");
        names[i] = value_string(parameter.name != NULL ? parameter.name : "");
    }
    row_int(scan, "pronargs", (int64_t)inputs);
    row_int(scan, "prorettype", function->result);
    row_array(scan, "proargtypes", types, inputs);
    if (count > inputs || is_variadic) {
        row_array(scan, "proallargtypes", types, count);
        row_array(scan, "proargmodes", modes, count);
    }
    if (count > inputs || (has_names && count > 0)) row_array(scan, "proargnames", names, count);
}

const char *function_shown_name(const struct function *function, uint32_t namespace_oid)
{
    return function->name + (namespace_oid == OID_NAMESPACE_CAIRN ? strlen("cairn.") : 0);
}

bool function_shows_strict(const struct function *function)
{
    if (function->kind == FUNCTION_WINDOW) return function->parameters[0] != TYPE_NONE;
    return function->kind != FUNCTION_AGGREGATE && (function->flags & FUNCTION_TAKES_NULL) == 0;
}

int function_shown_volatility(const struct function *function)
{
    if ((function->flags & FUNCTION_VOLATILE) != 0) return 'v';
    return (function->flags & (FUNCTION_STABLE | FUNCTION_DECLARED_STABLE)) != 0 ? 's' : 'i';
}

static void add_function(struct system_scan *scan, const struct function *function, uint32_t namespace_oid)
{
    unsigned flags = function->flags;
    bool is_aggregate = function->kind == FUNCTION_AGGREGATE;
    const char *name = function_shown_name(function, namespace_oid);
    row_begin(scan);
    row_function(scan, "oid", function);
    row_text(scan, "proname", name);
    row_int(scan, "pronamespace", namespace_oid);
    row_int(scan, "proowner", owner_oid(scan->txn, NULL));
    row_int(scan, "prolang", OID_LANGUAGE_INTERNAL);
    row_set(scan, "procost", value_float(1));
    row_set(scan, "prorows", value_float(function->kind == FUNCTION_SET ? ROWS_OF_A_SET : 0));
    row_char(scan, "prokind", is_aggregate ? 'a' : function->kind == FUNCTION_WINDOW ? 'w' : 'f');
    row_int(scan, "proisstrict", function_shows_strict(function));
    row_int(scan, "proretset", function->kind == FUNCTION_SET);
    row_char(scan, "provolatile", function_shown_volatility(function));
    row_char(scan, "proparallel", (flags & FUNCTION_SESSION) != 0 ? 'r' : 's');
    row_parameters(scan, function);
    row_text(scan, "prosrc", is_aggregate ? "aggregate_dummy" : name);
    row_end(scan);
}

bool pg_proc_rows(struct system_scan *scan)
{
    add_routine_rows(scan);
    const struct function *function;
    for (size_t number = 0; (function = function_at(number)) != NULL; number++) {
        uint32_t namespace_oid = function->kind != FUNCTION_OPERATOR ? function_namespace(scan, function) : 0;
        if (namespace_oid != 0) add_function(scan, function, namespace_oid);
    }
    return !scan->failed;
}

static uint32_t function_oid_of(struct system_scan *scan, const struct user_operator *operation)
{
    struct resolved_call call;
    return operation->built_in != NULL && operator_built_in(&scan->context, operation, &call)
               ? built_in_oid(call.function)
               : operation->routine_oid;
}

static void add_user_operator(struct system_scan *scan, const struct relation *object)
{
    const struct user_operator *operation = object->operation;
    row_begin(scan);
    row_int(scan, "oid", object->oid);
    row_text(scan, "oprname", object->name);
    row_int(scan, "oprnamespace", object->namespace_oid);
    row_int(scan, "oprowner", relation_owner_oid(scan, object));
    row_char(scan, "oprkind", operation->left != TYPE_NONE ? 'b' : 'l');
    row_int(scan, "oprleft", operation->left);
    row_int(scan, "oprright", operation->right);
    row_int(scan, "oprresult", operation->result);
    row_int(scan, "oprcode", function_oid_of(scan, operation));
    row_end(scan);
}

static void add_user_cast(struct system_scan *scan, const struct relation *object)
{
    uint32_t function_oid = function_oid_of(scan, object->operation);
    row_begin(scan);
    row_int(scan, "oid", object->oid);
    row_int(scan, "castsource", object->operation->right);
    row_int(scan, "casttarget", object->operation->result);
    row_int(scan, "castfunc", function_oid);
    row_char(scan, "castcontext", (int)object->operation->reach);
    row_char(scan, "castmethod", function_oid != 0 ? 'f' : 'i');
    row_end(scan);
}

bool pg_operator_rows(struct system_scan *scan)
{
    for (size_t i = 0; i < scan->object_count; i++)
        if (scan->objects[i]->kind == OBJECT_OPERATOR) add_user_operator(scan, scan->objects[i]);
    const struct function *function;
    for (size_t number = 0; (function = function_at(number)) != NULL; number++) {
        if (function->kind != FUNCTION_OPERATOR || function_namespace(scan, function) == 0) continue;
        bool binary = function_parameter_count(function) == 2;
        struct operator_parts parts = operator_parts_of(function);
        row_begin(scan);
        row_function(scan, "oid", function);
        row_text(scan, "oprname", function->name);
        row_int(scan, "oprnamespace", function_namespace(scan, function));
        row_int(scan, "oprowner", owner_oid(scan->txn, NULL));
        row_char(scan, "oprkind", binary ? 'b' : 'l');
        row_int(scan, "oprcanmerge", function->comparison == COMPARE_EQ);
        row_int(scan, "oprcanhash", function->comparison == COMPARE_EQ);
        row_int(scan, "oprleft", binary ? function->parameters[0] : 0);
        row_int(scan, "oprright", function->parameters[binary]);
        row_int(scan, "oprresult", function->result);
        row_function(scan, "oprcom", parts.commutator);
        row_function(scan, "oprnegate", parts.negator);
        row_function(scan, "oprcode", parts.function);
        row_function(scan, "oprrest", parts.restriction_estimator);
        row_function(scan, "oprjoin", parts.join_estimator);
        row_end(scan);
    }
    return !scan->failed;
}

void row_built_in_aggregate(struct system_scan *scan, const struct function *aggregate)
{
    struct aggregate_parts parts = aggregate_parts_of(aggregate);
    bool is_hypothetical = (aggregate->flags & FUNCTION_VARIADIC) != 0;
    if ((aggregate->flags & FUNCTION_ORDERED_SET) != 0) {
        row_char(scan, "aggkind", is_hypothetical ? 'h' : 'o');
        row_int(scan, "aggnumdirectargs", (int64_t)function_parameter_count(aggregate) - !is_hypothetical);
        row_char(scan, "aggfinalmodify", is_hypothetical ? 'w' : 's');
        row_char(scan, "aggmfinalmodify", is_hypothetical ? 'w' : 's');
    }
    row_function(scan, "aggtransfn", parts.step);
    row_function(scan, "aggfinalfn", parts.finish);
    row_function(scan, "aggcombinefn", parts.combine);
    row_int(scan, "aggfinalextra",
            is_hypothetical || (parts.finish != NULL && type_category(aggregate->result) == 'P'));
    row_function(scan, "aggsortop", parts.sort_operator);
    row_int(scan, "aggtranstype", parts.state_type);
    row_text(scan, "agginitval", parts.initial_state);
}

bool pg_cast_rows(struct system_scan *scan)
{
    const struct type_info *from, *to;
    int64_t oid = OID_FIRST_CAST;
    for (size_t i = 0; i < scan->object_count; i++)
        if (scan->objects[i]->kind == OBJECT_CAST) add_user_cast(scan, scan->objects[i]);
    for (size_t i = 0; (from = type_info_at(i)) != NULL; i++) {
        for (size_t j = 0; (to = type_info_at(j)) != NULL; j++) {
            enum cast_method method = cast_method_of(from->oid, to->oid);
            if (method == CAST_NOT_LISTED) continue;
            oid++;
            if (member_namespace(scan->txn, from->extension) == 0 || member_namespace(scan->txn, to->extension) == 0)
                continue;
            row_begin(scan);
            row_int(scan, "oid", oid);
            row_int(scan, "castsource", from->oid);
            row_int(scan, "casttarget", to->oid);
            row_function(scan, "castfunc", function_of_cast(from->oid, to->oid));
            row_char(scan, "castcontext",
                     cast_allowed(from->oid, to->oid, CAST_IMPLICIT)     ? 'i'
                     : cast_allowed(from->oid, to->oid, CAST_ASSIGNMENT) ? 'a'
                                                                         : 'e');
            row_char(scan, "castmethod", (int)method);
            row_end(scan);
        }
    }
    return !scan->failed;
}
