#!/usr/bin/env bash
# The quick start and all guides print the same on a cluster with TLS and users.
# SPDX-License-Identifier: Apache-2.0
exec /usr/bin/python3 tests/docs/examples_test.py "$1" --one-cluster --secure
