/* resp_job.c - commands that take several requests: over slots, over partitions, over keys.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_job.h"
#include "base/audit.h"

#include <stdlib.h>

#include "base/hash.h"
#include "base/large.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/data.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "table/place.h"
#include "wire/resp/resp_branch.h"
#include "wire/resp/resp_cursor.h"
#include "wire/resp/resp_flush.h"
#include "wire/resp/resp_memory.h"
#include "wire/resp/resp_topology.h"
#include "wire/resp/spread/resp_dealt.h"
#include "wire/resp/spread/resp_salt.h"

#define FLUSH_ROWS 4096u /* rows one FLUSH op deletes */

struct job_part {
    struct resp_job *job;
    size_t number;
    struct request request;
};

static void job_pump(struct resp_job *j);

/* ---- the machine ---- */

static void job_end(struct resp_job *j)
{
    struct resp_cmd *cmd = j->cmd;
    size_t failed = j->refused + j->unknown;
    if (failed != 0) cmd->receipt.got = (struct receipt){0};
    if (cmd->conn != NULL && failed == 0 && j->error.n == 0 && j->again != NULL && j->again(j)) return;
    bool answers = cmd->conn != NULL && (j->executed + j->unknown != 0 || !resp_salt_again(cmd->conn, j->first.status));
    struct buf *out = answers ? resp_cmd_out(cmd) : NULL;
    if (answers && (failed != 0 || j->error.n == 0)) resp_receipt_end(cmd->conn, &cmd->receipt, cmd->proto, out);
    if (!answers) {
        /* nobody is left to tell, or it is executed anew */
    } else if (failed != 0 && cmd->write && j->next > 1 && j->executed + j->unknown != 0) {
        resp_put_errorf(out,
                        "UNKNOWN the outcome of this write is unknown: of its parts %zu were executed, %zu were not, "
                        "%zu are unknown, the others were not begun: %s",
                        j->executed, j->refused, j->unknown, j->first.text);
    } else if (failed != 0) {
        resp_put_status(out, cmd->write, j->first.status, j->first.text);
    } else if (j->error.n != 0) {
        resp_put_error(out, buf_view(&j->error));
    } else {
        j->reply(j, out, cmd->proto);
    }
    buf_deinit(&j->error);
    j->free(j);
    resp_cmd_done(cmd);
}

void resp_job_fail(struct resp_job *j, enum status st, const char *text)
{
    if (st == ST_OUTCOME_UNKNOWN) j->unknown++;
    else j->refused++;
    j->door->stats.errors++;
    if (j->first.status == ST_OK || st == ST_OUTCOME_UNKNOWN)
        error_set(&j->first, st, "%s", text[0] != 0 ? text : status_name(st));
    j->stop = true;
}

void resp_job_keeps(struct resp_job *j, size_t bytes)
{
    size_t freed = j->kept - MIN(bytes, j->kept);
    j->kept -= freed;
    if (j->cmd->conn != NULL) j->cmd->conn->barrier_bytes -= freed;
}

static void part_executed(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct reader r = reader_of(encoded);
    struct result head;
    j->kept += encoded.n;
    if (!resp_memory_gather(j->cmd, encoded.n)) {
        if (j->error.n == 0) buf_printf(&j->error, "ERR the connection is closed");
        j->stop = true;
        return;
    }
    if (!result_next(&r, &head))
        head = (struct result){.tag = 'e', .bytes = BYTES_LIT("ERR internal error: malformed result")};
    if (head.tag != 'e' || j->takes_errors) {
        j->result(j, number, encoded);
        return;
    }
    if (j->error.n == 0) buf_put_bytes(&j->error, head.bytes);
    j->stop = true;
}

static void on_part_done(struct request *r)
{
    struct job_part *p = CONTAINER_OF(r, struct job_part, request);
    struct resp_job *j = p->job;
    j->running--;
    j->door->parts_out--;
    j->seen_hi = r->seen_hi;
    j->seen_before = r->seen_before;
    if (j->cmd->on_parts) resp_salt_ended(r);
    if (j->cmd->conn != NULL) resp_level_ended(j->cmd->conn, r);
    if (r->status == ST_OK && j->cmd->conn != NULL) resp_receipt_add(&j->cmd->receipt, r);
    j->executed += r->status == ST_OK && r->kind == REQUEST_WRITE;
    j->result_whole = r->result_whole;
    j->moved = r->status == ST_MOVED;
    j->no_transactions = j->across && (r->status == ST_UNSUPPORTED || r->status == ST_NOT_FOUND);
    if (r->status == ST_OK) part_executed(j, p->number, r->result);
    else if (j->missed == NULL || !j->missed(j, p->number)) resp_job_fail(j, r->status, r->err.text);
    j->result_whole = NULL;
    buf_deinit(&r->body);
    mem_free(p);
    job_pump(j);
}

