/* providers.c - asks the sources of keys, in the order of AWS's own command line and its SDK for Python.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   1. $AWS_ACCESS_KEY_ID
 *   2. the profile's role_arn, with the keys of its source_profile or credential_source
 *   3. a web identity, of the variables or the profile
 *   4. the profile's aws_access_key_id
 *   5. the container's role
 *   6. the instance's role */
#include "backup/aws/providers_internal.h"
#include "env/variable.h"

enum { ANSWER_BYTES_MAX = 64 << 10, SOURCE_PROFILES_MAX = 5 };

static enum status send_request(struct key_search *search, const struct http_url *url, bool may_use_proxy,
                                struct http_link_request *request)
{
    struct buf path = {0};
    enum status st = url->is_https ? http_load_tls(search->worker, search->tls, search->err) : ST_OK;
    if (st != ST_OK) return st;
    buf_put_bytes(&path, url->path.n != 0 ? url->path : BYTES_LIT("/"));
    buf_put_u8(&path, 0);
    const char *target = request->target;
    request->target = target != NULL ? target : (const char *)path.p;
    request->answer_max = ANSWER_BYTES_MAX;
    request->is_cancelled = search->stop.is_due;
    request->cancel_ctx = search->stop.ctx;
    buf_clear(&request->answer);
    st = (may_use_proxy ? http_pool_request_by_proxy : http_pool_request)(search->connections, url, *search->tls,
                                                                          request, search->err);
    request->target = target;
    buf_deinit(&path);
    return st;
}

enum status providers_request(struct key_search *search, const struct http_url *url, struct http_link_request *request)
{
    return send_request(search, url, false, request);
}

enum status providers_request_by_proxy(struct key_search *search, const struct http_url *url,
                                       struct http_link_request *request)
{
    return send_request(search, url, true, request);
}

static enum status from_variables(struct key_search *search, struct aws_keys *out)
{
    struct env *env = search->config.env;
    const char *id = env_variable(env, "AWS_ACCESS_KEY_ID"), *secret = env_variable(env, "AWS_SECRET_ACCESS_KEY");
    if (id == NULL) return ST_NOT_FOUND;
    return aws_keys_init(out, id, secret != NULL ? secret : "", env_variable(env, "AWS_SESSION_TOKEN"), search->err);
}

static enum status from_profile_keys(struct key_search *search, const char *profile, struct aws_keys *out)
{
    const struct aws_config *config = &search->config;
    const char *id = aws_profile_value(config, profile, "aws_access_key_id");
    if (id == NULL) return ST_NOT_FOUND;
    enum status st = aws_keys_init(out, id, aws_profile_value(config, profile, "aws_secret_access_key"),
                                   aws_profile_value(config, profile, "aws_session_token"), search->err);
    return st == ST_OK ? ST_OK : error_prefix(search->err, st, "profile '%.100s': ", profile);
}

static enum status refuse_if_set(struct key_search *search, const char *profile, const char *key)
{
    if (aws_profile_value(&search->config, profile, key) == NULL) return ST_NOT_FOUND;
    return error_set(
        search->err, ST_UNSUPPORTED,
        "profile '%.100s' has %s, which Cairn does not support: `aws configure export-credentials --format "
        "env` prints its keys as variables",
        profile, key);
}

/* The variables count only for the profile that was chosen, and not for the sources of its role. */
static const char *setting_of(const struct aws_config *config, const char *profile, bool is_chosen,
                              const char *variable, const char *key)
{
    return is_chosen ? aws_setting(config, variable, key) : aws_profile_value(config, profile, key);
}

static enum status from_web_identity(struct key_search *search, const char *profile, bool is_chosen,
                                     struct aws_keys *out)
{
    const struct aws_config *config = &search->config;
    const char *path = setting_of(config, profile, is_chosen, "AWS_WEB_IDENTITY_TOKEN_FILE", "web_identity_token_file");
    struct sts_role role = {setting_of(config, profile, is_chosen, "AWS_ROLE_ARN", "role_arn"),
                            setting_of(config, profile, is_chosen, "AWS_ROLE_SESSION_NAME", "role_session_name")};
    if (path == NULL) return ST_NOT_FOUND;
    if (role.arn == NULL)
        return error_set(search->err, ST_INVALID, "a web identity needs $AWS_ROLE_ARN, or role_arn in its profile");
    return sts_assume_role_with_token(search, &role, path, out);
}

