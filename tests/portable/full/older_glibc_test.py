"""The tarball runs with the glibc 2.34 of AlmaLinux 9, and holds the newest libraries that apt has."""
# SPDX-License-Identifier: Apache-2.0
# test-build: release installable
# test-rotation: no, it depends on what apt offers that day
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import psycopg2

from cluster import Cluster
from conda import conda_environment

# libgcc finds the frames through _dl_find_object, and libstdc++ has its random numbers from arc4random.
PROGRAM = """
#include <random>
#include <stdexcept>
int main()
{
    std::random_device random("arc4random");
    try { throw std::runtime_error("thrown"); } catch (const std::exception &) { return random() == random(); }
}"""
# Between them, these call each symbol that has lost its version.
QUERY = "SELECT point(0, 0) <-> point(3, 4), xml_is_well_formed('<a/>'), length(crypt('a', gen_salt('bf', 4)))"


def output_of(*command, **options):
    return subprocess.run([str(word) for word in command], check=True, stdout=subprocess.PIPE, text=True,
                          **options).stdout


def use_glibc(program, glibc, libraries):
    output_of("patchelf", "--set-interpreter", glibc / "ld-linux-x86-64.so.2", program)
    output_of("patchelf", "--force-rpath", "--set-rpath", f"{libraries}:{glibc}", program)


def main(binary, work):
    if output_of("getconf", "GNU_LIBC_VERSION") != "glibc 2.36\n" or os.uname().machine != "x86_64":
        print("SKIP: this needs Debian 12 on x86-64")
        sys.exit(77)
    glibc = conda_environment("glibc-2.34", "sysroot_linux-64=2.34") / "x86_64-conda-linux-gnu/sysroot/lib64"
    tarball = output_of("packaging/build-tarball.sh", binary.parent, work).strip()
    output_of("tar", "-xf", tarball, "--strip-components=1", "-C", work)
    versions = dict(map(str.split, (work / "share/doc/cairn/licences/PACKAGES").read_text().splitlines()[1:]))
    assert re.findall(r"Candidate: (\S+)", output_of("apt-cache", "policy", *versions)) == list(versions.values())
    assert f"OpenSSL {versions['libssl3'].split('-')[0]} ".encode() in (work / "lib/libcrypto.so.3").read_bytes()

    output_of("g++", "-x", "c++", "-", "-o", work / "throws", input=PROGRAM)
    for program in (work / "throws", work / "bin/cairn"):
        use_glibc(program, glibc, work / "lib")
    os.environ["LD_BIND_NOW"] = "1"  # a missing symbol is an error at the start
    output_of(work / "throws")
    with Cluster(work / "bin/cairn", nodes=2) as cluster:
        node = cluster.nodes[1]
        maps = Path(f"/proc/{node.process.pid}/maps").read_text()
        assert str(glibc.resolve()) in maps and "/usr/lib/x86_64-linux-gnu" not in maps, maps
        cursor = psycopg2.connect(host="localhost", port=node.port, dbname="cairn", user="cairn").cursor()
        cursor.execute(f"CREATE EXTENSION pgcrypto; {QUERY}")
        assert cursor.fetchall() == [(5, True, 60)]


with tempfile.TemporaryDirectory() as directory:
    main(Path(sys.argv[1]).resolve(), Path(directory))
