/* deb822.h - records of "Name: value" lines, as in Debian's package lists.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format: deb822(5). A line that begins with a space or tab continues the field before it, blank lines separate
 *         records, and a line that begins with '#' is ignored wherever it stands. */
#ifndef CAIRN_FORMAT_DEB822_H
#define CAIRN_FORMAT_DEB822_H

#include "format/record_builder.h"
#include "format/text.h"

/* Do nearly all of the first lines have the form of fields? */
bool deb822_recognise(struct bytes sample);
enum status deb822_next(struct record_builder *builder, struct text *text, struct record *out, struct error *err);

#endif
