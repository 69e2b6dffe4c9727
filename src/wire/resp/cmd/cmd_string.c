/* cmd_string.c - the string commands: their rows, and how their arguments become ops.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/command_build.h"
#include "wire/resp/command_row.h"

static const struct kv_when no_expiry = {.mode = KV_WHEN_NONE};

BUILD(build_get)
{
    kv_build_key(out->body, argv[1]);
    return command_is(out, KV_GET, OP_READ);
}

BUILD(build_getdel)
{
    kv_build_key(out->body, argv[1]);
    return command_is(out, KV_GETDEL, 0);
}

BUILD(build_strlen)
{
    kv_build_key(out->body, argv[1]);
    return command_is(out, KV_STRLEN, OP_READ);
}

struct set_options {
    struct time_options expiry;
    uint8_t flags;
    struct bytes old; /* KV_SET_IFEQ */
    size_t test_at;   /* of IFNE, IFDEQ or IFDNE; 0: none */
};

bool command_take_time(const struct bytes *argv, size_t argc, size_t *i, struct time_options *o)
{
    static const struct {
        const char *word;
        uint8_t mode;
        int64_t unit_ms;
    } words[] = {{"ex", KV_WHEN_RELATIVE, 1000},
                 {"px", KV_WHEN_RELATIVE, 1},
                 {"exat", KV_WHEN_ABSOLUTE, 1000},
                 {"pxat", KV_WHEN_ABSOLUTE, 1}};
    for (size_t w = 0; w < ARRAY_COUNT(words); w++) {
        if (!command_word(argv[*i], words[w].word) || *i + 1 == argc) continue;
        bool same = o->when.mode == words[w].mode && o->unit_ms == words[w].unit_ms;
        if (o->when.mode != KV_WHEN_NONE && !same) return false;
        o->when.mode = words[w].mode;
        o->unit_ms = words[w].unit_ms;
        o->time_given = true;
        o->time = argv[++*i];
        return true;
    }
    return false;
}

bool command_take_mode(uint8_t mode, struct time_options *o)
{
    if (o->when.mode != KV_WHEN_NONE && o->when.mode != mode) return false;
    o->when.mode = mode;
    return true;
}

enum status command_check_time(struct command_op *out, const char *name, struct time_options *o)
{
    return o->time_given ? command_expiry(out, o->time, o->when.mode, o->unit_ms, name, &o->when) : ST_OK;
}

static bool take_set_option(const struct bytes *argv, size_t argc, size_t *i, struct set_options *o)
{
    if (command_word(argv[*i], "nx")) {
        o->flags |= KV_SET_NX;
        return !(o->flags & (KV_SET_XX | KV_SET_IFEQ));
    }
    if (command_word(argv[*i], "xx")) {
        o->flags |= KV_SET_XX;
        return !(o->flags & (KV_SET_NX | KV_SET_IFEQ));
    }
    if (command_word(argv[*i], "ifeq") && *i + 1 < argc) { /* Valkey 8.1 */
        if (o->flags & (KV_SET_NX | KV_SET_XX | KV_SET_IFEQ)) return false;
        o->flags |= KV_SET_IFEQ;
        o->old = argv[++*i];
        return true;
    }
    if (command_word(argv[*i], "get")) {
        o->flags |= KV_SET_GET;
        return true;
    }
    if (command_word(argv[*i], "keepttl")) return command_take_mode(KV_WHEN_KEEP, &o->expiry);
    if (command_is_string_test(argv[*i]) && *i + 1 < argc && o->test_at == 0) {
        o->test_at = (*i)++;
        return true;
    }
    return command_take_time(argv, argc, i, &o->expiry);
}

static bool take_set_options(const struct bytes *argv, size_t argc, struct set_options *o)
{
    for (size_t i = 3; i < argc; i++)
        if (!take_set_option(argv, argc, &i, o)) return false;
    return o->test_at == 0 || !(o->flags & (KV_SET_NX | KV_SET_XX | KV_SET_IFEQ));
}

static enum status run_tested_set(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    struct set_options o = {0};
    take_set_options(argv, argc, &o);
    return command_set_if(p, argv, argc, o.test_at, o.flags & KV_SET_GET, out);
}

BUILD(build_set)
{
    struct set_options o = {0};
    if (!take_set_options(argv, argc, &o)) return command_fail(out, ERROR_SYNTAX);
    if (command_check_time(out, "set", &o.expiry) != ST_OK) return ST_INVALID;
    if (o.test_at != 0) return command_program(out, "SET with IFNE, IFDEQ or IFDNE", run_tested_set, true);
    if (o.flags & KV_SET_IFEQ) kv_build_set_ifeq(out->body, argv[1], o.flags, o.expiry.when, o.old, argv[2]);
    else kv_build_set(out->body, argv[1], o.flags, o.expiry.when, argv[2]);
    return command_is(out, KV_SET, 0);
}

