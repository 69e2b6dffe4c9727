// What a project uses, against its limits.
// SPDX-License-Identifier: Apache-2.0
import { report } from './api.js';
import { h } from './dom.js';
import { bytes, count, duration } from './format.js';

const NEAR_LIMIT = 0.8;

/** The rows of cairn.shares(), by the name of the project. A page is shown without them if SQL does not answer. */
export async function readShares() {
  const { rows } = await report('shares', '~').catch(() => ({ rows: [] }));
  return new Map(rows.map(row => [row.role.slice(1), row]));
}

/** `used` is null if it is not measured, and `limit` 0 or absent for none. */
function meter(label, used, limit, show) {
  const share = Math.min(used / limit, 1), tone = share >= 1 ? 'bad' : share >= NEAR_LIMIT ? 'warn' : 'good';
  const isLimited = Number(limit) > 0, text = used == null ? '–' : show(Number(used));
  return h('div.meter', {}, h('span.muted', {}, label),
    h('span', {}, h('strong', {}, text), isLimited && h('span.muted', {}, ` of ${show(Number(limit))}`)),
    isLimited && h(`div.bar.${tone}`, { role: 'img', 'aria-label': `${label}: ${count(100 * share)} % of the limit` }, h('span', { style: { width: `${100 * share}%` } })));
}

/** A share's limit applies to a project and its branches together, so their sum is shown too if it is larger. */
function storedMeters({ use, limits, share }, ofShare) {
  if (!use) return meter('Stored', ofShare.stored_bytes, share?.stored_bytes ?? ofShare.stored_limit, bytes);
  const isShared = Number(ofShare.stored_limit) === limits.stored_bytes && Number(ofShare.stored_bytes) > use.live_bytes;
  return [meter('Stored', use.live_bytes, limits.stored_bytes, bytes), isShared && meter('Stored in the share', ofShare.stored_bytes, limits.stored_bytes, bytes)];
}

/** These limits apply to each node, so the node that has the most stands against them. */
const nodeMeter = (label, total, ofNode, limit, show) => limit > 0 ? meter(`${label}, busiest node`, ofNode, limit, show) : meter(label, total, 0, show);

/** `project` is one of /api/projects, as far as the user may read that. `ofShare` is its row of readShares. */
export function meters(project, ofShare = {}) {
  const { use, limits = {}, share = {} } = project;
  const [memoryLimit, longLimit] = [share.memory_bytes ?? ofShare.memory_limit, share.long_statements ?? ofShare.long_statements_limit];
  return h('div.meters', {}, storedMeters(project, ofShare),
    use && [meter('History', use.history_bytes, 0, bytes), meter('Held for readers', use.held_bytes, 0, bytes),
      nodeMeter('Spilled', use.spill_bytes, use.node_spill_bytes, limits.spill_bytes, bytes),
      nodeMeter('Connections', use.connections, use.node_connections, limits.connections, count)],
    (!use || memoryLimit > 0) && meter('Memory', ofShare.memory_bytes, memoryLimit, bytes),
    (!use || longLimit > 0) && meter('Long statements', ofShare.long_statements, longLimit, count),
    meter('Running time', ofShare.running_ms, 0, duration));
}
