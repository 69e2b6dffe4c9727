/* import_internal.h - one attempt to import from PostgreSQL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: all results lie in the attempt's arena.
 * Threading: the main thread; calls block.
 * Errors:    false, with the error in `err`. The command's own have the SQLSTATE IMPORT_FAILED. */
#ifndef CAIRN_CLI_IMPORT_POSTGRES_IMPORT_INTERNAL_H
#define CAIRN_CLI_IMPORT_POSTGRES_IMPORT_INTERNAL_H

#include "cli/client/sql_client.h"
#include "cli/import/adapter.h"
#include "cli/import/postgres/dump.h"
#include "sql/replication/remote.h"

#define IMPORT_FAILED     "P0000"
#define SUBSCRIPTION      "cairn_import"
#define DONE_SUBSCRIPTION "cairn_import_done" /* its name from the cutover's commit until it is dropped */

struct source_tables {
    struct source_table *items;
    size_t count;
};

enum server {
    SOURCE,
    SOURCE_LOCKS, /* a second connection, whose transaction keeps writers out during the cutover */
    TARGET,
};

struct import {
    struct import_run *run;
    const struct import_options *options;
    const struct conninfo *source;
    struct arena arena;
    struct sql_error err;
    struct env *env;
    struct env_loop *loop; /* of the connections to the source */
    struct fiber_pool *fibers;
    struct remote *sources[TARGET];
    struct sql_client *target;
    bool has_database; /* it existed when this attempt began */
    struct source_tables tables;
    struct dump dump; /* the schema at the cutover */

    /* Of the subscription. */
    const char *slot; /* NULL: the database has none. The source's publications are named after it */
    bool is_started, is_done;
};

/* ---- servers.c ---- */

bool connect_to_source(struct import *im, enum server server);
bool connect_to_target(struct import *im, const char *database); /* in place of the previous connection */
void disconnect_all(struct import *im);
bool import_error_passes(const char *sqlstate); /* it may do so by itself: a server is away, or there was a conflict */

/* `out` may be NULL. */
bool ask(struct import *im, enum server server, struct remote_rows *out, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Runs on SOURCE_LOCKS and TARGET at the same time. */
bool ask_both(struct import *im, const char *sql, struct remote_rows *out_source, struct remote_rows *out_target);
uint64_t number_in(const struct remote_rows *rows, size_t row, size_t column);
static inline bool is_true(const struct remote_rows *rows, size_t row, size_t column)
{
    return *remote_value(rows, row, column) == 't';
}
/* Sends the rows of a COPY TO STDOUT on the source to a COPY FROM STDIN. */
bool copy_between(struct import *im, enum server source, const char *copy_out, const char *copy_in);

static inline const char *literal(struct import *im, const char *text) { return remote_literal(&im->arena, text); }
const char *name_in_sql(struct import *im, const char *schema, const char *name); /* quoted */

/* ---- tables.c ---- */

/* Of pg_class c and pg_namespace n at the source: what pg_dump would dump. */
#define IS_USERS_RELATION                                                                    \
    "n.nspname !~ '^pg_' AND n.nspname <> 'information_schema' AND NOT EXISTS (SELECT FROM " \
    "pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')"

enum following { FOLLOW_ALL, FOLLOW_INSERTS, FOLLOW_NOTHING };

struct source_table {
    uint32_t oid;
    const char *shown, *name;   /* schema.table, for people and for SQL */
    const char *only;           /* "ONLY ", or "" if its partitions belong to it */
    const char *columns;        /* quoted, with commas */
    const char *stored_columns; /* the same without the generated ones */
    enum following following;
    bool is_logged, is_owned, is_in_target;
};

bool list_tables(struct import *im, struct source_tables *out);
bool exists_in_target(struct import *im, const char *name, bool *out);

/* ---- pg_dump.c ---- */

bool read_schema(struct import *im, bool with_grants, struct dump *out);

/* ---- beyond_dump.c ---- */

#define DEFINER_ENTRY "SECURITY DEFINER" /* the type of a revocation that the source does not have */

bool read_revocations(struct import *im, bool keeps_owners, struct dump *out);
bool read_settings(struct import *im, struct dump *out);

struct extension_data {
    const char *shown, *name; /* as in struct source_table */
    const char *condition;    /* a WHERE clause that leaves out the rows of the extension's script, or "" */
    const char *columns;
    bool is_sequence, is_readable;
};

bool list_extension_data(struct import *im, struct extension_data **out, size_t *out_count);
bool copy_extension_data(struct import *im, const struct extension_data *data);

/* ---- schema.c ---- */

/* Checks. Unless that is all that was asked for, it commits the schema and the subscription. */
bool import_schema(struct import *im);
bool create_late_objects(struct import *im, const struct dump *dump); /* in the target's open transaction */
const char *schema_digests(struct import *im, const struct dump *dump);
/* Fails if the schema is not the one that has these digests, and lists what differs. */
bool check_schema_unchanged(struct import *im, const struct dump *dump, const char *digests);

/* ---- follow.c ---- */

bool find_subscription(struct import *im);
const char *connection_literal(struct import *im);
/* Makes the source publish the tables that both sides have, and the subscription follow them. */
bool start_following(struct import *im, struct source_tables *out);
bool await_source(struct import *im); /* until Cairn has all that the source committed before its copies ended */
bool end_import(struct import *im);   /* drops the publications, the slot and the subscription */

/* ---- cutover.c ---- */

bool settle_source(struct import *im); /* locks it, and waits for its last changes */
bool compare_tables(struct import *im);
bool carry_sequence(struct import *im, const char *name);
bool cut_over(struct import *im);

#endif
