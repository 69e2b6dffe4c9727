/* recover_plan.c - which partitions can't go on by themselves, and from which copy each one would.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The catalog recovers first. One catalog change then names the lost nodes and each partition's survivor, so the
 * command can be interrupted and rerun. A survivor that missed a split or merge is corrected by an entry in its own log
 * before it gets new members. */
#include "node/recover/recover_plan.h"

#include <string.h>

#include "base/map.h"
#include "base/mem.h"
#include "base/status.h"
#include "model/catalog/catalog.h"
#include "node/admin/page_read.h"
#include "table/definition.h"

/* A copy that a node tells of. */
struct told {
    const json_t *status, *copy;
    const struct told *next; /* of the same partition */
};

struct view {
    json_t *const *statuses;
    size_t count;
    struct told *told;
    struct map copies; /* partition id → its first struct told */
};

/* There are many partitions, and each is asked for by each of its voters: so all copies are looked at once. */
static void find_copies(struct view *v)
{
    size_t n = 0;
    for (size_t i = 0; i < v->count; i++) n += json_array_size(json_object_get(v->statuses[i], "replicas"));
    v->told = mem_alloc((n + 1) * sizeof *v->told);
    for (size_t i = v->count; i-- > 0;) {
        const json_t *replicas = json_object_get(v->statuses[i], "replicas");
        for (size_t k = json_array_size(replicas); k-- > 0;) {
            struct told *t = &v->told[--n];
            const json_t *copy = json_array_get(replicas, k);
            *t = (struct told){v->statuses[i], copy, map_get(&v->copies, num(copy, "partition"))};
            map_set(&v->copies, num(copy, "partition"), t);
        }
    }
}

/* Of two, while a replica moves between the node's stores, the one with the longer log. */
static const json_t *copy_on(const struct view *v, uint64_t partition, const json_t *status)
{
    const json_t *found = NULL;
    for (const struct told *t = map_get(&v->copies, partition); t != NULL; t = t->next)
        if (t->status == status && (found == NULL || num(t->copy, "last_index") > num(found, "last_index")))
            found = t->copy;
    return found;
}

/* NULL: it does not answer. */
static const json_t *status_of(const struct view *v, uint64_t node)
{
    for (size_t i = 0; i < v->count; i++)
        if (num(v->statuses[i], "node") == node) return v->statuses[i];
    return NULL;
}

/* The catalog of the one who knows most of it. */
static const json_t *newest(const struct view *v)
{
    const json_t *best = NULL;
    for (size_t i = 0; i < v->count; i++)
        if (best == NULL || num(v->statuses[i], "catalog_epoch") > num(best, "catalog_epoch")) best = v->statuses[i];
    return best;
}

/* ---- copies ---- */

static bool is_doubtful(const json_t *r)
{
    return json_is_true(json_object_get(r, "suspect")) || json_is_string(json_object_get(r, "damaged")) ||
           json_is_true(json_object_get(r, "fenced"));
}

static bool has_no_rows(const json_t *r) { return json_is_true(json_object_get(r, "no_rows")); }

/* It applies nothing any more, for a reason that going on alone does not change. */
static bool is_dead(const json_t *r)
{
    if (has_no_rows(r)) return true;
    return json_is_string(json_object_get(r, "stopped")) && !json_is_true(json_object_get(r, "fenced"));
}

/* Where keys end, as pages say it. */
static const json_t *end_of(const json_t *o)
{
    const json_t *slot = json_object_get(o, "slot_last");
    return slot != NULL ? slot : json_object_get(o, "to");
}

/* A split or merge under way is another reason, and was not missed. */
static bool ends_elsewhere(const json_t *partition, const json_t *copy)
{
    const json_t *here = end_of(copy), *there = end_of(partition);
    return here != NULL && there != NULL && !json_equal(here, there) && json_object_get(partition, "merge") == NULL &&
           json_object_get(partition, "split") == NULL;
}

/* A copy without any entry is none: it was about to be made, and has no keys. */
static bool better(const struct recover_copy *a, const struct recover_copy *b)
{
    if (b->replica == 0 || (a->last_index == 0) != (b->last_index == 0)) return b->last_index == 0;
    if (a->astray != b->astray) return b->astray; /* others have keys that it takes for its own, or it lacks some */
    if (a->doubtful != b->doubtful) return b->doubtful;
    if (a->last_term != b->last_term) return a->last_term > b->last_term;
    return a->last_index > b->last_index;
}

