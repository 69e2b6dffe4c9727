/* layout.c - how a chunk becomes fragments.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/chunk/layout.h"

#include <isa-l/erasure_code.h>
#include <stdio.h>

#include "base/hash.h"

enum {
    DATA_MAX = 16,
    PARITY_MAX = LAYOUT_SLOTS_MAX - DATA_MAX,
    TABLE_BYTES = 32, /* ISA-L expands each coefficient to so many */
};

bool layout_valid(struct layout l)
{
    return l.data >= 1 && l.data <= DATA_MAX && l.parity <= PARITY_MAX && (l.data == 1 || l.parity >= 1);
}

uint32_t layout_region(const char *name) { return name[0] != 0 ? MAX(crc32c(0, name, strlen(name)), 1) : 0; }

void layout_put_home(struct layout l, struct buf *out)
{
    buf_put_u8(out, l.survives_region);
    buf_put_u32(out, l.home);
}

void layout_take_home(struct reader *r, struct layout *l)
{
    uint8_t survives_region = reader_u8(r);
    l->survives_region = survives_region != 0;
    l->home = reader_u32(r);
    r->failed = r->failed || survives_region > 1 || !layout_has_home(*l);
}

/* Takes a number of one or two digits; 0 if there is none. */
static uint8_t take_count(const char **text)
{
    uint8_t count = 0;
    for (int digits = 0; digits < 2 && **text >= '0' && **text <= '9'; digits++)
        count = (uint8_t)(count * 10 + *(*text)++ - '0');
    return count;
}

static bool take_word(const char **text, const char *word)
{
    size_t n = strlen(word);
    if (strncmp(*text, word, n) != 0 || (*text)[n] == 0 || strchr(" :=", (*text)[n]) == NULL) return false;
    *text += n + 1;
    return true;
}

enum status layout_parse(const char *text, struct layout *out, struct error *err)
{
    struct layout l = {0};
    if (take_word(&text, "replicas")) {
        l = (struct layout){1, (uint8_t)(take_count(&text) - 1)};
    } else if (take_word(&text, "erasure")) {
        uint8_t data = take_count(&text);
        if (data > 1 && *text == '+') {
            text++;
            l = (struct layout){data, take_count(&text)};
        }
    }
    if (*text != 0 || !layout_valid(l))
        return error_set(
            err, ST_INVALID,
            "redundancy is 'replicas N' with N from 1 to %u, or 'erasure K+M' with K from 2 to %d and M from 1 to %d",
            LAYOUT_REPLICAS_MAX, DATA_MAX, PARITY_MAX);
    *out = l;
    return ST_OK;
}

void layout_format(struct layout l, char out[LAYOUT_TEXT_MAX])
{
    if (layout_is_coded(l)) snprintf(out, LAYOUT_TEXT_MAX, "erasure %u+%u", l.data, l.parity);
    else snprintf(out, LAYOUT_TEXT_MAX, "replicas %zu", layout_slots(l));
}

size_t layout_write_quorum(struct layout l, size_t nodes)
{
    return layout_is_coded(l) ? l.data + 1u : MIN(layout_slots(l), nodes) / 2 + 1;
}

size_t layout_fragment_bytes(struct layout l, size_t chunk_bytes)
{
    if (!layout_is_coded(l)) return chunk_bytes;
    return ((chunk_bytes + l.data - 1) / l.data + 63) / 64 * 64;
}

/* Every square part of a Cauchy matrix can be inverted, which is not so for ISA-L's Vandermonde matrix. */
static void make_matrix(struct layout l, uint8_t out[LAYOUT_SLOTS_MAX * DATA_MAX])
{
    ASSERT(layout_valid(l) && layout_is_coded(l));
    gf_gen_cauchy1_matrix(out, (int)layout_slots(l), l.data);
}

void layout_encode(struct layout l, uint8_t *stripe, size_t fragment_bytes)
{
    uint8_t matrix[LAYOUT_SLOTS_MAX * DATA_MAX], tables[TABLE_BYTES * DATA_MAX * PARITY_MAX];
    uint8_t *fragments[LAYOUT_SLOTS_MAX];
    make_matrix(l, matrix);
    for (size_t slot = 0; slot < layout_slots(l); slot++) fragments[slot] = stripe + slot * fragment_bytes;
    ec_init_tables(l.data, l.parity, matrix + (size_t)l.data * l.data, tables);
    ec_encode_data((int)fragment_bytes, l.data, l.parity, tables, fragments, fragments + l.data);
}

void layout_decode(struct layout l, const uint8_t *slots, uint8_t **pieces, size_t size, size_t wanted, uint8_t *out)
{
    uint8_t matrix[LAYOUT_SLOTS_MAX * DATA_MAX], rows[DATA_MAX * DATA_MAX], inverse[DATA_MAX * DATA_MAX];
    uint8_t tables[TABLE_BYTES * DATA_MAX];
    ASSERT(wanted < l.data);
    make_matrix(l, matrix);
    for (size_t i = 0; i < l.data; i++) memcpy(rows + i * l.data, matrix + (size_t)slots[i] * l.data, l.data);
    int singular = gf_invert_matrix(rows, inverse, l.data);
    ASSERT(singular == 0);
    ec_init_tables(l.data, 1, inverse + wanted * l.data, tables);
    ec_encode_data((int)size, l.data, 1, tables, pieces, &out);
}
