/* unpack.h - libpg_query's Protocol Buffers bytes to its C structs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: does what protobuf_c_message_unpack does for the field types that syntax trees have, but into an arena,
 *          and without recursion. The bytes are trusted. */
#ifndef CAIRN_SQL_BIND_UNPACK_H
#define CAIRN_SQL_BIND_UNPACK_H

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"

/* *out_depth is how deep messages are nested. */
void *sql_unpack(const ProtobufCMessageDescriptor *descriptor, struct bytes packed, struct arena *arena,
                 size_t *out_depth);

#endif