BUILD(build_getex)
{
    struct time_options o = {0};
    for (size_t i = 2; i < argc; i++) {
        bool ok = command_word(argv[i], "persist") ? command_take_mode(KV_WHEN_PERSIST, &o)
                                                   : command_take_time(argv, argc, &i, &o);
        if (!ok) return command_fail(out, ERROR_SYNTAX);
    }
    if (command_check_time(out, "getex", &o) != ST_OK)
        return command_refuse(out, &argv[1], 1, KV_STRING, KV_ABSENT_NIL, "");
    if (o.when.mode == KV_WHEN_NONE) return build_get(argv, argc, out);
    kv_build_getex(out->body, argv[1], o.when);
    return command_is(out, KV_GETEX, 0);
}

BUILD(build_setnx)
{
    kv_build_set(out->body, argv[1], KV_SET_NX | KV_SET_INT, no_expiry, argv[2]);
    return command_is(out, KV_SET, 0);
}

BUILD(build_getset)
{
    kv_build_set(out->body, argv[1], KV_SET_GET, no_expiry, argv[2]);
    return command_is(out, KV_SET, 0);
}

static enum status build_set_for(const struct bytes *argv, struct command_op *out, int64_t unit_ms, const char *name)
{
    struct kv_when when;
    if (command_expiry(out, argv[2], KV_WHEN_RELATIVE, unit_ms, name, &when) != ST_OK) return ST_INVALID;
    kv_build_set(out->body, argv[1], 0, when, argv[3]);
    return command_is(out, KV_SET, 0);
}

BUILD(build_setex) { return build_set_for(argv, out, 1000, "setex"); }
BUILD(build_psetex) { return build_set_for(argv, out, 1, "psetex"); }

BUILD(build_append)
{
    kv_build_append(out->body, argv[1], command_value_max(out), argv[2]);
    return command_is(out, KV_APPEND, 0);
}

BUILD(build_setrange)
{
    int64_t offset;
    if (command_i64(out, argv[2], &offset) != ST_OK) return ST_INVALID;
    if (offset < 0) return command_fail(out, "ERR offset is out of range");
    kv_build_setrange(out->body, argv[1], command_value_max(out), (uint64_t)offset, argv[3]);
    return command_is(out, KV_SETRANGE, 0);
}

BUILD(build_getrange)
{
    int64_t start, end;
    if (command_i64(out, argv[2], &start) != ST_OK || command_i64(out, argv[3], &end) != ST_OK) return ST_INVALID;
    kv_build_range(out->body, argv[1], start, end);
    return command_is(out, KV_GETRANGE, OP_READ);
}

static enum status build_incr_of(struct bytes key, int64_t delta, struct command_op *out)
{
    kv_build_key_i64(out->body, key, delta);
    return command_is(out, KV_INCR, 0);
}

BUILD(build_incr) { return build_incr_of(argv[1], 1, out); }
BUILD(build_decr) { return build_incr_of(argv[1], -1, out); }

BUILD(build_incrby)
{
    int64_t delta;
    if (command_i64(out, argv[2], &delta) != ST_OK) return ST_INVALID;
    return build_incr_of(argv[1], delta, out);
}

BUILD(build_decrby)
{
    int64_t delta;
    if (command_i64(out, argv[2], &delta) != ST_OK) return ST_INVALID;
    if (delta == INT64_MIN) return command_fail(out, "ERR decrement would overflow");
    return build_incr_of(argv[1], -delta, out);
}

BUILD(build_incrbyfloat)
{
    bool infinite;
    if (!command_float_valid(argv[2], &infinite)) {
        command_fail(out, ERROR_FLOAT);
        return command_refuse(out, &argv[1], 1, KV_STRING, KV_ABSENT_ERROR, "");
    }
    kv_build_key_rest(out->body, argv[1], argv[2]);
    return command_is(out, KV_INCR_FLOAT, OP_EVALUATE);
}

BUILD(build_mget)
{
    kv_build_keys(out->body, argv + 1, argc - 1);
    return command_is(out, KV_MGET, OP_READ);
}

static enum status build_pairs(const struct bytes *argv, size_t argc, struct command_op *out, uint16_t opcode,
                               const char *name)
{
    if (argc % 2 == 0) return command_fail_arity(out, name);
    kv_build_pairs(out->body, argv + 1, argc / 2);
    return command_is(out, opcode, 0);
}

BUILD(build_mset) { return build_pairs(argv, argc, out, KV_MSET, "mset"); }
BUILD(build_msetnx) { return build_pairs(argv, argc, out, KV_MSETNX, "msetnx"); }

static enum status lcs_options(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t *out_flags,
                               int64_t *min_length)
{
    uint8_t flags = 0;
    for (size_t i = 3; i < argc; i++) {
        if (command_word(argv[i], "idx")) {
            flags |= KV_LCS_IDX;
        } else if (command_word(argv[i], "len")) {
            flags |= KV_LCS_LEN;
        } else if (command_word(argv[i], "withmatchlen")) {
            flags |= KV_LCS_WITH_LENGTHS;
        } else if (command_word(argv[i], "minmatchlen") && i + 1 < argc) {
            if (command_i64(out, argv[++i], min_length) != ST_OK) return ST_INVALID;
        } else {
            return command_fail(out, ERROR_SYNTAX);
        }
    }
    if ((flags & KV_LCS_IDX) && (flags & KV_LCS_LEN))
        return command_fail(out, "ERR If you want both the length and indexes, please just use IDX.");
    *out_flags = flags;
    return ST_OK;
}

