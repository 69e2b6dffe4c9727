/* view_triggers.h - the INSTEAD OF triggers of a view.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a statement changes such a view as it would a table. The key of a row is the row itself, as a record, so locking it
 *          gives its values back. The writer fires the triggers in place of a table's BEFORE triggers, and stores nothing. */
#ifndef CAIRN_SQL_CATALOG_OBJECTS_VIEW_TRIGGERS_H
#define CAIRN_SQL_CATALOG_OBJECTS_VIEW_TRIGGERS_H

#include "sql/catalog/objects/routine.h"

static inline bool view_has_trigger_for(const struct relation *view, unsigned event)
{
    for (size_t i = 0; i < view->trigger_count; i++)
        if ((view->triggers[i].type & TRIGGER_INSTEAD) != 0 && (view->triggers[i].type & event) != 0) return true;
    return false;
}

#endif
