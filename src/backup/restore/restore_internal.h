/* restore_internal.h - what the files of a restore share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BACKUP_RESTORE_RESTORE_INTERNAL_H
#define CAIRN_BACKUP_RESTORE_RESTORE_INTERNAL_H

#include "backup/backup_internal.h"
#include "data/access/project.h"

/* What becomes of one table of the backup. */
struct restored_table {
    bool chosen;
    char name[TABLE_NAME_MAX + 1]; /* in the cluster */
    uint32_t id;                   /* there, once it is known to exist */
    uint64_t bytes;                /* of its records */
};

/* What decides how rows and chunks change on their way. */
struct restore_rules {
    enum restore_scope scope;
    const char *name, *new_name; /* unless RESTORE_ALL */
    uint64_t salt;               /* of incarnations and blob ids; an interrupted restore keeps it */
    uint64_t node_count;
    struct bytes
        ids; /* of the indexes of a collection, or the storage of an SQL table: each 8 bytes big-endian, sorted */
    uint32_t source_project, project; /* RESTORE_PROJECT: its ids in the backup and in the cluster */
};

static inline bool restore_renames(const struct restore_rules *rules)
{
    return strcmp(rules->name, rules->new_name) != 0;
}

struct restore {
    struct backup_run *run;
    const struct backup_manifest *manifest;
    const struct restore_options *options;
    struct replay *replay;         /* NULL, or what gives the manifest its ranges */
    struct restored_table *tables; /* as in the manifest's inventory */
    struct restore_rules rules;
    bool is_exact; /* no row is translated, as for a standby */
    uint32_t cluster_version;
    uint32_t source_oid, oid;      /* of a database: in the backup, and in the cluster */
    struct buf blobs;              /* if chooses_files: struct blob_id, sorted */
    struct buf ids;                /* for the rules */
    struct buf descriptor;         /* RESTORE_COLLECTION: as the backup has it */
    struct policy users;           /* and projects, of the moment that is restored */
    const struct project *project; /* among those: the one that is restored, or whose table is */
    struct {
        uint32_t source, target;
    } part_of; /* the ids of options->project, in the backup and in the cluster; else PROJECT_DEFAULT */
    struct {
        bool is_wanted;
        struct fiber *builder, *renewer;
    } lease; /* of that project in the cluster */
};

/* Whether some of the backup's files are restored, but not all. */
static inline bool chooses_files(enum restore_scope scope)
{
    return scope == RESTORE_BUCKET || scope == RESTORE_PROJECT;
}

static inline bool fills_database(enum restore_scope scope)
{
    return scope == RESTORE_DATABASE || scope == RESTORE_SQL_TABLE;
}

/* ---- restore.c ---- */

/* Appends as many of a table's boundaries as a new table may have, and returns their number. */
uint32_t restore_put_boundaries(struct bytes boundaries, struct buf *out);
/* For requests whose answer is a number. */
enum status restore_call_for_id(struct restore *r, const char *verb, struct buf *body, uint32_t *out);

/* ---- restore_projects.c ---- */

/* The archiver has seen the projects some time after the second that is restored. Gives them their states at that time. */
void restore_rewind_projects(struct policy *users, uint64_t ms);
enum status restore_read_users(struct restore *r);
/* The open project of that name, or else the one that was dropped last. */
enum status restore_find_project(struct restore *r, const char *name);
bool restore_has_project(const struct restore *r, uint32_t project); /* whether its tables may be chosen */
uint32_t restored_project(const struct restore *r, size_t table);    /* of a table, in the cluster */
/* These three do nothing unless the restore brings projects, or a table of one. The first writes nothing. */
enum status restore_check_projects(struct restore *r);
enum status restore_begin_projects(struct restore *r);
enum status restore_open_projects(struct restore *r);
void restore_discard_project(struct restore *r); /* after RESTORE_PROJECT has failed */

/* ---- restore_choose.c ---- */

