/* homes.c - the home region and survival goal of a bucket.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A pass over the bucket's files writes a conversion row for each blob. An upload that began before the change may commit behind
 * that pass. Its commit reads the bucket's row, so it sees the change, and writes the conversion rows itself. */
#include "blob/files/homes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "blob/files/files_internal.h"
#include "blob/service_internal.h"
#include "data/audited.h"
#include "data/bulk/transfer.h"
#include "data/homes.h"
#include "model/catalog/catalog_home.h"
#include "router/gate/gate.h"

#define LONGEST_UPLOAD_MS (UINT64_C(7) * 24 * 3600 * 1000) /* of a file that is not made of parts */
enum { FILES_AT_ONCE = 64, STAMP_BYTES = 48, FOLLOW_ATTEMPTS = 5 };

static const struct catalog *cluster_of(struct blob_client *c) { return gate_catalog(data_gate(data_of(c->session))); }

static enum status change_home(struct home *home, const char *region, const char *survive, struct error *err)
{
    enum status st = region != NULL ? home_set(home, HOME_FIELD_REGION, region, err) : ST_OK;
    return st == ST_OK && survive != NULL ? home_set(home, HOME_FIELD_SURVIVE, survive, err) : st;
}

struct home bucket_home(const struct bucket *bucket)
{
    struct home home = {0};
    struct bytes attributes = bucket->root.attributes;
    enum status st = change_home(&home, pairs_get(attributes, BUCKET_HOME), pairs_get(attributes, BUCKET_SURVIVE),
                                 NULL);
    return st == ST_OK ? home : (struct home){0};
}

/* ---- setting it ---- */

static enum status check_room(struct blob_client *c, struct layout layout, const struct home *home)
{
    struct catalog_regions regions;
    char name[LAYOUT_TEXT_MAX];
    size_t room = 0;
    catalog_regions(cluster_of(c), 0, &regions);
    layout_format(layout, name);
    for (const struct catalog_region *r = regions.at; r < regions.at + regions.count; r++)
        room += home->survive == SURVIVE_REGION      ? MIN(r->nodes, layout.parity)
                : strcmp(r->name, home->region) == 0 ? r->nodes
                                                     : 0;
    if (!home_is_set(home) || room >= layout_slots(layout)) return ST_OK;
    if (home->survive == SURVIVE_REGION)
        return error_set(&c->err, ST_INVALID,
                         "%s can't survive the loss of a region: it needs %zu nodes, at most %u in each region", name,
                         layout_slots(layout), layout.parity);
    return error_set(&c->err, ST_INVALID, "%s needs %zu nodes in region '%s', which has %zu", name,
                     layout_slots(layout), home->region, room);
}

static enum status check_home(struct blob_client *c, struct layout layout, const struct home *home)
{
    uint32_t table;
    enum status st = data_internal_table(c->session, BLOB_TABLE, &table, &c->err);
    if (st == ST_OK) st = data_check_home(c->session, table, home, &c->err);
    if (st == ST_DENIED) return c->err.status = ST_INVALID;
    return st == ST_OK ? check_room(c, layout, home) : st;
}

static void put_home(const struct home *home, uint64_t at_ms, struct buf *attributes)
{
    char stamp[STAMP_BYTES];
    snprintf(stamp, sizeof stamp, "%" PRIu64, at_ms);
    if (home->region[0] != 0) pairs_put(attributes, BUCKET_HOME, home->region);
    if (home->survive != SURVIVE_UNSET) pairs_put(attributes, BUCKET_SURVIVE, home_show(home, HOME_FIELD_SURVIVE));
    pairs_put(attributes, BUCKET_REHOMED, stamp);
}

enum status bucket_plan_home(struct blob_client *c, struct layout layout, const char *region, const char *survive,
                             struct buf *attributes)
{
    struct home home = {0};
    enum status st = change_home(&home, region, survive, &c->err);
    if (st != ST_OK || !home_is_set(&home)) return st;
    put_home(&home, 0, attributes); /* no upload can have begun before */
    return check_home(c, layout, &home);
}

static uint64_t rehomed_ms(struct bytes attributes)
{
    const char *text = pairs_get(attributes, BUCKET_REHOMED);
    return text != NULL ? strtoull(text, NULL, 10) : 0;
}

