/* query.c - cairn query: one Redis command.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <string.h>

#include "base/utf8.h"
#include "cli/cli.h"
#include "cli/client/reply.h"
#include "cli/client/resp_client.h"
#include "cli/result.h"
#include "env/real.h"

static struct {
    const char *address;
    uint64_t timeout_ns;
    bool raw;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"timeout", CLI_DURATION, &options.timeout_ns, "TIME", "how long to wait for the reply [10s]", NS_PER_MS, 0},
    {"raw", CLI_FLAG, &options.raw, NULL, "prints a string reply as it is, without quotes", 0, 0},
    CLI_JSON_OPTION,
};
void query_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    printf("\nThe exit code is 1 if the reply is an error. Example: cairn query HGETALL package:bash\n");
}

struct query {
    struct env_loop *loop;
    struct resp_client client;
    struct env_timer timer;
    struct buf text;
    int code;
};

/* Takes the first element off a whole reply. An error is {"error": TEXT}, and a string that is not UTF-8 {"hex": DIGITS}. */
static json_t *json_of_part(struct bytes *in, unsigned depth)
{
    enum { DEPTH_MAX = 1024 };
    struct reply_part part;
    int64_t number;
    if (depth == DEPTH_MAX || reply_part(*in, &part) != REPLY_WHOLE) return json_null();
    *in = bytes_of(in->p + part.size, in->n - part.size);
    if (part.nil) return json_null();
    if (part.type == '-' || part.type == '!') return CLI_OBJECT(FIELD("error", part.text));
    if (part.type == ':' && bytes_to_i64(part.text, &number)) return json_integer(number);
    if (part.type == '#') return json_boolean(bytes_equal(part.text, BYTES_LIT("t")));
    if (strchr("*%~>|", part.type) != NULL) {
        json_t *array = json_array();
        for (uint64_t i = 0; i < part.count; i++) json_array_append_new(array, json_of_part(in, depth + 1));
        return array;
    }
    if (utf8_is_valid(part.text)) return cli_json_bytes(part.text);
    struct buf digits = {0};
    for (size_t i = 0; i < part.text.n; i++) buf_printf(&digits, "%02x", part.text.p[i]);
    json_t *object = CLI_OBJECT(FIELD("hex", buf_view(&digits)));
    buf_deinit(&digits);
    return object;
}

static void on_reply(struct resp_client *c, struct bytes reply)
{
    struct query *q = c->ctx;
    struct reply_part part;
    if (cli_json) {
        struct bytes rest = reply;
        cli_result_merge(reply.p[0] == '-' || reply.p[0] == '!' ? json_of_part(&rest, 0)
                                                                : CLI_OBJECT(FIELD("reply", json_of_part(&rest, 0))));
    } else if (reply_part(reply, &part) == REPLY_WHOLE && options.raw && part.count == 0 && !part.nil &&
               part.type != '-') {
        buf_put_bytes(&q->text, part.text);
        buf_put_u8(&q->text, '\n');
    } else {
        reply_print(reply, &q->text);
    }
    q->code = reply.p[0] == '-' || reply.p[0] == '!' ? EXIT_FAILED : EXIT_OK;
    env_real_loop_stop(q->loop);
}

static void on_failed(struct resp_client *c, const char *why)
{
    struct query *q = c->ctx;
    cli_error("no reply from %s: %s", options.address, why);
    env_real_loop_stop(q->loop);
}

static void on_timer(struct env_timer *timer)
{
    struct query *q = CONTAINER_OF(timer, struct query, timer);
    cli_error("no reply from %s in time", options.address);
    env_real_loop_stop(q->loop);
}

/* Options stand before the command; its own words may begin with --. */
static int words_at(int argc, char **argv)
{
    int at = 1;
    while (at < argc && strncmp(argv[at], "--", 2) == 0) {
        if (strcmp(argv[at], "--") == 0) return at + 1;
        at += strchr(argv[at], '=') != NULL || strcmp(argv[at], "--raw") == 0 || strcmp(argv[at], "--json") == 0 ? 1
                                                                                                                 : 2;
    }
    return at < argc ? at : argc;
}

static bool has_word(char **argv, int first, int end, const char *word)
{
    size_t n = strlen(word);
    for (int i = first; i < end; i++)
        if (strncmp(argv[i], word, n) == 0 && (argv[i][n] == 0 || argv[i][n] == '=')) return true;
    return false;
}

/* Reads the options, and leaves the command's words in argv from *out_first to *argc. If the only --address follows the
 * command, options may stand anywhere: taking it for a word would send the command to another node. */
static bool read_arguments(int *argc, char **argv, int *out_first)
{
    int first = words_at(*argc, argv), own = first;
    bool anywhere = !has_word(argv, 1, first, "--address") && !has_word(argv, 1, first, "--") &&
                    has_word(argv, first, *argc, "--address");
    *out_first = anywhere ? 1 : first;
    return cli_options(option_table, ARRAY_COUNT(option_table), anywhere ? argc : &own, argv, anywhere ? *argc : 0);
}

int query_main(int argc, char **argv)
{
    struct query q = {.code = EXIT_FAILED};
    int first;
    options.address = DEFAULT_ADDRESS;
    options.timeout_ns = 10 * NS_PER_S;
    options.raw = false;
    if (!read_arguments(&argc, argv, &first)) return EXIT_USAGE;
    if (first >= argc) {
        cli_error("specify what to send, for example: cairn query PING");
        return EXIT_USAGE;
    }
    struct env *env = env_real_new();
    q.loop = env_real_loop_new(env);
    q.client = (struct resp_client){.reply = on_reply, .failed = on_failed, .ctx = &q};
    command_begin(&q.client.out, (size_t)(argc - first));
    for (int i = first; i < argc; i++) command_word(&q.client.out, bytes_str(argv[i]));
    resp_client_open(&q.client, q.loop, options.address);
    resp_client_flush(&q.client);
    env_timer_init(q.loop, &q.timer, on_timer);
    env_timer_start(&q.timer, options.timeout_ns);
    env_real_loop_run(q.loop);
    env_timer_stop(&q.timer);
    resp_client_close(&q.client);
    env_real_loop_free(q.loop);
    env_real_free(env);
    if (q.text.n != 0) fwrite(q.text.p, 1, q.text.n, stdout);
    buf_deinit(&q.text);
    return q.code;
}
