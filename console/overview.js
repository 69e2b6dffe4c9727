// The first page: how the cluster is, at a glance.
// SPDX-License-Identifier: Apache-2.0
import { alertNotice, firingAlerts } from './alerts.js';
import { lineChart } from './charts.js';
import { cluster, coverage, isDown, isInternal } from './cluster.js';
import { card, fill, h, notice } from './dom.js';
import { bytes, count, counted, duration } from './format.js';
import { nodeName, nodeState, zones } from './nodes.js';

const figure = (label, value, remark, tone) =>
  h('div.card', {}, h('span.muted', {}, label), h('strong', { class: tone }, value), h('small', {}, remark));

function figures() {
  const { nodes, status: { health, partitions, files } } = cluster;
  const sample = cluster.samples.at(-1) ?? {};
  const up = nodes.filter(node => !isDown(node)).length;
  const tables = [...cluster.tables.values()].filter(table => !isInternal(table) && !table['parts-of'] && !table['successor-of']);
  const trouble = health.leaderless ? `${count(health.leaderless)} without a leader`
    : health.under_replicated ? `${count(health.under_replicated)} short of replicas` : null;
  return [
    figure('Nodes up', `${up} of ${nodes.length}`, counted(new Set(nodes.map(node => node.zone)).size, 'zone'), up < nodes.length && 'bad'),
    figure('Partitions', count(partitions.length), trouble ?? counted(tables.length, 'key-value table'), trouble && 'warn'),
    figure('Operations', sample.reads == null ? '–' : count(sample.reads + sample.writes), 'reads and writes a second'),
    figure('Latency', sample.slow == null ? '–' : duration(sample.slow), '99th percentile'),
    files && figure('Files', bytes(files.fragment_bytes), files.degraded ? `${counted(files.degraded, 'chunk')} degraded` : 'on disk, with redundancy', files.degraded > 0 && 'warn'),
  ];
}

function nodeCards() {
  const leads = new Map();
  for (const { leader_node: leader } of cluster.status.partitions) leads.set(leader, (leads.get(leader) ?? 0) + 1);
  return zones(node => h('div.node', {},
    h('div.row', {}, nodeName(node), nodeState(node)),
    h('span.muted.mono', {}, node.address, node.self && ' (this node)'),
    h('span.muted', {}, `${counted(node.copies, 'replica')}, leads ${count(leads.get(node.id) ?? 0)}`),
    node.state !== 'up' && h('span', {}, node.reason || node.state, ` for ${duration(node.since_ms)}`)));
}

export function overviewPage(root) {
  const throughput = lineChart({ reads: 'Reads', writes: 'Writes' }, count);
  const latency = lineChart({ median: 'Median', slow: '99th percentile' }, duration);
  const [troubles, summary, nodes] = [h('div.stack'), h('div.figures'), h('div')];
  const [throughputRemark, latencyRemark] = [h('span'), h('span')];
  root.append(troubles, summary,
    h('div.columns', {}, card('Throughput', throughputRemark, throughput.element), card('Latency', latencyRemark, latency.element)),
    card('Nodes', 'as this node sees them', nodes));
  return () => {
    const covered = cluster.samples.length ? coverage(cluster.reporting) : 'measuring';
    fill(troubles, firingAlerts().map(alertNotice), cluster.status.health.warnings.map(text => notice('warn', 'Warning.', text)));
    fill(summary, figures());
    fill(nodes, nodeCards());
    fill(throughputRemark, `operations a second · ${covered}`);
    fill(latencyRemark, `of clients' requests · ${covered}`);
    throughput.update();
    latency.update();
  };
}
