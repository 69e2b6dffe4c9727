/* files.c - buckets, and files by bucket and path.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every transaction that adds a file reads its bucket's row, and dropping a bucket reads the range of its files. Both reads
 * are validated at commit, so no file outlives its bucket. */
#include <stdio.h>

#include "base/mem.h"
#include "blob/chunk/owners.h"
#include "blob/files/events.h"
#include "blob/files/files_internal.h"
#include "blob/files/homes.h"
#include "blob/files/permit.h"
#include "blob/service_internal.h"
#include "data/audited.h"
#include "router/gate/gate_restore.h"

/* ---- rows ---- */

struct bytes name_key(const struct blob_client *c, enum blob_row kind, struct file_name name, const char *suffix,
                      struct buf *out)
{
    buf_clear(out);
    bucket_put_prefix(kind, blob_project(c), name.bucket, out);
    buf_put_u8(out, 0);
    buf_put_bytes(out, bytes_str(name.path));
    buf_put_bytes(out, bytes_str(suffix));
    return buf_view(out);
}

struct bytes name_id_key(const struct blob_client *c, enum blob_row kind, struct file_name name, const char *id,
                         struct buf *out)
{
    name_key(c, kind, name, "", out);
    buf_put_u8(out, 0);
    buf_put_bytes(out, bytes_str(id));
    return buf_view(out);
}

const char *path_of_key(struct bytes key, struct buf *out)
{
    const uint8_t *bucket_end = memchr(key.p, 0, key.n);
    buf_clear(out);
    if (bucket_end != NULL) buf_put(out, bucket_end + 1, (size_t)(key.p + key.n - bucket_end - 1));
    buf_put_u8(out, 0);
    return (const char *)out->p;
}

enum status scan_prefix(struct blob_client *c, enum blob_row kind, struct file_name name, const char *suffix,
                        struct blob_scan *scan)
{
    struct buf prefix = {0}, end = {0};
    scan->range = blob_prefix_range(name_key(c, kind, name, suffix, &prefix), &end);
    enum status st = blob_scan(c, scan);
    buf_deinit(&prefix);
    buf_deinit(&end);
    return st;
}

enum status manifest_keep(struct blob_client *c, struct bytes key, struct bytes value, struct file *out)
{
    *out = (struct file){0};
    buf_put_bytes(&out->row, value);
    if (manifest_decode(buf_view(&out->row), out)) return ST_OK;
    file_deinit(out);
    *out = (struct file){0};
    return blob_corrupt(c, key);
}

enum status manifest_get(struct blob_client *c, struct bytes key, enum data_lock lock, struct file *out,
                         bool *out_found)
{
    struct data_value found;
    *out = (struct file){0};
    enum status st = blob_get(c, key, lock, &found);
    *out_found = st == ST_OK && found.found;
    return *out_found ? manifest_keep(c, key, found.value, out) : st;
}

enum status manifest_put(struct blob_client *c, struct bytes key, const struct file *file)
{
    struct buf value = {0};
    manifest_encode(file, &value);
    enum status st = blob_put(c, key, buf_view(&value));
    buf_deinit(&value);
    return st;
}

enum status file_read_row(struct blob_client *c, struct file_name name, enum data_lock lock, struct file *out,
                          bool *out_found)
{
    struct buf key = {0};
    enum status st = manifest_get(c, name_key(c, ROW_FILE, name, "", &key), lock, out, out_found);
    buf_deinit(&key);
    return st;
}

enum status file_write_rows(struct blob_client *c, struct file_name name, const struct file *file)
{
    struct buf key = {0}, front = {0};
    manifest_encode_front(file, &front);
    enum status st = name_check_path(name.path, &c->err);
    if (st == ST_OK) st = manifest_put(c, name_key(c, ROW_FILE, name, "", &key), file);
    if (st == ST_OK) st = blob_put(c, name_key(c, ROW_LISTING, name, "", &key), buf_view(&front));
    buf_deinit(&key);
    buf_deinit(&front);
    return st;
}

enum status file_delete_rows(struct blob_client *c, struct file_name name)
{
    struct buf key = {0};
    enum status st = blob_delete(c, name_key(c, ROW_FILE, name, "", &key));
    if (st == ST_OK) st = blob_delete(c, name_key(c, ROW_LISTING, name, "", &key));
    buf_deinit(&key);
    return st;
}

