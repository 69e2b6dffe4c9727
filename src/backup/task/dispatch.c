/* dispatch.c - finds the nodes that can reach the storage, and hands tasks to them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The same path or endpoint may lead to different storages on different machines, and a backup that was spread over those would
 * lack blocks. So a node runs a task only if it sees the witness: an object that the client knows to be in the storage.
 *
 * Credentials go only to nodes that have said, without them, that their operator allows the place.
 *
 * Each partition of the moment is a range, whose tasks run one after another on the node that leads it at the time;
 * `--parallel` ranges for each node are under way at once. A task of a backup ends between two pages, and the records
 * after its last whole block go to the next task through the client. So the blocks are the same whoever cuts them. */
#include <inttypes.h>
#include <stdio.h>

#include "backup/aws/keychain.h"
#include "backup/protocol.h"
#include "backup/task/task.h"
#include "base/mem.h"

#define AVOID_NS   (10 * NS_PER_S) /* a node that has failed a task gets none for so long, if there are others */
#define HELD_UP_NS (50 * NS_PER_S) /* a node gives up a task a little later, if the storage keeps it waiting */

struct task_node {
    char address[300];
    uint64_t avoided_until_ns;
    struct error refusal; /* why it can't run tasks */
};

enum status dispatch_cut_short(struct error *err) { return error_set(err, ST_CORRUPT, "a node's answer is cut short"); }

/* ---- finding nodes ---- */

static void put_place(const struct backup_run *run, struct buf *out)
{
    protocol_put_text(run->options.place.location, out);
    protocol_put_text(run->options.place.account.endpoint, out);
}

static void put_access(const struct backup_run *run, const struct aws_keys *lent, struct buf *out)
{
    const struct s3_account *account = &run->options.place.account;
    bool lends = lent->id != NULL;
    put_place(run, out);
    protocol_put_text(account->region, out);
    protocol_put_text(lends ? lent->id : account->key, out);
    protocol_put_text(lends ? lent->secret : account->secret, out);
    protocol_put_text(lends ? lent->session_token : account->session_token, out);
    protocol_put_text(run->witness_folder, out);
    protocol_put_text(run->witness, out);
    struct buf keys = {0};
    if (run->options.key != NULL) backup_key_put(run->options.key, &keys);
    buf_put_lp(out, buf_view(&keys));
    buf_deinit(&keys);
}

/* How long a request is repeated. */
struct patience {
    uint64_t began_ns, limit_ns;
    bool was_held_up; /* in the last attempt */
};

/* One attempt, with the keys as they are now. A node answers within a minute, which is less than S3 may need to recover. So if it
 * has spent that minute in vain, the request gets the patience that the client itself would have with S3. */
static enum status call_with_access(struct backup_run *run, const struct task_node *node, const char *verb,
                                    struct bytes rest, struct patience *patience, struct buf *answer, struct error *err)
{
    const struct backup_place *place = &run->options.place;
    struct aws_keys lent = {0};
    struct buf message = {0};
    patience->was_held_up = false;
    enum status st = place->lent_keys != NULL ? aws_keychain_copy(place->lent_keys, (struct http_stop){0}, &lent, err)
                                              : ST_OK;
    if (st != ST_OK) return st;
    buf_put(&message, run->cluster.cluster_id, CLUSTER_ID_BYTES);
    put_access(run, &lent, &message);
    buf_put_bytes(&message, rest);
    uint64_t sent_ns = run_now_ns(run);
    st = run_call_node(run, node->address, verb, buf_view(&message), answer, err);
    bool has_failed = st == ST_UNAVAILABLE && answer->n != 0; /* the node itself is there */
    patience->was_held_up = has_failed && place->account.endpoint != NULL && run_now_ns(run) - sent_ns >= HELD_UP_NS;
    if (patience->was_held_up) patience->limit_ns = MAX(patience->limit_ns, S3_PATIENCE_NS);
    /* The node may have found that the keys were revoked. */
    if (has_failed && lent.id != NULL) (void)aws_keychain_replace(place->lent_keys, (struct http_stop){0}, &lent);
    aws_keys_deinit(&lent);
    buf_deinit(&message);
    return st;
}

