/* collection_check.c - compares the indexes of a collection with its documents.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hex.h"
#include "document/collection_internal.h"
#include "document/index/index_marks.h"
#include "scalar/value/scalar.h"

enum { BATCH_DOCUMENTS = 128, BATCH_BYTES = 1 << 20, LOOKUP_BATCH_KEYS = 1024, EXAMPLE_BYTES_MAX = 200 };

struct check {
    struct collection *collection;
    struct findings *findings;
    struct index_audit entries[COLLECTION_INDEXES_MAX], marks[COLLECTION_INDEXES_MAX];
    struct arena_mark batch_start;
    struct doc_list batch; /* documents, with the keys that they are stored under */
    size_t batch_bytes;
};

static void give_example(struct check *check, struct check_finding *finding, struct bson document)
{
    if (finding == NULL || finding->example != NULL) return;
    struct bson id = bson_get(document, "_id");
    struct buf text = {0};
    buf_put_text(&text, "_id = ");
    if (id.type == BSON_STRING) buf_printf(&text, "\"%s\"", bson_text(id));
    else if (bson_is_number(id)) buf_printf(&text, "%.19Lg", bson_number(id));
    else if (id.type != BSON_OBJECT_ID) buf_printf(&text, "a value of type %s", bson_type_name(id.type));
    else hex_encode(id.data, &text);
    finding->example = arena_string(check->findings->arena, utf8_clip(buf_view(&text), EXAMPLE_BYTES_MAX));
    buf_deinit(&text);
}

/* A document that the index can't hold is a finding; any other error stays. */
static struct entry_list entries_of(struct check *check, size_t position, struct bson document, struct bytes id_key,
                                    bool reports)
{
    struct doc_context *context = check->collection->context;
    if (!doc_ok(context)) return (struct entry_list){0};
    struct entry_list entries = collection_entries(context, &check->collection->indexes[position], document, id_key);
    if (doc_ok(context)) return entries;
    if (context->status != ST_OK || context->code == DOC_MEMORY_EXCEEDED) return (struct entry_list){0};
    doc_clear_error(context);
    if (reports)
        give_example(check,
                     findings_note(check->findings, check->entries[position].name, true, PROBLEM_NOT_COMPUTABLE, 1),
                     document);
    return (struct entry_list){0};
}

/* The values are copied. */
static struct data_value *read_keys(struct check *check, const struct bytes *keys, size_t count)
{
    struct doc_context *context = check->collection->context;
    struct data_value *found = ARENA_ARRAY(&context->arena, struct data_value, count);
    struct error err;
    if (doc_ok(context))
        doc_check_status(
            context, data_get(context->session, check->collection->table, keys, count, DATA_NO_LOCK, 0, found, &err),
            &err);
    for (size_t i = 0; i < count && doc_ok(context); i++)
        if (found[i].found) found[i].value = stored_key_join(context, found[i].value, BYTES_LIT(""));
    return found;
}

/* Whether the document that a stored entry names should have that key. */
static enum stored_entry judge_other_owner(struct check *check, size_t position, struct bytes key, struct bytes owner)
{
    struct doc_context *context = check->collection->context;
    struct bytes document_key = stored_key(context, check->collection->indexes, INDEX_ENTRIES, owner);
    const struct data_value *other = read_keys(check, &document_key, 1);
    if (!doc_ok(context) || !other->found) return STORED_FOR_OTHER;
    struct entry_list entries = entries_of(check, position, (struct bson){BSON_DOCUMENT, other->value}, owner, false);
    for (size_t i = 0; i < entries.count; i++)
        if (bytes_equal(entries.items[i].key, key)) return STORED_FOR_DUPLICATE;
    return STORED_FOR_OTHER;
}

/* Each entry's source is its document. */
static void look_up(struct check *check, size_t position, struct index_audit *audit, struct entry_list wanted)
{
    struct doc_context *context = check->collection->context;
    for (size_t done = 0; done < wanted.count && doc_poll(context); done += LOOKUP_BATCH_KEYS) {
        const struct index_entry *entries = wanted.items + done;
        size_t count = MIN(wanted.count - done, (size_t)LOOKUP_BATCH_KEYS);
        struct bytes *keys = ARENA_ARRAY(&context->arena, struct bytes, count);
        for (size_t i = 0; i < count; i++) keys[i] = entries[i].key;
        const struct data_value *found = read_keys(check, keys, count);
        for (size_t i = 0; i < count && doc_ok(context); i++) {
            enum stored_entry stored = STORED_ABSENT;
            if (found[i].found && bytes_equal(found[i].value, entries[i].owner)) stored = STORED_RIGHT;
            else if (found[i].found) stored = judge_other_owner(check, position, keys[i], found[i].value);
            give_example(check, index_audit_entry(audit, &entries[i], stored), *(const struct bson *)entries[i].source);
        }
    }
}

