/* engine_rocks_encrypted.cc - encrypts RocksDB's files while the process has a data key.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The format is that of env/encrypted.c, through which the files to be ingested are written. RocksDB's own EncryptedFileSystem
 * is not used, so that a file without a whole header, which a crash can leave, is empty or damaged like any other.
 * RocksDB only appends here: the calls that would overwrite are refused, and it does without them. */
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "env/file_cipher.h"
#include "store/engine/engine_rocks_extra.h"

namespace
{
using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

constexpr size_t HEADER = CIPHER_HEADER_BYTES;
constexpr size_t PIECE_BYTES = 256 << 10; /* that are encrypted and written at a time */

uint64_t without_header(uint64_t size) { return size - std::min<uint64_t>(size, HEADER); }

class Cipher
{
  public:
    Cipher() = default;
    Cipher(const Cipher &) = delete;
    Cipher &operator=(const Cipher &) = delete;
    ~Cipher() { file_cipher_deinit(&cipher_); }

    void Begin(char *out_header)
    {
        file_cipher_init(&cipher_, CIPHER_APPEND);
        file_cipher_encode(&cipher_, reinterpret_cast<uint8_t *>(out_header));
    }

    IOStatus Decode(const Slice &header, const std::string &path)
    {
        bool valid = header.size() == HEADER &&
                     file_cipher_decode(reinterpret_cast<const uint8_t *>(header.data()), &cipher_) &&
                     cipher_.mode == CIPHER_APPEND;
        return valid ? IOStatus::OK() : IOStatus::Corruption(path, "no valid encryption header");
    }

    /* In counter mode, decrypting is the same. */
    Slice Apply(uint64_t offset, const Slice &in, char *out) const
    {
        file_cipher_encrypt(&cipher_, offset, in.data(), out, in.size());
        return {out, in.size()};
    }

  private:
    file_cipher cipher_{};
};

class SequentialFile : public rocksdb::FSSequentialFile
{
  public:
    explicit SequentialFile(std::unique_ptr<FSSequentialFile> file) : file_(std::move(file)) {}

    IOStatus Open(const std::string &path)
    {
        char scratch[HEADER];
        Slice header;
        IOStatus status = file_->Read(HEADER, IOOptions(), &header, scratch, nullptr);
        return status.ok() ? cipher_.Decode(header, path) : status;
    }

    IOStatus Read(size_t size, const IOOptions &options, Slice *result, char *scratch, IODebugContext *debug) override
    {
        IOStatus status = file_->Read(size, options, result, scratch, debug);
        if (!status.ok()) return status;
        *result = cipher_.Apply(offset_, *result, scratch);
        offset_ += result->size();
        return status;
    }

    IOStatus Skip(uint64_t size) override
    {
        offset_ += size;
        return file_->Skip(size);
    }

  private:
    std::unique_ptr<FSSequentialFile> file_;
    Cipher cipher_;
    uint64_t offset_ = 0;
};

class RandomAccessFile : public rocksdb::FSRandomAccessFile
{
  public:
    explicit RandomAccessFile(std::unique_ptr<FSRandomAccessFile> file) : file_(std::move(file)) {}

    IOStatus Open(const std::string &path)
    {
        char scratch[HEADER];
        Slice header;
        IOStatus status = file_->Read(0, HEADER, IOOptions(), &header, scratch, nullptr);
        return status.ok() ? cipher_.Decode(header, path) : status;
    }

    IOStatus Read(uint64_t offset, size_t size, const IOOptions &options, Slice *result, char *scratch,
                  IODebugContext *debug) const override
    {
        IOStatus status = file_->Read(HEADER + offset, size, options, result, scratch, debug);
        if (status.ok()) *result = cipher_.Apply(offset, *result, scratch);
        return status;
    }

    IOStatus Prefetch(uint64_t offset, size_t size, const IOOptions &options, IODebugContext *debug) override
    {
        return file_->Prefetch(HEADER + offset, size, options, debug);
    }

    void Hint(AccessPattern pattern) override { file_->Hint(pattern); }

  private:
    std::unique_ptr<FSRandomAccessFile> file_;
    Cipher cipher_;
};

class WritableFile : public rocksdb::FSWritableFile
{
  public:
    explicit WritableFile(std::unique_ptr<FSWritableFile> file) : file_(std::move(file)) {}

    IOStatus Begin()
    {
        char header[HEADER];
        cipher_.Begin(header);
        return status_ = file_->Append(Slice(header, HEADER), IOOptions(), nullptr);
    }

    /* After a failure it is not known where the file ends, so nothing more is appended. */
    IOStatus Append(const Slice &data, const IOOptions &options, IODebugContext *debug) override
    {
        buffer_.resize(std::max(buffer_.size(), std::min(data.size(), PIECE_BYTES)));
        for (size_t at = 0; at < data.size() && status_.ok(); at += PIECE_BYTES) {
            Slice piece(data.data() + at, std::min(data.size() - at, PIECE_BYTES));
            status_ = file_->Append(cipher_.Apply(offset_, piece, buffer_.data()), options, debug);
            offset_ += piece.size();
        }
        return status_;
    }

    IOStatus Append(const Slice &data, const IOOptions &options, const rocksdb::DataVerificationInfo &,
                    IODebugContext *debug) override
    {
        return Append(data, options, debug);
    }

    IOStatus RangeSync(uint64_t offset, uint64_t size, const IOOptions &options, IODebugContext *debug) override
    {
        return file_->RangeSync(HEADER + offset, size, options, debug);
    }

    void PrepareWrite(size_t offset, size_t size, const IOOptions &options, IODebugContext *debug) override
    {
        file_->PrepareWrite(HEADER + offset, size, options, debug);
    }

