/* txn_directory.c - a partition's records of transactions that are being committed, and their intents.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The index consists of rows, and nothing of it is kept in memory of its own. So it is undone with an entry that has to run again,
 * moves with a snapshot, and is as safe to read from another shard as any row. All of it is found by look-ups: a scan would have
 * to step over the tombstones of earlier records. */
#include "model/txn/txn_directory.h"

#include "base/buf_array.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/txn/txn_exact.h"

#define BUCKETS       64u
#define INDEX_KEY_MAX (2 * POINT_UNIT_MAX + 32) /* each byte of the point may be escaped */
#define INDEX_NUMBER  UINT32_MAX                /* in place of a numbered row's, in the keys of the index */

/* attempt u64 | owner u64 | priority u64 | prepare_ts u64 | commit_ts u64 | state u8 | is_decision u8 | flags varint |
 * pieces varint | pieces_resolved varint | decider lp | participants lp | intents lp |
 * with TXN_FLAG_INDEXED: seat varint | is_in_tree u8 |
 * with TXN_FLAG_MAPPED: written_bytes varint | step_items varint |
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
    if (record->flags & TXN_FLAG_INDEXED) {
        buf_put_varint(out, record->seat);
        buf_put_u8(out, record->is_in_tree);
    }
    if (record->flags & TXN_FLAG_MAPPED) {
        buf_put_varint(out, record->written_bytes);
        buf_put_varint(out, record->step_items);
    }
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
    out->seat = out->flags & TXN_FLAG_INDEXED ? (uint32_t)reader_varint(in) : 0;
    out->is_in_tree = out->flags & TXN_FLAG_INDEXED && reader_u8(in) != 0;
    out->written_bytes = out->flags & TXN_FLAG_MAPPED ? (uint32_t)reader_varint(in) : 0;
    out->step_items = out->flags & TXN_FLAG_MAPPED ? (uint32_t)reader_varint(in) : 0;
    out->span = (struct intent_span){0};
    if (out->flags & TXN_FLAG_EXACT) {
        out->span.modes = reader_u8(in);
        out->span.first = reader_lp(in);
        out->span.last = reader_lp(in);
    }
    in->failed = in->failed || state < RECORD_PREPARED || state > RECORD_ABORTED;
    return !in->failed;
}

/* ---- rows ---- */

void txn_attempt_row(const struct op_view *view, uint64_t attempt, uint32_t number, struct buf *out)
{
    row_prefix(out, view->table, view->lo, SPACE_TRANSACTION);
    buf_put_be64(out, attempt);
    buf_put_be32(out, number);
}

static void index_row(const struct op_view *view, enum txn_index_row kind, uint32_t number, struct buf *out)
{
    txn_attempt_row(view, 0, INDEX_NUMBER, out);
    buf_put_u8(out, (uint8_t)kind);
    buf_put_be32(out, number);
}

static void numbered_row(const struct op_view *view, uint32_t number, struct buf *out)
{
    if (number == 0) row_prefix(out, view->table, view->lo, SPACE_TRANSACTION);
    else txn_attempt_row(view, 0, number, out);
}

static uint32_t bucket_of(uint64_t attempt) { return (uint32_t)(hash_u64(attempt) % BUCKETS); }
static uint64_t bucket_bit(uint32_t bucket) { return UINT64_C(1) << bucket; }
static uint32_t own_number(const struct txn_record *record)
{
    return record->seat * BUCKETS + bucket_of(record->attempt);
}

void txn_piece_row(const struct op_view *view, const struct txn_record *record, uint32_t number, struct buf *out)
{
    if (record->flags & TXN_FLAG_INDEXED && number == 0) index_row(view, INDEX_FIRST_PIECE, own_number(record), out);
    else txn_attempt_row(view, record->attempt, number, out);
}

enum status txn_index_get(struct op_view *view, enum txn_index_row kind, uint32_t number, struct bytes *out)
{
    uint8_t space[INDEX_KEY_MAX];
    struct buf row = {.p = space, .cap = sizeof space};
    index_row(view, kind, number, &row);
    enum status st = view->get(view->ctx, buf_view(&row), out);
    return st == ST_NOT_FOUND && kind != INDEX_SUMMARY ? ST_CORRUPT : st;
}

