/* documents_part.c - a MongoDB database as a part of a branch.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Such a database is only a name. From the publishing commit on, all collections under that name are the branch's. Before it, the
 * copies have garbage records of their own, so an abandoned branch has nothing to remove here. */
#include "document/collection_copy.h"
#include "sql/branch/branch_internal.h"

enum { DROPS_PER_COMMIT = 64 };

static enum status find_table(struct branch_work *work, uint32_t *out)
{
    return data_internal_table_open(work->session, DOCUMENT_TABLE, out, &work->err);
}

static enum status end_context(struct doc_context *context, struct error *err)
{
    enum status st = doc_status(context, err);
    arena_deinit(&context->arena);
    return st;
}

static const char *name_at(struct doc_list descriptors, size_t position)
{
    return bson_text(bson_get(descriptors.entries[position].value, "name"));
}

/* ST_NOT_FOUND if it has none. */
static enum status find_collections(struct branch_work *work, struct data_session *s, const char *database)
{
    struct doc_context context = {.session = s};
    uint32_t table;
    enum status st = collection_name_is_valid(database, "any") ? find_table(work, &table) : ST_NOT_FOUND;
    if (st != ST_OK) return st;
    size_t count = collection_list(&context, table, database).count;
    st = end_context(&context, &work->err);
    return st == ST_OK && count == 0 ? ST_NOT_FOUND : st;
}

enum status check_no_collections(struct branch_work *work, const char *database)
{
    enum status st = find_collections(work, work->session, database);
    return st == ST_OK ? part_name_is_taken(work, BRANCH_DOCUMENTS, database) : st == ST_NOT_FOUND ? ST_OK : st;
}

static enum status refuse_empty(struct branching *b, const struct branch_part *part)
{
    return error_set(&b->work->err, ST_NOT_FOUND, "MongoDB database \"%s\" has no collections at that time",
                     part->source);
}

static enum status open_documents(struct branching *b, struct branch_part *part)
{
    uint32_t table;
    if (!collection_name_is_valid(part->name, "any"))
        return error_set(&b->work->err, ST_INVALID, "\"%s\" can't be the name of a MongoDB database", part->name);
    enum status st = find_table(b->work, &table);
    if (st == ST_OK) buf_put(&b->tables, &table, sizeof table);
    return st == ST_NOT_FOUND ? refuse_empty(b, part) : st;
}

static enum status probe_documents(struct branching *b, struct branch_part *part)
{
    enum status st = find_collections(b->work, b->reader, part->source);
    return st == ST_NOT_FOUND ? refuse_empty(b, part) : st;
}

static enum status copy_collection(struct branching *b, const struct branch_part *part, uint32_t table,
                                   const char *name)
{
    struct doc_context past = {.session = b->reader, .caller = branching_caller(b)},
                       present = {.session = b->publisher};
    if (b->is_reset) collection_vacate(&present, table, part->name, name);
    txn_statement(b->publisher);
    struct collection *source = collection_open(&past, table, part->source, name, false);
    struct collection *target = collection_open(&present, table, part->name, name, true);
    bool is_taken = target->exists;
    if (!is_taken) collection_copy(source, target, false);
    enum status reading = end_context(&past, &b->work->err), writing = end_context(&present, &b->work->err);
    if (is_taken) return part_name_is_taken(b->work, part->kind, part->name);
    return writing != ST_OK ? writing : reading;
}

static enum status drop_old_collections(struct branching *b, const struct branch_part *part, uint32_t table)
{
    struct doc_context context = {.session = b->publisher};
    txn_statement(b->publisher);
    struct doc_list all = collection_list(&context, table, part->name);
    for (size_t i = 0; i < all.count && doc_ok(&context); i++)
        collection_vacate(&context, table, part->name, name_at(all, i));
    return end_context(&context, &b->work->err);
}

static enum status copy_documents(struct branching *b, struct branch_part *part)
{
    struct doc_context listing = {.session = b->reader};
    uint32_t table;
    enum status st = find_table(b->work, &table);
    if (st == ST_OK && b->is_staged) st = drop_old_collections(b, part, table);
    if (st != ST_OK) return st;
    struct doc_list all = collection_list(&listing, table, part->source);
    st = doc_status(&listing, &b->work->err);
    for (size_t i = 0; st == ST_OK && i < all.count; i++) st = copy_collection(b, part, table, name_at(all, i));
    arena_deinit(&listing.arena);
    return st;
}

struct dropping {
    struct branch_work *work;
    const struct branch *branch;
    const char *database;
    uint32_t table;
    bool has_more;
};

/* The sweep of the collections erases their keys. */
static enum status drop_some(struct data_session *s, void *ctx, struct error *err)
{
    struct dropping *d = ctx;
    struct doc_context context = {.session = s};
    struct doc_list garbage = {0};
    enum status st = branch_expect(d->work, s, d->branch);
    if (st != ST_OK) return st;
    struct doc_list all = collection_list(&context, d->table, d->database);
    d->has_more = all.count > DROPS_PER_COMMIT;
    for (size_t i = 0; i < MIN(all.count, (size_t)DROPS_PER_COMMIT) && doc_ok(&context); i++)
        collection_drop(collection_open(&context, d->table, d->database, name_at(all, i), true), "dropDatabase",
                        &garbage);
    return end_context(&context, err);
}

static enum status remove_documents(struct branch_work *work, const struct branch *branch,
                                    const struct branch_part *part)
{
    struct dropping d = {work, branch, part->name, .has_more = true};
    if (branch->state != BRANCH_DROPPING || work->spares_collections) return ST_OK;
    enum status st = find_table(work, &d.table);
    while (st == ST_OK && d.has_more) st = txn_run(work->session, TXN_READ_COMMITTED, drop_some, &d, &work->err);
    return st;
}

const struct part_class documents_part = {ON_DATABASE,
                                          open_documents,
                                          .probe = probe_documents,
                                          .copy = copy_documents,
                                          .remove = remove_documents,
                                          .check_name = check_database_name};
