/* tls_context.c - reads and checks the certificates of a directory, and replaces them while connections run.
 * SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "env/tls_internal.h"
#include "env/watched_file.h"

enum file { AUTHORITY, CERTIFICATE, KEY, USERS_AUTHORITY, PROXIES, FILE_COUNT };
static const char *const file_names[FILE_COUNT] = {TLS_AUTHORITY_FILE, TLS_CERTIFICATE_FILE, TLS_KEY_FILE,
                                                   TLS_USERS_AUTHORITY_FILE, TLS_PROXIES_FILE};

struct files {
    struct buf content[FILE_COUNT];
    int error[FILE_COUNT]; /* errno */
};

struct tls_context {
    char directory[400]; /* empty: the system's authorities */
    enum tls_role role;
    pthread_mutex_t mutex;
    SSL_CTX *current;        /* under the mutex */
    struct buf proxy_hashes; /* likewise */
    _Atomic uint64_t expiry_ms, overdue_ms;
    uint8_t seen[SHA256_DIGEST_LENGTH]; /* of the files as they were read last, valid or not */
    bool is_early;                      /* those files were refused because a certificate is not valid yet */
    struct tls_context *public;
};

static struct tls_context *for_connections;

void tls_use_for_connections(struct tls_context *context) { for_connections = context; }
struct tls_context *tls_context_for_connections(void) { return for_connections; }
struct tls_context *tls_context_public(const struct tls_context *context) { return context->public; }
enum tls_role tls_context_role(const struct tls_context *context) { return context->role; }

uint64_t tls_context_expiry_ms(const struct tls_context *context)
{
    uint64_t own = context->expiry_ms, public = context->public != NULL ? context->public->expiry_ms : UINT64_MAX;
    return MIN(own, public);
}

uint64_t tls_context_overdue_ms(const struct tls_context *context)
{
    uint64_t own = context->overdue_ms, public = context->public != NULL ? context->public->overdue_ms : UINT64_MAX;
    return MIN(own, public);
}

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

