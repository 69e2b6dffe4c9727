/* mask_list_fuzz.c - any bytes as a mask's list, and as its stored form. Each object that parses is printed so that it parses again.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/branch/project/mask_list.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_printing(const struct mask_entry *entry, struct arena *arena)
{
    struct buf text = {0};
    struct mask_list again;
    struct error err;
    buf_printf(&text, MASK_LIST_HEADING "\ndatabase ");
    mask_put_name(entry->object.database[0] != 0 ? entry->object.database : "unused", &text);
    buf_put_u8(&text, '\n');
    mask_put_object(entry->object, &text);
    if (text.n <= MASK_LIST_BYTES_MAX) {
        ASSERT(mask_list_parse(buf_view(&text), arena, &again, &err) == ST_OK);
        ASSERT(mask_list_find(&again, entry->object) != NULL);
    }
    buf_deinit(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes text = bytes_of(data, size);
    struct arena arena = {0};
    struct mask_list list, again;
    struct error err;
    (void)!mask_list_unpack(text, &arena, &again, &err);
    if (mask_list_parse(text, &arena, &list, &err) == ST_OK) {
        struct buf stored = {0};
        ASSERT(mask_text_is_list(text));
        mask_list_pack(text, &stored);
        ASSERT(mask_list_unpack(buf_view(&stored), &arena, &again, &err) == ST_OK && again.count == list.count);
        for (size_t i = 0; i < list.count; i++) {
            ASSERT(mask_list_find(&again, list.entries[i].object)->rule_count == list.entries[i].rule_count);
            check_printing(&list.entries[i], &arena);
        }
        buf_deinit(&stored);
    }
    arena_deinit(&arena);
    return 0;
}
