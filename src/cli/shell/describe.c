/* describe.c - \d and its kin, as queries of PostgreSQL's catalogs.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdarg.h>

#include "cli/shell/shell.h"

#define RELATIONS "pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace"
#define KIND_NAME                                                                                  \
    "CASE c.relkind WHEN 'r' THEN 'table' WHEN 'p' THEN 'partitioned table' WHEN 'v' THEN 'view' " \
    "WHEN 'm' THEN 'materialized view' WHEN 'S' THEN 'sequence' WHEN 'c' THEN 'type' WHEN 'f' THEN 'foreign table' ELSE 'index' END"
#define IS_USERS_SCHEMA "n.nspname NOT IN ('pg_catalog', 'pg_toast', 'information_schema', 'cairn')"

struct listing {
    const char *command, *columns;
    const char *source; /* FROM and WHERE */
    const char *name, *comment;
    const char *is_visible; /* NULL: the objects are in no schema */
};

#define RELATION_LISTING(command, kinds, last_column)                                                       \
    {                                                                                                       \
        command, "n.nspname AS \"Schema\", c.relname AS \"Name\", " KIND_NAME " AS \"Type\", " last_column, \
            RELATIONS " WHERE c.relkind IN (" kinds ")", "c.relname", "obj_description(c.oid, 'pg_class')", \
            "pg_table_is_visible(c.oid)"                                                                    \
    }
#define OWNER(column) "pg_get_userbyid(" column ") AS \"Owner\""

static const struct listing listings[] = {
    RELATION_LISTING("d", "'r', 'p', 'v', 'm', 'S', 'f'", OWNER("c.relowner")),
    RELATION_LISTING("dt", "'r', 'p'", OWNER("c.relowner")),
    RELATION_LISTING("dv", "'v'", OWNER("c.relowner")),
    RELATION_LISTING("dm", "'m'", OWNER("c.relowner")),
    RELATION_LISTING("ds", "'S'", OWNER("c.relowner")),
    RELATION_LISTING("di", "'i', 'I'",
                     "(SELECT indrelid::regclass::text FROM pg_index WHERE indexrelid = c.oid) AS \"Table\""),
    {"df",
     "n.nspname AS \"Schema\", p.proname AS \"Name\", pg_get_function_arguments(p.oid) AS \"Arguments\", "
     "pg_get_function_result(p.oid) AS \"Result\"",
     "pg_proc p, pg_namespace n WHERE n.oid = p.pronamespace", "p.proname", "obj_description(p.oid, 'pg_proc')",
     "pg_function_is_visible(p.oid)"},
    {"dn", "nspname AS \"Name\", " OWNER("nspowner"), "pg_namespace n WHERE " IS_USERS_SCHEMA, "nspname",
     "obj_description(oid, 'pg_namespace')"},
    {"du", "rolname AS \"Name\", rolcanlogin AS \"Login\", rolsuper AS \"Administrator\"",
     "pg_roles WHERE rolname !~ '^pg_'", "rolname", "shobj_description(oid, 'pg_authid')"},
    {"l", "datname AS \"Name\", " OWNER("datdba") ", datcollate AS \"Collation\"", "pg_database WHERE true", "datname",
     "shobj_description(oid, 'pg_database')"},
};

/* What follows a relation's columns. Each query ends where the relation's oid goes. */
static const struct {
    const char *title, *query;
} sections[] = {
    {"Definition",
     "SELECT CASE WHEN relkind IN ('v', 'm') THEN pg_get_viewdef(oid, true) ELSE pg_get_indexdef(oid) END "
     "FROM pg_class WHERE relkind IN ('v', 'm', 'i', 'I') AND oid ="},
    {"Partition key", "SELECT pg_get_partkeydef(oid) FROM pg_class WHERE relkind = 'p' AND oid ="},
    {"Indexes",
     "SELECT concat(indexrelid::regclass, CASE WHEN indisprimary THEN ' PRIMARY KEY,' WHEN indisunique THEN ' UNIQUE,' END, "
     "substring(pg_get_indexdef(indexrelid) FROM ' USING( .*)'), CASE WHEN NOT indisvalid THEN ' INVALID' END) "
     "FROM pg_index WHERE indrelid ="},
    {"Constraints", "SELECT format('%I %s', conname, pg_get_constraintdef(oid, true)) FROM pg_constraint "
                    "WHERE contype IN ('c', 'f', 'x') AND conrelid ="},
    {"Referenced by",
     "SELECT format('%s %s', conrelid::regclass, pg_get_constraintdef(oid, true)) FROM pg_constraint WHERE confrelid ="},
    {"Triggers", "SELECT pg_get_triggerdef(oid, true) FROM pg_trigger WHERE NOT tgisinternal AND tgrelid ="},
    {"Policies", "SELECT concat(polname, ' USING ' || pg_get_expr(polqual, polrelid), "
                 "' WITH CHECK ' || pg_get_expr(polwithcheck, polrelid)) FROM pg_policy WHERE polrelid ="},
    {"Partitions", "SELECT concat_ws(' ', c.oid::regclass, pg_get_expr(relpartbound, c.oid)) "
                   "FROM pg_inherits JOIN pg_class c ON c.oid = inhrelid WHERE inhparent ="},
};

