/* s3_policy_test.c - what policies allow, deny and are refused for.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/s3/s3_policy.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define ALLOW_ALL "'Effect':'Allow','Principal':'*',"
#define GET       "'Action':'s3:GetObject',"
#define ANY_KEY   "'Resource':'arn:aws:s3:::b/*'"
#define KEY(text) ALLOW_ALL GET "'Resource':'arn:aws:s3:::b/" text "'"
#define IF(text)  ALLOW_ALL GET ANY_KEY ",'Condition':{" text "}"

enum { REFUSED = -1 };

/* The statement has single quotes for double ones. */
static int judge(const char *statement, const char *key, const char *user)
{
    struct arena arena = {0};
    struct s3_policy *policy;
    struct s3_facts facts = {"s3:GetObject",
                             "b",
                             key,
                             user,
                             "10.1.2.3",
                             .max_keys = "10",
                             .now_ms = 86400000,
                             .existing_tags = BYTES_LIT("color\0red\0")};
    char *text = arena_printf(&arena, "{'Version':'2012-10-17','Statement':[{%s}]}", statement);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;) *c = '"';
    int verdict = s3_policy_parse(bytes_str(text), "b", &arena, &policy, NULL) == ST_OK
                      ? (int)s3_policy_judge(policy, &facts)
                      : REFUSED;
    arena_deinit(&arena);
    return verdict;
}

static void expect(int verdict, const char *const *statements, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (judge(statements[i], "ann/é*", "ann") != verdict) fail_msg("%s does not give %d", statements[i], verdict);
}

static void these_allow(void **state)
{
    static const char *const statements[] = {
        KEY("*"),
        KEY("ann/?${*}"),
        KEY("${aws:username}/*"),
        KEY("*n*n*"),
        ALLOW_ALL "'Action':['s3:PutObject','S3:get*']," ANY_KEY,
        ALLOW_ALL "'NotAction':'s3:PutObject','NotResource':'arn:aws:s3:::b'",
        "'Effect':'Allow','Principal':{'AWS':'arn:aws:iam:::user/ann'}," GET ANY_KEY,
        IF("'IpAddress':{'aws:SourceIp':['::1','10.0.0.0/15']},'NumericLessThanEquals':{'s3:max-keys':10}"),
        IF("'StringNotEquals':{'aws:Referer':'x'},'StringLikeIfExists':{'s3:prefix':'x'},'Null':{'s3:x-amz-acl':true}"),
        IF("'StringEqualsIgnoreCase':{'s3:ExistingObjectTag/color':'RED'},'Bool':{'AWS:securetransport':'false'}"),
        IF("'DateEquals':{'aws:CurrentTime':'1970-01-02T01:00:00+01:00','aws:EpochTime':'1970-01-02'}"),
    };
    expect(S3_POLICY_ALLOWS, statements, ARRAY_COUNT(statements));
}

static void these_say_nothing(void **state)
{
    static const char *const statements[] = {
        KEY("ann"),
        KEY("ANN/*"),
        KEY("ann/???"),
        KEY("${*}"),
        KEY(""),
        ALLOW_ALL GET "'Resource':'arn:aws:s3:::b'",
        ALLOW_ALL "'Action':'s3:GetObjectVersion'," ANY_KEY,
        "'Effect':'Allow','Principal':{'AWS':'arn:aws:iam:::user/an'}," GET ANY_KEY,
        "'Effect':'Deny','NotPrincipal':{'AWS':'arn:aws:iam:::user/ann'}," GET ANY_KEY,
        IF("'IpAddress':{'aws:SourceIp':['::/0','10.0.0.0/16']}"),
        IF("'StringLike':{'aws:Referer':'*'}"),
        IF("'StringEquals':{'aws:username':'a*'}"),
        IF("'StringEquals':{'aws:username':'ann','s3:RequestObjectTag/color':'red'}"),
        IF("'StringNotEquals':{'aws:username':['bob','ann']}"),
    };
    expect(S3_POLICY_SILENT, statements, ARRAY_COUNT(statements));
    assert_int_equal(judge(KEY("${aws:username}*"), "k", NULL), S3_POLICY_SILENT);
    assert_int_equal(judge(KEY("${aws:username}"), "k", "*"), S3_POLICY_SILENT);
}

static void these_are_refused(void **state)
{
    static const char *const statements[] = {
        "",
        GET ANY_KEY,
        "'Effect':'Allow'," GET ANY_KEY,
        "'Effect':'Deny'," KEY("*"),
        KEY("${aws:userid}"),
        KEY("\\u0000"),
        KEY("*") ",'Conditions':{}",
        KEY("*") ",'NotAction':'*'",
        "'Effect':'Allow','NotPrincipal':'*'," GET ANY_KEY,
        "'Effect':'Allow','Principal':['*']," GET ANY_KEY,
        "'Effect':'Allow','Principal':{'Service':'*'}," GET ANY_KEY,
        "'Effect':'Allow','Principal':{'AWS':'arn:aws:iam::123456789012:user/ann'}," GET ANY_KEY,
        ALLOW_ALL "'NotAction':'s3:DeleteObjects'," ANY_KEY,
        ALLOW_ALL "'NotAction':[]," ANY_KEY,
        ALLOW_ALL GET "'NotResource':'arn:aws:s3:::c/*'",
        IF("'ForAllValues:StringEquals':{'aws:username':'x'}"),
        IF("'StringNotEquals':{'aws:SourceVpc':'x'}"),
        IF("'NotIpAddress':{'aws:SourceIp':'10.0.0.0/33'}"),
        IF("'DateNotEquals':{'aws:CurrentTime':'2026-02-30'}"),
        IF("'StringEquals':{'aws:username':'bob'},'StringEquals':{'aws:username':'ann'}"),
        IF("'StringEquals':{}"),
    };
    expect(REFUSED, statements, ARRAY_COUNT(statements));
}

static void a_denial_wins_and_so_does_too_much_work(void **state)
{
    char key[1025] = "";
    struct buf slow = {0};
    assert_int_equal(judge(KEY("*") "},{'Effect':'Deny','Principal':'*'," GET ANY_KEY "},{" KEY("k"), "k", NULL),
                     S3_POLICY_DENIES);
    memset(key, 'a', sizeof key - 1);
    for (int i = 0; i < 10; i++) buf_printf(&slow, KEY("*%.500sb") "},{", key);
    buf_put(&slow, KEY("*"), sizeof KEY("*"));
    assert_int_equal(judge((const char *)slow.p, "k", NULL), S3_POLICY_ALLOWS);
    assert_int_equal(judge((const char *)slow.p, key, NULL), S3_POLICY_DENIES);
    buf_deinit(&slow);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(these_allow), cmocka_unit_test(these_say_nothing),
                                       cmocka_unit_test(these_are_refused),
                                       cmocka_unit_test(a_denial_wins_and_so_does_too_much_work)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
