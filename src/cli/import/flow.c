/* flow.c - the order of an import's steps, and trying again.
 * SPDX-License-Identifier: Apache-2.0 */
#include <ctype.h>
#include <unistd.h>

#include "cli/import/adapter.h"
#include "cli/result.h"

enum { ATTEMPTS_MAX = 120 }; /* in a row, a second apart */

static const char *capital_subject(struct import_run *run)
{
    return arena_printf(&run->arena, "%c%s", toupper((unsigned char)*run->subject), run->subject + 1);
}

static bool begin_or_resume(const struct import_adapter *adapter, struct import_run *run)
{
    static const char next_step[] = "To move, stop the source's writers and run this again with --cutover.";
    if (run->stage != IMPORT_ABSENT && run->options->check)
        return import_fail(run, "%s is being imported already", run->subject);
    if (run->stage == IMPORT_ABSENT && !(adapter->check(run) && import_accepts_refusals(run))) return false;
    if (run->options->check) return true;
    if (!adapter->copy(run)) return false;
    if (run->cannot_follow) {
        say("%s is copied, but later writes are not followed. %s", capital_subject(run), next_step);
        return true;
    }
    if (!adapter->catch_up(run)) return false;
    if (adapter->follow == NULL || run->options->no_follow) {
        say("%s %s the source. %s", capital_subject(run), adapter->follow == NULL ? "follows" : "has caught up with",
            next_step);
        return true;
    }
    say("%s follows the source while this command runs. %s", capital_subject(run), next_step);
    if (!adapter->follow(run)) return false;
    say("Another run has taken the import over, or has ended it. If its cutover fails, run this again to go on following.");
    return true;
}

static bool compare_and_cut_over(const struct import_adapter *adapter, struct import_run *run)
{
    if (!adapter->settle(run) || !adapter->compare(run)) return false;
    if (run->different != 0)
        return import_fail(run, "Cairn differs from the source, and the import goes on%s",
                           run->options->recopy ? "" : ". --recopy replaces what differs");
    if (!adapter->cut_over(run)) return false;
    run->stage = IMPORT_CUT_OVER;
    return true;
}

/* `was_ending`: an earlier attempt has come as far as `end`, perhaps with success. */
static bool run_attempt(const struct import_adapter *adapter, struct import_run *run, bool *was_ending)
{
    const struct import_options *options = run->options;
    if (!adapter->open(run)) return false;
    if (!options->cutover && !options->abandon && run->stage != IMPORT_CUT_OVER) return begin_or_resume(adapter, run);
    if (run->stage == IMPORT_ABSENT && !*was_ending)
        return import_fail(run, "no import into %s is under way", run->subject);
    if (run->stage != IMPORT_ABSENT) {
        if (options->cutover && run->stage == IMPORT_UNDER_WAY && !compare_and_cut_over(adapter, run)) return false;
        *was_ending = true;
        if (!adapter->end(run)) return false;
    }
    if (options->abandon && run->stage != IMPORT_CUT_OVER)
        say("The import has ended. %s keeps what it has got.", capital_subject(run));
    else say("The cutover is done. Point the application at %s of Cairn.", run->subject);
    return true;
}

/* Once both servers have answered, either may be away for a while. */
bool import_flow(const struct import_adapter *adapter, const struct import_options *options)
{
    bool has_reached_both = false, was_ending = false;
    for (int failures = 1;; failures++) {
        struct import_run run = {.options = options, .reported_ns = import_now_ns()};
        run.state = memset(arena_alloc(&run.arena, adapter->state_bytes), 0, adapter->state_bytes);
        CLI_RESULT(FIELD("refused", json_array()), FIELD("equal", json_array()), FIELD("different", json_array()));
        bool ok = run_attempt(adapter, &run, &was_ending);
        CLI_RESULT(FIELD("into", run.subject), FIELD("succeeded", ok),
                   FIELD("cut_over", (bool)(run.stage == IMPORT_CUT_OVER)));
        adapter->close(&run);
        arena_deinit(&run.arena);
        if (ok) return true;
        has_reached_both |= run.has_reached_both;
        if (run.has_worked) failures = 1;
        if (!has_reached_both || !run.error_passes || failures == ATTEMPTS_MAX) {
            cli_error("%s", run.error);
            return false;
        }
        if (failures == 1) say("trying again: %s", run.error);
        sleep(1);
    }
}
