/* kv.c - the key-value model: dispatch, and what an op reads.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/kv.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "model/kv/move/kv_deal.h"
#include "model/kv/move/kv_handover.h"
#include "model/kv/move/kv_seal.h"
#include "model/kv/multi/kv_merge.h"
#include "model/kv/stream/kv_stream.h"
#include "model/kv/types/kv_json.h"
#include "model/kv/types/kv_type.h"
#include "model/kv/types/kv_zset.h"
#include "model/op_list.h"
#include "model/op_table.h"
#include "model/op_version.h"
#include "model/view/history_view.h"

#define HANDLER(opcode, run, ...) [(opcode)-OPCODE_KV] = (run),
static enum status (*const handlers[OPCODE_CATALOG - OPCODE_KV])(struct kv_run *run) = {KV_OPS(HANDLER)};

/* NULL: it is no op of this model. A sub-op may have any opcode. */
static const struct op_row *kv_row(uint16_t opcode)
{
    const struct op_row *row = op_row(opcode);
    return (opcode & 0xff00) == OPCODE_KV && row->effect != EFFECT_UNKNOWN ? row : NULL;
}

void kv_run_init(struct kv_run *run, const struct op *op, struct op_view *view, struct kv_made *made, struct buf *out)
{
    run->view = view;
    run->op = op;
    run->body = reader_of(op->body);
    run->out = out;
    run->now_ms = hlc_ms(view->ts);
    run->made = made;
    run->writing = view->put != NULL;
    run->nested = false;
    run->temps = NULL;
    run->row = (struct buf){0};
}

void kv_run_deinit(struct kv_run *run)
{
    struct kv_temp *next;
    for (struct kv_temp *t = run->temps; t != NULL; t = next) {
        next = t->next;
        buf_deinit(&t->buf);
        mem_free(t);
    }
    run->temps = NULL;
    buf_deinit(&run->row);
}

struct buf *kv_temp(struct kv_run *run)
{
    struct kv_temp *t = mem_zalloc(sizeof *t);
    t->next = run->temps;
    run->temps = t;
    return &t->buf;
}

uint64_t kv_incarnation(struct kv_run *run)
{
    ASSERT(run->writing);
    return run->view->ts + run->made->incarnations++;
}

#define HELD_MAX (1ull << 30)

bool kv_may_hold(struct kv_run *run, uint64_t bytes)
{
    if (bytes <= HELD_MAX - MIN(run->made->copied, HELD_MAX)) {
        run->made->copied += bytes;
        return true;
    }
    kv_error(run, "ERR a transaction can't copy more than 1 GiB: do it outside of MULTI");
    return false;
}

enum status kv_malformed(struct kv_run *run) { return kv_error(run, "ERR malformed operation"); }

enum status kv_wrong_type(struct kv_run *run)
{
    return kv_error(run, "WRONGTYPE Operation against a key holding the wrong kind of value");
}

enum status kv_error(struct kv_run *run, const char *text)
{
    result_error(run->out, "%s", text);
    return ST_OK;
}

#define DEPTH_MAX 3 /* of sub-ops: in an EFFECT or IF_THEN, in a MULTI, in a ONCE */

/* Calls each with an op's sub-ops (ONCE, MULTI, EFFECT, IF_THEN); stops at what is malformed. */
static void each_sub_op(const struct op *op, void (*each)(void *ctx, const struct op *sub), void *ctx)
{
    struct reader r = reader_of(op->body);
    if (op->opcode == KV_EFFECT) {
        reader_lp(&r);
    } else if (op->opcode == KV_IF_THEN) {
        reader_lp(&r);
        reader_u8(&r);
        reader_lp(&r);
    } else {
        uint64_t watches = reader_varint(&r);
        for (uint64_t i = 0; i < watches && !r.failed; i++) {
            reader_lp(&r);
            reader_u64(&r);
        }
    }
    uint64_t count = reader_varint(&r);
    for (uint64_t i = 0; i < count && !r.failed; i++) {
        struct op sub;
        struct bytes encoded = reader_lp(&r);
        if (!r.failed && op_decode(encoded, &sub)) each(ctx, &sub);
    }
}

