/* load.c - counts that fade, by partition and by slot, and where to cut.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/load/load.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "base/status.h"

#define HALVINGS_ALL 64 /* of a 64-bit number: nothing is left */

/* ---- time ---- */

unsigned load_time_pass(struct load_time *t, uint64_t now_ns)
{
    if (t->began_ns == 0)
        t->began_ns = now_ns - now_ns % LOAD_HALVED_NS; /* all at the same times: so they can be compared */
    if (now_ns - t->began_ns < LOAD_HALVED_NS || now_ns < t->began_ns) return 0;
    uint64_t steps = (now_ns - t->began_ns) / LOAD_HALVED_NS;
    t->began_ns += steps * LOAD_HALVED_NS;
    if (steps >= HALVINGS_ALL) {
        t->span_ns = LOAD_HALVED_NS; /* what the line below comes to */
        return HALVINGS_ALL;
    }
    for (uint64_t i = 0; i < steps; i++) t->span_ns = (t->span_ns + LOAD_HALVED_NS) / 2;
    return (unsigned)steps;
}

uint64_t load_time_rate(const struct load_time *t, uint64_t now_ns, uint64_t count)
{
    struct load_time then = *t;
    unsigned steps = load_time_pass(&then, now_ns);
    uint64_t ms = (then.span_ns + (now_ns > then.began_ns ? now_ns - then.began_ns : 0)) / NS_PER_MS;
    count = steps >= HALVINGS_ALL ? 0 : count >> steps;
    /* In two parts, as a busy time in nanoseconds times 1000 is large. */
    ms = MAX(ms, 1000);
    return count / ms * 1000 + count % ms * 1000 / ms;
}

/* ---- a partition ---- */

void load_pass(struct load *l, uint64_t now_ns)
{
    unsigned steps = load_time_pass(&l->time, now_ns);
    if (steps == 0) return;
    if (steps >= HALVINGS_ALL) {
        l->counts = (struct load_counts){0};
        return;
    }
    l->counts.reads >>= steps;
    l->counts.writes >>= steps;
    l->counts.write_bytes >>= steps;
    l->counts.busy_ns >>= steps;
}

struct load_counts load_rates(const struct load *l, uint64_t now_ns)
{
    return (struct load_counts){.reads = load_time_rate(&l->time, now_ns, l->counts.reads),
                                .writes = load_time_rate(&l->time, now_ns, l->counts.writes),
                                .write_bytes = load_time_rate(&l->time, now_ns, l->counts.write_bytes),
                                .busy_ns = load_time_rate(&l->time, now_ns, l->counts.busy_ns)};
}

/* ---- slots ---- */

void load_slots_deinit(struct load_slots *s)
{
    for (size_t i = 0; i < s->count; i++) mem_free(s->tables[i].slots);
    *s = (struct load_slots){0};
}

/* Halves all counts; a table whose slots are all at zero gives its place to another. */
static void slots_pass(struct load_slots *s, uint64_t now_ns)
{
    unsigned steps = load_time_pass(&s->time, now_ns);
    if (steps == 0) return;
    steps = MIN(steps, 31);
    for (size_t i = s->count; i-- > 0;) {
        uint32_t *slots = s->tables[i].slots, any = 0;
        for (uint32_t k = 0; k < SLOTS; k++) any |= slots[k] >>= steps;
        if (any != 0) continue;
        mem_free(slots);
        s->tables[i] = s->tables[--s->count];
    }
}

static struct load_table *find_table(struct load_slots *s, uint32_t table)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->tables[i].table == table) return &s->tables[i];
    return NULL;
}

