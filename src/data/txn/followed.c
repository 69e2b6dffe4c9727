/* followed.c - keeps the rows that came along with an index's entries.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/followed.h"

#include "data/data_internal.h"
#include "model/txn/txn_tuples.h"

enum { PASSED_ROWS_MAX = 8 }; /* that a caller may leave out between two which it asks for, as it has written them */

void txn_follow_next_read(struct data_session *s, const struct txn_follow *follow)
{
    if (s->txn != NULL) s->txn->reads.followed.asked = follow;
}

struct txn_read_options read_options_for(struct bytes fields, const struct txn_follow *follow)
{
    if (follow == NULL) return (struct txn_read_options){fields};
    return (struct txn_read_options){follow->fields, *follow, .follows = true};
}

uint32_t tuples_flag_for(const struct table_ref *table) { return table->internal ? TXN_FLAG_TUPLES : 0; }

enum status followed_take(struct txn *t, uint32_t table, const struct txn_follow *follow, struct txn_answer *answer,
                          struct error *err)
{
    struct bytes rest = answer->rest;
    size_t length = rest.n >= sizeof(uint32_t) ? get_u32(rest.p + rest.n - sizeof(uint32_t)) : 0;
    if (rest.n < sizeof(uint32_t) + length) return error_set(err, ST_CORRUPT, "a partition's answer is cut short");
    answer->rest.n -= sizeof(uint32_t) + length;
    buf_clear(&t->reads.followed.rows);
    buf_put_lp(&t->reads.followed.rows, follow->fields);
    t->reads.followed.next = t->reads.followed.rows.n;
    buf_put_bytes(&t->reads.followed.rows, bytes_of(rest.p + answer->rest.n, length));
    t->reads.followed.table = table;
    t->reads.followed.read_at = answer->number;
    return ST_OK;
}

static bool find_row(struct reader *rows, struct bytes key, struct txn_value *out)
{
    struct reader in = *rows;
    for (unsigned passed = 0; passed <= PASSED_ROWS_MAX && reader_left(&in) != 0; passed++) {
        bool is_wanted = bytes_equal(reader_lp(&in), key);
        uint64_t version = reader_varint(&in);
        struct bytes value = reader_lp(&in);
        if (in.failed) return false;
        if (!is_wanted) continue;
        *out = (struct txn_value){true, version, value};
        *rows = in;
        return true;
    }
    return false;
}

/* A row comes along only if it is the newest and has no intent, so it is right in a gap of the snapshot too. */
void followed_answer(struct txn *t, const struct fetch *f)
{
    struct buf *kept = &t->reads.followed.rows;
    if (t->reads.followed.next == kept->n || t->reads.followed.table != f->table->id ||
        t->reads.followed.read_at != f->read_ts || f->lock != LOCK_NONE || f->flags != 0)
        return;
    struct reader front = reader_of(buf_view(kept));
    if (!bytes_equal(reader_lp(&front), f->fields)) return;
    struct reader rows = reader_of(bytes_of(kept->p + t->reads.followed.next, kept->n - t->reads.followed.next));
    const uint8_t *first = rows.p;
    for (struct fetched *key = f->keys; key < f->keys + f->count; key++) {
        key->done = find_row(&rows, key->key, &key->value);
        key->read_at = f->read_ts;
    }
    if (rows.p == first) return;
    struct buf copy = {0}; /* which lasts as long as the results of any other data_get */
    buf_put(&copy, first, (size_t)(rows.p - first));
    for (struct fetched *key = f->keys; key < f->keys + f->count; key++)
        if (key->done) key->value.value.p = copy.p + (key->value.value.p - first);
    t->reads.followed.next += copy.n;
    results_keep(f->results, &copy);
}
