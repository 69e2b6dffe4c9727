/* cmd_zset.c - the sorted set commands: their rows, and how their arguments become ops.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>
#include <stdlib.h>

#include "model/kv/kv_build_types.h"
#include "wire/resp/command_build.h"
#include "wire/resp/command_row.h"

/* ---- members ---- */

static uint8_t zadd_flag(struct bytes word)
{
    static const char *const words[] = {"nx", "xx", "gt", "lt", "ch", "incr"}; /* as enum kv_zadd_flags */
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        if (command_word(word, words[i])) return (uint8_t)(1u << i);
    return 0;
}

/* argv[at …] are scores and members in turn. */
static enum status add(const struct bytes *argv, size_t argc, struct command_op *out, size_t at, uint8_t flags)
{
    kv_build_key_u8(out->body, argv[1], flags);
    buf_put_varint(out->body, (argc - at) / 2);
    for (size_t i = at; i < argc; i += 2) {
        double score;
        if (!command_double(argv[i], &score)) return command_fail(out, ERROR_FLOAT);
        buf_put_u64(out->body, kv_score_encode(score));
        buf_put_lp(out->body, argv[i + 1]);
    }
    return command_is(out, KV_ZADD, 0);
}

BUILD(build_zadd)
{
    uint8_t flags = 0;
    size_t at = 2;
    for (; at < argc && zadd_flag(argv[at]) != 0; at++) flags |= zadd_flag(argv[at]);
    if (at == argc || (argc - at) % 2 != 0) return command_fail(out, ERROR_SYNTAX);
    if (flags & KV_ZADD_NX && flags & KV_ZADD_XX)
        return command_fail(out, "ERR XX and NX options at the same time are not compatible");
    if (__builtin_popcount(flags & (KV_ZADD_NX | KV_ZADD_GT | KV_ZADD_LT)) > 1)
        return command_fail(out, "ERR GT, LT, and/or NX options at the same time are not compatible");
    if (flags & KV_ZADD_INCR && argc - at > 2)
        return command_fail(out, "ERR INCR option supports a single increment-element pair");
    return add(argv, argc, out, at, flags);
}

BUILD(build_zincrby) { return add(argv, argc, out, 2, KV_ZADD_INCR); }

BUILD(build_zrem)
{
    kv_build_fields(out->body, argv[1], argv + 2, argc - 2);
    return command_is(out, KV_ZREM, 0);
}

BUILD(build_zcard)
{
    kv_build_key_u8(out->body, argv[1], KV_TYPE_ZSET);
    return command_is(out, KV_LENGTH, OP_READ);
}

static enum status scores(const struct bytes *argv, size_t argc, struct command_op *out, bool as_array)
{
    kv_build_key_u8(out->body, argv[1], as_array);
    kv_build_keys(out->body, argv + 2, argc - 2);
    return command_is(out, KV_ZSCORE, OP_READ);
}

BUILD(build_zscore) { return scores(argv, argc, out, false); }
BUILD(build_zmscore) { return scores(argv, argc, out, true); }

static enum status rank(const struct bytes *argv, size_t argc, struct command_op *out, bool reverse)
{
    if (argc > 4) return command_fail_arity(out, reverse ? "zrevrank" : "zrank");
    if (argc == 4 && !command_word(argv[3], "withscore")) return command_fail(out, ERROR_SYNTAX);
    kv_build_key_u8(out->body, argv[1], reverse);
    buf_put_bytes(out->body, argv[2]);
    return command_is(out, argc == 4 ? KV_ZRANK_SCORE : KV_ZRANK, OP_READ);
}

BUILD(build_zrank) { return rank(argv, argc, out, false); }
BUILD(build_zrevrank) { return rank(argv, argc, out, true); }

