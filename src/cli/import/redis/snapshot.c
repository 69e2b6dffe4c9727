/* snapshot.c - gets the source's keys as an RDB file, and maps it: the user's own, the one that a replica is sent, or one that is
 * put together by SCAN and DUMP.
 * SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "cli/import/redis/redis_internal.h"
#include "model/view/row_tree.h"

enum { PIECE_BYTES_SPARE = 64 << 20, DIGESTED_BYTES = 4096 };

static bool spool_failed(struct redis_import *im)
{
    return import_fail(im->run, "cannot keep the source's snapshot in a temporary file: %s; set TMPDIR",
                       strerror(errno));
}

static bool spool(struct redis_import *im, struct bytes data)
{
    char size[32];
    if (import_progress_is_due(im->run)) say("reading the source: %s", cli_bytes((uint64_t)ftello(im->spool), size));
    return fwrite(data.p, 1, data.n, im->spool) == data.n || spool_failed(im);
}

static bool spool_and_clear(struct redis_import *im, struct buf *data)
{
    bool ok = spool(im, buf_view(data));
    buf_clear(data);
    return ok;
}

static bool receive(struct redis_import *im, struct redis_link *link, uint64_t size, bool keeps)
{
    for (struct bytes data; size != 0; size -= data.n)
        if (!redis_link_some(link, size, &data) || (keeps && !spool(im, data))) return false;
    return true;
}

static bool unexpected(struct redis_import *im, struct bytes line)
{
    return import_fail(im->run, "the source has given an unexpected answer: %.*s", SHOWN(line));
}

static bool parse_size(struct bytes line, uint64_t *out)
{
    return redis_begins(line, "$") && bytes_to_u64(bytes_of(line.p + 1, line.n - 1), out);
}

/* ---- as a replica ---- */

/* The source sends nothing behind the mark until it is acknowledged. */
static bool receive_to_mark(struct redis_import *im, const uint8_t *announced)
{
    uint8_t mark[RDB_MARK_BYTES], tail[RDB_MARK_BYTES] = {0};
    memcpy(mark, announced, sizeof mark);
    while (memcmp(tail, mark, sizeof mark) != 0) {
        struct bytes data;
        if (!redis_link_some(&im->replica, SIZE_MAX, &data) || !spool(im, data)) return false;
        size_t added = MIN(data.n, sizeof tail);
        memmove(tail, tail + added, sizeof tail - added);
        memcpy(tail + sizeof tail - added, data.p + data.n - added, added);
    }
    return (fflush(im->spool) == 0 && ftruncate(fileno(im->spool), ftello(im->spool) - RDB_MARK_BYTES) == 0) ||
           spool_failed(im);
}

static bool receive_as_replica(struct redis_import *im)
{
    struct bytes line;
    uint64_t size;
    if (!redis_ask_to_follow(im, NULL, &line)) return false;
    if (!redis_link_accepts(&im->replica, line)) {
        if (im->run->error_passes) return false;
        say("note: the source takes no replica, so it is copied by SCAN, and its writers must stop (%s)",
            im->run->error);
        redis_stop_following(im);
        return true;
    }
    struct reader in = reader_of(line);
    bool is_full = bytes_equal(reader_bytes(&in, strlen("+FULLRESYNC ")), BYTES_LIT("+FULLRESYNC "));
    reader_take(&in, im->start.origin, ORIGIN_BYTES);
    if (!is_full || reader_u8(&in) != ' ' || !bytes_to_u64(reader_bytes(&in, reader_left(&in)), &im->start.offset))
        return unexpected(im, line);
    if (!redis_link_line(&im->replica, &line) || !redis_link_accepts(&im->replica, line)) return false;
    bool has_mark = redis_begins(line, "$EOF:") && line.n == strlen("$EOF:") + RDB_MARK_BYTES;
    if (!has_mark && !parse_size(line, &size)) return unexpected(im, line);
    if (!(has_mark ? receive_to_mark(im, line.p + strlen("$EOF:")) : receive(im, &im->replica, size, true)))
        return false;
    redis_start_acknowledging(im);
    return true;
}

/* ---- by SCAN ---- */

struct scanner {
    struct redis_link *link;
    struct buf front;
    uint16_t version;
};

