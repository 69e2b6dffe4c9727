/* catalog_version.c - announcements of nodes, and the ops that set the cluster version.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_version.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mutation.h"
#include "model/catalog/catalog_op_internal.h"
#include "model/result.h"

#define ANNOUNCEMENT_PREFIX   "binary-"
#define ANNOUNCEMENT_TEXT_MAX 64

static void announcement_name(uint64_t node_id, char out[ANNOUNCEMENT_TEXT_MAX])
{
    snprintf(out, ANNOUNCEMENT_TEXT_MAX, ANNOUNCEMENT_PREFIX "%" PRIu64, node_id);
}

static void announcement_value(struct incarnation start, uint32_t version, char out[ANNOUNCEMENT_TEXT_MAX])
{
    snprintf(out, ANNOUNCEMENT_TEXT_MAX, "%" PRIu32 " %" PRIu64 " %" PRIu64, version, start.boot, start.id);
}

uint32_t catalog_node_version(const struct catalog *c, const struct catalog_node *node)
{
    char name[ANNOUNCEMENT_TEXT_MAX], expected[ANNOUNCEMENT_TEXT_MAX];
    announcement_name(node->id, name);
    const char *value = catalog_setting(c, name);
    uint32_t version = (uint32_t)strtoul(value, NULL, 10);
    announcement_value(node->incarnation, version, expected);
    bool current = strcmp(value, expected) == 0 || MUTATION("announcement_outlives_restart");
    return current ? MAX(version, c->cluster_version) : c->cluster_version;
}

static bool is_member_of_a_partition(const struct catalog *c, uint64_t node_id)
{
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each(c, &at, &p);)
        for (size_t i = 0; i < p.count; i++)
            if (!p.replicas[i].left && store_addr_node(p.replicas[i].store) == node_id) return true;
    return false;
}

static bool counts_for_version(const struct catalog *c, const struct catalog_node *node)
{
    return node->state != NODE_REMOVED || is_member_of_a_partition(c, node->id);
}

uint32_t catalog_common_version(const struct catalog *c)
{
    uint32_t common = UINT32_MAX;
    for (size_t i = 0; i < c->node_count; i++) {
        const struct catalog_node *node = &c->nodes[i];
        uint32_t version = catalog_node_version(c, node);
        if (version < common && counts_for_version(c, node)) common = version;
    }
    return common != UINT32_MAX ? common : c->cluster_version;
}

bool catalog_node_keeps_version(const struct catalog *c, const struct catalog_node *node)
{
    return catalog_node_version(c, node) == c->cluster_version && counts_for_version(c, node);
}

bool catalog_version_is_held(const struct catalog *c)
{
    return strtoul(catalog_setting(c, CATALOG_VERSION_HOLD), NULL, 10) == c->cluster_version;
}

void catalog_op_hold_version(struct buf *out, uint32_t version)
{
    char value[16];
    snprintf(value, sizeof value, "%" PRIu32, version);
    catalog_op_setting(out, CATALOG_VERSION_HOLD, value);
}

bool catalog_predates_version_3(const struct catalog *c)
{
    size_t at = catalog_setting_place(c, "binary-");
    return c->cluster_version < CLUSTER_VERSION_3 ||
           (at < c->setting_count && strncmp(c->settings[at].name, "binary-", 7) == 0);
}

void catalog_op_announce_version(struct buf *out, uint64_t node_id, struct incarnation start, uint32_t version)
{
    char name[ANNOUNCEMENT_TEXT_MAX], value[ANNOUNCEMENT_TEXT_MAX];
    announcement_name(node_id, name);
    announcement_value(start, version, value);
    catalog_op_setting(out, name, value);
}

void catalog_op_raise_version(struct buf *out, uint32_t version) { buf_put_u32(out, version); }
void catalog_op_found(struct buf *out, uint32_t version) { buf_put_u32(out, version); }

enum status change_run_found(struct change *c, struct reader *r)
{
    uint32_t version = reader_u32(r);
    if (r->failed || version < CLUSTER_VERSION_2) return change_malformed(c);
    if (version > CLUSTER_VERSION_NEWEST) return ST_VERSION;
    c->head.cluster_version = version; /* written only if the catalog is created now */
    return change_run_init(c, r);
}

static enum status read_common_version(struct change *c, uint32_t *out)
{
    struct catalog *rows = catalog_new();
    rows->cluster_version = c->head.cluster_version;
    enum status st = change_read_kinds(c, CATALOG_KIND_NODE, CATALOG_KIND_PARTITION, rows);
    if (st == ST_OK) st = change_read_settings(c, ANNOUNCEMENT_PREFIX, rows);
    if (st == ST_OK) *out = catalog_common_version(rows);
    catalog_unref(rows);
    return st;
}

enum status change_run_raise_version(struct change *c, struct reader *r)
{
    uint32_t version = reader_u32(r), common = 0;
    if (!reader_done(r)) return change_malformed(c);
    if (version > c->head.cluster_version) {
        enum status st = read_common_version(c, &common);
        if (st != ST_OK) return st;
        if (version > common) {
            result_error(c->out, "STALE not every node supports cluster version %" PRIu32, version);
            return ST_OK;
        }
        if (version > CLUSTER_VERSION_NEWEST) return ST_VERSION;
        c->head.cluster_version = version;
        c->head.epoch++;
        change_write_head(c);
    }
    result_int(c->out, c->head.cluster_version);
    return ST_OK;
}
