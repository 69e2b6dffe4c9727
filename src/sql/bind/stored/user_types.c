/* user_types.c - the names and fields of types, and the checks of domains.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/stored/user_types.h"

#include <stdio.h>

#include "scalar/expr/builder.h"
#include "sql/bind/stored/row_expression.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/object.h"
#include "sql/catalog/txn/txn.h"

const char *user_type_name(struct sql_context *context, uint32_t type)
{
    struct sql_names *names = &context->txn->names;
    uint32_t namespace_oid;
    const char *name;
    if (!type_identity(names, type, &namespace_oid, &name)) return NULL;
    struct type_use visible = schema_find_type(names, NULL, name);
    struct buf text = {0};
    if (type_declared(visible.type, visible.modifier) != type) {
        sql_quote_identifier(bytes_str(schema_namespace_name(names, namespace_oid)), &text);
        buf_put_u8(&text, '.');
    }
    sql_quote_identifier(bytes_str(name), &text);
    name = arena_string(context->arena, buf_view(&text));
    buf_deinit(&text);
    return name;
}

bool type_has_keyword(uint32_t type)
{
    static const uint32_t types[] = {
        TYPE_BOOL,    TYPE_INT2, TYPE_INT4,   TYPE_INT8, TYPE_FLOAT4, TYPE_FLOAT8,    TYPE_NUMERIC,     TYPE_BPCHAR,
        TYPE_VARCHAR, TYPE_BIT,  TYPE_VARBIT, TYPE_TIME, TYPE_TIMETZ, TYPE_TIMESTAMP, TYPE_TIMESTAMPTZ, TYPE_INTERVAL};
    for (size_t i = 0; i < ARRAY_COUNT(types); i++)
        if (type == types[i] || type == type_array_of(types[i])) return true;
    return false;
}

const char *with_catalog_if_hidden(struct sql_context *context, uint32_t type, const char *name)
{
    if (type >= TYPE_CITEXT || type_has_keyword(type)) return name;
    const struct type_info *info = type_info(type) != NULL ? type_info(type) : type_info(type_element(type));
    if (info == NULL) return name;
    struct type_use visible = schema_find_type(&context->txn->names, NULL, info->name);
    return type_declared(visible.type, visible.modifier) == info->oid
               ? name
               : arena_printf(context->arena, "pg_catalog.%s", name);
}

bool user_find_row_type(struct sql_context *context, uint32_t type, struct row_type *out)
{
    const struct relation *object = schema_object(&context->txn->names, type_object(type));
    /* Reading a value recurses as deeply as types are nested. */
    if (object == NULL || object_type_oid(object) != type || !sql_check_stack(context->error)) return false;
    struct row_field *fields = ARENA_ARRAY(context->arena, struct row_field, object->column_count);
    for (size_t i = 0; i < object->column_count; i++)
        fields[i] = (struct row_field){object->columns[i].name, object->columns[i].type, object->columns[i].typmod};
    *out = (struct row_type){fields, object->column_count};
    return true;
}

struct domain_check {
    const char *name;
    const struct row_expression *condition;
};

/* They are kept with the domain, in the order of their names, in which PostgreSQL tests them. */
static bool bind_checks(struct sql_context *context, const struct relation *domain)
{
    struct domain_check *checks = ARENA_ARRAY(object_arena(domain), struct domain_check, domain->constraint_count);
    struct row_expression_options options = {domain, "check constraints", TYPE_BOOL, -1,
                                             .edition_use = IN_EITHER_EDITION};
    for (size_t i = 0; i < domain->constraint_count; i++) {
        struct domain_check check = {domain->constraints[i].name};
        options.edition = domain->constraints[i].edition;
        if (!row_expression_parse(context->txn, domain->constraints[i].check_sql, &options, object_arena(domain),
                                  &check.condition, context->error))
            return false;
        size_t at = i;
        for (; at > 0 && strcmp(checks[at - 1].name, check.name) > 0; at--) checks[at] = checks[at - 1];
        checks[at] = check;
    }
    domain->cache->type_definition = checks;
    return true;
}

/* Errors name the domain that was asked for, also if the constraint is one of a domain below it. */
static bool check_domain(struct sql_context *context, uint32_t asked_oid, const struct relation *domain,
                         bool is_explicit, struct value *value)
{
    struct sql_error *error = context->error;
    const struct column *base = &domain->columns[0];
    const struct relation *below = schema_domain(&context->txn->names, base->typmod);
    if (!sql_check_stack(error)) return false;
    if (value->null && base->not_null) {
        sql_error_set(error, "23502", "domain %s does not allow null values", type_format(context, asked_oid, -1));
        return blame_domain(&context->txn->names, asked_oid, NULL, error);
    }
    if (below != NULL ? !check_domain(context, asked_oid, below, is_explicit, value)
                      : !value_cast(context, base->type, base->type, base->typmod,
                                    is_explicit ? CAST_EXPLICIT : CAST_ASSIGNMENT, *value, value))
        return false;
    if (domain->constraint_count != 0 && domain->cache->type_definition == NULL && !bind_checks(context, domain))
        return false;
    const struct domain_check *checks = domain->cache->type_definition;
    for (size_t i = 0; i < domain->constraint_count; i++) {
        struct value holds;
        if (!row_expression_eval(context->txn, checks[i].condition, value, context->arena, &holds, error)) return false;
        if (holds.null || holds.i != 0) continue;
        sql_error_set(error, "23514", "value for domain %s violates check constraint \"%s\"",
                      type_format(context, asked_oid, -1), checks[i].name);
        return blame_domain(&context->txn->names, asked_oid, checks[i].name, error);
    }
    return true;
}

bool user_to_domain(struct sql_context *context, uint32_t oid, bool is_explicit, struct value *value)
{
    const struct relation *domain = schema_domain(&context->txn->names, -(int32_t)oid);
    if (domain == NULL) return sql_fail(context->error, "42704", "type with OID %u does not exist", oid);
    return check_domain(context, oid, domain, is_explicit, value) && sql_work(context, 64);
}
