/* model_functions.c - the functions that read and write other data models, and what their calls have in common.
 * SPDX-License-Identifier: Apache-2.0
 *
 * scalar/func/registry.c has the names of their parameters. */
#include "data/shares.h"
#include "scalar/expr/heavy.h"
#include "scalar/func/writers.h"
#include "scalar/value/jsonb.h"
#include "sql/catalog/txn/branch_names.h"
#include "sql/models/models_internal.h"
#include "sql/procedure/runner.h"

enum { PAIRS_MAX = 10000 };

/* ---- arguments ---- */

struct conversion {
    uint32_t type;
    struct value from, to;
};

static bool convert_to_text(struct sql_context *context, void *ctx)
{
    struct conversion *conversion = ctx;
    struct buf text = {0};
    return value_from_buf(context, value_to_text(context, conversion->type, conversion->from, &text), &text,
                          &conversion->to);
}

static bool bytes_of_value(struct model_call *call, uint32_t type, struct value value, struct bytes *out)
{
    struct conversion conversion = {type, value, value};
    *out = (struct bytes){0};
    if (value.null) return true;
    if (type != TYPE_BYTEA && type != TYPE_TEXT &&
        !heavy_run_if_large(&call->context, value.n, convert_to_text, &conversion))
        return false;
    *out = conversion.to.n != 0 ? value_view(conversion.to) : BYTES_LIT("");
    return true;
}

bool model_bytes(struct model_call *call, size_t position, struct bytes *out)
{
    return bytes_of_value(call, call->types[position], call->args[position], out);
}

bool model_pairs(struct model_call *call, size_t position, const char *what, struct bytes **out, size_t *out_pair_count)
{
    struct bytes object = value_view(call->args[position]);
    if (jsonb_kind(object) != JSON_KIND_OBJECT)
        return sql_fail(call->err, "22023", "the %s must be a JSON object", what);
    size_t count = *out_pair_count = jsonb_count(object);
    if (count > PAIRS_MAX) return sql_fail(call->err, "54000", "there can be at most %d %s", PAIRS_MAX, what);
    struct bytes *pairs = *out = ARENA_ARRAY(call->context.arena, struct bytes, 2 * count);
    for (size_t i = 0; i < count; i++) {
        struct bytes member = jsonb_at(object, i);
        pairs[2 * i] = jsonb_key_at(object, i);
        if (jsonb_kind(member) == JSON_KIND_STRING) pairs[2 * i + 1] = jsonb_string(member);
        else if (jsonb_kind(member) != JSON_KIND_NULL &&
                 !bytes_of_value(call, TYPE_JSONB, value_bytes(member), &pairs[2 * i + 1]))
            return false;
        if (!sql_txn_poll(call->txn, call->err)) return false;
    }
    return true;
}

bool model_ok(struct model_call *call, enum status st)
{
    if (st == ST_NOT_FOUND) return sql_fail(call->err, "42P01", "%s", call->txn->data_error.text);
    if (st == ST_DENIED) return sql_fail(call->err, "42501", "permission denied: %s", call->txn->data_error.text);
    return sql_txn_ok(call->txn, st, call->err);
}

struct arena_budget *model_budget(const struct model_call *call)
{
    struct query_budget *budget = sql_txn_budget(call->txn);
    return budget != NULL ? &budget->values : NULL;
}

/* ---- calls ---- */

enum variant {
    PRODUCE,
    COMMITTED_OFFSET,
    COMMIT_OFFSET,
    SET_KEY,
    DELETE_KEY,
    ADD_TO_LIST,
    ADD_TO_STREAM,
    INSERT_DOCUMENT,
    UPDATE_DOCUMENT,
    DELETE_DOCUMENT,
    PUT_FILE,
    DELETE_FILE,
    GET_KEY,
    GET_KEY_BYTES,
    CREATE_TOPIC
};

