// The alerts that fire, and those that this node has seen resolve.
// SPDX-License-Identifier: Apache-2.0
import { cluster } from './cluster.js';
import { badge, card, fill, h, notice, table } from './dom.js';
import { duration } from './format.js';
import { whyLink } from './question.js';

const toneOf = alert => alert.silenced ? 'plain' : alert.labels.severity === 'critical' ? 'bad' : 'warn';
const titleOf = ({ labels }) => labels.alertname + (labels.node ? ` on node ${labels.node}` : '');

export const firingAlerts = () => cluster.alerts.filter(alert => alert.status === 'firing' && !alert.silenced);
export const alertNotice = alert => notice(toneOf(alert), titleOf(alert), alert.annotations.summary, ' ', h('a', { href: '#alerts' }, 'What to do'));

export function alertsPage(root) {
  const [firing, resolved] = [h('div'), h('div')];
  root.append(card('Firing', '', firing), card('Resolved', 'since this node started', resolved));
  const having = status => cluster.alerts.filter(alert => alert.status === status);
  return () => {
    fill(firing, table(['Alert', 'Severity', 'Since', 'What it means', 'What to do'], having('firing').map(alert => [
      h('strong', {}, titleOf(alert)), badge(toneOf(alert), alert.silenced ? 'silenced' : alert.labels.severity),
      whyLink(alert.startsAt),
      `${alert.annotations.summary} ${alert.annotations.detail ?? ''}`.trim(), alert.annotations.action]), 'No alert is firing.'));
    fill(resolved, table(['Alert', 'Began', 'Lasted'], having('resolved').map(alert => [
      titleOf(alert), whyLink(alert.startsAt), duration(new Date(alert.endsAt) - new Date(alert.startsAt))]), 'None.'));
  };
}
