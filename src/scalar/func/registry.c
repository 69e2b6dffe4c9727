/* registry.c - the list of all tables of functions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/collator.h"
#include "scalar/func/extension.h"
#include "scalar/func/func_internal.h"
#include "scalar/func/json_populate.h"
#include "scalar/func/row_functions.h"
#include "scalar/func/time_windows.h"
#include "scalar/func/type_functions.h"
#include "scalar/func/variadic.h"

extern const struct function privilege_functions[], partition_functions[], policy_functions[];
extern const struct function network_functions[], operator_name_functions[], part_functions[], unicode_text_functions[];

/* Those of scalar/search, and their forms in sql/system that read settings. */
extern const struct function text_search_functions[], json_path_functions[], default_search_functions[];

static const struct function *const tables[] = {
    comparison_functions,    arithmetic_functions,     aggregate_functions,
    statistics_functions,    math_functions,           numeric_math_functions,
    text_functions,          binary_functions,         pattern_functions,
    datetime_functions,      datetime_field_functions, array_functions,
    json_read_functions,     json_build_functions,     datetime_format_functions,
    number_format_functions, misc_functions,           cast_functions,
    system_functions,        session_functions,        cql_functions,
    time_window_functions,   privilege_functions,      partition_functions,
    policy_functions,        collated_functions,       unicode_pattern_functions,
    json_populate_functions, range_functions,          bit_functions,
    text_search_functions,   json_path_functions,      default_search_functions,
    network_functions,       operator_name_functions,  part_functions,
    unicode_text_functions,  spreading_functions,      row_functions,
};
enum { TABLE_COUNT = sizeof tables / sizeof *tables };

/* The tables of the extensions come last. NULL past the end. */
static const struct function *table_at(size_t index)
{
    static const struct function none[] = {{0}};
    if (index < TABLE_COUNT) return tables[index];
    const struct extension *extension = extension_at(index - TABLE_COUNT);
    return extension == NULL ? NULL : extension->functions != NULL ? extension->functions : none;
}

const struct function *function_next_named(struct function_cursor *cursor, const char *name)
{
    for (; table_at(cursor->table) != NULL; cursor->table++, cursor->next = NULL) {
        for (const struct function *f = cursor->next != NULL ? cursor->next : table_at(cursor->table); f->name != NULL;
             f++) {
            if (f->name[0] != name[0] || strcmp(f->name, name) != 0 || (f->flags & FUNCTION_HIDDEN) != 0) continue;
            cursor->next = f + 1;
            return f;
        }
    }
    return NULL;
}

const struct function *function_named(const char *name)
{
    struct function_cursor cursor = {0};
    return function_next_named(&cursor, name);
}

const struct function *function_at(size_t number)
{
    for (size_t table = 0; table_at(table) != NULL; table++)
        for (const struct function *f = table_at(table); f->name != NULL; f++)
            if (number-- == 0) return f;
    return NULL;
}

size_t function_number(const struct function *function)
{
    size_t number = 0;
    for (size_t table = 0; table_at(table) != NULL; table++)
        for (const struct function *f = table_at(table); f->name != NULL; f++, number++)
            if (f == function) return number;
    return number;
}

size_t function_parameter_count(const struct function *function)
{
    size_t count = 0;
    while (count < FUNCTION_PARAMETERS_MAX && function->parameters[count] != TYPE_NONE) count++;
    return count;
}

