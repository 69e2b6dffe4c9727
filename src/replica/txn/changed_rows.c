/* changed_rows.c - keeps a replica's list of changed head rows, in rows of its own.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A write is left out if the head that it replaces has a version within the current period. That version is a commit's time, and
 * no commit is applied before its time. So an earlier write of this period has listed the row.
 *
 * A backup of the moment M has every commit up to M. Any other was applied after M, so it is listed in the last period that began
 * by M, or in a later one.
 *
 * A partition may also have lost writes that the backup has: by a recovery, an older disk, or an asynchronous failover. Those rows are
 * in no list. But each of these events begins a term, and within one term the logs of all replicas are prefixes of one another. So
 * that period must have reached M, or the stamp that the backup saw, in the term in which it began.
 *
 * A replica of a multi-master table has no moments, and no hold reaches it. A backup asks it first, and then reads its newest rows. So
 * the question begins a period, at the replica's stamp, and the next backup needs the period that began at exactly that stamp.
 *
 *   state: stamp | is held | when the list began | the next page's number | count, periods | the open page's spans, to the end
 *   period: began | term | reached | its first page | bytes
 *   copy, in a snapshot: lp state | lp page, for each closed one. Without a state there is no list
 * Numbers are varints. */
#include "replica/txn/changed_rows.h"

#include "base/cluster_version.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "replica/host/host_internal.h"

enum {
    PERIODS_MAX = 16, /* failed backups, and those into other places, begin periods too */
    PAGE_BYTES = 512,
    SPAN_BYTES_MAX = 16 << 10,
    CARRIED_BYTES_MAX = 512 << 10, /* that a split or a merge copies on the event loop */
    BYTES_MIN = 16 << 10,
    BYTES_PER_KEY = 64,
    SPACE_AT = 6,   /* in a row's key */
    VERSION_AT = 2, /* in a head */
};

struct period {
    hlc_t began;
    uint64_t term; /* in which it began; 0: in another replica's log */
    hlc_t reached; /* the time of the last entry in that term */
    uint64_t first_page, bytes;
};

struct changed_rows {
    hlc_t stamp, began;
    bool is_held, is_dirty;
    uint64_t next_page;
    struct buf open_page;
    size_t count;
    struct period periods[PERIODS_MAX]; /* the oldest first */
};

static struct changed_rows *list_of(const struct replica *r) { return map_get(&r->host->changed_rows, (uintptr_t)r); }

/* NULL also if the rows have changed in another way. */
static struct changed_rows *valid_list_of(const struct replica *r)
{
    struct changed_rows *list = list_of(r);
    return list != NULL && list->stamp == r->write_stamp ? list : NULL;
}

static struct period *current(struct changed_rows *list) { return &list->periods[list->count - 1]; }

static struct change_pages pages_from(const struct replica *r, uint64_t first)
{
    return (struct change_pages){r->partition_id, r->replica_id, list_of(r)->began, first, list_of(r)->next_page};
}

/* ---- periods ---- */

static void put_page(struct replica *r, uint64_t number, struct bytes spans)
{
    struct change_pages pages = pages_from(r, 0);
    struct buf row = {0};
    change_page_row(&pages, number, &row);
    rows_put_brief(r->host->rows, buf_view(&row), spans);
    buf_deinit(&row);
}

static void close_page(struct replica *r)
{
    struct changed_rows *list = list_of(r);
    if (list->open_page.n == 0) return;
    put_page(r, list->next_page++, buf_view(&list->open_page));
    buf_deinit(&list->open_page);
}

/* The list ends with its last period. */
static void drop_oldest_period(struct replica *r)
{
    struct changed_rows *list = list_of(r);
    struct change_pages pages = pages_from(r, list->periods[0].first_page);
    struct buf row = {0};
    if (--list->count != 0) pages.end = list->periods[1].first_page;
    memmove(list->periods, list->periods + 1, list->count * sizeof *list->periods);
    for (uint64_t number = pages.first; number < pages.end; number++, buf_clear(&row)) {
        change_page_row(&pages, number, &row);
        rows_delete(r->host->rows, buf_view(&row));
    }
    if (list->count == 0) {
        row_system(&row, r->partition_id, SYSTEM_CHANGED_ROWS, BYTES_LIT(""));
        rows_delete(r->host->rows, buf_view(&row));
        changed_rows_free(r);
    }
    buf_deinit(&row);
}

static struct changed_rows *begin_list(struct replica *r, const struct changed_rows *state)
{
    struct changed_rows *list = mem_copy(state, sizeof *state);
    ASSERT(list_of(r) == NULL);
    map_set(&r->host->changed_rows, (uintptr_t)r, list);
    return list;
}

