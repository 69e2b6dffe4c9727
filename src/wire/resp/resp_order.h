/* resp_order.h - runs the waiting commands of an ordered pipeline together. For resp_pipeline.c.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_RESP_ORDER_H
#define CAIRN_WIRE_RESP_ORDER_H

#include "wire/resp/resp_internal.h"

/* `first` has been taken from its bucket, in which nothing runs. True: it has started, together with some of those behind it, and
 * they will end through resp_slot_give_back. False: nothing was done. */
bool resp_order_start(struct resp_conn *c, struct resp_cmd *first);
/* A partition has not answered `failed` in time. Refuses the commands that wait for that partition, or each of them would hold up
 * all others for as long again. */
void resp_order_refuse_waiting(struct resp_conn *c, const struct request *failed);

/* May it be in a spanning op (model/kv/kv_span.h) with others? And if so, of which partition; else NULL. */
bool resp_order_may_span(const struct resp_cmd *cmd);
const struct gate_partition *resp_order_partition(const struct resp_cmd *cmd);

/* ---- what resp_pipeline.c lends to it, and to resp_execute.c ---- */

/* Can a command like MGET, whose keys lie in several slots, wait in the pipeline like one of a single slot? */
bool resp_pipeline_takes_keys(const struct resp_conn *c, const struct command *command, const struct bytes *argv,
                              size_t first, size_t last, size_t step);
struct resp_cmd *resp_bucket_pop(struct slot_bucket *b);
bool resp_cmd_may_group(const struct resp_cmd *cmd);
/* Makes the reply of a command, or of one of a group: `results` then stands at its result, else it is NULL. */
void resp_cmd_end(struct resp_conn *c, struct resp_cmd *cmd, const struct request *r, struct reader *results);
/* What resp_order_start began is over. `undone`, and those that follow it by `group`, had no effect: they wait again, in front of
 * all others, and will run one after another. */
void resp_slot_give_back(struct resp_conn *c, struct resp_cmd *undone);

#endif
