/* standby_test.c - under faults a standby shows only whole seconds of its primary, never goes back, and is promoted at one of them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * test-tier: full
 *
 * The first world has the primary, under faults. Its clients move money between keys of all partitions, change collections and overwrite
 * files, a table is repartitioned, and a SQL database is changed and copied. The content of each second is read from the primary's history. In the end the primary is demoted.
 *
 * The second world has the standby, under faults too. Its clocks begin anew, and it applies no second that they have not reached, so it
 * follows the archive at the pace at which that was written. Some reads of the storage take long, and their node is paused meanwhile: so
 * a runner comes back with old seconds after another has gone on. The checks are:
 *
 *   whole      in every transaction that reads the standby, the accounts add up
 *   forward    the number of transfers never falls, and the repartitioned table is never empty
 *   read-only  no write succeeds before the promotion
 *   promoted   the cluster then equals the primary's second that the promotion has named, key for key, and it stays so. Odd seeds promote
 *              half way, between a clone and its step's commit. Even ones wait for the demotion, and must have every transfer that the
 *              primary has acknowledged
 *   clones     no copy of the database then has rows and no name, or has been cloned twice
 *
 * `standby_test FIRST LAST [BUG]` runs the given seeds. */
#include <inttypes.h>
#include <stdlib.h>

#include "backup/http_wait.h"
#include "backup/repository/segment.h"
#include "backup/schedule/policy.h"
#include "backup/standby/standby.h"
#include "base/buf_array.h"
#include "base/hash.h"
#include "model/catalog/catalog_family.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"
#include "sim/world/world_internal.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/schema.h"

#define PLACE   "/shared"
#define F(name) (1u << FAULT_##name)
enum {
    ACCOUNTS = 12,
    FILES = 3,
    WRITE_SECONDS = 40,
    SECONDS_MAX = 600,
    SEEDS = 6,
    LATE_RUNNERS = 8,
    TWINS = 12,
    SEEDED_TWINS = 1
};

static const uint32_t faults = F(KILL) | F(POWER) | F(CUT_BOTH) | F(CUT_ONE_WAY) | F(ISOLATE) | F(RESET) |
                               F(SLOW_LINK) | F(PAUSE) | F(STALL_LOOP) | F(DISK_SLOW) | F(STOP) | F(FRAME_DROP) |
                               F(FRAME_REPEAT) | F(FRAME_DELAY) | F(SPLIT) | F(MERGE);

static struct scenario {
    struct world *world;
    struct sim_cluster *cluster;
    struct backup_options options;
    uint64_t seed;
    struct rng rng;
    void (*act)(void);
    bool finished, is_compared, is_standby, holds_readers_up;
    int64_t acknowledged, seen; /* transfers */
    int64_t seen_others;        /* keys of the repartitioned table */
    uint64_t first_second, final_second;
    uint64_t digests[SECONDS_MAX]; /* of the primary, from first_second on; 0: it could not be read */
    struct promoted promoted;
    unsigned reads, late_runners;
    struct pg_client sql;
    unsigned statements, twins, clones; /* the last are the standby's tables that have a relative */
    bool has_rows;
    struct sim_node *runner; /* that has read the archive last */
    uint64_t next_pause_ns;
    char finding[500];
} now;

#define FIND(...) (now.finding[0] == 0 ? (void)snprintf(now.finding, sizeof now.finding, __VA_ARGS__) : (void)0)

/* ---- a storage that outlives worlds ---- */

struct object {
    char folder[16], name[BLOCK_NAME_BYTES];
    void *data;
    size_t size;
};
static struct object objects[16384];
static size_t object_count;

static struct object *find_object(struct storage_name name)
{
    for (struct object *o = objects; o < objects + object_count; o++)
        if (strcmp(o->name, name.name) == 0 && strcmp(o->folder, name.folder) == 0) return o;
    return NULL;
}

