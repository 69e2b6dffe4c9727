/* resp_pipeline.c - the commands of a connection that are under way: which may begin, and the order of their replies.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/large.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/spanning.h"
#include "model/kv/kv_build.h"
#include "model/kv/kv_span.h"
#include "model/kv/stream/kv_build_stream.h"
#include "model/op_version.h"
#include "model/result.h"
#include "table/place.h"
#include "wire/resp/command_build.h"
#include "wire/resp/resp_across.h"
#include "wire/resp/resp_block.h"
#include "wire/resp/resp_internal.h"
#include "wire/resp/resp_memory.h"
#include "wire/resp/resp_order.h"
#include "wire/resp/resp_program.h"
#include "wire/resp/resp_stats.h"
#include "wire/resp/resp_txn.h"
#include "wire/resp/spread/resp_dealt.h"
#include "wire/resp/spread/resp_salt.h"
#include "wire/resp/tracking/tracking.h"

#define APART_KEYS_MAX       256u        /* a command with more keys in several slots is a barrier */
#define READ_GROUP_BYTES_MAX (32u << 10) /* the router would take the body of a large op away */
#define MALFORMED            "ERR internal error: malformed result"

static void on_done(struct request *r);

/* ---- the pool of commands ---- */

static struct resp_cmd *cmd_take(struct resp_conn *c, const struct command *command)
{
    struct resp_door *d = c->door;
    struct resp_cmd *cmd = d->cmds;
    if (d->cmds_out >= d->config.commands_max) return NULL;
    if (cmd != NULL) {
        d->cmds = cmd->next;
        d->cmds_free--;
        mem_prefetch(d->cmds, sizeof *cmd);
    } else {
        cmd = mem_zalloc(sizeof *cmd);
        cmd->door = d;
    }
    d->cmds_out++;
    ASSERT(cmd->state == CMD_FREE && cmd->request.body.n == 0 && cmd->reply.n == 0);
    cmd->next = cmd->group = NULL;
    cmd->steps = NULL;
    cmd->conn = c;
    cmd->command = command;
    cmd->bytes = 0;
    cmd->proto = c->proto;
    cmd->write = cmd->in_slot = cmd->alone = cmd->by_itself = cmd->trimming = cmd->apart = cmd->was_parted = false;
    cmd->on_parts = c->salt.table != 0;
    cmd->receipt.number = 0;
    cmd->trace.began_ns = c->active_ns;
    cmd->trace.argc = 0;
    cmd->trace.reply_at = SIZE_MAX;
    cmd->silent = c->reply_off || c->reply_skip;
    return cmd;
}

void resp_cmd_give(struct resp_cmd *cmd)
{
    struct resp_door *d = cmd->door;
    ASSERT(!link_linked(&cmd->link) && d->cmds_out > 0);
    d->cmds_out--;
    cmd->state = CMD_FREE;
    cmd->conn = NULL;
    if (d->cmds_free >= CMD_KEEP) {
        buf_deinit(&cmd->request.body);
        buf_deinit(&cmd->reply);
        mem_free(cmd);
        return;
    }
    resp_buf_recycle(&cmd->request.body);
    resp_buf_recycle(&cmd->reply);
    cmd->next = d->cmds;
    d->cmds = cmd;
    d->cmds_free++;
}

/* ---- pending commands ---- */

static void pending_push(struct resp_conn *c, struct resp_cmd *cmd, size_t bytes)
{
    list_push_back(&c->pending, &cmd->link);
    cmd->bytes = bytes;
    c->pending_count++;
    c->pending_bytes += bytes;
}

static void pending_remove(struct resp_conn *c, struct resp_cmd *cmd)
{
    ASSERT(c->pending_count > 0 && c->pending_bytes >= cmd->bytes);
    link_remove(&cmd->link);
    c->pending_count--;
    c->answered++;
    c->pending_bytes -= cmd->bytes;
    cmd->bytes = 0;
    if (c->pending_count != 0 || c->slots == NULL) return;
    c->slots->next = c->door->slot_tables;
    c->door->slot_tables = c->slots;
    c->slots = NULL;
}

