/* quorum.c - see quorum.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "table/quorum.h"

#include <stdio.h>

static const struct {
    const char *name;
    struct quorum quorum;
} names[] = {{"one", {QUORUM_COUNT, 1}},          {"two", {QUORUM_COUNT, 2}},        {"quorum", {QUORUM_MAJORITY, 0}},
             {"local-quorum", {QUORUM_LOCAL, 0}}, {"each-quorum", {QUORUM_EACH, 0}}, {"all", {QUORUM_ALL, 0}}};

enum status quorum_parse(struct bytes text, struct quorum *out, struct error *err)
{
    const struct bytes any = BYTES_LIT("any:");
    uint64_t n;
    for (unsigned i = 0; i < ARRAY_COUNT(names); i++) {
        if (!bytes_equal_nocase(text, names[i].name)) continue;
        *out = names[i].quorum;
        return ST_OK;
    }
    if (text.n > any.n && bytes_equal_nocase(bytes_of(text.p, any.n), "any:") &&
        bytes_to_u64(bytes_of(text.p + any.n, text.n - any.n), &n) && n >= 1 && n <= QUORUM_MEMBERS_MAX) {
        *out = (struct quorum){QUORUM_COUNT, (uint8_t)n};
        return ST_OK;
    }
    return error_set(
        err, ST_INVALID,
        "there is no quorum '%.*s': use one, two, quorum, local-quorum, each-quorum, all or any:N (1 to %u)",
        (int)MIN(text.n, 40), (const char *)text.p, QUORUM_MEMBERS_MAX);
}

void quorum_show(const struct quorum *q, char out[QUORUM_TEXT_MAX])
{
    snprintf(out, QUORUM_TEXT_MAX, "any:%u", q->count);
    for (unsigned i = 0; i < ARRAY_COUNT(names); i++)
        if (names[i].quorum.kind == q->kind && names[i].quorum.count == q->count)
            snprintf(out, QUORUM_TEXT_MAX, "%s", names[i].name);
}

/* One of the two sets. */
struct set {
    const struct quorum_members *m;
    bool new; /* else the former */
};

static bool is_in(struct set s, unsigned i) { return s.new || !s.m->member[i].joins; }

/* A replica that joins stands for a lost one, which may have been part of a majority: that takes as many as before, or all that are left. */
static bool has_majority(struct set s, uint32_t who, uint32_t region, bool of_region)
{
    unsigned all = 0, left = 0, there = 0;
    for (unsigned i = 0; i < s.m->count; i++) {
        if (of_region && s.m->member[i].region != region) continue;
        all++;
        left += is_in(s, i);
        there += is_in(s, i) && who >> i & 1;
    }
    return there != 0 && there >= MIN(all / 2 + 1, left);
}

static bool set_met(const struct quorum *q, struct set s, uint32_t here, uint32_t who)
{
    unsigned all = 0, there = 0;
    for (unsigned i = 0; i < s.m->count; i++) {
        if (!is_in(s, i)) continue;
        all++;
        there += who >> i & 1;
        if (q->kind == QUORUM_EACH && !has_majority(s, who, s.m->member[i].region, true)) return false;
    }
    switch ((enum quorum_kind)q->kind) {
    case QUORUM_COUNT: return there >= q->count;
    case QUORUM_SETTLED:
    case QUORUM_MAJORITY: return has_majority(s, who, 0, false);
    case QUORUM_LOCAL: return has_majority(s, who, here, true);
    case QUORUM_EACH: return all != 0;
    case QUORUM_ALL: return there == all && all != 0;
    case QUORUM_COMPLETE: return there == all && all != 0 && !s.m->stranded;
    }
    return false;
}

bool quorum_met(const struct quorum *q, const struct quorum_members *m, uint32_t here, uint32_t who)
{
    return set_met(q, (struct set){m, false}, here, who) && set_met(q, (struct set){m, true}, here, who);
}

enum status quorum_check(const struct quorum *q, const struct quorum_members *m, uint32_t here, struct error *err)
{
    ASSERT(m->count <= QUORUM_MEMBERS_MAX);
    if (quorum_met(q, m, here, (1u << m->count) - 1)) return ST_OK;
    if (q->kind == QUORUM_COMPLETE)
        return error_set(
            err, ST_UNAVAILABLE,
            "a stranded replica may have writes that this level has to find: ask for quorum, or wait for its node");
    if (q->kind == QUORUM_COUNT)
        return error_set(err, ST_INVALID, "%u replicas were asked for; there are not so many", q->count);
    return error_set(err, ST_INVALID,
                     "a local quorum was asked for in a region that has no replica: ask for another one");
}

const char *quorum_shortfall(const struct quorum *q)
{
    if (q->kind == QUORUM_SETTLED) return "and this level needs a majority";
    if (q->kind == QUORUM_COMPLETE) return "and this level needs all: what it has to find may be on one alone";
    return "fewer than were asked for";
}
