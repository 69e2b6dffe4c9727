/* repository.c - the backups in a storage: manifests/NAME, and blocks/SHA256, each one frame of zstd.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A manifest is written after its blocks and removed before them, so a backup that has a manifest is complete. */
#include <stdio.h>
#include <stdlib.h>
#include <zstd.h>

#include "backup/backup_internal.h"
#include "blob/digest.h"

#define BLOCKS    "blocks"
#define MANIFESTS "manifests"
enum { HASH_TEXT_BYTES = 2 * BLOCK_HASH_BYTES + 1, COMPRESSION_LEVEL = 1 };

static const char *next_name(struct bytes *names)
{
    if (names->n == 0) return NULL;
    const char *name = (const char *)names->p;
    *names = bytes_of(names->p + strlen(name) + 1, names->n - strlen(name) - 1);
    return name;
}

/* ---- blocks ---- */

static int compare_hashes(const void *a, const void *b) { return memcmp(a, b, BLOCK_HASH_BYTES); }

static void block_set_sort(struct block_set *set)
{
    if (set->hashes.n != 0) qsort(set->hashes.p, set->hashes.n / BLOCK_HASH_BYTES, BLOCK_HASH_BYTES, compare_hashes);
}

bool block_set_has(const struct block_set *set, const struct block_ref *block)
{
    size_t count = set->hashes.n / BLOCK_HASH_BYTES;
    return count != 0 && bsearch(block->hash, set->hashes.p, count, BLOCK_HASH_BYTES, compare_hashes) != NULL;
}

enum status repository_blocks(struct backup_run *run, struct block_set *out)
{
    struct storage *storage = run->options.storage;
    struct buf names = {0};
    uint8_t hash[BLOCK_HASH_BYTES];
    enum status st = storage->ops->list(storage, BLOCKS, &names, &run->err);
    struct bytes left = buf_view(&names);
    for (const char *name; (name = next_name(&left)) != NULL;)
        if (digest_from_hex(bytes_str(name), hash, sizeof hash)) buf_put(&out->hashes, hash, sizeof hash);
    block_set_sort(out);
    buf_deinit(&names);
    return st;
}

struct packing {
    const struct block_set *known;
    struct bytes content;
    struct block_ref block;
    struct buf packed; /* empty: the storage has it */
};

static void pack(void *ctx)
{
    struct packing *p = ctx;
    memcpy(p->block.hash, digest_of(DIGEST_SHA256, p->content).bytes, BLOCK_HASH_BYTES);
    if (block_set_has(p->known, &p->block)) return;
    buf_reserve(&p->packed, ZSTD_compressBound(p->content.n));
    p->packed.n = ZSTD_compress(p->packed.p, p->packed.cap, p->content.p, p->content.n, COMPRESSION_LEVEL);
    ASSERT(!ZSTD_isError(p->packed.n));
}

enum status repository_put_block(struct backup_run *run, const struct block_set *known, struct bytes content,
                                 struct block_ref *out, struct error *err)
{
    struct storage *storage = run->options.storage;
    struct packing p = {known, content, {.size = (uint32_t)content.n}};
    char name[HASH_TEXT_BYTES];
    enum status st = ST_OK;
    if (!fiber_offload(run->options.worker, pack, &p)) return error_set(err, ST_STOPPED, "stopped");
    digest_hex(bytes_of(p.block.hash, BLOCK_HASH_BYTES), name);
    if (p.packed.n != 0) st = storage->ops->put(storage, (struct storage_name){BLOCKS, name}, buf_view(&p.packed), err);
    run->progress.stored_bytes += p.packed.n;
    buf_deinit(&p.packed);
    *out = p.block;
    return st;
}

struct unpacking {
    const struct block_ref *block;
    struct buf packed;
    uint8_t *content;
    bool good;
};

static void unpack(void *ctx)
{
    struct unpacking *u = ctx;
    size_t size = u->block->size;
    u->good = ZSTD_decompress(u->content, size, u->packed.p, u->packed.n) == size &&
              compare_hashes(digest_of(DIGEST_SHA256, bytes_of(u->content, size)).bytes, u->block->hash) == 0;
}

