/* record_builder.h - collects the fields of one record whose text arrives in pieces.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: record_builder_add starts a field, and whatever is appended to `bytes` after it is that field's value.
 *          Zero-initialised is empty. */
#ifndef CAIRN_FORMAT_RECORD_BUILDER_H
#define CAIRN_FORMAT_RECORD_BUILDER_H

#include "format/records.h"

struct record_builder {
    struct buf bytes;            /* names and values in turn */
    struct record_field *fields; /* until record_builder_finish they have sizes only, since `bytes` moves */
    size_t count, capacity;
    size_t value_start; /* in `bytes`, of the last field */
    struct buf dropped; /* a flag for each field up to the last one that is dropped */
    uint64_t line;
};

void record_builder_deinit(struct record_builder *builder);
void record_builder_clear(struct record_builder *builder);
void record_builder_add(struct record_builder *builder, struct bytes name);                /* its kind is FIELD_BARE */
void record_builder_drop(struct record_builder *builder, size_t field);                    /* the record will lack it */
enum status record_builder_check(const struct record_builder *builder, struct error *err); /* the limits */
struct record record_builder_finish(struct record_builder *builder); /* once; borrowed until the next change */

#endif
