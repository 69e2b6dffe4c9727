/* moves.c - cairn moves: copies of partitions that come and go, and what people want of that.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each node tells of the partitions that it leads. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/units.h"
#include "cli/cluster/status.h"
#include "cli/result.h"

#define MOVES_PATH "/moves.json"

static struct {
    const char *address;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    CLI_JSON_OPTION,
};
void moves_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    cli_help_text("\nExample: cairn moves rate 50MiB\n");
}

/* ---- showing ---- */

static void print_left(const json_t *m, char out[32])
{
    const json_t *left = json_object_get(m, "left_ms");
    uint64_t s = ((uint64_t)json_integer_value(left) + 999) / 1000;
    if (json_is_true(json_object_get(m, "paused"))) snprintf(out, 32, "paused");
    else if (!json_is_integer(left)) snprintf(out, 32, "-");
    else if (s >= 3600) snprintf(out, 32, "%" PRIu64 "h %" PRIu64 "m", s / 3600, s % 3600 / 60);
    else if (s >= 60) snprintf(out, 32, "%" PRIu64 "m %" PRIu64 "s", s / 60, s % 60);
    else snprintf(out, 32, "%" PRIu64 "s", s);
}

static void print_move(const struct cluster *c, const json_t *m)
{
    const json_t *t = find(json_object_get(c->seen, "tables"), "id", num(m, "table"));
    char copy[40], bytes[32] = "-", all[32] = "-", keys[80] = "-", rate[40] = "-", left[32], a[32], b[32];
    bool copies = json_object_get(m, "bytes") != NULL;
    snprintf(copy, sizeof copy, "%s node %" PRIu64, json_is_true(json_object_get(m, "comes")) ? "to" : "off",
             num(m, "node"));
    if (json_is_true(json_object_get(m, "within_node")))
        snprintf(copy + strlen(copy), sizeof copy - strlen(copy), "/%" PRIu64, num(m, "store"));
    if (copies) {
        cli_bytes(num(m, "bytes"), bytes);
        cli_bytes(num(m, "bytes_expected"), all);
        snprintf(keys, sizeof keys, "%s of %s", cli_thousands(num(m, "keys"), a),
                 cli_thousands(num(m, "keys_expected"), b));
        snprintf(rate, sizeof rate, "%s/s", cli_bytes(num(m, "bytes_per_s"), a));
    } else if (json_object_get(m, "lag") != NULL) {
        snprintf(keys, sizeof keys, "%s entries behind", cli_thousands(num(m, "lag"), a));
    }
    print_left(m, left);
    printf("  %9" PRIu64 "  %-10s %-12s %-10s %9s %9s  %-26s %11s %9s\n", num(m, "partition"),
           num(m, "table") == 0 ? "meta" : text(t, "name"), copy, text(m, "step"), bytes, all, keys, rate, left);
}

static void print_held(const json_t *said)
{
    json_t *id, *held = json_object_get(said, "held");
    size_t i;
    if (json_is_true(json_object_get(said, "paused"))) printf("All moves are paused: cairn moves resume\n");
    if (json_array_size(held) == 0) return;
    printf("Held, so that their replicas stay where they are: partition%s", json_array_size(held) == 1 ? "" : "s");
    json_array_foreach(held, i, id) printf("%s %" PRIu64, i != 0 ? "," : "", (uint64_t)json_integer_value(id));
    printf(" (cairn moves resume ID)\n");
}

static void print_moves(const struct cluster *c, const json_t *newest)
{
    char rate[32];
    size_t n = 0, k;
    json_t *m;
    for (size_t i = 0; i < c->count; i++) {
        if (c->nodes[i].why_not[0] != 0)
            printf("node %" PRIu64 " %s: its moves are not shown\n", c->nodes[i].id, why_missing(&c->nodes[i]));
        json_array_foreach(json_object_get(c->nodes[i].status, "moves"), k, m)
        {
            if (n++ == 0)
                printf("  %9s  %-10s %-12s %-10s %9s %9s  %-26s %11s %9s\n", "partition", "table", "replica", "step",
                       "copied", "of", "keys", "rate", "time left");
            print_move(c, m);
        }
    }
    if (n == 0) printf("Nothing moves.\n");
    print_held(newest);
    if (num(newest, "rate") != 0)
        printf("Copying takes at most %s/s in the whole cluster.\n", cli_bytes(num(newest, "rate"), rate));
    if (num(newest, "min_rate") != 0)
        printf("Copying may take %s/s in the whole cluster even if requests suffer.\n",
               cli_bytes(num(newest, "min_rate"), rate));
}

