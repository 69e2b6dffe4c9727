/* await.c - reads that wait until they have something to say: what blocking commands rest on.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A REPLICA_AWAIT is a read op that answers nil (or a nil array) while there is nothing. It is run as any read; if it says nil it
 * stays here, and is run again when an applied entry has written the head of a key that it names. Nobody polls.
 *
 * Lines: those who want the same things, of which each goes to one of them (a group's entries), stand in a line by when their
 * client began to wait. Only the first is looked at. When there is something it is told, and leaves to fetch it by a write, which
 * changes the key: then the next is looked at. So it is if its gate says that it will not come, or after GRACE_NS (its node is gone).
 *
 * Who follows a table (model/kv_changes.h) waits for all keys that begin in some way, and is run again when one of them is written.
 *
 * A TXN_OP_AWAIT says VERDICT_BLOCKED in place of nil. When its time is over it gets that answer, and its reader sends a newer position.
 *
 * An await ends after its wait_ms, with nil: the gate asks again, so that nothing is kept here for a gate that is gone. Who follows a
 * table is told up to when there was nothing, so that whoever asks next need not look there again. */
#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/kv/kv_build.h"
#include "model/kv/kv_changes.h"
#include "model/kv/kv_written.h"
#include "model/txn/txn_await.h"
#include "replica/host/host_internal.h"
#include "replica/serve/long_awaits.h"
#include "table/place.h"

#define WRITTEN_NS NS_PER_S /* a KV_WRITTEN waits no longer, because its reader takes silence for a loss */
#define GRACE_NS   (100 * NS_PER_MS)
#define CHECK_NS   NS_PER_S /* between looks for those whose time is over, at most */
#define LATE_NS \
    (250 * NS_PER_MS) /* an await ends so much after its time: with others, and well before its gate gives it up */

/* A reader of a feed will have to go through all that came since its position, which also pins the history. So in a partition that has
 * applied so many entries meanwhile, it waits only for so long. */
#define BUSY_ENTRIES 2000u
#define BUSY_FEED_NS (20 * NS_PER_S)

struct await_line {
    struct list waiting; /* struct await, the longest waiting first */
    uint64_t id;
    uint64_t told_ns; /* when the last one left to fetch something that is perhaps still there; 0: none has */
};

/* Those who wait for one key. */
struct await_place {
    struct list keys; /* struct await_key */
    uint64_t hash;    /* of the head row's key, or of a prefix: two that share it are woken too often */
};

struct await_key {
    struct link link;
    struct await *await;
    uint64_t hash;
    struct await_place *place;
};

struct await {
    struct replica *replica;
    struct replica_request *request; /* NULL: it was answered while its read was under way */
    struct replica_request read;
    struct link all, due, in_line;
    struct await_line *line; /* NULL: none */
    uint64_t since_ns, until_ns;
    bool reading, changed, over;
    bool follows; /* changes */
    bool was_woken;
    enum await_subject subject;                    /* of a TXN_OP_AWAIT */
    hlc_t pinned;                                  /* the position of an AWAIT_FEED; else UINT64_MAX */
    uint64_t began_index, looked_index, looked_ns; /* what was applied when it came, and at its last look */
    struct buf op;
    struct await_key *keys;
    size_t key_count, key_cap;
};

static uint64_t row_hash(struct bytes row) { return hash64(row, 0); }

/* Of a prefix only so much counts here. */
#define PREFIX_MAX 63u
/* In place of a hash: the place of those that every entry wakes. */
#define ANY_ENTRY  1u

static uint64_t prefix_hash(struct bytes key, size_t n) { return hash64(bytes_of(key.p, n), 1 + n); }

static void queue(struct await *a)
{
    if (a->reading || link_linked(&a->due)) return;
    list_push_back(&queues(a->replica)->awaits_due, &a->due);
    host_wake(a->replica);
}

static void want_look(struct await *a)
{
    a->changed = true;
    queue(a);
}

/* Something may be there for the line: its first is looked at. */
static void line_look(struct await_line *line)
{
    line->told_ns = 0;
    struct link *first = list_first(&line->waiting);
    if (first != NULL) want_look(CONTAINER_OF(first, struct await, in_line));
}

/* ---- coming and going ---- */

static enum status nothing_here(void *ctx, struct bytes row, struct bytes *out)
{
    (void)ctx;
    (void)row;
    (void)out;
    return ST_NOT_READY;
}

static void add_hash(struct await *a, uint64_t hash)
{
    if (a->key_count == a->key_cap) {
        a->key_cap = a->key_cap != 0 ? 2 * a->key_cap : 1;
        a->keys = mem_realloc(a->keys, a->key_cap * sizeof *a->keys);
    }
    a->keys[a->key_count++] = (struct await_key){.await = a, .hash = hash};
}

