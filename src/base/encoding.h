/* encoding.h - turns the bytes of a file into UTF-8.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an encoding is what a byte-order mark or the user names, and is never guessed. ICU decodes it. No other module
 *            knows a mark. format/text.h reads streams with this.
 * Threading: pure. */
#ifndef CAIRN_BASE_ENCODING_H
#define CAIRN_BASE_ENCODING_H

#include "base/bytes.h"
#include "base/status.h"

/* An encoding is one of these, or any name that ICU knows. */
#define ENCODING_UTF8         "utf-8"
#define ENCODING_BYTES        "bytes" /* not decoded and not checked */
#define ENCODING_WINDOWS_1252 "windows-1252"

enum { UTF8_MARK_BYTES = 3 };

/* The encoding that a user means by this name, which may be the name itself; NULL if it is unknown. */
const char *encoding_find(const char *name);
/* Takes a byte-order mark off the front, and returns its encoding. NULL: there is none. */
const char *encoding_take_mark(struct bytes *content);

/* Appends a whole file's text, and a zero byte that `out` does not count. A file without a mark is copied unchecked, because
 * its parser may ignore a comment or take a path as bytes. An error names the line. */
enum status encoding_decode_file(struct bytes content, struct buf *out, struct error *err);
/* For decoded text that must be UTF-8 throughout, without a zero byte. An error names the line. */
enum status encoding_check_text(struct bytes text, struct error *err);

/* Decodes a stream, which may be cut anywhere. Zeroed, it passes the bytes on. */
struct decoder {
    const char *encoding;
    struct UConverter *converter; /* NULL for ENCODING_UTF8 and ENCODING_BYTES */
    struct buf units;             /* UTF-16, on the way from the converter to the caller */
};

enum status decoder_init(struct decoder *decoder, const char *encoding, struct error *err); /* it borrows the name */
void decoder_deinit(struct decoder *decoder);
/* Appends all text before a fault. */
enum status decoder_put(struct decoder *decoder, struct bytes raw, bool is_last, struct buf *out, struct error *err);
bool decoder_needs_mark(const struct decoder *decoder); /* its encoding leaves the order of bytes open */
/* Whether decoding can begin after any line feed, and ASCII characters can be found without decoding. */
bool decoder_is_splittable(const struct decoder *decoder);

#endif
