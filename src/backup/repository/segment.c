/* segment.c - the archive in a repository.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   segment: "CAIRNARC" | format u8 | chain began | from | to | inventory's block | seen | count, gaps | count, blocks | SHA-256
 *   gap:     table | cause u8 | after | until | name lp | with GAP_HAS_PROJECT in the cause: project
 *   block:   hash (32) | size | first second | last second
 * Other numbers are varints. The SHA-256 is of all that precedes it. */
#include "backup/repository/segment.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/buf_array.h"
#include "base/mutation.h"

#define MAGIC BYTES_LIT("CAIRNARC")
enum {
    FORMAT = 1,
    TAG_DIGITS = 8,
    VERSIONS_MAX = 512
}; /* a segment gets at most one version for each of its seconds */

#define GAP_HAS_PROJECT 0x80u

/* ---- encodings ---- */

void segment_encode(const struct segment *segment, struct buf *out)
{
    ASSERT(out->n == 0);
    buf_put_bytes(out, MAGIC);
    buf_put_u8(out, FORMAT);
    buf_put_varint(out, segment->chain_began);
    buf_put_varint(out, segment->from);
    buf_put_varint(out, segment->to);
    block_ref_put(&segment->inventory, out);
    buf_put_varint(out, segment->inventory_seen);
    buf_put_varint(out, BUF_COUNT(segment->gaps, struct table_gap));
    for (size_t i = 0; i < BUF_COUNT(segment->gaps, struct table_gap); i++) {
        const struct table_gap *gap = &BUF_ITEMS(segment->gaps, struct table_gap)[i];
        buf_put_varint(out, gap->table);
        buf_put_u8(out, (uint8_t)(gap->cause | (gap->project != PROJECT_DEFAULT ? GAP_HAS_PROJECT : 0)));
        buf_put_varint(out, gap->after);
        buf_put_varint(out, gap->until);
        buf_put_lp(out, bytes_str(gap->name));
        if (gap->project != PROJECT_DEFAULT) buf_put_varint(out, gap->project);
    }
    buf_put_varint(out, BUF_COUNT(segment->blocks, struct segment_block));
    for (size_t i = 0; i < BUF_COUNT(segment->blocks, struct segment_block); i++) {
        const struct segment_block *block = &BUF_ITEMS(segment->blocks, struct segment_block)[i];
        block_ref_put(&block->block, out);
        buf_put_varint(out, block->first_second);
        buf_put_varint(out, block->last_second);
    }
    struct digest_value checksum = digest_of(DIGEST_SHA256, buf_view(out));
    buf_put_bytes(out, digest_view(&checksum));
}

static void take_gap(struct reader *in, struct buf *gaps)
{
    struct table_gap gap = {(uint32_t)reader_varint(in)};
    uint8_t cause = reader_u8(in);
    gap.after = reader_varint(in);
    gap.until = reader_varint(in);
    struct bytes name = reader_lp(in);
    if (cause & GAP_HAS_PROJECT) gap.project = (uint32_t)reader_varint(in);
    cause &= (uint8_t)~GAP_HAS_PROJECT;
    in->failed = in->failed || cause >= GAP_CAUSES || name.n == 0 || name.n > TABLE_NAME_MAX;
    if (in->failed) return;
    gap.cause = (enum gap_cause)cause;
    memcpy(gap.name, name.p, name.n);
    buf_put(gaps, &gap, sizeof gap);
}

