/* hot.c - HeavyKeeper over sampled requests, with counts that fade.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The hottest keys are found with HeavyKeeper, using 2 × 2,048 counters and 32 names each for reads and writes. In the
 * same memory it is much more accurate than Space-Saving, which needs a name per counter (./dev bench hot). */
#include "replica/load/hot.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "base/status.h"
#include "model/op_table.h"
#include "model/txn/txn.h"

#define COMMIT_SAMPLES   4u    /* of the keys that a commit writes, … */
#define COMMIT_ITEMS_MAX 1024u /* … among its first so many items */

void hot_init(struct hot *h, uint64_t seed)
{
    *h = (struct hot){.left = 1, .every = 1};
    rng_init(&h->rng, seed);
    uint64_t chance = UINT32_MAX;
    for (size_t i = 0; i < HOT_WEAR_MAX; i++, chance = chance * 25 / 27) h->wear[i] = (uint32_t)chance; /* 1.08^-i */
}

void hot_deinit(struct hot *h)
{
    load_slots_deinit(&h->slots);
    load_units_deinit(&h->units);
    for (int i = 0; i < 2; i++) mem_free(h->sketches[i]);
    h->sketches[0] = h->sketches[1] = NULL;
}

/* ---- fading ---- */

static void fade(struct hot_sketch *s, unsigned steps)
{
    for (size_t row = 0; row < 2; row++)
        for (size_t i = 0; i < HOT_ROW; i++) s->rows[row][i].count >>= steps;
    for (size_t i = s->key_count; i-- > 0;) {
        s->counts[i] >>= steps;
        if (s->counts[i] != 0) continue;
        size_t last = --s->key_count;
        s->counts[i] = s->counts[last];
        s->hashes[i] = s->hashes[last];
        s->keys[i] = s->keys[last];
    }
}

static void pass(struct hot *h, uint64_t now_ns)
{
    unsigned steps = load_time_pass(&h->time, now_ns);
    for (int i = 0; steps != 0 && i < 2; i++)
        if (h->sketches[i] != NULL) fade(h->sketches[i], MIN(steps, 31));
}

/* ---- counting ---- */

/* Counts in both rows; returns what the key has now by the better one, 0 if it has no counter. */
static uint32_t count_in_rows(struct hot *h, struct hot_sketch *s, uint64_t hash, uint32_t weight)
{
    uint32_t print = (uint32_t)(hash >> 32), best = 0;
    for (size_t row = 0; row < 2; row++) {
        size_t at = (hash >> 11 * row) % HOT_ROW;
        uint32_t count = s->rows[row][at].count;
        if (count != 0 && s->rows[row][at].print != print) {
            uint32_t samples = count / weight;
            if (samples >= HOT_WEAR_MAX || (uint32_t)rng_next(&h->rng) >= h->wear[samples]) continue;
            if (count > weight) {
                s->rows[row][at].count = count - weight;
                continue;
            }
            count = 0;
        }
        count = count > UINT32_MAX - weight ? UINT32_MAX : count + weight;
        s->rows[row][at].print = print;
        s->rows[row][at].count = count;
        best = MAX(best, count);
    }
    return best;
}

/* Among the best, or in place of the least of them. */
static void keep_name(struct hot_sketch *s, uint64_t hash, uint32_t count, uint32_t table, const struct point *at,
                      struct bytes key)
{
    size_t least = 0;
    for (size_t i = 0; i < s->key_count; i++) {
        if (s->hashes[i] == hash) {
            s->counts[i] = MAX(s->counts[i], count);
            return;
        }
        if (s->counts[i] < s->counts[least]) least = i;
    }
    if (s->key_count < HOT_KEYS) least = s->key_count++;
    else if (count <= s->counts[least]) return;
    s->counts[least] = count;
    s->hashes[least] = hash;
    struct hot_key *k = &s->keys[least];
    k->hash = hash;
    k->table = table;
    k->at = *at;
    k->key_n = (uint32_t)key.n;
    if (key.n != 0) memcpy(k->key, key.p, MIN(key.n, HOT_KEY_KEPT));
}

struct sample {
    struct hot *hot;
    uint64_t now_ns;
    uint32_t table, requests; /* requests: that it stands for */
    struct partitioner by;    /* the table's */
    unsigned keys;
};

/* `cost` is that of one request, in reads. */
static void add_load(const struct sample *p, const struct point *at, uint32_t cost)
{
    struct hot *h = p->hot;
    uint32_t reads = p->requests * cost;
    if (at->slot == SLOT_ORDERED) load_units_add(&h->units, p->now_ns, p->table, at, reads, rng_next(&h->rng));
    else load_slots_add(&h->slots, p->now_ns, p->table, at->slot, reads);
}

