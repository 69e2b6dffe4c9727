/* prefetch.h - brings keys into their leaders' caches together, before a transaction asks for them one at a time.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_TXN_PREFETCH_H
#define CAIRN_DATA_TXN_PREFETCH_H

/* A further flag of data_get, with DATA_LATEST and without a lock. The values are only hints: the read checks no guard, and no commit
 * validates it. */
enum { DATA_PREFETCH = 1 << 20 };

#endif
