/* state.c - what an import keeps in Cairn: one collection of STATE_DATABASE, named after the database that it fills.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   _id               Fields
 *   0                 hosts, database: the source. start, token: the position in its stream; start is 0 without one.
 *                     owner, session: the run that may write. skips: --skip-refused. done: it is cut over
 *   "DATABASE.NAME"   stage, uuid, options, last: a struct copy_record */
#include "base/hash.h"
#include "cli/import/mongo/mover_internal.h"

#define DISPLACED "another run has taken the import over, or has ended it"

enum { TAKE_OVER_MS = 3000 };

/* These outlast an attempt, so that a run which tries again does not take the import back. */
static int64_t own_id;
static bool has_owned;

static struct bson state_name(struct mover *m)
{
    const char *database = m->run->options->database;
    return TEXT(m, database != NULL ? database : "all databases");
}

static bool read_one(struct mover *m, struct bson id, struct bson *out)
{
    struct doc_list found;
    if (!mover_list(m, IN_CAIRN, STATE_DATABASE, DOC(m, {"find", state_name(m)}, {"filter", DOC(m, {"_id", id})}),
                    &found))
        return false;
    *out = found.count != 0 ? found.entries[0].value : BSON_NONE;
    return true;
}

static struct bson update_of(struct mover *m, struct bson filter, struct bson change, bool upserts)
{
    return DOC(m, {"update", state_name(m)},
               {"updates", ARRAY_OF(m, DOC(m, {"q", filter}, {"u", change}, {"upsert", bson_bool(upserts)}))});
}

/* ---- the import ---- */

static bool is_own(struct bson state)
{
    int64_t owner = 0;
    return bson_whole(bson_get(state, "owner"), &owner) && owner == own_id;
}

static const char *source_database(const struct mover *m)
{
    return m->source.database != NULL ? m->source.database : "";
}

/* Members of a replica set come and go, so one host in common is enough. */
static bool has_same_source(struct mover *m, struct bson state)
{
    char *hosts = arena_strdup(&m->context.arena, m->source.hosts);
    while (hosts != NULL)
        if (doc_name_in(strsep(&hosts, " "), bson_text(bson_get(state, "hosts"))))
            return strcmp(bson_text(bson_get(state, "database")), source_database(m)) == 0;
    return false;
}

bool mover_read_state(struct mover *m)
{
    struct import_run *run = m->run;
    struct bson state;
    int64_t start = 0;
    if (!read_one(m, NUMBER(m, 0), &state)) return false;
    bool is_absent = state.type == BSON_MISSING;
    if (has_owned && !is_own(state) && !(is_absent && run->options->cutover)) return import_fail(run, DISPLACED);
    run->stage = is_absent ? IMPORT_ABSENT : bson_is_true(bson_get(state, "done")) ? IMPORT_CUT_OVER : IMPORT_UNDER_WAY;
    if (!is_absent && !run->options->abandon && !has_same_source(m, state))
        return import_fail(run, "%s is being imported from %s/%s. Name that source, or end its import with --abandon",
                           run->subject, bson_text(bson_get(state, "hosts")), bson_text(bson_get(state, "database")));
    bson_whole(bson_get(state, "start"), &start);
    m->start_time = (uint64_t)start;
    m->skips_refused = run->options->skip_refused || bson_is_true(bson_get(state, "skips"));
    m->token.n = 0;
    if (bson_get(state, "token").type == BSON_DOCUMENT) buf_put_bytes(&m->token, bson_get(state, "token").data);
    return true;
}

static bool begin_import(struct mover *m, struct bson claim)
{
    if (!mover_ask_time(m)) return false;
    struct bson state = DOC(m, {"_id", NUMBER(m, 0)}, {"hosts", TEXT(m, m->source.hosts)},
                            {"database", TEXT(m, source_database(m))}, {"start", NUMBER(m, (int64_t)m->time)});
    return mover_ask(m, IN_CAIRN, STATE_DATABASE,
                     DOC(m, {"insert", state_name(m)}, {"documents", ARRAY_OF(m, mover_merge(m, state, claim))}), NULL);
}

