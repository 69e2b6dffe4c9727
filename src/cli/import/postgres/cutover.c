/* cutover.c - shows that Cairn has all that the source has, and ends the import.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The source's tables are locked against writers from before the last wait until Cairn has committed. A writer that turns
 * up shows that the application still runs, and its later writes would be lost, so it ends the cutover. */
#include "cli/import/postgres/import_internal.h"

static bool check_schema(struct import *im, struct dump *out)
{
    struct remote_rows rows;
    return read_schema(im, false, out) &&
           ask(im, SOURCE, &rows,
               "SELECT obj_description(oid, 'pg_publication') FROM pg_publication WHERE pubname = '%s'", im->slot) &&
           (im->options->accept_schema || rows.count == 0 ||
            check_schema_unchanged(im, out, remote_value(&rows, 0, 0)));
}

/* Of a table or a sequence that Cairn lacks. */
static bool may_leave_out(struct import *im, const char *name)
{
    if (im->options->skip_refused) say("left out: %s", name);
    return im->options->skip_refused ||
           sql_fail(&im->err, IMPORT_FAILED, "Cairn lacks %s. Create it, or leave it out with --skip-refused", name);
}

/* ---- writers ---- */

static bool check_no_writers(struct import *im)
{
    struct remote_rows rows;
    if (!ask(im, SOURCE, &rows,
             "SELECT l.pid, c.oid::regclass FROM pg_locks l JOIN pg_class c ON c.oid = l.relation "
             "JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.relkind IN ('r', 'p') AND " IS_USERS_RELATION
             " AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database()) "
             "AND l.mode IN ('RowExclusiveLock', 'AccessExclusiveLock') AND l.pid NOT IN (SELECT pid FROM "
             "pg_stat_activity WHERE backend_type = 'autovacuum worker') LIMIT 1"))
        return false;
    return rows.count == 0 ||
           sql_fail(&im->err, IMPORT_FAILED, "process %s of the source is writing to %s. Stop the application first",
                    remote_value(&rows, 0, 0), remote_value(&rows, 0, 1));
}

static bool lock_source(struct import *im, const struct source_tables *tables)
{
    if (!check_no_writers(im) || !connect_to_source(im, SOURCE_LOCKS) ||
        !ask(im, SOURCE_LOCKS, NULL, "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = '3s'"))
        return false;
    for (const struct source_table *table = tables->items; table < tables->items + tables->count; table++) {
        if (!table->is_in_target) continue;
        if (ask(im, SOURCE_LOCKS, NULL, "LOCK %s%s IN SHARE MODE", table->only, table->name)) continue;
        return !import_error_passes(im->err.sqlstate) && sql_hint(&im->err, "Stop the application first");
    }
    return true;
}

/* ---- rows ---- */

/* The checksum is a sum, so the order of the rows does not matter. */
static bool compare_table(struct import *im, const struct source_table *table, bool *out_equal, const char **out_text)
{
    const char *sql = arena_printf(&im->arena,
                                   "SELECT count(*), sum(('x' || left(md5(convert_to(ROW(%s)::text, 'UTF8')), 15))"
                                   "::bit(60)::bigint) FROM %s%s",
                                   table->columns, table->only, table->name);
    struct remote_rows theirs, ours;
    char first[32], second[32];
    if (!ask_both(im, sql, &theirs, &ours)) return sql_hint(&im->err, "This was in comparing %s", table->shown);
    bool counts_agree = number_in(&theirs, 0, 0) == number_in(&ours, 0, 0);
    *out_equal = counts_agree && strcmp(remote_value(&theirs, 0, 1), remote_value(&ours, 0, 1)) == 0;
    cli_thousands(number_in(&theirs, 0, 0), first);
    cli_thousands(number_in(&ours, 0, 0), second);
    *out_text = counts_agree ? arena_printf(&im->arena, "%s rows%s", first, *out_equal ? "" : ", but other checksums")
                             : arena_printf(&im->arena, "%s rows at the source, %s in Cairn", first, second);
    return true;
}

static bool copy_again(struct import *im, const struct source_table *table)
{
    const char *list = *table->stored_columns != 0 ? arena_printf(&im->arena, "(%s)", table->stored_columns) : "";
    return ask(im, TARGET, NULL, "BEGIN; SET LOCAL session_replication_role = replica; DELETE FROM %s%s", table->only,
               table->name) &&
           copy_between(im, SOURCE_LOCKS,
                        arena_printf(&im->arena, "COPY (SELECT %s FROM %s%s) TO STDOUT", table->stored_columns,
                                     table->only, table->name),
                        arena_printf(&im->arena, "COPY %s %s FROM STDIN", table->name, list)) &&
           ask(im, TARGET, NULL, "COMMIT");
}

