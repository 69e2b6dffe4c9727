/* written_names.c - see written_names.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/background/written_names.h"

#include <ctype.h>

#include "base/hash.h"
#include "base/status.h"

enum { WORD_BYTES_MAX = 63, SCANNED_BYTES_MAX = 1 << 20 };

static uint64_t hash_of(const char *name) { return hash64(bytes_str(name), 0); }
static bool is_of_word(uint8_t c) { return isalnum(c) || c == '_' || c >= 0x80; }
static bool is(const char *word, const char *keyword) { return strcmp(word, keyword) == 0; }

/* Takes a name, or else one character, and the blanks behind it. A quote that is not closed soon is such a character. */
static void take_word(struct bytes body, size_t *at, char out[WORD_BYTES_MAX + 1])
{
    const uint8_t *first = body.p + *at;
    const uint8_t *quote = *first == '"' ? memchr(first + 1, '"', MIN(body.n - *at - 1, WORD_BYTES_MAX + 1u)) : NULL;
    size_t length = 0;
    if (quote != NULL) {
        length = (size_t)(quote - first) - 1;
        memcpy(out, first + 1, length);
        *at += length + 2;
    } else {
        do {
            if (length < WORD_BYTES_MAX) out[length++] = (char)tolower(body.p[*at]);
        } while (++*at < body.n && is_of_word(*first) && is_of_word(body.p[*at]));
    }
    out[length] = 0;
    while (*at < body.n && isspace(body.p[*at])) ++*at;
}

void written_names_add(struct written_names *names, struct bytes body)
{
    bool awaits_table = false;
    body.n = MIN(body.n, (size_t)SCANNED_BYTES_MAX);
    for (size_t at = 0; at < body.n;) {
        char word[WORD_BYTES_MAX + 1];
        take_word(body, &at, word);
        uint8_t next = at < body.n ? body.p[at] : 0;
        if (next == '.' || is(word, ".") || is(word, "into") || is(word, "only")) continue;
        if (awaits_table) map_set(&names->written, hash_of(word), names);
        else if (next == '(') map_set(&names->called, hash_of(word), names);
        awaits_table = is(word, "insert") || is(word, "update") || is(word, "merge");
    }
}

bool written_names_write(const struct written_names *names, const char *table)
{
    return map_get(&names->written, hash_of(table)) != NULL;
}

bool written_names_call(const struct written_names *names, const char *routine)
{
    return map_get(&names->called, hash_of(routine)) != NULL;
}

void written_names_deinit(struct written_names *names)
{
    map_deinit(&names->written);
    map_deinit(&names->called);
}
