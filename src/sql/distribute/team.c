/* team.c - who is in a team: inviting members, giving them their order, and noticing their end.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The leader repeats each of its messages until it is answered.
 *   TEAM_INVITE  work u8, plan_bytes_version u64. Its sequence numbers the invitation. Shard 0 of each node is asked first.
 *   TEAM_ACCEPT  whether it takes part u8, the node's shards u16. The member exists from then on, so no frame comes too early.
 *   TEAM_ORDER   size u8, for each member its node u64 and shard u16, and the order. It tells the member its rank.
 *   TEAM_ALIVE   follows the order, and keeps the member. Both are answered by TEAM_WELL or TEAM_FAILED.
 *   TEAM_END     is sent once. */
#include "base/mem.h"
#include "data/projects.h"
#include "env/fiber_times.h"
#include "router/gate/gate.h"
#include "sql/catalog/txn/txn.h"
#include "sql/distribute/team_internal.h"

#define WAIT_NS       (100 * NS_PER_MS)
#define INVITATION_NS NS_PER_S /* a shard that has not accepted by then is left out */
#define HEARTBEAT_NS  (250 * NS_PER_MS)

struct env *team_env(const struct team *team) { return env_loop_env(data_loop(team->service->data)); }
size_t team_size(const struct team *team) { return team->size; }
size_t team_rank(const struct team *team) { return team->rank; }
uint64_t team_node(const struct team *team, size_t rank) { return team->members[rank].address.node_id; }
bool team_has_lost_member(const struct team *team) { return team->lost_member; }

void team_offer(struct query_service *service, enum team_work work,
                bool (*run)(void *ctx, struct team *team, struct bytes order, struct sql_error *err), void *ctx)
{
    service->team_offers[work] = (struct team_offer){run, ctx};
}

void team_on_end(struct team *team, void (*interrupt)(void *ctx), void *ctx)
{
    team->interrupt = interrupt;
    team->interrupt_ctx = ctx;
}

void team_post(struct team *team, size_t to, struct message message)
{
    message.query_id = team->id;
    message.producer = (uint16_t)team->rank;
    message.consumer = (uint16_t)to;
    message.peer = team->members[to].address;
    service_send(team->service, &message);
}

/* ---- waiting and failing ---- */

void team_wake(struct team *team)
{
    if (team->waiting != NULL) fiber_wake(team->waiting);
}

void team_wait(struct team *team)
{
    team->waiting = fiber_current();
    fiber_suspend_as(TIME_NODES, WAIT_NS);
    team->waiting = NULL;
}

static void tell_failure(struct team *team)
{
    struct message to_leader = {
        .query_id = team->id, .consumer = (uint16_t)team->rank, .peer = team->members[0].address};
    service_answer_error(team->service, &to_leader, MESSAGE_TEAM_FAILED, &team->error);
}

void team_fail(struct team *team, const struct sql_error *error)
{
    if (team->failed) return;
    team->failed = true;
    team->error = *error;
    if (team->leader == NULL && !team->ended) tell_failure(team);
    team_wake(team);
}

void team_lose(struct team *team, size_t rank)
{
    struct sql_error error = {0};
    fail_node_lost(team_node(team, rank), &error);
    team->lost_member = team->lost_member || !team->failed;
    team_fail(team, &error);
}

bool team_check(struct team *team, struct sql_error *err)
{
    if (data_stopping(team->service->data)) return sql_fail(err, "57P01", "%s", data_stop_reason(team->service->data));
    if (team->failed) *err = team->error;
    return !team->failed && (team->leader == NULL || sql_txn_poll(team->leader, err));
}

/* ---- beginning and end ---- */

static struct team *team_new(struct query_service *service, uint64_t id, enum team_work work,
                             void (*fire)(struct env_timer *timer))
{
    struct team *team = mem_zalloc(sizeof *team);
    team->service = service;
    team->id = id;
    team->work = work;
    team->references = 1;
    env_timer_init(data_loop(service->data), &team->timer, fire);
    map_set(&service->teams, id, team);
    return team;
}

void team_unref(struct team *team)
{
    if (--team->references != 0) return;
    team_links_free(team);
    buf_deinit(&team->order);
    mem_free(team);
}

void team_end(struct team *team)
{
    if (team == NULL) return;
    ASSERT(!team->ended);
    team->ended = true;
    for (size_t rank = 1; team->leader != NULL && rank < team->size; rank++)
        team_post(team, rank, (struct message){MESSAGE_TEAM_END});
    env_timer_stop(&team->timer);
    map_remove(&team->service->teams, team->id);
    team_lose(team, 0);
    if (team->interrupt != NULL) team->interrupt(team->interrupt_ctx);
    team_unref(team);
}

