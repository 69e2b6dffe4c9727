/* cmd_key.c - the commands on keys of every type, and on all keys: their rows, and how their arguments become ops.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/units.h"
#include "model/kv/kv_build_types.h"
#include "table/place.h"
#include "wire/resp/command_build.h"
#include "wire/resp/command_row.h"
#include "wire/resp/dump/dump.h"
#include "wire/resp/resp_cursor.h"

#define KEY_BUILD(name, op, op_flags)         \
    BUILD(name)                               \
    {                                         \
        kv_build_key(out->body, argv[1]);     \
        return command_is(out, op, op_flags); \
    }

KEY_BUILD(build_type, KV_TYPE, OP_READ)
KEY_BUILD(build_persist, KV_PERSIST, 0)
KEY_BUILD(build_keys, KV_KEYS, OP_READ)

BUILD(build_del)
{
    kv_build_keys(out->body, argv + 1, argc - 1);
    return command_is(out, KV_DEL, 0);
}

BUILD(build_exists)
{
    kv_build_keys(out->body, argv + 1, argc - 1);
    return command_is(out, KV_EXISTS, OP_READ);
}

static enum status build_ttl_as(const struct bytes *argv, struct command_op *out, uint8_t mode)
{
    kv_build_key_u8(out->body, argv[1], mode);
    return command_is(out, KV_TTL, OP_READ);
}

BUILD(build_ttl) { return build_ttl_as(argv, out, KV_TTL_S); }
BUILD(build_pttl) { return build_ttl_as(argv, out, KV_TTL_MS); }
BUILD(build_expiretime) { return build_ttl_as(argv, out, KV_TTL_AT_S); }
BUILD(build_pexpiretime) { return build_ttl_as(argv, out, KV_TTL_AT_MS); }

/* Times may be negative or long ago: the key goes at once. */
static enum status build_expire_as(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t mode,
                                   int64_t unit_ms, const char *name)
{
    uint8_t flags = 0;
    int64_t v;
    if (command_expire_flags(argv, argc, out, &flags) != ST_OK || command_i64(out, argv[2], &v) != ST_OK)
        return ST_INVALID;
    bool bad = v > INT64_MAX / unit_ms || v < INT64_MIN / unit_ms;
    if (!bad && mode == KV_WHEN_RELATIVE && v * unit_ms > RELATIVE_MS_MAX) bad = true;
    if (bad) return command_fail(out, "ERR invalid expire time in '%s' command", name);
    kv_build_expire(out->body, argv[1], flags, (struct kv_when){mode, v * unit_ms});
    return command_is(out, KV_EXPIRE, 0);
}

BUILD(build_expire) { return build_expire_as(argv, argc, out, KV_WHEN_RELATIVE, 1000, "expire"); }
BUILD(build_pexpire) { return build_expire_as(argv, argc, out, KV_WHEN_RELATIVE, 1, "pexpire"); }
BUILD(build_expireat) { return build_expire_as(argv, argc, out, KV_WHEN_ABSOLUTE, 1000, "expireat"); }
BUILD(build_pexpireat) { return build_expire_as(argv, argc, out, KV_WHEN_ABSOLUTE, 1, "pexpireat"); }

BUILD(build_rename)
{
    kv_build_two(out->body, argv[1], argv[2]);
    return command_is(out, KV_RENAME, 0);
}

BUILD(build_renamenx)
{
    kv_build_two(out->body, argv[1], argv[2]);
    return command_is(out, KV_RENAMENX, 0);
}

BUILD(build_copy)
{
    bool replace = false, crosses = false;
    for (size_t i = 3; i < argc; i++) {
        if (command_word(argv[i], "replace")) {
            replace = true;
        } else if (command_word(argv[i], "db") && i + 1 < argc) {
            int64_t db;
            if (command_i64(out, argv[++i], &db) != ST_OK) return ST_INVALID;
            if (db < INT32_MIN || db > INT32_MAX) return command_fail(out, ERROR_INTEGER);
            if (db < 0 || db > 15) return command_fail(out, "ERR DB index is out of range");
            if (db != 0 && out->cluster)
                return command_fail(out, "ERR Copying to another database is not allowed in cluster mode");
            crosses = db != out->database;
        } else {
            return command_fail(out, ERROR_SYNTAX);
        }
    }
    if (crosses) return command_program(out, "COPY to another database", command_copy_program, true);
    if (bytes_equal(argv[1], argv[2])) return command_fail(out, "ERR source and destination objects are the same");
    kv_build_copy(out->body, argv[1], argv[2], replace);
    return command_is(out, KV_COPY, 0);
}

