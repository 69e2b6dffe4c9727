/* restore.c - brings a backup, or a part of it, into a cluster.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   choose ─► check the blocks ─► check the cluster ─► mark ─► tables ─► chunks ─► records ─► users, and unmark
 *
 * Every step from the mark on can be repeated, so an interrupted restore is resumed by running it again. Meanwhile the mark
 * closes what is being filled (model/catalog/catalog_restore.h). A single project takes no mark, and is
 * not resumed (restore_projects.c). */
#include <stdio.h>

#include "backup/protocol.h"
#include "backup/replay/replay.h"
#include "backup/restore/restore_internal.h"
#include "backup/task/task.h"
#include "backup/unrestored.h"
#include "base/hash.h"
#include "base/mem.h"
#include "data/bulk/transfer.h"
#include "model/catalog/catalog_restore.h"
#include "sql/catalog/databases/database_registry.h"
#include "table/replica_sets.h"

enum { BOUNDARIES_MAX = TABLE_PARTITIONS_MAX - 1 };

static const struct inventory_table *source_table(const struct restore *r, size_t index)
{
    return &r->manifest->inventory.tables[index];
}

/* The table that the cluster has in its place, or NULL. */
static const struct inventory_table *existing_table(const struct restore *r, size_t index)
{
    return inventory_table_named(&r->run->cluster, restored_project(r, index), r->tables[index].name);
}

enum status restore_call_for_id(struct restore *r, const char *verb, struct buf *body, uint32_t *out)
{
    struct buf answer = {0};
    enum status st = run_call(r->run, verb, body, &answer, &r->run->err);
    struct reader in = reader_of(buf_view(&answer));
    if (st == ST_OK) *out = (uint32_t)reader_varint(&in);
    buf_deinit(&answer);
    return st;
}

/* ---- before anything is written ---- */

static bool has_table(const void *ctx, uint32_t table) { return ((const struct restore *)ctx)->tables[table].chosen; }
static bool has_chunk(const void *ctx, const struct chunk_block *chunk) { return restore_has_chunk(ctx, chunk); }

static enum status check_backup(struct restore *r)
{
    char name[BACKUP_NAME_BYTES];
    backup_name(r->manifest->inventory.moment, name);
    if (r->cluster_version < FEATURE_RANGE_STAMPS && backup_manifest_has_layers(r->manifest)) {
        if (r->run->options.via == VIA_NODES)
            return cluster_version_require(r->cluster_version, FEATURE_RANGE_STAMPS, "--via nodes, with this backup",
                                           &r->run->err);
        r->run->options.via = VIA_CLIENT;
    }
    enum status st = dispatch_begin(r->run, &(struct storage_name){MANIFESTS, name});
    if (st == ST_OK) st = check_blocks(r->run, r->manifest, (struct block_choice){has_table, has_chunk, r});
    r->run->progress.bytes = 0;
    return st;
}

/* Plain keys fit any table of plain keys. Other kinds need a table like their own. */
static bool same_kind(const struct table_definition *a, const struct table_definition *b)
{
    if (!is_dealt(a->by) || !is_dealt(b->by)) return is_dealt(a->by) == is_dealt(b->by);
    if (definition_merges(a) && definition_merges(b)) return sets_count(a->by) == sets_count(b->by);
    return a->by.kind == b->by.kind && a->by.argument == b->by.argument && definition_agrees(a) == definition_agrees(b);
}

static enum status check_kinds(struct restore *r)
{
    for (size_t i = 0; i < r->manifest->inventory.table_count; i++) {
        const struct table_definition *source = &source_table(r, i)->definition;
        const struct inventory_table *existing = existing_table(r, i);
        if (!r->tables[i].chosen || source_table(r, i)->salted_in != 0) continue;
        if (existing != NULL && !same_kind(source, &existing->definition))
            return error_set(&r->run->err, ST_EXISTS,
                             "table '%s' exists with another replication or partitioning: drop it, or "
                             "restore it alone with --table and --as",
                             r->tables[i].name);
        if (existing == NULL && definition_agrees(source) && source->replicas > r->run->cluster.node_count)
            return error_set(&r->run->err, ST_UNSUPPORTED,
                             "table '%s' needs %u nodes for its quorums, and the cluster has %zu: "
                             "add nodes, or leave it out with --except",
                             source->name, source->replicas, r->run->cluster.node_count);
    }
    return ST_OK;
}

