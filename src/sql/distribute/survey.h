/* survey.h - asks every shard of every node that is up one question.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber asks. A responder runs outside any fiber, and may be asked the same question several times. */
#ifndef CAIRN_SQL_DISTRIBUTE_SURVEY_H
#define CAIRN_SQL_DISTRIBUTE_SURVEY_H

#include "sql/distribute/service.h"

void survey_set_responder(struct query_service *service,
                          void (*respond)(struct sql_engine *engine, struct bytes question, struct buf *answer));
/* Appends the answers to `out`, in no order. It warns the
 * client if nodes were left out. */
bool survey_ask(struct sql_txn *txn, struct bytes question, struct buf *out, struct sql_error *err);
/* The two halves of survey_ask. *out_missed counts the nodes that were left out. */
bool survey_gather(struct sql_txn *txn, struct bytes question, struct buf *out, size_t *out_missed,
                   struct sql_error *err);
void survey_warn(struct sql_txn *txn, size_t missed);
/* For a caller that runs no statement. Nodes that do not answer within two seconds are left out. False if any was, also
 * one that is down. */
bool survey_glance(struct sql_engine *engine, struct bytes question, struct buf *out);
/* The same for this node and those with a replica of the table. False if one that is up has not answered. */
bool survey_replicas(struct sql_engine *engine, uint32_t table, struct bytes question, struct buf *out);
/* Asks shard 0 of one node, at most once, and waits up to two seconds for its answer. */
void survey_tell(struct sql_engine *engine, uint64_t node_id, struct bytes question);

#endif
