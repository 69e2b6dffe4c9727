/* history.c - the versions of a path: every change that replaces or removes a file passes through here.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The current version is the path's ROW_FILE, unless it is a delete marker. So whoever knows nothing of versions (WebHDFS,
 * SQL, jobs) reads the right thing. All other versions are history rows. A version moves between the two kinds with its
 * blobs, which so keep their number of owners.
 *
 * Every change reads the path's ROW_FILE, with a lock or at a snapshot that is validated, and the newest history row if there
 * is no such row. So two changes of one path can't pass each other.
 *
 * `F` holds the current version, so readers that know nothing of versions stay right. A replaced version moves to `G`
 * with its blobs. One function removes versions, and it checks their locks. For lifecycle rules, a listing proposes
 * candidates, and the transaction that removes one reads it and the rules again. */
#include "base/mutation.h"
#include "blob/files/events.h"
#include "blob/files/files_internal.h"
#include "blob/files/homes.h"
#include "blob/files/lock.h"
#include "blob/files/permit.h"

static bool is_in_history(const struct file *f) { return f->version.is_deletion || f->version.replaced_ms != 0; }

enum status history_rewrite(struct blob_client *c, struct file_name name, const struct file *version)
{
    struct buf key = {0}, front = {0};
    if (!is_in_history(version)) return file_write_rows(c, name, version);
    struct version_id id = version_id_of(&version->version), position = version_position(&version->version);
    manifest_encode_front(version, &front);
    enum status st = manifest_put(c, name_id_key(c, ROW_HISTORY, name, id.text, &key), version);
    if (st == ST_OK) st = blob_put(c, name_id_key(c, ROW_HISTORY_LISTING, name, position.text, &key), buf_view(&front));
    buf_deinit(&key);
    buf_deinit(&front);
    return st;
}

static enum status delete_rows(struct blob_client *c, struct file_name name, const struct file *version)
{
    struct buf key = {0};
    if (!is_in_history(version)) return file_delete_rows(c, name);
    struct version_id id = version_id_of(&version->version), position = version_position(&version->version);
    enum status st = blob_delete(c, name_id_key(c, ROW_HISTORY, name, id.text, &key));
    if (st == ST_OK) st = blob_delete(c, name_id_key(c, ROW_HISTORY_LISTING, name, position.text, &key));
    buf_deinit(&key);
    return st;
}

/* ---- finding ---- */

enum status history_scan_fronts(struct blob_client *c, struct file_name name, struct blob_scan *scan)
{
    struct buf prefix = {0}, end = {0};
    scan->range = blob_prefix_range(name_id_key(c, ROW_HISTORY_LISTING, name, "", &prefix), &end);
    enum status st = blob_scan(c, scan);
    buf_deinit(&prefix);
    buf_deinit(&end);
    return st;
}

static enum status read_by_id(struct blob_client *c, struct file_name name, const char *id, struct file *out,
                              bool *out_found)
{
    struct buf key = {0};
    enum status st = manifest_get(c, name_id_key(c, ROW_HISTORY, name, id, &key), DATA_NO_LOCK, out, out_found);
    buf_deinit(&key);
    return st;
}

static enum status keep_front(struct blob_client *c, void *front, const struct data_row *row, bool *stop)
{
    return manifest_decode_front(row->value, front) ? ST_OK : blob_corrupt(c, row->key);
}

static enum status read_newest(struct blob_client *c, struct file_name name, struct file *out, bool *out_found)
{
    struct blob_scan scan = {.max = 1, .each = keep_front, .ctx = out};
    *out = (struct file){0};
    enum status st = history_scan_fronts(c, name, &scan);
    *out_found = st == ST_OK && scan.count != 0;
    if (!*out_found || out->version.is_deletion) return st; /* a marker is no more than its front */
    struct version_id id = version_id_of(&out->version);
    return read_by_id(c, name, id.text, out, out_found);
}

enum status history_find(struct blob_client *c, struct file_name name, const char *version_id, enum data_lock lock,
                         struct file *out, bool *out_found)
{
    enum status st = file_read_row(c, name, lock, out, out_found);
    if (st != ST_OK) return st;
    if (version_id == NULL) return *out_found ? ST_OK : read_newest(c, name, out, out_found);
    struct version_id current = version_id_of(&out->version);
    if (*out_found && strcmp(current.text, version_id) == 0) return ST_OK;
    file_deinit(out);
    return read_by_id(c, name, version_id, out, out_found);
}

/* ---- removing ---- */

/* The only way in which a version of a bucket with versioning ends. */
static enum status destroy(struct blob_client *c, struct file_name name, const struct file *version,
                           bool bypasses_governance)
{
    if (lock_protects(&version->version.lock, blob_wall_ms(c), bypasses_governance) &&
        !MUTATION("locked_version_is_removed"))
        return error_set(&c->err, ST_DENIED, "that version of /%s/%s is protected by object lock", name.bucket,
                         name.path);
    enum status st = bucket_release(c, name.bucket, NULL, version->extents);
    return st == ST_OK ? delete_rows(c, name, version) : st;
}

