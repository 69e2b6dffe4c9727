/* compare.c - counts the documents, keys and files in which a branch differs from its sources.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Both sides are read in the order of their rows, and merged. The rows of SQL tables are not compared here, as a migration may change
 * how they are stored: cli/branch_diff.c compares their values. */
#include "base/hash.h"
#include "blob/files/files.h"
#include "blob/files/scope.h"
#include "data/access/database_grants.h"
#include "data/bulk/table_copy.h"
#include "document/collection.h"
#include "model/catalog/catalog.h"
#include "model/txn/txn_transfer.h"
#include "router/gate/gate.h"
#include "sql/branch/branch_internal.h"

enum { PARENT, BRANCH, SIDES };

struct comparison {
    struct branch_work work;
    struct sql_txn *txn;
    hlc_t moment; /* of the parent; 0: now */
    struct arena *arena;
    struct branch_change *changes;
    size_t count;
};

struct side {
    struct export_reader reader; /* table 0: this side has no such object */
    struct reader page;
    struct buf row; /* by which the key at hand is ordered; empty at the end */
    uint64_t hash;  /* of its value */
};

static enum status advance(struct comparison *c, struct side *side)
{
    struct key_record record = {0};
    buf_clear(&side->row);
    side->hash = 0;
    while (side->reader.table != 0 && record.head.n == 0) {
        struct bytes page = {0};
        enum status st = data_yield(c->txn->data, &c->work.err);
        if (st == ST_OK && key_record_get(&side->page, &record)) {
            side->hash = hash64(record.head, hash64(record.elements, side->hash));
            continue;
        }
        if (st == ST_OK) st = export_reader_next(&side->reader, &page, &c->work.err);
        if (st != ST_OK || page.n == 0) return st;
        side->page = reader_of(page);
    }
    size_t skipped = side->reader.prefix.n;
    if (record.head.n != 0)
        row_head(&side->row, 0, side->reader.by, bytes_of(record.key.p + skipped, record.key.n - skipped));
    return ST_OK;
}

static enum status count_changes(struct comparison *c, struct side sides[SIDES], struct branch_change change)
{
    struct side *parent = &sides[PARENT], *branch = &sides[BRANCH];
    enum status st = ST_OK;
    parent->reader.session = branch->reader.session = c->work.session;
    parent->reader.moment = c->moment;
    if (parent->reader.table == 0 || branch->reader.table == 0)
        change.definition = branch->reader.table != 0 ? "added" : "dropped";
    for (int order = 0;;) {
        if (order <= 0) st = advance(c, parent);
        if (st == ST_OK && order >= 0) st = advance(c, branch);
        if (st != ST_OK || (parent->row.n == 0 && branch->row.n == 0)) break;
        order = parent->row.n == 0   ? 1
                : branch->row.n == 0 ? -1
                                     : bytes_compare(buf_view(&parent->row), buf_view(&branch->row));
        change.removed += order < 0;
        change.added += order > 0;
        change.changed += order == 0 && parent->hash != branch->hash;
    }
    for (struct side *side = sides; side < sides + SIDES; side++) {
        export_reader_deinit(&side->reader);
        buf_deinit(&side->row);
    }
    change.name = arena_strdup(c->arena, change.name);
    c->changes = arena_grow(c->arena, c->changes, c->count, sizeof change);
    c->changes[c->count++] = change;
    return st;
}

static const char *name_on(const struct branch_part *part, int side)
{
    return side == PARENT ? part->source : part->name;
}

static enum status compare_bucket(struct comparison *c, const struct branch_part *part)
{
    struct blob_client client = {c->work.engine->options.files, c->work.session};
    struct side sides[SIDES] = {0};
    for (int i = 0; i < SIDES; i++) {
        struct bucket bucket;
        enum status st = bucket_get(&client, name_on(part, i), &bucket);
        file_deinit(&bucket.root);
        if (st != ST_OK && st != ST_NOT_FOUND) return error_set(&c->work.err, st, "%s", client.err.text);
        struct buf key = {0};
        bucket_put_prefix(ROW_LISTING, blob_project(&client), name_on(part, i), &key);
        const char *prefix = arena_string(&c->work.arena, buf_view(&key));
        buf_deinit(&key);
        if (st == ST_OK)
            sides[i].reader = (struct export_reader){.table = client.table,
                                                     .prefix = bytes_of(prefix, strlen(prefix) + 1)};
    }
    return count_changes(c, sides, (struct branch_change){branch_kind_name(part->kind), part->source});
}

