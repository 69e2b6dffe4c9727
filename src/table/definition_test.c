/* definition_test.c - a table's options: what is taken, what is refused and with which words.
 * SPDX-License-Identifier: Apache-2.0 */
#include "table/definition.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static enum status set(struct table_definition *d, uint32_t *given, const char *option, const char *value,
                       struct error *err)
{
    return definition_set(d, bytes_str(option), bytes_str(value), given, err);
}

static void test_values(void **state)
{
    static const struct {
        const char *option, *value, *shown; /* NULL: refused */
        enum status status;
    } rows[] = {
        {"model", "kv", "kv", ST_OK},
        {"model", "document", NULL, ST_UNSUPPORTED},
        {"model", "KV", NULL, ST_INVALID},
        {"partitioning", "hash", "hash", ST_OK},
        {"partitioning", "single", "single", ST_OK},
        {"partitioning", "range", "range", ST_OK},
        {"together", "key", "key", ST_OK},
        {"together", "until:/", "until:/", ST_OK},
        {"together", "first:93", "first:93", ST_OK},
        {"together", "first:94", NULL, ST_INVALID},
        {"together", "tag", NULL, ST_INVALID},
        {"together", "none", "none", ST_OK},
        {"together", "tenant", "tenant", ST_OK},
        {"partitioning", "directory", "directory", ST_OK},
        {"tenant", "until::", "until::", ST_OK},
        {"tenant", "first:93", "first:93", ST_OK},
        {"tenant", "first:94", NULL, ST_INVALID},
        {"tenant", "until:", NULL, ST_INVALID},
        {"tenant", "none", "none", ST_OK},
        {"partitioning", "round-robin", "round-robin", ST_OK},
        {"partitioning", "salted-counters", "salted-counters", ST_OK},
        {"partitioning", "salted-sets", "salted-sets", ST_OK},
        {"partitioning", "salted-sets:2", "salted-sets:2", ST_OK},
        {"partitioning", "round-robin:2048", "round-robin:2048", ST_OK},
        {"partitioning", "salted-counters:1", NULL, ST_INVALID},
        {"partitioning", "salted-counters:2049", NULL, ST_INVALID},
        {"partitioning", "salted-counters:", NULL, ST_INVALID},
        {"partitioning", "single:2", NULL, ST_INVALID},
        {"partitioning", "", NULL, ST_INVALID},
        {"hash-of", "tag", "tag", ST_OK},
        {"hash-of", "until:/", "until:/", ST_OK},
        {"hash-of", "until::", "until::", ST_OK},
        {"hash-of", "until:", NULL, ST_INVALID},
        {"hash-of", "until:ab", NULL, ST_INVALID},
        {"hash-of", "first:3", "first:3", ST_OK},
        {"hash-of", "first:0", NULL, ST_INVALID},
        {"hash-of", "first:65536", NULL, ST_INVALID},
        {"partitions", "1", "1", ST_OK},
        {"partitions", "1024", "1024", ST_OK},
        {"partitions", "0", NULL, ST_INVALID},
        {"partitions", "1025", NULL, ST_INVALID},
        {"db", "1", "1", ST_OK},
        {"db", "none", "none", ST_OK},
        {"db", "0", NULL, ST_INVALID},
        {"db", "16", NULL, ST_INVALID},
        {"replication", "raft", "raft", ST_OK},
        {"replication", "primary:sync", "primary:sync", ST_OK},
        {"replication", "primary:sync:2", "primary:sync:2", ST_OK},
        {"replication", "primary:sync:0", NULL, ST_INVALID},
        {"replication", "primary:sync:8", NULL, ST_INVALID},
        {"replication", "primary:semi-sync:1", "primary:semi-sync:1", ST_OK},
        {"replication", "primary:semi-sync:6", "primary:semi-sync:6", ST_OK},
        {"replication", "primary:semi-sync:7", NULL, ST_INVALID},
        {"replication", "primary:semi-sync:", NULL, ST_INVALID},
        {"replication", "primary:semi-sync", NULL, ST_INVALID},
        {"replication", "primary:async", "primary:async", ST_OK},
        {"replication", "primary", NULL, ST_INVALID},
        {"replication", "multi", "multi", ST_OK},
        {"replicas", "7", "7", ST_OK},
        {"replicas", "all", "all", ST_OK},
        {"replicas", "8", NULL, ST_INVALID},
        {"consistency", "strong", "strong", ST_OK},
        {"consistency", "strong:near", "strong:near", ST_OK},
        {"consistency", "bounded:2s", "bounded:2s", ST_OK},
        {"consistency", "bounded:10entries", "bounded:10entries", ST_OK},
        {"consistency", "BOUNDED:1500MS", "bounded:1500ms", ST_OK},
        {"consistency", "eventual", "eventual", ST_OK},
        {"consistency", "weak", "weak", ST_OK},
        {"consistency", "bounded", NULL, ST_INVALID},
        {"consistency", "bounded:", NULL, ST_INVALID},
        {"consistency", "bounded:0s", NULL, ST_INVALID},
        {"consistency", "bounded:10", NULL, ST_INVALID},
        {"consistency", "bounded:1000001entries", NULL, ST_INVALID},
        {"consistency", "quorum", "quorum", ST_OK},
        {"consistency", "any:0", NULL, ST_INVALID},
        {"conflicts", "paxos", "none", ST_OK}, /* it is no multi table yet */
        {"conflicts", "none", "none", ST_OK},
        {"conflicts", "mine", NULL, ST_INVALID},
        {"retention", "90m", "90m", ST_OK},
        {"retention", "0s", "0s", ST_OK},
        {"retention", "1us", NULL, ST_INVALID},
        {"retention", "9601h", NULL, ST_INVALID},
        {"RePlIcAs", "2", "2", ST_OK},
        {"value-max", "64KiB", "64KiB", ST_OK},
        {"value-max", "none", "none", ST_OK},
        {"value-max", "0", NULL, ST_INVALID},
        {"value-max", "513MiB", NULL, ST_INVALID},
        {"keys-max", "1000000", "1000000", ST_OK},
        {"keys-max", "none", "none", ST_OK},
        {"keys-max", "0", NULL, ST_INVALID},
        {"bytes-max", "10GiB", "10GiB", ST_OK},
        {"bytes-max", "none", "none", ST_OK},
        {"bytes-max", "1023KiB", NULL, ST_INVALID},
        {"colocate-with", "orders", "orders", ST_OK},
        {"colocate-with", "none", "none", ST_OK},
        {"colocate-with", "9", NULL, ST_INVALID},
        {"colour", "red", NULL, ST_INVALID},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct table_definition d;
        struct error err = {0};
        uint32_t given = 0;
        char shown[80] = "";
        definition_init(&d);
        enum status st = set(&d, &given, rows[i].option, rows[i].value, &err);
        for (unsigned o = 0; o < TABLE_OPTION_COUNT; o++)
            if ((given & ~TABLE_GIVEN_NO_CONFLICTS) == 1u << o) definition_show(&d, o, shown, sizeof shown);
        if (st != rows[i].status || (rows[i].shown != NULL && strcmp(shown, rows[i].shown) != 0))
            fail_msg("%s %s: %s, '%s' (%s)", rows[i].option, rows[i].value, status_name(st), shown, err.text);
        if (st != ST_OK && (given != 0 || strstr(err.text, rows[i].option) == NULL))
            fail_msg("%s %s: the text does not name it: %s", rows[i].option, rows[i].value, err.text);
    }
}

