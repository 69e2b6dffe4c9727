/* catalog_hold.h - holds: who needs the history of a table from which time on.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the stored form, and what follows from it for a table. docs/internals/versions.md explains them. From cluster
 *             version 3.
 * Rows:       the settings "held-00" to "held-63". One that is empty is free. Otherwise it has the fields of struct catalog_hold in
 *             their order, with spaces between them, and numbers in hexadecimal.
 * Op:         CATALOG_HOLD  the name lp, the value that it must have lp, its new value lp. An empty value: there is no such hold.
 *             The result is the catalog's epoch; negated if the hold has another value; 0 if no setting is free.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_HOLD_H
#define CAIRN_MODEL_CATALOG_HOLD_H

#include "model/txn/txn_versions.h"

struct catalog;
struct catalog_table;

#define HOLD_SETTING_PREFIX "held-"

/* In place of a table: all that have versions; and those of SQL databases and collections, unless they have a shorter retention. */
#define HOLD_ALL_TABLES     0u
#define HOLD_ALL_DATABASES  UINT32_MAX
enum { HOLDS_MAX = 64, HOLD_NAME_MAX = 79, HOLD_NOTE_MAX = 47 };

/*   STARTING ──► ACTIVE ──► LOST
 *          all partitions   it has grown beyond the limit, and holds nothing any more
 *          have been told */
enum hold_state { HOLD_STARTING, HOLD_ACTIVE, HOLD_LOST };

struct catalog_hold {
    char name[HOLD_NAME_MAX + 1]; /* like the note, not empty and without white space */
    char note[HOLD_NOTE_MAX + 1]; /* its owner's */
    uint32_t table;               /* if that is an internal table "x", it also holds those that are named "x.…" */
    enum hold_need need;
    enum hold_state state;
    hlc_t position;     /* reads at this time work, and so does reading the versions after it */
    uint64_t window_ms; /* not 0: the position follows the clock at this distance */
    uint64_t bytes;     /* about so many had the versions from the position up to `measured_to` */
    hlc_t measured_to;
};

static inline bool hold_names_table(const struct catalog_hold *hold)
{
    return hold->table != HOLD_ALL_TABLES && hold->table != HOLD_ALL_DATABASES;
}
/* Nobody depends on a retention, so it gives way when space runs out. */
static inline bool hold_is_retention(const struct catalog_hold *hold)
{
    return hold->need == HOLD_NEEDS_HISTORY && hold->window_ms != 0;
}

/* for (size_t at = 0; catalog_next_hold(c, &at, &hold);) … The catalog may be NULL. */
bool catalog_next_hold(const struct catalog *c, size_t *at, struct catalog_hold *out);
bool catalog_find_hold(const struct catalog *c, const char *name, struct catalog_hold *out);
bool catalog_hold_covers(const struct catalog *c, const struct catalog_hold *hold, const struct catalog_table *table);

struct held {
    enum hold_need need;
    hlc_t position; /* the oldest; UINT64_MAX: there is none */
};
struct held catalog_held(const struct catalog *c, const struct catalog_table *table);
/* Differs between two catalogs if some table's `need` may. */
uint64_t catalog_holds_digest(const struct catalog *c);

/* Either hold may be NULL. */
void catalog_op_hold(struct buf *out, const struct catalog_hold *expected, const struct catalog_hold *wanted);

#endif
