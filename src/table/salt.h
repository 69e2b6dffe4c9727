/* salt.h - one key of an ordinary table that is salted: its states, its bounds, and the words for them at every door.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the parts of such a key lie in a table of their own, of a kind whose keys have parts (src/wire/resp/spread/README.md).
 * Errors:    ST_INVALID; the text says what is allowed.
 * Threading: pure. */
#ifndef CAIRN_TABLE_SALT_H
#define CAIRN_TABLE_SALT_H

#include "base/status.h"
#include "table/place.h"

#define SALTED_KEYS_MAX  16u  /* of one table */
#define SALTED_KEY_MAX   255u /* bytes */
#define SALT_PARTS_MAX   256u
#define SALT_PARTS_USUAL 8u

/* PREPARING ──► SPREADING ──► SALTED ──► FOLDING ──► NONE
 *     └─────────────┴───────► GIVEN_UP ──────────────┘ */
enum salt_state {
    SALT_NONE,
    SALT_PREPARING, /* the parts' partitions are being placed; the key is served as ever */
    SALT_SPREADING, /* its value moves to the parts; commands on it wait */
    SALT_SALTED,    /* the parts are served */
    SALT_FOLDING,   /* their value moves back; commands wait */
    SALT_GIVEN_UP,  /* the key is unsealed with the value that it had; commands wait */
};
const char *salt_state_name(enum salt_state state);

/* What a recovery or a restore leaves to do for a key that is SALTED or FOLDING, before it goes on to another state by itself. */
enum salt_repair {
    SALT_REFILL = 1, /* a part may lack the value that was moved to it */
    SALT_RESEAL = 2, /* the key may lack its seal, or what was moved back to it */
};

/* Of the table that has the parts. */
struct salt {
    uint32_t of;   /* the key's table; 0: this is a table of its own */
    uint32_t seal; /* of the key: this table's id at first, and an unused table id with each SALT_RESEAL */
    uint8_t state;
    uint8_t repairs; /* enum salt_repair */
    uint8_t key_n;
    uint8_t key[SALTED_KEY_MAX];
};
static inline struct bytes salt_key(const struct salt *s) { return bytes_of(s->key, s->key_n); }

/* "counter", "set", "stream" for SALTED_COUNTERS, SALTED_SETS, DEALT; and back. */
const char *salt_kind_name(uint8_t kind);
enum status salt_kind_parse(struct bytes word, uint8_t *out_kind, struct error *err);
enum status salt_check(struct bytes key, uint64_t parts, struct error *err);

#endif
