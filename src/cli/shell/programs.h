/* programs.h - the user's pager and editor, for a session at a terminal.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_SHELL_PROGRAMS_H
#define CAIRN_CLI_SHELL_PROGRAMS_H

#include <stdio.h>

#include "base/bytes.h"
#include "base/status.h"

/* NULL: so many lines of that width fit on the screen, or the user wants no pager. */
FILE *pager_open(size_t lines, size_t width);
bool pager_close(FILE *pager); /* false: it could not be started, and has shown nothing */

/* Replaces the text by what the user saves. ST_CANCELLED: the editor has failed, or has saved nothing. */
enum status editor_edit(struct buf *text, struct error *err);

#endif
