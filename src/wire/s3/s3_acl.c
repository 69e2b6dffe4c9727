/* s3_acl.c - the canned ACLs of buckets and objects. Rights for single users are grants or policies.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/rows.h"
#include "wire/s3/s3_internal.h"

#define GROUPS "http://acs.amazonaws.com/groups/global/"

/* Beside the owner's FULL_CONTROL. */
static const struct canned {
    const char *name, *group;
    bool writes;
} canned[] = {{"public-read", GROUPS "AllUsers"},
              {"public-read-write", GROUPS "AllUsers", true},
              {"authenticated-read", GROUPS "AuthenticatedUsers"}};

static const struct canned *canned_named(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(canned); i++)
        if (s3_is(name, canned[i].name)) return &canned[i];
    return NULL;
}

static enum status other_acl(struct s3_request *r)
{
    return s3_unsupported(
        r, "access control lists other than private, public-read, public-read-write and authenticated-read");
}

enum status s3_take_acl(struct s3_request *r, const char *name, struct buf *attributes)
{
    if (name == NULL || s3_is_among(name, "private bucket-owner-read bucket-owner-full-control")) return ST_OK;
    if (canned_named(name) == NULL) return other_acl(r);
    if (s3_is(s3_setting(&r->target, SETTING_OWNERSHIP), OWNERSHIP_ENFORCED))
        return s3_fail(r, 400, "AccessControlListNotSupported", "The bucket's ownership controls turn ACLs off.");
    if (s3_blocks(&r->target, BLOCK_PUBLIC_ACLS))
        return s3_fail(
            r, 403, "AccessDenied",
            "The bucket blocks public ACLs (BlockPublicAcls). An administrator can open it with DeletePublicAccessBlock.");
    pairs_put(attributes, ATTRIBUTE_ACL, name);
    return ST_OK;
}

static void put_grant(struct buf *xml, const char *group, const char *permission)
{
    buf_printf(xml, "<Grant><Grantee xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"%s\">",
               group != NULL ? "Group" : "CanonicalUser");
    if (group != NULL) s3_xml_text(xml, "URI", group);
    else buf_printf(xml, "<ID>cairn</ID><DisplayName>cairn</DisplayName>");
    buf_printf(xml, "</Grantee><Permission>%s</Permission></Grant>", permission);
}

enum status s3_get_acl(struct s3_request *r)
{
    const struct s3_target *t = &r->target;
    const struct canned *acl = canned_named(pairs_get(s3_subject(t)->attributes, ATTRIBUTE_ACL));
    struct buf xml = {0};
    if (s3_is(s3_setting(t, SETTING_OWNERSHIP), OWNERSHIP_ENFORCED)) acl = NULL;
    s3_xml_begin(&xml, "AccessControlPolicy");
    s3_put_owner(&xml, "Owner");
    s3_xml_open(&xml, "AccessControlList");
    if (acl != NULL) put_grant(&xml, acl->group, "READ");
    if (acl != NULL && acl->writes) put_grant(&xml, acl->group, "WRITE");
    put_grant(&xml, NULL, "FULL_CONTROL");
    s3_xml_close(&xml, "AccessControlList");
    return s3_answer_xml(r, &xml, "AccessControlPolicy");
}

/* The name of the canned ACL that has just these grants; NULL: none. Tools copy such a list along with an object. */
static const char *name_of_list(const struct s3_element *policy)
{
    const struct s3_element *list = s3_xml_child(policy, "AccessControlList");
    const char *group = NULL;
    bool owns = false, reads = false, writes = false;
    for (const struct s3_element *grant = list != NULL ? list->first_child : NULL; grant != NULL; grant = grant->next) {
        const struct s3_element *grantee = s3_xml_child(grant, "Grantee");
        if (grantee == NULL) return NULL;
        const char *permission = s3_xml_child_text(grant, "Permission"), *uri = s3_xml_child_text(grantee, "URI");
        if (uri != NULL && !s3_is(s3_or(group, uri), uri)) return NULL;
        group = s3_or(uri, group);
        if (uri != NULL && s3_is(permission, "READ")) reads = true;
        else if (uri != NULL && s3_is(permission, "WRITE")) writes = true;
        else if (uri == NULL && s3_is(s3_xml_child_text(grantee, "ID"), "cairn") && s3_is(permission, "FULL_CONTROL"))
            owns = true;
        else return NULL;
    }
    for (size_t i = 0; owns && reads && i < ARRAY_COUNT(canned); i++)
        if (s3_is(group, canned[i].group) && writes == canned[i].writes) return canned[i].name;
    return owns && group == NULL ? "private" : NULL;
}

enum status s3_put_acl(struct s3_request *r)
{
    struct s3_element *policy = NULL;
    struct buf attribute = {0};
    bool of_object = r->name.path[0] != 0;
    enum status st = s3_receive_xml(r, "AccessControlPolicy", true, &policy);
    const char *name = policy != NULL ? name_of_list(policy) : s3_or(s3_header(r, "x-amz-acl"), "private");
    s3_xml_free(policy);
    if (st == ST_OK && name == NULL) st = other_acl(r);
    if (st == ST_OK)
        st = s3_permit(r, &r->target, (struct s3_ask){of_object ? S3_PUT_ACL : S3_PUT_BUCKET_ACL, .acl = name});
    if (st == ST_OK) st = s3_take_acl(r, name, &attribute);
    const char *value = pairs_get(buf_view(&attribute), ATTRIBUTE_ACL);
    s3_name_cause(r, CAUSE_ACL);
    if (st == ST_OK && (value != NULL || pairs_get(s3_subject(&r->target)->attributes, ATTRIBUTE_ACL) != NULL))
        st = of_object ? s3_set_attribute(r, ATTRIBUTE_ACL, value)
                       : bucket_configure(&r->client, r->name.bucket, ATTRIBUTE_ACL, value);
    buf_deinit(&attribute);
    return st == ST_OK ? s3_answer_empty(r, 200) : st;
}
