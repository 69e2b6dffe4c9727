/* http_challenge.h - asks a client for a login, in an answer with the status 401.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a browser meets a challenge with its own dialog, and sends what it learns there until it is closed. The console has a page
 *            for signing in and out, so its requests carry a header that leaves the challenge out.
 * Threading: as http_header and http_transfer_header. */
#ifndef CAIRN_WIRE_HTTP_HTTP_CHALLENGE_H
#define CAIRN_WIRE_HTTP_HTTP_CHALLENGE_H

#define HTTP_CHALLENGE           "Basic realm=\"cairn\", charset=\"UTF-8\""
#define HTTP_NO_CHALLENGE_HEADER "x-cairn-console"

struct http_exchange;
struct http_transfer;

void http_challenge(struct http_exchange *x);
void http_transfer_challenge(struct http_transfer *t);

#endif
