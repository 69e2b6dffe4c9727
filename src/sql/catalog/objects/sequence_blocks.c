/* sequence_blocks.c - blocks of a sequence's values, in the Cairn tables of the table that owns it.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   offset  size  the row at PREFIX_SEQUENCE + the sequence's storage id; signed, little-endian
 *   0       8     the origin, and
 *   8       8     the increment that the sequence had. With others the block is void
 *   16      8     the sum that it has handed out to
 *   24      8     the sum at which it ends
 *
 * The row is locked while the counter is advanced. So setval, which sets the counter and then deletes the row, leaves no block from
 * before it. */
#include "sql/catalog/objects/sequence_blocks.h"

#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"

enum { BLOCK_VALUES_MAX = 1000000, BLOCKS_MIN = 1024 /* in a sequence's range */, REFILL_BELOW_ONE_IN = 8 };

typedef const struct relation *table_pointer;

struct sums {
    int64_t next, end;
};

static const struct relation *owner_of(struct sql_txn *txn, const struct relation *sequence)
{
    return sequence->sequence.owner_oid != 0 ? schema_object(&txn->names, sequence->sequence.owner_oid) : NULL;
}

static bool describe(struct sql_txn *txn, const struct relation *sequence, const struct relation *holder,
                     struct sequence_block *out, struct sql_error *err)
{
    const struct sequence *is = &sequence->sequence;
    uint64_t step = is->increment > 0 ? (uint64_t)is->increment : 0 - (uint64_t)is->increment;
    uint64_t values = MIN(((uint64_t)is->max - (uint64_t)is->min) / step / BLOCKS_MIN, BLOCK_VALUES_MAX);
    *out = (struct sequence_block){0,          txn->database->table, sequence->storage_id,
                                   is->origin, is->increment,        (int64_t)values * is->increment};
    return holder == NULL || table_is_global(holder) || is->cycle || values == 0 ||
           placement_table(txn, holder, &out->table, err);
}

bool sequence_block_find(struct sql_txn *txn, const struct relation *sequence, struct sequence_block *out,
                         struct sql_error *err)
{
    const struct relation *owner = owner_of(txn, sequence),
                          *holder = owner != NULL ? regional_nearest(txn, owner) : NULL;
    if (!describe(txn, sequence, holder, out, err)) return false;
    return out->table == 0 || placement_guard(txn, holder, err);
}

static enum status read_sums(struct data_session *data, const struct sequence_block *block, enum data_lock lock,
                             struct sums *out, struct error *err)
{
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_SEQUENCE, block->storage_id);
    struct data_value stored;
    enum status st = data_get(data, block->table, &key, 1, lock, DATA_LATEST, &stored, err);
    *out = (struct sums){0};
    if (st != ST_OK || stored.value.n != 32 || (int64_t)get_u64(stored.value.p) != block->origin ||
        (int64_t)get_u64(stored.value.p + 8) != block->increment)
        return st;
    *out = (struct sums){(int64_t)get_u64(stored.value.p + 16), (int64_t)get_u64(stored.value.p + 24)};
    return ST_OK;
}

static enum status write_sums(struct data_session *data, const struct sequence_block *block, struct sums sums,
                              struct error *err)
{
    const int64_t fields[] = {block->origin, block->increment, sums.next, sums.end};
    struct catalog_key key;
    uint8_t value[sizeof fields];
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) put_u64(value + 8 * i, (uint64_t)fields[i]);
    return data_put(data, block->table, catalog_key(&key, PREFIX_SEQUENCE, block->storage_id),
                    bytes_of(value, sizeof value), err);
}

static bool has_room(struct sums sums, int64_t delta)
{
    return delta > 0 ? sums.end - sums.next >= delta : sums.end - sums.next <= delta;
}

struct taking {
    const struct sequence_block *block;
    int64_t wanted; /* that the block must have */
    int64_t delta, sum;
};

