/* resp_interest.c - see resp_interest.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A publisher asks a node for its filter, and each front end there adds its subscriptions and grants a lease. The publisher
 * counts the lease from before it asked and the grantor from when it answered, so the publisher's ends first.
 *
 * A new subscription is made only once each lease of its front end has been given up or has ended. Meanwhile that front end
 * answers with a filter that lets everything pass. So every filter that a publisher trusts has all confirmed subscriptions:
 *
 * - A revocation also voids the answer that is on its way, as that may be older, and takes another connection.
 * - A new front end can't know what an earlier process has granted, or whether a question has just passed its shard. So it takes
 *   every node to have a lease from its beginning.
 *
 *   PEERS_FILTER   the asker's node u64. Answer of each front end: NOTHING u8, or SOMETHING u8 | struct channel_filter
 *   PEERS_REVOKE   the grantor's node u64 */
#include "wire/resp/resp_interest.h"

#include "base/cluster_version.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "wire/resp/resp_peers.h"
#include "wire/resp/resp_pubsub.h"

#define GRANTED_NS    NS_PER_S
#define TRUSTED_NS    (950 * NS_PER_MS) /* the rest allows for clocks that run at different rates */
#define RENEW_NS      (400 * NS_PER_MS)
#define ANSWER_NS     (350 * NS_PER_MS) /* so a node is known to be silent before its lease ends */
#define PUBLISHING_NS (60 * NS_PER_S)   /* leases are renewed for so long after the last message */

enum { NOTHING, SOMETHING };

/* What this front end knows of another node's subscriptions. */
struct lease {
    struct channel_filter filter;
    uint64_t until_ns; /* 0: there is no filter */
    uint64_t asked_ns;
    bool is_asking, is_answer_void, is_silent;
};

struct waiter {
    void (*done)(void *ctx);
    void *ctx;
};

struct resp_interest {
    struct resp_door *door;
    struct env_timer renewal;
    struct map leases;            /* struct lease, by node */
    uint64_t publishing_until_ns; /* 0: it has not published lately */
    struct map grants;            /* uint64_t: when it ends, by node */
    uint64_t all_granted_until_ns, any_granted_until_ns;
    size_t revocations; /* under way */
    struct buf waiters; /* struct waiter: for those */
};

static bool is_usable(struct resp_door *d) { return gate_cluster_version(d->gate) >= FEATURE_NUMBERED_MESSAGES; }

static void *entry_of(struct map *map, uint64_t node, size_t size)
{
    void *entry = map_get(map, node);
    if (entry == NULL) map_set(map, node, entry = mem_zalloc(size));
    return entry;
}

static void free_entries(struct map *map)
{
    uint64_t node;
    void *entry;
    for (size_t at = 0; map_each(map, &at, &node, &entry);) mem_free(entry);
    map_deinit(map);
    *map = (struct map){0};
}

static void ask_as_this_node(struct resp_door *d, uint64_t node, enum peers_question question, uint64_t wait_ns,
                             void (*done)(void *ctx, struct bytes answers), void *ctx)
{
    uint8_t body[8];
    put_u64(body, gate_self(d->gate));
    resp_peers_ask_node(d, node, question, bytes_of(body, sizeof body), wait_ns, done, ctx);
}

/* ---- filters ---- */

static uint16_t bit_of(struct bytes name, size_t filter_bytes)
{
    return (uint16_t)(hash64(name, 0) % (8 * filter_bytes));
}

static void set_bit(uint8_t *bits, uint16_t bit) { bits[bit / 8] |= (uint8_t)(1u << bit % 8); }

static bool has_bit(const uint8_t *bits, uint16_t bit) { return bits[bit / 8] >> bit % 8 & 1; }

void filter_add_channel(struct channel_filter *filter, struct bytes channel)
{
    set_bit(filter->channels, bit_of(channel, sizeof filter->channels));
}

