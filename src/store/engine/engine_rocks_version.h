/* engine_rocks_version.h - the versions of RocksDB that Cairn builds with, and how they differ.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Before you allow another one, check what engine_rocks.c and engine_rocks_memtable.cc say that they rely on, and which
 * defaults have changed. Only C++ can include this. */
#ifndef CAIRN_STORE_ENGINE_ROCKS_VERSION_H
#define CAIRN_STORE_ENGINE_ROCKS_VERSION_H

#include <rocksdb/version.h>

#define ROCKS_VERSION (ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR)

#if ROCKS_VERSION < 708 || ROCKSDB_MAJOR > 9
#error "Cairn needs RocksDB 7.8 to 9. See docs/operations/install.md for the tarball, which includes it."
#endif

#define ROCKS_ITERATORS_LOSE_ERRORS (ROCKS_VERSION < 807) /* see engine_rocks_blocks.cc */

#endif
