/* commands.c - commands, transactions and cursors, at the source and in Cairn.
 * SPDX-License-Identifier: Apache-2.0 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "cli/connection.h"
#include "cli/import/mongo/mover_internal.h"
#include "document/value/extended_json.h"
#include "env/tls.h"

enum {
    REPLY_DEPTH_MAX = 220,
    PEM_BYTES_MAX = 1 << 20,
    SHOWN_BYTES_MAX = 100,
    WIRE_VERSION_4_2 = 8,
    WIRE_VERSION_6_0 = 17
};

static const char *const side_names[] = {[AT_SOURCE] = "the source", [IN_CAIRN] = "Cairn"};

/* ---- values ---- */

struct bson mover_build(struct mover *m, enum bson_type type, const struct named_value *fields)
{
    struct doc_builder builder = doc_begin(&m->context, type);
    for (; fields->name != NULL; fields++) doc_put(&builder, fields->name, fields->value);
    return doc_end(&builder);
}

struct bson mover_merge(struct mover *m, struct bson first, struct bson second)
{
    struct doc_builder builder = doc_begin(&m->context, BSON_DOCUMENT);
    doc_put_all(&builder, first);
    doc_put_all(&builder, second);
    return doc_end(&builder);
}

struct bson mover_id_filter(struct mover *m, struct doc_list documents)
{
    struct doc_builder ids = doc_begin(&m->context, BSON_ARRAY);
    for (size_t i = 0; i < documents.count; i++) doc_put(&ids, "", bson_get(documents.entries[i].value, "_id"));
    return DOC(m, {"_id", DOC(m, {"$in", doc_end(&ids)})});
}

const char *mover_show_id(struct mover *m, struct bson document)
{
    struct sql_error error;
    struct sql_context context = {.arena = &m->context.arena, .error = &error};
    struct value text;
    if (!extended_json_format(&context, bson_or_null(bson_get(document, "_id")), EXTENDED_RELAXED, &text)) return "?";
    return arena_string(context.arena, bytes_of(text.p, MIN((size_t)text.n, (size_t)SHOWN_BYTES_MAX)));
}

/* ---- connecting ---- */

static bool append_file(int into, const char *path)
{
    int from = open(path, O_RDONLY | O_CLOEXEC);
    bool ok = from >= 0 && sendfile(into, from, NULL, PEM_BYTES_MAX) > 0 && write(into, "\n", 1) == 1;
    if (from >= 0) close(from);
    return ok;
}

/* The driver wants a certificate and its key in one file. That is made in memory, and lasts as long as the process. */
static const char *joined_certificate(struct arena *arena, const char *directory)
{
    static int file = -1;
    static bool is_filled;
    if (file < 0) {
        file = memfd_create("certificate", MFD_CLOEXEC);
        is_filled = append_file(file, arena_printf(arena, "%s/" TLS_CERTIFICATE_FILE, directory)) &&
                    append_file(file, arena_printf(arena, "%s/" TLS_KEY_FILE, directory));
    }
    return is_filled ? arena_printf(arena, "/proc/self/fd/%d", file) : NULL;
}

static enum status connect_to_cairn(struct arena *arena, const char *address, struct driver_connection **out,
                                    struct error *err)
{
    const char *trusted = connection_has_tls() ? connection_authority_path() : NULL;
    struct driver_login login = {.password = connection_password()};
    char user[FULL_ROLE_NAME_MAX + 1];
    if (login.password != NULL) {
        enum status st = connection_sql_user(address, user, err);
        if (st != ST_OK) return st;
        login.user = user;
        login.mechanism = connection_has_token() ? "PLAIN" : "SCRAM-SHA-256";
    }
    if (trusted != NULL) {
        const char *inside = arena_printf(arena, "%s/" TLS_AUTHORITY_FILE, trusted);
        login.authority_file = access(inside, F_OK) == 0 ? inside : trusted;
        if (login.password == NULL) login.certificate_file = joined_certificate(arena, trusted);
    }
    /* The timeout is a day, since one command builds a whole index. */
    return driver_open(
        arena_printf(arena, "mongodb://%s/?directConnection=true&retryWrites=false&socketTimeoutMS=86400000&tls=%s",
                     address, connection_has_tls() ? "true" : "false"),
        login, out, err);
}

