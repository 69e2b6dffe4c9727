/* added_types.h - the geometric types, xml, and others that type.h lacks.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_VALUE_ADDED_TYPES_H
#define CAIRN_SCALAR_VALUE_ADDED_TYPES_H

#include "scalar/value/id_snapshot.h"
#include "scalar/value/type_io.h"

/* type.h has the oids of money, point and the MAC addresses. */
enum { TYPE_XML = 142, TYPE_LSEG = 601, TYPE_PATH, TYPE_BOX, TYPE_POLYGON, TYPE_LINE = 628, TYPE_CIRCLE = 718 };
enum { TYPE_EVENT_TRIGGER = 3838 };

extern const struct type_io money_io, mac_address_io, shape_io, xml_io;

/* It is also true for their arrays. */
static inline bool type_is_addition(uint32_t type)
{
    if (type_is_array(type)) type = type_element(type);
    if (type == TYPE_PG_LSN || type == TYPE_PG_SNAPSHOT || type == TYPE_TXID_SNAPSHOT) return true;
    return type == TYPE_MONEY || type == TYPE_MACADDR || type == TYPE_MACADDR8 || type == TYPE_XML ||
           type == TYPE_REGCOLLATION || type == TYPE_EVENT_TRIGGER || type_category(type) == 'G';
}

/* What stands between the elements of an array of this type. */
static inline char type_delimiter(uint32_t type) { return type == TYPE_BOX ? ';' : ','; }

#endif
