/* known_names.c - stops a reset whose script is older than one of the parent's columns or other objects.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A script changes only what it names, so it would pass such a column on unmasked. The origin of the branch keeps a hash of each name that a
 * draft of a list had when the script was first given, and of each prefix of keys.
 * A script that differs from the stored one counts as a decision about the new names. */
#include <ctype.h>
#include <stdlib.h>

#include "base/bytes_map.h"
#include "base/cluster_version.h"
#include "base/hash.h"
#include "data/bulk/table_copy.h"
#include "data/projects.h"
#include "model/txn/txn_transfer.h"
#include "node/project/branch/mask/mask_internal.h"
#include "router/gate/gate.h"
#include "sql/continuous/state/state.h"

enum { PREFIXES_MAX = KNOWN_NAMES_BYTES_MAX / KNOWN_NAME_BYTES }; /* one more is too many for any origin */

/* `part` is NULL for the object itself. */
static uint32_t hash_name(struct masking *m, const struct mask_entry *entry, const char *part)
{
    return (uint32_t)hash64(bytes_str(part != NULL ? part : ""), hash64(bytes_str(mask_describe(m, entry->object)), 0));
}

/* Such as "token:*". Keys whose start is missing, or looks like an id, are all "*". */
static void put_prefix(struct bytes key, struct buf *out)
{
    enum { PREFIX_BYTES_MAX = 32 };
    size_t length = 0;
    while (length < MIN(key.n, PREFIX_BYTES_MAX) &&
           (isalpha(key.p[length]) || key.p[length] == '_' || key.p[length] == '-'))
        length++;
    buf_clear(out);
    if (length != 0 && length < key.n && key.p[length] == ':') buf_put(out, key.p, length + 1);
    buf_put(out, "*", sizeof "*");
}

typedef bool visit_name(struct masking *m, const struct mask_entry *entry, const char *part, void *ctx);

static bool each_prefix(struct masking *m, const struct mask_entry *entry, visit_name *visit, void *ctx)
{
    struct export_reader reader = {data_session_open(m->project, PRINCIPAL_NODE)};
    struct bytes_map seen = {0};
    struct buf prefix = {0};
    struct key_record record;
    struct error err;
    bool ok = mask_check(m, data_table(reader.session, bytes_str(entry->object.name), &reader.table, &err), &err);
    for (struct bytes page = BYTES_LIT("more"); ok && page.n != 0;) {
        ok = mask_check(m, export_reader_next(&reader, &page, &err), &err);
        for (struct reader in = reader_of(page); ok && key_record_get(&in, &record);) {
            put_prefix(record.key, &prefix);
            if (seen.count > PREFIXES_MAX || bytes_map_get(&seen, buf_view(&prefix)) != NULL) continue;
            bytes_map_add(&seen, bytes_in_arena(&m->arena, buf_view(&prefix)), m);
            ok = visit(m, entry, (const char *)prefix.p, ctx);
        }
    }
    export_reader_deinit(&reader);
    data_session_close(reader.session);
    bytes_map_deinit(&seen);
    buf_deinit(&prefix);
    return ok;
}

/* Calls `visit` for each object and each of its columns, fields or prefixes. Topics are left out, because a script finds them empty. */
static bool each_name(struct masking *m, const struct mask_list *draft, visit_name *visit, void *ctx)
{
    bool ok = true;
    for (const struct mask_entry *entry = draft->entries; ok && entry < draft->entries + draft->count; entry++) {
        if (entry->object.kind == MASK_TOPIC) continue;
        ok = visit(m, entry, NULL, ctx);
        for (size_t i = 0; ok && i < entry->rule_count; i++) ok = visit(m, entry, entry->rules[i].name, ctx);
        if (ok && entry->object.kind == MASK_KEYS) ok = each_prefix(m, entry, visit, ctx);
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
    const char *kind = entry->object.kind == MASK_KEYS ? "pattern of keys" : "column or field";
    m->subject = mask_describe(m, entry->object);
    return sql_fail(&m->err, "55000",
                    "%s is newer than the mask script: mask it there, or say in a comment that it may stay, and give "
                    "the script with --mask",
                    part != NULL ? arena_printf(&m->arena, "its %s \"%s\"", kind, part) : "it");
}

/* A project with too many names gets none stored, and so does every one before the cluster is upgraded. */
static bool keep_names(struct masking *m, const struct mask_list *draft)
{
    struct buf names = {0};
    uint8_t end[KNOWN_NAME_BYTES] = {0}; /* so that an empty project has some too */
    buf_put(&names, end, sizeof end);
    bool ok = each_name(m, draft, add_name, &names);
    qsort(names.p, names.n / KNOWN_NAME_BYTES, KNOWN_NAME_BYTES, compare_hashes);
    if (names.n <= KNOWN_NAMES_BYTES_MAX && gate_cluster_version(data_gate(m->project)) >= FEATURE_KNOWN_NAMES)
        m->build->origin.known_names = bytes_in_arena(&m->build->arena, buf_view(&names));
    buf_deinit(&names);
    return ok;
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
    bool ok = st != ST_OK || !is_needed ||
              (has_names ? each_name(&m, &draft, check_name, NULL) : keep_names(&m, &draft));
    enum status checked = mask_end(&m, ok);
    return st != ST_OK ? st : checked;
}
