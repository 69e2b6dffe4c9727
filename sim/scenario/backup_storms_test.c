/* backup_storms_test.c - backups under faults show one moment, and restore under faults into a cluster of another size.
 * SPDX-License-Identifier: Apache-2.0
 *
 * test-tier: full
 *
 * Clients move money between strings and the fields of hashes, in all partitions, and overwrite files that describe themselves.
 * A backup may fail under faults, but one that succeeds must have a total of zero, and every transfer that was acknowledged before
 * it began, and each of the keys that never change exactly once. Nodes run the tasks, except in every third backup and in the restore
 * of every third seed. For a while there are only single transfers, so that backups skip partitions. Others add layers. Meanwhile the storage loses blocks,
 * and some backups are given up half way.
 *
 * Seeds from 1001 on archive instead, while archivers replace each other. What the archive gives for a second must equal the
 * snapshot of that second, key for key.
 *
 * Seeds from 2001 on restore a project beside itself, and give some attempts up. Each copy that opens must have all files, the others
 * must vanish, and every chunk must have exactly its owners.
 *
 * Seeds from 3001 on back a multi-master table up, under writes and between them. A backup during which no replica has changed must
 * equal the replicas. `backup_storms_test FIRST LAST [BUG]` runs the given seeds. */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "backup/backup_internal.h"
#include "backup/http_wait.h"
#include "backup/replay/replay.h"
#include "backup/repository/block_list.h"
#include "backup/repository/ledger.h"
#include "backup/repository/row_set.h"
#include "base/base64.h"
#include "base/buf_array.h"
#include "base/hash.h"
#include "base/hex.h"
#include "base/mutation.h"
#include "data/access/project_life.h"
#include "model/kv/types/kv_hash.h"
#include "sim/scenario/rig_test_util.h"

#define STORAGE_NS (2 * NS_PER_MS)
#define PLACE      "/shared"
#define F(name)    (1u << FAULT_##name)
enum { ACCOUNTS = 12, TELLERS = 4, FILES = 4, BACKUPS = 8, ATTEMPTS_MAX = 30, OBJECTS_MAX = 16384, SEEDS = 6 };
enum { FIRST_ARCHIVE_SEED = 1001, CHECKED_SECONDS = 16, TABLES_MAX = 8 };
enum { FIRST_PROJECT_SEED = 2001, COPIES = 4, HEADER_BYTES = 200 };
enum { FIRST_MULTI_SEED = 3001, MULTI_KEYS = 300, MULTI_CHECKS = 8 };
enum {
    QUICK_BACKUPS = 24
}; /* before the others: they read at once, while transactions of their moment are still prepared */
enum { QUIET_BACKUPS = 12 }; /* after the quick ones */
enum { SMALL_FILES = 24 };   /* after the others: rows of an ordered table, which return as bulk runs */
enum { CONSTANTS = 80, LONG_HASH_FIELDS = 200, LONG_HASH_VALUE_BYTES = 1000 };
enum { CONSTANTS_SUM = CONSTANTS * (CONSTANTS + 1) / 2 };

static const uint32_t faults = F(KILL) | F(POWER) | F(CUT_BOTH) | F(CUT_ONE_WAY) | F(ISOLATE) | F(RESET) |
                               F(SLOW_LINK) | F(PAUSE) | F(STALL_LOOP) | F(CLOCK_JUMP) | F(DISK_SLOW) | F(STOP) |
                               F(FRAME_DROP) | F(FRAME_REPEAT) | F(FRAME_DELAY) | F(SPLIT) | F(MERGE);

static struct scenario {
    struct world *world;
    struct sim_cluster *cluster;
    struct backup_options options;
    uint64_t seed;
    struct rng rng;
    void (*act)(void);
    bool finished;
    struct backup_run *backup; /* the one under way */
    bool split_wanted, splitting;
    unsigned tellers;
    bool is_quiet;            /* then the tellers make only … */
    unsigned quiet_transfers; /* … so many */
    uint64_t unread_bytes;
    unsigned layers;      /* that were read */
    int64_t acknowledged; /* transfers */
    int64_t in_last_backup;
    uint64_t second; /* of the archive, that is restored; 0: the last backup is */
    const struct backup_run *archiver;
    uint64_t archived_second; /* the last, when the archive was last looked at */
    unsigned failed_attempts;
    uint64_t repeated_tasks;
    char header[HEADER_BYTES]; /* of the clients' requests */
    char logins[COPIES][HEADER_BYTES];
    uint64_t project_chunks;
    char finding[500];
} now;

#define FIND(...) (now.finding[0] == 0 ? (void)snprintf(now.finding, sizeof now.finding, __VA_ARGS__) : (void)0)

/* ---- a storage that outlives worlds, in the harness's memory ---- */

static struct object {
    char folder[16], name[BLOCK_NAME_BYTES];
    bool is_scratch;
    void *data; /* NULL: unused */
    size_t size;
} objects[OBJECTS_MAX], *objects_end = objects;

/* The first two are the same objects, as nodes and as archivers reach them: some calls fail, so that tasks move and rounds are
 * repeated. */
static struct storage shaky_memory, archive_memory, scratch;
static bool fails(const struct storage *s, struct storage_name name)
{
    if (s == &archive_memory) return strcmp(name.folder, SEGMENTS) == 0 && rng_chance(&now.rng, 15);
    return s == &shaky_memory && rng_chance(&now.rng, 40);
}

static bool lies_in(const struct object *o, const struct storage *s, const char *folder)
{
    return o->data != NULL && o->is_scratch == (s == &scratch) && strcmp(o->folder, folder) == 0;
}

static struct object *find_object(const struct storage *s, struct storage_name name)
{
    struct object *unused = NULL;
    for (struct object *o = objects; o < objects_end; o++) {
        if (o->data == NULL && unused == NULL) unused = o;
        if (strcmp(o->name, name.name) == 0 && lies_in(o, s, name.folder)) return o;
    }
    ASSERT(unused != NULL || objects_end < objects + OBJECTS_MAX);
    return unused != NULL ? unused : objects_end++;
}

