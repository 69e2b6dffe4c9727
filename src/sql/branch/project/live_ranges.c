/* live_ranges.c - copies a project's table of documents, and its table of topics.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Both have definitions, each of which names ranges of keys. Only those ranges are copied. That leaves out garbage, which a clone must
 * not touch, and what the source remembers of dropped objects and of its clients' sessions. */
#include <stdlib.h>

#include "document/collection_copy.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "sql/branch/project/project_copy_internal.h"
#include "sql/branch/row_copy.h"
#include "topic/topic_copy.h"

static int compare_ranges(const void *a, const void *b)
{
    return bytes_compare(((const struct data_range *)a)->lo, ((const struct data_range *)b)->lo);
}

/* The list has at least one struct data_range. They do not overlap, and each has an end. */
static enum status copy_ranges(struct branching *b, uint32_t from, struct buf *list)
{
    const struct catalog_table *source = gate_table(branch_work_gate(b->work), from);
    if (source == NULL) return error_set(&b->work->err, ST_NOT_FOUND, "the table was dropped");
    struct data_range *ranges = BUF_ITEMS(*list, struct data_range);
    size_t count = BUF_COUNT(*list, struct data_range);
    struct buf encoded = {0};
    qsort(ranges, count, sizeof *ranges, compare_ranges);
    for (size_t i = 0; i < count; i++) {
        ASSERT(i == 0 || bytes_compare(ranges[i - 1].hi, ranges[i].lo) <= 0);
        buf_put_lp(&encoded, ranges[i].lo);
        buf_put_lp(&encoded, ranges[i].hi);
    }
    struct range_copy rows;
    bool is_cloned;
    enum status st = branching_create_table(b, source, source->is, &rows, &is_cloned);
    rows.filter = range_copy_only_listed;
    rows.ctx = list;
    if (st == ST_OK)
        st = is_cloned ? branching_clone_rows(b, &rows, buf_view(&encoded)) : branching_copy_rows(b, &rows);
    buf_deinit(&encoded);
    return st;
}

enum status copy_all_documents(struct branching *b, uint32_t from)
{
    struct doc_context context = {.session = b->reader};
    struct buf ranges = {0};
    collections_live_ranges(&context, from, &ranges);
    enum status st = doc_status(&context, &b->work->err);
    if (st == ST_OK) st = copy_ranges(b, from, &ranges);
    buf_deinit(&ranges);
    arena_deinit(&context.arena);
    return st;
}

enum status copy_all_topics(struct branching *b, uint32_t from)
{
    struct error *err = &b->work->err;
    struct buf ranges = {0};
    enum topic_parts parts = b->purpose == COPY_BEFORE_SCRIPT || b->purpose == COPY_AFTER_SCRIPT ? TOPICS_EMPTY
                             : b->purpose == COPY_AFTER_LIST                                     ? TOPICS_WITH_RECORDS
                                                                                                 : TOPICS_WITH_GROUPS;
    enum status st = topics_live_ranges(b->reader, parts, &b->work->arena, &ranges, err);
    if (st == ST_OK && parts != TOPICS_EMPTY) st = topics_copy_attached(b->reader, b->publisher, err);
    if (st == ST_OK) st = copy_ranges(b, from, &ranges);
    buf_deinit(&ranges);
    if (st != ST_OK || parts == TOPICS_WITH_RECORDS) return st;
    publisher_begin(b);
    return publisher_end(b,
                         (parts == TOPICS_EMPTY ? topics_copy_ends : topics_copy_groups)(b->reader, b->publisher, err));
}
