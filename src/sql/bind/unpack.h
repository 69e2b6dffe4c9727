/* unpack.h - libpg_query's Protocol Buffers bytes to its C structs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: does what protobuf_c_message_unpack does for the field types that syntax trees have, but into an arena,
 *          and without recursion. The bytes are trusted. */
#ifndef CAIRN_SQL_BIND_UNPACK_H
#define CAIRN_SQL_BIND_UNPACK_H

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"

/* Unless out_messages is NULL, it gets a pointer to each message, parents before their children. */
void *sql_unpack(const ProtobufCMessageDescriptor *descriptor, struct bytes packed, struct arena *arena,
                 struct buf *out_messages);

#endif
