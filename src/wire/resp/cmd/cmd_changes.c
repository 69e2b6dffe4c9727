/* cmd_changes.c - CHANGES: what has changed in a table since a time, and what changes from now on.
 * SPDX-License-Identifier: Apache-2.0
 *
 * CHANGES from [PREFIX p | KEY k] [LIMIT n] [BLOCK ms]
 * `from` is a time as this command answers them, or $: from now on. The reply is the time to go on from, and a list of changes: each its
 * time, the key, and what that is now. With BLOCK it comes when there is one, or after ms (0: however long it takes) with an empty list:
 * the time has moved on all the same. */
#include "base/mem.h"
#include "model/kv/kv_changes.h"
#include "router/changes.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/resp_block.h"

#define LIMIT_DEFAULT 100u
#define LIMIT_MAX     10000u
#define BLOCK_MS_MAX  (1LL << 40)

struct follower {
    struct resp_block is;
    struct resp_cmd *cmd;
    struct changes *changes;
    struct env_timer timeout;
    const char *error; /* what it ends with; NULL: its reply */
};

static void finish(struct follower *f)
{
    struct resp_cmd *cmd = f->cmd;
    if (cmd->conn != NULL) cmd->conn->block = NULL;
    if (f->is.asked) cmd->door->stats.blocked--;
    env_timer_stop(&f->timeout);
    changes_free(f->changes);
    mem_free(f);
    resp_cmd_done(cmd);
}

static void put_time(struct buf *out, hlc_t ts)
{
    char text[CHANGES_TIME_MAX];
    resp_put_bulk(out, bytes_of(text, changes_put_time(ts, text)));
}

static void put_error(struct buf *out, const struct error *err)
{
    if (err->status == ST_STALE) resp_put_errorf(out, "GONE %s", err->text);
    else if (err->status == ST_UNSUPPORTED || err->status == ST_NOT_FOUND) resp_put_errorf(out, "ERR %s", err->text);
    else resp_put_status(out, false, err->status, err->text);
}

static void on_changes(void *ctx, struct changes *c)
{
    struct follower *f = ctx;
    struct buf *out = &f->cmd->reply;
    size_t n = changes_count(c);
    if (changes_error(c)->status != ST_OK) {
        put_error(out, changes_error(c));
    } else if (f->error != NULL && n == 0) {
        resp_put_errorf(out, "%s", f->error);
    } else {
        resp_put_array(out, 2);
        put_time(out, changes_upto(c));
        resp_put_array(out, n);
        for (size_t i = 0; i < n; i++) {
            struct change is = changes_at(c, i);
            resp_put_array(out, 3);
            put_time(out, is.ts);
            resp_put_bulk(out, is.key);
            resp_put_bulk_str(out, kv_change_name(is.what));
        }
    }
    finish(f);
}

static void on_end(struct resp_block *is, const char *error)
{
    struct follower *f = CONTAINER_OF(is, struct follower, is);
    f->error = error;
    changes_wait_no_more(f->changes);
}

static void on_timeout(struct env_timer *timer) { on_end(&CONTAINER_OF(timer, struct follower, timeout)->is, NULL); }

static void on_abandon(struct resp_block *is)
{
    struct follower *f = CONTAINER_OF(is, struct follower, is);
    f->cmd->conn = NULL;
    finish(f);
}

/* NULL, or what is wrong. *out_ms: -1 without BLOCK. */
static const char *take_options(const struct bytes *argv, size_t argc, struct changes_options *out, int64_t *out_ms)
{
    bool named = false, limited = false;
    uint64_t limit = LIMIT_DEFAULT;
    *out_ms = -1;
    if (!bytes_equal(argv[1], BYTES_LIT("$")) && (!changes_take_time(argv[1], &out->from) || out->from == 0))
        return "ERR from is a time as CHANGES answers it, milliseconds since 1970, or $";
    for (size_t i = 2; i < argc; i += 2) {
        bool key = bytes_equal_nocase(argv[i], "key");
        if (i + 1 == argc) return "ERR syntax error";
        if (!named && (key || bytes_equal_nocase(argv[i], "prefix"))) {
            out->key = key;
            out->text = argv[i + 1];
            named = true;
        } else if (!limited && bytes_equal_nocase(argv[i], "limit")) {
            if (!bytes_to_u64(argv[i + 1], &limit) || limit == 0 || limit > LIMIT_MAX)
                return "ERR LIMIT is from 1 to 10000";
            limited = true;
        } else if (*out_ms < 0 && bytes_equal_nocase(argv[i], "block")) {
            if (!bytes_to_i64(argv[i + 1], out_ms)) return "ERR timeout is not an integer or out of range";
            if (*out_ms < 0) return "ERR timeout is negative";
        } else {
            return "ERR syntax error";
        }
    }
    out->count_max = limit;
    return NULL;
}

void cmd_changes(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct resp_door *d = c->door;
    struct changes_options options = {.gate = d->gate, .table = c->table, .done = on_changes};
    int64_t ms;
    const char *wrong = take_options(argv, argc, &options, &ms);
    if (wrong != NULL) resp_put_errorf(resp_conn_out(c), "%s", wrong);
    struct resp_cmd *cmd = wrong == NULL ? resp_conn_barrier(c, c->last_command, false) : NULL;
    if (cmd == NULL) return;
    struct follower *f = mem_zalloc(sizeof *f);
    options.ctx = f;
    f->cmd = cmd;
    f->is = (struct resp_block){.asked = ms >= 0, .end = on_end, .abandon = on_abandon};
    f->changes = changes_new(&options);
    env_timer_init(d->loop, &f->timeout, on_timeout);
    if (ms > 0) env_timer_start(&f->timeout, (uint64_t)MIN(ms, BLOCK_MS_MAX) * NS_PER_MS);
    d->stats.blocked += f->is.asked;
    c->block = &f->is;
    changes_next(f->changes, f->is.asked);
}
