/* branch_internal.h - what the files of this folder share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BRANCH_BRANCH_INTERNAL_H
#define CAIRN_SQL_BRANCH_BRANCH_INTERNAL_H

#include "data/bulk/bulk.h"
#include "sql/branch/branch.h"
#include "sql/branch/project/project_copy.h"
#include "sql/catalog/txn/txn.h"

/* The internal table, and the first bytes of its keys. Each value is an encoded branch. */
#define BRANCHES_TABLE "branches"
enum branch_row {
    ROW_OF_BRANCH = 'b',  /* + its name */
    ROW_OF_ATTEMPT = 'w', /* + its id: a garbage record (data/bulk/reserve.h), which the publishing commit deletes */
};

/* ---- work.c: one call's sessions and memory, and the rows of the table ---- */

/* The functions that take it leave their error in `err`. */
struct branch_work {
    struct sql_engine *engine;
    struct data_session *session; /* the node's. It has no transaction between calls */
    uint32_t table;
    struct arena arena;
    struct error err;
};

void branch_work_init(struct branch_work *work, struct sql_engine *engine);
void branch_work_deinit(struct branch_work *work);
bool branch_work_ok(struct branch_work *work, enum status st, struct sql_txn *txn, struct sql_error *err);
struct gate *branch_work_gate(const struct branch_work *work);

enum status branch_find(struct branch_work *work, const char *name, struct branch *out); /* ST_NOT_FOUND */
/* In a transaction of `s`, it locks the record. ST_NOT_FOUND: that is not of this id, or not in this state. */
enum status branch_expect(struct branch_work *work, struct data_session *s, const struct branch *branch);
/* Both expect the record as above. */
enum status branch_set_state(struct branch_work *work, struct branch *branch, enum branch_state state);
enum status branch_delete(struct branch_work *work, const struct branch *branch);
struct bytes branch_attempt_key(struct branch_work *work, const struct branch *branch);

struct stored_branch {
    struct branch branch;
    size_t bytes; /* of its encoding */
    hlc_t version;
};
enum status branch_read_all(struct branch_work *work, enum branch_row kind, struct arena *arena,
                            struct stored_branch **out, size_t *out_count);

/* ---- copying ---- */

/* Of one request. */
struct attempts {
    bool last_is_undone;       /* it has failed and left nothing */
    bool last_lost_its_commit; /* to a conflict */
    bool clone_has_failed;     /* so the next ones copy (data/bulk/range_clone.h) */
};

/* One attempt to copy a template or a project. */
struct branching {
    struct branch_work *work;
    struct branch *branch;
    struct sql_txn *txn;            /* the client's, for its cancel and its memory */
    struct data_session *reader;    /* in a transaction at the moment */
    struct data_session *publisher; /* writes the copy */
    struct data_bulk_options load;  /* with the attempt's record as the witness */
    struct buf tables;              /* uint32_t: all that the reader reads */
    bool is_of_the_past;            /* the client has chosen the moment */
    struct attempts *so_far;
    /* Only for the copy of a whole project (project/project_copy.h): */
    struct data_session *across; /* the default project's, which reaches the tables of both */
    enum copy_purpose purpose;
    const struct mask_list *list;
    struct buf sink_directories; /* const char *: as the continuous views that were copied so far name them */
};

/* Before the moment is chosen. */
enum status database_settle_sequences(struct branching *b, uint32_t database_oid);
enum status database_copy(struct branching *b, struct branch_part *part);
enum status part_lacks_moment(struct branch_work *work, const struct branch_part *part); /* ST_TOO_OLD */

/* ---- the kinds of parts of a suffixed branch ---- */

/* The functions may be repeated, also by several nodes at once. */
struct part_class {
    enum object_type granted_as;
    enum status (*remove)(struct branch_work *work, const struct branch *branch, const struct branch_part *part);
    /* ST_EXISTS if something that is not this part has its name. */
    enum status (*check_name)(struct branch_work *work, const struct branch *branch, const struct branch_part *part);
    /* These two may be NULL. The first takes the part from PUBLISHED to READY. */
    enum status (*show)(struct branch_work *work, const struct branch *branch, const struct branch_part *part);
    /* ST_DENIED if the part holds something that must stay. It is asked before any part is removed. */
    enum status (*check_removable)(struct branch_work *work, const struct branch *branch,
                                   const struct branch_part *part);
};
extern const struct part_class bucket_part, table_part, documents_part, topic_part, database_part;
const struct part_class *class_of_part(const struct branch_part *part);
enum status part_name_is_taken(struct branch_work *work, enum branch_kind kind, const char *name); /* ST_EXISTS */

/* One grant covers the SQL database and the MongoDB database of a name, so both kinds of parts have this as check_name. */
enum status check_database_name(struct branch_work *work, const struct branch *branch, const struct branch_part *part);

/* ---- grants.c ---- */

enum status branch_check_keeper(struct sql_txn *txn, const struct branch *branch, struct error *err);
enum status branch_copy_grants(struct branch_work *work, const struct branch *branch);
enum status branch_revoke_grants(struct branch_work *work, const struct branch *branch);

/* ---- upkeep.c ---- */

/* Frees all that an attempt has made. Its publishing transaction can no longer commit. */
enum status branch_undo_attempt(struct branch_work *work, struct branch attempt);

#endif
