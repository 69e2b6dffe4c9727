/* dump.c - DUMP: reads all of a key, and turns the result into a payload.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/dump/dump.h"

#include "model/kv/types/kv_json.h"
#include "wire/resp/command_build.h"
#include "wire/resp/dump/rdb.h"
#include "wire/resp/resp_program.h"

struct dump {
    struct rdb_value value;
    struct buf deadlines; /* the result of KV_HDEADLINES */
    struct reader result; /* of the command that read the key */
    struct buf *payload;
};

static struct result next(struct reader *in)
{
    struct result result;
    bool ok = result_next(in, &result);
    ASSERT(ok);
    return result;
}

static struct kv_id next_id(struct reader *in)
{
    struct kv_id id;
    bool ok = command_stream_id(next(in).bytes, &id);
    ASSERT(ok);
    return id;
}

/* Within a map: goes forward to the value of that member. */
static struct reader *member(struct reader *in, const char *name)
{
    while (!bytes_equal(next(in).bytes, bytes_str(name))) result_skip(in);
    return in;
}

static void take_members(struct reader *in, struct rdb_value *value)
{
    value->count = next(in).count;
    for (uint64_t i = 0; i < value->count; i++) {
        struct bytes name = next(in).bytes;
        if (value->type == KV_TYPE_ZSET) {
            double score;
            bool ok = command_double(next(in).bytes, &score);
            ASSERT(ok);
            buf_put_u64(&value->items, kv_score_encode(score));
        }
        buf_put_lp(&value->items, name);
    }
}

static void take_hash(struct reader *in, struct reader deadlines, struct rdb_value *value)
{
    struct row_tree by_field = {0};
    for (uint64_t left = next(&deadlines).count; left != 0; left--) {
        struct reader item = reader_of(next(&deadlines).bytes);
        uint64_t deadline_ms = reader_be64(&item);
        row_tree_put(&by_field, reader_bytes(&item, reader_left(&item)), (struct bytes){0})->number = deadline_ms;
    }
    value->count = next(in).count;
    for (uint64_t i = 0; i < value->count; i++) {
        struct bytes field = next(in).bytes;
        const struct row_node *deadline = row_tree_find(&by_field, field);
        buf_put_lp(&value->items, field);
        buf_put_lp(&value->items, next(in).bytes);
        buf_put_u64(&value->items, deadline != NULL ? deadline->number : 0);
        value->has_deadlines |= deadline != NULL;
    }
    row_tree_deinit(&by_field);
}

static void take_consumer(struct reader *in, struct buf *out)
{
    next(in);
    buf_put_lp(out, next(member(in, "name")).bytes);
    buf_put_u64(out, (uint64_t)next(member(in, "seen-time")).number);
    uint64_t pending = next(member(in, "pending")).count;
    buf_put_varint(out, pending * RDB_PENDING_BYTES);
    for (; pending != 0; pending--) {
        next(in);
        kv_put_id(out, next_id(in));
        buf_put_u64(out, (uint64_t)next(in).number);
        buf_put_u64(out, (uint64_t)next(in).number);
    }
}

static void take_group(struct reader *in, struct buf *out)
{
    next(in);
    buf_put_lp(out, next(member(in, "name")).bytes);
    kv_put_id(out, next_id(member(in, "last-delivered-id")));
    struct result entries_read = next(member(in, "entries-read"));
    buf_put_u64(out, entries_read.tag == 'i' ? (uint64_t)entries_read.number : UINT64_MAX);
    uint64_t consumers = next(member(in, "consumers")).count;
    buf_put_varint(out, consumers);
    for (; consumers != 0; consumers--) take_consumer(in, out);
}

static void take_stream(struct reader *in, struct rdb_value *value)
{
    next(in);
    value->last = next_id(member(in, "last-generated-id"));
    value->deleted = next_id(member(in, "max-deleted-entry-id"));
    value->added = (uint64_t)next(member(in, "entries-added")).number;
    value->count = next(member(in, "entries")).count;
    for (uint64_t i = 0; i < value->count; i++) {
        next(in);
        kv_put_id(&value->items, next_id(in));
        uint64_t strings = next(in).count;
        buf_put_varint(&value->items, strings / 2);
        for (; strings != 0; strings--) buf_put_lp(&value->items, next(in).bytes);
    }
    value->group_count = next(member(in, "groups")).count;
    for (uint64_t i = 0; i < value->group_count; i++) take_group(in, &value->groups);
}

