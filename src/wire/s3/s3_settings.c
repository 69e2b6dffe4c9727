/* s3_settings.c - the settings of a bucket: policy, public access, ownership, CORS, versioning and lifecycle rules.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each is an attribute of the bucket's row, which every request reads, so a change applies on all nodes at once. */
#include "blob/cold/cold_place.h"
#include "blob/files/expiry.h"
#include "data/data.h"
#include "router/gate/gate.h"
#include "wire/http/http_text.h"
#include "wire/s3/s3_cors.h"
#include "wire/s3/s3_internal.h"
#include "wire/s3/s3_rules.h"

enum status s3_save_setting(struct s3_request *r, const char *name, const char *value)
{
    enum status st = bucket_configure(&r->client, r->name.bucket, name, value);
    return st == ST_OK ? s3_answer_empty(r, value == NULL || s3_is(name, BUCKET_POLICY) ? 204 : 200) : st;
}

enum status s3_delete_policy(struct s3_request *r) { return s3_save_setting(r, BUCKET_POLICY, NULL); }
enum status s3_delete_public_block(struct s3_request *r) { return s3_save_setting(r, SETTING_PUBLIC_BLOCK, NULL); }
enum status s3_delete_ownership(struct s3_request *r) { return s3_save_setting(r, SETTING_OWNERSHIP, NULL); }
enum status s3_delete_cors(struct s3_request *r) { return s3_save_setting(r, SETTING_CORS, NULL); }
enum status s3_delete_lifecycle(struct s3_request *r) { return s3_save_setting(r, BUCKET_LIFECYCLE, NULL); }

/* ---- the policy ---- */

enum status s3_get_policy(struct s3_request *r)
{
    const char *policy = s3_setting(&r->target, BUCKET_POLICY);
    if (policy == NULL) return s3_fail(r, 404, "NoSuchBucketPolicy", "The bucket has no policy.");
    http_transfer_answer(r->transfer, 200, "application/json", bytes_str(policy));
    return ST_OK;
}

enum status s3_put_policy(struct s3_request *r)
{
    struct buf text = {0};
    struct s3_policy *policy = NULL;
    if (s3_is_true(s3_header(r, "x-amz-confirm-remove-self-bucket-access")))
        return s3_unsupported(r, "a policy that keeps administrators from changing it");
    enum status st = s3_receive_text(r, 4 * S3_JSON_BYTES_MAX, &text);
    if (st == ST_OK)
        st = s3_coded(r, s3_policy_parse(buf_view(&text), r->name.bucket, &r->arena, &policy, &r->client.err),
                      "MalformedPolicy");
    if (st == ST_OK && s3_blocks(&r->target, BLOCK_PUBLIC_POLICY) && s3_policy_is_public(policy))
        st = s3_fail(
            r, 403, "AccessDenied",
            "The bucket blocks public policies (BlockPublicPolicy). An administrator can open it with DeletePublicAccessBlock.");
    buf_put_u8(&text, 0);
    if (st == ST_OK) st = s3_save_setting(r, BUCKET_POLICY, (const char *)text.p);
    buf_deinit(&text);
    return st;
}

enum status s3_get_policy_status(struct s3_request *r)
{
    const struct s3_target *t = &r->target;
    struct buf xml = {0};
    s3_xml_begin(&xml, "PolicyStatus");
    s3_xml_flag(&xml, "IsPublic",
                s3_setting(t, ATTRIBUTE_ACL) != NULL || (t->policy != NULL && s3_policy_is_public(t->policy)));
    return s3_answer_xml(r, &xml, "PolicyStatus");
}

/* ---- public access and ownership ---- */

static const char *const block_names[BLOCK_COUNT] = {"BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy",
                                                     "RestrictPublicBuckets"};

bool s3_blocks(const struct s3_target *t, enum s3_block block)
{
    const char *digits = s3_or(s3_setting(t, SETTING_PUBLIC_BLOCK), "");
    return strlen(digits) > block && digits[block] == '1';
}

enum status s3_get_public_block(struct s3_request *r)
{
    struct buf xml = {0};
    if (s3_setting(&r->target, SETTING_PUBLIC_BLOCK) == NULL)
        return s3_fail(r, 404, "NoSuchPublicAccessBlockConfiguration", "The bucket has no public access block.");
    s3_xml_begin(&xml, "PublicAccessBlockConfiguration");
    for (enum s3_block block = 0; block < BLOCK_COUNT; block++)
        s3_xml_flag(&xml, block_names[block], s3_blocks(&r->target, block));
    return s3_answer_xml(r, &xml, "PublicAccessBlockConfiguration");
}