/* The driver's errors do not name their usual causes. */
static const char *advice_for(enum side side, const char *error)
{
    if (strstr(error, "salt length") != NULL) return ". Check the user's name, or set its password again";
    if (side == IN_CAIRN)
        return !connection_has_tls() && strstr(error, "calling hello") != NULL && strstr(error, "refused") == NULL
                   ? ". If the cluster has TLS, give --tls"
                   : "";
    if (strstr(error, "No suitable servers") != NULL) return ". Check the address's hosts, replicaSet and tls";
    if (strstr(error, "Authentication failed") == NULL) return "";
    return " Check the password, and that authSource names the user's database, such as admin";
}

bool mover_connect(struct mover *m, enum side side, struct driver_connection **out)
{
    const struct import_options *options = m->run->options;
    struct error err;
    enum status st = side == IN_CAIRN
                         ? connect_to_cairn(&m->context.arena, options->address, out, &err)
                         : driver_open(options->source, (struct driver_login){.password = getenv("MONGODB_PASSWORD")},
                                       out, &err);
    return st == ST_OK || import_retry(m->run, "%s: %s%s", side_names[side], err.text, advice_for(side, err.text));
}

/* ---- errors ---- */

static bool is_among(int code, const int *codes)
{
    while (*codes != 0 && *codes != code) codes++;
    return *codes != 0;
}

static bool may_pass(int code)
{
    static const int of_outages[] = {
        6, 7, 89, 9001, DOC_TIME_EXPIRED, DOC_UNAVAILABLE, DOC_OUTCOME_UNKNOWN, DOC_OPERATION_FAILED, 0};
    static const int of_elections[] = {DOC_SHUTTING_DOWN, 133, 134, 189, 10107, 11600, 11602, 13435, 13436, 0};
    static const int of_moved_chunks[] = {63, 150, 234, 13388, 0};
    static const int of_lost_cursors[] = {
        DOC_NAMESPACE_NOT_FOUND, DOC_CURSOR_NOT_FOUND, DOC_CAPPED_POSITION_LOST, 175, 237, 0};
    static const int of_transactions[] = {DOC_WRITE_CONFLICT, DOC_NO_SUCH_TRANSACTION, DOC_SNAPSHOT_TOO_OLD,
                                          DOC_INTERRUPTED, 0};
    return is_among(code, of_outages) || is_among(code, of_elections) || is_among(code, of_moved_chunks) ||
           is_among(code, of_lost_cursors) || is_among(code, of_transactions);
}

bool mover_was_refused(const struct mover *m)
{
    static const int codes[] = {DOC_BAD_VALUE,
                                DOC_FAILED_TO_PARSE,
                                DOC_TYPE_MISMATCH,
                                DOC_DOLLAR_FIELD,
                                DOC_CANNOT_CREATE_INDEX,
                                DOC_INVALID_OPTIONS,
                                DOC_INVALID_NAMESPACE,
                                DOC_INDEX_OPTIONS_CONFLICT,
                                DOC_PARALLEL_ARRAYS,
                                DOC_NOT_IMPLEMENTED,
                                DOC_TOO_LARGE,
                                DOC_DUPLICATE_KEY,
                                DOC_BAD_GEO_KEY,
                                DOC_HASHED_ARRAY,
                                DOC_UNDEFINED_VARIABLE,
                                DOC_UNKNOWN_STAGE,
                                0};
    return is_among((int)m->code, codes);
}

bool mover_blame(struct mover *m, const char *subject)
{
    snprintf(m->run->error, sizeof m->run->error, "%s: %s", subject, arena_strdup(&m->context.arena, m->run->error));
    return false;
}

static enum doc_code code_of(struct bson error)
{
    int64_t code = 0;
    return bson_whole(bson_get(error, "code"), &code) && code != 0 ? (enum doc_code)code : DOC_INTERNAL_ERROR;
}

