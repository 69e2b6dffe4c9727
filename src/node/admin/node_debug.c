/* node_debug.c - GET /api/debug: what `cairn debug bundle` needs and no other page has. It holds no users' values.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/release.h"
#include "env/crash.h"
#include "env/real.h"
#include "env/recent_events.h"
#include "node/admin/node_pages.h"

/* json_put_bytes would repeat the whole text in hexadecimal for one torn character. */
static void put_ascii(struct json *j, const char *key, struct buf *text)
{
    for (size_t i = 0; i < text->n; i++)
        if (text->p[i] >= 0x80) text->p[i] = '?';
    json_put_bytes(j, key, buf_view(text));
    buf_clear(text);
}

void debug_get(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct buf body = {0}, text = {0};
    struct json j = {&body, false};
    struct crash_report crash = crash_last_report();
    json_begin_object(&j, NULL);
    json_put_text(&j, "version", CAIRN_VERSION);
    json_put_text(&j, "build", crash_build_id());
    json_put_u64(&j, "cores", env_real_limits().cores);
    json_put_u64(&j, "machine_memory_bytes", env_real_limits().memory_bytes);
    recent_events_copy(&text);
    put_ascii(&j, "events", &text);
    buf_put_bytes(&text, crash.text);
    if (crash.restarted_ms != 0) put_ascii(&j, "crash", &text);
    json_end_object(&j);
    buf_put_u8(&body, '\n');
    http_answer(x, 200, JSON_TYPE, buf_view(&body));
    buf_deinit(&body);
    buf_deinit(&text);
}
