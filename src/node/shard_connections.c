/* shard_connections.c - hands a new SQL connection to the shard that leads its database, or spreads those of a dump.
 * SPDX-License-Identifier: Apache-2.0
 *
 * There its requests need no other thread. But a session stays on its shard, and a store is one thread: with all sessions on it, a
 * database could use only one core. So the shard must be less than half busy. A pool opens all its connections before any of them
 * works, so the shard also takes only a few.
 *
 * Those few could be all of a small pool, whose user would then get nothing of the other cores, whatever its weight. So a user who
 * has a connection on the leader's shard keeps its first one on each other shard.
 *
 * Each job of pg_dump or pg_restore keeps its shard busy with formatting or parsing, and gains nothing from the leader's. The kernel
 * would often give one shard two of them, so they go to the shards round-robin. */
#include "base/hash.h"
#include "base/mem.h"
#include "env/stream_move.h"
#include "node/node_internal.h"

enum { BUSY_PERMILLE_MAX = 500, MOVED_MAX = 4 };

struct moving_connection {
    struct detached_stream *stream;
    struct shard *to;
    enum protocol protocol;
    struct buf input;
    bool adopted;
};

/* A hint holds half of the name's hash, and the table. One that is wrong or outdated only chooses a worse shard. */
static _Atomic uint64_t *hint_of(struct node *n, struct bytes database, uint64_t *out_tag)
{
    uint64_t hash = hash64(database, 0);
    *out_tag = hash >> 32 << 32;
    return &n->database_tables[hash % ARRAY_COUNT(n->database_tables)];
}

void shard_note_database_table(void *shard, struct bytes database, uint32_t table)
{
    uint64_t tag;
    _Atomic uint64_t *hint = hint_of(((struct shard *)shard)->node, database, &tag);
    *hint = tag | table;
}

/* NULL: the database is not known, has several partitions, or is led by another node. */
static struct shard *leading_shard(const struct shard *s, struct bytes database)
{
    uint64_t tag, hint = *hint_of(s->node, database, &tag);
    const struct catalog_table *table = hint >> 32 << 32 == tag ? gate_table(s->gate, (uint32_t)hint) : NULL;
    const struct catalog *catalog = gate_catalog(s->gate);
    struct catalog_partition p;
    if (table == NULL || catalog_count_of(catalog, table->rows) != 1 ||
        !catalog_each_of(catalog, table->rows, &(struct catalog_at){0}, &p))
        return NULL;
    const struct gate_partition *known = gate_partition_of(s->gate, table->id, &p.lo);
    for (size_t i = 0; known != NULL && known->leader_node == s->node_id && i < p.count; i++)
        if (store_addr_node(p.replicas[i].store) == s->node_id && p.replicas[i].roles != 0)
            return &s->node->shards[store_addr_store(p.replicas[i].store) % s->node->shard_count];
    return NULL;
}

/* Counts the connection there, if it returns true. */
static bool reserve_room(const struct shard *s, struct shard *to)
{
    if (s->options.loop_busy_permille == NULL || s->options.loop_busy_permille(to->loop) >= BUSY_PERMILLE_MAX)
        return false;
    /* The shard takes it even if its port is full, so that must not matter much to clients-max. */
    if (s->options.clients_max / s->node->shard_count < (size_t)16 * MOVED_MAX) return false;
    if (to->connections.moved_count++ < MOVED_MAX) return true;
    to->connections.moved_count--;
    return false;
}

static void adopt(void *ctx, struct env_stream *stream)
{
    struct moving_connection *moving = ctx;
    struct shard *s = moving->to;
    if (s->port == NULL || s->node->stopping) {
        env_stream_close(stream);
        return;
    }
    moving->adopted = true;
    port_entered(s->port, PORT_RESP);
    connections_adopt(&s->connections, moving->protocol, stream, buf_view(&moving->input));
}

static void arrive(struct shard *s, void *arg)
{
    struct moving_connection *moving = arg;
    stream_attach(s->loop, moving->stream, adopt, moving);
    if (!moving->adopted) s->connections.moved_count--;
    buf_deinit(&moving->input);
    mem_free(moving);
    node_leave(s->node);
}

/* NULL: the session stays. */
static struct shard *choose_shard(struct shard *s, const struct session_hints *hints, uint8_t user_hash)
{
    if (hints->copies_tables) return &s->node->shards[s->node->copying_sessions++ % s->node->shard_count];
    struct shard *to = leading_shard(s, hints->database);
    return to != NULL && s->connections.of_user[user_hash] == 0 && to->connections.of_user[user_hash] != 0 ? NULL : to;
}

bool shard_move_connection(void *shard, const struct session_hints *hints, uint8_t user_hash, enum protocol protocol,
                           struct env_stream *stream, struct bytes input)
{
    struct shard *s = shard, *to = choose_shard(s, hints, user_hash);
    if (to == NULL || to == s) return false;
    if (!node_enter(s->node)) return false;
    bool has_room = reserve_room(s, to);
    struct moving_connection moving = {has_room ? stream_detach(stream) : NULL, to, protocol};
    if (moving.stream == NULL) {
        to->connections.moved_count -= has_room;
        node_leave(s->node);
        return false;
    }
    buf_put_bytes(&moving.input, input);
    node_on_shard(s->node, to->index, arrive, mem_copy(&moving, sizeof moving));
    return true;
}
