/* shared_reads_test.c - threads read a real store while it applies, evicts, splits and changes its terms. For ThreadSanitizer.
 * test-retry: no, it checks invariants or a model
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/shared/shared_reads.h"

#include <ftw.h>
#include <stdlib.h>
#include <time.h>

#include "env/real_test_util.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "replica/host/host_internal.h"
#include "replica/shared/permits.h"
#include "replica/shared/shared_internal.h"
#include "replica/txn/node_time.h"
#include "replica/txn/pins.h"
#include "store/disk_space.h"
#include "store/memory_account.h"
#include "store/read_pool.h"

enum {
    READERS = 3,
    OBJECTS = 32,
    FIRST_PARTITION = 2,
    PARTITIONS = 4,
    VALUE_BYTES = 120, /* so that rows are cut, too */
    WRITES_OF_A_PHASE = 100,
    READS_OF_A_PHASE = 1000,
};

/* Two strings, or two fields of a hash, that are always written together with the same rising number. */
struct object {
    struct replica_request request;
    char names[2][16];
    bool is_hash, is_writing;
    uint64_t written;
    struct buf op;
    _Atomic uint64_t acknowledged;
};

static struct {
    struct world world;
    char dir[64];
    struct host_limits limits;
    struct memory_account memory;
    struct row_cache_account row_cache;
    struct clock_guard clock;
    struct pins pins;
    struct node_time time;
    struct disk_space disk;
    struct mesh *mesh;
    struct read_pool *pool;
    struct shared_reads *shared;
    struct host *host;
    struct env_timer step;
    struct object objects[OBJECTS];
    uint64_t writes;
    _Atomic uint64_t reads[2]; /* of strings, of hashes */
    _Atomic bool ends;
} now;

static struct point point_of(const struct object *o) { return point_of_slot(key_slot(bytes_str(o->names[0]))); }

static struct op read_op(const struct object *o, struct buf *body)
{
    const struct bytes names[] = {bytes_str(o->names[0]), bytes_str(o->names[1])};
    buf_clear(body);
    if (o->is_hash) kv_build_key_u8(body, names[0], KV_HASH_FIELDS | KV_HASH_VALUES);
    else kv_build_keys(body, names, 2);
    return (struct op){.semantics = OP_SEMANTICS,
                       .opcode = o->is_hash ? KV_HGETALL : KV_MGET,
                       .flags = OP_READ,
                       .body = buf_view(body)};
}

/* ---- the readers ---- */

/* Both values must be of one write, which must be no older than the last that was acknowledged before the read. */
static uint64_t checked_number(struct bytes result, uint64_t at_least)
{
    struct result item;
    uint64_t numbers[2] = {0};
    unsigned count = 0;
    for (struct reader in = reader_of(result); reader_left(&in) != 0 && result_next(&in, &item);) {
        if (item.tag != 'b' || item.bytes.n < VALUE_BYTES) continue;
        ASSERT(count < 2);
        numbers[count++] = get_u64(item.bytes.p);
        ASSERT(item.bytes.p[item.bytes.n - 1] == (uint8_t)numbers[count - 1]);
    }
    ASSERT(numbers[0] == numbers[1]);
    ASSERT(numbers[0] >= at_least);
    return numbers[0];
}

static void read_until_the_end(void *arg)
{
    uint16_t shard = *(const uint16_t *)arg;
    struct clock_guard clock;
    struct buf body = {0}, result = {0};
    uint64_t seen[OBJECTS] = {0};
    clock_guard_init(&clock, now.world.env, 0);
    for (uint64_t n = shard; !atomic_load_explicit(&now.ends, memory_order_relaxed); n++) {
        size_t i = hash_u64(n) % OBJECTS;
        const struct object *o = &now.objects[i];
        struct point at = point_of(o), seen_hi;
        struct op op = read_op(o, &body);
        bool seen_before;
        /* Relaxed, so that the test orders nothing which the latch does not. */
        uint64_t at_least = MAX(seen[i], atomic_load_explicit(&o->acknowledged, memory_order_relaxed));
        for (uint64_t id = FIRST_PARTITION; id < FIRST_PARTITION + PARTITIONS; id++) {
            struct consistency consistency = {.after = 0};
            struct shared_read q = {shard, &clock, 0, 0, id, &at, &op, &consistency, &seen_hi, &seen_before};
            buf_clear(&result);
            if (!shared_read_now(now.shared, &q, &result)) continue;
            seen[i] = checked_number(buf_view(&result), at_least);
            atomic_fetch_add_explicit(&now.reads[o->is_hash], 1, memory_order_relaxed);
        }
        if (n % 64 == 0) nanosleep(&(struct timespec){.tv_nsec = 100000}, NULL); /* the owner may need this core */
    }
    buf_deinit(&body);
    buf_deinit(&result);
}

