/* registry.c - finds functions in the tables that were registered.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/registry.h"

#include "base/hash.h"
#include "base/status.h"
#include "scalar/func/func_internal.h"

/* Oids are counted from 7000, and must stay below those of users' objects. */
enum { FUNCTIONS_MAX = 8192, DERIVED_MAX = 3072, RUNS_MAX = 160, BUCKET_COUNT = 4096 };

/* An entry's position is its function's number. A link is a number plus one, or 0. */
static struct entry {
    const struct function *function;
    const struct extension *extension;
    uint16_t next_in_bucket;
    bool is_addition;
} entries[FUNCTIONS_MAX];
static size_t entry_count;
static struct bucket {
    uint16_t first, last;
} buckets[BUCKET_COUNT];

/* Functions that follow each other both in memory and by number. */
static struct run {
    const struct function *first;
    size_t number, count;
} runs[RUNS_MAX];
static size_t run_count;

static const struct function *const *tables;
static size_t table_count;

void functions_register(const struct function *const *all, size_t count)
{
    ASSERT(tables == NULL);
    tables = all;
    table_count = count;
}

static struct bucket *bucket_of(const char *name) { return &buckets[hash64(bytes_str(name), 0) % BUCKET_COUNT]; }

static void add_entry(const struct function *function, const struct extension *extension, bool is_addition)
{
    ASSERT(entry_count < FUNCTIONS_MAX);
    if (entry_count == 0 || entries[entry_count - 1].function + 1 != function) {
        ASSERT(run_count < RUNS_MAX);
        runs[run_count++] = (struct run){function, entry_count};
    }
    runs[run_count - 1].count++;
    entries[entry_count++] = (struct entry){function, extension, .is_addition = is_addition};
    if ((function->flags & FUNCTION_HIDDEN) != 0) return;
    struct bucket *bucket = bucket_of(function->name);
    if (bucket->first == 0) bucket->first = (uint16_t)entry_count;
    else entries[bucket->last - 1].next_in_bucket = (uint16_t)entry_count;
    bucket->last = (uint16_t)entry_count;
}

static void add_table(const struct function *table, const struct extension *extension, bool is_addition)
{
    for (; table != NULL && table->name != NULL; table++) add_entry(table, extension, is_addition);
}

/* The additions come last, so that they change no other function's oid. */
void functions_index(const struct function *last_older)
{
    size_t next = 0;
    do {
        ASSERT(next < table_count);
        add_table(tables[next], NULL, false);
    } while (tables[next++] != last_older);
    for (size_t i = 0; extension_at(i) != NULL; i++)
        if (!extension_at(i)->is_addition) add_table(extension_at(i)->functions, extension_at(i), false);
    while (next < table_count) add_table(tables[next++], NULL, true);
    for (size_t i = 0; extension_at(i) != NULL; i++)
        if (extension_at(i)->is_addition) add_table(extension_at(i)->functions, extension_at(i), true);
}

const struct function *function_add(struct function model, const struct extension *extension)
{
    static struct function derived[DERIVED_MAX];
    static char names[DERIVED_MAX][SQL_NAME_MAX + 1];
    static size_t count;
    const struct function *existing = function_with(model.name, model.parameters);
    if (existing != NULL) return existing;
    ASSERT(count < DERIVED_MAX && strlen(model.name) <= SQL_NAME_MAX);
    model.name = memcpy(names[count], model.name, strlen(model.name) + 1);
    derived[count] = model;
    add_entry(&derived[count], extension, true);
    return &derived[count++];
}

const struct function *function_next_named(struct function_cursor *cursor, const char *name)
{
    ASSERT(entry_count != 0 && "sql_register_built_ins was not called");
    size_t link = cursor->link == 0 ? bucket_of(name)->first : entries[cursor->link - 1].next_in_bucket;
    while (link != 0 && strcmp(entries[link - 1].function->name, name) != 0) link = entries[link - 1].next_in_bucket;
    if (link == 0) return NULL;
    *cursor = (struct function_cursor){link, entries[link - 1].is_addition};
    return entries[link - 1].function;
}

const struct function *function_named(const char *name)
{
    struct function_cursor cursor = {0};
    return function_next_named(&cursor, name);
}

const struct function *function_next_overload(const struct function *function)
{
    return function_next_named(&(struct function_cursor){function_number(function) + 1}, function->name);
}

