/* range_clone.c - sends TXN_OP_CLONE for one span of keys after another. A span lies in one partition of each of the two tables.
 * SPDX-License-Identifier: Apache-2.0
 *
 * 1. Settle. A scan at the moment waits until the source has resolved all earlier transactions in the span. An empty run is logged after
 *    that, and above the moment. A replica that has applied its timestamp thus has all that the moment shows.
 * 2. Clone. Each op says where the next one goes on. The source's voters are awaited before each, so that a replica whose source is
 *    lost does not need a snapshot for every op. The copy's voters are awaited after each, so that none falls far behind.
 * 3. Seal. At the end, each partition that may have cloned rows gets an empty op, and all voters are awaited again. From then on none of
 *    them needs the source (replica/apply/clone.c). */
#include "data/bulk/range_clone.h"

#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/shares.h"
#include "model/catalog/catalog.h"
#include "model/txn/txn_clone.h"

#define WORTH_BYTES           (2u << 20) /* of a span; less is copied sooner than the engines are flushed */
#define SIMULATED_WORTH_BYTES 200u
#define SIMULATED_OP_BYTES    20000u
#define RANGES_BYTES_MAX      (16u << 10) /* of one op */
#define DEADLINE_MS           30000u
#define ANSWER_NS             (30 * NS_PER_S)

struct cloning {
    struct range_clone *clone;
    struct data_session *session, *caller;
    struct error *err;
    struct table_ref from, to;
    struct point at;     /* all keys below it are cloned, or are to be copied */
    struct point copied; /* those from here up to `at` have yet to be copied */
    struct buf unsealed; /* struct point: the start and the end of each span that was cloned */
    uint64_t bytes, op_bytes_max;
};

/* ---- what is cloned ---- */

static bool are_up(struct data *d, uint32_t table, const struct catalog_partition *p)
{
    struct gate_map map;
    size_t up = 0;
    gate_map(d->gate, table, &map);
    for (size_t n = 0; n < map.node_count; n++)
        for (size_t i = 0; map.nodes[n].up && i < p->count; i++)
            up += store_addr_node(p->replicas[i].store) == map.nodes[n].node_id;
    return up == p->count;
}

static enum status is_large(struct data_session *reader, uint32_t table, struct data_range range, bool *out,
                            struct error *err)
{
    struct data_cursor *cursor = data_scan(reader, table, range, 0, 0);
    size_t bytes = 0, count, wanted = reader->data->env->simulated ? SIMULATED_WORTH_BYTES : WORTH_BYTES;
    const struct data_row *rows;
    enum status st = ST_OK;
    while (bytes < wanted && (st = data_next(cursor, &rows, &count, err)) == ST_OK && count != 0)
        for (size_t i = 0; i < count; i++) bytes += rows[i].key.n + rows[i].value.n;
    data_cursor_close(cursor);
    *out = bytes >= wanted;
    return st;
}

bool data_may_clone(struct data *d, uint32_t table)
{
    const struct catalog_table *source = gate_table(d->gate, table);
    struct catalog_partition p;
    bool may = source != NULL;
    for (struct catalog_at at = {0}; may && catalog_each_of(gate_catalog(d->gate), source->rows, &at, &p);)
        may = are_up(d, table, &p);
    return may;
}

enum status data_is_worth_cloning(struct data_session *reader, uint32_t table, bool *out, struct error *err)
{
    return is_large(reader, table, (struct data_range){0}, out, err);
}

static bool has_replica_on(const struct catalog_partition *p, store_addr_t store)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->replicas[i].store == store && p->replicas[i].roles != 0) return true;
    return false;
}

/* By this node's catalog, at c->at. If that is out of date, a replica is fenced, and the clone fails or is slow. */
static bool is_beside_source(const struct cloning *c)
{
    struct data *d = c->session->data;
    struct catalog_partition from, to;
    bool is = catalog_partition_of(gate_catalog(d->gate), c->from.rows, &c->at, &from) &&
              catalog_partition_of(gate_catalog(d->gate), c->to.rows, &c->at, &to) && are_up(d, c->from.id, &from);
    for (size_t i = 0; is && i < to.count; i++) is = has_replica_on(&from, to.replicas[i].store);
    return is;
}

/* ---- calls ---- */

static enum status give_up(struct cloning *c, enum status st)
{
    c->clone->has_failed = st == ST_UNAVAILABLE || st == ST_OUTCOME_UNKNOWN || st == ST_OVERLOADED ||
                           st == ST_DISK_FULL || st == ST_BUSY;
    return st;
}

