/* write_set_internal.h - what tests count of a write set.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_TXN_WRITE_SET_INTERNAL_H
#define CAIRN_DATA_TXN_WRITE_SET_INTERNAL_H

#include "data/txn/write_set.h"

uint64_t write_set_comparisons(const struct write_set *w); /* of keys, by the searches in memory */

#endif
