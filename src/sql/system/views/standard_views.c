/* standard_views.c - the views of information_schema that are queries over pg_catalog, or have no rows.
 * SPDX-License-Identifier: Apache-2.0 */
#define VIEW_SCHEMA OID_NAMESPACE_INFORMATION
#include "sql/system/views/views_internal.h"

/* clang-format off */
/* Every place where a type is declared. */
#define TYPED_PLACES \
    "(SELECT relnamespace, relname::text, CASE relkind WHEN 'c' THEN 'USER-DEFINED TYPE' ELSE 'TABLE' END, attnum, " \
    "atttypid FROM pg_class c JOIN pg_attribute ON attrelid = c.oid WHERE NOT attisdropped AND (relkind = 'c' OR " \
    "relkind IN ('r', 'v', 'p') AND has_table_privilege(c.oid, 'SELECT, INSERT, UPDATE, DELETE')) UNION ALL SELECT " \
    "typnamespace, typname, 'DOMAIN', 1, typbasetype FROM pg_type WHERE typtype = 'd' UNION ALL SELECT " \
    "pronamespace, proname || '_' || oid, 'ROUTINE', CASE WHEN n > 1 OR prokind <> 'p' THEN n - 1 END, type FROM " \
    "pg_proc, unnest(prorettype || coalesce(proallargtypes, proargtypes::oid[])) WITH ORDINALITY a(type, n) WHERE " \
    "oid > 16383) places(namespace, name, object_type, place, type)"

static struct column pg_foreign_data_wrappers_columns[] = {
    C(1, oid, OID), C(2, fdwowner, OID), C(3, fdwoptions, TEXT_ARRAY), C(4, foreign_data_wrapper_catalog, NAME),
    C(5, foreign_data_wrapper_name, NAME), C(6, authorization_identifier, NAME),
    C(7, foreign_data_wrapper_language, VARCHAR)};
EMPTY(12273, _pg_foreign_data_wrappers, pg_foreign_data_wrappers_columns);

static struct column pg_foreign_servers_columns[] = {
    C(1, oid, OID), C(2, srvoptions, TEXT_ARRAY), C(3, foreign_server_catalog, NAME), C(4, foreign_server_name, NAME),
    C(5, foreign_data_wrapper_catalog, NAME), C(6, foreign_data_wrapper_name, NAME), C(7, foreign_server_type, VARCHAR),
    C(8, foreign_server_version, VARCHAR), C(9, authorization_identifier, NAME)};
EMPTY(12274, _pg_foreign_servers, pg_foreign_servers_columns);

static struct column pg_foreign_table_columns_columns[] = {
    C(1, nspname, NAME), C(2, relname, NAME), C(3, attname, NAME), C(4, attfdwoptions, TEXT_ARRAY)};
EMPTY(12275, _pg_foreign_table_columns, pg_foreign_table_columns_columns);

static struct column pg_foreign_tables_columns[] = {
    C(1, foreign_table_catalog, NAME), C(2, foreign_table_schema, NAME), C(3, foreign_table_name, NAME),
    C(4, ftoptions, TEXT_ARRAY), C(5, foreign_server_catalog, NAME), C(6, foreign_server_name, NAME),
    C(7, authorization_identifier, NAME)};
EMPTY(12276, _pg_foreign_tables, pg_foreign_tables_columns);

static struct column pg_user_mappings_columns[] = {
    C(1, oid, OID), C(2, umoptions, TEXT_ARRAY), C(3, umuser, OID), C(4, authorization_identifier, NAME),
    C(5, foreign_server_catalog, NAME), C(6, foreign_server_name, NAME), C(7, srvowner, NAME)};
EMPTY(12277, _pg_user_mappings, pg_user_mappings_columns);

static struct column administrable_role_authorizations_columns[] = {
    C(1, grantee, NAME), C(2, role_name, NAME), C(3, is_grantable, VARCHAR)};
EMPTY(12278, administrable_role_authorizations, administrable_role_authorizations_columns);

QUERY(12279, applicable_roles, administrable_role_authorizations_columns,
    "SELECT pg_get_userbyid(member) grantee, pg_get_userbyid(roleid) role_name, 'NO' is_grantable FROM "
    "(SELECT member, roleid FROM pg_auth_members UNION SELECT datdba, 'pg_database_owner'::regrole::oid FROM "
    "pg_database WHERE datname = current_database()) m WHERE pg_has_role(member, 'USAGE')");

static struct column attributes_columns[] = {
    C(1, udt_catalog, NAME), C(2, udt_schema, NAME), C(3, udt_name, NAME), C(4, attribute_name, NAME),
    C(5, ordinal_position, INT4), C(6, attribute_default, VARCHAR), C(7, is_nullable, VARCHAR),
    C(8, data_type, VARCHAR), C(9, character_maximum_length, INT4), C(10, character_octet_length, INT4),
    C(11, character_set_catalog, NAME), C(12, character_set_schema, NAME), C(13, character_set_name, NAME),
    C(14, collation_catalog, NAME), C(15, collation_schema, NAME), C(16, collation_name, NAME),
    C(17, numeric_precision, INT4), C(18, numeric_precision_radix, INT4), C(19, numeric_scale, INT4),
    C(20, datetime_precision, INT4), C(21, interval_type, VARCHAR), C(22, interval_precision, INT4),
    C(23, attribute_udt_catalog, NAME), C(24, attribute_udt_schema, NAME), C(25, attribute_udt_name, NAME),
    C(26, scope_catalog, NAME), C(27, scope_schema, NAME), C(28, scope_name, NAME), C(29, maximum_cardinality, INT4),
    C(30, dtd_identifier, NAME), C(31, is_derived_reference_attribute, VARCHAR)};
