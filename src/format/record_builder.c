/* record_builder.c - the fields of one record.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/record_builder.h"

#include "base/mem.h"

void record_builder_deinit(struct record_builder *builder)
{
    buf_deinit(&builder->bytes);
    buf_deinit(&builder->dropped);
    mem_free(builder->fields);
}

void record_builder_clear(struct record_builder *builder)
{
    buf_clear_keep(&builder->bytes, 64u << 10);
    buf_clear(&builder->dropped);
    builder->count = 0;
}

static void end_value(struct record_builder *builder)
{
    if (builder->count != 0) builder->fields[builder->count - 1].value.n = builder->bytes.n - builder->value_start;
}

void record_builder_add(struct record_builder *builder, struct bytes name)
{
    end_value(builder);
    if (builder->count == builder->capacity) {
        builder->capacity = MAX(8u, 2 * builder->capacity);
        builder->fields = mem_realloc(builder->fields, builder->capacity * sizeof *builder->fields);
    }
    builder->fields[builder->count++] = (struct record_field){.name.n = name.n, .kind = FIELD_BARE};
    buf_reserve(&builder->bytes, 1); /* so that even an empty field points somewhere */
    buf_put_bytes(&builder->bytes, name);
    builder->value_start = builder->bytes.n;
}

void record_builder_drop(struct record_builder *builder, size_t field)
{
    while (builder->dropped.n <= field) buf_put_u8(&builder->dropped, false);
    builder->dropped.p[field] = true;
}

enum status record_builder_check(const struct record_builder *builder, struct error *err)
{
    unsigned long long line = builder->line;
    if (builder->count > RECORD_FIELDS_MAX)
        return error_set(err, ST_TOO_LARGE, "line %llu: the record has more than %u fields", line, RECORD_FIELDS_MAX);
    if (builder->bytes.n > RECORD_BYTES_MAX)
        return error_set(err, ST_TOO_LARGE, "line %llu: the record is longer than %u MiB", line,
                         RECORD_BYTES_MAX >> 20);
    return ST_OK;
}

struct record record_builder_finish(struct record_builder *builder)
{
    const uint8_t *at = builder->bytes.p;
    size_t kept = 0;
    end_value(builder);
    for (size_t i = 0; i < builder->count; i++) {
        struct record_field *field = &builder->fields[i];
        field->name.p = at;
        field->value.p = at + field->name.n;
        at += field->name.n + field->value.n;
        if (i >= builder->dropped.n || !builder->dropped.p[i]) builder->fields[kept++] = *field;
    }
    return (struct record){.fields = builder->fields, .count = kept, .line = builder->line};
}
