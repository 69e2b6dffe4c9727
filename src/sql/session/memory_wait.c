/* memory_wait.c - see memory_wait.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/memory_wait.h"

#include "data/memory_pressure.h"
#include "router/gate/gate_patience.h"

#define POLL_NS_MAX  (200 * NS_PER_MS) /* random, so that the waiters do not all start together */
#define UNCHANGED_NS (2 * NS_PER_S)

static bool has_room(struct sql_txn *txn)
{
    const struct arena_budget *values = &txn->engine->options.budget->values;
    return values->bytes <= values->bytes_max / 2 && !data_memory_is_exhausted(data_of(txn->data));
}

bool memory_is_held_by_others(struct sql_txn *txn, const struct sql_error *err)
{
    bool lacks_memory = strcmp(err->sqlstate, "53200") == 0 ||
                        (strcmp(err->sqlstate, "53000") == 0 && data_memory_is_exhausted(data_of(txn->data)));
    return lacks_memory && !txn->run->irrevocable && txn->engine->options.budget != NULL && !has_room(txn);
}

bool memory_wait_for_room(struct sql_txn *txn, uint64_t *deadline_ns, struct sql_error *err)
{
    const struct arena_budget *values = &txn->engine->options.budget->values;
    uint64_t now_ns = sql_txn_clock_ns(txn), given_back_ns = now_ns, random;
    bool has_seen_others = false;
    if (*deadline_ns == 0) *deadline_ns = now_ns + GATE_PATIENCE_NS;
    while (now_ns < MIN(*deadline_ns, given_back_ns + UNCHANGED_NS)) {
        size_t before = values->bytes;
        env_random(txn->engine->env, &random, sizeof random);
        if (!sql_txn_ok(txn, data_sleep(txn->data, random % POLL_NS_MAX, &txn->data_error), err)) return false;
        now_ns = sql_txn_clock_ns(txn);
        if (values->bytes < before) {
            has_seen_others = true;
            given_back_ns = now_ns;
        }
        if (has_room(txn)) return has_seen_others;
    }
    return false;
}
