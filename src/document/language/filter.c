/* filter.c - parses queries, and matches documents against them.
 * SPDX-License-Identifier: Apache-2.0 */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <ctype.h>
#include <math.h>
#include <pcre2.h>

#include "document/language/geo_query.h"
#include "document/language/json_schema.h"
#include "document/language/text_query.h"
#include "document/value/lacking.h"

enum {
    REGEX_BYTES_MAX = 32 << 10,
    REGEX_NESTING_MAX = 50,
    REGEX_HEAP_KIB_MAX = 64 << 10,
    REGEX_STEPS_BASE = 10000000,
    REGEX_STEPS_PER_BYTE = 20,
    REGEX_PASSED_BYTES_MAX = 2000000000,
    REGEX_WORK_PER_STEP = 512,
    REGEX_WORK_PER_POLL = 1 << 17,
};

/* ---- regular expressions ---- */

static void *regex_alloc(size_t size, void *arena) { return arena_alloc(arena, size); }

static void regex_free(void *memory, void *arena) {}

void *doc_regex_compile(struct doc_context *context, struct bytes pattern, const char *letters)
{
    uint32_t options = PCRE2_UTF | PCRE2_AUTO_CALLOUT | PCRE2_NEVER_BACKSLASH_C;
    for (const char *letter = letters; *letter != 0; letter++) {
        if (*letter == 'i') options |= PCRE2_CASELESS;
        else if (*letter == 'm') options |= PCRE2_MULTILINE;
        else if (*letter == 's') options |= PCRE2_DOTALL;
        else if (*letter == 'x') options |= PCRE2_EXTENDED;
        else if (*letter != 'u') doc_fail(context, DOC_BAD_VALUE, "invalid flag in regex options: %s", letters);
    }
    pcre2_compile_context *limits = pcre2_compile_context_create(
        pcre2_general_context_create(regex_alloc, regex_free, &context->arena));
    pcre2_set_parens_nest_limit(limits, REGEX_NESTING_MAX);
    pcre2_set_max_pattern_length(limits, REGEX_BYTES_MAX);
    int code;
    size_t offset;
    pcre2_code *regex = pcre2_compile(pattern.p, pattern.n, options, &code, &offset, limits);
    if (regex == NULL) {
        uint8_t why[160];
        pcre2_get_error_message(code, why, sizeof why);
        doc_fail(context, DOC_BAD_VALUE, "Regular expression is invalid: %s", (const char *)why);
    }
    return regex;
}

struct regex_search {
    struct doc_context *context;
    size_t steps_left, position;
    size_t passed_bytes, work; /* of the whole search, and since the last poll */
};

/* PCRE2 counts its own limit anew at each starting point, so steps are counted here. One item can pass over much text,
 * so the distance counts too. If the item fails, no callout shows how far it got, so each step counts for much work. */
static int count_step(pcre2_callout_block *block, void *ctx)
{
    struct regex_search *search = ctx;
    size_t distance = block->current_position > search->position ? block->current_position - search->position : 0;
    search->position = block->current_position;
    search->passed_bytes += distance;
    if (--search->steps_left == 0 || search->passed_bytes > REGEX_PASSED_BYTES_MAX) return PCRE2_ERROR_MATCHLIMIT;
    search->work += REGEX_WORK_PER_STEP + distance;
    if (search->work < REGEX_WORK_PER_POLL) return 0;
    search->work = 0;
    return doc_poll(search->context) ? 0 : PCRE2_ERROR_CALLOUT;
}

bool doc_regex_find(struct doc_context *context, const void *regex, struct bytes text, size_t start,
                    struct doc_list *out_groups)
{
    struct regex_search search = {context, REGEX_STEPS_BASE + text.n * REGEX_STEPS_PER_BYTE, start};
    uint32_t groups = 0;
    if (out_groups != NULL) pcre2_pattern_info(regex, PCRE2_INFO_CAPTURECOUNT, &groups);
    pcre2_match_data *match = pcre2_match_data_create(groups + 1, NULL);
    pcre2_match_context *limits = pcre2_match_context_create(NULL);
    ASSERT(match != NULL && limits != NULL);
    pcre2_set_heap_limit(limits, REGEX_HEAP_KIB_MAX);
    pcre2_set_callout(limits, count_step, &search);
    /* A search that goes on has checked the text before. */
    int result = pcre2_match(regex, text.p, text.n, start, start != 0 ? PCRE2_NO_UTF_CHECK : 0, match, limits);
    for (size_t i = 0; out_groups != NULL && result >= 0 && i <= groups; i++) {
        const size_t *span = pcre2_get_ovector_pointer(match) + 2 * i;
        bool is_used = i < (size_t)result && span[0] != PCRE2_UNSET && span[0] <= span[1];
        doc_list_add(context, out_groups, BSON_NONE)->key = is_used ? bytes_of(text.p + span[0], span[1] - span[0])
                                                                    : (struct bytes){0};
    }
    pcre2_match_context_free(limits);
    pcre2_match_data_free(match);
    if (result < PCRE2_ERROR_NOMATCH) doc_fail(context, DOC_BAD_VALUE, "the regular expression takes too many steps");
    return result >= 0;
}

