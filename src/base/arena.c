/* arena.c - memory that is freed all at once.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/arena.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/status.h"

enum { BLOCK_BYTES_MIN = 2048, BLOCK_BYTES_KEPT = 32 << 10, BLOCK_BYTES_MAX = 1 << 20 };

struct arena_block {
    struct arena_block *older;
    size_t size;                  /* of data */
    struct arena_budget *budget;  /* that was charged for it, or NULL */
    void (*release)(void *thing); /* if not NULL, data holds only the pointer that it gets */
    _Alignas(16) uint8_t data[];
};

static void push_block(struct arena *arena, struct arena_block *block)
{
    block->older = arena->blocks;
    block->budget = block->size >= BLOCK_BYTES_MAX ? arena->budget : NULL;
    arena_budget_add(block->budget, block->size);
    arena->blocks = block;
    arena->bytes += block->size;
}

static void free_block(struct arena_block *block)
{
    if (block->release != NULL) block->release(*(void **)block->data);
    arena_budget_add(block->budget, -block->size);
    ASAN_UNPOISON_MEMORY_REGION(block->data, block->size); /* base/mem.c may keep the memory for reuse */
    mem_free(block);
}

void arena_init(struct arena *arena, size_t bytes_max) { *arena = (struct arena){.bytes_max = bytes_max}; }

void arena_deinit(struct arena *arena) { arena_release(arena, (struct arena_mark){0}); }

void arena_reset(struct arena *arena)
{
    struct arena_block *kept = arena->blocks;
    while (kept != NULL && (kept->size > BLOCK_BYTES_KEPT || kept->release != NULL)) kept = kept->older;
    if (kept == NULL) {
        arena_deinit(arena);
        return;
    }
    arena_release(arena, (struct arena_mark){kept, kept->data, kept->size});
    while (kept->older != NULL) {
        struct arena_block *block = kept->older;
        kept->older = block->older;
        free_block(block);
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
        free_block(block);
    }
    arena->next = mark.next;
    arena->left = mark.left;
    ASAN_POISON_MEMORY_REGION(arena->next, arena->left);
}

void arena_on_release(struct arena *arena, void (*release)(void *thing), void *thing)
{
    struct arena_block *block = mem_alloc(sizeof *block + sizeof thing);
    block->size = sizeof thing;
    block->release = release;
    memcpy(block->data, &thing, sizeof thing);
    push_block(arena, block);
    arena->next = NULL; /* the newest block counts as full */
    arena->left = 0;
}

void arena_adopt(struct arena *arena, struct arena *from)
{
    ASSERT(from->budget == NULL);
    if (from->blocks == NULL) return;
    for (struct arena_block *block = from->blocks, *older; block != NULL; block = older) {
        older = block->older;
        push_block(arena, block);
    }
    arena->next = NULL; /* the newest block counts as full */
    arena->left = 0;
    arena_init(from, from->bytes_max);
}

void *arena_alloc_block(struct arena *arena, size_t size)
{
    size_t capacity = BLOCK_BYTES_MIN;
    while (capacity < BLOCK_BYTES_MAX && capacity + capacity / 2 < arena->bytes) capacity *= 2;
    /* With its header a small block is a power of two. The allocator would round a few bytes more up by a quarter. */
    if (capacity < BLOCK_BYTES_MAX) capacity -= sizeof(struct arena_block);
    if (capacity < size) capacity = size;
    struct arena_block *block = mem_alloc(sizeof *block + capacity);
    block->size = capacity;
    block->release = NULL;
    push_block(arena, block);
    arena->next = block->data + size;
    arena->left = capacity - size;
    ASAN_POISON_MEMORY_REGION(arena->next, arena->left);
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

enum arena_room arena_room(const struct arena *arena, size_t more)
{
    if (arena->bytes_max == 0) return ARENA_HAS_ROOM;
    if (more > arena->bytes_max || arena->bytes > arena->bytes_max - more) return ARENA_OVER_LIMIT;
    const struct arena_budget *budget = arena->budget;
    if (budget == NULL || arena->bytes + more < (size_t)2 * BLOCK_BYTES_MAX) return ARENA_HAS_ROOM;
    return arena_budget_exceeded(budget, more) == NULL ? ARENA_HAS_ROOM : ARENA_OVER_BUDGET;
}

void arena_budget_add(struct arena_budget *budget, size_t bytes)
{
    for (; budget != NULL; budget = budget->parent)
        atomic_fetch_add_explicit(&budget->bytes, bytes, memory_order_relaxed);
}

const struct arena_budget *arena_budget_exceeded(const struct arena_budget *budget, size_t more)
{
    while (budget != NULL && budget->bytes + more <= budget->bytes_max) budget = budget->parent;
    return budget;
}
