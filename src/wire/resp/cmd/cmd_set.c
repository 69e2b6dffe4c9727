/* cmd_set.c - the set commands: their rows, and how their arguments become ops.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/command_build.h"
#include "wire/resp/command_row.h"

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
    uint8_t flags = (uint8_t)((argc == 3 ? KV_RAND_COUNT : 0) | KV_RAND_DRAW);
    kv_build_hrandfield(out->body, argv[1], out->random, flags, count);
    return command_is(out, out->pops_from_buckets ? KV_SPOP_BUCKETS : KV_SPOP, 0);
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

#define READ      COMMAND_READONLY
#define WRITE     COMMAND_WRITE
#define GROWS     (COMMAND_WRITE | COMMAND_GROWS)
#define FAST      COMMAND_FAST
#define RANDOM    COMMAND_RANDOM
#define ROW_GROUP GROUP_SET

const struct command commands_set[] = {
    DATA_ROW("sadd", -3, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | INSERT), EVENT(SET, "sadd"),
             ONE_PART(SALTED_SETS, SUM, 2), build_sadd),
    DATA_ROW("scard", 2, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO), NO_EVENT, PARTS(SALTED_SETS, SUM, 0), build_scard),
    DATA_ROW("sdiff", -2, ONE_SLOT, READ, KEYS(1, -1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_sdiff),
    DATA_ROW("sdiffstore", -3, ONE_SLOT, GROWS, KEYS_UNLIKE(1, -1, 1, OW | UPDATE, RO | ACCESS),
             EVENT(SET, "sdiffstore"), NO_PARTS, build_sdiffstore),
    DATA_ROW("sinter", -2, ONE_SLOT, READ, KEYS(1, -1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_sinter),
    DATA_ROW("sintercard", -3, ONE_SLOT, READ | COMMAND_KEY_COUNT, KEYS(0, 0, 0, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_sintercard),
    DATA_ROW("sinterstore", -3, ONE_SLOT, GROWS, KEYS_UNLIKE(1, -1, 1, RW | UPDATE, RO | ACCESS),
             EVENT(SET, "sinterstore"), NO_PARTS, build_sinterstore),
    DATA_ROW("sismember", 3, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO), NO_EVENT, ONE_PART_ONLY(SALTED_SETS),
             build_sismember),
    DATA_ROW("smembers", 2, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, PARTS(SALTED_SETS, UNION, 0),
             build_smembers),
    DATA_ROW("smismember", -3, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT,
             PARTS(SALTED_SETS, BY_MEMBER, 2), build_smismember),
    DATA_ROW("smove", 4, ONE_SLOT, WRITE | FAST, KEYS_UNLIKE(1, 2, 1, RW | ACCESS | DELETE, RW | INSERT),
             EVENT_VARIES(SET), NO_PARTS, build_smove),
    DATA_ROW("spop", -2, ONE_SLOT, WRITE | FAST | RANDOM, KEYS(1, 1, 1, RW | ACCESS | DELETE), EVENT(SET, "spop"),
             PARTS(SALTED_SETS, MEMBERS, 0), build_spop),
    DATA_ROW("srandmember", -2, ONE_SLOT, READ | RANDOM, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT,
             PARTS(SALTED_SETS, MEMBERS, 0), build_srandmember),
    DATA_ROW("srem", -3, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | DELETE), EVENT(SET, "srem"),
             ONE_PART(SALTED_SETS, SUM, 2), build_srem),
    DATA_ROW("sscan", -3, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, PARTS(SALTED_SETS, MEMBERS, 0),
             build_sscan),
    DATA_ROW("sunion", -2, ONE_SLOT, READ, KEYS(1, -1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_sunion),
    DATA_ROW("sunionstore", -3, ONE_SLOT, GROWS, KEYS_UNLIKE(1, -1, 1, OW | UPDATE, RO | ACCESS),
             EVENT(SET, "sunionstore"), NO_PARTS, build_sunionstore),
    {.name = NULL},
};
