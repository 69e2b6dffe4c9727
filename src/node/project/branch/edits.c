/* edits.c - who may branch a project, and the changes of the cluster's policy that add, open and drop a branch.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "data/access/project_life.h"
#include "data/clock.h"
#include "data/projects.h"
#include "model/catalog/catalog_access.h"
#include "model/catalog/catalog_project_hold.h"
#include "node/project/branch/build_internal.h"
#include "node/project/ending.h"
#include "router/gate/gate.h"

/* What a project's administrator may take of the cluster's policy. */
enum { BRANCHES_OF_FAMILY_MAX = 100, SHARED_POLICY_BYTES_MAX = CATALOG_ACCESS_BYTES_MAX / 4 * 3 };

/* ---- rights ---- */

static const struct policy *known_policy(const struct branch_build *build)
{
    return access_cluster_policy(data_access(build->request->data));
}

/* The default project has no record, and is always open. */
static const struct project *find_project(const struct policy *policy, uint32_t id)
{
    static const struct project of_default = {PROJECT_DEFAULT, "default", PROJECT_OPEN};
    return id == PROJECT_DEFAULT ? &of_default : policy_project(policy, id);
}

const struct project *project_branch_parent(const struct policy *policy, const struct branch_origin *origin)
{
    const struct project *parent = find_project(policy, origin->parent);
    return project_has_servers(parent) ? parent : NULL;
}

static bool administers(struct data *d, struct principal principal, uint32_t project)
{
    struct data *own = data_of_project(d, principal.project);
    struct error ignored;
    return own != NULL && (principal.project == PROJECT_DEFAULT || principal.project == project) &&
           access_check(data_access(own), principal, (struct access_object){ON_CLUSTER}, MAY_ADMINISTER, &ignored) ==
               ST_OK;
}

/* The whole family counts against the limits of its first project, so that one's administrators must be able to remove any of it. */
bool project_branch_is_kept_by(struct data *d, struct principal principal, const struct project *project,
                               struct branch_origin *out)
{
    return project_has_servers(project) && branch_origin_decode(buf_view(&project->branch), out) &&
           (administers(d, principal, out->parent) || administers(d, principal, out->family));
}

static enum status check_creator(const struct branch_request *request, uint32_t parent, struct error *err)
{
    if (administers(request->data, request->principal, parent)) return ST_OK;
    return error_set(err, ST_DENIED, "only an administrator of the cluster or of the project may branch it");
}

static enum status refuse_unknown(const char *name, struct error *err)
{
    return error_set(err, ST_NOT_FOUND, "there is no branch '%.80s' of a project that this user administers", name);
}

/* ---- planning ---- */

/* `stored` is the mask of the branch that is reset. */
static enum status choose_mask(struct branch_build *build, struct bytes stored)
{
    struct bytes given = build->request->mask;
    if (!mask_text_is_list(given)) {
        if (given.n > MASK_BYTES_MAX)
            return error_set(build->err, ST_INVALID, "a mask script has at most %d KiB", MASK_BYTES_MAX >> 10);
        buf_put_bytes(&build->mask, given.n != 0 ? given : stored);
        return mask_is_packed_list(buf_view(&build->mask))
                   ? mask_list_unpack(buf_view(&build->mask), &build->arena, &build->list, build->err)
                   : ST_OK;
    }
    enum status st = mask_list_parse(given, &build->arena, &build->list, build->err);
    if (st != ST_OK) return st;
    mask_list_pack(given, &build->mask);
    if (build->mask.n <= MASK_BYTES_MAX) return ST_OK;
    return error_set(build->err, ST_INVALID, "a mask's list has at most %d KiB when it is compressed",
                     MASK_BYTES_MAX >> 10);
}

static enum status plan(struct branch_build *build, const struct project *parent, uint64_t lifetime_ms,
                        struct bytes stored_mask)
{
    hlc_t moment = build->request->moment;
    enum status st = choose_mask(build, stored_mask);
    if (st == ST_OK && parent->id == PROJECT_DEFAULT)
        st = gate_require_version(data_gate(build->request->data), FEATURE_DEFAULT_BRANCHES,
                                  "a branch of the default project", build->err);
    if (st != ST_OK) return st;
    if (hlc_ms(moment) > data_wall_ms(build->request->data))
        return error_set(build->err, ST_INVALID, "the time of a branch must lie in the recent past");
    if (moment != 0 && hlc_ms(moment) < MAX(parent->created_ms, parent->built_ms))
        return error_set(build->err, ST_INVALID, "project '%s' did not exist at that time, or was reset since",
                         parent->name);
    build->origin = (struct branch_origin){project_family(parent), parent->id, moment, lifetime_ms,
                                           buf_view(&build->mask)};
    return ST_OK;
}

