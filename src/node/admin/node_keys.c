/* node_keys.c - GET /api/key: the value of a key over HTTP, at any level of consistency, with its receipt.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/mem.h"
#include "model/kv/kv_build.h"
#include "model/kv/multi/kv_mergeable.h"
#include "model/result.h"
#include "node/admin/node_pages.h"
#include "session/multi/multi.h"

struct key_read {
    struct request request;
    struct http_exchange *exchange;
    struct level asked;
    struct multi *multi;            /* of a multi table that merges, … */
    enum table_conflicts conflicts; /* … and its policy */
};

static void answer_result(const struct key_read *k, struct bytes result, struct receipt got)
{
    struct reader in = reader_of(result);
    struct result v = {0};
    char text[300];
    receipt_show(&got, &k->asked, text, sizeof text);
    http_header(k->exchange, "Cairn-Receipt", text);
    if (!result_next(&in, &v) || v.tag == 'e') {
        snprintf(text, sizeof text, "%.*s", (int)MIN(v.bytes.n, sizeof text - 1), (const char *)v.bytes.p);
        answer_error(k->exchange, 409, text);
    } else if (v.tag != 'b') {
        answer_error(k->exchange, 404, "there is no such key");
    } else {
        http_answer(k->exchange, 200, "application/octet-stream", v.bytes);
    }
}

static void key_answered(struct request *r)
{
    struct key_read *k = CONTAINER_OF(r, struct key_read, request);
    buf_deinit(&r->body);
    if (r->status != ST_OK) answer_error(k->exchange, r->status == ST_DENIED ? 409 : 503, r->err.text);
    else answer_result(k, r->result, r->consistency.got);
    mem_free(k);
}

static void key_merged(void *ctx, const struct multi_answer *a)
{
    struct key_read *k = ctx;
    struct buf result = {0};
    if (a->refused || a->status != ST_OK) {
        answer_error(k->exchange, a->refused ? 409 : 503, a->text);
    } else {
        kv_mergeable_get(a->value, k->conflicts, &result);
        answer_result(k, buf_view(&result), multi_receipt(k->multi, &k->asked, a));
    }
    buf_deinit(&result);
    mem_free(k);
}

static void read_merged(struct shard *s, struct http_exchange *x, const struct catalog_table *t, struct bytes key,
                        struct level asked)
{
    struct multi *m = resp_door_multi(s->resp);
    struct quorum quorum = level_needs(&asked, false, false);
    struct error err = {0};
    enum status st = key.n != 0 ? multi_check(m, t->id, key, &quorum, &err)
                                : error_set(&err, ST_INVALID, "the empty key of a multi table is reserved");
    if (st != ST_OK) {
        answer_error(x, st == ST_INVALID ? 409 : 503, err.text);
        return;
    }
    struct key_read *k = mem_alloc(sizeof *k);
    *k = (struct key_read){
        .exchange = x, .asked = asked, .multi = m, .conflicts = (enum table_conflicts)t->is.conflicts};
    multi_read(m, t->id, key, &quorum, key_merged, k);
}

void key_get(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    char key[KEY_PARAMETER_BYTES], name[KEY_PARAMETER_BYTES], level[KEY_PARAMETER_BYTES];
    const struct catalog_table *t = NULL;
    struct error err = {0};
    bool named = http_query(r->query, "table", name, sizeof name);
    t = named ? gate_table_named(s->gate, bytes_str(name)) : gate_table(s->gate, TABLE_DEFAULT);
    if (!http_query(r->query, "key", key, sizeof key)) {
        answer_error(x, 400, "specify the key: /api/key?key=K, and &table=NAME, &consistency=LEVEL if you like");
        return;
    }
    if (t == NULL) {
        answer_error(x, named ? 404 : 503, named ? "there is no such table" : "this node does not know its tables yet");
        return;
    }
    struct level asked = t->is.consistency;
    if (http_query(r->query, "consistency", level, sizeof level) &&
        level_parse(bytes_str(level), &asked, &err) != ST_OK) {
        answer_error(x, 400, err.text);
        return;
    }
    if (level_given(definition_replication(&t->is), &asked, &err) != ST_OK) {
        answer_error(x, 409, err.text);
        return;
    }
    struct partitioner by = definition_keys_by(&t->is);
    if (by.kind == EVERYWHERE) {
        read_merged(s, x, t, bytes_str(key), asked);
        return;
    }
    if (is_dealt(by)) {
        answer_error(x, 409, "keys of this table lie in several partitions: ask by Redis's protocol");
        return;
    }
    struct key_read *k = mem_zalloc(sizeof *k);
    k->exchange = x;
    k->asked = asked;
    k->request = (struct request){.kind = REQUEST_READ,
                                  .table = t->id,
                                  .opcode = KV_GET,
                                  .op_flags = OP_READ,
                                  .consistency = {.level = asked},
                                  .done = key_answered};
    place_of(by, bytes_str(key), &k->request.at);
    kv_build_key(&k->request.body, bytes_str(key));
    gate_submit(s->gate, &k->request);
}
