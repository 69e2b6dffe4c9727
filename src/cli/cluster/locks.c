/* locks.c - cairn locks: the transactions that hold locks, and who waits for whom.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "cli/cluster/key_names.h"
#include "cli/cluster/status.h"

#define KEY_COLUMNS 48

static struct {
    const char *address;
    bool json;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"json", CLI_FLAG, &options.json, NULL, "prints every lock as JSON", 0, 0},
};

void locks_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    printf("\nExample: cairn locks\n");
}

static const char *transaction_of(const json_t *lock, const char *field)
{
    const char *id = json_string_value(json_object_get(lock, field));
    return id != NULL ? id : "single write";
}

/* The default project's locks name no project, and come first. */
static int by_transaction(const void *a, const void *b)
{
    const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
    int order = strcmp(text(x, "project"), text(y, "project"));
    return order != 0 ? order : strcmp(transaction_of(x, "transaction"), transaction_of(y, "transaction"));
}

static void print_wait(const json_t *lock)
{
    const char *hex = json_string_value(json_object_get(lock, "key_hex"));
    const char *values = text(lock, "values");
    if (text(lock, "object")[0] != 0) {
        printf("    waits for %s: %s lock on %s%s%s%s\n", transaction_of(lock, "blocked_by"), text(lock, "mode"),
               text(lock, "object"), values[0] != 0 ? ", " : "",
               values[0] != 0 && json_object_get(lock, "range_end") != NULL ? "from " : "", values);
        return;
    }
    printf("    waits for %s: %s lock on %s%s%.*s of table %s\n", transaction_of(lock, "blocked_by"),
           text(lock, "mode"), json_object_get(lock, "range_end") != NULL ? "the range from " : "",
           hex != NULL ? "0x" : "", KEY_COLUMNS, hex != NULL ? hex : text(lock, "key"), text(lock, "table"));
}

/* The locks of one transaction. */
static void print_transaction(json_t *const *locks, size_t count)
{
    uint64_t age_ms = 0, held = 0;
    const char *project = text(locks[0], "project");
    char session[24] = "-";
    for (size_t i = 0; i < count; i++) {
        age_ms = MAX(age_ms, num(locks[i], "age_ms"));
        held += json_is_true(json_object_get(locks[i], "granted"));
    }
    if (num(locks[0], "session") != 0) snprintf(session, sizeof session, "%" PRIu64, num(locks[0], "session"));
    printf("%-16s  %4" PRIu64 "  %8.1f s  %10" PRIu64 "  %10s%s%s\n", transaction_of(locks[0], "transaction"),
           num(locks[0], "node"), (double)age_ms / 1000, held, session, project[0] != 0 ? "  " : "", project);
    for (size_t i = 0; i < count; i++)
        if (!json_is_true(json_object_get(locks[i], "granted"))) print_wait(locks[i]);
}

static void print_locks(const json_t *array)
{
    size_t count = json_array_size(array);
    if (count == 0) {
        printf("No transaction holds a lock.\n");
        return;
    }
    json_t **locks = mem_alloc(count * sizeof(json_t *));
    for (size_t i = 0; i < count; i++) locks[i] = json_array_get(array, i);
    qsort((void *)locks, count, sizeof(json_t *), by_transaction);
    bool has_projects = text(locks[count - 1], "project")[0] != 0;
    printf("%-16s  %4s  %10s  %10s  %10s%s\n", "transaction", "node", "age", "locks held", "session",
           has_projects ? "  project" : "");
    for (size_t first = 0, end = 1; first < count; first = end++) {
        while (end < count && by_transaction((const void *)&locks[first], (const void *)&locks[end]) == 0) end++;
        print_transaction(locks + first, end - first);
    }
    mem_free((void *)locks);
}

static void print_gaps(const json_t *answer)
{
    const json_t *left_out = json_object_get(answer, "left_out");
    if (text(answer, "without_projects")[0] != 0)
        printf("This covers only the default project (%s).\n", text(answer, "without_projects"));
    for (size_t i = 0; i < json_array_size(left_out); i++)
        printf("Project %s did not answer in time, so its locks may be missing.\n",
               json_string_value(json_array_get(left_out, i)));
}

/* The words show only the keys that are waited for. */
static void name_keys(const json_t *locks)
{
    struct key_to_name *keys = mem_alloc((json_array_size(locks) + 1) * sizeof *keys);
    size_t count = 0, i;
    json_t *lock;
    json_array_foreach(locks, i, lock)
    {
        if (options.json || !json_is_true(json_object_get(lock, "granted")))
            keys[count++] = (struct key_to_name){text(lock, "table"), text(lock, "stored_key"), lock};
    }
    key_names_add(options.address, keys, count);
    mem_free(keys);
}

int locks_main(int argc, char **argv)
{
    options.address = DEFAULT_ADDRESS;
    options.json = false;
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 0)) return EXIT_USAGE;
    json_t *answer = ask_leader(options.address, "GET", "/api/locks");
    if (answer == NULL) return EXIT_FAILED;
    name_keys(json_object_get(answer, "locks"));
    if (options.json) {
        json_dumpf(answer, stdout, JSON_INDENT(2));
        printf("\n");
    } else {
        print_locks(json_object_get(answer, "locks"));
        print_gaps(answer);
    }
    json_decref(answer);
    return EXIT_OK;
}
