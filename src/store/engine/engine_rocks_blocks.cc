/* engine_rocks_blocks.cc - notices the damaged blocks that RocksDB's iterators pass over in silence.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Before version 8.7 an iterator forgets the error of a block when it crosses from one file to the next, or seeks past a
 * range tombstone (facebook/rocksdb #11782 and #11786). It leaves rows out and reports success. Gets and compactions
 * take other paths and do report the error.
 *
 * So the file system that RocksDB reads through checks each block once more while an iterator moves. This relies on:
 *  - During a move each read is one block with its trailer. That holds as long as the iterator has no readahead_size
 *    and the file accepts Prefetch; otherwise RocksDB reads ahead into a buffer of its own.
 *  - The trailer of format_version 5: one byte for the compression, then a checksum of the block and that byte. */
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>
#include <xxhash.h>

#include <cstring>
#include <memory>
#include <string>

#include "store/engine/engine_rocks_extra.h"
#include "store/engine/engine_rocks_version.h"

namespace
{
constexpr size_t TRAILER_BYTES = 5;

thread_local bool watching;
thread_local char *first_error; /* from strdup */

bool checksum_matches(const rocksdb::Slice &block)
{
    if (block.size() < TRAILER_BYTES) return false;
    size_t size = block.size() - TRAILER_BYTES;
    uint32_t stored;
    memcpy(&stored, block.data() + size + 1, sizeof stored);
    uint32_t compression = static_cast<uint8_t>(block[size]);
    return stored == (static_cast<uint32_t>(XXH3_64bits(block.data(), size)) ^ compression * 0x6b9083d9U);
}

void keep_error(const rocksdb::Status &status)
{
    if (first_error == nullptr) first_error = strdup(status.ToString().c_str());
}

class CheckedFile : public rocksdb::FSRandomAccessFileOwnerWrapper
{
  public:
    CheckedFile(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::string path)
        : FSRandomAccessFileOwnerWrapper(std::move(file)), path_(std::move(path))
    {
    }

    rocksdb::IOStatus Read(uint64_t offset, size_t size, const rocksdb::IOOptions &options, rocksdb::Slice *result,
                           char *scratch, rocksdb::IODebugContext *debug) const override
    {
        rocksdb::IOStatus status = target()->Read(offset, size, options, result, scratch, debug);
        if (!watching) return status;
        if (!status.ok()) keep_error(status);
        else if (result->size() != size || !checksum_matches(*result))
            keep_error(rocksdb::Status::Corruption("block checksum mismatch in " + path_ + " offset " +
                                                   std::to_string(offset) + " size " + std::to_string(size)));
        return status;
    }

    rocksdb::IOStatus Prefetch(uint64_t offset, size_t size, const rocksdb::IOOptions &options,
                               rocksdb::IODebugContext *debug) override
    {
        rocksdb::IOStatus status = target()->Prefetch(offset, size, options, debug);
        return watching ? rocksdb::IOStatus::OK() : status;
    }

  private:
    std::string path_;
};

class CheckedFileSystem : public rocksdb::FileSystemWrapper
{
  public:
    using FileSystemWrapper::FileSystemWrapper;
    const char *Name() const override { return "CairnCheckedFileSystem"; }

    rocksdb::IOStatus NewRandomAccessFile(const std::string &path, const rocksdb::FileOptions &options,
                                          std::unique_ptr<rocksdb::FSRandomAccessFile> *result,
                                          rocksdb::IODebugContext *debug) override
    {
        watching = false; /* files are open before iterators need them; if one is not, its footer is no block */
        rocksdb::IOStatus status = target()->NewRandomAccessFile(path, options, result, debug);
        if (status.ok()) *result = std::make_unique<CheckedFile>(std::move(*result), path);
        return status;
    }
};
} // namespace

extern "C" bool rocks_checks_blocks(void) { return ROCKS_ITERATORS_LOSE_ERRORS; }

extern "C" void rocks_check_blocks(rocksdb_options_t *options)
{
    if (!ROCKS_ITERATORS_LOSE_ERRORS) return;
    auto *o = reinterpret_cast<rocksdb::Options *>(options); /* its only member (db/c.cc) */
    static rocksdb::Env *const env =
        rocksdb::NewCompositeEnv(std::make_shared<CheckedFileSystem>(o->env->GetFileSystem())).release();
    o->env = env;
}

extern "C" void rocks_watch_blocks(void) { watching = true; }

extern "C" char *rocks_block_error(void)
{
    char *error = first_error;
    watching = false;
    first_error = nullptr;
    return error;
}
