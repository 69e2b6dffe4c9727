/* progress.c - the rows in which a standby records how far it has come.
 * SPDX-License-Identifier: Apache-2.0
 *
 * They commit with the data. Every transaction that changes the data validates the progress that it began with, so of two runners, or
 * of a runner and a promotion, only one succeeds.
 *
 *   "progress"  format u8 | the standby's cluster id (16) | reached | tables written | promoted u8
 *   "tables"    tables written | the inventory's block | pairs lp, each source and own id | retired lp | the inventory
 * Other numbers are varints. runner.c, apply.c and settings.c have the table's other keys. */
#include "backup/standby/standby_internal.h"
#include "base/buf_array.h"
#include "base/mutation.h"
#include "data/read_only.h"
#include "data/txn/retake.h"
#include "model/catalog/catalog.h"

#define PROGRESS_KEY BYTES_LIT("progress")
#define TABLES_KEY   BYTES_LIT("tables")
enum { FORMAT = 1 };

/* ---- encodings ---- */

void progress_encode(const struct progress *progress, struct buf *out)
{
    buf_put_u8(out, FORMAT);
    buf_put(out, progress->cluster_id, CLUSTER_ID_BYTES);
    buf_put_varint(out, progress->reached);
    buf_put_varint(out, progress->tables_written);
    buf_put_u8(out, progress->is_promoted);
}

bool progress_decode(struct bytes encoded, struct progress *out)
{
    struct reader in = reader_of(encoded);
    uint8_t format = reader_u8(&in);
    reader_take(&in, out->cluster_id, CLUSTER_ID_BYTES);
    out->reached = reader_varint(&in);
    out->tables_written = reader_varint(&in);
    out->is_promoted = reader_u8(&in) != 0;
    return format == FORMAT && reader_done(&in);
}

void copied_tables_encode(const struct copied_tables *tables, uint64_t tables_written, struct buf *out)
{
    struct buf numbers = {0};
    buf_put_varint(out, tables_written);
    buf_put(out, tables->stored.hash, BLOCK_HASH_BYTES);
    for (size_t i = 0; i < BUF_COUNT(tables->pairs, struct table_pair); i++) {
        buf_put_varint(&numbers, BUF_ITEMS(tables->pairs, struct table_pair)[i].source);
        buf_put_varint(&numbers, BUF_ITEMS(tables->pairs, struct table_pair)[i].own);
    }
    buf_put_lp(out, buf_view(&numbers));
    buf_clear(&numbers);
    for (size_t i = 0; i < BUF_COUNT(tables->retired, uint32_t); i++)
        buf_put_varint(&numbers, BUF_ITEMS(tables->retired, uint32_t)[i]);
    buf_put_lp(out, buf_view(&numbers));
    buf_put_bytes(out, buf_view(&tables->inventory.encoded));
    buf_deinit(&numbers);
}

bool copied_tables_decode(struct bytes encoded, struct copied_tables *out, uint64_t *out_tables_written)
{
    struct reader in = reader_of(encoded);
    *out = (struct copied_tables){0};
    *out_tables_written = reader_varint(&in);
    reader_take(&in, out->stored.hash, BLOCK_HASH_BYTES);
    struct reader pairs = reader_of(reader_lp(&in)), retired = reader_of(reader_lp(&in));
    while (reader_left(&pairs) != 0 && !pairs.failed) {
        struct table_pair pair = {(uint32_t)reader_varint(&pairs)};
        pair.own = (uint32_t)reader_varint(&pairs);
        buf_put(&out->pairs, &pair, sizeof pair);
    }
    while (reader_left(&retired) != 0 && !retired.failed) {
        uint32_t id = (uint32_t)reader_varint(&retired);
        buf_put(&out->retired, &id, sizeof id);
    }
    bool is_valid = !in.failed && !pairs.failed && !retired.failed &&
                    inventory_decode(reader_bytes(&in, reader_left(&in)), &out->inventory);
    if (!is_valid) copied_tables_deinit(out);
    return is_valid;
}

struct copied_tables copied_tables_copy(const struct copied_tables *tables)
{
    struct copied_tables copy;
    struct buf encoded = {0};
    copied_tables_encode(tables, 0, &encoded);
    bool is_copied = copied_tables_decode(buf_view(&encoded), &copy, &(uint64_t){0});
    ASSERT(is_copied);
    buf_deinit(&encoded);
    return copy;
}

void copied_tables_deinit(struct copied_tables *tables)
{
    inventory_deinit(&tables->inventory);
    buf_deinit(&tables->pairs);
    buf_deinit(&tables->retired);
    *tables = (struct copied_tables){0};
}

uint32_t copied_table_of(const struct copied_tables *tables, uint32_t source)
{
    const struct table_pair *pairs = BUF_ITEMS(tables->pairs, struct table_pair);
    size_t at = 0, count = BUF_COUNT(tables->pairs, struct table_pair);
    for (size_t end = count; at < end;) {
        size_t middle = at + (end - at) / 2;
        if (pairs[middle].source < source) at = middle + 1;
        else end = middle;
    }
    return at < count && pairs[at].source == source ? pairs[at].own : 0;
}

