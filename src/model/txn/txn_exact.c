/* txn_exact.c - the intents of a large transaction, key by key.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/txn/txn_exact.h"

#include "base/mutation.h"

/* These stand in place of a piece's number in the keys of rows. */
#define LISTS_NUMBER    UINT32_MAX
#define LISTED_NUMBER   (UINT32_MAX - 1)
#define UNLISTED_NUMBER (UINT32_MAX - 2)

#define BYTE_COST       8u /* of going through a list, in the units of op_view.budget */
#define LIST_COST       (4u * OP_ROW_COST)

static void list_row(const struct op_view *view, uint64_t attempt, struct bytes last, struct buf *out)
{
    buf_clear(out);
    txn_attempt_row(view, attempt, LISTS_NUMBER, out);
    buf_put_bytes(out, last);
}

static void link_row(const struct op_view *view, uint64_t attempt, uint32_t piece, struct buf *out)
{
    buf_clear(out);
    txn_attempt_row(view, attempt, piece, out);
    buf_put_u8(out, 0);
}

static void listed_row(const struct op_view *view, uint64_t attempt, struct bytes last, struct buf *out)
{
    buf_clear(out);
    txn_attempt_row(view, attempt, LISTED_NUMBER, out);
    buf_put_bytes(out, last);
}

static void unlisted_row(const struct op_view *view, uint64_t attempt, uint32_t piece, struct buf *out)
{
    buf_clear(out);
    txn_attempt_row(view, attempt, UNLISTED_NUMBER, out);
    buf_put_be32(out, piece);
}

/* Calls each with the lists that end at or above a head row. *out_prefix is where a list's last head row begins in its key. */
static enum status scan_lists(struct op_view *view, uint64_t attempt, struct bytes from, size_t *out_prefix,
                              bool (*each)(void *ctx, struct bytes row, struct bytes list), void *ctx)
{
    struct buf lo = {0}, hi = {0};
    list_row(view, attempt, from, &lo);
    list_row(view, attempt, BYTES_LIT("\xff\xff\xff\xff"), &hi); /* no table has this number */
    *out_prefix = lo.n - from.n;
    enum status st = view->scan(view->ctx, buf_view(&lo), buf_view(&hi), false, each, ctx);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return st;
}

static bool take_first_row(void *out, struct bytes row, struct bytes list)
{
    struct reader in = reader_of(list);
    reader_varint(&in);
    buf_put_bytes(out, reader_lp(&in));
    return false;
}

/* The first head row of the first list that ends at or above `from`. `out` stays empty if there is none. */
static enum status first_listed(struct op_view *view, uint64_t attempt, struct bytes from, struct buf *out)
{
    return scan_lists(view, attempt, from, &(size_t){0}, take_first_row, out);
}

/* ---- writing ---- */

/* False if the rows do not ascend. */
static bool encode_list(struct bytes intents, struct buf *out, struct intent_span *out_span)
{
    struct intent intent;
    *out_span = (struct intent_span){0};
    for (struct reader in = reader_of(intents); intent_get(&in, &intent);) {
        if (intent.hi.n != 0) continue;
        int order = bytes_compare(intent.lo, out_span->last);
        if (order < 0) return false;
        if (order > 0 || out->n == 0) {
            size_t shared = bytes_common_prefix(intent.lo, out_span->last);
            buf_put_varint(out, shared);
            buf_put_lp(out, bytes_of(intent.lo.p + shared, intent.lo.n - shared));
            buf_put_u8(out, 0);
        }
        out->p[out->n - 1] |= intent_bit(intent.mode);
        if (out_span->modes == 0) out_span->first = intent.lo;
        out_span->last = intent.lo;
        out_span->modes |= intent_bit(intent.mode);
    }
    return true;
}

static void widen_span(struct intent_span *span, struct intent_span added, struct buf *space)
{
    if (span->modes != 0 && bytes_compare(span->first, added.first) < 0) added.first = span->first;
    if (span->modes != 0 && bytes_compare(span->last, added.last) > 0) added.last = span->last;
    buf_put_bytes(space, added.first);
    buf_put_bytes(space, added.last);
    *span = (struct intent_span){(uint8_t)(span->modes | added.modes), bytes_of(space->p, added.first.n),
                                 bytes_of(space->p + added.first.n, added.last.n)};
}

