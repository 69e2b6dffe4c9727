/* expiry.c - carries out a bucket's lifecycle rules.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A listing only proposes candidates. The transaction that removes one reads the rules and the version again, and decides from
 * those alone. So an overwrite, a new tag, a lock or a change of the rules that was acknowledged before always wins.
 *
 * A transition only relabels the version, and writes the conversion rows of its blobs. The keeper moves the chunks. */
#include "blob/files/expiry.h"

#include <stdio.h>

#include "base/mutation.h"
#include "blob/cold/cold.h"
#include "blob/files/files_internal.h"
#include "blob/files/lock.h"
#include "blob/service_internal.h"
#include "data/sweeper.h"

enum { PAGE_ENTRIES = 256, CANDIDATES_PER_COMMIT = 32 };

struct pass {
    struct blob_client *client;
    const char *name;
    struct bucket bucket;
    struct buf rules;
    bool may_be_cold; /* the cluster has a cold store, which the bucket's home allows */
    uint64_t seen;
    char path[FILE_PATH_MAX + 1]; /* of the latest entry, … */
    struct version_id position;   /* … and its position or upload id */
    uint64_t noncurrent;          /* versions of that path so far */
    struct file marker;           /* the path's current delete marker, while no other version of it has been seen */
    struct buf candidates;        /* pairs: a path, and the id of a version or an upload */
    struct buf tagged;            /* the same for those that are due only if they have certain tags */
    struct bytes batch, rest;     /* candidates: from the first of this transaction, and from the first of the next */
};

uint64_t expiry_day_ms(const struct blob_client *c) { return MAX(c->service->options.limits.day_ns / NS_PER_MS, 1); }

static enum status read_rules(struct pass *p)
{
    if (!sweeper_may_run(p->client->service->options.data))
        return error_set(&p->client->err, ST_UNAVAILABLE,
                         "lifecycle rules wait until the node's clock is confirmed and no restore runs");
    file_deinit(&p->bucket.root);
    enum status st = bucket_get(p->client, p->name, &p->bucket);
    lifecycle_rules_of(&p->bucket, &p->rules);
    return st;
}

static enum status find_cold_store(struct pass *p)
{
    struct layout layout = layout_with_cold(p->bucket.layout, true);
    enum status st = cold_resolve(p->client->service, &layout, &(bool){false}, &p->client->err);
    p->may_be_cold = layout.is_cold;
    return st;
}

static bool is_due(const struct pass *p, const struct lifecycle_subject *subject, struct lifecycle_rule *out_rule)
{
    uint64_t now_ms = blob_wall_ms(p->client);
    if (subject->kind == SUBJECT_NONCURRENT && lock_protects(&subject->file->version.lock, now_ms, false)) return false;
    return lifecycle_due_ms(buf_view(&p->rules), expiry_day_ms(p->client), subject, out_rule) <= now_ms;
}

/* Whether a transition gives the version another class. Content that fits into its manifest stays there. With `tags_unknown`,
 * *out_needs_tags says that the answer does not count. */
static bool changes_class(const struct pass *p, const struct lifecycle_subject *subject, enum storage_class *out,
                          bool *out_needs_tags)
{
    const struct file *file = subject->file;
    *out_needs_tags = false;
    if (file->size <= p->client->service->options.limits.inline_bytes ||
        !lifecycle_due_class(buf_view(&p->rules), expiry_day_ms(p->client), blob_wall_ms(p->client), subject, out,
                             out_needs_tags))
        return false;
    return *out == CLASS_STANDARD ? file->is_cold : p->may_be_cold && (!file->is_cold || *out != file->storage_class);
}

static enum subject_kind kind_of(const struct file *file)
{
    return file->version.replaced_ms != 0 ? SUBJECT_NONCURRENT
           : file->version.is_deletion    ? SUBJECT_LONE_MARKER
                                          : SUBJECT_CURRENT;
}

/* ---- deciding, within a transaction ---- */

struct counting {
    uint64_t stamp, newer;
};

static enum status count_newer(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct counting *counting = ctx;
    struct file front;
    if (!manifest_decode_front(row->value, &front)) return blob_corrupt(c, row->key);
    *stop = front.version.stamp <= counting->stamp;
    counting->newer += !*stop && front.version.replaced_ms != 0;
    return ST_OK;
}

static enum status change_class(struct pass *p, struct file_name name, struct file *file, uint64_t newer)
{
    struct lifecycle_subject subject = {kind_of(file), name.path, file, .newer = newer};
    enum storage_class to;
    bool was_cold = file->is_cold, may_move;
    if (!changes_class(p, &subject, &to, &(bool){false})) return ST_OK;
    enum status st = bucket_may_move_content(p->client, &p->bucket, file->extents, &may_move);
    if (st != ST_OK || !may_move) return st;
    file->storage_class = to;
    file->is_cold = to != CLASS_STANDARD;
    if (file->is_cold != was_cold)
        st = content_convert(p->client, file->extents, layout_with_cold(p->bucket.layout, file->is_cold));
    return st == ST_OK ? history_rewrite(p->client, name, file) : st;
}

