/* tls_session.c - one TLS connection as a filter of bytes.
 * SPDX-License-Identifier: Apache-2.0 */
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdio.h>

#include "base/mem.h"
#include "env/tls_internal.h"

struct tls_session {
    SSL *ssl;
    SSL_CTX *public; /* holds the public certificate; or NULL */
    enum tls_state state;
    bool needs_node;       /* the peer must be a node */
    struct bytes received; /* what OpenSSL has yet to read, during a call */
    struct buf *wire;      /* where OpenSSL writes, during a call */
    struct buf waiting;    /* written before the handshake ended */
    struct tls_user *user; /* NULL unless the client has presented a user's certificate */
    struct buf proxy_hashes;
    char failure[160];
};

/* ---- OpenSSL's I/O goes to the caller's buffers ---- */

static BIO_METHOD *buffer_method;
static pthread_once_t buffer_method_once = PTHREAD_ONCE_INIT;

static int buffer_read(BIO *bio, char *out, size_t max, size_t *out_size)
{
    struct tls_session *session = BIO_get_data(bio);
    size_t size = MIN(max, session->received.n);
    BIO_clear_retry_flags(bio);
    *out_size = size;
    if (size == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    memcpy(out, session->received.p, size);
    session->received = bytes_of(session->received.p + size, session->received.n - size);
    return 1;
}

static int buffer_write(BIO *bio, const char *data, size_t size, size_t *out_size)
{
    struct tls_session *session = BIO_get_data(bio);
    buf_put(session->wire, data, size);
    *out_size = size;
    return 1;
}

static long buffer_control(BIO *bio, int command, long number, void *pointer) { return command == BIO_CTRL_FLUSH; }

static void buffer_method_make(void)
{
    buffer_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "cairn");
    ASSERT(buffer_method != NULL);
    BIO_meth_set_read_ex(buffer_method, buffer_read);
    BIO_meth_set_write_ex(buffer_method, buffer_write);
    BIO_meth_set_ctrl(buffer_method, buffer_control);
}

/* ---- the session ---- */

static struct tls_session *session_new(struct tls_context *context)
{
    pthread_once(&buffer_method_once, buffer_method_make);
    struct tls_session *session = mem_zalloc(sizeof *session);
    BIO *bio = BIO_new(buffer_method);
    ASSERT(bio != NULL);
    BIO_set_data(bio, session);
    BIO_set_init(bio, 1);
    session->ssl = tls_context_new_connection(context);
    session->state = TLS_HANDSHAKING;
    SSL_set_bio(session->ssl, bio, bio);
    return session;
}

void tls_session_free(struct tls_session *session)
{
    if (session == NULL) return;
    SSL_free(session->ssl);
    SSL_CTX_free(session->public);
    buf_deinit(&session->waiting);
    buf_deinit(&session->proxy_hashes);
    mem_free(session->user);
    mem_free(session);
}

static enum status fail(struct tls_session *session, const char *reason)
{
    snprintf(session->failure, sizeof session->failure, "TLS failed: %s", reason);
    return ST_DENIED;
}

/* What it means that a call of OpenSSL has stopped. */
static enum status status_after(struct tls_session *session, int result)
{
    int error = SSL_get_error(session->ssl, result);
    if (error == SSL_ERROR_WANT_READ) return ST_OK;
    if (error == SSL_ERROR_ZERO_RETURN) return ST_CLOSED;
    long verified = SSL_get_verify_result(session->ssl);
    const char *reason = tls_last_error();
    if (verified == X509_V_OK) return fail(session, reason);
    snprintf(session->failure, sizeof session->failure, "TLS failed: the other side's certificate was rejected: %s",
             X509_verify_cert_error_string(verified));
    return ST_DENIED;
}

static enum status continue_handshake(struct tls_session *session)
{
    int result = SSL_do_handshake(session->ssl);
    if (result != 1) return status_after(session, result);
    const X509 *peer = SSL_get0_peer_certificate(session->ssl);
    bool is_verified = peer != NULL && SSL_get_verify_result(session->ssl) == X509_V_OK;
    bool is_node = is_verified && tls_certificate_is_node(peer);
    if (is_node && !tls_peer_has_node_authority(session->ssl))
        return fail(session,
                    "the other side's certificate has OU=" TLS_NODE_UNIT ", but its authority is only for users");
    if (session->needs_node && !is_node) return fail(session, "the other side's certificate lacks OU=" TLS_NODE_UNIT);
    struct tls_user user;
    if (is_verified && SSL_is_server(session->ssl) && tls_certificate_user(peer, &user))
        session->user = mem_copy(&user, sizeof user);
    session->state = is_node ? TLS_FROM_NODE : TLS_ENCRYPTED;
    tls_session_send(session, buf_view(&session->waiting), session->wire);
    buf_deinit(&session->waiting);
    return ST_OK;
}