static enum status memory_put(struct storage *s, struct storage_name name, struct bytes data, struct error *err)
{
    fiber_sleep(STORAGE_NS);
    if (s == &archive_memory && strcmp(name.folder, SEGMENTS) == 0 && rng_chance(&now.rng, 10)) {
        now.archiver = NULL; /* so that another takes over before this write lands */
        fiber_sleep(rng_below(&now.rng, 8 * NS_PER_S));
    }
    if (s == &archive_memory && strcmp(name.folder, CHANGES) == 0 && rng_chance(&now.rng, 40))
        fiber_sleep(rng_below(&now.rng, 1500 * NS_PER_MS)); /* so that later blocks and rounds overtake it */
    if (fails(s, name)) return error_set(err, ST_IO, "the storage fails");
    struct object *o = find_object(s, name);
    free(o->data);
    *o = (struct object){.is_scratch = s == &scratch, .data = malloc(data.n), .size = data.n};
    ASSERT(o->data != NULL);
    memcpy(o->data, data.p, data.n);
    snprintf(o->folder, sizeof o->folder, "%s", name.folder);
    snprintf(o->name, sizeof o->name, "%s", name.name);
    return ST_OK;
}

static enum status memory_get(struct storage *s, struct storage_name name, struct buf *out, struct error *err)
{
    fiber_sleep(STORAGE_NS);
    if (s != &archive_memory && fails(s, name)) return error_set(err, ST_IO, "the storage fails");
    const struct object *o = find_object(s, name);
    if (o->data == NULL) return error_set(err, ST_NOT_FOUND, "no such object");
    buf_put(out, o->data, o->size);
    return ST_OK;
}

static enum status memory_remove(struct storage *s, struct storage_name name, struct error *err)
{
    struct object *o = find_object(s, name);
    free(o->data);
    o->data = NULL;
    return ST_OK;
}

static bool memory_has(struct storage *s, struct storage_name name)
{
    while (now.splitting) fiber_sleep(50 * NS_PER_MS);
    return !fails(s, name) && find_object(s, name)->data != NULL;
}

static enum status memory_list(struct storage *s, struct storage_name prefix, struct buf *out, struct error *err)
{
    for (const struct object *o = objects; o < objects_end; o++)
        if (lies_in(o, s, prefix.folder) && strncmp(o->name, prefix.name, strlen(prefix.name)) == 0)
            buf_put(out, o->name, strlen(o->name) + 1);
    return ST_OK;
}

static enum status memory_sync(struct storage *s, const char *folder, struct error *err) { return ST_OK; }

static bool memory_copy(struct storage *s, struct storage_name from, struct storage_name to)
{
    struct buf content = {0};
    bool has_copied = rng_chance(&now.rng, 2) && memory_get(s, from, &content, NULL) == ST_OK &&
                      memory_put(s, to, buf_view(&content), NULL) == ST_OK;
    buf_deinit(&content);
    return has_copied;
}

static void memory_close(struct storage *s) {}

static const struct storage_ops memory_ops = {memory_put,  memory_get,  memory_remove, memory_has,
                                              memory_list, memory_sync, memory_close,  .copy = memory_copy};
static struct storage memory = {&memory_ops, "memory", .has_fresh_listings = true},
                      shaky_memory = {&memory_ops, "memory"}, archive_memory = {&memory_ops, "memory"},
                      scratch = {&memory_ops, "scratch"};

/* ---- clients ---- */

static const char *any_address(void)
{
    return sim_cluster_addresses(now.cluster)[rng_below(&now.rng, *sim_cluster_address_count(now.cluster))];
}

struct conversation {
    struct fiber *fiber;
    char reply[200];
    bool ended;
};

static void on_reply(struct env_stream *s, void *ctx, struct bytes data)
{
    struct conversation *c = ctx;
    size_t length = strlen(c->reply);
    snprintf(c->reply + length, sizeof c->reply - length, "%.*s", (int)data.n, (const char *)data.p);
    if (strncmp(c->reply, "+OK\r\n", 5) == 0) memmove(c->reply, c->reply + 5, strlen(c->reply + 5) + 1);
    c->ended = strchr(c->reply, '\n') != NULL;
    fiber_wake(c->fiber);
}

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text)
{
    ((struct conversation *)ctx)->ended = true;
    fiber_wake(((struct conversation *)ctx)->fiber);
}

static void on_connected(struct env_stream *s, void *ctx, enum status st)
{
    if (st != ST_OK) on_closed(s, ctx, st, "");
}

/* Sends a Redis command, which it frees. False unless the reply, after any OK, is an integer. */
static bool ask(struct buf *command, int64_t *out)
{
    static const struct env_stream_events events = {.data = on_reply, .closed = on_closed};
    struct conversation c = {fiber_current()};
    struct env_stream *stream = env_connect(now.options.loop, any_address(), &events, &c, on_connected);
    buf_printf(command, "\r\n");
    env_stream_write(stream, buf_view(command));
    buf_deinit(command);
    for (int waits = 0; !c.ended && waits < 3; waits++) fiber_suspend_for(NS_PER_S);
    env_stream_close(stream);
    *out = strtoll(c.reply + 1, NULL, 10);
    return c.reply[0] == ':' && strchr(c.reply, '\n') != NULL;
}

static void transfer_forever(void *unused)
{
    unsigned teller = now.tellers++;
    for (int64_t reply;; fiber_sleep(rng_below(&now.rng, 10 * NS_PER_MS))) {
        struct buf command = {0};
        if (now.is_quiet && now.quiet_transfers == 0) continue;
        if (now.is_quiet) now.quiet_transfers--;
        unsigned from = (unsigned)rng_below(&now.rng, ACCOUNTS), to = (unsigned)rng_below(&now.rng, ACCOUNTS);
        buf_printf(&command,
                   "EVAL \"redis.call('HINCRBY', KEYS[2], ARGV[2], ARGV[1]) "
                   "if redis.call('DECRBY', KEYS[1], ARGV[1]) == 0 then redis.call('DEL', KEYS[1]) end "
                   "return redis.call('INCR', KEYS[3])\" 3 string%u hash%u count%u %d field%u",
                   from, to, teller, rng_chance(&now.rng, 2) ? 1 : -1, from);
        if (ask(&command, &reply)) now.acknowledged++;
    }
}

static int request(const char *method, const char *path, struct bytes body, struct buf *answer)
{
    struct http_call_options options = {any_address(), method, path, now.header, body, 1 << 20, 10 * NS_PER_S};
    return http_call_wait(now.options.loop, options, answer, NULL);
}

