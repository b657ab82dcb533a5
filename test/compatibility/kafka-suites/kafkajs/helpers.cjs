/** Replaces the kafkajs test helpers that need Kafka in Docker or brokers with SASL. */
const { Kafka } = require('./index');
const helpers = require('./testHelpers');

// Jest no longer accepts a test that both takes a callback and returns a promise.
const { beforeEach } = global;
global.beforeEach = (work, ...limit) => beforeEach(work.length === 0 ? work : (done) => void work(done), ...limit);

async function addPartitions({ topic, partitions: count }) {
  const admin = new Kafka({ brokers: helpers.plainTextBrokers() }).admin();
  await admin.connect();
  await admin.createPartitions({ topicPartitions: [{ topic, count }] });
  await admin.disconnect();
}

module.exports = { ...helpers, addPartitions, saslEntries: [] };