static enum status build_object_as(const struct bytes *argv, struct command_op *out, uint8_t question)
{
    kv_build_key_u8(out->body, argv[2], question);
    return command_is(out, KV_OBJECT, OP_READ);
}

BUILD(build_object_encoding) { return build_object_as(argv, out, KV_OBJECT_ENCODING); }
BUILD(build_object_refcount) { return build_object_as(argv, out, KV_OBJECT_REFCOUNT); }
BUILD(build_object_idletime) { return build_object_as(argv, out, KV_OBJECT_IDLETIME); }
BUILD(build_object_freq) { return build_object_as(argv, out, KV_OBJECT_FREQ); }

enum status command_sort_options(const struct bytes *argv, size_t argc, struct command_op *out, bool read_only,
                                 struct sort_options *options)
{
    *options = (struct sort_options){.count = -1};
    for (size_t i = 2; i < argc; i++) {
        size_t left = argc - i - 1;
        if (command_word(argv[i], "asc")) {
            options->how &= (uint8_t)~KV_SORT_DOWN;
        } else if (command_word(argv[i], "desc")) {
            options->how |= KV_SORT_DOWN;
        } else if (command_word(argv[i], "alpha")) {
            options->how |= KV_SORT_BYTES;
        } else if (command_word(argv[i], "limit") && left >= 2) {
            if (command_i64(out, argv[i + 1], &options->first) != ST_OK ||
                command_i64(out, argv[i + 2], &options->count) != ST_OK)
                return ST_INVALID;
            i += 2;
        } else if (!read_only && command_word(argv[i], "store") && left >= 1) {
            options->store = &argv[++i];
        } else if (command_word(argv[i], "by") && left >= 1) {
            const struct bytes *pattern = &argv[++i];
            if (pattern->n != 0 && memchr(pattern->p, '*', pattern->n) != NULL) options->by = pattern;
            else options->how |= KV_SORT_ANY;
        } else if (command_word(argv[i], "get") && left >= 1) {
            if (options->get_count == SORT_GETS_MAX)
                return command_fail(out, "ERR SORT takes at most %u GET patterns", SORT_GETS_MAX);
            options->gets[options->get_count++] = argv[++i];
        } else {
            return command_fail(out, ERROR_SYNTAX);
        }
    }
    return ST_OK;
}

static enum status build_sort_as(const struct bytes *argv, size_t argc, struct command_op *out, bool read_only)
{
    struct sort_options o;
    if (command_sort_options(argv, argc, out, read_only, &o) != ST_OK) return ST_INVALID;
    bool any_order = out->queued && o.how & KV_SORT_ANY; /* a script expects a set in the order of its bytes */
    bool patterns = o.by != NULL || o.get_count != 0;
    /* Redis Cluster's clients expect all keys of a command to lie in its slot. */
    bool denied = out->cluster && (patterns || (o.store != NULL && !place_together(out->by, argv[1], *o.store)));
    if (out->takes_program && !denied && (any_order || patterns || o.store != NULL))
        return command_program(out, "SORT", command_sort_program, o.store != NULL);
    if (patterns)
        return command_fail(out, "ERR %s option of SORT denied in Cluster mode.", o.by != NULL ? "BY" : "GET");
    if (o.store == NULL && o.how == 0 && o.first <= 0 && o.count < 0) {
        kv_build_key(out->body, argv[1]);
        return command_is(out, KV_SORT, OP_READ);
    }
    if (o.store == NULL) {
        kv_build_sort(out->body, argv[1], o.how, (uint64_t)MAX(o.first, 0),
                      o.count < 0 ? UINT64_MAX : (uint64_t)o.count);
        return command_is(out, KV_SORT_PART, OP_READ);
    }
    if (!place_together(out->by, argv[1], *o.store)) return command_fail(out, "%s", command_cross_slot(out->by));
    kv_build_two(out->body, argv[1], *o.store);
    return command_is(out, KV_SORT_STORE, 0);
}

BUILD(build_sort) { return build_sort_as(argv, argc, out, false); }
BUILD(build_sort_ro) { return build_sort_as(argv, argc, out, true); }