static void job_pump(struct resp_job *j)
{
    struct resp_door *d = j->door;
    ASSERT(!j->pumping);
    j->pumping = true;
    while (!j->stop && !j->no_more && j->running < j->width && j->cmd->conn != NULL) {
        struct job_part *p = mem_zalloc(sizeof *p);
        struct request *r = &p->request;
        p->job = j;
        p->number = j->next;
        r->table = j->table;
        r->done = on_part_done;
        if (!j->part(j, r)) {
            buf_deinit(&r->body);
            mem_free(p);
            j->no_more = j->running == 0;
            break;
        }
        j->next++;
        resp_level_ask(j->cmd->conn, &j->level, r);
        if (j->executed != 0) r->demands = (struct demands){0}; /* a write that has begun is not cut short */
        r->consistency.after = MAX(r->consistency.after, j->after);
        resp_door_clear_scratch(d);
        if (r->kind == REQUEST_READ && !j->across && j->at_once < JOB_READS_AT_ONCE &&
            gate_read_now(d->gate, r, &d->scratch)) {
            j->at_once++;
            j->seen_hi = r->seen_hi;
            j->seen_before = r->seen_before;
            resp_level_got(j->cmd->conn, r);
            resp_receipt_add(&j->cmd->receipt, r);
            part_executed(j, p->number, buf_view(&d->scratch));
            buf_deinit(&r->body);
            mem_free(p);
            continue;
        }
        j->running++;
        d->parts_out++;
        if (j->across) data_submit_for(d->config.data, r, &j->cmd->conn->backend, USE_LOCKS | USE_CANCELS);
        else gate_submit(d->gate, r);
    }
    j->pumping = false;
    if (j->running == 0 && !j->waiting) job_end(j);
}

void resp_job_resume(struct resp_job *j, bool over)
{
    ASSERT(j->waiting && j->running == 0);
    j->waiting = false;
    j->at_once = 0;
    resp_job_keeps(j, 0);
    j->no_more = over;
    job_pump(j);
}

void resp_job_start(struct resp_job *j, struct resp_cmd *cmd, size_t width)
{
    ASSERT(cmd->conn != NULL && width > 0);
    j->cmd = cmd;
    j->door = cmd->door;
    if (j->table == 0) j->table = cmd->conn->table;
    if (cmd->steps == NULL) cmd->receipt = resp_receipt_begin(cmd->conn);
    j->width = width;
    job_pump(j);
}

static void unexpected(struct resp_job *j)
{
    if (j->error.n == 0) buf_printf(&j->error, "ERR internal error: unexpected result");
    j->stop = true;
}

/* ---- several slots ---- */

struct fanout {
    struct resp_job job;
    const struct command *command;
    struct partitioner by;
    struct buf bytes;   /* a copy of the arguments */
    struct bytes *argv; /* into it */
    uint64_t *order;    /* slot (in an ordered table: a hash of the unit) << 32 | number of the key, sorted */
    size_t keys, at;    /* at: the next group begins there in order */
    size_t first, step; /* of the keys in argv */
    uint32_t *starts;   /* where each part's group begins in order */
    size_t parts, starts_cap;
    struct bytes *group; /* name and arguments of the group being built */
    struct buf results;  /* MERGE_BY_KEY */
    size_t *places;      /* of each key's result in it */
    int64_t sum;
    struct command_op whole; /* job.across: the only part, whose result is all of `results` */
    struct buf whole_body;
};

