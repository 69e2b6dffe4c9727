/* large_object_functions.c - lo_open and its kin, and their descriptors.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/functions/large_object_functions.h"

#include <inttypes.h>

#include "base/mem.h"
#include "data/shares.h"
#include "scalar/func/func.h"
#include "scalar/func/support.h"
#include "scalar/func/writers.h"
#include "sql/ddl/rights/large_object_ddl.h"
#include "sql/session/session_internal.h"

enum { MODE_WRITE = 0x20000, MODE_READ = 0x40000, DESCRIPTORS_MAX = 1 << 18 };
enum whence { FROM_START, FROM_POSITION, FROM_END };

/* ---- descriptors ---- */

struct descriptor {
    uint64_t serial; /* rises with each lo_open; 0: it is closed */
    uint32_t oid;
    bool writes;
    int64_t position;
    uint64_t version; /* of the object when it was opened */
    hlc_t opened_at;
    uint64_t saved_in; /* the statement that last put it into `saved` */
};

struct saved_descriptor {
    size_t number;
    struct descriptor was;
};

struct descriptors {
    struct buf items;  /* of struct descriptor, by number */
    struct buf saved;  /* of struct saved_descriptor: those that the running statement has used */
    size_t first_free; /* none before it is closed */
    uint64_t opened, statement;
};

static struct descriptor *use_descriptor(struct descriptors *all, size_t number)
{
    struct descriptor *descriptor = &BUF_ITEMS(all->items, struct descriptor)[number];
    struct saved_descriptor saved = {number, *descriptor};
    if (descriptor->saved_in != all->statement) buf_put(&all->saved, &saved, sizeof saved);
    descriptor->saved_in = all->statement;
    return descriptor;
}

size_t descriptors_kept_bytes(struct sql_session *session)
{
    const struct descriptors *all = session->transaction.descriptors;
    return all != NULL ? all->items.cap + all->saved.cap : 0;
}

uint64_t descriptors_mark(const struct sql_session *session)
{
    return session->transaction.descriptors != NULL ? session->transaction.descriptors->opened : 0;
}

void descriptors_close_since(struct sql_session *session, uint64_t mark)
{
    struct descriptors *all = session->transaction.descriptors;
    if (all == NULL || all->opened == mark) return;
    struct descriptor *items = BUF_ITEMS(all->items, struct descriptor);
    for (size_t i = 0; i < BUF_COUNT(all->items, struct descriptor); i++)
        if (items[i].serial > mark) items[i].serial = 0;
    all->first_free = 0;
}

void descriptors_begin_statement(struct sql_session *session)
{
    struct descriptors *all = session->transaction.descriptors;
    if (all == NULL) return;
    all->statement++;
    buf_clear(&all->saved);
}

void descriptors_repeat_statement(struct sql_session *session)
{
    struct descriptors *all = session->transaction.descriptors;
    for (size_t i = 0; all != NULL && i < BUF_COUNT(all->saved, struct saved_descriptor); i++) {
        const struct saved_descriptor *saved = &BUF_ITEMS(all->saved, struct saved_descriptor)[i];
        BUF_ITEMS(all->items, struct descriptor)[saved->number] = saved->was;
    }
}

void descriptors_close_all(struct sql_session *session)
{
    struct descriptors *all = session->transaction.descriptors;
    if (all == NULL) return;
    buf_deinit(&all->items);
    buf_deinit(&all->saved);
    mem_free(all);
    session->transaction.descriptors = NULL;
}

/* ---- what the functions share ---- */

struct lo_call {
    struct call *site;
    const struct value *args;
    struct sql_error *err;
    struct descriptors *descriptors;
    struct descriptor *descriptor; /* that the first argument names, if the function takes one */
    struct large_object object;
    struct value result;
};

static bool find_descriptor(struct lo_call *call)
{
    struct descriptors *all = call->descriptors;
    int64_t number = call->args[0].i;
    if (number < 0 || (size_t)number >= BUF_COUNT(all->items, struct descriptor) ||
        BUF_ITEMS(all->items, struct descriptor)[number].serial == 0)
        return sql_fail(call->err, "42704", "invalid large-object descriptor: %" PRId64, number);
    call->descriptor = use_descriptor(all, (size_t)number);
    call->object.oid = call->descriptor->oid;
    return true;
}

