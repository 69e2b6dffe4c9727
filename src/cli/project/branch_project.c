/* branch_project.c - see branch_project.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/project/branch_project.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "cli/cli.h"
#include "cli/project/branch.h"
#include "cli/project/project_environment.h"
#include "cli/result.h"
#include "cli/text_file.h"
#include "sql/branch/project/mask_list.h"
#include "sql/branch/project/origin.h"

#define LIST_TIMEOUT_NS (30 * NS_PER_S)
#define COPY_TIMEOUT_NS (NS_PER_S * 24 * 3600)

/* ---- requests ---- */

/* With a body, which it releases, it is a POST. */
static json_t *ask(const char *address, const char *path, json_t *body, bool is_quiet)
{
    char *text = json_dumps(body, JSON_COMPACT);
    struct buf answer = {0};
    struct error err = {0};
    int status = text != NULL ? cli_http(address, "POST", path, bytes_str(text), COPY_TIMEOUT_NS, &answer, &err)
                              : cli_http(address, "GET", path, (struct bytes){0}, LIST_TIMEOUT_NS, &answer, &err);
    json_t *page = status == 200 ? json_loadb((const char *)answer.p, answer.n, 0, NULL) : NULL;
    if (page == NULL && !is_quiet) cli_refusal(address, status, buf_view(&answer), &err);
    const json_t *notices = json_object_get(page, "notices");
    for (size_t i = 0; i < json_array_size(notices); i++)
        cli_error("%s", json_string_value(json_array_get(notices, i)));
    buf_deinit(&answer);
    json_decref(body);
    free(text);
    return page;
}

static void print_page(const json_t *page)
{
    json_dumpf(page, stdout, JSON_INDENT(2));
    printf("\n");
}

/* ---- listing ---- */

static const char *member_text(const json_t *branch, const char *member)
{
    const char *text = json_string_value(json_object_get(branch, member));
    return text != NULL ? text : "(dropped)";
}

json_t *cli_find_project_branches(const struct project_branch_command *command, bool is_quiet)
{
    json_t *page = ask(command->address, "/api/projects/branches", NULL, is_quiet);
    if (page == NULL && !is_quiet) return NULL;
    json_t *all = json_object_get(page, "branches"), *found = json_array();
    for (size_t i = 0; i < json_array_size(all); i++) {
        json_t *branch = json_array_get(all, i);
        if ((command->name == NULL || strcmp(member_text(branch, "name"), command->name) == 0) &&
            (command->project == NULL || strcmp(member_text(branch, "project"), command->project) == 0))
            json_array_append(found, branch);
    }
    json_decref(page);
    return found;
}

static void print_time(const char *label, const json_t *unix_ms)
{
    time_t seconds = (time_t)(json_integer_value(unix_ms) / 1000);
    struct tm parts;
    char text[32];
    if (unix_ms != NULL && gmtime_r(&seconds, &parts) != NULL && strftime(text, sizeof text, "%FT%T", &parts) != 0)
        printf(", %s %s.%03dZ", label, text, (int)(json_integer_value(unix_ms) % 1000));
}

void cli_print_project_branches(const json_t *branches)
{
    for (size_t i = 0; i < json_array_size(branches); i++) {
        const json_t *branch = json_array_get(branches, i);
        printf("Branch %s (%s%s) of project %s", member_text(branch, "name"), member_text(branch, "state"),
               json_is_true(json_object_get(branch, "masked")) ? ", masked" : "", member_text(branch, "project"));
        print_time("as of", json_object_get(branch, "branched_ms"));
        print_time("expires at", json_object_get(branch, "expires_ms"));
        printf("\n");
    }
}

/* A branch that the command names must exist, unless it has --if-exists. */
static json_t *find_named(const struct project_branch_command *command)
{
    json_t *found = cli_find_project_branches(command, false);
    if (found == NULL || json_array_size(found) != 0 || command->name == NULL || command->if_exists) return found;
    cli_error("%s no branch '%.80s' that this user administers",
              command->project != NULL ? "that project has" : "there is", command->name);
    json_decref(found);
    return NULL;
}

