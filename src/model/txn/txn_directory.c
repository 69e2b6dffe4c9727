/* txn_directory.c - a partition's records of transactions that are being committed, and their intents.
 * SPDX-License-Identifier: Apache-2.0
 *
 * From cluster version 3, further records lie under the attempt 0, and a record can have lock intents (modes 4 to 7). A
 * piece can then name locks: in the value of a version or existence check (mode u8, timestamp varint), or as items of
 * the kinds 10 (a range) and 11 (a key). The record of a commit that writes history blocks has the flag 2^27, and its
 * pieces hold only writes.
 *
 * Each record is a row, and the rows of a partition are numbered without gaps. So an op checks every intent with one
 * look-up in memory for each record, and with none while a counter says that there are no records; a scan would have to
 * step over the tombstones of earlier records. Before cluster version 3, all records share the first row. */
#include "model/txn/txn_directory.h"

#include <stdlib.h>

#include "base/buf_array.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/txn/txn_exact.h"

/* attempt u64 | owner u64 | priority u64 | prepare_ts u64 | commit_ts u64 | state u8 | is_decision u8 | flags varint |
 * pieces varint | pieces_resolved varint | decider lp | participants lp | intents lp |
 * with TXN_FLAG_EXACT: the span's modes u8 | first lp | last lp */
void txn_record_put(const struct txn_record *record, struct buf *out)
{
    buf_put_u64(out, record->attempt);
    buf_put_u64(out, record->owner);
    buf_put_u64(out, record->priority);
    buf_put_u64(out, record->prepare_ts);
    buf_put_u64(out, record->commit_ts);
    buf_put_u8(out, (uint8_t)record->state);
    buf_put_u8(out, record->is_decision);
    buf_put_varint(out, record->flags);
    buf_put_varint(out, record->pieces);
    buf_put_varint(out, record->pieces_resolved);
    buf_put_lp(out, record->decider);
    buf_put_lp(out, record->participants);
    buf_put_lp(out, record->intents);
    if (!(record->flags & TXN_FLAG_EXACT)) return;
    buf_put_u8(out, record->span.modes);
    buf_put_lp(out, record->span.first);
    buf_put_lp(out, record->span.last);
}

bool txn_record_get(struct reader *in, struct txn_record *out)
{
    if (reader_left(in) == 0) return false;
    out->attempt = reader_u64(in);
    out->owner = reader_u64(in);
    out->priority = reader_u64(in);
    out->prepare_ts = reader_u64(in);
    out->commit_ts = reader_u64(in);
    uint8_t state = reader_u8(in);
    out->state = (enum txn_state)state;
    out->is_decision = reader_u8(in) != 0;
    out->flags = reader_varint(in);
    out->pieces = (uint32_t)reader_varint(in);
    out->pieces_resolved = (uint32_t)reader_varint(in);
    out->decider = reader_lp(in);
    out->participants = reader_lp(in);
    out->intents = reader_lp(in);
    out->span = (struct intent_span){0};
    if (out->flags & TXN_FLAG_EXACT) {
        out->span.modes = reader_u8(in);
        out->span.first = reader_lp(in);
        out->span.last = reader_lp(in);
    }
    in->failed = in->failed || state < RECORD_PREPARED || state > RECORD_ABORTED;
    return !in->failed;
}

/* ---- intents ---- */

static void intent_put(struct intent intent, struct buf *out)
{
    buf_put_u8(out, (uint8_t)intent.mode);
    buf_put_lp(out, intent.lo);
    buf_put_lp(out, intent.hi);
}

bool intent_get(struct reader *in, struct intent *out)
{
    if (reader_left(in) == 0) return false;
    out->mode = (enum intent_mode)reader_u8(in);
    out->lo = reader_lp(in);
    out->hi = reader_lp(in);
    return !in->failed;
}

void intents_add(struct intents *set, struct intent intent)
{
    intent_put(intent, &set->encoded);
    set->count++;
}

