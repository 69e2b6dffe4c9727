/* system_internal.h - what the files of this folder share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_SYSTEM_INTERNAL_H
#define CAIRN_SQL_SYSTEM_SYSTEM_INTERNAL_H

#include "base/map.h"
#include "scalar/value/array.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/object.h"
#include "sql/system/system.h"

struct database_entry;
struct default_list;

/* PostgreSQL's fixed oids. */
enum {
    OID_USER = 10, /* whoever is connected */
    OID_DATABASE_OWNER = 6171,
    OID_HEAP = 2,
    OID_BTREE = 403,
    OID_DEFAULT_COLLATION = 100,
    OID_C_COLLATION = 950,
    OID_DEFAULT_TABLESPACE = 1663,
    OID_PG_TYPE = 1247,
    OID_PG_PROC = 1255,
    OID_PG_CLASS = 1259,
    OID_PG_ATTRDEF = 2604,
    OID_PG_REWRITE = 2618,
    OID_PG_CONSTRAINT = 2606,
    OID_PG_NAMESPACE = 2615,
    OID_PG_EXTENSION = 3079,
    OID_PG_PUBLICATION = 6104,
    OID_CAIRN_EXTENSION = 13002, /* the schema cairn is shown as a built-in extension, so that pg_dump leaves it out */
    OID_ARRAY_IN = 750,
    OID_ENUM_IN = 3506,
    OID_FIRST_FUNCTION = 7000, /* plus the function's number; operators too */
    SYSTEM_COLUMNS_MAX = 96,
};

/* ---- making rows (scan.c) ---- */

/* A default has no oid of its own. It is numbered by its place among all columns that have one. */
#define OID_FIRST_DEFAULT 0xf0000000u

struct system_scan {
    struct sql_context context;
    struct sql_txn *txn;
    const struct relation **objects; /* the system relations, then the stored objects; or only some (lookup.h) */
    size_t object_count;
    bool has_some_objects; /* not all */
    unsigned version;      /* that the session announces */
    bool has_routines;     /* perhaps */
    struct virtual_rows *rows;
    const struct column *columns;
    size_t column_count;
    struct value row[SYSTEM_COLUMNS_MAX];
    size_t last_set;                       /* a column */
    uint8_t set_after[SYSTEM_COLUMNS_MAX]; /* for each column, the next other one that was named the last time */
    bool failed;                           /* the context has the error */
};

void system_scan_init(struct system_scan *scan, struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows,
                      struct sql_error *err);
/* Any object in the form that the session's announced version gives it; NULL if that version lacks it. */
const struct relation *object_as_announced(const struct system_scan *scan, const struct relation *object);
/* The system relations of all versions, each once. NULL past the end. */
const struct relation *any_system_relation_at(size_t index);
/* Tools take every schema but PostgreSQL's own for the user's, so the catalogs list `cairn` only on request. */
bool shows_own_schema(const struct system_scan *scan);
struct data_session *system_data(struct system_scan *scan);
/* Columns that are not set are NULL, or zero, false or empty where they cannot be NULL. */
void row_begin(struct system_scan *scan);
void row_end(struct system_scan *scan);
bool row_wants(struct system_scan *scan, const char *column); /* false: nobody will read it */
void row_set(struct system_scan *scan, const char *column, struct value value);
void row_int(struct system_scan *scan, const char *column, int64_t number);    /* also oids and booleans */
void row_text(struct system_scan *scan, const char *column, const char *text); /* NULL is fine */
void row_char(struct system_scan *scan, const char *column, int letter);
void row_array(struct system_scan *scan, const char *column, const struct value *elements, size_t count);

static inline bool object_has_columns(const struct relation *object) { return object_is_relation(object); }

/* ---- names and definitions, in the context's arena (names.c, definitions.c) ---- */

const char *quoted_name(struct sql_context *context, const char *name);
const char *qualified_name(struct sql_context *context, uint32_t namespace_oid, const char *name);
/* The oid of a table, view, sequence or index, or 0. */
uint32_t find_class(struct sql_txn *txn, const char *namespace_name, const char *name);
/* These four give false or NULL if there is no such object. */
bool class_identity(struct sql_txn *txn, uint32_t oid, uint32_t *out_namespace, const char **out_name);
const struct constraint *find_constraint(struct sql_txn *txn, uint32_t oid, const struct relation **out_table);
const char *type_name(struct sql_context *context, uint32_t type); /* pg_type.typname */
/* The sequence that a column's default draws from. */
const struct relation *default_sequence(struct sql_context *context, const struct column *column);
uint32_t type_collation(uint32_t type);

