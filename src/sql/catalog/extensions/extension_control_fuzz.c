/* extension_control_fuzz.c - arbitrary bytes as a control file, and their lines as the names of scripts. A path has no gap.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/extensions/extension_control.h"

#include "base/status.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct extension_control control = {0};
    struct sql_error err;
    char *text = arena_strdup(&arena, arena_string(&arena, bytes_of(data, size))), *rest = NULL;
    if (extension_control_parse(text, "x.control", &arena, &control, &err))
        ASSERT(control.required_count <= EXTENSION_REQUIRES_MAX);
    struct script_list all = {ARENA_ARRAY(&arena, struct extension_script, EXTENSION_SCRIPTS_MAX)};
    for (char *line = strtok_r(text, "\n", &rest); line != NULL && all.count < EXTENSION_SCRIPTS_MAX;
         line = strtok_r(NULL, "\n", &rest))
        all.count += extension_script_parse("x", line, &arena, &all.items[all.count]);
    struct script_list path = extension_script_path(all, "", "3", &arena);
    for (size_t i = 0; i < path.count; i++)
        ASSERT(strcmp(path.items[i].to, i + 1 < path.count ? path.items[i + 1].from : "3") == 0);
    arena_deinit(&arena);
    return 0;
}
