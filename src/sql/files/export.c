/* export.c - writes rows to files, one series of parts for each key=value directory.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/files/export.h"

#include <inttypes.h>
#include <strings.h>

#include "base/compress.h"
#include "base/hash.h"
#include "base/hex.h"
#include "base/mem.h"
#include "base/pairs.h"
#include "blob/files/tree.h"
#include "blob/rows.h"
#include "scalar/expr/heavy.h"
#include "scalar/func/types/json_build.h"
#include "scalar/value/jsonb.h"
#include "sql/catalog/txn/txn.h"
#include "sql/files/inputs.h"

enum {
    FLUSH_BYTES = 1 << 20,
    COMPRESS_BYTES = 64 << 10,
    HELD_BYTES_MAX = 256 << 20,
    EXPORTED_FILES_MAX = 10000,
    NOTED_NULL_BYTES_MAX = 256
};

static const char *const format_names[] = {"text", "csv", "json", "parquet"};
static const char *const extensions[] = {".txt", ".csv", ".jsonl", ".parquet"};
static const char *const compression_extensions[] = {"", ".gz", ".zst"};

/* One directory, and the part that is being written in it. */
struct partition {
    const char *directory; /* below the export's: "", or it ends with a slash */
    unsigned parts;
    bool is_open;
    size_t held_bytes;
    struct buf pending; /* not compressed yet */
    struct compressor *compressor;
    struct parquet_writer *parquet;
    struct content_writer *writer;
};

struct exporter {
    struct sql_txn *txn;
    struct export_options options;
    struct arena arena, scratch;
    struct file_name name;
    bool is_one_file;
    enum compression compression;
    enum parquet_codec codec;
    const char *tag;       /* in the names of the parts, to set them apart from those of other exports */
    struct buf attributes; /* of each file with rows */
    struct layout layout;
    struct input_client contents;   /* stores the bytes */
    struct blob_client transaction; /* in the session's transaction */

    struct parquet_column *columns; /* those that are in the files */
    size_t *positions, column_count;
    struct value *values;

    struct map partitions; /* by a hash of the directory */
    size_t held_bytes, file_count;
    struct buf text, directory, compressed;
};

static bool ends_with(struct bytes path, const char *end)
{
    return path.n >= strlen(end) && memcmp(path.p + path.n - strlen(end), end, strlen(end)) == 0;
}

static enum compression compression_of_path(const char *path)
{
    for (enum compression compression = COMPRESSION_GZIP; compression <= COMPRESSION_ZSTD; compression++)
        if (ends_with(bytes_str(path), compression_extensions[compression])) return compression;
    return COMPRESSION_NONE;
}

const char *export_format_of_path(const char *path)
{
    struct bytes name = bytes_of(path, strlen(path) - strlen(compression_extensions[compression_of_path(path)]));
    for (size_t i = 0; i < ARRAY_COUNT(extensions); i++)
        if (ends_with(name, extensions[i])) return format_names[i];
    return ends_with(name, ".json") ? "json" : NULL;
}

/* ---- parts ---- */

static bool transaction_ok(struct exporter *exporter, enum status st, struct sql_error *err)
{
    if (st == ST_EXISTS || st == ST_NOT_FOUND || st == ST_TOO_LARGE) return files_ok(&exporter->transaction, st, err);
    exporter->txn->data_error = exporter->transaction.err;
    return sql_txn_ok(exporter->txn, st, err);
}

static unsigned create_flags(const struct exporter *exporter)
{
    return exporter->options.mode == EXPORT_OVERWRITE ? CREATE_MAY_REPLACE : 0;
}

static bool add_file(struct exporter *exporter, const char *name, struct file *file, struct sql_error *err)
{
    struct blob_client *client = &exporter->transaction;
    if (exporter->is_one_file)
        return transaction_ok(exporter, tree_add_new_file(client, exporter->name, file, create_flags(exporter)), err);
    const char *path = arena_printf(&exporter->arena, "%s/%s", exporter->name.path, name);
    if (++exporter->file_count > EXPORTED_FILES_MAX) {
        sql_error_set(err, "54000", "COPY would write more than %d files", EXPORTED_FILES_MAX);
        return sql_hint(err, "Sort the rows by the columns of PARTITION_BY, or choose columns with fewer values.");
    }
    enum status st = name_check_path(path, &client->err);
    if (st != ST_OK) return files_ok(client, st, err);
    st = content_adopt(client, file->extents);
    if (st == ST_OK) st = tree_add_file(client, (struct file_name){exporter->name.bucket, path}, file);
    return transaction_ok(exporter, st, err);
}

