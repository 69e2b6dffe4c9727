/* dynamo_server.c - takes a request from HTTP to the engine, and the result or the error back.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/projects.h"
#include "wire/dynamo/dynamo.h"
#include "wire/dynamo/dynamo_login.h"
#include "wire/http/http_project.h"
#include "wire/s3/s3_endpoint.h"
#include "wire/timed_request.h"

#define CONTENT_TYPE "application/x-amz-json-1.0"

enum { MEMORY_PER_BODY_BYTE = 4 };

bool dynamo_is_request(const struct http_head *head)
{
    struct s3_endpoint endpoint; /* a client may be given that of S3. Its key names the project */
    s3_endpoint_parse(head->path, &endpoint);
    const char *target = strlen(endpoint.rest) <= 1 ? pairs_get(head->headers, "x-amz-target") : NULL;
    return target != NULL && strncmp(target, "DynamoDB", strlen("DynamoDB")) == 0 && strcmp(head->method, "POST") == 0;
}

static bool read_body(struct http_transfer *transfer, struct buf *out, struct sql_error *err)
{
    const struct http_head *head = http_transfer_head(transfer);
    struct error failure;
    bool fits = !head->has_length || head->length <= MESSAGE_BYTES_MAX;
    for (struct bytes piece; fits; buf_put_bytes(out, piece)) {
        if (http_transfer_read(transfer, &piece, &failure) != ST_OK)
            return sql_fail(err, DYNAMO_SERIALIZATION, "%s", failure.text);
        if (piece.n == 0) return true;
        fits = out->n + piece.n <= MESSAGE_BYTES_MAX;
        http_transfer_hold(transfer, MEMORY_PER_BODY_BYTE * (out->n + piece.n));
    }
    return sql_fail(err, DYNAMO_TOO_LARGE, "The request is larger than 16 MiB");
}

/* ---- errors ---- */

static const struct exception {
    const char *code; /* or its beginning */
    int status;
    const char *name;
} exceptions[] = {
    {DYNAMO_VALIDATION, 400, "ValidationException"},
    {DYNAMO_SERIALIZATION, 400, "SerializationException"},
    {DYNAMO_NOT_FOUND, 400, "ResourceNotFoundException"},
    {DYNAMO_IN_USE, 400, "ResourceInUseException"},
    {DYNAMO_CONDITION_FAILED, 400, "ConditionalCheckFailedException"},
    {DYNAMO_CANCELED, 400, "TransactionCanceledException"},
    {DYNAMO_TOKEN_MISMATCH, 400, "IdempotentParameterMismatchException"},
    {DYNAMO_UNKNOWN_OPERATION, 400, "UnknownOperationException"},
    {DYNAMO_UNSIGNED, 400, "MissingAuthenticationTokenException"},
    {DYNAMO_INCOMPLETE_SIGNATURE, 400, "IncompleteSignatureException"},
    {DYNAMO_INVALID_SIGNATURE, 400, "InvalidSignatureException"},
    {DYNAMO_UNKNOWN_KEY, 400, "UnrecognizedClientException"},
    {DYNAMO_TOO_LARGE, 413, "RequestEntityTooLargeException"},
    {DYNAMO_TRIMMED, 400, "TrimmedDataAccessException"},
    {DYNAMO_DUPLICATE, 400, "DuplicateItemException"},
    {"42501", 400, "AccessDeniedException"},
    {"25006", 400, "AccessDeniedException"}, /* the cluster is a standby */
    {"42P01", 400, "ResourceNotFoundException"},
    {"2BP01", 400, "ResourceInUseException"}, /* a SQL view depends on the table */
    {"0A000", 400, "ValidationException"},
    {"22", 400, "ValidationException"},
    {"23", 400, "ValidationException"}, /* a constraint that was added through SQL */
    {"54", 400, "ValidationException"},
    {"53200", 400, "ValidationException"},
    {"53400", 400, "LimitExceededException"},
    {"53000", 400, "ThrottlingException"},
    {"40003", 500, "InternalServerError"}, /* the outcome is unknown */
    {"40", 503, "ServiceUnavailable"},
    {"5", 503, "ServiceUnavailable"},
    {"", 500, "InternalServerError"},
};

static void answer_error(struct http_transfer *transfer, const struct sql_error *err, struct bytes members)
{
    const struct exception *exception = exceptions;
    while (strncmp(err->sqlstate, exception->code, strlen(exception->code)) != 0) exception++;
    struct buf body = {0};
    buf_printf(&body, "{\"__type\":\"com.amazonaws.dynamodb.v20120810#%s\",\"%s\":", exception->name,
               strcmp(err->sqlstate, DYNAMO_CANCELED) == 0 ? "Message" : "message");
    json_quote(bytes_str(err->message), &body);
    buf_put_bytes(&body, members);
    buf_put_u8(&body, '}');
    http_transfer_answer(transfer, exception->status, CONTENT_TYPE, buf_view(&body));
    buf_deinit(&body);
}

void dynamo_refuse(struct http_transfer *transfer, const char *why)
{
    struct sql_error err;
    sql_error_set(&err, "42501", "%s", why);
    answer_error(transfer, &err, (struct bytes){0});
}

void dynamo_handle(struct dynamo_engine *engine, struct http_transfer *transfer, struct principal principal,
                   const char *peer)
{
    const struct http_head *head = http_transfer_head(transfer);
    const char *target = pairs_get(head->headers, "x-amz-target");
    const struct dynamo_operation *operation = dynamo_find_operation(target);
    const char *name = operation != NULL ? dynamo_operation_name(operation) : "unknown";
    struct timed_request timed = timed_request_begin(dynamo_engine_data(engine));
    struct sql_error err;
    struct dynamo_request request;
    struct buf text = {0};
    dynamo_request_init(&request, engine, &err);
    request.principal = principal;
    request.listed = http_transfer_listed(transfer);
    request.host = pairs_get(head->headers, "host");
    bool ok = dynamo_admit(&request, head) && read_body(transfer, &text, &err) &&
              dynamo_log_in(&request, head, buf_view(&text), peer);
    struct data *project = ok ? data_ref(data_of_project(dynamo_engine_data(engine), request.principal.project)) : NULL;
    if (project != NULL) request.engine = data_servers(project)->dynamo;
    else if (ok) ok = sql_fail(&err, "42501", "The user or its project was dropped");
    struct error refusal;
    enum status st = ok ? http_transfer_enter_project(transfer, request.principal.project, &refusal) : ST_OK;
    if (st != ST_OK) ok = sql_fail(&err, st == ST_OVERLOADED ? "53000" : "57P03", "%s", refusal.text);
    if (ok && operation == NULL)
        ok = sql_fail(&err, DYNAMO_UNKNOWN_OPERATION, "The operation %s is not supported", target);
    ok = ok && dynamo_parse(&request, buf_view(&text));
    if (ok)
        http_transfer_describe(transfer, PROTOCOL_DYNAMODB, request.principal, name,
                               dynamo_table_name(&request, operation));
    ok = ok && dynamo_run(&request, operation);
    buf_deinit(&text);
    dynamo_request_release(&request); /* a client that reads slowly holds only its answer */
    http_transfer_hold(transfer, request.body.n + request.error_members.n);
    if (ok) http_transfer_answer(transfer, 200, CONTENT_TYPE, buf_view(&request.body));
    else answer_error(transfer, &err, buf_view(&request.error_members));
    dynamo_request_deinit(&request);
    timed_request_end(&timed, request_label_of(http_transfer_listed(transfer), PROTOCOL_DYNAMODB, name));
    data_unref(project);
}
