/* dynamo_statements.c - runs PartiQL: ExecuteStatement, BatchExecuteStatement and ExecuteTransaction.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every statement but a lone SELECT names one item by its key. A batch is one transaction, like BatchWriteItem; a statement
 * of it that fails has changed nothing, and the others go on. */
#include "dynamo/dynamo_page.h"
#include "dynamo/dynamo_write.h"

#define STATEMENT_PARAMETERS "Statement Parameters ReturnValuesOnConditionCheckFailure"

enum { BATCH_STATEMENTS_MAX = 25 };

typedef struct item_address *address_pointer;

struct member {
    struct partiql statement;
    bool consistent;
    struct sql_error *error; /* NULL, or why a batch leaves it out */
};

/* The statements of a batch or a transaction. A SELECT has a write too, for its address and its condition. */
struct members {
    struct bytes list;
    struct member *each;
    struct item_write *writes;
    size_t count, selects, others;
};

static bool fail_exists(struct dynamo_request *request)
{
    return dynamo_invalid(request->err, "EXISTS can only be used in a transaction that writes");
}

static bool bind_to_item(struct dynamo_request *request, struct bytes object, const struct partiql *statement,
                         struct item_write *out)
{
    static const struct {
        enum write_kind kind;
        enum presence presence;
    } forms[] = {[PARTIQL_SELECT] = {WRITE_CHECK, PRESENCE_ANY},
                 [PARTIQL_EXISTS] = {WRITE_CHECK, PRESENCE_REQUIRED},
                 [PARTIQL_INSERT] = {WRITE_PUT, PRESENCE_FORBIDDEN},
                 [PARTIQL_UPDATE] = {WRITE_UPDATE, PRESENCE_REQUIRED},
                 [PARTIQL_DELETE] = {WRITE_DELETE, PRESENCE_OPTIONAL}};
    const struct dynamo_table *table;
    struct attribute key = statement->item;
    *out = (struct item_write){.kind = forms[statement->verb].kind,
                               .presence = forms[statement->verb].presence,
                               .condition = statement->where,
                               .update = statement->update};
    if (!write_read_returned(request, object, out) ||
        !dynamo_open_table(request, statement->table, write_privileges(out->kind), &table))
        return false;
    out->returned = statement->returned;
    return (out->kind == WRITE_PUT ? dynamo_check_index_keys(request, table, &key)
                                   : partiql_key(&request->context, statement, &table->primary, &key)) &&
           dynamo_address_of_item(request, table, &key, &out->address) && write_check_key_kept(request, out);
}

bool dynamo_execute_statement(struct dynamo_request *request)
{
    struct partiql statement;
    struct item_write write;
    struct attribute returned;
    if (!partiql_read(&request->context, request->parameters, &statement)) return false;
    if (statement.verb == PARTIQL_SELECT) return dynamo_select(request, &statement);
    if (statement.verb == PARTIQL_EXISTS) return fail_exists(request);
    if (parameter_is_given(request->parameters, "NextToken"))
        return dynamo_invalid(request->err, "NextToken does not match request");
    if (!bind_to_item(request, request->parameters, &statement, &write) || !write_alone(request, &write)) return false;
    json_begin_array(&request->answer, "Items");
    if (write_returned(request, &write, &returned)) item_print(&returned, dynamo_answer_value(request, NULL));
    json_end_array(&request->answer);
    return true;
}

/* ---- several statements ---- */

static bool begin_members(struct dynamo_request *request, const char *parameter, size_t count_max, struct members *out)
{
    *out = (struct members){0};
    if (!parameter_node(request->parameters, parameter, JSON_KIND_ARRAY, &out->list, request->err)) return false;
    out->count = json_count_or_zero(out->list);
    if (out->count == 0 || out->count > count_max)
        return dynamo_invalid(request->err, "%s must have a length of 1 to %zu", parameter, count_max);
    out->each = ARENA_ARRAY(&request->arena, struct member, out->count);
    out->writes = ARENA_ARRAY(&request->arena, struct item_write, out->count + 1);
    return true;
}

static bool read_member(struct dynamo_request *request, struct members *members, size_t position, const char *known)
{
    struct bytes object = jsonb_at(members->list, position);
    struct member *member = &members->each[position];
    if (!sql_txn_poll(request->txn, request->err) || !parameters_check(object, known, request->err) ||
        !parameter_flag(object, "ConsistentRead", &member->consistent, request->err) ||
        !partiql_read(&request->context, object, &member->statement))
        return false;
    ++*(member->statement.verb == PARTIQL_SELECT ? &members->selects : &members->others);
    return bind_to_item(request, object, &member->statement, &members->writes[position]);
}

static bool check_unmixed(struct dynamo_request *request, const struct members *members)
{
    return members->selects == 0 || members->others == 0 ||
           dynamo_invalid(request->err, "The statements of one request must all be reads or all be writes");
}

