/* multi_types.c - see multi_types.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Key n is "t<n>", and its type follows from n. Fields and members are named 0 and 1; a field's value is the number of its write.
 * Write i of a counter is of 8^i: the first one a SET, the others INCRBY. */
#include "sim/workload/multi_types.h"

#include "base/mem.h"
#include "sim/workload/caller.h"

#define CLIENTS    3u
#define NAMES      2u
#define WRITES_MAX 6u /* of a key */
#define KEYS_MAX   400u
#define BEAT_NS    (200 * NS_PER_MS) /* clients wake together, so that their writes are concurrent */

enum type { HASH, SET, FLAG, COUNTER };
enum step { WRITE, READ, LIST, REPLAY, READ_REPLAYED }; /* all but the first are the audit of a key */
enum outcome { REFUSED, OPEN, ACKNOWLEDGED };

struct write {
    enum outcome outcome;
    unsigned name, level;
    bool removes, replays;
    bool replaced; /* its answer says that something was there */
    bool found;    /* by the audit: shown or recorded */
    uint64_t invoke_ns, return_ns;
};

struct key {
    struct write writes[WRITES_MAX];
    unsigned count;
};

struct client {
    struct caller caller;
    struct sim_multi_types *all;
    struct write *write; /* NULL: it audits */
    unsigned key;
};

struct sim_multi_types {
    struct world *world;
    const struct sim_multis_options *options;
    struct sim_multis_counters *counters;
    struct rng rng;
    struct client clients[CLIENTS];
    struct key keys[KEYS_MAX];
    unsigned count;    /* of keys in use */
    uint64_t quiet_ns; /* 0: clients write */
    unsigned audited;  /* so many keys are judged … */
    enum step step;    /* … and this is next */
    unsigned loser;    /* the write that is replayed */
    uint64_t total;    /* of the counter that is audited */
    char finding[200];
};

static enum type type_of(unsigned key) { return key % 2 == 0 ? HASH : SET + key / 2 % 3; }

static void check(struct sim_multi_types *all, bool holds, const char *otherwise)
{
    static const char *const types[] = {"hash", "set", "flag", "counter"};
    if (holds || all->finding[0] != 0) return;
    snprintf(all->finding, sizeof all->finding, "%s t%u %s", types[type_of(all->audited)], all->audited, otherwise);
}

/* ---- what must and may be there ---- */

static bool adds(const struct write *w) { return w->outcome != REFUSED && !w->removes && !w->replays; }
static bool may_have_replaced(const struct write *w) { return w->outcome == OPEN || w->replaced; }
static bool at_majority(const struct write *w)
{
    return w->outcome == ACKNOWLEDGED && sim_quorum_is_majority(w->level);
}

/* Has a later write surely seen it and taken it away? A replay may bring any value back. */
static bool is_gone(const struct key *k, enum type type, const struct write *w)
{
    bool gone = false;
    for (const struct write *by = k->writes; by < k->writes + k->count; by++) {
        if (by->replays && by->outcome != REFUSED) return false;
        gone = gone || (by->name == w->name && (by->removes || type == HASH) && at_majority(w) && at_majority(by) &&
                        w->return_ns < by->invoke_ns);
    }
    return gone;
}

static bool may_be_removed(const struct key *k, const struct write *w)
{
    for (const struct write *by = k->writes; by < k->writes + k->count; by++)
        if (by->removes && by->name == w->name && may_have_replaced(by) &&
            (by->outcome == OPEN || by->return_ns >= w->invoke_ns))
            return true;
    return false;
}

static void judge_member(struct sim_multi_types *all, unsigned name, bool there)
{
    const struct key *k = &all->keys[all->audited];
    bool may = false;
    for (const struct write *w = k->writes; w < k->writes + k->count; w++) {
        if (w->name != name || !adds(w)) continue;
        may = may || !is_gone(k, SET, w);
        check(all, there || w->outcome != ACKNOWLEDGED || may_be_removed(k, w), "has lost what nobody removed");
    }
    check(all, !there || may, "has what was removed, or never added");
}

