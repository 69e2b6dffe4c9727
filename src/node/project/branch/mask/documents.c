/* documents.c - empties every collection, and writes the listed fields of the listed ones back.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An emptied collection has new ids for all its indexes. Nothing collects the old ones in a scratch project, so they are read from there. */
#include "document/collection.h"
#include "document/value/json.h"
#include "node/project/branch/mask/mask_internal.h"

enum { BATCH_DOCUMENTS = 500, BATCH_BYTES = 4 << 20 };

struct refill {
    struct masking *masking;
    const struct mask_entry *entry; /* NULL: it stays empty */
    struct mask_object object;
    uint32_t table;
    struct doc_context writer; /* its arena has the batch */
    struct doc_list batch;
    struct bytes id; /* of the document that is being masked, as text */
    struct buf path; /* of the value that is being masked */
    bool has_failed; /* the error is in masking->err */
};

static bool check_documents(struct masking *m, const struct doc_context *context)
{
    return doc_ok(context) || sql_fail(&m->err, "22000", "%s", context->message);
}

/* ---- one document ---- */

static struct bytes text_of(struct refill *refill, struct bson value)
{
    struct masking *m = refill->masking;
    struct sql_context context = sql_txn_local_context(sql_session_txn(m->build->session), &refill->writer.arena,
                                                       &m->err);
    struct value text = value_null();
    refill->has_failed = refill->has_failed || !document_to_text(&context, value, &text);
    return text.null ? (struct bytes){0} : text.n != 0 ? value_view(text) : BYTES_LIT("");
}

static struct bson replacement(struct refill *refill, const struct mask_rule *rule, struct bson value)
{
    struct bytes arguments[] = {text_of(refill, value), refill->id};
    struct mask_result result = {&refill->writer.arena, .keeps_jsonb = true};
    refill->has_failed = refill->has_failed ||
                         !mask_evaluate(refill->masking, rule, arguments, ARRAY_COUNT(arguments), &result);
    if (refill->has_failed || result.value.null) return BSON_NONE;
    return bson_first(document_from_jsonb(&refill->writer, value_view(result.value))).value;
}

static bool has_rule_below(const struct mask_entry *entry, struct bytes path)
{
    for (const struct mask_rule *rule = entry->rules; rule < entry->rules + entry->rule_count; rule++)
        if (rule->verb != MASK_DROP && strlen(rule->name) > path.n && memcmp(rule->name, path.p, path.n) == 0 &&
            rule->name[path.n] == '.')
            return true;
    return false;
}

static struct bson mask_field(struct refill *refill, struct bson value);

/* As in a query, a path leads through arrays. BSON_DEPTH_MAX bounds the recursion. */
static struct bson mask_container(struct refill *refill, struct bson container)
{
    if (!bson_is_container(container)) return BSON_NONE;
    struct doc_builder masked = doc_begin(&refill->writer, container.type);
    size_t length = refill->path.n;
    for (struct bson_field field = bson_fields(container); bson_next(&field) && !refill->has_failed; fiber_yield()) {
        if (container.type == BSON_DOCUMENT) buf_printf(&refill->path, "%s%s", length != 0 ? "." : "", field.name);
        doc_put(&masked, field.name,
                (container.type == BSON_DOCUMENT ? mask_field : mask_container)(refill, field.value));
        refill->path.n = length;
    }
    return doc_end(&masked);
}

static struct bson mask_field(struct refill *refill, struct bson value)
{
    if (refill->path.n == 0) return BSON_NONE;
    const struct mask_rule *rule = mask_rule_named(refill->entry, buf_view(&refill->path));
    if (rule == NULL)
        return has_rule_below(refill->entry, buf_view(&refill->path)) ? mask_container(refill, value) : BSON_NONE;
    return rule->verb == MASK_KEEP ? value : rule->verb == MASK_REPLACE ? replacement(refill, rule, value) : BSON_NONE;
}

/* ---- one collection ---- */

static struct collection *open_to_write(struct refill *refill)
{
    doc_clear_error(&refill->writer);
    return collection_open(&refill->writer, refill->table, refill->object.scope, refill->object.name, true);
}

static enum status empty_collection(struct data_session *s, void *ctx, struct error *err)
{
    struct refill *refill = ctx;
    collection_truncate(open_to_write(refill), &(struct doc_list){0});
    return doc_status(&refill->writer, err);
}

