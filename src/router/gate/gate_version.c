/* gate_version.c - keeps an op on this node until the cluster has reached the version that it needs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * This node's catalog may lag, so a version in it that is too low proves nothing. Another node may have seen the version rise, and
 * have left work to this one: a task of a query, the recovery of a transaction, a job. Refusing that would fail work that was
 * rightly begun. So such a request waits among the early ones, while the router asks the metadata leader for the version.
 *
 * - The version never falls. So a request goes on as soon as any catalog or any answer shows a version that is high enough, and
 *   is never judged again.
 * - The read is linearizable. So a request is refused only by the answer to a read that was sent after the request came: the
 *   cluster was then below that version while the request was under way. One read at a time serves all requests. */
#include "base/mutation.h"
#include "model/result.h"
#include "router/gate/flight_internal.h"

uint32_t gate_known_version(const struct gate *g) { return MAX(gate_cluster_version(g), g->version.answered); }

struct op_need gate_unmet_need(const struct gate *g, const struct request *r)
{
    const struct op_need none = {0, ""};
    uint32_t known = gate_known_version(g);
    if (known >= CLUSTER_VERSION_NEWEST || r->kind == REQUEST_WAIT || MUTATION("op_version_ignored")) return none;
    struct op_need need = op_need_of(r->opcode, buf_view(&r->body));
    return need.version > known ? need : none;
}

/* 0 if the answer is malformed. */
static uint32_t version_in(struct bytes answer)
{
    struct reader in = reader_of(answer);
    struct result array, version;
    bool has_version = result_next(&in, &array) && array.tag == 'a' && result_next(&in, &version) &&
                       version.number > 0 && version.number <= CLUSTER_VERSION_NEWEST;
    return has_version ? (uint32_t)version.number : 0;
}

/* A client's callback may cancel or submit other requests, so those to end are first taken out of the list. */
static void end_judged_flights(struct gate *g, const struct request *read)
{
    struct list judged;
    struct link *next;
    list_init(&judged);
    for (struct link *k = list_first(&g->early); k != NULL; k = next) {
        const struct flight *f = CONTAINER_OF(k, struct flight, queue);
        next = list_next(&g->early, k);
        if (!flight_is_too_new(f) || f->version_read > g->version.reads) continue;
        link_remove(k);
        list_push_back(&judged, k);
    }
    for (struct link *k; (k = list_pop_front(&judged)) != NULL;) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        struct error err;
        ASSERT(f->sends == 0 && !f->unknown);
        enum status st = read->status == ST_OK
                             ? op_need_require(f->need, gate_known_version(g), &err)
                             : error_set(&err, ST_UNAVAILABLE, GATE_VERSION_UNKNOWN ": %s", read->err.text);
        ASSERT(st != ST_OK);
        flight_finish(f, st, (struct bytes){0}, err.text);
    }
}

static void on_version_read(struct request *read)
{
    struct gate *g = CONTAINER_OF(read, struct gate, version.read);
    ASSERT(g->version.is_reading);
    buf_deinit(&read->body);
    if (read->status == ST_OK) g->version.answered = MAX(g->version.answered, version_in(read->result));
    if (g->refusal == NULL) end_judged_flights(g, read);
    g->version.is_reading = false;
    if (g->refusal == NULL) gate_retry_early(g); /* those that came too late for this read send the next */
}

void gate_read_version(struct gate *g)
{
    if (g->version.is_reading) return;
    g->version.is_reading = true;
    g->version.reads++;
    g->version.read = (struct request){.kind = REQUEST_READ,
                                       .table = TABLE_CATALOG,
                                       .opcode = CATALOG_READ,
                                       .op_flags = OP_READ,
                                       .done = on_version_read};
    buf_put_bytes(&g->version.read.body, CATALOG_READ_VERSION_BODY);
    gate_submit(g, &g->version.read);
}
