/* dynamo_query.c - reads one page of a table or an index: Query and Scan.
 * SPDX-License-Identifier: Apache-2.0 */
#include "dynamo/dynamo_page.h"

enum { PAGE_BYTES = 1 << 20, SEGMENTS_MAX = 1000000 };
enum { ANSWER_BYTES_MAX = 32 << 20 }; /* a SELECT can show one nested value under several names */
/* Rows in the first read; later ones grow. Each entry of an index brings a whole item, however large. */
enum { FIRST_TABLE_ROWS = 256, FIRST_INDEX_ROWS = 32 };

/* ---- parameters ---- */

bool page_choose_index(struct dynamo_request *request, struct page *page, struct bytes name)
{
    page->index = &page->table->primary;
    if (name.p == NULL) return true;
    page->index = definition_find_index(page->table, name);
    if (page->index == NULL)
        return dynamo_invalid(request->err, "The table does not have the specified index: %.*s", SHOWN(name));
    if (page->index->stored == NULL)
        return dynamo_invalid(request->err, "Cannot read from backfilling secondary index: %.*s", SHOWN(name));
    return !(page->index->global && page->consistent) ||
           dynamo_invalid(request->err, "Consistent reads are not supported on global secondary indexes");
}

bool page_need_attribute(struct dynamo_request *request, struct page *page, struct bytes name)
{
    page->fetches |= !index_projects(page->index, name);
    return !page->fetches || !page->index->global ||
           dynamo_invalid(request->err, INVALID_VALUES "The global index does not project %.*s", SHOWN(name));
}

static bool read_selection(struct dynamo_request *request, struct page *page)
{
    static const char *const words[] = {"ALL_ATTRIBUTES", "ALL_PROJECTED_ATTRIBUTES", "SPECIFIC_ATTRIBUTES", "COUNT",
                                        NULL};
    const struct dynamo_index *index = page->index;
    bool secondary = index != &page->table->primary, specific = page->projection.count > 0;
    int selection = specific ? SELECT_SPECIFIC : secondary ? SELECT_PROJECTED : SELECT_ALL;
    if (!parameter_choice(request->parameters, "Select", words, &selection, request->err)) return false;
    page->selection = (enum selection)selection;
    if (specific != (selection == SELECT_SPECIFIC))
        return dynamo_invalid(
            request->err,
            "Select must be SPECIFIC_ATTRIBUTES if and only if AttributesToGet or ProjectionExpression is given");
    if (selection == SELECT_PROJECTED && !secondary)
        return dynamo_invalid(request->err, "Select ALL_PROJECTED_ATTRIBUTES needs an IndexName");
    if (!secondary || index->projection == PROJECTION_ALL) return true;
    page->fetches = selection == SELECT_ALL;
    if (page->fetches && index->global)
        return dynamo_invalid(request->err, "Select ALL_ATTRIBUTES needs a global index whose projection is ALL");
    for (size_t i = 0; i < page->projection.count; i++)
        if (!page_need_attribute(request, page, page->projection.list[i].path.steps[0].name)) return false;
    return true;
}

/* `out_keys` is NULL for a scan. */
static bool read_page(struct dynamo_request *request, struct page *page, const struct item_term **out_keys)
{
    struct bytes parameters = request->parameters, index = {0};
    struct expression_reader reader;
    *page = (struct page){.forward = true, .limit = INT64_MAX};
    return parameter_flag(parameters, "ConsistentRead", &page->consistent, request->err) &&
           parameter_flag(parameters, "ScanIndexForward", &page->forward, request->err) &&
           parameter_integer(parameters, "Limit", 1, INT32_MAX, &page->limit, request->err) &&
           expression_reader_init(&reader, &request->context, parameters) &&
           (out_keys == NULL || expression_read_condition(&reader, CONDITION_OF_KEY, out_keys)) &&
           expression_read_condition(&reader, out_keys != NULL ? CONDITION_OF_QUERY : CONDITION_OF_SCAN,
                                     &page->filter) &&
           expression_read_projection(&reader, &page->projection) && expression_reader_finish(&reader) &&
           dynamo_open_named_table(request, parameters, MAY_READ, &page->table) &&
           parameter_text(parameters, "IndexName", &index, request->err) && page_choose_index(request, page, index) &&
           read_selection(request, page);
}

