/* cmd_hash.c - the hash commands: their rows, and how their arguments become ops.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/kv_build_types.h"
#include "wire/resp/cmd/cmd_hash_expiry.h"
#include "wire/resp/command_row.h"

#define FIELD_BUILD(name, op)                           \
    BUILD(name)                                         \
    {                                                   \
        kv_build_key_rest(out->body, argv[1], argv[2]); \
        return command_is(out, op, OP_READ);            \
    }

FIELD_BUILD(build_hget, KV_HGET)
FIELD_BUILD(build_hexists, KV_HEXISTS)
FIELD_BUILD(build_hstrlen, KV_HSTRLEN)

BUILD(build_hset)
{
    if (argc % 2 != 0) return command_fail_arity(out, "hset");
    kv_build_hset(out->body, argv[1], argv + 2, argc / 2 - 1);
    return command_is(out, out->orders_hashes ? KV_HSET_ORDERED : KV_HSET, 0);
}

BUILD(build_hmset)
{
    if (argc % 2 != 0) return command_fail_arity(out, "hmset");
    kv_build_hset(out->body, argv[1], argv + 2, argc / 2 - 1);
    return command_is(out, out->orders_hashes ? KV_HMSET_ORDERED : KV_HMSET, 0);
}

BUILD(build_hsetnx)
{
    kv_build_hset(out->body, argv[1], argv + 2, 1);
    return command_is(out, out->orders_hashes ? KV_HSETNX_ORDERED : KV_HSETNX, 0);
}

BUILD(build_hmget)
{
    kv_build_fields(out->body, argv[1], argv + 2, argc - 2);
    return command_is(out, KV_HMGET, OP_READ);
}

BUILD(build_hdel)
{
    kv_build_fields(out->body, argv[1], argv + 2, argc - 2);
    return command_is(out, KV_HDEL, 0);
}

BUILD(build_hlen)
{
    kv_build_key(out->body, argv[1]);
    return command_is(out, KV_HLEN, OP_READ);
}

static enum status build_all(const struct bytes *argv, struct command_op *out, uint8_t parts)
{
    kv_build_key_u8(out->body, argv[1], parts);
    return command_is(out, KV_HGETALL, OP_READ);
}

BUILD(build_hgetall) { return build_all(argv, out, KV_HASH_FIELDS | KV_HASH_VALUES); }
BUILD(build_hkeys) { return build_all(argv, out, KV_HASH_FIELDS); }
BUILD(build_hvals) { return build_all(argv, out, KV_HASH_VALUES); }

BUILD(build_hincrby)
{
    int64_t delta;
    if (command_i64(out, argv[3], &delta) != ST_OK) return ST_INVALID;
    kv_build_hincr(out->body, argv[1], argv[2], delta);
    return command_is(out, out->orders_hashes ? KV_HINCR_ORDERED : KV_HINCR, 0);
}

BUILD(build_hincrbyfloat)
{
    bool infinite;
    if (!command_float_valid(argv[3], &infinite)) return command_fail(out, ERROR_FLOAT);
    if (infinite) return command_fail(out, "ERR value is NaN or Infinity");
    kv_build_hincr_float(out->body, argv[1], argv[2], argv[3]);
    return command_is(out, out->orders_hashes ? KV_HINCR_FLOAT_ORDERED : KV_HINCR_FLOAT, OP_EVALUATE);
}

BUILD(build_hrandfield)
{
    int64_t count = 0;
    uint8_t flags = 0;
    if (argc >= 3) {
        if (command_i64(out, argv[2], &count) != ST_OK) return ST_INVALID;
        if (count == INT64_MIN)
            return command_fail(out, "ERR value is out of range, value must between -9223372036854775807 and "
                                     "9223372036854775807");
        if (argc > 4 || (argc == 4 && !command_word(argv[3], "withvalues"))) return command_fail(out, ERROR_SYNTAX);
        flags = argc == 4 ? KV_RAND_COUNT | KV_RAND_VALUES : KV_RAND_COUNT;
        if (count < -(int64_t)KV_RAND_REPEAT_MAX || (argc == 4 && count > INT64_MAX / 2))
            return command_fail(out, "ERR value is out of range");
    }
    kv_build_hrandfield(out->body, argv[1], out->random, flags, count);
    return command_is(out, KV_HRANDFIELD, OP_READ);
}

BUILD(build_hscan)
{
    uint64_t cursor, count;
    struct bytes pattern;
    bool no_values = false;
    if (command_cursor(out, argv[2], &cursor) != ST_OK) return ST_INVALID;
    if (command_scan_options(argv, argc, 3, out, &pattern, &count, NULL, &no_values) != ST_OK)
        return command_refuse(out, &argv[1], 1, KV_HASH, KV_ABSENT_SCAN, "");
    kv_build_hscan(out->body, argv[1], cursor, count, pattern);
    return command_is(out, no_values ? KV_HSCAN_FIELDS : KV_HSCAN, OP_READ);
}

#define READ      COMMAND_READONLY
#define WRITE     COMMAND_WRITE
#define GROWS     (COMMAND_WRITE | COMMAND_GROWS)
#define FAST      COMMAND_FAST
#define EXPIRY    (COMMAND_FAST | COMMAND_WHOLE_KEYS)
#define ROW_GROUP GROUP_HASH

const struct command commands_hash[] = {
    DATA_ROW("hdel", -3, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | DELETE), EVENT(HASH, "hdel"), NO_PARTS, build_hdel),
    DATA_ROW("hexists", 3, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO), NO_EVENT, NO_PARTS, build_hexists),
    DATA_ROW("hget", 3, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_hget),
    DATA_ROW("hgetall", 2, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_hgetall),
    DATA_ROW("hincrby", 4, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | ACCESS | UPDATE), EVENT(HASH, "hincrby"),
             NO_PARTS, build_hincrby),
    DATA_ROW("hincrbyfloat", 4, ONE_SLOT, GROWS | FAST | COMMAND_EVALUATE, KEYS(1, 1, 1, RW | ACCESS | UPDATE),
             EVENT(HASH, "hincrbyfloat"), NO_PARTS, build_hincrbyfloat),
    DATA_ROW("hkeys", 2, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_hkeys),
    DATA_ROW("hlen", 2, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO), NO_EVENT, NO_PARTS, build_hlen),
    DATA_ROW("hmget", -3, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_hmget),
    DATA_ROW("hmset", -4, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(HASH, "hset"), NO_PARTS,
             build_hmset),
    DATA_ROW("hrandfield", -2, ONE_SLOT, READ | COMMAND_RANDOM, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_hrandfield),
    DATA_ROW("hscan", -3, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_hscan),
    DATA_ROW("hset", -4, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(HASH, "hset"), NO_PARTS, build_hset),
    DATA_ROW("hsetnx", 4, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | INSERT), EVENT(HASH, "hset"), NO_PARTS,
             build_hsetnx),
    DATA_ROW("hstrlen", 3, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO), NO_EVENT, NO_PARTS, build_hstrlen),
    DATA_ROW("hvals", 2, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_hvals),
    DATA_ROW("hexpire", -6, ONE_SLOT, WRITE | EXPIRY, KEYS(1, 1, 1, RW | UPDATE), EVENT_VARIES(HASH), NO_PARTS,
             command_build_hexpire),
    DATA_ROW("hexpireat", -6, ONE_SLOT, WRITE | EXPIRY, KEYS(1, 1, 1, RW | UPDATE), EVENT_VARIES(HASH), NO_PARTS,
             command_build_hexpireat),
    DATA_ROW("hexpiretime", -5, ONE_SLOT, READ | EXPIRY, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS,
             command_build_hexpiretime),
    DATA_ROW("hgetdel", -5, ONE_SLOT, WRITE | EXPIRY, KEYS(1, 1, 1, RW | ACCESS | DELETE), EVENT(HASH, "hdel"),
             NO_PARTS, command_build_hgetdel),
    DATA_ROW("hgetex", -5, ONE_SLOT, WRITE | EXPIRY, KEYS(1, 1, 1, RW | ACCESS | UPDATE), EVENT_VARIES(HASH), NO_PARTS,
             command_build_hgetex),
    DATA_ROW("hpersist", -5, ONE_SLOT, WRITE | EXPIRY, KEYS(1, 1, 1, RW | UPDATE), EVENT_VARIES(HASH), NO_PARTS,
             command_build_hpersist),
    DATA_ROW("hpexpire", -6, ONE_SLOT, WRITE | EXPIRY, KEYS(1, 1, 1, RW | UPDATE), EVENT_VARIES(HASH), NO_PARTS,
             command_build_hpexpire),
    DATA_ROW("hpexpireat", -6, ONE_SLOT, WRITE | EXPIRY, KEYS(1, 1, 1, RW | UPDATE), EVENT_VARIES(HASH), NO_PARTS,
             command_build_hpexpireat),
    DATA_ROW("hpexpiretime", -5, ONE_SLOT, READ | EXPIRY, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS,
             command_build_hpexpiretime),
    DATA_ROW("hpttl", -5, ONE_SLOT, READ | EXPIRY, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, command_build_hpttl),
    DATA_ROW("hsetex", -6, ONE_SLOT, GROWS | EXPIRY, KEYS(1, 1, 1, RW | UPDATE), EVENT_VARIES(HASH), NO_PARTS,
             command_build_hsetex),
    DATA_ROW("httl", -5, ONE_SLOT, READ | EXPIRY, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, command_build_httl),
    {.name = NULL},
};
