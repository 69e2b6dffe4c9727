/* compare.c - see compare.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Both sides are read in the order of their rows, and merged. The rows of SQL tables are not compared here, as a migration may change
 * how they are stored: ../diff.c compares their values. */
#include "sql/branch/project/compare.h"

#include <stdlib.h>

#include "base/hash.h"
#include "blob/files/scope.h"
#include "blob/rows.h"
#include "data/bulk/table_copy.h"
#include "data/bulk/transfer.h"
#include "data/projects.h"
#include "document/collection.h"
#include "model/catalog/catalog.h"
#include "model/txn/txn_transfer.h"
#include "router/gate/gate.h"
#include "sql/branch/project/project_copy_internal.h"
#include "sql/catalog/databases/database_registry.h"
#include "topic/topic.h"

struct comparison {
    const struct project_comparison *of;
    struct branch_work works[DIFF_SIDES];
    struct arena *arena;
    struct error *err;
};

static void begin(struct comparison *c, const struct project_comparison *of, struct arena *arena, struct error *err)
{
    *c = (struct comparison){of, .arena = arena, .err = err};
    for (int side = 0; side < DIFF_SIDES; side++)
        branch_work_init(&c->works[side], data_servers(of->projects[side])->sql);
}

static void end(struct comparison *c)
{
    for (int side = 0; side < DIFF_SIDES; side++) branch_work_deinit(&c->works[side]);
}

/* In a transaction, at the time that counts for that side. The caller closes it. */
static struct data_session *open_reader(const struct comparison *c, int side)
{
    struct data_session *reader = data_session_fork(c->works[side].session);
    txn_begin(reader, (struct txn_options){TXN_REPEATABLE_READ, side == DIFF_PARENT ? c->of->moment : 0});
    return reader;
}

/* ---- names ---- */

struct pairing {
    struct comparison *comparison;
    struct buf *pairs;
    int side;
};

static void add_name(const struct pairing *p, struct bytes name)
{
    struct name_pair pair = {arena_string(p->comparison->arena, name)};
    pair.exists[p->side] = true;
    buf_put(p->pairs, &pair, sizeof pair);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct name_pair *)a)->name, ((const struct name_pair *)b)->name);
}

static enum status pair_names(struct comparison *c, enum status (*list)(struct pairing *p), struct buf *out)
{
    enum status st = ST_OK;
    for (int side = 0; st == ST_OK && side < DIFF_SIDES; side++) st = list(&(struct pairing){c, out, side});
    struct name_pair *pairs = BUF_ITEMS(*out, struct name_pair);
    size_t count = BUF_COUNT(*out, struct name_pair), kept = 0;
    if (count != 0) qsort(pairs, count, sizeof *pairs, compare_names);
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || compare_names(&pairs[kept - 1], &pairs[i]) != 0) pairs[kept++] = pairs[i];
        else pairs[kept - 1].exists[DIFF_PARENT] = pairs[kept - 1].exists[DIFF_BRANCH] = true;
    }
    out->n = kept * sizeof *pairs;
    return st;
}

static enum status list_table_names(struct pairing *p)
{
    struct branch_work *work = &p->comparison->works[p->side];
    enum status st = data_catch_up(work->session, p->comparison->err);
    const struct catalog *catalog = gate_catalog(branch_work_gate(work));
    for (const struct catalog_table *table = catalog->tables; table < catalog->tables + catalog->table_count; table++)
        if (definition_project(&table->is) == data_project(data_of(work->session)) && table->id != TABLE_CATALOG &&
            definition_is_shown(&table->is) && catalog_table_is_own(table) && !catalog_table_is_dropped(table))
            add_name(p, bytes_str(table->is.name));
    return st;
}

static bool is_used(const struct branching *b, const struct branch_part *part)
{
    struct database_table_name name;
    uint32_t table;
    return part->kind != BRANCH_DATABASE || part->id >= OID_FIRST_USER ||
           data_internal_table_find(data_of(b->reader), database_table_name(&name, (uint32_t)part->id), &table) ==
               ST_OK;
}

static enum status list_parts(struct pairing *p, enum branch_kind kind)
{
    struct branching b = {.work = &p->comparison->works[p->side], .reader = open_reader(p->comparison, p->side)};
    struct buf parts = {0};
    enum status st = kind == BRANCH_BUCKET ? list_buckets(&b, &parts, &(uint32_t){0}) : list_databases(&b, &parts);
    for (size_t i = 0; i < BUF_COUNT(parts, struct branch_part); i++) {
        const struct branch_part *part = &BUF_ITEMS(parts, struct branch_part)[i];
        if (is_used(&b, part)) add_name(p, bytes_str(part->name));
    }
    if (st != ST_OK) *p->comparison->err = b.work->err;
    buf_deinit(&parts);
    data_session_close(b.reader);
    return st;
}

static enum status list_bucket_names(struct pairing *p) { return list_parts(p, BRANCH_BUCKET); }
static enum status list_database_names(struct pairing *p) { return list_parts(p, BRANCH_DATABASE); }

