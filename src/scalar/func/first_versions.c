/* first_versions.c - the built-in functions that PostgreSQL 15 lacks and a later version has.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/first_versions.h"

#include "base/status.h"

/* A row is for all functions of its name, unless it has a count of parameters or the type of the first. */
static const struct {
    const char *name;
    unsigned version;
    size_t parameter_count;
    uint32_t first_parameter;
} later_functions[] = {
    {"any_value", 16},
    {"any_value_transfn", 16},
    {"array_sample", 16},
    {"array_shuffle", 16},
    {"date_add", 16},
    {"date_subtract", 16},
    {"erf", 16},
    {"erfc", 16},
    {"generate_series", 16, 4},
    {"json_agg_strict", 16},
    {"json_object_agg_strict", 16},
    {"json_object_agg_unique", 16},
    {"json_object_agg_unique_strict", 16},
    {"jsonb_agg_strict", 16},
    {"jsonb_object_agg_strict", 16},
    {"jsonb_object_agg_unique", 16},
    {"jsonb_object_agg_unique_strict", 16},
    {"pg_get_publication_tables", 16, 1, TYPE_TEXT_ARRAY},
    {"pg_input_error_info", 16},
    {"pg_input_is_valid", 16},
    {"random_normal", 16},
    {"system_user", 16},

    {"icu_unicode_version", 17},
    {"jsonb_populate_record_valid", 17},
    {"pg_basetype", 17},
    {"pg_logical_emit_message", 17, 4},
    {"random", 17, 2},
    {"timezone", 17, 1},
    {"to_bin", 17},
    {"to_oct", 17},
    {"to_regtypemod", 17},
    {"unicode_assigned", 17},
    {"unicode_version", 17},
    {"uuid_extract_timestamp", 17},
    {"uuid_extract_version", 17},
    {"xmltext", 17},

    {"array_reverse", 18},
    {"array_sort", 18},
    {"bytea_larger", 18},
    {"bytea_smaller", 18},
    {"casefold", 18},
    {"crc32", 18},
    {"crc32c", 18},
    {"gamma", 18},
    {"json_strip_nulls", 18, 2},
    {"jsonb_strip_nulls", 18, 2},
    {"lgamma", 18},
    {"max", 18, 1, TYPE_BYTEA},
    {"min", 18, 1, TYPE_BYTEA},
    {"pg_get_acl", 18},
    {"reverse", 18, 1, TYPE_BYTEA},
    {"uuidv4", 18},
    {"uuidv7", 18},
};

unsigned function_first_version(const struct function *function)
{
    for (size_t i = 0; i < ARRAY_COUNT(later_functions); i++) {
        size_t count = later_functions[i].parameter_count;
        uint32_t first = later_functions[i].first_parameter;
        if (later_functions[i].name[0] == function->name[0] && strcmp(later_functions[i].name, function->name) == 0 &&
            (count == 0 || count == function_parameter_count(function)) &&
            (first == TYPE_NONE || first == function->parameters[0]))
            return later_functions[i].version;
    }
    return 15;
}
