# SPDX-License-Identifier: Apache-2.0
# The manual as a site, which `./dev docs` builds. It asks no server for anything, so it also works from the disk.
site_name: Cairn
docs_dir: ../../docs
site_dir: ../../build/site
use_directory_urls: false
strict: true
hooks: [hooks.py]
theme:
  name: material
  custom_dir: theme
  font: false
  palette: {primary: blue grey, accent: indigo}
  features: [navigation.top, search.highlight]
extra:
  generator: false
plugins:
  - search:
      separator: '[\s\-,:;!=\[\]()"`/]+|\.(?!\d)'
markdown_extensions:
  - tables
  - pymdownx.superfences
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # the anchors that GitHub makes