struct tls_session *tls_session_accept(struct tls_context *context)
{
    struct tls_session *session = session_new(context);
    session->public = tls_context_offer_public(context, session->ssl);
    tls_context_proxy_hashes(context, &session->proxy_hashes);
    SSL_set_accept_state(session->ssl);
    return session;
}

static void name_server(struct tls_session *session, const char *host, bool checks_host)
{
    X509_VERIFY_PARAM *checks = SSL_get0_param(session->ssl);
    if (X509_VERIFY_PARAM_set1_ip_asc(checks, host) == 1) { /* an address is no server name (RFC 6066, 3) */
        if (!checks_host) X509_VERIFY_PARAM_set1_ip(checks, NULL, 0);
        return;
    }
    if (checks_host && SSL_set1_host(session->ssl, host) != 1) fail(session, "the host name is not valid");
    SSL_set_tlsext_host_name(session->ssl, host);
}

struct tls_session *tls_session_connect(struct tls_context *context, const char *host, bool checks_host,
                                        struct buf *wire)
{
    struct tls_session *session = session_new(context);
    SSL_set_connect_state(session->ssl);
    session->needs_node = tls_context_role(context) == TLS_NODE;
    session->wire = wire;
    if (!session->needs_node) name_server(session, host, checks_host);
    ERR_clear_error();
    (void)continue_handshake(session); /* a failure is kept, and reported by the next call */
    return session;
}

enum status tls_session_receive(struct tls_session *session, struct bytes received, struct buf *plain, struct buf *wire)
{
    if (session->failure[0] != 0) return ST_DENIED;
    session->received = received;
    session->wire = wire;
    ERR_clear_error();
    enum status st = session->state == TLS_HANDSHAKING ? continue_handshake(session) : ST_OK;
    while (st == ST_OK && session->state != TLS_HANDSHAKING && session->received.n != 0) {
        size_t before = plain->n, size = 0; /* there is room for a whole record, so OpenSSL keeps nothing back */
        int result = SSL_read_ex(session->ssl, buf_extend(plain, SSL3_RT_MAX_PLAIN_LENGTH), SSL3_RT_MAX_PLAIN_LENGTH,
                                 &size);
        plain->n = before + (result == 1 ? size : 0);
        if (result != 1) st = status_after(session, result);
    }
    session->received = (struct bytes){0};
    return st;
}

void tls_session_send(struct tls_session *session, struct bytes plain, struct buf *wire)
{
    size_t written;
    if (session->failure[0] != 0 || plain.n == 0) return;
    session->wire = wire;
    if (session->state == TLS_HANDSHAKING) buf_put_bytes(&session->waiting, plain);
    else if (SSL_write_ex(session->ssl, plain.p, plain.n, &written) != 1) fail(session, tls_last_error());
}

void tls_session_end(struct tls_session *session, struct buf *wire)
{
    if (session->failure[0] != 0 || session->state == TLS_HANDSHAKING) return;
    session->wire = wire;
    SSL_shutdown(session->ssl);
    ERR_clear_error();
}

size_t tls_session_waiting(const struct tls_session *session) { return session->waiting.n; }
const struct tls_user *tls_session_user(const struct tls_session *session) { return session->user; }

enum tls_state tls_session_state(const struct tls_session *session)
{
    bool awaits_hello = session->state == TLS_HANDSHAKING && BIO_number_written(SSL_get_wbio(session->ssl)) == 0;
    return awaits_hello ? TLS_AWAITS_HELLO : session->state;
}

void tls_session_certificate_hashes(const struct tls_session *session, struct buf *out)
{
    X509 *own = SSL_get_certificate(session->ssl);
    if (own != NULL && tls_certificate_put_hash(own, out)) buf_put_bytes(out, buf_view(&session->proxy_hashes));
}

const char *tls_session_failure(const struct tls_session *session)
{
    return session->failure[0] != 0 ? session->failure : NULL;
}
