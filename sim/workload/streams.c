/* streams.c - simulated producers, readers and groups of consumers of streams, and whether what they were told fits together.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/streams.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "model/kv/stream/kv_build_stream.h"
#include "sim/cluster_internal.h"
#include "sim/workload/caller.h"
#include "sim/workload/set_owner.h"
#include "sim/world/heap.h"

#define ACKS_MAX  64
#define SETTLE_NS (10 * NS_PER_S) /* by then nothing that a client asked for is under way any more */
#define NOBODY    UINT32_MAX

enum client_role { PRODUCER, READER, CONSUMER, AUDITOR, COUNTER, OWNER, PLAIN_OWNER, OPERATOR };
static const enum client_role roles[] = {AUDITOR,  PRODUCER, PRODUCER, READER, CONSUMER,    CONSUMER,
                                         CONSUMER, COUNTER,  COUNTER,  OWNER,  PLAIN_OWNER, OPERATOR};

/* The tables whose keys lie in all partitions. */
enum { DEALT_TABLE, COUNTERS_TABLE, SETS_TABLE, TABLES };
static const char *const table_names[] = {"dealt", "counters", "sets"};
static const char *const partitionings[] = {"round-robin", "salted-counters", "salted-sets"};

enum step {
    NOTHING,
    ADD,    /* XADD */
    FOLLOW, /* XREAD BLOCK */
    CREATE, /* XGROUP CREATE */
    TAKE,   /* XREADGROUP BLOCK > */
    AGAIN,  /* XREADGROUP 0: what it has pending */
    ACK,
    CLAIM,  /* XAUTOCLAIM */
    ALL,    /* XRANGE */
    COUNT,  /* INCR */
    SUM,    /* GET */
    LIST,   /* SCAN, of the counters */
    MEMBER, /* of a set (set_owner.h) */
    SALT,   /* TABLE SALT */
    UNSALT,
    REPARTITION,
};

struct id {
    uint64_t ms, seq;
};

struct added {
    int64_t value;
    struct id id; /* if it was answered */
    uint64_t invoke_ns, return_ns;
    bool answered, refused;
};

/* What is known of an entry by who got it from the group. */
struct given {
    int64_t value;
    uint32_t owner; /* NOBODY: not known for sure */
    uint64_t owned_ns, acked_ns;
    unsigned as_new;
};

struct listed {
    struct id id;
    int64_t value;
};

struct list_of {
    struct listed *at;
    size_t n, cap;
};

struct worker {
    struct sim_streams *all;
    uint32_t number;
    enum client_role role;
    enum step step;
    struct caller caller;
    bool sent;
    bool plain;                    /* PRODUCER: its XADD has no option */
    bool making;                   /* this connection was asked to make the table */
    uint64_t invoke_ns, unsure_ns; /* until then a claim of its own may be under way that it was not told the end of */
    struct id last;                /* READER, AUDITOR: read up to there */
    bool created, missed; /* CONSUMER: the group is there; entries may have been given to it that it does not know of */
    struct id acks[ACKS_MAX];
    unsigned ack_count;
    unsigned audit;       /* AUDITOR: what it has done */
    unsigned key;         /* OPERATOR: which one it is at */
    size_t added_at;      /* PRODUCER: its last one */
    int64_t floor;        /* COUNTER: a sum asked for now is at least that */
    struct set_owner set; /* OWNER: of a salted one; PLAIN_OWNER: of one in the default table */
};

struct sim_streams {
    struct world *world;
    struct sim_streams_options options;
    struct worker workers[sizeof roles / sizeof *roles];
    struct rng rng;
    char key[16];
    bool dealt;                  /* the stream is in a round-robin table */
    bool made[TABLES];           /* somebody has made it */
    bool salted[3];              /* the counter, the plain set, the stream, as far as the operator knows */
    bool folded;                 /* the stream's parts may have been gathered */
    int64_t begun, counted, sum; /* INCRs that may have been executed; those answered; the highest sum that was read */
    bool audited, summed;        /* in the end */
    unsigned partitions;
    unsigned places;                        /* parts of each key in such a table; 0: as many as it gets by itself */
    double due[KV_PLACE_MASK + 1], due_all; /* what each place should have got of the entries, and the sum */
    int64_t value;
    struct added *added;
    size_t added_n, added_cap;
    struct map given;         /* id → struct given */
    struct list_of seen, all; /* by the reader; in the end */
    uint64_t quiet_ns;        /* since when nobody has worked; finishing */
    bool finishing, finished, judged;
    char finding[300];
    struct sim_streams_counters counters;
};

