/* kv.c - the key-value model: its table of ops, and what an op reads.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/kv.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "model/kv/move/kv_deal.h"
#include "model/kv/move/kv_handover.h"
#include "model/kv/move/kv_seal.h"
#include "model/kv/multi/kv_merge.h"
#include "model/kv/stream/kv_stream.h"
#include "model/kv/types/kv_type.h"
#include "model/view/history_view.h"

#define AT(opcode) [(opcode)-OPCODE_KV]
static const struct kv_row_op ops[KV_OPCODE_END - OPCODE_KV] = {
    AT(KV_GET) = {kv_op_get, true, KEYS_BODY},
    AT(KV_SET) = {kv_op_set, false, KEYS_FIRST},
    AT(KV_GETDEL) = {kv_op_getdel, false, KEYS_BODY},
    AT(KV_GETEX) = {kv_op_getex, false, KEYS_FIRST},
    AT(KV_APPEND) = {kv_op_append, false, KEYS_FIRST},
    AT(KV_STRLEN) = {kv_op_strlen, true, KEYS_BODY},
    AT(KV_SETRANGE) = {kv_op_setrange, false, KEYS_FIRST},
    AT(KV_GETRANGE) = {kv_op_getrange, true, KEYS_FIRST},
    AT(KV_INCR) = {kv_op_incr, false, KEYS_FIRST},
    AT(KV_INCR_FLOAT) = {NULL, false, KEYS_FIRST},
    AT(KV_MGET) = {kv_op_mget, true, KEYS_LIST},
    AT(KV_MSET) = {kv_op_mset, false, KEYS_PAIRS},
    AT(KV_MSETNX) = {kv_op_mset, false, KEYS_PAIRS},
    AT(KV_LCS) = {kv_op_lcs, true, KEYS_TWO},
    AT(KV_GETBIT) = {kv_op_getbit, true, KEYS_FIRST},
    AT(KV_SETBIT) = {kv_op_setbit, false, KEYS_FIRST},
    AT(KV_BITCOUNT) = {kv_op_bitcount, true, KEYS_FIRST},
    AT(KV_BITPOS) = {kv_op_bitpos, true, KEYS_FIRST},
    AT(KV_BITOP) = {kv_op_bitop, false, KEYS_LIST},
    AT(KV_BITFIELD) = {kv_op_bitfield, false, KEYS_FIRST},
    AT(KV_BITFIELD_RO) = {kv_op_bitfield, true, KEYS_FIRST},
    AT(KV_DEL) = {kv_op_del, false, KEYS_LIST},
    AT(KV_EXISTS) = {kv_op_exists, true, KEYS_LIST},
    AT(KV_TYPE) = {kv_op_type, true, KEYS_BODY},
    AT(KV_TTL) = {kv_op_ttl, true, KEYS_FIRST},
    AT(KV_EXPIRE) = {kv_op_expire, false, KEYS_FIRST},
    AT(KV_PERSIST) = {kv_op_persist, false, KEYS_BODY},
    AT(KV_RENAME) = {kv_op_rename, false, KEYS_TWO},
    AT(KV_RENAMENX) = {kv_op_rename, false, KEYS_TWO},
    AT(KV_COPY) = {kv_op_copy, false, KEYS_TWO},
    AT(KV_OBJECT) = {kv_op_object, true, KEYS_FIRST},
    AT(KV_SORT) = {kv_op_sort, true, KEYS_BODY},
    AT(KV_SORT_STORE) = {kv_op_sort_store, false, KEYS_TWO},
    AT(KV_SORT_PART) = {kv_op_sort, true, KEYS_FIRST},
    AT(KV_VERSION) = {kv_op_version, true, KEYS_BODY},
    AT(KV_HSET) = {kv_op_hset, false, KEYS_FIRST},
    AT(KV_HMSET) = {kv_op_hset, false, KEYS_FIRST},
    AT(KV_HSETNX) = {kv_op_hset, false, KEYS_FIRST},
    AT(KV_HGET) = {kv_op_hget, true, KEYS_FIRST},
    AT(KV_HMGET) = {kv_op_hmget, true, KEYS_FIRST},
    AT(KV_HDEL) = {kv_op_hdel, false, KEYS_FIRST},
    AT(KV_HLEN) = {kv_op_hlen, true, KEYS_BODY},
    AT(KV_HEXISTS) = {kv_op_hget, true, KEYS_FIRST},
    AT(KV_HSTRLEN) = {kv_op_hget, true, KEYS_FIRST},
    AT(KV_HGETALL) = {kv_op_hgetall, true, KEYS_FIRST},
    AT(KV_HINCR) = {kv_op_hincr, false, KEYS_FIRST},
    AT(KV_HINCR_FLOAT) = {NULL, false, KEYS_FIRST},
    AT(KV_HRANDFIELD) = {kv_op_hrandfield, true, KEYS_FIRST},
    AT(KV_HSCAN) = {kv_op_hscan, true, KEYS_FIRST},
    AT(KV_SADD) = {kv_op_sadd, false, KEYS_FIRST},
    AT(KV_SREM) = {kv_op_srem, false, KEYS_FIRST},
    AT(KV_SISMEMBER) = {kv_op_sismember, true, KEYS_FIRST},
    AT(KV_SMISMEMBER) = {kv_op_smismember, true, KEYS_FIRST},
    AT(KV_SCARD) = {kv_op_scard, true, KEYS_BODY},
    AT(KV_SMEMBERS) = {kv_op_smembers, true, KEYS_BODY},
    AT(KV_SRANDMEMBER) = {kv_op_hrandfield, true, KEYS_FIRST},
    AT(KV_SPOP) = {kv_op_spop, false, KEYS_FIRST},
    AT(KV_SSCAN) = {kv_op_hscan, true, KEYS_FIRST},
    AT(KV_SMOVE) = {kv_op_smove, false, KEYS_TWO},
    AT(KV_SCOMBINE) = {kv_op_scombine, true, KEYS_LIST},
    AT(KV_SSTORE) = {kv_op_sstore, false, KEYS_LIST},
    AT(KV_SCAN) = {kv_op_scan, true, KEYS_NONE},
    AT(KV_KEYS) = {kv_op_keys, true, KEYS_NONE},
    AT(KV_DBSIZE) = {kv_op_dbsize, true, KEYS_NONE},
    AT(KV_RANDOMKEY) = {kv_op_randomkey, true, KEYS_NONE},
    AT(KV_FLUSH) = {kv_op_flush, false, KEYS_NONE},
    AT(KV_MULTI) = {kv_op_multi, false, KEYS_MULTI},
    AT(KV_EFFECT) = {kv_op_effect, false, KEYS_EFFECT},
    AT(KV_ONCE) = {kv_op_once, false, KEYS_MULTI},
    AT(KV_OUTCOME) = {kv_op_outcome, true, KEYS_BODY},
    AT(KV_CLEAN) = {kv_op_clean, false, KEYS_NONE},
    AT(KV_EXPIRE_SWEEP) = {kv_op_expire_sweep, false, KEYS_NONE},
    AT(KV_GARBAGE_FIND) = {kv_op_garbage_find, true, KEYS_NONE},
    AT(KV_EXPIRED_FIND) = {kv_op_expired_find, true, KEYS_NONE},
    AT(KV_RETENTION) = {kv_op_retention, false, KEYS_NONE},
    AT(KV_HISTORY_FIND) = {kv_op_history_find, true, KEYS_NONE},
    AT(KV_HISTORY_DROP) = {kv_op_history_drop, false, KEYS_NONE},
    AT(KV_XADD) = {kv_op_xadd, false, KEYS_FIRST},
    AT(KV_XTRIM) = {kv_op_xtrim, false, KEYS_FIRST},
    AT(KV_XDEL) = {kv_op_xdel, false, KEYS_FIRST},
    AT(KV_XLEN) = {kv_op_xlen, true, KEYS_BODY},
    AT(KV_XRANGE) = {kv_op_xrange, true, KEYS_FIRST},
    AT(KV_XPART) = {kv_op_xpart, true, KEYS_FIRST},
    AT(KV_XOLDEST) = {kv_op_xoldest, true, KEYS_FIRST},
    AT(KV_XSETID) = {kv_op_xsetid, false, KEYS_FIRST},
    AT(KV_XREAD) = {kv_op_xread, true, KEYS_READ},
    AT(KV_XREAD_WAIT) = {kv_op_xread, true, KEYS_READ},
    AT(KV_XLAST) = {kv_op_xlast, true, KEYS_READ},
    AT(KV_XGROUP_CREATE) = {kv_op_xgroup_create, false, KEYS_FIRST},
    AT(KV_XGROUP_SETID) = {kv_op_xgroup_setid, false, KEYS_FIRST},
    AT(KV_XGROUP_DESTROY) = {kv_op_xgroup_destroy, false, KEYS_FIRST},
    AT(KV_XGROUP_ADD_CONSUMER) = {kv_op_xgroup_add_consumer, false, KEYS_FIRST},
    AT(KV_XGROUP_DEL_CONSUMER) = {kv_op_xgroup_del_consumer, false, KEYS_FIRST},
    AT(KV_XREADGROUP) = {kv_op_xreadgroup, false, KEYS_READ},
    AT(KV_XREADY) = {kv_op_xready, true, KEYS_READ},
    AT(KV_XACK) = {kv_op_xack, false, KEYS_FIRST},
    AT(KV_XPENDING) = {kv_op_xpending, true, KEYS_FIRST},
    AT(KV_XPENDING_RANGE) = {kv_op_xpending_range, true, KEYS_FIRST},
    AT(KV_XCLAIM) = {kv_op_xclaim, false, KEYS_FIRST},
    AT(KV_XAUTOCLAIM) = {kv_op_xautoclaim, false, KEYS_FIRST},
    AT(KV_XINFO_STREAM) = {kv_op_xinfo_stream, true, KEYS_FIRST},
    AT(KV_XINFO_GROUPS) = {kv_op_xinfo_groups, true, KEYS_BODY},
    AT(KV_XINFO_CONSUMERS) = {kv_op_xinfo_consumers, true, KEYS_FIRST},
    AT(KV_REFUSE) = {kv_op_refuse, true, KEYS_LIST},
    AT(KV_RANGE) = {kv_op_range, true, KEYS_NONE},
    AT(KV_MIDDLE) = {kv_op_middle, true, KEYS_NONE},
    AT(KV_HANDOVER) = {kv_op_handover, false, KEYS_NONE},
    AT(KV_GIVE) = {kv_op_give, true, KEYS_NONE},
    AT(KV_FORGET) = {kv_op_forget, false, KEYS_NONE},
    AT(KV_TAKE) = {kv_op_take, false, KEYS_RECORDS},
    AT(KV_LACKS) = {kv_op_lacks, true, KEYS_RECORDS},
    AT(KV_SEAL) = {kv_op_seal, false, KEYS_FIRST},
    AT(KV_SEALED_GIVE) = {kv_op_sealed_give, true, KEYS_FIRST},
    AT(KV_SEALED_TAKE) = {kv_op_sealed_take, false, KEYS_FIRST},
    AT(KV_UNSEAL) = {kv_op_unseal, false, KEYS_FIRST},
    AT(KV_CHANGES) = {kv_op_changes, true, KEYS_NONE},
    AT(KV_KEY_CHANGES) = {kv_op_key_changes, true, KEYS_FIRST},
    AT(KV_MERGE_WRITE) = {kv_op_merge_write, false, KEYS_TWO},
    AT(KV_MERGE) = {kv_op_merge, false, KEYS_TWO},
    AT(KV_MERGE_PAGE) = {kv_op_merge_page, true, KEYS_NONE},
    AT(KV_MERGE_SUMS) = {kv_op_merge_sums, true, KEYS_FIRST},
    AT(KV_MERGE_FENCE) = {kv_op_merge_fence, false, KEYS_FIRST},
    AT(KV_MERGE_FORGET) = {kv_op_merge_forget, false, KEYS_PAIRS},
    AT(KV_REGISTER) = {kv_op_register, false, KEYS_FIRST},
    AT(KV_REGISTER_READ) = {kv_op_register, true, KEYS_FIRST},
    AT(KV_LOCK) = {kv_op_lock, false, KEYS_FIRST},
    AT(KV_UNLOCK) = {kv_op_unlock, false, KEYS_FIRST},
    AT(KV_LOCK_RENEW) = {kv_op_lock_renew, true, KEYS_FIRST},
    AT(KV_LOCK_FREE) = {kv_op_lock_free, true, KEYS_FIRST},
    AT(KV_LOCK_HOLDERS) = {kv_op_lock_holders, true, KEYS_BODY},
    AT(KV_LOCK_FIND) = {kv_op_lock_find, true, KEYS_NONE},
    AT(KV_IF) = {kv_op_if, false, KEYS_FIRST},
    AT(KV_ELSE) = {NULL, false, KEYS_NONE},
    AT(KV_IF_THEN) = {kv_op_if_then, false, KEYS_IF_THEN},
};

static const struct kv_row_op *op_row(uint16_t opcode)
{
    if (kv_is_type_opcode(opcode)) return kv_type_op(opcode);
    return opcode > OPCODE_KV && opcode < KV_OPCODE_END ? &ops[opcode - OPCODE_KV] : NULL;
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
    switch (op->opcode) {
    case KV_MSET:
    case KV_MSETNX: {
        struct reader r = reader_of(op->body);
        uint64_t pairs = reader_varint(&r);
        return pairs <= reader_left(&r) && pairs != 0 ? pairs : 1;
    }
    case KV_TAKE: {
        struct reader r = reader_of(op->body);
        reader_u64(&r);
        uint64_t records = reader_varint(&r), sum = 1; /* one for what a replica knows of itself */
        for (; records != 0 && reader_left(&r) != 0 && !r.failed; records--)
            sum += 1 + kv_deal_timestamps(reader_lp(&r));
        return sum;
    }
    case KV_SEALED_TAKE: return kv_sealed_take_timestamps(op);
    case KV_XGROUP_CREATE: /* the stream's, and the group's number */
    case KV_MERGE_WRITE:   /* a long string's, and that of what a replica knows of itself */
    case KV_REGISTER:
    case KV_MERGE: return 2;
    case KV_MULTI:
    case KV_IF_THEN:
    case KV_ONCE:
    case KV_EFFECT: {
        if (depth == DEPTH_MAX) return 1;
        struct sum_ctx c = {.depth = depth + 1};
        each_sub_op(op, sum_each, &c);
        return MAX(c.sum, 1);
    }
    default: return 1;
    }
}

