/* multis.c - simulated clients of a multi table, whose replicas all take writes, and whether anything that they wrote is lost.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Keys: "s3" is a set, whose members are numbers of writes; "c1" a counter; "v7" has plain values, which are numbers of writes; "d2.9" was made
 * and deleted by process 2, to whom it belongs. */
#include "sim/workload/multis.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "sim/workload/caller.h"
#include "sim/workload/multi_ids.h"
#include "sim/workload/multi_types.h"
#include "sim/world/heap.h"

#define WORKERS     6
#define SET_SIZE    150u /* members of a set; then comes the next one */
#define VALUES      40u  /* writes of a key with plain values; less than its conflict record holds */
#define COUNTERS    3u
#define DELETED_MAX 400u
#define SETTLE_NS   (2 * NS_PER_S) /* between two audits */
/* Before the first: till then a node may ask another replica than its own, as that did not answer; and all of them the same one. */
#define QUIET_NS    (6 * NS_PER_S)

enum step { NOTHING, CREATE, ADD, READ_SET, COUNT, SET, SIBLINGS, RESOLVE, MAKE, DELETE, LOOK, LIST, ALTER, AUDIT };

enum where { SHOWN = 1, RECORDED = 2 /* in the conflict record */ };

/* A member that was added, or a plain value. */
struct written {
    uint64_t acked_ns; /* 0: it was not answered */
    bool failed;       /* it was answered that it was not executed */
    uint64_t replaced; /* a value: the one that was shown before, and 1 */
    uint64_t resolved; /* … those that SIBLINGS showed, a bit for each value of its key */
    uint8_t found;     /* in the audit: bits of enum where */
};
struct writes {
    struct written *at;
    size_t n, cap;
};

struct worker {
    struct sim_multis *all;
    unsigned number;
    enum step step;
    struct caller caller;
    enum step next;     /* that has to follow; NOTHING: any */
    char context[2000]; /* from SIBLINGS */
    bool sent;          /* the step's command */
    uint64_t invoke_ns;
    size_t writing;       /* in all->members or all->values */
    unsigned key, amount; /* of a set or counter that is read or added to */
    bool alone;           /* one replica is read */
    bool has_own;         /* MAKE was answered: the key is there … */
    unsigned own;         /* … and has this number */
};

struct sim_multis {
    struct world *world;
    struct sim_multis_options options;
    struct rng rng;
    struct worker workers[WORKERS + 1]; /* the last one is the auditor */
    struct writes members, values;
    uint64_t counted[COUNTERS], open[COUNTERS];
    struct {
        unsigned worker, own;
    } deleted[DELETED_MAX + WORKERS];
    unsigned deleted_n;
    bool made, finishing, finished, differs;
    const char *policy;
    bool leads_first, altered; /* with `alters`: it begins with leaders; it has been altered, or will be */
    uint64_t quiet_ns;         /* the audit begins then */
    size_t alters_at;          /* … once so many members were written */
    bool led;                  /* of the audit: it has leaders now */
    unsigned node, item;       /* of the audit */
    uint64_t *first;           /* hashes of what the first node answered, by item */
    int64_t totals[COUNTERS];  /* … of the counters … */
    char back[64];             /* … and a deleted key that it has; "": none */
    struct sim_multi_ids *ids;
    struct sim_multi_types *types;
    char finding[300];
    struct sim_multis_counters counters;
};

static uint64_t now(const struct worker *w) { return world_now_ns(w->all->world); }

