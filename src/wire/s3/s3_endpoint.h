/* s3_endpoint.h - an endpoint whose path names a project: http://HOST:PORT/_project/NAME, or …/_project/NAME.HOST.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    SDKs keep an endpoint's path before the bucket or the key, so a request without a signature still finds its project. They
 *             also put the bucket before the endpoint's host, unless that is an IP address. The host is therefore repeated in the path:
 *             it tells a node where the bucket ends, even under a name that no node knows, such as a load balancer's.
 *             No bucket's name begins with an underscore, and no project's name has a dot.
 * Threading:  pure. */
#ifndef CAIRN_WIRE_S3_S3_ENDPOINT_H
#define CAIRN_WIRE_S3_S3_ENDPOINT_H

#include "base/bytes.h"

#define S3_PROJECT_PATH "/_project/"

struct s3_endpoint {
    struct bytes project, host; /* the host may be empty */
    const char *rest;           /* of the path: empty, or from its '/' on */
};

/* False if the path names no project. It is then all in `rest`. */
bool s3_endpoint_parse(const char *path, struct s3_endpoint *out);
/* Appends the endpoint's path. `host` has no port and no brackets. */
void s3_endpoint_put_path(const char *project, const char *host, struct buf *out);

#endif