/* Of the rows that the op reads, the heads are what it waits for. */
static void add_key(void *ctx, struct bytes lo, struct bytes hi, bool more)
{
    struct row_parts p;
    (void)more;
    if (hi.n == 0 && row_parse(lo, &p) && p.space == SPACE_HEAD) add_hash(ctx, row_hash(lo));
}

static void add_prefix(void *ctx, struct bytes prefix)
{
    struct await *a = ctx;
    struct replica *r = a->replica;
    size_t n = MIN(prefix.n, PREFIX_MAX);
    add_hash(a, prefix_hash(prefix, n));
    queues(r)->await_lengths |= 1ull << n;
}

static void enter_places(struct await *a)
{
    struct map *places = &queues(a->replica)->awaited;
    for (size_t i = 0; i < a->key_count; i++) {
        uint64_t hash = a->keys[i].hash;
        struct await_place *p = map_get(places, hash);
        if (p == NULL) {
            p = mem_zalloc(sizeof *p);
            p->hash = hash;
            list_init(&p->keys);
            map_set(places, hash, p);
        }
        a->keys[i].place = p;
        list_push_back(&p->keys, &a->keys[i].link);
    }
}

static void enter_line(struct await *a, uint32_t id)
{
    struct replica *r = a->replica;
    struct await_line *line = map_get(&queues(r)->await_lines, id);
    if (id == 0) return;
    if (line == NULL) {
        line = mem_zalloc(sizeof *line);
        line->id = id;
        list_init(&line->waiting);
        map_set(&queues(r)->await_lines, id, line);
    }
    struct link *before = list_last(&line->waiting);
    while (before != NULL && CONTAINER_OF(before, struct await, in_line)->since_ns > a->since_ns)
        before = before->prev != &line->waiting.head ? before->prev : NULL;
    link_insert_after(before != NULL ? before : &line->waiting.head, &a->in_line);
    a->line = line;
}

enum status await_begin(struct replica *r, struct replica_request *q)
{
    struct host *h = r->host;
    struct op op;
    if (h->awaits >= h->limits.awaits_max) return ST_OVERLOADED;
    if (!op_decode(q->op, &op) || !(op.flags & OP_READ)) return ST_INVALID;
    uint64_t now = host_now(h);
    struct await *a = mem_zalloc(sizeof *a);
    a->replica = r;
    a->request = q;
    a->until_ns = now + q->wait_ms * NS_PER_MS;
    a->since_ns = now - MIN(now, q->waited_ms * NS_PER_MS);
    buf_put_bytes(&a->op, q->op);
    struct op_view view = {.table = r->table, .by = r->by, .get = nothing_here};
    struct bytes prefix;
    if (queues(r)->awaited.count == 0) queues(r)->await_lengths = 0; /* of those that have gone */
    op_reads(&op, &view, add_key, a);
    a->follows = kv_changes_awaits(&op, &prefix);
    if (a->follows && a->key_count == 0) add_prefix(a, prefix);
    if (op.opcode == KV_WRITTEN) {
        a->follows = true;
        a->until_ns = now + WRITTEN_NS;
        add_prefix(a, BYTES_LIT(""));
    }
    a->subject = txn_await_prefixes(&op, add_prefix, a);
    if (a->subject == AWAIT_VERSIONS) add_hash(a, ANY_ENTRY);
    if (a->subject != AWAIT_NOTHING) a->follows = !MUTATION("wakeup_lost_in_split");
    a->pinned = txn_await_feed_position(&op);
    a->began_index = a->looked_index = r->applied;
    a->looked_ns = now;
    enter_places(a);
    enter_line(a, q->wait_count);
    list_push_back(&queues(r)->awaits, &a->all);
    q->await = a;
    h->awaits++;
    r->await_check_ns = MIN(r->await_check_ns, now + CHECK_NS);
    if (a->subject != AWAIT_NOTHING && MUTATION("wakeup_lost_on_its_way")) return ST_OK;
    /* Who comes anew may find something that nobody was told of; the others of a line are looked at in their turn. */
    if (a->line == NULL || a->line->told_ns == 0) want_look(a);
    return ST_OK;
}

static void leave_line(struct await *a)
{
    struct await_line *line = a->line;
    if (line == NULL) return;
    bool looking = a->changed || a->reading;
    link_remove(&a->in_line);
    a->line = NULL;
    if (!list_empty(&line->waiting)) {
        if (looking && line->told_ns == 0) line_look(line); /* it went before it could see what there is */
        return;
    }
    map_remove(&queues(a->replica)->await_lines, line->id);
    mem_free(line);
}

static void free_await(struct await *a)
{
    buf_deinit(&a->op);
    mem_free(a->keys);
    mem_free(a);
}

