/* kv_patched.c - long strings whose head has a patch, so that a small change to a large value writes only a small row.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every replica decides here how a value is stored, so the limits are permanent. */
#include "model/kv/types/kv_patched.h"

#include "base/mutation.h"
#include "base/tuple.h"

#define APART_BYTES_MIN 4096u /* a shorter value is not worth a second row, which each read pays for */
#define PATCH_SHARE     8u    /* a head's patch has at most this part of the value's length, … */
#define PATCH_BYTES_MAX 8192u /* … and this many bytes, as each change writes it twice: as the head, and as history */

_Static_assert(PATCH_VALUE_MAX == KV_STRING_MAX, "a well-formed patch makes a string that can be stored");
_Static_assert(KV_INLINE_MAX <= KV_PIECE, "an inline string becomes one piece");

/* ---- reading ---- */

struct base_reader {
    struct op_view *view;
    const struct point *at;
    uint64_t incarnation, length;
    struct buf row;
    uint64_t number;    /* of `piece` */
    struct bytes piece; /* borrowed from the view; empty: none has been read */
};

/* The bytes of the base from an offset to the end of their piece. */
static enum status read_base(struct base_reader *b, uint64_t offset, struct bytes *out)
{
    if (b->piece.n == 0 || b->number != offset / KV_PIECE) {
        uint8_t name[4];
        b->number = offset / KV_PIECE;
        put_be32(name, (uint32_t)b->number);
        buf_clear(&b->row);
        row_element(&b->row, b->view->table, b->at, b->incarnation, bytes_of(name, sizeof name));
        enum status st = b->view->get(b->view->ctx, buf_view(&b->row), &b->piece);
        if (st != ST_OK) return st == ST_NOT_FOUND ? ST_CORRUPT : st;
        if (b->piece.n != MIN(KV_PIECE, b->length - b->number * KV_PIECE)) return ST_CORRUPT;
    }
    *out = bytes_of(b->piece.p + offset % KV_PIECE, b->piece.n - offset % KV_PIECE);
    return ST_OK;
}

enum status kv_patched_each_part(struct op_view *view, const struct point *at, const struct kv_head *head,
                                 uint64_t offset, uint64_t n, bool (*each)(void *ctx, const uint8_t *p, uint64_t n),
                                 void *ctx)
{
    struct patch patch;
    ASSERT(head->is_patched && offset + n <= head->count);
    if (!patch_decode(head->text, &patch) || patch.value_bytes != head->count) return ST_CORRUPT;
    struct base_reader base = {view, at, head->incarnation, patch.base_bytes};
    struct patch_reader steps = patch_reader_of(&patch);
    struct patch_step step = {0};
    enum status st = ST_OK;
    for (uint64_t end = offset + n; offset < end;) {
        if (step.n == 0) step = patch_read(&steps, offset, end - offset);
        struct bytes part = {step.literal, step.n};
        if (step.literal == NULL && (st = read_base(&base, step.base_at, &part)) != ST_OK) break;
        part.n = MIN(part.n, step.n);
        if (!each(ctx, part.p, part.n)) break;
        offset += part.n;
        step.base_at += part.n;
        step.n -= part.n;
    }
    buf_deinit(&base.row);
    return st;
}

static bool copy_part(void *ctx, const uint8_t *p, uint64_t n)
{
    uint8_t **to = ctx;
    *to = (uint8_t *)memcpy(*to, p, n) + n;
    return true;
}

enum status kv_patched_read(struct op_view *view, const struct point *at, const struct kv_head *head, uint64_t offset,
                            uint64_t n, uint8_t *out)
{
    return kv_patched_each_part(view, at, head, offset, n, copy_part, &out);
}

bool kv_project_head(struct kv_head *head, struct bytes fields, struct buf *space)
{
    struct patch patch;
    size_t value_bytes;
    buf_clear(space);
    if (!head->is_patched) {
        if (head->type != KV_STRING || !tuple_project(head->text, fields, space)) return false;
    } else if (!patch_decode(head->text, &patch) || patch.value_bytes != head->count) {
        return false;
    } else if (tuple_project_without_base(&patch, fields, space)) {
        *head = (struct kv_head){.type = KV_STRING, .version = head->version};
    } else {
        if (!tuple_project_patch(&patch, fields, space, &value_bytes)) return false;
        head->count = value_bytes;
    }
    head->text = buf_view(space);
    return true;
}

/* ---- writing ---- */

static void put_pieces(struct kv_run *run, const struct kv_key *k, uint64_t incarnation, struct bytes all)
{
    for (size_t at = 0; at < all.n; at += KV_PIECE)
        kv_put_piece(run, k, incarnation, at / KV_PIECE, bytes_of(all.p + at, MIN(KV_PIECE, all.n - at)));
}

/* The base is what the patch copies of the value. Only a piece that spans two fields is put together first. */
static void put_base(struct kv_run *run, const struct kv_key *k, uint64_t incarnation, struct bytes value,
                     const struct patch *patch)
{
    struct patch_reader steps = patch_reader_of(patch);
    struct buf joined = {0};
    uint64_t number = 0;
    for (size_t at = 0; at < value.n;) {
        struct patch_step step = patch_read(&steps, at, KV_PIECE - joined.n);
        struct bytes piece = bytes_of(value.p + at, step.n);
        at += step.n;
        if (step.literal != NULL) continue;
        if (piece.n < KV_PIECE) {
            buf_put_bytes(&joined, piece);
            piece = buf_view(&joined);
        }
        if (piece.n < KV_PIECE) continue;
        kv_put_piece(run, k, incarnation, number++, piece);
        buf_clear(&joined);
    }
    if (joined.n != 0) kv_put_piece(run, k, incarnation, number, buf_view(&joined));
    buf_deinit(&joined);
}

