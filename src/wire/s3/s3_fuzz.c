/* s3_fuzz.c - any bytes as each of the things that an S3 or WebHDFS request carries.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "blob/files/names.h"
#include "wire/hdfs/hdfs.h"
#include "wire/http/http_text.h"
#include "wire/s3/s3_chunked.h"
#include "wire/s3/s3_text.h"
#include "wire/s3/s3_xml.h"

static enum status decode_chunked(struct bytes body, size_t piece_bytes, struct buf *out)
{
    struct s3_chunked decoder = {0};
    enum status st = ST_OK;
    for (size_t at = 0; st == ST_OK && at < body.n; at += piece_bytes) {
        struct bytes input = bytes_of(body.p + at, MIN(piece_bytes, body.n - at)), data;
        while (st == ST_OK && input.n > 0) {
            st = s3_chunked_step(&decoder, &input, &data, NULL);
            buf_put_bytes(out, data);
        }
    }
    return st == ST_OK ? s3_chunked_finish(&decoder, NULL) : st;
}

static void as_chunked_body(struct bytes body)
{
    struct buf at_once = {0}, by_byte = {0};
    enum status st = decode_chunked(body, body.n, &at_once);
    ASSERT(decode_chunked(body, 1, &by_byte) == st && bytes_equal(buf_view(&at_once), buf_view(&by_byte)));
    buf_deinit(&at_once);
    buf_deinit(&by_byte);
}

/* Text that is written into XML reads back as itself, or is refused for a character that XML 1.0 lacks. */
static void as_xml(struct bytes document, const char *text)
{
    struct s3_element *root = NULL;
    struct buf written = {0};
    s3_xml_parse(document, "Delete", 1, &root, NULL);
    s3_xml_free(root);
    s3_xml_text(&written, "Key", text);
    if (s3_xml_parse(buf_view(&written), "Key", 1, &root, NULL) == ST_OK) {
        ASSERT(root->first_child == NULL && (name_check_path(text, NULL) != ST_OK || strcmp(root->text, text) == 0));
        s3_xml_free(root);
    }
    buf_deinit(&written);
}

static void as_signature(const char *text, bool in_query)
{
    struct buf params = {0}, headers = {0};
    struct s3_signature signature;
    pairs_put(&headers, "date", "Sat, 26 Dec 2026 16:57:05 GMT");
    pairs_put(&headers, in_query ? "host" : "authorization", text);
    struct http_head head = {"GET", "/b", "/b", in_query ? text : "", buf_view(&headers)};
    if (http_query_pairs(bytes_str(head.query), &params, NULL) == ST_OK &&
        s3_signature_parse(&head, buf_view(&params), &signature, NULL) == ST_OK && signature.kind != S3_ANONYMOUS)
        ASSERT(!s3_signature_verify(&signature, &head, buf_view(&params), "no client has this secret"));
    buf_deinit(&params);
    buf_deinit(&headers);
}

static void as_text(const char *text)
{
    uint64_t offset, length;
    struct buf path = {0};
    if (s3_parse_range(text, 1000, &offset, &length) == S3_RANGE_OK)
        ASSERT(length > 0 && offset < 1000 && length <= 1000 - offset);
    s3_parse_time(text, &offset);
    s3_etag_listed(text, "etag");
    name_check_bucket(text, NULL);
    if (hdfs_split_path(text, &path, NULL) == ST_OK) {
        struct bytes list = buf_view(&path);
        struct pair name;
        ASSERT(pairs_next(&list, &name) && list.n == 0 && strchr(name.name, '/') == NULL);
        ASSERT(name.value[0] != '/' && strstr(name.value, "//") == NULL && strstr(name.value, "/../") == NULL);
    }
    buf_deinit(&path);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = mem_zalloc(size + 1);
    if (size != 0) memcpy(text, data, size);
    as_chunked_body(bytes_of(data, size));
    as_xml(bytes_of(data, size), text);
    as_signature(text, false);
    as_signature(text, true);
    as_text(text);
    mem_free(text);
    return 0;
}
