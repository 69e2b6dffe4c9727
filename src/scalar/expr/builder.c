/* builder.c - the bounds on preparing a statement.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/expr/builder.h"

#include "env/fiber_stack.h"
#include "scalar/expr/heavy.h"
#include "scalar/expr/stack.h"

/* Functions on values need up to 64 KiB, and a scan calls down into the data layer. */
#define STACK_RESERVE_BYTES ((size_t)96 << 10)
#define STEPS_PER_POLL      512

void builder_init(struct builder *builder, const struct sql_context *context, struct arena *arena,
                  struct sql_error *error)
{
    *builder = (struct builder){.txn = context->txn, .context = *context, .arena = arena, .error = error};
    builder->context.arena = arena;
    builder->context.error = error;
    heavy_charge(&builder->context, arena);
}

int builder_add_column(struct builder *builder, struct column_info info)
{
    builder->columns = arena_grow(builder->arena, builder->columns, builder->column_count, sizeof info);
    builder->columns[builder->column_count] = info;
    return (int)builder->column_count++;
}

bool sql_reserve_stack(size_t bytes, struct sql_error *error)
{
    enum stack_room room = fiber_stack_reserve(bytes);
    if (room == STACK_HAS_ROOM) return true;
    if (room == STACK_OTHERS_HOLD_IT)
        return sql_fail(error, "53200", "out of memory: too many deeply nested statements are running on this node");
    sql_error_set(error, "54001", "stack depth limit exceeded");
    return sql_hint(error, "The statement is nested too deeply.");
}

bool sql_check_stack(struct sql_error *error) { return sql_reserve_stack(STACK_RESERVE_BYTES, error); }

bool builder_step(struct builder *builder)
{
    if (builder->failed) return false;
    bool ok = sql_check_stack(builder->error) && arena_check(builder->arena, 0, builder->error) &&
              (++builder->steps % STEPS_PER_POLL != 0 || sql_keep_going(&builder->context));
    builder->failed = !ok;
    return ok;
}
