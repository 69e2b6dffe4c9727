/* pin_floor.h - ends the oldest snapshots of a table, when their history fills a disk.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a transaction pins its snapshot for as long as it is open. But no coordinator pins one that lies below its table's *floor*,
 *             so that history goes, and a later read at that snapshot fails. node/pin_keeper.h decides when a floor rises.
 * Rows:       the setting "pin-floor-TABLE" of the catalog: the floor, and the wall clock's ms when it was raised, in decimal.
 * Threading:  the shard's loop. Only pin_floor_raise blocks. */
#ifndef CAIRN_DATA_TXN_PIN_FLOOR_H
#define CAIRN_DATA_TXN_PIN_FLOOR_H

#include "data/data.h"

/* No younger snapshot gives way, and a disk has to be full for so long before the last ones do. */
#define PIN_SPARED_MS 20000u

struct pin_floor {
    hlc_t ts; /* 0: the table has never had one */
    uint64_t raised_ms;
};
struct pin_floor pin_floor_of(struct data *d, uint32_t table);
/* Does nothing if the floor is as high already. If it fails, the caller comes by again. */
void pin_floor_raise(struct data *d, uint32_t table, hlc_t ts);
/* For a read that has failed with ST_TOO_OLD: names the disk in the error, if a floor has ended a snapshot of the transaction. */
void pin_floor_explain(const struct data_session *s, struct error *err);

#endif