struct sum_ctx {
    uint64_t sum;
    unsigned depth;
};

static uint64_t timestamps(const struct op *op, unsigned depth);

static void sum_each(void *ctx, const struct op *sub)
{
    struct sum_ctx *c = ctx;
    c->sum += timestamps(sub, c->depth);
}

/* How many incarnations an op can make, at least 1. A body of n bytes names at most n keys. */
static uint64_t timestamps(const struct op *op, unsigned depth)
{
    switch ((enum op_timestamps)op_row(op->opcode)->timestamps) {
    case TIMESTAMPS_ONE:
    case TIMESTAMPS_PIECE: break; /* a transaction's op is not run as a sub-op */
    case TIMESTAMPS_TWO: return 2;
    case TIMESTAMPS_PAIRS: {
        struct reader r = reader_of(op->body);
        uint64_t pairs = reader_varint(&r);
        return pairs <= reader_left(&r) && pairs != 0 ? pairs : 1;
    }
    case TIMESTAMPS_RECORDS: {
        struct reader r = reader_of(op->body);
        reader_u64(&r);
        uint64_t records = reader_varint(&r), sum = 1; /* one for what a replica knows of itself */
        for (; records != 0 && reader_left(&r) != 0 && !r.failed; records--)
            sum += 1 + kv_deal_timestamps(reader_lp(&r));
        return sum;
    }
    case TIMESTAMPS_ITEMS: return kv_sealed_take_timestamps(op);
    case TIMESTAMPS_SUB_OPS: {
        if (depth == DEPTH_MAX) return 1;
        struct sum_ctx c = {.depth = depth + 1};
        each_sub_op(op, sum_each, &c);
        return MAX(c.sum, 1);
    }
    }
    return 1;
}

static uint64_t kv_timestamps(const struct op *op) { return timestamps(op, 0); }

static hlc_t kv_above(const struct op *op)
{
    bool has = op_has(op->opcode, OP_ENDS_WITH_TIME) && op->body.n > 8;
    return has ? get_u64(op->body.p + op->body.n - 8) : 0;
}

static bool kv_grows(const struct op *op) { return op_has(op->opcode, OP_OWN_ENTRY); }

struct newest_search {
    unsigned depth;
    uint16_t opcode;
};

static void find_newest(void *ctx, const struct op *op)
{
    struct newest_search *s = ctx;
    if ((op->opcode & 0xff00) != OPCODE_KV) return;
    s->opcode = MAX(s->opcode, op->opcode);
    if (op_row(op->opcode)->keys < KEYS_IF_THEN || s->depth == DEPTH_MAX) return;
    s->depth++;
    each_sub_op(op, find_newest, s);
    s->depth--;
}

uint16_t kv_newest_opcode(const struct op *op)
{
    struct newest_search s = {0};
    find_newest(&s, op);
    return s.opcode;
}

/* Applying reads this, so the boundary never moves. */
bool kv_has_type_op(const struct op *op) { return kv_newest_opcode(op) >= KV_LENGTH; }

/* A pass over the keys that an op names. */
struct keys_ctx {
    bool (*each)(void *ctx, struct bytes key); /* false: stop */
    void *ctx;
    unsigned depth;
    bool stopped;
    bool read; /* the key given to each is only read */
};

static void keys_one(struct keys_ctx *c, const struct reader *r, struct bytes key)
{
    if (!r->failed && !c->stopped && !c->each(c->ctx, key)) c->stopped = true;
}

