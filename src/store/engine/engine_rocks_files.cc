/* engine_rocks_files.cc - the files that RocksDB reads blocks from, which can be told to use the kernel's page cache alone.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Reading a block from the page cache costs less than handing the read to a worker, but an event loop must not wait for
 * the disk. preadv2 with RWF_NOWAIT does the first and refuses the second. RocksDB's own files neither have that call nor
 * show their descriptor, so these replace them. They assume what engine_rocks.c configures: no direct I/O and no mmap. */
#include <fcntl.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <memory>
#include <string>
#include <system_error>

#include "store/engine/engine_rocks_extra.h"

namespace
{
using rocksdb::IOStatus;

/* A larger block holds a large value, and takes too long to copy and decompress on an event loop. */
constexpr size_t NO_WAIT_BYTES_MAX = 16 << 10;

thread_local bool no_wait;
thread_local bool no_reads; /* with no_wait: not even from the page cache */
thread_local bool refused;  /* a read, since no_wait was set */
thread_local unsigned reads;

IOStatus error_of(const std::string &doing, int code)
{
    std::string cause = std::generic_category().message(code);
    return code == ENOENT ? IOStatus::PathNotFound(doing, cause) : IOStatus::IOError(doing, cause);
}

class BlockFile : public rocksdb::FSRandomAccessFile
{
  public:
    BlockFile(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}
    ~BlockFile() override { close(fd_); }

    IOStatus Read(uint64_t offset, size_t size, const rocksdb::IOOptions &, rocksdb::Slice *result, char *scratch,
                  rocksdb::IODebugContext *) const override
    {
        *result = rocksdb::Slice(scratch, 0);
        if (!no_wait) return ReadWaiting(offset, size, result, scratch);
        refused = refused || no_reads || !ReadCached(offset, size, scratch);
        if (refused) return IOStatus::Busy();
        reads++;
        *result = rocksdb::Slice(scratch, size);
        return IOStatus::OK();
    }

    IOStatus Prefetch(uint64_t offset, size_t size, const rocksdb::IOOptions &, rocksdb::IODebugContext *) override
    {
        if (no_wait || readahead(fd_, static_cast<off64_t>(offset), size) == 0) return IOStatus::OK();
        int code = errno;
        return error_of("reading ahead in " + path_, code);
    }

    void Hint(AccessPattern pattern) override
    {
        if (pattern == kNormal) posix_fadvise(fd_, 0, 0, POSIX_FADV_NORMAL);
        else if (pattern == kRandom) posix_fadvise(fd_, 0, 0, POSIX_FADV_RANDOM);
        else if (pattern == kSequential) posix_fadvise(fd_, 0, 0, POSIX_FADV_SEQUENTIAL);
    }

  private:
    /* The result is short only at the end of the file. */
    IOStatus ReadWaiting(uint64_t offset, size_t size, rocksdb::Slice *result, char *scratch) const
    {
        size_t done = 0;
        while (done < size) {
            ssize_t count = pread(fd_, scratch + done, size - done, static_cast<off_t>(offset + done));
            int code = errno;
            if (count == 0) break;
            if (count > 0) done += static_cast<size_t>(count);
            else if (code != EINTR) return error_of("reading " + path_ + " at " + std::to_string(offset), code);
        }
        *result = rocksdb::Slice(scratch, done);
        return IOStatus::OK();
    }

    bool ReadCached(uint64_t offset, size_t size, char *scratch) const
    {
        if (size > NO_WAIT_BYTES_MAX || unsupported_.load(std::memory_order_relaxed)) return false;
        iovec into = {scratch, size};
        ssize_t count = preadv2(fd_, &into, 1, static_cast<off_t>(offset), RWF_NOWAIT);
        if (count < 0 && (errno == EOPNOTSUPP || errno == ENOSYS)) unsupported_.store(true, std::memory_order_relaxed);
        return count == static_cast<ssize_t>(size);
    }

    const int fd_;
    const std::string path_;
    mutable std::atomic<bool> unsupported_{false}; /* the kernel or the file system lacks RWF_NOWAIT */
};

class BlockFileSystem : public rocksdb::FileSystemWrapper
{
  public:
    BlockFileSystem() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
    const char *Name() const override { return "CairnBlockFileSystem"; }

    IOStatus NewRandomAccessFile(const std::string &path, const rocksdb::FileOptions &,
                                 std::unique_ptr<rocksdb::FSRandomAccessFile> *result,
                                 rocksdb::IODebugContext *) override
    {
        int fd;
        do {
            fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
        } while (fd < 0 && errno == EINTR);
        int code = errno;
        if (fd < 0) return error_of("opening " + path, code);
        *result = std::make_unique<BlockFile>(fd, path);
        return IOStatus::OK();
    }
};
} // namespace

extern "C" void rocks_use_block_files(rocksdb_options_t *options)
{
    static rocksdb::Env *const env = rocksdb::NewCompositeEnv(std::make_shared<BlockFileSystem>()).release();
    reinterpret_cast<rocksdb::Options *>(options)->env = env; /* its only member (db/c.cc) */
}

extern "C" void rocks_no_wait_begin(void)
{
    no_wait = true;
    no_reads = refused = false;
    reads = 0;
}

extern "C" void rocks_no_reads_begin(void)
{
    rocks_no_wait_begin();
    no_reads = true;
}

extern "C" bool rocks_no_wait_end(void)
{
    no_wait = false;
    return !refused;
}

extern "C" bool rocks_refuses_to_wait(void)
{
    refused = refused || no_wait;
    return no_wait;
}

extern "C" unsigned rocks_no_wait_reads(void) { return reads; }
