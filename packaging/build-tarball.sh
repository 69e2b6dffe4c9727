#!/usr/bin/env bash
# build-tarball.sh BUILD_DIR [OUTPUT_DIR]: makes the tarball from a finished build, and prints its path. It holds every
# library that the binary needs except glibc, each in the newest version that apt has. A cross build works too.
# SPDX-License-Identifier: Apache-2.0
set -euo pipefail
export LC_ALL=C
umask 022
build=$(realpath "${1:?name a build directory}")
output=$(realpath "${2:-$build}")
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# shellcheck source=packaging/versions.sh
source "$here/versions.sh"
oldest_glibc=2.34 # of RHEL 9 and Amazon Linux 2023

sysroot=$(sed -n 's/^CMAKE_SYSROOT:[A-Z]*=//p' "$build/CMakeCache.txt")
case $(readelf --file-header "$build/cairn") in
*AArch64*) architecture=arm64 triplet=aarch64-linux-gnu ;;
*) architecture=amd64 triplet=x86_64-linux-gnu ;;
esac
name=cairn-$(sed -n 's/^#define CAIRN_VERSION *"\([^"]*\)".*/\1/p' "$here/../src/base/release.h")-linux-$architecture
root=$work/$name
licences=$root/share/doc/cairn/licences
apt_options=(-o "Dir::Cache::pkgcache=$work/apt-cache") # in a container, each call would read all lists again
[[ -z $sysroot ]] || apt_options+=(-o "APT::Architecture=$architecture" -o "APT::Architectures=$architecture"
    -o "Dir::State=$sysroot/var/lib/apt" -o "Dir::Cache=$sysroot/var/lib/apt" -o Dir::State::status=/dev/null)
declare -A files_of # for each package in the tarball: the directory under which its files are

require_fresh_binary "$build/cairn"
[[ -z $sysroot ]] || require_recent_lists "${apt_options[@]}"

fail() {
    echo "build-tarball.sh: $*" >&2
    exit 1
}

package_of() { # LIBRARY
    grep -l "/lib/$triplet/$1\$" "$sysroot"/var/lib/dpkg/info/*.list | sed -n '1 { s|.*/||; s/\.list$//; s/:.*//; p }'
}

# The updates of a Debian release keep a library's interface. So a newer version is unpacked beside the installed one, which
# needs no root and no new build.
add_package() { # PACKAGE
    local version newest unpacked=$work/packages/$1
    version=$(awk -v package="$1" '$1 == "Package:" { found = $2 == package } found && $1 == "Version:" { print $2; exit }' \
        "$sysroot/var/lib/dpkg/status")
    newest=$(apt-cache "${apt_options[@]}" policy "$1" | awk '$1 == "Candidate:" && $2 != "(none)" { print $2 }')
    files_of[$1]=$sysroot/
    if dpkg --compare-versions "$newest" gt "$version"; then
        mkdir -p "$unpacked/usr/lib"
        ln -s usr/lib "$unpacked/lib"
        if (cd "$unpacked" && apt-get -qq "${apt_options[@]}" -o "APT::Sandbox::User=$(id -un)" download "$1=$newest" >&2); then
            dpkg-deb --fsys-tarfile "$unpacked"/*.deb | tar -x --keep-directory-symlink -C "$unpacked"
            files_of[$1]=$unpacked version=$newest
        else
            refuse_stale "the tarball would hold $1 $version, because $newest can't be downloaded"
        fi
    fi
    install -m 644 "$sysroot/usr/share/doc/$1/copyright" "$licences/$1"
    echo "$1 $version" >>"$licences/PACKAGES"
}

add_libraries_of() { # FILE [LIBRARY …], where FILE loads those libraries on demand
    local library package
    for library in $(patchelf --print-needed "$1") "${@:2}"; do
        [[ -e $root/lib/$library || $library == ld-linux* ]] && continue
        package=$(package_of "$library") || fail "no package has $library, so its licence is unknown"
        [[ $package == libc6 ]] && continue
        [[ -n ${files_of[$package]:-} ]] || add_package "$package"
        install -m 644 "${files_of[$package]}/usr/lib/$triplet/$library" "$root/lib/"
        [[ -z $(patchelf --print-rpath "$root/lib/$library") ]] || patchelf --remove-rpath "$root/lib/$library"
        add_libraries_of "$root/lib/$library"
    done
}

newest_glibc_of() { # FILE …
    readelf --wide --version-info "$@" | sed -n 's/.*Name: GLIBC_\([^ ]*\) .*/\1/p' | sort -V | tail -n 1
}

# A symbol that loses its version is either one of older_glibc.c, or one that older versions of glibc have too.
lower_glibc() {
    local file symbol symbols supplied needed substitute=libcairn_older_glibc.so
    "$triplet-gcc" ${sysroot:+"--sysroot=$sysroot"} -D_GNU_SOURCE -O2 -Wall -Wextra -Werror -shared -fPIC -s \
        -o "$root/lib/$substitute" "$here/older_glibc.c"
    chmod 644 "$root/lib/$substitute"
    supplied=$(readelf --wide --dyn-syms "$root/lib/$substitute" | awk '$4 == "FUNC" && $7 != "UND" { print $8 }')
    for file in "$root/bin/cairn" "$root"/lib/*; do
        symbols=$(/usr/bin/python3 -B "$here/lower_glibc.py" $oldest_glibc "$file")
        for symbol in $symbols; do
            [[ $symbol == hypot || $symbol == hypotf ]] && continue
            grep -qxF "$symbol" <<<"$supplied" ||
                fail "${file##*/} needs $symbol, which glibc $oldest_glibc lacks: add it to packaging/older_glibc.c"
            [[ $(patchelf --print-needed "$file") == *$substitute* ]] || patchelf --add-needed $substitute "$file"
        done
        needed=$(newest_glibc_of "$file")
        [[ $(printf '%s\n' "$needed" $oldest_glibc | sort -V | tail -n 1) == "$oldest_glibc" ]] ||
            fail "${file##*/} needs glibc $needed, and the tarball must run with $oldest_glibc"
    done
}

cmake --install "$build" --prefix "$root" >/dev/null # not stripped: a crash names its functions and lines
mkdir -p "$root/lib" "$licences"
sed 's|/usr/bin/cairn|/opt/cairn/bin/cairn|' "$here/cairn.service" >"$root/share/cairn/cairn.service"
echo "The libraries in lib/ come from these packages. 'apt-get source PACKAGE=VERSION' gives their source." >"$licences/PACKAGES"
cp -rL /usr/share/common-licenses "$licences/" # the packages' files refer to these
add_libraries_of "$root/bin/cairn" libmongoc-1.0.so.0
# Unlike a RUNPATH, an RPATH also holds for the libraries' own libraries, and goes before LD_LIBRARY_PATH.
# shellcheck disable=SC2016 # the loader expands it
patchelf --force-rpath --set-rpath '$ORIGIN/../lib' "$root/bin/cairn"

# The libraries of later Debian releases need far more of their own glibc.
if [[ $(getconf GNU_LIBC_VERSION) == "glibc 2.36" ]]; then lower_glibc; fi
echo "$name needs glibc $(newest_glibc_of "$root/bin/cairn" "$root"/lib/*) or later" >&2
tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner -czf "$output/$name.tar.gz" "$name"
echo "$output/$name.tar.gz"
