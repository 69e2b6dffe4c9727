/* salter.c - drives the salting and unsalting of keys.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A job is one state of one key: the steps of its script, in order; or the repairs that a recovery has left in that state.
 * Each step sends its requests and ends when all are answered.
 *
 * The key's seal is in the catalog, and its partition's floor is in epochs of the catalog: the key is sealed under an epoch at which it was
 * SPREADING or to be resealed, and unsealed under a later one.
 * A table of parts is used once, so its seals and floors are constants.
 *
 *   state      what the driver does
 *   preparing  Seals the empty parts
 *              Front ends: Use the key
 *   spreading  Seals the key, copies its value, unseals the parts
 *              Front ends: Wait
 *   salted     Rests
 *              Front ends: Use the parts
 *   folding    Seals the parts, copies their value, unseals the key, drops the parts
 *              Front ends: Wait
 *   given up   Unseals the key, drops the parts
 *              Front ends: Wait
 *
 * The driver needs no fencing. Copies are idempotent, and each step names its seal. Unsealing raises a floor in the
 * partition, which refuses late seals. The driver waits 0.2 seconds before the first seal, because a front end cannot
 * rebuild a command that is already an op.
 *
 * A recovery or restore can roll the logs of the key, the parts and the catalog back to different moments. The
 * catalog's state then decides which side has the value, and marks the key for repair:
 *
 * - If a part lost its majority, the key's old value is spread again. Only parts that still have their first seal
 *   accept it. This is why the key keeps its old value while it is salted.
 * - If the key's partition lost its majority, the key gets a new seal, which discards its value and voids earlier ops.
 *
 * The catalog refuses driver steps from before the recovery. */
#include "router/admin/salter.h"

#include "base/diag.h"
#include "base/mem.h"
#include "model/kv/kv_build.h"
#include "model/kv/move/kv_seal.h"
#include "model/result.h"

#define RETRY_NS     (50 * NS_PER_MS)
#define SPREAD_NS    (3 * NS_PER_S) /* then salting is given up */
#define ELEMENTS_MAX 100000u        /* what is larger is not tried */
#define GIVE_BYTES   (64u << 10)

enum { SEAL_FILL = 1, SEAL_FOLD = 2 }; /* of parts */

enum step {
    STEP_GRACE,
    STEP_SEAL_KEY,
    STEP_RESEAL_KEY,
    STEP_SEAL_PARTS,
    STEP_CLEAR_KEY, /* of what it had before it was salted: the parts may have nothing to give */
    STEP_COPY,
    STEP_SUM, /* a counter is taken in one piece */
    STEP_UNSEAL_KEY,
    STEP_UNSEAL_PARTS,
    STEP_RECORD, /* the last one */
};

static const struct script {
    enum salt_state next;
    uint8_t steps[7];
} scripts[] = {
    [SALT_PREPARING] = {SALT_SPREADING, {STEP_SEAL_PARTS, STEP_RECORD}},
    [SALT_SPREADING] = {SALT_SALTED, {STEP_GRACE, STEP_SEAL_KEY, STEP_COPY, STEP_SUM, STEP_UNSEAL_PARTS, STEP_RECORD}},
    [SALT_FOLDING] = {SALT_NONE,
                      {STEP_GRACE, STEP_SEAL_PARTS, STEP_CLEAR_KEY, STEP_COPY, STEP_SUM, STEP_UNSEAL_KEY, STEP_RECORD}},
    [SALT_GIVEN_UP] = {SALT_NONE, {STEP_UNSEAL_KEY, STEP_RECORD}},
};

/* By enum salt_repair. To refill is to spread once more: only parts that have not been unsealed since they were prepared take anything. */
static const uint8_t repair_steps[][5] = {
    [SALT_REFILL] = {STEP_COPY, STEP_SUM, STEP_UNSEAL_PARTS, STEP_RECORD},
    [SALT_RESEAL] = {STEP_RESEAL_KEY, STEP_RECORD},
    [SALT_REFILL | SALT_RESEAL] = {STEP_COPY, STEP_SUM, STEP_UNSEAL_PARTS, STEP_RESEAL_KEY, STEP_RECORD},
};

/* The key, or one of its parts. */
struct holder {
    struct request request;
    struct job *job;
    uint32_t table;
    struct point at;
    struct kv_seal seal;
    struct buf items; /* lp each: what it is to take */
    uint64_t count;
};

