"""The same as caching_client.mjs, with the cache of redis-py."""
# SPDX-License-Identifier: Apache-2.0
import importlib
import os
import sys
from typing import Any

redis: Any = importlib.import_module("redis")  # a newer one than Debian's, which the linter sees
client = redis.from_url(sys.argv[1], protocol=3, cache_config=redis.cache.CacheConfig(), decode_responses=True,
                        ssl_ca_certs=os.environ["NODE_EXTRA_CA_CERTS"])
for line in sys.stdin:
    key, *value = line.split()
    if value:
        client.set(key, *value)
    before = list(client.get_cache().collection.values())
    found = client.get(key)
    is_hit = any(old.cache_key.redis_keys == (key,) and client.get_cache().get(old.cache_key) is old for old in before)
    print(found or "nil", "hit" if is_hit else "miss", flush=True)
