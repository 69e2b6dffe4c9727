/* calls.h - asks a node, this one included, to put, read, check or drop fragments.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    requests and replies on the mesh. Every request may be repeated, so a call is sent again until it is answered,
 *             its node becomes unreachable, or CALL_TIMEOUT_NS has passed. calls.c has the format.
 * Ownership:  a call is zero before its first use; fragment_call_end makes it so again. Data given to it is borrowed until then.
 * Threading:  the fiber that starts a call waits for it. */
#ifndef CAIRN_BLOB_CHUNK_CALLS_H
#define CAIRN_BLOB_CHUNK_CALLS_H

#include "base/shared_buf.h"
#include "blob/chunk/chunk_row.h"
#include "blob/service.h"

#define CALL_TIMEOUT_NS (30 * NS_PER_S)
#define CALL_IDS_MAX    8192u

enum fragment_call_state {
    CALL_IDLE,
    CALL_WAITING,
    CALL_FINISHED,
    CALL_REPORTED, /* fragment_calls_wait has returned it */
};

struct fragment_call {
    enum fragment_call_state state;
    enum status status; /* once it has finished */
    struct buf reply;   /* ST_OK: the data. Otherwise the error's text, with its zero */
    uint64_t node;
    struct shared_buf *memory; /* may be set before a put: its data lies there, and is then not copied */
    /* The rest is internal. */
    struct blob_service *service;
    struct fiber *fiber;
    uint64_t id, send_ns, resend_after_ns, deadline_ns;
    uint8_t head[48];
    size_t head_bytes;
    struct bytes body;
};

/* `cached`: as for fragment_store_put; only if the holder is this node. */
void fragment_call_put(struct blob_service *s, struct fragment_call *call, struct holder holder, struct chunk_id chunk,
                       struct bytes data, bool cached);
void fragment_call_read(struct blob_service *s, struct fragment_call *call, struct holder holder, uint32_t offset,
                        uint32_t size);
/* `ids` are fragment ids of 8 bytes each. The reply has a byte for each: 1 if the node holds it and knows of no damage. */
void fragment_call_probe(struct blob_service *s, struct fragment_call *call, uint64_t node, struct bytes ids);
/* Is sent once and not answered: the node's sweep finds what this misses. */
void fragment_calls_drop(struct blob_service *s, uint64_t node, struct bytes ids);

/* Waits until one more of the calls has finished, and returns it. NULL: none is under way. */
struct fragment_call *fragment_calls_wait(struct fragment_call *calls, size_t count);
enum status fragment_call_error(const struct fragment_call *call,
                                struct error *err); /* its status, and its text with the node's id */
void fragment_call_end(struct fragment_call *call);

void fragment_calls_on_request(struct blob_service *s, const struct mesh_frame *f);
void fragment_calls_on_reply(struct blob_service *s, const struct mesh_frame *f);

enum fragment_call_op { CALL_PUT = 1, CALL_READ, CALL_PROBE, CALL_DROP };

struct fragment_call_request {
    uint64_t id;
    enum fragment_call_op op;
    uint64_t fragment;
    struct chunk_id chunk;
    uint32_t offset, size;
    bool cached;
    struct bytes body;
};
bool fragment_call_request_decode(struct bytes frame, struct fragment_call_request *out);

#endif