void load_slots_add(struct load_slots *s, uint64_t now_ns, uint32_t table, uint16_t slot, uint64_t reads)
{
    ASSERT(slot < SLOTS);
    slots_pass(s, now_ns);
    struct load_table *t = find_table(s, table);
    if (t == NULL) {
        if (s->count == LOAD_TABLES_MAX) return;
        t = &s->tables[s->count++];
        *t = (struct load_table){table, mem_zalloc(SLOTS * sizeof *t->slots)};
    }
    t->slots[slot] = (uint32_t)MIN(t->slots[slot] + reads * LOAD_SLOT_UNIT, UINT32_MAX);
}

const uint32_t *load_slots_peek(struct load_slots *s, uint64_t now_ns, uint32_t table)
{
    slots_pass(s, now_ns);
    const struct load_table *t = find_table(s, table);
    return t != NULL ? t->slots : NULL;
}

/* ---- decisions ---- */

static uint64_t sum(const uint32_t *slots, uint32_t lo, uint32_t hi)
{
    uint64_t total = 0;
    for (uint32_t i = lo; slots != NULL && i < hi; i++) total += slots[i];
    return total;
}

static uint32_t permille(uint64_t part, uint64_t of) { return (uint32_t)((part * 1000 + of / 2) / of); }

/* How far a cut with that part of the load below it is from leaving a third on one side; in permille. */
static uint32_t off_third(uint32_t lower_permille)
{
    uint32_t smaller = MIN(lower_permille, 1000 - lower_permille);
    return MAX(smaller, 333) - MIN(smaller, 333);
}

static struct point third_of_slots(const uint32_t *slots, uint32_t lo, uint32_t hi, uint64_t total)
{
    uint64_t below = 0;
    uint32_t best = lo + 1, least = UINT32_MAX;
    for (uint32_t i = lo; i + 1 < hi; i++) {
        if (slots[i] == 0) continue;
        below += slots[i];
        uint32_t off = off_third(permille(below, total));
        if (off >= least) continue;
        least = off;
        best = i + 1;
    }
    return point_of_slot(best);
}

struct load_cut load_cut(const uint32_t *slots, uint32_t lo, uint32_t hi)
{
    ASSERT(lo < hi && hi <= SLOTS);
    struct load_cut out = {.kind = LOAD_CUT_UNKNOWN};
    uint64_t total = sum(slots, lo, hi), below = 0, best = UINT64_MAX, best_below = 0;
    uint32_t middle = lo + (hi - lo) / 2, best_far = 0;
    if (total < (uint64_t)LOAD_CUT_MIN * LOAD_SLOT_UNIT) return out;
    out.heaviest = lo;
    /* Most slots have no load. Cuts with the same below them are looked at together, as the one nearest to the middle. */
    for (uint32_t i = lo, first = lo + 1; i < hi; i++) {
        if (slots[i] == 0 && i + 1 != hi) continue;
        if (slots[i] > slots[out.heaviest]) out.heaviest = i;
        if (first <= i) {
            uint64_t larger = MAX(below, total - below);
            uint32_t at = MIN(MAX(middle, first), i), far = at > middle ? at - middle : middle - at;
            if (larger < best || (larger == best && far < best_far)) {
                best = larger;
                best_far = far;
                best_below = below;
                out.at = point_of_slot(at);
            }
        }
        below += slots[i];
        first = i + 1;
    }
    out.heaviest_permille = permille(slots[out.heaviest], total);
    if (hi - lo == 1 || permille(best, total) > LOAD_CUT_MOST) {
        out.kind = LOAD_CUT_ONE_SLOT;
        out.at = (struct point){0};
        out.hot = point_of_slot(out.heaviest);
        return out;
    }
    out.kind = LOAD_CUT_AT;
    out.lower_permille = permille(best_below, total);
    out.third = third_of_slots(slots, lo, hi, total);
    return out;
}

/* ---- units ---- */

void load_units_deinit(struct load_units *u)
{
    mem_free(u->samples);
    mem_free(u->commits);
    *u = (struct load_units){0};
}

/* The samples must span seconds at any rate of requests. Within a moment, the commits under way make rising keys look like a
 * range that could be divided. So the step is set such that about 4 seconds fill all places. */
