/* idle_segments.h - gives large tables their files of column segments while no clients are at work.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   so that the first report after a load or a restart need not read rows. docs/internals/column-segments.md has the rules.
 * Ownership: each engine has one. Free it after the shard's fibers have returned.
 * Threading: the shard; no call blocks.
 * Errors:    none reach the caller, as no answer depends on this work. */
#ifndef CAIRN_SQL_SESSION_BACKGROUND_IDLE_SEGMENTS_H
#define CAIRN_SQL_SESSION_BACKGROUND_IDLE_SEGMENTS_H

#include "base/bytes.h"

struct catalog_table;
struct disk_space;
struct idle_segments;
struct sql_engine;

struct idle_segments *idle_segments_new(struct sql_engine *engine);
void idle_segments_free(struct idle_segments *idle);

struct idle_segments_node {
    const struct disk_space *disk;
    uint64_t (*count_keys)(void *ctx, const struct catalog_table *table); /* in this shard's replicas */
    bool (*is_catching_up)(void *ctx, const struct catalog_table *table); /* one that this shard is to have */
    void (*report_database)(void *ctx, uint32_t project, uint32_t oid);   /* calls idle_segments_add on shard 0 */
    void *ctx;
};
/* Call it once a second, with the default project's engine. While all databases are small, it sends nothing and starts no timer. */
void idle_segments_tick(struct sql_engine *engine, const struct idle_segments_node *node);
void idle_segments_add(struct sql_engine *engine, uint32_t database_oid);

void idle_segments_respond(struct sql_engine *engine, struct bytes question, struct buf *answer); /* ASK_IDLE */

#endif
