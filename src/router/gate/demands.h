/* demands.h - what a command demands of its table's definition.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a door checks a command against the definition that its node has. Its requests carry what was checked, so that the gate
 *            can check it again when a newer definition comes (docs/internals/requests.md).
 * Errors:    ST_NO_MEMORY: the table is full. ST_DENIED: an argument is too large. The text is for the client.
 * Threading: pure. */
#ifndef CAIRN_ROUTER_GATE_DEMANDS_H
#define CAIRN_ROUTER_GATE_DEMANDS_H

#include "base/bytes.h"
#include "base/status.h"

struct catalog_table;

struct demands {
    uint64_t epoch;        /* of the catalog by which they were checked; 0: there are none */
    size_t argument_bytes; /* of its largest argument */
    bool grows;            /* it may add to the table */
    bool default_level;    /* its level of consistency is the table's, for its client has named none */
};

/* Of several commands that go as one request; `more` was checked later. */
static inline void demands_add(struct demands *d, const struct demands *more)
{
    if (d->epoch == 0) d->epoch = more->epoch;
    d->argument_bytes = MAX(d->argument_bytes, more->argument_bytes);
    d->grows = d->grows || more->grows;
    d->default_level = d->default_level || more->default_level;
}

/* Do the table's limits allow it? */
enum status demands_check(const struct demands *d, const struct catalog_table *t, struct error *err);

#endif
