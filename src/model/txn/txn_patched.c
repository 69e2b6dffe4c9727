/* txn_patched.c - what transactions do with patched strings.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/txn/txn_patched.h"

#include "base/buf_array.h"
#include "base/mutation.h"
#include "base/patch.h"
#include "model/kv/types/kv_patched.h"

/* ---- commits ---- */

static bool patch_fits(const struct kv_key *k, const struct txn_item *item)
{
    struct patch patch;
    return kv_is_string(k) && k->head.version == item->number && patch_decode(item->value, &patch) &&
           patch.base_bytes == kv_length(k);
}

enum status txn_patch_validate(struct txn_run *run, const struct txn_item *item)
{
    struct kv_key k;
    enum status st = kv_open_stored_whole(&run->kv, &k, item->key);
    if (st != ST_OK || patch_fits(&k, item)) return st;
    return txn_refuse(run, "a patch does not fit the value of its key");
}

/* Since the validation, the write intent has kept the key as it was. So the patch fits, unless its own transaction has written the
 * key before, which no coordinator does. As a body may be any bytes, that write then stands. */
enum status txn_patch_apply(struct kv_run *kv, const struct txn_item *item, bool splits_tuples)
{
    struct kv_key k;
    enum status st = kv_open_stored_whole(kv, &k, item->key);
    return st == ST_OK && patch_fits(&k, item) ? kv_apply_patch(kv, &k, item->value, splits_tuples) : st;
}

/* ---- scans ---- */

struct gap {
    size_t answer_at, bytes;
    struct point at;
    uint64_t incarnation;
    size_t patch_at, patch_bytes;
    bool is_filled;
};

void value_gaps_add(struct value_gaps *g, struct txn_run *run, const struct point *at, const struct kv_head *head)
{
    ASSERT(head->is_patched);
    buf_put_varint(&run->rest, head->count);
    struct gap gap = {run->rest.n, head->count, *at, head->incarnation, g->patches.n, head->text.n};
    buf_put(&g->gaps, &gap, sizeof gap);
    buf_put_bytes(&g->patches, head->text);
    buf_extend(&run->rest, head->count);
}

void value_gaps_cut(struct value_gaps *g, size_t bytes)
{
    for (size_t count = BUF_COUNT(g->gaps, struct gap);
         count != 0 && BUF_ITEMS(g->gaps, struct gap)[count - 1].answer_at >= bytes; count--)
        g->gaps.n -= sizeof(struct gap);
}

/* For the planted bug: takes the present head of the key that is its whole unit, if its value fills the gap. */
static void take_newest_head(struct txn_run *run, const struct point *at, struct kv_head *head)
{
    struct kv_key k;
    if (kv_open_stored_whole(&run->kv, &k, point_unit(at)) == ST_OK && k.head.is_patched && k.head.count == head->count)
        *head = k.head;
}

enum {
    PASS_GAPS_MIN = 8,    /* fewer are found sooner than an iterator is made */
    PASS_STRAYS_MAX = 16, /* rows that no gap needs, beyond one for each gap that was filled */
};

/* Bases lie in the order of their keys. So one pass over them reads the disk in sequence, where a look-up for each would wait for it. */
struct base_pass {
    struct txn_run *run;
    struct bytes patches;
    struct gap *gap, *end; /* those that are left */
    struct buf row;        /* the first piece of `gap` */
    size_t strays_left;
};

static void name_first_piece(const struct txn_run *run, const struct gap *gap, struct buf *out)
{
    buf_clear(out);
    row_element(out, run->kv.view->table, &gap->at, gap->incarnation, BYTES_LIT("\0\0\0\0"));
}

/* It leaves a base of several pieces, and a damaged one, to the look-ups. */
static void fill_from_piece(struct base_pass *pass, struct bytes piece)
{
    struct gap *gap = pass->gap;
    struct patch patch;
    if (!patch_decode(bytes_of(pass->patches.p + gap->patch_at, gap->patch_bytes), &patch) ||
        patch.value_bytes != gap->bytes || patch.base_bytes != piece.n)
        return;
    struct patch_reader steps = patch_reader_of(&patch);
    for (size_t at = 0; at < gap->bytes; at = steps.value_at) {
        struct patch_step step = patch_read(&steps, at, gap->bytes - at);
        memcpy(pass->run->rest.p + gap->answer_at + at, step.literal != NULL ? step.literal : piece.p + step.base_at,
               step.n);
    }
    gap->is_filled = true;
}

