// Checks that every example and page that opens a gRPC channel has the settings that detect a lost gateway, and that
// docs/writing-a-client.md shows the same settings. test/compatibility/interop/lost-gateway.test.ts tests their effect.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const MANUAL = 'docs/writing-a-client.md';

/**
 * How each gRPC implementation opens a channel, and its settings, which are compared without punctuation.
 * @type {readonly { opens: RegExp, settings: readonly string[] }[]}
 */
const STUBS = [
  {
    // Python, Ruby and C++
    opens: /secure_channel\(|Stub\.new\(|Create(?:Custom)?Channel\(/,
    settings: [
      'grpc.keepalive_time_ms 10000',
      'grpc.keepalive_timeout_ms 5000',
      'grpc.http2.ping_timeout_ms 5000',
      'grpc.http2.max_pings_without_data 0',
      'grpc.http2.bdp_probe 0',
      'grpc.http2.lookahead_bytes 4194304',
      'grpc.min_reconnect_backoff_ms 4000',
      'grpc.max_reconnect_backoff_ms 1000',
    ],
  },
  {
    opens: /grpc\.(?:NewClient|Dial|DialContext)\(/,
    settings: ['Time: 10 * time.Second, Timeout: 5 * time.Second', 'MinConnectTimeout: 4 * time.Second'],
  },
  {
    opens: /newChannelBuilder\w*\(|ChannelBuilder\.for\w+\(/,
    settings: [
      'keepAliveTime(10, TimeUnit.SECONDS)',
      'keepAliveTimeout(5, TimeUnit.SECONDS)',
      'keepAliveWithoutCalls(true)',
    ],
  },
  {
    opens: /(?:Endpoint|Channel)::(?:from_\w+|new|builder)\(|Client::connect\(/,
    settings: [
      'http2_keep_alive_interval(Duration::from_secs(10))',
      'keep_alive_timeout(Duration::from_secs(5))',
      'keep_alive_while_idle(true)',
      'connect_timeout(',
    ],
  },
  {
    opens: /credentials\.create(?:Insecure|Ssl|FromSecureContext)\(/,
    settings: [
      'grpc.keepalive_time_ms 10000',
      'grpc.keepalive_timeout_ms 5000',
      'grpc.use_local_subchannel_pool 1',
      'waitForReady(Date.now() + 4000',
    ],
  },
  // Only a script's options: a command that is typed at a terminal makes one call on a new connection.
  { opens: /connection=\(|^[^#\n]*grpcurl (?:.* )?-d @/m, settings: ['-keepalive-time 5 -connect-timeout 4'] },
];

/** Uses the settings of another file: a page links to the manual's, and a shell script reads connection.sh. */
const REUSES = /writing-a-client\.md#lost-gateways\)[^]*\bOPTIONS\)|"\$\{connection\[@\]\}"/;

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
/** @type {(file: string) => string} */
const read = (file) => fs.readFileSync(path.join(root, file), 'utf8');
/** @type {(text: string) => string} */
const words = (text) => ` ${text.replaceAll('_', '').replaceAll(/\W+/g, ' ').trim()} `;
/** @type {(text: string, settings: readonly string[]) => string[]} */
const missing = (text, settings) => settings.filter((setting) => !words(text).includes(words(setting)));

const files = execFileSync('git', ['ls-files', '--cached', '--others', '--exclude-standard', 'examples', '*.md'], {
  cwd: root,
  encoding: 'utf8',
})
  .split('\n')
  .filter((file) => file !== '' && fs.existsSync(path.join(root, file)));

for (const file of files) {
  const text = read(file);
  if (file !== MANUAL && REUSES.test(text)) continue;
  const required = STUBS.filter(({ opens }) => file === MANUAL || opens.test(text)).flatMap(({ settings }) => settings);
  for (const setting of missing(text, required)) {
    console.error(`${file} lacks the channel setting "${setting}". See ${MANUAL}#lost-gateways.`);
    process.exitCode = 1;
  }
}