static enum status memory_remove(struct storage *s, struct storage_name name, struct error *err)
{
    struct object *o = find_object(name);
    bool is_mark = strncmp(name.name, "followed-", 9) == 0 || strncmp(name.name, "promoted-", 9) == 0;
    if (now.is_standby && !is_mark) FIND("the standby changes the primary's backups");
    if (o == NULL) return ST_OK;
    free(o->data);
    *o = objects[--object_count];
    return ST_OK;
}

static enum status memory_put(struct storage *s, struct storage_name name, struct bytes data, struct error *err)
{
    (void)memory_remove(s, name, err);
    ASSERT(object_count < ARRAY_COUNT(objects));
    struct object *o = &objects[object_count++];
    *o = (struct object){.data = malloc(data.n), .size = data.n};
    ASSERT(o->data != NULL);
    memcpy(o->data, data.p, data.n);
    snprintf(o->folder, sizeof o->folder, "%s", name.folder);
    snprintf(o->name, sizeof o->name, "%s", name.name);
    return ST_OK;
}

/* Every other run of seeds lets the pauses overlap, and has more faults. */
static bool is_crowded(void) { return (now.seed - 1) / SEEDS % 2 == 1; }

static bool may_pause(void)
{
    return is_crowded() ? now.late_runners < LATE_RUNNERS : world_now_ns(now.world) > now.next_pause_ns;
}

static enum status memory_get(struct storage *s, struct storage_name name, struct buf *out, struct error *err)
{
    if (strcmp(name.folder, CHANGES) == 0) now.runner = now.world->context.process->node;
    if (now.holds_readers_up && may_pause() && strcmp(name.folder, CHANGES) == 0 && rng_chance(&now.rng, 12)) {
        now.late_runners++;
        world_pause(now.world->context.process->node, 7 * NS_PER_S);
        now.next_pause_ns = world_now_ns(now.world) + 10 * NS_PER_S;
    }
    fiber_sleep(NS_PER_MS + rng_below(&now.rng, 5 * NS_PER_MS));
    if (now.holds_readers_up && rng_chance(&now.rng, 100)) return error_set(err, ST_IO, "the storage fails");
    const struct object *o = find_object(name);
    if (o == NULL) return error_set(err, ST_NOT_FOUND, "no such object");
    buf_put(out, o->data, o->size);
    return ST_OK;
}

static bool memory_has(struct storage *s, struct storage_name name) { return find_object(name) != NULL; }

static enum status memory_list(struct storage *s, struct storage_name prefix, struct buf *out, struct error *err)
{
    for (const struct object *o = objects; o < objects + object_count; o++)
        if (strcmp(o->folder, prefix.folder) == 0 && strncmp(o->name, prefix.name, strlen(prefix.name)) == 0)
            buf_put(out, o->name, strlen(o->name) + 1);
    return ST_OK;
}

static enum status memory_sync(struct storage *s, const char *folder, struct error *err) { return ST_OK; }

static void memory_close(struct storage *s) {}

static const struct storage_ops memory_ops = {memory_put,  memory_get,  memory_remove, memory_has,
                                              memory_list, memory_sync, memory_close};
static struct storage memory = {&memory_ops, "memory"};

/* ---- clients ---- */

static const char *any_address(void)
{
    return sim_cluster_addresses(now.cluster)[rng_below(&now.rng, *sim_cluster_address_count(now.cluster))];
}

static uint64_t wall_second(void) { return env_wall_ms(env_loop_env(now.options.loop)) / 1000; }

static struct backup_run new_run(void)
{
    struct backup_run run = {now.options};
    run.options.address = any_address();
    return run;
}

struct conversation {
    struct fiber *fiber;
    char reply[400];
    bool is_closed;
};

static void on_reply(struct env_stream *s, void *ctx, struct bytes data)
{
    struct conversation *c = ctx;
    size_t length = strlen(c->reply);
    snprintf(c->reply + length, sizeof c->reply - length, "%.*s", (int)data.n, (const char *)data.p);
    fiber_wake(c->fiber);
}

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text)
{
    ((struct conversation *)ctx)->is_closed = true;
    fiber_wake(((struct conversation *)ctx)->fiber);
}