/* A descriptor that only reads shows the object as it was at lo_open. That takes history only if it has changed. */
static bool open_to_read(struct lo_call *call)
{
    const struct descriptor *descriptor = call->descriptor;
    bool ok = large_object_open(&call->object, false);
    if (descriptor->writes || descriptor->version == DATA_OWN_VERSION) return ok;
    if (ok ? call->object.version == descriptor->version : strcmp(call->err->sqlstate, "42704") != 0) return ok;
    large_object_close(&call->object);
    return large_object_open_at(&call->object, descriptor->opened_at);
}

/* The privilege is checked again, as another user may have made a new object with this oid since lo_open. */
static bool open_descriptor(struct lo_call *call, bool to_change)
{
    if (to_change && !call->descriptor->writes)
        return sql_fail(call->err, "55000", "large object descriptor %" PRId64 " was not opened for writing",
                        call->args[0].i);
    return (to_change ? large_object_open(&call->object, true) : open_to_read(call)) &&
           (!call->descriptor->writes || call->object.version == call->descriptor->version ||
            large_object_check(&call->object, to_change ? MAY_UPDATE : MAY_READ));
}

static bool check_position(struct lo_call *call, int64_t position)
{
    return (position >= 0 && position <= LARGE_OBJECT_BYTES_MAX) ||
           sql_fail(call->err, "22023", "invalid large object seek target: %" PRId64, position);
}

static bool read_at(struct lo_call *call, int64_t offset, int64_t wanted)
{
    struct arena *arena = call->site->context->arena;
    size_t length = (size_t)MAX(MIN(wanted, call->object.size - offset), 0);
    if (length > VALUE_BYTES_MAX) return sql_fail(call->err, "54000", "large object read request is too large");
    if (!arena_check(arena, length, call->err)) return false;
    uint8_t *bytes = arena_alloc(arena, length + 1);
    if (!large_object_read(&call->object, offset, bytes, length)) return false;
    call->result = value_bytes(bytes_of(bytes, length));
    return true;
}

/* ---- by oid ---- */

static bool lo_create(struct lo_call *call)
{
    if (call->site->function->parameters[0] != TYPE_OID) call->object.oid = 0; /* lo_creat ignores its mode */
    if (!large_object_create_owned(&call->object)) return false;
    call->result = value_int(call->object.oid);
    return call->site->argument_count == 1 || large_object_write(&call->object, 0, value_view(call->args[1]));
}

static bool lo_get(struct lo_call *call)
{
    bool is_whole = call->site->argument_count == 1;
    int64_t offset = is_whole ? 0 : call->args[1].i, length = is_whole ? INT64_MAX : call->args[2].i;
    if (length < 0) return sql_fail(call->err, "22023", "requested length cannot be negative");
    return large_object_open(&call->object, false) && large_object_check(&call->object, MAY_READ) &&
           check_position(call, offset) && read_at(call, offset, length);
}

static bool lo_put(struct lo_call *call)
{
    call->result = value_string("");
    return large_object_open(&call->object, true) && large_object_check(&call->object, MAY_READ | MAY_UPDATE) &&
           check_position(call, call->args[1].i) &&
           large_object_write(&call->object, call->args[1].i, value_view(call->args[2]));
}

static bool lo_unlink(struct lo_call *call)
{
    struct descriptors *all = call->descriptors;
    if (!large_object_open(&call->object, true) || !large_object_check(&call->object, MAY_OWN)) return false;
    for (size_t i = 0; i < BUF_COUNT(all->items, struct descriptor); i++)
        if (BUF_ITEMS(all->items, struct descriptor)[i].oid == call->object.oid) use_descriptor(all, i)->serial = 0;
    all->first_free = 0;
    call->result = value_int(1);
    return large_object_remove(&call->object);
}

