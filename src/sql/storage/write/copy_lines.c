/* copy_lines.c - finds the line of a COPY that a duplicate key came from.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An entry is a uint64_t: the key's hash, with the distance from the line of the entry before it in the bits of STEP_MAX. */
#include "sql/storage/write/copy_lines.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/mem.h"
#include "sql/storage/storage.h"

enum { STEP_MAX = 0xffff, LIST_BYTES_MAX = 8 << 20, FAILED_KEY_BYTES = 200 /* see txn_failed_key */ };

static uint64_t hash_of(struct bytes key) { return hash64(key, 0) & ~(uint64_t)STEP_MAX; }

struct copy_lines *copy_lines_begin(struct sql_txn *txn, const char *table)
{
    ASSERT(txn->storage->copy_lines == NULL);
    struct copy_lines *lines = txn->storage->copy_lines = mem_zalloc(sizeof *lines);
    snprintf(lines->table, sizeof lines->table, "%s", table);
    lines->budget = sql_txn_budget(txn);
    return lines;
}

void copy_lines_end(struct sql_txn *txn)
{
    struct copy_lines *lines = txn->storage->copy_lines;
    if (lines == NULL) return;
    query_budget_add(lines->budget, MEMORY_SPILLABLE, -lines->entries.cap);
    buf_deinit(&lines->entries);
    mem_free(lines);
    txn->storage->copy_lines = NULL;
}

void copy_lines_note(struct sql_txn *txn, struct bytes key)
{
    struct copy_lines *lines = txn->storage->copy_lines;
    if (lines->line == 0 || txn->storage->suspended > 0) return;
    uint64_t step = lines->line - lines->listed_line;
    lines->is_incomplete |= step > STEP_MAX ||
                            lines->entries.n >= MIN((size_t)LIST_BYTES_MAX, txn->settings->query.memory_bytes_max / 16);
    if (lines->is_incomplete) return;
    size_t before = lines->entries.cap;
    buf_put(&lines->entries, &(uint64_t){hash_of(key) | step}, sizeof step);
    if (lines->entries.cap != before) query_budget_add(lines->budget, MEMORY_SPILLABLE, lines->entries.cap - before);
    lines->listed_line = lines->line;
    txn->storage->checks_now |= key.n > FAILED_KEY_BYTES;
}

/* The second line with the key is a duplicate in any case. If there is only one, the table had the key before. */
void copy_lines_blame(struct sql_txn *txn, struct bytes key, struct sql_error *err)
{
    struct copy_lines *lines = txn->storage->copy_lines;
    if (lines == NULL || txn->storage->suspended > 0) return;
    const uint64_t *entries = BUF_ITEMS(lines->entries, uint64_t);
    uint64_t hash = hash_of(key), line = 0, blamed = 0, matches = 0;
    for (size_t i = 0; matches < 2 && i < BUF_COUNT(lines->entries, uint64_t); i++) {
        line += entries[i] & STEP_MAX;
        if ((entries[i] ^ hash) > STEP_MAX) continue;
        blamed = line;
        matches++;
    }
    if (matches > lines->is_incomplete) sql_error_context(err, "COPY %s, line %" PRIu64, lines->table, blamed);
    else sql_error_context(err, "COPY %s", lines->table);
    lines->has_blamed = true;
}
