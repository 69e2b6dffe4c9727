/* why.c - cairn why: asks the record why it was slow, what got slower, who changed something, and what failed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each question is a SQL function, whose rows come as JSON objects. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "backup/backup.h"
#include "base/units.h"
#include "cli/cli.h"
#include "cli/client/sql_client.h"
#include "cli/escape.h"
#include "cli/help.h"
#include "cli/result.h"
#include "scalar/value/scalar.h"

enum { ROWS_MAX = 1000, SHOWN_ROWS_MAX = 20, SHOWN_TEXT_BYTES = 400, DAY_S = 86400 };

static struct {
    const char *address, *database, *at, *since;
    uint64_t span_ns;
} options;
static const struct cli_option option_table[] = {
    {"at", CLI_TEXT, &options.at, "TIME",
     "the middle of the time to explain: 14:02 by this machine's clock, a date and time, or an age [now]"},
    {"span", CLI_DURATION, &options.span_ns, "TIME", "the length of that time [5m]", NS_PER_S, NS_PER_S * 14 * DAY_S},
    {"since", CLI_TEXT, &options.since, "TIME",
     "from when: an age such as 90m, 14:02, or a date and time [1d; changes: 14d]"},
    {"database", CLI_TEXT, &options.database, "NAME", "the database to connect to, whose tables it can name [cairn]"},
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]"},
    CLI_JSON_OPTION,
};

void why_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    cli_help_text("\nExamples: cairn why --at 14:02\n"
                  "          cairn why slow --at '2027-01-08 14:02' --span 1h\n"
                  "          cairn why slower --since 3h\n"
                  "          cairn why changed orders\n"
                  "          cairn why failed --since 2027-01-08T14:02:00Z\n");
}

/* ---- times ---- */

static bool is_local_time(const char *text, const char *format, int days_ago, time_t *out)
{
    struct tm parts;
    time_t now = time(NULL);
    localtime_r(&now, &parts);
    parts.tm_sec = 0;
    const char *end = strptime(text, format, &parts);
    if (end == NULL || *end != 0) return false;
    parts.tm_mday -= days_ago;
    parts.tm_isdst = -1;
    *out = mktime(&parts);
    return true;
}

/* Appends the time as SQL. A time of day that has not come yet is yesterday's. */
static bool put_time(const char *option, const char *text, struct buf *sql)
{
    static const char *const formats[] = {"%H:%M", "%T", "%F %H:%M", "%F %T", "%FT%H:%M", "%FT%T"};
    uint64_t number = 0;
    time_t local = 0;
    if (text == NULL) {
        buf_printf(sql, "NULL");
        return true;
    }
    if (parse_duration_ns(text, &number)) {
        buf_printf(sql, "now() - interval '%" PRIu64 " seconds'", (uint64_t)(number / NS_PER_S));
        return true;
    }
    for (size_t i = 0; i < ARRAY_COUNT(formats); i++)
        if (is_local_time(text, formats[i], 0, &local) && local > time(NULL) && formats[i][1] != 'F')
            is_local_time(text, formats[i], 1, &local);
    if (local > 0) number = (uint64_t)local;
    else if (!backup_time_parse(text, &number) || number == 0) {
        cli_error("--%s: '%.60s' is not a time such as 14:02, 2027-01-08T14:02:00Z or 90m", option, text);
        return false;
    }
    buf_printf(sql, "to_timestamp(%" PRIu64 ")", number);
    return true;
}

/* ---- rows in words ---- */

static const char *text(const json_t *row, const char *name)
{
    const char *value = json_string_value(json_object_get(row, name));
    return value != NULL ? value : "";
}

static double number(const json_t *row, const char *name) { return json_number_value(json_object_get(row, name)); }

/* Prints nothing for an empty field. */
static void print_field(const char *before, const json_t *row, const char *name, const char *after)
{
    struct buf escaped = {0};
    struct bytes whole = bytes_str(text(row, name)), shown = utf8_clip(whole, SHOWN_TEXT_BYTES);
    cli_escape(shown, &escaped);
    if (escaped.n != 0)
        printf("%s%.*s%s%s", before, (int)escaped.n, (const char *)escaped.p, shown.n < whole.n ? "…" : "", after);
    buf_deinit(&escaped);
}

/* The session's zone is UTC, and the time is shown in this machine's. */
static void print_time(const json_t *row, const char *name, const char *format)
{
    struct tm parts = {0};
    char shown[48] = "?";
    if (strptime(text(row, name), "%FT%T", &parts) != NULL) {
        time_t second = timegm(&parts);
        strftime(shown, sizeof shown, format, localtime_r(&second, &parts));
    }
    printf("%s", shown);
}

static void print_project(const json_t *row)
{
    if (strcmp(text(row, "project"), "default") != 0) print_field(", project ", row, "project", "");
}

static void print_cause(const json_t *row)
{
    printf("%.0f. %s, ", number(row, "rank"), text(row, "cause"));
    print_time(row, "began", "%T to ");
    print_time(row, "ended", "%T %Z");
    if (number(row, "seconds") >= 0.05) printf(", %.1f s lost", number(row, "seconds"));
    print_project(row);
    print_field("\n   ", row, "object", "");
    print_field("\n   ", row, "query", "");
    print_field("\n   ", row, "summary", "");
    print_field("\n   ", row, "advice", "\n");
}

static void print_slowdown(const json_t *row)
{
    printf("%.1f times slower, from %.2f ms to %.2f ms", number(row, "factor"), number(row, "before_ms"),
           number(row, "now_ms"));
    print_project(row);
    print_field("\n   ", row, "query", "");
    if (json_is_true(json_object_get(row, "plan_changed"))) {
        printf("\n   Its plan has changed.");
        print_field(" It read ", row, "reads_before", ".");
        print_field(" It now reads ", row, "reads_now", ".");
    }
    printf("\n");
}