enum status segment_decode(struct bytes encoded, struct segment *out, struct error *err)
{
    struct bytes covered = bytes_of(encoded.p, encoded.n - MIN(encoded.n, (size_t)BLOCK_HASH_BYTES));
    struct reader in = reader_of(covered);
    *out = (struct segment){0};
    if (!bytes_equal(reader_bytes(&in, MAGIC.n), MAGIC) ||
        memcmp(digest_of(DIGEST_SHA256, covered).bytes, encoded.p + covered.n, BLOCK_HASH_BYTES) != 0)
        return error_set(err, ST_CORRUPT, "it fails its checksum");
    if (reader_u8(&in) != FORMAT) return error_set(err, ST_VERSION, "the archive was made by a later version of Cairn");
    out->chain_began = reader_varint(&in);
    out->from = reader_varint(&in);
    out->to = reader_varint(&in);
    out->inventory = block_ref_get(&in);
    out->inventory_seen = reader_varint(&in);
    for (uint64_t left = reader_varint(&in); left != 0 && !in.failed; left--) take_gap(&in, &out->gaps);
    for (uint64_t left = reader_varint(&in); left != 0 && !in.failed; left--) {
        struct segment_block block = {block_ref_get(&in)};
        block.first_second = reader_varint(&in);
        block.last_second = reader_varint(&in);
        buf_put(&out->blocks, &block, sizeof block);
    }
    if (reader_done(&in) && out->chain_began != 0 && out->chain_began <= out->from && out->from <= out->to)
        return ST_OK;
    segment_deinit(out);
    return error_set(err, ST_CORRUPT, "it can't be decoded");
}

void segment_deinit(struct segment *segment)
{
    buf_deinit(&segment->gaps);
    buf_deinit(&segment->blocks);
    *segment = (struct segment){0};
}

void change_batch_put(const struct change_batch *batch, struct buf *out)
{
    buf_put_varint(out, batch->table);
    buf_put_varint(out, batch->second);
    buf_put_lp(out, batch->changes);
}

bool change_batch_get(struct reader *in, struct change_batch *out)
{
    if (reader_left(in) == 0) return false;
    out->table = (uint32_t)reader_varint(in);
    out->second = reader_varint(in);
    out->changes = reader_lp(in);
    return !in->failed;
}

/* ---- in the repository ---- */

struct block_home segment_home(hlc_t from)
{
    struct block_home home = {CHANGES};
    char name[BACKUP_NAME_BYTES];
    backup_name(from, name);
    snprintf(home.prefix, sizeof home.prefix, "%s-", name);
    return home;
}

static bool is_segment_name(const char *name)
{
    const char *rest = repository_after_time(name);
    if (rest == NULL || *rest == 0) return rest != NULL;
    return rest[0] == '-' && strspn(rest + 1, "0123456789abcdef") == TAG_DIGITS && rest[1 + TAG_DIGITS] == 0;
}

static size_t time_length(const char *name) { return (size_t)(repository_after_time(name) - name); }

/* Of two names of segments. */
static bool are_versions_of_one(const char *a, const char *b)
{
    size_t length = time_length(a) + 1;
    return a[length - 1] == '-' && strncmp(a, b, length) == 0 &&
           strtoul(a + length, NULL, 16) / VERSIONS_MAX == strtoul(b + length, NULL, 16) / VERSIONS_MAX;
}

enum status segment_list(struct backup_run *run, struct buf *out_names)
{
    return segment_list_with(run, "", out_names);
}

enum status segment_list_with(struct backup_run *run, const char *prefix, struct buf *out_names)
{
    struct buf names = {0};
    enum status st = repository_list_times(run, (struct storage_name){SEGMENTS, prefix}, is_segment_name, &names);
    for (size_t i = 0, count = names.n / BACKUP_NAME_BYTES; i < count; i++)
        if (i + 1 == count || !are_versions_of_one(backup_name_at(&names, i), backup_name_at(&names, i + 1)))
            buf_put(out_names, backup_name_at(&names, i), BACKUP_NAME_BYTES);
    buf_deinit(&names);
    return st;
}

