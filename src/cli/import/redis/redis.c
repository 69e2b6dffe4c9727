/* redis.c - the steps of an import from Redis, Valkey or an RDB file.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>
#include <sys/stat.h>

#include "cli/connection.h"
#include "cli/import/redis/redis_internal.h"
#include "env/real.h"
#include "sql/files/inputs.h"

#define QUIET_NS (500 * NS_PER_MS) /* without a write, before a cutover takes the import over */
enum { BACKLOG_BYTES_ADVISED = 64 << 20 };

static struct redis_server source; /* without an address, the source is a file */

/* ---- the address ---- */

static bool has_tls(const char *text)
{
    return redis_begins(bytes_str(text), "rediss://") || redis_begins(bytes_str(text), "valkeys://");
}

static bool is_url(const char *text)
{
    return has_tls(text) || redis_begins(bytes_str(text), "redis://") || redis_begins(bytes_str(text), "valkey://");
}

static bool claims(const char *text)
{
    struct stat about;
    const char *suffix = strrchr(text, '.');
    if (is_url(text) || (stat(text, &about) == 0 && !S_ISDIR(about.st_mode))) return true;
    return strpbrk(text, ":=") == NULL && suffix != NULL && strcmp(suffix, ".rdb") == 0;
}

static const char *decoded(struct arena *arena, const char *from, const char *to)
{
    return from != to ? (const char *)percent_decode(arena, bytes_of(from, (size_t)(to - from))).p : NULL;
}

/* As for redis-cli, a login without a colon is a password. */
static const char *parse_url(const char *text, struct arena *arena)
{
    const char *host = strstr(text, "://") + strlen("://"), *at = strrchr(host, '@'),
               *variable = getenv("REDISCLI_AUTH");
    if (at != NULL) {
        const char *colon = memchr(host, ':', (size_t)(at - host));
        source.user = colon != NULL ? decoded(arena, host, colon) : NULL;
        source.password = decoded(arena, colon != NULL ? colon + 1 : host, at);
        host = at + 1;
    }
    if (source.password == NULL && variable != NULL && *variable != 0) source.password = variable;
    if (source.password == NULL && source.user != NULL) source.password = "";
    size_t length = strcspn(host, "/?");
    if (length == 0) return "the source's address has no host";
    if (!redis_begins(BYTES_LIT("/0"), host + length))
        return "all databases are imported: end the source's address after its port";
    bool has_port = host[length - 1] != ']' && memchr(host, ':', length) != NULL;
    source.address = arena_printf(arena, "%.*s%s", (int)length, host, has_port ? "" : ":6379");
    return NULL;
}

static bool prepare(struct import_options *options, struct arena *arena)
{
    const char *text = options->source, *trusted = options->source_tls;
    const char *problem = is_url(text)    ? parse_url(text, arena)
                          : options->scan ? "--scan does not apply to a file"
                                          : NULL;
    struct error err;
    if (trusted != NULL && !has_tls(text)) problem = "--source-tls goes with rediss://";
    if (trusted != NULL && strcmp(trusted, "system") == 0) trusted = NULL;
    if (problem == NULL && has_tls(text) &&
        tls_context_open(trusted, TLS_CLIENT_CERTIFICATE, &source.tls, &err) != ST_OK)
        problem = err.text;
    if (problem != NULL) cli_error("%s", problem);
    return problem == NULL;
}

/* ---- the steps ---- */

/* An import can end without its source. */
static bool open_servers(struct import_run *run)
{
    struct redis_import *im = run->state;
    im->run = run;
    im->path = source.address == NULL ? run->options->source : NULL;
    im->source_server = source;
    im->target_server = (struct redis_server){run->options->address, connection_user(), connection_password(), true};
    im->env = env_real_new();
    im->loop = env_real_loop_new(im->env);
    run->subject = "the Redis keyspace";
    if (!redis_open_target(im)) return false;
    run->stage = im->now.owner == 0                ? IMPORT_ABSENT
                 : im->now.phase == REDIS_CUT_OVER ? IMPORT_CUT_OVER
                                                   : IMPORT_UNDER_WAY;
    bool only_ends = run->options->abandon || run->stage == IMPORT_CUT_OVER;
    if (!only_ends && !(im->path != NULL ? redis_take_snapshot(im, false) : redis_open_source(im))) return false;
    run->has_reached_both = true;
    return true;
}

