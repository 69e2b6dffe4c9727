/* multi.c - see multi.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A flight is a request and what follows from it. It ends with its last request to a replica; its caller has been answered before, or is then.
 *   a read:  GET at all places (at one after another if one is enough), then MERGE where something was missing
 *   a read that settles: GATHERING ──enough have answered, but no majority has the whole──► SPREADING: MERGE at the others
 *   a write: GATHERING: GET at all places ──enough have answered──► MAKING: MERGE_WRITE at one of them, or at the next if that refuses
 *            ──made──► SPREADING: MERGE at all others. Who asks for one replica alone begins with MAKING.
 *
 * A value is settled when a majority has it. At `session`, `monotonic` and `bounded`, writes go to a majority, and
 * reads write back what is not settled. A session that has seen only settled values can use any majority. One bit in
 * its token records that it has seen another, after which it needs all replicas. `bounded` always reads all, because
 * any client may have written at `one`. */
#include "router/multi/multi.h"

#include <stdio.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/result.h"
#include "router/multi/multi_hints.h"

#define LOOKING_MAX 64u /* hints looked after at a time */
#define REREADS_MAX 4u
#define SILENT_NS   (5 * NS_PER_S) /* who did not answer is asked last for so long */

struct multi {
    struct gate *gate;
    struct env *env;
    size_t running;
    /* place_id → … as a pointer; none: 0 */
    struct map fences; /* the fence last heard of */
    struct map silent; /* ms until which it is asked last */
    uint64_t turn;     /* of reads, among replicas that are equally near */
    struct multi_hints hints;
    unsigned looking; /* hints being looked after */
    struct env_timer retry;
    bool stopped;
    struct multi_stats stats;
};

enum flight_kind { READS = 1, WRITES, HINTED, RECONCILES };
enum flight_step { GATHERING, MAKING, SPREADING };

struct flight {
    struct multi *m;
    uint8_t kind, step; /* step: of a write, or a read that settles */
    bool answered, refused;
    bool handed_over; /* the set has the key no more */
    struct multi_set set;
    uint32_t asked; /* bits by place, which is a replica's number in the set: those that are read */
    struct quorum quorum;
    struct quorum_members members;
    uint32_t here; /* our region */
    unsigned running;
    struct buf key, value;
    struct buf absorbed; /* a value from outside the set, which reading begins with */
    /* Bits by place: who told what he has; was asked to answer alone, or to make the write; counts for the answer. */
    uint32_t told, tried, has;
    uint64_t fence[QUORUM_MEMBERS_MAX]; /* known before the value was read */
    uint64_t had[QUORUM_MEMBERS_MAX];   /* hashes of what places answered */
    uint64_t hint, hint_number;
    uint64_t began_ns;
    /* A write: */
    struct buf write, result;
    bool majority; /* is needed besides the quorum */
    bool only_removes;
    char overload[100];       /* why a replica would not make it */
    uint64_t actor;           /* who has to make it; 0: anybody */
    unsigned home;            /* where it was made */
    uint32_t late, rereading; /* places to which the value was too old; those it is being read again for */
    unsigned rereads;
    hlc_t after, written_ts;
    multi_done done;
    void *ctx;
};

struct part {
    struct flight *flight;
    unsigned place, round; /* round: flight.rereads, when it was sent */
    struct request request;
};

/* ---- what is known of places ---- */

static uint64_t place_id(const struct flight *f, unsigned place)
{
    return (uint64_t)f->set.rows << 32 | f->set.number << 8 | place;
}

static uint64_t known_of(const struct map *m, const struct flight *f, unsigned place)
{
    return (uint64_t)(uintptr_t)map_get(m, place_id(f, place));
}

static void fence_learn(struct flight *f, unsigned place, uint64_t fence)
{
    map_set(&f->m->fences, place_id(f, place), (void *)(uintptr_t)fence);
    f->m->stats.fenced++;
}

