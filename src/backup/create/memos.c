/* memos.c - what earlier backups have copied.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   object:   "CAIRNMM2" | the cluster's id | memos, to the end | SHA-256 of all that precedes it
 *   a range:  subject lp ('r' | table | rows | lo) | its copy lp
 *   a copy:   until | moment | stamp | earliest expiry | the first layer's ms | trees, to the end
 *   a chunk:  subject lp ('c' | blob id | index) | its block
 *   a moment: subject lp ('m') | the inventory lp
 * Other numbers are varints. */
#include "backup/create/memos.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/buf_array.h"
#include "blob/digest.h"

#define MAGIC        BYTES_LIT("CAIRNMM2")
#define FINAL_SUFFIX "-all"
#define SAVE_NS_MIN  NS_PER_S
enum { OF_RANGE = 'r', OF_CHUNK = 'c', OF_MOMENT = 'm' };
enum { SAVE_FRACTION = 20 }; /* a kill loses the work of this part of the time so far, and a day takes 200 objects */

/* ---- encodings ---- */

static void put_range_subject(const struct inventory_table *table, const struct point *lo, struct buf *out)
{
    buf_put_u8(out, OF_RANGE);
    buf_put_varint(out, table->id);
    buf_put_varint(out, table->rows);
    point_put(lo, out);
}

static void put_chunk_subject(struct chunk_id id, struct buf *out)
{
    buf_put_u8(out, OF_CHUNK);
    buf_put(out, &id.blob, sizeof id.blob);
    buf_put_varint(out, id.index);
}

static void put_copy(const struct range_copy *copy, struct buf *out)
{
    point_put(&copy->range.until, out);
    buf_put_varint(out, copy->moment);
    buf_put_varint(out, copy->stamp);
    buf_put_varint(out, copy->expiry_ms);
    buf_put_varint(out, copy->layered_ms);
    for (size_t i = 0; i < copy->tree_count; i++) range_tree_put(&copy->trees[i], out);
}

bool range_copy_decode(struct bytes encoded, struct range_copy *out)
{
    struct reader in = reader_of(encoded);
    *out = (struct range_copy){{.until = point_get(&in)}};
    out->moment = reader_varint(&in);
    out->stamp = reader_varint(&in);
    out->expiry_ms = reader_varint(&in);
    out->layered_ms = reader_varint(&in);
    do {
        struct manifest_range tree = {0};
        range_tree_get(&in, &tree);
        if (range_is_layer(&tree) != (out->tree_count != 0)) in.failed = true;
        range_copy_add_tree(out, &tree);
    } while (!in.failed && reader_left(&in) != 0);
    if (in.failed) range_copy_deinit(out);
    return !in.failed;
}

bool copy_memo_get(struct reader *in, struct copy_memo *out)
{
    if (reader_left(in) == 0) return false;
    *out = (struct copy_memo){reader_lp(in)};
    uint8_t kind = out->subject.n != 0 ? out->subject.p[0] : 0;
    if (kind == OF_CHUNK) out->block = block_ref_get(in);
    else if (kind == OF_MOMENT) out->inventory = reader_lp(in);
    else if (kind == OF_RANGE) out->copy = reader_lp(in);
    else in->failed = true;
    return !in->failed;
}

static uint64_t count_blocks(const struct copy_memo *memo)
{
    struct range_copy copy;
    uint64_t blocks = 0;
    if (!range_copy_decode(memo->copy, &copy)) return memo->subject.p[0] == OF_CHUNK;
    for (size_t i = 0; i < copy.tree_count; i++) blocks += copy.trees[i].blocks;
    range_copy_deinit(&copy);
    return blocks;
}

/* ---- loading ---- */

/* The reader is empty unless the object is whole, and of this cluster. */
static struct reader open_object(const struct backup_run *run, struct bytes object)
{
    struct bytes covered = bytes_of(object.p, object.n - MIN(object.n, (size_t)BLOCK_HASH_BYTES));
    struct reader in = reader_of(covered);
    bool is_good = bytes_equal(reader_bytes(&in, MAGIC.n), MAGIC) &&
                   bytes_equal(reader_bytes(&in, CLUSTER_ID_BYTES),
                               bytes_of(run->cluster.cluster_id, CLUSTER_ID_BYTES)) &&
                   memcmp(digest_of(DIGEST_SHA256, covered).bytes, object.p + covered.n, BLOCK_HASH_BYTES) == 0;
    return is_good ? in : reader_of((struct bytes){0});
}

