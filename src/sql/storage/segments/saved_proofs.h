/* saved_proofs.h - the content of the file in which a node that stops leaves the proofs of its segment files.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: a proof that was read points into the reader's bytes.
 * Threading: pure. */
#ifndef CAIRN_SQL_STORAGE_SEGMENTS_SAVED_PROOFS_H
#define CAIRN_SQL_STORAGE_SEGMENTS_SAVED_PROOFS_H

#include "base/bytes.h"
#include "base/hlc.h"

#define SAVED_PROOFS_FORMAT "proofs 1"

/* At `as_of`, only `changed_keys` differed from the file. */
struct saved_proof {
    uint64_t file_id;
    hlc_t as_of;
    struct bytes changed_keys; /* each lp */
};

void saved_proof_put(const struct saved_proof *proof, struct buf *out);
bool saved_proof_get(struct reader *in, struct saved_proof *out); /* false at the end, and if it is malformed */

#endif
