/* rest.c - see rest.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A marker is the wall time in ms (u64) at which a reader asked for a checkpoint, or 0. */
#include "sql/continuous/rest.h"

#include "base/mutation.h"
#include "data/changes/versions.h"
#include "data/changes/wakeup.h"
#include "sql/catalog/txn/txn.h"
#include "sql/continuous/view.h"

#define LOOK_NS (10 * NS_PER_MS)

enum { SPACE_MARKER = 0xf011, PATIENCE_MS = 1000 };

void rest_await_schema(struct sql_txn *txn, struct wakeup *wakeup)
{
    struct catalog_key key;
    hlc_t since = txn->catalog.version != 0 ? txn->catalog.version : txn->catalog.read_at;
    if (wakeup_may_rest(wakeup) && !MUTATION("rest_ignores_schema"))
        wakeup_on_key(wakeup, txn->database->table, catalog_key(&key, PREFIX_VERSION, 0), since);
}

bool rest_put_marker(const struct state *state)
{
    static const uint8_t unasked[8] = {0};
    struct buf key = {0};
    ASSERT(wakeup_may_rest(state->wakeup));
    state_key_begin(state, SPACE_MARKER, &key);
    bool ok = state_put(state, buf_view(&key), bytes_of(unasked, sizeof unasked));
    buf_deinit(&key);
    return ok;
}

void rest_await_marker(const struct state *state)
{
    struct buf key = {0};
    state_key_begin(state, SPACE_MARKER, &key);
    if (!MUTATION("rest_ignores_readers"))
        wakeup_on_key(state->wakeup, state->table, buf_view(&key), versions_committed_at(state->txn->data));
    buf_deinit(&key);
}

bool rest_is_marker(struct bytes state_prefix, struct bytes key)
{
    return key.n == state_prefix.n + 2 && get_be16(key.p + state_prefix.n) == SPACE_MARKER;
}

/* ---- readers ---- */

struct asked_view {
    struct checkpoint *checkpoint;
    uint64_t wanted_ms; /* a checkpoint that was written since then will do */
    bool needs_asking;
};

struct inquiry {
    struct env *env;
    uint32_t table;
    size_t count;
    struct asked_view *views;
    struct bytes *keys; /* the marker and the checkpoint of each */
    struct data_value *stored;
    bool waits;
};

static struct bytes key_of(struct sql_txn *txn, const struct relation *view, uint16_t space, struct arena *arena)
{
    uint8_t prefix[4];
    struct state state = continuous_view_state(txn, view, prefix, NULL);
    struct buf key = {0};
    state_key_begin(&state, space, &key);
    struct bytes copy = bytes_in_arena(arena, buf_view(&key));
    buf_deinit(&key);
    return copy;
}

static bool decode_numbers(struct bytes stored, struct checkpoint *out)
{
    struct arena scratch = {0};
    struct checkpoint checkpoint = {0};
    bool ok = checkpoint_decode(stored, &scratch, &checkpoint);
    arena_deinit(&scratch);
    checkpoint.positions = NULL;
    checkpoint.position_count = 0;
    if (ok) *out = checkpoint;
    return ok;
}

/* A view that has been cancelled, or is failing, does not answer. Its marker keeps the time, so later readers do not wait. */
static enum status look_and_ask(struct data_session *session, void *ctx, struct error *err)
{
    struct inquiry *inquiry = ctx;
    enum status st = data_get(session, inquiry->table, inquiry->keys, 2 * inquiry->count, DATA_NO_LOCK, 0,
                              inquiry->stored, err);
    if (st != ST_OK) return st;
    uint64_t now_ms = env_wall_ms(inquiry->env);
    uint8_t asked[8];
    put_u64(asked, now_ms);
    inquiry->waits = false;
    for (size_t i = 0; i < inquiry->count; i++) {
        struct asked_view *view = &inquiry->views[i];
        const struct data_value *marker = &inquiry->stored[2 * i], *checkpoint = marker + 1;
        bool is_old = marker->found && marker->value.n == sizeof asked && checkpoint->found &&
                      decode_numbers(checkpoint->value, view->checkpoint) &&
                      view->checkpoint->written_ms < view->wanted_ms;
        view->needs_asking = is_old && get_u64(marker->value.p) == 0;
        if (view->needs_asking || (is_old && now_ms < get_u64(marker->value.p) + PATIENCE_MS)) inquiry->waits = true;
    }
    for (size_t i = 0; st == ST_OK && i < inquiry->count; i++)
        if (inquiry->views[i].needs_asking)
            st = data_put(session, inquiry->table, inquiry->keys[2 * i], bytes_of(asked, sizeof asked), err);
    return st;
}

const struct checkpoint *rest_interrupt(struct sql_txn *txn, const struct relation *const *objects, size_t count,
                                        struct arena *arena)
{
    struct checkpoint *newest = ARENA_ARRAY(arena, struct checkpoint, count);
    struct inquiry inquiry = {txn->engine->env, txn->database->table,
                              .views = ARENA_ARRAY(arena, struct asked_view, count),
                              .keys = ARENA_ARRAY(arena, struct bytes, 2 * count)};
    for (size_t i = 0; i < count; i++) {
        if (objects[i]->continuous.state_id == 0 || objects[i]->continuous.reading.is_paused) continue;
        uint64_t age_ms_max = (uint64_t)MAX(objects[i]->continuous.interval_us / 1000, IDLE_CHECKPOINT_MS);
        inquiry.keys[2 * inquiry.count] = key_of(txn, objects[i], SPACE_MARKER, arena);
        inquiry.keys[2 * inquiry.count + 1] = key_of(txn, objects[i], SPACE_CHECKPOINT, arena);
        inquiry.views[inquiry.count++] = (struct asked_view){&newest[i], env_wall_ms(inquiry.env) - age_ms_max};
    }
    if (inquiry.count == 0 || txn->settings->as_of[0] != 0) return newest;
    struct data_session *session = data_session_open(data_of(txn->data), PRINCIPAL_NODE);
    struct error ignored;
    inquiry.stored = ARENA_ARRAY(arena, struct data_value, 2 * inquiry.count);
    data_set_deadline(session, PATIENCE_MS * NS_PER_MS);
    while (txn_run(session, TXN_REPEATABLE_READ, look_and_ask, &inquiry, &ignored) == ST_OK && inquiry.waits)
        if (data_sleep(txn->side, LOOK_NS, &ignored) != ST_OK) break;
    data_session_close(session);
    return newest;
}
