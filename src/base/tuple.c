/* tuple.c - see tuple.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tuple.h"

#include "base/status.h"

enum {
    /* These are permanent. */
    WIDE_BYTES_MIN = 4096,  /* a shorter tuple is not worth a second row, which each read of all fields pays for */
    LONG_BYTES_MIN = 128,   /* a shorter field always stays with the others */
    LONG_BYTES_MAX = 2048,  /* a field of this length never does */
    REST_BYTES_AIM = 2000,  /* long fields are set apart, the longest first, until the rest is this short */
    REST_BYTES_MAX = 6000,  /* if all long fields are set apart */
    REST_SHARE_MAX = 3,     /* the rest is at most this part of the tuple */
    FIELD_COUNT_MAX = 4096, /* a table has fewer columns, also with those that were dropped */

    PROJECTED_BYTES_MIN = 1024, /* a shorter tuple is copied sooner than it is gone through */
    MARKED_BYTES_MIN = 1024,    /* a shorter field is worth more to a sample or a column segment than its copy costs */
};

enum { FORM_OTHER, FORM_INTEGER, FORM_BYTES, FORM_SCALED };
enum { OTHER_NULL = 0 << 2, OTHER_FLOAT = 1 << 2, OTHER_NUMERIC = 2 << 2, STAMP_BYTES = 4 };

/* ---- going through the fields ---- */

/* It fails at a byte that it needs and that lies in a patch's base. */
struct walk {
    struct patch_reader steps;
    struct patch_step step; /* the last one that was read */
    size_t step_at;         /* where that begins in the value */
    size_t at, end;
    uint64_t number, count; /* of the next field; of all */
    bool failed;
};

struct field {
    uint64_t number;
    size_t at, bytes_at, end; /* it has its own bytes from bytes_at on */
};

static uint8_t take_byte(struct walk *w)
{
    w->failed = w->failed || w->at == w->end;
    if (w->failed) return 0;
    if (w->at >= w->step_at + w->step.n) {
        w->step = patch_read(&w->steps, w->at, SIZE_MAX);
        w->step_at = w->at;
    }
    w->failed = w->step.literal == NULL;
    return w->failed ? 0 : w->step.literal[w->at++ - w->step_at];
}

static uint64_t take_varint(struct walk *w)
{
    uint64_t number = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        uint8_t byte = take_byte(w);
        number |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) return number;
    }
    w->failed = true;
    return 0;
}

static void pass(struct walk *w, uint64_t bytes)
{
    w->failed = w->failed || bytes > w->end - w->at;
    if (!w->failed) w->at += bytes;
}

static struct walk begin(struct walk w)
{
    w.count = take_varint(&w);
    if (w.count == 0) {
        pass(&w, STAMP_BYTES);
        w.count = take_varint(&w);
    }
    w.failed = w.failed || w.count > FIELD_COUNT_MAX;
    return w;
}

static struct walk walk_value(struct bytes value)
{
    return begin((struct walk){.step = {.literal = value.p, .n = value.n}, .end = value.n});
}

static struct walk walk_patch(const struct patch *patch)
{
    return begin((struct walk){.steps = patch_reader_of(patch), .end = patch->value_bytes});
}

static bool next_field(struct walk *w, struct field *out)
{
    if (w->failed || w->number == w->count) return false;
    *out = (struct field){.number = w->number++, .at = w->at};
    uint64_t header = take_varint(w), bytes = 0;
    if ((header & 3) == FORM_SCALED || header == OTHER_NUMERIC) take_varint(w);
    if ((header & 3) == FORM_BYTES) bytes = header >> 2;
    else if (header == OTHER_FLOAT) bytes = sizeof(double);
    else if (header == OTHER_NUMERIC) bytes = take_varint(w);
    else if ((header & 3) == FORM_OTHER && header != OTHER_NULL) w->failed = true;
    out->bytes_at = w->at;
    pass(w, bytes);
    out->end = w->at;
    return !w->failed;
}

static size_t length_of(const struct field *field) { return field->end - field->bytes_at; }

/* After the last field. */
static bool was_tuple(const struct walk *w) { return !w->failed && w->at == w->end; }

/* ---- splitting ---- */

/* The length from which fields are set apart, and how many bytes those have. 0: the value is not wide. */
static size_t choose_long_fields(struct bytes value, size_t *out_base_bytes)
{
    for (size_t shortest = LONG_BYTES_MAX; value.n >= WIDE_BYTES_MIN && shortest >= LONG_BYTES_MIN; shortest /= 2) {
        struct walk w = walk_value(value);
        *out_base_bytes = 0;
        for (struct field field; next_field(&w, &field);)
            if (length_of(&field) >= shortest) *out_base_bytes += length_of(&field);
        if (!was_tuple(&w)) return 0;
        size_t rest_max = shortest == LONG_BYTES_MIN ? REST_BYTES_MAX : REST_BYTES_AIM;
        if (value.n - *out_base_bytes <= MIN(rest_max, value.n / REST_SHARE_MAX)) return shortest;
    }
    return 0;
}

bool tuple_is_wide(struct bytes value)
{
    return value.n <= PATCH_VALUE_MAX && choose_long_fields(value, &(size_t){0}) != 0;
}

