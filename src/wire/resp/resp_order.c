/* resp_order.c - runs the waiting commands of an ordered pipeline together, so that order does not cost a round trip for each.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Consecutive writes, or consecutive reads, may all take effect at one instant: that is one of the orders that the connection allows.
 *
 * Those of one partition go as one op (resp_pipeline.c). This file is for pipelines that change their partition too often for that.
 *
 * Writes do so as one transaction. None fails for another's sake, as each runs by itself after a failure. Only an unknown outcome
 * is shared.
 *
 * Reads are all sent at once, as a wave. Let X be the moment when the last has been answered. The leaders are then asked whether the
 * keys have changed since they were read. If a read's keys have not, its result was true at X. The first read needs no such proof,
 * as any moment before X will do for it. From the first read without a proof on, all are done again, one after another. So reads
 * take no locks, and a wave always answers at least one.
 *
 * Plain SETs become an MSET, which also shares its commit with other connections. The second round of reads
 * (data/unchanged.c) is shared by the connections of a shard. */
#include "wire/resp/resp_order.h"

#include "base/buf_array.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/spanning.h"
#include "data/unchanged.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "wire/resp/command_build.h"
#include "wire/resp/resp_across.h"

#define TOGETHER_MAX   1024u
#define WAVE_BYTES_MAX (64u << 10) /* of its ops. The router would take the body of a large one away */
/* A transaction takes three rounds of the log, and a wave two round trips. Writes other than plain SETs also read their keys
 * first, and share nothing with other connections, which costs about three times the CPU time of running them one by one. */
#define SETS_MIN       4u
#define WRITES_MIN     32u
#define READS_MIN      3u

static struct slot_bucket *only_bucket(const struct resp_conn *c) { return &c->slots->buckets[0]; }

/* The command behind `cmd`, which is `first` or waits. */
static const struct resp_cmd *behind(const struct resp_conn *c, const struct resp_cmd *first,
                                     const struct resp_cmd *cmd)
{
    return cmd == first ? only_bucket(c)->head : cmd->next;
}

static bool may_join(const struct resp_cmd *cmd, const struct resp_cmd *first)
{
    const struct request *r = &cmd->request;
    return cmd->write == first->write && !cmd->by_itself && !cmd->on_parts && r->table == first->request.table &&
           r->consistency.level.kind <= LEVEL_NEAR && !(r->op_flags & OP_PLACED) && r->opcode != KV_OUTCOME &&
           cmd->command->group != GROUP_LOCK;
}

bool resp_order_may_span(const struct resp_cmd *cmd)
{
    return cmd->conn->slots->ordered && !cmd->was_parted && may_join(cmd, cmd) &&
           cmd->request.consistency.level.kind == LEVEL_STRONG && cmd->door->config.data != NULL;
}

const struct gate_partition *resp_order_partition(const struct resp_cmd *cmd)
{
    return resp_order_may_span(cmd) ? spanning_partition(cmd->door->gate, cmd->request.table, &cmd->request.at) : NULL;
}

/* *partition is that of the command before, or NULL, and becomes this one's. */
static bool stays_in_partition(const struct resp_cmd *cmd, const struct gate_partition **partition)
{
    const struct gate_partition *p = *partition;
    bool stays = p != NULL && resp_order_may_span(cmd) && point_in(&cmd->request.at, &p->lo, &p->hi);
    if (!stays) *partition = resp_order_partition(cmd);
    return stays;
}

/* Chains `count` commands by `group`. */
static void take_from_bucket(struct resp_conn *c, struct resp_cmd *first, size_t count)
{
    for (struct resp_cmd *cmd = first; cmd != NULL; cmd = cmd->group) {
        cmd->state = CMD_RUNNING;
        cmd->group = --count != 0 ? resp_bucket_pop(only_bucket(c)) : NULL;
    }
}

static struct resp_cmd *unchain(struct resp_cmd *cmd)
{
    struct resp_cmd *next = cmd->group;
    cmd->group = NULL;
    return next;
}

