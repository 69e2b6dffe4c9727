/* target.c - writes to Cairn, each time in one transaction with the import's record.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A transaction commits only if the record is still the one that this run wrote last. So it can be sent again when its outcome is
 * unknown, and a run that was killed or superseded changes nothing once the next has put its own number there. */
#include <stdlib.h>

#include "cli/import/redis/redis_internal.h"

enum { BATCH_WORDS = 16000, BATCH_BYTES = 1 << 20, TRIES_MAX = 240, RECORD_BYTES = 256 };
#define RETRY_NS (250 * NS_PER_MS)

/* These outlive an attempt, so that a run which has lost its connection does not take the import back. */
static uint64_t last_owner;
static bool has_owned;

/* ---- records ---- */

static struct bytes format_record(const struct redis_record *r, char out[RECORD_BYTES])
{
    snprintf(out, RECORD_BYTES,
             "%020" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %s",
             r->owner, r->sequence, r->phase, r->databases, r->holds, r->offset, r->database, r->applied, r->origin);
    return bytes_str(out);
}

static bool parse_record(struct redis_import *im, struct bytes reply, struct redis_record *out)
{
    uint64_t *numbers[] = {&out->owner, &out->sequence, &out->phase,    &out->databases,
                           &out->holds, &out->offset,   &out->database, &out->applied};
    struct reply_part value = redis_next(&reply);
    char text[RECORD_BYTES], *at = text;
    *out = (struct redis_record){0};
    if (value.nil) return true;
    snprintf(text, sizeof text, "%.*s", SHOWN(value.text));
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) *numbers[i] = strtoull(at, &at, 10);
    snprintf(out->origin, sizeof out->origin, "%s", at + (*at != 0));
    return (bytes_equal(format_record(out, text), value.text) && out->phase <= REDIS_ABANDONED) ||
           import_fail(im->run, "the key " RECORD_KEY " in Cairn is not the record of an import");
}

static bool read_record(struct redis_import *im, uint64_t database, struct redis_record *out)
{
    struct bytes reply;
    return redis_select(im, database) && redis_ask(&im->target, &reply, "GET " RECORD_KEY) &&
           parse_record(im, reply, out);
}

static bool superseded(struct redis_import *im)
{
    im->is_superseded = true;
    return import_fail(im->run, "another run has taken the import over, or has ended it");
}

bool redis_check_owner(struct redis_import *im)
{
    struct redis_record found;
    return read_record(im, 0, &found) && (found.owner == im->now.owner || superseded(im));
}

bool redis_peek_offset(struct redis_import *im, uint64_t *out)
{
    *out = 0;
    for (uint64_t database = 0; database < TABLE_DATABASES; database++) {
        struct redis_record found = {0};
        if (redis_uses(im, database) && !read_record(im, database, &found)) return false;
        if (found.phase == REDIS_FOLLOWING) *out = MAX(*out, found.offset);
    }
    return true;
}

/* ---- the connection ---- */

/* Writes are ordered by their transactions, and reads need no order. */
static bool connect_to_cairn(struct redis_import *im)
{
    im->selected = 0;
    return redis_link_open(&im->target, im->run, im->loop, &im->target_server) &&
           redis_ask(&im->target, NULL, "CLIENT CAPA unordered") && redis_ask(&im->target, NULL, "CONSISTENCY strong");
}

bool redis_select(struct redis_import *im, uint64_t database)
{
    if (im->selected != database && !redis_ask(&im->target, NULL, "SELECT %u", database)) return false;
    im->selected = database;
    return true;
}

bool redis_open_target(struct redis_import *im)
{
    struct bytes reply;
    if (!connect_to_cairn(im) || !redis_ask(&im->target, &reply, "CONFIG GET proto-max-bulk-len")) return false;
    redis_next(&reply);
    redis_next(&reply);
    im->value_max = (uint64_t)redis_number(reply);
    return read_record(im, 0, &im->now) &&
           (!has_owned || (im->now.owner != 0 && im->now.owner <= last_owner) || superseded(im));
}

/* ---- transactions ---- */

void redis_pass_over(struct redis_import *im, struct bytes command, struct bytes why)
{
    redis_next(&command);
    struct bytes name = redis_next(&command).text, key = redis_next(&command).text;
    say("not applied: %.*s %.*s: %.*s", SHOWN(name), SHOWN(key), SHOWN(why));
    im->passed_over++;
}

