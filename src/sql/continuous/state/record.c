/* record.c - writes records.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/state/record.h"

void record_begin(struct record_writer *writer, struct sql_context *context)
{
    const struct function *to_jsonb = writer->to_jsonb.function;
    *writer = (struct record_writer){.to_jsonb = {.context = context,
                                                  .function = to_jsonb != NULL ? to_jsonb : function_named("to_jsonb"),
                                                  .argument_count = 1,
                                                  .result_type = TYPE_JSONB}};
    writer->object = jsonb_open(&writer->json, JSON_KIND_OBJECT);
}

void record_add(struct record_writer *writer, const char *name, uint32_t type, struct value value)
{
    struct call call = writer->to_jsonb;
    struct value node;
    call.argument_types = &type;
    writer->failed = writer->failed || !function_call(&call, &value, &node);
    if (writer->failed) return;
    jsonb_member(&writer->json, bytes_str(name));
    if (node.null) jsonb_put_constant(&writer->json, JSON_KIND_NULL);
    else jsonb_put_node(&writer->json, value_view(node));
}

bool record_end(struct record_writer *writer, struct bytes *out)
{
    struct value record;
    jsonb_close(&writer->json, writer->object);
    if (!jsonb_finish(writer->to_jsonb.context, !writer->failed, &writer->json, &record)) return false;
    *out = value_view(record);
    return true;
}
