/** Reads the commands of k8s/README.md, so that the scenarios run what the manual says. */
import fs from 'node:fs';
import path from 'node:path';
import { repository } from '../../../support/node-process.js';

/** The shell blocks of a section, with the namespace and the release name replaced. */
export function commandsOf(heading: string, namespace: string, release: string): readonly string[] {
  const page = fs.readFileSync(path.join(repository, 'k8s/README.md'), 'utf8');
  const section = page.split(/^#{2,} /m).find((text) => text.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`k8s/README.md has no section "${heading}"`);
  return [...section.matchAll(/^ *```sh\n(.*?)^ *```/gms)].map(([, block = '']) =>
    block.replaceAll('barnabas-', `${release}-`).replaceAll('-n barnabas', `-n ${namespace}`),
  );
}