enum status build_find_parent(struct branch_build *build, const struct project **out)
{
    const struct branch_request *request = build->request;
    const struct policy *policy = known_policy(build);
    const struct project *parent = request->parent == NULL ? find_project(policy, request->principal.project)
                                   : strcmp(request->parent, "default") == 0
                                       ? find_project(policy, PROJECT_DEFAULT)
                                       : policy_open_project(policy, bytes_str(request->parent));
    enum status st = check_creator(request, parent != NULL ? parent->id : PROJECT_DEFAULT, build->err);
    if (st != ST_OK) return st;
    if (parent == NULL) return error_set(build->err, ST_NOT_FOUND, "project '%.80s' does not exist", request->parent);
    *out = parent;
    return ST_OK;
}

enum status build_plan_creation(struct branch_build *build)
{
    const struct branch_request *request = build->request;
    const struct project *parent = NULL;
    enum status st = build_find_parent(build, &parent);
    if (st != ST_OK) return st;
    ASSERT(parent != NULL);
    if (policy_open_project(known_policy(build), bytes_str(request->name)) != NULL)
        return error_set(build->err, ST_EXISTS, "a project or a branch '%s' already exists", request->name);
    return plan(build, parent, request->lifetime_ms, (struct bytes){0});
}

/* The origin points into the policy. */
static enum status find_branch(const struct branch_request *request, uint32_t *out_id, struct branch_origin *out,
                               struct error *err)
{
    const struct policy *policy = access_cluster_policy(data_access(request->data));
    const struct project *branch = policy_open_project(policy, bytes_str(request->name));
    if (!project_branch_is_kept_by(request->data, request->principal, branch, out))
        return refuse_unknown(request->name, err);
    const struct project *parent = project_branch_parent(policy, out);
    if (parent == NULL || parent->state != PROJECT_OPEN)
        return error_set(err, ST_CONFLICT, "the parent of branch '%s' was dropped", branch->name);
    *out_id = branch->id;
    return ST_OK;
}

enum status build_plan_reset(struct branch_build *build)
{
    struct branch_origin origin;
    enum status st = find_branch(build->request, &build->replaced, &origin, build->err);
    return st == ST_OK ? plan(build, find_project(known_policy(build), origin.parent), origin.lifetime_ms, origin.mask)
                       : st;
}

enum status branch_find_to_compare(const struct branch_request *request, uint32_t *out_id, struct branch_origin *out,
                                   struct error *err)
{
    enum status st = find_branch(request, out_id, out, err);
    if (st != ST_OK || administers(request->data, request->principal, out->parent)) return st;
    return error_set(err, ST_DENIED, "only an administrator of the cluster or of a branch's parent may compare them");
}

/* ---- adding ---- */

struct draft_edit {
    struct branch_build *build;
    struct draft_project *draft;
    struct project_ending ending; /* of the branch that a reset replaces */
};

static enum status run_edit(struct branch_build *build, struct draft_project *draft,
                            enum status (*edit)(struct policy *policy, void *ctx, struct error *err), struct error *err)
{
    struct draft_edit ctx = {build, draft};
    return project_edit_ending(build->request->data, &ctx.ending, edit, &ctx, err);
}

/* The origin may point into the bytes that it replaces. */
static void set_origin(struct project *project, const struct branch_origin *origin)
{
    struct buf stored = {0};
    branch_origin_encode(origin, &stored);
    buf_deinit(&project->branch);
    project->branch = stored;
}

static enum status check_room(const struct policy *policy, const struct branch_build *build, struct error *err)
{
    struct buf encoded = {0};
    size_t count = 0;
    if (build->request->principal.project == PROJECT_DEFAULT) return ST_OK;
    for (const struct project *p = policy->projects; p < policy->projects + policy->project_count; p++)
        count += project_has_servers(p) && p->branch.n != 0 && p->id != build->replaced &&
                 project_family(p) == build->origin.family;
    if (count > BRANCHES_OF_FAMILY_MAX)
        return error_set(err, ST_TOO_LARGE, "a project's administrators can make at most %d branches",
                         BRANCHES_OF_FAMILY_MAX);
    policy_encode(policy, &encoded);
    bool fits = encoded.n <= SHARED_POLICY_BYTES_MAX;
    buf_deinit(&encoded);
    return fits ? ST_OK : error_set(err, ST_TOO_LARGE, "the cluster has no room for the users of another branch");
}