/* A payload may be larger than memory. Its version comes last, so a key of an unknown type is taken back out of the file. */
static bool receive_payload(struct redis_import *im, struct scanner *scanner, struct bytes key, int64_t deadline_ms)
{
    struct redis_link *link = scanner->link;
    struct bytes line, data;
    uint8_t version[2];
    uint64_t size;
    if (!redis_link_line(link, &line) || !redis_link_accepts(link, line)) return false;
    if (bytes_equal(line, BYTES_LIT("$-1"))) return true;
    if (!parse_size(line, &size) || size <= RDB_FOOTER_BYTES) return unexpected(im, line);
    if (!redis_link_some(link, 1, &data)) return false;
    uint8_t type = data.p[0];
    size -= 1 + RDB_FOOTER_BYTES;
    rdb_file_put_key(&scanner->front, type, key, (uint64_t)MAX(deadline_ms, 0));
    off_t written = (off_t)(scanner->front.n + size);
    if (!spool_and_clear(im, &scanner->front) || !receive(im, link, size, true)) return false;
    for (size_t i = 0; i < sizeof version; i++) {
        if (!redis_link_some(link, 1, &data)) return false;
        version[i] = data.p[0];
    }
    scanner->version = MAX(scanner->version, get_u16(version));
    if (!rdb_knows_type(type, scanner->version)) {
        import_refuse(im->run, "the key \"%.*s\": Cairn lacks its type", SHOWN(key));
        if (fseeko(im->spool, -written, SEEK_CUR) != 0) return spool_failed(im);
    }
    return receive(im, link, sizeof(uint64_t) + strlen("\r\n"), false);
}

static bool scan_database(struct redis_import *im, struct scanner *scanner, uint64_t database)
{
    struct redis_page page = {0};
    rdb_file_put_database(&scanner->front, database);
    bool ok = spool_and_clear(im, &scanner->front) && redis_ask(scanner->link, NULL, "SELECT %u", database);
    while (ok && !page.is_last) {
        ok = redis_page_next(scanner->link, &page) && redis_page_ask(scanner->link, &page, "PEXPIRETIME %b");
        if (ok) redis_page_send(scanner->link, &page, "DUMP %b");
        for (size_t i = 0; ok && i < page.count; i++) ok = receive_payload(im, scanner, page.names[i], page.numbers[i]);
    }
    arena_deinit(&page.arena);
    return ok;
}

/* FUNCTION DUMP gives the libraries as they stand in a file. `known` has the code of those that have come, by name. */
static bool receive_libraries(struct redis_import *im, struct redis_link *link, struct row_tree *known)
{
    enum { UNPACKED_LIBRARY_BYTES_MAX = 64 << 20 };
    struct bytes reply, code;
    redis_send(link, "FUNCTION DUMP");
    if (!redis_link_reply(link, &reply)) return false;
    struct reply_part dump = redis_next(&reply);
    if (dump.type == '-') say("note: the source forbids FUNCTION DUMP, so its functions are not copied");
    if (dump.type != '$' || dump.text.n <= RDB_FOOTER_BYTES) return true;
    struct buf room = {0}, entry = {0};
    bool ok = true;
    for (struct reader in = reader_of(bytes_of(dump.text.p, dump.text.n - RDB_FOOTER_BYTES));
         ok && reader_left(&in) != 0;) {
        ok = rdb_file_take_library(&in, UNPACKED_LIBRARY_BYTES_MAX, &room, &code) ||
             import_fail(im->run, "the source's FUNCTION DUMP has something that is not a library, or is too large");
        if (!ok) break;
        struct bytes name = redis_library_name(code);
        const struct row_node *earlier = row_tree_find(known, name);
        if (earlier == NULL) {
            row_tree_put(known, name, code);
            rdb_file_put_library(&entry, code);
            ok = spool_and_clear(im, &entry);
        } else if (!bytes_equal(earlier->value, code)) {
            ok = import_fail(im->run,
                             "the library \"%.*s\" differs between the source's masters: load one version on all",
                             SHOWN(name));
        }
    }
    buf_deinit(&room);
    buf_deinit(&entry);
    return ok;
}

/* Each master of a Redis Cluster has libraries of its own, while Cairn has one set. */
static bool receive_functions(struct redis_import *im)
{
    struct row_tree known = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < redis_shard_count(im); i++) ok = receive_libraries(im, redis_shard(im, i), &known);
    row_tree_deinit(&known);
    return ok;
}

