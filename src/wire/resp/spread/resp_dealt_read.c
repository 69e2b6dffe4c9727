/* resp_dealt_read.c - streams of round-robin tables read in the order of ids: XRANGE, XREVRANGE, XREAD.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   first round   each place is asked for some entries, and says up to which id there will be no others (its closed id)
 *   merge         the lowest of all first entries is the next, up to the least closed id; a place that has run dry is asked for more
 *
 * So what is held here at a time is a chunk of each place, and the reply. */
#include "base/mem.h"
#include "base/mutation.h"
#include "model/result.h"
#include "wire/resp/spread/resp_dealt.h"

#define PLACES_AT_ONCE 256u
#define CHUNK_ENTRIES  256u
#define CHUNK_BYTES    (256u << 10) /* an answer of a place ends with the entry that reaches it */
#define BEHIND_NS      (5 * NS_PER_S)

struct place {
    struct buf chunk; /* entries, encoded; from `at` on they are still to be merged */
    size_t at;
    uint64_t left;
    struct kv_id id;      /* of the next of them */
    struct bytes entry;   /* … and itself, in chunk */
    struct kv_id go_on;   /* the last id that it answered */
    bool began, ask, out; /* it is to be asked (again); an answer is under way */
    bool more;            /* it has more than it answered */
};

struct wanted {
    size_t at, n; /* the key, in names */
    struct kv_id first, last;
    bool from_now; /* '$': what comes later */
};

struct follow {
    struct resp_job job;
    struct dealt_wait wait;
    struct partitioner by;
    bool reverse, unordered, xread;
    uint64_t count; /* of each key */
    struct buf names;
    struct wanted *keys;
    size_t key_count, key; /* key: the one that is being read */
    struct place *places;
    uint32_t *asked; /* which place a part was for, by its number */
    size_t answers;  /* of the first round that are still to come */
    bool merging;    /* the first round is over */
    struct kv_id closed;
    struct buf entries; /* of the key */
    uint64_t found;
    struct buf streams; /* XREAD: keys that have some, with them */
    uint64_t stream_count;
    bool held;   /* there are entries that are not closed yet */
    bool behind; /* what this connection has added is not closed yet */
};

static struct bytes name_of(const struct follow *f, const struct wanted *k)
{
    return bytes_of(f->names.p + k->at, k->n);
}

/* The next round asks the places to close as far as this id. */
static void want_closed(struct follow *f, struct kv_id id)
{
    f->job.after = MAX(f->job.after, hlc_from_ms(id.ms) + (id.seq >> KV_PLACE_BITS));
}

static void begin_key(struct follow *f)
{
    for (uint32_t i = 0; i < f->by.argument; i++) {
        struct place *p = &f->places[i];
        buf_clear(&p->chunk);
        *p = (struct place){.chunk = p->chunk, .ask = true};
    }
    f->answers = f->by.argument;
    f->merging = false;
    f->closed = KV_ID_MAX;
    f->found = 0;
    buf_clear(&f->entries);
}

/* ---- asking ---- */

static bool follow_part(struct resp_job *j, struct request *r)
{
    struct follow *f = (struct follow *)j;
    if (f->behind || f->key == f->key_count) return false;
    uint32_t i = 0;
    while (i < f->by.argument && !f->places[i].ask) i++;
    if (i == f->by.argument) return false;
    struct place *p = &f->places[i];
    const struct wanted *k = &f->keys[f->key];
    struct kv_id first = k->from_now ? KV_ID_MAX : k->first, last = k->last;
    if (p->began && f->reverse) {
        last = p->go_on;
        if (last.seq-- == 0) last.ms--;
    } else if (p->began) {
        first = p->go_on;
        if (++first.seq == 0) first.ms++;
    }
    /* The parts are as long as one another, nearly: so much of each will do, mostly. */
    uint64_t share = MIN((f->count - f->found) / f->by.argument, CHUNK_ENTRIES) * 2 + 4;
    kv_build_xpart(&r->body, name_of(f, k), f->reverse, first, last, MIN(share, CHUNK_ENTRIES), CHUNK_BYTES);
    dealt_ask(r, f->by, i, KV_XPART, OP_READ);
    if (f->unordered) r->timeout_ns = DEALT_UNREACHED_NS;
    f->asked[j->next % f->by.argument] = i;
    p->ask = false;
    p->out = p->began = true;
    return true;
}

/* ---- merging ---- */

/* The next entry of the place's chunk, if there is one. */
static bool step(struct place *p)
{
    if (p->left == 0) return true;
    struct reader r = reader_of(bytes_of(p->chunk.p + p->at, p->chunk.n - p->at));
    if (!dealt_take(&r, &p->id, &p->entry)) return false;
    p->at += p->entry.n;
    p->left--;
    p->go_on = p->id;
    return true;
}

static bool is_empty(const struct place *p) { return p->entry.n == 0; }

