/* metadata.c - the keys of a container's role (ECS, EKS Pod Identity), and of an EC2 instance's.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <strings.h>

#include "backup/aws/providers_internal.h"
#include "env/variable.h"
#include "wire/s3/s3_text.h"

#define CONTAINER_TIMEOUT_NS (5 * NS_PER_S)
#define ROLES_PATH           "/latest/meta-data/iam/security-credentials/"
enum { INSTANCE_TIMEOUT_S_MAX = 60 };

/* ---- containers ---- */

/* The request carries a token, so without TLS it may go only to this machine, or to the addresses of ECS and EKS. */
static bool is_safe_for_token(const struct http_url *url)
{
    char host[HTTP_ADDRESS_BYTES];
    snprintf(host, sizeof host, "%.*s", (int)(strrchr(url->address, ':') - url->address), url->address);
    bool is_loopback = s3_has_prefix(host, "127.") && host[strspn(host, "0123456789.")] == 0;
    return url->is_https || is_loopback ||
           s3_is_among(host, "localhost [::1] 169.254.170.2 169.254.170.23 [fd00:ec2::23]");
}

/* Appends a header line, or nothing, and a terminating zero. */
static enum status put_authorization(struct key_search *search, struct buf *out)
{
    const char *path = env_variable(search->config.env, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    const char *token = env_variable(search->config.env, "AWS_CONTAINER_AUTHORIZATION_TOKEN");
    struct buf content = {0};
    enum status st = path != NULL ? aws_read_token(search->worker, path, &content, search->err) : ST_OK;
    if (path != NULL) token = (const char *)content.p;
    if (st == ST_OK && token != NULL && strpbrk(token, "\r\n") != NULL)
        st = error_set(search->err, ST_INVALID, "its token has more than one line");
    if (st == ST_OK && token != NULL) buf_printf(out, "Authorization: %s\r\n", token);
    buf_put_u8(out, 0);
    buf_deinit(&content);
    return st;
}

static enum status ask_container(struct key_search *search, const struct http_url *url, struct aws_keys *out)
{
    struct buf headers = {0};
    enum status st = put_authorization(search, &headers);
    struct http_link_request request = {"GET", NULL, (const char *)headers.p, .timeout_ns = CONTAINER_TIMEOUT_NS};
    if (st == ST_OK) st = providers_request(search, url, &request);
    if (st == ST_OK && request.status != 200)
        st = error_set(search->err, request.status >= 500 || request.status == 429 ? ST_UNAVAILABLE : ST_DENIED,
                       "%s: HTTP status %d", url->host, request.status);
    if (st == ST_OK) st = aws_keys_from_json(buf_view(&request.answer), out, search->err);
    buf_deinit(&request.answer);
    buf_deinit(&headers);
    return st;
}

enum status metadata_container_keys(struct key_search *search, struct aws_keys *out)
{
    const char *relative = env_variable(search->config.env, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const char *full = env_variable(search->config.env, "AWS_CONTAINER_CREDENTIALS_FULL_URI");
    struct buf text = {0};
    struct http_url url;
    if (relative == NULL && full == NULL) return ST_NOT_FOUND;
    buf_printf(&text, "%s%s", relative != NULL ? "http://169.254.170.2:80" : "", relative != NULL ? relative : full);
    enum status st = http_url_parse(buf_view(&text), &url) && is_safe_for_token(&url)
                         ? ask_container(search, &url, out)
                         : error_set(search->err, ST_INVALID,
                                     "its URI must have https, or a loopback address, or that of ECS or EKS");
    buf_deinit(&text);
    return st == ST_OK ? ST_OK : error_prefix(search->err, st, "the container's role: ");
}

/* ---- instances ---- */

static bool is_true(const char *value) { return value != NULL && strcasecmp(value, "true") == 0; }

static enum status find_instance_service(struct key_search *search, struct http_url *out_url, uint64_t *out_timeout_ns)
{
    const struct aws_config *config = &search->config;
    const char *endpoint = aws_setting(config, "AWS_EC2_METADATA_SERVICE_ENDPOINT", "ec2_metadata_service_endpoint");
    const char *mode = aws_setting(config, "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE",
                                   "ec2_metadata_service_endpoint_mode");
    const char *timeout = aws_setting(config, "AWS_METADATA_SERVICE_TIMEOUT", "metadata_service_timeout");
    uint64_t timeout_s = 1;
    if (endpoint == NULL)
        endpoint = mode != NULL && strcasecmp(mode, "IPv6") == 0 ? "http://[fd00:ec2::254]" : "http://169.254.169.254";
    if (!http_url_parse(bytes_str(endpoint), out_url) || out_url->path.n > 1)
        return error_set(search->err, ST_INVALID,
                         "$AWS_EC2_METADATA_SERVICE_ENDPOINT is not of the form http://HOST[:PORT]");
    if (timeout != NULL &&
        (!bytes_to_u64(bytes_str(timeout), &timeout_s) || timeout_s == 0 || timeout_s > INSTANCE_TIMEOUT_S_MAX))
        return error_set(search->err, ST_INVALID, "$AWS_METADATA_SERVICE_TIMEOUT takes 1 to %d seconds",
                         INSTANCE_TIMEOUT_S_MAX);
    *out_timeout_ns = timeout_s * NS_PER_S;
    return ST_OK;
}

/* Cuts an answer at the end of its first line. NULL unless that is one word. */
static const char *first_word(struct buf *answer)
{
    buf_put_u8(answer, 0);
    char *text = (char *)answer->p;
    text[strcspn(text, "\r\n")] = 0;
    return text[0] != 0 && aws_is_word(text) ? text : NULL;
}

/* Appends the header line of a session (IMDSv2), and a terminating zero. The older protocol has no such line. It is tried if
 * the service knows no sessions, or if the answer is lost, as it is on its way into a container when the hop limit is 1. */
static enum status open_session(struct key_search *search, const struct http_url *url, uint64_t timeout_ns,
                                struct buf *out)
{
    struct http_link_request request = {"PUT", "/latest/api/token", "x-aws-ec2-metadata-token-ttl-seconds: 300\r\n",
                                        .timeout_ns = timeout_ns};
    enum status st = providers_request(search, url, &request);
    const char *token = st == ST_OK && request.status == 200 ? first_word(&request.answer) : NULL;
    bool lacks_sessions = st == ST_TIMEOUT || request.status == 403 || request.status == 404 || request.status == 405;
    bool may_do_without = !is_true(
        aws_setting(&search->config, "AWS_EC2_METADATA_V1_DISABLED", "ec2_metadata_v1_disabled"));
    if (token != NULL) buf_printf(out, "x-aws-ec2-metadata-token: %s\r\n", token);
    buf_put_u8(out, 0);
    buf_deinit(&request.answer);
    if (st == ST_CANCELLED) return st;
    return token != NULL || (lacks_sessions && may_do_without) ? ST_OK : ST_NOT_FOUND;
}

/* Nothing says that this machine is an instance, and other clouds have their own service at the same address. So whatever goes
 * wrong there means that there is no role. */
enum status metadata_instance_keys(struct key_search *search, struct aws_keys *out)
{
    struct buf headers = {0}, path = {0};
    struct http_url url;
    struct http_link_request request = {"GET", ROLES_PATH};
    if (is_true(env_variable(search->config.env, "AWS_EC2_METADATA_DISABLED"))) return ST_NOT_FOUND;
    enum status st = find_instance_service(search, &url, &request.timeout_ns);
    if (st != ST_OK) return st;
    st = open_session(search, &url, request.timeout_ns, &headers);
    request.headers = (const char *)headers.p;
    if (st == ST_OK) st = providers_request(search, &url, &request);
    const char *role = st == ST_OK && request.status == 200 ? first_word(&request.answer) : NULL;
    if (role != NULL) {
        buf_printf(&path, ROLES_PATH "%s%c", role, 0);
        request.target = (const char *)path.p;
        st = providers_request(search, &url, &request);
    }
    bool found = st == ST_OK && role != NULL && request.status == 200 &&
                 aws_keys_from_json(buf_view(&request.answer), out, NULL) == ST_OK;
    buf_deinit(&request.answer);
    buf_deinit(&headers);
    buf_deinit(&path);
    return found || st == ST_CANCELLED ? st : ST_NOT_FOUND;
}
