/* token.c - checks a signed JSON Web Token. Its claims are read only after its signature has been verified.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/token.h"

#include <jansson.h>

enum { ISSUER_AHEAD_S = 10 }; /* a new token is used at once, and its issuer's clock may be ahead */
enum part { HEADER, CLAIMS, SIGNATURE, PART_COUNT };

/* The last part takes any further dots. */
static bool split(struct bytes token, struct bytes out[PART_COUNT])
{
    for (size_t i = 0; i < SIGNATURE; i++) {
        const uint8_t *dot = token.n != 0 ? memchr(token.p, '.', token.n) : NULL;
        if (dot == NULL) return false;
        out[i] = bytes_of(token.p, (size_t)(dot - token.p));
        token = bytes_of(dot + 1, token.n - out[i].n - 1);
    }
    out[SIGNATURE] = token;
    return true;
}

bool token_is_likely(struct bytes secret)
{
    struct bytes parts[PART_COUNT];
    bool opens_object = secret.n > 2 && secret.p[0] == 'e' && (secret.p[1] == 'y' || secret.p[1] == 'w');
    return opens_object && (secret.n > TOKEN_BYTES_MAX || split(secret, parts));
}

static json_t *decode_object(struct bytes part)
{
    struct buf text = {0};
    json_t *object = jose_decode_base64(part, &text) ? jose_parse_object(buf_view(&text)) : NULL;
    buf_deinit(&text);
    return object;
}

static enum status deny(struct error *err, const char *why) { return error_set(err, ST_DENIED, "%s", why); }
static enum status malformed(struct error *err) { return deny(err, "the token is not a well-formed JWT"); }

/* Keys that the header carries or points to (jwk, jku, x5c, x5u) are never used. */
static enum status check_signature(const struct bytes parts[PART_COUNT], const struct token_keys *keys,
                                   struct error *err)
{
    json_t *header = decode_object(parts[HEADER]);
    const char *algorithm = jose_text(header, "alg");
    struct bytes message = bytes_of(parts[HEADER].p, parts[HEADER].n + 1 + parts[CLAIMS].n);
    struct buf signature = {0};
    enum status st;
    if (json_object_get(header, "enc") != NULL) st = deny(err, "the token is encrypted (JWE), which is not supported");
    else if (algorithm == NULL || !jose_decode_base64(parts[SIGNATURE], &signature)) st = malformed(err);
    else if (json_object_get(header, "crit") != NULL)
        st = deny(err, "the token needs extensions (crit), which are not supported");
    else st = token_keys_verify(keys, jose_text(header, "kid"), algorithm, message, buf_view(&signature), err);
    buf_deinit(&signature);
    json_decref(header);
    return st;
}

static bool is_text(const json_t *value, const char *expected)
{
    return json_is_string(value) && strcmp(json_string_value(value), expected) == 0;
}

static bool is_or_lists(const json_t *value, const char *expected)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        if (is_text(json_array_get(value, i), expected)) return true;
    return is_text(value, expected);
}

static enum status check_claims(const json_t *claims, const struct token_rules *rules, double now_s, struct error *err)
{
    const json_t *expires = json_object_get(claims, "exp"), *begins = json_object_get(claims, "nbf");
    if (claims == NULL || (begins != NULL && !json_is_number(begins))) return malformed(err);
    if (!is_text(json_object_get(claims, "iss"), rules->issuer))
        return deny(err, "the token's issuer (iss) is not this node's --token-issuer");
    if (!is_or_lists(json_object_get(claims, "aud"), rules->audience))
        return deny(err, "the token's audience (aud) is not this node's --token-audience");
    if (!json_is_number(expires)) return deny(err, "the token has no expiry time (exp)");
    if (now_s >= json_number_value(expires)) return deny(err, "the token has expired");
    if (now_s + ISSUER_AHEAD_S < json_number_value(begins)) return deny(err, "the token is not valid yet (nbf)");
    if (json_object_get(claims, "cnf") != NULL)
        return deny(err, "the token is bound to a key of its holder (cnf), which is not supported");
    return ST_OK;
}

static enum status read_user(const json_t *claims, const char *claim, char out[TOKEN_SUBJECT_BYTES_MAX + 1],
                             struct error *err)
{
    const char *user = jose_text(claims, claim);
    const json_t *verified = json_object_get(claims, "email_verified");
    if (user == NULL || *user == 0 || strlen(user) > TOKEN_SUBJECT_BYTES_MAX)
        return error_set(err, ST_DENIED, "the token's claim '%s' holds no user name", claim);
    if (strcmp(claim, "email") == 0 && verified != NULL && !json_is_true(verified) && !is_text(verified, "true"))
        return deny(err, "the token's email address is not verified");
    memcpy(out, user, strlen(user) + 1);
    return ST_OK;
}

enum status token_verify(struct bytes token, const struct token_keys *keys, const struct token_rules *rules,
                         uint64_t now_ms, char out_subject[TOKEN_SUBJECT_BYTES_MAX + 1], struct error *err)
{
    struct bytes parts[PART_COUNT];
    if (token.n > TOKEN_BYTES_MAX)
        return error_set(err, ST_DENIED, "the token is longer than %d bytes", TOKEN_BYTES_MAX);
    if (!split(token, parts)) return malformed(err);
    enum status st = check_signature(parts, keys, err);
    if (st != ST_OK) return st;
    json_t *claims = decode_object(parts[CLAIMS]);
    st = check_claims(claims, rules, (double)now_ms / 1000, err);
    if (st == ST_OK) st = read_user(claims, rules->user_claim, out_subject, err);
    json_decref(claims);
    return st;
}
