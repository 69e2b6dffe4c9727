/* resp_pubsub.c - SUBSCRIBE, PUBLISH, PUBSUB and their kin, and MONITOR's feed.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_pubsub.h"

#include "base/diag.h"
#include "base/hash.h"
#include "base/mem.h"
#include "model/view/row_tree.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/cmd/cmd_sentinel.h"
#include "wire/resp/resp_branch.h"
#include "wire/resp/resp_interest.h"
#include "wire/resp/resp_peers.h"
#include "wire/resp/resp_sequence.h"

#define SUBSCRIPTION_BYTES 256u  /* about what one takes beside its name */
#define FILTER_TOPICS_MAX  2048u /* more would fill a filter, and take long to add */

/* A channel or pattern that has subscribers on this shard. */
struct topic {
    struct link link;        /* in topics.all */
    struct topic *same_hash; /* the next one in its chain */
    struct list subscriptions;
    size_t subscribers;
    uint64_t id;
    struct bytes name; /* lies behind the struct */
};

struct topics {
    struct map by_hash;
    struct list all;
    size_t count;
};

struct resp_pubsub {
    struct topics kinds[TOPIC_KINDS];
    uint64_t last_id, hash_seed;
};

struct subscription {
    struct link of_topic, of_conn;
    struct topic *topic;
    struct resp_conn *conn;
    uint64_t since_ns;
};

struct resp_subscriber {
    struct map by_topic; /* its subscriptions, by topic id */
    struct list subscriptions[TOPIC_KINDS];
    size_t counts[TOPIC_KINDS];
};

static struct topics *topics_of(struct resp_door *d, enum topic_kind kind)
{
    if (d->pubsub == NULL) {
        d->pubsub = mem_zalloc(sizeof *d->pubsub);
        d->pubsub->hash_seed = env_random_u64(d->env);
        for (int i = 0; i < TOPIC_KINDS; i++) list_init(&d->pubsub->kinds[i].all);
    }
    return &d->pubsub->kinds[kind];
}

void resp_pubsub_free(struct resp_door *d)
{
    for (int i = 0; d->pubsub != NULL && i < TOPIC_KINDS; i++) map_deinit(&d->pubsub->kinds[i].by_hash);
    mem_free(d->pubsub);
}

static struct topic *topic_find(struct resp_door *d, enum topic_kind kind, struct bytes name)
{
    struct topics *topics = topics_of(d, kind);
    struct topic *t = map_get(&topics->by_hash, hash64(name, d->pubsub->hash_seed));
    while (t != NULL && !bytes_equal(t->name, name)) t = t->same_hash;
    return t;
}

static struct topic *topic_new(struct resp_door *d, enum topic_kind kind, struct bytes name)
{
    struct topics *topics = topics_of(d, kind);
    struct topic *t = mem_zalloc(sizeof *t + name.n);
    if (name.n != 0) memcpy(t + 1, name.p, name.n);
    t->name = bytes_of(t + 1, name.n);
    t->id = ++d->pubsub->last_id;
    t->same_hash = map_set(&topics->by_hash, hash64(name, d->pubsub->hash_seed), t);
    list_init(&t->subscriptions);
    list_push_back(&topics->all, &t->link);
    topics->count++;
    return t;
}

static void topic_free(struct resp_door *d, enum topic_kind kind, struct topic *t)
{
    struct topics *topics = topics_of(d, kind);
    uint64_t hash = hash64(t->name, d->pubsub->hash_seed);
    struct topic *first = map_remove(&topics->by_hash, hash), **at = &first;
    while (*at != t) at = &(*at)->same_hash;
    *at = t->same_hash;
    if (first != NULL) map_set(&topics->by_hash, hash, first);
    link_remove(&t->link);
    topics->count--;
    mem_free(t);
}

size_t resp_pubsub_topics(const struct resp_door *d, enum topic_kind kind)
{
    return d->pubsub != NULL ? d->pubsub->kinds[kind].count : 0;
}