static int compare_u64(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

static struct bytes fanout_key(const struct fanout *f, size_t i)
{
    return f->argv[f->first + (uint32_t)f->order[i] * f->step];
}

static size_t group_end(const struct fanout *f, size_t start)
{
    struct partitioner by = f->by;
    size_t end = start;
    while (end < f->keys && f->order[end] >> 32 == f->order[start] >> 32 &&
           (!place_ordered(by) || place_together(by, fanout_key(f, start), fanout_key(f, end))))
        end++;
    return end;
}

static bool fanout_transaction(struct fanout *f, struct request *r)
{
    if (f->job.next != 0) return false;
    r->kind = f->whole.flags & OP_READ ? REQUEST_READ : REQUEST_WRITE;
    r->opcode = f->whole.opcode;
    r->op_flags = f->whole.flags;
    r->body = f->whole_body;
    f->whole_body = (struct buf){0};
    if (r->kind == REQUEST_WRITE) resp_conn_wrote_table(f->job.cmd->conn, f->job.table);
    return true;
}

/* A table can lose its transactions before this node hears of it. These commands work on all tables. */
static bool fanout_missed(struct resp_job *j, size_t number)
{
    if (!j->no_transactions || MUTATION("fanout_needs_transactions")) return false;
    j->across = false;
    j->next = 0;
    return true;
}

static bool fanout_part(struct resp_job *j, struct request *r)
{
    struct fanout *f = (struct fanout *)j;
    if (j->across) return fanout_transaction(f, r);
    if (f->at == f->keys) return false;
    size_t end = group_end(f, f->at), n = 0;
    f->group[n++] = f->argv[0];
    for (size_t i = f->at; i < end; i++)
        for (size_t k = 0; k < f->step; k++) f->group[n++] = f->argv[f->first + (uint32_t)f->order[i] * f->step + k];
    struct buf error = {0};
    struct command_op op = resp_conn_op(j->cmd->conn, &r->body, &error);
    enum status st = f->command->build(f->group, n, &op);
    ASSERT(st == ST_OK); /* the whole command was built before */
    buf_deinit(&error);
    r->kind = op.flags & OP_READ ? REQUEST_READ : REQUEST_WRITE;
    place_of(f->by, fanout_key(f, f->at), &r->at);
    r->opcode = op.opcode;
    r->op_flags = op.flags;
    if (f->parts == f->starts_cap) {
        f->starts_cap = f->starts_cap != 0 ? 2 * f->starts_cap : 16;
        f->starts = mem_realloc(f->starts, f->starts_cap * sizeof *f->starts);
    }
    f->starts[f->parts++] = (uint32_t)f->at;
    f->at = end;
    if (r->kind == REQUEST_WRITE) resp_conn_wrote(j->cmd->conn, &r->at);
    return true;
}

static void fanout_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct fanout *f = (struct fanout *)j;
    struct result head;
    struct reader r = reader_of(encoded);
    bool good = result_next(&r, &head);
    if (j->across) {
        large_put(&f->results, encoded, j->result_whole);
    } else if (f->command->merge == MERGE_SUM && good && head.tag == 'i') {
        f->sum += head.number;
    } else if (f->command->merge == MERGE_BY_KEY && good && head.tag == 'a') {
        size_t start = f->starts[number], end = group_end(f, start), base = f->results.n;
        good = head.count == end - start;
        for (size_t i = start; i < end && good; i++) {
            f->places[(uint32_t)f->order[i]] = base + (size_t)(r.p - encoded.p);
            good = result_skip(&r);
        }
        large_put(&f->results, encoded, j->result_whole);
    } else {
        good = f->command->merge == MERGE_OK && good && head.tag == 'o';
    }
    if (good && f->results.n > j->door->config.reply_max) {
        buf_printf(&j->error, "ERR the reply would be larger than %zu bytes: ask for fewer keys at a time",
                   j->door->config.reply_max);
        j->stop = true;
    } else if (!good) {
        unexpected(j);
    }
}

static void fanout_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct fanout *f = (struct fanout *)j;
    if (j->across) resp_put_result(out, proto, buf_view(&f->results));
    else if (f->command->merge == MERGE_SUM) resp_put_int(out, f->sum);
    else if (f->command->merge == MERGE_OK) resp_put_ok(out);
    if (j->across || f->command->merge != MERGE_BY_KEY) return;
    buf_reserve(out, f->results.n); /* a buffer that grows is there twice meanwhile */
    resp_put_array(out, f->keys);
    for (size_t i = 0; i < f->keys; i++) {
        struct reader r = reader_of(bytes_of(f->results.p + f->places[i], f->results.n - f->places[i]));
        if (!resp_put_result_from(out, proto, &r)) resp_put_errorf(out, "ERR internal error: malformed result");
    }
}

static void fanout_free(struct resp_job *j)
{
    struct fanout *f = (struct fanout *)j;
    buf_deinit(&f->bytes);
    buf_deinit(&f->results);
    buf_deinit(&f->whole_body);
    mem_free(f->argv);
    mem_free(f->order);
    mem_free(f->starts);
    mem_free(f->group);
    mem_free(f->places);
    mem_free(f);
}

