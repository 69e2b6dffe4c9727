/* port.h - the one port: tells by the first bytes what a connection speaks, and hands it to its door.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    MESH_MAGIC → mesh; a first line (at most 8 KiB, within 5 s) that ends in " HTTP/1.x" → http;
 *             'P','R','I',' ' → an HTTP/2 refusal; 0x16 0x03 → a TLS alert and close, with a diag; PostgreSQL's first
 *             message → postgres; a MongoDB header → mongo; a CQL header → cql; a Kafka header → kafka;
 *             anything else → RESP (inline commands at their first line).
 * TLS:        with a context, every connection begins with a handshake, directly or after PostgreSQL's SSLRequest, and the
 *             protocol is told from the decrypted bytes. Only a node's certificate admits to the mesh.
 * Origin:     a listed proxy may send a PROXY header before all else. The port also listens for each client network that has a port of
 *             its own (networks.h). It notes the client's address and network in the stream (env/stream_origin.h).
 * Silence:    a connection that has not said a byte in time is kept: a pool of clients may have made it for later. It has a
 *             place that no client needs. So has one that rests in a handshake. One that has begun its first line or its
 *             TLS hello, and does not end it, is closed.
 * Bounds:     connections not yet identified have a small pool (unidentified_max), where the oldest makes room for others.
 *             Clients have clients_max; peers and HTTP have reserved slots outside of it. Beyond: an error in the protocol's
 *             words ("-ERR max number of clients reached"), then closed. Clients are also refused when descriptors are short (env/descriptors.h).
 * Threading:  one port object per shard, on its loop. */
#ifndef CAIRN_WIRE_PORT_H
#define CAIRN_WIRE_PORT_H

#include "base/latency.h"
#include "env/env.h"

struct networks;
struct port;
struct tls_context;
struct port_options {
    struct env_loop *loop;
    const char *address;
    const struct networks *networks; /* is copied; NULL: none */
    size_t unidentified_max, clients_max, http_max, peers_max;
    uint64_t identify_ns;    /* 5 s */
    struct tls_context *tls; /* NULL: TLS is refused */
    /* Each takes over the stream, with the bytes read so far. The doors tell port_left when such a connection ends. */
    void (*resp)(void *ctx, struct env_stream *s, struct bytes first);
    void (*http)(void *ctx, struct env_stream *s, struct bytes first);
    void (*mesh)(void *ctx, struct env_stream *s, struct bytes first);
    /* For PostgreSQL, MongoDB, CQL and Kafka. They are counted as PORT_RESP. NULL: they are refused. */
    void (*client)(void *ctx, enum protocol protocol, struct env_stream *s, struct bytes first);
    /* May a peer with this cluster key, which may be empty, connect without TLS? NULL: yes. */
    bool (*admits_peer)(void *ctx, struct bytes key);
    void *ctx;
};

#define PORT_HTTP_FULL_TEXT "max number of HTTP connections reached" /* the body of that 503, before its line feed */

enum port_class { PORT_RESP, PORT_HTTP, PORT_MESH, PORT_CLASSES };

enum status port_open(const struct port_options *options, struct port **out, struct error *err);
uint16_t port_number(const struct port *p);
const struct networks *port_networks(const struct port *p);
void port_set_clients_max(struct port *p, size_t clients_max); /* those that are open stay */
void port_entered(struct port *p, enum port_class c);          /* one that another shard's port has admitted */
void port_left(struct port *p, enum port_class c);             /* p is NULL: the port was closed before */
bool port_close_silent(struct port *p);                        /* the oldest; false if there is none */
/* Stops accepting and frees the port; connections handed over stay with their doors. NULL is fine. */
void port_close(struct port *p);
struct port_stats {
    uint64_t open[PORT_CLASSES], refused[PORT_CLASSES], unidentified, identify_timeouts, refused_unidentified, silent,
        silent_closed;
};
void port_stats(const struct port *p, struct port_stats *out);

#endif