static bool flush(struct exporter *exporter, struct partition *partition, bool last, struct sql_error *err)
{
    if (partition->writer == NULL) partition->writer = content_writer_new(&exporter->contents.files, exporter->layout);
    struct bytes rest = buf_view(&partition->pending);
    size_t piece_max = partition->compressor != NULL ? 2 * COMPRESS_BYTES : 2 * FLUSH_BYTES;
    enum status st;
    do {
        struct bytes piece = bytes_of(rest.p, MIN(rest.n, piece_max));
        rest = piece.n < rest.n ? bytes_of(rest.p + piece.n, rest.n - piece.n) : (struct bytes){0};
        if (partition->compressor != NULL) {
            buf_clear(&exporter->compressed);
            compressor_write(partition->compressor, piece, last && rest.n == 0, &exporter->compressed);
            piece = buf_view(&exporter->compressed);
        }
        st = piece.n != 0 ? content_write(partition->writer, piece) : ST_OK;
        if (st == ST_OK && rest.n != 0 && !sql_txn_poll(exporter->txn, err)) return false;
    } while (st == ST_OK && rest.n != 0);
    buf_clear_keep(&partition->pending, (size_t)2 * FLUSH_BYTES);
    return files_ok(&exporter->contents.files, st, err);
}

static void begin_part(struct exporter *exporter, struct partition *partition)
{
    const struct export_options *options = &exporter->options;
    partition->is_open = true;
    if (exporter->compression != COMPRESSION_NONE) partition->compressor = compressor_new(exporter->compression);
    if (options->format == EXPORT_PARQUET)
        partition->parquet = parquet_writer_new(exporter->columns, exporter->column_count, exporter->codec);
    for (size_t i = 0; options->header && i < exporter->column_count; i++) {
        copy_put_field(options->fields, bytes_str(exporter->columns[i].name), false, &partition->pending);
        buf_put_u8(&partition->pending, i + 1 < exporter->column_count ? options->fields->delimiter : '\n');
    }
}

/* A blob that the transaction has adopted is still collected if that does not commit. */
static void release_part(struct exporter *exporter, struct partition *partition, bool adopted)
{
    content_writer_free(partition->writer, adopted);
    parquet_writer_free(partition->parquet);
    compressor_free(partition->compressor);
    buf_deinit(&partition->pending);
    exporter->held_bytes -= partition->held_bytes;
    *partition = (struct partition){partition->directory, partition->parts + 1};
}

static bool end_part(struct exporter *exporter, struct partition *partition, struct sql_error *err)
{
    struct sql_context context = sql_txn_local_context(exporter->txn, &exporter->scratch, err);
    struct extent extent;
    if ((partition->parquet != NULL && !parquet_writer_finish(partition->parquet, &context, &partition->pending)) ||
        !flush(exporter, partition, true, err) ||
        !files_ok(&exporter->contents.files, content_finish(partition->writer, &extent), err))
        return false;
    buf_clear(&exporter->text);
    if (extent.size != 0) extent_put(&exporter->text, &extent);
    struct file file = {
        .size = extent.size, .attributes = buf_view(&exporter->attributes), .extents = buf_view(&exporter->text)};
    struct digest_value md5 = content_digest(partition->writer, DIGEST_MD5);
    hex_format(digest_view(&md5), file.etag);
    bool ok = add_file(exporter,
                       arena_printf(&exporter->scratch, "%spart-%05u%s%s%s", partition->directory, partition->parts,
                                    exporter->tag, extensions[exporter->options.format],
                                    compression_extensions[exporter->compression]),
                       &file, err);
    release_part(exporter, partition, ok);
    return ok;
}

static bool end_largest_part(struct exporter *exporter, struct sql_error *err)
{
    struct partition *largest = NULL;
    uint64_t hash;
    void *other;
    for (size_t at = 0; map_each(&exporter->partitions, &at, &hash, &other);)
        if (largest == NULL || ((struct partition *)other)->held_bytes > largest->held_bytes) largest = other;
    return largest == NULL || end_part(exporter, largest, err);
}

