/* swim.c - how the other nodes do.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A message:
 *
 *   offset  size
 *        0     1  format, 1
 *        1     1  kind: PING, ACK, ASK, MISS
 *        2     4  number: of the ping that is sent, answered, or to be made for the sender
 *        6     8  subject: ASK: who is to be pinged; ACK, MISS: whose answer came, or did not
 *       14     8  the sender's wall clock, ms
 *       22     4  what answers take it usually, us; 0: it does not know yet
 *       26     1  number of records, 1 to SWIM_RECORDS_MAX; the first is the sender's own
 *       27  26 x  node u64 | incarnation u64 | verdict u8 | troubles u8 | about u64
 *
 * Other nodes are asked to try when one answer in a thousand would take this long, and suspicion starts at one in a
 * hundred million. A suspect is declared down sooner if several nodes suspect it independently. A message carries the
 * news that has been told least. */
#include "cluster/watch/swim.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "base/status.h"
#include "env/clock_guard.h"

enum kind { PING = 1, ACK, ASK, MISS };

enum {
    FORMAT = 1,
    ASKED_MAX = 3,      /* others that are asked to ping in our stead */
    CONFIRMED_MAX = 4,  /* nodes that suspect the same one, counted so far */
    AROUND_MAX = 3,     /* pings in a row that only others got answered: the two are cut */
    AROUND_PERIODS = 4, /* between looks whether they still are */
    PATIENCE_MAX = 8,   /* Lifeguard's local health multiplier, at most */
    RELAYS_MAX = 64,    /* pings under way for others */
    SAMPLES = 8,        /* of clocks and distances: the latest, whoever they are of */
    UNWELL_MAX = 2,     /* records of nodes that are not well, repeated when there is nothing newer to tell */
    SUSPECT_FACTOR = 6, /* who is suspected by one alone has so many times longer */
    SPREAD_FACTOR = 3,  /* times `rounds`: so often each who has news passes it on (SWIM, 4.1) */
    TOLD_ENOUGH = SPREAD_FACTOR * 64,
};

#define DEVIATION_MIN_NS  (50 * NS_PER_MS) /* a lost segment is sent again after 200 ms: nobody is suspected for one */
#define ANSWER_MAX_NS     (2 * NS_PER_S)
#define LATE_NS           (100 * NS_PER_MS) /* of a tick: nothing unusual */
#define LATE_SUM_NS       (500 * NS_PER_MS)
#define LATE_SHARE        8            /* a loop that is late for more than one part in so many is slow in the end */
#define WALL_MAX_MS       (1ull << 46) /* what an HLC can hold (base/hlc.h): no clock says more */
#define FAR_US            (250 * 1000)
#define FAR_FACTOR        4

/* A record at or above this is malformed. A node goes on counting from what it is told of itself, and must never wrap around. */
#define INCARNATION_LIMIT (1ull << 63)

/* Standard deviations beyond the mean at which phi is 3, and 8: 1 in 1,000, and in 100,000,000, of a normal distribution. */
#define PHI_ASK           3.09 /* ask others */
#define PHI_FAIL          5.61 /* it does not answer */

enum verdict { ALIVE, SUSPECTED, GONE, VERDICTS };

struct record {
    uint64_t node_id, incarnation, about;
    uint8_t verdict, troubles;
};

enum probe { IDLE, PINGED, ASKED };

struct member {
    struct record is;
    uint64_t since_ns;
    unsigned told; /* how often the record was passed on */
    enum probe probe;
    bool heard_around; /* this ping was answered to others that we asked */
    uint32_t number;   /* of the latest ping */
    uint64_t sent;     /* … and when; all times without _ns are of the inner clock: see `enter` */
    uint64_t sent_wall_ms;
    double mean, variance; /* of what its answers took, ns */
    unsigned answers;      /* 0: none yet */
    unsigned around;       /* pings in a row that were answered to others only */
    unsigned asked;        /* others, about this ping */
    unsigned misses_due;   /* of them, those that have not said yet that there was no answer */
    uint64_t suspected;    /* since when */
    uint64_t by[CONFIRMED_MAX];
    unsigned by_count;
};

struct relay {
    uint64_t origin, subject, until; /* 0: free */
    uint32_t their_number, number;
};

/* What the latest answer of a member told. */
struct sample {
    uint64_t node_id;
    int64_t offset_ms; /* of its wall clock from ours; SWIM_UNKNOWN */
    int64_t mine_us;   /* what the answer took … */
    int64_t theirs_us; /* … and what answers take that member; SWIM_UNKNOWN */
};
#define SWIM_UNKNOWN INT64_MAX

