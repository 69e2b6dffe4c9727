/* node_locks.c - GET /api/locks: the locks that transactions hold or wait for, in the whole cluster.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/mem.h"
#include "data/access/key_privacy.h"
#include "data/data.h"
#include "node/admin/node_login.h"
#include "node/admin/node_pages.h"
#include "sql/session/blocking.h"

#define TIMEOUT_NS (5 * NS_PER_S)

struct lock_page {
    struct shard *shard;
    struct http_exchange *exchange;
    struct json json;
    bool shows_values;
    struct map sessions; /* transaction → process id */
};

/* As text, because a JSON reader may round a 64-bit number. */
static void put_transaction(struct json *j, const char *name, uint64_t id)
{
    char text[20];
    snprintf(text, sizeof text, "%016llx", (unsigned long long)id);
    json_put_text(j, name, id != 0 ? text : NULL);
}

static void put_lock(void *ctx, const struct data_lock_info *lock)
{
    static const char *const modes[] = {"none", "key share", "share", "update", "exclusive"};
    struct lock_page *page = ctx;
    struct json *j = &page->json;
    const struct catalog_table *table = gate_table(page->shard->gate, lock->table);
    json_begin_object(j, NULL);
    put_transaction(j, "transaction", lock->transaction);
    json_put_u64(j, "node", lock->node_id);
    json_put_u64(j, "age_ms", lock->age_ms);
    json_put_text(j, "table", table != NULL ? table->is.name : NULL);
    bool hidden = !page->shows_values && access_keys_hold_values(table);
    json_put_bytes(j, "key", hidden ? BYTES_LIT(ACCESS_HIDDEN_KEY) : lock->key);
    if (lock->is_range) json_put_bytes(j, "range_end", hidden ? BYTES_LIT(ACCESS_HIDDEN_KEY) : lock->range_hi);
    json_put_text(j, "mode", modes[lock->mode]);
    json_put_bool(j, "granted", lock->granted);
    put_transaction(j, "blocked_by", lock->blocked_by);
    uintptr_t session = lock->transaction != 0 ? (uintptr_t)map_get(&page->sessions, lock->transaction) : 0;
    if (session != 0) json_put_u64(j, "session", session);
    else json_put_null(j, "session");
    json_end_object(j);
}

static void list_locks(void *ctx)
{
    struct lock_page *page = ctx;
    struct data *data = http_data(page->exchange);
    struct sql_engine *sql = data_servers(data)->sql;
    struct data_session *session = data_session_open(data, PRINCIPAL_NODE);
    struct buf body = {0};
    struct error err = {0};
    page->json.out = &body;
    if (sql != NULL) blocking_find_sessions(sql, &page->sessions);
    data_set_deadline(session, TIMEOUT_NS);
    json_begin_object(&page->json, NULL);
    json_begin_array(&page->json, "locks");
    enum status st = data_each_lock(session, put_lock, page, &err);
    json_end_array(&page->json);
    json_end_object(&page->json);
    data_session_close(session);
    if (st == ST_OK) http_answer(page->exchange, 200, JSON_TYPE, buf_view(&body));
    else answer_error(page->exchange, 503, err.text);
    buf_deinit(&body);
    map_deinit(&page->sessions);
    mem_free(page);
}

void locks_get(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct lock_page page = {
        .shard = s, .exchange = x, .shows_values = access_sees_values(node_http_access(x), r->principal)};
    data_spawn(s->data, list_locks, mem_copy(&page, sizeof page));
}
