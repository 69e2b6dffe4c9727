/* swim_test.c - detectors among themselves: by scripts (testdata/swim), and at random.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   cluster nodes=N [seed=S] [seen-by=A]  detectors 1 … N; what A finds is printed from now on (default: all)
 *   run ms=T                              prints what is found meanwhile
 *   crash node=A / start node=A           without a word; start is a new process
 *   cut from=A to=B / heal                one way
 *   pause node=A ms=T                     its process stands still
 *   delay node=A ms=T                     each message to it and from it takes so much longer
 *   clock node=A ms=T                     its wall clock is so far ahead
 *   disk node=A stalls=0|1
 *   doubt node=A by=B
 *   show by=A                             how all are, as A sees it */
#include <dirent.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "base/script.h"
#include "base/status.h"
#include "cluster/watch/swim.h"

enum { NODES_MAX = 12, FLYING_MAX = 512, WALL_MS = 1000000 };

struct message {
    uint64_t at, from, to;
    size_t n;
    uint8_t bytes[SWIM_MESSAGE_MAX];
};

struct node {
    struct net *net;
    struct swim *swim; /* NULL: crashed */
    uint64_t id, boot, paused_until, delay_ms, clock_ms;
    bool cut[NODES_MAX + 1]; /* it does not reach these */
};

struct net {
    struct node nodes[NODES_MAX + 1];
    unsigned count;
    uint64_t now, start, seen_by;
    struct message flying[FLYING_MAX]; /* as they will arrive */
    size_t flying_count;
    struct rng rng;
    struct buf *log; /* NULL: not wanted */
    uint64_t pausing;
    unsigned wronged; /* others than that one, called suspect */
};

static void on_send(void *ctx, uint64_t to, struct bytes message)
{
    struct node *n = ctx;
    struct net *net = n->net;
    assert_true(message.n <= SWIM_MESSAGE_MAX && to != n->id);
    if (n->cut[to] || net->flying_count == FLYING_MAX) return;
    uint64_t took = NS_PER_MS + rng_below(&net->rng, NS_PER_MS) + (n->delay_ms + net->nodes[to].delay_ms) * NS_PER_MS;
    struct message m = {.at = net->now + took, .from = n->id, .to = to, .n = message.n};
    memcpy(m.bytes, message.p, message.n);
    size_t at = net->flying_count++;
    for (; at > 0 && net->flying[at - 1].at > m.at; at--) net->flying[at] = net->flying[at - 1];
    net->flying[at] = m;
}

static void on_changed(void *ctx, uint64_t id, const struct swim_health *h)
{
    struct node *n = ctx;
    struct net *net = n->net;
    char why[160];
    net->wronged += h->state == SWIM_SUSPECT && id != net->pausing;
    if (net->log == NULL || (net->seen_by != 0 && net->seen_by != n->id)) return;
    swim_reason(h, why, sizeof why);
    buf_printf(net->log, "%5llu ms  node %llu: %llu is %s%s%s\n",
               (unsigned long long)((net->now - net->start) / NS_PER_MS), (unsigned long long)n->id,
               (unsigned long long)id, swim_state_name(h->state), why[0] != 0 ? ": " : "", why);
}

static void node_start(struct net *net, uint64_t id)
{
    struct node *n = &net->nodes[id];
    uint64_t ids[NODES_MAX];
    struct swim_options options = {.self = id,
                                   .incarnation = ++n->boot << 32 | 1,
                                   .period_ns = 500 * NS_PER_MS,
                                   .seed = rng_next(&net->rng),
                                   .send = on_send,
                                   .changed = on_changed,
                                   .ctx = n};
    n->net = net;
    n->id = id;
    n->paused_until = 0;
    n->swim = swim_new(&options, net->now);
    for (unsigned i = 0; i < net->count; i++) ids[i] = i + 1;
    swim_members(n->swim, net->now, ids, net->count);
}

static void node_crash(struct node *n)
{
    swim_free(n->swim);
    n->swim = NULL;
}

static struct net *net_new(unsigned nodes, uint64_t seed)
{
    struct net *net = mem_zalloc(sizeof *net);
    assert_true(nodes <= NODES_MAX);
    rng_init(&net->rng, seed);
    net->count = nodes;
    net->now = NS_PER_S;
    for (unsigned i = 1; i <= nodes; i++) node_start(net, i);
    return net;
}

static void net_free(struct net *net)
{
    if (net == NULL) return;
    for (unsigned i = 1; i <= net->count; i++) node_crash(&net->nodes[i]);
    mem_free(net);
}

static uint64_t wall_ms(const struct node *n) { return WALL_MS + n->net->now / NS_PER_MS + n->clock_ms; }