static bool lo_open(struct lo_call *call)
{
    struct descriptors *all = call->descriptors;
    int64_t mode = call->args[1].i;
    bool writes = (mode & MODE_WRITE) != 0;
    if (!writes && (mode & MODE_READ) == 0)
        return sql_fail(call->err, "22023", "invalid flags for opening a large object: %" PRId64, mode);
    if (!large_object_open(&call->object, false) ||
        !large_object_check(&call->object, MAY_READ | (writes ? MAY_UPDATE : 0u)))
        return false;
    size_t number = all->first_free, count = BUF_COUNT(all->items, struct descriptor);
    while (number < count && BUF_ITEMS(all->items, struct descriptor)[number].serial != 0) number++;
    if (number == DESCRIPTORS_MAX)
        return sql_fail(call->err, "54000", "a transaction can have at most %d open large objects", DESCRIPTORS_MAX);
    if (number == count &&
        !session_may_keep(session_of_txn(call->object.txn), KEPT_DESCRIPTORS, sizeof(struct descriptor), call->err))
        return false;
    if (number == count) buf_put(&all->items, &(struct descriptor){0}, sizeof(struct descriptor));
    all->first_free = number + 1;
    struct descriptor opened = {++all->opened,        call->object.oid,     writes,        0,
                                call->object.version, call->object.read_at, all->statement};
    *use_descriptor(all, number) = opened;
    call->result = value_int((int64_t)number);
    return true;
}

static bool refuse_file(struct lo_call *call)
{
    const char *name = call->site->function->name;
    sql_error_set(call->err, "0A000", "%s is not supported, as SQL has no access to a node's own files", name);
    return sql_hint(call->err, "Use the client's function of this name, or \\%s in psql.", name);
}

/* ---- by descriptor ---- */

static bool lo_close(struct lo_call *call)
{
    call->descriptor->serial = 0;
    call->descriptors->first_free = MIN(call->descriptors->first_free, (size_t)call->args[0].i);
    return true;
}

static bool lo_read(struct lo_call *call)
{
    if (!open_descriptor(call, false) || !read_at(call, call->descriptor->position, call->args[1].i)) return false;
    call->descriptor->position += (int64_t)value_view(call->result).n;
    return true;
}

static bool lo_write(struct lo_call *call)
{
    struct bytes data = value_view(call->args[1]);
    if (!open_descriptor(call, true) || !large_object_write(&call->object, call->descriptor->position, data))
        return false;
    call->descriptor->position += (int64_t)data.n;
    call->result = value_int((int64_t)data.n);
    return true;
}

static bool lo_tell(struct lo_call *call)
{
    call->result = value_int(call->descriptor->position);
    return call->site->function->result == TYPE_INT8 || call->result.i <= INT32_MAX ||
           sql_fail(call->err, "22003", "%s result out of range for large-object descriptor %" PRId64,
                    call->site->function->name, call->args[0].i);
}

static bool lo_seek(struct lo_call *call)
{
    int64_t whence = call->args[2].i;
    if (whence < FROM_START || whence > FROM_END)
        return sql_fail(call->err, "22023", "invalid whence setting: %" PRId64, whence);
    if (whence == FROM_END && !open_descriptor(call, false)) return false;
    int64_t from = whence == FROM_START ? 0 : whence == FROM_END ? call->object.size : call->descriptor->position;
    int64_t position = (int64_t)((uint64_t)from + (uint64_t)call->args[1].i);
    if (!check_position(call, position)) return false;
    call->descriptor->position = position;
    return lo_tell(call);
}

static bool lo_truncate(struct lo_call *call)
{
    return open_descriptor(call, true) && large_object_truncate(&call->object, call->args[1].i);
}

/* ---- the table ---- */

enum variant { CREATE, GET, PUT, UNLINK, OPEN, ON_FILE, CLOSE, READ, WRITE, TELL, SEEK, TRUNCATE };

static const struct {
    bool (*run)(struct lo_call *call);
    bool takes_descriptor;
} variants[] = {
    [CREATE] = {lo_create},     [GET] = {lo_get},          [PUT] = {lo_put},           [UNLINK] = {lo_unlink},
    [OPEN] = {lo_open},         [ON_FILE] = {refuse_file}, [CLOSE] = {lo_close, true}, [READ] = {lo_read, true},
    [WRITE] = {lo_write, true}, [TELL] = {lo_tell, true},  [SEEK] = {lo_seek, true},   [TRUNCATE] = {lo_truncate, true},
};

static bool check_may_write(struct sql_txn *txn, const struct function *function, struct sql_error *err)
{
    bool frees_space = function->variant == UNLINK || function->variant == TRUNCATE;
    return sql_txn_check_writable(txn, function->name, err) &&
           (frees_space || sql_txn_ok(txn, share_check_own_storage(data_of(txn->data), 0, &txn->data_error), err));
}