static bool is_among(uint8_t c, const char *characters) { return c != 0 && strchr(characters, c) != NULL; }

/* Whether a | may lie outside all groups. After syntax in which a parenthesis need not be one, any | counts. */
static bool may_alternate(struct bytes pattern)
{
    bool is_plain = true;
    for (size_t i = 0, depth = 0; i < pattern.n; i++) {
        uint8_t c = pattern.p[i], next = i + 1 < pattern.n ? pattern.p[i + 1] : 0;
        if (c == '|' && (depth == 0 || !is_plain)) return true;
        if (c == '[' || (c == '\\' && is_among(next, "Qc")) || (c == '(' && is_among(next, "?*"))) is_plain = false;
        if (c == '\\' && is_plain) i++;
        if (c == '(') depth++;
        if (c == ')') depth--;
    }
    return false;
}

struct bytes filter_regex_prefix(struct doc_context *context, const struct filter *regex)
{
    struct bson operand = regex->operand;
    struct bytes pattern = operand.type == BSON_REGEX ? bytes_str((const char *)operand.data.p) : bson_string(operand);
    const char *at = (const char *)pattern.p;
    uint32_t options = 0;
    pcre2_pattern_info(regex->compiled, PCRE2_INFO_ARGOPTIONS, &options);
    size_t anchor = strncmp(at, "\\A", 2) == 0 ? 2 : *at == '^' && (options & PCRE2_MULTILINE) == 0;
    if (anchor == 0 || (options & (PCRE2_CASELESS | PCRE2_EXTENDED)) != 0 || may_alternate(pattern))
        return BYTES_LIT("");
    char *prefix = arena_alloc(&context->arena, pattern.n);
    size_t size = 0, last = 0; /* where its last character begins */
    bool is_quoted = false;
    for (at += anchor; *at != 0; at++) {
        if (at[0] == '\\' && (at[1] == 'E' || (at[1] == 'Q' && !is_quoted))) {
            is_quoted = *++at == 'Q';
            continue;
        }
        if (!is_quoted && at[0] == '\\' && at[1] != 0 && !isalnum((uint8_t)at[1])) at++;
        else if (!is_quoted && is_among((uint8_t)*at, "\\^$.[()?*+{")) break;
        if (((uint8_t)*at & 0xc0) != 0x80) last = size;
        prefix[size++] = *at;
    }
    /* A quantifier can make the last character optional, even from behind a comment. */
    return bytes_of(prefix, is_among((uint8_t)*at, "?*{") || strncmp(at, "(?#", 3) == 0 ? last : size);
}

/* ---- parsing ---- */

static struct filter *add(struct doc_context *context, struct filter *parent, enum filter_kind kind, const char *path,
                          struct bson operand)
{
    struct filter *node = ARENA_NEW(&context->arena, struct filter);
    *node = (struct filter){.kind = kind, .path = path, .operand = operand};
    if (parent == NULL) return node;
    *(parent->last_child != NULL ? &parent->last_child->next : &parent->children) = node;
    parent->last_child = node;
    return node;
}

static struct filter *add_group(struct doc_context *context, struct filter *parent, enum filter_kind kind)
{
    return add(context, parent, kind, NULL, BSON_NONE);
}