static void end_list(struct replica *r)
{
    while (list_of(r) != NULL) drop_oldest_period(r);
}

static void begin_period(struct replica *r, hlc_t ts, uint64_t term)
{
    struct changed_rows *list = list_of(r);
    if (list == NULL) list = begin_list(r, &(struct changed_rows){r->write_stamp, ts});
    if (list->count == PERIODS_MAX) drop_oldest_period(r);
    close_page(r);
    list->is_dirty = true;
    list->periods[list->count++] = (struct period){ts, term, ts, list->next_page};
}

/* ---- listing ---- */

static bool is_over_bound(const struct replica *r)
{
    uint64_t bytes = 0, keys = (uint64_t)MAX(r->counters.keys, 0);
    const struct changed_rows *list = list_of(r);
    for (size_t i = 0; i < list->count; i++) bytes += list->periods[i].bytes;
    return bytes > MIN(BYTES_MIN + BYTES_PER_KEY * keys, (uint64_t)CHANGED_SPANS_BYTES_MAX);
}

static struct bytes without_table(struct bytes row)
{
    return bytes_of(row.p + ROW_TABLE_BYTES, row.n - ROW_TABLE_BYTES);
}

static void add_span(struct replica *r, struct row_span span)
{
    struct changed_rows *list = list_of(r);
    size_t before = list->open_page.n;
    if (span.lo.n + span.hi.n > SPAN_BYTES_MAX) {
        end_list(r);
        return;
    }
    row_span_put(&span, &list->open_page);
    current(list)->bytes += list->open_page.n - before;
    if (list->open_page.n < PAGE_BYTES) return;
    close_page(r);
    while (list_of(r) != NULL && is_over_bound(r)) drop_oldest_period(r);
}

/* Each space of an ordered table is one range of rows. No op deletes or ingests a range of another kind. */
static void add_range(struct replica *r, struct bytes lo, struct bytes hi)
{
    struct buf heads_lo = {0}, heads_hi = {0};
    if (!place_ordered(r->by)) {
        end_list(r);
        return;
    }
    row_range_of_space(&heads_lo, &heads_hi, r->table, &r->lo, &r->hi, SPACE_HEAD);
    if (bytes_compare(lo, buf_view(&heads_lo)) < 0) lo = buf_view(&heads_lo);
    if (bytes_compare(hi, buf_view(&heads_hi)) > 0) hi = buf_view(&heads_hi);
    if (bytes_compare(lo, hi) < 0) add_span(r, (struct row_span){without_table(lo), without_table(hi)});
    buf_deinit(&heads_lo);
    buf_deinit(&heads_hi);
}

/* A worker's stage may have put its rows early, and after a crash an ingested row may be from the future. Neither is an earlier write. */
static bool is_listed_already(struct replica *r, const struct applied_writes *writes, struct bytes row)
{
    struct bytes old;
    if (writes->stage != &r->host->stage || rows_get_front(r->host->rows, row, &old) != ST_OK ||
        old.n < VERSION_AT + sizeof(hlc_t))
        return false;
    hlc_t version = get_u64(old.p + VERSION_AT);
    hlc_t began = MUTATION("backup_lists_rows_once") ? list_of(r)->began : current(list_of(r))->began;
    return version > began && version < writes->first_ts;
}

/* An op that changes a key's elements also writes its head. */
static void add_writes(struct replica *r, const struct applied_writes *writes)
{
    const struct stage *stage = writes->stage;
    for (size_t i = 0; i < stage->count && list_of(r) != NULL; i++) {
        struct bytes row = stage_key(stage, i);
        if (row.n <= SPACE_AT || get_be32(row.p) != r->table || row.p[SPACE_AT] != SPACE_HEAD) continue;
        if (stage->list[i].deleted && MUTATION("backup_misses_deletions")) continue;
        if (!is_listed_already(r, writes, row)) add_span(r, (struct row_span){without_table(row)});
    }
    for (struct reader in = reader_of(buf_view(&stage->ranges)); reader_left(&in) != 0 && list_of(r) != NULL;) {
        struct bytes lo = reader_lp(&in);
        add_range(r, lo, reader_lp(&in));
    }
    if (writes->ingested.lo.n != 0 && list_of(r) != NULL) add_range(r, writes->ingested.lo, writes->ingested.hi);
}

static bool may_begin_list(const struct replica *r)
{
    const struct catalog *catalog = r->host->catalog;
    return catalog != NULL && catalog->cluster_version >= FEATURE_RANGE_STAMPS && !is_dealt(r->by);
}

