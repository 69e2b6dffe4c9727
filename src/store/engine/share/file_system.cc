/* file_system.cc - shows RocksDB a shared table and its companions as one ordinary file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * RocksDB links a table when it ingests it or makes a checkpoint, and then syncs the directory. Companions are linked before their table and
 * removed after it. So a crash can only leave companions without a table, and the engine removes those when it is opened. */
#include "store/engine/share/file_system.h"

#include <endian.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <system_error>
#include <vector>

#include "store/engine/share/kept_open.h"

namespace
{
using rocksdb::FileOptions;
using rocksdb::FSRandomAccessFile;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;
using std::string;

rocksdb::DB *db_of(rocksdb_t *db) { return *reinterpret_cast<rocksdb::DB **>(db); /* its only member (db/c.cc) */ }

char *text_of(const IOStatus &status) { return status.ok() ? nullptr : strdup(status.ToString().c_str()); }

IOStatus status_of(char *error)
{
    if (error == nullptr) return IOStatus::OK();
    const string text = error;
    free(error);
    if (text.rfind(CORRUPTION, 0) == 0) return IOStatus::Corruption(text.substr(strlen(CORRUPTION)));
    return IOStatus::IOError(text);
}

/* ---- open files ---- */

struct OpenFile;

struct SharedRange {
    string last_key;
    uint64_t size, stored_bytes;
};

struct Directory {
    std::mutex mutex;
    std::map<ino_t, std::weak_ptr<OpenFile>> files;
    std::multimap<string, SharedRange> shared; /* by their first keys */
    std::multiset<string> bounds;              /* where those begin and end, also in their sources */
    std::atomic<uint64_t> bytes{0};
};

struct OpenFile {
    std::shared_ptr<Directory> directory;
    ino_t inode = 0;
    uint64_t size = 0;
    string path; /* the first by which it was opened */
    KeptOpen descriptor;

    ~OpenFile()
    {
        if (directory == nullptr) return;
        std::lock_guard<std::mutex> guard(directory->mutex);
        directory->bytes -= size;
        auto known = directory->files.find(inode);
        if (known != directory->files.end() && known->second.expired()) directory->files.erase(known);
    }
};

rocksdb::FileSystem *stored_files; /* the layer below this one */

std::shared_ptr<Directory> directory_at(const string &path)
{
    static std::mutex mutex;
    static auto *const all = new std::map<std::pair<dev_t, ino_t>, std::weak_ptr<Directory>>;
    struct stat facts = {};
    stat(path.c_str(), &facts); /* if it fails, so will the opening of its files */
    std::lock_guard<std::mutex> guard(mutex);
    std::weak_ptr<Directory> &known = (*all)[{facts.st_dev, facts.st_ino}];
    std::shared_ptr<Directory> directory = known.lock();
    if (directory == nullptr) known = directory = std::make_shared<Directory>();
    return directory;
}

std::shared_ptr<Directory> directory_of(const string &file) { return directory_at(file.substr(0, file.rfind('/'))); }

IOStatus open_stored(const string &path, std::shared_ptr<FSRandomAccessFile> *out)
{
    std::unique_ptr<FSRandomAccessFile> file;
    IOStatus status = stored_files->NewRandomAccessFile(path, FileOptions(), &file, nullptr);
    *out = std::move(file);
    return status;
}

/* A thousand branches of one database thus take the descriptors of its files once. Without a descriptor, a deleted file's inode
 * may have passed to another. */
IOStatus open_file(const string &path, std::shared_ptr<OpenFile> *out, std::shared_ptr<FSRandomAccessFile> *out_file)
{
    auto opened = std::make_shared<OpenFile>();
    std::shared_ptr<OpenFile> known;
    struct stat facts = {};
    IOStatus status = open_stored(path, out_file);
    if (status.ok()) status = stored_files->GetFileSize(path, IOOptions(), &opened->size, nullptr);
    if (status.ok() && stat(path.c_str(), &facts) != 0)
        status = IOStatus::IOError(path, std::generic_category().message(errno));
    if (!status.ok()) return status;
    std::shared_ptr<Directory> directory = directory_of(path);
    {
        std::lock_guard<std::mutex> guard(directory->mutex);
        *out = known = directory->files[facts.st_ino].lock();
        if (known == nullptr || known->size != opened->size) {
            opened->directory = directory;
            opened->inode = facts.st_ino;
            opened->path = path;
            directory->bytes += opened->size;
            directory->files[facts.st_ino] = *out = opened;
        }
    }
    *out_file = (*out)->descriptor.Keep(std::move(*out_file));
    return status;
}

/* RocksDB deletes no table that it may still read, so this one can be opened again by its name. */
class PlainTable : public FSRandomAccessFile
{
  public:
    PlainTable(std::shared_ptr<OpenFile> open, string path) : open_(std::move(open)), path_(std::move(path)) {}

