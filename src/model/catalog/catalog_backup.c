/* catalog_backup.c - reads and writes the settings that hold the schedule and the record of backups.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_backup.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_hold.h"

#define SCHEDULE_SETTING            "backup-schedule"
#define WINDOW_SETTING              "backup-window"
#define CHAIN_SETTING               "backup-chain"
#define VERIFIED_SETTING            "backup-verified"
#define OLDER_SETTING               "backup-older"
#define HOLES_SETTING               "backup-holes"
#define RESUMED_SETTING             "backup-resumed"
#define DAMAGE_SETTING              "backup-damage"

/* Each struct begins with the numbers that are stored. */
#define NUMBERS_OF(type)            (sizeof(type) / sizeof(uint64_t))
#define NUMBERS_BEFORE(type, field) (offsetof(type, field) / sizeof(uint64_t))

enum { SCHEDULE_NUMBERS = NUMBERS_BEFORE(struct backup_schedule, texts), NUMBERS_MAX = 12 };
_Static_assert(BACKUP_TEXT_MAX == CATALOG_NAME_MAX, "a text fills a setting");
_Static_assert(NUMBERS_OF(struct backup_window) <= NUMBERS_MAX && SCHEDULE_NUMBERS < NUMBERS_MAX, "the longest values");
_Static_assert(NUMBERS_MAX * 21 <= BACKUP_TEXT_MAX, "any numbers fit a setting");

const char *const backup_activity_names[BACKUP_ACTIVITIES] = {"backup", "retention", "verification", "archive"};

void backup_copy_text(const char *text, char *out, size_t size)
{
    size_t length = strnlen(text, size - 1);
    while (length != 0 && ((uint8_t)text[length] & 0xc0) == 0x80) length--;
    for (size_t i = 0; i < length; i++) out[i] = (char)((uint8_t)text[i] < ' ' || text[i] == 127 ? ' ' : text[i]);
    out[length] = 0;
}

static struct bytes without_last_slashes(const char *text)
{
    struct bytes rest = bytes_str(text != NULL ? text : "");
    while (rest.n != 0 && rest.p[rest.n - 1] == '/') rest.n--;
    return rest;
}

uint64_t backup_place_id(const char *location, const char *endpoint)
{
    return hash64(without_last_slashes(location), hash64(without_last_slashes(endpoint), 0)) | 1;
}

/* ---- values ---- */

static struct backup_setting setting_of(const char *name, const void *numbers, size_t count, const char *text)
{
    struct backup_setting setting = {0};
    size_t length = 0;
    ASSERT(count <= NUMBERS_MAX);
    snprintf(setting.name, sizeof setting.name, "%s", name);
    for (size_t i = 0; i < count; i++) {
        uint64_t number;
        memcpy(&number, (const uint8_t *)numbers + i * sizeof number, sizeof number);
        length += (size_t)snprintf(setting.value + length, sizeof setting.value - length, "%" PRIu64 " ", number);
    }
    backup_copy_text(text, setting.value + length, sizeof setting.value - length);
    return setting;
}

/* Returns the text after the numbers. If the value lacks some of them, it returns "" and writes none. */
static const char *read_numbers(const struct catalog *catalog, const char *name, void *out, size_t count)
{
    uint64_t numbers[NUMBERS_MAX];
    const char *value = catalog != NULL ? catalog_setting(catalog, name) : "";
    ASSERT(count <= NUMBERS_MAX);
    for (size_t i = 0; i < count; i++) {
        size_t length = strcspn(value, " ");
        if (value[length] != ' ' || !bytes_to_u64(bytes_of(value, length), &numbers[i])) return "";
        value += length + 1;
    }
    memcpy(out, numbers, count * sizeof *numbers);
    return value;
}

/* ---- the schedule ---- */

static uint64_t checksum_of_texts(const struct backup_schedule *schedule)
{
    uint64_t checksum = 0;
    for (size_t i = 0; i < SCHEDULE_TEXTS; i++) checksum = hash64(bytes_str(schedule->texts[i]), checksum);
    return checksum;
}

