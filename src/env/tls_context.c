/* tls_context.c - reads and checks the certificates of a directory, and replaces them while connections run.
 * SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "base/mem.h"
#include "env/tls_internal.h"
#include "env/watched_file.h"

enum file { AUTHORITY, CERTIFICATE, KEY, USERS_AUTHORITY, FILE_COUNT };
static const char *const file_names[FILE_COUNT] = {TLS_AUTHORITY_FILE, TLS_CERTIFICATE_FILE, TLS_KEY_FILE,
                                                   TLS_USERS_AUTHORITY_FILE};

struct files {
    struct buf content[FILE_COUNT];
    int error[FILE_COUNT]; /* errno */
};

struct tls_context {
    char directory[400]; /* empty: the system's authorities */
    enum tls_role role;
    pthread_mutex_t mutex;
    SSL_CTX *current; /* under the mutex */
    _Atomic uint64_t expiry_ms;
    uint8_t seen[SHA256_DIGEST_LENGTH]; /* of the files as they were read last, valid or not */
    bool is_early;                      /* those files were refused because a certificate is not valid yet */
};

static struct tls_context *for_connections;

void tls_use_for_connections(struct tls_context *context) { for_connections = context; }
struct tls_context *tls_context_for_connections(void) { return for_connections; }
enum tls_role tls_context_role(const struct tls_context *context) { return context->role; }
uint64_t tls_context_expiry_ms(const struct tls_context *context) { return context->expiry_ms; }

const char *tls_last_error(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    ERR_clear_error();
    return reason != NULL ? reason : "no reason was given";
}

bool tls_certificate_is_node(const X509 *certificate)
{
    const X509_NAME *subject = X509_get_subject_name(certificate);
    for (int at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_organizationalUnitName, at)) >= 0;) {
        const ASN1_STRING *unit = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at));
        if (bytes_equal(bytes_of(ASN1_STRING_get0_data(unit), (size_t)ASN1_STRING_length(unit)),
                        BYTES_LIT(TLS_NODE_UNIT)))
            return true;
    }
    return false;
}

bool tls_certificate_user(const X509 *certificate, struct tls_user *out)
{
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (tls_certificate_is_node(certificate) || at < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0)
        return false;
    uint8_t *name = NULL;
    int size = ASN1_STRING_to_UTF8(&name, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    bool is_name = size > 0 && (size_t)size < sizeof out->name && memchr(name, 0, (size_t)size) == NULL;
    *out = (struct tls_user){0};
    if (is_name) memcpy(out->name, name, (size_t)size);
    OPENSSL_free(name);
    BIO *text = BIO_new(BIO_s_mem());
    size = text != NULL ? X509_NAME_print_ex(text, subject, 0, XN_FLAG_RFC2253) : 0;
    if (size > 0 && (size_t)size < sizeof out->subject) BIO_read(text, out->subject, size);
    BIO_free(text);
    return is_name;
}

/* With users-ca.crt, the handshake has used a store of all authorities. The context's own store has only ca.crt. */
bool tls_peer_has_node_authority(SSL *connection)
{
    X509_STORE *all = NULL;
    if (SSL_get0_verify_cert_store(connection, &all) == 1 && all == NULL) return true;
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    bool valid = check != NULL &&
                 X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(SSL_get_SSL_CTX(connection)),
                                     SSL_get0_peer_certificate(connection), SSL_get_peer_cert_chain(connection)) &&
                 X509_verify_cert(check) == 1;
    X509_STORE_CTX_free(check);
    return valid;
}

/* ---- files ---- */

static int read_file(const char *directory, const char *name, struct buf *out)
{
    char path[512];
    snprintf(path, sizeof path, "%s%s%s", directory, *name != 0 ? "/" : "", name);
    return small_file_read(path, out);
}

