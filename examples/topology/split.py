"""A stage that turns a line into its words."""
# SPDX-License-Identifier: Apache-2.0
import json
import re
import sys

for line in sys.stdin:
    record = json.loads(line)
    if "text" in record:
        print(json.dumps([{"word": word} for word in re.findall("[a-z]+", record["text"].lower())]), flush=True)
    else:
        print(json.dumps({"error": "the record has no text"}), flush=True)
