/* record.c - tells the cluster what a place holds, what a verification has found there, and what has failed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Commands and the cluster's own schedule send the same requests, so both feed the same status and alerts. */
#include <stdlib.h>

#include "backup/protocol.h"
#include "backup/repository/ledger.h"
#include "backup/repository/segment.h"
#include "backup/storage/old_versions.h"
#include "backup/verify/findings.h"
#include "base/buf_array.h"

#define SETTLE_NS (NS_PER_S / 2) /* for a removal of old backups to show */
enum { VERIFY_ATTEMPTS_MAX = 3 };

static void put_place(const struct backup_run *run, struct buf *out)
{
    protocol_put_text(run->options.place.location, out);
    protocol_put_text(run->options.place.account.endpoint, out);
}

/* What the cluster has recorded of the place. */
struct known {
    uint64_t verified_ms;
    uint64_t keeps_findings, turn;
    uint64_t settled_ms;  /* the window's newest backup; 0 while a backup runs, which may be removing others */
    uint64_t archived_ms; /* an archiver has written all changes up to this time */
};

/* A node whose record is of another place answers with the first number only. */
static enum status ask_known(struct backup_run *run, struct known *out, struct error *err)
{
    struct buf body = {0}, answer = {0};
    put_place(run, &body);
    enum status st = run_call(run, "verified", &body, &answer, err);
    struct reader in = reader_of(buf_view(&answer));
    uint64_t *const numbers[] = {&out->verified_ms, &out->keeps_findings, &out->turn, &out->settled_ms,
                                 &out->archived_ms};
    for (size_t i = 0; st == ST_OK && i < ARRAY_COUNT(numbers) && reader_left(&in) != 0; i++)
        *numbers[i] = reader_varint(&in);
    buf_deinit(&answer);
    return st;
}

/* ---- the window ---- */

/* A span is of use from the first backup that lies in it. False if none does. */
static bool begin_at_backup(const struct buf *names, struct archived_span span, struct backup_span *out)
{
    for (size_t i = 0; i < names->n / BACKUP_NAME_BYTES; i++) {
        uint64_t second = ms_of_name(backup_name_at(names, i)) / 1000 + 1;
        if (second < span.first_second || second > span.last_second) continue;
        *out = (struct backup_span){second, span.last_second};
        return true;
    }
    return false;
}

struct backup_window window_of_backups(struct backup_run *run, const struct buf *names)
{
    size_t total = names->n / BACKUP_NAME_BYTES;
    const struct backup_place *place = &run->options.place;
    struct backup_window window = {backup_place_id(place->location, place->account.endpoint), total};
    struct buf spans = {0};
    if (window.backups == 0) return window;
    window.oldest_ms = ms_of_name(backup_name_at(names, 0));
    window.newest_ms = ms_of_name(backup_name_at(names, total - 1));
    (void)replay_readable_spans(run, &spans); /* a span that can't be read is left out */
    for (size_t i = 0, count = 0; i < BUF_COUNT(spans, struct archived_span) && count < BACKUP_SPANS_MAX; i++)
        count += begin_at_backup(names, BUF_ITEMS(spans, struct archived_span)[i], &window.spans[count]);
    buf_deinit(&spans);
    return window;
}

static void put_spans(const struct backup_span spans[BACKUP_SPANS_MAX], struct buf *out)
{
    for (size_t i = 0; i < BACKUP_SPANS_MAX; i++) {
        buf_put_varint(out, spans[i].first_second);
        buf_put_varint(out, spans[i].last_second);
    }
}

static void put_window(struct backup_run *run, const struct buf *names, struct buf *out)
{
    struct backup_window window = window_of_backups(run, names);
    put_place(run, out);
    buf_put_varint(out, window.backups);
    buf_put_varint(out, window.oldest_ms);
    buf_put_varint(out, window.newest_ms);
    put_spans(window.spans, out);
}

enum status record_window(struct backup_run *run, const struct buf *names, struct error *err)
{
    struct buf body = {0};
    put_window(run, names, &body);
    return run_call(run, "record-window", &body, NULL, err);
}

