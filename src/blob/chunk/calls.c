/* calls.c - asks a node to put, read, check or drop fragments, and answers such requests.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   MESH_FRAGMENT        0   8    id of the call
 *                        8   1    enum fragment_call_op; a put within a node may add PUT_CACHED
 *     put                9   28   fragment id (8), blob id (16), index of the chunk (4); then the data
 *     read               9   16   fragment id (8), offset (4), size (4)
 *     probe, drop        9   8n   fragment ids
 *
 *   MESH_FRAGMENT_REPLY  0   8    id of the call
 *                        8   1    index into `reply_statuses`
 *                        9   …    the data, or the error's text */
#include "blob/chunk/calls.h"

#include <inttypes.h>

#include "base/large.h"
#include "base/mem.h"
#include "base/mem_reuse.h"
#include "blob/chunk/fragment_store.h"
#include "blob/service_internal.h"

#define LOOK_NS         (100 * NS_PER_MS)  /* between looks at whether a called node is still reachable */
#define ROOM_NS         (2 * NS_PER_MS)    /* between looks at a full queue */
#define RESEND_NS       NS_PER_S           /* doubles with each attempt */
#define QUEUE_BYTES_MAX ((size_t)8 << 20)  /* of a lane's queue, so that a node that does not drain costs little */
#define PUT_BYTES_MAX   ((size_t)48 << 20) /* received and not yet synced */

enum { HEAD_BYTES = 9, SMALL_BYTES = 4096, PUT_CACHED = 0x80 };

static const enum status reply_statuses[] = {ST_OK, ST_IO, ST_NOT_FOUND, ST_CORRUPT, ST_DISK_FULL, ST_OVERLOADED};

/* Small messages go past the data that waits. */
static enum mesh_lane lane_for(size_t bytes) { return bytes <= SMALL_BYTES ? MESH_URGENT : MESH_FILES; }

static bool send_if_room(struct blob_service *s, uint64_t node, uint16_t endpoint, enum mesh_kind kind,
                         struct bytes head, struct bytes body, struct buf *whole)
{
    enum mesh_lane lane = lane_for(body.n);
    return mesh_queued(s->options.mesh, node, lane) < QUEUE_BYTES_MAX &&
           mesh_send_taking(s->options.mesh, node, endpoint, lane, kind, head, body, whole) == ST_OK;
}

/* ---- calling ---- */

static void finish(struct fragment_call *call, enum status st, struct bytes text)
{
    map_remove(&call->service->calls, call->id);
    call->state = CALL_FINISHED;
    call->status = st;
    if (st == ST_OK) return;
    buf_put_bytes(&call->reply, text);
    buf_put_u8(&call->reply, 0);
}

static void put_here(const struct fragment_call *call);

static bool send_call(const struct fragment_call *call)
{
    struct blob_service *s = call->service;
    struct bytes head = bytes_of(call->head, call->head_bytes), body = call->body;
    if (call->memory == NULL) return send_if_room(s, call->node, MESH_NODE, MESH_FRAGMENT, head, body, NULL);
    if (call->node == service_self(s) && s->options.shard == 0 && s->put_bytes < PUT_BYTES_MAX) {
        put_here(call);
        return true;
    }
    if (mesh_queued(s->options.mesh, call->node, lane_for(body.n)) >= QUEUE_BYTES_MAX) return false;
    struct shared_buf *memory = shared_buf_keep(call->memory, &body);
    return mesh_send_ref(s->options.mesh, call->node, MESH_NODE, lane_for(body.n), MESH_FRAGMENT, head, body,
                         shared_buf_unref, memory) == ST_OK;
}

/* Sends the call or gives it up, if that is due. Returns when to look again. */
static uint64_t drive(struct fragment_call *call)
{
    struct blob_service *s = call->service;
    uint64_t now_ns = service_now_ns(s);
    if (s->stopping) {
        finish(call, ST_STOPPED, BYTES_LIT("this node is stopping"));
    } else if (!service_reaches(s, call->node)) {
        finish(call, ST_UNAVAILABLE, BYTES_LIT("it can't be reached"));
    } else if (now_ns >= call->deadline_ns) {
        service_note_timeout(s, call->node);
        finish(call, ST_UNAVAILABLE, BYTES_LIT("it did not answer in time"));
    } else if (now_ns >= call->send_ns) {
        if (!send_call(call)) return ROOM_NS;
        call->send_ns = now_ns + call->resend_after_ns;
        call->resend_after_ns *= 2;
    }
    return call->state == CALL_WAITING ? MIN(call->send_ns - now_ns, LOOK_NS) : 0;
}

/* The caller has put the arguments behind the head's first HEAD_BYTES. */
static void start(struct blob_service *s, struct fragment_call *call, uint64_t node, uint8_t op, size_t argument_bytes,
                  struct bytes body)
{
    ASSERT(call->state == CALL_IDLE && node != 0);
    if (s->last_call == 0) s->last_call = env_random_u64(s->env); /* replies to an earlier process match nothing */
    call->state = CALL_WAITING;
    call->service = s;
    call->fiber = fiber_current();
    call->node = node;
    call->id = ++s->last_call;
    call->resend_after_ns = RESEND_NS;
    call->deadline_ns = service_now_ns(s) + CALL_TIMEOUT_NS;
    put_u64(call->head, call->id);
    call->head[8] = op;
    call->head_bytes = HEAD_BYTES + argument_bytes;
    call->body = body;
    map_set(&s->calls, call->id, call);
    drive(call);
}

