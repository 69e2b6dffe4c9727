/* txn_sizes.h - scans that answer the lengths of values in place of the values. From FEATURE_MEASURED_SIZES.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_MODEL_TXN_SIZES_H
#define CAIRN_MODEL_TXN_SIZES_H

#include "model/txn/txn_op.h"

/* SCAN, with TXN_FLAG_KEYS_ONLY: each value is a u32, the length of the real one. It shares its bit with a flag of commits. */
#define TXN_FLAG_SIZES TXN_FLAG_CROSS_TABLE

#endif
