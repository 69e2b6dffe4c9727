/* old_view_encoding.h - the encoding of a file for a stored view that names none.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   releases up to 0.5.0 read such a view's files as UTF-8, UTF-16 or Windows-1252, by the look of the bytes, and the
 *            view keeps its results. Nothing else guesses an encoding. This stands between a source and the text that reads
 *            it, and tells the text its encoding before it hands over the first byte that is not ASCII.
 * Ownership: it borrows the text and the source. */
#ifndef CAIRN_SQL_FILES_OLD_VIEW_ENCODING_H
#define CAIRN_SQL_FILES_OLD_VIEW_ENCODING_H

#include "format/text.h"

#define ENCODING_OF_OLD_VIEW "guessed" /* in a struct file_scan; no user can name it */

struct old_view_encoding {
    struct text *text;
    struct byte_source source;
    struct buf ahead; /* read from the source, and not yet handed over */
    bool has_ended;   /* the source */
    bool is_at_start; /* of the file */
    bool is_settled;
};

/* Takes the place of the text's source. The text is UTF-8, and has read nothing yet. */
void old_view_encoding_init(struct old_view_encoding *old, struct text *text, bool is_at_start);
void old_view_encoding_deinit(struct old_view_encoding *old);

#endif
