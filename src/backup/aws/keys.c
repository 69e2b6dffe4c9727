/* keys.c - an access key of AWS, and the answers of the services that give out temporary ones.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/aws/keys.h"

#include <jansson.h>
#include <stdio.h>

#include "base/mem.h"
#include "wire/s3/s3_text.h"
#include "wire/s3/s3_xml.h"

static char *copy_text(const char *text) { return text != NULL ? mem_strdup(text) : NULL; }

static bool same_text(const char *a, const char *b) { return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0; }

bool aws_is_word(const char *text)
{
    for (; text != NULL && *text != 0; text++)
        if ((uint8_t)*text <= ' ' || *text == 127) return false;
    return true;
}

enum status aws_keys_init(struct aws_keys *out, const char *id, const char *secret, const char *session_token,
                          struct error *err)
{
    if (id == NULL || id[0] == 0 || secret == NULL)
        return error_set(err, ST_INVALID, "the access key or its secret is missing");
    if (!aws_is_word(id) || !aws_is_word(session_token))
        return error_set(err, ST_INVALID, "the access key or the session token has white space in it");
    bool has_token = session_token != NULL && session_token[0] != 0;
    *out = (struct aws_keys){mem_strdup(id), mem_strdup(secret), has_token ? mem_strdup(session_token) : NULL};
    return ST_OK;
}

struct aws_keys aws_keys_copy(const struct aws_keys *keys)
{
    return (struct aws_keys){copy_text(keys->id), copy_text(keys->secret), copy_text(keys->session_token),
                             keys->expires_ms};
}

void aws_keys_deinit(struct aws_keys *keys)
{
    mem_free(keys->id);
    mem_free(keys->secret);
    mem_free(keys->session_token);
    *keys = (struct aws_keys){0};
}

bool aws_keys_equal(const struct aws_keys *a, const struct aws_keys *b)
{
    return same_text(a->id, b->id) && same_text(a->secret, b->secret) && same_text(a->session_token, b->session_token);
}

/* `expiration` may be NULL. */
static enum status init_temporary(struct aws_keys *out, const char *id, const char *secret, const char *session_token,
                                  const char *expiration, struct error *err)
{
    uint64_t expires_ms = 0;
    if (expiration != NULL && !s3_parse_iso_time(expiration, &expires_ms))
        return error_set(err, ST_INVALID, "the keys' time of expiry can't be read");
    enum status st = aws_keys_init(out, id, secret, session_token, err);
    if (st == ST_OK) out->expires_ms = expires_ms;
    return st;
}

static const char *member(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

enum status aws_keys_from_json(struct bytes answer, struct aws_keys *out, struct error *err)
{
    json_t *object = answer.n != 0 ? json_loadb((const char *)answer.p, answer.n, 0, NULL) : NULL;
    if (object == NULL) return error_set(err, ST_INVALID, "the answer is not JSON");
    const char *code = member(object, "Code");
    enum status st = code != NULL && strcmp(code, "Success") != 0
                         ? error_set(err, ST_INVALID, "the answer has the code %.60s", code)
                         : init_temporary(out, member(object, "AccessKeyId"), member(object, "SecretAccessKey"),
                                          member(object, "Token"), member(object, "Expiration"), err);
    json_decref(object);
    return st;
}

enum status aws_keys_from_sts(struct bytes answer, const char *action, struct aws_keys *out, struct error *err)
{
    struct s3_element *root = NULL;
    char root_name[64], result_name[64];
    snprintf(root_name, sizeof root_name, "%sResponse", action);
    snprintf(result_name, sizeof result_name, "%sResult", action);
    (void)s3_xml_parse(answer, root_name, 0, &root, NULL);
    const struct s3_element *result = root != NULL ? s3_xml_child(root, result_name) : NULL;
    const struct s3_element *keys = result != NULL ? s3_xml_child(result, "Credentials") : NULL;
    enum status st = keys == NULL ? error_set(err, ST_INVALID, "the answer is not one of STS")
                                  : init_temporary(out, s3_xml_child_text(keys, "AccessKeyId"),
                                                   s3_xml_child_text(keys, "SecretAccessKey"),
                                                   s3_xml_child_text(keys, "SessionToken"),
                                                   s3_xml_child_text(keys, "Expiration"), err);
    s3_xml_free(root);
    return st;
}
