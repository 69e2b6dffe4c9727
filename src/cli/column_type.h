/* column_type.h - infers the SQL type of a column from its values.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   picks the narrowest type that holds every value without changing its meaning. Whatever could be read in
 *            two ways (007, 1,234, 01/02/2024) is text.
 * Threading: pure. */
#ifndef CAIRN_CLI_COLUMN_TYPE_H
#define CAIRN_CLI_COLUMN_TYPE_H

#include "query/format/records.h"

enum column_type {
    COLUMN_UNKNOWN, /* no value so far */
    COLUMN_BOOLEAN,
    COLUMN_BIGINT,
    COLUMN_NUMERIC,
    COLUMN_DATE,
    COLUMN_TIMESTAMP,
    COLUMN_TIMESTAMPTZ,
    COLUMN_JSONB,
    COLUMN_TEXT,
};

/* The type that holds both the values seen so far and this one. */
enum column_type column_type_widen(enum column_type so_far, const struct record_field *field);
const char *column_type_name(enum column_type type);

#endif
