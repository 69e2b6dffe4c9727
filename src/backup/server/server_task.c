/* server_task.c - a node runs tasks, at places that its operator allows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A request names the place and brings its credentials. They live in that request's memory, and go nowhere but to the storage.
 * If it brings none, the node uses its own, which it does only at a place that it allows.
 *
 * A node hashes, compresses and does file I/O on four threads for each shard. A shard runs at most 16 tasks, each with
 * up to about 25 MiB.
 *
 * Each danger, and the rule against it:
 *   A request names a path or an endpoint
 *       The node uses only what its `--backup-places` lists. It resolves symbolic links first, and it writes nothing
 *       but blocks
 *   The same path is another disk on some node
 *       The client puts a witness with a random name among the blocks; for a restore, the manifest is the witness. A
 *       node looks for it before and after each task
 *   Credentials
 *       The client first asks, without them, whether a node allows the place. They then come with each task, and are
 *       neither stored nor logged
 *   The client is killed
 *       Tasks end by themselves. Only the client writes a manifest, after all tasks have answered */
#include <stdio.h>

#include "backup/aws/keychain.h"
#include "backup/create/memos.h"
#include "backup/repository/segment.h"
#include "backup/schedule/key_watch.h"
#include "backup/server/server_internal.h"
#include "backup/task/task.h"
#include "base/mem.h"
#include "env/path.h"
#include "env/tls.h"
#include "env/yielding.h"
#include "model/catalog/catalog.h"
#include "wire/http/http_pool.h"

#define PATIENCE_NS (3 * NS_PER_S) /* with the cluster; then the client repeats the task */
enum { THREADS = 4, TASKS_MAX = 16 };

struct backup_service {
    struct backup_service_options options;
    struct env_worker *worker; /* this and the next: once a task has come */
    struct fiber_pool *fibers;
    struct tls_context *tls;       /* once an endpoint has needed it */
    struct http_pool *connections; /* this and the next: once a task has used S3 */
    struct aws_keychain *keychain;
    unsigned tasks;
    bool watches_schedule, watches_standby;
    struct key_watch key_watch;
};

bool *service_watches_schedule(struct backup_service *service) { return &service->watches_schedule; }
bool *service_watches_standby(struct backup_service *service) { return &service->watches_standby; }
const struct backup_service_options *service_options(const struct backup_service *service) { return &service->options; }
struct key_watch *service_key_watch(struct backup_service *service) { return &service->key_watch; }

struct backup_service *backup_service_new(const struct backup_service_options *options)
{
    struct backup_service *service = mem_alloc(sizeof *service);
    *service = (struct backup_service){*options};
    return service;
}

void backup_service_free(struct backup_service *service)
{
    if (service == NULL) return;
    ASSERT(service->tasks == 0);
    http_pool_free(service->connections);
    aws_keychain_free(service->keychain);
    env_worker_free(service->worker);
    fiber_pool_free(service->fibers);
    tls_context_close(service->tls);
    mem_free(service);
}

/* ---- which places are allowed ---- */

struct place_check {
    struct env *env;
    const char *allowed;
    const struct backup_place *place;
    bool has_archive;               /* the node will use the folders of the archive and of memos too */
    char directory[ENV_PATH_BYTES]; /* the place, without symbolic links */
    bool passed;
    bool is_unusable; /* it is allowed, but is a file or can't be read */
};

static bool folder_is_within(struct place_check *check, const char *folder, const char *root)
{
    char path[ENV_PATH_BYTES + 16], resolved[ENV_PATH_BYTES];
    snprintf(path, sizeof path, "%s/%s", check->directory, folder);
    check->is_unusable = !env_path_resolve(check->env, path, resolved);
    return !check->is_unusable && env_path_is_within(resolved, root);
}

static bool allows(struct place_check *check, struct bytes allowed)
{
    const char *endpoint = check->place->account.endpoint;
    char given[ENV_PATH_BYTES], root[ENV_PATH_BYTES];
    if (endpoint != NULL) return s3_place_is_within(endpoint, check->place->location, allowed);
    snprintf(given, sizeof given, "%.*s", (int)allowed.n, (const char *)allowed.p);
    return env_path_resolve(check->env, given, root) &&
           env_path_resolve(check->env, check->place->location, check->directory) &&
           env_path_is_within(check->directory, root) && folder_is_within(check, BLOCKS, root) &&
           folder_is_within(check, MANIFESTS, root) &&
           (!check->has_archive || (folder_is_within(check, SEGMENTS, root) && folder_is_within(check, CHANGES, root) &&
                                    folder_is_within(check, MEMOS, root)));
}