bool mover_check_reply(struct mover *m, enum side side, struct bson reply, enum doc_code tolerated_write_error)
{
    m->code = 0;
    if (!bson_check_structure(reply.data, REPLY_DEPTH_MAX))
        return import_fail(m->run, "%s has sent invalid BSON", side_names[side]);
    struct bson error = bson_is_true(bson_get(reply, "ok")) ? bson_get(reply, "writeConcernError") : reply;
    for (struct bson_field each = bson_fields(bson_get(reply, "writeErrors"));
         error.type == BSON_MISSING && bson_next(&each);)
        if (code_of(each.value) != tolerated_write_error) error = each.value;
    if (error.type == BSON_MISSING) return true;
    m->code = code_of(error);
    return (may_pass((int)m->code) ? import_retry : import_fail)(
        m->run, "%s: %s%s", side_names[side], bson_text(bson_get(error, "errmsg")),
        side == IN_CAIRN && m->code == DOC_UNAUTHORIZED ? connection_login_hint() : "");
}

/* ---- commands ---- */

static struct bson with_transaction(struct mover *m, struct bson command)
{
    if (m->transaction == TRANSACTION_NONE) return command;
    struct bson starts = m->transaction == TRANSACTION_STARTS ? bson_bool(true) : BSON_NONE;
    m->transaction = TRANSACTION_OPEN;
    return mover_merge(m, command,
                       DOC(m, {"txnNumber", doc_wide(&m->context, BSON_INT64, m->transaction_number)},
                           {"autocommit", bson_bool(false)}, {"startTransaction", starts}));
}

bool mover_ask(struct mover *m, enum side side, const char *database, struct bson command, struct bson *out)
{
    struct bson reply = {BSON_DOCUMENT};
    struct error err;
    /* Invariant 1. */
    ASSERT(side == IN_CAIRN ||
           doc_name_in(bson_first(command).name,
                       "isMaster listDatabases listCollections listIndexes find aggregate getMore"));
    if (side == IN_CAIRN) command = with_transaction(m, command);
    m->code = 0;
    if (!doc_ok(&m->context)) return import_fail(m->run, "%s", m->context.message);
    if (driver_call(m->connections[side], database, command.data, &reply.data, &err) != ST_OK)
        return import_retry(m->run, "%s: %s%s", side_names[side], err.text, advice_for(side, err.text));
    if (!mover_check_reply(m, side, reply, 0)) return false;
    if (out != NULL) *out = doc_copy(&m->context, reply);
    return true;
}

/* For what the server would also do by itself, after a timeout. An earlier error stays. */
static void clean_up(struct mover *m, enum side side, const char *database, struct bson command)
{
    struct bytes reply;
    struct error ignored;
    driver_call(m->connections[side], database, command.data, &reply, &ignored);
}

void mover_begin(struct mover *m)
{
    ASSERT(m->transaction == TRANSACTION_NONE);
    m->transaction = TRANSACTION_STARTS;
    m->transaction_number++;
}

bool mover_end(struct mover *m, bool commits)
{
    ASSERT(m->transaction != TRANSACTION_NONE);
    bool ok = commits && mover_ask(m, IN_CAIRN, "admin", DOC(m, {"commitTransaction", NUMBER(m, 1)}), NULL);
    if (!commits) clean_up(m, IN_CAIRN, "admin", with_transaction(m, DOC(m, {"abortTransaction", NUMBER(m, 1)})));
    m->transaction = TRANSACTION_NONE;
    return ok;
}

bool mover_ask_time(struct mover *m)
{
    struct bson hello = BSON_NONE;
    if (!mover_ask(m, AT_SOURCE, "admin", DOC(m, {"isMaster", NUMBER(m, 1)}), &hello)) return false;
    if (!bson_is_true(bson_get(hello, "ismaster")))
        return import_retry(m->run, "the source is not a primary; name its replicaSet in the address");
    struct bson time = bson_get(hello, "operationTime"), now = bson_get(hello, "localTime");
    double version = bson_double(bson_get(hello, "maxWireVersion"));
    m->has_stream = version >= WIRE_VERSION_4_2 && (bson_get(hello, "setName").type == BSON_STRING ||
                                                    strcmp(bson_text(bson_get(hello, "msg")), "isdbgrid") == 0);
    m->has_schema_events = version >= WIRE_VERSION_6_0;
    if (now.type == BSON_DATE) m->source_now_ms = (int64_t)get_u64(now.data.p);
    if (!m->has_stream) return true;
    if (time.type != BSON_TIMESTAMP) return import_retry(m->run, "the source has no cluster time yet");
    /* A router knows the time of other clients' writes only as its cluster time. */
    struct bson known = bson_get(hello, "setName").type == BSON_MISSING
                            ? doc_path_get(hello, "$clusterTime.clusterTime")
                            : time;
    m->time = MAX(m->time, get_u64((known.type == BSON_TIMESTAMP ? known : time).data.p));
    return true;
}

