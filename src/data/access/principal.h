/* principal.h - on whose behalf something is done.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_ACCESS_PRINCIPAL_H
#define CAIRN_DATA_ACCESS_PRINCIPAL_H

#include <stdbool.h>
#include <stdint.h>

/* Zero is a client that has not logged in. */
struct principal {
    uint64_t role_id;
    bool is_node; /* the node itself, or a client with a node's certificate, which could do anything anyway */
    bool is_lent; /* an owner whose SQL code runs for another user: it need not be able to log in or to connect */
    /* Not NULL: of its lent rights, or the node's, only those in this database count. The name belongs to the SQL session. */
    const char *only_database;
};

#define PRINCIPAL_NODE ((struct principal){.is_node = true})

#endif