struct swim {
    struct swim_options o;
    struct rng rng;
    struct member *members; /* [0]: this node */
    size_t count;
    struct map by_id; /* node id → member */
    uint32_t *order;  /* of this round, places in members */
    size_t order_at;
    size_t unwell_at;
    struct relay relays[RELAYS_MAX];
    uint32_t number;
    unsigned patience;
    uint64_t due_ns;         /* when the next tick should come */
    uint64_t stood_still_ns; /* in all: the inner clock is that much behind */
    uint64_t entered_ns, late_sum_ns;
    uint64_t next_ping;
    double mean, variance; /* of all answers */
    unsigned answers;
    struct sample samples[SAMPLES];
    unsigned sample_count, sample_at;
    uint8_t felt; /* troubles */
    struct buf message;
};

const char *swim_state_name(enum swim_state s)
{
    static const char *const names[] = {"up", "slow", "suspect", "down"};
    return names[s];
}

static enum swim_state state_of(const struct record *r)
{
    if (r->verdict != ALIVE) return r->verdict == GONE ? SWIM_DOWN : SWIM_SUSPECT;
    return r->troubles & SWIM_TROUBLES_SLOW ? SWIM_SLOW : SWIM_UP;
}

void swim_reason(const struct swim_health *h, char *out, size_t max)
{
    static const struct {
        uint8_t bit;
        const char *text;
    } texts[] = {{SWIM_DISK, "its disk stalls"},
                 {SWIM_LOOP, "it runs late"},
                 {SWIM_FAR, "its network is slow"},
                 {SWIM_CLOCK, "its clock is off (fenced)"}};
    size_t n = 0;
    ASSERT(max != 0);
    out[0] = 0;
    if (h->state >= SWIM_SUSPECT) {
        snprintf(out, max, "no answer to node %llu", (unsigned long long)h->about);
        return;
    }
    for (size_t i = 0; i < ARRAY_COUNT(texts) && n < max; i++)
        if (h->troubles & texts[i].bit)
            n += (size_t)snprintf(out + n, max - n, "%s%s", n == 0 ? "" : ", ", texts[i].text);
    if ((h->troubles & SWIM_CUT) && n < max)
        snprintf(out + n, max - n, "%scut off from node %llu", n == 0 ? "" : ", ", (unsigned long long)h->about);
}

/* ---- time ---- */

/* The inner clock stands still while this node does: after a pause it is as patient as before, and reads what came meanwhile. */
static uint64_t enter(struct swim *s, uint64_t now_ns)
{
    ASSERT(now_ns >= s->entered_ns);
    uint64_t late = now_ns > s->due_ns + LATE_NS ? now_ns - s->due_ns - LATE_NS : 0;
    uint64_t drained = (now_ns - s->entered_ns) / LATE_SHARE;
    s->entered_ns = now_ns;
    s->late_sum_ns -= MIN(s->late_sum_ns, drained);
    if (late != 0) {
        if (!MUTATION("swim_pause_held_against_others")) s->stood_still_ns += late;
        s->late_sum_ns = MIN(s->late_sum_ns + late + LATE_NS, 2 * LATE_SUM_NS);
        s->due_ns = now_ns;
    }
    return now_ns - s->stood_still_ns;
}

/* There is something to do at that time, of the inner clock. */
static void expect(struct swim *s, uint64_t at) { s->due_ns = MIN(s->due_ns, at + s->stood_still_ns); }

/* When an answer is so late that phi is what `deviations` stand for. */
static uint64_t answer_time(const struct swim *s, const struct member *m, double deviations)
{
    double mean = m->answers != 0 ? m->mean : s->mean, variance = m->answers != 0 ? m->variance : s->variance;
    double wait = mean + deviations * fmax(sqrt(variance), (double)DEVIATION_MIN_NS);
    return (uint64_t)fmin(wait, (double)ANSWER_MAX_NS) * (1 + s->patience);
}

static double phi_of(const struct swim *s, const struct member *m, uint64_t now)
{
    double mean = m->answers != 0 ? m->mean : s->mean, variance = m->answers != 0 ? m->variance : s->variance;
    double y = ((double)(now - m->sent) - mean) / fmax(sqrt(variance), (double)DEVIATION_MIN_NS);
    double later = erfc(y / sqrt(2)) / 2; /* the share of answers that take longer */
    return later > 1e-99 ? -log10(later) : 99;
}

