/* built_in.c - the lists of all that is built into SQL.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/built_in/built_in.h"

#include "scalar/derived/derived.h"
#include "scalar/func/datetime/time_windows.h"
#include "scalar/func/extension.h"
#include "scalar/func/extensions/vector_functions.h"
#include "scalar/func/server_version.h"
#include "scalar/func/text/collated_key.h"
#include "scalar/func/text/collator.h"
#include "scalar/func/text/encodings.h"
#include "scalar/func/types/json_populate.h"
#include "scalar/func/types/row_functions.h"
#include "scalar/func/variadic.h"
#include "scalar/geometry/shape_functions.h"
#include "scalar/search/sql_json.h"
#include "scalar/search/words.h"
#include "scalar/value/type_io.h"
#include "sql/bind/modify/current_of.h"
#include "sql/bind/names/returned_partition.h"
#include "sql/catalog/txn/txn.h"
#include "sql/procedure/built_in_queries.h"
#include "sql/procedure/runner.h"
#include "sql/system/system.h"
#include "sql/system/views/newer_catalogs.h"

/* Of scalar/func and scalar/search. */
extern const struct function comparison_functions[], arithmetic_functions[], aggregate_functions[],
    statistics_functions[], math_functions[], numeric_math_functions[], text_functions[], binary_functions[],
    pattern_functions[], datetime_functions[], datetime_field_functions[], array_functions[], json_read_functions[],
    json_build_functions[], datetime_format_functions[], number_format_functions[], misc_functions[], cast_functions[],
    range_functions[], bit_functions[], json_path_functions[], network_functions[], operator_name_functions[],
    part_functions[], unicode_text_functions[], citext_functions[], hstore_functions[], vector_functions[],
    ltree_functions[], pgcrypto_functions[], unaccent_functions[], uuid_ossp_functions[];
extern const struct function log_functions[], json_constructor_functions[];
extern const struct function row_image_functions[];
extern const struct function tsquery_rewrite_functions[];
extern const struct function user_range_functions[], cube_functions[], earth_functions[], fuzzy_match_functions[];
extern const char earth_script[];
extern const struct type_io tsvector_io, tsquery_io, regconfig_io, regdictionary_io, jsonpath_io;

/* Of sql/system, sql/session and sql/models. */
extern const struct function advice_functions[];
extern const struct function added_system_functions[], server_functions[], absent_part_functions[], keyword_functions[],
    acl_functions[], type_measure_functions[];
extern const struct function session_functions[], privilege_functions[], partition_functions[], policy_functions[],
    default_search_functions[], trigram_functions[], model_functions[], branch_functions[], large_object_functions[],
    extension_script_functions[], key_read_functions[], topic_functions[];
extern const struct function id_functions[], event_trigger_functions[], system_user_functions[],
    added_session_functions[];
extern const struct function oversight_functions[], verifier_functions[], cursor_row_functions[],
    token_type_functions[];
extern const struct function routing_functions[];
extern const struct function record_functions[];
extern const struct function job_functions[];          /* of sql/schedule */
extern const struct function search_query_functions[]; /* of sql/procedure */
extern const struct function ctid_functions[];         /* of sql/plan */

/* The additions of those folders. */
extern const struct function money_functions[], mac_functions[], xml_functions[], uuid_functions[], random_functions[],
    array_order_functions[], checksum_functions[], transition_functions[], dictionary_functions[],
    input_check_functions[], added_binary_functions[], added_math_functions[], added_comparison_functions[],
    added_aggregate_functions[], added_statistics_functions[], added_datetime_functions[], added_json_build_functions[],
    added_json_read_functions[], added_json_populate_functions[], added_pattern_functions[], added_misc_functions[];

/* A function's place in this list gives its number, which is in its oid and in the plans that nodes send each other. NULL
 * keeps the place of the front end's table. The tables after model_functions hold additions (func/registry.h). */