void resp_job_fanout(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                     bool atomic)
{
    size_t first, last, step, total = 0;
    struct buf body = {0}, error = {0};
    struct command_op op = resp_conn_op(c, &body, &error);
    enum status st = command->build(argv, argc, &op); /* errors are found before anything is executed */
    if (st != ST_OK) resp_put_error(resp_conn_out(c), buf_view(&error));
    buf_deinit(&error);
    struct level level = resp_level(c);
    bool runs = st == ST_OK && resp_command_keys(command, argv, argc, &first, &last, &step) &&
                !(op.flags & OP_READ && resp_level_refused(c, &level, resp_conn_out(c)));
    struct resp_cmd *cmd = runs ? resp_conn_barrier(c, command, !(op.flags & OP_READ)) : NULL;
    if (cmd == NULL || !atomic) buf_deinit(&body);
    if (cmd == NULL) return;

    struct fanout *f = mem_zalloc(sizeof *f);
    f->command = command;
    f->by = c->by;
    f->first = first;
    f->step = step;
    f->keys = (last - first) / step + 1;
    ASSERT(first + f->keys * step <= argc);
    for (size_t i = 0; i < argc; i++) total += argv[i].n;
    buf_reserve(&f->bytes, total); /* no moves: the views stay good */
    f->argv = mem_alloc(argc * sizeof *f->argv);
    f->group = mem_alloc(argc * sizeof *f->group);
    for (size_t i = 0; i < argc; i++) {
        f->argv[i] = bytes_of(f->bytes.p + f->bytes.n, argv[i].n);
        buf_put_bytes(&f->bytes, argv[i]);
    }
    f->order = mem_alloc(f->keys * sizeof *f->order);
    f->places = mem_zalloc(f->keys * sizeof *f->places);
    for (size_t i = 0; i < f->keys; i++) {
        struct point at;
        place_of(c->by, argv[first + i * step], &at);
        f->order[i] = (uint64_t)(at.n != 0 ? (uint32_t)hash64(point_unit(&at), 0) : at.slot) << 32 | i;
        if (c->session.replication == REPLICATION_PAXOS) f->order[i] = i << 32 | i; /* each may have its own register */
    }
    qsort(f->order, f->keys, sizeof *f->order, compare_u64);
    f->job.level = level;
    f->whole = (struct command_op){.opcode = op.opcode, .flags = op.flags};
    f->whole_body = body;
    f->job.across = atomic;
    f->job.missed = fanout_missed;
    f->job.part = fanout_part;
    f->job.result = fanout_result;
    f->job.reply = fanout_reply;
    f->job.free = fanout_free;
    resp_job_start(&f->job, cmd, JOB_PARTS_UNDER_WAY);
}

/* ---- every partition ----
 *
 * A walk along the table's space: each answer says where the partition ended that gave it, and the next question goes there. So it
 * meets each point once, whatever the map says: a partition may be split while the walk is under way. Where two were merged, an
 * answer may be for points that have been asked already: then DBSIZE and KEYS begin anew. */

#define ROUNDS_MAX 8

struct span {
    struct point lo, hi;
};

struct all {
    struct resp_job job;
    struct command_op op;
    struct buf body;
    struct point at, end; /* the points before `at` have been asked; all are, at the end */
    struct point first;   /* of the table's: RANDOMKEY goes on there */
    struct point began;   /* where it began */
    bool around;          /* RANDOMKEY: it has been around the end */
    bool again;           /* an answer was for too much: all is asked once more, when those under way are here */
    unsigned rounds;
    struct span *spans; /* DBSIZE: what each part was asked for, by its number */
    struct span *rest;  /* … and what is to be asked once more, since it was answered for less */
    size_t span_cap, rest_count, rest_cap;
    int64_t sum;
    uint64_t count;     /* KEYS */
    struct buf results; /* KEYS: the keys' results; SCAN, RANDOMKEY: the result */
    int64_t cursor;     /* FLUSH: within the partition; in an ordered table: */
    struct buf from;
    struct flush_hold *hold; /* FLUSH; may be NULL */
    bool all_tables;         /* FLUSHALL … */
    uint64_t branch;         /* … of the tables of this branch; 0: of those that are in none */
    uint64_t led_by; /* as a node of Redis Cluster: partitions that another node leads are left out; 0: none is */
    bool done;
};

static bool at_end(const struct all *a) { return point_compare(&a->at, &a->end) >= 0; }

/* DBSIZE asks several partitions at a time, by the map. */
static bool next_span(struct all *a, const struct gate_partition *p, struct span *out)
{
    if (a->rest_count != 0) *out = a->rest[--a->rest_count];
    else if (!at_end(a)) *out = (struct span){a->at, a->rounds != 0 ? a->end : p->hi};
    else return false;
    if (point_compare(&a->at, &out->hi) < 0) a->at = out->hi;
    if (a->job.next >= a->span_cap) {
        a->span_cap = MAX(2 * a->span_cap, 16);
        a->spans = mem_realloc(a->spans, a->span_cap * sizeof *a->spans);
    }
    a->spans[a->job.next] = *out;
    return true;
}

static void keep_rest(struct all *a, size_t number)
{
    struct span s = a->spans[number];
    struct point seen = a->job.seen_hi;
    if (point_compare(&seen, &s.lo) <= 0 || point_compare(&seen, &s.hi) >= 0) return;
    if (a->rest_count == a->rest_cap) {
        a->rest_cap = MAX(2 * a->rest_cap, 16);
        a->rest = mem_realloc(a->rest, a->rest_cap * sizeof *a->rest);
    }
    a->rest[a->rest_count++] = (struct span){seen, s.hi};
}

