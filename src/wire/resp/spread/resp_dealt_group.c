/* resp_dealt_group.c - XREADGROUP on round-robin tables: each place has the group's state for its part of the stream.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   LOOK   all places are asked what they have for the consumer: reads
 *   TAKE   those that have something are asked for a share of COUNT each: writes, until there is enough or no more
 *
 * An entry is in one place, so it goes to one consumer. What a consumer has pending (an id instead of '>') is read again from the
 * lowest ids on, over all places, so that it can be gone through by the last id. */
#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "model/result.h"
#include "wire/resp/spread/resp_dealt.h"

#define GIVES_BYTES (16u << 20) /* no more is taken after that */

enum phase { LOOK, TAKE };

struct key {
    size_t at, n; /* in names */
    bool fresh;   /* '>' */
    struct kv_id after;
};

struct take {
    struct resp_job job;
    struct dealt_wait wait;
    uint32_t line; /* what the lines that it stands in while it waits are named after */
    struct partitioner by;
    bool unordered;
    uint8_t flags;
    uint64_t count, left; /* COUNT; what may still be taken of the key */
    struct buf names;
    struct bytes group, consumer; /* into names */
    struct key *keys;
    size_t key_count, key;
    enum phase phase;
    uint32_t next, turn;    /* LOOK: the next place; TAKE: where it began */
    uint32_t *has, ready;   /* by place: what there is for the consumer, as far as is known; places that have some */
    struct dealt_list list; /* LOOK: what is pending; TAKE: the entries */
    uint32_t *asked;        /* which place a part was for, by its number */
    uint64_t *share;        /* … and how much it was asked for */
    struct buf streams;
    uint64_t stream_count;
};

static struct bytes name_of(const struct take *t, const struct key *k) { return bytes_of(t->names.p + k->at, k->n); }

static void begin_key(struct take *t)
{
    t->phase = LOOK;
    t->next = t->ready = 0;
    t->left = t->count;
    t->job.takes_errors = true;
    dealt_list_deinit(&t->list);
    memset(t->has, 0, t->by.argument * sizeof *t->has);
}

static void build_read(const struct take *t, struct buf *body, uint64_t count)
{
    const struct key *k = &t->keys[t->key];
    struct kv_read_key one = {.key = name_of(t, k), .from = k->fresh ? KV_FROM_NEW : KV_FROM_ID, .id = k->after};
    kv_build_xread(body, t->flags, count, t->group, t->consumer, &one, 1);
}

static void note_part(struct take *t, uint32_t place, uint64_t share)
{
    t->asked[t->job.next % t->by.argument] = place;
    t->share[t->job.next % t->by.argument] = share;
}

static bool look_part(struct take *t, struct request *r)
{
    const struct key *k = &t->keys[t->key];
    if (t->next == t->by.argument) return false;
    if (k->fresh) {
        build_read(t, &r->body, 1);
    } else {
        struct kv_id first = k->after;
        if (kv_id_compare(first, KV_ID_MAX) != 0 && ++first.seq == 0) first.ms++;
        kv_build_pending_range(&r->body, name_of(t, k), t->group, 0, first, KV_ID_MAX, t->count, &t->consumer);
    }
    dealt_ask(r, t->by, t->next, k->fresh ? KV_XREADY : KV_XPENDING_RANGE, OP_READ);
    if (t->unordered) r->timeout_ns = DEALT_UNREACHED_NS;
    note_part(t, t->next++, 0);
    return true;
}

/* The next place that has something, from the one on where this reader began. */
static bool take_part(struct take *t, struct request *r)
{
    while (t->next < t->by.argument && t->has[(t->turn + t->next) % t->by.argument] == 0) t->next++;
    if (t->next == t->by.argument || t->left == 0) return false;
    uint32_t place = (t->turn + t->next++) % t->by.argument;
    uint64_t share = t->keys[t->key].fresh ? MAX(t->left / t->ready, 1) : t->has[place];
    build_read(t, &r->body, share);
    dealt_ask(r, t->by, place, KV_XREADGROUP, 0);
    resp_conn_wrote(t->job.cmd->conn, &r->at);
    note_part(t, place, share);
    t->left -= MIN(share, t->left);
    t->ready--;
    t->has[place] = 0;
    return true;
}

