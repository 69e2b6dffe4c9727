# SPDX-License-Identifier: Apache-2.0
# The profile-guided build. The preset `training` counts branches and calls while packaging/training/train.py runs, and
# `lto` is compiled by those counts. ./dev does both in turn.

set(CAIRN_PROFILE "" CACHE STRING "`generate` or `use` a profile (gcc)")
set(profile ${PROJECT_SOURCE_DIR}/build/profile)

if(CAIRN_PROFILE)
  # Both builds then give an object's counts the same name.
  add_compile_options(-fprofile-prefix-path=${CMAKE_BINARY_DIR})
  # What gcc inlines, and so what it warns of, now depends on the training. The other builds refuse warnings.
  add_compile_options(-Wno-error -Werror=coverage-mismatch)
  set(CMAKE_C_COMPILER_LAUNCHER "") # ccache does not find the counts under that name, so it would not see them change
  set(CMAKE_CXX_COMPILER_LAUNCHER "")
endif()

if(CAIRN_PROFILE STREQUAL generate)
  add_compile_options(-fprofile-generate=${profile} -fprofile-update=single)
  add_link_options(-fprofile-generate)
elseif(CAIRN_PROFILE STREQUAL use)
  # Threads lose some counts, which gcc then corrects. Code that the training has not run is optimised as without a
  # profile. All that it has run counts as hot: else the loops of scans, with their far higher counts, would have the code
  # of short requests optimised for size.
  set(options -fprofile-use=${profile} -fprofile-correction -fprofile-partial-training
              --param=hot-bb-count-ws-permille=1000)
  # Objects that cairn does not link have no counts.
  add_compile_options(${options} -Wno-missing-profile)
  add_link_options(${options})
endif()

# Without a finished training nothing is compiled, and after a new one everything is. gcc refuses the counts of a
# function whose branches have changed since.
function(depend_on_profile)
  if(CAIRN_PROFILE STREQUAL use)
    set_property(SOURCE ${ARGN} APPEND PROPERTY OBJECT_DEPENDS ${profile}/trained)
  endif()
endfunction()