static const struct model_function {
    bool (*run)(struct model_call *call);
    size_t required; /* so many first arguments must not be NULL */
    /* What it works on, and which argument names that. A bucket is named in a path, and files_resolve sees to it. */
    enum branch_kind kind;
    size_t name_position;
    bool frees_space;
} variants[] = {
    [PRODUCE] = {model_produce, 1, BRANCH_TOPIC},
    [COMMITTED_OFFSET] = {model_committed_offset, 3, BRANCH_TOPIC, 1},
    [COMMIT_OFFSET] = {model_commit_offset, 5, BRANCH_TOPIC, 1},
    [SET_KEY] = {model_set_key, 3, BRANCH_TABLE},
    [DELETE_KEY] = {model_delete_key, 2, BRANCH_TABLE, .frees_space = true},
    [ADD_TO_LIST] = {model_add_to_list, 3, BRANCH_TABLE},
    [ADD_TO_STREAM] = {model_add_to_stream, 3, BRANCH_TABLE},
    [INSERT_DOCUMENT] = {model_insert_document, 3, BRANCH_DOCUMENTS},
    [UPDATE_DOCUMENT] = {model_update_document, 4, BRANCH_DOCUMENTS},
    [DELETE_DOCUMENT] = {model_delete_document, 3, BRANCH_DOCUMENTS, .frees_space = true},
    [PUT_FILE] = {model_put_file, 2, BRANCH_BUCKET},
    [DELETE_FILE] = {model_delete_file, 1, BRANCH_BUCKET, .frees_space = true},
    [GET_KEY] = {model_get_key, 2, BRANCH_TABLE},
    [GET_KEY_BYTES] = {model_get_key_bytes, 2, BRANCH_TABLE},
    [CREATE_TOPIC] = {model_create_topic, 1, BRANCH_TOPIC},
};

static bool check_may_write(struct model_call *call, const struct function *function)
{
    struct sql_txn *txn = call->txn;
    struct data *data = data_of(txn->data);
    if (!sql_txn_check_writable(txn, function->name, call->err)) return false;
    if (routine_is_read_only(txn))
        return sql_fail(call->err, "0A000", "%s is not allowed in a non-volatile function, or in one that it calls",
                        function->name);
    return variants[function->variant].frees_space ||
           model_ok(call, share_check_own_storage(data, 0, &txn->data_error));
}

static bool resolve_name(struct model_call *call, const struct function *function)
{
    const struct model_function *variant = &variants[function->variant];
    struct value *argument = &call->args[variant->name_position];
    struct bytes name = value_view(*argument);
    enum branch_use use = function->flags & FUNCTION_WRITES ? BRANCH_WRITES : BRANCH_READS;
    return variant->kind == BRANCH_BUCKET ||
           (branch_resolve(&call->txn->runtime, variant->kind, use, &name, call->err) &&
            give(argument, value_bytes(name)));
}

/* A write that is skipped for a NULL would be lost without a sign, so that is an error. */
static bool call_model(struct call *site, const struct value *args, struct value *out)
{
    const struct function *function = site->function;
    const struct model_function *variant = &variants[function->variant];
    struct sql_txn *txn = site->context->txn;
    struct model_call call = {txn,
                              *site->context,
                              site->context->error,
                              site->argument_types,
                              .result = value_string(""),
                              .argument_count = site->argument_count};
    for (size_t i = 0; i < FUNCTION_PARAMETERS_MAX; i++) {
        call.args[i] = i < site->argument_count ? args[i] : value_null();
        if (call.args[i].null && i < variant->required)
            return sql_fail(call.err, "22004", "argument %zu of %s must not be null", i + 1, function->name);
    }
    if (txn->session == NULL || !txn_active(txn->data))
        return sql_fail(call.err, "0A000", "%s can only be called in a session's transaction", function->name);
    if (!sql_txn_poll(txn, call.err) || (function->flags & FUNCTION_WRITES && !check_may_write(&call, function)) ||
        !resolve_name(&call, function))
        return false;
    struct arena arena = {.bytes_max = site->context->arena->bytes_max, .budget = model_budget(&call)};
    call.context.arena = &arena;
    bool freed = sql_txn_set_frees_space(txn, variant->frees_space);
    bool ok = variant->run(&call) && give(out, value_copy(site->context->arena, call.result));
    sql_txn_set_frees_space(txn, freed);
    arena_deinit(&arena);
    return ok;
}

enum { IN_TRANSACTION = FUNCTION_VOLATILE | FUNCTION_SESSION | FUNCTION_TAKES_NULL };

#define WRITER(sql_name, which, result_type, ...)                                                                      \
    SQL_FUNCTION("cairn." sql_name, call_model, result_type, (__VA_ARGS__), .flags = IN_TRANSACTION | FUNCTION_WRITES, \
                 .variant = (which))