static uint64_t restore_identity(const struct restore *r)
{
    const struct restore_options *options = r->options;
    uint64_t hash = hash64(buf_view(&r->manifest->inventory.encoded), options->scope);
    if (r->replay != NULL) hash = hash_u64(hash ^ r->replay->second);
    if (options->project != NULL) hash = hash_u64(hash ^ r->part_of.target);
    if (options->scope == RESTORE_ALL) return hash64(bytes_str(options->except != NULL ? options->except : ""), hash);
    return hash64(bytes_str(options->name), hash64(bytes_str(options->new_name), hash));
}

/* The default database has the tables of CQL and DynamoDB, on which nodes work in the background. */
static bool pauses_background_work(const struct restore_options *options)
{
    return options->scope == RESTORE_ALL ||
           (options->scope == RESTORE_DATABASE && database_built_in_oid(options->new_name) == OID_DEFAULT_DATABASE);
}

/* The other scopes appear in one step. */
static enum closed_part part_to_close(enum restore_scope scope)
{
    static const enum closed_part parts[RESTORE_PROJECT + 1] = {[RESTORE_ALL] = CLOSED_CLUSTER,
                                                                [RESTORE_TABLE] = CLOSED_TABLE,
                                                                [RESTORE_DATABASE] = CLOSED_DATABASE,
                                                                [RESTORE_BUCKET] = CLOSED_BUCKET};
    return parts[scope];
}

static bool closes_part(const struct restore_mark *mark, enum restore_scope scope, uint32_t project, const char *name)
{
    return mark->closed != CLOSED_NOTHING && mark->closed == part_to_close(scope) &&
           (scope == RESTORE_ALL || (mark->project == project && strcmp(mark->name, name) == 0));
}

/* A cluster has one mark. If another restore took it, half of the data would be opened, and jobs would start on it. A restore into the
 * same part may, once it has found that part empty. */
static enum status check_no_other_restore(struct restore *r)
{
    const struct restore_options *options = r->options;
    struct restore_mark found = restore_mark_parse(r->run->cluster.restore_mark);
    bool is_in_the_way = found.closed != CLOSED_NOTHING || (found.pauses_jobs && options->scope != RESTORE_ALL);
    if (!is_in_the_way || options->resume || closes_part(&found, options->scope, r->part_of.target, options->new_name))
        return ST_OK;
    return restore_mark_refuse(&found, &r->run->err);
}

/* Backups go on while a part of their cluster is being restored. */
static enum status check_source_was_whole(struct restore *r)
{
    const struct restore_options *options = r->options;
    struct restore_mark then = restore_mark_parse(r->manifest->inventory.restore_mark);
    enum restore_scope scope = options->scope == RESTORE_SQL_TABLE ? RESTORE_DATABASE : options->scope;
    if (closes_part(&then, scope, r->part_of.source, options->name))
        return error_set(&r->run->err, ST_INVALID, "'%s' was itself being restored at that moment: choose another",
                         then.name);
    if (then.closed != CLOSED_NOTHING && scope == RESTORE_ALL)
        run_note(r->run, "'%s' was itself being restored at that moment, and is incomplete: drop it", then.name);
    return ST_OK;
}

static enum status send_mark(struct restore *r, struct restore_mark mark)
{
    const struct restore_options *options = r->options;
    struct buf body = {0};
    if (r->cluster_version >= FEATURE_CLOSED_RESTORES) {
        mark.closed = part_to_close(options->scope);
        mark.ms = hlc_ms(r->manifest->inventory.moment);
        mark.is_of_archive = r->replay != NULL;
        mark.project = r->part_of.target;
        mark.oid = r->oid;
        if (options->scope != RESTORE_ALL) snprintf(mark.name, sizeof mark.name, "%s", options->new_name);
    }
    restore_mark_format(&mark, &body);
    return run_call(r->run, "mark", &body, NULL, &r->run->err);
}

