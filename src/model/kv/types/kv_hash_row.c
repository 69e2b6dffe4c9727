/* kv_hash_row.c - the rows of a hash: its fields, and their deadlines.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/types/kv_hash.h"
#include "model/view/op_overlay.h"

enum { DEADLINE_TAG = 'd', DEADLINE_BYTES = 8 };

void hash_init(struct hash *h, struct kv_run *run, struct kv_key *k)
{
    ASSERT(kv_may_be(k, KV_HASH));
    h->run = run;
    h->key = k;
    h->head = k->head;
    h->head.type = KV_HASH;
    h->ordered = k->head.type == KV_NONE ? kv_unordered_opcode(run->op->opcode) != run->op->opcode
                                         : k->head.last_position != 0;
    h->changed = false;
    h->order.run = NULL;
    h->item = NULL;
}

bool hash_open(struct kv_run *run, struct hash *h, struct kv_key *k, struct bytes key, enum status *out_st)
{
    *out_st = kv_open(run, k, key);
    if (*out_st != ST_OK) return false;
    if (kv_may_be(k, KV_HASH)) hash_init(h, run, k);
    else kv_wrong_type(run);
    return kv_may_be(k, KV_HASH);
}

static void begin_change(struct hash *h)
{
    if (h->head.incarnation == 0) h->head.incarnation = kv_incarnation(h->run);
    h->changed = true;
}

/* ---- deadlines ---- */

static struct rank_tree *order_of(struct hash *h)
{
    if (h->order.run != NULL) return &h->order;
    ASSERT(h->head.incarnation != 0);
    rank_tree_init_beside_fields(&h->order, h->run, h->key, h->head.incarnation, h->head.deadlines.count);
    return &h->order;
}

static struct bytes deadline_row(struct hash *h, struct bytes field)
{
    struct buf *row = rank_tree_row(order_of(h), DEADLINE_TAG);
    buf_put_bytes(row, field);
    return buf_view(row);
}

static enum status get_deadline_row(struct op_view *view, struct bytes row, uint64_t *out_ms)
{
    struct bytes value;
    enum status st = view->get(view->ctx, row, &value);
    if (st == ST_OK && value.n != DEADLINE_BYTES) return ST_CORRUPT;
    *out_ms = st == ST_OK ? get_u64(value.p) : HASH_NO_DEADLINE;
    return st == ST_NOT_FOUND ? ST_OK : st;
}

static enum status get_deadline(struct hash *h, struct bytes field, uint64_t *out_ms)
{
    *out_ms = HASH_NO_DEADLINE;
    return h->head.deadlines.count != 0 ? get_deadline_row(h->run->view, deadline_row(h, field), out_ms) : ST_OK;
}

static bool has_passed(const struct hash *h, uint64_t deadline_ms)
{
    return deadline_ms != HASH_NO_DEADLINE && deadline_ms <= h->run->now_ms;
}

static struct bytes make_item(struct hash *h, uint64_t deadline_ms, struct bytes field)
{
    if (h->item == NULL) h->item = kv_temp(h->run);
    buf_clear(h->item);
    buf_put_be64(h->item, deadline_ms);
    buf_put_bytes(h->item, field);
    return buf_view(h->item);
}

enum status hash_set_deadline(struct hash *h, struct bytes field, uint64_t old_ms, uint64_t deadline_ms)
{
    if (old_ms == deadline_ms) return ST_OK;
    struct op_view *view = h->run->view;
    struct rank_tree *order = order_of(h);
    enum status st = ST_OK;
    begin_change(h);
    if (old_ms != HASH_NO_DEADLINE) {
        uint64_t position;
        st = rank_tree_position(order, make_item(h, old_ms, field), &position);
        if (st == ST_OK) st = position < order->head.count ? rank_tree_remove(order, position, 1) : ST_CORRUPT;
    }
    if (st == ST_OK && deadline_ms != HASH_NO_DEADLINE)
        st = rank_tree_insert(order, 0, make_item(h, deadline_ms, field));
    if (st != ST_OK) return st;
    uint8_t value[DEADLINE_BYTES];
    put_u64(value, deadline_ms);
    if (deadline_ms == HASH_NO_DEADLINE) view->del(view->ctx, deadline_row(h, field));
    else view->put(view->ctx, deadline_row(h, field), bytes_of(value, sizeof value));
    h->head.deadlines.count = order->head.count;
    return ST_OK;
}

static bool note_found(void *ctx, struct bytes row, struct bytes value)
{
    *(bool *)ctx = true;
    return false;
}

enum status hash_takes_deadlines(struct hash *h, bool *out)
{
    struct kv_run *run = h->run;
    struct bytes lo, hi;
    bool found = false;
    *out = true;
    if (h->head.count == 0 || h->head.deadlines.count != 0) return ST_OK;
    struct buf *reserved = kv_temp(run);
    kv_element_range(run, &h->key->at, h->head.incarnation, &lo, &hi);
    buf_put_bytes(reserved, lo);
    buf_put_be48(reserved, KV_RESERVED_HASH);
    enum status st = run->view->scan(run->view->ctx, buf_view(reserved), hi, false, note_found, &found);
    *out = !found;
    return st;
}

