/* table.c - cairn table: makes, shows, alters and drops tables.
 * SPDX-License-Identifier: Apache-2.0
 *
 * What a table's options are and may be is for the node to say (table/definition.h): here they are only names. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/units.h"
#include "cli/cli.h"
#include "cli/cluster/status.h"
#include "cli/escape.h"
#include "cli/result.h"
#include "cli/shell/lines.h"
#include "table/definition.h"
#include "table/salt.h"

#define CHANGE_NS (15 * NS_PER_S)

static struct {
    const char *address;
    uint64_t if_epoch, parts;
    bool yes, force, cancel, leave;
    const char *split_at, *sample, *on, *as;
    const char *values[TABLE_OPTION_COUNT];
} options;

enum { OWN_OPTIONS = 12 };
static const struct cli_option own_options[OWN_OPTIONS] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"if-epoch", CLI_NUMBER, &options.if_epoch, "N", "applies the change only if the table is still at this epoch", 1,
     0},
    {"yes", CLI_FLAG, &options.yes, NULL, "drop: does not ask for confirmation", 0, 0},
    {"force", CLI_FLAG, &options.force, NULL, "drop: drops the table even if clients use it", 0, 0},
    {"split-at", CLI_TEXT, &options.split_at, "KEY,KEY,…",
     "create, repartition: keys at which the partitions of a range table begin", 0, 0},
    {"sample", CLI_TEXT, &options.sample, "FILE",
     "create, repartition: typical keys, one per line, from which --partitions N derives even boundaries", 0, 0},
    {"cancel", CLI_FLAG, &options.cancel, NULL, "repartition: cancels the one in progress", 0, 0},
    {"no-wait", CLI_FLAG, &options.leave, NULL,
     "alter, repartition, assign, salt, unsalt: does not wait until it is done", 0, 0},
    {"on", CLI_TEXT, &options.on, "PLACE", "assign: where the tenants live: zone:Z, region:R, nodes:1,2,3, or any", 0,
     0},
    {"parts", CLI_NUMBER, &options.parts, "N", "salt: number of parts [8]", 2, SALT_PARTS_MAX},
    {"as", CLI_TEXT, &options.as, "TYPE", "salt: counter, set or stream [the key's type]", 0, 0},
    CLI_JSON_OPTION,
};

/* Ours, then the table's. */
static size_t all_options(struct cli_option out[OWN_OPTIONS + TABLE_OPTION_COUNT])
{
    memcpy(out, own_options, sizeof own_options);
    for (unsigned o = 0; o < TABLE_OPTION_COUNT; o++)
        out[OWN_OPTIONS + o] = (struct cli_option){
            definition_option(o), CLI_TEXT, &options.values[o], "VALUE", definition_help(o), 0, 0};
    return OWN_OPTIONS + TABLE_OPTION_COUNT;
}

void table_help(void)
{
    struct cli_option all[OWN_OPTIONS + TABLE_OPTION_COUNT];
    cli_options_help(all, all_options(all));
    cli_help_text("\nExamples: cairn table create orders --partitions 4 --hash-of until:/\n"
                  "          cairn table create log --partitioning range --split-at 2026-01,2026-02\n"
                  "          cairn table alter orders --retention 1h\n"
                  "          cairn table repartition orders --partitioning hash --partitions 32\n"
                  "          cairn table create shops --partitioning directory --tenant until:/\n"
                  "          cairn table assign shops acme initech\n"
                  "          cairn table assign shops acme --on zone:eu-1\n"
                  "          cairn table salt default visits --parts 8\n");
}

/* ---- asking ---- */

/* NULL: the error is printed. */
static json_t *ask(const char *method, const char *path, json_t *request)
{
    struct buf body = {0};
    struct error err = {0};
    char *text = request != NULL ? json_dumps(request, JSON_COMPACT) : NULL;
    int status = cli_http(options.address, method, path, bytes_str(text != NULL ? text : ""), CHANGE_NS, &body, &err);
    json_t *answer = cli_json ? json_loadb((const char *)body.p, body.n, JSON_ALLOW_NUL, NULL)
                              : cli_page(buf_view(&body));
    bool answered = status == 200 && answer != NULL;
    if (!answered) cli_refusal(options.address, status, buf_view(&body), &err);
    free(text);
    buf_deinit(&body);
    if (answered) return answer;
    json_decref(answer);
    return NULL;
}

