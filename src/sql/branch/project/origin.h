/* origin.h - where a project that is a branch comes from: the bytes of project.branch, and its mask script.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_SQL_BRANCH_PROJECT_ORIGIN_H
#define CAIRN_SQL_BRANCH_PROJECT_ORIGIN_H

#include "base/bytes.h"
#include "base/hlc.h"
#include "base/status.h"

enum { MASK_BYTES_MAX = 32 << 10, KNOWN_NAME_BYTES = 4, KNOWN_NAMES_BYTES_MAX = 32 << 10 };

struct branch_origin {
    uint32_t
        family; /* see project_family. A branch of the default project has PROJECT_DEFAULT, and so heads a family */
    uint32_t parent;
    hlc_t moment;
    uint64_t lifetime_ms; /* from its creation or its last reset; 0: it does not expire */
    struct bytes mask;    /* borrowed: a script, or a packed list (mask_list.h); empty: it has none */
    struct bytes
        known_names; /* borrowed: sorted hashes of the columns and objects that a script was written for; may be empty */
};

void branch_origin_encode(const struct branch_origin *origin, struct buf *out);
bool branch_origin_decode(struct bytes stored, struct branch_origin *out); /* false too if the project is no branch */

/* A mask script is SQL, in which a line "\connect NAME" or "\c NAME" chooses the database for what follows. */
struct mask_section {
    struct bytes database; /* empty: the default one */
    struct bytes sql;
};
/* Takes the first section off a script. False: the script is empty. */
bool mask_next_section(struct bytes *script, struct mask_section *out);

#endif
