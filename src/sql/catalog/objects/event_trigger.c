/* event_trigger.c - finds event triggers, and notes what a statement touches.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/objects/event_trigger.h"

#include "sql/catalog/txn/txn.h"

const char *ddl_event_name(enum ddl_event event)
{
    return event == EVENT_COMMAND_START ? "ddl_command_start" : event == EVENT_DROP ? "sql_drop" : "ddl_command_end";
}

const struct relation *schema_next_event_trigger(struct sql_names *names, uint32_t *after_oid)
{
    const struct relation *object;
    do object = schema_next_linked(names, link_of_id(LINK_NAMESPACE, OID_NAMESPACE_EVENT_TRIGGERS), after_oid);
    while (object != NULL && object->kind != OBJECT_EVENT_TRIGGER);
    return object;
}

void touched_objects_add(struct sql_txn *txn, uint32_t oid, bool is_named)
{
    if (txn->touched == NULL || map_set(&txn->touched->seen, oid, txn) != NULL) return;
    const struct relation *before = schema_view_object(txn->names.view, oid);
    struct touched_object entry = {oid, before != NULL ? object_ref(before) : NULL, is_named};
    buf_put(&txn->touched->list, &entry, sizeof entry);
}

void touched_objects_deinit(struct touched_objects *touched)
{
    for (size_t i = 0; i < BUF_COUNT(touched->list, struct touched_object); i++)
        object_unref(BUF_ITEMS(touched->list, struct touched_object)[i].before);
    buf_deinit(&touched->list);
    map_deinit(&touched->seen);
}