/* Binary digits of the number of members: what one tells, all know after about so many periods. */
static unsigned rounds(const struct swim *s) { return 64 - (unsigned)__builtin_clzll(s->count); }

/* Lifeguard, 4.2: the more nodes suspect it by themselves, the less time it has to object. In steps of log(n) / log(max), as
 * whole numbers: the simulator's runs are the same on every machine. */
static uint64_t suspicion_time(const struct swim *s, const struct member *m)
{
    static const unsigned permille[CONFIRMED_MAX][CONFIRMED_MAX] = {
        {1000}, {0, 1000}, {0, 631, 1000}, {0, 500, 792, 1000}};  /* [others that may confirm][who suspect it - 1] */
    size_t others = MIN(s->count - 2, (size_t)CONFIRMED_MAX - 1); /* besides this node, and the suspect */
    uint64_t least = (1 + rounds(s)) * s->o.period_ns, most = SUSPECT_FACTOR * least;
    return most - (most - least) * permille[others][MIN(m->by_count - 1, others)] / 1000;
}

/* ---- what is known of members ---- */

static struct member *member_of(const struct swim *s, uint64_t node_id) { return map_get(&s->by_id, node_id); }

static void fill_health(const struct swim *s, uint64_t now, const struct member *m, struct swim_health *out)
{
    *out = (struct swim_health){.state = state_of(&m->is),
                                .troubles = m->is.troubles,
                                .about = m->is.about,
                                .since_ns = m->since_ns,
                                .rtt_ns = (uint64_t)m->mean,
                                .phi = m->probe != IDLE ? phi_of(s, m, now) : 0};
}

/* Nobody has said anything of it yet. */
static bool nothing_known(const struct member *m) { return m->is.incarnation == 0 && m->is.verdict == ALIVE; }

static void set_record(struct swim *s, uint64_t now, struct member *m, const struct record *r)
{
    bool same = state_of(&m->is) == state_of(r) && m->is.troubles == r->troubles;
    bool suspected = r->verdict == SUSPECTED;
    ASSERT(m->is.node_id == r->node_id);
    /* That a node is well whom all take for well is no news: else, while a large cluster starts, nothing else gets through. */
    m->told = nothing_known(m) && r->verdict == ALIVE && r->troubles == 0 ? TOLD_ENOUGH : 0;
    m->is = *r;
    if (suspected) {
        m->suspected = now;
        m->by[0] = r->about;
        m->by_count = 1;
    }
    if (r->verdict == GONE) m->around = 0;
    if (same) return;
    struct swim_health h;
    m->since_ns = s->entered_ns;
    fill_health(s, now, m, &h);
    s->o.changed(s->o.ctx, r->node_id, &h);
}

/* Somebody else suspects it, too. */
static void confirm(struct member *m, uint64_t by)
{
    for (unsigned i = 0; i < m->by_count; i++)
        if (m->by[i] == by) return;
    if (m->by_count == CONFIRMED_MAX) return;
    m->by[m->by_count++] = by;
    m->is.about = by;
    m->told = 0;
}

static void suspect(struct swim *s, uint64_t now, struct member *m)
{
    struct record r = m->is;
    if (r.verdict == SUSPECTED) confirm(m, s->o.self);
    if (r.verdict != ALIVE) return;
    r.verdict = SUSPECTED;
    r.about = s->o.self;
    set_record(s, now, m, &r);
}

/* ---- this node's own record ---- */

static int by_value(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return x < y ? -1 : x > y;
}

static void put_sample(struct swim *s, const struct sample *sample)
{
    for (unsigned i = 0; i < s->sample_count; i++)
        if (s->samples[i].node_id == sample->node_id) {
            s->samples[i] = *sample;
            return;
        }
    s->samples[s->sample_at] = *sample;
    s->sample_at = (s->sample_at + 1) % SAMPLES;
    s->sample_count = MIN(s->sample_count + 1, (unsigned)SAMPLES);
}

/* Of two in the middle the one closer to zero: where as many say so as not, nothing is wrong. */
static int64_t median(int64_t *v, unsigned n)
{
    if (n == 0) return 0;
    qsort(v, n, sizeof *v, by_value);
    return llabs(v[(n - 1) / 2]) < llabs(v[n / 2]) ? v[(n - 1) / 2] : v[n / 2];
}

