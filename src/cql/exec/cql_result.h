/* cql_result.h - makes one page of a SELECT's result of the rows that match: selectors, groups, limits and paging.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the request's fiber. Nothing here blocks. */
#ifndef CAIRN_CQL_EXEC_CQL_RESULT_H
#define CAIRN_CQL_EXEC_CQL_RESULT_H

#include "cql/exec/cql_internal.h"

struct cql_page {
    struct cql_request *request;
    const struct cql_statement *statement;
    struct scope scope; /* its arena is `scratch`, which the caller resets between rows */
    struct arena scratch;

    struct buf position;     /* of the last row that was taken; at first, the one of the paging state */
    uint32_t partition_rows; /* that its partition has given */
    uint32_t rows_left, partition_limit, page_rows;
    bool paged;
    bool full; /* no further row is wanted */

    struct buf rows;
    uint32_t row_count;
    struct buf order; /* with ORDER BY over several partitions: where each row lies */
    bool sorts;

    struct arena group_arena;
    struct cql_cell *group_row;  /* the first of the open group, or NULL */
    struct bytes group_position; /* of that row */
    struct aggregate_state *states;
};

/* Call cql_page_deinit in any case. */
bool cql_page_init(struct cql_page *page, struct cql_request *request, struct cql_call call);
void cql_page_deinit(struct cql_page *page);
bool cql_page_add(struct cql_page *page, struct bytes position, const struct cql_cell *row);
/* Whether the partition has given all the rows that are wanted of it. */
bool cql_page_has_enough_of(const struct cql_page *page, struct bytes partition);
bool cql_page_finish(struct cql_page *page); /* writes the result */

#endif
