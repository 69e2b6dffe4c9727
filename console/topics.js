// Kafka's topics, and how far each consumer group is behind.
// SPDX-License-Identifier: Apache-2.0
import { post } from './api.js';
import { card, fill, h, loader, notice, numbers, oneAtATime, table } from './dom.js';
import { bytes, count, moment } from './format.js';
import { rateMeter } from './rates.js';
import { recordsCard } from './records.js';
import { limitedToReadable } from './rights.js';

const sum = (items, value) => items.reduce((total, item, index) => total + value(item, index), 0);
const link = name => h('a', { href: `#topics/${name}` }, name);
const lastWrite = partitions => partitions.some(each => each.end > 0) && moment(Math.max(...partitions.map(each => each.appended_ms)));

/** What is still stored beyond the committed offset. Without one, that is the whole partition. */
const lagOf = ({ start, end }, offset = start) => Math.max(end - Math.max(offset, start), 0);

function groupsOf(topic, offsets) {
  const byName = new Map();
  for (const { group, partition, offset } of offsets.filter(each => each.topic_id === topic.topic_id && each.offset >= 0)) {
    if (!byName.has(group)) byName.set(group, []);
    byName.get(group)[partition] = offset;
  }
  return [...byName].map(([name, committed]) => ({ name, topic, committed, lag: sum(topic.partitions, (each, index) => lagOf(each, committed[index])) }));
}

const topicsCard = (topics, rate) => card('Topics', 'sizes are those of one replica · records count offsets, also those that compaction has freed', table(
  ['Name', ...numbers('Partitions', 'Records', 'Size', 'Written a second'), 'Last write'],
  topics.map(({ name, topic_id: id, partitions }) => [link(name), count(partitions.length), count(sum(partitions, each => each.end - each.start)),
    bytes(sum(partitions, each => each.bytes)), rate(id, sum(partitions, each => each.end)), lastWrite(partitions)]), 'There is no topic to show.'));

const groupsCard = (groups, rate) => card('Consumer groups', 'lag is the records after the committed offsets', table(
  ['Group', 'Topic', ...numbers('Lag', 'Consumed a second', 'Partitions with an offset')],
  groups.map(({ name, topic, committed, lag }) => [name, link(topic.name), count(lag), rate(`${topic.topic_id}/${name}`, sum(committed, offset => offset)),
    `${sum(committed, () => 1)} of ${topic.partitions.length}`]), 'There is no group with an offset to show.'));

const partitionsCard = ({ partitions }, groups) => card('Partitions', '', table(
  ['Partition', ...numbers('First offset', 'Next offset', 'Size', ...groups.map(group => `Lag of ${group.name}`)), 'Last write'],
  partitions.map((each, index) => [index, count(each.start), count(each.end), bytes(each.bytes),
    ...groups.map(group => count(lagOf(each, group.committed[index]))), lastWrite([each])])));

/** The argument may name one topic. */
export function topicsPage(root, name) {
  const [list, search, rate] = [h('div.stack'), h('input', { type: 'search', spellcheck: 'false' }), rateMeter()];
  const load = loader(list);
  const show = () => load(async () => {
    const answer = await post('topics', { search: name || search.value });
    const topics = answer.topics.filter(topic => !name || topic.name === name);
    const groups = topics.flatMap(topic => groupsOf(topic, answer.offsets)).sort((a, b) => b.lag - a.lag);
    return [answer.cut && notice('warn', 'Some topics or offsets are left out.', 'Search for a part of a name.'),
      topicsCard(topics, rate), groupsCard(groups, rate), name && topics.map(topic => partitionsCard(topic, groups))];
  });
  fill(root, limitedToReadable('topics and consumer groups'));
  if (!name) {
    root.append(h('form.card', { submit: event => { event.preventDefault(); show(); } },
      h('div.row', {}, h('label.grow', {}, 'Names that contain', search), h('button.primary', {}, 'List'))));
  }
  root.append(name && recordsCard(name), list);
  const update = oneAtATime(show);
  update();
  return update;
}
