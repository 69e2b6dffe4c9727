/* log_functions.c - the operators and functions of pg_lsn, pg_snapshot and txid_snapshot.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/types/log_functions.h"

#include "scalar/func/support.h"
#include "scalar/value/id_snapshot.h"
#include "scalar/value/lsn.h"
#include "scalar/value/numeric.h"
#include "scalar/value/xid8.h"

bool lsn_arguments(struct call *call, const struct value *args, uint64_t out[2])
{
    for (size_t i = 0; i < 2; i++)
        if (!lsn_parse(value_view(args[i]), &out[i]))
            return fail_input_syntax(call->context, TYPE_PG_LSN, value_view(args[i]));
    return true;
}

static bool difference(struct call *call, const struct value *args, struct value *out)
{
    uint64_t lsns[2];
    return lsn_arguments(call, args, lsns) &&
           give(out, numeric_from_wide(call->context->arena, (__int128)lsns[0] - lsns[1], 0));
}

static bool from_numeric(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct value whole, shifted;
    int64_t number;
    if (!numeric_is_finite(args[0]))
        return sql_fail(context->error, "0A000", "cannot convert NaN or infinity to pg_lsn");
    if (!numeric_round(context, args[0], 0, ROUND_NEAREST, &whole) ||
        !numeric_add(context, whole, numeric_from_wide(context->arena, INT64_MIN, 0), &shifted))
        return false;
    if (!numeric_as_int64(shifted, &number)) return sql_fail(context->error, "22023", "pg_lsn out of range");
    return give(out, lsn_value(context->arena, (uint64_t)number - (uint64_t)INT64_MIN));
}

static bool from_text(struct call *call, const struct value *args, struct value *out)
{
    return value_from_text(call->context, TYPE_PG_LSN, -1, value_view(args[0]), out);
}

/* The variant is the direction. */
static bool move(struct call *call, const struct value *args, struct value *out)
{
    size_t at = call->argument_types[0] != TYPE_PG_LSN;
    struct value moved, start = numeric_from_wide(call->context->arena, lsn_number(args[at]), 0);
    return (call->function->variant > 0 ? numeric_add : numeric_subtract)(call->context, start, args[1 - at], &moved) &&
           from_numeric(call, &moved, out);
}

static bool give_id(struct call *call, uint64_t id, struct value *out)
{
    return give(out, call->result_type == TYPE_XID8 ? xid8_value(call->context->arena, id) : value_int((int64_t)id));
}

static bool bound(struct call *call, const struct value *args, struct value *out)
{
    return give_id(call, id_snapshot_at(args[0], (size_t)call->function->variant), out);
}

static bool running(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    size_t at = SNAPSHOT_FIRST_RUNNING + (size_t)state->position++;
    return at < id_snapshot_count(args[0]) ? give_id(call, id_snapshot_at(args[0], at), row) : end_of_set(state);
}

static bool is_visible(struct call *call, const struct value *args, struct value *out)
{
    uint64_t id = call->argument_types[0] == TYPE_XID8 ? get_be64(args[0].p) : (uint64_t)args[0].i;
    bool visible = id < id_snapshot_at(args[1], SNAPSHOT_XMAX);
    for (size_t i = SNAPSHOT_FIRST_RUNNING; visible && i < id_snapshot_count(args[1]); i++)
        visible = id_snapshot_at(args[1], i) != id;
    return give(out, value_bool(visible));
}

#define OF_SNAPSHOTS(prefix, snapshot, id)                                                      \
    SQL_FUNCTION(prefix "_snapshot_xmin", bound, id, (snapshot), .variant = SNAPSHOT_XMIN),     \
        SQL_FUNCTION(prefix "_snapshot_xmax", bound, id, (snapshot), .variant = SNAPSHOT_XMAX), \
        SQL_SET(prefix "_snapshot_xip", running, id, (snapshot)),                               \
        SQL_FUNCTION(prefix "_visible_in_snapshot", is_visible, TYPE_BOOL, (id, snapshot))

const struct function log_functions[] = {
    SQL_OPERATOR("-", difference, TYPE_NUMERIC, (TYPE_PG_LSN, TYPE_PG_LSN)),
    SQL_OPERATOR("-", move, TYPE_PG_LSN, (TYPE_PG_LSN, TYPE_NUMERIC), .variant = -1),
    SQL_OPERATOR("+", move, TYPE_PG_LSN, (TYPE_PG_LSN, TYPE_NUMERIC), .variant = 1),
    SQL_OPERATOR("+", move, TYPE_PG_LSN, (TYPE_NUMERIC, TYPE_PG_LSN), .variant = 1),
    SQL_FUNCTION("pg_wal_lsn_diff", difference, TYPE_NUMERIC, (TYPE_PG_LSN, TYPE_PG_LSN)),
    SQL_FUNCTION("pg_wal_lsn_diff", difference, TYPE_NUMERIC, (TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("pg_lsn", from_numeric, TYPE_PG_LSN, (TYPE_NUMERIC)),
    SQL_FUNCTION("pg_lsn", from_text, TYPE_PG_LSN, (TYPE_TEXT)), /* a cast that is written as a call */
    OF_SNAPSHOTS("pg", TYPE_PG_SNAPSHOT, TYPE_XID8),
    OF_SNAPSHOTS("txid", TYPE_TXID_SNAPSHOT, TYPE_INT8),
    {0},
};
