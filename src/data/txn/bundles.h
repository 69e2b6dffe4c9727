/* bundles.h - the sessions of a shard share the requests by which they check a row on another node.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a foreign key costs a LOCK, a CONFIRM and a RELEASE. Those that are due for one partition at the same time go in one
 *            request (model/txn/txn_bundle.h). A lone client never waits for another.
 * Threading: the shard. bundle_run blocks, and needs a fiber. */
#ifndef CAIRN_DATA_TXN_BUNDLES_H
#define CAIRN_DATA_TXN_BUNDLES_H

#include <stdbool.h>
#include <stddef.h>

struct call;
struct data;
struct data_session;
struct site;

/* True: the call has been answered, as by calls_run. False: run it alone. */
bool bundle_run(struct data_session *s, struct call *c);
/* As call_send_up_to, for a RELEASE at the site. It is sent within this loop iteration. */
void bundle_send_release(struct data *d, struct call *c, const struct site *site);

/* call.c: session_calls_run, without bundles and floors. */
void session_calls_run_alone(struct data_session *s, struct call *calls, size_t count);

#endif
