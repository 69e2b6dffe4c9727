/* rows.c - a client, and its access to the table of files.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/rows.h"

#include "base/hex.h"
#include "blob/digest.h"
#include "blob/service_internal.h"
#include "data/clock.h"
#include "data/txn/first_read.h"
#include "data/txn/snapshot.h"
#include "model/catalog/catalog.h"
#include "router/admin/table_change.h"

void blob_client_open(struct blob_client *c, struct blob_service *service, struct principal principal)
{
    *c = (struct blob_client){.service = service, .session = data_session_open(service->options.data, principal)};
}

void blob_client_fork(struct blob_client *c, struct blob_service *service, const struct data_session *session)
{
    *c = (struct blob_client){.service = service, .session = data_session_fork(session)};
}

void blob_client_join(struct blob_client *c, struct blob_service *service, struct data_session *session)
{
    ASSERT(txn_active(session));
    *c = (struct blob_client){.service = service, .session = session, .read_flags = DATA_LATEST | DATA_VALIDATE};
}

void blob_client_close(struct blob_client *c) { data_session_close(c->session); }

uint64_t blob_wall_ms(const struct blob_client *c) { return data_wall_ms(c->service->options.data); }
void blob_random(const struct blob_client *c, void *out, size_t size) { env_random(c->service->env, out, size); }

void blob_compute(struct blob_client *c, size_t bytes, void (*work)(void *arg), void *arg)
{
    service_compute(c->service->shared, bytes, work, arg);
}

static enum status find_table(struct blob_client *c)
{
    if (c->has_table) return ST_OK;
    enum status st = data_internal_table(c->session, BLOB_TABLE, &c->table, &c->err);
    c->has_table = st == ST_OK;
    return st;
}

struct transaction {
    struct blob_client *client;
    enum status (*body)(struct blob_client *c, void *ctx);
    void *ctx;
    bool may_restart;
};

static enum status run_body(struct data_session *session, void *ctx, struct error *err)
{
    struct transaction *t = ctx;
    if (t->may_restart) {
        txn_reads_only(session, t->client->table);
        txn_allow_restart(session, t->client->table);
        t->may_restart = false;
    }
    return t->body(t->client, t->ctx);
}

enum status blob_transact(struct blob_client *c, enum blob_mode mode,
                          enum status (*body)(struct blob_client *c, void *ctx), void *ctx)
{
    static const enum txn_isolation isolations[] = {
        [BLOB_LATEST] = TXN_READ_COMMITTED, [BLOB_SNAPSHOT] = TXN_SERIALIZABLE, [BLOB_READING] = TXN_REPEATABLE_READ};
    struct transaction t = {c, body, ctx, mode == BLOB_READING};
    enum status st = find_table(c);
    if (st != ST_OK) return st;
    if (txn_active(c->session)) { /* that of blob_client_join, or a read-only one at a snapshot */
        ASSERT((mode == BLOB_LATEST) == (c->read_flags != 0));
        return body(c, ctx);
    }
    c->read_flags = mode == BLOB_LATEST ? DATA_LATEST | DATA_VALIDATE : 0;
    st = txn_run(c->session, isolations[mode], run_body, &t, &c->err);
    c->read_flags = 0;
    return st;
}

static void count_span(void *count, struct data_range span, uint64_t leader_node) { ++*(size_t *)count; }

/* Under a tentative snapshot, one partition could show a row that was written after another that a second one does not show. */
enum status blob_require_one_moment(struct blob_client *c, struct data_range read)
{
    size_t spans = 0;
    if (txn_snapshot_is_tentative(c->session) && bytes_compare(read.lo, read.hi) < 0)
        data_spans(data_of(c->session), c->table, read, count_span, &spans);
    return spans > 1 ? txn_restart(c->session, &c->err) : ST_OK;
}

enum status blob_get_many(struct blob_client *c, const struct bytes *keys, size_t count, enum data_lock lock,
                          struct data_value *out)
{
    enum status st = find_table(c);
    if (st != ST_OK || count == 0) return st;
    return data_get(c->session, c->table, keys, count, lock, txn_active(c->session) ? c->read_flags : DATA_LATEST, out,
                    &c->err);
}

