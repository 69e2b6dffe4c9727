/* sync.c - REPLCONF and SYNC, as far as `redis-cli --rdb` needs them: all numbered databases as one RDB file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Keys are listed as by SCAN, and read as by DUMP, a few in each transaction. So each key is whole, but the file is not of one
 * moment. It is sent while it is made, between two random marks. After an error the connection closes without the second. */
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "data/shares.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/command_build.h"
#include "wire/resp/dump/dump.h"
#include "wire/resp/dump/rdb_file.h"
#include "wire/resp/resp_branch.h"
#include "wire/resp/resp_program.h"
#include "wire/resp/script/function_store.h"

/* Redis 7.0 refuses a later version. Later releases read their own types of values whatever the header says. */
enum { FILE_VERSION = 10 };
enum { PAGE_KEYS = 128, PART_BYTES = 1 << 20 };
#define READER_POLL_NS (5 * NS_PER_MS)

struct sync {
    struct resp_program program;
    struct resp_cmd *cmd;
    struct {
        uint32_t id, rows;
        uint8_t database;
    } tables[TABLE_DATABASES];
    size_t table_count;
    struct reader keys, keys_after; /* what is left of a page, before and after the current transaction */
    struct buf part;                /* of the file, not yet sent */
    uint64_t checksum;
};

/* Waits until the client has taken most of it. */
static enum status send_part(struct sync *s)
{
    struct resp_program *p = &s->program;
    struct resp_cmd *cmd = s->cmd;
    enum status st = ST_OK;
    for (struct reader in = reader_of(buf_view(&s->part)); st == ST_OK && reader_left(&in) != 0;) {
        if (cmd->conn == NULL || cmd->conn->kill) return error_set(&p->err, ST_CLOSED, "the client has gone");
        if (resp_conn_unsent(cmd->conn) >= p->door->config.output_pause) {
            st = data_sleep(p->session, READER_POLL_NS, &p->err);
            continue;
        }
        struct bytes piece = reader_bytes(&in, MIN(reader_left(&in), PART_BYTES));
        s->checksum = rdb_checksum_after(s->checksum, piece);
        buf_put_bytes(&cmd->conn->out, piece);
        cmd->conn->barrier_bytes = s->part.cap;
        resp_conn_wake(cmd->conn);
    }
    buf_clear_keep(&s->part, (size_t)2 * PART_BYTES);
    return st;
}

static enum status read_deadline(struct resp_program *p, struct bytes key, uint64_t *out_ms)
{
    struct buf body = {0};
    struct reader in;
    struct result deadline;
    buf_put_lp(&body, key);
    buf_put_u8(&body, KV_TTL_AT_MS);
    enum status st = resp_program_op(p, KV_TTL, OP_READ, buf_view(&body), &in);
    *out_ms = st == ST_OK && result_next(&in, &deadline) && deadline.number > 0 ? (uint64_t)deadline.number : 0;
    buf_deinit(&body);
    return st;
}

struct appending {
    struct buf *to;
    struct bytes data;
};

static void append(void *ctx)
{
    struct appending *appending = ctx;
    buf_put_bytes(appending->to, appending->data);
}

/* A lock answers WRONGTYPE. Redis has no such type, so it is left out. */
static enum status put_key(struct sync *s, struct bytes key)
{
    static const char of_lock[] = "-WRONGTYPE";
    struct resp_program *p = &s->program;
    struct buf payload = {0}, error = {0};
    uint64_t deadline_ms = 0;
    enum status st = dump_key(p, key, &payload, &error);
    if (st == ST_OK && error.n != 0 && strncmp((const char *)error.p, of_lock, MIN(error.n, strlen(of_lock))) != 0)
        st = error_set(&p->err, ST_INVALID, "%.*s", (int)error.n - 3, (const char *)error.p + 1);
    if (st == ST_OK && payload.n != 0) st = read_deadline(p, key, &deadline_ms);
    if (st == ST_OK && payload.n != 0) {
        struct appending value = {&s->part, bytes_of(payload.p + 1, payload.n - 1 - RDB_FOOTER_BYTES)};
        rdb_file_put_key(&s->part, payload.p[0], key, deadline_ms);
        st = resp_program_compute(p, payload.n / DUMP_ITEM_BYTES, append, &value);
    }
    buf_deinit(&payload);
    buf_deinit(&error);
    return st == ST_OK ? data_yield(p->session, &p->err) : st;
}

static enum status put_some_keys(struct data_session *session, void *ctx, struct error *err)
{
    struct sync *s = ctx;
    struct bytes keys[PAGE_KEYS];
    struct result key;
    size_t count = 0;
    for (struct reader in = s->keys; count < PAGE_KEYS && result_next(&in, &key);) keys[count++] = key.bytes;
    buf_clear(&s->part);
    s->keys_after = s->keys;
    enum status st = data_run_lock(session, s->program.table, keys, count, &s->program.err);
    for (size_t i = 0; st == ST_OK && i < count && s->part.n < PART_BYTES; i++) {
        st = put_key(s, keys[i]);
        result_skip(&s->keys_after);
    }
    if (st != ST_OK) *err = s->program.err;
    return st;
}