void kv_set_wide_tuple(struct kv_run *run, struct kv_key *k, struct bytes value, uint64_t incarnation)
{
    struct buf patch = {0};
    struct patch split;
    tuple_split(value, NULL, &patch);
    bool is_well_formed = patch_decode(buf_view(&patch), &split);
    ASSERT(is_well_formed);
    put_base(run, k, incarnation, value, &split);
    kv_store(run, k,
             &(struct kv_head){.type = KV_LONG,
                               .is_patched = true,
                               .incarnation = incarnation,
                               .count = value.n,
                               .text = buf_view(&patch)});
    buf_deinit(&patch);
}

/* A base of which less than half is used would hold on to space that nobody can read. */
static bool is_worth_keeping(const struct patch *patch, size_t encoded_bytes)
{
    return patch->value_bytes >= APART_BYTES_MIN &&
           encoded_bytes <= MIN(patch->value_bytes / PATCH_SHARE, PATCH_BYTES_MAX) &&
           patch->copied_bytes >= patch->base_bytes / 2;
}

/* The patch of a split tuple has all its short fields, so it may be a larger share. */
static bool stays_split(const struct patch *patch, size_t encoded_bytes)
{
    return patch->value_bytes >= APART_BYTES_MIN && encoded_bytes <= MIN(patch->value_bytes / 2, PATCH_BYTES_MAX) &&
           patch->copied_bytes >= patch->base_bytes / 2 && tuple_patch_is_split(patch);
}

static void store_with_patch(struct kv_run *run, struct kv_key *k, const struct patch *patch, struct bytes encoded)
{
    struct kv_head head = {.type = KV_LONG,
                           .is_patched = true,
                           .incarnation = k->head.incarnation,
                           .count = patch->value_bytes,
                           .text = encoded};
    if (k->head.type == KV_STRING) {
        struct buf base = {0};
        buf_put_bytes(&base, k->head.text); /* which is the view's */
        head.incarnation = kv_incarnation(run);
        kv_put_piece(run, k, head.incarnation, 0, buf_view(&base));
        buf_deinit(&base);
    }
    kv_store(run, k, &head);
}

static enum status store_whole(struct kv_run *run, struct kv_key *k, const struct patch *change, bool splits_tuples)
{
    struct buf old = {0}, value = {0};
    enum status st = kv_read(run, k, 0, kv_length(k), &old);
    if (st == ST_OK) {
        patch_apply(change, buf_view(&old), &value);
        if (splits_tuples && tuple_is_wide(buf_view(&value)))
            kv_set_wide_tuple(run, k, buf_view(&value), kv_incarnation(run));
        else kv_set_string(run, k, buf_view(&value), NULL);
    }
    buf_deinit(&old);
    buf_deinit(&value);
    return st;
}

enum status kv_apply_patch(struct kv_run *run, struct kv_key *k, struct bytes patch, bool splits_tuples)
{
    struct patch change, total;
    struct buf joined = {0};
    bool is_well_formed = patch_decode(patch, &change);
    ASSERT(is_well_formed && kv_is_string(k) && change.base_bytes == kv_length(k));
    if (k->head.is_patched) {
        if (!patch_decode(k->head.text, &total) || total.value_bytes != change.base_bytes) return ST_CORRUPT;
        bool forgets = MUTATION("earlier_patch_forgotten") && total.base_bytes == total.value_bytes;
        patch_join(&total, &change, &joined);
        if (!forgets) patch = buf_view(&joined);
    }
    is_well_formed = patch_decode(patch, &total);
    ASSERT(is_well_formed);
    enum status st = ST_OK;
    /* A string that was edited in place may lack pieces, which invariant 1 forbids. */
    bool keeps = k->head.form == KV_FORM_SET && is_worth_keeping(&total, patch.n);
    if (splits_tuples && k->head.is_patched) keeps = keeps || stays_split(&total, patch.n);
    if (splits_tuples && k->head.type == KV_STRING) keeps = keeps && !tuple_is_wide(k->head.text);
    if (keeps) store_with_patch(run, k, &total, patch);
    else st = store_whole(run, k, &change, splits_tuples);
    buf_deinit(&joined);
    return st;
}

enum status kv_store_unpatched(struct kv_run *run, struct kv_key *k)
{
    struct buf *value = kv_temp(run);
    enum status st = kv_read(run, k, 0, kv_length(k), value);
    if (st != ST_OK) return st;
    struct kv_head head = {.type = KV_STRING, .text = buf_view(value)};
    if (value->n > KV_INLINE_MAX) {
        /* As that of an import, it lies below every real timestamp. The key never has this version again. */
        head = (struct kv_head){
            .type = KV_LONG, .incarnation = hash64(k->key, k->head.version) >> 7 | 1, .count = value->n};
        put_pieces(run, k, head.incarnation, buf_view(value));
    }
    kv_store(run, k, &head);
    return ST_OK;
}