void filter_add_pattern(struct channel_filter *filter, struct bytes pattern)
{
    size_t literal = 0;
    while (literal < MIN(pattern.n, FILTER_PREFIX_MAX) && strchr("*?[\\", pattern.p[literal]) == NULL) literal++;
    set_bit(filter->prefixes, bit_of(bytes_of(pattern.p, literal), sizeof filter->prefixes));
}

static bool filter_passes(const struct channel_filter *filter, const struct channel_bits *bits)
{
    for (size_t i = 0; i < bits->prefix_count; i++)
        if (has_bit(filter->prefixes, bits->prefixes[i])) return true;
    return has_bit(filter->channels, bits->channel);
}

/* ---- publishing ---- */

struct channel_bits resp_interest_of_channel(struct resp_door *d, struct bytes channel)
{
    struct channel_bits bits = {.channel = bit_of(channel, FILTER_CHANNEL_BYTES)};
    if (d->interest->publishing_until_ns == 0) env_timer_start(&d->interest->renewal, 0);
    d->interest->publishing_until_ns = env_now_ns(d->env) + PUBLISHING_NS;
    for (size_t length = 0; length <= MIN(channel.n, FILTER_PREFIX_MAX); length++)
        bits.prefixes[bits.prefix_count++] = bit_of(bytes_of(channel.p, length), FILTER_PREFIX_BYTES);
    return bits;
}

enum interest resp_interest_of_node(struct resp_door *d, uint64_t node, const struct channel_bits *bits)
{
    const struct lease *lease = map_get(&d->interest->leases, node);
    if (lease == NULL || lease->until_ns == 0 || filter_passes(&lease->filter, bits)) return INTEREST_POSSIBLE;
    if (env_now_ns(d->env) < lease->until_ns) return INTEREST_NONE;
    return lease->is_silent ? INTEREST_UNLIKELY : INTEREST_POSSIBLE;
}

static void take_filter(void *ctx, struct bytes answers)
{
    struct lease *lease = ctx;
    struct channel_filter sum = {0};
    struct reader in = reader_of(answers);
    lease->is_asking = false;
    lease->is_silent = answers.n == 0;
    while (reader_left(&in) != 0 && !in.failed) {
        struct bytes part = reader_bytes(&in, reader_u8(&in) == NOTHING ? 0 : sizeof sum);
        for (size_t i = 0; i < part.n; i++) ((uint8_t *)&sum)[i] |= part.p[i];
    }
    if (lease->is_silent || lease->is_answer_void || in.failed) return;
    lease->filter = sum;
    lease->until_ns = lease->asked_ns + TRUSTED_NS;
}

PEERS_ANSWER(interest_answer_revoke)
{
    struct lease *lease = map_get(&d->interest->leases, reader_u64(body));
    if (lease == NULL) return;
    lease->until_ns = 0;
    lease->is_answer_void = true;
}

static void renew_leases(struct env_timer *timer)
{
    struct resp_door *d = CONTAINER_OF(timer, struct resp_interest, renewal)->door;
    struct gate_map map;
    uint64_t now_ns = env_now_ns(d->env);
    if (now_ns >= d->interest->publishing_until_ns || d->config.mesh == NULL || !is_usable(d)) {
        d->interest->publishing_until_ns = 0;
        return;
    }
    env_timer_start(timer, RENEW_NS);
    gate_map(d->gate, d->of_default->config.table, &map);
    for (const struct gate_node *n = map.nodes; n < map.nodes + map.node_count; n++) {
        if (n->self) continue;
        struct lease *lease = entry_of(&d->interest->leases, n->node_id, sizeof *lease);
        if (lease->is_asking) continue;
        lease->asked_ns = now_ns;
        lease->is_asking = true;
        lease->is_answer_void = false;
        ask_as_this_node(d, n->node_id, PEERS_FILTER, ANSWER_NS, take_filter, lease);
    }
}

/* ---- subscribing ---- */

