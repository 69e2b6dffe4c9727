/* dynamo_select.c - answers one page of a PartiQL SELECT.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A NextToken is base64 of a hash of the statement and its parameters (8 bytes), then the last key read, as JSON. */
#include "base/base64.h"
#include "base/hash.h"
#include "data/access/scram.h"
#include "dynamo/dynamo_page.h"

enum { TOKEN_BYTES_MAX = 64 << 10 };

/* Where the page before this one ended. */
struct resumption {
    bool given;
    struct attribute key;
    struct value position[1 + ORDER_KEYS_MAX];
};

static uint64_t statement_hash(const struct dynamo_request *request)
{
    struct bytes statement = {0}, parameters = BYTES_LIT("");
    jsonb_find(request->parameters, BYTES_LIT("Statement"), &statement);
    jsonb_find(request->parameters, BYTES_LIT("Parameters"), &parameters);
    return hash64(parameters, hash64(statement, 0));
}

static bool read_token(struct dynamo_request *request, const struct page *page, struct resumption *out)
{
    struct bytes token = {0};
    if (!parameter_text(request->parameters, "NextToken", &token, request->err)) return false;
    out->given = token.p != NULL;
    if (!out->given) return true;
    size_t room = MIN(token.n, (size_t)TOKEN_BYTES_MAX), size = 0;
    uint8_t *data = arena_alloc(&request->arena, room + 1);
    struct value key;
    if (!secret_base64_get(token, data, room, &size) || size <= sizeof(uint64_t))
        return dynamo_invalid(request->err, "Invalid NextToken");
    if (get_u64(data) != statement_hash(request))
        return dynamo_invalid(request->err, "NextToken does not match request");
    struct bytes text = text_from(bytes_of(data, size), sizeof(uint64_t));
    return (sql_check_utf8(text, request->err) && jsonb_parse(&request->context, text, &key) &&
            item_read(&request->context, value_view(key), &out->key) &&
            dynamo_position(request, page->index, &out->key, out->position)) ||
           dynamo_invalid(request->err, "Invalid NextToken");
}

static void answer_token(struct dynamo_request *request, const struct page *page)
{
    struct buf token = {0}, *out = dynamo_answer_value(request, "NextToken");
    buf_put_u64(&token, statement_hash(request));
    item_print(&page->last_key, &token);
    buf_put_u8(out, '"');
    base64_encode(buf_view(&token), out);
    buf_put_u8(out, '"');
    buf_deinit(&token);
}

/* A read by key refuses a condition on an attribute that its index lacks. */
static bool check_projected(struct dynamo_request *request, const struct dynamo_index *index,
                            const struct item_term *term)
{
    if (term->kind == TERM_PATH && !index_projects(index, term->path.steps[0].name))
        return dynamo_invalid(request->err, INVALID_VALUES "The index %.*s does not project the filter attribute %.*s",
                              SHOWN(index->name), SHOWN(term->path.steps[0].name));
    for (size_t i = 0; i < term->count; i++)
        if (!check_projected(request, index, &term->arguments[i])) return false;
    return true;
}

static bool set_range(struct dynamo_request *request, struct page *page, const struct key_span *span)
{
    const struct key_bound *low = &span->low, *high = &span->high;
    if (!dynamo_key_value(request, page->index, 0, span->hash, &page->equal[1]) ||
        (low->value != NULL && !dynamo_key_value(request, page->index, 1, low->value, &page->low)) ||
        (high->value != NULL && !dynamo_key_value(request, page->index, 1, high->value, &page->high)))
        return false;
    page->equal[0] = definition_slot(&request->arena, span->hash);
    page->range = (struct table_range){page->equal,
                                       2,
                                       .low = low->value != NULL ? &page->low : NULL,
                                       .high = high->value != NULL ? &page->high : NULL,
                                       .low_inclusive = low->inclusive,
                                       .high_inclusive = high->inclusive};
    return true;
}

static const struct attribute *key_at(const struct page *page, const struct attribute *key, size_t position)
{
    return position < page->index->key_count ? attribute_member(key, page->index->keys[position].name) : NULL;
}

/* Whether the span can hold no item after the page's last. */
static bool ends_span(const struct page *page, const struct key_span *span)
{
    const struct attribute *range = key_at(page, &page->last_key, 1);
    const struct attribute *end = page->forward ? span->high.value : span->low.value;
    return page->index == &page->table->primary && (range == NULL || (end != NULL && attribute_equal(range, end)));
}

static bool read_spans(struct dynamo_request *request, struct page *page, const struct partiql_plan *plan,
                       const struct resumption *after, bool *out_more)
{
    for (size_t i = 0; i < plan->count && !page->full; i++) {
        const struct key_span *span = &plan->spans[i];
        int order = after->given
                        ? partiql_compare_span(plan, span, key_at(page, &after->key, 0), key_at(page, &after->key, 1))
                        : 1;
        if (order < 0) continue;
        if (!set_range(request, page, span) || !page_read(request, page, order == 0 ? after->position : NULL))
            return false;
        *out_more = page->full && (i + 1 < plan->count || !ends_span(page, span));
    }
    return true;
}

bool dynamo_select(struct dynamo_request *request, const struct partiql *select)
{
    struct page page = {.select = select, .filter = select->where, .limit = INT64_MAX};
    struct partiql_plan plan;
    struct resumption after;
    if (!parameter_flag(request->parameters, "ConsistentRead", &page.consistent, request->err) ||
        !parameter_integer(request->parameters, "Limit", 1, INT32_MAX, &page.limit, request->err) ||
        !dynamo_open_table(request, select->table, MAY_READ, &page.table) ||
        !page_choose_index(request, &page, select->index) ||
        !partiql_plan(&request->context, select, page.index, &plan) ||
        (!plan.scans && !check_projected(request, page.index, select->where)) || !read_token(request, &page, &after))
        return false;
    for (size_t i = 0; i < select->column_count; i++)
        if (!page_need_attribute(request, &page, select->columns[i].path.steps[0].name)) return false;
    page.selection = select->column_count > 0 ? SELECT_SPECIFIC : SELECT_PROJECTED;
    page.forward = !plan.range_descending;
    bool more = false;
    json_begin_array(&request->answer, "Items");
    if (!(plan.scans ? page_read(request, &page, after.given ? after.position : NULL)
                     : read_spans(request, &page, &plan, &after, &more)))
        return false;
    json_end_array(&request->answer);
    if (plan.scans ? page.full : more) answer_token(request, &page);
    return true;
}
