/* resp_stats.h - what tools read about commands: counts by command and by error, hits and misses, the slow log, MONITOR's lines.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    each front end counts the commands of its own clients; INFO and SLOWLOG add up those of the node's shards.
 * Times:      from the arrival of a command to its reply. A command that is answered at once counts as taking no time, which
 *             saves two looks at the clock on the fastest path. Waiting in a blocking command does not count.
 * Threading:  the front end's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_STATS_H
#define CAIRN_WIRE_RESP_RESP_STATS_H

#include "wire/resp/resp_internal.h"

struct resp_stats *resp_stats_new(void);
void resp_stats_free(struct resp_stats *s);
void resp_stats_tick(struct resp_door *d);

/* Executes a client's command as resp_execute does, and counts it. */
bool resp_stats_execute(struct resp_conn *c, const struct bytes *argv, size_t argc);
/* A command that was not answered at once has this reply. */
void resp_stats_ended(struct resp_conn *c, const struct resp_cmd *cmd, struct bytes reply);
/* A script has called a command. */
void resp_stats_scripted(struct resp_door *d, uint8_t database, const struct command *command, const struct bytes *argv,
                         size_t argc, struct bytes reply);

/* Appends the lines of INFO's section "clients", "stats", "commandstats" or "errorstats" that the answers to PEERS_STATS make. */
void resp_stats_info(struct bytes answers, const char *section, struct buf *out);

struct slowlog_settings {
    int64_t slower_than_us; /* negative: nothing is logged */
    int64_t length_max;
};
#define SLOWLOG_LENGTH_MAX 65536
struct slowlog_settings resp_stats_slowlog_settings(const struct resp_door *d);
void resp_stats_set_slowlog(struct resp_door *d, struct slowlog_settings settings); /* on all shards of the node */

#endif