static bool pass_piece(void *ctx, struct bytes row, struct bytes value)
{
    struct base_pass *pass = ctx;
    int order;
    while ((order = bytes_compare(buf_view(&pass->row), row)) <= 0) {
        if (order == 0) fill_from_piece(pass, value);
        pass->strays_left += 2 * (size_t)pass->gap->is_filled;
        if (++pass->gap == pass->end) return false;
        name_first_piece(pass->run, pass->gap, &pass->row);
    }
    return --pass->strays_left != 0;
}

static enum status fill_in_one_pass(const struct value_gaps *g, struct txn_run *run)
{
    struct op_view *view = run->kv.view;
    struct base_pass pass = {run, buf_view(&g->patches), BUF_ITEMS(g->gaps, struct gap),
                             .strays_left = PASS_STRAYS_MAX};
    struct buf *lo = kv_temp(&run->kv), *hi = kv_temp(&run->kv);
    pass.end = pass.gap + BUF_COUNT(g->gaps, struct gap);
    name_first_piece(run, pass.gap, lo);
    name_first_piece(run, pass.end - 1, hi);
    if (bytes_compare(buf_view(lo), buf_view(hi)) >= 0) return ST_OK;
    buf_put_u8(hi, 0);
    buf_put_bytes(&pass.row, buf_view(lo));
    enum status st = view->scan(view->ctx, buf_view(lo), buf_view(hi), false, pass_piece, &pass);
    buf_deinit(&pass.row);
    return st;
}

/* The bases of old heads are read from the present rows too: see invariant 1 of kv_patched.h. A survey
 * (replica/fetch/survey.c) takes a base that is not in memory for missing. So this goes on after one, and all are fetched together. */
enum status value_gaps_fill(const struct value_gaps *g, struct txn_run *run)
{
    bool passes = run->kv.view->budget == NULL && BUF_COUNT(g->gaps, struct gap) >= PASS_GAPS_MIN;
    enum status st = passes ? fill_in_one_pass(g, run) : ST_OK;
    bool is_corrupt = st == ST_CORRUPT;
    for (size_t i = 0; (st == ST_OK || st == ST_CORRUPT) && i < BUF_COUNT(g->gaps, struct gap); i++) {
        const struct gap *gap = &BUF_ITEMS(g->gaps, struct gap)[i];
        if (gap->is_filled) continue;
        struct kv_head head = {.type = KV_LONG,
                               .is_patched = true,
                               .incarnation = gap->incarnation,
                               .count = gap->bytes,
                               .text = bytes_of(g->patches.p + gap->patch_at, gap->patch_bytes)};
        if (MUTATION("large_value_read_at_wrong_time")) take_newest_head(run, &gap->at, &head);
        ASSERT(gap->answer_at + gap->bytes <= run->rest.n);
        st = kv_through(&run->kv, gap->bytes);
        if (st == ST_OK)
            st = kv_patched_read(run->kv.view, &gap->at, &head, 0, gap->bytes, run->rest.p + gap->answer_at);
        is_corrupt = is_corrupt || st == ST_CORRUPT;
    }
    return is_corrupt ? ST_CORRUPT : st;
}

void value_gaps_deinit(struct value_gaps *g)
{
    buf_deinit(&g->gaps);
    buf_deinit(&g->patches);
}

/* ---- exports ---- */

enum status txn_patched_record(struct op_view *view, const struct point *at, const struct kv_head *head,
                               struct buf *resume, struct buf *out_head, struct buf *out_elements)
{
    struct buf piece = {0};
    uint8_t name[4];
    bool is_long = head->count > KV_INLINE_MAX;
    uint32_t number = is_long && resume->n == sizeof name ? get_be32(resume->p) : 0;
    uint64_t offset = MIN((uint64_t)number * KV_PIECE, head->count), bytes = MIN(head->count - offset, KV_PIECE);
    enum status st = kv_patched_read(view, at, head, offset, bytes, buf_extend(&piece, bytes));
    buf_clear(resume);
    buf_clear(out_head);
    buf_clear(out_elements);
    put_be32(name, number);
    if (is_long && bytes != 0)
        txn_element_put(&(struct txn_element){bytes_of(name, sizeof name), buf_view(&piece)}, out_elements);
    if (offset + bytes < head->count) buf_put_be32(resume, number + 1);
    else if (is_long) kv_head_put_long(head->version, head->incarnation, head->count, out_head);
    else kv_head_put_plain(head->version, buf_view(&piece), out_head);
    buf_deinit(&piece);
    return st;
}
