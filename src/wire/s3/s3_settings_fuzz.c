/* s3_settings_fuzz.c - any bytes as a bucket policy, CORS rules, lifecycle rules, notification rules, a form and its policy.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/base64.h"
#include "blob/files/lifecycle.h"
#include "data/access/scram.h"
#include "wire/s3/s3_cors.h"
#include "wire/s3/s3_events.h"
#include "wire/s3/s3_form.h"
#include "wire/s3/s3_policy.h"
#include "wire/s3/s3_rules.h"
#include "wire/s3/s3_sign.h"
#include "wire/s3/s3_text.h"

/* A policy that was accepted can be read again when it is stored. */
static void as_policy(struct bytes document, const char *text)
{
    struct arena arena = {0};
    struct s3_policy *policy;
    struct s3_facts facts = {"s3:GetObject",
                             "b",
                             "home/ann/é",
                             "ann",
                             "10.1.2.3",
                             text,
                             .prefix = "home/",
                             .max_keys = "7",
                             .existing_tags = BYTES_LIT("a\0b\0")};
    if (s3_policy_parse(document, "b", &arena, &policy, NULL) == ST_OK) {
        enum s3_verdict verdict = s3_policy_judge(policy, &facts);
        ASSERT(s3_policy_parse(bytes_str(text), NULL, &arena, &policy, NULL) == ST_OK);
        ASSERT(s3_policy_judge(policy, &facts) == verdict);
        s3_policy_is_public(policy);
    }
    arena_deinit(&arena);
}

/* Reads the rules and writes them as XML again. False: they are refused. */
static bool rewrite(struct bytes document, bool of_cors, struct buf *xml)
{
    const char *root_name = of_cors ? "CORSConfiguration" : "LifecycleConfiguration", *code;
    struct s3_element *root = NULL;
    struct buf rules = {0};
    struct lifecycle_rule rule;
    enum status st = s3_xml_parse(document, root_name, 1, &root, NULL);
    if (st == ST_OK) st = of_cors ? s3_cors_parse(root, &rules, NULL) : s3_rules_parse(root, &rules, &code, NULL);
    s3_xml_begin(xml, root_name);
    if (st == ST_OK && of_cors) {
        s3_cors_put_xml((const char *)rules.p, xml);
        s3_cors_find((const char *)rules.p, &(struct cors_request){"https://a.test", "GET", "x-a, ,b"});
    } else if (st == ST_OK) {
        s3_rules_put_xml(buf_view(&rules), xml);
        lifecycle_due_ms(buf_view(&rules), 86400000,
                         &(struct lifecycle_subject){SUBJECT_CURRENT, "a/b", &(struct file){.size = 5}}, &rule);
    }
    s3_xml_close(xml, root_name);
    s3_xml_free(root);
    buf_deinit(&rules);
    return st == ST_OK;
}

/* What a client reads back, it can put again. */
static void as_rules(struct bytes document, bool of_cors)
{
    struct buf first = {0}, second = {0};
    if (rewrite(document, of_cors, &first))
        ASSERT(rewrite(buf_view(&first), of_cors, &second) && bytes_equal(buf_view(&first), buf_view(&second)));
    buf_deinit(&first);
    buf_deinit(&second);
}

/* As rewrite, for notifications. */
static bool rewrite_events(struct bytes document, struct buf *xml)
{
    struct s3_element *root = NULL;
    struct buf rules = {0};
    struct event_rule rule = {0};
    enum status st = s3_xml_parse(document, "NotificationConfiguration", 1, &root, NULL);
    if (st == ST_OK) st = s3_events_parse(root, "author", &rules, NULL);
    s3_xml_begin(xml, "NotificationConfiguration");
    if (st == ST_OK) s3_events_put_xml((const char *)rules.p, xml);
    if (st == ST_OK) s3_events_find((const char *)rules.p, "ObjectCreated:Put", "in/a.jpg", &rule);
    s3_xml_close(xml, "NotificationConfiguration");
    s3_xml_free(root);
    buf_deinit(&rules);
    buf_deinit(&rule.row);
    return st == ST_OK;
}

static void as_events(struct bytes document, const char *text)
{
    struct buf first = {0}, second = {0};
    if (rewrite_events(document, &first))
        ASSERT(rewrite_events(buf_view(&first), &second) && bytes_equal(buf_view(&first), buf_view(&second)));
    s3_events_put_xml(text, &first);
    buf_deinit(&first);
    buf_deinit(&second);
}

/* Appends the fields and the file. False: the form is refused, or does not end. */
static bool read_form(struct bytes body, size_t piece_bytes, struct buf *out)
{
    struct s3_form form;
    struct s3_signature signature;
    enum status st = s3_form_init(&form, "multipart/form-data; boundary=x", NULL);
    for (size_t at = 0; st == ST_OK && at < body.n; at += piece_bytes) {
        st = s3_form_feed(&form, bytes_of(body.p + at, MIN(piece_bytes, body.n - at)), NULL);
        buf_put_bytes(out, s3_form_take(&form));
    }
    buf_put_bytes(out, buf_view(&form.fields));
    if (s3_signature_parse_form(buf_view(&form.fields), &signature, NULL) == ST_OK && signature.kind != S3_ANONYMOUS)
        ASSERT(!s3_signature_verify_form(&signature, "policy", "no client has this secret"));
    bool ended = form.state == FORM_ENDED;
    s3_form_deinit(&form);
    return ended;
}

static void as_form(struct bytes body, const char *text)
{
    struct buf at_once = {0}, by_byte = {0}, encoded = {0};
    struct form_limits limits;
    struct s3_form form;
    bool ended = read_form(body, body.n, &at_once);
    ASSERT(read_form(body, 1, &by_byte) == ended && bytes_equal(buf_view(&at_once), buf_view(&by_byte)));
    s3_form_init(&form, text, NULL);
    s3_form_deinit(&form);
    if (body.n != 0) base64_encode(body, &encoded);
    buf_put_u8(&encoded, 0);
    s3_form_check_policy((const char *)encoded.p, BYTES_LIT("bucket\0b\0key\0up/a\0content-type\0a/b, c\0"), 1, &limits,
                         NULL);
    s3_form_check_policy(text, BYTES_LIT(""), 1, &limits, NULL);
    buf_deinit(&at_once);
    buf_deinit(&by_byte);
    buf_deinit(&encoded);
}

static void as_time(const char *text)
{
    uint64_t ms, again_ms;
    char written[32];
    if (!s3_parse_iso_time(text, &ms)) return;
    s3_format_exact_time(ms, written);
    ASSERT(s3_parse_iso_time(written, &again_ms) && again_ms == ms);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct buf copy = {0};
    const char *text = s3_terminated(input, &copy);
    as_policy(input, text);
    as_rules(input, true);
    as_rules(input, false);
    as_events(input, text);
    as_form(input, text);
    as_time(text);
    buf_deinit(&copy);
    return 0;
}