/* ---- cursors ---- */

struct batches mover_batches(struct mover *m, enum side side, const char *database, struct bson command)
{
    return (struct batches){m, side, database, command};
}

struct batches mover_find(struct mover *m, enum side side, const struct moved *collection, struct bson options)
{
    struct bson concern = BSON_NONE;
    if (side == AT_SOURCE && m->has_stream)
        concern = DOC(m, {"level", TEXT(m, "majority")},
                      {"afterClusterTime", doc_wide(&m->context, BSON_TIMESTAMP, (int64_t)m->time)});
    struct bson find = DOC(m, {"find", TEXT(m, collection->name)}, {"batchSize", NUMBER(m, IDS_MAX + 1)},
                           {"readConcern", concern});
    struct batches batches = mover_batches(m, side, collection->databases[side], mover_merge(m, find, options));
    batches.options_of_more = DOC(m, {"batchSize", NUMBER(m, 32000)});
    return batches;
}

static const char *collection_of_cursor(struct bson cursor)
{
    const char *name = doc_path_tail(bson_text(bson_get(cursor, "ns")));
    return name != NULL ? name : "";
}

bool mover_next(struct batches *batches)
{
    struct mover *m = batches->mover;
    struct bson command = batches->command, reply = BSON_NONE;
    if (batches->cursor.type == BSON_MISSING) {
        batches->mark = arena_mark(&m->context.arena);
    } else {
        int64_t id = 0;
        char name[512];
        bson_whole(bson_get(batches->cursor, "id"), &id);
        snprintf(name, sizeof name, "%s", collection_of_cursor(batches->cursor));
        arena_release(&m->context.arena, batches->mark);
        batches->cursor = BSON_EMPTY;
        batches->is_complete = id == 0;
        if (batches->is_complete) return false;
        command = mover_merge(m,
                              DOC(m, {"getMore", doc_wide(&m->context, BSON_INT64, id)}, {"collection", TEXT(m, name)}),
                              batches->options_of_more);
    }
    if (!mover_ask(m, batches->side, batches->database, command, &reply)) return false;
    struct bson documents = doc_path_get(reply, batches->cursor.type == BSON_MISSING ? "cursor.firstBatch"
                                                                                     : "cursor.nextBatch");
    batches->cursor = bson_get(reply, "cursor");
    batches->documents = doc_list_of(&m->context, documents);
    if (!doc_ok(&m->context)) return import_fail(m->run, "%s", m->context.message);
    return documents.type == BSON_ARRAY || import_fail(m->run, "%s has sent no cursor", side_names[batches->side]);
}

void mover_stop(struct batches *batches)
{
    struct mover *m = batches->mover;
    struct bson id = bson_get(batches->cursor, "id");
    if (bson_is_true(id))
        clean_up(m, batches->side, batches->database,
                 DOC(m, {"killCursors", TEXT(m, collection_of_cursor(batches->cursor))}, {"cursors", ARRAY_OF(m, id)}));
}

bool mover_list(struct mover *m, enum side side, const char *database, struct bson command, struct doc_list *out)
{
    struct batches batches = mover_batches(m, side, database, command);
    *out = (struct doc_list){0};
    while (mover_next(&batches)) {
        for (size_t i = 0; i < batches.documents.count; i++)
            doc_list_add(&m->context, out, batches.documents.entries[i].value);
        batches.mark = arena_mark(&m->context.arena);
    }
    return batches.is_complete;
}
