/* kept_open.h - bounds the descriptors of table files, for all engines of the process together.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    RocksDB has to keep the readers of all tables (engine_rocks.c), but they need not keep their descriptors. Tables get
 *             a third of the limit on open files. Beyond that, one that has not been read lately is closed, by the CLOCK algorithm.
 * Ownership:  a file is closed once neither its KeptOpen nor a caller holds it.
 * Threading:  any thread. Use takes only the lock of its own file, and never waits for the disk. C++ only. */
#ifndef CAIRN_STORE_ENGINE_SHARE_KEPT_OPEN_H
#define CAIRN_STORE_ENGINE_SHARE_KEPT_OPEN_H

#include <rocksdb/file_system.h>

#include <list>
#include <memory>
#include <mutex>

class KeptOpen
{
  public:
    using File = std::shared_ptr<rocksdb::FSRandomAccessFile>;

    KeptOpen() = default;
    KeptOpen(const KeptOpen &) = delete;
    KeptOpen &operator=(const KeptOpen &) = delete;
    ~KeptOpen();

    File Use();           /* null: it is closed */
    File Keep(File file); /* returns the one to use, which is another if the file is open already */

  private:
    static File GiveUpOne();

    std::mutex mutex_;
    File kept_;                                       /* not null: it is in the list of all that are kept, at place_ */
    std::weak_ptr<rocksdb::FSRandomAccessFile> open_; /* a caller may hold it longer */
    bool was_used_ = false;
    std::list<KeptOpen *>::iterator place_;
};

#endif
