/* multi_page.h - reads what a replica of a multi table answers to MERGE_PAGE: some of its keys in the order of their hashes, with their sums.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_ROUTER_MULTI_MULTI_PAGE_H
#define CAIRN_ROUTER_MULTI_MULTI_PAGE_H

#include "base/bytes.h"

#define PAGE_END (1ull << 48) /* behind all hashes */

struct page_row {
    uint64_t at; /* hash48; PAGE_END: there is none */
    struct bytes key;
    uint64_t sum; /* 0: not known */
};
struct page {
    struct reader left;
    uint64_t rows_left;
    uint64_t next; /* up to here the page says what there is */
    struct page_row row;
};
/* encoded is borrowed. False: it is no such answer. */
bool page_open(struct page *p, struct bytes encoded);
void page_step(struct page *p);                                       /* to the next row */
int page_compare(const struct page_row *a, const struct page_row *b); /* by hash, then key */

#endif