static inline bool column_shows_default(const struct column *column)
{
    return column->identity == 0 && (column->default_sql != NULL || column->generated_sql != NULL);
}
const char *default_definition(struct sql_context *context, const struct column *column); /* NULL if it has none */
/* The next relation that a stored text, which may be NULL, names in a regclass constant. Advances *sql past it. */
const struct relation *next_constant_relation(struct sql_context *context, const char **sql);
const char *expression_definition(struct sql_context *context, const char *sql);
const char *index_definition(struct sql_context *context, const struct relation *table, const struct index *index,
                             bool pretty);
size_t option_list(struct arena *arena, const char *options, struct value **out); /* as in reloptions */
const char *index_key_definition(struct sql_context *context, const struct relation *table, const struct index_key *key,
                                 bool pretty);
const char *constraint_definition(struct sql_context *context, const struct relation *table,
                                  const struct constraint *constraint, bool pretty);
const char *view_definition(struct sql_context *context, const struct relation *view, bool pretty);
const char *foreign_action_name(enum foreign_action action);
const char *object_comment(const struct relation *object);
bool system_sees_values(struct system_scan *scan);
bool cluster_hides_keys(struct system_scan *scan, uint32_t table_id);  /* from this user: data/access/key_privacy.h */
const char *cluster_table_name(struct system_scan *scan, uint32_t id); /* borrowed; NULL if there is none */

void row_placement_options(struct system_scan *scan, const struct relation *table); /* sets reloptions */

/* Roles that the session may see (roles.c). */
uint32_t role_oid(struct sql_context *context, const char *name);    /* 0 if there is none */
const char *role_name(struct sql_context *context, uint32_t oid);    /* NULL if there is none */
const char *role_name_in_acl(struct arena *arena, const char *name); /* quoted where an aclitem needs it */
/* Who is shown as the owner of a database and its objects: the session's user if it has an owner's rights, which are those
 * of the database's administrators. `database` is NULL for the session's. */
uint32_t owner_oid(struct sql_txn *txn, const char *database);
uint32_t relation_owner_oid(struct system_scan *scan, const struct relation *object); /* NULL: a built-in one */
uint32_t database_owner_oid(struct system_scan *scan, const struct default_list *grants,
                            struct database_entry database);
void row_column_grants(struct system_scan *scan, const struct relation *table, int number);
void row_schema_grants(struct system_scan *scan, const struct relation *object);
/* Maps the oids of the database's relations to the grants on them, of the roles that the session may see. */
void find_relation_grants(struct system_scan *scan, struct map *out);
void row_relation_grants(struct system_scan *scan, const struct map *grants,
                         const struct relation *relation); /* sets relacl */

/* Types (type_catalogs.c). */
void add_type_dependencies(struct system_scan *scan, const struct relation *object);
const char *domain_check_definition(struct sql_context *context, const char *shown); /* with VALUE in capitals */
/* Sets the columns of pg_type in which a domain or a row type differs from a base type. */
void row_user_type(struct system_scan *scan, const struct relation *object);

/* Extensions (extension_catalogs.c). */
void add_extension_dependencies(struct system_scan *scan);
/* The schema of a built-in function or type that belongs to this extension, which may be NULL; 0 if it does not exist. */
uint32_t member_namespace(struct sql_txn *txn, const char *extension);

/* cairn.entries (entries.c) */
bool entries_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
extern const struct function_column entry_columns[];
bool documents_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
extern const struct function_column document_columns[];
/* cairn.check_table, cairn.check_collection, cairn.collections and cairn.collection_size (checks.c) */
bool check_table_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
bool check_collection_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
bool collections_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
bool collection_size_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
extern const struct function_column finding_columns[], collection_columns[], collection_size_columns[];
/* cairn.late_rows (continuous_views.c) */
bool count_state_rows(struct call *call, const struct value *args, struct value *out);
bool late_rows_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
bool rejected_rows_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
bool set_aside_rows_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
extern const struct function_column late_row_columns[], rejected_row_columns[], set_aside_row_columns[];

/* catalog_views.c and standard_views.c */
extern const struct relation *const catalog_views[], *const standard_views[];
extern const size_t catalog_view_count, standard_view_count;
bool produce_nothing(struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows, struct sql_error *err);

