/* extension_catalogs.c - the catalogs of extensions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/release.h"
#include "scalar/func/extension.h"
#include "sql/catalog/extensions/extension_files.h"
#include "sql/catalog/extensions/extensions.h"
#include "sql/catalog/objects/event_trigger.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/addresses.h"
#include "sql/system/catalogs/collation_catalogs.h"
#include "sql/system/system_internal.h"

/* Every database has it. pg_dump leaves it out for its low oid. */
enum { OID_PLPGSQL_EXTENSION = OID_CAIRN_EXTENSION + 1 };
static const struct extension plpgsql = {"plpgsql", "1.0", "PL/pgSQL procedural language"};

static const struct extension *built_in_at(size_t index) { return index == 0 ? &plpgsql : extension_at(index - 1); }

uint32_t member_namespace(struct sql_txn *txn, const char *extension)
{
    if (extension == NULL) return OID_NAMESPACE_CATALOG;
    const struct relation *object = schema_find_extension(&txn->names, extension);
    return object != NULL ? extension_schema_oid(object) : 0;
}

static bool is_installed(struct system_scan *scan, const struct extension *extension)
{
    return extension == &plpgsql || member_namespace(scan->txn, extension->name) != 0;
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

static void add_sql_extension(struct system_scan *scan, const struct relation *object)
{
    const struct sql_extension *extension = object->sql_extension;
    struct value *tables = ARENA_ARRAY(scan->context.arena, struct value, extension->dumped_count);
    struct value *conditions = ARENA_ARRAY(scan->context.arena, struct value, extension->dumped_count);
    size_t count = 0;
    for (size_t i = 0; i < extension->dumped_count; i++) {
        const struct relation *table = schema_object(&scan->txn->names, extension->dumped[i].oid);
        if (table == NULL || table->extension_oid != object->oid) continue;
        tables[count] = value_int(table->oid);
        conditions[count++] = value_string(extension->dumped[i].condition);
    }
    row_begin(scan);
    row_int(scan, "oid", object->oid);
    row_text(scan, "extname", object->name);
    row_int(scan, "extowner", relation_owner_oid(scan, object));
    row_int(scan, "extnamespace", extension_schema_oid(object));
    row_int(scan, "extrelocatable", extension->is_relocatable);
    row_text(scan, "extversion", extension->version);
    if (count > 0) row_array(scan, "extconfig", tables, count);
    if (count > 0) row_array(scan, "extcondition", conditions, count);
    row_end(scan);
}

static const char *installed_version(struct system_scan *scan, const char *name)
{
    const struct relation *object = schema_find_extension(&scan->txn->names, name);
    return object != NULL && object->sql_extension != NULL ? object->sql_extension->version : NULL;
}

static bool add_available(struct system_scan *scan, const struct extension_files *files, const char *name)
{
    struct extension_control control;
    if (!extension_files_control(files, name, NULL, &control)) return false;
    row_begin(scan);
    row_text(scan, "name", name);
    row_text(scan, "default_version", control.default_version);
    row_text(scan, "installed_version", installed_version(scan, name));
    row_text(scan, "comment", control.comment);
    row_end(scan);
    return true;
}

static bool add_available_versions(struct system_scan *scan, const struct extension_files *files, const char *name)
{
    const char *installed = installed_version(scan, name);
    struct script_list scripts;
    if (!extension_files_scripts(files, name, &scripts)) return false;
    for (size_t i = 0; i < scripts.count; i++) {
        const char *version = scripts.items[i].to;
        struct extension_control control;
        struct value required[EXTENSION_REQUIRES_MAX];
        if (!sql_keep_going(&scan->context)) return false;
        struct script_list path = extension_script_path(scripts, "", version, files->arena);
        if (path.count == 0 || path.items[path.count - 1].file != scripts.items[i].file)
            continue; /* each version once */
        if (!extension_files_control(files, name, version, &control)) return false;
        for (size_t k = 0; k < control.required_count; k++) required[k] = value_string(control.required[k]);
        row_begin(scan);
        row_text(scan, "name", name);
        row_text(scan, "version", version);
        row_int(scan, "installed", installed != NULL && strcmp(installed, version) == 0);
        row_int(scan, "superuser", control.superuser);
        row_int(scan, "trusted", control.trusted);
        row_int(scan, "relocatable", control.relocatable);
        row_text(scan, "schema", control.schema);
        if (control.required_count > 0) row_array(scan, "requires", required, control.required_count);
        row_text(scan, "comment", control.comment);
        row_end(scan);
    }
    return true;
}

static bool add_from_files(struct system_scan *scan,
                           bool (*add)(struct system_scan *scan, const struct extension_files *files, const char *name))
{
    struct extension_files files = {scan->txn, scan->context.arena, scan->context.error};
    if (!extension_files_list(&files)) return false;
    for (size_t i = 0; i < files.count; i++) {
        const char *name = extension_files_name_at(&files, i);
        if (name != NULL && !add(scan, &files, name)) return false;
    }
    return true;
}

bool pg_extension_rows(struct system_scan *scan)
{
    add_extension(scan, OID_PLPGSQL_EXTENSION, plpgsql.name, OID_NAMESPACE_CATALOG, plpgsql.version);
    if (shows_own_schema(scan)) add_extension(scan, OID_CAIRN_EXTENSION, "cairn", OID_NAMESPACE_CATALOG, CAIRN_VERSION);
    const struct extension *extension;
    for (size_t i = 0; (extension = extension_at(i)) != NULL; i++) {
        const struct relation *object = schema_find_extension(&scan->txn->names, extension->name);
        if (object != NULL)
            add_extension(scan, object->oid, object->name, extension_schema_oid(object), extension->version);
    }
    for (size_t i = 0; i < scan->object_count; i++)
        if (scan->objects[i]->sql_extension != NULL) add_sql_extension(scan, scan->objects[i]);
    return !scan->failed;
}

bool pg_available_extensions_rows(struct system_scan *scan)
{
    const struct extension *extension;
    for (size_t i = 0; (extension = built_in_at(i)) != NULL; i++) {
        row_begin(scan);
        row_text(scan, "name", extension->name);
        row_text(scan, "default_version", extension->version);
        if (is_installed(scan, extension)) row_text(scan, "installed_version", extension->version);
        row_text(scan, "comment", extension->comment);
        row_end(scan);
    }
    return add_from_files(scan, add_available) && !scan->failed;
}

bool pg_available_extension_versions_rows(struct system_scan *scan)
{
    const struct extension *extension;
    for (size_t i = 0; (extension = built_in_at(i)) != NULL; i++) {
        row_begin(scan);
        row_text(scan, "name", extension->name);
        row_text(scan, "version", extension->version);
        row_int(scan, "installed", is_installed(scan, extension));
        row_int(scan, "superuser", true);
        row_int(scan, "trusted", true);
        if (extension->required != NULL)
            row_array(scan, "requires", (struct value[]){value_string(extension->required)}, 1);
        row_int(scan, "relocatable", extension != &plpgsql);
        if (extension == &plpgsql) row_text(scan, "schema", "pg_catalog");
        row_text(scan, "comment", extension->comment);
        row_end(scan);
    }
    return add_from_files(scan, add_available_versions) && !scan->failed;
}

static void add_dependent(struct system_scan *scan, uint32_t extension_oid, uint32_t catalog, uint32_t oid)
{
    row_begin(scan);
    row_int(scan, "classid", catalog);
    row_int(scan, "objid", oid);
    row_int(scan, "refclassid", OID_PG_EXTENSION);
    row_int(scan, "refobjid", extension_oid);
    row_char(scan, "deptype", catalog == OID_PG_EXTENSION ? 'n' : 'e');
    row_end(scan);
}

static void add_stored_dependent(struct system_scan *scan, const struct relation *object)
{
    uint32_t of = object->extension_oid;
    for (size_t i = 1; object->kind == OBJECT_EXTENSION && i < object->depends_on_count; i++)
        add_dependent(scan, object->depends_on[i], OID_PG_EXTENSION, object->oid);
    if (extension_of(&scan->txn->names, object) == NULL) return;
    switch (object->kind) {
    case OBJECT_NAMESPACE: add_dependent(scan, of, OID_PG_NAMESPACE, object->oid); break;
    case OBJECT_EVENT_TRIGGER: add_dependent(scan, of, OID_PG_EVENT_TRIGGER, object->oid); break;
    case OBJECT_OPERATOR:
    case OBJECT_CAST:
    case OBJECT_SEARCH_CONFIGURATION: add_dependent(scan, of, address_of(object).catalog, object->oid); break;
    case OBJECT_ROUTINE: add_dependent(scan, of, OID_PG_PROC, object->oid); break;
    case OBJECT_COLLATION: add_dependent(scan, of, OID_PG_COLLATION, object->oid); break;
    case OBJECT_ENUM:
    case OBJECT_RANGE:
    case OBJECT_DOMAIN:
    case OBJECT_COMPOSITE: add_dependent(scan, of, OID_PG_TYPE, object_type_oid(object)); break;
    default: add_dependent(scan, of, OID_PG_CLASS, object->oid);
    }
}

/* By these rows pg_dump leaves the members out. */
void add_extension_dependencies(struct system_scan *scan)
{
    enum { OPERATORS = 2617 };
    for (size_t i = 0; i < scan->object_count; i++) add_stored_dependent(scan, scan->objects[i]);
    const struct extension *extension;
    for (size_t i = 0; (extension = extension_at(i)) != NULL; i++) {
        const struct relation *object = schema_find_extension(&scan->txn->names, extension->name);
        if (object == NULL) continue;
        const struct function *f;
        for (size_t number = 0; (f = function_at(number)) != NULL; number++)
            if (function_extension(f) == extension)
                add_dependent(scan, object->oid, f->kind == FUNCTION_OPERATOR ? OPERATORS : OID_PG_PROC,
                              OID_FIRST_FUNCTION + (uint32_t)function_number(f));
        const struct type_info *type;
        for (size_t k = 0; (type = type_info_at(k)) != NULL; k++)
            if (type->extension != NULL && strcmp(type->extension, extension->name) == 0)
                add_dependent(scan, object->oid, OID_PG_TYPE, type->oid);
    }
}
