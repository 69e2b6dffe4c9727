# SPDX-License-Identifier: Apache-2.0
# Cairn is built by GCC. Clang serves the linter, the fuzzers and the cross build.
set(OLDEST_GNU 16)
set(OLDEST_Clang 22)
foreach(language C CXX)
  set(id ${CMAKE_${language}_COMPILER_ID})
  set(version ${CMAKE_${language}_COMPILER_VERSION})
  if(NOT OLDEST_${id} OR version VERSION_LESS OLDEST_${id})
    message(FATAL_ERROR "Cairn needs GCC ${OLDEST_GNU} or Clang ${OLDEST_Clang}, and ${CMAKE_${language}_COMPILER} is ${id} ${version}")
  endif()
endforeach()
