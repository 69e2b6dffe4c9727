/* versions.c - reads the version logs of all partitions of some tables, and merges them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A row of a log stays at the point where it was written, whatever splits and merges follow. So the reader divides each table into
 * *sources*, intervals of points that together are all of it, and has its own place in each. A source that meets the end of a
 * partition is divided there. A row is given once every source without waiting rows is closed up to it.
 *
 * So news in one source needs a later closed time from all others. Those whose awaits still stand most likely have no news, and one
 * request to each store closes them all (quiet.h). Only where that fails is a source read. */
#include "data/changes/versions.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/changes/journal_internal.h"
#include "data/changes/quiet.h"
#include "data/changes/wakeup.h"
#include "model/kv/kv.h"
#include "model/kv/kv_build.h"
#include "model/txn/txn_versions.h"
#include "model/view/version_log.h"

#define BUFFERED_BYTES       (16u << 20) /* of all sources, unless there are very many */
#define PAGE_BYTES_MIN       (16u << 10)
#define PAGE_BYTES_MAX       (1u << 20)
#define SIMULATED_PAGE_BYTES 1024u
#define SPACING_NS           (5 * NS_PER_MS)
#define HELD_BACK_NS         (5 * NS_PER_S)   /* the longest wait of a reader that is not idle */
#define IDLE_NS_MAX          (480 * NS_PER_S) /* so that an idle slot raises no alert for its lag */
#define NONE                 SIZE_MAX

struct source {
    struct table_ref table;
    struct point lo, hi;
    struct version_mark closed; /* all its rows up to here have been fetched */
    bool more;                  /* it has later ones already */
    struct buf answer;
    struct reader rows;                                              /* in `answer`: those that wait */
    enum { SOURCE_RESTS, SOURCE_IS_READ, SOURCE_MAY_BE_QUIET } step; /* within a fetch */
};

struct version_reader {
    struct data_session *session, *own;
    struct buf tables;  /* uint32_t */
    struct buf sources; /* struct source, in the order of tables and points; none before the first fetch */
    size_t planned;     /* how many there were at first */
    struct buf lo, hi;
    hlc_t after, hurry;
    struct version_mark place; /* of the row at hand; before the first, where the reader begins */
    bool only_measures, for_archive, for_stream;
    uint64_t measured;
    bool asked_all;  /* since the caller last paused */
    bool has_failed; /* the last call of versions_next */
    bool waits;      /* the wake-up has the present positions */
    struct wakeup *wakeup;
    struct reader versions; /* the rest of the row at hand */
    struct data_version version;
    struct buf long_before, long_after;
    struct buf entries; /* of the chunks at hand */
    bool chunk_continues;
};

static size_t source_count(const struct version_reader *r) { return BUF_COUNT(r->sources, struct source); }
static struct source *source_at(const struct version_reader *r, size_t i)
{
    return &BUF_ITEMS(r->sources, struct source)[i];
}
static bool has_rows(const struct source *source) { return reader_left(&source->rows) != 0; }
static struct version_mark first_mark(const struct source *source)
{
    struct reader in = source->rows;
    return version_mark_get(&in);
}

static void sources_deinit(struct buf *sources)
{
    for (size_t i = 0; i < BUF_COUNT(*sources, struct source); i++)
        buf_deinit(&BUF_ITEMS(*sources, struct source)[i].answer);
    buf_deinit(sources);
}

struct version_reader *versions_open(struct data_session *s, const uint32_t *tables, size_t count,
                                     struct data_range keys, hlc_t after)
{
    ASSERT(count != 0 && after != 0);
    struct version_reader *r = mem_zalloc(sizeof *r);
    *r = (struct version_reader){
        .session = s, .own = data_session_fork(s), .after = after, .wakeup = wakeup_new(s->data)};
    r->place = version_mark_after(after);
    buf_put(&r->tables, tables, count * sizeof *tables);
    buf_put_bytes(&r->lo, keys.lo);
    buf_put_bytes(&r->hi, keys.hi);
    return r;
}

void versions_close(struct version_reader *r)
{
    if (r == NULL) return;
    data_session_close(r->own);
    wakeup_free(r->wakeup);
    sources_deinit(&r->sources);
    buf_deinit(&r->tables);
    buf_deinit(&r->lo);
    buf_deinit(&r->hi);
    buf_deinit(&r->long_before);
    buf_deinit(&r->long_after);
    buf_deinit(&r->entries);
    mem_free(r);
}

