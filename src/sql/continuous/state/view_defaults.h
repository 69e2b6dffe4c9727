/* view_defaults.h - what a continuous view does about lagging and lost input unless its options say otherwise.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CONTINUOUS_STATE_VIEW_DEFAULTS_H
#define CAIRN_SQL_CONTINUOUS_STATE_VIEW_DEFAULTS_H

#include "sql/catalog/schema.h"

enum { IDLE_TIMEOUT_DEFAULT_US = 60 * 1000 * 1000 };

/* Further bits of view_options: the user has chosen 'warn'. The fields refuses_loss and stop_fails_readers say that the user has chosen
 * 'fail'. A view with neither fails too. Earlier releases stored only the fields, so they come first. */
enum { VIEW_WARNS_OF_LOSS = 1 << 8, VIEW_WARNS_WHEN_STOPPED = 1 << 9 };

static inline bool view_warns_of_loss(const struct relation *view)
{
    return !view->continuous.reading.refuses_loss && (view->view_options & VIEW_WARNS_OF_LOSS) != 0;
}

static inline bool view_warns_when_stopped(const struct relation *view)
{
    return !view->continuous.stop_fails_readers && (view->view_options & VIEW_WARNS_WHEN_STOPPED) != 0;
}

#endif
