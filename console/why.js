// Why it was slow at a time: the likely causes, and the statements, waits and events of those minutes.
// SPDX-License-Identifier: Apache-2.0
import { report } from './api.js';
import { UNITS, clusterLines, lineChart } from './charts.js';
import { overseesProjects } from './cluster.js';
import { badge, card, empty, fill, folded, h, loader, numbers, partsOf, remarks } from './dom.js';
import { count, duration, moment, zone } from './format.js';
import { extent, gaps, interval, projectTable, questionForm, statementLink, timestamp } from './question.js';
import { limitedWithout } from './rights.js';
import { statementsCard } from './statements.js';

const SPANS = { '1 minute': 60000, '5 minutes': 300000, '30 minutes': 1800000, '3 hours': 10800000 };
const DEFAULT_SPAN_MS = SPANS['5 minutes'];
const SPANS_CHARTED = 12, STEPS_CHARTED = 60, STATEMENTS_SHOWN = 10;
const LINES = { total_ms: 'All', locks_ms: 'Locks', cpu_ms: 'CPU', disk_ms: 'Disk', consensus_ms: 'Consensus', nodes_ms: 'Other nodes' };

/** From a time to the value of an input, which is in the browser's zone. */
const localText = time => new Date(time - 60000 * new Date(time).getTimezoneOffset()).toISOString().slice(0, 19);

/** So many milliseconds with the time in their middle, unless that would end in the future. */
function around(time, length) {
  const until = Math.min(time + length / 2, Date.now());
  return [until - length, until];
}

function causeCard(cause) {
  const where = [overseesProjects() && cause.project && `project ${cause.project}`, cause.node && `node ${cause.node}`, cause.object].filter(Boolean);
  return card(h('span.row', {}, badge(cause.rank === '1' ? 'bad' : 'warn', `${cause.rank}. ${cause.cause}`), where.join(' · ')),
    [Number(cause.seconds) > 0 && `${duration(1000 * cause.seconds)} lost · `, `from ${moment(cause.began)}`],
    h('p', {}, cause.summary), cause.queryid && h('pre', {}, statementLink(cause)), h('p', {}, h('strong', {}, 'What to do: '), cause.advice));
}

const waitsCard = ({ rows }) => card('Waits', 'sampled once a second', projectTable(
  [['Statement', 'mono long'], 'Wait', ...numbers('For'), 'Behind session', ['Which had run', 'mono long']], rows,
  wait => [statementLink(wait), wait.wait, duration(1000 * wait.seconds), [wait.blocker_pid, wait.blocker_usename].filter(Boolean).join(' of '),
    wait.blocker_query && folded(wait.blocker_query, 300)], 'No session was seen waiting.'));

const eventsCard = answer => card('Events', extent(answer, 'event'), projectTable(['Time', 'Kind', ...numbers('Times', 'Node'), 'User', 'Object', ['Detail', 'mono long']],
  answer.rows, event => [moment(event.last), event.kind, count(event.count), event.node, event.usename, event.object, event.detail && folded(event.detail, 300)],
  'Nothing was changed, moved or elected.'));

async function explanation(time, spanMs) {
  const [since, until] = around(time ?? Date.now(), spanMs), window = [timestamp(since), timestamp(until)];
  const answers = await Promise.all([report('why', time ? timestamp(time) : 'now', interval(spanMs)),
    ...['statements', 'waits', 'events'].map(name => report(name, ...window))]);
  const [causes, statements, waits, events] = answers;
  return [gaps(...answers), remarks([`From ${moment(since)} to ${moment(until)}, the likeliest cause first.`]),
    causes.rows.length > 0 ? causes.rows.map(causeCard) : h('div.card', {}, empty('The record shows no cause of slowness in this time.')),
    waitsCard(waits), statementsCard({ rows: statements.rows.slice(0, STATEMENTS_SHOWN) }), eventsCard(events)];
}

/** How many requests were under way on average, and in what. A request counts in the step in which it ended. */
async function busySamples(time, spanMs, stepMs) {
  const bounds = around(time ?? Date.now(), SPANS_CHARTED * spanMs).map(each => timestamp(Math.ceil(each / stepMs) * stepMs)); // as the record's steps lie
  const { rows } = await report('busy', ...bounds, interval(stepMs));
  return rows.map(row => ({ time: row.step + stepMs / 2, ...Object.fromEntries(Object.keys(LINES).map(field => [field, row[field] / stepMs])) }));
}

/** The argument may be "TIME" or "TIME/SPAN", the latter in milliseconds. Without a time, the span ends now. */
export function whyPage(root, argument) {
  const [at, span] = partsOf(argument), time = Date.parse(at) || null;
  const spanMs = Object.values(SPANS).find(each => each === Number(span)) ?? DEFAULT_SPAN_MS, stepMs = Math.max(SPANS_CHARTED * spanMs / STEPS_CHARTED, 60000);
  const timeInput = h('input', { type: 'datetime-local', step: 1, value: time && localText(time) });
  const spanInput = h('select', {}, Object.entries(SPANS).map(([text, value]) => h('option', { value, selected: value === spanMs }, text)));
  const [source, result] = [{ samples: [], stepMs, pick: picked => ask(Math.min(picked, Date.now())), marked: around(time ?? Date.now(), spanMs) }, h('div.stack', {}, empty('Asking the nodes…'))];
  const [chart, load] = [lineChart(clusterLines(LINES), UNITS.cores, source), loader(result)];

  function show() {
    load(() => explanation(time, spanMs));
    busySamples(time, spanMs, stepMs).then(samples => {
      source.samples = samples;
      if (result.isConnected) chart.update();
    }, () => {}); // the explanation shows the error
  }

  function ask(wanted) {
    const hash = `#why/${wanted ? timestamp(wanted) : ''}/${spanInput.value}`;
    if (hash === location.hash) show();
    else location.hash = hash;
  }

  fill(root, limitedWithout('admin', 'your own statements and changes'),
    questionForm(() => ask(Date.parse(timeInput.value)), h('label', {}, `Time in ${zone}`, timeInput), h('label', {}, 'Span', spanInput),
      h('span.muted.grow', {}, 'Without a time, the span ends now.')),
    card('Requests under way', 'on average, and what they were in · click to choose a time', chart.element), result);
  show();
}
