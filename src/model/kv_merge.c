/* kv_merge.c - keys of multi tables: strings that hold a crdt.h value, and merge.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each replica of a multi table is a partition of its own with one copy, so it may be written to without the others.
 *
 * What was deleted stays as a value without entries, so that a replica that has not heard of it does not bring it back. It may go once
 * nobody can: all replicas have had it (1), and then refuse values that were put together before that (2, the fence). In this order
 * nothing older than the deletion is left, neither on a replica nor on its way. */
#include "model/kv_merge.h"

#include "model/crdt.h"

#define NO_CRDT     "ERR this key holds no value that can be merged"
#define CHANGES_MAX 65536u
#define VALUE_MAX   (64u << 20) /* as written; merged with others it may be larger */

enum status kv_merge_load(struct kv_run *run, const struct kv_key *k, struct buf *out)
{
    return kv_is_string(k) ? kv_read(run, k, 0, kv_length(k), out) : ST_OK;
}

static bool is_crdt(struct bytes value)
{
    struct crdt c;
    return crdt_read(value, &c);
}

/* What is to be done, but for its dot. False: it is malformed. */
static bool take_write(struct kv_run *run, struct crdt_write *out)
{
    uint64_t count = reader_varint(&run->body);
    if (run->body.failed || count == 0 || count > CHANGES_MAX) return false;
    struct crdt_change *changes = (void *)buf_extend(kv_temp(run), count * sizeof *changes);
    for (uint64_t i = 0; i < count; i++) {
        uint8_t kind = reader_u8(&run->body), removes = reader_u8(&run->body);
        struct bytes name = reader_lp(&run->body);
        changes[i] = (struct crdt_change){kind, removes != 0, name, reader_lp(&run->body)};
        if (run->body.failed || removes > 1) return false;
    }
    *out = (struct crdt_write){.changes = changes, .count = count};
    return reader_done(&run->body) && crdt_write_valid(out);
}

/* Makes `value` the key's; `before` is the sum of what it was. */
static enum status store(struct kv_run *run, struct kv_key *k, struct kv_own *own, uint64_t before, struct bytes value)
{
    enum status st = kv_tree_change(run, own, k->key, before, kv_merge_sum(k->key, value));
    if (st == ST_OK) kv_set_string(run, k, value, NULL);
    return st;
}

/* The key as it was shown, and its value now. */
static void answer_written(struct kv_run *run, int64_t differ, struct bytes was, struct bytes is)
{
    struct crdt_entry shown;
    char text[24];
    uint8_t kind = crdt_kind(was);
    result_array(run->out, 3);
    result_int(run->out, differ);
    if (kind == CRDT_COUNT) result_bulk(run->out, bytes_of(text, i64_to_text(crdt_total(was), text)));
    else if (kind == CRDT_FLAG) result_bulk(run->out, CRDT_FLAG_STRING);
    else if (kind == CRDT_VALUE && crdt_newest(was, kind, (struct bytes){0}, &shown))
        result_bulk(run->out, shown.value);
    else result_nil(run->out);
    result_bulk(run->out, is);
    kv_gave(run, is.n);
}

enum status kv_op_merge_write(struct kv_run *run)
{
    struct kv_key k;
    struct kv_own own;
    struct crdt now, shown;
    struct crdt_write write;
    struct error err;
    int64_t differ;
    struct bytes key = reader_lp(&run->body), empty = reader_lp(&run->body);
    uint64_t fence = reader_u64(&run->body);
    struct bytes known = reader_lp(&run->body), context = reader_lp(&run->body);
    uint8_t how = reader_u8(&run->body);
    if (!take_write(run, &write) || empty.n != 0 || key.n == 0 || how > KV_MERGE_KNOWING || !is_crdt(known) ||
        !crdt_read(context, &shown))
        return kv_malformed(run);
    struct buf *had = kv_temp(run), *was = kv_temp(run), *value = kv_temp(run);
    enum status st = kv_may_give(run);
    if (st == ST_OK) st = kv_open(run, &k, key);
    if (st == ST_OK) st = kv_merge_load(run, &k, had);
    if (st == ST_OK) st = kv_own_open(run, &own);
    if (st != ST_OK) return st;
    if (known.n != 0 && fence != own.fence) return kv_int(run, -(int64_t)own.fence);
    if (!kv_may_be_string(&k) || !is_crdt(buf_view(had))) return kv_error(run, NO_CRDT);
    if (crdt_merge(buf_view(had), known, was, &err) != ST_OK) {
        result_error(run->out, "ERR %s", err.text);
        return ST_OK;
    }
    if (how == KV_MERGE_ALONE && crdt_conflicts(buf_view(was))) return kv_error(run, KV_MERGE_CONFLICT);
    /* As far as this replica knows. Of two that are made at once the newer one is shown. */
    const uint8_t is = crdt_kind(buf_view(was)), kind = write.changes[0].kind;
    if (is != 0 && kind != is && kind != CRDT_VALUE && kind != CRDT_LOST) return kv_wrong_type(run);
    if (was->n > VALUE_MAX) return kv_error(run, "ERR the key's value has more than 64 MiB: use more keys");
    (void)crdt_read(buf_view(was), &now);
    write.dot = (struct crdt_dot){MAX(run->view->ts, crdt_now(&now, own.actor)), own.actor};
    if (how == KV_MERGE_KNOWING) write.shown = &shown;
    if (crdt_write(buf_view(was), &write, value, &differ, &err) != ST_OK) {
        result_error(run->out, "ERR %s", err.text);
        return ST_OK;
    }
    st = store(run, &k, &own, kv_merge_sum(key, buf_view(had)), buf_view(value));
    if (st == ST_OK) answer_written(run, differ, buf_view(was), buf_view(value));
    return st;
}

