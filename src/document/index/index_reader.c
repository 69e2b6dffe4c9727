/* index_reader.c - see index_reader.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Stored keys ascend in every field, whatever the index's pattern says. A run walks them as a tree with a level for each
 * field. A point descends to the next level at once. Any other interval is read in pages, in its field's direction.
 *
 * If a later field has bounds or the opposite direction, the entries that share this field's value form a group. The
 * groups that lie wholly in a page are filtered and sorted in memory. The run descends into a group that fills a page,
 * and so skips what lies outside the later bounds, or reads it from the other end. */
#include "document/index/index_reader.h"

#include "base/mem.h"
#include "document/collection_internal.h"
#include "document/value/key_size.h"

enum { LEVELS_MAX = INDEX_FIELDS_MAX + 1, PAGE_ROWS_MAX = 1024, GROUP_ROWS = 12, GET_BATCH = 64, SEEKS_MAX = 512 };

struct walk_level {
    struct key_bounds walked; /* the field's bounds, one point of them, or their hull */
    struct key_interval hull;
    size_t group_rows; /* a group of this size is worth descending into; 0: the level has no groups */
    size_t page_rows;
    size_t prefix_size, intervals_begun;
    struct buf lo, hi; /* the keys that are left of the current interval */
};

struct run {
    struct collection *collection;
    const struct index_plan *plan;
    struct walk_level *levels;
    size_t depth; /* of the levels in use; 0: the run has read its last page */
    size_t page_rows_max;
    struct buf prefix;
    struct doc_context page; /* only its arena is used */
    struct doc_list
        entries; /* keys without the plan's prefix, with descending fields inverted; each value is a struct entry */
    size_t taken;
};

struct entry {
    struct bytes id, order;
    struct bytes keys[]; /* of the fields; they follow each other and the plan's prefix in memory */
};

struct index_reader {
    struct plan_list waiting; /* the plans that have no run yet */
    size_t expected, run_count;
    struct run runs[];
};

/* ---- pages ---- */

static bool is_on_id(const struct run *run) { return run->plan->index == run->collection->indexes; }

static const struct entry *entry_at(const struct run *run, size_t i)
{
    ASSERT(i < run->entries.count && run->entries.entries != NULL);
    return (const void *)run->entries.entries[i].value.data.p;
}

/* The stored key, up to the end of a field. */
static struct bytes key_through(const struct run *run, const struct entry *entry, size_t field)
{
    const uint8_t *start = entry->keys[0].p - run->plan->prefix.n;
    return bytes_of(start, (size_t)(entry->keys[field].p - start) + entry->keys[field].n);
}

static void add_entry(struct run *run, struct bytes key, struct bytes id)
{
    const struct index_plan *plan = run->plan;
    size_t size = sizeof(struct entry) + plan->field_count * sizeof(struct bytes);
    struct entry *entry = arena_zalloc(&run->page.arena, size);
    struct bytes copy = doc_join(&run->page, key, id), rest = bytes_of(copy.p + plan->prefix.n, key.n - plan->prefix.n);
    entry->id = is_on_id(run) ? rest : bytes_of(copy.p + key.n, id.n);
    for (size_t i = 0; i < plan->field_count; i++) {
        size_t taken = i + 1 < plan->field_count ? key_size(rest, plan->index->keys == KEYS_EXACT) : rest.n;
        if (taken == 0)
            doc_fail(run->collection->context, DOC_INTERNAL_ERROR,
                     "index '%s' has a malformed key; reIndex builds it again",
                     bson_text(bson_get(plan->index->definition, "name")));
        entry->keys[i] = bytes_of(rest.p, taken);
        rest = bytes_of(rest.p + taken, rest.n - taken);
    }
    run->collection->keys_examined++;
    doc_list_add(&run->page, &run->entries, (struct bson){.data = bytes_of(entry, size)});
}

/* Bytes that ascend in the order of the plan's fields, or of its sorted ones. */
static struct bytes order_key(struct run *run, const struct entry *entry, bool only_sorted)
{
    uint8_t *key = arena_alloc(&run->page.arena, key_through(run, entry, run->plan->field_count - 1).n);
    size_t size = 0;
    for (size_t i = 0; i < run->plan->field_count; i++) {
        const struct plan_field *field = &run->plan->fields[i];
        for (size_t k = 0; (field->is_sorted || !only_sorted) && k < entry->keys[i].n; k++)
            key[size++] = entry->keys[i].p[k] ^ (field->descending ? 0xff : 0);
    }
    return bytes_of(key, size);
}

