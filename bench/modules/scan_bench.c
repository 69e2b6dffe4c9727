/* scan_bench.c - how fast a range table is read in order, beside RocksDB's own iterator over the same files. keys/range runs it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * bench-arguments: fill|scan|parts|raw …
 * Usage: scan_bench fill HOST PORT TABLE KEYS   writes keys of 18 bytes with values of VALUE_BYTES
 *        scan_bench scan HOST PORT TABLE        RANGE over all of it; the next part is asked for when the last one's answer begins
 *        scan_bench parts ENGINE                answers to the same RANGE, made here from a checkpoint's engine
 *        scan_bench raw ENGINE                  RocksDB's own iterator over the same rows
 * The last two take the engine's first ordered table, and have room for it in their caches.
 * All but fill print the rows, and the nanoseconds that they took: the best of PASSES. */
#include <arpa/inet.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <rocksdb/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/status.h"
#include "cli/client/reply.h"
#include "cli/client/resp_client.h"
#include "env/real.h"
#include "model/kv/kv_build.h"
#include "model/op.h"
#include "model/result.h"
#include "replica/serve/disk_view.h"

enum { VALUE_BYTES = 100, PASSES = 3, DEEP = 256, CACHE_BYTES = 32 << 20 };

static void die(const char *what, const char *why)
{
    fprintf(stderr, "scan_bench: %s: %s\n", what, why);
    exit(1);
}

static uint64_t clock_now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

/* ---- a connection ---- */

struct conn {
    int fd;
    struct buf in, out;
    size_t at; /* of in: what is behind it has not been looked at */
};

static void flush(struct conn *c)
{
    for (size_t done = 0; done < c->out.n;) {
        ssize_t n = write(c->fd, c->out.p + done, c->out.n - done);
        if (n <= 0) die("write", "the node is gone");
        done += (size_t)n;
    }
    buf_clear(&c->out);
}

static struct reply_part next_part(struct conn *c)
{
    struct reply_part part;
    enum reply_state state;
    while ((state = reply_part(bytes_of(c->in.p + c->at, c->in.n - c->at), &part)) == REPLY_PARTIAL) {
        c->in.n -= c->at;
        memmove(c->in.p, c->in.p + c->at, c->in.n);
        c->at = 0;
        buf_reserve(&c->in, 256 << 10);
        ssize_t n = read(c->fd, c->in.p + c->in.n, 256 << 10);
        if (n <= 0) die("read", "the node is gone");
        c->in.n += (size_t)n;
    }
    if (state == REPLY_BROKEN) die("read", "that is no reply");
    if (part.type == '-') die("the node says", (const char *)part.text.p);
    c->at += part.size;
    return part;
}

static void conn_open(struct conn *c, char **argv)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(argv[3]))};
    inet_pton(AF_INET, argv[2], &at.sin_addr);
    *c = (struct conn){.fd = socket(AF_INET, SOCK_STREAM, 0)};
    if (connect(c->fd, (struct sockaddr *)&at, sizeof at) != 0) die(argv[3], "nothing listens");
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    buf_reserve(&c->in, 1);
    buf_printf(&c->out, "TABLE USE %s\r\n", argv[4]);
    flush(c);
    next_part(c);
}

/* ---- what is measured ---- */

static void fill(struct conn *c, unsigned keys)
{
    char key[32], value[VALUE_BYTES];
    struct rng rng;
    rng_init(&rng, 1);
    for (unsigned i = 0, asked = 0; i < keys; i++) {
        for (int k = 0; k < VALUE_BYTES; k++) value[k] = (char)('a' + rng_below(&rng, 26));
        command_begin(&c->out, 3);
        command_word(&c->out, BYTES_LIT("SET"));
        command_word(&c->out, bytes_of(key, (size_t)snprintf(key, sizeof key, "scan:%013u", i)));
        command_word(&c->out, bytes_of(value, sizeof value));
        if (++asked != DEEP && i + 1 != keys) continue;
        for (flush(c); asked != 0; asked--) next_part(c);
    }
}

static void ask(struct conn *c, struct bytes from)
{
    command_begin(&c->out, 4);
    command_word(&c->out, BYTES_LIT("RANGE"));
    command_word(&c->out, from);
    command_word(&c->out, (struct bytes){0});
    command_word(&c->out, BYTES_LIT("ENTRIES"));
    flush(c);
}

static uint64_t scan(struct conn *c)
{
    uint64_t rows = 0;
    ask(c, (struct bytes){0});
    for (bool more = true; more;) {
        next_part(c);
        struct reply_part next = next_part(c);
        more = !next.nil;
        if (more) ask(c, next.text); /* while the rest of this reply comes */
        uint64_t count = next_part(c).count;
        for (uint64_t i = 0; i < count; i++) next_part(c);
        rows += count / 2;
    }
    return rows;
}

static struct engine *open_node_engine(const char *dir)
{
    struct engine_options options = {.cache_bytes = CACHE_BYTES, .write_buffer_bytes = 1 << 20};
    struct engine *e;
    struct error error = {0};
    if (engine_open(env_real_new(), dir, &options, &e, &error) != ST_OK) die(dir, error.text);
    return e;
}

