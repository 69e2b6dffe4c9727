/* wanted_keys.c - brings the key filters of joins (exec/key_filter.h) across an exchange.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A consumer whose joins will drop all rows but those with certain keys says so in its first request to each producer. A
 * producer that has such keys of one column from all its consumers may drop the rows that none of them wants.
 *
 * The request's body is, for each filter: the column (varint), and then, lp, each key's difference from the one before, as a
 * varint with the sign in its lowest bit. */
#include "base/mem.h"
#include "base/mutation.h"
#include "sql/distribute/distribute_internal.h"

enum { KEYS_OF_ALL_MAX = 1 << 20, BODY_BYTES_MAX = 1 << 20, ROWS_FOR_A_KEY_MIN = 3, FILTERS_MAX = 8 };

bool wanted_keys_put(struct exec_operator *exchange, size_t column, struct filter_keys keys, struct buf *body)
{
    size_t of_all = keys.count * exchange->execution->task->assignment.worker_count;
    if (of_all > KEYS_OF_ALL_MAX || (double)of_all * ROWS_FOR_A_KEY_MIN > exchange->plan->rows) return true;
    struct buf list = {0};
    uint64_t last = 0;
    bool ok = true;
    for (size_t row = 0; ok && row < keys.count; row++) {
        struct value key = filter_key_at(&keys, row);
        uint64_t step = (uint64_t)key.i - last;
        ok = row % BATCH_ROWS != 0 || evaluator_work(exec_evaluator(exchange), BATCH_ROWS / 4);
        if (key.null || (step == 0 && list.n != 0)) continue;
        buf_put_varint(&list, step << 1 ^ (0 - (step >> 63)));
        last += step;
    }
    if (ok && body->n + list.n <= BODY_BYTES_MAX) {
        buf_put_varint(body, column);
        buf_put_lp(body, buf_view(&list));
    }
    buf_deinit(&list);
    return ok;
}

bool wanted_keys_get(struct bytes body, uint64_t column, struct buf *keys)
{
    for (struct reader in = reader_of(body); reader_left(&in) != 0 && !in.failed;) {
        bool is_wanted = reader_varint(&in) == column;
        struct reader list = reader_of(reader_lp(&in));
        if (!is_wanted) continue;
        for (uint64_t key = 0; reader_left(&list) != 0 && !list.failed;) {
            uint64_t folded = reader_varint(&list);
            key += folded >> 1 ^ (0 - (folded & 1));
            struct value value = value_int((int64_t)key);
            buf_put(keys, &value, sizeof value);
            list.failed |= keys->n > KEYS_OF_ALL_MAX * sizeof value;
        }
        return !in.failed && !list.failed;
    }
    return false;
}

bool wanted_keys_apply(struct execution *execution, const struct plan *exchange, const struct bytes *bodies,
                       size_t count)
{
    const struct plan *input = exchange->inputs[0];
    struct exec_operator *op = exec_operator_of(execution, input);
    struct reader first = reader_of(count != 0 ? bodies[0] : (struct bytes){0});
    struct buf keys = {0};
    bool ok = true;
    if (count > 1 && MUTATION("exchange_keys_of_one_consumer_missed")) count--;
    for (size_t n = 0; ok && n < FILTERS_MAX && reader_left(&first) != 0; n++) {
        uint64_t column = reader_varint(&first);
        struct key_filter filter;
        reader_lp(&first);
        bool from_all = !first.failed && column < input->layout.count &&
                        key_filter_find_column(execution, input, column, &filter);
        buf_clear(&keys);
        for (size_t i = 0; ok && from_all && i < count; i++) {
            from_all = wanted_keys_get(bodies[i], column, &keys);
            ok = evaluator_work(&execution->evaluator, bodies[i].n / 16);
        }
        if (ok && from_all)
            ok = key_filter_push(
                op, filter,
                (struct filter_keys){BUF_ITEMS(keys, struct value), NULL, 1, BUF_COUNT(keys, struct value)});
    }
    buf_deinit(&keys);
    return ok;
}