static void filter_and_sort(struct run *run)
{
    struct doc_context *context = run->collection->context;
    const struct index_plan *plan = run->plan;
    size_t kept = 0;
    for (size_t i = 0; i < run->entries.count && doc_poll(context); i++) {
        struct entry *entry = (struct entry *)entry_at(run, i);
        bool is_within = true;
        for (size_t k = 0; is_within && !plan->is_opaque && k < plan->field_count; k++)
            is_within = bounds_contain(context, plan->fields[k].bounds, entry->keys[k]);
        if (!is_within) continue;
        if (plan->run_count != 0) {
            entry->order = order_key(run, entry, true);
            run->entries.entries[i].key = order_key(run, entry, false);
        }
        run->entries.entries[kept++] = run->entries.entries[i];
    }
    run->entries.count = kept;
    if (plan->run_count != 0) doc_list_sort(&run->entries);
}

/* Returns whether it got all that it wanted, so that more may follow. */
static bool read_rows(struct run *run, const struct walk_level *level, bool descending, size_t wanted)
{
    struct doc_context *context = run->collection->context;
    unsigned flags = (descending ? DATA_REVERSE : 0) | (is_on_id(run) ? DATA_KEYS_ONLY : 0);
    struct data_cursor *cursor = data_scan(context->session, run->collection->table,
                                           (struct data_range){buf_view(&level->lo), buf_view(&level->hi)}, flags,
                                           wanted);
    const struct data_row *rows = NULL;
    struct error err;
    for (size_t count = 1; count != 0 && run->entries.count < wanted &&
                           doc_check_status(context, data_next(cursor, &rows, &count, &err), &err);)
        for (size_t i = 0; i < count && run->entries.count < wanted; i++) add_entry(run, rows[i].key, rows[i].value);
    data_cursor_close(cursor);
    return run->entries.count == wanted && doc_ok(context);
}

/* ---- the walk ---- */

static void set_key(struct buf *key, struct bytes start, struct bytes rest)
{
    buf_clear(key);
    buf_put_bytes(key, start);
    buf_put_bytes(key, rest);
}

static void descend(struct run *run, struct bytes key)
{
    buf_put_bytes(&run->prefix, key);
    if (run->prefix.n > INDEX_KEY_BYTES_MAX) return; /* no entry is that long */
    ASSERT(run->depth < run->plan->field_count);
    struct walk_level *level = &run->levels[run->depth++];
    level->prefix_size = run->prefix.n;
    level->intervals_begun = 0;
    buf_clear(&level->hi);
}

/* Goes on after all keys that begin so. */
static void pass(struct walk_level *level, bool descending, struct bytes start)
{
    if (descending) set_key(&level->hi, start, BYTES_LIT(""));
    else set_key(&level->lo, start, BYTES_LIT("\xff"));
}

static void read_page(struct run *run, size_t field)
{
    struct walk_level *level = &run->levels[field];
    bool descending = run->plan->fields[field].descending;
    if (!read_rows(run, level, descending, MAX(level->page_rows, MIN(level->group_rows, run->page_rows_max)))) {
        buf_clear(&level->hi);
        return;
    }
    size_t whole = run->entries.count;
    const struct entry *last = entry_at(run, whole - 1);
    level->page_rows = MIN(2 * whole, run->page_rows_max);
    if (level->group_rows == 0) {
        pass(level, descending, key_through(run, last, run->plan->field_count - 1));
        return;
    }
    while (whole != 0 && bytes_equal(entry_at(run, whole - 1)->keys[field], last->keys[field])) whole--;
    pass(level, descending, key_through(run, whole != 0 ? entry_at(run, whole - 1) : last, field));
    if (whole <= run->entries.count / 2) level->page_rows = 1;
    run->entries.count = whole;
    if (whole == 0) descend(run, last->keys[field]);
}

