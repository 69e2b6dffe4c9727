/* cmd_lock.c - LOCK and its kin, and IF: their rows, and how their arguments become ops.
 * SPDX-License-Identifier: Apache-2.0
 *
 * They are Cairn's own (docs/guides/coordination.md). */
#include "base/hash.h"
#include "wire/resp/command_build.h"
#include "wire/resp/command_row.h"
#include "wire/resp/resp_internal.h"

static enum status take_count(struct command_op *out, struct bytes arg, int64_t most, const char *what, int64_t *count)
{
    if (bytes_to_i64(arg, count) && *count >= 1 && *count <= most) return ST_OK;
    return command_fail(out, "ERR %s: a number from 1 to %lld", what, (long long)most);
}

static enum status take_token(struct command_op *out, struct bytes arg, int64_t *token)
{
    if (bytes_to_i64(arg, token) && *token >= 0) return ST_OK;
    return command_fail(out, "ERR a token is the number that LOCK answered");
}

BUILD(build_lock)
{
    int64_t ttl_ms, limit = 1;
    struct bytes value = {0};
    if (take_count(out, argv[2], KV_LOCK_MS_MAX, "milliseconds to hold it for, unless it is renewed", &ttl_ms) != ST_OK)
        return ST_INVALID;
    for (size_t i = 3; i < argc; i += 2) {
        if (i + 1 == argc) return command_fail(out, ERROR_SYNTAX);
        struct bytes arg = argv[i + 1];
        if (command_word(argv[i], "limit")) {
            if (take_count(out, arg, KV_LOCK_HOLDERS_MAX, "LIMIT", &limit) != ST_OK) return ST_INVALID;
        } else if (command_word(argv[i], "value")) {
            if (arg.n > KV_LOCK_VALUE_MAX) return command_fail(out, "ERR VALUE: at most %u bytes", KV_LOCK_VALUE_MAX);
            value = arg;
        } else if (command_word(argv[i], "wait")) {
            if (!bytes_to_i64(arg, &out->wait.ms) || out->wait.ms < 0)
                return command_fail(out, "ERR WAIT: milliseconds, 0 for as long as it takes");
            out->wait.asked = out->wait.in_turn = true;
            out->wait.opcode = KV_LOCK_FREE;
            out->wait.line = (uint32_t)hash64(argv[1], 0) | 1;
        } else {
            return command_fail(out, ERROR_SYNTAX);
        }
    }
    kv_build_lock(out->body, argv[1], (uint64_t)ttl_ms, (uint32_t)limit, value);
    return command_is(out, KV_LOCK, 0);
}

static enum status build_token(const struct bytes *argv, struct command_op *out, uint16_t opcode, uint8_t flags)
{
    int64_t token;
    if (take_token(out, argv[2], &token) != ST_OK) return ST_INVALID;
    kv_build_key_u64(out->body, argv[1], (uint64_t)token);
    return command_is(out, opcode, flags);
}

BUILD(build_unlock) { return build_token(argv, out, KV_UNLOCK, 0); }
BUILD(build_renew) { return build_token(argv, out, KV_LOCK_RENEW, OP_READ); }

BUILD(build_holders)
{
    kv_build_key(out->body, argv[1]);
    return command_is(out, KV_LOCK_HOLDERS, OP_READ);
}

/* ---- IF ---- */

static const struct test {
    const char *name;
    enum kv_test test;
    bool operand;
} tests[] = {{"exists", KV_TEST_EXISTS, false},
             {"absent", KV_TEST_ABSENT, false},
             {"value", KV_TEST_VALUE, true},
             {"held", KV_TEST_HELD, true},
             {"fence", KV_TEST_FENCE, true}};

BUILD(build_if);