hlc_t versions_committed_at(const struct data_session *s) { return s->committed_at; }

hlc_t versions_resolved(const struct version_reader *r)
{
    hlc_t resolved = reader_left(&r->versions) != 0 ? r->version.ts - 1 : UINT64_MAX;
    for (size_t i = 0; i < source_count(r); i++) {
        const struct source *source = source_at(r, i);
        struct version_mark mark = has_rows(source) ? first_mark(source) : source->closed;
        resolved = MIN(resolved, version_mark_covers(&mark));
    }
    return source_count(r) != 0 ? resolved : r->after;
}

void versions_hurry(struct version_reader *r, hlc_t time)
{
    if (time > r->hurry) versions_end_wait(r);
    r->hurry = MAX(r->hurry, time);
}

void versions_for_stream(struct version_reader *r) { r->for_stream = true; }

bool versions_for_archive(struct version_reader *r, struct bytes place)
{
    r->for_archive = true;
    if (place.n == sizeof r->place.bytes) memcpy(r->place.bytes, place.p, place.n);
    return place.n == 0 || place.n == sizeof r->place.bytes;
}

struct bytes versions_place(const struct version_reader *r) { return bytes_of(r->place.bytes, sizeof r->place.bytes); }

/* ---- waiting ---- */

/* Quiet partitions have to pass the time of the one that has news, or its rows could not be given. */
void versions_end_wait(struct version_reader *r)
{
    r->hurry = MAX(r->hurry, wakeup_time(r->wakeup));
    r->waits = r->asked_all = false;
    wakeup_reset(r->wakeup, SPACING_NS);
}

struct wakeup *versions_wakeup(struct version_reader *r)
{
    if (r->waits) return r->wakeup;
    r->waits = true;
    if (r->has_failed) return r->wakeup; /* which polls */
    /* A source may have nothing to give, and yet hold back the end of the last transaction, or the rows of others. */
    hlc_t resolved = versions_resolved(r), wanted = r->version.ts > resolved ? r->version.ts : UINT64_MAX;
    if (r->hurry > resolved) wanted = MIN(wanted, r->hurry);
    for (size_t i = 0; i < source_count(r); i++) {
        if (!has_rows(source_at(r, i))) continue;
        struct version_mark first = first_mark(source_at(r, i));
        wanted = MIN(wanted, version_mark_ts(&first));
    }
    if (wanted == UINT64_MAX || MUTATION("wakeup_lost_in_resolve")) wanted = 0;
    r->hurry = MAX(r->hurry, wanted);
    wakeup_within(r->wakeup, wanted != 0 ? HELD_BACK_NS : IDLE_NS_MAX);
    for (size_t i = 0; i < source_count(r); i++) {
        const struct source *source = source_at(r, i);
        if (!has_rows(source))
            wakeup_on_versions(r->wakeup, source->table.id, &source->lo, &source->hi, &source->closed,
                               version_mark_covers(&source->closed) < wanted ? wanted : 0);
    }
    return r->wakeup;
}

/* ---- fetching ---- */

/* Makes one source for each partition of this node's map. */
static enum status plan_sources(struct version_reader *r, struct version_mark from, struct error *err)
{
    struct data *d = r->session->data;
    struct buf sources = {0};
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(r->tables, uint32_t); i++) {
        struct source source = {.closed = from};
        struct point end;
        uint32_t table = BUF_ITEMS(r->tables, uint32_t)[i];
        st = r->for_archive ? table_ref_for_backup(d, table, BACKUP_READS_VERSIONS, &source.table, err)
                            : table_ref_of(d, table, &source.table, err);
        if (st != ST_OK) break;
        for (place_all(source.table.by, &source.lo, &end); point_compare(&source.lo, &end) < 0; source.lo = source.hi) {
            source.hi = table_partition(d, &source.table, &source.lo).hi;
            buf_put(&sources, &source, sizeof source);
        }
    }
    sources_deinit(st == ST_OK ? &r->sources : &sources);
    if (st == ST_OK) r->sources = sources;
    r->planned = source_count(r);
    return st;
}

