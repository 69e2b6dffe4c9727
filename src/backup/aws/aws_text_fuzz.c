/* aws_text_fuzz.c - any bytes as a file of profiles, an answer with keys, or a URL are refused, or give only what can be sent in
 * a header.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/aws/config.h"
#include "backup/aws/keys.h"
#include "backup/storage/storage.h"
#include "wire/http/http_url.h"
#include "wire/s3/s3_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct env without_variables = {.simulated = true};

static void parse_profiles(enum aws_file file, struct bytes input)
{
    struct aws_config config = {&without_variables, "default"};
    (void)aws_config_parse(&config, file, input, NULL);
    const char *region = aws_region(&config);
    ASSERT(region == NULL || (aws_has_profile(&config, "default") && strchr(region, '\n') == NULL));
    aws_config_deinit(&config);
}

static void check_keys(enum status st, struct aws_keys *keys)
{
    ASSERT((st == ST_OK) == (keys->id != NULL));
    ASSERT(aws_is_word(keys->id) && aws_is_word(keys->session_token));
    aws_keys_deinit(keys);
}

static void parse_url(struct bytes input)
{
    struct aws_config config = {&without_variables, "default"};
    struct http_url url, again;
    struct buf text = {0};
    char room[AWS_REGION_BYTES];
    (void)s3_place_is_within("https://a.example", "s3://vault/shop", input);
    (void)s3_place_is_within("https://a.example", s3_terminated(input, &text), BYTES_LIT("https://a.example/vault"));
    ASSERT(aws_is_word(aws_s3_region(&config, (const char *)text.p, room)));
    if (http_url_parse(input, &url)) {
        buf_clear(&text);
        buf_printf(&text, "%s://%s", url.is_https ? "https" : "http", url.host);
        ASSERT(http_url_parse(buf_view(&text), &again) && http_url_same_origin(&url, &again));
    }
    buf_deinit(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct aws_keys keys = {0};
    parse_profiles(AWS_FILE_CONFIG, input);
    parse_profiles(AWS_FILE_CREDENTIALS, input);
    check_keys(aws_keys_from_json(input, &keys, NULL), &keys);
    check_keys(aws_keys_from_sts(input, "AssumeRole", &keys, NULL), &keys);
    parse_url(input);
    return 0;
}
