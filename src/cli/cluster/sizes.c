/* sizes.c - cairn sizes: the bytes of each project, and of the largest objects of one.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/sizes.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/buf_array.h"
#include "cli/cli.h"
#include "cli/escape.h"
#include "data/access/project.h"

#define ANSWER_NS (300 * NS_PER_S)
enum { SHOWN_OBJECTS = 40, SHOWN_AGEING = 10 };

static struct {
    const char *address, *project;
    bool all, json;
} options = {.address = DEFAULT_ADDRESS};

static const struct cli_option option_table[] = {
    {"project", CLI_TEXT, &options.project, "NAME", "lists the objects of this project [that of the login]"},
    {"all", CLI_FLAG, &options.all, NULL, "lists all objects, and not only the 40 largest"},
    {"json", CLI_FLAG, &options.json, NULL, "prints the node's answer as JSON"},
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "any node of the cluster [" DEFAULT_ADDRESS "]"},
};

void sizes_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    printf("\nExample: cairn sizes --project shop\n");
}

static const char *text_of(const json_t *object, const char *field)
{
    const char *text = json_string_value(json_object_get(object, field));
    return text != NULL ? text : "";
}

static void print_bytes(const json_t *object, const char *field)
{
    char shown[32];
    printf("%10s  ", cli_bytes((uint64_t)json_integer_value(json_object_get(object, field)), shown));
}

static void print_name(const char *before, const char *name)
{
    if (*name != 0) printf("%s%s", before, name);
}

static void print_cold(const json_t *object)
{
    char local[32], cold[32];
    uint64_t bytes = (uint64_t)json_integer_value(json_object_get(object, "bytes"));
    uint64_t cold_bytes = (uint64_t)json_integer_value(json_object_get(object, "cold_bytes"));
    if (cold_bytes != 0)
        printf(" (%s local, %s cold)", cli_bytes(bytes - cold_bytes, local), cli_bytes(cold_bytes, cold));
}

static void print_sizes(const json_t *answer)
{
    const json_t *projects = json_object_get(answer, "projects"), *objects = json_object_get(answer, "objects");
    size_t count = json_array_size(objects), shown = options.all ? count : MIN(count, (size_t)SHOWN_OBJECTS);
    printf("%10s  %10s  %10s  PROJECT\n", "LIVE", "HISTORY", "HELD");
    for (size_t i = 0; i < json_array_size(projects); i++) {
        const json_t *project = json_array_get(projects, i);
        print_bytes(project, "live_bytes");
        print_bytes(project, "history_bytes");
        print_bytes(project, "held_bytes");
        printf("%s\n", text_of(project, "name"));
    }
    if (count != 0) printf("\n%10s  %-16s  IN %s\n", "SIZE", "KIND", text_of(json_array_get(projects, 0), "name"));
    for (size_t i = 0; i < shown; i++) {
        const json_t *object = json_array_get(objects, i);
        print_bytes(object, "bytes");
        printf("%-16s ", text_of(object, "kind"));
        print_name(" ", text_of(object, "name"));
        print_name(" of ", text_of(object, "part_of"));
        print_name(" in database ", text_of(object, "database"));
        print_cold(object);
        printf("\n");
    }
    if (shown < count) printf("and %zu smaller ones, which --all lists\n", count - shown);
}

struct ageing_table {
    const json_t *object, *ageing;
    json_int_t drop_ms; /* 0: only its rows go */
};

static int by_drop_time(const void *left, const void *right)
{
    const struct ageing_table *a = left, *b = right;
    if (a->drop_ms != b->drop_ms) return a->drop_ms < b->drop_ms ? -1 : 1;
    return strcmp(text_of(a->object, "name"), text_of(b->object, "name"));
}

static void print_ageing_table(const struct ageing_table *table)
{
    time_t seconds = (time_t)(table->drop_ms / 1000);
    char when[32] = "as rows expire";
    struct tm utc;
    if (table->drop_ms != 0 && gmtime_r(&seconds, &utc) != NULL) strftime(when, sizeof when, "%F %T UTC", &utc);
    print_bytes(table->object, "bytes");
    printf("%-23s ", when);
    print_name(" ", text_of(table->object, "name"));
    print_name(" in database ", text_of(table->object, "database"));
    print_name(", by ", text_of(table->ageing, "ttl_column"));
    printf("%s\n", json_is_true(json_object_get(table->ageing, "paused")) ? " (paused)" : "");
}

/* Tables whose rows expire, and partitions, are each cut off after the first few. */
static void print_ageing(const json_t *objects)
{
    struct buf list = {0};
    for (size_t i = 0; i < json_array_size(objects); i++) {
        struct ageing_table table = {json_array_get(objects, i)};
        table.ageing = json_object_get(table.object, "ageing");
        table.drop_ms = json_integer_value(json_object_get(table.ageing, "drop_at_ms"));
        if (table.ageing != NULL) buf_put(&list, &table, sizeof table);
    }
    size_t count = BUF_COUNT(list, struct ageing_table), seen[2] = {0}, left_out = 0;
    if (count != 0) qsort(list.p, count, sizeof(struct ageing_table), by_drop_time);
    if (count != 0) printf("\n%10s  %-23s  NEXT TO GO\n", "SIZE", "WHEN");
    for (size_t i = 0; i < count; i++) {
        const struct ageing_table *table = &BUF_ITEMS(list, struct ageing_table)[i];
        if (seen[table->drop_ms != 0]++ < SHOWN_AGEING || options.all) print_ageing_table(table);
        else left_out++;
    }
    if (left_out != 0) printf("and %zu others, which --all lists\n", left_out);
    buf_deinit(&list);
}

int sizes_main(int argc, char **argv)
{
    char route[128] = "/api/sizes";
    struct buf reply = {0};
    struct error err = {0};
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 0)) return EXIT_USAGE;
    if (options.project != NULL && project_check_name(options.project, &err) != ST_OK) {
        cli_error("%s", err.text);
        return EXIT_USAGE;
    }
    if (options.project != NULL) snprintf(route, sizeof route, "/api/sizes?project=%s", options.project);
    int status = cli_http(options.address, "GET", route, (struct bytes){0}, ANSWER_NS, &reply, &err);
    json_t *answer = cli_page(buf_view(&reply));
    bool done = status == 200 && answer != NULL;
    if (!done) cli_refusal(options.address, status, buf_view(&reply), &err);
    else if (options.json) fwrite(reply.p, 1, reply.n, stdout);
    else print_sizes(answer);
    if (done && !options.json) print_ageing(json_object_get(answer, "objects"));
    json_decref(answer);
    buf_deinit(&reply);
    return done ? EXIT_OK : EXIT_FAILED;
}