static bool fetch_members(struct dynamo_request *request, const struct members *members)
{
    address_pointer addresses[BATCH_ITEMS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++)
        if (members->each[i].error == NULL) addresses[count++] = &members->writes[i].address;
    return count == 0 || dynamo_fetch(request, addresses, count, members->others > 0);
}

static bool answer_selected(struct dynamo_request *request, const struct partiql *select,
                            const struct item_address *address, uint64_t price)
{
    struct arena_mark mark = arena_mark(&request->arena);
    struct attribute item = {.type = ATTRIBUTE_MAP};
    if (address->row.values != NULL && !dynamo_item_of_row(request, address->table, &address->row, &item)) return false;
    size_t size = item_size(&item);
    if (address->row.values != NULL && condition_holds(select->where, &item)) {
        item = partiql_project(&request->arena, select, &item);
        item_print(&item, dynamo_answer_value(request, "Item"));
    }
    arena_release(&request->arena, mark);
    dynamo_charge(request, address->table, &address->table->primary, price * capacity_units(size, READ_UNIT_BYTES));
    return request->body.n <= MESSAGE_BYTES_MAX ||
           dynamo_invalid(request->err, "The items that the statements read are larger than 16 MiB");
}

/* ---- batches ---- */

/* Returns false if the error is not one statement's alone. */
static bool keep_error(struct dynamo_request *request, struct member *member)
{
    if (write_error_code(request->err) == NULL) return false;
    member->error = arena_copy(&request->arena, request->err, sizeof *request->err);
    return true;
}

static bool run_batch_member(struct dynamo_request *request, struct member *member, struct item_write *write)
{
    struct attribute returned;
    if (member->statement.verb == PARTIQL_SELECT)
        return answer_selected(request, &member->statement, &write->address,
                               member->consistent ? PRICE_CONSISTENT : PRICE_EVENTUAL);
    if (!write_decide(request, write)) return keep_error(request, member);
    if (write_returned(request, write, &returned)) item_print(&returned, dynamo_answer_value(request, "Item"));
    return write_store(request, write, false);
}

static bool answer_batch_member(struct dynamo_request *request, struct member *member, struct item_write *write)
{
    struct json *out = &request->answer;
    json_begin_object(out, NULL);
    if (write->address.table != NULL) json_put_bytes(out, "TableName", write->address.table->name);
    if (member->error == NULL && !run_batch_member(request, member, write)) return false;
    if (member->error != NULL) {
        *request->err = *member->error;
        json_begin_object(out, "Error");
        json_put_text(out, "Code", write_error_code(member->error));
        json_quote(bytes_str(member->error->message), dynamo_answer_value(request, "Message"));
        write_report_old_item(request, write, &request->body);
        json_end_object(out);
    }
    json_end_object(out);
    return sql_txn_poll(request->txn, request->err);
}

bool dynamo_batch_execute(struct dynamo_request *request)
{
    struct members members;
    bool consistent = false;
    if (!begin_members(request, "Statements", BATCH_STATEMENTS_MAX, &members)) return false;
    for (size_t i = 0; i < members.count; i++) {
        struct member *member = &members.each[i];
        bool ok = read_member(request, &members, i, STATEMENT_PARAMETERS " ConsistentRead") &&
                  (member->statement.verb != PARTIQL_EXISTS || fail_exists(request));
        if (!ok && !keep_error(request, member)) return false;
        consistent |= member->consistent;
    }
    if (!check_unmixed(request, &members)) return false;
    if (members.others == 0) embedded_set_reads(request->txn, consistent ? EMBEDDED_LATEST : EMBEDDED_EVENTUAL);
    if (!fetch_members(request, &members)) return false;
    json_begin_array(&request->answer, "Responses");
    for (size_t i = 0; i < members.count; i++)
        if (!answer_batch_member(request, &members.each[i], &members.writes[i])) return false;
    json_end_array(&request->answer);
    return true;
}

/* ---- transactions ---- */

bool dynamo_execute_transaction(struct dynamo_request *request)
{
    struct members members;
    if (!begin_members(request, "TransactStatements", BATCH_ITEMS_MAX, &members)) return false;
    for (size_t i = 0; i < members.count; i++) {
        if (!read_member(request, &members, i, STATEMENT_PARAMETERS)) return false;
        if (members.writes[i].returned != RETURN_NONE)
            return dynamo_invalid(request->err, "A RETURNING clause is not supported in ExecuteTransaction");
    }
    if (!check_unmixed(request, &members) ||
        !(members.others > 0 ? write_together(request, members.list, members.writes, members.count)
                             : fetch_members(request, &members)))
        return false;
    json_begin_array(&request->answer, "Responses");
    for (size_t i = 0; i < members.selects; i++) {
        json_begin_object(&request->answer, NULL);
        if (!answer_selected(request, &members.each[i].statement, &members.writes[i].address, PRICE_TRANSACTIONAL) ||
            !sql_txn_poll(request->txn, request->err))
            return false;
        json_end_object(&request->answer);
    }
    json_end_array(&request->answer);
    return true;
}
