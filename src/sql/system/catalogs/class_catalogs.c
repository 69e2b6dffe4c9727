/* class_catalogs.c - the rows of pg_opclass, pg_opfamily and pg_amop.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each class is a family of its own, with the same oid. Those of extensions are shown in pg_catalog too, so that pg_dump takes
 * none for a user's. */
#include "sql/system/catalogs/class_catalogs.h"

#include "sql/catalog/indexes/operator_classes.h"
#include "sql/system/catalogs/built_in_catalogs.h"

enum { STRATEGIES = 5 };

uint32_t operator_oid(struct system_scan *scan, const char *name, uint32_t left, uint32_t right)
{
    struct sql_error ignored;
    struct sql_context quiet = scan->context;
    struct resolved_call call;
    quiet.error = &ignored;
    return operator_resolve(&quiet, name, left, right, &call) ? built_in_oid(call.function) : 0;
}

uint32_t default_class_oid(struct system_scan *scan, enum index_method method, uint32_t type)
{
    struct index_class class;
    return index_class_find(scan->context.arena, method, type, NULL, &class) ? class.oid : 0;
}

static bool each_class(struct system_scan *scan, void (*add)(struct system_scan *, const struct index_class *))
{
    struct index_class class;
    for (size_t position = 0; index_class_next(scan->context.arena, &position, &class);)
        if (member_namespace(scan->txn, class.extension) != 0) add(scan, &class);
    return !scan->failed;
}

static void add_class(struct system_scan *scan, const struct index_class *class)
{
    row_begin(scan);
    row_int(scan, "oid", class->oid);
    row_int(scan, "opcmethod", index_methods[class->method].oid);
    row_text(scan, "opcname", class->name);
    row_int(scan, "opcnamespace", OID_NAMESPACE_CATALOG);
    row_int(scan, "opcowner", owner_oid(scan->txn, NULL));
    row_int(scan, "opcfamily", class->oid);
    row_int(scan, "opcintype", class->type);
    row_int(scan, "opcdefault", class->is_default);
    row_end(scan);
}

static void add_family(struct system_scan *scan, const struct index_class *class)
{
    row_begin(scan);
    row_int(scan, "oid", class->oid);
    row_int(scan, "opfmethod", index_methods[class->method].oid);
    row_text(scan, "opfname", class->name);
    row_int(scan, "opfnamespace", OID_NAMESPACE_CATALOG);
    row_int(scan, "opfowner", owner_oid(scan->txn, NULL));
    row_end(scan);
}

/* Only B-trees and hashes have strategies that mean the same for all types. */
static void add_operators(struct system_scan *scan, const struct index_class *class)
{
    static const char *const ordering[STRATEGIES] = {"<", "<=", "=", ">=", ">"};
    int64_t count = class->method == INDEX_BTREE ? STRATEGIES : class->method == INDEX_HASH;
    for (int64_t i = 0; i < count; i++) {
        uint32_t oid = operator_oid(scan, class->method == INDEX_HASH ? "=" : ordering[i], class->type, class->type);
        if (oid == 0) continue;
        row_begin(scan);
        row_int(scan, "oid", (int64_t) class->oid * STRATEGIES + i);
        row_int(scan, "amopfamily", class->oid);
        row_int(scan, "amoplefttype", class->type);
        row_int(scan, "amoprighttype", class->type);
        row_int(scan, "amopstrategy", i + 1);
        row_char(scan, "amoppurpose", 's');
        row_int(scan, "amopopr", oid);
        row_int(scan, "amopmethod", index_methods[class->method].oid);
        row_end(scan);
    }
}

bool pg_opclass_rows(struct system_scan *scan) { return each_class(scan, add_class); }
bool pg_opfamily_rows(struct system_scan *scan) { return each_class(scan, add_family); }
bool pg_amop_rows(struct system_scan *scan) { return each_class(scan, add_operators); }