/* ---- a member ---- */

static void on_leader_silent(struct env_timer *timer) { team_end(CONTAINER_OF(timer, struct team, timer)); }

static void take_invitation(struct query_service *service, const struct message *message)
{
    struct reader in = reader_of(message->body);
    uint8_t work = reader_u8(&in), answer[3];
    bool accepts = reader_u64(&in) == service->version && work < TEAM_WORKS && service->team_offers[work].run != NULL;
    if (accepts && map_get(&service->teams, message->query_id) == NULL)
        env_timer_start(&team_new(service, message->query_id, work, on_leader_silent)->timer, TEAM_SILENCE_NS);
    answer[0] = accepts;
    put_u16(answer + 1, service->shard_count);
    service_answer(service, message, MESSAGE_TEAM_ACCEPT, bytes_of(answer, sizeof answer));
}

static bool read_members(struct reader *in, struct team *team)
{
    size_t size = reader_u8(in);
    if (size > TEAM_MEMBERS_MAX || team->rank >= size) return false;
    for (size_t rank = 0; rank < size; rank++) {
        team->members[rank].address.node_id = reader_u64(in);
        team->members[rank].address.shard = reader_u16(in);
    }
    team->size = size;
    return !in->failed;
}

static void do_work(void *ctx)
{
    struct team *team = ctx;
    const struct team_offer *offer = &team->service->team_offers[team->work];
    struct reader in = reader_of(buf_view(&team->order));
    struct sql_error error = {0};
    if (read_members(&in, team) && !team->ended &&
        !offer->run(offer->ctx, team, reader_bytes(&in, reader_left(&in)), &error))
        team_fail(team, &error);
    team_unref(team);
}

/* The member stays after its work has returned, as others may ask for its frames again. */
static void hear_leader(struct team *team, const struct message *message)
{
    env_timer_start(&team->timer, TEAM_SILENCE_NS);
    if (message->kind == MESSAGE_TEAM_ORDER && team->order.n == 0) {
        struct reader in = reader_of(message->body);
        team->rank = message->consumer;
        if (!read_members(&in, team)) return;
        buf_put_bytes(&team->order, message->body);
        team->references++;
        data_spawn(team->service->data, do_work, team);
    }
    if (team->failed) tell_failure(team);
    else if (team->order.n != 0) service_answer(team->service, message, MESSAGE_TEAM_WELL, BYTES_LIT(""));
}

/* ---- the leader ---- */

static void on_heartbeat(struct env_timer *timer)
{
    struct team *team = CONTAINER_OF(timer, struct team, timer);
    uint64_t now_ns = service_clock_ns(team->service);
    for (size_t rank = 1; rank < team->size; rank++) {
        const struct team_member *member = &team->members[rank];
        if (now_ns - member->heard_ns > TEAM_SILENCE_NS || !service_node_is_up(team->service, member->address.node_id))
            team_lose(team, rank);
        team_post(team, rank,
                  member->state == MEMBER_WORKS ? (struct message){MESSAGE_TEAM_ALIVE}
                                                : (struct message){MESSAGE_TEAM_ORDER, .body = buf_view(&team->order)});
    }
    if (!team->failed && !data_stopping(team->service->data)) env_timer_start(timer, HEARTBEAT_NS);
}

static void add_guest(struct team *team, uint64_t node_id, uint16_t shard)
{
    bool is_leader = node_id == team_node(team, 0) && shard == team->members[0].address.shard;
    if (!is_leader && team->size < TEAM_MEMBERS_MAX)
        team->members[team->size++] = (struct team_member){{node_id, shard}};
}

/* Each node has an equal part of the places, so that a large cluster still works on all its nodes. */
static void add_other_shards(struct team *team, uint64_t node_id, uint16_t shard_count)
{
    size_t places = TEAM_MEMBERS_MAX / MAX(sql_txn_node_count(team->leader), (size_t)1);
    for (uint16_t shard = 1; shard < MIN(shard_count, places); shard++) add_guest(team, node_id, shard);
}

static void take_acceptance(struct team *team, const struct message *message)
{
    struct reader in = reader_of(message->body);
    bool accepts = reader_u8(&in) != 0;
    uint16_t shard_count = reader_u16(&in);
    if (in.failed || team->order.n != 0 || message->sequence == 0 || message->sequence >= team->size) return;
    struct team_member *guest = &team->members[message->sequence];
    if (guest->state != MEMBER_INVITED) return;
    guest->state = accepts ? MEMBER_ACCEPTED : MEMBER_ABSENT;
    if (accepts && guest->address.shard == 0 && guest->address.node_id != team_node(team, 0))
        add_other_shards(team, guest->address.node_id, shard_count);
    team_wake(team);
}

