/* server_archive.c - a node's part in archiving: keeps the hold, and tells what has changed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The hold's note names the archiver that may advance it. Nothing rests on that for correctness: a partition that has lost versions
 * refuses to list them. */
#include <inttypes.h>
#include <stdio.h>

#include "backup/repository/inventory.h"
#include "backup/server/server_internal.h"
#include "data/bulk/transfer_changes.h"
#include "data/changes/holds.h"
#include "data/clock.h"
#include "table/place.h"

static bool schedule_archives(const struct served *r)
{
    struct backup_schedule schedule;
    catalog_backup_schedule(gate_catalog(r->gate), &schedule);
    return schedule.archives != 0;
}

/* A command and the schedule would keep taking the hold from each other, and each would lose the changes that the other has stored. */
static enum status check_archiver(struct served *r)
{
    if (r->is_scheduled == schedule_archives(r)) return ST_OK;
    return error_set(r->err, ST_DENIED, "%s",
                     r->is_scheduled ? "the schedule no longer archives"
                                     : "the cluster's schedule archives: change it with `cairn backup schedule`");
}

enum status served_drop_archive_hold(struct served *r)
{
    struct catalog_hold found;
    enum status st = data_hold_find(r->session, ARCHIVE_HOLD, &found, r->err);
    if (st == ST_OK) st = served_close_chain(r);
    if (st == ST_OK) st = data_hold_drop(r->session, ARCHIVE_HOLD, r->err);
    return st == ST_NOT_FOUND ? ST_OK : served_audit(r, "archiving_ended", st);
}

/* Whoever removes the schedule drops the hold afterwards, and the schedule's archiver looks for the schedule after it has made the
 * hold. So one of the two drops it. */
static enum status take_hold(struct served *r, struct catalog_hold *hold)
{
    struct catalog_hold found;
    enum status st = data_hold_find(r->session, ARCHIVE_HOLD, &found, r->err);
    if ((st == ST_OK || st == ST_NOT_FOUND) && check_archiver(r) != ST_OK) return ST_DENIED;
    if (st == ST_OK) st = served_close_chain(r);
    if (st == ST_OK && found.state == HOLD_LOST) st = data_hold_drop(r->session, ARCHIVE_HOLD, r->err);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    found = *hold;
    st = data_hold_ensure(r->session, hold, r->err);
    if (st == ST_OK) st = data_hold_set_note(r->session, ARCHIVE_HOLD, found.note, r->err);
    if (st == ST_OK && r->is_scheduled && !schedule_archives(r) && (st = served_drop_archive_hold(r)) == ST_OK)
        st = error_set(r->err, ST_DENIED, "the schedule no longer archives");
    return served_audit(r, "archiving_begun", st);
}

static enum status keep_hold(struct served *r, struct catalog_hold *hold, hlc_t archived)
{
    struct catalog_hold found;
    enum status st = data_hold_find(r->session, ARCHIVE_HOLD, &found, r->err);
    if (st == ST_NOT_FOUND) return error_set(r->err, ST_DENIED, "archiving has been ended");
    if (st != ST_OK) return st;
    if (strcmp(found.note, hold->note) != 0) return error_set(r->err, ST_DENIED, "another archiver has taken over");
    *hold = found;
    if (found.state == HOLD_LOST)
        return error_set(r->err, ST_TOO_OLD,
                         "the changes that were not archived grew beyond hold-limit, or a disk was full");
    return data_hold_advance(r->session, ARCHIVE_HOLD, archived, r->err);
}

/* The time is taken first, so the inventory has every table that existed then and still does. */
enum status serve_archive(struct served *r)
{
    struct data *data = data_of(r->session);
    struct catalog_hold hold = {ARCHIVE_HOLD, .table = HOLD_ALL_TABLES, .need = HOLD_NEEDS_VERSIONS};
    uint64_t owner = reader_varint(&r->in), now_ms = data_wall_ms(data);
    bool begins = reader_u8(&r->in) != 0;
    hlc_t archived = reader_varint(&r->in);
    if (!reader_done(&r->in)) return served_malformed(r);
    snprintf(hold.note, sizeof hold.note, "%016" PRIx64, owner);
    if (gate_clock(r->gate)->starting || gate_clock(r->gate)->fenced)
        return error_set(r->err, ST_UNAVAILABLE, "the node's clock is in doubt");
    enum status st = begins ? take_hold(r, &hold) : keep_hold(r, &hold, archived);
    if (st != ST_OK) return st;
    buf_put_varint(r->out, hold.position);
    buf_put_varint(r->out, now_ms);
    inventory_encode(gate_catalog(r->gate), access_policy(data_access(data)), 0, r->out);
    return ST_OK;
}

enum status serve_end_archive(struct served *r)
{
    enum status st = data_catch_up_settings(r->session, r->err);
    if (st == ST_OK) st = check_archiver(r);
    return st == ST_OK ? served_drop_archive_hold(r) : st;
}

enum status serve_dropped(struct served *r)
{
    enum status st = reader_done(&r->in) ? data_catch_up(r->session, r->err) : served_malformed(r);
    if (st == ST_OK) inventory_encode_dropped(gate_catalog(r->gate), r->out);
    return st;
}

static struct data_change_request take_request(struct reader *in)
{
    struct data_change_request request = {.table = (uint32_t)reader_varint(in)};
    request.rows = (uint32_t)reader_varint(in);
    request.since = reader_varint(in);
    request.until = reader_varint(in);
    request.bytes_max = reader_varint(in);
    request.resume = reader_lp(in);
    in->failed = in->failed || request.bytes_max > BACKUP_MESSAGE_MAX / 16;
    return request;
}

enum status serve_list_changes(struct served *r)
{
    struct data_change_request request = take_request(&r->in);
    return reader_done(&r->in) ? data_list_changes(r->session, &request, r->out, r->err) : served_malformed(r);
}

enum status serve_export_changes(struct served *r)
{
    struct data_change_request request = take_request(&r->in);
    return r->in.failed ? served_malformed(r)
                        : data_export_changes(r->session, &request, served_rest(r), r->out, r->err);
}
