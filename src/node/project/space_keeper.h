/* space_keeper.h - measures the projects on this node's disk, and publishes what space_policy.h decides.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: shard 0. */
#ifndef CAIRN_NODE_PROJECT_SPACE_KEEPER_H
#define CAIRN_NODE_PROJECT_SPACE_KEEPER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct shard;

void space_keeper_start(struct shard *s); /* its fiber ends with the shard */
bool space_keeper_takes_history(const struct shard *s);
void space_keeper_describe(const struct shard *s, uint64_t node, char *out, size_t size); /* whom that node restricts */

#endif
