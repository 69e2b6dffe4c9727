/* resp_dealt_list.c - SCAN, KEYS and DBSIZE where keys have parts in many places: each key is listed once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every place has its keys in the order of hash48, so the cursor is a hash48. A page asks all places for keys from there on, and ends
 * at the lowest hash that some place has not reached. All parts of a key thus fall into one page, where they are made one. The cursor
 * names no partition: splits and merges don't affect it. KEYS and DBSIZE go through all pages. */
#include <stdlib.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "model/result.h"
#include "wire/resp/spread/resp_dealt.h"

#define HASH_END   (1ull << 48)
#define PAGE_PARTS 8192u /* asked for in one page, of all places together; but PAGE_LEAST of each */
#define PAGE_LEAST 32u

struct listing {
    struct resp_job job;
    struct partitioner by;
    uint16_t opcode;
    uint8_t type;
    struct buf pattern;
    uint64_t count;     /* asked of each place */
    uint64_t from, end; /* the page: hashes [from, end) */
    uint32_t next;      /* place */
    struct buf parts;   /* the keys that places have answered for this page, encoded */
    size_t part_count;
    struct buf keys; /* of the reply, encoded */
    uint64_t key_count;
    bool done;
};

static int compare_keys(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static void end_page(struct listing *l)
{
    struct reader r = reader_of(buf_view(&l->parts));
    struct bytes *keys = mem_alloc((l->part_count + 1) * sizeof *keys);
    struct result v;
    size_t n = 0;
    while (n < l->part_count && result_next(&r, &v))
        if (key_hash48(v.bytes) < l->end) keys[n++] = v.bytes;
    qsort(keys, n, sizeof *keys, compare_keys);
    for (size_t i = 0; i < n; i++) {
        if (i != 0 && bytes_equal(keys[i], keys[i - 1]) && !MUTATION("parts_listed_as_keys")) continue;
        if (l->opcode != KV_DBSIZE) result_bulk(&l->keys, keys[i]);
        l->key_count++;
    }
    mem_free(keys);
    buf_clear(&l->parts);
    resp_job_keeps(&l->job, l->keys.n);
    l->part_count = l->next = 0;
    l->from = l->end;
    l->end = HASH_END;
    l->done = l->opcode == KV_SCAN || l->from == HASH_END;
}

static bool list_part(struct resp_job *j, struct request *r)
{
    struct listing *l = (struct listing *)j;
    size_t reply_max = j->door->config.keys_reply_max;
    if (l->next == l->by.argument) {
        if (j->running != 0) return false;
        end_page(l);
    }
    if (l->opcode == KV_KEYS && l->keys.n > reply_max) {
        buf_printf(&j->error, "ERR the reply of KEYS would be larger than %zu bytes; use SCAN", reply_max);
        j->stop = true;
    }
    if (l->done || j->stop) return false;
    dealt_ask(r, l->by, l->next++, KV_SCAN, OP_READ);
    kv_build_scan(&r->body, (uint64_t)r->at.slot << 48 | l->from, l->count, l->type, buf_view(&l->pattern));
    return true;
}

/* [cursor, keys] */
static void list_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct listing *l = (struct listing *)j;
    struct reader r = reader_of(encoded);
    struct result head, text, v;
    uint64_t cursor;
    if (j->stop) return;
    if (!result_next(&r, &head) || !result_next(&r, &text) || !bytes_to_u64(text.bytes, &cursor) ||
        !result_next(&r, &v)) {
        buf_printf(&j->error, "ERR internal error: unexpected result");
        j->stop = true;
        return;
    }
    if (cursor != 0) l->end = MIN(l->end, cursor % HASH_END);
    l->part_count += v.count;
    buf_put(&l->parts, r.p, reader_left(&r));
    if (l->parts.n <= j->door->config.reply_max) return;
    buf_printf(&j->error, "ERR the reply would be larger than %zu bytes: ask for less", j->door->config.reply_max);
    j->stop = true;
}

static void list_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct listing *l = (struct listing *)j;
    struct buf result = {0};
    char text[24];
    if (l->opcode == KV_SCAN) {
        result_array(&result, 2);
        result_bulk(&result, bytes_of(text, u64_to_text(l->from < HASH_END ? l->from : 0, text)));
    }
    if (l->opcode == KV_DBSIZE) result_int(&result, (int64_t)l->key_count);
    else result_array(&result, l->key_count);
    buf_put_bytes(&result, buf_view(&l->keys));
    resp_put_result(out, proto, buf_view(&result));
    buf_deinit(&result);
}

static void list_free(struct resp_job *j)
{
    struct listing *l = (struct listing *)j;
    buf_deinit(&l->pattern);
    buf_deinit(&l->parts);
    buf_deinit(&l->keys);
    mem_free(l);
}

bool resp_dealt_list(struct resp_cmd *cmd, uint16_t opcode, struct bytes body)
{
    if (opcode != KV_SCAN && opcode != KV_KEYS && opcode != KV_DBSIZE) return false;
    struct listing *l = mem_zalloc(sizeof *l);
    struct reader r = reader_of(opcode == KV_DBSIZE ? BYTES_LIT("*") : body);
    l->by = cmd->conn->by;
    l->opcode = opcode;
    l->count = MAX(PAGE_PARTS / l->by.argument, PAGE_LEAST);
    l->end = HASH_END;
    if (opcode == KV_SCAN) {
        l->from = reader_u64(&r);
        uint64_t count = reader_u64(&r);
        l->count = MIN(l->count, count);
        l->type = reader_u8(&r);
        l->done = l->from >= HASH_END; /* such a cursor was never answered: there is nothing */
    }
    buf_put(&l->pattern, r.p, reader_left(&r));
    l->job.part = list_part;
    l->job.result = list_result;
    l->job.reply = list_reply;
    l->job.free = list_free;
    resp_job_start(&l->job, cmd, JOB_PARTS_UNDER_WAY);
    return true;
}