struct job {
    struct link link;
    struct salter *salter;
    uint32_t id; /* of the parts' table */
    struct salt salt;
    struct partitioner by;
    uint64_t epoch;      /* the latest at which the key is known to be in this state */
    uint64_t lost_epoch; /* a recovery may undo steps: then the job begins anew */
    const uint8_t *step;
    struct holder key, *parts;
    size_t running;
    bool failed, abandoned;
    struct env_timer timer;
    uint64_t began_ns;
    hlc_t sealed_ts;
    uint32_t source;         /* COPY: which one gives, … */
    struct buf cursor, next; /* … from where, and from where once that is taken */
    __int128 sum;
    bool any;          /* something is in the sum */
    struct buf reason; /* why it is given up; empty: it is not */
};

struct salter {
    struct gate *gate;
    struct list jobs;
    uint64_t grace_ns;
    bool stopped;
};

static void step_ended(struct job *j);

static bool spreads(const struct job *j) { return j->salt.state == SALT_SPREADING; }
static bool repairs(const struct job *j) { return j->salt.repairs != 0; }
static bool folds(const struct job *j) { return j->salt.state == SALT_FOLDING && !repairs(j); }
static uint64_t now_of(const struct job *j) { return env_now_ns(env_loop_env(gate_loop(j->salter->gate))); }

/* ---- requests ---- */

static void take_items(struct job *j, struct reader in);

/* Is "STALE" an answer to go on with? After a recovery the catalog may be behind a part, which is filled already; and a key that is
 * no longer as its salting sealed it has nothing to refill parts with. */
static bool may_be_stale(const struct job *j)
{
    return j->salt.state == SALT_PREPARING ? *j->step == STEP_SEAL_PARTS : repairs(j) && *j->step == STEP_COPY;
}

static bool begins(struct bytes text, struct bytes word)
{
    return text.n >= word.n && bytes_equal(bytes_of(text.p, word.n), word);
}

static void answered(struct request *r)
{
    struct holder *h = CONTAINER_OF(r, struct holder, request);
    struct job *j = h->job;
    struct reader in = reader_of(r->result);
    struct result first = {0};
    bool ok = r->status == ST_OK && result_next(&in, &first) && first.tag != 'e';
    buf_clear(&r->body);
    if (!ok && may_be_stale(j) && begins(first.bytes, BYTES_LIT(KV_SEAL_STALE))) buf_clear(&j->next);
    else if (!ok) j->failed = true;
    if (!ok && spreads(j) && r->opcode == KV_SEAL && begins(first.bytes, BYTES_LIT(KV_SEAL_DENIED)))
        buf_put(&j->reason, first.bytes.p + strlen(KV_SEAL_DENIED), first.bytes.n - strlen(KV_SEAL_DENIED));
    if (ok && r->opcode == KV_SEAL) j->sealed_ts = MAX(j->sealed_ts, (hlc_t)first.number);
    if (ok && r->opcode == KV_SEALED_GIVE && !j->abandoned) take_items(j, in);
    if (--j->running == 0) step_ended(j);
}

/* Its body is built. */
static void send(struct holder *h, uint16_t opcode)
{
    struct job *j = h->job;
    bool read = opcode == KV_SEALED_GIVE, catalog = opcode == CATALOG_SALT_STEP;
    h->request = (struct request){.kind = read ? REQUEST_READ : REQUEST_WRITE,
                                  .table = catalog ? TABLE_CATALOG : h->table,
                                  .at = catalog ? (struct point){0} : h->at,
                                  .opcode = opcode,
                                  .op_flags = (read ? OP_READ : 0) | (h != &j->key ? OP_PLACED : 0),
                                  .body = h->request.body,
                                  .timeout_ns = spreads(j) ? SPREAD_NS / 2 : 0,
                                  .done = answered};
    j->running++;
    gate_submit(j->salter->gate, &h->request);
}

static void seal(struct holder *h, uint64_t epoch, uint64_t elements_max)
{
    kv_build_seal(&h->request.body, &h->seal, epoch, elements_max);
    send(h, KV_SEAL);
}

/* What the targets do from now on is later than all that the sources did, also in the milliseconds of a stream's ids. */
static void unseal(struct holder *h, uint64_t epoch)
{
    hlc_t sealed_ts = h->job->sealed_ts;
    kv_build_unseal(&h->request.body, &h->seal, epoch, sealed_ts != 0 ? hlc_from_ms(hlc_ms(sealed_ts) + 1) : 0);
    send(h, KV_UNSEAL);
}

static void take(struct holder *h)
{
    kv_build_sealed_take(&h->request.body, &h->seal, h->count, buf_view(&h->items));
    buf_clear(&h->items);
    h->count = 0;
    send(h, KV_SEALED_TAKE);
}

/* ---- copying ---- */

static uint32_t sources_of(const struct job *j) { return folds(j) ? j->by.argument : 1; }

