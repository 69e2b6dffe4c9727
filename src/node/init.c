/* init.c - see init.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/init.h"

#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "node/node_internal.h"

#define ASK_NS      (3 * NS_PER_S)
#define EXPECTED_NS (5 * NS_PER_S) /* members try to connect to a node that holds their replicas every 2 s */

/* ---- being asked ---- */

static struct founding_answer own_answer(const struct node *n)
{
    bool expected = n->stranger_ns != 0 && env_now_ns(n->env) - n->stranger_ns < EXPECTED_NS;
    struct founding_answer answer = {n->identity.node_id != 0 ? FOUNDING_MEMBER
                                     : expected               ? FOUNDING_EXPECTED
                                     : n->init != NULL        ? FOUNDING_UNDER_WAY
                                                              : FOUNDING_EMPTY};
    memcpy(answer.uuid, n->identity.uuid, sizeof answer.uuid);
    return answer;
}

void init_on_question(struct node *n, const struct mesh_frame *f)
{
    struct founding_question question;
    struct founding_answer answer = own_answer(n);
    struct buf body = {0};
    char address[ADDRESS_BYTES];
    if (founding_question_decode(f->body, &question)) {
        for (size_t i = 0; address_list_at(n->join, i, address); i++)
            answer.lists_caller = answer.lists_caller || strcmp(address, question.address) == 0;
        if (question.founds && answer.state != FOUNDING_MEMBER) n->join_void = true; /* founding.h, case 3 */
        founding_answer_encode(&answer, &body);
    }
    mesh_answer(n->shards[0].mesh, f->conn, MESH_EMPTY_REPLY, buf_view(&body));
    buf_deinit(&body);
}

/* ---- asking ---- */

void init_ask(struct node *n, const char *address, bool founds,
              void (*done)(void *ctx, const struct mesh_frame *answer, const char *why_not), void *ctx)
{
    struct founding_question question = {.founds = founds};
    struct buf body = {0};
    snprintf(question.address, sizeof question.address, "%.*s", ADDRESS_BYTES - 1, n->advertise);
    founding_question_encode(&question, &body);
    mesh_call_unnamed(n->shards[0].mesh, address, MESH_EMPTY, buf_view(&body), ASK_NS, done, ctx);
    buf_deinit(&body);
}

bool init_read_answer(const struct mesh_frame *f, struct founding_answer *out)
{
    return f != NULL && f->kind == MESH_EMPTY_REPLY && founding_answer_decode(f->body, out);
}

struct init_call {
    struct init *init;
    char why_not[300];
};

struct init {
    struct node *node;
    struct founding founding;
    struct init_call calls[ADDRESS_LIST_MAX]; /* one for each entry of --join */
    init_done_fn done;
    void *ctx;
};

static enum status explain(const struct init *init, struct error *err)
{
    const struct founding *f = &init->founding;
    char at[ADDRESS_BYTES];
    address_list_at(init->node->join, f->obstacle_at, at);
    switch (f->obstacle) {
    case OBSTACLE_NONE: break;
    case OBSTACLE_CHANGED:
        return error_set(err, ST_UNAVAILABLE, "the node at %s has just changed its data directory", at);
    case OBSTACLE_OTHER_INIT: return error_set(err, ST_UNAVAILABLE, "another cairn init is under way at %s", at);
    case OBSTACLE_SILENT:
        return error_set(err, ST_UNAVAILABLE, "every node in --join must say that it is empty, and one has not (%s)",
                         init->calls[f->obstacle_at].why_not);
    case OBSTACLE_NOT_LISTED:
        return error_set(err, ST_DENIED, "this node, %s, is not in the --join list of the others: ask one that is",
                         init->node->advertise);
    case OBSTACLE_EXPECTED:
        return error_set(err, ST_UNAVAILABLE,
                         "the node at %s is empty, but members of an existing cluster expect one of theirs there", at);
    case OBSTACLE_MEMBER:
        return error_set(err, ST_DENIED, "the node at %s is in a cluster already, which empty nodes join by themselves",
                         at);
    }
    return ST_OK;
}

static void finish(struct init *init)
{
    struct node *n = init->node;
    struct error err = {0};
    enum status st = n->stopping ? error_set(&err, ST_UNAVAILABLE, "the node is stopping") : explain(init, &err);
    n->init = NULL;
    if (st == ST_OK) st = node_found_now(n, &err);
    init->done(init->ctx, st, err.text, st == ST_OK ? founding_node_count(&init->founding) : 0);
    mem_free(init);
    node_leave(n);
}

static void ask_round(struct init *init);

