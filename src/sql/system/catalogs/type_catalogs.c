/* type_catalogs.c - domains, row types and ranges in pg_type, pg_range and pg_depend.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/range.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/catalogs/class_catalogs.h"
#include "sql/system/system_internal.h"

static void add_range(struct system_scan *scan, uint32_t type)
{
    const struct range_kind *kind = range_kind_of(type);
    if (kind == NULL || kind->range != type) return;
    row_begin(scan);
    row_int(scan, "rngtypid", type);
    row_int(scan, "rngsubtype", kind->element);
    row_int(scan, "rngsubopc", default_class_oid(scan, INDEX_BTREE, kind->element));
    row_int(scan, "rngmultitypid", kind->multirange);
    row_end(scan);
}

bool pg_range_rows(struct system_scan *scan)
{
    for (size_t i = 0; type_info_at(i) != NULL; i++) add_range(scan, type_info_at(i)->oid);
    for (size_t i = 0; i < scan->object_count; i++)
        if (scan->objects[i]->kind == OBJECT_RANGE) add_range(scan, scan->objects[i]->oid);
    return !scan->failed;
}

void row_user_type(struct system_scan *scan, const struct relation *object)
{
    if (object->kind == OBJECT_ENUM || object->kind == OBJECT_RANGE) return;
    if (object->kind != OBJECT_DOMAIN) {
        row_char(scan, "typtype", 'c');
        row_int(scan, "typrelid", object->oid);
        return;
    }
    const struct column *base = &object->columns[0];
    const char *definition = default_definition(&scan->context, base);
    row_char(scan, "typtype", 'd');
    row_int(scan, "typnotnull", base->not_null);
    row_int(scan, "typbasetype", type_declared(base->type, base->typmod));
    row_int(scan, "typtypmod", modifier_declared(base->typmod));
    row_int(scan, "typndims", type_is_array(base->type));
    row_int(scan, "typcollation", type_collation(base->type));
    row_text(scan, "typdefaultbin", definition);
    row_text(scan, "typdefault", definition);
}

/* Past a name, which may be qualified, or past a string or one other character. */
static const char *skip_token(const char *p)
{
    const char *start = p;
    for (char quote = 0; *p != '\0'; p++) {
        if (quote != 0) quote = (char)(*p == quote ? '\0' : quote);
        else if (*p == '"' || *p == '\'') quote = *p;
        else if (!ascii_is_letter(*p) && !ascii_is_digit(*p) && strchr("_$.", *p) == NULL && (uint8_t)*p < 0x80) break;
    }
    return p + (p == start);
}

const char *domain_check_definition(struct sql_context *context, const char *shown)
{
    char *text = arena_strdup(context->arena, shown);
    for (size_t at = 0, end; text[at] != '\0'; at = end) {
        end = (size_t)(skip_token(text + at) - text);
        bool is_value = bytes_equal(bytes_of(text + at, end - at), BYTES_LIT("value")) && text[end] != '(' &&
                        (at == 0 || text[at - 1] != ':');
        for (size_t i = at; is_value && i < end; i++) text[i] = (char)ascii_upper((uint8_t)text[i]);
    }
    return text;
}

static void add_dependency(struct system_scan *scan, uint32_t catalog, uint32_t oid, uint32_t on_catalog, uint32_t on,
                           int kind)
{
    row_begin(scan);
    row_int(scan, "classid", catalog);
    row_int(scan, "objid", oid);
    row_int(scan, "refclassid", on_catalog);
    row_int(scan, "refobjid", on);
    row_char(scan, "deptype", kind);
    row_end(scan);
}

/* Stored text gives every type that is not built in its schema. */
static void add_named_types(struct system_scan *scan, uint32_t domain, const char *sql)
{
    struct sql_error ignored;
    struct sql_context quiet = scan->context;
    quiet.error = &ignored;
    for (const char *p = sql; p != NULL && *p != '\0'; p = skip_token(p)) {
        if (p - sql < 2 || p[-1] != ':' || p[-2] != ':') continue;
        struct bytes name = bytes_of(p, (size_t)(skip_token(p) - p));
        uint32_t type;
        if (memchr(name.p, '.', name.n) != NULL && system_object_oid(&quiet, TYPE_REGTYPE, name, &type) &&
            type != domain)
            add_dependency(scan, OID_PG_TYPE, domain, OID_PG_TYPE, type, 'n');
    }
}

/* By these rows pg_dump defines each type after those that it is built on. */
void add_type_dependencies(struct system_scan *scan, const struct relation *object)
{
    uint32_t type = object_type_oid(object);
    if (type == TYPE_NONE) return;
    add_dependency(scan, OID_PG_TYPE, type + 1, OID_PG_TYPE, type, 'i');
    if (object->kind == OBJECT_COMPOSITE) add_dependency(scan, OID_PG_CLASS, object->oid, OID_PG_TYPE, type, 'i');
    else if (object_has_row_type(object)) add_dependency(scan, OID_PG_TYPE, type, OID_PG_CLASS, object->oid, 'i');
    if (object->kind != OBJECT_DOMAIN) return;
    uint32_t base = type_declared(object->columns[0].type, object->columns[0].typmod);
    if (base >= TYPE_CITEXT) add_dependency(scan, OID_PG_TYPE, type, OID_PG_TYPE, base, 'n');
    const struct relation *sequence = default_sequence(&scan->context, &object->columns[0]);
    if (sequence != NULL) add_dependency(scan, OID_PG_TYPE, type, OID_PG_CLASS, sequence->oid, 'n');
    add_named_types(scan, type, object->columns[0].default_sql);
    for (size_t i = 0; i < object->constraint_count; i++) add_named_types(scan, type, object->constraints[i].check_sql);
}