QUERY(12280, attributes, attributes_columns,
    "SELECT current_database() udt_catalog, (SELECT nspname FROM pg_namespace WHERE oid = relnamespace) udt_schema, "
    "relname udt_name, attname attribute_name, attnum ordinal_position, 'YES' is_nullable, CASE WHEN t.typcategory "
    "= 'A' THEN 'ARRAY' WHEN t.typnamespace = 11 THEN format_type(t.oid, NULL) ELSE 'USER-DEFINED' END data_type, "
    "_pg_char_max_length(t.oid, atttypmod) character_maximum_length, _pg_char_octet_length(t.oid, atttypmod) "
    "character_octet_length, _pg_numeric_precision(t.oid, atttypmod) numeric_precision, "
    "_pg_numeric_precision_radix(t.oid, atttypmod) numeric_precision_radix, _pg_numeric_scale(t.oid, atttypmod) "
    "numeric_scale, _pg_datetime_precision(t.oid, atttypmod) datetime_precision, _pg_interval_type(t.oid, "
    "atttypmod) interval_type, current_database() attribute_udt_catalog, (SELECT nspname FROM pg_namespace WHERE "
    "oid = typnamespace) attribute_udt_schema, typname attribute_udt_name, attnum dtd_identifier, 'NO' "
    "is_derived_reference_attribute FROM pg_class c JOIN pg_attribute ON attrelid = c.oid JOIN pg_type t ON t.oid = "
    "atttypid WHERE relkind = 'c' AND attnum > 0");

static struct column character_sets_columns[] = {
    C(1, character_set_catalog, NAME), C(2, character_set_schema, NAME), C(3, character_set_name, NAME),
    C(4, character_repertoire, NAME), C(5, form_of_use, NAME), C(6, default_collate_catalog, NAME),
    C(7, default_collate_schema, NAME), C(8, default_collate_name, NAME)};
QUERY(12281, character_sets, character_sets_columns,
    "SELECT 'UTF8' character_set_name, 'UCS' character_repertoire, 'UTF8' form_of_use, current_database() "
    "default_collate_catalog");

static struct column check_constraint_routine_usage_columns[] = {
    C(1, constraint_catalog, NAME), C(2, constraint_schema, NAME), C(3, constraint_name, NAME),
    C(4, specific_catalog, NAME), C(5, specific_schema, NAME), C(6, specific_name, NAME)};
QUERY(12282, check_constraint_routine_usage, check_constraint_routine_usage_columns,
    "SELECT DISTINCT current_database() constraint_catalog, (SELECT nspname FROM pg_namespace WHERE oid = "
    "connamespace) constraint_schema, conname constraint_name, current_database() specific_catalog, (SELECT nspname "
    "FROM pg_namespace WHERE oid = p.pronamespace) specific_schema, p.proname || '_' || p.oid specific_name FROM "
    "pg_constraint k JOIN pg_depend ON classid = 2606 AND objid = k.oid JOIN pg_proc p ON refclassid = 1255 AND "
    "p.oid = refobjid WHERE pg_has_role(p.proowner, 'USAGE')");

static struct column collation_character_set_applicability_columns[] = {
    C(1, collation_catalog, NAME), C(2, collation_schema, NAME), C(3, collation_name, NAME),
    C(4, character_set_catalog, NAME), C(5, character_set_schema, NAME), C(6, character_set_name, NAME)};
QUERY(12283, collation_character_set_applicability, collation_character_set_applicability_columns,
    "SELECT *, 'UTF8' character_set_name FROM information_schema.collations");

static struct column collations_columns[] = {
    C(1, collation_catalog, NAME), C(2, collation_schema, NAME), C(3, collation_name, NAME),
    C(4, pad_attribute, VARCHAR)};
QUERY(12284, collations, collations_columns,
    "SELECT current_database() collation_catalog, nspname collation_schema, collname collation_name, 'NO PAD' "
    "pad_attribute FROM pg_collation JOIN pg_namespace n ON n.oid = collnamespace");

static struct column column_column_usage_columns[] = {
    C(1, table_catalog, NAME), C(2, table_schema, NAME), C(3, table_name, NAME), C(4, column_name, NAME),
    C(5, dependent_column, NAME)};
QUERY(12285, column_column_usage, column_column_usage_columns,
    "SELECT current_database() table_catalog, (SELECT nspname FROM pg_namespace WHERE oid = c.relnamespace) "
    "table_schema, c.relname table_name, attname column_name, (SELECT attname FROM pg_attribute WHERE attrelid = "
    "adrelid AND attnum = adnum) dependent_column FROM pg_attrdef d JOIN pg_depend ON classid = 2604 AND objid = "
    "d.oid JOIN pg_class c ON c.oid = adrelid AND c.oid = refobjid JOIN pg_attribute ON attrelid = c.oid AND attnum "
    "= refobjsubid WHERE attnum <> adnum AND pg_has_role(c.relowner, 'USAGE')");

static struct column column_domain_usage_columns[] = {
    C(1, domain_catalog, NAME), C(2, domain_schema, NAME), C(3, domain_name, NAME), C(4, table_catalog, NAME),
    C(5, table_schema, NAME), C(6, table_name, NAME), C(7, column_name, NAME)};
QUERY(12286, column_domain_usage, column_domain_usage_columns,
    "SELECT * FROM information_schema.columns WHERE domain_name IS NOT NULL");

static struct column column_options_columns[] = {
    C(1, table_catalog, NAME), C(2, table_schema, NAME), C(3, table_name, NAME), C(4, column_name, NAME),
    C(5, option_name, NAME), C(6, option_value, VARCHAR)};
