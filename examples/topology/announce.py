"""A stage that announces each word that has been seen 30 times. The fields grouping sends a word to one instance."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys

announced: set[str] = set()  # lost in a restart, after which a word may be announced again
for line in sys.stdin:
    record = json.loads(line)
    is_news = record["total"] >= 30 and record["word"] not in announced
    if is_news:
        announced.add(record["word"])
    print(json.dumps([{"word": record["word"]}] if is_news else []), flush=True)
