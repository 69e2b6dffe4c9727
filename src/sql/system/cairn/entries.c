/* entries.c - cairn.entries(table, pattern): the keys of a key-value table as rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The keys are listed first, and then read in pages. At READ COMMITTED a page is read in a data session of its own, so that it
 * takes no locks and shows the newest values. At higher levels the transaction reads at its snapshot (data/txn/key_reads.h). */
#include "data/access/access.h"
#include "data/txn/key_reads.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "scalar/func/support.h"
#include "scalar/value/jsonb.h"
#include "sql/catalog/txn/branch_names.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/system_internal.h"

#define NAME "cairn.entries"

enum { PAGE_KEYS = 256 };
enum { KEY, TYPE, VALUE, MEMBERS, KEY_BYTES, VALUE_BYTES, COLUMN_COUNT };

struct listing {
    struct arena *arena;
    uint32_t table;
    bool at_snapshot;
    struct bytes *keys;
    size_t key_count, next_key;
    struct value *rows; /* of the current page */
    size_t row_count, next_row;
    struct sql_error *error;
    bool too_large;
};

static void add_key(void *ctx, struct bytes key)
{
    struct listing *listing = ctx;
    listing->too_large = listing->too_large || !arena_check(listing->arena, key.n, listing->error);
    if (listing->too_large) return;
    listing->keys = arena_grow(listing->arena, listing->keys, listing->key_count, sizeof key);
    listing->keys[listing->key_count++] = bytes_of(arena_copy(listing->arena, key.p, key.n), key.n);
}

/* A key-value table belongs to no database, so the caller needs the grant itself, also through a view. */
static bool may_read(struct call *call, struct bytes name)
{
    struct sql_txn *txn = call->context->txn;
    struct access_object table = {ON_TABLE, arena_printf(call->state_arena, "%.*s", (int)name.n, (const char *)name.p)};
    struct error refusal;
    enum status st = data_authorize(txn->data, table, MAY_READ, &refusal);
    return st == ST_OK ||
           sql_fail(call->context->error, st == ST_DENIED ? "42501" : "57P03", "permission denied: %s", refusal.text);
}

static bool is_one_key(struct bytes pattern)
{
    for (size_t i = 0; i < pattern.n; i++)
        if (strchr("*?[\\", pattern.p[i]) != NULL) return false;
    return pattern.n <= DATA_KEY_MAX;
}

/* A listing conflicts with the deletion of any key, and the read of one key only with its own changes. */
static enum status list_at_snapshot(struct sql_txn *txn, struct bytes pattern, struct listing *listing)
{
    if (!is_one_key(pattern))
        return txn_list_keys(txn->data, listing->table, pattern, add_key, listing, &txn->data_error);
    struct buf answer = {0};
    struct result type;
    enum status st = txn_read_key(txn->data, &(struct key_op){listing->table, pattern, KV_TYPE, pattern}, &answer,
                                  &txn->data_error);
    struct reader in = reader_of(buf_view(&answer));
    if (st == ST_OK && result_next(&in, &type) && !bytes_equal(type.bytes, BYTES_LIT("none")))
        add_key(listing, pattern);
    buf_deinit(&answer);
    return st;
}

static bool list_keys(struct call *call, const struct value *args, struct listing *listing)
{
    struct sql_txn *txn = call->context->txn;
    struct bytes name = value_view(args[0]), pattern = call->argument_count > 1 ? value_view(args[1]) : BYTES_LIT("*");
    if (!branch_resolve(&txn->runtime, BRANCH_TABLE, BRANCH_READS, &name, call->context->error) ||
        !may_read(call, name))
        return false;
    *listing = (struct listing){.arena = call->state_arena, .error = call->context->error};
    listing->rows = ARENA_ARRAY(listing->arena, struct value, PAGE_KEYS * COLUMN_COUNT);
    enum status st = data_table(txn->data, name, &listing->table, &txn->data_error);
    if (st == ST_NOT_FOUND)
        return sql_fail(call->context->error, "42P01", "key-value table \"%.*s\" does not exist", SHOWN(name));
    if (!sql_txn_ok(txn, st, listing->error) ||
        !model_listing_moment(txn, NAME, listing->table, &listing->at_snapshot, listing->error))
        return false;
    st = listing->at_snapshot ? list_at_snapshot(txn, pattern, listing)
                              : data_each_key(txn->data, listing->table, pattern, add_key, listing, &txn->data_error);
    return model_keys_ok(&txn->runtime, NAME, listing->table, st, listing->error) && !listing->too_large;
}

static struct value text_or_null(struct value bytes)
{
    struct sql_error ignored;
    return !bytes.null && sql_check_utf8(value_view(bytes), &ignored) ? bytes : value_null();
}

/* A hash as an object, or a set as an array; NULL if some part is not UTF-8. */
static bool members_as_jsonb(struct sql_context *context, struct bytes answer, struct value *out)
{
    struct reader in = reader_of(answer);
    struct result list, key = {0}, member;
    bool valid = result_next(&in, &list) && (list.tag == 'm' || list.tag == 't'), is_hash = valid && list.tag == 'm';
    struct jsonb_writer writer = {0};
    struct jsonb_container container = jsonb_open(&writer, is_hash ? JSON_KIND_OBJECT : JSON_KIND_ARRAY);
    for (uint64_t i = 0; valid && i < list.count; i++) {
        valid = (!is_hash || result_next(&in, &key)) && result_next(&in, &member) &&
                !text_or_null(value_bytes(key.bytes)).null && !text_or_null(value_bytes(member.bytes)).null;
        if (!valid) break;
        jsonb_member(&writer, key.bytes);
        jsonb_put_string(&writer, member.bytes);
    }
    jsonb_close(&writer, container);
    return jsonb_finish(context, true, &writer, out) && (valid || give(out, value_null()));
}

