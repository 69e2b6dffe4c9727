/* pg_client.h - a simulated client of the PostgreSQL protocol, which sends one simple query after the other.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It connects to any node, and again after an error in a transaction block or a long silence. */
#ifndef CAIRN_SIM_WORKLOAD_PG_CLIENT_H
#define CAIRN_SIM_WORKLOAD_PG_CLIENT_H

#include "base/hash.h"
#include "sim/cluster.h"

#define PG_CLIENT_PATIENCE_NS (15 * NS_PER_S)

struct pg_client {
    /* set by the test */
    struct sim_cluster *cluster;
    struct rng *rng;
    uint64_t rest_ms_max;                        /* between queries */
    bool (*is_wanted)(struct pg_client *client); /* false: it rests again */
    void (*choose)(struct pg_client *client);    /* fills `request` */
    void (*row)(struct pg_client *client, struct bytes first_value);
    void (*error)(struct pg_client *client, const char *sqlstate, const char *message);
    void (*succeeded)(struct pg_client *client);
    char request[1600];
    void (*notified)(struct pg_client *client, struct bytes payload); /* needed only after LISTEN */
    const char *database;                                             /* NULL: cairn */
    const char *address;                                              /* NULL: a random node's */
    bool keeps_block;                                                 /* a query may leave a transaction block open */

    struct env_loop *loop;
    struct env_stream *stream;
    struct env_timer timer; /* for the next request, or for the answer to this one */
    uint8_t input[1 << 17];
    size_t input_bytes;
    bool waiting, asked, failed;
};

void pg_client_start(struct pg_client *client, struct env_loop *loop);
void pg_client_send(struct pg_client *client, char type, struct bytes body);
void pg_client_disconnect(struct pg_client *client);

#endif