static void found(struct sim_multis *all, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void found(struct sim_multis *all, const char *fmt, ...)
{
    va_list args;
    if (all->finding[0] != 0) return;
    va_start(args, fmt);
    vsnprintf(all->finding, sizeof all->finding, fmt, args);
    va_end(args);
}

static size_t begin_write(struct writes *w)
{
    if (w->n == w->cap) {
        struct heap *was = heap_enter(NULL);
        w->cap = w->cap != 0 ? 2 * w->cap : 256;
        w->at = mem_realloc(w->at, w->cap * sizeof *w->at);
        heap_enter(was);
    }
    w->at[w->n] = (struct written){0};
    return w->n++;
}

/* ---- the audit: what is read through each node ---- */

/* The command for an item; false: there are no more. */
static bool audit_item(const struct sim_multis *all, unsigned item, char *out, size_t size)
{
    unsigned sets = (unsigned)(all->members.n / SET_SIZE + 1), values = (unsigned)(all->values.n / VALUES + 1);
    if (item < sets) return snprintf(out, size, "SMEMBERS s%u", item) > 0;
    if ((item -= sets) < sets)
        return snprintf(out, size, "SIBLINGS s%u", item) > 0; /* its context says what was seen */
    if ((item -= sets) < COUNTERS) return snprintf(out, size, "GET c%u", item) > 0;
    if ((item -= COUNTERS) < values) return snprintf(out, size, "GET v%u", item) > 0; /* one that leaders have given */
    if ((item -= values) < values) return snprintf(out, size, "SIBLINGS v%u", item) > 0;
    if ((item -= values) < values) return snprintf(out, size, "CONFLICTS v%u", item) > 0;
    if ((item -= values) >= all->deleted_n) return false;
    return snprintf(out, size, "EXISTS d%u.%u", all->deleted[item].worker, all->deleted[item].own) > 0;
}

static void mark(struct sim_multis *all, struct writes *of, struct bytes text, enum where where)
{
    uint64_t number;
    if (!bytes_to_u64(text, &number) || number >= of->n)
        found(all, "there is '%.*s', which nobody wrote", (int)MIN(text.n, 40), (const char *)text.p);
    else of->at[number].found |= (uint8_t)where;
}

/* Does the command begin so? Then a number follows. */
static bool is_of(const char *command, const char *begin, unsigned *out_key)
{
    size_t n = strlen(begin);
    uint64_t key;
    if (strncmp(command, begin, n) != 0 || !bytes_to_u64(bytes_str(command + n), &key)) return false;
    *out_key = (unsigned)key;
    return true;
}

/* What the first node answers is judged once all others have answered the same. */
static void take_item(struct sim_multis *all, const char *command, const struct token *t, size_t n)
{
    unsigned key;
    if (t[0].type == '-' && reply_begins(t[0].text, "CONFLICT ")) return; /* SIBLINGS shows them */
    if (t[0].type == '-') {                                               /* such tables have no siblings */
        all->led = true;
    } else if (is_of(command, "GET v", &key)) {
        if (!bytes_equal(t[0].text, BYTES_LIT("-1"))) mark(all, &all->values, t[0].text, SHOWN);
    } else if (is_of(command, "SMEMBERS s", &key)) {
        for (size_t i = 1; i < n; i++) mark(all, &all->members, t[i].text, SHOWN);
    } else if (is_of(command, "SIBLINGS v", &key)) {
        for (size_t i = 2; i < n; i++) mark(all, &all->values, t[i].text, SHOWN); /* behind the context */
    } else if (is_of(command, "CONFLICTS v", &key)) {
        for (size_t i = 3; i < n; i += 5)
            mark(all, &all->values, t[i].text, RECORDED); /* *4, when, value, field, type */
        all->counters.conflicts += (n - 1) / 5;
    } else if (is_of(command, "GET c", &key)) {
        all->totals[key] = 0;
        (void)bytes_to_i64(t[0].text, &all->totals[key]);
        if (all->totals[key] < 0) all->totals[key] = 0; /* nil */
    } else if (strncmp(command, "EXISTS", 6) == 0 && !bytes_equal(t[0].text, BYTES_LIT("0"))) {
        snprintf(all->back, sizeof all->back, "%s", command + 7);
    }
}

static void judge_rest(struct sim_multis *all)
{
    if (all->back[0] != 0) found(all, "%s was deleted, and is there again", all->back);
    for (unsigned i = 0; i < COUNTERS; i++)
        if ((uint64_t)all->totals[i] < all->counted[i] || (uint64_t)all->totals[i] > all->counted[i] + all->open[i])
            found(all, "counter c%u is %" PRId64 ": %" PRIu64 " was acknowledged, and %" PRIu64 " had no answer", i,
                  all->totals[i], all->counted[i], all->open[i]);
}

static void judge_members(struct sim_multis *all)
{
    for (size_t i = 0; i < all->members.n; i++) {
        const struct written *one = &all->members.at[i];
        if (one->acked_ns != 0 && !one->found)
            found(all, "member %zu of set s%zu was acknowledged, and is lost", i, i / SET_SIZE);
        if (one->failed && one->found) found(all, "member %zu was refused, and is there", i);
    }
}

/* Keys with plain values take turns at the levels of quorums. A table that is altered gets its default, a quorum. */
static unsigned quorum_of(const struct sim_multis *all, size_t value)
{
    return all->options.alters ? SIM_MAJORITY - SIM_LEVELS : (unsigned)(value / VALUES % SIM_QUORUMS);
}

/* Who replaced a value has told which, if he was answered. */
static void judge_values(struct sim_multis *all)
{
    for (size_t i = 0; i < all->values.n; i++) {
        uint64_t replaced = all->values.at[i].replaced;
        if (replaced != 0 && replaced <= all->values.n) all->values.at[replaced - 1].found |= SHOWN;
        for (size_t k = 0; k < VALUES && !all->values.at[i].failed; k++)
            if (all->values.at[i].resolved >> k & 1) all->values.at[i - i % VALUES + k].found |= SHOWN;
    }
    for (size_t first = 0; first < all->values.n && (!all->led || all->leads_first); first += VALUES) {
        struct sim_accounting *sum = &all->counters.values[quorum_of(all, first)];
        size_t lost = 0, not_shown = 0, open = 0, any = 0;
        for (size_t i = first; i < MIN(first + VALUES, all->values.n); i++) {
            const struct written *one = &all->values.at[i];
            bool missing = one->acked_ns != 0 && !one->found;
            open += one->acked_ns == 0 && !one->failed;
            lost += missing;
            if (missing) any = i;
            not_shown += one->acked_ns != 0 && !(one->found & SHOWN);
            sum->checked += one->acked_ns != 0;
        }
        sum->lost += lost - MIN(lost, open);
        sum->lost_without_record += not_shown - MIN(not_shown, open);
        if (lost > open)
            found(
                all,
                "values of v%zu: %zu that were acknowledged are neither there nor recorded nor replaced, such as %zu, and %zu writes "
                "had no answer",
                first / VALUES, lost, any, open);
    }
}

/* ---- steps ---- */

static void think(struct worker *w)
{
    w->step = NOTHING;
    caller_rest(&w->caller, rng_between(&w->all->rng, 2 * NS_PER_MS, 60 * NS_PER_MS));
}

/* The step has ended without an answer; executed: it may have been done. */
static void end_open(struct worker *w, bool executed)
{
    struct sim_multis *all = w->all;
    struct written *one = w->step == ADD                         ? &all->members.at[w->writing]
                          : w->step == SET || w->step == RESOLVE ? &all->values.at[w->writing]
                                                                 : NULL;
    if (one != NULL) one->failed = !executed;
    if (w->step == COUNT && executed) all->open[w->key] += w->amount;
    if ((w->step == MAKE || w->step == DELETE) && executed) { /* who knows whether it is there? */
        w->own++;
        w->has_own = false;
    }
    all->counters.open += executed;
    think(w);
}

static bool is_auditor(const struct worker *w) { return w->number == WORKERS; }

static enum step next_step(struct worker *w)
{
    static const enum step steps[] = {ADD, ADD, ADD, READ_SET, READ_SET, READ_SET, COUNT,
                                      SET, SET, SET, MAKE,     MAKE,     LOOK};
    struct sim_multis *all = w->all;
    if (is_auditor(w)) return all->finishing && !all->finished && now(w) >= all->quiet_ns ? AUDIT : NOTHING;
    if (all->finishing) return NOTHING;
    if (w->next != NOTHING) return w->next;
    if (!all->made) return w->number == 0 ? CREATE : NOTHING;
    if (w->number == 0 && all->options.alters && !all->altered && all->members.n >= all->alters_at) return ALTER;
    enum step step = steps[rng_below(&all->rng, ARRAY_COUNT(steps))];
    if (step == LOOK && !all->options.alters && rng_chance(&all->rng, 3)) return LIST;
    if (step == MAKE && all->deleted_n == DELETED_MAX) return ADD;
    if (step == MAKE && w->has_own) return DELETE;
    return step == LOOK && all->deleted_n == 0 ? ADD : step;
}

static void choose(struct worker *w)
{
    struct sim_multis *all = w->all;
    w->alone = false;
    w->next = NOTHING;
    if (w->step == ADD) w->writing = begin_write(&all->members);
    if (w->step == SET) w->writing = begin_write(&all->values);
    if (w->step == READ_SET) {
        w->key = (unsigned)rng_below(&all->rng, all->members.n / SET_SIZE + 1);
        w->alone = !all->options.alters && rng_chance(&all->rng, 4);
    } else if (w->step == COUNT) {
        w->key = (unsigned)rng_below(&all->rng, COUNTERS);
        w->amount = 1 + (unsigned)rng_below(&all->rng, 9);
    } else if (w->step == LOOK) {
        w->key = (unsigned)rng_below(&all->rng, all->deleted_n);
    }
}

static void send_step(struct worker *w)
{
    struct sim_multis *all = w->all;
    struct buf b = {0};
    char item[64];
    bool of_value = w->step == SET || w->step == SIBLINGS || w->step == RESOLVE;
    if (of_value && !all->options.alters)
        buf_printf(&b, "AT %s ", sim_level_name(SIM_LEVELS + quorum_of(all, w->writing)));
    /* It is a majority, too, and so promises the same. */
    if ((w->step == ADD || (w->step == READ_SET && !w->alone)) && !all->options.alters && rng_chance(&all->rng, 4))
        buf_printf(&b, "AT each-quorum ");
    switch (w->step) {
    case CREATE:
        buf_printf(&b, "TABLE CREATE multis replication %s replicas 3", all->leads_first ? "raft" : "multi");
        if (!all->options.alters) buf_printf(&b, " conflicts %s", all->policy);
        break;
    case ALTER:
        buf_printf(&b, "TABLE ALTER multis replication %s", all->leads_first ? "multi" : "raft conflicts none");
        break;
    case ADD: buf_printf(&b, "SADD s%zu %zu", w->writing / SET_SIZE, w->writing); break;
    case READ_SET: buf_printf(&b, "%sSMEMBERS s%u", w->alone ? "AT one " : "", w->key); break;
    case COUNT: buf_printf(&b, "INCRBY c%u %u", w->key, w->amount); break;
    case SET: buf_printf(&b, "SET v%zu %zu GET", w->writing / VALUES, w->writing); break;
    case SIBLINGS: buf_printf(&b, "SIBLINGS v%zu", w->writing / VALUES); break;
    case RESOLVE: buf_printf(&b, "RESOLVE v%zu %s %zu", w->writing / VALUES, w->context, w->writing); break;
    case MAKE: buf_printf(&b, "SET d%u.%u here", w->number, w->own); break;
    case DELETE: buf_printf(&b, "DEL d%u.%u", w->number, w->own); break;
    case LOOK: buf_printf(&b, "EXISTS d%u.%u", all->deleted[w->key].worker, all->deleted[w->key].own); break;
    case LIST: buf_printf(&b, "KEYS d%u.*", w->number); break;
    case AUDIT:
        (void)audit_item(all, all->item, item, sizeof item);
        buf_printf(&b, "%s%s", all->options.alters ? "" : "AT one ", item); /* what each replica has */
        break;
    case NOTHING: ASSERT(false);
    }
    buf_printf(&b, "\r\n"); /* an inline command */
    w->sent = true;
    caller_send(&w->caller, buf_view(&b));
    buf_deinit(&b);
}

/* ---- what they are told ---- */

/* Is each member there whose write was acknowledged before this was asked for? */
static void on_members(struct worker *w, const struct token *t, size_t n)
{
    struct sim_multis *all = w->all;
    size_t first = (size_t)w->key * SET_SIZE, end = MIN(first + SET_SIZE, all->members.n);
    bool there[SET_SIZE] = {0};
    for (size_t i = 1; i < n; i++) {
        uint64_t number;
        if (bytes_to_u64(t[i].text, &number) && number >= first && number < end) there[number - first] = true;
    }
    all->counters.read++;
    for (size_t i = first; i < end; i++) {
        const struct written *one = &all->members.at[i];
        if (there[i - first] || one->acked_ns == 0 || one->acked_ns > w->invoke_ns) continue;
        if (w->alone) {
            all->counters.missed++;
            return;
        }
        found(all, "a quorum was asked for set s%u, and does not have member %zu, which a quorum had acknowledged",
              w->key, i);
    }
}

/* The value that was refused is to take the place of these. */
static void on_siblings(struct worker *w, const struct token *t, size_t n)
{
    uint64_t number;
    for (size_t i = 2; i < n; i++)
        if (bytes_to_u64(t[i].text, &number)) w->all->values.at[w->writing].resolved |= UINT64_C(1) << number % VALUES;
    ASSERT(t[1].text.n < sizeof w->context);
    snprintf(w->context, sizeof w->context, "%.*s", (int)t[1].text.n, (const char *)t[1].text.p);
    if (n > 2) w->next = RESOLVE;
}

static unsigned times_listed(const struct worker *w, unsigned own, const struct token *t, size_t n)
{
    char key[32];
    unsigned times = 0;
    snprintf(key, sizeof key, "d%u.%u", w->number, own);
    for (size_t i = 1; i < n; i++) times += bytes_equal(t[i].text, bytes_str(key));
    return times;
}

/* The worker's own keys, which nobody else changes. */
static void on_keys(struct worker *w, const struct token *t, size_t n)
{
    struct sim_multis *all = w->all;
    if (w->has_own && times_listed(w, w->own, t, n) != 1)
        found(all, "KEYS does not list d%u.%u once", w->number, w->own);
    for (unsigned i = 0; i < all->deleted_n; i++)
        if (all->deleted[i].worker == w->number && times_listed(w, all->deleted[i].own, t, n) != 0)
            found(all, "KEYS lists d%u.%u, which was deleted", w->number, all->deleted[i].own);
}

static void next_node(struct sim_multis *all)
{
    all->item = 0;
    if (++all->node < *all->options.address_count) return;
    all->node = 0;
    all->counters.audits++;
    if (all->differs) {
        for (size_t i = 0; i < all->members.n; i++) all->members.at[i].found = 0;
        for (size_t i = 0; i < all->values.n; i++) all->values.at[i].found = 0;
        all->differs = all->led = false;
        all->back[0] = 0;
        return;
    }
    judge_rest(all);
    judge_members(all);
    judge_values(all);
    all->finished = true;
}

static void on_item(struct worker *w, const struct token *t, size_t n)
{
    struct sim_multis *all = w->all;
    char command[64];
    uint64_t hash = 0;
    (void)audit_item(all, all->item, command, sizeof command);
    for (size_t i = 0; i < n; i++) hash = hash64(t[i].text, hash + (uint8_t)t[i].type);
    if (all->node == 0) {
        struct heap *was = heap_enter(NULL);
        all->first = mem_realloc(all->first, (all->item + 1) * sizeof *all->first);
        heap_enter(was);
        all->first[all->item] = hash;
        take_item(all, command, t, n);
    }
    all->differs = all->differs || all->first[all->item] != hash;
    all->item++;
    if (audit_item(all, all->item, command, sizeof command)) return;
    next_node(all);
    caller_hang_up(&w->caller);
}

static void on_result(struct worker *w, const struct token *t, size_t n)
{
    struct sim_multis *all = w->all;
    uint64_t number;
    switch (w->step) {
    case CREATE: all->made = true; break;
    case ADD:
        all->members.at[w->writing].acked_ns = now(w);
        all->counters.written++;
        break;
    case READ_SET: on_members(w, t, n); break;
    case COUNT: all->counted[w->key] += w->amount; break;
    case SET:
        all->values.at[w->writing].acked_ns = now(w);
        if (t[0].type == '$' && bytes_to_u64(t[0].text, &number)) all->values.at[w->writing].replaced = number + 1;
        all->counters.written++;
        break;
    case SIBLINGS: on_siblings(w, t, n); break;
    case RESOLVE:
        all->values.at[w->writing].acked_ns = now(w);
        all->values.at[w->writing].failed = false;
        all->counters.resolved++;
        break;
    case MAKE: w->has_own = true; break;
    case DELETE:
        if (!bytes_equal(t[0].text, BYTES_LIT("1"))) found(all, "DEL d%u.%u found nothing", w->number, w->own);
        all->deleted[all->deleted_n].worker = w->number;
        all->deleted[all->deleted_n++].own = w->own++;
        all->counters.deleted++;
        w->has_own = false;
        break;
    case LOOK:
        if (!bytes_equal(t[0].text, BYTES_LIT("0")))
            found(all, "d%u.%u was deleted, and is there again", all->deleted[w->key].worker, all->deleted[w->key].own);
        break;
    case ALTER:
        all->altered = true;
        all->counters.altered++;
        break;
    case LIST: on_keys(w, t, n); break;
    case AUDIT: on_item(w, t, n); break;
    case NOTHING: ASSERT(false);
    }
    think(w);
    if (is_auditor(w) && !all->finished) /* it has much to read */
        caller_rest(&w->caller, all->item == 0 && all->node == 0 ? SETTLE_NS : NS_PER_MS / 10);
}

/* An answer that was lost said that it is under way. */
static bool is_altered(struct bytes text) { return memmem(text.p, text.n, "repartitioned", 13) != NULL; }

bool sim_multis_refused(struct bytes error)
{
    static const char *const begins[] = {"UNAVAILABLE",
                                         "OVERLOADED",
                                         "SESSION_LOST",
                                         "ERR not executed: 2 replicas were asked for",
                                         "ERR not executed: 3 replicas were asked for",
                                         "ERR not executed: a local quorum was asked for"};
    for (size_t i = 0; i < ARRAY_COUNT(begins); i++)
        if (reply_begins(error, begins[i])) return true;
    return false;
}

static void on_error(struct worker *w, struct bytes text)
{
    bool unknown = reply_begins(text, "UNKNOWN") || reply_begins(text, "EXECUTED");
    bool refused = sim_multis_refused(text);
    if (w->step == SET && reply_begins(text, "CONFLICT ") && strcmp(w->all->policy, "siblings") == 0) {
        refused = true;
        w->next = SIBLINGS;
    }
    if (w->all->options.alters && reply_begins(text, "TRYAGAIN")) {
        refused = true;
        w->all->counters.turned_away++;
    }
    if (w->step == ALTER && reply_begins(text, "ERR")) { /* nodes are missing, or it was heard before */
        w->all->altered = is_altered(text);
        refused = true;
    }
    if (w->step == CREATE && !unknown) w->all->made = reply_begins(text, "ERR there is a table");
    else if (!unknown && !refused)
        found(w->all, "a command of the multi table was answered -%.*s", (int)MIN(text.n, 150), (const char *)text.p);
    if (w->step == CREATE) caller_hang_up(&w->caller);
    end_open(w, unknown);
}

/* ---- the connection ---- */

static void on_ready(void *ctx)
{
    struct worker *w = ctx;
    if (w->caller.table_chosen || w->step == CREATE) send_step(w);
    else caller_send(&w->caller, BYTES_LIT("TABLE USE multis\r\n"));
}

static void on_lost(void *ctx)
{
    struct worker *w = ctx;
    end_open(w, w->sent);
}

static void on_reply(void *ctx, const struct caller_reply *reply)
{
    struct worker *w = ctx;
    const struct token *t = reply->tokens;
    bool no_siblings = w->step == AUDIT && w->all->options.alters && reply_begins(t->text, "ERR not executed: '");
    bool siblings = w->step == AUDIT && reply_begins(t->text, "CONFLICT ");
    if (!w->sent && t->type == '-') { /* this node does not know the table yet, or can't say */
        caller_hang_up(&w->caller);
        end_open(w, false);
    } else if (!w->sent) {
        w->caller.table_chosen = true;
        send_step(w);
    } else if (t->type == '-' && !no_siblings && !siblings) {
        on_error(w, t->text);
    } else {
        on_result(w, t, reply->count);
    }
}

static void on_wake(void *ctx)
{
    struct worker *w = ctx;
    struct sim_multis *all = w->all;
    unsigned nodes = *all->options.address_count;
    w->step = next_step(w);
    if (w->step == NOTHING) {
        caller_rest(&w->caller, 100 * NS_PER_MS);
        return;
    }
    w->invoke_ns = now(w);
    w->sent = false;
    choose(w);
    if (!is_auditor(w) && rng_chance(&all->rng, 20)) caller_hang_up(&w->caller);
    unsigned node = is_auditor(w) ? MIN(all->node, nodes - 1) : (unsigned)rng_below(&all->rng, nodes);
    caller_begin(&w->caller, all->options.addresses[node], all->options.timeout_ns);
}

static const struct caller_events events = {on_wake, on_ready, on_reply, on_lost};

struct sim_multis *sim_multis_new(struct world *w, const struct sim_multis_options *options)
{
    struct sim_multis *all = mem_zalloc(sizeof *all);
    all->world = w;
    all->options = *options;
    uint64_t seed = rng_next(world_rng(w));
    rng_init(&all->rng, seed);
    all->policy = (const char *[]){"lww", "merge", "siblings"}[options->alters ? 0 : seed % 3];
    all->leads_first = options->alters && rng_chance(&all->rng, 2);
    all->alters_at = options->alters ? rng_below(&all->rng, 400) : 0;
    for (unsigned i = 0; i <= WORKERS; i++) {
        char host[16];
        struct worker *one = &all->workers[i];
        snprintf(host, sizeof host, "m%u", i + 1);
        *one = (struct worker){.all = all, .number = i};
        one->caller.line = (struct history_line){.out = options->history, .workload = "multi", .process = i};
        caller_start(&one->caller, w, host, &events, one);
    }
    all->ids = sim_multi_ids_new(w, &all->options, &all->counters);
    all->types = sim_multi_types_new(w, &all->options, &all->counters);
    return all;
}

void sim_multis_free(struct sim_multis *all)
{
    if (all == NULL) return;
    mem_free(all->members.at);
    mem_free(all->values.at);
    mem_free(all->first);
    sim_multi_ids_free(all->ids);
    sim_multi_types_free(all->types);
    mem_free(all);
}

void sim_multis_finish(struct sim_multis *all)
{
    all->finishing = true;
    all->quiet_ns = world_now_ns(all->world) + QUIET_NS;
    sim_multi_ids_finish(all->ids, all->quiet_ns);
    sim_multi_types_finish(all->types, all->quiet_ns);
    if (!all->made) found(all, "the multi table could not be made");
}
bool sim_multis_finished(const struct sim_multis *all)
{
    return all->finished && sim_multi_ids_finished(all->ids) && sim_multi_types_finished(all->types);
}
const char *sim_multis_finding(const struct sim_multis *all)
{
    if (all->finding[0] != 0) return all->finding;
    const char *of_ids = sim_multi_ids_finding(all->ids);
    return of_ids != NULL ? of_ids : sim_multi_types_finding(all->types);
}
const struct sim_multis_counters *sim_multis_counters(const struct sim_multis *all) { return &all->counters; }
