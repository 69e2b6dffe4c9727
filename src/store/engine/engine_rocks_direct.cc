/* engine_rocks_direct.cc - writes the long values in RocksDB's table files with direct I/O.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Small rows belong in the page cache, from which the event loop reads them. Long values are read by workers, and mostly on one
 * replica. Finding new pages for them costs more than the rest of a flush, and pushes the small rows out.
 *
 * RocksDB gathers small blocks in a buffer, and appends a block that exceeds it by itself. Such an append begins a stretch, which
 * lasts until a buffer of small ones has come. The whole pages of a stretch are written directly. All else goes through RocksDB's own
 * file, which also reports the errors. A table file is read only after its sync, so Flush need not write what waits here. */
#include <fcntl.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <string>

#include "store/engine/engine_rocks_extra.h"

namespace
{
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

constexpr size_t PAGE_BYTES = 4096;
constexpr size_t WRITE_BYTES =
    512 << 10; /* the log's syncs may wait behind so much. A shorter stretch uses the cache */

struct alignas(PAGE_BYTES) Pages {
    char bytes[WRITE_BYTES];
};

class TableFile : public rocksdb::FSWritableFileOwnerWrapper
{
  public:
    TableFile(std::unique_ptr<FSWritableFile> file, int direct_fd, size_t buffer_bytes)
        : FSWritableFileOwnerWrapper(std::move(file)), direct_fd_(direct_fd), buffer_bytes_(buffer_bytes),
          small_bytes_(buffer_bytes)
    {
    }
    ~TableFile() override { close(direct_fd_); }

    IOStatus Append(const Slice &data, const IOOptions &, IODebugContext *) override
    {
        small_bytes_ = data.size() > buffer_bytes_ ? 0 : small_bytes_ + data.size();
        if (small_bytes_ < buffer_bytes_) {
            Gather(data);
        } else {
            if (waiting_ != 0) Drain();
            WriteCached(data);
        }
        return status_;
    }

    IOStatus Append(const Slice &data, const IOOptions &options, const rocksdb::DataVerificationInfo &,
                    IODebugContext *debug) override
    {
        return Append(data, options, debug);
    }

    uint64_t GetFileSize(const IOOptions &, IODebugContext *) override { return written_ + waiting_; }
    bool IsSyncThreadSafe() const override { return false; }
    IOStatus Sync(const IOOptions &options, IODebugContext *debug) override
    {
        return Drain() ? target()->Sync(options, debug) : status_;
    }
    IOStatus Fsync(const IOOptions &options, IODebugContext *debug) override
    {
        return Drain() ? target()->Fsync(options, debug) : status_;
    }
    IOStatus Close(const IOOptions &options, IODebugContext *debug) override
    {
        return Drain() ? target()->Close(options, debug) : status_;
    }

  private:
    void Gather(Slice data)
    {
        if (pages_ == nullptr) pages_ = std::make_unique<Pages>();
        while (!data.empty() && status_.ok()) {
            size_t in_page = written_ % PAGE_BYTES;
            size_t size = std::min(data.size(), in_page != 0 ? PAGE_BYTES - in_page : WRITE_BYTES - waiting_);
            memcpy(pages_->bytes + waiting_, data.data(), size);
            data.remove_prefix(size);
            waiting_ += size;
            if (in_page != 0 || (waiting_ == WRITE_BYTES && !WriteDirectly())) Drain();
        }
    }

    bool WriteDirectly()
    {
        if (pwrite(direct_fd_, pages_->bytes, waiting_, static_cast<off_t>(written_)) != static_cast<ssize_t>(waiting_))
            return false;
        written_ += waiting_;
        waiting_ = 0;
        return true;
    }

    void WriteCached(const Slice &data)
    {
        if (status_.ok()) status_ = target()->PositionedAppend(data, written_, IOOptions(), nullptr);
        written_ += data.size();
    }

    /* Even an empty write tells RocksDB's file its size, to which it truncates itself when it is closed. */
    bool Drain()
    {
        WriteCached(waiting_ != 0 ? Slice(pages_->bytes, waiting_) : Slice());
        waiting_ = 0;
        return status_.ok();
    }

    const int direct_fd_;
    const size_t buffer_bytes_; /* of RocksDB's buffer */
    size_t small_bytes_;        /* appended since the last large block */
    std::unique_ptr<Pages> pages_;
    size_t waiting_ = 0; /* bytes in pages_ */
    uint64_t written_ = 0;
    IOStatus status_; /* after a failure nothing more is written */
};

class DirectFiles : public rocksdb::FileSystemWrapper
{
  public:
    using FileSystemWrapper::FileSystemWrapper;
    const char *Name() const override { return "CairnDirectFiles"; }

    IOStatus NewWritableFile(const std::string &path, const rocksdb::FileOptions &options,
                             std::unique_ptr<rocksdb::FSWritableFile> *result, IODebugContext *debug) override
    {
        IOStatus status = target()->NewWritableFile(path, options, result, debug);
        int fd = status.ok() && Slice(path).ends_with(".sst") ? open(path.c_str(), O_WRONLY | O_DIRECT | O_CLOEXEC)
                                                              : -1;
        if (fd >= 0)
            *result = std::make_unique<TableFile>(std::move(*result), fd, options.writable_file_max_buffer_size);
        return status;
    }
};
} // namespace

extern "C" void rocks_write_long_values_directly(rocksdb_options_t *options)
{
    auto *o = reinterpret_cast<rocksdb::Options *>(options); /* its only member (db/c.cc) */
    static rocksdb::Env *const env =
        rocksdb::NewCompositeEnv(std::make_shared<DirectFiles>(o->env->GetFileSystem())).release();
    o->env = env;
}
