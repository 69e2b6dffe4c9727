/* sts.c - asks AWS's Security Token Service for the keys of a role.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "backup/aws/providers_internal.h"
#include "backup/aws/signature.h"
#include "base/pairs.h"
#include "env/variable.h"
#include "wire/s3/s3_text.h"
#include "wire/s3/s3_xml.h"

#define TIMEOUT_NS (10 * NS_PER_S)

static enum status find_endpoint(struct key_search *search, const char *region, struct http_url *out)
{
    const char *endpoint = aws_endpoint(&search->config, "AWS_ENDPOINT_URL_STS", "sts");
    char usual[128] = "https://sts.amazonaws.com";
    if (region != NULL &&
        (strlen(region) >= AWS_REGION_BYTES || !aws_is_word(region) || strpbrk(region, "/:.") != NULL))
        return error_set(search->err, ST_INVALID, "'%.100s' is not the name of a region", region);
    if (region != NULL)
        snprintf(usual, sizeof usual, "https://sts.%s.amazonaws.com%s", region,
                 s3_has_prefix(region, "cn-") ? ".cn" : "");
    if (http_url_parse(bytes_str(endpoint != NULL ? endpoint : usual), out)) return ST_OK;
    return error_set(search->err, ST_INVALID, "the endpoint of STS is not of the form https://HOST[:PORT]");
}

static enum status refusal(struct key_search *search, const struct http_url *url,
                           const struct http_link_request *request)
{
    struct s3_element *root = NULL;
    (void)s3_xml_parse(buf_view(&request->answer), "ErrorResponse", 0, &root, NULL);
    const struct s3_element *error = root != NULL ? s3_xml_child(root, "Error") : NULL;
    const char *code = error != NULL ? s3_xml_child_text(error, "Code") : NULL;
    const char *message = error != NULL ? s3_xml_child_text(error, "Message") : NULL;
    bool is_transient = request->status >= 500 || request->status == 429 ||
                        (code != NULL && s3_is_among(code, "Throttling IDPCommunicationError"));
    enum status st = error_set(
        search->err, is_transient ? ST_UNAVAILABLE : ST_DENIED, "%s: HTTP status %d %s: %s", url->host, request->status,
        code != NULL ? code : "",
        message != NULL ? message : "the answer is not one of STS, whose endpoint $AWS_ENDPOINT_URL_STS names");
    s3_xml_free(root);
    return st;
}

/* `params` are pairs, to which it adds. `signer` may be NULL. */
static enum status call(struct key_search *search, const char *action, const struct sts_role *role, struct buf *params,
                        const struct aws_keys *signer, struct aws_keys *out)
{
    const char *region = aws_region(&search->config);
    uint64_t now_s = env_wall_ms(search->config.env) / 1000;
    struct buf body = {0}, headers = {0}, path = {0};
    struct http_url url;
    char session_name[32];
    enum status st = find_endpoint(search, region, &url);
    if (st != ST_OK) return st;

    snprintf(session_name, sizeof session_name, "cairn-%" PRIu64, now_s);
    pairs_put(params, "Action", action);
    pairs_put(params, "Version", "2011-06-15");
    pairs_put(params, "RoleArn", role->arn);
    pairs_put(params, "RoleSessionName", role->session_name != NULL ? role->session_name : session_name);
    if (role->external_id != NULL) pairs_put(params, "ExternalId", role->external_id);
    if (role->duration_seconds != NULL) pairs_put(params, "DurationSeconds", role->duration_seconds);
    s3_put_query(&body, buf_view(params));

    struct aws_request signed_part = {"sts",
                                      region != NULL ? region : "us-east-1",
                                      "POST",
                                      url.host,
                                      s3_terminated(url.path.n != 0 ? url.path : BYTES_LIT("/"), &path),
                                      .body_sha256 = digest_of(DIGEST_SHA256, buf_view(&body))};
    if (signer != NULL) aws_put_signed_headers(&headers, &signed_part, signer, now_s);
    buf_printf(&headers, "Content-Type: application/x-www-form-urlencoded\r\n%c", 0);
    struct http_link_request request = {"POST", signed_part.path, (const char *)headers.p, .body = buf_view(&body),
                                        .timeout_ns = TIMEOUT_NS};
    st = providers_request_by_proxy(search, &url, &request);
    if (st == ST_OK && request.status != 200) st = refusal(search, &url, &request);
    if (st == ST_OK) st = aws_keys_from_sts(buf_view(&request.answer), action, out, search->err);
    buf_deinit(&request.answer);
    buf_deinit(&body);
    buf_deinit(&headers);
    buf_deinit(&path);
    return st == ST_OK ? ST_OK : error_prefix(search->err, st, "the role %.100s can't be assumed: ", role->arn);
}

enum status sts_assume_role(struct key_search *search, const struct sts_role *role, const struct aws_keys *source,
                            struct aws_keys *out)
{
    struct buf params = {0};
    enum status st = call(search, "AssumeRole", role, &params, source, out);
    buf_deinit(&params);
    return st;
}

/* The file is read each time, because Kubernetes replaces it before its token expires. */
enum status sts_assume_role_with_token(struct key_search *search, const struct sts_role *role, const char *token_path,
                                       struct aws_keys *out)
{
    struct buf token = {0}, params = {0};
    enum status st = aws_read_token(search->worker, token_path, &token, search->err);
    if (st == ST_OK) pairs_put(&params, "WebIdentityToken", (const char *)token.p);
    if (st == ST_OK) st = call(search, "AssumeRoleWithWebIdentity", role, &params, NULL, out);
    buf_deinit(&token);
    buf_deinit(&params);
    return st;
}
