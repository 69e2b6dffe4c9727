/* proxy_header_fuzz.c - a header is judged within its bound, more bytes change nothing, and its client is an IP address.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/ip_range.h"
#include "base/mem.h"
#include "base/status.h"
#include "wire/proxy_header.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct proxy_header whole, part;
    struct ip_range host;
    enum proxy_verdict expected = proxy_header_parse(bytes_of(data, size), &whole);
    ASSERT(expected != PROXY_PARTIAL || size < PROXY_HEADER_BYTES_MAX);
    ASSERT(whole.client[0] == 0 || ip_range_of_peer(whole.client, &host));
    for (size_t n = 0; n <= size; n += 1 + n / 128) {
        void *copy = mem_copy(data, n);
        enum proxy_verdict verdict = proxy_header_parse(bytes_of(copy, n), &part);
        mem_free(copy);
        ASSERT(verdict == PROXY_PARTIAL || verdict == expected);
        ASSERT((verdict == PROXY_WHOLE) == (expected == PROXY_WHOLE && n >= whole.size));
        if (verdict == PROXY_WHOLE) ASSERT(part.size == whole.size && strcmp(part.client, whole.client) == 0);
    }
    return 0;
}