static void keys_of(void *ctx, const struct op *op)
{
    struct keys_ctx *c = ctx;
    const struct op_row *row = kv_row(op->opcode);
    struct reader r = reader_of(op->body);
    if (row == NULL || c->stopped) return;
    c->read = row->effect == EFFECT_READS || op->opcode == KV_MULTI; /* a MULTI's own keys are those watched */
    switch (row->keys) {
    case KEYS_BODY: keys_one(c, &r, op->body); break;
    case KEYS_TWO: keys_one(c, &r, reader_lp(&r)); /* fall through */
    case KEYS_FIRST: keys_one(c, &r, reader_lp(&r)); break;
    case KEYS_LIST:
    case KEYS_PAIRS: {
        uint64_t count = reader_varint(&r);
        for (uint64_t i = 0; i < count && !r.failed && !c->stopped; i++) {
            keys_one(c, &r, reader_lp(&r));
            if (row->keys == KEYS_PAIRS) reader_lp(&r);
        }
        break;
    }
    case KEYS_READ: {
        struct kv_read_key one;
        struct kv_read read;
        kv_read_head(&r, &read);
        for (uint64_t i = 0; i < read.keys && !r.failed && !c->stopped; i++) {
            kv_take_read_key(&r, &one);
            keys_one(c, &r, one.key);
        }
        break;
    }
    case KEYS_RECORDS: {
        reader_u64(&r);
        uint64_t count = reader_varint(&r);
        for (uint64_t i = 0; i < count && !r.failed && !c->stopped; i++) {
            struct reader record = reader_of(reader_lp(&r));
            keys_one(c, &record, reader_lp(&record));
        }
        break;
    }
    case KEYS_IF_THEN:
    case KEYS_MULTI: {
        uint64_t watches = row->keys == KEYS_MULTI ? reader_varint(&r) : 1;
        for (uint64_t i = 0; i < watches && !r.failed && !c->stopped; i++) {
            keys_one(c, &r, reader_lp(&r));
            reader_u64(&r);
        }
    } /* fall through */
    case KEYS_EFFECT:
        if (c->depth == DEPTH_MAX) break;
        c->depth++;
        each_sub_op(op, keys_of, c);
        c->depth--;
        break;
    default: break;
    }
}

struct effects {
    enum op_effect all;
    unsigned depth;
};

static void add_effect(void *ctx, const struct op *op)
{
    struct effects *e = ctx;
    enum op_effect effect = (enum op_effect)op_row(op->opcode)->effect;
    if (effect != EFFECT_BY_BODY) {
        e->all = op_effect_of_both(e->all, effect);
    } else if (e->depth == DEPTH_MAX || kv_row(op->opcode) == NULL) {
        e->all = EFFECT_GROWS;
    } else {
        if (op->opcode == KV_ONCE) e->all = op_effect_of_both(e->all, EFFECT_NOTES); /* it keeps its id */
        e->depth++;
        each_sub_op(op, add_effect, e);
        e->depth--;
    }
}

enum op_effect kv_effect(const struct op *op)
{
    struct effects e = {EFFECT_READS};
    add_effect(&e, op);
    return e.all;
}

static bool key_fits(void *ctx, struct bytes key) { return key.n <= KV_KEY_MAX; }

_Static_assert(KV_ANSWER_MAX == 576 << 20 && KV_ANSWER_MAX > KV_STRING_MAX, "as the error says");

#define UNCOUNTED_MAX 128 /* bytes of a sub-op's result: about those of an error in its place */