static void take_fences(struct flight *f)
{
    for (unsigned i = 0; i < f->members.count; i++) f->fence[i] = known_of(&f->m->fences, f, i);
}

static void silent(struct flight *f, unsigned place)
{
    uint64_t until_ms = (env_now_ns(f->m->env) + SILENT_NS) / NS_PER_MS;
    map_set(&f->m->silent, place_id(f, place), (void *)(uintptr_t)until_ms);
}

/* The nearest of these places; last those that did not answer, or are being filled. -1: none.
 * Among equals reads take turns. Writes go by their key: two in a row at different replicas might conflict with each other. */
static int nearest(const struct flight *f, uint32_t places)
{
    struct multi *m = f->m;
    unsigned equals[QUORUM_MEMBERS_MAX], count = 0;
    uint64_t least = UINT64_MAX, now_ms = env_now_ns(m->env) / NS_PER_MS;
    for (unsigned i = 0; i < f->members.count; i++) {
        if (!(places >> i & 1)) continue;
        const struct gate_partition *p = multi_set_partition(m->gate, &f->set, i);
        uint64_t far = UINT64_MAX;
        if (p != NULL && p->replica_count != 0 && !p->joins && known_of(&m->silent, f, i) <= now_ms) {
            if (p->replica_nodes[0] == gate_self(m->gate)) return (int)i;
            far = gate_distance(m->gate, p->replica_nodes[0]);
        }
        if (far < least) count = 0;
        least = MIN(least, far);
        if (far == least) equals[count++] = i;
    }
    if (count == 0) return -1;
    return (int)equals[(f->kind == WRITES ? hash64(buf_view(&f->key), 0) : m->turn++) % count];
}

/* ---- asking ---- */

static void on_done(struct request *r);

/* The request waits until this node has a catalog of that epoch. */
static void ask_from_epoch(struct flight *f, unsigned place, uint16_t opcode, struct bytes body, unsigned round,
                           uint64_t epoch)
{
    struct part *p = mem_zalloc(sizeof *p);
    struct request *r = &p->request;
    p->flight = f;
    p->place = place;
    p->round = round;
    *r = multi_set_request(&f->set, place, opcode == KV_GET ? REQUEST_READ : REQUEST_WRITE, opcode, on_done);
    r->epoch = epoch;
    if (opcode == KV_MERGE_WRITE) r->consistency.after = f->after;
    if (f->only_removes || (opcode == KV_MERGE && crdt_is_deleted(buf_view(&f->value)))) multi_set_frees_space(r);
    buf_put_bytes(&r->body, body);
    f->running++;
    f->m->running++;
    gate_submit(f->m->gate, r);
}

static void ask(struct flight *f, unsigned place, uint16_t opcode, struct bytes body)
{
    ask_from_epoch(f, place, opcode, body, f->rereads, f->set.epoch);
}

static uint32_t all_of(const struct flight *f) { return (1u << f->members.count) - 1; }

static void get_at_all(struct flight *f)
{
    for (unsigned i = 0; i < f->members.count; i++)
        if (f->asked >> i & 1) ask(f, i, KV_GET, buf_view(&f->key));
}

static void merge_at_all(struct flight *f, uint32_t places)
{
    for (unsigned i = 0; i < f->members.count; i++) {
        struct buf body = {0};
        if (!(places >> i & 1)) continue;
        kv_build_merge(&body, buf_view(&f->key), f->fence[i], buf_view(&f->value));
        ask(f, i, KV_MERGE, buf_view(&body));
        buf_deinit(&body);
    }
}

static bool is_majority(const struct flight *f, uint32_t places)
{
    return quorum_met(&(struct quorum){QUORUM_MAJORITY, 0}, &f->members, f->here, places);
}

static bool is_enough(const struct flight *f, uint32_t places)
{
    return quorum_met(&f->quorum, &f->members, f->here, places) && (!f->majority || is_majority(f, places));
}