EMPTY(12287, column_options, column_options_columns);

static struct column column_privileges_columns[] = {
    C(1, grantor, NAME), C(2, grantee, NAME), C(3, table_catalog, NAME), C(4, table_schema, NAME),
    C(5, table_name, NAME), C(6, column_name, NAME), C(7, privilege_type, VARCHAR), C(8, is_grantable, VARCHAR)};
QUERY(12288, column_privileges, column_privileges_columns,
    "SELECT grantor, grantee, table_catalog, table_schema, table_name, column_name, privilege_type, is_grantable FROM "
    "information_schema.table_privileges JOIN information_schema.columns USING (table_catalog, table_schema, "
    "table_name) WHERE privilege_type IN ('SELECT', 'INSERT', 'UPDATE', 'REFERENCES') UNION SELECT "
    "pg_get_userbyid(a.grantor), CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE pg_get_userbyid(a.grantee) END, "
    "current_database(), nspname, relname, attname, a.privilege_type, CASE WHEN a.is_grantable THEN 'YES' ELSE 'NO' END "
    "FROM pg_attribute JOIN pg_class c ON c.oid = attrelid JOIN pg_namespace n ON n.oid = relnamespace, "
    "aclexplode(attacl) a WHERE attacl IS NOT NULL AND has_any_column_privilege(c.oid, 'SELECT, INSERT, UPDATE')");

static struct column column_udt_usage_columns[] = {
    C(1, udt_catalog, NAME), C(2, udt_schema, NAME), C(3, udt_name, NAME), C(4, table_catalog, NAME),
    C(5, table_schema, NAME), C(6, table_name, NAME), C(7, column_name, NAME)};
QUERY(12289, column_udt_usage, column_udt_usage_columns,
    "SELECT * FROM information_schema.columns");

static struct column constraint_table_usage_columns[] = {
    C(1, table_catalog, NAME), C(2, table_schema, NAME), C(3, table_name, NAME), C(4, constraint_catalog, NAME),
    C(5, constraint_schema, NAME), C(6, constraint_name, NAME)};
QUERY(12290, constraint_table_usage, constraint_table_usage_columns,
    "SELECT current_database() table_catalog, nspname table_schema, relname table_name, current_database() "
    "constraint_catalog, (SELECT nspname FROM pg_namespace WHERE oid = connamespace) constraint_schema, conname "
    "constraint_name FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_constraint ON c.oid = CASE "
    "contype WHEN 'f' THEN confrelid ELSE conrelid END WHERE contype IN ('f', 'p', 'u') AND "
    "has_table_privilege(c.oid, 'SELECT, INSERT, UPDATE, DELETE')");

static struct column data_type_privileges_columns[] = {
    C(1, object_catalog, NAME), C(2, object_schema, NAME), C(3, object_name, NAME), C(4, object_type, VARCHAR),
    C(5, dtd_identifier, NAME)};
QUERY(12291, data_type_privileges, data_type_privileges_columns,
    "SELECT current_database() object_catalog, (SELECT nspname FROM pg_namespace WHERE oid = namespace) "
    "object_schema, name object_name, object_type, place dtd_identifier FROM " TYPED_PLACES);

static struct column domain_constraints_columns[] = {
    C(1, constraint_catalog, NAME), C(2, constraint_schema, NAME), C(3, constraint_name, NAME),
    C(4, domain_catalog, NAME), C(5, domain_schema, NAME), C(6, domain_name, NAME), C(7, is_deferrable, VARCHAR),
    C(8, initially_deferred, VARCHAR)};
QUERY(12292, domain_constraints, domain_constraints_columns,
    "SELECT current_database() constraint_catalog, nspname constraint_schema, conname constraint_name, "
    "current_database() domain_catalog, nspname domain_schema, typname domain_name, 'NO' is_deferrable, 'NO' "
    "initially_deferred FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace JOIN pg_constraint ON contypid = "
    "t.oid");

static struct column domain_udt_usage_columns[] = {
    C(1, udt_catalog, NAME), C(2, udt_schema, NAME), C(3, udt_name, NAME), C(4, domain_catalog, NAME),
    C(5, domain_schema, NAME), C(6, domain_name, NAME)};
QUERY(12293, domain_udt_usage, domain_udt_usage_columns,
    "SELECT * FROM information_schema.domains");

static struct column domains_columns[] = {
    C(1, domain_catalog, NAME), C(2, domain_schema, NAME), C(3, domain_name, NAME), C(4, data_type, VARCHAR),
    C(5, character_maximum_length, INT4), C(6, character_octet_length, INT4), C(7, character_set_catalog, NAME),
    C(8, character_set_schema, NAME), C(9, character_set_name, NAME), C(10, collation_catalog, NAME),
    C(11, collation_schema, NAME), C(12, collation_name, NAME), C(13, numeric_precision, INT4),
    C(14, numeric_precision_radix, INT4), C(15, numeric_scale, INT4), C(16, datetime_precision, INT4),
    C(17, interval_type, VARCHAR), C(18, interval_precision, INT4), C(19, domain_default, VARCHAR),
    C(20, udt_catalog, NAME), C(21, udt_schema, NAME), C(22, udt_name, NAME), C(23, scope_catalog, NAME),
    C(24, scope_schema, NAME), C(25, scope_name, NAME), C(26, maximum_cardinality, INT4), C(27, dtd_identifier, NAME)};
