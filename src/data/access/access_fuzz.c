/* access_fuzz.c - stored policies and drafts, verifiers and SCRAM messages from arbitrary bytes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/stored_draft.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_draft(struct bytes input)
{
    struct stored_draft draft;
    struct policy policy = {0};
    struct error ignored;
    if (stored_draft_decode(input, &draft)) (void)!drafted_apply(&draft.items, &policy, &ignored);
    buf_deinit(&draft.items);
    policy_deinit(&policy);
}

static void try_policy(struct bytes input)
{
    struct policy policy, again;
    struct buf encoded = {0};
    if (!policy_decode(input, &policy)) return;
    for (size_t i = 0; i < policy.role_count; i++)
        (void)policy_privileges(&policy, policy.roles[i].id, (struct access_object){ON_DATABASE, "cairn"});
    policy_encode(&policy, &encoded);
    bool decoded = policy_decode(buf_view(&encoded), &again);
    ASSERT(decoded && again.grant_count == policy.grant_count);
    policy_deinit(&again);
    policy_deinit(&policy);
    buf_deinit(&encoded);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t random[SCRAM_NONCE_BYTES];
    struct bytes input = bytes_of(data, size);
    struct scram_verifier parsed, verifier = {.iterations = 1, .salt_size = 1};
    struct scram first = {0}, final = {0};
    struct scram bound = {SCRAM_SHA512, SCRAM_BINDING_CHOSEN, BYTES_LIT("hash")};
    struct buf out = {0};
    try_policy(input);
    try_draft(input);
    (void)scram_verifier_parse(input, &parsed);
    (void)scram_server_first(&first, &verifier, random, input, &out);
    (void)scram_server_first(&final, &verifier, random, BYTES_LIT("n,,n=,r=x"), &out);
    enum status st = scram_server_final(&final, &verifier, input, &out);
    ASSERT(st != ST_OK); /* no password fits that verifier */
    if (scram_server_first(&bound, &verifier, random, input, &out) == ST_OK)
        st = scram_server_final(&bound, &verifier, input, &out);
    ASSERT(st != ST_OK);
    (void)scram_client_verify(&final, input);
    scram_deinit(&first);
    scram_deinit(&bound);
    scram_deinit(&final);
    buf_deinit(&out);
    return 0;
}
