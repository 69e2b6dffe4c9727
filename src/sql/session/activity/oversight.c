/* oversight.c - asks all projects of all shards one question, and stops a session in any of them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * ASK_ALL_PROJECTS is followed by another question. Its answer has, for each project that the shard serves and that has something to
 * say: the project's id u32 | whether the rows are complete u8 | its answer to that question, lp.
 *
 * It goes to the default project's engines, and not to each project's own, which would make every shard open every project. */
#include "sql/session/activity/oversight.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/audit.h"
#include "base/mem.h"
#include "data/access/project.h"
#include "data/projects.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/session/activity/activity.h"

/* ---- asking ---- */

void project_answers_init(struct project_answers *answers, struct data *data)
{
    const struct policy *policy = data_access(data) != NULL ? access_cluster_policy(data_access(data))
                                                            : &(struct policy){0};
    answers->of = mem_zalloc((policy->project_count + 1) * sizeof *answers->of);
    answers->of[0] = (struct project_answer){PROJECT_DEFAULT, "default"};
    answers->count = 1;
    for (size_t i = 0; i < policy->project_count; i++) {
        if (!project_has_servers(&policy->projects[i])) continue;
        struct project_answer *answer = &answers->of[answers->count++];
        answer->id = policy->projects[i].id;
        memcpy(answer->name, policy->projects[i].name, sizeof answer->name);
    }
}

void project_answers_deinit(struct project_answers *answers)
{
    for (size_t i = 0; i < answers->count; i++) buf_deinit(&answers->of[i].rows);
    mem_free(answers->of);
}

void oversight_respond(struct sql_engine *engine, struct bytes question, struct buf *answer)
{
    struct bytes inner = bytes_of(question.p + 1, question.n - 1);
    struct buf rows = {0};
    struct data *each;
    if (data_project(engine->options.data) != PROJECT_DEFAULT || inner.n == 0 || inner.p[0] == ASK_ALL_PROJECTS) return;
    for (size_t at = 0; (each = data_next_project(engine->options.data, &at)) != NULL;) {
        bool has_room = answer->n < ANSWER_BYTES_MAX;
        buf_clear(&rows);
        if (has_room) activity_respond(each == engine->options.data ? engine : data_servers(each)->sql, inner, &rows);
        if (has_room && rows.n == 0) continue;
        buf_put_u32(answer, data_project(each));
        buf_put_u8(answer, has_room && rows.n < ANSWER_BYTES_MAX);
        buf_put_lp(answer, buf_view(&rows));
    }
    buf_deinit(&rows);
}

static int by_id(const void *id, const void *answer)
{
    uint32_t wanted = *(const uint32_t *)id, found = ((const struct project_answer *)answer)->id;
    return wanted < found ? -1 : wanted > found;
}

struct project_answer *project_answers_find(const struct project_answers *answers, uint32_t id)
{
    return bsearch(&id, answers->of, answers->count, sizeof *answers->of, by_id);
}

static bool gather(struct sql_txn *txn, enum question kind, uint32_t argument, struct project_answers *answers,
                   size_t *out_missed, struct sql_error *err)
{
    uint8_t question[6] = {ASK_ALL_PROJECTS, (uint8_t)kind};
    struct buf all = {0};
    const char *cut = NULL;
    put_u32(question + 2, argument);
    bool ok = survey_gather(txn, bytes_of(question, sizeof question), &all, out_missed, err);
    for (struct reader in = reader_of(buf_view(&all)); ok && reader_left(&in) != 0 && !in.failed;) {
        uint32_t id = reader_u32(&in);
        bool is_complete = reader_u8(&in) != 0;
        struct bytes rows = reader_lp(&in);
        struct project_answer *answer = project_answers_find(answers, id);
        if (answer == NULL || in.failed) continue; /* it was created or dropped just now */
        buf_put_bytes(&answer->rows, rows);
        if (!is_complete) cut = answer->name;
    }
    buf_deinit(&all);
    if (cut != NULL)
        sql_txn_notice(txn, "WARNING", "01000",
                       "a shard has over %d MiB of rows, so some of project \"%s\" and perhaps of others are left out",
                       ANSWER_BYTES_MAX >> 20, cut);
    return ok;
}

bool oversight_ask(struct sql_txn *txn, enum question kind, uint32_t argument, struct project_answers *answers,
                   struct sql_error *err)
{
    size_t missed;
    if (!gather(txn, kind, argument, answers, &missed, err)) return false;
    survey_warn(txn, missed);
    return true;
}

/* ---- rights and records ---- */

bool oversight_check(struct sql_txn *txn, const char *function, struct sql_error *err)
{
    return project_refuse(txn, function, err) && privileges_check_cluster(txn, MAY_ADMINISTER, err);
}

void oversight_audit(struct sql_txn *txn, enum status outcome, const char *event, const char *project,
                     const char *field, const char *value)
{
    struct audit audit;
    struct audit_user user = {access_audited_name(data_access(data_of(txn->data)), txn->identity.login)};
    if (!audit_begin(&audit, event, user, outcome)) return;
    json_put_text(&audit.json, "project", project);
    json_put_text(&audit.json, field, value);
    audit_end(&audit);
}

/* ---- stopping a session ---- */

static bool reaches_projects(struct sql_txn *txn)
{
    struct data *data = data_of(txn->data);
    return !sql_txn_is_in_project(txn) && data_access(data) != NULL &&
           access_cluster_policy(data_access(data))->project_count != 0;
}

bool oversight_signal(struct sql_txn *txn, uint32_t process_id, bool terminate, enum signal_outcome *out,
                      struct sql_error *err)
{
    struct project_answers answers;
    size_t missed;
    char id[16];
    if (!reaches_projects(txn)) return true;
    snprintf(id, sizeof id, "%u", process_id);
    project_answers_init(&answers, data_of(txn->data));
    bool ok = gather(txn, terminate ? ASK_TO_TERMINATE : ASK_TO_CANCEL, process_id, &answers, &missed, err);
    for (const struct project_answer *each = answers.of; each < answers.of + answers.count; each++) {
        enum signal_outcome outcome = activity_read_outcome(buf_view(&each->rows));
        if (outcome == SIGNAL_DELIVERED)
            oversight_audit(txn, ST_OK, terminate ? "session_ended" : "statement_cancelled", each->name, "pid", id);
        *out = MAX(*out, outcome);
    }
    project_answers_deinit(&answers);
    return ok;
}

bool oversight_has_session(struct sql_txn *txn, uint32_t process_id, bool *out, struct sql_error *err)
{
    struct project_answers answers;
    size_t missed;
    if (!reaches_projects(txn)) return true;
    project_answers_init(&answers, data_of(txn->data));
    bool ok = gather(txn, ASK_SESSIONS, 0, &answers, &missed, err);
    for (size_t i = 0; i < answers.count; i++)
        *out = *out || activity_lists_session(buf_view(&answers.of[i].rows), process_id);
    project_answers_deinit(&answers);
    return ok;
}
