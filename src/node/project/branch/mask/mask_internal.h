/* mask_internal.h - what the files of this folder share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: false, with the error in masking.err. */
#ifndef CAIRN_NODE_PROJECT_BRANCH_MASK_MASK_INTERNAL_H
#define CAIRN_NODE_PROJECT_BRANCH_MASK_MASK_INTERNAL_H

#include "cql/schema/cql_schema.h"
#include "node/project/branch/mask/mask.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/txn/txn.h"

struct dynamo_table;
struct topic;

struct masking {
    struct branch_build *build;
    struct data *project;
    struct arena arena;
    const char *database;   /* that is being worked in */
    const char *subject;    /* what an error is about, as a list names it; may be NULL */
    const char *stage;      /* the schema of the tables that hold masked rows for a while */
    struct buf sink_topics; /* const char *: those that continuous views write */
    struct buf new_topics;  /* const char *: those that were created anew, and so have other offsets */
    struct sql_error err;
};

/* ---- session.c ---- */

bool mask_find_administrator(struct masking *m, struct principal *out);
/* Both begin build->session in m->database. The first has the rights of the branch's administrator, and the second those of the node.
 * mask_close must follow, also after an error. */
bool mask_open(struct masking *m);
bool mask_open_as_node(struct masking *m);
void mask_close(struct masking *m);
/* Sets m->database to each that has been used, and calls `visit`, which opens a session if it needs one. */
bool mask_each_database(struct masking *m, bool (*visit)(struct masking *m));
/* Calls `visit` for each object of the session's database, by rising oid. It must not use the session, or keep the object. */
bool mask_each_object(struct masking *m, bool (*visit)(struct masking *m, const struct relation *object, void *ctx),
                      void *ctx);
struct sql_names *mask_names(struct masking *m); /* during such a visit */

bool mask_query(struct masking *m, const char *sql);
bool mask_read(struct masking *m, const char *sql, struct row_taker taker);
bool mask_count_rows(struct masking *m, const char *sql, uint64_t *out);

/* Prepares `sql` under a name that the rule gives. It has text parameters. */
bool mask_prepare(struct masking *m, const struct mask_rule *rule, const char *sql, size_t parameter_count);
struct mask_result {
    struct arena *arena;
    bool keeps_jsonb;   /* as it is stored. A bytea always stays as it is, and all else becomes text */
    struct value value; /* is set */
};
/* Gives the first column of its row. An argument is NULL if its pointer is, or if it is not UTF-8. */
bool mask_evaluate(struct masking *m, const struct mask_rule *rule, const struct bytes *arguments, size_t count,
                   struct mask_result *out);
/* For the kinds that the first copy has filtered. It prepares each replacement between the two texts, with three parameters, and calls
 * `visit` for each entry that has one and exists. */
bool mask_each_replacing_entry(struct masking *m, enum mask_kind kind, const char *before, const char *after,
                               bool (*visit)(struct masking *m, const struct mask_entry *entry));

bool mask_check(struct masking *m, enum status st, const struct error *cause);
bool mask_poll(struct masking *m); /* lets others run, and fails if the client has gone */
void mask_notice(struct masking *m, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* These texts lie in m->arena. */
const char *mask_take_text(struct masking *m, struct buf *text); /* it frees the buffer */
const char *mask_identifier(struct masking *m, const char *name);
const char *mask_literal(struct masking *m, const char *text);
const char *mask_relation_name(struct masking *m, const struct relation *relation); /* for SQL, with its schema */
const char *mask_expression(struct masking *m, const struct mask_rule *rule);       /* in parentheses */
const char *mask_describe(struct masking *m, struct mask_object object);

/* ---- tables.c, cql_tables.c ---- */

/* How a list names a stored table. False for one that no list names: a view, a partition, or a part of CQL or DynamoDB. */
bool mask_object_of_table(struct masking *m, const struct relation *table, struct mask_object *out);
bool mask_read_dynamo_table(struct masking *m, const struct relation *table, struct dynamo_table *out);
bool mask_tables(struct masking *m); /* of the session's database */
/* Fails for a column without a rule. */
bool mask_rule_of_column(struct masking *m, const struct mask_entry *entry, const char *column,
                         const struct mask_rule **out);

struct cql_refill;
/* Gives the query whose rows are staged. */
bool mask_plan_cql_table(struct masking *m, const struct cql_table *table, const struct mask_entry *entry,
                         const char **out_query, const struct cql_refill **out);
bool mask_refill_cql_table(struct masking *m, const struct cql_refill *refill, const char *staged);

/* ---- list.c ---- */

bool mask_renew_derived_data(struct masking *m);  /* the last step of a list and of a script */
enum status mask_end(struct masking *m, bool ok); /* frees what `m` has, and turns its error into the build's */

/* ---- the other steps ---- */

bool mask_report_matches(struct masking *m);
/* Fails if the script of a reset was written before the project got one of its columns. Sets origin.known_names. */
enum status mask_check_script_is_current(struct branch_build *build, struct data *scratch);

bool mask_each_collection(struct masking *m,
                          bool (*visit)(struct masking *m, uint32_t table, struct mask_object object));
bool mask_each_topic(struct masking *m, bool (*visit)(struct masking *m, struct data_session *s, struct topic *topic));
bool mask_documents(struct masking *m);
bool mask_keys(struct masking *m);
bool mask_topics(struct masking *m);
bool mask_files(struct masking *m);
bool mask_remove_file_versions(struct masking *m); /* needs none */
bool mask_rebuild_views(struct masking *m);        /* of the session's database */

#endif
