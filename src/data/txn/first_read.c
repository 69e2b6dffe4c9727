/* first_read.c - a statement's first read takes its snapshot.
 * SPDX-License-Identifier: Apache-2.0
 *
 * In a table of one partition, the partition checks that it has the whole table and no transaction records. Its time is then above
 * every acknowledged commit of the table. It also stamps all later commits above that time, so even a REPEATABLE READ transaction
 * that reads only this table has nobody to raise.
 *
 * Elsewhere no partition can vouch for more than the keys that it is asked for, as even its own records may have been decided by
 * another, with a later timestamp. A read that names no time waits for the intents on its keys, and so has all their acknowledged
 * commits. Its time becomes a tentative snapshot, for which all other keys are a gap (snapshot.c): a read there waits for their
 * intents too, and fails if it finds a newer version. So a statement that gets through has seen one moment, and in each of its reads
 * every commit that was acknowledged before it began. That holds for any time whatever. Reads that start together therefore use this
 * node's clock, and a wrong clock only makes restarts more likely.
 *
 * A partition's time stands still while a write is in flight, so a read at a later time would wait for a disk. The snapshot moves back
 * instead, where it can. What the statement has read so far was the same from the newest version among it up to the snapshot. So a
 * later read of keys in one partition names no time either. If its time and its versions fit into that span, the span narrows.
 * Otherwise it is repeated at the snapshot.
 *
 * The second attempt asks for its snapshot, so a hot row delays a reader once. Each restart is a debt of its kind of statement, which
 * every such statement pays off a little. A kind with too much debt asks at once, which bounds the share of restarts. */
#include "data/txn/first_read.h"

#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/txn/rounds.h"
#include "data/txn/snapshot.h"

#define RESTART_DEBT 16u /* so in the long run at most one statement in this many starts again */
#define DEBT_MAX     (4 * RESTART_DEBT)

/* ---- restarts ---- */

bool txn_allow_restart(struct data_session *s, uint64_t kind)
{
    struct txn *t = s->txn;
    ASSERT(t->options.isolation != TXN_SERIALIZABLE && t->reads.snapshot == 0);
    t->reads.restart_kind = (uint8_t)(hash_u64(kind) % RESTART_KINDS);
    uint16_t *debt = &s->data->shard->restart_debts[t->reads.restart_kind];
    if (*debt != 0) --*debt;
    t->reads.earliest = 0;
    t->reads.ignores_token = false;
    return t->reads.may_restart = *debt < DEBT_MAX;
}

void txn_read_no_earlier(struct data_session *s, hlc_t time)
{
    s->txn->reads.earliest = time;
    s->txn->reads.ignores_token = true;
    data_see(s, time); /* for a snapshot that is asked for after all */
}

bool txn_forbid_restart(struct data_session *s)
{
    bool was_allowed = s->txn != NULL && s->txn->reads.may_restart;
    if (was_allowed) s->txn->reads.may_restart = false;
    return was_allowed;
}

enum status txn_restart(struct data_session *s, struct error *err)
{
    uint16_t *debt = &s->data->shard->restart_debts[s->txn->reads.restart_kind];
    *debt = (uint16_t)MIN(*debt + RESTART_DEBT, 4 * DEBT_MAX); /* many may have been under way */
    s->data->shard->stats.snapshot_restarts++;
    s->restarts_at_once = true;
    return error_set(err, ST_CONFLICT, "the statement has to start again with a later snapshot");
}

bool txn_take_restart(struct data_session *s)
{
    bool is_due = s->restarts_at_once;
    s->restarts_at_once = false;
    return is_due;
}

/* ---- reads ---- */

static bool may_be_tentative(const struct txn *t, const struct table_ref *table)
{
    return t->reads.may_restart && table->internal && !table->global;
}

enum first_read first_read_of(struct data_session *s, const struct table_ref *table)
{
    const struct txn *t = s->txn;
    if (t->reads.snapshot != 0 || t->reads.expected.n != 0 || !table->internal || table->global) return NOT_FIRST_READ;
    bool needs_no_raising = t->options.isolation == TXN_READ_COMMITTED || t->reads.only_table == table->id;
    if (needs_no_raising && table_is_one_partition(s->data, table->id)) return FIRST_READ_OF_WHOLE_TABLE;
    return may_be_tentative(t, table) ? FIRST_READ_TENTATIVE : NOT_FIRST_READ;
}