void fragment_call_put(struct blob_service *s, struct fragment_call *call, struct holder holder, struct chunk_id chunk,
                       struct bytes data, bool cached)
{
    ASSERT(!cached || holder.node == service_self(s));
    mem_reuse_request();
    put_u64(call->head + HEAD_BYTES, holder.fragment);
    memcpy(call->head + HEAD_BYTES + 8, chunk.blob.bytes, sizeof chunk.blob.bytes);
    put_u32(call->head + HEAD_BYTES + 24, chunk.index);
    start(s, call, holder.node, cached ? CALL_PUT | PUT_CACHED : CALL_PUT, 28, data);
}

void fragment_call_read(struct blob_service *s, struct fragment_call *call, struct holder holder, uint32_t offset,
                        uint32_t size)
{
    put_u64(call->head + HEAD_BYTES, holder.fragment);
    put_u32(call->head + HEAD_BYTES + 8, offset);
    put_u32(call->head + HEAD_BYTES + 12, size);
    start(s, call, holder.node, CALL_READ, 16, (struct bytes){0});
}

void fragment_call_probe(struct blob_service *s, struct fragment_call *call, uint64_t node, struct bytes ids)
{
    ASSERT(ids.n <= 8 * CALL_IDS_MAX);
    start(s, call, node, CALL_PROBE, 0, ids);
}

void fragment_calls_drop(struct blob_service *s, uint64_t node, struct bytes ids)
{
    const uint8_t head[HEAD_BYTES] = {[8] = CALL_DROP};
    ASSERT(ids.n <= 8 * CALL_IDS_MAX);
    send_if_room(s, node, MESH_NODE, MESH_FRAGMENT, bytes_of(head, sizeof head), ids, NULL);
}

struct fragment_call *fragment_calls_wait(struct fragment_call *calls, size_t count)
{
    for (;;) {
        uint64_t wait_ns = UINT64_MAX;
        for (struct fragment_call *call = calls; call < calls + count; call++) {
            uint64_t look_ns = call->state == CALL_WAITING ? drive(call) : UINT64_MAX;
            wait_ns = MIN(wait_ns, look_ns);
            if (call->state != CALL_FINISHED) continue;
            call->state = CALL_REPORTED;
            return call;
        }
        if (wait_ns == UINT64_MAX) return NULL;
        fiber_suspend_for(wait_ns);
    }
}

enum status fragment_call_error(const struct fragment_call *call, struct error *err)
{
    ASSERT(call->status != ST_OK);
    return error_set(err, call->status, "node %" PRIu64 ": %s", call->node, (const char *)call->reply.p);
}

void fragment_call_end(struct fragment_call *call)
{
    if (call->state == CALL_WAITING) map_remove(&call->service->calls, call->id);
    buf_deinit(&call->reply);
    *call = (struct fragment_call){0};
}

void fragment_calls_on_reply(struct blob_service *s, const struct mesh_frame *f)
{
    struct reader r = reader_of(f->body);
    struct fragment_call *call = map_get(&s->calls, reader_u64(&r));
    uint8_t code = reader_u8(&r);
    if (r.failed || call == NULL || call->node != f->from_node) return;
    enum status st = code < ARRAY_COUNT(reply_statuses) ? reply_statuses[code] : ST_IO;
    struct bytes rest = reader_bytes(&r, reader_left(&r));
    if (st == ST_OVERLOADED) {
        call->send_ns = service_now_ns(s) + 10 * ROOM_NS;
        call->resend_after_ns = RESEND_NS;
    } else {
        if ((call->head[8] & ~PUT_CACHED) == CALL_PUT) service_note_full(s, call->node, st == ST_DISK_FULL);
        if (st == ST_OK) large_put(&call->reply, rest, f->whole);
        finish(call, st, rest);
    }
    fiber_wake(call->fiber);
}

/* ---- answering ---- */

bool fragment_call_request_decode(struct bytes frame, struct fragment_call_request *out)
{
    struct reader r = reader_of(frame);
    struct fragment_call_request q = {0};
    q.id = reader_u64(&r);
    uint8_t op = reader_u8(&r);
    q.cached = op == (CALL_PUT | PUT_CACHED);
    q.op = q.cached ? CALL_PUT : op;
    if (q.op == CALL_PUT || q.op == CALL_READ) q.fragment = reader_u64(&r);
    if (q.op == CALL_PUT) {
        reader_take(&r, q.chunk.blob.bytes, sizeof q.chunk.blob.bytes);
        q.chunk.index = reader_u32(&r);
    } else if (q.op == CALL_READ) {
        q.offset = reader_u32(&r);
        q.size = reader_u32(&r);
    }
    q.body = reader_bytes(&r, reader_left(&r));
    *out = q;
    if (r.failed) return false;
    if (q.op == CALL_PUT) return q.body.n > 0 && q.body.n <= CHUNK_BYTES_MAX;
    if (q.op == CALL_READ) return q.body.n == 0;
    return (q.op == CALL_PROBE || q.op == CALL_DROP) && q.body.n % 8 == 0 && q.body.n <= 8 * CALL_IDS_MAX;
}