static uint64_t kv_timestamps(const struct op *op) { return timestamps(op, 0); }

static hlc_t kv_above(const struct op *op)
{
    bool has = (op->opcode == KV_HANDOVER || op->opcode == KV_UNSEAL) && op->body.n > 8;
    return has ? get_u64(op->body.p + op->body.n - 8) : 0;
}

static bool kv_grows(const struct op *op)
{
    return op->opcode == KV_COPY || op->opcode == KV_BITOP || op->opcode == KV_SSTORE || op->opcode == KV_ZSTORE ||
           op->opcode == KV_ZRANGESTORE;
}

struct type_op_search {
    unsigned depth;
    bool found;
};

static void find_type_op(void *ctx, const struct op *op)
{
    struct type_op_search *s = ctx;
    bool nests = op->opcode == KV_MULTI || op->opcode == KV_IF_THEN || op->opcode == KV_ONCE || op->opcode == KV_EFFECT;
    s->found = s->found || kv_is_type_opcode(op->opcode);
    if (s->found || !nests || s->depth == DEPTH_MAX) return;
    s->depth++;
    each_sub_op(op, find_type_op, s);
    s->depth--;
}

bool kv_has_type_op(const struct op *op)
{
    struct type_op_search s = {0};
    find_type_op(&s, op);
    return s.found;
}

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
    const struct kv_row_op *row = op_row(op->opcode);
    struct reader r = reader_of(op->body);
    if (row == NULL || c->stopped) return;
    c->read = row->read || op->opcode == KV_MULTI; /* a MULTI's own keys are those watched */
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

