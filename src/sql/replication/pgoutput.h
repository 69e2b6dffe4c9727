/* pgoutput.h - the changes that some publications send, as messages of PostgreSQL's logical replication protocol.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a sink for row_changes.h. Transactions are sent when they have committed, so versions 2 and 3 of the protocol add nothing.
 * Threading: the transaction's fiber. */
#ifndef CAIRN_SQL_REPLICATION_PGOUTPUT_H
#define CAIRN_SQL_REPLICATION_PGOUTPUT_H

#include "sql/replication/row_changes.h"

struct pgoutput_option {
    const char *name, *value; /* the value may be NULL */
};

struct pgoutput_client {
    void *ctx;
    bool (*send)(void *ctx, uint64_t lsn, struct bytes message, struct sql_error *err); /* may block */
    bool (*keep_alive)(void *ctx, struct sql_error *err); /* now and then, while a large transaction is gathered */
    hlc_t after; /* it has the commits up to this time. They only take their LSNs */
};

struct pgoutput;

/* The publications must exist in the transaction's view. */
bool pgoutput_new(struct sql_txn *txn, const struct pgoutput_option *options, size_t count,
                  struct pgoutput_client client, struct pgoutput **out, struct sql_error *err);
void pgoutput_free(struct pgoutput *p); /* NULL is fine */
struct row_change_sink pgoutput_sink(struct pgoutput *p);

/* Where to open the row changes, for a slot at this position. */
hlc_t pgoutput_start(const struct pgoutput *p, hlc_t position);
/* How far the slot may advance, when the client has confirmed this much: a stream from there gives the same LSNs to all that this one
 * has sent. If this one `goes_on`, that includes the transaction that it is gathering. */
hlc_t pgoutput_next_position(struct pgoutput *p, hlc_t position, hlc_t confirmed, bool goes_on);

#endif
