/* restore_table.c - the part of `cairn backup restore --database … --table …` that speaks SQL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Queries of the scratch database's catalogs give the statements that make the table again. Each partition or child is made and
 * filled as a table of its own, and attached afterwards. */
#include "cli/backup/restore_table.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hash.h"
#include "cli/cli.h"
#include "cli/client/sql_client.h"
#include "scalar/value/value.h"
#include "sql/catalog/roles/privileges.h"

enum { COPY_BYTES = 256 << 10 };

/* These follow a first query, `asked`. `named` has the table, its partitions or children, and their indexes and sequences, with the names that they
 * get: `t` has the tables among them, `s` the sequences and `i` the indexes. */
static const char PARTS[] =
    ", inherited AS (SELECT * FROM pg_inherits WHERE inhparent NOT IN (SELECT partrelid FROM pg_partitioned_table)), "
    "family(oid) AS (SELECT oid FROM asked UNION SELECT inhrelid FROM inherited JOIN family ON inhparent = family.oid), "
    "tree(oid, parent, level) AS (SELECT oid, 0::oid, 0 FROM family UNION ALL "
    "  SELECT inhrelid, inhparent, level + 1 FROM pg_inherits JOIN tree ON inhparent = tree.oid "
    "  JOIN pg_partitioned_table ON partrelid = inhparent), "
    "owned AS (SELECT objid AS oid, refobjid AS owner, refobjsubid AS attnum, deptype FROM pg_depend "
    "  JOIN pg_sequence ON seqrelid = objid WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_class'::regclass "
    "  AND deptype IN ('a', 'i') AND refobjid IN (SELECT oid FROM tree)), "
    "renamed AS (SELECT c.oid, nspname, CASE WHEN starts_with(relname, old) THEN new || substr(relname, length(old) + 1) "
    "  WHEN old = new THEN relname ELSE new || '_' || relname END AS name, old <> new AS is_copy "
    "  FROM asked, pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid IN (SELECT oid FROM tree UNION ALL "
    "  SELECT oid FROM owned UNION ALL SELECT indexrelid FROM pg_index WHERE indrelid IN (SELECT oid FROM tree))), "
    "named AS (SELECT *, format('%I.%I', nspname, name) AS path FROM renamed), "
    "t AS (SELECT named.*, parent, level, relname, relkind, relpartbound, reloptions, relrowsecurity, relforcerowsecurity "
    "  FROM tree JOIN named USING (oid) JOIN pg_class USING (oid)), "
    "s AS (SELECT named.*, owner, attnum, deptype, seqtypid, last_value, format('INCREMENT %s MINVALUE %s MAXVALUE %s START %s CACHE %s %sCYCLE', "
    "  seqincrement, seqmin, seqmax, seqstart, seqcache, CASE WHEN NOT seqcycle THEN 'NO ' END) AS options "
    "  FROM owned JOIN named USING (oid) JOIN pg_class USING (oid) JOIN pg_sequence ON seqrelid = oid "
    "  JOIN pg_sequences ON (schemaname, sequencename) = (nspname, relname)), "
    "i AS (SELECT named.*, indrelid, indisunique, indisvalid, reloptions, pg_get_expr(indpred, indrelid) AS predicate, "
    "  (SELECT array_to_string(p.options, ', ') FROM cairn.index_placements p WHERE (p.schema_name, p.name) = (nspname, relname)) AS placed "
    "  FROM pg_index JOIN named ON named.oid = indexrelid JOIN pg_class USING (oid)) ";