/* ---- the relations, each as X(oid, name), and the functions that make their rows ---- */

/* clang-format off */
#define FILLED_CATALOGS(X) \
    X(2600, pg_aggregate) X(6243, pg_parameter_acl) \
    X(3466, pg_event_trigger) X(2396, pg_shdescription) \
    X(6104, pg_publication) X(6237, pg_publication_namespace) X(6106, pg_publication_rel) \
    X(6100, pg_subscription) X(6102, pg_subscription_rel) X(12241, pg_stat_subscription) \
    X(12242, pg_stat_subscription_stats) X(2995, pg_largeobject_metadata) X(3381, pg_statistic_ext) \
    X(2602, pg_amop) X(2753, pg_opfamily) X(12269, pg_timezone_abbrevs) \
    X(2612, pg_language) X(2620, pg_trigger) X(3256, pg_policy) X(2616, pg_opclass) X(3602, pg_ts_config) \
    X(3601, pg_ts_parser) X(3603, pg_ts_config_map) \
    X(826, pg_default_acl) X(2964, pg_db_role_setting) X(2611, pg_inherits) X(3350, pg_partitioned_table) \
    X(3079, pg_extension) X(12060, pg_available_extensions) X(12061, pg_available_extension_versions) \
    X(2615, pg_namespace) X(1259, pg_class) X(1249, pg_attribute) X(2604, pg_attrdef) X(2610, pg_index) \
    X(2606, pg_constraint) X(2224, pg_sequence) X(3501, pg_enum) X(2608, pg_depend) X(2609, pg_description) \
    X(1247, pg_type) X(1255, pg_proc) X(2617, pg_operator) X(2605, pg_cast) X(2601, pg_am) X(3456, pg_collation) \
    X(1262, pg_database) X(1213, pg_tablespace) X(12001, pg_roles) X(12002, pg_user) X(12003, pg_settings) \
    X(12004, pg_timezone_names) X(12005, pg_tables) X(12006, pg_views) X(12007, pg_indexes) X(12008, pg_sequences) \
    X(12009, pg_matviews) X(2618, pg_rewrite) X(1261, pg_auth_members) X(3541, pg_range) \
    X(12040, pg_stat_progress_copy) X(12041, pg_stat_progress_create_index)
/* The catalogs of what Cairn does not have. */
#define EMPTY_CATALOGS(X) \
    X(2603, pg_amproc) X(2607, pg_conversion) \
    X(2328, pg_foreign_data_wrapper) \
    X(1417, pg_foreign_server) X(3118, pg_foreign_table) X(3394, pg_init_privs) \
    X(3596, pg_seclabel) X(12010, pg_seclabels) X(3592, pg_shseclabel) \
    X(3576, pg_transform) \
    X(3600, pg_ts_dict) X(3764, pg_ts_template)
#define STANDARD_VIEWS(X) \
    X(12011, schemata) X(12012, tables) X(12013, columns) X(12014, views) X(12015, sequences) \
    X(12016, table_constraints) X(12017, key_column_usage) X(12018, referential_constraints) \
    X(12019, constraint_column_usage) X(12020, check_constraints) X(12051, routines) X(12052, triggers)
#define CLUSTER_VIEWS(X) \
    X(12101, nodes) X(12102, tables) X(12103, partitions) X(12104, locks) \
    X(12110, jobs) X(12111, job_attempts) X(12112, job_counters) X(12113, column_cache) X(12120, placements) \
    X(12121, index_placements) X(12130, continuous_views) X(12131, continuous_view_nodes) \
    X(12140, progress) X(12150, holds) X(12155, sizes) X(12156, ageing) \
    X(12170, subscriptions) X(12171, subscribed_tables) X(12190, regions) X(12191, homes)
/* clang-format on */

#define DECLARE_CATALOG(number, name)  bool name##_rows(struct system_scan *scan);
#define DECLARE_STANDARD(number, name) bool standard_##name##_rows(struct system_scan *scan);
#define DECLARE_CLUSTER(number, name)  bool cluster_##name##_rows(struct system_scan *scan);
FILLED_CATALOGS(DECLARE_CATALOG)
STANDARD_VIEWS(DECLARE_STANDARD)
CLUSTER_VIEWS(DECLARE_CLUSTER)

#endif
