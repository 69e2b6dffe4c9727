/* abandoned.c - finds the transaction records whose coordinator is gone, so that recovery ends them (data/txn/resolve.c).
 * SPDX-License-Identifier: Apache-2.0
 *
 * A record is reported when two looks in a row have found it without a lease. */
#include "model/txn/txn.h"
#include "model/txn/txn_directory.h"
#include "replica/txn/txn_leader_internal.h"

static bool read_directory(struct replica *r, struct buf *result, struct txn_answer *out)
{
    struct buf body = {0};
    txn_header_put(&(struct txn_header){.at = r->lo}, &body);
    struct op op = {.semantics = OP_SEMANTICS, .opcode = TXN_OP_RECORDS, .flags = OP_READ, .body = buf_view(&body)};
    buf_clear(&r->host->stage.missing);
    bool read = replica_read_leased(r, &op, result);
    if (!read && r->host->stage.missing.n != 0) host_fetch(r, buf_view(&r->host->stage.missing), (struct bytes){0});
    buf_deinit(&body);
    return read && txn_answer_get(buf_view(result), out) && out->verdict == VERDICT_OK;
}

void report_abandoned(struct txn_leader *l)
{
    struct replica *r = l->replica;
    const struct host_options *options = &r->host->options;
    struct buf result = {0};
    struct map suspects = {0};
    struct txn_answer directory = {0};
    struct txn_record record;
    if (r->counters.transactions == 0 || read_directory(r, &result, &directory)) {
        for (struct reader in = reader_of(directory.rest); txn_record_get(&in, &record);) {
            /* Writing a large commit takes long, and a second resolver would only double the queue ahead of other clients. */
            bool is_written = record.state == RECORD_COMMITTED && record.flags & TXN_FLAG_EXACT;
            if ((record.state == RECORD_PREPARED || is_written) && holder_is_alive(l, record.owner)) continue;
            map_set(&suspects, record.attempt, l);
            if (map_get(&l->suspects, record.attempt) != NULL && options->abandoned != NULL)
                options->abandoned(options->ctx, r->table, &r->lo, &record);
        }
        map_deinit(&l->suspects);
        l->suspects = suspects;
    } else {
        l->look_ns = l->tick_ns; /* one more of its rows is being fetched */
    }
    buf_deinit(&result);
}