static bool add_topic(void *pairing, const struct topic *topic)
{
    add_name(pairing, bytes_str(topic->name));
    return true;
}

static enum status list_topic_names(struct pairing *p)
{
    return topic_each(p->comparison->works[p->side].session, add_topic, p, p->comparison->err);
}

static enum status pair_for_caller(const struct project_comparison *of, enum status (*list)(struct pairing *p),
                                   struct arena *arena, struct buf *out, struct error *err)
{
    struct comparison c;
    begin(&c, of, arena, err);
    enum status st = pair_names(&c, list, out);
    end(&c);
    return st;
}

enum status project_pair_databases(const struct project_comparison *comparison, struct arena *arena, struct buf *out,
                                   struct error *err)
{
    return pair_for_caller(comparison, list_database_names, arena, out, err);
}

enum status project_pair_topics(const struct project_comparison *comparison, struct arena *arena, struct buf *out,
                                struct error *err)
{
    return pair_for_caller(comparison, list_topic_names, arena, out, err);
}

/* ---- merging ---- */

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
        enum status st = data_yield(c->of->caller, c->err);
        if (st == ST_OK && key_record_get(&side->page, &record)) {
            side->hash = hash64(record.head, hash64(record.elements, side->hash));
            continue;
        }
        if (st == ST_OK) st = export_reader_next(&side->reader, &page, c->err);
        if (st != ST_OK || page.n == 0) return st;
        side->page = reader_of(page);
    }
    size_t skipped = side->reader.prefix.n;
    if (record.head.n != 0)
        row_head(&side->row, 0, side->reader.by, bytes_of(record.key.p + skipped, record.key.n - skipped));
    return ST_OK;
}

static enum status leave_out(struct comparison *c, const char *kind, const char *name, const char *why)
{
    const struct diff_report *report = c->of->report;
    report->left_out(report->ctx, arena_printf(c->arena, "%s %s is not compared: %s", kind, name, why));
    return ST_OK;
}

static enum status count_changes(struct comparison *c, struct side sides[DIFF_SIDES], const char *kind,
                                 const char *name)
{
    struct side *parent = &sides[DIFF_PARENT], *branch = &sides[DIFF_BRANCH];
    uint64_t counts[DIFF_COUNTS] = {0};
    enum status st = ST_OK;
    for (int side = 0; side < DIFF_SIDES; side++) sides[side].reader.session = c->works[side].session;
    parent->reader.moment = c->of->moment;
    for (int order = 0;;) {
        if (order <= 0) st = advance(c, parent);
        if (st == ST_OK && order >= 0) st = advance(c, branch);
        if (st != ST_OK || (parent->row.n == 0 && branch->row.n == 0)) break;
        order = parent->row.n == 0   ? 1
                : branch->row.n == 0 ? -1
                                     : bytes_compare(buf_view(&parent->row), buf_view(&branch->row));
        counts[DIFF_REMOVED] += order < 0;
        counts[DIFF_ADDED] += order > 0;
        counts[DIFF_CHANGED] += order == 0 && parent->hash != branch->hash;
    }
    for (struct side *side = sides; side < sides + DIFF_SIDES; side++) {
        export_reader_deinit(&side->reader);
        buf_deinit(&side->row);
    }
    if (st == ST_OK) diff_report_counts(c->of->report, kind, name, counts);
    return st == ST_TOO_OLD ? leave_out(c, kind, name, DIFF_NO_HISTORY) : st;
}

/* ---- the kinds ---- */

static enum status compare_bucket(struct comparison *c, const struct name_pair *bucket)
{
    struct side sides[DIFF_SIDES] = {0};
    diff_report_presence(c->of->report, "bucket", bucket->name, bucket->exists);
    for (int i = 0; i < DIFF_SIDES; i++) {
        struct buf key = {0};
        if (!bucket->exists[i]) continue;
        enum status st = data_internal_table_open(c->works[i].session, BLOB_TABLE, &sides[i].reader.table, c->err);
        if (st != ST_OK) return st;
        bucket_put_prefix(ROW_LISTING, data_project(c->of->projects[i]), bucket->name, &key);
        const char *prefix = arena_string(c->arena, buf_view(&key));
        sides[i].reader.prefix = bytes_of(prefix, strlen(prefix) + 1);
        buf_deinit(&key);
    }
    return count_changes(c, sides, "bucket", bucket->name);
}

static bool is_read_in_order(const struct catalog_table *table)
{
    return table->salted_count == 0 && table->is.by.kind != EVERYWHERE && !keys_have_parts(table->is.by);
}