static void make_payload(void *ctx)
{
    struct dump *d = ctx;
    switch (d->value.type) {
    case KV_TYPE_JSON:
    case KV_STRING: buf_put_bytes(&d->value.items, next(&d->result).bytes); break;
    case KV_HASH: take_hash(&d->result, reader_of(buf_view(&d->deadlines)), &d->value); break;
    case KV_STREAM: take_stream(&d->result, &d->value); break;
    default: take_members(&d->result, &d->value);
    }
    rdb_write(&d->value, d->payload);
}

/* Runs the command that gives all of a key of that type. A lock answers WRONGTYPE. */
static enum status read_whole(struct resp_program *p, uint8_t type, struct bytes key, struct reader *out)
{
    static const char *const commands[][4] = {
        [KV_STRING] = {"get"},
        [KV_HASH] = {"hgetall"},
        [KV_STREAM] = {"xinfo|stream", "full", "count", "0"},
        [KV_TYPE_SET] = {"smembers"},
        [KV_TYPE_LOCK] = {"get"},
        [KV_TYPE_LIST] = {"lrange", "0", "-1"},
        [KV_TYPE_ZSET] = {"zrange", "0", "-1", "withscores"},
    };
    if (type == KV_TYPE_JSON) return resp_program_op(p, KV_JSON_READ, OP_READ, key, out);
    const struct command *command = command_find(bytes_str(commands[type][0]));
    struct bytes argv[6] = {0};
    struct buf body = {0};
    struct command_op op = p->context;
    size_t argc = (size_t)command->key_first;
    argv[argc++] = key;
    for (size_t i = 1; i < ARRAY_COUNT(commands[0]) && commands[type][i] != NULL; i++)
        argv[argc++] = bytes_str(commands[type][i]);
    op.body = &body;
    enum status st = command->build(argv, argc, &op);
    ASSERT(st == ST_OK);
    st = resp_program_op(p, op.opcode, op.flags, buf_view(&body), out);
    buf_deinit(&body);
    return st;
}

enum status dump_key(struct resp_program *p, struct bytes key, struct buf *out_payload, struct buf *out_error)
{
    struct dump d = {.payload = out_payload};
    enum status st = resp_program_op(p, KV_TYPE, OP_READ, key, &d.result);
    if (st != ST_OK || resp_program_failed(d.result, out_error)) return st;
    d.value.type = kv_type_named(next(&d.result).bytes);
    if (d.value.type == UINT8_MAX) return ST_OK;
    if (d.value.type == KV_HASH) {
        st = resp_program_op(p, KV_HDEADLINES, OP_READ, key, &d.result);
        if (st != ST_OK || resp_program_failed(d.result, out_error)) return st;
        d.deadlines = p->result;
        p->result = (struct buf){0};
    }
    st = read_whole(p, d.value.type, key, &d.result);
    if (st == ST_OK && !resp_program_failed(d.result, out_error)) {
        st = resp_program_compute(p, (p->result.n + d.deadlines.n) / DUMP_ITEM_BYTES, make_payload, &d);
    }
    rdb_value_deinit(&d.value);
    buf_deinit(&d.deadlines);
    return st;
}

static enum status run_dump(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    struct buf payload = {0};
    size_t before = out->n;
    enum status st = dump_key(p, argv[1], &payload, out);
    if (st == ST_OK && payload.n != 0) resp_put_bulk(out, buf_view(&payload));
    else if (st == ST_OK && out->n == before) resp_put_nil(out, p->proto);
    buf_deinit(&payload);
    return st;
}

enum status command_build_dump(const struct bytes *argv, size_t argc, struct command_op *out)
{
    return command_program(out, "DUMP", run_dump, false);
}