static void file_content(unsigned number, uint64_t seed, struct buf *out)
{
    struct rng rng;
    rng_init(&rng, seed);
    buf_clear(out);
    buf_put_u64(out, seed);
    for (uint64_t words = number < FILES ? 50 + rng_below(&rng, 800) : 1; words != 0; words--)
        buf_put_u64(out, rng_next(&rng));
}

static bool write_file(unsigned number)
{
    struct buf content = {0}, answer = {0};
    char path[32];
    snprintf(path, sizeof path, "/bucket/%u", number);
    file_content(number, rng_next(&now.rng), &content);
    bool written = request("PUT", path, buf_view(&content), &answer) == 200;
    if (!written) request("PUT", "/bucket", (struct bytes){0}, &answer);
    buf_deinit(&content);
    buf_deinit(&answer);
    return written;
}

static void overwrite_forever(void *unused)
{
    for (;; fiber_sleep(200 * NS_PER_MS)) write_file((unsigned)rng_below(&now.rng, FILES));
}

/* ---- the first cluster ---- */

static int64_t number_of(struct bytes text)
{
    int64_t number = 0;
    if (!bytes_to_i64(text, &number)) FIND("a value is no number");
    return number;
}

static void read_range(struct backup_run *run, const struct backup_manifest *manifest, size_t index, struct buf *out)
{
    struct block_list_cursor cursor = {run, &manifest->ranges[index]};
    struct row_set replaced = {0};
    struct buf records = {0};
    for (struct block_ref block; block_list_has_more(&cursor) && block_list_next_ref(&cursor, &block, NULL) == ST_OK;)
        (void)repository_get_block(run, &block, &records, NULL);
    (void)row_set_read_replacing(run, manifest, index, &replaced, NULL);
    (void)row_set_remove_from(run, &replaced, manifest->inventory.tables[cursor.range->table].definition.by, &records,
                              NULL, NULL);
    buf_put_bytes(out, buf_view(&records));
    now.layers += range_is_layer(cursor.range);
    block_list_cursor_deinit(&cursor);
    row_set_deinit(&replaced);
    buf_deinit(&records);
}

static void check_backup(struct backup_run *run, const char *name, int64_t acknowledged)
{
    struct backup_manifest manifest;
    struct buf content = {0};
    struct key_record record;
    struct txn_element field;
    struct bytes value;
    int64_t total = 0, transfers = 0, constants = 0, long_fields = 0;
    if (backup_open(run, name, &manifest) != ST_OK || backup_verify(run, &manifest) != ST_OK) FIND("%s", run->err.text);
    for (size_t i = 0; i < manifest.range_count; i++)
        if (manifest.inventory.tables[manifest.ranges[i].table].id == TABLE_DEFAULT)
            read_range(run, &manifest, i, &content);
    for (struct reader in = reader_of(buf_view(&content)); key_record_get(&in, &record);) {
        int64_t *sum = record.key.p[0] == 'c' ? &transfers : record.key.p[0] == 'k' ? &constants : &total;
        if (key_record_string(&record, &value)) *sum += number_of(value);
        for (struct reader fields = reader_of(record.elements); txn_element_get(&fields, &field);)
            if (record.key.p[0] == 'l') long_fields++;
            else if (hash_take_position(&field.value) == 0) FIND("a field has no position");
            else total += number_of(field.value);
    }
    if (constants != CONSTANTS_SUM || long_fields != LONG_HASH_FIELDS)
        FIND("backup %s lacks a key that never changed, or has one twice", name);
    if (total != 0) FIND("backup %s has a total of %" PRId64, name, total);
    if (transfers < acknowledged) FIND("backup %s lacks %" PRId64 " transfers", name, acknowledged - transfers);
    now.in_last_backup = transfers;
    buf_deinit(&content);
    backup_manifest_deinit(&manifest);
}

static void check_note(const char *text)
{
    if (strstr(text, "was freed") != NULL || strstr(text, "has a gap") != NULL) FIND("%s", text);
}

/* Faults seldom split a partition between a backup's moment and the copy of its range. This does, while the storage waits. */
static void split_under_backups(void *unused)
{
    for (;; fiber_sleep(5 * NS_PER_MS)) {
        struct buf answer = {0};
        char path[64];
        if (!now.split_wanted || now.backup == NULL || now.backup->cluster.moment == 0) continue;
        now.split_wanted = false;
        now.splitting = true;
        snprintf(path, sizeof path, "/api/partitions/split?id=%u", 2 + (unsigned)rng_below(&now.rng, 4));
        (void)http_call_wait(now.options.loop,
                             (struct http_call_options){any_address(), "POST", path, NULL, {0}, 1 << 20, NS_PER_S},
                             &answer, NULL);
        fiber_sleep(300 * NS_PER_MS);
        now.splitting = false;
        buf_deinit(&answer);
    }
}

/* Enough keys that a partition takes several tasks, and a hash that takes several records. */
static void write_constants(void)
{
    int64_t reply;
    for (unsigned i = 0; i <= CONSTANTS;) {
        struct buf command = {0};
        if (i < CONSTANTS) buf_printf(&command, "SETNX key-that-never-changes-%u %u", i, i + 1);
        else
            buf_printf(
                &command,
                "EVAL \"for i = 1, %d do redis.call('HSET', KEYS[1], i, string.rep('x', %d)) end return 1\" 1 long0",
                LONG_HASH_FIELDS, LONG_HASH_VALUE_BYTES);
        if (ask(&command, &reply)) i++;
        else fiber_sleep(100 * NS_PER_MS);
    }
}

static void make_quick(struct backup_options *options)
{
    options->limits = BACKUP_LIMITS;
    options->parallel = 8;
    options->bytes_per_s = 0;
}

static void start_clients(void)
{
    write_constants();
    for (unsigned i = 0; i < FILES + SMALL_FILES; i++)
        while (!write_file(i)) fiber_sleep(100 * NS_PER_MS);
    for (unsigned i = 0; i < TELLERS; i++) fiber_start(now.options.fibers, transfer_forever, NULL);
    fiber_start(now.options.fibers, overwrite_forever, NULL);
}