static enum status insert_batch(struct data_session *s, void *ctx, struct error *err)
{
    struct refill *refill = ctx;
    struct collection *collection = open_to_write(refill);
    for (size_t i = 0; i < refill->batch.count && doc_poll(&refill->writer); i++)
        collection_write(collection, BSON_NONE, collection_prepare(&refill->writer, refill->batch.entries[i].value),
                         false);
    return doc_status(&refill->writer, err);
}

static bool commit(struct refill *refill, enum status (*body)(struct data_session *s, void *ctx, struct error *err))
{
    struct masking *m = refill->masking;
    struct error err;
    if (!check_documents(m, &refill->writer)) return false;
    enum status st = txn_run(refill->writer.session, TXN_READ_COMMITTED, body, refill, &err);
    bool ok = check_documents(m, &refill->writer) && mask_check(m, st, &err) && mask_poll(m);
    arena_reset(&refill->writer.arena);
    refill->batch = (struct doc_list){0};
    return ok;
}

static bool take_document(void *ctx, struct bson document)
{
    struct refill *refill = ctx;
    refill->id = text_of(refill, bson_get(document, "_id"));
    doc_list_add(&refill->writer, &refill->batch, mask_container(refill, document));
    bool is_full = refill->batch.count == BATCH_DOCUMENTS || refill->writer.arena.bytes >= BATCH_BYTES;
    refill->has_failed = refill->has_failed || (is_full && !commit(refill, insert_batch));
    return !refill->has_failed;
}

static bool prepare_replacements(struct masking *m, const struct mask_entry *entry)
{
    bool ok = true;
    for (const struct mask_rule *rule = entry->rules; ok && rule < entry->rules + entry->rule_count; rule++)
        ok = rule->verb != MASK_REPLACE ||
             mask_prepare(m, rule,
                          arena_printf(&m->arena,
                                       "SELECT jsonb_build_object('v', result) FROM (SELECT %s AS result "
                                       "FROM (SELECT $1 AS value, $2 AS id) AS field) AS masked",
                                       mask_expression(m, rule)),
                          2);
    return ok;
}

static bool mask_collection(struct masking *m, uint32_t table, struct mask_object object)
{
    struct doc_context reader = {.session = data_session_open(m->project, PRINCIPAL_NODE)};
    struct refill refill = {m, .object = object, table, {.session = data_session_fork(reader.session)}};
    m->subject = mask_describe(m, object);
    txn_begin(reader.session, (struct txn_options){TXN_REPEATABLE_READ});
    struct collection *old = collection_open(&reader, table, object.scope, object.name, false);
    if (!old->is_view) refill.entry = mask_list_find(&m->build->list, object);
    bool ok = check_documents(m, &reader) && (old->is_view || commit(&refill, empty_collection));
    if (ok && refill.entry != NULL) {
        ok = prepare_replacements(m, refill.entry);
        if (ok) collection_scan(old, filter_parse(&reader, BSON_NONE), &(struct scan_place){0}, take_document, &refill);
        ok = ok && !refill.has_failed && check_documents(m, &reader) && commit(&refill, insert_batch);
    }
    txn_abort(reader.session);
    data_session_close(reader.session);
    data_session_close(refill.writer.session);
    arena_deinit(&reader.arena);
    arena_deinit(&refill.writer.arena);
    buf_deinit(&refill.path);
    return ok;
}

bool mask_each_collection(struct masking *m,
                          bool (*visit)(struct masking *m, uint32_t table, struct mask_object object))
{
    uint32_t table;
    if (data_internal_table_find(m->project, DOCUMENT_TABLE, &table) != ST_OK) return true;
    struct doc_context context = {.session = data_session_open(m->project, PRINCIPAL_NODE)};
    txn_begin(context.session, (struct txn_options){TXN_REPEATABLE_READ});
    struct doc_list all = collection_list(&context, table, NULL);
    txn_abort(context.session);
    bool ok = check_documents(m, &context);
    for (size_t i = 0; ok && i < all.count; i++)
        ok = visit(m, table,
                   (struct mask_object){MASK_COLLECTION, NULL, bson_text(bson_get(all.entries[i].value, "database")),
                                        bson_text(bson_get(all.entries[i].value, "name"))});
    data_session_close(context.session);
    arena_deinit(&context.arena);
    return ok;
}

bool mask_documents(struct masking *m) { return mask_each_collection(m, mask_collection); }
