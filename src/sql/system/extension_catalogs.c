/* extension_catalogs.c - the catalogs of extensions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/release.h"
#include "scalar/func/extension.h"
#include "sql/catalog/extensions.h"
#include "sql/catalog/txn.h"
#include "sql/system/system_internal.h"

uint32_t member_namespace(struct sql_txn *txn, const char *extension)
{
    if (extension == NULL) return OID_NAMESPACE_CATALOG;
    const struct relation *object = schema_find_extension(&txn->names, extension);
    return object != NULL ? extension_schema_oid(object) : 0;
}

static void add_extension(struct system_scan *scan, uint32_t oid, const char *name, uint32_t schema,
                          const char *version)
{
    row_begin(scan);
    row_int(scan, "oid", oid);
    row_text(scan, "extname", name);
    row_int(scan, "extowner", relation_owner_oid(scan, schema_find_extension(&scan->txn->names, name)));
    row_int(scan, "extnamespace", schema);
    row_int(scan, "extrelocatable", oid >= OID_FIRST_USER);
    row_text(scan, "extversion", version);
    row_end(scan);
}

bool pg_extension_rows(struct system_scan *scan)
{
    if (shows_own_schema(scan)) add_extension(scan, OID_CAIRN_EXTENSION, "cairn", OID_NAMESPACE_CATALOG, CAIRN_VERSION);
    const struct extension *extension;
    for (size_t i = 0; (extension = extension_at(i)) != NULL; i++) {
        const struct relation *object = schema_find_extension(&scan->txn->names, extension->name);
        if (object != NULL)
            add_extension(scan, object->oid, object->name, extension_schema_oid(object), extension->version);
    }
    return !scan->failed;
}

bool pg_available_extensions_rows(struct system_scan *scan)
{
    const struct extension *extension;
    for (size_t i = 0; (extension = extension_at(i)) != NULL; i++) {
        row_begin(scan);
        row_text(scan, "name", extension->name);
        row_text(scan, "default_version", extension->version);
        if (member_namespace(scan->txn, extension->name) != 0) row_text(scan, "installed_version", extension->version);
        row_text(scan, "comment", extension->comment);
        row_end(scan);
    }
    return !scan->failed;
}

bool pg_available_extension_versions_rows(struct system_scan *scan)
{
    const struct extension *extension;
    for (size_t i = 0; (extension = extension_at(i)) != NULL; i++) {
        row_begin(scan);
        row_text(scan, "name", extension->name);
        row_text(scan, "version", extension->version);
        row_int(scan, "installed", member_namespace(scan->txn, extension->name) != 0);
        row_int(scan, "superuser", true);
        row_int(scan, "trusted", true);
        row_int(scan, "relocatable", true);
        row_text(scan, "comment", extension->comment);
        row_end(scan);
    }
    return !scan->failed;
}

static void add_member(struct system_scan *scan, const struct relation *extension, uint32_t catalog, uint32_t oid)
{
    row_begin(scan);
    row_int(scan, "classid", catalog);
    row_int(scan, "objid", oid);
    row_int(scan, "refclassid", OID_PG_EXTENSION);
    row_int(scan, "refobjid", extension->oid);
    row_char(scan, "deptype", 'e');
    row_end(scan);
}

/* By these rows pg_dump leaves the members out. */
void add_extension_dependencies(struct system_scan *scan)
{
    enum { OPERATORS = 2617 };
    const struct extension *extension;
    for (size_t i = 0; (extension = extension_at(i)) != NULL; i++) {
        const struct relation *object = schema_find_extension(&scan->txn->names, extension->name);
        if (object == NULL) continue;
        const struct function *f;
        for (size_t number = 0; (f = function_at(number)) != NULL; number++)
            if (function_extension(f) == extension)
                add_member(scan, object, f->kind == FUNCTION_OPERATOR ? OPERATORS : OID_PG_PROC,
                           OID_FIRST_FUNCTION + (uint32_t)function_number(f));
        const struct type_info *type;
        for (size_t k = 0; (type = type_info_at(k)) != NULL; k++)
            if (type->extension != NULL && strcmp(type->extension, extension->name) == 0)
                add_member(scan, object, OID_PG_TYPE, type->oid);
    }
}