struct backup_setting backup_schedule_text_setting(const struct backup_schedule *schedule, enum schedule_text text)
{
    struct backup_setting setting = {0};
    snprintf(setting.name, sizeof setting.name, SCHEDULE_SETTING "-%d-%d", schedule->slot != 0, (int)text);
    memcpy(setting.value, schedule->texts[text], sizeof setting.value);
    return setting;
}

struct backup_setting backup_schedule_setting(const struct backup_schedule *schedule)
{
    uint64_t numbers[SCHEDULE_NUMBERS + 1] = {0};
    if (schedule == NULL) return setting_of(SCHEDULE_SETTING, numbers, 0, "");
    memcpy(numbers, schedule, SCHEDULE_NUMBERS * sizeof *numbers);
    numbers[SCHEDULE_NUMBERS] = checksum_of_texts(schedule);
    return setting_of(SCHEDULE_SETTING, numbers, ARRAY_COUNT(numbers), "");
}

uint64_t catalog_backup_schedule_id(const struct catalog *catalog)
{
    uint64_t numbers[SCHEDULE_NUMBERS + 1] = {0};
    read_numbers(catalog, SCHEDULE_SETTING, numbers, ARRAY_COUNT(numbers));
    return numbers[0];
}

void catalog_backup_schedule(const struct catalog *catalog, struct backup_schedule *out)
{
    uint64_t numbers[SCHEDULE_NUMBERS + 1] = {0};
    *out = (struct backup_schedule){0};
    read_numbers(catalog, SCHEDULE_SETTING, numbers, ARRAY_COUNT(numbers));
    if (numbers[0] == 0) return;
    memcpy(out, numbers, SCHEDULE_NUMBERS * sizeof *numbers);
    for (enum schedule_text text = 0; text < SCHEDULE_TEXTS; text++) {
        struct backup_setting setting = backup_schedule_text_setting(out, text);
        snprintf(out->texts[text], sizeof out->texts[text], "%s", catalog_setting(catalog, setting.name));
    }
    out->is_torn = checksum_of_texts(out) != numbers[SCHEDULE_NUMBERS];
}

uint64_t backup_schedule_place(const struct backup_schedule *schedule)
{
    return backup_place_id(schedule->texts[SCHEDULE_LOCATION], schedule->texts[SCHEDULE_ENDPOINT]);
}

/* ---- the record ---- */

struct backup_setting backup_window_setting(const struct backup_window *window)
{
    return setting_of(WINDOW_SETTING, window, NUMBERS_OF(struct backup_window), "");
}

struct backup_setting backup_chain_setting(const struct backup_chain *chain)
{
    return setting_of(CHAIN_SETTING, chain, NUMBERS_OF(struct backup_chain), "");
}

struct backup_setting backup_verified_setting(const struct backup_verified *verified)
{
    return setting_of(VERIFIED_SETTING, verified, NUMBERS_OF(struct backup_verified), "");
}

struct backup_setting backup_older_setting(const struct backup_older *older)
{
    return setting_of(OLDER_SETTING, older, NUMBERS_OF(struct backup_older), "");
}

struct backup_setting backup_holes_setting(const struct backup_holes *holes)
{
    return setting_of(HOLES_SETTING, holes, NUMBERS_OF(struct backup_holes), "");
}

struct backup_setting backup_resumed_setting(const struct backup_resumed *resumed)
{
    return setting_of(RESUMED_SETTING, resumed, NUMBERS_OF(struct backup_resumed), "");
}

struct backup_setting backup_damage_setting(const struct backup_damage *damage)
{
    return setting_of(DAMAGE_SETTING, damage, NUMBERS_BEFORE(struct backup_damage, cause), damage->cause);
}