static void files_read(const struct tls_context *context, struct files *out, uint8_t digest[SHA256_DIGEST_LENGTH])
{
    uint8_t digests[FILE_COUNT][SHA256_DIGEST_LENGTH] = {0};
    *out = (struct files){.error = {ENOENT, ENOENT, ENOENT, ENOENT}};
    bool is_file = context->role == TLS_CLIENT_OF_FILE;
    size_t count = context->directory[0] == 0 ? 0 : context->role == TLS_CLIENT || is_file ? 1 : FILE_COUNT;
    for (size_t i = 0; i < count; i++) {
        out->error[i] = read_file(context->directory, is_file ? "" : file_names[i], &out->content[i]);
        SHA256(out->content[i].p, out->content[i].n, digests[i]);
    }
    SHA256(&digests[0][0], sizeof digests, digest);
}

static void files_deinit(struct files *files)
{
    if (files->content[KEY].n != 0) OPENSSL_cleanse(files->content[KEY].p, files->content[KEY].n);
    for (size_t i = 0; i < FILE_COUNT; i++) buf_deinit(&files->content[i]);
}

static BIO *file_reader(const struct files *files, enum file which, struct error *err)
{
    char text[128];
    if (files->error[which] == 0) return BIO_new_mem_buf(files->content[which].p, (int)files->content[which].n);
    error_set(err, ST_INVALID, "%s can't be read: %s", file_names[which],
              strerror_r(files->error[which], text, sizeof text));
    return NULL;
}

/* ---- building OpenSSL's context ---- */

/* With `ssl`, they are also named to its clients, which choose their certificates by that. */
static enum status load_authorities(SSL_CTX *ssl, X509_STORE *store, const struct files *files, enum file which,
                                    struct error *err)
{
    BIO *in = file_reader(files, which, err);
    if (in == NULL) return ST_INVALID;
    size_t count = 0;
    for (X509 *authority; (authority = PEM_read_bio_X509(in, NULL, NULL, "")) != NULL; count++) {
        X509_STORE_add_cert(store, authority);
        if (ssl != NULL) SSL_CTX_add_client_CA(ssl, authority);
        X509_free(authority);
    }
    BIO_free(in);
    return count != 0 ? ST_OK : error_set(err, ST_INVALID, "%s holds no certificate in PEM format", file_names[which]);
}

static enum status load_users_authorities(SSL_CTX *ssl, const struct files *files, struct error *err)
{
    if (files->error[USERS_AUTHORITY] == ENOENT) return ST_OK;
    X509_STORE *all = X509_STORE_new();
    ASSERT(all != NULL);
    SSL_CTX_set0_verify_cert_store(ssl, all);
    enum status st = load_authorities(NULL, all, files, AUTHORITY, err);
    return st == ST_OK ? load_authorities(ssl, all, files, USERS_AUTHORITY, err) : st;
}

static enum status load_identity(SSL_CTX *ssl, const struct files *files, struct error *err)
{
    BIO *in = file_reader(files, CERTIFICATE, err);
    if (in == NULL) return ST_INVALID;
    X509 *certificate = PEM_read_bio_X509(in, NULL, NULL, "");
    bool used = certificate != NULL && SSL_CTX_use_certificate(ssl, certificate) == 1;
    for (X509 *issuer; used && (issuer = PEM_read_bio_X509(in, NULL, NULL, "")) != NULL; X509_free(issuer))
        used = SSL_CTX_add1_chain_cert(ssl, issuer) == 1;
    X509_free(certificate);
    BIO_free(in);
    if (!used)
        return error_set(err, ST_INVALID, TLS_CERTIFICATE_FILE " is not a usable PEM certificate (%s)",
                         tls_last_error());
    in = file_reader(files, KEY, err);
    if (in == NULL) return ST_INVALID;
    EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, NULL, ""); /* an empty passphrase, so that nothing prompts */
    BIO_free(in);
    if (key == NULL) return error_set(err, ST_INVALID, TLS_KEY_FILE " is not a PEM private key without a passphrase");
    used = SSL_CTX_use_PrivateKey(ssl, key) == 1 && SSL_CTX_check_private_key(ssl) == 1;
    EVP_PKEY_free(key);
    return used ? ST_OK : error_set(err, ST_INVALID, TLS_KEY_FILE " is not the key of " TLS_CERTIFICATE_FILE);
}

