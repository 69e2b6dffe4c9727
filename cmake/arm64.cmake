# SPDX-License-Identifier: Apache-2.0
# The toolchain of a cross build for arm64. CMAKE_SYSROOT names a directory that packaging/sysroot.sh has filled.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
# Debian's cross gcc is too old for C23, so it supplies only its libraries and its linker.
set(CMAKE_C_COMPILER clang-22)
set(CMAKE_CXX_COMPILER clang++-22)
set(CMAKE_C_COMPILER_TARGET aarch64-linux-gnu)
set(CMAKE_CXX_COMPILER_TARGET aarch64-linux-gnu)
file(GLOB cross_gcc /usr/lib/gcc-cross/aarch64-linux-gnu/*)
set(CMAKE_C_FLAGS_INIT --gcc-install-dir=${cross_gcc})
set(CMAKE_CXX_FLAGS_INIT --gcc-install-dir=${cross_gcc})
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -L ${CMAKE_SYSROOT})
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CMAKE_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${CMAKE_SYSROOT}/usr/lib/aarch64-linux-gnu/pkgconfig:${CMAKE_SYSROOT}/usr/share/pkgconfig)