static void value_text(const json_t *table, const char *key, char *out, size_t max)
{
    const json_t *v = json_object_get(table, key);
    if (json_is_integer(v)) snprintf(out, max, "%" JSON_INTEGER_FORMAT, json_integer_value(v));
    else snprintf(out, max, "%s", json_is_string(v) ? json_string_value(v) : "?");
}

static int print_json(json_t *answer)
{
    json_dumpf(answer, stdout, JSON_INDENT(2));
    printf("\n");
    return EXIT_OK;
}

/* ---- the commands ---- */

static void print_table(const json_t *t)
{
    cli_result_merge(json_deep_copy(t));
    char value[100];
    const json_t *salted;
    size_t at;
    static const char *const first[] = {"name", "id", "epoch"};
    for (size_t i = 0; i < ARRAY_COUNT(first) + TABLE_OPTION_COUNT; i++) {
        const char *key = i < ARRAY_COUNT(first) ? first[i] : definition_option((unsigned)(i - ARRAY_COUNT(first)));
        value_text(t, key, value, sizeof value);
        cli_say("%-13s %s\n", key, value);
    }
    json_array_foreach(json_object_get(t, "salted"), at, salted)
    {
        char *key = json_dumps(json_object_get(salted, "key"),
                               JSON_ENCODE_ANY); /* nothing in it reaches the terminal */
        bool done = strcmp(text(salted, "state"), "salted") == 0;
        cli_say("%-13s %s: a %s in %" PRIu64 " parts%s%s\n", "salted", key, text(salted, "as"), num(salted, "parts"),
                done ? "" : ", ", done ? "" : text(salted, "state"));
        free(key);
    }
    if (text(t, "automatic")[0] != 0) cli_say("%-13s %s\n", "automatic", text(t, "automatic"));
    if (text(t, "refused")[0] != 0) cli_say("%-13s %s\n", "refused", text(t, "refused"));
    if (text(t, "waits")[0] != 0) cli_say("%-13s %s\n", "waits", text(t, "waits"));
}

static int list(void)
{
    struct {
        const char *key;
        int width; /* at least; each but the first has a blank before it */
    } columns[] = {{"name", 16},       {"id", 3},       {"db", 4},        {"partitioning", 12}, {"hash-of", 8},
                   {"partitions", 10}, {"replicas", 8}, {"retention", 9}, {"epoch", 6}};
    json_t *answer = ask("GET", "/api/tables", NULL), *t;
    char value[100];
    size_t i;
    if (answer == NULL) return EXIT_FAILED;
    if (!cli_json) {
        for (size_t k = 0; k < ARRAY_COUNT(columns); k++) {
            json_array_foreach(json_object_get(answer, "tables"), i, t)
            {
                value_text(t, columns[k].key, value, sizeof value);
                columns[k].width = MAX(columns[k].width, (int)strlen(value));
            }
            printf(k == 0 ? "%-*s" : " %*s", columns[k].width, columns[k].key);
        }
        printf("\n");
        json_array_foreach(json_object_get(answer, "tables"), i, t)
        {
            for (size_t k = 0; k < ARRAY_COUNT(columns); k++) {
                value_text(t, columns[k].key, value, sizeof value);
                printf(k == 0 ? "%-*s" : " %*s", columns[k].width, value);
            }
            printf("\n");
        }
    } else {
        print_json(answer);
    }
    json_decref(answer);
    return EXIT_OK;
}

static int show(const char *name)
{
    char path[200];
    snprintf(path, sizeof path, "/api/tables?name=%s", name);
    json_t *answer = ask("GET", path, NULL);
    if (answer == NULL) return EXIT_FAILED;
    if (cli_json) print_json(answer);
    else print_table(answer);
    json_decref(answer);
    return EXIT_OK;
}

/* Keys with commas between them. An empty one, too, is for the node to judge. */
static json_t *key_list(char *text)
{
    json_t *list = json_array();
    for (char *key; (key = strsep(&text, ",")) != NULL;) json_array_append_new(list, json_string(key));
    return list;
}