/* The first block of records in some partition. */
static void lose_block(void)
{
    struct backup_run run = {now.options};
    struct backup_manifest manifest;
    struct block_ref block;
    char name[BLOCK_NAME_BYTES];
    ASSERT(backup_open(&run, NULL, &manifest) == ST_OK);
    struct block_list_cursor cursor = {&run, &manifest.ranges[rng_below(&now.rng, manifest.range_count)]};
    if (block_list_has_more(&cursor) && block_list_next_ref(&cursor, &block, NULL) == ST_OK) {
        hex_format(bytes_of(block.hash, BLOCK_HASH_BYTES), name);
        (void)memory_remove(&memory, (struct storage_name){BLOCKS, name}, NULL);
    }
    block_list_cursor_deinit(&cursor);
    backup_manifest_deinit(&manifest);
    backup_run_deinit(&run);
}

static void give_up_half_way(void *unused)
{
    fiber_sleep(rng_below(&now.rng, NS_PER_S));
    if (now.backup != NULL && now.is_quiet) run_fail(now.backup, ST_STOPPED, &(struct error){ST_STOPPED, "given up"});
}

static void prepare_quiet_backup(void)
{
    now.quiet_transfers = (unsigned)rng_below(&now.rng, 2);
    fiber_sleep(rng_below(&now.rng, 100 * NS_PER_MS));
    lose_block();
    if (rng_chance(&now.rng, 4)) fiber_start(now.options.fibers, give_up_half_way, NULL);
}

static void make_backups(void)
{
    char name[BACKUP_NAME_BYTES];
    start_clients();
    fiber_start(now.options.fibers, split_under_backups, NULL);
    fiber_sleep(NS_PER_S);
    for (unsigned made = 0; made < QUICK_BACKUPS + QUIET_BACKUPS + BACKUPS && now.finding[0] == 0;
         fiber_sleep(200 * NS_PER_MS)) {
        struct backup_run run = {now.options};
        now.is_quiet = made >= QUICK_BACKUPS && made < QUICK_BACKUPS + QUIET_BACKUPS;
        if (now.is_quiet) prepare_quiet_backup();
        int64_t acknowledged = now.acknowledged;
        run.options.address = any_address();
        run.options.note = check_note;
        run.options.via = made % 3 == 2 ? VIA_CLIENT : VIA_NODES;
        run.options.bytes_per_s = made % 4 == 3 ? 50000 : 0; /* so that deleted files are due to be freed meanwhile */
        now.backup = &run;
        now.split_wanted = made >= QUICK_BACKUPS && made % 2 == 0;
        if (made < QUICK_BACKUPS) make_quick(&run.options);
        enum status st = backup_create(&run, (struct create_options){.keep = 1}, name);
        now.backup = NULL;
        if (st == ST_OK) {
            struct backup_run check = {run.options}; /* `run` may have been given up after it stored the manifest */
            check_backup(&check, name, acknowledged);
            backup_run_deinit(&check);
            made++;
        } else if (++now.failed_attempts == ATTEMPTS_MAX) {
            FIND("no backup: %s", run.err.text);
        }
        now.repeated_tasks += run.progress.repeated_tasks;
        now.unread_bytes = MAX(now.unread_bytes, run.progress.unread_bytes);
        backup_run_deinit(&run);
    }
    if (now.unread_bytes < LONG_HASH_FIELDS * LONG_HASH_VALUE_BYTES) FIND("no backup has skipped the long hash");
    if (now.layers == 0) FIND("no backup has a layer");
}

/* ---- the first cluster, with an archive ---- */

/* Collections that are archived as patches, and one that is often deleted and made again. */
static void queue_forever(void *unused)
{
    for (int64_t reply, n = 0;; n++, fiber_sleep(rng_below(&now.rng, 60 * NS_PER_MS))) {
        struct buf command = {0};
        buf_printf(
            &command,
            "EVAL \"if redis.call('RPUSH', KEYS[1], ARGV[1]) > 30 then redis.call('LPOP', KEYS[1], 9) end "
            "if redis.call('ZADD', KEYS[2], ARGV[1], ARGV[2]) == 0 then redis.call('ZREM', KEYS[2], ARGV[2]) end "
            "if redis.call('SADD', KEYS[3], ARGV[2]) == 0 then redis.call('DEL', KEYS[3]) end return 1\" "
            "3 {q}list {q}sorted {q}set %" PRId64 " %u",
            n, (unsigned)rng_below(&now.rng, 200));
        ask(&command, &reply);
    }
}

/* A segment that a reader finds must have all its blocks. */
static void check_newest_segment(void)
{
    struct backup_run run = {now.options};
    struct buf names = {0};
    struct segment segment = {0};
    if (segment_list(&run, &names) == ST_OK && names.n != 0 &&
        segment_read_furthest(&run, &names, names.n / BACKUP_NAME_BYTES, NULL, &segment) == ST_OK) {
        struct block_home home = segment_home(segment.from);
        for (size_t i = 0; i < BUF_COUNT(segment.blocks, struct segment_block); i++) {
            char name[BLOCK_NAME_BYTES];
            hex_format(bytes_of(BUF_ITEMS(segment.blocks, struct segment_block)[i].block.hash, BLOCK_HASH_BYTES),
                       stpcpy(name, home.prefix));
            if (!memory_has(&memory, (struct storage_name){CHANGES, name})) FIND("a segment names a missing block");
        }
    }
    segment_deinit(&segment);
    buf_deinit(&names);
    backup_run_deinit(&run);
}

/* It ends when the next one takes over. */
static void archive(void *unused)
{
    struct backup_run run = {now.options};
    run.options.address = any_address();
    run.options.storage = &archive_memory;
    run.options.note = check_note;
    run.options.via = VIA_CLIENT;
    run.options.limits.block_bytes = 256;
    now.archiver = &run;
    (void)backup_archive(&run);
    if (now.archiver == &run) now.archiver = NULL;
    backup_run_deinit(&run);
}

/* What a cluster holds, whatever the order of its keys and however they are cut into records. */
struct snapshot {
    uint64_t second;
    uint64_t digests[TABLES_MAX]; /* by the tables' ids */
    int64_t transfers;
};