/* Sources are only ever divided, so they are made anew at a moment when none has rows. */
static enum status renew_sources(struct version_reader *r, struct error *err)
{
    if (source_count(r) == 0) return plan_sources(r, r->place, err);
    if (source_count(r) <= 2 * r->planned) return ST_OK;
    struct version_mark lowest = source_at(r, 0)->closed;
    for (size_t i = 0; i < source_count(r); i++) {
        const struct source *source = source_at(r, i);
        if (has_rows(source)) return ST_OK;
        if (version_mark_compare(&source->closed, &lowest) < 0) lowest = source->closed;
    }
    return plan_sources(r, lowest, err);
}

static void build_call(const struct version_reader *r, const struct source *source, struct call *call)
{
    size_t page_bytes = MIN(MAX(BUFFERED_BYTES / source_count(r), PAGE_BYTES_MIN), PAGE_BYTES_MAX);
    struct txn_address to = table_address(&source->table, &source->lo);
    struct txn_header header = {.owner = 1, .above = r->hurry, .flags = r->only_measures ? TXN_FLAG_KEYS_ONLY : 0};
    if (r->for_stream) header.flags |= VERSIONS_FLAG_JOURNALS;
    call_init(call, &to, TXN_OP_VERSIONS, header);
    point_put(&source->hi, &call->request.body);
    buf_put(&call->request.body, source->closed.bytes, sizeof source->closed.bytes);
    buf_put_varint(&call->request.body, r->session->data->env->simulated ? SIMULATED_PAGE_BYTES : page_bytes);
    buf_put_lp(&call->request.body, buf_view(&r->lo));
    buf_put_lp(&call->request.body, buf_view(&r->hi));
}

/* Appends the source with its answer, and the part of it that lies in later partitions. */
static enum status take_answer(struct version_reader *r, struct source source, struct call *call, struct buf *sources,
                               struct error *err)
{
    struct reader in = reader_of(call->answer.rest);
    bool answered = call->status == ST_OK && call->answer.verdict == VERDICT_OK;
    bool more = answered && reader_u8(&in) != 0;
    struct version_mark closed = answered ? version_mark_get(&in) : source.closed;
    const struct point *end = &call->request.seen_hi;
    source.step = SOURCE_RESTS;
    if (!answered || in.failed || point_compare(end, &source.lo) <= 0) {
        buf_put(sources, &source, sizeof source);
        if (answered) return error_set(err, ST_CORRUPT, "a partition's versions can't be read");
        bool too_old = call->repartitioned || (call->status == ST_OK && call->answer.verdict == VERDICT_TOO_OLD);
        return too_old ? error_set(err, ST_TOO_OLD, "the table no longer has the changes since that time")
                       : call_error(call, err);
    }
    struct source rest = {.table = source.table, .lo = *end, .hi = source.hi, .closed = source.closed, .more = true};
    bool divided = point_compare(end, &source.hi) < 0;
    buf_deinit(&source.answer);
    source = (struct source){source.table, source.lo, divided ? *end : source.hi, closed, more, call->result, in};
    call->result = (struct buf){0};
    r->measured += call->answer.number;
    buf_put(sources, &source, sizeof source);
    if (divided && !MUTATION("versions_of_a_split_off_partition_skipped")) buf_put(sources, &rest, sizeof rest);
    return ST_OK;
}

static bool is_due(const struct source *source, bool all) { return !has_rows(source) && (all || source->more); }

/* Returns whether the source has yet to be read. */
static bool take_quiet_time(struct source *source, const struct quiet_span *span)
{
    struct version_mark closed = version_mark_after(span->until);
    if (span->until != 0 && version_mark_compare(&closed, &source->closed) > 0) source->closed = closed;
    source->step = span->until != 0 ? SOURCE_RESTS : SOURCE_IS_READ;
    return span->until == 0;
}

