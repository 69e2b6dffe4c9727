// The first page: how the cluster is, at a glance.
// SPDX-License-Identifier: Apache-2.0
import { alertNotice, firingAlerts } from './alerts.js';
import { UNITS, clusterLines, lineChart, nodeLines } from './charts.js';
import { cluster, coverage, isDown, isInternal } from './cluster.js';
import { card, figure, fill, h, notice } from './dom.js';
import { bytes, count, counted, duration } from './format.js';
import { nodeName, nodeState, zones } from './nodes.js';
import { askWhy } from './question.js';
import { regionCards } from './regions.js';

function figures() {
  const { nodes, status: { health, partitions, files } } = cluster;
  const sample = cluster.samples.at(-1) ?? {};
  const up = nodes.filter(node => !isDown(node)).length;
  const tables = [...cluster.tables.values()].filter(table => !isInternal(table) && !table['parts-of'] && !table['successor-of']);
  const zoneCount = new Set(nodes.map(node => node.zone).filter(Boolean)).size;
  const trouble = health.leaderless ? `${count(health.leaderless)} without a leader`
    : health.under_replicated ? `${count(health.under_replicated)} short of replicas` : null;
  return [
    figure('Nodes up', `${up} of ${nodes.length}`, zoneCount ? counted(zoneCount, 'zone') : 'no zones are set', up < nodes.length && 'bad'),
    figure('Partitions', count(partitions.length), trouble ?? counted(tables.length, 'key-value table'), trouble && 'warn'),
    figure('Operations', sample.reads == null ? '–' : count(sample.reads + sample.writes), 'reads and writes a second'),
    figure('Latency', sample.slow == null ? '–' : duration(sample.slow), '99th percentile'),
    files?.chunks > 0 && figure('Large files', bytes(files.fragment_bytes), files.degraded ? `${counted(files.degraded, 'chunk')} degraded` : 'on disk, with redundancy', files.degraded > 0 && 'warn'),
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
  const throughput = lineChart(clusterLines({ reads: 'Reads', writes: 'Writes' }), UNITS.count);
  const latency = lineChart(clusterLines({ median: 'Median', slow: '99th percentile' }), UNITS.milliseconds,
    { get samples() { return cluster.samples; }, pick: askWhy });
  const [cpu, memory, disk] = [lineChart(nodeLines('cores'), UNITS.cores), lineChart(nodeLines('memory'), UNITS.bytes), lineChart(nodeLines('freeDisk'), UNITS.bytes)];
  const [troubles, summary, regions, nodes] = [h('div.stack'), h('div.figures'), h('div.stack'), h('div')];
  const [throughputRemark, latencyRemark] = [h('span'), h('span')];
  root.append(troubles, summary,
    h('div.columns', {}, card('Throughput', throughputRemark, throughput.element), card('Latency', latencyRemark, latency.element)),
    h('div.columns.narrow', {}, card('CPU', 'cores in use', cpu.element), card('Memory', 'resident', memory.element), card('Disk', 'free space', disk.element)),
    regions, card('Nodes', 'as this node sees them', nodes));
  return () => {
    const covered = cluster.samples.length ? coverage(cluster.reporting) : 'measuring';
    fill(troubles, firingAlerts().map(alertNotice), cluster.status.health.warnings.map(text => notice('warn', 'Warning.', text)));
    fill(summary, figures());
    fill(regions, regionCards());
    fill(nodes, nodeCards());
    fill(throughputRemark, `operations a second · ${covered}`);
    fill(latencyRemark, `of clients' requests · ${covered}`);
    for (const chart of [throughput, latency, cpu, memory, disk]) chart.update();
  };
}