/* The places that are known to have the whole value. */
static uint32_t holders(const struct flight *f)
{
    if (f->step == SPREADING) return f->has;
    uint32_t places = 0;
    uint64_t whole = hash64(buf_view(&f->value), 0);
    for (unsigned i = 0; i < f->members.count; i++)
        if (f->had[i] == whole) places |= 1u << i;
    return places & f->has;
}

/* The places that may make the write. An actor's name ends with the slot of its replica (model/kv_tree.c). */
static uint32_t makers(const struct flight *f)
{
    if (f->actor == 0) return all_of(f);
    for (unsigned i = 0; i < f->members.count; i++)
        if (sets_point(f->set.by, f->set.number, i).slot == f->actor % SLOTS) return 1u << i;
    return 0;
}

/* Has the write made at the next place, if there is one: of those that told what they have, if they were asked. */
static void make(struct flight *f)
{
    struct buf body = {0};
    int place = nearest(f, (f->told != 0 ? f->told : all_of(f)) & makers(f) & ~f->tried);
    f->step = MAKING;
    if (!multi_set_is_current(f->m->gate, &f->set)) f->handed_over = true;
    if (place < 0 || f->handed_over) return;
    f->tried |= 1u << place;
    kv_build_merge_write(&body, buf_view(&f->key), f->fence[place], buf_view(&f->value), buf_view(&f->write));
    ask(f, (unsigned)place, KV_MERGE_WRITE, buf_view(&body));
    buf_deinit(&body);
}

static void gather(struct flight *f)
{
    f->step = GATHERING;
    f->told = f->tried = 0;
    buf_clear(&f->value);
    buf_put_bytes(&f->value, buf_view(&f->absorbed));
    take_fences(f);
    get_at_all(f);
}

/* ---- answering ---- */

static void answer(struct flight *f, enum status st, const char *text, bool refused)
{
    if (f->answered) return;
    f->answered = true;
    f->refused = refused;
    if (f->done == NULL) return;
    bool complete = f->kind == READS && f->quorum.kind == QUORUM_COMPLETE;
    const struct multi_answer a = {.status = st,
                                   .text = text,
                                   .refused = refused,
                                   .value = buf_view(&f->value),
                                   .copies = (unsigned)__builtin_popcount(f->has),
                                   .ts = crdt_latest(buf_view(&f->value)),
                                   .settled = is_majority(f, holders(f)),
                                   .complete_ns = complete ? f->began_ns : 0,
                                   .result = buf_view(&f->result),
                                   .written_ts = f->written_ts};
    f->done(f->ctx, &a);
}

/* A read has heard enough replicas, and its value is final. It is answered when a majority has that. */
static void settle(struct flight *f)
{
    uint32_t have = holders(f);
    if (is_majority(f, have)) answer(f, ST_OK, "", false);
    if (f->answered || f->step == SPREADING || f->m->stopped) return;
    f->step = SPREADING;
    f->handed_over = false;
    f->has = have;
    f->m->stats.repairs++;
    merge_at_all(f, all_of(f) & ~have);
}

static void count_place(struct flight *f, unsigned place)
{
    bool settles = f->kind == READS && quorum_settles(&f->quorum);
    f->has |= 1u << place;
    if (f->kind == RECONCILES || f->answered) return;
    if (settles && (f->step == SPREADING || is_enough(f, f->has))) settle(f);
    else if (is_enough(f, f->has)) answer(f, ST_OK, "", false);
}

static void start_due(struct multi *m);
static void note_hint(struct multi *m, uint32_t table, struct bytes key);