/* Unless the version is due, *out_newer is as in struct lifecycle_subject. */
static enum status judge_version(struct pass *p, struct file_name name, const struct file *file, bool *out_due,
                                 uint64_t *out_newer)
{
    struct lifecycle_subject subject = {kind_of(file), name.path, file};
    struct counting counting = {file->version.stamp};
    struct blob_scan newer = {.max = LIFECYCLE_KEPT_MAX + 1, .each = count_newer, .ctx = &counting};
    struct blob_scan others = {.max = 2, .keys_only = true};
    struct lifecycle_rule rule;
    enum status st = ST_OK;
    if (subject.kind == SUBJECT_LONE_MARKER) st = history_scan_fronts(p->client, name, &others);
    *out_due = others.count <= 1 && is_due(p, &subject, &rule);
    if (*out_due || subject.kind != SUBJECT_NONCURRENT) return st;
    st = history_scan_fronts(p->client, name, &newer);
    subject.newer = *out_newer = counting.newer;
    *out_due = is_due(p, &subject, &rule);
    return st;
}

static enum status expire_version(struct pass *p, struct file_name name, const char *id)
{
    struct file file;
    struct file_version marker;
    bool found, due = false;
    uint64_t newer = 0;
    enum status st = history_find(p->client, name, id, DATA_EXCLUSIVE, &file, &found);
    if (st == ST_OK && found) st = judge_version(p, name, &file, &due, &newer);
    if (st == ST_OK && found && (due || MUTATION("expiry_trusts_its_listing")))
        st = kind_of(&file) == SUBJECT_CURRENT ? history_delete(p->client, &p->bucket, name, &file, &marker)
                                               : history_remove(p->client, &p->bucket, name, &file, false);
    else if (st == ST_OK && found) st = change_class(p, name, &file, newer);
    file_deinit(&file);
    return st;
}

static enum status expire_versions_body(struct blob_client *c, void *ctx)
{
    struct pass *p = ctx;
    struct pair candidate;
    enum status st = read_rules(p);
    p->rest = p->batch;
    for (size_t i = 0; st == ST_OK && i < CANDIDATES_PER_COMMIT && pairs_next(&p->rest, &candidate); i++)
        st = expire_version(p, (struct file_name){p->name, candidate.name}, candidate.value);
    return st;
}

/* An upload may have 10,000 parts, so it gets a transaction of its own. */
static enum status abort_upload_body(struct blob_client *c, void *ctx)
{
    struct pass *p = ctx;
    struct pair candidate;
    struct buf key = {0};
    struct file upload = {0};
    struct lifecycle_rule rule;
    bool found = false;
    p->rest = p->batch;
    if (!pairs_next(&p->rest, &candidate)) return ST_OK;
    name_id_key(c, ROW_MULTIPART, (struct file_name){p->name, candidate.name}, candidate.value, &key);
    enum status st = read_rules(p);
    if (st == ST_OK) st = manifest_get(c, buf_view(&key), DATA_EXCLUSIVE, &upload, &found);
    if (st == ST_OK && found && is_due(p, &(struct lifecycle_subject){SUBJECT_UPLOAD, candidate.name, &upload}, &rule))
        st = multipart_discard(c, buf_view(&key));
    file_deinit(&upload);
    buf_deinit(&key);
    return st;
}

/* ---- proposing ---- */

static void propose_version(struct pass *p, const struct file *front)
{
    struct lifecycle_subject subject = {kind_of(front), p->path, front, !front->version.is_deletion, p->noncurrent};
    struct version_id id = version_id_of(&front->version);
    struct lifecycle_rule rule;
    enum storage_class to;
    bool needs_tags, changes = changes_class(p, &subject, &to, &needs_tags), expires = is_due(p, &subject, &rule);
    if ((expires && rule.tags.n == 0) || (changes && !needs_tags)) pairs_put(&p->candidates, p->path, id.text);
    else if (expires || needs_tags) pairs_put(&p->tagged, p->path, id.text);
}

static void end_path(struct pass *p)
{
    if (p->marker.version.is_deletion) propose_version(p, &p->marker);
    p->noncurrent = 0;
}

static void on_version(void *ctx, const struct listed *entry)
{
    struct pass *p = ctx;
    enum subject_kind kind = kind_of(&entry->file);
    if (strcmp(entry->path, p->path) != 0) end_path(p);
    p->seen++;
    snprintf(p->path, sizeof p->path, "%s", entry->path);
    p->position = version_position(&entry->file.version);
    p->marker = kind == SUBJECT_LONE_MARKER ? entry->file : (struct file){0};
    if (kind != SUBJECT_LONE_MARKER) propose_version(p, &entry->file);
    p->noncurrent += kind == SUBJECT_NONCURRENT;
}