static const char *const BEFORE_ROWS[] = {
    "SELECT DISTINCT format('CREATE SCHEMA IF NOT EXISTS %I', nspname) FROM t WHERE nspname <> 'public'",

    "SELECT format('CREATE SEQUENCE %s AS %s %s', path, format_type(seqtypid, NULL), options) FROM s WHERE deptype = 'a'",

    "SELECT format('CREATE TABLE %s (%s%s)%s%s', path, "
    "  (SELECT string_agg(format('%I %s%s%s%s', attname, format_type(atttypid, atttypmod), "
    "    CASE WHEN attcollation <> typcollation THEN (SELECT format(' COLLATE %s.%I', collnamespace::regnamespace, collname) "
    "      FROM pg_collation WHERE oid = attcollation) END, "
    "    CASE WHEN attnotnull THEN ' NOT NULL' END, "
    "    CASE WHEN attgenerated = 's' THEN ' GENERATED ALWAYS AS (' || pg_get_expr(adbin, adrelid) || ') STORED' END), ', ' ORDER BY attnum) "
    "   FROM pg_attribute JOIN pg_type y ON y.oid = atttypid LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) "
    "   WHERE attrelid = t.oid AND attnum > 0 AND NOT attisdropped), "
    "  (SELECT format(', CONSTRAINT %I %s', i.name, pg_get_constraintdef(c.oid)) FROM pg_constraint c JOIN i ON i.oid = conindid "
    "   WHERE conrelid = t.oid AND contype = 'p'), "
    "  ' PARTITION BY ' || pg_get_partkeydef(t.oid), "
    "  (SELECT ' WITH (' || string_agg(format('%s = %L', option_name, option_value), ', ') || ')' FROM pg_options_to_table(reloptions || "
    "    (SELECT options FROM cairn.placements p WHERE (p.schema_name, p.name) = (nspname, relname) "
    "     AND NOT options <@ coalesce(reloptions, '{}'))))) FROM t ORDER BY level, oid",
};

static const char COPIES[] =
    "SELECT format('COPY %s%s TO STDOUT', oid::regclass, list), format('COPY %s%s FROM STDIN', path, list) FROM (SELECT *, "
    "  (SELECT ' (' || string_agg(quote_ident(attname), ', ' ORDER BY attnum) || ')' FROM pg_attribute "
    "   WHERE attrelid = t.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '') AS list FROM t) x WHERE relkind = 'r'";

static const char *const AFTER_ROWS[] = {
    "SELECT format('ALTER TABLE %s ADD CONSTRAINT %I %s%s', t.path, coalesce(i.name, conname), pg_get_constraintdef(c.oid), "
    "  ' WITH (' || placed || ')') FROM pg_constraint c JOIN t ON t.oid = conrelid LEFT JOIN i ON i.oid = conindid "
    "  WHERE contype IN ('c', 'u', 'x') ORDER BY c.oid",

    "SELECT format('CREATE %sINDEX %I ON %s%s%s', CASE WHEN indisunique THEN 'UNIQUE ' END, x.name, t.path, "
    "  CASE WHEN placed IS NULL THEN keys WHEN x.reloptions IS NULL THEN keys || ' WITH (' || placed || ')' "
    "  ELSE left(keys, -1) || ', ' || placed || ')' END, ' WHERE ' || predicate) FROM (SELECT *, "
    "  substr(d, strpos(d, indrelid::regclass::text || ' USING ') + length(indrelid::regclass::text)) AS keys FROM (SELECT *, "
    "  left(pg_get_indexdef(oid), length(pg_get_indexdef(oid)) - coalesce(length(' WHERE ' || predicate), 0)) AS d FROM i) y) x "
    "  JOIN t ON t.oid = indrelid WHERE indisvalid AND x.oid NOT IN "
    "  (SELECT conindid FROM pg_constraint WHERE contype IN ('p', 'u', 'x')) ORDER BY x.oid",

    "SELECT format('ALTER TABLE %s ATTACH PARTITION %s %s', p.path, t.path, pg_get_expr(t.relpartbound, t.oid)) "
    "  FROM t JOIN t p ON p.oid = t.parent ORDER BY t.level DESC, t.oid",

    "SELECT CASE deptype WHEN 'a' THEN format('ALTER SEQUENCE %s OWNED BY %s.%I', s.path, t.path, attname) "
    "  ELSE format('ALTER TABLE %s ALTER %I ADD GENERATED %s AS IDENTITY (SEQUENCE NAME %s %s)', t.path, attname, "
    "  CASE attidentity WHEN 'a' THEN 'ALWAYS' ELSE 'BY DEFAULT' END, s.path, options) END "
    "  FROM s JOIN t ON t.oid = owner JOIN pg_attribute a ON (attrelid, a.attnum) = (owner, s.attnum)",

    "SELECT format('SELECT setval(%L, %s)', path, last_value) FROM s WHERE last_value IS NOT NULL",

    "SELECT format('ALTER TABLE ONLY %s ALTER %I SET DEFAULT %s', t.path, attname, coalesce("
    "  (SELECT min(replace(d, format('%L::regclass', s.oid::regclass), format('%L::regclass', s.path))) FROM s "
    "   WHERE strpos(d, format('%L::regclass', s.oid::regclass)) > 0), d)) "
    "  FROM (SELECT *, pg_get_expr(adbin, adrelid) AS d FROM pg_attrdef) x JOIN t ON t.oid = adrelid "
    "  JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum) WHERE attgenerated = '' AND attidentity = ''",

    "SELECT format('ALTER TABLE %s %s ROW LEVEL SECURITY', path, verb) FROM t, "
    "  LATERAL (VALUES ('ENABLE', relrowsecurity), ('FORCE', relforcerowsecurity)) v(verb, is_on) WHERE is_on",

    "SELECT format('CREATE POLICY %I ON %s AS %s FOR %s TO %s%s%s', policyname, path, permissive, cmd, "
    "  (SELECT string_agg(quote_ident(role), ', ') FROM unnest(roles) role), ' USING (' || qual || ')', "
    "  ' WITH CHECK (' || with_check || ')') FROM pg_policies JOIN t ON (schemaname, tablename) = (nspname, relname) WHERE NOT is_copy",

    "SELECT pg_get_triggerdef(g.oid) || CASE WHEN tgenabled <> 'O' THEN format('; ALTER TABLE %s %s TRIGGER %I', path, "
    "  CASE tgenabled WHEN 'D' THEN 'DISABLE' WHEN 'A' THEN 'ENABLE ALWAYS' ELSE 'ENABLE REPLICA' END, tgname) ELSE '' END "
    "  FROM pg_trigger g JOIN t ON t.oid = tgrelid WHERE NOT tgisinternal AND (tgparentid = 0 OR level = 0) AND NOT is_copy",

    "SELECT format('COMMENT ON %s %s%s IS %L', CASE objsubid WHEN 0 THEN 'TABLE' ELSE 'COLUMN' END, path, "
    "  '.' || quote_ident(attname), description) FROM pg_description JOIN t ON t.oid = objoid "
    "  LEFT JOIN pg_attribute ON (attrelid, attnum) = (objoid, objsubid) WHERE classoid = 'pg_class'::regclass",

    "SELECT format('ALTER TABLE %s INHERIT %s', t.path, p.path) FROM inherited JOIN t ON t.oid = inhrelid "
    "  JOIN t p ON p.oid = inhparent ORDER BY inhrelid, inhseqno",
};

