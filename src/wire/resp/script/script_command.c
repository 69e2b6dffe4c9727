/* script_command.c - EVAL, EVALSHA, FCALL and SCRIPT, and the cache of script texts.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each shard keeps the texts that it has seen. One that lacks a text asks all others, so a script is known to the cluster for as long
 * as any running node has it. SCRIPT LOAD gives it to all of them. */
#include <ctype.h>
#include <openssl/sha.h>
#include <stdio.h>

#include "base/hex.h"
#include "base/mem.h"
#include "data/plan_cache.h"
#include "env/stall.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/command_build.h"
#include "wire/resp/command_row.h"
#include "wire/resp/resp_peers.h"
#include "wire/resp/script/function_store.h"
#include "wire/resp/script/script_internal.h"

#define TEXTS_MAX              16384u
#define TEXT_BYTES_MAX         (64u << 20)
#define PROJECT_TEXT_BYTES_MAX (4u << 20) /* a shard may serve hundreds of projects */
#define BUSY_NS                NS_PER_S   /* SCRIPT KILL ends the scripts that have run for this long */

struct resp_scripts *script_all(struct resp_door *d)
{
    if (d->scripts == NULL) {
        d->scripts = mem_zalloc(sizeof *d->scripts);
        list_init(&d->scripts->idle);
        list_init(&d->scripts->running);
        list_init(&d->scripts->fresh);
    }
    return d->scripts;
}

void resp_scripts_free_idle(struct resp_scripts *all)
{
    if (all == NULL) return;
    for (struct link *k; (k = list_pop_front(&all->idle)) != NULL;) script_free(CONTAINER_OF(k, struct script, link));
    all->idle_count = 0;
}

void resp_scripts_free(struct resp_scripts *all)
{
    if (all == NULL) return;
    ASSERT(list_empty(&all->running));
    resp_scripts_free_idle(all);
    row_tree_deinit(&all->texts);
    mem_free(all);
}

void script_sha(struct bytes text, char out[SCRIPT_SHA_TEXT + 1])
{
    unsigned char digest[SHA_DIGEST_LENGTH];
    SHA1(text.p, text.n, digest);
    hex_format(bytes_of(digest, sizeof digest), out);
}

/* ---- the cache ---- */

struct row_node *script_find_text(struct resp_door *d, struct bytes sha)
{
    struct resp_scripts *all = script_all(d);
    uint8_t lower[SCRIPT_SHA_TEXT];
    if (sha.n != sizeof lower) return NULL;
    for (size_t i = 0; i < sizeof lower; i++) lower[i] = (uint8_t)tolower(sha.p[i]);
    struct row_node *found = row_tree_find(&all->texts, bytes_of(lower, sizeof lower));
    if (found != NULL) found->number = ++all->uses;
    return found;
}

/* Forgets the texts whose last use is older than the average: about half of them. */
static void forget_old_texts(struct resp_scripts *all)
{
    uint64_t sum = 0, count = all->texts.count;
    if (count == 0) return;
    for (struct row_node *n = row_tree_first(&all->texts); n != NULL; n = row_tree_next(n)) sum += n->number;
    for (struct row_node *n = row_tree_first(&all->texts), *next; n != NULL; n = next) {
        next = row_tree_next(n);
        if (n->number > sum / count) continue;
        all->text_bytes -= n->value.n;
        row_tree_remove(&all->texts, n->key);
    }
}

void script_keep_text(struct resp_door *d, struct bytes sha, struct bytes text)
{
    struct resp_scripts *all = script_all(d);
    if (script_find_text(d, sha) != NULL || text.n > SCRIPT_TEXT_MAX) return;
    size_t bytes_max = d->project == PROJECT_DEFAULT ? TEXT_BYTES_MAX : PROJECT_TEXT_BYTES_MAX;
    if (d->config.data != NULL)
        bytes_max = MIN(bytes_max, plan_cache_shard_limit(d->config.data) / 2); /* a small node */
    if (all->texts.count >= TEXTS_MAX || all->text_bytes > bytes_max) forget_old_texts(all);
    row_tree_put(&all->texts, sha, text)->number = ++all->uses;
    all->text_bytes += text.n;
}

