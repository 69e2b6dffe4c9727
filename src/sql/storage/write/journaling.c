/* journaling.c - what SQL puts into a transaction's journal.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/write/journaling.h"

#include "base/hash.h"
#include "data/changes/journal.h"
#include "router/gate/gate.h"
#include "sql/catalog/object.h"
#include "sql/catalog/replication/publication.h"
#include "sql/storage/write/writer_internal.h"

/* ---- rows ---- */

uint64_t table_layout(const struct relation *table)
{
    uint64_t layout = 0;
    for (const struct column *column = table->columns; column < table->columns + table->column_count; column++)
        layout = hash_u64(layout ^ ((uint64_t)column->number << 32 | column->type));
    return layout;
}

bool index_is_of_exclusion(const struct relation *table, const struct index *index)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].kind == CONSTRAINT_EXCLUSION && table->constraints[i].index_oid == index->oid)
            return true;
    return false;
}

static bool uses_column(const struct row_expression *expression, size_t column)
{
    return expression != NULL && row_expression_describe(expression)->used_columns[column];
}

bool index_inputs_differ(const struct relation *table, const struct table_expressions *expressions,
                         const struct index *index, const struct value *before, const struct value *after)
{
    const struct index_expressions *bound = &expressions->indexes[index - table->indexes];
    struct buf old = {0}, new = {0};
    for (size_t column = 0; column < table->column_count; column++) {
        bool is_input = uses_column(bound->predicate, column);
        for (size_t i = 0; i < index->key_count; i++)
            is_input |= index->keys[i].column == (int)column || uses_column(bound->keys[i], column);
        if (!is_input) continue;
        value_encode(table->columns[column].type, before[column], &old);
        value_encode(table->columns[column].type, after[column], &new);
    }
    bool differ = !bytes_equal(buf_view(&old), buf_view(&new));
    buf_deinit(&old);
    buf_deinit(&new);
    return differ;
}

/* An exclusion constraint has no key that would tell whether an earlier row of the statement has taken this one's place. */
static bool may_have_lost_its_place(const struct table_writer *writer, const struct row_change *change)
{
    const struct relation *table = writer->table;
    if (change->old == NULL || writer->first_added_at == 0) return false;
    for (const struct index *index = table->indexes; index < table->indexes + table->index_count; index++)
        if (index_is_of_exclusion(table, index) &&
            (change->values == NULL ||
             index_inputs_differ(table, writer->expressions, index, change->old->values, change->values)))
            return true;
    return false;
}

static bool add_row_entry(struct table_writer *writer, struct journal_entry entry, unsigned flags,
                          struct sql_error *err)
{
    struct sql_txn *txn = writer->txn;
    const struct relation *table = writer->table;
    /* Streams do not yet read the partitions that a table may have got in this transaction. */
    const struct placed_storage *placed = table->version != DATA_OWN_VERSION
                                              ? placed_storage_of(&txn->runtime, entry.key)
                                              : NULL;
    uint8_t detail[18] = {JOURNALED_ROW, (uint8_t)flags};
    put_be32(detail + 2, table->oid);
    put_be32(detail + 6, table->storage_id);
    put_be64(detail + 10, table_layout(table));
    entry.detail = bytes_of(detail, sizeof detail);
    entry.table = placed != NULL ? placed->table : txn->database->table;
    if (placed != NULL && placed->rotated) entry.key = placed_key_to_stored(&writer->scratch.arena, entry.key);
    entry.is_plain = flags == 0;
    return sql_txn_ok(txn, journal_add(txn->data, txn->database->table, &entry, &txn->data_error), err);
}

void journaling_mark_expiry(struct table_writer *writer) { writer->marks_expiry = true; }

