/* scram.h - password verifiers, and both sides of SCRAM-SHA-256 (RFC 5802 and 7677). The server's side also has SHA-512,
 * and channel binding by tls-server-end-point (RFC 5929).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. Functions that take a password compute for milliseconds, so they do not belong on an event loop.
 * Errors:    ST_INVALID: a malformed message; ST_DENIED: a wrong proof; ST_CONFLICT: the channel binding has failed. */
#ifndef CAIRN_DATA_ACCESS_SCRAM_H
#define CAIRN_DATA_ACCESS_SCRAM_H

#include "base/bytes.h"
#include "base/status.h"

enum {
    SCRAM_KEY_BYTES = 32,
    SCRAM_SHA512_KEY_BYTES = 64,
    SCRAM_SALT_BYTES = 16,
    SCRAM_SALT_BYTES_MAX = 48,
    SCRAM_NONCE_BYTES = 18,
    SCRAM_ITERATIONS = 4096,
    SCRAM_ITERATIONS_MAX = 1000000,
    SCRAM_MESSAGE_BYTES_MAX = 1024,
};

struct scram_verifier {
    uint32_t iterations; /* 0: there is no password */
    uint8_t salt_size, salt[SCRAM_SALT_BYTES_MAX];
    uint8_t stored_key[SCRAM_KEY_BYTES], server_key[SCRAM_KEY_BYTES];
    struct {
        bool exists; /* not if the password came as a verifier, or was set before release 0.4.0 */
        uint8_t stored_key[SCRAM_SHA512_KEY_BYTES], server_key[SCRAM_SHA512_KEY_BYTES];
    } sha512;
};

enum scram_hash { SCRAM_SHA256, SCRAM_SHA512 };

/* Fills in one hash's keys of a verifier whose salt and iterations are set. */
void scram_derive(struct scram_verifier *verifier, enum scram_hash hash, struct bytes password);
/* PostgreSQL's notation, which psql's \password sends: SCRAM-SHA-256$ITERATIONS:SALT$STORED_KEY:SERVER_KEY. */
bool scram_verifier_parse(struct bytes text, struct scram_verifier *out);

enum scram_binding {
    SCRAM_BINDING_NOT_OFFERED,
    SCRAM_BINDING_DECLINED, /* the server has offered a mechanism with -PLUS, and the client has chosen one without */
    SCRAM_BINDING_CHOSEN,
};

/* One exchange. Zero it, and deinit it at the end. Each step appends its answer to `out`. */
struct scram {
    /* A server may set these three before the first step. */
    enum scram_hash hash;
    enum scram_binding binding;
    struct bytes
        certificate_hashes; /* with SCRAM_BINDING_CHOSEN: those to accept, each lp; the first step copies them */

    struct buf transcript; /* the RFC's AuthMessage */
    struct buf nonce;
    struct buf channels;               /* what the client's last message may have as "c=", each lp */
    uint8_t expected[SCRAM_KEY_BYTES]; /* the server's signature, on the client */
};
void scram_deinit(struct scram *exchange);

/* The user that a client's first message names. False if there is none, or it does not fit. */
bool scram_read_user(struct bytes message, char *out, size_t size);
enum status scram_server_first(struct scram *exchange, const struct scram_verifier *verifier,
                               const uint8_t random[SCRAM_NONCE_BYTES], struct bytes message, struct buf *out);
enum status scram_server_final(struct scram *exchange, const struct scram_verifier *verifier, struct bytes message,
                               struct buf *out);
void scram_client_first(struct scram *exchange, const uint8_t random[SCRAM_NONCE_BYTES], struct buf *out);
enum status scram_client_final(struct scram *exchange, struct bytes password, struct bytes message, struct buf *out);
enum status scram_client_verify(const struct scram *exchange, struct bytes message);

void secret_hmac(struct bytes key, struct bytes data, uint8_t out[SCRAM_KEY_BYTES]);
bool secret_equal(struct bytes a, struct bytes b); /* in a time that does not depend on the content */
bool secret_base64_get(struct bytes text, uint8_t *out, size_t max, size_t *out_size);

#endif
