# SPDX-License-Identifier: Apache-2.0
# libbacktrace names the frames of a crash (src/env/crash.c). It comes with gcc, among whose own files clang finds it too.
execute_process(COMMAND ${CMAKE_C_COMPILER} -print-file-name=libbacktrace.a OUTPUT_VARIABLE LIBBACKTRACE
                OUTPUT_STRIP_TRAILING_WHITESPACE)
if(NOT IS_ABSOLUTE ${LIBBACKTRACE})
  message(FATAL_ERROR "gcc's libbacktrace.a is missing")
endif()
get_filename_component(gcc_directory ${LIBBACKTRACE} DIRECTORY)
# Its header is copied, because gcc's other headers would mislead clang.
configure_file(${gcc_directory}/include/backtrace.h libbacktrace/backtrace.h COPYONLY)
set_source_files_properties(src/env/crash.c PROPERTIES COMPILE_OPTIONS -isystem${CMAKE_BINARY_DIR}/libbacktrace)