void shell_put_literal(struct buf *sql, struct bytes text)
{
    buf_put_u8(sql, '\'');
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '\'') buf_put_u8(sql, '\'');
        buf_put_u8(sql, text.p[i]);
    }
    buf_put_u8(sql, '\'');
}

/* Turns a pattern, up to its next dot or blank, into one of LIKE. Returns where it has stopped. */
static const char *read_pattern(const char *at, struct buf *out)
{
    buf_clear(out);
    for (bool quoted = false; *at != 0 && (quoted || (*at != '.' && *at != ' ')); at++) {
        if (*at == '"' && quoted && at[1] == '"') buf_put_u8(out, (uint8_t)*at++);
        else if (*at == '"') quoted = !quoted;
        else if (strchr("%_\\", *at) != NULL) buf_printf(out, "\\%c", *at);
        else if (!quoted && (*at == '*' || *at == '?')) buf_put_u8(out, *at == '*' ? '%' : '_');
        else buf_put_u8(out, (uint8_t)(!quoted && *at >= 'A' && *at <= 'Z' ? *at + 32 : *at));
    }
    return at;
}

/* Without a pattern, the objects of all the users' schemas match. A bare name is looked for in the search path. */
static bool put_filter(struct buf *sql, const struct listing *listing, const char *pattern)
{
    struct buf like = {0};
    const char *rest = read_pattern(pattern, &like);
    if (listing->is_visible != NULL && *rest == '.') {
        buf_printf(sql, " AND n.nspname LIKE ");
        shell_put_literal(sql, buf_view(&like));
        rest = read_pattern(rest + 1, &like);
    } else if (listing->is_visible != NULL) {
        buf_printf(sql, " AND %s", *pattern != 0 ? listing->is_visible : IS_USERS_SCHEMA);
    }
    if (like.n != 0) {
        buf_printf(sql, " AND %s LIKE ", listing->name);
        shell_put_literal(sql, buf_view(&like));
    }
    buf_put_u8(sql, 0);
    buf_deinit(&like);
    return *rest == 0;
}

static void collect(void *ctx, const struct bytes *values, size_t count)
{
    for (size_t i = 0; i < count; i++) buf_put_lp(ctx, values[i]);
}

/* Appends the result's values to `out`, each with its length before it. Without `out`, it prints them. */
static bool __attribute__((format(printf, 3, 4))) ask(struct shell *shell, struct buf *out, const char *format, ...)
{
    char sql[4096];
    struct error err = {0};
    va_list arguments;
    va_start(arguments, format);
    size_t size = (size_t)vsnprintf(sql, sizeof sql, format, arguments);
    va_end(arguments);
    if (size >= sizeof sql) return shell_fail(shell, "the pattern is too long");
    struct sql_client_handler handler = out != NULL ? (struct sql_client_handler){.row = collect, .ctx = out}
                                                    : output_begin(&shell->output);
    return sql_client_query(shell->client, sql, &handler, &err) == ST_OK || shell_fail(shell, "%s", err.text);
}

bool shell_show_own_schema(struct shell *shell, struct bytes name)
{
    struct buf changed = {0};
    struct error ignored;
    if (!bytes_equal_nocase(bytes_of(name.p, MIN(name.n, strlen("cairn."))), "cairn.")) return false;
    (void)sql_client_query(shell->client,
                           "SELECT set_config('cairn.show_own_schema', 'on', false) "
                           "WHERE current_setting('cairn.show_own_schema') <> 'on'",
                           &(struct sql_client_handler){.row = collect, .ctx = &changed}, &ignored);
    bool was_hidden = changed.n != 0;
    buf_deinit(&changed);
    return was_hidden;
}

