/* archive_chunks.c - stores the chunks of files in the archive, as far as possible while the files are still being uploaded.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The second in which a file is committed can't be claimed before all its chunks are stored, and neither can any later second. An upload
 * commits the rows of its chunks in batches, long before the file. So the archiver stores each chunk in the background once it sees its
 * row, and remembers the block. The commit then waits only for the last batch.
 *
 * This is only a cache: chunks never change, and one that is not in it is read when a second needs it. The block of an upload that is given
 * up is named by no change, and goes with its segment.
 *
 * A reader looks for a chunk among the blocks of the segment that has the file's commit. If another segment has begun since the chunk
 * was stored, the store copies the block. Where it can't, the chunk is read again. */
#include "backup/archive/archive_internal.h"
#include "base/mem.h"
#include "base/mutation.h"

enum {
    EARLY_FIBERS_MAX = 12,
    CHUNKS_IN_MEMORY =
        16,            /* of the largest size; so the background leaves room for the files that a second waits for */
    KNOWN_MAX = 65536, /* 256 GiB of uploads, in about 10 MiB */
};

enum chunk_state { CHUNK_QUEUED, CHUNK_STORING, CHUNK_STORED };

struct known_chunk {
    struct link link; /* in `queued` or `stored`, by its state */
    uint8_t key[CHUNK_KEY_BYTES];
    enum chunk_state state;
    struct block_ref block;
    hlc_t segment_from;   /* whose blocks it is among */
    struct fiber *waiter; /* for the end of CHUNK_STORING */
};

void chunk_archive_init(struct chunk_archive *c, struct backup_run *run)
{
    *c = (struct chunk_archive){run, .memory = {(uint64_t)CHUNKS_IN_MEMORY * CHUNK_BYTES_MAX}};
    list_init(&c->queued);
    list_init(&c->stored);
}

static void forget(struct chunk_archive *c, struct known_chunk *chunk)
{
    if (link_linked(&chunk->link)) link_remove(&chunk->link);
    bytes_map_remove(&c->known, bytes_of(chunk->key, sizeof chunk->key));
    mem_free(chunk);
}

static void forget_all(struct chunk_archive *c, struct list *chunks)
{
    for (struct link *k; (k = list_pop_front(chunks)) != NULL;) forget(c, CONTAINER_OF(k, struct known_chunk, link));
}

void chunk_archive_deinit(struct chunk_archive *c)
{
    forget_all(c, &c->queued);
    c->closer = fiber_current();
    while (c->fibers != 0) fiber_suspend();
    forget_all(c, &c->stored);
    bytes_map_deinit(&c->known);
}

static enum status read_and_store(struct chunk_archive *c, struct chunk_id id, uint32_t size, hlc_t segment_from,
                                  struct block_ref *out, struct error *err)
{
    struct block_home home = segment_home(segment_from);
    struct buf body = {0}, content = {0};
    quota_take(&c->memory, size);
    buf_put(&body, &id.blob, sizeof id.blob);
    buf_put_varint(&body, id.index);
    enum status st = run_call(c->run, "read-chunk", &body, &content, err);
    if (st == ST_OK) st = repository_put_block_in(c->run, &home, buf_view(&content), out, err);
    size_t bytes = st == ST_OK ? content.n : 0;
    buf_deinit(&content);
    quota_give(&c->memory, size);
    run_count_bytes(c->run, bytes);
    return st;
}

/* ---- before the commit ---- */

/* A failure is of no account here. The chunk may have been freed, and otherwise the second that needs it tries again. */
static void store_early(struct chunk_archive *c, struct known_chunk *chunk)
{
    struct chunk_id id;
    struct error ignored = {0};
    bool is_chunk = chunk_key_decode(bytes_of(chunk->key, sizeof chunk->key), &id);
    ASSERT(is_chunk && chunk->state == CHUNK_QUEUED);
    chunk->state = CHUNK_STORING;
    chunk->segment_from = c->segment_from;
    enum status st = read_and_store(c, id, CHUNK_BYTES_MAX, chunk->segment_from, &chunk->block, &ignored);
    if (chunk->waiter != NULL) fiber_wake(chunk->waiter);
    chunk->waiter = NULL;
    chunk->state = CHUNK_STORED;
    if (st == ST_OK) list_push_back(&c->stored, &chunk->link);
    else forget(c, chunk);
}

static void store_queued(void *ctx)
{
    struct chunk_archive *c = ctx;
    for (struct link *k; (k = list_pop_front(&c->queued)) != NULL;)
        store_early(c, CONTAINER_OF(k, struct known_chunk, link));
    c->fibers--;
    if (c->closer != NULL) fiber_wake(c->closer);
}

void chunk_archive_foresee(struct chunk_archive *c, struct bytes key)
{
    struct chunk_id id;
    if (!chunk_key_decode(key, &id) || bytes_map_get(&c->known, key) != NULL) return;
    if (c->known.count == KNOWN_MAX && list_empty(&c->stored)) return;
    if (c->known.count == KNOWN_MAX) forget(c, CONTAINER_OF(list_first(&c->stored), struct known_chunk, link));
    struct known_chunk *chunk = mem_zalloc(sizeof *chunk);
    chunk_key(id, chunk->key);
    bytes_map_add(&c->known, bytes_of(chunk->key, sizeof chunk->key), chunk);
    list_push_back(&c->queued, &chunk->link);
    if (c->fibers == EARLY_FIBERS_MAX) return;
    c->fibers++;
    fiber_start(c->run->options.fibers, store_queued, c);
}

/* ---- at the commit ---- */

/* NULL: it is not stored, and will not be in the background. */
static struct known_chunk *await_chunk(struct chunk_archive *c, struct chunk_id id)
{
    uint8_t key[CHUNK_KEY_BYTES];
    struct known_chunk *chunk;
    chunk_key(id, key);
    while ((chunk = bytes_map_get(&c->known, bytes_of(key, sizeof key))) != NULL && chunk->state == CHUNK_STORING) {
        ASSERT(chunk->waiter == NULL || chunk->waiter == fiber_current()); /* one fiber has each chunk of a second */
        chunk->waiter = fiber_current();
        fiber_suspend();
    }
    if (chunk == NULL || chunk->state == CHUNK_STORED) return chunk;
    forget(c, chunk);
    return NULL;
}

enum status chunk_archive_store(struct chunk_archive *c, struct chunk_id id, uint32_t size, struct block_ref *out,
                                struct error *err)
{
    struct known_chunk *chunk = await_chunk(c, id);
    if (chunk != NULL) {
        struct block_home then = segment_home(chunk->segment_from), now = segment_home(c->segment_from);
        bool is_here = chunk->segment_from == c->segment_from || MUTATION("archive_leaves_chunk_behind");
        *out = chunk->block;
        link_remove(&chunk->link); /* it is the first to make room, but its row may be listed once more */
        list_push_front(&c->stored, &chunk->link);
        if (is_here || repository_copy_block(c->run, &then, &now, out)) return ST_OK;
    }
    return read_and_store(c, id, size, c->segment_from, out, err);
}
