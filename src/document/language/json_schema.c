/* json_schema.c - see json_schema.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/language/json_schema.h"

#include "document/value/decimal.h"

/* What a keyword takes. */
enum shape {
    TYPES,
    NUMBER,
    COUNT,
    FLAG,
    TEXT,
    PATTERN,
    NAMES,
    VALUES,
    SCHEMA,
    SCHEMAS,
    FLAG_OR_SCHEMA,
    SCHEMA_OR_SCHEMAS,
    NAMED_SCHEMAS
};

/* A part of a keyword's operand. */
struct branch {
    const char *name;
    void *regex;
    struct json_schema *schema;
    struct bson names; /* of a dependency that is no schema */
    struct branch *next;
};

struct rule {
    const struct keyword *keyword;
    struct bson operand;
    const struct json_schema *schema; /* that it is part of */
    struct branch *branches;
    struct doc_list values; /* of enum, by key */
    struct rule *next;
};

struct json_schema {
    struct bson source;
    struct rule *rules;
};

struct matching {
    struct doc_context *context;
    bool explains;
    const char *keyword, *path; /* of the failure, if it explains */
};

struct keyword {
    const char *name;
    enum shape shape;
    enum bson_type applies_to; /* BSON_DOUBLE: all numbers; BSON_MISSING: all values */
    bool (*holds)(struct matching *matching, const struct rule *rule, struct bson value); /* NULL: always */
};

static bool matches(struct matching *matching, const struct json_schema *schema, struct bson value);

/* A key in which the order of a document's fields plays no part, and neither does the collation. */
static void put_unordered_key(struct doc_context *context, struct bson value, struct buf *out)
{
    if (!bson_is_container(value)) {
        bson_put_key(out, value);
        return;
    }
    struct doc_list fields = {0};
    for (struct bson_field field = bson_fields(value); bson_next(&field) && doc_poll(context);)
        doc_list_add(context, &fields, field.value)->key = bytes_str(value.type == BSON_DOCUMENT ? field.name : "");
    doc_list_sort(&fields);
    buf_put_u8(out, bson_rank(value));
    buf_put_varint(out, fields.count);
    for (size_t i = 0; i < fields.count && doc_poll(context); i++) {
        buf_put_lp(out, fields.entries[i].key);
        put_unordered_key(context, fields.entries[i].value, out);
    }
}

static struct bytes unordered_key(struct doc_context *context, struct bson value)
{
    struct buf key = {0};
    put_unordered_key(context, value, &key);
    struct bytes kept = bytes_of(arena_copy(&context->arena, key.p, key.n), key.n);
    buf_deinit(&key);
    return kept;
}

static struct doc_list unordered_set(struct doc_context *context, struct bson array)
{
    struct doc_list values = doc_list_of(context, array);
    for (size_t i = 0; i < values.count && doc_poll(context); i++)
        values.entries[i].key = unordered_key(context, values.entries[i].value);
    doc_list_unique(&values);
    return values;
}

/* ---- keywords ---- */

static bool names_type(const char *keyword, const char *name, enum bson_type type)
{
    if (strcmp(name, "number") == 0) return bson_is_number((struct bson){type});
    if (strcmp(keyword, "type") != 0) return *name != 0 && strcmp(name, bson_type_name(type)) == 0;
    if (strcmp(name, "boolean") == 0) return type == BSON_BOOL;
    return doc_name_in(name, "object array string null") && strcmp(name, bson_type_name(type)) == 0;
}

static bool has_type(struct matching *matching, const struct rule *rule, struct bson value)
{
    for (struct bson_field name = bson_fields(rule->operand); bson_next(&name);)
        if (names_type(rule->keyword->name, bson_text(name.value), value.type)) return true;
    return names_type(rule->keyword->name, bson_text(rule->operand), value.type);
}

static bool is_listed(struct matching *matching, const struct rule *rule, struct bson value)
{
    return doc_list_has(&rule->values, unordered_key(matching->context, value));
}

