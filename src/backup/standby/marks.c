/* marks.c - see marks.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/standby/marks.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "backup/standby/standby_internal.h"
#include "base/hex.h"
#include "base/mem.h"

#define FOLLOWED "followed-"
#define PROMOTED "promoted-"
#define VISIT_NS (3 * NS_PER_S)

struct visit {
    struct scheduled_place place;
    uint64_t deadline_ns;
};

static uint64_t now_ns(struct data *data) { return env_now_ns(env_loop_env(data_loop(data))); }

static bool visit_is_over(const void *ctx)
{
    const struct visit *visit = ctx;
    return data_stopping(visit->place.data) || now_ns(visit->place.data) > visit->deadline_ns;
}

/* Close it also after an error. */
static enum status visit_open(const struct mark_site *site, struct visit **out, struct error *err)
{
    struct visit *visit = *out = mem_alloc(sizeof *visit);
    *visit = (struct visit){{site->service, site->data, site->files, site->place, {visit_is_over, visit}},
                            now_ns(site->data) + VISIT_NS};
    visit->place.schedule.texts[SCHEDULE_KEY_FILE][0] = 0;
    return scheduled_place_open(&visit->place, err);
}

static void visit_close(struct visit *visit)
{
    scheduled_place_close(&visit->place);
    mem_free(visit);
}

/* They lie among the blocks, where a name that is no hash is left alone. */
static struct storage_name name_of(const char *kind, const uint8_t *primary, char text[BLOCK_NAME_BYTES])
{
    hex_format(bytes_of(primary, CLUSTER_ID_BYTES), text + snprintf(text, BLOCK_NAME_BYTES, "%s", kind));
    return (struct storage_name){BLOCKS, text};
}

/* ---- reading ---- */

/* *out_id is 0 if there is no such mark. One that can't be understood still counts. */
static enum status get_mark(struct storage *storage, const char *kind, const uint8_t *primary, uint64_t *out_id,
                            struct error *err)
{
    char text[BLOCK_NAME_BYTES];
    struct buf content = {0};
    enum status st = storage->ops->get(storage, name_of(kind, primary, text), &content, err);
    buf_put_u8(&content, 0);
    *out_id = st == ST_OK ? MAX(strtoull((const char *)content.p, NULL, 10), 1) : 0;
    buf_deinit(&content);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

enum status marks_get_promotion(struct storage *storage, const uint8_t primary[CLUSTER_ID_BYTES], uint64_t *out_id,
                                struct error *err)
{
    return get_mark(storage, PROMOTED, primary, out_id, err);
}

enum status marks_read(const struct mark_site *site, struct marks *out, struct error *err)
{
    struct visit *visit;
    uint64_t follower = 0, promotion = 0;
    enum status st = visit_open(site, &visit, err);
    if (st == ST_OK) st = get_mark(visit->place.impatient, FOLLOWED, site->primary, &follower, err);
    if (st == ST_OK && follower != 0) st = marks_get_promotion(visit->place.impatient, site->primary, &promotion, err);
    visit_close(visit);
    if (st == ST_OK) *out = (struct marks){follower != 0, promotion};
    return st;
}

/* ---- writing ---- */

static enum status put_mark(struct storage *storage, struct storage_name name, uint64_t id, const char *meaning,
                            struct error *err)
{
    char content[200];
    snprintf(content, sizeof content, "%" PRIu64 "\n%s\n", id, meaning);
    enum status st = storage->ops->put(storage, name, bytes_str(content), err);
    return st == ST_OK ? storage->ops->sync(storage, name.folder, err) : st;
}

enum status marks_put_followed(struct storage *storage, const uint8_t primary[CLUSTER_ID_BYTES], uint64_t standby_id,
                               struct error *err)
{
    char text[BLOCK_NAME_BYTES];
    struct storage_name name = name_of(FOLLOWED, primary, text);
    if (storage->ops->has(storage, name)) return ST_OK;
    return put_mark(storage, name, standby_id, "A standby follows the cluster that backs up to this place.", err);
}

/* A directory that is not mounted would take the mark, and the primary would never see it. */
static enum status check_has_backups(struct scheduled_place *place, struct error *err)
{
    struct backup_run run = scheduled_place_impatient_run(place);
    struct buf names = {0};
    enum status st = backup_list(&run, &names);
    if (st != ST_OK) error_set(err, st, "%s", run.err.text);
    else if (names.n == 0)
        st = error_set(err, ST_NOT_FOUND, "%s is empty, or not mounted", place->options.place.location);
    buf_deinit(&names);
    backup_run_deinit(&run);
    return st;
}

enum status marks_write_promotion(const struct mark_site *site, uint64_t standby_id, struct error *err)
{
    struct visit *visit;
    char text[BLOCK_NAME_BYTES];
    enum status st = visit_open(site, &visit, err);
    if (st == ST_OK) st = check_has_backups(&visit->place, err);
    if (st == ST_OK) st = marks_put_followed(visit->place.impatient, site->primary, standby_id, err);
    if (st == ST_OK)
        st = put_mark(visit->place.impatient, name_of(PROMOTED, site->primary, text), standby_id,
                      "A standby was promoted, so the cluster that backed up to this place takes no more writes.", err);
    visit_close(visit);
    return st;
}
