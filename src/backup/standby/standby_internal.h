/* standby_internal.h - what the files of a standby's nodes share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: functions that take a standby leave the text in its `err`. ST_CONFLICT: the progress is no longer the one that it has read. */
#ifndef CAIRN_BACKUP_STANDBY_INTERNAL_H
#define CAIRN_BACKUP_STANDBY_INTERNAL_H

#include "backup/replay/replay.h"
#include "backup/schedule/place.h"
#include "backup/standby/standby.h"
#include "base/map.h"

struct table_pair {
    uint32_t source, own; /* the table's ids in the primary and here */
};

/* The primary's tables and users, and which tables here hold its data. A zeroed one is empty. */
struct copied_tables {
    struct block_ref
        stored; /* the inventory's block in the archive; zero for that of a backup, or if a table is yet to be created */
    struct inventory inventory;
    struct buf pairs;   /* struct table_pair, by their source */
    struct buf retired; /* uint32_t: tables here that are to be dropped, unless the next commit gives them a pair */
};

struct progress {
    uint8_t cluster_id[CLUSTER_ID_BYTES]; /* the standby's own. A restore may bring the row into another cluster */
    hlc_t reached;                        /* the standby has what the primary had then; 0: it is not seeded */
    uint64_t tables_written;              /* how often the row of the tables was */
    bool is_promoted;
};

/* One fiber's view of the standby. */
struct standby {
    struct backup_service *service;
    struct data *data;
    struct blob_service *files;
    struct gate *gate;
    struct data_session *session; /* it may write */
    uint64_t id;                  /* from the catalog; 0: the cluster has been opened */
    uint32_t table;               /* STANDBY_TABLE */
    struct progress progress;
    struct copied_tables tables;
    bool are_tables_settled, are_users_settled; /* the catalog is as `tables` says */
    bool may_have_claim;                        /* a runner may be filling some of the retired tables (clones.c) */
    struct error err;
};

/* ---- progress.c ---- */

void progress_encode(const struct progress *progress, struct buf *out);
bool progress_decode(struct bytes encoded, struct progress *out);
void copied_tables_encode(const struct copied_tables *tables, uint64_t tables_written, struct buf *out);
bool copied_tables_decode(struct bytes encoded, struct copied_tables *out, uint64_t *out_tables_written);
struct copied_tables copied_tables_copy(const struct copied_tables *tables);
void copied_tables_deinit(struct copied_tables *tables);
uint32_t copied_table_of(const struct copied_tables *tables, uint32_t source); /* 0: it has none here */

void standby_open(struct standby *s, struct backup_service *service, struct data *data, struct blob_service *files);
void standby_close(struct standby *s);
/* ST_STOPPED if the catalog no longer has this standby. Does not block. */
enum status standby_check_current(struct standby *s);
size_t standby_count_nodes(const struct standby *s);
enum status standby_open_table(struct standby *s);
enum status standby_read_progress(struct standby *s); /* and the tables */
/* In a transaction, the commit confirms it again. */
enum status standby_confirm_progress(struct standby *s);
/* Adds the new progress to the open transaction, and commits. It takes `tables` over, which are NULL if they stay the same. */
enum status standby_commit(struct standby *s, struct progress next, struct copied_tables *tables);
enum status standby_write_setting(struct standby *s, struct backup_setting setting);

/* ---- tables.c ---- */

bool standby_is_progress_table(const struct table_definition *table);
bool standby_copies(const struct inventory_table *source);
/* Appends the names of the tables whose changes the archive lacks, separated by commas. `gaps` may be NULL. */
void standby_name_stale_tables(const struct inventory *inventory, const struct buf *gaps, hlc_t time, struct buf *out);
struct table_plan {
    /* The tables that get no pair yet, with those that are colocated with them. */
    enum { POSTPONES_NONE, POSTPONES_LATER_COPIES, POSTPONES_CLONES } postpones;
    uint64_t cloning_second; /* up to which the new tables get their rows; 0: none is to be cloned */
};
/* Gives next->inventory its pairs, and creates the tables that are missing. Appends to `out_reused` the ids of tables here that must be
 * emptied, as they hold another table of the primary. */
enum status standby_prepare_tables(struct standby *s, struct copied_tables *next, struct table_plan plan,
                                   struct buf *out_reused);
void standby_list_retired(const struct standby *s, struct copied_tables *next);
enum status standby_drop_retired(struct standby *s); /* which ends a claim */
/* Drops, renames and alters tables, and replaces the users, until they are those of the committed progress. */
enum status standby_settle(struct standby *s);

/* ---- users.c ---- */

enum status standby_copy_users(struct standby *s, const struct inventory *inventory, hlc_t time);

/* ---- seed.c ---- */

enum status standby_seed(struct standby *s, struct backup_run *run);