static uint64_t earliest_expiry_ms(STACK_OF(X509) * chain)
{
    uint64_t earliest = UINT64_MAX;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        struct tm end;
        if (ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(chain, i)), &end) == 1)
            earliest = MIN(earliest, (uint64_t)timegm(&end) * 1000);
    }
    return earliest;
}

/* Checks the node's own certificate as its peers will, so that the error appears where it can be mended. */
static enum status check_node_certificate(SSL_CTX *ssl, uint64_t *out_expiry_ms, bool *out_early, struct error *err)
{
    static const int purposes[] = {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT};
    X509 *certificate = SSL_CTX_get0_certificate(ssl);
    STACK_OF(X509) *issuers = NULL;
    SSL_CTX_get0_chain_certs(ssl, &issuers);
    for (size_t i = 0; i < ARRAY_COUNT(purposes); i++) {
        X509_STORE_CTX *check = X509_STORE_CTX_new();
        bool valid = check != NULL && X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(ssl), certificate, issuers) &&
                     X509_STORE_CTX_set_purpose(check, purposes[i]) && X509_verify_cert(check) == 1;
        int reason = check != NULL ? X509_STORE_CTX_get_error(check) : X509_V_ERR_OUT_OF_MEM;
        if (valid) *out_expiry_ms = earliest_expiry_ms(X509_STORE_CTX_get0_chain(check));
        X509_STORE_CTX_free(check);
        *out_early = !valid && reason == X509_V_ERR_CERT_NOT_YET_VALID;
        if (!valid)
            return error_set(err, ST_INVALID,
                             TLS_CERTIFICATE_FILE " is not valid for a TLS %s under " TLS_AUTHORITY_FILE ": %s",
                             i == 0 ? "server" : "client", X509_verify_cert_error_string(reason));
    }
    if (tls_certificate_is_node(certificate)) return ST_OK;
    return error_set(err, ST_INVALID, "the subject of " TLS_CERTIFICATE_FILE " needs OU=" TLS_NODE_UNIT);
}

static int select_protocol(SSL *ssl, const uint8_t **out, uint8_t *out_size, const uint8_t *offered, unsigned size,
                           void *unused)
{
    static const uint8_t spoken[] = "\10http/1.1\12postgresql";
    int found = SSL_select_next_proto((uint8_t **)out, out_size, spoken, sizeof spoken - 1, offered, size);
    return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

static void set_policy(SSL_CTX *ssl)
{
    SSL_CTX_set_min_proto_version(ssl, TLS1_2_VERSION);
    SSL_CTX_set_cipher_list(ssl, "ECDHE+AESGCM:ECDHE+CHACHA20");
    SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
    /* Without resumption, every connection's certificate is checked against the authorities of that moment. */
    SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION);
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(ssl, 0);
    SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER, NULL); /* a client may present no certificate, but not a bad one */
    SSL_CTX_set_alpn_select_cb(ssl, select_protocol, NULL);
}

/* The tarball's OpenSSL looks for the system's authorities where Debian has them. Other systems have no such directory. */
static void load_other_systems_authorities(SSL_CTX *ssl)
{
    static const char *const bundles[] = {"/etc/ssl/certs/ca-certificates.crt", "/etc/ssl/ca-bundle.pem",
                                          "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"};
    if (getenv(X509_get_default_cert_file_env()) != NULL || getenv(X509_get_default_cert_dir_env()) != NULL ||
        access(X509_get_default_cert_dir(), F_OK) == 0)
        return;
    for (size_t i = 0; i < ARRAY_COUNT(bundles); i++)
        if (SSL_CTX_load_verify_file(ssl, bundles[i]) == 1) break;
    ERR_clear_error();
}