/* The write that a field and its value are of. NULL: there is none, which is a finding. */
static struct write *find_field(struct sim_multi_types *all, struct bytes name, struct bytes value)
{
    struct key *k = &all->keys[all->audited];
    uint64_t field = 0, number = 0;
    bool written = bytes_to_u64(name, &field) && bytes_to_u64(value, &number) && number < k->count &&
                   adds(&k->writes[number]) && k->writes[number].name == field;
    check(all, written, "has a value that was refused, or never written");
    if (!written) return NULL;
    k->writes[number].found = true;
    return &k->writes[number];
}

/* A write replaces at most one value of a field without recording it: the one that was shown. */
static void judge_fields(struct sim_multi_types *all)
{
    const struct key *k = &all->keys[all->audited];
    for (unsigned name = 0; name < NAMES; name++) {
        unsigned missing = 0, replacing = 0;
        for (const struct write *w = k->writes; w < k->writes + k->count; w++) {
            missing += w->name == name && adds(w) && w->outcome == ACKNOWLEDGED && !w->found;
            replacing += (w->name == name || w->replays) && may_have_replaced(w);
        }
        check(all, missing <= replacing,
              "has lost an acknowledged value: it is neither shown nor recorded nor replaced");
    }
}

static void judge_counter(struct sim_multi_types *all, const struct token *losers, size_t n)
{
    const struct key *k = &all->keys[all->audited];
    const struct write *set = k->writes;
    uint64_t sum = all->total, lost;
    for (size_t i = 3; i < n; i += 5)
        if (bytes_to_u64(losers[i].text, &lost)) sum += lost;
    for (const struct write *w = k->writes; w < k->writes + k->count; w++, sum /= 8) {
        bool replaced = w == set || set->outcome == OPEN ||
                        (set->outcome == ACKNOWLEDGED && set->return_ns >= w->invoke_ns);
        check(all, sum % 8 <= (w->outcome != REFUSED), "counts a write twice, or one that was refused");
        check(all, sum % 8 != 0 || w->outcome != ACKNOWLEDGED || replaced, "has lost an increment");
    }
}

/* ---- the audit ---- */

static void on_read(struct sim_multi_types *all, const struct token *t, size_t n)
{
    enum type type = type_of(all->audited);
    all->total = 0;
    if (type == COUNTER) (void)bytes_to_u64(t->text, &all->total); /* or nil */
    if (type == FLAG) judge_member(all, 0, bytes_equal(t->text, BYTES_LIT("1")));
    for (unsigned name = 0; name < NAMES && type == SET; name++) {
        bool there = false;
        for (size_t i = 1; i < n; i++) there = there || t[i].text.p[0] == '0' + name;
        judge_member(all, name, there);
    }
    for (size_t i = 1; i + 1 < n && type == HASH; i += 2) {
        const struct write *w = find_field(all, t[i].text, t[i + 1].text);
        check(all, w == NULL || !is_gone(&all->keys[all->audited], HASH, w), "shows a value that was replaced");
    }
}

/* Each loser is *4, when, value, field, type. False: there is none. */
static bool on_listed(struct sim_multi_types *all, const struct token *t, size_t n)
{
    for (size_t i = 3; i + 1 < n; i += 5) {
        const struct write *w = find_field(all, t[i + 1].text, t[i].text);
        if (i == 3 && w != NULL) all->loser = (unsigned)(w - all->keys[all->audited].writes);
        all->counters->fields_lost++;
    }
    judge_fields(all);
    return n > 1;
}

