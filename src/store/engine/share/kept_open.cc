/* kept_open.cc - see kept_open.h. The list's lock is taken before a file's, and no file is closed under either.
 * SPDX-License-Identifier: Apache-2.0 */
#include "store/engine/share/kept_open.h"

#include <sys/resource.h>

#include <algorithm>
#include <cstdint>
#include <vector>

namespace
{
struct KeptFiles {
    std::mutex mutex;
    std::list<KeptOpen *> files; /* the clock's hand is at the front */
};

KeptFiles &all_kept()
{
    static auto *const all = new KeptFiles; /* RocksDB's threads may outlast static destructors */
    return *all;
}

size_t kept_max()
{
    constexpr rlim_t SHARE = 3, KEPT_MIN = 8;
    rlimit limit = {};
    return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? std::max(limit.rlim_cur / SHARE, KEPT_MIN) : SIZE_MAX;
}
} // namespace

KeptOpen::~KeptOpen()
{
    std::lock_guard<std::mutex> guard(all_kept().mutex);
    if (kept_ != nullptr) all_kept().files.erase(place_);
}

KeptOpen::File KeptOpen::Use()
{
    std::lock_guard<std::mutex> guard(mutex_);
    was_used_ = true;
    return open_.lock();
}

/* It goes round at most once, even if all files are being read meanwhile. */
KeptOpen::File KeptOpen::GiveUpOne()
{
    std::list<KeptOpen *> &files = all_kept().files;
    for (size_t chances = files.size();; chances--) {
        KeptOpen *first = files.front();
        std::lock_guard<std::mutex> guard(first->mutex_);
        if (!first->was_used_ || chances == 0) {
            files.pop_front();
            return std::move(first->kept_);
        }
        first->was_used_ = false;
        files.splice(files.end(), files, files.begin());
    }
}

KeptOpen::File KeptOpen::Keep(File file)
{
    std::vector<File> given_up;
    const size_t count_max = kept_max();
    KeptFiles &all = all_kept();
    std::lock_guard<std::mutex> list_guard(all.mutex);
    while (all.files.size() >= count_max) given_up.push_back(GiveUpOne());
    std::lock_guard<std::mutex> guard(mutex_);
    if (kept_ != nullptr) return kept_;
    kept_ = open_.lock();
    if (kept_ == nullptr) open_ = kept_ = std::move(file);
    place_ = all.files.insert(all.files.end(), this);
    return kept_;
}
