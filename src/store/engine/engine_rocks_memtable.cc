/* engine_rocks_memtable.cc - RocksDB's memtable, indexed by a B+ tree instead of a skip list (docs/internals/storage.md).
 * SPDX-License-Identifier: Apache-2.0
 *
 * An entry is: length (varint32), user key, sequence and type (8 bytes), the value. RocksDB inserts from one thread at a time and reads from any.
 * A reader locks only to copy the pointers of one leaf. It may miss what is inserted afterwards, which is above its sequence number.
 *
 * Two things that a memtable needs are not in RocksDB's public headers, Arena and LookupKey. The ways around them hold for the
 * versions that engine_rocks_version.h allows.
 *
 * The tree costs 25 to 56 bytes for each entry, and a mutex. Files on disk are the same as with the skip list. */
#include <rocksdb/memtablerep.h>
#include <rocksdb/utilities/object_registry.h>

#include <mutex>
#include <new>
#include <string>
#include <utility>

#include "store/engine/engine_rocks_extra.h"

extern "C" {
#include "store/engine/btree.h"
}

namespace rocksdb
{
/* Iterators have to be placed in one. If this function changes, linking fails. */
class Arena
{
  public:
    char *AllocateAligned(size_t bytes, size_t huge_page_size, Logger *logger);
};
} // namespace rocksdb

namespace
{

using rocksdb::MemTableRep;
using rocksdb::Slice;

constexpr char NAME[] = "cairn_btree";
constexpr size_t TRAILER_BYTES = 8; /* sequence and type */
constexpr size_t AHEAD = 4;         /* entries that a scan has the processor load before it gets to them */

class Table final : public MemTableRep
{
  public:
    Table(const KeyComparator &order, rocksdb::Allocator *allocator) : MemTableRep(allocator), order_(order)
    {
        tree_.ctx = this;
        tree_.key_of = [](void *ctx, const void *entry) { return static_cast<Table *>(ctx)->KeyOf(entry); };
        tree_.compare = [](void *ctx, const void *a, const void *b) {
            return static_cast<Table *>(ctx)->order_(static_cast<const char *>(a), static_cast<const char *>(b));
        };
        tree_.allocate = [](void *ctx, size_t size) {
            char *unused;
            return static_cast<Table *>(ctx)->Allocate(size, &unused);
        };
    }

    void Insert(rocksdb::KeyHandle entry) override
    {
        std::lock_guard<std::mutex> lock(mutex_);
        btree_insert(&tree_, KeyOf(entry));
    }

    bool Contains(const char *entry) const override
    {
        const void *near[BTREE_FANOUT];
        return Read(entry, BTREE_AT_OR_ABOVE, near) != 0 && order_(static_cast<const char *>(near[0]), entry) == 0;
    }

    size_t ApproximateMemoryUsage() override { return 0; } /* beside the arena */

    Iterator *GetIterator(rocksdb::Arena *arena) override
    {
        if (arena == nullptr) return new Cursor(*this);
        return new (arena->AllocateAligned(sizeof(Cursor), 0, nullptr)) Cursor(*this);
    }

    /* Only the base class can look into a LookupKey. It asks for an iterator, and never frees it: so it is lent one. */
    void Get(const rocksdb::LookupKey &key, void *arg, bool (*each)(void *arg, const char *entry)) override
    {
        Cursor cursor(*this);
        lent_ = &cursor;
        MemTableRep::Get(key, arg, each);
        lent_ = nullptr;
    }

    Iterator *GetDynamicPrefixIterator(rocksdb::Arena *arena) override
    {
        return lent_ != nullptr ? std::exchange(lent_, nullptr) : GetIterator(arena);
    }

  private:
    class Cursor final : public Iterator
    {
      public:
        explicit Cursor(const Table &table) : table_(table) {}

        bool Valid() const override { return at_ < count_; }
        const char *key() const override { return static_cast<const char *>(entries_[at_]); }
        void SeekToFirst() override { Load(nullptr, BTREE_ABOVE); }
        void SeekToLast() override { Load(nullptr, BTREE_BELOW); }
        void Seek(const Slice &key, const char *entry) override { Load(AsEntry(key, entry), BTREE_AT_OR_ABOVE); }
        void SeekForPrev(const Slice &key, const char *entry) override { Load(AsEntry(key, entry), BTREE_AT_OR_BELOW); }

        void Next() override
        {
            if (at_ + 1 == count_) {
                Load(key(), BTREE_ABOVE);
                for (size_t i = 0; i < AHEAD; i++) Prefetch(i);
            } else {
                at_++;
            }
            Prefetch(at_ + AHEAD);
        }

        void Prev() override
        {
            if (at_ == 0) Load(key(), BTREE_BELOW);
            else at_--;
        }

      private:
        void Load(const char *entry, btree_from from)
        {
            count_ = table_.Read(entry, from, entries_);
            at_ = from == BTREE_AT_OR_ABOVE || from == BTREE_ABOVE || count_ == 0 ? 0 : count_ - 1;
        }

        void Prefetch(size_t at) const
        {
            for (size_t i = 0; i < 256 && at < count_; i += 64)
                __builtin_prefetch(static_cast<const char *>(entries_[at]) + i);
        }

        /* RocksDB gives a key as the front of an entry only where it has that at hand. */
        const char *AsEntry(const Slice &key, const char *entry)
        {
            if (entry != nullptr) return entry;
            size_t n = key.size();
            for (probe_.clear(); n >= 0x80; n >>= 7) probe_.push_back(static_cast<char>(n | 0x80));
            probe_.push_back(static_cast<char>(n));
            return probe_.append(key.data(), key.size()).data();
        }

        const Table &table_;
        size_t at_ = 0, count_ = 0;
        const void *entries_[BTREE_FANOUT];
        std::string probe_;
    };

    btree_key KeyOf(const void *entry) const
    {
        Slice key = order_.decode_key(static_cast<const char *>(entry));
        return {entry, reinterpret_cast<const uint8_t *>(key.data()), key.size() - TRAILER_BYTES};
    }

    size_t Read(const char *entry, btree_from from, const void *out[BTREE_FANOUT]) const
    {
        btree_key key = entry != nullptr ? KeyOf(entry) : btree_key{};
        std::lock_guard<std::mutex> lock(mutex_);
        return btree_read(&tree_, entry != nullptr ? &key : nullptr, from, out);
    }

    static inline thread_local Cursor *lent_ = nullptr;
    const KeyComparator &order_;
    mutable std::mutex mutex_;
    btree tree_ = {};
};

class Factory final : public rocksdb::MemTableRepFactory
{
  public:
    using MemTableRepFactory::CreateMemTableRep;

    const char *Name() const override { return NAME; }

    MemTableRep *CreateMemTableRep(const MemTableRep::KeyComparator &order, rocksdb::Allocator *allocator,
                                   const rocksdb::SliceTransform *, rocksdb::Logger *) override
    {
        return new Table(order, allocator);
    }
};

rocksdb::MemTableRepFactory *factory_new(const std::string &, std::unique_ptr<rocksdb::MemTableRepFactory> *owner,
                                         std::string *)
{
    *owner = std::make_unique<Factory>();
    return owner->get();
}

} // namespace

extern "C" const char *rocks_memtable(void)
{
    static std::once_flag once;
    std::call_once(
        once, [] { rocksdb::ObjectLibrary::Default()->AddFactory<rocksdb::MemTableRepFactory>(NAME, factory_new); });
    return NAME;
}
