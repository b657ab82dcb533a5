/** Reference entries that map Kafka's command-line tools to their Barnabas equivalents. */
import { KAFKA_TOOLS } from '../kafka-tools.js';
import type { Section } from './entries.js';

export function toolSections(): readonly Section[] {
  const entries = KAFKA_TOOLS.map(({ name, command, meaning }) => ({
    kind: 'kafka-tool' as const,
    name,
    meaning,
    ...(command === undefined ? {} : { command: `barnabas ${command}` }),
    aliases: [`${name}.sh`, `${name}.bat`, ...(SHORT.test(name) ? [name.replace(/^kafka-/, '')] : [])],
  }));
  const about = 'Apache Kafka’s command line tools and the equivalent commands.';
  return [{ name: 'kafka-tools', chapter: 'Tools', about, entries }];
}

/** People leave the first word out. A single word more often means keys that have it in their names. */
const SHORT = /^kafka-\w+-/;