static void add_regex(struct doc_context *context, struct filter *parent, const char *path, struct bson operand,
                      struct bson options)
{
    struct bytes pattern = bson_string(operand);
    const char *letters = bson_text(options);
    if (operand.type == BSON_REGEX) {
        pattern = bytes_str((const char *)operand.data.p);
        if (*letters == 0) letters = (const char *)pattern.p + pattern.n + 1;
    } else if (!doc_expect(context, operand, BSON_STRING, "$regex")) {
        return;
    }
    add(context, parent, FILTER_REGEX, path, operand)->compiled = doc_regex_compile(context, pattern, letters);
}

static void add_value(struct doc_context *context, struct filter *parent, const char *path, struct bson value)
{
    if (value.type == BSON_REGEX) add_regex(context, parent, path, value, BSON_NONE);
    else add(context, parent, FILTER_EQ, path, value);
}

static bool has_operators(struct bson value)
{
    const char *name = bson_first(value).name;
    return value.type == BSON_DOCUMENT && *name == '$' && !doc_name_in(name, "$ref $id $db");
}

static bool is_value_condition(struct bson value)
{
    return has_operators(value) && !doc_name_in(bson_first(value).name, "$and $or $nor $expr");
}

void filter_add_among(struct doc_context *context, struct filter *filter, const char *path, struct bson array)
{
    filter->has_additions = true;
    add(context, filter, FILTER_IN, path, array)->set = doc_set_of(context, doc_list_of(context, array));
}

static void add_in(struct doc_context *context, struct filter *parent, const char *path, struct bson_field operation)
{
    if (operation.value.type != BSON_ARRAY) doc_fail(context, DOC_BAD_VALUE, "%s needs an array", operation.name);
    struct filter *node = add(context, parent, FILTER_IN, path, operation.value);
    node->set = doc_set_of(context, doc_list_of(context, operation.value));
    for (struct bson_field element = bson_fields(operation.value); bson_next(&element) && doc_poll(context);) {
        if (has_operators(element.value)) doc_fail(context, DOC_BAD_VALUE, "cannot nest $ under %s", operation.name);
        if (element.value.type == BSON_REGEX) add_regex(context, node, NULL, element.value, BSON_NONE);
    }
}

static void add_bits(struct doc_context *context, struct filter *all, const char *path, struct bson_field operation)
{
    struct bson mask = operation.value;
    if (mask.type != BSON_ARRAY && mask.type != BSON_BINARY)
        doc_size(context, bson_is_nullish(mask) ? BSON_EMPTY : mask, operation.name);
    for (struct bson_field position = bson_fields(mask); bson_next(&position);)
        doc_size(context, position.value, "the position of a bit");
    add(context, all,
        FILTER_BITS_ALL_SET + (strstr(operation.name, "Any") != NULL) + 2 * (strstr(operation.name, "Clear") != NULL),
        path, mask);
}

static void add_type(struct doc_context *context, struct filter *any, const char *path, struct bson wanted)
{
    for (unsigned type = BSON_DOUBLE; type <= BSON_MIN_KEY; type++) {
        const char *name = bson_type_name(type);
        struct bson sample = {.type = type};
        bool named = strcmp(bson_text(wanted), name) == 0 ||
                     (bson_is_number(sample) && strcmp(bson_text(wanted), "number") == 0);
        if (*name != 0 && (named || bson_number(wanted) == (int8_t)type)) add(context, any, FILTER_TYPE, path, sample);
    }
    if (any->children == NULL) doc_fail(context, DOC_BAD_VALUE, "Unknown type name alias: %s", bson_text(wanted));
}

static void add_query(struct doc_context *context, struct filter *all, struct bson query);
static void add_operators(struct doc_context *context, struct filter *all, const char *path, struct bson operators);

static void add_array_operator(struct doc_context *context, struct filter *all, const char *path,
                               struct bson_field operation)
{
    struct bson operand = operation.value;
    if (strcmp(operation.name, "$size") == 0) {
        if (!bson_is_number(operand)) doc_fail(context, DOC_BAD_VALUE, "$size needs a number");
        doc_size(context, operand, "$size");
        add(context, all, FILTER_SIZE, path, operand);
    } else if (strcmp(operation.name, "$all") == 0) {
        doc_expect(context, operand, BSON_ARRAY, "$all");
        if (bson_count(operand) == 0) add_group(context, all, FILTER_OR);
        for (struct bson_field element = bson_fields(operand); bson_next(&element) && doc_poll(context);) {
            if (has_operators(element.value)) add_operators(context, all, path, element.value);
            else add_value(context, all, path, element.value);
        }
    } else if (is_value_condition(operand)) {
        add_operators(context, add(context, all, FILTER_ELEMENT_VALUE, path, operand), NULL, operand);
    } else {
        add_query(context, add(context, all, FILTER_ELEMENT_DOCUMENT, path, operand), operand);
    }
}