/* Is this node's wall clock outvoted? That fences it (src/cluster/watch/README.md), so it takes a majority of the cluster, or
 * of the sample in a large one, who agree with each other and are not outvoted themselves. The verdict holds until as many live nodes
 * agree with this one as contradict it; a node that hears nobody learns nothing new. */
static bool clock_is_off(const struct swim *s, bool was_off)
{
    int64_t against[SAMPLES];
    size_t n = 0, agree = 0, fenced = 0, majority = MIN(s->count, (size_t)SAMPLES + 1) / 2 + 1;
    for (unsigned i = 0; i < s->sample_count; i++) {
        const struct member *m = member_of(s, s->samples[i].node_id);
        int64_t offset_ms = s->samples[i].offset_ms;
        if (m == NULL || m->is.verdict != ALIVE || m->around >= AROUND_MAX || offset_ms == SWIM_UNKNOWN) continue;
        if (llabs(offset_ms) <= (was_off ? CLOCK_BOUND_MS / 2 : CLOCK_BOUND_MS)) agree++;
        else if (m->is.troubles & SWIM_CLOCK) fenced++;
        else against[n++] = offset_ms;
    }
    if (was_off) return s->count > 1 && (n > agree || agree + fenced == 0);
    qsort(against, n, sizeof *against, by_value);
    for (size_t i = 0; i + majority <= n; i++)
        if (against[i + majority - 1] - against[i] <= CLOCK_BOUND_MS) return true;
    return false;
}

static int64_t answers_take_us(const struct swim *s, bool theirs)
{
    int64_t v[SAMPLES];
    unsigned n = 0;
    for (unsigned i = 0; i < s->sample_count; i++) {
        int64_t us = theirs ? s->samples[i].theirs_us : s->samples[i].mine_us;
        if (us != SWIM_UNKNOWN) v[n++] = us;
    }
    return median(v, n);
}

static uint8_t own_troubles(const struct swim *s, uint64_t *out_about)
{
    uint8_t had = s->members[0].is.troubles, has = s->felt;
    int64_t mine = answers_take_us(s, false), theirs = answers_take_us(s, true);
    /* What has begun ends well below where it began. */
    if (s->late_sum_ns >= (had & SWIM_LOOP ? 1 : LATE_SUM_NS)) has |= SWIM_LOOP;
    if (clock_is_off(s, had & SWIM_CLOCK)) has |= SWIM_CLOCK;
    if (theirs != 0 && mine > FAR_US && mine > FAR_FACTOR * theirs) has |= SWIM_FAR;
    *out_about = 0;
    for (size_t i = 1; i < s->count && *out_about == 0; i++)
        if (s->members[i].around >= AROUND_MAX) *out_about = s->members[i].is.node_id;
    return *out_about != 0 ? has | SWIM_CUT : has;
}

static void look_at_self(struct swim *s, uint64_t now)
{
    struct record r = s->members[0].is;
    r.troubles = own_troubles(s, &r.about);
    if (r.troubles == s->members[0].is.troubles && r.about == s->members[0].is.about) return;
    r.incarnation++;
    set_record(s, now, &s->members[0], &r);
}

/* This node is said to be suspect, or down; or a later incarnation of it is known than it has. */
static void object(struct swim *s, const struct record *r)
{
    struct member *self = &s->members[0];
    if (r->incarnation < self->is.incarnation || (r->incarnation == self->is.incarnation && r->verdict == ALIVE))
        return;
    if (MUTATION("swim_no_refutation")) return;
    self->is.incarnation = r->incarnation + 1;
    self->told = 0;
    if (r->verdict != ALIVE) s->patience = MIN(s->patience + 1, (unsigned)PATIENCE_MAX);
}

/* ---- messages ---- */

static void put_record(struct swim *s, struct member *m)
{
    buf_put_u64(&s->message, m->is.node_id);
    buf_put_u64(&s->message, m->is.incarnation);
    buf_put_u8(&s->message, m->is.verdict);
    buf_put_u8(&s->message, m->is.troubles);
    buf_put_u64(&s->message, m->is.about);
    m->told++;
}

static bool get_record(struct reader *in, struct record *out)
{
    out->node_id = reader_u64(in);
    out->incarnation = reader_u64(in);
    out->verdict = reader_u8(in);
    out->troubles = reader_u8(in);
    out->about = reader_u64(in);
    return !in->failed && out->verdict < VERDICTS && (out->troubles & ~SWIM_TROUBLES) == 0 &&
           out->incarnation < INCARNATION_LIMIT;
}