enum status hash_deadline_passed(struct kv_run *run, const struct kv_key *k, struct bytes name, uint64_t since_ms,
                                 bool *out)
{
    struct reader r = reader_of(name);
    uint64_t deadline_ms;
    *out = false;
    if (reader_be48(&r) != KV_RESERVED_HASH || reader_u8(&r) != DEADLINE_TAG) return ST_OK;
    buf_clear(&run->row);
    row_element(&run->row, run->view->table, &k->at, k->head.incarnation, name);
    enum status st = get_deadline_row(run->view, buf_view(&run->row), &deadline_ms);
    *out = st == ST_OK && deadline_ms > since_ms && deadline_ms <= run->now_ms;
    return st;
}

/* ---- fields ---- */

/* Finds an expired field too. *out_position is set only in an ordered hash. */
static enum status get_stored(struct hash *h, struct bytes field, struct bytes *out_value, uint64_t *out_deadline_ms,
                              uint64_t *out_position)
{
    struct kv_run *run = h->run;
    *out_deadline_ms = HASH_NO_DEADLINE;
    if (h->head.count == 0 || (h->head.deadlines.count != 0 && hash_name_is_reserved(field))) return ST_NOT_FOUND;
    enum status st = get_deadline(h, field, out_deadline_ms);
    if (st != ST_OK) return st;
    kv_element_row(run, h->key, h->head.incarnation, field);
    st = run->view->get(run->view->ctx, buf_view(&run->row), out_value);
    if (st != ST_OK || !h->ordered) return st;
    *out_position = hash_take_position(out_value);
    return *out_position != 0 ? ST_OK : ST_CORRUPT;
}

enum status hash_get(struct hash *h, struct bytes field, struct bytes *out_value, uint64_t *out_deadline_ms)
{
    uint64_t position;
    enum status st = get_stored(h, field, out_value, out_deadline_ms, &position);
    if (st != ST_OK || !has_passed(h, *out_deadline_ms)) return st;
    *out_deadline_ms = HASH_NO_DEADLINE;
    return ST_NOT_FOUND;
}