void intents_add_key(struct intents *set, const struct op_view *view, struct bytes key, enum intent_mode mode)
{
    uint8_t space[256];
    bool fits = 16 + 2 * key.n <=
                sizeof space; /* a row has at most 13 bytes besides the key's, each of which may be escaped */
    struct buf row = fits ? (struct buf){.p = space, .cap = sizeof space} : (struct buf){0};
    row_head(&row, view->table, view->by, key);
    intents_add(set, (struct intent){.mode = mode, .lo = buf_view(&row)});
    if (!fits) buf_deinit(&row);
}

/* A total order, so that every replica sorts alike. */
static int compare_intents(const void *left, const void *right)
{
    const struct intent *a = left, *b = right;
    int order = bytes_compare(a->lo, b->lo);
    if (order == 0) order = bytes_compare(a->hi, b->hi);
    return order != 0 ? order : (int)a->mode - (int)b->mode;
}

/* The caller frees the array. */
static struct intent *decode_sorted(struct bytes encoded, size_t *out_count)
{
    struct intent one;
    size_t count = 0;
    for (struct reader in = reader_of(encoded); intent_get(&in, &one);) count++;
    struct intent *all = mem_alloc((count + 1) * sizeof *all);
    struct reader in = reader_of(encoded);
    bool sorted = true;
    for (size_t i = 0; i < count; i++) {
        intent_get(&in, &all[i]);
        sorted = sorted && (i == 0 || compare_intents(&all[i - 1], &all[i]) <= 0);
    }
    if (!sorted) qsort(all, count, sizeof *all, compare_intents);
    *out_count = count;
    return all;
}

/* Sorted intents are cut into groups where neighbours share fewer than this many bytes: the longest such length that makes no
 * more than count_max groups. Keys of different relations or slots then stay apart for as long as possible. */
static size_t grouping_prefix(const struct intent *all, size_t count, size_t count_max)
{
    enum { PREFIX_MAX = 128 };
    size_t cuts_at[PREFIX_MAX + 1] = {0}, groups = 1, prefix = 0;
    for (size_t i = 1; i < count; i++) cuts_at[MIN(bytes_common_prefix(all[i - 1].lo, all[i].lo), PREFIX_MAX)]++;
    while (prefix < PREFIX_MAX && groups + cuts_at[prefix] <= count_max) groups += cuts_at[prefix++];
    return prefix;
}

static void put_covering(const struct intent *group, size_t count, struct buf *out)
{
    struct intent cover = group[0];
    struct buf end = {0}, candidate = {0};
    for (size_t i = 0; count > 1 && i < count; i++) {
        cover.mode = MAX(cover.mode, group[i].mode);
        buf_clear(&candidate);
        buf_put_bytes(&candidate, group[i].hi.n != 0 ? group[i].hi : group[i].lo);
        if (group[i].hi.n == 0 && !MUTATION("txn_widened_intent_misses_last_key")) buf_put_u8(&candidate, 0);
        if (bytes_compare(buf_view(&candidate), buf_view(&end)) <= 0) continue;
        buf_clear(&end);
        buf_put_bytes(&end, buf_view(&candidate));
        cover.hi = buf_view(&end);
    }
    intent_put(cover, out);
    buf_deinit(&end);
    buf_deinit(&candidate);
}

static void condense_family(const struct intent *all, size_t count, size_t count_max, struct buf *out)
{
    size_t prefix = count > count_max ? grouping_prefix(all, count, count_max) : SIZE_MAX, groups = 0;
    for (size_t first = 0, end; first < count; first = end) {
        for (end = first + 1; end < count && bytes_common_prefix(all[end - 1].lo, all[end].lo) >= prefix;) end++;
        put_covering(all + first, end - first, out);
        groups++;
    }
    ASSERT(groups <= count_max); /* model/txn invariant 6 */
}

static bool is_lock(enum intent_mode mode) { return mode > INTENT_DELETE; }

void intents_condense(struct bytes encoded, size_t count_max, struct buf *out)
{
    size_t count, lock_count = 0, other_count = 0;
    ASSERT(count_max != 0);
    struct intent *all = decode_sorted(encoded, &count), *locks = mem_alloc((count + 1) * sizeof *locks);
    for (size_t i = 0; i < count; i++) {
        if (is_lock(all[i].mode)) locks[lock_count++] = all[i];
        else all[other_count++] = all[i];
    }
    condense_family(all, other_count, count_max, out);
    condense_family(locks, lock_count, count_max, out);
    mem_free(locks);
    mem_free(all);
}

