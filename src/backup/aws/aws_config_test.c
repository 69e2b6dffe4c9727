/* aws_config_test.c - profiles, regions, and which places an entry of --backup-places includes.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "backup/aws/config.h"
#include "backup/storage/storage.h"

static struct env without_variables = {.simulated = true};

static void profiles_are_read_as_the_sdks_do(void **state)
{
    struct aws_config config = {&without_variables, "night"};
    struct error err = {0};
    assert_int_equal(aws_config_parse(&config, AWS_FILE_CONFIG,
                                      BYTES_LIT("# a comment\r\n[default]\r\nregion=one\r\n"
                                                "[ profile  night ] ; why\n"
                                                "  Region = two # why\n"
                                                "  s3 =\n"
                                                "    region = nested\n"
                                                "  role_arn = arn:aws:iam::1:role/a#b\n"
                                                "  aws_access_key_id = of the config\n"
                                                "[night]\nregion = no profile\n"
                                                "[sso-session night]\nregion = no profile\n"
                                                "[profile empty]"),
                                      &err),
                     ST_OK);
    assert_int_equal(
        aws_config_parse(&config, AWS_FILE_CREDENTIALS, BYTES_LIT("[night]\naws_access_key_id: a=b\n"), &err), ST_OK);
    assert_string_equal(aws_profile_value(&config, "default", "region"), "one");
    assert_string_equal(aws_region(&config), "two");
    assert_string_equal(aws_profile_value(&config, "night", "role_arn"), "arn:aws:iam::1:role/a#b");
    assert_string_equal(aws_profile_value(&config, "night", "aws_access_key_id"), "a=b");
    assert_null(aws_profile_value(&config, "night", "s3"));
    assert_true(aws_has_profile(&config, "empty"));
    assert_false(aws_has_profile(&config, "nigh"));

    assert_int_equal(aws_config_parse(&config, AWS_FILE_CREDENTIALS, BYTES_LIT("[a]\n\nthe secret\n"), &err),
                     ST_INVALID);
    assert_string_equal(err.text, "line 3 is neither [PROFILE] nor KEY = VALUE");
    aws_config_deinit(&config);
}

static void a_services_own_endpoint_goes_first(void **state)
{
    struct aws_config config = {&without_variables, "default"};
    struct bytes text = BYTES_LIT(
        "[default]\nendpoint_url = general\nservices = own\n"
        "[services own]\ndynamodb =\n  endpoint_url = items\ns3 =\n  endpoint_url = objects\n");
    assert_int_equal(aws_config_parse(&config, AWS_FILE_CONFIG, text, &(struct error){0}), ST_OK);
    assert_string_equal(aws_endpoint(&config, "AWS_ENDPOINT_URL_S3", "s3"), "objects");
    assert_string_equal(aws_endpoint(&config, "AWS_ENDPOINT_URL_STS", "sts"), "general");
    aws_config_deinit(&config);
}

static void amazons_endpoints_name_their_region(void **state)
{
    static const char *const cases[][2] = {{"https://s3.eu-west-1.amazonaws.com", "eu-west-1"},
                                           {"https://s3-fips.dualstack.us-east-2.amazonaws.com/", "us-east-2"},
                                           {"https://s3.cn-north-1.amazonaws.com.cn", "cn-north-1"},
                                           {"https://s3.amazonaws.com", "us-east-1"},
                                           {"https://s3.eu-west-1.example", "us-east-1"}};
    struct aws_config config = {&without_variables, "default"};
    char room[AWS_REGION_BYTES];
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++)
        assert_string_equal(aws_s3_region(&config, cases[i][0], room), cases[i][1]);
}

static void an_allowed_place_includes_those_below_it(void **state)
{
    static const struct {
        const char *allowed, *endpoint, *url;
        bool is_within;
    } cases[] = {
        {"https://a.example", "https://a.example/", "s3://any/where", true},
        {"https://A.example:443//", "https://a.example", "s3://any", true},
        {"https://a.example", "http://a.example:443", "s3://any", false},
        {"https://a.example", "https://a.example:444", "s3://any", false},
        {"https://a.example", "https://a.example.other.example", "s3://any", false},
        {"https://a.example/vault", "https://a.example", "s3://vault", true},
        {"https://a.example/vault/shop/", "https://a.example", "s3://vault/shop/a..b", true},
        {"https://a.example/vault", "https://a.example", "s3://vault2", false},
        {"https://a.example/vault/shop", "https://a.example", "s3://vault", false},
        {"https://a.example/vault", "https://a.example", "s3://vault/../other", false},
        {"https://a.example/vault", "https://a.example/vault", "s3://vault", false},
        {"/mnt/backups", "https://a.example", "s3://mnt/backups", false},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++)
        if (s3_place_is_within(cases[i].endpoint, cases[i].url, bytes_str(cases[i].allowed)) != cases[i].is_within)
            fail_msg("%s at %s, with %s allowed", cases[i].url, cases[i].endpoint, cases[i].allowed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(profiles_are_read_as_the_sdks_do),
                                       cmocka_unit_test(a_services_own_endpoint_goes_first),
                                       cmocka_unit_test(amazons_endpoints_name_their_region),
                                       cmocka_unit_test(an_allowed_place_includes_those_below_it)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
