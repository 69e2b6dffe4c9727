/* migrate.c - asks the members for their stages, marks the directory, and runs the metadata partition until the version has risen.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/migrate/migrate.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/units.h"
#include "cluster/control/control_copy.h"
#include "model/catalog/catalog_version.h"
#include "node/migrate/barrier.h"
#include "node/migrate/raise.h"
#include "node/node_internal.h"

#define CALLED_MAX 24u /* at a time; with the --join list, that stays within MESH_CALLS_MAX */
#define CALL_NS    NS_PER_S
#define ROUND_NS   (100 * NS_PER_MS) /* between rounds of questions, and between attempts to raise the version */
#define SILENCE_NS (3 * NS_PER_S)    /* before a member counts as lost: a single failed call proves nothing */
#define TEXT_BYTES 400

struct heard {
    enum migration_stage stage; /* since the last round ended, by the member's answer or by its own question */
    uint64_t last_ns;           /* the migration's beginning, if it has not been heard */
    bool is_declared_lost;
};

struct migration {
    struct node *node;
    void (*passed)(struct node *n);
    enum migration_stage stage;
    struct catalog *catalog; /* the newest that is on disk */
    struct barrier_member *others;
    struct heard *heard; /* one for each of them */
    size_t other_count, next_called;
    unsigned calls; /* under way */
    bool is_stopped;
    struct env_timer timer;
    char logged[TEXT_BYTES];
};

static bool is_over(const struct migration *m)
{
    const struct node *n = m->node;
    return n->control != NULL && !migration_is_needed(&n->options, control_catalog(n->control));
}

/* Returns m->other_count if the node is not among them. */
static size_t index_of(const struct migration *m, uint64_t node_id)
{
    size_t i = 0;
    while (i < m->other_count && m->others[i].node_id != node_id) i++;
    return i;
}

/* ---- what the operator is told ---- */

static void list_awaited(const struct migration *m, struct buf *out)
{
    static const char *const reasons[] = {[STAGE_SILENT] = "no answer",
                                          [STAGE_OLDER] = "earlier release",
                                          [STAGE_HELD] = "held",
                                          [STAGE_WAITING] = "waiting"};
    enum { NAMED_MAX = 5 };
    size_t count = 0;
    for (const struct barrier_member *member = m->others; member < m->others + m->other_count; member++) {
        if (!barrier_awaits(m->stage, member) || ++count > NAMED_MAX) continue;
        buf_printf(out, "%s node %" PRIu64 " (%s)", count > 1 ? "," : "", member->node_id, reasons[member->stage]);
    }
    if (count > NAMED_MAX) buf_printf(out, " and %zu more", count - NAMED_MAX);
    if (count == 0) buf_printf(out, " the other members");
}

bool migration_explain(const struct migration *m, char *out, size_t max)
{
    if (m == NULL || is_over(m)) return false;
    struct buf text = {0};
    buf_printf(&text, "the migration from cluster version %" PRIu32 " waits for", m->catalog->cluster_version);
    if (m->stage == STAGE_PASSED) {
        buf_printf(&text, " the catalog: is a majority of its nodes up?");
    } else {
        list_awaited(m, &text);
        buf_printf(&text, ": start all members with this binary, or name those that are lost in --lost-members");
        if (m->stage != STAGE_MARKED) buf_printf(&text, ". This node has changed nothing, and can still go back");
    }
    snprintf(out, max, "%.*s", (int)text.n, (const char *)text.p);
    buf_deinit(&text);
    return true;
}

static void log_wait(struct migration *m)
{
    char text[TEXT_BYTES];
    if (!migration_explain(m, text, sizeof text) || strcmp(text, m->logged) == 0) return;
    memcpy(m->logged, text, sizeof text);
    diag(DIAG_WARN, "migration.waits why=\"%s\"", text);
}

static void refuse_held(const struct migration *m)
{
    struct error err;
    bool is_stored = catalog_version_is_held(m->catalog);
    error_set(&err, ST_VERSION,
              "the data is of cluster version %" PRIu32 ", from which this binary has no way back, and %s. Nothing was "
              "changed. %s",
              m->catalog->cluster_version, is_stored ? "that version is held" : "hold-upgrade is set",
              is_stored ? "Go back to the earlier binary, run 'cairn upgrade finish', and then upgrade again"
                        : "Upgrade to 0.5.0 first, or start all nodes without hold-upgrade (Helm: holdUpgrade=false)");
    node_fail(m->node, err.status, err.text);
}

/* ---- the metadata partition ---- */

void migration_catalog_saved(struct node *n, struct catalog *catalog)
{
    struct migration *m = n->migration;
    if (m == NULL) { /* a founder without that file reads the catalog from its log */
        node_fail(n, ST_VERSION,
                  "the missing catalog was rebuilt, and is of an old cluster version: start the node again");
        return;
    }
    ASSERT(m->stage == STAGE_PASSED && catalog->epoch >= m->catalog->epoch);
    catalog_ref(catalog);
    catalog_unref(m->catalog);
    m->catalog = catalog;
}

