/* files.c - replaces the content of the files that a list names so. The first copy has left out those that it does not name.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "blob/files/bucket_copy.h"
#include "data/projects.h"
#include "node/project/branch/mask/mask_internal.h"

enum { PAGE_FILES = 1000 };

struct page {
    struct arena arena;
    const char *paths[PAGE_FILES];
    size_t count;
};

static void note_file(void *ctx, const struct listed *file)
{
    struct page *page = ctx;
    page->paths[page->count++] = arena_strdup(&page->arena, file->path);
}

/* A new file takes the place of the old one, so that one's metadata and tags go too. */
static bool replace_file(struct masking *m, const struct mask_entry *entry, const char *path, struct arena *arena)
{
    const struct mask_rule *rule = mask_rule_matching(entry, bytes_str(path));
    struct bytes arguments[] = {bytes_str(path), bytes_str(entry->object.name), {0}};
    return mask_verb_of(rule) != MASK_REPLACE ||
           mask_evaluate(m, rule, arguments, ARRAY_COUNT(arguments), &(struct mask_result){arena});
}

static bool replace_in_bucket(struct masking *m, const struct mask_entry *entry)
{
    struct blob_client client = {data_servers(m->project)->files, data_session_open(m->project, PRINCIPAL_NODE)};
    struct page *page = ARENA_NEW(&m->arena, struct page);
    struct listing listing = {entry->object.name, "", "", "", PAGE_FILES, note_file, page, .truncated = true};
    char after[FILE_PATH_MAX + 1];
    bool ok = true;
    while (ok && listing.truncated) {
        page->count = 0;
        ok = mask_check(m, file_list(&client, &listing), &client.err) && mask_poll(m);
        for (size_t i = 0; ok && i < page->count; i++) ok = replace_file(m, entry, page->paths[i], &page->arena);
        if (page->count != 0) snprintf(after, sizeof after, "%s", page->paths[page->count - 1]);
        if (page->count != 0) listing.after = after;
        arena_deinit(&page->arena);
    }
    data_session_close(client.session);
    return ok;
}

bool mask_files(struct masking *m)
{
    return mask_each_replacing_entry(m, MASK_BUCKET, "SELECT cairn.put_file('/' || $2 || '/' || $1, ",
                                     ") FROM (SELECT $1 AS path) AS file", replace_in_bucket);
}

bool mask_remove_file_versions(struct masking *m)
{
    struct blob_client client = {data_servers(m->project)->files, data_session_open(m->project, PRINCIPAL_NODE)};
    bool ok = mask_check(m, buckets_remove_history(&client), &client.err);
    data_session_close(client.session);
    return ok;
}