static void on_connected(struct env_stream *s, void *ctx, enum status st)
{
    if (st != ST_OK) on_closed(s, ctx, st, "");
}

/* The integer with which a Redis command is answered; INT64_MIN if it is not, or if a command before it has failed. */
__attribute__((format(printf, 1, 2))) static int64_t ask(const char *format, ...)
{
    static const struct env_stream_events events = {.data = on_reply, .closed = on_closed};
    struct conversation c = {fiber_current()};
    char command[1000];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(command, sizeof command, format, arguments);
    va_end(arguments);
    struct env_stream *stream = env_connect(now.options.loop, any_address(), &events, &c, on_connected);
    env_stream_write(stream, bytes_str(command));
    env_stream_write(stream, BYTES_LIT("\r\n"));
    const char *last = c.reply;
    for (int waits = 0; !c.is_closed && strchr(last, '\n') == NULL && waits < 4; waits++) {
        fiber_suspend_for(NS_PER_S);
        if (strncmp(c.reply, "+OK\r\n", 5) == 0 && strchr(command, '\n') != NULL) last = c.reply + 5;
    }
    env_stream_close(stream);
    return last[0] == ':' && strchr(last, '\n') != NULL ? strtoll(last + 1, NULL, 10) : INT64_MIN;
}

static int request(const char *method, const char *path, struct bytes body, struct buf *answer)
{
    struct http_call_options options = {any_address(), method,  path,         "x-amz-user-agent: sim\r\n",
                                        body,          1 << 20, 10 * NS_PER_S};
    return http_call_wait(now.options.loop, options, answer, NULL);
}

/* A file's first bytes tell the rest. */
static void file_content(uint64_t seed, struct buf *out)
{
    struct rng rng;
    rng_init(&rng, seed);
    buf_put_u64(out, seed);
    for (uint64_t words = 50 + rng_below(&rng, 800); words != 0; words--) buf_put_u64(out, rng_next(&rng));
}

static bool write_file(unsigned number)
{
    struct buf content = {0}, answer = {0};
    char path[32];
    snprintf(path, sizeof path, "/bucket/%u", number);
    file_content(rng_next(&now.rng), &content);
    bool is_written = request("PUT", path, buf_view(&content), &answer) == 200;
    if (!is_written) request("PUT", "/bucket", (struct bytes){0}, &answer);
    buf_deinit(&content);
    buf_deinit(&answer);
    return is_written;
}

static bool reads_file(unsigned number)
{
    struct buf answer = {0}, expected = {0};
    char path[32];
    snprintf(path, sizeof path, "/bucket/%u", number);
    bool is_read = request("GET", path, (struct bytes){0}, &answer) == 200;
    if (is_read && answer.n >= 8) file_content(get_u64(answer.p), &expected);
    if (is_read && !bytes_equal(buf_view(&answer), buf_view(&expected))) FIND("%s has wrong bytes", path);
    buf_deinit(&answer);
    buf_deinit(&expected);
    return is_read;
}

static bool transfers(void)
{
    unsigned from = (unsigned)rng_below(&now.rng, ACCOUNTS), to = (unsigned)rng_below(&now.rng, ACCOUNTS);
    return ask("EVAL \"redis.call('INCRBY', KEYS[1], ARGV[1]) redis.call('DECRBY', KEYS[2], ARGV[1]) "
               "if redis.call('RPUSH', KEYS[4], ARGV[1]) > 30 then redis.call('LPOP', KEYS[4], 9) end "
               "return redis.call('INCR', KEYS[3])\" 4 account%u account%u transfers queue %u",
               from, to, 1 + (unsigned)rng_below(&now.rng, 99)) != INT64_MIN;
}

/* ---- copies of a database ---- */

static bool is_sql_wanted(struct pg_client *pg) { return true; }