BUILD(build_lcs)
{
    uint8_t flags = 0;
    int64_t min_length = 0;
    if (lcs_options(argv, argc, out, &flags, &min_length) != ST_OK)
        return command_refuse(out, argv + 1, 2, KV_STRING, KV_ABSENT_ERROR,
                              "ERR The specified keys must contain string values");
    kv_build_lcs(out->body, argv[1], argv[2], flags, (uint64_t)MAX(min_length, 0));
    return command_is(out, KV_LCS, OP_READ);
}

#define READ      COMMAND_READONLY
#define WRITE     COMMAND_WRITE
#define GROWS     (COMMAND_WRITE | COMMAND_GROWS)
#define FAST      COMMAND_FAST
#define ROW_GROUP GROUP_STRING

const struct command commands_string[] = {
    DATA_ROW("append", 3, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | INSERT), EVENT(STRING, "append"), NO_PARTS,
             build_append),
    DATA_ROW("decr", 2, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | ACCESS | UPDATE), EVENT(STRING, "incrby"),
             ONE_PART_ONLY(SALTED_COUNTERS), build_decr),
    DATA_ROW("decrby", 3, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | ACCESS | UPDATE), EVENT(STRING, "incrby"),
             ONE_PART_ONLY(SALTED_COUNTERS), build_decrby),
    DATA_ROW("get", 2, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, PARTS(SALTED_COUNTERS, COUNTER, 0),
             build_get),
    DATA_ROW("getdel", 2, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | ACCESS | DELETE), EVENT(GENERIC, "del"), NO_PARTS,
             build_getdel),
    DATA_ROW("getex", -2, ONE_SLOT, WRITE | FAST,
             KEYS_NOTED(1, 1, 1, RW | ACCESS | UPDATE, "RW and UPDATE because it changes the TTL"),
             EVENT_VARIES(GENERIC), NO_PARTS, build_getex),
    DATA_ROW("getrange", 4, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_getrange),
    DATA_ROW("getset", 3, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | ACCESS | UPDATE), EVENT(STRING, "set"), NO_PARTS,
             build_getset),
    DATA_ROW("incr", 2, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | ACCESS | UPDATE), EVENT(STRING, "incrby"),
             ONE_PART_ONLY(SALTED_COUNTERS), build_incr),
    DATA_ROW("incrby", 3, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | ACCESS | UPDATE), EVENT(STRING, "incrby"),
             ONE_PART_ONLY(SALTED_COUNTERS), build_incrby),
    DATA_ROW("incrbyfloat", 3, ONE_SLOT, GROWS | FAST | COMMAND_EVALUATE, KEYS(1, 1, 1, RW | ACCESS | UPDATE),
             EVENT(STRING, "incrbyfloat"), NO_PARTS, build_incrbyfloat),
    DATA_ROW("lcs", -3, ONE_SLOT, READ, KEYS(1, 2, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_lcs),
    DATA_ROW("mget", -2, FANOUT(BY_KEY), READ | FAST, KEYS(1, -1, 1, RO | ACCESS), NO_EVENT, NO_PARTS_ANY_TYPE,
             build_mget),
    DATA_ROW("mset", -3, FANOUT(OK), GROWS, KEYS(1, -1, 2, OW | UPDATE), EVENT(STRING, "set"), NO_PARTS_ANY_TYPE,
             build_mset),
    DATA_ROW("msetnx", -3, ONE_SLOT, GROWS, KEYS(1, -1, 2, OW | INSERT), EVENT(STRING, "set"), NO_PARTS_ANY_TYPE,
             build_msetnx),
    DATA_ROW("psetex", 4, ONE_SLOT, GROWS, KEYS(1, 1, 1, OW | UPDATE), EVENT(STRING, "set"), NO_PARTS_ANY_TYPE,
             build_psetex),
    DATA_ROW("set", -3, ONE_SLOT, GROWS,
             KEYS_NOTED(1, 1, 1, RW | ACCESS | UPDATE | VARIABLE, "RW and ACCESS due to the optional `GET` argument"),
             EVENT(STRING, "set"), NO_PARTS_ANY_TYPE, build_set),
    DATA_ROW("setex", 4, ONE_SLOT, GROWS, KEYS(1, 1, 1, OW | UPDATE), EVENT(STRING, "set"), NO_PARTS_ANY_TYPE,
             build_setex),
    DATA_ROW("setnx", 3, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, OW | INSERT), EVENT(STRING, "set"), NO_PARTS_ANY_TYPE,
             build_setnx),
    DATA_ROW("setrange", 4, ONE_SLOT, GROWS, KEYS(1, 1, 1, RW | UPDATE), EVENT(STRING, "setrange"), NO_PARTS,
             build_setrange),
    DATA_ROW("strlen", 2, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO), NO_EVENT, NO_PARTS, build_strlen),
    DATA_ROW("substr", 4, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_getrange),
    {.name = NULL},
};
