/* key_owners.c - see key_owners.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/cairn/key_owners.h"

#include "document/collection.h"
#include "sql/storage/rows/row.h"
#include "sql/system/cairn/key_descriptions.h"
#include "topic/topic.h"

#define SQL_TABLE "_sql."
enum { KIND_AND_ID_BYTES = 9 };

/* The keys of a placed table begin with a value or its hash, but the name of their table tells whose they are. */
struct bytes key_owner_prefix(const char *table, struct bytes key)
{
    bool is_database = strncmp(table, SQL_TABLE, strlen(SQL_TABLE)) == 0 && !strchr(table + strlen(SQL_TABLE), '.');
    bool has_id = key.n != 0 && ((strcmp(table, "_" DOCUMENT_TABLE) == 0 && key.p[0] == 'i') ||
                                 (strcmp(table, "_" TOPIC_TABLE) == 0 && key.p[0] == TOPIC_ROW_LOG));
    size_t size = is_database ? PREFIX_BYTES : has_id ? KIND_AND_ID_BYTES : 0;
    return bytes_of(key.p, size <= key.n ? size : 0);
}

bool key_is_of_definitions(const char *table, struct bytes key)
{
    struct bytes prefix = key_owner_prefix(table, key);
    return prefix.n == PREFIX_BYTES && get_be32(prefix.p) < OID_FIRST_USER;
}

struct bytes key_owner_name(struct sql_context *context, struct bytes table, struct bytes prefix)
{
    struct sql_error ignored;
    struct sql_context quiet = *context;
    struct value described[2] = {0};
    quiet.error = &ignored;
    const struct value arguments[] = {value_bytes(table), value_bytes(prefix)};
    bool ok = describe_key_next(&(struct call){&quiet}, arguments, &(struct set_state){0}, described);
    return ok && !described[0].null ? value_view(described[0]) : (struct bytes){0};
}