/* Takes the step of each source, in one round trip. *out_has_more: some have another. */
static enum status take_steps(struct version_reader *r, bool *out_has_more, struct error *err)
{
    struct buf calls = {0}, spans = {0}, sources = {0};
    enum status st = ST_OK;
    for (size_t i = 0; i < source_count(r); i++) {
        const struct source *source = source_at(r, i);
        if (source->step == SOURCE_IS_READ)
            build_call(r, source, (struct call *)buf_extend(&calls, sizeof(struct call)));
        if (source->step == SOURCE_MAY_BE_QUIET)
            buf_put(&spans,
                    &(struct quiet_span){source->table, source->lo, source->hi, version_mark_covers(&source->closed)},
                    sizeof(struct quiet_span));
    }
    quiet_ask(r->session, BUF_ITEMS(spans, struct quiet_span), BUF_COUNT(spans, struct quiet_span), r->hurry, &calls);
    struct call *call = BUF_ITEMS(calls, struct call);
    const struct quiet_span *span = BUF_ITEMS(spans, struct quiet_span);
    *out_has_more = false;
    for (size_t i = 0; i < source_count(r); i++) {
        struct source *source = source_at(r, i);
        if (source->step != SOURCE_IS_READ) {
            if (source->step == SOURCE_MAY_BE_QUIET && take_quiet_time(source, span++)) *out_has_more = true;
            buf_put(&sources, source, sizeof *source);
            continue;
        }
        struct error ignored;
        enum status taken = take_answer(r, *source, call, &sources, st == ST_OK ? err : &ignored);
        if (st == ST_OK) st = taken;
        call_deinit(call++);
    }
    buf_deinit(&calls);
    buf_deinit(&spans);
    buf_deinit(&r->sources);
    r->sources = sources;
    return st;
}

/* Asks the sources that have no rows waiting: all of them, or those that are known to have more. */
static enum status fetch(struct version_reader *r, bool all, struct error *err)
{
    enum status st = session_check(r->session, err);
    if (st == ST_OK && all) st = renew_sources(r, err);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(r->tables, uint32_t); i++) {
        uint32_t table = BUF_ITEMS(r->tables, uint32_t)[i];
        if (r->for_archive) st = session_permit_backup(r->session, table, err);
        else if (gate_table_gone(r->session->data->gate, table)) st = table_unknown(r->session->data, table, err);
        else st = session_permit(r->session, table, TABLE_READ, err);
    }
    if (st != ST_OK) return st;
    for (size_t i = 0; i < source_count(r); i++) {
        struct source *source = source_at(r, i);
        source->step = is_due(source, all) ? SOURCE_IS_READ : SOURCE_RESTS;
        if (source->step == SOURCE_IS_READ && !source->more &&
            wakeup_awaits_versions(r->wakeup, source->table.id, &source->lo, &source->hi))
            source->step = SOURCE_MAY_BE_QUIET;
    }
    for (bool has_more = true; st == ST_OK && has_more;) st = take_steps(r, &has_more, err);
    return st;
}

/* ---- merging ---- */

/* The source whose first row comes next; NONE if that can't be told yet. */
static size_t next_source(const struct version_reader *r)
{
    struct version_mark lowest = version_mark_after(UINT64_MAX), closed = lowest;
    size_t found = NONE;
    for (size_t i = 0; i < source_count(r); i++) {
        const struct source *source = source_at(r, i);
        struct version_mark mark = has_rows(source) ? first_mark(source) : source->closed;
        struct version_mark *bound = has_rows(source) ? &lowest : &closed;
        if (version_mark_compare(&mark, bound) >= 0) continue;
        *bound = mark;
        if (has_rows(source)) found = i;
    }
    return version_mark_compare(&lowest, &closed) <= 0 ? found : NONE;
}

static bool knows_of_more(const struct version_reader *r)
{
    for (size_t i = 0; i < source_count(r); i++)
        if (is_due(source_at(r, i), false)) return true;
    return false;
}

/* Leaves r->versions empty if there is no row for now. */
static enum status next_row(struct version_reader *r, struct error *err)
{
    size_t found;
    while ((found = next_source(r)) == NONE) {
        bool all = !knows_of_more(r);
        if (all && r->asked_all) {
            r->asked_all = false;
            return ST_OK;
        }
        enum status st = fetch(r, all, err);
        if (st != ST_OK) return st;
        r->asked_all = all && !knows_of_more(r);
    }
    struct source *source = source_at(r, found);
    r->place = version_mark_get(&source->rows);
    r->versions = reader_of(reader_lp(&source->rows));
    r->version = (struct data_version){.ts = version_mark_ts(&r->place), .table = source->table.id};
    return source->rows.failed ? error_set(err, ST_CORRUPT, "a partition's versions can't be read") : ST_OK;
}