static void test_names(void **state)
{
    static const char *const good[] = {"a", "orders", "A-b_c.9"};
    static const char *const bad[] = {
        "",    "9a",  "none",        "-a",
        "a b", "a/b", "caf\xc3\xa9", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"};
    struct table_definition d;
    definition_init(&d);
    for (size_t i = 0; i < ARRAY_COUNT(good); i++) {
        assert_int_equal(definition_name(&d, bytes_str(good[i]), NULL), ST_OK);
        assert_string_equal(d.name, good[i]);
    }
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++)
        assert_int_equal(definition_name(&d, bytes_str(bad[i]), NULL), ST_INVALID);
    assert_int_equal(definition_name(&d, bytes_of("a\0b", 3), NULL), ST_INVALID);
    assert_string_equal(d.name, good[2]); /* as it was */
}

static void test_copies_for_acknowledgements(void **state)
{
    struct table_definition d;
    struct error err = {0};
    uint32_t given = 0;
    definition_init(&d);
    assert_int_equal(definition_name(&d, bytes_str("t"), NULL), ST_OK);
    assert_int_equal(set(&d, &given, "replication", "primary:semi-sync:2", NULL), ST_OK);
    assert_int_equal(definition_check(&d, NULL), ST_OK); /* as many copies as the default table: not known here */
    assert_int_equal(set(&d, &given, "replicas", "2", NULL), ST_OK);
    assert_int_equal(definition_check(&d, &err), ST_INVALID);
    assert_string_equal(err.text, "replication primary:semi-sync:2 of table 't' needs 3 replicas: the table has 2");
    d.replicas = TABLE_ON_ALL_NODES;
    assert_int_equal(definition_check(&d, NULL), ST_OK);
}