enum status blob_get(struct blob_client *c, struct bytes key, enum data_lock lock, struct data_value *out)
{
    return blob_get_many(c, &key, 1, lock, out);
}

enum status blob_put(struct blob_client *c, struct bytes key, struct bytes value)
{
    enum status st = find_table(c);
    return st == ST_OK ? data_put(c->session, c->table, key, value, &c->err) : st;
}

enum status blob_delete(struct blob_client *c, struct bytes key)
{
    enum status st = find_table(c);
    return st == ST_OK ? data_delete(c->session, c->table, key, &c->err) : st;
}

enum status blob_scan(struct blob_client *c, struct blob_scan *scan)
{
    enum status st = find_table(c);
    scan->count = 0;
    if (st != ST_OK || bytes_compare(scan->range.lo, scan->range.hi) >= 0) return st;
    unsigned flags = (txn_active(c->session) ? c->read_flags : DATA_LATEST) | (scan->keys_only ? DATA_KEYS_ONLY : 0);
    struct data_cursor *cursor = data_scan(c->session, c->table, scan->range, flags, scan->max);
    for (bool stop = false; st == ST_OK && !stop;) {
        const struct data_row *rows = NULL;
        size_t count = 0;
        st = data_next(cursor, &rows, &count, &c->err);
        stop = count == 0;
        for (size_t i = 0; st == ST_OK && !stop && i < count; i++) {
            if (scan->each != NULL) st = scan->each(c, scan->ctx, &rows[i], &stop);
            stop = ++scan->count == scan->max || stop;
        }
        if (st == ST_OK && !stop) st = data_yield(c->session, &c->err);
    }
    data_cursor_close(cursor);
    return st;
}

struct data_range blob_prefix_range(struct bytes prefix, struct buf *end)
{
    ASSERT(prefix.n > 0 && prefix.p[0] != 0xff);
    buf_clear(end);
    buf_put_bytes(end, prefix);
    while (end->p[end->n - 1] == 0xff) end->n--;
    end->p[end->n - 1]++;
    return (struct data_range){prefix, buf_view(end)};
}

struct alteration {
    struct table_change change;
    struct fiber *fiber;
    bool done;
};

static void on_altered(struct table_change *change)
{
    struct alteration *a = CONTAINER_OF(change, struct alteration, change);
    a->done = true;
    fiber_wake(a->fiber);
}

enum status blob_survive_losses(struct blob_client *c, size_t nodes)
{
    struct gate *gate = data_gate(c->service->options.data);
    uint8_t wanted = (uint8_t)MIN(2 * nodes + 1, TABLE_REPLICAS_MAX);
    enum status st = find_table(c);
    if (st != ST_OK) return st;
    const struct catalog_table *table = gate_table(gate, c->table), *usual = gate_table(gate, TABLE_DEFAULT);
    if ((table->is.replicas != 0 ? table : usual)->is.replicas >= wanted) return ST_OK;
    struct alteration a = {.change = {.verb = TABLE_ALTER,
                                      .definition = table->is,
                                      .given = 1u << TABLE_OPTION_REPLICAS,
                                      .if_epoch = table->epoch,
                                      .done = on_altered},
                           .fiber = fiber_current()};
    a.change.definition.replicas = wanted;
    table_change_submit(gate, &a.change);
    while (!a.done) fiber_suspend();
    if (a.change.status == ST_OK) return ST_OK;
    return error_set(&c->err, ST_UNAVAILABLE, "the table of files could not be given %u replicas: %s", wanted,
                     a.change.err.text);
}

enum status blob_corrupt(struct blob_client *c, struct bytes key)
{
    char hex[129];
    hex_format(bytes_of(key.p, MIN(key.n, 64)), hex);
    return error_set(&c->err, ST_CORRUPT, "the row %s of the table of files can't be decoded", hex);
}
