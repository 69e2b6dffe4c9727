/* repository.c - the backups in a storage: manifests/NAME, and blocks/SHA256, each one frame of zstd. With a key, all are encrypted (cipher.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * A manifest is written after its blocks and removed before them, so a backup that has a manifest is complete. */
#include <stdio.h>
#include <stdlib.h>
#include <zstd.h>

#include "backup/backup_internal.h"
#include "backup/repository/listed_blocks.h"
#include "base/hex.h"
#include "blob/digest.h"

enum { COMPRESSION_LEVEL = 1 };

const char *repository_next_name(struct bytes *names)
{
    if (names->n == 0) return NULL;
    const char *name = (const char *)names->p;
    *names = bytes_of(names->p + strlen(name) + 1, names->n - strlen(name) - 1);
    return name;
}

/* ---- blocks ---- */

static const struct block_home shared_blocks = {BLOCKS};

static struct storage_name block_name(const struct block_home *home, const struct block_ref *block,
                                      char text[BLOCK_NAME_BYTES])
{
    size_t length = strlen(home->prefix);
    memcpy(text, home->prefix, length);
    hex_format(bytes_of(block->hash, BLOCK_HASH_BYTES), text + length);
    return (struct storage_name){home->folder, text};
}

bool repository_has_block(struct backup_run *run, const struct block_ref *block)
{
    char text[BLOCK_NAME_BYTES];
    return listed_blocks_have(run, block) ||
           run->options.storage->ops->has(run->options.storage, block_name(&shared_blocks, block, text));
}

struct packing {
    const struct backup_key *key;
    struct bytes content;
    struct block_ref block;
    struct buf packed;
};

static void hash_content(void *ctx)
{
    struct packing *p = ctx;
    memcpy(p->block.hash, cipher_block_hash(p->key, p->content).bytes, BLOCK_HASH_BYTES);
}

/* A block is encrypted under its hash, wherever it lies. */
static void pack(void *ctx)
{
    struct packing *p = ctx;
    char text[BLOCK_NAME_BYTES];
    buf_reserve(&p->packed, ZSTD_compressBound(p->content.n));
    p->packed.n = ZSTD_compress(p->packed.p, p->packed.cap, p->content.p, p->content.n, COMPRESSION_LEVEL);
    ASSERT(!ZSTD_isError(p->packed.n));
    cipher_seal(p->key, block_name(&shared_blocks, &p->block, text).name, &p->packed);
}

static enum status store(struct backup_run *run, const struct block_home *home, struct packing *p,
                         uint64_t *stored_bytes, struct error *err)
{
    struct storage *storage = run->options.storage;
    char text[BLOCK_NAME_BYTES];
    if (!fiber_offload(run->options.worker, pack, p)) return error_set(err, ST_STOPPED, "stopped");
    enum status st = storage->ops->put(storage, block_name(home, &p->block, text), buf_view(&p->packed), err);
    *stored_bytes += p->packed.n;
    buf_deinit(&p->packed);
    return st;
}

enum status repository_put_block(struct backup_run *run, enum put_mode mode, struct bytes content,
                                 struct block_ref *out, uint64_t *stored_bytes, struct error *err)
{
    struct packing p = {run->options.key, content, {.size = (uint32_t)content.n}};
    bool ran = fiber_offload(run->options.worker, hash_content, &p);
    *out = p.block;
    if (!ran) return error_set(err, ST_STOPPED, "stopped");
    if (mode == PUT_IF_ABSENT && repository_has_block(run, &p.block)) return ST_OK;
    return store(run, &shared_blocks, &p, stored_bytes, err);
}

enum status repository_put_block_in(struct backup_run *run, const struct block_home *home, struct bytes content,
                                    struct block_ref *out, struct error *err)
{
    struct packing p = {run->options.key, content, {.size = (uint32_t)content.n}};
    bool ran = fiber_offload(run->options.worker, hash_content, &p);
    *out = p.block;
    return ran ? store(run, home, &p, &run->progress.stored_bytes, err) : error_set(err, ST_STOPPED, "stopped");
}

