/* cmd_list.c - the list commands: their rows, and how their arguments become ops.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/kv_build_types.h"
#include "wire/resp/command_build.h"
#include "wire/resp/command_row.h"

static enum status push(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t end, bool only_existing)
{
    kv_build_key_u8(out->body, argv[1], end);
    buf_put_u8(out->body, only_existing);
    kv_build_keys(out->body, argv + 2, argc - 2);
    return command_is(out, KV_LPUSH, 0);
}

BUILD(build_lpush) { return push(argv, argc, out, KV_END_FIRST, false); }
BUILD(build_rpush) { return push(argv, argc, out, KV_END_LAST, false); }
BUILD(build_lpushx) { return push(argv, argc, out, KV_END_FIRST, true); }
BUILD(build_rpushx) { return push(argv, argc, out, KV_END_LAST, true); }

static enum status pop(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t end)
{
    int64_t count = 1;
    if (argc > 3) return command_fail_arity(out, end == KV_END_FIRST ? "lpop" : "rpop");
    if (argc == 3 && (!bytes_to_i64(argv[2], &count) || count < 0))
        return command_fail(out, "ERR value is out of range, must be positive");
    return command_pop(out, KV_LPOP, argv + 1, 1, end, argc == 3 ? KV_POP_MANY : KV_POP_ONE, count);
}

BUILD(build_lpop) { return pop(argv, argc, out, KV_END_FIRST); }
BUILD(build_rpop) { return pop(argv, argc, out, KV_END_LAST); }

static enum status blocking_pop(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t end)
{
    if (command_pop_wait(out, argv[argc - 1], KV_TYPE_LIST, argc - 2) != ST_OK) return ST_INVALID;
    return command_pop(out, KV_LPOP, argv + 1, argc - 2, end, KV_POP_KEYED_ONE, 1);
}

BUILD(build_blpop) { return blocking_pop(argv, argc, out, KV_END_FIRST); }
BUILD(build_brpop) { return blocking_pop(argv, argc, out, KV_END_LAST); }
BUILD(build_lmpop) { return command_multi_pop(argv, argc, out, KV_TYPE_LIST, false); }
BUILD(build_blmpop) { return command_multi_pop(argv, argc, out, KV_TYPE_LIST, true); }

/* `timeout_at` is the index of the timeout, or 0 for a command that does not block. */
static enum status move(const struct bytes *argv, struct command_op *out, uint8_t from, uint8_t to, size_t timeout_at)
{
    if (timeout_at != 0 && command_pop_wait(out, argv[timeout_at], KV_TYPE_LIST, 1) != ST_OK) return ST_INVALID;
    kv_build_two(out->body, argv[1], argv[2]);
    buf_put_u8(out->body, from);
    buf_put_u8(out->body, to);
    return command_is(out, KV_LMOVE, 0);
}

static bool parse_end(struct bytes word, uint8_t *out)
{
    *out = command_word(word, "right") ? KV_END_LAST : KV_END_FIRST;
    return *out == KV_END_LAST || command_word(word, "left");
}

/* LMOVE, BLMOVE. */
BUILD(build_lmove)
{
    uint8_t from, to;
    if (!parse_end(argv[3], &from) || !parse_end(argv[4], &to)) return command_fail(out, ERROR_SYNTAX);
    return move(argv, out, from, to, argc == 6 ? 5 : 0);
}

/* RPOPLPUSH, BRPOPLPUSH. */
BUILD(build_rpoplpush) { return move(argv, out, KV_END_LAST, KV_END_FIRST, argc == 4 ? 3 : 0); }

BUILD(build_llen)
{
    kv_build_key_u8(out->body, argv[1], KV_TYPE_LIST);
    return command_is(out, KV_LENGTH, OP_READ);
}

static enum status range(const struct bytes *argv, struct command_op *out, uint16_t opcode, uint8_t flags)
{
    int64_t start, stop;
    if (command_i64(out, argv[2], &start) != ST_OK || command_i64(out, argv[3], &stop) != ST_OK) return ST_INVALID;
    kv_build_range(out->body, argv[1], start, stop);
    return command_is(out, opcode, flags);
}

BUILD(build_lrange) { return range(argv, out, KV_LRANGE, OP_READ); }
BUILD(build_ltrim) { return range(argv, out, KV_LTRIM, 0); }

BUILD(build_lindex)
{
    int64_t index;
    if (command_i64(out, argv[2], &index) != ST_OK)
        return command_refuse(out, &argv[1], 1, KV_TYPE_LIST, KV_ABSENT_NIL, "");
    kv_build_key_i64(out->body, argv[1], index);
    return command_is(out, KV_LINDEX, OP_READ);
}

/* key number value */
static enum status with_value(const struct bytes *argv, struct command_op *out, uint16_t opcode)
{
    int64_t number;
    if (command_i64(out, argv[2], &number) != ST_OK) return ST_INVALID;
    kv_build_key_i64(out->body, argv[1], number);
    buf_put_bytes(out->body, argv[3]);
    return command_is(out, opcode, 0);
}

BUILD(build_lset) { return with_value(argv, out, KV_LSET); }
BUILD(build_lrem) { return with_value(argv, out, KV_LREM); }

BUILD(build_linsert)
{
    bool after = command_word(argv[2], "after");
    if (!after && !command_word(argv[2], "before")) return command_fail(out, ERROR_SYNTAX);
    kv_build_key_u8(out->body, argv[1], after);
    buf_put_lp(out->body, argv[3]);
    buf_put_bytes(out->body, argv[4]);
    return command_is(out, KV_LINSERT, 0);
}

