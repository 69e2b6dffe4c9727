/* analyze.h - makes a table's statistics from a sample of its rows, and their stored form.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: analyze_table and analyze_first_rows block the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_ANALYZE_H
#define CAIRN_SQL_STORAGE_ANALYZE_H

#include "sql/catalog/txn/txn.h"

/* Those from before cluster version 3 have only `rows` and the columns' counts. */
struct stored_statistics {
    bool has_distributions;
    uint64_t rows;         /* when the table was sampled */
    hlc_t sampled_at;      /* the sample holds the commits up to about this time */
    uint64_t changed_rows; /* that shards have reported since */
    int64_t net_rows;      /* likewise: inserted less deleted */
    struct bytes columns;  /* for statistics_next_column */
};
bool statistics_decode(struct bytes stored, struct stored_statistics *out); /* `out` borrows */
void statistics_encode(const struct stored_statistics *statistics, struct buf *out);

struct stored_column {
    int16_t number;
    uint64_t distinct, nulls;
    struct bytes distribution; /* value/distribution.h */
};
bool statistics_next_column(const struct stored_statistics *statistics, struct reader *columns,
                            struct stored_column *out);

/* Keys, each lp, that divide a large table's rows into equal pieces for the workers of a query. Empty if it is small. */
struct bytes statistics_piece_keys(const struct stored_statistics *statistics);
bool statistics_lack_pieces(const struct stored_statistics *statistics,
                            const struct relation *table); /* an earlier release made them */

/* Both append the stored form. analyze_table rests for pause_ns before each read. */
enum status analyze_table(struct data_session *data, const struct sql_database *database, const struct relation *table,
                          uint64_t pause_ns, struct buf *out, struct error *err);
/* About how many rows the table has, from a sample of its keys. */
enum status analyze_count_rows(struct data_session *data, const struct sql_database *database,
                               const struct relation *table, double *out, struct error *err);
/* For a table that may be small: one read. If there are rows_max rows, the result has no distributions. */
enum status analyze_first_rows(struct data_session *data, const struct sql_database *database,
                               const struct relation *table, size_t rows_max, struct buf *out, struct error *err);

#endif