#define SAMPLE_BYTES (192u << 10) /* what the node takes */

static size_t bytes_in_list(const json_t *key) { return json_dumpb(key, NULL, 0, JSON_ENCODE_ANY) + 1; }

/* Takes the list, and returns about half of it. */
static json_t *thin_out(json_t *list, struct rng *rng, size_t *bytes)
{
    json_t *kept = json_array(), *key;
    size_t i;
    json_array_foreach(list, i, key)
    {
        if (rng_chance(rng, 2)) json_array_append(kept, key);
        else *bytes -= bytes_in_list(key);
    }
    json_decref(list);
    return kept;
}

/* Of a large file a sample is sent: lines are left out by lot, as their order may have a period. NULL: the error is printed. */
static json_t *read_sample(const char *path)
{
    FILE *f = fopen(path, "r");
    json_t *list = json_array();
    struct rng rng;
    struct lines lines = {0};
    size_t bytes = 0;
    uint64_t one_in = 1;
    rng_init(&rng, 1);
    if (f != NULL) lines_init(&lines, f, NULL);
    for (struct bytes line; lines_next(&lines, &line);) {
        while (line.n != 0 && (line.p[line.n - 1] == '\n' || line.p[line.n - 1] == '\r')) line.n--;
        if (line.n == 0) continue;
        json_t *key = json_stringn((const char *)line.p, line.n);
        if (rng_chance(&rng, one_in)) {
            bytes += bytes_in_list(key);
            json_array_append(list, key);
        }
        json_decref(key);
        for (; bytes > SAMPLE_BYTES; one_in *= 2) list = thin_out(list, &rng, &bytes);
    }
    lines_deinit(&lines);
    if (f != NULL) fclose(f);
    if (lines.fault.status == ST_OK && json_array_size(list) != 0) return list; /* its beginning alone is no sample */
    json_decref(list);
    if (lines.fault.status == ST_INVALID)
        cli_error("'%s', line %" PRIu64 ": the key is not UTF-8", path, lines.number + 1);
    else cli_error("'%s' has no keys, or can't be read: one a line are wanted", path);
    return NULL;
}

/* What the options say, as the node wants it; NULL: the error is printed. */
static json_t *request_of(const char *name)
{
    json_t *request = json_pack("{s:s}", "name", name), *sample = NULL;
    if (options.sample != NULL && (sample = read_sample(options.sample)) == NULL) return NULL;
    if (sample != NULL) json_object_set_new(request, "sample", sample);
    if (options.split_at != NULL) {
        char *text = strdup(options.split_at);
        json_object_set_new(request, "split-at", key_list(text));
        free(text);
    }
    if (options.if_epoch != 0) json_object_set_new(request, "if-epoch", json_integer((json_int_t)options.if_epoch));
    for (unsigned o = 0; o < TABLE_OPTION_COUNT; o++)
        if (options.values[o] != NULL)
            json_object_set_new(request, definition_option(o), json_string(options.values[o]));
    return request;
}

static int follow(const char *name);

static int change(const char *name, bool create)
{
    json_t *request = request_of(name);
    if (request == NULL) return EXIT_FAILED;
    json_t *answer = ask(create ? "POST" : "PATCH", "/api/tables", request);
    json_decref(request);
    if (answer == NULL) return EXIT_FAILED;
    bool moves = num(answer, "successor") != 0; /* its keys go to other partitions */
    if (moves) {
        cli_say("table '%s' is being altered\n", name);
        cli_result_merge(json_incref(answer));
    } else {
        cli_say("table '%s' %s\n", name, create ? "created" : "altered");
        print_table(answer);
    }
    if (text(answer, "warning")[0] != 0) fprintf(cli_remarks(), "%s\n", text(answer, "warning"));
    json_decref(answer);
    return moves && !options.leave ? follow(name) : EXIT_OK;
}

/* What is dropped does not come back: whoever means it can say its name twice. */
static bool confirmed(const char *name)
{
    char line[200] = "";
    if (options.yes) return true;
    fprintf(cli_remarks(), "All keys of table '%s' will be deleted permanently. Type its name to confirm: ", name);
    fflush(stdout);
    if (fgets(line, sizeof line, stdin) != NULL) line[strcspn(line, "\r\n")] = 0;
    if (strcmp(line, name) == 0) return true;
    cli_error("nothing was dropped: that is not its name (in scripts, use --yes)");
    return false;
}

