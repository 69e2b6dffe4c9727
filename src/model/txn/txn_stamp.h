/* txn_stamp.h - asks a partition for its stamp, by which a backup tells that no key has changed since an earlier one.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Op:        an EXPORT (txn_transfer.h) with TXN_EXPORT_STAMP. It waits for the same writes and
 *            intents as any export, and reads no key.
 * Answer:    the rest is empty unless the partition has the whole range; then it is the byte 1. The leader appends the stamp, a
 *            varint, from its memory (replica/txn/write_stamp.h). If it does not, the stamp is not known.
 * Threading: pure. */
#ifndef CAIRN_MODEL_TXN_STAMP_H
#define CAIRN_MODEL_TXN_STAMP_H

#include "model/txn/txn_transfer.h"

/* A key that expires is left out of later exports before any op removes it, so a stamp holds only until then.
 * Returns when the key or the first of its fields expires. UINT64_MAX: never. */
uint64_t key_record_expiry_ms(const struct key_record *record);

#endif
