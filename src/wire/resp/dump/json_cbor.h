/* json_cbor.h - reads the binary form in which Redis 8.8 and later store a JSON document: CBOR (RFC 8949), with the typed arrays of
 * RFC 8746 for arrays of numbers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_WIRE_RESP_DUMP_JSON_CBOR_H
#define CAIRN_WIRE_RESP_DUMP_JSON_CBOR_H

#include "wire/resp/dump/rdb.h"

/* Appends the document as text. RDB_UNSUPPORTED: it is nested too deeply. RDB_TOO_LARGE: the text has more than bytes_max. */
enum rdb_outcome json_from_cbor(struct bytes cbor, size_t bytes_max, struct buf *out);

#endif