static void put_or_delete(struct op_view *view, struct bytes row, struct bytes value)
{
    if (value.n != 0) view->put(view->ctx, row, value);
    else view->del(view->ctx, row);
}

void txn_index_put(struct op_view *view, enum txn_index_row kind, uint32_t number, struct bytes value)
{
    uint8_t space[INDEX_KEY_MAX];
    struct buf row = {.p = space, .cap = sizeof space};
    index_row(view, kind, number, &row);
    put_or_delete(view, buf_view(&row), value);
}

/* records varint | cross_table varint | buckets u64 | the tree's leaves varint | its bytes varint | broad, to the end */
static void write_summary(struct op_view *view, const struct txn_summary *summary)
{
    struct buf value = {0};
    ASSERT((summary->records == 0) == (summary->buckets == 0)); /* model/txn invariant 5 */
    ASSERT(summary->records != 0 || (summary->tree.leaves == 0 && summary->broad.n == 0 && summary->cross_table == 0));
    if (summary->records != 0) {
        buf_put_varint(&value, summary->records);
        buf_put_varint(&value, summary->cross_table);
        buf_put_u64(&value, summary->buckets);
        buf_put_varint(&value, summary->tree.leaves);
        buf_put_varint(&value, summary->tree.bytes);
        buf_put_bytes(&value, buf_view(&summary->broad));
    }
    txn_index_put(view, INDEX_SUMMARY, 0, buf_view(&value));
    buf_deinit(&value);
}

/* The caller deinits out->broad. */
static enum status read_summary(struct op_view *view, struct txn_summary *out)
{
    struct bytes value;
    *out = (struct txn_summary){0};
    enum status st = view->counters->transactions != 0 ? txn_index_get(view, INDEX_SUMMARY, 0, &value) : ST_NOT_FOUND;
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    struct reader in = reader_of(value);
    out->records = reader_varint(&in);
    out->cross_table = reader_varint(&in);
    out->buckets = reader_u64(&in);
    out->tree.leaves = (uint32_t)reader_varint(&in);
    out->tree.bytes = reader_varint(&in);
    buf_put_bytes(&out->broad, reader_bytes(&in, reader_left(&in)));
    return in.failed || out->records > view->counters->transactions ? ST_CORRUPT : ST_OK;
}

static bool find_among(struct bytes records, uint64_t attempt, struct txn_record *out)
{
    for (struct reader in = reader_of(records); txn_record_get(&in, out);)
        if (out->attempt == attempt) return true;
    return false;
}

/* The record has to exist. It is borrowed from the view. */
static enum status read_indexed(struct op_view *view, uint64_t attempt, struct txn_record *out)
{
    struct bytes bucket;
    enum status st = txn_index_get(view, INDEX_BUCKET, bucket_of(attempt), &bucket);
    return st == ST_OK && !find_among(bucket, attempt, out) ? ST_CORRUPT : st;
}

/* Goes through the numbered rows. What it gives is borrowed until the view's next call, which only `walk_next` may make. */
struct walk {
    struct op_view *view;
    uint64_t records_left;
    uint32_t rows_read;
    struct buf key;
    struct bytes row;
    struct reader in; /* the rest of row */
    enum status status;
};

static struct walk walk_of(struct op_view *view, const struct txn_summary *summary)
{
    return (struct walk){.view = view, .records_left = view->counters->transactions - summary->records};
}

