/* owned_calls.c - wraps the calls of stored text, so that they run as its owner.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/routines/owned_calls.h"

#include "scalar/func/writers.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/catalog/txn/model_readers.h"

struct owned_function {
    struct function wrapper;
    const struct function *inner;
    uint32_t holder_oid;
    const struct owned_function *next;
};

/* Such as cairn.entries and cairn.get_key. */
static bool is_source(const struct function *function)
{
    return (function->flags & (FUNCTION_ROUTINE | FUNCTION_RUNS_QUERY)) == 0 &&
           (function->kind == FUNCTION_SET || model_function_only_reads(function));
}

/* `set` is NULL for a scalar function. */
static bool run_in_scope(struct call *call, const struct value *arguments, struct set_state *set, struct value *out)
{
    const struct owned_function *owned = (const struct owned_function *)call->function;
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    struct role_scope scope;
    enum scope_kind kind = is_source(owned->inner) ? SCOPE_SOURCE : SCOPE_EXPRESSION;
    bool ok = role_scope_enter(&scope, txn, kind, schema_object(&txn->names, owned->holder_oid), err) &&
              role_check_code(txn, err) &&
              (set != NULL ? owned->inner->next(call, arguments, set, out)
                           : owned->inner->scalar(call, arguments, out));
    return role_scope_leave(&scope, txn, ok, err);
}

static bool call_in_scope(struct call *call, const struct value *arguments, struct value *out)
{
    return run_in_scope(call, arguments, NULL, out);
}

static bool needs_scope(const struct binder *binder, const struct function *function)
{
    struct sql_txn *txn = binder->builder->txn;
    if (binder->holder == NULL || (function->flags & FUNCTION_SESSION) == 0 || function->kind == FUNCTION_AGGREGATE)
        return false;
    return role_scopes_calls(txn) ||
           (is_source(function) && txn->computed_view == NULL && data_principal(txn->data).set_role.is_set);
}

const struct relation *bind_enter_holder(struct binder *binder, const struct relation *object)
{
    const struct relation *outer = binder->holder;
    if (object->oid >= OID_FIRST_USER) binder->holder = object;
    return outer;
}

/* Equal calls get the same wrapper, as GROUP BY compares built-in functions by their addresses. */
const struct function *bind_owned_call(struct binder *binder, const struct function *function)
{
    if (!needs_scope(binder, function)) return function;
    for (const struct owned_function *known = binder->owned_functions; known != NULL; known = known->next)
        if (known->inner == function && known->holder_oid == binder->holder->oid) return &known->wrapper;
    struct owned_function *owned = ARENA_NEW(binder->arena, struct owned_function);
    *owned = (struct owned_function){*function, function, binder->holder->oid, binder->owned_functions};
    if (function->scalar != NULL) owned->wrapper.scalar = call_in_scope;
    if (function->next != NULL) owned->wrapper.next = run_in_scope;
    owned->wrapper.batch = NULL;
    owned->wrapper.prefix = NULL;
    binder->owned_functions = owned;
    return &owned->wrapper;
}

uint32_t bind_holder_oid(const struct binder *binder) { return binder->holder != NULL ? binder->holder->oid : 0; }
