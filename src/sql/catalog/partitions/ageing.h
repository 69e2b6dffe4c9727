/* ageing.h - the options by which a table makes its partitions and loses its old data, and what follows from them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    decides which partitions are missing, and which partitions and rows are due. docs/internals/ageing.md has the design.
 * Invariants: 1. Only the database in which the options were set or resumed removes data by them. They name it, so a copy that is made
 *                in any way is paused, and no code that copies has to know.
 *             2. Partitions are made also while removal is paused.
 * Threading:  one shard; nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_PARTITIONS_AGEING_H
#define CAIRN_SQL_CATALOG_PARTITIONS_AGEING_H

#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/partitions/periods.h"

/* The row policy in whose condition the catalogs show the options, so that a dump keeps them. It hides no row. */
#define AGEING_POLICY_NAME "cairn_ageing"

enum { AGEING_AHEAD_DEFAULT = 4, AGEING_AHEAD_MAX = 1000 };

/* These numbers are stored, but for the last. */
enum ageing_pause { AGEING_RUNS, AGEING_PAUSED_BY_OWNER, AGEING_PAUSED_BY_LOAD, AGEING_PAUSED_IN_COPY };

struct ageing {
    uint32_t policy_oid;
    struct interval every, keep; /* each is zero if it is not set */
    uint32_t ahead;              /* partitions after the current one */
    int16_t ttl_number;          /* column.number, or 0 */
    struct interval ttl_after;
    const char *zone_name;
    enum ageing_pause pause;
    uint64_t origin; /* the ageing_origin of the database in which it may remove data */
    int64_t set_us;  /* when its owner last set or resumed it */
};

/* The cluster's clock has jumped ahead. It may be wrong, so for a while removal goes by the time that it would show otherwise. */
struct clock_leap {
    int64_t at_us;   /* by the clock after the jump */
    int64_t size_us; /* 0: there was none */
};
#define LEAP_DOUBT_MAX_US HOUR_US

static inline bool interval_is_set(struct interval span) { return interval_span(span) != 0; }
static inline bool table_makes_partitions(const struct relation *table)
{
    return table->ageing != NULL && interval_is_set(table->ageing->every);
}

uint64_t ageing_origin(const struct sql_txn *txn);
enum ageing_pause ageing_pause_of(const struct sql_txn *txn, const struct relation *table);
/* Appends the options as "name=value", and returns their count. */
enum { AGEING_OPTIONS_MAX = 7 };
size_t ageing_list_options(const struct relation *table, struct arena *arena, const char *out[AGEING_OPTIONS_MAX]);
/* The time by which the table's data is removed now. */
int64_t ageing_removal_time(const struct relation *table, int64_t now_us, struct clock_leap leap);

/* ---- partitions; for a table that makes them ---- */

struct time_scale ageing_partition_scale(const struct relation *parent);
struct period partition_period(const struct relation *parent, const struct relation *partition); /* not the default */
/* The bounds for a new partition that holds the key: its period, as far as no other has that. False if one holds it already. */
bool ageing_find_gap(struct sql_names *names, const struct relation *parent, int64_t key, struct period *out);
/* The first gap from the key `from` to the last partition ahead. False if there is none. */
bool ageing_next_gap(struct sql_names *names, const struct relation *parent, int64_t now_us, int64_t from,
                     struct period *out);
/* When the partition is due; TIMESTAMP_INFINITY if it never is. The parent may be any table. */
int64_t ageing_drop_time(const struct relation *parent, const struct relation *partition);
/* The partition with this rank by age, if the table makes partitions and has so many besides the default one; else NULL. */
const struct relation *ageing_oldest(struct sql_names *names, const struct relation *parent, size_t rank);
/* Why no partition is made for a row with this key, as a sentence; NULL if one may be. */
const char *ageing_refusal(struct sql_txn *txn, const struct relation *parent, int64_t key);
/* How many partitions the table can have at a time. */
size_t ageing_partitions_max(const struct relation *parent);

/* ---- rows ---- */

/* Rows expire by ttl_column; and by `keep`, if they lie in the default partition. */
enum row_rule_kind { BY_TTL_COLUMN, BY_KEEP, ROW_RULE_KINDS };

struct row_rule {
    const struct relation *table; /* that has the options */
    const struct relation *top;   /* the rule is for its rows, and those of its partitions */
    int column;                   /* its position in `table` */
    struct time_scale scale;
    struct interval life;
};

bool ageing_row_rule(struct sql_names *names, const struct relation *table, enum row_rule_kind kind,
                     struct row_rule *out); /* false: there is none */
/* A row is due if its key is below this. */
int64_t row_rule_cutoff(const struct row_rule *rule, int64_t time);
/* Appends the oids of the tables that hold its rows. */
void row_rule_list_leaves(struct sql_names *names, const struct row_rule *rule, struct buf *out);
/* An index that gives the rows in the order of this column; or NULL. */
const struct index *ageing_index_on(const struct relation *table, int column);

#endif
