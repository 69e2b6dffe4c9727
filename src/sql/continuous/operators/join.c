/* join.c - inner and outer joins on equal keys. Without keys, all rows of a side are one bucket.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each side keeps its rows by key. Changes of one side are joined with the rows that the other has at that moment, and are
 * then added to their own side, so each pair of rows is counted once.
 *
 * The rows of one side and key are a bucket, whose key is the side (1 byte) and the join key. A small bucket is one value:
 * the byte 0, then its entries. A large one has the byte 1 and the number of its values, and each entry is a value of its
 * own, under the bucket's key and the row. An entry is the row's weight and the weight of its matches (varints), and the
 * row with a varint length. Matches are counted only on a side whose rows are kept without one.
 *
 * The rows of a side that never go and count no matches are never looked up singly. So they wait in memory until there are many, and
 * if hardly any two are equal, a large bucket gets them as bundles: values of many entries, under the bucket's key, the byte 1, and
 * the number of values that the bucket had.
 *
 * An interval join sets a timer for the bucket of each row, under the tag 2 or 3, and the position has how far each side's have fired.
 * A row is forgotten once it can't go any more, by its own side's watermark, and no partner can come or go, by the other's.
 *
 * A pair has the later stamp of its two rows. So the join remembers the stamps of the rows that have come in this epoch, as far as
 * ARRIVALS_BYTES_MAX allows. Beyond that, a pair has the stamp of the row that reaches the join last. */
#include "sql/continuous/operators/timers.h"

enum { BUCKET_SMALL, BUCKET_LARGE };
enum { SMALL_ENTRIES_MAX = 16, SMALL_BYTES_MAX = 4096 };
enum { KEY_OF_ENTRY, KEY_OF_BUNDLE, KEY_AFTER_VALUES }; /* the byte after a large bucket's key */
enum { ARRIVALS_BYTES_MAX = 32 << 20 };
enum { WAITING_BYTES_MAX = 32 << 20, BUNDLE_BYTES = 16 << 10, BUNDLED_ROWS_MIN = 1000 };

struct join_entry {
    int64_t weight, matches;
    struct bytes row;
};

/* What the changes at hand do to one row. Its key is that of the row's entry in a large bucket. */
struct row_change {
    struct memo_entry memo;
    struct join_entry entry;
    struct value *values;
    struct bytes stored; /* in a large bucket: its entry so far */
    const struct stamp_list *stamps;
    struct row_change *next;
};

/* A row that has come in this epoch. Its key is that of its row_change. */
struct arrival {
    struct memo_entry memo;
    const struct stamp_list *stamps;
};

struct bucket {
    struct memo_entry memo;
    struct row_change *changes;
};

struct join_operator {
    struct flow_operator base;
    struct join_side sides[2];
    size_t key_count;
    const struct flow_expr *condition;
    struct value *pair;         /* the columns of side 0, then those of side 1 */
    struct batch pair_as_batch; /* for the condition */
    struct arena row_arena;
    struct buf key, value, bucket_value;
    struct timers timers[2];

    bool may_bundle[2];
    struct memo arrivals;
    struct arena arrival_arena;

    /* Of the changes at hand, which are all of one side. */
    size_t side, row_count;
    bool bundles;
    struct arena arena;
    struct memo buckets, changes;
    const struct bucket *bucket;
};

static void put_entry(struct join_entry entry, struct buf *out)
{
    buf_put_varint(out, (uint64_t)entry.weight);
    buf_put_varint(out, (uint64_t)entry.matches);
    buf_put_lp(out, entry.row);
}

static struct join_entry take_entry(struct reader *in)
{
    struct join_entry entry = {.weight = (int64_t)reader_varint(in)};
    entry.matches = (int64_t)reader_varint(in);
    entry.row = reader_lp(in);
    return entry;
}

static bool store_entry(struct join_operator *join, struct bytes key, struct join_entry entry)
{
    const struct state *state = &join->base.flow->state;
    if (entry.weight < 0) return state_corrupt(state);
    buf_clear(&join->value);
    put_entry(entry, &join->value);
    return entry.weight != 0 ? state_put(state, key, buf_view(&join->value)) : state_delete(state, key);
}

