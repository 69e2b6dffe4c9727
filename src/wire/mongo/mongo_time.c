/* mongo_time.c - the times that replies carry, and reads at one time outside a transaction.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/clock.h"
#include "wire/mongo/mongo_internal.h"

/* How far ahead of this node's clock another node's timestamp can be. A client's word for a later one is not passed on. */
enum { AHEAD_MS_MAX = 1000 };

static struct bson stamp_of(struct doc_context *context, hlc_t time)
{
    return doc_wide(context, BSON_TIMESTAMP, (int64_t)doc_stamp_of_time(time));
}

/* 0 unless the value is a timestamp that a node can have given. */
static hlc_t time_of(struct bson stamp, uint64_t now_ms)
{
    hlc_t time = stamp.type == BSON_TIMESTAMP ? doc_time_of_stamp(get_u64(stamp.data.p)) : 0;
    return hlc_ms(time) <= now_ms + AHEAD_MS_MAX ? time : 0;
}

/* Drivers only hand the signature back. No node trusts a cluster time, so there is nothing to sign. */
static struct bson cluster_time_of(struct doc_context *context, hlc_t time)
{
    static const uint8_t empty_hash[5 + 20] = {20}; /* the length, the subtype, and as many bytes as SHA-1 has */
    struct doc_builder cluster = doc_begin(context, BSON_DOCUMENT), signature = doc_begin(context, BSON_DOCUMENT);
    doc_put(&signature, "hash", (struct bson){BSON_BINARY, {empty_hash, sizeof empty_hash}});
    doc_put(&signature, "keyId", doc_wide(context, BSON_INT64, 0));
    doc_put(&cluster, "clusterTime", stamp_of(context, time));
    doc_put(&cluster, "signature", doc_end(&signature));
    return doc_end(&cluster);
}

void mongo_put_times(const struct mongo_command *command, struct doc_builder *reply)
{
    uint64_t now_ms = data_wall_ms(command->server->options.data);
    hlc_t heard = time_of(bson_get(command_field(command, "$clusterTime"), "clusterTime"), now_ms);
    hlc_t time = command->operation_time != 0 ? command->operation_time : MAX(heard, hlc_from_ms(now_ms));
    doc_put(reply, "$clusterTime", cluster_time_of(reply->context, MAX(time, heard)));
    doc_put(reply, "operationTime", stamp_of(reply->context, time));
}

/* ---- snapshot reads ---- */

bool mongo_reads_snapshot(const struct mongo_command *command)
{
    return strcmp(bson_text(bson_get(command_field(command, "readConcern"), "level")), "snapshot") == 0 &&
           command_field(command, "autocommit").type == BSON_MISSING && strcmp(command->name, "getMore") != 0;
}

bool mongo_at_snapshot(struct mongo_command *command, void (*body)(struct mongo_command *command, void *ctx), void *ctx)
{
    struct doc_context *context = &command->context;
    struct bson given = bson_get(command_field(command, "readConcern"), "atClusterTime");
    hlc_t as_of = time_of(given, context->now_ms);
    struct error err;
    if (given.type != BSON_MISSING && as_of == 0)
        return doc_fail(context, DOC_INVALID_OPTIONS, "atClusterTime must be a timestamp that is not in the future");
    /* A retention keeps more, but for administrators: others would see what was deleted before they got their grants. */
    if (as_of != 0 && hlc_ms(as_of) + data_history_ms(command->server->options.data) < context->now_ms &&
        !mongo_require(command, command->message.database, MAY_ADMINISTER))
        return false;
    context->cache = NULL; /* it has the collections as they are now */
    txn_begin(context->session, (struct txn_options){.isolation = TXN_REPEATABLE_READ, .as_of = as_of});
    if (doc_check_status(context, txn_snapshot(context->session, &command->table, 1, &err), &err)) body(command, ctx);
    command->snapshot_time = txn_snapshot_time(context->session);
    txn_abort(context->session);
    if (context->status == ST_TOO_OLD) context->code = DOC_SNAPSHOT_TOO_OLD;
    return doc_ok(context);
}

void mongo_put_snapshot_time(const struct mongo_command *command, struct doc_builder *into)
{
    if (command->snapshot_time != 0) doc_put(into, "atClusterTime", stamp_of(into->context, command->snapshot_time));
}