static const struct key_interval *next_interval(const struct run *run, size_t field)
{
    const struct walk_level *level = &run->levels[field];
    size_t begun = level->intervals_begun, count = level->walked.count;
    if (begun == count) return NULL;
    return &level->walked.intervals[run->plan->fields[field].descending ? count - 1 - begun : begun];
}

/* Points of the last field are whole keys, which are read together. Those of _id need no reading. */
static void read_points(struct run *run, size_t field)
{
    struct doc_context *context = run->collection->context;
    struct walk_level *level = &run->levels[field];
    struct bytes keys[GET_BATCH];
    struct data_value values[GET_BATCH];
    struct error err;
    size_t count = 0;
    for (; count < MIN(level->page_rows, (size_t)GET_BATCH); level->intervals_begun++) {
        const struct key_interval *next = next_interval(run, field);
        if (next == NULL || !next->is_point) break;
        values[count] = (struct data_value){.found = true};
        keys[count++] = doc_join(&run->page, buf_view(&run->prefix), next->lo);
    }
    level->page_rows = MIN(level->page_rows + count, run->page_rows_max);
    if (!is_on_id(run))
        doc_check_status(context,
                         data_get(context->session, run->collection->table, keys, count, DATA_NO_LOCK, 0, values, &err),
                         &err);
    for (size_t i = 0; i < count && doc_ok(context); i++)
        if (values[i].found) add_entry(run, keys[i], values[i].value);
}

/* Reads the next page, which may give no entries. */
static void advance(struct run *run)
{
    arena_deinit(&run->page.arena);
    run->entries = (struct doc_list){0};
    run->taken = 0;
    while (run->depth != 0 && doc_poll(run->collection->context)) {
        size_t field = run->depth - 1;
        struct walk_level *level = &run->levels[field];
        const struct key_interval *next = next_interval(run, field);
        run->prefix.n = level->prefix_size;
        if (level->hi.n != 0 && bytes_compare(buf_view(&level->lo), buf_view(&level->hi)) < 0) {
            read_page(run, field);
            break;
        }
        if (next == NULL) {
            run->depth--;
        } else if (!next->is_point || run->plan->is_opaque) {
            level->intervals_begun++;
            set_key(&level->lo, buf_view(&run->prefix), next->lo);
            set_key(&level->hi, buf_view(&run->prefix), next->hi);
        } else if (run->depth < run->plan->field_count) {
            level->intervals_begun++;
            descend(run, next->lo);
        } else {
            read_points(run, field);
            break;
        }
    }
    filter_and_sort(run);
}

/* ---- runs ---- */

/* The intervals of several fields multiply. Where they would be too many to seek, a field is read from its first to its last. */
static void limit_seeks(struct run *run)
{
    const struct index_plan *plan = run->plan;
    bool is_one_prefix = true;
    size_t seeks = 1;
    for (struct walk_level *level = run->levels; level < run->levels + plan->field_count; level++) {
        struct key_bounds bounds = level->walked;
        if (bounds.count > 1 && !is_one_prefix && seeks * bounds.count > SEEKS_MAX) {
            level->hull = (struct key_interval){bounds.intervals[0].lo, bounds.intervals[bounds.count - 1].hi};
            level->walked = (struct key_bounds){&level->hull, 1};
        }
        seeks *= level->walked.count;
        is_one_prefix &= bounds_are_one_key(bounds);
    }
    if (seeks == 0) run->depth = 0;
    bool has_groups = false;
    seeks = 1;
    for (size_t i = plan->field_count - 1; i > 0; i--) {
        has_groups |= !bounds_are_all(run->levels[i].walked) ||
                      plan->fields[i].descending != plan->fields[i - 1].descending;
        seeks *= run->levels[i].walked.count;
        run->levels[i - 1].group_rows = has_groups ? GROUP_ROWS * seeks : 0;
    }
}

