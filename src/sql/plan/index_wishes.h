/* index_wishes.h - the indexes that a statement's scans could use if they existed, and those that they do use.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   while sql_txn.wishes is set, the planner notes both there, for all plans that it tries. Whether a wish is worth granting
 *            is for session/advice/index_advice.c to find out. No user's code runs meanwhile, as the statement may be another user's.
 * Ownership: the caller frees the buffers. */
#ifndef CAIRN_SQL_PLAN_INDEX_WISHES_H
#define CAIRN_SQL_PLAN_INDEX_WISHES_H

#include "base/buf_array.h"

enum { WISHED_KEYS_MAX = 4, WISHES_MAX = 64 };

struct index_wish {
    uint32_t table_oid;
    size_t key_count;
    bool is_inverted;
    struct wished_key {
        int16_t column;  /* its position */
        bool is_lowered; /* the key is lower(column) */
        bool descending, nulls_first;
    } keys[WISHED_KEYS_MAX];
};

struct index_wishes {
    struct buf wished; /* of struct index_wish, each once */
    struct buf used;   /* of uint32_t: the oids of the scanned tables and of their indexes, each once */
};

bool index_wish_equal(const struct index_wish *a, const struct index_wish *b);
bool index_wishes_use(const struct index_wishes *wishes, uint32_t oid);

#endif