enum status repository_get_block(struct backup_run *run, const struct block_ref *block, struct buf *out,
                                 struct error *err)
{
    struct storage *storage = run->options.storage;
    struct unpacking u = {block, .content = buf_extend(out, block->size)};
    char name[HASH_TEXT_BYTES];
    digest_hex(bytes_of(block->hash, BLOCK_HASH_BYTES), name);
    enum status st = storage->ops->get(storage, (struct storage_name){BLOCKS, name}, &u.packed, err);
    if (st == ST_OK) fiber_offload(run->options.worker, unpack, &u);
    buf_deinit(&u.packed);
    if (st != ST_NOT_FOUND && (st != ST_OK || u.good)) return st;
    return error_set(err, ST_CORRUPT, "the backup is damaged: " BLOCKS "/%s %s", name,
                     st == ST_NOT_FOUND ? "is missing" : "fails its checksum");
}

struct block_check {
    struct backup_run *run;
    const struct block_ref *blocks;
};

static enum status check_block(void *ctx, size_t index, struct error *err)
{
    const struct block_check *check = ctx;
    struct buf content = {0};
    enum status st = repository_get_block(check->run, &check->blocks[index], &content, err);
    check->run->progress.bytes += content.n;
    buf_deinit(&content);
    return st;
}

enum status repository_check_blocks(struct backup_run *run, const struct block_ref *blocks, size_t count)
{
    return run_parallel(run, "checking", count, check_block, &(struct block_check){run, blocks});
}

/* Appends `size` bytes of each block's reference. */
static void list_refs(const struct backup_manifest *manifest, size_t size, struct buf *out)
{
    for (size_t i = 0; i < manifest->block_count; i++) buf_put(out, &manifest->blocks[i].block, size);
    for (size_t i = 0; i < manifest->chunk_count; i++) buf_put(out, &manifest->chunks[i].block, size);
}

enum status backup_verify(struct backup_run *run, const struct backup_manifest *manifest)
{
    struct buf refs = {0};
    list_refs(manifest, sizeof(struct block_ref), &refs);
    enum status st = repository_check_blocks(run, (void *)refs.p, refs.n / sizeof(struct block_ref));
    buf_deinit(&refs);
    return st;
}

/* ---- manifests ---- */

static bool is_backup_name(const char *name)
{
    static const char pattern[] = "00000000T000000.000Z";
    for (size_t i = 0; i < sizeof pattern; i++)
        if (pattern[i] == '0' ? name[i] < '0' || name[i] > '9' : name[i] != pattern[i]) return false;
    return true;
}

static int compare_names(const void *a, const void *b) { return strcmp(a, b); }

enum status backup_list(struct backup_run *run, struct buf *out_names)
{
    struct storage *storage = run->options.storage;
    struct buf names = {0};
    enum status st = storage->ops->list(storage, MANIFESTS, &names, &run->err);
    struct bytes left = buf_view(&names);
    for (const char *name; (name = next_name(&left)) != NULL;)
        if (is_backup_name(name))
            snprintf((char *)buf_extend(out_names, BACKUP_NAME_BYTES), BACKUP_NAME_BYTES, "%s", name);
    if (out_names->n != 0) qsort(out_names->p, out_names->n / BACKUP_NAME_BYTES, BACKUP_NAME_BYTES, compare_names);
    buf_deinit(&names);
    return st;
}

static enum status read_manifest(struct backup_run *run, const char *name, struct backup_manifest *out)
{
    struct storage *storage = run->options.storage;
    struct buf encoded = {0};
    char own_name[BACKUP_NAME_BYTES];
    enum status st = ST_NOT_FOUND;
    if (is_backup_name(name))
        st = storage->ops->get(storage, (struct storage_name){MANIFESTS, name}, &encoded, &run->err);
    if (st == ST_OK) st = backup_manifest_decode(buf_view(&encoded), out, &run->err);
    buf_deinit(&encoded);
    if (st == ST_NOT_FOUND) return error_set(&run->err, st, "%s has no backup named '%.60s'", storage->location, name);
    if (st == ST_OK) backup_name(out->inventory.moment, own_name);
    if (st == ST_OK && strcmp(name, own_name) != 0) {
        backup_manifest_deinit(out);
        st = error_set(&run->err, ST_CORRUPT, "its manifest is that of %s", own_name);
    }
    return st == ST_CORRUPT ? error_prefix(&run->err, st, "backup %s is damaged: ", name) : st;
}

