/* assignment.c - deals the partitions and splits that a query reads to its workers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A share's pieces cover all keys of its table, whatever the partitions are. The map only says where a piece is read
 * cheaply, so a stale one costs remote reads and never rows. Colocated tables have one share.
 *
 * A database is one partition up to gigabytes, so a large table is divided further, at keys from its statistics. Each query gives
 * such a piece to the same shard, which has its column segments. */
#include <stdlib.h>

#include "base/hash.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/txn/txn.h"
#include "sql/distribute/distribute_internal.h"
#include "sql/distribute/local_pieces.h"
#include "sql/plan/source_scan.h"

enum { PLACES_OF_PARTITIONS = 60 }; /* many numbers of replicas and of shards divide it */

uint32_t share_id_of(const struct scan *scan)
{
    const struct placement *placement = &scan->relation->placement;
    bool with_rows = scan->index == NULL || scan->index->primary || scan->index->local_id != 0;
    return with_rows && placement->kind != PLACED_IN_DATABASE ? placement->group_oid : SHARE_OF_DATABASE;
}

const struct share *assignment_share(const struct assignment *assignment, bool of_source, uint32_t id)
{
    for (size_t i = 0; i < assignment->share_count; i++)
        if (assignment->shares[i].of_source == of_source && assignment->shares[i].id == id)
            return &assignment->shares[i];
    return NULL;
}

/* ---- listing ---- */

struct listing {
    struct sql_txn *txn;
    struct sql_error *err;
    struct arena *arena;
    struct assignment *assignment;
    struct share *share;
    bool hashed;
    const struct placement *group; /* if the share is of a table group */
};

static void add_share(struct listing *listing, bool of_source, uint32_t id)
{
    struct assignment *assignment = listing->assignment;
    assignment->shares = arena_grow(listing->arena, assignment->shares, assignment->share_count, sizeof(struct share));
    listing->share = &assignment->shares[assignment->share_count++];
    *listing->share = (struct share){of_source, id};
}

static void add_piece(struct listing *listing, struct piece piece)
{
    struct share *share = listing->share;
    share->pieces = arena_grow(listing->arena, share->pieces, share->piece_count, sizeof piece);
    share->pieces[share->piece_count++] = piece;
}

/* The rows of one hash stay with one worker, although a split may have fallen among them. */
static void add_span(void *context, struct data_range span, uint64_t leader_node)
{
    struct listing *listing = context;
    size_t length = listing->share->piece_count == 0 ? 0 : listing->hashed ? 2 : span.lo.n;
    uint8_t *first = arena_zalloc(listing->arena, length);
    if (length != 0) memcpy(first, span.lo.p, MIN(length, span.lo.n));
    /* A group's keys have their bucket and not their hash, while a shuffle goes by the hash. */
    if (length != 0 && listing->group != NULL)
        put_be16(first, placement_first_hash(listing->group->partitions,
                                             placement_bucket_of(listing->group->partitions, get_be16(first))));
    add_piece(listing, (struct piece){bytes_of(first, length), leader_node, listing->share->id != SHARE_OF_DATABASE});
}

static void mark_needed(const struct share *share, const struct scan *scan)
{
    struct catalog_key key;
    bool reads_rows = scan->index == NULL || scan->index->primary;
    struct data_range range = catalog_range(&key, reads_rows ? scan->relation->storage_id : scan->index->storage_id);
    for (size_t i = 0; i < share->piece_count; i++)
        share->pieces[i].needed |= bytes_compare(share->pieces[i].bytes, range.hi) < 0 &&
                                   (i + 1 == share->piece_count ||
                                    bytes_compare(share->pieces[i + 1].bytes, range.lo) > 0);
}

/* The piece that has the key. */
static size_t piece_at(const struct share *share, struct bytes key)
{
    size_t i = 0;
    while (i + 1 < share->piece_count && bytes_compare(share->pieces[i + 1].bytes, key) <= 0) i++;
    return i;
}

/* Makes a piece begin at the key, and returns it. */
static struct piece *divide_at(struct listing *listing, struct bytes key)
{
    struct share *share = listing->share;
    size_t i = piece_at(share, key);
    if (bytes_equal(share->pieces[i].bytes, key)) return &share->pieces[i];
    add_piece(listing, (struct piece){0});
    memmove(&share->pieces[i + 1], &share->pieces[i], (share->piece_count - i - 1) * sizeof *share->pieces);
    share->pieces[i + 1].bytes = bytes_of(arena_copy(listing->arena, key.p, key.n), key.n);
    return &share->pieces[i + 1];
}

