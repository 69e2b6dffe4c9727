/* check.c - reads the whole snapshot before anything is copied, and names what Cairn would refuse.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/import/redis/redis_internal.h"

static bool groups_fit(struct redis_import *im, const struct rdb_value *value)
{
    struct buf payload = {0};
    if (value->type != KV_STREAM) return true;
    redis_stream_payload(value, &payload);
    bool fits = payload.n <= im->value_max;
    buf_deinit(&payload);
    return fits;
}

/* NULL: Cairn takes the key. */
static const char *refusal_of(struct redis_import *im, const struct rdb_entry *entry)
{
    if (entry->name.n > KV_KEY_MAX) return "its name is longer than 65,535 bytes";
    if (bytes_equal(entry->name, BYTES_LIT(RECORD_KEY)) || redis_begins(entry->name, PERMIT_PREFIX))
        return "the import keeps its own record under that name";
    if (*entry->module != 0) return "it has a module's type, ";
    if (entry->outcome == RDB_UNSUPPORTED && entry->value.type == KV_TYPE_JSON)
        return "the JSON document is nested too deeply, or has too many values";
    if (entry->outcome == RDB_UNSUPPORTED && entry->value.type == KV_TYPE_SET) return "members of the set expire";
    if (entry->outcome == RDB_UNSUPPORTED)
        return "the stream has idempotent producers, or entries that XNACK has returned";
    if (entry->outcome != RDB_OK)
        return "a value in it is larger than the setting value-max, or a field, member or group has too long a name";
    return groups_fit(im, &entry->value) ? NULL
                                         : "its groups and their pending entries are larger than the setting value-max";
}

bool redis_takes_entry(struct redis_import *im)
{
    const struct rdb_entry *entry = &im->snapshot.entry;
    return entry->kind == RDB_ENTRY_KEY && entry->database < TABLE_DATABASES && refusal_of(im, entry) == NULL;
}

bool redis_takes_library(const struct redis_import *im)
{
    enum { LIBRARY_BYTES_MAX = 1 << 20 };
    return im->snapshot.entry.kind == RDB_ENTRY_FUNCTIONS && im->snapshot.entry.name.n <= LIBRARY_BYTES_MAX;
}

static bool check_room(struct redis_import *im, uint64_t wanted)
{
    const char *info;
    if (!redis_info(&im->target, "cluster", &info)) return false;
    if (redis_info_number(info, "cluster_enabled") != 0)
        return import_fail(im->run, "an import needs transactions across slots, and so a node without redis-redirects");
    if (!redis_info(&im->target, "keyspace", &info)) return false;
    for (uint64_t database; redis_info_next_database(&info, &database);)
        if (database < TABLE_DATABASES && wanted >> database & 1 && !redis_uses(im, database))
            return redis_not_empty(im, database);
    return true;
}

bool redis_check_snapshot(struct redis_import *im)
{
    const struct rdb_entry *entry = &im->snapshot.entry;
    uint64_t wanted = 1, last_refused = 0;
    bool has_libraries = false;
    struct error err;
    char count[32];
    im->key_count = 0;
    for (im->snapshot.next = (struct rdb_place){0};;) {
        if (!redis_next_entry(im)) return false;
        if (entry->kind == RDB_ENTRY_END) break;
        im->key_count += entry->kind == RDB_ENTRY_KEY;
        if (redis_takes_entry(im)) {
            wanted |= 1u << entry->database;
        } else if (entry->kind == RDB_ENTRY_FUNCTIONS) {
            has_libraries = true;
            if (!redis_takes_library(im))
                import_refuse(im->run, "the library \"%.*s\": it is larger than 1 MiB",
                              SHOWN(redis_library_title(entry->name)));
        } else if (entry->database < TABLE_DATABASES) {
            import_refuse(im->run, "the key \"%.*s\" of database %" PRIu64 ": %s%s", SHOWN(entry->name),
                          entry->database, refusal_of(im, entry), entry->module);
        } else if (entry->database != last_refused) {
            import_refuse(im->run, "database %" PRIu64 ": Cairn has the databases 0 to 15", entry->database);
            last_refused = entry->database;
        }
        if (import_progress_is_due(im->run)) say("checking: %s keys", cli_thousands(im->key_count, count));
    }
    if (rdb_file_verify(&im->snapshot, &err) != ST_OK) return import_fail(im->run, "the RDB file: %s", err.text);
    say("Checked %s keys; %zu refused.", cli_thousands(im->key_count, count), im->run->refused);
    if (has_libraries && im->run->stage == IMPORT_ABSENT) {
        if (!redis_has_library(im, NULL, &has_libraries)) return false;
        if (has_libraries)
            return import_fail(im->run,
                               "Cairn has functions already. Run FUNCTION FLUSH, or import into a new project");
    }
    return check_room(im, wanted);
}