    IOStatus Read(uint64_t offset, size_t size, const IOOptions &options, Slice *result, char *scratch,
                  IODebugContext *debug) const override
    {
        std::shared_ptr<FSRandomAccessFile> file = open_->descriptor.Use();
        *result = Slice(scratch, 0);
        if (file == nullptr && rocks_refuses_to_wait()) return IOStatus::Busy();
        if (file == nullptr) {
            IOStatus status = open_stored(path_, &file);
            if (!status.ok()) return status;
            file = open_->descriptor.Keep(std::move(file));
        }
        return file->Read(offset, size, options, result, scratch, debug);
    }

    IOStatus Prefetch(uint64_t offset, size_t size, const IOOptions &options, IODebugContext *debug) override
    {
        std::shared_ptr<FSRandomAccessFile> file = open_->descriptor.Use();
        return file != nullptr ? file->Prefetch(offset, size, options, debug) : IOStatus::OK();
    }

    void Hint(AccessPattern pattern) override
    {
        std::shared_ptr<FSRandomAccessFile> file = open_->descriptor.Use();
        if (file != nullptr) file->Hint(pattern);
    }

  private:
    std::shared_ptr<OpenFile> open_;
    string path_;
};

class SharedTable : public FSRandomAccessFile
{
  public:
    SharedTable(stored_table *table, const string &path) : table_(table), directory_(directory_of(path))
    {
        const stored_table_facts facts = stored_table_facts_of(table);
        std::lock_guard<std::mutex> guard(directory_->mutex);
        range_ = directory_->shared.insert({{facts.keys.lo, facts.keys.lo_size},
                                            {{facts.keys.hi, facts.keys.hi_size}, facts.size, facts.stored_bytes}});
        const uint32_t source = htobe32(facts.source_table);
        for (string bound : {range_->first, range_->second.last_key + '\0'}) {
            bounds_.push_back(bound);
            bounds_.push_back(bound.replace(0, sizeof source, reinterpret_cast<const char *>(&source), sizeof source));
        }
        directory_->bounds.insert(bounds_.begin(), bounds_.end());
    }

    ~SharedTable() override
    {
        stored_table_close(table_);
        std::lock_guard<std::mutex> guard(directory_->mutex);
        for (const string &bound : bounds_) directory_->bounds.erase(directory_->bounds.find(bound));
        directory_->shared.erase(range_);
    }

    IOStatus Read(uint64_t offset, size_t size, const IOOptions &, Slice *result, char *scratch,
                  IODebugContext *) const override
    {
        offset = std::min(offset, range_->second.size);
        size = std::min<uint64_t>(size, range_->second.size - offset);
        IOStatus status = status_of(stored_table_read(table_, offset, size, scratch));
        *result = Slice(scratch, status.ok() ? size : 0);
        return status;
    }

    IOStatus Prefetch(uint64_t offset, size_t size, const IOOptions &, IODebugContext *) override
    {
        stored_table_prefetch(table_, offset, size);
        return IOStatus::OK();
    }