/* Replaces the name by that of the segment's last version. False if there is no later one. */
static bool find_later_version(struct backup_run *run, char name[BACKUP_NAME_BYTES])
{
    struct storage *storage = run->options.storage;
    struct buf names = {0};
    char time[BACKUP_NAME_BYTES];
    bool found = false;
    snprintf(time, sizeof time, "%.*s", (int)time_length(name), name);
    (void)storage->ops->list(storage, (struct storage_name){SEGMENTS, time}, &names, NULL);
    struct bytes left = buf_view(&names);
    for (const char *other; (other = repository_next_name(&left)) != NULL;) {
        if (!is_segment_name(other) || !are_versions_of_one(name, other) || strcmp(other, name) <= 0) continue;
        snprintf(name, BACKUP_NAME_BYTES, "%s", other);
        found = true;
    }
    buf_deinit(&names);
    return found;
}

static enum status get_last_version(struct backup_run *run, const char *listed, struct buf *out)
{
    char name[BACKUP_NAME_BYTES];
    enum status st;
    snprintf(name, sizeof name, "%s", listed);
    do st = repository_get_object(run, (struct storage_name){SEGMENTS, name}, out);
    while (st == ST_NOT_FOUND && find_later_version(run, name));
    return st;
}

enum status segment_read(struct backup_run *run, const char *name, struct segment *out)
{
    struct buf encoded = {0};
    char own_name[BACKUP_NAME_BYTES];
    *out = (struct segment){0};
    enum status st = get_last_version(run, name, &encoded);
    if (st == ST_OK) st = segment_decode(buf_view(&encoded), out, &run->err);
    buf_deinit(&encoded);
    if (st == ST_OK) backup_name(out->from, own_name);
    if (st == ST_OK && strncmp(name, own_name, strlen(own_name)) != 0) {
        segment_deinit(out);
        st = error_set(&run->err, ST_CORRUPT, "it is that of %s", own_name);
    }
    return st == ST_CORRUPT ? error_prefix(&run->err, st, SEGMENTS "/%s is damaged: ", name) : st;
}

enum status segment_read_furthest(struct backup_run *run, const struct buf *names, size_t count, size_t *out_index,
                                  struct segment *out)
{
    ASSERT(count != 0 && count <= names->n / BACKUP_NAME_BYTES);
    hlc_t longest = second_begins(run->options.limits.segment_seconds + ROUND_SECONDS_MAX);
    size_t furthest = count - 1;
    char earliest[BACKUP_NAME_BYTES]; /* one that began before this can't end later */
    enum status st = segment_read(run, backup_name_at(names, furthest), out);
    backup_name(out->to - MIN(out->to, longest), earliest);
    for (size_t i = furthest; st == ST_OK && i-- != 0 && strcmp(backup_name_at(names, i), earliest) >= 0;) {
        struct segment other;
        st = segment_read(run, backup_name_at(names, i), &other);
        if (st == ST_CORRUPT || st == ST_NOT_FOUND) st = ST_OK; /* only a restore that needs it has to fail */
        if (other.to > out->to && !MUTATION("archive_ignores_overlaps")) {
            segment_deinit(out);
            *out = other;
            furthest = i;
        } else {
            segment_deinit(&other);
        }
    }
    if (st != ST_OK) segment_deinit(out);
    if (out_index != NULL) *out_index = furthest;
    return st;
}

enum status segment_read_inventory(struct backup_run *run, const struct segment *segment, struct inventory *out)
{
    struct block_home home = segment_home(segment->from);
    struct buf encoded = {0};
    enum status st = repository_read_block_in(run, &home, &segment->inventory,
                                              buf_extend(&encoded, segment->inventory.size), &run->err);
    if (st == ST_OK && !inventory_decode(buf_view(&encoded), out))
        st = error_set(&run->err, ST_CORRUPT, "the archive is damaged: its list of tables can't be decoded");
    buf_deinit(&encoded);
    return st;
}

struct segment_writer segment_writer_begin(struct backup_run *run)
{
    uint32_t random = (uint32_t)env_random_u64(env_loop_env(run->options.loop));
    return (struct segment_writer){random / VERSIONS_MAX * VERSIONS_MAX};
}