/* The lock that an intent stands for, or that its write needs. */
static enum lock_mode lock_of(enum intent_mode mode)
{
    if (is_lock(mode)) return (enum lock_mode)(mode - INTENT_DELETE);
    return mode == INTENT_DELETE ? LOCK_EXCLUSIVE : mode == INTENT_WRITE ? LOCK_UPDATE : LOCK_NONE;
}

static bool modes_conflict(enum intent_mode a, enum intent_mode b)
{
    enum intent_mode stronger = MAX(a, b), weaker = MIN(a, b);
    if (is_lock(stronger)) return lock_modes_conflict(lock_of(a), lock_of(b));
    return stronger == INTENT_DELETE || (stronger == INTENT_WRITE && weaker != INTENT_EXISTS);
}

bool intent_modes_conflict(enum intent_mode mode, uint8_t other_bits)
{
    for (enum intent_mode other = INTENT_EXISTS; other <= INTENT_LOCK_EXCLUSIVE; other++)
        if (other_bits & intent_bit(other) && modes_conflict(mode, other)) return true;
    return false;
}

/* A query's intents: single rows in order for a binary search, and the few ranges after them. */
struct searchable {
    struct intent *all;
    size_t rows, count;
};

static struct searchable searchable_of(struct bytes encoded)
{
    struct searchable s = {0};
    s.all = decode_sorted(encoded, &s.count);
    for (size_t i = 0; i < s.count; i++) {
        if (s.all[i].hi.n != 0) continue;
        struct intent row = s.all[i];
        s.all[i] = s.all[s.rows];
        s.all[s.rows++] = row;
    }
    return s;
}

/* How many of the single rows are below a row. */
static size_t rows_below(const struct searchable *s, struct bytes row)
{
    size_t first = 0;
    for (size_t end = s->rows; first < end;) {
        size_t middle = first + (end - first) / 2;
        if (bytes_compare(s->all[middle].lo, row) < 0) first = middle + 1;
        else end = middle;
    }
    return first;
}

static bool conflicts_with(const struct searchable *s, const struct intent *theirs)
{
    for (size_t i = rows_below(s, theirs->lo); i < s->rows && intent_ends_after(theirs, s->all[i].lo); i++)
        if (modes_conflict(s->all[i].mode, theirs->mode)) return true;
    for (size_t i = s->rows; i < s->count; i++) {
        const struct intent *ours = &s->all[i];
        if (modes_conflict(ours->mode, theirs->mode) && intent_ends_after(ours, theirs->lo) &&
            intent_ends_after(theirs, ours->lo))
            return true;
    }
    return false;
}

/* ---- the directory ---- */

void txn_piece_row(const struct op_view *view, uint64_t attempt, uint32_t number, struct buf *out)
{
    row_prefix(out, view->table, view->lo, SPACE_TRANSACTION);
    buf_put_be64(out, attempt);
    buf_put_be32(out, number);
}

void txn_directory_row(const struct op_view *view, uint32_t number, struct buf *out)
{
    if (number == 0) row_prefix(out, view->table, view->lo, SPACE_TRANSACTION);
    else txn_piece_row(view, 0, number, out);
}

/* Goes through the records. What it gives is borrowed until the view's next call, which only `walk_next` may make. */
struct walk {
    struct op_view *view;
    uint64_t records_left;
    uint32_t rows_read;
    struct buf key;
    struct bytes row;
    struct reader in; /* the rest of row */
    enum status status;
};

static struct walk walk_of(struct op_view *view)
{
    return (struct walk){.view = view, .records_left = view->counters->transactions};
}

static bool walk_next(struct walk *w, struct txn_record *out)
{
    if (w->records_left == 0) return false;
    if (w->rows_read == 0 || reader_left(&w->in) == 0) {
        if (w->rows_read < 2) {
            buf_clear(&w->key);
            txn_directory_row(w->view, w->rows_read, &w->key);
        } else {
            put_be32(w->key.p + w->key.n - 4, w->rows_read);
        }
        w->rows_read++;
        w->status = w->view->get(w->view->ctx, buf_view(&w->key), &w->row);
        if (w->status != ST_OK) return false;
        w->in = reader_of(w->row);
    }
    w->records_left--;
    if (!txn_record_get(&w->in, out)) w->status = ST_CORRUPT;
    return w->status == ST_OK;
}

