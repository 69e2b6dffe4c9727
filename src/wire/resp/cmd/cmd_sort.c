/* cmd_sort.c - SORT with BY, GET or STORE: a program, because the keys that it reads depend on the members.
 * SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <math.h>
#include <stdlib.h>

#include "model/kv/kv_build_types.h"
#include "wire/resp/command_build.h"
#include "wire/resp/resp_notify.h"

#define LOCK_BATCH 512u /* keys that are locked with one round trip */

struct element {
    struct bytes member;
    double number;
    size_t weight_at;    /* in sort.weights */
    struct bytes weight; /* with ALPHA */
    bool has_weight;
};

struct sort {
    struct resp_program *program;
    struct sort_options options;
    struct buf members, elements, weights; /* the members as a result; struct element */
    size_t count;
    struct buf key, body, values;
};

/* Splits "prefix*suffix->field" and puts the member in the star's place. False: the pattern has no star. */
static bool key_for(struct bytes pattern, struct bytes member, struct buf *key, struct bytes *out_field)
{
    const uint8_t *star = pattern.n != 0 ? memchr(pattern.p, '*', pattern.n) : NULL, *end = pattern.p + pattern.n;
    if (star == NULL) return false;
    const uint8_t *arrow = memmem(star + 1, (size_t)(end - star - 1), "->", 2);
    if (arrow == NULL || arrow + 2 == end) arrow = end;
    *out_field = arrow != end ? bytes_of(arrow + 2, (size_t)(end - arrow - 2)) : (struct bytes){0};
    buf_put(key, pattern.p, (size_t)(star - pattern.p));
    buf_put_bytes(key, member);
    buf_put(key, star + 1, (size_t)(arrow - star - 1));
    return true;
}

/* Fetches the keys of the next elements together. */
static enum status lock_ahead(struct sort *s, struct bytes pattern, const struct element *elements, size_t count)
{
    struct bytes keys[LOCK_BATCH], field;
    size_t ends[LOCK_BATCH];
    count = MIN(count, LOCK_BATCH);
    buf_clear(&s->key);
    for (size_t i = 0; i < count; i++) {
        if (!key_for(pattern, elements[i].member, &s->key, &field)) return ST_OK;
        ends[i] = s->key.n;
    }
    for (size_t i = 0, at = 0; i < count; at = ends[i++]) keys[i] = bytes_of(s->key.p + at, ends[i] - at);
    return data_run_lock(s->program->session, s->program->table, keys, count, &s->program->err);
}

/* *out_value is valid until the next op. A key of another type counts as absent. */
static enum status look_up(struct sort *s, struct bytes pattern, struct bytes member, struct bytes *out_value,
                           bool *out_found)
{
    struct bytes field;
    struct reader r;
    struct result value;
    *out_value = member;
    *out_found = bytes_equal(pattern, BYTES_LIT("#"));
    buf_clear(&s->key);
    buf_clear(&s->body);
    enum status st = data_yield(s->program->session, &s->program->err);
    if (st != ST_OK || !key_for(pattern, member, &s->key, &field)) return st;
    if (field.n != 0) kv_build_key_rest(&s->body, buf_view(&s->key), field);
    else kv_build_key(&s->body, buf_view(&s->key));
    st = resp_program_op(s->program, field.n != 0 ? KV_HGET : KV_GET, OP_READ, buf_view(&s->body), &r);
    *out_found = st == ST_OK && result_next(&r, &value) && value.tag == 'b';
    if (*out_found) *out_value = value.bytes;
    return st;
}

static bool read_number(struct bytes text, struct buf *copy, double *out)
{
    char *end;
    buf_clear(copy);
    buf_put_bytes(copy, text);
    buf_put_u8(copy, 0);
    errno = 0;
    *out = strtod((const char *)copy->p, &end);
    return *end == 0 && errno != ERANGE && !isnan(*out);
}

static enum status weigh(struct sort *s, struct element *elements, bool *out_numbers)
{
    struct bytes pattern = s->options.by != NULL ? *s->options.by : BYTES_LIT("#"), value;
    for (size_t i = 0; i < s->count; i++) {
        struct element *e = &elements[i];
        enum status st = i % LOCK_BATCH == 0 ? lock_ahead(s, pattern, e, s->count - i) : ST_OK;
        if (st == ST_OK) st = look_up(s, pattern, e->member, &value, &e->has_weight);
        if (st != ST_OK) return st;
        if (!e->has_weight) continue;
        if (s->options.how & KV_SORT_BYTES) {
            e->weight_at = s->weights.n;
            e->weight.n = value.n;
            buf_put_bytes(&s->weights, value);
        } else if (!read_number(value, &s->key, &e->number)) {
            *out_numbers = false;
        }
        if (s->weights.n > s->program->door->config.reply_max)
            return error_set(&s->program->err, ST_TOO_LARGE, "the values that BY names are too large");
    }
    for (size_t i = 0; s->weights.n != 0 && i < s->count; i++)
        elements[i].weight.p = s->weights.p + elements[i].weight_at;
    return ST_OK;
}

static int by_number(const void *a, const void *b)
{
    const struct element *x = a, *y = b;
    return x->number != y->number ? (x->number < y->number ? -1 : 1) : bytes_compare(x->member, y->member);
}

static int by_bytes(const void *a, const void *b)
{
    const struct element *x = a, *y = b;
    int order = x->has_weight != y->has_weight ? x->has_weight - y->has_weight : bytes_compare(x->weight, y->weight);
    return order != 0 ? order : (x->member.p > y->member.p) - (x->member.p < y->member.p);
}

