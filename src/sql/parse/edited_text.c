/* edited_text.c - a text with some parts replaced, and the way back from its positions to those of the original.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/parse/edited_text.h"

#include "base/status.h"

struct edit {
    size_t old_start, old_end, new_start, new_end;
};

static size_t edit_count(const struct edited_text *edited) { return edited->edits.n / sizeof(struct edit); }

/* Counts from 1. Edit 0 is an empty one at the start. */
static struct edit edit_at(const struct edited_text *edited, size_t number)
{
    return number != 0 ? ((const struct edit *)edited->edits.p)[number - 1] : (struct edit){0};
}

static void copy_until(struct edited_text *edited, size_t end)
{
    struct edit last = edit_at(edited, edit_count(edited));
    edited->text.n = last.new_end;
    if (end > last.old_end) buf_put(&edited->text, edited->original.p + last.old_end, end - last.old_end);
}

void edited_text_deinit(struct edited_text *edited)
{
    buf_deinit(&edited->text);
    buf_deinit(&edited->edits);
}

bool edited_text_replace(struct edited_text *edited, size_t at, size_t size, const char *with)
{
    ASSERT(at + size <= edited->original.n);
    if (at < edit_at(edited, edit_count(edited)).old_end) return false;
    copy_until(edited, at);
    struct edit edit = {at, at + size, edited->text.n, edited->text.n + strlen(with)};
    buf_put_bytes(&edited->text, bytes_str(with));
    buf_put(&edited->edits, &edit, sizeof edit);
    return true;
}

struct bytes edited_text_peek(struct edited_text *edited)
{
    copy_until(edited, edited->original.n);
    buf_put_u8(&edited->text, 0);
    return bytes_of(edited->text.p, edited->text.n - 1);
}

/* The last edit that starts at or before a position of the edited text. */
static struct edit edit_before(const struct edited_text *edited, size_t position)
{
    size_t low = 0, high = edit_count(edited);
    while (low < high) {
        size_t middle = (low + high + 1) / 2;
        if (edit_at(edited, middle).new_start <= position) low = middle;
        else high = middle - 1;
    }
    return edit_at(edited, low);
}

size_t edited_text_origin(const struct edited_text *edited, size_t position)
{
    struct edit edit = edit_before(edited, position);
    return position < edit.new_end ? edit.old_start : edit.old_end + (position - edit.new_end);
}

size_t edited_text_first_origin(const struct edited_text *edited, size_t position)
{
    for (; edited != NULL; edited = edited->earlier) position = edited_text_origin(edited, position);
    return position;
}

bool edited_text_is_replacement(const struct edited_text *edited, size_t position)
{
    for (; edited != NULL; edited = edited->earlier) {
        if (position < edit_before(edited, position).new_end) return true;
        position = edited_text_origin(edited, position);
    }
    return false;
}
