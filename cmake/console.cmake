# SPDX-License-Identifier: Apache-2.0
# Compiles the web console's files, and Debian's build of Chart.js, into the library cairn_console, in the layout that
# src/node/console/console.c declares.
find_file(CHART_JS chart.min.js PATHS /usr/share/javascript/chart.js REQUIRED)
file(GLOB console_files CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/console/*.js ${PROJECT_SOURCE_DIR}/console/*.html
     ${PROJECT_SOURCE_DIR}/console/*.css ${PROJECT_SOURCE_DIR}/console/*.svg ${PROJECT_SOURCE_DIR}/console/reports/*.sql)
list(APPEND console_files ${CHART_JS})
list(LENGTH console_files console_count)

set(table "")
set(data "")
foreach(path IN LISTS console_files)
  get_filename_component(name ${path} NAME)
  string(MD5 label ${name})
  string(APPEND data ".L${label}: .incbin \"${path}\"\n.L${label}_end:\n")
  string(APPEND table "1: .ascii \"${name}\"\n.fill 40 - (. - 1b)\n"
                      ".long .L${label} - console_file_data, .L${label}_end - .L${label}\n")
endforeach()

file(CONFIGURE OUTPUT console.s CONTENT ".section .rodata
.globl console_files, console_file_count, console_file_data
.balign 16
console_files:
${table}console_file_count: .long ${console_count}
console_file_data:
${data}.section .note.GNU-stack,\"\",@progbits
")
add_custom_command(OUTPUT console.o COMMAND ${CMAKE_C_COMPILER} -c console.s -o console.o
                   DEPENDS ${CMAKE_BINARY_DIR}/console.s ${console_files})
add_library(cairn_console STATIC ${CMAKE_BINARY_DIR}/console.o)
set_target_properties(cairn_console PROPERTIES LINKER_LANGUAGE C)