static void add_records(struct snapshot *snapshot, const struct inventory_table *table, struct bytes records)
{
    struct key_record record;
    struct txn_element element;
    struct bytes value;
    ASSERT(table->id < TABLES_MAX);
    for (struct reader in = reader_of(records); key_record_get(&in, &record);) {
        uint64_t of_key = hash64(record.key, record.slot), *digest = &snapshot->digests[table->id];
        if (strcmp(table->definition.name, FILES_TABLE) == 0 && describes_chunks(record.key)) continue;
        if (record.head.n != 0) *digest += hash64(record.head, of_key);
        for (struct reader elements = reader_of(record.elements); txn_element_get(&elements, &element);)
            *digest += hash64(element.value, hash64(element.name, of_key));
        if (table->id == TABLE_DEFAULT && record.key.p[0] == 'c' && key_record_string(&record, &value))
            snapshot->transfers += number_of(value);
    }
}

/* False: faults have held it up for longer than history is kept. */
static bool read_snapshot(struct snapshot *snapshot)
{
    struct backup_run run = {now.options};
    run.options.address = any_address();
    make_quick(&run.options);
    enum status st = run_call_inventory(&run, "inventory", &(struct buf){0});
    for (size_t i = 0; st == ST_OK && i < run.cluster.table_count; i++) {
        struct table_reader reader = {&run.cluster.tables[i], second_begins(snapshot->second)};
        struct export_position first = {0};
        place_all(reader.table->definition.by, &first.at, &reader.until);
        export_position_put(&first, &reader.position);
        for (struct bytes records; st == ST_OK && reader.position.n != 0;)
            if ((st = table_reader_next(&run, &reader, &records, &run.err)) == ST_OK)
                add_records(snapshot, reader.table, records);
        table_reader_deinit(&reader);
    }
    backup_run_deinit(&run);
    return st == ST_OK;
}

static void check_replay(const struct snapshot *expected)
{
    struct backup_run run = {now.options};
    struct snapshot found = {expected->second};
    struct replay replay;
    struct buf records = {0};
    bool all[TABLES_MAX];
    memset(all, true, sizeof all);
    run.options.via = VIA_CLIENT;
    enum status st = replay_open(&run, &(struct restore_time){expected->second, .scratch = &scratch}, &replay);
    if (st == ST_OK) st = replay_tables(&replay, all);
    if (st == ST_OK) st = backup_verify(&run, &replay.manifest);
    for (size_t i = 0; st == ST_OK && i < replay.manifest.range_count; i++) {
        buf_clear(&records);
        read_range(&run, &replay.manifest, i, &records);
        add_records(&found, &replay.manifest.inventory.tables[replay.manifest.ranges[i].table], buf_view(&records));
    }
    if (st != ST_OK) FIND("second %" PRIu64 ": %s", expected->second, run.err.text);
    if (memcmp(found.digests, expected->digests, sizeof found.digests) != 0)
        FIND("the archive's second %" PRIu64 " differs from the snapshot", expected->second);
    buf_deinit(&records);
    replay_close(&replay);
    backup_run_deinit(&run);
}

static struct archived_span archived_span(void)
{
    struct backup_run run = {now.options};
    struct buf spans = {0};
    struct archived_span span = {0};
    if (backup_archived_spans(&run, &spans) != ST_OK) FIND("%s", run.err.text);
    if (BUF_COUNT(spans, struct archived_span) > 1) FIND("the archive has begun anew");
    if (spans.n != 0) span = BUF_ITEMS(spans, struct archived_span)[0];
    if (span.last_second < now.archived_second) FIND("the archive has become shorter");
    now.archived_second = span.last_second;
    buf_deinit(&spans);
    backup_run_deinit(&run);
    return span;
}

/* A later second then begins from this backup, whose moment lies within a second of the archive. */
static void back_up_once(void *unused)
{
    struct backup_run run = {now.options};
    run.options.address = any_address();
    (void)backup_create(&run, (struct create_options){0}, (char[BACKUP_NAME_BYTES]){0});
    backup_run_deinit(&run);
}

/* As retention does, before it removes their segments. */
static enum status remove_backups_before(struct backup_run *run, const char *name)
{
    struct storage *storage = run->options.storage;
    struct buf names = {0};
    enum status st = backup_list(run, &names);
    for (size_t i = 0; st == ST_OK && strcmp(backup_name_at(&names, i), name) < 0; i++) {
        st = ledger_remove(run, backup_name_at(&names, i));
        if (st == ST_OK)
            st = storage->ops->remove(storage, (struct storage_name){MANIFESTS, backup_name_at(&names, i)}, &run->err);
    }
    buf_deinit(&names);
    return st == ST_OK ? storage->ops->sync(storage, MANIFESTS, &run->err) : st;
}

/* Removes what the newest backup makes needless, unless the last snapshot is older. */
static void prune_and_verify(const struct snapshot *last)
{
    struct backup_run run = {now.options};
    struct backup_manifest newest;
    char name[BACKUP_NAME_BYTES];
    enum status st = backup_open(&run, NULL, &newest);
    backup_name(newest.inventory.moment, name);
    if (st == ST_OK) st = backup_verify_archive(&run);
    if (st == ST_OK && newest.inventory.moment < second_begins(last->second)) {
        st = remove_backups_before(&run, name);
        if (st == ST_OK) st = segments_prune(&run, name);
    }
    if (st == ST_OK) st = backup_verify_archive(&run);
    if (st != ST_OK) FIND("%s", run.err.text);
    backup_manifest_deinit(&newest);
    backup_run_deinit(&run);
    check_replay(last);
}

static void make_archive(void)
{
    struct snapshot snapshots[CHECKED_SECONDS];
    size_t count = 0;
    start_clients();
    fiber_start(now.options.fibers, queue_forever, NULL);
    for (; count < CHECKED_SECONDS && now.finding[0] == 0; fiber_sleep(rng_below(&now.rng, 2 * NS_PER_S))) {
        if (now.archiver == NULL || rng_chance(&now.rng, 8)) fiber_start(now.options.fibers, archive, NULL);
        check_newest_segment();
        struct archived_span span = archived_span();
        struct snapshot next = {span.last_second - rng_below(&now.rng, 3)};
        bool is_new = span.last_second != 0 && next.second >= span.first_second && next.second > now.second;
        if (!is_new || !read_snapshot(&next)) continue;
        snapshots[count++] = next;
        now.second = next.second;
        now.in_last_backup = next.transfers;
        if (count == CHECKED_SECONDS / 2) fiber_start(now.options.fibers, back_up_once, NULL);
    }
    for (size_t i = 0; i < count; i++) check_replay(&snapshots[i]);
    if (now.finding[0] == 0) prune_and_verify(&snapshots[count - 1]);
}

