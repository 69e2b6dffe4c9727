/* counters.c - counters that a leader serves from memory, under a ceiling that it has logged.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Why no value is handed out twice. The values between a counter's sum and its ceiling are its reserve. Whoever has no reserve starts
 * at the stored number, so it is enough that two rules hold:
 *
 * 1. A reserve lies within the number that is applied. A higher ceiling counts only once its commit has been answered, and a lower one
 *    from before it is proposed.
 * 2. A reserve belongs to one version of the key. Each draw reads the key as any strong read does, and a version that this leader did
 *    not write voids the reserve. Its own commits are conditional on the version, and are never sent again. So setval, a plain
 *    increment, another leader, a split and a merge all need no further care.
 *
 * A draw that is repeated, as its answer was lost, leaves a gap. Giving back must not be repeated, as others may have drawn the same
 * values meanwhile. So it names the counter's state, which no counter is in twice. */
#include "replica/txn/counters.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "model/txn/txn_counter.h"
#include "model/txn/txn_op.h"
#include "replica/host/host_internal.h"

#define REST_NS    NS_PER_S          /* after which the exact sum is written */
#define GIVE_UP_NS (5 * NS_PER_S)    /* of rest, after which a counter is dropped even if that has failed */
#define BUSY_NS    (100 * NS_PER_MS) /* a reserve that does not last so long is doubled */
#define FAILED_NS  (100 * NS_PER_MS) /* nothing is written for so long after a write has failed */

enum {
    RESERVE_STEPS_MIN = 32,
    RESERVE_STEPS_MAX = 4096,
    COUNTERS_MAX = 10000, /* of one partition */
};

struct counter {
    struct link link;
    struct counters *table; /* NULL: that has ended, and the write is still under way */
    struct buf key;
    uint64_t version; /* of the key, 0 if it is absent */
    int64_t stored;   /* in that version */
    int64_t sum, ceiling;
    uint64_t state;
    int64_t reserve_steps;
    uint64_t used_ns, raised_ns, failed_until_ns;

    bool is_writing;
    int64_t written;
    struct replica_request request;
    struct buf op;
};

static uint64_t now_of(const struct counters *cs) { return host_now(cs->replica->host); }

static void counter_free(struct counter *c)
{
    buf_deinit(&c->key);
    buf_deinit(&c->op);
    mem_free(c);
}

static void counter_drop(struct counters *cs, struct counter *c)
{
    bytes_map_remove(&cs->by_key, buf_view(&c->key));
    link_remove(&c->link);
    c->table = NULL;
    if (!c->is_writing) counter_free(c);
}

static void set_sum(struct counter *c, int64_t sum)
{
    c->sum = sum;
    c->state = ++c->table->last_state;
}

/* ---- writing the key ---- */

static void on_written(struct replica_request *q, enum status st, bool maybe_executed, struct bytes result)
{
    struct counter *c = CONTAINER_OF(q, struct counter, request);
    struct txn_answer answer = {.verdict = VERDICT_REFUSED};
    c->is_writing = false;
    if (c->table == NULL) {
        counter_free(c);
        return;
    }
    if (st == ST_OK && txn_answer_get(result, &answer) && answer.verdict == VERDICT_OK) {
        ASSERT(answer.number > c->version);
        c->version = answer.number;
        c->stored = c->ceiling = c->written;
    } else if (answer.verdict == VERDICT_CONFLICT || answer.verdict == VERDICT_MOVED || st == ST_MOVED) {
        host_wake(c->table->replica);
        counter_drop(c->table, c);
        return;
    } else {
        c->failed_until_ns = now_of(c->table) + FAILED_NS;
    }
    host_wake(c->table->replica); /* for the draws that wait */
}

