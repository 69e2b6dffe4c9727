/* account_host.h - what the node does for the projects' accounts (data/account.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard's loop. */
#ifndef CAIRN_NODE_PROJECT_ACCOUNT_HOST_H
#define CAIRN_NODE_PROJECT_ACCOUNT_HOST_H

struct shard;

void shard_open_accounts(struct shard *s); /* once it has its struct data, and after shard 0 */
/* Tells the port and the accounts how many connections the shard takes. Call it when the settings, the users or the pressure on
 * memory have changed. */
void shard_follow_places(struct shard *s);

#endif