enum status s3_put_public_block(struct s3_request *r)
{
    struct s3_element *root = NULL;
    char digits[BLOCK_COUNT + 1] = "";
    enum status st = s3_receive_setting(r, "PublicAccessBlockConfiguration",
                                        "BlockPublicAcls IgnorePublicAcls BlockPublicPolicy RestrictPublicBuckets",
                                        &root);
    for (enum s3_block block = 0; st == ST_OK && block < BLOCK_COUNT; block++) {
        const char *flag = s3_or(s3_xml_child_text(root, block_names[block]), "false");
        if (!s3_is_among(flag, "true false"))
            st = s3_fail(r, 400, "MalformedXML", "%s must be true or false.", block_names[block]);
        digits[block] = s3_is(flag, "true") ? '1' : '0';
    }
    s3_xml_free(root);
    return st == ST_OK ? s3_save_setting(r, SETTING_PUBLIC_BLOCK, digits) : st;
}

enum status s3_check_ownership(struct s3_request *r, const char *ownership, const char *bucket_acl)
{
    if (!s3_is_among(ownership, OWNERSHIP_ENFORCED " BucketOwnerPreferred ObjectWriter"))
        return s3_fail(r, 400, "InvalidArgument", "'%.40s' is no kind of object ownership.", ownership);
    if (bucket_acl == NULL || !s3_is(ownership, OWNERSHIP_ENFORCED)) return ST_OK;
    return s3_fail(r, 400, "InvalidBucketAclWithObjectOwnership",
                   OWNERSHIP_ENFORCED " needs a bucket whose ACL is private.");
}

enum status s3_get_ownership(struct s3_request *r)
{
    const char *ownership = s3_setting(&r->target, SETTING_OWNERSHIP);
    struct buf xml = {0};
    if (ownership == NULL)
        return s3_fail(r, 404, "OwnershipControlsNotFoundError", "The bucket has no ownership controls.");
    s3_xml_begin(&xml, "OwnershipControls");
    buf_printf(&xml, "<Rule><ObjectOwnership>%s</ObjectOwnership></Rule>", ownership);
    return s3_answer_xml(r, &xml, "OwnershipControls");
}

enum status s3_put_ownership(struct s3_request *r)
{
    struct s3_element *root = NULL;
    enum status st = s3_receive_setting(r, "OwnershipControls", "Rule", &root);
    const char *ownership = st == ST_OK && root->first_child != NULL
                                ? s3_xml_child_text(root->first_child, "ObjectOwnership")
                                : NULL;
    if (st == ST_OK) st = s3_check_ownership(r, s3_or(ownership, ""), s3_setting(&r->target, ATTRIBUTE_ACL));
    if (st == ST_OK) st = s3_save_setting(r, SETTING_OWNERSHIP, ownership);
    s3_xml_free(root);
    return st;
}

/* ---- CORS ---- */

enum status s3_get_cors(struct s3_request *r)
{
    const char *rules = s3_setting(&r->target, SETTING_CORS);
    struct buf xml = {0};
    if (rules == NULL) return s3_fail(r, 404, "NoSuchCORSConfiguration", "The bucket has no CORS rules.");
    s3_xml_begin(&xml, "CORSConfiguration");
    s3_cors_put_xml(rules, &xml);
    return s3_answer_xml(r, &xml, "CORSConfiguration");
}

enum status s3_put_cors(struct s3_request *r)
{
    struct s3_element *root = NULL;
    struct buf rules = {0};
    enum status st = s3_receive_xml(r, "CORSConfiguration", false, &root);
    if (st == ST_OK) st = s3_coded(r, s3_cors_parse(root, &rules, &r->client.err), "MalformedXML");
    s3_xml_free(root);
    if (st == ST_OK) st = s3_save_setting(r, SETTING_CORS, (const char *)rules.p);
    buf_deinit(&rules);
    return st;
}

/* ---- versioning ---- */

enum status s3_get_versioning(struct s3_request *r)
{
    struct buf xml = {0};
    s3_xml_begin(&xml, "VersioningConfiguration");
    s3_xml_text(&xml, "Status", s3_setting(&r->target, BUCKET_VERSIONING));
    return s3_answer_xml(r, &xml, "VersioningConfiguration");
}

enum status s3_put_versioning(struct s3_request *r)
{
    struct s3_element *root = NULL;
    enum status st = s3_receive_setting(r, "VersioningConfiguration", "Status MfaDelete MFADelete", &root);
    for (const struct s3_element *e = st == ST_OK ? root->first_child : NULL; e != NULL; e = e->next)
        if (!s3_is(e->name, "Status") && !s3_is(e->text, "Disabled")) st = s3_unsupported(r, "MFA delete");
    const char *status = st == ST_OK ? s3_or(s3_xml_child_text(root, "Status"), "") : "";
    if (st == ST_OK && !s3_is_among(status, "Enabled Suspended"))
        st = s3_fail(r, 400, "MalformedXML", "Status must be Enabled or Suspended.");
    if (st == ST_OK) st = s3_save_setting(r, BUCKET_VERSIONING, status);
    s3_xml_free(root);
    return st;
}