static enum status await_voters(struct cloning *c, const struct table_ref *table, const struct point *lo,
                                const struct point *hi)
{
    if (all_replicas_have_applied(c->session, table, lo, hi)) return ST_OK;
    return give_up(c, error_set(c->err, ST_UNAVAILABLE, "a replica has not confirmed its copy of the rows"));
}

static enum status run_call(struct cloning *c, struct call *call, enum txn_verdict expected)
{
    call->request.timeout_ns = ANSWER_NS;
    calls_run(c->session->data, call, 1);
    if (call->status == ST_OK && call->answer.verdict == expected) {
        data_see(c->session, call->answer.number);
        return ST_OK;
    }
    bool is_late = call->status == ST_OK && call->answer.verdict == VERDICT_ABORTED;
    return give_up(c, is_late ? error_set(c->err, ST_UNAVAILABLE, "a request reached its partition too late")
                              : call_error(call, c->err));
}

static void lower(struct point *end, const struct point *to)
{
    if (point_compare(to, end) < 0) *end = *to;
}

/* Lowers *end to where both answers are sure to reach, as the source may split or merge between them. */
static enum status settle(struct cloning *c, struct point *end, hlc_t *out_settled)
{
    struct txn_address source = table_address(&c->from, &c->at);
    struct txn_header header = {.owner = 1, .above = c->clone->copy.moment};
    struct call call;
    enum status st = ST_OK;
    for (bool is_blocked = true; st == ST_OK && is_blocked;) {
        call_init(&call, &source, TXN_OP_SCAN, header);
        buf_put_varint(&call.request.body, c->clone->copy.moment);
        buf_put_varint(&call.request.body, 1); /* row; yet it waits for the intents of its whole range */
        buf_put_lp(&call.request.body, point_unit(&c->at));
        buf_put_lp(&call.request.body, point_unit(end));
        st = run_call(c, &call, VERDICT_OK);
        is_blocked = call.status == ST_OK && call.answer.verdict == VERDICT_BLOCKED;
        if (is_blocked) st = data_yield(c->caller, c->err);
        else if (st == ST_OK) lower(end, &call.request.seen_hi);
        call_deinit(&call);
    }
    if (st != ST_OK) return st;
    call_init(&call, &source, TXN_OP_RUN, header);
    buf_put_varint(&call.request.body, 0); /* a deadline that has passed */
    buf_put_varint(&call.request.body, 0); /* the size of its rows */
    st = run_call(c, &call, VERDICT_ABORTED);
    if (st == ST_OK) lower(end, &call.request.seen_hi);
    *out_settled = call.answer.number;
    call_deinit(&call);
    return st;
}

static void init_clone_call(const struct cloning *c, const struct point *at, hlc_t settled, struct bytes ranges,
                            struct call *out)
{
    struct env *env = c->session->data->env;
    const struct range_copy *copy = &c->clone->copy;
    struct txn_address to = table_address(&c->to, at);
    hlc_t above = MAX(data_token(c->session), copy->load.witness.version);
    struct txn_clone op = {MAX(hlc_from_ms(env_wall_ms(env)), above) + hlc_from_ms(DEADLINE_MS), c->from.rows,
                           copy->moment, settled, .ranges = ranges};
    if (ranges.n != 0) op.bytes_max = c->op_bytes_max;
    ASSERT(above > copy->moment);
    call_init(out, &to, TXN_OP_CLONE, (struct txn_header){.owner = 1, .above = above});
    out->request.op_flags |= OP_BACKGROUND;
    txn_clone_put(&op, &out->request.body);
}

/* Appends the parts of the ranges that lie between c->at and *end, which it lowers if they are too many. */
static void cut_ranges(const struct cloning *c, struct point *end, struct buf *out)
{
    for (struct reader in = reader_of(c->clone->ranges); reader_left(&in) != 0;) {
        struct bytes lo = reader_lp(&in), hi = reader_lp(&in);
        if (bytes_compare(lo, point_unit(&c->at)) < 0) lo = point_unit(&c->at);
        if (end->n != 0 && (hi.n == 0 || bytes_compare(point_unit(end), hi) < 0)) hi = point_unit(end);
        if (hi.n != 0 && bytes_compare(lo, hi) >= 0) continue;
        if (out->n >= RANGES_BYTES_MAX) {
            ASSERT(lo.n <= POINT_UNIT_MAX);
            *end = table_point(&c->to, lo);
            return;
        }
        buf_put_lp(out, lo);
        buf_put_lp(out, hi);
    }
}

