/* beyond_dump.c - carries what a dump of the schema leaves out: revocations from PUBLIC, the database's settings, and the rows of
 * extensions' tables.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/import/postgres/import_internal.h"

enum { TYPE, NAME, STATEMENT };

/* The source's queries below give the statements for Cairn. They become entries like those of the dump. */
static bool read_entries(struct import *im, const char *query, struct dump *out)
{
    struct remote_rows rows;
    if (!ask(im, SOURCE, &rows, "%s", query)) return false;
    *out = (struct dump){ARENA_ARRAY(&im->arena, struct dump_entry, rows.count + 1), rows.count};
    for (size_t i = 0; i < rows.count; i++)
        out->entries[i] = (struct dump_entry){remote_value(&rows, i, TYPE), "-", remote_value(&rows, i, NAME),
                                              remote_value(&rows, i, STATEMENT)};
    return true;
}

/* ---- what PUBLIC may not do ---- */

/* A routine that Cairn lacks has been counted as refused already, or is one of an extension that is built in. */
#define REVOKE_IF_PRESENT                                                                                       \
    "'DO ' || quote_literal(format('BEGIN IF EXISTS (SELECT FROM pg_proc WHERE oid = to_regprocedure(%%L) AND " \
    "oid >= 16384) THEN REVOKE ALL ON ROUTINE %%s FROM PUBLIC; END IF; END', p.oid::regprocedure, p.oid::regprocedure))"

/* Without its owner, a SECURITY DEFINER routine runs as the administrator who imports it. So PUBLIC may call it only if it ran as
 * an administrator at the source too. */
bool read_revocations(struct import *im, bool keeps_owners, struct dump *out)
{
    const char *query = arena_printf(
        &im->arena,
        "SELECT CASE WHEN is_closed THEN 'ACL' ELSE '" DEFINER_ENTRY
        "' END, p.oid::regprocedure::text, " REVOKE_IF_PRESENT
        " FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace, "
        "LATERAL (SELECT NOT has_function_privilege('public', p.oid, 'EXECUTE')) c (is_closed) "
        "WHERE nspname !~ '^pg_' AND nspname <> 'information_schema' AND (is_closed OR (%s AND prosecdef AND "
        "NOT EXISTS (SELECT FROM pg_roles r WHERE r.oid = proowner AND rolsuper))) "
        "UNION ALL SELECT 'ACL', 'SCHEMA public', 'REVOKE USAGE ON SCHEMA public FROM PUBLIC' FROM pg_namespace "
        "WHERE nspname = 'public' AND NOT has_schema_privilege('public', oid, 'USAGE') "
        "UNION ALL SELECT DISTINCT 'DEFAULT ACL', 'FUNCTIONS', "
        "'ALTER DEFAULT PRIVILEGES REVOKE ALL ON FUNCTIONS FROM PUBLIC' FROM pg_default_acl WHERE %s AND "
        "defaclobjtype = 'f' AND defaclnamespace = 0 AND "
        "NOT EXISTS (SELECT FROM aclexplode(defaclacl) WHERE grantee = 0)",
        keeps_owners ? "false" : "true", keeps_owners ? "false" : "true");
    return read_entries(im, query, out);
}

/* ---- settings ---- */

/* The value of such a setting is stored as a list of identifiers, and a statement must give each by itself. */
#define LIST_SETTINGS "('search_path', 'temp_tablespaces', 'session_preload_libraries', 'local_preload_libraries')"
#define LIST_ITEMS                                                                                          \
    "coalesce((SELECT string_agg(quote_literal(coalesce(replace(m[1], '\"\"', '\"'), lower(m[2]))), ', ') " \
    "FROM regexp_matches(value, '\"((?:[^\"]|\"\")*)\"|([^[:space:],]+)', 'g') m), quote_literal(''))"

bool read_settings(struct import *im, struct dump *out)
{
    const char *query = arena_printf(
        &im->arena,
        "SELECT 'SETTING', name || coalesce(' of role ' || rolname, ''), "
        "'ALTER ' || coalesce('ROLE ' || quote_ident(rolname) || ' IN ', '') || 'DATABASE ' || %s || ' SET ' || "
        "quote_ident(name) || ' TO ' || CASE WHEN name IN " LIST_SETTINGS " THEN " LIST_ITEMS
        " ELSE quote_literal(value) END "
        "FROM pg_db_role_setting LEFT JOIN pg_roles r ON r.oid = setrole, unnest(setconfig) setting, "
        "LATERAL (SELECT split_part(setting, '=', 1), substr(setting, strpos(setting, '=') + 1)) s (name, value) "
        "WHERE setdatabase = (SELECT oid FROM pg_database WHERE datname = current_database())",
        literal(im, remote_identifier(&im->arena, im->options->database)));
    return read_entries(im, query, out);
}

/* ---- the tables and sequences that extensions have marked with pg_extension_config_dump ---- */

bool list_extension_data(struct import *im, struct extension_data **out, size_t *out_count)
{
    enum { SCHEMA, RELATION, IS_SEQUENCE, CONDITION, COLUMNS, IS_READABLE };
    struct remote_rows rows;
    if (!ask(
            im, SOURCE, &rows,
            "SELECT nspname, relname, relkind = 'S', extcondition[position], (SELECT string_agg(quote_ident(attname), "
            "', ' ORDER BY attnum) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND "
            "attgenerated = ''), has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') "
            "FROM pg_extension e, unnest(extconfig) WITH ORDINALITY u (relation, position), pg_class c, pg_namespace n "
            "WHERE c.oid = relation AND n.oid = relnamespace ORDER BY e.oid, position"))
        return false;
    *out = ARENA_ARRAY(&im->arena, struct extension_data, rows.count + 1);
    *out_count = rows.count;
    for (size_t i = 0; i < rows.count; i++) {
        const char *schema = remote_value(&rows, i, SCHEMA), *name = remote_value(&rows, i, RELATION);
        (*out)[i] = (struct extension_data){.shown = arena_printf(&im->arena, "%s.%s", schema, name),
                                            .name = name_in_sql(im, schema, name),
                                            .condition = remote_value(&rows, i, CONDITION),
                                            .columns = remote_value(&rows, i, COLUMNS),
                                            .is_sequence = is_true(&rows, i, IS_SEQUENCE),
                                            .is_readable = is_true(&rows, i, IS_READABLE)};
    }
    return true;
}

/* A job of pg_cron names its database, which may have another name in Cairn. */
static bool follow_database_name(struct import *im, const struct extension_data *data)
{
    struct remote_rows rows;
    if (strcmp(data->shown, "cron.job") != 0) return true;
    return ask(im, SOURCE, &rows, "SELECT current_database()") &&
           ask(im, TARGET, NULL,
               "UPDATE cron.job SET database = current_database() WHERE database = %s AND database <> current_database()",
               literal(im, remote_value(&rows, 0, 0)));
}

bool copy_extension_data(struct import *im, const struct extension_data *data)
{
    if (!data->is_readable) return sql_fail(&im->err, "42501", "the user may not read it at the source");
    if (data->is_sequence) return carry_sequence(im, data->name);
    return copy_between(im, SOURCE,
                        arena_printf(&im->arena, "COPY (SELECT %s FROM %s %s) TO STDOUT", data->columns, data->name,
                                     data->condition),
                        arena_printf(&im->arena, "COPY %s (%s) FROM STDIN", data->name, data->columns)) &&
           follow_database_name(im, data);
}