/* Reads the answers to queueing. A command that Cairn does not take at all leaves the batch, which has to be sent again. */
static bool read_queued(struct redis_import *im, struct redis_batch *batch)
{
    for (size_t i = 0, passed = 0, at = 0; i < batch->count;) {
        struct bytes reply, command;
        if (!redis_link_reply(&im->target, &reply)) return false;
        if (!redis_begins(reply, "-ERR")) {
            if (!redis_link_accepts(&im->target, reply)) return false;
            i++;
            continue;
        }
        struct bytes rest = bytes_of(batch->commands.p + at, batch->commands.n - at);
        for (; passed < i; passed++) at += redis_next_whole(&rest).n;
        command = redis_next_whole(&rest);
        redis_pass_over(im, command, redis_next(&reply).text);
        memmove(batch->commands.p + at, rest.p, rest.n);
        batch->commands.n -= command.n;
        batch->count--;
    }
    return true;
}

static bool read_accepted(struct redis_link *link, struct bytes *out)
{
    return redis_link_reply(link, out) && redis_link_accepts(link, *out);
}

static bool read_results(struct redis_import *im, const struct redis_batch *batch)
{
    struct bytes results, commands = buf_view(&batch->commands);
    if (!read_accepted(&im->target, &results)) return false;
    if (redis_next(&results).nil) return import_retry(im->run, "the import's record has changed");
    if (!redis_link_accepts(&im->target, redis_next_whole(&results))) return false;
    for (size_t i = 0, passed = 0; i < batch->count; i++) {
        struct bytes result = redis_next_whole(&results);
        if (!redis_begins(result, "-")) continue;
        for (; passed < i; passed++) redis_next_whole(&commands);
        redis_pass_over(im, commands, redis_next(&result).text);
    }
    return true;
}

static bool try_commit(struct redis_import *im, uint64_t database, const struct redis_record *record)
{
    struct redis_link *link = &im->target;
    struct redis_batch *batch = &im->batches[database];
    struct redis_record found;
    struct bytes reply;
    char text[RECORD_BYTES];
    size_t count = batch->count;
    if (!redis_select(im, database) || !redis_ask(link, NULL, "WATCH " RECORD_KEY) ||
        !read_record(im, database, &found))
        return false;
    if (found.owner == record->owner && found.sequence == record->sequence) return redis_ask(link, NULL, "UNWATCH");
    if (found.owner != batch->stored.owner || found.sequence != batch->stored.sequence) return superseded(im);
    /* Were MULTI refused, the commands would run one by one. So its answer is awaited. */
    if (!redis_ask(link, NULL, "MULTI")) return false;
    redis_send(link, "SET " RECORD_KEY " %b", format_record(record, text));
    redis_link_write(link, buf_view(&batch->commands));
    redis_send(link, "EXEC");
    if (!read_accepted(link, &reply) || !read_queued(im, batch)) return false;
    return batch->count == count ? read_results(im, batch) : import_retry(im->run, "Cairn has refused a command");
}

/* It tries again by itself, because a new attempt would lose the snapshot and the changes that have arrived. */
static bool commit_batch(struct redis_import *im, uint64_t database, bool is_last)
{
    struct redis_batch *batch = &im->batches[database];
    im->now.sequence++;
    struct redis_record record = im->now;
    record.applied = record.phase == REDIS_FOLLOWING ? MAX(batch->stored.applied, record.offset + im->queued_pieces)
                                                     : 0;
    if (!is_last) {
        record.offset = im->committed.offset;
        record.database = im->committed.database;
    }
    for (int tries = 1; !((tries == 1 || connect_to_cairn(im)) && try_commit(im, database, &record)); tries++) {
        if (!im->run->error_passes || tries == TRIES_MAX) return false;
        if (tries == 2) say("waiting: %s", im->run->error);
        redis_pause(im->loop, RETRY_NS);
    }
    im->committed = batch->stored = record;
    batch->count = 0;
    buf_deinit(&batch->commands);
    return true;
}

bool redis_commit(struct redis_import *im)
{
    uint64_t last = TABLE_DATABASES - 1;
    while (last != 0 && im->batches[last].count == 0) last--;
    for (uint64_t database = 0; database <= last; database++)
        if ((database == last || im->batches[database].count != 0) && !commit_batch(im, database, database == last))
            return false;
    im->batched_words = im->batched_bytes = 0;
    return im->passed_over == 0 || im->run->options->skip_refused ||
           import_fail(im->run, "Cairn could not apply what is listed. Run this again to go on without it; "
                                "--cutover --recopy then replaces the keys that differ");
}

/* A commit without commands goes to database 0, whose record therefore always has the phase and all databases. */
bool redis_enter(struct redis_import *im, enum redis_phase phase)
{
    if (im->batched_words != 0 && !redis_commit(im)) return false;
    im->now.phase = phase;
    return redis_commit(im);
}