void changed_rows_note(struct replica *r, const struct applied_writes *writes, hlc_t stamp)
{
    struct changed_rows *list = list_of(r);
    if (list == NULL && !writes->is_held) return;
    if (list != NULL && list->stamp != r->write_stamp) end_list(r);
    else if (list != NULL && stamp != r->write_stamp) add_writes(r, writes);
    list = list_of(r);
    bool is_same_term = list != NULL && current(list)->term == writes->term;
    if (is_same_term) current(list)->reached = writes->last_ts;
    if (writes->is_held && (list != NULL ? !list->is_held || !is_same_term : may_begin_list(r)))
        begin_period(r, writes->last_ts, writes->term);
    if ((list = list_of(r)) == NULL) return;
    list->is_dirty = list->is_dirty || list->stamp != stamp || list->is_held != writes->is_held;
    list->stamp = stamp;
    list->is_held = writes->is_held;
}

/* ---- splits and merges ---- */

/* What the current periods of one or two replicas have in common, and all that they list. */
struct carried {
    hlc_t began, reached;
    bool is_held;
    struct buf spans;
};

static bool carry_from(struct replica *r, struct carried *carried)
{
    struct changed_rows *list = valid_list_of(r);
    struct op_view view;
    if (list == NULL || current(list)->bytes > CARRIED_BYTES_MAX) return false;
    const struct period *period = current(list);
    struct change_pages pages = pages_from(r, period->first_page);
    stage_view(&r->host->stage, false, &view);
    if (pages.first != pages.end && change_pages_read(&view, &pages, &carried->spans) != ST_OK) return false;
    buf_put_bytes(&carried->spans, buf_view(&list->open_page));
    carried->began = MAX(carried->began, period->began);
    if (period->term != r->applied_term) carried->reached = MIN(carried->reached, period->reached);
    carried->is_held = carried->is_held && list->is_held;
    return true;
}

static void carry_to(struct replica *r, const struct carried *carried, hlc_t ts, hlc_t stamp)
{
    struct changed_rows state = {stamp, ts, carried->is_held, .is_dirty = true, .count = 1};
    struct reader in = reader_of(buf_view(&carried->spans));
    state.periods[0] = (struct period){carried->began, .reached = carried->reached};
    (void)begin_list(r, &state);
    for (struct row_span span; list_of(r) != NULL && row_span_get(&in, &span);) add_span(r, span);
    if (in.failed) end_list(r);
}

void changed_rows_split(struct replica *parent, struct replica *child, hlc_t ts)
{
    struct carried carried = {.reached = ts, .is_held = true};
    if (carry_from(parent, &carried)) carry_to(child, &carried, ts, child->write_stamp);
    buf_deinit(&carried.spans);
}

void changed_rows_merge(struct replica *left, struct replica *right, hlc_t ts)
{
    struct carried carried = {.reached = ts, .is_held = true};
    bool has_both = carry_from(left, &carried) && carry_from(right, &carried);
    end_list(left);
    if (has_both) carry_to(left, &carried, ts, ts);
    buf_deinit(&carried.spans);
}

/* ---- the state's row ---- */

static void put_state(const struct changed_rows *list, struct buf *out)
{
    const uint64_t front[] = {list->stamp, list->is_held, list->began, list->next_page, list->count};
    for (size_t i = 0; i < ARRAY_COUNT(front); i++) buf_put_varint(out, front[i]);
    for (const struct period *p = list->periods; p < list->periods + list->count; p++) {
        const uint64_t numbers[] = {p->began, p->term, p->reached, p->first_page, p->bytes};
        for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(out, numbers[i]);
    }
    buf_put_bytes(out, buf_view(&list->open_page));
}

void changed_rows_save(struct replica *r)
{
    struct changed_rows *list = list_of(r);
    struct buf row = {0}, value = {0};
    if (list == NULL || !list->is_dirty) return;
    list->is_dirty = false;
    put_state(list, &value);
    row_system(&row, r->partition_id, SYSTEM_CHANGED_ROWS, BYTES_LIT(""));
    rows_put_brief(r->host->rows, buf_view(&row), buf_view(&value));
    buf_deinit(&row);
    buf_deinit(&value);
}

static bool has_sound_pages(const struct changed_rows *list)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->periods[i].first_page > (i + 1 < list->count ? list->periods[i + 1].first_page : list->next_page))
            return false;
    return list->next_page - list->periods[0].first_page <= CHANGED_SPANS_BYTES_MAX / PAGE_BYTES + 2 * PERIODS_MAX;
}

