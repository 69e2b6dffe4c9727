/* tls.h - TLS on the streams of the real environment, by OpenSSL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    encrypts a stream in place, so that its owner reads and writes as before. A failed handshake is the
 *             stream's `closed` event, with ST_DENIED and the reason.
 * Files:      a directory holds ca.crt (the authorities to trust), tls.crt (this side's chain) and tls.key, all in PEM.
 * Nodes:      a peer is a node if ca.crt vouches for its certificate and the subject has OU=cairn-node. Nodes do not
 *             check each other's host names, because all nodes have the same rights. Clients do check them.
 * Users:      any other valid certificate names a user, by its one common name. A node's directory may also hold
 *             users-ca.crt, with authorities that vouch for users and never for nodes.
 * Proxies:    it may also hold proxies.crt, with the certificates of proxies that end clients' TLS. Only channel binding uses them.
 * Public:     a node may have a second certificate, of a public authority, for the clients that ask for one of its names
 *             (SNI). Nodes ask for no name, so they never see it.
 * Threading:  a context may be used and reloaded from any thread. */
#ifndef CAIRN_ENV_TLS_H
#define CAIRN_ENV_TLS_H

#include "env/env.h"

#define TLS_AUTHORITY_FILE       "ca.crt"
#define TLS_CERTIFICATE_FILE     "tls.crt"
#define TLS_KEY_FILE             "tls.key"
#define TLS_USERS_AUTHORITY_FILE "users-ca.crt"
#define TLS_PROXIES_FILE         "proxies.crt"
#define TLS_NODE_UNIT            "cairn-node"

struct tls_context;

enum tls_role {
    TLS_NODE,               /* needs all three files; accepts clients and nodes, and connects only to nodes */
    TLS_CLIENT,             /* needs ca.crt, or without a directory uses the system's authorities */
    TLS_CLIENT_CERTIFICATE, /* the same, and presents tls.crt if it and its key can be read */
    TLS_CLIENT_OF_FILE,     /* as TLS_CLIENT, but in place of a directory it is given the file of the authorities */
    TLS_CLIENT_UNVERIFIED,  /* needs no files, and accepts any server */
    TLS_PUBLIC,             /* needs tls.crt and tls.key; it serves only through tls_context_add_public */
};

/* Reads the files, so it blocks. The error names the file and what is wrong with it. */
enum status tls_context_open(const char *directory, enum tls_role role, struct tls_context **out, struct error *err);
void tls_context_close(struct tls_context *context); /* NULL is fine; streams that use it keep working */
/* Gives a node's context a second certificate, and closes that with it. Call it before other threads use the context. */
void tls_context_add_public(struct tls_context *context, struct tls_context *public);
struct tls_context *tls_context_public(const struct tls_context *context); /* or NULL; it is reloaded by itself */
/* Reads the files again, and uses them for new connections if they have changed and are valid. Each change is reported
 * once, by *out_changed or by the error. Blocks; one caller at a time. */
enum status tls_context_reload(struct tls_context *context, bool *out_changed, struct error *err);
/* When the certificate in use or one of its issuers, or the public one, expires, in milliseconds since 1970. */
uint64_t tls_context_expiry_ms(const struct tls_context *context);
/* When one of them has only a fifth of its life left, or 30 days if that is less. Tools renew at a third, so they have failed then. */
uint64_t tls_context_overdue_ms(const struct tls_context *context);
/* Whether the certificate in use, or the public one, is valid for this host name, by a wildcard too. */
bool tls_context_names_host(struct tls_context *context, struct bytes host);

/* Makes every later env_connect of this process use TLS. Call it before other threads start. NULL ends that. */
void tls_use_for_connections(struct tls_context *context);
/* As env_connect, but with this context whatever the process uses. NULL connects without TLS. */
struct env_stream *tls_connect(struct env_loop *loop, struct tls_context *context, const char *address,
                               const struct env_stream_events *events, void *ctx,
                               void (*connected)(struct env_stream *s, void *ctx, enum status st));
/* As env_connect, in the simulator too, but without TLS whatever the process uses. */
struct env_stream *tls_connect_plain(struct env_loop *loop, const char *address, const struct env_stream_events *events,
                                     void *ctx, void (*connected)(struct env_stream *s, void *ctx, enum status st));
/* Starts the client's side of the handshake on an open stream. A `host` that is no IP address is sent as the server name.
 * With `checks_host`, the certificate must name it. */
void tls_start(struct env_stream *s, struct tls_context *context, const char *host, bool checks_host);
/* Starts the server's side of the handshake. `first` holds the bytes that were read from the stream so far. */
void tls_accept(struct env_stream *s, struct tls_context *context, struct bytes first);

enum tls_state {
    TLS_PLAIN,
    TLS_AWAITS_HELLO, /* a server lacks the rest of the client's first message */
    TLS_HANDSHAKING,
    TLS_ENCRYPTED,
    TLS_FROM_NODE,
};
enum tls_state tls_stream_state(const struct env_stream *s); /* of any stream, simulated ones too */

/* For channel binding: appends the hashes (RFC 5929, 4.1) of the certificates that the client may have seen, each lp. They are the one
 * that this server has presented, and those of proxies.crt. Appends nothing without TLS, or if the signature of the former has no
 * hash, as with Ed25519. */
void tls_stream_certificate_hashes(const struct env_stream *s, struct buf *out);

struct tls_user {
    char name[65];     /* the common name */
    char subject[512]; /* as in RFC 2253; empty if it is longer */
};
/* NULL unless the stream's client has presented a user's certificate. Valid while the stream is open. */
const struct tls_user *tls_stream_user(const struct env_stream *s);
/* False unless the certificate that this side presents is a user's. */
bool tls_context_user(struct tls_context *context, struct tls_user *out);

/* ---- making certificates ---- */

struct tls_identity {
    struct buf certificate, key; /* PEM; the caller deinits them */
};
enum status tls_make_authority(unsigned days, struct tls_identity *out, struct error *err);
/* A node's certificate for these host names and IP addresses. */
enum status tls_make_node(const struct tls_identity *authority, const char *const *hosts, size_t host_count,
                          unsigned days, struct tls_identity *out, struct error *err);
/* A user's certificate, which no server can use. */
enum status tls_make_user(const struct tls_identity *authority, const char *name, unsigned days,
                          struct tls_identity *out, struct error *err);

#endif