/* A run that was killed in a transaction would hold its locks for a minute. */
static bool claim_import(struct mover *m, struct bson claim)
{
    struct bson state,
        update = mover_merge(m, update_of(m, DOC(m, {"_id", NUMBER(m, 0)}), DOC(m, {"$set", claim}), false),
                             DOC(m, {"maxTimeMS", NUMBER(m, TAKE_OVER_MS)}));
    if (mover_ask(m, IN_CAIRN, STATE_DATABASE, update, NULL)) return true;
    return m->run->error_passes && read_one(m, NUMBER(m, 0), &state) &&
           bson_get(state, "session").type == BSON_DOCUMENT &&
           mover_ask(m, IN_CAIRN, "admin", DOC(m, {"killSessions", ARRAY_OF(m, bson_get(state, "session"))}), NULL) &&
           mover_ask(m, IN_CAIRN, STATE_DATABASE, update, NULL);
}

bool mover_take_over(struct mover *m)
{
    struct bson session = {BSON_DOCUMENT, driver_session_id(m->connections[IN_CAIRN])};
    if (own_id == 0) own_id = (int64_t)(hash64(session.data, 0) | 1);
    struct bson claim = DOC(m, {"owner", NUMBER(m, own_id)}, {"session", session},
                            {"skips", bson_bool(m->skips_refused)});
    if (!(m->run->stage == IMPORT_ABSENT ? begin_import : claim_import)(m, claim)) return false;
    has_owned = true;
    /* The previous owner may have come further meanwhile. */
    return mover_read_state(m) && mover_ask_time(m);
}

bool mover_was_displaced(struct mover *m)
{
    struct bson state;
    return read_one(m, NUMBER(m, 0), &state) && !is_own(state);
}

bool mover_set_state(struct mover *m, struct bson fields)
{
    struct bson reply = BSON_NONE, filter = DOC(m, {"_id", NUMBER(m, 0)}, {"owner", NUMBER(m, own_id)});
    return mover_ask(m, IN_CAIRN, STATE_DATABASE, update_of(m, filter, DOC(m, {"$set", fields}), false), &reply) &&
           (bson_is_true(bson_get(reply, "n")) || import_fail(m->run, DISPLACED));
}

bool mover_drop_state(struct mover *m)
{
    return mover_ask(m, IN_CAIRN, STATE_DATABASE, DOC(m, {"drop", state_name(m)}), NULL);
}

/* ---- its collections ---- */

bool mover_read_record(struct mover *m, const struct moved *collection, struct copy_record *out)
{
    struct bson stored;
    int64_t stage = COPY_ABSENT;
    if (!read_one(m, TEXT(m, collection->full_name), &stored)) return false;
    bson_whole(bson_get(stored, "stage"), &stage);
    *out = (struct copy_record){(enum copy_stage)stage, bson_get(stored, "uuid"), bson_get(stored, "options"),
                                bson_get(stored, "last")};
    return true;
}

bool mover_write_record(struct mover *m, const struct moved *collection, const struct copy_record *record)
{
    struct bson filter = DOC(m, {"_id", TEXT(m, collection->full_name)});
    struct bson stored = DOC(m, {"stage", NUMBER(m, record->stage)}, {"uuid", record->uuid},
                             {"options", record->options}, {"last", record->last_id});
    struct bson command = record->stage != COPY_ABSENT
                              ? update_of(m, filter, stored, true)
                              : DOC(m, {"delete", state_name(m)},
                                    {"deletes", ARRAY_OF(m, DOC(m, {"q", filter}, {"limit", NUMBER(m, 1)}))});
    mover_begin(m);
    return mover_end(m, mover_set_state(m, DOC(m, {"owner", NUMBER(m, own_id)})) &&
                            mover_ask(m, IN_CAIRN, STATE_DATABASE, command, NULL));
}

bool mover_list_recorded(struct mover *m, struct doc_list *out)
{
    struct bson filter = DOC(m, {"_id", DOC(m, {"$type", TEXT(m, "string")})});
    return mover_list(
        m, IN_CAIRN, STATE_DATABASE,
        DOC(m, {"find", state_name(m)}, {"filter", filter}, {"projection", DOC(m, {"_id", NUMBER(m, 1)})}), out);
}
