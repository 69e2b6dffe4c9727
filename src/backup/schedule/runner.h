/* runner.h - which node runs the cluster's schedule.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. backup_watch_schedule (backup/server/server.h) starts a node's part. */
#ifndef CAIRN_BACKUP_SCHEDULE_RUNNER_H
#define CAIRN_BACKUP_SCHEDULE_RUNNER_H

#include <stdint.h>

struct catalog;

/* The node that has claimed the work last, and has not given it up. 0: none, as when there is nothing to do. */
uint64_t schedule_runner_node(const struct catalog *catalog);

#endif
