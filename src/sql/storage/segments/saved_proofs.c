/* saved_proofs.c - the file has, for each proof: the id of the segment's file u64 | the time u64 | the changed keys lp.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/segments/saved_proofs.h"

void saved_proof_put(const struct saved_proof *proof, struct buf *out)
{
    buf_put_u64(out, proof->file_id);
    buf_put_u64(out, proof->as_of);
    buf_put_lp(out, proof->changed_keys);
}

/* A list that breaks off would hide the keys behind the break, so it makes the proof malformed. */
bool saved_proof_get(struct reader *in, struct saved_proof *out)
{
    struct saved_proof proof = {reader_u64(in)};
    proof.as_of = reader_u64(in);
    proof.changed_keys = reader_lp(in);
    struct reader keys = reader_of(proof.changed_keys);
    while (reader_left(&keys) != 0) reader_lp(&keys);
    if (in->failed || keys.failed) return false;
    *out = proof;
    return true;
}
