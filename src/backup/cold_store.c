/* cold_store.c - asks a cluster to set, check or remove its cold store.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "backup/backup_internal.h"
#include "backup/protocol.h"

enum { CHECKS_AT_ONCE = 32 };

enum status backup_set_cold(struct backup_run *run, const struct backup_place *place, const char *region)
{
    struct buf body = {0};
    protocol_put_text(place->location, &body);
    protocol_put_text(place->account.endpoint, &body);
    protocol_put_text(place->account.region, &body);
    protocol_put_text(region, &body);
    return run_call(run, "cold-set", &body, NULL, &run->err);
}

enum status backup_remove_cold(struct backup_run *run, bool *out_existed)
{
    struct buf answer = {0};
    enum status st = run_call(run, "cold-remove", &(struct buf){0}, &answer, &run->err);
    if (st == ST_OK) *out_existed = answer.n != 0 && answer.p[0] != 0;
    if (st == ST_OK && answer.n > 1)
        run_note(run, "the place may still hold objects, which nothing needs: %.*s", (int)answer.n - 1,
                 (const char *)answer.p + 1);
    buf_deinit(&answer);
    return st;
}

struct checking {
    struct backup_run *run;
    void (*each)(void *ctx, const char *address, struct bytes answer, const struct error *failure);
    void *ctx;
};

static enum status check_node(void *ctx, size_t index, struct error *err)
{
    const struct checking *checking = ctx;
    struct backup_run *run = checking->run;
    struct reader addresses = reader_of(run->cluster.addresses);
    struct bytes listed = reader_lp(&addresses);
    struct buf answer = {0};
    char address[300];
    for (size_t i = 0; i < index; i++) listed = reader_lp(&addresses);
    snprintf(address, sizeof address, "%.*s", (int)listed.n, (const char *)listed.p);
    struct bytes message = bytes_of(run->cluster.cluster_id, CLUSTER_ID_BYTES);
    enum status st = run_call_node(run, address, "cold-check", message, &answer, err);
    checking->each(checking->ctx, address, buf_view(&answer), st == ST_OK ? NULL : err);
    buf_deinit(&answer);
    return ST_OK;
}

enum status backup_check_cold(struct backup_run *run,
                              void (*each)(void *ctx, const char *address, struct bytes answer,
                                           const struct error *failure),
                              void *ctx)
{
    struct checking checking = {run, each, ctx};
    enum status st = run_call_inventory(run, "inventory", &(struct buf){0});
    if (st != ST_OK) return st;
    return run_steps(run, (struct steps){run->cluster.node_count, CHECKS_AT_ONCE, check_node, &checking}, &run->err);
}
