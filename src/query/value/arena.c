/* arena.c - memory that is freed all at once.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/value/arena.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/mem.h"

enum { BLOCK_BYTES_MIN = 2048, BLOCK_BYTES_KEPT = 32 << 10, BLOCK_BYTES_MAX = 1 << 20 };

struct arena_block {
    struct arena_block *older;
    size_t size; /* of data */
    uint8_t data[];
};

void arena_init(struct arena *arena, size_t bytes_max) { *arena = (struct arena){.bytes_max = bytes_max}; }

void arena_deinit(struct arena *arena) { arena_release(arena, (struct arena_mark){0}); }

void arena_reset(struct arena *arena)
{
    struct arena_block *kept = arena->blocks;
    while (kept != NULL && kept->size > BLOCK_BYTES_KEPT) kept = kept->older;
    if (kept == NULL) {
        arena_deinit(arena);
        return;
    }
    arena_release(arena, (struct arena_mark){kept, kept->data, kept->size});
    while (kept->older != NULL) {
        struct arena_block *block = kept->older;
        kept->older = block->older;
        mem_free(block);
    }
    arena->bytes = kept->size;
}

struct arena_mark arena_mark(const struct arena *arena)
{
    return (struct arena_mark){arena->blocks, arena->next, arena->left};
}

void arena_release(struct arena *arena, struct arena_mark mark)
{
    while (arena->blocks != NULL && arena->blocks != mark.blocks) {
        struct arena_block *block = arena->blocks;
        arena->blocks = block->older;
        arena->bytes -= block->size;
        mem_free(block);
    }
    arena->next = mark.next;
    arena->left = mark.left;
}

void *arena_alloc_block(struct arena *arena, size_t size)
{
    size_t capacity = arena->bytes < BLOCK_BYTES_MIN ? BLOCK_BYTES_MIN : arena->bytes;
    if (capacity > BLOCK_BYTES_MAX) capacity = BLOCK_BYTES_MAX;
    if (capacity < size) capacity = size;
    struct arena_block *block = mem_alloc(sizeof *block + capacity);
    block->older = arena->blocks;
    block->size = capacity;
    arena->blocks = block;
    arena->bytes += capacity;
    arena->next = block->data + size;
    arena->left = capacity - size;
    return block->data;
}

void *arena_zalloc(struct arena *arena, size_t size) { return memset(arena_alloc(arena, size), 0, size); }

void *arena_copy(struct arena *arena, const void *from, size_t size)
{
    void *copy = arena_alloc(arena, size);
    if (size != 0) memcpy(copy, from, size);
    return copy;
}

char *arena_strdup(struct arena *arena, const char *text) { return arena_copy(arena, text, strlen(text) + 1); }

char *arena_string(struct arena *arena, struct bytes text)
{
    char *copy = arena_alloc(arena, text.n + 1);
    if (text.n != 0) memcpy(copy, text.p, text.n);
    copy[text.n] = '\0';
    return copy;
}

char *arena_printf(struct arena *arena, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    size_t size = (size_t)vsnprintf(NULL, 0, format, arguments) + 1;
    va_end(arguments);
    char *text = arena_alloc(arena, size);
    va_start(arguments, format);
    vsnprintf(text, size, format, arguments);
    va_end(arguments);
    return text;
}

/* The capacity is not stored: it is 4, or the power of two at or above the count. */
void *arena_grow(struct arena *arena, void *items, size_t count, size_t item_size)
{
    if (count == 0 || (count >= 4 && (count & (count - 1)) == 0)) {
        void *larger = arena_alloc(arena, (count == 0 ? 4 : count * 2) * item_size);
        if (count != 0) memcpy(larger, items, count * item_size);
        items = larger;
    }
    memset((uint8_t *)items + count * item_size, 0, item_size);
    return items;
}

bool arena_check(const struct arena *arena, size_t more, struct sql_error *error)
{
    if (arena->bytes_max == 0 || (more <= arena->bytes_max && arena->bytes <= arena->bytes_max - more)) return true;
    sql_error_set(error, "53200", "out of memory");
    return sql_detail(error, "The statement needs more than its limit of %zu MiB.", arena->bytes_max >> 20);
}
