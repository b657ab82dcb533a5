/** Takes the place of the helpers of kafkajs's tests, where these need Kafka in Docker or brokers with logins. */
const { Kafka } = require('./index');
const helpers = require('./testHelpers');

// Jest takes no function any more that has a callback and returns a promise too.
const { beforeEach } = global;
global.beforeEach = (work, ...limit) => beforeEach(work.length === 0 ? work : (done) => void work(done), ...limit);

async function addPartitions({ topic, partitions: count }) {
  const admin = new Kafka({ brokers: helpers.plainTextBrokers() }).admin();
  await admin.connect();
  await admin.createPartitions({ topicPartitions: [{ topic, count }] });
  await admin.disconnect();
}

module.exports = { ...helpers, addPartitions, saslEntries: [] };
