// What a table can still do on one side of a network cut. Pure: it follows the guides to replication and consistency.
// SPDX-License-Identifier: Apache-2.0

/** From the best to the worst. */
export const OUTCOMES = ['accepts', 'diverges', 'read-only', 'stale', 'refuses'];

const LEVELS_WITHOUT_A_LEADER = new Set(['available', 'eventual', 'weak', 'session', 'monotonic']);
const majorityOf = number => Math.floor(number / 2) + 1;
const votersOf = partition => partition.replicas.filter(replica => replica.role.endsWith('voter')).map(replica => replica.node);
const reached = (nodes, side) => nodes.filter(node => side.has(node)).length;
const hasMajority = (nodes, side) => reached(nodes, side) >= majorityOf(nodes.length);

function withLeader(table, nodes, side, hasMetadata, readers) {
  const [, mode = 'raft', number = 0] = table.replication.split(':');
  const here = reached(nodes, side);
  // With the catalog's consent, replicas that are in sync go on without a majority.
  const takesOver = mode !== 'raft' && (mode === 'sync' || nodes.length === 2) && here > 0 && hasMetadata;
  const waitsForAll = mode === 'sync' && here < nodes.length && !hasMetadata;
  if ((hasMajority(nodes, side) || takesOver) && !waitsForAll) {
    return here >= Number(number) + (mode === 'semi-sync') ? 'accepts' : 'read-only';
  }
  return here + reached(readers, side) > 0 && LEVELS_WITHOUT_A_LEADER.has(table.consistency) ? 'stale' : 'refuses';
}

function hasQuorum(level, nodes, side, regionOf) {
  const inRegion = region => nodes.filter(node => regionOf(node) === region);
  const [kind, number] = level.split(':');
  if (kind === 'local-quorum') return [...side].every(node => hasMajority(inRegion(regionOf(node)), side));
  if (kind === 'each-quorum') return nodes.every(node => hasMajority(inRegion(regionOf(node)), side));
  const needed = { one: 1, two: 2, any: Number(number), all: nodes.length, bounded: nodes.length }[kind];
  return reached(nodes, side) >= (needed ?? majorityOf(nodes.length));
}

function withoutLeader(table, nodes, side, regionOf) {
  if (table.conflicts.startsWith('paxos')) {
    const sizes = [...String(table.quorums).matchAll(/(?:prepare|accept):(\d+)/g)].map(match => Number(match[1]));
    return reached(nodes, side) >= (sizes.length ? Math.max(...sizes) : majorityOf(nodes.length)) ? 'accepts' : 'refuses';
  }
  if (!hasQuorum(table.consistency, nodes, side, regionOf)) return 'refuses';
  const outside = new Set(nodes.filter(node => !side.has(node)));
  const bothSidesServe = outside.size > 0 && hasQuorum(table.consistency, nodes, outside, regionOf);
  return bothSidesServe || !hasMajority(nodes, side) ? 'diverges' : 'accepts';
}

/** The nodes of each partition; of a multi-master table, of each replica set. */
function groupsOf(table) {
  const groups = new Map();
  for (const partition of table.parts) {
    const key = partition.replica_set?.number ?? partition.id;
    groups.set(key, [...groups.get(key) ?? [], ...votersOf(partition)]);
  }
  return [...groups.values()];
}

/**
 * Returns the outcome for each partition of the table, at the table's own consistency level, for clients of the nodes in the
 * set `side`. `metadata` is the table of the catalog.
 */
export function outcomes(table, side, metadata, regionOf) {
  const hasMetadata = groupsOf(metadata).every(nodes => hasMajority(nodes, side));
  const readersOf = index => table.parts[index].replicas.filter(replica => replica.role === 'learner').map(replica => replica.node);
  return groupsOf(table).map((nodes, index) =>
    table.replication === 'multi' ? withoutLeader(table, nodes, side, regionOf) : withLeader(table, nodes, side, hasMetadata, readersOf(index)));
}
