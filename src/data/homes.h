/* homes.h - gives tables and ranges of their keys a home (table/home.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a call returns once this node's catalog has the change. The planner then splits and moves partitions.
 *             None of it is part of the session's transaction.
 * Errors:     ST_DENIED: the nodes can't meet a goal.
 * Threading:  the session's fiber. */
#ifndef CAIRN_DATA_HOMES_H
#define CAIRN_DATA_HOMES_H

#include "data/data.h"
#include "table/home.h"

/* Could keys of the table have this home? What it leaves unset is taken from the table. 0: a table that is yet to be made. */
enum status data_check_home(struct data_session *s, uint32_t table, const struct home *home, struct error *err);
/* fields: a bit for each enum home_field that is to change. */
enum status data_set_table_home(struct data_session *s, uint32_t table, const struct home *home, unsigned fields,
                                struct error *err);
/* Replaces the table's list of ranges, if that is still `expected`; else ST_STALE. It does not check their goals. */
enum status data_set_home_ranges(struct data_session *s, uint32_t table, struct bytes expected, struct bytes wanted,
                                 struct error *err);
/* Like data_internal_table_create. The partitions are made where they belong, so layout->borders should have the ranges' ends. */
enum status data_homed_table_create(struct data_session *s, const char *name, const struct data_layout *layout,
                                    const struct home *home, struct bytes ranges, struct error *err);

#endif
