/* hdfs_read.c - the WebHDFS operations that change nothing.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "env/fiber.h"
#include "wire/hdfs/hdfs_internal.h"
#include "wire/http/http_guard.h"

#define LIST_ENTRIES_MAX 1000000u /* as HDFS limits a directory */

static struct tree_entry top_entry(void) { return (struct tree_entry){.is_directory = true, .layout = LAYOUT_DEFAULT}; }

static enum status get_entry(struct hdfs_request *r, struct tree_entry *out)
{
    *out = top_entry();
    return r->name.bucket[0] != 0 ? tree_get(&r->client, r->name, out) : ST_OK;
}

/* ---- OPEN ---- */

struct download {
    struct hdfs_request *request;
    uint64_t length;
};

static enum status send_piece(void *ctx, struct bytes data)
{
    struct download *d = ctx;
    struct http_transfer *t = d->request->transfer;
    if (!http_transfer_begun(t)) {
        http_transfer_header(t, "Content-Type", "application/octet-stream");
        http_transfer_begin(t, 200, d->length);
    }
    return http_transfer_write(t, data, &d->request->client.err);
}

/* Any node can read any file, so there is no redirect unless the client asks for the address. */
enum status hdfs_open(struct hdfs_request *r)
{
    struct download d = {r, UINT64_MAX};
    struct tree_entry entry = {0};
    uint64_t offset = 0;
    bool wants_address = false;
    enum status st = hdfs_number_param(r, "offset", &offset);
    if (st == ST_OK) st = hdfs_number_param(r, "length", &d.length);
    if (st == ST_OK) st = hdfs_flag_param(r, "noredirect", &wants_address);
    if (st == ST_OK) st = hdfs_get_file(r, true, &entry);
    if (st == ST_OK && offset > entry.file.size)
        st = error_set(&r->client.err, ST_IO, "Offset=%" PRIu64 " out of the range [0, %" PRIu64 "]", offset,
                       entry.file.size);
    if (st == ST_OK) {
        d.length = MIN(d.length, entry.file.size - offset);
        http_transfer_hold(r->transfer, (size_t)MIN(d.length, 2 * CONTENT_WINDOW_BYTES));
        if (wants_address && hdfs_param(r, "data") == NULL) st = hdfs_redirect(r);
        else if (d.length == 0) st = hdfs_answer_empty(r, 200);
        else st = content_stream(&r->client, entry.file.extents, offset, d.length, send_piece, &d);
    }
    file_deinit(&entry.file);
    return st;
}

/* ---- statuses ---- */

static void put_status(struct hdfs_request *r, const char *key, struct bytes name, const struct tree_entry *entry)
{
    const struct file *file = &entry->file;
    struct json *j = &r->json;
    char permission[8];
    snprintf(permission, sizeof permission, "%o",
             file->mode != 0       ? file->mode & 07777u
             : entry->is_directory ? HDFS_DIRECTORY_MODE
                                   : HDFS_FILE_MODE);
    json_begin_object(j, key);
    json_put_bytes(j, "pathSuffix", name);
    json_put_text(j, "type", entry->is_directory ? "DIRECTORY" : "FILE");
    json_put_u64(j, "length", entry->is_directory ? 0 : file->size);
    json_put_text(j, "owner", file->owner[0] != 0 ? file->owner : "cairn");
    json_put_text(j, "group", file->group[0] != 0 ? file->group : "supergroup");
    json_put_text(j, "permission", permission);
    json_put_u64(j, "accessTime", entry->is_directory ? 0 : file->modified_ms);
    json_put_u64(j, "modificationTime", file->modified_ms);
    json_put_u64(j, "blockSize", entry->is_directory ? 0 : blob_service_block_bytes(r->client.service));
    json_put_u64(j, "replication",
                 entry->is_directory              ? 0
                 : layout_is_coded(entry->layout) ? 1
                                                  : layout_slots(entry->layout));
    json_end_object(j);
}