static void end(struct flight *f)
{
    struct multi *m = f->m;
    bool all = f->has == f->asked, hinted = f->kind == HINTED, sent = f->kind == WRITES && f->step != GATHERING;
    unsigned has = (unsigned)__builtin_popcount(f->has), told = (unsigned)__builtin_popcount(f->told | f->has);
    char text[200];
    if (f->kind == RECONCILES && all && !m->stopped) answer(f, ST_OK, "", false);
    if (f->handed_over && m->stopped) answer(f, ST_UNAVAILABLE, "the node is stopping", false);
    if (f->handed_over) answer(f, ST_INVALID, "TRYAGAIN not executed: " GATE_OTHER_KIND, true);
    if (f->kind == WRITES && has != 0) {
        snprintf(text, sizeof text, "%u of %u replicas have it, fewer than were asked for; it will reach the others",
                 has, f->members.count);
        answer(f, ST_OUTCOME_UNKNOWN, text, false);
    }
    snprintf(text, sizeof text, "no replica that answered could make it%s", f->overload);
    if (sent || is_enough(f, f->told)) answer(f, ST_UNAVAILABLE, text, false);
    if (f->step == SPREADING)
        answer(f, ST_UNAVAILABLE, "what was read could not be stored on a majority of the replicas", false);
    snprintf(text, sizeof text, "%u of %u replicas answered, %s", told, f->members.count, quorum_shortfall(&f->quorum));
    answer(f, ST_UNAVAILABLE, text, false);
    if (sent && !all && !f->refused && !MUTATION("hint_dropped")) note_hint(m, f->set.table, buf_view(&f->key));
    if (all && hinted) hints_done(&m->hints, f->hint, f->hint_number);
    buf_deinit(&f->key);
    buf_deinit(&f->value);
    buf_deinit(&f->absorbed);
    buf_deinit(&f->write);
    buf_deinit(&f->result);
    mem_free(f);
    if (!hinted) return;
    m->looking--;
    start_due(m);
}

/* ---- what replicas answer ---- */

static bool is_one(const struct quorum *q) { return q->kind == QUORUM_COUNT && q->count == 1; }

static bool take_value(struct flight *f, unsigned place, struct bytes result)
{
    struct reader r = reader_of(result);
    struct result v;
    struct crdt c;
    struct buf both = {0};
    if (!result_next(&r, &v) || (v.tag != 'b' && v.tag != 'n')) return false;
    struct bytes value = v.tag == 'b' ? v.bytes : (struct bytes){0};
    if (!crdt_read(value, &c) || crdt_merge(buf_view(&f->value), value, &both, NULL) != ST_OK) {
        buf_deinit(&both);
        return false;
    }
    f->had[place] = hash64(value, 0);
    buf_deinit(&f->value);
    f->value = both;
    return true;
}

/* What MERGE_WRITE answers. False: it was executed, and the answer was not kept. */
static bool take_written(struct flight *f, struct reader *r)
{
    struct result ts, value;
    struct crdt c;
    const uint8_t *reply = r->p;
    if (!result_skip(r)) return false;
    buf_put_bytes(&f->result, bytes_of(reply, (size_t)(r->p - reply)));
    if (!result_next(r, &ts) || !result_next(r, &value)) return false;
    if (ts.tag != 'i' || value.tag != 'b' || !crdt_read(value.bytes, &c)) return false;
    f->written_ts = (hlc_t)ts.number;
    buf_clear(&f->value);
    buf_put_bytes(&f->value, value.bytes);
    return true;
}

static void refuse(struct flight *f, struct bytes error)
{
    char text[400];
    snprintf(text, sizeof text, "%.*s", (int)MIN(error.n, sizeof text - 1), (const char *)error.p);
    answer(f, ST_INVALID, text, true);
}