enum status no_such_file(struct blob_client *c, struct file_name name)
{
    return blob_fail(c, ST_NOT_FOUND, BLOB_NO_FILE, "/%s/%s does not exist", name.bucket, name.path);
}

/* ---- buckets ---- */

enum status bucket_decode(struct blob_client *c, struct bytes key, struct bytes value, struct bucket *out)
{
    if (value.n < 2 || !layout_valid((struct layout){value.p[0], value.p[1]})) return blob_corrupt(c, key);
    out->layout = (struct layout){value.p[0], value.p[1]};
    enum status st = manifest_keep(c, key, bytes_of(value.p + 2, value.n - 2), &out->root);
    struct home home = bucket_home(out);
    out->layout.survives_region = home.survive == SURVIVE_REGION;
    out->layout.home = layout_region(home.region);
    out->is_hidden = pairs_get(out->root.attributes, BUCKET_HIDDEN) != NULL;
    return st;
}

static enum status no_such_bucket(struct blob_client *c, const char *name)
{
    return blob_fail(c, ST_NOT_FOUND, BLOB_NO_BUCKET, "bucket '%.80s' does not exist", name);
}

enum status bucket_name_is_taken(struct blob_client *c, const char *name)
{
    return blob_fail(c, ST_EXISTS, BLOB_NO_DETAIL, "bucket '%s' already exists", name);
}

static enum status take_shown_bucket(struct blob_client *c, const char *name, const struct data_value *row,
                                     struct bucket *out)
{
    struct bucket_key key;
    struct data *data = data_of(c->session);
    const struct restore_mark *restore = gate_restore_mark(data_gate(data));
    if (restore->closed == CLOSED_BUCKET && restore->project == data_project(data) && strcmp(restore->name, name) == 0)
        return restore_mark_refuse(restore, &c->err);
    if (!row->found) return no_such_bucket(c, name);
    enum status st = bucket_decode(c, bucket_key(c, name, &key), row->value, out);
    if (st != ST_OK || !out->is_hidden) return st;
    file_deinit(&out->root);
    *out = (struct bucket){.is_hidden = true};
    return no_such_bucket(c, name);
}

static enum status bucket_read_row(struct blob_client *c, const char *name, enum data_lock lock, struct bucket *out)
{
    struct bucket_key storage;
    struct bytes key = bucket_key(c, name, &storage);
    struct data_value found;
    *out = (struct bucket){0};
    enum status st = blob_get(c, key, lock, &found);
    return st == ST_OK ? take_shown_bucket(c, name, &found, out) : st;
}

enum status bucket_write_row(struct blob_client *c, const char *name, const struct bucket *bucket)
{
    struct bucket_key key;
    struct buf value = {0};
    buf_put_u8(&value, bucket->layout.data);
    buf_put_u8(&value, bucket->layout.parity);
    manifest_encode(&bucket->root, &value);
    enum status st = name_check_bucket(name, &c->err);
    if (st == ST_OK) st = blob_put(c, bucket_key(c, name, &key), buf_view(&value));
    buf_deinit(&value);
    return st;
}

enum status bucket_write_new_row(struct blob_client *c, const char *name, struct bucket bucket)
{
    struct attribute_change closed = {BUCKET_PUBLIC_BLOCK, "1111"};
    enum status st = file_change_attribute(&closed, &bucket.root);
    if (st == ST_OK) st = bucket_write_row(c, name, &bucket);
    buf_deinit(&closed.attributes);
    return st;
}

enum status bucket_get(struct blob_client *c, const char *name, struct bucket *out)
{
    return bucket_read_row(c, name, DATA_NO_LOCK, out);
}

enum status bucket_check(struct blob_client *c, const char *name)
{
    struct bucket bucket;
    enum status st = bucket_get(c, name, &bucket);
    file_deinit(&bucket.root);
    return st;
}

uint64_t bucket_retention_ms(const struct bucket *b)
{
    const char *text = pairs_get(b->root.attributes, BUCKET_RETENTION);
    uint64_t ms;
    return text != NULL && bytes_to_u64(bytes_str(text), &ms) ? ms : 0;
}

static bool has_blobs(struct bytes extents)
{
    for (struct extent e; extent_next(&extents, &e);)
        if (e.chunk_bytes != 0) return true;
    return false;
}

