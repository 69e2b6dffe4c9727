/* status_names.c - see status_names.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/status_names.h"

#include <stdio.h>

#include "base/project_id.h"
#include "cli/client/sql_client.h"
#include "cli/escape.h"
#include "node/admin/page_read.h"

#define SQL_PREFIX "_sql."
#define BRIEFLY    "SET statement_timeout = '2s';"

/* Each row is an internal name and a title; those of databases also have the name to connect to. */
static const char databases_query[] = BRIEFLY "SELECT '" SQL_PREFIX "' || oid, 'database ' || datname, datname "
                                              "FROM pg_database";
/* Colocated tables share an internal one. */
static const char tables_query[] = BRIEFLY
    "SELECT table_name, concat_ws('.', current_database(), min(schema_name || '.' || name)) || "
    "CASE WHEN count(*) > 1 THEN ' and ' || count(*) - 1 || ' more' ELSE '' END "
    "FROM cairn.placements GROUP BY table_name";

static const char advice_query[] = BRIEFLY "SELECT statement FROM cairn.advise_placement() LIMIT 1";

struct naming {
    json_t *tables;
    json_t *databases;  /* the names of those whose tables have partitions of their own */
    json_t *connect_to; /* internal name → the name of the database */
};

static json_t *table_named(const json_t *tables, struct bytes name)
{
    for (size_t i = 0; i < json_array_size(tables); i++)
        if (bytes_equal(bytes_str(text(json_array_get(tables, i), "name")), name)) return json_array_get(tables, i);
    return NULL;
}

/* Has the default project a table whose name is `stem`, a dot and more? */
static bool has_table_below(const json_t *tables, struct bytes stem)
{
    for (size_t i = 0; i < json_array_size(tables); i++) {
        struct bytes name = bytes_str(text(json_array_get(tables, i), "name"));
        if (memchr(name.p, PROJECT_MARK, name.n) != NULL) continue;
        if (name.n > stem.n && name.p[stem.n] == '.' && bytes_equal(bytes_of(name.p, stem.n), stem)) return true;
    }
    return false;
}

static void take_title(void *ctx, const struct bytes *values, size_t count)
{
    struct naming *naming = ctx;
    struct buf title = {0};
    json_t *table = count >= 2 ? table_named(naming->tables, values[0]) : NULL;
    if (table == NULL) return;
    cli_escape(values[1], &title);
    json_object_set_new(table, "title", json_stringn((const char *)title.p, title.n));
    buf_deinit(&title);
    if (count == 3)
        json_object_set_new(naming->connect_to, text(table, "name"),
                            json_stringn((const char *)values[2].p, values[2].n));
    if (count == 3 && has_table_below(naming->tables, values[0]))
        json_array_append_new(naming->databases, json_stringn((const char *)values[2].p, values[2].n));
}

static void take_object(void *growth, const struct bytes *values, size_t count)
{
    struct buf escaped = {0};
    if (count == 0 || values[0].n == 0) return;
    cli_escape(values[0], &escaped);
    json_object_set_new(growth, "object", json_stringn((const char *)escaped.p, escaped.n));
    buf_deinit(&escaped);
}

static void take_advice(void *growth, const struct bytes *values, size_t count)
{
    json_object_set_new(growth, "advice", json_string("SELECT statement FROM cairn.advise_placement() \\gexec"));
}

/* Returns false if the node does not answer, so that it is not waited for again. */
static bool ask(const char *address, const char *database, const char *query, struct sql_client_handler handler)
{
    struct sql_client *client = NULL;
    struct error ignored;
    enum status st = sql_client_open(address, database, &client, &ignored);
    if (st == ST_OK) st = sql_client_query(client, query, &handler, &ignored);
    sql_client_close(client);
    return st != ST_UNAVAILABLE;
}

static bool is_made_of(const char *word, const char *letters)
{
    return word[0] != 0 && word[strspn(word, letters)] == 0;
}

static bool explain_growth(const char *address, const struct naming *naming, json_t *growth)
{
    char query[256];
    const char *table = text(growth, "table"), *prefix = text(growth, "key_prefix");
    const char *database = json_string_value(json_object_get(naming->connect_to, table));
    bool answers = true;
    /* Both come from the page, and go into the query as they are. */
    if (is_made_of(table, "abcdefghijklmnopqrstuvwxyz0123456789._") && is_made_of(prefix, "0123456789abcdef")) {
        snprintf(query, sizeof query, BRIEFLY "SELECT object FROM cairn.describe_key('%.64s', '\\x%.64s')", table,
                 prefix);
        answers = ask(address, database != NULL ? database : "cairn", query,
                      (struct sql_client_handler){.row = take_object, .ctx = growth});
    }
    /* A group saves nothing unless the database is split, or there are threads for its parts. */
    bool could_gain = json_is_true(json_object_get(growth, "split_for_load")) ||
                      num(growth, "threads") >= 2 * num(growth, "replicas");
    if (!answers || database == NULL || text(growth, "limit")[0] == 0 || !could_gain) return answers;
    return ask(address, database, advice_query, (struct sql_client_handler){.row = take_advice, .ctx = growth});
}

void status_add_titles(const char *address, json_t *status)
{
    struct naming naming = {json_object_get(status, "tables")};
    struct sql_client_handler titles = {.row = take_title, .ctx = &naming};
    const json_t *growth = json_object_get(status, "growth");
    if (!has_table_below(naming.tables, BYTES_LIT("_sql"))) return; /* a connection would make the first one */
    naming.databases = json_array();
    naming.connect_to = json_object();
    bool answers = ask(address, "cairn", databases_query, titles);
    for (size_t i = 0; answers && i < json_array_size(naming.databases); i++)
        answers = ask(address, json_string_value(json_array_get(naming.databases, i)), tables_query, titles);
    for (size_t i = 0; answers && i < json_array_size(growth); i++)
        answers = explain_growth(address, &naming, json_array_get(growth, i));
    json_decref(naming.databases);
    json_decref(naming.connect_to);
}

const char *status_title(const json_t *status, const char *table_name)
{
    const char *title = text(table_named(json_object_get(status, "tables"), bytes_str(table_name)), "title");
    return title[0] != 0 ? title : table_name;
}