/* `counts` is false if the replica that has made the write has to confirm it, as one of the others would. */
static void on_written(struct flight *f, unsigned place, const struct request *r, bool counts)
{
    struct reader result = reader_of(r->result);
    struct result v = {0};
    bool told = r->status == ST_OK && result_next(&result, &v);
    if (multi_set_handed_over(r)) {
        f->handed_over = true;
    } else if (told && v.tag == 'e') {
        refuse(f, v.bytes);
    } else if (told && v.tag == 'i' && v.number < 0 && f->rereads < REREADS_MAX) {
        f->rereads++;
        fence_learn(f, place, (uint64_t)-v.number);
        gather(f);
    } else if (told && v.tag == 'a' && take_written(f, &result)) {
        f->step = SPREADING;
        f->handed_over = false;
        f->home = place;
        merge_at_all(f, all_of(f) & ~((uint32_t)counts << place));
        if (counts) count_place(f, place);
    } else if (told && v.tag == 'i' && v.number < 0) {
        answer(f, ST_UNAVAILABLE, "the replicas were forgetting what was deleted", false);
    } else if (told || r->status == ST_OUTCOME_UNKNOWN) {
        silent(f, place);
        answer(f, ST_OUTCOME_UNKNOWN, "the replica that was to make it did not answer", false);
    } else if (f->m->stopped) {
        answer(f, r->status, r->err.text, false);
    } else {
        if (r->status == ST_OVERLOADED) snprintf(f->overload, sizeof f->overload, ": %.96s", r->err.text);
        silent(f, place);
        make(f);
    }
}

/* The value was put together before that replica's fence rose: it is read anew, where the write was made. */
static void reread(struct flight *f)
{
    if (f->late == 0 || f->rereading != 0 || f->rereads == REREADS_MAX) return;
    f->rereads++;
    f->rereading = f->late;
    f->late = 0;
    take_fences(f);
    ask(f, f->home, KV_GET, buf_view(&f->key));
}

/* A fence has refused what a read sent: the read begins anew. False: it has, too often. */
static bool read_again(struct flight *f)
{
    if (f->rereads == REREADS_MAX) return false;
    f->rereads++;
    f->late = f->has = 0;
    gather(f);
    return true;
}

static void on_merged(struct flight *f, unsigned place, unsigned round, const struct request *r)
{
    struct reader result = reader_of(r->result);
    struct result v = {0};
    /* If the set was handed over: the value came from one of its replicas, so all new ones have it. */
    if (!multi_set_handed_over(r) && (r->status != ST_OK || !result_next(&result, &v) || v.tag != 'i')) return;
    if (v.number < 0) fence_learn(f, place, (uint64_t)-v.number);
    if (f->kind != WRITES && round != f->rereads) return; /* it is about another value */
    if (v.number >= 0) {
        count_place(f, place);
        return;
    }
    f->late |= 1u << place;
    if (f->m->stopped) return;
    if (f->kind == WRITES) reread(f);
    else if (f->step == SPREADING && !f->answered) (void)read_again(f); /* without waiting for a silent replica */
}

/* The value of a write, once more: nothing of the older one is sent to whom this goes. */
static void on_reread(struct flight *f, unsigned place, const struct request *r)
{
    struct buf older = f->value;
    uint32_t places = f->rereading;
    f->value = (struct buf){0};
    f->rereading = 0;
    bool ok = r->status == ST_OK && take_value(f, place, r->result);
    if (ok) {
        merge_at_all(f, places);
        buf_deinit(&older);
        reread(f);
    } else {
        buf_deinit(&f->value);
        f->value = older;
    }
}

/* What a write begins with. */
static void on_gathered(struct flight *f, unsigned place, const struct request *r)
{
    if (r->status != ST_OK || !take_value(f, place, r->result)) return;
    f->told |= 1u << place;
    if (is_enough(f, f->told) && (f->told & makers(f)) != 0) make(f);
}

