/* lock_modes.h - the modes of locks on rows and on SQL tables, and which of them conflict.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   both families are PostgreSQL's, and their numbers are permanent. A key is locked in modes of only one family.
 * Invariant: each mode that an owner asks for on a key conflicts with all that its earlier ones do, so a leader keeps only the
 *            highest. Only SHARE breaks that order among the modes of tables, and table_lock_join restores it.
 * Threading: pure. */
#ifndef CAIRN_MODEL_TXN_LOCK_MODES_H
#define CAIRN_MODEL_TXN_LOCK_MODES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"

enum lock_mode {
    /* The first five are enum data_lock. */
    LOCK_NONE,
    LOCK_KEY_SHARE,
    LOCK_SHARE,
    LOCK_UPDATE,
    LOCK_EXCLUSIVE,
    LOCK_PLAIN_WRITE,
    /* Those of relations. */
    TABLE_ACCESS_SHARE,
    TABLE_ROW_SHARE,
    TABLE_ROW_EXCLUSIVE,
    TABLE_SHARE_UPDATE_EXCLUSIVE,
    TABLE_SHARE,
    TABLE_SHARE_ROW_EXCLUSIVE,
    TABLE_EXCLUSIVE,
    TABLE_ACCESS_EXCLUSIVE,
    LOCK_MODES
};

static inline bool lock_is_of_table(enum lock_mode mode) { return mode >= TABLE_ACCESS_SHARE; }
/* Whether a transaction can ask for the mode with this number. */
static inline bool lock_mode_is_valid(uint64_t number)
{
    return number != LOCK_NONE && number != LOCK_PLAIN_WRITE && number < LOCK_MODES;
}

/* A mode of rows that can stand in for this one: if two modes conflict, so do their stand-ins. */
static inline enum lock_mode lock_row_mode(enum lock_mode mode)
{
    if (!lock_is_of_table(mode)) return mode;
    return mode >= TABLE_SHARE ? LOCK_EXCLUSIVE : mode == TABLE_SHARE_UPDATE_EXCLUSIVE ? LOCK_UPDATE : LOCK_KEY_SHARE;
}

static inline bool table_modes_conflict(enum lock_mode weaker, enum lock_mode stronger)
{
    switch (weaker) {
    case TABLE_ACCESS_SHARE: return stronger == TABLE_ACCESS_EXCLUSIVE;
    case TABLE_ROW_SHARE: return stronger >= TABLE_EXCLUSIVE;
    case TABLE_ROW_EXCLUSIVE: return stronger >= TABLE_SHARE;
    case TABLE_SHARE: return stronger != TABLE_SHARE;
    default: return true;
    }
}

static inline bool lock_modes_conflict(enum lock_mode a, enum lock_mode b)
{
    if (lock_is_of_table(a) && lock_is_of_table(b)) return table_modes_conflict(MIN(a, b), MAX(a, b));
    a = lock_row_mode(a);
    b = lock_row_mode(b);
    enum lock_mode stronger = MAX(a, b), weaker = MIN(a, b);
    if (weaker == LOCK_NONE || weaker == LOCK_PLAIN_WRITE) return false; /* the log orders plain writes */
    return stronger >= LOCK_EXCLUSIVE || (stronger == LOCK_UPDATE && weaker >= LOCK_SHARE);
}

/* The mode that conflicts with exactly those that either of the two does. One may be LOCK_NONE. */
static inline enum lock_mode table_lock_join(enum lock_mode a, enum lock_mode b)
{
    return MAX(a, b) == TABLE_SHARE && MIN(a, b) >= TABLE_ROW_EXCLUSIVE && a != b ? TABLE_SHARE_ROW_EXCLUSIVE
                                                                                  : MAX(a, b);
}

#endif