static int by_node_id(const void *a, const void *b)
{
    return (*(const uint64_t *)a > *(const uint64_t *)b) - (*(const uint64_t *)a < *(const uint64_t *)b);
}

/* Which of so many nodes gets the piece with this number. */
static size_t turn_of(size_t number, size_t piece_count, size_t node_count)
{
    return number * 2 * node_count / piece_count % node_count;
}

/* Gives the piece with this number a node, and a rank among that node's pieces. Rows are read at the leader. Segments are spread over
 * the replicas' nodes, one for each two pieces, and by a rule that ignores the leader: so they are found again after an
 * election, a split or a restart. Each node gets two runs of neighbouring pieces. So tables whose keys are spread alike have
 * nearly the same values on each node, whatever their sizes, and aligning them (alignment.c) needs few new segments. */
static void place_piece(struct sql_txn *txn, const struct scan *scan, size_t piece_count, size_t number,
                        struct piece *piece)
{
    struct point at;
    place_of((struct partitioner){.kind = ORDERED}, piece->bytes, &at);
    struct gate *gate = data_gate(data_of(sql_txn_data(txn)));
    const struct gate_partition *p = gate_partition_of(gate, txn->database->table, &at);
    if (p == NULL) return;
    size_t rank = number;
    piece->node_id = p->leader_node;
    if (scan_is_cached(scan) && p->replica_count != 0 &&
        !home_is_set(&gate_table(gate, txn->database->table)->is.home)) {
        uint64_t nodes[ARRAY_COUNT(p->replica_nodes)];
        memcpy(nodes, p->replica_nodes, p->replica_count * sizeof *nodes);
        qsort(nodes, p->replica_count, sizeof *nodes, by_node_id);
        size_t count = MIN(MAX(piece_count / 2, 1), p->replica_count), turn = turn_of(number, piece_count, count);
        piece->node_id = nodes[(txn->database->table + turn) % p->replica_count];
        for (size_t earlier = 0; earlier < number; earlier++) rank -= turn_of(earlier, piece_count, count) != turn;
    }
    piece->rank = piece->node_id != 0 ? (uint16_t)(1 + rank) : 0;
}

/* A table that is too small to be divided would have its segments made again wherever its leader goes. A partition counts as one
 * piece of its parent, so that many small ones are spread too. */
static void place_whole_table(struct listing *listing, const struct scan *scan, struct data_range range)
{
    struct share *share = listing->share;
    size_t at = piece_at(share, range.lo);
    if (at + 1 != share->piece_count && bytes_compare(range.hi, share->pieces[at + 1].bytes) > 0) return;
    if (partition_parent_oid(scan->relation) == 0) {
        place_piece(listing->txn, scan, 1, 0, &share->pieces[at]);
        return;
    }
    divide_at(listing, range.hi);
    place_piece(listing->txn, scan, PLACES_OF_PARTITIONS, hash_u64(scan->relation->oid) % PLACES_OF_PARTITIONS,
                divide_at(listing, range.lo));
}

static void divide_table(struct listing *listing, const struct scan *scan)
{
    struct sql_txn *txn = listing->txn;
    const struct relation *table = scan->relation;
    if (table->placement.kind != PLACED_IN_DATABASE || (scan->index != NULL && !scan->index->primary)) return;
    struct table_statistics statistics = txn->engine->callbacks->statistics(txn, table);
    struct catalog_key key;
    struct data_range range = catalog_range(&key, table->storage_id);
    if (statistics.piece_keys.n == 0 && scan_is_cached(scan)) place_whole_table(listing, scan, range);
    if (statistics.piece_keys.n == 0) return;
    divide_at(listing, range.hi);
    struct reader keys = reader_of(statistics.piece_keys);
    size_t count = 0, piece_count = 1;
    for (struct reader in = keys; reader_left(&in) != 0 && !in.failed; piece_count++) reader_lp(&in);
    for (struct bytes at = range.lo; !keys.failed; at = reader_lp(&keys), count++) {
        if (bytes_compare(at, range.lo) < 0 || bytes_compare(at, range.hi) >= 0) break;
        place_piece(txn, scan, piece_count, count, divide_at(listing, at));
    }
}

