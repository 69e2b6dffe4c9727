/* locked_values.c - the values of the last few keys that a transaction has locked, so that locking one again sends nothing.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Programs lock a row with FOR UPDATE and then change it. Nobody else can have written it in between, unless the lock was lost. The
 * transaction then can't commit, whatever it has read: the commit names the time of the first grant, as it would after asking again.
 *
 * A KEY SHARE lock keeps only the key from being deleted. So it answers only whether the key exists, which is what a foreign key asks. */
#include "data/data_internal.h"

enum {
    KEYS_MAX = 32, /* it starts again when it has so many; a call with more does not use it */
    VALUE_MAX = 4096,
};

/* It is followed by the key and the value. */
struct locked_value {
    uint32_t table;
    enum lock_mode mode;
    bool has_value;
    uint64_t version;
    hlc_t read_at;
    size_t key_bytes, value_bytes;
};

static bool is_ordinary_lock(const struct fetch *f)
{
    return f->lock != LOCK_NONE && (f->flags & ~(uint32_t)(TXN_FLAG_NOWAIT | TXN_FLAG_KEYS_ONLY)) == 0;
}

void locked_values_add(struct txn *t, const struct fetch *f, const struct fetched *key)
{
    if (f->count > KEYS_MAX && !f->skip_locked) return;
    if (!is_ordinary_lock(f) || !key->value.found || key->value.value.n > VALUE_MAX) return;
    if (t->locks.values.count++ == KEYS_MAX) {
        t->locks.values.all.n = 0;
        t->locks.values.count = 1;
    }
    bool has_value = f->lock >= LOCK_SHARE && !(f->flags & TXN_FLAG_KEYS_ONLY) && f->fields.n == 0;
    struct bytes value = has_value ? key->value.value : BYTES_LIT("");
    struct locked_value head = {f->table->id, f->lock,    has_value, key->value.version,
                                key->read_at, key->key.n, value.n};
    buf_put(&t->locks.values.all, &head, sizeof head);
    buf_put_bytes(&t->locks.values.all, key->key);
    buf_put_bytes(&t->locks.values.all, value);
}

static void answer_key(const struct txn *t, const struct fetch *f, struct fetched *key)
{
    for (struct reader in = reader_of(buf_view(&t->locks.values.all)); reader_left(&in) != 0;) {
        struct locked_value head;
        reader_take(&in, &head, sizeof head);
        struct bytes name = reader_bytes(&in, head.key_bytes), value = reader_bytes(&in, head.value_bytes);
        if (head.table != f->table->id || head.mode < f->lock || !bytes_equal(name, key->key)) continue;
        bool asks_existence = f->lock == LOCK_KEY_SHARE && f->flags & TXN_FLAG_KEYS_ONLY && f->read_ts == 0;
        if (!asks_existence && (!head.has_value || f->flags & TXN_FLAG_KEYS_ONLY)) continue;
        if (asks_existence) value.n = 0;
        if (f->read_ts != 0 && head.version > f->read_ts) return; /* the leader reports that conflict */
        struct buf copy = {0};
        buf_put_bytes(&copy, value);
        key->value = (struct txn_value){true, head.version, buf_view(&copy)};
        key->read_at = head.read_at;
        key->done = key->was_locked = true;
        results_keep(f->results, &copy);
        return;
    }
}

void locked_values_answer(const struct txn *t, const struct fetch *f)
{
    for (size_t i = 0; is_ordinary_lock(f) && f->count <= KEYS_MAX && i < f->count; i++)
        if (!f->keys[i].done) answer_key(t, f, &f->keys[i]);
}