bool resp_pubsub_fill_filter(struct resp_door *d, struct channel_filter *filter)
{
    size_t count = 0;
    for (enum topic_kind kind = 0; kind < TOPIC_MONITOR; kind++) count += resp_pubsub_topics(d, kind);
    if (count > FILTER_TOPICS_MAX) return false;
    for (enum topic_kind kind = 0; count != 0 && kind < TOPIC_MONITOR; kind++) {
        const struct list *all = &d->pubsub->kinds[kind].all;
        for (struct link *k = list_first(all); k != NULL; k = list_next(all, k))
            (kind == TOPIC_PATTERN ? filter_add_pattern
                                   : filter_add_channel)(filter, CONTAINER_OF(k, struct topic, link)->name);
    }
    return true;
}

/* ---- a connection's subscriptions ---- */

size_t resp_pubsub_count(const struct resp_conn *c, enum topic_kind kind)
{
    return c->subscriber != NULL ? c->subscriber->counts[kind] : 0;
}

bool resp_pubsub_subscribed(const struct resp_conn *c)
{
    return c->subscriber != NULL && c->subscriber->by_topic.count > c->subscriber->counts[TOPIC_MONITOR];
}

static void subscribe(struct resp_conn *c, enum topic_kind kind, struct bytes name)
{
    if (c->subscriber == NULL) {
        c->subscriber = mem_zalloc(sizeof *c->subscriber);
        for (int i = 0; i < TOPIC_KINDS; i++) list_init(&c->subscriber->subscriptions[i]);
    }
    struct topic *t = topic_find(c->door, kind, name);
    if (t == NULL) t = topic_new(c->door, kind, name);
    if (map_get(&c->subscriber->by_topic, t->id) != NULL) return;
    struct subscription *s = mem_alloc(sizeof *s);
    *s = (struct subscription){.topic = t, .conn = c, .since_ns = env_now_ns(c->door->env)};
    map_set(&c->subscriber->by_topic, t->id, s);
    list_push_back(&c->subscriber->subscriptions[kind], &s->of_conn);
    list_push_back(&t->subscriptions, &s->of_topic);
    t->subscribers++;
    c->subscriber->counts[kind]++;
    c->subscribed_bytes += SUBSCRIPTION_BYTES + name.n;
}

static void unsubscribe(struct resp_conn *c, enum topic_kind kind, struct subscription *s)
{
    map_remove(&c->subscriber->by_topic, s->topic->id);
    link_remove(&s->of_conn);
    link_remove(&s->of_topic);
    c->subscriber->counts[kind]--;
    c->subscribed_bytes -= SUBSCRIPTION_BYTES + s->topic->name.n;
    if (--s->topic->subscribers == 0) topic_free(c->door, kind, s->topic);
    mem_free(s);
}

static struct subscription *first_subscription(const struct resp_conn *c, enum topic_kind kind)
{
    struct link *first = c->subscriber != NULL ? list_first(&c->subscriber->subscriptions[kind]) : NULL;
    return first != NULL ? CONTAINER_OF(first, struct subscription, of_conn) : NULL;
}

void resp_pubsub_drop(struct resp_conn *c)
{
    if (c->subscriber == NULL) return;
    for (enum topic_kind kind = 0; kind < TOPIC_KINDS; kind++)
        for (struct subscription *s; (s = first_subscription(c, kind)) != NULL;) unsubscribe(c, kind, s);
    map_deinit(&c->subscriber->by_topic);
    mem_free(c->subscriber);
    c->subscriber = NULL;
}

/* Invalidations come from this node, and tracking has its own answer to a loss. */
static bool is_of_tracking(struct bytes channel) { return bytes_equal(channel, BYTES_LIT("__redis__:invalidate")); }

