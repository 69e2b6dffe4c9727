/* read_only.c - see read_only.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/read_only.h"

#include "data/data_internal.h"
#include "router/gate/gate_role.h"

enum cluster_role data_role(struct data *d) { return gate_role(d->gate); }
enum status data_check_writable(struct data *d, struct error *err)
{
    return cluster_role_check_writable(data_role(d), err);
}

void data_pass_read_only(struct data_session *s) { s->passes_read_only = true; }

enum status session_check_role(const struct data_session *s, enum table_use use, struct error *err)
{
    enum cluster_role role = data_role(s->data);
    if (role == CLUSTER_PRIMARY || s->passes_read_only) return ST_OK;
    if (use == TABLE_WRITE) return cluster_role_check_writable(role, err);
    return role == CLUSTER_SEEDING ? error_set(err, ST_UNAVAILABLE, SEEDING_TEXT) : ST_OK;
}

static void ignore_answer(void *ctx, const struct txn_answer *answer) {}

static void note_time(void *ctx, const struct txn_answer *answer)
{
    hlc_t *latest = ctx;
    *latest = MAX(*latest, answer->number);
}

/* A write that a leader has admitted may still wait for its timestamp. An op that is logged queues behind it. A transaction that is
 * prepared has been decided by then or never will be, since a leader admits no COMMIT either. */
enum status data_outwait_writes(struct data_session *s, uint32_t table, hlc_t *latest, struct error *err)
{
    struct table_ref ref;
    enum status st = table_ref_of(s->data, table, &ref, err);
    if (st == ST_OK) st = call_each_partition(s, &ref, TXN_OP_FORGET, ignore_answer, NULL, err);
    return st == ST_OK ? call_each_partition(s, &ref, TXN_OP_TIME, note_time, latest, err) : st;
}