/* The first table above that id which FLUSHALL empties in this branch, or NULL. */
static const struct catalog_table *table_to_flush(const struct resp_door *d, uint64_t branch, uint32_t above)
{
    const struct catalog_table *t;
    for (size_t i = 0;
         (t = gate_each_table(d->gate, d->project, &i)) != NULL;) /* multi tables are dropped, not emptied */
        if (t->id > above && t->is.by.kind != EVERYWHERE && resp_table_is_in_branch(t, branch)) break;
    return t;
}

/* FLUSHALL: the next table that is there. */
static bool next_table(struct all *a)
{
    const struct catalog_table *t = a->all_tables ? table_to_flush(a->job.door, a->branch, a->job.table) : NULL;
    if (t == NULL) return false;
    a->job.table = t->id;
    place_all(t->is.by, &a->at, &a->end);
    a->cursor = 0;
    return true;
}

/* Was the part answered for more than it asked? */
static bool answered_too_much(const struct all *a, size_t number)
{
    bool counts = a->op.opcode == KV_DBSIZE;
    return (a->job.seen_before && (counts || a->op.opcode == KV_KEYS)) ||
           (counts && point_compare(&a->job.seen_hi, &a->spans[number].hi) > 0);
}

/* One part after the other: so each begins where the last one was answered to. */
static void begin_again(struct all *a)
{
    a->again = false;
    a->at = a->began;
    a->job.width = 1;
    a->rest_count = 0;
    a->sum = 0;
    a->count = 0;
    buf_clear(&a->results);
    if (++a->rounds < ROUNDS_MAX) return;
    buf_printf(&a->job.error, "UNAVAILABLE partitions are being merged all the while: try again");
    a->job.stop = true;
}

/* Moves `at` forward, up to `end`, over the partitions that another node leads. A partition without a known leader is
 * not skipped: an error is better than an answer that silently lacks keys. */
static void skip_foreign(const struct all *a, struct point *at, const struct point *end)
{
    struct gate *gate = a->job.door->gate;
    while (point_compare(at, end) < 0) {
        const struct gate_partition *p = gate_partition_of(gate, a->job.table, at);
        if (p == NULL || p->leader_node == 0 || p->leader_node == a->led_by) return;
        *at = p->hi;
    }
}

static void go_to_led(struct all *a)
{
    struct point before = a->at;
    skip_foreign(a, &a->at, &a->end);
    if (a->op.opcode == KV_SCAN && !point_equal(&before, &a->at)) put_u64(a->body.p, (uint64_t)a->at.slot << 48);
    for (; a->rest_count != 0; a->rest_count--) {
        struct span *last = &a->rest[a->rest_count - 1];
        skip_foreign(a, &last->lo, &last->hi);
        if (point_compare(&last->lo, &last->hi) < 0) break;
    }
}

static bool all_part(struct resp_job *j, struct request *r)
{
    struct all *a = (struct all *)j;
    struct resp_door *d = j->door;
    struct span span;
    if (j->waiting || (a->again && j->running != 0)) return false;
    if (a->again) begin_again(a);
    if (j->stop) return false;
    if (a->led_by != 0 && !a->done) go_to_led(a);
    if (a->done || (at_end(a) && a->rest_count == 0 && !next_table(a))) return false;
    bool gone = gate_epoch(d->gate) != 0 && gate_table(d->gate, j->table) == NULL;
    if (gone && a->all_tables && !next_table(a)) return false; /* it was dropped meanwhile: nothing is left in it */
    const struct gate_partition *p = gate_partition_of(d->gate, j->table,
                                                       at_end(a) ? &a->rest[a->rest_count - 1].lo : &a->at);
    if (p == NULL) {
        resp_job_fail(j, gone ? ST_NOT_FOUND : ST_UNAVAILABLE,
                      gone ? "its table was dropped" : "the partition map is not here yet");
        return false;
    }
    r->table = j->table;
    r->kind = a->op.flags & OP_READ ? REQUEST_READ : REQUEST_WRITE;
    r->at = a->at;
    r->opcode = a->op.opcode;
    r->op_flags = a->op.flags;
    if (a->op.opcode == KV_DBSIZE && next_span(a, p, &span)) r->at = span.lo;
    if (a->op.opcode == KV_SCAN) a->done = true;
    if (a->op.opcode == KV_FLUSH) {
        const struct catalog_table *t = gate_table(d->gate, j->table);
        if (a->cursor != 0) r->at = point_of_slot((uint32_t)(a->cursor >> 48));
        if (a->from.n != 0 && t != NULL) place_of(t->is.by, buf_view(&a->from), &r->at);
        kv_build_flush(&r->body, (uint64_t)a->cursor, FLUSH_ROWS, buf_view(&a->from));
    } else {
        buf_put_bytes(&r->body, buf_view(&a->body));
    }
    if (r->kind == REQUEST_WRITE && j->table == j->cmd->conn->table) resp_conn_wrote(j->cmd->conn, &r->at);
    else if (r->kind == REQUEST_WRITE) resp_conn_wrote_table(j->cmd->conn, j->table);
    return true;
}

