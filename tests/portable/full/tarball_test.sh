#!/usr/bin/env bash
# In a Debian 13 root with nothing installed, the tarball runs the quick start and opens the data of earlier releases.
# test-build: release installable
# test-kind: alone
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it makes builds of its own
source tests/portable/roots.sh
use_private_mounts "$@"
root=$roots/bare
open_debian_13 "$root"
unpack_tarball "$(dirname "$1")" "$root/opt/cairn"
ln -sfn /opt/cairn/bin/cairn "$root/usr/local/bin/cairn"
cairn=$(wrapper_in_root "$root" /usr/local/bin/cairn)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

ls "$root"/opt/cairn/share/{cairn/{prometheus-rules.yml,grafana-dashboard.json},doc/cairn/licences/librocksdb*}
outside=$(chroot "$root" ldd /opt/cairn/bin/cairn | awk '/=>/ && !/\/opt\/cairn\// && !/lib(c|m|dl|pthread|rt)\.so/')
[[ -z $outside ]]
# Only libmongoc, which is loaded on demand, gives this error.
refusal=$("$cairn" import 'mongodb://127.0.0.1/?misspelt=1' 2>&1) && false
[[ $refusal == *"Unsupported URI option"* ]]

# The last processors without x86-64-v2, and the first with it.
refusal=$(qemu-x86_64 -cpu Penryn "$root/opt/cairn/bin/cairn" serve --data "$work/data" 2>&1) && false
[[ $refusal == *"this processor lacks SSE4.2"* && ! -e $work/data ]]
/usr/bin/python3 tests/docs/examples_test.py "$(wrapper nehalem "qemu-x86_64 -cpu Nehalem '$root/opt/cairn/bin/cairn'")" quick-start

run_until Ctrl-C "$cairn" local --nodes 3 --port "$(tests/lib/first_port.sh 3)" --dir "$work/local"
quick_tests "$cairn" docs/examples/quick-start upgrade/fixtures
