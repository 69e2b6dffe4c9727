# SPDX-License-Identifier: Apache-2.0
# Compiles the system's time zone files into the library cairn_time_zones, in the layout that
# src/scalar/value/time_zone.c declares. All nodes of one build then agree on the rules, whatever their hosts have.
find_path(ZONEINFO Europe/Paris PATHS /usr/share/zoneinfo REQUIRED)
# An upgrade of the package may leave its files older than the object. But it changes time_zones.s, which holds the version.
file(STRINGS ${ZONEINFO}/tzdata.zi zone_version LIMIT_COUNT 1)
if(NOT zone_version MATCHES "^# version ([-.A-Za-z0-9]+)$")
  message(FATAL_ERROR "${ZONEINFO}/tzdata.zi does not begin with its version")
endif()
set(zone_version ${CMAKE_MATCH_1})
file(GLOB_RECURSE zones RELATIVE ${ZONEINFO} ${ZONEINFO}/[A-Z]*)
file(GLOB regions RELATIVE ${ZONEINFO} ${ZONEINFO}/[A-Z]*)
foreach(region IN LISTS regions)
  file(GLOB_RECURSE found RELATIVE ${ZONEINFO} ${ZONEINFO}/${region}/*)
  list(APPEND zones ${found})
endforeach()
list(FILTER zones INCLUDE REGEX "^[A-Z][^.]*$")
list(REMOVE_DUPLICATES zones)
list(SORT zones CASE INSENSITIVE)
list(LENGTH zones zone_count)

set(table "")
set(data "")
foreach(zone IN LISTS zones)
  file(REAL_PATH ${ZONEINFO}/${zone} path)
  string(MD5 label ${path})
  if(NOT DEFINED included_${label})
    set(included_${label} TRUE)
    string(APPEND data ".L${label}: .incbin \"${path}\"\n.L${label}_end:\n")
  endif()
  string(APPEND table "1: .ascii \"${zone}\"\n.fill 40 - (. - 1b)\n"
                      ".long .L${label} - time_zone_data, .L${label}_end - .L${label}\n")
endforeach()

file(CONFIGURE OUTPUT time_zones.s CONTENT ".section .rodata
.globl time_zone_files, time_zone_file_count, time_zone_data, time_zone_rules_version
.ascii \"time zone rules \" /* packaging/versions.sh looks for this */
time_zone_rules_version: .asciz \"${zone_version}\"
.balign 16
time_zone_files:
${table}time_zone_file_count: .long ${zone_count}
time_zone_data:
${data}.section .note.GNU-stack,\"\",@progbits
")
add_custom_command(OUTPUT time_zones.o COMMAND ${CMAKE_C_COMPILER} -c time_zones.s -o time_zones.o
                   DEPENDS ${CMAKE_BINARY_DIR}/time_zones.s ${ZONEINFO}/tzdata.zi)
add_library(cairn_time_zones STATIC ${CMAKE_BINARY_DIR}/time_zones.o)
set_target_properties(cairn_time_zones PROPERTIES LINKER_LANGUAGE C)
