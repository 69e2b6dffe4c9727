/* attached.c - see attached.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An attachment has the key of its batch's row, and one commit writes both. They do not go together, because a snapshot, a branch of
 * the past or a backup may still read the row. The commit that deletes or rewrites such rows *releases* their range instead, and the
 * attachments are removed once the table's watermark has passed that commit. So whoever can read a row, at any time, finds its
 * attachment in the newest state of the table of files, which needs no history.
 *
 *   'f' time in ms (be) | the range's end      its first key */
#include "topic/attached.h"

#include <inttypes.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "blob/attached/attachment.h"
#include "data/bulk/erase.h"
#include "data/changes/holds.h"
#include "data/clock.h"
#include "data/projects.h"
#include "topic/topic_copy.h"
#include "topic/topic_internal.h"

enum { RELEASED_END_AT = 9, STAGED_WEIGHT_DIVISOR = 16 };

static struct blob_service *files_of(struct data_session *s) { return data_servers(data_of(s))->files; }

static enum status pass_on(const struct blob_client *c, enum status st, struct error *err)
{
    return st == ST_OK ? ST_OK : error_set(err, st, "%s", c->err.text);
}

/* ---- appending ---- */

void topic_append_stage(struct topic_append *append, struct data *d, const struct topic *topic,
                        struct shared_buf *memory)
{
    append->upload = attachment_upload_start(data_servers(d)->files, topic->table, append->batch.records, memory);
}

void topic_append_end(struct topic_append *append, enum status st)
{
    attachment_upload_end(append->upload, st == ST_OK && append->is_attached);
    append->upload = NULL;
}

/* If its upload fails, a batch goes into the commit after all. */
size_t topic_append_weight(const struct topic_append *append)
{
    return append->batch.records.n / (append->upload != NULL ? STAGED_WEIGHT_DIVISOR : 1);
}

void log_await_uploads(struct topic_append *const *appends, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (appends[i]->upload != NULL && !attachment_upload_wait(appends[i]->upload))
            topic_append_end(appends[i], ST_UNAVAILABLE);
}

enum status log_adopt_uploads(const struct topic_log *log, struct topic_append *const *appends, size_t count,
                              struct error *err)
{
    size_t attached = 0;
    for (size_t i = 0; i < count; i++) attached += appends[i]->is_attached;
    if (attached == 0) return ST_OK;
    struct log_key *keys = mem_alloc(attached * sizeof *keys);
    struct bytes *names = mem_alloc(attached * sizeof *names);
    struct attachment_upload **uploads = mem_alloc(attached * sizeof *uploads);
    struct blob_client c;
    for (size_t i = 0, at = 0; i < count; i++) {
        if (!appends[i]->is_attached) continue;
        names[at] = log_key_of(&keys[at], log, LOG_BATCH, appends[i]->first_offset + appends[i]->batch.count - 1);
        uploads[at++] = appends[i]->upload;
    }
    blob_client_join(&c, files_of(log->session), log->session);
    enum status st = attachments_adopt(&c, names, uploads, attached);
    mem_free(uploads);
    mem_free(names);
    mem_free(keys);
    return pass_on(&c, st, err);
}

/* ---- reading ---- */

static void seal_batch(void *encoded) { record_batch_seal(((struct buf *)encoded)->p, ((struct buf *)encoded)->n); }

enum status log_load_records(const struct topic_log *log, struct stored_batch *stored, struct buf *space,
                             struct error *err)
{
    struct record_batch header = stored->batch;
    struct blob_client c;
    struct log_key key;
    ASSERT(stored->is_attached && stored->encoded.p == NULL);
    header.records = BYTES_LIT("");
    buf_clear(space);
    buf_reserve(space, stored->encoded.n);
    record_batch_encode(&header, space);
    blob_client_open(&c, files_of(log->session), PRINCIPAL_NODE);
    data_see(c.session, data_token(log->session));
    enum status st = attachment_read(&c, log_key_of(&key, log, LOG_BATCH, stored->end - 1), space);
    blob_client_close(&c);
    if (st == ST_OK && space->n != stored->encoded.n) return topic_corrupt(err);
    if (st != ST_OK)
        return error_set(err, st, "the records before offset %" PRId64 " of partition %u can't be read: %s",
                         stored->end, log->partition, c.err.text);
    stored->encoded = buf_view(space);
    stored->batch.records.p = space->p + BATCH_HEADER_BYTES;
    return data_offload(log->session, seal_batch, space, err);
}

/* ---- freeing ---- */

enum status log_release_attached(const struct topic_log *log, enum log_row_kind kind, int64_t from, int64_t to,
                                 struct error *err)
{
    uint8_t key[RELEASED_END_AT + LOG_KEY_BYTES] = {TOPIC_ROW_RELEASED};
    struct log_key lo, hi;
    ASSERT(txn_active(log->session) && from < to);
    if (MUTATION("attachment_never_released")) return ST_OK;
    put_be64(key + 1, data_wall_ms(data_of(log->session)));
    memcpy(key + RELEASED_END_AT, log_key_of(&hi, log, kind, to).p, LOG_KEY_BYTES);
    return data_put(log->session, log->topic->table, bytes_of(key, sizeof key), log_key_of(&lo, log, kind, from), err);
}