BUILD(build_scan)
{
    uint64_t cursor, count;
    struct bytes pattern;
    uint8_t type = KV_NONE;
    if (command_cursor(out, argv[1], &cursor) != ST_OK) return ST_INVALID;
    if (command_scan_options(argv, argc, 2, out, &pattern, &count, &type, NULL) != ST_OK) return ST_INVALID;
    kv_build_scan(out->body, cursor_position(cursor), count, type, pattern);
    return command_is(out, KV_SCAN, OP_READ);
}

BUILD(build_memory_usage)
{
    int64_t samples = 0; /* how many elements are looked at is fixed */
    if (argc != 3 && (argc != 5 || !command_word(argv[3], "samples"))) return command_fail(out, ERROR_SYNTAX);
    if (argc == 5 && command_i64(out, argv[4], &samples) != ST_OK) return ST_INVALID;
    kv_build_key(out->body, argv[2]);
    return samples < 0 ? command_fail(out, ERROR_SYNTAX) : command_is(out, KV_USAGE, OP_READ);
}

BUILD(build_dbsize) { return command_is(out, KV_DBSIZE, OP_READ); }

BUILD(build_randomkey)
{
    buf_put_u64(out->body, out->random);
    return command_is(out, KV_RANDOMKEY, OP_READ);
}

/* The door repeats the op, with the cursor that it answers. */
BUILD(build_flush)
{
    if (argc > 2 || (argc == 2 && !command_word(argv[1], "sync") && !command_word(argv[1], "async")))
        return command_fail(out, ERROR_SYNTAX);
    kv_build_flush(out->body, 0, 1000, (struct bytes){0});
    return command_is(out, KV_FLUSH, 0);
}

#define READ  COMMAND_READONLY
#define WRITE COMMAND_WRITE
#define GROWS (COMMAND_WRITE | COMMAND_GROWS)
#define FAST  COMMAND_FAST
#define APART COMMAND_APART

/* ---- writes with an id ---- */

static bool parse_time(struct bytes text, uint64_t *out_ms)
{
    char copy[32];
    uint64_t ns;
    snprintf(copy, sizeof copy, "%.*s", (int)MIN(text.n, sizeof copy - 1), (const char *)text.p);
    if (strlen(copy) != text.n || !parse_duration_ns(copy, &ns)) return false;
    *out_ms = ns / NS_PER_MS;
    return *out_ms != 0 && *out_ms <= KV_ONCE_MS_MAX;
}

enum status command_once_time(struct command_op *out, struct bytes text, uint64_t *out_ms)
{
    if (parse_time(text, out_ms)) return ST_OK;
    return command_fail(out, "ERR for how long is its outcome to be kept? From 1ms to 9600h, as in 10m or 24h");
}

struct once {
    struct partitioner by;
    struct bytes id;
    bool together, own;
};

static bool look_at_key(void *ctx, struct bytes key, bool read)
{
    struct once *o = ctx;
    (void)read;
    o->together = o->together && place_together(o->by, o->id, key);
    o->own = o->own || bytes_equal(o->id, key);
    return true;
}

enum status command_once_fits(struct command_op *built, struct bytes id, struct bytes body)
{
    struct op op = {.semantics = OP_SEMANTICS, .opcode = built->opcode, .flags = built->flags, .body = body};
    struct once once = {.by = built->by, .id = id, .together = true};
    op_keys(&op, look_at_key, &once);
    if (once.own) return command_fail(built, "ERR the id is a key of its own, not one that the command writes");
    built->apart = built->apart || !once.together;
    if (once.together || built->any_slots) return ST_OK;
    return command_fail(built,
                        "%s: the id is a key, too, and lies with the others, as {user7}pay-18 does with {user7}sum",
                        command_cross_slot(built->by));
}