struct page_reader {
    struct sql_context context; /* with the listing's arena */
    struct data_session *data;
    uint32_t table;
    bool at_snapshot;
    struct buf body, answer;
};

static bool run_on_key(struct page_reader *reader, uint16_t opcode, struct bytes key)
{
    struct sql_txn *txn = reader->context.txn;
    buf_clear(&reader->body);
    buf_clear(&reader->answer);
    if (opcode == KV_HGETALL) kv_build_key_u8(&reader->body, key, KV_HASH_FIELDS | KV_HASH_VALUES);
    else kv_build_key(&reader->body, key);
    struct key_op op = {reader->table, key, opcode, buf_view(&reader->body)};
    enum status st = reader->at_snapshot ? txn_read_key(reader->data, &op, &reader->answer, &txn->data_error)
                                         : data_run(reader->data, op.table, opcode, OP_READ, op.body, &reader->answer,
                                                    &txn->data_error);
    return model_keys_ok(&txn->runtime, NAME, op.table, st, reader->context.error) && sql_keep_going(&reader->context);
}

/* data_get gives an empty value for a key that is no string, so such a key is asked for its type. */
static bool read_other_type(struct page_reader *reader, struct value *row)
{
    struct bytes key = value_view(row[KEY_BYTES]);
    if (!run_on_key(reader, KV_TYPE, key)) return false;
    struct reader in = reader_of(buf_view(&reader->answer));
    struct result type;
    if (!result_next(&in, &type) || type.tag != 's' || bytes_equal(type.bytes, BYTES_LIT("string"))) return true;
    bool is_hash = bytes_equal(type.bytes, BYTES_LIT("hash")), is_set = bytes_equal(type.bytes, BYTES_LIT("set"));
    row[TYPE] = value_copy(reader->context.arena, value_bytes(type.bytes));
    row[VALUE] = row[VALUE_BYTES] = value_null();
    if (!is_hash && !is_set) return true;
    return run_on_key(reader, is_hash ? KV_HGETALL : KV_SMEMBERS, key) &&
           members_as_jsonb(&reader->context, buf_view(&reader->answer), &row[MEMBERS]);
}

static bool read_page(struct page_reader *reader, struct listing *listing)
{
    struct sql_txn *txn = reader->context.txn;
    const struct bytes *keys = listing->keys + listing->next_key;
    size_t count = MIN(listing->key_count - listing->next_key, PAGE_KEYS);
    struct data_value values[PAGE_KEYS];
    listing->next_key += count;
    listing->row_count = listing->next_row = 0;
    enum status st = data_get(reader->data, listing->table, keys, count, DATA_NO_LOCK,
                              reader->at_snapshot ? 0 : DATA_LATEST, values, &txn->data_error);
    if (!model_keys_ok(&txn->runtime, NAME, listing->table, st, reader->context.error)) return false;
    for (size_t i = 0; i < count; i++) {
        if (!values[i].found) continue;
        if (!value_check_size(&reader->context, values[i].value.n)) return false;
        struct value *row = listing->rows + listing->row_count++ * COLUMN_COUNT;
        row[KEY_BYTES] = value_bytes(keys[i]);
        row[VALUE_BYTES] = value_copy(listing->arena, value_bytes(values[i].value));
        row[KEY] = text_or_null(row[KEY_BYTES]);
        row[VALUE] = text_or_null(row[VALUE_BYTES]);
        row[TYPE] = value_string("string");
        row[MEMBERS] = value_null();
    }
    for (struct value *row = listing->rows; row < listing->rows + listing->row_count * COLUMN_COUNT;
         row += COLUMN_COUNT)
        if (row[VALUE_BYTES].n == 0 && !read_other_type(reader, row)) return false;
    return sql_keep_going(&reader->context);
}

bool entries_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct sql_txn *txn = call->context->txn;
    if (state->data == NULL) {
        state->data = ARENA_NEW(call->state_arena, struct listing);
        if (!list_keys(call, args, state->data)) return false;
    }
    struct listing *listing = state->data;
    while (listing->next_row == listing->row_count) {
        if (listing->next_key == listing->key_count) return end_of_set(state);
        struct page_reader reader = {.context = *call->context,
                                     .data = listing->at_snapshot ? txn->data : data_session_fork(txn->data),
                                     .table = listing->table,
                                     .at_snapshot = listing->at_snapshot};
        reader.context.arena = listing->arena;
        bool ok = read_page(&reader, listing);
        if (!listing->at_snapshot) data_session_close(reader.data);
        buf_deinit(&reader.body);
        buf_deinit(&reader.answer);
        if (!ok) return false;
    }
    memcpy(row, listing->rows + listing->next_row++ * COLUMN_COUNT, COLUMN_COUNT * sizeof *row);
    return true;
}

const struct function_column entry_columns[] = {
    [KEY] = {"key", TYPE_TEXT},
    [TYPE] = {"type", TYPE_TEXT},
    [VALUE] = {"value", TYPE_TEXT},
    [MEMBERS] = {"members", TYPE_JSONB},
    [KEY_BYTES] = {"key_bytes", TYPE_BYTEA},
    [VALUE_BYTES] = {"value_bytes", TYPE_BYTEA},
    [COLUMN_COUNT] = {0},
};
