/* object_addresses.c - pg_describe_object and its relatives, which go between the rows of pg_depend and names.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "scalar/value/scalar.h"
#include "sql/system/functions/query_functions.h"

/* clang-format off */
#define IN_SCHEMA(column) " JOIN pg_namespace n ON n.oid = " column
#define ON_TABLE(column)  " JOIN pg_class c ON c.oid = " column IN_SCHEMA("relnamespace")
#define QUALIFIED(name)   "format('%I.%I', nspname, " name ")"
#define RELATION_TYPE \
    "CASE lower(relkind) WHEN 'i' THEN 'index' WHEN 's' THEN 'sequence' WHEN 'v' THEN 'view' " \
    "WHEN 'm' THEN 'materialized view' WHEN 'c' THEN 'composite type' ELSE 'table' END"
#define RELATION RELATION_TYPE " || ' ' || c.oid::regclass"
/* With its schema, unless SQL has a name of its own for it. */
#define TYPE_IDENTITY(type) \
    "(SELECT CASE WHEN t.typnamespace = 11 AND format_type(e.oid, NULL) NOT IN (e.typname, '\"' || e.typname || '\"') " \
    "OR e.oid IN (1186, 1560, 1700) THEN format_type(t.oid, NULL) ELSE format('%s.%I%s', e.typnamespace::regnamespace, " \
    "e.typname, CASE WHEN e.oid <> t.oid THEN '[]' END) END FROM pg_type t JOIN pg_type e ON e.oid = " \
    "CASE WHEN t.typarray = 0 AND t.typelem <> 0 THEN t.typelem ELSE t.oid END WHERE t.oid = " type ")"
#define TYPE_IDENTITIES(types) \
    "ARRAY(SELECT " TYPE_IDENTITY("u.type") " FROM unnest(" types ") WITH ORDINALITY u(type, at) WHERE u.type <> 0 " \
    "ORDER BY at)"

#define UNQUALIFIED(catalog, table, type, name) \
    {catalog, type, table " o", "'" type "'", "'" type " ' || " name, "quote_ident(" name ")", name, .name_sql = (name)}
#define OF_SCHEMA(catalog, table, type, schema, name, is_visible) \
    {catalog, type, table " o" IN_SCHEMA(schema), "'" type "'", \
     "'" type " ' || CASE WHEN " is_visible "(o.oid) THEN quote_ident(" name ") ELSE " QUALIFIED(name) " END", \
     QUALIFIED(name), "nspname, " name, "nspname", name}
#define OF_TABLE(catalog, table, type, owner, name) \
    {catalog, type, table " o" ON_TABLE(owner), "'" type "'", "'" type " ' || " name " || ' on ' || " RELATION, \
     "format('%I on %I.%I', " name ", nspname, relname)", "nspname, relname, " name}