static void give(struct job *j)
{
    struct holder *h = folds(j) ? &j->parts[j->source] : &j->key;
    struct kv_seal source = h->seal;
    if (!folds(j)) source.seal = j->id; /* the key's first: under no other it has what was spread */
    kv_build_sealed_give(&h->request.body, &source, GIVE_BYTES, buf_view(&j->cursor));
    send(h, KV_SEALED_GIVE);
}

static void add_item(struct holder *h, struct bytes item)
{
    buf_put_lp(&h->items, item);
    h->count++;
}

static void deal_item(struct job *j, struct bytes item)
{
    uint32_t place = kv_item_place(j->by, item);
    if (folds(j)) add_item(&j->key, item);
    else if (place != KV_ALL_PLACES) add_item(&j->parts[place], item);
    else
        for (uint32_t i = 0; i < j->by.argument; i++) add_item(&j->parts[i], item);
}

static void send_items(struct job *j)
{
    if (j->key.count != 0) take(&j->key);
    for (uint32_t i = 0; i < j->by.argument; i++)
        if (j->parts[i].count != 0) take(&j->parts[i]);
}

/* The rest of what GIVE has answered. */
static void take_items(struct job *j, struct reader in)
{
    struct result next, items, item;
    if (!result_next(&in, &next) || !result_next(&in, &items)) {
        j->failed = true;
        return;
    }
    buf_clear(&j->next);
    buf_put_bytes(&j->next, next.bytes);
    for (uint64_t i = 0; i < items.count && result_next(&in, &item); i++) {
        if (kv_item_add(item.bytes, &j->sum)) j->any = true;
        else deal_item(j, item.bytes);
    }
    send_items(j);
}

static void send_sum(struct job *j)
{
    struct buf item = {0};
    kv_item_put_number(&item, j->sum);
    deal_item(j, buf_view(&item));
    buf_deinit(&item);
    send_items(j);
}

/* A page has been taken. True: it was the last of the last source. */
static bool turn_page(struct job *j)
{
    buf_clear(&j->cursor);
    buf_put_bytes(&j->cursor, buf_view(&j->next));
    j->source += j->cursor.n == 0;
    return j->source == sources_of(j);
}

/* ---- steps ---- */

static void record(struct job *j)
{
    enum salt_state next = j->reason.n != 0 ? SALT_GIVEN_UP : scripts[j->salt.state].next;
    if (repairs(j)) next = j->salt.state;
    catalog_op_salt_step(&j->key.request.body, j->id, j->epoch, next, buf_view(&j->reason));
    send(&j->key, CATALOG_SALT_STEP);
}

static void begin_step(struct job *j)
{
    j->failed = false;
    switch ((enum step) * j->step) {
    case STEP_GRACE: break;
    case STEP_SEAL_KEY: seal(&j->key, j->epoch, ELEMENTS_MAX); break;
    case STEP_RESEAL_KEY: seal(&j->key, j->epoch, KV_SEAL_DISCARDS); break;
    case STEP_SEAL_PARTS:
        for (uint32_t i = 0; i < j->by.argument; i++) seal(&j->parts[i], j->parts[i].seal.seal, UINT64_MAX);
        break;
    case STEP_CLEAR_KEY: take(&j->key); break;
    case STEP_COPY: give(j); break;
    case STEP_SUM:
        if (j->any) send_sum(j);
        break;
    case STEP_UNSEAL_KEY: unseal(&j->key, j->epoch); break;
    case STEP_UNSEAL_PARTS:
        for (uint32_t i = 0; i < j->by.argument; i++) unseal(&j->parts[i], SEAL_FOLD);
        break;
    case STEP_RECORD: record(j); break;
    }
    if (j->running != 0) return;
    env_timer_start(&j->timer, *j->step == STEP_GRACE ? j->salter->grace_ns : 0);
    j->step++;
}

static void on_timer(struct env_timer *timer) { begin_step(CONTAINER_OF(timer, struct job, timer)); }

static void holder_deinit(struct holder *h)
{
    buf_deinit(&h->request.body);
    buf_deinit(&h->items);
}

static void job_free(struct job *j)
{
    holder_deinit(&j->key);
    for (uint32_t i = 0; i < j->by.argument; i++) holder_deinit(&j->parts[i]);
    link_remove(&j->link);
    buf_deinit(&j->cursor);
    buf_deinit(&j->next);
    buf_deinit(&j->reason);
    mem_free(j->parts);
    mem_free(j);
}

/* Not while the catalog is being told: it may have the key for salted already. */
static void give_up_if_late(struct job *j)
{
    if (spreads(j) && *j->step != STEP_RECORD && j->reason.n == 0 && now_of(j) - j->began_ns > SPREAD_NS)
        buf_printf(&j->reason,
                   "the key's value could not be moved within %llu s: try again when the nodes are less busy",
                   SPREAD_NS / NS_PER_S);
    while (j->reason.n != 0 && *j->step != STEP_RECORD) j->step++;
}

