/* spanning.h - where a request of data_submit, or a part of a pipeline, may go as one plain op (model/kv/kv_span.h).
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_SPANNING_H
#define CAIRN_DATA_SPANNING_H

#include "router/gate/gate.h"

/* The point's partition, as gate_partition_of gives it. NULL: the table takes no spanning ops now. */
const struct gate_partition *spanning_partition(struct gate *gate, uint32_t table, const struct point *at);
bool spanning_fits(const struct gate_partition *partition, struct partitioner by, const struct request *r);

#endif