    uint64_t GetFileSize(const IOOptions &options, IODebugContext *debug) override
    {
        return without_header(file_->GetFileSize(options, debug));
    }

    void SetPreallocationBlockSize(size_t size) override { file_->SetPreallocationBlockSize(size); }
    bool IsSyncThreadSafe() const override { return file_->IsSyncThreadSafe(); }
    IOStatus Close(const IOOptions &options, IODebugContext *debug) override { return file_->Close(options, debug); }
    IOStatus Flush(const IOOptions &options, IODebugContext *debug) override { return file_->Flush(options, debug); }
    IOStatus Sync(const IOOptions &options, IODebugContext *debug) override { return file_->Sync(options, debug); }
    IOStatus Fsync(const IOOptions &options, IODebugContext *debug) override { return file_->Fsync(options, debug); }

  private:
    std::unique_ptr<FSWritableFile> file_;
    Cipher cipher_;
    std::vector<char> buffer_;
    uint64_t offset_ = 0;
    IOStatus status_; /* of the last append */
};

/* Replaces the file that was just opened by one that decrypts it. */
template <typename Decrypting, typename File> IOStatus decrypt(const std::string &path, std::unique_ptr<File> *file)
{
    auto decrypting = std::make_unique<Decrypting>(std::move(*file));
    IOStatus status = decrypting->Open(path);
    if (status.ok()) *file = std::move(decrypting);
    return status;
}

class EncryptedFiles : public rocksdb::FileSystemWrapper
{
  public:
    explicit EncryptedFiles(const std::shared_ptr<FileSystem> &plain) : FileSystemWrapper(plain) {}
    const char *Name() const override { return "CairnEncryptedFiles"; }

    IOStatus NewSequentialFile(const std::string &path, const FileOptions &options,
                               std::unique_ptr<rocksdb::FSSequentialFile> *result, IODebugContext *debug) override
    {
        IOStatus status = target()->NewSequentialFile(path, options, result, debug);
        uint64_t size = 0;
        if (status.ok() && data_key_in_use()) status = GetFileSize(path, IOOptions(), &size, debug);
        if (!status.ok() || !data_key_in_use()) return status;
        /* A crash may leave RocksDB's empty write-ahead log without its header. */
        return size == 0 ? (*result)->Skip(HEADER) : decrypt<SequentialFile>(path, result);
    }

    IOStatus NewRandomAccessFile(const std::string &path, const FileOptions &options,
                                 std::unique_ptr<rocksdb::FSRandomAccessFile> *result, IODebugContext *debug) override
    {
        IOStatus status = target()->NewRandomAccessFile(path, options, result, debug);
        return status.ok() && data_key_in_use() ? decrypt<RandomAccessFile>(path, result) : status;
    }

    IOStatus NewWritableFile(const std::string &path, const FileOptions &options,
                             std::unique_ptr<rocksdb::FSWritableFile> *result, IODebugContext *debug) override
    {
        IOStatus status = target()->NewWritableFile(path, options, result, debug);
        if (!status.ok() || !data_key_in_use()) return status;
        auto file = std::make_unique<WritableFile>(std::move(*result));
        status = file->Begin();
        if (status.ok()) *result = std::move(file);
        return status;
    }

    /* RocksDB would sync a file that it ingests, which its writer has done. */
    IOStatus ReopenWritableFile(const std::string &path, const FileOptions &options,
                                std::unique_ptr<rocksdb::FSWritableFile> *result, IODebugContext *debug) override
    {
        return data_key_in_use() ? Refused() : target()->ReopenWritableFile(path, options, result, debug);
    }

    IOStatus ReuseWritableFile(const std::string &path, const std::string &old_path, const FileOptions &options,
                               std::unique_ptr<rocksdb::FSWritableFile> *result, IODebugContext *debug) override
    {
        return data_key_in_use() ? Refused() : target()->ReuseWritableFile(path, old_path, options, result, debug);
    }

    /* RocksDB would write an ingested file's sequence number into it, which the manifest has as well. */
    IOStatus NewRandomRWFile(const std::string &path, const FileOptions &options,
                             std::unique_ptr<rocksdb::FSRandomRWFile> *result, IODebugContext *debug) override
    {
        return data_key_in_use() ? Refused() : target()->NewRandomRWFile(path, options, result, debug);
    }

    IOStatus Truncate(const std::string &path, size_t size, const IOOptions &options, IODebugContext *debug) override
    {
        return target()->Truncate(path, data_key_in_use() ? HEADER + size : size, options, debug);
    }

    IOStatus GetFileSize(const std::string &path, const IOOptions &options, uint64_t *size,
                         IODebugContext *debug) override
    {
        IOStatus status = target()->GetFileSize(path, options, size, debug);
        if (status.ok() && data_key_in_use()) *size = without_header(*size);
        return status;
    }

    IOStatus GetChildrenFileAttributes(const std::string &dir, const IOOptions &options,
                                       std::vector<rocksdb::FileAttributes> *result, IODebugContext *debug) override
    {
        IOStatus status = target()->GetChildrenFileAttributes(dir, options, result, debug);
        if (!status.ok() || !data_key_in_use()) return status;
        for (auto &file : *result) file.size_bytes = without_header(file.size_bytes);
        return status;
    }

  private:
    static IOStatus Refused() { return IOStatus::NotSupported("an encrypted file is written once"); }
};
} // namespace

extern "C" void rocks_encrypt_files(rocksdb_options_t *options)
{
    auto *o = reinterpret_cast<rocksdb::Options *>(options); /* its only member (db/c.cc) */
    static rocksdb::Env *const env =
        rocksdb::NewCompositeEnv(std::make_shared<EncryptedFiles>(o->env->GetFileSystem())).release();
    o->env = env;
}