/* It can't lead, and does not vote for the best copy, whose log is behind its own. */
static bool blocks(const json_t *r, const struct recover_copy *best)
{
    uint64_t term = num(r, "last_term");
    return has_no_rows(r) &&
           (term > best->last_term || (term == best->last_term && num(r, "last_index") > best->last_index));
}

/* Can one set of voters elect a leader? A quorum of sound logs can, or all voters if fewer than a quorum of them are damaged. A copy
 * that a node does not tell of yet is being opened, and counts as sound. */
static bool can_elect(const struct view *v, const json_t *nodes, struct recover_partition *out)
{
    size_t i;
    json_t *id;
    unsigned left = 0, sound = 0, damaged = 0, voters = (unsigned)json_array_size(nodes), quorum = voters / 2 + 1;
    json_array_foreach(nodes, i, id)
    {
        const json_t *status = status_of(v, (uint64_t)json_integer_value(id));
        const json_t *copy = copy_on(v, out->id, status);
        if (blocks(copy, &out->copy) || json_is_true(json_object_get(copy, "barred"))) continue;
        left += status != NULL;
        sound += status != NULL && !json_is_true(json_object_get(copy, "suspect"));
        damaged += json_is_string(json_object_get(copy, "damaged"));
    }
    if (voters == 0) return true;
    out->left = left;
    out->voters = voters;
    return sound >= quorum || (left == voters && damaged < quorum);
}

/* Returns the copy that it would go on from, as its node tells of it; NULL: there is none. */
static const json_t *judge(const struct view *v, const json_t *partition, struct recover_partition *out)
{
    const json_t *config = NULL;
    bool led = false;
    *out = (struct recover_partition){.id = num(partition, "id"), .table = num(partition, "table")};
    for (const struct told *t = map_get(&v->copies, out->id); t != NULL; t = t->next) {
        const json_t *r = t->copy;
        struct recover_copy c = {.node = num(t->status, "node"),
                                 .replica = num(r, "replica"),
                                 .last_term = num(r, "last_term"),
                                 .last_index = num(r, "last_index"),
                                 .last_ms = num(r, "last_ms"),
                                 .commit = num(r, "commit"),
                                 .doubtful = is_doubtful(r),
                                 .astray = ends_elsewhere(partition, r)};
        led = led || (strcmp(text(r, "role"), "leader") == 0 && num(r, "lease_left_ms") != 0);
        out->sure = MAX(out->sure, c.commit);
        if (is_dead(r) || !better(&c, &out->copy)) continue;
        out->copy = c;
        config = r;
    }
    out->sure = MIN(out->sure, out->copy.last_index);
    bool can = can_elect(v, json_object_get(config, "voters_out"), out);
    can = can_elect(v, json_object_get(config, "voters"), out) && can;
    can = can && !json_is_true(json_object_get(config, "barred")); /* by a takeover whose replica is lost */
    if (led) out->state = RECOVER_LED;
    else if (config == NULL)
        out->state = json_array_size(json_object_get(partition, "replicas")) != 0 ? RECOVER_EMPTY : RECOVER_WAITS;
    else if (can && out->voters != 0) out->state = RECOVER_WAITS;
    else out->state = out->copy.last_index != 0 ? RECOVER_ALONE : RECOVER_EMPTY;
    return config;
}

/* Has its left neighbour, which goes on from `copy`, taken over its keys? The catalog may not have heard of that, and its own copies
 * are gone. */
static bool was_merged(const json_t *partition, uint64_t left, const json_t *copy)
{
    const json_t *merge = json_object_get(partition, "merge");
    return copy != NULL && merge != NULL && !json_is_true(json_object_get(merge, "takes")) &&
           num(merge, "partition") == left && json_equal(end_of(copy), end_of(partition));
}

/* Partition number `at` goes on from a copy that missed splits, and ends where a later one does: those right behind it that have no
 * copy are there. Returns how many. */
