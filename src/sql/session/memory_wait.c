/* memory_wait.c - see memory_wait.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A statement that is too large by itself leaves room when it fails, and must get its error soon. But so does one whose rivals have
 * failed in the same moment. So it has a few more attempts if, while it ran, others have failed too, or have taken or given back much. */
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
    if (txn->engine->options.budget == NULL) return;
    wait->bytes_before = values_of(txn)->bytes;
    wait->failures_before = txn->engine->options.budget->failures;
}

bool memory_was_held_by_others(struct sql_txn *txn, struct memory_wait *wait, const struct sql_error *err)
{
    bool lacks_memory = strncmp(err->sqlstate, "53", 2) == 0 && strncmp(err->message, "out of memory", 13) == 0;
    if (!lacks_memory || txn->run->irrevocable || txn->engine->options.budget == NULL) return false;
    size_t bytes = values_of(txn)->bytes;
    bool others_failed = txn->engine->options.budget->failures++ != wait->failures_before;
    bool has_rivals = others_failed || MAX(bytes, wait->bytes_before) - MIN(bytes, wait->bytes_before) > MUCH_BYTES;
    return !has_room(txn) || (has_rivals && wait->failures_with_room++ < FAILURES_WITH_ROOM_MAX);
}

/* Without a transaction it has no row that they could want. And a commit that has its turn waits for no lock. */
static bool may_hold_up_the_holders(struct sql_txn *txn)
{
    return txn_active(txn->data) && !commit_turns_are_taken(data_of(txn->data));
}

bool memory_wait_for_room(struct sql_txn *txn, struct memory_wait *wait, struct sql_error *err)
{
    uint64_t now_ns = sql_txn_clock_ns(txn), hopeful_ns = now_ns, random;
    bool has_rivals = has_room(txn);
    if (wait->deadline_ns == 0) wait->deadline_ns = now_ns + GATE_PATIENCE_NS;
    while (now_ns < MIN(wait->deadline_ns, hopeful_ns + UNCHANGED_NS)) {
        size_t before = values_of(txn)->bytes;
        env_random(txn->engine->env, &random, sizeof random);
        if (!sql_txn_ok(txn, data_sleep(txn->data, random % POLL_NS_MAX, &txn->data_error), err)) return false;
        now_ns = sql_txn_clock_ns(txn);
        bool is_given_back = values_of(txn)->bytes < before;
        has_rivals |= is_given_back;
        if (is_given_back || !may_hold_up_the_holders(txn)) hopeful_ns = now_ns;
        if (has_room(txn)) return has_rivals || wait->failures_with_room++ < FAILURES_WITH_ROOM_MAX;
    }
    return false;
}