enum status bucket_release(struct blob_client *c, const char *name, const struct bucket *known, struct bytes extents)
{
    struct bucket read = {0};
    if (!has_blobs(extents)) return ST_OK;
    enum status st = known == NULL ? bucket_get(c, name, &read) : ST_OK;
    if (st == ST_OK) st = owners_remove(c, extents, bucket_retention_ms(known != NULL ? known : &read));
    file_deinit(&read.root);
    return st;
}

enum status bucket_may_move_content(struct blob_client *c, const struct bucket *bucket, struct bytes extents, bool *out)
{
    bool is_shared = false;
    enum status st = pairs_get(bucket->root.attributes, BUCKET_BRANCH) != NULL
                         ? owners_are_several(c, extents, &is_shared)
                         : ST_OK;
    *out = !is_shared;
    return st;
}

struct bucket_change {
    const char *name;
    struct bucket bucket;
    struct file_editor editor;
};

static enum status create_bucket_body(struct blob_client *c, void *ctx)
{
    struct bucket_change *change = ctx;
    struct bucket old;
    enum status st = bucket_read_row(c, change->name, DATA_EXCLUSIVE, &old);
    file_deinit(&old.root);
    if (st == ST_OK || old.is_hidden) return bucket_name_is_taken(c, change->name);
    change->bucket.root.modified_ms = blob_wall_ms(c);
    return st == ST_NOT_FOUND ? bucket_write_new_row(c, change->name, change->bucket) : st;
}

enum status bucket_create(struct blob_client *c, const char *name, const struct bucket *bucket)
{
    struct bucket_change change = {.name = name, .bucket = *bucket};
    struct members members;
    service_members(c->service->shared, &members);
    size_t nodes = members_active(&members);
    mem_free(members.nodes);
    if (layout_is_coded(bucket->layout) && layout_slots(bucket->layout) > nodes)
        return error_set(&c->err, ST_INVALID, "erasure %u+%u needs %zu nodes, and the cluster has %zu",
                         bucket->layout.data, bucket->layout.parity, layout_slots(bucket->layout), nodes);
    /* Three replicas are the default, which asks no more of the rows than the cluster's other tables give. */
    bool asks_for_more = layout_is_coded(bucket->layout) || bucket->layout.parity > LAYOUT_DEFAULT.parity;
    enum status st = asks_for_more && bucket_check(c, name) != ST_OK ? blob_survive_losses(c, bucket->layout.parity)
                                                                     : ST_OK;
    if (st == ST_OK) st = blob_transact(c, BLOB_LATEST, create_bucket_body, &change);
    audit_object(data_audited_user(c->session), st, "create", "bucket", name);
    if (st == ST_OK && pairs_get(bucket->root.attributes, BUCKET_REHOMED) != NULL)
        (void)buckets_follow_homes(c); /* else the keeper does it */
    return st;
}

static enum status edit_bucket_body(struct blob_client *c, void *ctx)
{
    struct bucket_change *change = ctx;
    struct bucket bucket;
    enum status st = bucket_read_row(c, change->name, DATA_UPDATE, &bucket);
    if (st == ST_OK) st = change->editor.edit(change->editor.ctx, &bucket.root);
    if (st == ST_OK) st = bucket_write_row(c, change->name, &bucket);
    file_deinit(&bucket.root);
    return st;
}

enum status bucket_edit(struct blob_client *c, const char *name, struct file_editor editor)
{
    struct bucket_change change = {.name = name, .editor = editor};
    return blob_transact(c, BLOB_LATEST, edit_bucket_body, &change);
}

enum status file_change_attribute(void *change, struct file *file)
{
    struct attribute_change *a = change;
    buf_clear(&a->attributes);
    pairs_put_except(&a->attributes, file->attributes, a->name);
    if (a->value != NULL) pairs_put(&a->attributes, a->name, a->value);
    file->attributes = buf_view(&a->attributes);
    return ST_OK;
}

struct setting {
    struct blob_client *client;
    struct attribute_change change;
};

static enum status replace_setting(void *ctx, struct file *root)
{
    struct setting *s = ctx;
    enum status st = file_change_attribute(&s->change, root);
    const char *versioning = pairs_get(root->attributes, BUCKET_VERSIONING);
    if (pairs_get(root->attributes, BUCKET_LOCK) == NULL || (versioning != NULL && strcmp(versioning, "Enabled") == 0))
        return st;
    return blob_fail(s->client, ST_INVALID, BLOB_BUCKET_STATE,
                     "a bucket with object lock must have versioning enabled");
}