/* Runs the op of `run`. */
static enum status dispatch(struct kv_run *run)
{
    const struct op_row *row = kv_row(run->op->opcode);
    if (row == NULL) return ST_VERSION;
    enum status (*handler)(struct kv_run *) = handlers[run->op->opcode - OPCODE_KV];
    bool read = row->effect == EFFECT_READS;
    bool may_only_read = read || run->op->opcode == KV_MULTI; /* whose ops are checked here in turn */
    if (handler == NULL || (!may_only_read && !run->writing)) return kv_malformed(run);
    if (!read && row->keys < KEYS_MULTI) {
        struct keys_ctx keys = {.each = key_fits};
        keys_of(&keys, run->op);
        if (keys.stopped) return kv_error(run, "ERR a key is longer than 65535 bytes");
    }
    size_t before = run->out->n;
    uint64_t answered = run->made->answered;
    enum status st = handler(run);
    /* A read that gives no values (XPENDING, XINFO) does not ask, but a MULTI may repeat it any number of times. */
    bool uncounted = st == ST_OK && run->nested && read && run->made->answered == answered;
    if (uncounted && run->out->n - before > UNCOUNTED_MAX) st = kv_answers(run, run->out->n - before);
    if (st != ST_NO_MEMORY) return st;
    run->out->n = before;
    if (run->made->answer_max < KV_ANSWER_MAX)
        return kv_error(run, "ERR the reply would be larger than client-memory: ask for less at a time");
    return kv_error(
        run, "ERR the reply would be larger than 576 MiB: ask for less at a time (GETRANGE, HSCAN, SCAN, COUNT)");
}

void kv_limit_answer(struct op *op, uint64_t bytes)
{
    if (!op_has(op->opcode, OP_MANY_VALUES) || bytes >= KV_ANSWER_MAX) return;
    op->flags |= OP_LIMITED;
    op->answer_mib = (uint16_t)MAX(bytes >> 20, 1);
}

enum status kv_run_nested(struct kv_run *outer, const struct op *op, struct buf *out)
{
    struct kv_run run;
    kv_run_init(&run, op, outer->view, outer->made, out);
    run.nested = true;
    size_t before = out->n;
    enum status st = dispatch(&run);
    kv_run_deinit(&run);
    if (st != ST_OK) out->n = before;
    return st;
}

/* ---- what an op will read ---- */

struct reads_ctx {
    struct op_view *view;
    struct buf row, end;
    bool more; /* rows hang on the heads named */
    unsigned depth;
    op_reads_each each;
    void *ctx;
};

static bool reads_head(void *ctx, struct bytes key)
{
    struct reads_ctx *c = ctx;
    if (!key_fits(NULL, key)) return true;
    buf_clear(&c->row);
    row_head(&c->row, c->view->table, c->view->by, key);
    c->each(c->ctx, buf_view(&c->row), (struct bytes){0}, c->more);
    return true;
}

/* Of a key that is a hash or a long string, and in memory. */
static bool reads_incarnation(struct reads_ctx *c, struct bytes key, uint8_t type, struct kv_head *out)
{
    struct bytes value;
    if (!key_fits(NULL, key)) return false;
    buf_clear(&c->row);
    row_head(&c->row, c->view->table, c->view->by, key);
    return c->view->get(c->view->ctx, buf_view(&c->row), &value) == ST_OK && kv_head_decode(value, out) &&
           out->type == type;
}

static void reads_element(struct reads_ctx *c, const struct point *at, uint64_t incarnation)
{
    buf_clear(&c->row);
    row_prefix(&c->row, c->view->table, at, SPACE_ELEMENT);
    buf_put_be64(&c->row, incarnation);
}

static void reads_fields(struct reads_ctx *c, const struct op *op)
{
    struct kv_head h;
    struct reader r = reader_of(op->body);
    struct bytes key = reader_lp(&r);
    bool member = op->opcode == KV_SADD || op->opcode == KV_SREM;
    uint16_t opcode = kv_unordered_opcode(op->opcode);
    bool pairs = opcode == KV_HSET || opcode == KV_HMSET || opcode == KV_HSETNX;
    bool sorted = opcode == KV_ZADD || opcode == KV_ZREM;
    if (r.failed || !reads_incarnation(c, key, sorted ? KV_TYPE_ZSET : member ? KV_TYPE_SET : KV_HASH, &h)) return;
    if (opcode == KV_ZADD) reader_u8(&r); /* its flags */
    struct point at;
    place_of(c->view->by, key, &at);
    uint64_t count = opcode == KV_HINCR ? 1 : reader_varint(&r);
    for (uint64_t i = 0; i < count; i++) {
        if (opcode == KV_ZADD) reader_u64(&r); /* the score */
        struct bytes field = reader_lp(&r);
        if (r.failed || !key_fits(NULL, field)) return;
        reads_element(c, &at, h.incarnation);
        if (sorted) buf_put_u8(&c->row, ZSET_MEMBER_TAG);
        buf_put_be48(&c->row, key_hash48(field));
        buf_put_bytes(&c->row, field);
        c->each(c->ctx, buf_view(&c->row), (struct bytes){0}, false);
        if (pairs) reader_lp(&r);
    }
}