/* One op, which moves c->at towards `end`. */
static enum status clone_next(struct cloning *c, struct point end, hlc_t settled)
{
    struct buf ranges = {0};
    struct call call;
    enum status st = await_voters(c, &c->from, &c->at, &end);
    if (st != ST_OK) return st;
    cut_ranges(c, &end, &ranges);
    init_clone_call(c, &c->at, settled, buf_view(&ranges), &call);
    st = run_call(c, &call, VERDICT_OK);
    if (st == ST_OK) {
        struct reader rest = reader_of(call.answer.rest);
        c->bytes += reader_varint(&rest);
        if (reader_left(&rest) != 0 && !MUTATION("clone_ends_early"))
            end = table_point(&c->to, reader_bytes(&rest, reader_left(&rest)));
        ASSERT(point_compare(&c->at, &end) < 0);
        st = await_voters(c, &c->to, &c->at, &end);
        c->at = c->copied = end;
    } else if (st == ST_OVERLOADED && c->op_bytes_max > WORTH_BYTES) {
        c->op_bytes_max /= 4; /* it was not logged: the leader wants disk space for the case that nothing is shared */
        c->clone->has_failed = false;
        st = ST_OK;
    }
    call_deinit(&call);
    buf_deinit(&ranges);
    if (st == ST_OK) st = share_check_own_storage(c->session->data, c->bytes, c->err);
    return st == ST_OK ? data_yield(c->caller, c->err) : st;
}

/* ---- spans ---- */

/* Neighbouring spans that are not cloned are copied together. */
static enum status copy_passed_spans(struct cloning *c)
{
    struct range_copy copy = c->clone->copy;
    if (point_equal(&c->copied, &c->at)) return ST_OK;
    copy.range = (struct data_range){point_unit(&c->copied), point_unit(&c->at)};
    enum status st = data_copy_rows(c->session, &copy, c->caller, c->err);
    c->copied = c->at;
    return st;
}

static enum status take_span(struct cloning *c)
{
    struct data *d = c->session->data;
    struct point end = table_partition(d, &c->from, &c->at).hi, end_of_copy = table_partition(d, &c->to, &c->at).hi;
    hlc_t settled = 0;
    bool is_cloned = is_beside_source(c);
    lower(&end, &end_of_copy);
    enum status st = data_yield(c->caller, c->err);
    if (st == ST_OK && is_cloned)
        st = is_large(c->clone->reader, c->from.id, (struct data_range){point_unit(&c->at), point_unit(&end)},
                      &is_cloned, c->err);
    if (st == ST_OK && is_cloned) st = copy_passed_spans(c);
    if (st == ST_OK && is_cloned) st = settle(c, &end, &settled);
    struct point start = c->at;
    while (st == ST_OK && is_cloned && point_compare(&c->at, &end) < 0 && is_beside_source(c))
        st = clone_next(c, end, settled);
    if (!point_equal(&start, &c->at)) buf_put(&c->unsealed, (struct point[]){start, c->at}, 2 * sizeof start);
    if (point_compare(&c->at, &end) < 0) c->at = end;
    return st;
}

/* A split child has the rows without the entries, but its store may still replay those in the parent. So it is sealed too. */
static enum status seal(struct cloning *c, struct point at, const struct point *end)
{
    struct point start = at;
    enum status st = ST_OK;
    while (st == ST_OK && point_compare(&at, end) < 0) {
        struct call call;
        init_clone_call(c, &at, 0, BYTES_LIT(""), &call);
        st = run_call(c, &call, VERDICT_OK);
        if (st == ST_OK && point_compare(&at, &call.request.seen_hi) < 0) at = call.request.seen_hi;
        call_deinit(&call);
    }
    return st == ST_OK ? await_voters(c, &c->to, &start, end) : st;
}

enum status data_clone_rows(struct data_session *s, struct range_clone *clone, struct data_session *caller,
                            struct error *err)
{
    struct cloning c = {clone, s, caller, err,
                        .op_bytes_max = s->data->env->simulated ? SIMULATED_OP_BYTES : CLONE_BYTES_MAX};
    ASSERT(clone->copy.range.lo.n <= POINT_UNIT_MAX && clone->copy.range.hi.n == 0);
    enum status st = session_permit(s, clone->copy.load.table, TABLE_WRITE, err);
    if (st == ST_OK) st = table_ref_of(s->data, clone->copy.from, &c.from, err);
    if (st == ST_OK) st = table_ref_of(s->data, clone->copy.load.table, &c.to, err);
    if (st != ST_OK) return st;
    c.at = c.copied = table_point(&c.to, clone->copy.range.lo);
    while (st == ST_OK && c.at.slot == SLOT_ORDERED) st = take_span(&c);
    if (st == ST_OK) st = copy_passed_spans(&c);
    const struct point *spans = BUF_ITEMS(c.unsealed, struct point);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(c.unsealed, struct point) && !MUTATION("clone_not_sealed"); i += 2)
        st = seal(&c, spans[i], &spans[i + 1]);
    buf_deinit(&c.unsealed);
    return st;
}
