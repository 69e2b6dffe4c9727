/* schema.c - checks what Cairn would refuse, and creates the source's objects.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The check is the real thing: each object is created under a savepoint, and the transaction commits only if all is well. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes_map.h"
#include "base/hash.h"
#include "cli/import/postgres/import_internal.h"

#define NO_PUBLICATION "42704"
#define CANNOT_CONNECT "08001"

struct check {
    struct import *im;
    size_t refused, obstacles; /* --skip-refused passes over the first kind only */
    bool made_database;
};

static bool starts_with(const char *text, const char *prefix) { return strncmp(text, prefix, strlen(prefix)) == 0; }

static const char *label_of(struct import *im, const struct dump_entry *entry)
{
    bool has_schema = strcmp(entry->schema, "-") != 0;
    return arena_printf(&im->arena, "%s %s%s%s", entry->type, has_schema ? entry->schema : "", has_schema ? "." : "",
                        entry->name);
}

/* These wait for the cutover. A trigger could repeat what it did at the source, and a check that pg_dump gives apart from
 * its table is NOT VALID, so the rows to copy may break it. A setting could hinder the copy. */
static bool is_late(const struct dump_entry *entry)
{
    if (strcmp(entry->type, "COMMENT") == 0)
        return starts_with(entry->name, "TRIGGER ") || starts_with(entry->name, "CONSTRAINT ");
    return strcmp(entry->type, "TRIGGER") == 0 || strcmp(entry->type, "CHECK CONSTRAINT") == 0 ||
           strcmp(entry->type, "SETTING") == 0;
}

/* After a step under the savepoint `entry` has failed. If Cairn has refused it, the transaction goes on. */
static bool take_refusal(struct import *im, struct sql_error *out_refusal)
{
    *out_refusal = im->err;
    snprintf(out_refusal->hint, sizeof out_refusal->hint, "%s", sql_client_error_hint(im->target));
    bool passes = import_error_passes(im->err.sqlstate) && strcmp(im->err.sqlstate, CANNOT_CONNECT) != 0;
    return !passes && ask(im, TARGET, NULL, "ROLLBACK TO entry; RELEASE entry");
}

/* If Cairn refuses the statements, *out_refusal gets the error and the transaction goes on. Else its SQLSTATE is "". */
static bool try_statements(struct import *im, const char *sql, struct sql_error *out_refusal)
{
    out_refusal->sqlstate[0] = 0;
    return ask(im, TARGET, NULL, "SAVEPOINT entry") &&
           (ask(im, TARGET, NULL, "%s\n; RELEASE entry", sql) || take_refusal(im, out_refusal));
}

static bool create_entries(struct check *check, const struct dump *dump, bool late, bool may_exist)
{
    struct import *im = check->im;
    for (size_t i = 0; i < dump->count; i++) {
        const struct dump_entry *entry = &dump->entries[i];
        struct sql_error refusal;
        if (is_late(entry) != late) continue;
        if (!try_statements(im, entry->sql, &refusal)) return false;
        if (*refusal.sqlstate == 0 || (may_exist && strcmp(refusal.sqlstate, "42710") == 0)) continue;
        say("refused: %s: %s", label_of(im, entry), refusal.message);
        check->refused++;
    }
    return true;
}

static bool check_refusals(const struct check *check)
{
    return check->refused == 0 || check->im->options->skip_refused ||
           sql_fail(
               &check->im->err, IMPORT_FAILED,
               "Cairn refuses %zu of the source's objects. Change them there, or leave them out with --skip-refused",
               check->refused);
}

static bool revoke_from_public(struct check *check)
{
    struct dump revocations;
    if (!read_revocations(check->im, check->im->options->with_grants, &revocations)) return false;
    for (size_t i = 0; i < revocations.count; i++)
        if (strcmp(revocations.entries[i].type, DEFINER_ENTRY) == 0)
            say("note: %s will run with your rights and not its owner's, so it needs a grant of EXECUTE",
                revocations.entries[i].name);
    return create_entries(check, &revocations, false, false);
}

