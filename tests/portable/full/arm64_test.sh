#!/usr/bin/env bash
# Under emulation, the tarball for arm64 runs the quick start, opens the data of earlier releases, and forms a cluster with
# this machine's build.
# test-kind: alone
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it makes builds of its own
source tests/portable/roots.sh
build=$roots/arm64/build
copy_tree "$roots/arm64"
packaging/sysroot.sh arm64 "$roots/sysroot"
cmake -S "$roots/arm64" -B "$build" --preset arm64 -DCMAKE_SYSROOT="$roots/sysroot" \
    -DCMAKE_C_FLAGS_RELEASE=-O1 -DCMAKE_CXX_FLAGS_RELEASE='-O1 -DNDEBUG' >/dev/null
ninja -C "$build" -j "$(nproc)" -k 0 installable extended_test
qemu-aarch64 -L "$roots/sysroot" "$build/extended_test"

# The oldest kind of processor, and no libraries but those of the cross compiler.
unpack_tarball "$build" "$roots/arm64-tarball"
emulator="qemu-aarch64 -cpu cortex-a53 -L /usr/aarch64-linux-gnu"
cairn=$(wrapper arm64 "$emulator '$roots/arm64-tarball/bin/cairn'")
export CAIRN_REQUEST_TIMEOUT=60s CAIRN_SHARDS=1 # an emulated node is many times slower
/usr/bin/python3 tests/portable/mixed_cluster.py "$1" "$cairn"
large_pages=$(wrapper large-pages "$emulator -p 65536 '$roots/arm64-tarball/bin/cairn'")
/usr/bin/python3 tests/docs/examples_test.py "$large_pages" quick-start

# These start hundreds of clients, which need no emulation.
sed -i "2i case \$1 in serve | restore) ;; *) exec '$(realpath "$1")' \"\$@\" ;; esac" "$cairn"
quick_tests "$cairn" upgrade/fixtures sql_values/expressions mongo/features redis/compare