/* The mark says that what the tables hold was put there by this restore. */
static enum status claim_target(struct restore *r)
{
    struct restore_mark found = restore_mark_parse(r->run->cluster.restore_mark);
    struct restore_mark own = {true, pauses_background_work(r->options), restore_identity(r), r->rules.salt};
    bool interrupted = found.is_set && found.identity == own.identity;
    if (r->options->resume && !interrupted)
        return error_set(&r->run->err, ST_INVALID,
                         "there is nothing to resume: the cluster's last restore was finished, or was another");
    enum status st = check_no_other_restore(r);
    if (st == ST_OK && !r->options->resume) st = restore_check_empty(r);
    if (st == ST_EXISTS && (interrupted || found.closed != CLOSED_NOTHING))
        return error_set(&r->run->err, st,
                         "a restore was begun there before and not finished: add --resume to finish it");
    if (st != ST_OK) return st;
    /* Otherwise the keys that the restore of a collection has written would stay for ever. */
    if (interrupted && (r->options->resume || r->options->scope == RESTORE_COLLECTION))
        own.salt = r->rules.salt = found.salt;
    return send_mark(r, own);
}

enum status backup_abandon_restore(struct backup_run *run, bool *out_existed)
{
    enum status st = run_call_inventory(run, "inventory", &(struct buf){0});
    *out_existed = st == ST_OK && restore_mark_parse(run->cluster.restore_mark).is_set;
    return *out_existed ? run_call(run, "finish", &(struct buf){0}, NULL, &run->err) : st;
}

/* A database that is restored under its own name is meant to find its grants of CONNECT again. */
static enum status release_new_name(struct restore *r)
{
    struct buf body = {0};
    if (r->options->scope != RESTORE_DATABASE || strcmp(r->options->name, r->options->new_name) == 0) return ST_OK;
    protocol_put_text(r->options->new_name, &body);
    enum status st = run_call(r->run, "release-name", &body, NULL, &r->run->err);
    return st == ST_STALE ? ST_OK : st; /* a node of 0.5.0 knows no such request */
}

static enum status open_database(struct restore *r)
{
    struct buf body = {0};
    bool is_in_project = r->part_of.target != PROJECT_DEFAULT;
    if (is_in_project) buf_put_varint(&body, r->part_of.target);
    buf_put_bytes(&body, bytes_str(r->options->new_name));
    enum status st = restore_call_for_id(r, is_in_project ? "project-database" : "database", &body, &r->oid);
    return st == ST_OK ? restore_name_database(r, r->oid) : st;
}

/* ---- tables ---- */

/* An ordered table begins with the source's partitions, so that all nodes take part in filling it. */
uint32_t restore_put_boundaries(struct bytes boundaries, struct buf *out)
{
    size_t count = 0;
    uint32_t kept = 0;
    for (struct reader in = reader_of(boundaries); reader_left(&in) != 0; count++) point_get(&in);
    struct reader in = reader_of(boundaries);
    for (size_t i = 1, step = count / (BOUNDARIES_MAX + 1) + 1; i <= count; i++) {
        struct point at = point_get(&in);
        if (i % step != 0) continue;
        point_put(&at, out);
        kept++;
    }
    return kept;
}

static enum status create_table(struct restore *r, size_t index)
{
    const struct inventory_table *source = source_table(r, index);
    struct table_definition definition = source->definition;
    struct buf body = {0}, boundaries = {0};
    uint32_t source_project = definition_project(&definition);
    definition.extra[TABLE_EXTRA_PROJECT] = restored_project(r, index);
    if (strcmp(definition.name, r->tables[index].name) != 0 ||
        (definition.database == 0 && source_project == PROJECT_DEFAULT))
        definition.database = TABLE_NO_DATABASE;
    /* Under another name it is no part of a branch, whose FLUSHALL would empty it. */
    if (strcmp(definition.name, r->tables[index].name) != 0) definition.extra[TABLE_EXTRA_BRANCH] = 0;
    snprintf(definition.name, sizeof definition.name, "%s", r->tables[index].name);
    const struct inventory_table *base = inventory_table_named(&r->manifest->inventory, source_project,
                                                               definition.colocated);
    const struct restored_table *restored_base = base != NULL ? &r->tables[base - r->manifest->inventory.tables] : NULL;
    bool colocated = restored_base != NULL && restored_base->id != 0;
    snprintf(definition.colocated, sizeof definition.colocated, "%s", colocated ? restored_base->name : "");
    if (colocated) {
        definition.partitions = definition.replicas = 0;
    } else if (place_ordered(definition.by) && r->options->scope == RESTORE_COLLECTION) {
        definition.partitions = 1; /* its keys change */
    } else if (place_ordered(definition.by)) {
        definition.partitions = 1 + (is_directory(definition.by)
                                         ? 0
                                         : restore_put_boundaries(source->boundaries, &boundaries));
    } else if (definition.by.kind == EVERYWHERE) {
        definition.partitions = sets_count(definition.by);
        definition.by.argument = 0;
        definition.replicas = (uint8_t)MIN(definition.replicas, r->run->cluster.node_count);
        if (definition.replicas != source->definition.replicas)
            run_note(r->run, "table '%s' gets as many replicas as the cluster has nodes: %u", definition.name,
                     definition.replicas);
    }
    definition_encode(&definition, &body);
    buf_put_bytes(&body, buf_view(&boundaries));
    buf_deinit(&boundaries);
    enum status st = restore_call_for_id(r, "create", &body, &r->tables[index].id);
    return st == ST_OK ? run_call_inventory(r->run, "inventory", &body) : st;
}