static bool is_minimum(const struct rule *rule) { return rule->keyword->name[1] == 'i'; }

static bool is_in_range(struct matching *matching, const struct rule *rule, struct bson value)
{
    int order = bson_compare(value, rule->operand);
    if (order == 0)
        return !bson_is_true(
            bson_get(rule->schema->source, is_minimum(rule) ? "exclusiveMinimum" : "exclusiveMaximum"));
    return (order > 0) == is_minimum(rule) && decimal_of(value, 1).kind != DECIMAL_NAN;
}

static bool is_multiple(struct matching *matching, const struct rule *rule, struct bson value)
{
    struct doc_decimal rest = decimal_compute('%', decimal_of(value, DECIMAL_DIGITS_OF_DOUBLE),
                                              decimal_of(rule->operand, DECIMAL_DIGITS_OF_DOUBLE));
    return rest.kind == DECIMAL_FINITE && rest.coefficient == 0;
}

static bool has_size(struct matching *matching, const struct rule *rule, struct bson value)
{
    struct bytes text = bson_string(value);
    size_t size = bson_count(value);
    for (size_t i = 0; i < text.n; i++) size += (text.p[i] & 0xc0) != 0x80;
    return is_minimum(rule) ? size >= bson_number(rule->operand) : size <= bson_number(rule->operand);
}

static bool fits_pattern(struct matching *matching, const struct rule *rule, struct bson value)
{
    return doc_regex_find(matching->context, rule->branches->regex, bson_string(value), 0, NULL);
}

static bool blame(struct matching *matching, const char *name)
{
    if (matching->explains)
        matching->path = matching->path == NULL
                             ? name
                             : arena_printf(&matching->context->arena, "%s.%s", name, matching->path);
    return false;
}

static bool has_names(struct matching *matching, struct bson names, struct bson value)
{
    for (struct bson_field name = bson_fields(names); bson_next(&name) && doc_poll(matching->context);)
        if (bson_get_bytes(value, bson_string(name.value)).type == BSON_MISSING)
            return blame(matching, bson_text(name.value));
    return true;
}

static bool has_required(struct matching *matching, const struct rule *rule, struct bson value)
{
    return has_names(matching, rule->operand, value);
}

static bool properties_match(struct matching *matching, const struct rule *rule, struct bson value)
{
    for (const struct branch *branch = rule->branches; branch != NULL && doc_poll(matching->context);
         branch = branch->next) {
        struct bson property = bson_get(value, branch->name);
        if (property.type != BSON_MISSING && !matches(matching, branch->schema, property))
            return blame(matching, branch->name);
    }
    return true;
}

static bool patterned_properties_match(struct matching *matching, const struct rule *rule, struct bson value)
{
    for (const struct branch *branch = rule->branches; branch != NULL; branch = branch->next)
        for (struct bson_field field = bson_fields(value); bson_next(&field) && doc_poll(matching->context);)
            if (doc_regex_find(matching->context, branch->regex, bytes_str(field.name), 0, NULL) &&
                !matches(matching, branch->schema, field.value))
                return blame(matching, field.name);
    return true;
}

static bool allows_extra(struct matching *matching, const struct rule *rule, struct bson value)
{
    return rule->branches != NULL ? matches(matching, rule->branches->schema, value) : bson_is_true(rule->operand);
}

static bool other_properties_match(struct matching *matching, const struct rule *rule, struct bson value)
{
    const struct rule *patterns = rule->schema->rules;
    while (patterns != NULL && patterns->keyword->holds != patterned_properties_match) patterns = patterns->next;
    for (struct bson_field field = bson_fields(value); bson_next(&field) && doc_poll(matching->context);) {
        bool is_described = bson_get(bson_get(rule->schema->source, "properties"), field.name).type != BSON_MISSING;
        for (const struct branch *branch = patterns != NULL ? patterns->branches : NULL;
             branch != NULL && !is_described && doc_poll(matching->context); branch = branch->next)
            is_described = doc_regex_find(matching->context, branch->regex, bytes_str(field.name), 0, NULL);
        if (!is_described && !allows_extra(matching, rule, field.value)) return blame(matching, field.name);
    }
    return true;
}

