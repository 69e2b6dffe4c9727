/* key_writes.c - cairn.set_key, cairn.delete_key, cairn.add_to_list and cairn.add_to_stream; and cairn.get_key, which sees them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A call builds the op of a Redis command, and defers it (data/txn/deferred.h). The commit locks the keys, and has the Redis front
 * end run the ops as it runs those of a script. What can be known earlier is checked at the call, so that the statement fails.
 *
 *   target   table (be32) | key
 *   note     enum command_kind u8 | the op's body */
#include "base/mem.h"
#include "data/memory_pressure.h"
#include "data/txn/deferred.h"
#include "data/txn/key_reads.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build_types.h"
#include "model/kv/stream/kv_build_stream.h"
#include "model/result.h"
#include "router/gate/gate.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/datetime.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/models/models_internal.h"

enum { TABLE, KEY, VALUE, OPTION }; /* the arguments */
enum { TABLE_ID_BYTES = 4, COMMAND_BYTES_MAX = 16 << 20 };

enum command_kind { SET, DEL, LPUSH, RPUSH, XADD };

static const struct {
    const char *name;
    const char *type; /* that it leaves, as TYPE names it */
    uint16_t opcode;
    bool replaces; /* a key of any type */
} commands[] = {
    [SET] = {"set", "string", KV_SET, true}, [DEL] = {"del", "none", KV_DEL, true},
    [LPUSH] = {"lpush", "list", KV_LPUSH},   [RPUSH] = {"rpush", "list", KV_LPUSH},
    [XADD] = {"xadd", "stream", KV_XADD},
};

/* A key may be any bytes, and the text of an error must be UTF-8. */
struct shown_key {
    char text[81];
};

static struct shown_key show_key(struct bytes key)
{
    struct shown_key shown = {0};
    struct sql_error ignored;
    key.n = MIN(key.n, sizeof shown.text - 1);
    bool is_text = sql_check_utf8(key, &ignored);
    for (size_t i = 0; i < key.n; i++)
        shown.text[i] = (char)(is_text || (key.p[i] >= ' ' && key.p[i] <= '~') ? key.p[i] : '?');
    return shown;
}

/* ---- at the commit ---- */

static uint32_t table_of(const struct deferred_target *target) { return get_be32(target->name.p); }

static struct bytes key_of(const struct deferred_target *target)
{
    return bytes_of(target->name.p + TABLE_ID_BYTES, target->name.n - TABLE_ID_BYTES);
}

static enum status lock_keys(struct data_session *s, const struct deferred_writes *writes, struct error *err)
{
    struct bytes *keys = mem_alloc(writes->target_count * sizeof *keys);
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < writes->target_count;) {
        uint32_t table = table_of(writes->targets[i]);
        size_t count = 0;
        while (i < writes->target_count && table_of(writes->targets[i]) == table)
            keys[count++] = key_of(writes->targets[i++]);
        st = data_run_lock(s, table, keys, count, err);
    }
    mem_free(keys);
    return st == ST_NOT_FOUND ? error_set(err, ST_CONFLICT, "a key-value table was dropped or repartitioned") : st;
}

static enum status run_commands(struct data_session *s, struct deferred_writes *writes, struct error *err)
{
    const struct deferred_front_ends *front_ends = data_front_ends(data_of(s));
    struct buf encoded = {0};
    enum status st = lock_keys(s, writes, err);
    for (const struct deferred_write *write = writes->first; st == ST_OK && write != NULL; write = write->next) {
        struct key_command command = {table_of(write->target), commands[write->note[0]].opcode,
                                      commands[write->note[0]].name, bytes_of(write->note + 1, write->size - 1)};
        struct result result;
        buf_clear(&encoded);
        st = front_ends->run_command(front_ends->ctx, s, &command, &encoded, &writes->news, err);
        struct reader in = reader_of(buf_view(&encoded));
        if (st == ST_OK && result_next(&in, &result) && result.tag == 'e')
            st = error_set(err, ST_INVALID, "key \"%s\": %.*s", show_key(key_of(write->target)).text,
                           SHOWN(result.bytes));
        if (st == ST_OK) st = data_yield(s, err);
    }
    buf_deinit(&encoded);
    return st;
}