static const char MISSING_PARENTS[] =
    "SELECT path, inhparent::regclass FROM inherited JOIN t ON t.oid = inhrelid "
    "  WHERE inhparent NOT IN (SELECT oid FROM t) AND NOT is_copy ORDER BY 1, inhseqno";

static const char FOREIGN_KEYS[] =
    "SELECT format('ALTER TABLE %s ADD CONSTRAINT %I %s', path, conname, pg_get_constraintdef(c.oid)), conname "
    "  FROM pg_constraint c JOIN t ON t.oid = conrelid WHERE contype = 'f' AND (conparentid = 0 OR level = 0) AND NOT is_copy";

/* These read `given`, what the backup says of roles. The owner comes first, as it decides where grants are kept. */
static const char *const RIGHTS[] = {
    "SELECT DISTINCT format('ALTER TABLE %s OWNER TO %I', path, role) FROM t JOIN given USING (oid) "
    "  WHERE privilege = 'OWNER' AND role IN (SELECT rolname FROM pg_roles)",

    "SELECT DISTINCT format('GRANT %s%s ON %s %s TO %s%s', CASE WHEN relkind = 'S' AND privilege = 'INSERT' THEN 'USAGE' ELSE privilege END, "
    "  ' (' || quote_ident(attname) || ')', CASE relkind WHEN 'S' THEN 'SEQUENCE' ELSE 'TABLE' END, path, "
    "  CASE role WHEN '' THEN 'PUBLIC' ELSE quote_ident(role) END, CASE WHEN grantable THEN ' WITH GRANT OPTION' END) "
    "  FROM given JOIN named USING (oid) JOIN pg_class USING (oid) "
    "  LEFT JOIN pg_attribute a ON (attrelid, a.attnum) = (oid, given.attnum) AND NOT attisdropped "
    "  WHERE privilege <> 'OWNER' AND (given.attnum = 0 OR attname IS NOT NULL) AND (relkind <> 'S' OR privilege IN ('SELECT', 'INSERT', 'UPDATE')) "
    "  AND (role = '' OR role IN (SELECT rolname FROM pg_roles))",
};