static bool list_partitions(struct listing *listing, const struct scan *scan)
{
    struct sql_txn *txn = listing->txn;
    uint32_t id = share_id_of(scan), table;
    listing->assignment->has_sources |= scan_is_cached(scan);
    if (assignment_share(listing->assignment, false, id) == NULL) {
        static const struct relation unplaced;
        if (!placement_table(txn, id != SHARE_OF_DATABASE ? scan->relation : &unplaced, &table, listing->err))
            return false;
        add_share(listing, false, id);
        listing->hashed = id != SHARE_OF_DATABASE && scan->relation->placement.kind == PLACED_BY_HASH;
        listing->group = listing->hashed && table_is_in_group(scan->relation) ? &scan->relation->placement : NULL;
        data_spans(data_of(sql_txn_data(txn)), table, (struct data_range){0}, add_span, listing);
        if (listing->share->piece_count == 0) add_span(listing, (struct data_range){0}, 0);
    }
    if (id != SHARE_OF_DATABASE) return true;
    listing->share =
        &listing->assignment->shares[assignment_share(listing->assignment, false, id) - listing->assignment->shares];
    divide_table(listing, scan);
    mark_needed(listing->share, scan);
    return true;
}

static bool list_splits(struct listing *listing, const struct plan *plan)
{
    struct split *splits;
    size_t count;
    if (!source_scan_list(listing->txn, plan->source, listing->arena, &splits, &count, listing->err)) return false;
    listing->assignment->has_sources = true;
    add_share(listing, true, (uint32_t)plan->number);
    for (size_t i = 0; i < count; i++) add_piece(listing, (struct piece){splits[i].bytes, splits[i].node_id, true});
    return true;
}

static bool list_below(struct listing *listing, const struct plan *plan)
{
    if (plan->shared && plan->kind == PLAN_SCAN && relation_is_partitioned(plan->scan->relation)) {
        for (size_t i = 0; i < plan->scan->part_count; i++)
            if (!list_partitions(listing, &plan->scan->parts[i]) || !sql_txn_poll(listing->txn, listing->err))
                return false;
        return true;
    }
    if (plan->shared)
        return plan->kind == PLAN_SCAN ? list_partitions(listing, plan->scan) : list_splits(listing, plan);
    for (size_t i = 0; i < plan->input_count; i++)
        if (!sql_check_stack(listing->err) || !list_below(listing, plan->inputs[i])) return false;
    return true;
}

bool assignment_list(struct exec_operator *gather, const struct plan *plan, struct arena *arena, struct assignment *out)
{
    return list_below(&(struct listing){exec_txn(gather), exec_error(gather), arena, out}, plan);
}

/* ---- dealing ---- */

static size_t pieces_at(const struct assignment *assignment, uint64_t node_id)
{
    size_t count = 0;
    for (size_t s = 0; s < assignment->share_count; s++) {
        const struct share *share = &assignment->shares[s];
        size_t in_share = 0;
        for (size_t i = 0; i < share->piece_count; i++) {
            const struct piece *piece = &share->pieces[i];
            in_share += piece->needed && (piece->node_id == node_id ||
                                          (share->of_source && piece->node_id == 0 && share->piece_count > 1));
        }
        count = MAX(count, in_share);
    }
    return count;
}

size_t assignment_nodes(const struct assignment *assignment, struct query_service *service, bool all_nodes,
                        struct node_offer *out)
{
    struct gate_map map;
    size_t count = 0;
    gate_map(data_gate(service->data), TABLE_DEFAULT, &map);
    for (const struct gate_node *node = map.nodes; node < map.nodes + map.node_count && count < WORKERS_MAX; node++)
        if ((node->up || node->self) && (all_nodes || pieces_at(assignment, node->node_id) != 0))
            out[count++] = (struct node_offer){node->node_id};
    return count;
}

/* Of the workers on the piece's node, or of all if it has none, the one with the fewest pieces of this share; or the one that
 * its rank names. A node's workers are neighbours. */
static uint16_t choose_worker(const struct assignment *assignment, const struct piece *piece, const size_t *loads)
{
    size_t best = 0, first = 0, count = 0;
    for (size_t w = assignment->worker_count; piece->rank != 0 && w-- > 0;) {
        if (assignment->workers[w].node_id != piece->node_id) continue;
        first = w;
        count++;
    }
    if (count != 0) return (uint16_t)(first + (piece->rank - 1u) % count);
    for (size_t w = 1; w < assignment->worker_count; w++) {
        bool near = assignment->workers[w].node_id == piece->node_id;
        bool best_near = assignment->workers[best].node_id == piece->node_id;
        if (near != best_near ? near : loads[w] < loads[best]) best = w;
    }
    return (uint16_t)best;
}

