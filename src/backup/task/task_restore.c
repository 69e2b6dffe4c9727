/* task_restore.c - the tasks of a restore: they read blocks, and check them or write them into the cluster.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An ordered table gets the source's partitions first, and each range is loaded by up to three tasks at once. Short
 * strings without an expiry, which nearly all SQL rows and index entries are, go as bulk runs of up to 8 MiB of rows. A
 * partition refuses a run if one of its keys exists, as after an interruption; the task then lists the keys that are
 * there, and imports the missing ones. Exports, imports and runs are background work, which yields to clients.
 *
 * An import takes all other records. It writes rows directly, in one op for each partition. The elements of a large
 * collection come before its head, under an incarnation that follows from the key and a random salt, so the key appears
 * whole. A key that exists is skipped. A request can therefore be repeated, and a late duplicate harms nothing. The
 * salt is kept in the catalog until the restore ends, which is what `--resume` relies on. While it is there, nodes
 * delete no expired documents or items, whose index entries may be yet to come. */
#include "backup/repository/row_set.h"
#include "backup/restore/restore_internal.h"
#include "backup/task/task.h"
#include "base/buf_array.h"

/* A group of short strings makes one bulk run, which each replica stores as a file. */
enum { GROUP_AVERAGE_BLOCKS = 36, GROUP_BLOCKS_MAX = 64 };

/* The next blocks of a task, which are read together and then written together. */
struct block_group {
    struct backup_run *run;
    size_t count;
    struct table_block blocks[GROUP_BLOCKS_MAX];
    size_t offsets[GROUP_BLOCKS_MAX];
    struct buf records; /* of all of them */
};

static enum status read_block(void *ctx, size_t index, struct error *err)
{
    struct block_group *group = ctx;
    return repository_read_block(group->run, &group->blocks[index].block, group->records.p + group->offsets[index],
                                 err);
}

/* A task's groups are of about the same size, because a small run would not be stored as a file. */
static size_t group_bytes(const struct task *t)
{
    uint64_t left = 0, most = GROUP_AVERAGE_BLOCKS * (uint64_t)t->run->options.limits.block_bytes;
    for (struct reader in = t->in; reader_left(&in) != 0;) left += table_block_get(&in).block.size;
    return (size_t)(left / (left / most + 1) + 1);
}

static enum status read_group(struct task *t, struct block_group *group)
{
    size_t size = 0, size_max = group_bytes(t);
    for (group->count = 0; group->count < GROUP_BLOCKS_MAX && size < size_max && reader_left(&t->in) != 0;) {
        struct table_block block = table_block_get(&t->in);
        if (t->in.failed || block.block.size == 0) return task_malformed(t);
        group->offsets[group->count] = size;
        group->blocks[group->count++] = block;
        size += block.block.size;
    }
    buf_clear(&group->records);
    buf_extend(&group->records, size);
    return run_steps(t->run, (struct steps){group->count, TASK_BLOCKS_AT_ONCE, read_block, group}, t->err);
}

enum status task_check(struct task *t)
{
    struct block_group group = {t->run};
    uint64_t done = 0;
    enum status st;
    do {
        st = read_group(t, &group);
        done += group.count;
        t->counts.bytes += group.records.n;
    } while (st == ST_OK && reader_left(&t->in) != 0 && !task_is_spent(t));
    buf_put_varint(&t->out, done);
    buf_deinit(&group.records);
    return st;
}

static enum status import_group(struct task *t, struct translator *translator, const struct row_set *left_out,
                                struct block_group *group)
{
    const struct import_target *target = translator->target;
    struct buf body = {0};
    uint64_t left_out_keys = 0;
    enum status st = row_set_remove_from(t->run, left_out, target->source, &group->records, &left_out_keys, t->err);
    if (st != ST_OK) return st;
    buf_put_varint(&body, target->table);
    buf_put_varint(&body, target->source.kind);
    buf_put_varint(&body, target->source.argument);
    buf_put_varint(&body, target->rules.salt);
    size_t header = body.n;
    if (needs_translation(target)) {
        st = translate_records(translator, buf_view(&group->records), &body, t->err);
    } else {
        buf_put_bytes(&body, buf_view(&group->records));
        for (size_t i = 0; i < group->count; i++) translator->keys += group->blocks[i].keys;
        translator->keys -= left_out_keys;
    }
    t->counts.bytes += body.n - header;
    if (st == ST_OK && body.n != header) st = run_call(t->run, "import", &body, NULL, t->err);
    buf_deinit(&body);
    return st;
}

static enum status restore_blocks(struct task *t, const struct row_set *left_out)
{
    struct import_target target;
    struct translator translator = {t->run, &target};
    struct block_group group = {t->run};
    uint64_t done = 0;
    enum status st = import_target_get(&t->in, &target) ? translator_open(&translator, t->err) : task_malformed(t);
    /* It does not end while the translator holds the first part of a value. */
    for (bool more = true; st == ST_OK && more;) {
        st = read_group(t, &group);
        if (st == ST_OK) st = import_group(t, &translator, left_out, &group);
        done += group.count;
        more = reader_left(&t->in) != 0 && (!task_is_spent(t) || translator.long_value.n != 0);
    }
    t->counts.keys = translator.keys;
    buf_put_varint(&t->out, done);
    translator_deinit(&translator);
    buf_deinit(&group.records);
    return st;
}

enum status task_restore_range(struct task *t) { return restore_blocks(t, &(struct row_set){0}); }

enum status task_restore_others(struct task *t)
{
    struct row_set left_out = {0};
    struct buf sets = {0};
    uint64_t bytes = 0;
    struct reader in = reader_of(reader_lp(&t->in));
    while (!in.failed && reader_left(&in) != 0) {
        struct block_ref set = block_ref_get(&in);
        buf_put(&sets, &set, sizeof set);
        bytes += set.size;
    }
    enum status st = in.failed || bytes > CHANGED_SPANS_BYTES_MAX ? task_malformed(t) : ST_OK;
    if (st == ST_OK)
        st = row_set_read(t->run, BUF_ITEMS(sets, struct block_ref), BUF_COUNT(sets, struct block_ref), &left_out,
                          t->err);
    if (st == ST_OK) st = restore_blocks(t, &left_out);
    row_set_deinit(&left_out);
    buf_deinit(&sets);
    return st;
}

enum status task_restore_chunk(struct task *t)
{
    struct chunk_block chunk = chunk_block_get(&t->in);
    struct buf body = {0};
    if (!reader_done(&t->in)) return task_malformed(t);
    buf_put(&body, &chunk.id.blob, sizeof chunk.id.blob);
    buf_put_varint(&body, chunk.id.index);
    buf_put_varint(&body, chunk.layout.data);
    buf_put_varint(&body, layout_second_byte(chunk.layout));
    enum status st = repository_get_block(t->run, &chunk.block, &body, t->err);
    if (st == ST_OK) st = run_call(t->run, "put-chunk", &body, NULL, t->err);
    buf_deinit(&body);
    t->counts.bytes = chunk.block.size;
    return st;
}
