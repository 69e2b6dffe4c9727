/* hot_bench.c - what it costs to know the hot keys, and how well they are known: HeavyKeeper beside Space-Saving.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Usage: hot_bench
 * First the nanoseconds that counting adds to a request (replica/load.h, replica/hot.h), at some rates of requests. Then both
 * sketches get the same samples, of a million keys by Zipf's law, and have the same memory, names included; what they say is
 * compared with exact counts: how many of the 20 hottest keys they name, and the mean error of these keys' counts. */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/mem.h"
#include "base/status.h"
#include "model/kv/kv_build.h"
#include "replica/load/hot.h"

enum { KEYS = 1000000, TOP = 20, SAMPLES = 150000, SAMPLE_NS = 520000 }; /* just below what is looked at at most */

static uint64_t clock_now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

/* ---- cost ---- */

static void measure_cost(uint64_t per_s)
{
    enum { REQUESTS = 20000000, NAMES = 4096 };
    static char names[NAMES][24];
    struct hot h;
    struct load l = {0};
    struct rng rng;
    uint64_t now = NS_PER_S, step = NS_PER_S / per_s, spent[2], samples = 0;
    hot_init(&h, 1);
    rng_init(&rng, 1);
    for (int i = 0; i < NAMES; i++) snprintf(names[i], sizeof names[i], "key:%012u", (unsigned)rng_below(&rng, KEYS));
    for (int counting = 0; counting < 2; counting++) {
        uint64_t began = clock_now();
        for (unsigned i = 0; i < REQUESTS; i++, now += step) {
            struct op op = {
                .semantics = 1, .opcode = KV_GET, .flags = OP_READ, .body = {(uint8_t *)names[i % NAMES], 16}};
            __asm__ volatile("" : : "r"(&op) : "memory"); /* the request is made in both cases */
            if (!counting) continue;
            load_pass(&l, now);
            l.counts.reads++;
            if (!hot_due(&h)) continue;
            hot_sample(&h, now, 1, (struct partitioner){0}, &op);
            samples++;
        }
        spent[counting] = clock_now() - began;
    }
    printf("%9" PRIu64 " requests/s: %5.1f ns a request, one in %.0f looked at\n", per_s,
           (double)(spent[1] - MIN(spent[0], spent[1])) / REQUESTS, (double)REQUESTS / (double)samples);
    hot_deinit(&h);
}

/* ---- Space-Saving ---- */

struct saving {
    struct {
        struct hot_key key;
        uint64_t count;
    } at[sizeof(struct hot_sketch) / (sizeof(struct hot_key) + 8)];
    size_t n;
};

/* The least is replaced, and its count inherited. Slow: only how well it does matters here. */
static void saving_add(struct saving *s, uint32_t key)
{
    size_t least = 0;
    for (size_t i = 0; i < s->n; i++) {
        if (s->at[i].key.hash == key) {
            s->at[i].count += LOAD_SLOT_UNIT;
            return;
        }
        if (s->at[i].count < s->at[least].count) least = i;
    }
    if (s->n < ARRAY_COUNT(s->at)) s->at[least = s->n++].count = 0;
    s->at[least].key.hash = key;
    s->at[least].count += LOAD_SLOT_UNIT;
}

/* ---- how well ---- */

static double chance[KEYS], truth[KEYS];
static uint32_t order[KEYS];

static uint32_t draw(struct rng *rng)
{
    double u = (double)(rng_next(rng) >> 11) / 9007199254740992.0 * chance[KEYS - 1];
    uint32_t lo = 0, hi = KEYS - 1;
    while (lo < hi) {
        uint32_t mid = (lo + hi) / 2;
        if (chance[mid] < u) lo = mid + 1;
        else hi = mid;
    }
    return lo;
}

static int by_truth(const void *a, const void *b)
{
    double x = truth[*(const uint32_t *)a], y = truth[*(const uint32_t *)b];
    return (x < y) - (x > y);
}

struct said {
    uint32_t key;
    double count;
};
static int by_count(const void *a, const void *b)
{
    double x = ((const struct said *)a)->count, y = ((const struct said *)b)->count;
    return (x < y) - (x > y);
}

static void judge(const char *name, struct said *said, size_t n)
{
    int named = 0;
    double error = 0;
    qsort(said, n, sizeof *said, by_count);
    for (int t = 0; t < TOP; t++) {
        double count = 0;
        for (size_t i = 0; i < n; i++) {
            if (said[i].key != order[t]) continue;
            count = said[i].count;
            named += i < TOP;
        }
        error += fabs(count - truth[order[t]]) / truth[order[t]] / TOP;
    }
    printf("   %s %2d of %d named, counts wrong by %5.1f %%", name, named, TOP, error * 100);
}

static void compare(double exponent)
{
    struct hot h;
    struct saving *saving = mem_zalloc(sizeof *saving);
    struct rng rng;
    struct said said[1024];
    struct load_time time = {0};
    uint64_t now = NS_PER_S;
    double sum = 0;
    char key[16];
    hot_init(&h, 1);
    rng_init(&rng, 1);
    memset(truth, 0, sizeof truth);
    for (uint32_t i = 0; i < KEYS; i++) chance[i] = sum += pow(i + 1, -exponent), order[i] = i;
    for (unsigned i = 0; i < SAMPLES; i++, now += SAMPLE_NS) {
        uint32_t k = draw(&rng);
        int n = snprintf(key, sizeof key, "%u", k);
        struct op op = {.semantics = 1, .opcode = KV_GET, .flags = OP_READ, .body = {(uint8_t *)key, (size_t)n}};
        if (load_time_pass(&time, now) != 0) {
            for (uint32_t x = 0; x < KEYS; x++) truth[x] /= 2;
            for (size_t x = 0; x < saving->n; x++) saving->at[x].count /= 2;
        }
        hot_sample(&h, now, 1, (struct partitioner){0}, &op);
        saving_add(saving, k);
        truth[k]++;
    }
    ASSERT(h.every == 1);
    qsort(order, KEYS, sizeof *order, by_truth);
    printf("exponent %.2f:", exponent);
    for (size_t i = 0; i < h.sketches[0]->key_count; i++) {
        const struct hot_key *named = &h.sketches[0]->keys[i];
        uint64_t k = 0;
        bytes_to_u64(bytes_of(named->key, named->key_n), &k);
        said[i] = (struct said){(uint32_t)k, (double)h.sketches[0]->counts[i] / LOAD_SLOT_UNIT};
    }
    judge("HeavyKeeper", said, h.sketches[0]->key_count);
    for (size_t i = 0; i < saving->n; i++)
        said[i] = (struct said){(uint32_t)saving->at[i].key.hash, (double)saving->at[i].count / LOAD_SLOT_UNIT};
    judge("Space-Saving", said, saving->n);
    printf("\n");
    hot_deinit(&h);
    mem_free(saving);
}

int main(void)
{
    static const uint64_t rates[] = {10000, 100000, 500000, 2000000};
    static const double exponents[] = {0.7, 0.8, 0.9, 0.99, 1.2};
    for (size_t i = 0; i < ARRAY_COUNT(rates); i++) measure_cost(rates[i]);
    printf("%zu bytes each, %u counters with names for Space-Saving\n", sizeof(struct hot_sketch),
           (unsigned)ARRAY_COUNT(((struct saving *)0)->at));
    for (size_t i = 0; i < ARRAY_COUNT(exponents); i++) compare(exponents[i]);
    return 0;
}