/* The rows change right before and right after each copy, so the standby's parent is never quite the copy's source. */
static void choose_statement(struct pg_client *pg)
{
    unsigned id = (unsigned)rng_below(&now.rng, 120);
    if (!now.has_rows)
        snprintf(
            pg->request, sizeof pg->request,
            "SELECT cairn.set_retention('1 min'); CREATE TABLE IF NOT EXISTS items (id int PRIMARY KEY, body text); "
            "INSERT INTO items SELECT n, md5(n::text) FROM generate_series(0, 120, 2) n ON CONFLICT DO NOTHING");
    else if (++now.statements % 12 == 0 && now.twins < TWINS)
        snprintf(pg->request, sizeof pg->request, "CREATE DATABASE twin%u TEMPLATE cairn", now.twins++);
    else if (id % 3 == 0) snprintf(pg->request, sizeof pg->request, "DELETE FROM items WHERE id = %u", id);
    else
        snprintf(pg->request, sizeof pg->request,
                 "INSERT INTO items VALUES (%u, '%u') ON CONFLICT (id) DO UPDATE SET body = excluded.body", id,
                 now.statements);
}

static void ignore_row(struct pg_client *pg, struct bytes value) {}
static void ignore_error(struct pg_client *pg, const char *sqlstate, const char *message) {}
static void note_success(struct pg_client *pg) { now.has_rows = true; }

static unsigned count_clones(void)
{
    unsigned count = 0;
    const struct catalog *catalog = cluster_catalog(now.cluster);
    for (size_t i = 0; catalog != NULL && i < catalog->table_count; i++)
        count += catalog_is_branch(&catalog->tables[i]);
    return count;
}

/* The most keys that one replica of a clone has counted, among the tables with these ids. */
static int64_t most_cloned_keys(uint32_t first_table, uint32_t last_table)
{
    struct replica *r;
    int64_t most = 0;
    for (const struct sim_server *s = now.cluster->servers; s < now.cluster->servers + now.cluster->count; s++) {
        struct host *h = s->node != NULL && s->ready ? s->node->shards[0].hosts[0] : NULL;
        for (size_t at = 0; h != NULL && h->catalog != NULL && host_each_replica(h, &at, &r);)
            if (r->table >= first_table && r->table <= last_table &&
                catalog_is_branch(catalog_table(h->catalog, r->table)))
                most = MAX(most, r->counters.keys);
    }
    return most;
}

/* ---- what a cluster holds ---- */

/* A promoted cluster writes to its definitions by itself. `named` gets the oids of the databases that have a name. */
static bool is_definition(const char *table, const struct key_record *record, struct map *named)
{
    struct bytes oid;
    if (!database_has_table_name(table) || get_be32(record->key.p) >= OID_FIRST_USER) return false;
    if (!database_registry_has_key(record->key) || !key_record_string(record, &oid) || oid.n != sizeof(uint32_t))
        return true;
    map_set(named, get_be32(oid.p), named);
    return false;
}

static uint64_t digest_of_records(const char *table, struct bytes records, struct map *named)
{
    struct key_record record;
    struct txn_element element;
    uint64_t digest = 0;
    for (struct reader in = reader_of(records); key_record_get(&in, &record);) {
        uint64_t of_key = hash64(record.key, hash64(bytes_str(table), 0));
        if (strcmp(table, FILES_TABLE) == 0 && describes_chunks(record.key)) continue;
        if (is_definition(table, &record, named)) continue;
        if (record.head.n != 0) digest += hash64(record.head, of_key);
        for (struct reader elements = reader_of(record.elements); txn_element_get(&elements, &element);)
            digest += hash64(element.value, hash64(element.name, of_key));
    }
    return digest;
}

/* It depends neither on the order of the keys nor on the partitions. 0: it could not be read. With a time of 0 it reads the newest.
 * It leaves out the primary's unfinished copies, which a promoted cluster drops. */
