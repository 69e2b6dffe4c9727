/* shared_journal_test.c - transactions that streams follow share commits, and a slot still gets each by itself, from any LSN.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/readers_test_util.h"

enum { CROWD = 40, TURNS = 6, TRANSACTIONS = CROWD * TURNS, ROWS_MAX = 4 };

static struct client crowd[CROWD];

static void run_crowd(void (*act)(struct client *client))
{
    for (size_t i = 0; i < CROWD; i++) {
        crowd[i] = (struct client){.node = i % 8 == 0};
        start(&crowd[i], act);
    }
    for (size_t i = 0; i < CROWD; i++) await_client(&crowd[i]);
}

static uint64_t grouped_so_far(void)
{
    struct data_stats stats;
    data_stats(shard_of(0)->data, &stats);
    return stats.commits_grouped;
}

/* ---- slots ---- */

/* The publication has only the first two tables. Each row names its transaction, and its place among the published ones. */
static const struct kind tables = {
    "slot", query,
    "CREATE TABLE a (id int PRIMARY KEY, body text); CREATE TABLE b (LIKE a INCLUDING ALL) WITH (partitioning = 'hash', "
    "partitions = 4); CREATE TABLE c (LIKE a INCLUDING ALL) WITH (partitioning = 'hash', partitions = 2);"
    "CREATE PUBLICATION p FOR TABLE a, b",
    .read = read_slot};

static unsigned rows_of(unsigned number) { return 1 + number % ROWS_MAX; }

static void write_rows(struct client *client)
{
    for (unsigned turn = 0; turn < TURNS; turn++) {
        unsigned number = (unsigned)(client - crowd) * TURNS + turn;
        struct buf text = {0};
        buf_printf(&text, "BEGIN; SAVEPOINT s; INSERT INTO b VALUES (-%u); ROLLBACK TO s; INSERT INTO c VALUES (%u);",
                   number, number);
        for (unsigned row = 0; row < rows_of(number); row++)
            buf_printf(&text, "INSERT INTO %c VALUES (%u, '%03u %u');", row % 2 == 0 ? 'a' : 'b',
                       number * ROWS_MAX + row, number, row);
        buf_printf(&text, "%sCOMMIT%c", number % 50 == 7 ? "SELECT txid_current();" : "", 0);
        query(client, (const char *)text.p);
        buf_deinit(&text);
    }
}

struct streamed {
    uint64_t end_lsn;
    unsigned number, rows;
};

static struct {
    struct client client;
    uint64_t start_lsn, written_ms;
    struct streamed got[TRANSACTIONS];
    size_t count;
    bool is_mixed; /* some transaction had the rows of another, or its own out of order */
} stream;

static void take_message(struct bytes message)
{
    struct streamed *t = &stream.got[stream.count];
    unsigned number, row;
    char body[6] = {0};
    ASSERT(stream.count < TRANSACTIONS);
    if (message.p[0] == 'I') {
        memcpy(body, message.p + message.n - 5, 5);
        int found = sscanf(body, "%u %u", &number, &row);
        stream.is_mixed |= found != 2 || row != t->rows++ || (row != 0 && number != t->number);
        t->number = number;
    } else if (message.p[0] == 'C') {
        t->end_lsn = get_be64(message.p + 10);
        stream.is_mixed |= t->rows != rows_of(t->number);
        stream.count++;
    }
}

static void read_stream(struct client *client)
{
    char text[150];
    pg_send(client, 0, BYTES_LIT(STARTUP "replication\0database\0"));
    pg_await_ready(client);
    snprintf(text, sizeof text, "START_REPLICATION SLOT s%u LOGICAL %X/%X (proto_version '1', publication_names 'p')",
             client->node, (unsigned)(stream.start_lsn >> 32), (unsigned)stream.start_lsn);
    pg_send(client, 'Q', bytes_str(text));
    for (uint64_t last_lsn = 0;;) {
        struct bytes frame = take_frame(client, 1 + get_be32(peek(client, 5) + 1));
        ASSERT(frame.p[0] != 'E');
        if (frame.p[0] != 'd') continue;
        uint64_t lsn = get_be64(frame.p + 6);
        if (frame.p[5] == 'k' && hlc_ms(lsn) > stream.written_ms) break;
        if (frame.p[5] != 'w' || lsn == 0) continue;
        ASSERT(lsn > last_lsn);
        last_lsn = lsn;
        take_message(bytes_of(frame.p + 30, frame.n - 30));
    }
    env_stream_close(client->stream);
}