/* Body: SHA-1 in hexadecimal, text…. */
PEERS_ANSWER(script_answer_store)
{
    struct bytes sha = reader_bytes(body, SCRIPT_SHA_TEXT);
    if (!body->failed) script_keep_text(d, sha, reader_bytes(body, reader_left(body)));
}

/* Body: SHA-1. Answer: the text (lp), once for each node that has it. */
PEERS_ANSWER(script_answer_fetch)
{
    const struct row_node *found = script_find_text(d, reader_bytes(body, SCRIPT_SHA_TEXT));
    if (found != NULL && out->n == 0) buf_put_lp(out, found->value);
}

/* Body: SHA-1s, lp each. Answer: a byte for each. */
PEERS_ANSWER(script_answer_exists)
{
    while (reader_left(body) != 0) buf_put_u8(out, script_find_text(d, reader_lp(body)) != NULL);
}

PEERS_ANSWER(script_answer_flush)
{
    row_tree_deinit(&script_all(d)->texts);
    d->scripts->text_bytes = 0;
}

PEERS_ANSWER(script_answer_kill)
{
    const struct list *running = &script_all(d)->running;
    for (struct link *k = list_first(running); k != NULL; k = list_next(running, k)) {
        struct script *s = CONTAINER_OF(k, struct script, link);
        if (env_now_ns(d->env) - s->began_ns - s->waited_ns < BUSY_NS) continue;
        s->ended_by = "Script killed by user with SCRIPT KILL";
        buf_put_u64(out, 1);
    }
}

/* ---- SCRIPT ---- */

static void reply_loaded(struct resp_conn *c, struct bytes body, struct bytes answers, struct buf *out)
{
    resp_put_bulk(out, bytes_of(body.p, SCRIPT_SHA_TEXT));
}

struct long_load {
    struct resp_cmd *cmd;
    struct resp_door *door;
    struct buf body; /* SHA-1, text */
};

static void load_in_fiber(void *ctx)
{
    stall_label("redis-script");
    struct long_load *load = ctx;
    struct bytes sha = bytes_of(load->body.p, SCRIPT_SHA_TEXT);
    struct buf reply = {0};
    if (script_compiles(load->door, sha, bytes_of(load->body.p + sha.n, load->body.n - sha.n), &reply)) {
        resp_peers_ask_waiting(load->door, PEERS_SCRIPT_STORE, buf_view(&load->body), &reply);
        buf_clear(&reply);
        resp_put_bulk(&reply, sha);
    }
    buf_put_bytes(&load->cmd->reply, buf_view(&reply));
    resp_cmd_done(load->cmd);
    buf_deinit(&reply);
    buf_deinit(&load->body);
    mem_free(load);
}

/* A long text is compiled in a fiber, which can yield. */
static void start_long_load(struct resp_conn *c, const char *sha, struct bytes text)
{
    struct long_load load = {.cmd = resp_conn_barrier(c, c->last_command, false), .door = c->door};
    if (load.cmd == NULL) return;
    buf_put(&load.body, sha, SCRIPT_SHA_TEXT);
    buf_put_bytes(&load.body, text);
    data_spawn(c->door->config.data, load_in_fiber, mem_copy(&load, sizeof load));
}