/* Another key gives blocks other names, so its memos are of no use. A later memo replaces an earlier one. */
static void load_object(struct memos *r, const char *name)
{
    struct backup_run quiet = {r->run->options}; /* whose errors are dropped */
    struct buf object = {0};
    struct copy_memo memo;
    if (repository_get_object(&quiet, (struct storage_name){MEMOS, name}, &object) != ST_OK ||
        quiet.progress.has_used_other_key)
        buf_deinit(&object);
    buf_put(&r->objects, &object, sizeof object);
    struct reader in = open_object(r->run, buf_view(&object));
    for (const uint8_t *start = in.p; copy_memo_get(&in, &memo); start = in.p) {
        struct bytes *encoded = bytes_map_get(&r->known, memo.subject);
        if (encoded == NULL) {
            encoded = arena_alloc(&r->arena, sizeof *encoded);
            bytes_map_add(&r->known, memo.subject, encoded);
        }
        *encoded = bytes_of(start, (size_t)(in.p - start));
        r->known_blocks += count_blocks(&memo);
    }
}

static bool is_memos_name(const char *name)
{
    const char *rest = repository_after_time(name);
    return rest != NULL && rest[0] == '-' && strlen(name) < BACKUP_NAME_BYTES;
}

static bool is_final(const char *name) { return strcmp(repository_after_time(name), FINAL_SUFFIX) == 0; }

static void list_objects(const struct memos *r, struct buf *out_names)
{
    struct backup_run quiet = {r->run->options};
    (void)repository_list_times(&quiet, (struct storage_name){MEMOS, ""}, is_memos_name, out_names);
}

/* What lies before the last finished backup's object is left only where nothing may be deleted. */
void memos_begin(struct memos *r, bool loads)
{
    struct buf names = {0};
    r->is_on = true;
    if (loads) list_objects(r, &names);
    size_t count = names.n / BACKUP_NAME_BYTES, first = 0;
    for (size_t i = 0; i < count; i++) {
        const char *name = backup_name_at(&names, i);
        if (is_final(name)) first = i;
        else r->saves = MAX(r->saves, (unsigned)strtoul(repository_after_time(name) + 1, NULL, 10) + 1);
    }
    for (size_t i = first; i < count && r->known.count < r->run->options.limits.prune_blocks && !run_must_stop(r->run);
         i++)
        load_object(r, backup_name_at(&names, i));
    buf_deinit(&names);
    r->began_ns = run_now_ns(r->run);
}

/* Frees `subject`. */
static bool find(const struct memos *r, struct buf *subject, struct copy_memo *out)
{
    const struct bytes *encoded = bytes_map_get(&r->known, buf_view(subject));
    struct reader in = reader_of(encoded != NULL ? *encoded : (struct bytes){0});
    buf_deinit(subject);
    return copy_memo_get(&in, out);
}

/* ---- saving ---- */

/* A failure is not reported: if the storage is at fault, the backup's own writes tell. Empties `memos`. */
static void save_object(struct memos *r, const char *suffix, struct buf *memos, char out_name[BACKUP_NAME_BYTES])
{
    struct backup_run quiet = {r->run->options};
    struct buf object = {0};
    backup_name(r->run->cluster.moment, out_name);
    snprintf(out_name + strlen(out_name), BACKUP_NAME_BYTES - strlen(out_name), "%s", suffix);
    buf_put_bytes(&object, MAGIC);
    buf_put(&object, r->run->cluster.cluster_id, CLUSTER_ID_BYTES);
    buf_put_bytes(&object, buf_view(memos));
    buf_clear(memos);
    struct digest_value checksum = digest_of(DIGEST_SHA256, buf_view(&object));
    buf_put_bytes(&object, digest_view(&checksum));
    (void)repository_publish(&quiet, BLOCKS, (struct storage_name){MEMOS, out_name}, &object);
}

static void save_unsaved(struct memos *r)
{
    char suffix[16], name[BACKUP_NAME_BYTES];
    if (r->unsaved.n == 0) return;
    snprintf(suffix, sizeof suffix, "-%06u", r->saves++);
    save_object(r, suffix, &r->unsaved, name);
}

