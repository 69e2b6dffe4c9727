/* parked.c - see parked.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/parked.h"

#include "data/data_internal.h"

void parked_statement_save(struct data_session *s, struct parked_statement *parked)
{
    struct txn *t = s->txn;
    ASSERT(t != NULL);
    if (!link_linked(&parked->in_txn)) {
        list_push_back(&t->reads.parked, &parked->in_txn);
        parked->mark = t->sequence;
    }
    parked->snapshot = t->reads.snapshot;
    parked->names_its_reads = t->reads.names_its_reads;
}

bool parked_statement_restore(struct data_session *s, const struct parked_statement *parked)
{
    struct txn *t = s->txn;
    if (!link_linked(&parked->in_txn)) return false;
    ASSERT(t != NULL && parked->mark <= t->sequence);
    if (t->options.isolation == TXN_READ_COMMITTED) t->reads.snapshot = parked->snapshot;
    t->written.mark = parked->mark;
    t->reads.names_its_reads = parked->names_its_reads;
    return true;
}

void parked_statement_deinit(struct parked_statement *parked)
{
    if (link_linked(&parked->in_txn)) link_remove(&parked->in_txn);
}

hlc_t parked_oldest_snapshot(const struct txn *t, hlc_t floor)
{
    hlc_t oldest = UINT64_MAX;
    for (struct link *k = list_first(&t->reads.parked); k != NULL; k = list_next(&t->reads.parked, k)) {
        const struct parked_statement *parked = CONTAINER_OF(k, struct parked_statement, in_txn);
        if (parked->snapshot != 0 && parked->snapshot >= floor) oldest = MIN(oldest, parked->snapshot);
    }
    return oldest;
}