/* ---- settings.c ---- */

/* Both store those of the primary's settings for which the standby has no value of its own. They may be repeated. */
enum status standby_copy_first_settings(struct standby *s, const struct inventory *seed);
enum status standby_copy_last_settings(struct standby *s); /* and the reminders of unrestored.h */

/* ---- step.c ---- */

/* A runner's wait for the end of a clone (clone_steps.c). */
struct clone_wait {
    uint64_t second;      /* the end of the longest step that was too short; 0: there is no wait */
    uint64_t since_ns;    /* when that was chosen */
    uint64_t read_second; /* the next two fields are complete up to this one */
    uint64_t busy_second; /* the last in which a table without a pair has changed */
    struct map named;     /* a set: the databases that have got a name, by their registry's table and their oid */
};

/* What a runner remembers of the archive. Set `run`, and zero the rest. */
struct archive_cursor {
    struct backup_run *run;
    struct buf names;      /* of the segments that were listed last */
    struct buf ends;       /* of those that it has read */
    uint64_t least_second; /* no step may end before this one */
    struct clone_wait wait;
    bool has_failed_to_clone; /* so the next step writes all its rows */
    struct block_ref stored;
    struct inventory inventory; /* that one, of the segment that was read last */
};
void archive_cursor_deinit(struct archive_cursor *cursor);

/* The seconds that one transaction applies. Their inventory is the cursor's. */
struct step {
    struct buf parts;                   /* struct replayed_segment */
    uint64_t second;                    /* the last; 0: the archive has none yet at which all tables are whole */
    uint32_t last_table;                /* the highest id in the parts' inventories */
    char waits_for[TABLE_NAME_MAX + 1]; /* without a second: the table that has a gap, if that is why */
};
struct step_bounds {
    hlc_t reached;
    uint64_t least_second, latest_second; /* for its end */
};
/* Errors are left in the run. */
enum status step_choose(struct archive_cursor *cursor, struct step_bounds bounds, struct step *out);
const struct segment *step_last_segment(const struct step *step);
void step_deinit(struct step *step);
/* ST_CORRUPT if the archive goes on after a hole behind that time. */
enum status archive_check_chain(struct archive_cursor *cursor, hlc_t reached);

/* ---- clone_steps.c ---- */

/* As step_choose, but a step has all the rows of a clone or none, if that can be had. */
enum status standby_choose_step(struct standby *s, struct archive_cursor *cursor, uint64_t latest_second,
                                struct step *out);
void clone_wait_end(struct clone_wait *wait);

/* ---- clones.c ---- */

bool standby_may_clone(const struct standby *s); /* in this cluster version */
/* For an internal table that the primary has made as a copy of another, and that has no pair yet: the first second that can have its
 * rows. Otherwise 0. */
uint64_t standby_copy_begins(const struct standby *s, const struct inventory_table *source);
/* If it is such a copy and a clone, the table here that most likely has the same rows. Otherwise 0. */
uint32_t standby_relative_of(const struct standby *s, const struct inventory_table *source);
bool standby_has_older_relative(const struct inventory *inventory, const struct inventory_table *source);
/* Commits a claim, if `next` has tables into which rows may be cloned. Appends their indexes in its inventory, as size_t. */
enum status standby_claim_clones(struct standby *s, const struct copied_tables *next, uint64_t second,
                                 struct buf *out_indexes);
/* Makes sure that no commit can follow a claim, so that its tables may be dropped. */
enum status standby_revoke_claim(struct standby *s);
struct key_changes;
/* Gives a claimed table those of its rows that a relative has, and has the changes leave them out. After an error the claim must be
 * given up, by standby_drop_retired. */
enum status standby_clone_rows(struct standby *s, const struct inventory_table *source, uint32_t table,
                               struct key_changes *changes);

/* ---- apply.c ---- */

/* ST_BUSY: it has raised the cursor's least_second or set has_failed_to_clone. Settle, and choose another step. */
enum status standby_apply(struct standby *s, struct archive_cursor *cursor, const struct step *step);
/* Appends the ranges of a table here that are yet to be erased: pairs of keys, each lp. An empty end is the table's. */
enum status standby_list_erasures(struct standby *s, struct data_session *reader, uint32_t table, struct buf *out);
/* Erases the ranges that the primary has erased, as far as no snapshot here needs them. */
enum status standby_erase_retired(struct standby *s, bool *out_is_done);

/* ---- promote.c ---- */

/* For a standby whose progress says that it is promoted. It may be repeated, at any node. */
enum status standby_finish_promotion(struct standby *s);

/* ---- runner.c ---- */

/* The texts of the record, as a place that a node can open. */
struct backup_schedule standby_place_of(const struct standby_record *record);
struct standby_applied standby_applied_of(const struct standby *s);

#endif