static void add_operator(struct doc_context *context, struct filter *all, const char *path, struct bson_field operation)
{
    static const char *const comparisons[] = {"$eq", "$gt", "$gte", "$lt", "$lte"};
    const char *name = operation.name;
    struct bson operand = operation.value;
    for (size_t i = 0; i < ARRAY_COUNT(comparisons); i++) {
        if (strcmp(name, comparisons[i]) != 0) continue;
        add(context, all, FILTER_EQ + i, path, operand);
        return;
    }
    if (strcmp(name, "$ne") == 0) {
        add(context, add_group(context, all, FILTER_NOR), FILTER_EQ, path, operand);
    } else if (doc_name_in(name, "$in $nin")) {
        add_in(context, name[1] == 'i' ? all : add_group(context, all, FILTER_NOR), path, operation);
    } else if (strcmp(name, "$exists") == 0) {
        add(context, bson_is_true(operand) ? all : add_group(context, all, FILTER_NOR), FILTER_EXISTS, path, operand);
    } else if (strcmp(name, "$not") == 0) {
        struct filter *negated = add_group(context, add_group(context, all, FILTER_NOR), FILTER_AND);
        if (operand.type == BSON_REGEX) add_value(context, negated, path, operand);
        else if (has_operators(operand)) add_operators(context, negated, path, operand);
        else doc_fail(context, DOC_BAD_VALUE, "$not needs a regex or a document");
    } else if (strcmp(name, "$type") == 0) {
        struct filter *any = add_group(context, all, FILTER_OR);
        if (operand.type != BSON_ARRAY) add_type(context, any, path, operand);
        for (struct bson_field element = bson_fields(operand); bson_next(&element) && doc_poll(context);)
            add_type(context, add_group(context, any, FILTER_OR), path, element.value);
    } else if (strcmp(name, "$mod") == 0) {
        if (bson_count(operand) != 2 || bson_truncated(bson_get(operand, "0")) == 0 ||
            !bson_is_number(bson_get(operand, "1")))
            doc_fail(context, DOC_BAD_VALUE, "$mod needs a divisor that is not 0, and a remainder");
        add(context, all, FILTER_MOD, path, operand);
    } else if (doc_name_in(name, "$bitsAllSet $bitsAnySet $bitsAllClear $bitsAnyClear")) {
        add_bits(context, all, path, operation);
    } else if (doc_name_in(name, "$size $all $elemMatch")) {
        add_array_operator(context, all, path, operation);
    } else {
        doc_fail(context, DOC_BAD_VALUE, "unknown or unsupported operator: %s", name);
    }
}

static void add_operators(struct doc_context *context, struct filter *all, const char *path, struct bson operators)
{
    struct bson regex = bson_get(operators, "$regex"), options = bson_get(operators, "$options");
    if (regex.type != BSON_MISSING || options.type != BSON_MISSING) add_regex(context, all, path, regex, options);
    for (struct bson_field field = bson_fields(operators); bson_next(&field) && doc_poll(context);) {
        if (doc_name_in(field.name, GEO_OPERATORS)) {
            struct geo_query *query = geo_query_parse(context, operators, field.name);
            add(context, all, query->is_near ? FILTER_NEAR : FILTER_GEO, path, BSON_NONE)->compiled = query;
        } else if (doc_name_in(field.name, "$minDistance $maxDistance")) {
            if (bson_get(operators, "$near").type == BSON_MISSING &&
                bson_get(operators, "$nearSphere").type == BSON_MISSING)
                doc_fail(context, DOC_BAD_VALUE, "%s needs $near or $nearSphere", field.name);
        } else if (!doc_name_in(field.name, "$regex $options")) {
            add_operator(context, all, path, field);
        }
    }
}