  private:
    stored_table *table_;
    std::shared_ptr<Directory> directory_;
    std::multimap<string, SharedRange>::iterator range_;
    std::vector<string> bounds_; /* its own, and those of its source */
};

/* For a checkpoint on another file system, which thus gets an ordinary table. */
class SequentialTable : public rocksdb::FSSequentialFile
{
  public:
    explicit SequentialTable(std::unique_ptr<FSRandomAccessFile> table) : table_(std::move(table)) {}

    IOStatus Read(size_t size, const IOOptions &options, Slice *result, char *scratch, IODebugContext *debug) override
    {
        IOStatus status = table_->Read(offset_, size, options, result, scratch, debug);
        offset_ += result->size();
        return status;
    }

    IOStatus Skip(uint64_t size) override
    {
        offset_ += size;
        return IOStatus::OK();
    }

  private:
    std::unique_ptr<FSRandomAccessFile> table_;
    uint64_t offset_ = 0;
};

/* ---- names ---- */

bool exists(const string &path) { return access(path.c_str(), F_OK) == 0; }

/* What their names have after the table's. A table that is being written has no map yet. */
std::vector<string> companions_of(const string &path)
{
    std::vector<string> suffixes;
    while (exists(path + "." + std::to_string(suffixes.size() + 1)))
        suffixes.push_back("." + std::to_string(suffixes.size() + 1));
    if (exists(path + MAP_SUFFIX)) suffixes.emplace_back(MAP_SUFFIX);
    return suffixes;
}

class SharingFileSystem : public rocksdb::FileSystemWrapper
{
  public:
    explicit SharingFileSystem(const std::shared_ptr<FileSystem> &stored) : FileSystemWrapper(stored)
    {
        stored_files = stored.get();
    }
    const char *Name() const override { return "CairnSharingFileSystem"; }

    IOStatus NewRandomAccessFile(const string &path, const FileOptions &, std::unique_ptr<FSRandomAccessFile> *result,
                                 IODebugContext *) override
    {
        std::shared_ptr<OpenFile> plain;
        std::shared_ptr<FSRandomAccessFile> file;
        stored_table *shared = nullptr;
        IOStatus status = rocks_is_shared_table(path.c_str()) ? status_of(stored_table_open(path.c_str(), &shared))
                                                              : open_file(path, &plain, &file);
        if (shared != nullptr) *result = std::make_unique<SharedTable>(shared, path);
        else if (status.ok()) *result = std::make_unique<PlainTable>(plain, path);
        return status;
    }

    IOStatus NewSequentialFile(const string &path, const FileOptions &options,
                               std::unique_ptr<rocksdb::FSSequentialFile> *result, IODebugContext *debug) override
    {
        if (!rocks_is_shared_table(path.c_str())) return target()->NewSequentialFile(path, options, result, debug);
        std::unique_ptr<FSRandomAccessFile> table;
        IOStatus status = NewRandomAccessFile(path, options, &table, debug);
        if (status.ok()) *result = std::make_unique<SequentialTable>(std::move(table));
        return status;
    }

    /* RocksDB would write an ingested file's sequence number into it, which the manifest has as well. */
    IOStatus NewRandomRWFile(const string &, const FileOptions &, std::unique_ptr<rocksdb::FSRandomRWFile> *,
                             IODebugContext *) override
    {
        return IOStatus::NotSupported("a table is written once");
    }

    IOStatus GetFileSize(const string &path, const IOOptions &options, uint64_t *size, IODebugContext *debug) override
    {
        if (!rocks_is_shared_table(path.c_str())) return target()->GetFileSize(path, options, size, debug);
        stored_table *table = nullptr;
        IOStatus status = status_of(stored_table_open(path.c_str(), &table));
        if (status.ok()) *size = stored_table_facts_of(table).size;
        stored_table_close(table);
        return status;
    }

    IOStatus LinkFile(const string &from, const string &to, const IOOptions &options, IODebugContext *debug) override
    {
        IOStatus status;
        for (const string &suffix : companions_of(from))
            if (status.ok()) status = target()->LinkFile(from + suffix, to + suffix, options, debug);
        if (status.ok()) status = target()->LinkFile(from, to, options, debug);
        if (!status.ok() && !exists(to)) rocks_remove_companions(to.c_str());
        return status;
    }

