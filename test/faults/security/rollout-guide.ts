/** Parses docs/security-rollout.md into each step's additions to the node configuration, and its commands. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { repository } from '../../support/node-process.js';

export interface Step {
  readonly title: string;
  /** The node configuration keys that this step adds or changes. */
  readonly config: readonly (readonly [key: string, value: string])[];
  /** The client configuration from this step on. */
  readonly client: readonly (readonly [key: string, value: string])[];
  readonly commands: readonly string[];
  /** Whether this step's configuration applies only to brokers and gateways. */
  readonly sparesControllers: boolean;
}

/** The introduction before the first step, and the steps. */
export function readGuide(): readonly Step[] {
  const text = readFileSync(path.join(repository, 'docs/security-rollout.md'), 'utf8');
  const steps = text.split(/^## /m).map((section): Step => {
    const [title = ''] = section.split('\n', 1);
    return {
      title,
      config: blocks(section, 'yaml').map((line) => pair(line, ': ')),
      client: blocks(section, 'properties').map((line) => pair(line, '=')),
      commands: blocks(section, 'sh'),
      sparesControllers: section.includes('Controllers need no restart'),
    };
  });
  return steps.filter(({ title }, index) => index === 0 || /^\d/.test(title));
}

/** The lines of all blocks of a language. */
function blocks(section: string, language: string): readonly string[] {
  const matches = section.matchAll(new RegExp(`^\`\`\`${language}\\n([\\s\\S]*?)^\`\`\``, 'gm'));
  return [...matches].flatMap(([, block = '']) => block.trim().split('\n'));
}

function pair(line: string, separator: string): readonly [string, string] {
  const index = line.indexOf(separator);
  if (index < 1) throw new Error(`cannot parse this line of the guide: ${line}`);
  return [line.slice(0, index), line.slice(index + separator.length)];
}