/* Of exporter->directory. */
static struct partition *find_partition(struct exporter *exporter)
{
    struct bytes directory = buf_view(&exporter->directory);
    for (uint64_t hash = directory.n != 0 ? hash64(directory, 0) : 0;; hash++) {
        struct partition *partition = map_get(&exporter->partitions, hash);
        if (partition == NULL) {
            partition = ARENA_NEW(&exporter->arena, struct partition);
            partition->directory = arena_string(&exporter->arena, directory);
            map_set(&exporter->partitions, hash, partition);
        }
        if (bytes_equal(bytes_str(partition->directory), directory)) return partition;
    }
}

/* ---- rows ---- */

bool export_put_field(struct sql_context *context, const struct copy_format *format, uint32_t type, struct value value,
                      bool force_quote, struct buf *out)
{
    if (value.null) {
        buf_put_bytes(out, format->null_text);
        return true;
    }
    if (type_category(type) == 'S') {
        copy_put_field(format, value_view(value), force_quote, out);
        return true;
    }
    size_t start = out->n;
    if (!value_to_text(context, type, value, out)) return false;
    struct bytes text = out->n > start
                            ? bytes_of(arena_copy(context->arena, out->p + start, out->n - start), out->n - start)
                            : BYTES_LIT("");
    out->n = start;
    copy_put_field(format, text, force_quote, out);
    return true;
}

/* This and put_object may run on a worker. */
static bool put_fields(struct sql_context *context, const void *ctx, struct buf *out)
{
    const struct exporter *exporter = ctx;
    const struct copy_format *format = exporter->options.fields;
    for (size_t i = 0; i < exporter->column_count; i++) {
        if (!export_put_field(context, format, exporter->columns[i].type, exporter->values[i],
                              exporter->options.force_quote[exporter->positions[i]], out))
            return false;
        buf_put_u8(out, i + 1 < exporter->column_count ? format->delimiter : '\n');
    }
    return true;
}

static bool put_object(struct sql_context *context, const void *ctx, struct buf *out)
{
    const struct exporter *exporter = ctx;
    size_t start = out->n;
    for (size_t i = 0; i < exporter->column_count; i++) {
        buf_put_u8(out, i == 0 ? '{' : ',');
        json_quote(bytes_str(exporter->columns[i].name), out);
        buf_put_u8(out, ':');
        if (!value_to_json(context, exporter->columns[i].type, exporter->values[i], out)) return false;
    }
    for (size_t i = start; i < out->n; i++) /* a value of type json keeps its white space */
        if (out->p[i] == '\n') out->p[i] = ' ';
    buf_put_bytes(out, BYTES_LIT("}\n"));
    return true;
}

static bool choose_directory(struct exporter *exporter, struct sql_context *context, const struct value *row)
{
    buf_clear(&exporter->directory);
    for (size_t i = 0; i < exporter->options.partition_count; i++) {
        size_t position = exporter->options.partition_by[i];
        const struct parquet_column *column = &exporter->options.columns[position];
        buf_clear(&exporter->text);
        if (row[position].null) output_put_directory(column->name, row[position], &exporter->directory);
        else if (column->type == TYPE_BOOL)
            output_put_directory(column->name, value_string(row[position].i != 0 ? "true" : "false"),
                                 &exporter->directory);
        else if (!value_to_text(context, column->type, row[position], &exporter->text)) return false;
        else output_put_directory(column->name, value_bytes(buf_view(&exporter->text)), &exporter->directory);
    }
    if (exporter->directory.n > FILE_PATH_MAX)
        return sql_fail(context->error, "54000", "the values of PARTITION_BY make a path of more than %u bytes",
                        FILE_PATH_MAX);
    return exporter->partitions.count <= EXPORTED_FILES_MAX ||
           sql_fail(context->error, "54000", "PARTITION_BY makes more than %d directories", EXPORTED_FILES_MAX);
}

