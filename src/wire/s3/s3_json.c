/* s3_json.c - reads the JSON of policies into a tree.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/s3/s3_json.h"

enum { DEPTH_MAX = 8, MEMBERS_MAX = 128 };

const struct s3_json *s3_json_member(const struct s3_json *object, const char *key)
{
    const struct s3_json *member = object->kind == JSON_KIND_OBJECT ? object->first : NULL;
    while (member != NULL && strcmp(member->key, key) != 0) member = member->next;
    return member;
}

static enum status unquote(struct sql_context *context, struct bytes quoted, const char **out, struct error *err)
{
    struct bytes text;
    if (!json_text_unquote(context, quoted, &text) || (text.n != 0 && memchr(text.p, 0, text.n) != NULL))
        return error_set(err, ST_INVALID, "A string of the policy has an invalid escape.");
    *out = arena_string(context->arena, text);
    return ST_OK;
}

static enum status build(struct sql_context *context, struct bytes text, size_t depth, struct s3_json *node,
                         struct error *err)
{
    node->kind = json_text_kind(text);
    if (node->kind == JSON_KIND_STRING) return unquote(context, text, &node->text, err);
    node->text = node->kind < JSON_KIND_ARRAY ? arena_string(context->arena, text) : "";
    if (node->kind < JSON_KIND_ARRAY) return ST_OK;
    if (depth == DEPTH_MAX) return error_set(err, ST_INVALID, "The policy is nested more than %d deep.", DEPTH_MAX);
    struct s3_json **link = &node->first;
    struct bytes key, value;
    for (size_t position = 0, count = 1; json_text_next(text, &position, &key, &value); count++) {
        struct s3_json *child = ARENA_NEW(context->arena, struct s3_json);
        child->key = "";
        enum status st = node->kind == JSON_KIND_OBJECT ? unquote(context, key, &child->key, err) : ST_OK;
        if (st == ST_OK) st = build(context, value, depth + 1, child, err);
        if (st != ST_OK) return st;
        if (node->kind == JSON_KIND_OBJECT && count > MEMBERS_MAX)
            return error_set(err, ST_INVALID, "An object of the policy has more than %d members.", MEMBERS_MAX);
        if (s3_json_member(node, child->key) != NULL)
            return error_set(err, ST_INVALID, "An object of the policy has the key '%.80s' twice.", child->key);
        *link = child;
        link = &child->next;
    }
    return ST_OK;
}

static bool is_blank(uint8_t c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; }

enum status s3_json_parse(struct bytes document, struct arena *arena, struct s3_json **out, struct error *err)
{
    struct sql_error cause;
    struct sql_context context = {.arena = arena, .error = &cause};
    if (document.n > S3_JSON_BYTES_MAX) return error_set(err, ST_INVALID, "A policy may have 20 KiB at most.");
    while (document.n != 0 && is_blank(document.p[0])) document = bytes_of(document.p + 1, document.n - 1);
    while (document.n != 0 && is_blank(document.p[document.n - 1])) document.n--;
    if (document.n == 0 || document.p[0] != '{' || !sql_check_utf8(document, &cause) ||
        !json_validate(&context, document))
        return error_set(err, ST_INVALID, "The policy is not a valid JSON object.");
    *out = ARENA_NEW(arena, struct s3_json);
    return build(&context, document, 0, *out, err);
}