static void end_key(struct take *t)
{
    const struct key *k = &t->keys[t->key];
    dealt_sort(&t->list);
    if (t->list.count != 0 || !k->fresh) { /* as Redis, for what is pending the key is always there */
        result_bulk(&t->streams, name_of(t, k));
        dealt_put(&t->list, SIZE_MAX, &t->streams);
        t->stream_count++;
    }
    t->key++;
    if (t->key < t->key_count) begin_key(t);
}

/* Who has how many of the lowest ids that are pending? */
static void count_lowest(struct take *t)
{
    dealt_sort(&t->list);
    for (size_t i = 0; i < MIN(t->list.count, t->count); i++)
        t->ready += t->has[kv_id_place(t->by, t->list.items[i].id)]++ == 0;
    /* Nobody. The read makes the consumer all the same, so one place gets it. */
    if (t->ready == 0 && !t->unordered) t->ready = t->has[0] = 1;
}

/* All of a phase have answered: on to the next one. */
static void end_phase(struct take *t)
{
    if (t->phase == LOOK) {
        if (!t->keys[t->key].fresh) count_lowest(t);
        dealt_list_deinit(&t->list);
        t->phase = TAKE;
        t->job.takes_errors = false;
        /* The line of the place that has woken it waits until it has come. */
        uint64_t first = t->wait.woken_by != SIZE_MAX ? t->wait.woken_by : env_random_u64(t->job.door->env);
        t->turn = (uint32_t)(first % t->by.argument);
        t->next = 0;
    } else if (t->ready != 0 && t->left != 0 && t->list.bytes.n < GIVES_BYTES) {
        t->next = 0; /* some gave less than their share, others may have more */
    } else {
        end_key(t);
    }
}

static bool group_part(struct resp_job *j, struct request *r)
{
    struct take *t = (struct take *)j;
    while (t->key < t->key_count) {
        if (t->phase == LOOK ? look_part(t, r) : take_part(t, r)) return true;
        if (j->running != 0) return false;
        end_phase(t);
    }
    return false;
}

static bool looked(struct take *t, uint32_t place, struct reader r, const struct result *v)
{
    bool fresh = t->keys[t->key].fresh;
    if (v->tag == 'e' || (fresh && v->tag == 'i')) { /* an error: the command itself will say it as it should */
        t->has[place] = 1;
        t->ready++;
        return true;
    }
    return fresh ? v->tag == 'N' : v->tag == 'a' && dealt_add_all(&t->list, &r, v->count);
}

/* Nil, or by the key its entries. */
static bool taken(struct take *t, uint32_t place, uint64_t share, struct reader r, struct result v)
{
    uint64_t got = 0;
    if (v.tag == 'k') {
        if (v.count != 1 || !result_next(&r, &v) || !result_next(&r, &v) || v.tag != 'a') return false;
        got = v.count;
        if (!dealt_add_all(&t->list, &r, got)) return false;
    } else if (v.tag != 'N') {
        return false;
    }
    if (!t->keys[t->key].fresh) return true;
    t->left += share - MIN(share, got);
    if (got < share) return true;
    t->has[place] = 1;
    t->ready++;
    return true;
}

static void group_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct take *t = (struct take *)j;
    size_t at = number % t->by.argument;
    struct reader r = reader_of(encoded);
    struct result v;
    bool good = result_next(&r, &v) &&
                (t->phase == LOOK ? looked(t, t->asked[at], r, &v) : taken(t, t->asked[at], t->share[at], r, v));
    if (good) return;
    if (j->error.n == 0) buf_printf(&j->error, "ERR internal error: unexpected result");
    j->stop = true;
}

static bool group_missed(struct resp_job *j, size_t number)
{
    const struct take *t = (struct take *)j;
    if (!j->moved) return t->unordered && t->phase == LOOK;
    /* What was taken has to be told. */
    return t->keys[t->key].fresh && (t->stream_count != 0 || (t->phase == TAKE && t->list.count + j->running != 0));
}