/* What is to be passed on, the least told first (SWIM, 4.1): however much happens, what is new gets through. */
static size_t choose_news(struct swim *s, const struct member *to, size_t most, struct member **out)
{
    size_t n = 0;
    for (size_t i = 1; i < s->count; i++) {
        struct member *m = &s->members[i];
        if (m == to || m->told >= SPREAD_FACTOR * rounds(s) || nothing_known(m)) continue;
        size_t at = n < most ? n++ : most;
        for (; at > 0 && out[at - 1]->told > m->told; at--)
            if (at < most) out[at] = out[at - 1];
        if (at < most) out[at] = m;
    }
    return n;
}

/* First what the receiver should object to; then news; then, in turn, those that are not well: who started after that was news
 * has to hear of it, too. */
static uint8_t put_records(struct swim *s, struct member *to)
{
    struct member *news[SWIM_RECORDS_MAX];
    uint8_t n = 1;
    unsigned max = SPREAD_FACTOR * rounds(s), unwell = 0;
    put_record(s, &s->members[0]);
    if (to != NULL && to->is.verdict != ALIVE) put_record(s, to), n++;
    size_t count = choose_news(s, to, SWIM_RECORDS_MAX - n, news);
    for (size_t i = 0; i < count; i++, n++) put_record(s, news[i]);
    size_t from = s->unwell_at;
    for (size_t i = 0; i < s->count && n < SWIM_RECORDS_MAX && unwell < UNWELL_MAX; i++) {
        size_t at = (from + i) % s->count;
        struct member *m = &s->members[at];
        if (at == 0 || m == to || m->told < max || (m->is.verdict == ALIVE && m->is.troubles == 0)) continue;
        put_record(s, m);
        n++;
        unwell++;
        s->unwell_at = at + 1;
    }
    return n;
}

static void send(struct swim *s, uint64_t wall_ms, uint64_t to, enum kind kind, uint32_t number, uint64_t subject)
{
    buf_clear(&s->message);
    buf_put_u8(&s->message, FORMAT);
    buf_put_u8(&s->message, kind);
    buf_put_u32(&s->message, number);
    buf_put_u64(&s->message, subject);
    buf_put_u64(&s->message, wall_ms);
    buf_put_u32(&s->message, (uint32_t)answers_take_us(s, false));
    buf_put_u8(&s->message, 0);
    uint8_t records = put_records(s, member_of(s, to));
    s->message.p[26] = records;
    ASSERT(s->message.n <= SWIM_MESSAGE_MAX);
    s->o.send(s->o.ctx, to, buf_view(&s->message));
}

/* ---- pings ---- */

static void ping(struct swim *s, uint64_t now, uint64_t wall_ms, struct member *m)
{
    if (m->probe != IDLE || m == &s->members[0]) return;
    m->probe = PINGED;
    m->heard_around = false;
    m->asked = m->misses_due = 0;
    m->number = ++s->number;
    m->sent = now;
    m->sent_wall_ms = wall_ms;
    expect(s, now + answer_time(s, m, PHI_ASK));
    send(s, wall_ms, m->is.node_id, PING, m->number, 0);
}

/* Others may hear it. Those that this node itself does not hear are of no help. */
static void ask(struct swim *s, uint64_t wall_ms, struct member *m)
{
    size_t first = rng_below(&s->rng, s->count);
    m->probe = ASKED;
    for (size_t i = 0; i < s->count && m->asked < ASKED_MAX; i++) {
        struct member *other = &s->members[(first + i) % s->count];
        if (other == &s->members[0] || other == m || other->is.verdict != ALIVE || other->around != 0) continue;
        m->asked++;
        m->misses_due++;
        send(s, wall_ms, other->is.node_id, ASK, m->number, m->is.node_id);
    }
}

/* The time for an answer is over. Who was asked and has not even said that there was none speaks against this node's own
 * connections (Lifeguard, 4.1). */
static void no_answer(struct swim *s, uint64_t now, struct member *m)
{
    m->probe = IDLE;
    if (m->heard_around) {
        m->around++;
        return;
    }
    if (m->is.verdict == ALIVE)
        s->patience = MIN(s->patience + (m->asked != 0 ? m->misses_due : 1), (unsigned)PATIENCE_MAX);
    suspect(s, now, m);
}

static void learn_time(double *mean, double *variance, unsigned *answers, double took)
{
    double off = took - *mean;
    if ((*answers)++ == 0) {
        *mean = took;
        *variance = took * took / 4; /* RFC 6298, 2.2 */
        return;
    }
    *mean += off / 8;
    *variance += (off * off - *variance) / 8;
}

