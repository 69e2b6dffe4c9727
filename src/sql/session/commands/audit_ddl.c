/* audit_ddl.c - a transaction's changes of the schema, for the audit log.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/commands/audit_ddl.h"

#include "base/buf_array.h"
#include "data/audited.h"
#include "sql/catalog/names/collations.h"
#include "sql/ddl/ddl.h"
#include "sql/session/session_internal.h"

struct audited_statement {
    size_t first_change, text_at;
};

static size_t change_count(const struct sql_session *session)
{
    return BUF_COUNT(session->txn->catalog.changes, struct catalog_change);
}

/* Earlier statements stay only while they have changes. */
void audit_ddl_statement(struct sql_session *session, const char *text)
{
    struct buf *statements = &session->audited_statements;
    const struct audited_statement *all = BUF_ITEMS(*statements, struct audited_statement);
    for (size_t i = BUF_COUNT(*statements, struct audited_statement);
         i-- > 0 && all[i].first_change >= change_count(session);) {
        statements->n -= sizeof *all;
        session->audited_texts.n = all[i].text_at;
    }
    buf_put(statements, &(struct audited_statement){change_count(session), session->audited_texts.n}, sizeof *all);
    buf_put(&session->audited_texts, text, strlen(text) + 1);
}

struct walk {
    struct sql_txn *txn;
    struct map latest; /* by oid: the last change so far that has an object */
};

static const struct relation *latest_form(const struct walk *walk, uint32_t oid)
{
    const struct catalog_change *change = map_get(&walk->latest, oid);
    return change != NULL ? change->object : schema_view_object(walk->txn->catalog.base, oid);
}

/* A policy lies in its table as other objects lie in their schemas. */
static void put_object(const struct walk *walk, const struct relation *before, const struct relation *after,
                       struct json *j)
{
    const struct relation *object = after != NULL ? after : before, *parent = latest_form(walk, object->namespace_oid);
    json_begin_object(j, NULL);
    json_put_text(j, "action", after == NULL ? "drop" : before == NULL ? "create" : "alter");
    json_put_text(j, "kind", ddl_kind_name(relation_shown_kind(object)));
    if (parent != NULL) json_put_text(j, parent->kind == OBJECT_NAMESPACE ? "schema" : "table", parent->name);
    json_put_text(j, "name", object->name);
    if (before != NULL && strcmp(before->name, object->name) != 0) json_put_text(j, "former_name", before->name);
    json_end_object(j);
}

/* The default collation is how a database notes its locale. */
static bool is_audited(const struct relation *object) { return !object->temporary && object->oid != COLLATION_DEFAULT; }

/* A statement may store an object several times. It is named once, and again if it is dropped. Returns whether any was named. */
static bool put_objects(struct walk *walk, struct catalog_change *first, const struct catalog_change *end,
                        struct json *j)
{
    bool named = false;
    for (struct catalog_change *change = first; change < end; change++) {
        const struct catalog_change *last = map_get(&walk->latest, change->oid);
        const struct relation *before = latest_form(walk, change->oid),
                              *object = change->object != NULL ? change->object : before;
        if (object != NULL && is_audited(object) && (change->object == NULL || last == NULL || last < first)) {
            put_object(walk, before, change->object, j);
            named = true;
        }
        if (change->object != NULL) map_set(&walk->latest, change->oid, change);
    }
    return named;
}

void audit_ddl_commit(struct sql_session *session, enum status outcome)
{
    struct sql_txn *txn = session->txn;
    struct catalog_change *changes = BUF_ITEMS(txn->catalog.changes, struct catalog_change);
    const struct audited_statement *statements = BUF_ITEMS(session->audited_statements, struct audited_statement);
    size_t statement_count = BUF_COUNT(session->audited_statements, struct audited_statement),
           count = change_count(session);
    struct walk walk = {txn};
    struct audit audit;
    for (size_t at = 0, i = 0; at < count && audit_begin(&audit, "ddl", data_audited_user(txn->data), outcome); i++) {
        size_t end = i + 1 < statement_count ? MIN(statements[i + 1].first_change, count) : count;
        if (session->client[0] != 0) json_put_text(&audit.json, "client", session->client);
        json_put_text(&audit.json, "database", sql_txn_database(txn));
        if (i < statement_count)
            json_put_text(&audit.json, "statement", (const char *)session->audited_texts.p + statements[i].text_at);
        json_begin_array(&audit.json, "objects");
        bool named = put_objects(&walk, changes + at, changes + end, &audit.json);
        json_end_array(&audit.json);
        if (named) audit_end(&audit);
        else buf_deinit(&audit.members);
        at = end;
    }
    map_deinit(&walk.latest);
}
