/* branch_internal.h - what the files of this folder share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BRANCH_BRANCH_INTERNAL_H
#define CAIRN_SQL_BRANCH_BRANCH_INTERNAL_H

#include "data/bulk/bulk.h"
#include "sql/branch/branch.h"
#include "sql/branch/project/project_copy.h"
#include "sql/catalog/txn.h"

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
    bool spares_collections; /* when it removes a branch, because a reset's publishing transaction drops those */
    struct arena arena;
    struct error err;
};

void branch_work_init(struct branch_work *work, struct sql_engine *engine);
void branch_work_deinit(struct branch_work *work);
bool branch_work_ok(struct branch_work *work, enum status st, struct sql_txn *txn, struct sql_error *err);
struct gate *branch_work_gate(const struct branch_work *work);

enum status branch_find(struct branch_work *work, const char *name, struct branch *out); /* ST_NOT_FOUND */
/* These two work in the transaction of `s`. The first locks the record. ST_NOT_FOUND: it is not of this id, or not in this state. */
enum status branch_expect(struct branch_work *work, struct data_session *s, const struct branch *branch);
enum status branch_put(struct branch_work *work, struct data_session *s, const struct branch *branch);
enum status branch_add(struct branch_work *work, const struct branch *branch); /* ST_EXISTS */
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

/* ---- the kinds of parts ---- */

/* Of one request. */
struct attempts {
    bool last_is_undone;       /* it has failed and left nothing, and not because the branch was dropped */
    bool last_lost_its_commit; /* to a conflict */
    bool clone_has_failed;     /* so the next ones copy (data/bulk/range_clone.h) */
};

/* One attempt to create a branch. */
struct branching {
    struct branch_work *work;
    struct branch *branch;
    struct sql_txn *txn;            /* the client's, for its cancel and its memory */
    struct data_session *reader;    /* in a transaction at the moment */
    struct data_session *publisher; /* in the transaction that makes the branch exist */
    struct data_bulk_options load;  /* with the attempt's record as the witness */
    struct buf tables;              /* uint32_t: all that the reader reads */
    bool is_of_the_past;            /* the client has chosen the moment */
    bool is_reset;                  /* so its application may be running, and create by mere use what it misses */
    bool is_staged;                 /* it is a reset that copies before it drops the old branch */
    bool must_finish;               /* it has begun to drop that, so a cancel comes too late */
    bool has_taken_name;
    struct attempts *so_far;
    /* Only for the copy of a whole project (project/project_copy.h): */
    struct data_session *across; /* the default project's, which reaches the tables of both */
    enum copy_purpose purpose;
    const struct mask_list *list;
    struct buf sink_directories; /* const char *: as the continuous views that were copied so far name them */
};

/* The session whose cancel and deadline end the attempt. */
static inline struct data_session *branching_caller(const struct branching *b)
{
    return b->must_finish ? b->work->session : b->txn->data;
}

/* The steps are in their order, and each is taken for all parts before the next. Any may be NULL. */
struct part_class {
    enum object_type granted_as;
    /* Checks the source and the new name, and lists the source's tables. It leaves nothing that would have to be removed. */
    enum status (*open)(struct branching *b, struct branch_part *part);
    enum status (*hold)(struct branching *b, struct branch_part *part);    /* before the moment is chosen */
    enum status (*probe)(struct branching *b, struct branch_part *part);   /* whether the source still has the moment */
    enum status (*reserve)(struct branching *b, struct branch_part *part); /* before a reset drops the old branch */
    enum status (*copy)(struct branching *b, struct branch_part *part);
    enum status (*take_name)(struct branching *b,
                             struct branch_part *part);                    /* once a reset has dropped the old branch */
    enum status (*publish)(struct branching *b, struct branch_part *part); /* what takes locks that others wait for */

    /* These may be repeated, also by several nodes at once. */
    enum status (*show)(struct branch_work *work, const struct branch *branch, const struct branch_part *part);
    enum status (*remove)(struct branch_work *work, const struct branch *branch, const struct branch_part *part);
    /* ST_EXISTS if something that is not this part has its name. It is never NULL. */
    enum status (*check_name)(struct branch_work *work, const struct branch *branch, const struct branch_part *part);
    /* ST_DENIED if the part holds something that must stay. It is asked before any part is removed. */
    enum status (*check_removable)(struct branch_work *work, const struct branch *branch,
                                   const struct branch_part *part);
};
extern const struct part_class bucket_part, table_part, documents_part, topic_part, database_part;
const struct part_class *class_of_part(const struct branch_part *part);
enum status part_name_is_taken(struct branch_work *work, enum branch_kind kind, const char *name); /* ST_EXISTS */
enum status part_lacks_moment(struct branch_work *work, const struct branch_part *part);           /* ST_TOO_OLD */

/* One grant covers the SQL database and the MongoDB database of a name, so both kinds of parts have this as check_name. */
enum status check_database_name(struct branch_work *work, const struct branch *branch, const struct branch_part *part);
enum status check_no_collections(struct branch_work *work, const char *database);
enum status database_copy(struct branching *b, struct branch_part *part);

/* Keeps the table's history from now on, and for the table of files also deleted content, until the holds are dropped. */
enum status branching_hold(struct branching *b, uint32_t table);
enum status branch_drop_holds(struct branch_work *work, const struct branch *branch);

/* ---- grants.c ---- */

enum status branch_check_creator(struct branch_work *work, struct sql_txn *txn, const struct branch *branch);
enum status branch_check_keeper(struct sql_txn *txn, const struct branch *branch, struct error *err);
enum status branch_copy_grants(struct branch_work *work, const struct branch *branch);
enum status branch_revoke_grants(struct branch_work *work, const struct branch *branch);

/* ---- upkeep.c: the steps that any node may take ---- */

enum status branch_finish(struct branch_work *work, struct branch *branch); /* from PUBLISHED to READY */
enum status branch_remove(struct branch_work *work, struct branch *branch); /* from any state */
/* Frees all that an attempt has made. Its publishing transaction can no longer commit. */
/* *out_had_name: the branch's record was still this attempt's, so nobody has dropped it. */
enum status branch_undo_attempt(struct branch_work *work, struct branch attempt, bool *out_had_name);
/* Finds a branch that the user may drop. */
bool branch_find_to_drop(struct branch_work *work, struct sql_txn *txn, const char *name, struct branch *out,
                         struct sql_error *err);

#endif
