/* base64.h - bytes as base64 (RFC 4648, section 4), and back. It writes padding, and no line breaks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_BASE_BASE64_H
#define CAIRN_BASE_BASE64_H

#include "base/bytes.h"

static inline size_t base64_length(size_t data_bytes) { return (data_bytes + 2) / 3 * 4; }
int base64_digit_value(uint8_t c); /* -1 if it is no digit */

/* Both write a zero after the text, which is not counted. The first appends; the second returns base64_length. */
void base64_encode(struct bytes data, struct buf *out);
size_t base64_format(struct bytes data, char *out);

/* For both, `out` holds text.n / 4 * 3 bytes, and may have changed even if they fail. The text's length is a multiple of four.
 * The first takes only digits, and up to two '=' at the end. */
bool base64_parse(struct bytes text, uint8_t *out, size_t *out_size);
/* For logins and S3's forms, whose clients may rely on what OpenSSL's EVP_DecodeBlock accepts: blanks before the digits; blanks,
 * line ends and '-' after them; and '=' anywhere. There must be digits. */
bool base64_parse_lenient(struct bytes text, uint8_t *out, size_t *out_size);

#endif
