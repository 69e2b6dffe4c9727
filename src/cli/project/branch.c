/* branch.c - cairn branch: its options, and the suffixed branches, which SQL's functions list and drop.
 * SPDX-License-Identifier: Apache-2.0
 *
 * branch_project.h does the work for all other branches. */
#include "cli/project/branch.h"

#include <stdio.h>
#include <stdlib.h>

#include "cli/cli.h"
#include "cli/client/sql_client.h"
#include "cli/connection.h"
#include "cli/escape.h"
#include "cli/project/branch_project.h"
#include "cli/result.h"
#include "scalar/value/value.h"
#include "sql/branch/diff.h"

static struct {
    const char *address, *project, *mask, *database, *at, *expires_in;
    bool since_branching, if_exists;
} options;
static const struct cli_option option_table[] = {
    {"project", CLI_TEXT, &options.project, "NAME", "the branch's parent [the project that this user logs in to]", 0,
     0},
    {"mask", CLI_TEXT, &options.mask, "FILE",
     "create, reset: a list of what the branch keeps or replaces, or a SQL script", 0, 0},
    {"at", CLI_TEXT, &options.at, "TIME",
     "create, reset: such as -5m, or 2030-01-31T12:00:00Z; UTC unless it has a zone [now]", 0, 0},
    {"expires-in", CLI_TEXT, &options.expires_in, "TIME",
     "create: drops the branch after so long, such as 2h or 7d [never]", 0, 0},
    {"since-branching", CLI_FLAG, &options.since_branching, NULL,
     "diff: compares with the parent as it was at the branch's moment", 0, 0},
    {"if-exists", CLI_FLAG, &options.if_exists, NULL, "drop: it is no error if there is no such branch", 0, 0},
    {"database", CLI_TEXT, &options.database, "NAME", "for a suffixed branch: a SQL database to log in to [cairn]", 0,
     0},
    CLI_JSON_OPTION,
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
};

void branch_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    cli_help_text("\nExample: cairn branch create rehearsal > rehearsal.env\n"
                  "         cairn branch create pr42 --project shop --expires-in 2d > pr42.env\n"
                  "         cairn branch draft-mask --project shop > shop.mask\n");
}

/* ---- queries ---- */

static void keep_row(void *ctx, const struct bytes *values, size_t count)
{
    struct text_rows *all = ctx;
    all->rows = arena_grow(all->arena, all->rows, all->count, sizeof *all->rows);
    const char **row = all->rows[all->count++] = ARENA_ARRAY(all->arena, const char *, count);
    for (size_t i = 0; i < count; i++) row[i] = values[i].n != 0 ? arena_string(all->arena, values[i]) : "";
}

static void print_notice(void *ctx, const char *severity, const char *message) { cli_error("%s", message); }

static enum status text_rows_read(struct sql_client *client, const char *sql, struct arena *arena,
                                  struct text_rows *out, struct error *err)
{
    *out = (struct text_rows){arena};
    return sql_client_query(client, sql,
                            &(struct sql_client_handler){.row = keep_row, .notice = print_notice, .ctx = out}, err);
}

static const char *converted(struct arena *arena, const char *text, void (*convert)(struct bytes text, struct buf *out))
{
    struct buf result = {0};
    convert(bytes_str(text), &result);
    const char *kept = result.n != 0 ? arena_string(arena, buf_view(&result)) : "";
    buf_deinit(&result);
    return kept;
}

static const char *literal_of(struct arena *arena, const char *text)
{
    return text != NULL ? converted(arena, text, sql_quote_literal) : "NULL";
}

const char *printable_of(struct arena *arena, const char *text) { return converted(arena, text, cli_escape); }

struct command {
    struct sql_client *client;
    const char *name; /* of the branch; NULL: all */
    struct arena arena;
    struct error err;
};

/* ---- suffixed branches ---- */

enum { BRANCH, STATE, BRANCHED_AT, EXPIRES_AT, KIND, SOURCE, NAME, REDIS_DATABASE };

