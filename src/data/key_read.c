/* key_read.c - reads one string key of any kind of table, at any level, by callback.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/key_read.h"

#include "base/mem.h"
#include "data/data_internal.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "model/kv/multi/kv_mergeable.h"
#include "model/result.h"
#include "router/multi/multi.h"

struct key_read {
    struct request request;
    struct level level;
    struct multi *multi;
    enum table_conflicts conflicts;
    void (*done)(void *ctx, const struct data_key_answer *answer);
    void *ctx;
};

void data_use_multi(struct data *d, struct multi *multi) { d->shard->multi = multi; }

static void finish_with_result(struct key_read *read, struct bytes result, struct receipt receipt)
{
    struct data_key_answer answer = {.receipt = receipt, .has_receipt = true};
    struct reader in = reader_of(result);
    struct result value = {0};
    if (!result_next(&in, &value) || value.tag == 'e')
        error_set(&answer.err, ST_DENIED, "%.*s", (int)MIN(value.bytes.n, 299), (const char *)value.bytes.p);
    answer.found = value.tag == 'b';
    answer.value = value.bytes;
    read->done(read->ctx, &answer);
    mem_free(read);
}

static void finish_with_error(struct key_read *read, enum status st, const char *text)
{
    struct data_key_answer answer = {0};
    error_set(&answer.err, st, "%s", text);
    read->done(read->ctx, &answer);
    mem_free(read);
}

static void on_partition_answer(struct request *r)
{
    struct key_read *read = CONTAINER_OF(r, struct key_read, request);
    buf_deinit(&r->body);
    if (r->status == ST_OK) finish_with_result(read, r->result, r->consistency.got);
    else finish_with_error(read, r->status, r->err.text);
}

static void on_replicas_answer(void *ctx, const struct multi_answer *answer)
{
    struct key_read *read = ctx;
    if (answer->refused || answer->status != ST_OK) {
        finish_with_error(read, answer->refused ? ST_DENIED : ST_UNAVAILABLE, answer->text);
        return;
    }
    struct buf result = {0};
    kv_mergeable_get(answer->value, read->conflicts, &result);
    finish_with_result(read, buf_view(&result), multi_receipt(read->multi, &read->level, answer));
    buf_deinit(&result);
}

static enum status read_replicas(uint32_t table, struct bytes key, const struct key_read *read, struct error *err)
{
    struct quorum quorum = level_needs(&read->level, false, false);
    if (key.n == 0) return error_set(err, ST_INVALID, "the empty key of a multi table is reserved");
    enum status st = multi_check(read->multi, table, key, &quorum, err);
    if (st == ST_OK) multi_read(read->multi, table, key, &quorum, on_replicas_answer, mem_copy(read, sizeof *read));
    return st;
}

enum status data_read_key(struct data *d, uint32_t table, struct bytes key, struct level level,
                          void (*done)(void *ctx, const struct data_key_answer *answer), void *ctx, struct error *err)
{
    const struct catalog_table *t = gate_table(d->gate, table);
    if (t == NULL) return error_set(err, ST_UNAVAILABLE, "this node does not know the table yet");
    if (level_given(definition_replication(&t->is), &level, err) != ST_OK) return err->status = ST_INVALID;
    struct partitioner by = definition_keys_by(&t->is);
    struct key_read read = {.level = level,
                            .multi = d->shard->multi,
                            .conflicts = (enum table_conflicts)t->is.conflicts,
                            .done = done,
                            .ctx = ctx};
    if (by.kind == EVERYWHERE) return read_replicas(table, key, &read, err);
    if (is_dealt(by))
        return error_set(err, ST_INVALID, "keys of this table lie in several partitions: ask by Redis's protocol");
    struct key_read *kept = mem_copy(&read, sizeof read);
    kept->request = (struct request){.kind = REQUEST_READ,
                                     .table = table,
                                     .opcode = KV_GET,
                                     .op_flags = OP_READ,
                                     .consistency = {.level = level},
                                     .done = on_partition_answer};
    place_of(by, key, &kept->request.at);
    kv_build_key(&kept->request.body, key);
    gate_submit(d->gate, &kept->request);
    return ST_OK;
}