/* ONCE id time command …; without a command it is a transaction's (resp_txn.c). */
enum status command_build_once(const struct bytes *argv, size_t argc, struct command_op *out)
{
    uint64_t ms;
    struct buf body = {0};
    if (argc < 5) return command_fail_arity(out, "once");
    const struct command *command = command_find(argv[3]);
    if (command_once_time(out, argv[2], &ms) != ST_OK) return ST_INVALID;
    if (command == NULL || command->build == NULL || !(command->flags & COMMAND_WRITE) || command->scope == SCOPE_ALL ||
        command->flags & (COMMAND_BLOCKING | COMMAND_IN_PARTS | COMMAND_NO_MULTI) ||
        command->build == command_build_once || is_dealt(out->by))
        return command_fail(out, "ERR ONCE is for commands that write keys which lie together, not for '%.*s'",
                            (int)MIN(argv[3].n, 128), (const char *)argv[3].p);
    size_t n = argc - 3;
    if (command->arity > 0 ? n != (size_t)command->arity : n < (size_t)-command->arity)
        return command_fail_arity(out, command->name);
    struct command_op op = *out;
    op.body = &body;
    enum status st = command_build_inner(command, argv + 3, n, &op);
    if (st == ST_OK && op.flags & OP_READ)
        st = command_fail(out, "ERR '%s' can't have an id: it changes nothing", command->name);
    if (st == ST_OK) st = command_once_fits(&op, argv[1], buf_view(&body));
    out->apart = op.apart;
    if (st == ST_OK) {
        kv_build_multi(out->body, &(struct kv_watch){argv[1], ms}, 1, 1);
        kv_build_multi_op(out->body, op.opcode, op.flags, buf_view(&body));
    }
    buf_deinit(&body);
    return st == ST_OK ? command_is(out, KV_ONCE, op.flags & OP_EVALUATE) : st;
}

/* OUTCOME id [CLOSE time] */
BUILD(build_outcome)
{
    uint64_t ms;
    if (argc == 2) {
        kv_build_key(out->body, argv[1]);
        return command_is(out, KV_OUTCOME, OP_READ);
    }
    if (argc != 4 || !command_word(argv[2], "close"))
        return command_fail(out, "ERR say OUTCOME id, or OUTCOME id CLOSE time");
    if (command_once_time(out, argv[3], &ms) != ST_OK) return ST_INVALID;
    kv_build_multi(out->body, &(struct kv_watch){argv[1], ms}, 1, 0);
    return command_is(out, KV_ONCE, 0);
}

#define ROW_GROUP GROUP_GENERIC