static void hear_member(struct team *team, const struct message *message)
{
    if (team->order.n == 0 || message->consumer >= team->size) return;
    team->members[message->consumer].state = MEMBER_WORKS;
    team->members[message->consumer].heard_ns = service_clock_ns(team->service);
    if (message->kind != MESSAGE_TEAM_FAILED || team->failed) return;
    struct sql_error error;
    failure_of(message, &error);
    team->lost_member = error.sqlstate[0] != '2'; /* the errors of data are in that class */
    team_fail(team, &error);
}

/* Returns whether an answer is outstanding. Until the order is given, heard_ns is when a guest was last asked. */
static bool send_invitations(struct team *team)
{
    uint8_t body[9] = {(uint8_t)team->work};
    uint64_t now_ns = service_clock_ns(team->service);
    bool is_outstanding = false;
    put_u64(body + 1, team->service->version);
    for (size_t i = 1; i < team->size; i++) {
        struct team_member *guest = &team->members[i];
        if (guest->state != MEMBER_INVITED) continue;
        is_outstanding = true;
        if (guest->heard_ns != 0 && now_ns - guest->heard_ns < WAIT_NS) continue;
        guest->heard_ns = now_ns;
        team_post(team, i,
                  (struct message){MESSAGE_TEAM_INVITE, .sequence = (uint32_t)i, .body = bytes_of(body, sizeof body)});
    }
    return is_outstanding;
}

static bool invite(struct team *team, struct sql_error *err)
{
    struct query_service *service = team->service;
    struct gate_map map;
    gate_map(data_gate(service->data), TABLE_DEFAULT, &map);
    for (size_t i = 0; i < map.node_count; i++)
        if (map.nodes[i].up || map.nodes[i].self) add_guest(team, map.nodes[i].node_id, 0);
    add_other_shards(team, team_node(team, 0), service->shard_count);
    uint64_t deadline_ns = service_clock_ns(service) + INVITATION_NS;
    while (send_invitations(team) && service_clock_ns(service) < deadline_ns) {
        team_wait(team);
        if (!team_check(team, err)) return false;
    }
    size_t guests = team->size;
    team->size = 1;
    for (size_t i = 1; i < guests; i++)
        if (team->members[i].state == MEMBER_ACCEPTED) team->members[team->size++] = team->members[i];
    return true;
}

bool team_is_possible(struct sql_txn *txn)
{
    return sql_txn_service(txn)->shard_count > 1 || sql_txn_node_count(txn) > 1;
}

bool team_start(struct sql_txn *txn, enum team_work work, struct bytes order, struct team **out, struct sql_error *err)
{
    struct query_service *service = sql_txn_service(txn);
    struct team *team = team_new(service, env_random_u64(txn->engine->env), work, on_heartbeat);
    team->leader = txn;
    team->members[team->size++].address = (struct worker_address){service_node_id(service), txn->engine->options.shard};
    bool ok = invite(team, err);
    *out = ok && team->size > 1 ? team : NULL;
    if (*out == NULL) {
        team_end(team);
        return ok;
    }
    buf_put_u8(&team->order, (uint8_t)team->size);
    for (size_t rank = 0; rank < team->size; rank++) {
        team->members[rank].heard_ns = service_clock_ns(service);
        buf_put_u64(&team->order, team_node(team, rank));
        buf_put_u16(&team->order, team->members[rank].address.shard);
    }
    buf_put_bytes(&team->order, order);
    on_heartbeat(&team->timer);
    return true;
}

void team_deliver(struct query_service *service, const struct message *message)
{
    struct team *team = map_get(&service->teams, message->query_id);
    bool is_from_leader = message->kind == MESSAGE_TEAM_ORDER || message->kind == MESSAGE_TEAM_ALIVE;
    if (message->kind == MESSAGE_TEAM_INVITE) {
        take_invitation(service, message);
    } else if (team == NULL) {
        struct sql_error error = {0};
        fail_node_lost(service_node_id(service), &error);
        if (is_from_leader) service_answer_error(service, message, MESSAGE_TEAM_FAILED, &error);
    } else if (message->kind >= MESSAGE_TEAM_FRAME) {
        team_links_deliver(team, message);
    } else if (team->leader == NULL) {
        if (is_from_leader) hear_leader(team, message);
        else if (message->kind == MESSAGE_TEAM_END) team_end(team);
    } else {
        (message->kind == MESSAGE_TEAM_ACCEPT ? take_acceptance : hear_member)(team, message);
    }
}
