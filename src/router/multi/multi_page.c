/* multi_page.c - see multi_page.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "router/multi/multi_page.h"

#include "model/result.h"
#include "table/place.h"

void page_step(struct page *p)
{
    struct result key, sum;
    p->row = (struct page_row){.at = PAGE_END};
    if (p->rows_left == 0 || !result_next(&p->left, &key) || !result_next(&p->left, &sum)) return;
    p->rows_left--;
    p->row = (struct page_row){key_hash48(key.bytes), key.bytes, (uint64_t)sum.number};
}

bool page_open(struct page *p, struct bytes encoded)
{
    struct result v, next, rows;
    *p = (struct page){.left = reader_of(encoded)};
    if (!result_next(&p->left, &v) || v.tag != 'a' || !result_next(&p->left, &next) || next.tag != 'i') return false;
    if (!result_next(&p->left, &rows) || rows.tag != 'a') return false;
    p->next = next.number < 0 ? PAGE_END : (uint64_t)next.number;
    p->rows_left = rows.count / 2;
    page_step(p);
    return true;
}

int page_compare(const struct page_row *a, const struct page_row *b)
{
    if (a->at != b->at) return a->at < b->at ? -1 : 1;
    return a->at == PAGE_END ? 0 : bytes_compare(a->key, b->key);
}
