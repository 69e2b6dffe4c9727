/* gate_writer.h - lets a front end recognise its own writes among a partition's (model/kv/kv_written.h).
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_ROUTER_GATE_GATE_WRITER_H
#define CAIRN_ROUTER_GATE_GATE_WRITER_H

#include "router/gate/gate.h"

/* Call it inside the `done` of a write. 0: the request was not one op of a partition's log. */
uint64_t gate_writer(const struct gate *g, const struct request *r);

#endif