void resp_pending_grow(struct resp_conn *c, struct resp_cmd *cmd)
{
    size_t bytes = sizeof *cmd + cmd->reply.n;
    if (bytes <= cmd->bytes) return;
    c->pending_bytes += bytes - cmd->bytes;
    cmd->bytes = bytes;
}

bool resp_conn_quiet(const struct resp_conn *c) { return c->pending_count == 0; }

static void out_prepare(struct resp_conn *c)
{
    struct resp_door *d = c->door;
    if (c->out.p == NULL && d->spare_count != 0) c->out = d->spares[--d->spare_count];
}

static bool silent(const struct resp_conn *c) { return c->reply_off || c->reply_skip; }

struct buf *resp_conn_out(struct resp_conn *c)
{
    if (c->out_elsewhere != NULL) return c->out_elsewhere;
    if (silent(c)) {
        resp_buf_recycle(&c->door->nowhere);
        return &c->door->nowhere;
    }
    if (c->pending_count == 0) {
        out_prepare(c);
        return &c->out;
    }
    struct resp_cmd *last = CONTAINER_OF(list_last(&c->pending), struct resp_cmd, link);
    /* A run of immediate replies shares one command; the pool's bound can't be in the way of a reply. */
    if (last->state == CMD_DONE && !last->silent && last->command == NULL) return &last->reply;
    struct resp_cmd *cmd = cmd_take(c, NULL);
    if (cmd == NULL) { /* all of the door's commands are under way: a node beyond the pool, for this reply only */
        cmd = mem_zalloc(sizeof *cmd);
        cmd->door = c->door;
        cmd->conn = c;
        c->door->cmds_out++;
    }
    cmd->state = CMD_DONE;
    pending_push(c, cmd, sizeof *cmd);
    return &cmd->reply;
}

static void submit(struct resp_cmd *cmd)
{
    cmd->state = CMD_RUNNING;
    if (cmd->apart && cmd->group == NULL)
        data_submit_for(cmd->door->config.data, &cmd->request, &cmd->conn->backend, USE_LOCKS | USE_CANCELS);
    else gate_submit(cmd->door->gate, &cmd->request);
}

void resp_pending_read_again(struct resp_conn *c)
{
    struct link *k = list_first(&c->pending);
    if (k == NULL) return;
    struct resp_cmd *cmd = CONTAINER_OF(k, struct resp_cmd, link);
    if (cmd->state == CMD_AGAIN && resp_conn_unsent(c) < c->door->config.output_pause) submit(cmd);
}

void resp_pending_advance(struct resp_conn *c)
{
    for (struct link *k; (k = list_first(&c->pending)) != NULL;) {
        struct resp_cmd *cmd = CONTAINER_OF(k, struct resp_cmd, link);
        if (cmd->state != CMD_DONE) break;
        if (!cmd->silent) {
            out_prepare(c);
            large_put(&c->out, buf_view(&cmd->reply), &cmd->reply);
        }
        pending_remove(c, cmd);
        resp_cmd_give(cmd);
    }
    resp_pending_read_again(c);
}

/* ---- slots ---- */

static unsigned bucket_of(const struct slot_table *slots, const struct point *at)
{
    if (slots->ordered) return 0;
    if (at->slot == SLOT_ORDERED) return (unsigned)(hash64(point_unit(at), 0) % SLOT_BUCKETS);
    /* Any bits of a key's slot would do. But places lie evenly spaced, and only the high bits tell them apart. */
    return at->slot / (SLOTS / SLOT_BUCKETS) % SLOT_BUCKETS;
}

static bool slot_free(const struct resp_conn *c, const struct point *at, bool write)
{
    if (c->slots == NULL) return true;
    const struct slot_bucket *b = &c->slots->buckets[bucket_of(c->slots, at)];
    return b->head == NULL && b->writes == 0 && (!write || b->reads == 0);
}