enum status txn_exact_add(struct op_view *view, struct txn_record *record, uint32_t piece, struct bytes intents,
                          struct buf *space, bool *out_listed)
{
    struct buf list = {0}, row = {0}, next = {0};
    struct intent_span added;
    enum status st = ST_OK;
    ASSERT(piece < UNLISTED_NUMBER && space->n == 0);
    bool fits = encode_list(intents, &list, &added) && added.modes != 0;
    if (fits && record->span.modes != 0 && bytes_compare(added.first, record->span.last) <= 0)
        st = first_listed(view, record->attempt, added.first, &next);
    *out_listed = st == ST_OK && fits && (next.n == 0 || bytes_compare(added.last, buf_view(&next)) < 0);
    if (*out_listed) {
        list_row(view, record->attempt, added.last, &row);
        view->put(view->ctx, buf_view(&row), buf_view(&list));
        link_row(view, record->attempt, piece, &row);
        view->put(view->ctx, buf_view(&row), added.last);
        widen_span(&record->span, added, space);
    }
    buf_deinit(&list);
    buf_deinit(&row);
    buf_deinit(&next);
    return st;
}

enum status txn_exact_drop(struct op_view *view, const struct txn_record *record, uint32_t piece)
{
    struct buf link = {0}, list = {0}, entry = {0};
    struct bytes last;
    link_row(view, record->attempt, piece, &link);
    enum status st = view->get(view->ctx, buf_view(&link), &last);
    if (st == ST_OK) {
        list_row(view, record->attempt, last, &list);
        listed_row(view, record->attempt, last, &entry);
        view->del(view->ctx, buf_view(&list));
        view->del(view->ctx, buf_view(&link));
    } else {
        unlisted_row(view, record->attempt, piece, &entry);
    }
    if (record->flags & TXN_FLAG_MAPPED) view->del(view->ctx, buf_view(&entry));
    buf_deinit(&entry);
    buf_deinit(&link);
    buf_deinit(&list);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

enum status txn_exact_narrow(struct op_view *view, struct txn_record *record, struct buf *space)
{
    ASSERT(space->n == 0 && record->span.modes != 0);
    enum status st = first_listed(view, record->attempt, record->span.first, space);
    if (space->n != 0) record->span.first = buf_view(space);
    else record->span = (struct intent_span){0};
    return st;
}

/* ---- checking ---- */

struct search {
    const struct intent *ours, *end; /* those that are left */
    uint8_t modes;
    uint64_t *budget;
    size_t prefix;
    struct buf row; /* the listed head row at hand */
    bool seeks;     /* the next list that matters lies further on */
    enum status status;
};

static void check_row(struct search *s, uint8_t modes)
{
    struct bytes row = buf_view(&s->row);
    while (s->ours < s->end && !intent_ends_after(s->ours, row)) s->ours++;
    for (const struct intent *ours = s->ours; ours < s->end && bytes_compare(ours->lo, row) <= 0; ours++)
        if (intent_modes_conflict(ours->mode, modes & s->modes)) s->status = ST_LOCKED;
}

static bool check_list(void *ctx, struct bytes key, struct bytes list)
{
    struct search *s = ctx;
    struct bytes last = bytes_of(key.p + s->prefix, key.n - s->prefix);
    uint64_t cost = LIST_COST + BYTE_COST * list.n;
    s->seeks = bytes_compare(last, s->ours->lo) < 0;
    if (s->seeks) return false;
    if (s->budget != NULL && cost > *s->budget) s->status = ST_TOO_LARGE;
    else if (s->budget != NULL) *s->budget -= cost;
    buf_clear(&s->row);
    for (struct reader in = reader_of(list); reader_left(&in) != 0 && s->ours < s->end && s->status == ST_OK;) {
        uint64_t shared = reader_varint(&in);
        struct bytes rest = reader_lp(&in);
        uint8_t modes = reader_u8(&in);
        if (in.failed || shared > s->row.n) {
            s->status = ST_CORRUPT;
            break;
        }
        s->row.n = shared;
        buf_put_bytes(&s->row, rest);
        if (reader_left(&in) != 0 || !MUTATION("txn_exact_list_misses_last_key")) check_row(s, modes);
    }
    return s->status == ST_OK && s->ours < s->end;
}

enum status txn_exact_blocks(struct op_view *view, uint64_t attempt, uint8_t modes, const struct intent *ours,
                             size_t count)
{
    struct search s = {.ours = ours, .end = ours + count, .modes = modes, .budget = view->budget, .seeks = count != 0};
    enum status st = ST_OK;
    while (s.seeks && st == ST_OK) { /* each seek finds a list that ends at or above s.ours->lo, or none */
        s.seeks = false;
        st = scan_lists(view, attempt, s.ours->lo, &s.prefix, check_list, &s);
    }
    buf_deinit(&s.row);
    return st != ST_OK ? st : s.status;
}

/* ---- the map ---- */

bool mapped_piece_get(struct reader *in, struct mapped_piece *out)
{
    if (reader_left(in) == 0) return false;
    out->number = (uint32_t)reader_varint(in);
    out->bytes = reader_varint(in);
    out->first = reader_lp(in);
    out->last = reader_lp(in);
    return !in->failed;
}

void txn_exact_map(struct op_view *view, const struct txn_record *record, size_t piece_bytes, struct bytes intents,
                   bool is_listed)
{
    struct bytes first = {0}, last = {0};
    struct buf row = {0}, entry = {0};
    struct intent intent;
    for (struct reader in = reader_of(intents); intent_get(&in, &intent);) {
        if (intent.hi.n != 0) continue;
        if (first.n == 0 || bytes_compare(intent.lo, first) < 0) first = intent.lo;
        if (bytes_compare(intent.lo, last) > 0) last = intent.lo;
    }
    if (first.n == 0) return; /* it has only chunks of the journal */
    buf_put_varint(&entry, record->pieces);
    buf_put_varint(&entry, piece_bytes);
    buf_put_lp(&entry, first);
    buf_put_lp(&entry, last);
    if (is_listed) listed_row(view, record->attempt, last, &row);
    else unlisted_row(view, record->attempt, record->pieces, &row);
    view->put(view->ctx, buf_view(&row), buf_view(&entry));
    buf_deinit(&row);
    buf_deinit(&entry);
}

static bool take_entries(void *out, struct bytes row, struct bytes entry)
{
    buf_put_bytes(out, entry);
    return true;
}

static bool take_one_entry(void *out, struct bytes row, struct bytes entry) { return !take_entries(out, row, entry); }

static bool begins_below(struct bytes entry, struct bytes row)
{
    struct reader in = reader_of(entry);
    struct mapped_piece piece;
    return mapped_piece_get(&in, &piece) && bytes_compare(piece.first, row) < 0;
}

/* The searches stay within the span, so they do not step over the tombstones of the pieces that have been written. */
enum status txn_exact_find_listed(struct op_view *view, const struct txn_record *record, struct bytes lo,
                                  struct bytes hi, bool reverse, struct buf *out)
{
    const struct intent_span *span = &record->span;
    struct buf first = {0}, near = {0}, end = {0};
    ASSERT(out->n == 0);
    if (span->modes == 0 || bytes_compare(span->last, lo) < 0 || bytes_compare(hi, span->first) <= 0) return ST_OK;
    listed_row(view, record->attempt, bytes_compare(lo, span->first) > 0 ? lo : span->first, &first);
    listed_row(view, record->attempt, hi, &near);
    txn_attempt_row(view, record->attempt, LISTED_NUMBER + 1, &end);
    enum status st = view->scan(view->ctx, buf_view(reverse ? &near : &first), buf_view(&end), false, take_one_entry,
                                out);
    if (st == ST_OK && reverse && !begins_below(buf_view(out), hi)) {
        buf_clear(out);
        st = view->scan(view->ctx, buf_view(&first), buf_view(&near), true, take_one_entry, out);
    }
    buf_deinit(&first);
    buf_deinit(&near);
    buf_deinit(&end);
    return st;
}

enum status txn_exact_find_unlisted(struct op_view *view, const struct txn_record *record, struct buf *out)
{
    struct buf lo = {0}, hi = {0};
    if (record->intents.n == 0) return ST_OK; /* it has those of such pieces itself */
    unlisted_row(view, record->attempt, record->pieces_resolved, &lo);
    unlisted_row(view, record->attempt, UINT32_MAX, &hi);
    enum status st = view->scan(view->ctx, buf_view(&lo), buf_view(&hi), false, take_entries, out);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return st;
}