static void publish_events(struct data_session *s, const struct deferred_writes *writes)
{
    const struct deferred_front_ends *front_ends = data_front_ends(data_of(s));
    if (writes->news.n != 0) front_ends->publish(front_ends->ctx, buf_view(&writes->news));
}

static uint32_t locate_key(const struct deferred_target *target, struct buf *out_key)
{
    buf_put_bytes(out_key, key_of(target));
    return table_of(target);
}

static const struct deferred_type deferred_keys = {DEFERRED_KEYS, .write = run_commands, .committed = publish_events,
                                                   .locate = locate_key};

/* ---- at the call ---- */

struct key_write {
    enum command_kind kind;
    struct bytes *values;
    size_t value_count;
    struct kv_when expiry;
    struct kv_trim trim;

    uint32_t table;
    struct bytes key;
};

static bool open_table(struct model_call *call, unsigned privileges, uint32_t *out_table)
{
    struct sql_txn *txn = call->txn;
    struct bytes name = value_view(call->args[TABLE]);
    struct access_object object = {ON_TABLE, arena_printf(call->context.arena, "%.*s",
                                                          (int)MIN(name.n, TABLE_NAME_MAX + 1), (const char *)name.p)};
    enum status st = data_authorize(txn->data, object, privileges, &txn->data_error);
    if (st == ST_OK) st = data_table(txn->data, name, out_table, &txn->data_error);
    if (st == ST_NOT_FOUND) return sql_fail(call->err, "42P01", "key-value table \"%.*s\" does not exist", SHOWN(name));
    return model_ok(call, st == ST_OK ? txn_check_table(txn->data, *out_table, &txn->data_error) : st);
}

/* Directly after open_table, so that the catalog still has the table. */
static bool check_limits(struct model_call *call, const struct key_write *write)
{
    struct data *data = data_of(call->txn->data);
    const struct catalog_table *table = gate_table(data_gate(data), write->table);
    struct demands demands = {.epoch = 1, .argument_bytes = write->key.n, .grows = write->kind != DEL};
    size_t bytes = 0, argument_bytes_max = data_front_ends(data)->argument_bytes_max;
    for (size_t i = 0; i < write->value_count; i++) {
        demands.argument_bytes = MAX(demands.argument_bytes, write->values[i].n);
        bytes += write->values[i].n;
    }
    if (write->key.n > DATA_KEY_MAX) return sql_fail(call->err, "54000", "a key is longer than %u bytes", DATA_KEY_MAX);
    if (bytes > COMMAND_BYTES_MAX || demands.argument_bytes > argument_bytes_max)
        return sql_fail(call->err, "54000", "the value for key \"%s\" is longer than %zu bytes",
                        show_key(write->key).text, MIN(argument_bytes_max, (size_t)COMMAND_BYTES_MAX));
    if (catalog_parts_of(gate_catalog(data_gate(data)), table, write->key) != NULL)
        return sql_fail(call->err, "0A000", "key \"%s\" is salted, so it cannot take part in a transaction",
                        show_key(write->key).text);
    if (table->is.retention_ms != 0) txn_keep_own_timestamp(call->txn->data);
    enum status st = demands_check(&demands, table, &call->txn->data_error);
    if (st == ST_OK && write->kind != SET)
        st = data_check_element(data_largest_value(data), bytes, &call->txn->data_error);
    return model_ok(call, st == ST_DENIED ? ST_TOO_LARGE : st);
}

