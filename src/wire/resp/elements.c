/* elements.c - see elements.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/elements.h"

#include "data/memory_pressure.h"

enum status elements_check(size_t memory_max, const struct command *command, const struct bytes *argv, size_t argc,
                           struct error *err)
{
    bool is_entry = command->group == GROUP_STREAM; /* whose fields are one row together */
    bool has_elements = is_entry || command->group == GROUP_HASH || command->group == GROUP_LIST;
    if (memory_max == 0 || !has_elements || !(command->flags & COMMAND_GROWS)) return ST_OK;
    size_t bytes = 0;
    for (size_t i = 2; i < argc; i++) bytes = is_entry ? bytes + argv[i].n : MAX(bytes, argv[i].n);
    return data_check_element(memory_max, bytes, err);
}