static enum status probe_node(void *ctx, size_t index, struct error *err)
{
    struct backup_run *run = ctx;
    struct storage *storage = run->options.storage;
    struct task_node *node = &run->task_nodes[index];
    struct buf message = {0}, answer = {0};
    struct patience patience = {0};
    buf_put(&message, run->cluster.cluster_id, CLUSTER_ID_BYTES);
    put_place(run, &message);
    if (run_call_node(run, node->address, "allows", buf_view(&message), &answer, &node->refusal) == ST_OK)
        (void)call_with_access(run, node, "reaches", (struct bytes){0}, &patience, &answer, &node->refusal);
    /* Either S3 is busy, or the node is cut off from it. The client's own request waits out the first, and the node gets one more chance. */
    if (patience.was_held_up && storage->ops->has(storage, (struct storage_name){run->witness_folder, run->witness})) {
        node->refusal = (struct error){0};
        (void)call_with_access(run, node, "reaches", (struct bytes){0}, &patience, &answer, &node->refusal);
    }
    buf_deinit(&message);
    buf_deinit(&answer);
    return ST_OK;
}

static void find_nodes(struct backup_run *run, struct error *out_refusal)
{
    struct reader addresses = reader_of(run->cluster.addresses);
    size_t count = run->cluster.node_count;
    run->task_nodes = mem_zalloc((count + 1) * sizeof *run->task_nodes);
    for (struct task_node *node = run->task_nodes; node < run->task_nodes + count; node++) {
        struct bytes address = reader_lp(&addresses);
        snprintf(node->address, sizeof node->address, "%.*s", (int)address.n, (const char *)address.p);
    }
    if (run_steps(run, (struct steps){count, 32, probe_node, run}, out_refusal) != ST_OK) return;
    for (const struct task_node *node = run->task_nodes; node < run->task_nodes + count; node++) {
        if (node->refusal.status == ST_OK) run->task_nodes[run->task_node_count++] = *node;
        else error_set(out_refusal, ST_DENIED, "%s: %s", node->address, node->refusal.text);
    }
}

/* It lies among the blocks, so the client creates their folder, with its own permissions. A new name is in no machine's cache. */
static enum status write_witness(struct backup_run *run)
{
    struct storage *storage = run->options.storage;
    struct buf names = {0};
    enum status st = storage->ops->list(storage, (struct storage_name){BLOCKS, WITNESS_PREFIX}, &names, &run->err);
    struct bytes left = buf_view(&names);
    for (const char *name; (name = repository_next_name(&left)) != NULL;) /* of backups that were killed */
        (void)storage->ops->remove(storage, (struct storage_name){BLOCKS, name}, NULL);
    buf_deinit(&names);
    if (st != ST_OK) return st;
    run->witness_folder = BLOCKS;
    snprintf(run->witness, sizeof run->witness, WITNESS_PREFIX "%016" PRIx64,
             env_random_u64(env_loop_env(run->options.loop)));
    run->owns_witness = true;
    return storage->ops->put(storage, (struct storage_name){BLOCKS, run->witness},
                             BYTES_LIT("A backup is being written here.\n"), &run->err);
}

enum status dispatch_begin(struct backup_run *run, const struct storage_name *witness)
{
    enum backup_via via = run->options.via;
    struct error refusal = {0};
    struct buf body = {0};
    if (via == VIA_CLIENT) return ST_OK;
    if (via == VIA_ANY) { /* so a client that reaches only one address does not wait for the others */
        put_place(run, &body);
        if (run_call(run, "allows", &body, NULL, &refusal) != ST_OK) return ST_OK;
    }
    if (witness != NULL) {
        run->witness_folder = witness->folder;
        snprintf(run->witness, sizeof run->witness, "%s", witness->name);
    }
    enum status st = witness == NULL ? write_witness(run) : ST_OK;
    if (st != ST_OK) return st;
    find_nodes(run, &refusal);
    run->progress.nodes = (unsigned)run->task_node_count;
    if (run->task_node_count == 0 && via == VIA_NODES)
        return error_set(&run->err, ST_DENIED, "no node can use the place: %s", refusal.text);
    if (run->task_node_count == 0) run_note(run, "all data passes through this machine: %s", refusal.text);
    else if (run->task_node_count < run->cluster.node_count)
        run_note(run, "%zu of %zu nodes do the work: %s", run->task_node_count, run->cluster.node_count, refusal.text);
    return ST_OK;
}

void dispatch_end(struct backup_run *run)
{
    struct storage *storage = run->options.storage;
    if (run->owns_witness) (void)storage->ops->remove(storage, (struct storage_name){BLOCKS, run->witness}, NULL);
    mem_free(run->task_nodes);
    run->task_nodes = NULL;
    run->task_node_count = 0;
    run->owns_witness = false;
}

/* ---- handing out tasks ---- */

static bool is_avoided(const struct backup_run *run, const struct task_node *node)
{
    return node->avoided_until_ns > run_now_ns(run);
}

