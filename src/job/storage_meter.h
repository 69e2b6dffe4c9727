/* storage_meter.h - measures what the users of each share store, for the shares that have a limit on it (data/shares.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a share stores everything that one of its users may add data to: key-value tables, SQL tables, MongoDB's databases,
 *            buckets and topics. Sizes are those of live data before compression and replication, so a delete frees its bytes with
 *            the next measuring, long before the disk has them back.
 * Threading: a fiber on one shard of each node. Only the node that leads the default table's first partition measures. */
#ifndef CAIRN_JOB_STORAGE_METER_H
#define CAIRN_JOB_STORAGE_METER_H

struct blob_service;
struct sql_engine;

void storage_meter_start(struct sql_engine *engine, struct blob_service *files);

#endif
