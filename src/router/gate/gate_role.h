/* gate_role.h - whether the cluster takes writes, as this shard's catalog has it.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_ROUTER_GATE_ROLE_H
#define CAIRN_ROUTER_GATE_ROLE_H

#include "model/catalog/catalog_standby.h"

struct gate;

enum cluster_role gate_role(const struct gate *g);

#endif