static struct task_node *next_node(struct backup_run *run)
{
    for (size_t skipped = 0;; skipped++) {
        struct task_node *node = &run->task_nodes[run->task_turn++ % run->task_node_count];
        if (!is_avoided(run, node) || skipped == run->task_node_count) return node;
    }
}

/* Any node can run any task. The partition's leader saves the data a trip. */
static struct task_node *best_node(struct backup_run *run, const struct task_call *call)
{
    struct buf body = {0}, leader = {0};
    struct task_node *best = NULL;
    struct error ignored;
    if (call->at == NULL || run->task_node_count == 1) return next_node(run);
    buf_put_varint(&body, call->table);
    point_put(call->at, &body);
    enum status st = run_call(run, "locate", &body, &leader, &ignored);
    for (struct task_node *node = run->task_nodes; st == ST_OK && node < run->task_nodes + run->task_node_count; node++)
        if (bytes_equal(bytes_str(node->address), buf_view(&leader)) && !is_avoided(run, node)) best = node;
    buf_deinit(&leader);
    return best != NULL ? best : next_node(run);
}

static enum status send_task(struct backup_run *run, struct task_call *call, struct bytes request, struct error *err)
{
    struct task_node *node = best_node(run, call);
    struct patience patience = {run_now_ns(run), run->options.patience_ns};
    enum status st;
    for (uint64_t pause_ns = PAUSE_NS_MIN;; pause_ns = MIN(2 * pause_ns, PAUSE_NS_MAX)) {
        st = call_with_access(run, node, "task", request, &patience, &call->answer, err);
        if (st != ST_UNAVAILABLE || run->failed || run_now_ns(run) - patience.began_ns > patience.limit_ns) break;
        node->avoided_until_ns = run_now_ns(run) + AVOID_NS;
        call->repeats++;
        run->progress.repeated_tasks++;
        fiber_sleep(pause_ns);
        node = next_node(run);
    }
    call->result = reader_of(buf_view(&call->answer));
    for (struct reader notes = reader_of(st == ST_OK ? reader_lp(&call->result) : (struct bytes){0});
         reader_left(&notes) != 0;) {
        struct bytes note = reader_lp(&notes);
        if (note.n != 0) run_note(run, "%.*s", (int)note.n, (const char *)note.p);
    }
    return st;
}

uint64_t dispatch_task_bytes(const struct backup_run *run)
{
    uint64_t rate = run->options.bytes_per_s, most = run->options.limits.task_bytes;
    return rate == 0 ? most : MIN(rate / run_lanes(run) + 1, most);
}

enum status dispatch_task(struct backup_run *run, struct task_call *call, struct error *err)
{
    struct buf request = {0};
    enum status st;
    buf_put_varint(&request, call->kind);
    buf_put_varint(&request, run->options.limits.block_bytes);
    buf_put_varint(&request, dispatch_task_bytes(run));
    buf_put_bytes(&request, buf_view(&call->body));
    buf_clear(&call->body);
    buf_clear(&call->answer);
    call->repeats = 0;
    if (run->task_node_count != 0) {
        st = send_task(run, call, buf_view(&request), err);
    } else {
        st = task_execute(run, buf_view(&request), &call->answer, err);
        call->result = reader_of(buf_view(&call->answer));
    }
    buf_deinit(&request);
    if (st != ST_OK) return st;
    run->progress.keys += reader_varint(&call->result);
    uint64_t bytes = reader_varint(&call->result);
    run->progress.stored_bytes += reader_varint(&call->result);
    if (call->result.failed) return dispatch_cut_short(err);
    if (call->kind == TASK_CHECK) run->progress.bytes += bytes; /* the rate limit is for the cluster's data */
    else run_count_bytes(run, bytes);
    return ST_OK;
}

void task_call_deinit(struct task_call *call)
{
    buf_deinit(&call->body);
    buf_deinit(&call->answer);
}

enum status dispatch_blocks(struct backup_run *run, struct task_call *call, struct bytes header,
                            const struct table_block *blocks, size_t count, struct error *err)
{
    while (count != 0 && !run_must_stop(run)) {
        buf_put_bytes(&call->body, header);
        for (size_t i = 0; i < count; i++) table_block_put(&blocks[i], &call->body);
        enum status st = dispatch_task(run, call, err);
        if (st != ST_OK) return st;
        uint64_t done = reader_varint(&call->result);
        if (!reader_done(&call->result) || done == 0 || done > count) return dispatch_cut_short(err);
        run->progress.done += done;
        blocks += done;
        count -= done;
    }
    return ST_OK;
}
