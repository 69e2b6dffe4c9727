/* json_path_stability.c - whether a JSON path gives the same result in every time zone, so that an index can hold it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The zone matters where a moment with a zone is compared with one without, and in the methods that cast between the two. */
#include "scalar/search/json_path.h"

enum moment_kind { NO_MOMENT, ZONED, UNZONED, ANY_MOMENT };

struct survey {
    const struct path_variable *variables;
    size_t variable_count;
    bool strict, needs_zone;
};

static enum moment_kind kind_of_variable(const struct survey *survey, struct bytes name)
{
    for (size_t i = 0; i < survey->variable_count; i++) {
        uint32_t type = survey->variables[i].type;
        if (!bytes_equal(name, bytes_str(survey->variables[i].name))) continue;
        return type_category(type) != 'D'                        ? NO_MOMENT
               : type == TYPE_TIMETZ || type == TYPE_TIMESTAMPTZ ? ZONED
                                                                 : UNZONED;
    }
    return NO_MOMENT;
}

/* A template with TZ or OF inside quotes may have a zone or not. */
static enum moment_kind kind_of_template(struct bytes template)
{
    if (template.p == NULL) return ANY_MOMENT;
    for (size_t i = 0; i + 1 < template.n; i++)
        if (bytes_equal_nocase(bytes_of(template.p + i, 2), "tz") ||
            bytes_equal_nocase(bytes_of(template.p + i, 2), "of"))
            return memchr(template.p, '"', i) != NULL && memchr(template.p + i, '"', template.n - i) != NULL
                       ? ANY_MOMENT
                       : ZONED;
    return UNZONED;
}

/* Gives the kind of the results. `current` is that of @. The parser has bounded the depth. */
static enum moment_kind walk(struct survey *survey, const struct path_node *node, enum moment_kind current)
{
    enum moment_kind kind = NO_MOMENT;
    for (; node != NULL; node = node->next) {
        enum moment_kind left = walk(survey, node->left, node->kind == PATH_FILTER ? kind : current);
        enum moment_kind right = walk(survey, node->right, current);
        bool compares_moments = node->kind >= PATH_EQUAL && node->kind <= PATH_GREATER && left != NO_MOMENT &&
                                right != NO_MOMENT;
        survey->needs_zone |= compares_moments && (left != right || left == ANY_MOMENT);
        switch (node->kind) {
        case PATH_CURRENT: kind = current; break;
        case PATH_VARIABLE: kind = kind_of_variable(survey, node->text); break;
        case PATH_DATETIME: kind = kind_of_template(node->text); break;
        case PATH_FILTER: break;
        case PATH_ANY_ELEMENT:
        case PATH_ELEMENTS: kind = survey->strict ? NO_MOMENT : kind; break;
        case PATH_DESCENDANTS: kind = node->first > 0 ? NO_MOMENT : kind; break;
        default:
            kind = node->kind >= PATH_DATE && node->kind <= PATH_TIMESTAMP_TZ ? ANY_MOMENT : NO_MOMENT;
            survey->needs_zone |= kind != NO_MOMENT;
        }
    }
    return kind;
}

bool json_path_needs_zone(const struct json_path *path, const struct path_variable *variables, size_t count,
                          bool *out_gives_moment)
{
    struct survey survey = {variables, count, path->strict};
    *out_gives_moment = walk(&survey, path->root, NO_MOMENT) != NO_MOMENT;
    return survey.needs_zone;
}