static uint64_t now(const struct worker *w) { return world_now_ns(w->all->world); }

__attribute__((format(printf, 2, 3))) static void found(struct sim_streams *all, const char *fmt, ...)
{
    va_list args;
    if (all->finding[0] != 0) return;
    va_start(args, fmt);
    vsnprintf(all->finding, sizeof all->finding, fmt, args);
    va_end(args);
}

static int compare(struct id a, struct id b)
{
    if (a.ms != b.ms) return a.ms < b.ms ? -1 : 1;
    return a.seq < b.seq ? -1 : a.seq > b.seq;
}

static uint64_t key_of(struct id id) { return hash64(bytes_of(&id, sizeof id), 0); }

static void list_add(struct list_of *l, struct id id, int64_t value)
{
    if (l->n == l->cap) {
        struct heap *was = heap_enter(NULL);
        l->cap = l->cap != 0 ? 2 * l->cap : 256;
        l->at = mem_realloc(l->at, l->cap * sizeof *l->at);
        heap_enter(was);
    }
    l->at[l->n++] = (struct listed){id, value};
}

/* ---- replies ---- */

static bool is_id(const struct token *t, struct id *out)
{
    const uint8_t *dash = t->type == '$' && t->text.n != 0 ? memchr(t->text.p, '-', t->text.n) : NULL;
    return dash != NULL && bytes_to_u64(bytes_of(t->text.p, (size_t)(dash - t->text.p)), &out->ms) &&
           bytes_to_u64(bytes_of(dash + 1, t->text.n - (size_t)(dash - t->text.p) - 1), &out->seq);
}

/* ---- what consumers were given ---- */

static void on_given(struct worker *w, struct id id, int64_t value)
{
    struct sim_streams *all = w->all;
    struct given *g = map_get(&all->given, key_of(id));
    if (g == NULL) {
        struct heap *was = heap_enter(NULL);
        g = mem_zalloc(sizeof *g);
        *g = (struct given){.value = value, .owner = NOBODY};
        map_set(&all->given, key_of(id), g);
        heap_enter(was);
    }
    if (g->value != value)
        found(all, "entry %" PRIu64 "-%" PRIu64 " held %" PRId64 " and %" PRId64, id.ms, id.seq, g->value, value);
    if (g->acked_ns != 0 && g->acked_ns < w->invoke_ns && !all->folded)
        found(all, "entry %" PRIu64 "-%" PRIu64 " was given after it had been acknowledged", id.ms, id.seq);
    if (w->step == TAKE && g->as_new++ != 0 && !all->folded)
        found(all, "entry %" PRIu64 "-%" PRIu64 " was given as new twice", id.ms, id.seq);
    if (w->step == AGAIN) {
        if (g->owner != NOBODY && g->owner != w->number && g->owned_ns < w->invoke_ns && w->unsure_ns < w->invoke_ns &&
            !all->folded)
            found(all, "entry %" PRIu64 "-%" PRIu64 " is pending at two consumers", id.ms, id.seq);
        all->counters.delivered_again++;
    } else { /* two that were under way together: nobody can tell which was later */
        g->owner = g->owned_ns < w->invoke_ns ? w->number : NOBODY;
        g->owned_ns = now(w);
        *(w->step == TAKE ? &all->counters.delivered : &all->counters.claimed) += 1;
    }
    if (w->ack_count < ACKS_MAX) w->acks[w->ack_count++] = id;
    else w->missed = true;
}

/* ---- steps ---- */