static void test_what_does_not_go_together(void **state)
{
    struct table_definition d;
    uint32_t given = 0;
    definition_init(&d);
    assert_int_equal(set(&d, &given, "partitions", "4", NULL), ST_OK);
    assert_int_equal(set(&d, &given, "partitions", "4", NULL), ST_INVALID); /* twice */
    assert_int_equal(set(&d, &given, "partitioning", "single", NULL), ST_OK);
    assert_int_equal(set(&d, &given, "hash-of", "tag", NULL), ST_INVALID);
    assert_int_equal(definition_check(&d, NULL), ST_INVALID); /* four partitions */
    definition_init(&d);
    given = 0;
    assert_int_equal(set(&d, &given, "hash-of", "first:2", NULL), ST_OK);
    assert_int_equal(set(&d, &given, "partitioning", "single", NULL), ST_INVALID);
    assert_int_equal(set(&d, &given, "partitioning", "hash", NULL), ST_OK);
    assert_int_equal(d.by.kind, HASH_FIRST);
    assert_int_equal(definition_may_alter(given, NULL), ST_UNSUPPORTED);
    assert_int_equal(definition_may_alter(0, NULL), ST_INVALID);
    assert_int_equal(definition_may_alter(1u << TABLE_OPTION_REPLICAS | 1u << TABLE_OPTION_RETENTION, NULL), ST_OK);
}

/* In whichever order what a directory needs is said. */
static void test_directories(void **state)
{
    static const struct {
        const char *options[6]; /* and their values */
        const char *shown;      /* partitioning, together, tenant; NULL: refused */
    } rows[] = {
        {{"partitioning", "directory"}, "directory key until::"},
        {{"tenant", "first:4"}, "directory key first:4"},
        {{"tenant", "until:/", "partitioning", "directory", "together", "tenant"}, "directory tenant until:/"},
        {{"together", "tenant", "tenant", "first:4", "partitioning", "directory"}, "directory tenant first:4"},
        {{"together", "key", "partitioning", "directory"}, "directory key until::"},
        {{"together", "until:/", "partitioning", "directory"}, NULL},
        {{"partitioning", "directory", "together", "until:/"}, NULL},
        {{"partitioning", "directory", "hash-of", "tag"}, NULL},
        {{"hash-of", "first:2", "tenant", "until:/"}, NULL},
        {{"tenant", "until:/", "partitioning", "range"}, NULL},
        {{"tenant", "until:/", "partitioning", "hash"}, NULL},
        {{"partitioning", "range", "tenant", "until:/"}, NULL},
        {{"partitioning", "range", "together", "tenant"}, NULL},
        {{"partitioning", "directory", "colocate-with", "other"}, NULL},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct table_definition d, back;
        char shown[3][40], all[128] = "";
        uint32_t given = 0;
        enum status st = ST_OK;
        definition_init(&d);
        assert_int_equal(definition_name(&d, BYTES_LIT("t"), NULL), ST_OK);
        for (size_t k = 0; k < 6 && rows[i].options[k] != NULL && st == ST_OK; k += 2)
            st = set(&d, &given, rows[i].options[k], rows[i].options[k + 1], NULL);
        if (st == ST_OK) st = definition_check(&d, NULL);
        definition_show(&d, TABLE_OPTION_PARTITIONING, shown[0], sizeof shown[0]);
        definition_show(&d, TABLE_OPTION_TOGETHER, shown[1], sizeof shown[1]);
        definition_show(&d, TABLE_OPTION_TENANT, shown[2], sizeof shown[2]);
        snprintf(all, sizeof all, "%s %s %s", shown[0], shown[1], shown[2]);
        if ((st == ST_OK) != (rows[i].shown != NULL) || (st == ST_OK && strcmp(all, rows[i].shown) != 0))
            fail_msg("row %zu: %s, %s", i, status_name(st), all);
        if (st != ST_OK) continue;
        struct buf b = {0};
        definition_encode(&d, &b);
        struct reader r = reader_of(buf_view(&b));
        assert_true(definition_decode(&r, &back) && back.by.kind == d.by.kind && back.by.argument == d.by.argument);
        buf_deinit(&b);
    }
}