struct rehoming {
    struct blob_client *client;
    struct home home;
    struct buf attributes;
};

static enum status replace_home(void *ctx, struct file *root)
{
    struct rehoming *r = ctx;
    struct bytes former = root->attributes;
    buf_clear(&r->attributes);
    for (struct pair a; pairs_next(&former, &a);)
        if (strcmp(a.name, BUCKET_HOME) != 0 && strcmp(a.name, BUCKET_SURVIVE) != 0 &&
            strcmp(a.name, BUCKET_REHOMED) != 0)
            pairs_put(&r->attributes, a.name, a.value);
    put_home(&r->home, MAX(blob_wall_ms(r->client), rehomed_ms(root->attributes) + 1), &r->attributes);
    root->attributes = buf_view(&r->attributes);
    return ST_OK;
}

enum status bucket_set_home(struct blob_client *c, const char *name, const char *region, const char *survive)
{
    struct bucket bucket;
    enum status st = bucket_get(c, name, &bucket);
    struct rehoming r = {c, bucket_home(&bucket)};
    if (pairs_get(bucket.root.attributes, BUCKET_BRANCH) != NULL)
        st = error_set(&c->err, ST_UNSUPPORTED,
                       "bucket '%s' is a branch's, and a new home would also move its parent's content", name);
    file_deinit(&bucket.root);
    if (st == ST_OK) st = change_home(&r.home, region, survive, &c->err);
    if (st == ST_OK) st = check_home(c, bucket.layout, &r.home);
    if (st == ST_OK) st = bucket_edit(c, name, (struct file_editor){replace_home, &r});
    audit_object(data_audited_user(c->session), st, "set home", "bucket", name);
    buf_deinit(&r.attributes);
    if (st == ST_OK) (void)buckets_follow_homes(c); /* else the keeper does it */
    return st;
}

/* ---- manifests ---- */

static const enum blob_row homed_rows[] = {ROW_FILE, ROW_HISTORY, ROW_HISTORY_LISTING, ROW_LISTING};

static void add_ranges(void *lists, uint32_t project, const char *name, const struct bucket *bucket)
{
    struct home_range range = {.home = bucket_home(bucket)};
    struct buf lo = {0}, hi = {0};
    for (size_t i = 0; home_is_set(&range.home) && i < ARRAY_COUNT(homed_rows); i++) {
        buf_clear(&lo);
        bucket_put_prefix(homed_rows[i], project, name, &lo);
        buf_put_u8(&lo, 0);
        range.lo = buf_view(&lo);
        range.hi = blob_prefix_range(range.lo, &hi).hi;
        home_range_put(&range, (struct buf *)lists + i);
    }
    buf_deinit(&lo);
    buf_deinit(&hi);
}

/* The ranges are read before the buckets, so whoever replaces them knows at least what their writer knew. */
static enum status replace_ranges(struct blob_client *c, uint32_t table)
{
    struct buf had = {0}, wanted = {0}, lists[ARRAY_COUNT(homed_rows)] = {0};
    buf_put_bytes(&had, catalog_home_ranges(cluster_of(c), table));
    enum status st = bucket_list_everywhere(c, add_ranges, lists);
    for (size_t i = 0; i < ARRAY_COUNT(lists); i++) {
        buf_put_bytes(&wanted, buf_view(&lists[i]));
        buf_deinit(&lists[i]);
    }
    if (st == ST_OK && !bytes_equal(buf_view(&had), buf_view(&wanted)))
        st = data_set_home_ranges(c->session, table, buf_view(&had), buf_view(&wanted), &c->err);
    buf_deinit(&had);
    buf_deinit(&wanted);
    return st;
}

enum status buckets_follow_homes(struct blob_client *c)
{
    uint32_t table;
    enum status st = data_internal_table(c->session, BLOB_TABLE, &table, &c->err);
    if (st != ST_OK) return st;
    st = ST_STALE;
    for (unsigned attempt = 0; st == ST_STALE && attempt < FOLLOW_ATTEMPTS; attempt++) st = replace_ranges(c, table);
    return st;
}

/* ---- content ---- */