/* ---- in the cluster ---- */

void standby_open(struct standby *s, struct backup_service *service, struct data *data, struct blob_service *files)
{
    *s = (struct standby){service, data, files, data_gate(data), data_session_open(data, PRINCIPAL_NODE)};
    s->id = catalog_standby_id(gate_catalog(s->gate));
    data_pass_read_only(s->session);
    data_set_patient(s->session, true);
}

void standby_close(struct standby *s)
{
    data_session_close(s->session);
    copied_tables_deinit(&s->tables);
}

enum status standby_check_current(struct standby *s)
{
    if (s->id != 0 && s->id == catalog_standby_id(gate_catalog(s->gate))) return ST_OK;
    return error_set(&s->err, ST_STOPPED, "the cluster is no longer a standby");
}

size_t standby_count_nodes(const struct standby *s)
{
    const struct catalog *catalog = gate_catalog(s->gate);
    size_t count = 0;
    for (size_t i = 0; i < catalog->node_count; i++) count += catalog->nodes[i].state == NODE_UP;
    return count;
}

enum status standby_open_table(struct standby *s)
{
    return (s->id != 0 ? data_internal_table : data_internal_table_open)(s->session, STANDBY_TABLE, &s->table, &s->err);
}

static enum status undecodable(struct standby *s)
{
    return error_set(&s->err, ST_VERSION, "the standby's progress can't be decoded: a later version has written it");
}

static enum status get_progress(struct standby *s, struct progress *out)
{
    struct bytes key = PROGRESS_KEY;
    struct data_value found;
    unsigned flags = txn_active(s->session) ? DATA_LATEST | DATA_VALIDATE : DATA_LATEST;
    if (MUTATION("standby_commits_unfenced")) flags = DATA_LATEST;
    *out = (struct progress){0};
    enum status st = data_get(s->session, s->table, &key, 1, DATA_NO_LOCK, flags, &found, &s->err);
    return st == ST_OK && found.found && !progress_decode(found.value, out) ? undecodable(s) : st;
}

static enum status has_moved(struct standby *s)
{
    return error_set(&s->err, ST_CONFLICT, "another node has changed the standby's progress");
}

enum status standby_read_progress(struct standby *s)
{
    struct bytes key = TABLES_KEY;
    struct data_value found;
    uint64_t tables_written = 0;
    copied_tables_deinit(&s->tables);
    s->are_tables_settled = s->are_users_settled = false;
    s->may_have_claim = true;
    enum status st = get_progress(s, &s->progress);
    if (st != ST_OK || s->progress.tables_written == 0) return st;
    st = data_get(s->session, s->table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &found, &s->err);
    if (st != ST_OK) return st;
    if (!copied_tables_decode(found.value, &s->tables, &tables_written)) return undecodable(s);
    /* The catalog then has every table that the row names. */
    return tables_written == s->progress.tables_written ? data_catch_up(s->session, &s->err) : has_moved(s);
}

enum status standby_confirm_progress(struct standby *s)
{
    struct progress now;
    enum status st = get_progress(s, &now);
    bool is_same = now.reached == s->progress.reached && now.is_promoted == s->progress.is_promoted &&
                   now.tables_written == s->progress.tables_written;
    return st != ST_OK || is_same || MUTATION("standby_commits_unfenced") ? st : has_moved(s);
}

enum status standby_commit(struct standby *s, struct progress next, struct copied_tables *tables)
{
    struct buf value = {0};
    ASSERT(next.reached >= s->progress.reached && !s->progress.is_promoted); /* standby invariant 2 */
    memcpy(next.cluster_id, gate_catalog(s->gate)->cluster_id, CLUSTER_ID_BYTES);
    next.tables_written = s->progress.tables_written + (tables != NULL);
    enum status st = standby_confirm_progress(s);
    progress_encode(&next, &value);
    if (st == ST_OK) st = data_put(s->session, s->table, PROGRESS_KEY, buf_view(&value), &s->err);
    if (st == ST_OK && tables != NULL) {
        buf_clear(&value);
        copied_tables_encode(tables, next.tables_written, &value);
        st = data_put(s->session, s->table, TABLES_KEY, buf_view(&value), &s->err);
    }
    buf_deinit(&value);
    if (st == ST_OK) st = txn_commit(s->session, &s->err);
    txn_abort(s->session);
    if (st == ST_OK) s->progress = next;
    if (st != ST_OK || tables == NULL) return st;
    copied_tables_deinit(&s->tables);
    s->tables = *tables;
    *tables = (struct copied_tables){0};
    s->are_tables_settled = s->are_users_settled = s->may_have_claim = false;
    return ST_OK;
}

enum status standby_write_setting(struct standby *s, struct backup_setting setting)
{
    if (strcmp(data_setting(s->data, setting.name), setting.value) == 0) return ST_OK;
    return data_set_setting(s->session, setting.name, setting.value, &s->err);
}