static bool is_large(struct bytes bucket) { return bucket.n != 0 && bucket.p[0] == BUCKET_LARGE; }

static struct reader bucket_content(struct bytes bucket)
{
    return reader_of(bucket.n != 0 ? bytes_of(bucket.p + 1, bucket.n - 1) : bucket);
}

static void put_entry_key(struct buf *key, struct bytes bucket_key, struct bytes row)
{
    buf_clear(key);
    buf_put_bytes(key, bucket_key);
    buf_put_u8(key, KEY_OF_ENTRY); /* a row may have no columns */
    buf_put_bytes(key, row);
    state_key_shorten(key, bucket_key.n + 1);
}

/* ---- stamps ---- */

static void note_stamp(struct join_operator *join, struct row_change *change, struct stamp stamp, int64_t weight)
{
    change->stamps = stamp_list_add(&join->arena, change->stamps, stamp, weight);
    if (weight < 0 || join->arrival_arena.bytes >= ARRIVALS_BYTES_MAX) return;
    struct arrival *arrival = memo_find(&join->arrivals, &join->arrival_arena, change->memo.key, sizeof *arrival, NULL);
    arrival->stamps = stamp_list_add(&join->arrival_arena, arrival->stamps, stamp, weight);
}

/* For a row of the other side, in the bucket at hand. */
static const struct stamp_list *stamps_of_partner(struct join_operator *join, struct bytes row)
{
    if (memo_count(&join->arrivals) == 0) return NULL;
    put_entry_key(&join->key, join->bucket->memo.key, row);
    join->key.p[join->base.flow->state.prefix.n + 2] = (uint8_t)(1 - join->side);
    const struct arrival *arrival = bytes_map_get(&join->arrivals.by_key, buf_view(&join->key));
    return arrival != NULL ? arrival->stamps : NULL;
}

static bool is_below_grouping(const struct flow_operator *op)
{
    while (op != NULL && !op->is_unique) op = op->parent;
    return op != NULL;
}

/* Gives the pair, with the product of the weights. Copies with different stamps go apart, unless a grouping would merge them again. */
static bool emit_pair(struct join_operator *join, const struct row_change *change,
                      const struct stamp_list *partner_stamps, int64_t partner_weight)
{
    struct flow_operator *op = &join->base;
    const struct stamp_list *stamps = change->stamps;
    if (stamps == NULL) return flow_emit(op, join->pair, change->entry.weight * partner_weight);
    if (is_below_grouping(op)) {
        op->stamp = partner_stamps != NULL ? stamp_later(stamps->stamp, partner_stamps->stamp) : stamps->stamp;
        return flow_emit(op, join->pair, change->entry.weight * partner_weight);
    }
    for (int64_t left = change->entry.weight, copies; left != 0; left -= copies) {
        const struct stamp_list *partners = partner_stamps;
        struct stamp own, other;
        copies = stamp_list_take(&stamps, left, &own);
        for (int64_t partners_left = partner_weight, taken; partners_left != 0; partners_left -= taken) {
            taken = stamp_list_take(&partners, partners_left, &other);
            op->stamp = stamp_later(own, other);
            if (!flow_emit(op, join->pair, copies * taken)) return false;
        }
    }
    return true;
}

/* ---- giving rows ---- */

static struct value *side_of_pair(const struct join_operator *join, size_t side)
{
    return join->pair + (side == 0 ? 0 : join->sides[0].columns.count);
}

static void set_side(const struct join_operator *join, size_t side, const struct value *values)
{
    struct value *place = side_of_pair(join, side);
    for (size_t c = 0; c < join->sides[side].columns.count; c++) place[c] = values != NULL ? values[c] : value_null();
}

/* Gives the row that stands on one side of the pair, without a partner. */
static bool emit_alone(struct join_operator *join, size_t side, int64_t weight)
{
    set_side(join, 1 - side, NULL);
    return flow_emit(&join->base, join->pair, weight);
}

static bool pair_matches(struct join_operator *join, int64_t weight, bool *out)
{
    struct evaluator *evaluator = &join->base.flow->evaluator;
    const struct value *result;
    *out = true;
    if (join->condition == NULL) return true;
    struct arena_mark mark = arena_mark(&join->row_arena);
    evaluator->sites = join->condition->sites;
    bool ok = expr_eval(evaluator, join->condition->expr, &join->pair_as_batch, &join->row_arena, &result);
    if (!ok && !flow_defer_error(join->base.flow, weight)) return false;
    *out = ok && value_is_true(*result);
    arena_release(&join->row_arena, mark);
    return evaluator_work(evaluator, 1);
}