/* The texts after `from` are expressions over it, in which `o` is the object. NULL: objects of this kind have none. */
static const struct kind {
    uint32_t catalog;
    const char *types; /* all that `type` gives, separated by '|' */
    const char *from, *type, *description, *identity, *names, *schema, *name_sql, *arguments, *column;
} kinds[] = {
    {1259, "table|index|sequence|view|materialized view|composite type",
     "(SELECT oid FROM pg_class) o" ON_TABLE("o.oid"), RELATION_TYPE,
     RELATION, QUALIFIED("relname"), "nspname, relname", "nspname", "relname"},
    {1259, "table column|view column|materialized view column|composite type column|index column",
     "(SELECT attrelid oid, attnum, attname FROM pg_attribute) o" ON_TABLE("o.oid"), RELATION_TYPE " || ' column'",
     "'column ' || attname || ' of ' || " RELATION, "format('%I.%I.%I', nspname, relname, attname)",
     "nspname, relname, attname", "nspname", "relname", .column = "attnum"},
    {1247, "type", "pg_type o" IN_SCHEMA("typnamespace"), "'type'", "'type ' || o.oid::regtype", TYPE_IDENTITY("o.oid"),
     TYPE_IDENTITY("o.oid"), "nspname", "typname"},
    {1255, "function|procedure|aggregate", "pg_proc o" IN_SCHEMA("pronamespace"),
     "CASE prokind WHEN 'p' THEN 'procedure' WHEN 'a' THEN 'aggregate' ELSE 'function' END",
     "'function ' || o.oid::regprocedure",
     "format('%I.%I(%s)', nspname, proname, array_to_string(" TYPE_IDENTITIES("proargtypes") ", ','))",
     "nspname, proname", "nspname", .arguments = TYPE_IDENTITIES("proargtypes")},
    {2617, "operator", "pg_operator o" IN_SCHEMA("oprnamespace"), "'operator'", "'operator ' || o.oid::regoperator",
     "format('%I.%s(%s,%s)', nspname, oprname, coalesce(" TYPE_IDENTITY("oprleft") ", 'NONE'), "
     TYPE_IDENTITY("oprright") ")", "nspname, oprname", "nspname",
     .arguments = TYPE_IDENTITIES("ARRAY[oprleft, oprright]")},
    {2605, "cast", "pg_cast o", "'cast'",
     "format('cast from %s to %s', format_type(castsource, NULL), format_type(casttarget, NULL))",
     "format('(%s AS %s)', " TYPE_IDENTITY("castsource") ", " TYPE_IDENTITY("casttarget") ")", TYPE_IDENTITY("castsource"),
     .arguments = TYPE_IDENTITIES("ARRAY[casttarget]")},
    {2606, "table constraint|domain constraint",
     "pg_constraint o LEFT JOIN pg_class c ON c.oid = conrelid" IN_SCHEMA("connamespace"),
     "CASE conrelid WHEN 0 THEN 'domain constraint' ELSE 'table constraint' END",
     "concat('constraint ', conname, ' on ' || " RELATION ")",
     "format('%I on %s', conname, coalesce(" TYPE_IDENTITY("contypid") ", quote_ident(nspname) || '.' || "
     "quote_ident(relname)))",
     "coalesce(" TYPE_IDENTITY("contypid") ", nspname::text), relname, CASE contypid WHEN 0 THEN conname END",
     "nspname", .arguments = "CASE contypid WHEN 0 THEN '{}' ELSE ARRAY[conname::text] END"},
    {2604, "default value",
     "pg_attrdef o JOIN pg_attribute ON attrelid = adrelid AND attnum = adnum" ON_TABLE("adrelid"), "'default value'",
     "'default value for column ' || attname || ' of ' || " RELATION,
     "format('for %I.%I.%I', nspname, relname, attname)", "nspname, relname, attname"},
    {6106, "publication relation",
     "pg_publication_rel o JOIN pg_publication p ON p.oid = prpubid" ON_TABLE("prrelid"), "'publication relation'",
     "'publication of ' || " RELATION " || ' in publication ' || pubname",
     QUALIFIED("relname") " || ' in publication ' || pubname", "nspname, relname", .arguments = "ARRAY[pubname::text]"},
    {6237, "publication namespace",
     "pg_publication_namespace o JOIN pg_publication p ON p.oid = pnpubid" IN_SCHEMA("pnnspid"),
     "'publication namespace'", "'publication of schema ' || nspname || ' in publication ' || pubname",
     "nspname || ' in publication ' || pubname", "nspname", .arguments = "ARRAY[pubname::text]"},
    {826, "default acl",
     "(SELECT *, pg_get_userbyid(defaclrole) creator, CASE defaclobjtype WHEN 'r' THEN 'tables' WHEN 'S' THEN "
     "'sequences' ELSE 'functions' END objects FROM pg_default_acl) o LEFT" IN_SCHEMA("defaclnamespace"),
     "'default acl'", "format('default privileges on new %s belonging to role %s%s', "
     "replace(objects, 'tables', 'relations'), creator, ' in schema ' || nspname)",
     "format('for role %I%s on %s', creator, ' in schema ' || quote_ident(nspname), objects)", "creator, nspname",
     .arguments = "ARRAY[defaclobjtype::text]"},
    OF_TABLE(2618, "pg_rewrite", "rule", "ev_class", "rulename"),
    OF_TABLE(2620, "pg_trigger", "trigger", "tgrelid", "tgname"),
    OF_TABLE(3256, "pg_policy", "policy", "polrelid", "polname"),
    OF_SCHEMA(3381, "pg_statistic_ext", "statistics object", "stxnamespace", "stxname", "pg_statistics_obj_is_visible"),
    OF_SCHEMA(3456, "pg_collation", "collation", "collnamespace", "collname", "pg_collation_is_visible"),
    OF_SCHEMA(3602, "pg_ts_config", "text search configuration", "cfgnamespace", "cfgname", "pg_ts_config_is_visible"),
    UNQUALIFIED(2615, "pg_namespace", "schema", "nspname"),
    UNQUALIFIED(1260, "pg_roles", "role", "rolname"),
    UNQUALIFIED(1262, "pg_database", "database", "datname"),
    UNQUALIFIED(1213, "pg_tablespace", "tablespace", "spcname"),
    UNQUALIFIED(2601, "pg_am", "access method", "amname"),
    UNQUALIFIED(2612, "pg_language", "language", "lanname"),
    UNQUALIFIED(3079, "pg_extension", "extension", "extname"),
    UNQUALIFIED(3466, "pg_event_trigger", "event trigger", "evtname"),
    UNQUALIFIED(6100, "pg_subscription", "subscription", "subname"),
    UNQUALIFIED(6104, "pg_publication", "publication", "pubname"),
};
/* clang-format on */

static const char *or_else(const char *text, const char *otherwise) { return text != NULL ? text : otherwise; }