static void think(struct worker *w)
{
    struct sim_streams *all = w->all;
    w->step = NOTHING;
    uint64_t most_ms = w->role == OPERATOR ? 1500 : w->role == PRODUCER ? 60 : 20;
    caller_rest(&w->caller, rng_between(&all->rng, 2 * NS_PER_MS, most_ms * NS_PER_MS));
}

/* The step has ended without an answer; sent: it may have been done all the same. */
static void end_unknown(struct worker *w, bool sent)
{
    if (w->step == ADD && !sent) w->all->added[w->added_at].refused = true;
    if (w->step == COUNT && !sent) w->all->begun--;
    if (w->step == MEMBER && sent) set_owner_unsure(&w->set);
    if (w->step == CLAIM && sent) w->unsure_ns = now(w) + SETTLE_NS;
    w->missed = w->missed || sent;
    think(w);
}

static enum step consumer_step(struct worker *w)
{
    struct rng *rng = &w->all->rng;
    if (!w->created) return CREATE;
    if (w->ack_count != 0 && rng_chance(rng, 12)) { /* it forgets them: they stay pending */
        w->ack_count = 0;
        w->missed = rng_chance(rng, 2);
    }
    if (w->ack_count != 0) return ACK;
    if (w->missed) return AGAIN;
    return rng_chance(rng, 20) ? CLAIM : TAKE;
}

static enum step next_step(struct worker *w)
{
    static const enum step audits[] = {TAKE, CLAIM, ALL, NOTHING};
    struct sim_streams *all = w->all;
    if (w->role == AUDITOR) {
        bool begins = all->finishing && now(w) > all->quiet_ns + SETTLE_NS;
        return begins ? audits[w->audit] : NOTHING;
    }
    if (w->role == COUNTER && all->finishing) return !all->summed && now(w) > all->quiet_ns + SETTLE_NS ? SUM : NOTHING;
    if (all->finishing) return NOTHING;
    if (w->role == OPERATOR && all->options.deals) return REPARTITION;
    if (w->role == OPERATOR) {
        w->key = (unsigned)rng_below(&all->rng, ARRAY_COUNT(all->salted));
        return all->salted[w->key] ? UNSALT : SALT;
    }
    if (w->role == COUNTER)
        return rng_chance(&all->rng, 5) ? SUM : rng_chance(&all->rng, 20) && !all->options.salts ? LIST : COUNT;
    if (w->role == OWNER || w->role == PLAIN_OWNER) return MEMBER;
    return w->role == PRODUCER ? ADD : w->role == READER ? FOLLOW : consumer_step(w);
}

__attribute__((format(printf, 2, 3))) static void put_command(struct buf *b, const char *fmt, ...)
{
    char line[4096];
    va_list args;
    va_start(args, fmt);
    vsnprintf(line, sizeof line, fmt, args);
    va_end(args);
    buf_printf(b, "%s\r\n", line); /* an inline command */
}

static void put_acks(const struct worker *w, struct buf *b)
{
    buf_printf(b, "XACK %s g", w->all->key);
    for (unsigned i = 0; i < w->ack_count; i++) buf_printf(b, " %" PRIu64 "-%" PRIu64, w->acks[i].ms, w->acks[i].seq);
    buf_printf(b, "\r\n");
}

static unsigned table_of(const struct worker *w)
{
    return w->role == COUNTER ? COUNTERS_TABLE : w->role == OWNER ? SETS_TABLE : DEALT_TABLE;
}

static bool must_choose(const struct worker *w)
{
    if (w->all->options.salts) return !w->caller.table_chosen && w->role == OWNER;
    return !w->caller.table_chosen && w->role != PLAIN_OWNER &&
           (w->all->dealt || w->all->options.deals || table_of(w) != DEALT_TABLE);
}

