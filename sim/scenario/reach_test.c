/* reach_test.c - nodes learn each other's addresses for client networks, sentinels name a living node, and a cancel request
 * finds its session.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "format/pg_message.h"
#include "model/catalog/catalog_networks.h"
#include "sim/scenario/console_test_util.h"
#include "sql/session/session_internal.h"

static struct desk d;

static void begin(uint64_t seed)
{
    desk_init_with(&d, seed, (struct sim_cluster_options){.partitions = 1, .shards = 1 + seed % 2});
}

/* ---- networks ---- */

static void restart_with(unsigned node, const char *address)
{
    char *setting = d.g.c->base.client_networks;
    server_crash(&d.g.c->servers[node], SIM_POWER_LOSS);
    setting[0] = 0;
    if (address != NULL) snprintf(setting, sizeof d.g.c->base.client_networks, "outside=%s@7100", address);
    server_start(&d.g.c->servers[node]);
}

static bool all_tell(unsigned node, const char *address)
{
    for (unsigned i = 0; i < NODES; i++) {
        const struct node *n = d.g.c->servers[i].node;
        const struct catalog *catalog = n->shards[n->shard_count - 1].catalog;
        const struct catalog_node *member = catalog_node(catalog, node_id(d.g.c->servers[node].node));
        if (strcmp(catalog_client_address(catalog, member, "outside"), address != NULL ? address : member->address) !=
            0)
            return false;
    }
    return true;
}

/* Before each start that counts there is a short one, whose proposal may be under way when it loses power. */
static bool addresses_follow_the_last_start(uint64_t seed)
{
    static const char *const addresses[] = {"a:1", "b:2", NULL};
    bool good = true;
    begin(seed);
    for (size_t i = 0; i < ARRAY_COUNT(addresses) && good; i++) {
        restart_with(seed % NODES, "short:9");
        world_run(d.g.w, 100 * NS_PER_MS + rng_below(world_rng(d.g.w), 3 * NS_PER_S));
        restart_with(seed % NODES, addresses[i]);
        desk_run(&d, 15);
        good = all_tell(seed % NODES, addresses[i]) && all_tell((seed + 1) % NODES, NULL);
    }
    rig_deinit(&d.g);
    return good;
}

static void test_addresses_follow_the_last_start(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, 12); seed++) assert_true(addresses_follow_the_last_start(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("left_network_stays", addresses_follow_the_last_start, 1));
#endif
}

/* ---- Sentinel ---- */

static unsigned master_at(unsigned node)
{
    const char *reply = console_ask(&d.at[node], "SENTINEL get-master-addr-by-name mymaster", 1);
    unsigned found = 0;
    while (found < NODES && strncmp(reply, d.g.c->servers[found].address, strcspn(reply, " ")) != 0) found++;
    assert_in_range(found, 0, NODES - 1);
    return found;
}

static void test_sentinels_agree_on_a_living_node(void **state)
{
    begin(1);
    unsigned lost = master_at(0), asked = (lost + 1) % NODES;
    struct console *subscriber = &d.at[(lost + 2) % NODES];
    console_send(subscriber, "PSUBSCRIBE * +slave", 3);
    desk_run(&d, 2);
    server_crash(&d.g.c->servers[lost], SIM_POWER_LOSS);
    const char *event = console_wait(subscriber);
    assert_non_null(strstr(event, "pmessage +slave +slave slave")); /* and nothing for the wildcard */
    desk_run(&d, 1);
    assert_int_not_equal(master_at(asked), lost);
    assert_non_null(strstr(strchr(event, '@'), d.at[asked].replies[0]));
    rig_deinit(&d.g);
}

/* ---- cancel requests ---- */

static struct console sql;

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    fail_msg("a cancel request has no answer");
}
static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text)
{
    env_stream_close(stream);
}
static void on_connected(struct env_stream *stream, void *ctx, enum status st) { assert_int_equal(st, ST_OK); }

static void send_cancel(void *ctx)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    const struct sql_signal *key = ctx;
    const uint32_t words[] = {16, PG_CANCEL_REQUEST, key->process_id, key->secret};
    struct buf request = {0};
    for (size_t i = 0; i < ARRAY_COUNT(words); i++) buf_put_be32(&request, words[i]);
    env_stream_write(env_connect(sql.loop, d.g.c->servers[0].address, &events, NULL, on_connected), buf_view(&request));
    buf_deinit(&request);
}

static struct sql_signal begin_long_statement(void)
{
    const struct node *n = d.g.c->servers[2].node;
    uint64_t id = 0;
    console_init(&sql, d.g.w, "s1", d.g.c->servers[2].address);
    sql.database = "cairn";
    desk_run(&d, 1);
    assert_true(bytes_to_u64(bytes_str(console_ask(&sql, "SELECT pg_backend_pid()", 1)), &id));
    console_send(&sql, "SELECT pg_sleep(1000)", 1);
    desk_run(&d, 1);
    return sql_session_cancel_key(
        map_get(&n->shards[id % BACKEND_ID_BIT % n->shard_count].sql->registry->sessions, id));
}

static bool is_cancelled_by(struct sql_signal key)
{
    world_call(sql.loop, send_cancel, &key);
    desk_run(&d, 3);
    return sql.answered && strstr(sql.replies[0], "cancel") != NULL;
}

static bool only_the_key_cancels(uint64_t seed)
{
    begin(seed);
    struct sql_signal key = begin_long_statement();
    bool good = !is_cancelled_by((struct sql_signal){.process_id = key.process_id, .secret = key.secret + 1}) &&
                !is_cancelled_by((struct sql_signal){.process_id = UINT32_MAX, .secret = key.secret}) &&
                is_cancelled_by(key);
    rig_deinit(&d.g);
    return good;
}

static void test_a_cancel_request_crosses_nodes(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, 6); seed++) assert_true(only_the_key_cancels(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("cancel_ignores_secret", only_the_key_cancels, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_addresses_follow_the_last_start),
                                       cmocka_unit_test(test_sentinels_agree_on_a_living_node),
                                       cmocka_unit_test(test_a_cancel_request_crosses_nodes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
