/* resp_keyspace.c - counts the keys of all databases for INFO, one partition after the other.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_keyspace.h"

#include "base/mem.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "wire/resp/resp_job.h"

#define PATIENCE_NS NS_PER_S /* for a partition's answer */

struct count {
    struct resp_job job;
    struct keyspace counts;
    uint32_t tables[TABLE_DATABASES];
    unsigned database;    /* the one that is being counted */
    struct point at, end; /* what is left of it */
    bool begun, missed;   /* missed: some partition has not answered, and no other database is waited for */
    struct buf text;
    keyspace_reply reply;
};

static void begin_database(struct count *c, const struct catalog_table *table)
{
    place_all(table->is.by, &c->at, &c->end);
    c->counts.databases[c->database].keys = c->counts.databases[c->database].expires = 0;
    c->begun = true;
}

/* Finds the next partition of the database. A node of Redis Cluster counts only what it leads. */
static bool find_partition(struct count *c)
{
    const struct resp_door *d = c->job.door;
    const struct catalog_table *table = gate_table(d->gate, c->tables[c->database]);
    if (table == NULL) return false;
    if (!c->begun) begin_database(c, table);
    while (d->config.redirects && table->id == d->config.table && point_compare(&c->at, &c->end) < 0) {
        const struct gate_partition *p = gate_partition_of(d->gate, table->id, &c->at);
        if (p == NULL || p->leader_node == gate_self(d->gate)) break;
        c->at = p->hi;
    }
    return point_compare(&c->at, &c->end) < 0;
}

static bool count_part(struct resp_job *j, struct request *r)
{
    struct count *c = CONTAINER_OF(j, struct count, job);
    for (; c->database < TABLE_DATABASES; c->database++, c->begun = false) {
        if (!c->counts.databases[c->database].asked || !find_partition(c)) continue;
        r->kind = REQUEST_READ;
        r->table = c->tables[c->database];
        r->at = c->at;
        r->opcode = KV_DBSIZE;
        r->op_flags = OP_READ;
        r->timeout_ns = c->missed ? PATIENCE_NS / 20 : PATIENCE_NS;
        buf_put_u8(&r->body, 1);
        return true;
    }
    return false;
}

static bool count_missed(struct resp_job *j, size_t number)
{
    struct count *c = CONTAINER_OF(j, struct count, job);
    c->counts.databases[c->database].keys = 0;
    c->at = c->end;
    c->missed = true;
    return true;
}

static void count_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct count *c = CONTAINER_OF(j, struct count, job);
    struct reader in = reader_of(encoded);
    struct result pair, keys, expires;
    if (!result_next(&in, &pair) || !result_next(&in, &keys) || !result_next(&in, &expires)) {
        count_missed(j, number);
        return;
    }
    c->counts.databases[c->database].keys += (uint64_t)keys.number;
    c->counts.databases[c->database].expires += (uint64_t)expires.number;
    c->at = j->seen_hi;
    if (j->seen_before) count_missed(j, number); /* after a merge some keys would be counted twice */
}

static void count_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct count *c = CONTAINER_OF(j, struct count, job);
    c->reply(&c->counts, buf_view(&c->text), out, proto);
}

static void count_free(struct resp_job *j)
{
    struct count *c = CONTAINER_OF(j, struct count, job);
    buf_deinit(&c->text);
    mem_free(c);
}

void resp_keyspace_count(struct resp_cmd *cmd, struct bytes text, keyspace_reply reply)
{
    struct count *c = mem_alloc(sizeof *c);
    const struct catalog_table *table;
    *c = (struct count){.job = {.takes_errors = true,
                                .part = count_part,
                                .result = count_result,
                                .missed = count_missed,
                                .reply = count_reply,
                                .free = count_free},
                        .reply = reply};
    buf_put_bytes(&c->text, text);
    for (size_t i = 0; (table = gate_each_table(cmd->door->gate, cmd->door->project, &i)) != NULL;) {
        if (table->is.database == TABLE_NO_DATABASE || is_dealt(table->is.by)) continue;
        c->tables[table->is.database] = table->id;
        c->counts.databases[table->is.database].asked = true;
    }
    resp_job_start(&c->job, cmd, 1);
}
