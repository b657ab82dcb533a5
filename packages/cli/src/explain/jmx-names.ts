/**
 * The names of Kafka metrics in JMX and in the Prometheus JMX exporter, such as
 * `kafka.server:type=ReplicaManager,name=PartitionCount` and `kafka_server_replicamanager_partitioncount`. Pure.
 */

const OBJECT = /^[\w.-]+:\s*type=([^,:\s]+)(.*)$/s;
/** Suffixes that exporters append to identify a statistic. */
const FIGURE =
  /_(total|count|value|rate|mean|min|max|avg|stddev|\d+thpercentile|(one|five|fifteen)minuterate|meanrate|percent|created)$/;

/** The names in it, the likeliest first; none where the text is no such name. */
export function namesInJmx(text: string): readonly string[] {
  const [, type = '', rest = ''] = OBJECT.exec(text) ?? [];
  if (type === '') return namesInSeries(text.toLowerCase());
  const name = /\bname=([^,:\s]+)/.exec(rest)?.[1];
  // An attribute follows the object name: `…,client-id=a:records-lag-max`, or `… Attribute: records-lag-max`.
  const attribute = /[:\s]([\w-]+)\s*$/.exec(rest)?.[1];
  // Quotas have these types, which are everyday words.
  const meant = /^(?:Produce|Fetch|Request)$/.test(type) ? 'throttle-time' : type;
  return [name, attribute, meant].filter((one) => one !== undefined);
}

/** Types and names are joined by underscores, and those of both may have some. */
function namesInSeries(series: string): readonly string[] {
  if (!/^kafka_[a-z]+_[a-z]/.test(series)) return [];
  const whole = series.replace(/\{.*$/s, '');
  return [whole, whole.replace(FIGURE, '')].flatMap((one) => {
    const words = one.split('_');
    return words.slice(2).map((_, at) => words.slice(at + 2).join(''));
  });
}

/** Without what exporters leave out: case, hyphens, and PerSec, which rates end with. */
export const squeezed = (name: string): string =>
  name
    .toLowerCase()
    .replaceAll(/[^a-z0-9]/g, '')
    .replace(/persec$/, '');