/* These rows are late too, as the jobs of pg_cron would run beside the source's. */
static bool copy_rows_of_extensions(struct check *check)
{
    struct import *im = check->im;
    struct extension_data *all;
    size_t count;
    if (!list_extension_data(im, &all, &count)) return false;
    for (size_t i = 0; i < count; i++) {
        struct sql_error refusal;
        if (!ask(im, TARGET, NULL, "SAVEPOINT entry")) return false;
        if (copy_extension_data(im, &all[i]) && ask(im, TARGET, NULL, "RELEASE entry")) continue;
        if (!take_refusal(im, &refusal)) return false;
        say("refused: the content of %s: %s", all[i].shown, refusal.message);
        check->refused++;
    }
    return true;
}

static bool create_late(struct check *check, const struct dump *dump, bool may_exist)
{
    struct dump settings;
    return create_entries(check, dump, true, may_exist) && copy_rows_of_extensions(check) &&
           read_settings(check->im, &settings) && create_entries(check, &settings, true, false);
}

/* The source may have revoked more since the import began. Only the first command knows whether owners were kept. */
bool create_late_objects(struct import *im, const struct dump *dump)
{
    struct check check = {im};
    struct dump revocations;
    return read_revocations(im, true, &revocations) && create_entries(&check, &revocations, false, false) &&
           create_late(&check, dump, true) && check_refusals(&check);
}

/* ---- the source ---- */

static bool check_source(struct check *check)
{
    static const char obstacles[] =
        "SELECT what FROM (VALUES (current_setting('wal_level') <> 'logical', 'it needs wal_level = logical, and a restart'),"
        "(pg_is_in_recovery(), 'it is a standby: name its primary'),"
        "(current_setting('max_replication_slots')::int < (SELECT count(*) + 2 FROM pg_replication_slots),"
        " 'it needs two free replication slots: raise max_replication_slots'),"
        "(current_setting('max_wal_senders')::int < (SELECT count(*) + 2 FROM pg_stat_replication),"
        " 'it needs two free WAL senders: raise max_wal_senders'),"
        "(NOT has_database_privilege(current_database(), 'CREATE'), 'the user needs CREATE on the database, to publish')"
        ") v (applies, what) WHERE applies UNION ALL "
        "SELECT 'row-level security hides rows of ' || c.oid::regclass || ': the user needs BYPASSRLS' "
        "FROM pg_class c WHERE relrowsecurity AND row_security_active(c.oid)";
    struct import *im = check->im;
    struct remote_rows rows;
    if (!ask(im, SOURCE, &rows, "%s", obstacles)) return false;
    for (size_t i = 0; i < rows.count; i++) say("source: %s", remote_value(&rows, i, 0));
    check->obstacles += rows.count;
    if (!ask(im, SOURCE, &rows, "SELECT count(*) FROM pg_largeobject_metadata")) return false;
    if (number_in(&rows, 0, 0) == 0) return true;
    say("refused: large objects, of which there are %s", remote_value(&rows, 0, 0));
    check->refused++;
    return true;
}

/* Without their owners, views and SECURITY DEFINER routines run as the administrator who imports them, past all policies. */
static bool check_owners_may_go(struct check *check)
{
    static const char obeying[] =
        "WITH obeys AS (SELECT r.oid AS obeying, t.oid AS guarded FROM pg_roles r, pg_class t WHERE relrowsecurity AND "
        "NOT rolsuper AND NOT rolbypassrls AND (relforcerowsecurity OR NOT pg_has_role(r.oid, relowner, 'USAGE')) AND "
        "NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = t.oid AND deptype = 'e')) "
        "SELECT v.oid::regclass::text FROM pg_class v JOIN pg_rewrite w ON ev_class = v.oid JOIN pg_depend d ON "
        "classid = 'pg_rewrite'::regclass AND objid = w.oid AND refclassid = 'pg_class'::regclass JOIN obeys ON "
        "obeying = v.relowner AND guarded = refobjid WHERE v.relkind IN ('v', 'm') AND NOT EXISTS (SELECT FROM "
        "pg_options_to_table(v.reloptions) WHERE CASE option_name WHEN 'security_invoker' THEN option_value::boolean END) "
        "UNION SELECT oid::regprocedure::text FROM pg_proc WHERE prosecdef AND proowner IN (SELECT obeying FROM obeys)";
    struct remote_rows rows;
    if (!ask(check->im, SOURCE, &rows, "%s", obeying)) return false;
    for (size_t i = 0; i < rows.count; i++)
        say("source: %s obeys the row policies of its owner: create the roles in Cairn, and give --with-grants",
            remote_value(&rows, i, 0));
    check->obstacles += rows.count;
    return true;
}