/* Their connection is gone. */
static void drop_all(struct resp_cmd *cmd)
{
    for (struct resp_cmd *next; cmd != NULL; cmd = next) {
        next = unchain(cmd);
        resp_cmd_give(cmd);
    }
}

/* ---- writes ---- */

struct batch {
    struct request request;
    struct resp_cmd *first; /* the others follow by `group`; all keep their own requests */
};

/* A SET without a condition or an expiry is the same as a part of an MSET. */
static bool is_plain_set(const struct request *r, struct bytes *out_key, struct bytes *out_value)
{
    if (r->opcode != KV_SET) return false;
    struct reader in = reader_of(buf_view(&r->body));
    *out_key = reader_lp(&in);
    uint8_t flags = reader_u8(&in), when = reader_u8(&in);
    *out_value = reader_bytes(&in, reader_left(&in));
    return !in.failed && flags == 0 && when == KV_WHEN_NONE && out_key->n <= DATA_KEY_MAX;
}

static void on_batch_done(struct request *r)
{
    struct batch *batch = CONTAINER_OF(r, struct batch, request);
    struct resp_cmd *cmd = batch->first;
    struct resp_conn *c = cmd->conn;
    struct reader results = reader_of(r->result);
    struct result head = {0};
    bool committed = r->status == ST_OK && result_next(&results, &head) && head.tag != 'e';
    if (c != NULL && (committed || r->status == ST_OUTCOME_UNKNOWN)) {
        resp_level_ended(c, r);
        for (struct resp_cmd *next; cmd != NULL; cmd = next) {
            next = unchain(cmd);
            resp_cmd_end(c, cmd, r, head.tag == 'a' ? &results : NULL);
        }
    }
    if (c != NULL) resp_slot_give_back(c, cmd);
    else drop_all(cmd);
    buf_deinit(&r->body);
    mem_free(batch);
}

/* How many writes, from `first` on, are worth a transaction; 0: none. Plain SETs read nothing, and share their commit with those of
 * other connections (data/mset.c). */
static size_t batch_size(const struct resp_conn *c, const struct resp_cmd *first, bool *out_sets)
{
    size_t count = 0, bytes = 0, rounds = 0;
    struct bytes key, value;
    const struct gate_partition *partition = NULL;
    *out_sets = true;
    for (const struct resp_cmd *cmd = first, *last = NULL; cmd != NULL; last = cmd, cmd = behind(c, first, cmd)) {
        const struct request *r = &cmd->request;
        bytes += r->body.n;
        if (count == TOGETHER_MAX || bytes > GROUP_BYTES_MAX || !may_join(cmd, first) || !resp_cmd_may_group(cmd) ||
            cmd->receipt.number != 0)
            break;
        bool stays = stays_in_partition(cmd, &partition);
        if (!stays && !gate_knows_leader(c->door->gate, r->table, &r->at)) break;
        *out_sets = *out_sets && is_plain_set(r, &key, &value);
        rounds += !stays && (last == NULL || !point_equal(&last->request.at, &r->at));
        count++;
    }
    /* Writes of one partition go as one op, which is cheaper for each of them than a transaction. */
    return rounds >= (*out_sets ? SETS_MIN : WRITES_MIN) && rounds * 16 >= count ? count : 0;
}