void cmd_script_load(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    char sha[SCRIPT_SHA_TEXT + 1];
    struct buf body = {0};
    script_sha(argv[2], sha);
    if (argv[2].n > SCRIPT_SHORT_TEXT_MAX && argv[2].n <= SCRIPT_TEXT_MAX && c->door->config.data != NULL) {
        start_long_load(c, sha, argv[2]);
    } else if (script_compiles(c->door, bytes_str(sha), argv[2], &body)) {
        buf_put(&body, sha, SCRIPT_SHA_TEXT);
        buf_put_bytes(&body, argv[2]);
        resp_peers_command(c, PEERS_SCRIPT_STORE, buf_view(&body), reply_loaded);
    } else {
        buf_put_bytes(resp_conn_out(c), buf_view(&body));
    }
    buf_deinit(&body);
}

static void reply_exists(struct resp_conn *c, struct bytes body, struct bytes answers, struct buf *out)
{
    size_t count = 0;
    for (struct reader r = reader_of(body); reader_left(&r) != 0; reader_lp(&r)) count++;
    resp_put_array(out, count);
    for (size_t i = 0; i < count; i++) {
        bool known = false;
        for (size_t at = i; at < answers.n; at += count) known = known || answers.p[at] != 0;
        resp_put_int(out, known);
    }
}

void cmd_script_exists(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf body = {0};
    for (size_t i = 2; i < argc; i++) buf_put_lp(&body, argv[i]);
    resp_peers_command(c, PEERS_SCRIPT_EXISTS, buf_view(&body), reply_exists);
    buf_deinit(&body);
}

bool script_flush_options_valid(const struct bytes *argv, size_t argc)
{
    return argc == 2 || (argc == 3 && (command_word(argv[2], "sync") || command_word(argv[2], "async")));
}

