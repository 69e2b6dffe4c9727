/* read_ahead.c - see read_ahead.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/readers/read_ahead.h"

#include "base/mem.h"
#include "env/env.h"
#include "model/op.h"

#define CANCEL_CHECK_NS (100 * NS_PER_MS)

/* Whichever of the two fibers is done with it last frees it. */
struct read_ahead {
    struct data_session *session; /* NULL once the read has ended */
    uint32_t table;
    uint16_t opcode;
    struct buf body, answer;
    enum status status;
    struct fiber *waiter;
    bool is_abandoned;
};

static void free_read(struct read_ahead *ahead)
{
    buf_deinit(&ahead->body);
    buf_deinit(&ahead->answer);
    mem_free(ahead);
}

static void run_read(void *ctx)
{
    struct read_ahead *ahead = ctx;
    struct error ignored;
    ahead->status = data_run(ahead->session, ahead->table, ahead->opcode, OP_READ, buf_view(&ahead->body),
                             &ahead->answer, &ignored);
    data_session_close(ahead->session);
    ahead->session = NULL;
    if (ahead->is_abandoned) free_read(ahead);
    else if (ahead->waiter != NULL) fiber_wake(ahead->waiter);
}

struct read_ahead *read_ahead_start(struct data_session *session, uint32_t table, uint16_t opcode, struct bytes body)
{
    struct read_ahead *ahead = mem_alloc(sizeof *ahead);
    *ahead = (struct read_ahead){data_session_fork(session), table, opcode};
    buf_put_bytes(&ahead->body, body);
    data_spawn(data_of(session), run_read, ahead);
    fiber_suspend_for(0); /* so that the request leaves before the caller's work begins */
    return ahead;
}

bool read_ahead_finish(struct read_ahead *ahead, struct data_session *session, struct buf *out_answer)
{
    struct error ignored;
    ahead->waiter = fiber_current();
    while (ahead->session != NULL && data_yield(session, &ignored) == ST_OK)
        if (ahead->session != NULL) fiber_suspend_for(CANCEL_CHECK_NS);
    bool ok = ahead->session == NULL && ahead->status == ST_OK;
    if (ok) {
        buf_deinit(out_answer);
        *out_answer = ahead->answer;
        ahead->answer = (struct buf){0};
    }
    read_ahead_abandon(ahead);
    return ok;
}

void read_ahead_abandon(struct read_ahead *ahead)
{
    if (ahead == NULL) return;
    ahead->is_abandoned = true;
    if (ahead->session != NULL) data_cancel(ahead->session);
    else free_read(ahead);
}
