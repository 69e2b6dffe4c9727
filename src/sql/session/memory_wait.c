/* memory_wait.c - see memory_wait.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A statement that is too large by itself leaves room when it fails, and must get its error soon. But so does one whose rivals have
 * failed in the same moment. So it has a few more attempts if others have taken or given back much memory while it ran. */
#include "sql/session/memory_wait.h"

#include "data/memory_pressure.h"
#include "router/gate/gate_patience.h"

#define POLL_NS_MAX  (400 * NS_PER_MS) /* random, so that the waiters do not all start together */
#define UNCHANGED_NS (2 * NS_PER_S)

enum { FAILURES_WITH_ROOM_MAX = 5, MUCH_BYTES = 1 << 20 };

static const struct arena_budget *values_of(const struct sql_txn *txn) { return &txn->engine->options.budget->values; }

static bool has_room(struct sql_txn *txn)
{
    return values_of(txn)->bytes <= values_of(txn)->bytes_max / 2 && !data_memory_is_exhausted(data_of(txn->data));
}

void memory_note_attempt(struct sql_txn *txn, struct memory_wait *wait)
{
    if (txn->engine->options.budget != NULL) wait->bytes_before = values_of(txn)->bytes;
}

bool memory_was_held_by_others(struct sql_txn *txn, struct memory_wait *wait, const struct sql_error *err)
{
    bool lacks_memory = strncmp(err->sqlstate, "53", 2) == 0 && strncmp(err->message, "out of memory", 13) == 0;
    if (!lacks_memory || txn->run->irrevocable || txn->engine->options.budget == NULL) return false;
    size_t bytes = values_of(txn)->bytes;
    bool has_rivals = MAX(bytes, wait->bytes_before) - MIN(bytes, wait->bytes_before) > MUCH_BYTES;
    return !has_room(txn) || (has_rivals && wait->failures_with_room++ < FAILURES_WITH_ROOM_MAX);
}

bool memory_wait_for_room(struct sql_txn *txn, struct memory_wait *wait, struct sql_error *err)
{
    uint64_t now_ns = sql_txn_clock_ns(txn), given_back_ns = now_ns, random;
    bool has_rivals = has_room(txn);
    if (wait->deadline_ns == 0) wait->deadline_ns = now_ns + GATE_PATIENCE_NS;
    while (now_ns < MIN(wait->deadline_ns, given_back_ns + UNCHANGED_NS)) {
        size_t before = values_of(txn)->bytes;
        env_random(txn->engine->env, &random, sizeof random);
        if (!sql_txn_ok(txn, data_sleep(txn->data, random % POLL_NS_MAX, &txn->data_error), err)) return false;
        now_ns = sql_txn_clock_ns(txn);
        if (values_of(txn)->bytes < before) {
            has_rivals = true;
            given_back_ns = now_ns;
        }
        if (has_room(txn)) return has_rivals || wait->failures_with_room++ < FAILURES_WITH_ROOM_MAX;
    }
    return false;
}
