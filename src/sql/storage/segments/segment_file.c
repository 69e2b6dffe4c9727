/* segment_file.c - writes and reads the files of column segments.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   offset  size
 *   0       8     "CAIRNCO1"
 *   8       4     the size of the header's rest
 *   12      4     its CRC32C
 *   16            id u64 | table key lp | lo lp | hi lp | rows varint | columns varint | for each of them, for the keys and for
 *                 the versions: size u32, CRC32C u32
 *                 then those columns (scalar/column/column_bytes.h), one after another
 *
 * A file's name is its id in hexadecimal, and ".columns". */
#include "sql/storage/segments/segment_file.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/mem.h"
#include "env/descriptors.h"
#include "scalar/column/column_bytes.h"

#define MAGIC "CAIRNCO1"
enum { FRONT_BYTES = 16, HEADER_BYTES_MAX = 1 << 20, COLUMNS_MAX = 4096, NAME_BYTES = 32, PATH_BYTES = 640 };

static size_t place_count(const struct segment_header *header) { return header->column_count + SEGMENT_OWN_COLUMNS; }

static void name_of(uint64_t id, char out[NAME_BYTES]) { snprintf(out, NAME_BYTES, "%016" PRIx64 ".columns", id); }

static void path_of(const char *dir, uint64_t id, char out[PATH_BYTES])
{
    char name[NAME_BYTES];
    name_of(id, name);
    snprintf(out, PATH_BYTES, "%s/%s", dir, name);
}

static enum status open_file(struct env *env, const char *path, enum env_open_mode mode, struct env_file **out,
                             struct error *err)
{
    if (!descriptors_allow(DESCRIPTOR_WORK)) return error_set(err, ST_OVERLOADED, DESCRIPTORS_SHORT_TEXT);
    return env_file_open(env, path, mode, out, err);
}

static uint32_t checksum_of(const struct segment_header *header, size_t column, const struct buf *encoded)
{
    return crc32c((uint32_t)(header->id + column), encoded->p, encoded->n);
}

/* ---- the header ---- */

void segment_header_deinit(struct segment_header *header)
{
    buf_deinit(&header->table_key);
    buf_deinit(&header->lo);
    buf_deinit(&header->hi);
    mem_free(header->places);
    *header = (struct segment_header){0};
}

static void put_header(const struct segment_header *header, struct buf *out)
{
    buf_put_bytes(out, BYTES_LIT(MAGIC));
    buf_put_u64(out, 0);
    buf_put_u64(out, header->id);
    buf_put_lp(out, buf_view(&header->table_key));
    buf_put_lp(out, buf_view(&header->lo));
    buf_put_lp(out, buf_view(&header->hi));
    buf_put_varint(out, header->row_count);
    buf_put_varint(out, header->column_count);
    for (size_t c = 0; c < place_count(header); c++) {
        buf_put_u32(out, header->places[c].size);
        buf_put_u32(out, header->places[c].checksum);
    }
    put_u32(out->p + 8, (uint32_t)(out->n - FRONT_BYTES));
    put_u32(out->p + 12, crc32c(0, out->p + FRONT_BYTES, out->n - FRONT_BYTES));
}

bool segment_header_decode(struct bytes encoded, struct segment_header *out)
{
    struct reader in = reader_of(encoded);
    *out = (struct segment_header){.id = reader_u64(&in), .header_bytes = FRONT_BYTES + encoded.n};
    buf_put_bytes(&out->table_key, reader_lp(&in));
    buf_put_bytes(&out->lo, reader_lp(&in));
    buf_put_bytes(&out->hi, reader_lp(&in));
    out->row_count = reader_varint(&in);
    out->column_count = reader_varint(&in);
    bool ok = out->row_count != 0 && out->row_count <= PACKED_ROWS_MAX && out->column_count <= COLUMNS_MAX &&
              (out->hi.n == 0 || bytes_compare(buf_view(&out->lo), buf_view(&out->hi)) < 0);
    uint64_t offset = 0;
    if (ok) out->places = mem_alloc(place_count(out) * sizeof *out->places);
    for (size_t c = 0; ok && c < place_count(out); offset += out->places[c++].size) {
        out->places[c] = (struct column_place){offset, reader_u32(&in)};
        out->places[c].checksum = reader_u32(&in);
        ok = c < out->column_count || out->places[c].size != 0;
    }
    out->file_bytes = out->header_bytes + offset;
    if (ok && reader_done(&in)) return true;
    segment_header_deinit(out);
    return false;
}

/* ---- writing ---- */