/* As next_row, but it joins the chunks that an entry of a journal spans. */
static enum status next_whole_row(struct version_reader *r, struct error *err)
{
    do {
        enum status st = next_row(r, err);
        if (st != ST_OK || reader_left(&r->versions) == 0 || !version_mark_is_chunk(&r->place)) return st;
        if (!r->chunk_continues) buf_clear_keep(&r->entries, PAGE_BYTES_MAX);
        r->chunk_continues = reader_u8(&r->versions) == CHUNK_CONTINUES;
        buf_put_bytes(&r->entries, reader_bytes(&r->versions, reader_left(&r->versions)));
    } while (r->chunk_continues);
    r->versions = reader_of(buf_view(&r->entries));
    return ST_OK;
}

/* A long string is not in the log. The hold keeps it in the history. */
static enum status read_state(struct version_reader *r, struct bytes state, hlc_t at, struct buf *space,
                              struct bytes *out, struct error *err)
{
    *out = state.n != 0 ? bytes_of(state.p + 1, state.n - 1) : BYTES_LIT("");
    if (state.n == 0 || state.p[0] != KV_LONG || r->for_archive) return ST_OK;
    struct data_value value;
    txn_begin(r->own, (struct txn_options){.as_of = at});
    data_see(r->own, at);
    enum status st = data_get(r->own, r->version.table, &r->version.key, 1, DATA_NO_LOCK, 0, &value, err);
    buf_clear(space);
    if (st == ST_OK) buf_put_bytes(space, value.value);
    txn_abort(r->own);
    *out = buf_view(space);
    return st;
}

static enum status next_version_or_note(struct version_reader *r, const struct data_version **out, struct error *err)
{
    struct data_version *v = &r->version;
    struct logged_version logged;
    enum status st = data_yield(r->session, err);
    if (st == ST_OK && reader_left(&r->versions) == 0) st = next_whole_row(r, err);
    *out = NULL;
    if (st != ST_OK || reader_left(&r->versions) == 0) return st;
    struct reader rest = r->versions;
    if (version_mark_is_chunk(&r->place)) {
        if (!journal_entry_get(&rest, v)) return error_set(err, ST_CORRUPT, "a transaction's journal can't be read");
        r->versions = rest;
        *out = v;
        return ST_OK;
    }
    if (!logged_version_get(&rest, &logged)) return error_set(err, ST_CORRUPT, "a partition's versions can't be read");
    v->key = logged.key;
    v->origin = version_mark_is_journaled(&r->place) ? ORIGIN_JOURNALED : ORIGIN_NET_EFFECT;
    v->existed = logged.before.n != 0;
    v->exists = logged.after.n != 0;
    st = read_state(r, logged.before, v->ts - 1, &r->long_before, &v->before, err);
    if (st == ST_OK) st = read_state(r, logged.after, v->ts, &r->long_after, &v->after, err);
    if (st != ST_OK) return st;
    r->versions = rest;
    *out = v;
    return ST_OK;
}

enum status versions_next(struct version_reader *r, const struct data_version **out, struct error *err)
{
    enum status st;
    *out = NULL;
    if (r->waits && wakeup_is_pending(r->wakeup)) return session_check(r->session, err);
    if (r->waits) versions_end_wait(r);
    do st = next_version_or_note(r, out, err);
    while (*out != NULL && (*out)->origin == ORIGIN_NET_EFFECT && !(*out)->existed && !(*out)->exists &&
           !r->for_archive);
    r->has_failed = st != ST_OK;
    return st;
}

enum status versions_measure(struct data_session *s, uint32_t table, hlc_t after, hlc_t *up_to, uint64_t *bytes,
                             struct error *err)
{
    struct version_reader *r = versions_open(s, &table, 1, (struct data_range){0}, after);
    r->only_measures = true;
    enum status st = fetch(r, true, err);
    while (st == ST_OK) {
        for (size_t i = 0; i < source_count(r); i++)
            if (version_mark_ts(&source_at(r, i)->closed) > *up_to) source_at(r, i)->more = false;
        if (!knows_of_more(r)) break;
        st = fetch(r, false, err);
    }
    if (st == ST_OK) *bytes += r->measured;
    if (st == ST_OK) *up_to = MIN(*up_to, versions_resolved(r));
    versions_close(r);
    return st;
}
