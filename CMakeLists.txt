# SPDX-License-Identifier: Apache-2.0
# Each folder of src/ is a layer and becomes one static library, which links the layers below it. All layers share one
# include path, so an include that points up does compile; tests/check_layers.sh rejects it. Files are found by name:
# x.c belongs to its folder's library, x_test.c becomes a test, x_fuzz.c a fuzz target.
cmake_minimum_required(VERSION 4.4)
project(cairn LANGUAGES C CXX)

include(cmake/compilers.cmake)
set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

option(CAIRN_JEMALLOC "Link jemalloc" ON)
set(CAIRN_SANITIZE "" CACHE STRING "Value for -fsanitize=, e.g. address,undefined or thread")

add_compile_options(-Wall -Wextra -Werror -Wshadow -Wvla -Wno-unused-parameter -Wno-missing-field-initializers
                    $<$<C_COMPILER_ID:GNU>:-Wno-format-truncation>
                    -fno-strict-aliasing -fno-omit-frame-pointer)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  set(CAIRN_X86_64 ON)
  # gcc may move a value through an MMX register and omit `emms`. The thread's next `long double` is then NaN, and so is
  # the key that is made of a document's number.
  add_compile_options(-march=x86-64-v2 -mno-mmx)
elseif(CMAKE_SYSTEM_PROCESSOR MATCHES "aarch64|arm64")
  # Replicas must compute what they do on x86-64, where char is signed and a * b + c is rounded twice.
  add_compile_options(-fsigned-char -ffp-contract=off)
else()
  message(FATAL_ERROR "Cairn runs on x86-64 and arm64, and not on ${CMAKE_SYSTEM_PROCESSOR}")
endif()
add_compile_options($<$<COMPILE_LANGUAGE:C>:-Wstrict-prototypes> $<$<COMPILE_LANGUAGE:C>:-Wmissing-prototypes>)
# gcc clears and copies structs with `rep stos` and `rep movs`, which are slow to start; libc picks what suits the CPU.
add_compile_options($<$<AND:$<BOOL:${CAIRN_X86_64}>,$<C_COMPILER_ID:GNU>>:-mstringop-strategy=libcall>)
# `= {0}` must clear a whole union and all padding, as values are compared and hashed by their bytes. Clang does so unasked.
add_compile_options($<$<C_COMPILER_ID:GNU>:-fzero-init-padding-bits=all>)
# With its assertions on, std::string is also compiled in, so the packages run with Debian's older libstdc++.
add_compile_definitions(_GNU_SOURCE $<$<COMPILE_LANGUAGE:CXX>:_GLIBCXX_ASSERTIONS>)
add_link_options(LINKER:--build-id) # which the report of a crash names
if(CAIRN_SANITIZE)
  add_compile_options(-fsanitize=${CAIRN_SANITIZE} -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${CAIRN_SANITIZE})
endif()

include(cmake/fast_tools.cmake)

# Each program is optimised as a whole, which takes minutes for a large one: only packages and benchmarks do that.
option(CAIRN_LTO "Optimise the binary at link time (gcc)" OFF)
if(CAIRN_LTO)
  add_compile_options(-flto=auto)
  add_link_options(-flto=auto -O2)
  set(CMAKE_AR ${CMAKE_C_COMPILER_AR})
  set(CMAKE_RANLIB ${CMAKE_C_COMPILER_RANLIB})
endif()

include(cmake/profile.cmake)

# The layers too are built for coverage, else the fuzzer sees nothing but its own file.
option(CAIRN_FUZZ "Build fuzz targets with libFuzzer (clang only)" OFF)
if(CAIRN_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
include(cmake/headers.cmake)
pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv)
find_library(BOOST_CONTEXT boost_context REQUIRED)
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl>=3.0)
pkg_check_modules(ROCKSDB REQUIRED IMPORTED_TARGET rocksdb)
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(CMOCKA IMPORTED_TARGET cmocka)
# Debian 12 has llhttp only as source files.
find_path(LLHTTP_SOURCE llhttp.c PATHS /usr/share/llhttp)
if(LLHTTP_SOURCE)
  find_path(LLHTTP_INCLUDE llhttp.h PATH_SUFFIXES llhttp PATHS /usr/share/include /usr/include REQUIRED)
  add_library(llhttp STATIC ${LLHTTP_SOURCE}/api.c ${LLHTTP_SOURCE}/http.c ${LLHTTP_SOURCE}/llhttp.c)
  target_include_directories(llhttp SYSTEM PUBLIC ${LLHTTP_INCLUDE})
  target_compile_options(llhttp PRIVATE -w)
