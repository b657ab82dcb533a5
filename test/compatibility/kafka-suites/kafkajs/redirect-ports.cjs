/**
 * Preloaded into each kafkajs test process. Redirects the ports where the tests expect Kafka to the brokers in $KAFKA,
 * and blocks all others.
 */
const net = require('node:net');

const EXPECTED = [9092, 9095, 9098];
const brokers = process.env.KAFKA.split(',').map((broker) => Number(broker.split(':')[1]));

const { connect } = net.Socket.prototype;
net.Socket.prototype.connect = function keepHere(...args) {
  // The arguments in the form that net.connect and tls.connect pass.
  const [options] = Array.isArray(args[0]) ? args[0] : args;
  if (options.path) return connect.apply(this, args);
  const { host, port } = options;
  const broker = brokers[EXPECTED.indexOf(port)];
  const isHere = host === 'localhost';
  if (!isHere || broker === undefined) {
    const [action, code] = isHere ? ['connect', 'ECONNREFUSED'] : ['getaddrinfo', 'ENOTFOUND'];
    const error = new Error(`${action} ${code} ${host}:${port}: it is no broker of these tests`);
    setImmediate(() => this.destroy(Object.assign(error, { code })));
    return this;
  }
  Object.assign(options, { host: '127.0.0.1', port: broker });
  return connect.apply(this, args);
};
