/* row_change.h - the one path on which a row is inserted, updated or deleted.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   statements, COPY, the actions of foreign keys, rewrites, undo, subscriptions and the other protocols all call
 *            table_change_row, so no kind of write can miss a rule of the table. row_change.c lists the steps.
 * Ownership: the caller owns a struct row_change and its arena. No value of a change points into a writer.
 * Threading: the session's fiber.
 * Errors:    false, with the error in err; the statement is then rolled back. */
#ifndef CAIRN_SQL_STORAGE_WRITE_ROW_CHANGE_H
#define CAIRN_SQL_STORAGE_WRITE_ROW_CHANGE_H

#include "sql/storage/table.h"

/* The steps that a caller can leave out. All others run for every row. */
enum row_step {
    ROW_STEP_STATEMENT_TRIGGERS = 1 << 0,
    ROW_STEP_ROW_TRIGGERS = 1 << 1,
    ROW_STEP_PUBLICATIONS = 1 << 2, /* refusing a change that subscribers could not follow */
    ROW_STEP_PARTITION_BOUND = 1 << 3,
    ROW_STEP_FOREIGN_KEYS = 1 << 4, /* and deferrable keys, which are noted with them */
    ROW_STEP_EXCLUSIONS = 1 << 5,
    ROW_STEP_DOMAINS = 1 << 6,
    /* That step for NULLs. PostgreSQL stores a NULL that already has the domain's type, as one from an outer join has. So a caller
     * that has cast all other values to the domain, or that follows a publisher, leaves it out. */
    ROW_STEP_NULLS_OF_DOMAINS = 1 << 7,
};

/* Something that the statement requires of a new row. */
struct row_condition {
    bool (*require)(const struct row_condition *condition, const struct value *row, struct sql_error *err);
};

/* ON CONFLICT: an insert first looks for a row that it would collide with, this statement's own rows included. */
struct conflict_probe {
    const struct index *const *arbiters; /* the unique indexes to look in; none: all */
    size_t arbiter_count;
    bool for_update; /* the row is to be locked and read. It is error 21000 if this statement wrote it */
};

enum row_outcome {
    ROW_SKIPPED,   /* a trigger returned NULL, or the statement had changed the row before */
    ROW_WRITTEN,   /* or taken by a view's INSTEAD OF triggers */
    ROW_MOVED,     /* written, into another partition */
    ROW_CONFLICTS, /* not written, as the probe has found a row */
};

struct row_change {
    const struct table_row *old; /* locked with ROW_LOCK_UPDATE, or ROW_LOCK_EXCLUSIVE for a delete. NULL: an insert */
    /* NULL: a delete. Defaults are filled in, and each value has its column's type and typmod. Triggers and generated
     * columns replace values in this array. */
    struct value *values;
    struct arena *arena; /* for the values that the steps compute */
    const bool
        *assigned; /* for each column, whether an update names it. NULL: UPDATE OF goes by the values that change */
    const struct row_condition *policy, *check_option; /* or NULL */
    const struct conflict_probe *probe;                /* or NULL */
    const struct value *moved_from; /* set by table_change_row: the old values, in the insert that ends a move */

    enum row_outcome outcome;
    struct table_row conflicting; /* with ROW_CONFLICTS and probe->for_update; in the arena */
};

static inline bool row_was_written(const struct row_change *change)
{
    return change->outcome == ROW_WRITTEN || change->outcome == ROW_MOVED;
}

void table_writer_skip(struct table_writer *writer, unsigned steps); /* enum row_step; before the first change */
/* Fires the BEFORE STATEMENT triggers of TRIGGER_INSERT, TRIGGER_UPDATE, TRIGGER_DELETE or several. Without this call they fire at the
 * first such row, and so not at all if there is none. */
bool table_writer_begin(struct table_writer *writer, unsigned events, const bool *assigned, struct sql_error *err);
/* Call it before each of `row_count` new rows with a probe, in their order. It makes the probes of many of them at once, and changes no
 * outcome. `columns` are the table's. */
bool table_batch_conflicts(struct table_writer *writer, const struct conflict_probe *probe,
                           const struct value *const *columns, size_t row, size_t row_count, struct sql_error *err);
/* Writes are batched, so a duplicate key may be reported by a later call. */
bool table_change_row(struct table_writer *writer, struct row_change *change, struct sql_error *err);

#endif
