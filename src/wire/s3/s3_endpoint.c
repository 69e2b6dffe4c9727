/* s3_endpoint.c - see s3_endpoint.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/s3/s3_endpoint.h"

bool s3_endpoint_parse(const char *path, struct s3_endpoint *out)
{
    *out = (struct s3_endpoint){.rest = path};
    if (strncmp(path, S3_PROJECT_PATH, strlen(S3_PROJECT_PATH)) != 0) return false;
    const char *name = path + strlen(S3_PROJECT_PATH);
    size_t length = strcspn(name, "./"), whole = strcspn(name, "/");
    out->project = bytes_of(name, length);
    if (length < whole) out->host = bytes_of(name + length + 1, whole - length - 1);
    out->rest = name + whole;
    return true;
}

void s3_endpoint_put_path(const char *project, const char *host, struct buf *out)
{
    bool is_address = strchr(host, ':') != NULL || host[strspn(host, "0123456789.")] == 0;
    buf_printf(out, S3_PROJECT_PATH "%s%s%s", project, is_address ? "" : ".", is_address ? "" : host);
}