static void print_change(const json_t *row)
{
    print_time(row, "time", "%F %T %Z");
    print_field(", by ", row, "usename", "");
    print_project(row);
    print_field(": ", row, "object", "");
    print_field("\n   ", row, "detail", "");
    printf("\n");
}

static void print_failure(const json_t *row)
{
    print_time(row, "last", "%F %T %Z");
    printf(", %.0f time%s", number(row, "count"), number(row, "count") == 1 ? "" : "s");
    print_field(", user ", row, "usename", "");
    print_project(row);
    print_field(": ", row, "protocol", "");
    print_field(" ", row, "code", "");
    print_field(" ", row, "reason", "");
    print_field("\n   ", row, "job", "");
    print_field("\n   ", row, "query", "");
    printf("\n");
}

static const struct question {
    const char *word, *function, *list, *none;
    void (*print)(const json_t *row);
} questions[] = {
    {"slow", "why", "causes", "Nothing was slower than usual.", print_cause},
    {"slower", "slower", "statements", "No statement has become slower.", print_slowdown},
    {"changed", "who_changed", "changes", "The record has no such change.", print_change},
    {"failed", "failures", "failures", "Nothing has failed.", print_failure},
};

/* ---- asking ---- */

struct answer {
    json_t *rows, *warnings, *missing_nodes;
};

static void take_row(void *ctx, const struct bytes *values, size_t count)
{
    json_t *row = count == 1 ? json_loadb((const char *)values[0].p, values[0].n, 0, NULL) : NULL;
    if (row != NULL) json_array_append_new(((struct answer *)ctx)->rows, row);
}

static void take_notice(void *ctx, const char *severity, const char *message)
{
    struct answer *answer = ctx;
    json_array_append_new(answer->warnings, cli_json_text(message));
    if (strncmp(message, "node ", strlen("node ")) == 0 &&
        strstr(message, "its part of the record is left out") != NULL)
        json_array_append_new(answer->missing_nodes, cli_json_number(strtoull(message + strlen("node "), NULL, 10)));
    cli_error("%s", message);
}

static bool put_arguments(const struct question *question, const char *name, struct buf *sql)
{
    if (question == questions) {
        bool ok = put_time("at", options.at, sql);
        if (options.span_ns != 0)
            buf_printf(sql, ", interval '%" PRIu64 " seconds'", (uint64_t)(options.span_ns / NS_PER_S));
        return ok;
    }
    if (name != NULL) {
        buf_printf(sql, "convert_from(decode('");
        for (; *name != 0; name++) buf_printf(sql, "%02x", (uint8_t)*name);
        buf_printf(sql, "', 'hex'), 'UTF8'), ");
    } else if (question->print == print_change) {
        buf_printf(sql, "NULL, ");
    }
    return put_time("since", options.since, sql);
}

static const struct question *choose_question(int argc, char **argv)
{
    const struct question *question = questions, *end = questions + ARRAY_COUNT(questions);
    while (question < end && strcmp(question->word, argc > 1 ? argv[1] : "slow") != 0) question++;
    if (question == end || (argc > 2 && question->print != print_change))
        cli_error("write: cairn why [slow | slower | changed [NAME] | failed]");
    else if (question == questions && options.since != NULL)
        cli_error("--since is not for 'cairn why slow': use --at and --span");
    else if (question != questions && (options.at != NULL || options.span_ns != 0))
        cli_error("--at and --span are not for 'cairn why %s': use --since", question->word);
    else return question;
    return NULL;
}

static void print_answer(const struct question *question, const json_t *rows)
{
    size_t count = json_array_size(rows);
    if (count == 0) printf("%s\n", question->none);
    for (size_t i = 0; i < MIN(count, (size_t)SHOWN_ROWS_MAX); i++) question->print(json_array_get(rows, i));
    if (count > SHOWN_ROWS_MAX)
        printf("There are more: --json gives up to %d, and cairn.%s() all.\n", ROWS_MAX, question->function);
}

static int ask(const struct question *question, const char *sql)
{
    struct answer answer = {json_array(), json_array(), json_array()};
    struct sql_client *client = NULL;
    struct error err = {0};
    enum status st = sql_client_open(options.address, options.database, &client, &err);
    if (st == ST_OK)
        st = sql_client_query(
            client, sql, &(struct sql_client_handler){.row = take_row, .notice = take_notice, .ctx = &answer}, &err);
    sql_client_close(client);
    if (st != ST_OK) cli_error("%s", err.text);
    else if (!cli_json) print_answer(question, answer.rows);
    json_t *result = CLI_OBJECT(FIELD(question->list, answer.rows), FIELD("missing_nodes", answer.missing_nodes),
                                FIELD("warnings", answer.warnings));
    if (st == ST_OK) cli_result_merge(result);
    else json_decref(result);
    return st == ST_OK ? EXIT_OK : EXIT_FAILED;
}

int why_main(int argc, char **argv)
{
    options = (typeof(options)){DEFAULT_ADDRESS, "cairn"};
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 2)) return EXIT_USAGE;
    const struct question *question = choose_question(argc, argv);
    if (question == NULL) return EXIT_USAGE;
    struct buf sql = {0};
    buf_printf(&sql, "SET timezone = 'UTC'; SELECT to_json(r) FROM cairn.%s(", question->function);
    bool ok = put_arguments(question, argc > 2 ? argv[2] : NULL, &sql);
    buf_printf(&sql, ") r LIMIT %d%c", ROWS_MAX, 0);
    int code = ok ? ask(question, (const char *)sql.p) : EXIT_USAGE;
    buf_deinit(&sql);
    return code;
}