/* ---- the owner ---- */

static void on_written(struct replica_request *q, enum status st, bool maybe_executed, struct bytes result)
{
    struct object *o = CONTAINER_OF(q, struct object, request);
    o->is_writing = false;
    if (st != ST_OK) return;
    ASSERT(result.p[0] != 'e');
    atomic_store_explicit(&o->acknowledged, o->written, memory_order_relaxed);
    now.writes++;
}

/* The size varies, so that rows move. */
static void write_object(struct replica *r, struct object *o)
{
    uint8_t bytes[3 * VALUE_BYTES];
    struct buf body = {0};
    memset(bytes, (uint8_t)++o->written, sizeof bytes);
    put_u64(bytes, o->written);
    struct bytes value = bytes_of(bytes, VALUE_BYTES * (1 + o->written % 3));
    const struct bytes pairs[] = {bytes_str(o->names[0]), value, bytes_str(o->names[1]), value};
    if (o->is_hash) kv_build_hset(&body, pairs[0], pairs, 2);
    else kv_build_pairs(&body, pairs, 2);
    buf_clear(&o->op);
    op_encode(
        &(struct op){.semantics = OP_SEMANTICS, .opcode = o->is_hash ? KV_HSET : KV_MSET, .body = buf_view(&body)},
        &o->op);
    buf_deinit(&body);
    o->request = (struct replica_request){
        .kind = REPLICA_WRITE, .at = point_of(o), .op = buf_view(&o->op), .done = on_written};
    o->is_writing = replica_submit(r, &o->request) == ST_OK;
}

/* As for a message of another shard. */
static void read_object(struct replica *r, const struct object *o)
{
    struct buf body = {0}, result = {0};
    struct op op = read_op(o, &body);
    if (replica_read_now(r, &op, &(struct consistency){0}, &result)) permit_grant(r, &op);
    buf_deinit(&body);
    buf_deinit(&result);
}

static void on_step(struct env_timer *timer)
{
    for (unsigned n = 0; n < 8; n++) {
        struct object *o = &now.objects[env_random_u64(now.world.env) % OBJECTS];
        struct point at = point_of(o);
        struct replica *r = host_replica_at(now.host, TABLE_DEFAULT, &at);
        if (r == NULL) continue;
        if (n < 6) read_object(r, o);
        else if (!o->is_writing) write_object(r, o);
    }
    env_real_loop_stop(now.world.loop);
}

static void run_step(void)
{
    env_timer_start(&now.step, 200 * NS_PER_US);
    env_real_loop_run(now.world.loop);
}

static void run_phase(void)
{
    uint64_t writes = now.writes + WRITES_OF_A_PHASE;
    uint64_t strings = now.reads[0] + READS_OF_A_PHASE, hashes = now.reads[1] + READS_OF_A_PHASE;
    while (now.writes < writes || now.reads[0] < strings || now.reads[1] < hashes) run_step();
}

static struct raft_config lone_voter(uint64_t replica_id)
{
    return (struct raft_config){
        .epoch = replica_id, .count = 1, .members = {{replica_id, store_addr(1, 0), RAFT_VOTER}}};
}

static void split_off(uint64_t child_id)
{
    uint32_t slot = (uint32_t)(SLOTS - (child_id - FIRST_PARTITION) * SLOTS / PARTITIONS);
    struct replica_split wanted = {child_id, point_of_slot(slot), child_id, lone_voter(child_id)};
    while (host_replica(now.host, child_id) == NULL) {
        replica_want_split(host_replica(now.host, FIRST_PARTITION), &wanted);
        run_step();
    }
}

static void ignore_change(void *ctx, struct replica *r) {}
static void ignore_frame(void *ctx, const struct mesh_frame *f) {}
static void on_failure(void *ctx, enum status st, const char *text) { fail_msg("the store failed: %s", text); }

