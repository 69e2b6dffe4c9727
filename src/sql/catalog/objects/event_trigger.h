/* event_trigger.h - the definition of an event trigger, and what it is told of a statement.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an event trigger is an object of kind OBJECT_EVENT_TRIGGER in OID_NAMESPACE_EVENT_TRIGGERS. Its function is all that it
 *            depends on.
 * Threading: one shard. Nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_OBJECTS_EVENT_TRIGGER_H
#define CAIRN_SQL_CATALOG_OBJECTS_EVENT_TRIGGER_H

#include "base/map.h"
#include "sql/catalog/objects/routine.h"

enum { OID_NAMESPACE_EVENT_TRIGGERS = 13910, OID_PG_EVENT_TRIGGER = 3466 };

enum ddl_event { EVENT_COMMAND_START, EVENT_COMMAND_END, EVENT_DROP, DDL_EVENT_COUNT }; /* these numbers are stored */

struct event_trigger {
    enum ddl_event event;
    enum trigger_state state;
    const char **tags; /* in capitals; none: all */
    size_t tag_count;
};

const char *ddl_event_name(enum ddl_event event);
const struct relation *schema_next_event_trigger(struct sql_names *names, uint32_t *after_oid); /* NULL at the end */

/* The objects that a statement has named or changed, each once, in that order. */
struct touched_object {
    uint32_t oid;
    const struct relation *before; /* with a reference; NULL: it is new */
    bool is_named;                 /* the statement has checked its owner before it changed anything of it */
};
struct touched_objects {
    struct buf list; /* of struct touched_object */
    struct map seen;
};
void touched_objects_add(struct sql_txn *txn, uint32_t oid, bool is_named); /* to txn->touched, unless that is NULL */
void touched_objects_deinit(struct touched_objects *touched);

#endif