void changed_rows_load(struct replica *r, struct bytes saved)
{
    struct reader in = reader_of(saved);
    struct changed_rows list = {reader_varint(&in)};
    list.is_held = reader_varint(&in) != 0;
    list.began = reader_varint(&in);
    list.next_page = reader_varint(&in);
    list.count = reader_varint(&in);
    if (list.count == 0 || list.count > PERIODS_MAX) return;
    for (struct period *p = list.periods; p < list.periods + list.count; p++) {
        uint64_t *numbers[] = {&p->began, &p->term, &p->reached, &p->first_page, &p->bytes};
        for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) *numbers[i] = reader_varint(&in);
    }
    if (in.failed || !has_sound_pages(&list)) return;
    buf_put_bytes(&list.open_page, reader_bytes(&in, reader_left(&in)));
    (void)begin_list(r, &list);
}

void changed_rows_free(struct replica *r)
{
    struct changed_rows *list = map_remove(&r->host->changed_rows, (uintptr_t)r);
    if (list != NULL) buf_deinit(&list->open_page);
    mem_free(list);
    if (r->host->changed_rows.count == 0) map_deinit(&r->host->changed_rows);
}

/* ---- snapshots ---- */

void changed_rows_begin_copy(const struct replica *r, struct changed_rows_copy *out)
{
    const struct changed_rows *list = valid_list_of(r);
    if (list == NULL) return;
    put_state(list, &out->state);
    out->pages = pages_from(r, list->periods[0].first_page);
}

void changed_rows_put_copy(const struct changed_rows_copy *copy, struct engine *engine,
                           const struct engine_snapshot *snapshot, struct buf *out)
{
    struct buf all = {0}, row = {0};
    struct error ignored;
    enum status st = ST_OK;
    buf_put_lp(&all, buf_view(&copy->state));
    for (uint64_t number = copy->pages.first; number < copy->pages.end; number++, buf_clear(&row)) {
        struct engine_value page;
        change_page_row(&copy->pages, number, &row);
        if ((st = engine_get_at(engine, snapshot, buf_view(&row), ENGINE_DISK, &page, &ignored)) != ST_OK) break;
        buf_put_lp(&all, page.bytes);
        engine_value_release(&page);
    }
    buf_put_lp(out, st == ST_OK ? buf_view(&all) : BYTES_LIT(""));
    buf_deinit(&all);
    buf_deinit(&row);
}

/* The periods stay as they are, as both replicas have one log. The list's new beginning gives its pages rows that no earlier list of
 * this replica has used. */
void changed_rows_install_copy(struct replica *r, struct bytes copy)
{
    struct reader in = reader_of(copy);
    end_list(r);
    changed_rows_load(r, reader_lp(&in));
    struct changed_rows *list = list_of(r);
    if (list == NULL) return;
    list->began = r->applied_ts;
    list->is_dirty = true;
    struct change_pages pages = pages_from(r, list->periods[0].first_page);
    for (uint64_t number = pages.first; number < pages.end; number++) put_page(r, number, reader_lp(&in));
    if (MUTATION("backup_forgets_moved_changes")) buf_clear(&list->open_page);
    if (reader_done(&in)) changed_rows_save(r); /* the applied row has come with the snapshot's files */
    else end_list(r);
}

/* ---- answering ---- */

/* The first period that may list a commit after `since`. NULL: the list does not reach back, or is of another history. */
static const struct period *find_start(const struct changed_rows *list, hlc_t since, hlc_t earlier_stamp)
{
    const struct period *start = NULL;
    for (const struct period *p = list->periods; p < list->periods + list->count && p->began <= since; p++) start = p;
    return start != NULL && start->reached >= MIN(since, earlier_stamp) ? start : NULL;
}

static void begin_period_at_stamp(struct replica *r)
{
    if (valid_list_of(r) == NULL) end_list(r);
    if (list_of(r) != NULL && current(list_of(r))->began == r->write_stamp) return;
    begin_period(r, r->write_stamp, r->applied_term);
    changed_rows_save(r);
}

void changed_rows_answer(struct replica *r, hlc_t since, hlc_t earlier_stamp, struct buf *out)
{
    bool is_multi = r->by.kind == EVERYWHERE;
    if (is_multi) since = earlier_stamp;
    const struct changed_rows *list = valid_list_of(r);
    const struct period *start = list != NULL ? find_start(list, since, earlier_stamp) : NULL;
    if (is_multi && start != NULL && start->began != earlier_stamp) start = NULL;
    if (is_multi && start != NULL && MUTATION("backup_skips_a_period")) since = earlier_stamp = r->write_stamp;
    buf_put_varint(out, r->write_stamp);
    buf_put_varint(out, (uint64_t)MAX(r->counters.keys, 0));
    if (r->write_stamp == earlier_stamp && earlier_stamp <= since) {
        change_pages_put(&(struct change_pages){0}, out);
    } else if (start != NULL) {
        struct change_pages pages = pages_from(r, start->first_page);
        change_pages_put(&pages, out);
        buf_put_bytes(out, buf_view(&list->open_page));
    }
    if (is_multi) begin_period_at_stamp(r);
}