/* Before anything else on a connection: its table. */
static void send_use(struct worker *w)
{
    const struct sim_streams *all = w->all;
    unsigned t = table_of(w);
    struct buf b = {0};
    w->making = !all->made[t];
    if (all->made[t]) put_command(&b, "TABLE USE %s", table_names[t]);
    else if (all->places != 0)
        put_command(&b, "TABLE CREATE %s partitioning %s:%u partitions %u", table_names[t], partitionings[t],
                    all->places, all->partitions);
    else
        put_command(&b, "TABLE CREATE %s partitioning %s partitions %u", table_names[t], partitionings[t],
                    all->partitions);
    caller_send(&w->caller, buf_view(&b));
    buf_deinit(&b);
}

static void put_salting(struct worker *w, struct buf *b)
{
    static const char *const kinds[] = {"counter", "set", "stream"};
    struct sim_streams *all = w->all;
    char set[32];
    const char *keys[] = {"n", set, all->key};
    for (size_t i = 0; i < ARRAY_COUNT(roles) && !all->salted[1]; i++) /* its owner may have gone on to another one */
        if (roles[i] == PLAIN_OWNER) w->set.number = all->workers[i].set.number;
    snprintf(set, sizeof set, "plain-set-%" PRIu32, w->set.number);
    all->folded = all->folded || (w->step == UNSALT && keys[w->key] == all->key);
    if (w->step == UNSALT) put_command(b, "TABLE UNSALT default %s", keys[w->key]);
    else
        put_command(b, "TABLE SALT default %s AS %s PARTS %u", keys[w->key], kinds[w->key],
                    (unsigned)rng_between(&all->rng, 2, 5));
}

/* It does not know what the table is: a change from round-robin to round-robin is refused. */
static void put_repartition(struct sim_streams *all, struct buf *b)
{
    static const char *const others[] = {"hash partitions 3", "range", "directory", "single"};
    unsigned partitions = (unsigned)rng_between(&all->rng, 1, 4);
    const char *name = table_names[DEALT_TABLE];
    if (rng_chance(&all->rng, 12)) {
        put_command(b, "TABLE CANCEL-REPARTITION %s", name);
    } else if (rng_chance(&all->rng, 2)) {
        put_command(b, "TABLE REPARTITION %s partitioning round-robin:%u partitions %u", name,
                    partitions + (unsigned)rng_below(&all->rng, 5), partitions);
    } else {
        all->folded = true;
        put_command(b, "TABLE REPARTITION %s partitioning %s", name, others[rng_below(&all->rng, ARRAY_COUNT(others))]);
    }
}

static void send_step(struct worker *w)
{
    struct sim_streams *all = w->all;
    struct buf b = {0};
    if (must_choose(w)) {
        send_use(w);
        return;
    }
    const char *key = all->key;
    unsigned c = w->number, wait_ms = 100 + (unsigned)rng_below(&all->rng, 2500);
    bool audit = w->role == AUDITOR;
    switch (w->step) {
    case ADD: /* the stream is never deleted: once it has an entry, NOMKSTREAM makes no difference */
        w->plain = all->counters.added == 0 || wait_ms % 2 != 0;
        put_command(&b, "XADD %s %s* v %" PRId64, key, w->plain ? "" : "NOMKSTREAM ", all->added[w->added_at].value);
        break;
    case FOLLOW:
        put_command(&b, "XREAD COUNT 50 BLOCK %u STREAMS %s %" PRIu64 "-%" PRIu64, wait_ms, key, w->last.ms,
                    w->last.seq);
        break;
    case CREATE: put_command(&b, "XGROUP CREATE %s g 0 MKSTREAM", key); break;
    case TAKE:
        if (audit) put_command(&b, "XREADGROUP GROUP g c%u COUNT 50 STREAMS %s >", c, key);
        else put_command(&b, "XREADGROUP GROUP g c%u COUNT %u BLOCK %u STREAMS %s >", c, 1 + wait_ms % 3, wait_ms, key);
        break;
    case AGAIN: put_command(&b, "XREADGROUP GROUP g c%u COUNT 20 STREAMS %s 0", c, key); break;
    case CLAIM:
        put_command(&b, "XAUTOCLAIM %s g c%u %u %" PRIu64 "-%" PRIu64 " COUNT 20", key, c, audit ? 0 : 1500,
                    audit ? w->last.ms : 0, audit ? w->last.seq : 0);
        break;
    case ALL: put_command(&b, "XRANGE %s (%" PRIu64 "-%" PRIu64 " + COUNT 200", key, w->last.ms, w->last.seq); break;
    case ACK: put_acks(w, &b); break;
    case COUNT: put_command(&b, "INCR n"); break;
    case SUM: put_command(&b, "GET n"); break;
    case LIST: put_command(&b, "SCAN 0"); break;
    case MEMBER:
        set_owner_next(&w->set, &all->rng, w->role == OWNER ? "s" : "plain-set", &b);
        buf_put_bytes(&b, BYTES_LIT("\r\n"));
        break;
    case SALT:
    case UNSALT: put_salting(w, &b); break;
    case REPARTITION: put_repartition(all, &b); break;
    case NOTHING: ASSERT(false);
    }
    w->sent = true;
    caller_send(&w->caller, buf_view(&b));
    buf_deinit(&b);
}

