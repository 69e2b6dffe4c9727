/* lake_fuzz.c - any files as a Delta Lake or Iceberg table give rows or an error.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The input is a series of files. Each is its path, a line feed, its content, and the separator below. */
#include "sql/lake/lake_internal.h"

#define SEPARATOR "\n====\n"

enum { FILES_MAX = 32, BATCHES_MAX = 4 };

struct memory_store {
    struct lake_store store;
    struct {
        const char *path;
        struct bytes content;
    } files[FILES_MAX];
    size_t count;
};

static bool resolve(struct lake_store *store, struct sql_context *context, const char *path, const char **out)
{
    *out = path;
    return true;
}

static bool list(struct lake_store *store, struct sql_context *context, const char *directory, struct lake_entry **out,
                 size_t *out_count)
{
    struct memory_store *memory = CONTAINER_OF(store, struct memory_store, store);
    size_t length = strlen(directory);
    *out = ARENA_ARRAY(context->arena, struct lake_entry, FILES_MAX);
    *out_count = 0;
    for (size_t i = 0; i < memory->count; i++)
        if (strncmp(memory->files[i].path, directory, length) == 0 && memory->files[i].path[length] == '/')
            (*out)[(*out_count)++] = (struct lake_entry){memory->files[i].path + length + 1, (int64_t)i};
    return true;
}

static bool read_bytes(void *ctx, uint64_t offset, uint64_t length, struct buf *out, struct sql_error *err)
{
    const struct bytes *file = ctx;
    ASSERT(offset <= file->n && length <= file->n - offset);
    buf_put(out, file->p + offset, length);
    return true;
}

/* The size is not checked, so that a file which has grown or shrunk is still read. */
static bool open_file(struct lake_store *store, struct sql_context *context, const char *path, int64_t size,
                      struct parquet_source *out)
{
    struct memory_store *memory = CONTAINER_OF(store, struct memory_store, store);
    for (size_t i = 0; i < memory->count; i++) {
        *out = (struct parquet_source){read_bytes, &memory->files[i].content, memory->files[i].content.n};
        if (strcmp(memory->files[i].path, path) == 0) return true;
    }
    return sql_fail(context->error, "58P01", "no such file");
}

static bool read_rows(void *ctx, const struct lake_file *file)
{
    const struct lake_load *load = ctx;
    struct arena arena;
    struct sql_context context = *load->context;
    arena_init(context.arena = &arena, 64 << 20);
    size_t width = load->scan->schema.shown_count + 1, count = 1;
    bool *wanted = memset(arena_alloc(&arena, width), true, width);
    const struct value **columns = ARENA_ARRAY(&arena, const struct value *, width);
    struct lake_reader *reader = NULL;
    bool ok = lake_reader_open(&context, load->store, load->scan, file, 0, 0, wanted, &reader);
    for (size_t batch = 0; ok && count != 0 && batch < BATCHES_MAX; batch++) {
        ok = lake_reader_next(reader, &context, columns, &count);
        for (size_t i = 0; ok && count != 0 && i + 1 < width; i++)
            value_describe(&context, load->scan->schema.fields[i].type, columns[i][count - 1]);
    }
    lake_reader_close(reader);
    arena_deinit(&arena);
    return true;
}

static bool keep_going(struct sql_context *context)
{
    unsigned *polls_left = context->owner;
    if (*polls_left == 0) return sql_fail(context->error, "57014", "enough");
    --*polls_left;
    return true;
}

static void read_table(struct sql_context *context, struct lake_store *store, enum lake_kind kind,
                       enum lake_moment moment)
{
    struct lake_scan scan = {kind, "/t", moment, .time_ms = 1500, .newest_metadata = true, .filename = true};
    struct lake_load load = {context, store, &scan};
    bool (*load_table)(struct lake_load *) = kind == LAKE_DELTA ? delta_load : iceberg_load;
    if (!load_table(&load)) return;
    struct source_condition condition = {0, COMPARE_GE, TYPE_INT8, value_int(1)};
    scan.conditions = &condition;
    scan.condition_count = scan.schema.shown_count != 0 && scan.schema.fields[0].type == TYPE_INT8;
    load.each = read_rows;
    load.ctx = &load;
    (void)load_table(&load);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct sql_hooks hooks = {keep_going};
    struct arena arena = {0};
    struct sql_error error;
    unsigned polls_left = 1000;
    struct sql_context context = {&arena, &error, .extra_float_digits = 1, .hooks = &hooks, .owner = &polls_left};
    struct memory_store memory = {{resolve, list, open_file}};
    for (const uint8_t *end;
         size != 0 && memory.count < FILES_MAX && (end = memmem(data, size, SEPARATOR, strlen(SEPARATOR))) != NULL;) {
        const uint8_t *line_end = memchr(data, '\n', size), *content = MIN(line_end + 1, end);
        memory.files[memory.count].path = arena_string(&arena, bytes_of(data, (size_t)(line_end - data)));
        memory.files[memory.count++].content = bytes_of(content, (size_t)(end - content));
        size -= (size_t)(end - data) + strlen(SEPARATOR);
        data = end + strlen(SEPARATOR);
    }
    for (enum lake_kind kind = 0; kind < LAKE_KIND_COUNT; kind++) {
        read_table(&context, &memory.store, kind, MOMENT_CURRENT);
        read_table(&context, &memory.store, kind, MOMENT_TIME);
    }
    arena_deinit(&arena);
    return 0;
}