static bool check_tables(struct check *check)
{
    struct source_tables tables;
    if (!list_tables(check->im, &tables)) return false;
    for (const struct source_table *table = tables.items; table < tables.items + tables.count; table++) {
        if (!table->is_in_target) continue;
        if (!table->is_owned) say("source: the user must own %s, to publish it", table->shown);
        check->obstacles += !table->is_owned;
        if (table->following == FOLLOW_NOTHING)
            say("note: %s %s, so the cutover copies it", table->shown,
                table->is_logged ? "has a unique index but no replica identity" : "is unlogged");
        if (table->following == FOLLOW_INSERTS)
            say("note: %s has no replica identity, so only its insertions are followed", table->shown);
    }
    return true;
}

/* ---- the database ---- */

/* As the options of CREATE DATABASE. The column with ICU's locale differs between versions. */
static bool read_locale(struct import *im, enum server server, const char **out)
{
    struct remote_rows rows;
    if (!ask(im, server, &rows,
             "SELECT datcollate, datctype, to_jsonb(d) ->> 'datlocprovider', coalesce(to_jsonb(d) ->> 'daticulocale', "
             "to_jsonb(d) ->> 'datlocale') FROM pg_database d WHERE datname = current_database()"))
        return false;
    const char *provider = remote_value(&rows, 0, 2), *locale = literal(im, remote_value(&rows, 0, 3));
    *out = *provider == 'i' ? arena_printf(&im->arena, "LOCALE_PROVIDER icu ICU_LOCALE %s", locale)
           : *provider == 'b'
               ? arena_printf(&im->arena, "LOCALE %s", locale)
               : arena_printf(&im->arena, "LC_COLLATE %s LC_CTYPE %s", literal(im, remote_value(&rows, 0, 0)),
                              literal(im, remote_value(&rows, 0, 1)));
    return true;
}

static bool open_database(struct check *check)
{
    struct import *im = check->im;
    const char *name = remote_identifier(&im->arena, im->options->database), *theirs, *ours;
    struct remote_rows rows;
    if (!read_locale(im, SOURCE, &theirs)) return false;
    if (!im->has_database) {
        check->made_database = ask(im, TARGET, NULL, "CREATE DATABASE %s %s", name, theirs);
        if (!check->made_database) {
            struct sql_error refusal = im->err;
            if (import_error_passes(refusal.sqlstate) || !ask(im, TARGET, NULL, "CREATE DATABASE %s", name))
                return false;
            say("refused: the locale: %s", refusal.message);
            check->refused++;
            check->made_database = true;
        }
        return connect_to_target(im, im->options->database);
    }
    if (!read_locale(im, TARGET, &ours) ||
        !ask(im, TARGET, &rows, "SELECT 1 FROM pg_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema')"))
        return false;
    if (rows.count != 0)
        return sql_fail(&im->err, IMPORT_FAILED, "database %s has tables already: name another with --database", name);
    if (strcmp(ours, theirs) != 0)
        say("note: text may sort differently: the source has %s, and %s has %s", theirs, name, ours);
    return true;
}

/* The node's own connection is tried by asking for publications that do not exist yet. */
static bool create_subscription(struct check *check)
{
    struct import *im = check->im;
    const char *slot = arena_printf(&im->arena, SUBSCRIPTION "_%016" PRIx64, env_random_u64(im->env));
    struct sql_error refusal = {0};
    if (!ask(im, TARGET, NULL,
             "CREATE SUBSCRIPTION " SUBSCRIPTION " CONNECTION %s PUBLICATION %s, %s_inserts WITH (connect = false, "
             "slot_name = %s)",
             connection_literal(im), slot, slot, slot) ||
        !try_statements(im, "ALTER SUBSCRIPTION " SUBSCRIPTION " REFRESH PUBLICATION", &refusal))
        return false;
    if (strcmp(refusal.sqlstate, NO_PUBLICATION) == 0) return true;
    if (strcmp(refusal.sqlstate, CANNOT_CONNECT) == 0) say("source: a node %s", refusal.message);
    else say("source: %s%s%s", refusal.message, *refusal.hint != 0 ? ". " : "", refusal.hint);
    check->obstacles++;
    return true;
}

