/* control_copy.c - the catalog's copy on disk.
 * SPDX-License-Identifier: Apache-2.0
 *
 * magic u32 | format u32 | records: size u32 | crc32c u32, begun with the record's place, of size and delta | delta
 *
 * The first delta is from epoch 0; what is new is appended. A record of size 0 seals those before it: it is written when they are on
 * the disk. So one that can't be read was torn, and never counted, if nothing that can be read follows; else it is damaged. */
#include <stdio.h>

#include "base/hash.h"
#include "base/mem.h"
#include "cluster/control/control_copy.h"

#define COPY_MAGIC    0x4e524943u /* "CIRN" */
#define HEAD_BYTES    8u
#define RECORD_BYTES  8u
#define APPENDED_MIN  (64u << 10) /* the file is not made anew before so much was appended */
#define COPY_SIZE_MAX (256u << 20)

/* The format rises with the cluster version, so an older binary refuses the directory before it opens a store. */
static uint32_t format_of(uint32_t cluster_version) { return 7 + cluster_version; }

/* This binary saves a catalog below version 6 only in the migration. It then logs what such a cluster must not have, so no earlier release
 * may open the directory before the version has risen. */
#define MARKED_FORMAT format_of(CLUSTER_VERSION_7)

static uint32_t sum(uint64_t at, const uint8_t *record, size_t size)
{
    return crc32c(crc32c((uint32_t)at, record, 4), record + RECORD_BYTES, size);
}

/* What the catalog has that one of epoch `since` has not, as the record at that place of the file. */
static void put_record(const struct catalog *c, uint64_t since, uint64_t at, struct buf *out)
{
    size_t begin = out->n;
    buf_put_u64(out, 0);
    if (c != NULL) catalog_encode(c, since, out);
    uint8_t *record = out->p + begin;
    size_t size = out->n - begin - RECORD_BYTES;
    put_u32(record, (uint32_t)size);
    put_u32(record + 4, sum(at, record, size));
}

/* The seal is written once what it seals is on the disk. */
static enum status write_and_seal(struct env_file *f, struct buf *b, uint64_t at, uint64_t *out_end, struct error *err)
{
    uint64_t end = at + b->n;
    enum status st = env_file_write(f, at, b->p, b->n, err);
    if (st == ST_OK) st = env_file_sync(f, err);
    buf_clear(b);
    put_record(NULL, 0, end, b);
    if (st == ST_OK) st = env_file_write(f, end, b->p, b->n, err);
    if (st == ST_OK) st = env_file_sync(f, err);
    *out_end = end + b->n;
    return st;
}

static enum status save_whole(struct env *env, const char *dir, const struct catalog *c, uint64_t *out_size,
                              struct error *err)
{
    char path[600], tmp[620];
    struct buf b = {0};
    struct env_file *f = NULL;
    snprintf(path, sizeof path, "%s/catalog", dir);
    snprintf(tmp, sizeof tmp, "%s/catalog.new", dir);
    buf_put_u32(&b, COPY_MAGIC);
    buf_put_u32(&b, c->cluster_version < CLUSTER_VERSION_6 ? MARKED_FORMAT : format_of(c->cluster_version));
    put_record(c, 0, HEAD_BYTES, &b);
    enum status st = env_exists(env, tmp) ? env_unlink(env, tmp, err) : ST_OK;
    if (st == ST_OK) st = env_file_open(env, tmp, ENV_CREATE, &f, err);
    if (st == ST_OK) st = write_and_seal(f, &b, 0, out_size, err);
    env_file_close(f);
    if (st == ST_OK) st = env_rename(env, tmp, path, err);
    if (st == ST_OK) st = env_dir_sync(env, dir, err);
    buf_deinit(&b);
    return st;
}

enum status control_save(struct env *env, const char *dir, const struct catalog *c, struct error *err)
{
    uint64_t unused;
    return save_whole(env, dir, c, &unused, err);
}

void control_copy_close(struct control_copy *k)
{
    env_file_close(k->file);
    *k = (struct control_copy){0};
}

/* After any failure it is not known what is in the file: it is made anew. */
enum status control_copy_save(struct control_copy *k, struct env *env, const char *dir, const struct catalog *c,
                              struct error *err)
{
    char path[600];
    struct buf b = {0};
    enum status st = ST_OK;
    if (k->file == NULL || k->cluster_version != c->cluster_version ||
        k->size > k->whole + k->whole / 2 + APPENDED_MIN) {
        control_copy_close(k);
        snprintf(path, sizeof path, "%s/catalog", dir);
        st = save_whole(env, dir, c, &k->whole, err);
        k->size = k->whole;
        k->cluster_version = c->cluster_version;
        if (st == ST_OK) st = env_file_open(env, path, ENV_WRITE, &k->file, err);
    } else {
        put_record(c, k->epoch, k->size, &b);
        st = write_and_seal(k->file, &b, k->size, &k->size, err);
        buf_deinit(&b);
    }
    if (st == ST_OK) k->epoch = c->epoch;
    else control_copy_close(k);
    return st;
}

