/* versions_test.c - configurations and beats of a later version are refused, not guessed at.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "consensus/raft/liveness.h"
#include "consensus/raft/raft.h"

enum { NEWEST_CONFIG = 3, NEWEST_BEAT = 2 };

/* One of each version: with a floor it is the second, with a rule for acknowledgements the third. */
static struct raft_config config_of(unsigned version)
{
    struct raft_config c = {.count = 1, .epoch = 7, .members = {{5, store_addr(1, 0), RAFT_VOTER}}};
    if (version >= 2) c.floor = 3;
    if (version == 3) c.acks = RAFT_ACKS_LEADER;
    return c;
}

static void test_configurations(void **state)
{
    for (unsigned version = 1; version <= NEWEST_CONFIG; version++) {
        struct buf b = {0};
        struct raft_config want = config_of(version), is;
        raft_config_encode(&want, &b);
        assert_int_equal(b.p[0], version);
        assert_true(raft_config_decode(buf_view(&b), &is));
        assert_int_equal(is.floor, want.floor);
        assert_int_equal(is.acks, want.acks);
        for (unsigned later = 0; later < 256; later++) {
            if (later >= 1 && later <= NEWEST_CONFIG) continue;
            b.p[0] = (uint8_t)later;
            assert_false(raft_config_decode(buf_view(&b), &is));
        }
        buf_deinit(&b);
    }
}

static struct entry *configuration(uint8_t version)
{
    struct buf b = {0};
    struct raft_config c = config_of(NEWEST_CONFIG);
    raft_config_encode(&c, &b);
    b.p[0] = version;
    struct entry *e = entry_new(ENTRY_CONF, 2, 1, 0, buf_view(&b));
    buf_deinit(&b);
    return e;
}

/* From another node: the message is refused, and the text says why. */
static void test_in_a_message(void **state)
{
    struct entry *e = configuration(NEWEST_CONFIG + 1), *got[1];
    struct raft_message m = {.type = RAFT_APPEND,
                             .from = 5,
                             .to = 6,
                             .from_store = store_addr(1, 0),
                             .to_store = store_addr(2, 0),
                             .term = 1,
                             .index = 1,
                             .log_term = 1,
                             .entries = &e,
                             .entry_count = 1};
    struct buf b = {0};
    struct error err = {0};
    struct raft_message read;
    raft_message_encode(&m, &b);
    assert_int_equal(raft_message_decode(buf_view(&b), &read, got, 1, &err), ST_VERSION);
    assert_string_equal(err.text, "raft message: a configuration that this build can't read (version 4)");
    buf_deinit(&b);
    entry_unref(e);
}

/* In the log, which a later build has written: it is not loaded, and the replica not opened. */
static void test_in_the_log(void **state)
{
    static const struct raft_limits limits = {.append_bytes_max = 400,
                                              .inflight_bytes_max = 2000,
                                              .inflight_count_max = 4,
                                              .uncommitted_bytes_max = 2000,
                                              .tail_bytes_max = 2000,
                                              .reads_max = 2,
                                              .election_ns = 1000,
                                              .resend_ns = 300,
                                              .transfer_ns = 1000};
    struct liveness liveness;
    struct liveness_options lo = {.self = store_addr(1, 0), .boot_count = 1, .lease_ns = 1000, .drift_ns = 100};
    liveness_init(&liveness, &lo, 0);
    struct raft_options ro = {
        .group_id = 1, .replica_id = 5, .store = store_addr(1, 0), .limits = &limits, .liveness = &liveness};
    struct raft_state st = {.term = 1, .base_index = 1, .base_term = 1, .commit = 1, .applied = 1};
    st.config = config_of(1);
    struct raft *r = raft_new(&ro, &st, 5);
    struct entry *later = configuration(NEWEST_CONFIG + 1), *known = configuration(NEWEST_CONFIG);
    assert_false(raft_load(r, later));
    assert_true(raft_load(r, known)); /* nothing was kept of the other: it has the same place */
    entry_unref(later);
    entry_unref(known);
    raft_free(r);
    liveness_deinit(&liveness);
}

static void test_beats(void **state)
{
    struct buf b = {0};
    struct liveness_beat beat = {.from = store_addr(1, 0), .to = store_addr(2, 0), .sent_ns = 5, .asks = true}, is;
    liveness_encode(&beat, &b);
    for (unsigned version = 0; version < 256; version++) {
        b.p[0] = (uint8_t)version;
        assert_int_equal(liveness_decode(buf_view(&b), &is), version == NEWEST_BEAT);
    }
    buf_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_configurations), cmocka_unit_test(test_in_a_message),
                                       cmocka_unit_test(test_in_the_log), cmocka_unit_test(test_beats)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
