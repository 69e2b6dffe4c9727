/* recent_events.c - a ring of the latest events, each cut before the first field that may hold a user's value.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The rule lists what may be kept, so a new event is safe until somebody decides otherwise. A line is only ever cut short, and never
 * parsed beyond the cut, so no text of a user can pass for a field. */
#include "env/recent_events.h"

#include <pthread.h>
#include <unistd.h>

#include "base/status.h"

/* These speak of nodes, partitions and files. Of other events, only the name and the numbers right after it are kept. */
static const char *const kept_whole[] = {
    "alert.firing", "alert.resolved", "catalog.",  "checkpoint.", "cluster.",   "env.",       "files.", "hold.",
    "log.",         "loop.",          "merge.",    "mesh.",       "node.",      "partition.", "plan.",  "raft.",
    "replica.",     "request.slow",   "snapshot.", "serve.",      "sql.failed", "store.",     "tls."};
/* Even those end before these fields. */
static const char *const private_fields[] = {" at=", " key=", " statement=", " user=", " value="};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static char ring[RECENT_EVENTS_BYTES];
static _Atomic uint64_t written_bytes; /* ever; changed under the mutex */

static bool begins_with(const char *text, const char *start) { return strncmp(text, start, strlen(start)) == 0; }

/* Clients' statements would soon displace all else. Only those that met an internal error matter to a report. */
static bool is_routine(const char *event)
{
    return begins_with(event, "sql.statement ") || begins_with(event, "sql.duration ") ||
           (begins_with(event, "sql.failed ") && !begins_with(event, "sql.failed sqlstate=XX"));
}

static const char *end_of_numbers(const char *event)
{
    const char *end = event + strcspn(event, " ");
    while (*end == ' ') {
        const char *equals = end + 1 + strspn(end + 1, "abcdefghijklmnopqrstuvwxyz_");
        size_t digits = *equals == '=' ? strspn(equals + 1, "0123456789") : 0;
        if (digits == 0 || (equals[1 + digits] != ' ' && equals[1 + digits] != 0)) break;
        if (begins_with(end, " text=")) break;
        end = equals + 1 + digits;
    }
    return end;
}

static const char *end_of_public_part(const char *event)
{
    const char *end = end_of_numbers(event);
    for (size_t i = 0; i < ARRAY_COUNT(kept_whole); i++)
        if (begins_with(event, kept_whole[i])) end = event + strlen(event);
    for (size_t i = 0; i < ARRAY_COUNT(private_fields); i++) {
        const char *field = strstr(event, private_fields[i]);
        if (field != NULL && field < end) end = field;
    }
    return end;
}

void recent_events_add(const char *line, const char *event)
{
    if (is_routine(event)) return;
    size_t length = (size_t)(end_of_public_part(event) - line);
    pthread_mutex_lock(&mutex);
    uint64_t at = written_bytes;
    for (size_t i = 0; i < length; i++) ring[at++ % sizeof ring] = line[i];
    ring[at++ % sizeof ring] = '\n';
    written_bytes = at;
    pthread_mutex_unlock(&mutex);
}

/* The whole lines among the last bytes. They are in two parts if they wrap around the ring's end. */
static void find_latest(size_t bytes_max, struct bytes out[2])
{
    uint64_t end = written_bytes, start = end - MIN(end, MIN(bytes_max, sizeof ring));
    if (start != 0)
        while (start < end && ring[start++ % sizeof ring] != '\n') continue;
    size_t offset = start % sizeof ring, first = MIN(end - start, sizeof ring - offset);
    out[0] = bytes_of(ring + offset, first);
    out[1] = bytes_of(ring, end - start - first);
}

void recent_events_copy(struct buf *out)
{
    struct bytes parts[2];
    pthread_mutex_lock(&mutex);
    find_latest(sizeof ring, parts);
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++) buf_put_bytes(out, parts[i]);
    pthread_mutex_unlock(&mutex);
}

void recent_events_write(int fd, size_t bytes_max)
{
    struct bytes parts[2];
    find_latest(bytes_max, parts);
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++) (void)!write(fd, parts[i].p, parts[i].n);
}
