# SPDX-License-Identifier: Apache-2.0
# What `cmake --install` installs. The Debian package adds the service to it (packaging/build-deb.sh), and
# the tarball the libraries (packaging/build-tarball.sh).
include(GNUInstallDirs)

add_custom_command(OUTPUT cairn.1
                   COMMAND ${PROJECT_SOURCE_DIR}/packaging/manpage.sh ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:cairn> > cairn.1
                   DEPENDS cairn ${PROJECT_SOURCE_DIR}/packaging/manpage.sh VERBATIM)
# Everything that is installed, and no tests.
add_custom_target(installable ALL DEPENDS cairn cairn.1)

install(TARGETS cairn)
install(FILES ${CMAKE_BINARY_DIR}/cairn.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES packaging/cairn.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME cairn)
install(FILES README.md ARCHITECTURE.md LICENSE packaging/cairn.conf TYPE DOC)
install(FILES deploy/prometheus-rules.yml deploy/grafana-dashboard.json DESTINATION ${CMAKE_INSTALL_DATADIR}/cairn)
install(DIRECTORY docs TYPE DOC)
install(DIRECTORY build/site TYPE DOC OPTIONAL) # of `./dev docs`
install(FILES /usr/share/doc/mkdocs-material/copyright TYPE DOC RENAME mkdocs-material-copyright OPTIONAL)
install(FILES /usr/share/doc/libjs-chart.js/copyright TYPE DOC RENAME chart.js-copyright OPTIONAL)
install(FILES /usr/share/doc/node-llhttp/copyright TYPE DOC RENAME llhttp-copyright OPTIONAL)