static enum status walk_end(struct walk *w)
{
    buf_deinit(&w->key);
    if (w->status != ST_NOT_FOUND) return w->status;
    return w->view->as_of ? ST_OK : ST_CORRUPT; /* a view of the past shows heads and elements only */
}

enum status txn_directory_list(struct op_view *view, struct buf *out)
{
    struct walk w = walk_of(view);
    for (struct txn_record record; walk_next(&w, &record);) txn_record_put(&record, out);
    return walk_end(&w);
}

/* Lock intents count only until the decision. */
static uint8_t modes_in_force(const struct txn_record *record)
{
    bool locks = record->state == RECORD_PREPARED && !MUTATION("txn_lock_intents_ignored");
    return locks ? UINT8_MAX : (uint8_t)(intent_bit(INTENT_LOCK_KEY_SHARE) - 1);
}

static bool record_blocks(const struct txn_record *record, const struct searchable *ours)
{
    struct intent theirs;
    for (struct reader in = reader_of(record->intents); intent_get(&in, &theirs);)
        if (modes_in_force(record) & intent_bit(theirs.mode) && conflicts_with(ours, &theirs)) return true;
    return false;
}

/* Some of a query's intents, which lie in the span of a record and have to be looked for in its lists. */
struct suspect {
    uint64_t attempt, priority;
    uint8_t modes;
    size_t first, count; /* in searchable.all */
};

static void note_suspects(const struct txn_record *record, const struct searchable *ours, struct buf *suspects)
{
    const struct intent_span *span = &record->span;
    struct suspect s = {record->attempt, record->priority, span->modes & modes_in_force(record)};
    bool may_conflict = false;
    if (s.modes == 0) return;
    s.first = rows_below(ours, span->first);
    for (; s.first + s.count < ours->rows && bytes_compare(ours->all[s.first + s.count].lo, span->last) <= 0; s.count++)
        may_conflict = may_conflict || intent_modes_conflict(ours->all[s.first + s.count].mode, s.modes);
    if (may_conflict) buf_put(suspects, &s, sizeof s);
    s.count = 1;
    for (s.first = ours->rows; s.first < ours->count; s.first++) {
        const struct intent *range = &ours->all[s.first];
        if (intent_modes_conflict(range->mode, s.modes) && intent_ends_after(range, span->first) &&
            bytes_compare(range->lo, span->last) <= 0)
            buf_put(suspects, &s, sizeof s);
    }
}

enum status txn_directory_blocks(struct op_view *view, const struct intent_query *query, uint64_t *out_priority)
{
    struct walk w = walk_of(view);
    struct txn_record record;
    struct searchable ours = {0};
    struct buf suspects = {0};
    bool blocked = false;
    while (!blocked && walk_next(&w, &record)) {
        if (record.attempt == query->attempt || record.prepare_ts > query->prepared_up_to) continue;
        blocked = record.state == RECORD_PREPARED && (record.flags & query->any_of_flags) != 0;
        if (!blocked && (record.intents.n != 0 || record.span.modes != 0)) {
            if (ours.all == NULL) ours = searchable_of(query->intents);
            blocked = record_blocks(&record, &ours);
            note_suspects(&record, &ours, &suspects);
        }
        if (blocked) *out_priority = record.priority;
    }
    enum status st = walk_end(&w);
    if (st == ST_OK && blocked) st = ST_LOCKED;
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(suspects, struct suspect); i++) {
        const struct suspect *s = &BUF_ITEMS(suspects, struct suspect)[i];
        st = txn_exact_blocks(view, s->attempt, s->modes, ours.all + s->first, s->count);
        if (st == ST_LOCKED) *out_priority = s->priority;
    }
    mem_free(ours.all);
    buf_deinit(&suspects);
    return st;
}

