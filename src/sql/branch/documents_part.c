/* documents_part.c - a MongoDB database as a part of a suffixed branch.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Such a database is only a name. From the publishing commit on, all collections under that name are the branch's. Before it, the
 * copies have garbage records of their own, so an abandoned branch has nothing to remove here. */
#include "document/collection.h"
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
    if (branch->state != BRANCH_DROPPING) return ST_OK;
    enum status st = find_table(work, &d.table);
    while (st == ST_OK && d.has_more) st = txn_run(work->session, TXN_READ_COMMITTED, drop_some, &d, &work->err);
    return st;
}

const struct part_class documents_part = {ON_DATABASE, remove_documents, check_database_name};