/* The next one begins from the timer: the request that was answered last is still the gate's. */
static void step_ended(struct job *j)
{
    if (j->abandoned) {
        job_free(j);
        return;
    }
    if (!j->failed && *j->step == STEP_RECORD) { /* the job ends when this node has that catalog */
        diag(DIAG_INFO, "salt.step table=%u parts=%u state=%u repairs=%u given_up=%d ms=%llu", j->salt.of, j->id,
             j->salt.state, j->salt.repairs, j->reason.n != 0,
             (unsigned long long)((now_of(j) - j->began_ns) / NS_PER_MS));
        return;
    }
    if (!j->failed && (*j->step != STEP_COPY || turn_page(j))) j->step++;
    give_up_if_late(j);
    env_timer_start(&j->timer, j->failed ? RETRY_NS : 0);
}

/* ---- which there are ---- */

static void begin(struct salter *s, const struct catalog *c, const struct catalog_table *parts)
{
    const struct catalog_table *t = catalog_table(c, parts->salt.of);
    if (t == NULL) return;
    struct job *j = mem_alloc(sizeof *j);
    *j = (struct job){.salter = s,
                      .id = parts->id,
                      .salt = parts->salt,
                      .by = parts->is.by,
                      .epoch = c->epoch,
                      .lost_epoch = c->lost_epoch};
    uint8_t type = j->by.kind == SALTED_COUNTERS ? KV_STRING : j->by.kind == SALTED_SETS ? KV_TYPE_SET : KV_STREAM;
    struct kv_seal of_key = {salt_key(&j->salt), t->rows, type, j->salt.seal};
    struct kv_seal of_part = {of_key.key, parts->rows, type, folds(j) ? SEAL_FOLD : SEAL_FILL};
    j->key = (struct holder){.job = j, .table = t->id, .seal = of_key};
    place_of(t->is.by, of_key.key, &j->key.at);
    j->parts = mem_alloc(j->by.argument * sizeof *j->parts);
    for (uint32_t i = 0; i < j->by.argument; i++)
        j->parts[i] = (struct holder){
            .job = j, .table = parts->id, .at = point_of_slot(dealt_slot(j->by, i)), .seal = of_part};
    j->step = repairs(j) ? repair_steps[j->salt.repairs] : scripts[j->salt.state].steps;
    j->began_ns = now_of(j);
    list_push_back(&s->jobs, &j->link);
    env_timer_init(gate_loop(s->gate), &j->timer, on_timer);
    env_timer_start(&j->timer, 0);
}

static void abandon(struct job *j)
{
    j->abandoned = true;
    env_timer_stop(&j->timer);
    if (j->running == 0) job_free(j);
}

static bool has_job(const struct salter *s, uint32_t id)
{
    for (struct link *l = list_first(&s->jobs); l != NULL; l = list_next(&s->jobs, l)) {
        const struct job *j = CONTAINER_OF(l, struct job, link);
        if (j->id == id && !j->abandoned) return true;
    }
    return false;
}

void salter_drive(struct salter *s, const struct catalog *c, bool leads)
{
    struct link *next;
    leads = leads && !s->stopped;
    for (struct link *l = list_first(&s->jobs); l != NULL; l = next) {
        struct job *j = CONTAINER_OF(l, struct job, link);
        const struct catalog_table *parts = leads ? catalog_table(c, j->id) : NULL;
        next = list_next(&s->jobs, l);
        if (parts != NULL && parts->salt.state == j->salt.state && parts->salt.repairs == j->salt.repairs &&
            c->lost_epoch == j->lost_epoch)
            j->epoch = c->epoch;
        else abandon(j);
    }
    for (size_t i = 0; leads && i < c->table_count; i++) {
        const struct catalog_table *t = &c->tables[i];
        bool rests = (t->salt.state == SALT_SALTED && t->salt.repairs == 0) || catalog_table_is_dropped(t);
        if (t->salt.of != 0 && !rests && !has_job(s, t->id)) begin(s, c, t);
    }
}

struct salter *salter_new(struct gate *g, uint64_t grace_ns)
{
    struct salter *s = mem_zalloc(sizeof *s);
    s->gate = g;
    s->grace_ns = grace_ns;
    list_init(&s->jobs);
    return s;
}

void salter_stop(struct salter *s)
{
    if (s == NULL) return;
    s->stopped = true;
    salter_drive(s, NULL, false);
}

void salter_free(struct salter *s)
{
    ASSERT(s == NULL || list_empty(&s->jobs));
    mem_free(s);
}
