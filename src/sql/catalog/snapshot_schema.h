/* snapshot_schema.h - the definitions that a database had at a transaction's snapshot.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a statement that only reads may pin this view (catalog_pin). It then needs no guards: these definitions lead to the
 *             storage of their time, which the snapshot keeps as it keeps any old row. Rights remain those of the newest view.
 * Rights:     a view, a routine and the link from a parent to its child each give a way to rows that the reader may not have by itself.
 *             So they count as grants, and an earlier form of one is only for administrators of the database. To drop a table, a
 *             column or an attached child takes no right away. It deletes data, which a snapshot keeps as it keeps deleted rows.
 * Threading:  the session's fiber. Calls that take `err` may block.
 * Invariants: no row and no definition is written while this view is pinned. */
#ifndef CAIRN_SQL_CATALOG_SNAPSHOT_SCHEMA_H
#define CAIRN_SQL_CATALOG_SNAPSHOT_SCHEMA_H

#include "sql/catalog/roles/past_grants.h"
#include "sql/catalog/txn/txn.h"

struct snapshot_schema {
    struct schema_view *view;
    uint64_t version; /* of `view` */
    hlc_t snapshot;   /* at which `view` is known to have been current; 0: it is only a guess */

    uint64_t compared_version; /* of the newest view when the next three were found */
    bool code_has_changed;     /* a routine or a view */
    bool types_have_changed;
    struct later_grants dropped; /* the last forms of the objects that are gone */
    bool is_administrators;      /* an administrator has sent the statement, whoever owns the routines that it calls */

    struct map read;    /* by oid, with references: the definitions that the commit validates */
    struct buf earlier; /* old_snapshot.c's */
    struct map unread;  /* the storage ids of their indexes that no query of the transaction can use */
};

/* The transaction is about to take its snapshot, so the shard's view is most likely that snapshot's. */
void snapshot_schema_guess(struct sql_txn *txn);
/* Makes txn->catalog.snapshot->view that of the transaction's snapshot. Fails with 72000 if its history is gone. */
bool snapshot_schema_load(struct sql_txn *txn, struct sql_error *err);
void snapshot_schema_forget(struct sql_txn *txn); /* at the end of the transaction */

/* Pins that view, unless it would hide something that the transaction has written. */
bool snapshot_pin(struct sql_txn *txn, bool is_administrator, struct sql_error *err);
static inline bool snapshot_is_pinned(const struct sql_txn *txn)
{
    const struct catalog_session *catalog = &txn->catalog;
    return catalog->pinned != NULL && catalog->snapshot != NULL && catalog->snapshot->compared_version != 0 &&
           catalog->pinned == catalog->snapshot->view;
}
/* For what needs the newest definitions. The session runs the statement again with those, if it can. */
static inline bool snapshot_check_unpinned(struct sql_txn *txn, struct sql_error *err)
{
    return !snapshot_is_pinned(txn) || sql_txn_stale(txn, err);
}

/* ---- while the view is pinned ---- */

/* The newest form of an object, or the last that it had before it was dropped. */
const struct relation *snapshot_last_form(const struct sql_txn *txn, const struct relation *object);
/* Whether the earlier form may show what a grant on the later one was not meant for, as a column that was dropped. */
bool definition_shows_more(const struct relation *then, const struct relation *now);
/* Whether the snapshot's form of a view or a routine may still be used. True for other objects. */
bool snapshot_may_run(const struct sql_txn *txn, const struct relation *object);
/* The same for all that a routine may use, which is not known before it runs. */
bool snapshot_may_run_all(const struct sql_txn *txn);
/* Whether each of the table's partitions and heirs is still one, or was dropped as one, or is open to the user by its own name. */
bool snapshot_may_read_children(struct sql_txn *txn, const struct relation *table);
/* Whether the table's row-level security is still what it was. */
bool snapshot_has_newest_policies(struct sql_txn *txn, const struct relation *table);

/* ---- SERIALIZABLE ---- */

/* The transaction has read rows by this definition, and no guard tells if others now store them elsewhere. */
void snapshot_note_definition(struct sql_txn *txn, const struct relation *object);
/* No query of the transaction can use this index, so its entries may move. */
void snapshot_note_unread_index(struct sql_txn *txn, const struct index *index);
/* Before the commit. If the transaction has written, it fails with 40001 in that case. */
bool snapshot_validate_definitions(struct sql_txn *txn, struct sql_error *err);

/* Whether the two have their rows under the same keys, but for the storage id, and no name has gone to another column. */
bool definitions_agree(const struct relation *then, const struct relation *now);

#endif
