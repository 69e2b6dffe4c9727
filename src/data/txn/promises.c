/* promises.c - see promises.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/promises.h"

#include "base/cluster_version.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/txn/fences.h"

void session_raise_floor(struct data_session *s, hlc_t floor)
{
    if (!MUTATION("rival_reads_below_floor")) s->floor = MAX(s->floor, floor);
    data_see(s, floor);
}

void data_share_floor(struct data_session *s, const struct data_session *holder)
{
    session_raise_floor(s, holder->floor);
}

bool promises_are_given(const struct txn *t, const struct table_ref *table)
{
    return table->internal && !table->global && gate_has_feature(t->data->gate, FEATURE_PROMISED_LOCKS);
}

/* KEY SHARE lets others put the key, but not delete it. */
bool promise_covers(const struct key_checks *checks)
{
    if (checks->has_version || checks->unchanged_since != 0) return checks->lock >= LOCK_SHARE;
    return !checks->must_exist || checks->lock >= LOCK_KEY_SHARE;
}

static bool names_a_lock(struct bytes items)
{
    struct txn_item item;
    for (struct reader in = reader_of(items); txn_item_get(&in, &item);)
        if (txn_item_held(&item, &(struct txn_held){0})) return true;
    return false;
}

static bool is_guard_or_anchor(const struct txn *t, uint32_t table, struct bytes key)
{
    for (size_t i = 0; i < BUF_COUNT(t->checks.guards, struct guard); i++) {
        const struct guard *guard = &BUF_ITEMS(t->checks.guards, struct guard)[i];
        if (guard->table == table && bytes_equal(buf_view(&guard->key), key)) return true;
    }
    for (size_t i = 0; i < BUF_COUNT(t->locks.unconfirmed, struct unconfirmed_lock); i++) {
        const struct short_key *anchor = &BUF_ITEMS(t->locks.unconfirmed, struct unconfirmed_lock)[i].target.anchor;
        if (anchor->table == table && bytes_equal(bytes_of(anchor->bytes, anchor->size), key)) return true;
    }
    return false;
}

static void name_guarded_keys(const struct txn *t, uint32_t table, struct bytes items, struct buf *out)
{
    struct txn_item item;
    struct buf end = {0};
    for (struct reader in = reader_of(items); txn_item_get(&in, &item);) {
        if ((item.kind != ITEM_VERSION && item.kind != ITEM_EXISTS) || !is_guard_or_anchor(t, table, item.key))
            continue;
        buf_clear(&end);
        buf_put_bytes(&end, item.key);
        buf_put_u8(&end, 0);
        txn_item_put(&(struct txn_item){ITEM_GUARDED, item.key, buf_view(&end)}, out);
    }
    buf_deinit(&end);
}

void promise_build_call(struct txn *t, const struct table_ref *table, const struct point *at, struct bytes items,
                        struct call *out)
{
    struct txn_address to = table_address(table, at);
    struct txn_header header = txn_header_for(t, table->id, TXN_FLAG_CONFIRMS | TXN_FLAG_ENDS);
    header.flags |= TXN_FLAG_PROMISE | (t->commit.group != NULL ? TXN_FLAG_SHARED : 0);
    header.guard = MUTATION("prepare_ignores_guards") ? 0 : fences_guard(t, table->id, header.guard);
    if (!names_a_lock(items)) heartbeat_add_site(t, table, at); /* for the RELEASE that ends the promise */
    t->locks.promised.was_asked = true;
    call_init(out, &to, TXN_OP_CONFIRM, header);
    buf_put_bytes(&out->request.body, items);
    name_guarded_keys(t, table->id, items, &out->request.body);
}

static void note_outcome(struct txn *t, enum status st, hlc_t commit_ts)
{
    t->locks.promised.was_asked = true;
    t->locks.promised.is_in_doubt = t->locks.promised.is_in_doubt || st == ST_OUTCOME_UNKNOWN;
    t->locks.promised.commit_ts = MAX(t->locks.promised.commit_ts, commit_ts);
}

void promises_note_outcome(struct txn *t, enum status st, hlc_t commit_ts)
{
    if (!t->locks.promised.was_asked) return;
    note_outcome(t, st, commit_ts);
    for (size_t i = 0; i < BUF_COUNT(t->locks.lenders, struct data_session *); i++)
        note_outcome(BUF_ITEMS(t->locks.lenders, struct data_session *)[i]->txn, st, commit_ts);
}

void promises_fill_release(const struct txn *t, struct txn_header *header)
{
    if (!t->locks.promised.was_asked || (t->locks.promised.is_in_doubt && !MUTATION("doubt_released_as_abort"))) return;
    header->flags |= TXN_FLAG_PROMISE;
    header->above = t->locks.promised.commit_ts;
}