/* ---- the first cluster, with a multi-master table ---- */

static bool write_multi_key(const char *verb, uint64_t number)
{
    struct buf command = {0};
    int64_t reply;
    buf_printf(&command, "TABLE USE everywhere\r\n%s key%" PRIu64, verb, number);
    return ask(&command, &reply);
}

static void write_multi_forever(void *unused)
{
    for (;; fiber_sleep(rng_below(&now.rng, 200 * NS_PER_MS)))
        if (!now.is_quiet)
            now.acknowledged += write_multi_key(rng_chance(&now.rng, 4) ? "DEL" : "INCR",
                                                rng_below(&now.rng, MULTI_KEYS));
}

static void check_multi_backup(struct backup_run *run, const char *name, const struct snapshot *expected)
{
    struct backup_manifest manifest;
    struct snapshot found = {0};
    struct buf records = {0};
    if (backup_open(run, name, &manifest) != ST_OK) FIND("%s", run->err.text);
    for (size_t i = 0; i < manifest.range_count; i++, buf_clear(&records)) {
        read_range(run, &manifest, i, &records);
        add_records(&found, &manifest.inventory.tables[manifest.ranges[i].table], buf_view(&records));
    }
    if (memcmp(found.digests, expected->digests, sizeof found.digests) != 0)
        FIND("backup %s differs from the replicas", name);
    buf_deinit(&records);
    backup_manifest_deinit(&manifest);
}

static void make_multi_backups(void)
{
    struct buf answer = {0};
    char name[BACKUP_NAME_BYTES];
    snprintf(now.header, sizeof now.header, "Content-Type: application/json\r\n");
    const char *table = "{\"name\":\"everywhere\",\"replication\":\"multi\",\"partitions\":1}";
    for (int status = 0; status / 100 != 2 && status != 409; fiber_sleep(NS_PER_S))
        status = request("POST", "/api/tables", bytes_str(table), &answer);
    buf_deinit(&answer);
    while (now.acknowledged < MULTI_KEYS) now.acknowledged += write_multi_key("INCR", (uint64_t)now.acknowledged);
    fiber_start(now.options.fibers, write_multi_forever, NULL);
    for (unsigned checks = 0; checks < MULTI_CHECKS && now.finding[0] == 0;) {
        struct backup_run run = {now.options};
        struct snapshot before = {0}, after = {0};
        run.options.address = any_address();
        make_quick(&run.options);
        run.options.limits.block_bytes = 1024;
        run.options.limits.layers = 3;
        run.options.via = checks % 3 == 2 ? VIA_CLIENT : VIA_NODES;
        now.is_quiet = rng_chance(&now.rng, 2);
        fiber_sleep(NS_PER_S);
        bool is_good = read_snapshot(&before) && backup_create(&run, (struct create_options){.keep = 1}, name) == ST_OK;
        if (!is_good && ++now.failed_attempts == 2 * ATTEMPTS_MAX) FIND("no backup: %s", run.err.text);
        if (is_good && read_snapshot(&after) && memcmp(before.digests, after.digests, sizeof after.digests) == 0) {
            check_multi_backup(&run, name, &after);
            checks++;
        }
        backup_run_deinit(&run);
    }
    if (now.layers == 0) FIND("no backup has a layer");
}

/* ---- the second ---- */

static void restore(void)
{
    for (unsigned attempt = 0; now.finding[0] == 0; attempt++) {
        struct backup_run run = {now.options};
        struct backup_manifest manifest;
        struct restore_options options = {.resume = attempt % 2 != 0};
        run.options.address = any_address();
        run.options.bytes_per_s = now.seed % 2 != 0 ? 30000 : 0;
        run.options.via = now.seed % 3 == 0 || now.second != 0 ? VIA_CLIENT : VIA_NODES;
        run.options.patience_ns = 2 * NS_PER_S * (1 + attempt); /* so that some attempts give up half way */
        ASSERT(backup_open(&run, NULL, &manifest) == ST_OK);
        struct restore_time time = {now.second, .scratch = &scratch};
        enum status st = now.second != 0 ? backup_restore_at(&run, &time, &options)
                                         : backup_restore(&run, &manifest, &options);
        backup_manifest_deinit(&manifest);
        backup_run_deinit(&run);
        /* The last request of an earlier attempt may have succeeded without its answer. */
        if (st == ST_OK || strstr(run.err.text, "the cluster is not empty") != NULL) return;
        if (attempt == ATTEMPTS_MAX) FIND("no restore: %s", run.err.text);
        now.failed_attempts++;
        fiber_sleep(NS_PER_S);
    }
}

static int64_t sum_of(const char *prefix, unsigned count, const char *script)
{
    int64_t sum = 0, value = 0;
    for (unsigned i = 0, attempts = 0; i < count; attempts++) {
        struct buf command = {0};
        ASSERT(attempts < count + 200);
        buf_printf(&command, "EVAL \"%s\" 1 %s%u", script, prefix, i);
        if (!ask(&command, &value)) continue;
        sum += value;
        i++;
    }
    return sum;
}

static void check_files(void)
{
    for (unsigned i = 0; i < FILES + SMALL_FILES; i++) {
        struct buf answer = {0}, expected = {0};
        char path[32];
        snprintf(path, sizeof path, "/bucket/%u", i);
        int status = request("GET", path, (struct bytes){0}, &answer);
        if (status == 200 && answer.n >= 8) file_content(i, get_u64(answer.p), &expected);
        if (status != 200 || !bytes_equal(buf_view(&answer), buf_view(&expected)))
            FIND("%s is wrong: status %d", path, status);
        buf_deinit(&answer);
        buf_deinit(&expected);
    }
}

static void check_restored(void)
{
    const char *string = "return tonumber(redis.call('GET', KEYS[1]) or 0)";
    const char *hash = "local n = 0 for _, v in ipairs(redis.call('HVALS', KEYS[1])) do n = n + v end return n";
    int64_t total = sum_of("string", ACCOUNTS, string) + sum_of("hash", ACCOUNTS, hash);
    if (sum_of("key-that-never-changes-", CONSTANTS, string) != CONSTANTS_SUM) FIND("a key was not restored");
    if (sum_of("long", 1, "return redis.call('HLEN', KEYS[1])") != LONG_HASH_FIELDS) FIND("the long hash is not whole");
    if (total != 0) FIND("the restored total is %" PRId64, total);
    if (sum_of("count", TELLERS, string) != now.in_last_backup)
        FIND("the restored cluster has other transfers than the backup");
    check_files();
}

