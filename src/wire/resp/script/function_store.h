/* function_store.h - a project's libraries of functions, as one program's transaction sees and changes them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: what is taken from a store is valid until the store's next change, and code until the next that is read.
 * Errors:    a status ends the transaction, and the program has its text.
 * Threading: the program's fiber. */
#ifndef CAIRN_WIRE_RESP_SCRIPT_FUNCTION_STORE_H
#define CAIRN_WIRE_RESP_SCRIPT_FUNCTION_STORE_H

#include "wire/resp/resp_program.h"

#define FUNCTION_LIST_BYTES_MAX (64u << 10) /* every FCALL reads the list */
#define FUNCTION_LIST_FULL      "the names and descriptions of all libraries and functions may take 64 KiB"
#define FUNCTION_CODE_BYTES_MAX (16u << 20) /* of all libraries */

struct function_library {
    struct bytes name, sha; /* SHA-1 of its code, in hexadecimal */
    uint64_t code_bytes;
    struct bytes entries;
};

struct function_entry {
    struct bytes name;
    uint8_t flags; /* enum script_flags */
    bool has_description;
    struct bytes description;
};

struct function_store {
    struct resp_program *program;
    uint32_t table; /* 0: no library was ever loaded */
    struct buf list, code;
};

enum function_use { FUNCTIONS_READ, FUNCTIONS_REMOVE, FUNCTIONS_ADD };
/* Whatever it returns, the caller closes the store. */
enum status function_store_open(struct function_store *store, struct resp_program *p, enum function_use use);
void function_store_close(struct function_store *store);

bool function_take_library(struct reader *list, struct function_library *out); /* false: there are no more */
bool function_take_entry(struct reader *entries, struct function_entry *out);
void function_put_entry(struct buf *entries, const struct function_entry *entry);
bool function_find_library(const struct function_store *store, struct bytes name, struct function_library *out);
/* As in Redis, the case of a function's name does not matter. */
bool function_find(const struct function_store *store, struct bytes name, struct function_library *out_library,
                   struct function_entry *out);
enum status function_read_code(struct function_store *store, const struct function_library *library, struct bytes *out);

/* These change only the list in memory. function_store_write stores it, and deletes the code of libraries that have gone. */
void function_remove_library(struct function_store *store, struct bytes name);
/* False: a function's name is taken, or a limit is reached, and the error is in out. */
bool function_add_library(struct function_store *store, const struct function_library *library, struct buf *out);
/* `before` is the list as it was opened. `codes` has the code of each added library, lp. */
enum status function_store_write(struct function_store *store, struct bytes before, struct bytes codes);

/* Appends all libraries, as an RDB file has them. */
enum status function_put_libraries(struct function_store *store, struct buf *out);

#endif
