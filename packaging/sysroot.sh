#!/usr/bin/env bash
# sysroot.sh ARCHITECTURE DIR: unpacks into DIR the libraries of packages.txt for another Debian architecture, for a cross
# build. They come from this machine's apt sources. Nothing is installed, and it needs no root.
# SPDX-License-Identifier: Apache-2.0
set -euo pipefail
architecture=${1:?name an architecture}
root=$(realpath -m "${2:?name a directory}")
# Of alternatives only the first is a library. As a pattern, it may be missing.
wanted=$(awk -F '|' '/^(lib|lua|zlib).*-dev/ { print (NF > 1 ? "?exact-name(" $1 ")" : $1) }' "$(dirname "$0")"/../{,tests/}packages.txt)

state=$root/var/lib/apt
lists=$root/var/lib/dpkg/info
mkdir -p "$state"/{lists,archives}/partial "$lists" "$root/usr/lib"
ln -sfn usr/lib "$root/lib"
apt=(apt-get -qq -o "APT::Architecture=$architecture" -o "APT::Architectures=$architecture" -o "Dir::State=$state"
    -o Dir::State::status=/dev/null -o "Dir::Cache=$state" -o "APT::Sandbox::User=$(id -un)")
"${apt[@]}" update || true # build-tarball.sh takes newer libraries from these lists, and refuses old lists
[[ $(cat "$root/wanted" 2>/dev/null) == "$wanted" ]] && exit
# shellcheck disable=SC2086 # one word for each package
"${apt[@]}" install --download-only --no-install-recommends libc6-dev libstdc++6 $wanted

# The lists of files are where dpkg keeps them, so that build-tarball.sh finds a library's package in the same way.
for package in "$state"/archives/*.deb; do
    list=$lists/$(dpkg-deb --field "$package" Package).list
    [[ -s $list ]] || dpkg-deb --fsys-tarfile "$package" | tar -xv --keep-directory-symlink -C "$root" | cut -c2- >"$list"
done
for package in "$state"/archives/*.deb; do dpkg-deb --field "$package" Package Version Source && echo; done >"$lists/../status"
# An absolute link would lead to this machine's own files.
find "$root/usr/lib" -type l -lname '/*' | while read -r link; do ln -sfnr "$root$(readlink "$link")" "$link"; done
echo "$wanted" >"$root/wanted"
