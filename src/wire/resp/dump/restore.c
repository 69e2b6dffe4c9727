/* restore.c - RESTORE: parses the whole payload, then writes the key with the ops that clients' commands become.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/stream/kv_build_stream.h"
#include "model/kv/types/kv_json.h"
#include "wire/resp/command_build.h"
#include "wire/resp/dump/dump.h"
#include "wire/resp/dump/rdb.h"
#include "wire/resp/resp_notify.h"

enum { BATCH_ITEMS = 256, BATCH_BYTES = 1 << 20 }; /* of one op; the loop gets a turn between two */

struct restore {
    struct resp_program *program;
    struct bytes key, payload;
    struct kv_when expiry;
    bool replaces;
    struct rdb_limits limits;
    enum rdb_outcome outcome;
    struct rdb_value value;
    struct buf body; /* of the next op */
};

/* ---- arguments ---- */

/* IDLETIME and FREQ are checked and have no effect, as in a Redis that does not evict by them. */
static enum status parse_use(const struct bytes *option, struct command_op *out)
{
    int64_t number;
    if (command_i64(out, option[1], &number) != ST_OK) return ST_INVALID;
    if (command_word(option[0], "idletime"))
        return number >= 0 ? ST_OK : command_fail(out, "ERR Invalid IDLETIME value, must be >= 0");
    return number >= 0 && number <= 255 ? ST_OK : command_fail(out, "ERR Invalid FREQ value, must be >= 0 and <= 255");
}

static enum status parse_arguments(const struct bytes *argv, size_t argc, struct command_op *out, struct restore *r)
{
    bool absolute = false, has_use = false;
    int64_t ms;
    *r = (struct restore){.key = argv[1], .payload = argv[3]};
    for (size_t i = 4; i < argc; i++) {
        bool names_use = command_word(argv[i], "idletime") || command_word(argv[i], "freq");
        if (command_word(argv[i], "replace")) r->replaces = true;
        else if (command_word(argv[i], "absttl")) absolute = true;
        else if (!names_use || has_use || i + 1 == argc) return command_fail(out, ERROR_SYNTAX);
        else if (parse_use(&argv[i++], out) != ST_OK) return ST_INVALID;
        has_use = has_use || names_use;
    }
    if (command_i64(out, argv[2], &ms) != ST_OK) return ST_INVALID;
    if (ms < 0) return command_fail(out, "ERR Invalid TTL value, must be >= 0");
    if (ms != 0) r->expiry = (struct kv_when){absolute ? KV_WHEN_ABSOLUTE : KV_WHEN_RELATIVE, ms};
    return ST_OK;
}

/* ---- writing ---- */

/* The parser has checked what the ops check. Should one fail all the same, half a key must not be committed. */
static enum status run_body(struct restore *r, uint16_t opcode)
{
    struct resp_program *p = r->program;
    struct reader in;
    struct result result;
    enum status st = resp_program_op(p, opcode, 0, buf_view(&r->body), &in);
    buf_clear(&r->body);
    if (st == ST_OK && result_next(&in, &result) && result.tag == 'e')
        return error_set(&p->err, ST_INVALID, "RESTORE: %.*s", (int)result.bytes.n, (const char *)result.bytes.p);
    return st == ST_OK ? data_yield(p->session, &p->err) : st;
}

static void skip_item(struct reader *items, uint8_t type)
{
    if (type == KV_TYPE_ZSET) reader_u64(items);
    reader_lp(items);
    if (type != KV_HASH) return;
    reader_lp(items);
    reader_u64(items);
}

/* Puts the front of the op that adds items, whose number and bytes follow it, and returns its opcode. */
static uint16_t begin_adding(struct restore *r)
{
    if (r->value.type == KV_HASH) {
        kv_build_expire(&r->body, r->key, KV_HSETEX_EACH, (struct kv_when){KV_WHEN_NONE});
        return r->program->context.orders_hashes ? KV_HSETEX_ORDERED : KV_HSETEX;
    }
    buf_put_lp(&r->body, r->key);
    if (r->value.type == KV_TYPE_SET) return KV_SADD;
    if (r->value.type == KV_TYPE_LIST) buf_put_u8(&r->body, KV_END_LAST);
    buf_put_u8(&r->body, 0);
    return r->value.type == KV_TYPE_LIST ? KV_LPUSH : KV_ZADD;
}

