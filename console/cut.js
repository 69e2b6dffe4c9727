// A preview of a network cut: what each table would do on either side. Nothing is cut.
// SPDX-License-Identifier: Apache-2.0
import { OUTCOMES, outcomes } from './availability.js';
import { cluster, isDown } from './cluster.js';
import { badge, card, empty, fill, h, table } from './dom.js';
import { count } from './format.js';
import { isSystem, tableTitle } from './names.js';
import { nodeName, nodeState, zones } from './nodes.js';
import { regions } from './regions.js';

const MEANINGS = {
  accepts: ['good', 'Accepts', 'Reads and writes go on.'],
  diverges: ['warn', 'Accepts, merges later', 'Writes go on, but the sides do not see each other until the cut heals.'],
  'read-only': ['warn', 'Reads only', 'Too few replicas are left for a write.'],
  stale: ['warn', 'Goes stale', 'Writes are refused, and reads return what this side last heard.'],
  refuses: ['bad', 'Refuses', 'Reads and writes are refused.'],
};

const picked = new Set(); // kept while the user looks at other pages

function cell(all) {
  return h('div.row', {}, OUTCOMES.filter(outcome => all.includes(outcome)).map(outcome => {
    const [tone, label] = MEANINGS[outcome], number = all.filter(each => each === outcome).length;
    return badge(tone, number < all.length ? `${label}: ${count(number)} of ${count(all.length)} partitions` : label);
  }));
}

function preview() {
  const running = cluster.nodes.filter(node => !isDown(node)).map(node => node.id);
  const sides = [running.filter(id => picked.has(id)), running.filter(id => !picked.has(id))];
  if (sides.some(side => side.length === 0)) return empty('Pick some of the nodes that are up, but not all.');
  const regionOf = new Map(cluster.nodes.map(node => [node.id, node.region]));
  const tables = [...cluster.tables.values()].sort((a, b) => isSystem(a) - isSystem(b));
  const title = (side, index) => `${index ? 'The rest' : 'Cut off'}: node${side.length > 1 ? 's' : ''} ${side.join(', ')}`;
  return table(['Table', 'Replication', 'Consistency', ...sides.map(title)], tables.map(each => [
    h(isSystem(each) ? 'span.muted' : 'strong', {}, tableTitle(each)), each.replication, each.consistency,
    ...sides.map(side => cell(outcomes(each, new Set(side), cluster.tables.get(0), id => regionOf.get(id))))]));
}

export function cutPage(root) {
  const [wholeRegions, nodes, result] = [h('div.row'), h('div'), h('div')];
  root.append(card('Pick the nodes to cut off', 'only a preview: nothing is changed', h('div.stack', {}, wholeRegions, nodes)),
    card('What clients on each side would get', "once failover is over, at each table's own consistency level", result),
    card('Legend', '', table(['Outcome', 'Meaning'], Object.values(MEANINGS).map(([tone, label, meaning]) => [badge(tone, label), meaning]))));

  function update() {
    const toggle = node => () => { if (!picked.delete(node.id)) picked.add(node.id); update(); };
    const pickRegion = name => () => {
      picked.clear();
      for (const node of cluster.nodes) if (node.region === name) picked.add(node.id);
      update();
    };
    fill(wholeRegions, regions().map(({ name }) => h('button', { type: 'button', click: pickRegion(name) }, `Cut off ${name}`)));
    fill(nodes, zones(node => h('label.node', {}, h('span.row', {},
      h('span.row', {}, h('input', { type: 'checkbox', id: `cut-${node.id}`, checked: picked.has(node.id), change: toggle(node) }), nodeName(node)),
      nodeState(node)))));
    fill(result, preview());
  }

  return update;
}