static int drop(const char *name)
{
    char path[300];
    int n = snprintf(path, sizeof path, "/api/tables?name=%s%s", name, options.force ? "&force=yes" : "");
    if (options.if_epoch != 0) snprintf(path + n, sizeof path - (size_t)n, "&if-epoch=%" PRIu64, options.if_epoch);
    if (!confirmed(name)) return EXIT_FAILED;
    json_t *answer = ask("DELETE", path, NULL);
    if (answer == NULL) return EXIT_FAILED;
    cli_say("table '%s' is dropped; its rows are being removed\n", name);
    CLI_RESULT(FIELD("dropped", name));
    if (text(answer, "warning")[0] != 0) fprintf(cli_remarks(), "%s\n", text(answer, "warning"));
    json_decref(answer);
    return EXIT_OK;
}

/* ---- repartition ---- */

#define LOOK_MS 300

static uint64_t keys_of(const struct cluster *c, uint64_t table)
{
    uint64_t keys = 0;
    size_t i, k;
    json_t *r;
    for (i = 0; i < c->count; i++)
        json_array_foreach(json_object_get(c->nodes[i].status, "replicas"), k,
                           r) if (num(r, "table") == table && strcmp(text(r, "role"), "leader") == 0)
            keys += num(r, "keys");
    /* Each replica of a multi table leads itself. */
    const json_t *t = find(json_object_get(c->seen, "tables"), "id", table);
    return strcmp(text(t, "replication"), "multi") == 0 ? keys / MAX(num(t, "replicas"), 1) : keys;
}

/* Shows how far it is until it has ended. */
static int follow(const char *name)
{
    char path[200];
    snprintf(path, sizeof path, "/api/tables?name=%s", name);
    for (char said[24] = "";;) { /* how the last reason began: numbers further on may change all the time */
        struct cluster c = {0};
        json_t *t = ask("GET", path, NULL);
        if (t == NULL) return EXIT_FAILED;
        uint64_t next = num(t, "successor");
        bool given_up = json_is_true(json_object_get(t, "given-up"));
        const char *refused = text(t, "refused");
        if (next == 0 || given_up) {
            given_up = given_up || refused[0] != 0;
            cli_say("\r%-60s\n", given_up ? "abandoned: the table is unchanged" : "done");
            if (refused[0] != 0) cli_error("%s", refused);
            else if (next == 0) print_table(t);
            json_decref(t);
            return given_up ? EXIT_FAILED : EXIT_OK;
        }
        if (text(t, "waits")[0] != 0 && strncmp(text(t, "waits"), said, sizeof said - 1) != 0) {
            fprintf(cli_remarks(), "\r%s\n", text(t, "waits"));
            snprintf(said, sizeof said, "%s", text(t, "waits"));
        }
        if (isatty(STDOUT_FILENO) && load_cluster(options.address, &c) == EXIT_OK) {
            ask_all(&c, STATUS_PATH);
            char copied[32], all[32];
            uint64_t keys = keys_of(&c, num(t, "id"));
            cli_say("\r%s of %s keys are in their new partitions ", cli_thousands(MIN(keys_of(&c, next), keys), copied),
                    cli_thousands(keys, all));
            fflush(stdout);
            free_cluster(&c);
        }
        json_decref(t);
        usleep(LOOK_MS * 1000);
    }
}

static int repartition(const char *name)
{
    char path[200];
    snprintf(path, sizeof path, "/api/repartition?name=%s", name);
    json_t *request = options.cancel ? NULL : request_of(name);
    if (request == NULL && !options.cancel) return EXIT_FAILED;
    json_t *answer = options.cancel ? ask("DELETE", path, NULL) : ask("POST", "/api/repartition", request);
    json_decref(request);
    if (answer == NULL) return EXIT_FAILED;
    json_decref(answer);
    CLI_RESULT(FIELD("name", name));
    cli_say(options.cancel ? "table '%s' stays as it is\n" : "table '%s' is being repartitioned\n", name);
    return options.cancel || options.leave ? EXIT_OK : follow(name);
}