static enum status write_collection(struct restore *r)
{
    enum status st = ST_OK;
    for (struct reader items = reader_of(buf_view(&r->value.items)); st == ST_OK && reader_left(&items) != 0;) {
        const uint8_t *first = items.p;
        uint64_t count = 0;
        for (; count < BATCH_ITEMS && items.p - first < BATCH_BYTES && reader_left(&items) != 0; count++)
            skip_item(&items, r->value.type);
        uint16_t opcode = begin_adding(r);
        buf_put_varint(&r->body, count);
        buf_put(&r->body, first, (size_t)(items.p - first));
        st = run_body(r, opcode);
    }
    return st;
}

static enum status write_entry(struct restore *r, struct reader *entries)
{
    buf_put_lp(&r->body, r->key);
    buf_put_u8(&r->body, 0);
    buf_put_u8(&r->body, KV_ID_GIVEN);
    kv_put_id(&r->body, kv_take_id(entries));
    buf_put_u8(&r->body, KV_TRIM_NONE);
    const uint8_t *entry = entries->p;
    for (uint64_t strings = 2 * reader_varint(entries); strings != 0; strings--) reader_lp(entries);
    buf_put(&r->body, entry, (size_t)(entries->p - entry));
    return run_body(r, KV_XADD);
}

/* A stream comes to be with its first entry. */
static enum status write_empty_stream(struct restore *r)
{
    const struct bytes pair[2] = {BYTES_LIT(""), BYTES_LIT("")};
    kv_build_xadd(&r->body, r->key, 0, KV_ID_GIVEN, (struct kv_id){0, 1},
                  &(struct kv_trim){.mode = KV_TRIM_MAXLEN, .rows_max = 1}, pair, 1);
    return run_body(r, KV_XADD);
}

static enum status write_consumer(struct restore *r, struct bytes group, struct reader *in)
{
    struct bytes name = reader_lp(in);
    uint64_t seen_ms = reader_u64(in);
    struct reader pending = reader_of(reader_lp(in));
    enum status st;
    do {
        kv_build_two(&r->body, r->key, group);
        buf_put_lp(&r->body, name);
        buf_put_u64(&r->body, seen_ms);
        buf_put_bytes(&r->body, reader_bytes(&pending, MIN(reader_left(&pending), BATCH_ITEMS * RDB_PENDING_BYTES)));
        st = run_body(r, KV_XCONSUMER_LOAD);
    } while (st == ST_OK && reader_left(&pending) != 0);
    return st;
}

static enum status write_group(struct restore *r, struct reader *in)
{
    struct bytes name = reader_lp(in);
    struct kv_id last = kv_take_id(in);
    kv_build_xgroup(&r->body, r->key, name, KV_GROUP_UNWATCHED, last, (int64_t)reader_u64(in));
    enum status st = run_body(r, KV_XGROUP_CREATE);
    for (uint64_t left = reader_varint(in); st == ST_OK && left != 0; left--) st = write_consumer(r, name, in);
    return st;
}

static enum status write_stream(struct restore *r)
{
    const struct rdb_value *value = &r->value;
    enum status st = value->count == 0 ? write_empty_stream(r) : ST_OK;
    for (struct reader in = reader_of(buf_view(&value->items)); st == ST_OK && reader_left(&in) != 0;)
        st = write_entry(r, &in);
    if (st != ST_OK) return st;
    kv_build_xsetid(&r->body, r->key, value->last, KV_SETID_ADDED | KV_SETID_DELETED, value->added, value->deleted);
    st = run_body(r, KV_XSETID);
    for (struct reader in = reader_of(buf_view(&value->groups)); st == ST_OK && reader_left(&in) != 0;)
        st = write_group(r, &in);
    return st;
}

