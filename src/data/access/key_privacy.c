/* key_privacy.c - which keys the pages for monitoring may show, and to whom.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/key_privacy.h"

#include "data/access/project.h"
#include "model/catalog/catalog.h"

bool access_keys_hold_values(const struct catalog_table *table)
{
    return table == NULL || definition_is_internal(&table->is);
}

bool access_sees_values(const struct access *access, struct principal principal)
{
    return (access_privileges(access, principal, (struct access_object){ON_CLUSTER}) & MAY_READ) != 0;
}

uint64_t access_disguise_hash(const struct access *access, uint64_t hash)
{
    uint8_t digest[SCRAM_KEY_BYTES];
    secret_hmac(bytes_str(access_cluster_policy(access)->cluster_key), bytes_of(&hash, sizeof hash), digest);
    return get_u64(digest);
}
