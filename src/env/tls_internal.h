/* tls_internal.h - one TLS connection as a filter of bytes, for real_stream.c. It does no I/O.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_ENV_TLS_INTERNAL_H
#define CAIRN_ENV_TLS_INTERNAL_H

#include "env/tls.h"

struct ssl_st;
struct ssl_ctx_st;
struct x509_st;
struct tls_session;

/* tls_context.c */
struct ssl_st *tls_context_new_connection(struct tls_context *context);
/* Makes a server's connection present the public certificate to clients that want it. Returns what must be freed after the
 * connection, with SSL_CTX_free; NULL if there is no such certificate. */
struct ssl_ctx_st *tls_context_offer_public(struct tls_context *context, struct ssl_st *connection);
enum tls_role tls_context_role(const struct tls_context *context);
struct tls_context *tls_context_for_connections(void);
void tls_context_proxy_hashes(struct tls_context *context, struct buf *out); /* appends each, lp */
bool tls_certificate_put_hash(struct x509_st *certificate, struct buf *out); /* lp; false: it has none */
bool tls_certificate_is_node(const struct x509_st *certificate);
bool tls_certificate_user(const struct x509_st *certificate, struct tls_user *out); /* false: it is no user's */
bool tls_peer_has_node_authority(struct ssl_st *connection); /* of a peer that the handshake has verified */
const char *tls_last_error(void); /* OpenSSL's reason; empties this thread's queue of errors */

/* tls_session.c. Each call appends what has to be sent to `wire`. */
struct tls_session *tls_session_accept(struct tls_context *context);
struct tls_session *tls_session_connect(struct tls_context *context, const char *host, bool checks_host,
                                        struct buf *wire);
void tls_session_free(struct tls_session *session); /* NULL is fine */
/* Takes all of `received`, and appends what it holds to `plain`. ST_CLOSED: the peer has ended the session in order.
 * ST_DENIED: it has failed. */
enum status tls_session_receive(struct tls_session *session, struct bytes received, struct buf *plain,
                                struct buf *wire);
void tls_session_send(struct tls_session *session, struct bytes plain, struct buf *wire);
void tls_session_end(struct tls_session *session, struct buf *wire);
size_t tls_session_waiting(const struct tls_session *session); /* bytes that wait for the handshake */
enum tls_state tls_session_state(const struct tls_session *session);
const struct tls_user *tls_session_user(const struct tls_session *session);
void tls_session_certificate_hashes(const struct tls_session *session, struct buf *out);
const char *tls_session_failure(const struct tls_session *session); /* NULL: none */

#endif