static void malformed(struct resp_job *j)
{
    if (j->error.n == 0) buf_printf(&j->error, "ERR internal error: unexpected result");
    j->stop = true;
}

static void end_key(struct follow *f)
{
    struct wanted *k = &f->keys[f->key];
    if (k->from_now) {
        k->first = f->closed;
        if (++k->first.seq == 0) k->first.ms++;
        k->from_now = false;
    }
    if (f->xread && f->found != 0) {
        result_bulk(&f->streams, name_of(f, k));
        result_array(&f->streams, f->found);
        buf_put_bytes(&f->streams, buf_view(&f->entries));
        f->stream_count++;
    }
    f->key++;
    if (f->key < f->key_count) begin_key(f);
}

/* The place whose entry is next; NULL: there is none, or (*out_dry) one has to be asked first. */
static struct place *next_place(struct follow *f, bool *out_dry)
{
    struct place *best = NULL;
    *out_dry = false;
    for (uint32_t i = 0; i < f->by.argument; i++) {
        struct place *p = &f->places[i];
        if (is_empty(p)) {
            p->ask = p->ask || p->more;
            p->more = false;
            *out_dry = *out_dry || p->ask || p->out;
            continue;
        }
        int order = best != NULL ? kv_id_compare(p->id, best->id) : 0;
        if (best == NULL || (f->reverse ? order > 0 : order < 0)) best = p;
    }
    return best;
}

static void merge(struct follow *f)
{
    struct resp_job *j = &f->job;
    size_t reply_max = j->door->config.reply_max;
    while (f->found < f->count) {
        bool dry;
        struct place *p = next_place(f, &dry);
        if (dry) return; /* follow_part asks */
        if (p == NULL) break;
        bool open = kv_id_compare(p->id, f->closed) > 0 && !MUTATION("dealt_open_entries_read");
        if (open) want_closed(f, p->id);
        f->held = f->held || open;
        if (open && !f->reverse) break;
        if (!open) {
            buf_put_bytes(&f->entries, p->entry);
            f->found++;
        }
        p->entry = (struct bytes){0};
        if (!step(p)) {
            malformed(j);
            return;
        }
        if (f->entries.n + f->streams.n > reply_max) {
            buf_printf(&j->error, "ERR the reply would be larger than %zu bytes: ask for less at a time (COUNT)",
                       reply_max);
            j->stop = true;
            return;
        }
    }
    end_key(f);
}

/* All places have answered once: what is closed is known. */
static void end_round(struct follow *f)
{
    f->merging = true;
    f->behind = !f->unordered && kv_id_compare(f->closed, f->job.cmd->conn->added) < 0;
    if (!f->behind) merge(f);
}

static void one_answered(struct follow *f)
{
    if (f->merging) merge(f);
    else if (--f->answers == 0) end_round(f);
}

static void follow_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct follow *f = (struct follow *)j;
    struct place *p = &f->places[f->asked[number % f->by.argument]];
    struct reader r = reader_of(encoded);
    struct result head, ms, counter, more, entries;
    if (j->cmd->conn == NULL) return;
    if (!result_next(&r, &head) || head.tag != 'a' || head.count != 4 || !result_next(&r, &ms) ||
        !result_next(&r, &counter) || !result_next(&r, &more) || !result_next(&r, &entries)) {
        malformed(j);
        return;
    }
    struct kv_id closed = KV_DEALT_ID((uint64_t)ms.number, counter.number, KV_PLACE_MASK);
    if (!f->merging && kv_id_compare(closed, f->closed) < 0) f->closed = closed;
    p->out = false;
    buf_clear(&p->chunk);
    buf_put(&p->chunk, r.p, reader_left(&r));
    p->at = 0;
    p->left = entries.count;
    p->more = more.number != 0 && entries.count != 0;
    if (step(p)) one_answered(f);
    else malformed(j);
}

static bool follow_missed(struct resp_job *j, size_t number)
{
    struct follow *f = (struct follow *)j;
    bool none = !f->merging && f->answers == 1 && kv_id_compare(f->closed, KV_ID_MAX) == 0; /* not one has answered */
    if (!f->unordered || j->moved || j->cmd->conn == NULL || none) return false;
    f->places[f->asked[number % f->by.argument]].out = false;
    one_answered(f);
    return true;
}

/* ---- waiting ---- */

static void fill_await(struct resp_job *j, size_t at, struct request *r)
{
    struct follow *f = (struct follow *)j;
    const struct wanted *k = &f->keys[at / f->by.argument];
    struct kv_id after = k->first;
    if (after.seq-- == 0) after.ms--;
    struct kv_read_key key = {.key = name_of(f, k), .from = KV_FROM_ID, .id = after};
    kv_build_xread(&r->body, 0, 1, (struct bytes){0}, (struct bytes){0}, &key, 1);
    dealt_ask(r, f->by, (uint32_t)(at % f->by.argument), KV_XREAD_WAIT, OP_READ);
}