/* Joins the bucket's changes with one row of the other side, and updates the matches of both. */
static bool meet(struct join_operator *join, struct join_entry *other)
{
    struct dataflow *flow = join->base.flow;
    size_t other_side = 1 - join->side;
    struct reader in = reader_of(other->row);
    int64_t gained = 0, weight;
    const struct stamp_list *partner_stamps = stamps_of_partner(join, other->row);
    arena_reset(&join->row_arena);
    if (!flow_decode_row(flow, join->sides[other_side].columns, &in, &join->row_arena, side_of_pair(join, other_side)))
        return false;
    for (struct row_change *change = join->bucket->changes; change != NULL; change = change->next) {
        bool matches;
        if (change->entry.weight == 0) continue;
        set_side(join, join->side, change->values);
        if (__builtin_mul_overflow(change->entry.weight, other->weight, &weight))
            return sql_fail(flow->state.err, "54000", "a join has too many rows");
        if (!pair_matches(join, weight, &matches)) return false;
        if (!matches) continue;
        if (join->sides[join->side].preserved) change->entry.matches += other->weight;
        gained += change->entry.weight;
        if (!emit_pair(join, change, partner_stamps, other->weight)) return false;
    }
    if (!join->sides[other_side].preserved || gained == 0) return true;
    other->matches += gained;
    if (other->matches == gained) return emit_alone(join, other_side, -other->weight);
    return other->matches != 0 || emit_alone(join, other_side, other->weight);
}

static bool meet_large_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct join_operator *join = scan->ctx;
    for (size_t i = 0; i < count; i++) {
        for (struct reader in = reader_of(rows[i].value); reader_left(&in) != 0;) {
            struct join_entry entry = take_entry(&in);
            int64_t matches = entry.matches;
            if (!meet(join, &entry) || (entry.matches != matches && !store_entry(join, rows[i].key, entry)))
                return false;
        }
    }
    return true;
}

static bool meet_bucket(struct join_operator *join, struct bytes key, struct bytes stored)
{
    const struct state *state = &join->base.flow->state;
    if (is_large(stored)) {
        put_entry_key(&join->key, key, (struct bytes){0});
        struct bytes entries = bytes_in_arena(&join->base.scratch, buf_view(&join->key));
        join->key.p[key.n] = KEY_AFTER_VALUES;
        struct bytes end = bytes_in_arena(&join->base.scratch, buf_view(&join->key));
        return state_scan(state, &(struct state_scan){.lo = entries, .hi = end, .page = meet_large_page, .ctx = join});
    }
    buf_clear(&join->bucket_value);
    buf_put_u8(&join->bucket_value, BUCKET_SMALL);
    for (struct reader in = bucket_content(stored); reader_left(&in) != 0;) {
        struct join_entry entry = take_entry(&in);
        if (!meet(join, &entry)) return false;
        put_entry(entry, &join->bucket_value);
    }
    struct bytes changed = buf_view(&join->bucket_value);
    return stored.n == 0 || bytes_equal(changed, stored) || state_put(state, key, changed);
}

/* ---- keeping rows ---- */

static bool store_large_head(struct join_operator *join, struct bytes key, uint64_t entry_count)
{
    const struct state *state = &join->base.flow->state;
    buf_clear(&join->value);
    buf_put_u8(&join->value, BUCKET_LARGE);
    buf_put_varint(&join->value, entry_count);
    return entry_count != 0 ? state_put(state, key, buf_view(&join->value)) : state_delete(state, key);
}

/* Adds the entries to a bucket that has `count` values. */
static bool store_bundles(struct join_operator *join, struct bytes entries, uint64_t count)
{
    for (struct reader in = reader_of(entries); reader_left(&in) != 0; count++) {
        const uint8_t *start = in.p;
        while (reader_left(&in) != 0 && in.p - start < BUNDLE_BYTES) take_entry(&in);
        buf_clear(&join->key);
        buf_put_bytes(&join->key, join->bucket->memo.key);
        buf_put_u8(&join->key, KEY_OF_BUNDLE);
        buf_put_be64(&join->key, count);
        if (!state_put(&join->base.flow->state, buf_view(&join->key), bytes_of(start, (size_t)(in.p - start))))
            return false;
    }
    return store_large_head(join, join->bucket->memo.key, count);
}

