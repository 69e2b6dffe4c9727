/* memos.c - what earlier backups have copied.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   object:   "CAIRNMM1" | the cluster's id | memos, to the end | SHA-256 of all that precedes it
 *   a range:  subject lp ('r' | table | rows | lo | until | stamp | moment) | earliest expiry | blocks | keys | bytes | root lp
 *   a chunk:  subject lp ('c' | blob id | index) | its block
 *   a moment: subject lp ('m') | the inventory lp
 * Other numbers are varints. */
#include "backup/create/memos.h"

#include <stdio.h>
#include <stdlib.h>

#include "backup/repository/block_list.h"
#include "base/buf_array.h"
#include "base/mutation.h"
#include "blob/digest.h"

#define MAGIC        BYTES_LIT("CAIRNMM1")
#define FINAL_SUFFIX "-all"
#define SAVE_NS_MIN  NS_PER_S
enum { OF_RANGE = 'r', OF_CHUNK = 'c', OF_MOMENT = 'm' };
enum { SAVE_FRACTION = 20 }; /* a kill loses the work of this part of the time so far, and a day takes 200 objects */

/* ---- encodings ---- */

static void put_range_subject(const struct stamped_range *range, struct buf *out)
{
    buf_put_u8(out, OF_RANGE);
    buf_put_varint(out, range->table->id);
    buf_put_varint(out, range->table->rows);
    point_put(&range->lo, out);
    point_put(&range->until, out);
    buf_put_varint(out, range->stamp);
    buf_put_varint(out, range->moment);
}

static void put_chunk_subject(struct chunk_id id, struct buf *out)
{
    buf_put_u8(out, OF_CHUNK);
    buf_put(out, &id.blob, sizeof id.blob);
    buf_put_varint(out, id.index);
}

static void put_range(const struct stamped_range *range, const struct manifest_range *tree, uint64_t expiry_ms,
                      struct buf *out)
{
    struct buf subject = {0};
    put_range_subject(range, &subject);
    buf_put_lp(out, buf_view(&subject));
    buf_put_varint(out, expiry_ms);
    buf_put_varint(out, tree->blocks);
    buf_put_varint(out, tree->keys);
    buf_put_varint(out, tree->bytes);
    buf_put_lp(out, buf_view(&tree->root));
    buf_deinit(&subject);
}

bool copy_memo_get(struct reader *in, struct copy_memo *out)
{
    struct reader entries;
    unsigned height;
    if (reader_left(in) == 0) return false;
    *out = (struct copy_memo){reader_lp(in)};
    uint8_t kind = out->subject.n != 0 ? out->subject.p[0] : 0;
    if (kind == OF_CHUNK) {
        out->block = block_ref_get(in);
        return !in->failed;
    }
    if (kind == OF_MOMENT) {
        out->inventory = reader_lp(in);
        return !in->failed;
    }
    out->expiry_ms = reader_varint(in);
    out->blocks = reader_varint(in);
    out->keys = reader_varint(in);
    out->bytes = reader_varint(in);
    out->root = reader_lp(in);
    if (kind != OF_RANGE || (out->blocks == 0 ? out->root.n != 0 : !index_node_open(out->root, &height, &entries)))
        in->failed = true;
    return !in->failed;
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
        r->known_blocks += memo.subject.p[0] == OF_CHUNK ? 1 : memo.blocks;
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

/* It reads the nodes of the tree, so a damaged one is noticed too. Blocks that were reported as damaged have been removed by now. */
static bool storage_has_tree(struct backup_run *run, const struct manifest_range *tree)
{
    struct block_list_cursor cursor = {run, tree};
    struct block_ref block;
    struct error ignored;
    bool has_all = true;
    while (has_all && block_list_has_more(&cursor))
        has_all = !run_must_stop(run) && block_list_next_ref(&cursor, &block, &ignored) == ST_OK &&
                  (repository_has_block(run, &block) || MUTATION("backup_trusts_memos"));
    block_list_cursor_deinit(&cursor);
    return has_all;
}

bool memos_reuse_range(struct memos *r, const struct stamped_range *range, struct manifest_range *tree)
{
    struct buf subject = {0};
    struct copy_memo memo;
    put_range_subject(range, &subject);
    if (!find(r, &subject, &memo) || memo.expiry_ms <= hlc_ms(r->run->cluster.moment)) return false;
    struct manifest_range found = {tree->table, tree->lo, memo.blocks, memo.keys, memo.bytes};
    buf_put_bytes(&found.root, memo.root);
    if (!storage_has_tree(r->run, &found)) {
        buf_deinit(&found.root);
        return false;
    }
    *tree = found;
    if (range->moment == 0) put_range(range, tree, memo.expiry_ms, &r->ranges);
    return true;
}

void memos_add_range(struct memos *r, const struct stamped_range *range, const struct manifest_range *tree,
                     uint64_t expiry_ms)
{
    if (range->moment == 0) put_range(range, tree, expiry_ms, &r->ranges);
    put_range(range, tree, expiry_ms, &r->unsaved);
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