static bool check_and_create(struct check *check)
{
    struct import *im = check->im;
    struct dump dump;
    if (!check_source(check) || (!im->options->with_grants && !check_owners_may_go(check)) ||
        !read_schema(im, im->options->with_grants, &dump) || !open_database(check) || !ask(im, TARGET, NULL, "BEGIN") ||
        !create_subscription(check) || !create_entries(check, &dump, false, false) || !revoke_from_public(check) ||
        !ask(im, TARGET, NULL, "SAVEPOINT late") || !create_late(check, &dump, false) ||
        !ask(im, TARGET, NULL, "ROLLBACK TO late") || !check_tables(check))
        return false;
    if (check->obstacles != 0) return sql_fail(&im->err, IMPORT_FAILED, "the source is not ready: mend what is listed");
    if (!check_refusals(check)) return false;
    say("Checked %zu objects; %zu refused.", dump.count, check->refused);
    return true;
}

bool import_schema(struct import *im)
{
    struct check check = {im};
    bool ok = check_and_create(&check);
    if (ok && !im->options->check) return ask(im, TARGET, NULL, "COMMIT");
    if (!check.made_database) return ok;
    struct sql_error cause = im->err;
    bool dropped = connect_to_target(im, "cairn") &&
                   ask(im, TARGET, NULL, "DROP DATABASE %s", remote_identifier(&im->arena, im->options->database));
    if (!ok) im->err = cause;
    return ok && dropped;
}

/* ---- changes of the schema ---- */

static const char *digest_line(struct import *im, const struct dump_entry *entry)
{
    return arena_printf(&im->arena, "%016" PRIx64 " %s", hash64(bytes_str(entry->sql), 0), label_of(im, entry));
}

enum { DIGEST_BYTES = 17 }; /* of a line, before its label */

/* Late objects are left out, as the cutover creates them as they are then. */
const char *schema_digests(struct import *im, const struct dump *dump)
{
    struct buf lines = {0};
    for (size_t i = 0; i < dump->count; i++)
        if (!is_late(&dump->entries[i])) buf_printf(&lines, "%s\n", digest_line(im, &dump->entries[i]));
    const char *text = arena_string(&im->arena, buf_view(&lines));
    buf_deinit(&lines);
    return text;
}

static bool next_line(const char **text, struct bytes *out)
{
    *out = bytes_of(*text, strcspn(*text, "\n"));
    *text += out->n + ((*text)[out->n] != 0);
    return out->n > DIGEST_BYTES;
}

/* Lists the lines of `text` that `other` lacks. Both are compared from byte `from` on. */
static size_t list_missing(struct import *im, const char *what, const char *text, const char *other, size_t from)
{
    struct bytes_map known = {0};
    struct bytes line;
    size_t count = 0;
    while (next_line(&other, &line)) {
        struct bytes key = bytes_of(line.p + from, line.n - from);
        if (bytes_map_get(&known, key) == NULL) bytes_map_add(&known, key, im);
    }
    while (next_line(&text, &line)) {
        if (bytes_map_get(&known, bytes_of(line.p + from, line.n - from)) != NULL) continue;
        say("%s at the source: %.*s", what, (int)(line.n - DIGEST_BYTES), line.p + DIGEST_BYTES);
        count++;
    }
    bytes_map_deinit(&known);
    return count;
}

bool check_schema_unchanged(struct import *im, const struct dump *dump, const char *digests)
{
    const char *now = schema_digests(im, dump);
    size_t count = list_missing(im, "new or changed", now, digests, 0);
    count += list_missing(im, "dropped", digests, now, DIGEST_BYTES);
    return count == 0 ||
           sql_fail(&im->err, IMPORT_FAILED,
                    "the source's schema has changed since the import began. Make the same changes in Cairn, and add "
                    "--accept-schema");
}