void cmd_script_flush(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (script_flush_options_valid(argv, argc))
        resp_peers_command(c, PEERS_SCRIPT_FLUSH, BYTES_LIT(""), peers_reply_ok);
    else resp_put_errorf(resp_conn_out(c), "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
}

static void reply_killed(struct resp_conn *c, struct bytes body, struct bytes answers, struct buf *out)
{
    if (peers_sum(answers) != 0) resp_put_ok(out);
    else resp_put_errorf(out, "NOTBUSY No scripts in execution right now.");
}

void cmd_script_kill(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    resp_peers_command(c, PEERS_SCRIPT_KILL, BYTES_LIT(""), reply_killed);
}

/* ---- EVAL ---- */

static bool is_read_only(struct bytes name) { return name.n > 3 && name.p[name.n - 3] == '_'; }

static enum status run(struct resp_program *p, const char *sha, struct bytes text, const struct bytes *argv,
                       size_t argc, struct buf *out)
{
    uint64_t keys = 0;
    bytes_to_u64(argv[2], &keys);
    struct script_call call = {
        bytes_str(sha), text, argv + 3, keys, argc - 3 - keys, is_read_only(argv[0]) ? SCRIPT_READ_ONLY : 0};
    return script_execute(p, &call, out);
}

static enum status run_eval(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    char sha[SCRIPT_SHA_TEXT + 1];
    script_sha(argv[1], sha);
    if (script_find_text(p->door, bytes_str(sha)) == NULL && !script_compiles(p->door, bytes_str(sha), argv[1], out))
        return ST_OK;
    script_keep_text(p->door, bytes_str(sha), argv[1]);
    return run(p, sha, argv[1], argv, argc, out);
}

static enum status run_evalsha(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    char sha[SCRIPT_SHA_TEXT + 1] = {0};
    struct buf answers = {0}; /* a copy of the text, lp: the cache may change while the script waits */
    const struct row_node *found = script_find_text(p->door, argv[1]);
    if (found != NULL) buf_put_lp(&answers, found->value);
    else if (argv[1].n == SCRIPT_SHA_TEXT) resp_peers_ask_waiting(p->door, PEERS_SCRIPT_FETCH, argv[1], &answers);
    struct reader r = reader_of(buf_view(&answers));
    struct bytes text = reader_lp(&r);
    enum status st = ST_OK;
    if (r.failed) {
        resp_put_errorf(out, "NOSCRIPT No matching script. Please use EVAL.");
    } else {
        for (size_t i = 0; i < SCRIPT_SHA_TEXT; i++) sha[i] = (char)tolower(argv[1].p[i]);
        script_keep_text(p->door, bytes_str(sha), text);
        st = run(p, sha, text, argv, argc, out);
    }
    buf_deinit(&answers);
    return st;
}

static enum status call_function(struct resp_program *p, struct function_store *store, const struct bytes *argv,
                                 size_t argc, struct buf *out)
{
    struct function_library library;
    struct function_entry function;
    uint64_t keys = 0;
    if (!function_find(store, argv[1], &library, &function)) {
        resp_put_errorf(out, "ERR Function not found");
        return ST_OK;
    }
    if (is_read_only(argv[0]) && !(function.flags & SCRIPT_READ_ONLY)) {
        resp_put_errorf(out, "ERR Can not execute a script with write flag using *_ro command.");
        return ST_OK;
    }
    bytes_to_u64(argv[2], &keys);
    struct script_call call = {library.sha, .keys = argv + 3, keys, argc - 3 - keys, function.flags,
                               true,        function.name};
    enum status st = function_read_code(store, &library, &call.text);
    return st == ST_OK ? script_execute(p, &call, out) : st;
}

static enum status run_fcall(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    struct function_store store;
    enum status st = function_store_open(&store, p, FUNCTIONS_READ);
    if (st == ST_OK) st = call_function(p, &store, argv, argc, out);
    function_store_close(&store);
    return st;
}

static enum status build(const struct bytes *argv, size_t argc, struct command_op *out, command_program_run program)
{
    int64_t keys;
    if (!bytes_to_i64(argv[2], &keys))
        return command_fail(out, "%s", program == run_fcall ? "ERR Bad number of keys provided" : ERROR_INTEGER);
    if (keys < 0) return command_fail(out, "ERR Number of keys can't be negative");
    if ((uint64_t)keys > argc - 3) return command_fail(out, "ERR Number of keys can't be greater than number of args");
    return command_program(out, "a script", program, !is_read_only(argv[0]));
}

BUILD(build_eval) { return build(argv, argc, out, run_eval); }
BUILD(build_evalsha) { return build(argv, argc, out, run_evalsha); }
BUILD(build_fcall) { return build(argv, argc, out, run_fcall); }

#define SCRIPT    (COMMAND_WHOLE_KEYS | COMMAND_KEY_COUNT_SECOND | COMMAND_NO_SCRIPT | COMMAND_RUNS_SCRIPT)
#define ROW_GROUP GROUP_SCRIPTING

const struct command commands_script[] = {
    DATA_ROW("eval", -3, ONE_SLOT, SCRIPT | COMMAND_WRITE, KEYS(0, 0, 0, RW | UPDATE), NO_EVENT, NO_PARTS, build_eval),
    DATA_ROW("eval_ro", -3, ONE_SLOT, SCRIPT | COMMAND_READONLY, KEYS(0, 0, 0, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_eval),
    DATA_ROW("evalsha", -3, ONE_SLOT, SCRIPT | COMMAND_WRITE, KEYS(0, 0, 0, RW | UPDATE), NO_EVENT, NO_PARTS,
             build_evalsha),
    DATA_ROW("evalsha_ro", -3, ONE_SLOT, SCRIPT | COMMAND_READONLY, KEYS(0, 0, 0, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_evalsha),
    DATA_ROW("fcall", -3, ONE_SLOT, SCRIPT | COMMAND_WRITE, KEYS(0, 0, 0, RW | UPDATE), NO_EVENT, NO_PARTS,
             build_fcall),
    DATA_ROW("fcall_ro", -3, ONE_SLOT, SCRIPT | COMMAND_READONLY, KEYS(0, 0, 0, RO | ACCESS), NO_EVENT, NO_PARTS,
             build_fcall),
    {.name = NULL},
};