static void on_raise_timer(struct env_timer *timer)
{
    struct migration *m = CONTAINER_OF(timer, struct migration, timer);
    struct node *n = m->node;
    struct shard *s = &n->shards[0];
    if (is_over(m)) {
        diag(DIAG_INFO, "migration.done version=%" PRIu32, control_catalog(n->control)->cluster_version);
        return;
    }
    if (s->opened && !n->stopping) {
        shard_open_metadata(s, m->catalog);
        struct replica *metadata = shard_replica(s, PARTITION_META);
        if (metadata != NULL && replica_leads(metadata))
            raise_propose(metadata, control_catalog(n->control), migration_target(&n->options));
    }
    env_timer_start(&m->timer, ROUND_NS);
}

/* ---- the barrier ---- */

static bool enter(struct migration *m, enum migration_stage stage)
{
    struct node *n = m->node;
    struct error err = {0};
    ASSERT(stage > m->stage && stage >= STAGE_MARKED);
    /* This binary writes a catalog that is too old in a format that no earlier release reads. */
    if (stage == STAGE_MARKED && control_save(n->env, n->dir, m->catalog, &err) != ST_OK) {
        node_fail(n, err.status, err.text);
        return false;
    }
    m->stage = stage;
    diag(DIAG_INFO, "migration.%s version=%" PRIu32, stage == STAGE_MARKED ? "marked" : "passed",
         m->catalog->cluster_version);
    return true;
}

static void end_round(struct migration *m)
{
    for (size_t i = 0; i < m->other_count; i++) {
        struct heard *heard = &m->heard[i];
        m->others[i].stage = heard->stage;
        m->others[i].is_lost = heard->is_declared_lost && env_now_ns(m->node->env) >= heard->last_ns + SILENCE_NS;
        if (heard->stage < STAGE_MARKED) heard->stage = STAGE_SILENT; /* a mark stays */
    }
    m->next_called = 0;
    enum migration_stage next = barrier_next_stage(m->stage, m->others, m->other_count);
    if (next == STAGE_HELD) {
        refuse_held(m);
    } else if (next == m->stage) {
        log_wait(m);
        env_timer_start(&m->timer, ROUND_NS);
    } else if (!enter(m, next)) {
        return;
    } else if (next == STAGE_MARKED) {
        env_timer_start(&m->timer, 1);
    } else {
        env_timer_init(m->node->shards[0].loop, &m->timer, on_raise_timer);
        env_timer_start(&m->timer, ROUND_NS);
        m->passed(m->node);
    }
}

static void hear(struct migration *m, uint64_t node_id, enum migration_stage stage)
{
    size_t i = index_of(m, node_id);
    if (i == m->other_count) return;
    m->heard[i].stage = MAX(m->heard[i].stage, stage);
    m->heard[i].last_ns = env_now_ns(m->node->env);
}

static bool read_member(const struct node *n, struct bytes body, struct barrier_message *out)
{
    return barrier_message_decode(body, out) &&
           memcmp(out->cluster_id, n->identity.cluster_id, sizeof out->cluster_id) == 0;
}

static void put_own_stage(const struct node *n, enum migration_stage stage, struct buf *out)
{
    struct barrier_message message = {.node_id = n->identity.node_id, .stage = stage};
    memcpy(message.cluster_id, n->identity.cluster_id, sizeof message.cluster_id);
    barrier_message_encode(&message, out);
}

static void on_answer(void *ctx, const struct mesh_frame *f, const char *why_not)
{
    struct migration *m = ctx;
    struct barrier_message answer;
    m->calls--;
    if (m->is_stopped) return;
    if (f != NULL && f->kind == MESH_WHO_REPLY && f->body.n != 0 && f->body.p[0] == ST_OK &&
        read_member(m->node, bytes_of(f->body.p + 1, f->body.n - 1), &answer))
        hear(m, answer.node_id, answer.stage);
    if (m->calls == 0) env_timer_start(&m->timer, 1);
}

struct call {
    struct migration *migration;
    uint64_t node_id;
};

/* 0.5.0 refuses the question's format, and the releases before it refuse the hello. Neither says which node it is. */
static void on_members_answer(void *ctx, const struct mesh_frame *f, const char *why_not)
{
    struct call *call = ctx;
    bool is_older = f != NULL ? f->kind == MESH_WHO_REPLY && f->body.n != 0 && f->body.p[0] == ST_VERSION
                              : strstr(why_not, "semantics versions") != NULL;
    if (is_older) hear(call->migration, call->node_id, STAGE_OLDER);
    on_answer(call->migration, f, why_not);
    mem_free(call);
}

/* A round calls all other members, a few at a time, and the --join list. A member that has moved is heard when it calls. */
static void on_barrier_timer(struct env_timer *timer)
{
    struct migration *m = CONTAINER_OF(timer, struct migration, timer);
    struct node *n = m->node;
    struct buf body = {0};
    ASSERT(m->calls == 0 && n->control == NULL);
    if (m->next_called == m->other_count) {
        end_round(m);
        return;
    }
    put_own_stage(n, m->stage, &body);
    if (m->next_called == 0) m->calls = node_call_listed(n, MESH_WHO, buf_view(&body), CALL_NS, on_answer, m);
    for (unsigned i = 0; i < CALLED_MAX && m->next_called < m->other_count; i++, m->calls++) {
        struct call call = {m, m->others[m->next_called++].node_id};
        mesh_call(n->shards[0].mesh, catalog_node(m->catalog, call.node_id)->address, MESH_WHO, buf_view(&body),
                  CALL_NS, on_members_answer, mem_copy(&call, sizeof call));
    }
    buf_deinit(&body);
}

