/* source.c - what the source says about itself, and about the commands that its clients use.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "cli/import/redis/redis_internal.h"
#include "wire/resp/command.h"

enum { SOURCE_VERSION_MIN = 7 }; /* earlier ones replicate relative expiries */
enum { MASTER_SILENT_S_MAX = 25, LOOKS_PER_S = 4 };

bool redis_info(struct redis_link *link, const char *section, const char **out)
{
    struct bytes reply;
    if (!redis_ask(link, &reply, "INFO %b", bytes_str(section))) return false;
    *out = arena_string(&link->run->arena, redis_next(&reply).text);
    return true;
}

uint64_t redis_info_number(const char *info, const char *name)
{
    char label[64];
    snprintf(label, sizeof label, "\n%s:", name);
    const char *found = strstr(info, label);
    return found != NULL ? strtoull(found + strlen(label), NULL, 10) : 0;
}

bool redis_info_next_database(const char **info, uint64_t *out)
{
    const char *found = strstr(*info, "\ndb");
    if (found == NULL) return false;
    *info = found + strlen("\ndb");
    *out = strtoull(*info, NULL, 10);
    return true;
}

bool redis_open_source(struct redis_import *im)
{
    const char *info;
    if (!redis_link_open(&im->source, im->run, im->loop, &im->source_server) ||
        !redis_info(&im->source, "default", &info))
        return false;
    if (redis_info_number(info, "redis_version") < SOURCE_VERSION_MIN)
        return import_fail(im->run, "the source is older than Redis %d: import its RDB file instead",
                           SOURCE_VERSION_MIN);
    if (strstr(info, "_mode:sentinel") != NULL)
        return import_fail(im->run, "the source is a Sentinel: give the address of its master");
    redis_close_masters(im);
    return redis_info_number(info, "cluster_enabled") == 0 || redis_open_masters(im);
}

/* ---- a source that is a replica ---- */

bool redis_has_lost_master(const char *info) { return strstr(info, "\nmaster_link_status:down") != NULL; }

/* A link that is "up" may have been silent for a minute, or lead to a replica that has lost its own master. But the first master of a
 * chain puts a PING into the stream every ten seconds, behind all of its writes. So the offset has to move. */
bool redis_await_master(struct redis_import *im)
{
    uint64_t first_offset = 0;
    if (im->masters != NULL) return true; /* they are read, whichever node was named */
    for (int looks = 0; looks < MASTER_SILENT_S_MAX * LOOKS_PER_S; looks++) {
        const char *info;
        if (!redis_info(&im->source, "replication", &info)) return false;
        if (strstr(info, "\nrole:slave") == NULL) return true;
        if (redis_has_lost_master(info)) break;
        uint64_t offset = redis_info_number(info, "slave_repl_offset");
        if (looks == 0) first_offset = offset;
        if (offset != first_offset) return true;
        if (looks == LOOKS_PER_S) say("the source is a replica: waiting until it hears from its master");
        redis_pause(im->loop, NS_PER_S / LOOKS_PER_S);
    }
    return import_fail(im->run,
                       "the source is a replica that does not hear from its master, so it may lack the newest writes. "
                       "Mend that link; or, if the master is gone for good, run REPLICAOF NO ONE at the source");
}

/* ---- commands ---- */

struct command_use {
    struct bytes name;
    uint64_t calls;
    bool is_lacking, writes, reads;
};

static bool next_use(const char **info, struct command_use *out)
{
    const char *name = strstr(*info, "\ncmdstat_"), *calls = name != NULL ? strstr(name, ":calls=") : NULL;
    if (calls == NULL) return false;
    name += strlen("\ncmdstat_");
    *out = (struct command_use){bytes_of(name, (size_t)(calls - name)), strtoull(calls + strlen(":calls="), NULL, 10)};
    *info = calls;
    return true;
}

/* Operators run these, for example to move slots. An application does not miss them. */
static bool is_for_operators(struct bytes name)
{
    static const char *const names[] = {"migrate", "restore-asking", "trimslots", "pfdebug", "lolwut"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (bytes_equal_nocase(name, names[i])) return true;
    return false;
}

/* The writes of a script are counted as commands of their own. */
static bool classify(struct redis_link *link, struct command_use *use)
{
    const struct command *command = command_find(use->name);
    struct bytes reply;
    use->is_lacking = (command == NULL && !is_for_operators(use->name)) || bytes_equal_nocase(use->name, "swapdb");
    if (command != NULL && !redis_begins(use->name, "function|")) {
        use->writes = (command->flags & (COMMAND_WRITE | COMMAND_RUNS_SCRIPT)) == COMMAND_WRITE;
        return true;
    }
    redis_send(link, "COMMAND INFO %b", use->name);
    if (!redis_link_reply(link, &reply)) return false;
    for (struct reply_part part; (part = redis_next(&reply)).type != 0;) {
        use->writes |= bytes_equal_nocase(part.text, "write");
        use->reads |= bytes_equal_nocase(part.text, "readonly");
    }
    return true;
}

bool redis_check_commands(struct redis_import *im)
{
    const char *named = " "; /* the refused commands, each followed by a blank */
    for (size_t i = 0; i < redis_shard_count(im); i++) {
        const char *info;
        if (!redis_info(redis_shard(im, i), "commandstats", &info)) return false;
        for (struct command_use use; next_use(&info, &use);) {
            if (!classify(redis_shard(im, i), &use)) return false;
            if (!use.is_lacking || use.calls == 0 || !(use.writes || use.reads)) continue;
            const char *word = arena_printf(&im->run->arena, " %.*s ", SHOWN(use.name));
            if (strstr(named, word) != NULL) continue;
            named = arena_printf(&im->run->arena, "%s%s", named, word + 1);
            import_refuse(im->run, "the command %.*s, which the source has run since its start or CONFIG RESETSTAT",
                          SHOWN(use.name));
        }
    }
    return true;
}

/* The ids of a cluster's masters are added in, so that a failover is not taken for silence. */
bool redis_count_writes(struct redis_import *im, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < redis_shard_count(im); i++) {
        const char *info;
        if (!redis_info(redis_shard(im, i), "commandstats", &info)) return false;
        if (strstr(info, "\ncmdstat_") == NULL)
            say("note: the source does not count its commands, so a writer may go unnoticed");
        if (im->masters != NULL) *out += im->masters[i].id_hash;
        for (struct command_use use; next_use(&info, &use);) {
            if (!classify(redis_shard(im, i), &use)) return false;
            if (use.writes) *out += use.calls;
        }
    }
    return true;
}
