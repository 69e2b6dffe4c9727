/* cmd_hyperloglog.c - the HyperLogLog commands: their rows, and how their arguments become ops.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/kv_build_types.h"
#include "wire/resp/command_build.h"

BUILD(build_pfadd)
{
    kv_build_fields(out->body, argv[1], argv + 2, argc - 2);
    return command_is(out, KV_PFADD, 0);
}

BUILD(build_pfcount)
{
    kv_build_keys(out->body, argv + 1, argc - 1);
    return command_is(out, KV_PFCOUNT, OP_READ);
}

BUILD(build_pfmerge)
{
    kv_build_keys(out->body, argv + 1, argc - 1);
    return command_is(out, KV_PFMERGE, 0);
}

#define READ  (COMMAND_VERSION_2 | COMMAND_READONLY)
#define GROWS (COMMAND_VERSION_2 | COMMAND_WRITE | COMMAND_GROWS)

const struct command commands_hyperloglog[] = {
    {"pfadd", -2, SCOPE_SLOT, MERGE_NONE, GROWS | COMMAND_FAST, 1, 1, 1, build_pfadd},
    {"pfcount", -2, SCOPE_SLOT, MERGE_NONE, READ, 1, -1, 1, build_pfcount},
    {"pfmerge", -2, SCOPE_SLOT, MERGE_NONE, GROWS, 1, -1, 1, build_pfmerge},
    {.name = NULL},
};