else()
  pkg_check_modules(LLHTTP REQUIRED IMPORTED_TARGET GLOBAL libllhttp)
  add_library(llhttp ALIAS PkgConfig::LLHTTP)
endif()

pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET libpcre2-8)
pkg_check_modules(LIBCRYPTO REQUIRED IMPORTED_TARGET libcrypto)
pkg_check_modules(EXPAT REQUIRED IMPORTED_TARGET expat)
pkg_check_modules(ICU REQUIRED IMPORTED_TARGET icu-uc)
pkg_check_modules(COMPRESSION REQUIRED IMPORTED_TARGET zlib libzstd liblz4)
pkg_check_modules(YAJL REQUIRED IMPORTED_TARGET yajl)
pkg_check_modules(LUA REQUIRED IMPORTED_TARGET lua5.1 lua5.1-cjson lua5.1-bitop)
# Only its headers: `cairn import` loads the library when it needs it.
pkg_check_modules(MONGOC REQUIRED libmongoc-1.0)
list(TRANSFORM MONGOC_INCLUDE_DIRS PREPEND -isystem OUTPUT_VARIABLE MONGOC_HEADERS)
set_source_files_properties(src/cli/import/mongo/driver.c PROPERTIES COMPILE_OPTIONS "${MONGOC_HEADERS}")
include(cmake/time_zones.cmake)
include(cmake/console.cmake)
include(cmake/backtrace.cmake)

# Lowest first. A layer links all layers before it, and their libraries.
set(LAYERS base env mesh consensus store table model replica cluster router data blob scalar format rowset topic document sql cql dynamo job wire backup node sim cli)

# The libraries that each layer is the first to use.
set(LIBRARIES_OF_base Threads::Threads PkgConfig::COMPRESSION PkgConfig::ICU snappy isal xxhash m)
set(LIBRARIES_OF_env PkgConfig::UV PkgConfig::OPENSSL ${BOOST_CONTEXT} ${LIBBACKTRACE})
set(LIBRARIES_OF_store PkgConfig::ROCKSDB)
set(LIBRARIES_OF_data jansson)
set(LIBRARIES_OF_scalar cairn_time_zones PkgConfig::PCRE2 PkgConfig::EXPAT icui18n stemmer crypt)
set(LIBRARIES_OF_format PkgConfig::YAJL brotlidec)
set(LIBRARIES_OF_sql pg_query) # it brings its own protobuf-c; only the header is Debian's
set(LIBRARIES_OF_wire llhttp PkgConfig::JANSSON PkgConfig::LUA)
set(LIBRARIES_OF_node cairn_console)
set(LIBRARIES_OF_cli edit)