enum status hdfs_file_status(struct hdfs_request *r)
{
    struct tree_entry entry;
    enum status st = get_entry(r, &entry);
    if (st != ST_OK) return st;
    put_status(r, "FileStatus", BYTES_LIT(""), &entry);
    file_deinit(&entry.file);
    return hdfs_answer_json(r);
}

enum status hdfs_check_access(struct hdfs_request *r)
{
    struct tree_entry entry;
    enum status st = get_entry(r, &entry);
    file_deinit(&entry.file);
    return st == ST_OK ? hdfs_answer_empty(r, 200) : st;
}

/* ---- listings ---- */

/* Keys sort "a.txt" before "a/", and HDFS sorts "a" before "a.txt": so entries are collected and sorted again. */
struct children {
    const struct hdfs_request *request;
    size_t prefix_bytes, count;
    size_t omitted; /* entries that no path names */
    struct buf
        packed; /* for each: its name and the front of its manifest, each after its length; whether it is a directory */
    struct child *sorted;
};

struct child {
    struct bytes name, front;
    bool is_directory;
};

static void add_child(struct children *children, struct bytes name, bool is_directory, const struct file *file)
{
    struct buf front = {0};
    /* S3 allows keys such as "a//b" and "a/../b", which are no paths here. */
    if (name.n == 0 || bytes_equal(name, BYTES_LIT(".")) || bytes_equal(name, BYTES_LIT(".."))) {
        children->omitted += is_directory || file->size != 0; /* an empty one marks this directory */
        return;
    }
    manifest_encode_front(file, &front);
    buf_put_lp(&children->packed, name);
    buf_put_lp(&children->packed, buf_view(&front));
    buf_put_u8(&children->packed, is_directory);
    children->count++;
    buf_deinit(&front);
}

static void add_listed(void *ctx, const struct listed *entry)
{
    struct children *children = ctx;
    const char *name = entry->path + children->prefix_bytes;
    struct file unmarked = {0};
    add_child(children, bytes_of(name, strlen(name) - entry->is_prefix), entry->is_prefix,
              entry->is_prefix && !entry->is_marker ? &unmarked : &entry->file);
}

static void add_bucket(void *ctx, const char *name, const struct bucket *bucket)
{
    const struct hdfs_request *r = ((const struct children *)ctx)->request;
    if (access_privileges(r->access, r->principal, (struct access_object){ON_FILES, name}) & MAY_READ)
        add_child(ctx, bytes_str(name), true, &bucket->root);
}

static int compare_children(const void *a, const void *b)
{
    const struct child *x = a, *y = b;
    int order = bytes_compare(x->name, y->name);
    return order != 0 ? order : (int)y->is_directory - (int)x->is_directory;
}

static void sort_children(void *arg)
{
    struct children *children = arg;
    struct reader r = reader_of(buf_view(&children->packed));
    children->sorted = mem_alloc((children->count + 1) * sizeof *children->sorted);
    for (struct child *child = children->sorted; child < children->sorted + children->count; child++) {
        child->name = reader_lp(&r);
        child->front = reader_lp(&r);
        child->is_directory = reader_u8(&r) != 0;
    }
    qsort(children->sorted, children->count, sizeof *children->sorted, compare_children);
}

static enum status collect_children(struct hdfs_request *r, struct children *children, struct tree_entry *out)
{
    char prefix[FILE_PATH_MAX + 2];
    *out = top_entry();
    if (r->name.bucket[0] == 0) return bucket_list(&r->client, add_bucket, children);
    snprintf(prefix, sizeof prefix, "%s%s", r->name.path, r->name.path[0] != 0 ? "/" : "");
    children->prefix_bytes = strlen(prefix);
    struct listing listing = {r->name.bucket, prefix, "/", "", LIST_ENTRIES_MAX + 1, add_listed, children};
    enum status st = tree_list(&r->client, r->name.path, &listing, out);
    if (st != ST_OK || !listing.truncated) return st;
    return error_set(&r->client.err, ST_TOO_LARGE, "the directory has more than %u entries; list it through S3",
                     LIST_ENTRIES_MAX);
}