/* The first and the last of the pieces that a change touches: those between them are overwritten whole. */
static void reads_pieces(struct reads_ctx *c, const struct op *op)
{
    struct kv_head h;
    struct reader r = reader_of(op->body);
    struct bytes key = reader_lp(&r);
    if (r.failed || !reads_incarnation(c, key, KV_LONG, &h)) return;
    if (op->opcode != KV_SETBIT) reader_u64(&r); /* length_max */
    uint64_t offset = op->opcode == KV_APPEND ? h.count : reader_u64(&r);
    uint64_t n = op->opcode == KV_SETBIT ? 1 : reader_left(&r);
    if (op->opcode == KV_SETBIT) offset /= 8;
    if (r.failed || n == 0 || offset > KV_STRING_MAX) return;
    struct point at;
    place_of(c->view->by, key, &at);
    uint64_t pieces[2] = {offset / KV_PIECE, (offset + n - 1) / KV_PIECE};
    for (int i = 0; i < 2; i++) {
        if (i == 1 && pieces[1] == pieces[0]) break;
        reads_element(c, &at, h.incarnation);
        buf_put_be32(&c->row, (uint32_t)pieces[i]);
        c->each(c->ctx, buf_view(&c->row), (struct bytes){0}, false);
    }
}

static void reads_garbage(struct reads_ctx *c, const struct op *op)
{
    struct reader r = reader_of(op->body);
    struct point at = point_get(&r);
    uint64_t incarnation = reader_u64(&r);
    if (r.failed || at.slot > SLOT_ORDERED || incarnation == UINT64_MAX) return; /* the op will be refused */
    buf_clear(&c->row);
    row_garbage(&c->row, c->view->table, &at, incarnation);
    c->each(c->ctx, buf_view(&c->row), (struct bytes){0}, false);
    reads_element(c, &at, incarnation);
    buf_clear(&c->end);
    row_prefix(&c->end, c->view->table, &at, SPACE_ELEMENT);
    buf_put_be64(&c->end, incarnation + 1);
    c->each(c->ctx, buf_view(&c->row), buf_view(&c->end), false);
}

/* What a replica of a multi table knows of itself: the sums that a change of this key changes, too. */
static void reads_sums(struct reads_ctx *c, struct bytes key)
{
    struct kv_head h;
    struct point at;
    uint8_t name[KV_TREE_NAME];
    if (!reads_incarnation(c, BYTES_LIT(""), KV_HASH, &h)) return;
    place_of(c->view->by, BYTES_LIT(""), &at);
    for (unsigned level = 0; level <= KV_TREE_LEVELS; level++) {
        struct bytes field = bytes_of(name, level < KV_TREE_LEVELS ? KV_TREE_NAME : 0);
        if (field.n != 0) kv_tree_name(level, key_hash48(key), name);
        reads_element(c, &at, h.incarnation);
        buf_put_be48(&c->row, key_hash48(field));
        buf_put_bytes(&c->row, field);
        c->each(c->ctx, buf_view(&c->row), (struct bytes){0}, false);
    }
}

static bool reads_sums_each(void *ctx, struct bytes key)
{
    if (key.n != 0) reads_sums(ctx, key); /* else it is where they are */
    return true;
}

