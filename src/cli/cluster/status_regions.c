/* status_regions.c - what cairn status says of regions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/status_regions.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/bytes.h"
#include "base/status.h"
#include "cli/cluster/status_names.h"
#include "node/admin/page_read.h"

enum { NAMES_SHOWN = 6 };

static void print_loss(const json_t *status, const json_t *region)
{
    const json_t *tables = json_object_get(region, "loss_stops_tables");
    size_t count = json_array_size(tables);
    bool catalog = json_is_true(json_object_get(region, "loss_stops_catalog"));
    printf("%s", catalog ? "the catalog" : count == 0 ? "nothing" : "");
    for (size_t i = 0; i < MIN(count, (size_t)NAMES_SHOWN); i++)
        printf("%s%s", catalog || i != 0 ? ", " : "",
               status_title(status, json_string_value(json_array_get(tables, i))));
    if (count > NAMES_SHOWN) printf(" and %zu more tables", count - NAMES_SHOWN);
    printf("\n");
}

static void print_region(const json_t *status, const json_t *region)
{
    struct buf trips = {0};
    char nodes[48];
    size_t i;
    json_t *trip;
    json_array_foreach(json_object_get(region, "round_trips"), i, trip)
    {
        buf_printf(&trips, "%s%s %.0f ms", i != 0 ? ", " : "", text(trip, "to"), (double)num(trip, "us") / 1000);
    }
    buf_put_u8(&trips, 0);
    snprintf(nodes, sizeof nodes, "%" PRIu64 " of %" PRIu64, num(region, "nodes_up"), num(region, "nodes"));
    printf("  %-14s %9s %6" PRIu64 "  %-34s ", text(region, "name"), nodes, num(region, "zones"),
           trips.n > 1 ? (const char *)trips.p : "-");
    print_loss(status, region);
    buf_deinit(&trips);
}

static void print_goal(const json_t *status, const json_t *goal)
{
    char name[240];
    snprintf(name, sizeof name, "%s%s", status_title(status, text(goal, "table")),
             json_is_true(json_object_get(goal, "some_keys")) ? " (some keys)" : "");
    printf("  %-32s %-14s %-9s %-14s %s\n", name, text(goal, "home")[0] != 0 ? text(goal, "home") : "-",
           text(goal, "survive"), json_is_true(json_object_get(goal, "every_region")) ? "every region" : "-",
           text(goal, "state"));
}

void status_print_regions(const json_t *status)
{
    const json_t *regions = json_object_get(status, "regions"), *goals = json_object_get(status, "goals");
    if (json_array_size(regions) > 1) {
        printf("\n  %-14s %9s %6s  %-34s %s\n", "region", "nodes up", "zones", "round trips", "its loss would stop");
        for (size_t i = 0; i < json_array_size(regions); i++) print_region(status, json_array_get(regions, i));
    }
    if (json_array_size(goals) == 0) return;
    printf("\n  %-32s %-14s %-9s %-14s %s\n", "table with a home", "home", "survives", "read replicas", "goal");
    for (size_t i = 0; i < json_array_size(goals); i++) print_goal(status, json_array_get(goals, i));
}
