/* networks.c - parses the settings client-networks and proxy-from, and looks clients up in them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/networks.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789-_"
#define HOST_CHARACTERS NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ."
#define SHOWN(text)     (int)MIN((text).n, 100), (const char *)(text).p

/* Takes the text up to the separator, without blanks around it. Returns false if that was the last part. */
static bool take_part(struct bytes *rest, char separator, struct bytes *out)
{
    const uint8_t *end = memchr(rest->p, separator, rest->n);
    *out = bytes_of(rest->p, end != NULL ? (size_t)(end - rest->p) : rest->n);
    size_t taken = out->n + (end != NULL);
    *rest = bytes_of(rest->p + taken, rest->n - taken);
    while (out->n != 0 && out->p[0] == ' ') *out = bytes_of(out->p + 1, out->n - 1);
    while (out->n != 0 && out->p[out->n - 1] == ' ') out->n--;
    return end != NULL;
}

static enum status parse_ranges(struct bytes text, char separator, struct range_list *out, struct error *err)
{
    for (bool has_more = true; has_more;) {
        struct bytes range;
        has_more = take_part(&text, separator, &range);
        if (out->count == RANGES_MAX) return error_set(err, ST_INVALID, "a list has at most %d ranges", RANGES_MAX);
        if (!ip_range_parse(range, &out->at[out->count++]))
            return error_set(err, ST_INVALID, "'%.*s' is not an IP address, or a range such as 10.0.0.0/8",
                             SHOWN(range));
    }
    return ST_OK;
}

static bool is_port(uint64_t number) { return number != 0 && number <= UINT16_MAX; }

static bool is_connectable(const char *address)
{
    static const uint8_t any[16];
    const char *colon = strrchr(address, ':');
    struct ip_range host;
    uint64_t port;
    if (colon == NULL || colon == address || !bytes_to_u64(bytes_str(colon + 1), &port) || !is_port(port)) return false;
    if (address[0] != '[')
        return address + strspn(address, HOST_CHARACTERS) == colon && strncmp(address, "0.0.0.0:", 8) != 0;
    return colon[-1] == ']' && strchr(address, '/') == NULL && ip_range_of_peer(address, &host) && !host.is_v4 &&
           memcmp(host.address, any, sizeof any) != 0;
}

static enum status parse_network(struct bytes text, struct client_network *out, struct error *err)
{
    struct bytes rest = text, name, address;
    uint64_t port;
    if (!take_part(&rest, '=', &name) || !take_part(&rest, '@', &address))
        return error_set(err, ST_INVALID, "'%.*s' is neither NAME=HOST:PORT@PORT nor NAME=HOST:PORT@RANGE",
                         SHOWN(text));
    memcpy(out->name, name.p, MIN(name.n, sizeof out->name - 1));
    if (name.n == 0 || strspn(out->name, NAME_CHARACTERS) != name.n)
        return error_set(err, ST_INVALID, "the name '%.*s' must have 1 to %d lowercase letters, digits, '-' or '_'",
                         SHOWN(name), NETWORK_NAME_BYTES - 1);
    memcpy(out->address, address.p, MIN(address.n, sizeof out->address - 1));
    if (address.n >= sizeof out->address || !is_connectable(out->address))
        return error_set(err, ST_INVALID, "'%.*s' is not an address to connect to: give HOST:PORT", SHOWN(address));
    if (!bytes_to_u64(rest, &port)) return parse_ranges(rest, '+', &out->sources, err);
    out->port = (uint16_t)port;
    return is_port(port) ? ST_OK : error_set(err, ST_INVALID, "the port after '@' must be from 1 to 65535");
}

static enum status add_network(struct networks *networks, struct bytes text, struct error *err)
{
    if (networks->count == NETWORKS_MAX)
        return error_set(err, ST_INVALID, "a node has at most %d networks", NETWORKS_MAX);
    struct client_network *added = &networks->at[networks->count++];
    if (parse_network(text, added, err) != ST_OK) return ST_INVALID;
    for (const struct client_network *other = networks->at; other < added; other++) {
        if (strcmp(other->name, added->name) == 0)
            return error_set(err, ST_INVALID, "two networks have the name '%s'", added->name);
        if (added->port != 0 && other->port == added->port)
            return error_set(err, ST_INVALID, "two networks have the port %u", added->port);
    }
    return ST_OK;
}

enum status networks_parse(const char *client_networks, const char *proxy_from, struct networks *out, struct error *err)
{
    struct bytes rest = bytes_str(client_networks), network;
    *out = (struct networks){0};
    for (bool has_more = rest.n != 0; has_more;) {
        has_more = take_part(&rest, ',', &network);
        if (add_network(out, network, err) != ST_OK) return error_prefix(err, ST_INVALID, "--client-networks: ");
    }
    if (proxy_from[0] != 0 && parse_ranges(bytes_str(proxy_from), ',', &out->proxies, err) != ST_OK)
        return error_prefix(err, ST_INVALID, "--proxy-from: ");
    return ST_OK;
}

const struct client_network *networks_find(const struct networks *networks, const char *name)
{
    for (size_t i = 0; i < networks->count; i++)
        if (strcmp(networks->at[i].name, name) == 0) return &networks->at[i];
    return NULL;
}

static bool has_peer(const struct range_list *ranges, const char *peer)
{
    struct ip_range host;
    if (ranges->count == 0 || !ip_range_of_peer(peer, &host)) return false;
    for (size_t i = 0; i < ranges->count; i++)
        if (ip_range_has(&ranges->at[i], &host)) return true;
    return false;
}

const char *networks_of_peer(const struct networks *networks, const char *peer)
{
    for (size_t i = 0; i < networks->count; i++)
        if (has_peer(&networks->at[i].sources, peer)) return networks->at[i].name;
    return "";
}

bool networks_is_proxy(const struct networks *networks, const char *peer) { return has_peer(&networks->proxies, peer); }