static void on_value(struct flight *f, unsigned place, unsigned round, const struct request *r)
{
    if (multi_set_handed_over(r) && f->step == GATHERING) {
        f->handed_over = true;
        return;
    }
    if (f->kind == WRITES) { /* what was asked for in an earlier round may be too old */
        if (round == f->rereads && f->step == GATHERING) on_gathered(f, place, r);
        else if (round == f->rereads && f->step == SPREADING && f->rereading != 0) on_reread(f, place, r);
        return;
    }
    if (round != f->rereads || f->step == SPREADING) return;
    bool ok = r->status == ST_OK && take_value(f, place, r->result);
    if (ok) count_place(f, place);
    if (f->answered || (ok && !is_one(&f->quorum))) return;
    if (!ok) silent(f, place);
    int next = is_one(&f->quorum) ? nearest(f, all_of(f) & ~f->tried) : -1;
    if (next < 0 || f->m->stopped) return;
    f->tried |= 1u << next;
    ask(f, (unsigned)next, KV_GET, buf_view(&f->key));
}

/* The answers are here: who lacks something gets the whole. */
static void repair(struct flight *f)
{
    if ((f->late != 0 && read_again(f)) || f->step == SPREADING) return;
    uint64_t whole = hash64(buf_view(&f->value), 0);
    for (unsigned i = 0; i < f->members.count; i++) {
        if (!(f->has >> i & 1) || f->had[i] == whole) continue;
        f->had[i] = whole;
        f->has &= ~(1u << i); /* until it says that it has it */
        f->m->stats.repairs++;
        merge_at_all(f, 1u << i);
    }
}

/* A replica of the set has been replaced under a client's request. The flight goes on under this node's present catalog, and no longer
 * counts that place, whichever replica has answered or will answer there. The others' answers stay, as they would count if they were
 * of replicas whose catalog is late. */
static void follow_replacement(struct flight *f)
{
    struct gate *g = f->m->gate;
    for (unsigned i = 0; i < f->members.count; i++) {
        const struct gate_partition *p = multi_set_partition(g, &f->set, i);
        if (p != NULL && p->began <= f->set.epoch) continue;
        f->members.member[i].joins = true;
        f->told &= ~(1u << i);
        f->has &= ~(1u << i);
    }
    f->members.stranded = f->members.stranded || multi_set_has_stranded(g, &f->set);
    f->set.epoch = gate_epoch(g);
}

/* Whether the answer is of a replacement that this node has yet to hear of. */
static bool is_ahead_of_catalog(struct flight *f, struct request *r)
{
    uint64_t generation = r->consistency.generation;
    if (r->status != ST_OK || f->answered || f->m->stopped || (f->kind != READS && f->kind != WRITES) ||
        !multi_set_is_current(f->m->gate, &f->set))
        return false;
    if (generation > f->set.epoch && generation <= gate_epoch(f->m->gate)) follow_replacement(f);
    r->epoch = f->set.epoch;
    return generation > f->set.epoch && !gate_answer_counts(f->m->gate, r);
}

static void follow_handover(struct flight *f);

static void on_done(struct request *r)
{
    struct part *p = CONTAINER_OF(r, struct part, request);
    struct flight *f = p->flight;
    f->running--;
    f->m->running--;
    bool is_ahead = is_ahead_of_catalog(f, r);
    if (r->status == ST_OK && !is_ahead && !gate_answer_counts(f->m->gate, r))
        r->status = r->opcode == KV_MERGE_WRITE ? ST_OUTCOME_UNKNOWN : ST_UNAVAILABLE;
    if (r->opcode == KV_MERGE_WRITE) on_written(f, p->place, r, !is_ahead);
    else if (is_ahead) ask_from_epoch(f, p->place, r->opcode, buf_view(&r->body), p->round, r->consistency.generation);
    else if (r->opcode == KV_GET) on_value(f, p->place, p->round, r);
    else on_merged(f, p->place, p->round, r);
    buf_deinit(&r->body);
    mem_free(p);
    if (f->running == 0 && !f->m->stopped) follow_handover(f);
    if (f->running == 0 && f->kind != WRITES && !f->m->stopped) repair(f);
    if (f->running == 0) end(f);
}

/* ---- requests ---- */