static uint64_t read_digest(hlc_t time)
{
    struct backup_run run = new_run();
    uint64_t digest = 1;
    struct map named = {0};
    run.options.patience_ns = 3 * NS_PER_S;
    enum status st = run_call_inventory(&run, "inventory", &(struct buf){0});
    for (size_t i = 0; st == ST_OK && i < run.cluster.table_count; i++) {
        struct table_reader reader = {&run.cluster.tables[i], time};
        struct export_position first = {0};
        const char *name = reader.table->definition.name;
        int64_t keys = 0;
        bool is_unnamed = database_oid_of_table(name) >= OID_FIRST_USER &&
                          map_get(&named, database_oid_of_table(name)) == NULL;
        if (strcmp(name, "_" STANDBY_TABLE) == 0 || strcmp(name, "_branches") == 0 || (is_unnamed && !now.is_standby))
            continue;
        place_all(reader.table->definition.by, &first.at, &reader.until);
        export_position_put(&first, &reader.position);
        for (struct bytes records; st == ST_OK && reader.position.n != 0;)
            if ((st = table_reader_next(&run, &reader, &records, &run.err)) == ST_OK) {
                if (is_unnamed && records.n != 0) FIND("table %s has rows, and its database no name", name);
                digest += digest_of_records(name, records, &named);
                for (struct reader in = reader_of(records); key_record_get(&in, &(struct key_record){0});) keys++;
            }
        if (st == ST_OK && now.is_standby && most_cloned_keys(reader.table->id, reader.table->id) > keys)
            FIND("table %s counts more keys than it has", name);
        table_reader_deinit(&reader);
    }
    map_deinit(&named);
    backup_run_deinit(&run);
    return st == ST_OK ? digest : 0;
}

/* ---- the primary ---- */

static void keep_archiving(void *unused)
{
    for (;; fiber_sleep(NS_PER_S)) {
        struct backup_run run = new_run();
        (void)backup_archive(&run);
        backup_run_deinit(&run);
    }
}

static void keep_transferring(void *unused)
{
    for (;; fiber_sleep(rng_below(&now.rng, 60 * NS_PER_MS))) now.acknowledged += transfers();
}

/* Nothing here is written twice, so a change that is lost stays lost. */
static void keep_writing_others(void *unused)
{
    for (unsigned n = 0;; n++, fiber_sleep(100 * NS_PER_MS)) {
        write_file((unsigned)rng_below(&now.rng, FILES));
        (void)ask("TABLE USE other\r\nINCR key%u", n);
        (void)ask("RPUSH log %u", n);
    }
}

static void read_second(void *unused)
{
    uint64_t second = wall_second() - 1;
    uint64_t digest = 0;
    for (unsigned tries = 0; digest == 0 && tries < 10; tries++, fiber_sleep(NS_PER_S / 4))
        digest = read_digest(second_begins(second));
    if (second - now.first_second < SECONDS_MAX) now.digests[second - now.first_second] = digest;
}

static void keep_reading_seconds(void *unused)
{
    for (uint64_t done = 0;; fiber_sleep(200 * NS_PER_MS)) {
        if (wall_second() != done) fiber_start(now.options.fibers, read_second, NULL);
        done = wall_second();
    }
}

static bool has_archive(void)
{
    struct backup_run run = new_run();
    struct buf spans = {0};
    bool has_span = backup_archived_spans(&run, &spans) == ST_OK && spans.n != 0;
    buf_deinit(&spans);
    backup_run_deinit(&run);
    return has_span;
}

static void prepare_primary(void)
{
    now.first_second = wall_second();
    for (unsigned i = 0; i < FILES; i++)
        while (!write_file(i)) fiber_sleep(100 * NS_PER_MS);
    while (ask("TABLE USE other\r\nINCR key0") == INT64_MIN) (void)ask("TABLE CREATE other PARTITIONS 2 RETENTION 1m");
    (void)ask("TABLE ALTER default RETENTION 1m");
    now.sql = (struct pg_client){now.cluster,      &now.rng,   500,          is_sql_wanted,
                                 choose_statement, ignore_row, ignore_error, note_success};
    pg_client_start(&now.sql, now.options.loop);
    while (now.twins <= SEEDED_TWINS) fiber_sleep(100 * NS_PER_MS);
    fiber_start(now.options.fibers, keep_archiving, NULL);
    fiber_start(now.options.fibers, keep_transferring, NULL);
    fiber_start(now.options.fibers, keep_transferring, NULL);
    fiber_start(now.options.fibers, keep_writing_others, NULL);
    fiber_start(now.options.fibers, keep_reading_seconds, NULL);
    while (!has_archive()) fiber_sleep(NS_PER_S);
}

