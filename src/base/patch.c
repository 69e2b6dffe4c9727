/* patch.c - a byte string, described by how it differs from another one.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/patch.h"

#include "base/status.h"

enum {
    ANCHOR_BYTES = 16,      /* so many equal bytes show where base and value agree again */
    REACH_MIN = 8,          /* how far beyond a difference the first anchor is taken */
    REACH_MAX = 1 << 20,    /* … and the last */
    SEARCH_SLACK = 256,     /* of the base, that is searched however short the reach is */
    DIFFERENCES_MAX = 4096, /* in one patch */
    COMPARE_BYTES = 256,    /* at a time */
};

/* ---- reading ---- */

/* Leaves r->in failed if the step is malformed. */
static struct patch_step next_step(struct patch_reader *r)
{
    uint64_t tag = reader_varint(&r->in), n = tag >> 1, skip = tag & 1 ? reader_varint(&r->in) : 0;
    r->in.failed = r->in.failed || n == 0 || n > PATCH_VALUE_MAX || skip > PATCH_VALUE_MAX;
    if (r->in.failed) return (struct patch_step){0};
    if (!(tag & 1)) return (struct patch_step){.literal = reader_bytes(&r->in, n).p, .n = n};
    r->base_at += skip + n;
    return (struct patch_step){.base_at = r->base_at - n, .n = n};
}

bool patch_decode(struct bytes encoded, struct patch *out)
{
    struct patch_reader r = {.in = reader_of(encoded)};
    struct patch patch = {.base_bytes = reader_varint(&r.in)};
    patch.value_bytes = reader_varint(&r.in);
    if (r.in.failed || patch.base_bytes > PATCH_VALUE_MAX || patch.value_bytes > PATCH_VALUE_MAX) return false;
    patch.steps = bytes_of(r.in.p, reader_left(&r.in));
    while (reader_left(&r.in) != 0) {
        struct patch_step step = next_step(&r);
        r.value_at += step.n;
        if (r.in.failed || r.base_at > patch.base_bytes || r.value_at > patch.value_bytes) return false;
        if (step.literal == NULL) patch.copied_bytes += step.n;
    }
    if (r.value_at != patch.value_bytes) return false;
    *out = patch;
    return true;
}

static void pass_bytes(struct patch_reader *r, size_t n)
{
    if (r->rest.literal != NULL) r->rest.literal += n;
    else r->rest.base_at += n;
    r->rest.n -= n;
    r->value_at += n;
}

struct patch_step patch_read(struct patch_reader *r, size_t at, size_t n)
{
    ASSERT(at >= r->value_at && n != 0);
    while (r->value_at + r->rest.n <= at) {
        r->value_at += r->rest.n;
        r->rest = next_step(r);
        ASSERT(!r->in.failed);
    }
    pass_bytes(r, at - r->value_at);
    struct patch_step step = r->rest;
    step.n = MIN(step.n, n);
    pass_bytes(r, step.n);
    return step;
}

void patch_apply(const struct patch *patch, struct bytes base, struct buf *out)
{
    struct patch_reader r = patch_reader_of(patch);
    ASSERT(base.n == patch->base_bytes);
    buf_reserve(out, patch->value_bytes);
    while (r.value_at < patch->value_bytes) {
        struct patch_step step = patch_read(&r, r.value_at, SIZE_MAX);
        buf_put(out, step.literal != NULL ? step.literal : base.p + step.base_at, step.n);
    }
}

/* ---- writing ---- */

struct patch_writer patch_writer_begin(size_t base_bytes, size_t value_bytes, struct buf *out)
{
    buf_put_varint(out, base_bytes);
    buf_put_varint(out, value_bytes);
    return (struct patch_writer){.out = out};
}

static void write_held_step(struct patch_writer *w)
{
    if (w->copy_bytes != 0) {
        ASSERT(w->copy_at >= w->base_at);
        buf_put_varint(w->out, 2 * w->copy_bytes + 1);
        buf_put_varint(w->out, w->copy_at - w->base_at);
        w->base_at = w->copy_at + w->copy_bytes;
    } else if (w->literal.n != 0) {
        buf_put_varint(w->out, 2 * w->literal.n);
        buf_put_bytes(w->out, buf_view(&w->literal));
    }
    w->copy_bytes = 0;
    buf_clear(&w->literal);
}

void patch_writer_add(struct patch_writer *w, struct patch_step step)
{
    if (step.n == 0) return;
    if (step.literal != NULL) {
        if (w->copy_bytes != 0) write_held_step(w);
        buf_put(&w->literal, step.literal, step.n);
        return;
    }
    if (w->copy_bytes == 0 || step.base_at != w->copy_at + w->copy_bytes) {
        write_held_step(w);
        w->copy_at = step.base_at;
    }
    w->copy_bytes += step.n;
}

void patch_writer_end(struct patch_writer *w)
{
    write_held_step(w);
    buf_deinit(&w->literal);
}

