/* http_project.h - the project of an HTTP request.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    each request logs in by itself, so one connection may carry those of several projects, as a proxy's does. A request
 *             begins in the default project. Once it has entered another, it is listed and counted there, and its connection stays
 *             listed there until a later request is described.
 * Ownership:  a request keeps its project's struct data until it is answered or ended.
 * Threading:  the shard. Nothing blocks. */
#ifndef CAIRN_WIRE_HTTP_HTTP_PROJECT_H
#define CAIRN_WIRE_HTTP_HTTP_PROJECT_H

#include "data/projects.h"
#include "wire/http/http_transfer.h"

/* ST_UNAVAILABLE: the shard does not serve the project now. ST_OVERLOADED: the project has no place for the connection.
 * A request can't leave a project that is not the default one. */
enum status http_enter_project(struct http_exchange *x, uint32_t project, struct error *err);
enum status http_transfer_enter_project(struct http_transfer *t, uint32_t project, struct error *err);

/* For a request that names a project and has proved nothing yet. Its connection takes none of the project's places, unless it has one
 * already, until http_transfer_enter_project names that project too. */
enum status http_transfer_claim_project(struct http_transfer *t, uint32_t project, struct error *err);

struct data *http_data(const struct http_exchange *x);
struct data *http_transfer_data(const struct http_transfer *t);

/* Closes the connections that have a transfer or a stream in a project that has stopped. The door may be NULL. */
void http_door_close_project(struct http_door *d, const struct data *data);

#endif