QUERY(12294, domains, domains_columns,
    "SELECT current_database() domain_catalog, (SELECT nspname FROM pg_namespace WHERE oid = t.typnamespace) "
    "domain_schema, t.typname domain_name, CASE WHEN b.typcategory = 'A' THEN 'ARRAY' WHEN b.typnamespace = 11 THEN "
    "format_type(b.oid, NULL) ELSE 'USER-DEFINED' END data_type, _pg_char_max_length(b.oid, t.typtypmod) "
    "character_maximum_length, _pg_char_octet_length(b.oid, t.typtypmod) character_octet_length, "
    "_pg_numeric_precision(b.oid, t.typtypmod) numeric_precision, _pg_numeric_precision_radix(b.oid, t.typtypmod) "
    "numeric_precision_radix, _pg_numeric_scale(b.oid, t.typtypmod) numeric_scale, _pg_datetime_precision(b.oid, "
    "t.typtypmod) datetime_precision, _pg_interval_type(b.oid, t.typtypmod) interval_type, t.typdefault "
    "domain_default, current_database() udt_catalog, (SELECT nspname FROM pg_namespace WHERE oid = b.typnamespace) "
    "udt_schema, b.typname udt_name, '1' dtd_identifier FROM pg_type t JOIN pg_type b ON b.oid = t.typbasetype "
    "WHERE t.typtype = 'd'");

static struct column element_types_columns[] = {
    C(1, object_catalog, NAME), C(2, object_schema, NAME), C(3, object_name, NAME), C(4, object_type, VARCHAR),
    C(5, collection_type_identifier, NAME), C(6, data_type, VARCHAR), C(7, character_maximum_length, INT4),
    C(8, character_octet_length, INT4), C(9, character_set_catalog, NAME), C(10, character_set_schema, NAME),
    C(11, character_set_name, NAME), C(12, collation_catalog, NAME), C(13, collation_schema, NAME),
    C(14, collation_name, NAME), C(15, numeric_precision, INT4), C(16, numeric_precision_radix, INT4),
    C(17, numeric_scale, INT4), C(18, datetime_precision, INT4), C(19, interval_type, VARCHAR),
    C(20, interval_precision, INT4), C(21, domain_default, VARCHAR), C(22, udt_catalog, NAME), C(23, udt_schema, NAME),
    C(24, udt_name, NAME), C(25, scope_catalog, NAME), C(26, scope_schema, NAME), C(27, scope_name, NAME),
    C(28, maximum_cardinality, INT4), C(29, dtd_identifier, NAME)};
QUERY(12295, element_types, element_types_columns,
    "SELECT current_database() object_catalog, (SELECT nspname FROM pg_namespace WHERE oid = namespace) "
    "object_schema, name object_name, object_type, place collection_type_identifier, CASE WHEN e.typcategory = 'A' "
    "THEN 'ARRAY' WHEN e.typnamespace = 11 THEN format_type(e.oid, NULL) ELSE 'USER-DEFINED' END data_type, "
    "current_database() udt_catalog, (SELECT nspname FROM pg_namespace WHERE oid = typnamespace) udt_schema, "
    "typname udt_name, 'a' || place dtd_identifier FROM " TYPED_PLACES " JOIN pg_type e ON e.typarray = type");

static struct column enabled_roles_columns[] = {
    C(1, role_name, NAME)};
QUERY(12296, enabled_roles, enabled_roles_columns,
    "SELECT rolname role_name FROM pg_roles WHERE pg_has_role(oid, 'USAGE')");

static struct column foreign_data_wrapper_options_columns[] = {
    C(1, foreign_data_wrapper_catalog, NAME), C(2, foreign_data_wrapper_name, NAME), C(3, option_name, NAME),
    C(4, option_value, VARCHAR)};
EMPTY(12297, foreign_data_wrapper_options, foreign_data_wrapper_options_columns);

static struct column foreign_data_wrappers_columns[] = {
    C(1, foreign_data_wrapper_catalog, NAME), C(2, foreign_data_wrapper_name, NAME),
    C(3, authorization_identifier, NAME), C(4, library_name, VARCHAR), C(5, foreign_data_wrapper_language, VARCHAR)};
EMPTY(12298, foreign_data_wrappers, foreign_data_wrappers_columns);

static struct column foreign_server_options_columns[] = {
    C(1, foreign_server_catalog, NAME), C(2, foreign_server_name, NAME), C(3, option_name, NAME),
    C(4, option_value, VARCHAR)};
EMPTY(12299, foreign_server_options, foreign_server_options_columns);

static struct column foreign_servers_columns[] = {
    C(1, foreign_server_catalog, NAME), C(2, foreign_server_name, NAME), C(3, foreign_data_wrapper_catalog, NAME),
    C(4, foreign_data_wrapper_name, NAME), C(5, foreign_server_type, VARCHAR), C(6, foreign_server_version, VARCHAR),
    C(7, authorization_identifier, NAME)};
EMPTY(12300, foreign_servers, foreign_servers_columns);

static struct column foreign_table_options_columns[] = {
    C(1, foreign_table_catalog, NAME), C(2, foreign_table_schema, NAME), C(3, foreign_table_name, NAME),
    C(4, option_name, NAME), C(5, option_value, VARCHAR)};
EMPTY(12301, foreign_table_options, foreign_table_options_columns);

static struct column foreign_tables_columns[] = {
    C(1, foreign_table_catalog, NAME), C(2, foreign_table_schema, NAME), C(3, foreign_table_name, NAME),
    C(4, foreign_server_catalog, NAME), C(5, foreign_server_name, NAME)};
EMPTY(12302, foreign_tables, foreign_tables_columns);

static struct column information_schema_catalog_name_columns[] = {
    C(1, catalog_name, NAME)};
QUERY(12303, information_schema_catalog_name, information_schema_catalog_name_columns,
    "SELECT current_database() catalog_name");