struct served {
    struct blob_service *service;
    uint64_t node, deadline_ns;
    uint16_t endpoint;
    struct fragment_call_request request;
    struct shared_buf *memory; /* in which the request's body lies */
};

static void reply_head(uint64_t id, enum status st, uint8_t out[HEAD_BYTES])
{
    put_u64(out, id);
    out[8] = 1;
    for (size_t code = 0; code < ARRAY_COUNT(reply_statuses); code++)
        if (reply_statuses[code] == st) out[8] = (uint8_t)code;
}

static enum status execute(struct fragment_store *store, const struct fragment_call_request *q, struct buf *out,
                           struct error *err)
{
    if (q->op == CALL_PUT) return fragment_store_put(store, q->fragment, q->chunk, q->body, q->cached, err);
    if (q->op == CALL_READ) return fragment_store_read(store, q->fragment, q->offset, q->size, out, err);
    enum status st = fragment_store_load(store, err);
    for (size_t at = 0; st == ST_OK && at < q->body.n; at += 8) {
        if (q->op == CALL_DROP) fragment_store_drop(store, get_u64(q->body.p + at));
        else buf_put_u8(out, fragment_store_is_good(store, get_u64(q->body.p + at)));
    }
    return st;
}

static bool still_wanted(const struct served *job)
{
    struct blob_service *s = job->service;
    return !s->stopping && service_now_ns(s) < job->deadline_ns && service_reaches(s, job->node);
}

static void serve(void *ctx)
{
    struct served *job = ctx;
    struct blob_service *s = job->service;
    struct buf data = {0};
    struct error err = {0};
    uint8_t head[HEAD_BYTES];
    bool reads = job->request.op == CALL_READ;
    if (reads) turns_take(&s->serving);
    enum status st = s->stopping ? error_set(&err, ST_STOPPED, "it is stopping")
                                 : execute(service_store(s), &job->request, &data, &err);
    if (job->request.op == CALL_PUT) s->put_bytes -= job->request.body.n;
    shared_buf_unref(job->memory);
    reply_head(job->request.id, st, head);
    while (job->request.op != CALL_DROP &&
           !send_if_room(s, job->node, job->endpoint, MESH_FRAGMENT_REPLY, bytes_of(head, sizeof head),
                         st == ST_OK ? buf_view(&data) : bytes_str(err.text), st == ST_OK ? &data : NULL) &&
           still_wanted(job))
        fiber_sleep(ROOM_NS);
    if (reads) turns_give(&s->serving);
    buf_deinit(&data);
    mem_free(job);
}

static void put_here(const struct fragment_call *call)
{
    struct blob_service *s = call->service;
    struct served job = {.service = s, .node = call->node, .endpoint = MESH_SHARD, .deadline_ns = call->deadline_ns};
    (void)fragment_call_request_decode(bytes_of(call->head, call->head_bytes), &job.request); /* it lacks the body */
    ASSERT(job.request.op == CALL_PUT);
    job.request.body = call->body;
    job.memory = shared_buf_keep(call->memory, &job.request.body);
    s->put_bytes += call->body.n;
    data_spawn(s->options.data, serve, mem_copy(&job, sizeof job));
}

/* A body that makes up much of the frame's buffer stays where it is. */
static void keep_body(struct served *job, struct buf *whole)
{
    if (whole != NULL && job->request.body.n > MAX(LARGE_MIN, whole->cap / 4)) {
        job->memory = shared_buf_new(*whole);
        *whole = (struct buf){0};
    } else {
        job->memory = shared_buf_keep(NULL, &job->request.body);
    }
}

void fragment_calls_on_request(struct blob_service *s, const struct mesh_frame *f)
{
    struct served job = {.service = s,
                         .node = f->from_node,
                         .endpoint = (uint16_t)(MESH_SHARD + f->from_shard),
                         .deadline_ns = service_now_ns(s) + CALL_TIMEOUT_NS};
    if (!fragment_call_request_decode(f->body, &job.request)) return;
    if (job.request.op == CALL_PUT && s->put_bytes >= PUT_BYTES_MAX) {
        uint8_t head[HEAD_BYTES];
        reply_head(job.request.id, ST_OVERLOADED, head);
        send_if_room(s, job.node, job.endpoint, MESH_FRAGMENT_REPLY, bytes_of(head, sizeof head), (struct bytes){0},
                     NULL);
        return;
    }
    keep_body(&job, f->whole);
    if (job.request.op == CALL_PUT) {
        s->put_bytes += job.request.body.n;
        mem_reuse_request();
    }
    data_spawn(s->options.data, serve, mem_copy(&job, sizeof job));
}
