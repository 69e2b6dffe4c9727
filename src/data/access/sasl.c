/* sasl.c - the messages of PLAIN and OAUTHBEARER.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/sasl.h"

/* Takes the bytes before the next separator, and that separator. */
static struct bytes take_until(struct reader *in, uint8_t separator)
{
    const uint8_t *end = reader_left(in) != 0 ? memchr(in->p, separator, reader_left(in)) : NULL;
    struct bytes part = reader_bytes(in, end != NULL ? (size_t)(end - in->p) : SIZE_MAX);
    reader_u8(in);
    return part;
}

static bool drop_prefix(struct bytes *text, const char *lower)
{
    size_t size = strlen(lower);
    if (text->n < size || !bytes_equal_nocase(bytes_of(text->p, size), lower)) return false;
    *text = bytes_of(text->p + size, text->n - size);
    return true;
}

/* The user to act as, the user and the password, with zero bytes between them (RFC 4616). */
enum status sasl_read_plain(struct bytes message, struct bytes *out_user, struct bytes *out_password, struct error *err)
{
    struct reader in = reader_of(message);
    struct bytes acts_as = take_until(&in, 0), user = take_until(&in, 0);
    if (in.failed) return error_set(err, ST_DENIED, "the token holds no user and password");
    if (acts_as.n != 0 && !bytes_equal(acts_as, user))
        return error_set(err, ST_DENIED, "a user can't log in as another");
    *out_user = user;
    *out_password = reader_bytes(&in, reader_left(&in));
    return ST_OK;
}

/* "n,a=USER," and then pairs such as "auth=Bearer TOKEN", each ended by the byte 1 (RFC 7628, 3.1). */
enum status sasl_read_bearer(struct bytes message, struct bytes *out_user, struct bytes *out_token, struct error *err)
{
    struct reader in = reader_of(message);
    struct bytes binding = take_until(&in, ','), user = take_until(&in, ',');
    bool has_header = (bytes_equal(binding, BYTES_LIT("n")) || bytes_equal(binding, BYTES_LIT("y"))) &&
                      (user.n == 0 || drop_prefix(&user, "a="));
    while (has_header && reader_left(&in) != 0) {
        struct bytes pair = take_until(&in, 1);
        if (!drop_prefix(&pair, "auth=bearer ")) continue;
        *out_user = user;
        *out_token = pair;
        return ST_OK;
    }
    return error_set(err, ST_DENIED, "the message of OAUTHBEARER is malformed");
}