static bool batch_start(struct resp_conn *c, struct resp_cmd *first)
{
    /* A table with history records one change for each key of a transaction, and watchers are to see every command's. A table
     * with limits may have to refuse some of the commands. */
    const struct catalog_table *t = gate_table(c->door->gate, c->table);
    bool sets;
    size_t count = t->is.retention_ms != 0 || t->full != 0 ? 0 : batch_size(c, first, &sets);
    if (count == 0) return false;
    struct batch *batch = mem_alloc(sizeof *batch);
    *batch = (struct batch){.first = first,
                            .request = {.kind = REQUEST_WRITE,
                                        .table = c->table,
                                        .opcode = sets ? KV_MSET : KV_MULTI,
                                        .consistency.after = MAX(c->session.read_to, c->session.wrote_to),
                                        .done = on_batch_done}};
    struct buf *body = &batch->request.body;
    if (sets) buf_put_varint(body, count);
    else kv_build_multi(body, NULL, 0, count);
    take_from_bucket(c, first, count);
    for (const struct resp_cmd *cmd = first; cmd != NULL; cmd = cmd->group) {
        struct bytes key, value;
        if (sets && is_plain_set(&cmd->request, &key, &value)) {
            buf_put_lp(body, key);
            buf_put_lp(body, value);
        } else {
            kv_build_multi_op(body, cmd->request.opcode, cmd->request.op_flags, buf_view(&cmd->request.body));
        }
    }
    /* A cancel would stop nothing: the commands of a batch that fails run one by one. */
    data_submit_for(c->door->config.data, &batch->request, &c->backend, USE_LOCKS);
    return true;
}

/* ---- reads ---- */

/* Until the wave ends, each read has its encoded result in `reply`. */
struct wave {
    struct unchanged_question question;
    struct resp_cmd *first; /* the others follow by `group` */
    size_t unanswered, result_bytes;
    struct buf keys;  /* struct key_since */
    struct buf reads; /* struct resp_cmd *: the one that names each of the keys */
};

/* Answers the reads before `unproved`. */
static void wave_end(struct wave *w, const struct resp_cmd *unproved)
{
    struct resp_cmd *cmd = w->first;
    struct resp_conn *c = cmd->conn;
    for (struct resp_cmd *next; c != NULL && cmd != unproved && !cmd->by_itself; cmd = next) {
        struct buf *result = &c->door->scratch;
        next = unchain(cmd);
        resp_door_clear_scratch(c->door);
        buf_put_bytes(result, buf_view(&cmd->reply));
        buf_clear(&cmd->reply);
        cmd->request.result = buf_view(result);
        cmd->request.result_whole = NULL;
        resp_level_ended(c, &cmd->request);
        resp_cmd_end(c, cmd, &cmd->request, NULL);
    }
    for (struct resp_cmd *undone = cmd; undone != NULL; undone = undone->group) resp_buf_recycle(&undone->reply);
    if (c != NULL) resp_slot_give_back(c, cmd);
    else drop_all(cmd);
    buf_deinit(&w->keys);
    buf_deinit(&w->reads);
    mem_free(w);
}

static void on_unchanged(struct unchanged_question *question, size_t unchanged)
{
    struct wave *w = CONTAINER_OF(question, struct wave, question);
    bool all = unchanged == question->count || MUTATION("pipelined_reads_not_checked");
    wave_end(w, all ? NULL : BUF_ITEMS(w->reads, struct resp_cmd *)[unchanged]);
}

static bool note_key(void *read, struct bytes key, bool only_read)
{
    struct resp_cmd *cmd = read;
    buf_put(&cmd->wave->keys, &(struct key_since){key, cmd->request.consistency.got.ts}, sizeof(struct key_since));
    buf_put(&cmd->wave->reads, &cmd, sizeof(struct resp_cmd *));
    return true;
}

/* A read that has failed says nothing about its keys, and so needs no proof. */
static void wave_check(struct wave *w)
{
    struct resp_cmd *first = w->first;
    for (struct resp_cmd *cmd = first->group; cmd != NULL && !cmd->by_itself; cmd = cmd->group) {
        const struct request *r = &cmd->request;
        struct op op = {
            .semantics = OP_SEMANTICS, .opcode = r->opcode, .flags = r->op_flags, .body = buf_view(&r->body)};
        size_t before = w->keys.n;
        if (r->status == ST_OK) op_keys(&op, note_key, cmd);
        cmd->by_itself = r->status == ST_OK && w->keys.n == before;
    }
    if (first->conn == NULL || first->by_itself || w->keys.n == 0) {
        wave_end(w, NULL);
        return;
    }
    w->question = (struct unchanged_question){first->request.table, BUF_ITEMS(w->keys, struct key_since),
                                              BUF_COUNT(w->keys, struct key_since), on_unchanged};
    data_ask_unchanged(first->door->config.data, &w->question);
}