enum status bucket_configure(struct blob_client *c, const char *name, const char *attribute, const char *value)
{
    struct setting setting = {c, {attribute, value}};
    char action[64];
    ASSERT(attribute[0] == '@');
    ASSERT(value != NULL || (strcmp(attribute, BUCKET_VERSIONING) != 0 && strcmp(attribute, BUCKET_LOCK) != 0));
    snprintf(action, sizeof action, "%s %s", value != NULL ? "set" : "remove", attribute + 1);
    enum status st = bucket_edit(c, name, (struct file_editor){replace_setting, &setting});
    audit_object(data_audited_user(c->session), st, action, "bucket", name);
    buf_deinit(&setting.change.attributes);
    return st;
}

static enum status discard_upload(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    return multipart_discard(c, row->key);
}

static enum status drop_bucket_body(struct blob_client *c, void *ctx)
{
    struct file_name root = {((struct bucket_change *)ctx)->name, ""};
    struct blob_scan files = {.max = 1, .keys_only = true}, uploads = {.keys_only = true, .each = discard_upload};
    struct bucket_key key;
    struct bucket bucket;
    enum status st = bucket_read_row(c, root.bucket, DATA_EXCLUSIVE, &bucket);
    bool has_versions = bucket_has_versions(&bucket);
    if (st == ST_OK) st = file_permit(c, &bucket, (struct file_request){FILE_DROP_BUCKET, root});
    file_deinit(&bucket.root);
    if (st == ST_OK) st = scan_prefix(c, ROW_LISTING, root, "", &files);
    if (st == ST_OK && files.count != 0)
        st = blob_fail(c, ST_EXISTS, BLOB_NOT_EMPTY, "bucket '%s' is not empty%s", root.bucket,
                       has_versions ? "; 'cairn bucket drop --force' also deletes its versions" : "");
    if (st == ST_OK && has_versions) st = scan_prefix(c, ROW_HISTORY_LISTING, root, "", &files);
    if (st == ST_OK && files.count != 0)
        st = blob_fail(c, ST_EXISTS, BLOB_NOT_EMPTY, "bucket '%s' still has old versions or delete markers",
                       root.bucket);
    if (st == ST_OK) st = scan_prefix(c, ROW_MULTIPART, root, "", &uploads);
    return st == ST_OK ? blob_delete(c, bucket_key(c, root.bucket, &key)) : st;
}

enum status bucket_drop(struct blob_client *c, const char *name)
{
    struct bucket_change change = {.name = name};
    enum status st = blob_transact(c, BLOB_LATEST, drop_bucket_body, &change);
    audit_object(data_audited_user(c->session), st, "drop", "bucket", name);
    return st;
}

/* ---- files ---- */

enum status file_get(struct blob_client *c, struct file_name name, struct file *out)
{
    bool found;
    enum status st = file_read_row(c, name, DATA_NO_LOCK, out, &found);
    if (st != ST_OK || found) return st;
    st = bucket_check(c, name.bucket);
    return st == ST_OK ? no_such_file(c, name) : st;
}

struct file_change {
    struct file_name name;
    const char *version_id;
    struct file *file;
    struct file_guard guard;
    struct file_editor editor;
};

static enum status read_existing(struct blob_client *c, const struct file_change *change, enum data_lock lock,
                                 struct file *out)
{
    struct file_name name = change->name;
    bool found;
    enum status st = history_find(c, name, change->version_id, lock, out, &found);
    if (st == ST_OK && found && out->version.is_deletion)
        return blob_fail(c, ST_NOT_FOUND, BLOB_DELETED, "/%s/%s has been deleted: the version is a delete marker",
                         name.bucket, name.path);
    if (st != ST_OK || found) return st;
    st = bucket_check(c, name.bucket);
    if (st != ST_OK || change->version_id == NULL) return st == ST_OK ? no_such_file(c, name) : st;
    return blob_fail(c, ST_NOT_FOUND, BLOB_NO_VERSION, "/%s/%s has no version '%s'", name.bucket, name.path,
                     change->version_id);
}