/* Where what was answered for ends. */
static struct point answered_to(const struct all *a)
{
    return point_compare(&a->job.seen_hi, &a->at) > 0 ? a->job.seen_hi : a->end;
}

static void all_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct all *a = (struct all *)j;
    struct resp_door *d = j->door;
    struct result head;
    struct reader r = reader_of(encoded);
    if (!result_next(&r, &head)) {
        buf_printf(&j->error, "UNAVAILABLE a node answered nothing");
        j->stop = true;
        return;
    }
    a->again = a->again || answered_too_much(a, number);
    if (a->again) return;
    switch (a->op.opcode) {
    case KV_DBSIZE:
        a->sum += head.number;
        keep_rest(a, number);
        break;
    case KV_KEYS:
        a->count += head.count;
        buf_put(&a->results, r.p, reader_left(&r));
        a->at = answered_to(a);
        if (a->results.n > d->config.keys_reply_max) {
            buf_printf(&j->error, "ERR the reply of KEYS would be larger than %zu bytes; use SCAN",
                       d->config.keys_reply_max);
            j->stop = true;
        }
        break;
    case KV_FLUSH:
        buf_clear(&a->from);
        if (head.tag == 'b') buf_put_bytes(&a->from, head.bytes);
        else a->cursor = MAX(head.number, 0);
        if (head.tag == 'i' && head.number < 0) a->at = answered_to(a);
        break;
    case KV_RANDOMKEY:
        a->at = answered_to(a);
        a->done = head.tag != 'n' || (a->around && (at_end(a) || point_compare(&a->at, &a->began) >= 0));
        if (at_end(a)) {
            a->at = a->first;
            a->around = true;
        }
        /* fall through */
    default:
        buf_clear(&a->results);
        buf_put_bytes(&a->results, encoded);
        break;
    }
}

/* The result is [next position, keys]. There is none if no partition was left to ask. */
static void scan_reply(const struct all *a, struct buf *out, int proto)
{
    struct reader r = reader_of(buf_view(&a->results));
    struct result head, text;
    uint64_t next = 0;
    char cursor[24];
    bool asked = result_next(&r, &head) && result_next(&r, &text) && bytes_to_u64(text.bytes, &next);
    resp_put_array(out, 2);
    resp_put_bulk(out, bytes_of(cursor, u64_to_text(cursor_of(get_u64(a->body.p), next), cursor)));
    if (!asked) resp_put_array(out, 0);
    else if (!resp_put_result_from(out, proto, &r)) resp_put_errorf(out, "ERR internal error: malformed result");
}

static void all_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct all *a = (struct all *)j;
    struct reader r = reader_of(buf_view(&a->results));
    switch (a->op.opcode) {
    case KV_DBSIZE: resp_put_int(out, a->sum); break;
    case KV_FLUSH: resp_put_ok(out); break;
    case KV_SCAN: scan_reply(a, out, proto); break;
    case KV_KEYS:
        resp_put_array(out, a->count);
        for (uint64_t i = 0; i < a->count; i++)
            if (!resp_put_result_from(out, proto, &r)) resp_put_errorf(out, "ERR internal error: malformed result");
        break;
    default: resp_put_result(out, proto, buf_view(&a->results)); break;
    }
}

static void all_free(struct resp_job *j)
{
    struct all *a = (struct all *)j;
    flush_hold_free(a->hold);
    buf_deinit(&a->body);
    buf_deinit(&a->results);
    buf_deinit(&a->from);
    mem_free(a->spans);
    mem_free(a->rest);
    mem_free(a);
}

static void flush_when_held(void *all, bool quiet)
{
    struct resp_job *j = all;
    if (!quiet) resp_job_fail(j, ST_UNAVAILABLE, "writes on the table that were under way did not end in time");
    resp_job_resume(j, false);
}

/* Multi-master tables cannot be flushed. FLUSHALL passes over them, unless clients know one as a database. True: the error is written. */
static bool has_multi_master_database(struct resp_conn *c)
{
    const struct catalog_table *t;
    for (size_t i = 0; (t = gate_each_table(c->door->gate, c->door->project, &i)) != NULL;) {
        if (t->is.by.kind != EVERYWHERE || t->is.database == TABLE_NO_DATABASE) continue;
        if (!resp_table_is_in_branch(t, c->branch)) continue;
        resp_put_errorf(resp_conn_out(c), "ERR not executed: table '%s' is multi-master, and cannot be flushed",
                        t->is.name);
        return true;
    }
    return false;
}

