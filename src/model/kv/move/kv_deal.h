/* kv_deal.h - handing streams over to a round-robin table, which deals them to its places, or from one, whose parts are gathered.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the records of kv_handover.h where one of the two tables is round-robin (src/wire/resp/spread/README.md). A
 *            *source* is a whole stream or one part; so is a *target*, which is made of all its sources: of their entries that are its
 *            own, and of their groups, each at the lowest position that a source has.
 * Record:    key lp, flags u8 (HANDOVER_ITEMS, perhaps with WHOLE or ABSENT), the source's place u16, how many there are u16 (a whole
 *            stream: 0 of 1), outline lp, items (kv_item.h) lp each. With WHOLE and ABSENT what the source gave before is taken back.
 * Outline:   the id below the source's first entry, where a group stands that it lacks; a GROUP item for each that it has, lp, by name.
 *            A target with several sources keeps their last outlines among its notes.
 * Threading: pure. */
#ifndef CAIRN_MODEL_KV_DEAL_H
#define CAIRN_MODEL_KV_DEAL_H

#include "model/op.h"

/* Appends (lp) what that place of a round-robin table gets of the record. */
void kv_deal_share(struct buf *records, struct bytes encoded, struct partitioner by, uint32_t place);

/* ---- for the ops of kv_handover.h ---- */

struct kv_run;

/* Appends the record for one that has rows as they are (`rows`), of a key in a table that is partitioned `by`; the view is at its place.
 * *out_refusal: NULL, or why no round-robin table can have the key. */
enum status kv_deal_give(struct kv_run *run, struct partitioner by, struct bytes rows, struct buf *out,
                         const char **out_refusal);
bool kv_deal_well_formed(struct bytes encoded);
/* How many timestamps it takes at most, beside one for the key; 0 for other records. */
uint64_t kv_deal_timestamps(struct bytes encoded);
/* *bytes_left: what the op may still go through. To take back what one of several sources gave it goes through the whole stream.
 * *out_taken false: that was not enough, and the record has to come again. */
enum status kv_deal_take(struct kv_run *run, struct bytes record, size_t *bytes_left, bool *out_taken);

#endif
