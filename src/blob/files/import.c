/* import.c - see import.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/files/import.h"

#include "base/mem.h"
#include "blob/chunk/owners.h"
#include "blob/files/manifest.h"
#include "blob/files/scope.h"
#include "blob/rows.h"

struct imported_rows {
    size_t count;
    struct bytes keys[BUCKET_IMPORT_ROWS_MAX], values[BUCKET_IMPORT_ROWS_MAX];
    struct data_value stored[BUCKET_IMPORT_ROWS_MAX];
};

/* One row at a time, because two rows may share a blob. */
static enum status put_row(struct blob_client *c, struct bytes key, struct bytes value)
{
    struct file file = {0};
    bool has_manifest = key.p[0] == ROW_FILE || key.p[0] == ROW_HISTORY;
    if (has_manifest && !manifest_decode(value, &file)) return blob_corrupt(c, key);
    enum status st = has_manifest ? owners_adopt(c, file.extents) : ST_OK;
    return st == ST_OK ? blob_put(c, key, value) : st;
}

static enum status put_missing_rows(struct blob_client *c, void *ctx)
{
    struct imported_rows *rows = ctx;
    enum status st = blob_get_many(c, rows->keys, rows->count, DATA_NO_LOCK, rows->stored);
    for (size_t i = 0; st == ST_OK && i < rows->count; i++)
        if (!rows->stored[i].found) st = put_row(c, rows->keys[i], rows->values[i]);
    return st;
}

enum status bucket_import_rows(struct blob_client *c, uint32_t project, struct bytes rows)
{
    struct imported_rows *taken = mem_zalloc(sizeof *taken);
    struct reader in = reader_of(rows);
    for (; !in.failed && reader_left(&in) != 0 && taken->count < BUCKET_IMPORT_ROWS_MAX; taken->count++) {
        uint32_t owner;
        taken->keys[taken->count] = reader_lp(&in);
        taken->values[taken->count] = reader_lp(&in);
        if (!bucket_key_split(taken->keys[taken->count], &owner, &(struct bytes){0}) || owner != project)
            in.failed = true;
    }
    enum status st = reader_done(&in)
                         ? blob_transact(c, BLOB_LATEST, put_missing_rows, taken)
                         : error_set(&c->err, ST_INVALID, "the rows are malformed, too many, or not the project's");
    mem_free(taken);
    return st;
}
