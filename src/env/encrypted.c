/* encrypted.c - an env_file that keeps its content encrypted in another one.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "base/mem.h"
#include "env/encrypted_internal.h"
#include "env/file_cipher.h"

enum {
    HEADER = CIPHER_HEADER_BYTES,
    PAGE = CIPHER_PAGE_BYTES,
    PIECE_BYTES = 2 << 20, /* that pass through a buffer at a time */
};

struct encrypted_file {
    struct env_file base;
    struct env_file *plain;
    bool has_cipher; /* false: the header can't be read */
    struct file_cipher cipher;
    uint64_t used_bytes; /* CIPHER_APPEND: the key stream before this offset is spent */
    char path[];
};

static struct encrypted_file *file_of(struct env_file *f) { return (struct encrypted_file *)f; }
static uint64_t page_floor(uint64_t n) { return n - n % PAGE; }
static uint64_t page_ceiling(uint64_t n) { return page_floor(n + PAGE - 1); }

static enum status no_cipher(const struct encrypted_file *e, struct error *err)
{
    return error_set(err, ST_CORRUPT, "'%s' has no valid encryption header: it is damaged, or of another node",
                     e->path);
}

static enum status write_header(struct encrypted_file *e, struct error *err)
{
    uint8_t header[HEADER];
    file_cipher_encode(&e->cipher, header);
    return env_file_write(e->plain, 0, header, sizeof header, err);
}

static enum status begin(struct encrypted_file *e, enum cipher_mode mode, struct error *err)
{
    file_cipher_init(&e->cipher, mode);
    enum status st = write_header(e, err);
    e->has_cipher = st == ST_OK;
    return st;
}

static enum status file_size(struct env_file *f, uint64_t *out, struct error *err)
{
    uint64_t size = 0;
    enum status st = env_file_size(file_of(f)->plain, &size, err);
    if (st == ST_OK) *out = size - MIN(size, (uint64_t)HEADER);
    return st;
}

/* ---- reading ---- */

/* Reads and decrypts whole pages. The file may end within them, but not before `needed_end`; the rest is zeros then. */
static enum status load_pages(struct encrypted_file *e, uint64_t offset, uint8_t *out, size_t n, uint64_t needed_end,
                              struct error *err)
{
    struct error cause = {0};
    uint64_t size = 0;
    size_t there = n;
    enum status st = env_file_read(e->plain, HEADER + offset, out, n, &cause);
    if (st == ST_CORRUPT && file_size(&e->base, &size, NULL) == ST_OK && size >= needed_end && size < offset + n) {
        there = (size_t)(MAX(size, offset) - offset);
        memset(out + there, 0, n - there);
        st = env_file_read(e->plain, HEADER + offset, out, there, &cause);
    }
    if (st != ST_OK) return error_set(err, st, "%s", cause.text);
    file_cipher_decrypt(&e->cipher, offset, out, n);
    memset(out + there, 0, n - there);
    return ST_OK;
}

static enum status read_pages(struct encrypted_file *e, uint64_t offset, uint8_t *out, size_t n, struct error *err)
{
    if ((offset | n) % PAGE == 0) return load_pages(e, offset, out, n, offset + n, err);
    uint8_t *pages = mem_alloc((size_t)MIN(page_ceiling(offset % PAGE + n), (uint64_t)PIECE_BYTES));
    enum status st = ST_OK;
    for (size_t at = 0, size; at < n && st == ST_OK; at += size) {
        size_t skipped = (offset + at) % PAGE;
        size = MIN(n - at, PIECE_BYTES - skipped);
        st = load_pages(e, offset + at - skipped, pages, (size_t)page_ceiling(skipped + size), offset + at + size, err);
        if (st == ST_OK) memcpy(out + at, pages + skipped, size);
    }
    mem_free(pages);
    return st;
}

enum status encrypted_read(struct env_file *f, file_read_fn read, uint64_t offset, void *out, size_t n,
                           struct error *err)
{
    struct encrypted_file *e = file_of(f);
    if (n == 0) return ST_OK;
    if (!e->has_cipher) return no_cipher(e, err);
    if (e->cipher.mode == CIPHER_PAGES) return read_pages(e, offset, out, n, err);
    enum status st = read(e->plain, HEADER + offset, out, n, err);
    if (st == ST_OK) file_cipher_decrypt(&e->cipher, offset, out, n);
    return st;
}

/* ---- writing ---- */

/* The bytes of the page around `data` keep their content. */
static enum status write_within_page(struct encrypted_file *e, uint64_t offset, struct bytes data, struct error *err)
{
    uint8_t page[PAGE];
    enum status st = load_pages(e, page_floor(offset), page, PAGE, 0, err);
    if (st != ST_OK) return st;
    memcpy(page + offset % PAGE, data.p, data.n);
    file_cipher_encrypt(&e->cipher, page_floor(offset), page, page, PAGE);
    return env_file_write(e->plain, HEADER + page_floor(offset), page, PAGE, err);
}