static void on_answer(struct swim *s, uint64_t now, uint64_t wall_ms, struct member *m, uint64_t their_wall_ms,
                      uint32_t their_rtt_us)
{
    double took = (double)(now - m->sent);
    m->around = 0;
    if (m->probe == IDLE) took = fmin(took, (double)ANSWER_MAX_NS); /* too late, but next time it is given more */
    else s->patience -= s->patience != 0;
    m->probe = IDLE;
    m->number = 0; /* once */
    learn_time(&m->mean, &m->variance, &m->answers, took);
    learn_time(&s->mean, &s->variance, &s->answers, took);
    /* Its clock was read somewhere between the two readings of ours: nothing follows if much time, or a jump, lies between. */
    uint64_t passed_ms = wall_ms - m->sent_wall_ms;
    struct sample sample = {.node_id = m->is.node_id,
                            .offset_ms = SWIM_UNKNOWN,
                            .mine_us = (int64_t)(took / NS_PER_US),
                            .theirs_us = their_rtt_us != 0 ? their_rtt_us : SWIM_UNKNOWN};
    if (passed_ms < CLOCK_BOUND_MS / 2 && their_wall_ms < WALL_MAX_MS)
        sample.offset_ms = (int64_t)(their_wall_ms - wall_ms + passed_ms / 2);
    put_sample(s, &sample);
}

static void on_ack(struct swim *s, uint64_t now, uint64_t wall_ms, uint64_t from, uint32_t number, uint64_t subject,
                   uint64_t their_wall_ms, uint32_t their_rtt_us)
{
    struct member *m = member_of(s, subject);
    if (m == NULL || number == 0) return;
    for (size_t i = 0; i < RELAYS_MAX; i++) {
        struct relay *r = &s->relays[i];
        if (r->until == 0 || r->number != number || r->subject != subject || from != subject) continue;
        r->until = 0;
        send(s, wall_ms, r->origin, ACK, r->their_number, subject);
        return;
    }
    if (m->number != number) return;
    if (from == subject) on_answer(s, now, wall_ms, m, their_wall_ms, their_rtt_us);
    else if (m->probe == ASKED) m->heard_around = true;
}

static void on_ask(struct swim *s, uint64_t now, uint64_t wall_ms, uint64_t from, uint32_t number, uint64_t subject)
{
    const struct member *m = member_of(s, subject);
    if (m == NULL || m == &s->members[0]) return;
    for (size_t i = 0; i < RELAYS_MAX; i++) {
        struct relay *r = &s->relays[i];
        if (r->until != 0) continue;
        /* The other waits about as long from its ASK on. */
        uint64_t until = now + (answer_time(s, m, PHI_FAIL) - answer_time(s, m, PHI_ASK)) * 3 / 4;
        *r = (struct relay){
            .origin = from, .subject = subject, .until = until, .their_number = number, .number = ++s->number};
        expect(s, until);
        send(s, wall_ms, subject, PING, r->number, 0);
        return;
    }
}

/* ---- records ---- */

static bool holds(const struct record *r, const struct record *known)
{
    if (MUTATION("swim_incarnation_ignored")) return r->verdict >= known->verdict;
    return r->incarnation > known->incarnation || (r->incarnation == known->incarnation && r->verdict > known->verdict);
}

/* Of all that hear of a suspicion some look for themselves, so that it is confirmed, or refuted, soon. */
static void look_too(struct swim *s, uint64_t now, uint64_t wall_ms, struct member *m)
{
    if (rng_below(&s->rng, s->count) < 2 * CONFIRMED_MAX) ping(s, now, wall_ms, m);
}

static void hear_record(struct swim *s, uint64_t now, uint64_t wall_ms, const struct record *r)
{
    struct member *m = member_of(s, r->node_id);
    if (m == NULL) return;
    if (m == &s->members[0]) {
        object(s, r);
    } else if (holds(r, &m->is)) {
        set_record(s, now, m, r);
        if (r->verdict == SUSPECTED) look_too(s, now, wall_ms, m);
    } else if (r->verdict == SUSPECTED && m->is.verdict == SUSPECTED && r->incarnation == m->is.incarnation) {
        confirm(m, r->about);
    }
}

