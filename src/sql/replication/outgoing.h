/* outgoing.h - the messages of one commit, which wait until their number is known, as their LSNs depend on it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: set the first two fields and zero the rest. Many messages go to a temporary file.
 * Threading: the transaction's fiber. After an error it can only be cleared. */
#ifndef CAIRN_SQL_REPLICATION_OUTGOING_H
#define CAIRN_SQL_REPLICATION_OUTGOING_H

#include "data/spill_file.h"
#include "sql/replication/lsn_space.h"
#include "sql/replication/pgoutput.h"

struct outgoing {
    struct sql_txn *txn;
    struct pgoutput_client client;
    uint64_t count;          /* of the messages that get an LSN: descriptions of tables and types do not */
    uint32_t transaction_id; /* for BEGIN; set it before outgoing_send */
    struct spill_run run;
    struct spill_file file;
};

bool outgoing_add(struct outgoing *o, struct bytes message, struct sql_error *err);
/* Sends them with the next LSNs of the commit, and leaves it empty. */
bool outgoing_send(struct outgoing *o, struct lsn_space *lsns, struct sql_error *err);
void outgoing_clear(struct outgoing *o);

#endif