bool journaling_note_row(struct table_writer *writer, const struct row_change *change, uint64_t taken_at,
                         struct sql_error *err)
{
    struct sql_txn *txn = writer->txn;
    const struct table_row *old = change->old;
    if (writer->only_copies || !journal_is_kept(txn->data, txn->database->table) ||
        !table_is_publishable(writer->table))
        return true;
    struct journal_entry entry = {.key = old != NULL ? old->key : buf_view(&writer->row_key)};
    unsigned flags = writer->marks_expiry && change->values == NULL ? ROW_HAS_EXPIRED : 0;
    if (old != NULL) {
        buf_clear(&writer->scratch.key);
        row_encode(writer->table, old->values, &writer->scratch.key);
        entry.before = buf_view(&writer->scratch.key);
    }
    if (may_have_lost_its_place(writer, change)) taken_at = MIN(taken_at, writer->first_added_at);
    if (taken_at != NOT_TAKEN) {
        struct journal_entry leaving = {.key = entry.key, .before = entry.before, .position = taken_at};
        if (!add_row_entry(writer, leaving, ROW_MAKES_WAY, err)) return false;
        flags |= ROW_HAS_MADE_WAY;
    }
    if (change->values != NULL) {
        entry.after = buf_view(&writer->row);
        if (!bytes_equal(entry.key, buf_view(&writer->row_key))) flags |= ROW_GETS_OTHER_KEY;
        if (writer->first_added_at == 0) writer->first_added_at = journal_position(txn->data);
    }
    return add_row_entry(writer, entry, flags, err);
}

/* ---- entries that are stored beside the database's catalog ---- */

bool journaling_note_truncation(struct sql_txn *txn, const uint32_t *oids, size_t count, unsigned options,
                                struct sql_error *err)
{
    uint32_t scope = txn->database->table;
    struct catalog_key key;
    struct buf detail = {0};
    if (!journal_is_kept(txn->data, scope)) return true;
    buf_put_u8(&detail, JOURNALED_TRUNCATION);
    buf_put_u8(&detail, (uint8_t)options);
    for (size_t i = 0; i < count; i++) buf_put_be32(&detail, oids[i]);
    struct journal_entry entry = {scope, catalog_key(&key, PREFIX_VERSION, 0), .detail = buf_view(&detail)};
    enum status st = journal_add(txn->data, scope, &entry, &txn->data_error);
    buf_deinit(&detail);
    return sql_txn_ok(txn, st, err);
}

bool journaling_note_drop(struct sql_txn *txn, const struct relation *object, struct sql_error *err)
{
    enum { FIRST_POSITION = 1 };
    uint32_t scope = txn->database->table;
    struct catalog_key key;
    struct buf detail = {0};
    if (object->version != DATA_OWN_VERSION || !table_is_publishable(object) || !journal_is_kept(txn->data, scope) ||
        !gate_has_feature(data_gate(data_of(txn->data)), FEATURE_JOURNALED_DROPS))
        return true;
    buf_put_u8(&detail, JOURNALED_DROPPED);
    object_encode(object, &detail);
    struct journal_entry entry = {scope, catalog_key(&key, PREFIX_VERSION, 0), .detail = buf_view(&detail),
                                  .position = FIRST_POSITION};
    enum status st = journal_add(txn->data, scope, &entry, &txn->data_error);
    buf_deinit(&detail);
    return sql_txn_ok(txn, st, err);
}

struct emission {
    uint32_t scope;
    struct buf detail;
};

static enum status add_message(struct data_session *s, void *ctx, struct error *err)
{
    const struct emission *emission = ctx;
    struct catalog_key key;
    return journal_add_message(s, emission->scope, catalog_key(&key, PREFIX_VERSION, 0), buf_view(&emission->detail),
                               err);
}

bool journaling_emit(struct sql_txn *txn, const struct logical_message *message, hlc_t *out_time, struct sql_error *err)
{
    struct emission emission = {txn->database->table};
    enum status st;
    if (message->prefix.n + message->content.n > LOGICAL_MESSAGE_BYTES_MAX)
        return sql_fail(err, "54000", "a logical message is larger than %d MiB", LOGICAL_MESSAGE_BYTES_MAX >> 20);
    if (!txn_active(txn->data)) return sql_unsupported(err, "a logical message outside a statement");
    buf_put_u8(&emission.detail, JOURNALED_MESSAGE);
    buf_put_u8(&emission.detail, message->transactional);
    buf_put_lp(&emission.detail, message->prefix);
    buf_put_bytes(&emission.detail, message->content);
    if (message->transactional) {
        st = add_message(txn->data, &emission, &txn->data_error);
    } else {
        txn->run->irrevocable = true;
        data_see(txn->side, data_token(txn->data));
        st = txn_run(txn->side, TXN_READ_COMMITTED, add_message, &emission, &txn->data_error);
        *out_time = versions_committed_at(txn->side);
        data_see(txn->data, *out_time);
    }
    buf_deinit(&emission.detail);
    return sql_txn_ok(txn, st, err);
}