static const char MISSING_ROLES[] =
    "SELECT DISTINCT role FROM given WHERE role <> '' AND role NOT IN (SELECT rolname FROM pg_roles) ORDER BY 1";

/* Both sessions write and read values in one way, whatever their databases and roles have as defaults. */
static const char SETTINGS[] =
    "SET search_path = pg_catalog; SET TimeZone = 'UTC'; SET DateStyle = 'ISO'; SET IntervalStyle = 'postgres'; "
    "SET extra_float_digits = 3; SET statement_timeout = 0; SET row_security = off";

/* ---- statements ---- */

static enum status open_database(const struct table_restore *t, const char *database, struct sql_client **out,
                                 struct error *err)
{
    if (t->user == NULL) return sql_client_open(t->address, database, out, err);
    return sql_client_open_as(t->address, database, t->user, t->password, out, err);
}

/* Runs `before`, a quoted name or literal, and `after`. */
static enum status run_with(struct sql_client *client, const char *before, void (*quote)(struct bytes, struct buf *),
                            const char *text, const char *after, const struct sql_client_handler *handler,
                            struct error *err)
{
    struct buf sql = {0};
    buf_printf(&sql, "%s", before);
    quote(bytes_str(text), &sql);
    buf_printf(&sql, "%s%c", after, 0);
    enum status st = sql_client_query(client, (const char *)sql.p, handler, err);
    buf_deinit(&sql);
    return st;
}

/* Appends each value with a zero byte after it. */
static void add_values(void *out, const struct bytes *values, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buf_put_bytes(out, values[i]);
        buf_put_u8(out, 0);
    }
}

static void put_path(const char *schema, const char *name, struct buf *out)
{
    sql_quote_identifier(bytes_str(schema), out);
    buf_put_u8(out, '.');
    sql_quote_identifier(bytes_str(name), out);
    buf_put_u8(out, 0);
}

struct copier {
    struct sql_client *source, *target;
    struct buf prefix;  /* of each query of the catalogs */
    struct buf values;  /* that the last one gave */
    size_t next;        /* among them */
    struct buf rows;    /* on their way */
    enum status status; /* of sending them */
    struct error *err;
};

static void put_prefix(const struct table_restore *t, struct buf *out)
{
    struct buf path = {0};
    put_path(t->schema, t->name, &path);
    buf_printf(out, "WITH RECURSIVE asked(oid, old, new) AS (SELECT ");
    sql_quote_literal(bytes_str((const char *)path.p), out);
    buf_printf(out, "::regclass::oid, ");
    sql_quote_literal(bytes_str(t->name), out);
    buf_printf(out, "::text, ");
    sql_quote_literal(bytes_str(t->new_name), out);
    buf_printf(out, "::text), given(oid, attnum, role, privilege, grantable) AS (VALUES (0::oid, 0, '', '', false)");
    buf_put_bytes(out, buf_view(&t->grants));
    buf_printf(out, ")%s", PARTS);
    buf_deinit(&path);
}

static enum status ask_catalogs(struct copier *c, const char *query)
{
    size_t prefix_bytes = c->prefix.n;
    buf_clear(&c->values);
    c->next = 0;
    buf_printf(&c->prefix, "%s%c", query, 0);
    c->prefix.n = prefix_bytes;
    return sql_client_query(c->source, (const char *)c->prefix.p,
                            &(struct sql_client_handler){.row = add_values, .ctx = &c->values}, c->err);
}

/* NULL at the end. */
static const char *next_value(struct copier *c)
{
    if (c->next == c->values.n) return NULL;
    const char *value = (const char *)c->values.p + c->next;
    c->next += strlen(value) + 1;
    return value;
}

static enum status run_statements(struct copier *c, const char *const *queries, size_t count)
{
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        st = ask_catalogs(c, queries[i]);
        for (const char *statement; st == ST_OK && (statement = next_value(c)) != NULL;)
            if ((st = sql_client_query(c->target, statement, NULL, c->err)) != ST_OK)
                error_prefix(c->err, st, "%.80s%s: ", statement, strlen(statement) > 80 ? "…" : "");
    }
    return st;
}