/* The command behind THEN: whatever could be in a transaction, on keys beside the one that is tested. */
static enum status build_then(const struct bytes *argv, size_t argc, struct bytes key, struct command_op *out)
{
    struct buf body = {0}, refusal = {0};
    struct command_op then = *out;
    size_t first, last, step;
    const struct command *command = resp_command_lookup(argv, argc, &refusal);
    enum status st = ST_OK;
    if (command == NULL) { /* as it would be answered: without the "-" and the line's end */
        buf_put(out->error, refusal.p + 1, refusal.n - 3);
        st = ST_INVALID;
    } else if (command->scope == SCOPE_DOOR || command->scope == SCOPE_ALL ||
               command->flags & (COMMAND_APART | COMMAND_NO_MULTI | COMMAND_NO_KEY | COMMAND_HAS_THEN) ||
               command->build == command_build_once) {
        st = command_fail(out, "ERR '%s' can't stand behind THEN", command->name);
    } else if (resp_command_keys(command, argv, argc, &first, &last, &step)) {
        for (size_t i = first; i <= last && st == ST_OK; i += step)
            if (!place_together(out->by, key, argv[i])) st = command_fail(out, "%s", command_cross_slot(out->by));
    }
    then.body = &body;
    then.flags = 0;
    then.any_slots = false;
    if (st == ST_OK) st = command_build_inner(command, argv, argc, &then);
    if (st == ST_OK) kv_build_then(out->body, then.opcode, then.flags, buf_view(&body));
    buf_deinit(&body);
    buf_deinit(&refusal);
    return st == ST_OK ? command_is(out, KV_IF_THEN, then.flags & OP_EVALUATE) : st;
}

BUILD(build_if)
{
    size_t i = 0;
    int64_t token;
    while (i < ARRAY_COUNT(tests) && !command_word(argv[2], tests[i].name)) i++;
    if (i == ARRAY_COUNT(tests))
        return command_fail(out, "ERR IF key asks for EXISTS, ABSENT, VALUE value, HELD token or FENCE token");
    const struct test *t = &tests[i];
    size_t then = t->operand ? 4 : 3;
    if (argc < then) return command_fail(out, ERROR_SYNTAX);
    struct bytes operand = t->operand ? argv[3] : (struct bytes){0};
    uint8_t number[8];
    if (t->test == KV_TEST_HELD || t->test == KV_TEST_FENCE) {
        if (take_token(out, operand, &token) != ST_OK) return ST_INVALID;
        put_u64(number, (uint64_t)token);
        operand = bytes_of(number, sizeof number);
    }
    kv_build_if(out->body, argv[1], t->test, operand);
    if (argc == then) {
        if (!out->queued) return command_fail(out, "ERR outside of MULTI say what is to be done: IF … THEN command");
        return command_is(out, KV_IF, 0);
    }
    if (!command_word(argv[then], "then") || argc == then + 1) return command_fail(out, ERROR_SYNTAX);
    return build_then(argv + then + 1, argc - then - 1, argv[1], out);
}

BUILD(build_else) { return out->queued ? command_is(out, KV_ELSE, 0) : command_fail(out, "ERR ELSE without MULTI"); }

#define READ      (COMMAND_READONLY | COMMAND_NO_SCRIPT | COMMAND_SILENT)
#define WRITE     (COMMAND_WRITE | COMMAND_NO_SCRIPT | COMMAND_SILENT)
#define FAST      COMMAND_FAST
#define ROW_GROUP GROUP_LOCK

const struct command commands_lock[] = {
    DATA_ROW("else", 1, ONE_SLOT, WRITE | FAST | COMMAND_NO_KEY, NO_KEYS, NO_EVENT, NO_PARTS, build_else),
    DATA_ROW("holders", 2, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_holders),
    DATA_ROW("if", -3, ONE_SLOT, WRITE | COMMAND_RANDOM | COMMAND_HAS_THEN, KEYS(1, 1, 1, RW | UPDATE),
             EVENT(STRING, "if"), NO_PARTS_ANY_TYPE, build_if),
    DATA_ROW("lock", -3, ONE_SLOT, WRITE | COMMAND_BLOCKING | COMMAND_GROWS, KEYS(1, 1, 1, RW | UPDATE),
             EVENT(STRING, "lock"), NO_PARTS, build_lock),
    DATA_ROW("renew", 3, ONE_SLOT, WRITE | FAST | COMMAND_NO_MULTI, KEYS(1, 1, 1, RW | UPDATE), NO_EVENT, NO_PARTS,
             build_renew),
    DATA_ROW("unlock", 3, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(STRING, "unlock"), NO_PARTS,
             build_unlock),
    {.name = NULL},
};