enum status record_tables(struct backup_run *run)
{
    struct buf body = {0};
    uint32_t last = 0;
    for (size_t i = 0; i < run->cluster.table_count; i++) last = MAX(last, run->cluster.tables[i].id);
    put_place(run, &body);
    buf_put_varint(&body, last);
    enum status st = run_call(run, "record-tables", &body, NULL, &run->err);
    return st == ST_STALE ? ST_OK : st; /* a node of 0.5.0 */
}

void record_old_versions(struct backup_run *run)
{
    struct old_versions versions;
    struct buf body = {0};
    struct error ignored;
    char text[OLD_VERSIONS_TEXT_BYTES] = "";
    if (strncmp(run->options.storage->location, STORAGE_S3_SCHEME, strlen(STORAGE_S3_SCHEME)) != 0) return;
    if (old_versions_measure(run->options.storage, &versions) && (versions.bytes != 0 || versions.is_partial)) {
        if (!versions.has_rule) run_note(run, "%s", old_versions_describe(&versions, text));
        old_versions_encode(&versions, text, sizeof text);
    }
    put_place(run, &body);
    protocol_put_text(text, &body);
    (void)run_call(run, "record-old-versions", &body, NULL, &ignored);
}

enum status record_chain(struct backup_run *run, struct backup_chain chain)
{
    struct buf body = {0};
    struct error ignored;
    put_place(run, &body);
    buf_put_varint(&body, chain.owner);
    buf_put_varint(&body, chain.began_ms);
    buf_put_varint(&body, chain.until_ms);
    return run_call(run, "record-chain", &body, NULL, &ignored);
}

void record_attempt(struct backup_run *run, enum backup_activity activity, const char *cause)
{
    struct buf body = {0};
    struct error ignored;
    buf_put_varint(&body, activity);
    protocol_put_text(cause, &body);
    (void)run_call(run, "record-failure", &body, NULL, &ignored);
}

/* ---- verification ---- */

enum status record_ask_verified(struct backup_run *run, uint64_t *out_ms)
{
    struct known known = {0};
    enum status st = ask_known(run, &known, &run->err);
    *out_ms = known.verified_ms;
    return st;
}

struct verification {
    struct backup_run *run;
    const char *wanted; /* NULL: the newest backup, the older ones, and the archive */
    void (*on_whole)(const struct backup_run *run, const char *name);
    uint8_t cluster_id[CLUSTER_ID_BYTES]; /* zeros until the manifest has been read */
    uint64_t backup_ms;
    struct known known; /* before the older backups and the archive were read */
    struct findings findings;
    bool has_read_archive; /* to its end */
    bool has_recorded_findings;
};

static enum status verify_backup(struct verification *v)
{
    struct backup_manifest manifest;
    char name[BACKUP_NAME_BYTES];
    enum status st = backup_open(v->run, v->wanted, &manifest);
    memcpy(v->cluster_id, manifest.inventory.cluster_id, CLUSTER_ID_BYTES);
    v->backup_ms = hlc_ms(manifest.inventory.moment);
    backup_name(manifest.inventory.moment, name);
    if (st == ST_OK) st = backup_verify(v->run, &manifest);
    if (st == ST_OK && v->on_whole != NULL) v->on_whole(v->run, name);
    backup_manifest_deinit(&manifest);
    return st;
}

static bool archive_lacks_end(const struct verification *v)
{
    return hlc_ms(v->findings.archive_end) / 1000 < v->known.archived_ms / 1000;
}

static enum status verify_archive(struct verification *v)
{
    enum status st = check_archive(v->run, &v->findings, &v->has_read_archive);
    /* A listing may miss the segment that grows, because its name changes. */
    if (st == ST_OK && archive_lacks_end(v)) st = check_archive(v->run, &v->findings, &v->has_read_archive);
    if (!archive_lacks_end(v)) return st;
    char end[BACKUP_NAME_BYTES];
    findings_add_loss(&v->findings, hlc_ms(v->findings.archive_end), v->known.archived_ms);
    if (st != ST_OK || v->known.archived_ms <= v->backup_ms) return st;
    return error_set(&v->run->err, ST_CORRUPT, "the archive is damaged: its end is missing, up to %s",
                     backup_time_text(v->known.archived_ms / 1000, end));
}

