/* networks_fuzz.c - any text is a list of networks or of proxies, or is refused with a reason.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/networks.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf copy = {0};
    struct networks networks;
    struct error err = {0};
    buf_put(&copy, data, size);
    buf_put_u8(&copy, 0);
    const char *text = (const char *)copy.p;
    bool is_valid = networks_parse(text, "", &networks, &err) == ST_OK;
    ASSERT(is_valid || err.text[0] != 0);
    for (size_t i = 0; is_valid && i < networks.count; i++) {
        const struct client_network *network = &networks.at[i];
        ASSERT(networks_find(&networks, network->name) == network);
        ASSERT((network->port != 0) != (network->sources.count != 0));
        ASSERT(strpbrk(network->address, " \r\n") == NULL); /* Redis's replies have it within a line */
    }
    is_valid = networks_parse("", text, &networks, &err) == ST_OK;
    for (size_t i = 0; is_valid && i < networks.proxies.count; i++)
        ASSERT(ip_range_has(&networks.proxies.at[i], &networks.proxies.at[i]));
    buf_deinit(&copy);
    return 0;
}