static enum status install(struct tls_context *context, const struct files *files, struct error *err)
{
    SSL_CTX *ssl = SSL_CTX_new(TLS_method());
    if (ssl == NULL) return error_set(err, ST_IO, "OpenSSL can't start: %s", tls_last_error());
    set_policy(ssl);
    if (context->role != TLS_CLIENT_UNVERIFIED && context->directory[0] == 0) load_other_systems_authorities(ssl);
    enum status st = ST_OK;
    uint64_t expiry_ms = UINT64_MAX;
    if (context->role == TLS_CLIENT_UNVERIFIED) SSL_CTX_set_verify(ssl, SSL_VERIFY_NONE, NULL);
    else if (context->directory[0] == 0) SSL_CTX_set_default_verify_paths(ssl);
    else st = load_authorities(ssl, SSL_CTX_get_cert_store(ssl), files, AUTHORITY, err);
    if (st == ST_OK && context->role == TLS_NODE) st = load_users_authorities(ssl, files, err);
    bool has_identity = files->error[CERTIFICATE] == 0 && files->error[KEY] == 0;
    if (st == ST_OK && (context->role == TLS_NODE || has_identity)) st = load_identity(ssl, files, err);
    if (st == ST_OK && context->role == TLS_NODE) st = check_node_certificate(ssl, &expiry_ms, &context->is_early, err);
    ERR_clear_error();
    if (st != ST_OK) {
        SSL_CTX_free(ssl);
        return error_prefix(err, st, "TLS directory '%s': ", context->directory);
    }
    pthread_mutex_lock(&context->mutex);
    SSL_CTX *previous = context->current;
    context->current = ssl;
    context->expiry_ms = expiry_ms;
    pthread_mutex_unlock(&context->mutex);
    SSL_CTX_free(previous); /* its connections hold references */
    return ST_OK;
}

enum status tls_context_reload(struct tls_context *context, bool *out_changed, struct error *err)
{
    struct files files;
    uint8_t digest[SHA256_DIGEST_LENGTH];
    files_read(context, &files, digest);
    bool changed = memcmp(digest, context->seen, sizeof digest) != 0;
    memcpy(context->seen, digest, sizeof digest);
    bool tries = changed || context->is_early;
    context->is_early = false;
    enum status st = tries ? install(context, &files, err) : ST_OK;
    files_deinit(&files);
    *out_changed = tries && st == ST_OK;
    return !changed && context->is_early ? ST_OK : st; /* the same refusal is reported once */
}

enum status tls_context_open(const char *directory, enum tls_role role, struct tls_context **out, struct error *err)
{
    struct tls_context *context = mem_zalloc(sizeof *context);
    bool changed;
    snprintf(context->directory, sizeof context->directory, "%s", directory != NULL ? directory : "");
    context->role = role;
    pthread_mutex_init(&context->mutex, NULL);
    enum status st = tls_context_reload(context, &changed, err);
    if (st == ST_OK) *out = context;
    else tls_context_close(context);
    return st;
}

void tls_context_close(struct tls_context *context)
{
    if (context == NULL) return;
    SSL_CTX_free(context->current);
    pthread_mutex_destroy(&context->mutex);
    mem_free(context);
}

bool tls_context_names_host(struct tls_context *context, struct bytes host)
{
    if (host.n == 0 || host.p[0] == '.') return false; /* OpenSSL reads a leading dot as any subdomain */
    pthread_mutex_lock(&context->mutex);
    X509 *certificate = SSL_CTX_get0_certificate(context->current);
    bool named = certificate != NULL && X509_check_host(certificate, (const char *)host.p, host.n, 0, NULL) == 1;
    pthread_mutex_unlock(&context->mutex);
    return named;
}

bool tls_context_user(struct tls_context *context, struct tls_user *out)
{
    pthread_mutex_lock(&context->mutex);
    const X509 *certificate = SSL_CTX_get0_certificate(context->current);
    bool is_user = certificate != NULL && tls_certificate_user(certificate, out);
    pthread_mutex_unlock(&context->mutex);
    return is_user;
}

SSL *tls_context_new_connection(struct tls_context *context)
{
    pthread_mutex_lock(&context->mutex);
    SSL *ssl = SSL_new(context->current);
    pthread_mutex_unlock(&context->mutex);
    ASSERT(ssl != NULL); /* out of memory, as in base/mem.h */
    return ssl;
}
