/* dynamo_page.h - one page of items from a table or an index, as Query, Scan and PartiQL's SELECT read it.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DYNAMO_DYNAMO_PAGE_H
#define CAIRN_DYNAMO_DYNAMO_PAGE_H

#include "dynamo/dynamo_internal.h"
#include "dynamo/partiql.h"

enum selection { SELECT_ALL, SELECT_PROJECTED, SELECT_SPECIFIC, SELECT_COUNT };

struct page {
    const struct dynamo_table *table;
    const struct dynamo_index *index;
    const struct item_term *filter;
    struct item_term *key_condition; /* of a query: an AND of conditions that have their key on the left */
    struct item_actions projection;
    const struct partiql *select; /* NULL, or its columns stand in for the projection */
    enum selection selection;
    bool consistent, forward;
    int64_t limit;

    struct table_range range; /* of the whole query or segment; it points at the values here */
    struct value equal[2], low, high;

    uint64_t scanned, matched, bytes;
    /* What DynamoDB would read: the index's entries, and with `fetches` each item too. */
    uint64_t index_bytes, fetched_units;
    bool fetches;
    bool full;
    struct attribute last_key; /* once it is full */
};

/* ---- dynamo_query.c ---- */

bool page_choose_index(struct dynamo_request *request, struct page *page, struct bytes name); /* no bytes: the table */
/* Notes that the answer shows this attribute. Fails if a global index lacks it. */
bool page_need_attribute(struct dynamo_request *request, struct page *page, struct bytes name);
/* Answers the items of page->range as elements of an array, until the page is full, and charges for them. It begins after
 * `position` (see dynamo_position), which lies in the range, unless that is NULL. */
bool page_read(struct dynamo_request *request, struct page *page, const struct value *position);

/* ---- dynamo_select.c ---- */

bool dynamo_select(struct dynamo_request *request, const struct partiql *select);

#endif
