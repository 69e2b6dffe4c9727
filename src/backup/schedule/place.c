/* place.c - a schedule's place, as one node uses it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/schedule/place.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdio.h>

#include "base/diag.h"
#include "base/encoding.h"
#include "data/read_only.h"
#include "env/encrypted.h"

#define PATIENCE_NS (120 * NS_PER_S) /* more than the hold of a backup takes to lapse after its node has died */
enum { KEY_FILE_BYTES_MAX = 255 };

/* After the stop only a backup's hold can be released, which spares the next node the wait for it. */
static int serve_here(struct run_host *host, const char *verb, struct bytes message, struct buf *out, struct error *err)
{
    struct scheduled_place *place = CONTAINER_OF(host, struct scheduled_place, host);
    struct blob_client client;
    buf_clear(out);
    if (http_stop_is_due(place->stop) && strcmp(verb, "release") != 0) {
        error_set(err, ST_STOPPED, "the node has stopped the work");
        return 503;
    }
    blob_client_open(&client, place->files, PRINCIPAL_NODE);
    if (place->is_standby) data_pass_read_only(client.session);
    int status = backup_serve_scheduled(place->service, &client, verb, message, out);
    if (status != 200) *err = client.err;
    blob_client_close(&client);
    return status;
}

static void log_note(const char *text)
{
    char line[600];
    backup_copy_text(text, line, sizeof line);
    diag(DIAG_INFO, "backup.note text=\"%s\"", line);
}

struct key_reading {
    struct scheduled_place *place;
    struct backup_key *out;
    struct error *err;
    enum status status;
};

/* On a worker. */
static void read_key(void *ctx)
{
    struct key_reading *reading = ctx;
    struct scheduled_place *place = reading->place;
    const char *path = place->schedule.texts[SCHEDULE_KEY_FILE];
    struct env_file *file = NULL;
    char text[4 * KEY_FILE_BYTES_MAX]; /* in any encoding */
    struct buf decoded = {0};
    uint64_t size = 0;
    enum status st = env_file_open_plain(env_loop_env(place->options.loop), path, ENV_READ, &file, reading->err);
    if (st == ST_OK) st = env_file_size(file, &size, reading->err);
    if (st == ST_OK && size <= sizeof text) st = env_file_read(file, 0, text, size, reading->err);
    if (st == ST_OK &&
        (size > sizeof text || encoding_decode_file(bytes_of(text, size), &decoded, reading->err) != ST_OK ||
         !backup_key_parse(buf_view(&decoded), reading->out)))
        st = error_set(reading->err, ST_INVALID, "%s must hold " BACKUP_KEY_FORM, path);
    env_file_close(file);
    OPENSSL_cleanse(text, sizeof text);
    if (decoded.n != 0) OPENSSL_cleanse(decoded.p, decoded.n);
    buf_deinit(&decoded);
    reading->status = st;
}

static enum status load_key(struct scheduled_place *place, struct backup_key *out, struct error *err)
{
    struct key_reading reading = {place, out, err};
    if (!fiber_offload(place->options.worker, read_key, &reading))
        return error_set(err, ST_STOPPED, "the node is stopping");
    return reading.status;
}

static enum status wrong_key(const struct scheduled_place *place, struct error *err)
{
    return error_set(err, ST_DENIED, "%s does not hold the key that the schedule was set with",
                     place->schedule.texts[SCHEDULE_KEY_FILE]);
}

enum status scheduled_place_check_key_file(struct scheduled_place *place, struct error *err)
{
    struct backup_key in_file;
    if (place->options.key == NULL) return ST_OK;
    enum status st = load_key(place, &in_file, err);
    if (st != ST_OK && st != ST_STOPPED) {
        err->status = ST_DENIED;
        st = error_prefix(err, ST_DENIED, "the schedule's key file: ");
    }
    if (st == ST_OK && CRYPTO_memcmp(&in_file, &place->key, sizeof in_file) != 0)
        st = backup_key_includes(&in_file, place->key.bytes) ? error_set(err, ST_STALE, "the key is being rotated")
                                                             : wrong_key(place, err);
    OPENSSL_cleanse(&in_file, sizeof in_file);
    return st;
}

enum status scheduled_place_open(struct scheduled_place *place, struct error *err)
{
    const struct backup_schedule *schedule = &place->schedule;
    struct backup_options *options = &place->options;
    place->host = (struct run_host){serve_here, place->stop};
    *options = (struct backup_options){.loop = data_loop(place->data),
                                       .parallel = (unsigned)schedule->parallel,
                                       .bytes_per_s = schedule->bytes_per_s,
                                       .patience_ns = PATIENCE_NS,
                                       .limits = BACKUP_LIMITS,
                                       .via = VIA_ANY,
                                       .place = {schedule->texts[SCHEDULE_LOCATION]},
                                       .note = log_note};
    /* The account has no key, so each node finds its own. */
    if (schedule->texts[SCHEDULE_ENDPOINT][0] != 0)
        options->place.account.endpoint = schedule->texts[SCHEDULE_ENDPOINT];
    if (schedule->texts[SCHEDULE_REGION][0] != 0) options->place.account.region = schedule->texts[SCHEDULE_REGION];
    struct s3_client impatient = {.stop = place->stop, .is_impatient = true},
                     patient = {.stop = place->stop, .note = log_note};
    enum status st = service_open_place(place->service, place->data, impatient, options, place->directory, err);
    place->impatient = options->storage;
    options->storage = NULL;
    if (st == ST_OK) st = service_open_place(place->service, place->data, patient, options, place->directory, err);
    if (st != ST_OK || schedule->texts[SCHEDULE_KEY_FILE][0] == 0) return st;
    options->key = &place->key;
    return load_key(place, &place->key, err);
}