static void hear(struct init *init, size_t entry, const struct founding_answer *answer)
{
    enum founding_step step = founding_hear(&init->founding, entry, answer);
    if (step == FOUNDING_WAIT) return;
    if (step == FOUNDING_ASK_AGAIN && !init->node->stopping) ask_round(init);
    else finish(init);
}

static void on_answer(void *ctx, const struct mesh_frame *f, const char *why_not)
{
    struct init_call *call = ctx;
    struct founding_answer answer;
    bool answered = init_read_answer(f, &answer);
    snprintf(call->why_not, sizeof call->why_not, "%s", why_not != NULL ? why_not : "an answer can't be read");
    hear(call->init, (size_t)(call - call->init->calls), answered ? &answer : NULL);
}

/* The node calls its own entry too, because only the answer tells which name is its own. */
static void ask_round(struct init *init)
{
    struct node *n = init->node;
    char address[ADDRESS_BYTES];
    for (size_t i = 0; address_list_at(n->join, i, address); i++) {
        init->calls[i].init = init;
        init_ask(n, address, true, on_answer, &init->calls[i]);
    }
}

/* Without a list there is nobody to ask. Only the members that call this address can show that a cluster exists. */
static bool is_awaited_by_members(const struct node *n)
{
    return own_answer(n).state == FOUNDING_EXPECTED && !n->options.keep_new_cluster;
}

const char *init_why_awaited(const struct node *n)
{
    if (is_awaited_by_members(n))
        return "this node's data directory is empty, but members of a cluster expect one of theirs at its address."
               " If its disk is not mounted, mount it. If the disk was lost, start it with --join. To found a new "
               "cluster, start it with --keep-new-cluster";
    return "this node's data directory is empty. If the cluster is new, 'cairn init' founds it. If its disk is"
           " not mounted, mount it. If the disk was lost, start it with --join and the address of another "
           "member";
}

static void found_alone(struct node *n, init_done_fn done, void *ctx)
{
    struct error err = {0};
    enum status st = is_awaited_by_members(n) ? error_set(&err, ST_DENIED, "%s", init_why_awaited(n))
                                              : node_found_now(n, &err);
    done(ctx, st, err.text, st == ST_OK ? 1 : 0);
    node_leave(n);
}

void init_begin(struct node *n, init_done_fn done, void *ctx)
{
    if (n->identity.node_id != 0) {
        done(ctx, ST_DENIED, "this node is in a cluster already", 0);
    } else if (n->init != NULL) {
        done(ctx, ST_UNAVAILABLE, "another cairn init is under way at this node", 0);
    } else if (!node_enter(n)) {
        done(ctx, ST_UNAVAILABLE, "the node is stopping", 0);
    } else if (n->join[0] == 0) {
        found_alone(n, done, ctx);
    } else {
        n->init = mem_copy(&(struct init){.node = n, .done = done, .ctx = ctx}, sizeof *n->init);
        n->join_void = true;
        founding_init(&n->init->founding, n->identity.uuid, address_list_count(n->join));
        ask_round(n->init);
    }
}

/* ---- a founder that another cluster takes for one of its members ---- */

static void refuse_here(struct shard *s, void *unused) { gate_refuse(s->gate, INIT_MISTAKEN_TEXT); }

void init_refuse_if_mistaken(struct node *n)
{
    if (!n->identity.mistaken || n->refuses) return;
    n->refuses = true;
    diag(DIAG_ERROR, "node.not_serving dir=\"%s\" why=\"%s\"", n->dir, INIT_MISTAKEN_TEXT);
    for (uint16_t i = 0; i < n->shard_count; i++) node_on_shard(n, i, refuse_here, NULL);
}

static void hear_stranger(struct shard *s, void *unused)
{
    struct node *n = s->node;
    struct error err = {0};
    n->stranger_ns = env_now_ns(n->env);
    bool has_peers = n->control != NULL && node_has_peers(control_catalog(n->control), n->identity.node_id);
    if (!n->identity.mistaken && !n->options.keep_new_cluster && !n->stopping &&
        founding_was_mistaken(n->founded_ns, n->stranger_ns, has_peers)) {
        /* It is stored, because a supervisor restarts a node whose /health fails, and that process has founded nothing. */
        n->identity.mistaken = true;
        if (n->control != NULL && control_catalog(n->control)->epoch != 0) init_refuse_if_mistaken(n);
        if (identity_save(n->env, n->dir, &n->identity, &err) != ST_OK) node_fail(n, err.status, err.text);
    }
    node_leave(n);
}

void init_on_stranger(void *shard)
{
    struct node *n = ((struct shard *)shard)->node;
    if (node_enter(n)) node_on_shard(n, 0, hear_stranger, NULL);
}