enum status bucket_convert_late(struct blob_client *c, const struct bucket *bucket, struct bytes extents, bool is_cold)
{
    uint64_t at_ms = rehomed_ms(bucket->root.attributes);
    struct extent e;
    size_t blobs = 0;
    for (struct bytes rest = extents; at_ms != 0 && extent_next(&rest, &e);) blobs += e.chunk_bytes != 0;
    bool may_be_older = blobs > 1 || blob_wall_ms(c) < at_ms + LONGEST_UPLOAD_MS;
    return at_ms != 0 && may_be_older ? content_convert(c, extents, layout_with_cold(bucket->layout, is_cold)) : ST_OK;
}

struct converting {
    const char *name;
    uint64_t rehomed_ms;
    struct layout layout;
    struct buf from, next, end;
    size_t count;
};

static enum status convert_file(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct converting *v = ctx;
    struct file file = {0};
    if (!manifest_decode(row->value, &file)) return blob_corrupt(c, row->key);
    buf_clear(&v->next);
    buf_put_bytes(&v->next, row->key);
    buf_put_u8(&v->next, 0);
    return content_convert(c, file.extents, layout_with_cold(v->layout, file.is_cold));
}

static enum status check_unchanged(struct blob_client *c, const struct converting *v, struct bytes attributes)
{
    return rehomed_ms(attributes) == v->rehomed_ms ? ST_OK
                                                   : error_set(&c->err, ST_BUSY, "the bucket's home has changed again");
}

static enum status convert_page_body(struct blob_client *c, void *ctx)
{
    struct converting *v = ctx;
    struct blob_scan scan = {{buf_view(&v->from), buf_view(&v->end)}, FILES_AT_ONCE, false, convert_file, v};
    struct bucket bucket;
    enum status st = bucket_get(c, v->name, &bucket);
    if (st == ST_OK) st = check_unchanged(c, v, bucket.root.attributes);
    file_deinit(&bucket.root);
    if (st == ST_OK) st = blob_scan(c, &scan);
    v->count = scan.count;
    return st;
}

static enum status convert_rows(struct blob_client *c, struct converting *v, enum blob_row kind)
{
    blob_prefix_range(name_key(c, kind, (struct file_name){v->name, ""}, "", &v->from), &v->end);
    for (;;) {
        enum status st = c->service->shared->stopping ? ST_STOPPED
                                                      : blob_transact(c, BLOB_LATEST, convert_page_body, v);
        if (st != ST_OK || v->count < FILES_AT_ONCE) return st;
        buf_clear(&v->from);
        buf_put_bytes(&v->from, buf_view(&v->next));
    }
}

/* A version only moves between the two kinds of rows with a write, and the current ones are gone through before and after the old. */
enum status bucket_convert_content(struct blob_client *c, const char *name)
{
    static const enum blob_row kinds[] = {ROW_FILE, ROW_HISTORY, ROW_FILE};
    struct bucket bucket;
    char stamp[STAMP_BYTES];
    enum status st = bucket_get(c, name, &bucket);
    struct converting v = {name, rehomed_ms(bucket.root.attributes), bucket.layout};
    const char *converted = pairs_get(bucket.root.attributes, BUCKET_CONVERTED);
    snprintf(stamp, sizeof stamp, "%" PRIu64, v.rehomed_ms);
    bool restores = catalog_setting(cluster_of(c), DATA_RESTORE_SETTING)[0] != 0;
    bool is_due = st == ST_OK && !restores && (converted == NULL || strcmp(converted, stamp) != 0);
    size_t passes = bucket_has_versions(&bucket) ? ARRAY_COUNT(kinds) : 1;
    file_deinit(&bucket.root);
    for (size_t i = 0; is_due && st == ST_OK && i < passes; i++) st = convert_rows(c, &v, kinds[i]);
    struct attribute_change done = {BUCKET_CONVERTED, stamp};
    if (is_due && st == ST_OK) st = bucket_edit(c, name, (struct file_editor){file_change_attribute, &done});
    buf_deinit(&done.attributes);
    buf_deinit(&v.from);
    buf_deinit(&v.next);
    buf_deinit(&v.end);
    return st;
}
