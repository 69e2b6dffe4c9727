/* schema.h - the objects of one SQL database, and how a statement finds them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    struct schema_view is all objects of a database at one moment, with the session's own uncommitted DDL.
 * Ownership:  views and objects are immutable and counted. The session keeps its view alive while a statement is
 *             prepared or runs, and for as long as a plan made from it exists, so a plan may point into it.
 * Threading:  one shard.
 * Staleness:  a view may be out of date. Storage calls notice that, and the session then prepares the statement again;
 *             the binder and the executor only pass the error up.
 * Expressions and queries are stored as resolved SQL text (src/sql/bind/README.md). */
#ifndef CAIRN_SQL_CATALOG_SCHEMA_H
#define CAIRN_SQL_CATALOG_SCHEMA_H

#include "base/bytes.h"
#include "base/status.h"
#include "table/home.h"

struct arena;
struct enum_label;
struct value;
struct sql_error;
struct sql_txn;
struct schema_view;

enum {
    NAME_BYTES_MAX = 63,
    RELATION_COLUMNS_MAX = 1600,
    INDEX_KEYS_MAX = 32,
    OID_NAMESPACE_CATALOG = 11, /* pg_catalog */
    OID_NAMESPACE_PUBLIC = 2200,
    OID_NAMESPACE_INFORMATION = 13000, /* information_schema */
    OID_NAMESPACE_CAIRN = 13001,
    OID_NAMESPACE_EXTENSIONS = 13900,   /* no schema: it holds the names of extensions */
    OID_NAMESPACE_PUBLICATIONS = 13901, /* likewise */
    OID_FIRST_USER = 16384,
};

/* The relation kinds have the letters of pg_class.relkind. */
enum object_kind {
    OBJECT_NAMESPACE = 'n',
    OBJECT_TABLE = 'r',
    OBJECT_VIEW = 'v',
    OBJECT_MATERIALIZED_VIEW = 'm', /* only from relation_shown_kind: it is stored as a table that has view_sql */
    OBJECT_SEQUENCE = 'S',
    OBJECT_ENUM = 'e',
    OBJECT_RANGE = 'R',   /* or a multirange type; its oid tells which, and of what (value/range.h) */
    OBJECT_ROUTINE = 'f', /* a function or a procedure */
    OBJECT_POLICY = 'P',  /* row_security.h */
    OBJECT_COLLATION = 'L',
    OBJECT_DOMAIN = 'd',    /* has one column, `value`, with its base type, default and NOT NULL, and checks on that */
    OBJECT_COMPOSITE = 'c', /* has columns alone */
    OBJECT_EXTENSION = 'E', /* extensions.h */
    OBJECT_PUBLICATION = 'U',   /* publication.h */
    OBJECT_LARGE = 'B',         /* storage/large_objects.h; it is in no view */
    OBJECT_EVENT_TRIGGER = 'V', /* event_trigger.h */
    OBJECT_OPERATOR = 'O',      /* user_operators.h */
    OBJECT_CAST = 'C',          /* likewise */
    OBJECT_SEARCH_CONFIGURATION = 'T',
    OBJECT_QUERY_SETTINGS = 'Q', /* query_settings.h */
    OBJECT_VIRTUAL = 'x',        /* a relation whose rows a function computes: pg_catalog and the like */
};

struct column {
    const char *name;
    int16_t number; /* pg_attribute.attnum: from 1, never used again after a drop */
    uint32_t type;  /* oid */
    int32_t typmod; /* -1: none */
    bool not_null;
    char identity;             /* 0, 'a' (always) or 'd' (by default); default_sql then calls nextval */
    const char *default_sql;   /* or NULL */
    const char *generated_sql; /* or NULL; storage computes it */
    const char *comment;       /* or NULL */
    struct bytes missing;      /* the stored value of rows older than the column; p == NULL: they have NULL */
    uint32_t collation;        /* oid (collations.h); 0: the database's */
    bool only_inherited;       /* its table has it from a parent, and has not declared it too (inheritance.h) */
};

