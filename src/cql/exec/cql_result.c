/* cql_result.c - one page of a SELECT's result.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The paging state is the rows that LIMIT still allows, the rows that the last partition has given, and the position of
 * the last row. The server keeps nothing between pages, so any node can give the next. */
#include "cql/exec/cql_result.h"

#include <stdlib.h>

#include "scalar/value/jsonb.h"
#include "scalar/value/scalar.h"

enum { PAGE_BYTES = 4 << 20, RESULT_BYTES_MAX = 128 << 20 };
#define NO_LIMIT UINT32_MAX

struct row_place {
    struct bytes clustering;
    size_t start, end;
    bool backward;
};

static bool evaluate_limit(struct scope *scope, const struct term *term, uint32_t *out)
{
    struct bytes value = CQL_UNSET;
    if (term != NULL && !cql_evaluate(scope, term, &value)) return false;
    *out = cql_is_unset(value) ? NO_LIMIT : (uint32_t)cql_integer(value);
    return cql_is_unset(value) || cql_integer(value) > 0 ||
           cql_invalid(scope->context.error, "LIMIT must be strictly positive");
}

static bool is_grouped(const struct cql_page *page)
{
    return page->statement->selection->aggregate_count > 0 || page->statement->selection->group_columns > 0;
}

bool cql_page_init(struct cql_page *page, struct cql_request *request, struct cql_call call)
{
    const struct cql_statement *statement = call.statement;
    const struct cql_message *message = &request->message;
    *page = (struct cql_page){.request = request, .statement = statement, .scope = cql_scope(request, call.arguments)};
    page->states = ARENA_ARRAY(&request->arena, struct aggregate_state, statement->selection->aggregate_count);
    if (!evaluate_limit(&page->scope, statement->limit, &page->rows_left) ||
        !evaluate_limit(&page->scope, statement->partition_limit, &page->partition_limit))
        return false;
    page->group_position = BYTES_LIT("");
    arena_init(&page->scratch, CQL_REQUEST_MEMORY_MAX);
    page->scope.context.arena = &page->scratch;
    page->sorts = statement->order_count > 0 && !statement->access->one_partition;
    if (page->sorts && !is_grouped(page)) page->partition_limit = MIN(page->partition_limit, page->rows_left);
    page->paged = message->page_size > 0 && !page->sorts && statement->table->relation != NULL;
    page->page_rows = page->paged ? (uint32_t)message->page_size : NO_LIMIT;
    if (message->paging_state.n == 0) return true;
    struct reader in = reader_of(message->paging_state);
    uint32_t rows_left = reader_be32(&in);
    page->rows_left = MIN(page->rows_left, rows_left);
    page->partition_rows = reader_be32(&in);
    buf_put_bytes(&page->position, reader_bytes(&in, reader_left(&in)));
    return (page->position.n > 0 && page->position.n <= CQL_KEY_BYTES_MAX && rows_left > 0 && !page->sorts) ||
           sql_fail(request->context.error, "08P01", "Invalid value for the paging state");
}

static void reset_group(struct cql_page *page)
{
    for (size_t i = 0; i < page->statement->selection->aggregate_count; i++) {
        buf_deinit(&page->states[i].value);
        page->states[i] = (struct aggregate_state){0};
    }
    page->group_row = NULL;
}

void cql_page_deinit(struct cql_page *page)
{
    reset_group(page);
    arena_deinit(&page->scratch);
    arena_deinit(&page->group_arena);
    buf_deinit(&page->position);
    buf_deinit(&page->rows);
    buf_deinit(&page->order);
}

/* ---- rows of the result ---- */

static bool put_selectors(struct cql_page *page)
{
    const struct cql_statement *statement = page->statement;
    struct buf *out = &page->rows;
    size_t start = out->n;
    if (statement->json) buf_put_be32(out, 0);
    for (size_t i = 0; i < statement->selector_count; i++) {
        const struct selector *selector = &statement->selectors[i];
        struct bytes value;
        if (!cql_evaluate(&page->scope, &selector->term, &value)) return false;
        if (statement->json) {
            buf_put_text(out, i == 0 ? "{" : ", ");
            bool computed = selector->term.kind != TERM_COLUMN && strpbrk(selector->name, "(.[") != NULL;
            json_quote(bytes_str(computed ? selector->name : cql_quote_name(&page->scratch, selector->name)), out);
            buf_put_text(out, ": ");
            cql_put_json(&page->scratch, selector->term.type, value, out);
        } else {
            cql_put_value(value, out);
        }
        if (out->n > RESULT_BYTES_MAX)
            return cql_invalid(page->scope.context.error, "The result is larger than %d MiB: read it in pages",
                               RESULT_BYTES_MAX >> 20);
    }
    if (!statement->json) return true;
    buf_put_u8(out, '}');
    put_be32(out->p + start, (uint32_t)(out->n - start - 4));
    return true;
}

static bool emit(struct cql_page *page, const struct cql_cell *row)
{
    size_t start = page->rows.n;
    page->scope.row = row;
    if (!put_selectors(page)) return false;
    page->row_count++;
    page->partition_rows++;
    if (page->sorts) {
        struct bytes position = is_grouped(page) ? page->group_position : buf_view(&page->position);
        struct row_place place = {cql_copy(&page->request->arena, text_from(position, cql_partition_of(position).n)),
                                  start, page->rows.n, page->statement->selection->backward};
        buf_put(&page->order, &place, sizeof place);
        return arena_check(&page->request->arena, page->order.n, page->scope.context.error);
    }
    page->rows_left -= page->rows_left != NO_LIMIT;
    page->full = page->rows_left == 0 || page->row_count == page->page_rows ||
                 (page->paged && page->rows.n > PAGE_BYTES);
    return true;
}