static enum status salt_key_again(struct restore *r, size_t index)
{
    const struct inventory_table *parts = source_table(r, index);
    struct buf body = {0};
    buf_put_lp(&body, bytes_str(r->tables[index].name));
    buf_put_lp(&body, parts->salted_key);
    buf_put_varint(&body, parts->definition.by.kind);
    buf_put_varint(&body, parts->definition.by.argument);
    return restore_call_for_id(r, "salt", &body, &r->tables[index].id);
}

/* Only for much data, so that a small table keeps the layout that it was given. */
static enum status split_table(struct restore *r, size_t index)
{
    const struct inventory_table *source = source_table(r, index);
    struct buf body = {0};
    if (r->tables[index].bytes < r->run->options.limits.task_bytes || source->definition.by.kind != ORDERED ||
        chooses_files(r->options->scope) || r->ids.n != 0)
        return ST_OK;
    buf_put_varint(&body, r->tables[index].id);
    restore_put_boundaries(source->boundaries, &body);
    return run_call(r->run, "split", &body, NULL, &r->run->err);
}

/* A table that exists keeps its options, unless it is the default table, which always exists. */
static enum status open_table(struct restore *r, size_t index)
{
    const struct inventory_table *source = source_table(r, index);
    const struct inventory_table *existing = existing_table(r, index);
    if (source->salted_in != 0) return salt_key_again(r, index);
    if (existing == NULL) return create_table(r, index);
    r->tables[index].id = existing->id;
    if (source->id != TABLE_DEFAULT || existing->id != TABLE_DEFAULT) return split_table(r, index);
    struct buf body = {0};
    definition_encode(&source->definition, &body);
    return run_call(r->run, "configure", &body, NULL, &r->run->err);
}

static enum status open_tables(struct restore *r)
{
    run_begin_stage(r->run, "creating tables", 0);
    for (size_t i = 0; i < r->manifest->range_count; i++)
        r->tables[r->manifest->ranges[i].table].bytes += r->manifest->ranges[i].bytes;
    for (size_t i = 0; i < r->manifest->inventory.table_count; i++) {
        enum status st = r->tables[i].chosen ? open_table(r, i) : ST_OK;
        if (st != ST_OK) return error_prefix(&r->run->err, st, "table '%s': ", r->tables[i].name);
    }
    return ST_OK;
}

/* ---- the whole ---- */

static enum status restore_settings(struct restore *r)
{
    struct buf body = {0}, stored = {0};
    if (r->options->scope != RESTORE_ALL || r->manifest->inventory.settings.n == 0) return ST_OK;
    buf_put_bytes(&body, r->manifest->inventory.settings);
    enum status st = run_call(r->run, "settings", &body, &stored, &r->run->err);
    if (st == ST_OK && stored.n != 0)
        run_note(r->run, "these cluster settings were restored: %.*s", (int)stored.n, (const char *)stored.p);
    buf_deinit(&stored);
    return st;
}

static void note_unrestored(struct restore *r)
{
    char text[UNRESTORED_TEXT_BYTES];
    struct bytes item;
    for (struct reader in = reader_of(r->manifest->inventory.settings); unrestored_next_item(&in, &item);)
        if (!unrestored_has_item(r->run->cluster.settings, item))
            run_note(r->run, "not restored: %s", unrestored_describe(item, text));
}

enum status backup_dismiss_reminders(struct backup_run *run)
{
    return run_call(run, "dismiss", &(struct buf){0}, NULL, &run->err);
}