static void end(struct await *a, enum status st, struct bytes result)
{
    struct replica *r = a->replica;
    struct replica_request *q = a->request;
    for (size_t i = 0; i < a->key_count; i++) {
        struct await_place *p = a->keys[i].place;
        link_remove(&a->keys[i].link);
        if (!list_empty(&p->keys)) continue;
        map_remove(&queues(r)->awaited, p->hash);
        mem_free(p);
    }
    leave_line(a);
    if (link_linked(&a->due)) link_remove(&a->due);
    link_remove(&a->all);
    r->host->awaits--;
    a->request = NULL;
    q->await = NULL;
    q->consistency.got = (struct receipt){.node_id = r->host->options.node_id, .ts = r->applied_ts};
    q->seen_hi = *replica_serves_to(r);
    q->done(q, st, false, result);
    if (!a->reading) free_await(a); /* else when the read comes back */
}

void await_cancel(struct replica_request *q)
{
    if (q->await != NULL) end(q->await, ST_STOPPED, (struct bytes){0});
}

void await_pass_on(struct replica *r, uint32_t line_id)
{
    struct await_line *line = r->queues != NULL ? map_get(&r->queues->await_lines, line_id) : NULL;
    if (line != NULL && line->told_ns != 0 && !MUTATION("turn_not_passed_on")) line_look(line);
}

void await_end_all(struct replica *r)
{
    if (r->queues == NULL) return;
    for (struct link *k; (k = list_first(&queues(r)->awaits)) != NULL;)
        end(CONTAINER_OF(k, struct await, all), ST_NOT_LEADER, (struct bytes){0});
}

void await_split(struct replica *r)
{
    struct queues *qs = r->queues;
    if (qs == NULL) return;
    for (struct link *k = list_first(&qs->awaits); k != NULL; k = list_next(&qs->awaits, k)) {
        struct await *a = CONTAINER_OF(k, struct await, all);
        if (a->follows || point_compare(&a->request->at, &r->hi) >= 0) want_look(a); /* which finds what has moved */
    }
}

void await_look_again(struct replica *r)
{
    struct queues *qs = r->queues;
    if (qs == NULL) return;
    for (struct link *k = list_first(&qs->awaits); k != NULL; k = list_next(&qs->awaits, k))
        want_look(CONTAINER_OF(k, struct await, all));
}

/* ---- the history that readers of feeds need ---- */

hlc_t awaits_pinned(const struct replica *r)
{
    const struct queues *qs = r->queues;
    hlc_t oldest = UINT64_MAX;
    if (qs == NULL || MUTATION("await_pins_nothing")) return oldest;
    for (struct link *k = list_first(&qs->awaits); k != NULL; k = list_next(&qs->awaits, k))
        oldest = MIN(oldest, CONTAINER_OF(k, struct await, all)->pinned);
    return oldest;
}

void awaits_unpin(struct replica *r, hlc_t time)
{
    struct queues *qs = r->queues;
    if (qs == NULL) return;
    for (struct link *k = list_first(&qs->awaits); k != NULL; k = list_next(&qs->awaits, k)) {
        struct await *a = CONTAINER_OF(k, struct await, all);
        if (a->pinned < time) a->until_ns = 0;
    }
}

/* ---- looking ---- */

/* Each look at a feed goes through all of it since the reader's position, so that reader is answered after the first write. */
static bool waits_on(const struct await *a, struct bytes result)
{
    struct txn_answer answer;
    if (a->subject == AWAIT_NOTHING) return result.n == 1 && (result.p[0] == 'n' || result.p[0] == 'N');
    if (a->over || (a->subject == AWAIT_FEED && a->was_woken)) return false;
    return txn_answer_get(result, &answer) && answer.verdict == VERDICT_BLOCKED;
}

static void judge(struct await *a, enum status st, struct bytes result)
{
    struct await_line *line = a->line;
    if (st == ST_OK && waits_on(a, result)) {
        if (a->changed || a->over) queue(a);
        return;
    }
    if (line != NULL && list_first(&line->waiting) != list_last(&line->waiting)) {
        line->told_ns = host_now(a->replica->host);
        a->replica->await_check_ns = MIN(a->replica->await_check_ns, line->told_ns + GRACE_NS);
    }
    end(a, st, result);
}

static void read_done(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct await *a = CONTAINER_OF(q, struct await, read);
    (void)maybe;
    a->reading = false;
    if (a->request == NULL) free_await(a);
    else judge(a, st, result);
}

/* Its time is over. What it waits for has not come since it looked last: who follows changes is told up to when. */
static void end_with_nothing(struct await *a, struct op *op)
{
    struct buf result = {0};
    struct consistency strong = {0};
    if (a->follows) kv_changes_none(op);
    bool told = a->follows && replica_read_now(a->replica, op, &strong, &result);
    end(a, ST_OK, told ? buf_view(&result) : BYTES_LIT("N"));
    buf_deinit(&result);
}