/* The next thing that happens, unless it is later than `until`: a timer before a message, as after a pause. */
static bool net_step(struct net *net, uint64_t until)
{
    struct node *due = NULL;
    uint64_t at = until + 1;
    for (unsigned i = 1; i <= net->count; i++) {
        struct node *n = &net->nodes[i];
        uint64_t next = n->swim != NULL ? MAX(swim_next_ns(n->swim), n->paused_until) : UINT64_MAX;
        if (next >= at) continue;
        at = next;
        due = n;
    }
    if (net->flying_count != 0 && net->flying[0].at < at) {
        struct message m = net->flying[0];
        struct node *to = &net->nodes[m.to];
        net->flying_count--;
        memmove(net->flying, net->flying + 1, net->flying_count * sizeof m);
        if (to->swim != NULL && to->paused_until > m.at) { /* it waits in the kernel */
            m.at = to->paused_until;
            size_t k = net->flying_count++;
            for (; k > 0 && net->flying[k - 1].at > m.at; k--) net->flying[k] = net->flying[k - 1];
            net->flying[k] = m;
            return true;
        }
        net->now = MAX(net->now, m.at);
        if (to->swim == NULL) return true;
        assert_true(swim_step(to->swim, net->now, wall_ms(to), m.from, bytes_of(m.bytes, m.n)));
        swim_check(to->swim);
        return true;
    }
    if (due == NULL) return false;
    net->now = MAX(net->now, at);
    swim_tick(due->swim, net->now, wall_ms(due));
    swim_check(due->swim);
    return true;
}

static void net_run(struct net *net, uint64_t ms)
{
    uint64_t until = net->now + ms * NS_PER_MS;
    net->start = net->now;
    while (net_step(net, until)) {
    }
    net->now = until;
}

static struct swim_health health(struct net *net, uint64_t by, uint64_t of)
{
    struct swim_health h;
    assert_true(swim_health(net->nodes[by].swim, net->now, of, &h));
    return h;
}

/* ---- scripts ---- */

static void show(struct script *s, struct net *net, uint64_t by)
{
    for (unsigned i = 1; i <= net->count; i++) {
        struct swim_health h = health(net, by, i);
        char why[160];
        swim_reason(&h, why, sizeof why);
        script_print(s, "%u %s%s%s\n", i, swim_state_name(h.state), why[0] != 0 ? ": " : "", why);
    }
}

static void on_command(struct script *s, void *ctx)
{
    struct net **at = ctx, *net = *at;
    struct buf log = {0};
    if (script_is(s, "cluster")) {
        net_free(net);
        *at = net = net_new((unsigned)script_u64(s, "nodes", 3), script_u64(s, "seed", 1));
        net->seen_by = script_u64(s, "seen-by", 0);
        return;
    }
    struct node *n = &net->nodes[script_u64(s, "node", 0)];
    if (script_is(s, "run")) {
        net->log = &log;
        net_run(net, script_u64(s, "ms", 1000));
        net->log = NULL;
        script_print(s, "%.*s", (int)log.n, (const char *)log.p);
        buf_deinit(&log);
    }
    if (script_is(s, "crash")) node_crash(n);
    if (script_is(s, "start")) node_start(net, n->id);
    if (script_is(s, "cut")) net->nodes[script_u64(s, "from", 0)].cut[script_u64(s, "to", 0)] = true;
    if (script_is(s, "heal"))
        for (unsigned i = 1; i <= net->count; i++) memset(net->nodes[i].cut, 0, sizeof net->nodes[i].cut);
    if (script_is(s, "pause")) n->paused_until = net->now + script_u64(s, "ms", 0) * NS_PER_MS;
    if (script_is(s, "delay")) n->delay_ms = script_u64(s, "ms", 0);
    if (script_is(s, "clock")) n->clock_ms = script_u64(s, "ms", 0);
    if (script_is(s, "disk")) swim_disk_stalls(n->swim, net->now, script_u64(s, "stalls", 1) != 0);
    if (script_is(s, "doubt")) {
        struct node *by = &net->nodes[script_u64(s, "by", 0)];
        swim_doubt(by->swim, net->now, wall_ms(by), n->id);
    }
    if (script_is(s, "show")) show(s, net, script_u64(s, "by", 1));
}

static unsigned scripts_failed(void)
{
    struct dirent **names;
    unsigned failed = 0;
    int n = scandir("testdata/swim", &names, NULL, alphasort);
    assert_true(n > 2);
    for (int i = 0; i < n; i++) {
        char path[600];
        struct net *net = NULL;
        struct buf diff = {0};
        size_t len = strlen(names[i]->d_name);
        snprintf(path, sizeof path, "testdata/swim/%s", names[i]->d_name);
        if (len > 4 && strcmp(names[i]->d_name + len - 4, ".txt") == 0 && !script_run(path, on_command, &net, &diff)) {
            failed++;
            fprintf(stderr, "%.*s", (int)diff.n, (const char *)diff.p);
        }
        buf_deinit(&diff);
        net_free(net);
        free(names[i]);
    }
    free(names);
    return failed;
}