/* The clients go on all the while, so a write that passes the demotion is counted. */
static void write_and_demote(void)
{
    fiber_sleep(WRITE_SECONDS * NS_PER_S / 4);
    for (unsigned tries = 0; tries < 5; tries++)
        if (ask("TABLE REPARTITION other PARTITIONING range\r\nDBSIZE") != INT64_MIN) break;
    fiber_sleep(WRITE_SECONDS * NS_PER_S);
    for (enum status st = ST_BUSY; st != ST_OK; fiber_sleep(NS_PER_S)) {
        struct backup_run run = new_run();
        st = standby_demote(&run, false, &now.final_second);
        backup_run_deinit(&run);
    }
    fiber_sleep(10 * NS_PER_S);
}

/* ---- the standby ---- */

static void start_standby(void)
{
    struct backup_schedule place = {
        .every_ms = SCHEDULE_EVERY_MS_MAX, .verify_every_ms = SCHEDULE_EVERY_MS_MAX, .parallel = 1, .texts = {PLACE}};
    struct backup_run run = new_run();
    if (standby_start(&run, &place) != ST_OK) FIND("not started: %s", run.err.text);
    backup_run_deinit(&run);
}

/* The number of transfers, or -1 if the accounts do not add up. */
static int64_t read_transfers(void)
{
    char keys[ACCOUNTS * 12] = "";
    for (unsigned i = 0; i < ACCOUNTS; i++) snprintf(keys + strlen(keys), sizeof keys - strlen(keys), " account%u", i);
    return ask("EVAL \"local sum = 0 for i = 2, #KEYS do sum = sum + (redis.call('GET', KEYS[i]) or 0) end "
               "if sum ~= 0 then return -1 end return tonumber(redis.call('GET', KEYS[1]) or 0)\" %d transfers%s",
               ACCOUNTS + 1, keys);
}

static void check_reads(void)
{
    int64_t before = now.seen, count = read_transfers();
    if (count == INT64_MIN) return;
    now.reads++;
    if (count < 0) FIND("a reader sees half a second");
    else if (count < before) FIND("the standby has gone back from %" PRId64 " to %" PRId64 " transfers", before, count);
    now.seen = MAX(now.seen, count);
    before = now.seen_others;
    count = rng_chance(&now.rng, 4) ? ask("TABLE USE other\r\nDBSIZE") : INT64_MIN;
    if (count == 0 && before != 0) FIND("the repartitioned table is empty");
    now.seen_others = MAX(now.seen_others, count);
}

static void keep_checking_reads(void *unused)
{
    for (;; fiber_sleep(rng_below(&now.rng, 40 * NS_PER_MS))) check_reads();
}

/* The runner then has a table with rows, and has yet to commit its step. */
static void pause_after_clone(void)
{
    const struct catalog *catalog = cluster_catalog(now.cluster);
    uint32_t first_table = catalog != NULL ? catalog->tables[catalog->table_count - 1].id + 1 : UINT32_MAX;
    for (unsigned waits = 0; waits < 8000; waits++, fiber_sleep(NS_PER_MS)) {
        if (most_cloned_keys(first_table, UINT32_MAX) == 0) continue;
        world_pause(now.runner, 7 * NS_PER_S);
        return;
    }
}