struct index_key {
    int column;                 /* position in relation.columns, or -1 for an expression */
    const char *expression_sql; /* if column is -1 */
    uint32_t type;
    bool descending, nulls_first;
    uint8_t form;               /* enum key_form (key_forms.h) */
    const char *operator_class; /* as the user named it, or NULL. In a B-tree it changes nothing */
    uint32_t collation;         /* as COLLATE named it, or 0 */
    /* Not NULL: a collation calls different values equal, so the entries hold sort keys. For text this is their ICU locale, and
     * for other types their recipe (collations.h). */
    const char *sort_locale;
    uint32_t sort_key_version; /* of the ICU that made them, or 0 */
};

/* These numbers are stored. */
enum index_method {
    INDEX_BTREE,
    INDEX_GIN,
    INDEX_GIST,
    INDEX_HASH,
    INDEX_BRIN,
    INDEX_SPGIST,
    INDEX_HNSW,
    INDEX_IVFFLAT,
    INDEX_BLOOM
};

/* The time zone rules with which an index's entries were computed (zone_rules.h). */
struct zone_rules {
    const char *version; /* NULL: it depends on none, or has the first edition, which records nothing */
    const char *names;   /* of its zones; NULL: it may use any */
    uint64_t hash;       /* of their rules */
};

struct index {
    uint32_t oid;
    uint32_t
        storage_id; /* the prefix of its entries; 0 for the primary key, by which the rows themselves are ordered */
    const char *name;
    bool primary, unique, nulls_not_distinct;
    bool valid; /* false while CREATE INDEX CONCURRENTLY builds it: kept up by writes, but not to be scanned */
    struct index_key *keys;
    size_t key_count;
    int *included; /* INCLUDE: positions in relation.columns */
    size_t included_count;
    const char *predicate_sql; /* of a partial index, or NULL */
    const char *comment;
    uint32_t buckets;  /* over which its entries are spread by a hash of their keys; 0: it is not hashed */
    uint32_t local_id; /* not 0: its entries lie in their rows' partitions, under this id (storage/rows/buckets.c) */
    uint32_t move_storage_id; /* while its table moves: the storage id that it will have */
    enum index_method method; /* as the user named it */
    const char *options;      /* PostgreSQL's storage parameters, which are only shown: "a=1,b=off"; or NULL */
    bool inverted;            /* it has an entry for each term of each key */
    bool clustered;           /* only shown */
    bool stores_included; /* its entries hold the INCLUDE columns; one made below cluster version 3 only lists them */
    bool uses_recipes;    /* its predicate and expressions follow the collations inside a value (bind_collation.c) */
    uint8_t edition;      /* in which its predicate and expressions are computed (editions.h) */
    struct zone_rules zone_rules;
};

/* The operator class of a first key that makes the index hold each element of an array (storage/write/upkeep.c). */
#define INDEX_OF_ELEMENTS "element_ops"
static inline bool index_is_of_elements(const struct index *index)
{
    return index->key_count > 0 && index->keys[0].operator_class != NULL &&
           strcmp(index->keys[0].operator_class, INDEX_OF_ELEMENTS) == 0;
}

/* The letters of pg_constraint.contype and confdeltype. */
enum constraint_kind {
    CONSTRAINT_PRIMARY = 'p',
    CONSTRAINT_UNIQUE = 'u',
    CONSTRAINT_CHECK = 'c',
    CONSTRAINT_EXCLUSION = 'x',
    CONSTRAINT_FOREIGN = 'f'
};
enum foreign_action {
    FOREIGN_NO_ACTION = 'a',
    FOREIGN_RESTRICT = 'r',
    FOREIGN_CASCADE = 'c',
    FOREIGN_SET_NULL = 'n',
    FOREIGN_SET_DEFAULT = 'd',
};

struct constraint {
    uint32_t oid;
    const char *name;
    enum constraint_kind kind;
    int *columns; /* positions in relation.columns; of a check: those that it names */
    size_t column_count;
    uint32_t index_oid; /* primary, unique: its own index. Foreign: the parent's unique index */
    const char *check_sql;
    const char **operators; /* of an exclusion constraint: one for each key of its index */
    size_t operator_count;
    uint32_t parent_oid;
    int16_t *parent_numbers; /* column.number in the parent, for each of columns */
    enum foreign_action on_delete, on_update;
    uint32_t set_columns; /* ON DELETE SET NULL (…) and SET DEFAULT (…): a bit for each of columns; 0: all */
    bool match_full, deferrable, initially_deferred, validated;
    const char *comment;
    uint8_t edition;     /* in which a check was made (editions.h) */
    bool only_inherited; /* as of a column */
    bool no_inherit;
};

