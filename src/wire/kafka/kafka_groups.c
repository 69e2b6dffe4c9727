/* kafka_groups.c - the calls on consumer groups: stores what group.c decides, and makes members wait.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A group is the row 'g' and its id. A step first runs on the row as it is, without a lock. Only if it changes the group does it
 * run again in a transaction. A member that waits for others repeats a step until its answer is due. */
#include <stdio.h>

#include "data/clock.h"
#include "topic/group_offset.h"
#include "wire/kafka/kafka_internal.h"

#define FIRST_PAUSE_NS (5 * NS_PER_MS)
#define PAUSE_MAX_NS   (100 * NS_PER_MS)

enum { CLIENT_ID_IN_MEMBER_ID_MAX = 64 };

int16_t kafka_group_error(enum status st)
{
    switch (st) {
    case ST_OK: return KAFKA_OK;
    case ST_READ_ONLY: /* clients try again after most other codes */
    case ST_DENIED: return KAFKA_GROUP_AUTHORIZATION_FAILED;
    case ST_TOO_LARGE: return KAFKA_GROUP_MAX_SIZE_REACHED;
    case ST_UNSUPPORTED: return KAFKA_UNSUPPORTED_VERSION;
    case ST_CORRUPT: return KAFKA_UNKNOWN_SERVER_ERROR;
    default: return KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
}

int16_t kafka_authorize_group(struct kafka_request *request, struct bytes id, unsigned privileges)
{
    enum status st = group_authorize(request->session, id, privileges, &request->err);
    if (st == ST_INVALID) return KAFKA_INVALID_GROUP_ID;
    return kafka_group_error(st);
}

/* ---- a step ---- */

struct attempt {
    const struct group_call *call;
    struct arena_mark mark;
    enum kafka_error error;
    bool has_changed;
};

static enum status decode(struct kafka_request *request, struct bytes stored, struct group *out, struct error *err)
{
    if (group_decode(&request->arena, stored, data_wall_ms(request->server->data), out)) return ST_OK;
    return error_set(err, ST_CORRUPT, "the row of a consumer group can't be read");
}

static enum status try_step(struct data_session *s, void *ctx, struct error *err)
{
    struct attempt *attempt = ctx;
    const struct group_call *call = attempt->call;
    uint8_t key_bytes[1 + GROUP_ID_BYTES_MAX] = {TOPIC_ROW_GROUP};
    struct bytes key = bytes_of(key_bytes, 1 + call->id.n);
    struct data_value value;
    struct group group;
    struct buf changed = {0};
    memcpy(key_bytes + 1, call->id.p, call->id.n);
    arena_release(&call->request->arena, attempt->mark);
    enum status st = data_get(s, call->table, &key, 1, txn_active(s) ? DATA_EXCLUSIVE : DATA_NO_LOCK, DATA_LATEST,
                              &value, err);
    if (st != ST_OK) return st;
    struct bytes stored = value.found ? kafka_copy(call->request, value.value) : BYTES_LIT("");
    st = decode(call->request, stored, &group, err);
    if (st != ST_OK) return st;
    attempt->error = call->step(&group, call->ctx);
    if (call->only_reads) return ST_OK;
    group_encode(&group, &changed);
    attempt->has_changed = !bytes_equal(buf_view(&changed), stored);
    if (changed.n > GROUP_BYTES_MAX) st = error_set(err, ST_TOO_LARGE, "a consumer group holds at most 4 MiB");
    if (st == ST_OK && attempt->has_changed && txn_active(s))
        st = changed.n != 0 ? data_put(s, call->table, key, buf_view(&changed), err)
                            : data_delete(s, call->table, key, err);
    buf_deinit(&changed);
    return st == ST_OK && attempt->error == KAFKA_OK && call->write != NULL ? call->write(call, err) : st;
}

int16_t kafka_call_group(struct group_call *call)
{
    struct kafka_request *request = call->request;
    struct attempt attempt = {call, arena_mark(&request->arena), .has_changed = !call->only_reads};
    int16_t error = kafka_authorize_group(request, call->id, call->privileges);
    if (error != KAFKA_OK) return error;
    enum status st = topic_table(request->session, true, &call->table, &request->err);
    if (st == ST_OK && call->write == NULL) st = try_step(request->session, &attempt, &request->err);
    if (st == ST_OK && attempt.has_changed)
        st = txn_run(request->session, TXN_READ_COMMITTED, try_step, &attempt, &request->err);
    if (st != ST_OK) return kafka_group_error(st);
    return (int16_t)attempt.error;
}

static enum kafka_error look(struct group *group, void *ctx)
{
    *(struct group *)ctx = *group;
    return KAFKA_OK;
}

int16_t kafka_read_group(struct kafka_request *request, struct bytes id, struct group *out)
{
    return kafka_call_group(&(struct group_call){request, id, MAY_READ, look, .ctx = out, .only_reads = true});
}

/* ---- members ---- */

struct member_call {
    struct kafka_request *request;
    struct group_joiner joiner;
    int32_t due_generation;
    bool is_due;
    struct group seen; /* by the last step */

    /* In a group of the consumer protocol. */
    struct bytes names; /* of the topics that a step has asked for; p is NULL until then */
    bool has_topics;
    struct found_topics topics;
    const struct consumer *joined;
    struct kafka_message synced;
};

static int16_t take_step(struct member_call *call, enum kafka_error (*step)(struct group *group, void *ctx))
{
    struct group_call on_group = {call->request, call->request->message.group_id, MAY_READ, step, .ctx = call};
    return kafka_call_group(&on_group);
}

/* A step can't look up topics, since it holds the group's lock. So it ends after this has returned false, and is taken again. */
static bool has_topics(struct member_call *call, const struct group *group)
{
    if (!call->has_topics) call->names = mixed_group_names(group->consumers, &call->request->message);
    return call->has_topics;
}

static int16_t take_step_with_topics(struct member_call *call, enum kafka_error (*step)(struct group *group, void *ctx))
{
    int16_t error = take_step(call, step);
    if (error != KAFKA_OK || call->names.p == NULL) return error;
    error = kafka_find_named_topics(call->request, call->names, &call->topics);
    if (error != KAFKA_OK) return error;
    call->has_topics = true;
    return take_step(call, step);
}

static int16_t repeat_until_due(struct member_call *call, enum kafka_error (*step)(struct group *group, void *ctx))
{
    struct arena_mark mark = arena_mark(&call->request->arena);
    for (uint64_t pause_ns = FIRST_PAUSE_NS;; pause_ns = MIN(2 * pause_ns, PAUSE_MAX_NS)) {
        int16_t error = take_step(call, step);
        if (error != KAFKA_OK || call->is_due) return error;
        arena_release(&call->request->arena, mark);
        if (!kafka_sleep(call->request, pause_ns)) return KAFKA_NOT_COORDINATOR;
    }
}

static struct kafka_array list_members(struct kafka_request *request, const struct group *group)
{
    struct kafka_array members = {0};
    for (const struct group_member *member = group->members; member < group->members + group->member_count; member++)
        *KAFKA_ADD(kafka_member, &request->arena, members) = (struct kafka_member){
            member->id,
            member->instance_id.n != 0 ? member->instance_id : (struct bytes){0},
            member->client_id,
            member->host,
            group_metadata(group, member),
            member->assignment};
    return members;
}

static enum kafka_error join(struct group *group, void *ctx)
{
    struct member_call *call = ctx;
    call->joined = NULL;
    call->names = (struct bytes){0};
    if (group_has_consumers(group) && kafka_may_mix_groups(call->request))
        return has_topics(call, group) ? mixed_group_join(group->consumers, &call->request->message, &call->joiner,
                                                          call->topics, &call->joined)
                                       : KAFKA_OK;
    return group_join(group, &call->request->message, &call->joiner, &call->due_generation);
}

/* A member may look only after the next rebalance has begun. It then gets its answer all the same, and is told when it syncs. */
static enum kafka_error await_generation(struct group *group, void *ctx)
{
    struct member_call *call = ctx;
    if (group_has_consumers(group)) return KAFKA_REBALANCE_IN_PROGRESS; /* it has been converted meanwhile */
    call->seen = *group;
    call->is_due = group->generation >= call->due_generation;
    return group_find(group, call->request->message.member_id) != NULL ? KAFKA_OK : KAFKA_UNKNOWN_MEMBER_ID;
}

static enum kafka_error withdraw(struct group *group, void *ctx)
{
    return group_leave(group, ((struct member_call *)ctx)->joiner.new_id, BYTES_LIT(""));
}

struct group_joiner kafka_joiner(struct kafka_request *request)
{
    struct group_joiner joiner = {.asked_ms = data_wall_ms(request->server->data)};
    struct bytes client_id = request->message.client_id;
    const char *peer = request->connection->backend.peer, *colon = strrchr(peer, ':');
    uint64_t random[2];
    int length = 0; /* of the client's id, as far as it is plain ASCII */
    while ((size_t)length < MIN(client_id.n, (size_t)CLIENT_ID_IN_MEMBER_ID_MAX) && client_id.p[length] >= ' ' &&
           client_id.p[length] <= '~')
        length++;
    env_random(request->server->env, random, sizeof random);
    joiner.new_id = bytes_str(arena_printf(&request->arena, "%.*s-%016llx%016llx", length, (const char *)client_id.p,
                                           (unsigned long long)random[0], (unsigned long long)random[1]));
    joiner.host = bytes_str(arena_printf(&request->arena, "/%.*s", (int)(colon != NULL ? colon - peer : 0), peer));
    return joiner;
}

void kafka_join_group(struct kafka_request *request)
{
    struct kafka_message *message = &request->message;
    struct member_call call = {request, kafka_joiner(request)};
    bool is_new = message->member_id.n == 0;
    message->generation = -1;
    message->error = take_step_with_topics(&call, join);
    if (message->error != KAFKA_OK) return;
    if (is_new) message->member_id = call.joiner.new_id;
    if (call.joined != NULL) {
        message->generation = call.joined->epoch;
        message->protocol = call.joined->classic_protocol;
        message->leader_id = BYTES_LIT("");
        return;
    }
    message->error = repeat_until_due(&call, await_generation);
    if (message->error != KAFKA_OK) {
        if (!is_new) return;
        take_step(&call, withdraw); /* the client will come again without this id, and others would wait for it */
        message->member_id = BYTES_LIT("");
        return;
    }
    message->generation = call.seen.generation;
    message->protocol = call.seen.protocol;
    message->leader_id = call.seen.leader_id;
    if (!bytes_equal(message->member_id, message->leader_id)) return;
    struct kafka_array members = list_members(request, &call.seen);
    KAFKA_EACH (kafka_member, member, members)
        if (member->metadata.p != NULL) *KAFKA_ADD(kafka_member, &request->arena, message->members) = *member;
}

static enum kafka_error await_assignment(struct group *group, void *ctx)
{
    struct member_call *call = ctx;
    const struct kafka_message *message = &call->request->message;
    enum kafka_error error = group->consumers != NULL ? mixed_group_sync(group->consumers, message, &call->synced)
                                                      : group_sync(group, message);
    call->is_due = group->state != GROUP_ASSIGNING;
    if (error == KAFKA_OK && group->consumers == NULL)
        call->synced = (struct kafka_message){.protocol_type = group->protocol_type,
                                              .protocol = group->protocol,
                                              .assignment = group_find(group, message->member_id)->assignment};
    return error;
}

void kafka_sync_group(struct kafka_request *request)
{
    struct kafka_message *message = &request->message;
    struct member_call call = {request};
    message->error = repeat_until_due(&call, await_assignment);
    if (message->error != KAFKA_OK) return;
    message->protocol_type = call.synced.protocol_type;
    message->protocol = call.synced.protocol;
    message->assignment = call.synced.assignment;
}

static enum kafka_error heartbeat(struct group *group, void *ctx)
{
    struct member_call *call = ctx;
    call->names = (struct bytes){0};
    if (!group_has_consumers(group)) return group_heartbeat(group, &call->request->message);
    return has_topics(call, group) ? mixed_group_heartbeat(group->consumers, &call->request->message, call->topics)
                                   : KAFKA_OK;
}

void kafka_heartbeat(struct kafka_request *request)
{
    request->message.error = take_step_with_topics(&(struct member_call){request}, heartbeat);
}

static enum kafka_error leave(struct group *group, void *ctx)
{
    const struct kafka_message *message = &((struct member_call *)ctx)->request->message;
    if (message->version < 3) return group_leave(group, message->member_id, BYTES_LIT(""));
    if (message->members.count > GROUP_MEMBERS_MAX) return KAFKA_INVALID_REQUEST;
    KAFKA_EACH (kafka_member, member, message->members)
        member->error = (int16_t)group_leave(group, member->id, member->instance_id);
    return KAFKA_OK;
}

void kafka_leave_group(struct kafka_request *request)
{
    request->message.error = take_step(&(struct member_call){request}, leave);
    if (request->message.error != KAFKA_OK) request->message.members.count = 0;
}

/* ---- administration ---- */

void kafka_describe_groups(struct kafka_request *request)
{
    KAFKA_EACH (kafka_group, asked, request->message.groups) {
        struct group group = {0};
        if (!kafka_go_on(request)) return;
        asked->error = kafka_read_group(request, asked->id, &group);
        asked->operations = kafka_operations(request, ON_CONSUMER_GROUP, asked->id,
                                             request->message.wants_operations && asked->error == KAFKA_OK);
        if (asked->error != KAFKA_OK) continue;
        asked->state = bytes_str(group_state_name(&group));
        asked->protocol_type = group.protocol_type;
        asked->protocol = group.protocol;
        asked->members = list_members(request, &group);
        if (group.consumers != NULL) kafka_describe_as_classic(request, group.consumers, asked);
    }
}

static enum status list_group(struct kafka_request *request, const struct data_row *row)
{
    struct kafka_message *message = &request->message;
    struct bytes id = bytes_of(row->key.p + 1, row->key.n - 1);
    struct arena_mark mark = arena_mark(&request->arena);
    struct group group;
    if (kafka_authorize_group(request, id, MAY_READ) != KAFKA_OK) return ST_OK;
    enum status st = decode(request, row->value, &group, &request->err);
    if (st != ST_OK) return st;
    struct bytes state = bytes_str(group_state_name(&group));
    const char *type = group.consumers != NULL ? "consumer" : "classic";
    arena_release(&request->arena, mark);
    bool has_state = message->names.count == 0, has_type = message->group_types.count == 0;
    KAFKA_EACH (kafka_name, wanted, message->names) has_state = has_state || bytes_equal(wanted->name, state);
    KAFKA_EACH (kafka_name, wanted, message->group_types) has_type = has_type || bytes_equal_nocase(wanted->name, type);
    if (has_state && has_type) {
        struct kafka_group listed = {kafka_copy(request, id), state, kafka_copy(request, group.protocol_type),
                                     .type = bytes_str(type)};
        *KAFKA_ADD(kafka_group, &request->arena, message->groups) = listed;
    }
    return ST_OK;
}

/* Clients ask every broker and add up the lists, so each node lists the groups that it is the coordinator of. */
void kafka_list_groups(struct kafka_request *request)
{
    const uint8_t lo = TOPIC_ROW_GROUP, hi = TOPIC_ROW_GROUP + 1;
    struct data_session *s = request->session;
    struct data_cursor *cursor = NULL;
    const struct data_row *rows;
    size_t count;
    uint32_t table;
    kafka_describe_cluster(request);
    enum status st = data_authorize(s, (struct access_object){ON_CLUSTER}, 0, &request->err);
    if (st == ST_OK) st = topic_table(s, false, &table, &request->err);
    if (st == ST_NOT_FOUND) return;
    if (st == ST_OK)
        cursor = data_scan(s, table, (struct data_range){bytes_of(&lo, 1), bytes_of(&hi, 1)}, DATA_LATEST, 0);
    while (st == ST_OK && (st = data_next(cursor, &rows, &count, &request->err)) == ST_OK && count != 0)
        for (size_t i = 0; st == ST_OK && i < count; i++) {
            if (!kafka_go_on(request)) st = ST_STOPPED;
            else if (kafka_coordinates(request, bytes_of(rows[i].key.p + 1, rows[i].key.n - 1)))
                st = list_group(request, &rows[i]);
        }
    data_cursor_close(cursor);
    request->message.error = kafka_group_error(st);
}

static enum kafka_error delete_group(struct group *group, void *ctx)
{
    if (group->state == GROUP_ABSENT) return KAFKA_GROUP_ID_NOT_FOUND;
    if (group_has_members(group)) return KAFKA_NON_EMPTY_GROUP;
    group->state = GROUP_ABSENT;
    return KAFKA_OK;
}

void kafka_delete_groups(struct kafka_request *request)
{
    KAFKA_EACH (kafka_group, asked, request->message.groups) {
        struct group_call call = {request, asked->id, MAY_ADMINISTER, delete_group, kafka_delete_offsets_of_group};
        if (kafka_go_on(request)) asked->error = kafka_call_group(&call);
    }
}