static void follow(void)
{
    int64_t until = now.seed % 2 == 0 ? now.acknowledged : now.acknowledged / 2;
    for (unsigned i = 0; i < 2; i++) fiber_start(now.options.fibers, keep_checking_reads, NULL);
    for (; now.seen < until && now.finding[0] == 0; fiber_sleep(NS_PER_S / 2)) {
        if (ask("DEL no-such-key") != INT64_MIN) FIND("the standby has taken a write"); /* it may come late */
        (void)reads_file((unsigned)rng_below(&now.rng, FILES));
    }
    if (now.seed % 2 == 1) pause_after_clone();
    for (unsigned attempt = 0; now.promoted.applied.ms == 0 && now.finding[0] == 0; attempt++) {
        struct backup_run run = new_run();
        struct promoted promoted;
        run.options.patience_ns = 300 * NS_PER_S; /* only the command that promotes it is told the second */
        enum status st = standby_promote(
            &run, (struct promote_options){now.seed % 2 == 0 ? PROMOTE_PLANNED : PROMOTE_NOW}, &promoted);
        if (st == ST_OK) now.promoted = promoted;
        if (attempt == 100) FIND("not promoted: %s", run.err.text);
        backup_run_deinit(&run);
        fiber_sleep(st == ST_OK ? 0 : NS_PER_S);
    }
}

static void check_promoted(void)
{
    uint64_t second = now.promoted.applied.ms / 1000;
    bool is_planned = now.seed % 2 == 0;
    uint64_t expected = now.promoted.applied.ms % 1000 == 0 ? now.digests[second - now.first_second] : 0;
    for (uint64_t s = now.final_second; is_planned && expected == 0 && s < now.first_second + SECONDS_MAX; s++)
        expected = now.digests[s - now.first_second];
    now.is_compared = expected != 0; /* faults may have kept the primary's second from being read */
    if (now.is_compared && read_digest(0) != expected)
        FIND("the promoted standby differs from the primary's second %" PRIu64, second);
    check_reads();
    if (is_planned && (!now.promoted.lost_nothing || now.seen < now.acknowledged))
        FIND("a planned switch has lost %" PRId64 " transfers", now.acknowledged - now.seen);
    for (unsigned i = 0; i < FILES; i++)
        if (!reads_file(i)) FIND("file %u is lost", i);
    if (!transfers() || !write_file(0)) FIND("the promoted standby takes no writes");
}

/* ---- worlds ---- */

static void act_and_finish(void *unused)
{
    now.act();
    now.finished = true;
}

static void start_act(void *unused) { fiber_start(now.options.fibers, act_and_finish, NULL); }

static void start_client(void *unused, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    now.options = (struct backup_options){
        loops[0],      fiber_pool_new(loops[0]),     env_worker_new(env, "backup", 1), &memory,
        .parallel = 4, .patience_ns = 30 * NS_PER_S, .limits = BACKUP_LIMITS,          .place = {PLACE}};
    now.options.limits.segment_seconds = 12;
}

/* The fibers that an act has started go on during the next. */
static void run_act(struct sim_node *client, void (*act)(void))
{
    if (now.finding[0] != 0) return;
    now.act = act;
    now.finished = false;
    world_call(world_loop(client, 0), start_act, NULL);
    for (unsigned steps = 0; !now.finished && now.finding[0] == 0 && steps < 5 * SECONDS_MAX; steps++)
        world_run(now.world, NS_PER_S / 10);
    if (!now.finished) FIND("the client does not finish");
    if (sim_cluster_finding(now.cluster) != NULL) FIND("%s", sim_cluster_finding(now.cluster));
}

