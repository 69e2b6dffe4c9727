/* s3_body.c - receives the bodies of S3 requests: decodes their framing, and checks their length and checksums.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <strings.h>

#include "base/hex.h"
#include "wire/s3/s3_chunked.h"
#include "wire/s3/s3_internal.h"

#define XML_BYTES_MAX ((size_t)4 << 20)

const struct s3_algorithm s3_algorithms[5] = {
    {DIGEST_CRC32, "CRC32", "x-amz-checksum-crc32", "ChecksumCRC32"},
    {DIGEST_CRC32C, "CRC32C", "x-amz-checksum-crc32c", "ChecksumCRC32C"},
    {DIGEST_CRC64NVME, "CRC64NVME", "x-amz-checksum-crc64nvme", "ChecksumCRC64NVME"},
    {DIGEST_SHA1, "SHA1", "x-amz-checksum-sha1", "ChecksumSHA1"},
    {DIGEST_SHA256, "SHA256", "x-amz-checksum-sha256", "ChecksumSHA256"},
};

const struct s3_algorithm *s3_algorithm_named(const char *name)
{
    for (size_t i = 0; name != NULL && i < ARRAY_COUNT(s3_algorithms); i++)
        if (strcasecmp(name, s3_algorithms[i].name) == 0) return &s3_algorithms[i];
    return NULL;
}

/* What a header says about the algorithm; NULL: nothing. */
static const char *algorithm_in(struct pair header)
{
    static const char prefix[] = "x-amz-checksum-";
    if (s3_is(header.name, "x-amz-checksum-algorithm")) return header.value;
    if (s3_is(header.name, "x-amz-trailer"))
        return strncasecmp(header.value, prefix, strlen(prefix)) == 0 ? header.value + strlen(prefix) : header.value;
    if (s3_is(header.name, "x-amz-checksum-mode") || s3_is(header.name, "x-amz-checksum-type")) return NULL;
    return s3_has_prefix(header.name, prefix) ? header.name + strlen(prefix) : NULL;
}

enum status s3_request_algorithm(struct s3_request *r, const struct s3_algorithm **out)
{
    const struct s3_algorithm *found = NULL;
    struct bytes headers = r->head->headers;
    for (struct pair h; pairs_next(&headers, &h);) {
        const char *name = algorithm_in(h);
        if (name == NULL) continue;
        const struct s3_algorithm *algorithm = s3_algorithm_named(name);
        if (algorithm == NULL)
            return s3_fail(r, 400, "InvalidRequest",
                           "The checksum '%.40s' is not supported; use CRC32, CRC32C, CRC64NVME, SHA1 or SHA256.",
                           name);
        if (found != NULL && found != algorithm)
            return s3_fail(r, 400, "InvalidRequest", "The request names two checksum algorithms.");
        found = algorithm;
    }
    *out = found != NULL ? found : s3_algorithm_named(s3_header(r, "x-amz-sdk-checksum-algorithm"));
    return ST_OK;
}

/* What a request says about its body. */
struct promise {
    bool chunked, has_length;
    uint64_t length;
    struct digest_value md5, sha256; /* size 0: none */
    const struct s3_algorithm *algorithm;
    struct s3_chunked decoder;
};

