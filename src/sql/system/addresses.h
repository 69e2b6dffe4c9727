/* addresses.h - how pg_depend and pg_description name an object.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_ADDRESSES_H
#define CAIRN_SQL_SYSTEM_ADDRESSES_H

#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/objects/event_trigger.h"
#include "sql/system/system_internal.h"

enum { OID_PG_TS_CONFIG = 3602 };

struct address {
    uint32_t catalog, oid;
    int column;
};

static inline struct address address_of(const struct relation *object)
{
    if (object->kind == OBJECT_EVENT_TRIGGER) return (struct address){OID_PG_EVENT_TRIGGER, object->oid};
    if (object->kind == OBJECT_OPERATOR) return (struct address){OID_PG_OPERATOR, object->oid};
    if (object->kind == OBJECT_CAST) return (struct address){OID_PG_CAST, object->oid};
    if (object->kind == OBJECT_SEARCH_CONFIGURATION) return (struct address){OID_PG_TS_CONFIG, object->oid};
    if (object->kind == OBJECT_PUBLICATION) return (struct address){OID_PG_PUBLICATION, object->oid};
    bool is_type = object->kind == OBJECT_ENUM || object->kind == OBJECT_DOMAIN || object->kind == OBJECT_RANGE ||
                   object->kind == OBJECT_COMPOSITE;
    return is_type ? (struct address){OID_PG_TYPE, object_type_oid(object)}
                   : (struct address){OID_PG_CLASS, object->oid};
}

static inline bool has_rule(const struct relation *object)
{
    return object->kind != OBJECT_VIRTUAL && object->kind != OBJECT_POLICY && object->view_sql != NULL;
}

#endif
