/* check.c - cairn check: compares indexes and constraints with the rows, and names what to rebuild.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The node does the comparing (sql/system/cairn/checks.c). Each table and collection is one statement, so each has a snapshot
 * of its own and no history is kept for long. The tables of CQL and DynamoDB are tables of the database `cairn`. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/client/sql_client.h"

#define DEFAULT_DATABASE "cairn"
enum { ATTEMPTS_MAX = 5 };

static struct {
    const char *address, *database;
    bool json;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"database", CLI_TEXT, &options.database, "NAME", "checks only this SQL or MongoDB database [all]", 0, 0},
    {"json", CLI_FLAG, &options.json, NULL, "prints the result as JSON", 0, 0},
};

void check_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    printf("\nExample: cairn check --database shop\n");
}

struct check {
    const char *only; /* the name of one table or collection, or NULL */
    json_t *findings;
    json_t *warnings; /* about grants, which may be as they are meant: they leave the exit code alone */
    size_t tables, collections, failures;
    bool lost; /* the connection */
};

/* ---- queries ---- */

static void keep_row(void *rows, const struct bytes *values, size_t count)
{
    json_t *row = json_array();
    for (size_t i = 0; i < count; i++) {
        json_t *value = values[i].p != NULL ? json_stringn((const char *)values[i].p, values[i].n) : NULL;
        json_array_append_new(row, value != NULL ? value : json_null());
    }
    json_array_append_new(rows, row);
}

static const char *cell(const json_t *row, size_t column) { return json_string_value(json_array_get(row, column)); }

/* Returns the rows, or NULL. It repeats a statement that met a change of the schema. */
static json_t *ask(struct check *check, struct sql_client *client, const char *sql, struct error *err)
{
    json_t *rows = json_array();
    enum status st = ST_OK;
    for (int attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        json_array_clear(rows);
        st = sql_client_query(client, sql, &(struct sql_client_handler){.row = keep_row, .ctx = rows}, err);
        if (st != ST_INVALID || strcmp(sql_client_sqlstate(client), "40001") != 0) break;
    }
    if (st == ST_OK) return rows;
    check->lost |= st != ST_INVALID;
    json_decref(rows);
    return NULL;
}

static void not_checked(struct check *check, const char *what, const struct error *err)
{
    cli_error("%s was not checked: %s", what, err->text);
    check->failures++;
}

static json_t *ask_for_list(struct check *check, struct sql_client *client, const char *sql, const char *what)
{
    struct error err = {0};
    json_t *rows = ask(check, client, sql, &err);
    if (rows == NULL) not_checked(check, what, &err);
    return rows;
}

/* ---- checking ---- */

static const char *field(const json_t *finding, const char *name)
{
    return json_string_value(json_object_get(finding, name));
}

static void print_finding(const json_t *finding)
{
    char count[32];
    printf("%s: %s", field(finding, "database"), field(finding, "name"));
    if (field(finding, "object") != NULL) printf(": %s", field(finding, "object"));
    printf(": %s", field(finding, "problem"));
    if (json_is_integer(json_object_get(finding, "count")))
        printf(": %s", cli_thousands((uint64_t)json_integer_value(json_object_get(finding, "count")), count));
    if (field(finding, "example") != NULL) printf(" (first: %s)", field(finding, "example"));
    printf("\n");
    fflush(stdout);
}

/* `target` has the kind, the database, the name as it is shown, the bare name, and the call that checks it. */
static void check_one(struct check *check, struct sql_client *client, const json_t *target)
{
    const char *kind = cell(target, 0), *database = cell(target, 1), *name = cell(target, 2);
    if (options.database != NULL && strcmp(options.database, database) != 0) return;
    if (check->only != NULL && strcmp(check->only, name) != 0 && strcmp(check->only, cell(target, 3)) != 0) return;
    struct buf sql = {0};
    struct error err = {0};
    buf_printf(&sql, "SELECT object, problem, count, example, remedy FROM %s%c", cell(target, 4), 0);
    json_t *rows = ask(check, client, (const char *)sql.p, &err);
    buf_deinit(&sql);
    if (rows != NULL) ++*(strcmp(kind, "table") == 0 ? &check->tables : &check->collections);
    else if (check->lost || strcmp(sql_client_sqlstate(client), "42P01") != 0) not_checked(check, name, &err);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        json_t *count = cell(row, 2) != NULL ? json_integer(strtoll(cell(row, 2), NULL, 10)) : json_null();
        json_t *finding = json_pack("{ss ss ss ss? ss so ss? ss?}", "kind", kind, "database", database, "name", name,
                                    "object", cell(row, 0), "problem", cell(row, 1), "count", count, "example",
                                    cell(row, 3), "remedy", cell(row, 4));
        if (!options.json) print_finding(finding);
        json_array_append_new(check->findings, finding);
    }
    json_decref(rows);
}

static void check_each(struct check *check, struct sql_client *client, const char *listing, const char *what)
{
    json_t *targets = ask_for_list(check, client, listing, what);
    for (size_t i = 0; i < json_array_size(targets) && !check->lost; i++)
        check_one(check, client, json_array_get(targets, i));
    json_decref(targets);
}

static void check_grants(struct check *check, struct sql_client *client, const char *database)
{
    struct error err = {0};
    json_t *rows = ask(check, client, "SELECT role, object, problem, remedy FROM cairn.check_grants()", &err);
    /* A missing grant was reported for each table. */
    if (rows == NULL && (check->lost || strcmp(sql_client_sqlstate(client), "42501") != 0))
        not_checked(check, database, &err);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        json_array_append_new(check->warnings,
                              json_pack("{ss ss ss ss ss}", "database", database, "role", cell(row, 0), "object",
                                        cell(row, 1), "problem", cell(row, 2), "remedy", cell(row, 3)));
    }
    json_decref(rows);
}