/* ---- the range of a query ---- */

static bool collect_key_conditions(struct dynamo_request *request, const struct item_term *term, struct item_term *all)
{
    if (term->kind == TERM_AND) {
        for (size_t i = 0; i < term->count; i++)
            if (!collect_key_conditions(request, &term->arguments[i], all)) return false;
        return true;
    }
    if (term->kind == TERM_NOT_EQUAL || term->kind > TERM_BEGINS_WITH)
        return dynamo_invalid(request->err,
                              "This operator is not supported in a key condition: OR, NOT, IN, <>, contains, "
                              "attribute_exists and the like are for filters");
    struct item_term condition = condition_with_path_first(&request->arena, term);
    for (size_t i = 0; i < condition.count; i++)
        if (condition.arguments[i].kind != (i == 0 ? TERM_PATH : TERM_VALUE))
            return dynamo_invalid(
                request->err,
                "A key condition compares one key attribute with values, and has no other function than begins_with");
    if (condition.arguments[0].path.count > 1)
        return dynamo_invalid(request->err, "A key condition cannot have nested attributes");
    expression_add_argument(&request->arena, all, &condition);
    return true;
}

static bool bound_range_key(struct dynamo_request *request, struct page *page, const struct item_term *condition)
{
    struct table_range *range = &page->range;
    enum term_kind kind = condition->kind;
    const struct attribute *first = &condition->arguments[1].value;
    if (!dynamo_key_value(request, page->index, 1, first, &page->low) ||
        !dynamo_key_value(request, page->index, 1, &condition->arguments[condition->count - 1].value, &page->high))
        return false;
    range->low = kind == TERM_LESS || kind == TERM_LESS_OR_EQUAL ? NULL : &page->low;
    range->high = kind == TERM_GREATER || kind == TERM_GREATER_OR_EQUAL ? NULL : &page->high;
    range->low_inclusive = kind != TERM_GREATER;
    range->high_inclusive = kind != TERM_LESS && kind != TERM_BEGINS_WITH;
    if (kind != TERM_BEGINS_WITH) return true;
    struct bytes end;
    if (attribute_prefix_end(&request->arena, first->text, &end)) page->high = value_bytes(end);
    else range->high = NULL;
    return true;
}

static bool plan_query(struct dynamo_request *request, struct page *page, const struct item_term *keys)
{
    const struct dynamo_index *index = page->index;
    const struct item_term *conditions[2] = {0}; /* on the hash key and the range key */
    page->key_condition = ARENA_NEW(&request->arena, struct item_term);
    page->key_condition->kind = TERM_AND;
    if (keys == NULL) return dynamo_invalid(request->err, "A query needs KeyConditions or a KeyConditionExpression");
    if (!collect_key_conditions(request, keys, page->key_condition)) return false;
    for (size_t i = 0; i < page->key_condition->count; i++) {
        const struct item_term *condition = &page->key_condition->arguments[i];
        struct bytes name = condition->arguments[0].path.steps[0].name;
        size_t key = bytes_equal(name, index->keys[0].name) ? 0 : 1;
        if (key >= index->key_count || !bytes_equal(name, index->keys[key].name))
            return dynamo_invalid(request->err, "Query condition missed key schema element: %.*s is no key",
                                  SHOWN(name));
        if (conditions[key] != NULL) return dynamo_invalid(request->err, "A query can have only one condition per key");
        conditions[key] = condition;
    }
    if (conditions[0] == NULL)
        return dynamo_invalid(request->err, "Query condition missed key schema element: %.*s",
                              SHOWN(index->keys[0].name));
    if (conditions[0]->kind != TERM_EQUAL)
        return dynamo_invalid(request->err, "Query key condition not supported: the hash key must be compared with =");
    for (size_t i = 0; page->filter != NULL && i < index->key_count; i++)
        if (condition_names(page->filter, index->keys[i].name))
            return dynamo_invalid(request->err,
                                  "A filter can only contain non-primary key attributes; key attribute: %.*s",
                                  SHOWN(index->keys[i].name));
    const struct attribute *hash_key = &conditions[0]->arguments[1].value;
    if (!dynamo_key_value(request, index, 0, hash_key, &page->equal[1])) return false;
    page->equal[0] = definition_slot(&request->arena, hash_key);
    page->range = (struct table_range){page->equal, 2};
    return conditions[1] == NULL || bound_range_key(request, page, conditions[1]);
}