PEERS_ANSWER(interest_answer_filter)
{
    static const struct channel_filter empty;
    struct resp_interest *interest = d->interest;
    struct channel_filter filter = {0};
    uint64_t node = reader_u64(body);
    if (!body->failed && interest->revocations == 0 && is_usable(d) && resp_pubsub_fill_filter(d, &filter)) {
        uint64_t *until_ns = entry_of(&interest->grants, node, sizeof *until_ns);
        *until_ns = interest->any_granted_until_ns = env_now_ns(d->env) + GRANTED_NS;
    } else {
        memset(&filter, 0xff, sizeof filter);
    }
    bool is_empty = memcmp(&filter, &empty, sizeof filter) == 0;
    buf_put_u8(out, is_empty ? NOTHING : SOMETHING);
    if (!is_empty) buf_put(out, &filter, sizeof filter);
}

static uint64_t granted_until_ns(const struct resp_interest *interest, uint64_t node)
{
    const uint64_t *until_ns = map_get(&interest->grants, node);
    return MAX(interest->all_granted_until_ns, until_ns != NULL ? *until_ns : 0);
}

bool resp_interest_is_leased(struct resp_door *d)
{
    struct gate_map map;
    if (d->interest->revocations != 0) return true;
    if (env_now_ns(d->env) >= d->interest->any_granted_until_ns || d->config.mesh == NULL) return false;
    if (gate_catalog(d->gate) == NULL || !is_usable(d) || MUTATION("subscription_revokes_no_lease")) return false;
    gate_map(d->gate, d->of_default->config.table, &map);
    return map.node_count > 1 || d->interest->grants.count != 0;
}

/* The node has given its lease up, or the lease has ended. */
static void on_revoked(void *ctx, struct bytes answers)
{
    struct resp_interest *interest = ctx;
    if (--interest->revocations != 0) return;
    struct buf waiters = interest->waiters;
    interest->waiters = (struct buf){0};
    interest->all_granted_until_ns = interest->any_granted_until_ns = 0;
    free_entries(&interest->grants);
    const struct waiter *all = (const struct waiter *)waiters.p;
    for (size_t i = 0; i < waiters.n / sizeof *all; i++) all[i].done(all[i].ctx);
    buf_deinit(&waiters);
}

void resp_interest_revoke(struct resp_door *d, void (*done)(void *ctx), void *ctx)
{
    struct resp_interest *interest = d->interest;
    struct gate_map map;
    uint64_t now_ns = env_now_ns(d->env), node;
    void *grant;
    buf_put(&interest->waiters, &(struct waiter){done, ctx}, sizeof(struct waiter));
    if (interest->revocations != 0) return;
    gate_map(d->gate, d->of_default->config.table, &map);
    for (size_t i = 0; now_ns < interest->all_granted_until_ns && i < map.node_count; i++)
        if (!map.nodes[i].self) entry_of(&interest->grants, map.nodes[i].node_id, sizeof(uint64_t));
    for (size_t at = 0; map_each(&interest->grants, &at, &node, &grant);) {
        uint64_t until_ns = granted_until_ns(interest, node);
        if (until_ns <= now_ns) continue;
        interest->revocations++;
        ask_as_this_node(d, node, PEERS_REVOKE, until_ns - now_ns, on_revoked, interest);
    }
    if (interest->revocations != 0) return;
    interest->revocations = 1; /* the last lease has only just ended */
    on_revoked(interest, (struct bytes){0});
}

/* ---- beginning and end ---- */

struct resp_interest *resp_interest_new(struct resp_door *d)
{
    struct resp_interest *interest = mem_zalloc(sizeof *interest);
    interest->door = d;
    env_timer_init(d->loop, &interest->renewal, renew_leases);
    interest->all_granted_until_ns = interest->any_granted_until_ns = env_now_ns(d->env) + GRANTED_NS;
    return interest;
}

void resp_interest_free(struct resp_interest *interest)
{
    ASSERT(interest->revocations == 0);
    env_timer_stop(&interest->renewal);
    free_entries(&interest->leases);
    free_entries(&interest->grants);
    mem_free(interest);
}
