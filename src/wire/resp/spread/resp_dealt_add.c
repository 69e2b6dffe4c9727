/* resp_dealt_add.c - which place takes an addition; XADD with NOMKSTREAM or MAXLEN, which one place can't decide.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   TRY    the place whose turn it is gets the command as it is. If it has a part of the stream, that is all
 *   LOOK   else all places are asked whether they have one. If none has, the answer is nil
 *   ADD    else the first place gets it again, without NOMKSTREAM
 *   TRIM   if it is its turn, the whole stream is trimmed. The entry is added: nothing that fails now changes the answer */
#include "base/hash.h"
#include "base/mem.h"
#include "model/catalog/catalog.h"
#include "model/result.h"
#include "wire/resp/spread/resp_dealt.h"

/* The places [first, end) that share a partition with this one. */
struct neighbours {
    uint32_t first, end;
    bool led; /* by somebody, as far as is known */
};

static struct neighbours neighbours_of(const struct resp_conn *c, uint32_t place)
{
    struct point at = point_of_slot(dealt_slot(c->by, place));
    const struct gate_partition *p = gate_partition_of(c->door->gate, c->table, &at);
    if (p == NULL) return (struct neighbours){0, c->by.argument, true};
    return (struct neighbours){dealt_place(c->by, p->lo.slot), dealt_place(c->by, p->hi.slot), p->leader_node != 0};
}

/* Partitions take turns, and within each its places do. Any place is right for an addition, so a map that is out of date costs only
 * evenness; and a retry is the gate's, which keeps the request's slot. */
struct point dealt_next(struct resp_conn *c, struct bytes key)
{
    struct resp_door *d = c->door;
    struct dealt_turn *turn = &d->dealt[hash64(key, c->table) % ARRAY_COUNT(d->dealt)];
    struct neighbours n = {0, 1, false};
    /* A partition that nobody leads is passed over, if there are others. */
    for (uint32_t passed = 0; passed < c->by.argument && !n.led; passed += n.end - n.first) {
        if (turn->next >= c->by.argument) turn->round++;
        n = neighbours_of(c, turn->next % c->by.argument);
        turn->next = n.end;
    }
    return point_of_slot(dealt_slot(c->by, n.first + turn->round % (n.end - n.first)));
}

bool dealt_is_led(const struct resp_conn *c, uint32_t place) { return neighbours_of(c, place).led; }

bool resp_dealt_redirect(struct resp_conn *c, struct request *r)
{
    const struct catalog_table *t = gate_table(c->door->gate, r->table);
    bool dealt = t != NULL && t->is.by.kind == DEALT;
    if (r->opcode != KV_XADD || t == NULL || dealt == ((r->op_flags & OP_PLACED) != 0)) return false;
    struct reader body = reader_of(buf_view(&r->body));
    struct bytes key = reader_lp(&body);
    uint32_t place = dealt ? (uint32_t)(hash64(key, 0) % t->is.by.argument) : 0;
    if (!kv_rebuild_xadd(&r->body, dealt, place)) return false;
    r->op_flags ^= OP_PLACED;
    if (dealt) r->at = point_of_slot(dealt_slot(t->is.by, place));
    else place_of(t->is.by, key, &r->at);
    resp_conn_wrote_table(c, r->table);
    return true;
}

#define TRIM_MOST 16u /* entries that a trim deletes at most, for each XADD that shares it */

enum phase { TRY, LOOK, ADD, TRIM, DONE };

struct add {
    struct resp_job job;
    struct partitioner by;
    struct point at;
    struct buf body;  /* of the op */
    struct bytes key; /* in body */
    uint8_t *flags;   /* likewise */
    enum phase phase;
    struct dealt_look look;
    bool trims;
    struct dealt_trim trim;
    struct buf result;
};

static bool add_part(struct resp_job *j, struct request *r)
{
    struct add *a = (struct add *)j;
    if (a->phase == TRIM) return dealt_trim_part(&a->trim, j, r);
    if (a->phase == LOOK && dealt_look_part(&a->look, a->by, a->key, r)) return true;
    if (j->running != 0) return false;
    if (a->phase == LOOK) a->phase = a->look.found ? ADD : DONE;
    if (a->phase == DONE) return false;
    if (a->phase == ADD) *a->flags &= (uint8_t)~KV_XADD_NOMKSTREAM;
    buf_put_bytes(&r->body, buf_view(&a->body));
    dealt_ask(r, a->by, dealt_place(a->by, a->at.slot), KV_XADD, 0);
    resp_conn_wrote(j->cmd->conn, &r->at);
    return true;
}

static void add_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct add *a = (struct add *)j;
    struct reader r = reader_of(encoded);
    struct result v;
    if (a->phase == LOOK) {
        dealt_look_result(&a->look, encoded);
        return;
    }
    if (a->phase == TRIM) {
        dealt_trim_result(&a->trim, encoded);
        return;
    }
    buf_clear(&a->result);
    buf_put_bytes(&a->result, encoded);
    bool nil = result_next(&r, &v) && v.tag == 'n';
    if (nil) j->executed = 0; /* nothing has changed: if the rest fails, the command was not executed */
    a->phase = nil && a->phase == TRY ? LOOK : a->trims ? TRIM : DONE;
    j->takes_errors = a->phase == TRIM;
}

static bool add_missed(struct resp_job *j, size_t number)
{
    const struct add *a = (struct add *)j;
    return a->phase == TRIM || (a->phase == LOOK && a->look.found);
}

static void add_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct add *a = (struct add *)j;
    resp_dealt_added(j->cmd->conn, reader_of(buf_view(&a->result)));
    resp_put_result(out, proto, buf_view(&a->result));
}

static void add_free(struct resp_job *j)
{
    struct add *a = (struct add *)j;
    dealt_trim_deinit(&a->trim);
    buf_deinit(&a->body);
    buf_deinit(&a->result);
    mem_free(a);
}

static void take_wanted(struct add *a, struct resp_conn *c)
{
    struct reader r = reader_of(buf_view(&a->body));
    struct kv_trim trim;
    a->key = reader_lp(&r);
    a->flags = a->body.p + (r.p - a->body.p);
    reader_bytes(&r, 2); /* flags, how */
    kv_take_id(&r);
    a->trims = kv_take_trim(&r, &trim) && kv_trims_by_length(&trim) && c->trim_due;
    if (!a->trims) return;
    c->trim_due = false;
    dealt_trim_init(&a->trim, a->by, a->key, trim.at.ms, (uint64_t)TRIM_MOST * DEALT_TRIM_ADDS * a->by.argument);
    a->trim.lenient = true;
}

void resp_dealt_add(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    struct resp_cmd *cmd = resp_conn_barrier(c, command, true);
    if (cmd == NULL) return;
    struct add *a = mem_zalloc(sizeof *a);
    struct buf error = {0};
    struct command_op op = resp_conn_op(c, &a->body, &error);
    a->by = c->by;
    a->at = dealt_next(c, argv[1]);
    op.slot = a->at.slot;
    enum status st = command->build(argv, argc, &op);
    ASSERT(st == ST_OK);
    buf_deinit(&error);
    take_wanted(a, c);
    a->job.part = add_part;
    a->job.result = add_result;
    a->job.missed = add_missed;
    a->job.reply = add_reply;
    a->job.free = add_free;
    resp_job_start(&a->job, cmd, JOB_PARTS_UNDER_WAY);
}