static void on_audited(struct sim_multi_types *all, const struct token *t, size_t n)
{
    bool more = true;
    if (all->step == READ) {
        on_read(all, t, n);
        more = type_of(all->audited) == HASH || type_of(all->audited) == COUNTER;
    } else if (type_of(all->audited) == COUNTER) {
        judge_counter(all, t, n);
        more = false;
    } else if (all->step == LIST) {
        more = on_listed(all, t, n);
    } else if (all->step == READ_REPLAYED) {
        check(all, t->text.n == 1 && t->text.p[0] == '0' + all->loser, "does not show the value that was replayed");
        more = false;
    }
    all->audited += !more;
    all->step = more ? all->step + 1 : READ;
}

/* ---- steps ---- */

static void rest(void *ctx)
{
    struct client *c = ctx;
    uint64_t now = world_now_ns(c->all->world);
    caller_rest(&c->caller, c->write == NULL ? NS_PER_MS : BEAT_NS - now % BEAT_NS);
}

/* A replay without an answer may have renumbered the losers, or may still: the key is left. */
static void on_failed(void *ctx)
{
    struct client *c = ctx;
    if (c->write == NULL && c->all->step == REPLAY) {
        c->all->audited++;
        c->all->step = READ;
    }
    rest(c);
}

static void put_write(const struct client *c, struct buf *b)
{
    const struct write *w = c->write;
    enum type type = type_of(c->key);
    unsigned number = (unsigned)(w - c->all->keys[c->key].writes);
    buf_printf(b, "AT %s ", sim_level_name(w->level));
    if (w->replays) buf_printf(b, "CONFLICTS t%u REPLAY 1", c->key);
    else if (type == COUNTER) buf_printf(b, "%s t%u %u", number == 0 ? "SET" : "INCRBY", c->key, 1u << 3 * number);
    else if (type == FLAG) buf_printf(b, "SETBIT t%u 0 %d", c->key, !w->removes);
    else if (type == SET) buf_printf(b, "%s t%u %u", w->removes ? "SREM" : "SADD", c->key, w->name);
    else if (w->removes) buf_printf(b, "HDEL t%u %u", c->key, w->name);
    else buf_printf(b, "HSET t%u %u %u", c->key, w->name, number);
}

static void put_audit(const struct sim_multi_types *all, struct buf *b)
{
    static const char *const reads[] = {"HGETALL", "SMEMBERS", "GETBIT", "GET"};
    unsigned key = all->audited;
    buf_printf(b, "AT all ");
    if (all->step == READ) buf_printf(b, "%s t%u%s", reads[type_of(key)], key, type_of(key) == FLAG ? " 0" : "");
    else if (all->step == READ_REPLAYED) buf_printf(b, "HGET t%u %u", key, all->keys[key].writes[all->loser].name);
    else buf_printf(b, "CONFLICTS t%u%s", key, all->step == REPLAY ? " REPLAY 1" : "");
}

static void on_ready(void *ctx)
{
    struct client *c = ctx;
    struct buf b = {0};
    if (!c->caller.table_chosen) {
        buf_printf(&b, "TABLE USE multis");
    } else if (c->write != NULL) {
        c->write->outcome = OPEN;
        put_write(c, &b);
    } else {
        put_audit(c->all, &b);
    }
    buf_printf(&b, "\r\n");
    caller_send(&c->caller, buf_view(&b));
    buf_deinit(&b);
}

static void on_written(struct client *c, const struct token *t)
{
    struct write *w = c->write;
    bool tells_existed = w->removes || type_of(c->key) == FLAG; /* else it counts what is new */
    bool by_policy = type_of(c->key) == COUNTER &&
                     (reply_begins(t->text, "WRONGTYPE") || reply_begins(t->text, "CONFLICT"));
    if (t->type != '-') {
        w->outcome = ACKNOWLEDGED;
        w->return_ns = world_now_ns(c->all->world);
        w->replaced = w->replays || bytes_equal(t->text, BYTES_LIT("1")) == tells_existed;
        c->all->counters->typed++;
    } else if (by_policy || sim_multis_refused(t->text) || reply_begins(t->text, "ERR there is no conflict")) {
        w->outcome = REFUSED;
    } else if (!reply_begins(t->text, "UNKNOWN") && c->all->finding[0] == 0) {
        snprintf(c->all->finding, sizeof c->all->finding, "a write of t%u was answered -%.*s", c->key,
                 (int)MIN(t->text.n, 150), (const char *)t->text.p);
    }
}