static void print_json(const struct cluster *c, const json_t *newest)
{
    json_t *out = json_object(), *moves = json_array(), *m;
    size_t k;
    for (size_t i = 0; i < c->count; i++)
        json_array_foreach(json_object_get(c->nodes[i].status, "moves"), k, m) json_array_append(moves, m);
    json_object_set(out, "paused", json_object_get(newest, "paused"));
    json_object_set(out, "rate", json_object_get(newest, "rate"));
    json_object_set(out, "min_rate", json_object_get(newest, "min_rate"));
    json_object_set(out, "held", json_object_get(newest, "held"));
    json_object_set_new(out, "moves", moves);
    json_dumpf(out, stdout, JSON_INDENT(2));
    printf("\n");
    json_decref(out);
}

static int show(void)
{
    struct cluster c = {0};
    const json_t *newest = NULL;
    int code = load_cluster(options.address, &c);
    if (code != EXIT_OK) return code;
    ask_all(&c, MOVES_PATH);
    for (size_t i = 0; i < c.count; i++)
        if (newest == NULL || num(c.nodes[i].status, "epoch") > num(newest, "epoch")) newest = c.nodes[i].status;
    if (cli_json) print_json(&c, newest);
    else print_moves(&c, newest);
    code = report_refusals(&c);
    free_cluster(&c);
    return code;
}

/* ---- steering ---- */

static int change(const char *path, const char *who, const char *what)
{
    json_t *answer = ask_leader(options.address, "POST", path);
    if (answer == NULL) return EXIT_FAILED;
    cli_result_merge(answer);
    cli_say("%s%s\n", who, what);
    return EXIT_OK;
}

static int steer(const char *verb, const char *id)
{
    char path[80], said[200], back[120];
    uint64_t number = 0;
    if (id != NULL && !parse_number(id, &number)) {
        cli_error("'%.40s' is not a partition id: cairn moves lists them by number", id);
        return EXIT_USAGE;
    }
    bool cancel = strcmp(verb, "cancel") == 0, pause = strcmp(verb, "pause") == 0;
    snprintf(path, sizeof path, "/api/moves/%s%s%.20s", verb, id != NULL ? "?id=" : "", id != NULL ? id : "");
    if (id != NULL) snprintf(said, sizeof said, "partition %.20s ", id);
    else snprintf(said, sizeof said, "all moves ");
    snprintf(back, sizeof back,
             "goes back to the replicas it had, and keeps them: cairn moves resume %" PRIu64 " lets it move again",
             number);
    return change(path, said,
                  cancel  ? back
                  : pause ? (id != NULL ? "is paused: its replicas stay where they are"
                                        : "are paused: replicas stay where they are")
                          : (id != NULL ? "may move" : "resume, except those of held partitions"));
}

/* `which` is "rate" or "min-rate". */
static int set_rate(const char *which, const char *value)
{
    char path[80], said[80];
    uint64_t bytes;
    if (!parse_size(value, &bytes)) {
        cli_error("'%.40s' is not a size: give bytes a second such as 50MiB, or 0 for no bound", value);
        return EXIT_USAGE;
    }
    snprintf(path, sizeof path, "/api/moves/%s?bytes=%" PRIu64, which, bytes);
    bool is_floor = strcmp(which, "min-rate") == 0;
    if (bytes == 0 && is_floor) return change(path, "copying yields to requests", "");
    if (bytes == 0) return change(path, "copying has no rate limit", "; it still yields to requests");
    snprintf(said, sizeof said, "copying %s %s/s in the whole cluster", is_floor ? "may take" : "takes at most",
             cli_bytes(bytes, (char[32]){0}));
    return change(path, said, is_floor ? " even if requests suffer" : "");
}

int moves_main(int argc, char **argv)
{
    options.address = DEFAULT_ADDRESS;
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 2)) return EXIT_USAGE;
    if (argc == 1) return show();
    bool rests = strcmp(argv[1], "pause") == 0 || strcmp(argv[1], "resume") == 0;
    if (rests || (argc == 3 && strcmp(argv[1], "cancel") == 0)) return steer(argv[1], argc == 3 ? argv[2] : NULL);
    if (argc == 3 && (strcmp(argv[1], "rate") == 0 || strcmp(argv[1], "min-rate") == 0))
        return set_rate(argv[1], argv[2]);
    cli_error("usage: cairn moves [pause|resume [ID] | cancel ID | rate|min-rate BYTES]");
    return EXIT_USAGE;
}