/* The parts of a round-robin or salted key have no order, and a level that is weaker than linearizable asks for none. */
static bool wants_order(const struct resp_conn *c, const struct command *command)
{
    if (!c->door->config.ordered_pipelines || c->capa_unordered || is_dealt(c->by)) return false;
    return command->flags & COMMAND_WRITE ? resp_level(c).kind != LEVEL_WEAK : resp_level(c).kind <= LEVEL_NEAR;
}

bool resp_pipeline_takes_keys(const struct resp_conn *c, const struct command *command, const struct bytes *argv,
                              size_t first, size_t last, size_t step)
{
    struct point at;
    if (!wants_order(c, command) || (last - first) / step >= APART_KEYS_MAX || !resp_crosses_slots(c)) return false;
    place_of(c->by, argv[first], &at);
    const struct gate_partition *p = spanning_partition(c->door->gate, c->table, &at);
    for (size_t i = first + step; p != NULL && i <= last; i += step) {
        place_of(c->by, argv[i], &at);
        if (!point_in(&at, &p->lo, &p->hi)) return false;
    }
    return p != NULL;
}

static void slot_enter(struct resp_conn *c, struct resp_cmd *cmd)
{
    struct resp_door *d = c->door;
    bool may_start = slot_free(c, &cmd->request.at, cmd->write);
    if (c->slots == NULL) {
        if (d->slot_tables == NULL) d->slot_tables = mem_zalloc(sizeof *d->slot_tables);
        c->slots = d->slot_tables;
        d->slot_tables = c->slots->next;
        c->slots->next = NULL;
        c->slots->ordered = wants_order(c, cmd->command); /* it must not change while commands are pending */
    }
    cmd->in_slot = true;
    cmd->bucket = (uint8_t)bucket_of(c->slots, &cmd->request.at);
    cmd->exclusive = cmd->write || c->slots->ordered;
    struct slot_bucket *b = &c->slots->buckets[cmd->bucket];
    if (!may_start || (c->slots->ordered && c->more_input)) { /* it may go together with what follows */
        cmd->state = CMD_WAITING;
        if (b->tail != NULL) b->tail->next = cmd;
        else b->head = cmd;
        b->tail = cmd;
        return;
    }
    *(cmd->exclusive ? &b->writes : &b->reads) += 1;
    submit(cmd);
}

struct resp_cmd *resp_bucket_pop(struct slot_bucket *b)
{
    struct resp_cmd *cmd = b->head;
    b->head = cmd->next;
    if (b->head == NULL) b->tail = NULL;
    cmd->next = NULL;
    return cmd;
}

/* An op that the router may refuse for its version goes alone, so that its neighbours are not refused with it. */
bool resp_cmd_may_group(const struct resp_cmd *cmd)
{
    const struct request *r = &cmd->request;
    return !cmd->alone && !(r->op_flags & OP_EVALUATE) && kv_may_share(r->opcode, buf_view(&r->body)) &&
           op_fits_version(r->opcode, buf_view(&r->body), gate_cluster_version(cmd->door->gate));
}

static bool share_a_slot(const struct resp_cmd *a, const struct resp_cmd *b)
{
    return !a->apart && !b->apart && point_equal(&a->request.at, &b->request.at);
}

static bool fits_partition(const struct resp_cmd *cmd, const struct gate_partition *partition)
{
    return resp_order_may_span(cmd) && spanning_fits(partition, cmd->conn->by, &cmd->request);
}

/* Commands that wait behind one another go as one MULTI op: executing a connection's consecutive commands at one instant is one of
 * the orders it allows. Writes of one slot always do. In an ordered pipeline, so do the writes, or the reads, of one partition. */