/* false: the answer is an error that says that nothing was done, or that it is not known. */
static bool on_error(struct worker *w, struct bytes text)
{
    static const char *const refused[] = {"UNAVAILABLE", "OVERLOADED"}, *const unknown[] = {"UNKNOWN", "EXECUTED"};
    for (size_t i = 0; i < 2; i++) {
        if (text.n >= strlen(refused[i]) && memcmp(text.p, refused[i], strlen(refused[i])) == 0) {
            end_unknown(w, false);
            return false;
        }
        if (text.n >= strlen(unknown[i]) && memcmp(text.p, unknown[i], strlen(unknown[i])) == 0) {
            end_unknown(w, true);
            return false;
        }
    }
    if ((w->all->options.salts || (w->all->options.deals && !w->plain)) && reply_begins(text, "TRYAGAIN")) {
        w->all->counters.told_again++;
        end_unknown(w, false);
        return false;
    }
    if (w->role == OPERATOR) return true; /* it was wrong about the key's state */
    if (w->step == CREATE && text.n > 9 && memcmp(text.p, "BUSYGROUP", 9) == 0) return true;
    found(w->all, "a stream command was answered -%.*s", (int)MIN(text.n, 150), (const char *)text.p);
    return true;
}

/* Entries of the reply: an id, and behind it the field v. */
static size_t on_entries(struct worker *w, const struct token *t, size_t n)
{
    struct sim_streams *all = w->all;
    size_t count = 0;
    for (size_t i = w->step == CLAIM ? 2 : 0; i + 3 < n; i++) {
        struct id id;
        int64_t value;
        if (!is_id(&t[i], &id) || t[i + 1].type != '*' || !bytes_equal(t[i + 2].text, BYTES_LIT("v"))) continue;
        if (!bytes_to_i64(t[i + 3].text, &value)) continue;
        count++;
        if (w->step == FOLLOW || w->step == ALL) {
            if (compare(id, w->last) <= 0) found(all, "XREAD or XRANGE went back");
            w->last = id;
            list_add(w->step == ALL ? &all->all : &all->seen, id, value);
        } else {
            on_given(w, id, value);
        }
    }
    if (w->step == FOLLOW) all->counters.read += count;
    if (count == 0 && (w->step == FOLLOW || w->step == TAKE)) all->counters.waited++;
    return count;
}

/* Partitions get equal shares, so a split or a merge changes those of their places. */
static void count_due(struct sim_streams *all)
{
    const struct catalog *c = cluster_catalog(all->options.cluster);
    const struct catalog_table *t = c != NULL
                                        ? catalog_table_named(c, PROJECT_DEFAULT, bytes_str(table_names[DEALT_TABLE]))
                                        : NULL;
    struct catalog_partition p;
    for (struct catalog_at at = {0}; t != NULL && catalog_each_of(c, t->rows, &at, &p);) {
        uint32_t first = dealt_place(t->is.by, p.lo.slot), end = dealt_place(t->is.by, p.hi.slot);
        for (uint32_t place = first; place < end; place++) all->due[place] += 1.0 / (end - first);
        all->due_all += first != end;
    }
}

