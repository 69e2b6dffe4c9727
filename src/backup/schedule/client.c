/* client.c - asks a cluster to set or remove its schedule.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "backup/backup_internal.h"
#include "backup/schedule/policy.h"

enum { CHECKS_AT_ONCE = 32 };

static enum status check_node(void *ctx, size_t index, struct error *err)
{
    struct backup_run *run = ctx;
    struct reader addresses = reader_of(run->cluster.addresses);
    struct bytes listed = reader_lp(&addresses);
    struct buf answer = {0};
    char address[300];
    for (size_t i = 0; i < index; i++) listed = reader_lp(&addresses);
    snprintf(address, sizeof address, "%.*s", (int)listed.n, (const char *)listed.p);
    struct bytes message = bytes_of(run->cluster.cluster_id, CLUSTER_ID_BYTES);
    enum status st = run_call_node(run, address, "check-schedule", message, &answer, err);
    if (st == ST_OK) run->progress.nodes++;
    else if (st == ST_UNAVAILABLE) run_note(run, "the node at %s was not checked: %s", address, err->text);
    else run_note(run, "the node at %s can't run the schedule: %s", address, err->text);
    buf_deinit(&answer);
    return ST_OK;
}

enum status backup_set_schedule(struct backup_run *run, const struct backup_schedule *schedule)
{
    struct buf body = {0}, warnings = {0};
    enum status st = run_call_inventory(run, "inventory", &(struct buf){0});
    if (st != ST_OK) return st;
    schedule_encode(schedule, &body);
    st = run_call(run, "set-schedule", &body, &warnings, &run->err);
    if (st == ST_OK) run_note_each(run, buf_view(&warnings));
    buf_deinit(&warnings);
    if (st != ST_OK) return st;
    return run_steps(run, (struct steps){run->cluster.node_count, CHECKS_AT_ONCE, check_node, run}, &run->err);
}

enum status backup_remove_schedule(struct backup_run *run, bool *out_existed)
{
    struct buf answer = {0};
    enum status st = run_call(run, "remove-schedule", &(struct buf){0}, &answer, &run->err);
    if (st == ST_OK) *out_existed = answer.n != 0 && answer.p[0] != 0;
    buf_deinit(&answer);
    return st;
}
