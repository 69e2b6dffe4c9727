#!/usr/bin/env bash
# build-deb.sh BUILD_DIR [OUTPUT_DIR]: makes the Debian package from a finished build, and prints its path.
# SPDX-License-Identifier: Apache-2.0
set -euo pipefail
umask 022
build=$(realpath "${1:?name a build directory}")
output=$(realpath "${2:-$build}")
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/debian/cairn
# shellcheck source=packaging/versions.sh
source "$here/versions.sh"
require_fresh_binary "$build/cairn"

DESTDIR=$root cmake --install "$build" --prefix /usr >/dev/null # not stripped: a crash names its functions and lines
gzip -9n "$root/usr/share/man/man1/cairn.1"
install -D -m 644 "$here/cairn.conf" "$root/etc/cairn/cairn.conf"
install -D -m 644 "$here/cairn.service" "$root/lib/systemd/system/cairn.service"
install -m 644 "$here/debian/copyright" "$root/usr/share/doc/cairn/"
install -D -m 755 -t "$root/DEBIAN" "$here"/debian/{postinst,prerm,postrm}
echo /etc/cairn/cairn.conf >"$root/DEBIAN/conffiles"

# dpkg-shlibdeps finds the packages of the libraries that the binary uses. It insists on a source tree, and must not find the compiler's own libstdc++.
echo 'Source: cairn' >"$work/debian/control"
libraries=$(cd "$work" && dpkg-shlibdeps -O -l"/usr/lib/$(dpkg-architecture -qDEB_HOST_MULTIARCH)" debian/cairn/usr/bin/cairn | sed -n 's/^shlibs:Depends=//p')
on_demand=$(dpkg-query --search '*/libmongoc-1.0.so.0' | sed -n '1s/:.*//p') # `cairn import` loads it
version=$("$root/usr/bin/cairn" version | cut -d' ' -f2)
architecture=$(dpkg --print-architecture)
cat >"$root/DEBIAN/control" <<END
Package: cairn
Version: $version
Architecture: $architecture
Maintainer: The Cairn project
Installed-Size: $(du -sk "$root" | cut -f1)
Depends: adduser, $libraries, $on_demand
Suggests: redis-tools
Section: database
Priority: optional
Description: distributed data system in one binary
 Cairn stores tables in partitions and replicates them across a cluster.
 This package has the server, its command-line tools and a systemd service.
END

package=$output/cairn_${version}_$architecture.deb
dpkg-deb --root-owner-group -Zzstd --build "$root" "$package" >/dev/null
echo "$package"
