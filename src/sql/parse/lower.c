/* lower.c - runs the passes that rewrite newer syntax.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/parse/lower.h"

#include "base/mem.h"
#include "sql/parse/json_syntax.h"
#include "sql/parse/lower_commands.h"
#include "sql/parse/lower_expressions.h"
#include "sql/parse/lower_merge.h"

/* The numbers come first, so that later passes see each as one token. */
static bool (*const passes[])(struct edited_text *edited, struct sql_error *err) = {
    lower_expressions, lower_json, lower_merge, lower_commands, NULL,
};

PgQuery__Node *sql_marked(const PgQuery__Node *node, const char *reserved_name)
{
    if (node == NULL || node->node_case != PG_QUERY__NODE__NODE_TYPE_CAST) return NULL;
    return strcmp(node->type_cast->type_name->names[0]->string->sval, reserved_name) == 0 ? node->type_cast->arg : NULL;
}

void sql_lowered_free(struct edited_text *lowered)
{
    while (lowered != NULL) {
        struct edited_text *earlier = lowered->earlier;
        edited_text_deinit(lowered);
        mem_free(lowered);
        lowered = earlier;
    }
}

bool sql_lower(struct bytes text, struct edited_text **out, struct sql_error *err)
{
    struct edited_text *last = NULL;
    for (size_t i = 0; passes[i] != NULL; i++) {
        struct edited_text edited = {text, .earlier = last};
        if (!passes[i](&edited, err)) {
            if (err->position > 0)
                err->position = 1 + (int32_t)edited_text_first_origin(last, (size_t)err->position - 1);
            edited_text_deinit(&edited);
            sql_lowered_free(last);
            return false;
        }
        if (!edited_text_differs(&edited)) {
            edited_text_deinit(&edited);
            continue;
        }
        last = mem_zalloc(sizeof *last);
        *last = edited;
        text = edited_text_peek(last);
    }
    *out = last;
    return true;
}