static void disconnect_from_topic(const struct topic *t, uint64_t sent_ns)
{
    for (struct link *k = list_first(&t->subscriptions); k != NULL; k = list_next(&t->subscriptions, k)) {
        const struct subscription *s = CONTAINER_OF(k, struct subscription, of_topic);
        if (s->since_ns > sent_ns || s->conn->kill) continue;
        diag(DIAG_WARN, "resp.subscriber_missed_messages client=%llu", (unsigned long long)s->conn->id);
        s->conn->kill = true;
        resp_conn_wake(s->conn);
    }
}

void resp_pubsub_disconnect(struct resp_door *d, uint64_t sent_ns)
{
    for (enum topic_kind kind = 0; d->pubsub != NULL && kind < TOPIC_MONITOR; kind++) {
        const struct list *all = &d->pubsub->kinds[kind].all;
        for (struct link *k = list_first(all); k != NULL; k = list_next(all, k)) {
            const struct topic *t = CONTAINER_OF(k, struct topic, link);
            if (!is_of_tracking(t->name)) disconnect_from_topic(t, sent_ns);
        }
    }
}

PEERS_ANSWER(pubsub_answer_missed) { resp_pubsub_disconnect(d, reader_u64(body)); }

bool resp_pubsub_refuses(struct resp_conn *c, const struct command *command)
{
    if (c->proto != 2 || !resp_pubsub_subscribed(c) || command->flags & COMMAND_SUBSCRIBED) return false;
    resp_put_errorf(
        resp_conn_out(c),
        "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context",
        command->name);
    return true;
}

static void put_push(struct buf *out, int proto, unsigned count, const char *prefix, const char *word)
{
    buf_printf(out, "%c%u\r\n$%zu\r\n%s%s\r\n", proto >= 3 ? '>' : '*', count, strlen(prefix) + strlen(word), prefix,
               word);
}

static const char *const prefixes[] = {[TOPIC_CHANNEL] = "", [TOPIC_PATTERN] = "p", [TOPIC_SHARD_CHANNEL] = "s"};

/* The kind that a command is about, by the letter before "subscribe", "unsubscribe" or "publish". */
static enum topic_kind kind_of(struct bytes name, size_t plain_length)
{
    if (name.n == plain_length) return TOPIC_CHANNEL;
    return (name.p[0] | 0x20) == 'p' ? TOPIC_PATTERN : TOPIC_SHARD_CHANNEL;
}

/* Confirmations are pushed like messages, so CLIENT REPLY OFF does not silence them. Nothing is pending. */
static void confirm_head(struct resp_conn *c, enum topic_kind kind, const char *word, const struct bytes *name)
{
    put_push(&c->out, c->proto, 3, prefixes[kind], word);
    if (name != NULL) resp_put_bulk(&c->out, *name);
    else resp_put_nil(&c->out, c->proto);
}

static void confirm_count(struct resp_conn *c, enum topic_kind kind)
{
    size_t plain = resp_pubsub_count(c, TOPIC_CHANNEL) + resp_pubsub_count(c, TOPIC_PATTERN);
    resp_put_int(&c->out, (int64_t)(kind == TOPIC_SHARD_CHANNEL ? resp_pubsub_count(c, kind) : plain));
}

static void subscribe_and_confirm(struct resp_conn *c, enum topic_kind kind, struct bytes name)
{
    subscribe(c, kind, name);
    sentinel_note_subscription(c->door, name);
    confirm_head(c, kind, "subscribe", &name);
    confirm_count(c, kind);
}

/* A SUBSCRIBE that waits until no node withholds the messages of its channels. */
struct delayed_subscribe {
    struct resp_cmd *cmd;
    enum topic_kind kind;
    struct buf names; /* lp each */
};

static void finish_subscribe(void *ctx)
{
    struct delayed_subscribe *delayed = ctx;
    for (struct reader names = reader_of(buf_view(&delayed->names));
         delayed->cmd->conn != NULL && reader_left(&names) != 0;)
        subscribe_and_confirm(delayed->cmd->conn, delayed->kind, reader_lp(&names));
    resp_cmd_done(delayed->cmd);
    buf_deinit(&delayed->names);
    mem_free(delayed);
}

