/* unchanged.c - tells whether keys have changed since they were read.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A read's receipt has the time of the last entry that it saw. Whatever changes the key later is stamped above that, and leaves its
 * timestamp as the key's version, or in the bound on deletions that a leader gives for an absent key. */
#include "data/unchanged.h"

#include "base/mem.h"
#include "data/data_internal.h"

#define KEYS_MAX    4096u             /* of the questions that share requests */
#define PATIENCE_NS (250 * NS_PER_MS) /* for a key that is being committed */

struct unchanged_batch {
    struct data *data;
    uint32_t table;
    struct buf questions; /* struct unchanged_question * */
    struct buf keys;      /* struct fetched; the index counts through the keys of all questions */
};

static void run_batch(void *batch)
{
    struct unchanged_batch *b = batch;
    if (b->data->unchanged == b) b->data->unchanged = NULL;
    struct data_session *s = data_session_open(b->data, PRINCIPAL_NODE);
    struct table_ref table;
    struct error ignored = {0}; /* the keys that it concerns count as changed */
    struct buf results = {0};
    struct fetch f = {.table = &table,
                      .keys = BUF_ITEMS(b->keys, struct fetched),
                      .count = BUF_COUNT(b->keys, struct fetched),
                      .flags = TXN_FLAG_KEYS_ONLY,
                      .results = &results};
    data_set_lock_timeout(s, PATIENCE_NS);
    txn_begin_implicit(s);
    if (session_table(s, b->table, TABLE_READ, &table, &ignored) == ST_OK) (void)!fetch_run(s, &f, &ignored);
    txn_abort(s);
    data_session_close(s);
    hlc_t *versions = mem_alloc(f.count * sizeof *versions), *next = versions;
    for (const struct fetched *key = f.keys; key < f.keys + f.count; key++)
        versions[key->index] = key->done ? key->value.version : UINT64_MAX;
    for (size_t i = 0; i < BUF_COUNT(b->questions, struct unchanged_question *); i++) {
        struct unchanged_question *question = BUF_ITEMS(b->questions, struct unchanged_question *)[i];
        size_t unchanged = 0;
        while (unchanged < question->count && next[unchanged] <= question->keys[unchanged].since) unchanged++;
        next += question->count;
        question->done(question, unchanged);
    }
    mem_free(versions);
    results_clear(&results);
    buf_deinit(&b->questions);
    buf_deinit(&b->keys);
    mem_free(b);
}

void data_ask_unchanged(struct data *d, struct unchanged_question *question)
{
    struct unchanged_batch *b = d->unchanged;
    ASSERT(question->count > 0);
    if (b == NULL || b->table != question->table || BUF_COUNT(b->keys, struct fetched) + question->count > KEYS_MAX) {
        b = d->unchanged = mem_alloc(sizeof *b);
        *b = (struct unchanged_batch){.data = d, .table = question->table};
        data_spawn(d, run_batch, b);
    }
    buf_put(&b->questions, &question, sizeof(struct unchanged_question *));
    for (size_t i = 0; i < question->count; i++) {
        struct fetched key = {.key = question->keys[i].key, .index = BUF_COUNT(b->keys, struct fetched)};
        buf_put(&b->keys, &key, sizeof key);
    }
}