static void on_reply(void *ctx, const struct caller_reply *reply)
{
    struct client *c = ctx;
    const struct token *t = reply->tokens;
    if (!c->caller.table_chosen && t->type != '-') {
        c->caller.table_chosen = true;
        on_ready(c);
        return;
    }
    if (c->caller.table_chosen && c->write != NULL) on_written(c, t);
    else if (t->type != '-') on_audited(c->all, t, reply->count);
    if (t->type == '-') on_failed(c);
    else rest(c);
}

/* False: all keys are used up. */
static bool choose(struct client *c)
{
    struct sim_multi_types *all = c->all;
    if (all->count == 0 || all->keys[all->count - 1].count == WRITES_MAX) {
        if (all->count == KEYS_MAX) return false;
        all->count++;
    }
    c->key = all->count - 1;
    struct key *k = &all->keys[c->key];
    bool late = k->count >= WRITES_MAX / 2; /* there is something to remove */
    struct write *w = c->write = &k->writes[k->count++];
    w->invoke_ns = world_now_ns(all->world);
    w->level = SIM_LEVELS + (unsigned)rng_below(&all->rng, SIM_QUORUMS);
    w->name = type_of(c->key) != FLAG && rng_chance(&all->rng, 3);
    w->removes = late && rng_chance(&all->rng, 2);
    w->replays = late && !w->removes && type_of(c->key) == HASH && rng_chance(&all->rng, 4);
    return true;
}

static void on_wake(void *ctx)
{
    struct client *c = ctx;
    struct sim_multi_types *all = c->all;
    const struct sim_multis_options *o = all->options;
    c->write = NULL;
    bool audits = c == all->clients && world_now_ns(all->world) >= all->quiet_ns && !sim_multi_types_finished(all);
    /* A table with leaders has neither these levels nor conflicts. */
    if (o->alters || !(all->quiet_ns == 0 ? choose(c) : audits)) {
        caller_rest(&c->caller, BEAT_NS);
        return;
    }
    if (rng_chance(&all->rng, 10)) caller_hang_up(&c->caller);
    caller_begin(&c->caller, o->addresses[rng_below(&all->rng, *o->address_count)], o->timeout_ns);
}

struct sim_multi_types *sim_multi_types_new(struct world *w, const struct sim_multis_options *options,
                                            struct sim_multis_counters *counters)
{
    static const struct caller_events events = {on_wake, on_ready, on_reply, on_failed};
    static const char *const hosts[CLIENTS] = {"y1", "y2", "y3"};
    struct sim_multi_types *all = mem_zalloc(sizeof *all);
    all->world = w;
    all->options = options;
    all->counters = counters;
    all->step = READ;
    rng_init(&all->rng, rng_next(world_rng(w)));
    for (unsigned i = 0; i < CLIENTS; i++) {
        struct client *c = &all->clients[i];
        c->all = all;
        c->caller.line = (struct history_line){.out = options->history, .workload = "multi-types", .process = i};
        caller_start(&c->caller, w, hosts[i], &events, c);
    }
    return all;
}

void sim_multi_types_free(struct sim_multi_types *all) { mem_free(all); }
void sim_multi_types_finish(struct sim_multi_types *all, uint64_t quiet_ns) { all->quiet_ns = quiet_ns; }
bool sim_multi_types_finished(const struct sim_multi_types *all) { return all->audited == all->count; }
const char *sim_multi_types_finding(const struct sim_multi_types *all)
{
    return all->finding[0] != 0 ? all->finding : NULL;
}