static enum status add(struct policy *policy, void *ctx, struct error *err)
{
    const struct draft_edit *edit = ctx;
    uint64_t now_ms = data_wall_ms(edit->build->request->data);
    struct project *project;
    enum status st = policy_add_project(policy, edit->build->request->name, now_ms, &project, err);
    if (st != ST_OK) return st;
    project->expires_ms = now_ms + PROJECT_BUILD_LEASE_MS;
    set_origin(project, &edit->build->origin);
    edit->draft->id = project->id;
    if (MUTATION("reset_drops_project_first") && policy_project(policy, edit->build->replaced) != NULL)
        policy_project(policy, edit->build->replaced)->state = PROJECT_PURGING;
    return check_room(policy, edit->build, err);
}

/* After an error the id may be another builder's. If the project was added all the same, it expires. */
enum status draft_add(struct branch_build *build, uint32_t source, struct draft_project *out)
{
    struct data *d = build->request->data;
    struct draft_project draft = {.source = source};
    enum status st = run_edit(build, &draft, add, build->err);
    if (st != ST_OK) return st;
    draft.lease = project_lease_begin(d, draft.id);
    draft.data = data_ref(data_of_project(d, draft.id));
    *out = draft;
    return draft.data != NULL ? ST_OK : error_set(build->err, ST_STOPPED, "%s", data_stop_reason(d));
}

/* ---- opening ---- */

/* Without what only the default project has: the other projects, the key of the nodes, and the shares of roles. */
static enum status copy_users(const struct policy *source, struct policy *out, struct error *err)
{
    struct policy users = *source;
    struct buf encoded = {0};
    users.last_project_id = 0;
    users.project_count = 0;
    users.cluster_key[0] = 0;
    policy_encode(&users, &encoded);
    policy_deinit(out);
    bool is_copied = policy_decode(buf_view(&encoded), out), fits = encoded.n <= PROJECT_POLICY_BYTES_MAX;
    buf_deinit(&encoded);
    ASSERT(is_copied);
    out->is_of_project = true;
    for (size_t i = 0; i < out->role_count; i++) out->roles[i].share = (struct role_share){0};
    if (fits) return ST_OK;
    return error_set(err, ST_TOO_LARGE, "the parent's users and grants take more than the %d KiB that a project has",
                     PROJECT_POLICY_BYTES_MAX >> 10);
}

/* They are taken after the data, so that the owner of every copied object is among them. */
static enum status take_users(struct policy *policy, void *ctx, struct error *err)
{
    const struct draft_edit *edit = ctx;
    struct project *project = policy_project(policy, edit->draft->id);
    const struct project *source = find_project(policy, edit->draft->source);
    if (project == NULL || project->state != PROJECT_BUILDING || !project_has_servers(source))
        return error_set(err, ST_CONFLICT, "the branch or its parent was dropped or reset meanwhile");
    enum status st = copy_users(source->id == PROJECT_DEFAULT ? policy : &source->policy, &project->policy, err);
    if (st == ST_OK) st = project_login_install(project, &edit->build->login, err);
    return st == ST_OK ? check_room(policy, edit->build, err) : st;
}

enum status draft_take_users(struct branch_build *build, struct draft_project *draft)
{
    return run_edit(build, draft, take_users, build->err);
}

/* Roles are matched by name, because the branch and its parent have each given out ids since. */
static enum status keep_credentials(const struct policy *old, struct policy *policy, struct error *err)
{
    bool has_login = false;
    policy->key_count = 0;
    for (struct role *role = policy->roles; role < policy->roles + policy->role_count; role++) {
        const struct role *former = policy_role_named(old, bytes_str(role->name));
        role->password = former != NULL ? former->password : (struct scram_verifier){0};
        if (former != NULL) role->expiry = former->expiry;
        has_login |= role->can_log_in && role->password.iterations != 0;
    }
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < old->key_count; i++) {
        const struct access_key *key = &old->keys[i];
        const char *name = policy_role(old, key->role_id)->name;
        if (policy_role_named(policy, bytes_str(name)) != NULL)
            st = policy_apply(policy, &(struct policy_change){POLICY_ADD_KEY, name, .key = *key}, 1, err);
    }
    if (st != ST_OK || has_login || policy->key_count != 0) return st;
    return error_set(err, ST_CONFLICT, "the parent has none of the branch's logins any more: create the branch anew");
}

