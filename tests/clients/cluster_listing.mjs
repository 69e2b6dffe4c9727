// Prints, as JSON, the keys and counts that cluster clients get by asking each master. The argument is a node's port.
// SPDX-License-Identifier: Apache-2.0
import Redis from 'ioredis';
import { createCluster } from 'redis';

const address = { host: '127.0.0.1', port: Number(process.argv[2]) };

async function list(masters, call) {
  const found = { keys: [], scanned: [], count: 0 };
  for (const master of masters) {
    found.keys.push(...await call(master, ['KEYS', '*']));
    found.count += await call(master, ['DBSIZE']);
    let cursor = '0';
    do {
      const page = await call(master, ['SCAN', cursor, 'COUNT', '50']);
      cursor = page[0];
      found.scanned.push(...page[1]);
    } while (cursor !== '0');
  }
  return found;
}

const io = new Redis.Cluster([address], { lazyConnect: true, slotsRefreshTimeout: 60000 });
const official = createCluster({ rootNodes: [{ socket: address }] });
await io.connect();
await official.connect();
console.log(JSON.stringify([
  await list(io.nodes('master'), (master, words) => master.call(...words)),
  await list(official.masters, async (master, words) => (await official.nodeClient(master)).sendCommand(words)),
]));
io.disconnect();
official.destroy();
