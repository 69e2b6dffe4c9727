/* stored_draft.c - see stored_draft.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   format u8 (1) | origin u64 | number u32 | the policy's drafts_refused before it u16
 *   each item: kind u8 | role id varint | group id varint | lp its author and a zero byte, or nothing | the change (policy_format.c) */
#include "data/access/stored_draft.h"

#include "base/buf_array.h"
#include "base/diag.h"
#include "base/hash.h"
#include "base/mutation.h"
#include "data/access/access_internal.h"
#include "data/data.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"

enum { DRAFT_FORMAT = 1 };

static bool still_exists(const struct policy *policy, uint64_t role_id)
{
    return role_id == 0 || policy_role(policy, role_id) != NULL;
}

enum status drafted_apply(const struct buf *items, struct policy *policy, struct error *err)
{
    struct buf changes = {0};
    for (size_t i = 0; i < BUF_COUNT(*items, struct drafted); i++) {
        const struct drafted *item = &BUF_ITEMS(*items, struct drafted)[i];
        if (item->kind != DRAFT_AUDIT && still_exists(policy, item->role_id) && still_exists(policy, item->group_id))
            buf_put(&changes, &item->change, sizeof item->change);
    }
    enum status st = policy_apply(policy, BUF_ITEMS(changes, struct policy_change),
                                  BUF_COUNT(changes, struct policy_change), err);
    buf_deinit(&changes);
    return st;
}

void drafted_audit(const struct buf *items, uint32_t project, enum status outcome)
{
    for (size_t i = 0; i < BUF_COUNT(*items, struct drafted); i++) {
        const struct drafted *item = &BUF_ITEMS(*items, struct drafted)[i];
        if (item->kind != DRAFT_UPKEEP)
            access_log_changes((struct audit_user){item->by, project}, item->kind == DRAFT_AUDIT ? ST_OK : outcome,
                               &item->change, 1);
    }
}

/* A restore or a branch may copy the row to where its number and its roles' ids mean something else. */
static uint64_t origin_of(const struct access *access)
{
    const struct catalog *catalog = gate_catalog(data_gate(access->data));
    return hash64(bytes_of(catalog->cluster_id, sizeof catalog->cluster_id), access->project);
}

void stored_draft_encode(const struct access *access, const struct buf *items, struct buf *out)
{
    ASSERT(out->n == 0);
    ASSERT(items->n != 0);
    buf_put_u8(out, DRAFT_FORMAT);
    buf_put_u64(out, origin_of(access));
    buf_put_u32(out, access->policy.drafts_ended + 1);
    buf_put_u16(out, access->policy.drafts_refused);
    for (size_t i = 0; i < BUF_COUNT(*items, struct drafted); i++) {
        const struct drafted *item = &BUF_ITEMS(*items, struct drafted)[i];
        buf_put_u8(out, (uint8_t)item->kind);
        buf_put_varint(out, item->role_id);
        buf_put_varint(out, item->group_id);
        buf_put_lp(out, item->by != NULL ? bytes_of(item->by, strlen(item->by) + 1) : BYTES_LIT(""));
        policy_change_encode(&item->change, out);
    }
    /* Once it is committed, a draft that can't be read would stop all later changes of roles. */
    struct stored_draft again;
    bool is_readable = stored_draft_decode(buf_view(out), &again);
    ASSERT(is_readable);
    ASSERT(again.items.n == items->n);
    buf_deinit(&again.items);
}

static bool get_item(struct reader *in, struct drafted *out)
{
    uint8_t kind = reader_u8(in);
    uint64_t role_id = reader_varint(in), group_id = reader_varint(in);
    struct bytes by = reader_lp(in);
    if (in->failed || kind > DRAFT_AUDIT || (by.n != 0 && by.p[by.n - 1] != 0)) return false;
    *out = (struct drafted){.kind = (enum draft_kind)kind, role_id, group_id, by.n != 0 ? (const char *)by.p : NULL};
    return policy_change_decode(in, &out->change);
}

bool stored_draft_decode(struct bytes stored, struct stored_draft *out)
{
    struct reader in = reader_of(stored);
    *out = (struct stored_draft){0};
    if (reader_u8(&in) != DRAFT_FORMAT) return false;
    out->origin = reader_u64(&in);
    out->number = reader_u32(&in);
    out->refused_before = reader_u16(&in);
    while (!in.failed && reader_left(&in) != 0) {
        struct drafted item;
        if (!get_item(&in, &item)) return false;
        buf_put(&out->items, &item, sizeof item);
    }
    return reader_done(&in);
}

/* ---- ending ---- */

struct ending {
    struct stored_draft draft;
    bool refuses;
    enum { MET_NOTHING, MET_ITS_END, MET_OBSTACLE } met;
};

static enum status end_in_policy(struct policy *policy, void *ctx, struct error *err)
{
    struct ending *ending = ctx;
    if (policy->drafts_ended + 1 != ending->draft.number && !MUTATION("draft_applied_twice")) {
        ending->met = MET_ITS_END;
        return error_set(err, ST_EXISTS, "the draft has ended");
    }
    policy->drafts_ended = ending->draft.number;
    policy->drafts_refused += ending->refuses;
    enum status st = ending->refuses ? ST_OK : drafted_apply(&ending->draft.items, policy, err);
    if (st != ST_OK) ending->met = MET_OBSTACLE;
    return st;
}

/* The shard catches up first, as a policy that lags might not await the draft yet, or might refuse it. */
static enum status end(struct access *access, struct ending *ending, struct error *out_refusal, struct error *err)
{
    enum status st = access->policy.drafts_ended < ending->draft.number ? access_catch_up(access, err) : ST_OK;
    if (st == ST_OK) st = access_edit(access, end_in_policy, ending, err);
    if (ending->met == MET_OBSTACLE || st == ST_TOO_LARGE) {
        ASSERT(st != ST_OK); /* a draft is applied or refused, never both */
        *out_refusal = *err;
        ending->refuses = true;
        st = access_edit(access, end_in_policy, ending, err);
    }
    if (ending->met == MET_ITS_END) {
        ASSERT(st != ST_OK); /* this call has written nothing */
        *out_refusal = (struct error){ST_OK};
        if (access->policy.drafts_refused != ending->draft.refused_before)
            error_set(out_refusal, ST_CONFLICT, "the roles were changed at the same time");
        return ST_OK;
    }
    if (st == ST_OK || st == ST_OUTCOME_UNKNOWN)
        drafted_audit(&ending->draft.items, access->project, ending->refuses ? out_refusal->status : st);
    if (st == ST_OK && ending->refuses) diag(DIAG_WARN, "access.draft_refused why=\"%s\"", out_refusal->text);
    return st;
}

enum status stored_draft_end(struct access *access, struct bytes stored, struct error *out_refusal, struct error *err)
{
    struct ending ending = {0};
    enum status st = ST_OK;
    *out_refusal = (struct error){ST_OK};
    if (!stored_draft_decode(stored, &ending.draft))
        st = error_set(err, ST_CORRUPT, "a committed change of roles is corrupt");
    else if (ending.draft.origin == origin_of(access)) st = end(access, &ending, out_refusal, err);
    buf_deinit(&ending.draft.items);
    return st;
}
