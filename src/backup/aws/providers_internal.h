/* providers_internal.h - one search for keys, and the sources that it asks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors:     ST_NOT_FOUND: the source is not configured, and the next one should be asked. ST_UNAVAILABLE: it may work later.
 *             ST_INVALID, ST_DENIED, ST_UNSUPPORTED: the configuration must change. ST_CANCELLED.
 * Threading:  a fiber. */
#ifndef CAIRN_BACKUP_AWS_PROVIDERS_INTERNAL_H
#define CAIRN_BACKUP_AWS_PROVIDERS_INTERNAL_H

#include "backup/aws/config.h"
#include "backup/aws/keys.h"
#include "backup/http_wait.h"
#include "wire/http/http_pool.h"

struct key_search {
    struct env_loop *loop;
    struct env_worker *worker;
    struct tls_context **tls; /* it is loaded once a service needs it */
    struct http_stop stop;
    struct error *err;

    /* Set by providers_find. */
    struct aws_config config;
    struct http_pool *connections;
};

/* ---- providers.c ---- */

enum status providers_find(struct key_search *search, struct aws_keys *out);
/* Replaces request->answer. A request without a target goes to the URL's path. */
enum status providers_request(struct key_search *search, const struct http_url *url, struct http_link_request *request);
/* Likewise through the process's proxy. The service of a container or an instance must never get one: it would give the proxy's keys. */
enum status providers_request_by_proxy(struct key_search *search, const struct http_url *url,
                                       struct http_link_request *request);

/* ---- sts.c ---- */

struct sts_role {
    const char *arn;
    const char *session_name, *external_id, *duration_seconds; /* each may be NULL */
};
enum status sts_assume_role(struct key_search *search, const struct sts_role *role, const struct aws_keys *source,
                            struct aws_keys *out);
enum status sts_assume_role_with_token(struct key_search *search, const struct sts_role *role, const char *token_path,
                                       struct aws_keys *out);

/* ---- metadata.c ---- */

enum status metadata_container_keys(struct key_search *search, struct aws_keys *out);
enum status metadata_instance_keys(struct key_search *search, struct aws_keys *out);

#endif