bool export_row(struct exporter *exporter, const struct value *row, struct sql_error *err)
{
    arena_reset(&exporter->scratch);
    struct sql_context context = sql_txn_local_context(exporter->txn, &exporter->scratch, err);
    if (!choose_directory(exporter, &context, row)) return false;
    struct partition *partition = find_partition(exporter);
    if (!partition->is_open) begin_part(exporter, partition);
    size_t bytes = 0;
    for (size_t i = 0; i < exporter->column_count; i++) {
        exporter->values[i] = row[exporter->positions[i]];
        bytes += exporter->values[i].n;
    }
    bool ok = partition->parquet != NULL
                  ? parquet_write(partition->parquet, &context, exporter->values, &partition->pending)
                  : heavy_put(&context, bytes, exporter->options.format == EXPORT_JSON ? put_object : put_fields,
                              exporter, &partition->pending);
    size_t flush_bytes = partition->compressor != NULL ? COMPRESS_BYTES : FLUSH_BYTES;
    if (!ok || (partition->pending.n >= flush_bytes && !flush(exporter, partition, false, err))) return false;
    exporter->held_bytes -= partition->held_bytes;
    partition->held_bytes = partition->pending.cap + (partition->writer != NULL ? CONTENT_WRITER_BYTES : 0) +
                            (partition->compressor != NULL ? COMPRESSOR_BYTES_MAX : 0) +
                            (partition->parquet != NULL ? parquet_writer_held_bytes(partition->parquet) : 0);
    exporter->held_bytes += partition->held_bytes;
    return exporter->is_one_file || exporter->held_bytes <= HELD_BYTES_MAX || end_largest_part(exporter, err);
}

/* ---- the export ---- */

static bool choose_columns(struct exporter *exporter, struct sql_error *err)
{
    const struct export_options *options = &exporter->options;
    exporter->columns = ARENA_ARRAY(&exporter->arena, struct parquet_column, options->column_count);
    exporter->positions = ARENA_ARRAY(&exporter->arena, size_t, options->column_count);
    exporter->values = ARENA_ARRAY(&exporter->arena, struct value, options->column_count);
    for (size_t i = 0; i < options->column_count; i++) {
        bool is_directory = false;
        for (size_t k = 0; k < options->partition_count; k++) is_directory |= options->partition_by[k] == i;
        for (size_t k = 0; options->format >= EXPORT_JSON && k < i; k++)
            if (strcmp(options->columns[k].name, options->columns[i].name) == 0)
                return sql_fail(err, "42701", "column \"%s\" specified more than once", options->columns[i].name);
        if (is_directory) continue;
        exporter->positions[exporter->column_count] = i;
        exporter->columns[exporter->column_count++] = options->columns[i];
    }
    return exporter->column_count != 0 || sql_fail(err, "42P10", "the files need a column that is not in PARTITION_BY");
}

static bool choose_compression(struct exporter *exporter, struct sql_error *err)
{
    static const struct {
        const char *name;
        enum parquet_codec codec;
        enum compression stream;
    } codecs[] = {{"snappy", PARQUET_SNAPPY},
                  {"zstd", PARQUET_ZSTD, COMPRESSION_ZSTD},
                  {"gzip", PARQUET_GZIP, COMPRESSION_GZIP},
                  {"none", PARQUET_UNCOMPRESSED, COMPRESSION_NONE}};
    static const char *const unsupported[] = {".bz2", ".xz", ".zip", ".lz4", ".snappy", ".br"};
    const char *path = exporter->options.path;
    for (size_t i = 0; i < ARRAY_COUNT(unsupported); i++)
        if (ends_with(bytes_str(path), unsupported[i]))
            return sql_fail(err, "0A000", "COPY can't write %s files: end the path with .gz or .zst", unsupported[i]);
    exporter->compression = compression_of_path(path);
    bool is_parquet = exporter->options.format == EXPORT_PARQUET;
    if (is_parquet && exporter->compression != COMPRESSION_NONE)
        return sql_fail(err, "0A000", "Parquet compresses its own pages: end the path with .parquet");
    if (exporter->options.compression == NULL) return true;
    size_t i = 0;
    while (i < ARRAY_COUNT(codecs) && strcasecmp(codecs[i].name, exporter->options.compression) != 0) i++;
    if (i == ARRAY_COUNT(codecs) || (!is_parquet && codecs[i].codec == PARQUET_SNAPPY))
        return sql_fail(err, "22023", "COMPRESSION must be zstd, gzip, none or, for Parquet, snappy");
    exporter->codec = codecs[i].codec;
    if (is_parquet) return true;
    bool agrees = !exporter->is_one_file || exporter->compression == codecs[i].stream;
    exporter->compression = codecs[i].stream;
    return agrees || sql_fail(err, "22023", "COMPRESSION differs from what the path's extension says");
}