/* A result for which there is no room is fetched again, when the replies before it have left. */
static void keep_result(struct resp_cmd *cmd, struct bytes result)
{
    cmd->by_itself = cmd->wave->result_bytes + result.n > cmd->door->config.output_pause;
    if (cmd->by_itself) return;
    cmd->wave->result_bytes += result.n;
    buf_put_bytes(&cmd->reply, result);
    if (cmd->conn != NULL) resp_pending_grow(cmd->conn, cmd);
}

static void on_read_done(struct request *r)
{
    struct resp_cmd *cmd = CONTAINER_OF(r, struct resp_cmd, request);
    if (r->status == ST_OK) keep_result(cmd, r->result);
    if (--cmd->wave->unanswered == 0) wave_check(cmd->wave);
}

static bool wave_start(struct resp_conn *c, struct resp_cmd *first)
{
    struct resp_door *d = c->door;
    const struct gate_partition *partition = NULL;
    size_t count = 0, bytes = 0, rounds = 0;
    for (const struct resp_cmd *cmd = first; cmd != NULL && count < TOGETHER_MAX;
         cmd = behind(c, first, cmd), count++) {
        if (!may_join(cmd, first) || cmd->apart || (bytes += cmd->request.body.n) >= WAVE_BYTES_MAX) break;
        rounds += !stays_in_partition(cmd, &partition);
    }
    if (rounds < READS_MIN) return false;
    struct wave *w = mem_alloc(sizeof *w);
    *w = (struct wave){.first = first};
    take_from_bucket(c, first, count);
    for (struct resp_cmd *cmd = first; cmd != NULL; cmd = cmd->group) {
        struct request *r = &cmd->request;
        cmd->wave = w;
        r->done = on_read_done;
        r->consistency.after = MAX(r->consistency.after,
                                   1); /* so that its receipt covers no commit that it has missed */
        resp_level_expose(c, r);
        resp_door_clear_scratch(d);
        /* The first is always submitted, so that the wave does not end inside this call. */
        if (cmd != first && gate_read_now(d->gate, r, &d->scratch)) {
            r->status = ST_OK;
            keep_result(cmd, buf_view(&d->scratch));
        } else {
            w->unanswered++;
            gate_submit(d->gate, r);
        }
    }
    return true;
}

bool resp_order_start(struct resp_conn *c, struct resp_cmd *first)
{
    if (only_bucket(c)->head == NULL || first->request.table != c->table || !resp_has_transactions(c)) return false;
    return first->write ? batch_start(c, first) : wave_start(c, first);
}

void resp_order_refuse_waiting(struct resp_conn *c, const struct request *failed)
{
    const struct gate_partition *p = gate_partition_of(c->door->gate, failed->table, &failed->at);
    struct slot_bucket *b = only_bucket(c);
    if (p == NULL) return;
    struct point lo = p->lo, hi = p->hi;
    struct request refusal = {0};
    refusal.status = error_set(&refusal.err, ST_UNAVAILABLE, "its partition did not answer an earlier command in time");
    b->tail = NULL;
    for (struct resp_cmd **at = &b->head, *cmd; (cmd = *at) != NULL;) {
        const struct request *r = &cmd->request;
        bool needs_leader = cmd->write || r->consistency.level.kind <= LEVEL_NEAR;
        if (r->table != failed->table || !point_in(&r->at, &lo, &hi) || !needs_leader) {
            b->tail = cmd;
            at = &cmd->next;
            continue;
        }
        *at = cmd->next;
        cmd->next = NULL;
        resp_cmd_end(c, cmd, &refusal, NULL);
    }
}
