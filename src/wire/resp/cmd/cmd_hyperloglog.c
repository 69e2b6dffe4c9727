/* cmd_hyperloglog.c - the HyperLogLog commands: their rows, and how their arguments become ops.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/kv_build_types.h"
#include "wire/resp/command_build.h"
#include "wire/resp/command_row.h"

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

#define READ      (COMMAND_WHOLE_KEYS | COMMAND_READONLY)
#define GROWS     (COMMAND_WHOLE_KEYS | COMMAND_WRITE | COMMAND_GROWS)
#define ROW_GROUP GROUP_HYPERLOGLOG

const struct command commands_hyperloglog[] = {
    DATA_ROW("pfadd", -2, ONE_SLOT, GROWS | COMMAND_FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(STRING, "pfadd"), NO_PARTS,
             build_pfadd),
    DATA_ROW("pfcount", -2, ONE_SLOT, READ, KEYS(1, -1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_pfcount),
    DATA_ROW("pfmerge", -2, ONE_SLOT, GROWS, KEYS(1, -1, 1, RW | UPDATE), EVENT(STRING, "pfadd"), NO_PARTS,
             build_pfmerge),
    {.name = NULL},
};
