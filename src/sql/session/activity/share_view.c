/* share_view.c - adds up the shards' counts for each share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An answer to ASK_SHARES is rows of six varints: the fields of struct share_counts. */
#include "sql/session/activity/share_view.h"

#include <stdio.h>

#include "data/access/project.h"
#include "data/shares.h"
#include "scalar/func/support.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/session/activity/answers.h"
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

/* A project is shown as "~shop", which no role can be called. */
static void put_row(struct data *data, const struct share_counts *sum, struct buf *out)
{
    struct share_holder holder = share_holder_of(data, sum->role_id);
    const struct project *project = sum->role_id >= SHARE_OF_PROJECT && holder.name != NULL
                                        ? policy_project(access_cluster_policy(data_access(data)),
                                                         (uint32_t)sum->role_id)
                                        : NULL;
    bool is_node = sum->role_id == SHARE_OF_NODE, has_share = holder.share.weight != 0;
    struct role_share share = has_share ? holder.share : (struct role_share){.weight = 1};
    uint64_t stored = 0;
    bool is_measured = share_stored_bytes(data, sum->role_id, &stored);
    char name[ROLE_NAME_MAX + 1];
    if (holder.name == NULL && sum->role_id != 0 && !is_node) return; /* it was dropped */
    if (project != NULL)
        snprintf(name, sizeof name, "%c%s%s", PROJECT_MARK, project->name,
                 project_has_servers(project) ? "" : " (dropped)");
    else snprintf(name, sizeof name, "%s", holder.name != NULL ? holder.name : is_node ? "(background)" : "(no login)");
    answer_put_text(out, bytes_str(name));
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

/* Without the role `monitor`, a user sees only its own share. The answers in a project have no other. */
static void put_rows(struct sql_txn *txn, const struct map *sums, struct buf *out)
{
    struct data *data = data_of(txn->data);
    const struct policy *policy = data_access(data) != NULL ? access_policy(data_access(data)) : &(struct policy){0};
    uint64_t role_id, user_id = txn->identity.login.role_id;
    const struct role *own = policy_share_holder(policy, user_id);
    struct sql_error ignored;
    bool sees_all = sql_txn_is_in_project(txn) || privileges_check_cluster(txn, MAY_MONITOR, &ignored);
    void *sum;
    for (size_t at = 0; map_each(sums, &at, &role_id, &sum);)
        if (sees_all || role_id == (own != NULL ? own->id : user_id)) put_row(data, sum, out);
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
