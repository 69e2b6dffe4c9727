/* engine_version.h - refuses an engine's directory that a newer RocksDB has written.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   RocksDB drops what it does not know of a newer manifest, and reports a newer table as damage, which a node would
 *            set aside. So whoever is about to change a data directory asks here first.
 * Threading: blocking.
 * Errors:    ST_VERSION. It writes nothing, and leaves missing or damaged files to engine_open. */
#ifndef CAIRN_STORE_ENGINE_VERSION_H
#define CAIRN_STORE_ENGINE_VERSION_H

#include "env/env.h"

enum status engine_check_version(struct env *env, const char *dir, struct error *err);

#endif