static void check_database(struct check *check, const char *database)
{
    static const char tables[] =
        "SELECT 'table', current_database(), quote_ident(n.nspname) || '.' || quote_ident(c.relname), c.relname, "
        "'cairn.check_table(' || c.oid || ')' FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
        "WHERE c.relkind IN ('r', 'm') AND c.relpersistence <> 't' AND c.oid >= 16384 ORDER BY 3";
    struct sql_client *client = NULL;
    struct error err = {0};
    if (sql_client_open(options.address, database, &client, &err) == ST_OK) {
        check_each(check, client, tables, database);
        if (check->only == NULL && !check->lost) check_grants(check, client, database);
    } else {
        not_checked(check, database, &err);
    }
    sql_client_close(client);
}

/* The first session only lists. A database that is given may be MongoDB's, which takes no SQL sessions. */
static void check_all(struct check *check)
{
    static const char collections[] =
        "SELECT 'collection', database, name, name, 'cairn.check_collection(' || quote_literal(database) || ', ' || "
        "quote_literal(name) || ')' FROM cairn.collections()";
    struct sql_client *client = NULL;
    struct error err = {0};
    enum status st = options.database != NULL ? sql_client_open(options.address, options.database, &client, &err)
                                              : ST_NOT_FOUND;
    if (st != ST_OK) {
        sql_client_close(client);
        client = NULL;
        st = sql_client_open(options.address, DEFAULT_DATABASE, &client, &err);
    }
    if (st != ST_OK) not_checked(check, options.address, &err);
    const char *listing = "SELECT datname FROM pg_database WHERE NOT datistemplate ORDER BY 1";
    json_t *databases = st == ST_OK ? ask_for_list(check, client, listing, options.address) : NULL;
    for (size_t i = 0; i < json_array_size(databases) && !check->lost; i++) {
        const char *name = cell(json_array_get(databases, i), 0);
        if (options.database == NULL || strcmp(options.database, name) == 0) check_database(check, name);
    }
    if (databases != NULL && !check->lost) check_each(check, client, collections, "MongoDB's data");
    json_decref(databases);
    sql_client_close(client);
}

/* ---- the result ---- */

static bool same_field(const json_t *a, const json_t *b, const char *name)
{
    return json_equal(json_object_get(a, name), json_object_get(b, name));
}

static void print_remedies(const json_t *findings)
{
    const json_t *previous = NULL;
    bool rows_to_change = false;
    for (size_t i = 0; i < json_array_size(findings); i++) {
        const json_t *finding = json_array_get(findings, i);
        rows_to_change |= field(finding, "remedy") == NULL || strcmp(field(finding, "problem"), "duplicate keys") == 0;
        bool printed = field(finding, "remedy") == NULL;
        for (size_t k = 0; k < i && !printed; k++)
            printed = same_field(finding, json_array_get(findings, k), "remedy") &&
                      same_field(finding, json_array_get(findings, k), "database");
        if (printed) continue;
        bool is_sql = strcmp(field(finding, "kind"), "table") == 0;
        if (previous == NULL || !same_field(finding, previous, "kind") ||
            (is_sql && !same_field(finding, previous, "database")))
            printf("\nTo repair, run in %s%s:\n", is_sql ? "the SQL database " : "mongosh",
                   is_sql ? field(finding, "database") : "");
        printf("  %s;\n", field(finding, "remedy"));
        previous = finding;
    }
    if (rows_to_change)
        printf(
            "\nSome rows must be changed or deleted. An index with duplicate keys can be rebuilt only after that.\n");
}

static void print_warnings(const json_t *warnings)
{
    if (json_array_size(warnings) != 0) printf("\nGrants to review:\n");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const json_t *warning = json_array_get(warnings, i);
        printf("  %s: role %s: %s: %s. To end this warning: %s;\n", field(warning, "database"), field(warning, "role"),
               field(warning, "object"), field(warning, "problem"), field(warning, "remedy"));
    }
}

static const char *plural(size_t count) { return count == 1 ? "" : "s"; }

static void print_result(const struct check *check)
{
    size_t problems = json_array_size(check->findings);
    if (options.json) {
        json_t *result = json_pack("{sI sI sI sO sO}", "tables", (json_int_t)check->tables, "collections",
                                   (json_int_t)check->collections, "not_checked", (json_int_t)check->failures,
                                   "findings", check->findings, "warnings", check->warnings);
        json_dumpf(result, stdout, JSON_INDENT(2));
        printf("\n");
        json_decref(result);
        return;
    }
    print_remedies(check->findings);
    print_warnings(check->warnings);
    printf("%sChecked %zu table%s and %zu collection%s: %zu problem%s",
           problems + json_array_size(check->warnings) != 0 ? "\n" : "", check->tables, plural(check->tables),
           check->collections, plural(check->collections), problems, plural(problems));
    printf("%s\n", check->failures != 0 ? ". The check is incomplete." : ".");
}

int check_main(int argc, char **argv)
{
    options.address = DEFAULT_ADDRESS;
    options.database = NULL;
    options.json = false;
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 1)) return EXIT_USAGE;
    struct check check = {.only = argc > 1 ? argv[1] : NULL, .findings = json_array(), .warnings = json_array()};
    check_all(&check);
    if (check.tables + check.collections + check.failures == 0 && (check.only != NULL || options.database != NULL)) {
        cli_error("no table or collection matches '%s'", check.only != NULL ? check.only : options.database);
        check.failures++;
    }
    print_result(&check);
    bool sound = check.failures == 0 && json_array_size(check.findings) == 0;
    json_decref(check.findings);
    json_decref(check.warnings);
    return sound ? EXIT_OK : EXIT_FAILED;
}