static bool key_fits(void *ctx, struct bytes key) { return key.n <= KV_KEY_MAX; }

_Static_assert(KV_ANSWER_MAX == 576 << 20 && KV_ANSWER_MAX > KV_STRING_MAX, "as the error says");

#define UNCOUNTED_MAX 128 /* bytes of a sub-op's result: about those of an error in its place */

/* Runs the op of `run`. */
static enum status dispatch(struct kv_run *run)
{
    const struct kv_row_op *row = op_row(run->op->opcode);
    if (row == NULL) return ST_VERSION;
    if (row->run == NULL || (!row->read && !run->writing)) return kv_malformed(run);
    if (!row->read && row->keys < KEYS_MULTI) {
        struct keys_ctx keys = {.each = key_fits};
        keys_of(&keys, run->op);
        if (keys.stopped) return kv_error(run, "ERR a key is longer than 65535 bytes");
    }
    size_t before = run->out->n;
    uint64_t answered = run->made->answered;
    enum status st = row->run(run);
    /* A read that gives no values (XPENDING, XINFO) does not ask, but a MULTI may repeat it any number of times. */
    bool uncounted = st == ST_OK && run->nested && row->read && run->made->answered == answered;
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
    bool many = op->opcode == KV_MULTI || op->opcode == KV_ONCE || op->opcode == KV_IF_THEN || op->opcode == KV_SPOP ||
                op->opcode == KV_LPOP || op->opcode == KV_ZPOP;
    if (!many || bytes >= KV_ANSWER_MAX) return;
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
    bool pairs = op->opcode == KV_HSET || op->opcode == KV_HMSET || op->opcode == KV_HSETNX;
    if (r.failed || !reads_incarnation(c, key, member ? KV_TYPE_SET : KV_HASH, &h)) return;
    struct point at;
    place_of(c->view->by, key, &at);
    uint64_t count = op->opcode == KV_HINCR ? 1 : reader_varint(&r);
    for (uint64_t i = 0; i < count; i++) {
        struct bytes field = reader_lp(&r);
        if (r.failed || !key_fits(NULL, field)) return;
        reads_element(c, &at, h.incarnation);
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
    switch (op->opcode) {
    case KV_HSET:
    case KV_HMSET:
    case KV_HSETNX:
    case KV_HDEL:
    case KV_SADD:
    case KV_SREM:
    case KV_HINCR: reads_fields(c, op); break;
    case KV_APPEND:
    case KV_SETRANGE:
    case KV_SETBIT: reads_pieces(c, op); break;
    case KV_CLEAN: reads_garbage(c, op); break;
    case KV_REGISTER: reads_head(c, BYTES_LIT("")); /* fall through */
    case KV_MERGE_WRITE:
    case KV_MERGE: keys_of(&(struct keys_ctx){.each = reads_sums_each, .ctx = c}, op); break;
    case KV_TAKE:
        if (op->flags & OP_PLACED) keys_of(&(struct keys_ctx){.each = reads_sums_each, .ctx = c}, op);
        break;
    case KV_XADD:
    case KV_XTRIM:
    case KV_XREADGROUP:
    case KV_XACK:
    case KV_XCLAIM: stream_reads(op, c->view, c->each, c->ctx); break;
    case KV_MULTI:
    case KV_IF_THEN:
    case KV_ONCE:
    case KV_EFFECT:
        if (c->depth == DEPTH_MAX) break;
        c->depth++;
        each_sub_op(op, reads_elements, c);
        c->depth--;
        break;
    default: break;
    }
}

static bool has_element_reads(uint16_t opcode)
{
    switch (opcode) {
    case KV_HSET:
    case KV_HMSET:
    case KV_HSETNX:
    case KV_HDEL:
    case KV_SADD:
    case KV_SREM:
    case KV_HINCR:
    case KV_APPEND:
    case KV_SETRANGE:
    case KV_SETBIT:
    case KV_MERGE_WRITE:
    case KV_MERGE:
    case KV_REGISTER:
    case KV_TAKE:
    case KV_XADD:
    case KV_XTRIM:
    case KV_XREADGROUP:
    case KV_XACK:
    case KV_XCLAIM:
    case KV_MULTI:
    case KV_IF_THEN:
    case KV_ONCE:
    case KV_EFFECT: return true;
    default: return false;
    }
}

static void kv_reads(const struct op *op, struct op_view *view, op_reads_each each, void *ctx)
{
    struct reads_ctx c = {.view = view, .more = has_element_reads(op->opcode), .each = each, .ctx = ctx};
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

/* The ops of a move, and the list of a key's changes, which tells that it is salted. */
static bool passes_seals(uint16_t opcode)
{
    return (opcode >= KV_SEAL && opcode <= KV_UNSEAL) || opcode == KV_KEY_CHANGES;
}

enum status kv_names_sealed(const struct op *op, struct op_view *view, bool *out)
{
    *out = false;
    if (!may_have_sealed(view) || passes_seals(op->opcode)) return ST_OK;
    struct sealed_ctx c = {.status = ST_OK};
    kv_run_init(&c.run, op, view, NULL, NULL);
    keys_of(&(struct keys_ctx){.each = key_unsealed, .ctx = &c}, op);
    kv_run_deinit(&c.run);
    *out = c.sealed && !MUTATION(view->by.kind == PLACED ? "sealed_part_served" : "sealed_key_served");
    return c.status;
}

/* What it removes is not visible any more, at any time that may be asked for. */
static bool is_cleaning(uint16_t opcode)
{
    return opcode == KV_CLEAN || opcode == KV_HISTORY_DROP || opcode == KV_RETENTION;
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

static bool is_handover(uint16_t opcode) { return (opcode >= KV_HANDOVER && opcode <= KV_TAKE) || opcode == KV_LACKS; }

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
    if (!view->keep_history || view->put == NULL || is_cleaning(op->opcode)) return run_on(op, view, out);
    struct history_writer writer;
    history_writer_init(&writer, view);
    enum status st = run_on(op, &writer.view, out);
    if (st == ST_OK) history_writer_end(&writer);
    if (writer.status != ST_OK) st = writer.status; /* what it changed was not in memory: not decided */
    history_writer_deinit(&writer);
    return st;
}

/* In a partition that hands its keys over, or takes them. */
static enum status run_handing_over(const struct op *op, const struct kv_row_op *row, struct op_view *view,
                                    struct buf *out)
{
    const struct handover *h = &view->counters->handover;
    bool gathers = op->opcode == KV_TAKE &&
                   h->state != HANDOVER_TAKING; /* a replica of a multi table, before it gives */
    if (is_handover(op->opcode) && !gathers) return run_on(op, view, out);
    if (is_cleaning(op->opcode)) return run_kept(op, view, out);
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
    const struct kv_row_op *row = op_row(op->opcode);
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
    bool expires = op->opcode == KV_EXPIRED_FIND || op->opcode == KV_EXPIRE_SWEEP;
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