static struct column parameters_columns[] = {
    C(1, specific_catalog, NAME), C(2, specific_schema, NAME), C(3, specific_name, NAME), C(4, ordinal_position, INT4),
    C(5, parameter_mode, VARCHAR), C(6, is_result, VARCHAR), C(7, as_locator, VARCHAR), C(8, parameter_name, NAME),
    C(9, data_type, VARCHAR), C(10, character_maximum_length, INT4), C(11, character_octet_length, INT4),
    C(12, character_set_catalog, NAME), C(13, character_set_schema, NAME), C(14, character_set_name, NAME),
    C(15, collation_catalog, NAME), C(16, collation_schema, NAME), C(17, collation_name, NAME),
    C(18, numeric_precision, INT4), C(19, numeric_precision_radix, INT4), C(20, numeric_scale, INT4),
    C(21, datetime_precision, INT4), C(22, interval_type, VARCHAR), C(23, interval_precision, INT4),
    C(24, udt_catalog, NAME), C(25, udt_schema, NAME), C(26, udt_name, NAME), C(27, scope_catalog, NAME),
    C(28, scope_schema, NAME), C(29, scope_name, NAME), C(30, maximum_cardinality, INT4), C(31, dtd_identifier, NAME),
    C(32, parameter_default, VARCHAR)};
QUERY(12304, parameters, parameters_columns,
    "SELECT current_database() specific_catalog, nspname specific_schema, proname || '_' || p.oid specific_name, a.n "
    "ordinal_position, CASE proargmodes[a.n] WHEN 'o' THEN 'OUT' WHEN 't' THEN 'OUT' WHEN 'b' THEN 'INOUT' ELSE 'IN' "
    "END parameter_mode, 'NO' is_result, 'NO' as_locator, nullif(proargnames[a.n], '') parameter_name, CASE WHEN "
    "t.typcategory = 'A' THEN 'ARRAY' WHEN t.typnamespace = 11 THEN format_type(t.oid, NULL) ELSE 'USER-DEFINED' END "
    "data_type, current_database() udt_catalog, (SELECT nspname FROM pg_namespace WHERE oid = t.typnamespace) "
    "udt_schema, t.typname udt_name, a.n dtd_identifier, pg_get_function_arg_default(p.oid, a.n::int) "
    "parameter_default FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace, "
    "unnest(coalesce(proallargtypes, proargtypes::oid[])) WITH ORDINALITY a(type, n) JOIN pg_type t ON t.oid = a.type");

QUERY(12305, role_column_grants, column_privileges_columns,
    "SELECT * FROM information_schema.column_privileges");

static struct column role_routine_grants_columns[] = {
    C(1, grantor, NAME), C(2, grantee, NAME), C(3, specific_catalog, NAME), C(4, specific_schema, NAME),
    C(5, specific_name, NAME), C(6, routine_catalog, NAME), C(7, routine_schema, NAME), C(8, routine_name, NAME),
    C(9, privilege_type, VARCHAR), C(10, is_grantable, VARCHAR)};
QUERY(12306, role_routine_grants, role_routine_grants_columns,
    "SELECT * FROM information_schema.routine_privileges");

static struct column role_table_grants_columns[] = {
    C(1, grantor, NAME), C(2, grantee, NAME), C(3, table_catalog, NAME), C(4, table_schema, NAME),
    C(5, table_name, NAME), C(6, privilege_type, VARCHAR), C(7, is_grantable, VARCHAR), C(8, with_hierarchy, VARCHAR)};
QUERY(12307, role_table_grants, role_table_grants_columns,
    "SELECT * FROM information_schema.table_privileges");

static struct column role_udt_grants_columns[] = {
    C(1, grantor, NAME), C(2, grantee, NAME), C(3, udt_catalog, NAME), C(4, udt_schema, NAME), C(5, udt_name, NAME),
    C(6, privilege_type, VARCHAR), C(7, is_grantable, VARCHAR)};
QUERY(12308, role_udt_grants, role_udt_grants_columns,
    "SELECT * FROM information_schema.udt_privileges");

static struct column role_usage_grants_columns[] = {
    C(1, grantor, NAME), C(2, grantee, NAME), C(3, object_catalog, NAME), C(4, object_schema, NAME),
    C(5, object_name, NAME), C(6, object_type, VARCHAR), C(7, privilege_type, VARCHAR), C(8, is_grantable, VARCHAR)};
QUERY(12309, role_usage_grants, role_usage_grants_columns,
    "SELECT * FROM information_schema.usage_privileges");

static struct column routine_column_usage_columns[] = {
    C(1, specific_catalog, NAME), C(2, specific_schema, NAME), C(3, specific_name, NAME), C(4, routine_catalog, NAME),
    C(5, routine_schema, NAME), C(6, routine_name, NAME), C(7, table_catalog, NAME), C(8, table_schema, NAME),
    C(9, table_name, NAME), C(10, column_name, NAME)};
QUERY(12310, routine_column_usage, routine_column_usage_columns,
    "SELECT current_database() specific_catalog, (SELECT nspname FROM pg_namespace WHERE oid = p.pronamespace) "
    "specific_schema, p.proname || '_' || p.oid specific_name, current_database() routine_catalog, (SELECT nspname "
    "FROM pg_namespace WHERE oid = p.pronamespace) routine_schema, p.proname routine_name, current_database() "
    "table_catalog, (SELECT nspname FROM pg_namespace WHERE oid = c.relnamespace) table_schema, c.relname "
    "table_name, attname column_name FROM pg_proc p JOIN pg_depend ON classid = 1255 AND objid = p.oid JOIN "
    "pg_class c ON refclassid = 1259 AND c.oid = refobjid JOIN pg_attribute ON attrelid = c.oid AND attnum = "
    "refobjsubid WHERE relkind IN ('r', 'v', 'p') AND pg_has_role(c.relowner, 'USAGE')");

