/* audit.c - records of who did what, given to a sink as JSON.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/audit.h"

static audit_sink the_sink;
static void *the_ctx;
static _Atomic(audit_observer) the_observer;

void audit_set_sink(audit_sink sink, void *ctx)
{
    the_sink = sink;
    the_ctx = ctx;
}

bool audit_is_on(void) { return the_sink != NULL; }
void audit_set_observer(audit_observer observer) { the_observer = observer; }
bool audit_is_wanted(void) { return the_sink != NULL || the_observer != NULL; }

bool audit_begin(struct audit *audit, const char *event, struct audit_user user, enum status outcome)
{
    if (!audit_is_wanted() || (outcome != ST_OK && outcome != ST_OUTCOME_UNKNOWN)) return false;
    *audit = (struct audit){.project = user.project, .json.out = &audit->members};
    json_put_text(&audit->json, "event", event);
    json_put_text(&audit->json, "user", user.name);
    if (outcome != ST_OK) json_put_text(&audit->json, "outcome", "unknown");
    return true;
}

void audit_end(struct audit *audit)
{
    audit_observer observer = the_observer;
    if (the_sink != NULL) the_sink(the_ctx, buf_view(&audit->members));
    if (observer != NULL) observer(audit->project, buf_view(&audit->members));
    buf_deinit(&audit->members);
}

void audit_object(struct audit_user user, enum status outcome, const char *action, const char *kind, const char *name)
{
    struct audit audit;
    if (!audit_begin(&audit, "ddl", user, outcome)) return;
    json_begin_array(&audit.json, "objects");
    json_begin_object(&audit.json, NULL);
    json_put_text(&audit.json, "action", action);
    json_put_text(&audit.json, "kind", kind);
    json_put_text(&audit.json, "name", name);
    json_end_object(&audit.json);
    json_end_array(&audit.json);
    audit_end(&audit);
}
