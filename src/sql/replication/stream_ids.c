/* stream_ids.c - the transaction id under which a stream sends each commit.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/replication/stream_ids.h"

#include "sql/catalog/txn/id_records.h"

enum { FIRST_NORMAL_ID = 3, SPREAD = (1 << 29) - 3 /* a prime, and small enough for comparisons modulo 2^32 */ };

static void take_counter(struct stream_ids *ids, struct bytes value)
{
    uint64_t counter;
    if (bytes_to_u64(value, &counter)) ids->counter = counter;
}

enum status stream_ids_start(struct stream_ids *ids, struct data_session *s, uint32_t table, hlc_t after,
                             struct error *err)
{
    struct id_key spaces[2];
    struct bytes keys[] = {id_key(&spaces[0], ID_COUNTER, 0), id_key(&spaces[1], ID_WATCH, 0)};
    struct data_value found[ARRAY_COUNT(keys)];
    txn_begin(s, (struct txn_options){.as_of = after});
    enum status st = data_get(s, table, keys, ARRAY_COUNT(keys), DATA_NO_LOCK, 0, found, err);
    if (st == ST_OK) *ids = (struct stream_ids){.watched_at = found[1].version};
    if (st == ST_OK && found[0].found) take_counter(ids, found[0].value);
    id_records_finish_reading(s);
    return st;
}

static bool is_watched(const struct stream_ids *ids, hlc_t ts)
{
    return ids->watched_at != 0 && hlc_ms(ts) < hlc_ms(ids->watched_at) + ID_WATCH_MS;
}

void stream_ids_note(struct stream_ids *ids, const struct data_version *version)
{
    uint64_t id;
    if (version->origin > ORIGIN_JOURNALED || !version->exists) return;
    if (id_key_is(version->key, ID_COUNTER, &id)) {
        take_counter(ids, version->after);
    } else if (id_key_is(version->key, ID_WATCH, &id)) {
        ids->begins_watch |= !is_watched(ids, version->ts);
        ids->watched_at = version->ts;
    } else if (id_key_is(version->key, ID_OUTCOME, &id) && version->after.n != 0 &&
               version->after.p[0] == ID_COMMITTED) {
        ids->asked = MAX(ids->asked, id);
    }
}

struct stream_id stream_ids_finish(struct stream_ids *ids, hlc_t ts)
{
    uint64_t id = ids->asked != 0 ? ids->asked
                                  : (ids->counter | 1) + (is_watched(ids, ts) ? 0 : ID_STEP * (ts % SPREAD));
    struct stream_id result = {MAX((uint32_t)id, (uint32_t)FIRST_NORMAL_ID), ids->begins_watch};
    ids->asked = 0;
    ids->begins_watch = false;
    return result;
}

struct stream_id stream_ids_of_member(const struct stream_ids *ids, hlc_t ts)
{
    return stream_ids_finish(&(struct stream_ids){ids->counter, ids->watched_at}, ts);
}
