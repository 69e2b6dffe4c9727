/* write_sample.c - see write_sample.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/placement/write_sample.h"

#include "base/cluster_version.h"
#include "base/mem.h"
#include "router/gate/gate.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/placement/group_advice.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/txn/usage.h"

enum { ONE_IN = 32, ROWS_MAX = 400, KEYLESS_COLUMNS_MAX = 8 };

void write_sample_deinit(struct write_sample *sample)
{
    for (size_t i = 0; sample->transactions != NULL && i < SAMPLED_TRANSACTIONS; i++)
        buf_deinit(&sample->transactions[i]);
    mem_free(sample->transactions);
}

void write_sample_put(const struct write_sample *sample, struct buf *out)
{
    for (size_t i = 0; i < MIN(sample->kept, (uint64_t)SAMPLED_TRANSACTIONS); i++)
        buf_put_lp(out, buf_view(&sample->transactions[i]));
}

static bool may_join_a_group(const struct relation *table)
{
    return table->partitioning == NULL && !table_has_home(table) && !table->followed && table->view_sql == NULL;
}

static bool may_name_a_customer(const struct column *column)
{
    return type_is_integer(column->type) || column->type == TYPE_UUID ||
           ((column->type == TYPE_TEXT || column->type == TYPE_VARCHAR) && column->collation == 0);
}

/* Only the first column of a primary key counts, as a scan of the key's other columns would read every partition. */
static void note_columns(const struct relation *table, const struct value *values, struct buf *writes)
{
    const struct index *primary = relation_primary(table);
    unsigned noted = 0;
    for (size_t c = 0; may_join_a_group(table) && c < table->column_count && noted < KEYLESS_COLUMNS_MAX; c++) {
        const struct column *column = &table->columns[c];
        if ((primary != NULL && primary->keys[0].column != (int)c) || !may_name_a_customer(column)) continue;
        uint32_t hash = (uint32_t)(value_hash(column->type, values[c], 0) >> 32);
        sampled_write_add(writes, (struct sampled_write){table->oid, (uint16_t)column->number, hash});
        noted++;
    }
    if (noted == 0) sampled_write_add(writes, (struct sampled_write){table->oid});
}

static bool samples(struct sql_txn *txn, struct write_sampling *sampling, const struct relation *table)
{
    if (sampling->state == SAMPLING_UNDECIDED) {
        struct write_sample *sample = usage_write_sample(txn);
        /* By a hash, so that a client which repeats a few transactions in turn has them all sampled. */
        bool is_due = value_hash(TYPE_INT8, value_int((int64_t)sample->seen++), 0) % ONE_IN == 0;
        sampling->state = is_due || sample->kept < SAMPLED_TRANSACTIONS ? SAMPLING_ON : SAMPLING_OFF;
    }
    return sampling->state == SAMPLING_ON && !table->temporary;
}

static void check_bounds(struct write_sampling *sampling)
{
    if (sampling->rows > ROWS_MAX || sampling->writes.n > (size_t)SAMPLED_WRITES_MAX * SAMPLED_WRITE_BYTES)
        sampling->state = SAMPLING_OFF;
}

void write_sampling_note_row(struct sql_txn *txn, struct write_sampling *sampling, const struct relation *table,
                             const struct value *values)
{
    if (!samples(txn, sampling, table)) return;
    note_columns(table, values, &sampling->writes);
    sampling->rows++;
    check_bounds(sampling);
}

static void note_use(struct sql_txn *txn, struct write_sampling *sampling, const struct relation *table, uint16_t use)
{
    if (!gate_has_feature(data_gate(data_of(txn->data)), FEATURE_PROMISED_LOCKS)) return;
    sampled_write_add(&sampling->writes, (struct sampled_write){table->oid, use});
    check_bounds(sampling);
}

void write_sampling_note_index(struct sql_txn *txn, struct write_sampling *sampling, const struct relation *table,
                               const struct index *index)
{
    if (!samples(txn, sampling, table)) return;
    uint16_t key = group_key_that_localizes(table, index);
    bool was_made_local = index->local_id != 0 &&
                          !(table_is_in_group(table) && key == (uint16_t)table->placement.key_numbers[0]);
    if (!was_made_local) note_use(txn, sampling, table, SAMPLED_INDEX + key);
}

void write_sampling_note_validated_read(struct sql_txn *txn, struct write_sampling *sampling,
                                        const struct relation *table)
{
    if (samples(txn, sampling, table)) note_use(txn, sampling, table, SAMPLED_READ);
}

void write_sampling_end(struct sql_txn *txn, struct write_sampling *sampling, bool committed)
{
    if (committed && sampling->state == SAMPLING_ON && sampling->rows != 0) {
        struct write_sample *sample = usage_write_sample(txn);
        if (sample->transactions == NULL) sample->transactions = mem_zalloc(SAMPLED_TRANSACTIONS * sizeof(struct buf));
        struct buf *slot = &sample->transactions[sample->kept++ % SAMPLED_TRANSACTIONS];
        buf_clear(slot);
        buf_put_bytes(slot, buf_view(&sampling->writes));
    }
    buf_deinit(&sampling->writes);
    *sampling = (struct write_sampling){0};
}