static enum status send_page(struct sync *s, uint64_t *cursor)
{
    struct resp_program *p = &s->program;
    struct buf body = {0};
    struct point at = point_of_slot((uint32_t)(*cursor >> 48) % SLOTS);
    struct result pair, next, list;
    kv_build_scan(&body, *cursor, PAGE_KEYS, KV_NONE, BYTES_LIT("*"));
    enum status st = resp_program_read_partition(p, &(struct command_op){.opcode = KV_SCAN, .body = &body}, &at);
    struct buf page = p->result;
    p->result = (struct buf){0};
    s->keys = reader_of(buf_view(&page));
    if (st == ST_OK && !(result_next(&s->keys, &pair) && result_next(&s->keys, &next) &&
                         bytes_to_u64(next.bytes, cursor) && result_next(&s->keys, &list)))
        st = error_set(&p->err, ST_INVALID, "a partition did not list its keys");
    for (; st == ST_OK && reader_left(&s->keys) != 0; s->keys = s->keys_after) {
        st = txn_run(p->session, TXN_READ_COMMITTED, put_some_keys, s, &p->err);
        if (st == ST_OK) st = send_part(s);
    }
    buf_deinit(&page);
    buf_deinit(&body);
    return st;
}

static enum status send_table(struct sync *s, size_t index)
{
    struct resp_program *p = &s->program;
    uint64_t cursor = 0;
    p->table = s->tables[index].id;
    rdb_file_put_database(&s->part, s->tables[index].database);
    enum status st = send_part(s);
    for (bool has_more = true; st == ST_OK && has_more; has_more = cursor != 0) st = send_page(s, &cursor);
    const struct catalog_table *table = gate_table(p->door->gate, p->table);
    if (st == ST_OK && (table == NULL || table->rows != s->tables[index].rows))
        return error_set(&p->err, ST_STALE, "a table was dropped or repartitioned");
    return st;
}

static enum status put_functions(struct data_session *session, void *ctx, struct error *err)
{
    struct sync *s = ctx;
    struct function_store store;
    buf_clear(&s->part);
    rdb_file_put_header(&s->part, FILE_VERSION);
    enum status st = function_store_open(&store, &s->program, FUNCTIONS_READ);
    if (st == ST_OK) st = function_put_libraries(&store, &s->part);
    function_store_close(&store);
    if (st != ST_OK) *err = s->program.err;
    return st;
}

static enum status send_file(struct sync *s)
{
    char mark[RDB_MARK_BYTES + 1] = "";
    for (size_t i = 0; i < RDB_MARK_BYTES; i++) mark[i] = (char)('a' + env_random_u64(s->program.door->env) % 26);
    buf_printf(&s->part, "$EOF:%s\r\n", mark);
    enum status st = send_part(s);
    s->checksum = 0;
    if (st == ST_OK) st = txn_run(s->program.session, TXN_READ_COMMITTED, put_functions, s, &s->program.err);
    for (size_t i = 0; st == ST_OK && i < s->table_count; i++) st = send_table(s, i);
    if (st != ST_OK) return st;
    rdb_file_put_end(&s->part);
    buf_put_u64(&s->part, rdb_checksum_after(s->checksum, buf_view(&s->part)));
    buf_put(&s->part, mark, RDB_MARK_BYTES);
    return send_part(s);
}

static void run_sync(void *ctx)
{
    struct sync *s = ctx;
    share_enter(data_of(s->program.session), s->program.principal);
    if (send_file(s) != ST_OK) diag(DIAG_WARN, "resp.sync_failed error=\"%s\"", s->program.err.text);
    resp_program_deinit(&s->program);
    if (s->cmd->conn != NULL) s->cmd->conn->hang_up = true;
    resp_cmd_done(s->cmd);
    buf_deinit(&s->part);
    mem_free(s);
}

/* False: the error is written. */
static bool choose_tables(struct resp_conn *c, struct sync *s)
{
    const struct catalog_table *table;
    for (size_t i = 0;
         s->table_count < TABLE_DATABASES && (table = gate_each_table(c->door->gate, c->door->project, &i)) != NULL;) {
        if (table->is.database == TABLE_NO_DATABASE || !resp_table_is_in_branch(table, c->branch)) continue;
        if (c->door->config.data == NULL || place_ordered(table->is.by) ||
            !data_has_transactions(c->door->config.data, table->id)) {
            resp_put_errorf(resp_conn_out(c), "ERR SYNC cannot read table '%s': it needs SCAN and transactions",
                            table->is.name);
            return false;
        }
        s->tables[s->table_count].id = table->id;
        s->tables[s->table_count].rows = table->rows;
        s->tables[s->table_count++].database = table->is.database;
    }
    return true;
}

void cmd_sync(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (!c->takes_end_mark || !c->wants_only_rdb) {
        resp_put_errorf(resp_conn_out(c), "ERR Redis cannot be a replica of Cairn: SYNC serves only redis-cli --rdb");
        return;
    }
    struct sync *s = mem_zalloc(sizeof *s);
    if (choose_tables(c, s)) s->cmd = resp_conn_barrier(c, command_find(BYTES_LIT("sync")), false);
    if (s->cmd == NULL) {
        mem_free(s);
        return;
    }
    resp_program_init(&s->program, c);
    data_spawn(c->door->config.data, run_sync, s);
}

void cmd_replconf(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    for (size_t i = 1; i < argc; i += 2) {
        if (i + 1 == argc) {
            resp_put_errorf(resp_conn_out(c), ERROR_SYNTAX);
            return;
        }
        if (command_word(argv[i], "capa")) {
            c->takes_end_mark |= command_word(argv[i + 1], "eof");
        } else if (command_word(argv[i], "rdb-only")) {
            c->wants_only_rdb = command_word(argv[i + 1], "1");
        } else {
            resp_put_errorf(resp_conn_out(c), "ERR Unrecognized REPLCONF option: %.*s", (int)MIN(argv[i].n, 64),
                            (const char *)argv[i].p);
            return;
        }
    }
    resp_put_ok(resp_conn_out(c));
}