    IOStatus DeleteFile(const string &path, const IOOptions &options, IODebugContext *debug) override
    {
        IOStatus status = target()->DeleteFile(path, options, debug);
        if (status.ok()) rocks_remove_companions(path.c_str());
        return status;
    }
};

uint64_t approximate_size(rocksdb::DB *db, const string &lo, const string &hi)
{
    const rocksdb::Range range(lo, hi);
    uint64_t bytes = 0;
    return lo < hi && db->GetApproximateSizes(&range, 1, &bytes).ok() ? bytes : 0;
}
} // namespace

struct rocks_file {
    std::shared_ptr<OpenFile> open;
    std::shared_ptr<FSRandomAccessFile> file; /* it stays open, because its name may be deleted */
};

struct rocks_directory {
    std::shared_ptr<Directory> open;
};

extern "C" void rocks_share_files(rocksdb_options_t *options)
{
    auto *o = reinterpret_cast<rocksdb::Options *>(options); /* its only member (db/c.cc) */
    static rocksdb::Env *const env =
        rocksdb::NewCompositeEnv(std::make_shared<SharingFileSystem>(o->env->GetFileSystem())).release();
    o->env = env;
    o->periodic_compaction_seconds = 0; /* with a compaction filter, all files would be rewritten every 30 days */
}

extern "C" char *rocks_file_open(const char *path, rocks_file **out, uint64_t *out_size)
{
    std::shared_ptr<OpenFile> open;
    std::shared_ptr<FSRandomAccessFile> file;
    IOStatus status = open_file(path, &open, &file);
    if (!status.ok())
        return text_of(status.IsPathNotFound() ? IOStatus::Corruption(path, "the file is missing") : status);
    *out_size = open->size;
    *out = new rocks_file{open, file};
    return nullptr;
}

extern "C" void rocks_file_close(rocks_file *file) { delete file; }

extern "C" char *rocks_file_read(rocks_file *file, uint64_t offset, size_t size, void *out)
{
    Slice result; /* the layers below always read into `out` */
    IOStatus status = file->file->Read(offset, size, IOOptions(), &result, static_cast<char *>(out), nullptr);
    return text_of(status.ok() && result.size() != size
                       ? IOStatus::Corruption(file->open->path, "the file is too short")
                       : status);
}

extern "C" void rocks_file_prefetch(rocks_file *file, uint64_t offset, size_t size)
{
    file->file->Prefetch(offset, size, IOOptions(), nullptr).PermitUncheckedError();
}

/* File systems allow a file 65,000 names or more. Ingesting and checkpoints each need as many again as it has. */
extern "C" bool rocks_file_link(const char *from, const char *to)
{
    constexpr nlink_t NAMES_MAX = 4096;
    struct stat facts = {};
    return stat(from, &facts) == 0 && facts.st_nlink < NAMES_MAX && link(from, to) == 0;
}

extern "C" bool rocks_is_shared_table(const char *path) { return exists(string(path) + MAP_SUFFIX); }

extern "C" void rocks_remove_companions(const char *path)
{
    for (const string &suffix : companions_of(path)) unlink((path + suffix).c_str());
}

extern "C" uint64_t rocks_bytes_freed_with(const char *path)
{
    std::vector<string> suffixes = companions_of(path);
    struct stat facts = {};
    uint64_t bytes = 0;
    suffixes.emplace_back();
    for (const string &suffix : suffixes)
        if (stat((path + suffix).c_str(), &facts) == 0 && facts.st_nlink == 1)
            bytes += static_cast<uint64_t>(facts.st_size);
    return bytes;
}

extern "C" rocks_directory *rocks_directory_open(const char *path) { return new rocks_directory{directory_at(path)}; }

extern "C" void rocks_directory_close(rocks_directory *directory) { delete directory; }

extern "C" uint64_t rocks_directory_bytes(rocks_directory *directory) { return directory->open->bytes; }

extern "C" bool rocks_has_shared_tables(rocks_directory *directory)
{
    std::lock_guard<std::mutex> guard(directory->open->mutex);
    return !directory->open->shared.empty();
}