/* ---- the range of a scan: a segment is an equal share of the slots ---- */

static bool plan_scan(struct dynamo_request *request, struct page *page)
{
    int64_t segment = 0, total = 1;
    if (parameter_is_given(request->parameters, "Segment") != parameter_is_given(request->parameters, "TotalSegments"))
        return dynamo_invalid(request->err, "Segment and TotalSegments must be given together");
    if (!parameter_integer(request->parameters, "TotalSegments", 1, SEGMENTS_MAX, &total, request->err) ||
        !parameter_integer(request->parameters, "Segment", 0, total - 1, &segment, request->err))
        return false;
    page->low = value_int(INT32_MIN + (segment << 32) / total);
    page->high = value_int(INT32_MIN + ((segment + 1) << 32) / total - 1);
    page->range = (struct table_range){
        .low = &page->low, .high = &page->high, .low_inclusive = true, .high_inclusive = true};
    return true;
}

/* ---- going on after ExclusiveStartKey ---- */

static bool read_start(struct dynamo_request *request, const struct page *page, struct bytes node,
                       struct value *position)
{
    struct attribute key;
    if (!item_read(&request->context, node, &key)) return false;
    if (key.count != page->index->order_count)
        return dynamo_invalid(request->err,
                              "The provided starting key is invalid: ExclusiveStartKey does not match the schema");
    if (!dynamo_position(request, page->index, &key, position)) return false;
    bool inside = page->key_condition != NULL ? condition_holds(page->key_condition, &key)
                                              : position[0].i >= page->low.i && position[0].i <= page->high.i;
    return inside || dynamo_invalid(request->err, "ExclusiveStartKey lies outside the key conditions or the Segment");
}

/* What follows (a, b, c) is first (a, b, > c), then (a, > b), then (> a), as far as the whole range goes. */
static size_t ranges_after(const struct page *page, const struct value *position, struct table_range *out)
{
    size_t count = 0;
    for (size_t equal = 1 + page->index->order_count; equal-- > page->range.equal_count; count++) {
        struct table_range *range = &out[count];
        *range = equal == page->range.equal_count ? page->range : (struct table_range){position, equal};
        *(page->forward ? &range->low : &range->high) = &position[equal];
        *(page->forward ? &range->low_inclusive : &range->high_inclusive) = false;
    }
    return count;
}

/* ---- reading ---- */

/* A local index can fetch any attribute from its table, and a global one has only those that it projects. The condition of a
 * SELECT sees only what the index projects, whatever its kind. */
static void add_item(struct dynamo_request *request, struct page *page, const struct attribute *whole)
{
    struct arena *arena = &request->arena;
    struct attribute projected = index_projection_of(arena, page->index, whole);
    const struct attribute *visible = page->index->global ? &projected : whole;
    size_t answered = request->body.n;
    page->scanned++;
    page->index_bytes += item_size(&projected);
    if (page->fetches) page->fetched_units += capacity_units(item_size(whole), READ_UNIT_BYTES);
    if (page->filter == NULL || condition_holds(page->filter, page->select != NULL ? &projected : visible)) {
        struct attribute shown = page->selection == SELECT_ALL        ? *whole
                                 : page->selection != SELECT_SPECIFIC ? projected
                                 : page->select != NULL               ? partiql_project(arena, page->select, visible)
                                                                      : item_project(arena, &page->projection, visible);
        page->matched++;
        if (page->selection != SELECT_COUNT) item_print(&shown, dynamo_answer_value(request, NULL));
    }
    page->bytes += item_size(whole);
    page->full = page->scanned == (uint64_t)page->limit || page->bytes >= PAGE_BYTES || answered >= ANSWER_BYTES_MAX;
    if (!page->full) return;
    struct dynamo_index keys_only = *page->index;
    keys_only.projection = PROJECTION_KEYS_ONLY;
    keys_only.included = (struct bytes){0};
    page->last_key = index_projection_of(arena, &keys_only, whole);
    for (size_t i = 0; i < page->last_key.count; i++) { /* the row is gone once the scan is closed */
        struct attribute *key = &page->last_key.children[i];
        key->name = bytes_of(arena_copy(arena, key->name.p, key->name.n), key->name.n);
        if (attribute_is_scalar(key)) key->text = bytes_of(arena_copy(arena, key->text.p, key->text.n), key->text.n);
    }
}