/* On a worker. */
static void check_place(void *ctx)
{
    struct place_check *check = ctx;
    for (const char *list = check->allowed; !check->passed && *list != 0;) {
        size_t length = strcspn(list, ",");
        check->passed = length != 0 && allows(check, bytes_of(list, length));
        list += length + (list[length] == ',');
    }
}

static enum status check_allowed(struct backup_service *service, struct env_loop *loop, struct place_check *check,
                                 struct error *err)
{
    const struct backup_place *place = check->place;
    check->env = env_loop_env(loop);
    check->allowed = service->options.places;
    if (service->worker == NULL && check->allowed[0] != 0) {
        service->worker = env_worker_new_yielding(check->env, "backup", THREADS);
        service->fibers = fiber_pool_new(loop);
    }
    if (service->worker != NULL) fiber_offload(service->worker, check_place, check);
    if (check->passed) return ST_OK;
    if (check->is_unusable)
        return error_set(err, ST_DENIED, "'%.200s' is not a directory that the node can read", place->location);
    const char *endpoint = place->account.endpoint;
    return error_set(err, ST_DENIED, "the node's --backup-places does not allow '%.200s'%s%.100s", place->location,
                     endpoint != NULL ? " at " : "", endpoint != NULL ? endpoint : "");
}

static enum status take_place(struct served *r, struct backup_place *out, struct place_check *check)
{
    *out = (struct backup_place){protocol_take_text(&r->in)};
    out->account.endpoint = protocol_take_text(&r->in);
    bool is_s3 = out->location != NULL && strncmp(out->location, STORAGE_S3_SCHEME, strlen(STORAGE_S3_SCHEME)) == 0;
    if (r->in.failed || out->location == NULL || is_s3 != (out->account.endpoint != NULL)) return served_malformed(r);
    *check = (struct place_check){.place = out};
    return check_allowed(r->service, data_loop(data_of(r->session)), check, r->err);
}

enum status serve_allows(struct served *r)
{
    struct backup_place place;
    struct place_check check;
    return take_place(r, &place, &check);
}

/* ---- tasks ---- */

struct node_task {
    struct served *served;
    struct run_host host;
    struct backup_run run;
    struct place_check check;
    struct storage_name witness;
    struct backup_key key;
    uint64_t began_ns;
};

static int serve_here(struct run_host *host, const char *verb, struct bytes message, struct buf *out, struct error *err)
{
    const struct served *outer = CONTAINER_OF(host, struct node_task, host)->served;
    buf_clear(out);
    int status = backup_serve(outer->service, outer->files, outer->principal, verb, message, out);
    if (status != 200 && err != outer->err) *err = *outer->err;
    return status;
}

static bool should_stop(const void *ctx)
{
    const struct node_task *task = ctx;
    return data_stopping(data_of(task->served->session)) || run_now_ns(&task->run) - task->began_ns > REQUEST_NS;
}

/* Of `client`, the caller sets `stop`, `note` and `is_impatient`. */
static enum status open_allowed(struct backup_service *service, struct s3_client client, struct backup_options *options,
                                const char *directory, struct error *err)
{
    if (options->place.account.endpoint == NULL) {
        options->storage = service->options.simulated;
        if (options->storage == NULL)
            options->storage = storage_open_directory(env_loop_env(options->loop), options->worker, directory);
        return ST_OK;
    }
    enum status st = s3_load_tls(&options->place.account, service->worker, &service->tls, err);
    if (st != ST_OK) return st;
    if (service->connections == NULL) {
        service->connections = http_pool_new(options->loop);
        service->keychain = aws_keychain_new(options->loop, service->worker);
    }
    client.loop = options->loop;
    client.worker = service->worker;
    client.tls = service->tls;
    client.connections = service->connections;
    client.keychain = service->keychain;
    return storage_open_s3(&client, options->place.location, &options->place.account, &options->storage, err);
}

enum status service_open_place(struct backup_service *service, struct data *data, struct s3_client client,
                               struct backup_options *options, char directory[ENV_PATH_BYTES], struct error *err)
{
    struct place_check check = {.place = &options->place, .has_archive = true};
    options->loop = data_loop(data);
    enum status st = check_allowed(service, options->loop, &check, err);
    if (st != ST_OK) return st;
    options->worker = service->worker;
    options->fibers = service->fibers;
    memcpy(directory, check.directory, ENV_PATH_BYTES);
    return open_allowed(service, client, options, directory, err);
}

static bool is_witness(struct storage_name name)
{
    if (name.folder == NULL || name.name == NULL || strchr(name.name, '/') != NULL || name.name[0] == '.') return false;
    return strcmp(name.folder, BLOCKS) == 0 || strcmp(name.folder, MANIFESTS) == 0;
}

