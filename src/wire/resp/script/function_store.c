/* function_store.c - see function_store.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The internal table FUNCTION_TABLE has these rows:
 *   "libraries"     for each library: name lp, SHA-1 of its code (40 hexadecimal digits), bytes of its code varint, lp of its entries
 *                   an entry: name lp, flags u8 (enum script_flags), has description u8, description lp
 *   "code/" SHA-1   a library's code
 *
 * Every change locks the list, and every call reads its newest version, so a call sees each change that was answered before it. Code never
 * changes under its SHA-1, so shards cache it as they do scripts. */
#include "wire/resp/script/function_store.h"

#include <strings.h>

#include "model/kv/kv_functions.h"
#include "wire/resp/dump/rdb_file.h"
#include "wire/resp/script/script_internal.h"

#define LIST_KEY    "libraries"
#define CODE_PREFIX "code/"
enum { CODE_KEY_BYTES = sizeof CODE_PREFIX - 1 + SCRIPT_SHA_TEXT };

static struct bytes code_key(struct bytes sha, char out[CODE_KEY_BYTES])
{
    ASSERT(sha.n == SCRIPT_SHA_TEXT);
    memcpy(out, CODE_PREFIX, CODE_KEY_BYTES - sha.n);
    memcpy(out + CODE_KEY_BYTES - sha.n, sha.p, sha.n);
    return bytes_of(out, CODE_KEY_BYTES);
}

/* The command's row has named the grant that it needs, so a login is enough here. */
enum status function_store_open(struct function_store *store, struct resp_program *p, enum function_use use)
{
    struct data_value list;
    *store = (struct function_store){p};
    enum status st = data_authorize(p->session, (struct access_object){ON_CLUSTER}, 0, &p->err);
    if (st == ST_OK)
        st = (use == FUNCTIONS_ADD ? data_internal_table : data_internal_table_open)(p->session, FUNCTION_TABLE,
                                                                                     &store->table, &p->err);
    if (st != ST_OK) return st == ST_NOT_FOUND && use != FUNCTIONS_ADD ? ST_OK : st;
    st = data_get(p->session, store->table, &BYTES_LIT(LIST_KEY), 1,
                  use == FUNCTIONS_READ ? DATA_NO_LOCK : DATA_EXCLUSIVE, DATA_LATEST, &list, &p->err);
    if (st == ST_OK && list.value.n != 0) buf_put_bytes(&store->list, list.value);
    return st;
}

void function_store_close(struct function_store *store)
{
    buf_deinit(&store->list);
    buf_deinit(&store->code);
}

/* ---- the list ---- */

bool function_take_library(struct reader *list, struct function_library *out)
{
    if (reader_left(list) == 0) return false;
    out->name = reader_lp(list);
    out->sha = reader_bytes(list, SCRIPT_SHA_TEXT);
    out->code_bytes = reader_varint(list);
    out->entries = reader_lp(list);
    return !list->failed;
}

static void put_library(struct buf *list, const struct function_library *library)
{
    buf_put_lp(list, library->name);
    buf_put_bytes(list, library->sha);
    buf_put_varint(list, library->code_bytes);
    buf_put_lp(list, library->entries);
}

bool function_take_entry(struct reader *entries, struct function_entry *out)
{
    if (reader_left(entries) == 0) return false;
    out->name = reader_lp(entries);
    out->flags = reader_u8(entries);
    out->has_description = reader_u8(entries) != 0;
    out->description = reader_lp(entries);
    return !entries->failed;
}

void function_put_entry(struct buf *entries, const struct function_entry *entry)
{
    buf_put_lp(entries, entry->name);
    buf_put_u8(entries, entry->flags);
    buf_put_u8(entries, entry->has_description);
    buf_put_lp(entries, entry->description);
}

bool function_find_library(const struct function_store *store, struct bytes name, struct function_library *out)
{
    for (struct reader list = reader_of(buf_view(&store->list)); function_take_library(&list, out);)
        if (bytes_equal(out->name, name)) return true;
    return false;
}

static bool find_entry(struct bytes entries, struct bytes name, struct function_entry *out)
{
    for (struct reader in = reader_of(entries); function_take_entry(&in, out);)
        if (out->name.n == name.n && strncasecmp((const char *)out->name.p, (const char *)name.p, name.n) == 0)
            return true;
    return false;
}