static void test_multi(void **state)
{
    static const struct {
        const char *options[6];
        const char *shown; /* partitioning, conflicts, consistency; NULL: refused */
    } rows[] = {
        {{"replication", "multi"}, "hash lww quorum"},
        {{"replication", "multi", "conflicts", "siblings", "consistency", "one"}, "hash siblings one"},
        {{"conflicts", "paxos", "replication", "multi"}, "hash paxos strong"},
        {{"partitioning", "hash", "replication", "multi", "replicas", "1"}, "hash lww quorum"},
        {{"conflicts", "merge"}, NULL},
        {{"consistency", "quorum"}, NULL},
        {{"replication", "multi", "consistency", "session"}, "hash lww session"},
        {{"replication", "multi", "consistency", "available"}, NULL},
        {{"replication", "multi", "consistency", "strong"}, NULL},
        {{"replication", "multi", "conflicts", "paxos", "consistency", "strong"}, "hash paxos strong"},
        {{"replication", "multi", "conflicts", "paxos", "consistency", "one"}, NULL},
        {{"replication", "multi", "replicas", "2", "consistency", "two"}, "hash lww two"},
        {{"replication", "multi", "replicas", "2", "consistency", "any:3"}, NULL},
        {{"replication", "multi", "replicas", "all"}, NULL},
        {{"replication", "multi", "partitions", "128"}, "hash lww quorum"},
        {{"replication", "multi", "partitions", "129"}, NULL},
        {{"partitioning", "range", "replication", "multi"}, NULL},
        {{"replication", "multi", "partitioning", "range"}, NULL},
        {{"replication", "multi", "together", "key"}, NULL},
        {{"replication", "multi", "tenant", "first:3"}, NULL},
        {{"replication", "multi", "hash-of", "first:3"}, NULL},
        {{"replication", "multi", "hash-of", "tag"}, "hash lww quorum"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct table_definition d, back;
        char shown[3][40], all[128] = "";
        uint32_t given = 0;
        enum status st = ST_OK;
        definition_init(&d);
        assert_int_equal(definition_name(&d, BYTES_LIT("t"), NULL), ST_OK);
        for (size_t k = 0; k < 6 && rows[i].options[k] != NULL && st == ST_OK; k += 2)
            st = set(&d, &given, rows[i].options[k], rows[i].options[k + 1], NULL);
        if (st == ST_OK) st = definition_may_create(&d, given, NULL);
        definition_show(&d, TABLE_OPTION_PARTITIONING, shown[0], sizeof shown[0]);
        definition_show(&d, TABLE_OPTION_CONFLICTS, shown[1], sizeof shown[1]);
        definition_show(&d, TABLE_OPTION_CONSISTENCY, shown[2], sizeof shown[2]);
        snprintf(all, sizeof all, "%s %s %s", shown[0], shown[1], shown[2]);
        if ((st == ST_OK) != (rows[i].shown != NULL) || (st == ST_OK && strcmp(all, rows[i].shown) != 0))
            fail_msg("row %zu: %s, %s", i, status_name(st), all);
        if (st != ST_OK) continue;
        struct buf b = {0};
        definition_encode(&d, &b); /* before it is made there is no number of replicas */
        struct reader r = reader_of(buf_view(&b));
        assert_true(definition_decode(&r, &back) && back.conflicts == d.conflicts);
        buf_deinit(&b);
    }
}

static void test_bytes(void **state)
{
    struct table_definition d, back;
    struct buf b = {0}, again = {0};
    definition_init(&d);
    assert_int_equal(definition_name(&d, BYTES_LIT("orders"), NULL), ST_OK);
    d.by = (struct partitioner){HASH_UNTIL, '/'};
    d.partitions = 7;
    d.replicas = TABLE_ON_ALL_NODES;
    d.retention_ms = 5000;
    definition_encode(&d, &b);
    struct reader r = reader_of(buf_view(&b));
    assert_true(definition_decode(&r, &back) && reader_done(&r));
    definition_encode(&back, &again);
    assert_true(bytes_equal(buf_view(&b), buf_view(&again)));
    buf_deinit(&again);
    for (size_t n = 0; n < b.n; n++) {
        r = reader_of(bytes_of(b.p, n));
        assert_false(definition_decode(&r, &back));
    }
    b.p[7] = SINGLE; /* with seven partitions */
    r = reader_of(buf_view(&b));
    assert_false(definition_decode(&r, &back));
    buf_deinit(&b);
}

/* Where a new ordered table is cut. */
static void test_borders(void **state)
{
    static const struct {
        const char *keys, *together; /* keys: divided by blanks */
        uint32_t sample;
        const char *borders; /* NULL: refused */
    } rows[] = {
        {"", "key", 0, ""},
        {"b d f", "key", 0, "\"b\" \"d\" \"f\" "},
        {"b b", "key", 0, NULL},
        {"b a", "key", 0, NULL},
        {"a/1 a/2", "until:/", 0, NULL}, /* both lie with a/ */
        {"a/1 b/2", "until:/", 0, "\"a/\" \"b/\" "},
        {"k4 k1 k3 k2", "key", 2, "\"k3\" "},
        {"apple ant bee bear", "key", 2, "\"b\" "}, /* short: nothing lies between */
        {"k k k k", "key", 3, ""},
        {"a a a b b b b c", "key", 2, "\"b\" "}, /* equal keys stay together, on the nearer side */
        {"a b b b b c c c", "key", 2, "\"c\" "},
        {"a a a a a b", "key", 2, "\"b\" "},
        {"a/1 a/2 a/3 b/1 b/2 b/3 c/1 c/2", "until:/", 3, "\"b\" \"c\" "},
        {"a b c d", "key", 4, "\"b\" \"c\" \"d\" "},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct table_definition d;
        struct table_borders b = {0};
        struct error err = {0};
        struct buf keys = {0}, text = {0};
        uint32_t given = 0;
        definition_init(&d);
        assert_int_equal(set(&d, &given, "together", rows[i].together, &err), ST_OK);
        for (const char *at = rows[i].keys; *at != 0;) {
            size_t n = strcspn(at, " ");
            buf_put_lp(&keys, bytes_of(at, n));
            at += n + (at[n] == ' ');
        }
        enum status st = borders_of(&d, buf_view(&keys), rows[i].sample, &b, &err);
        assert_int_equal(st, rows[i].borders != NULL ? ST_OK : ST_INVALID);
        for (size_t k = 0; k < b.count; k++) {
            char one[POINT_TEXT_MAX];
            point_show(&b.at[k], one);
            buf_printf(&text, "%s ", one);
        }
        buf_put_u8(&text, 0);
        if (rows[i].borders != NULL) assert_string_equal((char *)text.p, rows[i].borders);
        borders_deinit(&b);
        buf_deinit(&keys);
        buf_deinit(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values),
        cmocka_unit_test(test_names),
        cmocka_unit_test(test_copies_for_acknowledgements),
        cmocka_unit_test(test_what_does_not_go_together),
        cmocka_unit_test(test_borders),
        cmocka_unit_test(test_bytes),
        cmocka_unit_test(test_multi),
        cmocka_unit_test(test_directories),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
