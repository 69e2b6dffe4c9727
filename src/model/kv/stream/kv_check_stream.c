/* kv_check_stream.c - do a stream's rows fit together?
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "model/kv/kv_check.h"
#include "model/kv/stream/kv_stream.h"

/* A group, or one of its consumers: what its row says is counted down by the rows that are there. */
struct member {
    uint64_t number;
    struct buf name; /* of a consumer */
    bool is_group;
    uint64_t pending, consumers, owned;
};

struct stream_check {
    const struct kv_head *head;
    struct kv_id last;
    uint64_t entries;
    struct member *members;
    size_t count, cap;
    const char *wrong;
};

static struct member *add(struct stream_check *c, uint64_t number)
{
    if (c->count == c->cap) {
        c->cap = c->cap != 0 ? 2 * c->cap : 8;
        c->members = mem_realloc(c->members, c->cap * sizeof *c->members);
    }
    struct member *m = &c->members[c->count++];
    *m = (struct member){.number = number};
    return m;
}

static struct member *find(struct stream_check *c, uint64_t number, bool is_group, struct bytes name)
{
    for (size_t i = 0; i < c->count; i++) {
        struct member *m = &c->members[i];
        if (m->number == number && m->is_group == is_group && (is_group || bytes_equal(buf_view(&m->name), name)))
            return m;
    }
    c->wrong = "a row of a group or consumer that is not there";
    return NULL;
}

static void check_entry(struct stream_check *c, struct reader *rest, struct bytes value)
{
    struct kv_id id = {reader_be64(rest), reader_be64(rest)};
    struct buf ignored = {0};
    if (!reader_done(rest) || !stream_result_entry(&ignored, id, value)) c->wrong = "an entry that can't be read";
    else if (c->entries++ == 0 && kv_id_compare(id, c->head->stream.first) != 0) c->wrong = "another first entry";
    buf_deinit(&ignored);
    c->last = id;
}

static void check_consumer(struct stream_check *c, uint64_t number, struct bytes name, struct bytes value)
{
    struct stream_consumer consumer;
    struct member *group = find(c, number, true, name);
    if (group == NULL || !stream_consumer_decode(name, value, &consumer) || group->consumers-- == 0) {
        c->wrong = "a consumer too many";
        return;
    }
    struct member *m = add(c, number);
    buf_put_bytes(&m->name, name);
    m->pending = m->owned = consumer.pending;
}

static void check_pending(struct stream_check *c, uint64_t number, struct bytes value)
{
    struct stream_pending p = {0};
    struct member *group = find(c, number, true, value);
    struct member *m = stream_pending_decode(value, &p) ? find(c, number, false, p.consumer) : NULL;
    if (group == NULL || m == NULL || group->pending-- == 0 || m->pending-- == 0) c->wrong = "a pending entry too many";
}

static bool check_row(void *ctx, struct bytes row, struct bytes value)
{
    struct stream_check *c = ctx;
    struct stream_group g;
    struct reader r = reader_of(bytes_of(row.p + kv_element_at(row), row.n - kv_element_at(row)));
    uint8_t kind = reader_u8(&r);
    uint64_t number = kind > STREAM_GROUP ? reader_be64(&r) : 0;
    switch (kind) {
    case STREAM_ENTRY: check_entry(c, &r, value); break;
    case STREAM_GROUP:
        if (!stream_group_decode((struct bytes){0}, value, &g)) c->wrong = "a group that can't be read";
        else
            *add(c, g.number) = (struct member){
                .number = g.number, .is_group = true, .pending = g.pending, .consumers = g.consumers};
        break;
    case STREAM_CONSUMER: check_consumer(c, number, reader_bytes(&r, reader_left(&r)), value); break;
    case STREAM_PENDING: check_pending(c, number, value); break;
    case STREAM_OWNED: {
        struct bytes name = reader_bytes(&r, reader_be16(&r));
        struct member *m = find(c, number, false, name);
        if (m == NULL || m->owned-- == 0 || reader_left(&r) != STREAM_ID_BYTES)
            c->wrong = "a row of a consumer too many";
        break;
    }
    default: c->wrong = "a row of no kind";
    }
    return c->wrong == NULL;
}

enum status kv_check_stream(struct op_view *view, const struct point *at, const struct kv_head *head, struct error *err)
{
    struct stream_check c = {.head = head};
    struct buf lo = {0}, hi = {0};
    row_element(&lo, view->table, at, head->incarnation, (struct bytes){0});
    row_element(&hi, view->table, at, head->incarnation + 1, (struct bytes){0});
    enum status st = view->scan(view->ctx, buf_view(&lo), buf_view(&hi), false, check_row, &c);
    if (c.wrong == NULL && c.entries != head->count) c.wrong = "another number of entries";
    if (c.wrong == NULL && kv_id_compare(c.last, head->stream.last) > 0) c.wrong = "an entry above the last id";
    for (size_t i = 0; i < c.count; i++) {
        const struct member *m = &c.members[i];
        if (c.wrong == NULL && (m->pending != 0 || m->consumers != 0 || m->owned != 0))
            c.wrong = "fewer pending entries or consumers than counted";
        buf_deinit(&c.members[i].name);
    }
    mem_free(c.members);
    buf_deinit(&lo);
    buf_deinit(&hi);
    if (st != ST_OK || c.wrong == NULL) return st;
    return error_set(err, ST_CORRUPT, "kv invariant 13: a stream in slot %u has %s", at->slot, c.wrong);
}