bool migration_on_question(struct node *n, const struct mesh_frame *f)
{
    if (f->body.n == 0 || f->body.p[0] != BARRIER_FORMAT) return false;
    struct migration *m = n->migration;
    struct barrier_message question;
    struct buf body = {0};
    /* A node that has lost its catalog can't tell how far the cluster is. */
    const struct catalog *catalog = n->control != NULL ? control_catalog(n->control) : n->ask_catalog;
    bool answers = catalog != NULL && catalog->epoch != 0 && read_member(n, f->body, &question);
    buf_put_u8(&body, answers ? ST_OK : ST_NOT_READY);
    if (answers) put_own_stage(n, m != NULL ? m->stage : STAGE_PASSED, &body);
    if (answers && m != NULL) hear(m, question.node_id, question.stage);
    mesh_answer(n->shards[0].mesh, f->conn, MESH_WHO_REPLY, buf_view(&body));
    buf_deinit(&body);
    return true;
}

/* ---- beginning and ending ---- */

static enum status note_lost_members(struct migration *m, struct error *err)
{
    char entry[ADDRESS_BYTES];
    uint64_t node_id = 0;
    for (size_t i = 0; address_list_at(m->node->options.lost_members, i, entry); i++) {
        size_t at = parse_number(entry, &node_id) ? index_of(m, node_id) : m->other_count;
        if (at == m->other_count)
            return error_set(err, ST_INVALID, "--lost-members: '%s' is not the id of another member of the cluster",
                             entry);
        m->heard[at].is_declared_lost = true;
        m->heard[at].last_ns = env_now_ns(m->node->env);
    }
    return ST_OK;
}

/* Otherwise the directories would be marked for a rise that can't be committed, and `cairn recover` could no longer run. */
static enum status check_majority(const struct migration *m, struct error *err)
{
    struct catalog_partition metadata = {0};
    unsigned voters = 0, lost = 0;
    catalog_partition(m->catalog, PARTITION_META, &metadata);
    for (size_t i = 0; i < metadata.count; i++) {
        size_t at = index_of(m, store_addr_node(metadata.replicas[i].store));
        if ((metadata.replicas[i].roles & RAFT_VOTER) == 0) continue;
        voters++;
        lost += at < m->other_count && m->heard[at].is_declared_lost;
    }
    if (lost == 0 || 2 * lost < voters) return ST_OK;
    return error_set(err, ST_DENIED, "without the --lost-members, the catalog has no majority. Nothing was changed. %s",
                     m->stage == STAGE_MARKED ? "Start them, or restore a backup or a checkpoint"
                                              : "Go back to the earlier binary, and run 'cairn recover' first");
}

void migration_begin(struct node *n, struct catalog *stored, void (*passed)(struct node *n))
{
    ASSERT(n->migration == NULL && migration_is_needed(&n->options, stored));
    struct migration *m = n->migration = mem_zalloc(sizeof *m);
    struct error err = {0};
    bool is_marked = false, is_held = catalog_version_is_held(stored) || n->options.hold_upgrade;
    enum status st = control_copy_is_marked(n->env, n->dir, &is_marked, &err);
    *m = (struct migration){.node = n,
                            .passed = passed,
                            .stage = is_marked ? STAGE_MARKED
                                     : is_held ? STAGE_HELD
                                               : STAGE_WAITING,
                            .catalog = catalog_ref(stored),
                            .others = mem_zalloc(stored->node_count * sizeof *m->others),
                            .heard = mem_zalloc(stored->node_count * sizeof *m->heard)};
    for (const struct catalog_node *node = stored->nodes; node < stored->nodes + stored->node_count; node++)
        if (node->id != n->identity.node_id && node->state != NODE_REMOVED)
            m->others[m->other_count++].node_id = node->id;
    env_timer_init(n->shards[0].loop, &m->timer, on_barrier_timer);
    if (st == ST_OK) st = note_lost_members(m, &err);
    if (st == ST_OK) st = check_majority(m, &err);
    if (st == ST_OK) {
        env_timer_start(&m->timer, 1);
    } else {
        if (!is_marked) m->stage = STAGE_HELD; /* nobody may count on a node that ends */
        node_fail(n, st, err.text);
    }
}

void migration_stop(struct migration *m)
{
    if (m == NULL) return;
    m->is_stopped = true;
    env_timer_stop(&m->timer);
}

void migration_free(struct migration *m)
{
    if (m == NULL) return;
    ASSERT(m->calls == 0);
    catalog_unref(m->catalog);
    mem_free(m->others);
    mem_free(m->heard);
    mem_free(m);
}