/* {$eq: ["$path", "$$variable"]} in a $lookup implies a condition that an index can serve. */
static void add_implied(struct doc_context *context, struct filter *all, struct bson expression)
{
    for (struct bson_field part = bson_fields(bson_get(expression, "$and")); bson_next(&part);)
        add_implied(context, all, part.value);
    struct bson operands = bson_get(expression, "$eq");
    for (int side = 0; side < 2 && operands.type == BSON_ARRAY; side++) {
        const char *path = bson_text(bson_get(operands, side == 0 ? "0" : "1"));
        const char *name = bson_text(bson_get(operands, side == 0 ? "1" : "0"));
        if (path[0] != '$' || path[1] == '$' || strncmp(name, "$$", 2) != 0) continue;
        const struct variable *variable = expression_variable(context->variables, name + 2);
        if (variable != NULL && !bson_is_nullish(variable->value) && variable->value.type != BSON_ARRAY)
            add(context, all, FILTER_EQ, path + 1, variable->value);
    }
}

static void add_sample(struct doc_context *context, struct filter *all, struct bson rate)
{
    struct doc_builder operands = doc_begin(context, BSON_ARRAY);
    if (!bson_is_number(rate) || !(bson_number(rate) >= 0 && bson_number(rate) <= 1))
        doc_fail(context, DOC_BAD_VALUE, "$sampleRate takes a number from 0 to 1");
    doc_put(&operands, "", doc_of(context, "$rand", BSON_EMPTY));
    doc_put(&operands, "", rate);
    add(context, all, FILTER_EXPRESSION, NULL, doc_of(context, "$lt", doc_end(&operands)));
}

static void add_query(struct doc_context *context, struct filter *all, struct bson query)
{
    doc_expect(context, query, BSON_DOCUMENT, "a query");
    for (struct bson_field field = bson_fields(query); bson_next(&field) && doc_poll(context);) {
        if (field.name[0] != '$' || doc_name_in(field.name, "$ref $id $db")) {
            if (has_operators(field.value)) add_operators(context, all, field.name, field.value);
            else add_value(context, all, field.name, field.value);
        } else if (doc_name_in(field.name, "$and $or $nor")) {
            if (field.value.type != BSON_ARRAY || bson_count(field.value) == 0)
                doc_fail(context, DOC_BAD_VALUE, "%s must be a nonempty array", field.name);
            enum filter_kind kind = field.name[1] == 'a' ? FILTER_AND : field.name[1] == 'o' ? FILTER_OR : FILTER_NOR;
            struct filter *group = add_group(context, all, kind);
            for (struct bson_field element = bson_fields(field.value); bson_next(&element) && doc_poll(context);)
                add_query(context, add_group(context, group, FILTER_AND), element.value);
        } else if (strcmp(field.name, "$expr") == 0) {
            if (expression_check(context, field.value)) add_implied(context, all, field.value);
            add(context, all, FILTER_EXPRESSION, NULL, field.value);
        } else if (strcmp(field.name, "$jsonSchema") == 0) {
            add_group(context, all, FILTER_SCHEMA)->compiled = json_schema_parse(context, field.value);
        } else if (strcmp(field.name, "$text") == 0) {
            text_query_check(context, field.value);
            add(context, all, FILTER_TEXT, NULL, field.value);
        } else if (strcmp(field.name, "$sampleRate") == 0) {
            add_sample(context, all, field.value);
        } else if (strcmp(field.name, "$comment") != 0) {
            doc_fail(context, DOC_BAD_VALUE, "unknown or unsupported top level operator: %s%s", field.name,
                     doc_lacking(field.name));
        }
    }
}

static size_t count_kind(const struct filter *filter, enum filter_kind kind)
{
    size_t count = filter->kind == kind;
    for (const struct filter *child = filter->children; child != NULL; child = child->next)
        count += count_kind(child, kind);
    return count;
}

bool filter_has(const struct filter *filter, enum filter_kind kind) { return count_kind(filter, kind) != 0; }

const struct filter *filter_near(const struct filter *filter)
{
    const struct filter *near = filter->kind == FILTER_NEAR ? filter : NULL;
    for (const struct filter *child = filter->children; filter->kind == FILTER_AND && child != NULL && near == NULL;
         child = child->next)
        near = filter_near(child);
    return near;
}

void filter_bind_text(struct doc_context *context, const struct filter *filter, struct bson index)
{
    for (struct filter *child = filter->children; child != NULL && doc_poll(context); child = child->next) {
        if (child->kind == FILTER_TEXT)
            context->text_query = child->compiled = text_query_new(context, index, child->operand);
        filter_bind_text(context, child, index);
    }
}

