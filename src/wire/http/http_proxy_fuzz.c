/* http_proxy_fuzz.c - any text in the variables of a proxy is refused, or gives an address and at most one header line.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The input is the proxy, a zero byte, and the exceptions. */
#include <stdlib.h>

#include "wire/http/http_proxy.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void find_proxy(const char *service)
{
    static struct env with_variables;
    struct http_url url;
    struct http_proxy proxy;
    char host[HTTP_ADDRESS_BYTES];
    bool is_url = http_url_parse(bytes_str(service), &url);
    ASSERT(is_url);
    if (http_proxy_find(&with_variables, &url, &proxy, NULL) != ST_OK) return;
    const char *line_end = proxy.login_header + strcspn(proxy.login_header, "\r\n");
    ASSERT(proxy.login_header[0] == 0 || strcmp(line_end, "\r\n") == 0);
    ASSERT(strpbrk(http_host_of_address(proxy.address, host), " \r\n@") == NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf texts = {0};
    buf_put_bytes(&texts, bytes_of(data, size));
    buf_put_u8(&texts, 0);
    buf_put_u8(&texts, 0);
    const char *proxy = (const char *)texts.p;
    setenv("https_proxy", proxy, 1);
    setenv("no_proxy", proxy + strlen(proxy) + 1, 1);
    find_proxy("https://s3.example.com");
    find_proxy("https://192.0.2.7:9000");
    find_proxy("https://[2001:db8::7]");
    buf_deinit(&texts);
    return 0;
}