bool repository_copy_block(struct backup_run *run, const struct block_home *from, const struct block_home *to,
                           const struct block_ref *block)
{
    struct storage *storage = run->options.storage;
    char source[BLOCK_NAME_BYTES], target[BLOCK_NAME_BYTES];
    return storage->ops->copy != NULL &&
           storage->ops->copy(storage, block_name(from, block, source), block_name(to, block, target));
}

struct unpacking {
    const struct backup_key *key;
    const struct block_ref *block;
    struct buf packed;
    uint8_t *content;
    bool good;
};

static void unpack(void *ctx)
{
    struct unpacking *u = ctx;
    size_t size = u->block->size;
    char text[BLOCK_NAME_BYTES];
    struct backup_key room;
    const struct backup_key *key = backup_key_choose(u->key, buf_view(&u->packed), &room);
    u->good = cipher_unseal(key, block_name(&shared_blocks, u->block, text).name, &u->packed) == UNSEALED &&
              ZSTD_decompress(u->content, size, u->packed.p, u->packed.n) == size &&
              memcmp(cipher_block_hash(key, bytes_of(u->content, size)).bytes, u->block->hash, BLOCK_HASH_BYTES) == 0;
}

/* ST_NOT_FOUND if it is missing. */
static enum status read_and_unpack(struct backup_run *run, const struct block_home *home, const struct block_ref *block,
                                   uint8_t *out, struct error *err)
{
    struct storage *storage = run->options.storage;
    struct unpacking u = {run->options.key, block};
    u.content = out;
    char name[BLOCK_NAME_BYTES];
    enum status st = storage->ops->get(storage, block_name(home, block, name), &u.packed, err);
    if (st == ST_OK && !fiber_offload(run->options.worker, unpack, &u)) st = error_set(err, ST_STOPPED, "stopped");
    buf_deinit(&u.packed);
    if (st != ST_NOT_FOUND && (st != ST_OK || u.good)) return st;
    return error_set(err, st == ST_OK ? ST_CORRUPT : st, "the %s is damaged: %s/%s %s",
                     home == &shared_blocks ? "backup" : "archive", home->folder, name,
                     st == ST_NOT_FOUND ? "is missing" : "fails its checksum");
}

enum status repository_read_block_in(struct backup_run *run, const struct block_home *home,
                                     const struct block_ref *block, uint8_t *out, struct error *err)
{
    enum status st = read_and_unpack(run, home, block, out, err);
    if (st != ST_NOT_FOUND) return st;
    if (err != NULL) err->status = ST_CORRUPT;
    return ST_CORRUPT;
}

enum status repository_check_block(struct backup_run *run, const struct block_ref *block, struct error *err)
{
    struct buf content = {0};
    enum status st = read_and_unpack(run, &shared_blocks, block, buf_extend(&content, block->size), err);
    buf_deinit(&content);
    return st;
}

enum status repository_read_block(struct backup_run *run, const struct block_ref *block, uint8_t *out,
                                  struct error *err)
{
    return repository_read_block_in(run, &shared_blocks, block, out, err);
}

enum status repository_get_block(struct backup_run *run, const struct block_ref *block, struct buf *out,
                                 struct error *err)
{
    return repository_read_block(run, block, buf_extend(out, block->size), err);
}

/* ---- objects that are named by a time ---- */

const char *repository_after_time(const char *name)
{
    for (const char *pattern = "00000000T000000.000Z"; *pattern != 0; pattern++, name++)
        if (*pattern == '0' ? *name < '0' || *name > '9' : *name != *pattern) return NULL;
    return name;
}

static bool is_backup_name(const char *name)
{
    const char *rest = repository_after_time(name);
    return rest != NULL && *rest == 0;
}

static int compare_names(const void *a, const void *b) { return strcmp(a, b); }

enum status repository_list_times(struct backup_run *run, struct storage_name prefix,
                                  bool (*is_wanted)(const char *name), struct buf *out_names)
{
    struct storage *storage = run->options.storage;
    struct buf names = {0};
    enum status st = storage->ops->list(storage, prefix, &names, &run->err);
    struct bytes left = buf_view(&names);
    for (const char *name; (name = repository_next_name(&left)) != NULL;)
        if (is_wanted(name)) snprintf((char *)buf_extend(out_names, BACKUP_NAME_BYTES), BACKUP_NAME_BYTES, "%s", name);
    if (out_names->n != 0) qsort(out_names->p, out_names->n / BACKUP_NAME_BYTES, BACKUP_NAME_BYTES, compare_names);
    buf_deinit(&names);
    return st;
}