static void delay_subscribe(struct resp_conn *c, enum topic_kind kind, const struct bytes *argv, size_t argc)
{
    struct resp_cmd *cmd = resp_conn_barrier(c, c->last_command, false);
    if (cmd == NULL) return;
    struct delayed_subscribe *delayed = mem_alloc(sizeof *delayed);
    *delayed = (struct delayed_subscribe){cmd, kind};
    for (size_t i = 1; i < argc; i++) buf_put_lp(&delayed->names, argv[i]);
    resp_interest_revoke(c->door, finish_subscribe, delayed);
}

void cmd_subscribe(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    enum topic_kind kind = kind_of(argv[0], strlen("subscribe"));
    if (resp_sequence_is_cut_off(c->door) && (argc > 2 || !is_of_tracking(argv[1]))) {
        resp_put_errorf(resp_conn_out(c),
                        "CLUSTERDOWN this node is cut off from most others, and would miss their messages");
        return;
    }
    bool has_new_topic = false; /* the others are in every filter already */
    for (size_t i = 1; i < argc; i++) has_new_topic = has_new_topic || topic_find(c->door, kind, argv[i]) == NULL;
    if (has_new_topic && resp_interest_is_leased(c->door)) delay_subscribe(c, kind, argv, argc);
    else
        for (size_t i = 1; i < argc; i++) subscribe_and_confirm(c, kind, argv[i]);
}

void cmd_unsubscribe(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    enum topic_kind kind = kind_of(argv[0], strlen("unsubscribe"));
    if (argc == 1 && first_subscription(c, kind) == NULL) {
        confirm_head(c, kind, "unsubscribe", NULL);
        confirm_count(c, kind);
    }
    for (struct subscription *s; argc == 1 && (s = first_subscription(c, kind)) != NULL;) {
        confirm_head(c, kind, "unsubscribe", &s->topic->name);
        unsubscribe(c, kind, s);
        confirm_count(c, kind);
    }
    for (size_t i = 1; i < argc; i++) {
        struct topic *t = c->subscriber != NULL ? topic_find(c->door, kind, argv[i]) : NULL;
        struct subscription *s = t != NULL ? map_get(&c->subscriber->by_topic, t->id) : NULL;
        if (s != NULL) unsubscribe(c, kind, s);
        confirm_head(c, kind, "unsubscribe", &argv[i]);
        confirm_count(c, kind);
    }
}

static void start_monitoring(struct resp_conn *c, struct bytes body, struct bytes answers, struct buf *out)
{
    subscribe(c, TOPIC_MONITOR, BYTES_LIT(""));
    resp_put_ok(out);
}

void cmd_monitor(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    resp_peers_command(c, PEERS_MONITOR_WANTED, BYTES_LIT(""), start_monitoring);
}

/* ---- messages ---- */

struct message {
    enum topic_kind kind;
    struct bytes channel, text;
};

void resp_pubsub_message(struct buf *body, enum topic_kind kind, struct bytes channel, struct bytes message)
{
    buf_put_u8(body, (uint8_t)kind);
    buf_put_lp(body, channel);
    buf_put_bytes(body, message);
}

/* Whole replies are appended to a connection's output, so a message can go there at any time. */
static void deliver(struct resp_conn *c, const struct message *m, const struct topic *pattern)
{
    struct resp_door *d = c->door;
    if (c->kill || c->hang_up) return;
    if (resp_conn_unsent(c) > d->config.subscriber_bytes_max) {
        d->stats.slow_closed++;
        diag(DIAG_WARN, "resp.slow_subscriber client=%llu peer=%s unsent=%zu", (unsigned long long)c->id,
             env_stream_peer(c->stream), resp_conn_unsent(c));
        c->kill = true;
    } else if (m->kind == TOPIC_MONITOR) {
        buf_printf(&c->out, "+%.*s\r\n", (int)m->text.n, (const char *)m->text.p);
    } else {
        put_push(&c->out, c->proto, pattern != NULL ? 4 : 3, prefixes[pattern != NULL ? TOPIC_PATTERN : m->kind],
                 "message");
        if (pattern != NULL) resp_put_bulk(&c->out, pattern->name);
        resp_put_bulk(&c->out, m->channel);
        resp_put_bulk(&c->out, m->text);
    }
    resp_conn_wake(c);
}