/* ---- tenants ---- */

static json_t *ask_tenants(const char *name)
{
    char path[200];
    snprintf(path, sizeof path, "/api/tenants?name=%s", name);
    return ask("GET", path, NULL);
}

static int tenants(const char *name)
{
    json_t *answer = ask_tenants(name), *t;
    size_t i;
    if (answer == NULL) return EXIT_FAILED;
    if (cli_json) {
        print_json(answer);
    } else {
        cli_say("%-30s %10s  %-11s  on\n", "tenant", "partitions", "state");
        json_array_foreach(json_object_get(answer, "tenants"), i, t)
        {
            cli_say("%-30s %10" PRIu64 "  %-11s  %s\n", text(t, "tenant"), num(t, "partitions"), text(t, "state"),
                    text(t, "on"));
        }
    }
    json_decref(answer);
    return EXIT_OK;
}

/* Of those named, how many are in that state? */
static size_t in_state(const json_t *answer, char **names, int count, const char *state)
{
    size_t i, n = 0;
    json_t *t;
    json_array_foreach(json_object_get(answer, "tenants"), i, t)
    {
        if (strcmp(text(t, "state"), state) != 0) continue;
        for (int k = 0; k < count; k++) {
            struct buf name = {0}; /* as the answer has it */
            if (cli_json) buf_put_bytes(&name, bytes_str(names[k]));
            else cli_escape(bytes_str(names[k]), &name);
            n += bytes_equal(buf_view(&name), bytes_str(text(t, "tenant")));
            buf_deinit(&name);
        }
    }
    return n;
}

/* Until they are split off and have moved. False: the error is printed. */
static bool follow_tenants(const char *name, char **names, int count)
{
    for (bool said = false;; usleep(LOOK_MS * 1000)) {
        json_t *answer = ask_tenants(name);
        if (answer == NULL) return false;
        size_t stuck = in_state(answer, names, count, "lacks-nodes");
        size_t moving = in_state(answer, names, count, "moving");
        size_t left = in_state(answer, names, count, "splitting") + moving;
        if (!said && moving != 0 && json_is_true(json_object_get(answer, "moves_paused"))) {
            fprintf(cli_remarks(), "waiting, as all moves are paused: cairn moves resume\n");
            fflush(stdout);
            said = true;
        }
        json_decref(answer);
        if (left != 0) continue;
        if (stuck != 0)
            cli_error("they are assigned, but their place has too few nodes now: they move when it has enough");
        return stuck == 0;
    }
}

static int assign(const char *name, char **names, int count, bool assigned)
{
    json_t *request = json_pack("{s:s}", "name", name), *list = json_array();
    for (int i = 0; i < count; i++) json_array_append_new(list, json_string(names[i]));
    json_object_set_new(request, "tenants", list);
    if (options.on != NULL) json_object_set_new(request, "on", json_string(options.on));
    if (options.if_epoch != 0) json_object_set_new(request, "if-epoch", json_integer((json_int_t)options.if_epoch));
    json_t *answer = ask(assigned ? "POST" : "DELETE", "/api/tenants", request);
    json_decref(request);
    if (answer == NULL) return EXIT_FAILED;
    json_decref(answer);
    if (assigned && !options.leave && !follow_tenants(name, names, count)) return EXIT_FAILED;
    CLI_RESULT(FIELD("name", name), FIELD(assigned ? "assigned" : "unassigned", (uint64_t)count));
    cli_say("table '%s': %d tenant%s %s\n", name, count, count == 1 ? "" : "s",
            !assigned       ? "will share partitions again, once these are small enough"
            : options.leave ? "will get dedicated partitions"
                            : "with dedicated partitions");
    return EXIT_OK;
}

/* ---- salted keys ---- */

static const json_t *salted_key(const json_t *table, const char *key)
{
    const json_t *salted;
    size_t i;
    json_array_foreach(json_object_get(table, "salted"), i, salted)
    {
        if (strcmp(text(salted, "key"), key) == 0) return salted;
    }
    return NULL;
}

