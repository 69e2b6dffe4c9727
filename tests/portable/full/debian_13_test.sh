#!/usr/bin/env bash
# In a Debian 13 root, './dev run' installs, builds and serves. That build passes the protocols' quick tests, and takes over
# the data of this machine's build, which has older versions of RocksDB and ICU.
# test-kind: alone
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it makes builds of its own
source tests/portable/roots.sh
use_private_mounts "$@"
root=$roots/trixie
open_debian_13 "$root"
for path in /usr/local /opt; do mount --bind $path "$root$path"; done # for GCC and CMake, which are newer than Debian's
copy_tree "$root/cairn"
inside=(chroot "$root" env -i -C /cairn HOME=/root LANG=C.UTF-8 PATH=/usr/local/bin:/usr/sbin:/usr/bin "OMP_NUM_THREADS=$(nproc)"
    "CAIRN_TEST_PORTS=${CAIRN_TEST_PORTS:-20000-32000}")

run_until 'Metrics: ' "${inside[@]}" ./dev run --fresh --port "$(tests/lib/first_port.sh 3)" | tee "$roots/run.log"
grep -q 'libc6 .*GNU C Library' "$roots/run.log"
"${inside[@]}" ./dev test --quick unit/store/engine/ unit/sql/bind/ unit/wire/http/

cairn=$(wrapper_in_root "$root" /cairn/build/cairn)
/usr/bin/python3 tests/portable/icu_test.py "$1" "$cairn"
/usr/bin/python3 tests/portable/newer_rocksdb_test.py "$1" "$cairn"
"${inside[@]}" apt-get install -y -q --no-install-recommends postgresql-client # for the commands that 'cairn run' starts
# Not upgrade/collated_keys, which writes to indexes that the ICU of Debian 12 has made.
mapfile -t values < <(./dev test --quick --list sql_values | awk '$1 != "sql_values/regex_classes" { print $1 }')
quick_tests "$cairn" upgrade/{fixtures,stored_sql,transcript} sql "${values[@]}" sql_catalog redis mongo cql dynamo kafka files

# Known fault: regex-classes-differ-between-builds. Once that is mended, this test belongs among the others.
if /usr/bin/python3 tests/sql_values/regex_classes_test.py "$cairn" >"$roots/classes.log" 2>&1; then
    echo "FAILED: the classes no longer differ" >&2
    exit 1
fi
grep 'differs at' "$roots/classes.log"
