/* known_names.c - stops a reset whose script is older than one of the parent's columns or other objects.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A script changes only what it names, so it would pass such a column on unmasked. The origin of the branch keeps a hash of each name that a
 * draft of a list had when the script was first given. A script that differs from the stored one counts as a decision about the new names. */
#include <stdlib.h>

#include "base/cluster_version.h"
#include "base/hash.h"
#include "data/projects.h"
#include "node/project/branch/mask/mask_internal.h"
#include "router/gate/gate.h"
#include "sql/continuous/state.h"

/* `part` is NULL for the object itself. */
static uint32_t hash_name(struct masking *m, const struct mask_entry *entry, const char *part)
{
    return (uint32_t)hash64(bytes_str(part != NULL ? part : ""), hash64(bytes_str(mask_describe(m, entry->object)), 0));
}

/* Calls `visit` for each object and each of its columns or fields. Topics are left out, because a script finds them empty. */
static bool each_name(struct masking *m, const struct mask_list *draft,
                      bool (*visit)(struct masking *m, const struct mask_entry *entry, const char *part, void *ctx),
                      void *ctx)
{
    bool ok = true;
    for (const struct mask_entry *entry = draft->entries; ok && entry < draft->entries + draft->count; entry++) {
        if (entry->object.kind == MASK_TOPIC) continue;
        ok = visit(m, entry, NULL, ctx);
        for (size_t i = 0; ok && i < entry->rule_count; i++) ok = visit(m, entry, entry->rules[i].name, ctx);
        fiber_yield();
    }
    return ok;
}

static bool add_name(struct masking *m, const struct mask_entry *entry, const char *part, void *names)
{
    buf_put_u32(names, hash_name(m, entry, part));
    return true;
}

static int compare_hashes(const void *a, const void *b) { return memcmp(a, b, KNOWN_NAME_BYTES); }

static bool check_name(struct masking *m, const struct mask_entry *entry, const char *part, void *ctx)
{
    struct bytes known = m->build->origin.known_names;
    uint8_t hash[KNOWN_NAME_BYTES];
    put_u32(hash, hash_name(m, entry, part));
    if (bsearch(hash, known.p, known.n / KNOWN_NAME_BYTES, KNOWN_NAME_BYTES, compare_hashes) != NULL) return true;
    m->subject = mask_describe(m, entry->object);
    return sql_fail(&m->err, "55000",
                    "%s is newer than the mask script: mask it there, or say in a comment that it may stay, and give "
                    "the script with --mask",
                    part != NULL ? arena_printf(&m->arena, "its column or field \"%s\"", part) : "it");
}

/* A project with too many names gets none stored, and so does every one before the cluster is upgraded. */
static void keep_names(struct masking *m, const struct mask_list *draft)
{
    struct buf names = {0};
    uint8_t end[KNOWN_NAME_BYTES] = {0}; /* so that an empty project has some too */
    buf_put(&names, end, sizeof end);
    each_name(m, draft, add_name, &names);
    qsort(names.p, names.n / KNOWN_NAME_BYTES, KNOWN_NAME_BYTES, compare_hashes);
    if (names.n <= KNOWN_NAMES_BYTES_MAX && gate_cluster_version(data_gate(m->project)) >= FEATURE_KNOWN_NAMES)
        m->build->origin.known_names = bytes_in_arena(&m->build->arena, buf_view(&names));
    buf_deinit(&names);
}

/* Those of the branch that is reset, if its script stays the same. */
static struct bytes stored_names(struct branch_build *build)
{
    const struct project *old = policy_project(access_cluster_policy(data_access(build->request->data)),
                                               build->replaced);
    struct branch_origin origin;
    bool is_same = old != NULL && branch_origin_decode(buf_view(&old->branch), &origin) &&
                   bytes_equal(origin.mask, build->origin.mask) && origin.known_names.n != 0;
    return is_same ? bytes_in_arena(&build->arena, origin.known_names) : (struct bytes){0};
}

enum status mask_check_script_is_current(struct branch_build *build, struct data *scratch)
{
    build->origin.known_names = stored_names(build);
    bool has_names = build->origin.known_names.n != 0;
    if (!has_names && build->request->mask.n == 0)
        return error_set(build->err, ST_INVALID,
                         "nothing records which columns the branch's mask script was written for: check that it covers "
                         "the parent's, and give it again with --mask");
    struct masking m = {build, scratch, .database = SQL_DEFAULT_DATABASE};
    struct buf text = {0};
    struct mask_list draft;
    enum status st = mask_draft(build, scratch, &text);
    bool is_needed = has_names || text.n <= MASK_LIST_BYTES_MAX;
    if (st == ST_OK && is_needed) st = mask_list_parse(buf_view(&text), &m.arena, &draft, build->err);
    buf_deinit(&text);
    if (st == ST_OK && is_needed && !has_names) keep_names(&m, &draft);
    enum status checked = mask_end(&m, st != ST_OK || !has_names || each_name(&m, &draft, check_name, NULL));
    return st != ST_OK ? st : checked;
}
