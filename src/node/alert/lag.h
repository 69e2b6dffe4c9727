/* lag.h - how far the readers of a cluster are behind: replication slots, continuous views and consumer groups; and ageing.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    every node measures for the whole cluster, for its metrics and its alerts. It does so on a fiber of its own, so a
 *             partition without a leader holds up no alert. While a kind can't be measured, its last figures stay.
 * Threading:  shard 0. */
#ifndef CAIRN_NODE_ALERT_LAG_H
#define CAIRN_NODE_ALERT_LAG_H

#include "data/data.h"
#include "node/alert/rules.h"

struct lags;
struct lags *lags_new(struct data *data);
void lags_free(struct lags *lags); /* blocks until a measurement has ended */
void lags_step(struct lags *lags); /* starts a measurement if one is due */

/* ALERT_BIT of each kind that has such a reader, and that of late rows if a view has had some lately. */
uint64_t lags_beyond(const struct lags *lags, uint64_t limit_ms);
/* Names the reader that is furthest behind, or last had late rows. It writes nothing for an alert of another kind. */
void lags_describe(const struct lags *lags, enum alert_kind kind, char *out, size_t size);
void lags_put_metrics(const struct lags *lags, struct buf *out);

#endif