static void on_upload(void *ctx, const struct listed *entry)
{
    struct pass *p = ctx;
    struct lifecycle_rule rule;
    p->seen++;
    snprintf(p->path, sizeof p->path, "%s", entry->path);
    snprintf(p->position.text, sizeof p->position.text, "%s", entry->upload_id);
    if (is_due(p, &(struct lifecycle_subject){SUBJECT_UPLOAD, p->path, &entry->file}, &rule))
        pairs_put(&p->candidates, p->path, entry->upload_id);
}

/* Reads tags without a lock, so that a pass does not hold up the writers of all the files that a rule spares. */
static enum status sift_tagged(struct pass *p)
{
    struct bytes list = buf_view(&p->tagged);
    enum status st = ST_OK;
    for (struct pair candidate; st == ST_OK && pairs_next(&list, &candidate);) {
        struct file file;
        struct lifecycle_rule rule;
        enum storage_class to;
        bool found;
        st = history_find(p->client, (struct file_name){p->name, candidate.name}, candidate.value, DATA_NO_LOCK, &file,
                          &found);
        struct lifecycle_subject subject = {kind_of(&file), candidate.name, &file, false, LIFECYCLE_KEPT_MAX};
        if (st == ST_OK && found && (is_due(p, &subject, &rule) || changes_class(p, &subject, &to, &(bool){false})))
            pairs_put(&p->candidates, candidate.name, candidate.value);
        file_deinit(&file);
        fiber_yield();
    }
    buf_clear(&p->tagged);
    return st;
}

/* Finds what the paths of all enabled rules about uploads, or about versions, begin with. False: there is no such rule. */
static bool find_prefix(struct bytes rules, bool of_uploads, char out[FILE_PATH_MAX + 1])
{
    bool found = false;
    for (struct lifecycle_rule rule; lifecycle_next(&rules, &rule);) {
        bool expires = rule.days != 0 || rule.noncurrent_days != 0 ||
                       (rule.flags & (RULE_HAS_DATE | RULE_EXPIRES_MARKERS | RULE_HAS_TRANSITIONS)) != 0;
        size_t shared = 0;
        if ((rule.flags & RULE_ENABLED) == 0 || !(of_uploads ? rule.upload_days != 0 : expires)) continue;
        for (; shared < MIN(rule.prefix.n, FILE_PATH_MAX) && (!found || out[shared] == (char)rule.prefix.p[shared]);
             shared++)
            out[shared] = (char)rule.prefix.p[shared];
        out[shared] = 0;
        found = true;
    }
    return found;
}

static enum status walk(struct pass *p, bool of_uploads)
{
    char prefix[FILE_PATH_MAX + 1] = "", after[FILE_PATH_MAX + 1];
    struct listing listing = {p->name, prefix,           "", after, PAGE_ENTRIES, of_uploads ? on_upload : on_version,
                              p,       .truncated = true};
    enum status st = ST_OK;
    if (!find_prefix(buf_view(&p->rules), of_uploads, prefix)) return ST_OK;
    p->path[0] = p->position.text[0] = 0;
    while (st == ST_OK && listing.truncated && p->rules.n != 0) {
        struct version_id after_id = p->position;
        if (p->client->service->shared->stopping) return ST_STOPPED;
        memcpy(after, p->path, sizeof after);
        buf_clear(&p->candidates);
        st = of_uploads ? multipart_list(p->client, &listing, after_id.text)
                        : file_list_versions(p->client, &listing, after_id.text);
        if (!of_uploads && !listing.truncated) end_path(p);
        if (st == ST_OK) st = sift_tagged(p);
        for (p->batch = buf_view(&p->candidates); st == ST_OK && p->batch.n != 0; p->batch = p->rest)
            st = blob_transact(p->client, BLOB_LATEST, of_uploads ? abort_upload_body : expire_versions_body, p);
    }
    return st;
}

enum status expiry_pass(struct blob_client *c, const char *bucket, uint64_t *seen)
{
    struct pass p = {.client = c, .name = bucket};
    c->cause = CAUSE_LIFECYCLE;
    enum status st = read_rules(&p);
    if (st == ST_OK) st = find_cold_store(&p);
    if (st == ST_OK) st = walk(&p, false);
    if (st == ST_OK) st = walk(&p, true);
    c->cause = CAUSE_PLAIN;
    *seen += p.seen;
    file_deinit(&p.bucket.root);
    buf_deinit(&p.rules);
    buf_deinit(&p.candidates);
    buf_deinit(&p.tagged);
    return st == ST_NOT_FOUND ? ST_OK : st; /* the bucket was dropped */
}