/* An encrypted file is written from front to back, so the columns are encoded before the header is written. */
enum status segment_file_write(struct env *env, const char *dir, struct segment_header *header,
                               const struct column_segment *segment, struct error *err)
{
    struct buf front = {0}, column = {0}, columns = {0};
    struct env_file *file = NULL;
    char path[PATH_BYTES];
    header->row_count = segment->row_count;
    header->column_count = segment->column_count;
    header->places = mem_zalloc(place_count(header) * sizeof *header->places);
    buf_reserve(&columns, segment->bytes);
    for (size_t c = 0; c < place_count(header); c++) {
        buf_clear(&column);
        if (segment->has[c]) packed_column_encode(&segment->columns[c], segment->row_count, &column);
        header->places[c] = (struct column_place){columns.n, (uint32_t)column.n, checksum_of(header, c, &column)};
        buf_put_bytes(&columns, buf_view(&column));
    }
    put_header(header, &front);
    header->header_bytes = front.n;
    header->file_bytes = front.n + columns.n;
    path_of(dir, header->id, path);
    enum status st = env_exists(env, dir) ? ST_OK : env_dir_create(env, dir, err);
    if (st == ST_OK) st = open_file(env, path, ENV_CREATE, &file, err);
    if (st == ST_OK) st = env_file_write(file, 0, front.p, front.n, err);
    if (st == ST_OK) st = env_file_write(file, front.n, columns.p, columns.n, err);
    env_file_close(file);
    if (st != ST_OK) segment_file_remove(env, dir, header->id);
    buf_deinit(&front);
    buf_deinit(&column);
    buf_deinit(&columns);
    return st;
}

void segment_file_remove(struct env *env, const char *dir, uint64_t id)
{
    char path[PATH_BYTES];
    path_of(dir, id, path);
    (void)env_unlink(env, path, NULL);
}

/* ---- reading ---- */

static enum status read_into(struct env_file *file, uint64_t offset, size_t size, struct buf *out, struct error *err)
{
    buf_clear(out);
    return env_file_read(file, offset, buf_extend(out, size), size, err);
}

enum status segment_file_read_header(struct env *env, const char *dir, const char *name, struct segment_header *out,
                                     struct error *err)
{
    struct env_file *file = NULL;
    struct buf rest = {0};
    uint8_t front[FRONT_BYTES] = {0};
    uint64_t size = 0;
    char path[PATH_BYTES], own_name[NAME_BYTES];
    snprintf(path, sizeof path, "%s/%.64s", dir, name);
    *out = (struct segment_header){0};
    enum status st = open_file(env, path, ENV_READ, &file, err);
    if (st == ST_OK) st = env_file_size(file, &size, err);
    if (st == ST_OK) st = env_file_read(file, 0, front, sizeof front, err);
    bool ok = st == ST_OK && memcmp(front, MAGIC, 8) == 0 && get_u32(front + 8) - 1 < HEADER_BYTES_MAX;
    if (ok) st = read_into(file, FRONT_BYTES, get_u32(front + 8), &rest, err);
    ok = ok && st == ST_OK && crc32c(0, rest.p, rest.n) == get_u32(front + 12) &&
         segment_header_decode(buf_view(&rest), out);
    name_of(out->id, own_name);
    if (st == ST_OK && (!ok || size != out->file_bytes || strcmp(name, own_name) != 0))
        st = error_set(err, ST_CORRUPT, "'%.200s' is incomplete or damaged", path);
    if (st != ST_OK) segment_header_deinit(out);
    env_file_close(file);
    buf_deinit(&rest);
    return st;
}

enum status segment_file_read_columns(struct env *env, const char *dir, const struct segment_header *header,
                                      const bool *wanted, struct packed_column *out, struct error *err)
{
    struct env_file *file = NULL;
    struct buf encoded = {0};
    char path[PATH_BYTES];
    path_of(dir, header->id, path);
    enum status st = open_file(env, path, ENV_READ, &file, err);
    for (size_t c = 0; st == ST_OK && c < place_count(header); c++) {
        const struct column_place *place = &header->places[c];
        if (!wanted[c]) continue;
        st = read_into(file, header->header_bytes + place->offset, place->size, &encoded, err);
        if (st == ST_OK && (checksum_of(header, c, &encoded) != place->checksum ||
                            !packed_column_decode(buf_view(&encoded), header->row_count, &out[c])))
            st = error_set(err, ST_CORRUPT, "'%.200s' is damaged", path);
    }
    for (size_t c = 0; st != ST_OK && c < place_count(header); c++) packed_column_deinit(&out[c]);
    env_file_close(file);
    buf_deinit(&encoded);
    return st;
}
