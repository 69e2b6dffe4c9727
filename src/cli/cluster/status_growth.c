/* status_growth.c - see status_growth.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/status_growth.h"

#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "cli/cluster/status_names.h"
#include "node/admin/page_read.h"

static void print_hot_place(const json_t *table)
{
    if (text(table, "object")[0] != 0) printf(" of %s", text(table, "object"));
    else if (json_object_get(table, "slot") != NULL) printf(" in slot %" PRIu64, num(table, "slot"));
}

static void print_limit(const json_t *table)
{
    const char *limit = text(table, "limit");
    uint64_t threads = num(table, "threads"), replicas = num(table, "replicas");
    printf("saturates a thread of node %" PRIu64 " with partition %" PRIu64 ", and can't grow: ",
           num(table, "leader_node"), num(table, "partition"));
    if (strcmp(limit, "one key") == 0) {
        printf("one key");
        print_hot_place(table);
        printf(" takes most of that load. Spread its writes over several keys, or cache its reads");
    } else if (strcmp(limit, "rising keys") == 0) {
        printf("most of that load is at the end of the rising keys");
        print_hot_place(table);
        printf(". Hashed partitions would spread it");
    } else if (strcmp(limit, "pipelines") == 0) {
        printf("a split would slow down its pipelines, and its commands with several keys");
    } else if (strcmp(limit, "few threads") == 0) {
        printf("there %s only %" PRIu64 " shard%s with a store, and each group needs %" PRIu64 ". Add nodes or shards",
               threads == 1 ? "is" : "are", threads, threads == 1 ? "" : "s", replicas);
    } else if (strcmp(limit, "all busy") == 0) {
        printf("most other threads are busy too. Add nodes or shards");
    } else if (strcmp(limit, "one node") == 0) {
        printf("its clients all use one node. Spread their connections over the nodes");
    } else {
        printf("%s", limit);
    }
}

void status_print_growth(const json_t *status)
{
    const json_t *tables = json_object_get(status, "growth");
    for (size_t i = 0; i < json_array_size(tables); i++) {
        const json_t *table = json_array_get(tables, i);
        const char *title = status_title(status, text(table, "table"));
        bool is_split = json_is_true(json_object_get(table, "split_for_load")) && num(table, "busy_groups") > 1;
        if (i == 0) printf("\nGrowth\n");
        printf(strcmp(title, text(table, "table")) == 0 ? "  - table '%s' " : "  - %s ", title);
        if (is_split)
            printf("is split into %" PRIu64 " busy groups, because its load needs more than one thread",
                   num(table, "busy_groups"));
        if (text(table, "limit")[0] != 0) {
            printf("%s", is_split ? ". It still " : "");
            print_limit(table);
        } else if (!is_split) {
            printf("has saturated a thread, and is split where that divides its load");
        }
        printf("\n");
        if (text(table, "advice")[0] != 0)
            printf("    A table group would keep most of its commits in one partition. In psql, connected to it, run:\n"
                   "      %s\n",
                   text(table, "advice"));
    }
}