/* A file is listed as itself. */
static enum status put_children(struct hdfs_request *r, const char *after, size_t *out_omitted)
{
    struct children children = {.request = r};
    struct bytes last = bytes_str(after);
    struct tree_entry named;
    enum status st = collect_children(r, &children, &named);
    if (st == ST_OK && !named.is_directory) put_status(r, NULL, BYTES_LIT(""), &named);
    file_deinit(&named.file);
    blob_compute(&r->client, children.packed.n, sort_children, &children);
    for (size_t i = 0; st == ST_OK && i < children.count; i++) {
        const struct child *child = &children.sorted[i];
        struct tree_entry entry = {.is_directory = child->is_directory, .layout = named.layout};
        if (bytes_compare(child->name, last) <= 0) continue;
        manifest_decode_front(child->front, &entry.file);
        if (i > 0 && bytes_equal(child->name, child[-1].name)) { /* a file that a directory of its name hides */
            children.omitted += entry.file.size != 0;
            continue;
        }
        put_status(r, NULL, child->name, &entry);
        http_transfer_hold(r->transfer, children.packed.n + r->body.n);
        fiber_yield();
    }
    *out_omitted = children.omitted;
    buf_deinit(&children.packed);
    mem_free(children.sorted);
    return st;
}

static enum status put_statuses(struct hdfs_request *r, const char *after)
{
    json_begin_object(&r->json, "FileStatuses");
    json_begin_array(&r->json, "FileStatus");
    size_t omitted = 0;
    enum status st = put_children(r, after != NULL ? after : "", &omitted);
    json_end_array(&r->json);
    /* Hadoop's client would take the listing for complete. */
    bool may_omit = false;
    if (st == ST_OK) st = hdfs_flag_param(r, "omitinvalid", &may_omit);
    if (st == ST_OK && omitted != 0 && !may_omit)
        st = error_set(&r->client.err, ST_UNSUPPORTED,
                       "%zu entries of the directory are S3 keys that are not valid paths; rename or delete them "
                       "through S3, or list the others with omitinvalid=true",
                       omitted);
    if (omitted != 0) json_put_u64(&r->json, "omittedEntries", omitted);
    json_end_object(&r->json);
    return st;
}

enum status hdfs_list_status(struct hdfs_request *r)
{
    enum status st = put_statuses(r, NULL);
    return st == ST_OK ? hdfs_answer_json(r) : st;
}

/* The one batch holds all that is left. */
enum status hdfs_list_status_batch(struct hdfs_request *r)
{
    json_begin_object(&r->json, "DirectoryListing");
    json_begin_object(&r->json, "partialListing");
    enum status st = put_statuses(r, hdfs_param(r, "startafter"));
    json_end_object(&r->json);
    json_put_u64(&r->json, "remainingEntries", 0);
    json_end_object(&r->json);
    return st == ST_OK ? hdfs_answer_json(r) : st;
}

/* ---- GETCONTENTSUMMARY ---- */

enum status hdfs_content_summary(struct hdfs_request *r)
{
    struct tree_summary sum;
    enum status st = tree_summarize(&r->client, r->name, &sum);
    if (st != ST_OK) return st;
    json_begin_object(&r->json, "ContentSummary");
    json_put_u64(&r->json, "directoryCount", sum.directories);
    json_put_u64(&r->json, "fileCount", sum.files);
    json_put_u64(&r->json, "length", sum.bytes);
    json_put_i64(&r->json, "quota", -1);
    json_put_u64(&r->json, "spaceConsumed", sum.space_bytes);
    json_put_i64(&r->json, "spaceQuota", -1);
    json_end_object(&r->json);
    return hdfs_answer_json(r);
}

/* ---- GETFILEBLOCKLOCATIONS ---- */