struct sequence {
    uint32_t type;
    int64_t start, increment, min, max, cache;
    int64_t origin; /* the value that goes with a counter of 0: see sequence.c */
    bool cycle;
    uint32_t owner_oid; /* OWNED BY: the table, or 0 */
    int16_t owner_number;
    bool of_identity;
};

enum placement_kind { PLACED_IN_DATABASE, PLACED_BY_HASH, PLACED_BY_RANGE, PLACED_AT_HOME };
enum { PLACEMENT_ALL_NODES = 255, PLACEMENT_HASHES = 1 << 16 };

/* How a table's rows are partitioned and replicated (placement.h). */
struct placement {
    enum placement_kind kind;
    int16_t *key_numbers; /* column.number of each column of the partition key */
    size_t key_count;
    uint32_t partitions; /* that it was made with */
    uint32_t replicas;   /* 0: the cluster's default */
    uint32_t group_oid;  /* the home_oid of the table that it is colocated with, or its own */
    const char *split_at;
    uint32_t home_oid; /* names its Cairn table: the table's oid, or a new one if it has moved */
    struct home home;  /* of PLACED_AT_HOME (regional.h) */
    uint32_t
        member_id; /* not 0: it is hashed, and shares its Cairn table with the others of a table group (table_group.h) */
};

/* Whether its rows are stored with their storage id last (storage/rows/placed.c). */
static inline bool placement_rotates_keys(const struct placement *placement)
{
    return placement->kind == PLACED_BY_HASH || placement->kind == PLACED_BY_RANGE;
}

/* Where a table is going while ALTER TABLE changes its partitioning. */
struct table_move {
    uint32_t storage_id; /* 0: it is not moving */
    struct placement placement;
};

/* Of the value_hash of a row's partition key. It is the first two bytes of the stored key. */
static inline uint16_t placement_hash_of(uint64_t hash) { return (uint16_t)(hash >> 48); }

/* Which of the partitions that a hashed table is made with has the hash. */
static inline uint32_t placement_bucket_of(uint32_t partitions, uint16_t hash)
{
    return ((hash + 1u) * partitions - 1) / PLACEMENT_HASHES;
}

/* How a continuous view reads its sources. */
struct view_reading {
    bool is_paused;
    bool skips_errors;       /* a record that causes an error is set aside; else the view waits */
    bool has_skipped_errors; /* it does, or did at some time since its state was new */
    bool refuses_loss;       /* it is not built again once its sources have lost input that it has read */
    int64_t idle_timeout_us; /* not 0: each partition of each input has its own watermark, unless it is idle so long */
    const char *start_at;    /* the option; NULL: the earliest records */
    const char *start_ends;  /* for 'latest': where the sources ended then, as the option would list offsets */
};

/* Where the changes of a continuous view are written. */
struct view_sinks {
    uint32_t state_id;         /* like the view's own, but REFRESH keeps it; 0: there is no sink */
    const char *topic, *files; /* either may be NULL */
    int16_t key_number;        /* of the column that gives the keys of records; 0: they have none */
    int64_t files_interval_us;
    bool skips_rejected; /* a row that a sink can't take is set aside; else the sink waits */
    bool are_off;        /* nothing is written, and changes wait */
};

enum { VIEW_LOOKUPS_MAX = 16, VIEW_UPSERT_KEYS_MAX = 8 };

/* What the options lookup, retention, emit, store_rows and topic_format ask of a continuous view. Zero is the default. */
struct view_rules {
    uint32_t lookup_oids[VIEW_LOOKUPS_MAX]; /* of the tables that it reads by key, and does not follow */
    int16_t
        upsert_keys[VIEW_UPSERT_KEYS_MAX]; /* column.number of each column of topic_key, if the topic gets upserts */
    uint8_t lookup_count, upsert_key_count;
    bool emits_final;   /* a window's row appears only when the window has closed */
    bool discards_rows; /* its rows go to its sinks, and are not stored */
    int64_t retention_us;
};