QUERY(12311, routine_privileges, role_routine_grants_columns,
    "SELECT pg_get_userbyid(a.grantor) grantor, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE pg_get_userbyid(a.grantee) "
    "END grantee, a.privilege_type, CASE WHEN a.is_grantable OR a.grantee = a.grantor THEN 'YES' ELSE 'NO' END "
    "is_grantable, current_database() specific_catalog, nspname specific_schema, proname || '_' || p.oid "
    "specific_name, current_database() routine_catalog, nspname routine_schema, proname routine_name FROM pg_proc p "
    "JOIN pg_namespace n ON n.oid = p.pronamespace, aclexplode(coalesce(proacl, acldefault('f', proowner))) a");

static struct column routine_routine_usage_columns[] = {
    C(1, specific_catalog, NAME), C(2, specific_schema, NAME), C(3, specific_name, NAME), C(4, routine_catalog, NAME),
    C(5, routine_schema, NAME), C(6, routine_name, NAME)};
QUERY(12312, routine_routine_usage, routine_routine_usage_columns,
    "SELECT DISTINCT current_database() specific_catalog, (SELECT nspname FROM pg_namespace WHERE oid = "
    "caller.pronamespace) specific_schema, caller.proname || '_' || caller.oid specific_name, current_database() "
    "routine_catalog, (SELECT nspname FROM pg_namespace WHERE oid = p.pronamespace) routine_schema, p.proname || "
    "'_' || p.oid routine_name FROM pg_proc caller JOIN pg_depend ON classid = 1255 AND objid = caller.oid JOIN "
    "pg_proc p ON refclassid = 1255 AND p.oid = refobjid WHERE 'a' NOT IN (caller.prokind, p.prokind) AND "
    "pg_has_role(p.proowner, 'USAGE')");

static struct column routine_sequence_usage_columns[] = {
    C(1, specific_catalog, NAME), C(2, specific_schema, NAME), C(3, specific_name, NAME), C(4, routine_catalog, NAME),
    C(5, routine_schema, NAME), C(6, routine_name, NAME), C(7, sequence_catalog, NAME), C(8, sequence_schema, NAME),
    C(9, sequence_name, NAME)};
QUERY(12313, routine_sequence_usage, routine_sequence_usage_columns,
    "SELECT DISTINCT current_database() specific_catalog, (SELECT nspname FROM pg_namespace WHERE oid = "
    "p.pronamespace) specific_schema, p.proname || '_' || p.oid specific_name, current_database() routine_catalog, "
    "(SELECT nspname FROM pg_namespace WHERE oid = p.pronamespace) routine_schema, p.proname routine_name, "
    "current_database() sequence_catalog, (SELECT nspname FROM pg_namespace WHERE oid = relnamespace) "
    "sequence_schema, relname sequence_name FROM pg_proc p JOIN pg_depend ON classid = 1255 AND objid = p.oid JOIN "
    "pg_class c ON refclassid = 1259 AND c.oid = refobjid WHERE relkind = 'S' AND pg_has_role(c.relowner, 'USAGE')");

static struct column routine_table_usage_columns[] = {
    C(1, specific_catalog, NAME), C(2, specific_schema, NAME), C(3, specific_name, NAME), C(4, routine_catalog, NAME),
    C(5, routine_schema, NAME), C(6, routine_name, NAME), C(7, table_catalog, NAME), C(8, table_schema, NAME),
    C(9, table_name, NAME)};
QUERY(12314, routine_table_usage, routine_table_usage_columns,
    "SELECT DISTINCT current_database() specific_catalog, (SELECT nspname FROM pg_namespace WHERE oid = "
    "p.pronamespace) specific_schema, p.proname || '_' || p.oid specific_name, current_database() routine_catalog, "
    "(SELECT nspname FROM pg_namespace WHERE oid = p.pronamespace) routine_schema, p.proname routine_name, "
    "current_database() table_catalog, (SELECT nspname FROM pg_namespace WHERE oid = c.relnamespace) table_schema, "
    "c.relname table_name FROM pg_proc p JOIN pg_depend ON classid = 1255 AND objid = p.oid JOIN pg_class c ON "
    "refclassid = 1259 AND c.oid = refobjid WHERE relkind IN ('r', 'v', 'p') AND prosqlbody IS NOT NULL AND "
    "pg_has_role(c.relowner, 'USAGE')");

static struct column sql_features_columns[] = {
    C(1, feature_id, VARCHAR), C(2, feature_name, VARCHAR), C(3, sub_feature_id, VARCHAR),
    C(4, sub_feature_name, VARCHAR), C(5, is_supported, VARCHAR), C(6, is_verified_by, VARCHAR),
    C(7, comments, VARCHAR)};
REFUSED(12315, sql_features, sql_features_columns);

static struct column sql_implementation_info_columns[] = {
    C(1, implementation_info_id, VARCHAR), C(2, implementation_info_name, VARCHAR), C(3, integer_value, INT4),
    C(4, character_value, VARCHAR), C(5, comments, VARCHAR)};
QUERY(12316, sql_implementation_info, sql_implementation_info_columns,
    "SELECT * FROM (VALUES ('17', 'DBMS NAME', 'PostgreSQL'), ('18', 'DBMS VERSION', '15.00.0000')) "
    "v(implementation_info_id, implementation_info_name, character_value)");

