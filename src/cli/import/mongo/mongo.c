/* mongo.c - the steps of an import from MongoDB.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/import/mongo/mover_internal.h"

static struct driver_address source;

static bool claims(const char *text)
{
    return strstr(text, "mongodb://") == text || strstr(text, "mongodb+srv://") == text;
}

static bool prepare(struct import_options *options, struct arena *arena)
{
    struct error err;
    enum status st = driver_load(&err);
    if (st == ST_OK) st = driver_parse(options->source, arena, &source, &err);
    if (source.database != NULL && strcmp(source.database, "admin") == 0)
        source.database = NULL; /* it is only the login's */
    if (st == ST_OK && source.database == NULL && options->database != NULL)
        st = error_set(&err, ST_INVALID,
                       "--database needs a source that names one database, such as mongodb://db1/shop");
    if (options->database == NULL) options->database = source.database;
    if (st == ST_OK && options->database != NULL &&
        (!collection_name_is_valid(options->database, "any") || strcmp(options->database, STATE_DATABASE) == 0))
        st = error_set(&err, ST_INVALID, "the database can't have that name in Cairn; choose one with --database");
    if (st != ST_OK) cli_error("%s", err.text);
    return st == ST_OK;
}

/* An import has nothing at the source, so it can be abandoned without it. */
static bool open_servers(struct import_run *run)
{
    struct mover *m = run->state;
    const char *database = run->options->database;
    *m = (struct mover){.run = run, .source = source};
    run->subject = database != NULL ? arena_printf(&run->arena, "database \"%s\"", database) : "the document store";
    if (!run->options->abandon && !(mover_connect(m, AT_SOURCE, &m->connections[AT_SOURCE]) && mover_ask_time(m)))
        return false;
    if (!mover_connect(m, IN_CAIRN, &m->connections[IN_CAIRN]) ||
        !mover_ask(m, IN_CAIRN, "admin", DOC(m, {"ping", NUMBER(m, 1)}), NULL))
        return false;
    run->has_reached_both = true;
    return mover_read_state(m);
}

static void close_servers(struct import_run *run)
{
    struct mover *m = run->state;
    for (size_t i = 0; i < ARRAY_COUNT(m->connections); i++) driver_close(m->connections[i]);
    for (size_t i = 0; i < WRITERS; i++) driver_close(m->writers[i]);
    buf_deinit(&m->token);
    arena_deinit(&m->context.arena);
}

static bool update_all(struct mover *m, enum indexing indexing)
{
    m->indexing = indexing;
    return mover_each_collection(m, mover_update_collection);
}

static bool check(struct import_run *run) { return mover_check(run->state); }

static bool copy(struct import_run *run)
{
    struct mover *m = run->state;
    if (!mover_take_over(m)) return false;
    run->cannot_follow = m->start_time == 0;
    return update_all(m, run->cannot_follow ? INDEXES_IF_POSSIBLE : INDEXES_LATER);
}

/* The fewer changes are outstanding, the less likely is a unique index to meet a duplicate. */
static bool catch_up(struct import_run *run)
{
    return mover_catch_up(run->state) && update_all(run->state, INDEXES_IF_POSSIBLE);
}

static bool follow(struct import_run *run)
{
    return mover_follow(run->state, UINT64_MAX) || mover_was_displaced(run->state);
}

/* A cutover that comes too early must not displace the run that follows. */
static bool settle(struct import_run *run)
{
    struct mover *m = run->state;
    if (!mover_require_quiet(m) || !mover_take_over(m) || !mover_catch_up(m)) return false;
    m->expects_no_writes = true;
    return catch_up(run);
}

/* A writer would explain any difference, so that error goes first. */
static bool compare(struct import_run *run)
{
    return mover_each_collection(run->state, mover_compare) && mover_catch_up(run->state);
}

static bool cut_over(struct import_run *run)
{
    struct mover *m = run->state;
    return update_all(m, INDEXES_FINAL) && mover_catch_up(m) && mover_set_state(m, DOC(m, {"done", bson_bool(true)}));
}

static bool end(struct import_run *run) { return mover_drop_state(run->state); }

const struct import_adapter mongo_adapter = {
    .name = "MongoDB",
    .options = "--database --no-follow",
    .state_bytes = sizeof(struct mover),
    .claims = claims,
    .prepare = prepare,
    .open = open_servers,
    .close = close_servers,
    .check = check,
    .copy = copy,
    .catch_up = catch_up,
    .follow = follow,
    .settle = settle,
    .compare = compare,
    .cut_over = cut_over,
    .end = end,
};
