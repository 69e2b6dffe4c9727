/* mongo_change_groups.c - commits consecutive updates and deletes of a batch together.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Most of a statement's cost is its commit. A *group* runs statements that each change one document of one collection in a
 * SERIALIZABLE transaction. They then take effect in order and at one instant, which is one of the ways in which they could have
 * run one by one. It takes no locks, so it waits for nobody before its commit, and the commit validates all that it has read.
 *
 * No statement fails for another's sake. One that fails ends the group before it, and then runs alone. If the commit is refused, the
 * first few run alone. Only an unknown outcome is shared.
 *
 * A statement also ends the group if it writes a key that the group has written. So each change of a document has a version of its
 * own for change streams, and the changes of a group are valid in any order.
 *
 * Each statement has the same record for retries as it has alone, so a retry need not form the same groups. */
#include "data/changes/versions.h"
#include "data/txn/snapshot.h"
#include "document/keys_ahead.h"
#include "document/record.h"
#include "wire/mongo/mongo_write_internal.h"

enum {
    GROUP_MIN = 4,
    GROUP_BYTES_MAX = 8 << 20,    /* of the command's memory that its statements have used */
    ALONE_AFTER_SMALL_GROUP = 16, /* statements, so that a batch which forms no groups pays little for trying */
};

struct group {
    struct change_groups *groups;
    size_t first, count;
    struct change changes[KEYS_AHEAD_DOCUMENTS];
    struct bytes records[KEYS_AHEAD_DOCUMENTS];
    int64_t number; /* -1: the command is not retryable */
    struct keys_ahead ahead;
};

static bool same_target(struct write_target a, struct write_target b)
{
    return strcmp(a.database, b.database) == 0 &&
           bytes_equal(bson_first(a.body).value.data, bson_first(b.body).value.data);
}

static void gather(struct mongo_command *command, struct group *group, size_t count_max)
{
    struct doc_context *context = &command->context;
    for (struct change *change = group->changes; group->count < count_max && doc_ok(context);
         change++, group->count++) {
        size_t statement = group->first + group->count;
        if (!group->groups->parse(group->groups->ctx, statement, change) || !doc_ok(context) || change->many ||
            !same_target(change->target, group->changes[0].target))
            break;
        if (group->number >= 0)
            group->records[group->count] = record_key(context, command->principal.role_id,
                                                      command_field(command, "lsid"), statement);
    }
    doc_clear_error(context);
}

/* False: the statements can't run as a group. */
static bool read_ahead(struct mongo_command *command, struct group *group)
{
    struct doc_context *context = &command->context;
    struct write_target target = group->changes[0].target;
    if (group->number >= 0 && !records_are_older(context, command->table, group->records, group->count, group->number))
        return false;
    struct collection *collection = mongo_open_in(command, target.database, target.body, true);
    if (!collection->exists || collection->is_capped) return false;
    collection->is_optimistic = true;
    for (size_t i = 0; i < group->count; i++) keys_ahead_want_match(&group->ahead, collection, group->changes[i].query);
    keys_ahead_read(&group->ahead, collection);
    return doc_ok(context);
}

/* Returns how many statements have run. */
static size_t run_statements(struct mongo_command *command, struct group *group)
{
    struct doc_context *context = &command->context;
    size_t done = 0, bytes_max = context->arena.bytes + GROUP_BYTES_MAX;
    for (; done < group->count && context->arena.bytes < bytes_max && doc_poll(context); done++) {
        uint64_t savepoint = txn_savepoint(context->session);
        group->changes[done].group_keys = &group->ahead;
        struct bson result = mongo_apply_change(command, &group->changes[done]);
        if (!doc_ok(context)) {
            txn_rollback_to(context->session, savepoint);
            break;
        }
        if (group->number >= 0)
            record_write(context, command->table, group->records[done],
                         (struct session_record){group->number, command->name, result});
        buf_put_lp(&group->groups->results, result.data);
    }
    if (context->status == ST_OK) doc_clear_error(context);
    return done;
}

/* Returns how many statements it has committed. */
static size_t commit_group(struct mongo_command *command, struct group *group)
{
    struct doc_context *context = &command->context;
    struct error err;
    txn_begin(context->session, (struct txn_options){.isolation = TXN_SERIALIZABLE});
    txn_scope_snapshot(context->session, &command->table, 1);
    txn_mark(context->session);
    size_t done = read_ahead(command, group) ? run_statements(command, group) : 0;
    keys_ahead_deinit(&group->ahead);
    if (done != 0 && doc_ok(context)) doc_check_status(context, txn_commit(context->session, &err), &err);
    txn_abort(context->session);
    if (done != 0 && doc_ok(context)) {
        command->operation_time = versions_committed_at(context->session);
        command->has_written = true;
        return done;
    }
    /* The statements will meet whatever lasts, such as a cancel. */
    if (context->status != ST_OUTCOME_UNKNOWN) doc_clear_error(context);
    return 0;
}

static void try_group(struct mongo_command *command, struct change_groups *groups, size_t first)
{
    struct doc_context *context = &command->context;
    struct arena_mark mark = arena_mark(&context->arena);
    struct group *group = ARENA_NEW(&context->arena, struct group);
    *group = (struct group){groups, first, .number = mongo_retry_number(command)};
    size_t count_max = groups->last_size != 0 ? 4 * groups->last_size : SIZE_MAX;
    gather(command, group, MIN(MIN(count_max, groups->count - first), (size_t)KEYS_AHEAD_DOCUMENTS));
    buf_clear(&groups->results);
    size_t done = group->count >= GROUP_MIN ? commit_group(command, group) : 0;
    groups->unread = reader_of(done != 0 ? buf_view(&groups->results) : (struct bytes){0});
    groups->last_size = MAX(done, (size_t)GROUP_MIN);
    groups->alone_until = first + done + (done < GROUP_MIN ? ALONE_AFTER_SMALL_GROUP : 0);
    arena_release(&context->arena, mark);
}

struct effect mongo_change_in_batch(struct mongo_command *command, struct change_groups *groups, size_t statement)
{
    struct doc_context *context = &command->context;
    struct change change;
    if (statement >= groups->alone_until && groups->count - statement >= GROUP_MIN && !command->in_transaction &&
        doc_ok(context))
        try_group(command, groups, statement);
    if (reader_left(&groups->unread) != 0)
        return mongo_effect_of(doc_copy(context, (struct bson){BSON_DOCUMENT, reader_lp(&groups->unread)}));
    groups->parse(groups->ctx, statement, &change);
    return mongo_change_once(command, statement, &change);
}