/* False: no record can be read there. */
static bool read_record(struct bytes file, uint64_t at, struct bytes *out)
{
    if (at + RECORD_BYTES > file.n) return false;
    const uint8_t *record = file.p + at;
    uint32_t size = get_u32(record);
    if (size > file.n - at - RECORD_BYTES || get_u32(record + 4) != sum(at, record, size)) return false;
    *out = bytes_of(record + RECORD_BYTES, size);
    return true;
}

static bool sealed_after(struct bytes file, uint64_t at)
{
    struct bytes seal;
    for (; at + RECORD_BYTES <= file.n; at++)
        if (get_u32(file.p + at) == 0 && read_record(file, at, &seal)) return true;
    return false;
}

/* ST_CORRUPT: a record that counted can't be read, or none can. */
static enum status read_records(struct bytes file, struct catalog *c)
{
    struct bytes delta;
    uint64_t at = HEAD_BYTES;
    enum status st = ST_OK;
    for (; st == ST_OK && read_record(file, at, &delta); at += RECORD_BYTES + delta.n)
        if (delta.n != 0) st = catalog_merge(c, delta);
    if (st == ST_OK && (at == HEAD_BYTES || sealed_after(file, at))) st = ST_CORRUPT;
    return st;
}

enum status control_copy_is_marked(struct env *env, const char *dir, bool *out, struct error *err)
{
    char path[600];
    uint8_t head[HEAD_BYTES];
    struct env_file *f = NULL;
    snprintf(path, sizeof path, "%s/catalog", dir);
    enum status st = env_file_open(env, path, ENV_READ, &f, err);
    if (st == ST_OK) st = env_file_read(f, 0, head, sizeof head, err);
    env_file_close(f);
    bool is_marked = st == ST_OK && get_u32(head + 4) >= MARKED_FORMAT;
    /* A killed process may have renamed the file without syncing the directory. */
    if (is_marked) st = env_dir_sync(env, dir, err);
    if (st == ST_OK) *out = is_marked;
    return st;
}

enum status control_load(struct env *env, const char *dir, struct catalog **out, struct error *err)
{
    char path[600];
    struct env_file *f = NULL;
    struct buf b = {0};
    uint64_t size = 0;
    snprintf(path, sizeof path, "%s/catalog", dir);
    if (!env_exists(env, path)) return ST_NOT_FOUND;
    enum status st = env_file_open(env, path, ENV_READ, &f, err);
    if (st == ST_OK) st = env_file_size(f, &size, err);
    if (st == ST_OK && (size < HEAD_BYTES || size > COPY_SIZE_MAX))
        st = error_set(err, ST_CORRUPT, "'%s' has %llu bytes, which no catalog has", path, (unsigned long long)size);
    if (st == ST_OK) st = env_file_read(f, 0, buf_extend(&b, size), size, err);
    env_file_close(f);
    uint32_t oldest = format_of(CLUSTER_VERSION_1), newest = format_of(CLUSTER_VERSION_NEWEST);
    if (st == ST_OK && get_u32(b.p) == COPY_MAGIC && (get_u32(b.p + 4) < oldest || get_u32(b.p + 4) > newest))
        st = error_set(err, ST_VERSION, "'%s' has format %u; this build reads formats %u to %u: use the %s cairn", path,
                       get_u32(b.p + 4), oldest, newest, get_u32(b.p + 4) > newest ? "newer" : "older");
    struct catalog *c = catalog_new();
    if (st == ST_OK) st = get_u32(b.p) == COPY_MAGIC ? read_records(buf_view(&b), c) : ST_CORRUPT;
    if (st == ST_CORRUPT && err->text[0] == 0)
        error_set(err, ST_CORRUPT,
                  "'%s' is damaged: its checksum does not match. Stop, move the file away and start "
                  "again with --join to fetch the catalog from another node",
                  path);
    else if (st != ST_OK && err->text[0] == 0) error_set(err, st, "'%s' can't be read (%s)", path, status_name(st));
    buf_deinit(&b);
    if (st == ST_OK) *out = c;
    else catalog_unref(c);
    return st;
}
