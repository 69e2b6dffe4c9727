// Which key, partition or node limits the present load, and whether another node would help.
// SPDX-License-Identifier: Apache-2.0
import { report } from './api.js';
import { badge, card, h, loader, numbers, oneAtATime, shareBar, table } from './dom.js';
import { count } from './format.js';
import { gaps } from './question.js';

function limitCard({ limited_by: limit, node, partition, object, more_nodes_help: helps, reason, advice }) {
  const isFree = limit === 'nothing', where = [object, partition && `partition ${partition}`, node && `node ${node}`].filter(Boolean);
  return card(h('span.row', {}, badge(isFree ? 'good' : 'warn', `Limited by ${['key', 'partition', 'node'].includes(limit) ? 'a ' : ''}${limit}`), where.join(' · ')),
    `another node would ${helps === 't' ? '' : 'not '}help`, h('p', {}, reason), advice && h('p', {}, !isFree && h('strong', {}, 'What to do: '), advice));
}

async function capacity() {
  const [limits, nodes] = await Promise.all([report('capacity'), report('node_load')]);
  return [gaps(limits, nodes), limits.rows.map(limitCard),
    card('Nodes', ['about the last ten seconds · see also ', h('a', { href: '#hot' }, 'Hot keys')],
      table(['Node', ...numbers('Shards', 'Reads/s', 'Writes/s'), 'Busy', 'Its busiest shard'], nodes.rows.map(row =>
        [row.node, row.shards, count(row.reads_per_s), count(row.writes_per_s), shareBar(row.busy), shareBar(row.busiest)])))];
}

export function capacityPage(root) {
  const load = loader(root.appendChild(h('div.stack')));
  return oneAtATime(() => load(capacity));
}
