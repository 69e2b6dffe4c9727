// Line charts of the cluster's samples, drawn by Chart.js.
// SPDX-License-Identifier: Apache-2.0
/* global Chart */
import { cluster } from './cluster.js';
import { h } from './dom.js';
import { bytes, count, decimal, duration, moment, zone } from './format.js';
import { STEP_MS } from './history.js';

const TICKS = 4;
const LINES_MAX = 6;
const DAY_MS = 86400000;
const TIME_STEPS_MS = [15000, 30000, 60000, 120000, 300000, 600000, 900000, 3600000, 10800000, 21600000, 2 * DAY_MS, 4 * DAY_MS];
const color = name => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
const clock = (time, timeStyle) => new Date(time).toLocaleTimeString([], { hourCycle: 'h23', timeStyle });

const decimalStep = least => [1, 2, 5, 10].map(digit => digit * 10 ** Math.floor(Math.log10(least))).find(step => step >= least);

/** `step` gives a round distance between ticks that is at least its argument, and that `format` can show. */
export const UNITS = {
  count: { format: count, step: least => decimalStep(Math.max(least, 1)) },
  cores: { format: decimal, step: least => decimalStep(Math.max(least, 0.01)) },
  milliseconds: { format: duration, step: least => decimalStep(Math.max(least, 0.01)) },
  bytes: { format: bytes, step: least => 2 ** Math.ceil(Math.log2(Math.max(least, 1))) },
};

/** No line would show such a point. */
const isAlone = ({ dataset, dataIndex }) => dataset?.data[dataIndex - 1]?.y == null && dataset?.data[dataIndex + 1]?.y == null;

/** Shades the times from one to the other. */
const marker = ([from, to]) => ({ id: 'marker', beforeDatasetsDraw({ ctx: context, chartArea: { left, right, top, height }, scales: { x } }) {
  const [start, end] = [Math.max(x.getPixelForValue(from), left), Math.min(x.getPixelForValue(to), right)];
  context.fillStyle = `${color('accent')}22`;
  context.fillRect(start, top, Math.max(end - start, 0), height);
} });

function options(format, pick) {
  return {
    onClick: pick && (({ x, y }, _, { chartArea, scales }) => y >= chartArea.top && pick(Math.round(scales.x.getValueForPixel(x)))),
    animation: false,
    maintainAspectRatio: false,
    interaction: { mode: 'index', intersect: false },
    elements: { point: { radius: context => isAlone(context) ? 2.5 : 0 }, line: { borderWidth: 1.5 } },
    color: () => color('muted'),
    scales: {
      x: { type: 'linear', title: { display: true, text: zone, align: 'end', padding: 0, color: () => color('muted') },
        grid: { display: false, drawBorder: false }, ticks: { color: () => color('muted'), maxRotation: 0 } },
      y: { min: 0, grid: { color: () => color('line'), drawBorder: false }, ticks: { callback: value => format(value), color: () => color('muted') } },
    },
    plugins: {
      legend: { align: 'end', labels: { boxWidth: 10, boxHeight: 2 } },
      tooltip: { callbacks: { title: ([item]) => moment(item.parsed.x), label: item => `${item.dataset.label}: ${format(item.parsed.y)}` } },
    },
  };
}

// A line is { label, color: its index, value: from a sample to a number or null }. The next two give functions that list lines.

/** `labels` maps fields of the samples to their labels. */
export const clusterLines = labels => () =>
  Object.entries(labels).map(([field, label], index) => ({ label, color: index, filled: true, value: sample => sample[field] }));

/** One for each node, or if they are many, for the extremes. */
export const nodeLines = field => () => cluster.nodes.length <= LINES_MAX
  ? cluster.nodes.map(({ id }) => ({ label: `Node ${id}`, color: id - 1, value: sample => sample.nodes.get(id)?.[field] ?? null }))
  : [['Highest', Math.max], ['Lowest', Math.min]].map(([label, extreme], index) =>
    ({ label, color: index, value: sample => extreme(...[...sample.nodes.values()].map(node => node[field])) }));

function setScales({ x, y }, datasets, unit, samples) {
  x.max = samples.at(-1)?.time ?? Date.now();
  x.min = Math.min(samples[0]?.time ?? x.max, x.max - 2 * TIME_STEPS_MS[0]);
  const step = TIME_STEPS_MS.find(each => TICKS * each >= x.max - x.min) ?? TIME_STEPS_MS.at(-1);
  x.afterBuildTicks = axis => { // at round times
    axis.ticks = [];
    for (let value = Math.ceil(axis.min / step) * step; value <= axis.max; value += step) axis.ticks.push({ value });
  };
  x.ticks.callback = time => step > DAY_MS ? new Date(time).toLocaleDateString([], { month: 'short', day: 'numeric' }) : clock(time, step < 60000 ? 'medium' : 'short');
  const highest = Math.max(0, ...datasets.flatMap(dataset => dataset.data.map(point => point.y)));
  y.ticks.stepSize = unit.step(highest / TICKS);
  y.max = (Math.floor(highest / y.ticks.stepSize) + 1) * y.ticks.stepSize;
}

/** Call `update` once the element is in the document. The source has `samples`, and may have their distance `stepMs`, two times that
 * are `marked`, and a function to `pick` the time of a click. */
export function lineChart(listLines, unit, source = cluster) {
  const canvas = h('canvas', { role: 'img' });
  let chart;
  for (const old of Object.values(Chart.instances)) if (!old.canvas.isConnected) old.destroy();
  Chart.defaults.font.family = getComputedStyle(document.body).fontFamily;
  Chart.defaults.font.size = 11;

  function update() {
    chart ??= new Chart(canvas, { type: 'line', data: { datasets: [] }, options: options(unit.format, source.pick), plugins: source.marked ? [marker(source.marked)] : [] });
    chart.data.datasets = listLines().map((line, index) => {
      const borderColor = color(`series-${line.color % 6}`);
      const data = source.samples.map(sample => ({ x: sample.time, y: line.value(sample) }));
      // The same object, so that a line that the user has hidden stays hidden.
      return Object.assign(chart.data.datasets[index] ?? {},
        { label: line.label, data, borderColor, backgroundColor: `${borderColor}18`, fill: line.filled ? 'origin' : false });
    });
    chart.options.plugins.legend.labels.color = color('muted');
    chart.options.spanGaps = 1.5 * (source.stepMs ?? STEP_MS);
    setScales(chart.options.scales, chart.data.datasets, unit, source.samples);
    chart.update();
    const spoken = ({ label, data }) => `${label}: ${data.at(-1)?.y == null ? 'not measured' : unit.format(data.at(-1).y)}`;
    canvas.setAttribute('aria-label', chart.data.datasets.map(spoken).join(', '));
  }

  return { element: h('div.chart', {}, canvas), update };
}
