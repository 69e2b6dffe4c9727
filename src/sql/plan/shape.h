/* shape.h - what tells one plan of a statement from another: its operators, and the tables and indexes that they read.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   estimates, expressions and oids do not count. So all nodes give a plan the same id, also after a restore.
 * Threading: pure. */
#ifndef CAIRN_SQL_PLAN_SHAPE_H
#define CAIRN_SQL_PLAN_SHAPE_H

#include "base/bytes.h"

struct finished_plan;

struct plan_shape {
    uint64_t id; /* never 0 */
    bool runs_elsewhere;
};
struct plan_shape plan_shape(const struct finished_plan *plan);

/* Appends a list such as "orders by index orders_customer, all of customers, items by primary key". A long one is cut. */
void plan_describe_reads(const struct finished_plan *plan, struct buf *out);

#endif
