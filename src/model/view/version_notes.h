/* version_notes.h - what the version log says of writes that leave no history: bulk runs, imports and range deletions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a *note* is a version whose states are both empty, and whose key is: kind u8 | lo lp | hi lp | suffix lp.
 *             Only the archive of backups reads notes. From cluster version 3.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_VERSION_NOTES_H
#define CAIRN_MODEL_VERSION_NOTES_H

#include "model/view/version_log.h"

enum version_note_kind {
    NOTE_IMPORTED, /* the key `lo` */
    NOTE_LOADED,   /* keys from `lo` to `hi`, inclusive */
    NOTE_ERASED,   /* as txn_erase.h says; the op may have left some to the next one */
    NOTE_KINDS
};

struct version_note {
    enum version_note_kind kind;
    struct bytes lo, hi, suffix;
};
bool version_note_decode(struct bytes key, struct version_note *out);

/* A writer for the notes of an op that writes no versions. It writes nothing while the log is off. */
struct version_writer version_notes_begin(struct op_view *view);
void version_writer_note(struct version_writer *w, const struct version_note *note);

#endif
