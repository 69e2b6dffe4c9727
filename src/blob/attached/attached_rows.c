/* attached_rows.c - see attached_rows.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/attached/attached_rows.h"

#include "blob/files/scope.h"
#include "blob/keeper/keeper_internal.h"

/* The first two bytes of an id choose its keeper, and a restore may change the last eight. */
enum { MARK_AT = 2 };
static const uint8_t mark[] = {'t', 'o', 'p', 'i', 'c'};
_Static_assert(ATTACHED_PAGE_ROWS == PAGE_ROWS, "attachments are visited in the keeper's pages");

void blob_mark_attached(struct blob_id *id) { memcpy(id->bytes + MARK_AT, mark, sizeof mark); }
bool blob_is_attached(struct blob_id id) { return memcmp(id.bytes + MARK_AT, mark, sizeof mark) == 0; }

struct bytes attached_key(uint32_t project, struct bytes name, struct buf *out)
{
    buf_clear(out);
    bucket_put_prefix(ROW_FILE, project, "", out);
    buf_put(out, ATTACHED_BUCKET, sizeof ATTACHED_BUCKET);
    buf_put_bytes(out, name);
    return buf_view(out);
}

enum status attached_decode(struct blob_client *c, const struct data_row *row, struct bytes *out_extents,
                            struct extent *out)
{
    struct file file = {0};
    bool is_valid = manifest_decode(row->value, &file);
    *out_extents = file.extents;
    *out = (struct extent){0};
    is_valid = is_valid && extent_next(&file.extents, out) && file.extents.n == 0 && out->chunk_bytes != 0;
    return is_valid && out->size <= DATA_VALUE_MAX ? ST_OK : blob_corrupt(c, row->key);
}

enum status attached_visit(struct blob_client *c, uint32_t project, struct attached_visitor visitor)
{
    struct page page = {0};
    enum status st;
    blob_prefix_range(attached_key(project, BYTES_LIT(""), &page.next), &page.end);
    do {
        st = page_next(c, &page);
        if (st == ST_OK && page.count != 0) st = visitor.each(c, visitor.ctx, page.rows, page.count);
    } while (st == ST_OK && page.count == PAGE_ROWS);
    page_end(&page);
    return st;
}
