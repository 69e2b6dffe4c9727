/* share_options.c - see share_options.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/project/share_options.h"

#include <stdio.h>

#include "base/units.h"

static bool set_number(json_t *body, const char *field, const char *text, bool is_size)
{
    uint64_t number;
    if (text == NULL) return true;
    if ((is_size ? parse_size : parse_number)(text, &number) && number <= INT64_MAX)
        return json_object_set_new(body, field, json_integer((json_int_t)number)) == 0;
    cli_error("'%.60s' is not %s", text, is_size ? "a size, such as 512MiB" : "a whole number");
    return false;
}

bool share_options_put(const struct share_options *options, json_t *body)
{
    return set_number(body, "weight", options->weight, false) &&
           set_number(body, "long_statements", options->long_statements, false) &&
           set_number(body, "memory_bytes", options->memory, true) &&
           set_number(body, "stored_bytes", options->stored, true) &&
           set_number(body, "connections", options->connections, false) &&
           set_number(body, "spill_bytes", options->spill, true) &&
           set_number(body, "branch_stored_bytes", options->branch_stored, true);
}

void share_print(const json_t *share)
{
    static const char *const sizes[][2] = {{"memory_bytes", "of memory"},
                                           {"stored_bytes", "stored"},
                                           {"branch_stored_bytes", "stored by each branch"},
                                           {"spill_bytes", "of temporary files"}};
    json_int_t long_statements = json_integer_value(json_object_get(share, "long_statements"));
    printf("weight %lld", json_integer_value(json_object_get(share, "weight")));
    if (long_statements != 0) printf(", %lld long statement%s", long_statements, long_statements == 1 ? "" : "s");
    json_int_t connections = json_integer_value(json_object_get(share, "connections"));
    if (connections != 0) printf(", %lld connection%s", connections, connections == 1 ? "" : "s");
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        char shown[32];
        uint64_t bytes = (uint64_t)json_integer_value(json_object_get(share, sizes[i][0]));
        format_size(bytes, shown, sizeof shown);
        if (bytes != 0) printf(", %s %s", shown, sizes[i][1]);
    }
}

void use_print(const json_t *use)
{
    static const char *const sizes[][2] = {{"live_bytes", "of data"},
                                           {"history_bytes", "of history"},
                                           {"held_bytes", "held"},
                                           {"spill_bytes", "of temporary files"}};
    json_int_t connections = json_integer_value(json_object_get(use, "connections"));
    const char *before = " (has ";
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        char shown[32];
        uint64_t bytes = (uint64_t)json_integer_value(json_object_get(use, sizes[i][0]));
        if (bytes == 0) continue;
        printf("%s%s %s", before, cli_bytes(bytes, shown), sizes[i][1]);
        before = ", ";
    }
    if (connections != 0) printf("%s%lld connection%s", before, connections, connections == 1 ? "" : "s");
    if (connections != 0 || *before == ',') printf(")");
}