/* Of a materialized view WITH (continuous). */
struct continuous_options {
    uint32_t state_id; /* the prefix of its operators' state, like a storage id; 0: it is no such view */
    uint64_t job;
    int64_t interval_us;
    int64_t watermark_us; /* the delay; -1: windows never close */
    struct view_reading reading;
    /* What its expressions see: the time of its creation, and a named time zone or else an offset. */
    int64_t created_us;
    const char *zone_name;
    int32_t zone_offset_s;
    bool stop_fails_readers; /* else they get a warning while an error has stopped the view */
    struct view_sinks sinks;
    struct view_rules rules;
    uint64_t spread_rows; /* an epoch with so many rows of input runs on all nodes; 0: the default */
    uint8_t edition;      /* in which its state was computed (editions.h) */
};

/* As in pg_collation. Either `icu_locale` is NULL, or the two before it are. A database's default may have all three. */
struct collation_definition {
    const char *collate, *ctype, *icu_locale;
    bool nondeterministic;
};

/* A grant that is part of an object's definition, and not of the cluster's policy. A role must have
 * both the id and the name, as either may have been used again since, in this cluster or in one restored from it. */
struct stored_grant {
    uint64_t role_id; /* 0: PUBLIC */
    const char *role_name;
    unsigned privileges; /* enum privilege, and those of privileges.h */
    const char *grantor; /* the role that used its grant option; NULL: the owner or an administrator */
    int16_t column;      /* its column.number; 0: the whole object */
};

struct oid_list {
    uint32_t *items;
    size_t count;
};

/* Where a virtual relation puts its rows. The values are copied. */
struct virtual_rows;
void virtual_rows_add(struct virtual_rows *rows, const struct value *values);

/* Any object of a database. Most are relations; a namespace or an enum uses the first fields alone. */
struct relation {
    uint32_t oid;
    enum object_kind kind;
    uint32_t namespace_oid;
    const char *name;
    const char *comment;
    bool temporary;
    bool sql_resolved; /* false: an earlier version stored it, and some of its SQL is not resolved yet */
    char on_commit;    /* of a temporary table: 0, 'd' (delete rows) or 'x' (drop) */
    uint64_t version;  /* the commit timestamp of its last change; DATA_OWN_VERSION before the commit */

    struct column *columns; /* the live ones, in order: a row is an array of as many values */
    size_t column_count;
    int16_t last_number;
    struct index *indexes; /* the primary key, if there is one, is the first */
    size_t index_count;
    struct constraint *constraints;
    size_t constraint_count;
    uint32_t storage_id; /* the prefix of its rows; TRUNCATE and rewrites take a new one */
    uint32_t cache_id;   /* 0: it is not cached. An old table may have keys with this prefix */
    struct placement placement;
    struct table_move move;

    uint32_t *children; /* the tables whose foreign keys refer to this one; read it with schema_next_child */
    size_t child_count;
    uint64_t owner_shard; /* of a temporary namespace: the node and shard of its session */

    const char *view_sql; /* a SELECT whose output columns are `columns`, by position */
    uint32_t *depends_on; /* of a view: the relations that it names */
    size_t depends_on_count;
    bool unpopulated; /* of a materialized view: WITH NO DATA */

    struct stored_grant *grants;
    size_t grant_count;
    bool foreign_keys_disabled; /* DISABLE TRIGGER ALL: changes of its rows are not checked, and do not cascade */
    uint32_t revision; /* of a placed table: how often it was stored without another change; see catalog_store */
    bool row_security, forces_row_security; /* ENABLE and FORCE ROW LEVEL SECURITY */
    struct row_policy *policy;              /* of OBJECT_POLICY */
    const char *owner;                      /* see privileges.h; NULL: the administrators of the database */
    unsigned view_options;                  /* enum view_option */
    struct partitioning *partitioning;      /* or NULL: it is neither PARTITION BY nor PARTITION OF */
    struct ageing *ageing;                  /* or NULL; see partitions/ageing.h */

    struct oid_list inherits, heirs;      /* inheritance.h */
    struct statistics_object *statistics; /* statistics_objects.h */
    size_t statistics_count;
    uint32_t part_of; /* of a multirange type or a constructor: the range type that it comes and goes with */

    /* What tunes PostgreSQL's storage and replication is only shown. */
    const char *options; /* as those of an index */
    bool unlogged;

    struct continuous_options continuous;
    bool followed; /* a job has read its changes, so its writers put them into the change feed */

    struct published *published; /* of OBJECT_PUBLICATION */
    char replica_identity;       /* 0: the primary key; 'f': the whole row; 'i': an index; 'n': nothing */
    uint32_t identity_index_oid;
    /* How often a table got new storage for these reasons. Any other change of storage keeps its rows. */
    uint32_t truncations, loads;