static void close_servers(struct import_run *run)
{
    struct redis_import *im = run->state;
    redis_stop_following(im);
    redis_link_close(&im->source);
    redis_close_masters(im);
    redis_link_close(&im->target);
    redis_close_lanes(im);
    redis_drop_snapshot(im);
    for (size_t i = 0; i < ARRAY_COUNT(im->batches); i++) buf_deinit(&im->batches[i].commands);
    buf_deinit(&im->command);
    env_real_loop_free(im->loop);
    env_real_free(im->env);
}

static bool check(struct import_run *run)
{
    struct redis_import *im = run->state;
    const char *info = "";
    char size[32];
    if (im->path == NULL && !(redis_check_commands(im) && redis_info(&im->source, "default", &info))) return false;
    if (im->masters != NULL)
        say("note: the source is a cluster of %zu masters. It is copied by SCAN, and its writers must stop",
            im->master_count);
    if (!redis_take_snapshot(im, !run->options->scan && im->masters == NULL)) return false;
    uint64_t backlog = redis_info_number(info, "repl_backlog_size");
    if (im->replica.stream != NULL && backlog < BACKLOG_BYTES_ADVISED)
        say("note: an interrupted import can resume only within the source's repl-backlog-size, which is %s",
            cli_bytes(backlog, size));
    if (redis_has_lost_master(info))
        say("note: the source is a replica that has lost its master, so it may lack the newest writes");
    if (redis_info_number(info, "maxmemory") != 0)
        say("note: the source's maxmemory and maxmemory-policy are not copied");
    return redis_check_snapshot(im);
}

/* Whether a followed server is the same one, only that server can say. */
static bool may_go_on(struct redis_import *im)
{
    uint64_t phase = im->now.phase;
    if (phase >= REDIS_CUT_OVER) return import_fail(im->run, "the import is ending: finish that with --abandon");
    if (phase == REDIS_FOLLOWING && im->run->options->scan)
        return import_fail(im->run, "the import follows as a replica: leave --scan out");
    if (phase == REDIS_COPYING || (phase == REDIS_FOLLOWING && im->path == NULL)) return true;
    redis_name_origin(im);
    return strcmp(im->start.origin, im->now.origin) == 0 ||
           import_fail(im->run, "an import from another source is under way: end it with --cutover or --abandon");
}

/* The phase may change until the earlier run is shut out. */
static bool take_over(struct redis_import *im) { return may_go_on(im) && redis_take_over(im) && may_go_on(im); }

/* A server's snapshot is lost with the run that had it, so the next one begins the copy again. */
static bool copy_keys(struct redis_import *im)
{
    struct import_run *run = im->run;
    bool resumes = run->stage == IMPORT_UNDER_WAY;
    if (resumes && !(check(run) && import_accepts_refusals(run))) return false;
    bool follows = im->replica.stream != NULL;
    if (!follows) redis_name_origin(im);
    if (im->path == NULL || im->now.offset == 0 || strcmp(im->now.origin, im->start.origin) != 0) {
        im->now.offset = 0;
        if (resumes) say("The interrupted copy begins again.");
        if (resumes && !redis_clear(im, UINT64_MAX)) return false;
    }
    memcpy(im->now.origin, im->start.origin, sizeof im->now.origin);
    if (!redis_copy_snapshot(im)) return false;
    im->now.offset = im->start.offset;
    im->now.database = im->snapshot.stream_database;
    redis_drop_snapshot(im);
    if (follows)
        say("note: until the import ends, only the source expires keys, and TTL in Cairn shows a time far away");
    return redis_enter(im, follows ? REDIS_FOLLOWING : REDIS_COPIED);
}

static bool copy(struct import_run *run)
{
    struct redis_import *im = run->state;
    if (!take_over(im) || (im->now.phase == REDIS_COPYING && !copy_keys(im))) return false;
    run->cannot_follow = im->now.phase != REDIS_FOLLOWING;
    return true;
}