void scheduled_place_close(struct scheduled_place *place)
{
    if (place->options.storage != NULL) place->options.storage->ops->close(place->options.storage);
    if (place->impatient != NULL) place->impatient->ops->close(place->impatient);
    place->options.storage = place->impatient = NULL;
    OPENSSL_cleanse(&place->key, sizeof place->key);
}

struct backup_run scheduled_place_run(struct scheduled_place *place)
{
    return (struct backup_run){place->options, .host = &place->host};
}

struct backup_run scheduled_place_impatient_run(struct scheduled_place *place)
{
    struct backup_run run = scheduled_place_run(place);
    run.options.storage = place->impatient;
    return run;
}

/* ---- the mark ---- */

/* It lies among the blocks, where a name that is no hash is left alone. */
static struct storage_name mark_name(uint64_t schedule_id, char text[BACKUP_NAME_BYTES])
{
    snprintf(text, BACKUP_NAME_BYTES, "schedule-%016" PRIx64, schedule_id);
    return (struct storage_name){BLOCKS, text};
}

enum status scheduled_place_write_mark(struct scheduled_place *place, struct error *err)
{
    struct backup_run run = scheduled_place_impatient_run(place);
    struct buf content = {0};
    char text[BACKUP_NAME_BYTES];
    buf_printf(&content, "The nodes that see this object may run the cluster's schedule of backups.\n");
    enum status st = repository_publish(&run, BLOCKS, mark_name(place->schedule.id, text), &content);
    return st == ST_OK ? ST_OK : error_set(err, st, "%s", run.err.text);
}

/* A node may be allowed to write and not to remove, which only retention needs. The next backup removes what is named like a witness. */
static enum status try_writing(struct scheduled_place *place, struct error *err)
{
    struct storage *storage = place->impatient;
    struct error ignored;
    char text[BACKUP_NAME_BYTES];
    snprintf(text, sizeof text, WITNESS_PREFIX "trial-%016" PRIx64, env_random_u64(env_loop_env(place->options.loop)));
    struct storage_name name = {BLOCKS, text};
    enum status st = storage->ops->put(storage, name, BYTES_LIT("A node tries whether it can write here.\n"), err);
    if (st == ST_OK) (void)storage->ops->remove(storage, name, &ignored);
    return st == ST_NOT_FOUND ? ST_OK : st; /* a backup has removed it while it was written */
}

static enum status read_mark(struct scheduled_place *place, bool *out_has_other_key, bool *out_has_earlier_key,
                             struct error *err)
{
    struct backup_run run = scheduled_place_impatient_run(place);
    struct buf content = {0};
    char text[BACKUP_NAME_BYTES];
    enum status st = repository_get_object(&run, mark_name(place->schedule.id, text), &content);
    buf_deinit(&content);
    *out_has_earlier_key = run.progress.has_used_other_key;
    *out_has_other_key = st == ST_DENIED && place->options.key != NULL && strstr(run.err.text, text) != NULL;
    if (st == ST_OK) return ST_OK;
    if (*out_has_other_key) return wrong_key(place, err);
    if (st != ST_NOT_FOUND) return error_set(err, st, "%s", run.err.text);
    return error_set(err, st, "the place is not shared, not mounted or was emptied: %s lacks " BLOCKS "/%s",
                     place->options.place.location, text);
}

enum status scheduled_place_read_mark(struct scheduled_place *place, bool *out_has_other_key, struct error *err)
{
    return read_mark(place, out_has_other_key, &(bool){false}, err);
}

/* The mark gets the first key before a backup does, so it never keeps an earlier key in use. */
enum status scheduled_place_check_mark(struct scheduled_place *place, struct error *err)
{
    bool has_other_key, has_earlier_key;
    enum status st = read_mark(place, &has_other_key, &has_earlier_key, err);
    if (st == ST_OK && has_earlier_key) return scheduled_place_write_mark(place, err);
    return st == ST_OK ? try_writing(place, err) : st;
}

void scheduled_place_remove_mark(struct scheduled_place *place, uint64_t schedule_id)
{
    char text[BACKUP_NAME_BYTES];
    struct error ignored;
    (void)place->impatient->ops->remove(place->impatient, mark_name(schedule_id, text), &ignored);
}
