/* parquet_internal.h - the schema, the chunks and the decoders of a Parquet file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The numbers of the enums, and of the Thrift fields in this folder, are those of parquet.thrift in the specification. */
#ifndef CAIRN_FORMAT_PARQUET_PARQUET_INTERNAL_H
#define CAIRN_FORMAT_PARQUET_PARQUET_INTERNAL_H

#include "base/status.h"
#include "format/parquet/parquet.h"
#include "format/parquet/thrift.h"

#define PARQUET_MAGIC   BYTES_LIT("PAR1")
#define UNIX_EPOCH_DAYS 10957 /* from 1970 to 2000, from which SQL's dates count */

enum { PARQUET_BATCH_ROWS = 1024, DECIMAL_DIGITS_MAX = 38 };

enum physical_type {
    PHYSICAL_BOOLEAN,
    PHYSICAL_INT32,
    PHYSICAL_INT64,
    PHYSICAL_INT96,
    PHYSICAL_FLOAT,
    PHYSICAL_DOUBLE,
    PHYSICAL_BYTES,
    PHYSICAL_FIXED
};
enum repetition { REPETITION_REQUIRED, REPETITION_OPTIONAL, REPETITION_REPEATED };
enum logical_type {
    LOGICAL_NONE,
    LOGICAL_STRING,
    LOGICAL_MAP,
    LOGICAL_LIST,
    LOGICAL_ENUM,
    LOGICAL_DECIMAL,
    LOGICAL_DATE,
    LOGICAL_TIME,
    LOGICAL_TIMESTAMP,
    LOGICAL_INTERVAL, /* reserved for it; only the older annotation exists */
    LOGICAL_INTEGER,
    LOGICAL_NULL,
    LOGICAL_JSON,
    LOGICAL_UUID = 14,
    LOGICAL_FLOAT16
};
enum parquet_unit { IN_MILLIS = 1, IN_MICROS, IN_NANOS };
enum codec { CODEC_NONE, CODEC_SNAPPY, CODEC_GZIP, CODEC_LZO, CODEC_BROTLI, CODEC_LZ4_HADOOP, CODEC_ZSTD, CODEC_LZ4 };
enum page_type { PAGE_DATA, PAGE_INDEX, PAGE_DICTIONARY, PAGE_DATA_V2 };
enum page_encoding {
    PAGE_PLAIN,
    PAGE_PLAIN_DICTIONARY = 2,
    PAGE_RLE,
    PAGE_BIT_PACKED,
    PAGE_DELTA,
    PAGE_DELTA_LENGTH,
    PAGE_DELTA_BYTES,
    PAGE_RLE_DICTIONARY,
    PAGE_STREAM_SPLIT
};

/* The start of a key in the footer, before a column's name. The value is the largest scale among that column's values. */
#define SCALE_KEY "cairn.scale."

/* What the footer tells about the program that wrote the file, where programs differ in the meaning of a value. */
struct parquet_origin {
    bool is_spark, is_duckdb;
    bool julian_dates, julian_int96; /* Spark's legacy calendar, which is the Julian one before 1582-10-15 */
    const char *time_zone;           /* of that calendar; NULL: not stated */
    struct notices *notices;         /* of the file */
};

struct parquet_node {
    const char *name;
    uint64_t repetition, physical, logical, unit;
    uint64_t width; /* bytes of a value, where they are fixed */
    uint64_t precision, scale, integer_bits;
    uint64_t padding; /* of a decimal: so many zeros were appended to each value to reach `scale` */
    bool is_unsigned, is_utc;
    bool is_ordered; /* the footer says that the bounds are in the order of the type */
    const struct parquet_origin *origin;
    uint32_t type; /* of a leaf, in SQL */
    unsigned definition_level, repetition_level;
    struct parquet_node *children;
    size_t child_count;
    size_t first_leaf, leaf_count;
    bool has_id;
    int64_t id;

    /* Set by parquet_match. A child of a matched node is left out unless it has a name to be shown by. */
    bool is_matched;
    const char *shown_name;
    uint32_t shown_type; /* TYPE_NONE unless the table has widened the type */
    const char **added;  /* members that the file lacks */
    size_t added_count;
};

/* How one occurrence of a repeated node is written. */
enum occurrence { OCCURRENCE_ITSELF, OCCURRENCE_ONLY_CHILD, OCCURRENCE_MAP_ENTRY };

struct parquet_node *parquet_repeated_child(const struct parquet_node *node); /* NULL unless it is a list or a map */
enum occurrence parquet_occurrence(const struct parquet_node *parent, const struct parquet_node *repeated);

struct parquet_chunk {
    uint64_t codec, offset, length;
    uint64_t nulls;        /* 0 also if it is not known */
    struct bytes min, max; /* p is NULL where they are not known */
};

static inline bool parquet_damaged(struct sql_context *context, const char *what)
{
    return sql_fail(context->error, "22P04", "the Parquet data is damaged: %s", what);
}

/* ---- values.c ---- */

/* Reads runs and bit-packed groups: levels, dictionary indexes and booleans. */
struct run_decoder {
    struct reader in;
    unsigned bits;
    uint64_t left; /* values of the current run */
    bool packed;
    uint32_t value;
    struct bytes group; /* of a packed run */
    uint64_t bit_at;
};

struct delta_decoder {
    struct reader in;
    uint64_t miniblock_values, miniblock_count, total_left, miniblock_left, min_delta, last, bit_at;
    struct bytes widths, group; /* of the miniblocks still to come in this block; the current miniblock */
    unsigned bits;
    bool started;
};

/* The values of one page. */
struct value_decoder {
    const struct parquet_node *leaf;
    uint64_t encoding;
    struct reader in;
    uint64_t position; /* of plain booleans, and in split streams */
    struct run_decoder runs;
    struct delta_decoder deltas, prefixes;
    struct buf previous; /* PAGE_DELTA_BYTES */
    const struct value *dictionary;
    size_t dictionary_count;
};

bool runs_next(struct run_decoder *runs); /* once `left` is 0 */
bool runs_read(struct run_decoder *runs, uint32_t *out, size_t count);
/* `leaf` and the dictionary are set by the caller. */
bool values_begin(struct sql_context *context, struct value_decoder *decoder, uint64_t encoding, struct bytes data);
bool values_read(struct sql_context *context, struct value_decoder *decoder, struct value *out, size_t count);

/* ---- pages.c ---- */

/* Reads one column chunk. Set the first three fields and zero the others. */
struct page_reader {
    const struct parquet_source *source;
    const struct parquet_chunk *chunk;
    struct value_decoder values;
    uint64_t fetched;
    struct buf input, page;
    struct buf numbers; /* of the last packed column */
    size_t input_at;
    struct arena dictionary_arena;
    uint64_t left; /* entries of the current page; an entry is a value or a NULL */
    struct run_decoder definitions, repetitions;
};

/* Moves to the next page if the current one is used up, which ends the life of its values. `left` stays 0 at the end. */
bool pages_advance(struct sql_context *context, struct page_reader *pages);
void pages_deinit(struct page_reader *pages);

/* ---- packing.c ---- */

/* Whether the values of the current page need hardly more memory than the page. */
bool page_is_compact(const struct page_reader *pages);
/* Takes the next rows of the current page of a column that is not nested. They stay valid until the next call. */
bool page_pack(struct sql_context *context, struct page_reader *pages, size_t rows, struct packed_column *out);

#endif