bool compare_tables(struct import *im)
{
    const struct source_tables *tables = &im->tables;
    for (const struct source_table *table = tables->items; table < tables->items + tables->count; table++) {
        const char *text;
        bool equal;
        if (!table->is_in_target) continue;
        if (!check_no_writers(im) || !compare_table(im, table, &equal, &text)) return false;
        bool copies = !equal && (table->following != FOLLOW_ALL || im->options->recopy);
        if (copies && !(copy_again(im, table) && compare_table(im, table, &equal, &text))) return false;
        import_compared(im->run, equal, "%s, %s%s", table->shown, text, copies ? ", copied now" : "");
    }
    return im->run->different == 0 ||
           sql_fail(&im->err, IMPORT_FAILED, "%zu of the tables differ, and the import goes on%s", im->run->different,
                    im->options->recopy ? "" : ". --recopy replaces their rows by the source's");
}

/* ---- the rest ---- */

bool carry_sequence(struct import *im, const char *name)
{
    struct remote_rows state;
    return ask(im, SOURCE, &state, "SELECT last_value, is_called FROM %s", name) &&
           ask(im, TARGET, NULL, "SELECT setval(%s, %s::bigint, %s)", literal(im, name),
               literal(im, remote_value(&state, 0, 0)), is_true(&state, 0, 1) ? "true" : "false");
}

static bool carry_sequences(struct import *im)
{
    struct remote_rows sequences;
    size_t count = 0;
    if (!ask(im, SOURCE, &sequences,
             "SELECT nspname, relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace "
             "WHERE relkind = 'S' AND " IS_USERS_RELATION))
        return false;
    for (size_t i = 0; i < sequences.count; i++) {
        const char *name = name_in_sql(im, remote_value(&sequences, i, 0), remote_value(&sequences, i, 1));
        bool exists;
        if (!exists_in_target(im, name, &exists) || (!exists && !may_leave_out(im, name))) return false;
        if (exists && !carry_sequence(im, name)) return false;
        count += exists;
    }
    say("Carried over %zu sequences.", count);
    return true;
}

/* In the dump's order, as one may read another. */
static bool refresh_views(struct import *im, const struct dump *dump)
{
    for (const struct dump_entry *entry = dump->entries; entry != NULL && entry < dump->entries + dump->count;
         entry++) {
        struct remote_rows rows;
        bool exists;
        if (strcmp(entry->type, "MATERIALIZED VIEW") != 0) continue;
        if (!ask(im, SOURCE, &rows,
                 "SELECT schemaname, matviewname FROM pg_matviews WHERE ispopulated AND (translate(schemaname, "
                 "E'\\n\\r', '  '), translate(matviewname, E'\\n\\r', '  ')) = (%s, %s)",
                 literal(im, entry->schema), literal(im, entry->name)))
            return false;
        if (rows.count == 0) continue;
        const char *name = name_in_sql(im, remote_value(&rows, 0, 0), remote_value(&rows, 0, 1));
        if (!exists_in_target(im, name, &exists) ||
            !(exists ? ask(im, TARGET, NULL, "REFRESH MATERIALIZED VIEW %s", name) : may_leave_out(im, name)))
            return false;
    }
    return true;
}

bool settle_source(struct import *im)
{
    struct source_tables *tables = &im->tables;
    if (!check_schema(im, &im->dump) || !start_following(im, tables)) return false;
    for (size_t i = 0; i < tables->count; i++)
        if (!tables->items[i].is_in_target && !may_leave_out(im, tables->items[i].shown)) return false;
    /* The first wait may be long, and holds up nobody. */
    return check_no_writers(im) && await_source(im) && lock_source(im, tables) && await_source(im);
}

/* Asking SOURCE_LOCKS shows that its locks have lasted. */
bool cut_over(struct import *im)
{
    if (!carry_sequences(im) || !ask(im, TARGET, NULL, "BEGIN") || !create_late_objects(im, &im->dump) ||
        !refresh_views(im, &im->dump) || !check_no_writers(im) || !ask(im, SOURCE_LOCKS, NULL, "SELECT") ||
        !ask(im, TARGET, NULL,
             "ALTER SUBSCRIPTION " SUBSCRIPTION " DISABLE; ALTER SUBSCRIPTION " SUBSCRIPTION
             " RENAME TO " DONE_SUBSCRIPTION "; COMMIT"))
        return false;
    im->is_done = true;
    return ask(im, SOURCE_LOCKS, NULL, "COMMIT");
}