static bool call_on_object(struct call *site, const struct value *args, struct value *out)
{
    const struct function *function = site->function;
    struct sql_txn *txn = site->context->txn;
    struct sql_error *err = site->context->error;
    if (txn->session == NULL || !txn_active(txn->data) || txn->computed_view != NULL)
        return sql_fail(err, "0A000", "%s can only be called in a session's transaction", function->name);
    if (!sql_txn_poll(txn, err) || ((function->flags & FUNCTION_WRITES) != 0 && !check_may_write(txn, function, err)))
        return false;
    struct descriptors **descriptors = &txn->session->transaction.descriptors;
    if (*descriptors == NULL) *descriptors = mem_copy(&(struct descriptors){.statement = 1}, sizeof **descriptors);
    struct lo_call call = {site, args, err, *descriptors, NULL, {txn, err, (uint32_t)args[0].i}, value_int(0)};
    bool freed = sql_txn_set_frees_space(txn, false);
    bool ok = (!variants[function->variant].takes_descriptor || find_descriptor(&call)) &&
              variants[function->variant].run(&call);
    sql_txn_set_frees_space(txn, freed);
    large_object_close(&call.object);
    return ok && give(out, call.result);
}

#define ON_OBJECT(sql_name, which, more_flags, result_type, ...)       \
    SQL_FUNCTION(sql_name, call_on_object, result_type, (__VA_ARGS__), \
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION | (more_flags), .variant = (which))

const struct function large_object_functions[] = {
    ON_OBJECT("lo_creat", CREATE, FUNCTION_WRITES, TYPE_OID, TYPE_INT4),
    ON_OBJECT("lo_create", CREATE, FUNCTION_WRITES, TYPE_OID, TYPE_OID),
    ON_OBJECT("lo_from_bytea", CREATE, FUNCTION_WRITES, TYPE_OID, TYPE_OID, TYPE_BYTEA),
    ON_OBJECT("lo_get", GET, 0, TYPE_BYTEA, TYPE_OID),
    ON_OBJECT("lo_get", GET, 0, TYPE_BYTEA, TYPE_OID, TYPE_INT8, TYPE_INT4),
    ON_OBJECT("lo_put", PUT, FUNCTION_WRITES, TYPE_VOID, TYPE_OID, TYPE_INT8, TYPE_BYTEA),
    ON_OBJECT("lo_unlink", UNLINK, FUNCTION_WRITES, TYPE_INT4, TYPE_OID),
    ON_OBJECT("lo_open", OPEN, 0, TYPE_INT4, TYPE_OID, TYPE_INT4),
    ON_OBJECT("lo_close", CLOSE, 0, TYPE_INT4, TYPE_INT4),
    ON_OBJECT("loread", READ, 0, TYPE_BYTEA, TYPE_INT4, TYPE_INT4),
    ON_OBJECT("lowrite", WRITE, FUNCTION_WRITES, TYPE_INT4, TYPE_INT4, TYPE_BYTEA),
    ON_OBJECT("lo_tell", TELL, 0, TYPE_INT4, TYPE_INT4),
    ON_OBJECT("lo_tell64", TELL, 0, TYPE_INT8, TYPE_INT4),
    ON_OBJECT("lo_lseek", SEEK, 0, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4),
    ON_OBJECT("lo_lseek64", SEEK, 0, TYPE_INT8, TYPE_INT4, TYPE_INT8, TYPE_INT4),
    ON_OBJECT("lo_truncate", TRUNCATE, FUNCTION_WRITES, TYPE_INT4, TYPE_INT4, TYPE_INT4),
    ON_OBJECT("lo_truncate64", TRUNCATE, FUNCTION_WRITES, TYPE_INT4, TYPE_INT4, TYPE_INT8),
    ON_OBJECT("lo_import", ON_FILE, 0, TYPE_OID, TYPE_TEXT),
    ON_OBJECT("lo_import", ON_FILE, 0, TYPE_OID, TYPE_TEXT, TYPE_OID),
    ON_OBJECT("lo_export", ON_FILE, 0, TYPE_INT4, TYPE_OID, TYPE_TEXT),
    {0},
};