bool cli_list_project_branches(const struct project_branch_command *command)
{
    json_t *found = find_named(command);
    if (found == NULL) return false;
    json_t *page = json_pack("{s[] so}", "branches", "project_branches", found);
    if (command->json) print_page(page);
    else if (json_array_size(found) == 0) printf("There are no branches.\n");
    else cli_print_project_branches(found);
    json_decref(page);
    return true;
}

/* ---- changes ---- */

static json_t *read_mask(const char *path)
{
    struct buf text = {0};
    struct error err;
    json_t *mask = NULL;
    enum status st = text_file_read(path, MASK_LIST_BYTES_MAX, &text, &err);
    if (st == ST_TOO_LARGE || (st == ST_OK && text.n > MASK_BYTES_MAX && !mask_text_is_list(buf_view(&text))))
        cli_error("a mask script has at most %d KiB, and a list %d KiB", MASK_BYTES_MAX >> 10,
                  MASK_LIST_BYTES_MAX >> 10);
    else if (st != ST_OK) cli_error("the mask can't be read: %s", err.text);
    else mask = json_stringn((const char *)text.p, text.n);
    buf_deinit(&text);
    return mask;
}

/* NULL if the mask can't be read. */
static json_t *body_of(const struct project_branch_command *command)
{
    json_t *mask = command->mask_path != NULL ? read_mask(command->mask_path) : NULL;
    if (command->mask_path != NULL && mask == NULL) return NULL;
    json_t *body = json_copy(command->times);
    json_object_set_new(body, "name", json_string(command->name));
    if (mask != NULL) json_object_set_new(body, "mask", mask);
    return body;
}

bool cli_create_project_branch(const struct project_branch_command *command)
{
    json_t *body = body_of(command);
    if (body == NULL) return false;
    if (command->project != NULL) json_object_set_new(body, "project", json_string(command->project));
    json_t *login = ask(command->address, "/api/projects/branch", body, false);
    bool ok = login != NULL && (command->json || project_print_environment(command->address, login));
    if (ok && command->json) print_page(login);
    json_decref(login);
    return ok;
}

static bool change(const struct project_branch_command *command, const char *path)
{
    json_t *found = find_named(command);
    bool exists = json_array_size(found) != 0;
    json_t *body = exists ? body_of(command) : NULL;
    json_t *answer = body != NULL ? ask(command->address, path, body, false) : NULL;
    bool ok = (exists ? answer : found) != NULL;
    json_decref(answer);
    json_decref(found);
    return ok;
}

bool cli_reset_project_branch(const struct project_branch_command *command)
{
    return change(command, "/api/projects/reset") && cli_list_project_branches(command);
}

bool cli_drop_project_branch(const struct project_branch_command *command)
{
    struct arena arena = {0};
    bool ok = change(command, "/api/projects/drop-branch");
    if (ok) CLI_RESULT(FIELD("dropped", command->name));
    if (ok) cli_say("Branch %s is gone.\n", printable_of(&arena, command->name));
    arena_deinit(&arena);
    return ok;
}

bool cli_draft_mask(const struct project_branch_command *command)
{
    json_t *body = json_pack("{ss*}", "project", command->project);
    json_t *answer = ask(command->address, "/api/projects/draft-mask", body, false);
    const char *mask = json_string_value(json_object_get(answer, "mask"));
    if (mask != NULL) CLI_RESULT(FIELD("mask", mask));
    if (mask != NULL) cli_say("%s", mask);
    json_decref(answer);
    return mask != NULL;
}

bool cli_diff_project_branch(const struct project_branch_command *command)
{
    json_t *found = find_named(command);
    if (found == NULL) return false;
    json_t *body = json_pack("{ss sb}", "name", command->name, "since_branching", command->since_branching);
    json_t *answer = ask(command->address, "/api/projects/diff", body, false);
    if (answer != NULL) (command->json ? print_page : branch_print_diff)(answer);
    json_decref(found);
    json_decref(answer);
    return answer != NULL;
}