enum status kv_op_merge(struct kv_run *run)
{
    struct kv_key k;
    struct kv_own own;
    struct error err;
    struct bytes key = reader_lp(&run->body), empty = reader_lp(&run->body);
    uint64_t fence = reader_u64(&run->body);
    struct bytes more = reader_bytes(&run->body, reader_left(&run->body));
    if (run->body.failed || key.n == 0 || empty.n != 0 || !is_crdt(more)) return kv_malformed(run);
    struct buf *value = kv_temp(run), *both = kv_temp(run);
    enum status st = kv_open(run, &k, key);
    if (st == ST_OK) st = kv_merge_load(run, &k, value);
    if (st == ST_OK) st = kv_own_open(run, &own);
    if (st != ST_OK) return st;
    if (fence != own.fence) return kv_int(run, -(int64_t)own.fence);
    if (!kv_may_be_string(&k) || !is_crdt(buf_view(value))) return kv_error(run, NO_CRDT);
    if (crdt_merge(buf_view(value), more, both, &err) != ST_OK) {
        result_error(run->out, "ERR %s", err.text);
        return ST_OK;
    }
    if (bytes_equal(buf_view(value), buf_view(both))) return kv_int(run, 0);
    st = store(run, &k, &own, kv_merge_sum(key, buf_view(value)), buf_view(both));
    return st == ST_OK ? kv_int(run, 1) : st;
}

enum status kv_merge_take(struct kv_run *run, struct bytes key, struct bytes value, bool gathers)
{
    struct kv_key k;
    struct kv_own own;
    struct error err;
    struct buf *had = kv_temp(run), *both = kv_temp(run);
    enum status st = kv_open(run, &k, key);
    if (st == ST_OK) st = kv_merge_load(run, &k, had);
    if (st == ST_OK) st = kv_own_open(run, &own);
    if (st != ST_OK) return st;
    if (gathers) {
        if (!is_crdt(buf_view(had))) return ST_CORRUPT;
        if (crdt_merge(buf_view(had), value, both, &err) != ST_OK) {
            result_error(run->out, "ERR %s", err.text);
            return ST_OK;
        }
        value = buf_view(both);
    }
    if (bytes_equal(buf_view(had), value)) return ST_OK;
    if (value.n != 0) return store(run, &k, &own, kv_merge_sum(key, buf_view(had)), value);
    st = kv_tree_change(run, &own, key, kv_merge_sum(key, buf_view(had)), 0);
    if (st == ST_OK) kv_delete(run, &k);
    return st;
}

enum status kv_merge_lacks(struct kv_run *run, struct bytes key, struct bytes value, bool *out)
{
    struct kv_key k;
    struct buf *had = kv_temp(run), *both = kv_temp(run);
    enum status st = kv_open(run, &k, key);
    if (st == ST_OK) st = kv_merge_load(run, &k, had);
    if (st != ST_OK) return st;
    *out = !is_crdt(buf_view(had)) || crdt_merge(buf_view(had), value, both, NULL) != ST_OK ||
           !bytes_equal(buf_view(had), buf_view(both));
    return ST_OK;
}

/* ---- forgetting what was deleted ---- */

enum status kv_op_merge_fence(struct kv_run *run)
{
    struct kv_own own;
    bool good = reader_lp(&run->body).n == 0 && reader_done(&run->body);
    if (!good) return kv_malformed(run);
    enum status st = kv_own_open(run, &own);
    if (st != ST_OK) return st;
    kv_own_set_fence(run, &own, own.fence + 1);
    return kv_int(run, (int64_t)own.fence);
}

enum status kv_op_merge_forget(struct kv_run *run)
{
    struct kv_key k;
    struct kv_own own;
    int64_t forgotten = 0;
    uint64_t count = reader_varint(&run->body);
    struct reader check = run->body;
    for (uint64_t i = 0; i < count && i <= CHANGES_MAX && !check.failed; i++) {
        struct bytes key = reader_lp(&check), sum = reader_lp(&check);
        if (key.n == 0 || sum.n != 8) return kv_malformed(run);
    }
    if (!reader_done(&check) || count > CHANGES_MAX) return kv_malformed(run);
    /* Who takes the keys over may have what was deleted, and has to be told. */
    if (run->view->counters->handover.state != HANDOVER_NONE) return kv_int(run, 0);
    enum status st = kv_own_open(run, &own);
    for (uint64_t i = 0; i < count && st == ST_OK; i++) {
        struct bytes key = reader_lp(&run->body);
        uint64_t sum = get_u64(reader_lp(&run->body).p);
        st = kv_open(run, &k, key);
        if (st != ST_OK || k.head.type != KV_STRING || !crdt_is_deleted(k.head.text) ||
            kv_merge_sum(key, k.head.text) != sum)
            continue;
        st = kv_tree_change(run, &own, key, sum, 0);
        if (st != ST_OK) break;
        kv_delete(run, &k);
        forgotten++;
    }
    return st == ST_OK ? kv_int(run, forgotten) : st;
}