static uint32_t thinning_step(struct load_units *u, uint64_t now_ns, uint32_t reads)
{
    enum { PERIOD_MS = 250, KEPT_IN_PERIOD = LOAD_UNITS / 16 };
    uint64_t ms = (now_ns - u->thinning.began_ns) / NS_PER_MS;
    if (ms >= PERIOD_MS || u->thinning.kept >= 2 * KEPT_IN_PERIOD) {
        uint64_t step = u->thinning.reads * PERIOD_MS / MAX(ms, PERIOD_MS / 4) / KEPT_IN_PERIOD;
        u->thinning.step = MUTATION("samples_span_a_moment") ? 0 : (uint32_t)MIN(step, UINT32_MAX);
        u->thinning.began_ns = now_ns;
        u->thinning.reads = u->thinning.kept = 0;
    }
    u->thinning.reads += reads;
    return u->thinning.step;
}

void load_units_add(struct load_units *u, uint64_t now_ns, uint32_t table, const struct point *at, uint32_t reads,
                    uint64_t random)
{
    uint32_t step = thinning_step(u, now_ns, reads);
    if (reads < step && random % step >= reads) return;
    if (u->samples == NULL) u->samples = mem_alloc(LOAD_UNITS * sizeof *u->samples);
    u->samples[u->next] = (struct load_unit){now_ns, table, MAX(reads, step), *at};
    u->next = (u->next + 1) % LOAD_UNITS;
    u->count = MIN(u->count + 1, LOAD_UNITS);
    u->thinning.kept++;
}

void load_units_add_commit(struct load_units *u, const struct load_commit *commit, uint64_t random)
{
    if (u->commits == NULL) u->commits = mem_alloc(LOAD_COMMITS * sizeof *u->commits);
    u->commits[u->commit_count < LOAD_COMMITS ? u->commit_count++ : random % LOAD_COMMITS] = *commit;
}

/* The recent commits of one partition, and how many of them a rising cut has reached. */
struct crossings {
    const struct point *firsts[LOAD_COMMITS], *lasts[LOAD_COMMITS]; /* both sorted */
    size_t count, begun, ended;
};

static int by_place(const void *a, const void *b)
{
    return point_compare(*(const struct point *const *)a, *(const struct point *const *)b);
}

static void crossings_init(struct crossings *c, const struct load_units *u, uint64_t now_ns, uint32_t table,
                           const struct point *lo, const struct point *hi)
{
    c->count = c->begun = c->ended = 0;
    for (size_t i = 0; i < u->commit_count; i++) {
        const struct load_commit *s = &u->commits[i];
        if (s->table != table || s->at_ns + LOAD_UNITS_NS < now_ns || !point_in(&s->first, lo, hi)) continue;
        c->firsts[c->count] = &s->first;
        c->lasts[c->count++] = &s->last;
    }
    qsort(c->firsts, c->count, sizeof *c->firsts, by_place);
    qsort(c->lasts, c->count, sizeof *c->lasts, by_place);
}

/* The cuts of successive calls must not fall. */
static uint32_t permille_crossing(struct crossings *c, const struct point *cut)
{
    while (c->begun < c->count && point_compare(c->firsts[c->begun], cut) < 0) c->begun++;
    while (c->ended < c->count && point_compare(c->lasts[c->ended], cut) < 0) c->ended++;
    ASSERT(c->ended <= c->begun);
    return c->count != 0 && !MUTATION("split_ignores_crossings") ? permille(c->begun - c->ended, c->count) : 0;
}

enum period { EARLIER, LATER, PERIODS };

struct found_unit {
    const struct load_unit *unit;
    enum period period;
    bool is_within_run; /* the border below it */
};

