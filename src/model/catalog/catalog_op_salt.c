/* catalog_op_salt.c - catalog ops that salt one key of a table, and undo that.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "model/catalog/catalog_op_internal.h"
#include "model/result.h"

#define PARTITIONS_MAX 16u /* that the parts of a key begin in */
#define KEY_SHOWN_MAX  40u /* bytes of a key that a refusal names */

static void replicate_as(struct table_definition *parts, const struct table_definition *of)
{
    parts->replicas = of->replicas;
    parts->acks = of->acks;
    parts->acks_least = of->acks_least;
}

/* True: there is a reason, and it is the result. */
static bool refuse_replication(struct change *c, const struct table_definition *d)
{
    if (d->acks == RAFT_ACKS_LEADER)
        result_error(c->out,
                     "DENIED an asynchronous table can't have salted keys: a failover could lose a whole value on "
                     "its way");
    else if (d->replicas == TABLE_ON_ALL_NODES)
        result_error(c->out, "DENIED a broadcast table can't have salted keys: every node applies all of its writes");
    else return false;
    return true;
}

bool change_may_have_salted(struct change *c, const struct catalog_table *t)
{
    return t->salted_count == 0 || !refuse_replication(c, &t->is);
}

void change_write_altered(struct change *c, const struct catalog *maps, const struct catalog_table *t)
{
    change_write_table(c, t);
    for (size_t i = 0; i < t->salted_count; i++) {
        const struct catalog_table *old = catalog_table(maps, t->salted[i]);
        if (old == NULL) continue;
        struct catalog_table parts = *old;
        replicate_as(&parts.is, &t->is);
        parts.epoch = t->epoch;
        change_write_table(c, &parts);
    }
}

/* Each step is a change of the key's table, too: so stores hand it out to gates that have not heard of it. */
static void conclude(struct change *c, struct catalog_table *t)
{
    t->epoch = c->head.epoch;
    change_write_table(c, t);
    change_write_head(c);
    result_int(c->out, (int64_t)c->head.epoch);
}

static void set_state(struct change *c, const struct catalog_table *old, enum salt_state state, uint8_t repairs)
{
    struct catalog_table parts = *old;
    parts.salt.state = (uint8_t)state;
    parts.salt.repairs = repairs;
    parts.epoch = c->head.tables_epoch = ++c->head.epoch;
    change_write_table(c, &parts);
}

/* True: there is a reason, and it is the result. */
static bool refuse_salt(struct change *c, const struct catalog *maps, const struct catalog_table *t, struct bytes key)
{
    const struct catalog_table *next = catalog_successor(maps, t), *parts = catalog_parts_of(maps, t, key);
    if (t->is.by.kind == EVERYWHERE)
        result_error(c->out, "DENIED table '%s' is a multi table: all of its replicas take writes already", t->is.name);
    else if (keys_have_parts(t->is.by))
        result_error(c->out, "DENIED each key of table '%s' lies in all of its partitions already", t->is.name);
    else if (next != NULL && next->repartition != REPARTITION_SETTLED)
        result_error(c->out, "DENIED table '%s' is being repartitioned: try again in a moment", t->is.name);
    else if (parts != NULL)
        result_error(c->out, "EXISTS the key is %s already, in %u parts", salt_state_name(parts->salt.state),
                     parts->is.by.argument);
    else if (t->salted_count == SALTED_KEYS_MAX)
        result_error(c->out, "DENIED table '%s' has %u salted keys, which is the most: a salted table has any number",
                     t->is.name, SALTED_KEYS_MAX);
    else return false;
    return true;
}

enum status change_run_salt(struct change *c, struct reader *r)
{
    struct bytes name = reader_lp(r);
    uint64_t epoch = reader_u64(r);
    struct bytes key = reader_lp(r);
    struct catalog_table parts = {.salt = {.state = SALT_PREPARING, .key_n = (uint8_t)key.n}};
    struct catalog *maps;
    definition_init(&parts.is);
    parts.is.by.kind = reader_u8(r);
    parts.is.by.argument = reader_u16(r);
    parts.is.partitions = MIN(parts.is.by.argument, PARTITIONS_MAX);
    if (!reader_done(r) || !keys_have_parts(parts.is.by) || salt_check(key, parts.is.by.argument, NULL) != ST_OK)
        return change_malformed(c);
    enum status st = change_read_maps(c, &maps);
    if (st != ST_OK) return st;
    const struct catalog_table *of = change_find_table(c, maps, name, epoch);
    if (of != NULL && !refuse_salt(c, maps, of, key) && !refuse_replication(c, &of->is) &&
        !change_refuse_room(c, maps, &parts.is)) {
        struct catalog_table t = *of;
        memcpy(parts.is.name, t.is.name, sizeof parts.is.name);
        memcpy(parts.salt.key, key.p, key.n);
        parts.salt.of = t.id;
        parts.salt.seal = c->head.next_table;
        replicate_as(&parts.is, &t.is);
        change_add_table(c, maps, &parts, NULL, (struct reader){0});
        t.salted[t.salted_count++] = parts.id;
        t.refused[0] = 0;
        conclude(c, &t);
    }
    catalog_unref(maps);
    return ST_OK;
}

