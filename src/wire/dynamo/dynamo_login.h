/* dynamo_login.h - finds out who sent a request, by its signature of version 4.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_DYNAMO_DYNAMO_LOGIN_H
#define CAIRN_WIRE_DYNAMO_DYNAMO_LOGIN_H

#include "dynamo/dynamo_engine.h"
#include "wire/http/http_transfer.h"

/* Checks what can be checked before the body is read. */
bool dynamo_admit(struct dynamo_request *request, const struct http_head *head);
bool dynamo_log_in(struct dynamo_request *request, const struct http_head *head, struct bytes body, const char *peer);

#endif
