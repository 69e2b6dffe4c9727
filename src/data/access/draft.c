/* draft.c - see draft.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/draft.h"

#include "base/audit.h"
#include "base/buf_array.h"
#include "base/mem.h"
#include "data/access/access_internal.h"
#include "data/data_internal.h"

enum { DRAFTED_MAX = 4 * GRANTS_MAX };

struct drafted {
    struct policy_change change;
    enum draft_kind kind;
    uint64_t role_id, group_id; /* a role that is dropped meanwhile takes the change with it */
    const char *by;             /* for the audit log; or NULL */
};

struct access_draft {
    struct arena arena;
    struct buf items;    /* of struct drafted */
    struct access *view; /* the shard's policy of view->epoch with the changes; NULL: it has to be made */
    uint64_t version;
};

static const struct drafted *items_of(const struct access_draft *draft)
{
    return BUF_ITEMS(draft->items, struct drafted);
}

size_t access_draft_mark(const struct data_session *s)
{
    return s->draft != NULL ? BUF_COUNT(s->draft->items, struct drafted) : 0;
}

static uint64_t id_of(const struct policy *policy, const char *name)
{
    const struct role *role = policy_role_named(policy, bytes_str(name));
    return role != NULL ? role->id : 0;
}

static bool has_its_roles(const struct policy *policy, const struct drafted *item)
{
    return policy_role(policy, item->role_id) != NULL &&
           (item->group_id == 0 || policy_role(policy, item->group_id) != NULL);
}

/* Appends a struct policy_change for each item that changes the policy. */
static void list_changes(const struct data_session *s, struct buf *out)
{
    for (size_t i = 0; i < access_draft_mark(s); i++) {
        const struct drafted *item = &items_of(s->draft)[i];
        if (item->kind != DRAFT_AUDIT && has_its_roles(&s->data->access->policy, item))
            buf_put(out, &item->change, sizeof item->change);
    }
}

/* ---- the session's view ---- */

static void forget_view(struct access_draft *draft)
{
    if (draft->view != NULL) policy_deinit(&draft->view->policy);
    mem_free(draft->view);
    draft->view = NULL;
}

static enum status update_view(const struct data_session *s, struct error *err)
{
    const struct access *shared = s->data->access;
    struct access_draft *draft = s->draft;
    if (draft->view != NULL && draft->view->epoch == shared->epoch) return ST_OK;
    forget_view(draft);
    struct access *view = draft->view = mem_zalloc(sizeof *view);
    view->of_default = shared->of_default;
    view->project = shared->project;
    view->data = shared->data;
    view->env = shared->env;
    view->known = shared->known;
    view->locked = shared->locked;
    view->epoch = shared->epoch;
    access_copy_policy(shared, &view->policy);
    struct buf changes = {0};
    list_changes(s, &changes);
    enum status st = policy_apply(&view->policy, BUF_ITEMS(changes, struct policy_change),
                                  BUF_COUNT(changes, struct policy_change), err);
    buf_deinit(&changes);
    if (st != ST_OK) forget_view(draft);
    return st;
}

/* If another session's change has made the draft impossible, the commit will fail. Until then the draft does not count. */
const struct access *session_access(const struct data_session *s)
{
    struct error ignored;
    return s->draft != NULL && update_view(s, &ignored) == ST_OK ? s->draft->view : s->data->access;
}

uint64_t session_access_version(const struct data_session *s)
{
    const struct access *shared = s->data->access;
    return (shared != NULL ? shared->epoch << 32 : 0) + (s->draft != NULL ? s->draft->version : 0);
}

/* ---- changing the draft ---- */

static const char *copy_text(struct access_draft *draft, const char *text)
{
    return text != NULL ? arena_strdup(&draft->arena, text) : NULL;
}

static void append(struct data_session *s, enum draft_kind kind, struct policy_change change)
{
    struct access *shared = s->data->access;
    struct access_draft *draft = s->draft;
    ASSERT(change.verb == POLICY_GRANT || change.verb == POLICY_REVOKE);
    change.role = copy_text(draft, change.role);
    change.label = copy_text(draft, change.label);
    change.object.name = copy_text(draft, change.object.name);
    struct drafted item = {change, kind, id_of(&shared->policy, change.role),
                           change.object.type == ON_ROLE ? id_of(&shared->policy, change.object.name) : 0,
                           copy_text(draft, access_audited_name(shared, s->principal))};
    buf_put(&draft->items, &item, sizeof item);
}

enum status access_draft_add(struct data_session *s, enum draft_kind kind, const struct policy_change *changes,
                             size_t count, struct error *err)
{
    struct access *shared = s->data->access;
    size_t mark = access_draft_mark(s);
    if (count == 0 || (kind == DRAFT_AUDIT && !audit_is_on())) return ST_OK;
    if (mark + count > DRAFTED_MAX)
        return error_set(err, ST_TOO_LARGE, "a transaction can change at most %d grants", DRAFTED_MAX);
    if (s->draft == NULL) s->draft = mem_zalloc(sizeof *s->draft);
    enum status st = update_view(s, err);
    if (st == ST_OK && kind == DRAFT_CHANGE) st = access_authorize(s->draft->view, s->principal, changes, count, err);
    if (st == ST_OK && kind != DRAFT_AUDIT) st = policy_apply(&s->draft->view->policy, changes, count, err);
    if (st != ST_OK) {
        if (kind == DRAFT_CHANGE) access_log_changes(access_audited_name(shared, s->principal), st, changes, count);
        access_draft_roll_back(s, mark);
        if (s->draft != NULL) forget_view(s->draft);
        return st;
    }
    for (size_t i = 0; i < count; i++) append(s, kind, changes[i]);
    s->draft->version = ++shared->last_draft_version;
    return ST_OK;
}

void access_draft_roll_back(struct data_session *s, size_t mark)
{
    struct access_draft *draft = s->draft;
    if (draft == NULL || (mark != 0 && mark >= access_draft_mark(s))) return;
    forget_view(draft);
    draft->items.n = mark * sizeof(struct drafted);
    draft->version = ++s->data->access->last_draft_version;
    if (mark != 0) return;
    buf_deinit(&draft->items);
    arena_deinit(&draft->arena);
    mem_free(draft);
    s->draft = NULL;
}

/* ---- committing ---- */

enum status access_draft_check(struct data_session *s, struct error *err)
{
    bool changes_policy = false;
    for (size_t i = 0; i < access_draft_mark(s); i++) changes_policy |= items_of(s->draft)[i].kind != DRAFT_AUDIT;
    if (!changes_policy) return ST_OK;
    struct buf encoded = {0};
    enum status st = access_catch_up(s->data->access, err);
    if (st == ST_OK) st = update_view(s, err);
    if (st == ST_OK) st = access_encode_policy(&s->draft->view->policy, &encoded, err);
    buf_deinit(&encoded);
    return st;
}

enum status access_draft_apply(struct data_session *s, struct error *err)
{
    struct buf changes = {0};
    list_changes(s, &changes);
    enum status st = changes.n == 0
                         ? ST_OK
                         : access_write(s->data->access, PRINCIPAL_NODE, BUF_ITEMS(changes, struct policy_change),
                                        BUF_COUNT(changes, struct policy_change), err);
    buf_deinit(&changes);
    for (size_t i = 0; i < access_draft_mark(s); i++) {
        const struct drafted *item = &items_of(s->draft)[i];
        if (item->kind != DRAFT_UPKEEP)
            access_log_changes(item->by, item->kind == DRAFT_AUDIT ? ST_OK : st, &item->change, 1);
    }
    return st;
}
