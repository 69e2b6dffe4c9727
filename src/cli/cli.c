/* cli.c - options, errors and numbers of the commands.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/cli.h"
#include "base/units.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/release.h"
#include "cli/connection.h"
#include "cli/escape.h"
#include "cli/result.h"
#include "env/real.h"
#include "node/address_list.h"
#include "node/settings.h"
#include "wire/http/http.h"

void cli_error(const char *fmt, ...)
{
    char text[1200];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    for (char *p = text; *p != 0; p++)
        if (*p == '\n' || *p == '\r') *p = ' ';
    fflush(stdout);
    struct buf escaped = {0};
    cli_escape(bytes_str(text), &escaped);
    fprintf(stderr, "cairn: %.*s\n", (int)escaped.n, (const char *)escaped.p);
    buf_deinit(&escaped);
    fflush(stderr);
}

static const struct cli_option version_options[] = {CLI_JSON_OPTION};

void version_help(void) { cli_options_help(version_options, ARRAY_COUNT(version_options)); }

int version_main(int argc, char **argv)
{
    if (!cli_options(version_options, ARRAY_COUNT(version_options), &argc, argv, 0)) return EXIT_USAGE;
    cli_say("cairn %s\n", CAIRN_VERSION);
    CLI_RESULT(FIELD("version", CAIRN_VERSION));
    return EXIT_OK;
}

unsigned cli_cores(void) { return (unsigned)env_real_limits().cores; }

/* ---- options ---- */

struct names {
    const struct cli_option *options;
    size_t count;
};
static const char *next_option(void *ctx, size_t at)
{
    const struct names *n = ctx;
    return at < n->count ? n->options[at].name : NULL;
}

static const struct cli_option *option_find(const struct cli_option *options, size_t count, const char *name, size_t n)
{
    for (size_t i = 0; i < count; i++)
        if (strlen(options[i].name) == n && memcmp(options[i].name, name, n) == 0) return &options[i];
    return NULL;
}

static bool connects(const struct cli_option *options, size_t count)
{
    return option_find(options, count, "address", strlen("address")) != NULL;
}

static void number_format(enum cli_option_type type, uint64_t v, char out[32])
{
    static const enum setting_type like[] = {
        [CLI_NUMBER] = SETTING_NUMBER, [CLI_SIZE] = SETTING_SIZE, [CLI_DURATION] = SETTING_DURATION};
    setting_format(&(struct setting){.type = like[type]}, v, out, 32);
}

static bool option_set(const struct cli_option *o, const char *value)
{
    static const char *const like[] = {
        [CLI_NUMBER] = "a number", [CLI_SIZE] = "a size such as 64KiB", [CLI_DURATION] = "a time such as 10s"};
    uint64_t n = 0;
    bool good = true;
    if (o->type == CLI_TEXT || o->type == CLI_ADDRESS) {
        struct error err = {0};
        if (value[0] != 0 && o->type == CLI_ADDRESS && address_list_check(value, &err) != ST_OK) {
            cli_error("--%s: %s", o->name, err.text);
            return false;
        }
        if (value[0] == 0) cli_error("--%s has no value: give %s", o->name, o->argument);
        *(const char **)o->out = value;
        return value[0] != 0;
    }
    if (o->type == CLI_NUMBER) good = parse_number(value, &n);
    else if (o->type == CLI_SIZE) good = parse_size(value, &n);
    else good = parse_duration_ns(value, &n);
    if (!good) {
        cli_error("--%s: '%.60s' is not %s", o->name, value, like[o->type]);
        return false;
    }
    if (n < o->min || (o->max != 0 && n > o->max)) {
        char low[32], high[32];
        number_format(o->type, o->min, low);
        number_format(o->type, o->max, high);
        if (o->max != 0) cli_error("--%s: %.60s is out of range: give %s to %s", o->name, value, low, high);
        else cli_error("--%s: %.60s is too small: give %s or more", o->name, value, low);
        return false;
    }
    *(uint64_t *)o->out = n;
    return true;
}

static bool option_take(const struct cli_option *options, size_t count, int argc, char **argv, int *at)
{
    const char *arg = argv[*at] + 2, *equals = strchr(arg, '=');
    size_t n = equals != NULL ? (size_t)(equals - arg) : strlen(arg);
    const struct cli_option *o = option_find(options, count, arg, n);
    size_t shared_count;
    const struct cli_option *shared = connection_options(&shared_count);
    if (o == NULL && connects(options, count)) o = option_find(shared, shared_count, arg, n);
    if (o == NULL) {
        char word[64];
        snprintf(word, sizeof word, "%.*s", (int)MIN(n, sizeof word - 1), arg);
        const char *near = nearest_word(word, next_option, &(struct names){options, count});
        if (near != NULL) cli_error("there is no option --%s. Did you mean --%s?", word, near);
        else cli_error("there is no option --%s: --help lists them", word);
        return false;
    }
    if (o->type == CLI_FLAG) {
        if (equals != NULL) cli_error("--%s takes no value", o->name);
        *(bool *)o->out = true;
        return equals == NULL;
    }
    if (equals == NULL && *at + 1 >= argc) {
        cli_error("--%s needs a value: --%s %s", o->name, o->name, o->argument);
        return false;
    }
    return option_set(o, equals != NULL ? equals + 1 : argv[++*at]);
}