/* The table that a key refers to has gone on meanwhile, so it may be gone, or lack rows. */
static enum status add_foreign_keys(struct copier *c)
{
    enum status st = ask_catalogs(c, FOREIGN_KEYS);
    for (const char *statement; st == ST_OK && (statement = next_value(c)) != NULL;) {
        const char *name = next_value(c);
        st = sql_client_query(c->target, "SAVEPOINT foreign_key", NULL, c->err);
        if (st == ST_OK) st = sql_client_query(c->target, statement, NULL, c->err);
        const char *state = sql_client_sqlstate(c->target);
        if (st != ST_INVALID || (strncmp(state, "42", 2) != 0 && strcmp(state, "23503") != 0)) continue;
        cli_error("the foreign key %s is left out: %s", name, c->err->text);
        st = sql_client_query(c->target, "ROLLBACK TO foreign_key", NULL, c->err);
    }
    return st;
}

static enum status warn_of_parents(struct copier *c)
{
    enum status st = ask_catalogs(c, MISSING_PARENTS);
    for (const char *child; st == ST_OK && (child = next_value(c)) != NULL;)
        cli_error("the table %s no longer inherits from %s, which is not restored with it", child, next_value(c));
    return st;
}

/* ---- owners and grants ---- */

void table_restore_take_grant(void *t, const struct restored_grant *grant)
{
    static const struct {
        unsigned privilege;
        const char *word;
    } words[] = {
        {MAY_OWN, "OWNER"},        {MAY_READ, "SELECT"},       {MAY_INSERT, "INSERT"},        {MAY_UPDATE, "UPDATE"},
        {MAY_DELETE, "DELETE"},    {MAY_TRUNCATE, "TRUNCATE"}, {MAY_REFERENCE, "REFERENCES"}, {MAY_TRIGGER, "TRIGGER"},
        {MAY_MAINTAIN, "MAINTAIN"}};
    struct buf *out = &((struct table_restore *)t)->grants;
    unsigned privileges = grant->privileges & MAY_OWN ? MAY_OWN : grant->privileges; /* an owner gets the rest */
    for (size_t i = 0; i < ARRAY_COUNT(words); i++) {
        if ((privileges & words[i].privilege) == 0) continue;
        buf_printf(out, ", (%" PRIu32 "::oid, %d, ", grant->oid, grant->column);
        sql_quote_literal(bytes_str(grant->role), out);
        buf_printf(out, ", '%s', %s)", words[i].word,
                   privileges & grant_options_for(words[i].privilege) ? "true" : "false");
    }
}

static enum status give_rights(struct copier *c)
{
    enum status st = ask_catalogs(c, MISSING_ROLES);
    for (const char *role; st == ST_OK && (role = next_value(c)) != NULL;)
        cli_error("the role '%s' does not exist, so its rights are left out", role);
    return st == ST_OK ? run_statements(c, RIGHTS, ARRAY_COUNT(RIGHTS)) : st;
}

/* ---- rows ---- */

static void send_rows(struct copier *c)
{
    if (c->status == ST_OK) c->status = sql_client_copy_data(c->target, buf_view(&c->rows), c->err);
    buf_clear(&c->rows);
}

static void take_rows(void *ctx, struct bytes data)
{
    struct copier *c = ctx;
    buf_put_bytes(&c->rows, data);
    if (c->rows.n >= COPY_BYTES) send_rows(c);
}

static enum status copy_rows(struct copier *c)
{
    enum status st = ask_catalogs(c, COPIES);
    for (const char *reading; st == ST_OK && (reading = next_value(c)) != NULL;) {
        st = sql_client_query(c->target, next_value(c), NULL, c->err);
        if (st == ST_OK)
            st = sql_client_query(c->source, reading, &(struct sql_client_handler){.copy_data = take_rows, .ctx = c},
                                  c->err);
        if (st == ST_OK) send_rows(c);
        if (st == ST_OK) st = c->status == ST_OK ? sql_client_copy_end(c->target, NULL, c->err) : c->status;
    }
    return st;
}

