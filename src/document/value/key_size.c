/* key_size.c - see key_size.h. The format is that of bson_put_key.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/value/key_size.h"

#include <math.h>

#include "document/value/bson.h"

enum { NO_REST = 2, DECIMAL_TAIL_BYTES = 18 };

static void skip_name(struct reader *in)
{
    while (reader_u8(in) != 0) continue;
}

/* The rest of a long is a whole number and not 0. Any other rest belongs to a decimal, whose digits follow. */
static void skip_number(struct reader *in, bool is_exact)
{
    reader_bytes(in, 8);
    if (reader_u8(in) == NO_REST) return;
    uint64_t bits = reader_be64(in);
    double rest;
    if (bits >> 63 == 0) bits = ~bits;
    memcpy(&rest, &bits, sizeof rest);
    if (is_exact && (rest == 0 || rest != floor(rest))) reader_bytes(in, DECIMAL_TAIL_BYTES);
}

static void skip_text(struct reader *in)
{
    bool is_collated = reader_left(in) != 0 && in->p[0] == 0xff;
    do skip_name(in);
    while (!is_collated && reader_u8(in) != 0);
}

/* A type of this rank. */
static enum bson_type type_of(uint8_t rank)
{
    for (enum bson_type type = BSON_DOUBLE; type <= BSON_DECIMAL; type++)
        if (bson_rank((struct bson){type}) == rank) return type;
    return BSON_MIN_KEY; /* or the maximum, which is as empty */
}

/* Skips what follows the rank. */
static void skip_value(struct reader *in, uint8_t rank, bool is_exact, unsigned depth)
{
    enum bson_type type = type_of(rank);
    in->failed |= depth > BSON_DEPTH_MAX;
    switch (type) {
    case BSON_DOUBLE: skip_number(in, is_exact); break;
    case BSON_STRING:
    case BSON_CODE: skip_text(in); break;
    case BSON_DOCUMENT:
    case BSON_ARRAY:
        for (uint8_t inner = reader_u8(in); inner != 0 && !in->failed; inner = reader_u8(in)) {
            if (type == BSON_DOCUMENT) skip_name(in);
            skip_value(in, type == BSON_DOCUMENT ? reader_u8(in) : inner, is_exact, depth + 1);
        }
        break;
    case BSON_BINARY: reader_bytes(in, (size_t)reader_be32(in) + 1); break;
    case BSON_OBJECT_ID: reader_bytes(in, 12); break;
    case BSON_BOOL: reader_bytes(in, 1); break;
    case BSON_DATE:
    case BSON_TIMESTAMP: reader_bytes(in, 8); break;
    case BSON_REGEX:
        skip_name(in);
        skip_name(in);
        break;
    case BSON_POINTER: reader_bytes(in, (size_t)reader_u32(in) + 12); break;
    case BSON_SCOPED_CODE: reader_bytes(in, reader_u32(in) - 4); break;
    default: break;
    }
}

size_t key_size(struct bytes keys, bool is_exact)
{
    struct reader in = reader_of(keys);
    skip_value(&in, reader_u8(&in), is_exact, 0);
    return in.failed ? 0 : keys.n - reader_left(&in);
}
