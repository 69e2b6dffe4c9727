/* cql_compression.h - the compression of frames' bodies, which a connection chooses with STARTUP.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. Large bodies take tens of milliseconds, so callers move those to a worker. */
#ifndef CAIRN_WIRE_CQL_CQL_COMPRESSION_H
#define CAIRN_WIRE_CQL_CQL_COMPRESSION_H

#include "base/bytes.h"

enum cql_compression { COMPRESSION_NONE, COMPRESSION_LZ4, COMPRESSION_SNAPPY, COMPRESSION_COUNT };
extern const char *const cql_compression_names[COMPRESSION_COUNT];

/* The size that a compressed body claims to have; 0 if it claims none. */
size_t cql_expanded_size(enum cql_compression compression, struct bytes body);
/* `out` has room for that size. Returns false unless the body is valid and has exactly that size. */
bool cql_expand(enum cql_compression compression, struct bytes body, uint8_t *out);
void cql_compress(enum cql_compression compression, struct bytes body, struct buf *out); /* appends; under 2 GB */

#endif
