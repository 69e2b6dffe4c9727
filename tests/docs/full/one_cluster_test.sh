#!/usr/bin/env bash
# A reader can follow the quick start and all guides on one cluster: no two of them create the same thing.
# SPDX-License-Identifier: Apache-2.0
exec /usr/bin/python3 tests/docs/examples_test.py "$1" --one-cluster