static struct sim_node *begin_world(uint64_t seed, unsigned nodes, uint64_t fault_every_ns)
{
    now.world = world_new(seed);
    now.cluster = sim_cluster_new(
        now.world,
        &(struct sim_cluster_options){
            .nodes = nodes, .shards = 1, .partitions = nodes + 1, .fault_every_ns = fault_every_ns, .faults = faults});
    now.cluster->base.files = (struct blob_limits){.inline_bytes = 300,
                                                   .chunk_bytes = 3000,
                                                   .volume_bytes = 64 << 10,
                                                   .free_after_ns = 3 * NS_PER_S,
                                                   .upload_expiry_ns = 6 * NS_PER_S,
                                                   .pause_ns = 600 * NS_PER_MS,
                                                   .scrub_pause_ns = 5 * NS_PER_S};
    snprintf(now.cluster->base.backup_places, sizeof now.cluster->base.backup_places, PLACE);
    now.cluster->base.backup_storage = &memory;
    struct sim_node *client = world_node_new(now.world, "client");
    world_start(client, 1, start_client, NULL);
    world_run(now.world, 6 * NS_PER_S);
    return client;
}

static bool run_seed(uint64_t seed)
{
    now = (struct scenario){.seed = seed};
    rng_init(&now.rng, seed);
    struct sim_node *client = begin_world(seed, 3, 5 * NS_PER_S);
    run_act(client, prepare_primary);
    sim_cluster_disturb(now.cluster, true);
    run_act(client, write_and_demote);
    world_free(now.world);

    now.is_standby = true;
    client = is_crowded() ? begin_world(seed + 1000, seed % 3 == 0 ? 5 : 3, 4 * NS_PER_S)
                          : begin_world(seed + 1000, seed % 3 == 0 ? 3 : 5, 5 * NS_PER_S);
    run_act(client, start_standby);
    sim_cluster_disturb(now.cluster, true);
    now.holds_readers_up = true;
    run_act(client, follow);
    now.holds_readers_up = false;
    sim_cluster_heal(now.cluster);
    world_run(now.world, 30 * NS_PER_S);
    run_act(client, check_promoted);
    now.clones = count_clones();
    world_free(now.world);

    if (now.acknowledged < 100 || now.reads < 20) FIND("the clients did too little");
    printf("seed %" PRIu64 ": %" PRId64 " transfers, %" PRId64
           " on the standby, %u reads, %u late runners, %u of %u copies cloned: %s\n",
           seed, now.acknowledged, now.seen, now.reads, now.late_runners, now.clones, now.twins,
           now.finding[0] != 0 ? now.finding
           : now.is_compared   ? "good"
                               : "good, but not compared");
    fflush(stdout);
    while (object_count != 0) free(objects[--object_count].data);
    return now.finding[0] == 0;
}

#ifdef __SANITIZE_ADDRESS__
enum { CLEAN_SEEDS = 1 };
#else
enum { CLEAN_SEEDS = 2 * SEEDS };
#endif

static void the_standby_has_whole_seconds(void **state)
{
    unsigned compared = 0, clones = 0;
    for (uint64_t seed = 1; seed <= CLEAN_SEEDS; seed++) {
        assert_true(run_seed(seed));
        compared += now.is_compared;
        clones += now.clones;
    }
    assert_true(clones + 1 >= CLEAN_SEEDS);
    assert_true(3 * (compared + 1) > 2 * CLEAN_SEEDS);
}

static void planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"standby_commits_unfenced",        "standby_applies_half_a_second",
                                       "standby_forgets_earlier_patches", "standby_clones_surplus_rows",
                                       "standby_skips_unshared_rows",     "standby_clones_unclaimed"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        while (seed <= SEEDS && !caught(bugs[i], run_seed, seed)) seed++;
        if (seed > SEEDS) fail_msg("%s was not caught", bugs[i]);
        print_message("%s: caught with seed %" PRIu64 "\n", bugs[i], seed);
    }
#else
    skip();
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_standby_has_whole_seconds),
                                       cmocka_unit_test(planted_bugs_are_caught)};
    if (argc == 1) return cmocka_run_group_tests(tests, NULL, NULL);
    bool good = true;
    if (argc == 4) mutation_set(argv[--argc]);
    for (uint64_t seed = strtoull(argv[1], NULL, 10); seed <= strtoull(argv[argc - 1], NULL, 10); seed++)
        good = run_seed(seed) && good;
    return good ? 0 : 1;
}
