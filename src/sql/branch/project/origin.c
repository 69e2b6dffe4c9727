/* origin.c - see origin.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * family u32 | format u8 | parent u32 | moment u64 | lifetime_ms u64 | mask lp | known names lp, unless there are none
 *
 * The family comes first, because project_family reads it too. */
#include "sql/branch/project/origin.h"

enum { FORMAT = 1 };

void branch_origin_encode(const struct branch_origin *origin, struct buf *out)
{
    ASSERT(origin->mask.n <= MASK_BYTES_MAX);
    buf_put_u32(out, origin->family);
    buf_put_u8(out, FORMAT);
    buf_put_u32(out, origin->parent);
    buf_put_u64(out, origin->moment);
    buf_put_u64(out, origin->lifetime_ms);
    buf_put_lp(out, origin->mask);
    if (origin->known_names.n != 0) buf_put_lp(out, origin->known_names);
}

bool branch_origin_decode(struct bytes stored, struct branch_origin *out)
{
    struct reader in = reader_of(stored);
    out->family = reader_u32(&in);
    uint8_t format = reader_u8(&in);
    out->parent = reader_u32(&in);
    out->moment = reader_u64(&in);
    out->lifetime_ms = reader_u64(&in);
    out->mask = reader_lp(&in);
    out->known_names = reader_left(&in) != 0 ? reader_lp(&in) : (struct bytes){0};
    return reader_done(&in) && format == FORMAT && out->mask.n <= MASK_BYTES_MAX &&
           out->known_names.n % KNOWN_NAME_BYTES == 0;
}

static bool is_blank(uint8_t c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; }

static struct bytes trimmed(struct bytes text)
{
    while (text.n != 0 && is_blank(text.p[0])) text = bytes_of(text.p + 1, text.n - 1);
    while (text.n != 0 && is_blank(text.p[text.n - 1])) text.n--;
    return text;
}

/* Empty if the line chooses no database. */
static struct bytes database_of_line(struct bytes line)
{
    line = trimmed(line);
    struct bytes word = bytes_of(line.p, 0);
    while (word.n < line.n && !is_blank(line.p[word.n])) word.n++;
    bool connects = bytes_equal(word, BYTES_LIT("\\connect")) || bytes_equal(word, BYTES_LIT("\\c"));
    return trimmed(bytes_of(line.p + word.n, connects ? line.n - word.n : 0));
}

bool mask_next_section(struct bytes *script, struct mask_section *out)
{
    if (script->n == 0) return false;
    *out = (struct mask_section){.sql = bytes_of(script->p, 0)};
    for (bool is_first = true; script->n != 0; is_first = false) {
        const uint8_t *end = memchr(script->p, '\n', script->n);
        size_t length = end != NULL ? (size_t)(end - script->p) + 1 : script->n;
        struct bytes database = database_of_line(bytes_of(script->p, length));
        if (database.n != 0 && !is_first) break;
        *script = bytes_of(script->p + length, script->n - length);
        if (database.n != 0) *out = (struct mask_section){database, bytes_of(script->p, 0)};
        else out->sql.n += length;
    }
    return true;
}
