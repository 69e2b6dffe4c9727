/* segment_fuzz.c - any bytes as a segment, a block of changes, memos, an encrypted object, a key file, a time or the name of a report of
 * damage are refused, or read as what is written the same way again. No change of an encrypted object goes unnoticed.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/create/memos.h"
#include "backup/protocol.h"
#include "backup/repository/segment.h"
#include "model/view/version_notes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void decode_segment(struct bytes input)
{
    struct buf file = {0}, encoded = {0}, again = {0};
    struct segment segment;
    buf_put_bytes(&file, BYTES_LIT("CAIRNARC\1"));
    buf_put_bytes(&file, input);
    struct digest_value checksum = digest_of(DIGEST_SHA256, buf_view(&file));
    buf_put_bytes(&file, digest_view(&checksum));
    if (segment_decode(input, &segment, NULL) == ST_OK) segment_deinit(&segment);
    if (segment_decode(buf_view(&file), &segment, NULL) == ST_OK) {
        ASSERT(segment.from <= segment.to);
        segment_encode(&segment, &encoded);
        segment_deinit(&segment);
        ASSERT(segment_decode(buf_view(&encoded), &segment, NULL) == ST_OK);
        segment_encode(&segment, &again);
        ASSERT(bytes_equal(buf_view(&encoded), buf_view(&again)));
        segment_deinit(&segment);
    }
    buf_deinit(&file);
    buf_deinit(&encoded);
    buf_deinit(&again);
}

static void decode_changes(struct bytes input)
{
    struct change_batch batch;
    struct key_change change;
    struct changed_key key;
    for (struct reader in = reader_of(input); change_batch_get(&in, &batch);)
        for (struct reader changes = reader_of(batch.changes); key_change_get(&changes, &change);) {
            struct reader content = reader_of(change.content);
            ASSERT(change.kind < CHANGE_KINDS);
            (void)key_record_get(&content, &(struct key_record){0});
        }
    for (struct reader in = reader_of(input); changed_key_get(&in, &key);) ASSERT(key.key.n < input.n);
    (void)version_note_decode(input, &(struct version_note){0});
}

static enum unsealed unseal(const struct backup_key *key, const char *name, struct bytes object, struct bytes expected)
{
    struct buf copy = {0};
    buf_put_bytes(&copy, object);
    enum unsealed outcome = cipher_unseal(key, name, &copy);
    ASSERT(outcome != UNSEALED || bytes_equal(buf_view(&copy), expected));
    buf_deinit(&copy);
    return outcome;
}

static void seal(struct bytes input)
{
    struct backup_key key = {{1}}, other = {{2}};
    struct buf object = {0};
    ASSERT(unseal(&key, "name", input, input) != UNSEALED);
    buf_put_bytes(&object, input);
    cipher_seal(&key, "name", &object);
    ASSERT(unseal(&key, "name", buf_view(&object), input) == UNSEALED);
    ASSERT(unseal(&key, "another name", buf_view(&object), input) == UNSEAL_DAMAGED);
    ASSERT(unseal(&other, "name", buf_view(&object), input) == UNSEAL_WRONG_KEY);
    ASSERT(unseal(NULL, "name", buf_view(&object), input) == UNSEAL_NEEDS_KEY);
    size_t at = input.n != 0 ? input.p[0] % object.n : 0;
    ASSERT(unseal(&key, "name", bytes_of(object.p, at), input) != UNSEALED);
    object.p[at] ^= 1;
    ASSERT(unseal(&key, "name", buf_view(&object), input) != UNSEALED);
    (void)backup_key_parse(input, &other);
    buf_deinit(&object);
}

static void parse_time(struct bytes input)
{
    struct buf text = {0};
    char written[BACKUP_NAME_BYTES];
    uint64_t second, again;
    buf_put_bytes(&text, input);
    buf_put_u8(&text, 0);
    /* A zone may take it out of the years that are accepted. */
    if (backup_time_parse((const char *)text.p, &second) &&
        backup_time_parse(backup_time_text(second, written), &again))
        ASSERT(again == second);
    buf_deinit(&text);
}

static void parse_report(struct bytes input)
{
    struct buf name = {0};
    struct block_ref block;
    buf_put_bytes(&name, input);
    buf_put_u8(&name, 0);
    if (repair_parse_report((const char *)name.p, &block)) ASSERT(block.size != 0 && block.size <= BACKUP_MESSAGE_MAX);
    buf_deinit(&name);
}

static void decode_memos(struct bytes input)
{
    struct copy_memo memo;
    struct range_copy copy;
    for (struct reader in = reader_of(input); copy_memo_get(&in, &memo);) ASSERT(memo.subject.n != 0);
    if (range_copy_decode(input, &copy)) ASSERT(copy.tree_count != 0 && !range_is_layer(&copy.trees[0]));
    for (size_t i = 0; i < copy.tree_count; i++) ASSERT((copy.trees[i].blocks == 0) == (copy.trees[i].root.n == 0));
    range_copy_deinit(&copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    decode_segment(input);
    decode_changes(input);
    decode_memos(input);
    seal(input);
    parse_time(input);
    parse_report(input);
    return 0;
}