/* The type is the one that the transaction's last write leaves, or else the stored one. */
static bool check_type(struct model_call *call, const struct key_write *write, struct bytes target)
{
    struct sql_txn *txn = call->txn;
    const struct deferred_target *written = txn_deferred_target(txn->data, DEFERRED_KEYS, target);
    const char *wanted = commands[write->kind].type;
    struct buf encoded = {0};
    struct result type = {0};
    bool ok = true;
    if (written != NULL) {
        type.bytes = bytes_str(commands[written->last->note[0]].type);
    } else {
        ASSERT(!txn_active(txn->side));
        ok = model_ok(call,
                      data_run(txn->side, write->table, KV_TYPE, OP_READ, write->key, &encoded, &txn->data_error));
        struct reader in = reader_of(buf_view(&encoded));
        if (!ok || !result_next(&in, &type) || type.tag != 's')
            type.bytes = bytes_str(wanted); /* the commit will tell */
    }
    if (!bytes_equal(type.bytes, bytes_str(wanted)) && !bytes_equal(type.bytes, BYTES_LIT("none")))
        ok = sql_fail(call->err, "42809", "key \"%s\" holds a %.*s, not a %s", show_key(write->key).text,
                      SHOWN(type.bytes), wanted);
    buf_deinit(&encoded);
    return ok;
}

static void build_op(const struct key_write *write, struct buf *body)
{
    switch (write->kind) {
    case SET: kv_build_set(body, write->key, 0, write->expiry, write->values[0]); break;
    case DEL: kv_build_keys(body, &write->key, 1); break;
    case LPUSH:
    case RPUSH:
        kv_build_key_u8(body, write->key, write->kind == LPUSH ? KV_END_FIRST : KV_END_LAST);
        buf_put_u8(body, false); /* the list need not exist */
        kv_build_keys(body, write->values, 1);
        break;
    case XADD:
        kv_build_xadd(body, write->key, write->trim.mode != KV_TRIM_NONE ? KV_XADD_TRIM_ALL : 0, KV_ID_AUTO,
                      (struct kv_id){0}, &write->trim, write->values, write->value_count / 2);
        break;
    }
}

static bool defer(struct model_call *call, struct key_write *write)
{
    struct buf target = {0}, note = {0};
    if (!model_bytes(call, KEY, &write->key) || !open_table(call, MAY_WRITE, &write->table) ||
        !check_limits(call, write))
        return false;
    buf_put_be32(&target, write->table);
    buf_put_bytes(&target, write->key);
    buf_put_u8(&note, (uint8_t)write->kind);
    build_op(write, &note);
    bool ok = (commands[write->kind].replaces || check_type(call, write, buf_view(&target))) &&
              model_keys_ok(&call->txn->runtime, "cairn.entries", write->table,
                            txn_will_write_key(call->txn->data, write->table, write->key, &call->txn->data_error),
                            call->err) &&
              model_ok(call, txn_defer(call->txn->data, &deferred_keys, buf_view(&target), buf_view(&note),
                                       model_budget(call), &call->txn->data_error));
    buf_deinit(&target);
    buf_deinit(&note);
    return ok;
}

bool model_set_key(struct model_call *call)
{
    struct bytes value;
    struct key_write write = {SET, &value, 1};
    if (!call->args[OPTION].null) {
        __int128 ttl_us = interval_span(interval_of(call->args[OPTION]));
        if (ttl_us <= 0 || ttl_us > INT64_MAX)
            return sql_fail(call->err, "22023", "ttl must be positive, and below 290,000 years");
        write.expiry = (struct kv_when){KV_WHEN_RELATIVE, (int64_t)((ttl_us + 999) / 1000)};
    }
    return model_bytes(call, VALUE, &value) && defer(call, &write);
}

bool model_delete_key(struct model_call *call) { return defer(call, &(struct key_write){DEL}); }

bool model_add_to_list(struct model_call *call)
{
    struct bytes value;
    return model_bytes(call, VALUE, &value) &&
           defer(call, &(struct key_write){model_flag(call, OPTION) ? LPUSH : RPUSH, &value, 1});
}

