/* record.h - SQL values as members of a record, which is a jsonb object.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CONTINUOUS_STATE_RECORD_H
#define CAIRN_SQL_CONTINUOUS_STATE_RECORD_H

#include "scalar/func/func.h"
#include "scalar/value/jsonb.h"

struct record_writer {
    struct jsonb_writer json;
    struct jsonb_container object;
    struct call to_jsonb;
    bool failed;
};

/* Zero the writer once; it can then make one record after another. */
void record_begin(struct record_writer *writer, struct sql_context *context);
void record_add(struct record_writer *writer, const char *name, uint32_t type, struct value value); /* as to_jsonb */
bool record_end(struct record_writer *writer, struct bytes *out); /* in the context's arena */

#endif