static struct column sql_parts_columns[] = {
    C(1, feature_id, VARCHAR), C(2, feature_name, VARCHAR), C(3, is_supported, VARCHAR), C(4, is_verified_by, VARCHAR),
    C(5, comments, VARCHAR)};
REFUSED(12317, sql_parts, sql_parts_columns);

static struct column sql_sizing_columns[] = {
    C(1, sizing_id, INT4), C(2, sizing_name, VARCHAR), C(3, supported_value, INT4), C(4, comments, VARCHAR)};
REFUSED(12318, sql_sizing, sql_sizing_columns);

QUERY(12319, table_privileges, role_table_grants_columns,
    "SELECT pg_get_userbyid(a.grantor) grantor, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE pg_get_userbyid(a.grantee) "
    "END grantee, a.privilege_type, CASE WHEN a.is_grantable OR a.grantee = a.grantor THEN 'YES' ELSE 'NO' END "
    "is_grantable, current_database() table_catalog, nspname table_schema, relname table_name, CASE a.privilege_type "
    "WHEN 'SELECT' THEN 'YES' ELSE 'NO' END with_hierarchy FROM pg_class c JOIN pg_namespace n ON n.oid = "
    "c.relnamespace, aclexplode(coalesce(relacl, acldefault('r', relowner))) a WHERE relkind IN ('r', 'v', 'p') AND "
    "has_table_privilege(c.oid, 'SELECT, INSERT, UPDATE, DELETE') AND "
    "(a.privilege_type <> 'MAINTAIN' OR current_setting('server_version_num') < '170000')");

static struct column transforms_columns[] = {
    C(1, udt_catalog, NAME), C(2, udt_schema, NAME), C(3, udt_name, NAME), C(4, specific_catalog, NAME),
    C(5, specific_schema, NAME), C(6, specific_name, NAME), C(7, group_name, NAME), C(8, transform_type, VARCHAR)};
EMPTY(12320, transforms, transforms_columns);

static struct column triggered_update_columns_columns[] = {
    C(1, trigger_catalog, NAME), C(2, trigger_schema, NAME), C(3, trigger_name, NAME), C(4, event_object_catalog, NAME),
    C(5, event_object_schema, NAME), C(6, event_object_table, NAME), C(7, event_object_column, NAME)};
QUERY(12321, triggered_update_columns, triggered_update_columns_columns,
    "SELECT current_database() trigger_catalog, nspname trigger_schema, tgname trigger_name, current_database() "
    "event_object_catalog, nspname event_object_schema, relname event_object_table, attname event_object_column FROM "
    "pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_trigger ON tgrelid = c.oid JOIN pg_attribute ON "
    "attrelid = c.oid AND attnum = ANY (tgattr)");

QUERY(12322, udt_privileges, role_udt_grants_columns,
    "SELECT pg_get_userbyid(a.grantor) grantor, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE pg_get_userbyid(a.grantee) "
    "END grantee, CASE WHEN a.is_grantable OR a.grantee = a.grantor THEN 'YES' ELSE 'NO' END is_grantable, "
    "current_database() udt_catalog, (SELECT nspname FROM pg_namespace WHERE oid = typnamespace) udt_schema, "
    "typname udt_name, 'TYPE USAGE' privilege_type FROM pg_type, aclexplode(acldefault('T', typowner)) a WHERE "
    "typtype = 'c'");

QUERY(12323, usage_privileges, role_usage_grants_columns,
    "SELECT pg_get_userbyid(a.grantor) grantor, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE pg_get_userbyid(a.grantee) "
    "END grantee, CASE WHEN a.is_grantable OR a.grantee = a.grantor THEN 'YES' ELSE 'NO' END is_grantable, "
    "current_database() object_catalog, (SELECT nspname FROM pg_namespace WHERE oid = namespace) object_schema, "
    "name object_name, object_type, privilege_type FROM (SELECT relnamespace, relname, 'SEQUENCE', coalesce(relacl, "
    "acldefault('s', relowner)) FROM pg_class WHERE relkind = 'S' UNION ALL SELECT typnamespace, typname, 'DOMAIN', "
    "acldefault('T', typowner) FROM pg_type WHERE typtype = 'd' UNION ALL SELECT collnamespace, collname, "
    "'COLLATION', (acldefault('T', collowner))[1:1] FROM pg_collation) o(namespace, name, object_type, acl), "
    "aclexplode(acl) a WHERE privilege_type = 'USAGE'");

static struct column user_defined_types_columns[] = {
    C(1, user_defined_type_catalog, NAME), C(2, user_defined_type_schema, NAME), C(3, user_defined_type_name, NAME),
    C(4, user_defined_type_category, VARCHAR), C(5, is_instantiable, VARCHAR), C(6, is_final, VARCHAR),
    C(7, ordering_form, VARCHAR), C(8, ordering_category, VARCHAR), C(9, ordering_routine_catalog, NAME),
    C(10, ordering_routine_schema, NAME), C(11, ordering_routine_name, NAME), C(12, reference_type, VARCHAR),
    C(13, data_type, VARCHAR), C(14, character_maximum_length, INT4), C(15, character_octet_length, INT4),
    C(16, character_set_catalog, NAME), C(17, character_set_schema, NAME), C(18, character_set_name, NAME),
    C(19, collation_catalog, NAME), C(20, collation_schema, NAME), C(21, collation_name, NAME),
    C(22, numeric_precision, INT4), C(23, numeric_precision_radix, INT4), C(24, numeric_scale, INT4),
    C(25, datetime_precision, INT4), C(26, interval_type, VARCHAR), C(27, interval_precision, INT4),
    C(28, source_dtd_identifier, NAME), C(29, ref_dtd_identifier, NAME)};