/* The key of the row that an attachment belongs to. Anything else is returned as it is. */
static struct bytes row_of_name(struct bytes name, struct log_key *space)
{
    if (name.n != LOG_KEY_BYTES || name.p[LOG_KEY_KIND_AT] != LOG_PACK) return name;
    memcpy(space->bytes, name.p, name.n);
    space->bytes[LOG_KEY_KIND_AT] = LOG_BATCH;
    return bytes_of(space->bytes, LOG_KEY_BYTES);
}

enum status topics_free_attached(const struct sweep *sweep, struct data_range keys, hlc_t since, struct error *err)
{
    struct blob_client c = {files_of(sweep->session), sweep->session};
    bool exist;
    enum status st = pass_on(&c, attachments_exist(&c, keys, &exist), err);
    if (st != ST_OK || !exist) return st;
    struct log_key lo, hi;
    struct data_range rows = {row_of_name(keys.lo, &lo), row_of_name(keys.hi, &hi)};
    st = data_check_past_is_gone(sweep->session, sweep->table, rows, since, err);
    return st == ST_OK ? pass_on(&c, attachments_remove(&c, keys), err) : st;
}

struct freeing {
    const struct sweep *sweep;
    struct row_scan scan;
    struct error *err;
};

static bool free_range(void *ctx, uint64_t now_ms)
{
    struct freeing *f = ctx;
    const struct data_row *row = f->scan.row;
    struct data_range keys = {row->value, bytes_of(row->key.p + RELEASED_END_AT, LOG_KEY_BYTES)};
    f->scan.status = topics_free_attached(f->sweep, keys, row->version, f->err);
    if (f->scan.status == ST_OK) f->scan.status = data_delete(f->sweep->session, f->sweep->table, row->key, f->err);
    return false;
}

/* The oldest come first, so the first that has to wait ends the pass. */
enum status topics_free_released(struct sweep *sweep, struct error *err)
{
    static const uint8_t bounds[] = {TOPIC_ROW_RELEASED, TOPIC_ROW_RELEASED + 1};
    struct data_range all = {bytes_of(bounds, 1), bytes_of(bounds + 1, 1)};
    struct data *d = data_of(sweep->session);
    uint32_t files;
    if (data_internal_table_find(d, BLOB_TABLE, &files) != ST_OK || data_table_is_down(d, files)) return ST_OK;
    struct freeing f = {sweep, row_scan_open(sweep->session, sweep->table, all), err};
    while (row_scan_next(&f.scan, err)) {
        const struct data_row *row = f.scan.row;
        if (row->key.n != RELEASED_END_AT + LOG_KEY_BYTES || row->value.n != LOG_KEY_BYTES)
            f.scan.status = topic_corrupt(err);
        else sweep_range(sweep, row->value, free_range, &f);
        if (data_is_held_before(d, sweep->table, row->version)) break;
    }
    enum status st = row_scan_close(&f.scan);
    return st == ST_NOT_READY ? ST_OK : st;
}

/* ---- branches ---- */

struct copied_rows {
    struct data_session *session;
    uint32_t table;
};

/* The rows of a deleted topic may be left, but not its heads. */
static enum status choose_named(void *ctx, const struct bytes *names, size_t count, bool *wanted, struct error *err)
{
    const struct copied_rows *rows = ctx;
    enum status st = ST_OK;
    struct log_key *heads = mem_zalloc(2 * count * sizeof *heads); /* and then room for the keys of packs */
    struct bytes *keys = mem_alloc(2 * count * sizeof *keys);
    struct data_value *values = mem_alloc(2 * count * sizeof *values);
    for (size_t i = 0; i < count; i++) {
        if (names[i].n != LOG_KEY_BYTES) st = topic_corrupt(err);
        else memcpy(heads[i].bytes, names[i].p, LOG_KEY_KIND_AT);
        heads[i].bytes[LOG_KEY_KIND_AT] = LOG_HEAD;
        keys[i] = row_of_name(names[i], &heads[count + i]);
        keys[count + i] = bytes_of(heads[i].bytes, LOG_KEY_BYTES);
    }
    if (st == ST_OK) st = data_get(rows->session, rows->table, keys, 2 * count, DATA_NO_LOCK, 0, values, err);
    for (size_t i = 0; st == ST_OK && i < count; i++)
        wanted[i] = values[count + i].found && values[i].found && values[i].value.n != 0 &&
                    values[i].value.p[0] == (names[i].p[LOG_KEY_KIND_AT] == LOG_PACK ? PACKED_FORMAT : ATTACHED_FORMAT);
    mem_free(values);
    mem_free(keys);
    mem_free(heads);
    return st;
}

enum status topics_copy_attached(struct data_session *from, struct data_session *to, struct error *err)
{
    struct blob_client c = {files_of(to), to};
    struct copied_rows rows = {from};
    ASSERT(txn_active(from) && !txn_active(to));
    enum status st = topic_table(from, false, &rows.table, err);
    if (st != ST_OK) return st;
    st = attachments_copy(&c, data_project(data_of(from)), (struct attachment_filter){choose_named, &rows});
    return pass_on(&c, st, err);
}
