/* http_url_test.c - which URLs are accepted, and the Host header of each.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/status.h"
#include "wire/http/http_url.h"

static void the_host_lacks_a_default_port(void **state)
{
    static const struct {
        const char *text, *address, *host, *path;
    } cases[] = {
        {"https://store.example", "store.example:443", "store.example", ""},
        {"https://store.example:443/", "store.example:443", "store.example", "/"},
        {"https://store.example:80", "store.example:80", "store.example:80", ""},
        {"http://store.example:80/a/b?c=d", "store.example:80", "store.example", "/a/b?c=d"},
        {"http://127.0.0.1:443", "127.0.0.1:443", "127.0.0.1:443", ""},
        {"http://[::1]", "[::1]:80", "[::1]", ""},
        {"https://[::1]:9000/a", "[::1]:9000", "[::1]:9000", "/a"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct http_url url;
        assert_true(http_url_parse(bytes_str(cases[i].text), &url));
        assert_string_equal(url.address, cases[i].address);
        assert_string_equal(url.host, cases[i].host);
        assert_true(bytes_equal(url.path, bytes_str(cases[i].path)));
    }
}

static void other_texts_are_refused(void **state)
{
    static const char *const texts[] = {"",           "store.example", "ftp://a",        "http://",       "http://:80",
                                        "http://a:",  "http://a:0",    "http://a:65536", "http://a:80@b", "http://a@b",
                                        "http://a?b", "http://a b",    "http://a/\r\nb", "http://[::1",   "http://[]"};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        if (http_url_parse(bytes_str(texts[i]), &(struct http_url){0})) fail_msg("'%s' was accepted", texts[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_host_lacks_a_default_port),
                                       cmocka_unit_test(other_texts_are_refused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