static void put_in_order(void *ctx)
{
    struct sort *s = ctx;
    qsort(s->elements.p, s->count, sizeof(struct element), s->options.how & KV_SORT_BYTES ? by_bytes : by_number);
}

/* A set has no order of its own, so it is given one. */
static enum status read_members(struct sort *s, struct bytes key, struct reader *out)
{
    struct result type = {0};
    enum status st = resp_program_op(s->program, KV_TYPE, OP_READ, key, out);
    if (st != ST_OK) return st;
    result_next(out, &type);
    kv_build_sort(&s->body, key, bytes_equal(type.bytes, BYTES_LIT("set")) ? KV_SORT_BYTES : KV_SORT_ANY, 0,
                  UINT64_MAX);
    st = resp_program_op(s->program, KV_SORT_PART, OP_READ, buf_view(&s->body), out);
    buf_put_bytes(&s->members, buf_view(&s->program->result));
    *out = reader_of(buf_view(&s->members));
    return st;
}

/* Appends what GET asks for of one member to s->values: as replies, or to be stored. */
static enum status get_values(struct sort *s, const struct bytes *patterns, size_t count, struct bytes member)
{
    for (size_t i = 0; i < count; i++) {
        struct bytes value;
        bool found;
        enum status st = look_up(s, patterns[i], member, &value, &found);
        if (st != ST_OK) return st;
        if (s->options.store != NULL) buf_put_lp(&s->values, found ? value : BYTES_LIT(""));
        else if (found) resp_put_bulk(&s->values, value);
        else resp_put_nil(&s->values, s->program->proto);
        if (s->values.n > s->program->door->config.reply_max)
            return error_set(&s->program->err, ST_TOO_LARGE, "the result of SORT is too large");
    }
    return ST_OK;
}

static enum status store(struct sort *s, uint64_t count, struct buf *out)
{
    struct bytes key = *s->options.store;
    struct reader r;
    struct result deleted = {0};
    buf_clear(&s->body);
    kv_build_keys(&s->body, &key, 1);
    enum status st = resp_program_op(s->program, KV_DEL, 0, buf_view(&s->body), &r);
    result_next(&r, &deleted);
    buf_clear(&s->body);
    kv_build_key_u8(&s->body, key, KV_END_LAST);
    buf_put_u8(&s->body, false);
    buf_put_varint(&s->body, count);
    buf_put_bytes(&s->body, buf_view(&s->values));
    if (st == ST_OK) st = resp_program_op(s->program, KV_LPUSH, 0, buf_view(&s->body), &r);
    if (st != ST_OK || resp_program_failed(r, out)) return st;
    if (count != 0) resp_notify(s->program, NOTIFY_LIST, "sortstore", key);
    else if (deleted.number != 0) resp_notify(s->program, NOTIFY_GENERIC, "del", key);
    resp_put_int(out, (int64_t)count);
    return ST_OK;
}

static enum status answer(struct sort *s, struct element *elements, struct buf *out)
{
    const struct bytes itself = BYTES_LIT("#"), *patterns = s->options.get_count != 0 ? s->options.gets : &itself;
    size_t pattern_count = MAX(s->options.get_count, 1);
    size_t first = MIN((size_t)MAX(s->options.first, 0), s->count),
           count = MIN((size_t)s->options.count, s->count - first);
    for (size_t i = 0; s->options.how & KV_SORT_DOWN && i < s->count / 2; i++) {
        struct element swapped = elements[i];
        elements[i] = elements[s->count - 1 - i];
        elements[s->count - 1 - i] = swapped;
    }
    enum status st = ST_OK;
    for (size_t i = 0; i < count && st == ST_OK; i++) {
        for (size_t k = 0; i % LOCK_BATCH == 0 && k < pattern_count && st == ST_OK; k++)
            st = lock_ahead(s, patterns[k], elements + first + i, count - i);
        if (st == ST_OK) st = get_values(s, patterns, pattern_count, elements[first + i].member);
    }
    if (st != ST_OK) return st;
    if (s->options.store != NULL) return store(s, count * pattern_count, out);
    resp_put_array(out, count * pattern_count);
    buf_put_bytes(out, buf_view(&s->values));
    return ST_OK;
}

static enum status sort(struct sort *s, struct bytes key, struct buf *out)
{
    struct reader r;
    struct result item;
    bool numbers = true;
    enum status st = read_members(s, key, &r);
    if (st != ST_OK || resp_program_failed(r, out)) return st;
    for (result_next(&r, &item); result_next(&r, &item); s->count++)
        buf_put(&s->elements, &(struct element){.member = item.bytes}, sizeof(struct element));
    struct element *elements = (void *)s->elements.p;
    if (!(s->options.how & KV_SORT_ANY) && s->count != 0) {
        st = weigh(s, elements, &numbers);
        if (st == ST_OK && numbers) st = resp_program_compute(s->program, s->count, put_in_order, s);
    }
    if (st == ST_OK && !numbers) resp_put_errorf(out, "ERR One or more scores can't be converted into double");
    return st == ST_OK && numbers ? answer(s, elements, out) : st;
}

enum status command_sort_program(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    struct sort s = {.program = p};
    enum status st = command_sort_options(argv, argc, &(struct command_op){.error = &s.key}, false, &s.options);
    ASSERT(st == ST_OK); /* its builder has parsed them */
    st = sort(&s, argv[1], out);
    struct buf *buffers[] = {&s.members, &s.elements, &s.weights, &s.key, &s.body, &s.values};
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++) buf_deinit(buffers[i]);
    return st;
}
