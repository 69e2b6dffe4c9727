/* console_keys.c - lists the keys of a table for the console, and reads the beginning of a value. Bytes travel in hex.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hex.h"
#include "blob/digest.h"
#include "data/bulk/transfer.h"
#include "model/result.h"
#include "model/txn/txn_transfer.h"
#include "node/console/console_internal.h"
#include "wire/resp/command.h"

#define TIMEOUT_NS (8 * NS_PER_S)
enum {
    KEYS_WANTED = 100,
    PAGES_MAX = 200, /* of one search; the user can ask for more */
    PAGE_BYTES = 4 << 10,
    SEARCH_PAGE_BYTES = 64 << 10,
    STRING_BYTES_MAX = 16 << 10,
    WORDS_MAX = 5,
};

void console_put_hex(struct json *j, const char *name, struct bytes data)
{
    struct buf text = {0};
    hex_format(data, (char *)buf_extend(&text, 2 * data.n + 1));
    json_put_text(j, name, (const char *)text.p);
    buf_deinit(&text);
}

static enum status take_hex(struct console_request *r, const char *name, struct buf *out)
{
    struct bytes text = bytes_str(console_field(r, name));
    if (text.n / 2 <= 3 * DATA_KEY_MAX && hex_parse(text, buf_extend(out, text.n / 2), text.n / 2)) return ST_OK;
    return error_set(&r->err, ST_INVALID, "'%s' must be a key in hex", name);
}

static enum status open_table(struct console_request *r, struct catalog_table *out)
{
    const char *name = console_field(r, "table");
    enum status st = access_check(data_access(r->data), r->principal, (struct access_object){ON_TABLE, name}, MAY_READ,
                                  &r->err);
    if (st != ST_OK) return st;
    const struct catalog_table *table = gate_table_named(r->shard->gate, data_project(r->data), bytes_str(name));
    if (table == NULL) return error_set(&r->err, ST_NOT_FOUND, "there is no such table");
    if (is_dealt(table->is.by))
        return error_set(&r->err, ST_UNSUPPORTED,
                         "the console does not browse multi-master, round-robin or salted tables");
    *out = *table;
    return ST_OK;
}

/* ---- keys ---- */

struct key_search {
    struct data_export request;
    struct buf prefix, position;
    bool ordered;
    size_t found;
};

/* Clears the position at the end. */
static void put_keys(struct json *j, struct key_search *search, struct bytes page)
{
    struct reader in = reader_of(page);
    struct export_position next;
    struct key_record record;
    struct bytes prefix = buf_view(&search->prefix);
    buf_clear(&search->position);
    if (export_position_get(&in, &next) && point_compare(&next.at, &search->request.until) < 0)
        export_position_put(&next, &search->position);
    while (key_record_get(&in, &record)) {
        if (!bytes_equal(bytes_of(record.key.p, MIN(record.key.n, prefix.n)), prefix)) {
            if (search->ordered) buf_clear(&search->position);
            continue;
        }
        json_begin_object(j, NULL);
        console_put_hex(j, "key", record.key);
        json_put_text(j, "type", key_record_type(&record));
        json_end_object(j);
        search->found++;
    }
}

static enum status search_keys(struct console_request *r, struct key_search *search)
{
    struct data_session *session = data_session_open(r->data, r->principal);
    struct buf page = {0};
    enum status st = ST_OK;
    data_set_deadline(session, TIMEOUT_NS);
    json_begin_array(&r->answer, "keys");
    for (size_t pages = 0; st == ST_OK && search->position.n != 0 && search->found < KEYS_WANTED && pages < PAGES_MAX;
         pages++) {
        buf_clear(&page);
        search->request.position = buf_view(&search->position);
        search->request.bytes_max = pages > 2 && search->found < pages ? SEARCH_PAGE_BYTES : PAGE_BYTES;
        st = data_export(session, &search->request, &page, &r->err);
        if (st == ST_OK) put_keys(&r->answer, search, buf_view(&page));
    }
    json_end_array(&r->answer);
    if (search->position.n != 0) console_put_hex(&r->answer, "next", buf_view(&search->position));
    data_session_close(session);
    buf_deinit(&page);
    return st;
}

enum status console_keys(struct console_request *r)
{
    struct catalog_table table;
    struct export_position first = {0};
    enum status st = open_table(r, &table);
    if (st != ST_OK) return st;
    struct key_search search = {{table.id, table.rows, .keys_only = true}, .ordered = place_ordered(table.is.by)};
    place_all(table.is.by, &first.at, &search.request.until);
    st = take_hex(r, "prefix", &search.prefix);
    if (st == ST_OK) st = take_hex(r, "from", &search.position);
    if (search.position.n == 0 && search.ordered)
        export_position_put_key(table.is.by, buf_view(&search.prefix), &search.position);
    if (search.position.n == 0) export_position_put(&first, &search.position);
    if (st == ST_OK) st = search_keys(r, &search);
    buf_deinit(&search.prefix);
    buf_deinit(&search.position);
    return st;
}