static void write_key(struct counter *c, int64_t number)
{
    struct replica *r = c->table->replica;
    struct txn_header header = {.owner = env_random_u64(r->host->env) | 1};
    struct buf body = {0};
    char text[24];
    ASSERT(!c->is_writing);
    header.attempt = header.owner;
    place_of(r->by, buf_view(&c->key), &header.at);
    txn_header_put(&header, &body);
    buf_put_varint(&body, 0); /* a COMMIT without a record, a deadline or other participants */
    buf_put_varint(&body, 0);
    buf_put_lp(&body, BYTES_LIT(""));
    txn_item_put(&(struct txn_item){ITEM_VERSION, buf_view(&c->key), .number = c->version}, &body);
    txn_item_put(&(struct txn_item){ITEM_PUT, buf_view(&c->key), bytes_of(text, i64_to_text(number, text))}, &body);
    buf_clear(&c->op);
    op_encode(&(struct op){.semantics = OP_SEMANTICS, .opcode = TXN_OP_COMMIT, .body = buf_view(&body)}, &c->op);
    buf_deinit(&body);
    c->written = number;
    c->request = (struct replica_request){
        .kind = REPLICA_WRITE, .at = header.at, .op = buf_view(&c->op), .own = true, .done = on_written};
    c->is_writing = replica_submit(r, &c->request) == ST_OK;
    if (!c->is_writing) c->failed_until_ns = now_of(c->table) + FAILED_NS;
}

static bool has_failed(const struct counter *c) { return now_of(c->table) < c->failed_until_ns; }
static bool is_settled(const struct counter *c) { return !c->is_writing && c->stored == c->sum; }

static void settle(struct counter *c)
{
    if (c->is_writing || is_settled(c) || has_failed(c)) return;
    if (!MUTATION("reserve_outlives_its_ceiling")) c->ceiling = c->sum;
    write_key(c, c->sum);
}

/* ---- drawing ---- */

static bool reaches(int64_t from, int64_t to, int64_t step) { return step > 0 ? from >= to : from <= to; }

/* False: the number is too large. */
static bool add_steps(int64_t number, int64_t steps, int64_t step, int64_t *out)
{
    int64_t amount;
    return !__builtin_mul_overflow(steps, step, &amount) && !__builtin_add_overflow(number, amount, out);
}

/* Has the ceiling raised if less than half a reserve would be left above `sum`. So a busy counter's draws never wait. */
static void reserve_above(struct counter *c, int64_t sum, int64_t step)
{
    uint64_t now_ns = now_of(c->table);
    int64_t half, ceiling = 0;
    if (c->is_writing || has_failed(c)) return;
    if (add_steps(sum, c->reserve_steps / 2, step, &half) && reaches(c->ceiling, half, step)) return;
    if (c->raised_ns != 0 && now_ns < c->raised_ns + BUSY_NS)
        c->reserve_steps = MIN(2 * c->reserve_steps, RESERVE_STEPS_MAX);
    c->raised_ns = now_ns;
    if (add_steps(sum, c->reserve_steps, step, &ceiling)) write_key(c, ceiling);
    if (c->is_writing && MUTATION("value_above_applied_ceiling")) c->ceiling = ceiling;
}

static enum txn_verdict add(struct counter *c, const struct txn_draw *draw)
{
    int64_t sum;
    if (__builtin_add_overflow(c->sum, draw->amount, &sum)) return VERDICT_REFUSED;
    if (now_of(c->table) < c->table->paused_until_ns) return VERDICT_BLOCKED;
    reserve_above(c, sum, draw->step);
    if (!reaches(c->ceiling, sum, draw->step)) return c->is_writing ? VERDICT_BLOCKED : VERDICT_REFUSED;
    set_sum(c, sum);
    return VERDICT_OK;
}

static enum txn_verdict act(struct counter *c, const struct txn_draw *draw)
{
    if (draw->action != DRAW_LOOK) c->used_ns = now_of(c->table);
    switch (draw->action) {
    case DRAW_ADD: return add(c, draw);
    case DRAW_GIVE_BACK:
        if (draw->state == c->state || MUTATION("values_given_back_twice")) set_sum(c, draw->amount);
        return VERDICT_OK;
    case DRAW_SETTLE: settle(c); return c->is_writing ? VERDICT_BLOCKED : VERDICT_OK;
    default: return VERDICT_OK;
    }
}