static enum status read_parts(struct command *c, struct text_rows *out)
{
    const char *sql = arena_printf(
        &c->arena,
        "SELECT branch, state, to_json(branched_at) #>> '{}', to_json(date_trunc('second', expires_at)) #>> '{}', "
        "kind, source, name, redis_database FROM cairn.branches() WHERE branch = coalesce(%s, branch)",
        literal_of(&c->arena, c->name));
    enum status st = text_rows_read(c->client, sql, &c->arena, out, &c->err);
    if (st != ST_OK || out->count != 0 || c->name == NULL) return st;
    return error_set(&c->err, ST_NOT_FOUND, "there is no branch '%.80s' that this user administers", c->name);
}

static void put_url_part(struct bytes text, struct buf *out)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._";
    for (size_t i = 0; i < text.n; i++) buf_printf(out, strchr(plain, text.p[i]) != NULL ? "%c" : "%%%02X", text.p[i]);
}

static const char *address_of(struct arena *arena, const char *const *part)
{
    const char *name = converted(arena, part[NAME], put_url_part), *node = options.address;
    bool tls = connection_has_tls();
    if (strcmp(part[KIND], "database") == 0) return arena_printf(arena, "postgresql://%s/%s", node, name);
    if (strcmp(part[KIND], "MongoDB database") == 0)
        return arena_printf(arena, "mongodb://%s/%s%s", node, name, tls ? "?tls=true" : "");
    if (strcmp(part[KIND], "bucket") == 0) return arena_printf(arena, "http%s://%s/%s", tls ? "s" : "", node, name);
    if (strcmp(part[KIND], "topic") == 0) return arena_printf(arena, "kafka://%s/%s", node, name);
    if (part[REDIS_DATABASE][0] == 0) return arena_printf(arena, "TABLE USE %s", name);
    return arena_printf(arena, "redis%s://%s/%s", tls ? "s" : "", node, part[REDIS_DATABASE]);
}

static bool begins_branch(const struct text_rows *parts, size_t i)
{
    return i == 0 || strcmp(parts->rows[i][BRANCH], parts->rows[i - 1][BRANCH]) != 0;
}

static void print_text(const struct text_rows *parts, json_t *of_projects)
{
    if (parts->count == 0 && json_array_size(of_projects) == 0) printf("There are no branches.\n");
    cli_print_project_branches(of_projects);
    for (size_t i = 0; i < parts->count; i++) {
        const char *const *part = parts->rows[i];
        if (begins_branch(parts, i))
            printf("%sBranch %s (%s), as of %s%s%s\n", i != 0 ? "\n" : "", part[BRANCH], part[STATE], part[BRANCHED_AT],
                   part[EXPIRES_AT][0] != 0 ? ", expires at " : "", part[EXPIRES_AT]);
        const char *source = arena_printf(parts->arena, "%s %s", part[KIND], printable_of(parts->arena, part[SOURCE]));
        printf("  %-30s %s\n", source, address_of(parts->arena, part));
    }
}

static void print_json(const struct text_rows *parts, json_t *of_projects)
{
    json_t *branches = json_array(), *own = NULL;
    for (size_t i = 0; i < parts->count; i++) {
        const char *const *part = parts->rows[i];
        if (begins_branch(parts, i)) {
            own = json_array();
            json_array_append_new(branches,
                                  json_pack("{ss ss ss ss? so}", "name", part[BRANCH], "state", part[STATE],
                                            "branched_at", part[BRANCHED_AT], "expires_at",
                                            part[EXPIRES_AT][0] != 0 ? part[EXPIRES_AT] : NULL, "parts", own));
        }
        json_array_append_new(own, json_pack("{ss ss ss ss}", "kind", part[KIND], "source", part[SOURCE], "name",
                                             part[NAME], "address", address_of(parts->arena, part)));
    }
    json_t *page = json_pack("{so}", "branches", branches);
    if (json_array_size(of_projects) != 0) json_object_set(page, "project_branches", of_projects);
    json_dumpf(page, stdout, JSON_INDENT(2));
    printf("\n");
    json_decref(page);
}

static enum status list(struct command *c)
{
    struct text_rows parts;
    enum status st = read_parts(c, &parts);
    if (st != ST_OK) return st;
    json_t *of_projects = c->name == NULL
                              ? cli_find_project_branches(&(struct project_branch_command){options.address}, true)
                              : NULL;
    (cli_json ? print_json : print_text)(&parts, of_projects);
    json_decref(of_projects);
    return ST_OK;
}