static enum status compare_table(struct comparison *c, const struct branch_part *part)
{
    struct side sides[SIDES] = {0};
    struct partitioner by[SIDES] = {0};
    for (int i = 0; i < SIDES; i++) {
        enum status st = data_table(c->work.session, bytes_str(name_on(part, i)), &sides[i].reader.table, &c->work.err);
        if (st == ST_NOT_FOUND) continue;
        if (st != ST_OK) return st;
        const struct catalog_table *table = gate_table(branch_work_gate(&c->work), sides[i].reader.table);
        by[i] = table->is.by;
        bool differs = sides[PARENT].reader.table != 0 &&
                       (by[i].kind != by[PARENT].kind || by[i].argument != by[PARENT].argument);
        if (differs || table->salted_count != 0)
            return error_set(&c->work.err, ST_UNSUPPORTED,
                             "key-value table \"%s\" can't be compared: one side has salted keys, or was repartitioned",
                             part->source);
    }
    return count_changes(c, sides, (struct branch_change){branch_kind_name(part->kind), part->source});
}

static bool is_defined_alike(const struct collection *a, const struct collection *b)
{
    bool same = a->index_count == b->index_count && bson_compare(a->options, b->options) == 0;
    for (size_t i = 0; same && i < a->index_count; i++)
        same = bson_compare(a->indexes[i].definition, b->indexes[i].definition) == 0;
    return same;
}

/* A collection that both sides have is compared when the parent lists it. */
static enum status compare_collection(struct comparison *c, const struct branch_part *part,
                                      struct doc_context contexts[SIDES], uint32_t table, const char *name,
                                      int listed_by)
{
    struct branch_change change = {"collection", arena_printf(&c->work.arena, "%s.%s", part->source, name)};
    struct collection *found[SIDES];
    struct side sides[SIDES] = {0};
    for (int i = 0; i < SIDES; i++) {
        found[i] = collection_open(&contexts[i], table, name_on(part, i), name, false);
        if (!doc_ok(&contexts[i])) return doc_status(&contexts[i], &c->work.err);
        if (found[i]->exists)
            sides[i].reader = (struct export_reader){.table = table, .prefix = collection_documents_prefix(found[i])};
    }
    if (!is_defined_alike(found[PARENT], found[BRANCH])) change.definition = "changed";
    return listed_by == BRANCH && found[PARENT]->exists ? ST_OK : count_changes(c, sides, change);
}

static enum status compare_documents(struct comparison *c, const struct branch_part *part)
{
    struct doc_context contexts[SIDES] = {{.session = data_session_fork(c->work.session)},
                                          {.session = data_session_fork(c->work.session)}};
    uint32_t table;
    enum status st = data_internal_table_open(c->work.session, DOCUMENT_TABLE, &table, &c->work.err);
    txn_begin(contexts[PARENT].session, (struct txn_options){TXN_REPEATABLE_READ, c->moment});
    txn_begin(contexts[BRANCH].session, (struct txn_options){TXN_REPEATABLE_READ});
    for (int side = 0; st == ST_OK && side < SIDES; side++) {
        struct doc_list all = collection_list(&contexts[side], table, name_on(part, side));
        st = doc_status(&contexts[side], &c->work.err);
        for (size_t i = 0; st == ST_OK && i < all.count; i++)
            st = compare_collection(c, part, contexts, table, bson_text(bson_get(all.entries[i].value, "name")), side);
    }
    for (int side = 0; side < SIDES; side++) {
        data_session_close(contexts[side].session);
        arena_deinit(&contexts[side].arena);
    }
    return st;
}

static enum status compare_part(struct comparison *c, const struct branch_part *part)
{
    static enum status (*const ways[BRANCH_KINDS])(struct comparison *, const struct branch_part *) = {
        [BRANCH_BUCKET] = compare_bucket, [BRANCH_TABLE] = compare_table, [BRANCH_DOCUMENTS] = compare_documents};
    enum status st = ST_OK;
    if (ways[part->kind] == NULL) return ST_OK;
    for (int side = 0; st == ST_OK && side < SIDES; side++) {
        struct access_object object = {class_of_part(part)->granted_as, name_on(part, side)};
        if (part->kind == BRANCH_DOCUMENTS) object = collections_of(object.name);
        st = data_authorize(c->txn->data, object, MAY_READ, &c->work.err);
    }
    if (st == ST_OK) st = ways[part->kind](c, part);
    return st == ST_TOO_OLD ? part_lacks_moment(&c->work, part) : st;
}

bool branch_compare(struct sql_txn *txn, const char *name, bool at_moment, struct arena *arena,
                    struct branch_change **out, size_t *out_count, struct sql_error *err)
{
    struct comparison c = {.txn = txn, .arena = arena};
    struct branch branch = {0};
    branch_work_init(&c.work, txn->engine);
    enum status st = branch_find(&c.work, name, &branch);
    if (st == ST_OK) st = branch_check_keeper(txn, &branch, &c.work.err);
    if (st == ST_OK && branch.state != BRANCH_READY)
        st = error_set(&c.work.err, ST_BUSY, "branch \"%s\" is being created or dropped", name);
    c.moment = at_moment ? branch.moment : 0;
    for (size_t i = 0; st == ST_OK && i < branch.part_count; i++) st = compare_part(&c, &branch.parts[i]);
    *out = c.changes;
    *out_count = c.count;
    bool ok = branch_work_ok(&c.work, st, txn, err);
    branch_work_deinit(&c.work);
    return ok;
}
