/* file_writes.c - cairn.put_file and cairn.delete_file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The content is stored at once, outside the transaction, which only names it. If that does not commit, the content is collected. */
#include "base/hex.h"
#include "base/mutation.h"
#include "blob/rows.h"
#include "sql/files/inputs.h"
#include "sql/models/models_internal.h"

enum { PATH, CONTENT, CONTENT_TYPE }; /* the arguments */
enum { PIECE_BYTES = 1 << 20, CONTENT_TYPE_BYTES_MAX = 255 };

struct file_write {
    struct model_call *call;
    struct input_client outside;
    struct blob_client within;
    struct file_name name;
};

/* The caller disconnects `outside` in any case. */
static bool begin_write(struct model_call *call, struct file_write *write)
{
    struct bytes path = value_view(call->args[PATH]);
    write->call = call;
    files_connect(&call->txn->runtime, &write->outside);
    files_join(&write->outside, &write->within);
    write->within.budget = model_budget(call);
    if (path.n > (size_t)2 * FILE_PATH_MAX) return sql_fail(call->err, "22023", "the path is too long");
    if (!files_resolve(&write->outside, call->context.arena, arena_string(call->context.arena, path), MAY_WRITE,
                       &write->name, call->err))
        return false;
    if (name_is_outside(write->name)) return sql_unsupported(call->err, "writing to an outside bucket");
    return (write->name.path[0] != 0 && path.p[path.n - 1] != '/') ||
           sql_fail(call->err, "22023", "\"%.*s\" names a directory, not a file", SHOWN(path));
}

static bool client_ok(struct file_write *write, const struct blob_client *client, enum status st)
{
    if (st == ST_OK || st == ST_NOT_FOUND || st == ST_EXISTS) return files_ok(client, st, write->call->err);
    write->call->txn->data_error = client->err;
    return model_ok(write->call, st == ST_OUTCOME_UNKNOWN ? ST_UNAVAILABLE : st); /* only of unnamed content */
}

/* It is sent as a header of HTTP. */
static bool put_content_type(struct model_call *call, struct buf *attributes)
{
    if (call->args[CONTENT_TYPE].null) return true;
    struct bytes type = value_view(call->args[CONTENT_TYPE]);
    bool valid = type.n != 0 && type.n <= CONTENT_TYPE_BYTES_MAX;
    for (size_t i = 0; valid && i < type.n; i++) valid = type.p[i] >= ' ' && type.p[i] <= '~';
    if (valid) pairs_put(attributes, "content-type", arena_string(call->context.arena, type));
    return valid || sql_fail(call->err, "22023", "a content type has 1 to %d printable ASCII characters",
                             CONTENT_TYPE_BYTES_MAX);
}

static bool store_content(struct file_write *write, struct content_writer *writer, struct bytes content,
                          struct extent *out)
{
    const struct blob_client *client = &write->outside.files;
    for (struct reader in = reader_of(content); reader_left(&in) != 0;) {
        struct bytes piece = reader_bytes(&in, MIN(reader_left(&in), (size_t)PIECE_BYTES));
        if (!client_ok(write, client, content_write(writer, piece)) ||
            !sql_txn_poll(write->call->txn, write->call->err))
            return false;
    }
    return client_ok(write, client, content_finish(writer, out));
}

static bool put_file(struct file_write *write, struct bytes content, struct bytes attributes)
{
    struct blob_client *outside = &write->outside.files,
                       *namer = MUTATION("file_committed_apart") ? outside : &write->within;
    struct bucket bucket;
    struct extent extent;
    struct buf extents = {0};
    if (!client_ok(write, outside, bucket_get(outside, write->name.bucket, &bucket))) return false;
    file_deinit(&bucket.root);
    struct content_writer *writer = content_writer_new(outside, bucket.layout);
    bool ok = store_content(write, writer, content, &extent);
    if (ok) {
        if (extent.size != 0) extent_put(&extents, &extent);
        struct file file = {.size = extent.size, .attributes = attributes, .extents = buf_view(&extents)};
        struct digest_value md5 = content_digest(writer, DIGEST_MD5);
        hex_format(digest_view(&md5), file.etag);
        ok = client_ok(write, namer, file_put(namer, write->name, &file, (struct file_guard){0}));
    }
    content_writer_free(writer, ok);
    buf_deinit(&extents);
    return ok;
}

bool model_put_file(struct model_call *call)
{
    struct file_write write;
    struct buf attributes = {0};
    struct bytes content;
    bool ok = begin_write(call, &write) && put_content_type(call, &attributes) &&
              model_bytes(call, CONTENT, &content) && put_file(&write, content, buf_view(&attributes));
    files_disconnect(&write.outside);
    buf_deinit(&attributes);
    return ok;
}

bool model_delete_file(struct model_call *call)
{
    struct file_write write;
    bool ok = begin_write(call, &write) &&
              client_ok(&write, &write.within,
                        file_delete(&write.within, write.name.bucket, &(struct deletion){write.name.path}, 1));
    files_disconnect(&write.outside);
    return ok;
}
