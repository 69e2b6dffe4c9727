/* level.c - the names of the levels of consistency.
 * SPDX-License-Identifier: Apache-2.0 */
#include "table/level.h"

#include <stdio.h>

#include "base/mutation.h"
#include "base/units.h"

#define QUORUMS "one, two, quorum, local-quorum, each-quorum, all, any:N"
static const char *const names[LEVEL_COUNT] = {"strong",    "strong:near", "available", "bounded", "session",
                                               "monotonic", "eventual",    "weak",      QUORUMS};

#define BOUND "bounded:"
#define THERE_IS                                                                                 \
    "use strong, strong:near, available, bounded:TIME (as in bounded:500ms), bounded:Nentries, " \
    "session, monotonic, eventual or weak; of multi tables " QUORUMS

static bool parse_bound(const char *text, struct level *out)
{
    static const struct unit entries[] = {{"entries", 1}, {"entry", 1}, {0}};
    uint64_t n;
    *out = (struct level){.kind = LEVEL_BOUNDED};
    if (parse_units(text, entries, &n) && n <= LEVEL_ENTRIES_MAX) {
        out->entries = (uint32_t)n;
        return true;
    }
    return parse_duration_ns(text, &out->within_ns) && out->within_ns != 0;
}

enum status level_parse(struct bytes text, struct level *out, struct error *err)
{
    char copy[LEVEL_TEXT_MAX];
    struct quorum quorum;
    if (quorum_parse(text, &quorum, NULL) == ST_OK) {
        *out = level_of_quorum(quorum);
        return ST_OK;
    }
    for (unsigned i = 0; i < LEVEL_COUNT; i++) {
        if (i == LEVEL_BOUNDED || i == LEVEL_QUORUM || !bytes_equal_nocase(text, names[i])) continue;
        *out = (struct level){.kind = (uint8_t)i};
        return ST_OK;
    }
    struct level bounded;
    size_t n = sizeof BOUND - 1;
    snprintf(copy, sizeof copy, "%.*s", (int)MIN(text.n, sizeof copy - 1), (const char *)text.p);
    if (strlen(copy) == text.n && text.n > n && bytes_equal_nocase(bytes_of(copy, n), BOUND) &&
        parse_bound(copy + n, &bounded)) {
        *out = bounded;
        return ST_OK;
    }
    return error_set(err, ST_INVALID, "there is no consistency '%s': " THERE_IS, copy);
}

void level_show(const struct level *l, char out[LEVEL_TEXT_MAX])
{
    char time[24];
    struct quorum quorum = level_quorum(l);
    ASSERT(l->kind < LEVEL_COUNT);
    if (l->kind == LEVEL_QUORUM) {
        quorum_show(&quorum, out);
    } else if (l->kind != LEVEL_BOUNDED) {
        snprintf(out, LEVEL_TEXT_MAX, "%s", names[l->kind]);
    } else if (l->within_ns == 0) {
        snprintf(out, LEVEL_TEXT_MAX, BOUND "%uentries", l->entries);
    } else {
        format_duration(l->within_ns, time, sizeof time);
        snprintf(out, LEVEL_TEXT_MAX, BOUND "%s", time);
    }
}

struct level level_of_quorum(struct quorum q)
{
    return (struct level){.kind = LEVEL_QUORUM, .entries = (uint32_t)q.kind << 8 | q.count};
}

struct quorum level_quorum(const struct level *l)
{
    if (l->kind != LEVEL_QUORUM) return (struct quorum){QUORUM_COUNT, 1};
    return (struct quorum){(uint8_t)(l->entries >> 8), (uint8_t)l->entries};
}

struct quorum level_needs(const struct level *l, bool write, bool unsettled)
{
    bool complete;
    switch (l->kind) {
    case LEVEL_BOUNDED: complete = !write; break; /* any client may have written at level one */
    case LEVEL_SESSION: complete = unsettled; break;
    case LEVEL_MONOTONIC: complete = unsettled && !write; break;
    default: return level_quorum(l);
    }
    return (struct quorum){complete && !MUTATION("majority_meets_all_writes") ? QUORUM_COMPLETE : QUORUM_SETTLED, 0};
}

bool level_valid(const struct level *l)
{
    const struct quorum q = level_quorum(l);
    if (l->kind == LEVEL_QUORUM)
        return l->within_ns == 0 && l->entries >> 16 == 0 && q.kind <= QUORUM_ALL && q.count <= QUORUM_MEMBERS_MAX &&
               (q.kind == QUORUM_COUNT) == (q.count != 0);
    return l->kind < LEVEL_COUNT && l->entries <= LEVEL_ENTRIES_MAX &&
           (l->kind == LEVEL_BOUNDED || (l->within_ns == 0 && l->entries == 0));
}

const char *receipt_role(const struct receipt *r)
{
    return r->coordinator ? "coordinator" : r->follower ? "follower" : "leader";
}

void receipt_show(const struct receipt *r, const struct level *asked, char *out, size_t max)
{
    char wanted[LEVEL_TEXT_MAX], got[LEVEL_TEXT_MAX], stale[24] = "unknown";
    struct level is = *asked;
    if (is.kind != r->level) is = (struct level){.kind = r->level};
    level_show(asked, wanted);
    level_show(&is, got);
    if (r->stale_ns != UINT64_MAX)
        snprintf(stale, sizeof stale, "%llu", (unsigned long long)((r->stale_ns + NS_PER_MS - 1) / NS_PER_MS));
    snprintf(out, max, "asked=%s; got=%s; node=%llu; role=%s; timestamp=%llu; stale-ms=%s", wanted, got,
             (unsigned long long)r->node_id, receipt_role(r), (unsigned long long)r->ts, stale);
}

/* ---- what replication gives ---- */

#define GIVES(level) (1u << LEVEL_##level)
enum { GIVES_ORDERED = (1u << LEVEL_QUORUM) - 1 }; /* all but that */

static const struct {
    uint32_t gives;  /* bits of level_kind */
    const char *why; /* … not the others */
} replications[REPLICATION_COUNT] = {
    [REPLICATION_RAFT] = {GIVES_ORDERED, "its writes have a leader that orders them"},
    [REPLICATION_PRIMARY] = {GIVES_ORDERED, "its writes have a leader that orders them"},
    [REPLICATION_PAXOS] = {GIVES_ORDERED, "a majority of its replicas agrees on each write"},
    [REPLICATION_MULTI] = {GIVES(BOUNDED) | GIVES(SESSION) | GIVES(MONOTONIC) | GIVES(EVENTUAL) | GIVES(WEAK) |
                               GIVES(QUORUM),
                           "its replicas take writes apart from each other"},
};

enum status level_given(enum replication by, const struct level *l, struct error *err)
{
    char asked[LEVEL_TEXT_MAX], there[200] = "";
    ASSERT(by < REPLICATION_COUNT && l->kind < LEVEL_COUNT);
    if (replications[by].gives >> l->kind & 1) return ST_OK;
    level_show(l, asked);
    for (unsigned i = 0, at = 0; i < LEVEL_COUNT; i++)
        if (replications[by].gives >> i & 1)
            at += (unsigned)snprintf(there + at, sizeof there - at, "%s%s", at != 0 ? ", " : "", names[i]);
    return error_set(err, ST_UNSUPPORTED, "this table can't promise %s, for %s: it gives %s", asked,
                     replications[by].why, there);
}
