/* manifest.c - the row that describes a file.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   0   1   format
 *   1   8   bytes of content
 *   9   8   when it was modified, in milliseconds since 1970
 *   17  2   mode
 *   19  …   ETag, owner, group, attributes and extents, each after its length as a varint */
#include "blob/files/manifest.h"

#include "base/status.h"
#include "blob/chunk/content.h"

enum { MANIFEST_FORMAT = 1 };

void manifest_encode_front(const struct file *f, struct buf *out)
{
    buf_put_u8(out, MANIFEST_FORMAT);
    buf_put_u64(out, f->size);
    buf_put_u64(out, f->modified_ms);
    buf_put_u16(out, f->mode);
    buf_put_lp(out, bytes_str(f->etag));
    buf_put_lp(out, bytes_str(f->owner));
    buf_put_lp(out, bytes_str(f->group));
}

void manifest_encode(const struct file *f, struct buf *out)
{
    manifest_encode_front(f, out);
    buf_put_lp(out, f->attributes);
    buf_put_lp(out, f->extents);
}

static bool take_text(struct reader *r, char *out, size_t size)
{
    struct bytes text = reader_lp(r);
    if (r->failed || text.n >= size) return false;
    if (text.n != 0) memcpy(out, text.p, text.n);
    out[text.n] = 0;
    return strlen(out) == text.n;
}

static bool take_front(struct reader *r, struct file *out)
{
    if (reader_u8(r) != MANIFEST_FORMAT) return false;
    out->size = reader_u64(r);
    out->modified_ms = reader_u64(r);
    out->mode = reader_u16(r);
    out->attributes = out->extents = (struct bytes){0};
    return take_text(r, out->etag, sizeof out->etag) && take_text(r, out->owner, sizeof out->owner) &&
           take_text(r, out->group, sizeof out->group);
}

bool manifest_decode_front(struct bytes value, struct file *out)
{
    struct reader r = reader_of(value);
    return take_front(&r, out);
}

bool manifest_decode(struct bytes value, struct file *out)
{
    struct reader r = reader_of(value);
    if (!take_front(&r, out)) return false;
    out->attributes = reader_lp(&r);
    out->extents = reader_lp(&r);
    struct bytes list = out->extents;
    uint64_t size = 0;
    for (struct extent e; extent_next(&list, &e);)
        if (__builtin_add_overflow(size, e.size, &size)) return false;
    return reader_done(&r) && list.n == 0 && size == out->size;
}
