/* networks.h - the settings client-networks and proxy-from: which network a client is in, and who may speak for a client.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format:     client-networks is a list with commas of NAME=HOST:PORT@PORT or NAME=HOST:PORT@RANGE+RANGE…. HOST:PORT is the
 *             node's address for that network. After '@' stands how its clients are recognised: by a further port that the
 *             node listens on, or by their own addresses. proxy-from is a list with commas of ranges.
 * Threading:  pure. */
#ifndef CAIRN_WIRE_NETWORKS_H
#define CAIRN_WIRE_NETWORKS_H

#include "base/ip_range.h"
#include "env/stream_origin.h"

enum { NETWORKS_MAX = 4, RANGES_MAX = 16 };

struct range_list {
    struct ip_range at[RANGES_MAX];
    size_t count;
};

struct client_network {
    char name[NETWORK_NAME_BYTES];
    char address[256];
    uint16_t port; /* 0: `sources` tell its clients */
    struct range_list sources;
};

struct networks {
    struct client_network at[NETWORKS_MAX];
    size_t count;
    struct range_list proxies;
};

/* Either text may be empty. The error is ST_INVALID, and names the setting. */
enum status networks_parse(const char *client_networks, const char *proxy_from, struct networks *out,
                           struct error *err);
const struct client_network *networks_find(const struct networks *networks, const char *name); /* or NULL */
/* The name of the first network whose ranges have this "host:port", or "". */
const char *networks_of_peer(const struct networks *networks, const char *peer);
bool networks_is_proxy(const struct networks *networks, const char *peer);

#endif