static void fill_await(struct resp_job *j, size_t at, struct request *r)
{
    struct take *t = (struct take *)j;
    t->key = at / t->by.argument;
    build_read(t, &r->body, 1);
    dealt_ask(r, t->by, (uint32_t)(at % t->by.argument), KV_XREADY, OP_READ);
    /* Only the first of a line is looked at, so the places of a partition can't share one. */
    uint64_t line = hash64(name_of(t, &t->keys[t->key]), (uint64_t)t->line << 32 | r->at.slot);
    r->wait_count = (uint32_t)line | 1;
}

static bool group_again(struct resp_job *j)
{
    struct take *t = (struct take *)j;
    if (!t->wait.is.asked || t->wait.over || t->stream_count != 0) return false;
    dealt_wait_for(&t->wait, t->key_count * t->by.argument, fill_await);
    t->key = 0;
    begin_key(t);
    return true;
}

static void group_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct take *t = (struct take *)j;
    struct buf result = {0};
    if (t->wait.error != NULL && t->stream_count == 0) {
        resp_put_errorf(out, "%s", t->wait.error);
        return;
    }
    if (t->stream_count == 0) result_nil_array(&result);
    else result_keyed(&result, t->stream_count);
    buf_put_bytes(&result, buf_view(&t->streams));
    resp_put_result(out, proto, buf_view(&result));
    buf_deinit(&result);
}

static void group_free(struct resp_job *j)
{
    struct take *t = (struct take *)j;
    dealt_wait_end(&t->wait);
    dealt_list_deinit(&t->list);
    mem_free(t->has);
    mem_free(t->asked);
    mem_free(t->share);
    mem_free(t->keys);
    buf_deinit(&t->names);
    buf_deinit(&t->streams);
    mem_free(t);
}

/* The op that the command would be on another table says what is wanted. */
static void take_wanted(struct take *t, struct reader r)
{
    t->flags = reader_u8(&r);
    t->count = reader_u64(&r);
    if (t->count == 0 || t->count > KV_STREAM_ROWS_MAX) t->count = KV_STREAM_ROWS_MAX;
    struct bytes group = reader_lp(&r), consumer = reader_lp(&r);
    buf_reserve(&t->names, reader_left(&r) + group.n + consumer.n + 1); /* no moves: the views stay good */
    t->group = bytes_of(t->names.p, group.n);
    t->consumer = bytes_of(t->names.p + group.n, consumer.n);
    buf_put_bytes(&t->names, group);
    buf_put_bytes(&t->names, consumer);
    t->key_count = reader_varint(&r);
    t->keys = mem_alloc(t->key_count * sizeof *t->keys);
    for (size_t i = 0; i < t->key_count; i++) {
        struct bytes key = reader_lp(&r);
        t->keys[i] = (struct key){.at = t->names.n, .n = key.n, .fresh = reader_u8(&r) == KV_FROM_NEW};
        t->keys[i].after = kv_take_id(&r);
        buf_put_bytes(&t->names, key);
    }
}

void resp_dealt_group(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                      bool unordered)
{
    struct buf body = {0}, error = {0};
    struct resp_cmd *cmd = resp_conn_barrier(c, command, true);
    if (cmd == NULL) return;
    struct command_op op = resp_conn_op(c, &body, &error);
    enum status st = command->build(argv, argc, &op);
    ASSERT(st == ST_OK);
    struct take *t = mem_zalloc(sizeof *t);
    t->by = c->by;
    t->unordered = unordered;
    t->line = op.wait.line;
    take_wanted(t, reader_of(buf_view(&body)));
    t->has = mem_alloc(t->by.argument * sizeof *t->has);
    t->asked = mem_alloc(t->by.argument * sizeof *t->asked);
    t->share = mem_alloc(t->by.argument * sizeof *t->share);
    begin_key(t);
    t->job.part = group_part;
    t->job.result = group_result;
    t->job.missed = group_missed;
    t->job.again = group_again;
    t->job.reply = group_reply;
    t->job.free = group_free;
    dealt_wait_begin(&t->wait, &t->job, cmd, &op.wait);
    buf_deinit(&body);
    buf_deinit(&error);
    resp_job_start(&t->job, cmd, t->by.argument);
}