enum status repository_get_object(struct backup_run *run, struct storage_name name, struct buf *out)
{
    static const char *const refusals[] = {
        [UNSEAL_NEEDS_KEY] = "is encrypted: give its key with --key-file",
        [UNSEAL_WRONG_KEY] = "is encrypted with another key",
        [UNSEAL_NOT_ENCRYPTED] = "is not encrypted, or damaged, and a key was given"};
    struct storage *storage = run->options.storage;
    enum status st = storage->ops->get(storage, name, out, &run->err);
    if (st != ST_OK) return st;
    struct backup_key room;
    const struct backup_key *key = backup_key_choose(run->options.key, buf_view(out), &room);
    run->progress.has_used_other_key = run->progress.has_used_other_key || key != run->options.key;
    enum unsealed outcome = cipher_unseal(key, name.name, out);
    if (outcome == UNSEALED) return st;
    if (outcome == UNSEAL_DAMAGED) return error_set(&run->err, ST_CORRUPT, "it fails its authentication");
    return error_set(&run->err, ST_DENIED, "%s/%s/%s %s", storage->location, name.folder, name.name, refusals[outcome]);
}

enum status repository_publish(struct backup_run *run, const char *block_folder, struct storage_name name,
                               struct buf *content)
{
    struct storage *storage = run->options.storage;
    cipher_seal(run->options.key, name.name, content);
    enum status st = storage->ops->sync(storage, block_folder, &run->err);
    if (st == ST_OK) st = storage->ops->put(storage, name, buf_view(content), &run->err);
    if (st == ST_OK) st = storage->ops->sync(storage, name.folder, &run->err);
    run->progress.stored_bytes += content->n;
    buf_deinit(content);
    return st;
}

/* ---- manifests ---- */

enum status backup_list(struct backup_run *run, struct buf *out_names)
{
    return repository_list_times(run, (struct storage_name){MANIFESTS, ""}, is_backup_name, out_names);
}

static enum status read_manifest(struct backup_run *run, const char *name, struct backup_manifest *out)
{
    struct storage *storage = run->options.storage;
    struct buf encoded = {0};
    char own_name[BACKUP_NAME_BYTES];
    enum status st = ST_NOT_FOUND;
    if (is_backup_name(name)) st = repository_get_object(run, (struct storage_name){MANIFESTS, name}, &encoded);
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

/* Only one cluster may write to a storage, because its hold is what keeps two backups from removing each other's blocks. */
enum status repository_check_owner(struct backup_run *run, const struct inventory *found)
{
    if (memcmp(found->cluster_id, run->cluster.cluster_id, CLUSTER_ID_BYTES) == 0) return ST_OK;
    return error_set(&run->err, ST_EXISTS, "%s holds backups of another cluster: give each cluster a place of its own",
                     run->options.storage->location);
}

enum status repository_read_previous(struct backup_run *run, struct backup_manifest *out)
{
    struct buf names = {0};
    enum status st = backup_list(run, &names);
    for (size_t left = names.n; st == ST_OK && left != 0; left -= BACKUP_NAME_BYTES) {
        st = backup_open(run, (const char *)names.p + left - BACKUP_NAME_BYTES, out);
        if (st != ST_CORRUPT) break;
        run_note(run, "%s", run->err.text);
        st = ST_OK;
    }
    buf_deinit(&names);
    return st == ST_OK && out->inventory.moment != 0 ? repository_check_owner(run, &out->inventory) : st;
}

enum status repository_put_manifest(struct backup_run *run, const struct backup_manifest *manifest)
{
    struct buf encoded = {0};
    char name[BACKUP_NAME_BYTES];
    backup_name(manifest->inventory.moment, name);
    backup_manifest_encode(manifest, &encoded);
    return repository_publish(run, BLOCKS, (struct storage_name){MANIFESTS, name}, &encoded);
}