static bool read_items(struct dynamo_request *request, struct page *page, const struct table_scan_options *options)
{
    struct table_scan *scan;
    if (!table_scan_open(request->txn, options, &scan, request->err)) return false;
    struct arena_mark mark = arena_mark(&request->arena);
    bool ok = true;
    for (size_t count = 1; ok && count > 0 && !page->full;) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, request->err);
        for (size_t i = 0; ok && i < count && !page->full; i++) {
            struct attribute item;
            ok = dynamo_item_of_row(request, page->table, &rows[i], &item) && sql_txn_poll(request->txn, request->err);
            if (ok) add_item(request, page, &item);
            if (!page->full) arena_release(&request->arena, mark);
        }
    }
    table_scan_close(scan);
    return ok;
}

bool page_read(struct dynamo_request *request, struct page *page, const struct value *position)
{
    struct table_range ranges[1 + ORDER_KEYS_MAX] = {page->range};
    bool secondary = page->index != &page->table->primary;
    struct table_scan_options options = {
        page->table->relation,
        page->index->stored,
        ranges,
        position != NULL ? ranges_after(page, position, ranges) : 1,
        .backward = !page->forward,
        .rows_hint = (uint64_t)MIN(page->limit, secondary ? FIRST_INDEX_ROWS : FIRST_TABLE_ROWS)};
    if (!secondary && page->range.equal_count == 0) options.counting = COUNTED_AS_WHOLE; /* it names no partition */
    /* An index needs a snapshot, so that each entry leads to the item as it was when the entry was read. */
    if (!secondary) embedded_set_reads(request->txn, page->consistent ? EMBEDDED_LATEST : EMBEDDED_EVENTUAL);
    page->index_bytes = page->fetched_units = 0;
    if (options.range_count > 0 && !read_items(request, page, &options)) return false;
    uint64_t price = page->consistent ? PRICE_CONSISTENT : PRICE_EVENTUAL;
    dynamo_charge(request, page->table, page->index, price * capacity_units(page->index_bytes, READ_UNIT_BYTES));
    dynamo_charge(request, page->table, &page->table->primary, price * page->fetched_units);
    return true;
}

static bool answer_page(struct dynamo_request *request, struct page *page)
{
    struct value position[1 + ORDER_KEYS_MAX];
    struct bytes start = {0};
    if (!parameter_node(request->parameters, "ExclusiveStartKey", JSON_KIND_OBJECT, &start, request->err) ||
        (start.p != NULL && !read_start(request, page, start, position)))
        return false;
    if (page->selection != SELECT_COUNT) json_begin_array(&request->answer, "Items");
    if (!page_read(request, page, start.p != NULL ? position : NULL)) return false;
    if (page->selection != SELECT_COUNT) json_end_array(&request->answer);
    if (page->full) item_print(&page->last_key, dynamo_answer_value(request, "LastEvaluatedKey"));
    json_put_u64(&request->answer, "Count", page->matched);
    json_put_u64(&request->answer, "ScannedCount", page->scanned);
    return true;
}

bool dynamo_query(struct dynamo_request *request)
{
    struct page page;
    const struct item_term *keys = NULL;
    return read_page(request, &page, &keys) && plan_query(request, &page, keys) && answer_page(request, &page);
}

bool dynamo_scan(struct dynamo_request *request)
{
    struct page page;
    return read_page(request, &page, NULL) && plan_scan(request, &page) && answer_page(request, &page);
}
