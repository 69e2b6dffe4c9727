#!/usr/bin/env bash
# build-tarball.sh BUILD_DIR [OUTPUT_DIR]: makes the tarball from a finished build, and prints its path. It holds every
# library that the binary needs except glibc, and so runs wherever glibc is as new as it is here. A cross build works too.
# SPDX-License-Identifier: Apache-2.0
set -euo pipefail
export LC_ALL=C
umask 022
build=$(realpath "${1:?name a build directory}")
output=$(realpath "${2:-$build}")
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

sysroot=$(sed -n 's/^CMAKE_SYSROOT:[A-Z]*=//p' "$build/CMakeCache.txt")
case $(readelf --file-header "$build/cairn") in
*AArch64*) architecture=arm64 triplet=aarch64-linux-gnu ;;
*) architecture=amd64 triplet=x86_64-linux-gnu ;;
esac
name=cairn-$(sed -n 's/^#define CAIRN_VERSION *"\([^"]*\)".*/\1/p' "$here/../src/base/release.h")-linux-$architecture
root=$work/$name
licences=$root/share/doc/cairn/licences

fail() {
    echo "build-tarball.sh: $*" >&2
    exit 1
}

package_of() { # LIBRARY
    grep -l "/lib/$triplet/$1\$" "$sysroot"/var/lib/dpkg/info/*.list | sed -n '1 { s|.*/||; s/\.list$//; s/:.*//; p }'
}

add_licence() { # PACKAGE
    [[ -e $licences/$1 ]] && return
    install -m 644 "$sysroot/usr/share/doc/$1/copyright" "$licences/$1"
    awk -v package="$1" '$1 == "Package:" { found = $2 == package } found && $1 == "Version:" { print package, $2; exit }' \
        "$sysroot/var/lib/dpkg/status" >>"$licences/PACKAGES"
}

add_libraries_of() { # FILE
    local library package
    for library in $(patchelf --print-needed "$1"); do
        [[ -e $root/lib/$library || $library == ld-linux* ]] && continue
        package=$(package_of "$library") || fail "no package has $library, so its licence is unknown"
        [[ $package == libc6 ]] && continue
        install -m 644 "$sysroot/usr/lib/$triplet/$library" "$root/lib/"
        [[ -z $(patchelf --print-rpath "$root/lib/$library") ]] || patchelf --remove-rpath "$root/lib/$library"
        add_licence "$package"
        add_libraries_of "$root/lib/$library"
    done
}

cmake --install "$build" --prefix "$root" --strip >/dev/null
mkdir -p "$root/lib" "$licences"
sed 's|/usr/bin/cairn|/opt/cairn/bin/cairn|' "$here/cairn.service" >"$root/share/cairn/cairn.service"
echo "The libraries in lib/ come from these packages. 'apt-get source PACKAGE=VERSION' gives their source." >"$licences/PACKAGES"
cp -rL /usr/share/common-licenses "$licences/" # the packages' files refer to these
add_libraries_of "$root/bin/cairn"
# Unlike a RUNPATH, an RPATH also holds for the libraries' own libraries, and goes before LD_LIBRARY_PATH.
# shellcheck disable=SC2016 # the loader expands it
patchelf --force-rpath --set-rpath '$ORIGIN/../lib' "$root/bin/cairn"

glibc=$(readelf --version-info "$root/bin/cairn" "$root"/lib/* | sed -n 's/.*Name: GLIBC_\([0-9.]*\) .*/\1/p' | sort -V | tail -n 1)
echo "$name needs glibc $glibc or later" >&2
tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner -czf "$output/$name.tar.gz" "$name"
echo "$output/$name.tar.gz"