/* ---- lifecycle rules ---- */

enum status s3_get_lifecycle(struct s3_request *r)
{
    struct buf rules = {0}, xml = {0};
    if (s3_setting(&r->target, BUCKET_LIFECYCLE) == NULL)
        return s3_fail(r, 404, "NoSuchLifecycleConfiguration", "The bucket has no lifecycle rules.");
    /* Amazon's default, for which Terraform waits. Here, files are moved from 64 KiB on. */
    http_transfer_header(r->transfer, "x-amz-transition-default-minimum-object-size", "all_storage_classes_128K");
    s3_xml_begin(&xml, "LifecycleConfiguration");
    s3_rules_put_xml(lifecycle_rules_of(&r->target.bucket, &rules), &xml);
    buf_deinit(&rules);
    return s3_answer_xml(r, &xml, "LifecycleConfiguration");
}

struct rule_parsing {
    const struct s3_element *root;
    struct buf rules;
    const char *code;
    struct error *err;
    enum status status;
};

static void parse_rules(void *arg)
{
    struct rule_parsing *p = arg;
    p->status = s3_rules_parse(p->root, &p->rules, &p->code, p->err);
}

/* A rule that is enabled must be able to do what it says. */
static enum status check_transitions(struct s3_request *r, struct bytes rules)
{
    struct blob_client *c = &r->client;
    struct cold_place place;
    bool has_any = false, sends_away = false;
    for (struct lifecycle_rule rule; lifecycle_next(&rules, &rule);)
        for (struct transition t; transition_next(&rule.transitions, &t); has_any = true)
            sends_away = sends_away || (t.to != CLASS_STANDARD && (rule.flags & RULE_ENABLED) != 0);
    if (!has_any) return ST_OK;
    if (gate_require_version(data_gate(data_of(c->session)), FEATURE_COLD_DATA, "transitions", &c->err) != ST_OK)
        return s3_coded(r, c->err.status = ST_INVALID, "InvalidStorageClass");
    enum status st = sends_away ? cold_place_read(c, &place) : ST_OK;
    if (st != ST_OK || !sends_away) return st;
    if (!cold_place_is_own(c->service, &place))
        return s3_fail(
            r, 400, "InvalidStorageClass",
            "A transition needs a cold store, which the cluster's administrator names with 'cairn cold set'.");
    if (cold_place_admits(&place, r->target.bucket.layout)) return ST_OK;
    return s3_fail(
        r, 400, "InvalidStorageClass",
        "The cold store does not lie in this bucket's home region, or the bucket must survive the loss of a region.");
}

enum status s3_put_lifecycle(struct s3_request *r)
{
    struct s3_element *root = NULL;
    struct buf hex = {0};
    enum status st = s3_receive_xml(r, "LifecycleConfiguration", false, &root);
    if (st != ST_OK) return st;
    struct rule_parsing p = {.root = root, .err = &r->client.err};
    blob_compute(&r->client, SIZE_MAX, parse_rules, &p); /* it compares each rule's ID with all before it */
    s3_xml_free(root);
    st = s3_coded(r, p.status, p.code);
    if (st == ST_OK) st = check_transitions(r, buf_view(&p.rules));
    if (st == ST_OK) st = s3_save_setting(r, BUCKET_LIFECYCLE, lifecycle_text(buf_view(&p.rules), &hex));
    buf_deinit(&p.rules);
    buf_deinit(&hex);
    return st;
}

void s3_put_expiry_headers(struct s3_request *r, enum subject_kind kind, const struct file *file)
{
    struct buf rules = {0}, id = {0}, text = {0};
    struct lifecycle_subject subject = {kind, r->name.path, file};
    struct lifecycle_rule rule;
    char date[32];
    uint64_t due_ms = lifecycle_due_ms(lifecycle_rules_of(&r->target.bucket, &rules), expiry_day_ms(&r->client),
                                       &subject, &rule);
    if (due_ms <= S3_TIME_MS_MAX) {
        http_date(due_ms, date);
        if (kind == SUBJECT_CURRENT) buf_printf(&text, "expiry-date=\"%s\", rule-id=\"", date);
        else http_transfer_header(r->transfer, "x-amz-abort-date", date);
        http_escape(s3_terminated(rule.id, &id), true, &text);
        if (kind == SUBJECT_CURRENT) buf_put_u8(&text, '"');
        buf_put_u8(&text, 0);
        http_transfer_header(r->transfer, kind == SUBJECT_CURRENT ? "x-amz-expiration" : "x-amz-abort-rule-id",
                             (const char *)text.p);
    }
    buf_deinit(&rules);
    buf_deinit(&id);
    buf_deinit(&text);
}