const struct command commands_key[] = {
    DATA_ROW("copy", -3, ONE_SLOT, GROWS, KEYS_UNLIKE(1, 2, 1, RO | ACCESS, OW | UPDATE), EVENT(GENERIC, "copy_to"),
             NO_PARTS, build_copy),
    DATA_ROW("dbsize", 1, EVERY_PARTITION(SUM), READ | FAST | APART | COMMAND_LISTS_KEYS, NO_KEYS, NO_EVENT, NO_PARTS,
             build_dbsize),
    DATA_ROW("del", -2, FANOUT(SUM), WRITE, KEYS(1, -1, 1, RM | DELETE), EVENT(GENERIC, "del"),
             PARTS(ANY_PARTS, HIGHEST, 0), build_del),
    DATA_ROW("dump", 2, ONE_SLOT, READ | COMMAND_WHOLE_KEYS, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS,
             command_build_dump),
    DATA_ROW("exists", -2, FANOUT(SUM), READ | FAST, KEYS(1, -1, 1, RO), NO_EVENT, PARTS(ANY_PARTS, HIGHEST, 0),
             build_exists),
    DATA_ROW("expire", -3, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(GENERIC, "expire"),
             NO_PARTS_EXPIRY, build_expire),
    DATA_ROW("expireat", -3, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(GENERIC, "expire"),
             NO_PARTS_EXPIRY, build_expireat),
    DATA_ROW("expiretime", 2, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_expiretime),
    DATA_ROW("flushall", -1, EVERY_PARTITION(OK), WRITE | APART | COMMAND_ALL_TABLES, NO_KEYS, NO_EVENT, NO_PARTS,
             build_flush),
    DATA_ROW("flushdb", -1, EVERY_PARTITION(OK), WRITE | APART, NO_KEYS, NO_EVENT, NO_PARTS, build_flush),
    DATA_ROW("keys", 2, EVERY_PARTITION(NONE), READ | APART | COMMAND_LISTS_KEYS, NO_KEYS, NO_EVENT, NO_PARTS,
             build_keys),
    DATA_ROW("memory|usage", -3, ONE_SLOT, READ | COMMAND_WHOLE_KEYS, KEYS(2, 2, 1, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_memory_usage),
    DATA_ROW("move", 3, ONE_SLOT, WRITE | COMMAND_WHOLE_KEYS, KEYS(1, 1, 1, RW | UPDATE), EVENT_VARIES(GENERIC),
             NO_PARTS, command_build_move),
    DATA_ROW("object|encoding", 3, ONE_SLOT, READ, KEYS(2, 2, 1, RO), NO_EVENT, NO_PARTS, build_object_encoding),
    DATA_ROW("object|freq", 3, ONE_SLOT, READ, KEYS(2, 2, 1, RO), NO_EVENT, NO_PARTS, build_object_freq),
    DATA_ROW("object|idletime", 3, ONE_SLOT, READ, KEYS(2, 2, 1, RO), NO_EVENT, NO_PARTS, build_object_idletime),
    DATA_ROW("object|refcount", 3, ONE_SLOT, READ, KEYS(2, 2, 1, RO), NO_EVENT, NO_PARTS, build_object_refcount),
    DATA_ROW("once", -3, ONE_SLOT, GROWS | COMMAND_RANDOM | COMMAND_SILENT, KEYS(1, 1, 1, RW | UPDATE),
             EVENT(GENERIC, "once"), NO_PARTS, command_build_once),
    DATA_ROW("outcome", -2, ONE_SLOT, WRITE | COMMAND_NO_MULTI | COMMAND_SILENT, KEYS(1, 1, 1, RW | UPDATE), NO_EVENT,
             NO_PARTS, build_outcome),
    DATA_ROW("persist", 2, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(GENERIC, "persist"),
             NO_PARTS_EXPIRY, build_persist),
    DATA_ROW("pexpire", -3, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(GENERIC, "expire"),
             NO_PARTS_EXPIRY, build_pexpire),
    DATA_ROW("pexpireat", -3, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(GENERIC, "expire"),
             NO_PARTS_EXPIRY, build_pexpireat),
    DATA_ROW("pexpiretime", 2, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_pexpiretime),
    DATA_ROW("pttl", 2, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, PARTS(ANY_PARTS, HIGHEST, 0),
             build_pttl),
    DATA_ROW("randomkey", 1, EVERY_PARTITION(NONE), READ | APART, NO_KEYS, NO_EVENT, NO_PARTS, build_randomkey),
    DATA_ROW("rename", 3, ONE_SLOT, WRITE, KEYS_UNLIKE(1, 2, 1, RW | ACCESS | DELETE, OW | UPDATE),
             EVENT_VARIES(GENERIC), NO_PARTS, build_rename),
    DATA_ROW("renamenx", 3, ONE_SLOT, WRITE | FAST, KEYS_UNLIKE(1, 2, 1, RW | ACCESS | DELETE, OW | INSERT),
             EVENT_VARIES(GENERIC), NO_PARTS, build_renamenx),
    DATA_ROW("restore", -4, ONE_SLOT, GROWS | COMMAND_WHOLE_KEYS, KEYS(1, 1, 1, OW | UPDATE), EVENT_VARIES(GENERIC),
             NO_PARTS, command_build_restore),
    DATA_ROW("scan", -2, EVERY_PARTITION(NONE), READ | APART | COMMAND_LISTS_KEYS, NO_KEYS, NO_EVENT, NO_PARTS,
             build_scan),
    DATA_ROW("sort", -2, ONE_SLOT, GROWS | COMMAND_OPTION_KEYS, KEYS(1, 1, 1, RO | ACCESS), EVENT(GENERIC, "sort"),
             NO_PARTS, build_sort),
    DATA_ROW("sort_ro", -2, ONE_SLOT, READ | COMMAND_OPTION_KEYS, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_sort_ro),
    DATA_ROW("touch", -2, FANOUT(SUM), READ | FAST, KEYS(1, -1, 1, RO), NO_EVENT, PARTS(ANY_PARTS, HIGHEST, 0),
             build_exists),
    DATA_ROW("ttl", 2, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, PARTS(ANY_PARTS, HIGHEST, 0),
             build_ttl),
    DATA_ROW("type", 2, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO), NO_EVENT, PARTS(ANY_PARTS, TYPE, 0), build_type),
    DATA_ROW("unlink", -2, FANOUT(SUM), WRITE | FAST, KEYS(1, -1, 1, RM | DELETE), EVENT(GENERIC, "del"),
             PARTS(ANY_PARTS, HIGHEST, 0), build_del),
    {.name = NULL},
};