/* NULL: this node does not know it, or it is no multi table that merges. */
static const struct catalog_table *table_of(struct multi *m, uint32_t table)
{
    const struct catalog_table *t = gate_table(m->gate, table);
    return t != NULL && definition_merges(&t->is) ? t : NULL;
}

/* Directs the flight at the replica set that has its key now. */
static void aim(struct flight *f, const struct catalog_table *t)
{
    struct gate *g = f->m->gate;
    ASSERT(t != NULL); /* multi_check */
    ASSERT(f->running == 0);
    f->set = multi_set_of_key(g, t, buf_view(&f->key));
    multi_set_members(g, &f->set, &f->members);
    f->here = gate_region(g, 0);
    f->asked = all_of(f);
    f->told = f->tried = f->has = f->late = 0;
    f->handed_over = false;
    buf_clear(&f->value);
    take_fences(f);
}

static void start(struct flight *f)
{
    if (!is_one(&f->quorum) || f->majority) {
        gather(f);
    } else if (f->kind == WRITES) {
        make(f);
    } else {
        unsigned place = (unsigned)nearest(f, all_of(f));
        ASSERT(place < QUORUM_MEMBERS_MAX);
        f->tried = 1u << place;
        ask(f, place, KV_GET, buf_view(&f->key));
    }
}

/* A client's request that the former set has not executed goes to the new one. */
static void follow_handover(struct flight *f)
{
    if (!f->handed_over || f->answered || (f->kind != READS && f->kind != WRITES)) return;
    const struct catalog_table *t = table_of(f->m, f->set.table);
    if (t == NULL || t->rows == f->set.rows) return;
    ASSERT(f->step != SPREADING);
    aim(f, t);
    start(f);
}

static const struct quorum everybody = {QUORUM_ALL, 0};

static struct flight *flight_new(struct multi *m, uint8_t kind, uint32_t table, struct bytes key,
                                 const struct quorum *q, multi_done done, void *ctx)
{
    struct flight *f = mem_zalloc(sizeof *f);
    *f = (struct flight){.m = m, .kind = kind, .quorum = *q, .began_ns = env_now_ns(m->env), .done = done, .ctx = ctx};
    buf_put_bytes(&f->key, key);
    aim(f, table_of(m, table));
    return f;
}

enum status multi_check(struct multi *m, uint32_t table, struct bytes key, const struct quorum *q, struct error *err)
{
    const struct catalog_table *t = table_of(m, table);
    struct quorum_members members;
    if (m->stopped) return error_set(err, ST_UNAVAILABLE, "the node is stopping");
    if (gate_table_gone(m->gate, table)) return error_set(err, ST_NOT_FOUND, "its table was dropped");
    if (t == NULL) return error_set(err, ST_UNAVAILABLE, "this node does not know the table yet");
    const struct multi_set set = multi_set_of_key(m->gate, t, key);
    multi_set_members(m->gate, &set, &members);
    return quorum_check(q, &members, gate_region(m->gate, 0), err);
}

void multi_read(struct multi *m, uint32_t table, struct bytes key, const struct quorum *q, multi_done done, void *ctx)
{
    m->stats.reads++;
    start(flight_new(m, READS, table, key, q, done, ctx));
}

static void start_write(struct flight *f, const struct kv_merge_write *w, hlc_t after)
{
    f->after = after;
    f->only_removes = w->count != 0;
    for (size_t i = 0; i < w->count; i++) f->only_removes = f->only_removes && w->changes[i].removes;
    kv_build_merge_changes(&f->write, w);
    f->m->stats.writes++;
    start(f);
}

void multi_write(struct multi *m, uint32_t table, struct bytes key, const struct kv_merge_write *w,
                 const struct quorum *q, hlc_t after, multi_done done, void *ctx)
{
    start_write(flight_new(m, WRITES, table, key, q, done, ctx), w, after);
}