enum status txn_directory_open(struct op_view *view, uint64_t attempt, bool own_row, struct txn_directory *out)
{
    struct walk w = walk_of(view);
    struct txn_record record;
    *out = (struct txn_directory){0};
    for (size_t at = 0; walk_next(&w, &record); at = reader_left(&w.in) != 0 ? w.row.n - reader_left(&w.in) : 0) {
        if (record.attempt != attempt || out->found) continue;
        *out = (struct txn_directory){
            .found = true, .number = w.rows_read - 1, .record_at = at, .record_end = w.row.n - reader_left(&w.in)};
        buf_put_bytes(&out->row, w.row);
    }
    if (w.status != ST_OK) return walk_end(&w);
    out->row_count = w.rows_read;
    if (out->found) {
        struct reader in = reader_of(bytes_of(out->row.p + out->record_at, out->record_end - out->record_at));
        txn_record_get(&in, &out->record);
        if (out->number + 1 != out->row_count) buf_put_bytes(&out->last_row, w.row);
    } else if (own_row || out->row_count == 0) {
        out->number = out->row_count;
    } else {
        out->number = out->row_count - 1;
        buf_put_bytes(&out->row, w.row);
        out->record_at = out->record_end = w.row.n;
    }
    return walk_end(&w);
}

/* Every change of a record passes here. The numbers are those of the invariants in README.md. */
static void check_change(const struct txn_record *before, const struct txn_record *after)
{
    ASSERT(before != NULL || after != NULL);
    if (after == NULL) return;
    bool prepared = after->state == RECORD_PREPARED;
    bool has_intents = after->intents.n != 0 || after->span.modes != 0;
    ASSERT(after->attempt != 0);
    ASSERT(after->pieces_resolved <= after->pieces);                                  /* 2 */
    ASSERT(!prepared || after->pieces_resolved == 0);                                 /* 2 */
    ASSERT(!prepared || !after->is_decision);                                         /* 3 */
    ASSERT(prepared || after->is_decision || after->pieces_resolved < after->pieces); /* 3 */
    ASSERT(after->state != RECORD_ABORTED || !has_intents);                           /* 4 */
    ASSERT(prepared || after->pieces_resolved < after->pieces || !has_intents);       /* 4 */
    if (before == NULL) return;
    ASSERT(after->attempt == before->attempt);
    ASSERT(after->prepare_ts == before->prepare_ts);
    ASSERT(before->state == RECORD_PREPARED || after->state == before->state);          /* 1 */
    ASSERT(before->state != RECORD_COMMITTED || after->commit_ts == before->commit_ts); /* 1 */
    ASSERT(before->state == RECORD_PREPARED || after->pieces == before->pieces);        /* 2 */
    ASSERT(after->pieces_resolved >= before->pieces_resolved);                          /* 2 */
    ASSERT(after->is_decision || !before->is_decision);                                 /* 3 */
}

static void write_row(struct op_view *view, uint32_t number, struct bytes records)
{
    struct buf row = {0};
    txn_directory_row(view, number, &row);
    if (records.n != 0) view->put(view->ctx, buf_view(&row), records);
    else view->del(view->ctx, buf_view(&row));
    buf_deinit(&row);
}

void txn_directory_store(struct op_view *view, const struct txn_directory *d, const struct txn_record *record)
{
    struct buf value = {0};
    check_change(d->found ? &d->record : NULL, record);
    buf_reserve(&value, d->row.n + 256);
    buf_put(&value, d->row.p, d->record_at);
    if (record != NULL) txn_record_put(record, &value);
    if (d->record_end < d->row.n) buf_put(&value, d->row.p + d->record_end, d->row.n - d->record_end);
    if (!d->found) view->counters->transactions++;
    if (record == NULL) view->counters->transactions--;
    bool leaves_gap = value.n == 0 && d->last_row.n != 0;
    ASSERT((view->counters->transactions == 0) == (value.n == 0 && d->row_count == 1)); /* model/txn invariant 5 */
    write_row(view, d->number, buf_view(leaves_gap ? &d->last_row : &value));
    if (leaves_gap) write_row(view, d->row_count - 1, (struct bytes){0});
    buf_deinit(&value);
}

void txn_directory_close(struct txn_directory *d)
{
    buf_deinit(&d->row);
    buf_deinit(&d->last_row);
}