static enum status get_version_body(struct blob_client *c, void *ctx)
{
    struct file_change *change = ctx;
    file_deinit(change->file);
    return read_existing(c, change, DATA_NO_LOCK, change->file);
}

enum status file_get_version(struct blob_client *c, struct file_name name, const char *version_id, struct file *out,
                             struct bucket *out_bucket)
{
    struct bucket_key storage;
    struct buf file_key = {0};
    struct bytes keys[] = {bucket_key(c, name.bucket, &storage), name_key(c, ROW_FILE, name, "", &file_key)};
    struct data_value values[ARRAY_COUNT(keys)] = {0};
    *out = (struct file){0};
    *out_bucket = (struct bucket){0};
    enum status st = blob_get_many(c, keys, ARRAY_COUNT(keys), DATA_NO_LOCK, values);
    if (st == ST_OK) st = take_shown_bucket(c, name.bucket, &values[0], out_bucket);
    if (st == ST_OK && values[1].found) st = manifest_keep(c, keys[1], values[1].value, out);
    buf_deinit(&file_key);
    struct version_id current = version_id_of(&out->version);
    if (st != ST_OK || (values[1].found && (version_id == NULL || strcmp(version_id, current.text) == 0))) return st;
    bool seems_absent = !values[1].found && !bucket_has_versions(out_bucket);
    if (seems_absent && version_id == NULL) return no_such_file(c, name);
    /* A version moves between two rows, so both must be read at one moment. Versioning may have begun since the bucket was read. */
    st = blob_transact(c, BLOB_READING, get_version_body, &(struct file_change){name, version_id, out});
    return seems_absent && st == ST_NOT_FOUND && c->fault == BLOB_NO_VERSION ? no_such_file(c, name) : st;
}

enum status file_replace(struct blob_client *c, struct file_name name, struct file *file, struct file_guard guard)
{
    struct bucket bucket;
    struct file old = {0};
    bool found = false;
    enum status st = bucket_get(c, name.bucket, &bucket);
    if (st == ST_OK) st = file_read_row(c, name, DATA_EXCLUSIVE, &old, &found);
    if (st == ST_OK && guard.check != NULL) st = guard.check(guard.ctx, found ? &old : NULL);
    file->modified_ms = blob_wall_ms(c);
    if (st == ST_OK) st = history_put(c, &bucket, name, found ? &old : NULL, file);
    file_deinit(&old);
    file_deinit(&bucket.root);
    return st;
}

static enum status put_file_body(struct blob_client *c, void *ctx)
{
    struct file_change *change = ctx;
    enum status st = content_adopt(c, change->file->extents);
    return st == ST_OK ? file_replace(c, change->name, change->file, change->guard) : st;
}

enum status file_put(struct blob_client *c, struct file_name name, struct file *file, struct file_guard guard)
{
    struct file_change change = {.name = name, .file = file, .guard = guard};
    return blob_transact(c, BLOB_LATEST, put_file_body, &change);
}

static enum status bring_back(struct blob_client *c, const char *name, const struct file *file)
{
    struct bucket bucket;
    bool may_move = false;
    enum status st = bucket_get(c, name, &bucket);
    if (st == ST_OK) st = bucket_may_move_content(c, &bucket, file->extents, &may_move);
    if (st == ST_OK && may_move) st = content_convert(c, file->extents, bucket.layout);
    file_deinit(&bucket.root);
    return st;
}

static enum status edit_file_body(struct blob_client *c, void *ctx)
{
    struct file_change *change = ctx;
    struct file file;
    enum status st = read_existing(c, change, DATA_UPDATE, &file);
    bool was_cold = st == ST_OK && file.is_cold;
    if (st == ST_OK) st = change->editor.edit(change->editor.ctx, &file);
    if (st == ST_OK && was_cold && !file.is_cold) st = bring_back(c, change->name.bucket, &file);
    if (st == ST_OK) st = history_rewrite(c, change->name, &file);
    if (st == ST_OK && c->cause != CAUSE_PLAIN)
        st = file_announce_in(c, (struct file_event){EFFECT_EDITED, change->name, &file});
    file_deinit(&file);
    return st;
}

enum status file_edit(struct blob_client *c, struct file_name name, const char *version_id, struct file_editor editor)
{
    struct file_change change = {.name = name, .version_id = version_id, .editor = editor};
    return blob_transact(c, BLOB_LATEST, edit_file_body, &change);
}