hlc_t first_read_floor(struct data_session *s, enum first_read kind)
{
    struct txn_reads *reads = &s->txn->reads;
    if (kind == FIRST_READ_OF_WHOLE_TABLE) return s->token;
    if (kind == FIRST_READ_TENTATIVE)
        reads->earliest = MAX(reads->earliest, reads->ignores_token ? s->floor : s->token);
    return reads->earliest;
}

void first_read_note(struct txn *t, hlc_t changed_at)
{
    t->reads.earliest = MAX(t->reads.earliest, MIN(changed_at, t->reads.snapshot));
}

/* A lock or a write may have been compared with the snapshot as it is. */
bool first_read_may_narrow(const struct txn *t, const struct table_ref *table)
{
    return may_be_tentative(t, table) && !t->written.has_any && t->beat.sites.n == 0 && snapshot_is_all_gap(t);
}

bool first_read_narrow(struct txn *t, hlc_t newest_version, hlc_t read_at)
{
    hlc_t time = MIN(t->reads.snapshot, read_at);
    ASSERT(t->reads.earliest <= time);
    if (newest_version > time && !MUTATION("narrowing_read_newer_than_snapshot")) return false;
    if (!MUTATION("snapshot_stays_after_earlier_read")) snapshot_move_back(t, time);
    return true;
}

enum status first_read_take(struct data_session *s, const struct table_ref *table, enum first_read kind, hlc_t time,
                            struct error *err)
{
    struct txn *t = s->txn;
    ASSERT(t->reads.snapshot == 0 && kind != NOT_FIRST_READ);
    bool is_sure = kind == FIRST_READ_OF_WHOLE_TABLE || MUTATION("first_read_vouches_for_its_table");
    t->reads.snapshot_read_from = kind == FIRST_READ_OF_WHOLE_TABLE ? table->id : 0;
    snapshot_set(s, time, &table->id, is_sure);
    return snapshot_for_read(s, table, err);
}

enum status snapshot_for_read(struct data_session *s, const struct table_ref *table, struct error *err)
{
    struct txn *t = s->txn;
    if (t->reads.snapshot == 0 && may_be_tentative(t, table) && !table_is_one_partition(s->data, table->id))
        snapshot_set(s, rounds_own_time(s->data, MAX(s->token, first_read_floor(s, FIRST_READ_TENTATIVE))), NULL, 0);
    if (!txn_snapshot_is_tentative(s)) return txn_need_snapshot(s, table, err);
    if (!t->reads.names_its_reads) heartbeat_add_pin(t, table->id);
    return ST_OK;
}

enum status txn_snapshot_for_reads(struct data_session *s, uint32_t table_id, struct error *err)
{
    struct table_ref table;
    enum status st = txn_table(s->txn, table_id, &table, err);
    return st == ST_OK ? snapshot_for_read(s, &table, err) : st;
}

enum status snapshot_refuse_read(struct data_session *s, const struct call *c, struct error *err)
{
    bool is_newer = c->status == ST_OK && c->answer.verdict == VERDICT_CONFLICT;
    return is_newer && txn_snapshot_is_tentative(s) ? txn_restart(s, err) : call_error(c, err);
}

bool txn_snapshot_comes_with_read(struct data_session *s, uint32_t table_id)
{
    struct table_ref table;
    return s->txn != NULL && !txn_reads_loosely(s) && table_ref_of(s->data, table_id, &table, NULL) == ST_OK &&
           first_read_of(s, &table) == FIRST_READ_OF_WHOLE_TABLE;
}

bool txn_snapshot_came_with_read(const struct data_session *s, uint32_t table)
{
    return s->txn != NULL && s->txn->reads.snapshot_read_from == table;
}

void txn_reads_only(struct data_session *s, uint32_t table)
{
    ASSERT(s->txn->options.isolation != TXN_SERIALIZABLE);
    s->txn->reads.only_table = table;
}