static enum status take(struct data_session *data, void *ctx, struct error *err)
{
    struct taking *taking = ctx;
    const struct sequence_block *block = taking->block;
    struct sums sums;
    enum status st = read_sums(data, block, DATA_UPDATE, &sums, err);
    if (st == ST_OK && !has_room(sums, taking->wanted)) {
        struct catalog_key space;
        struct bytes counter = catalog_key(&space, PREFIX_SEQUENCE, block->storage_id);
        int64_t size = block->size > 0 ? MAX(block->size, taking->delta) : MIN(block->size, taking->delta), end = 0;
        st = data_sequence(data, block->counter_table, counter, size, &end, err);
        if (st == ST_INVALID && taking->delta != 0) /* the counter is near its largest value */
            st = data_sequence(data, block->counter_table, counter, size = taking->delta, &end, err);
        sums = (struct sums){end - size == sums.end ? sums.next : end - size, end};
    }
    if (st != ST_OK) return st;
    taking->sum = sums.next += taking->delta;
    return write_sums(data, block, sums, err);
}

enum status sequence_block_take(struct data_session *data, const struct sequence_block *block, int64_t delta,
                                int64_t *out_sum, struct error *err)
{
    struct taking taking = {block, delta, delta};
    enum status st = txn_run(data, TXN_READ_COMMITTED, take, &taking, err);
    if (st == ST_OK) *out_sum = taking.sum;
    return st;
}

void sequence_block_give_back(struct data_session *data, const struct sequence_block *block, int64_t next_sum,
                              int64_t end_sum)
{
    struct error ignored; /* a failure only leaves a gap */
    struct sums sums;
    txn_begin(data, (struct txn_options){0});
    if (read_sums(data, block, DATA_UPDATE, &sums, &ignored) == ST_OK && sums.next == end_sum &&
        write_sums(data, block, (struct sums){next_sum, sums.end}, &ignored) == ST_OK)
        txn_commit(data, &ignored);
    txn_abort(data);
}

bool sequence_blocks_discard(struct sql_txn *txn, const struct relation *sequence, struct sql_error *err)
{
    struct buf holders = {0};
    struct catalog_key key;
    bool ok = true;
    if (owner_of(txn, sequence) != NULL) regional_tables_below(&txn->names, owner_of(txn, sequence), &holders);
    for (size_t i = 0; ok && i < BUF_COUNT(holders, table_pointer); i++) {
        struct sequence_block block;
        ok = describe(txn, sequence, BUF_ITEMS(holders, table_pointer)[i], &block, err) &&
             (block.table == 0 ||
              sql_txn_ok(txn,
                         data_delete(txn->side, block.table, catalog_key(&key, PREFIX_SEQUENCE, block.storage_id),
                                     &txn->data_error),
                         err));
    }
    buf_deinit(&holders);
    return ok;
}

static void refill_blocks_of(struct sql_txn *txn, const struct relation *owner, const struct relation *holder)
{
    const struct relation *sequence;
    for (uint32_t after = 0;
         (sequence = schema_next_linked(&txn->names, link_of_id(LINK_OWNER, owner->oid), &after)) != NULL;) {
        struct sql_error ignored; /* the next pass tries again */
        struct sequence_block block;
        struct sums sums;
        if (sequence->kind != OBJECT_SEQUENCE || sequence->sequence.owner_oid != owner->oid ||
            !describe(txn, sequence, holder, &block, &ignored) || block.table == 0)
            continue;
        struct taking taking = {&block, block.size / REFILL_BELOW_ONE_IN};
        if (read_sums(txn->side, &block, DATA_NO_LOCK, &sums, &txn->data_error) == ST_OK &&
            !has_room(sums, taking.wanted))
            (void)!txn_run(txn->side, TXN_READ_COMMITTED, take, &taking, &txn->data_error);
    }
}

void sequence_blocks_refill(struct sql_txn *txn)
{
    const struct relation *table;
    for (uint32_t after = 0; (table = schema_next_linked(&txn->names, link_of_id(LINK_PLACED, 0), &after)) != NULL;) {
        const struct relation *parent = regional_parent(&txn->names, table), *owner = parent != NULL ? parent : table;
        if (table_is_here(txn, table) && regional_nearest(txn, owner) == table) refill_blocks_of(txn, owner, table);
    }
}