/* Until the key is salted, or whole. */
static int follow_salt(const char *name, const char *key, bool salts)
{
    char path[200];
    snprintf(path, sizeof path, "/api/tables?name=%s", name);
    for (;; usleep(LOOK_MS * 1000)) {
        json_t *t = ask("GET", path, NULL);
        if (t == NULL) return EXIT_FAILED;
        const json_t *is = salted_key(t, key);
        bool salted = strcmp(text(is, "state"), "salted") == 0, ended = is == NULL || salted;
        if (salted)
            cli_say("table '%s': the %s is salted, in %" PRIu64 " parts\n", name, text(is, "as"), num(is, "parts"));
        else if (ended && !salts) cli_say("table '%s': the key is whole again\n", name);
        else if (ended) cli_error("%s", text(t, "refused")[0] != 0 ? text(t, "refused") : "it was unsalted meanwhile");
        json_decref(t);
        if (ended) return salted == salts ? EXIT_OK : EXIT_FAILED;
    }
}

static int salt(const char *name, const char *key, bool salts)
{
    json_t *request = request_of(name);
    if (request == NULL) return EXIT_FAILED;
    json_object_set_new(request, "key", json_string(key));
    if (options.parts != 0) json_object_set_new(request, "parts", json_integer((json_int_t)options.parts));
    if (options.as != NULL) json_object_set_new(request, "as", json_string(options.as));
    json_t *answer = ask(salts ? "POST" : "DELETE", "/api/salted", request);
    json_decref(request);
    if (answer == NULL) return EXIT_FAILED;
    json_decref(answer);
    CLI_RESULT(FIELD("name", name), FIELD(salts ? "salted" : "unsalted", key));
    if (!options.leave) return follow_salt(name, key, salts);
    cli_say("table '%s': the key is being %s\n", name, salts ? "salted" : "unsalted");
    return EXIT_OK;
}

/* The nodes are asked in JSON, which has no other texts than UTF-8. */
static bool all_text(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        json_t *text = json_string(argv[i]);
        json_decref(text);
        if (text != NULL) continue;
        cli_error("argument %d is not UTF-8: for such keys and tenants use TABLE … with a Redis client", i);
        return false;
    }
    return true;
}

int table_main(int argc, char **argv)
{
    struct cli_option all[OWN_OPTIONS + TABLE_OPTION_COUNT];
    size_t count = all_options(all);
    memset(&options, 0, sizeof options);
    options.address = DEFAULT_ADDRESS;
    if (!all_text(argc, argv)) return EXIT_USAGE;
    if (!cli_options(all, count, &argc, argv, argc)) return EXIT_USAGE;
    const char *verb = argc > 1 ? argv[1] : "", *name = argc > 2 ? argv[2] : NULL;
    struct table_definition unused;
    struct error err = {0};
    definition_init(&unused);
    if (name == NULL && strcmp(verb, "list") == 0) return list();
    if (name != NULL && definition_name(&unused, bytes_str(name), &err) != ST_OK) {
        cli_error("%s", err.text);
        return EXIT_USAGE;
    }
    bool assigns = strcmp(verb, "assign") == 0;
    if (argc > 3 && (assigns || strcmp(verb, "unassign") == 0)) return assign(name, argv + 3, argc - 3, assigns);
    bool salts = strcmp(verb, "salt") == 0;
    if (argc == 4 && (salts || strcmp(verb, "unsalt") == 0)) return salt(name, argv[3], salts);
    if (argc > 3) {
        cli_error("'%.80s' is not expected here: --help says what is", argv[3]);
        return EXIT_USAGE;
    }
    if (name != NULL && strcmp(verb, "tenants") == 0) return tenants(name);
    if (name != NULL && strcmp(verb, "show") == 0) return show(name);
    if (name != NULL && strcmp(verb, "create") == 0) return change(name, true);
    if (name != NULL && strcmp(verb, "alter") == 0) return change(name, false);
    if (name != NULL && strcmp(verb, "drop") == 0) return drop(name);
    if (name != NULL && strcmp(verb, "repartition") == 0) return repartition(name);
    cli_error("usage: cairn table list; cairn table create, show, alter, repartition, drop or tenants NAME; "
              "cairn table assign or unassign NAME TENANT …; or cairn table salt or unsalt NAME KEY");
    return EXIT_USAGE;
}
