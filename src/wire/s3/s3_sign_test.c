/* s3_sign_test.c - signatures that boto3 made, and the signed chunks of the example in the S3 API reference.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "wire/http/http_text.h"
#include "wire/s3/s3_chunked.h"

#define SECRET       "test-secret"
#define EMPTY_SHA256 "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
#define V4_HEADERS                                                              \
    "x-amz-date\0"                                                              \
    "20261226T165705Z\0x-amz-content-sha256\0" EMPTY_SHA256 "\0authorization\0" \
    "AWS4-HMAC-SHA256 Credential=test/20261226/us-east-1/s3/aws4_request, "
#define HOST \
    "host\0" \
    "127.0.0.1:7000\0"
#define PUT_EXTRA                       \
    "x-amz-meta-k\0x  y\0content-md5\0" \
    "1B2M2Y8AsgTpgAmY7PhCfg==\0"
#define V2_DATE "date\0Sat, 26 Dec 2026 16:57:05 GMT\0"

static bool verifies(struct http_head head, const char *secret, struct s3_signature *s)
{
    struct buf params = {0};
    assert_int_equal(http_query_pairs(bytes_str(head.query), &params, NULL), ST_OK);
    assert_int_equal(s3_signature_parse(&head, buf_view(&params), s, NULL), ST_OK);
    bool good = s3_signature_verify(s, &head, buf_view(&params), secret);
    buf_deinit(&params);
    return good;
}

static void test_a_signature_holds_for_its_request_alone(void **state)
{
    const struct http_head requests[] = {
        {"PUT", "/b/a b+ü", "/b/a%20b%2B%C3%BC", "",
         BYTES_LIT(HOST PUT_EXTRA V4_HEADERS
                   "SignedHeaders=content-md5;host;x-amz-content-sha256;x-amz-date;x-amz-meta-k, "
                   "Signature=8ca8c57a0dfdba8670183cfe25ae99f6037f39eb2271f60a0bf219ed6ea3cfb8\0")},
        {"GET", "/b", "/b", "uploads&prefix=a%2F%20b",
         BYTES_LIT(HOST V4_HEADERS "SignedHeaders=host;x-amz-content-sha256;x-amz-date, "
                                   "Signature=bf237067bb89111999cc828299e1d0e9081336365cadd5c3c138344da3b44bd1\0")},
        {"GET", "/b/k~", "/b/k%7E",
         "response-content-type=a%2Fb&X-Amz-Algorithm=AWS4-HMAC-SHA256&"
         "X-Amz-Credential=test%2F20261226%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=20261226T165705Z&X-Amz-Expires=3600&"
         "X-Amz-SignedHeaders=host&X-Amz-Signature=894c5dfd2c19bb37b7779c681d417a368dcda13053933972733c0fa75580425b",
         BYTES_LIT(HOST)},
        {"PUT", "/b/a b+ü", "/b/a%20b%2B%C3%BC", "",
         BYTES_LIT(HOST PUT_EXTRA V2_DATE "authorization\0AWS test:vrDyuwbGmu3XdH99gDc4naZAfqY=\0")},
        {"GET", "/b", "/b", "uploads&prefix=a%2F%20b",
         BYTES_LIT(HOST "date\0Sat, 26 Dec 2026 17:02:20 GMT\0authorization\0AWS test:SES+exHBLmqMQ/JPKrKK3IVDKyg=\0")},
        {"GET", "/b/k~", "/b/k~",
         "response-content-type=a%2Fb&AWSAccessKeyId=test&Signature=OUY9Q4onnAKrfSuXECpqYNe5OhQ%3D&Expires=1798307825",
         BYTES_LIT(HOST)},
    };
    for (size_t i = 0; i < ARRAY_COUNT(requests); i++) {
        struct s3_signature s;
        struct http_head other = requests[i];
        struct buf headers = {0};
        if (!verifies(requests[i], SECRET, &s)) fail_msg("request %zu", i);
        assert_string_equal(s.key, "test");
        assert_in_range(s.presigned ? s.expires_s - 3600 : s.signed_s, 1798304225, 1798304540);
        assert_false(verifies(requests[i], "another-secret", &s));
        other.method = "DELETE";
        assert_false(verifies(other, SECRET, &s));
        other = requests[i];
        other.path = other.raw_path = "/b/other";
        assert_false(verifies(other, SECRET, &s));
        other = requests[i];
        buf_put_bytes(&headers, other.headers);
        pairs_put(&headers, "x-amz-copy-source", "b/private");
        other.headers = buf_view(&headers);
        assert_false(verifies(other, SECRET, &s));
        buf_deinit(&headers);
    }
}

static enum status decode_example(struct bytes body, size_t piece_bytes)
{
    const struct http_head head = {
        "PUT", "/examplebucket/chunkObject.txt", "/examplebucket/chunkObject.txt", "",
        BYTES_LIT("host\0s3.amazonaws.com\0content-encoding\0aws-chunked\0"
                  "x-amz-content-sha256\0STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER\0x-amz-date\0"
                  "20130524T000000Z\0"
                  "x-amz-decoded-content-length\0"
                  "66560\0x-amz-storage-class\0REDUCED_REDUNDANCY\0"
                  "x-amz-trailer\0x-amz-checksum-crc32c\0"
                  "authorization\0AWS4-HMAC-SHA256 Credential=example/20130524/us-east-1/s3/aws4_request,"
                  "SignedHeaders=content-encoding;host;x-amz-content-sha256;x-amz-date;x-amz-decoded-content-length;"
                  "x-amz-storage-class;x-amz-trailer,"
                  "Signature=106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e\0")};
    struct s3_signature s;
    struct s3_chunked decoder = {.signature = &s};
    size_t total = 0;
    enum status st = ST_OK;
    assert_true(verifies(head, "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", &s));
    for (size_t at = 0; st == ST_OK && at < body.n; at += piece_bytes) {
        struct bytes input = bytes_of(body.p + at, MIN(piece_bytes, body.n - at)), data;
        for (; st == ST_OK && input.n > 0; total += data.n) st = s3_chunked_step(&decoder, &input, &data, NULL);
    }
    if (st == ST_OK) st = s3_chunked_finish(&decoder, NULL);
    if (st == ST_OK) assert_int_equal(total, 66560);
    if (st == ST_OK) assert_string_equal(decoder.trailer_value, "sOO8/Q==");
    return st;
}

static void test_signed_chunks_and_their_trailer(void **state)
{
    struct buf body = {0};
    buf_printf(&body, "10000;chunk-signature=b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2\r\n");
    memset(buf_extend(&body, 65536), 'a', 65536);
    buf_printf(&body, "\r\n400;chunk-signature=1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7\r\n");
    memset(buf_extend(&body, 1024), 'a', 1024);
    size_t before_last = body.n + 2;
    buf_printf(&body, "\r\n0;chunk-signature=2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992\r\n"
                      "x-amz-checksum-crc32c:sOO8/Q==\r\n");
    size_t before_signature = body.n;
    buf_printf(&body,
               "x-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n\r\n");
    for (size_t piece = 1; piece < 2 * body.n; piece *= 7)
        assert_int_equal(decode_example(buf_view(&body), piece), ST_OK);
    assert_int_equal(decode_example(bytes_of(body.p, before_last), 999), ST_INVALID);
    assert_int_equal(decode_example(bytes_of(body.p, before_signature), 999), ST_DENIED);
    body.p[before_signature - 6] ^= 1;
    assert_int_equal(decode_example(buf_view(&body), 999), ST_DENIED);
    body.p[before_signature - 6] ^= 1;
    body.p[66000] ^= 1;
    assert_int_equal(decode_example(buf_view(&body), 999), ST_DENIED);
    buf_deinit(&body);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_signature_holds_for_its_request_alone),
                                       cmocka_unit_test(test_signed_chunks_and_their_trailer)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