static void group_gather(struct slot_bucket *b, struct resp_cmd *first)
{
    struct resp_cmd **end = &first->group;
    size_t count = 1, bytes = first->request.body.n;
    if (b->head == NULL || !resp_cmd_may_group(first)) return;
    const struct gate_partition *partition = resp_order_partition(first);
    bool all_fit = fits_partition(first, partition), spans = false;
    uint8_t placed = first->request.op_flags & OP_PLACED; /* all, or none */
    for (struct resp_cmd *c; (c = b->head) != NULL && c->write == first->write && resp_cmd_may_group(c); count++) {
        if ((c->request.op_flags & OP_PLACED) != placed || c->request.table != first->request.table) break;
        if (c->request.consistency.level.kind != first->request.consistency.level.kind) break;
        bytes += c->request.body.n;
        if (count >= GROUP_MAX || bytes > (first->write ? GROUP_BYTES_MAX : READ_GROUP_BYTES_MAX)) break;
        bool would_span = spans || !first->write || !share_a_slot(first, c);
        all_fit = all_fit && fits_partition(c, partition);
        if (would_span && !all_fit) break;
        spans = would_span;
        *end = resp_bucket_pop(b);
        end = &c->group;
        c->state = CMD_RUNNING;
    }
    if (count == 1) return;
    struct buf body = {0};
    buf_reserve(&body, bytes + 16 * count);
    kv_build_multi(&body, NULL, 0, count);
    first->demands = first->request.demands;
    for (struct resp_cmd *c = first; c != NULL; c = c->group) {
        demands_add(&first->request.demands, &c->request.demands);
        kv_build_multi_op(&body, c->request.opcode, c->request.op_flags & (uint8_t)~OP_PLACED,
                          buf_view(&c->request.body));
        resp_buf_recycle(&c->request.body);
    }
    buf_deinit(&first->request.body);
    first->request.body = body;
    first->request.opcode = KV_MULTI;
    first->request.op_flags = placed | (first->write ? 0 : OP_READ);
    first->request.spans = spans;
}

static void start_waiting(struct resp_conn *c, struct slot_bucket *b)
{
    while (b->head != NULL && b->writes == 0 && (!b->head->exclusive || b->reads == 0)) {
        struct resp_cmd *next = resp_bucket_pop(b);
        *(next->exclusive ? &b->writes : &b->reads) += 1;
        if (c->slots->ordered && resp_order_start(c, next)) return;
        group_gather(b, next);
        resp_level_expose(c, &next->request);
        submit(next);
    }
}

void resp_pending_start(struct resp_conn *c)
{
    if (c->slots != NULL && c->slots->ordered) start_waiting(c, &c->slots->buckets[0]);
}

/* The command has ended: those that waited for it start. */
static void slot_leave(struct resp_conn *c, struct resp_cmd *cmd)
{
    struct slot_bucket *b = &c->slots->buckets[cmd->bucket];
    uint16_t *count = cmd->exclusive ? &b->writes : &b->reads;
    ASSERT(cmd->in_slot && *count > 0);
    *count -= 1;
    cmd->in_slot = false;
    start_waiting(c, b);
}

void resp_slot_give_back(struct resp_conn *c, struct resp_cmd *undone)
{
    struct slot_bucket *b = &c->slots->buckets[0];
    struct resp_cmd *waiting = b->head, **end = &b->head;
    ASSERT(c->slots->ordered && b->writes == 1 && b->reads == 0);
    for (struct resp_cmd *cmd = undone, *next; cmd != NULL; cmd = next) {
        next = cmd->group;
        cmd->group = NULL;
        cmd->by_itself = true;
        cmd->state = CMD_WAITING;
        cmd->request.done = on_done;
        *end = cmd;
        end = &cmd->next;
        if (waiting == NULL) b->tail = cmd;
    }
    *end = waiting;
    b->writes = 0;
    if (!c->evicted) start_waiting(c, b);
    resp_pending_advance(c);
    resp_conn_wake(c);
}

/* ---- ends ---- */

struct buf *resp_cmd_out(struct resp_cmd *cmd)
{
    struct resp_conn *c = cmd->conn;
    if (cmd->steps != NULL || list_first(&c->pending) != &cmd->link) return &cmd->reply;
    if (cmd->silent) {
        resp_buf_recycle(&c->door->nowhere);
        return &c->door->nowhere;
    }
    out_prepare(c);
    cmd->trace.reply_at = MIN(cmd->trace.reply_at, c->out.n);
    return &c->out;
}

