/* replica.c - reads the source's replication stream, from the offset that Cairn has stored.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/import/redis/redis_internal.h"

#define IDLE_NS        (250 * NS_PER_MS)
#define ACKNOWLEDGE_NS (250 * NS_PER_MS)

/* FAILOVER makes a master of the first replica that acknowledges exactly the source's offset. That offset always lies between two
 * commands, so this one names a byte inside of a command. WAIT still counts what Cairn has committed, because it appends a request for
 * acknowledgements to the writes that it waits for. Sentinel picks only a replica that it can reach, and this one announces no port. */
static void acknowledge_before(struct redis_link *link, uint64_t offset)
{
    redis_send(link, "REPLCONF ACK %u", MAX(offset, UINT64_C(2)) - 1);
}

/* A source that refuses REPLCONF refuses PSYNC too, or would drop a replica that can't acknowledge. */
bool redis_ask_to_follow(struct redis_import *im, const struct redis_record *from, struct bytes *out)
{
    struct redis_link *link = &im->replica;
    if (!redis_link_open(link, im->run, im->loop, &im->source_server) ||
        !redis_temporary_file(im->run, &link->overflow))
        return false;
    redis_send(link, "REPLCONF capa eof capa psync2");
    if (!redis_link_line(link, out)) return false;
    if (redis_begins(*out, "-")) return true;
    /* Valkey sends the deadlines of fields only to a replica of this version. Redis answers with an error. */
    redis_send(link, "REPLCONF version 9.0.0");
    if (!redis_link_line(link, out)) return false;
    if (from != NULL) redis_send(link, "PSYNC %b %u", bytes_str(from->origin), from->offset + 1);
    else redis_send(link, "PSYNC ? -1");
    acknowledge_before(link, 0); /* a new replica counts as being at 0, where a new master is too */
    return redis_link_line(link, out);
}

static void acknowledge(struct env_timer *timer)
{
    struct redis_import *im = CONTAINER_OF(timer, struct redis_import, acknowledger);
    acknowledge_before(&im->replica, im->committed.phase == REDIS_FOLLOWING ? im->committed.offset : 0);
    env_timer_start(timer, ACKNOWLEDGE_NS);
}

void redis_start_acknowledging(struct redis_import *im)
{
    env_timer_init(im->loop, &im->acknowledger, acknowledge);
    acknowledge(&im->acknowledger);
}

void redis_stop_following(struct redis_import *im)
{
    if (im->acknowledger.fire != NULL) env_timer_stop(&im->acknowledger);
    redis_link_close(&im->replica);
}

/* After a failover, the source goes on under a new id. */
static bool resume(struct redis_import *im)
{
    struct bytes line;
    if (im->replica.stream != NULL) return true;
    if (!redis_ask_to_follow(im, &im->now, &line) || !redis_link_accepts(&im->replica, line)) return false;
    im->has_gap = !redis_begins(line, "+CONTINUE");
    if (im->has_gap)
        return import_fail(
            im->run,
            "there is a gap: the source no longer has its changes after offset %" PRIu64
            ", or is another server. Stop its writers and use --cutover --recopy; or --abandon, empty Cairn's "
            "databases, and begin again with a larger repl-backlog-size",
            im->now.offset);
    if (line.n == strlen("+CONTINUE ") + ORIGIN_BYTES)
        memcpy(im->now.origin, line.p + line.n - ORIGIN_BYTES, ORIGIN_BYTES);
    redis_start_acknowledging(im);
    return true;
}

static bool commit_progress(struct redis_import *im)
{
    if (!(im->now.offset != im->committed.offset ? redis_commit(im) : redis_check_owner(im))) return false;
    im->run->has_worked = true;
    return true;
}

/* A source that shuts down asks for the exact offset, and would wait ten seconds for it. */
static bool let_source_shut_down(struct redis_import *im)
{
    const char *info;
    struct arena_mark mark = arena_mark(&im->run->arena);
    im->is_asked_for_offset = false;
    if (!redis_link_open(&im->source, im->run, im->loop, &im->source_server) ||
        !redis_info(&im->source, "server", &info))
        return false;
    if (strstr(info, "\nshutdown_in_milliseconds:") != NULL)
        redis_send(&im->replica, "REPLCONF ACK %u", im->committed.offset);
    arena_release(&im->run->arena, mark);
    return true;
}

bool redis_follow_to(struct redis_import *im, uint64_t offset)
{
    if (!resume(im)) return false;
    while (im->now.offset < offset) {
        struct bytes command;
        char left[32];
        if (offset != UINT64_MAX && import_progress_is_due(im->run))
            say("catching up: %s of the source's log", cli_bytes(offset - im->now.offset, left));
        bool is_committed = im->now.offset == im->committed.offset;
        if (!redis_link_poll(&im->replica, is_committed ? IDLE_NS : 0)) {
            if (!commit_progress(im)) return false;
            if (is_committed && im->is_asked_for_offset && !let_source_shut_down(im)) return false;
        } else if (!redis_link_reply(&im->replica, &command) || !redis_replay(im, command)) {
            return false;
        }
    }
    return commit_progress(im);
}

/* The connection is new, as the source may have closed the last one for being idle. */
bool redis_catch_up(struct redis_import *im)
{
    const char *info;
    if (im->now.phase != REDIS_FOLLOWING) return true;
    return redis_link_open(&im->source, im->run, im->loop, &im->source_server) &&
           redis_info(&im->source, "replication", &info) &&
           redis_follow_to(im, redis_info_number(info, "master_repl_offset"));
}