static void check_batch_in(struct check *check, size_t position)
{
    struct doc_context *context = check->collection->context;
    const struct collection_index *index = &check->collection->indexes[position];
    struct arena_mark start = arena_mark(&context->arena);
    struct entry_list wanted = {0}, marks = {0};
    for (size_t d = 0; d < check->batch.count && doc_poll(context); d++) {
        const struct doc_entry *document = &check->batch.entries[d];
        struct entry_list own = entries_of(check, position, document->value, document->key, true);
        for (size_t i = 0; i < own.count; i++) {
            own.items[i].source = &document->value;
            entry_list_add(&context->arena, &wanted, own.items[i]);
        }
        struct bytes mark = index_mark(context, index, document->value, own.count, document->key);
        if (mark.n != 0)
            entry_list_add(&context->arena, &marks,
                           (struct index_entry){mark, document->key, .source = &document->value});
        if (wanted.count < LOOKUP_BATCH_KEYS && d + 1 < check->batch.count) continue;
        look_up(check, position, &check->entries[position], wanted);
        look_up(check, position, &check->marks[position], marks);
        wanted = marks = (struct entry_list){0};
        if (doc_ok(context)) arena_release(&context->arena, start);
    }
}

static void check_batch(struct check *check)
{
    struct doc_context *context = check->collection->context;
    for (size_t i = 1; i < check->collection->index_count; i++)
        if (!index_is_outdated(&check->collection->indexes[i])) check_batch_in(check, i);
    if (doc_ok(context)) arena_release(&context->arena, check->batch_start);
    check->batch = (struct doc_list){0};
    check->batch_bytes = 0;
}

static bool visit_document(void *ctx, const struct data_row *row)
{
    struct check *check = ctx;
    struct doc_context *context = check->collection->context;
    struct bson document = doc_copy(context, (struct bson){BSON_DOCUMENT, row->value});
    struct bytes id_key = stored_key_join(
        context, bytes_of(row->key.p + STORED_PREFIX_BYTES, row->key.n - STORED_PREFIX_BYTES), BYTES_LIT(""));
    if (!bytes_equal(id_key, index_key(context, check->collection->indexes, bson_get(document, "_id"))))
        give_example(check, findings_note(check->findings, "_id_", false, PROBLEM_WRONG_KEYS, 1), document);
    doc_list_add(context, &check->batch, document)->key = id_key;
    check->batch_bytes += row->value.n;
    if (check->batch.count == BATCH_DOCUMENTS || check->batch_bytes >= BATCH_BYTES) check_batch(check);
    return true;
}

static bool count_key(void *count, const struct data_row *row)
{
    ++*(uint64_t *)count;
    return true;
}

static void count_keys(struct check *check, size_t position, enum index_space space, struct index_audit *audit)
{
    struct doc_context *context = check->collection->context;
    struct bytes prefix = stored_key(context, &check->collection->indexes[position], space, BYTES_LIT(""));
    uint64_t count = 0;
    if (stored_each(context, check->collection->table, stored_range(context, prefix), DATA_KEYS_ONLY, count_key,
                    &count))
        index_audit_count(audit, count);
    index_audit_end(audit);
}

void collection_check(struct collection *collection, struct findings *out)
{
    struct doc_context *context = collection->context;
    ASSERT(out->arena != &context->arena);
    if (!collection->exists) return;
    struct check *check = ARENA_NEW(&context->arena, struct check);
    *check = (struct check){collection, out};
    for (size_t i = 1; i < collection->index_count; i++)
        check->entries[i] = check->marks[i] = (struct index_audit){
            out, bson_text(bson_get(collection->indexes[i].definition, "name"))};
    struct data_range documents = stored_range(context,
                                               stored_key(context, collection->indexes, INDEX_ENTRIES, BYTES_LIT("")));
    check->batch_start = arena_mark(&context->arena);
    if (stored_each(context, collection->table, documents, 0, visit_document, check)) check_batch(check);
    for (size_t i = 1; i < collection->index_count; i++) {
        if (index_is_outdated(&collection->indexes[i])) {
            findings_note(out, check->entries[i].name, true, PROBLEM_OTHER_ICU, 0);
            continue;
        }
        count_keys(check, i, INDEX_ENTRIES, &check->entries[i]);
        count_keys(check, i, INDEX_MULTIKEY_MARKS, &check->marks[i]);
    }
}

struct measuring {
    struct range_size size;
    uint64_t bytes_max;
};

static bool measure_entry(void *ctx, const struct data_row *row)
{
    struct measuring *measuring = ctx;
    measuring->size.count++;
    measuring->size.key_bytes += row->key.n;
    measuring->size.value_bytes += row->value.n;
    return measuring->size.key_bytes + measuring->size.value_bytes <= measuring->bytes_max;
}

struct range_size collection_measure(struct collection *collection, size_t position, uint64_t bytes_max)
{
    struct doc_context *context = collection->context;
    struct measuring measuring = {.bytes_max = bytes_max};
    struct bytes prefix = stored_key(context, &collection->indexes[position], INDEX_ENTRIES, BYTES_LIT(""));
    if (collection->exists)
        stored_each(context, collection->table, stored_range(context, prefix), 0, measure_entry, &measuring);
    return measuring.size;
}

struct range_size collection_estimate(struct collection *collection, size_t position)
{
    struct doc_context *context = collection->context;
    const struct collection_index *index = &collection->indexes[position];
    struct data_range all = stored_range(context, stored_key(context, index, INDEX_ENTRIES, BYTES_LIT("")));
    struct range_size size = {0};
    struct error err;
    if (collection->exists && doc_ok(context))
        doc_check_status(context, range_estimate(context->session, collection->table, all, index->id, &size, &err),
                         &err);
    return size;
}