static bool sample_key(void *ctx, struct bytes key, bool read)
{
    struct sample *p = ctx;
    struct hot *h = p->hot;
    struct hot_sketch **s = &h->sketches[!read];
    struct point at;
    place_of(p->by, key, &at);
    uint64_t hash = hash64(key, p->table);
    if (*s == NULL) *s = mem_zalloc(sizeof **s);
    uint32_t count = count_in_rows(h, *s, hash, p->requests * LOAD_SLOT_UNIT);
    if (count != 0) keep_name(*s, hash, count, p->table, &at, key);
    add_load(p, &at, read ? 1 : LOAD_WRITE_COST);
    return ++p->keys < HOT_KEYS_OF_OP;
}

/* A commit's load lies at a few of the keys that it writes, chosen at random: the first would always be a row, and never its index
 * entry. */
static void sample_commit(const struct sample *p, struct reader items, uint32_t cost)
{
    struct bytes chosen[COMMIT_SAMPLES], first = {0}, last = {0};
    struct txn_item item;
    struct point at;
    uint32_t writes = 0;
    for (size_t i = 0; i < COMMIT_ITEMS_MAX && txn_item_get(&items, &item); i++) {
        if (!txn_item_writes(item.kind)) continue;
        if (writes == 0 || bytes_compare(item.key, first) < 0) first = item.key;
        if (bytes_compare(item.key, last) > 0) last = item.key;
        uint64_t place = writes < COMMIT_SAMPLES ? writes : rng_below(&p->hot->rng, writes + 1);
        if (place < COMMIT_SAMPLES) chosen[place] = item.key;
        writes++;
    }
    uint32_t count = MIN(writes, COMMIT_SAMPLES);
    for (uint32_t i = 0; i < count; i++) {
        place_of(p->by, chosen[i], &at);
        add_load(p, &at, (cost + count / 2) / count);
    }
    if (writes == 0 || p->by.kind != ORDERED) return;
    struct load_commit commit = {p->now_ns, p->table};
    place_of(p->by, first, &commit.first);
    place_of(p->by, last, &commit.last);
    load_units_add_commit(&p->hot->units, &commit, hash_u64(p->now_ns));
}

/* Scans and commits name no keys to op_keys. A scan's load lies where it begins. */
static void sample_transaction(const struct sample *p, const struct op *op)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    bool commits = op_has(op->opcode, OP_HAS_ITEMS), makes_record;
    if ((!commits && op->opcode != TXN_OP_SCAN) || !txn_header_get(&body, &header)) return;
    if (commits)
        sample_commit(p, reader_of(txn_items_of(op->opcode, body, &makes_record)),
                      LOAD_WRITE_COST + (uint32_t)load_of_bytes(op->body.n));
    else if (header.at.slot == SLOT_ORDERED) add_load(p, &header.at, 1);
}

/* So many samples are taken that they are near HOT_SAMPLES in a period under load, and all requests if they are few. */
static void choose_next(struct hot *h, uint64_t now_ns)
{
    h->samples++;
    if (now_ns - h->period_ns >= HOT_PERIOD_NS) {
        if (h->samples < HOT_SAMPLES / 2 && h->every > 1) h->every /= 2;
        h->samples = 0;
        h->period_ns = now_ns;
    } else if (h->samples >= HOT_SAMPLES) {
        if (h->every < HOT_EVERY_MAX) h->every *= 2;
        h->samples = 0;
        h->period_ns = now_ns;
    }
    /* Not every n-th: clients that do n things in turn would show one of them. */
    h->left = h->every == 1 ? 1 : 1 + (uint32_t)rng_below(&h->rng, 2 * h->every - 1);
}

void hot_add_sample(struct hot *h, uint64_t now_ns, uint32_t table, struct partitioner by, const struct op *op,
                    uint32_t requests)
{
    struct sample p = {.hot = h, .now_ns = now_ns, .table = table, .by = op_partitioner(op, by), .requests = requests};
    pass(h, now_ns);
    op_keys(op, sample_key, &p);
    if (!MUTATION("transactions_not_sampled")) sample_transaction(&p, op);
}

void hot_sample(struct hot *h, uint64_t now_ns, uint32_t table, struct partitioner by, const struct op *op)
{
    hot_add_sample(h, now_ns, table, by, op, h->every);
    choose_next(h, now_ns);
}

/* ---- telling ---- */

size_t hot_keys(struct hot *h, uint64_t now_ns, bool writes, struct hot_rate out[HOT_KEYS])
{
    const struct hot_sketch *s = h->sketches[writes];
    size_t n = 0;
    pass(h, now_ns);
    /* After a busy time one in many is looked at; if hardly anything came since, the next is. */
    if (now_ns - h->period_ns > NS_PER_S) h->every = h->left = 1;
    for (size_t i = 0; s != NULL && i < s->key_count; i++) {
        uint64_t per_s = load_time_rate(&h->time, now_ns, s->counts[i]) / LOAD_SLOT_UNIT;
        size_t at = n++;
        for (; at > 0 && out[at - 1].per_s < per_s; at--) out[at] = out[at - 1];
        out[at] = (struct hot_rate){s->keys[i], per_s};
    }
    return n;
}
