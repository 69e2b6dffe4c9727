/* leader_times.h - a snapshot from the leaders of a few tables' partitions, for a cluster that is larger than those tables.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   asks no node that has none of the data. Only snapshot.c calls it.
 * Threading: the session's fiber, which it blocks. */
#ifndef CAIRN_DATA_TXN_LEADER_TIMES_H
#define CAIRN_DATA_TXN_LEADER_TIMES_H

#include "data/data.h"

/* A time that holds every acknowledged commit of these tables. With `raises`, their later commits are stamped above it.
 * 0: a round to all nodes is cheaper, or some leader has not answered soon. */
hlc_t leader_times_ask(struct data_session *s, const uint32_t *tables, size_t count, bool raises);

#endif