static bool change_large_bucket(struct join_operator *join, struct bytes stored)
{
    struct reader head = bucket_content(stored);
    uint64_t before = reader_varint(&head), count = before;
    if (join->bundles) {
        buf_clear(&join->bucket_value);
        for (const struct row_change *change = join->bucket->changes; change != NULL; change = change->next)
            put_entry(change->entry, &join->bucket_value);
        return store_bundles(join, buf_view(&join->bucket_value), count);
    }
    for (const struct row_change *change = join->bucket->changes; change != NULL; change = change->next) {
        struct reader in = reader_of(change->stored);
        struct join_entry entry = change->entry;
        if (entry.weight == 0) continue;
        entry.weight += take_entry(&in).weight;
        count = count + (entry.weight != 0) - (change->stored.p != NULL);
        if (!store_entry(join, change->memo.key, entry)) return false;
    }
    return count == before || store_large_head(join, join->bucket->memo.key, count);
}

static bool change_small_bucket(struct join_operator *join, struct bytes stored)
{
    const struct state *state = &join->base.flow->state;
    struct buf *entries = &join->bucket_value;
    uint64_t count = 0;
    buf_clear(entries);
    buf_put_u8(entries, BUCKET_SMALL);
    for (struct reader in = bucket_content(stored); reader_left(&in) != 0;) {
        struct join_entry entry = take_entry(&in);
        struct row_change *change = join->bucket->changes;
        while (change != NULL && (change->entry.weight == 0 || !bytes_equal(change->entry.row, entry.row)))
            change = change->next;
        if (change != NULL) change->entry.weight += entry.weight;
        else put_entry(entry, entries);
        count += change == NULL;
    }
    for (const struct row_change *change = join->bucket->changes; change != NULL; change = change->next) {
        if (change->entry.weight < 0) return state_corrupt(state);
        if (change->entry.weight > 0) put_entry(change->entry, entries);
        count += change->entry.weight > 0;
    }
    if (count == 0) return state_delete(state, join->bucket->memo.key);
    if (count == 1 || (count <= SMALL_ENTRIES_MAX && entries->n <= SMALL_BYTES_MAX))
        return state_put(state, join->bucket->memo.key, buf_view(entries));
    if (join->bundles) return store_bundles(join, bytes_of(entries->p + 1, entries->n - 1), 0);
    for (struct reader in = bucket_content(buf_view(entries)); reader_left(&in) != 0;) {
        struct join_entry entry = take_entry(&in);
        put_entry_key(&join->key, join->bucket->memo.key, entry.row);
        if (!store_entry(join, buf_view(&join->key), entry)) return false;
    }
    return store_large_head(join, join->bucket->memo.key, count);
}

/* ---- forgetting rows ---- */

static int64_t expiry_of(const struct join_side *side, int64_t time_us)
{
    return time_plus(time_us, MAX(side->reach_us, 0));
}

/* Rows are forgotten whose expiry is before this. */
static int64_t forgotten_until(const struct join_operator *join)
{
    return MIN(join->sides[0].watermark->committed_us, join->sides[1].watermark->committed_us);
}

static bool has_expired(struct join_operator *join, struct join_entry entry, bool *out)
{
    const struct join_side *side = &join->sides[join->side];
    struct value *row = side_of_pair(join, join->side);
    struct reader in = reader_of(entry.row);
    arena_reset(&join->row_arena);
    if (!flow_decode_row(join->base.flow, side->columns, &in, &join->row_arena, row)) return false;
    *out = expiry_of(side, row[column_list_find(side->columns, side->watermark->end_column)].i) < forgotten_until(join);
    return evaluator_work(&join->base.flow->evaluator, 1);
}

struct large_sweep {
    struct join_operator *join;
    uint64_t kept;
};