/* ---- groups ---- */

static bool emit_group(struct cql_page *page)
{
    const struct cql_selection *selection = page->statement->selection;
    struct bytes *results = ARENA_ARRAY(&page->scratch, struct bytes, selection->aggregate_count);
    for (size_t i = 0; i < selection->aggregate_count; i++)
        if (!cql_aggregate_finish(&page->scope, selection->aggregates[i], &page->states[i], &results[i])) return false;
    page->scope.aggregates = results;
    bool ok = emit(page, page->group_row);
    reset_group(page);
    return ok;
}

static bool belongs_to_group(const struct cql_page *page, const struct cql_cell *row)
{
    for (size_t i = 0; i < page->statement->selection->group_columns; i++)
        if (cql_compare(page->statement->table->columns[i].type, row[i].value, page->group_row[i].value) != 0)
            return false;
    return true;
}

static bool add_to_group(struct cql_page *page, const struct cql_cell *row)
{
    const struct cql_selection *selection = page->statement->selection;
    size_t column_count = page->statement->table->column_count;
    if (page->group_row == NULL) {
        arena_reset(&page->group_arena);
        page->group_position = cql_copy(&page->group_arena, buf_view(&page->position));
        page->group_row = ARENA_ARRAY(&page->group_arena, struct cql_cell, column_count);
        for (size_t i = 0; i < column_count; i++)
            page->group_row[i] = (struct cql_cell){cql_copy(&page->group_arena, row[i].value), row[i].expiry,
                                                   .stamps = cql_copy(&page->group_arena, row[i].stamps)};
    }
    page->scope.row = row;
    for (size_t i = 0; i < selection->aggregate_count; i++)
        if (!cql_aggregate_step(&page->scope, selection->aggregates[i], &page->states[i])) return false;
    return true;
}

/* ---- the page ---- */

static bool is_in_partition(const struct cql_page *page, struct bytes partition)
{
    return page->position.n != 0 && bytes_equal(cql_partition_of(buf_view(&page->position)), partition);
}

bool cql_page_has_enough_of(const struct cql_page *page, struct bytes partition)
{
    return (page->statement->distinct || page->partition_rows >= page->partition_limit) &&
           is_in_partition(page, partition);
}

bool cql_page_add(struct cql_page *page, struct bytes position, const struct cql_cell *row)
{
    struct bytes partition = cql_partition_of(position);
    if (page->group_row != NULL && !belongs_to_group(page, row) && !emit_group(page)) return false;
    if (page->full || cql_page_has_enough_of(page, partition)) return true;
    if (!is_in_partition(page, partition)) page->partition_rows = 0;
    buf_clear(&page->position);
    buf_put_bytes(&page->position, position);
    return is_grouped(page) ? add_to_group(page, row) : emit(page, row);
}

static int compare_places(const void *left, const void *right)
{
    const struct row_place *a = left, *b = right;
    int order = a->backward ? bytes_compare(b->clustering, a->clustering) : bytes_compare(a->clustering, b->clustering);
    return order != 0 ? order : a->start < b->start ? -1 : 1;
}

static void put_sorted(struct cql_page *page, struct buf *out)
{
    struct row_place *places = (struct row_place *)(void *)page->order.p;
    if (page->row_count > 1) qsort(places, page->row_count, sizeof *places, compare_places);
    for (size_t i = 0; i < MIN(page->row_count, page->rows_left); i++)
        buf_put(out, page->rows.p + places[i].start, places[i].end - places[i].start);
}

bool cql_page_finish(struct cql_page *page)
{
    const struct cql_statement *statement = page->statement;
    struct buf *out = &page->request->output;
    bool one_group = statement->selection->aggregate_count > 0 && statement->selection->group_columns == 0;
    if (page->group_row == NULL && one_group)
        page->group_row = ARENA_ARRAY(&page->scratch, struct cql_cell, statement->table->column_count);
    if (page->group_row != NULL && !emit_group(page)) return false;
    bool more = page->full && page->rows_left > 0 && !one_group;
    buf_put_be32(out, RESULT_ROWS);
    buf_put_be32(out, ROWS_ONE_TABLE | (more ? ROWS_MORE_PAGES : 0));
    buf_put_be32(out, statement->json ? 1 : (uint32_t)statement->selector_count);
    if (more) {
        buf_put_be32(out, 8 + (uint32_t)page->position.n);
        buf_put_be32(out, page->rows_left);
        buf_put_be32(out, page->partition_rows);
        buf_put_bytes(out, buf_view(&page->position));
    }
    /* It is sent even if the client would do without: protocol 4 has no other way to tell it that the table has changed. */
    buf_put_bytes(out, statement->selection->metadata);
    buf_put_be32(out, page->sorts ? MIN(page->row_count, page->rows_left) : page->row_count);
    if (page->sorts) put_sorted(page, out);
    else buf_put_bytes(out, buf_view(&page->rows));
    return true;
}