static const struct named_parameters {
    const char *function;
    const char *names[FUNCTION_PARAMETERS_MAX];
    const char *defaults[FUNCTION_PARAMETERS_MAX];
} named_parameters[] = {
    {"make_interval",
     {"years", "months", "weeks", "days", "hours", "mins", "secs"},
     {"0", "0", "0", "0", "0", "0", "0"}},
    {"make_date", {"year", "month", "day"}},
    {"make_time", {"hour", "min", "sec"}},
    {"make_timestamp", {"year", "month", "mday", "hour", "min", "sec"}},
    {"make_timestamptz", {"year", "month", "mday", "hour", "min", "sec", "timezone"}},
    {"jsonb_set", {"jsonb_in", "path", "replacement", "create_if_missing"}, {[3] = "true"}},
    {"jsonb_path_exists", {"target", "path", "vars", "silent"}, {[2] = "{}", "false"}},
    {"jsonb_path_match", {"target", "path", "vars", "silent"}, {[2] = "{}", "false"}},
    {"jsonb_path_query", {"target", "path", "vars", "silent"}, {[2] = "{}", "false"}},
    {"jsonb_path_query_array", {"target", "path", "vars", "silent"}, {[2] = "{}", "false"}},
    {"jsonb_path_query_first", {"target", "path", "vars", "silent"}, {[2] = "{}", "false"}},
    {"jsonb_path_exists_tz", {"target", "path", "vars", "silent"}, {[2] = "{}", "false"}},
    {"jsonb_path_match_tz", {"target", "path", "vars", "silent"}, {[2] = "{}", "false"}},
    {"jsonb_path_query_tz", {"target", "path", "vars", "silent"}, {[2] = "{}", "false"}},
    {"jsonb_path_query_array_tz", {"target", "path", "vars", "silent"}, {[2] = "{}", "false"}},
    {"jsonb_path_query_first_tz", {"target", "path", "vars", "silent"}, {[2] = "{}", "false"}},
    {"jsonb_set_lax",
     {"jsonb_in", "path", "replacement", "create_if_missing", "null_value_treatment"},
     {[3] = "true", "use_json_null"}},
    {"parse_ident", {"str", "strict"}, {[1] = "true"}},
    {"jsonb_insert", {"jsonb_in", "path", "replacement", "insert_after"}, {[3] = "false"}},
};

static const struct named_parameters *find_named_parameters(const char *function)
{
    for (size_t i = 0; i < sizeof named_parameters / sizeof *named_parameters; i++)
        if (strcmp(named_parameters[i].function, function) == 0) return &named_parameters[i];
    return NULL;
}

int function_parameter_position(const char *function, const char *parameter)
{
    const struct named_parameters *found = find_named_parameters(function);
    for (int i = 0; found != NULL && i < FUNCTION_PARAMETERS_MAX && found->names[i] != NULL; i++)
        if (strcmp(found->names[i], parameter) == 0) return i;
    return -1;
}

const char *function_parameter_default(const char *function, size_t position)
{
    const struct named_parameters *found = find_named_parameters(function);
    return found != NULL && position < FUNCTION_PARAMETERS_MAX ? found->defaults[position] : NULL;
}

bool function_is_unsupported(const char *name)
{
    /* How the names of PostgreSQL's other functions begin. */
    static const char *const beginnings[] = {"pg_",
                                             "tsvector_update_",
                                             "pgp_",
                                             "gin_",
                                             "brin_",
                                             "ts_",
                                             "xml",
                                             "xpath",
                                             "lo_",
                                             "txid_",
                                             "json_to_record",
                                             "jsonb_to_record",
                                             "range_",
                                             "to_ascii",
                                             "to_regoper",
                                             "to_regcollation",
                                             "regcollation",
                                             "setseed",
                                             "timestamptz",
                                             "satisfies_hash_partition",
                                             "float8_",
                                             "int4_sum",
                                             "int4_avg_accum",

                                             "booland_statefunc",
                                             "boolor_statefunc",
                                             "inet_",
                                             "point",
                                             "box",
                                             "circle",
                                             "polygon",
                                             "query_to_",
                                             "table_to_",
                                             "cursor_to_xml",
                                             "schema_to_xml",
                                             "database_to_xml",
                                             "current_query",
                                             "has_parameter_privilege",
                                             "oidvectortypes",
                                             "makeaclitem",
                                             "mxid_age"};
    for (size_t i = 0; i < sizeof beginnings / sizeof *beginnings; i++)
        if (strncmp(name, beginnings[i], strlen(beginnings[i])) == 0) return true;
    return false;
}
