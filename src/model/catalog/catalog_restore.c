/* catalog_restore.c - see catalog_restore.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_restore.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "model/catalog/catalog.h"
#include "model/catalog/catalog_database.h"

#define PAUSING_PREFIX "all "

static uint64_t take_number(const char **text, int base)
{
    char *end;
    uint64_t number = strtoull(*text, &end, base);
    *text = end + (*end == ' ');
    return number;
}

struct restore_mark restore_mark_parse(struct bytes text)
{
    char copy[RESTORE_MARK_BYTES] = "";
    if (text.n == 0 || text.n >= sizeof copy) return (struct restore_mark){0};
    memcpy(copy, text.p, text.n);
    struct restore_mark mark = {true, strncmp(copy, PAUSING_PREFIX, strlen(PAUSING_PREFIX)) == 0};
    const char *rest = copy + (mark.pauses_jobs ? strlen(PAUSING_PREFIX) : 0);
    if (strspn(rest, "0123456789abcdef") != 16) return (struct restore_mark){0};
    mark.identity = take_number(&rest, 16);
    mark.salt = take_number(&rest, 16);
    uint64_t closed = take_number(&rest, 10);
    mark.closed = closed < CLOSED_PARTS ? (enum closed_part)closed : CLOSED_CLUSTER;
    mark.ms = take_number(&rest, 10);
    mark.is_of_archive = take_number(&rest, 10) != 0;
    mark.project = (uint32_t)take_number(&rest, 10);
    mark.oid = (uint32_t)take_number(&rest, 10);
    snprintf(mark.name, sizeof mark.name, "%s", rest);
    return mark;
}

void restore_mark_format(const struct restore_mark *mark, struct buf *out)
{
    ASSERT(mark->ms != 0 || mark->closed == CLOSED_NOTHING);
    buf_printf(out, "%s%016" PRIx64 " %016" PRIx64, mark->pauses_jobs ? PAUSING_PREFIX : "", mark->identity,
               mark->salt);
    if (mark->ms == 0) return;
    buf_printf(out, " %u %" PRIu64 " %d %" PRIu32 " %" PRIu32 " %s", (unsigned)mark->closed, mark->ms,
               mark->is_of_archive, mark->project, mark->oid, mark->name);
}

struct restore_mark catalog_restore_mark(const struct catalog *catalog)
{
    return restore_mark_parse(bytes_str(catalog != NULL ? catalog_setting(catalog, CATALOG_RESTORE_SETTING) : ""));
}

enum status restore_mark_refuse(const struct restore_mark *mark, struct error *err)
{
    static const char *const nouns[CLOSED_PARTS] = {
        [CLOSED_TABLE] = "table", [CLOSED_DATABASE] = "database", [CLOSED_BUCKET] = "bucket"};
    char part[RESTORE_NAME_BYTES + 16] = "this cluster";
    if (nouns[mark->closed] != NULL) snprintf(part, sizeof part, "%s '%s'", nouns[mark->closed], mark->name);
    return error_set(
        err, ST_UNAVAILABLE,
        "a restore into %s is unfinished. If it was interrupted, run it again with --resume, or give it up "
        "with `cairn backup abandon`",
        part);
}