/* The rest of a segment's name may change while it grows. */
static int compare_times(const void *a, const void *b)
{
    return strncmp(a, b, (size_t)(repository_after_time(a) - (const char *)a));
}

static bool some_are_gone(struct backup_run *run, enum status (*list)(struct backup_run *run, struct buf *out),
                          const struct buf *before)
{
    struct backup_run lister = {run->options, .host = run->host};
    struct buf after = {0};
    bool gone = false;
    if (before->n == 0) return false;
    fiber_sleep(SETTLE_NS);
    enum status st = list(&lister, &after);
    for (size_t i = 0; st == ST_OK && !gone && i < before->n / BACKUP_NAME_BYTES; i++)
        gone = after.n == 0 || bsearch(backup_name_at(before, i), after.p, after.n / BACKUP_NAME_BYTES,
                                       BACKUP_NAME_BYTES, compare_times) == NULL;
    buf_deinit(&after);
    return gone;
}

/* What retention removes meanwhile is no damage. Manifests and segments go before their blocks, so that shows in their list. */
static enum status verify_beside_retention(struct verification *v, enum status (*verify)(struct verification *v),
                                           enum status (*list)(struct backup_run *run, struct buf *out))
{
    struct backup_run *run = v->run;
    for (unsigned attempt = 1;; attempt++) {
        struct buf before = {0};
        run->progress.bytes = 0;
        enum status st = list(run, &before);
        if (st == ST_OK) st = verify(v);
        bool may_be_removed = st == ST_CORRUPT || (st == ST_NOT_FOUND && v->wanted == NULL);
        bool repeats = may_be_removed && some_are_gone(run, list, &before);
        buf_deinit(&before);
        if (!repeats) return st;
        if (attempt == VERIFY_ATTEMPTS_MAX)
            return error_set(&run->err, ST_BUSY, "old backups keep being removed during the verification");
        run->failed = false;
    }
}

/* A command asks once, because it verifies also where the cluster is gone. A node of another cluster refuses by the id. */
static struct backup_run sender_of(const struct verification *v)
{
    struct backup_run sender = {v->run->options, .host = v->run->host};
    if (sender.host == NULL) sender.options.patience_ns = 0;
    memcpy(sender.cluster.cluster_id, v->cluster_id, CLUSTER_ID_BYTES);
    return sender;
}

/* If no cluster keeps the turn, chance decides. */
static enum status ask_before_findings(struct verification *v)
{
    struct backup_run sender = sender_of(v);
    v->known = (struct known){.turn = env_random_u64(env_loop_env(sender.options.loop))};
    bool has_cluster = sender.host != NULL || sender.options.address != NULL;
    enum status st = has_cluster ? ask_known(&sender, &v->known, &sender.err) : ST_OK;
    v->findings.turn = v->known.turn;
    return st == ST_OK || sender.host == NULL ? ST_OK : error_set(&v->run->err, ST_UNAVAILABLE, "%s", sender.err.text);
}

static void put_findings(const struct findings *findings, const struct buf *names, struct buf *out)
{
    struct backup_older older;
    struct backup_holes holes;
    findings_summarize(findings, names, &older, &holes);
    const uint64_t numbers[] = {older.damaged_ms, older.turn,      older.passed,   older.backups,
                                older.oldest_ms,  older.newest_ms, holes.broken_ms};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(out, numbers[i]);
    put_spans(holes.holes, out);
}

/* The cluster is asked before the place is listed, so that it can tell whether the list is out of date. */
static void record_findings(struct verification *v)
{
    struct backup_run sender = sender_of(v);
    struct known known = {0};
    struct buf names = {0}, body = {0};
    if (!v->known.keeps_findings || !v->has_read_archive) return;
    enum status st = ask_known(&sender, &known, &sender.err);
    if (st == ST_OK) st = backup_list(&sender, &names);
    if (st == ST_OK && names.n != 0) {
        put_window(&sender, &names, &body);
        buf_put_varint(&body, known.settled_ms);
        put_findings(&v->findings, &names, &body);
        v->has_recorded_findings = run_call(&sender, "record-findings", &body, NULL, &sender.err) == ST_OK;
    }
    buf_deinit(&names);
}