struct filter *filter_parse(struct doc_context *context, struct bson query)
{
    struct filter *all = add(context, NULL, FILTER_AND, NULL, query);
    if (!bson_is_nullish(query)) add_query(context, all, query);
    size_t nears = count_kind(all, FILTER_NEAR);
    if (nears > 1 || (nears == 1 && filter_near(all) == NULL))
        doc_fail(context, DOC_BAD_VALUE, "a query has at most one $near, at its top level");
    return all;
}

/* A path, known by its address, that leads to the value itself. Unlike NULL, it also looks inside an array. */
static const char ITSELF[] = "";

struct filter *filter_parse_element(struct doc_context *context, struct bson condition)
{
    struct filter *all = add_group(context, NULL, FILTER_AND);
    if (is_value_condition(condition)) {
        add_operators(context, all, ITSELF, condition);
    } else if (condition.type == BSON_DOCUMENT) {
        add(context, all, FILTER_TYPE, NULL, condition);
        add_query(context, all, condition);
    } else {
        add_value(context, all, condition.type == BSON_REGEX ? ITSELF : NULL, condition);
    }
    return all;
}

void filter_each_conjunct(const struct filter *filter, void (*each)(void *ctx, const struct filter *), void *ctx)
{
    if (filter->kind != FILTER_AND) each(ctx, filter);
    else
        for (const struct filter *child = filter->children; child != NULL; child = child->next)
            filter_each_conjunct(child, each, ctx);
}

/* ---- matching ---- */

static bool compare(struct doc_context *context, const struct filter *filter, struct bson value)
{
    struct bson operand = filter->operand;
    if (bson_is_nullish(value)) value = BSON_NULL_VALUE;
    if (bson_rank(value) != bson_rank(operand) && operand.type != BSON_MIN_KEY && operand.type != BSON_MAX_KEY)
        return false;
    int order = doc_compare(context, value, operand);
    if (order == 0) return filter->kind != FILTER_GT && filter->kind != FILTER_LT;
    if (filter->kind == FILTER_EQ || isnan(bson_number(value)) || isnan(bson_number(operand))) return false;
    return (order > 0) == (filter->kind == FILTER_GT || filter->kind == FILTER_GTE);
}

/* A number has its sign in all higher bits, and binary data has zeros. */
static bool bit_at(struct bson value, int64_t number, uint64_t position)
{
    if (value.type != BSON_BINARY) return ((uint64_t)number >> MIN(position, 63) & 1) != 0;
    return position / 8 < value.data.n - 5 && (value.data.p[5 + position / 8] >> position % 8 & 1) != 0;
}

static bool test_bits(struct doc_context *context, const struct filter *filter, struct bson value)
{
    bool needs_all = filter->kind == FILTER_BITS_ALL_SET || filter->kind == FILTER_BITS_ALL_CLEAR;
    bool deciding = (filter->kind <= FILTER_BITS_ANY_SET) != needs_all;
    struct bson mask = filter->operand;
    int64_t number = 0, mask_number = 0;
    if (value.type != BSON_BINARY && !bson_whole(value, &number)) return false;
    for (struct bson_field position = bson_fields(mask); bson_next(&position) && doc_poll(context);)
        if (bit_at(value, number, (uint64_t)bson_number(position.value)) == deciding) return !needs_all;
    size_t bits = mask.type == BSON_BINARY ? 8 * (mask.data.n - 5) : bson_whole(mask, &mask_number) ? 63 : 0;
    for (size_t i = 0; i < bits && doc_poll_at(context, i); i++)
        if (bit_at(mask, mask_number, i) && bit_at(value, number, i) == deciding) return !needs_all;
    return needs_all;
}