/* A client that reads from replicas may list a master's keys there. */
static uint64_t listed_master(const struct resp_conn *c)
{
    struct resp_topology t = {0};
    gate_map(c->door->gate, c->table, &t.map);
    return c->readonly ? resp_topology_master_of(&t, t.map.self_node) : t.map.self_node;
}

void resp_job_all(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    struct resp_door *d = c->door;
    struct all *a = mem_zalloc(sizeof *a);
    struct buf error = {0};
    a->op = resp_conn_op(c, &a->body, &error);
    enum status st = command->build(argv, argc, &a->op);
    if (st != ST_OK) resp_put_error(resp_conn_out(c), buf_view(&error));
    buf_deinit(&error);
    /* Where a branch has been, FLUSHALL does what FLUSHDB does. */
    const struct catalog_table *first = command->flags & COMMAND_ALL_TABLES && !resp_branch_is_gone(c)
                                            ? table_to_flush(d, c->branch, 0)
                                            : NULL;
    a->all_tables = first != NULL;
    a->branch = c->branch;
    if (st == ST_OK && a->op.opcode == KV_FLUSH && resp_salt_refuses_flush(c, a->all_tables)) st = ST_DENIED;
    if (st == ST_OK && a->all_tables && has_multi_master_database(c)) st = ST_DENIED;
    struct resp_cmd *cmd = st == ST_OK ? resp_conn_barrier(c, command, !(a->op.flags & OP_READ)) : NULL;
    if (cmd == NULL) {
        all_free(&a->job);
        return;
    }
    const struct catalog_table *own = a->all_tables && a->branch == 0 ? NULL : gate_table(d->gate, c->table);
    if (a->op.opcode == KV_FLUSH)
        audit_object((struct audit_user){resp_access_audited_user(c), c->identity.principal.project}, ST_OK, "flush",
                     "key-value table", own != NULL ? own->is.name : NULL);
    if (keys_have_parts(c->by) && resp_dealt_list(cmd, a->op.opcode, buf_view(&a->body))) {
        all_free(&a->job);
        return;
    }
    size_t width = a->op.opcode == KV_DBSIZE ? JOB_PARTS_UNDER_WAY : 1;
    a->job.table = first != NULL ? first->id : c->table;
    const struct catalog_table *t = gate_table(d->gate, a->job.table);
    place_all(t != NULL ? t->is.by : c->by, &a->at, &a->end);
    a->first = a->at;
    if (d->config.redirects && c->table == d->config.table && a->at.slot < SLOTS &&
        (a->op.opcode == KV_DBSIZE || a->op.opcode == KV_KEYS || a->op.opcode == KV_SCAN))
        a->led_by = listed_master(c);
    if (a->op.opcode == KV_SCAN && a->at.slot < SLOTS) {
        struct reader r = reader_of(buf_view(&a->body));
        a->at = point_of_slot((uint32_t)(reader_u64(&r) >> 48) % SLOTS);
    } else if (a->op.opcode == KV_RANDOMKEY) {
        uint64_t random = env_random_u64(d->env);
        struct gate_map map;
        gate_map(d->gate, a->job.table, &map);
        if (a->at.slot < SLOTS) a->at = point_of_slot((uint32_t)(random % SLOTS));
        else if (map.partition_count != 0) a->at = map.partitions[random % map.partition_count].lo;
        buf_clear(&a->body);
        buf_put_u64(&a->body, random);
    }
    a->began = a->at;
    a->job.part = all_part;
    a->job.result = all_result;
    a->job.reply = all_reply;
    a->job.free = all_free;
    if (a->op.opcode == KV_FLUSH) a->hold = flush_hold_new(cmd, a->all_tables ? 0 : c->table, flush_when_held, a);
    a->job.waiting = a->hold != NULL;
    resp_job_start(&a->job, cmd, width);
}

/* ---- one op, again and again ---- */

struct parts {
    struct resp_job job;
    struct command_op op;
    struct buf body;
    struct point at;
    bool done;
    int64_t sum;
};

static bool parts_part(struct resp_job *j, struct request *r)
{
    struct parts *p = (struct parts *)j;
    if (p->done || j->running != 0) return false;
    r->kind = REQUEST_WRITE;
    r->at = p->at;
    r->opcode = p->op.opcode;
    r->op_flags = p->op.flags;
    buf_put_bytes(&r->body, buf_view(&p->body));
    resp_conn_wrote(j->cmd->conn, &p->at);
    return true;
}

static void parts_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct parts *p = (struct parts *)j;
    struct result v;
    struct reader r = reader_of(encoded);
    bool good = result_next(&r, &v);
    p->done = !good || v.tag != 'a';
    if (good && v.tag == 'a') good = result_next(&r, &v);
    if (good && v.tag == 'i') p->sum += v.number;
    else unexpected(j);
}

