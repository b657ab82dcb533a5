/**
 * A policy for topics: teams name them `<team>.<name>`, ask for few partitions, and keep what is not compacted for a
 * stated time.
 *
 *   barnabas start --set create.topic.policy.class.name=examples/policies/topics.cjs
 *
 * `validate` is called for each topic that a client asks for, by hand or by writing to it. The request has `topic`,
 * `numPartitions`, `replicationFactor` and `configs`, which holds what the client has set. What it throws is the
 * answer to the client. alter.config.policy.class.name names a module of the same kind, which gets `resource`
 * ({ type: 'topic' or 'broker', name }) and `configs` with what is changed; undefined there means back to the default.
 */
const MOST_PARTITIONS = 48;

exports.validate = ({ topic, numPartitions, configs }) => {
  if (!/^[a-z0-9-]+\.[a-z0-9.-]+$/.test(topic))
    throw new Error(`${topic}: the topic name must have the form <team>.<name>`);
  if (numPartitions > MOST_PARTITIONS) {
    throw new Error(
      `${topic}: ${numPartitions} partitions exceed the limit of ${MOST_PARTITIONS}. Ask the platform team.`,
    );
  }
  if (configs['cleanup.policy'] !== 'compact' && configs['retention.ms'] === undefined) {
    throw new Error(`${topic}: set retention.ms to specify how long records are retained`);
  }
};
