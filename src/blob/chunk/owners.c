/* owners.c - counts the files that share a blob.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A blob with a ticket has no owner, and one with neither a ticket nor an owners row has one. The row's key is 'O' and the blob's id.
 *
 *   offset  size  value
 *   0       4     how many owners the blob has beside one
 *   4       8     until when a former owner's retention keeps it, in ms since 1970
 *
 * All reads here are validated at commit. Whoever adds or removes an owner reads the owners row, and writes it or the ticket. Whoever
 * adds one also reads the ticket, which the collector changes before it frees anything. So of any two that meet at a blob, the later
 * sees what the earlier did, or runs again. */
#include "blob/chunk/owners.h"

#include "base/mutation.h"
#include "blob/rows.h"
#include "blob/service_internal.h"

enum { OWNERS_VALUE_BYTES = 12, BLOBS_AT_ONCE = 128 };
enum row_of_blob { OWNERS, TICKET, FIRST_CHUNK, ROWS_OF_BLOB };

struct ownership {
    uint8_t keys[ROWS_OF_BLOB][CHUNK_KEY_BYTES];
    bool found[ROWS_OF_BLOB];
    uint32_t others;
    uint64_t kept_until_ms;
    struct ticket ticket;
};

static struct bytes key_of(const struct ownership *blob, size_t row)
{
    return bytes_of(blob->keys[row], row == FIRST_CHUNK ? CHUNK_KEY_BYTES : TICKET_KEY_BYTES);
}

static void name_blob(struct blob_id id, struct ownership *out)
{
    *out = (struct ownership){.keys[OWNERS] = {ROW_OWNERS}};
    memcpy(out->keys[OWNERS] + 1, id.bytes, sizeof id.bytes);
    ticket_key(id, out->keys[TICKET]);
    chunk_key((struct chunk_id){id, 0}, out->keys[FIRST_CHUNK]);
}

static bool take_row(struct ownership *blob, size_t row, const struct data_value *stored)
{
    blob->found[row] = stored->found;
    if (!stored->found || row == FIRST_CHUNK) return true;
    if (row == TICKET) return ticket_decode(stored->value, &blob->ticket);
    struct reader in = reader_of(stored->value);
    blob->others = reader_u32(&in);
    blob->kept_until_ms = reader_u64(&in);
    return reader_done(&in);
}

/* Reads the rows of each blob up to `last`, and calls `visit`. */
static enum status visit_blobs(struct blob_client *c, struct bytes extents, enum row_of_blob last,
                               enum status (*visit)(struct blob_client *c, struct ownership *blob, void *ctx),
                               void *ctx)
{
    struct ownership blobs[BLOBS_AT_ONCE];
    struct bytes keys[BLOBS_AT_ONCE * ROWS_OF_BLOB] = {{0}};
    struct data_value values[ARRAY_COUNT(keys)];
    size_t rows = (size_t)last + 1, count;
    enum status st;
    ASSERT(txn_active(c->session)); /* blob invariant 2 */
    do {
        count = 0;
        for (struct extent e; count < BLOBS_AT_ONCE && extent_next(&extents, &e);)
            if (e.chunk_bytes != 0) name_blob(e.blob, &blobs[count++]);
        for (size_t i = 0; i < count * rows; i++) keys[i] = key_of(&blobs[i / rows], i % rows);
        st = blob_get_many(c, keys, count * rows, DATA_NO_LOCK, values);
        for (size_t i = 0; st == ST_OK && i < count * rows; i++)
            if (!take_row(&blobs[i / rows], i % rows, &values[i])) st = blob_corrupt(c, keys[i]);
        for (size_t i = 0; st == ST_OK && i < count; i++) st = visit(c, &blobs[i], ctx);
    } while (st == ST_OK && count == BLOBS_AT_ONCE);
    return st;
}

static enum status store_owners(struct blob_client *c, const struct ownership *blob)
{
    uint8_t value[OWNERS_VALUE_BYTES];
    if (blob->others == 0 && blob->kept_until_ms <= blob_wall_ms(c)) return blob_delete(c, key_of(blob, OWNERS));
    put_u32(value, blob->others);
    put_u64(value + 4, blob->kept_until_ms);
    return blob_put(c, key_of(blob, OWNERS), bytes_of(value, sizeof value));
}

/* A restored cluster has the tickets of deleted files, but not their chunks. */
static enum status add_owner(struct blob_client *c, struct ownership *blob, void *ctx)
{
    if (!blob->found[FIRST_CHUNK] || (blob->found[TICKET] && blob->ticket.state != TICKET_DELETED))
        return blob_fail(c, ST_NOT_FOUND, BLOB_DELETED, "the content of a deleted file has been freed");
    if (blob->found[TICKET]) blob->kept_until_ms = blob->ticket.expires_ms;
    else blob->others++;
    enum status st = store_owners(c, blob);
    return st == ST_OK && blob->found[TICKET] ? blob_delete(c, key_of(blob, TICKET)) : st;
}

enum status owners_add(struct blob_client *c, struct bytes extents)
{
    return visit_blobs(c, extents, FIRST_CHUNK, add_owner, NULL);
}

static enum status adopt(struct blob_client *c, struct ownership *blob, void *ctx)
{
    bool is_first = blob->found[FIRST_CHUNK] && blob->found[TICKET] && blob->ticket.state == TICKET_UPLOADING;
    if (is_first && MUTATION("project_blob_keeps_ticket")) return ST_OK;
    return is_first ? blob_delete(c, key_of(blob, TICKET)) : add_owner(c, blob, ctx);
}

enum status owners_adopt(struct blob_client *c, struct bytes extents)
{
    return visit_blobs(c, extents, FIRST_CHUNK, adopt, NULL);
}

static enum status remove_owner(struct blob_client *c, struct ownership *blob, void *keep_ms)
{
    uint8_t ticket[TICKET_VALUE_BYTES];
    uint64_t now_ms = blob_wall_ms(c), read_until_ms = now_ms + c->service->options.limits.free_after_ns / NS_PER_MS;
    blob->kept_until_ms = MAX(blob->kept_until_ms, now_ms + *(const uint64_t *)keep_ms);
    if (blob->others != 0 && !MUTATION("shared_chunk_is_freed")) {
        if (!MUTATION("owner_never_leaves")) blob->others--;
        return store_owners(c, blob);
    }
    ticket_encode((struct ticket){TICKET_DELETED, MAX(blob->kept_until_ms, read_until_ms)}, ticket);
    enum status st = blob_put(c, key_of(blob, TICKET), bytes_of(ticket, sizeof ticket));
    return st == ST_OK && blob->found[OWNERS] ? blob_delete(c, key_of(blob, OWNERS)) : st;
}

enum status owners_remove(struct blob_client *c, struct bytes extents, uint64_t keep_ms)
{
    return visit_blobs(c, extents, OWNERS, remove_owner, &keep_ms);
}

static enum status note_others(struct blob_client *c, struct ownership *blob, void *any)
{
    *(bool *)any |= blob->others != 0;
    return ST_OK;
}

enum status owners_are_several(struct blob_client *c, struct bytes extents, bool *out)
{
    *out = false;
    return visit_blobs(c, extents, OWNERS, note_others, out);
}
