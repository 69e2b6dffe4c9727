/* events.c - see events.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/record/events.h"

#include <stdatomic.h>

#include "base/utf8.h"
#include "env/mutex.h"

enum { WAITING_BYTES_MAX = 2 << 20, TEXT_BYTES_MAX = 2048 };

/* The mutex is never freed, because a thread may be about to take it when the recorder ends. */
static struct {
    _Atomic bool is_on;
    struct mutex *mutex;
    struct env *env;
    struct buf of_partitions, others;
    uint64_t lost;
} waiting;

void record_turn_on(struct env *env)
{
    if (waiting.mutex == NULL) waiting.mutex = mutex_new();
    waiting.env = env;
    waiting.is_on = true;
}

void record_turn_off(void)
{
    if (!record_is_on()) return;
    mutex_lock(waiting.mutex);
    waiting.is_on = false;
    buf_deinit(&waiting.of_partitions);
    buf_deinit(&waiting.others);
    mutex_unlock(waiting.mutex);
}

bool record_is_on(void) { return waiting.is_on; }

static struct bytes clipped(struct bytes text)
{
    return text.n <= TEXT_BYTES_MAX ? text : bytes_of(text.p, utf8_valid_bytes(bytes_of(text.p, TEXT_BYTES_MAX)));
}

static void put_event(struct record_row row, uint64_t count, struct buf *out)
{
    uint8_t figures[1 + VARINT_MAX] = {FIGURE_COUNT};
    row.part = RECORD_EVENT;
    row.first_ms = row.last_ms = env_wall_ms(waiting.env);
    row.figures = bytes_of(figures, (size_t)(put_varint(figures + 1, count) - figures));
    row.object = clipped(row.object);
    row.text = clipped(row.text);
    record_row_put(&row, out);
}

void record_event(struct record_row row)
{
    if (!record_is_on()) return;
    mutex_lock(waiting.mutex);
    struct buf *rows = row.partition != 0 ? &waiting.of_partitions : &waiting.others;
    if (waiting.is_on && rows->n < WAITING_BYTES_MAX) put_event(row, 1, rows);
    else waiting.lost++;
    mutex_unlock(waiting.mutex);
}

static struct bytes text_or_none(const char *text) { return bytes_str(text != NULL ? text : ""); }

void record_failed_job(uint32_t project, const char *user, const char *database, const char *job, const char *code,
                       const char *reason)
{
    record_event((struct record_row){.project = project,
                                     .user = text_or_none(user),
                                     .database = text_or_none(database),
                                     .name = BYTES_LIT(RECORD_JOB_FAILED),
                                     .code = text_or_none(code),
                                     .object = bytes_str(job),
                                     .text = text_or_none(reason)});
}

void record_take_events(struct buf *out)
{
    if (!record_is_on()) return;
    mutex_lock(waiting.mutex);
    buf_put_bytes(out, buf_view(&waiting.others));
    buf_put_bytes(out, buf_view(&waiting.of_partitions));
    buf_deinit(&waiting.others);
    buf_deinit(&waiting.of_partitions);
    if (waiting.lost != 0)
        put_event((struct record_row){.project = RECORD_EVERY_PROJECT,
                                      .name = BYTES_LIT("lost"),
                                      .text = BYTES_LIT("events came faster than they could be recorded")},
                  waiting.lost, out);
    waiting.lost = 0;
    mutex_unlock(waiting.mutex);
}