void shell_hide_own_schema(struct shell *shell)
{
    struct error ignored; /* a transaction that has failed takes the setting back by itself */
    (void)sql_client_query(shell->client, "SET cairn.show_own_schema = off", NULL, &ignored);
}

static void print_indented(const char *indent, struct bytes text)
{
    struct buf shown = {0};
    for (size_t from = 0, at = 0; text.n != 0 && at <= text.n; at++) {
        if (at < text.n && text.p[at] != '\n') continue;
        buf_printf(&shown, "%s", indent);
        output_put_printable(&shown, bytes_of(text.p + from, at - from));
        buf_put_u8(&shown, '\n');
        from = at + 1;
    }
    if (shown.n != 0) fwrite(shown.p, 1, shown.n, stdout);
    buf_deinit(&shown);
}

static bool describe_relation(struct shell *shell, struct bytes title, unsigned long long oid, bool with_comments)
{
    if (!shell->output.is_for_scripts) print_indented("", title);
    shell->output.omits_count = true;
    bool ok = ask(
        shell, NULL,
        "SELECT attname AS \"Column\", format_type(atttypid, atttypmod) AS \"Type\", "
        "CASE WHEN attnotnull THEN 'not null' END AS \"Nullable\", "
        "CASE WHEN attidentity = 'a' THEN 'generated always as identity' "
        "WHEN attidentity = 'd' THEN 'generated by default as identity' "
        "WHEN attgenerated = 's' THEN 'generated always as (' || pg_get_expr(adbin, adrelid, true) || ') stored' "
        "ELSE pg_get_expr(adbin, adrelid, true) END AS \"Default\"%s "
        "FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum "
        "WHERE attrelid = '%llu' AND attnum > 0 AND NOT attisdropped ORDER BY attnum",
        with_comments ? ", col_description(attrelid, attnum) AS \"Comment\"" : "", oid);
    shell->output.omits_count = false;
    for (size_t i = 0; ok && !shell->output.is_for_scripts && i < ARRAY_COUNT(sections); i++) {
        struct buf values = {0};
        ok = ask(shell, &values, "%s '%llu' ORDER BY 1", sections[i].query, oid);
        if (values.n != 0) printf("%s:\n", sections[i].title);
        for (struct reader in = reader_of(buf_view(&values)); reader_left(&in) != 0;)
            print_indented("    ", reader_lp(&in));
        buf_deinit(&values);
    }
    return ok;
}

static bool describe_matches(struct shell *shell, const char *pattern, const char *filter, bool with_comments)
{
    struct buf found = {0};
    bool ok = ask(shell, &found,
                  "SELECT initcap(" KIND_NAME ") || ' \"' || n.nspname || '.' || c.relname || '\"', c.oid "
                  "FROM " RELATIONS " WHERE true%s ORDER BY n.nspname, c.relname",
                  filter);
    if (ok && found.n == 0) ok = shell_fail(shell, "no relation is named %s", pattern);
    for (struct reader in = reader_of(buf_view(&found)); ok && reader_left(&in) != 0;) {
        struct bytes title = reader_lp(&in);
        uint64_t oid;
        ok = bytes_to_u64(reader_lp(&in), &oid) && describe_relation(shell, title, oid, with_comments);
        if (reader_left(&in) != 0) putchar('\n');
    }
    buf_deinit(&found);
    return ok;
}

bool shell_describe(struct shell *shell, const char *command, bool with_comments, const char *pattern)
{
    const struct listing *listing = listings;
    while (strcmp(listing->command, *command == 'l' ? "l" : command) != 0) listing++;
    struct buf filter = {0};
    bool ok;
    if (!put_filter(&filter, listing, pattern))
        ok = shell_fail(shell, "'%s' is not one pattern: put a name with blanks or dots in double quotes", pattern);
    else if (listing == listings && *pattern != 0)
        ok = describe_matches(shell, pattern, (const char *)filter.p, with_comments);
    else
        ok = ask(shell, NULL, "SELECT %s%s%s%s FROM %s%s ORDER BY 1, 2", listing->columns, with_comments ? ", " : "",
                 with_comments ? listing->comment : "", with_comments ? " AS \"Comment\"" : "", listing->source,
                 (const char *)filter.p);
    buf_deinit(&filter);
    return ok;
}