enum status table_restore_copy(const struct table_restore *t, struct error *err)
{
    struct copier c = {.err = err};
    put_prefix(t, &c.prefix);
    enum status st = open_database(t, t->scratch, &c.source, err);
    if (st == ST_OK) st = open_database(t, t->database, &c.target, err);
    if (st == ST_OK) st = sql_client_query(c.source, SETTINGS, NULL, err);
    if (st == ST_OK) st = sql_client_query(c.target, SETTINGS, NULL, err);
    if (st == ST_OK) st = sql_client_query(c.target, "BEGIN ISOLATION LEVEL READ COMMITTED", NULL, err);
    if (st == ST_OK) st = run_statements(&c, BEFORE_ROWS, ARRAY_COUNT(BEFORE_ROWS));
    if (st == ST_OK) st = copy_rows(&c);
    if (st == ST_OK) st = run_statements(&c, AFTER_ROWS, ARRAY_COUNT(AFTER_ROWS));
    if (st == ST_OK) st = add_foreign_keys(&c);
    if (st == ST_OK) st = warn_of_parents(&c);
    if (st == ST_OK) st = give_rights(&c);
    if (st == ST_OK) st = sql_client_query(c.target, "COMMIT", NULL, err);
    else error_prefix(err, st, "nothing was restored: ");
    sql_client_close(c.source);
    sql_client_close(c.target);
    buf_deinit(&c.prefix);
    buf_deinit(&c.values);
    buf_deinit(&c.rows);
    return st;
}

/* ---- before and after ---- */

static bool take_name(struct bytes given, char out[SQL_NAME_BYTES])
{
    snprintf(out, SQL_NAME_BYTES, "%.*s", (int)MIN(given.n, (size_t)SQL_NAME_BYTES), (const char *)given.p);
    return given.n != 0 && given.n < SQL_NAME_BYTES;
}

static enum status check_name_is_free(const struct table_restore *t, struct error *err)
{
    struct sql_client *client = NULL;
    struct buf path = {0}, found = {0};
    put_path(t->schema, t->new_name, &path);
    enum status st = open_database(t, t->database, &client, err);
    if (st == ST_OK)
        st = run_with(client, "SELECT 1 WHERE to_regclass(", sql_quote_literal, (const char *)path.p, ") IS NOT NULL",
                      &(struct sql_client_handler){.row = add_values, .ctx = &found}, err);
    if (st == ST_OK && found.n != 0)
        st = error_set(err, ST_EXISTS, "table '%s.%s' already exists: drop it, or give another name with --as",
                       t->schema, t->new_name);
    sql_client_close(client);
    buf_deinit(&path);
    buf_deinit(&found);
    return st;
}

enum status table_restore_begin(struct table_restore *t, const char *table, const char *new_name, struct error *err)
{
    const char *dot = strchr(table, '.');
    if (!take_name(dot != NULL ? bytes_of(table, (size_t)(dot - table)) : BYTES_LIT("public"), t->schema) ||
        !take_name(bytes_str(dot != NULL ? dot + 1 : table), t->name) ||
        !take_name(bytes_str(new_name != NULL ? new_name : t->name), t->new_name))
        return error_set(err, ST_INVALID, "the names of a schema and of a table have 1 to %d bytes",
                         SQL_NAME_BYTES - 1);
    if (new_name != NULL && strchr(new_name, '.') != NULL)
        return error_set(err, ST_INVALID, "a table stays in its schema: give --as only its new name");
    /* The same restore has the same scratch, so it removes what an interrupted one has left. */
    uint64_t hash = hash64(bytes_str(t->database), hash64(bytes_str(t->schema), hash64(bytes_str(t->new_name), 0)));
    snprintf(t->scratch, sizeof t->scratch, "restoring_%016" PRIx64, hash);
    enum status st = check_name_is_free(t, err);
    if (st == ST_OK) table_restore_end(t);
    return st;
}

/* Without a short retention, its space would be kept for `cairn undo`. */
void table_restore_end(const struct table_restore *t)
{
    struct sql_client *scratch = NULL, *client = NULL;
    struct error err;
    if (open_database(t, t->scratch, &scratch, &err) != ST_OK) return;
    (void)!sql_client_query(scratch, "SELECT cairn.set_retention('1 second')", NULL, &err);
    sql_client_close(scratch);
    if (open_database(t, t->database, &client, &err) != ST_OK ||
        run_with(client, "DROP DATABASE ", sql_quote_identifier, t->scratch, "", NULL, &err) != ST_OK)
        cli_error("drop the database %s, which was only needed for this restore: %s", t->scratch, err.text);
    sql_client_close(client);
}