static void note_csv_layout(struct exporter *exporter)
{
    const struct export_options *options = &exporter->options;
    const struct copy_format *fields = options->fields;
    if (options->format != EXPORT_CSV) return;
    pairs_put(&exporter->attributes, ATTRIBUTE_CSV,
              arena_printf(&exporter->arena, "%c%c%c%c%.*s", options->header ? 'H' : 'N', fields->delimiter,
                           fields->quote, fields->escape,
                           fields->null_text.n <= NOTED_NULL_BYTES_MAX ? (int)fields->null_text.n : 0,
                           (const char *)fields->null_text.p));
}

/* The bucket must exist, so that a path meant for the server's own disk is an error. */
static bool prepare_target(struct exporter *exporter, struct sql_error *err)
{
    struct bucket bucket;
    if (!files_resolve(&exporter->contents, &exporter->arena, exporter->options.path, MAY_WRITE, &exporter->name, err))
        return false;
    if (name_is_outside(exporter->name)) return sql_unsupported(err, "writing to an outside bucket");
    if (!files_ok(&exporter->contents.files, bucket_get(&exporter->contents.files, exporter->name.bucket, &bucket),
                  err))
        return sql_hint(err, "COPY writes to the cluster's files. For a file of your own machine, use psql's \\copy.");
    file_deinit(&bucket.root);
    enum export_mode mode = exporter->options.mode;
    struct blob_client *files = &exporter->contents.files;
    if (mode == EXPORT_CREATE || exporter->is_one_file)
        return (mode != EXPORT_APPEND || sql_fail(err, "0A000", "APPEND needs a directory, and not a file")) &&
               files_ok(files, tree_prepare(files, exporter->name, create_flags(exporter), &exporter->layout), err) &&
               (exporter->is_one_file ||
                transaction_ok(exporter, tree_add_directory(&exporter->transaction, exporter->name), err));
    if (exporter->name.path[0] == 0)
        return sql_fail(err, "22023", "APPEND and OVERWRITE need a directory within the bucket");
    uint64_t random;
    blob_random(files, &random, sizeof random);
    exporter->tag = arena_printf(&exporter->arena, "-%016" PRIx64, random);
    exporter->layout = bucket.layout;
    return transaction_ok(exporter,
                          tree_reuse_directory(&exporter->transaction, exporter->name, mode == EXPORT_OVERWRITE), err);
}

bool export_open(struct sql_txn *txn, const struct export_options *options, struct exporter **out,
                 struct sql_error *err)
{
    struct exporter *exporter = *out = mem_zalloc(sizeof *exporter);
    exporter->txn = txn;
    exporter->options = *options;
    exporter->tag = "";
    exporter->is_one_file = options->partition_count == 0 && (export_format_of_path(options->path) != NULL ||
                                                              compression_of_path(options->path) != COMPRESSION_NONE);
    note_csv_layout(exporter);
    files_connect(&txn->runtime, &exporter->contents);
    files_join(&exporter->contents, &exporter->transaction);
    return sql_txn_check_writable(txn, "COPY TO files", err) && choose_columns(exporter, err) &&
           choose_compression(exporter, err) && prepare_target(exporter, err);
}

bool export_finish(struct exporter *exporter, struct sql_error *err)
{
    uint64_t hash;
    void *partition;
    if (exporter->partitions.count == 0 && exporter->options.partition_count == 0)
        begin_part(exporter, find_partition(exporter));
    for (size_t at = 0; map_each(&exporter->partitions, &at, &hash, &partition);)
        if (((struct partition *)partition)->is_open && !end_part(exporter, partition, err)) return false;
    if (exporter->options.mode == EXPORT_APPEND) return true; /* so that appends share no key, and never conflict */
    return exporter->is_one_file || add_file(exporter, "_SUCCESS", &(struct file){.etag = FILE_EMPTY_ETAG}, err);
}

void export_close(struct exporter *exporter)
{
    uint64_t hash;
    void *partition;
    for (size_t at = 0; map_each(&exporter->partitions, &at, &hash, &partition);)
        release_part(exporter, partition, false);
    map_deinit(&exporter->partitions);
    files_disconnect(&exporter->contents);
    buf_deinit(&exporter->text);
    buf_deinit(&exporter->directory);
    buf_deinit(&exporter->compressed);
    buf_deinit(&exporter->attributes);
    arena_deinit(&exporter->arena);
    arena_deinit(&exporter->scratch);
    mem_free(exporter);
}