static void keep_saving(void *ctx)
{
    struct memos *r = ctx;
    r->saver = fiber_current();
    fiber_wake(r->main);
    while (r->is_saving) {
        fiber_suspend_for(MAX(SAVE_NS_MIN, (run_now_ns(r->run) - r->began_ns) / SAVE_FRACTION));
        if (r->is_saving) save_unsaved(r);
    }
    r->saver = NULL;
    fiber_wake(r->main);
}

void memos_start_saving(struct memos *r)
{
    if (!r->is_on) return;
    buf_clear(&r->ranges);
    r->main = fiber_current();
    r->is_saving = true;
    fiber_start(r->run->options.fibers, keep_saving, r);
    while (r->saver == NULL) fiber_suspend();
}

static void remove_others(struct memos *r, const char *kept)
{
    struct storage_removal removal = {r->run->options.storage, MEMOS, run_stop(r->run)};
    struct buf names = {0};
    struct error ignored;
    enum status st = ST_OK;
    list_objects(r, &names);
    for (size_t i = 0; st == ST_OK && i < names.n / BACKUP_NAME_BYTES; i++)
        if (strcmp(backup_name_at(&names, i), kept) != 0)
            st = storage_removal_add(&removal, backup_name_at(&names, i), &ignored);
    (void)storage_removal_end(&removal, st, &ignored);
    buf_deinit(&names);
}

void memos_end_saving(struct memos *r, bool has_manifest)
{
    char name[BACKUP_NAME_BYTES];
    if (!r->is_on) return;
    r->is_saving = false;
    fiber_wake(r->saver);
    while (r->saver != NULL) fiber_suspend();
    if (!has_manifest) {
        save_unsaved(r);
        return;
    }
    save_object(r, FINAL_SUFFIX, &r->ranges, name);
    remove_others(r, name);
}

void memos_deinit(struct memos *r)
{
    ASSERT(r->saver == NULL);
    for (size_t i = 0; i < BUF_COUNT(r->objects, struct buf); i++) buf_deinit(&BUF_ITEMS(r->objects, struct buf)[i]);
    buf_deinit(&r->objects);
    bytes_map_deinit(&r->known);
    arena_deinit(&r->arena);
    buf_deinit(&r->ranges);
    buf_deinit(&r->unsaved);
}

/* ---- moments, ranges and chunks ---- */

struct bytes memos_find_moment(const struct memos *r)
{
    struct buf subject = {0};
    struct copy_memo memo;
    buf_put_u8(&subject, OF_MOMENT);
    return find(r, &subject, &memo) ? memo.inventory : (struct bytes){0};
}

void memos_add_moment(struct memos *r)
{
    if (!r->is_on) return;
    buf_put_lp(&r->unsaved, bytes_of(&(uint8_t){OF_MOMENT}, 1));
    buf_put_lp(&r->unsaved, buf_view(&r->run->cluster.encoded));
}

bool memos_find_range(const struct memos *r, const struct inventory_table *table, const struct point *lo,
                      struct range_copy *out)
{
    struct buf subject = {0};
    struct copy_memo memo;
    put_range_subject(table, lo, &subject);
    if (!find(r, &subject, &memo) || !range_copy_decode(memo.copy, out)) return false;
    out->range.table = table;
    out->range.lo = *lo;
    if (point_interval(lo, &out->range.until)) return true;
    range_copy_deinit(out);
    return false;
}

void memos_add_range(struct memos *r, const struct range_copy *copy)
{
    struct buf part = {0};
    size_t start = r->ranges.n;
    if (!r->is_on) return;
    put_range_subject(copy->range.table, &copy->range.lo, &part);
    buf_put_lp(&r->ranges, buf_view(&part));
    buf_clear(&part);
    put_copy(copy, &part);
    buf_put_lp(&r->ranges, buf_view(&part));
    buf_put(&r->unsaved, r->ranges.p + start, r->ranges.n - start);
    buf_deinit(&part);
}

bool memos_find_chunk(const struct memos *r, struct chunk_id id, struct block_ref *out)
{
    struct buf subject = {0};
    struct copy_memo memo;
    put_chunk_subject(id, &subject);
    if (!find(r, &subject, &memo)) return false;
    *out = memo.block;
    return true;
}

void memos_add_chunk(struct memos *r, struct chunk_id id, const struct block_ref *block)
{
    struct buf subject = {0};
    if (!r->is_on) return;
    put_chunk_subject(id, &subject);
    buf_put_lp(&r->unsaved, buf_view(&subject));
    block_ref_put(block, &r->unsaved);
    buf_deinit(&subject);
}