static uint32_t find_table(struct engine *e)
{
    struct engine_iter *it = engine_iter_new(e, NULL, (struct bytes){0}, (struct bytes){0}, ENGINE_SCAN);
    struct row_parts row = {0};
    for (engine_iter_first(it); engine_iter_valid(it) && row.at.slot != SLOT_ORDERED; engine_iter_next(it))
        if (!row_parse(engine_iter_key(it), &row)) row.at.slot = 0;
    engine_iter_free(it);
    return row.table;
}

/* As a worker of the node answers one part after another. */
static uint64_t answer(struct engine *e, uint32_t table)
{
    struct partitioner by = {ORDERED, 0};
    struct point lo, hi;
    struct op_counters counters = {.keys = INT32_MAX};
    struct kv_range is = {KV_RANGE_KEYS | KV_RANGE_VALUES, UINT64_MAX, 1 << 20, {0}, {0}};
    struct buf from = {0}, body = {0};
    uint64_t rows = 0;
    place_all(by, &lo, &hi);
    for (bool more = true; more;) {
        struct disk_view disk = {.engine = e, .snapshot = engine_snapshot_take(e)};
        struct op_view view = {.ctx = &disk,
                               .table = table,
                               .by = by,
                               .lo = &lo,
                               .hi = &hi,
                               .counters = &counters,
                               .get = disk_view_get,
                               .get_front = disk_view_get,
                               .scan = disk_view_scan};
        struct buf out = {0};
        struct result pair, next, list;
        is.from = buf_view(&from);
        kv_build_range_op(&body, &is);
        struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_RANGE, .flags = OP_READ, .body = buf_view(&body)};
        if (op_run(&op, &view, &out) != ST_OK) die("RANGE", disk.err.text);
        struct reader r = reader_of(buf_view(&out));
        if (!result_next(&r, &pair) || !result_next(&r, &next) || !result_next(&r, &list)) die("RANGE", "no result");
        rows += list.count / 2;
        more = next.tag == 'b';
        buf_clear(&from);
        if (more) buf_put_bytes(&from, next.bytes);
        buf_clear(&body);
        buf_deinit(&out);
        engine_snapshot_release(e, disk.snapshot);
        disk_view_deinit(&disk);
    }
    buf_deinit(&from);
    buf_deinit(&body);
    return rows;
}

static uint64_t iterate(rocksdb_t *db, uint32_t table)
{
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    char lo[4], hi[4];
    put_be32((uint8_t *)lo, table);
    put_be32((uint8_t *)hi, table + 1);
    rocksdb_readoptions_set_iterate_lower_bound(read, lo, sizeof lo);
    rocksdb_readoptions_set_iterate_upper_bound(read, hi, sizeof hi);
    rocksdb_iterator_t *it = rocksdb_create_iterator(db, read);
    uint64_t rows = 0;
    size_t n, m;
    for (rocksdb_iter_seek_to_first(it); rocksdb_iter_valid(it); rocksdb_iter_next(it), rows++) {
        const char *key = rocksdb_iter_key(it, &n), *value = rocksdb_iter_value(it, &m);
        __asm__ volatile("" : : "r"(key[n - 1] + (m != 0 ? value[m - 1] : 0))); /* it is wanted */
    }
    rocksdb_iter_destroy(it);
    rocksdb_readoptions_destroy(read);
    return rows;
}

static rocksdb_t *open_engine(const char *dir)
{
    char *error = NULL;
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_block_cache(table, rocksdb_cache_create_lru(CACHE_BYTES));
    rocksdb_options_set_block_based_table_factory(options, table);
    rocksdb_t *db = rocksdb_open_for_read_only(options, dir, 0, &error);
    if (error != NULL) die(dir, error);
    return db;
}

int main(int argc, char **argv)
{
    struct conn c = {0};
    rocksdb_t *db = NULL;
    struct engine *engine = NULL;
    uint32_t table = 0;
    uint64_t rows = 0, best = UINT64_MAX;
    if (argc == 6 && strcmp(argv[1], "fill") == 0) {
        conn_open(&c, argv);
        fill(&c, (unsigned)atoi(argv[5]));
        return 0;
    }
    bool parts = argc == 3 && strcmp(argv[1], "parts") == 0, raw = argc == 3 && strcmp(argv[1], "raw") == 0;
    if (argc == 5 && strcmp(argv[1], "scan") == 0) {
        conn_open(&c, argv);
    } else if (parts || raw) {
        engine = open_node_engine(argv[2]);
        table = find_table(engine);
    } else {
        die("usage", "see the head of bench/modules/scan_bench.c");
    }
    if (raw) {
        engine_close(engine);
        db = open_engine(argv[2]);
    }
    for (int i = 0; i < PASSES; i++) {
        uint64_t began = clock_now();
        rows = raw ? iterate(db, table) : parts ? answer(engine, table) : scan(&c);
        best = MIN(best, clock_now() - began);
    }
    printf("%" PRIu64 " %" PRIu64 "\n", rows, best);
    return 0;
}