struct backup_setting backup_failure_setting(enum backup_activity activity, const struct backup_failure *failure)
{
    char name[32];
    snprintf(name, sizeof name, "backup-failure-%s", backup_activity_names[activity]);
    return setting_of(name, failure, NUMBERS_BEFORE(struct backup_failure, cause), failure->cause);
}

static void read_problems(const struct catalog *catalog, struct backup_record *out)
{
    const char *cause = read_numbers(catalog, DAMAGE_SETTING, &out->damage,
                                     NUMBERS_BEFORE(struct backup_damage, cause));
    backup_copy_text(cause, out->damage.cause, sizeof out->damage.cause);
    for (enum backup_activity activity = 0; activity < BACKUP_ACTIVITIES; activity++) {
        struct backup_failure *failure = &out->failures[activity];
        struct backup_setting setting = backup_failure_setting(activity, failure);
        cause = read_numbers(catalog, setting.name, failure, NUMBERS_BEFORE(struct backup_failure, cause));
        backup_copy_text(cause, failure->cause, sizeof failure->cause);
    }
}

/* An archiver advances the hold only to what it has written, and the chain loses its owner whenever the hold is taken anew. So the
 * position of the owner's hold is archived in that chain. */
static void follow_hold(const struct catalog *catalog, struct backup_record *out)
{
    struct catalog_hold hold;
    struct backup_chain *chain = &out->chain;
    out->has_hold = catalog_find_hold(catalog, ARCHIVE_HOLD, &hold);
    if (!out->has_hold) return;
    out->hold_ms = hlc_ms(hold.position);
    out->is_hold_lost = hold.state == HOLD_LOST;
    out->hold_owner = strtoull(hold.note, NULL, 16);
    bool is_of_chain = chain->owner != 0 && out->hold_owner == chain->owner;
    if (is_of_chain) chain->until_ms = MAX(chain->until_ms, out->hold_ms);
    out->is_chain_growing = is_of_chain && !out->is_hold_lost;
}

/* Adds what the chain has gained since the place was looked at. The chain had no span then if it had not yet passed a backup. */
static void extend_window(const struct backup_chain *chain, struct backup_window *window)
{
    struct backup_span *newest = &window->spans[0], added = {window->newest_ms / 1000 + 1, chain->until_ms / 1000};
    if (chain->place != window->place || window->newest_ms < chain->began_ms) return;
    if (newest->first_second * 1000 >= chain->began_ms) {
        newest->last_second = MAX(newest->last_second, added.last_second);
    } else if (added.first_second <= added.last_second) {
        memmove(newest + 1, newest, (BACKUP_SPANS_MAX - 1) * sizeof *newest);
        *newest = added;
    }
}

/* ---- the claim ---- */

/* The first backup that is known to follow a time; 0: there is none. */
static uint64_t backup_after(const struct backup_record *record, uint64_t time_ms)
{
    const struct backup_window *window = &record->window;
    uint64_t resumed_ms = record->resumed.backup_ms;
    if (window->oldest_ms > time_ms) return window->oldest_ms;
    if (resumed_ms > time_ms && resumed_ms <= window->newest_ms) return resumed_ms;
    return window->newest_ms > time_ms ? window->newest_ms : 0;
}

/* Backups may have come and gone since the verification. Where the record can't tell which, it claims fewer. */
static struct backup_window claim_backups(const struct backup_record *record)
{
    const struct backup_window *window = &record->window;
    const struct backup_older *found = &record->older;
    struct backup_window claim = {window->place, window->backups, window->oldest_ms, window->newest_ms};
    if (found->damaged_ms < window->oldest_ms || window->backups == 0) return claim;
    if (window->newest_ms <= found->damaged_ms) {
        bool are_kept = found->oldest_ms >= window->oldest_ms && found->newest_ms <= window->newest_ms;
        return are_kept ? (struct backup_window){window->place, found->backups, found->oldest_ms, found->newest_ms}
                        : (struct backup_window){window->place};
    }
    /* Retention removes the oldest first, except that it spares the verified one. */
    uint64_t verified_ms = record->verified.whole_backup_ms;
    bool may_lack_later = verified_ms == window->oldest_ms && window->newest_ms != found->newest_ms;
    claim.backups = window->backups > found->passed && !may_lack_later ? window->backups - found->passed : 1;
    if (claim.backups == 1) claim.oldest_ms = window->newest_ms;
    else if (found->oldest_ms > found->damaged_ms) claim.oldest_ms = found->oldest_ms;
    else claim.oldest_ms = backup_after(record, found->damaged_ms);
    if (claim.oldest_ms == claim.newest_ms) claim.backups = 1;
    return claim;
}