static int by_time(const void *a, const void *b)
{
    const struct found_unit *x = a, *y = b;
    return x->unit->at_ns != y->unit->at_ns ? (x->unit->at_ns < y->unit->at_ns ? -1 : 1)
                                            : (x->unit > y->unit) - (x->unit < y->unit);
}

static int by_point(const void *a, const void *b)
{
    const struct found_unit *x = a, *y = b;
    int order = point_compare(&x->unit->at, &y->unit->at);
    return order != 0 ? order : (int)x->period - (int)y->period;
}

/* The recent samples of [lo, hi), in the order of their points. Returns how many; 0: too few to tell anything. */
static size_t find_units(const struct load_units *u, uint64_t now_ns, uint32_t table, const struct point *lo,
                         const struct point *hi, struct found_unit *out, uint64_t out_totals[PERIODS])
{
    uint64_t total = 0;
    size_t n = 0;
    for (size_t i = 0; i < u->count; i++) {
        const struct load_unit *s = &u->samples[i];
        if (s->table != table || s->at_ns + LOAD_UNITS_NS < now_ns || !point_in(&s->at, lo, hi)) continue;
        out[n++] = (struct found_unit){s};
        total += s->reads;
    }
    if (n < LOAD_UNITS_MIN || total < LOAD_CUT_MIN) return 0;
    qsort(out, n, sizeof *out, by_time);
    for (size_t i = 0; i < n; i++) {
        out[i].period = i < n / 2 ? EARLIER : LATER;
        out_totals[out[i].period] += out[i].unit->reads;
    }
    ASSERT(out_totals[EARLIER] != 0 && out_totals[LATER] != 0);
    qsort(out, n, sizeof *out, by_point);
    return n;
}

/* In permille. */
static uint32_t off_half(uint32_t lower_permille) { return MAX(lower_permille, 1000 - lower_permille) - 500; }
static bool divides(uint32_t lower_permille) { return 500 + off_half(lower_permille) <= LOAD_CUT_MOST; }

/* What speaks against a border, as so many permille of unevenness. Keys begin with their table or index, and then perhaps a tenant.
 * So the shorter a border is, the larger are the things that it keeps whole, and the fewer scans cross it. */
static uint32_t handicap_of(const struct point *border, struct crossings *crossings)
{
    enum { FOR_A_BYTE = 15, BYTES_MAX = 10, FOR_ALL_COMMITS = 200 };
    uint32_t bytes = MUTATION("cut_ignores_tables") ? 0 : MIN(border->n, BYTES_MAX);
    return FOR_A_BYTE * bytes + FOR_ALL_COMMITS * permille_crossing(crossings, border) / 1000;
}

struct best_border {
    uint32_t cost, lower_permille;
    struct point at;
};

static void keep_better(struct best_border *best, uint32_t cost, uint32_t lower_permille, const struct point *at)
{
    if (best->at.slot == 0 || cost < best->cost) *best = (struct best_border){cost, lower_permille, *at};
}

/* Whether one period has a third more samples than the other, and not by chance. */
static bool is_lopsided(const uint32_t counts[PERIODS])
{
    uint32_t more = MAX(counts[EARLIER], counts[LATER]), fewer = MIN(counts[EARLIER], counts[LATER]);
    return 3 * more >= 4 * fewer && (more - fewer) * (more - fewer) > 5 * (more + fewer);
}

/* A cut within a run of rising keys may look even, but the run has passed it for good. The rest of the run, above the cut, is mostly
 * of the later period, even if slow commits have put the keys far out of order. Nothing tells where the run ends, so each prefix of
 * the border is tried: the samples above it that have this prefix must not be lopsided. */