void multi_write_at(struct multi *m, uint32_t table, struct bytes key, const struct kv_merge_write *w,
                    const struct quorum *q, hlc_t after, uint64_t actor, multi_done done, void *ctx)
{
    struct flight *f = flight_new(m, WRITES, table, key, q, done, ctx);
    f->majority = true;
    f->actor = actor;
    start_write(f, w, after);
}

void multi_reconcile(struct multi *m, const struct multi_set *set, uint32_t replicas, struct bytes key, multi_done done,
                     void *ctx)
{
    struct flight *f = flight_new(m, RECONCILES, set->table, key, &everybody, done, ctx);
    ASSERT(f->set.rows == set->rows);
    ASSERT(replicas != 0 && (replicas & ~all_of(f)) == 0);
    f->asked = replicas;
    start(f);
}

void multi_absorb(struct multi *m, uint32_t table, struct bytes key, struct bytes value, multi_done done, void *ctx)
{
    struct flight *f = flight_new(m, RECONCILES, table, key, &everybody, done, ctx);
    buf_put_bytes(&f->absorbed, value);
    start(f);
}

/* ---- hints ---- */

/* Reads the keys of those that are due from all replicas, which repairs them. */
static void start_due(struct multi *m)
{
    uint64_t now = env_now_ns(m->env);
    const struct multi_hint *h;
    while (!m->stopped && m->looking < LOOKING_MAX && (h = hints_due(&m->hints, now)) != NULL) {
        if (table_of(m, h->table) == NULL) { /* it was dropped, or is no multi table any more */
            hints_drop(&m->hints, h->id);
            continue;
        }
        struct flight *f = flight_new(m, HINTED, h->table, buf_view(&h->key), &everybody, NULL, NULL);
        f->hint = h->id;
        f->hint_number = h->number;
        m->looking++;
        start(f);
    }
    uint64_t next = hints_next_ns(&m->hints);
    if (m->stopped || next == UINT64_MAX || m->looking == LOOKING_MAX) return;
    env_timer_start(&m->retry, next > now ? next - now : NS_PER_MS);
}

static void on_retry(struct env_timer *t) { start_due(CONTAINER_OF(t, struct multi, retry)); }

static void note_hint(struct multi *m, uint32_t table, struct bytes key)
{
    if (m->stopped) return;
    hints_note(&m->hints, table, key, env_now_ns(m->env));
    if (m->retry.due_ns == 0) env_timer_start(&m->retry, HINTS_AGAIN_NS);
}

/* ---- making and ending ---- */

struct multi *multi_new(struct gate *g)
{
    struct multi *m = mem_zalloc(sizeof *m);
    m->gate = g;
    m->env = env_loop_env(gate_loop(g));
    hints_init(&m->hints);
    env_timer_init(gate_loop(g), &m->retry, on_retry);
    return m;
}

void multi_stop(struct multi *m)
{
    m->stopped = true;
    env_timer_stop(&m->retry);
}

void multi_free(struct multi *m)
{
    if (m == NULL) return;
    ASSERT(m->running == 0);
    multi_stop(m);
    hints_deinit(&m->hints);
    map_deinit(&m->fences);
    map_deinit(&m->silent);
    mem_free(m);
}

struct receipt multi_receipt(const struct multi *m, const struct level *asked, const struct multi_answer *a)
{
    return (struct receipt){.level = asked->kind,
                            .coordinator = true,
                            .copies = (uint8_t)a->copies,
                            .node_id = gate_self(m->gate),
                            .ts = a->ts,
                            .stale_ns = a->complete_ns != 0 ? env_now_ns(m->env) - a->complete_ns : UINT64_MAX};
}

size_t multi_busy(const struct multi *m) { return m->running; }

void multi_stats(const struct multi *m, struct multi_stats *out)
{
    *out = m->stats;
    out->hints = m->hints.noted;
    out->hints_done = m->hints.done;
    out->hints_dropped = m->hints.dropped;
}