/* `number` says which of the plan's runs this is; SIZE_MAX: all of them in one. */
static void run_begin(const struct index_reader *reader, struct run *run, const struct index_plan *plan, size_t number)
{
    ASSERT(plan->field_count != 0 && plan->field_count <= LEVELS_MAX);
    run->plan = plan;
    run->levels = mem_zalloc(plan->field_count * sizeof *run->levels);
    run->page_rows_max = MAX(PAGE_ROWS_MAX / reader->run_count, (size_t)GROUP_ROWS);
    for (size_t i = 0; i < plan->field_count; i++) {
        struct key_bounds bounds = plan->fields[i].bounds;
        run->levels[i].walked = bounds;
        run->levels[i].page_rows = MIN(1 + (reader->expected - 1) / reader->run_count, run->page_rows_max);
        if (plan->fields[i].is_sorted || bounds.count == 0) number = SIZE_MAX;
        if (number == SIZE_MAX) continue;
        run->levels[i].walked = (struct key_bounds){&bounds.intervals[number % bounds.count], 1};
        number /= bounds.count;
    }
    descend(run, plan->prefix);
    limit_seeks(run);
}

static void run_end(struct run *run)
{
    for (size_t i = 0; run->levels != NULL && i < run->plan->field_count; i++) {
        buf_deinit(&run->levels[i].lo);
        buf_deinit(&run->levels[i].hi);
    }
    mem_free(run->levels);
    buf_deinit(&run->prefix);
    arena_deinit(&run->page.arena);
    *run = (struct run){run->collection};
}

struct index_reader *index_reader_new(struct collection *collection, struct plan_list plans, bool merges,
                                      size_t expected)
{
    size_t run_count = !merges;
    for (size_t i = 0; merges && i < plans.count; i++) run_count += plans.plans[i].run_count;
    ASSERT(expected != 0 && run_count != 0 && run_count <= MERGED_RUNS_MAX);
    struct index_reader *reader = mem_zalloc(sizeof *reader + run_count * sizeof(struct run));
    *reader = (struct index_reader){merges ? (struct plan_list){0} : plans, expected, run_count};
    for (size_t i = 0; i < run_count; i++) reader->runs[i].collection = collection;
    struct run *run = reader->runs;
    for (size_t i = 0; merges && i < plans.count; i++)
        for (size_t number = 0; number < plans.plans[i].run_count; number++)
            run_begin(reader, run++, &plans.plans[i], number);
    return reader;
}

void index_reader_free(struct index_reader *reader)
{
    for (size_t i = 0; reader != NULL && i < reader->run_count; i++) run_end(&reader->runs[i]);
    mem_free(reader);
}

enum reader_step index_reader_step(struct index_reader *reader, struct bytes *out_id)
{
    struct run *least = NULL;
    if (!doc_poll(reader->runs->collection->context)) return READER_END;
    for (struct run *run = reader->runs; run < reader->runs + reader->run_count; run++) {
        if (run->taken < run->entries.count) {
            if (least == NULL ||
                bytes_compare(entry_at(run, run->taken)->order, entry_at(least, least->taken)->order) < 0)
                least = run;
        } else if (run->depth != 0) {
            advance(run);
            return READER_BUSY;
        }
    }
    if (least != NULL) {
        *out_id = entry_at(least, least->taken++)->id;
        return READER_ENTRY;
    }
    if (reader->waiting.count == 0) return READER_END;
    run_end(reader->runs);
    run_begin(reader, reader->runs, reader->waiting.plans++, SIZE_MAX);
    reader->waiting.count--;
    return READER_BUSY;
}

struct bytes index_reader_key(const struct index_reader *reader, size_t field)
{
    ASSERT(reader->run_count == 1 && reader->runs->taken != 0);
    return entry_at(reader->runs, reader->runs->taken - 1)->keys[field];
}

void index_reader_skip(struct index_reader *reader, size_t field)
{
    struct run *run = reader->runs;
    ASSERT(reader->run_count == 1 && run->taken != 0 && run->depth != 0);
    size_t first = run->taken - 1;
    struct bytes start = key_through(run, entry_at(run, first), field);
    while (run->taken < run->entries.count && bytes_equal(key_through(run, entry_at(run, run->taken), field), start))
        run->taken++;
    if (run->taken < run->entries.count) return;
    struct walk_level *level = &run->levels[run->depth - 1];
    if (first <= run->entries.count / 2) level->page_rows = reader->expected;
    if (run->depth > field + 1) run->depth = field + 1;
    else if (level->group_rows == 0 && bytes_compare(buf_view(&level->lo), stored_range(&run->page, start).hi) < 0)
        pass(level, false, start);
}