static enum status finish(struct restore *r)
{
    struct buf body = {0}, kept = {0};
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < r->manifest->inventory.table_count; i++) {
        if (!r->tables[i].chosen || !definition_is_internal(&source_table(r, i)->definition)) continue;
        buf_put_varint(&body, r->tables[i].id);
        st = run_call(r->run, "imported", &body, NULL, &r->run->err);
    }
    if (st == ST_OK) st = restore_open_projects(r);
    if (st == ST_OK) st = restore_settings(r); /* with the retentions of those projects */
    if (st != ST_OK || r->options->scope == RESTORE_PROJECT) return st;
    if (r->options->scope == RESTORE_ALL) buf_put_bytes(&body, r->manifest->inventory.policy);
    else st = run_call_inventory(r->run, "inventory", &body);
    /* A restore that closes nothing may have lost the mark to one that does. */
    struct restore_mark mark = restore_mark_parse(r->run->cluster.restore_mark);
    if (st != ST_OK || (r->options->scope != RESTORE_ALL && mark.identity != restore_identity(r))) return st;
    st = run_call(r->run, "finish", &body, &kept, &r->run->err);
    if (st == ST_OK && kept.n != 0)
        run_note(r->run, "these users and roles exist already, and were left as they are: %.*s", (int)kept.n,
                 (const char *)kept.p);
    buf_deinit(&kept);
    return st;
}

static enum status write_all(struct restore *r)
{
    enum status st = restore_begin_projects(r);
    if (st == ST_OK) st = open_tables(r);
    if (st == ST_OK) st = restore_chunks(r);
    if (st == ST_OK) st = restore_ranges(r);
    if (st == ST_OK && r->options->scope == RESTORE_COLLECTION) st = alone_publish_collection(r);
    if (st == ST_OK && r->options->scope == RESTORE_DATABASE) st = restore_finish_database(r);
    if (st == ST_OK) st = finish(r);
    if (st == ST_OK && r->options->scope == RESTORE_ALL) note_unrestored(r);
    if (st != ST_OK && r->options->scope == RESTORE_PROJECT) restore_discard_project(r);
    if (r->options->scope == RESTORE_SQL_TABLE || r->options->scope == RESTORE_PROJECT)
        return st; /* nothing is left to resume */
    return st == ST_OK ? ST_OK
                       : error_prefix(&r->run->err, st, "the restore is unfinished, and --resume continues it: ");
}

static enum status restore(struct backup_run *run, const struct backup_manifest *manifest,
                           const struct restore_options *options, struct replay *replay)
{
    struct restore r = {run, manifest, options, replay};
    r.tables = mem_zalloc((manifest->inventory.table_count + 1) * sizeof *r.tables);
    enum status st = restore_read_users(&r);
    if (st == ST_OK) st = restore_choose(&r);
    if (st == ST_OK) st = run_call_inventory(run, "inventory", &(struct buf){0});
    if (st == ST_OK) st = run_ask_version(run, &r.cluster_version);
    if (st == ST_OK) st = restore_check_projects(&r);
    if (st == ST_OK) st = check_no_other_restore(&r);
    if (st == ST_OK) st = check_source_was_whole(&r);
    if (st == ST_OK) st = restore_replay_chosen(&r);
    if (st == ST_OK) st = check_backup(&r);
    if (st == ST_OK) st = release_new_name(&r);
    if (st == ST_OK && fills_database(options->scope)) st = open_database(&r);
    if (st == ST_OK) st = run_call_inventory(run, "inventory", &(struct buf){0}); /* the check may have taken long */
    uint64_t salt = env_random_u64(env_loop_env(run->options.loop)) | 1;
    r.rules = (struct restore_rules){options->scope, options->name,           options->new_name,
                                     salt,           run->cluster.node_count, buf_view(&r.ids)};
    if (st == ST_OK && options->scope != RESTORE_PROJECT) st = check_kinds(&r);
    if (st == ST_OK && options->scope != RESTORE_PROJECT) st = claim_target(&r);
    if (st == ST_OK) st = write_all(&r);
    else error_prefix(&run->err, st, "nothing was restored: ");
    run->progress.stage = NULL;
    dispatch_end(run);
    mem_free(r.tables);
    buf_deinit(&r.blobs);
    buf_deinit(&r.ids);
    buf_deinit(&r.descriptor);
    policy_deinit(&r.users);
    return st;
}