set(BELOW "")
foreach(layer IN LISTS LAYERS)
  if(layer STREQUAL sim)
    set(dir ${PROJECT_SOURCE_DIR}/sim)
  else()
    set(dir ${PROJECT_SOURCE_DIR}/src/${layer})
  endif()
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${dir}/*.c ${dir}/*.cc)
  set(tests ${sources})
  set(fuzzers ${sources})
  list(FILTER sources EXCLUDE REGEX "_(test|fuzz|main)\\.c$")
  list(FILTER tests INCLUDE REGEX "_test\\.c$")
  list(FILTER fuzzers INCLUDE REGEX "_fuzz\\.c$")
  if(sources)
    add_library(cairn_${layer} STATIC ${sources})
    target_include_directories(cairn_${layer} PUBLIC ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR})
    target_link_libraries(cairn_${layer} PUBLIC ${BELOW} ${LIBRARIES_OF_${layer}})
    set(BELOW cairn_${layer})
  endif()
  foreach(source IN LISTS tests fuzzers) # each links its own layer and those below, so it needs no others built
    get_filename_component(name ${source} NAME_WE)
    set(LAYERS_OF_${name} ${BELOW})
  endforeach()
  list(APPEND ALL_SOURCES ${sources})
  list(APPEND ALL_TESTS ${tests})
  list(APPEND ALL_FUZZERS ${fuzzers})
endforeach()

# Below -O3, gcc uses vector instructions only for loops whose count it knows.
if(NOT CAIRN_SANITIZE)
  set_source_files_properties(src/scalar/column/packed_filter.c src/scalar/column/packed_column.c
                              src/scalar/column/column_bytes.c src/scalar/column/segment.c src/format/parquet/packing.c
                              src/scalar/nearest/kernels.c src/scalar/nearest/codes.c src/scalar/nearest/signs.c
                              PROPERTIES COMPILE_OPTIONS -O3)
endif()

set(CAIRN_MAIN src/cli/cairn_main.c src/cli/processor_main.c)
depend_on_profile(${ALL_SOURCES} ${CAIRN_MAIN})
if(EXISTS ${PROJECT_SOURCE_DIR}/src/cli/cairn_main.c)
  add_executable(cairn ${CAIRN_MAIN})
  target_link_libraries(cairn PRIVATE ${BELOW})
  if(CAIRN_JEMALLOC AND NOT CAIRN_SANITIZE)
    target_link_libraries(cairn PRIVATE jemalloc)
  endif()
  set_target_properties(cairn PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
  include(cmake/install.cmake)
endif()

# Helpers of tests/faults/run.sh, which breaks real nodes.
foreach(helper load powercut badinput)
  if(EXISTS ${PROJECT_SOURCE_DIR}/tests/faults/${helper}.c)
    add_executable(faults_${helper} tests/faults/${helper}.c)
    target_link_libraries(faults_${helper} PRIVATE ${BELOW})
    set_target_properties(faults_${helper} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
  endif()
endforeach()
if(EXISTS ${PROJECT_SOURCE_DIR}/tests/faults/preload.c)
  add_library(faults_preload MODULE EXCLUDE_FROM_ALL tests/faults/preload.c)
  set_target_properties(faults_preload PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
endif()
if(EXISTS ${PROJECT_SOURCE_DIR}/tests/node/names_preload.c)
  add_library(names_preload MODULE EXCLUDE_FROM_ALL tests/node/names_preload.c)
  set_target_properties(names_preload PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
endif()
add_library(other_icu MODULE EXCLUDE_FROM_ALL tests/portable/other_icu.c)
set_target_properties(other_icu PROPERTIES PREFIX "")

# The simulator's scenarios spend their time in the layers, and are long to compile.
function(leave_scenario_unoptimised target source)
  if(source MATCHES "/sim/scenario/")
    target_compile_options(${target} PRIVATE -O0)
  endif()
endfunction()

enable_testing()
if(CMOCKA_FOUND)
  foreach(source IN LISTS ALL_TESTS)
    get_filename_component(name ${source} NAME_WE)
    get_filename_component(dir ${source} DIRECTORY)
    add_executable(${name} ${source})
    leave_scenario_unoptimised(${name} ${source})
    target_link_libraries(${name} PRIVATE ${LAYERS_OF_${name}} PkgConfig::CMOCKA PkgConfig::JANSSON)
    add_test(NAME ${name} COMMAND ${name} WORKING_DIRECTORY ${dir})
    set_tests_properties(${name} PROPERTIES TIMEOUT 300
                         ENVIRONMENT TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/tsan.supp)
  endforeach()
endif()

include(cmake/mutations.cmake)

# With clang and CAIRN_FUZZ the targets are libFuzzer programs; otherwise each replays its corpus as a test, through
# the small main of cmake/fuzz_main.c.
foreach(source IN LISTS ALL_FUZZERS)
  get_filename_component(name ${source} NAME_WE)
  get_filename_component(dir ${source} DIRECTORY)
  if(CAIRN_FUZZ)
    add_executable(${name} ${source})
    target_compile_options(${name} PRIVATE -fsanitize=fuzzer)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  else()
    add_executable(${name} ${source} cmake/fuzz_main.c)
    string(REPLACE "_fuzz" "" stem ${name})
    add_test(NAME ${name} COMMAND ${name} ${dir}/testdata/${stem}_corpus)
    set_tests_properties(${name} PROPERTIES TIMEOUT 120)
  endif()
  target_link_libraries(${name} PRIVATE ${LAYERS_OF_${name}})
endforeach()

# Programs that measure: bench/SUBJECT/x_bench.c. Not tests; ./dev bench runs them.
file(GLOB benches CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/bench/*/*_bench.c)
foreach(source IN LISTS benches)
  get_filename_component(name ${source} NAME_WE)
  add_executable(${name} ${source})
  target_link_libraries(${name} PRIVATE ${BELOW})
endforeach()
