/* mongo_shape.c - a command without its values, for pg_stat_activity, pg_stat_statements and the slow log.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/mongo/mongo_internal.h"

enum { DEPTH_MAX = 8 };

/* A document that a field is compared with is a value, and so are its names. */
static bool is_constant(const char *name, struct bson document)
{
    if (doc_name_in(name, "$eq $ne $gt $gte $lt $lte $literal")) return true;
    return name[0] != '$' && bson_first(document).name[0] != '$';
}

/* An array is one value, unless it lists conditions or stages. */
static void put_shape(struct kind_text *text, const char *name, struct bson value, size_t depth)
{
    bool is_list = value.type == BSON_ARRAY && doc_name_in(name, "pipeline $and $or $nor");
    if ((value.type != BSON_DOCUMENT && !is_list) || depth == DEPTH_MAX) {
        kind_text_add(text, "?");
        return;
    }
    const char *separator = "";
    kind_text_add(text, is_list ? "[" : "{");
    for (struct bson_field field = bson_fields(value); !kind_text_is_full(text) && bson_next(&field);
         separator = ", ") {
        kind_text_add(text, separator);
        if (!is_list) kind_text_add(text, field.name);
        if (!is_list) kind_text_add(text, ": ");
        if (!is_list && field.value.type == BSON_DOCUMENT && is_constant(field.name, field.value))
            kind_text_add(text, "?");
        else put_shape(text, field.name, field.value, depth + 1);
    }
    kind_text_add(text, is_list ? "]" : "}");
}

/* Of a batch, that of its first statement. */
static struct bson condition_of(const struct mongo_command *command, const char *name)
{
    const struct doc_list *sequence = &command->message.sequence;
    const char *batch = strcmp(name, "update") == 0 ? "updates" : strcmp(name, "delete") == 0 ? "deletes" : NULL;
    if (strcmp(name, "insert") == 0) return BSON_NONE;
    if (batch == NULL)
        return command_field(command, strcmp(name, "find") == 0        ? "filter"
                                      : strcmp(name, "aggregate") == 0 ? "pipeline"
                                                                       : "query");
    struct bson statements = command_field(command, batch);
    struct bson first = sequence->count != 0            ? sequence->entries[0].value
                        : statements.type == BSON_ARRAY ? bson_first(statements).value
                                                        : BSON_NONE;
    return first.type == BSON_DOCUMENT ? bson_get(first, "q") : BSON_NONE;
}

void mongo_put_shape(const struct mongo_command *command, struct kind_text *text)
{
    struct bson_field first = bson_first(command->message.body);
    struct bson target = strcmp(first.name, "getMore") == 0 ? command_field(command, "collection") : first.value;
    struct bson condition = condition_of(command, first.name);
    kind_text_add(text, " ");
    kind_text_add(text, command->message.database);
    if (target.type == BSON_STRING) {
        kind_text_add(text, ".");
        kind_text_add(text, bson_text(target));
    }
    if (condition.type == BSON_MISSING) return;
    kind_text_add(text, " ");
    put_shape(text, "pipeline", condition, 0);
}