/* ---- one project ---- */

static void change_projects(const char *path, const char *body, struct buf *answer)
{
    snprintf(now.header, sizeof now.header, "Content-Type: application/json\r\n");
    int status = request("POST", path, bytes_str(body), answer);
    if (status != 200) FIND("%s %s: status %d", path, body, status);
}

static void login_header(struct bytes answer, char out[HEADER_BYTES])
{
    const char *user = "", *password = "";
    char plain[80], encoded[120];
    json_t *login = json_loadb((const char *)answer.p, answer.n, 0, NULL);
    if (json_unpack(login, "{s:s,s:s}", "user", &user, "password", &password) != 0) FIND("there is no login");
    snprintf(plain, sizeof plain, "%s:%s", user, password);
    int length = (int)base64_format(bytes_str(plain), encoded);
    snprintf(out, HEADER_BYTES, "x-amz-user-agent: sim\r\nAuthorization: Basic %.*s\r\n", length, encoded);
    json_decref(login);
}

/* Makes a backup, which has the chunks that have an owner. Returns their number. */
static uint64_t survey_projects(struct policy *out)
{
    struct backup_run run = {now.options};
    struct backup_manifest manifest = {0};
    run.options.address = any_address();
    enum status st = backup_create(&run, (struct create_options){0}, (char[BACKUP_NAME_BYTES]){0});
    if (st == ST_OK) st = backup_open(&run, NULL, &manifest);
    if (st != ST_OK) FIND("no backup: %s", run.err.text);
    policy_deinit(out);
    ASSERT(policy_decode(manifest.inventory.policy, out));
    uint64_t chunks = manifest.chunks.blocks;
    backup_manifest_deinit(&manifest);
    backup_run_deinit(&run);
    return chunks;
}

static void back_up_project(void)
{
    struct buf answer = {0};
    struct policy users = {0};
    change_projects("/api/projects/create", "{\"name\": \"shop\"}", &answer);
    login_header(buf_view(&answer), now.header);
    for (unsigned i = 0; i < FILES + SMALL_FILES && now.finding[0] == 0; i++)
        while (!write_file(i)) fiber_sleep(100 * NS_PER_MS);
    now.project_chunks = survey_projects(&users);
    if (now.project_chunks == 0) FIND("the backup has no chunks");
    policy_deinit(&users);
    buf_deinit(&answer);
}

/* The first copy is so slow that it needs its lease renewed. */
static void restore_copies(void)
{
    for (unsigned made = 0; made < COPIES && now.finding[0] == 0; fiber_sleep(NS_PER_S)) {
        struct backup_run run = {now.options};
        struct backup_manifest manifest;
        struct buf login = {0};
        char name[32];
        snprintf(name, sizeof name, "copy%u", made + now.failed_attempts);
        struct restore_options options = {RESTORE_PROJECT, "shop", name, .out_login = &login};
        run.options.address = any_address();
        run.options.via = made % 2 == 0 ? VIA_CLIENT : VIA_NODES;
        ASSERT(backup_open(&run, NULL, &manifest) == ST_OK);
        run.options.bytes_per_s = manifest.chunks.bytes / (made == 0 ? 3 * PROJECT_BUILD_LEASE_MS / 2000 : 5);
        if (made != 0) run.options.patience_ns = now.failed_attempts * NS_PER_S / 4;
        if (backup_restore(&run, &manifest, &options) == ST_OK) login_header(buf_view(&login), now.logins[made++]);
        else if (++now.failed_attempts == ATTEMPTS_MAX) FIND("no restore: %s", run.err.text);
        now.repeated_tasks += run.progress.repeated_tasks;
        buf_deinit(&login);
        backup_manifest_deinit(&manifest);
        backup_run_deinit(&run);
    }
}

static void check_copies(void)
{
    struct policy users = {0};
    struct buf answer = {0};
    for (size_t i = 0; i < COPIES; i++) {
        memcpy(now.header, now.logins[i], HEADER_BYTES);
        check_files();
    }
    uint64_t chunks = survey_projects(&users);
    if (chunks != users.project_count * now.project_chunks)
        FIND("%zu projects own %" PRIu64 " chunks", users.project_count, chunks);
    for (size_t i = 0; i < users.project_count; i++) {
        char body[120];
        if (users.projects[i].state != PROJECT_OPEN) FIND("'%s' is left over", users.projects[i].name);
        snprintf(body, sizeof body, "{\"name\": \"%s\", \"purge\": true}", users.projects[i].name);
        change_projects("/api/projects/drop", body, &answer);
    }
    fiber_sleep(60 * NS_PER_S);
    if (survey_projects(&users) != 0) FIND("chunks have outlived their projects");
    policy_deinit(&users);
    buf_deinit(&answer);
}

/* ---- worlds ---- */

static void act_and_finish(void *unused)
{
    now.act();
    now.finished = true;
}

static void start_client(void *unused, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    now.options = (struct backup_options){loops[0],
                                          fiber_pool_new(loops[0]),
                                          env_worker_new(env, "backup", 1),
                                          &memory,
                                          .parallel = 1,
                                          .patience_ns = 30 * NS_PER_S,
                                          .limits = {.block_bytes = 64,
                                                     .task_bytes = 200,
                                                     .index_entries = 2,
                                                     .batch_chunks = 3,
                                                     .prune_blocks = 40,
                                                     .segment_seconds = 5,
                                                     .replay_bytes = 4096,
                                                     .layers = 3},
                                          .place = {PLACE}};
    fiber_start(now.options.fibers, act_and_finish, NULL);
}

static void run_client(const char *host, void (*act)(void))
{
    struct sim_node *machine = world_node_new(now.world, host);
    now.act = act;
    now.finished = false;
    world_start(machine, 1, start_client, NULL);
    for (unsigned seconds = 0; !now.finished && seconds < 1500; seconds++) world_run(now.world, NS_PER_S);
    if (!now.finished) FIND("%s does not finish", host);
    if (sim_cluster_finding(now.cluster) != NULL) FIND("%s", sim_cluster_finding(now.cluster));
    world_crash(machine, SIM_KILL);
}