/* An environment file has both. Whoever sets another CAIRN_ADDRESS afterwards means that one alone. */
static bool begins_with_address(const char *nodes, const char *address)
{
    return nodes != NULL && strncmp(nodes, address, strlen(address)) == 0 && nodes[strlen(address)] == ',';
}

static bool take_address_variable(const struct cli_option *address)
{
    const char *value = getenv("CAIRN_ADDRESS"), *nodes = getenv("CAIRN_NODES");
    struct error err = {0};
    if (value == NULL || value[0] == 0) return true;
    if (address->type == CLI_ADDRESS && begins_with_address(nodes, value)) value = nodes;
    if (address->type == CLI_ADDRESS && address_list_check(value, &err) != ST_OK) {
        cli_error("%s: %s", value == nodes ? "CAIRN_NODES" : "CAIRN_ADDRESS", err.text);
        return false;
    }
    *(const char **)address->out = value;
    return true;
}

bool cli_options(const struct cli_option *options, size_t count, int *argc, char **argv, int args_max)
{
    const struct cli_option *address = option_find(options, count, "address", strlen("address"));
    const char *default_address = address != NULL ? *(const char **)address->out : NULL;
    int kept = 1;
    bool rest = false;
    for (int i = 1; i < *argc; i++) {
        if (!rest && strcmp(argv[i], "--") == 0) {
            rest = true;
        } else if (!rest && strncmp(argv[i], "--", 2) == 0) {
            if (!option_take(options, count, *argc, argv, &i)) return false;
        } else {
            if (kept > args_max) {
                cli_error("'%.80s' is not expected here: --help says what is", argv[i]);
                return false;
            }
            argv[kept++] = argv[i];
        }
    }
    *argc = kept;
    if (address == NULL) return true;
    bool given = *(const char **)address->out != default_address;
    if ((!given && !take_address_variable(address)) || !connection_prepare()) return false;
    if (address->type == CLI_ADDRESS) *(const char **)address->out = connection_choose(*(const char **)address->out);
    return true;
}

/* ---- numbers for people ---- */

const char *cli_thousands(uint64_t n, char out[32])
{
    char digits[24];
    int len = snprintf(digits, sizeof digits, "%llu", (unsigned long long)n), at = 0;
    for (int i = 0; i < len; i++) {
        if (i != 0 && (len - i) % 3 == 0) out[at++] = ',';
        out[at++] = digits[i];
    }
    out[at] = 0;
    return out;
}

static const char *scaled(double v, double step, const char *const *units, size_t count, char out[32])
{
    size_t i = 0;
    for (; i + 1 < count && v >= step; i++) v /= step;
    snprintf(out, 32, i == 0 ? "%.0f %s" : v < 10 ? "%.2f %s" : v < 100 ? "%.1f %s" : "%.0f %s", v, units[i]);
    return out;
}

const char *cli_bytes(uint64_t n, char out[32])
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    return scaled((double)n, 1024, units, ARRAY_COUNT(units), out);
}

const char *cli_time(uint64_t ns, char out[32])
{
    static const char *const units[] = {"ns", "us", "ms", "s"};
    return scaled((double)ns, 1000, units, ARRAY_COUNT(units), out);
}

/* ---- HTTP ---- */

struct call {
    struct env_loop *loop;
    struct buf *out;
    struct error *err;
    int status;
    bool tls_failed;
};

static void on_answer(void *ctx, int status, struct bytes body, const char *why_not)
{
    struct call *c = ctx;
    c->status = status;
    if (status == 0)
        error_set(c->err, c->tls_failed ? ST_DENIED : ST_UNAVAILABLE, "%s", why_not != NULL ? why_not : "no answer");
    else buf_put_bytes(c->out, body);
    env_real_loop_stop(c->loop);
}

int cli_http(const char *address, const char *method, const char *path, struct bytes body, uint64_t timeout_ns,
             struct buf *out, struct error *err)
{
    struct env *env = env_real_new();
    struct call c = {.loop = env_real_loop_new(env), .out = out, .err = err};
    http_call_start(c.loop, &(struct http_call_options){address, method, path, NULL, body, 64u << 20, timeout_ns,
                                                        .done = on_answer, .ctx = &c, .out_tls_failed = &c.tls_failed});
    env_real_loop_run(c.loop);
    env_real_loop_free(c.loop);
    env_real_free(env);
    return c.status;
}

void cli_refusal(const char *address, int status, struct bytes body, const struct error *err)
{
    json_t *answer = json_loadb((const char *)body.p, body.n, 0, NULL);
    const char *why = json_string_value(json_object_get(answer, "error"));
    if (status == 0 && err->status == ST_DENIED) cli_error("%s can't be asked: %s", address, err->text);
    else if (status == 0)
        cli_error("no node answers at %s (%s): is it running there? --address HOST:PORT asks another one", address,
                  err->text);
    else if (status == 200) cli_error("the answer of %s can't be read", address);
    else if (why != NULL) cli_error("%s%s", why, status == 401 ? connection_login_hint() : "");
    else
        cli_error("%s answered with HTTP status %d: %.*s", address, status, (int)MIN(body.n, 300u),
                  body.n != 0 ? (const char *)body.p : "");
    json_decref(answer);
}