enum node_text { NODE_HOST, NODE_ADDRESS, NODE_TOPOLOGY };

static void put_nodes(struct hdfs_request *r, const char *key, const struct content_block *block, enum node_text what)
{
    char topology[320];
    json_begin_array(&r->json, key);
    for (size_t i = 0; i < block->node_count; i++) {
        const char *address = blob_service_address(r->client.service, block->nodes[i]);
        if (address == NULL) continue;
        snprintf(topology, sizeof topology, "/default-rack/%s", address);
        json_put_bytes(&r->json, NULL,
                       what == NODE_HOST ? http_host_name(bytes_str(address))
                                         : bytes_str(what == NODE_ADDRESS ? address : topology));
    }
    json_end_array(&r->json);
}

static void put_block(void *ctx, const struct content_block *block)
{
    struct hdfs_request *r = ctx;
    json_begin_object(&r->json, NULL);
    json_put_u64(&r->json, "offset", block->offset);
    json_put_u64(&r->json, "length", block->length);
    json_put_bool(&r->json, "corrupt", false);
    put_nodes(r, "hosts", block, NODE_HOST);
    put_nodes(r, "names", block, NODE_ADDRESS);
    put_nodes(r, "topologyPaths", block, NODE_TOPOLOGY);
    json_begin_array(&r->json, "cachedHosts");
    json_end_array(&r->json);
    json_begin_array(&r->json, "storageTypes");
    for (size_t i = 0; i < block->node_count; i++) json_put_text(&r->json, NULL, "DISK");
    json_end_array(&r->json);
    json_end_object(&r->json);
}

enum status hdfs_block_locations(struct hdfs_request *r)
{
    struct tree_entry entry = {0};
    uint64_t offset = 0, length = UINT64_MAX;
    enum status st = hdfs_number_param(r, "offset", &offset);
    if (st == ST_OK) st = hdfs_number_param(r, "length", &length);
    if (st == ST_OK) st = hdfs_get_file(r, false, &entry);
    json_begin_object(&r->json, "BlockLocations");
    json_begin_array(&r->json, "BlockLocation");
    if (st == ST_OK) st = content_blocks(&r->client, entry.file.extents, offset, length, put_block, r);
    json_end_array(&r->json);
    json_end_object(&r->json);
    file_deinit(&entry.file);
    return st == ST_OK ? hdfs_answer_json(r) : st;
}

/* ---- constants ---- */

static enum status answer_user_path(struct hdfs_request *r, const char *suffix)
{
    char path[FILE_OWNER_MAX + 32];
    snprintf(path, sizeof path, "/user/%.*s%s", (int)FILE_OWNER_MAX, hdfs_user(r), suffix);
    json_put_text(&r->json, "Path", path);
    return hdfs_answer_json(r);
}

enum status hdfs_home_directory(struct hdfs_request *r) { return answer_user_path(r, ""); }
enum status hdfs_trash_root(struct hdfs_request *r) { return answer_user_path(r, "/.Trash"); }

enum status hdfs_server_defaults(struct hdfs_request *r)
{
    struct json *j = &r->json;
    json_begin_object(j, "FsServerDefaults");
    json_put_u64(j, "blockSize", blob_service_block_bytes(r->client.service));
    json_put_u64(j, "bytesPerChecksum", 65536);
    json_put_u64(j, "writePacketSize", 65536);
    json_put_u64(j, "replication", layout_slots(LAYOUT_DEFAULT));
    json_put_u64(j, "fileBufferSize", 65536);
    json_put_bool(j, "encryptDataTransfer", false);
    json_put_u64(j, "trashInterval", 0);
    json_put_u64(j, "checksumType", 2); /* CRC32C */
    json_put_text(j, "keyProviderUri", "");
    json_put_u64(j, "defaultStoragePolicyId", 7); /* HOT */
    json_end_object(j);
    return hdfs_answer_json(r);
}
