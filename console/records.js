// The records of a topic. Reading them moves no group's offset.
// SPDX-License-Identifier: Apache-2.0
import { post } from './api.js';
import { folded, h, nullValue, numbers, table } from './dom.js';
import { bytes, moment, textOf } from './format.js';
import { pagerCard } from './pager.js';

/** The node sends the beginning in `hex`, and the whole `length`. */
const shown = (data, length = 60) => data == null ? nullValue()
  : [folded(textOf(data.hex), length), data.hex.length / 2 < data.length && h('i.muted', {}, `the beginning of ${bytes(data.length)}`)];

const recordRow = ({ partition, offset, time_ms: time, key, value, headers, more_headers: hasMore }) => [
  partition, offset, time >= 0 && moment(time), shown(key), shown(value, 160),
  [headers.map(([name, data]) => h('div', {}, shown(name), ': ', shown(data))), hasMore && h('i.muted', {}, 'and more')]];

const pagesOf = request => async from => {
  const { records, next } = await post('records', { ...request, from });
  const content = table([...numbers('Partition', 'Offset', 'Time'), ['Key', 'mono'], ['Value', 'mono'], ['Headers', 'mono']],
    records.map(recordRow), next ? `None so far. Next searches on in partition ${next.partition}.` : 'No records.');
  return { content, length: records.length, next };
};

export function recordsCard(topic) {
  const partition = h('input', { type: 'number', min: 0, placeholder: 'all' }), start = h('input', { type: 'number', placeholder: 'the first' });
  const search = h('input', { type: 'search', spellcheck: 'false' });
  const numberIn = input => input.value ? Number(input.value) : undefined;
  return pagerCard({
    title: [h('a', { href: '#topics' }, 'Topics'), ' / ', topic],
    remark: 'from offset -10 gives the last ten records of each partition',
    fields: [h('label', {}, 'Partition', partition), h('label', {}, 'From offset', start), h('label.grow', {}, 'Key or value contains', search)],
    begin: () => pagesOf({ topic, partition: numberIn(partition), start: numberIn(start), search: search.value }),
  });
}