/* What hangs on heads, and what background work goes through. */
static void reads_elements(void *ctx, const struct op *op)
{
    struct reads_ctx *c = ctx;
    switch ((enum kv_prefetch)op_row(op->opcode)->prefetch) {
    case PREFETCH_HEADS: break;
    case PREFETCH_FIELDS: reads_fields(c, op); break;
    case PREFETCH_PIECES: reads_pieces(c, op); break;
    case PREFETCH_GARBAGE: reads_garbage(c, op); break;
    case PREFETCH_REGISTER: reads_head(c, BYTES_LIT("")); /* fall through */
    case PREFETCH_SUMS: keys_of(&(struct keys_ctx){.each = reads_sums_each, .ctx = c}, op); break;
    case PREFETCH_TAKEN:
        if (op->flags & OP_PLACED) keys_of(&(struct keys_ctx){.each = reads_sums_each, .ctx = c}, op);
        break;
    case PREFETCH_STREAM: stream_reads(op, c->view, c->each, c->ctx); break;
    case PREFETCH_SUB_OPS:
        if (c->depth == DEPTH_MAX) break;
        c->depth++;
        each_sub_op(op, reads_elements, c);
        c->depth--;
        break;
    }
}

static void kv_reads(const struct op *op, struct op_view *view, op_reads_each each, void *ctx)
{
    struct reads_ctx c = {
        .view = view, .more = op_row(op->opcode)->prefetch != PREFETCH_HEADS, .each = each, .ctx = ctx};
    struct keys_ctx keys = {.each = reads_head, .ctx = &c};
    keys_of(&keys, op);
    reads_elements(&c, op);
    buf_deinit(&c.row);
    buf_deinit(&c.end);
}

struct named_ctx {
    struct keys_ctx keys;
    op_keys_each each;
    void *ctx;
};

static bool key_named(void *ctx, struct bytes key)
{
    struct named_ctx *c = ctx;
    return c->each(c->ctx, key, c->keys.read);
}

static void kv_keys(const struct op *op, op_keys_each each, void *ctx)
{
    struct named_ctx c = {.keys = {.each = key_named, .ctx = &c}, .each = each, .ctx = ctx};
    keys_of(&c.keys, op);
}

static bool key_here(void *ctx, struct bytes key)
{
    const struct op_view *view = ctx;
    struct point at;
    place_of(view->by, key, &at);
    return op_here(view, &at);
}

struct sealed_ctx {
    struct kv_run run;
    enum status status;
    bool sealed;
};

static bool key_unsealed(void *ctx, struct bytes key)
{
    struct sealed_ctx *c = ctx;
    struct kv_key k;
    if (!key_fits(NULL, key)) return true;
    c->status = kv_open_stored(&c->run, &k, key);
    c->sealed = c->status == ST_OK && k.head.seal != 0;
    return c->status == ST_OK && !c->sealed;
}

/* Reads of the past have the counters of now. */
static bool may_have_sealed(const struct op_view *view) { return view->counters->sealed != 0 || view->as_of; }

enum status kv_names_sealed(const struct op *op, struct op_view *view, bool *out)
{
    *out = false;
    if (!may_have_sealed(view) || op_has(op->opcode, OP_PASSES_SEALS)) return ST_OK;
    struct sealed_ctx c = {.status = ST_OK};
    kv_run_init(&c.run, op, view, NULL, NULL);
    keys_of(&(struct keys_ctx){.each = key_unsealed, .ctx = &c}, op);
    kv_run_deinit(&c.run);
    *out = c.sealed && !MUTATION(view->by.kind == PLACED ? "sealed_part_served" : "sealed_key_served");
    return c.status;
}

static enum status run_on(const struct op *op, struct op_view *view, struct buf *out)
{
    struct kv_made made = kv_made_for(op);
    struct kv_run run;
    kv_run_init(&run, op, view, &made, out);
    enum status st = dispatch(&run);
    kv_run_deinit(&run);
    ASSERT(st != ST_OK || made.incarnations <= op_timestamps(op));
    return st;
}