/* The buffer is aligned as the file is, so that direct I/O needs no second copy. */
static enum status write_pieces(struct encrypted_file *e, file_write_fn write, uint64_t offset, struct bytes data,
                                struct error *err)
{
    if (data.n == 0) return ST_OK;
    uint8_t *memory = mem_alloc(MIN(data.n, (size_t)PIECE_BYTES) + 2 * PAGE);
    uint8_t *aligned = memory + (page_ceiling((uintptr_t)memory) - (uintptr_t)memory);
    enum status st = ST_OK;
    for (size_t at = 0, size; at < data.n && st == ST_OK; at += size) {
        size_t skipped = (offset + at) % PAGE;
        size = MIN(data.n - at, PIECE_BYTES - skipped);
        file_cipher_encrypt(&e->cipher, offset + at, data.p + at, aligned + skipped, size);
        st = write(e->plain, HEADER + offset + at, aligned + skipped, size, err);
    }
    mem_free(memory);
    return st;
}

static enum status write_pages(struct encrypted_file *e, file_write_fn write, uint64_t offset, struct bytes data,
                               struct error *err)
{
    size_t head = (size_t)MIN(page_ceiling(offset) - offset, (uint64_t)data.n);
    size_t tail_at = head + (size_t)page_floor(data.n - head);
    enum status st = head != 0 ? write_within_page(e, offset, bytes_of(data.p, head), err) : ST_OK;
    if (st == ST_OK) st = write_pieces(e, write, offset + head, bytes_of(data.p + head, tail_at - head), err);
    if (st == ST_OK && tail_at < data.n)
        st = write_within_page(e, offset + tail_at, bytes_of(data.p + tail_at, data.n - tail_at), err);
    return st;
}

enum status encrypted_write(struct env_file *f, file_write_fn write, uint64_t offset, const void *p, size_t n,
                            struct error *err)
{
    struct encrypted_file *e = file_of(f);
    if (n == 0) return ST_OK;
    if (!e->has_cipher) return no_cipher(e, err);
    if (e->cipher.mode == CIPHER_PAGES) return write_pages(e, write, offset, bytes_of(p, n), err);
    if (offset < e->used_bytes)
        return error_set(err, ST_INVALID, "write '%s': offset %" PRIu64 " of an encrypted file was written before",
                         e->path, offset);
    e->used_bytes = offset + n;
    return write_pieces(e, write, offset, bytes_of(p, n), err);
}

/* ---- the calls of env.h ---- */

static enum status file_read(struct env_file *f, uint64_t offset, void *out, size_t n, struct error *err)
{
    return encrypted_read(f, env_file_read, offset, out, n, err);
}

static enum status file_write(struct env_file *f, uint64_t offset, const void *p, size_t n, struct error *err)
{
    return encrypted_write(f, env_file_write, offset, p, n, err);
}

static enum status file_sync(struct env_file *f, struct error *err) { return env_file_sync(file_of(f)->plain, err); }

static enum status file_truncate(struct env_file *f, uint64_t size, struct error *err)
{
    return env_file_truncate(file_of(f)->plain, HEADER + size, err);
}

static enum status file_zero_fill(struct env_file *f, uint64_t size, struct error *err)
{
    struct encrypted_file *e = file_of(f);
    ASSERT(e->has_cipher && e->cipher.mode == CIPHER_PAGES);
    return env_file_zero_fill(e->plain, HEADER + size, err);
}

static enum status file_clear(struct env_file *f, uint64_t size, struct error *err)
{
    struct encrypted_file *e = file_of(f);
    ASSERT(e->has_cipher && e->cipher.mode == CIPHER_PAGES);
    enum status st = env_file_clear(e->plain, HEADER + size, err);
    return st == ST_OK ? write_header(e, err) : st;
}

static void file_close(struct env_file *f)
{
    struct encrypted_file *e = file_of(f);
    env_file_close(e->plain);
    file_cipher_deinit(&e->cipher);
    mem_free(e);
}

static const struct env_ops file_ops = {
    .file_close = file_close,
    .file_read = file_read,
    .file_write = file_write,
    .file_sync = file_sync,
    .file_size = file_size,
    .file_truncate = file_truncate,
    .file_zero_fill = file_zero_fill,
    .file_clear = file_clear,
};
static struct env encrypting = {.ops = &file_ops}; /* only so that env.c finds these calls */

bool file_is_encrypted(const struct env_file *f) { return f->env == &encrypting; }

static enum status read_header(struct encrypted_file *e, enum env_open_mode mode, struct error *err)
{
    uint8_t header[HEADER];
    e->has_cipher = env_file_read(e->plain, 0, header, sizeof header, NULL) == ST_OK &&
                    file_cipher_decode(header, &e->cipher);
    return mode == ENV_WRITE ? file_size(&e->base, &e->used_bytes, err) : ST_OK;
}

enum status encrypted_open(struct env_file *plain, const char *path, enum env_open_mode mode, struct env_file **out,
                           struct error *err)
{
    size_t path_bytes = strlen(path) + 1;
    struct encrypted_file *e = mem_zalloc(sizeof *e + path_bytes);
    e->base.env = &encrypting;
    e->plain = plain;
    memcpy(e->path, path, path_bytes);
    enum status st = mode == ENV_CREATE ? begin(e, CIPHER_APPEND, err) : read_header(e, mode, err);
    if (st == ST_OK) *out = &e->base;
    else file_close(&e->base);
    return st;
}

enum status env_file_begin_pages(struct env_file *f, struct error *err)
{
    return file_is_encrypted(f) ? begin(file_of(f), CIPHER_PAGES, err) : ST_OK;
}