static bool sweep_large_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct large_sweep *sweep = scan->ctx;
    for (size_t i = 0; i < count; i++) {
        struct reader in = reader_of(rows[i].value);
        bool expired;
        if (!has_expired(sweep->join, take_entry(&in), &expired) ||
            (expired && !state_delete(&sweep->join->base.flow->state, rows[i].key)))
            return false;
        sweep->kept += !expired;
    }
    return true;
}

static bool sweep_bucket(struct join_operator *join, struct bytes key, struct bytes stored)
{
    const struct state *state = &join->base.flow->state;
    struct buf *entries = &join->bucket_value;
    if (is_large(stored)) {
        struct large_sweep sweep = {join};
        put_entry_key(&join->key, key, (struct bytes){0});
        return state_scan(state,
                          &(struct state_scan){.lo = buf_view(&join->key), .page = sweep_large_page, .ctx = &sweep}) &&
               store_large_head(join, key, sweep.kept);
    }
    buf_clear(entries);
    buf_put_u8(entries, BUCKET_SMALL);
    for (struct reader in = bucket_content(stored); reader_left(&in) != 0;) {
        struct join_entry entry = take_entry(&in);
        bool expired;
        if (!has_expired(join, entry, &expired)) return false;
        if (!expired) put_entry(entry, entries);
    }
    if (entries->n >= stored.n) return true;
    return entries->n > 1 ? state_put(state, key, buf_view(entries)) : state_delete(state, key);
}

/* A timer's name is its bucket's key, from the side on. */
static bool sweep_buckets(void *ctx, const struct bytes *names, size_t count)
{
    struct join_operator *join = ctx;
    struct flow_operator *op = &join->base;
    arena_reset(&op->scratch);
    struct bytes *keys = ARENA_ARRAY(&op->scratch, struct bytes, count), *stored;
    for (size_t i = 0; i < count; i++) {
        state_key_begin(&op->flow->state, op->number, &join->key);
        buf_put_bytes(&join->key, names[i]);
        keys[i] = bytes_in_arena(&op->scratch, buf_view(&join->key));
    }
    bool ok = state_get(&op->flow->state, keys, count, &op->scratch, &stored);
    for (size_t i = 0; ok && i < count; i++) ok = sweep_bucket(join, keys[i], stored[i]);
    return ok;
}

/* ---- a delta ---- */

/* Sorts the rows into buckets, and adds up the weights of equal ones. A row with a NULL key or time can never have a match. */
static bool gather_changes(struct join_operator *join, const struct delta *delta)
{
    struct flow_operator *op = &join->base;
    const struct join_side *side = &join->sides[join->side];
    const struct value **keys = ARENA_ARRAY(&op->scratch, const struct value *, join->key_count);
    const struct value *times = side->watermark != NULL ? delta->rows.columns[side->watermark->end_column] : NULL;
    if (!flow_eval(op, side->keys, join->key_count, &delta->rows, keys)) return false;
    struct value *values = ARENA_ARRAY(&op->scratch, struct value, side->columns.count);
    for (size_t r = 0; r < delta->rows.count; r++) {
        bool has_null = times != NULL && times[r].null, added;
        flow_read_row(delta, side->columns, r, values);
        state_key_begin(&op->flow->state, op->number, &join->key);
        buf_put_u8(&join->key, (uint8_t)join->side);
        size_t start = join->key.n;
        for (size_t k = 0; k < join->key_count; k++) {
            has_null = has_null || keys[k][r].null;
            value_encode_key(side->keys[k].expr->type, keys[k][r], 0, &join->key);
        }
        if (has_null) {
            op->stamp = delta_stamp(delta, r);
            set_side(join, join->side, values);
            if (side->preserved && !emit_alone(join, join->side, delta->weights[r])) return false;
            continue;
        }
        state_key_shorten(&join->key, start);
        if (times != NULL && !timers_set(&join->timers[join->side], expiry_of(side, times[r].i),
                                         bytes_of(join->key.p + start - 1, join->key.n - start + 1)))
            return false;
        struct bucket *bucket = memo_find(&join->buckets, &join->arena, buf_view(&join->key), sizeof *bucket, NULL);
        buf_clear(&join->value);
        flow_encode_row(op->flow, side->columns, values, &join->value);
        put_entry_key(&join->key, bucket->memo.key, buf_view(&join->value));
        struct row_change *change = memo_find(&join->changes, &join->arena, buf_view(&join->key), sizeof *change,
                                              &added);
        change->entry.weight += delta->weights[r];
        join->row_count++;
        if (delta->stamps != NULL) note_stamp(join, change, delta->stamps[r], delta->weights[r]);
        if (!added) continue;
        change->entry.row = bytes_in_arena(&join->arena, buf_view(&join->value));
        change->values = ARENA_ARRAY(&join->arena, struct value, side->columns.count);
        for (size_t c = 0; c < side->columns.count; c++)
            change->values[c] = join->may_bundle[join->side] ? value_copy(&join->arena, values[c]) : values[c];
        change->next = bucket->changes;
        bucket->changes = change;
    }
    return true;
}