enum status backup_restore(struct backup_run *run, const struct backup_manifest *manifest,
                           const struct restore_options *options)
{
    return restore(run, manifest, options, NULL);
}

/* ---- which moment ---- */

/* A backup's name gives its moment to the millisecond, and the moment lies within that. */
static bool archive_ends_after(const struct newest_moment *newest, const char *backup)
{
    char end[BACKUP_NAME_BYTES];
    backup_name(second_begins(newest->second), end);
    return newest->second != 0 && strcmp(end, backup) > 0;
}

void backup_note_newer(struct backup_run *run, hlc_t moment)
{
    struct newest_moment newest;
    char own[BACKUP_NAME_BYTES], end[BACKUP_NAME_BYTES];
    backup_name(moment, own);
    if (replay_find_newest(run, &newest) != ST_OK)
        run_note(run, "the place may have a newer moment, but its archive can't be read: %s", run->err.text);
    else if (archive_ends_after(&newest, own) && archive_ends_after(&newest, newest.backup))
        run_note(run, "the place has a newer moment: its archive reaches %s, which `--at latest` restores",
                 backup_time_text(newest.second, end));
    else if (strcmp(newest.backup, own) > 0)
        run_note(run, "the place has a newer moment: the backup %s", newest.backup);
    run->err = (struct error){0};
}

static enum status restore_second(struct backup_run *run, struct restore_time *time,
                                  const struct restore_options *options)
{
    struct replay replay;
    if (run->options.via == VIA_NODES)
        return error_set(&run->err, ST_INVALID,
                         "the archive's changes pass through this machine: leave out --via nodes, or name a backup");
    run->options.via = VIA_CLIENT; /* nodes can't see its scratch */
    backup_time_text(time->second, time->restored);
    enum status st = replay_open(run, time, &replay);
    if (st == ST_OK) st = restore(run, &replay.manifest, options, &replay);
    replay_close(&replay);
    return st;
}

/* The archiver may have stopped while backups went on. If the user names a backup, this is the newest moment that it leads to. */
static enum status restore_newest(struct backup_run *run, struct restore_time *time,
                                  const struct restore_options *options)
{
    struct newest_moment newest;
    struct backup_manifest manifest;
    enum status st = replay_find_newest(run, &newest);
    if (st == ST_CORRUPT) return error_prefix(&run->err, st, "the newest moment is not known, so name a backup: ");
    if (st != ST_OK) return st;
    const char *backup = time->backup != NULL ? time->backup : newest.backup;
    if (archive_ends_after(&newest, backup)) {
        time->second = newest.second;
        if (time->backup != NULL) backup_note_newer(run, second_begins(newest.second));
        return restore_second(run, time, options);
    }
    snprintf(time->restored, sizeof time->restored, "%s", backup);
    st = backup_open(run, backup[0] != 0 ? backup : NULL, &manifest);
    if (st == ST_OK && time->backup != NULL) backup_note_newer(run, manifest.inventory.moment);
    if (st == ST_OK) st = backup_restore(run, &manifest, options);
    backup_manifest_deinit(&manifest);
    return st;
}

/* The place may have a newer moment by now than the interrupted restore found. */
static enum status resume_newest(struct backup_run *run, struct restore_time *time,
                                 const struct restore_options *options)
{
    struct backup_manifest manifest;
    enum status st = run_call_inventory(run, "inventory", &(struct buf){0});
    if (st != ST_OK) return st;
    struct restore_mark mark = restore_mark_parse(run->cluster.restore_mark);
    if (mark.ms == 0) return restore_newest(run, time, options);
    time->second = mark.is_of_archive ? mark.ms / 1000 : 0;
    if (mark.is_of_archive) return restore_second(run, time, options);
    backup_name(hlc_from_ms(mark.ms), time->restored);
    st = backup_open(run, time->restored, &manifest);
    if (st == ST_OK) st = backup_restore(run, &manifest, options);
    backup_manifest_deinit(&manifest);
    return st;
}

enum status backup_restore_at(struct backup_run *run, struct restore_time *time, const struct restore_options *options)
{
    if (time->second == 0 && options->resume) return resume_newest(run, time, options);
    return (time->second != 0 ? restore_second : restore_newest)(run, time, options);
}