static enum status open_storage(struct node_task *task)
{
    struct served *r = task->served;
    struct backup_options *options = &task->run.options;
    struct s3_account *account = &options->place.account;
    enum status st = take_place(r, &options->place, &task->check);
    if (st != ST_OK) return st;
    options->worker = r->service->worker;
    options->fibers = r->service->fibers;
    account->region = protocol_take_text(&r->in);
    account->key = protocol_take_text(&r->in);
    account->secret = protocol_take_text(&r->in);
    account->session_token = protocol_take_text(&r->in);
    task->witness.folder = protocol_take_text(&r->in);
    task->witness.name = protocol_take_text(&r->in);
    struct bytes key = reader_lp(&r->in);
    if (backup_key_get(key, &task->key)) options->key = &task->key;
    if (r->in.failed || !is_witness(task->witness) || (key.n != 0 && options->key == NULL) ||
        (account->key != NULL && account->secret == NULL))
        return served_malformed(r);
    return open_allowed(r->service, (struct s3_client){.stop = task->host.stop}, options, task->check.directory,
                        r->err);
}

static enum status check_witness(struct node_task *task)
{
    struct storage *storage = task->run.options.storage;
    if (storage->ops->has(storage, task->witness)) return ST_OK;
    struct error why = {0};
    if (task->run.options.place.account.endpoint != NULL) { /* only a GET tells why */
        struct buf content = {0};
        enum status st = storage->ops->get(storage, task->witness, &content, &why);
        buf_deinit(&content);
        if (st == ST_OK) return ST_OK;
    }
    return error_set(task->served->err, ST_UNAVAILABLE, "the node does not see the client's files in %.200s%s%s",
                     task->run.options.place.location, why.status != ST_OK ? ": " : "", why.text);
}

/* The witness is looked for again at the end, because a directory can be unmounted meanwhile. */
static enum status execute(struct node_task *task)
{
    struct served *r = task->served;
    struct buf answer = {0};
    struct error err = {0};
    enum status st = task_execute(&task->run, served_rest(r), &answer, &err);
    if (st != ST_OK) st = error_set(r->err, st == ST_STALE ? ST_TOO_OLD : st, "%s", err.text);
    if ((st == ST_OK || st == ST_CORRUPT) && check_witness(task) != ST_OK) st = ST_UNAVAILABLE;
    buf_put_lp(r->out, buf_view(&task->host.notes));
    buf_put_bytes(r->out, buf_view(&answer));
    buf_deinit(&answer);
    return st;
}

static enum status with_storage(struct served *r, enum status (*work)(struct node_task *task))
{
    struct node_task task = {r, {serve_here, {should_stop, &task}}};
    if (r->service->tasks == TASKS_MAX)
        return error_set(r->err, ST_OVERLOADED, "the node runs as many tasks of backups as it may");
    task.run = (struct backup_run){
        {.loop = data_loop(data_of(r->session)), .patience_ns = PATIENCE_NS, .limits = BACKUP_LIMITS},
        .host = &task.host};
    task.began_ns = run_now_ns(&task.run);
    r->service->tasks++;
    enum status st = open_storage(&task);
    if (st == ST_OK) st = check_witness(&task);
    if (st == ST_OK && work != NULL) st = work(&task);
    if (task.run.options.storage != NULL) task.run.options.storage->ops->close(task.run.options.storage);
    r->service->tasks--;
    buf_deinit(&task.host.notes);
    buf_deinit(&task.run.listed_blocks);
    return st;
}

enum status serve_reaches(struct served *r) { return with_storage(r, NULL); }

/* A node that was restarted without the place leaves the task to another. */
enum status serve_task(struct served *r)
{
    enum status st = with_storage(r, execute);
    return st == ST_DENIED && r->out->n == 0 ? ST_UNAVAILABLE : st;
}

enum status serve_locate(struct served *r)
{
    uint32_t table = (uint32_t)reader_varint(&r->in);
    struct point at = point_get(&r->in);
    if (!reader_done(&r->in)) return served_malformed(r);
    const struct gate_partition *partition = gate_table(r->gate, table) != NULL ? gate_partition_of(r->gate, table, &at)
                                                                                : NULL;
    const struct catalog *catalog = gate_catalog(r->gate);
    for (size_t i = 0; partition != NULL && i < catalog->node_count; i++)
        if (catalog->nodes[i].id == partition->leader_node) buf_put_bytes(r->out, bytes_str(catalog->nodes[i].address));
    return ST_OK;
}
