/* cmd_range.c - RANGE: the keys of an ordered table in their order, from partition to partition.
 * SPDX-License-Identifier: Apache-2.0
 *
 * RANGE from to [LIMIT n] [REV] [KEYS | VALUES | ENTRIES]
 * Keys from `from` on and below `to`; an empty `to` is the table's end. The reply is where to go on (nil: that was all) and a list.
 * It ends after n keys, or with the partition that brings it to ENOUGH_BYTES; none gives more than PART_BYTES: so much of it is in memory,
 * whatever the range holds. Each partition answers for one moment of its own.
 *
 * Without a LIMIT all parts of a range are asked for in the same words but for where they begin, so that replicas see the next one
 * coming (kv_range_next). */
#include "base/mem.h"
#include "base/mutation.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/resp_job.h"

#define PART_BYTES   (1u << 20)
#define ENOUGH_BYTES (PART_BYTES / 2)

struct ranging {
    struct resp_job job;
    struct partitioner by;
    uint8_t flags;
    uint64_t limit;
    struct buf from, to; /* what is still to be answered */
    struct buf found;    /* as the reply has it */
    uint64_t count;      /* of elements in it */
    struct point
        above; /* REV: the partition asked last ended there, below `to`: what is above comes first. In slot 0: none */
    bool done;
};

/* Are there keys in the range at the border, or right behind it? */
static bool is_below(const struct point *border, const struct ranging *g)
{
    return g->to.n == 0 || bytes_compare(point_unit(border), buf_view(&g->to)) < 0;
}

/* REV begins in the partition that has the keys right below `to`. */
static bool last_part(struct ranging *g, struct point *out)
{
    struct gate_map map;
    gate_map(g->job.door->gate, g->job.table, &map);
    size_t i = map.partition_count;
    while (i > 1 && !is_below(&map.partitions[i - 1].lo, g)) i--;
    if (i != 0) *out = map.partitions[i - 1].lo;
    return i != 0;
}

static bool range_part(struct resp_job *j, struct request *r)
{
    struct ranging *g = (struct ranging *)j;
    uint8_t parts = g->flags & (KV_RANGE_KEYS | KV_RANGE_VALUES);
    uint64_t have = parts == (KV_RANGE_KEYS | KV_RANGE_VALUES) ? g->count / 2 : g->count;
    if (g->done || j->running != 0) return false;
    if (!(g->flags & KV_RANGE_REVERSE)) {
        place_of(g->by, buf_view(&g->from), &r->at);
    } else if (g->above.slot != 0) {
        r->at = g->above;
    } else if (!last_part(g, &r->at)) {
        buf_printf(&j->error, "UNAVAILABLE not executed: the partition map is not here yet");
        j->stop = true;
        return false;
    }
    r->kind = REQUEST_READ;
    r->opcode = KV_RANGE;
    r->op_flags = OP_READ;
    struct kv_range is = {.flags = g->flags,
                          .limit = g->limit == UINT64_MAX ? UINT64_MAX : g->limit - have,
                          .bytes_max = PART_BYTES,
                          .from = buf_view(&g->from),
                          .to = buf_view(&g->to)};
    kv_build_range_op(&r->body, &is);
    return true;
}

/* REV: by an old map the partition was thought to reach up to `to`. */
static bool ended_early(struct ranging *g)
{
    const struct point *seen = &g->job.seen_hi;
    bool early = g->flags & KV_RANGE_REVERSE && seen->slot == SLOT_ORDERED && is_below(seen, g);
    g->above = early ? g->job.seen_hi : (struct point){0};
    return early;
}

static void range_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct ranging *g = (struct ranging *)j;
    struct reader r = reader_of(encoded);
    struct result pair, next, list;
    if (!result_next(&r, &pair) || pair.tag != 'a' || !result_next(&r, &next) || !result_next(&r, &list) ||
        list.tag != 'a') {
        buf_printf(&j->error, "ERR internal error: unexpected result");
        j->stop = true;
        return;
    }
    if (ended_early(g) && !MUTATION("range_by_old_map")) return;
    bool both = (g->flags & KV_RANGE_KEYS) && (g->flags & KV_RANGE_VALUES);
    g->count += list.count;
    buf_reserve(&g->found, reader_left(&r) + 8 * list.count); /* a bulk's length takes some more there */
    if (!resp_put_results_from(&g->found, j->cmd->proto, &r, list.count)) {
        buf_printf(&j->error, "ERR internal error: malformed result");
        j->stop = true;
        return;
    }
    struct buf *edge = g->flags & KV_RANGE_REVERSE ? &g->to : &g->from;
    buf_clear(edge);
    if (next.tag == 'b') buf_put_bytes(edge, next.bytes);
    else g->limit = 0; /* that was all */
    g->done = g->limit <= (both ? g->count / 2 : g->count) || g->found.n >= ENOUGH_BYTES;
}

static void range_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct ranging *g = (struct ranging *)j;
    resp_put_array(out, 2);
    if (g->limit == 0) resp_put_nil(out, proto);
    else resp_put_bulk(out, buf_view(g->flags & KV_RANGE_REVERSE ? &g->to : &g->from));
    resp_put_array(out, g->count);
    buf_put_bytes(out, buf_view(&g->found));
}

static void range_free(struct resp_job *j)
{
    struct ranging *g = (struct ranging *)j;
    buf_deinit(&g->from);
    buf_deinit(&g->to);
    buf_deinit(&g->found);
    mem_free(g);
}

/* NULL, or what is wrong. */
static const char *take_options(struct ranging *g, const struct bytes *argv, size_t argc)
{
    static const struct {
        const char *word;
        uint8_t flags;
    } parts[] = {{"keys", KV_RANGE_KEYS}, {"values", KV_RANGE_VALUES}, {"entries", KV_RANGE_KEYS | KV_RANGE_VALUES}};
    bool limited = false;
    for (size_t i = 3; i < argc; i++) {
        uint8_t before = g->flags;
        for (size_t k = 0; k < ARRAY_COUNT(parts); k++)
            if (bytes_equal_nocase(argv[i], parts[k].word) && (before & parts[2].flags) == 0)
                g->flags |= parts[k].flags;
        if (bytes_equal_nocase(argv[i], "rev")) g->flags |= KV_RANGE_REVERSE;
        if (g->flags != before) continue;
        if (limited || !bytes_equal_nocase(argv[i], "limit") || ++i == argc) return "ERR syntax error";
        if (!bytes_to_u64(argv[i], &g->limit) || g->limit == 0) return "ERR value is not an integer or out of range";
        limited = true;
    }
    if ((g->flags & parts[2].flags) == 0) g->flags |= KV_RANGE_KEYS;
    return NULL;
}

void cmd_range(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct ranging *g = mem_zalloc(sizeof *g);
    g->by = c->by;
    g->limit = UINT64_MAX;
    buf_put_bytes(&g->from, argv[1]);
    buf_put_bytes(&g->to, argv[2]);
    const char *wrong = take_options(g, argv, argc);
    if (wrong != NULL) resp_put_errorf(resp_conn_out(c), "%s", wrong);
    struct resp_cmd *cmd = wrong == NULL ? resp_conn_barrier(c, c->last_command, false) : NULL;
    if (cmd == NULL) {
        range_free(&g->job);
        return;
    }
    g->job.part = range_part;
    g->job.result = range_result;
    g->job.reply = range_reply;
    g->job.free = range_free;
    resp_job_start(&g->job, cmd, 1);
}
