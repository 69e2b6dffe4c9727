/* resp_dealt_set.c - salted sets: SPOP, SRANDMEMBER and SSCAN go from place to place until they have enough.
 * SPDX-License-Identifier: Apache-2.0
 *
 * SSCAN answers what one place has. Its cursor is place << 48 | the cursor there. The others begin at a random place. */
#include "base/mem.h"
#include "model/result.h"
#include "wire/resp/resp_cursor.h"
#include "wire/resp/spread/resp_dealt.h"

#define CURSOR_BITS 48

struct visit {
    struct resp_job job;
    struct partitioner by;
    uint16_t opcode;
    struct buf bytes; /* key, and SSCAN's pattern */
    struct bytes key, pattern;
    uint8_t flags;        /* enum kv_rand_flags */
    int64_t count;        /* still wanted; SSCAN: COUNT */
    uint64_t cursor;      /* SSCAN: of the place; then that of the answer */
    uint64_t began;       /* SSCAN: the position that was asked for */
    uint32_t place, left; /* the next one; how many may still be asked */
    struct buf members;
    uint64_t found;
};

static bool visit_part(struct resp_job *j, struct request *r)
{
    struct visit *v = (struct visit *)j;
    if (j->running != 0 || v->left == 0) return false;
    if (v->opcode == KV_SSCAN) kv_build_hscan(&r->body, v->key, v->cursor, (uint64_t)v->count, v->pattern);
    else kv_build_hrandfield(&r->body, v->key, env_random_u64(j->door->env), v->flags, v->count);
    dealt_ask(r, v->by, v->place, v->opcode, v->opcode == KV_SPOP ? 0 : OP_READ);
    if (r->kind == REQUEST_WRITE) resp_conn_wrote(j->cmd->conn, &r->at);
    v->place = (v->place + 1) % v->by.argument;
    v->left--;
    return true;
}

/* [cursor, members]. At a place's end it goes on at the next one. */
static void take_page(struct visit *v, struct reader r)
{
    struct result cursor, members;
    uint32_t next = v->place; /* 0: that was the last */
    if (!result_next(&r, &cursor) || !bytes_to_u64(cursor.bytes, &v->cursor) || !result_next(&r, &members)) return;
    if (v->cursor != 0) next = next != 0 ? next - 1 : v->by.argument - 1u;
    v->cursor |= (uint64_t)next << CURSOR_BITS;
    v->found = members.count;
    buf_put(&v->members, r.p, reader_left(&r));
}

static void visit_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct visit *v = (struct visit *)j;
    struct reader r = reader_of(encoded);
    struct result head = {0};
    result_next(&r, &head);
    if (v->opcode == KV_SSCAN) {
        take_page(v, r);
    } else if (head.tag == 'b') {
        buf_put_bytes(&v->members, encoded);
        v->found = 1;
        v->left = 0;
    } else if (head.count != 0) {
        buf_put(&v->members, r.p, reader_left(&r));
        v->found += head.count;
        v->count = v->count > 0 ? v->count - (int64_t)head.count : 0; /* below 0: with repetitions, all from here */
        if (v->count <= 0) v->left = 0;
    }
    if (v->members.n <= j->door->config.reply_max) return;
    buf_printf(&j->error, "ERR the reply would be larger than %zu bytes: ask for less", j->door->config.reply_max);
    j->stop = true;
}

static void visit_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct visit *v = (struct visit *)j;
    struct buf result = {0};
    char text[24];
    if (v->opcode == KV_SSCAN) {
        result_array(&result, 2);
        result_bulk(&result, bytes_of(text, u64_to_text(cursor_of(v->began, v->cursor), text)));
        result_array(&result, v->found);
    } else if (v->flags & KV_RAND_COUNT) {
        if (v->opcode == KV_SPOP) result_set(&result, v->found);
        else result_array(&result, v->found);
    } else if (v->found == 0) {
        result_nil(&result);
    }
    buf_put_bytes(&result, buf_view(&v->members));
    resp_put_result(out, proto, buf_view(&result));
    buf_deinit(&result);
}

static void visit_free(struct resp_job *j)
{
    struct visit *v = (struct visit *)j;
    buf_deinit(&v->bytes);
    buf_deinit(&v->members);
    mem_free(v);
}

/* The op that the command would be on another table says what is wanted. */
static void take_wanted(struct visit *v, struct reader r)
{
    buf_put_bytes(&v->bytes, bytes_of(r.p, reader_left(&r)));
    r = reader_of(buf_view(&v->bytes));
    v->key = reader_lp(&r);
    if (v->opcode != KV_SSCAN) {
        reader_u64(&r);
        v->flags = reader_u8(&r);
        v->count = (int64_t)reader_u64(&r);
        v->place = (uint32_t)(env_random_u64(v->job.door->env) % v->by.argument);
        v->left = v->flags & KV_RAND_COUNT && v->count == 0 ? 0 : v->by.argument;
        return;
    }
    uint64_t cursor = cursor_position(reader_u64(&r)), place = cursor >> CURSOR_BITS;
    v->began = cursor;
    v->count = (int64_t)reader_u64(&r);
    v->pattern = reader_bytes(&r, reader_left(&r));
    v->left = place < v->by.argument; /* another cursor was never answered: there is nothing */
    v->place = v->left != 0 ? (uint32_t)place : 0;
    v->cursor = v->left != 0 ? cursor & ((1ull << CURSOR_BITS) - 1) : 0;
}

void resp_dealt_members(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    struct buf body = {0}, error = {0};
    struct command_op op = resp_conn_op(c, &body, &error);
    enum status st = command->build(argv, argc, &op);
    ASSERT(st == ST_OK);
    struct resp_cmd *cmd = resp_conn_barrier(c, command, op.opcode == KV_SPOP);
    if (cmd != NULL) {
        struct visit *v = mem_zalloc(sizeof *v);
        v->job.door = c->door;
        v->by = c->by;
        v->opcode = op.opcode;
        take_wanted(v, reader_of(buf_view(&body)));
        v->job.part = visit_part;
        v->job.result = visit_result;
        v->job.reply = visit_reply;
        v->job.free = visit_free;
        resp_job_start(&v->job, cmd, 1);
    }
    buf_deinit(&body);
    buf_deinit(&error);
}