static enum status drop(struct command *c)
{
    const char *sql = arena_printf(&c->arena, "SELECT cairn.drop_branch(%s)", literal_of(&c->arena, c->name));
    enum status st = text_rows_read(c->client, sql, &c->arena, &(struct text_rows){0}, &c->err);
    if (st == ST_OK) CLI_RESULT(FIELD("dropped", c->name));
    if (st == ST_OK) cli_say("Branch %s is gone.\n", printable_of(&c->arena, c->name));
    return st;
}

static enum status refuse_suffixed(struct command *c)
{
    return error_set(
        &c->err, ST_UNSUPPORTED,
        "'%.80s' can only be listed and dropped, as suffixed branches are no longer made: 'cairn branch create' "
        "makes one that can be reset and compared",
        c->name);
}

/* ---- times ---- */

/* An interval goes by the node's clock. */
static const char *moment(struct arena *arena)
{
    bool is_interval = options.at != NULL && (options.at[0] == '-' || strstr(options.at, " ago") != NULL);
    if (!is_interval) return arena_printf(arena, "%s::timestamptz", literal_of(arena, options.at));
    bool has_sign = options.at[0] == '-'; /* it is for all units, as in -1h30m */
    return arena_printf(arena, "now() %c %s::interval", has_sign ? '-' : '+', literal_of(arena, options.at + has_sign));
}

/* ---- the command ---- */

static const struct verb {
    const char *name;
    bool (*run)(const struct project_branch_command *command);
    enum status (*run_for_suffixed)(struct command *c); /* may be NULL */
    int names_min, names_max;
    const char *options; /* beside --address, --json and --project, each between spaces */
} verbs[] = {{"create", cli_create_project_branch, NULL, 1, 1, " mask at expires-in "},
             {"list", cli_list_project_branches, list, 0, 1, " database "},
             {"reset", cli_reset_project_branch, refuse_suffixed, 1, 1, " database mask at "},
             {"draft-mask", cli_draft_mask, NULL, 0, 0, ""},
             {"diff", cli_diff_project_branch, refuse_suffixed, 1, 1, " database since-branching "},
             {"drop", cli_drop_project_branch, drop, 1, 1, " database if-exists "}};

/* These options chose the sources of a suffixed branch. */
static bool names_parts(int argc, char **argv)
{
    static const char *const former[] = {"--database", "--mongo-database", "--table", "--bucket", "--topic"};
    bool creates = false;
    for (int i = 1; i < argc; i++) creates |= strcmp(argv[i], "create") == 0;
    for (int i = 1; creates && i < argc; i++)
        for (size_t k = 0; k < ARRAY_COUNT(former); k++) {
            if (!bytes_equal(bytes_of(argv[i], strcspn(argv[i], "=")), bytes_str(former[k]))) continue;
            cli_error(
                "%s is gone, as suffixed branches are no longer made: without it, 'cairn branch create' copies "
                "the whole project and prints how to connect, and CREATE DATABASE with TEMPLATE copies one database",
                former[k]);
            return true;
        }
    return false;
}

static bool takes_its_options(const struct verb *verb)
{
    for (const struct cli_option *option = option_table; option < option_table + ARRAY_COUNT(option_table); option++) {
        char word[32];
        bool is_given = option->type == CLI_FLAG ? *(bool *)option->out : *(const char **)option->out != NULL;
        snprintf(word, sizeof word, " %s ", option->name);
        if (!is_given || strstr(" address project json ", word) != NULL || strstr(verb->options, word) != NULL)
            continue;
        cli_error("'cairn branch %s' takes no --%s", verb->name, option->name);
        return false;
    }
    return true;
}

static const struct verb *choose_verb(int argc, char **argv)
{
    for (const struct verb *verb = verbs; argc > 1 && verb < verbs + ARRAY_COUNT(verbs); verb++)
        if (strcmp(argv[1], verb->name) == 0 && argc - 2 >= verb->names_min && argc - 2 <= verb->names_max)
            return takes_its_options(verb) ? verb : NULL;
    cli_error("say list or draft-mask, or one of create, reset, diff and drop with the name of a branch");
    return NULL;
}