enum status backup_open(struct backup_run *run, const char *name, struct backup_manifest *out)
{
    struct buf names = {0};
    *out = (struct backup_manifest){0};
    if (name != NULL) return read_manifest(run, name, out);
    enum status st = backup_list(run, &names);
    if (st == ST_OK && names.n == 0)
        st = error_set(&run->err, ST_NOT_FOUND, "%s holds no finished backup", run->options.storage->location);
    if (st == ST_OK) st = read_manifest(run, (const char *)names.p + names.n - BACKUP_NAME_BYTES, out);
    buf_deinit(&names);
    return st;
}

enum status repository_put_manifest(struct backup_run *run, const struct backup_manifest *manifest)
{
    struct storage *storage = run->options.storage;
    struct buf encoded = {0};
    char name[BACKUP_NAME_BYTES];
    backup_name(manifest->inventory.moment, name);
    backup_manifest_encode(manifest, &encoded);
    enum status st = storage->ops->sync(storage, BLOCKS, &run->err);
    if (st == ST_OK)
        st = storage->ops->put(storage, (struct storage_name){MANIFESTS, name}, buf_view(&encoded), &run->err);
    if (st == ST_OK) st = storage->ops->sync(storage, MANIFESTS, &run->err);
    run->progress.stored_bytes += encoded.n;
    buf_deinit(&encoded);
    return st;
}

/* ---- removing ---- */

static enum status add_needed(struct backup_run *run, const char *name, struct block_set *needed)
{
    struct backup_manifest manifest;
    enum status st = backup_open(run, name, &manifest);
    if (st == ST_OK) list_refs(&manifest, BLOCK_HASH_BYTES, &needed->hashes);
    backup_manifest_deinit(&manifest);
    return st;
}

/* Also what an interrupted write has left. A file that is not named like a block is not ours, and stays. */
static enum status remove_other_blocks(struct backup_run *run, const struct block_set *needed)
{
    struct storage *storage = run->options.storage;
    struct buf names = {0};
    struct block_ref block;
    enum status st = storage->ops->list(storage, BLOCKS, &names, &run->err);
    struct bytes left = buf_view(&names);
    for (const char *name; st == ST_OK && !run->failed && (name = next_name(&left)) != NULL;) {
        size_t length = strcspn(name, ".");
        if (!digest_from_hex(bytes_of(name, length), block.hash, BLOCK_HASH_BYTES)) continue;
        if (name[length] != 0 || !block_set_has(needed, &block))
            st = storage->ops->remove(storage, (struct storage_name){BLOCKS, name}, &run->err);
    }
    buf_deinit(&names);
    return st;
}

enum status repository_prune(struct backup_run *run, uint64_t keep, const char *just_made)
{
    struct storage *storage = run->options.storage;
    struct block_set needed = {0};
    struct buf names = {0};
    enum status st = backup_list(run, &names);
    size_t count = names.n / BACKUP_NAME_BYTES;
    for (size_t i = count;
         st == ST_OK && i-- != 0;) { /* the newest first, so that nothing goes if one of them is damaged */
        const char *name = (const char *)names.p + i * BACKUP_NAME_BYTES;
        if (count - i <= keep || strcmp(name, just_made) == 0) st = add_needed(run, name, &needed);
        else st = storage->ops->remove(storage, (struct storage_name){MANIFESTS, name}, &run->err);
    }
    block_set_sort(&needed);
    if (st == ST_OK) st = storage->ops->sync(storage, MANIFESTS, &run->err);
    if (st == ST_OK) st = remove_other_blocks(run, &needed);
    buf_deinit(&needed.hashes);
    buf_deinit(&names);
    return st;
}
