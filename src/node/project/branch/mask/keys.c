/* keys.c - replaces the values of the keys that a list names so. The first copy has left out those that it does not name.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/bulk/table_copy.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "model/txn/txn_transfer.h"
#include "node/project/branch/mask/mask_internal.h"

enum { BATCH_KEYS = 200 };

struct rewriting {
    struct masking *masking;
    const struct mask_entry *entry;
    struct data_session *session;
    uint32_t table;
    struct arena arena; /* of one key */
    struct buf body;
};

/* Runs the op whose body has been built. */
static bool run_op(struct rewriting *r, uint16_t opcode, uint8_t flags, struct reader *out_result)
{
    struct buf answer = {0};
    struct error err;
    struct result first = {0};
    enum status st = data_run(r->session, r->table, opcode, flags, buf_view(&r->body), &answer, &err);
    struct reader in = reader_of(bytes_of(answer.n != 0 ? arena_copy(&r->arena, answer.p, answer.n) : "", answer.n));
    buf_deinit(&answer);
    buf_clear(&r->body);
    if (out_result != NULL) *out_result = in;
    if (st == ST_OK && (!result_next(&in, &first) || first.tag == 'e' || first.tag == 'Z'))
        st = error_set(&err, ST_INVALID, "a key can't be rewritten: %s",
                       first.tag == 'e' ? arena_string(&r->arena, first.bytes) : "it is too large");
    return mask_check(r->masking, st, &err);
}

static bool delete_key(struct rewriting *r, struct bytes key)
{
    kv_build_keys(&r->body, &key, 1);
    return run_op(r, KV_DEL, 0, NULL);
}

static bool replace_string(struct rewriting *r, const struct mask_rule *rule, struct bytes key)
{
    struct mask_result masked = {&r->arena};
    struct result old;
    struct reader in;
    kv_build_key(&r->body, key);
    if (!run_op(r, KV_GET, OP_READ, &in)) return false;
    if (!result_next(&in, &old) || old.tag != 'b') return delete_key(r, key); /* it has expired */
    if (!mask_evaluate(r->masking, rule, (struct bytes[]){key, {0}, old.bytes}, 3, &masked)) return false;
    if (masked.value.null) return delete_key(r, key);
    kv_build_set(&r->body, key, 0, (struct kv_when){KV_WHEN_KEEP}, value_view(masked.value));
    return run_op(r, KV_SET, 0, NULL);
}

static bool replace_hash(struct rewriting *r, const struct mask_rule *rule, struct bytes key)
{
    struct result map, field, old;
    struct reader in;
    kv_build_key_u8(&r->body, key, KV_HASH_FIELDS | KV_HASH_VALUES);
    bool ok = run_op(r, KV_HGETALL, OP_READ, &in) && result_next(&in, &map);
    while (ok && result_next(&in, &field) && result_next(&in, &old)) {
        struct mask_result masked = {&r->arena};
        if (!mask_evaluate(r->masking, rule, (struct bytes[]){key, field.bytes, old.bytes}, 3, &masked)) return false;
        if (masked.value.null) kv_build_fields(&r->body, key, &field.bytes, 1);
        else kv_build_hset(&r->body, key, (struct bytes[]){field.bytes, value_view(masked.value)}, 1);
        ok = run_op(r, masked.value.null ? KV_HDEL : KV_HSET, 0, NULL);
    }
    return ok;
}

static bool replace_key(struct rewriting *r, const struct mask_rule *rule, const struct key_record *record)
{
    const char *type = key_record_type(record);
    arena_reset(&r->arena);
    if (strcmp(type, "string") == 0) return replace_string(r, rule, record->key);
    if (strcmp(type, "hash") == 0) return replace_hash(r, rule, record->key);
    return sql_fail(&r->masking->err, "42809", "line %u matches a %s, but only strings and hashes can be replaced",
                    rule->line, type);
}

static bool commit(struct rewriting *r)
{
    struct error err;
    return !txn_active(r->session) || mask_check(r->masking, txn_commit(r->session, &err), &err);
}

/* A large key has several records, of which only the last has a head. */
static bool replace_page(struct rewriting *r, struct bytes records)
{
    struct key_record record;
    size_t count = 0;
    bool ok = true;
    for (struct reader in = reader_of(records); ok && key_record_get(&in, &record); ok = ok && mask_poll(r->masking)) {
        const struct mask_rule *rule = mask_rule_matching(r->entry, record.key);
        if (record.head.n == 0 || mask_verb_of(rule) != MASK_REPLACE) continue;
        if (!txn_active(r->session)) txn_begin(r->session, (struct txn_options){0});
        ok = replace_key(r, rule, &record) && (++count % BATCH_KEYS != 0 || commit(r));
    }
    return ok && commit(r);
}

static bool replace_in_table(struct masking *m, const struct mask_entry *entry)
{
    struct rewriting r = {m, entry, data_session_open(m->project, PRINCIPAL_NODE)};
    struct export_reader reader = {data_session_fork(r.session)};
    struct error err;
    bool ok = mask_check(m, data_table(r.session, bytes_str(entry->object.name), &r.table, &err), &err);
    reader.table = r.table;
    for (struct bytes records = BYTES_LIT("more"); ok && records.n != 0;)
        ok = mask_check(m, export_reader_next(&reader, &records, &err), &err) && replace_page(&r, records);
    txn_abort(r.session);
    export_reader_deinit(&reader);
    data_session_close(reader.session);
    data_session_close(r.session);
    arena_deinit(&r.arena);
    buf_deinit(&r.body);
    return ok;
}

bool mask_keys(struct masking *m)
{
    return mask_each_replacing_entry(m, MASK_KEYS, "SELECT ",
                                     " FROM (SELECT $1 AS key, $2 AS field, $3 AS value) AS entry", replace_in_table);
}