static void test_scripts(void **state) { assert_int_equal(scripts_failed(), 0); }

/* ---- what has to hold ---- */

/* Faults come and go at random; the last of them gone, all are well again by everybody's word. */
static bool all_recover(uint64_t seed)
{
    struct net *net = net_new(2 + (unsigned)(seed % 6), seed);
    bool ok = true;
    for (int i = 0; i < 40; i++) {
        struct node *n = &net->nodes[rng_between(&net->rng, 1, net->count)];
        uint64_t other = rng_between(&net->rng, 1, net->count);
        switch (rng_below(&net->rng, 8)) {
        case 0: node_crash(n); break;
        case 1: n->paused_until = net->now + rng_below(&net->rng, 20) * NS_PER_S; break;
        case 2: n->cut[other] = true; break;
        case 3: memset(n->cut, 0, sizeof n->cut); break;
        case 4: n->delay_ms = rng_below(&net->rng, 600); break;
        case 5: n->clock_ms = rng_below(&net->rng, 5000); break;
        case 6:
            if (n->swim != NULL) swim_disk_stalls(n->swim, net->now, rng_chance(&net->rng, 2));
            break;
        default:
            if (n->swim == NULL) node_start(net, n->id);
        }
        net_run(net, rng_below(&net->rng, 5000));
    }
    for (unsigned i = 1; i <= net->count; i++) {
        struct node *n = &net->nodes[i];
        memset(n->cut, 0, sizeof n->cut);
        n->delay_ms = n->clock_ms = 0;
        if (n->swim == NULL) node_start(net, i);
        else swim_disk_stalls(n->swim, net->now, false);
    }
    net_run(net, 90000);
    for (unsigned a = 1; a <= net->count; a++)
        for (unsigned b = 1; b <= net->count; b++) {
            struct swim_health h = health(net, a, b);
            ok = ok && h.state == SWIM_UP && h.troubles == 0;
        }
    net_free(net);
    return ok;
}

static void test_all_recover(void **state)
{
    for (uint64_t seed = 1; seed <= 100; seed++)
        if (!all_recover(seed)) fail_msg("seed %llu", (unsigned long long)seed);
}

/* One after the other stands still for a while. Who did does not hold its own silence against the others. */
static unsigned wronged_by_pauses(void)
{
    struct net *net = net_new(5, 7);
    for (unsigned i = 1; i <= 5; i++) net->nodes[i].delay_ms = 25; /* so that pings are under way */
    net_run(net, 30000);
    for (unsigned i = 0; i < 50; i++) {
        net->pausing = 1 + i % 5;
        net->nodes[net->pausing].paused_until = net->now + 1200 * NS_PER_MS;
        net_run(net, 4000);
    }
    unsigned n = net->wronged;
    net_free(net);
    return n;
}

static void test_pauses(void **state) { assert_int_equal(wronged_by_pauses(), 0); }

/* Who was called down while its own messages still travelled stays so until it speaks anew. */
static bool old_news_wins(void)
{
    struct net *net = net_new(4, 3);
    net_run(net, 5000);
    struct node *n = &net->nodes[4];
    node_crash(n);
    net_run(net, 10000);
    bool down = health(net, 1, 4).state == SWIM_DOWN;
    node_start(net, 4);
    net_run(net, 5000);
    bool wrong = !down || health(net, 1, 4).state != SWIM_UP || health(net, 4, 4).state != SWIM_UP;
    net_free(net);
    return wrong;
}

static void test_comes_back(void **state) { assert_false(old_news_wins()); }

static void test_planted_bugs(void **state)
{
#ifdef CAIRN_MUTATIONS
    mutation_set("swim_no_refutation");
    bool caught = false;
    for (uint64_t seed = 1; seed <= 100 && !caught; seed++) caught = !all_recover(seed);
    assert_true(caught);
    mutation_set("swim_incarnation_ignored");
    assert_true(old_news_wins());
    mutation_set("swim_pause_held_against_others");
    assert_int_not_equal(wronged_by_pauses(), 0);
    mutation_set(NULL);
#else
    skip();
#endif
}

/* ---- members ---- */