static bool receive_by_scan(struct redis_import *im)
{
    enum { VERSION_MIN = 9 };
    struct scanner scanner = {.version = VERSION_MIN};
    const char *info;
    im->may_repeat_keys = true;
    rdb_file_put_header(&scanner.front, scanner.version);
    bool ok = spool_and_clear(im, &scanner.front) && receive_functions(im);
    for (size_t i = 0; ok && i < redis_shard_count(im); i++) {
        scanner.link = redis_shard(im, i);
        ok = redis_info(scanner.link, "keyspace", &info);
        for (uint64_t database; ok && redis_info_next_database(&info, &database);)
            ok = scan_database(im, &scanner, database);
    }
    rdb_file_put_end(&scanner.front);
    buf_put_u64(&scanner.front, 0);
    ok = ok && spool_and_clear(im, &scanner.front) &&
         ((ftruncate(fileno(im->spool), ftello(im->spool)) == 0 && fseeko(im->spool, 0, SEEK_SET) == 0) ||
          spool_failed(im));
    rdb_file_put_header(&scanner.front, scanner.version);
    ok = ok && spool_and_clear(im, &scanner.front);
    buf_deinit(&scanner.front);
    return ok;
}

/* ---- the file ---- */

/* The pages that were read leave the process, and the source's changes are taken in. */
static void on_progress(void *ctx)
{
    struct redis_import *im = ctx;
    madvise((void *)im->snapshot.all.p, im->snapshot.all.n, MADV_DONTNEED);
    redis_pause(im->loop, 0);
}

static bool map_spool(struct redis_import *im)
{
    struct stat about;
    if (fstat(fileno(im->spool), &about) != 0 || !S_ISREG(about.st_mode) || about.st_size == 0)
        return import_fail(im->run, "the source is empty, or not a regular file");
    void *all = mmap(NULL, (size_t)about.st_size, PROT_READ, MAP_SHARED, fileno(im->spool), 0);
    if (all == MAP_FAILED) return import_fail(im->run, "cannot map the RDB file: %s", strerror(errno));
    im->snapshot = (struct rdb_file){
        bytes_of(all, (size_t)about.st_size), {im->value_max, im->value_max + PIECE_BYTES_SPARE}, on_progress, im};
    return true;
}

/* A file ends with its checksum, and begins with the time when it was made. */
void redis_name_origin(struct redis_import *im)
{
    struct bytes all = im->path != NULL ? im->snapshot.all : bytes_str(im->source_server.address);
    size_t size = MIN(all.n, DIGESTED_BYTES);
    snprintf(im->start.origin, sizeof im->start.origin, "%016" PRIx64,
             hash64(bytes_of(all.p + all.n - size, size), hash64(bytes_of(all.p, size), all.n)));
}

bool redis_take_snapshot(struct redis_import *im, bool as_replica)
{
    if (im->spool != NULL) return true;
    if (im->path != NULL) {
        im->spool = fopen(im->path, "re");
        return im->spool != NULL ? map_spool(im)
                                 : import_fail(im->run, "cannot open the RDB file: %s", strerror(errno));
    }
    if (!redis_temporary_file(im->run, &im->spool) || (as_replica && !receive_as_replica(im))) return false;
    if ((!as_replica || im->replica.stream == NULL) && !receive_by_scan(im)) return false;
    return (fflush(im->spool) == 0 || spool_failed(im)) && map_spool(im);
}

void redis_drop_snapshot(struct redis_import *im)
{
    if (im->snapshot.all.p != NULL) munmap((void *)im->snapshot.all.p, im->snapshot.all.n);
    if (im->spool != NULL) fclose(im->spool);
    rdb_file_deinit(&im->snapshot);
    im->snapshot = (struct rdb_file){0};
    im->spool = NULL;
}

bool redis_next_entry(struct redis_import *im)
{
    struct error err;
    enum status st = rdb_file_next(&im->snapshot, &err);
    bool can_scan = st == ST_UNSUPPORTED && im->path == NULL && !im->may_repeat_keys;
    return st == ST_OK || import_fail(im->run, "the RDB file: %s%s", err.text,
                                      can_scan ? ". --scan lists all keys of unknown types" : "");
}
