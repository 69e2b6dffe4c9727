/* deep_offload.c - see deep_offload.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/deep_offload.h"

#include "data/data_internal.h"
#include "env/fiber_away.h"

enum status data_offload_deep(struct data_session *s, void (*run)(void *ctx), void *ctx, struct error *err)
{
    enum status st = session_check(s, err);
    if (st != ST_OK) return st;
    fiber_leave_loop(s->data->shard->compute);
    run(ctx);
    fiber_return_to_loop();
    return ST_OK;
}
