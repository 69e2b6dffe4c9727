/* alignment.c - divides tables at the same values of their leading keys, so that equal values meet on one worker.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The planner leaves out an exchange where an operator's keys include the first column of a primary key (struct plan, `aligned`).
 * Its result is then right only if one worker reads all rows with a value, in all the tables that the operator names. Tables that
 * are named together, also by way of others, form a class. The pieces of its largest table decide for all.
 *
 * This runs after the pieces have been assigned, and depends on nothing but their workers. So it holds whatever the partitions, the
 * statistics and the nodes are by then. */
#include "base/mutation.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/placement/leading_key.h"
#include "sql/catalog/txn/txn.h"
#include "sql/distribute/distribute_internal.h"

struct member {
    const struct relation *table;
    double rows;
    size_t largest; /* the member of its class that has the most rows */
};

struct classes {
    struct sql_txn *txn;
    struct arena *arena;
    struct member *members;
    size_t count;
};

/* Returns the largest member of the table's class. */
static size_t class_of(struct classes *classes, const struct relation *table)
{
    for (size_t i = 0; i < classes->count; i++)
        if (classes->members[i].table->storage_id == table->storage_id) return classes->members[i].largest;
    classes->members = arena_grow(classes->arena, classes->members, classes->count, sizeof *classes->members);
    double rows = classes->txn->engine->callbacks->statistics(classes->txn, table).rows;
    classes->members[classes->count] = (struct member){table, rows, classes->count};
    return classes->count++;
}

static void unite(struct classes *classes, size_t a, size_t b)
{
    size_t largest = classes->members[a].rows >= classes->members[b].rows ? a : b;
    for (struct member *member = classes->members; member < classes->members + classes->count; member++)
        if (member->largest == a || member->largest == b) member->largest = largest;
}

static bool find_classes(struct classes *classes, const struct plan *plan, struct sql_error *err)
{
    if (plan->aligned[0] != NULL) {
        size_t first = class_of(classes, plan->aligned[0]);
        if (plan->aligned[1] != NULL && !MUTATION("joined_tables_divided_apart"))
            unite(classes, first, class_of(classes, plan->aligned[1]));
    }
    for (size_t i = 0; i < plan->input_count; i++)
        if (!sql_check_stack(err) || !find_classes(classes, plan->inputs[i], err)) return false;
    return true;
}

/* The table's pieces, which begin between two values. Their keys lack the storage id, so the first one's is empty. */
static struct share pieces_by_value(const struct share *share, const struct relation *table, struct arena *arena)
{
    struct catalog_key key;
    struct data_range range = catalog_range(&key, table->storage_id);
    struct share own = {.pieces = ARENA_ARRAY(arena, struct piece, share->piece_count), .piece_count = 1};
    for (size_t i = 0; i < share->piece_count && bytes_compare(share->pieces[i].bytes, range.hi) < 0; i++) {
        const struct piece *piece = &share->pieces[i];
        struct piece *last = &own.pieces[own.piece_count - 1];
        struct bytes value = {0};
        if (bytes_compare(piece->bytes, range.lo) > 0) {
            struct bytes boundary = leading_key_boundary(table, piece->bytes);
            value = bytes_of(boundary.p + STORAGE_ID_BYTES, boundary.n - STORAGE_ID_BYTES);
        }
        ASSERT(bytes_compare(last->bytes, value) <= 0);
        if (bytes_equal(last->bytes, value)) last->worker = piece->worker;
        else if (last->worker != piece->worker)
            own.pieces[own.piece_count++] = (struct piece){value, .worker = piece->worker};
    }
    return own;
}

/* Replaces the pieces of the table's range. All other keys keep their workers. */
static void divide_as(struct share *share, const struct relation *table, const struct share *by_value,
                      struct arena *arena)
{
    struct catalog_key key;
    struct data_range range = catalog_range(&key, table->storage_id);
    struct piece *pieces = ARENA_ARRAY(arena, struct piece, share->piece_count + by_value->piece_count + 1);
    size_t count = 0, old = 0;
    while (old < share->piece_count && bytes_compare(share->pieces[old].bytes, range.lo) < 0)
        pieces[count++] = share->pieces[old++];
    ASSERT(old != 0); /* the first piece begins below all keys */
    for (const struct piece *piece = by_value->pieces; piece < by_value->pieces + by_value->piece_count; piece++) {
        uint8_t *first = arena_alloc(arena, range.lo.n + piece->bytes.n);
        memcpy(first, range.lo.p, range.lo.n);
        if (piece->bytes.n != 0) memcpy(first + range.lo.n, piece->bytes.p, piece->bytes.n);
        pieces[count++] = (struct piece){bytes_of(first, range.lo.n + piece->bytes.n), .worker = piece->worker};
    }
    while (old < share->piece_count && bytes_compare(share->pieces[old].bytes, range.hi) <= 0) old++;
    struct bytes end = bytes_of(arena_copy(arena, range.hi.p, range.hi.n), range.hi.n);
    pieces[count++] = (struct piece){end, .worker = share->pieces[old - 1].worker};
    while (old < share->piece_count) pieces[count++] = share->pieces[old++];
    share->pieces = pieces;
    share->piece_count = count;
}

bool assignment_align(struct exec_operator *gather, struct arena *arena, struct assignment *assignment)
{
    struct classes classes = {exec_txn(gather), arena};
    if (!find_classes(&classes, gather->plan, exec_error(gather))) return false;
    if (classes.count == 0) return true;
    const struct share *found = assignment_share(assignment, false, SHARE_OF_DATABASE);
    ASSERT(found != NULL);
    struct share *share = &assignment->shares[found - assignment->shares];
    for (size_t largest = 0; largest < classes.count; largest++) {
        if (classes.members[largest].largest != largest) continue;
        struct share by_value = pieces_by_value(share, classes.members[largest].table, arena);
        for (size_t i = 0; i < classes.count; i++)
            if (classes.members[i].largest == largest) divide_as(share, classes.members[i].table, &by_value, arena);
    }
    return true;
}
