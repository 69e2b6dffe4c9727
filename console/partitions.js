// Tables, their partitions, and the replicas that are moving. Only one page of partitions is ever drawn.
// SPDX-License-Identifier: Apache-2.0
import { cluster, coverage, fromEachNode, isDown, isInternal } from './cluster.js';
import { badge, bar, card, fill, h, loader, setOptions, swatch, table } from './dom.js';
import { bytes, count, counted, duration } from './format.js';
import { describeKey, isSystem, tableName, tableTitle } from './names.js';

const PAGE_ROWS = 50;
const TABLES_SHOWN = 200;

function condition(partition, down) {
  if (!partition.leader_node) return ['bad', 'no leader'];
  if (partition.replicas.some(replica => down.has(replica.node))) return ['warn', 'replica down'];
  if (partition.voters < partition.voters_wanted) return ['warn', 'short of replicas'];
  if (partition.split) return ['plain', 'splitting'];
  if (partition.merge) return ['plain', 'merging'];
  return partition.replicas.some(replica => replica.role !== 'voter') ? ['plain', 'moving'] : ['good', 'healthy'];
}

function replicaChip(partition, replica, down) {
  const leads = replica.node === partition.leader_node;
  const title = `Node ${replica.node}: ${leads ? 'leader' : replica.role}${down.has(replica.node) ? ', down' : ''}`;
  const kinds = ['replica', leads && 'leads', replica.role !== 'voter' && 'changing', down.has(replica.node) && 'down'];
  return h('span', { class: kinds.filter(Boolean).join(' '), title, role: 'img', 'aria-label': title }, replica.node);
}

/** The node gives a boundary in quotes, unless it hides it. */
function boundary(partition, text) {
  if (!text || text === '""') return '';
  const { object, key } = text.startsWith('"') ? describeKey(partition.table, text.slice(1, -1)) : {};
  if (!object) return text;
  return tableName(partition.table).startsWith(object) && key ? key : [object, key].filter(Boolean).join(': ');
}

const keyRange = partition => partition.slot_first != null
  ? `slots ${partition.slot_first}–${partition.slot_last}` : `${boundary(partition, partition.from) || 'first'} … ${boundary(partition, partition.to) || 'last'}`;

function leaderBar(partitions) {
  const leads = new Map(cluster.nodes.map(node => [node.id, 0]));
  for (const { leader_node: leader } of partitions) if (leads.has(leader)) leads.set(leader, leads.get(leader) + 1);
  const leading = [...leads].filter(([, number]) => number > 0);
  return bar(leading.map(([id, number]) => `node ${id}: ${number}`).join(', '),
    leading.map(([id, number]) => [number / partitions.length, id - 1]));
}

function tableList() {
  const all = [...cluster.tables.values()].sort((a, b) => isSystem(a) - isSystem(b));
  return [table(['Table', 'Partitioning', 'Replication', 'Consistency', ['Partitions', 'number'], 'Leaders by node'],
    all.slice(0, TABLES_SHOWN).map(each => [h(isSystem(each) ? 'span.muted' : 'strong', { title: each.name }, tableTitle(each)),
      !isInternal(each) && each.partitioning, each.replication, each.consistency, count(each.partitions ?? each.parts.length), leaderBar(each.parts)])),
  h('div.row.muted', {}, cluster.nodes.map(node => h('small', {}, swatch(node.id - 1), `Node ${node.id}`))),
  all.length > TABLES_SHOWN && h('p.muted', {}, `And ${count(all.length - TABLES_SHOWN)} more, which the list below can show.`)];
}

async function moveList() {
  const answers = await fromEachNode('moves.json');
  const moves = answers.flatMap(([, page]) => page.moves);
  const progress = move => move.bytes_expected > 0 && bar(`${bytes(move.bytes)} of ${bytes(move.bytes_expected)}`, [[move.bytes / move.bytes_expected, 0]]);
  return card('Moves', `${cluster.status.moves_paused ? 'paused · ' : ''}${coverage(answers.length)}`,
    table(['Partition', 'Table', 'Replica', 'Step', 'Copied', 'Time left'], moves.slice(0, PAGE_ROWS).map(move => [
      move.partition, tableName(move.table), `${move.comes ? 'to' : 'from'} node ${move.node}`, move.paused ? 'paused' : move.step,
      progress(move), move.left_ms != null && duration(move.left_ms)]), 'No replica is moving.'),
    moves.length > PAGE_ROWS && h('p.muted', {}, `And ${count(moves.length - PAGE_ROWS)} more.`));
}

export function partitionsPage(root) {
  let first = 0;
  const showFrom = row => { first = row; showPartitions(); };
  const restart = { change: () => showFrom(0) };
  const [tableChoice, nodeChoice] = [h('select', restart), h('select', restart)];
  const onlyTroubled = h('input', { type: 'checkbox', ...restart });
  const previous = h('button', { click: () => showFrom(first - PAGE_ROWS) }, 'Previous');
  const next = h('button', { click: () => showFrom(first + PAGE_ROWS) }, 'Next');
  const [tables, moves, list, position] = [h('div.stack'), h('div'), h('div'), h('span.muted.grow.number')];
  const loadMoves = loader(moves);
  root.append(card('Tables', "a database's tables share its partitions, unless they have their own", tables), moves,
    card('Partitions', 'the filled replica leads', h('div.row', {}, h('label', {}, 'Table', tableChoice), h('label', {}, 'Node', nodeChoice),
      h('label', {}, onlyTroubled, 'Only those that are not healthy'), position, previous, next), list));

  function showPartitions() {
    const down = new Set(cluster.nodes.filter(isDown).map(node => node.id));
    const chosen = cluster.status.partitions.filter(partition =>
      (!tableChoice.value || partition.table === Number(tableChoice.value)) &&
      (!nodeChoice.value || partition.replicas.some(replica => replica.node === Number(nodeChoice.value))) &&
      (!onlyTroubled.checked || condition(partition, down)[0] !== 'good'));
    if (first < 0 || first >= chosen.length) first = 0;
    const shown = chosen.slice(first, first + PAGE_ROWS);
    previous.disabled = first === 0;
    next.disabled = first + PAGE_ROWS >= chosen.length;
    fill(position, shown.length > 0 && `${count(first + 1)}–${count(first + shown.length)} of ${counted(chosen.length, 'partition')}`);
    fill(list, table(['Partition', 'Table', ['Keys', 'mono'], 'Replicas on nodes', 'State'], shown.map(partition => [
      partition.id, tableName(partition.table), keyRange(partition),
      partition.replicas.toSorted((a, b) => a.node - b.node).map(replica => replicaChip(partition, replica, down)),
      badge(...condition(partition, down))]), 'No partition matches.'));
  }

  return () => {
    setOptions(tableChoice, [['', 'All'], ...[...cluster.tables.values()].map(each => [each.id, tableTitle(each)])]);
    setOptions(nodeChoice, [['', 'All'], ...cluster.nodes.map(node => [node.id, `Node ${node.id}`])]);
    fill(tables, tableList());
    showPartitions();
    loadMoves(moveList);
  };
}
