/* xid8.h - the type of transaction ids that never wrap around.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format:    eight bytes, big-endian, which sort as the unsigned numbers do.
 * Threading: pure. */
#ifndef CAIRN_SCALAR_VALUE_XID8_H
#define CAIRN_SCALAR_VALUE_XID8_H

#include "scalar/value/type_io.h"

extern const struct type_io xid8_io;

struct value xid8_value(struct arena *arena, uint64_t id);

#endif
