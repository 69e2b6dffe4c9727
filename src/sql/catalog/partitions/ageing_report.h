/* ageing_report.h - the rows by which the upkeep of ageing finds its work, and tells every node how it goes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a database has a *mark* once one of its tables has had options of ageing, so the others are never loaded for it. The default
 *            database has the project's *report*: the tables that are behind, and the last jump of the clock.
 * Threading: a fiber.
 * Errors:    those of reads and writes. A report that can't be decoded counts as empty, and is written anew. */
#ifndef CAIRN_SQL_CATALOG_PARTITIONS_AGEING_REPORT_H
#define CAIRN_SQL_CATALOG_PARTITIONS_AGEING_REPORT_H

#include "data/data.h"
#include "sql/catalog/partitions/ageing.h"

enum { AGEING_DELAYS_MAX = 256 }; /* of further tables, the report says nothing until these have caught up */

struct ageing_delay {
    uint32_t database_oid, table_oid;
    int64_t since_us;
    const char *database, *table; /* names; the table's has its schema */
    const char *cause;            /* it may quote the table's data */
};

struct ageing_report {
    struct ageing_delay *delays;
    size_t delay_count;
    struct clock_leap leap;
};

/* Both take the database's own table. The first runs in the transaction that sets the options. */
enum status ageing_mark(struct data_session *s, uint32_t table, struct error *err);
enum status ageing_is_marked(struct data_session *s, uint32_t table, bool *out, struct error *err);

/* These run outside transactions. */
enum status ageing_report_read(struct data_session *s, struct arena *arena, struct ageing_report *out,
                               struct error *err);
enum status ageing_report_store_delays(struct data_session *s, const struct ageing_report *report, struct error *err);
enum status ageing_report_store_leap(struct data_session *s, struct clock_leap leap, struct error *err);

const struct ageing_delay *ageing_report_find(const struct ageing_report *report, uint32_t database_oid,
                                              uint32_t table_oid); /* or NULL */

#endif
