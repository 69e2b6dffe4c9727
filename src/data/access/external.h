/* external.h - logins that another party vouches for: by a client's certificate, or by a signed token.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the rules that all protocols share. A certificate or a token only names a user, who must exist and be able to
 *            log in. It creates nobody, and carries no grants. Both are off until the node's settings turn them on.
 * Threading: as for access.h, whose errors these are too. */
#ifndef CAIRN_DATA_ACCESS_EXTERNAL_H
#define CAIRN_DATA_ACCESS_EXTERNAL_H

#include "data/access/access.h"
#include "data/access/token.h"

/* "Authorization: cairn-user NAME": a node asks another on behalf of a user whose certificate it has seen. */
#define FORWARDED_USER_SCHEME "cairn-user"

struct external_logins {
    bool by_certificate;
    bool without_channel_binding;    /* a proxy ends the clients' TLS, so they see another certificate */
    struct watched_file *token_keys; /* NULL: no tokens */
    struct token_rules token_rules;
    struct watched_file *token_users; /* see token_users.h. NULL: a token's subject is the user's name */
};

void access_allow_external(struct access *access,
                           const struct external_logins *logins); /* what it points to must stay */
bool access_takes_certificates(const struct access *access);
bool access_binds_channels(const struct access *access);
bool access_takes_tokens(const struct access *access);
const char *access_token_issuer(const struct access *access); /* of one that takes tokens */

/* Whom the stream's certificate stands for: a node, a user or nobody. The stream may be NULL. With a `protocol`, a user's
 * login goes to the audit log. */
struct principal access_identify(struct access *access, const struct env_stream *stream, const char *protocol);
/* Blocks. For a client that asks to be logged in by its certificate. The login's user is empty, the user's name, or the
 * certificate's subject. */
enum status access_login_certificate(struct access *access, const struct login *login, const struct env_stream *stream,
                                     struct principal *out, struct error *err);
/* Blocks. The login's user is empty, or must be the token's. */
enum status access_login_token(struct access *access, const struct login *login, struct bytes token,
                               struct principal *out, struct error *err);

#endif
