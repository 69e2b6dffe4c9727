/* access_internal.h - the state that the files of data/access share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_ACCESS_ACCESS_INTERNAL_H
#define CAIRN_DATA_ACCESS_ACCESS_INTERNAL_H

#include "base/map.h"
#include "data/access/access.h"

enum { FAILURE_SLOTS = 2048, AUDITED_SLOTS = 512 };

struct access {
    struct data *data;
    struct env *env;
    struct access_options options;
    bool known, locked;
    uint64_t epoch; /* of the catalog's record that `policy` was decoded from */
    struct policy policy;

    uint8_t secret[SCRAM_KEY_BYTES]; /* random; keys the digests below */
    struct map verified;             /* role id → a digest of the password that it last logged in with */
    bool hashing;
    unsigned delayed; /* failed logins that wait for their answer */
    /* When each client's failures will be forgotten. Unknown names have slots apart, so they lock nobody out. */
    uint64_t forgiven_ns[2][FAILURE_SLOTS];
    uint64_t failures, failures_logged, logged_ns;
    uint64_t audited[AUDITED_SLOTS]; /* hashes of the recent logins over HTTP that are in the audit log */
};

void access_forget_passwords(struct access *access);

#endif
