/* resp_multi_scan.c - SCAN, KEYS and DBSIZE of a multi table: one page of router/multi_scan.h, or all of them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "router/multi/multi_scan.h"
#include "wire/resp/resp_cursor.h"
#include "wire/resp/resp_memory.h"
#include "wire/resp/spread/resp_multi.h"

struct listing {
    struct resp_cmd *cmd;
    uint16_t opcode;
    struct buf body; /* of the op that it would be in another table; has the pattern */
    struct multi_scan scan;
    struct buf keys; /* as they are replied */
    uint64_t count;
    uint64_t began; /* SCAN: the position that was asked for */
};

static void end(struct listing *l)
{
    if (l->cmd != NULL) resp_cmd_done(l->cmd);
    buf_deinit(&l->body);
    buf_deinit(&l->keys);
    mem_free(l);
}

static void next_page(struct listing *l)
{
    struct error err;
    enum status st = multi_scan(l->cmd->door->gate, l->cmd->door->multi, &l->scan, &err);
    if (st == ST_OK) return;
    resp_put_status(&l->cmd->reply, false, st, err.text);
    end(l);
}

static void put_reply(const struct listing *l, struct buf *out)
{
    char cursor[24];
    if (l->opcode == KV_DBSIZE) {
        resp_put_int(out, (int64_t)l->count);
        return;
    }
    if (l->opcode == KV_SCAN) {
        snprintf(cursor, sizeof cursor, "%" PRIu64, cursor_of(l->began, l->scan.cursor));
        resp_put_array(out, 2);
        resp_put_bulk_str(out, cursor);
    }
    resp_put_array(out, l->count);
    buf_put_bytes(out, buf_view(&l->keys));
}

static void on_page(void *ctx, const struct multi_listing *page)
{
    struct listing *l = ctx;
    struct buf *out = &l->cmd->reply;
    size_t reply_max = l->cmd->door->config.reply_max;
    if (page->started_over) {
        buf_clear(&l->keys);
        l->count = l->began = 0;
    }
    for (struct reader r = reader_of(buf_view(&page->keys)); reader_left(&r) != 0; l->count++) {
        struct bytes key = reader_lp(&r);
        if (l->opcode != KV_DBSIZE) resp_put_bulk(&l->keys, key);
    }
    l->scan.cursor = page->cursor;
    if (!resp_memory_gather(l->cmd, l->opcode != KV_DBSIZE ? page->keys.n : 0)) {
        /* nobody is left to tell */
    } else if (page->err.status != ST_OK) {
        resp_put_status(out, false, page->err.status, page->err.text);
    } else if (l->keys.n > reply_max) {
        resp_put_errorf(out, "ERR the reply would be larger than %zu bytes: use SCAN", reply_max);
    } else if (l->opcode == KV_SCAN || page->cursor == 0) {
        put_reply(l, out);
    } else {
        next_page(l);
        return;
    }
    end(l);
}

/* False: the error is written. */
static bool parse(struct listing *l, struct resp_conn *c, const struct command *command, const struct bytes *argv,
                  size_t argc)
{
    struct buf error = {0};
    struct command_op op = resp_conn_op(c, &l->body, &error);
    bool good = command->build(argv, argc, &op) == ST_OK;
    struct reader r = reader_of(buf_view(&l->body));
    l->opcode = op.opcode;
    if (good && op.opcode == KV_SCAN) {
        l->scan.cursor = l->began = reader_u64(&r);
        l->scan.count = reader_u64(&r);
        for (size_t i = 2; i + 1 < argc; i += 2)
            if (bytes_equal_nocase(argv[i], "type")) l->scan.conflicts = bytes_equal_nocase(argv[i + 1], "conflict");
        good = reader_u8(&r) == 0 || l->scan.conflicts;
        if (!good) buf_printf(&error, "ERR not executed: SCAN of a multi table takes no TYPE but conflict");
    }
    l->scan.pattern = op.opcode == KV_DBSIZE ? BYTES_LIT("*") : reader_bytes(&r, reader_left(&r));
    if (!good) resp_put_error(resp_conn_out(c), buf_view(&error));
    buf_deinit(&error);
    return good;
}

bool resp_multi_scan(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    if (!(command->flags & COMMAND_LISTS_KEYS)) return false;
    const struct level level = resp_level(c);
    struct listing *l = mem_zalloc(sizeof *l);
    /* A page does not tell of deleted keys, so a listing can't settle a deletion: to promise anything it asks every replica. */
    const struct quorum quorum = level_needs(&level, false, true);
    if (c->session.replication == REPLICATION_MULTI) resp_level_merged(c, false, 0, quorum_settles(&quorum));
    l->scan = (struct multi_scan){
        .table = c->table, .quorum = quorum, .count = MULTI_SCAN_KEYS, .done = on_page, .ctx = l};
    if (parse(l, c, command, argv, argc)) l->cmd = resp_conn_barrier(c, command, false);
    if (l->cmd != NULL) next_page(l);
    else end(l);
    return true;
}
