# SPDX-License-Identifier: Apache-2.0
# libbacktrace names the frames of a crash (src/env/crash.c). Debian ships it among the files of its own gcc, whichever compiler builds Cairn.
file(GLOB gcc_directories /usr/lib/gcc*/${CMAKE_SYSTEM_PROCESSOR}-linux-gnu/*)
find_file(LIBBACKTRACE libbacktrace.a PATHS ${gcc_directories} NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH REQUIRED)
cmake_path(GET LIBBACKTRACE PARENT_PATH gcc_directory)
# Its header is copied, because that gcc's other headers would mislead the compiler.
configure_file(${gcc_directory}/include/backtrace.h libbacktrace/backtrace.h COPYONLY)
set_source_files_properties(src/env/crash.c PROPERTIES COMPILE_OPTIONS -isystem${CMAKE_BINARY_DIR}/libbacktrace)