static void parts_reply(struct resp_job *j, struct buf *out, int proto) { resp_put_int(out, ((struct parts *)j)->sum); }

static void parts_free(struct resp_job *j)
{
    buf_deinit(&((struct parts *)j)->body);
    mem_free(j);
}

void resp_job_parts(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                    const struct point *at)
{
    struct parts *p = mem_zalloc(sizeof *p);
    struct buf error = {0};
    p->op = resp_conn_op(c, &p->body, &error);
    enum status st = command->build(argv, argc, &p->op);
    if (st != ST_OK) resp_put_error(resp_conn_out(c), buf_view(&error));
    buf_deinit(&error);
    struct resp_cmd *cmd = NULL;
    if (st == ST_OK && !resp_conn_moved(c, at, false, resp_conn_out(c))) cmd = resp_conn_barrier(c, command, true);
    if (cmd == NULL) {
        parts_free(&p->job);
        return;
    }
    p->at = *at;
    p->job.part = parts_part;
    p->job.result = parts_result;
    p->job.reply = parts_reply;
    p->job.free = parts_free;
    resp_job_start(&p->job, cmd, 1);
}

/* ---- WAIT ---- */

struct wait {
    struct resp_job job;
    uint64_t replicas, timeout_ms;
    size_t tables;        /* other tables that were asked */
    struct point at, end; /* what is still to be asked of the next one; end in slot 0: all */
    uint32_t slot;
    int64_t least;
};

static void wait_ask(struct wait *w, struct request *r, uint32_t table, struct point at)
{
    r->kind = REQUEST_WAIT;
    r->table = table;
    r->at = at;
    r->wait_count = (unsigned)MIN(w->replicas, INT32_MAX);
    r->timeout_ns = MAX(w->timeout_ms * NS_PER_MS, 1);
}

static bool wait_part(struct resp_job *j, struct request *r)
{
    struct wait *w = (struct wait *)j;
    const struct resp_conn *c = j->cmd->conn;
    const uint64_t *written = c->written;
    for (; w->tables < c->written_table_count; w->tables++, w->end = (struct point){0}) {
        uint32_t table = c->written_tables[w->tables];
        const struct catalog_table *t = gate_table(j->door->gate, table);
        if (w->end.slot == 0 && t != NULL) place_all(t->is.by, &w->at, &w->end);
        bool left = point_compare(&w->at, &w->end) < 0;
        const struct gate_partition *p = left ? gate_partition_of(j->door->gate, table, &w->at) : NULL;
        if (p == NULL) continue; /* all were asked, or it was dropped */
        wait_ask(w, r, table, w->at);
        w->at = p->hi;
        return true;
    }
    for (; written != NULL && w->slot < SLOTS; w->slot++) {
        if (!(written[w->slot / 64] & 1ull << w->slot % 64)) continue;
        struct point at = point_of_slot(w->slot);
        const struct gate_partition *p = gate_partition_of(j->door->gate, c->table, &at);
        wait_ask(w, r, c->table, at);
        w->slot = p != NULL ? p->hi.slot : w->slot + 1;
        return true;
    }
    return false;
}

static void wait_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct wait *w = (struct wait *)j;
    struct result head;
    struct reader r = reader_of(encoded);
    if (result_next(&r, &head) && head.tag == 'i') w->least = MIN(w->least, head.number);
}

static void wait_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct wait *w = (struct wait *)j;
    j->cmd->conn->wait_satisfied = w->least >= (int64_t)MIN(w->replicas, INT64_MAX);
    resp_put_int(out, w->least);
}

static void wait_free(struct resp_job *j) { mem_free(j); }

void resp_job_wait(struct resp_conn *c, const struct command *command, uint64_t replicas, uint64_t timeout_ms)
{
    struct resp_door *d = c->door;
    struct gate_map map;
    struct resp_cmd *cmd = resp_conn_barrier(c, command, false);
    if (cmd == NULL) return;
    struct wait *w = mem_zalloc(sizeof *w);
    w->replicas = replicas;
    w->timeout_ms = timeout_ms == 0 ? d->config.wait_max_ms : MIN(timeout_ms, d->config.wait_max_ms);
    /* Nothing written: every replica of every partition holds all of that. */
    gate_map(d->gate, c->table, &map);
    w->least = INT64_MAX;
    for (size_t i = 0; i < map.partition_count; i++)
        w->least = MIN(w->least, map.partitions[i].replica_count > 0 ? map.partitions[i].replica_count - 1 : 0);
    if (map.partition_count == 0) w->least = 0;
    w->job.part = wait_part;
    w->job.result = wait_result;
    w->job.reply = wait_reply;
    w->job.free = wait_free;
    resp_job_start(&w->job, cmd, JOB_PARTS_UNDER_WAY);
}