static bool walk_next(struct walk *w, struct txn_record *out)
{
    if (w->records_left == 0) return false;
    if (w->rows_read == 0 || reader_left(&w->in) == 0) {
        if (w->rows_read < 2) {
            buf_clear(&w->key);
            numbered_row(w->view, w->rows_read, &w->key);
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

static enum status list_indexed(struct op_view *view, const struct txn_summary *summary, struct buf *out)
{
    enum status st = ST_OK;
    for (uint64_t left = summary->buckets; left != 0 && st == ST_OK; left &= left - 1) {
        struct bytes bucket;
        st = txn_index_get(view, INDEX_BUCKET, (uint32_t)__builtin_ctzll(left), &bucket);
        if (st == ST_OK) buf_put_bytes(out, bucket);
    }
    return st;
}

enum status txn_directory_list(struct op_view *view, struct buf *out)
{
    struct txn_summary summary;
    enum status st = read_summary(view, &summary);
    if (st == ST_OK) st = list_indexed(view, &summary, out);
    buf_deinit(&summary.broad);
    if (st != ST_OK) return st;
    struct walk w = walk_of(view, &summary);
    for (struct txn_record record; walk_next(&w, &record);) txn_record_put(&record, out);
    return walk_end(&w);
}

bool txn_directory_peek(struct op_view *view, uint64_t attempt, op_reads_each each, void *ctx, struct txn_record *out)
{
    struct buf row = {0};
    struct bytes records;
    index_row(view, INDEX_BUCKET, bucket_of(attempt), &row);
    each(ctx, buf_view(&row), (struct bytes){0}, true);
    bool found = view->get(view->ctx, buf_view(&row), &records) == ST_OK && find_among(records, attempt, out);
    for (uint32_t number = 0; !found && number < TXN_RECORDS_MAX; number++) {
        buf_clear(&row);
        numbered_row(view, number, &row);
        each(ctx, buf_view(&row), (struct bytes){0}, true);
        if (view->get(view->ctx, buf_view(&row), &records) != ST_OK) break;
        found = find_among(records, attempt, out);
    }
    buf_deinit(&row);
    return found;
}

/* ---- what blocks an op ---- */

/* A query's intents: single rows in order for a binary search, and the few ranges after them. */
struct searchable {
    struct intent *all;
    size_t rows, count;
};

static struct searchable searchable_of(struct bytes encoded)
{
    struct searchable s = {0};
    s.all = intents_decode_sorted(encoded, &s.count);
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
        if (intent_mode_conflicts(s->all[i].mode, theirs->mode)) return true;
    for (size_t i = s->rows; i < s->count; i++) {
        const struct intent *ours = &s->all[i];
        if (intent_mode_conflicts(ours->mode, theirs->mode) && intent_ends_after(ours, theirs->lo) &&
            intent_ends_after(theirs, ours->lo))
            return true;
    }
    return false;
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

struct check {
    struct op_view *view;
    const struct intent_query *query;
    struct searchable ours; /* made when a record needs it */
    struct buf suspects;
    uint64_t priority; /* with ST_LOCKED */
};

static bool is_unwritten(const struct txn_record *record)
{
    return record->state == RECORD_COMMITTED && record->flags & TXN_FLAG_MAPPED;
}

/* It reads no list, as the caller will look at the pieces anyway. */
static void note_committed(struct check *c, const struct txn_record *record)
{
    size_t before = c->suspects.n;
    if (c->ours.all == NULL) c->ours = searchable_of(c->query->intents);
    note_suspects(record, &c->ours, &c->suspects);
    if (c->suspects.n != before || record_blocks(record, &c->ours)) txn_record_put(record, c->query->committed);
    c->suspects.n = before;
}

/* Looks at the record's flags and at the intents that it has itself. It does not call the view. */
static enum status check_record(struct check *c, const struct txn_record *record)
{
    const struct intent_query *query = c->query;
    if (query->heeds_only_unwritten && !is_unwritten(record)) return ST_OK;
    if (query->committed != NULL && is_unwritten(record)) {
        note_committed(c, record);
        return ST_OK;
    }
    if (record->attempt == query->attempt || record->prepare_ts > query->prepared_up_to) return ST_OK;
    bool blocks = record->state == RECORD_PREPARED && (record->flags & query->any_of_flags) != 0;
    bool is_passed = query->passes_staged && record->flags & TXN_FLAG_STAGED;
    if (!blocks && !is_passed && (record->intents.n != 0 || record->span.modes != 0)) {
        if (c->ours.all == NULL) c->ours = searchable_of(query->intents);
        blocks = record_blocks(record, &c->ours);
        note_suspects(record, &c->ours, &c->suspects);
    }
    if (blocks) c->priority = record->priority;
    return blocks ? ST_LOCKED : ST_OK;
}

static enum status check_numbered(struct check *c, const struct txn_summary *summary)
{
    struct walk w = walk_of(c->view, summary);
    enum status st = ST_OK;
    for (struct txn_record record; st == ST_OK && walk_next(&w, &record);) st = check_record(c, &record);
    enum status walked = walk_end(&w);
    return walked != ST_OK ? walked : st;
}

static enum status check_broad(struct check *c, const struct txn_summary *summary)
{
    enum status st = ST_OK;
    for (struct reader in = reader_of(buf_view(&summary->broad)); st == ST_OK && reader_left(&in) != 0;) {
        struct txn_record record;
        st = read_indexed(c->view, reader_u64(&in), &record);
        if (st == ST_OK) st = check_record(c, &record);
    }
    return st;
}

static enum status check_all_indexed(struct check *c, const struct txn_summary *summary)
{
    struct buf all = {0};
    struct txn_record record;
    enum status st = list_indexed(c->view, summary, &all);
    for (struct reader in = reader_of(buf_view(&all)); st == ST_OK && txn_record_get(&in, &record);)
        st = check_record(c, &record);
    buf_deinit(&all);
    return st;
}

static enum status check_holder(void *check, struct intent_holder holder, enum intent_mode mode)
{
    struct check *c = check;
    struct txn_record record;
    if (holder.attempt == c->query->attempt || holder.prepare_ts > c->query->prepared_up_to) return ST_OK;
    enum status st = read_indexed(c->view, holder.attempt, &record);
    if (st != ST_OK || !(modes_in_force(&record) & intent_bit(mode))) return st;
    c->priority = record.priority;
    return ST_LOCKED;
}

enum status txn_directory_blocks(struct op_view *view, const struct intent_query *query, uint64_t *out_priority)
{
    struct check c = {.view = view, .query = query};
    struct txn_summary summary;
    ASSERT((query->any_of_flags & ~(uint64_t)(TXN_FLAG_GUARDED | TXN_FLAG_CROSS_TABLE)) == 0);
    if (view->counters->transactions == 0) return ST_OK;
    enum status st = read_summary(view, &summary);
    bool needs_all = query->any_of_flags & TXN_FLAG_CROSS_TABLE && summary.cross_table != 0;
    if (st == ST_OK) st = check_numbered(&c, &summary);
    if (st == ST_OK) st = (needs_all ? check_all_indexed : check_broad)(&c, &summary);
    if (st == ST_OK && !query->heeds_only_unwritten)
        st = intent_tree_find_conflicts(view, &summary.tree, query->intents, check_holder, &c);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(c.suspects, struct suspect); i++) {
        const struct suspect *s = &BUF_ITEMS(c.suspects, struct suspect)[i];
        st = txn_exact_blocks(view, s->attempt, s->modes, c.ours.all + s->first, s->count);
        c.priority = s->priority;
    }
    if (st == ST_LOCKED) *out_priority = c.priority;
    mem_free(c.ours.all);
    buf_deinit(&c.suspects);
    buf_deinit(&summary.broad);
    return st;
}

/* ---- changing a record ---- */

static enum status open_numbered(struct op_view *view, uint64_t attempt, bool own_row, struct txn_directory *out)
{
    struct walk w = walk_of(view, &out->summary);
    struct txn_record record;
    for (size_t at = 0; walk_next(&w, &record); at = reader_left(&w.in) != 0 ? w.row.n - reader_left(&w.in) : 0) {
        if (record.attempt != attempt || out->found) continue;
        out->found = true;
        out->number = w.rows_read - 1;
        out->record_at = at;
        out->record_end = w.row.n - reader_left(&w.in);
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

static enum status open_bucket(struct op_view *view, uint64_t attempt, struct txn_directory *out)
{
    struct bytes bucket = {0};
    struct txn_record record;
    uint64_t low_seats = 0;
    uint32_t last_seat = 0;
    out->is_indexed = true;
    out->number = bucket_of(attempt);
    enum status st = out->summary.buckets & bucket_bit(out->number)
                         ? txn_index_get(view, INDEX_BUCKET, out->number, &bucket)
                         : ST_OK;
    if (st != ST_OK) return st;
    buf_put_bytes(&out->row, bucket);
    out->record_at = out->record_end = bucket.n;
    struct reader in = reader_of(buf_view(&out->row));
    for (size_t at = 0; !out->found && txn_record_get(&in, &record); at = bucket.n - reader_left(&in)) {
        if (record.seat < 64) low_seats |= UINT64_C(1) << record.seat;
        last_seat = MAX(last_seat, record.seat);
        if (record.attempt != attempt) continue;
        out->found = true;
        out->record = record;
        out->record_at = at;
        out->record_end = bucket.n - reader_left(&in);
    }
    out->free_seat = low_seats != UINT64_MAX ? (uint32_t)__builtin_ctzll(~low_seats) : last_seat + 1;
    if (MUTATION("txn_records_share_a_seat")) out->free_seat = 0;
    return in.failed ? ST_CORRUPT : ST_OK;
}

static void forget_rows(struct txn_directory *d)
{
    buf_deinit(&d->row);
    buf_deinit(&d->last_row);
    *d = (struct txn_directory){.summary = d->summary};
}

/* While the cluster's version rises, the ops of one attempt may differ in their flags. So both places are searched. */
enum status txn_directory_open(struct op_view *view, uint64_t attempt, uint64_t flags, struct txn_directory *out)
{
    bool own_row = (flags & TXN_FLAG_OWN_ROW) != 0, wants_index = (flags & TXN_FLAG_INDEXED) != 0;
    *out = (struct txn_directory){0};
    enum status st = read_summary(view, &out->summary);
    if (st == ST_OK) st = wants_index ? open_numbered(view, attempt, true, out) : open_bucket(view, attempt, out);
    if (st != ST_OK || out->found) return st;
    forget_rows(out);
    return wants_index ? open_bucket(view, attempt, out) : open_numbered(view, attempt, own_row, out);
}

static struct intent_holder holder_of(const struct txn_record *record)
{
    return (struct intent_holder){record->attempt, record->prepare_ts};
}

static enum status copy_intents(struct op_view *view, const struct txn_record *record, struct buf *out)
{
    struct bytes stored;
    enum status st = txn_index_get(view, INDEX_INTENTS, own_number(record), &stored);
    if (st == ST_OK) buf_put_bytes(out, stored);
    return st;
}

enum status txn_directory_add_intents(struct op_view *view, struct txn_directory *d, struct txn_record *record,
                                      struct bytes intents, const struct intent_tree_limits *limits, bool *out_added)
{
    struct buf all = {0};
    ASSERT(d->is_indexed && record->state == RECORD_PREPARED && intents.n != 0);
    enum status st = intent_tree_add(view, &d->summary.tree, intents, holder_of(record), limits, out_added);
    if (st != ST_OK || !*out_added) return st;
    if (record->is_in_tree) {
        st = copy_intents(view, record, &all);
        buf_put_bytes(&all, intents);
        intents = buf_view(&all);
    }
    txn_index_put(view, INDEX_INTENTS, own_number(record), intents);
    record->is_in_tree = true;
    buf_deinit(&all);
    return st;
}

static enum status remove_intents(struct op_view *view, struct txn_directory *d)
{
    struct buf intents = {0};
    enum status st = copy_intents(view, &d->record, &intents);
    if (st == ST_OK) st = intent_tree_remove(view, &d->summary.tree, buf_view(&intents), d->record.attempt);
    txn_index_put(view, INDEX_INTENTS, own_number(&d->record), (struct bytes){0});
    buf_deinit(&intents);
    return st;
}

/* Every change of a record passes here. The numbers are those of the invariants in README.md. */
static void check_change(const struct txn_record *before, const struct txn_record *after)
{
    ASSERT(before != NULL || after != NULL);
    if (after == NULL) return;
    bool prepared = after->state == RECORD_PREPARED;
    bool has_intents = after->intents.n != 0 || after->span.modes != 0 || after->is_in_tree;
    ASSERT(after->attempt != 0);
    ASSERT(after->pieces_resolved <= after->pieces);                                  /* 2 */
    ASSERT(!prepared || after->pieces_resolved == 0);                                 /* 2 */
    ASSERT(!prepared || !after->is_decision);                                         /* 3 */
    ASSERT(prepared || after->is_decision || after->pieces_resolved < after->pieces); /* 3 */
    ASSERT(after->state != RECORD_ABORTED || !has_intents);                           /* 4 */
    ASSERT(prepared || after->pieces_resolved < after->pieces || !has_intents);       /* 4 */
    ASSERT(prepared || !(after->flags & TXN_FLAG_STAGED));                            /* 7 */
    if (before == NULL) return;
    ASSERT(before->flags & TXN_FLAG_STAGED || !(after->flags & TXN_FLAG_STAGED)); /* 7 */
    ASSERT(after->attempt == before->attempt);
    ASSERT(after->prepare_ts == before->prepare_ts);
    ASSERT(before->state == RECORD_PREPARED || after->state == before->state);          /* 1 */
    ASSERT(before->state != RECORD_COMMITTED || after->commit_ts == before->commit_ts); /* 1 */
    ASSERT(before->state == RECORD_PREPARED || after->pieces == before->pieces);        /* 2 */
    ASSERT(after->pieces_resolved >= before->pieces_resolved);                          /* 2 */
    ASSERT(after->is_decision || !before->is_decision);                                 /* 3 */
}

static void write_numbered(struct op_view *view, uint32_t number, struct bytes records)
{
    struct buf row = {0};
    numbered_row(view, number, &row);
    put_or_delete(view, buf_view(&row), records);
    buf_deinit(&row);
}

static void store_numbered(struct op_view *view, const struct txn_directory *d, struct bytes records)
{
    bool leaves_gap = records.n == 0 && d->last_row.n != 0, is_last = records.n == 0 && d->row_count == 1;
    ASSERT((view->counters->transactions == d->summary.records) == is_last); /* model/txn invariant 5 */
    write_numbered(view, d->number, leaves_gap ? buf_view(&d->last_row) : records);
    if (leaves_gap) write_numbered(view, d->row_count - 1, (struct bytes){0});
}

static bool is_prepared_with(const struct txn_record *record, uint64_t flag)
{
    return record != NULL && record->state == RECORD_PREPARED && (record->flags & flag) != 0;
}

static bool is_broad(const struct txn_record *record)
{
    if (record != NULL && record->span.modes != 0) return true;
    if (record != NULL && record->intents.n != 0) return !MUTATION("txn_widened_record_not_broad");
    return is_prepared_with(record, TXN_FLAG_GUARDED);
}

static void drop_broad(struct buf *broad, uint64_t attempt)
{
    for (size_t at = 0; at + sizeof attempt <= broad->n; at += sizeof attempt) {
        if (get_u64(broad->p + at) != attempt) continue;
        broad->n -= sizeof attempt;
        put_u64(broad->p + at, get_u64(broad->p + broad->n));
    }
}

static void store_indexed(struct op_view *view, struct txn_directory *d, const struct txn_record *after,
                          struct bytes records)
{
    struct txn_summary *summary = &d->summary;
    const struct txn_record *before = d->found ? &d->record : NULL;
    summary->records += (uint64_t)(after != NULL) - (before != NULL);
    summary->cross_table += (uint64_t)is_prepared_with(after, TXN_FLAG_CROSS_TABLE) -
                            is_prepared_with(before, TXN_FLAG_CROSS_TABLE);
    if (records.n != 0) summary->buckets |= bucket_bit(d->number);
    else summary->buckets &= ~bucket_bit(d->number);
    if (is_broad(before) && !is_broad(after)) drop_broad(&summary->broad, before->attempt);
    if (is_broad(after) && !is_broad(before)) buf_put_u64(&summary->broad, after->attempt);
    txn_index_put(view, INDEX_BUCKET, d->number, records);
    write_summary(view, summary);
}

enum status txn_directory_store(struct op_view *view, struct txn_directory *d, const struct txn_record *record)
{
    struct buf value = {0};
    check_change(d->found ? &d->record : NULL, record);
    ASSERT(record == NULL || d->is_indexed == ((record->flags & TXN_FLAG_INDEXED) != 0));
    bool leaves_tree = d->found && d->record.is_in_tree && (record == NULL || !record->is_in_tree);
    enum status st = leaves_tree ? remove_intents(view, d) : ST_OK;
    if (st != ST_OK) return st;
    buf_reserve(&value, d->row.n + 256);
    buf_put(&value, d->row.p, d->record_at);
    if (record != NULL) txn_record_put(record, &value);
    if (d->record_end < d->row.n) buf_put(&value, d->row.p + d->record_end, d->row.n - d->record_end);
    if (!d->found) view->counters->transactions++;
    if (record == NULL) view->counters->transactions--;
    if (d->is_indexed) store_indexed(view, d, record, buf_view(&value));
    else store_numbered(view, d, buf_view(&value));
    buf_deinit(&value);
    return ST_OK;
}

void txn_directory_close(struct txn_directory *d)
{
    forget_rows(d);
    buf_deinit(&d->summary.broad);
}
