/* unpack.h - libpg_query's Protocol Buffers messages as C structs of our own.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: gets a syntax tree from the library into an arena, without recursion. What the library gives is trusted. */
#ifndef CAIRN_SQL_PARSE_UNPACK_H
#define CAIRN_SQL_PARSE_UNPACK_H

#include <pg_query.h>
#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"

/* As pg_query_parse_protobuf, but without an error *out_tree is the PgQuery__ParseResult. Unless out_messages is NULL, it gets a pointer
 * to each message, parents before their children. */
PgQueryProtobufParseResult sql_parse_to_arena(const char *text, struct arena *arena, void **out_tree,
                                              struct buf *out_messages);
/* Does what protobuf_c_message_unpack does, for the field types that syntax trees have. */
void *sql_unpack(const ProtobufCMessageDescriptor *descriptor, struct bytes packed, struct arena *arena,
                 struct buf *out_messages);

#endif