/* ---- values ---- */

/* Redis commands without their key. */
static const struct {
    const char *type, *length[WORDS_MAX], *content[WORDS_MAX];
} readers[] = {
    {"string", {"strlen"}, {"getrange", "0", "16383"}},
    {"hash", {"hlen"}, {"hscan", "0", "count", "100"}},
    {"set", {"scard"}, {"sscan", "0", "count", "100"}},
    {"list", {"llen"}, {"lrange", "0", "99"}},
    {"zset", {"zcard"}, {"zrange", "0", "99", "withscores"}},
    {"stream", {"xlen"}, {"xrange", "-", "+", "count", "100"}},
};

struct value_read {
    struct console_request *console;
    struct catalog_table table;
    struct buf key, result;
    struct request request;
    struct fiber *waiting;
};

static void on_read(struct request *request)
{
    struct value_read *read = CONTAINER_OF(request, struct value_read, request);
    if (request->status == ST_OK) buf_put_bytes(&read->result, request->result);
    fiber_wake(read->waiting);
    read->waiting = NULL;
}

/* *out is the beginning of read->result. */
static enum status run_command(struct value_read *read, const char *const words[WORDS_MAX], struct result *out)
{
    struct bytes argv[WORDS_MAX + 1] = {bytes_str(words[0]), buf_view(&read->key)};
    struct error *err = &read->console->err;
    size_t argc = 2;
    for (; argc <= WORDS_MAX && words[argc - 1] != NULL; argc++) argv[argc] = bytes_str(words[argc - 1]);
    buf_clear(&read->result);
    read->request = (struct request){
        .kind = REQUEST_READ, .table = read->table.id, .timeout_ns = TIMEOUT_NS, .done = on_read};
    struct command_op op = {.by = read->table.is.by, .body = &read->request.body, .error = &read->result};
    enum status st = command_find(argv[0])->build(argv, argc, &op);
    if (st == ST_OK) {
        read->request.opcode = op.opcode;
        read->request.op_flags = OP_READ;
        place_of(read->table.is.by, buf_view(&read->key), &read->request.at);
        read->waiting = fiber_current();
        gate_submit(read->console->shard->gate, &read->request);
        while (read->waiting != NULL) fiber_suspend();
        st = read->request.status;
    }
    buf_deinit(&read->request.body);
    struct reader in = reader_of(buf_view(&read->result));
    if (st != ST_OK) return error_set(err, st, "the key can't be read: %s", read->request.err.text);
    if (result_next(&in, out) && out->tag != 'e') return ST_OK;
    return error_set(err, ST_UNAVAILABLE, "the key has just changed its type");
}

/* Results nest at most RESULT_DEPTH_MAX deep. */
static void put_result(struct json *j, const char *name, struct reader *in)
{
    struct result value = {0};
    if (!result_next(in, &value)) return;
    if (strchr("atmpk", value.tag) != NULL) {
        json_begin_array(j, name);
        for (uint64_t i = result_inner(&value); i != 0; i--) put_result(j, NULL, in);
        json_end_array(j);
    } else {
        console_put_hex(j, name, bytes_of(value.bytes.p, MIN(value.bytes.n, (size_t)STRING_BYTES_MAX)));
    }
}

static enum status put_value(struct value_read *read)
{
    static const char *const ttl[WORDS_MAX] = {"pttl"}, *const type[WORDS_MAX] = {"type"};
    struct json *j = &read->console->answer;
    struct result result;
    size_t i = 0;
    enum status st = run_command(read, ttl, &result);
    if (st != ST_OK) return st;
    json_put_i64(j, "ttl_ms", result.number);
    if ((st = run_command(read, type, &result)) != ST_OK) return st;
    json_put_bytes(j, "type", result.bytes);
    while (i < ARRAY_COUNT(readers) && !bytes_equal(result.bytes, bytes_str(readers[i].type))) i++;
    if (i == ARRAY_COUNT(readers) || (st = run_command(read, readers[i].length, &result)) != ST_OK) return st;
    json_put_i64(j, "length", result.number);
    if ((st = run_command(read, readers[i].content, &result)) != ST_OK) return st;
    struct reader in = reader_of(buf_view(&read->result));
    put_result(j, "content", &in);
    return ST_OK;
}

enum status console_value(struct console_request *r)
{
    struct value_read read = {r};
    enum status st = open_table(r, &read.table);
    if (st == ST_OK) st = take_hex(r, "key", &read.key);
    if (st == ST_OK && read.key.n > DATA_KEY_MAX) st = error_set(&r->err, ST_INVALID, "the key is too long");
    if (st == ST_OK) st = put_value(&read);
    buf_deinit(&read.key);
    buf_deinit(&read.result);
    return st;
}