static void put_result(struct buf *out, int proto, const struct request *r)
{
    struct reader in = reader_of(r->result);
    struct result string;
    if (r->result_whole != NULL && result_next(&in, &string) && string.tag == 'b')
        resp_put_bulk_taking(out, string.bytes, r->result_whole);
    else resp_put_result(out, proto, r->result);
}

void resp_cmd_end(struct resp_conn *c, struct resp_cmd *cmd, const struct request *r, struct reader *results)
{
    if (r->op_flags & OP_PLACED) resp_dealt_added(c, results != NULL ? *results : reader_of(r->result));
    struct buf *out = resp_cmd_out(cmd);
    if (cmd->receipt.number != 0) {
        if (r->status == ST_OK) resp_receipt_add(&cmd->receipt, r);
        resp_receipt_end(c, &cmd->receipt, cmd->proto, out);
    }
    size_t reply_at = out->n;
    if (results != NULL) {
        if (!resp_put_result_from(out, cmd->proto, results)) resp_put_errorf(out, MALFORMED);
    } else if (r->status == ST_OK) {
        put_result(out, cmd->proto, r);
    } else {
        c->door->stats.errors++;
        resp_put_status(out, cmd->write, r->status, r->err.text);
    }
    resp_stats_ended(c, cmd, bytes_of(out->p + reply_at, out->n - reply_at));
    cmd->state = CMD_DONE;
    resp_pending_grow(c, cmd);
}

/* Is there no room for this reply now? A read changes nothing: it is done again when the replies before it have left. */
static bool no_room(const struct resp_conn *c, const struct resp_cmd *cmd, const struct request *r)
{
    bool next = list_first(&c->pending) == &cmd->link && resp_conn_unsent(c) < c->door->config.output_pause;
    if (next || cmd->write || cmd->group != NULL || r->status != ST_OK || r->body.n == 0) return false;
    const struct resp_door_config *cfg = &c->door->config;
    size_t bytes = r->result.n + c->pending_bytes + resp_conn_unsent(c);
    /* A client that reads its replies is not to be evicted for the depth of its pipeline. */
    return bytes > cfg->output_max || (bytes > cfg->output_pause && bytes > budget_limit(cfg->budget) / 4);
}

/* The reads of a group share KV_SPAN_BYTES_MAX, and the room for the connection's replies. */
static bool reads_lack_room(const struct resp_conn *c, struct reader results)
{
    return reader_left(&results) + resp_conn_unsent(c) > c->door->config.output_pause || kv_any_lacked_room(results);
}

/* A group may be refused for the sake of some of its commands: their keys are parted, a newer definition of the table does not allow
 * them, or a key is sealed. `results` is NULL unless each command has one. */
static bool must_part(const struct resp_conn *c, const struct resp_cmd *first, const struct reader *results)
{
    enum status st = first->request.status;
    if (results != NULL) return !first->write && reads_lack_room(c, *results);
    return st == ST_OK ? kv_is_parted(first->request.result) : st == ST_NO_MEMORY || st == ST_DENIED || st == ST_MOVED;
}