/* The counter as of what the key holds. NULL: it can't be kept. */
static struct counter *counter_for(struct counters *cs, struct bytes key, struct txn_value value)
{
    struct counter *c = bytes_map_get(&cs->by_key, key);
    uint64_t version = value.found ? value.version : 0;
    int64_t stored = 0;
    if (c != NULL && (c->version == version || c->is_writing || MUTATION("reserve_outlives_other_write"))) return c;
    if (c != NULL) counter_drop(cs, c);
    if (cs->by_key.count == COUNTERS_MAX || (value.found && !bytes_to_i64(value.value, &stored))) return NULL;
    c = mem_alloc(sizeof *c);
    *c = (struct counter){.table = cs,
                          .version = version,
                          .stored = stored,
                          .ceiling = stored,
                          .reserve_steps = RESERVE_STEPS_MIN,
                          .used_ns = now_of(cs)};
    set_sum(c, stored);
    buf_put_bytes(&c->key, key);
    bytes_map_add(&cs->by_key, buf_view(&c->key), c);
    list_push_back(&cs->all, &c->link);
    return c;
}

static bool meets_pause(const struct lock_table *locks, const struct txn_draw *draw)
{
    if (draw->action != DRAW_ADD || draw->state != DRAW_UNLESS_PAUSED) return false;
    struct buf key = {0};
    txn_pause_key_put(draw->key, &key);
    bool is_paused = lock_key_is_claimed(locks, buf_view(&key));
    buf_deinit(&key);
    return is_paused;
}

enum status counters_answer(struct counters *cs, const struct lock_table *locks, const struct op *op,
                            struct buf *result, size_t result_at)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    struct txn_draw draw;
    struct txn_answer read;
    if (!txn_answer_get(bytes_of(result->p + result_at, result->n - result_at), &read) ||
        read.verdict != VERDICT_BLOCKED || !txn_header_get(&body, &header) || !txn_draw_get(&body, &draw))
        return ST_OK;
    struct reader in = reader_of(read.rest);
    struct txn_value value = txn_value_get(&in);
    struct counter *c = counter_for(cs, draw.key, value);
    /* Only the answer to its write tells whether a new version is its own. */
    bool is_in_doubt = c != NULL && c->is_writing && c->version != (value.found ? value.version : 0);
    enum txn_verdict verdict = meets_pause(locks, &draw) ? VERDICT_CONFLICT
                               : c == NULL               ? VERDICT_REFUSED
                               : is_in_doubt             ? VERDICT_BLOCKED
                                                         : act(c, &draw);
    result->n = result_at;
    if (verdict == VERDICT_BLOCKED) return ST_LOCKED;
    uint8_t rest[16];
    if (verdict == VERDICT_OK) {
        put_u64(rest, (uint64_t)c->sum);
        put_u64(rest + 8, c->state);
    }
    txn_answer_put(verdict, read.number, bytes_of(rest, verdict == VERDICT_OK ? sizeof rest : 0), result);
    return ST_OK;
}

/* ---- life ---- */

void counters_tick(struct counters *cs, uint64_t now_ns)
{
    struct link *next;
    for (struct link *k = list_first(&cs->all); k != NULL; k = next) {
        struct counter *c = CONTAINER_OF(k, struct counter, link);
        next = list_next(&cs->all, k);
        if (now_ns < c->used_ns + REST_NS) continue;
        if (is_settled(c) || now_ns >= c->used_ns + GIVE_UP_NS) counter_drop(cs, c);
        else settle(c);
    }
    if (now_ns >= cs->paused_until_ns) counters_resume(cs);
}

bool counters_settle(struct counters *cs, uint64_t pause_ns)
{
    bool settled = true;
    for (struct link *k = list_first(&cs->all); k != NULL; k = list_next(&cs->all, k)) {
        struct counter *c = CONTAINER_OF(k, struct counter, link);
        settle(c);
        settled = settled && !c->is_writing;
    }
    if (cs->paused_until_ns == 0) cs->paused_until_ns = now_of(cs) + pause_ns;
    return settled;
}

void counters_resume(struct counters *cs)
{
    if (cs->paused_until_ns != 0) host_wake(cs->replica);
    cs->paused_until_ns = 0;
}

void counters_init(struct counters *cs, struct replica *r)
{
    *cs = (struct counters){.replica = r, .last_state = env_random_u64(r->host->env)};
    cs->by_key.seed = env_random_u64(r->host->env);
    list_init(&cs->all);
}

void counters_deinit(struct counters *cs)
{
    while (!list_empty(&cs->all)) counter_drop(cs, CONTAINER_OF(list_first(&cs->all), struct counter, link));
    bytes_map_deinit(&cs->by_key);
}