static void test_members_change(void **state)
{
    struct net *net = net_new(5, 1);
    struct swim_health h;
    uint64_t ids[] = {1, 2, 3, 4};
    net_run(net, 5000);
    for (unsigned i = 1; i <= 4; i++) swim_members(net->nodes[i].swim, net->now, ids, ARRAY_COUNT(ids));
    node_crash(&net->nodes[5]);
    net_run(net, 20000);
    assert_false(swim_health(net->nodes[1].swim, net->now, 5, &h)); /* nobody asks after it any more */
    assert_int_equal(health(net, 1, 4).state, SWIM_UP);
    swim_members(net->nodes[1].swim, net->now, ids, 1);
    assert_true(swim_next_ns(net->nodes[1].swim) != SWIM_NEVER); /* until the next tick */
    net_run(net, 1000);
    assert_true(swim_next_ns(net->nodes[1].swim) == SWIM_NEVER);
    net_free(net);
}

static void test_malformed(void **state)
{
    struct net *net = net_new(2, 1);
    uint8_t bytes[SWIM_MESSAGE_MAX] = {1, 1};
    for (size_t n = 0; n <= sizeof bytes; n++)
        assert_false(swim_step(net->nodes[1].swim, net->now, 0, 2, bytes_of(bytes, n)));
    net_free(net);
}

/* Node 2 says that node 1 is suspect in an incarnation that leaves no room to object, and to report a trouble after that. */
static void test_incarnation_does_not_wrap(void **state)
{
    struct net *net = net_new(2, 1);
    struct swim *s = net->nodes[1].swim;
    uint8_t ping[27 + 2 * SWIM_RECORD_BYTES] = {[0] = 1, [1] = 1, [26] = 2, [27] = 2};
    uint8_t *record = ping + 27 + SWIM_RECORD_BYTES;
    put_u64(record, 1);
    put_u64(record + 8, UINT64_MAX - 1);
    record[16] = 1;
    assert_false(swim_step(s, net->now, 0, 2, bytes_of(ping, sizeof ping)));
    put_u64(record + 8, INT64_MAX);
    assert_true(swim_step(s, net->now, 0, 2, bytes_of(ping, sizeof ping)));
    swim_disk_stalls(s, net->now, true);
    swim_check(s);
    net_free(net);
}

/* ---- news ---- */

enum { MANY = 200 };

struct ear {
    uint64_t about;
    bool told; /* was that node in the latest message? */
};

static void on_send_one(void *ctx, uint64_t to, struct bytes message)
{
    struct ear *e = ctx;
    e->told = false;
    for (size_t at = SWIM_MESSAGE_MAX - SWIM_RECORDS_MAX * SWIM_RECORD_BYTES; at < message.n; at += SWIM_RECORD_BYTES)
        e->told = e->told || get_u64(message.p + at) == e->about;
}

static void on_changed_one(void *ctx, uint64_t id, const struct swim_health *h) {}

/* Node 2 pings, and says that of a node; it is answered at once. */
static void say(struct swim *s, uint64_t node_id, uint8_t verdict, uint8_t troubles)
{
    struct buf b = {0};
    uint8_t head[27] = {[0] = 1, [1] = 1, [26] = 2};
    buf_put(&b, head, sizeof head);
    for (unsigned i = 0; i < 2; i++) {
        buf_put_u64(&b, i == 0 ? 2 : node_id);
        buf_put_u64(&b, 1); /* incarnation */
        buf_put_u8(&b, i == 0 ? 0 : verdict);
        buf_put_u8(&b, i == 0 ? 0 : troubles);
        buf_put_u64(&b, 2);
    }
    assert_true(swim_step(s, NS_PER_S, WALL_MS, 2, buf_view(&b)));
    buf_deinit(&b);
}

/* However much there is to tell, what is new is told at once. */
static void test_newest_first(void **state)
{
    struct ear ear = {.about = MANY};
    uint64_t ids[MANY];
    struct swim_options options = {.self = 1,
                                   .incarnation = 1,
                                   .period_ns = 500 * NS_PER_MS,
                                   .seed = 1,
                                   .send = on_send_one,
                                   .changed = on_changed_one,
                                   .ctx = &ear};
    struct swim *s = swim_new(&options, NS_PER_S);
    for (unsigned i = 0; i < MANY; i++) ids[i] = i + 1;
    swim_members(s, NS_PER_S, ids, MANY);
    for (uint64_t id = 3; id < MANY; id++) say(s, id, 0, SWIM_CLOCK);
    say(s, MANY, 1, 0);
    for (unsigned i = 0; i < 5; i++) {
        assert_true(ear.told);
        say(s, 2, 0, 0);
    }
    swim_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_scripts),
        cmocka_unit_test(test_all_recover),
        cmocka_unit_test(test_pauses),
        cmocka_unit_test(test_comes_back),
        cmocka_unit_test(test_planted_bugs),
        cmocka_unit_test(test_members_change),
        cmocka_unit_test(test_malformed),
        cmocka_unit_test(test_newest_first),
        cmocka_unit_test(test_incarnation_does_not_wrap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
