/* certificates.h - makes a running node use its renewed certificates and files for tokens.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    reads their files every second, on a thread of its own. Files that are not valid are logged and
 *             ignored, so the node keeps what it has.
 * Threading:  the loop. Free the watch after it was stopped and the loop was freed. */
#ifndef CAIRN_NODE_CERTIFICATES_H
#define CAIRN_NODE_CERTIFICATES_H

#include "data/access/external.h"
#include "env/tls.h"
#include "env/watched_file.h"

struct certificate_watch;

/* The context may be NULL. With no file to watch, it returns NULL. */
struct certificate_watch *certificate_watch_new(struct env_loop *loop, struct tls_context *context,
                                                const struct external_logins *logins);
void certificate_watch_stop(struct certificate_watch *watch); /* NULL is fine */
void certificate_watch_free(struct certificate_watch *watch); /* NULL is fine */

#endif
