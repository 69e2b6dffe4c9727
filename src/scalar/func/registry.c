/* registry.c - finds functions in the tables that were registered.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "scalar/func/extension.h"
#include "scalar/func/func_internal.h"

static const struct function *const *tables;
static size_t table_count;

void functions_register(const struct function *const *all, size_t count)
{
    ASSERT(tables == NULL);
    tables = all;
    table_count = count;
}

/* The tables of the extensions come last. NULL past the end. */
static const struct function *table_at(size_t index)
{
    static const struct function none[] = {{0}};
    ASSERT(tables != NULL && "sql_register_built_ins was not called");
    if (index < table_count) return tables[index];
    const struct extension *extension = extension_at(index - table_count);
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
    {"cairn.produce", {"topic", "key", "value", "headers", "partition"}, {[1] = "NULL", [3] = "NULL"}},
    {"cairn.committed_offset", {"group_id", "topic", "partition"}},
    {"cairn.commit_offset", {"group_id", "topic", "partition", "from_offset", "to_offset"}},
    {"cairn.set_key", {"table_name", "key", "value", "ttl"}},
    {"cairn.delete_key", {"table_name", "key"}},
    {"cairn.add_to_list", {"table_name", "key", "value", "at_front"}},
    {"cairn.add_to_stream", {"table_name", "key", "fields", "max_length"}},
    {"cairn.insert_document", {"database", "collection", "document"}},
    {"cairn.update_document", {"database", "collection", "filter", "update", "upsert", "many"}, {[4] = "false"}},
    {"cairn.delete_document", {"database", "collection", "filter", "many"}},
    {"cairn.put_file", {"path", "content", "content_type"}},
    {"cairn.delete_file", {"path"}},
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
                                             "oidvectortypes",
                                             "makeaclitem",
                                             "mxid_age"};
    for (size_t i = 0; i < sizeof beginnings / sizeof *beginnings; i++)
        if (strncmp(name, beginnings[i], strlen(beginnings[i])) == 0) return true;
    return false;
}