/* The arguments are the catalog, the object's oid and the number of a column. */
static const struct kind *kind_at(struct sql_context *context, const struct value *args)
{
    for (const struct kind *kind = kinds; kind < kinds + ARRAY_COUNT(kinds); kind++)
        if (kind->catalog == args[0].i && (kind->column != NULL) == (args[2].i != 0)) return kind;
    sql_error_set(context->error, "0A000", "describing such an object of the catalog %u is not supported",
                  (uint32_t)args[0].i);
    return NULL;
}

static const char *names_of(struct arena *arena, const struct kind *kind)
{
    return arena_printf(arena, "array_remove(ARRAY[%s]::text[], NULL)", kind->names);
}

/* It gives a row of NULLs if there is no such object. */
static const char *select_object(struct arena *arena, const struct kind *kind, const char *results)
{
    return arena_printf(
        arena,
        "SELECT found.* FROM (SELECT) one LEFT JOIN (SELECT %s FROM %s WHERE o.oid = $2 AND %s = $3) found ON true",
        results, kind->from, or_else(kind->column, "0"));
}

static const char *describe(struct sql_context *context, const struct value *args)
{
    if (args[0].i == 0 && args[1].i == 0) return "SELECT NULL";
    const struct kind *kind = kind_at(context, args);
    return kind != NULL ? select_object(context->arena, kind, kind->description) : NULL;
}

static const char *identify(struct sql_context *context, const struct value *args)
{
    const struct kind *kind = kind_at(context, args);
    if (kind == NULL) return NULL;
    return select_object(context->arena, kind,
                         arena_printf(context->arena, "%s, quote_ident(%s), quote_ident(%s), %s", kind->type,
                                      or_else(kind->schema, "NULL"), or_else(kind->name_sql, "NULL"), kind->identity));
}

static const char *identify_as_address(struct sql_context *context, const struct value *args)
{
    const struct kind *kind = kind_at(context, args);
    if (kind == NULL) return NULL;
    return select_object(context->arena, kind,
                         arena_printf(context->arena, "%s, %s, %s", kind->type, names_of(context->arena, kind),
                                      or_else(kind->arguments, "'{}'")));
}

/* The names may lack a schema of the search path, and types may be spelled in any way. */
static const char *find_address(struct sql_context *context, const struct value *args)
{
    struct arena *arena = context->arena;
    const char *type = arena_printf(arena, "|%.*s|", SHOWN(value_view(args[0])));
    if (strcmp(type, "|type|") == 0) return "SELECT 1247, $2[1]::regtype::oid, 0";
    for (const struct kind *kind = kinds; kind < kinds + ARRAY_COUNT(kinds); kind++) {
        if (strstr(arena_printf(arena, "|%s|", kind->types), type) == NULL) continue;
        const char *argument_type = kind->catalog == 1255 || kind->catalog == 2617 ? "regtype" : "text";
        return arena_printf(
            arena,
            "SELECT %u, o.oid, %s FROM %s JOIN unnest(NULL::text || current_schemas(true)::text[]) WITH ORDINALITY path(first, place) "
            "ON %s = array_remove(first || $2, NULL) WHERE %s = $1 AND (%s)::%s[] = $3::%s[] ORDER BY place LIMIT 1",
            kind->catalog, or_else(kind->column, "0"), kind->from, names_of(arena, kind), kind->type,
            or_else(kind->arguments, "$3"), argument_type, argument_type);
    }
    sql_error_set(context->error, "22023", "unsupported object type \"%.*s\"", SHOWN(value_view(args[0])));
    return NULL;
}

static const struct function_column identity_columns[] = {
    {"type", TYPE_TEXT}, {"schema", TYPE_TEXT}, {"name", TYPE_TEXT}, {"identity", TYPE_TEXT}, {0}};
static const struct function_column name_columns[] = {
    {"type", TYPE_TEXT}, {"object_names", TYPE_TEXT_ARRAY}, {"object_args", TYPE_TEXT_ARRAY}, {0}};
static const struct function_column address_columns[] = {
    {"classid", TYPE_OID}, {"objid", TYPE_OID}, {"objsubid", TYPE_INT4}, {0}};

const struct query_function address_query_functions[] = {
    {"pg_describe_object", TYPE_TEXT, {TYPE_OID, TYPE_OID, TYPE_INT4}, .write_query = describe},
    {"pg_identify_object",
     TYPE_RECORD,
     {TYPE_OID, TYPE_OID, TYPE_INT4},
     .columns = identity_columns,
     .write_query = identify},
    {"pg_identify_object_as_address",
     TYPE_RECORD,
     {TYPE_OID, TYPE_OID, TYPE_INT4},
     .columns = name_columns,
     .write_query = identify_as_address},
    {"pg_get_object_address",
     TYPE_RECORD,
     {TYPE_TEXT, TYPE_TEXT_ARRAY, TYPE_TEXT_ARRAY},
     .columns = address_columns,
     .write_query = find_address,
     .if_empty = "the object does not exist"},
    {0},
};
