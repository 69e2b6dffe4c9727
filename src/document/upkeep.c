/* upkeep.c - see upkeep.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The commit that drops a collection or an index writes the key `g` and the index's id (u64,
 * big-endian) to the table of documents, with an empty value. The key is deleted after the index's keys. An index that
 * is being loaded has such a key too, with the value 1, and a further zero byte once it is claimed. */
#include "document/upkeep.h"

#include "base/diag.h"
#include "data/bulk/erase.h"
#include "data/sweeper.h"
#include "document/collection_internal.h"
#include "document/lost_collections.h"
#include "document/record.h"

enum { DELETE_BATCH = 1000 };
#define DOCUMENTS_PERIOD_NS (5 * NS_PER_S)
#define REKEY_PERIOD_NS     (5 * NS_PER_S)
#define RECORDS_PERIOD_NS   (300 * NS_PER_S)

struct task {
    struct doc_context context;
    uint32_t table;
    bool has_more;
    struct bson descriptor;   /* of the collection */
    size_t limit;             /* of documents in a batch */
    struct bytes place, next; /* among the records, or the documents that are reviewed */
    struct rekey rekey;
    bool has_begun, may_rebuild;
    struct doc_list garbage;
};

static bool find_table(struct data *data, uint32_t *out_table)
{
    return data_internal_table_find(data, DOCUMENT_TABLE, out_table) == ST_OK;
}

static enum status transact(struct task *task, enum status (*body)(struct data_session *, void *, struct error *))
{
    struct error err;
    enum status st = txn_run(task->context.session, TXN_REPEATABLE_READ, body, task, &err);
    if (st != ST_OK && st != ST_STOPPED) diag(DIAG_DEBUG, "documents.upkeep_failed why=\"%s\"", err.text);
    return st;
}

static struct collection *open_collection(struct task *task)
{
    doc_clear_error(&task->context);
    return collection_open(&task->context, task->table, bson_text(bson_get(task->descriptor, "database")),
                           bson_text(bson_get(task->descriptor, "name")), true);
}

static struct bytes first_key(struct task *task, struct bson described_index)
{
    struct collection_index index = {.id = (uint64_t)(int64_t)bson_number(bson_get(described_index, "id"))};
    return stored_key(&task->context, &index, INDEX_ENTRIES, BYTES_LIT(""));
}

/* ---- TTL indexes ---- */

static enum status expire_documents(struct data_session *session, void *ctx, struct error *err)
{
    struct task *task = ctx;
    task->has_more = collection_expire(open_collection(task), task->limit);
    return doc_status(&task->context, err);
}

static bool run_document_batch(void *ctx, uint64_t now_ms)
{
    struct task *task = ctx;
    struct arena_mark mark = arena_mark(&task->context.arena);
    task->context.now_ms = now_ms;
    bool has_more = transact(task, expire_documents) == ST_OK && task->has_more;
    if (task->context.code == DOC_MEMORY_EXCEEDED && task->limit >= 8) {
        task->limit /= 8;
        has_more = true;
    }
    arena_release(&task->context.arena, mark);
    return has_more;
}

/* A batch serves all TTL indexes of a collection, so the first one decides whose task it is. */
static void sweep_documents(struct sweep *sweep, void *ctx)
{
    struct task task = {.context.session = sweep->session, .table = sweep->table};
    struct doc_list all = collection_list(&task.context, task.table, NULL);
    for (size_t i = 0; i < all.count; i++) {
        task.descriptor = all.entries[i].value;
        task.limit = DELETE_BATCH;
        for (struct bson_field index = bson_fields(bson_get(task.descriptor, "indexes")); bson_next(&index);) {
            if (doc_path_get(index.value, "definition.expireAfterSeconds").type == BSON_MISSING) continue;
            sweep_range(sweep, first_key(&task, index.value), run_document_batch, &task);
            break;
        }
    }
    arena_deinit(&task.context.arena);
}

/* ---- the records of sessions ---- */

static enum status expire_records(struct data_session *session, void *ctx, struct error *err)
{
    struct task *task = ctx;
    doc_clear_error(&task->context);
    task->next = task->place;
    task->has_more = record_expire_some(&task->context, task->table, &task->next);
    return doc_status(&task->context, err);
}

static bool run_record_batch(void *ctx, uint64_t now_ms)
{
    struct task *task = ctx;
    task->context.now_ms = now_ms;
    if (transact(task, expire_records) != ST_OK) return false;
    task->place = task->next;
    return task->has_more;
}

/* Records are in no order of time, so a pass goes on to the end of their range. */
static void sweep_records(struct sweep *sweep, void *ctx)
{
    struct task task = {.context.session = sweep->session, .table = sweep->table};
    while (sweep_range(sweep, BYTES_LIT("r"), run_record_batch, &task)) sweep->is_behind = false;
    arena_deinit(&task.context.arena);
}

/* ---- dropped collections and indexes ---- */

