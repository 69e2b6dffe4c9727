/* arena.h - memory that is freed all at once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   holds the trees and values of one statement, batch or row.
 * Ownership: the caller owns struct arena; zero-initialised is empty and has no limit.
 * Threading: one thread at a time.
 * Errors:    allocation never fails. The limit is enforced by arena_room, which a caller asks before an allocation
 *            whose size the user chooses, and once in each loop that can allocate without end.
 * Checks:    under AddressSanitizer, the part of a block that is not allocated is poisoned. A pointer that outlives
 *            arena_reset or arena_release is then reported, although its block is kept. */
#ifndef CAIRN_BASE_ARENA_H
#define CAIRN_BASE_ARENA_H

#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/sanitizer.h"

#ifdef WITH_ASAN
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(memory, size)   ((void)(memory), (void)(size))
#define ASAN_UNPOISON_MEMORY_REGION(memory, size) ((void)(memory), (void)(size))
#endif

struct arena_block;

/* The memory that many arenas may hold together, on any threads. Only blocks of a megabyte or more are counted, so a
 * small statement never touches the counter and is never refused. */
struct arena_budget {
    _Atomic size_t bytes_max, bytes;
    struct arena_budget *parent; /* counts the same bytes too; may be NULL */
};
void arena_budget_add(struct arena_budget *budget, size_t bytes); /* a negated size gives memory back. NULL is fine */
/* This budget or its parent, if it has no room for so many more bytes; otherwise NULL. */
const struct arena_budget *arena_budget_exceeded(const struct arena_budget *budget, size_t more);

struct arena {
    struct arena_block *blocks; /* newest first */
    uint8_t *next;              /* the free part of the newest block */
    size_t left;
    size_t bytes;                /* taken from the heap */
    size_t bytes_max;            /* 0: no limit, and the budget is not checked either */
    struct arena_budget *budget; /* charged for the blocks that are taken from now on; may be NULL */
};

/* A point to which an arena can return. */
struct arena_mark {
    struct arena_block *blocks;
    uint8_t *next;
    size_t left;
};

void arena_init(struct arena *arena, size_t bytes_max);
void arena_deinit(struct arena *arena); /* the arena is empty and usable afterwards */
void arena_reset(struct arena *arena);  /* frees everything, but keeps one small block for reuse */
struct arena_mark arena_mark(const struct arena *arena);
void arena_release(struct arena *arena, struct arena_mark mark); /* frees what was allocated after the mark */

/* Calls `release` when the arena frees what is allocated now. It is for things outside the arena, and must not read the arena. */
void arena_on_release(struct arena *arena, void (*release)(void *thing), void *thing);

void arena_adopt(struct arena *arena, struct arena *from); /* takes over all that `from` holds, and leaves it empty */

void *arena_alloc_block(struct arena *arena, size_t size); /* arena_alloc, where the newest block is full */

/* Uninitialised, aligned to 16 bytes, never NULL. */
static inline void *arena_alloc(struct arena *arena, size_t size)
{
    size = (size + 15) & ~(size_t)15;
    if (size >= arena->left) return arena_alloc_block(arena, size);
    void *memory = arena->next;
    arena->next += size;
    arena->left -= size;
    ASAN_UNPOISON_MEMORY_REGION(memory, size);
    return memory;
}

void *arena_zalloc(struct arena *arena, size_t size);
void *arena_copy(struct arena *arena, const void *from, size_t size);
char *arena_strdup(struct arena *arena, const char *text);
char *arena_string(struct arena *arena, struct bytes text); /* adds the terminating zero */
char *arena_printf(struct arena *arena, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Makes room for item number `count` in an array that only this function has allocated (NULL while count is 0), and
 * returns the array, which may have moved. The new item is zeroed: `a = arena_grow(arena, a, n, sizeof *a); a[n++] = x;` */
void *arena_grow(struct arena *arena, void *items, size_t count, size_t item_size);

#define ARENA_NEW(arena, type)          ((type *)arena_zalloc(arena, sizeof(type)))
#define ARENA_ARRAY(arena, type, count) ((type *)arena_zalloc(arena, sizeof(type) * (size_t)(count)))

enum arena_room { ARENA_HAS_ROOM, ARENA_OVER_LIMIT, ARENA_OVER_BUDGET };

/* Whether the arena, with `more` bytes added, is within its limit and its budget. */
enum arena_room arena_room(const struct arena *arena, size_t more);

#endif