/* After the newest backup was found whole. */
static enum status verify_the_rest(struct verification *v)
{
    char verified[BACKUP_NAME_BYTES];
    backup_name(hlc_from_ms(v->backup_ms), verified);
    enum status st = ask_before_findings(v);
    if (st == ST_OK) st = check_older_backups(v->run, verified, &v->findings);
    if (st == ST_OK) ledger_note_damage(v->run, v->findings.cause.status != ST_OK);
    if (st == ST_OK && v->findings.cause.status == ST_OK) st = ledger_check(v->run, &v->findings.cause);
    if (st == ST_CORRUPT && v->findings.cause.status != ST_OK) st = ST_OK;
    if (st == ST_OK) st = verify_beside_retention(v, verify_archive, segment_list);
    if (st == ST_OK && v->on_whole != NULL) v->on_whole(v->run, NULL);
    if (st != ST_BUSY) record_findings(v);
    if (st == ST_OK && v->run->host != NULL && v->known.keeps_findings && !v->has_recorded_findings)
        return error_set(&v->run->err, ST_UNAVAILABLE, "the catalog did not take the result");
    return st;
}

/* After the backup that was asked for has failed, which stays the run's error. Finds out for the cluster what is left. A backup with
 * another key may be damaged, but if the key opens none, then it is the key that is wrong. */
static void survey_place(struct verification *v)
{
    struct backup_run *run = v->run;
    struct error failure = run->err;
    run->failed = false;
    if (failure.status == ST_CORRUPT) ledger_note_damage(run, true);
    if (v->backup_ms != 0) findings_add_backup(&v->findings, v->backup_ms);
    if (ask_before_findings(v) == ST_OK && v->known.keeps_findings &&
        check_older_backups(run, NULL, &v->findings) == ST_OK &&
        (failure.status != ST_DENIED || v->findings.has_whole_backup || run->host != NULL) &&
        verify_beside_retention(v, verify_archive, segment_list) != ST_BUSY)
        record_findings(v);
    run->err = failure;
}

static bool record_check(const struct verification *v, enum check_outcome outcome)
{
    const struct backup_run *run = v->run;
    struct backup_run sender = sender_of(v);
    struct buf body = {0};
    put_place(run, &body);
    buf_put_varint(&body, outcome);
    buf_put_varint(&body, v->wanted == NULL);
    buf_put_varint(&body, v->backup_ms);
    protocol_put_text(outcome != CHECK_WHOLE ? run->err.text : NULL, &body);
    if (v->has_recorded_findings) buf_put_varint(&body, 1);
    return run_call(&sender, "record-check", &body, NULL, &sender.err) == ST_OK;
}

enum status backup_verify_place(struct backup_run *run, const char *name,
                                void (*on_whole)(const struct backup_run *run, const char *name), bool *out_is_recorded)
{
    struct verification v = {run, name, on_whole};
    enum status st = verify_beside_retention(&v, verify_backup, backup_list);
    enum check_outcome outcome = v.backup_ms != 0 ? CHECK_BACKUP_DAMAGED : CHECK_BACKUP_UNREADABLE;
    struct error older = {0};
    if (st == ST_OK && name == NULL) {
        st = verify_the_rest(&v);
        outcome = CHECK_ARCHIVE_DAMAGED;
        older = v.findings.cause;
    } else if (st == ST_CORRUPT || (st == ST_DENIED && name == NULL)) {
        survey_place(&v);
    }
    findings_deinit(&v.findings);
    bool only_older_is_damaged = st == ST_OK && older.status != ST_OK;
    if (only_older_is_damaged) st = error_set(&run->err, ST_CORRUPT, "%s", older.text);
    bool has_outcome = st == ST_OK || st == ST_CORRUPT || (st == ST_NOT_FOUND && name == NULL);
    bool is_recorded = has_outcome && record_check(&v, st == ST_OK ? CHECK_WHOLE : outcome);
    if (out_is_recorded != NULL) *out_is_recorded = is_recorded;
    if (older.status != ST_OK && !only_older_is_damaged) run_note(run, "%s", older.text);
    return st;
}
