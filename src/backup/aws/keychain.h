/* keychain.h - the process's own keys for S3. It finds them where the AWS SDKs do, and renews them before they expire.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    it looks for keys only when it is asked for them, so it has no timer and no fiber of its own.
 * Threading:  fibers of one loop; several calls may be under way, and share one search. */
#ifndef CAIRN_BACKUP_AWS_KEYCHAIN_H
#define CAIRN_BACKUP_AWS_KEYCHAIN_H

#include "backup/aws/keys.h"
#include "backup/http_wait.h"

struct aws_keychain;

/* The worker reads files, and is borrowed. */
struct aws_keychain *aws_keychain_new(struct env_loop *loop, struct env_worker *worker);
void aws_keychain_free(struct aws_keychain *keychain); /* no call may be under way; NULL is fine */

/* Copies the current keys, which are none if no source has any. ST_UNAVAILABLE: a later call may succeed. */
enum status aws_keychain_copy(struct aws_keychain *keychain, struct http_stop stop, struct aws_keys *out,
                              struct error *err);
/* Reports that a service has refused these keys. Returns whether a request should be repeated, because they are no longer
 * the current ones. */
bool aws_keychain_replace(struct aws_keychain *keychain, struct http_stop stop, const struct aws_keys *refused);

#endif