BUILD(build_zrandmember)
{
    int64_t count = 0;
    if (argc > 2 && command_i64(out, argv[2], &count) != ST_OK) return ST_INVALID;
    if (argc > 4 || (argc == 4 && !command_word(argv[3], "withscores"))) return command_fail(out, ERROR_SYNTAX);
    if (count < -(int64_t)KV_RAND_REPEAT_MAX || (argc == 4 && count > INT64_MAX / 2))
        return command_fail(out, "ERR value is out of range");
    uint8_t flags = (uint8_t)((argc > 2 ? KV_RAND_COUNT : 0) | (argc == 4 ? KV_RAND_VALUES : 0));
    kv_build_hrandfield(out->body, argv[1], out->random, flags, count);
    return command_is(out, KV_ZRANDMEMBER, OP_READ);
}

BUILD(build_zscan)
{
    uint64_t cursor, count;
    struct bytes pattern;
    if (command_cursor(out, argv[2], &cursor) != ST_OK) return ST_INVALID;
    if (command_scan_options(argv, argc, 3, out, &pattern, &count, NULL, NULL) != ST_OK)
        return command_refuse(out, &argv[1], 1, KV_TYPE_ZSET, KV_ABSENT_SCAN, "");
    kv_build_hscan(out->body, argv[1], cursor, count, pattern);
    return command_is(out, KV_ZSCAN, OP_READ);
}

/* ---- ranges ---- */

struct range {
    uint8_t by;
    bool reverse;
    bool with_scores;
    int64_t offset, limit;
};

static enum status put_score_bound(struct command_op *out, struct bytes text)
{
    char copy[512], *end = copy;
    bool open = text.n != 0 && text.p[0] == '(';
    size_t n = MIN(text.n - open, sizeof copy - 1);
    if (n != 0) memcpy(copy, text.p + open, n);
    copy[n] = 0;
    double score = strtod(copy, &end); /* unlike a score, a bound may be empty or out of range */
    if (*end != 0 || isnan(score) || n != text.n - open) return command_fail(out, "ERR min or max is not a float");
    buf_put_u8(out->body, open ? KV_BOUND_OPEN : KV_BOUND_CLOSED);
    buf_put_u64(out->body, kv_score_encode(score));
    return ST_OK;
}

static enum status put_member_bound(struct command_op *out, struct bytes text)
{
    uint8_t mark = text.n != 0 ? text.p[0] : 0;
    bool infinite = text.n == 1 && (mark == '-' || mark == '+');
    if (!infinite && mark != '[' && mark != '(') return command_fail(out, "ERR min or max not valid string range item");
    if (infinite) buf_put_u8(out->body, mark == '-' ? KV_BOUND_LOWEST : KV_BOUND_HIGHEST);
    else buf_put_u8(out->body, mark == '(' ? KV_BOUND_OPEN : KV_BOUND_CLOSED);
    buf_put_lp(out->body, bytes_of(text.p + 1, text.n - 1));
    return ST_OK;
}

static enum status put_bound(struct command_op *out, uint8_t by, struct bytes text)
{
    int64_t position = 0;
    if (by == KV_BY_SCORE) return put_score_bound(out, text);
    if (by == KV_BY_MEMBER) return put_member_bound(out, text);
    enum status st = command_i64(out, text, &position);
    buf_put_u64(out->body, (uint64_t)position);
    return st;
}

/* args: the key and the two bounds. */
static enum status put_range(struct command_op *out, const struct bytes *args, const struct range *r)
{
    bool swapped = r->reverse && r->by != KV_BY_POSITION;
    kv_build_key_u8(out->body, args[0], r->by);
    buf_put_u8(out->body, r->reverse);
    if (put_bound(out, r->by, args[1 + swapped]) != ST_OK || put_bound(out, r->by, args[2 - swapped]) != ST_OK)
        return ST_INVALID;
    buf_put_u64(out->body, (uint64_t)r->offset);
    buf_put_u64(out->body, (uint64_t)r->limit);
    return ST_OK;
}

