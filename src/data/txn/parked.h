/* parked.h - a statement that rests while later ones of its transaction run, as a cursor does between two fetches.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    keeps its snapshot, and the history that this needs. When it goes on, DATA_BEFORE_MARK hides what the transaction has
 *             written since it was first parked.
 * Ownership:  the caller's. It starts as all zeros, must not move while it is parked, and may outlive the transaction.
 * Threading:  the session's fiber. Nothing here blocks. */
#ifndef CAIRN_DATA_TXN_PARKED_H
#define CAIRN_DATA_TXN_PARKED_H

#include "base/list.h"
#include "data/data.h"

struct parked_statement {
    struct link in_txn; /* linked from its first parking until it or the transaction ends */
    hlc_t snapshot;
    uint64_t mark;
    bool names_its_reads;
};

void parked_statement_save(struct data_session *s, struct parked_statement *parked); /* the running statement */
/* Makes it the running statement, once that has been suspended (snapshot.h). False if its transaction has ended. */
bool parked_statement_restore(struct data_session *s, const struct parked_statement *parked);
void parked_statement_deinit(struct parked_statement *parked);

#endif