/* Reads the entries that are to change in those of the buckets that are large. */
static bool read_entries(struct join_operator *join, size_t first, size_t bucket_count, const struct bytes *own_buckets)
{
    struct flow_operator *op = &join->base;
    struct bytes *keys = NULL, *stored;
    struct row_change **asked = NULL;
    size_t count = 0;
    for (size_t b = 0; b < bucket_count && !join->bundles; b++) {
        const struct bucket *bucket = memo_at(&join->buckets, first + b);
        for (struct row_change *change = bucket->changes; is_large(own_buckets[b]) && change != NULL;
             change = change->next) {
            keys = arena_grow(&op->scratch, keys, count, sizeof *keys);
            asked = arena_grow(&op->scratch, (void *)asked, count, sizeof(void *));
            keys[count] = change->memo.key;
            asked[count++] = change;
        }
    }
    for (size_t done = 0; done < count; done += STATE_BATCH_KEYS) {
        size_t batch = MIN(count - done, (size_t)STATE_BATCH_KEYS);
        if (!state_get(&op->flow->state, keys + done, batch, &op->scratch, &stored)) return false;
        for (size_t i = 0; i < batch; i++) asked[done + i]->stored = stored[i];
    }
    return true;
}

static bool emit_unmatched_changes(struct join_operator *join)
{
    for (const struct row_change *change = join->bucket->changes; change != NULL; change = change->next) {
        if (change->entry.weight == 0 || change->entry.matches != 0) continue;
        set_side(join, join->side, change->values);
        set_side(join, 1 - join->side, NULL);
        if (!emit_pair(join, change, NULL, 1)) return false;
    }
    return true;
}

static bool change_buckets(struct join_operator *join, size_t first, size_t count)
{
    struct flow_operator *op = &join->base;
    size_t side = join->side, side_offset = op->flow->state.prefix.n + 2;
    arena_reset(&op->scratch);
    struct bytes *keys = ARENA_ARRAY(&op->scratch, struct bytes, 2 * count), *stored;
    for (size_t b = 0; b < count; b++) {
        keys[b] = ((const struct bucket *)memo_at(&join->buckets, first + b))->memo.key;
        uint8_t *other = arena_copy(&op->scratch, keys[b].p, keys[b].n);
        other[side_offset] = (uint8_t)(1 - side);
        keys[count + b] = bytes_of(other, keys[b].n);
    }
    if (!state_get(&op->flow->state, keys, 2 * count, &op->scratch, &stored) ||
        !read_entries(join, first, count, stored))
        return false;
    for (size_t b = 0; b < count; b++) {
        join->bucket = memo_at(&join->buckets, first + b);
        if (!meet_bucket(join, keys[count + b], stored[count + b]) ||
            (join->sides[side].preserved && !emit_unmatched_changes(join)) ||
            !(is_large(stored[b]) ? change_large_bucket(join, stored[b]) : change_small_bucket(join, stored[b])) ||
            !evaluator_work(&op->flow->evaluator, 16))
            return false;
    }
    return true;
}

static bool apply_changes(struct join_operator *join)
{
    size_t count = memo_count(&join->buckets), distinct = memo_count(&join->changes);
    join->bundles = join->may_bundle[join->side] && distinct >= BUNDLED_ROWS_MIN &&
                    distinct >= join->row_count - join->row_count / 16;
    for (size_t first = 0; first < count; first += STATE_BATCH_KEYS)
        if (!change_buckets(join, first, MIN(count - first, (size_t)STATE_BATCH_KEYS))) return false;
    memo_clear(&join->buckets);
    memo_clear(&join->changes);
    arena_reset(&join->arena);
    join->row_count = 0;
    return flow_emit_rest(&join->base);
}