bool tls_certificate_put_hash(X509 *certificate, struct buf *out)
{
    uint8_t hash[EVP_MAX_MD_SIZE];
    int kind = NID_undef;
    unsigned size = 0;
    if (X509_get_signature_info(certificate, &kind, NULL, NULL, NULL) != 1) return false;
    const EVP_MD *digest = kind == NID_md5 || kind == NID_sha1 ? EVP_sha256() : EVP_get_digestbynid(kind);
    if (digest == NULL || X509_digest(certificate, digest, hash, &size) != 1) return false;
    buf_put_lp(out, bytes_of(hash, size));
    return true;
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

static bool has_only_file(const struct tls_context *context)
{
    struct stat found;
    if (context->role != TLS_CLIENT && context->role != TLS_CLIENT_CERTIFICATE)
        return context->role == TLS_CLIENT_OF_FILE;
    return stat(context->directory, &found) == 0 && S_ISREG(found.st_mode);
}

static void files_read(const struct tls_context *context, struct files *out, uint8_t digest[SHA256_DIGEST_LENGTH])
{
    uint8_t digests[FILE_COUNT][SHA256_DIGEST_LENGTH] = {0};
    *out = (struct files){.error = {ENOENT, ENOENT, ENOENT, ENOENT, ENOENT}};
    bool is_file = has_only_file(context);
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

static enum status load_proxies(const struct files *files, struct buf *out_hashes, struct error *err)
{
    if (files->error[PROXIES] == ENOENT) return ST_OK;
    BIO *in = file_reader(files, PROXIES, err);
    if (files->error[PROXIES] != 0) return ST_INVALID;
    for (X509 *proxy; in != NULL && (proxy = PEM_read_bio_X509(in, NULL, NULL, "")) != NULL; X509_free(proxy))
        tls_certificate_put_hash(proxy, out_hashes);
    BIO_free(in);
    if (out_hashes->n != 0) return ST_OK;
    return error_set(err, ST_INVALID, TLS_PROXIES_FILE " holds no PEM certificate that a channel can be bound to");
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

struct expiry {
    uint64_t at_ms, overdue_ms;
};

static struct expiry earliest_expiry(STACK_OF(X509) * chain)
{
    enum { LIFE_LEFT_DIVISOR = 5, LEFT_S_MAX = 30 * 24 * 3600 };
    struct expiry earliest = {UINT64_MAX, UINT64_MAX};
    for (int i = 0; i < sk_X509_num(chain); i++) {
        const X509 *certificate = sk_X509_value(chain, i);
        struct tm start, end;
        if (ASN1_TIME_to_tm(X509_get0_notBefore(certificate), &start) != 1 ||
            ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1)
            continue;
        time_t end_s = timegm(&end), left_s = (end_s - timegm(&start)) / LIFE_LEFT_DIVISOR;
        earliest.at_ms = MIN(earliest.at_ms, (uint64_t)end_s * 1000);
        earliest.overdue_ms = MIN(earliest.overdue_ms, (uint64_t)(end_s - MIN(left_s, (time_t)LEFT_S_MAX)) * 1000);
    }
    return earliest;
}

/* Checks the node's own certificate as its peers will, so that the error appears where it can be mended. */
static enum status check_node_certificate(SSL_CTX *ssl, struct expiry *out_expiry, bool *out_early, struct error *err)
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
        if (valid) *out_expiry = earliest_expiry(X509_STORE_CTX_get0_chain(check));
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

/* Its authority is the clients' business. An expired one is loaded, as it must not keep a node from its cluster. */
static enum status check_public_certificate(SSL_CTX *ssl, struct expiry *out_expiry, bool *out_early, struct error *err)
{
    X509 *certificate = SSL_CTX_get0_certificate(ssl);
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    bool names_host = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) names_host |= sk_GENERAL_NAME_value(names, i)->type == GEN_DNS;
    GENERAL_NAMES_free(names);
    if (!names_host)
        return error_set(err, ST_INVALID, TLS_CERTIFICATE_FILE " names no host, so no client could ask for it");
    if (X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 0) != 1)
        return error_set(err, ST_INVALID, TLS_CERTIFICATE_FILE " is not valid for a TLS server");
    *out_early = X509_cmp_current_time(X509_get0_notBefore(certificate)) > 0;
    if (*out_early) return error_set(err, ST_INVALID, TLS_CERTIFICATE_FILE " is not valid yet");
    STACK_OF(X509) *alone = sk_X509_new_null(); /* clients may know another path than that of its issuers */
    sk_X509_push(alone, certificate);
    *out_expiry = earliest_expiry(alone);
    sk_X509_free(alone);
    return ST_OK;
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

/* See wants_own_certificate. A long list is a bundle of public authorities, and no cluster's. */
static void name_trusted_authorities(SSL_CTX *ssl)
{
    enum { NAMED_MAX = 16 };
    const STACK_OF(X509_NAME) *names = SSL_CTX_get_client_CA_list(ssl);
    if (sk_X509_NAME_num(names) > 0 && sk_X509_NAME_num(names) <= NAMED_MAX)
        SSL_CTX_set0_CA_list(ssl, SSL_dup_CA_list(names));
}

static enum status install(struct tls_context *context, const struct files *files, struct error *err)
{
    SSL_CTX *ssl = SSL_CTX_new(TLS_method());
    if (ssl == NULL) return error_set(err, ST_IO, "OpenSSL can't start: %s", tls_last_error());
    set_policy(ssl);
    if (context->role != TLS_CLIENT_UNVERIFIED && context->directory[0] == 0) load_other_systems_authorities(ssl);
    enum status st = ST_OK;
    struct expiry expiry = {UINT64_MAX, UINT64_MAX};
    if (context->role == TLS_CLIENT_UNVERIFIED) SSL_CTX_set_verify(ssl, SSL_VERIFY_NONE, NULL);
    else if (context->directory[0] == 0) SSL_CTX_set_default_verify_paths(ssl);
    else if (context->role != TLS_PUBLIC)
        st = load_authorities(ssl, SSL_CTX_get_cert_store(ssl), files, AUTHORITY, err);
    if (context->role == TLS_CLIENT || context->role == TLS_CLIENT_CERTIFICATE) name_trusted_authorities(ssl);
    if (st == ST_OK && context->role == TLS_NODE) st = load_users_authorities(ssl, files, err);
    bool has_identity = files->error[CERTIFICATE] == 0 && files->error[KEY] == 0;
    if (st == ST_OK && (context->role == TLS_NODE || context->role == TLS_PUBLIC || has_identity))
        st = load_identity(ssl, files, err);
    if (st == ST_OK && context->role == TLS_NODE) st = check_node_certificate(ssl, &expiry, &context->is_early, err);
    if (st == ST_OK && context->role == TLS_PUBLIC)
        st = check_public_certificate(ssl, &expiry, &context->is_early, err);
    struct buf proxy_hashes = {0};
    if (st == ST_OK && context->role == TLS_NODE) st = load_proxies(files, &proxy_hashes, err);
    ERR_clear_error();
    if (st != ST_OK) {
        SSL_CTX_free(ssl);
        return error_prefix(err, st, "TLS directory '%s': ", context->directory);
    }
    pthread_mutex_lock(&context->mutex);
    SSL_CTX *previous = context->current;
    context->current = ssl;
    buf_deinit(&context->proxy_hashes);
    context->proxy_hashes = proxy_hashes;
    context->expiry_ms = expiry.at_ms;
    context->overdue_ms = expiry.overdue_ms;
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
    tls_context_close(context->public);
    SSL_CTX_free(context->current);
    buf_deinit(&context->proxy_hashes);
    pthread_mutex_destroy(&context->mutex);
    mem_free(context);
}

static bool names_host(const SSL_CTX *ssl, struct bytes host)
{
    if (host.n == 0 || host.p[0] == '.') return false; /* OpenSSL reads a leading dot as any subdomain */
    X509 *certificate = SSL_CTX_get0_certificate(ssl);
    return certificate != NULL && X509_check_host(certificate, (const char *)host.p, host.n, 0, NULL) == 1;
}

bool tls_context_names_host(struct tls_context *context, struct bytes host)
{
    pthread_mutex_lock(&context->mutex);
    bool named = names_host(context->current, host);
    pthread_mutex_unlock(&context->mutex);
    return named || (context->public != NULL && tls_context_names_host(context->public, host));
}

bool tls_context_user(struct tls_context *context, struct tls_user *out)
{
    pthread_mutex_lock(&context->mutex);
    const X509 *certificate = SSL_CTX_get0_certificate(context->current);
    bool is_user = certificate != NULL && tls_certificate_user(certificate, out);
    pthread_mutex_unlock(&context->mutex);
    return is_user;
}

void tls_context_proxy_hashes(struct tls_context *context, struct buf *out)
{
    pthread_mutex_lock(&context->mutex);
    buf_put_bytes(out, buf_view(&context->proxy_hashes));
    pthread_mutex_unlock(&context->mutex);
}

SSL *tls_context_new_connection(struct tls_context *context)
{
    pthread_mutex_lock(&context->mutex);
    SSL *ssl = SSL_new(context->current);
    pthread_mutex_unlock(&context->mutex);
    ASSERT(ssl != NULL); /* out of memory, as in base/mem.h */
    return ssl;
}

/* ---- the public certificate ---- */

void tls_context_add_public(struct tls_context *context, struct tls_context *public)
{
    ASSERT(context->role == TLS_NODE && public->role == TLS_PUBLIC);
    ASSERT(context->public == NULL);
    context->public = public;
}

/* Both certificates may name a host. Cairn's commands trust only ca.crt, and list its authorities in their first message (RFC 8446,
 * 4.2.4), so they get the cluster's certificate. */
static bool wants_own_certificate(SSL *connection, struct bytes host)
{
    const SSL_CTX *own = SSL_get_SSL_CTX(connection);
    const STACK_OF(X509_NAME) *trusted = SSL_get0_peer_CA_list(connection), *ours = SSL_CTX_get_client_CA_list(own);
    for (int i = 0; i < sk_X509_NAME_num(trusted); i++)
        for (int k = 0; k < sk_X509_NAME_num(ours); k++)
            if (X509_NAME_cmp(sk_X509_NAME_value(trusted, i), sk_X509_NAME_value(ours, k)) == 0)
                return names_host(own, host);
    return false;
}

/* Only the certificate is replaced. The authorities that vouch for clients stay those of the node. */
static int choose_certificate(SSL *connection, void *ctx)
{
    SSL_CTX *public = ctx;
    const char *host = SSL_get_servername(connection, TLSEXT_NAMETYPE_host_name);
    if (host == NULL || !names_host(public, bytes_str(host)) || wants_own_certificate(connection, bytes_str(host)))
        return 1;
    STACK_OF(X509) *issuers = NULL;
    SSL_CTX_get0_chain_certs(public, &issuers);
    SSL_certs_clear(connection);
    return SSL_use_cert_and_key(connection, SSL_CTX_get0_certificate(public), SSL_CTX_get0_privatekey(public), issuers,
                                1);
}

SSL_CTX *tls_context_offer_public(struct tls_context *context, SSL *connection)
{
    if (context->public == NULL) return NULL;
    pthread_mutex_lock(&context->public->mutex);
    SSL_CTX *public = context->public->current;
    SSL_CTX_up_ref(public);
    pthread_mutex_unlock(&context->public->mutex);
    SSL_set_cert_cb(connection, choose_certificate, public);
    return public;
}
