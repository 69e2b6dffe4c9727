/* collection_copy.c - copies a collection with its indexes, each under a new id.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/collection_copy.h"

#include "data/bulk/bulk.h"
#include "document/collection_internal.h"
#include "document/user_dumps.h"

enum { INDEX_PREFIX_BYTES = STORED_PREFIX_BYTES - 1 }; /* up to the id's end */

struct index_copy {
    struct doc_context *context;
    uint32_t table;
    struct data_bulk *bulk; /* NULL: the transaction writes the keys */
    struct buf key;         /* begins with the new index's prefix */
};

static bool copy_key(void *ctx, const struct data_row *row)
{
    struct index_copy *copy = ctx;
    struct error err;
    copy->key.n = INDEX_PREFIX_BYTES;
    buf_put(&copy->key, row->key.p + INDEX_PREFIX_BYTES, row->key.n - INDEX_PREFIX_BYTES);
    struct bytes key = buf_view(&copy->key);
    enum status st = copy->bulk != NULL ? data_bulk_add(copy->bulk, key, row->value, &err)
                                        : data_put(copy->context->session, copy->table, key, row->value, &err);
    return doc_check_status(copy->context, st, &err);
}

static void copy_index(struct collection *then, struct collection *target, size_t position, bool loads)
{
    struct doc_context *context = target->context;
    struct collection_index *index = &target->indexes[position];
    struct error err;
    *index = then->indexes[position];
    index->id = collection_new_index_id(context);
    struct data_bulk_options options = {.table = target->table,
                                        .memory_bytes = 4 * txn_memory_bytes(context->session),
                                        .start = stored_key(context, index, INDEX_ENTRIES, BYTES_LIT("")),
                                        .witness.table = target->table};
    if (loads) collection_reserve(target, index->id, &options.witness.key, &options.witness.version);
    if (!doc_ok(context)) return;
    struct index_copy copy = {context, target->table, loads ? data_bulk_open(context->session, &options) : NULL};
    buf_put(&copy.key, options.start.p, INDEX_PREFIX_BYTES);
    if (stored_each(then->context, then->table, index_range(context, &then->indexes[position]), DATA_BACKGROUND,
                    copy_key, &copy) &&
        loads)
        doc_check_status(context, data_bulk_finish(copy.bulk, &err), &err);
    if (loads) data_bulk_close(copy.bulk);
    buf_deinit(&copy.key);
}

void collection_copy(struct collection *source, struct collection *target, bool tells_streams)
{
    ASSERT(!target->exists);
    if (!user_dump_check_writer(target)) return;
    for (size_t i = 0; i < source->index_count && doc_ok(target->context) && doc_ok(source->context); i++)
        copy_index(source, target, i, i != 0 || !tells_streams);
    if (!doc_ok(source->context)) return;
    target->index_count = source->index_count;
    target->options = source->options;
    target->exists = true;
    collection_save(target);
}

void collections_live_ranges(struct doc_context *context, uint32_t table, struct buf *out)
{
    struct data_range range = {BYTES_LIT("c"), BYTES_LIT("d")};
    struct doc_list all = collection_list(context, table, NULL);
    buf_put(out, &range, sizeof range);
    for (size_t i = 0; i < all.count && doc_poll(context); i++)
        for (struct bson_field field = bson_fields(bson_get(all.entries[i].value, "indexes")); bson_next(&field);) {
            struct collection_index index = {.id = (uint64_t)(int64_t)bson_number(bson_get(field.value, "id"))};
            range = index_range(context, &index);
            buf_put(out, &range, sizeof range);
        }
}
