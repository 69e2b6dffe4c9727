/* dynamo_login.c - see dynamo_login.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/dynamo/dynamo_login.h"

#include "base/hex.h"
#include "data/access/project.h"
#include "wire/s3/s3.h"

enum { CLOCK_SKEW_S_MAX = 15 * 60 };

static bool has_signature(const struct http_head *head)
{
    return s3_is_signature(pairs_get(head->headers, "authorization"));
}

static bool has_project_key_after(const struct access *access, const char *text, const char *label)
{
    const char *key = text != NULL ? strstr(text, label) : NULL;
    if (key == NULL) return false;
    key += strlen(label);
    return access_is_project_key(access, bytes_of(key, strcspn(key, "/:%&, ")));
}

/* Also in a signature that is malformed or of a kind that is not supported, which must not pass for a request without one. */
static bool names_project_key(const struct access *access, const struct http_head *head)
{
    const char *authorization = pairs_get(head->headers, "authorization");
    return has_project_key_after(access, authorization, "Credential=") ||
           has_project_key_after(access, authorization, "AWS ") ||
           has_project_key_after(access, head->query, "Credential=") ||
           has_project_key_after(access, head->query, "AWSAccessKeyId=");
}

bool dynamo_admit(struct dynamo_request *request, const struct http_head *head)
{
    const struct access *access = data_access(dynamo_engine_data(request->engine));
    return has_signature(head) || access_is_logged_in(access, request->principal) ||
           access_role_of(access, request->principal) != NULL ||
           sql_fail(request->err, DYNAMO_UNSIGNED, "The request must be signed with a user's access key");
}

static bool read_signature(struct dynamo_request *request, const struct http_head *head, struct s3_signature *out)
{
    struct error failure;
    uint64_t now_s = env_wall_ms(env_loop_env(data_loop(dynamo_engine_data(request->engine)))) / 1000;
    if (s3_signature_parse(head, (struct bytes){0}, out, &failure) != ST_OK)
        return sql_fail(request->err, DYNAMO_INCOMPLETE_SIGNATURE, "%s", failure.text);
    if (out->kind != S3_SIGNED_V4 || strstr(out->scope, "/dynamodb/") == NULL)
        return sql_fail(request->err, DYNAMO_INVALID_SIGNATURE,
                        "The signature must be of version 4, and for the service dynamodb");
    return (out->signed_s <= now_s + CLOCK_SKEW_S_MAX && now_s <= out->signed_s + CLOCK_SKEW_S_MAX) ||
           sql_fail(request->err, DYNAMO_INVALID_SIGNATURE,
                    "Signature expired: the request's time differs from the node's by over 15 minutes");
}

bool dynamo_log_in(struct dynamo_request *request, const struct http_head *head, struct bytes body, const char *peer)
{
    struct access *access = data_access(dynamo_engine_data(request->engine));
    struct s3_signature signature;
    struct error failure;
    char body_hash[2 * DIGEST_BYTES_MAX + 1];
    if (!(access_is_locked(access) && has_signature(head)) && !names_project_key(access, head)) return true;
    if (!read_signature(request, head, &signature)) return false;
    struct digest_value hash = digest_of(DIGEST_SHA256, body);
    hex_format(digest_view(&hash), body_hash);
    signature.body_hash = body_hash;
    const struct access_key *key = access_find_key(access, bytes_str(signature.key), &request->principal);
    bool known = key != NULL, proven = known && s3_signature_verify(&signature, head, (struct bytes){0}, key->secret);
    enum status st = access_login_finish(access, &(struct login){"dynamodb", peer, bytes_str(signature.key)},
                                         request->principal, proven, &failure);
    if (st == ST_OK) return true;
    if (st != ST_DENIED) return sql_fail(request->err, st == ST_OVERLOADED ? "53000" : "57P03", "%s", failure.text);
    if (!known) return sql_fail(request->err, DYNAMO_UNKNOWN_KEY, "No user has this access key");
    return sql_fail(request->err, DYNAMO_INVALID_SIGNATURE,
                    "The signature does not match the request and the key's secret");
}