static const struct function *tables[] = {
    comparison_functions,
    arithmetic_functions,
    aggregate_functions,
    statistics_functions,
    math_functions,
    numeric_math_functions,
    text_functions,
    binary_functions,
    pattern_functions,
    datetime_functions,
    datetime_field_functions,
    array_functions,
    json_read_functions,
    json_build_functions,
    datetime_format_functions,
    number_format_functions,
    misc_functions,
    cast_functions,
    system_functions,
    session_functions,
    NULL,
    time_window_functions,
    privilege_functions,
    partition_functions,
    policy_functions,
    collated_functions,
    keyed_functions,
    unicode_pattern_functions,
    json_populate_functions,
    range_functions,
    bit_functions,
    text_search_functions,
    json_path_functions,
    default_search_functions,
    network_functions,
    operator_name_functions,
    part_functions,
    unicode_text_functions,
    spreading_functions,
    row_functions,
    log_functions,
    model_functions,
    branch_functions,
    shape_functions,
    encoding_functions,
    money_functions,
    mac_functions,
    xml_functions,
    uuid_functions,
    random_functions,
    array_order_functions,
    checksum_functions,
    transition_functions,
    dictionary_functions,
    input_check_functions,
    added_binary_functions,
    added_math_functions,
    added_comparison_functions,
    added_aggregate_functions,
    added_statistics_functions,
    added_datetime_functions,
    added_json_build_functions,
    added_json_read_functions,
    added_json_populate_functions,
    added_pattern_functions,
    added_misc_functions,
    large_object_functions,
    extension_script_functions,
    added_system_functions,
    server_functions,
    absent_part_functions,
    keyword_functions,
    acl_functions,
    type_measure_functions,
    built_in_queries,
    key_read_functions,
    topic_functions,
    user_range_functions,
    id_functions,
    event_trigger_functions,
    oversight_functions,
    job_functions,
    verifier_functions,
    cursor_row_functions,
    token_type_functions,
    system_user_functions,
    added_session_functions,
    json_constructor_functions,
    sql_json_functions,
    routing_functions,
    row_image_functions,
    tsquery_rewrite_functions,
    search_query_functions,
    ctid_functions,
    record_functions,
    advice_functions,
};

static const struct extension extensions[] = {
    {"citext", "1.6", "data type for case-insensitive character strings", citext_functions},
    {"hstore", "1.8", "data type for storing sets of (key, value) pairs", hstore_functions},
    {"vector", "0.8.1", "vector data types, and searches for the nearest vectors", vector_functions},
    {"bloom", "1.0", "bloom access method - signature file based index"},
    {"btree_gin", "1.3", "support for indexing common datatypes in GIN"},
    {"btree_gist", "1.7", "support for indexing common datatypes in GiST"},
    {"ltree", "1.2", "data type for hierarchical tree-like structures", ltree_functions},
    {"pg_stat_statements", "1.10", "statistics of the SQL statements that have run"},
    {"pg_trgm", "1.6", "text similarity measurement and index searching based on trigrams", trigram_functions},
    {"pgcrypto", "1.3", "cryptographic functions", pgcrypto_functions},
    {"tsm_system_rows", "1.0", "TABLESAMPLE method that takes a number of rows", .is_addition = true},
    {"unaccent", "1.1", "text search dictionary that removes accents", unaccent_functions},
    {"uuid-ossp", "1.1", "generate universally unique identifiers (UUIDs)", uuid_ossp_functions},
    {"cube", "1.5", "data type for multidimensional cubes", cube_functions, .is_addition = true},
    {"earthdistance", "1.1", "distances on the surface of the Earth", earth_functions, .is_addition = true,
     .required = "cube", .script = earth_script},
    {"fuzzystrmatch", "1.1", "similarities and distances between strings", fuzzy_match_functions, .is_addition = true},
};

static void register_functions(const struct function *front_end_functions)
{
    static const struct function none[] = {{0}};
    for (size_t i = 0; i < ARRAY_COUNT(tables); i++)
        if (tables[i] == NULL) tables[i] = front_end_functions != NULL ? front_end_functions : none;
    built_in_queries_fill();
    functions_register(tables, ARRAY_COUNT(tables));
    extensions_register(extensions, ARRAY_COUNT(extensions));
}

static void register_types(void)
{
    type_io_register(TYPE_TSVECTOR, &tsvector_io);
    type_io_register(TYPE_TSQUERY, &tsquery_io);
    type_io_register(TYPE_REGCONFIG, &regconfig_io);
    type_io_register(TYPE_REGDICTIONARY, &regdictionary_io);
    type_io_register(TYPE_JSONPATH, &jsonpath_io);
}

static const char *server_version_of(const struct sql_txn *txn)
{
    return sql_settings_get(txn->settings, "server_version", NULL);
}

void sql_register_built_ins(const struct function *front_end_functions)
{
    static bool registered;
    static const struct function *registered_front_end;
    if (registered) {
        ASSERT(front_end_functions == registered_front_end);
        return;
    }
    registered = true;
    registered_front_end = front_end_functions;
    register_functions(front_end_functions);
    register_types();
    functions_index(model_functions);
    vector_functions_add();
    functions_derive();
    system_relations_register(system_defined_relation);
    newer_catalogs_register();
    server_version_register(server_version_of);
    current_of_register(cursor_row_functions);
    returned_partition_register(routing_functions);
    routine_runner_register(&procedure_runner);
}
