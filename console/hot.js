// The busiest keys and partitions, summed over the nodes.
// SPDX-License-Identifier: Apache-2.0
import { cluster, coverage, fromEachNode } from './cluster.js';
import { card, h, loader, shareBar, table } from './dom.js';
import { count } from './format.js';
import { describeKey, tableName } from './names.js';

const ROWS = 20;
const RATES = ['reads_per_s', 'writes_per_s', 'load_per_s'];
const RATE_COLUMNS = [['Reads/s', 'number'], ['Writes/s', 'number'], 'Share of all load'];

function busiest(entries, identity) {
  const sums = new Map();
  for (const entry of entries) {
    const sum = sums.get(identity(entry));
    if (sum) RATES.forEach(rate => { sum[rate] += entry[rate]; });
    else sums.set(identity(entry), { ...entry });
  }
  return [...sums.values()].filter(sum => sum.load_per_s > 0).sort((a, b) => b.load_per_s - a.load_per_s).slice(0, ROWS);
}

function keyAndPlace({ table: id, key: text }) {
  const { object, key } = describeKey(id, text), place = tableName(id);
  return [key || h('span.muted', {}, '–'), !object ? place : place.startsWith('database') ? `${object} in ${place}` : object];
}

async function report() {
  const pages = (await fromEachNode(cluster.project ? 'api/project/hot' : 'hot.json')).map(([, page]) => page);
  const load = pages.reduce((sum, page) => sum + page.load_per_s, 0);
  const rates = entry => [count(entry.reads_per_s), count(entry.writes_per_s), shareBar(Math.min(entry.load_per_s / load, 1))];
  const keys = busiest(pages.flatMap(page => page.keys), key => `${key.table} ${key.hash}`);
  const partitions = busiest(pages.flatMap(page => page.partitions), each => each.partition);
  const remark = `about the last ten seconds · ${coverage(pages.length)}`;
  return [
    card('Keys', remark, table([['Key', 'mono'], 'Of', 'Partition', ...RATE_COLUMNS],
      keys.map(key => [...keyAndPlace(key), key.partition, ...rates(key)]), 'No key stands out.')),
    card('Partitions', remark, table(['Partition', 'Table', ...RATE_COLUMNS],
      partitions.map(each => [each.partition, tableName(each.table), ...rates(each)]), `The ${cluster.project ? 'project' : 'cluster'} is idle.`)),
  ];
}

export function hotPage(root) {
  const load = loader(root.appendChild(h('div.stack')));
  return () => load(report);
}