static void on_added(struct worker *w, const struct token *t)
{
    struct sim_streams *all = w->all;
    struct added *a = &all->added[w->added_at];
    a->answered = is_id(t, &a->id);
    a->return_ns = now(w);
    if (!a->answered) found(all, "XADD was answered without an id");
    all->counters.added++;
    if (all->dealt) count_due(all);
}

static void on_acked(struct worker *w)
{
    struct sim_streams *all = w->all;
    for (unsigned i = 0; i < w->ack_count; i++) {
        struct given *g = map_get(&all->given, key_of(w->acks[i]));
        if (g->acked_ns == 0) g->acked_ns = now(w);
    }
    all->counters.acknowledged += w->ack_count;
    w->ack_count = 0;
}

/* The auditor goes on until there is no more; then comes its next task. */
static void on_audited(struct worker *w, const struct token *t, size_t entries)
{
    struct id next = {0};
    if (w->step == CLAIM) is_id(&t[1], &next);
    w->ack_count = 0;
    bool more = w->step == CLAIM ? next.ms != 0 || next.seq != 0 : entries != 0;
    if (w->step == CLAIM) w->last = next;
    if (more) return;
    w->last = (struct id){0};
    w->audit++;
    w->all->audited = w->audit == 3;
}

/* An addition counts once, however often it was sent on; all that was answered before counts. */
static void on_sum(struct worker *w, const struct token *t)
{
    struct sim_streams *all = w->all;
    int64_t sum = 0;
    if (t->type == '$') bytes_to_i64(t->text, &sum);
    sum = MAX(sum, 0); /* nil, $-1: nobody has added yet */
    if (sum < w->floor || sum > all->begun)
        found(all, "a salted counter is %" PRId64 ", not from %" PRId64 " to %" PRId64, sum, w->floor, all->begun);
    all->sum = MAX(all->sum, sum);
    all->summed = all->finishing && w->invoke_ns > all->quiet_ns + SETTLE_NS;
}

/* [cursor, keys]. The only key is listed once, however many parts it has; it is there if an addition was answered before. */
static void on_listed(struct worker *w, const struct token *t, size_t n)
{
    size_t times = 0;
    for (size_t i = 0; i < n; i++) times += t[i].type == '$' && bytes_equal(t[i].text, BYTES_LIT("n"));
    if (times > 1 || (times == 0 && w->floor != 0)) found(w->all, "SCAN listed a salted counter %zu times", times);
}

static void on_member(struct worker *w, const struct token *t, size_t n)
{
    struct bytes names[64];
    size_t count = 0;
    int64_t number = -1;
    if (t[0].type == ':') bytes_to_i64(t[0].text, &number);
    for (size_t i = 0; i < n && count < ARRAY_COUNT(names); i++)
        if (t[i].type == '$' && !bytes_equal(t[i].text, BYTES_LIT("-1"))) names[count++] = t[i].text;
    const char *wrong = set_owner_answer(&w->set, number, names, count);
    if (wrong != NULL) found(w->all, "a %s set: %s", w->role == OWNER ? "salted" : "plain", wrong);
}

static void on_reply(struct worker *w, const struct token *t, size_t n)
{
    if (t[0].type == '-' && !on_error(w, t[0].text)) return;
    size_t entries = 0;
    switch (w->step) {
    case ADD: on_added(w, t); break;
    case CREATE: w->created = true; break;
    case ACK: on_acked(w); break;
    case COUNT: w->all->counters.counted = (uint64_t)++w->all->counted; break;
    case SALT:
    case UNSALT:
        w->all->salted[w->key] = w->step == SALT;
        *(w->step == SALT ? &w->all->counters.salted : &w->all->counters.unsalted) += t[0].type == '+';
        break;
    case REPARTITION: w->all->counters.repartitions += t[0].type != '-'; break;
    case SUM: on_sum(w, t); break;
    case LIST: on_listed(w, t, n); break;
    case MEMBER: on_member(w, t, n); break;
    case AGAIN: w->missed = false; /* fall through */
    default: entries = on_entries(w, t, n); break;
    }
    if (w->step == AGAIN && entries == 20) w->missed = true; /* there may be more */
    if (w->role == AUDITOR) on_audited(w, t, entries);
    w->all->finished = w->all->audited && w->all->summed;
    think(w);
}