static bool dependencies_hold(struct matching *matching, const struct rule *rule, struct bson value)
{
    for (const struct branch *branch = rule->branches; branch != NULL && doc_poll(matching->context);
         branch = branch->next)
        if (bson_get(value, branch->name).type != BSON_MISSING &&
            !(branch->schema != NULL ? matches(matching, branch->schema, value)
                                     : has_names(matching, branch->names, value)))
            return false;
    return true;
}

static bool items_match(struct matching *matching, const struct rule *rule, struct bson value)
{
    const struct branch *branch = rule->branches;
    for (struct bson_field item = bson_fields(value); branch != NULL && bson_next(&item);) {
        if (!matches(matching, branch->schema, item.value)) return blame(matching, item.name);
        if (rule->operand.type == BSON_ARRAY) branch = branch->next;
    }
    return true;
}

static bool other_items_match(struct matching *matching, const struct rule *rule, struct bson value)
{
    struct bson items = bson_get(rule->schema->source, "items");
    size_t described = bson_count(items), index = 0;
    for (struct bson_field item = bson_fields(value); items.type == BSON_ARRAY && bson_next(&item);)
        if (index++ >= described && !allows_extra(matching, rule, item.value)) return blame(matching, item.name);
    return true;
}

static bool items_differ(struct matching *matching, const struct rule *rule, struct bson value)
{
    return !bson_is_true(rule->operand) || unordered_set(matching->context, value).count == bson_count(value);
}

static bool all_match(struct matching *matching, const struct rule *rule, struct bson value)
{
    for (const struct branch *branch = rule->branches; branch != NULL; branch = branch->next)
        if (!matches(matching, branch->schema, value)) return false;
    return true;
}

/* anyOf, oneOf and not. The failure of one alternative explains nothing. */
static bool enough_match(struct matching *matching, const struct rule *rule, struct bson value)
{
    size_t count = 0;
    for (const struct branch *branch = rule->branches; branch != NULL; branch = branch->next)
        count += json_schema_match(matching->context, branch->schema, value);
    return rule->keyword->name[0] == 'a' ? count != 0 : count == (rule->keyword->name[0] == 'o');
}

static const struct keyword keywords[] = {
    {"type", TYPES, BSON_MISSING, has_type},
    {"bsonType", TYPES, BSON_MISSING, has_type},
    {"enum", VALUES, BSON_MISSING, is_listed},
    {"allOf", SCHEMAS, BSON_MISSING, all_match},
    {"anyOf", SCHEMAS, BSON_MISSING, enough_match},
    {"oneOf", SCHEMAS, BSON_MISSING, enough_match},
    {"not", SCHEMA, BSON_MISSING, enough_match},
    {"title", TEXT},
    {"description", TEXT},
    {"minimum", NUMBER, BSON_DOUBLE, is_in_range},
    {"maximum", NUMBER, BSON_DOUBLE, is_in_range},
    {"exclusiveMinimum", FLAG},
    {"exclusiveMaximum", FLAG},
    {"multipleOf", NUMBER, BSON_DOUBLE, is_multiple},
    {"minLength", COUNT, BSON_STRING, has_size},
    {"maxLength", COUNT, BSON_STRING, has_size},
    {"pattern", PATTERN, BSON_STRING, fits_pattern},
    {"minProperties", COUNT, BSON_DOCUMENT, has_size},
    {"maxProperties", COUNT, BSON_DOCUMENT, has_size},
    {"required", NAMES, BSON_DOCUMENT, has_required},
    {"properties", NAMED_SCHEMAS, BSON_DOCUMENT, properties_match},
    {"patternProperties", NAMED_SCHEMAS, BSON_DOCUMENT, patterned_properties_match},
    {"additionalProperties", FLAG_OR_SCHEMA, BSON_DOCUMENT, other_properties_match},
    {"dependencies", NAMED_SCHEMAS, BSON_DOCUMENT, dependencies_hold},
    {"minItems", COUNT, BSON_ARRAY, has_size},
    {"maxItems", COUNT, BSON_ARRAY, has_size},
    {"items", SCHEMA_OR_SCHEMAS, BSON_ARRAY, items_match},
    {"additionalItems", FLAG_OR_SCHEMA, BSON_ARRAY, other_items_match},
    {"uniqueItems", FLAG, BSON_ARRAY, items_differ},
};