/* The group had no effect, and nobody asked for one op: its commands wait again. False: their bodies are gone. */
static bool part_group(struct resp_conn *c, struct resp_cmd *first)
{
    struct reader body = reader_of(buf_view(&first->request.body));
    if (reader_left(&body) == 0 || reader_varint(&body) != 0) return false;
    struct slot_bucket *b = &c->slots->buckets[first->bucket];
    struct resp_cmd *waiting = b->head, **end = &b->head, *next;
    struct buf bodies = first->request.body;
    uint8_t placed = first->request.op_flags & OP_PLACED;
    bool spanned = first->request.spans;
    first->request.spans = false;
    first->request.body = (struct buf){0};
    first->request.demands = first->demands;
    reader_varint(&body);
    for (struct resp_cmd *cmd = first; cmd != NULL; cmd = next) {
        struct op op;
        bool ok = op_decode(reader_lp(&body), &op);
        ASSERT(ok);
        next = cmd->group;
        cmd->group = NULL;
        cmd->alone = !spanned;
        cmd->was_parted = true;
        cmd->request.opcode = op.opcode;
        cmd->request.op_flags = op.flags | placed;
        buf_clear(&cmd->request.body);
        buf_put_bytes(&cmd->request.body, op.body);
        if (cmd == first) continue;
        cmd->state = CMD_WAITING;
        *end = cmd;
        end = &cmd->next;
        if (waiting == NULL) b->tail = cmd;
    }
    *end = waiting;
    buf_deinit(&bodies);
    submit(first);
    return true;
}

/* An XADD whose table has become round-robin, or has ceased to be, is sent on. Those behind it will be, too, and may go together. */
static bool redirect(struct resp_conn *c, struct resp_cmd *cmd)
{
    if (cmd->on_parts || !resp_dealt_redirect(c, &cmd->request)) return false;
    for (struct resp_cmd *next = c->slots->buckets[cmd->bucket].head; next != NULL; next = next->next)
        if (!next->on_parts && resp_dealt_redirect(c, &next->request)) next->alone = false;
    submit(cmd);
    return true;
}

/* An XADD that had too many entries to delete goes on with XTRIMs, and keeps its slot meanwhile. True: one is under way.
 * Otherwise the request has the XADD's outcome, perhaps in `result`. */
static bool trim_on(struct resp_cmd *cmd, struct buf *result)
{
    struct request *r = &cmd->request;
    struct reader in = reader_of(r->result);
    struct result head, id, body;
    bool more = r->status == ST_OK && result_next(&in, &head) && head.tag == 'a';
    if (more && !cmd->trimming) {
        if (!result_next(&in, &id) || !result_next(&in, &body)) return false;
        result_bulk(&cmd->reply, id.bytes);
        buf_clear(&r->body);
        buf_put_bytes(&r->body, body.bytes);
        r->opcode = KV_XTRIM;
        r->demands = (struct demands){0};
        cmd->trimming = true;
    }
    if (more) submit(cmd);
    if (more || !cmd->trimming) return more;
    if (r->status != ST_OK)
        r->status = error_set(&r->err, ST_OUTCOME_UNKNOWN, "the entry was added, but the stream may not be trimmed");
    *result = cmd->reply;
    cmd->reply = (struct buf){0};
    r->result = buf_view(result);
    r->result_whole = NULL;
    return false;
}

static void on_done(struct request *r)
{
    struct resp_cmd *cmd = CONTAINER_OF(r, struct resp_cmd, request), *next;
    struct resp_conn *c = cmd->conn;
    ASSERT(cmd->state == CMD_RUNNING);
    if (c == NULL) {
        for (; cmd != NULL; cmd = next) {
            next = cmd->group;
            resp_cmd_give(cmd);
        }
        return;
    }
    if (c->evicted && cmd->group == NULL) { /* nothing counts its replies any more, and none is sent */
        cmd->state = CMD_DONE;
        return;
    }
    if (no_room(c, cmd, r)) {
        cmd->state = CMD_AGAIN;
        resp_conn_wake(c);
        return;
    }
    if (cmd->on_parts) resp_salt_ended(r);
    resp_level_ended(c, r);
    struct buf added = {0};
    if ((r->opcode == KV_XADD || cmd->trimming) && trim_on(cmd, &added)) return;
    struct result head = {0};
    struct reader results = reader_of(r->result);
    /* Anything but an array answers the whole group. */
    bool each = cmd->group != NULL && r->status == ST_OK && result_next(&results, &head) && head.tag == 'a';
    if (cmd->group != NULL && must_part(c, cmd, each ? &results : NULL) && part_group(c, cmd)) return;
    if (r->status == ST_MOVED && redirect(c, cmd)) return;
    for (struct resp_cmd *member = cmd; member != NULL; member = next) {
        next = member->group;
        member->group = NULL;
        resp_cmd_end(c, member, r, each ? &results : NULL);
    }
    buf_deinit(&added);
    bool timed_out = r->status == ST_UNAVAILABLE || r->status == ST_TIMEOUT || r->status == ST_OUTCOME_UNKNOWN;
    if (timed_out && c->slots->ordered) resp_order_refuse_waiting(c, r);
    slot_leave(c, cmd); /* after the result has been used: it is only borrowed */
    resp_pending_advance(c);
    resp_conn_wake(c);
}