static bool test_value(struct doc_context *context, const struct filter *filter, struct bson value)
{
    switch (filter->kind) {
    case FILTER_IN:
        for (const struct filter *child = filter->children; child != NULL && doc_poll(context); child = child->next)
            if (test_value(context, child, value)) return true;
        return doc_list_has(&filter->set, doc_key(context, bson_is_nullish(value) ? BSON_NULL_VALUE : value));
    case FILTER_REGEX:
        if (value.type == BSON_REGEX) return bson_compare(value, filter->operand) == 0;
        return value.type == BSON_STRING && doc_regex_find(context, filter->compiled, bson_string(value), 0, NULL);
    case FILTER_EXISTS: return value.type != BSON_MISSING;
    case FILTER_TYPE: return value.type == filter->operand.type;
    case FILTER_MOD:
        return bson_is_number(value) && fmodl(bson_truncated(value), bson_truncated(bson_get(filter->operand, "0"))) ==
                                            bson_truncated(bson_get(filter->operand, "1"));
    case FILTER_BITS_ALL_SET:
    case FILTER_BITS_ANY_SET:
    case FILTER_BITS_ALL_CLEAR:
    case FILTER_BITS_ANY_CLEAR: return test_bits(context, filter, value);
    case FILTER_SIZE: return value.type == BSON_ARRAY && bson_count(value) == bson_number(filter->operand);
    case FILTER_ELEMENT_VALUE:
    case FILTER_ELEMENT_DOCUMENT: return false;
    default: return compare(context, filter, value);
    }
}

static bool test_element(struct doc_context *context, const struct filter *filter, struct bson element)
{
    if (filter->kind < FILTER_SIZE) return test_value(context, filter, element);
    if (filter->kind == FILTER_SIZE) return false;
    if (filter->kind == FILTER_ELEMENT_DOCUMENT && !bson_is_container(element)) return false;
    if (filter->kind == FILTER_ELEMENT_DOCUMENT) element.type = BSON_DOCUMENT;
    for (const struct filter *child = filter->children; child != NULL; child = child->next)
        if (!filter_match(context, child, element)) return false;
    return true;
}

static bool match_path(struct doc_context *context, const struct filter *filter, struct bson root, size_t *out_position)
{
    struct doc_list values = doc_path_values(context, root, filter->path != ITSELF ? filter->path : NULL);

    for (size_t i = 0; i < values.count && doc_poll(context); i++) {
        struct doc_entry *entry = &values.entries[i];
        bool matched = test_value(context, filter, entry->value);
        bool opens_arrays = (filter->path != NULL && !entry->is_element) || filter->kind > FILTER_SIZE;
        size_t position = 0;
        if (entry->value.type == BSON_ARRAY && opens_arrays)
            for (struct bson_field element = bson_fields(entry->value);
                 !matched && bson_next(&element) && doc_poll(context); position++)
                matched = test_element(context, filter, element.value);
        if (!matched) continue;
        *out_position = entry->position != 0 ? entry->position : position;
        return true;
    }
    return false;
}

static bool match_leaf(struct doc_context *context, const struct filter *filter, struct bson value)
{
    switch (filter->kind) {
    case FILTER_EXPRESSION: return bson_is_true(expression_run(context, filter->operand, value, NULL));
    case FILTER_SCHEMA: return json_schema_match(context, filter->compiled, value);
    case FILTER_TEXT:
        if (filter->compiled != NULL) return text_query_match(context, filter->compiled, value);
        return doc_fail(context, DOC_BAD_VALUE,
                        "$text is only allowed in a query of a collection, or in the first stage of a pipeline");
    case FILTER_GEO:
    case FILTER_NEAR:
        return geo_query_match(context, filter->compiled, value, filter->path != ITSELF ? filter->path : NULL);
    default: return match_path(context, filter, value, &(size_t){0});
    }
}

bool filter_match(struct doc_context *context, const struct filter *filter, struct bson value)
{
    if (filter->kind <= FILTER_NOR) {
        for (const struct filter *child = filter->children; child != NULL && doc_ok(context); child = child->next)
            if (filter_match(context, child, value) != (filter->kind == FILTER_AND)) return filter->kind == FILTER_OR;
        return filter->kind != FILTER_OR && doc_ok(context);
    }
    struct arena_mark mark = arena_mark(&context->arena);
    bool matched = match_leaf(context, filter, value);
    arena_release(&context->arena, mark);
    return matched;
}

/* ---- the element that "$" stands for ---- */

/* Several conditions may each have matched an element. The later of these says more about the array in question. */
enum relevance {
    NO_ELEMENT,
    OF_OTHER_ARRAY, /* applications keep arrays whose elements belong together by their positions */
    OF_ALTERNATIVE, /* of the array, in a branch of $or */
    OF_ARRAY,
};

struct matched_element {
    enum relevance relevance;
    size_t position;
    enum filter_kind kind; /* of the condition */
    const char *path;
};