struct together_ctx {
    struct partitioner by;
    struct bytes first;
    bool any;
};

static bool key_together(void *ctx, struct bytes key)
{
    struct together_ctx *c = ctx;
    if (c->any) return place_together(c->by, c->first, key);
    c->any = true;
    c->first = key;
    return true;
}

/* With history, if the partition keeps it. */
static enum status run_kept(const struct op *op, struct op_view *view, struct buf *out)
{
    if (!view->keep_history || view->put == NULL || op_has(op->opcode, OP_CLEANS)) return run_on(op, view, out);
    struct history_writer writer;
    history_writer_init(&writer, view);
    enum status st = run_on(op, &writer.view, out);
    if (st == ST_OK) history_writer_end(&writer);
    if (writer.status != ST_OK) st = writer.status; /* what it changed was not in memory: not decided */
    history_writer_deinit(&writer);
    return st;
}

/* In a partition that hands its keys over, or takes them. */
static enum status run_handing_over(const struct op *op, const struct op_row *row, struct op_view *view,
                                    struct buf *out)
{
    const struct handover *h = &view->counters->handover;
    bool gathers = op->opcode == KV_TAKE &&
                   h->state != HANDOVER_TAKING; /* a replica of a multi table, before it gives */
    if (op_has(op->opcode, OP_HANDS_OVER) && !gathers) return run_on(op, view, out);
    if (op_has(op->opcode, OP_CLEANS)) return run_kept(op, view, out);
    if (!gathers && (!handover_serves(h) || h->state == HANDOVER_OPEN) &&
        !(MUTATION("handover_without_closing") && h->state == HANDOVER_CLOSED)) {
        handover_refuse(h, out);
        return ST_OK;
    }
    /* Who has all keys in each place has them together. */
    if (row->keys > KEYS_FIRST && view->by.kind != PLACED && h->by.kind != EVERYWHERE) {
        struct together_ctx c = {.by = h->by};
        struct keys_ctx keys = {.each = key_together, .ctx = &c};
        keys_of(&keys, op);
        if (keys.stopped) {
            result_error(out,
                         "CROSSSLOT the table is being repartitioned, and these keys will not lie together any more");
            return ST_OK;
        }
    }
    if (view->put == NULL) return run_on(op, view, out);
    struct note_writer writer;
    note_writer_init(&writer, view);
    enum status st = run_kept(op, &writer.view, out);
    if (writer.status != ST_OK) st = writer.status;
    note_writer_deinit(&writer);
    return st;
}

static enum status kv_model_run(const struct op *op, struct op_view *view, struct buf *out)
{
    const struct op_row *row = kv_row(op->opcode);
    if (row == NULL) return ST_VERSION;
    /* With several keys: all are in the partition, or nothing is begun. (A handler checks its first key itself.) */
    if (row->keys > KEYS_FIRST) {
        struct keys_ctx keys = {.each = key_here, .ctx = view};
        keys_of(&keys, op);
        if (keys.stopped) return ST_STALE;
    }
    if (may_have_sealed(view)) {
        bool sealed;
        enum status st = kv_names_sealed(op, view, &sealed);
        if (sealed) result_sealed(out);
        if (sealed || st != ST_OK) return st;
    }
    uint8_t state = view->counters->handover.state;
    /* The givers of one that is open may be opened again, and change when a key ends. */
    bool expires = op_has(op->opcode, OP_EXPIRES_KEYS);
    if (state != HANDOVER_NONE && (state != HANDOVER_OPEN || expires)) return run_handing_over(op, row, view, out);
    return run_kept(op, view, out);
}

const struct op_model kv_model = {
    .name = "kv",
    .run = kv_model_run,
    .reads = kv_reads,
    .keys = kv_keys,
    .timestamps = kv_timestamps,
    .above = kv_above,
    .grows = kv_grows,
    .evaluate = kv_evaluate,
    .version = kv_head_version,
};