static const char *version_name(const struct segment_writer *writer, uint32_t version, char out[BACKUP_NAME_BYTES])
{
    backup_name(writer->from, out);
    size_t length = strlen(out);
    if (!MUTATION("archive_shares_names"))
        snprintf(out + length, BACKUP_NAME_BYTES - length, "-%08" PRIx32, writer->first_tag + version);
    return out;
}

enum status segment_write(struct backup_run *run, struct segment_writer *writer, const struct segment *segment)
{
    struct buf encoded = {0};
    char name[BACKUP_NAME_BYTES];
    ASSERT(writer->written < VERSIONS_MAX);
    ASSERT(writer->written == 0 || (segment->from == writer->from && segment->to > writer->to));
    writer->from = segment->from;
    segment_encode(segment, &encoded);
    enum status st = repository_publish(
        run, CHANGES, (struct storage_name){SEGMENTS, version_name(writer, writer->written, name)}, &encoded);
    if (st != ST_OK) return st;
    writer->written++;
    writer->to = segment->to;
    writer->block_count = BUF_COUNT(segment->blocks, struct segment_block);
    return ST_OK;
}

void segment_remove_versions(struct backup_run *run, struct segment_writer *writer, uint32_t at_least)
{
    struct storage_removal removal = {run->options.storage, SEGMENTS};
    struct error err = {0};
    char name[BACKUP_NAME_BYTES];
    enum status st = ST_OK;
    if (writer->written <= writer->removed + at_least || MUTATION("archive_shares_names")) return;
    for (uint32_t version = writer->removed; st == ST_OK && version + 1 < writer->written; version++)
        st = storage_removal_add(&removal, version_name(writer, version, name), &err);
    if (storage_removal_end(&removal, st, &err) != ST_OK && writer->removed == 0)
        run_note(run, "old versions of the archive's segments can't be removed, and will pile up: %s", err.text);
    writer->removed = writer->written - 1;
}

/* The names in both folders begin with that of their segment. Other files are not ours, and stay. */
static enum status remove_before(struct backup_run *run, const char *folder, const char *first_kept)
{
    struct storage *storage = run->options.storage;
    struct buf names = {0};
    enum status st = storage->ops->list(storage, (struct storage_name){folder, ""}, &names, &run->err);
    struct storage_removal removal = {storage, folder, run_stop(run)};
    struct bytes left = buf_view(&names);
    for (const char *name; st == ST_OK && !run_must_stop(run) && (name = repository_next_name(&left)) != NULL;)
        if (repository_after_time(name) != NULL && strcmp(name, first_kept) < 0)
            st = storage_removal_add(&removal, name, &run->err);
    st = storage_removal_end(&removal, st, &run->err);
    buf_deinit(&names);
    return st == ST_OK ? storage->ops->sync(storage, folder, &run->err) : st;
}

enum status segments_prune(struct backup_run *run, const char *oldest_backup)
{
    struct buf names = {0};
    struct segment first = {0};
    char first_kept[BACKUP_NAME_BYTES];
    size_t earlier = 0;
    enum status st = segment_list(run, &names);
    while (earlier < names.n / BACKUP_NAME_BYTES && strcmp(backup_name_at(&names, earlier), oldest_backup) < 0)
        earlier++;
    if (st == ST_OK && earlier != 0) st = segment_read_furthest(run, &names, earlier, NULL, &first);
    if (st == ST_CORRUPT) st = ST_OK; /* all stay, until a later backup is the oldest */
    backup_name(first.from, first_kept);
    if (st == ST_OK && first.from != 0) st = remove_before(run, SEGMENTS, first_kept);
    if (st == ST_OK && first.from != 0) st = remove_before(run, CHANGES, first_kept);
    segment_deinit(&first);
    buf_deinit(&names);
    return st;
}