/* `general`: the command is ZRANGE or ZRANGESTORE, whose options choose the kind and direction of the range. */
static enum status parse_range_options(const struct bytes *argv, size_t argc, struct command_op *out, bool general,
                                       bool stores, struct range *r)
{
    r->limit = -1;
    for (size_t i = stores ? 5 : 4; i < argc; i++) {
        if (!stores && command_word(argv[i], "withscores")) {
            r->with_scores = true;
        } else if (command_word(argv[i], "limit") && i + 2 < argc) {
            if (command_i64(out, argv[i + 1], &r->offset) != ST_OK || command_i64(out, argv[i + 2], &r->limit) != ST_OK)
                return ST_INVALID;
            i += 2;
        } else if (general && !r->reverse && command_word(argv[i], "rev")) {
            r->reverse = true;
        } else if (general && r->by == KV_BY_POSITION && command_word(argv[i], "byscore")) {
            r->by = KV_BY_SCORE;
        } else if (general && r->by == KV_BY_POSITION && command_word(argv[i], "bylex")) {
            r->by = KV_BY_MEMBER;
        } else {
            return command_fail(out, ERROR_SYNTAX);
        }
    }
    if (r->limit != -1 && r->by == KV_BY_POSITION)
        return command_fail(out,
                            "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
    if (r->with_scores && r->by == KV_BY_MEMBER)
        return command_fail(out, "ERR syntax error, WITHSCORES not supported in combination with BYLEX");
    return ST_OK;
}

static enum status read_range(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t by, bool reverse)
{
    struct range r = {.by = by, .reverse = reverse};
    bool general = by == KV_BY_POSITION && !reverse;
    if (parse_range_options(argv, argc, out, general, false, &r) != ST_OK || put_range(out, argv + 1, &r) != ST_OK)
        return ST_INVALID;
    buf_put_u8(out->body, r.with_scores ? KV_ZANSWER_SCORES : KV_ZANSWER_MEMBERS);
    return command_is(out, KV_ZRANGE, OP_READ);
}

BUILD(build_zrange) { return read_range(argv, argc, out, KV_BY_POSITION, false); }
BUILD(build_zrevrange) { return read_range(argv, argc, out, KV_BY_POSITION, true); }
BUILD(build_zrangebyscore) { return read_range(argv, argc, out, KV_BY_SCORE, false); }
BUILD(build_zrevrangebyscore) { return read_range(argv, argc, out, KV_BY_SCORE, true); }
BUILD(build_zrangebylex) { return read_range(argv, argc, out, KV_BY_MEMBER, false); }
BUILD(build_zrevrangebylex) { return read_range(argv, argc, out, KV_BY_MEMBER, true); }

BUILD(build_zrangestore)
{
    struct range r = {.by = KV_BY_POSITION};
    buf_put_lp(out->body, argv[1]);
    if (parse_range_options(argv, argc, out, true, true, &r) != ST_OK || put_range(out, argv + 2, &r) != ST_OK)
        return ST_INVALID;
    return command_is(out, KV_ZRANGESTORE, 0);
}

static enum status count_range(const struct bytes *argv, struct command_op *out, uint8_t by)
{
    if (put_range(out, argv + 1, &(struct range){.by = by, .limit = -1}) != ST_OK) return ST_INVALID;
    buf_put_u8(out->body, KV_ZANSWER_COUNT);
    return command_is(out, KV_ZRANGE, OP_READ);
}

BUILD(build_zcount) { return count_range(argv, out, KV_BY_SCORE); }
BUILD(build_zlexcount) { return count_range(argv, out, KV_BY_MEMBER); }

static enum status remove_range(const struct bytes *argv, struct command_op *out, uint8_t by)
{
    if (put_range(out, argv + 1, &(struct range){.by = by, .limit = -1}) != ST_OK) return ST_INVALID;
    return command_is(out, KV_ZREMRANGE, 0);
}

BUILD(build_zremrangebyrank) { return remove_range(argv, out, KV_BY_POSITION); }
BUILD(build_zremrangebyscore) { return remove_range(argv, out, KV_BY_SCORE); }
BUILD(build_zremrangebylex) { return remove_range(argv, out, KV_BY_MEMBER); }

/* ---- pops ---- */

static enum status pop(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t end)
{
    int64_t count = 1;
    if (argc > 3) return command_fail(out, ERROR_SYNTAX);
    if (argc == 3 && (!bytes_to_i64(argv[2], &count) || count < 0))
        return command_fail(out, "ERR value is out of range, must be positive");
    return command_pop(out, KV_ZPOP, argv + 1, 1, end, argc == 3 ? KV_POP_MANY : KV_POP_ONE, count);
}

BUILD(build_zpopmin) { return pop(argv, argc, out, KV_END_FIRST); }
BUILD(build_zpopmax) { return pop(argv, argc, out, KV_END_LAST); }

static enum status blocking_pop(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t end)
{
    if (command_pop_wait(out, argv[argc - 1], KV_TYPE_ZSET, argc - 2) != ST_OK) return ST_INVALID;
    return command_pop(out, KV_ZPOP, argv + 1, argc - 2, end, KV_POP_KEYED_ONE, 1);
}

BUILD(build_bzpopmin) { return blocking_pop(argv, argc, out, KV_END_FIRST); }
BUILD(build_bzpopmax) { return blocking_pop(argv, argc, out, KV_END_LAST); }
BUILD(build_zmpop) { return command_multi_pop(argv, argc, out, KV_TYPE_ZSET, false); }
BUILD(build_bzmpop) { return command_multi_pop(argv, argc, out, KV_TYPE_ZSET, true); }

/* ---- several sets ---- */

enum combine_form { COMBINE_ANSWERS, COMBINE_STORES, COMBINE_COUNTS };

struct combine {
    const char *name;
    uint8_t op;
    enum combine_form form;
    /* From the options: */
    uint8_t aggregate, answer;
    const struct bytes *weights; /* NULL: all are 1 */
    int64_t count_max;
};

static enum status parse_combine_options(const struct bytes *argv, size_t argc, size_t keys, struct command_op *out,
                                         struct combine *c)
{
    bool weighs = c->op != KV_DIFF && c->form != COMBINE_COUNTS;
    double weight;
    for (size_t i = 0; i < argc; i++) {
        size_t left = argc - i - 1;
        if (weighs && left >= keys && command_word(argv[i], "weights")) {
            c->weights = argv + i + 1;
            for (size_t k = 0; k < keys; k++)
                if (!command_double(argv[++i], &weight)) return command_fail(out, "ERR weight value is not a float");
        } else if (weighs && left >= 1 && command_word(argv[i], "aggregate")) {
            i++;
            if (command_word(argv[i], "sum")) c->aggregate = KV_AGGREGATE_SUM;
            else if (command_word(argv[i], "min")) c->aggregate = KV_AGGREGATE_MIN;
            else if (command_word(argv[i], "max")) c->aggregate = KV_AGGREGATE_MAX;
            else return command_fail(out, ERROR_SYNTAX);
        } else if (c->form == COMBINE_ANSWERS && command_word(argv[i], "withscores")) {
            c->answer = KV_ZANSWER_SCORES;
        } else if (c->form == COMBINE_COUNTS && left >= 1 && command_word(argv[i], "limit")) {
            if (!bytes_to_i64(argv[++i], &c->count_max) || c->count_max < 0)
                return command_fail(out, "ERR LIMIT can't be negative");
        } else {
            return command_fail(out, ERROR_SYNTAX);
        }
    }
    return ST_OK;
}

static enum status combine(const struct bytes *argv, size_t argc, struct command_op *out, struct combine c)
{
    bool stores = c.form == COMBINE_STORES;
    size_t first = stores ? 3 : 2;
    int64_t count;
    if (command_i64(out, argv[first - 1], &count) != ST_OK) return ST_INVALID;
    if (count < 1) return command_fail(out, "ERR at least 1 input key is needed for '%s' command", c.name);
    size_t keys = (size_t)count;
    if (keys > argc - first) return command_fail(out, ERROR_SYNTAX);
    if (parse_combine_options(argv + first + keys, argc - first - keys, keys, out, &c) != ST_OK) return ST_INVALID;
    buf_put_varint(out->body, keys + stores);
    if (stores) buf_put_lp(out->body, argv[1]);
    for (size_t i = 0; i < keys; i++) buf_put_lp(out->body, argv[first + i]);
    buf_put_u8(out->body, c.op);
    buf_put_u8(out->body, c.aggregate);
    for (size_t i = 0; i < keys; i++) {
        double weight = 1;
        if (c.weights != NULL) command_double(c.weights[i], &weight);
        buf_put_u64(out->body, kv_score_encode(weight));
    }
    buf_put_u8(out->body, c.form == COMBINE_COUNTS ? KV_ZANSWER_COUNT : c.answer);
    buf_put_u64(out->body, (uint64_t)c.count_max);
    return stores ? command_is(out, KV_ZSTORE, 0) : command_is(out, KV_ZCOMBINE, OP_READ);
}

#define COMBINE_BUILD(name, op, form) \
    BUILD(build_##name) { return combine(argv, argc, out, (struct combine){#name, op, form}); }

COMBINE_BUILD(zunion, KV_UNION, COMBINE_ANSWERS)
COMBINE_BUILD(zinter, KV_INTER, COMBINE_ANSWERS)
COMBINE_BUILD(zdiff, KV_DIFF, COMBINE_ANSWERS)
COMBINE_BUILD(zunionstore, KV_UNION, COMBINE_STORES)
COMBINE_BUILD(zinterstore, KV_INTER, COMBINE_STORES)
COMBINE_BUILD(zdiffstore, KV_DIFF, COMBINE_STORES)
COMBINE_BUILD(zintercard, KV_INTER, COMBINE_COUNTS)

#define READ      (COMMAND_WHOLE_KEYS | COMMAND_READONLY)
#define WRITE     (COMMAND_WHOLE_KEYS | COMMAND_WRITE)
#define GROWS     (WRITE | COMMAND_GROWS)
#define FAST      COMMAND_FAST
#define BLOCKS    COMMAND_BLOCKING
#define ROW_GROUP GROUP_SORTED_SET

const struct command commands_zset[] = {
    DATA_ROW("bzmpop", -5, ONE_SLOT, WRITE | BLOCKS | COMMAND_KEY_COUNT_SECOND, KEYS(0, 0, 0, RW | UPDATE),
             EVENT_VARIES(ZSET), NO_PARTS, build_bzmpop),
    DATA_ROW("bzpopmax", -3, ONE_SLOT, WRITE | BLOCKS | FAST, KEYS(1, -2, 1, RW | UPDATE), EVENT_VARIES(ZSET), NO_PARTS,
             build_bzpopmax),
    DATA_ROW("bzpopmin", -3, ONE_SLOT, WRITE | BLOCKS | FAST, KEYS(1, -2, 1, RW | UPDATE), EVENT_VARIES(ZSET), NO_PARTS,
             build_bzpopmin),
    DATA_ROW("zadd", -4, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT_VARIES(ZSET), NO_PARTS, build_zadd),
    DATA_ROW("zcard", 2, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_zcard),
    DATA_ROW("zcount", 4, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_zcount),
    DATA_ROW("zdiff", -3, ONE_SLOT, READ | COMMAND_KEY_COUNT, KEYS(0, 0, 0, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_zdiff),
    DATA_ROW("zdiffstore", -4, ONE_SLOT, GROWS | COMMAND_KEY_COUNT_SECOND, KEYS(1, 1, 1, RW | UPDATE),
             EVENT(ZSET, "zdiffstore"), NO_PARTS, build_zdiffstore),
    DATA_ROW("zincrby", 4, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(ZSET, "zincr"), NO_PARTS,
             build_zincrby),
    DATA_ROW("zinter", -3, ONE_SLOT, READ | COMMAND_KEY_COUNT, KEYS(0, 0, 0, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_zinter),
    DATA_ROW("zintercard", -3, ONE_SLOT, READ | COMMAND_KEY_COUNT, KEYS(0, 0, 0, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_zintercard),
    DATA_ROW("zinterstore", -4, ONE_SLOT, GROWS | COMMAND_KEY_COUNT_SECOND, KEYS(1, 1, 1, RW | UPDATE),
             EVENT(ZSET, "zinterstore"), NO_PARTS, build_zinterstore),
    DATA_ROW("zlexcount", 4, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_zlexcount),
    DATA_ROW("zmpop", -4, ONE_SLOT, WRITE | COMMAND_KEY_COUNT, KEYS(0, 0, 0, RW | UPDATE), EVENT_VARIES(ZSET), NO_PARTS,
             build_zmpop),
    DATA_ROW("zmscore", -3, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_zmscore),
    DATA_ROW("zpopmax", -2, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT_VARIES(ZSET), NO_PARTS,
             build_zpopmax),
    DATA_ROW("zpopmin", -2, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT_VARIES(ZSET), NO_PARTS,
             build_zpopmin),
    DATA_ROW("zrandmember", -2, ONE_SLOT, READ | COMMAND_RANDOM, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_zrandmember),
    DATA_ROW("zrange", -4, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_zrange),
    DATA_ROW("zrangebylex", -4, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_zrangebylex),
    DATA_ROW("zrangebyscore", -4, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_zrangebyscore),
    DATA_ROW("zrangestore", -5, ONE_SLOT, GROWS, KEYS(1, 2, 1, RW | UPDATE), EVENT(ZSET, "zrangestore"), NO_PARTS,
             build_zrangestore),
    DATA_ROW("zrank", -3, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_zrank),
    DATA_ROW("zrem", -3, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(ZSET, "zrem"), NO_PARTS, build_zrem),
    DATA_ROW("zremrangebylex", 4, ONE_SLOT, WRITE, KEYS(1, 1, 1, RW | UPDATE), EVENT(ZSET, "zremrangebylex"), NO_PARTS,
             build_zremrangebylex),
    DATA_ROW("zremrangebyrank", 4, ONE_SLOT, WRITE, KEYS(1, 1, 1, RW | UPDATE), EVENT(ZSET, "zremrangebyrank"),
             NO_PARTS, build_zremrangebyrank),
    DATA_ROW("zremrangebyscore", 4, ONE_SLOT, WRITE, KEYS(1, 1, 1, RW | UPDATE), EVENT(ZSET, "zremrangebyscore"),
             NO_PARTS, build_zremrangebyscore),
    DATA_ROW("zrevrange", -4, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_zrevrange),
    DATA_ROW("zrevrangebylex", -4, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_zrevrangebylex),
    DATA_ROW("zrevrangebyscore", -4, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_zrevrangebyscore),
    DATA_ROW("zrevrank", -3, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_zrevrank),
    DATA_ROW("zscan", -3, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_zscan),
    DATA_ROW("zscore", 3, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_zscore),
    DATA_ROW("zunion", -3, ONE_SLOT, READ | COMMAND_KEY_COUNT, KEYS(0, 0, 0, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_zunion),
    DATA_ROW("zunionstore", -4, ONE_SLOT, GROWS | COMMAND_KEY_COUNT_SECOND, KEYS(1, 1, 1, RW | UPDATE),
             EVENT(ZSET, "zunionstore"), NO_PARTS, build_zunionstore),
    {.name = NULL},
};