/* ---- the connection ---- */

/* The answer to send_use. That there is such a table already is as good as having made it. */
static void on_used(struct worker *w, const struct token *t)
{
    bool refused = t->type == '-';
    bool may_be = t->text.n > 2 && t->text.p[0] == 'U' && t->text.p[1] == 'N'; /* UNAVAILABLE, UNKNOWN */
    if (refused && (!w->making || may_be)) {
        caller_hang_up(&w->caller);
        end_unknown(w, false);
        return;
    }
    w->all->made[table_of(w)] = true;
    w->caller.table_chosen = !w->making;
    send_step(w);
}

static void on_told(void *ctx, const struct caller_reply *reply)
{
    if (must_choose(ctx)) on_used(ctx, reply->tokens);
    else on_reply(ctx, reply->tokens, reply->count);
}

static void on_lost(void *ctx)
{
    struct worker *w = ctx;
    end_unknown(w, w->sent);
}

static void on_ready(void *ctx) { send_step(ctx); }

static void begin_add(struct worker *w)
{
    struct sim_streams *all = w->all;
    if (all->added_n == all->added_cap) {
        struct heap *was = heap_enter(NULL);
        all->added_cap = all->added_cap != 0 ? 2 * all->added_cap : 256;
        all->added = mem_realloc(all->added, all->added_cap * sizeof *all->added);
        heap_enter(was);
    }
    all->value++;
    w->added_at = all->added_n++;
    all->added[w->added_at] = (struct added){.value = all->value, .invoke_ns = w->invoke_ns};
}

static void on_wake(void *ctx)
{
    struct worker *w = ctx;
    struct sim_streams *all = w->all;
    w->step = next_step(w);
    if (w->step == NOTHING) {
        caller_rest(&w->caller, 100 * NS_PER_MS);
        return;
    }
    if (!all->finishing) all->quiet_ns = now(w) + all->options.timeout_ns;
    w->invoke_ns = now(w);
    w->sent = false;
    if (w->step == ADD) begin_add(w);
    if (w->step == COUNT) all->begun++;
    if (w->step == SUM || w->step == LIST) w->floor = MAX(all->counted, all->sum);
    if (rng_chance(&all->rng, 50)) caller_hang_up(&w->caller);
    unsigned i = (unsigned)rng_below(&all->rng, *all->options.address_count);
    caller_begin(&w->caller, all->options.addresses[i], all->options.timeout_ns);
}

static const struct caller_events events = {.wake = on_wake, .ready = on_ready, .reply = on_told, .lost = on_lost};

/* ---- in the end ---- */

/* Is each entry that was added there, once, in the order in which they were added? */
static void judge_added(struct sim_streams *all)
{
    struct map by_value = {0};
    for (size_t i = 0; i < all->all.n; i++)
        if (map_set(&by_value, (uint64_t)all->all.at[i].value, &all->all.at[i]) != NULL)
            found(all, "the entry of %" PRId64 " is there twice", all->all.at[i].value);
    struct map return_of = {0};
    for (size_t i = 0; i < all->added_n; i++) {
        struct added *a = &all->added[i];
        const struct listed *l = map_get(&by_value, (uint64_t)a->value);
        if (a->answered && l == NULL) found(all, "the acknowledged entry of %" PRId64 " is lost", a->value);
        if (a->refused && l != NULL) found(all, "the entry of %" PRId64 ", which was refused, is there", a->value);
        if (a->answered && l != NULL && compare(a->id, l->id) != 0)
            found(all, "the entry of %" PRId64 " has another id than was answered", a->value);
        if (l != NULL) map_set(&return_of, (uint64_t)a->value, a);
    }
    uint64_t earliest = UINT64_MAX; /* end of an XADD whose entry comes later */
    for (size_t i = all->all.n; i-- > 0;) {
        const struct added *a = map_get(&return_of, (uint64_t)all->all.at[i].value);
        if (a == NULL) found(all, "there is an entry that nobody added");
        if (a == NULL) break;
        if (earliest < a->invoke_ns && !all->dealt && !all->options.deals &&
            !all->options.salts) /* there ids are made by clocks that may differ */
            found(all, "the entry of %" PRId64 " was added later than one behind it", a->value);
        if (a->answered) earliest = MIN(earliest, a->return_ns);
    }
    map_deinit(&by_value);
    map_deinit(&return_of);
}

