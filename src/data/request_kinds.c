/* request_kinds.c - how often and how long each kind of request has run.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/request_kinds.h"

#include <stdio.h>

#include "base/mem.h"
#include "data/recent_runs.h"

void request_kinds_init(struct request_kinds *kinds)
{
    *kinds = (struct request_kinds){0};
    list_init(&kinds->by_use);
    list_init(&kinds->recent);
}

void counted_kind_hold(struct counted_kind **holder, struct counted_kind *kind)
{
    struct counted_kind *former = *holder;
    if (kind != NULL) kind->references++;
    *holder = kind;
    if (former != NULL && --former->references == 0) mem_free(former);
}

static void remove_oldest(struct request_kinds *kinds)
{
    struct counted_kind *kind = CONTAINER_OF(list_pop_front(&kinds->by_use), struct counted_kind, in_by_use);
    map_remove(&kinds->by_key, kind->key);
    kinds->evictions += kind->calls != 0;
    counted_kind_hold(&kind, NULL);
}

void request_kinds_deinit(struct request_kinds *kinds)
{
    recent_runs_drain(kinds, 0, 0, NULL);
    while (kinds->by_key.count != 0) remove_oldest(kinds);
    map_deinit(&kinds->by_key);
}

void request_kinds_reset(struct request_kinds *kinds, struct kind_filter filter)
{
    for (struct link *link = list_first(&kinds->by_use); link != NULL; link = list_next(&kinds->by_use, link)) {
        struct counted_kind *kind = CONTAINER_OF(link, struct counted_kind, in_by_use);
        if ((filter.user.n != 0 && !bytes_equal(filter.user, bytes_str(kind->user))) ||
            (filter.database != 0 && filter.database != kind->database) ||
            (filter.query_id != 0 && filter.query_id != kind->query_id))
            continue;
        kind->work = (struct request_work){};
        kind->calls = kind->rows = kind->total_ns = kind->min_ns = kind->max_ns = 0;
        kind->squares_ms = 0;
    }
}

struct counted_kind *request_kinds_use(struct request_kinds *kinds, uint64_t key)
{
    struct counted_kind *kind = map_get(&kinds->by_key, key);
    if (kind == NULL) return NULL;
    link_remove(&kind->in_by_use);
    list_push_back(&kinds->by_use, &kind->in_by_use);
    return kind;
}

struct counted_kind *request_kinds_add(struct request_kinds *kinds, uint64_t key, const char *user, struct bytes text)
{
    if (kinds->by_key.count == REQUEST_KINDS_MAX) remove_oldest(kinds);
    struct counted_kind *kind = mem_zalloc(sizeof *kind + text.n + 1);
    kind->references = 1;
    kind->key = key;
    if (user != NULL) snprintf(kind->user, sizeof kind->user, "%s", user);
    if (text.n != 0) memcpy(kind->text, text.p, text.n);
    map_set(&kinds->by_key, key, kind);
    list_push_back(&kinds->by_use, &kind->in_by_use);
    return kind;
}

void counted_kind_count(struct counted_kind *kind, bool is_call, uint64_t took_ns)
{
    double took_ms = (double)took_ns * 1e-6;
    kind->total_ns += took_ns;
    kind->max_ns = MAX(kind->max_ns, took_ns);
    kind->squares_ms += took_ms * took_ms;
    if (is_call) kind->min_ns = kind->calls++ == 0 ? took_ns : MIN(kind->min_ns, took_ns);
}

void request_log_field(struct buf *out, const char *name, const char *text, size_t bytes_max)
{
    buf_printf(out, " %s=\"", name);
    for (size_t end = out->n + bytes_max; *text != 0 && out->n < end; text++) {
        uint8_t c = (uint8_t)*text;
        if (c == '"' || c == '\\') buf_put_u8(out, '\\');
        if (c >= ' ' && c < 0x7f) buf_put_u8(out, c);
        else buf_printf(out, "\\x%02x", c);
    }
    buf_put_u8(out, '"');
}

void kind_text_begin(struct kind_text *text, const char *first)
{
    text->n = 0;
    kind_text_add(text, first);
}

void kind_text_put(struct kind_text *text, struct bytes more)
{
    size_t size = MIN(more.n, sizeof text->p - text->n);
    if (size != 0) memcpy(text->p + text->n, more.p, size);
    text->n += size;
}