static size_t reach_topic(const struct topic *t, const struct message *m, bool is_pattern, bool delivers)
{
    for (struct link *k = list_first(&t->subscriptions); delivers && k != NULL; k = list_next(&t->subscriptions, k))
        deliver(CONTAINER_OF(k, struct subscription, of_topic)->conn, m, is_pattern ? t : NULL);
    return t->subscribers;
}

static void reach(struct resp_door *d, struct reader *body, bool delivers, struct buf *out)
{
    struct message m = {.kind = reader_u8(body)};
    m.channel = reader_lp(body);
    m.text = reader_bytes(body, reader_left(body));
    if (d->pubsub == NULL || body->failed || m.kind >= TOPIC_KINDS || m.kind == TOPIC_PATTERN) return;
    const struct topic *t = topic_find(d, m.kind, m.channel);
    uint64_t receivers = t != NULL ? reach_topic(t, &m, false, delivers) : 0;
    const struct list *patterns = &topics_of(d, TOPIC_PATTERN)->all;
    for (struct link *k = list_first(patterns); m.kind == TOPIC_CHANNEL && k != NULL; k = list_next(patterns, k)) {
        t = CONTAINER_OF(k, struct topic, link);
        if (kv_glob(t->name, m.channel)) receivers += reach_topic(t, &m, true, delivers);
    }
    buf_put_u64(out, receivers);
}

PEERS_ANSWER(pubsub_answer_publish) { reach(d, body, true, out); }
PEERS_ANSWER(pubsub_answer_receivers) { reach(d, body, false, out); }

void resp_pubsub_post(struct resp_door *d, enum topic_kind kind, struct bytes channel, struct bytes message)
{
    struct buf body = {0};
    resp_pubsub_message(&body, kind, channel, message);
    resp_peers_ask(d, PEERS_PUBLISH, buf_view(&body), NULL, NULL);
    buf_deinit(&body);
}

static void announce_to(const struct topic *t, bool is_pattern, struct bytes channel,
                        void (*describe)(void *ctx, const struct resp_conn *c, struct buf *out), void *ctx)
{
    struct buf text = {0};
    for (struct link *k = list_first(&t->subscriptions); k != NULL; k = list_next(&t->subscriptions, k)) {
        struct resp_conn *c = CONTAINER_OF(k, struct subscription, of_topic)->conn;
        buf_clear(&text);
        describe(ctx, c, &text);
        deliver(c, &(struct message){.kind = TOPIC_CHANNEL, .channel = channel, .text = buf_view(&text)},
                is_pattern ? t : NULL);
    }
    buf_deinit(&text);
}

void resp_pubsub_announce(struct resp_door *d, struct bytes channel,
                          void (*describe)(void *ctx, const struct resp_conn *c, struct buf *out), void *ctx)
{
    const struct list *patterns = &topics_of(d, TOPIC_PATTERN)->all;
    const struct topic *t = topic_find(d, TOPIC_CHANNEL, channel);
    if (t != NULL) announce_to(t, false, channel, describe, ctx);
    for (struct link *k = list_first(patterns); k != NULL; k = list_next(patterns, k)) {
        t = CONTAINER_OF(k, struct topic, link);
        if (t->name.n != 0 && t->name.p[0] != '*' && t->name.p[0] != '?' && kv_glob(t->name, channel))
            announce_to(t, true, channel, describe, ctx);
    }
}

