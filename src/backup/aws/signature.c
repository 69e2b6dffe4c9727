/* signature.c - the headers that sign a request with AWS's signature version 4.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/aws/signature.h"

#include "base/hex.h"
#include "base/pairs.h"

void aws_put_signed_headers(struct buf *out, const struct aws_request *request, const struct aws_keys *keys,
                            uint64_t now_s)
{
    char when[S3_DATE_BYTES], payload[2 * DIGEST_BYTES_MAX + 1];
    struct buf headers = {0};
    hex_format(digest_view(&request->body_sha256), payload);
    s3_format_date(now_s, when);
    pairs_put(&headers, "x-amz-content-sha256", payload);
    if (request->copy_source != NULL) pairs_put(&headers, "x-amz-copy-source", request->copy_source);
    pairs_put(&headers, "x-amz-date", when);
    if (keys->session_token != NULL) pairs_put(&headers, "x-amz-security-token", keys->session_token);
    struct bytes rest = buf_view(&headers);
    for (struct pair header; pairs_next(&rest, &header);) buf_printf(out, "%s: %s\r\n", header.name, header.value);
    if (keys->id != NULL) {
        pairs_put(&headers, "host", request->host);
        struct http_head head = {.method = request->method, .raw_path = request->path, .headers = buf_view(&headers)};
        buf_printf(out, "Authorization: ");
        s3_put_authorization(out, &(struct s3_signer){keys->id, keys->secret, request->region, request->service}, &head,
                             request->params, now_s);
        buf_printf(out, "\r\n");
    }
    buf_deinit(&headers);
}