static void open_store(void)
{
    struct error err = {0};
    struct raft_config members = lone_voter(FIRST_PARTITION);
    struct replica_spec spec = {FIRST_PARTITION,          FIRST_PARTITION, TABLE_DEFAULT,
                                .first_config = &members, .is_new = true,  .campaigns = true};
    struct host_options options = {.clock = &now.clock,
                                   .pins = &now.pins,
                                   .time = &now.time,
                                   .disk = &now.disk,
                                   .readers = now.pool,
                                   .loop = now.world.loop,
                                   .mesh = now.mesh,
                                   .shared = now.shared,
                                   .dir = now.dir,
                                   .store_id = {1},
                                   .node_id = 1,
                                   .limits = &now.limits,
                                   .memory = &now.memory,
                                   .changed = ignore_change,
                                   .failed = on_failure};
    host_limits_default(&now.limits);
    now.row_cache.granted_bytes = now.limits.rows_bytes_max = 16 << 10; /* about half of the rows */
    now.memory = (struct memory_account){.stores = 1, .row_caches = &now.row_cache, .memtable_bytes_max = 1u << 30};
    now.limits.write_rows = 16;
    now.limits.raft.election_ns = 20 * NS_PER_MS;
    now.limits.stall_ns = 600 * NS_PER_S;
    assert_int_equal(host_open(&options, &now.host, &err), ST_OK);
    place_all(spec.by, &spec.lo, &spec.hi);
    assert_int_equal(host_open_replica(now.host, &spec, &err), ST_NOT_READY);
}

static int set_up(void **state)
{
    memset(&now, 0, sizeof now);
    snprintf(now.dir, sizeof now.dir, "/tmp/shared_reads_test_XXXXXX");
    assert_non_null(mkdtemp(now.dir));
    now.world = world_new();
    now.disk.stores = 1;
    now.mesh = mesh_new(&(struct mesh_options){
        .loop = now.world.loop, .node_id = 1, .shard_count = 1, .frame_bytes_max = 1 << 20, .deliver = ignore_frame});
    now.pool = read_pool_new(now.world.env, 1);
    now.shared = shared_reads_new(1, READERS + 1);
    clock_guard_init(&now.clock, now.world.env, 0);
    env_timer_init(now.world.loop, &now.step, on_step);
    for (unsigned i = 0; i < OBJECTS; i++) {
        now.objects[i].is_hash = i % 2 != 0;
        for (unsigned k = 0; k < 2; k++)
            snprintf(now.objects[i].names[k], sizeof now.objects[i].names[k], "{%u}%u", i, k);
    }
    open_store();
    return 0;
}

static int remove_file(const char *path, const struct stat *st, int type, struct FTW *ftw) { return remove(path); }

static int tear_down(void **state)
{
    host_stop(now.host);
    read_pool_free(now.pool);
    env_real_loop_stop(now.world.loop);
    env_real_loop_run(now.world.loop);
    host_free(now.host);
    shared_reads_free(now.shared);
    mesh_free(now.mesh);
    world_free(&now.world);
    for (unsigned i = 0; i < OBJECTS; i++) buf_deinit(&now.objects[i].op);
    return nftw(now.dir, remove_file, 16, FTW_DEPTH | FTW_PHYS);
}

static void test_readers_see_whole_and_recent_writes(void **state)
{
    struct env_thread *threads[READERS];
    uint16_t shards[READERS];
    struct host_stats stats;
    for (uint16_t i = 0; i < READERS; i++) {
        shards[i] = i + 1;
        threads[i] = env_real_thread_new("reader", read_until_the_end, &shards[i]);
    }
    for (uint64_t child_id = FIRST_PARTITION + 1; child_id < FIRST_PARTITION + PARTITIONS; child_id++) {
        run_phase();
        split_off(child_id);
        run_phase();
        host_step_down_all(now.host, "the test asks for it");
    }
    run_phase();
    host_stats(now.host, &stats);
    host_stop(now.host); /* under the readers */
    now.ends = true;
    for (unsigned i = 0; i < READERS; i++) env_real_thread_join(threads[i]);
    printf("%llu shared reads, %llu writes, %llu evictions, %llu elections\n", (unsigned long long)stats.reads_shared,
           (unsigned long long)now.writes, (unsigned long long)stats.rows.evictions,
           (unsigned long long)stats.elections);
    assert_int_equal(stats.splits, PARTITIONS - 1);
    assert_true(stats.elections > PARTITIONS);
    assert_true(stats.rows.evictions > 0);
    assert_true(stats.reads_shared > 0);
}

/* The test's own thread is the reader that has lost its core, so the test would never end if the owner waited for it. */
static void test_the_owner_goes_on_beside_a_stalled_reader(void **state)
{
    struct latch *latch = now.shared->stores[0].latch;
    while (now.writes < WRITES_OF_A_PHASE || !latch_enter(latch, 1)) run_step();
    uint64_t writes = now.writes, reads = now.host->stats.reads_lease;
    while (now.host->stats.reads_lease < reads + 2000) run_step();
    assert_int_equal(now.writes, writes);
    assert_false(latch_enter(latch, 2));
    latch_leave(latch, 1);
    while (now.writes == writes || !latch_enter(latch, 2)) run_step();
    latch_leave(latch, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_readers_see_whole_and_recent_writes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_the_owner_goes_on_beside_a_stalled_reader, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