bool model_add_to_stream(struct model_call *call)
{
    struct key_write write = {XADD};
    struct value max_length = call->args[OPTION];
    size_t field_count = 0;
    if (!max_length.null && max_length.i < 0) return sql_fail(call->err, "22023", "max_length must not be negative");
    if (!max_length.null)
        write.trim = (struct kv_trim){KV_TRIM_MAXLEN, {.ms = (uint64_t)max_length.i}, KV_STREAM_ROWS_MAX};
    if (!model_pairs(call, VALUE, "fields", &write.values, &field_count)) return false;
    for (size_t i = 0; i < field_count; i++) { /* Redis has no null, so such a field is left out */
        if (write.values[2 * i + 1].p == NULL) continue;
        write.values[write.value_count++] = write.values[2 * i];
        write.values[write.value_count++] = write.values[2 * i + 1];
    }
    if (write.value_count == 0)
        return sql_fail(call->err, "22023", "an entry of a stream needs a field that is not null");
    return defer(call, &write);
}

/* ---- reading ---- */

static bool refuse_type(struct model_call *call, struct bytes key, struct bytes type)
{
    return sql_fail(call->err, "42809", "key \"%s\" holds a %.*s, not a string", show_key(key).text, SHOWN(type));
}

static bool read_own_write(struct model_call *call, struct bytes key, const struct deferred_write *write)
{
    enum command_kind kind = write->note[0];
    if (kind == DEL) return give(&call->result, value_null());
    if (kind != SET) return refuse_type(call, key, bytes_str(commands[kind].type));
    struct reader body = reader_of(bytes_of(write->note + 1, write->size - 1));
    reader_lp(&body); /* the key, the flags and the expiry, as kv_build_set has put them */
    reader_u8(&body);
    if (reader_u8(&body) == KV_WHEN_RELATIVE) reader_u64(&body);
    ASSERT(!body.failed);
    return give(&call->result, value_bytes(reader_bytes(&body, reader_left(&body))));
}

/* The result points into `encoded`. */
static bool run_read(struct model_call *call, const struct key_op *op, struct buf *encoded, struct result *out)
{
    struct sql_txn *txn = call->txn;
    buf_clear(encoded);
    if (!model_keys_ok(&txn->runtime, "cairn.get_key", op->table,
                       txn_read_key(txn->data, op, encoded, &txn->data_error), call->err))
        return false;
    struct reader in = reader_of(buf_view(encoded));
    return result_next(&in, out) || sql_fail(call->err, "XX000", "the value of a key can't be decoded");
}

static bool read_stored(struct model_call *call, uint32_t table, struct bytes key)
{
    struct buf encoded = {0};
    struct result result = {0};
    bool ok = run_read(call, &(struct key_op){table, key, KV_GET, key}, &encoded, &result);
    call->result = value_null();
    if (ok && result.tag == 'e') {
        ok = run_read(call, &(struct key_op){table, key, KV_TYPE, key}, &encoded, &result) &&
             refuse_type(call, key, result.bytes);
    } else if (ok && result.tag == 'b') {
        ok = value_check_size(&call->context, result.bytes.n) &&
             give(&call->result, value_copy(call->context.arena, value_bytes(result.bytes)));
    }
    buf_deinit(&encoded);
    return ok;
}

bool model_get_key_bytes(struct model_call *call)
{
    struct sql_txn *txn = call->txn;
    struct bytes key;
    uint32_t table = 0;
    if (!model_bytes(call, KEY, &key) || !open_table(call, MAY_READ, &table)) return false;
    if (key.n > DATA_KEY_MAX) return sql_fail(call->err, "54000", "a key is longer than %u bytes", DATA_KEY_MAX);
    struct buf target = {0};
    buf_put_be32(&target, table);
    buf_put_bytes(&target, key);
    const struct deferred_target *written = txn_deferred_target(txn->data, DEFERRED_KEYS, buf_view(&target));
    buf_deinit(&target);
    return written != NULL ? read_own_write(call, key, written->last) : read_stored(call, table, key);
}

static bool check_text(struct sql_context *context, void *value)
{
    return sql_check_utf8(value_view(*(struct value *)value), context->error) ||
           sql_hint(context->error, "Use cairn.get_key_bytes.");
}

bool model_get_key(struct model_call *call)
{
    return model_get_key_bytes(call) &&
           (call->result.null || heavy_run_if_large(&call->context, call->result.n, check_text, &call->result));
}