static enum status promote_newest(struct blob_client *c, struct file_name name)
{
    struct file newest;
    bool found;
    enum status st = read_newest(c, name, &newest, &found);
    if (st == ST_OK && found && !newest.version.is_deletion) st = delete_rows(c, name, &newest);
    newest.version.replaced_ms = 0;
    if (st == ST_OK && found) st = history_rewrite(c, name, &newest);
    file_deinit(&newest);
    return st;
}

enum status history_remove(struct blob_client *c, const struct bucket *bucket, struct file_name name,
                           const struct file *version, bool bypasses_governance)
{
    enum status st = destroy(c, name, version, bypasses_governance);
    bool may_hide_others = version->version.replaced_ms == 0 && version->version.stamp != 0;
    if (st == ST_OK && may_hide_others) st = promote_newest(c, name);
    return st == ST_OK ? file_announce(c, bucket, (struct file_event){EFFECT_REMOVED, name, version}) : st;
}

/* ---- adding ---- */

static enum status destroy_old_null(struct blob_client *c, struct file_name name)
{
    struct file old;
    bool found;
    enum status st = read_by_id(c, name, VERSION_ID_NULL, &old, &found);
    if (st == ST_OK && found) st = destroy(c, name, &old, false);
    file_deinit(&old);
    return st;
}

/* Moves the current version to the history, and names its successor. While versioning is suspended, the successor takes the
 * place of the null version. The caller replaces or deletes the path's ROW_FILE. */
static enum status make_way(struct blob_client *c, const struct bucket *bucket, struct file_name name,
                            const struct file *current, struct file_version *next)
{
    bool suspended = strcmp(pairs_get(bucket->root.attributes, BUCKET_VERSIONING), "Suspended") == 0, found = true;
    uint64_t now_ms = MAX(blob_wall_ms(c), 1);
    struct file marker = {0};
    enum status st = current == NULL ? read_newest(c, name, &marker, &found) : ST_OK;
    struct file top = current != NULL ? *current : marker;
    *next = (struct file_version){.stamp = MAX(now_ms, top.version.stamp + 1), .lock = next->lock};
    while (!suspended && next->salt == 0) blob_random(c, &next->salt, sizeof next->salt);
    if (st == ST_OK && found && suspended && top.version.salt == 0) {
        st = destroy(c, name, &top, false);
    } else if (st == ST_OK && found) {
        if (suspended) st = destroy_old_null(c, name);
        if (st == ST_OK && MUTATION("old_version_loses_its_blobs")) st = content_release(c, top.extents);
        top.version.replaced_ms = now_ms;
        if (st == ST_OK) st = history_rewrite(c, name, &top);
    }
    file_deinit(&marker);
    return st;
}

enum status history_put(struct blob_client *c, const struct bucket *bucket, struct file_name name,
                        const struct file *current, struct file *file)
{
    enum status st = lock_check_bucket(c, bucket, &file->version.lock);
    /* A directory's marker is made for what is put into it, and tree_make_directory asks for itself. */
    bool is_marker = file->size == 0 && name.path[0] != 0 && name.path[strlen(name.path) - 1] == '/';
    if (st == ST_OK && !is_marker)
        st = file_permit(c, bucket, (struct file_request){FILE_WRITE, name, .attributes = file->attributes});
    if (st != ST_OK) return st;
    if (bucket_has_versions(bucket)) st = make_way(c, bucket, name, current, &file->version);
    else if (current != NULL) st = bucket_release(c, name.bucket, bucket, current->extents);
    if (st == ST_OK) st = bucket_convert_late(c, bucket, file->extents, file->is_cold);
    struct file stored = *file; /* a transaction that runs again must find the lock that was asked for */
    lock_apply_default(bucket, blob_wall_ms(c), &stored.version.lock);
    if (st == ST_OK) st = file_write_rows(c, name, &stored);
    return st == ST_OK ? file_announce(c, bucket, (struct file_event){EFFECT_CREATED, name, &stored}) : st;
}

enum status history_delete(struct blob_client *c, const struct bucket *bucket, struct file_name name,
                           const struct file *current, struct file_version *out_marker)
{
    struct file marker = {.modified_ms = blob_wall_ms(c)};
    *out_marker = marker.version;
    enum status st = file_permit(c, bucket, (struct file_request){FILE_DELETE, name});
    if (st != ST_OK) return st;
    if (!bucket_has_versions(bucket)) return current != NULL ? history_remove(c, bucket, name, current, false) : ST_OK;
    st = make_way(c, bucket, name, current, &marker.version);
    marker.version.is_deletion = true;
    if (st == ST_OK && current != NULL) st = file_delete_rows(c, name);
    *out_marker = marker.version;
    if (st == ST_OK) st = history_rewrite(c, name, &marker);
    return st == ST_OK ? file_announce(c, bucket, (struct file_event){EFFECT_MARKED, name, &marker}) : st;
}
