/* read_lag.c - see read_lag.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/read_lag.h"

#include "model/kv/types/kv_hash.h"
#include "model/txn/txn_op.h"

/* A script runs at the time of its first read (data/remote_view.c), and counts the times to live that it sets from there. */
static bool gives_time_to_coordinator(const struct op *op)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    return (op->opcode == TXN_OP_READ || op->opcode == TXN_OP_LOCK) && txn_header_get(&body, &header) &&
           header.flags & TXN_FLAG_HEADS;
}

bool read_lag_may_matter(const struct op *op, const struct op_counters *counters)
{
    /* A renewal must reach the leader before the lease ends, however slow the disks are. */
    if (op->flags & OP_BACKGROUND || op->opcode == KV_LOCK_RENEW) return false;
    return counters->expires != 0 || gives_time_to_coordinator(op);
}

struct key_survey {
    struct op_view *view;
    struct partitioner by;
    uint64_t wanted_ms;
    struct buf row;
    bool names_keys;
    bool is_overdue;   /* a key or a field expires by wanted_ms */
    bool has_deadline; /* … or at any time */
    bool is_uncertain; /* a head is not in memory, or is a lock, which may be about to end */
};

static bool survey_key(void *ctx, struct bytes key, bool read)
{
    struct key_survey *survey = ctx;
    struct bytes value;
    struct kv_head head;
    uint64_t due_ms;
    survey->names_keys = true;
    if (key.n > KV_KEY_MAX) return true;
    buf_clear(&survey->row);
    row_head(&survey->row, survey->view->table, survey->by, key);
    enum status st = survey->view->get_front(survey->view->ctx, buf_view(&survey->row), &value);
    if (st == ST_NOT_FOUND) return true;
    if (st != ST_OK || !kv_head_decode(value, &head) || head.type == KV_TYPE_LOCK) {
        survey->is_uncertain = true;
    } else if (!kv_head_expired(&head, hlc_ms(survey->view->ts)) && kv_head_due(&head, &due_ms)) {
        survey->has_deadline = true;
        survey->is_overdue = due_ms <= survey->wanted_ms;
    }
    return !survey->is_overdue;
}

bool read_lag_matters(const struct op *op, struct op_view *view, uint64_t wanted_ms)
{
    bool is_long = wanted_ms > hlc_ms(view->ts) + READ_LAG_LONG_MS;
    if (!read_lag_may_matter(op, view->counters) || wanted_ms <= hlc_ms(view->ts) + READ_LAG_IGNORED_MS) return false;
    if (is_long && txn_is_op(op->opcode)) return true; /* op_keys names only the first of its keys */
    struct key_survey survey = {view, op_partitioner(op, view->by), wanted_ms};
    op_keys(op, survey_key, &survey);
    buf_deinit(&survey.row);
    bool may_tell_ttl = op->opcode == KV_TTL || op->opcode == KV_HTTL || op_row(op->opcode)->keys >= KEYS_IF_THEN;
    return survey.is_overdue ||
           (is_long && (!survey.names_keys || survey.is_uncertain || (survey.has_deadline && may_tell_ttl)));
}
