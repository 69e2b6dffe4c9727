/* written_keys.c - see written_keys.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A list has two halves. Keys are appended to the newer one, which replaces the older one when it is full or old. A position counts
 * the bytes that were ever appended. */
#include "replica/serve/written_keys.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "model/kv/kv_build.h"
#include "model/kv/kv_written.h"
#include "model/result.h"

#define HALF_NS         (5 * NS_PER_S)
#define HALF_BYTES      (440u << 10) /* with one more key it still fits into 512 KiB */
#define STORE_BYTES_MAX (32u << 20)  /* less if the row cache is small */
#define ANSWER_BYTES    (64u << 10)  /* an answer ends with the key that reaches it */

struct written_keys {
    struct replica *replica;
    uint64_t number;
    uint64_t gained; /* of the replica. With another, it has rows that it did not apply itself */
    uint64_t start;  /* the position at which `older` begins */
    struct buf older, newer;
    struct env_timer timer;
    bool was_asked; /* since the timer last ran */
};

static void drop_older_half(struct written_keys *list)
{
    ASSERT(list->replica->host->written_bytes >= list->older.cap);
    list->replica->host->written_bytes -= list->older.cap;
    list->start += list->older.n;
    buf_deinit(&list->older);
    list->older = list->newer;
    list->newer = (struct buf){0};
}

void written_keys_end(struct replica *r)
{
    if (!written_keys_are_listed(r)) return;
    struct written_keys *list = r->queues->written;
    drop_older_half(list);
    drop_older_half(list);
    env_timer_stop(&list->timer);
    mem_free(list);
    r->queues->written = NULL;
}

void written_keys_lose(struct replica *r)
{
    if (!written_keys_are_listed(r)) return;
    written_keys_end(r);
    await_look_again(r);
}

static void on_timer(struct env_timer *timer)
{
    struct written_keys *list = CONTAINER_OF(timer, struct written_keys, timer);
    if (!list->was_asked) {
        written_keys_end(list->replica);
        return;
    }
    list->was_asked = false;
    drop_older_half(list);
    env_timer_start(timer, HALF_NS);
}

static void append(struct written_keys *list, struct written_key key)
{
    if (list->newer.n >= HALF_BYTES) drop_older_half(list);
    size_t cap_before = list->newer.cap;
    written_key_put(key, &list->newer);
    list->replica->host->written_bytes += list->newer.cap - cap_before;
}

static uint64_t writer_of(const struct stage_row *row, const struct op *ops, size_t op_count)
{
    const struct op *op = row->writer < op_count ? &ops[row->writer] : NULL;
    return op != NULL && op->flags & OP_HAS_ID ? written_by(op->session, op->sequence) : 0;
}

void written_keys_note(struct replica *r, const struct stage *stage, const struct op *ops, size_t op_count)
{
    struct written_keys *list = r->queues->written;
    size_t store_bytes_max = MIN(r->host->limits.rows_bytes_max / 8, STORE_BYTES_MAX);
    struct buf scratch = {0};
    struct row_parts parts;
    bool is_lost = stage->ranges.n != 0 || stage->unseen;
    for (size_t i = 0; i < op_count; i++) is_lost = is_lost || ops[i].opcode == KV_FLUSH;
    if (r->host->written_bytes > store_bytes_max / 2 && list->newer.n >= HALF_BYTES / 16) drop_older_half(list);
    for (size_t i = 0; i < stage->count && !is_lost; i++) {
        if (!row_parse(stage_key(stage, i), &parts) || parts.space != SPACE_HEAD) continue;
        if (MUTATION("deleted_key_not_listed") && stage->list[i].deleted) continue;
        append(list, (struct written_key){writer_of(&stage->list[i], ops, op_count), row_key_of(&parts, &scratch)});
        is_lost = r->host->written_bytes > store_bytes_max;
    }
    buf_deinit(&scratch);
    if (is_lost) written_keys_lose(r);
}

static struct written_keys *list_of(struct replica *r)
{
    struct written_keys *list = queues(r)->written;
    if (list != NULL && list->gained == r->shape.gained) return list;
    written_keys_end(r);
    list = r->queues->written = mem_alloc(sizeof *list);
    *list = (struct written_keys){.replica = r, .number = env_random_u64(r->host->env) | 1, .gained = r->shape.gained};
    env_timer_init(r->host->loop, &list->timer, on_timer);
    env_timer_start(&list->timer, HALF_NS);
    return list;
}

/* Some of the keys from a position on, which is below the list's end. */
static struct bytes keys_from(const struct written_keys *list, uint64_t position)
{
    size_t at = position - list->start;
    const struct buf *half = at < list->older.n ? &list->older : &list->newer;
    if (half == &list->newer) at -= list->older.n;
    ASSERT(at < half->n);
    struct bytes keys = bytes_of(half->p + at, 0);
    struct reader in = reader_of(bytes_of(keys.p, half->n - at));
    for (struct written_key key; keys.n < ANSWER_BYTES && written_key_next(&in, &key);)
        keys.n = (size_t)(in.p - keys.p);
    return keys;
}

void written_keys_answer(struct replica *r, const struct op *op, struct buf *result, size_t result_at)
{
    struct written_cursor from;
    bool waits;
    if (!replica_leads(r) || result->p[result_at] != 'o' || !written_question_get(op->body, &from, &waits)) return;
    struct written_keys *list = list_of(r);
    uint64_t end = list->start + list->older.n + list->newer.n;
    struct written_answer answer = {.next = {list->number, end}};
    list->was_asked = true;
    result->n = result_at;
    if (from.list != list->number || from.position < list->start || from.position > end) {
        answer.flags = MUTATION("lost_list_not_told") && from.list != 0 ? 0 : WRITTEN_LOST;
    } else if (from.position != end) {
        answer.keys = keys_from(list, from.position);
        answer.next.position = from.position + answer.keys.n;
        answer.flags = answer.next.position != end ? WRITTEN_MORE : 0;
    } else if (waits) {
        result_nil(result);
        return;
    }
    written_answer_put(&answer, result);
}