bool swim_step(struct swim *s, uint64_t now_ns, uint64_t wall_ms, uint64_t from, struct bytes message)
{
    struct reader r = reader_of(message);
    struct record records[SWIM_RECORDS_MAX];
    uint8_t format = reader_u8(&r), kind = reader_u8(&r);
    uint32_t number = reader_u32(&r);
    uint64_t subject = reader_u64(&r), their_wall_ms = reader_u64(&r);
    uint32_t their_rtt_us = reader_u32(&r);
    uint8_t count = reader_u8(&r);
    if (r.failed || format != FORMAT || kind < PING || kind > MISS || count == 0 || count > SWIM_RECORDS_MAX)
        return false;
    for (uint8_t i = 0; i < count; i++)
        if (!get_record(&r, &records[i])) return false;
    if (!reader_done(&r) || records[0].node_id != from || from == s->o.self) return false;
    uint64_t now = enter(s, now_ns);
    for (uint8_t i = 0; i < count; i++) hear_record(s, now, wall_ms, &records[i]);
    struct member *m = member_of(s, subject);
    if (member_of(s, from) == NULL && kind != PING) return true; /* of a node that this one has not heard of yet */
    switch ((enum kind)kind) {
    case PING: send(s, wall_ms, from, ACK, number, s->o.self); break;
    case ACK: on_ack(s, now, wall_ms, from, number, subject, their_wall_ms, their_rtt_us); break;
    case ASK: on_ask(s, now, wall_ms, from, number, subject); break;
    case MISS:
        if (m != NULL && m->number == number && m->misses_due != 0) m->misses_due--;
        break;
    }
    look_at_self(s, now);
    return true;
}

/* ---- ticks ---- */

/* SWIM, 4.3: every member comes once a round, so that each is pinged within two rounds. */
static struct member *next_member(struct swim *s)
{
    if (s->count < 2) return NULL;
    if (s->order_at == s->count - 1) {
        s->order_at = 0;
        for (size_t i = s->count - 2; i > 0; i--) {
            size_t k = rng_below(&s->rng, i + 1);
            uint32_t place = s->order[i];
            s->order[i] = s->order[k];
            s->order[k] = place;
        }
    }
    return &s->members[s->order[s->order_at++]];
}

static void drop_relays(struct swim *s, uint64_t now, uint64_t wall_ms, uint64_t *next)
{
    for (size_t i = 0; i < RELAYS_MAX; i++) {
        struct relay *r = &s->relays[i];
        if (r->until != 0 && r->until <= now) {
            r->until = 0;
            send(s, wall_ms, r->origin, MISS, r->their_number, r->subject);
        }
        if (r->until != 0) *next = MIN(*next, r->until);
    }
}

/* What is due of a member; returns when the next is. */
static uint64_t member_tick(struct swim *s, uint64_t now, uint64_t wall_ms, struct member *m)
{
    uint64_t next = UINT64_MAX;
    if (m->probe == PINGED && now - m->sent >= answer_time(s, m, PHI_ASK)) ask(s, wall_ms, m);
    if (m->probe == ASKED && now - m->sent >= answer_time(s, m, PHI_FAIL)) {
        no_answer(s, now, m);
        if (m->around != 0 && m->around < AROUND_MAX) ping(s, now, wall_ms, m);
    }
    if (m->is.verdict == SUSPECTED && now - m->suspected >= suspicion_time(s, m)) {
        struct record r = m->is;
        r.verdict = GONE;
        set_record(s, now, m, &r);
    }
    if (m->probe != IDLE) next = m->sent + answer_time(s, m, m->probe == PINGED ? PHI_ASK : PHI_FAIL);
    if (m->is.verdict == SUSPECTED) next = MIN(next, m->suspected + suspicion_time(s, m));
    return next;
}

void swim_tick(struct swim *s, uint64_t now_ns, uint64_t wall_ms)
{
    uint64_t now = enter(s, now_ns), next = UINT64_MAX;
    if (now >= s->next_ping) {
        struct member *m = next_member(s), *cut = member_of(s, s->members[0].is.about);
        s->next_ping = now + s->o.period_ns;
        if (cut != NULL && s->number % AROUND_PERIODS == 0) m = cut;
        if (m != NULL) ping(s, now, wall_ms, m);
    }
    for (size_t i = 1; i < s->count; i++) next = MIN(next, member_tick(s, now, wall_ms, &s->members[i]));
    drop_relays(s, now, wall_ms, &next);
    look_at_self(s, now);
    s->due_ns = s->count == 1 ? SWIM_NEVER : MAX(MIN(next, s->next_ping), now + 1) + s->stood_still_ns;
}