void patch_join(const struct patch *first, const struct patch *second, struct buf *out)
{
    ASSERT(first->value_bytes == second->base_bytes);
    struct patch_writer w = patch_writer_begin(first->base_bytes, second->value_bytes, out);
    struct patch_reader earlier = patch_reader_of(first), later = patch_reader_of(second);
    while (later.value_at < second->value_bytes) {
        struct patch_step step = patch_read(&later, later.value_at, SIZE_MAX);
        if (step.literal != NULL) patch_writer_add(&w, step);
        for (size_t at = step.base_at; step.literal == NULL && at < step.base_at + step.n; at = earlier.value_at)
            patch_writer_add(&w, patch_read(&earlier, at, step.base_at + step.n - at));
    }
    patch_writer_end(&w);
}

/* ---- finding the differences ---- */

static size_t common_prefix(struct bytes a, struct bytes b)
{
    size_t n = 0, most = MIN(a.n, b.n);
    while (most - n >= COMPARE_BYTES && memcmp(a.p + n, b.p + n, COMPARE_BYTES) == 0) n += COMPARE_BYTES;
    while (n < most && a.p[n] == b.p[n]) n++;
    return n;
}

static size_t common_suffix(struct bytes a, struct bytes b)
{
    size_t n = 0, most = MIN(a.n, b.n);
    while (most - n >= COMPARE_BYTES &&
           memcmp(a.p + a.n - n - COMPARE_BYTES, b.p + b.n - n - COMPARE_BYTES, COMPARE_BYTES) == 0)
        n += COMPARE_BYTES;
    while (n < most && a.p[a.n - n - 1] == b.p[b.n - n - 1]) n++;
    return n;
}

static struct bytes after(struct bytes b, size_t n) { return bytes_of(b.p + n, b.n - n); }

/* Finds a place where two strings that begin with a difference agree again. It takes an anchor ever farther into the value, and
 * looks for it in a part of the base that grows in proportion, so the work is in proportion to the bytes that the match gets past.
 * The first occurrence is taken because it uses up least of the base, which matters if the text repeats itself. */
static bool find_match(struct bytes base, struct bytes value, size_t *out_base_at, size_t *out_value_at)
{
    if (base.n < ANCHOR_BYTES || value.n < ANCHOR_BYTES) return false;
    for (size_t reach = REACH_MIN; reach <= REACH_MAX; reach *= 2) {
        size_t at = MIN(reach, value.n - ANCHOR_BYTES), searched = MIN(base.n, 4 * reach + SEARCH_SLACK);
        bool is_in_place = at + ANCHOR_BYTES <= base.n && memcmp(base.p + at, value.p + at, ANCHOR_BYTES) == 0;
        const uint8_t *found = is_in_place ? base.p + at : memmem(base.p, searched, value.p + at, ANCHOR_BYTES);
        if (found == NULL && at < reach && searched == base.n) return false;
        if (found == NULL) continue;
        size_t back = common_suffix(bytes_of(base.p, (size_t)(found - base.p)), bytes_of(value.p, at));
        *out_base_at = (size_t)(found - base.p) - back;
        *out_value_at = at - back;
        return true;
    }
    return false;
}

/* False if that takes the output beyond out_max. `base_at` is where this part of the base begins. */
static bool add_differences(struct patch_writer *w, struct bytes base, size_t base_at, struct bytes value,
                            size_t out_max)
{
    size_t skipped, added;
    for (unsigned count = 0; count < DIFFERENCES_MAX && find_match(base, value, &skipped, &added); count++) {
        if (w->out->n + added > out_max) return false;
        size_t same = common_prefix(after(base, skipped), after(value, added));
        patch_writer_add(w, (struct patch_step){.literal = value.p, .n = added});
        patch_writer_add(w, (struct patch_step){.base_at = base_at + skipped, .n = same});
        base_at += skipped + same;
        base = after(base, skipped + same);
        value = after(value, added + same);
    }
    if (w->out->n + value.n > out_max) return false;
    patch_writer_add(w, (struct patch_step){.literal = value.p, .n = value.n});
    return true;
}

bool patch_make(struct bytes base, struct bytes value, size_t bytes_max, struct buf *out)
{
    if (base.n == 0 || value.n == 0 || MAX(base.n, value.n) > PATCH_VALUE_MAX) return false;
    size_t before = out->n, out_max = before + MIN(bytes_max, 2 * (size_t)PATCH_VALUE_MAX);
    size_t front = common_prefix(base, value), back = common_suffix(after(base, front), after(value, front));
    struct patch_writer w = patch_writer_begin(base.n, value.n, out);
    patch_writer_add(&w, (struct patch_step){.n = front});
    bool fits = add_differences(&w, bytes_of(base.p + front, base.n - front - back), front,
                                bytes_of(value.p + front, value.n - front - back), out_max);
    if (fits) patch_writer_add(&w, (struct patch_step){.base_at = base.n - back, .n = back});
    patch_writer_end(&w);
    if (fits && out->n <= out_max) return true;
    out->n = before;
    return false;
}
