/* kafka_layout.h - which fields each call of Kafka's protocol has, in which versions.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_KAFKA_KAFKA_LAYOUT_H
#define CAIRN_WIRE_KAFKA_KAFKA_LAYOUT_H

#include "wire/kafka/kafka_message.h"

enum kafka_field_kind {
    FIELD_END,
    FIELD_BOOL,
    FIELD_INTEGER,
    FIELD_BYTES,
    FIELD_ARRAY,
    FIELD_STRUCT, /* its fields are members of the enclosing struct. If it is nullable, a bool says that it is present */
    FIELD_CONSTANT,    /* an integer that is skipped when it is read */
    FIELD_NULL_STRING, /* likewise a string */
    FIELD_EMPTY_ARRAY  /* only in responses */
};

struct kafka_field {
    enum kafka_field_kind kind;
    uint16_t offset, size; /* of the member */
    uint8_t since, before; /* versions; 0: there is no bound */
    bool nullable;
    bool is_blob; /* bytes whose length has 32 bits, not 16 */
    bool is_bare; /* an array of single values, which have no tagged fields */
    int32_t constant;
    uint16_t item_bytes;
    const struct kafka_field *fields; /* of an item, or of a FIELD_STRUCT */
};

struct kafka_layout {
    int16_t last_version;
    int16_t compact_since; /* from this version on, lengths are varints and structs end with tagged fields */
    const struct kafka_field *request, *response;
};

extern const struct kafka_layout kafka_layouts[KAFKA_CALL_COUNT]; /* `request` is NULL for a call that is not offered */

#endif