void tuple_split(struct bytes value, struct buf *out_base, struct buf *out_patch)
{
    size_t base_bytes = 0, shortest = choose_long_fields(value, &base_bytes), done = 0, base_at = 0;
    ASSERT(shortest != 0);
    struct patch_writer writer = patch_writer_begin(base_bytes, value.n, out_patch);
    struct walk w = walk_value(value);
    if (out_base != NULL) buf_reserve(out_base, base_bytes);
    for (struct field field; next_field(&w, &field);) {
        if (length_of(&field) < shortest) continue;
        patch_writer_add(&writer, (struct patch_step){.literal = value.p + done, .n = field.bytes_at - done});
        patch_writer_add(&writer, (struct patch_step){.base_at = base_at, .n = length_of(&field)});
        if (out_base != NULL) buf_put(out_base, value.p + field.bytes_at, length_of(&field));
        base_at += length_of(&field);
        done = field.end;
    }
    patch_writer_add(&writer, (struct patch_step){.literal = value.p + done, .n = value.n - done});
    patch_writer_end(&writer);
    ASSERT(base_at == base_bytes);
}

bool tuple_patch_is_split(const struct patch *patch)
{
    struct walk w = walk_patch(patch);
    /* Neighbouring literals are one step, so a short field lies in the step that has its first byte. */
    for (struct field field; next_field(&w, &field);)
        if (length_of(&field) < LONG_BYTES_MIN && field.end > w.step_at + w.step.n) return false;
    return was_tuple(&w);
}

/* ---- projecting ---- */

bool tuple_set_covers(struct bytes set, struct bytes wanted)
{
    if (set.n == 0) return true;
    if (set.n != wanted.n || tuple_set_asks_for_marks(set) != tuple_set_asks_for_marks(wanted)) return false;
    for (size_t i = 0; i < set.n; i++)
        if ((wanted.p[i] & ~set.p[i]) != 0) return false;
    return true;
}

static bool next_left_out(struct walk *w, struct bytes set, struct field *out)
{
    bool marks = tuple_set_asks_for_marks(set);
    while (next_field(w, out)) {
        bool is_named = out->number / 8 < set.n && (set.p[out->number / 8] >> out->number % 8 & 1) != 0;
        bool is_at_hand = out->end <= w->step_at + w->step.n;
        if (!is_named && length_of(out) >= (marks && is_at_hand ? MARKED_BYTES_MIN : LONG_BYTES_MIN)) return true;
    }
    return false;
}

static const uint8_t *substitute_for(struct bytes set)
{
    static const uint8_t null = OTHER_NULL, mark = TUPLE_MARK;
    return tuple_set_asks_for_marks(set) ? &mark : &null;
}

/* False unless all of those bytes are literals of the walk's last step. */
static bool put_from_step(const struct walk *w, size_t from, size_t to, struct buf *out)
{
    if (from == to) return true;
    if (from < w->step_at || to > w->step_at + w->step.n) return false;
    buf_put(out, w->step.literal + (from - w->step_at), to - from);
    return true;
}

static bool project_literals(struct walk w, struct bytes set, struct buf *out)
{
    size_t before = out->n, done = 0;
    bool ok = true;
    for (struct field field; ok && next_left_out(&w, set, &field); done = field.end) {
        ok = put_from_step(&w, done, field.at, out);
        buf_put_u8(out, *substitute_for(set));
    }
    ok = ok && was_tuple(&w) && done != 0 && put_from_step(&w, done, w.end, out);
    if (!ok) out->n = before;
    return ok;
}

bool tuple_project(struct bytes value, struct bytes set, struct buf *out)
{
    return value.n >= PROJECTED_BYTES_MIN && project_literals(walk_value(value), set, out);
}

bool tuple_project_without_base(const struct patch *patch, struct bytes set, struct buf *out)
{
    return project_literals(walk_patch(patch), set, out);
}

static void copy_steps(struct patch_reader *steps, size_t from, size_t to, struct patch_writer *writer)
{
    for (; from < to; from = steps->value_at) patch_writer_add(writer, patch_read(steps, from, to - from));
}

bool tuple_project_patch(const struct patch *patch, struct bytes set, struct buf *out, size_t *out_value_bytes)
{
    const struct walk first = walk_patch(patch);
    struct walk w = first;
    struct field field;
    size_t bytes = patch->value_bytes, done = 0;
    while (next_left_out(&w, set, &field)) bytes -= field.end - field.at - 1;
    if (!was_tuple(&w) || bytes == patch->value_bytes) return false;

    struct patch_reader steps = patch_reader_of(patch);
    struct patch_writer writer = patch_writer_begin(patch->base_bytes, bytes, out);
    for (w = first; next_left_out(&w, set, &field); done = field.end) {
        copy_steps(&steps, done, field.at, &writer);
        patch_writer_add(&writer, (struct patch_step){.literal = substitute_for(set), .n = 1});
    }
    copy_steps(&steps, done, patch->value_bytes, &writer);
    patch_writer_end(&writer);
    *out_value_bytes = bytes;
    return true;
}