/* ---- matching ---- */

static bool matches(struct matching *matching, const struct json_schema *schema, struct bson value)
{
    enum bson_type type = bson_is_number(value) ? BSON_DOUBLE : value.type;
    for (const struct rule *rule = schema->rules; doc_poll(matching->context) && rule != NULL; rule = rule->next) {
        const struct keyword *keyword = rule->keyword;
        if (keyword->holds == NULL || (keyword->applies_to != BSON_MISSING && keyword->applies_to != type) ||
            keyword->holds(matching, rule, value))
            continue;
        if (matching->keyword == NULL) matching->keyword = keyword->name;
        return false;
    }
    return doc_ok(matching->context);
}

bool json_schema_match(struct doc_context *context, const struct json_schema *schema, struct bson value)
{
    return matches(&(struct matching){context}, schema, value);
}

struct bson json_schema_explain(struct doc_context *context, const struct json_schema *schema, struct bson value)
{
    struct matching matching = {context, .explains = true};
    struct doc_builder why = doc_begin(context, BSON_DOCUMENT);
    if (matches(&matching, schema, value) || matching.keyword == NULL) return BSON_NONE;
    doc_put_text(&why, "operatorName", matching.keyword);
    doc_put_text(&why, "path", matching.path != NULL ? matching.path : "");
    return doc_end(&why);
}

/* ---- parsing ---- */

static void check_list(struct doc_context *context, const char *keyword, struct bson list, bool of_names)
{
    if (!doc_expect(context, list, BSON_ARRAY, keyword)) return;
    if (bson_count(list) == 0 || unordered_set(context, list).count != bson_count(list))
        doc_fail(context, DOC_FAILED_TO_PARSE, "$jsonSchema keyword '%s' needs at least one value, and none twice",
                 keyword);
    for (struct bson_field name = bson_fields(list); of_names && bson_next(&name);)
        doc_expect(context, name.value, BSON_STRING, keyword);
}

static void check_type_name(struct doc_context *context, const char *keyword, struct bson name)
{
    if (!doc_ok(context) || !doc_expect(context, name, BSON_STRING, keyword)) return;
    for (unsigned type = BSON_DOUBLE; type <= BSON_MIN_KEY; type++)
        if (names_type(keyword, bson_text(name), type)) return;
    doc_fail(context, DOC_BAD_VALUE, "Unknown type name alias: %s", bson_text(name));
}

static void parse_branches(struct doc_context *context, struct rule *rule)
{
    struct branch **end = &rule->branches;
    for (struct bson_field field = bson_fields(rule->operand); bson_next(&field) && doc_poll(context);
         end = &(*end)->next) {
        struct branch *branch = *end = ARENA_NEW(&context->arena, struct branch);
        branch->name = field.name;
        if (rule->keyword->holds == patterned_properties_match)
            branch->regex = doc_regex_compile(context, bytes_str(field.name), "");
        if (rule->keyword->holds == dependencies_hold && field.value.type == BSON_ARRAY) {
            branch->names = field.value;
            check_list(context, rule->keyword->name, field.value, true);
        } else {
            branch->schema = json_schema_parse(context, field.value);
        }
    }
}

