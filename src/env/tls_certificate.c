/* tls_certificate.c - makes a certificate authority and the certificates of nodes and users, with P-256 keys.
 * SPDX-License-Identifier: Apache-2.0 */
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>

#include "env/tls_internal.h"

enum { BACKDATE_S = 3600 /* for clocks that are behind */, SERIAL_BITS = 127, COMMON_NAME_MAX = 64 };

static bool add_name(X509 *certificate, const char *field, const char *value)
{
    return X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), field, MBSTRING_UTF8, (const uint8_t *)value,
                                      (int)strnlen(value, COMMON_NAME_MAX), -1, 0) == 1;
}

static bool add_extension(X509 *certificate, X509 *issuer, int name, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, name, value);
    bool added = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return added;
}

static bool begin(X509 *certificate, EVP_PKEY *key, unsigned days)
{
    BIGNUM *serial = BN_new();
    bool done = certificate != NULL && key != NULL && serial != NULL && X509_set_version(certificate, X509_VERSION_3) &&
                BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
                BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(certificate)) != NULL &&
                X509_gmtime_adj(X509_getm_notBefore(certificate), -BACKDATE_S) != NULL &&
                X509_time_adj_ex(X509_getm_notAfter(certificate), (int)days, 0, NULL) != NULL &&
                X509_set_pubkey(certificate, key) && add_name(certificate, "O", "Cairn");
    BN_free(serial);
    return done;
}

static void take_text(BIO *from, struct buf *out)
{
    char *text = NULL;
    long size = BIO_get_mem_data(from, &text);
    buf_put(out, text, (size_t)size);
}

static bool sign_and_encode(X509 *certificate, EVP_PKEY *key, X509 *issuer, EVP_PKEY *issuer_key,
                            struct tls_identity *out)
{
    BIO *certificate_text = BIO_new(BIO_s_mem()), *key_text = BIO_new(BIO_s_mem());
    bool done = certificate_text != NULL && key_text != NULL &&
                X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) &&
                add_extension(certificate, issuer, NID_subject_key_identifier, "hash") &&
                add_extension(certificate, issuer, NID_authority_key_identifier, "keyid") &&
                X509_sign(certificate, issuer_key, EVP_sha256()) > 0 &&
                PEM_write_bio_X509(certificate_text, certificate) &&
                PEM_write_bio_PrivateKey(key_text, key, NULL, NULL, 0, NULL, NULL);
    if (done) {
        take_text(certificate_text, &out->certificate);
        take_text(key_text, &out->key);
    }
    BIO_free(certificate_text);
    BIO_free(key_text);
    return done;
}

enum status tls_make_authority(unsigned days, struct tls_identity *out, struct error *err)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = X509_new();
    char name[COMMON_NAME_MAX];
    bool done = begin(certificate, key, days);
    if (done) { /* two authorities get different names, so that ca.crt can hold both during a change */
        const uint8_t *serial = ASN1_STRING_get0_data(X509_get0_serialNumber(certificate));
        snprintf(name, sizeof name, "Cairn authority %02x%02x%02x%02x", serial[1], serial[2], serial[3], serial[4]);
    }
    done = done && add_name(certificate, "CN", name) &&
           add_extension(certificate, certificate, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
           add_extension(certificate, certificate, NID_key_usage, "critical,keyCertSign,cRLSign") &&
           sign_and_encode(certificate, key, certificate, key, out);
    X509_free(certificate);
    EVP_PKEY_free(key);
    return done ? ST_OK : error_set(err, ST_IO, "the authority can't be made: %s", tls_last_error());
}

static enum status list_hosts(const char *const *hosts, size_t count, struct buf *out, struct error *err)
{
    static const char name_characters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.*";
    for (size_t i = 0; i < count; i++) {
        ASN1_OCTET_STRING *address = a2i_IPADDRESS(hosts[i]);
        bool is_address = address != NULL;
        ASN1_OCTET_STRING_free(address);
        size_t length = strlen(hosts[i]);
        if (!is_address &&
            (length == 0 || length > 253 || hosts[i][0] == '.' || strspn(hosts[i], name_characters) != length))
            return error_set(err, ST_INVALID, "'%.80s' is neither a host name nor an IP address (give no port)",
                             hosts[i]);
        buf_printf(out, "%s%s:%s", i != 0 ? "," : "", is_address ? "IP" : "DNS", hosts[i]);
    }
    buf_put_u8(out, 0);
    return ST_OK;
}

struct profile {
    const char *unit, *name, *usage;
    const char *hosts; /* NULL: none */
};

static enum status issue(const struct tls_identity *authority, struct profile profile, unsigned days,
                         struct tls_identity *out, struct error *err)
{
    BIO *issuer_text = BIO_new_mem_buf(authority->certificate.p, (int)authority->certificate.n);
    BIO *issuer_key_text = BIO_new_mem_buf(authority->key.p, (int)authority->key.n);
    X509 *issuer = issuer_text != NULL ? PEM_read_bio_X509(issuer_text, NULL, NULL, "") : NULL;
    EVP_PKEY *issuer_key = issuer_key_text != NULL ? PEM_read_bio_PrivateKey(issuer_key_text, NULL, NULL, "") : NULL;
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = X509_new();
    enum status st = ST_OK;
    if (issuer == NULL || issuer_key == NULL || X509_check_private_key(issuer, issuer_key) != 1)
        st = error_set(err, ST_INVALID, "the authority's certificate and key are not a matching pair in PEM format");
    if (st == ST_OK &&
        !(begin(certificate, key, days) && add_name(certificate, "OU", profile.unit) &&
          add_name(certificate, "CN", profile.name) &&
          add_extension(certificate, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
          add_extension(certificate, issuer, NID_key_usage, "critical,digitalSignature") &&
          add_extension(certificate, issuer, NID_ext_key_usage, profile.usage) &&
          (profile.hosts == NULL || add_extension(certificate, issuer, NID_subject_alt_name, profile.hosts)) &&
          sign_and_encode(certificate, key, issuer, issuer_key, out)))
        st = error_set(err, ST_IO, "the certificate can't be made: %s", tls_last_error());
    X509_free(certificate);
    X509_free(issuer);
    EVP_PKEY_free(key);
    EVP_PKEY_free(issuer_key);
    BIO_free(issuer_text);
    BIO_free(issuer_key_text);
    return st;
}

enum status tls_make_node(const struct tls_identity *authority, const char *const *hosts, size_t host_count,
                          unsigned days, struct tls_identity *out, struct error *err)
{
    ASSERT(host_count > 0);
    struct buf names = {0};
    enum status st = list_hosts(hosts, host_count, &names, err);
    struct profile profile = {TLS_NODE_UNIT, hosts[0], "serverAuth,clientAuth", (const char *)names.p};
    if (st == ST_OK) st = issue(authority, profile, days, out, err);
    buf_deinit(&names);
    return st;
}

enum status tls_make_user(const struct tls_identity *authority, const char *name, unsigned days,
                          struct tls_identity *out, struct error *err)
{
    ASSERT(strlen(name) <= COMMON_NAME_MAX);
    return issue(authority, (struct profile){"cairn-user", name, "clientAuth"}, days, out, err);
}
