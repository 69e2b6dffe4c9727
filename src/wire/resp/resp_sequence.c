/* resp_sequence.c - see resp_sequence.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A front end counts the messages that it sends to each node. A receiver that finds the count higher than it expects has
 * missed the message before. It disconnects the subscribers that it had when that one was sent, before it delivers the next. The last
 * message of a burst has no next, so the sender repeats its count to each node until that confirms it.
 *
 * The time of the earlier message is sent as an age, which needs no common clock. A delay makes it look later, and so disconnects
 * more subscribers, never fewer. It spares those of a node that has only just started or joined.
 *
 * A sender that dies takes its count along. A node that is cut off therefore does not wait for it, and drops its subscribers.
 *
 *   PEERS_NUMBERED    the sender's run u64 | messages before this one u64 | the age of the last of them in ns u64 | a message, or nothing
 *   PEERS_CONFIRMED   the run u64 | messages u64 */
#include "wire/resp/resp_sequence.h"

#include "base/cluster_version.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "wire/resp/resp_peers.h"
#include "wire/resp/resp_pubsub.h"

#define REPEAT_NS  (NS_PER_S / 2)
#define CUT_OFF_NS (3 * NS_PER_S)

/* So many messages of one run of a front end are accounted for. */
struct tally {
    uint64_t run, count;
};

struct destination {
    uint64_t sent, confirmed;
    uint64_t sent_ns, repeated_ns;
};

struct resp_sequence {
    uint64_t run;
    uint64_t cut_off_ns;     /* since when this node is; or 0 */
    struct map destinations; /* struct destination, by node */
    struct map received;     /* struct tally, by node and shard */
};

static struct resp_sequence *sequence_of(struct resp_door *d)
{
    if (d->sequence == NULL) {
        d->sequence = mem_zalloc(sizeof *d->sequence);
        d->sequence->run = env_random_u64(d->env);
    }
    return d->sequence;
}

static struct tally *tally_at(struct map *tallies, uint64_t key)
{
    struct tally *tally = map_get(tallies, key);
    if (tally == NULL) map_set(tallies, key, tally = mem_zalloc(sizeof *tally));
    return tally;
}

static void put_tally(struct buf *out, struct tally tally)
{
    buf_put_u64(out, tally.run);
    buf_put_u64(out, tally.count);
}

static struct tally take_tally(struct reader *in)
{
    uint64_t run = reader_u64(in);
    return (struct tally){run, reader_u64(in)};
}

static void put_head(const struct resp_door *d, const struct destination *to, uint8_t out[SEQUENCE_HEAD_BYTES])
{
    put_u64(out, d->sequence->run);
    put_u64(out + 8, to->sent);
    put_u64(out + 16, env_now_ns(d->env) - to->sent_ns);
}

bool resp_sequence_number(struct resp_door *d, uint64_t node, uint8_t out[SEQUENCE_HEAD_BYTES])
{
    if (gate_cluster_version(d->gate) < FEATURE_NUMBERED_MESSAGES) return false;
    struct destination *to = map_get(&sequence_of(d)->destinations, node);
    if (to == NULL) map_set(&d->sequence->destinations, node, to = mem_zalloc(sizeof *to));
    put_head(d, to, out);
    to->sent++;
    to->sent_ns = env_now_ns(d->env);
    return true;
}

static void report_loss(struct resp_door *d, uint64_t age_ns)
{
    uint8_t sent_ns[8];
    uint64_t now_ns = env_now_ns(d->env);
    put_u64(sent_ns, now_ns - MIN(age_ns, now_ns));
    resp_peers_ask(d, PEERS_MISSED, bytes_of(sent_ns, sizeof sent_ns), NULL, NULL);
}

bool resp_sequence_receive(struct resp_door *d, uint64_t node, uint16_t shard, struct reader *body)
{
    struct tally sent = take_tally(body);
    uint64_t age_ns = reader_u64(body);
    if (body->failed) return false;
    bool has_message = reader_left(body) != 0;
    struct tally *known = tally_at(&sequence_of(d)->received, node << 16 | shard);
    if (known->run != sent.run) *known = (struct tally){sent.run};
    if (sent.count > known->count && !MUTATION("missed_message_keeps_subscriber")) report_loss(d, age_ns);
    known->count = MAX(known->count, sent.count + has_message);
    if (has_message) return true;
    struct buf answer = {0};
    put_tally(&answer, *known);
    resp_peers_tell(d, node, shard, PEERS_CONFIRMED, buf_view(&answer));
    buf_deinit(&answer);
    return false;
}

void resp_sequence_confirm(struct resp_door *d, uint64_t node, struct reader *body)
{
    struct tally told = take_tally(body);
    if (body->failed || d->sequence == NULL || told.run != d->sequence->run) return;
    struct destination *to = map_get(&d->sequence->destinations, node);
    if (to != NULL) to->confirmed = MAX(to->confirmed, told.count);
}

/* While messages keep coming, each does this for the one before. */
static void repeat_counts(struct resp_door *d)
{
    uint64_t now_ns = env_now_ns(d->env);
    struct gate_map map;
    gate_map(d->gate, d->of_default->config.table, &map);
    for (const struct gate_node *n = map.nodes; n < map.nodes + map.node_count; n++) {
        struct destination *to = map_get(&d->sequence->destinations, n->node_id);
        uint8_t head[SEQUENCE_HEAD_BYTES];
        if (to == NULL || to->confirmed >= to->sent || now_ns < MAX(to->sent_ns, to->repeated_ns) + REPEAT_NS) continue;
        to->repeated_ns = now_ns;
        put_head(d, to, head);
        resp_peers_tell(d, n->node_id, 0, PEERS_NUMBERED, bytes_of(head, sizeof head));
    }
}

bool resp_sequence_is_cut_off(struct resp_door *d)
{
    struct gate_map map;
    size_t down = 0;
    if (d->config.mesh == NULL) return false;
    gate_map(d->gate, d->of_default->config.table, &map);
    for (size_t i = 0; i < map.node_count; i++) down += !map.nodes[i].up && !map.nodes[i].self;
    return 2 * down > map.node_count;
}

/* A node that returns tells the others that they are down, which they believe for a moment. */
static void watch_for_cut(struct resp_door *d)
{
    struct resp_sequence *sequence = sequence_of(d);
    uint64_t now_ns = env_now_ns(d->env);
    if (!resp_sequence_is_cut_off(d)) sequence->cut_off_ns = 0;
    else if (sequence->cut_off_ns == 0) sequence->cut_off_ns = now_ns;
    else if (now_ns >= sequence->cut_off_ns + CUT_OFF_NS) resp_pubsub_disconnect(d, UINT64_MAX);
}

void resp_sequence_tick(struct resp_door *d)
{
    if (d->pubsub != NULL) watch_for_cut(d);
    if (d->sequence != NULL && d->sequence->destinations.count != 0) repeat_counts(d);
}

static void free_entries(struct map *map)
{
    uint64_t key;
    void *entry;
    for (size_t at = 0; map_each(map, &at, &key, &entry);) mem_free(entry);
    map_deinit(map);
}

void resp_sequence_free(struct resp_door *d)
{
    if (d->sequence == NULL) return;
    free_entries(&d->sequence->destinations);
    free_entries(&d->sequence->received);
    mem_free(d->sequence);
}