static enum status write_key(struct restore *r)
{
    kv_build_keys(&r->body, &r->key, 1);
    enum status st = run_body(r, KV_DEL);
    if (st != ST_OK) return st;
    if (r->value.type == KV_STRING) {
        kv_build_set(&r->body, r->key, 0, r->expiry, buf_view(&r->value.items));
        return run_body(r, KV_SET);
    }
    if (r->value.type == KV_TYPE_JSON) {
        kv_build_key_rest(&r->body, r->key, buf_view(&r->value.items));
        st = run_body(r, KV_JSON_WRITE);
    } else {
        st = r->value.type == KV_STREAM ? write_stream(r) : write_collection(r);
    }
    if (st != ST_OK || r->expiry.mode == KV_WHEN_NONE) return st;
    kv_build_expire(&r->body, r->key, 0, r->expiry);
    return run_body(r, KV_EXPIRE);
}

/* ---- the command ---- */

static enum status key_exists(struct restore *r, bool *out)
{
    struct reader in;
    struct result version;
    enum status st = resp_program_op(r->program, KV_STORED_VERSION, OP_READ, r->key, &in);
    *out = st == ST_OK && result_next(&in, &version) && version.number != 0;
    return st;
}

static void parse_payload(void *ctx)
{
    struct restore *r = ctx;
    r->outcome = rdb_read(r->payload, r->limits, &r->value);
}

static const char *refusal_of(const struct restore *r)
{
    switch (r->outcome) {
    case RDB_BAD_FOOTER: return "ERR DUMP payload version or checksum are wrong";
    case RDB_BAD_DATA: return "ERR Bad data format";
    case RDB_TOO_LARGE:
        return "ERR not executed: the payload, or a name or value in it, is too large when it is unpacked";
    case RDB_UNSUPPORTED:
        return "ERR Bad data format: Cairn restores strings, lists, sets, sorted sets, hashes, valid JSON as text, and streams without "
               "idempotent producers or returned entries";
    case RDB_OK: break;
    }
    return NULL;
}

static enum status restore(struct restore *r, struct buf *out)
{
    enum { EXPANSION_MAX = 100 }; /* of LZF */
    struct resp_program *p = r->program;
    bool existed, exists = false;
    enum status st = key_exists(r, &existed);
    if (st != ST_OK) return st;
    if (existed && !r->replaces) {
        resp_put_errorf(out, "BUSYKEY Target key name already exists.");
        return ST_OK;
    }
    st = resp_program_compute(p, r->payload.n * EXPANSION_MAX / DUMP_ITEM_BYTES, parse_payload, r);
    if (st != ST_OK) return st;
    if (refusal_of(r) != NULL) {
        resp_put_errorf(out, "%s", refusal_of(r));
        return ST_OK;
    }
    st = write_key(r);
    if (st == ST_OK) st = key_exists(r, &exists);
    if (exists && !existed) resp_notify(p, NOTIFY_NEW, "new", r->key);
    if (exists || existed) resp_notify(p, NOTIFY_GENERIC, exists ? "restore" : "del", r->key);
    if (st == ST_OK) resp_put_ok(out);
    return st;
}

static enum status run_restore(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    struct restore r;
    struct command_op checked = p->context;
    enum status st = parse_arguments(argv, argc, &checked, &r);
    ASSERT(st == ST_OK);
    r.program = p;
    r.limits = (struct rdb_limits){command_value_max(&p->context), DATA_VALUE_MAX};
    st = restore(&r, out);
    rdb_value_deinit(&r.value);
    buf_deinit(&r.body);
    return st;
}

enum status command_build_restore(const struct bytes *argv, size_t argc, struct command_op *out)
{
    struct restore r;
    if (parse_arguments(argv, argc, out, &r) != ST_OK) return ST_INVALID;
    return command_program(out, "RESTORE", run_restore, true);
}