QUERY(12324, user_defined_types, user_defined_types_columns,
    "SELECT current_database() user_defined_type_catalog, nspname user_defined_type_schema, relname "
    "user_defined_type_name, 'STRUCTURED' user_defined_type_category, 'YES' is_instantiable FROM pg_class c JOIN "
    "pg_namespace n ON n.oid = c.relnamespace WHERE relkind = 'c'");

static struct column user_mapping_options_columns[] = {
    C(1, authorization_identifier, NAME), C(2, foreign_server_catalog, NAME), C(3, foreign_server_name, NAME),
    C(4, option_name, NAME), C(5, option_value, VARCHAR)};
EMPTY(12325, user_mapping_options, user_mapping_options_columns);

static struct column user_mappings_columns[] = {
    C(1, authorization_identifier, NAME), C(2, foreign_server_catalog, NAME), C(3, foreign_server_name, NAME)};
EMPTY(12326, user_mappings, user_mappings_columns);

static struct column view_column_usage_columns[] = {
    C(1, view_catalog, NAME), C(2, view_schema, NAME), C(3, view_name, NAME), C(4, table_catalog, NAME),
    C(5, table_schema, NAME), C(6, table_name, NAME), C(7, column_name, NAME)};
QUERY(12327, view_column_usage, view_column_usage_columns,
    "SELECT current_database() view_catalog, (SELECT nspname FROM pg_namespace WHERE oid = v.relnamespace) "
    "view_schema, v.relname view_name, current_database() table_catalog, (SELECT nspname FROM pg_namespace WHERE "
    "oid = c.relnamespace) table_schema, c.relname table_name, attname column_name FROM pg_class v JOIN pg_depend "
    "ON classid = 2618 AND objid = v.oid JOIN pg_class c ON refclassid = 1259 AND c.oid = refobjid JOIN "
    "pg_attribute ON attrelid = c.oid AND attnum = refobjsubid WHERE v.relkind = 'v' AND c.relkind IN ('r', 'v', "
    "'p') AND pg_has_role(c.relowner, 'USAGE')");

static struct column view_routine_usage_columns[] = {
    C(1, table_catalog, NAME), C(2, table_schema, NAME), C(3, table_name, NAME), C(4, specific_catalog, NAME),
    C(5, specific_schema, NAME), C(6, specific_name, NAME)};
QUERY(12328, view_routine_usage, view_routine_usage_columns,
    "SELECT DISTINCT current_database() table_catalog, (SELECT nspname FROM pg_namespace WHERE oid = "
    "c.relnamespace) table_schema, c.relname table_name, current_database() specific_catalog, (SELECT nspname FROM "
    "pg_namespace WHERE oid = p.pronamespace) specific_schema, p.proname || '_' || p.oid specific_name FROM "
    "pg_class c JOIN pg_depend ON classid = 2618 AND objid = c.oid JOIN pg_proc p ON refclassid = 1255 AND p.oid = "
    "refobjid WHERE relkind = 'v' AND pg_has_role(p.proowner, 'USAGE')");

static struct column view_table_usage_columns[] = {
    C(1, view_catalog, NAME), C(2, view_schema, NAME), C(3, view_name, NAME), C(4, table_catalog, NAME),
    C(5, table_schema, NAME), C(6, table_name, NAME)};
QUERY(12329, view_table_usage, view_table_usage_columns,
    "SELECT DISTINCT current_database() view_catalog, (SELECT nspname FROM pg_namespace WHERE oid = v.relnamespace) "
    "view_schema, v.relname view_name, current_database() table_catalog, nspname table_schema, c.relname table_name "
    "FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_depend d ON d.refobjid = c.oid AND "
    "d.classid = 2618 AND d.deptype = 'n' JOIN pg_class v ON v.oid = d.objid WHERE v.relkind = 'v' AND c.relkind IN "
    "('r', 'v', 'p') AND has_table_privilege(c.oid, 'SELECT, INSERT, UPDATE, DELETE')");

const struct relation *const standard_views[] = {
    &view__pg_foreign_data_wrappers, &view__pg_foreign_servers, &view__pg_foreign_table_columns,
    &view__pg_foreign_tables, &view__pg_user_mappings, &view_administrable_role_authorizations, &view_applicable_roles,
    &view_attributes, &view_character_sets, &view_check_constraint_routine_usage,
    &view_collation_character_set_applicability, &view_collations, &view_column_column_usage, &view_column_domain_usage,
    &view_column_options, &view_column_privileges, &view_column_udt_usage, &view_constraint_table_usage,
    &view_data_type_privileges, &view_domain_constraints, &view_domain_udt_usage, &view_domains, &view_element_types,
    &view_enabled_roles, &view_foreign_data_wrapper_options, &view_foreign_data_wrappers, &view_foreign_server_options,
    &view_foreign_servers, &view_foreign_table_options, &view_foreign_tables, &view_information_schema_catalog_name,
    &view_parameters, &view_role_column_grants, &view_role_routine_grants, &view_role_table_grants,
    &view_role_udt_grants, &view_role_usage_grants, &view_routine_column_usage, &view_routine_privileges,
    &view_routine_routine_usage, &view_routine_sequence_usage, &view_routine_table_usage, &view_sql_features,
    &view_sql_implementation_info, &view_sql_parts, &view_sql_sizing, &view_table_privileges, &view_transforms,
    &view_triggered_update_columns, &view_udt_privileges, &view_usage_privileges, &view_user_defined_types,
    &view_user_mapping_options, &view_user_mappings, &view_view_column_usage, &view_view_routine_usage,
    &view_view_table_usage};
const size_t standard_view_count = ARRAY_COUNT(standard_views);
/* clang-format on */