struct resp_cmd *resp_conn_barrier(struct resp_conn *c, const struct command *command, bool write)
{
    ASSERT(c->steps != NULL || (c->pending_count == 0 && !c->barrier && c->out_elsewhere == NULL));
    struct resp_cmd *cmd = cmd_take(c, command);
    if (cmd == NULL) {
        resp_put_status(resp_conn_out(c), write, ST_OVERLOADED, "too many commands under way");
        return NULL;
    }
    cmd->state = CMD_RUNNING;
    cmd->write = write;
    if (c->steps != NULL) {
        resp_steps_begin(c->steps, cmd);
        return cmd;
    }
    c->barrier = true;
    pending_push(c, cmd, sizeof *cmd + resp_memory_of_command(c));
    return cmd;
}

void resp_cmd_done(struct resp_cmd *cmd)
{
    struct resp_conn *c = cmd->conn;
    ASSERT(cmd->state == CMD_RUNNING);
    cmd->state = CMD_DONE;
    if (cmd->steps != NULL) {
        struct steps *s = cmd->steps;
        struct buf reply = cmd->reply;
        cmd->reply = (struct buf){0};
        resp_cmd_give(cmd);
        resp_steps_end(s, buf_view(&reply));
        buf_deinit(&reply);
        return;
    }
    if (c == NULL) {
        resp_cmd_give(cmd);
        return;
    }
    ASSERT(c->script_batch != NULL || (c->barrier && c->pending_count == 1));
    size_t reply_at = cmd->trace.reply_at;
    resp_stats_ended(c, cmd,
                     reply_at < c->out.n ? bytes_of(c->out.p + reply_at, c->out.n - reply_at) : buf_view(&cmd->reply));
    c->barrier = false;
    resp_salt_leave(c);
    buf_clear(&c->salt.blocked);
    c->barrier_bytes = 0;
    resp_pending_advance(c);
    resp_conn_wake(c);
}

/* ---- beginnings ---- */

/* False: the script has to wait, and comes again. */
static bool add_script(struct resp_conn *c, struct resp_cmd *cmd, const struct bytes *argv, size_t argc, bool write)
{
    if (!script_batch_has_room(c)) {
        resp_cmd_give(cmd);
        return false;
    }
    cmd->state = CMD_RUNNING;
    cmd->write = write;
    pending_push(c, cmd, sizeof *cmd + resp_memory_of_command(c));
    script_batch_add(cmd, argv, argc);
    return true;
}