bool redis_not_empty(struct redis_import *im, uint64_t database)
{
    return import_fail(
        im->run, "database %" PRIu64 " of Cairn has keys already. Empty it, or import into a new project", database);
}

bool redis_claim(struct redis_import *im, uint64_t database)
{
    struct bytes size;
    ASSERT(database < TABLE_DATABASES);
    if (redis_uses(im, database)) return true;
    if ((im->batched_words != 0 && !redis_commit(im)) || !redis_select(im, database) ||
        !redis_ask(&im->target, &size, "DBSIZE"))
        return false;
    if (redis_number(size) != 0) return redis_not_empty(im, database);
    im->now.databases |= 1u << database;
    return redis_commit(im) && (database == 0 || commit_batch(im, database, true));
}

bool redis_queue_command(struct redis_import *im, uint64_t database)
{
    struct bytes command = buf_view(&im->command), front = command;
    size_t words = redis_next(&front).count;
    bool is_full = im->batched_words + words > BATCH_WORDS || im->batched_bytes + command.n > BATCH_BYTES;
    if ((is_full && im->batched_words != 0 && !redis_commit(im)) || !redis_claim(im, database)) return false;
    buf_put_bytes(&im->batches[database].commands, command);
    im->batches[database].count++;
    im->batched_words += words;
    im->batched_bytes += command.n;
    buf_clear_keep(&im->command, BATCH_BYTES);
    return true;
}

bool redis_queue(struct redis_import *im, uint64_t database, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    redis_put_list(&im->command, 0, format, arguments);
    va_end(arguments);
    return redis_queue_command(im, database);
}

/* FLUSHDB would take the record too, and is no part of a transaction. */
bool redis_clear(struct redis_import *im, uint64_t databases)
{
    bool ok = redis_commit(im);
    for (uint64_t database = 0; ok && database < TABLE_DATABASES; database++) {
        struct redis_page page = {.is_last = !redis_uses(im, database) || !(databases >> database & 1)};
        while (ok && !page.is_last) {
            ok = redis_select(im, database) && redis_page_next(&im->target, &page);
            for (size_t i = 0; ok && i < page.count; i++)
                ok = bytes_equal(page.names[i], BYTES_LIT(RECORD_KEY)) ||
                     redis_queue(im, database, "DEL %b", page.names[i]);
        }
        arena_deinit(&page.arena);
    }
    return ok && redis_commit(im);
}

/* ---- beginning and ending ---- */

/* A script, because a WATCH would never win against a run that commits all the time. An absent record is created, so that the
 * earlier run can't create it. In database 0, its absence means that the import has ended. */
static bool take_record(struct redis_import *im, uint64_t database)
{
    static const char script[] = "local record = redis.call('GET', KEYS[1]) "
                                 "if not record and ARGV[2] == '0' then return false end "
                                 "local owner = ARGV[1]:sub(1, 20) "
                                 "if record and record:sub(1, 20) >= owner then return false end "
                                 "record = owner .. (record or ARGV[1]):sub(21) "
                                 "redis.call('SET', KEYS[1], record) return record";
    struct redis_record *stored = &im->batches[database].stored;
    char text[RECORD_BYTES];
    struct bytes reply, blank = format_record(&(struct redis_record){.owner = last_owner}, text);
    if (!redis_select(im, database) ||
        !redis_ask(&im->target, &reply, "EVAL %b 1 " RECORD_KEY " %b %u", BYTES_LIT(script), blank, database) ||
        !parse_record(im, reply, stored))
        return false;
    if (stored->owner == 0) return superseded(im);
    if (database == 0 || stored->sequence > im->now.sequence) im->committed = im->now = *stored;
    return true;
}

bool redis_take_over(struct redis_import *im)
{
    if (im->is_owner) return true;
    last_owner = MAX(im->now.owner + 1, env_wall_ms(im->env) * 1000 + env_random_u64(im->env) % 1000);
    for (uint64_t database = 0; database < TABLE_DATABASES; database++)
        if (redis_uses(im, database) && !take_record(im, database)) return false;
    im->now.owner = last_owner;
    bool was_copying = im->now.phase == REDIS_COPYING && im->now.databases != 0;
    if (!redis_claim(im, 0) || (was_copying && !redis_revoke_permits(im, im->now.databases))) return false;
    im->is_owner = has_owned = true;
    return true;
}

bool redis_remove_records(struct redis_import *im)
{
    if (!redis_enter(im, (enum redis_phase)im->now.phase)) return false;
    has_owned = false;
    for (uint64_t database = TABLE_DATABASES; database-- > 0;)
        if (redis_uses(im, database) &&
            !(redis_select(im, database) && redis_ask(&im->target, NULL, "DEL " RECORD_KEY)))
            return false;
    return true;
}