uint64_t swim_next_ns(const struct swim *s) { return s->due_ns; }

void swim_doubt(struct swim *s, uint64_t now_ns, uint64_t wall_ms, uint64_t node_id)
{
    struct member *m = member_of(s, node_id);
    uint64_t now = enter(s, now_ns);
    if (m == NULL || m->is.verdict != ALIVE) return;
    ping(s, now, wall_ms, m);
}

void swim_disk_stalls(struct swim *s, uint64_t now_ns, bool stalls)
{
    uint64_t now = enter(s, now_ns);
    s->felt = stalls ? SWIM_DISK : 0;
    look_at_self(s, now);
}

/* ---- members ---- */

bool swim_health(const struct swim *s, uint64_t now_ns, uint64_t node_id, struct swim_health *out)
{
    const struct member *m = member_of(s, node_id);
    if (m == NULL) return false;
    fill_health(s, MAX(now_ns - s->stood_still_ns, m->sent), m, out);
    return true;
}

static bool same_members(const struct swim *s, const uint64_t *node_ids, size_t count)
{
    size_t others = 0;
    for (size_t i = 0; i < count; i++) {
        if (node_ids[i] == s->o.self) continue;
        others++;
        if (member_of(s, node_ids[i]) == NULL) return false;
    }
    return others == s->count - 1;
}

void swim_members(struct swim *s, uint64_t now_ns, const uint64_t *node_ids, size_t count)
{
    if (same_members(s, node_ids, count)) return;
    uint64_t now = enter(s, now_ns);
    struct member *old = s->members;
    struct map by_id = s->by_id;
    s->members = mem_zalloc((count + 1) * sizeof *s->members);
    s->members[0] = old[0];
    s->count = 1;
    for (size_t i = 0; i < count; i++) {
        const struct member *known = map_get(&by_id, node_ids[i]);
        if (node_ids[i] == s->o.self) continue;
        s->members[s->count++] = known != NULL ? *known
                                               : (struct member){.is = {.node_id = node_ids[i]}, .since_ns = now_ns};
    }
    s->by_id = (struct map){0};
    s->order = mem_realloc(s->order, s->count * sizeof *s->order);
    for (size_t i = 0; i < s->count; i++) {
        map_set(&s->by_id, s->members[i].is.node_id, &s->members[i]);
        if (i != 0) s->order[i - 1] = (uint32_t)i;
    }
    s->order_at = s->count - 1; /* a new round */
    s->unwell_at = 0;
    s->next_ping = now + rng_below(&s->rng, s->o.period_ns); /* not all at the same moment */
    expect(s, s->next_ping);
    map_deinit(&by_id);
    mem_free(old);
}

struct swim *swim_new(const struct swim_options *options, uint64_t now_ns)
{
    ASSERT(options->self != 0 && options->period_ns != 0 && options->incarnation != 0);
    struct swim *s = mem_zalloc(sizeof *s);
    s->o = *options;
    rng_init(&s->rng, options->seed);
    s->members = mem_zalloc(sizeof *s->members);
    s->members[0] = (struct member){.is = {.node_id = options->self, .incarnation = options->incarnation},
                                    .since_ns = now_ns};
    s->count = 1;
    map_set(&s->by_id, options->self, &s->members[0]);
    s->order = mem_zalloc(sizeof *s->order);
    s->due_ns = SWIM_NEVER;
    s->entered_ns = now_ns;
    s->variance = (double)(2 * DEVIATION_MIN_NS) * (double)(2 * DEVIATION_MIN_NS); /* until there are answers */
    return s;
}

void swim_free(struct swim *s)
{
    if (s == NULL) return;
    map_deinit(&s->by_id);
    mem_free(s->members);
    mem_free(s->order);
    buf_deinit(&s->message);
    mem_free(s);
}

void swim_check(const struct swim *s)
{
    ASSERT(s->count >= 1 && s->by_id.count == s->count);
    ASSERT(s->members[0].is.node_id == s->o.self && s->members[0].is.verdict == ALIVE);
    ASSERT(s->members[0].is.incarnation >= s->o.incarnation);
    ASSERT(s->patience <= PATIENCE_MAX);
    for (size_t i = 1; i < s->count; i++) {
        const struct member *m = &s->members[i];
        ASSERT(m->is.verdict != SUSPECTED || (m->by_count >= 1 && m->by_count <= CONFIRMED_MAX));
        ASSERT(m->probe == IDLE || m->number != 0);
    }
}