/* MongoDB sorts conditions by their kinds, in this order, and then by their paths. The last one decides. */
static size_t sorted_place(enum filter_kind kind)
{
    static const enum filter_kind order[] = {FILTER_ELEMENT_DOCUMENT,
                                             FILTER_ELEMENT_VALUE,
                                             FILTER_SIZE,
                                             FILTER_EQ,
                                             FILTER_LTE,
                                             FILTER_LT,
                                             FILTER_GT,
                                             FILTER_GTE,
                                             FILTER_REGEX,
                                             FILTER_MOD,
                                             FILTER_EXISTS,
                                             FILTER_IN,
                                             FILTER_BITS_ALL_SET,
                                             FILTER_BITS_ALL_CLEAR,
                                             FILTER_BITS_ANY_SET,
                                             FILTER_BITS_ANY_CLEAR};
    size_t place = 0;
    while (place < ARRAY_COUNT(order) && order[place] != kind) place++;
    return place;
}

static bool overrules(struct matched_element later, struct matched_element earlier)
{
    if (later.relevance != earlier.relevance || later.relevance == NO_ELEMENT)
        return later.relevance > earlier.relevance;
    if (later.kind != earlier.kind) return sorted_place(later.kind) > sorted_place(earlier.kind);
    return strcmp(later.path, earlier.path) >= 0;
}

/* Whether all its conditions are of one kind, and on one path. */
static bool is_uniform(const struct filter *filter, enum filter_kind kind, const char *path)
{
    if (filter->kind > FILTER_OR) return filter->kind == kind && strcmp(filter->path, path) == 0;
    for (const struct filter *child = filter->children; child != NULL; child = child->next)
        if (!is_uniform(child, kind, path)) return false;
    return true;
}

static struct matched_element find_element(struct doc_context *context, const struct filter *filter,
                                           struct bson document, struct bytes array);

/* The first element that any branch matches. A list of values or types for one path is one condition to MongoDB. */
static struct matched_element find_among_branches(struct doc_context *context, const struct filter *any,
                                                  struct bson document, struct bytes array)
{
    struct matched_element first = {NO_ELEMENT};
    for (const struct filter *branch = any->children; branch != NULL && doc_poll(context); branch = branch->next) {
        if (!filter_match(context, branch, document)) continue;
        struct matched_element found = find_element(context, branch, document, array);
        if (found.relevance > first.relevance ||
            (found.relevance == first.relevance && found.position < first.position))
            first = found;
    }
    if (first.relevance == NO_ELEMENT || any->children->next == NULL) return first;
    bool is_list = (first.kind == FILTER_EQ || first.kind == FILTER_TYPE) && is_uniform(any, first.kind, first.path);
    if (is_list) first.kind = first.kind == FILTER_EQ ? FILTER_IN : first.kind;
    else if (first.relevance == OF_OTHER_ARRAY) return (struct matched_element){NO_ELEMENT};
    else first.relevance = OF_ALTERNATIVE;
    return first;
}

/* The filter matches the document. */
static struct matched_element find_element(struct doc_context *context, const struct filter *filter,
                                           struct bson document, struct bytes array)
{
    struct matched_element best = {NO_ELEMENT};
    if (filter->kind == FILTER_OR) return find_among_branches(context, filter, document, array);
    for (const struct filter *child = filter->children;
         filter->kind == FILTER_AND && child != NULL && doc_poll(context); child = child->next) {
        struct matched_element found = find_element(context, child, document, array);
        if (overrules(found, best)) best = found;
    }
    if (filter->kind < FILTER_EQ || filter->kind > FILTER_ELEMENT_DOCUMENT) return best;
    size_t position = 0;
    struct arena_mark mark = arena_mark(&context->arena);
    match_path(context, filter, document, &position);
    arena_release(&context->arena, mark);
    if (position == 0) return best;
    const char *path = filter->path;
    bool is_of_array = strncmp(path, (const char *)array.p, array.n) == 0 &&
                       (path[array.n] == 0 || path[array.n] == '.');
    bool is_one_value = filter->kind == FILTER_IN && filter->set.count == 1; /* MongoDB makes an $eq of it */
    return (struct matched_element){is_of_array ? OF_ARRAY : OF_OTHER_ARRAY, position,
                                    is_one_value ? FILTER_EQ : filter->kind, path};
}

size_t filter_position(struct doc_context *context, const struct filter *filter, struct bson document,
                       struct bytes array)
{
    return find_element(context, filter, document, array).position;
}