BUILD(build_lpos)
{
    int64_t rank = 1, count = -1, examine_max = 0;
    for (size_t i = 3; i < argc; i += 2) {
        if (i + 1 == argc) return command_fail(out, ERROR_SYNTAX);
        if (command_word(argv[i], "rank")) {
            if (command_i64(out, argv[i + 1], &rank) != ST_OK) return ST_INVALID;
            if (rank == 0)
                return command_fail(
                    out, "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... "
                         "or use negative to start from the end of the list");
        } else if (command_word(argv[i], "count")) {
            if (!bytes_to_i64(argv[i + 1], &count) || count < 0)
                return command_fail(out, "ERR COUNT can't be negative");
        } else if (command_word(argv[i], "maxlen")) {
            if (!bytes_to_i64(argv[i + 1], &examine_max) || examine_max < 0)
                return command_fail(out, "ERR MAXLEN can't be negative");
        } else {
            return command_fail(out, ERROR_SYNTAX);
        }
    }
    kv_build_range(out->body, argv[1], rank, count);
    buf_put_u64(out->body, (uint64_t)examine_max);
    buf_put_bytes(out->body, argv[2]);
    return command_is(out, KV_LPOS, OP_READ);
}

#define READ      (COMMAND_WHOLE_KEYS | COMMAND_READONLY)
#define WRITE     (COMMAND_WHOLE_KEYS | COMMAND_WRITE)
#define GROWS     (WRITE | COMMAND_GROWS)
#define FAST      COMMAND_FAST
#define BLOCKS    COMMAND_BLOCKING
#define ROW_GROUP GROUP_LIST

const struct command commands_list[] = {
    DATA_ROW("blmove", 6, ONE_SLOT, GROWS | BLOCKS, KEYS_UNLIKE(1, 2, 1, RW | ACCESS | DELETE, RW | INSERT),
             EVENT_VARIES(LIST), NO_PARTS, build_lmove),
    DATA_ROW("blmpop", -5, ONE_SLOT, WRITE | BLOCKS | COMMAND_KEY_COUNT_SECOND, KEYS(0, 0, 0, RW | UPDATE),
             EVENT_VARIES(LIST), NO_PARTS, build_blmpop),
    DATA_ROW("blpop", -3, ONE_SLOT, WRITE | BLOCKS, KEYS(1, -2, 1, RW | UPDATE), EVENT_VARIES(LIST), NO_PARTS,
             build_blpop),
    DATA_ROW("brpop", -3, ONE_SLOT, WRITE | BLOCKS, KEYS(1, -2, 1, RW | UPDATE), EVENT_VARIES(LIST), NO_PARTS,
             build_brpop),
    DATA_ROW("brpoplpush", 4, ONE_SLOT, GROWS | BLOCKS, KEYS_UNLIKE(1, 2, 1, RW | ACCESS | DELETE, RW | INSERT),
             EVENT_VARIES(LIST), NO_PARTS, build_rpoplpush),
    DATA_ROW("lindex", 3, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_lindex),
    DATA_ROW("linsert", 5, ONE_SLOT, GROWS, KEYS(1, 1, 1, RW | UPDATE), EVENT(LIST, "linsert"), NO_PARTS,
             build_linsert),
    DATA_ROW("llen", 2, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_llen),
    DATA_ROW("lmove", 5, ONE_SLOT, GROWS, KEYS_UNLIKE(1, 2, 1, RW | ACCESS | DELETE, RW | INSERT), EVENT_VARIES(LIST),
             NO_PARTS, build_lmove),
    DATA_ROW("lmpop", -4, ONE_SLOT, WRITE | COMMAND_KEY_COUNT, KEYS(0, 0, 0, RW | UPDATE), EVENT_VARIES(LIST), NO_PARTS,
             build_lmpop),
    DATA_ROW("lpop", -2, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT_VARIES(LIST), NO_PARTS, build_lpop),
    DATA_ROW("lpos", -3, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_lpos),
    DATA_ROW("lpush", -3, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(LIST, "lpush"), NO_PARTS,
             build_lpush),
    DATA_ROW("lpushx", -3, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(LIST, "lpush"), NO_PARTS,
             build_lpushx),
    DATA_ROW("lrange", 4, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_lrange),
    DATA_ROW("lrem", 4, ONE_SLOT, WRITE, KEYS(1, 1, 1, RW | UPDATE), EVENT(LIST, "lrem"), NO_PARTS, build_lrem),
    DATA_ROW("lset", 4, ONE_SLOT, GROWS, KEYS(1, 1, 1, RW | UPDATE), EVENT(LIST, "lset"), NO_PARTS, build_lset),
    DATA_ROW("ltrim", 4, ONE_SLOT, WRITE, KEYS(1, 1, 1, RW | UPDATE), EVENT(LIST, "ltrim"), NO_PARTS, build_ltrim),
    DATA_ROW("rpop", -2, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT_VARIES(LIST), NO_PARTS, build_rpop),
    DATA_ROW("rpoplpush", 3, ONE_SLOT, GROWS, KEYS_UNLIKE(1, 2, 1, RW | ACCESS | DELETE, RW | INSERT),
             EVENT_VARIES(LIST), NO_PARTS, build_rpoplpush),
    DATA_ROW("rpush", -3, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(LIST, "rpush"), NO_PARTS,
             build_rpush),
    DATA_ROW("rpushx", -3, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(LIST, "rpush"), NO_PARTS,
             build_rpushx),
    {.name = NULL},
};