static enum status from_profile(struct key_search *search, const char *profile, unsigned depth, struct aws_keys *out);

/* The keys with which the role of a profile is assumed. */
static enum status from_source_of(struct key_search *search, const char *profile, unsigned depth, struct aws_keys *out)
{
    const char *other = aws_profile_value(&search->config, profile, "source_profile");
    const char *source = aws_profile_value(&search->config, profile, "credential_source");
    if ((other != NULL) == (source != NULL))
        return error_set(search->err, ST_INVALID,
                         "profile '%.100s' needs either source_profile or credential_source for its role", profile);
    if (other != NULL && depth == SOURCE_PROFILES_MAX)
        return error_set(search->err, ST_INVALID,
                         "the source_profile of '%.100s' leads in a circle, or through more than %d profiles",
                         search->config.profile, SOURCE_PROFILES_MAX);
    enum status st = ST_NOT_FOUND;
    if (other != NULL) {
        st = from_profile_keys(search, other, out); /* first, because a profile may be its own source */
        if (st == ST_NOT_FOUND) st = from_profile(search, other, depth + 1, out);
    } else if (strcmp(source, "EcsContainer") == 0) {
        st = metadata_container_keys(search, out);
    } else if (strcmp(source, "Ec2InstanceMetadata") == 0) {
        st = metadata_instance_keys(search, out);
    }
    if (st != ST_NOT_FOUND) return st;
    return error_set(search->err, other != NULL ? ST_INVALID : ST_UNAVAILABLE,
                     "profile '%.100s': its source '%.100s' has no keys", profile, other != NULL ? other : source);
}

static enum status from_profile_role(struct key_search *search, const char *profile, unsigned depth,
                                     struct aws_keys *out)
{
    const struct aws_config *config = &search->config;
    struct aws_keys source = {0};
    struct sts_role role = {
        aws_profile_value(config, profile, "role_arn"), aws_profile_value(config, profile, "role_session_name"),
        aws_profile_value(config, profile, "external_id"), aws_profile_value(config, profile, "duration_seconds")};
    if (role.arn == NULL || aws_profile_value(config, profile, "web_identity_token_file") != NULL) return ST_NOT_FOUND;
    enum status st = refuse_if_set(search, profile, "mfa_serial");
    if (st == ST_NOT_FOUND) st = from_source_of(search, profile, depth, &source);
    if (st == ST_OK) st = sts_assume_role(search, &role, &source, out);
    aws_keys_deinit(&source);
    return st;
}

static enum status from_profile(struct key_search *search, const char *profile, unsigned depth, struct aws_keys *out)
{
    enum status st = from_profile_role(search, profile, depth, out);
    if (st == ST_NOT_FOUND) st = from_web_identity(search, profile, depth == 0, out);
    if (st == ST_NOT_FOUND) st = refuse_if_set(search, profile, "sso_account_id");
    if (st == ST_NOT_FOUND) st = from_profile_keys(search, profile, out);
    return st == ST_NOT_FOUND ? refuse_if_set(search, profile, "credential_process") : st;
}

enum status providers_find(struct key_search *search, struct aws_keys *out)
{
    enum status st = aws_config_load(env_loop_env(search->loop), search->worker, &search->config, search->err);
    search->connections = http_pool_new(search->loop);
    if (st == ST_OK) st = from_variables(search, out);
    if (st == ST_NOT_FOUND) st = from_profile(search, search->config.profile, 0, out);
    if (st == ST_NOT_FOUND) st = metadata_container_keys(search, out);
    if (st == ST_NOT_FOUND) st = metadata_instance_keys(search, out);
    if (st == ST_NOT_FOUND) error_set(search->err, st, "no variable, profile, container or instance has any");
    http_pool_free(search->connections);
    aws_config_deinit(&search->config);
    return st;
}
