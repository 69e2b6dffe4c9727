/* catalog_project_hold.h - the holds of projects. catalog_hold.c implements it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a project's hold is stored under its name, a "~" and the project's id in decimal. Such holds have the settings from
 *             "held-64" on, so they never take a place that the default project needs. From cluster version 5.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_PROJECT_HOLD_H
#define CAIRN_MODEL_CATALOG_PROJECT_HOLD_H

#include "model/catalog/catalog_hold.h"

#define HOLD_PROJECT_MARK '~'
enum { HOLDS_OF_ALL_PROJECTS_MAX = 512, HOLDS_OF_ONE_PROJECT_MAX = 32 };

/* With this note, a hold on a project's key-value table covers all of that project's. */
#define HOLD_NOTE_ALL_KEYS "all-keys"

uint32_t hold_project(const char *stored_name);

#endif