static bool follow_again(struct resp_job *j)
{
    struct follow *f = (struct follow *)j;
    if (f->wait.over) return false;
    bool blocks = f->xread && f->wait.is.asked && f->stream_count == 0;
    if (f->behind && env_now_ns(j->door->env) - f->wait.since_ns > BEHIND_NS && !f->wait.is.asked) {
        buf_printf(&j->error, "UNAVAILABLE not executed: a partition's clock is behind what this connection has added");
        return false;
    }
    if (!f->behind && !blocks) return false;
    if (f->behind || f->held) dealt_wait_moment(&f->wait);
    else dealt_wait_for(&f->wait, f->key_count * f->by.argument, fill_await);
    if (!f->behind) f->key = 0;
    f->behind = f->held = false;
    begin_key(f);
    return true;
}

static void follow_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct follow *f = (struct follow *)j;
    struct buf result = {0};
    if (f->wait.error != NULL && f->stream_count == 0) {
        resp_put_errorf(out, "%s", f->wait.error);
        return;
    }
    bool none = f->xread ? f->stream_count == 0 : f->count == 0; /* asked for none: as Redis */
    if (none) result_nil_array(&result);
    else if (f->xread) result_keyed(&result, f->stream_count);
    else result_array(&result, f->found);
    buf_put_bytes(&result, buf_view(f->xread ? &f->streams : &f->entries));
    resp_put_result(out, proto, buf_view(&result));
    buf_deinit(&result);
}

static void follow_free(struct resp_job *j)
{
    struct follow *f = (struct follow *)j;
    dealt_wait_end(&f->wait);
    for (uint32_t i = 0; i < f->by.argument; i++) buf_deinit(&f->places[i].chunk);
    mem_free(f->places);
    mem_free(f->asked);
    mem_free(f->keys);
    buf_deinit(&f->names);
    buf_deinit(&f->entries);
    buf_deinit(&f->streams);
    mem_free(f);
}

/* ---- beginning ---- */

static void want(struct follow *f, struct bytes key, struct kv_id first, struct kv_id last, bool from_now)
{
    f->keys[f->key_count++] = (struct wanted){f->names.n, key.n, first, last, from_now};
    buf_put_bytes(&f->names, key);
}

/* The op that the command would be on another table says what is wanted. */
static void take_wanted(struct follow *f, struct reader r)
{
    if (!f->xread) {
        struct bytes key = reader_lp(&r);
        f->reverse = reader_u8(&r) != 0;
        struct kv_id first = kv_take_id(&r), last = kv_take_id(&r);
        f->count = reader_u64(&r);
        f->keys = mem_alloc(sizeof *f->keys);
        want(f, key, first, last, false);
        return;
    }
    reader_u8(&r);
    f->count = reader_u64(&r);
    if (f->count == 0) f->count = UINT64_MAX;
    reader_lp(&r);
    reader_lp(&r);
    uint64_t keys = reader_varint(&r);
    f->keys = mem_alloc(keys * sizeof *f->keys);
    for (uint64_t i = 0; i < keys; i++) {
        struct bytes key = reader_lp(&r);
        bool from_now = reader_u8(&r) == KV_FROM_LAST;
        struct kv_id first = kv_take_id(&r);
        if (kv_id_compare(first, KV_ID_MAX) != 0 && ++first.seq == 0) first.ms++;
        want(f, key, first, KV_ID_MAX, from_now);
    }
}

void resp_dealt_read(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                     bool unordered)
{
    struct buf body = {0}, error = {0};
    struct resp_cmd *cmd = resp_conn_barrier(c, command, false);
    if (cmd == NULL) return;
    struct command_op op = resp_conn_op(c, &body, &error);
    enum status st = command->build(argv, argc, &op);
    ASSERT(st == ST_OK);
    struct follow *f = mem_zalloc(sizeof *f);
    f->by = c->by;
    f->unordered = unordered;
    f->xread = op.opcode == KV_XREAD;
    take_wanted(f, reader_of(buf_view(&body)));
    f->places = mem_zalloc(f->by.argument * sizeof *f->places);
    f->asked = mem_alloc(f->by.argument * sizeof *f->asked);
    want_closed(f, c->added);
    if (f->count != 0) begin_key(f);
    else f->key = f->key_count;
    f->job.part = follow_part;
    f->job.result = follow_result;
    f->job.missed = follow_missed;
    f->job.again = follow_again;
    f->job.reply = follow_reply;
    f->job.free = follow_free;
    dealt_wait_begin(&f->wait, &f->job, cmd, &op.wait);
    buf_deinit(&body);
    buf_deinit(&error);
    resp_job_start(&f->job, cmd, MIN(f->by.argument, PLACES_AT_ONCE));
}
