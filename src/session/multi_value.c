/* multi_value.c - see multi_value.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "session/multi_value.h"

#include "model/crdt.h"
#include "model/result.h"

void multi_value_get(struct bytes value, enum table_conflicts conflicts, struct buf *out)
{
    struct crdt_entry e;
    char text[24];
    uint8_t kind = crdt_kind(value);
    unsigned siblings = crdt_count(value, CRDT_VALUE);
    if (kind == 0) result_nil(out);
    else if (kind == CRDT_COUNT) result_bulk(out, bytes_of(text, i64_to_text(crdt_total(value), text)));
    else if (kind == CRDT_FLAG) result_bulk(out, CRDT_FLAG_STRING);
    else if (kind == CRDT_VALUE && siblings > 1 && conflicts == CONFLICTS_SIBLINGS)
        result_error(out, "CONFLICT %u values were written at once: SIBLINGS shows them", siblings);
    else if (kind == CRDT_VALUE && crdt_newest(value, CRDT_VALUE, (struct bytes){0}, &e)) result_bulk(out, e.value);
    else result_error(out, MULTI_WRONGTYPE);
}
