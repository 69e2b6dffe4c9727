/* share_view.c - adds up the shards' counts for each share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An answer to ASK_SHARES is rows of six varints: the fields of struct share_counts. */
#include "sql/session/share_view.h"

#include "data/access/access.h"
#include "data/shares.h"
#include "scalar/func/support.h"
#include "sql/catalog/privileges.h"
#include "sql/session/answers.h"
#include "sql/session/session_internal.h"

const struct function_column share_view_columns[] = {{"role", TYPE_TEXT},
                                                     {"weight", TYPE_INT4},
                                                     {"running_ms", TYPE_INT8},
                                                     {"queued_ms", TYPE_INT8},
                                                     {"refusals", TYPE_INT8},
                                                     {"long_statements", TYPE_INT8},
                                                     {"long_statements_limit", TYPE_INT8},
                                                     {"memory_bytes", TYPE_INT8},
                                                     {"memory_limit", TYPE_INT8},
                                                     {"stored_bytes", TYPE_INT8},
                                                     {"stored_limit", TYPE_INT8},
                                                     {0}};

static void put_counts(void *out, const struct share_counts *counts)
{
    const uint64_t numbers[] = {counts->role_id,  counts->used_ns,         counts->waited_ns,
                                counts->refusals, counts->long_statements, counts->memory_bytes};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(out, numbers[i]);
}

void share_view_put(struct sql_engine *engine, struct buf *out) { shares_each(engine->options.data, put_counts, out); }

static void add_up(struct bytes answers, struct arena *arena, struct map *out)
{
    for (struct reader in = reader_of(answers); reader_left(&in) != 0 && !in.failed;) {
        uint64_t role_id = reader_varint(&in);
        struct share_counts *sum = map_get(out, role_id);
        if (sum == NULL) map_set(out, role_id, sum = ARENA_NEW(arena, struct share_counts));
        sum->role_id = role_id;
        sum->used_ns += reader_varint(&in);
        sum->waited_ns += reader_varint(&in);
        sum->refusals += reader_varint(&in);
        sum->long_statements += reader_varint(&in);
        sum->memory_bytes += reader_varint(&in);
    }
}

static void put_row(struct data *data, const struct role *role, const struct share_counts *sum, struct buf *out)
{
    bool is_node = sum->role_id == SHARE_OF_NODE, has_share = role != NULL && role->share.weight != 0;
    struct role_share share = has_share ? role->share : (struct role_share){.weight = 1};
    uint64_t stored = 0;
    bool is_measured = has_share && share_stored_bytes(data, role, &stored);
    answer_put_text(out, bytes_str(role != NULL ? role->name : is_node ? "(background)" : "(no login)"));
    answer_put_number_if(out, !is_node, share.weight);
    answer_put_number(out, (int64_t)(sum->used_ns / NS_PER_MS));
    answer_put_number(out, (int64_t)(sum->waited_ns / NS_PER_MS));
    answer_put_number(out, (int64_t)sum->refusals);
    answer_put_number_if(out, has_share, (int64_t)sum->long_statements);
    answer_put_number_if(out, share.long_statements != 0, share.long_statements);
    answer_put_number_if(out, has_share, (int64_t)sum->memory_bytes);
    answer_put_number_if(out, share.memory_bytes != 0, (int64_t)share.memory_bytes);
    answer_put_number_if(out, is_measured, (int64_t)stored);
    answer_put_number_if(out, share.stored_bytes != 0, (int64_t)share.stored_bytes);
}

/* Without the role `monitor`, a user sees only its own share. */
static void put_rows(struct sql_txn *txn, const struct map *sums, struct buf *out)
{
    struct data *data = data_of(txn->data);
    const struct policy *policy = data_access(data) != NULL ? access_policy(data_access(data)) : &(struct policy){0};
    uint64_t role_id, user_id = txn->identity.login.role_id;
    const struct role *own = policy_share_holder(policy, user_id);
    struct sql_error ignored;
    bool sees_all = privileges_check_cluster(txn, MAY_MONITOR, &ignored);
    void *sum;
    for (size_t at = 0; map_each(sums, &at, &role_id, &sum);) {
        const struct role *role = policy_role(policy, role_id);
        bool is_dropped = role == NULL && role_id != 0 && role_id != SHARE_OF_NODE;
        if (!is_dropped && (sees_all || role_id == (own != NULL ? own->id : user_id))) put_row(data, role, sum, out);
    }
}

bool share_view_rows(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    if (state->data == NULL) {
        struct buf answers = {0}, rows = {0};
        struct map sums = {0};
        bool ok = answers_ask(call->context->txn, ASK_SHARES, 0, &answers, call->context->error);
        add_up(buf_view(&answers), call->state_arena, &sums);
        put_rows(call->context->txn, &sums, &rows);
        map_deinit(&sums);
        buf_deinit(&answers);
        if (!answers_keep(call, state, &rows) || !ok) return false;
    }
    return answers_take_row(call, state, row) || end_of_set(state);
}