bool resp_execute_slot(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                       const struct point *at)
{
    struct resp_door *d = c->door;
    if (c->slots != NULL && !c->slots->ordered && wants_order(c, command)) return false;
    struct resp_cmd *cmd = cmd_take(c, command);
    if (cmd == NULL) {
        resp_put_status(resp_conn_out(c), true, ST_OVERLOADED, "too many commands under way");
        return true;
    }
    if (c->room.p != NULL) {
        buf_deinit(&cmd->request.body);
        buf_clear(&c->room);
        cmd->request.body = c->room;
        c->room = (struct buf){0};
    }
    struct command_op op = resp_conn_op(c, &cmd->request.body, &cmd->reply);
    if (command->flags & COMMAND_RANDOM) op.random = env_random_u64(d->env);
    op.slot = at->slot;
    op.takes_program = d->config.data != NULL && !op.multi_master && !is_dealt(c->by);
    op.has_transactions = command->flags & COMMAND_BLOCKING && (at->slot == SLOT_SEVERAL || resp_crosses_slots(c));
    op.apart = at->slot == SLOT_SEVERAL;
    op.any_slots = op.apart || (command->build == command_build_once && resp_crosses_slots(c));
    if (command->build(argv, argc, &op) != ST_OK) {
        resp_put_error(resp_conn_out(c), buf_view(&cmd->reply));
        resp_cmd_give(cmd);
        return true;
    }
    if (op.program != NULL && script_batch_applies(c, command))
        return add_script(c, cmd, argv, argc, !(op.flags & OP_READ));
    if (op.wait.pop_type != 0 || (!op.wait.asked && op.takes_program && resp_program_needed(c, command, &op))) {
        bool quiet = resp_conn_quiet(c);
        if (quiet && op.wait.pop_type != 0) resp_pop_start(c, command, argv, argc, &op);
        else if (quiet) resp_program_start(c, command, argv, argc, !(op.flags & OP_READ));
        resp_cmd_give(cmd);
        return quiet;
    }
    if (op.wait.asked) {
        resp_cmd_give(cmd);
        if (!resp_conn_quiet(c)) return false;
        resp_block_start(c, command, argv, argc, at);
        return true;
    }
    if (op.apart) {
        bool quiet = resp_conn_quiet(c);
        if (quiet) resp_across_start(c, command, &op);
        resp_cmd_give(cmd);
        return quiet;
    }
    struct request *r = &cmd->request;
    if (op.opcode == KV_XADD) kv_xadd_in_steps(&r->body);
    cmd->write = !(op.flags & OP_READ);
    cmd->by_itself = cmd->write && c->tracker != NULL && tracking_hides_own_writes(c); /* so that its op is its own */
    r->kind = cmd->write ? REQUEST_WRITE : REQUEST_READ;
    cmd->apart = r->spans = command->scope == SCOPE_FANOUT &&
                            kv_spans_slots(&(struct op){.opcode = op.opcode, .body = buf_view(&r->body)}, c->by);
    r->table = c->table;
    r->at = *at;
    r->opcode = op.opcode;
    r->op_flags = (uint8_t)(op.flags | (is_dealt(c->by) ? OP_PLACED : 0));
    r->timeout_ns = 0;
    r->done = on_done;
    struct level level = is_dealt(c->by) ? (struct level){0} : resp_level(c);
    if (!cmd->write && resp_level_refused(c, &level, &cmd->reply)) {
        buf_put_bytes(resp_conn_out(c), buf_view(&cmd->reply));
        resp_cmd_give(cmd);
        return true;
    }
    resp_level_ask(c, &level, r);
    /* At a lower level each node serves reads: clients that don't know where the keys of AT are need not follow. */
    bool anywhere = !cmd->write && level.kind != LEVEL_STRONG;
    if (!anywhere && (d->config.redirects || c->capa_redirect) && resp_conn_moved(c, at, !cmd->write, &cmd->reply)) {
        buf_put_bytes(resp_conn_out(c), buf_view(&cmd->reply));
        resp_cmd_give(cmd);
        return true;
    }
    if (!cmd->write && slot_free(c, at, false)) {
        resp_door_clear_scratch(d);
        if (gate_read_now(d->gate, r, &d->scratch)) {
            struct buf *out = resp_conn_out(c);
            resp_level_got(c, r);
            if (c->session.receipts) resp_receipt_now(c, r, out);
            resp_put_result(out, c->proto, buf_view(&d->scratch));
            resp_cmd_give(cmd);
            return true;
        }
    }
    if (c->session.receipts) cmd->receipt = resp_receipt_begin(c);
    if (cmd->write && cmd->apart) resp_conn_wrote_table(c, c->table);
    else if (cmd->write) resp_conn_wrote(c, at);
    pending_push(c, cmd, sizeof *cmd + r->body.n);
    slot_enter(c, cmd);
    return true;
}