/* The name that a table of the backup has in the project `part_of`. It is empty for a table of another project. */
const char *restore_local_name(const struct restore *r, uint32_t table);
/* Sets `chosen`, and the names but for those of a database. Needs no cluster. */
enum status restore_choose(struct restore *r);
/* With a replay: has the chosen tables replayed. */
enum status restore_replay_chosen(struct restore *r);
/* Calls `each` for the records of a table of the backup, whose keys may not rise. It may set *stop if it needs no greater keys. */
enum status restore_each_record(struct restore *r, const char *table,
                                enum status (*each)(struct restore *r, void *ctx, const struct key_record *record,
                                                    bool *stop),
                                void *ctx);
/* Likewise for all records of the table with this index, without a replay. */
enum status restore_each_record_of(struct restore *r, uint32_t table,
                                   enum status (*each)(struct restore *r, void *ctx, const struct key_record *record,
                                                       bool *stop),
                                   void *ctx);
/* Gathers a string from its records. Returns true when *out is complete. */
bool restore_gather_value(const struct key_record *record, struct buf *long_value, struct bytes *out);
void restore_choose_placed(struct restore *r, uint32_t home_oid); /* a table of the source's database */
bool restore_has_chunk(const struct restore *r, const struct chunk_block *chunk);
/* Gives a database's tables their names in the cluster. */
enum status restore_name_database(struct restore *r, uint32_t oid);
/* ST_EXISTS if the cluster has data where the restore would write. */
enum status restore_check_empty(struct restore *r);

/* All that a task needs to know to restore records of one table. It borrows its texts and bytes. */
struct import_target {
    uint32_t table; /* in the cluster */
    const char *source_name;
    struct partitioner source;
    struct restore_rules rules;
    struct bytes source_users, target_users; /* policies, for tables whose rows name roles */
};
struct import_target restore_target(const struct restore *r, uint32_t table);
void import_target_put(const struct import_target *target, struct buf *out);
bool import_target_get(struct reader *in, struct import_target *out);

/* Changes the records of one table to what the cluster should get. Set the first two fields and zero the rest. */
struct translator {
    struct backup_run *run;
    const struct import_target *target;
    uint64_t keys; /* that it has passed on */
    struct policy source_users, target_users;
    struct buf key, value;
    struct buf long_value;  /* of the key under way */
    struct buf bucket_rows; /* RESTORE_PROJECT: the next request "import-buckets" */
    size_t bucket_row_count;
};
bool needs_translation(const struct import_target *target);
enum status translator_open(struct translator *t, struct error *err);
/* Appends records to `out`. A row that is too long for one record, or of a single project's buckets, is sent to the cluster instead. */
enum status translate_records(struct translator *t, struct bytes records, struct buf *out, struct error *err);
void translator_deinit(struct translator *t);

struct blob_id restored_blob(const struct restore_rules *rules, struct blob_id blob);
/* A code with more slots than the cluster has nodes becomes replicas. */
struct layout restored_layout(const struct restore_rules *rules, struct layout layout);

/* ---- restore_alone.c ---- */

enum status alone_choose_sql_table(struct restore *r, const char *database_table);
enum status alone_choose_collection(struct restore *r);
enum status alone_check_no_collection(struct restore *r);
/* False: the record belongs to something else. It may get another key, which lies in `key_memory`. */
bool alone_translate(const struct restore_rules *rules, struct key_record *record, struct buf *key_memory);
enum status alone_publish_collection(struct restore *r); /* once its keys are there */

/* ---- restored_database.c ---- */

/* Once its rows are there, gives a single database what lies outside its tables: its settings, its owner and its jobs. */
enum status restore_finish_database(struct restore *r);
bool restore_is_list_of_databases(struct bytes key); /* a key of the default database that has such things of all */

/* ---- restore_content.c ---- */

enum status restore_chunks(struct restore *r);
enum status restore_ranges(struct restore *r);

#endif
