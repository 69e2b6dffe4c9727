/* resp_dealt_trim.c - MAXLEN on round-robin tables: an entry is deleted only when that many newer ones have been counted.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   COUNT   each place says how long its part is, and lists its oldest ids
 *   CUT     of all these the oldest go, as many as are too many: each place is told below which id. If the lists were too short to
 *           tell, it counts again
 *
 * Nothing is assumed of how entries are spread, so splits, merges and other doors don't matter. A place that does not answer counts as
 * empty, which keeps more. Trims that overlap each delete only what has enough newer entries, so the newest outlast them all. */
#include "base/mem.h"
#include "base/mutation.h"
#include "model/result.h"
#include "wire/resp/spread/resp_dealt.h"

#define LISTED_FIRST (4 * DEALT_TRIM_ADDS) /* ids that a place is asked for at first: mostly enough */
#define LISTED_MAX   (64u << 10)           /* … and all places together */

static void begin_count(struct dealt_trim *t, uint64_t listed)
{
    t->phase = TRIM_COUNT;
    t->next = 0;
    t->listed = MIN(listed, MIN(LISTED_MAX / t->by.argument, KV_STREAM_ROWS_MAX));
    t->length = 0;
    t->complete = KV_ID_MAX;
    dealt_list_deinit(&t->oldest);
}

void dealt_trim_init(struct dealt_trim *t, struct partitioner by, struct bytes key, uint64_t keep, uint64_t most)
{
    *t = (struct dealt_trim){.by = by, .key = key, .keep = keep, .most = most};
    t->cuts = mem_zalloc(by.argument * sizeof *t->cuts);
    begin_count(t, LISTED_FIRST);
}

void dealt_trim_deinit(struct dealt_trim *t)
{
    dealt_list_deinit(&t->oldest);
    mem_free(t->cuts);
}

/* What is added from now on is not this trim's business: so it comes to an end. */
static void begin_cut(struct dealt_trim *t)
{
    t->phase = TRIM_CUT;
    t->next = 0;
    t->most = MIN(t->most, t->length - MIN(t->keep, t->length));
    memset(t->cuts, 0, t->by.argument * sizeof *t->cuts);
    dealt_sort(&t->oldest);
    size_t n = 0;
    for (; n < MIN(t->oldest.count, t->most); n++) {
        struct kv_id id = t->oldest.items[n].id;
        if (kv_id_compare(id, t->complete) > 0 && !MUTATION("dealt_trim_beyond_lists")) break;
        t->cuts[kv_id_place(t->by, id)] = (struct kv_id){id.ms, id.seq + 1};
    }
    t->most = n != 0 ? t->most - n : 0;
}

static bool ask_next(struct dealt_trim *t, const struct resp_conn *c, struct request *r)
{
    for (; t->next < t->by.argument; t->next++) {
        bool uncut = kv_id_compare(t->cuts[t->next], (struct kv_id){0}) == 0;
        if (t->phase == TRIM_CUT ? uncut : t->lenient && !dealt_is_led(c, t->next)) continue;
        if (t->phase == TRIM_COUNT) {
            kv_build_xoldest(&r->body, t->key, t->listed);
            dealt_ask(r, t->by, t->next++, KV_XOLDEST, OP_READ);
        } else {
            struct kv_trim below = {KV_TRIM_MINID | KV_TRIM_ABOUT, t->cuts[t->next], KV_STREAM_ROWS_MAX};
            kv_build_xtrim(&r->body, t->key, &below);
            dealt_ask(r, t->by, t->next++, KV_XTRIM, 0);
        }
        return true;
    }
    return false;
}

bool dealt_trim_part(struct dealt_trim *t, struct resp_job *j, struct request *r)
{
    while (!ask_next(t, j->cmd->conn, r)) {
        if (j->running != 0 || t->most == 0) return false;
        resp_job_keeps(j, 0);
        if (t->phase == TRIM_COUNT) begin_cut(t);
        else begin_count(t, 4 * t->listed);
    }
    if (t->lenient) r->timeout_ns = DEALT_UNREACHED_NS;
    if (r->kind == REQUEST_WRITE) resp_conn_wrote(j->cmd->conn, &r->at);
    return true;
}

/* An answer that is not as it should be does not count: more is kept. */
void dealt_trim_result(struct dealt_trim *t, struct bytes encoded)
{
    struct reader r = reader_of(encoded);
    struct result head, length, ms, seq;
    struct kv_id id = {0};
    uint64_t listed = 0;
    if (!result_next(&r, &head)) return;
    if (t->phase == TRIM_CUT && head.tag == 'i') t->deleted += head.number;
    if (t->phase == TRIM_CUT || head.tag != 'a' || !result_next(&r, &length)) return;
    for (; result_next(&r, &ms) && result_next(&r, &seq); listed++) {
        id = (struct kv_id){(uint64_t)ms.number, (uint64_t)seq.number};
        dealt_add(&t->oldest, id, (struct bytes){0});
    }
    t->length += (uint64_t)length.number;
    if (listed < (uint64_t)length.number && kv_id_compare(id, t->complete) < 0) t->complete = id;
}

/* ---- XTRIM ---- */

struct xtrim {
    struct resp_job job;
    struct buf key;
    struct dealt_trim trim;
};

static bool xtrim_part(struct resp_job *j, struct request *r)
{
    return dealt_trim_part(&((struct xtrim *)j)->trim, j, r);
}

static void xtrim_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    dealt_trim_result(&((struct xtrim *)j)->trim, encoded);
}

static void xtrim_reply(struct resp_job *j, struct buf *out, int proto)
{
    resp_put_int(out, ((struct xtrim *)j)->trim.deleted);
}

static void xtrim_free(struct resp_job *j)
{
    struct xtrim *x = (struct xtrim *)j;
    dealt_trim_deinit(&x->trim);
    buf_deinit(&x->key);
    mem_free(x);
}

void resp_dealt_trim(struct resp_conn *c, const struct command *command, struct bytes key, const struct kv_trim *how)
{
    struct resp_cmd *cmd = resp_conn_barrier(c, command, true);
    if (cmd == NULL) return;
    struct xtrim *x = mem_zalloc(sizeof *x);
    buf_put_bytes(&x->key, key);
    dealt_trim_init(&x->trim, c->by, buf_view(&x->key), how->at.ms,
                    how->mode & KV_TRIM_ABOUT ? how->rows_max : UINT64_MAX);
    x->job.part = xtrim_part;
    x->job.result = xtrim_result;
    x->job.reply = xtrim_reply;
    x->job.free = xtrim_free;
    resp_job_start(&x->job, cmd, JOB_PARTS_UNDER_WAY);
}
