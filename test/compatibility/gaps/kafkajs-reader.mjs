// Reads each topic with kafkajs. clients.ts describes the arguments and output.
import kafkajs from 'kafkajs';

const [broker, level, ...topics] = process.argv.slice(2);
const kafka = new kafkajs.Kafka({ brokers: [broker], logLevel: kafkajs.logLevel.NOTHING, retry: { retries: 10 } });
const readUncommitted = level === 'read_uncommitted';
const consumer = kafka.consumer({ groupId: `gaps-${process.pid}`, readUncommitted, maxWaitTimeInMs: 500 });
await consumer.subscribe({ topics, fromBeginning: true });
await consumer.run({
  eachMessage: async ({ topic, message }) => void process.stdout.write(`record ${topic} ${message.offset}\n`),
});
