/* cmd_set.c - the set commands: their rows, and how their arguments become ops.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/command_build.h"

#define MEMBERS_BUILD(name, op, flags)                           \
    BUILD(name)                                                  \
    {                                                            \
        kv_build_fields(out->body, argv[1], argv + 2, argc - 2); \
        return command_is(out, op, flags);                       \
    }

#define KEY_BUILD(name, op)                  \
    BUILD(name)                              \
    {                                        \
        kv_build_key(out->body, argv[1]);    \
        return command_is(out, op, OP_READ); \
    }

MEMBERS_BUILD(build_sadd, KV_SADD, 0)
MEMBERS_BUILD(build_srem, KV_SREM, 0)
MEMBERS_BUILD(build_smismember, KV_SMISMEMBER, OP_READ)
KEY_BUILD(build_scard, KV_SCARD)
KEY_BUILD(build_smembers, KV_SMEMBERS)

BUILD(build_sismember)
{
    kv_build_key_rest(out->body, argv[1], argv[2]);
    return command_is(out, KV_SISMEMBER, OP_READ);
}

BUILD(build_smove)
{
    kv_build_smove(out->body, argv[1], argv[2], argv[3]);
    return command_is(out, KV_SMOVE, 0);
}

BUILD(build_srandmember)
{
    int64_t count = 0;
    if (argc > 3) return command_fail(out, ERROR_SYNTAX);
    if (argc == 3 && command_i64(out, argv[2], &count) != ST_OK) return ST_INVALID;
    if (count == INT64_MIN)
        return command_fail(out, "ERR value is out of range, value must between -9223372036854775807 and "
                                 "9223372036854775807");
    if (count < -(int64_t)KV_RAND_REPEAT_MAX) return command_fail(out, "ERR value is out of range");
    kv_build_hrandfield(out->body, argv[1], out->random, argc == 3 ? KV_RAND_COUNT : 0, count);
    return command_is(out, KV_SRANDMEMBER, OP_READ);
}

BUILD(build_spop)
{
    int64_t count = 0;
    if (argc > 3) return command_fail(out, ERROR_SYNTAX);
    if (argc == 3 && (!bytes_to_i64(argv[2], &count) || count < 0))
        return command_fail(out, "ERR value is out of range, must be positive");
    uint8_t flags = (uint8_t)((argc == 3 ? KV_RAND_COUNT : 0) | (out->first_version ? 0 : KV_RAND_DRAW));
    kv_build_hrandfield(out->body, argv[1], out->random, flags, count);
    return command_is(out, KV_SPOP, 0);
}

BUILD(build_sscan)
{
    uint64_t cursor, count;
    struct bytes pattern;
    if (command_cursor(out, argv[2], &cursor) != ST_OK) return ST_INVALID;
    if (command_scan_options(argv, argc, 3, out, &pattern, &count, NULL, NULL) != ST_OK)
        return command_refuse(out, &argv[1], 1, KV_TYPE_SET, KV_ABSENT_SCAN, "");
    kv_build_hscan(out->body, argv[1], cursor, count, pattern);
    return command_is(out, KV_SSCAN, OP_READ);
}

static enum status combine(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t op)
{
    kv_build_scombine(out->body, argv + 1, argc - 1, op, false, 0);
    return command_is(out, KV_SCOMBINE, OP_READ);
}

BUILD(build_sinter) { return combine(argv, argc, out, KV_INTER); }
BUILD(build_sunion) { return combine(argv, argc, out, KV_UNION); }
BUILD(build_sdiff) { return combine(argv, argc, out, KV_DIFF); }

static enum status store(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t op)
{
    kv_build_bitop(out->body, op, argv + 1, argc - 1);
    return command_is(out, KV_SSTORE, 0);
}

BUILD(build_sinterstore) { return store(argv, argc, out, KV_INTER); }
BUILD(build_sunionstore) { return store(argv, argc, out, KV_UNION); }
BUILD(build_sdiffstore) { return store(argv, argc, out, KV_DIFF); }

BUILD(build_sintercard)
{
    int64_t keys, limit = 0;
    if (!bytes_to_i64(argv[1], &keys) || keys < 1) return command_fail(out, "ERR numkeys should be greater than 0");
    if ((uint64_t)keys > argc - 2) return command_fail(out, "ERR Number of keys can't be greater than number of args");
    for (size_t i = 2 + (size_t)keys; i < argc; i += 2) {
        if (!command_word(argv[i], "limit") || i + 1 == argc) return command_fail(out, ERROR_SYNTAX);
        if (!bytes_to_i64(argv[i + 1], &limit) || limit < 0) return command_fail(out, "ERR LIMIT can't be negative");
    }
    kv_build_scombine(out->body, argv + 2, (size_t)keys, KV_INTER, true, (uint64_t)limit);
    return command_is(out, KV_SCOMBINE, OP_READ);
}

#define READ   COMMAND_READONLY
#define WRITE  COMMAND_WRITE
#define GROWS  (COMMAND_WRITE | COMMAND_GROWS)
#define FAST   COMMAND_FAST
#define RANDOM COMMAND_RANDOM

const struct command commands_set[] = {
    {"sadd", -3, SCOPE_SLOT, MERGE_NONE, GROWS | FAST, 1, 1, 1, build_sadd},
    {"scard", 2, SCOPE_SLOT, MERGE_NONE, READ | FAST, 1, 1, 1, build_scard},
    {"sdiff", -2, SCOPE_SLOT, MERGE_NONE, READ, 1, -1, 1, build_sdiff},
    {"sdiffstore", -3, SCOPE_SLOT, MERGE_NONE, GROWS, 1, -1, 1, build_sdiffstore},
    {"sinter", -2, SCOPE_SLOT, MERGE_NONE, READ, 1, -1, 1, build_sinter},
    {"sintercard", -3, SCOPE_SLOT, MERGE_NONE, READ | COMMAND_KEY_COUNT, 0, 0, 0, build_sintercard},
    {"sinterstore", -3, SCOPE_SLOT, MERGE_NONE, GROWS, 1, -1, 1, build_sinterstore},
    {"sismember", 3, SCOPE_SLOT, MERGE_NONE, READ | FAST, 1, 1, 1, build_sismember},
    {"smembers", 2, SCOPE_SLOT, MERGE_NONE, READ, 1, 1, 1, build_smembers},
    {"smismember", -3, SCOPE_SLOT, MERGE_NONE, READ | FAST, 1, 1, 1, build_smismember},
    {"smove", 4, SCOPE_SLOT, MERGE_NONE, WRITE | FAST, 1, 2, 1, build_smove},
    {"spop", -2, SCOPE_SLOT, MERGE_NONE, WRITE | FAST | RANDOM, 1, 1, 1, build_spop},
    {"srandmember", -2, SCOPE_SLOT, MERGE_NONE, READ | RANDOM, 1, 1, 1, build_srandmember},
    {"srem", -3, SCOPE_SLOT, MERGE_NONE, WRITE | FAST, 1, 1, 1, build_srem},
    {"sscan", -3, SCOPE_SLOT, MERGE_NONE, READ, 1, 1, 1, build_sscan},
    {"sunion", -2, SCOPE_SLOT, MERGE_NONE, READ, 1, -1, 1, build_sunion},
    {"sunionstore", -3, SCOPE_SLOT, MERGE_NONE, GROWS, 1, -1, 1, build_sunionstore},
    {.name = NULL},
};