static bool catch_up(struct import_run *run) { return redis_catch_up(run->state); }

static bool follow(struct import_run *run)
{
    struct redis_import *im = run->state;
    return redis_follow_to(im, UINT64_MAX) || im->is_superseded;
}

static bool check_no_writers(struct redis_import *im)
{
    uint64_t writes;
    return im->path != NULL || (redis_open_source(im) && redis_count_writes(im, &writes) &&
                                (writes == im->writes ||
                                 import_fail(im->run, "the source is being written to. Stop the application first")));
}

/* The run that follows may have changes that the source has forgotten, so it is left to work as long as it gets on. */
static bool await_follower(struct redis_import *im)
{
    enum { STILL_LOOKS_MAX = 10 };
    uint64_t last = 0;
    for (int still = 0; im->now.phase == REDIS_FOLLOWING && still < STILL_LOOKS_MAX; redis_pause(im->loop, QUIET_NS)) {
        const char *info;
        uint64_t offset;
        char left[32];
        if (!redis_peek_offset(im, &offset) || !redis_info(&im->source, "replication", &info)) return false;
        uint64_t first = redis_info_number(info, "repl_backlog_first_byte_offset");
        if (offset + 1 >= first || redis_info_number(info, "connected_slaves") == 0) break;
        if (import_progress_is_due(im->run))
            say("catching up: %s of the source's log",
                cli_bytes(redis_info_number(info, "master_repl_offset") - offset, left));
        still = offset == last ? still + 1 : 0;
        last = offset;
    }
    return true;
}

/* With --recopy, the comparison fills a gap. */
static bool catch_up_or_give_up(struct redis_import *im)
{
    if (redis_catch_up(im)) return true;
    if (!im->has_gap || !im->run->options->recopy) return false;
    redis_stop_following(im);
    redis_name_origin(im);
    memcpy(im->now.origin, im->start.origin, sizeof im->now.origin);
    return redis_enter(im, REDIS_COPIED);
}

/* Cairn catches up again after the snapshot, so that it has nothing which had expired before that. */
static bool settle(struct import_run *run)
{
    struct redis_import *im = run->state;
    if (im->now.phase == REDIS_COPYING)
        return import_fail(run, "the copy is not complete: let a run without --cutover finish it");
    if (!may_go_on(im) || (im->path == NULL && !redis_count_writes(im, &im->writes))) return false;
    if (im->path == NULL && !redis_await_master(im)) return false;
    if (im->path == NULL) redis_pause(im->loop, QUIET_NS);
    return check_no_writers(im) && await_follower(im) && take_over(im) && catch_up_or_give_up(im) &&
           check_no_writers(im) && redis_take_snapshot(im, false) && redis_check_snapshot(im) &&
           import_accepts_refusals(run) && redis_catch_up(im) && check_no_writers(im);
}

static bool compare(struct import_run *run) { return redis_compare(run->state); }
static bool cut_over(struct import_run *run)
{
    struct redis_import *im = run->state;
    /* A replica that has lost its master during the comparison would not have shown a writer. */
    if (im->path == NULL && !(redis_open_source(im) && redis_await_master(im))) return false;
    return check_no_writers(im) && redis_enter(im, REDIS_CUT_OVER);
}

static bool end(struct import_run *run)
{
    struct redis_import *im = run->state;
    redis_stop_following(im);
    return redis_take_over(im) && (im->now.phase >= REDIS_CUT_OVER || redis_enter(im, REDIS_ABANDONED)) &&
           redis_release_deadlines(im) && redis_remove_records(im);
}

const struct import_adapter redis_adapter = {
    .name = "Redis",
    .options = "--no-follow --scan --source-tls",
    .state_bytes = sizeof(struct redis_import),
    .claims = claims,
    .prepare = prepare,
    .open = open_servers,
    .close = close_servers,
    .check = check,
    .copy = copy,
    .catch_up = catch_up,
    .follow = follow,
    .settle = settle,
    .compare = compare,
    .cut_over = cut_over,
    .end = end,
};