/* In a round-robin table: has each place its share? Not to the entry, as each node deals for itself, and passes over a partition
 * without leader. */
static void judge_shares(struct sim_streams *all)
{
    uint32_t places = all->places != 0 ? all->places : dealt_places(all->partitions);
    size_t *n = mem_zalloc(places * sizeof *n);
    for (size_t i = 0; i < all->all.n; i++) {
        uint64_t place = all->all.at[i].id.seq & KV_PLACE_MASK;
        if (place >= places) found(all, "there is an entry of place %" PRIu64 " of %u", place, places);
        else if ((double)++n[place] > 3 * (double)all->all.n * all->due[place] / MAX(all->due_all, 1) + 16)
            found(all, "place %" PRIu64 " has %zu entries of %zu", place, n[place], all->all.n);
    }
    mem_free(n);
}

const char *sim_streams_finding(struct sim_streams *all)
{
    struct heap *was = heap_enter(NULL);
    if (all->finished && !all->judged) {
        all->judged = true;
        judge_added(all);
        if (all->dealt) judge_shares(all);
        for (size_t i = 0; i < all->seen.n; i++)
            if (i >= all->all.n || compare(all->seen.at[i].id, all->all.at[i].id) != 0)
                found(all, "a reader missed entry number %zu, or saw one that is not there", i);
        for (size_t i = 0; i < all->all.n; i++)
            if (map_get(&all->given, key_of(all->all.at[i].id)) == NULL)
                found(all, "the entry of %" PRId64 " was given to no consumer", all->all.at[i].value);
    }
    heap_enter(was);
    return all->finding[0] != 0 ? all->finding : NULL;
}

struct sim_streams *sim_streams_new(struct world *w, const struct sim_streams_options *options)
{
    struct sim_streams *all = mem_zalloc(sizeof *all);
    all->world = w;
    all->options = *options;
    rng_init(&all->rng, rng_next(world_rng(w)));
    all->dealt = rng_chance(&all->rng, 2) && !options->salts && !options->deals;
    all->partitions = 1 + (unsigned)rng_below(&all->rng, 5);
    if (rng_chance(&all->rng, 2)) all->places = all->partitions + 1 + (unsigned)rng_below(&all->rng, 6);
    snprintf(all->key, sizeof all->key, "st%u", (unsigned)rng_below(&all->rng, 1000));
    for (uint32_t i = 0; i < ARRAY_COUNT(roles) - !(options->salts || options->deals); i++) {
        char host[16];
        struct worker *one = &all->workers[i];
        snprintf(host, sizeof host, "w%u", i + 1);
        *one = (struct worker){.all = all, .number = i, .role = roles[i]};
        one->caller.line = (struct history_line){.out = options->history, .workload = "streams", .process = i};
        caller_start(&one->caller, w, host, &events, one);
    }
    return all;
}

void sim_streams_free(struct sim_streams *all)
{
    if (all == NULL) return;
    uint64_t key;
    void *value;
    for (size_t i = 0; map_each(&all->given, &i, &key, &value);) mem_free(value);
    map_deinit(&all->given);
    mem_free(all->added);
    mem_free(all->seen.at);
    mem_free(all->all.at);
    mem_free(all);
}

void sim_streams_finish(struct sim_streams *all) { all->finishing = true; }
bool sim_streams_finished(const struct sim_streams *all) { return all->finished; }
const struct sim_streams_counters *sim_streams_counters(const struct sim_streams *all) { return &all->counters; }
