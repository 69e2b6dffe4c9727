/* id_functions.c - pg_current_snapshot, pg_xact_status, and what compares a row's xmin with an id or tells the two apart.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/support.h"
#include "scalar/value/id_snapshot.h"
#include "sql/bind/names/bind_xmin.h"
#include "sql/catalog/txn/transaction_ids.h"
#include "sql/storage/rows/row_stamp.h"
#include "sql/storage/storage.h"

enum { FIRST_NORMAL_ID = 3 };

static bool current_snapshot(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    struct bytes ids;
    if (!txn_active(txn->data)) return sql_unsupported(err, "a snapshot outside a statement");
    return (txn_snapshot_time(txn->data) != 0 || storage_snapshot_all(txn, err)) &&
           transaction_ids_snapshot(txn, &ids, err) && give(out, value_copy(call->context->arena, value_bytes(ids)));
}

static bool status_of_id(struct call *call, const struct value *args, struct value *out)
{
    uint64_t id = call->argument_types[0] == TYPE_XID8 ? get_be64(args[0].p) : (uint64_t)args[0].i;
    struct id_outcome outcome = {id == 0 ? ID_FORGOTTEN : ID_COMMITTED};
    if (id >= FIRST_NORMAL_ID && !transaction_ids_look_up(call->context->txn, id, &outcome, call->context->error))
        return false;
    switch (outcome.status) {
    case ID_COMMITTED: return give(out, value_string("committed"));
    case ID_RUNNING: return give(out, value_string("in progress"));
    case ID_FORGOTTEN: return give(out, value_null());
    case ID_FUTURE:
        return sql_fail(call->context->error, "22023", "transaction ID %llu is in the future", (unsigned long long)id);
    default: return give(out, value_string("aborted"));
    }
}

/* Takes a row's key and an id, and gives the sign of xmin minus that id. The row's writer counts as having got its id when it
 * committed. */
static bool compare_xmin(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    struct bytes key = value_view(args[0]);
    struct id_outcome outcome;
    struct data_value row;
    if (!transaction_ids_look_up(txn, (uint64_t)args[1].i, &outcome, err)) return false;
    if (outcome.given_at == 0)
        return sql_unsupported(err,
                               "comparing xmin with a number that is no id of this or a recently ended transaction");
    if (!storage_get(txn, &key, 1, DATA_NO_LOCK, DATA_KEYS_ONLY, &row, err)) return false;
    return give(out, value_int(row.version == outcome.ended_at ? 0 : row.version <= outcome.given_at ? -1 : 1));
}

/* Gives its argument, which is a number of any type, unless that is the value of a stamp. */
static bool checked_id(struct call *call, const struct value *args, struct value *out)
{
    struct value number;
    uint32_t type = call->argument_types[0];
    if (type == TYPE_XID8) number = value_float((double)get_be64(args[0].p));
    else if (type == TYPE_FLOAT8) number = args[0];
    else if (!cast_allowed(type, TYPE_FLOAT8, CAST_EXPLICIT)) return give(out, args[0]);
    else if (!value_cast(call->context, type, TYPE_FLOAT8, -1, CAST_EXPLICIT, args[0], &number)) return false;
    return number.f >= FIRST_STAMP && number.f <= UINT32_MAX ? refuse_xmin_order(call->context->error)
                                                             : give(out, args[0]);
}

enum { STABLE = FUNCTION_SESSION | FUNCTION_STABLE, VOLATILE = FUNCTION_SESSION | FUNCTION_VOLATILE };

const struct function id_functions[] = {
    SQL_FUNCTION("pg_current_snapshot", current_snapshot, TYPE_PG_SNAPSHOT, (TYPE_NONE), .flags = STABLE),
    SQL_FUNCTION("txid_current_snapshot", current_snapshot, TYPE_TXID_SNAPSHOT, (TYPE_NONE), .flags = STABLE),
    SQL_FUNCTION("pg_xact_status", status_of_id, TYPE_TEXT, (TYPE_XID8), .flags = VOLATILE),
    SQL_FUNCTION("txid_status", status_of_id, TYPE_TEXT, (TYPE_INT8), .flags = VOLATILE),
    /* It is hidden, as it checks no grant on the key. */
    SQL_FUNCTION(XMIN_COMPARISON, compare_xmin, TYPE_INT4, (TYPE_BYTEA, TYPE_INT8), .flags = STABLE | FUNCTION_HIDDEN),
    SQL_FUNCTION(ID_CHECK, checked_id, TYPE_INT8, (TYPE_INT8), .flags = STABLE | FUNCTION_HIDDEN),
    {0},
};
