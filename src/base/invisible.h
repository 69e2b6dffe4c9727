/* invisible.h - refuses the characters in a name that its reader can't see.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   text that was copied from a page may have a no-break space or a mark of direction. Two names then look alike and differ.
 *            Plain spaces and line ends count only at the ends. Bytes that are not UTF-8 pass.
 * Threading: pure. */
#ifndef CAIRN_BASE_INVISIBLE_H
#define CAIRN_BASE_INVISIBLE_H

#include "base/bytes.h"
#include "base/status.h"

enum invisible_places { INVISIBLE_ANYWHERE, INVISIBLE_AT_ENDS /* for a path, which may have any character */ };

/* ST_INVALID, with a text that names the first such character. */
enum status invisible_refuse(struct bytes text, enum invisible_places places, struct error *err);

#endif
