// The page of the Helm chart's values, from the defaults and comments in values.yaml.
import fs from 'node:fs';
import path from 'node:path';
import { isMap, parseDocument } from 'yaml';
import { code, page, prose, table } from './markdown.mjs';

function rowsOf(map, prefix) {
  return map.items.flatMap(({ key, value }, index) => {
    const name = `${prefix}${key.value}`;
    const isSection = isMap(value) && value.items.length > 0 && value.flow !== true;
    // The parser attaches the comment above a map's first key to the map.
    const comments = [index === 0 ? map.commentBefore : '', key.commentBefore, isSection ? '' : value?.comment];
    const description = prose(comments.filter(Boolean).join(' '));
    if (!isSection) return [[code(name), code(JSON.stringify(value?.toJSON() ?? null)), description]];
    return [...(description === '' ? [] : [[code(name), '', description]]), ...rowsOf(value, `${name}.`)];
  });
}

export function chartPage(root) {
  const { contents } = parseDocument(fs.readFileSync(path.join(root, 'k8s/chart/values.yaml'), 'utf8'));
  return page(
    'Helm chart values',
    'See [Kubernetes](../../k8s/README.md) for how to install the chart.',
    table(['Value', 'Default', 'Description'], rowsOf(contents, '')),
  );
}