    uint32_t extension_oid;              /* of the extension that it is a member of, or 0 */
    struct sql_extension *sql_extension; /* of OBJECT_EXTENSION; NULL: it is built in */

    struct sequence sequence;
    struct collation_definition collation;

    struct enum_label *labels; /* of an enum, in order. Its array type has the oid after its own */
    uint32_t *label_oids;
    size_t label_count;

    struct routine *routine;  /* of OBJECT_ROUTINE; see routine.h */
    struct trigger *triggers; /* ordered by name */
    size_t trigger_count;
    union {                                  /* by `kind` */
        struct event_trigger *event_trigger; /* of OBJECT_EVENT_TRIGGER */
        struct user_operator *operation;     /* of OBJECT_OPERATOR and OBJECT_CAST */
        struct token_mapping *mapping;       /* of OBJECT_SEARCH_CONFIGURATION (scalar/search/configurations.h) */
    };

    /* Of a virtual relation: adds all its rows. The arena lives until the scan ends.
     * NULL if it has view_sql, or can't be read. */
    bool (*produce)(struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows, struct sql_error *err);

    struct relation_cache *cache; /* catalog's and storage's own */
};

/* The kind as users see it. */
static inline enum object_kind relation_shown_kind(const struct relation *relation)
{
    return relation->kind == OBJECT_TABLE && relation->view_sql != NULL ? OBJECT_MATERIALIZED_VIEW : relation->kind;
}

/* ---- finding objects; none of these waits ---- */

/* All that decides what a name means. */
struct sql_names {
    struct schema_view *view;
    const struct sql_settings *settings; /* for search_path */
    char user[NAME_BYTES_MAX + 1], database_name[NAME_BYTES_MAX + 1];
    uint32_t temporary_namespace;
    bool shadowable;                /* a name was found in a schema that is not the first of the path */
    struct schema_lookups *lookups; /* where look-ups are recorded, or NULL */
    struct buf *called;             /* where the binder lists the oids of the routines that it calls, or NULL */
};

/* By search_path if namespace_name is NULL. Tables, views, sequences and virtual relations; NULL if there is none. */
const struct relation *schema_find_relation(struct sql_names *names, const char *namespace_name, const char *name);
const struct relation *schema_find_collation(struct sql_names *names, uint32_t namespace_oid, const char *name);
const struct relation *schema_find_configuration(struct sql_names *names, const char *namespace_name, const char *name);
const struct relation *schema_find_extension(struct sql_names *names, const char *name);
/* An enum or a domain. */
const struct relation *schema_find_enum(struct sql_names *names, const char *namespace_name, const char *name);
const struct index *schema_find_index(struct sql_names *names, const char *namespace_name, const char *name,
                                      const struct relation **out_table);
uint32_t schema_find_namespace(struct sql_names *names, const char *name); /* 0: there is none */

const struct relation *schema_object(struct sql_names *names, uint32_t oid); /* virtual ones too; or NULL */
const struct index *schema_index(struct sql_names *names, uint32_t oid, const struct relation **out_table);
const char *schema_namespace_name(struct sql_names *names, uint32_t oid); /* or NULL */

/* All stored objects (namespaces, tables, views, sequences, enums) by rising oid. Of the namespaces only `public` and
 * those that users made are stored. This costs as much as there are objects: links.h finds a few of them. */
const struct relation *const *schema_objects(struct sql_names *names, size_t *out_count);

/* The namespaces that search_path names and that exist; with `implicit`, also the temporary one and pg_catalog. */
size_t schema_search_path(struct sql_names *names, bool implicit, uint32_t *out, size_t out_max);
bool schema_path_begins_temporary(struct sql_names *names); /* also if that namespace does not exist yet */

int relation_find_column(const struct relation *relation, const char *name);    /* its position, or -1 */
int relation_column_by_number(const struct relation *relation, int16_t number); /* the same */
const struct index *relation_primary(const struct relation *relation);          /* or NULL */

/* ---- virtual relations ---- */

/* Static objects of kind OBJECT_VIRTUAL (or OBJECT_VIEW) in the three system namespaces. */
const struct relation *system_relation_at(size_t index);                    /* NULL past the end */
void system_relations_register(const struct relation *(*at)(size_t index)); /* for sql/built_in */

#endif