static enum status read_promise(struct s3_request *r, struct promise *p)
{
    const char *payload = s3_or(s3_header(r, "x-amz-content-sha256"), "UNSIGNED-PAYLOAD");
    const char *md5 = s3_header(r, "content-md5"), *decoded = s3_header(r, "x-amz-decoded-content-length");
    bool signed_chunks = s3_is(payload, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD") ||
                         s3_is(payload, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER");
    p->chunked = signed_chunks || s3_is(payload, "STREAMING-UNSIGNED-PAYLOAD-TRAILER");
    if (!p->chunked && !s3_is(payload, "UNSIGNED-PAYLOAD")) {
        p->sha256.size = 32;
        if (!hex_parse(bytes_str(payload), p->sha256.bytes, 32))
            return s3_fail(r, 400, "InvalidArgument", "x-amz-content-sha256 '%.70s' is not supported.", payload);
    }
    /* Without a signature SDKs send no x-amz-content-sha256, and announce the framing by these headers alone. */
    p->chunked = p->chunked || s3_header(r, "x-amz-trailer") != NULL ||
                 (decoded != NULL && strstr(s3_or(s3_header(r, "content-encoding"), ""), "aws-chunked") != NULL);
    if (signed_chunks && r->verified) p->decoder.signature = &r->signature;
    if (md5 != NULL && !digest_from_base64(DIGEST_MD5, bytes_str(md5), &p->md5))
        return s3_fail(r, 400, "InvalidDigest", "Content-MD5 is not the base64 form of 16 bytes.");
    p->has_length = p->chunked ? decoded != NULL : r->head->has_length && r->body.read == NULL;
    p->length = r->head->length;
    if (p->chunked && decoded != NULL && !s3_parse_count(decoded, &p->length))
        return s3_fail(r, 400, "InvalidArgument", "x-amz-decoded-content-length is not a number.");
    return ST_OK;
}

/* Gives an error of the connection or of the framing its S3 code. */
static enum status body_failed(struct s3_request *r, enum status st)
{
    r->error_status = st == ST_DENIED ? 403 : 400;
    r->error_code = st == ST_DENIED ? "SignatureDoesNotMatch" : st == ST_TIMEOUT ? "RequestTimeout" : "IncompleteBody";
    return st;
}

static enum status too_large(struct s3_request *r, uint64_t max)
{
    return s3_fail(r, 400, "EntityTooLarge", "The body of this request may have %" PRIu64 " bytes at most.", max);
}

static enum status pump_body(struct s3_request *r, struct promise *p, uint64_t max,
                             enum status (*sink)(void *ctx, struct bytes data), void *ctx)
{
    uint64_t total = 0;
    if (p->has_length && p->length > max) return too_large(r, max);
    for (;;) {
        struct bytes input, data;
        enum status st = r->body.read != NULL ? r->body.read(r->body.ctx, &input)
                                              : http_transfer_read(r->transfer, &input, &r->client.err);
        if (st != ST_OK) return r->body.read != NULL ? st : body_failed(r, st);
        if (input.n == 0) break;
        while (input.n > 0) {
            data = input;
            if (p->chunked) st = s3_chunked_step(&p->decoder, &input, &data, &r->client.err);
            else input.n = 0;
            if (st != ST_OK) return body_failed(r, st);
            total += data.n;
            st = total > max ? too_large(r, max) : sink(ctx, data);
            if (st != ST_OK) return st;
        }
    }
    enum status st = p->chunked ? s3_chunked_finish(&p->decoder, &r->client.err) : ST_OK;
    if (st != ST_OK) return body_failed(r, st);
    if (p->has_length && total != p->length)
        return s3_fail(r, 400, "IncompleteBody", "The body has %" PRIu64 " bytes, but %" PRIu64 " were announced.",
                       total, p->length);
    return ST_OK;
}

static bool differs(const struct digest_value *promised, struct digest_value computed)
{
    return promised->size != 0 && !bytes_equal(digest_view(promised), digest_view(&computed));
}

/* The AWS SDK for JavaScript signs a link before the body is known, and puts the checksum of no bytes into it. */
static bool is_of_unknown_body(const struct s3_request *r, const struct s3_algorithm *algorithm, const char *checksum)
{
    struct digest_value of_nothing = digest_of(algorithm->kind, BYTES_LIT(""));
    char text[DIGEST_BASE64_MAX];
    digest_base64(&of_nothing, text);
    return s3_is(checksum, text) && r->signature.presigned &&
           pairs_get(http_transfer_head(r->transfer)->headers, algorithm->header) == NULL;
}

/* `digest` gives a digest of the body. It is asked only for those that the request promises. */
static enum status check_promise(struct s3_request *r, const struct promise *p,
                                 struct digest_value (*digest)(const void *body, enum digest_kind kind),
                                 const void *body)
{
    const struct s3_algorithm *algorithm = p->algorithm;
    if (p->sha256.size != 0 && differs(&p->sha256, digest(body, DIGEST_SHA256)))
        return s3_fail(r, 400, "XAmzContentSHA256Mismatch", "The body does not match x-amz-content-sha256.");
    if (p->md5.size != 0 && differs(&p->md5, digest(body, DIGEST_MD5)))
        return s3_fail(r, 400, "BadDigest", "The body does not match Content-MD5.");
    bool in_trailer = s3_header(r, "x-amz-trailer") != NULL;
    if (!s3_is(p->decoder.trailer_name, in_trailer && algorithm != NULL ? algorithm->header : ""))
        return s3_fail(r, 400, "MalformedTrailerError",
                       "The body's trailer is not the one that x-amz-trailer announces.");
    if (algorithm == NULL) return ST_OK;
    const char *promised = in_trailer ? p->decoder.trailer_value : s3_header(r, algorithm->header);
    struct digest_value computed = digest(body, algorithm->kind);
    char text[DIGEST_BASE64_MAX];
    digest_base64(&computed, text);
    if (promised == NULL || s3_is(promised, text) || (!in_trailer && is_of_unknown_body(r, algorithm, promised)))
        return ST_OK;
    return s3_fail(r, 400, "BadDigest", "The body does not match its %s checksum.", algorithm->name);
}

/* ---- content ---- */

static struct digest_value digest_of_writer(const void *writer, enum digest_kind kind)
{
    return content_digest(writer, kind);
}

static void begin_upload(struct s3_request *r, struct layout layout, uint64_t bytes, struct s3_upload *upload)
{
    upload->writer = content_writer_new(&r->client, layout);
    if (upload->algorithm != NULL) content_want_digest(upload->writer, upload->algorithm->kind);
    s3_hold(r, (size_t)MIN(bytes, CONTENT_WRITER_BYTES));
}

static enum status finish_upload(struct s3_upload *upload)
{
    enum status st = content_finish(upload->writer, &upload->extent);
    if (st != ST_OK) return st;
    struct digest_value value = content_digest(upload->writer, DIGEST_MD5);
    hex_format(digest_view(&value), upload->etag);
    if (upload->algorithm == NULL) return ST_OK;
    value = content_digest(upload->writer, upload->algorithm->kind);
    digest_base64(&value, upload->checksum);
    return ST_OK;
}

enum status s3_receive_body(struct s3_request *r, struct layout layout, struct s3_upload *upload)
{
    struct promise p = {0};
    enum status st = read_promise(r, &p);
    if (st == ST_OK) st = s3_request_algorithm(r, &p.algorithm);
    if (st != ST_OK) return st;
    if (!r->head->has_length && !r->head->chunked)
        return s3_fail(r, 411, "MissingContentLength", "The request needs a Content-Length header.");
    if (upload->algorithm == NULL) upload->algorithm = p.algorithm;
    begin_upload(r, layout, p.has_length || (r->head->has_length && !p.chunked) ? p.length : UINT64_MAX, upload);
    if (p.algorithm != NULL) content_want_digest(upload->writer, p.algorithm->kind);
    if (p.sha256.size != 0) content_want_digest(upload->writer, DIGEST_SHA256);
    st = pump_body(r, &p, S3_OBJECT_BYTES_MAX, content_sink, upload->writer);
    if (st == ST_OK) st = finish_upload(upload);
    if (st == ST_OK) st = check_promise(r, &p, digest_of_writer, upload->writer);
    return st;
}

enum status s3_receive_copy(struct s3_request *r, struct layout layout, const struct file *source, uint64_t offset,
                            uint64_t length, struct s3_upload *upload)
{
    if (length > S3_OBJECT_BYTES_MAX)
        return s3_fail(r, 400, "InvalidRequest", "One request copies 5 GiB at most; copy a larger object in parts.");
    begin_upload(r, layout, length, upload);
    enum status st = content_stream(&r->client, source->extents, offset, length, content_sink, upload->writer);
    return st == ST_OK ? finish_upload(upload) : st;
}

/* ---- text and XML ---- */

struct text_body {
    struct buf *text;
    struct s3_request *request;
};

static enum status collect(void *ctx, struct bytes data)
{
    struct text_body *body = ctx;
    buf_put_bytes(body->text, data);
    s3_hold(body->request, body->text->n);
    return ST_OK;
}

static struct digest_value digest_of_buffer(const void *text, enum digest_kind kind)
{
    return digest_of(kind, buf_view(text));
}

enum status s3_receive_text(struct s3_request *r, size_t bytes_max, struct buf *out)
{
    struct promise p = {0};
    enum status st = read_promise(r, &p);
    /* The checksum headers of CompleteMultipartUpload are about the object, not about the XML. */
    if (st == ST_OK && s3_param(r, "uploadId") == NULL) st = s3_request_algorithm(r, &p.algorithm);
    if (st == ST_OK) st = pump_body(r, &p, bytes_max, collect, &(struct text_body){out, r});
    return st == ST_OK ? check_promise(r, &p, digest_of_buffer, out) : st;
}

struct xml_body {
    struct buf text;
    const char *root;
    uint64_t salt;
    struct s3_element *parsed;
    struct error *err;
    enum status status;
};

static void parse_xml(void *arg)
{
    struct xml_body *body = arg;
    body->status = s3_xml_parse(buf_view(&body->text), body->root, body->salt, &body->parsed, body->err);
}

enum status s3_receive_xml(struct s3_request *r, const char *root, bool optional, struct s3_element **out)
{
    struct xml_body body = {.root = root, .err = &r->client.err};
    enum status st = s3_receive_text(r, XML_BYTES_MAX, &body.text);
    if (st == ST_OK && (body.text.n != 0 || !optional)) {
        blob_random(&r->client, &body.salt, sizeof body.salt);
        blob_compute(&r->client, body.text.n, parse_xml, &body);
        st = s3_coded(r, body.status, "MalformedXML");
    }
    if (st == ST_OK) *out = body.parsed;
    buf_deinit(&body.text);
    return st;
}

enum status s3_receive_setting(struct s3_request *r, const char *root, const char *children, struct s3_element **out)
{
    enum status st = s3_receive_xml(r, root, false, out);
    return st == ST_OK ? s3_coded(r, s3_xml_check(*out, children, "", &r->client.err), "MalformedXML") : st;
}
