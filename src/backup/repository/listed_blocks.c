/* listed_blocks.c - the blocks that a backup has found in a listing, and a node's share of them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/repository/listed_blocks.h"

#include <stdlib.h>

#include "backup/backup_internal.h"
#include "base/hex.h"

enum {
    DIGITS = 16, /* one listing for each first digit of a name, because the pages of a listing come one after another */
    LISTINGS_AT_ONCE = 4,
    FORECAST_BLOCKS = 1024, /* several times as many as a task copies on average */
};

static int compare_hashes(const void *a, const void *b) { return memcmp(a, b, BLOCK_HASH_BYTES); }

static void sort_hashes(struct buf *hashes)
{
    if (hashes->n != 0) qsort(hashes->p, hashes->n / BLOCK_HASH_BYTES, BLOCK_HASH_BYTES, compare_hashes);
}

/* ---- the listing ---- */

struct listing_by_digits {
    struct backup_run *run;
    struct buf hashes[DIGITS]; /* each sorted */
    size_t count;
};

static enum status list_digit(void *ctx, size_t digit, struct error *err)
{
    struct listing_by_digits *listing = ctx;
    struct storage *storage = listing->run->options.storage;
    size_t count_max = listing->run->options.limits.prune_blocks;
    char prefix[2] = {"0123456789abcdef"[digit]};
    uint8_t hash[BLOCK_HASH_BYTES];
    struct buf names = {0};
    if (listing->count == count_max) return ST_OK;
    enum status st = storage->ops->list(storage, (struct storage_name){BLOCKS, prefix}, &names, err);
    struct bytes left = buf_view(&names);
    for (const char *name; listing->count < count_max && (name = repository_next_name(&left)) != NULL;) {
        if (!hex_parse(bytes_str(name), hash, sizeof hash) || hash[0] >> 4 != digit) continue;
        buf_put(&listing->hashes[digit], hash, sizeof hash);
        listing->count++;
    }
    sort_hashes(&listing->hashes[digit]);
    buf_deinit(&names);
    return st;
}

void listed_blocks_read(struct backup_run *run)
{
    struct listing_by_digits listing = {run};
    struct error err = {0};
    ASSERT(run->listed_blocks.n == 0);
    if (run_steps(run, (struct steps){DIGITS, LISTINGS_AT_ONCE, list_digit, &listing}, &err) != ST_OK)
        run_note(run, "the blocks can't be listed, so each is asked for: %s", err.text);
    for (size_t i = 0; i < DIGITS; i++) {
        buf_put_bytes(&run->listed_blocks, buf_view(&listing.hashes[i]));
        buf_deinit(&listing.hashes[i]);
    }
}

bool listed_blocks_take(struct backup_run *run, struct bytes forecast)
{
    if (forecast.n % BLOCK_HASH_BYTES != 0 || forecast.n / BLOCK_HASH_BYTES > FORECAST_BLOCKS) return false;
    buf_put_bytes(&run->listed_blocks, forecast);
    sort_hashes(&run->listed_blocks);
    return true;
}

bool listed_blocks_have(const struct backup_run *run, const struct block_ref *block)
{
    const struct buf *hashes = &run->listed_blocks;
    return hashes->n != 0 &&
           bsearch(block->hash, hashes->p, hashes->n / BLOCK_HASH_BYTES, BLOCK_HASH_BYTES, compare_hashes) != NULL;
}

/* ---- forecasts ---- */

void forecast_put(struct forecast *f, struct buf *out)
{
    struct block_ref block;
    struct error ignored = {0};
    while (f->previous.range != NULL && block_list_has_more(&f->previous) &&
           f->hashes.n / BLOCK_HASH_BYTES < FORECAST_BLOCKS) {
        if (block_list_next_ref(&f->previous, &block, &ignored) != ST_OK) {
            block_list_cursor_deinit(&f->previous);
            f->previous.range = NULL;
        } else if (listed_blocks_have(f->previous.run, &block)) {
            buf_put(&f->hashes, block.hash, sizeof block.hash);
        }
    }
    if (f->hashes.n != 0) buf_put_lp(out, buf_view(&f->hashes));
}

/* It goes on after the last block that was foreseen. New blocks may have replaced as many old ones, or lie before them. So the forecast
 * waits until half as many new blocks as it holds have come in a row, and then moves on by one for each. */
void forecast_advance(struct forecast *f, struct bytes table_blocks)
{
    size_t passed = 0;
    for (struct reader in = reader_of(table_blocks); reader_left(&in) != 0 && !in.failed;) {
        struct block_ref block = table_block_get(&in).block;
        size_t at = passed;
        while (at < f->hashes.n && compare_hashes(f->hashes.p + at, block.hash) != 0) at += BLOCK_HASH_BYTES;
        if (at < f->hashes.n) {
            passed = at + BLOCK_HASH_BYTES;
            f->unforeseen = 0;
        } else if (++f->unforeseen > FORECAST_BLOCKS / 2 && passed < f->hashes.n) {
            passed += BLOCK_HASH_BYTES;
        }
    }
    if (passed != 0) buf_consume(&f->hashes, passed);
}

void forecast_deinit(struct forecast *f)
{
    if (f->previous.range != NULL) block_list_cursor_deinit(&f->previous);
    buf_deinit(&f->hashes);
}