extern "C" void rocks_each_shared_bound(rocks_directory *directory, const rocks_range *range,
                                        void (*each)(void *ctx, const char *key, size_t size), void *ctx)
{
    const string lo(range->lo, range->lo_size), hi(range->hi, range->hi_size);
    std::lock_guard<std::mutex> guard(directory->open->mutex);
    const auto &all = directory->open->bounds;
    for (auto bound = all.upper_bound(lo); bound != all.end() && *bound <= hi; ++bound)
        each(ctx, bound->data(), bound->size());
}

/* RocksDB sees shared blocks without their compression. Shared tables overlap only if one is open twice, or was ingested again. */
extern "C" uint64_t rocks_stored_bytes(rocks_directory *directory, rocksdb_t *db, const rocks_range *range)
{
    const string lo(range->lo, range->lo_size), hi(range->hi, range->hi_size);
    std::map<string, SharedRange> tables;
    if (lo < hi) {
        std::lock_guard<std::mutex> guard(directory->open->mutex);
        auto &all = directory->open->shared;
        auto first = all.upper_bound(lo);
        tables.insert(first != all.begin() ? std::prev(first) : first, all.lower_bound(hi));
    }
    uint64_t bytes = approximate_size(db_of(db), lo, hi);
    for (const auto &[first_key, table] : tables) {
        uint64_t part = std::min(
            approximate_size(db_of(db), std::max(lo, first_key), std::min(hi, table.last_key + '\0')), table.size);
        double saved = 1 -
                       static_cast<double>(std::min(table.stored_bytes, table.size)) / static_cast<double>(table.size);
        bytes -= std::min(bytes, static_cast<uint64_t>(saved * static_cast<double>(part)));
    }
    return bytes;
}

extern "C" void rocks_each_file(rocksdb_t *db, const rocks_range *range,
                                void (*each)(void *ctx, const rocks_live_file *file), void *ctx)
{
    const string lo(range->lo, range->lo_size), hi(range->hi, range->hi_size);
    std::vector<rocksdb::LiveFileMetaData> files;
    db_of(db)->GetLiveFilesMetaData(&files);
    std::sort(files.begin(), files.end(), [](const auto &a, const auto &b) { return a.smallestkey < b.smallestkey; });
    for (const rocksdb::LiveFileMetaData &file : files) {
        const string path = file.db_path + file.name, &first = file.smallestkey, &last = file.largestkey;
        const rocks_live_file live = {path.c_str(),
                                      {first.data(), last.data(), first.size(), last.size()},
                                      file.smallest_seqno,
                                      file.size,
                                      file.level};
        if (lo <= last && first < hi) each(ctx, &live);
    }
}

extern "C" void rocks_push_down(rocksdb_t *db, const rocks_range *range, int level)
{
    const string lo(range->lo, range->lo_size), hi(range->hi, range->hi_size);
    rocksdb::ColumnFamilyMetaData all;
    rocksdb::CompactionOptions as_configured;
    std::vector<string> names;
    as_configured.compression = rocksdb::kDisableCompressionOption;
    as_configured.output_file_size_limit = db_of(db)->GetOptions().target_file_size_base;
    db_of(db)->GetColumnFamilyMetaData(&all);
    for (const rocksdb::SstFileMetaData &file : all.levels.at(static_cast<size_t>(level)).files)
        if (lo <= file.largestkey && file.smallestkey < hi) names.push_back(file.name);
    size_t next = static_cast<size_t>(level) + 1;
    while (next < ROCKS_LAST_LEVEL - 1 && all.levels[next].files.empty()) next++;
    if (!names.empty()) db_of(db)->CompactFiles(as_configured, names, static_cast<int>(next)).PermitUncheckedError();
}

extern "C" uint64_t rocks_snapshot_sequence(const rocksdb_snapshot_t *snapshot)
{
    return (*reinterpret_cast<const rocksdb::Snapshot *const *>(snapshot))
        ->GetSequenceNumber(); /* its only member (db/c.cc) */
}