static enum status compare_table(struct comparison *c, const struct name_pair *named)
{
    const char *kind = branch_kind_name(BRANCH_TABLE);
    struct side sides[DIFF_SIDES] = {0};
    struct partitioner by[DIFF_SIDES] = {0};
    /* A project's table `default` is made at its first use, and counts as empty until then. */
    if (strcmp(named->name, "default") != 0) diff_report_presence(c->of->report, kind, named->name, named->exists);
    for (int i = 0; i < DIFF_SIDES; i++) {
        const struct catalog_table *table = gate_table_named(branch_work_gate(&c->works[i]),
                                                             data_project(c->of->projects[i]), bytes_str(named->name));
        if (table == NULL) continue;
        if (!is_read_in_order(table)) return leave_out(c, kind, named->name, "a project can't hold such a table");
        sides[i].reader.table = table->id;
        by[i] = table->is.by;
    }
    if (sides[DIFF_PARENT].reader.table != 0 && sides[DIFF_BRANCH].reader.table != 0 &&
        (by[DIFF_PARENT].kind != by[DIFF_BRANCH].kind || by[DIFF_PARENT].argument != by[DIFF_BRANCH].argument))
        return leave_out(c, kind, named->name, "one side was repartitioned");
    return count_changes(c, sides, kind, named->name);
}

static enum status compare_each(struct comparison *c, enum status (*list)(struct pairing *p),
                                enum status (*compare)(struct comparison *c, const struct name_pair *pair))
{
    struct buf pairs = {0};
    enum status st = pair_names(c, list, &pairs);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(pairs, struct name_pair); i++)
        st = compare(c, &BUF_ITEMS(pairs, struct name_pair)[i]);
    buf_deinit(&pairs);
    return st;
}

static bool is_defined_alike(const struct collection *a, const struct collection *b)
{
    bool same = a->index_count == b->index_count && bson_compare(a->options, b->options) == 0;
    for (size_t i = 0; same && i < a->index_count; i++)
        same = bson_compare(a->indexes[i].definition, b->indexes[i].definition) == 0;
    return same;
}

struct documents {
    struct doc_context contexts[DIFF_SIDES];
    uint32_t tables[DIFF_SIDES]; /* 0: that side has never had a collection */
};

/* A collection that both sides have is compared when the parent lists it. */
static enum status compare_collection(struct comparison *c, struct documents *d, const char *database,
                                      const char *collection, int listed_by)
{
    const struct diff_report *report = c->of->report;
    const char *name = arena_printf(c->arena, "%s.%s", database, collection);
    struct collection *found[DIFF_SIDES] = {0};
    struct side sides[DIFF_SIDES] = {0};
    bool exists[DIFF_SIDES] = {0};
    for (int i = 0; i < DIFF_SIDES; i++) {
        if (d->tables[i] == 0) continue;
        found[i] = collection_open(&d->contexts[i], d->tables[i], database, collection, false);
        if (!doc_ok(&d->contexts[i])) return doc_status(&d->contexts[i], c->err);
        exists[i] = found[i]->exists;
        if (!exists[i]) found[i] = NULL;
        else
            sides[i].reader = (struct export_reader){.table = d->tables[i],
                                                     .prefix = collection_documents_prefix(found[i])};
    }
    if (listed_by == DIFF_BRANCH && exists[DIFF_PARENT]) return ST_OK;
    diff_report_presence(report, "collection", name, exists);
    if (found[DIFF_PARENT] != NULL && found[DIFF_BRANCH] != NULL &&
        !is_defined_alike(found[DIFF_PARENT], found[DIFF_BRANCH]))
        report->definition(report->ctx, DIFF_BRANCH, arena_printf(c->arena, "collection %s", name),
                           "other indexes or options");
    return count_changes(c, sides, "collection", name);
}

static enum status compare_documents(struct comparison *c)
{
    struct documents d = {0};
    enum status st = ST_OK;
    for (int side = 0; side < DIFF_SIDES; side++) {
        d.contexts[side].session = open_reader(c, side);
        if (data_internal_table_find(c->of->projects[side], DOCUMENT_TABLE, &d.tables[side]) != ST_OK)
            d.tables[side] = 0;
    }
    for (int side = 0; st == ST_OK && side < DIFF_SIDES; side++) {
        if (d.tables[side] == 0) continue;
        struct doc_list all = collection_list(&d.contexts[side], d.tables[side], NULL);
        st = doc_status(&d.contexts[side], c->err);
        for (size_t i = 0; st == ST_OK && i < all.count; i++)
            st = compare_collection(c, &d, bson_text(bson_get(all.entries[i].value, "database")),
                                    bson_text(bson_get(all.entries[i].value, "name")), side);
    }
    for (int side = 0; side < DIFF_SIDES; side++) {
        data_session_close(d.contexts[side].session);
        arena_deinit(&d.contexts[side].arena);
    }
    return st == ST_TOO_OLD ? leave_out(c, "the content of", "collections", DIFF_NO_HISTORY) : st;
}

enum status project_compare_keys(const struct project_comparison *comparison, struct error *err)
{
    struct arena arena = {0};
    struct comparison c;
    begin(&c, comparison, &arena, err);
    enum status st = compare_each(&c, list_table_names, compare_table);
    if (st == ST_OK) st = compare_each(&c, list_bucket_names, compare_bucket);
    if (st == ST_OK) st = compare_documents(&c);
    end(&c);
    arena_deinit(&arena);
    return st;
}