static bool push_join(struct flow_operator *op, size_t side, const struct delta *delta)
{
    struct join_operator *join = (struct join_operator *)op;
    if (side != join->side && !apply_changes(join)) return false;
    join->side = side;
    return gather_changes(join, delta) &&
           ((join->may_bundle[side] && join->arena.bytes < WAITING_BYTES_MAX) || apply_changes(join));
}

static bool finish_join(struct flow_operator *op)
{
    struct join_operator *join = (struct join_operator *)op;
    struct position *position = flow_position(op);
    if (!apply_changes(join)) return false;
    for (size_t side = 0; side < 2 && join->sides[side].watermark != NULL; side++) {
        join->side = side;
        if (!timers_fire(&join->timers[side], side == 0 ? &position->major : &position->minor, forgotten_until(join),
                         sweep_buckets, join))
            return false;
    }
    return true;
}

static void deinit_join(struct flow_operator *op)
{
    struct join_operator *join = (struct join_operator *)op;
    memo_clear(&join->buckets);
    memo_clear(&join->changes);
    memo_clear(&join->arrivals);
    arena_deinit(&join->arrival_arena);
    arena_deinit(&join->row_arena);
    arena_deinit(&join->arena);
    buf_deinit(&join->key);
    buf_deinit(&join->value);
    buf_deinit(&join->bucket_value);
    buf_deinit(&join->timers[0].key);
    buf_deinit(&join->timers[1].key);
}

/* Lets the operators of the right side run before those of the left. A left row that arrives in the same epoch as its match is
 * then never given with NULLs, for which an expression above could fail. Operators are numbered in the order of compiling. */
static void run_right_side_first(struct dataflow *flow, struct flow_operator *const inputs[2])
{
    size_t moved = 0;
    for (size_t i = 0; i < flow->operator_count; i++) {
        struct flow_operator *op = flow->operators[i];
        if (op->number <= inputs[0]->number || op->number > inputs[1]->number) continue;
        memmove(flow->operators + moved + 1, flow->operators + moved, (i - moved) * sizeof(void *));
        flow->operators[moved++] = op;
    }
}

struct flow_operator *flow_join(const struct join_side sides[2], size_t key_count, const struct flow_expr *condition)
{
    static const struct flow_class class = {.push = push_join, .finish = finish_join, .deinit = deinit_join};
    struct dataflow *flow = sides[0].input->flow;
    struct flow_operator *inputs[] = {sides[0].input, sides[1].input};
    struct join_operator *join = flow_add_operator(flow, &class, sizeof *join, inputs, 2);
    struct column_list *columns = &join->base.row_columns;
    join->base.append_only = true;
    for (size_t side = 0; side < 2; side++) {
        join->sides[side] = sides[side];
        join->may_bundle[side] = inputs[side]->append_only && !sides[side].preserved && sides[side].watermark == NULL;
        join->timers[side] = (struct timers){&join->base, (uint8_t)(2 + side), sides[0].reach_us + sides[1].reach_us,
                                             .before_key = 1};
        flow_route(&join->base, side,
                   (struct flow_routing){sides[side].keys, key_count, .others = sides[side].columns});
        join->base.append_only = join->base.append_only && inputs[side]->append_only && !sides[side].preserved;
        column_list_add_all(&flow->arena, columns, sides[side].columns.ids, sides[side].columns.count);
    }
    if (sides[0].preserved) run_right_side_first(flow, inputs);
    join->key_count = key_count;
    join->condition = condition;
    join->buckets.seed = join->changes.seed = join->arrivals.seed = flow->hash_seed;
    join->pair = ARENA_ARRAY(&flow->arena, struct value, columns->count);
    join->pair_as_batch = (struct batch){ARENA_ARRAY(&flow->arena, const struct value *, flow->builder.column_count),
                                         1};
    for (size_t c = 0; c < columns->count; c++) join->pair_as_batch.columns[columns->ids[c]] = &join->pair[c];
    return &join->base;
}