const struct function model_functions[] = {
    WRITER("produce", PRODUCE, TYPE_VOID, TYPE_TEXT, TYPE_ANY, TYPE_ANY),
    WRITER("produce", PRODUCE, TYPE_VOID, TYPE_TEXT, TYPE_ANY, TYPE_ANY, TYPE_JSONB),
    WRITER("produce", PRODUCE, TYPE_VOID, TYPE_TEXT, TYPE_ANY, TYPE_ANY, TYPE_JSONB, TYPE_INT4),
    SQL_FUNCTION("cairn.committed_offset", call_model, TYPE_INT8, (TYPE_TEXT, TYPE_TEXT, TYPE_INT4),
                 .flags = IN_TRANSACTION, .variant = COMMITTED_OFFSET),
    WRITER("commit_offset", COMMIT_OFFSET, TYPE_VOID, TYPE_TEXT, TYPE_TEXT, TYPE_INT4, TYPE_INT8, TYPE_INT8),
    WRITER("set_key", SET_KEY, TYPE_VOID, TYPE_TEXT, TYPE_ANY, TYPE_ANY),
    WRITER("set_key", SET_KEY, TYPE_VOID, TYPE_TEXT, TYPE_ANY, TYPE_ANY, TYPE_INTERVAL),
    WRITER("delete_key", DELETE_KEY, TYPE_VOID, TYPE_TEXT, TYPE_ANY),
    WRITER("add_to_list", ADD_TO_LIST, TYPE_VOID, TYPE_TEXT, TYPE_ANY, TYPE_ANY),
    WRITER("add_to_list", ADD_TO_LIST, TYPE_VOID, TYPE_TEXT, TYPE_ANY, TYPE_ANY, TYPE_BOOL),
    WRITER("add_to_stream", ADD_TO_STREAM, TYPE_VOID, TYPE_TEXT, TYPE_ANY, TYPE_JSONB),
    WRITER("add_to_stream", ADD_TO_STREAM, TYPE_VOID, TYPE_TEXT, TYPE_ANY, TYPE_JSONB, TYPE_INT8),
    WRITER("insert_document", INSERT_DOCUMENT, TYPE_TEXT, TYPE_TEXT, TYPE_TEXT, TYPE_JSONB),
    WRITER("update_document", UPDATE_DOCUMENT, TYPE_INT8, TYPE_TEXT, TYPE_TEXT, TYPE_JSONB, TYPE_JSONB),
    WRITER("update_document", UPDATE_DOCUMENT, TYPE_INT8, TYPE_TEXT, TYPE_TEXT, TYPE_JSONB, TYPE_JSONB, TYPE_BOOL),
    WRITER("update_document", UPDATE_DOCUMENT, TYPE_INT8, TYPE_TEXT, TYPE_TEXT, TYPE_JSONB, TYPE_JSONB, TYPE_BOOL,
           TYPE_BOOL),
    WRITER("delete_document", DELETE_DOCUMENT, TYPE_INT8, TYPE_TEXT, TYPE_TEXT, TYPE_JSONB),
    WRITER("delete_document", DELETE_DOCUMENT, TYPE_INT8, TYPE_TEXT, TYPE_TEXT, TYPE_JSONB, TYPE_BOOL),
    WRITER("insert_document", INSERT_DOCUMENT, TYPE_TEXT, TYPE_TEXT, TYPE_TEXT, TYPE_ANY, TYPE_TEXT),
    WRITER("update_document", UPDATE_DOCUMENT, TYPE_INT8, TYPE_TEXT, TYPE_TEXT, TYPE_ANY, TYPE_ANY, TYPE_BOOL,
           TYPE_BOOL, TYPE_TEXT),
    WRITER("delete_document", DELETE_DOCUMENT, TYPE_INT8, TYPE_TEXT, TYPE_TEXT, TYPE_ANY, TYPE_BOOL, TYPE_TEXT),
    WRITER("put_file", PUT_FILE, TYPE_VOID, TYPE_TEXT, TYPE_ANY),
    WRITER("put_file", PUT_FILE, TYPE_VOID, TYPE_TEXT, TYPE_ANY, TYPE_TEXT),
    WRITER("delete_file", DELETE_FILE, TYPE_VOID, TYPE_TEXT),
    {0},
};

const struct function key_read_functions[] = {
    SQL_FUNCTION("cairn.get_key", call_model, TYPE_TEXT, (TYPE_TEXT, TYPE_ANY), .flags = IN_TRANSACTION,
                 .variant = GET_KEY),
    SQL_FUNCTION("cairn.get_key_bytes", call_model, TYPE_BYTEA, (TYPE_TEXT, TYPE_ANY), .flags = IN_TRANSACTION,
                 .variant = GET_KEY_BYTES),
    {0},
};

const struct function topic_functions[] = {
    WRITER("create_topic", CREATE_TOPIC, TYPE_VOID, TYPE_TEXT),
    WRITER("create_topic", CREATE_TOPIC, TYPE_VOID, TYPE_TEXT, TYPE_INT4),
    WRITER("create_topic", CREATE_TOPIC, TYPE_VOID, TYPE_TEXT, TYPE_INT4, TYPE_JSONB),
    WRITER("create_topic", CREATE_TOPIC, TYPE_VOID, TYPE_TEXT, TYPE_INT4, TYPE_JSONB, TYPE_BOOL),
    {0},
};
