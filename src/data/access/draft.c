/* draft.c - see draft.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/draft.h"

#include "base/audit.h"
#include "base/buf_array.h"
#include "base/mem.h"
#include "data/access/access_internal.h"
#include "data/access/role_mentions.h"
#include "data/access/role_options.h"
#include "data/access/stored_draft.h"
#include "data/data_internal.h"

enum { DRAFTED_MAX = 4 * GRANTS_MAX };

struct access_draft {
    struct arena arena;
    struct buf items;    /* of struct drafted */
    struct access *view; /* the shard's policy of view->epoch with the changes; NULL: it has to be made */
    uint64_t version;
    struct buf stored;
};

static struct drafted *items_of(const struct access_draft *draft) { return BUF_ITEMS(draft->items, struct drafted); }

size_t access_draft_mark(const struct data_session *s)
{
    return s->draft != NULL ? BUF_COUNT(s->draft->items, struct drafted) : 0;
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
    enum status st = drafted_apply(&draft->items, &view->policy, err);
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

/* 0 unless the session's role of that name is a committed one. */
static uint64_t committed_id(const struct data_session *s, const char *name)
{
    const struct role *role = policy_role_named(&s->draft->view->policy, bytes_str(name));
    return role != NULL && policy_role(&s->data->access->policy, role->id) != NULL ? role->id : 0;
}

/* Before the view has the change. */
static void append(struct data_session *s, enum draft_kind kind, struct policy_change change)
{
    struct access_draft *draft = s->draft;
    change.role = copy_text(draft, change.role);
    change.label = copy_text(draft, change.label);
    change.object.name = copy_text(draft, change.object.name);
    struct drafted item = {change, kind, committed_id(s, change.role),
                           change.object.type == ON_ROLE ? committed_id(s, change.object.name) : 0,
                           copy_text(draft, access_audited_name(draft->view, s->principal))};
    item.is_delegated = kind == DRAFT_CHANGE && (item.role_id != s->principal.role_id || item.group_id != 0) &&
                        (access_privileges(draft->view, s->principal, (struct access_object){ON_CLUSTER}) &
                         MAY_ADMINISTER) == 0;
    buf_put(&draft->items, &item, sizeof item);
}

static enum status take_role_id(struct policy *policy, void *out_id, struct error *err)
{
    *(uint64_t *)out_id = ++policy->last_role_id;
    return ST_OK;
}

/* The transaction may store a new role's id with its objects, so that id is set aside at once, and stays unused after a rollback. */
static enum status reserve_ids(struct data_session *s, size_t mark, struct error *err)
{
    enum status st = ST_OK;
    for (size_t i = mark; st == ST_OK && i < access_draft_mark(s); i++) {
        struct policy_change *change = &items_of(s->draft)[i].change;
        if (change->verb != POLICY_CREATE_ROLE) continue;
        st = access_edit(s->data->access, take_role_id, &change->object.id, err);
        change->has_reserved_id = true;
        forget_view(s->draft);
    }
    return st == ST_OUTCOME_UNKNOWN
               ? error_set(err, ST_UNAVAILABLE, "the catalog did not answer, so the role got no id")
               : st;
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
    for (size_t i = 0; st == ST_OK && i < count; i++) append(s, kind, changes[i]);
    if (st == ST_OK && kind != DRAFT_AUDIT) st = policy_apply(&s->draft->view->policy, changes, count, err);
    if (st == ST_OK) st = access_check_mentions(shared, changes, count, err);
    if (st == ST_OK) st = reserve_ids(s, mark, err);
    if (st != ST_OK) {
        if (kind == DRAFT_CHANGE)
            access_log_changes((struct audit_user){access_audited_name(shared, s->principal), shared->project}, st,
                               changes, count);
        access_draft_roll_back(s, mark);
        if (s->draft != NULL) forget_view(s->draft);
        return st;
    }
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
    buf_deinit(&draft->stored);
    arena_deinit(&draft->arena);
    mem_free(draft);
    s->draft = NULL;
}

/* ---- committing ---- */

bool access_draft_changes_policy(const struct data_session *s)
{
    for (size_t i = 0; i < access_draft_mark(s); i++)
        if (items_of(s->draft)[i].kind != DRAFT_AUDIT) return true;
    return false;
}

bool access_draft_creates_role(const struct data_session *s)
{
    for (size_t i = 0; i < access_draft_mark(s); i++)
        if (items_of(s->draft)[i].change.verb == POLICY_CREATE_ROLE) return true;
    return false;
}

/* Else a user with CREATEROLE could set a role's password, and commit once that role has become an administrator. */
static enum status check_delegated(const struct data_session *s, struct error *err)
{
    for (size_t i = 0; i < access_draft_mark(s); i++) {
        const struct drafted *item = &items_of(s->draft)[i];
        if (item->is_delegated && !createrole_allows(&s->data->access->policy, &item->change))
            return error_set(err, ST_DENIED, "CREATEROLE no longer allows the change of role \"%s\"",
                             item->change.role);
    }
    return ST_OK;
}

enum status access_draft_check(struct data_session *s, struct error *err)
{
    if (!access_draft_changes_policy(s)) return ST_OK;
    struct buf encoded = {0};
    enum status st = access_catch_up(s->data->access, err);
    if (st == ST_OK) st = update_view(s, err);
    if (st == ST_OK) st = check_delegated(s, err);
    if (st == ST_OK) st = access_encode_policy(&s->draft->view->policy, &encoded, err);
    buf_deinit(&encoded);
    return st;
}

struct bytes access_draft_store(struct data_session *s)
{
    ASSERT(s->draft->stored.n == 0);
    stored_draft_encode(s->data->access, &s->draft->items, &s->draft->stored);
    return access_draft_stored(s);
}

struct bytes access_draft_stored(const struct data_session *s)
{
    return s->draft != NULL ? buf_view(&s->draft->stored) : BYTES_LIT("");
}

static enum status apply_items(struct policy *policy, void *items, struct error *err)
{
    return drafted_apply(items, policy, err);
}

enum status access_draft_apply(struct data_session *s, struct error *err)
{
    struct access *access = s->data->access;
    if (s->draft == NULL) return ST_OK;
    if (s->draft->stored.n != 0) {
        struct error refusal;
        enum status st = stored_draft_end(access, access_draft_stored(s), &refusal, err);
        return st != ST_OK || refusal.status == ST_OK ? st : error_set(err, ST_CONFLICT, "%s", refusal.text);
    }
    enum status st = access_draft_changes_policy(s) ? access_edit(access, apply_items, &s->draft->items, err) : ST_OK;
    drafted_audit(&s->draft->items, data_project(s->data), st);
    return st;
}