static bool erase_index(void *ctx, const struct data_row *record)
{
    struct task *task = ctx;
    struct error err;
    uint64_t index_id = get_be64(record->key.p + GARBAGE_PREFIX.n);
    enum status st = record->value.n != 0 ? collection_claim(&task->context, task->table, index_id, &err) : ST_OK;
    hlc_t retired = record->value.n != 0 ? NEVER_PUBLISHED : record->version;
    if (st == ST_OK) st = collection_erase(&task->context, task->table, index_id, retired, &err);
    return st == ST_OK || st == ST_NOT_READY || st == ST_BUSY;
}

static bool erase_indexes(void *ctx, uint64_t now_ms)
{
    struct task *task = ctx;
    stored_each(&task->context, task->table, (struct data_range){GARBAGE_PREFIX, BYTES_LIT("h")}, DATA_LATEST,
                erase_index, task);
    lost_collections_sweep(&task->context, task->table);
    return false;
}

static void sweep_garbage(struct sweep *sweep, void *ctx)
{
    struct task task = {.context.session = sweep->session, .table = sweep->table};
    sweep_range(sweep, GARBAGE_PREFIX, erase_indexes, &task);
    arena_deinit(&task.context.arena);
}

/* ---- exact keys for old indexes ---- */

static enum status begin_rekey(struct data_session *session, void *ctx, struct error *err)
{
    struct task *task = ctx;
    rekey_begin(open_collection(task), &task->rekey);
    return doc_status(&task->context, err);
}

static enum status review_documents(struct data_session *session, void *ctx, struct error *err)
{
    struct task *task = ctx;
    task->next = task->place;
    task->has_more = rekey_review_some(open_collection(task), &task->rekey, &task->next);
    return doc_status(&task->context, err);
}

static enum status finish_rekey(struct data_session *session, void *ctx, struct error *err)
{
    struct task *task = ctx;
    task->garbage = (struct doc_list){0};
    rekey_finish(open_collection(task), &task->rekey, task->may_rebuild, &task->garbage);
    return doc_status(&task->context, err);
}

/* A build holds up writers, so one that can never succeed is not tried again. */
static void finish_or_give_up(struct task *task)
{
    task->may_rebuild = true;
    enum status st = transact(task, finish_rekey);
    if (st == ST_OK) collection_purge(&task->context, task->table, task->garbage);
    if (st != ST_TOO_LARGE && st != ST_EXISTS && st != ST_INVALID) return;
    diag(DIAG_WARN, "documents.keys_stay_rounded collection=%s.%s why=%s",
         bson_text(bson_get(task->descriptor, "database")), bson_text(bson_get(task->descriptor, "name")),
         status_name(st));
    task->may_rebuild = false;
    transact(task, finish_rekey);
}

static bool run_rekey_step(void *ctx, uint64_t now_ms)
{
    struct task *task = ctx;
    if (!task->has_begun) {
        task->has_begun = true;
        return transact(task, begin_rekey) == ST_OK && task->rekey.count != 0;
    }
    struct arena_mark mark = arena_mark(&task->context.arena);
    if (transact(task, review_documents) != ST_OK) return false;
    if (!task->has_more) {
        finish_or_give_up(task);
        return false;
    }
    struct buf next = {0}; /* it outlives the step's memory */
    buf_put_bytes(&next, task->next);
    arena_release(&task->context.arena, mark);
    task->place = stored_key_join(&task->context, buf_view(&next), BYTES_LIT(""));
    buf_deinit(&next);
    return true;
}

static bool awaits_rekey(struct bson descriptor)
{
    for (struct bson_field index = bson_fields(bson_get(descriptor, "indexes")); bson_next(&index);)
        if (bson_number(bson_get(index.value, "keys")) <= KEYS_UNDER_REVIEW) return true;
    return false;
}

static void sweep_old_indexes(struct sweep *sweep, void *ctx)
{
    struct doc_context listing = {.session = sweep->session};
    struct doc_list all = collection_list(&listing, sweep->table, NULL);
    for (size_t i = 0; i < all.count; i++) {
        if (!awaits_rekey(all.entries[i].value)) continue;
        struct task task = {
            .context.session = sweep->session, .table = sweep->table, .descriptor = all.entries[i].value};
        struct bytes key = first_key(&task, bson_first(bson_get(task.descriptor, "indexes")).value);
        while (sweep_range(sweep, key, run_rekey_step, &task)) sweep->is_behind = false;
        arena_deinit(&task.context.arena);
    }
    arena_deinit(&listing.arena);
}

void document_upkeep_start(struct data *data)
{
    sweeper_start(data, (struct sweep_source){DOCUMENTS_PERIOD_NS, find_table, sweep_documents});
    sweeper_start(data, (struct sweep_source){DOCUMENTS_PERIOD_NS, find_table, sweep_garbage, .erases = true});
    sweeper_start(data, (struct sweep_source){REKEY_PERIOD_NS, find_table, sweep_old_indexes});
    sweeper_start(data, (struct sweep_source){RECORDS_PERIOD_NS, find_table, sweep_records});
}