void assignment_deal(struct assignment *assignment, const struct node_offer *nodes, size_t node_count, uint64_t seed)
{
    for (const struct node_offer *node = nodes; node < nodes + node_count; node++) {
        size_t count = MIN(MAX(pieces_at(assignment, node->node_id), 1),
                           MIN(node->shard_count, WORKERS_MAX / node_count));
        for (size_t i = 0; i < count; i++)
            assignment->workers[assignment->worker_count++] = (struct worker_address){
                node->node_id, (uint16_t)((seed % node->shard_count + i) % node->shard_count)};
    }
    for (size_t s = 0; s < assignment->share_count; s++) {
        struct share *share = &assignment->shares[s];
        size_t loads[WORKERS_MAX] = {0};
        for (size_t i = 0; i < share->piece_count; i++) {
            struct piece *piece = &share->pieces[i];
            piece->worker = choose_worker(assignment, piece, loads);
            loads[piece->worker] += piece->needed;
        }
    }
}

/* The shards of other nodes play no part in how this node's pieces are assigned. */
bool local_pieces_each(struct sql_txn *txn, const struct relation *table,
                       void (*each)(void *ctx, uint16_t shard, struct data_range range), void *ctx,
                       struct sql_error *err)
{
    struct query_service *service = sql_txn_service(txn);
    struct assignment assignment = {0};
    struct node_offer nodes[WORKERS_MAX];
    struct scan scan = {table, .wanted = ARENA_ARRAY(&txn->arena, bool, table->column_count + 1),
                        .caching = CACHED_AT_ONCE};
    if (!list_partitions(&(struct listing){txn, err, &txn->arena, &assignment}, &scan)) return false;
    size_t node_count = assignment_nodes(&assignment, service, false, nodes);
    if (node_count == 0) return sql_fail(err, "57P03", "no node of table \"%s\" is known to be up", table->name);
    for (size_t i = 0; i < node_count; i++) nodes[i].shard_count = service->shard_count;
    assignment_deal(&assignment, nodes, node_count, 0);
    const struct piece *end = assignment.shares->pieces + assignment.shares->piece_count;
    for (const struct piece *piece = assignment.shares->pieces; piece < end; piece++)
        if (piece->needed && piece->node_id == service_node_id(service))
            each(ctx, assignment.workers[piece->worker].shard,
                 (struct data_range){piece->bytes, piece + 1 < end ? piece[1].bytes : (struct bytes){0}});
    return true;
}

/* ---- as bytes ---- */

void assignment_put_workers(const struct assignment *assignment, struct buf *out)
{
    buf_put_u32(out, assignment->moves);
    buf_put_varint(out, assignment->worker_count);
    for (size_t i = 0; i < assignment->worker_count; i++) {
        buf_put_varint(out, assignment->workers[i].node_id);
        buf_put_u16(out, assignment->workers[i].shard);
    }
}

void assignment_put(const struct assignment *assignment, size_t worker, struct buf *out)
{
    buf_put_u8(out, assignment->is_repeatable);
    assignment_put_workers(assignment, out);
    buf_put_varint(out, assignment->share_count);
    for (size_t s = 0; s < assignment->share_count; s++) {
        const struct share *share = &assignment->shares[s];
        buf_put_u8(out, share->of_source);
        buf_put_u32(out, share->id);
        for (size_t i = 0; i < share->piece_count; i++) {
            if (share->of_source && share->pieces[i].worker != worker) continue;
            buf_put_varint(out, share->pieces[i].worker + 1u);
            buf_put_lp(out, share->pieces[i].bytes);
        }
        buf_put_varint(out, 0);
    }
}

bool assignment_get_workers(struct reader *in, struct assignment *out)
{
    out->moves = reader_u32(in);
    uint64_t worker_count = reader_varint(in);
    if (worker_count == 0 || worker_count > WORKERS_MAX) return false;
    for (; out->worker_count < worker_count; out->worker_count++) {
        out->workers[out->worker_count].node_id = reader_varint(in);
        out->workers[out->worker_count].shard = reader_u16(in);
    }
    return !in->failed;
}

bool assignment_get(struct reader *in, struct arena *arena, struct assignment *out)
{
    struct listing listing = {.arena = arena, .assignment = out};
    out->is_repeatable = reader_u8(in) != 0;
    if (!assignment_get_workers(in, out)) return false;
    for (uint64_t left = reader_varint(in); left != 0 && !in->failed; left--) {
        bool of_source = reader_u8(in) != 0;
        add_share(&listing, of_source, reader_u32(in));
        for (uint64_t worker; (worker = reader_varint(in)) != 0;) {
            if (worker > out->worker_count) return false;
            add_piece(&listing, (struct piece){reader_lp(in), .worker = (uint16_t)(worker - 1)});
        }
    }
    return !in->failed;
}
