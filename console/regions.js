// The regions, how far apart they are, and what has its home in them.
// SPDX-License-Identifier: Apache-2.0
import { cluster } from './cluster.js';
import { badge, card, h, table } from './dom.js';
import { tableTitle } from './names.js';

const TONES = { met: 'good', moving: 'warn', 'at risk': 'bad', unmet: 'bad' };
const NAMES_SHOWN = 6;

/** None, unless there are several. */
export const regions = () => cluster.status.regions?.length > 1 ? cluster.status.regions : [];

function loss(region) {
  const names = [...region.loss_stops_catalog ? ['the catalog'] : [], ...region.loss_stops_tables.map(name => tableTitle({ name }))];
  if (names.length === 0) return badge('good', 'Nothing');
  const more = names.length > NAMES_SHOWN ? ` and ${names.length - NAMES_SHOWN} more` : '';
  return badge('warn', names.slice(0, NAMES_SHOWN).join(', ') + more);
}

const regionRow = region => [h('strong', {}, region.name), `${region.nodes_up} of ${region.nodes}`, String(region.zones),
  region.round_trips.map(trip => `${trip.to} ${Math.round(trip.us / 1000)} ms`).join(', ') || '–', loss(region)];

const goalRow = goal => [(goal.some_keys ? 'part of ' : '') + tableTitle({ name: goal.table }), goal.home || '–', goal.survive,
  goal.every_region ? 'every region' : '–', h('div.row', {}, badge(TONES[goal.state], goal.state), goal.reason)];

export function regionCards() {
  const goals = cluster.status.goals ?? [];
  return [
    regions().length > 0 && card('Regions', 'as this node sees them',
      table(['Region', 'Nodes up', 'Zones', 'Round trips', 'Its loss would stop'], regions().map(regionRow))),
    goals.length > 0 && card('Homes', 'where data lives, and what it must survive',
      table(['Table', 'Home', 'Survives', 'Read replicas', 'Goal'], goals.map(goalRow))),
  ];
}
