// The nodes, grouped by zone.
// SPDX-License-Identifier: Apache-2.0
import { cluster } from './cluster.js';
import { badge, h, swatch } from './dom.js';

const TONES = { up: 'good', slow: 'warn', suspect: 'warn', down: 'bad' };

export const nodeName = node => h('strong', {}, swatch(node.id - 1), `Node ${node.id}`);
export const nodeState = node => node.replaced ? badge('warn', 'replaced')
  : node.draining && node.state === 'up' ? badge('warn', 'draining') : badge(TONES[node.state], node.state);

export function zones(showNode) {
  const byZone = new Map();
  for (const node of cluster.nodes) {
    const name = [node.region, node.zone].filter(Boolean).join(' / ') || 'No zone';
    byZone.set(name, [...byZone.get(name) ?? [], node]);
  }
  const names = [...byZone.keys()].sort();
  return h('div.zones', {}, names.map(name => h('div.zone', {}, h('h3', {}, name), byZone.get(name).map(showNode))));
}