bool function_find(const struct function_store *store, struct bytes name, struct function_library *out_library,
                   struct function_entry *out)
{
    for (struct reader list = reader_of(buf_view(&store->list)); function_take_library(&list, out_library);)
        if (find_entry(out_library->entries, name, out)) return true;
    return false;
}

enum status function_read_code(struct function_store *store, const struct function_library *library, struct bytes *out)
{
    struct resp_program *p = store->program;
    const struct row_node *cached = script_find_text(p->door, library->sha);
    struct data_value code = {.value = cached != NULL ? cached->value : (struct bytes){0}};
    if (cached == NULL) {
        char room[CODE_KEY_BYTES];
        struct bytes key = code_key(library->sha, room);
        enum status st = data_get(p->session, store->table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &code, &p->err);
        if (st != ST_OK) return st;
        if (!code.found) return error_set(&p->err, ST_CONFLICT, "the library was replaced or deleted meanwhile");
        script_keep_text(p->door, library->sha, code.value);
    }
    buf_clear(&store->code);
    buf_put_bytes(&store->code, code.value);
    *out = buf_view(&store->code);
    return ST_OK;
}

/* ---- changes ---- */

void function_remove_library(struct function_store *store, struct bytes name)
{
    struct buf kept = {0};
    struct function_library library;
    for (struct reader list = reader_of(buf_view(&store->list)); function_take_library(&list, &library);)
        if (!bytes_equal(library.name, name)) put_library(&kept, &library);
    buf_deinit(&store->list);
    store->list = kept;
}

static bool has_room(const struct function_store *store, struct buf *out)
{
    struct function_library library;
    uint64_t code_bytes = 0;
    for (struct reader list = reader_of(buf_view(&store->list)); function_take_library(&list, &library);)
        code_bytes += library.code_bytes;
    if (store->list.n <= FUNCTION_LIST_BYTES_MAX && code_bytes <= FUNCTION_CODE_BYTES_MAX) return true;
    resp_put_errorf(out, "ERR %s",
                    code_bytes > FUNCTION_CODE_BYTES_MAX ? "the code of all libraries may take 16 MiB"
                                                         : FUNCTION_LIST_FULL);
    return false;
}

/* With the library in the list, each of its names must lead to its own entry. */
bool function_add_library(struct function_store *store, const struct function_library *library, struct buf *out)
{
    struct function_library added, owner;
    struct function_entry entry, first;
    put_library(&store->list, library);
    if (!has_room(store, out)) return false;
    bool is_listed = function_find_library(store, library->name, &added);
    ASSERT(is_listed);
    for (struct reader entries = reader_of(added.entries); function_take_entry(&entries, &entry); fiber_yield()) {
        if (function_find(store, entry.name, &owner, &first) && first.name.p == entry.name.p) continue;
        resp_put_errorf(out, "ERR Function %.*s already exists", (int)MIN(entry.name.n, 128),
                        (const char *)entry.name.p);
        return false;
    }
    return true;
}

enum status function_store_write(struct function_store *store, struct bytes before, struct bytes codes)
{
    struct resp_program *p = store->program;
    struct function_library old, now;
    char key[CODE_KEY_BYTES], sha[SCRIPT_SHA_TEXT + 1];
    if (bytes_equal(before, buf_view(&store->list))) return ST_OK;
    enum status st = store->list.n != 0
                         ? data_put(p->session, store->table, BYTES_LIT(LIST_KEY), buf_view(&store->list), &p->err)
                         : data_delete(p->session, store->table, BYTES_LIT(LIST_KEY), &p->err);
    for (struct reader list = reader_of(before); st == ST_OK && function_take_library(&list, &old); fiber_yield())
        if (!function_find_library(store, old.name, &now) || !bytes_equal(now.sha, old.sha))
            st = data_delete(p->session, store->table, code_key(old.sha, key), &p->err);
    for (struct reader in = reader_of(codes); st == ST_OK && reader_left(&in) != 0; fiber_yield()) {
        struct bytes code = reader_lp(&in);
        script_sha(code, sha);
        st = data_put(p->session, store->table, code_key(bytes_str(sha), key), code, &p->err);
    }
    return st;
}

enum status function_put_libraries(struct function_store *store, struct buf *out)
{
    struct function_library library;
    enum status st = ST_OK;
    for (struct reader list = reader_of(buf_view(&store->list));
         st == ST_OK && function_take_library(&list, &library);) {
        struct bytes code;
        st = function_read_code(store, &library, &code);
        if (st == ST_OK) rdb_file_put_library(out, code);
        fiber_yield();
    }
    return st;
}