static size_t take_back(struct recover_plan *p, json_t *partitions, size_t at, const json_t *copy)
{
    const struct recover_partition *q = &p->partitions[at];
    size_t last = at + 1, n = 0;
    if (q->state != RECOVER_ALONE || !q->copy.astray) return 0;
    for (; last < p->count && p->partitions[last].table == q->table; last++)
        if (json_equal(end_of(json_array_get(partitions, last)), end_of(copy))) break;
    if (last == p->count || p->partitions[last].table != q->table) return 0; /* it is a merge that it missed */
    for (size_t i = at + 1; i <= last && p->partitions[i].state == RECOVER_EMPTY; i++, n++) {
        const json_t *x = json_array_get(partitions, i);
        if (json_object_get(x, "split") != NULL || json_object_get(x, "merge") != NULL) break;
        p->partitions[i].state = RECOVER_BACK;
        p->partitions[i].into = q->id;
    }
    return n;
}

/* Has it been split without the catalog having heard of it? The new partition is in no plan before that, and may need one. */
static bool has_child(const struct view *v, const json_t *partition)
{
    const json_t *split = json_object_get(partition, "split");
    return split != NULL && map_get(&v->copies, num(split, "partition")) != NULL;
}

/* ---- multi tables ---- */

/* Of how many of the replicas one needs the keys that begins anew; 0: the table's partitions are no replicas of one another. */
static unsigned needed(const json_t *catalog, uint64_t table, size_t replicas)
{
    json_t *t;
    size_t i;
    json_array_foreach(json_object_get(catalog, "tables"), i, t)
    {
        if (num(t, "id") != table || strcmp(text(t, "replication"), "multi") != 0) continue;
        struct paxos_sizes q = {0};
        if (strncmp(text(t, "conflicts"), "paxos", strlen("paxos")) != 0) return 1;
        (void)paxos_sizes_parse(text(t, "quorums"), &q, NULL);
        q = paxos_sizes_of(q, (unsigned)MIN(replicas, TABLE_REPLICAS_MAX));
        return MAX(q.prepare, q.accept); /* renewing a register takes both phases */
    }
    return 0;
}

/* A replica of a multi table that has forgotten something must not go on from what it has: it would give new writes the names of old
 * ones, which others then take for seen, and accept what it had promised to refuse. It begins anew, and gets all from the others, as
 * one does whose disk is lost (src/router/multi/README.md). Too few others: it is taken as it is. */
static void begin_anew(struct recover_plan *p, const json_t *catalog)
{
    const json_t *partitions = json_object_get(catalog, "partitions");
    for (size_t i = 0, end; i < p->count; i = end) {
        unsigned sound = 0, alone = 0;
        for (end = i; end < p->count && recover_same_set(&p->partitions[end], &p->partitions[i]); end++) {
            const struct recover_partition *q = &p->partitions[end];
            bool joins = json_is_true(json_object_get(json_array_get(partitions, end), "joins"));
            sound += (q->state == RECOVER_LED || q->state == RECOVER_WAITS) && q->copy.last_index != 0 && !joins;
            alone += q->state == RECOVER_ALONE;
        }
        if (alone == 0 || sound == 0) continue;
        unsigned enough = needed(catalog, p->partitions[i].table, end - i);
        for (size_t k = i; enough != 0 && sound >= enough && k < end; k++)
            if (p->partitions[k].state == RECOVER_ALONE) p->partitions[k].state = RECOVER_EMPTY;
    }
}

/* ---- nodes ---- */

static void look_for_lost(struct recover_plan *p, const struct view *v, const json_t *catalog)
{
    json_t *nodes = json_object_get(catalog, "nodes"), *n, *peer;
    size_t i, k;
    p->lost = mem_zalloc((json_array_size(nodes) + 1) * sizeof *p->lost);
    json_array_foreach(nodes, i, n)
    {
        if (strcmp(text(n, "state"), "removed") == 0 || status_of(v, num(n, "id")) != NULL) continue;
        p->lost[p->lost_count++] = num(n, "id");
        for (size_t s = 0; s < v->count; s++) json_array_foreach(json_object_get(v->statuses[s], "peers"), k, peer)
            {
                if (num(peer, "node") != num(n, "id") || !json_is_true(json_object_get(peer, "connected"))) continue;
                p->heard = num(n, "id");
                p->heard_by = num(v->statuses[s], "node");
            }
    }
}