void cmd_publish(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf body = {0};
    if (c->branch != 0) {
        resp_put_errorf(resp_conn_out(c), RESP_BRANCH_CANT_PUBLISH);
        return;
    }
    resp_pubsub_message(&body, kind_of(argv[0], strlen("publish")), argv[1], argv[2]);
    resp_peers_command(c, PEERS_PUBLISH, buf_view(&body), peers_reply_sum);
    buf_deinit(&body);
}

/* ---- PUBSUB ---- */

/* Body: kind u8, pattern…. Answer: the names that match, lp each. */
PEERS_ANSWER(pubsub_answer_topics)
{
    uint8_t kind = reader_u8(body);
    struct bytes pattern = reader_bytes(body, reader_left(body));
    if (kind >= TOPIC_KINDS) return;
    const struct list *all = &topics_of(d, kind)->all;
    for (struct link *k = list_first(all); k != NULL; k = list_next(all, k)) {
        const struct topic *t = CONTAINER_OF(k, struct topic, link);
        if (kv_glob(pattern, t->name)) buf_put_lp(out, t->name);
    }
}

static void reply_topics(struct resp_conn *c, struct bytes body, struct bytes answers, struct buf *out)
{
    struct row_tree names = {0};
    for (struct reader r = reader_of(answers); reader_left(&r) != 0;)
        row_tree_put(&names, reader_lp(&r), BYTES_LIT(""));
    if (body.p[0] == TOPIC_PATTERN) {
        resp_put_int(out, (int64_t)names.count);
    } else {
        resp_put_array(out, names.count);
        for (struct row_node *n = row_tree_first(&names); n != NULL; n = row_tree_next(n)) resp_put_bulk(out, n->key);
    }
    row_tree_deinit(&names);
}

/* PUBSUB CHANNELS, SHARDCHANNELS, NUMPAT. */
void cmd_pubsub_topics(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf body = {0};
    if (argc > 3) {
        resp_put_errorf(resp_conn_out(c),
                        "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try PUBSUB HELP.",
                        (int)argv[1].n, (const char *)argv[1].p);
        return;
    }
    buf_put_u8(&body, bytes_equal_nocase(argv[1], "numpat") ? TOPIC_PATTERN : kind_of(argv[1], strlen("channels")));
    buf_put_bytes(&body, argc == 3 ? argv[2] : BYTES_LIT("*"));
    resp_peers_command(c, PEERS_TOPICS, buf_view(&body), reply_topics);
    buf_deinit(&body);
}

/* Body: kind u8, names (lp each). Answer: a u64 for each name. */
PEERS_ANSWER(pubsub_answer_subscribers)
{
    uint8_t kind = reader_u8(body);
    while (kind < TOPIC_KINDS && reader_left(body) != 0) {
        const struct topic *t = topic_find(d, kind, reader_lp(body));
        buf_put_u64(out, t != NULL ? t->subscribers : 0);
    }
}

static void reply_subscribers(struct resp_conn *c, struct bytes body, struct bytes answers, struct buf *out)
{
    struct reader names = reader_of(bytes_of(body.p + 1, body.n - 1));
    size_t count = 0;
    for (struct reader r = names; reader_left(&r) != 0; reader_lp(&r)) count++;
    resp_put_array(out, 2 * count);
    for (size_t i = 0; i < count; i++) {
        uint64_t sum = 0;
        for (size_t at = 8 * i; at + 8 <= answers.n; at += 8 * count) sum += get_u64(answers.p + at);
        resp_put_bulk(out, reader_lp(&names));
        resp_put_int(out, (int64_t)sum);
    }
}

/* PUBSUB NUMSUB, SHARDNUMSUB. */
void cmd_pubsub_subscribers(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf body = {0};
    buf_put_u8(&body, (uint8_t)kind_of(argv[1], strlen("numsub")));
    for (size_t i = 2; i < argc; i++) buf_put_lp(&body, argv[i]);
    resp_peers_command(c, PEERS_SUBSCRIBERS, buf_view(&body), reply_subscribers);
    buf_deinit(&body);
}
