/* get.c - reads and locks stored keys, in whichever Cairn table has them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/fields.h"
#include "sql/catalog/placement/placement.h"
#include "sql/storage/scan/scan_internal.h"

/* Invariant 2: see pending.c. */
unsigned storage_read_flags(const struct sql_runtime *runtime, unsigned flags)
{
    return runtime_storage(runtime)->marked ? flags | DATA_BEFORE_MARK : flags;
}

static bool get_stored(struct sql_runtime *runtime, struct data_session *data, const struct bytes *keys, size_t count,
                       enum data_lock lock, unsigned flags, struct data_choice *choice, struct bytes fields,
                       struct data_value *out, struct sql_error *err)
{
    const struct placed_storage *placed = count > 0 ? placed_storage_of(runtime, keys[0]) : NULL;
    struct arena arena = {0};
    struct bytes *stored = placed != NULL && placed->rotated ? arena_alloc(&arena, count * sizeof *stored) : NULL;
    for (size_t i = 0; stored != NULL && i < count; i++) stored[i] = placed_key_to_stored(&arena, keys[i]);
    uint32_t table = placed != NULL ? placed->table : runtime_database_table(runtime);
    if (stored != NULL) keys = stored;
    enum status st;
    if (choice != NULL)
        st = data_get_first_free(data, table, keys, count, lock, flags, choice, out, runtime->data_error);
    else st = data_get_fields(data, table, keys, count, lock, fields, flags, out, runtime->data_error);
    arena_deinit(&arena);
    return runtime_ok(runtime, st, err);
}

bool storage_get_through(struct sql_txn *txn, struct data_session *data, const struct bytes *keys, size_t count,
                         enum data_lock lock, unsigned flags, struct data_value *out, struct sql_error *err)
{
    return get_stored(&txn->runtime, data, keys, count, lock, flags, NULL, ALL_FIELDS, out, err);
}

bool storage_get_first_free(struct sql_txn *txn, const struct bytes *keys, size_t count, enum data_lock lock,
                            unsigned flags, struct data_choice *choice, struct data_value *out, struct sql_error *err)
{
    return get_stored(&txn->runtime, txn->data, keys, count, lock, storage_read_flags(&txn->runtime, flags), choice,
                      ALL_FIELDS, out, err);
}

struct data_session *storage_open_past(struct sql_txn *txn, hlc_t time)
{
    struct data_session *past = data_session_fork(txn->data);
    data_see(past, time); /* it may be ahead of this node's clock */
    txn_begin(past, (struct txn_options){.as_of = time});
    return past;
}

bool storage_get_fields(struct sql_runtime *runtime, const struct bytes *keys, size_t count, enum data_lock lock,
                        unsigned flags, struct bytes fields, struct data_value *out, struct sql_error *err)
{
    if (!get_stored(runtime, runtime->data, keys, count, lock, storage_read_flags(runtime, flags), NULL, fields, out,
                    err))
        return false;
    if (count > 0) runtime_note_guards_held(runtime);
    return true;
}

bool storage_get(struct sql_txn *txn, const struct bytes *keys, size_t count, enum data_lock lock, unsigned flags,
                 struct data_value *out, struct sql_error *err)
{
    return storage_get_fields(&txn->runtime, keys, count, lock, flags, ALL_FIELDS, out, err);
}