/* Appends the parts of a span that lie between the holes, newest first, while there is room. */
static void claim_span(const struct backup_record *record, struct backup_span span, struct backup_window *claim,
                       size_t *count)
{
    for (size_t i = BACKUP_SPANS_MAX; i-- != 0;) {
        struct backup_span hole = record->holes.holes[i];
        uint64_t resumed_ms = hole.last_second == HOLE_OPEN ? backup_after(record, record->holes.broken_ms) : 0;
        if (resumed_ms != 0) hole.last_second = resumed_ms / 1000;
        if (hole.first_second == 0 || hole.first_second > span.last_second) continue;
        if (hole.last_second < span.last_second) {
            struct backup_span later = {MAX(hole.last_second + 1, span.first_second), span.last_second};
            if (later.first_second <= later.last_second && *count < BACKUP_SPANS_MAX) claim->spans[(*count)++] = later;
        }
        span.last_second = hole.first_second - 1;
    }
    if (span.first_second <= span.last_second && *count < BACKUP_SPANS_MAX) claim->spans[(*count)++] = span;
}

static struct backup_window claim_of(const struct backup_record *record)
{
    struct backup_window claim = claim_backups(record);
    size_t count = 0;
    for (size_t i = 0; claim.backups != 0 && i < BACKUP_SPANS_MAX; i++) {
        struct backup_span span = record->window.spans[i];
        if (span.first_second == 0) continue;
        span.first_second = MAX(span.first_second, claim.oldest_ms / 1000 + 1);
        claim_span(record, span, &claim, &count);
    }
    return claim;
}

void catalog_backup_record(const struct catalog *catalog, struct backup_record *out)
{
    *out = (struct backup_record){0};
    if (catalog == NULL) return;
    catalog_backup_schedule(catalog, &out->schedule);
    read_numbers(catalog, WINDOW_SETTING, &out->window, NUMBERS_OF(struct backup_window));
    read_numbers(catalog, VERIFIED_SETTING, &out->verified, NUMBERS_OF(struct backup_verified));
    read_numbers(catalog, OLDER_SETTING, &out->older, NUMBERS_OF(struct backup_older));
    read_numbers(catalog, HOLES_SETTING, &out->holes, NUMBERS_OF(struct backup_holes));
    read_numbers(catalog, RESUMED_SETTING, &out->resumed, NUMBERS_OF(struct backup_resumed));
    read_numbers(catalog, CHAIN_SETTING, &out->chain, NUMBERS_OF(struct backup_chain));
    read_problems(catalog, out);
    out->place = out->schedule.id != 0 ? backup_schedule_place(&out->schedule) : out->window.place;
    if (out->window.place != out->place) out->window = (struct backup_window){0};
    if (out->verified.place != out->place) out->verified = (struct backup_verified){0};
    if (out->older.place != out->place) out->older = (struct backup_older){0};
    if (out->holes.place != out->place) out->holes = (struct backup_holes){0};
    if (out->resumed.place != out->place) out->resumed = (struct backup_resumed){0};
    out->last_ms = strtoull(catalog_setting(catalog, BACKUP_LAST_SETTING), NULL, 10);
    out->max_age_ms = strtoull(catalog_setting(catalog, BACKUP_MAX_AGE_SETTING), NULL, 10);
    follow_hold(catalog, out);
    extend_window(&out->chain, &out->window);
    out->claim = claim_of(out);
}