enum status hash_answer_field(struct hash *h, struct bytes field)
{
    struct bytes value;
    uint64_t deadline_ms;
    enum status st = hash_get(h, field, &value, &deadline_ms);
    if (st == ST_OK) st = kv_answers(h->run, value.n);
    if (st == ST_OK) result_bulk(h->run->out, value);
    if (st == ST_NOT_FOUND) result_nil(h->run->out);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

/* Whether the value stands behind its length in the op's body. *out has both. */
static bool find_with_length(struct bytes body, struct bytes value, struct bytes *out)
{
    uint8_t length[VARINT_MAX];
    size_t size = (size_t)(put_varint(length, value.n) - length), offset = (uintptr_t)value.p - (uintptr_t)body.p;
    if (offset < size || offset > body.n) return false;
    *out = bytes_of(body.p + offset - size, size + value.n);
    return memcmp(out->p, length, size) == 0;
}

/* Position 0: behind all others. */
static void put_field_row(struct hash *h, struct bytes field, struct bytes value, uint64_t position)
{
    uint8_t fixed[512];
    bool fits = value.n + VARINT_MAX <= sizeof fixed, is_large = value.n > HASH_ORDERED_BYTES_MAX;
    struct buf copy = fits ? (struct buf){.p = fixed, .cap = sizeof fixed} : (struct buf){0};
    struct bytes stored = value;
    begin_change(h);
    if (h->ordered && position == 0) position = ++h->head.last_position;
    if (h->ordered && !(is_large && find_with_length(h->run->op->body, value, &stored))) {
        buf_reserve(&copy, value.n + VARINT_MAX);
        buf_put_varint(&copy, is_large ? value.n : position);
        buf_put_bytes(&copy, value);
        stored = buf_view(&copy);
    }
    kv_element_put(h->run, h->key, &h->head, field, stored);
    if (!fits) buf_deinit(&copy);
}

void hash_add(struct hash *h, struct bytes field, struct bytes value)
{
    put_field_row(h, field, value, 0);
    h->head.count++;
}

enum status hash_put(struct hash *h, struct bytes field, struct bytes value, uint64_t deadline_ms, bool *out_added)
{
    struct bytes old;
    uint64_t old_ms, position = 0;
    enum status st = get_stored(h, field, &old, &old_ms, &position);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    *out_added = st == ST_NOT_FOUND || has_passed(h, old_ms);
    put_field_row(h, field, value, *out_added || old.n > HASH_ORDERED_BYTES_MAX ? 0 : position);
    h->head.count += st == ST_NOT_FOUND;
    return hash_set_deadline(h, field, old_ms, deadline_ms);
}

static void delete_field_row(struct hash *h, struct bytes field)
{
    begin_change(h);
    kv_element_row(h->run, h->key, h->head.incarnation, field);
    h->run->view->del(h->run->view->ctx, buf_view(&h->run->row));
    h->head.count--;
}

enum status hash_remove(struct hash *h, struct bytes field, uint64_t old_ms)
{
    delete_field_row(h, field);
    return hash_set_deadline(h, field, old_ms, HASH_NO_DEADLINE);
}

static enum status take_deadline(void *ctx, struct bytes item)
{
    if (item.n < DEADLINE_BYTES) return ST_CORRUPT;
    *(uint64_t *)ctx = get_be64(item.p);
    return ST_OK;
}

static enum status find_deadlines(struct rank_tree *order, struct kv_deadlines *out)
{
    *out = (struct kv_deadlines){.count = order->head.count};
    if (out->count == 0) return ST_OK;
    enum status st = rank_tree_walk(order, 0, 1, false, take_deadline, &out->first_ms);
    return st == ST_OK ? rank_tree_walk(order, out->count - 1, 1, false, take_deadline, &out->last_ms) : st;
}

enum status hash_store(struct hash *h)
{
    if (!h->changed) return ST_OK;
    if (h->order.run != NULL && h->order.changed) {
        enum status st = find_deadlines(&h->order, &h->head.deadlines);
        if (st != ST_OK) return st;
        rank_tree_store_nodes(&h->order);
    }
    if (h->head.count == 0) kv_unlink(h->run, h->key); /* no row is left, so there is no garbage */
    else if (kv_head_expired(&h->head, h->run->now_ms)) kv_delete(h->run, h->key);
    else kv_store(h->run, h->key, &h->head);
    return ST_OK;
}

/* ---- expired fields ---- */

enum status hash_count_expired(struct hash *h, uint64_t *out)
{
    *out = 0;
    if (!hash_has_expired_fields(h->run, h->key)) return ST_OK;
    return rank_tree_position(order_of(h), make_item(h, h->run->now_ms + 1, (struct bytes){0}), out);
}

static enum status delete_expired(void *ctx, struct bytes item)
{
    struct hash *h = ctx;
    if (item.n < DEADLINE_BYTES) return ST_CORRUPT;
    struct bytes field = bytes_of(item.p + DEADLINE_BYTES, item.n - DEADLINE_BYTES);
    delete_field_row(h, field);
    h->run->view->del(h->run->view->ctx, deadline_row(h, field));
    return ST_OK;
}

enum status hash_sweep(struct kv_run *run, struct kv_key *k, uint64_t *budget)
{
    struct hash h;
    uint64_t count;
    hash_init(&h, run, k);
    enum status st = hash_count_expired(&h, &count);
    count = MIN(count, *budget);
    if (st != ST_OK || count == 0) return st;
    *budget -= count;
    st = kv_through_rows(run, count);
    if (st == ST_OK) st = rank_tree_walk(&h.order, 0, count, false, delete_expired, &h);
    if (st == ST_OK) st = rank_tree_remove(&h.order, 0, count);
    return st == ST_OK ? hash_store(&h) : st;
}

enum status hash_read_living(struct kv_run *run, struct bytes key)
{
    struct op_overlay overlay;
    struct kv_run swept;
    struct kv_key k;
    uint64_t budget = UINT64_MAX;
    op_overlay_init(&overlay, run->view);
    kv_run_init(&swept, run->op, &overlay.view, run->made, run->out);
    enum status st = kv_open(&swept, &k, key);
    if (st == ST_OK) st = hash_sweep(&swept, &k, &budget);
    if (st == ST_OK && hash_has_expired_fields(&swept, &k)) st = ST_CORRUPT;
    if (st == ST_OK) st = kv_run_nested(&swept, run->op, run->out);
    kv_run_deinit(&swept);
    op_overlay_deinit(&overlay);
    return st;
}

/* ---- checking ---- */

static enum status check_item(void *ctx, struct bytes item)
{
    struct bytes value;
    uint64_t deadline_ms, position;
    if (item.n < DEADLINE_BYTES) return ST_CORRUPT;
    struct bytes field = bytes_of(item.p + DEADLINE_BYTES, item.n - DEADLINE_BYTES);
    enum status st = get_stored(ctx, field, &value, &deadline_ms, &position);
    return st == ST_NOT_FOUND || (st == ST_OK && deadline_ms != get_be64(item.p)) ? ST_CORRUPT : st;
}

enum status hash_check(struct kv_run *run, struct kv_key *k, uint64_t *out_rows)
{
    struct hash h;
    struct kv_deadlines found;
    uint64_t nodes = 0;
    hash_init(&h, run, k);
    struct rank_tree *order = order_of(&h);
    enum status st = rank_tree_check(order, &nodes);
    if (st == ST_OK) st = rank_tree_walk(order, 0, order->head.count, false, check_item, &h);
    if (st == ST_OK) st = find_deadlines(order, &found);
    if (st == ST_OK && memcmp(&found, &h.head.deadlines, sizeof found) != 0) st = ST_CORRUPT;
    *out_rows = h.head.count + order->head.count + nodes;
    return st;
}