const struct function *older_function_named(const char *name)
{
    struct function_cursor cursor = {0};
    const struct function *first = function_next_named(&cursor, name);
    return cursor.at_addition ? NULL : first;
}

const struct function *function_with(const char *name, const uint32_t parameters[FUNCTION_PARAMETERS_MAX])
{
    struct function_cursor cursor = {0};
    for (const struct function *f; (f = function_next_named(&cursor, name)) != NULL;)
        if (memcmp(f->parameters, parameters, sizeof f->parameters) == 0) return f;
    return NULL;
}

const struct function *function_at(size_t number)
{
    ASSERT(entry_count != 0 && "sql_register_built_ins was not called");
    return number < entry_count ? entries[number].function : NULL;
}

size_t function_number(const struct function *function)
{
    for (size_t i = 0; i < run_count; i++) {
        uintptr_t offset = (uintptr_t)function - (uintptr_t)runs[i].first;
        if (offset < runs[i].count * sizeof *function) return runs[i].number + offset / sizeof *function;
    }
    return entry_count;
}

const struct extension *function_extension(const struct function *function)
{
    size_t number = function_number(function);
    return number < entry_count ? entries[number].extension : NULL;
}

bool extension_has_function(const struct extension *extension, const char *name)
{
    struct function_cursor cursor = {0};
    for (const struct function *f; (f = function_next_named(&cursor, name)) != NULL;)
        if (function_extension(f) == extension) return true;
    return false;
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
    {"random", {"min", "max"}},
    {"random_normal", {"mean", "stddev"}, {"0", "1"}},
    {"uuidv7", {"shift"}},
    {"array_sort", {"array", "descending", "nulls_first"}},
    {"json_strip_nulls", {"target", "strip_in_arrays"}},
    {"jsonb_strip_nulls", {"target", "strip_in_arrays"}},
    {"json_populate_record", {"base", "from_json", "use_json_as_text"}},
    {"json_populate_recordset", {"base", "from_json", "use_json_as_text"}},
    {"pg_input_error_info", {"value", "type_name"}},
    {"json_each", {"from_json"}},
    {"json_each_text", {"from_json"}},
    {"json_array_elements", {"from_json"}},
    {"json_array_elements_text", {"from_json"}},
    {"jsonb_each", {"from_json"}},
    {"jsonb_each_text", {"from_json"}},
    {"jsonb_array_elements", {"from_json"}},
    {"jsonb_array_elements_text", {"from_json"}},
    {"parse_ident", {"str", "strict"}, {[1] = "true"}},
    {"jsonb_insert", {"jsonb_in", "path", "replacement", "insert_after"}, {[3] = "false"}},
    {"pg_stat_statements", {"showtext"}},
    {"pg_stat_statements_reset", {"userid", "dbid", "queryid"}, {"0", "0", "0"}},
    {"cairn.set_query_setting", {"queryid", "name", "value"}},
    {"cairn.reset_query_settings", {"queryid", "name"}},
    {"cairn.create_topic", {"name", "partitions", "settings", "if_not_exists"}, {[1] = "NULL", "NULL"}},
    {"cairn.produce", {"topic", "key", "value", "headers", "partition"}, {[1] = "NULL", [3] = "NULL"}},
    {"cairn.committed_offset", {"group_id", "topic", "partition"}},
    {"cairn.commit_offset", {"group_id", "topic", "partition", "from_offset", "to_offset"}},
    {"cairn.get_key", {"table_name", "key"}},
    {"cairn.get_key_bytes", {"table_name", "key"}},
    {"cairn.set_key", {"table_name", "key", "value", "ttl"}},
    {"cairn.delete_key", {"table_name", "key"}},
    {"cairn.add_to_list", {"table_name", "key", "value", "at_front"}},
    {"cairn.add_to_stream", {"table_name", "key", "fields", "max_length"}},
    {"cairn.insert_document", {"database", "collection", "document", "format"}},
    {"cairn.update_document",
     {"database", "collection", "filter", "update", "upsert", "many", "format"},
     {[4] = "false", "false"}},
    {"cairn.delete_document", {"database", "collection", "filter", "many", "format"}, {[3] = "false"}},
    {"cairn.documents", {"database", "collection", "filter", "format"}, {[2] = "{}"}},
    {"cairn.put_file", {"path", "content", "content_type"}},
    {"cairn.delete_file", {"path"}},
    {"cairn.create_branch",
     {"name", "database", "mongo_database", "tables", "buckets", "topics", "at", "expires_in"},
     {[1] = "NULL", "NULL", "NULL", "NULL", "NULL", "NULL"}},
    {"cairn.why", {"at", "span"}, {"NULL"}},
    {"cairn.slower", {"since"}},
    {"cairn.who_changed", {"name", "since"}, {"NULL"}},
    {"cairn.failures", {"since", "until", "step"}, {"NULL", "NULL"}},
    {"cairn.recorded_statements", {"since", "until", "step"}, {"NULL", "NULL"}},
    {"cairn.recorded_plans", {"since", "until", "step"}, {"NULL", "NULL"}},
    {"cairn.recorded_waits", {"since", "until", "step"}, {"NULL", "NULL"}},
    {"cairn.recorded_events", {"since", "until", "step"}, {"NULL", "NULL"}},
    {"cairn.reset_branch", {"name", "at"}},
    {"cairn.drop_branch", {"name", "if_exists"}},
    {"cairn.branch_changes", {"name", "since_branching"}},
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

const char *function_parameter_name(const char *function, size_t position)
{
    const struct named_parameters *found = find_named_parameters(function);
    return found != NULL && position < FUNCTION_PARAMETERS_MAX ? found->names[position] : NULL;
}

const char *function_parameter_default(const char *function, size_t position)
{
    const struct named_parameters *found = find_named_parameters(function);
    return found != NULL && position < FUNCTION_PARAMETERS_MAX ? found->defaults[position] : NULL;
}

/* Whether it is the word, a member of the list, and one of the endings, in that order. The lists have a space after each. */
static bool is_made_of(const char *name, const char *word, const char *list, const char *endings)
{
    if (strncmp(name, word, strlen(word)) != 0) return false;
    name += strlen(word);
    for (size_t length; *list != '\0'; list += length + 1) {
        length = strcspn(list, " ");
        if (strncmp(name, list, length) == 0 &&
            (endings == NULL ? name[length] == '\0' : is_made_of(name + length, "", endings, NULL)))
            return true;
    }
    return false;
}

/* The parts of PostgreSQL's own storage and executor. These are exact, as a user's hash_password must simply not exist. */
static bool is_of_internals(const char *name)
{
    return is_made_of(name, "hash", "bpchar char enum float4 float8 inet macaddr macaddr8 name oidvector tid ",
                      " extended ") ||
           is_made_of(name, "hash_", "array multirange numeric range record ", " _extended ") ||
           is_made_of(name, "", "interval jsonb time timestamp timetz uuid ", "_hash _hash_extended ") ||
           is_made_of(name, "", "int4 int8 num date ts tstz ", "range_canonical range_subdiff ") ||
           is_made_of(name, "", "fmgr_c fmgr_internal fmgr_sql plpgsql postgresql_fdw ", "_validator ") ||
           is_made_of(name, "", "event_trigger_ shell_ gtsvector ", "in out ") ||
           is_made_of(name, "record_image_", "eq ne lt le gt ge ", NULL) ||
           is_made_of(name, "RI_FKey_", "cascade check noaction restrict setdefault setnull ", "_ins _upd _del ") ||
           is_made_of(name, "",
                      "btequalimage btvarstrequalimage btrecordimagecmp in_range interval_accum_inv "
                      "spg_poly_quad_compress suppress_redundant_updates_trigger unique_key_recheck ",
                      NULL);
}

bool function_is_unsupported(const char *name)
{
    /* How the names of PostgreSQL's other functions begin. */
    static const char *const beginnings[] = {"pg_",
                                             "aclinsert",
                                             "aclremove",
                                             "amvalidate",
                                             "binary_upgrade_",
                                             "currtid2",
                                             "hash_aclitem",
                                             "tsvector_update_",
                                             "pgp_",
                                             "gin_",
                                             "brin_",
                                             "ts_",
                                             "xml",
                                             "xpath",
                                             "txid_",
                                             "range_",
                                             "to_ascii",
                                             "to_regoper",
                                             "to_regcollation",
                                             "regcollation",
                                             "setseed",
                                             "satisfies_hash_partition",
                                             "inet_",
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
    return is_of_internals(name);
}
