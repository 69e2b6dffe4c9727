/* pin_keeper.h - has the snapshots of open transactions give way to a filling disk.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    while the disk is short of space, it looks at the tables in which a pin keeps more history than any hold does. If that
 *             history is large, it raises the table's floor (data/txn/pin_floor.h). docs/operations/disks.md has the steps.
 * Threading:  each shard looks at its own stores, in a fiber that runs only while there is something to look at. */
#ifndef CAIRN_NODE_PIN_KEEPER_H
#define CAIRN_NODE_PIN_KEEPER_H

struct shard;

void pin_keeper_wake(struct shard *s); /* pins have arrived */

#endif
