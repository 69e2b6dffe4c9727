// Line charts of the samples that the console has taken, drawn by Chart.js.
// SPDX-License-Identifier: Apache-2.0
/* global Chart */
import { cluster } from './cluster.js';
import { h } from './dom.js';

const SHORTEST_SPAN_MS = 30000;
const color = name => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
const clock = time => new Date(time).toLocaleTimeString([], { hourCycle: 'h23' });

function options(format) {
  return {
    animation: false,
    maintainAspectRatio: false,
    interaction: { mode: 'index', intersect: false },
    elements: { point: { radius: 0 }, line: { borderWidth: 2, cubicInterpolationMode: 'monotone' } },
    color: () => color('muted'),
    scales: {
      x: { type: 'linear', grid: { display: false, drawBorder: false },
        ticks: { callback: clock, color: () => color('muted'), maxTicksLimit: 5, maxRotation: 0, includeBounds: false } },
      y: { beginAtZero: true, grid: { color: () => color('line'), drawBorder: false },
        ticks: { callback: format, color: () => color('muted'), maxTicksLimit: 5 } },
    },
    plugins: {
      legend: { align: 'end', labels: { boxWidth: 10, boxHeight: 2 } },
      tooltip: { callbacks: { title: ([item]) => clock(item.parsed.x), label: item => `${item.dataset.label}: ${format(item.parsed.y)}` } },
    },
  };
}

/** `series` maps a field of the samples to its label. Call `update` once the element is in the document. */
export function lineChart(series, format) {
  const canvas = h('canvas', { role: 'img' });
  const fields = Object.keys(series);
  let chart;
  for (const old of Object.values(Chart.instances)) if (!old.canvas.isConnected) old.destroy();
  Chart.defaults.font.family = getComputedStyle(document.body).fontFamily;
  Chart.defaults.font.size = 11;

  function update() {
    const datasets = () => fields.map(field => ({ label: series[field], fill: 'origin' }));
    chart ??= new Chart(canvas, { type: 'line', data: { datasets: datasets() }, options: options(format) });
    const last = cluster.samples.at(-1), end = last?.time ?? Date.now();
    chart.data.datasets.forEach((dataset, index) => {
      dataset.data = cluster.samples.map(sample => ({ x: sample.time, y: sample[fields[index]] }));
      dataset.borderColor = color(`series-${index}`);
      dataset.backgroundColor = `${dataset.borderColor}18`;
    });
    chart.options.plugins.legend.labels.color = color('muted');
    chart.options.scales.x.min = Math.min(cluster.samples[1]?.time ?? end, end - SHORTEST_SPAN_MS);
    chart.options.scales.x.max = end;
    chart.update();
    const spoken = fields.map(field => `${series[field]}: ${last?.[field] == null ? 'not measured' : format(last[field])}`);
    canvas.setAttribute('aria-label', spoken.join(', '));
  }

  return { element: h('div.chart', {}, canvas), update };
}