static void note_time(void *ctx) { stream.written_ms = data_wall_ms(shard_of(0)->data); }

/* Up to the end of the crowd's writes. It confirms nothing. */
static void stream_from(unsigned node, uint64_t lsn)
{
    stream = (__typeof__(stream)){.client.node = node, .start_lsn = lsn, .written_ms = stream.written_ms};
    run(&stream.client, read_stream);
    pass_ms(300); /* the slot is released */
}

static bool a_slot_tells_members_apart(void)
{
    static struct streamed all[TRANSACTIONS];
    start_cluster(&tables);
    run_crowd(write_rows);
    pass_ms(100);
    world_call(world_loop(now.cluster->servers[0].machine, 0), note_time, NULL);
    pass_ms(100);
    printf("%" PRIu64 " of %d transactions have shared a commit\n", grouped_so_far(), TRANSACTIONS);
    assert_true(grouped_so_far() > TRANSACTIONS / 4);
    stream_from(0, 0);
    bool is_right = !stream.is_mixed && stream.count == TRANSACTIONS;
    memcpy(all, stream.got, sizeof all);
    for (size_t last = 0; is_right && last < TRANSACTIONS; last += 13) {
        stream_from(last % NODES, all[last].end_lsn);
        assert_int_equal(stream.count, TRANSACTIONS - last - 1);
        assert_memory_equal(stream.got, all + last + 1, stream.count * sizeof *all);
    }
    stop_cluster();
    return is_right;
}

static void test_a_slot_gets_each_member_by_itself(void **state)
{
    assert_true(a_slot_tells_members_apart());
#ifdef CAIRN_MUTATIONS
    mutation_set("journal_joins_members");
    bool is_right = a_slot_tells_members_apart();
    mutation_set(NULL);
    assert_false(is_right);
#endif
}

/* ---- watch() and views ---- */

static void insert_documents(struct client *client)
{
    char text[150];
    for (unsigned turn = 0; turn < 2; turn++) {
        unsigned number = FIRST_EVENT + 2 * (unsigned)(client - crowd) + turn;
        snprintf(text, sizeof text, "'insert': 'c', 'documents': [{'body': 'event %u'}]", number);
        command(client, text);
    }
}

static void fill_collection(struct client *client)
{
    for (int i = 0; i < 16; i++) command(client, "'insert': 'c', 'documents': [{}, {}, {}, {}]");
}

static void test_watch_gets_all_members(void **state)
{
    static const struct kind indexed = {
        "watch", command, "'createIndexes': 'c', 'indexes': [{'key': {'body': 1}, 'name': 'b'}]", .read = read_changes};
    start_cluster(&indexed);
    run(now.writers, fill_collection);
    for (int i = 0; i < 2; i++) {
        pass_ms(1000);
        split_table("documents");
    }
    start_readers();
    run_crowd(insert_documents);
    pass_ms(1000);
    assert_true(grouped_so_far() > CROWD / 2);
    for (unsigned i = 0; i < NODES; i++)
        for (size_t number = FIRST_EVENT; number < FIRST_EVENT + 2 * CROWD; number++)
            assert_int_not_equal(now.readers[i].seen_ns[number], 0);
    stop_cluster();
}

static void test_a_view_gets_all_members(void **state)
{
    start_cluster(&tables);
    run_sql(0, VIEW "a");
    pass_ms(RESTS_MS);
    run_crowd(write_rows);
    pass_ms(RESTS_MS);
    assert_true(grouped_so_far() > TRANSACTIONS / 4);
    assert_true(
        is_true(0, "SELECT array_agg(body ORDER BY body) = (SELECT array_agg(body ORDER BY body) FROM a) FROM v"));
    stop_cluster();
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_slot_gets_each_member_by_itself),
                                       cmocka_unit_test(test_watch_gets_all_members),
                                       cmocka_unit_test(test_a_view_gets_all_members)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