static void look(struct await *a)
{
    struct replica *r = a->replica;
    struct buf result = {0};
    struct op op;
    struct consistency strong = {0};
    bool ok = op_decode(buf_view(&a->op), &op), changed = a->changed;
    ASSERT(ok && !a->reading);
    a->changed = false;
    a->looked_index = r->applied;
    a->looked_ns = host_now(r->host);
    if (a->over && op.opcode == KV_WRITTEN) written_question_end_wait(&op);
    if (a->over && op.opcode != KV_WRITTEN && a->subject == AWAIT_NOTHING && !(a->follows && changed)) {
        end_with_nothing(a, &op);
    } else if (replica_read_now(r, &op, &strong, &result)) {
        judge(a, ST_OK, buf_view(&result));
    } else {
        a->read = (struct replica_request){
            .kind = REPLICA_READ, .at = a->request->at, .op = buf_view(&a->op), .done = read_done};
        enum status st = replica_submit(r, &a->read);
        if (st == ST_OK) a->reading = true;
        else if (st == ST_OVERLOADED) a->changed = true; /* with the next check */
        else end(a, st, (struct bytes){0});
    }
    buf_deinit(&result);
}

/* The deletion of a range names no key, and so wakes nobody. A long await therefore looks as often as short ones would. */
static void check_position(struct await *a, uint64_t now)
{
    uint64_t applied = a->replica->applied;
    if (applied != a->looked_index && now >= a->looked_ns + TXN_AWAIT_MS * NS_PER_MS) a->changed = true;
    if (a->subject == AWAIT_FEED && applied >= a->began_index + BUSY_ENTRIES)
        a->until_ns = MIN(a->until_ns, a->since_ns + BUSY_FEED_NS);
}

/* Those whose time is over, and lines of which one was told that did not come. */
static void check(struct replica *r, uint64_t now)
{
    struct queues *qs = queues(r);
    uint64_t next_ns = now + CHECK_NS;
    for (struct link *k = list_first(&qs->awaits); k != NULL; k = list_next(&qs->awaits, k)) {
        struct await *a = CONTAINER_OF(k, struct await, all);
        if (a->subject != AWAIT_NOTHING) check_position(a, now);
        a->over = a->until_ns <= now;
        if (a->over || a->changed) queue(a);
        if (!a->over) next_ns = MIN(next_ns, a->until_ns + LATE_NS);
    }
    uint64_t id;
    void *value;
    for (size_t i = 0; map_each(&qs->await_lines, &i, &id, &value);) {
        struct await_line *line = value;
        if (line->told_ns == 0) continue;
        if (line->told_ns + GRACE_NS <= now) line_look(line);
        else next_ns = MIN(next_ns, line->told_ns + GRACE_NS);
    }
    r->await_check_ns = next_ns;
}

void await_run(struct replica *r)
{
    struct queues *qs = r->queues;
    uint64_t now = host_now(r->host);
    struct list due; /* what they cause is for the next turn */
    if (qs == NULL || list_empty(&qs->awaits)) {
        r->await_check_ns = UINT64_MAX;
        return;
    }
    if (r->await_check_ns <= now) check(r, now);
    list_init(&due);
    for (struct link *k; (k = list_pop_front(&qs->awaits_due)) != NULL;) list_push_back(&due, k);
    for (struct link *k; (k = list_pop_front(&due)) != NULL;) look(CONTAINER_OF(k, struct await, due));
}

/* ---- changes ---- */

static void wake(struct replica *r, uint64_t hash)
{
    struct await_place *place = map_get(&queues(r)->awaited, hash);
    if (place == NULL) return;
    for (struct link *k = list_first(&place->keys); k != NULL; k = list_next(&place->keys, k)) {
        struct await *a = CONTAINER_OF(k, struct await_key, link)->await;
        a->was_woken = true;
        if (a->line == NULL) want_look(a);
        else line_look(a->line);
    }
}

void await_changed(struct replica *r, const struct stage *stage)
{
    struct queues *qs = r->queues;
    if (qs == NULL) return;
    struct buf scratch = {0};
    if (qs->awaited.count == 0) return;
    wake(r, ANY_ENTRY);
    for (size_t i = 0; i < stage->count; i++) {
        struct bytes row = stage_key(stage, i);
        struct row_parts p;
        if (!row_parse(row, &p) || p.space != SPACE_HEAD) continue;
        wake(r, row_hash(row));
        if (qs->await_lengths == 0) continue;
        struct bytes key = row_key_of(&p, &scratch);
        for (size_t n = 0; n <= MIN(key.n, PREFIX_MAX); n++)
            if (qs->await_lengths >> n & 1) wake(r, prefix_hash(key, n));
    }
    buf_deinit(&scratch);
}
