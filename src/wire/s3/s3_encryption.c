/* s3_encryption.c - server-side encryption with AES256, which is true exactly while every node encrypts its disk.
 * SPDX-License-Identifier: Apache-2.0
 *
 * All objects are then encrypted whether or not a client asks, as at Amazon, so an object stores nothing about it. A bucket stores
 * that it was configured, and takes no objects once that can no longer be honoured. */
#include <inttypes.h>

#include "data/data.h"
#include "env/file_cipher.h"
#include "model/catalog/catalog_encryption.h"
#include "router/gate/gate.h"
#include "wire/s3/s3_internal.h"

#define HEADER    "x-amz-server-side-encryption"
#define ALGORITHM "AES256"
#define ROOT      "ServerSideEncryptionConfiguration"
#define DEFAULT   "ApplyServerSideEncryptionByDefault"
#define KMS_KEYS  "SSE-KMS, server-side encryption with keys of KMS"
#define OWN_KEYS  "SSE-C, server-side encryption with keys of the client"

enum { POLL_MS = 50, POLLS_MAX = 60 };

static struct gate *gate_of(const struct s3_request *r) { return data_gate(data_of(r->client.session)); }

static enum disk_encryption known_state(const struct s3_request *r, uint64_t *out_node)
{
    const struct catalog *catalog = gate_catalog(gate_of(r));
    *out_node = gate_self(gate_of(r));
    if (!data_key_in_use()) return DISKS_PLAIN;
    return catalog != NULL ? catalog_encryption(catalog, out_node) : DISKS_UNANNOUNCED;
}

/* ST_UNSUPPORTED unless all disks are encrypted. A node announces its kind a moment after it has joined, so this waits for that. */
static enum status require_encrypted_disks(struct s3_request *r)
{
    struct error *err = &r->client.err;
    uint64_t node;
    for (unsigned polls = 0; polls < POLLS_MAX; polls++) {
        enum disk_encryption state = known_state(r, &node);
        if (state == DISKS_ENCRYPTED) return ST_OK;
        if (state == DISKS_PLAIN)
            return error_set(err, ST_UNSUPPORTED,
                             "Server-side encryption needs --encryption-key-file on every node, and node %" PRIu64
                             " has none.",
                             node);
        enum status st = data_sleep(r->client.session, POLL_MS * NS_PER_MS, err);
        if (st != ST_OK) return st;
    }
    return error_set(err, ST_UNAVAILABLE, "Node %" PRIu64 " has not yet said whether it encrypts its disk.", node);
}

static enum status check_algorithm(struct s3_request *r, const char *algorithm, const char *code)
{
    if (s3_has_prefix(algorithm, "aws:")) return s3_unsupported(r, KMS_KEYS);
    if (s3_is(algorithm, ALGORITHM)) return require_encrypted_disks(r);
    return s3_fail(r, 400, code, "'%.40s' is no algorithm of server-side encryption.", algorithm);
}

/* ---- objects ---- */

bool s3_asks_for_encryption(const struct s3_request *r) { return s3_header(r, HEADER) != NULL; }

enum status s3_check_encryption(struct s3_request *r, enum s3_action action)
{
    struct bytes headers = r->head->headers;
    enum status st = ST_OK;
    uint64_t node;
    for (struct pair h; pairs_next(&headers, &h);)
        if ((s3_has_prefix(h.name, HEADER "-") && !s3_is(h.name, HEADER "-bucket-key-enabled")) ||
            s3_has_prefix(h.name, "x-amz-copy-source-server-side-encryption"))
            return s3_unsupported(r, strstr(h.name, "-customer-") != NULL ? OWN_KEYS : KMS_KEYS);
    if (s3_asks_for_encryption(r)) {
        st = check_algorithm(r, s3_header(r, HEADER), "InvalidArgument");
    } else if (action == S3_PUT && s3_setting(&r->target, SETTING_ENCRYPTION) != NULL) {
        st = require_encrypted_disks(r);
        if (st != ST_OK) return error_prefix(&r->client.err, st, "The bucket has an encryption configuration. ");
    }
    if (st == ST_OK && (action == S3_PUT || action == S3_GET) && known_state(r, &node) == DISKS_ENCRYPTED)
        http_transfer_header(r->transfer, HEADER, ALGORITHM);
    return st;
}

/* ---- buckets ---- */

enum status s3_get_encryption(struct s3_request *r)
{
    struct buf xml = {0};
    enum status st = require_encrypted_disks(r);
    if (st == ST_UNSUPPORTED) r->error_status = 404, r->error_code = ROOT "NotFoundError";
    if (st != ST_OK) return st;
    s3_xml_begin(&xml, ROOT);
    buf_printf(&xml, "<Rule><" DEFAULT "><SSEAlgorithm>" ALGORITHM "</SSEAlgorithm></" DEFAULT ">");
    s3_xml_flag(&xml, "BucketKeyEnabled", s3_is_true(s3_setting(&r->target, SETTING_ENCRYPTION)));
    s3_xml_close(&xml, "Rule");
    return s3_answer_xml(r, &xml, ROOT);
}

static enum status save_rule(struct s3_request *r, const struct s3_element *rule)
{
    const struct s3_element *by_default = rule != NULL ? s3_xml_child(rule, DEFAULT) : NULL;
    if (by_default == NULL) return s3_fail(r, 400, "MalformedXML", "There must be a Rule with " DEFAULT ".");
    enum status st = s3_xml_check(rule, DEFAULT " BucketKeyEnabled", "", &r->client.err);
    if (st == ST_OK) st = s3_xml_check(by_default, "SSEAlgorithm KMSMasterKeyID", "", &r->client.err);
    if (st != ST_OK) return s3_coded(r, st, "MalformedXML");
    const char *bucket_key = s3_or(s3_xml_child_text(rule, "BucketKeyEnabled"), "false");
    if (!s3_is_among(bucket_key, "true false"))
        return s3_fail(r, 400, "MalformedXML", "BucketKeyEnabled must be true or false.");
    if (*s3_or(s3_xml_child_text(by_default, "KMSMasterKeyID"), "") != 0) return s3_unsupported(r, KMS_KEYS);
    st = check_algorithm(r, s3_or(s3_xml_child_text(by_default, "SSEAlgorithm"), ""), "MalformedXML");
    return st == ST_OK ? s3_save_setting(r, SETTING_ENCRYPTION, bucket_key) : st;
}

enum status s3_put_encryption(struct s3_request *r)
{
    struct s3_element *root = NULL;
    enum status st = s3_receive_setting(r, ROOT, "Rule", &root);
    if (st == ST_OK) st = save_rule(r, root->first_child);
    s3_xml_free(root);
    return st;
}

enum status s3_delete_encryption(struct s3_request *r) { return s3_save_setting(r, SETTING_ENCRYPTION, NULL); }
