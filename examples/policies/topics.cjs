/**
 * A custom topic policy. Names must have the form `<team>.<name>`, the partition count is limited, and topics that are
 * not compacted must set retention.ms.
 *
 *   barnabas start --set create.topic.policy.class.name=examples/policies/topics.cjs
 *
 * `validate` is called for each topic that a client creates, explicitly or automatically. The request has `topic`,
 * `numPartitions`, `replicationFactor` and `configs` (the values that the client set). A thrown error is returned to
 * the client. alter.config.policy.class.name takes a similar module, which receives `resource`
 * ({ type: 'topic' or 'broker', name }) and the changed `configs`, in which undefined means "reset to the default".
 */
const MAX_PARTITIONS = 48;

exports.validate = ({ topic, numPartitions, configs }) => {
  if (!/^[a-z0-9-]+\.[a-z0-9.-]+$/.test(topic))
    throw new Error(`${topic}: the topic name must have the form <team>.<name>`);
  if (numPartitions > MAX_PARTITIONS) {
    throw new Error(
      `${topic}: ${numPartitions} partitions exceed the limit of ${MAX_PARTITIONS}. Ask the platform team.`,
    );
  }
  if (configs['cleanup.policy'] !== 'compact' && configs['retention.ms'] === undefined) {
    throw new Error(`${topic}: set retention.ms to specify how long records are retained`);
  }
};