enum status change_run_unsalt(struct change *c, struct reader *r)
{
    struct bytes name = reader_lp(r);
    uint64_t epoch = reader_u64(r);
    struct bytes key = reader_lp(r);
    struct catalog *maps;
    if (!reader_done(r)) return change_malformed(c);
    enum status st = change_read_tables(c, &maps);
    if (st != ST_OK) return st;
    const struct catalog_table *of = change_find_table(c, maps, name, epoch);
    const struct catalog_table *parts = of != NULL ? catalog_parts_of(maps, of, key) : NULL;
    if (of != NULL && parts == NULL) {
        result_error(c->out, "NOTFOUND table '%s' has no such salted key", of->is.name);
    } else if (of != NULL && parts->salt.state > SALT_SALTED) {
        result_int(c->out, (int64_t)c->head.epoch);
    } else if (of != NULL) {
        struct catalog_table t = *of;
        set_state(c, parts, parts->salt.state == SALT_SALTED ? SALT_FOLDING : SALT_GIVEN_UP, parts->salt.repairs);
        conclude(c, &t);
    }
    catalog_unref(maps);
    return ST_OK;
}

static bool may_step(const struct salt *salt, enum salt_state to)
{
    enum salt_state from = salt->state;
    if (salt->repairs != 0) return to == from;
    switch (to) {
    case SALT_SPREADING: return from == SALT_PREPARING;
    case SALT_SALTED:
    case SALT_GIVEN_UP: return from == SALT_SPREADING;
    case SALT_NONE: return from == SALT_FOLDING || from == SALT_GIVEN_UP;
    default: return false;
    }
}

static void forget_parts(struct catalog_table *t, uint32_t id)
{
    size_t kept = 0;
    for (size_t i = 0; i < t->salted_count; i++)
        if (t->salted[i] != id) t->salted[kept++] = t->salted[i];
    t->salted_count = (uint8_t)kept;
}

static void note_refusal(struct catalog_table *t, const struct salt *salt, struct bytes reason)
{
    char key[KEY_TEXT_MAX(KEY_SHOWN_MAX)];
    key_show(bytes_of(salt->key, MIN(salt->key_n, KEY_SHOWN_MAX)), key);
    snprintf(t->refused, sizeof t->refused, "the key %s%s was not salted: %.*s", key,
             salt->key_n > KEY_SHOWN_MAX ? "..." : "", (int)MIN(reason.n, CATALOG_REASON_MAX), (const char *)reason.p);
}

enum status change_run_salt_step(struct change *c, struct reader *r)
{
    uint32_t id = reader_u32(r);
    uint64_t epoch = reader_u64(r);
    uint8_t to = reader_u8(r);
    struct bytes reason = reader_bytes(r, reader_left(r));
    struct catalog *maps;
    if (r->failed || (to == SALT_GIVEN_UP) != (reason.n != 0)) return change_malformed(c);
    enum status st = to == SALT_NONE ? change_read_maps(c, &maps) : change_read_tables(c, &maps);
    if (st != ST_OK) return st;
    const struct catalog_table *parts = catalog_table(maps, id);
    const struct catalog_table *of = parts != NULL ? catalog_table(maps, parts->salt.of) : NULL;
    if (of == NULL || epoch < c->head.lost_epoch || !may_step(&parts->salt, to)) {
        result_error(c->out, "STALE the key is in another state by now");
    } else {
        struct catalog_table t = *of;
        if (to == SALT_NONE) {
            change_remove_table(c, maps, parts);
            forget_parts(&t, id);
        } else {
            set_state(c, parts, to, 0);
        }
        if (reason.n != 0) note_refusal(&t, &parts->salt, reason);
        conclude(c, &t);
    }
    catalog_unref(maps);
    return ST_OK;
}

/* ---- after a recovery ---- */

/* By which of the partitions of the key and of its parts have just gone on from one copy, or from none. */
static uint8_t repairs_due(const struct change *c, const struct catalog *maps, const struct catalog_table *of,
                           const struct catalog_table *parts)
{
    struct catalog_partition p;
    struct point at;
    uint8_t repairs = 0;
    place_of(of->is.by, salt_key(&parts->salt), &at);
    if (catalog_partition_of(maps, of->rows, &at, &p) && p.recovered.epoch == c->head.epoch) repairs |= SALT_RESEAL;
    for (uint32_t i = 0; i < parts->is.by.argument; i++) {
        at = point_of_slot(dealt_slot(parts->is.by, i));
        if (catalog_partition_of(maps, parts->rows, &at, &p) && p.recovered.epoch == c->head.epoch)
            repairs |= SALT_REFILL;
    }
    return repairs;
}

static void recover_key(struct change *c, struct catalog_table of, struct catalog_table parts, uint8_t repairs)
{
    if (parts.salt.state == SALT_SALTED || parts.salt.state == SALT_FOLDING) {
        catalog_want_repairs(&c->head, &parts.salt, repairs);
    } else if (parts.salt.state < SALT_SALTED && repairs & SALT_REFILL) {
        parts.salt.state = SALT_GIVEN_UP; /* a part that has lost its seal would take nothing, and not say so */
        note_refusal(&of, &parts.salt, BYTES_LIT("a recovery came between"));
        of.epoch = c->head.epoch;
        change_write_table(c, &of);
    }
    parts.epoch = c->head.epoch;
    change_write_table(c, &parts);
}

enum status change_recover_salted(struct change *c)
{
    struct catalog *maps;
    enum status st = change_read_maps(c, &maps);
    if (st != ST_OK) return st;
    for (const struct catalog_table *t = maps->tables; t < maps->tables + maps->table_count; t++) {
        const struct catalog_table *of = t->salt.of != 0 ? catalog_table(maps, t->salt.of) : NULL;
        uint8_t repairs = of != NULL ? repairs_due(c, maps, of, t) : 0;
        if (repairs != 0) recover_key(c, *of, *t, repairs);
    }
    catalog_unref(maps);
    return ST_OK;
}