void recover_plan_make(struct recover_plan *p, json_t *const *statuses, size_t count)
{
    struct view v = {.statuses = statuses, .count = count};
    const json_t *catalog = newest(&v);
    json_t *partitions = json_object_get(catalog, "partitions"), *q;
    size_t i;
    *p = (struct recover_plan){.partitions = mem_zalloc((json_array_size(partitions) + 1) * sizeof *p->partitions)};
    const json_t **copies = mem_zalloc((json_array_size(partitions) + 1) * sizeof *copies); /* that they go on from */
    look_for_lost(p, &v, catalog);
    find_copies(&v);
    for (i = 0; i < count; i++) p->untold += num(statuses[i], "replicas_omitted");
    json_array_foreach(partitions, i, q)
    {
        struct recover_partition *out = &p->partitions[p->count++];
        copies[i] = judge(&v, q, out);
        out->set = num(json_object_get(q, "replica_set"), "number");
        if (i != 0 && was_merged(q, out[-1].id, copies[i - 1])) out->state = RECOVER_MERGED;
        p->waits += out->state == RECOVER_WAITS || has_child(&v, q);
    }
    begin_anew(p, catalog);
    for (i = 0; i < p->count; i++) {
        p->alone += p->partitions[i].state == RECOVER_ALONE;
        p->empty += p->partitions[i].state == RECOVER_EMPTY;
    }
    for (i = 0; i < p->count; i++) p->back += take_back(p, partitions, i, copies[i]);
    p->empty -= p->back;
    mem_free(copies);
    map_deinit(&v.copies);
    mem_free(v.told);
}

bool recover_plan_same(const struct recover_plan *a, const struct recover_plan *b)
{
    bool same = a->lost_count == b->lost_count && a->count == b->count && a->heard == b->heard;
    for (size_t i = 0; same && i < a->lost_count; i++) same = a->lost[i] == b->lost[i];
    for (size_t i = 0; same && i < a->count; i++) {
        const struct recover_partition *x = &a->partitions[i], *y = &b->partitions[i];
        bool left_alone = x->state < RECOVER_ALONE && y->state < RECOVER_ALONE;
        same = x->id == y->id && (left_alone || (x->state == y->state && x->copy.replica == y->copy.replica));
    }
    return same;
}

void recover_plan_deinit(struct recover_plan *p)
{
    mem_free(p->lost);
    mem_free(p->partitions);
}

char *recover_plan_order(const struct recover_plan *p, const char *note, size_t *at)
{
    if (*at > p->count) return NULL;
    json_t *root = json_object(), *nodes = json_array(), *partitions = json_array();
    /* What is taken back is said in one order with who takes it. */
    for (; *at < p->count &&
           (json_array_size(partitions) < RECOVER_ORDER_MAX || p->partitions[*at].state == RECOVER_BACK);
         ++*at) {
        const struct recover_partition *q = &p->partitions[*at];
        if (q->state < RECOVER_ALONE || q->id == PARTITION_META) continue; /* the catalog goes on already */
        bool empty = q->state != RECOVER_ALONE;
        json_t *o = json_object();
        json_object_set_new(o, "partition", json_integer((json_int_t)q->id));
        json_object_set_new(o, "replica", json_integer(empty ? 0 : (json_int_t)q->copy.replica));
        json_object_set_new(o, "index", json_integer(empty ? 0 : (json_int_t)q->copy.last_index));
        json_object_set_new(o, "at_ms", json_integer(empty ? 0 : (json_int_t)q->copy.last_ms));
        if (q->state == RECOVER_BACK) json_object_set_new(o, "into", json_integer((json_int_t)q->into));
        json_array_append_new(partitions, o);
    }
    /* With the last order: cut short before, the command finds the same nodes lost when it is run again. */
    for (size_t i = 0; *at == p->count && i < p->lost_count; i++)
        json_array_append_new(nodes, json_integer((json_int_t)p->lost[i]));
    *at += *at == p->count;
    json_object_set_new(root, "note", json_string(note));
    json_object_set_new(root, "lost", nodes);
    json_object_set_new(root, "partitions", partitions);
    char *body = json_dumps(root, JSON_COMPACT);
    json_decref(root);
    return body;
}
