/* key_watch.c - see key_watch.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The place's mark proves a key once. From then on the file is compared with that key, which costs no request to the place. */
#include "backup/schedule/key_watch.h"

#include "backup/schedule/place.h"
#include "base/diag.h"
#include "base/mem.h"
#include "model/catalog/catalog.h"

#define READ_FILE_NS (2 * NS_PER_S)
#define READ_MARK_NS (10 * NS_PER_S)

static const struct catalog *catalog_of(const struct scheduled_place *place)
{
    return gate_catalog(data_gate(place->data));
}

static bool is_over(const void *ctx)
{
    const struct scheduled_place *place = ctx;
    return data_stopping(place->data) || catalog_backup_schedule_id(catalog_of(place)) != place->schedule.id;
}

static bool find_schedule_with_key(const struct catalog *catalog, struct backup_schedule *out)
{
    struct backup_record record;
    if (catalog_backup_schedule_id(catalog) == 0) return false;
    catalog_backup_record(catalog, &record);
    *out = record.schedule;
    return out->texts[SCHEDULE_KEY_FILE][0] != 0;
}

/* `err` is NULL if the file is right. */
static void report(const struct scheduled_place *place, const struct error *err)
{
    struct key_watch *watch = service_key_watch(place->service);
    char line[sizeof err->text];
    if (err != NULL && !watch->is_key_lost) {
        backup_copy_text(err->text, line, sizeof line);
        diag(DIAG_WARN, "backup.key_lost why=\"%s\"", line);
    }
    watch->is_key_lost = err != NULL;
}

/* Opens the place. If only the file can't be read, the place has a key of zeroes, and the mark tells whether this node needs one. */
static bool prove_key(struct scheduled_place *place)
{
    struct error of_file = {0}, of_mark = {0};
    bool is_open = scheduled_place_open(place, &of_file) == ST_OK, has_other_key;
    if (place->options.key == NULL) return false;
    enum status st = scheduled_place_read_mark(place, &has_other_key, &of_mark);
    if (has_other_key) report(place, is_open ? &of_mark : &of_file);
    return st == ST_OK;
}

/* Returns true if the key is being rotated, so that the mark must prove the file again. */
static bool compare_until_over(struct scheduled_place *place, struct data_session *session)
{
    struct error err;
    do {
        enum status st = scheduled_place_check_key_file(place, &err);
        if (st == ST_STALE) return true;
        report(place, st == ST_DENIED ? &err : NULL);
    } while (data_sleep(session, READ_FILE_NS, &err) == ST_OK && !is_over(place));
    return false;
}

static void watch_key(void *ctx)
{
    struct scheduled_place *place = ctx;
    struct data_session *session = data_session_open(place->data, PRINCIPAL_NODE);
    struct error ignored;
    uint64_t pause_ns = NS_PER_MS, schedule_id = 0;
    while (data_sleep(session, pause_ns, &ignored) == ST_OK &&
           find_schedule_with_key(catalog_of(place), &place->schedule)) {
        if (place->schedule.id != schedule_id) report(place, NULL);
        schedule_id = place->schedule.id;
        bool is_rotated = !place->schedule.is_torn && prove_key(place) && compare_until_over(place, session);
        scheduled_place_close(place);
        pause_ns = is_rotated || is_over(place) ? NS_PER_MS : READ_MARK_NS;
    }
    *service_key_watch(place->service) = (struct key_watch){0};
    data_session_close(session);
    mem_free(place);
}

void key_watch_start(struct backup_service *service, struct data *data, const struct catalog *catalog)
{
    struct key_watch *watch = service_key_watch(service);
    struct backup_schedule schedule;
    if (watch->is_running || data_stopping(data) || !find_schedule_with_key(catalog, &schedule)) return;
    struct scheduled_place *place = mem_alloc(sizeof *place);
    *place = (struct scheduled_place){service, data, .stop = {is_over, place}};
    watch->is_running = true;
    data_spawn(data, watch_key, place);
}