static void parse_operand(struct doc_context *context, struct rule *rule)
{
    const char *name = rule->keyword->name;
    struct bson operand = rule->operand;
    enum shape shape = rule->keyword->shape;
    if (shape == FLAG_OR_SCHEMA) shape = operand.type == BSON_BOOL ? FLAG : SCHEMA;
    if (shape == SCHEMA_OR_SCHEMAS) shape = operand.type == BSON_ARRAY ? SCHEMAS : SCHEMA;
    if ((shape == NUMBER || shape == COUNT) && !bson_is_number(operand))
        doc_expect(context, operand, BSON_DOUBLE, name);
    if (shape == SCHEMA || shape == PATTERN) rule->branches = ARENA_NEW(&context->arena, struct branch);
    switch (shape) {
    case TYPES:
        if (operand.type != BSON_ARRAY) check_type_name(context, name, operand);
        else check_list(context, name, operand, true);
        for (struct bson_field one = bson_fields(operand); bson_next(&one);) check_type_name(context, name, one.value);
        break;
    case NUMBER:
        if (rule->keyword->holds == is_multiple && !(bson_number(operand) > 0))
            doc_fail(context, DOC_FAILED_TO_PARSE, "$jsonSchema keyword 'multipleOf' must have a positive value");
        break;
    case COUNT: doc_size(context, operand, name); break;
    case FLAG: doc_expect(context, operand, BSON_BOOL, name); break;
    case TEXT: doc_expect(context, operand, BSON_STRING, name); break;
    case PATTERN:
        if (doc_expect(context, operand, BSON_STRING, name))
            rule->branches->regex = doc_regex_compile(context, bson_string(operand), "");
        break;
    case NAMES: check_list(context, name, operand, true); break;
    case VALUES:
        check_list(context, name, operand, false);
        rule->values = unordered_set(context, operand);
        break;
    case SCHEMA: rule->branches->schema = json_schema_parse(context, operand); break;
    default:
        if (doc_expect(context, operand, shape == SCHEMAS ? BSON_ARRAY : BSON_DOCUMENT, name))
            parse_branches(context, rule);
        if (rule->keyword->shape == SCHEMAS && rule->branches == NULL)
            doc_fail(context, DOC_BAD_VALUE, "$jsonSchema keyword '%s' must be a non-empty array", name);
        break;
    }
}

static bool has(struct bson source, const char *keyword) { return bson_get(source, keyword).type != BSON_MISSING; }

struct json_schema *json_schema_parse(struct doc_context *context, struct bson source)
{
    struct json_schema *schema = ARENA_NEW(&context->arena, struct json_schema);
    struct rule **end = &schema->rules;
    schema->source = source;
    if (!doc_expect(context, source, BSON_DOCUMENT, "$jsonSchema")) return schema;
    for (struct bson_field field = bson_fields(source); bson_next(&field) && doc_poll(context); end = &(*end)->next) {
        size_t i = 0;
        while (i < ARRAY_COUNT(keywords) && strcmp(keywords[i].name, field.name) != 0) i++;
        if (i == ARRAY_COUNT(keywords)) {
            doc_fail(context, DOC_FAILED_TO_PARSE, "Unknown $jsonSchema keyword: %s", field.name);
            break;
        }
        *end = arena_copy(&context->arena, &(struct rule){&keywords[i], field.value, schema}, sizeof **end);
        parse_operand(context, *end);
    }
    if (has(source, "type") && has(source, "bsonType"))
        doc_fail(context, DOC_FAILED_TO_PARSE, "Cannot specify both $jsonSchema keywords 'type' and 'bsonType'");
    if ((has(source, "exclusiveMinimum") && !has(source, "minimum")) ||
        (has(source, "exclusiveMaximum") && !has(source, "maximum")))
        doc_fail(context, DOC_FAILED_TO_PARSE, "an exclusive bound of $jsonSchema needs its minimum or maximum");
    return schema;
}