static void find_borders_within_runs(struct found_unit *found, size_t count)
{
    enum { PREFIXES = 24 };
    uint32_t above[PREFIXES][PERIODS] = {0}; /* by the length of the prefix */
    for (size_t i = count - 1; i != 0 && !MUTATION("rising_keys_split"); i--) {
        const struct point *below = &found[i - 1].unit->at, *at = &found[i].unit->at;
        size_t shared = point_equal(below, at) ? PREFIXES : MAX(point_between(below, at).n, 1) - 1u;
        for (size_t length = 0; length < PREFIXES; length++) {
            above[length][found[i].period]++;
            if (length > shared) above[length][EARLIER] = above[length][LATER] = 0;
            else if (length != 0 && is_lopsided(above[length])) found[i].is_within_run = true;
        }
    }
}

/* Where a run's periods meet, they disagree most about how much lies below the cut. In permille of unevenness, beyond noise. */
static uint32_t cost_of_drift(uint32_t earlier_permille, uint32_t later_permille)
{
    enum { NOISE = 50 };
    uint32_t drift = MAX(earlier_permille, later_permille) - MIN(earlier_permille, later_permille);
    return 2 * (drift - MIN(drift, NOISE));
}

struct load_cut load_cut_units(const struct load_units *u, uint64_t now_ns, uint32_t table, const struct point *lo,
                               const struct point *hi)
{
    struct found_unit found[LOAD_UNITS];
    struct crossings crossings;
    struct best_border half = {0}, third = {0};
    struct load_cut out = {.kind = LOAD_CUT_UNKNOWN};
    uint64_t totals[PERIODS] = {0}, below[PERIODS] = {0}, unit = 0, heaviest = 0;
    size_t n = find_units(u, now_ns, table, lo, hi, found, totals), median = 0;
    uint64_t total = totals[EARLIER] + totals[LATER];
    bool looks_divided = false;
    if (n == 0) return out;
    crossings_init(&crossings, u, now_ns, table, lo, hi);
    find_borders_within_runs(found, n);
    for (size_t i = 0; i < n; i++) {
        const struct load_unit *s = found[i].unit;
        bool is_border = i != 0 && !point_equal(&found[i - 1].unit->at, &s->at);
        uint32_t overall = permille(below[EARLIER] + below[LATER], total),
                 earlier = permille(below[EARLIER], totals[EARLIER]), later = permille(below[LATER], totals[LATER]);
        if (MUTATION("rising_keys_split")) earlier = later = overall;
        if (overall <= 500) median = i;
        looks_divided = looks_divided || (is_border && divides(overall));
        if (is_border && divides(earlier) && divides(later) && !found[i].is_within_run) {
            struct point at = point_between(&found[i - 1].unit->at, &s->at);
            uint32_t handicap = handicap_of(&at, &crossings) + cost_of_drift(earlier, later);
            keep_better(&half, off_half(overall) + handicap, overall, &at);
            keep_better(&third, off_third(overall) + handicap, overall, &at);
        }
        unit = is_border ? s->reads : unit + s->reads;
        heaviest = MAX(heaviest, unit);
        below[found[i].period] += s->reads;
    }
    out.heaviest_permille = permille(heaviest, total);
    if (half.at.slot == 0) {
        out.kind = looks_divided ? LOAD_CUT_MOVING : LOAD_CUT_ONE_SLOT;
        out.hot = found[median].unit->at;
        return out;
    }
    out.kind = LOAD_CUT_AT;
    out.at = half.at;
    out.lower_permille = half.lower_permille;
    out.third = third.at;
    return out;
}

size_t load_heaviest(const uint32_t *slots, uint32_t lo, uint32_t hi, struct load_slot *out, size_t max)
{
    uint64_t total = sum(slots, lo, hi);
    size_t n = 0;
    for (uint32_t i = lo; total != 0 && i < hi; i++) {
        if (slots[i] == 0 || (n == max && (n == 0 || slots[i] <= slots[out[n - 1].slot]))) continue;
        size_t at = n < max ? n++ : n - 1;
        for (; at > 0 && slots[out[at - 1].slot] < slots[i]; at--) out[at] = out[at - 1];
        out[at] = (struct load_slot){i, permille(slots[i], total)};
    }
    return n;
}
