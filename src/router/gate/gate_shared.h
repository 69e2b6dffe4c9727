/* gate_shared.h - lets gate_read_now serve reads of partitions that other shards of this node have.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_ROUTER_GATE_GATE_SHARED_H
#define CAIRN_ROUTER_GATE_GATE_SHARED_H

struct gate;
struct shared_reads;

void gate_use_shared_reads(struct gate *g, struct shared_reads *shared); /* NULL, as at first: it sends messages */

#endif
