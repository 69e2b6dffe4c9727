/* survey.h - asks every shard of every node that is up one question.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber asks. A responder runs outside any fiber, and may be asked the same question several times. */
#ifndef CAIRN_QUERY_DISTRIBUTE_SURVEY_H
#define CAIRN_QUERY_DISTRIBUTE_SURVEY_H

#include "query/distribute/service.h"

void survey_set_responder(struct query_service *service,
                          void (*respond)(struct sql_engine *engine, struct bytes question, struct buf *answer));
/* Appends the answers to `out`, in no order. Below cluster version 3 it asks this node alone. */
bool survey_ask(struct sql_txn *txn, struct bytes question, struct buf *out, struct sql_error *err);

#endif
