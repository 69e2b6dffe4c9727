/* manifest.c - the row that describes a file.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   0   1   format
 *   1   8   bytes of content
 *   9   8   when it was modified, in milliseconds since 1970
 *   17  2   mode
 *   19  …   ETag, owner and group, each after its length as a varint
 *       35  in formats 2 and 4: stamp, salt, when it was replaced and the end of its retention (8 bytes each); whether it is a
 *           delete marker, its retention and its legal hold (a byte each)
 *       1   in formats 3 and 4: the storage class, with COLD_BIT if the file is cold
 *       …   attributes and extents, each after its length as a varint
 *
 * Format 2 is written only in buckets with versioning. Formats 3 and 4 are written only for a storage class
 * other than the standard one, which a cold file never has. */
#include "blob/files/manifest.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/status.h"
#include "blob/chunk/content.h"

enum { FORMAT_PLAIN = 1, FORMAT_VERSIONED = 2, FORMAT_CLASS_STEP = 2 /* is added to either */ };
enum { COLD_BIT = 0x80 };

struct version_id version_position(const struct file_version *v)
{
    struct version_id id;
    snprintf(id.text, sizeof id.text, "%016" PRIx64 "%016" PRIx64, ~v->stamp, v->salt);
    return id;
}

struct version_id version_id_of(const struct file_version *v)
{
    return v->salt != 0 ? version_position(v) : (struct version_id){VERSION_ID_NULL};
}

bool version_id_is_valid(const char *text)
{
    return strcmp(text, VERSION_ID_NULL) == 0 ||
           (strlen(text) == VERSION_ID_BYTES && strspn(text, "0123456789abcdef") == VERSION_ID_BYTES);
}

static bool is_plain(const struct file_version *v)
{
    return v->stamp == 0 && v->salt == 0 && v->replaced_ms == 0 && !v->is_deletion && v->lock.until_ms == 0 &&
           v->lock.retention == RETENTION_NONE && v->lock.hold == HOLD_NEVER_SET;
}

static void put_version(const struct file_version *v, struct buf *out)
{
    buf_put_u64(out, v->stamp);
    buf_put_u64(out, v->salt);
    buf_put_u64(out, v->replaced_ms);
    buf_put_u64(out, v->lock.until_ms);
    buf_put_u8(out, v->is_deletion);
    buf_put_u8(out, (uint8_t)v->lock.retention);
    buf_put_u8(out, (uint8_t)v->lock.hold);
}

static bool take_version(struct reader *r, struct file_version *out)
{
    out->stamp = reader_u64(r);
    out->salt = reader_u64(r);
    out->replaced_ms = reader_u64(r);
    out->lock.until_ms = reader_u64(r);
    uint8_t is_deletion = reader_u8(r), retention = reader_u8(r), hold = reader_u8(r);
    if (r->failed || is_deletion > 1 || retention > RETENTION_COMPLIANCE || hold > HOLD_ON) return false;
    out->is_deletion = is_deletion;
    out->lock.retention = (enum retention)retention;
    out->lock.hold = (enum legal_hold)hold;
    return !is_plain(out);
}

void manifest_encode_front(const struct file *f, struct buf *out)
{
    bool has_class = f->storage_class != CLASS_STANDARD;
    ASSERT(has_class || !f->is_cold);
    buf_put_u8(out, (is_plain(&f->version) ? FORMAT_PLAIN : FORMAT_VERSIONED) + (has_class ? FORMAT_CLASS_STEP : 0));
    buf_put_u64(out, f->size);
    buf_put_u64(out, f->modified_ms);
    buf_put_u16(out, f->mode);
    buf_put_lp(out, bytes_str(f->etag));
    buf_put_lp(out, bytes_str(f->owner));
    buf_put_lp(out, bytes_str(f->group));
    if (!is_plain(&f->version)) put_version(&f->version, out);
    if (has_class) buf_put_u8(out, (uint8_t)(f->storage_class | (f->is_cold ? COLD_BIT : 0)));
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

static bool take_class(struct reader *r, struct file *out)
{
    uint8_t stored = reader_u8(r), number = stored & (COLD_BIT - 1);
    if (r->failed || number == CLASS_STANDARD || number >= STORAGE_CLASS_COUNT) return false;
    out->storage_class = (enum storage_class)number;
    out->is_cold = (stored & COLD_BIT) != 0;
    return true;
}

static bool take_front(struct reader *r, struct file *out)
{
    uint8_t format = reader_u8(r);
    bool has_class = format > FORMAT_VERSIONED;
    if (has_class) format -= FORMAT_CLASS_STEP;
    if (format != FORMAT_PLAIN && format != FORMAT_VERSIONED) return false;
    out->version = (struct file_version){0};
    out->storage_class = CLASS_STANDARD;
    out->is_cold = false;
    out->size = reader_u64(r);
    out->modified_ms = reader_u64(r);
    out->mode = reader_u16(r);
    out->attributes = out->extents = (struct bytes){0};
    return take_text(r, out->etag, sizeof out->etag) && take_text(r, out->owner, sizeof out->owner) &&
           take_text(r, out->group, sizeof out->group) && (format == FORMAT_PLAIN || take_version(r, &out->version)) &&
           (!has_class || take_class(r, out));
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
