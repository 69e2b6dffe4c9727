/* console_buckets.c - lists buckets and their files for the console, and sends a file's content.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Keys travel in the request's body, and are listed as S3 lists them. Not every key is a path that WebHDFS takes, such as `a//b`, or
 * that a browser leaves as it is in a URL, such as `a/../b`. */
#include "blob/files/permit.h"
#include "node/console/console_internal.h"

enum { FILES_LISTED_MAX = 200 };

static void open_client(struct console_request *r, struct blob_client *out)
{
    blob_client_open(out, data_servers(r->data)->files, r->principal);
    out->requester = (struct blob_requester){REQUESTER_NAMED, r->principal, .origin = r->origin};
}

static enum status close_client(struct console_request *r, struct blob_client *client, enum status st)
{
    if (st != ST_OK) r->err = client->err;
    blob_client_close(client);
    return st;
}

/* An empty key stands for none. */
static enum status admit(struct blob_client *client, const char *bucket, const char *key)
{
    enum status st = name_check_bucket(bucket, &client->err);
    if (st == ST_OK && strlen(key) > FILE_PATH_MAX)
        return error_set(&client->err, ST_INVALID, "a key has at most %u bytes", FILE_PATH_MAX);
    return st == ST_OK
               ? data_authorize(client->session, (struct access_object){ON_FILES, bucket}, MAY_READ, &client->err)
               : st;
}

/* ---- listing ---- */

static void put_bucket(void *ctx, const char *name, const struct bucket *bucket)
{
    struct console_request *r = ctx;
    if ((access_privileges(data_access(r->data), r->principal, (struct access_object){ON_FILES, name}) & MAY_READ) == 0)
        return;
    json_begin_object(&r->answer, NULL);
    json_put_text(&r->answer, "key", name);
    json_put_u64(&r->answer, "modified_ms", bucket->root.modified_ms);
    json_end_object(&r->answer);
}

static void put_entry(void *ctx, const struct listed *entry)
{
    struct json *j = ctx;
    json_begin_object(j, NULL);
    json_put_text(j, "key", entry->path);
    if (!entry->is_prefix) {
        json_put_u64(j, "size", entry->file.size);
        json_put_u64(j, "modified_ms", entry->file.modified_ms);
    }
    json_end_object(j);
}

/* Without a `bucket`, the `entries` are the buckets. An entry without a `size` stands for all keys that begin with its own. */
enum status console_list_files(struct console_request *r)
{
    struct listing listing = {console_field(r, "bucket"),
                              console_field(r, "prefix"),
                              "/",
                              console_field(r, "after"),
                              FILES_LISTED_MAX,
                              put_entry,
                              &r->answer};
    struct blob_client client;
    enum status st;
    open_client(r, &client);
    json_begin_array(&r->answer, "entries");
    if (listing.bucket[0] == 0) {
        st = data_authorize(client.session, (struct access_object){ON_CLUSTER}, 0, &client.err);
        if (st == ST_OK) st = bucket_list(&client, put_bucket, r);
    } else {
        st = admit(&client, listing.bucket,
                   strlen(listing.after) > strlen(listing.prefix) ? listing.after : listing.prefix);
        if (st == ST_OK) st = file_list(&client, &listing);
    }
    json_end_array(&r->answer);
    json_put_bool(&r->answer, "more", listing.truncated);
    return close_client(r, &client, st);
}

/* ---- reading ---- */

struct download {
    struct http_transfer *transfer;
    uint64_t length;
    struct error *err;
};

/* The answer begins with the first piece, so that a file that can't be read at all gets an error. */
static enum status send_piece(void *ctx, struct bytes data)
{
    const struct download *download = ctx;
    if (!http_transfer_begun(download->transfer)) {
        http_transfer_header(download->transfer, "Content-Type", "application/octet-stream");
        http_transfer_begin(download->transfer, 200, download->length);
    }
    return data.n != 0 ? http_transfer_write(download->transfer, data, download->err) : ST_OK;
}

/* With a `length`, only the beginning is sent. */
enum status console_read_file(struct console_request *r)
{
    struct file_name name = {console_field(r, "bucket"), console_field(r, "key")};
    json_int_t wanted = json_integer_value(json_object_get(r->body, "length"));
    struct file file = {0};
    struct blob_client client;
    open_client(r, &client);
    enum status st = admit(&client, name.bucket, name.path);
    if (st == ST_OK) st = name_check_path(name.path, &client.err);
    if (st == ST_OK) st = file_get(&client, name, &file);
    if (st == ST_OK)
        st = file_permit_in(&client, (struct file_request){FILE_READ, name, .attributes = file.attributes});
    if (st == ST_OK) {
        struct download download = {r->transfer, wanted > 0 ? MIN((uint64_t)wanted, file.size) : file.size,
                                    &client.err};
        http_transfer_hold(r->transfer, (size_t)MIN(download.length, 2 * CONTENT_WINDOW_BYTES));
        st = download.length == 0 ? send_piece(&download, (struct bytes){0})
                                  : content_stream(&client, file.extents, 0, download.length, send_piece, &download);
    }
    file_deinit(&file);
    return close_client(r, &client, st);
}