static void begin_world(uint64_t seed, unsigned nodes)
{
    now.world = world_new(seed);
    now.cluster = sim_cluster_new(now.world, &(struct sim_cluster_options){.nodes = nodes,
                                                                           .shards = 1,
                                                                           .partitions = nodes + 1,
                                                                           .fault_every_ns = 1500 * NS_PER_MS,
                                                                           .faults = faults});
    now.cluster->base.files = (struct blob_limits){.inline_bytes = 300,
                                                   .chunk_bytes = 3000,
                                                   .volume_bytes = 64 << 10,
                                                   .free_after_ns = 3 * NS_PER_S,
                                                   .upload_expiry_ns = 6 * NS_PER_S,
                                                   .pause_ns = 600 * NS_PER_MS,
                                                   .scrub_pause_ns = 5 * NS_PER_S};
    snprintf(now.cluster->base.backup_places, sizeof now.cluster->base.backup_places, PLACE);
    now.cluster->base.backup_storage = &shaky_memory;
    world_run(now.world, 6 * NS_PER_S);
    sim_cluster_disturb(now.cluster, true);
}

static void run_projects(void)
{
    sim_cluster_heal(now.cluster);
    run_client("backup", back_up_project);
    sim_cluster_disturb(now.cluster, true);
    if (now.finding[0] == 0) run_client("restore", restore_copies);
    sim_cluster_heal(now.cluster);
    world_run(now.world, 3 * NS_PER_MS * PROJECT_BUILD_LEASE_MS);
    if (now.finding[0] == 0) run_client("check", check_copies);
}

static bool run_seed(uint64_t seed)
{
    now = (struct scenario){.seed = seed, .header = "x-amz-user-agent: sim\r\n"};
    rng_init(&now.rng, seed);
    begin_world(seed, 3 + seed % 2);
    bool is_of_projects = seed >= FIRST_PROJECT_SEED && seed < FIRST_MULTI_SEED;
    if (is_of_projects) run_projects();
    else if (seed >= FIRST_MULTI_SEED) run_client("backup", make_multi_backups);
    else run_client("backup", seed >= FIRST_ARCHIVE_SEED ? make_archive : make_backups);
    world_free(now.world);
    if (now.finding[0] == 0 && seed < FIRST_PROJECT_SEED) {
        begin_world(seed + 1000, seed % 2 != 0 ? 3 : 5);
        run_client("restore", restore);
        sim_cluster_heal(now.cluster);
        world_run(now.world, 20 * NS_PER_S);
        if (now.finding[0] == 0) run_client("check", check_restored);
        world_free(now.world);
    }
    if (now.acknowledged < 100 && !is_of_projects) FIND("the clients did too little");
    printf("seed %" PRIu64 ": %" PRId64 " transfers, %u failed attempts, %" PRIu64 " repeated tasks, %u layers: %s\n",
           seed, now.acknowledged, now.failed_attempts, now.repeated_tasks, now.layers,
           now.finding[0] != 0 ? now.finding : "good");
    fflush(stdout);
    for (struct object *o = objects; o < objects + OBJECTS_MAX; o++) free(o->data);
    memset(objects, 0, sizeof objects);
    objects_end = objects;
    return now.finding[0] == 0;
}

/* With the sanitizers a seed takes minutes. The build with planted bugs runs all of them. */
#ifdef __SANITIZE_ADDRESS__
enum { CLEAN_SEEDS = 1 };
#else
enum { CLEAN_SEEDS = SEEDS };
#endif

static void backups_show_one_moment(void **state)
{
    for (uint64_t seed = 1; seed <= CLEAN_SEEDS; seed++) assert_true(run_seed(seed));
}

static void the_archive_gives_each_second(void **state)
{
    for (uint64_t i = 0; i < CLEAN_SEEDS; i++) assert_true(run_seed(FIRST_ARCHIVE_SEED + i));
}

static void a_project_is_restored_whole_or_not_at_all(void **state)
{
    for (uint64_t i = 0; i < CLEAN_SEEDS; i++) assert_true(run_seed(FIRST_PROJECT_SEED + i));
}

static void layers_of_multi_master_tables_equal_their_replicas(void **state)
{
    for (uint64_t i = 0; i < CLEAN_SEEDS; i++) assert_true(run_seed(FIRST_MULTI_SEED + i));
}

static void planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {
        "backup_reads_newest",           "backup_reads_newest_elements", "backup_lets_chunks_go",
        "backup_ignores_intents",        "backup_ends_range_at_split",   "backup_skips_moved_task",
        "archive_reads_newest",          "archive_does_not_wait",        "archive_keeps_deleted_elements",
        "archive_lets_chunks_go",        "archive_shares_names",         "archive_ignores_overlaps",
        "backup_misses_prepared_writes", "backup_trusts_memos",          "archive_claims_early",
        "archive_leaves_chunk_behind",   "backup_lists_rows_once",       "backup_misses_deletions",
        "backup_heeds_one_layer",        "backup_forgets_moved_changes"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = bugs[i][0] == 'a' ? FIRST_ARCHIVE_SEED : 1, end = seed + 2 * SEEDS;
        while (seed < end && !caught(bugs[i], run_seed, seed)) seed++;
        if (seed == end) fail_msg("%s was not caught", bugs[i]);
        print_message("%s: caught with seed %" PRIu64 "\n", bugs[i], seed);
    }
    assert_true(caught("project_blob_keeps_ticket", run_seed, FIRST_PROJECT_SEED));
    assert_true(caught("backup_skips_a_period", run_seed, FIRST_MULTI_SEED));
#else
    skip();
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(backups_show_one_moment),
                                       cmocka_unit_test(the_archive_gives_each_second),
                                       cmocka_unit_test(a_project_is_restored_whole_or_not_at_all),
                                       cmocka_unit_test(layers_of_multi_master_tables_equal_their_replicas),
                                       cmocka_unit_test(planted_bugs_are_caught)};
    if (argc == 1) return cmocka_run_group_tests(tests, NULL, NULL);
    bool good = true;
    if (argc == 4) mutation_set(argv[--argc]);
    for (uint64_t seed = strtoull(argv[1], NULL, 10); seed <= strtoull(argv[argc - 1], NULL, 10); seed++)
        good = run_seed(seed) && good;
    return good ? 0 : 1;
}