static void print_failure(const struct command *c)
{
    const char *sqlstate = c->client != NULL ? sql_client_sqlstate(c->client) : "";
    cli_error("%s", c->err.text);
    if (c->client == NULL && options.database == NULL && strstr(c->err.text, "grant 'connect'") != NULL)
        cli_error("add --database with a SQL database that this user may log in to, such as the branch's parent");
    else if (strcmp(sqlstate, "22007") == 0 && options.at != NULL)
        cli_error("times are written as in --at -5m, --at 2030-01-31T12:00:00Z and --expires-in 2h");
}

static enum status connect_sql(struct command *c)
{
    enum status st = sql_client_open(options.address, options.database != NULL ? options.database : "cairn", &c->client,
                                     &c->err);
    return st == ST_OK ? sql_client_query(c->client, "SET TimeZone = 'UTC'; SET statement_timeout = 0", NULL, &c->err)
                       : st;
}

static enum status read_times(struct command *c, json_t *out)
{
    static const char *const members[] = {"at_us", "lifetime_ms"};
    struct text_rows times;
    const char *sql = arena_printf(
        &c->arena, "SELECT (extract(epoch FROM %s) * 1000000)::int8, (extract(epoch FROM %s::interval) * 1000)::int8",
        moment(&c->arena), literal_of(&c->arena, options.expires_in));
    enum status st = text_rows_read(c->client, sql, &c->arena, &times, &c->err);
    for (size_t i = 0; st == ST_OK && times.count == 1 && i < ARRAY_COUNT(members); i++)
        if (times.rows[0][i][0] != 0)
            json_object_set_new(out, members[i], json_integer(strtoll(times.rows[0][i], NULL, 10)));
    return st;
}

/* A branch of a project may have been given the name of a suffixed one. */
static enum status find_suffixed(struct command *c, const struct verb *verb, bool *out)
{
    enum status st = c->name != NULL ? read_parts(c, &(struct text_rows){0}) : ST_OK;
    *out = st == ST_OK;
    if (st != ST_OK || c->name == NULL) return st == ST_NOT_FOUND ? ST_OK : st;
    json_t *found = cli_find_project_branches(&(struct project_branch_command){options.address, c->name}, true);
    bool is_twice = json_array_size(found) != 0;
    json_decref(found);
    *out = !is_twice;
    if (!is_twice || verb->run_for_suffixed == refuse_suffixed) return ST_OK;
    return error_set(&c->err, ST_EXISTS,
                     "two branches are named '%.80s': choose the newer one with --project, or the suffixed one with "
                     "SQL's cairn.branches and cairn.drop_branch",
                     c->name);
}

static bool run_verb(struct command *c, const struct verb *verb)
{
    struct project_branch_command command = {options.address, c->name,  options.project,   options.mask,
                                             json_object(),   cli_json, options.if_exists, options.since_branching};
    bool has_times = options.at != NULL || options.expires_in != NULL, is_suffixed = false;
    bool may_be_suffixed = options.project == NULL && verb->run_for_suffixed != NULL;
    enum status st = may_be_suffixed || has_times ? connect_sql(c) : ST_OK;
    if (st == ST_OK && may_be_suffixed) st = find_suffixed(c, verb, &is_suffixed);
    if (st == ST_OK) st = is_suffixed ? verb->run_for_suffixed(c) : has_times ? read_times(c, command.times) : ST_OK;
    if (st != ST_OK) print_failure(c);
    bool ok = st == ST_OK && (is_suffixed || verb->run(&command));
    json_decref(command.times);
    return ok;
}

int branch_main(int argc, char **argv)
{
    options.address = DEFAULT_ADDRESS;
    if (names_parts(argc, argv) || !cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 2))
        return EXIT_USAGE;
    const struct verb *verb = choose_verb(argc, argv);
    if (verb == NULL) return EXIT_USAGE;
    struct command c = {.name = argc > 2 ? argv[2] : NULL};
    bool ok = run_verb(&c, verb);
    arena_deinit(&c.arena);
    sql_client_close(c.client);
    return ok ? EXIT_OK : EXIT_FAILED;
}
