/* storage_meter.h - measures what the users of each share store, for the shares that have a limit on it (data/shares.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a project's share stores all that the project has. A role's share stores its SQL objects
 *            (sql/session/background/stored_charges.h). Key-value tables, MongoDB's databases, buckets and topics have no owner, so they count for
 *            each share that may add data to them. Sizes are those of live data before compression and replication, so a delete frees
 *            its bytes with the next measuring, long before the disk has them back.
 * Threading: a fiber on one shard of each node. */
#ifndef CAIRN_JOB_STORAGE_METER_H
#define CAIRN_JOB_STORAGE_METER_H

#include <stdint.h>

#include "base/status.h"

struct data;
struct data_session;
struct project;
struct stored_objects;

void storage_meter_start(struct data *of_default);
/* What those branches of the project `family` store that have one limit together (share_branch_limit). Blocks; on any shard. */
enum status storage_meter_common_branches(struct data *d, uint32_t family, uint64_t *out_bytes, struct error *err);
/* Notes the project's live bytes in its account, and lists what has them in `objects`, which may be NULL. A cancel of `asker`, which may
 * be NULL too, ends it. Blocks; on any shard. */
enum status storage_meter_measure(struct data *d, struct data_session *asker, struct stored_objects *objects,
                                  struct error *err);
/* Goes through the projects by their ids, because the policy may change while a caller waits. NULL after the last. */
const struct project *storage_meter_project_after(const struct data *d, uint32_t id);

#endif