static enum status take_place(struct policy *policy, struct draft_edit *edit, struct project *project,
                              struct error *err)
{
    uint32_t replaced = edit->build->replaced;
    struct project *old = policy_project(policy, replaced);
    struct branch_origin origin;
    if (old == NULL || old->state != PROJECT_OPEN)
        return error_set(err, ST_CONFLICT, "branch '%s' was dropped or reset meanwhile", project->name);
    for (struct project *child = policy->projects; child < policy->projects + policy->project_count; child++) {
        if (!branch_origin_decode(buf_view(&child->branch), &origin) ||
            (origin.parent != replaced && origin.family != replaced))
            continue;
        if (origin.parent == replaced) origin.parent = project->id;
        if (origin.family == replaced) origin.family = project->id; /* a branch of the default project heads one */
        set_origin(child, &origin);
    }
    enum status st = keep_credentials(&old->policy, &project->policy, err);
    project->share = old->share;
    project->limits = old->limits;
    old->share = (struct role_share){0};
    old->limits = (struct project_limits){0};
    old->policy.key_count = 0; /* the id of a key names one project */
    return st == ST_OK ? project_end(&edit->ending, policy, old, err) : st;
}

static enum status open_branch(struct policy *policy, void *ctx, struct error *err)
{
    struct draft_edit *edit = ctx;
    const struct branch_build *build = edit->build;
    struct project *project = policy_project(policy, edit->draft->id);
    const struct project *parent = find_project(policy, build->origin.parent);
    ASSERT((edit->draft->source == build->origin.parent) == (build->origin.mask.n == 0)); /* invariant 2 */
    if (project == NULL || !project_has_servers(parent))
        return error_set(err, ST_CONFLICT, "the branch or its parent was dropped or reset meanwhile");
    if (project->state == PROJECT_OPEN) return ST_OK; /* an earlier try of this edit has taken effect */
    bool is_reset_by_family = build->replaced != 0 && build->request->principal.project == build->origin.family;
    enum status st = check_creator(build->request, is_reset_by_family ? build->origin.family : parent->id, err);
    if (st == ST_OK) st = take_users(policy, ctx, err);
    if (st == ST_OK && build->replaced != 0) st = take_place(policy, edit, project, err);
    if (st != ST_OK) return st;
    set_origin(project, &build->origin);
    project->state = PROJECT_OPEN;
    project->created_ms = MAX(data_wall_ms(build->request->data), hlc_ms(edit->draft->filled_at) + 1);
    project->expires_ms = build->origin.lifetime_ms != 0 ? project->created_ms + build->origin.lifetime_ms : 0;
    return policy_check_projects(policy, err);
}

enum status draft_open(struct branch_build *build, struct draft_project *draft)
{
    enum status st = run_edit(build, draft, open_branch, build->err);
    if (st == ST_OK) draft->id = 0;
    return st;
}

/* ---- dropping ---- */

static enum status discard(struct policy *policy, void *ctx, struct error *err)
{
    struct project *project = policy_project(policy, ((const struct draft_edit *)ctx)->draft->id);
    if (project != NULL && project->state == PROJECT_BUILDING) project->state = PROJECT_PURGING;
    return ST_OK;
}

void draft_end(struct branch_build *build, struct draft_project *draft)
{
    struct error ignored; /* without its lease it expires */
    project_lease_end(draft->lease);
    if (draft->id != 0) (void)!run_edit(build, draft, discard, &ignored);
    data_unref(draft->data);
    *draft = (struct draft_project){0};
}

struct dropping {
    const struct branch_request *request;
    struct project_ending ending;
};

static enum status drop(struct policy *policy, void *ctx, struct error *err)
{
    struct dropping *dropping = ctx;
    const struct branch_request *request = dropping->request;
    struct branch_origin origin;
    bool is_found = false;
    for (size_t i = 0; i < policy->project_count; i++) {
        struct project *project = &policy->projects[i];
        if (strcmp(project->name, request->name) != 0 ||
            !project_branch_is_kept_by(request->data, request->principal, project, &origin))
            continue;
        enum status st = project_end(&dropping->ending, policy, project, err);
        if (st != ST_OK) return st;
        is_found = true;
    }
    return is_found ? ST_OK : refuse_unknown(request->name, err);
}

enum status project_branch_drop(const struct branch_request *request, struct error *err)
{
    struct dropping dropping = {request};
    enum status st = project_edit_ending(request->data, &dropping.ending, drop, &dropping, err);
    if (st == ST_OK) project_await_nodes(request->data);
    return st;
}
