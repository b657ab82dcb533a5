/** MirrorMaker 2 keys that are not valid for a link, and what to use instead. Pure. */

type Answers = readonly (readonly [keys: RegExp, answer: string])[];

const OWN: Answers = [
  [/^clusters$/, 'each link names the other cluster in bootstrap.servers'],
  [/^replication\.policy\./, 'a link has topic.prefix, which is empty where mirrors keep the names of their sources'],
  [
    /^(refresh|sync)\.(topics|groups|topic\.configs|topic\.acls|group\.offsets)\.interval\.seconds$|^emit\.checkpoints\.interval\.seconds$/,
    'a link has refresh.interval.ms for all of these',
  ],
  [
    /^(emit\.checkpoints|sync\.group\.offsets|refresh\.groups)\.enabled$/,
    'a link copies the committed offsets of groups that match "groups"; where that is empty, none',
  ],
  [/^refresh\.topics\.enabled$/, 'new topics that match are always mirrored'],
  [
    /^(offset-syncs|checkpoints|heartbeats|emit\.(heartbeats|offset-syncs)|offset\.lag)\./,
    'mirrors have the offsets of their sources, and "barnabas mirrors list" tells how far they are',
  ],
  [/^replication\.factor$/, 'mirrors get default.replication.factor of the brokers'],
  [
    /^(topic|group|config\.property)\.filter\.class$/,
    'a link has patterns: topics, groups, config.properties, and …exclude of each',
  ],
];

/** Those of Kafka Connect and of clients, which mean something else elsewhere. */
const COMMON: Answers = [
  [
    /^(tasks\.max|((offset|status|config)\.storage|(key|value|header)\.converter|dedicated\.mode|exactly\.once|worker|task|listeners|rest|plugin|producer|admin)(\..*)?|(admin|consumer\.poll)\.timeout\.ms|use\.defaults\.from|group\.id|client\.id|name|connector\.class|metric.*)$/,
    'brokers follow by themselves: no workers, tasks or producers are there to be set up',
  ],
  [/^consumer\./, 'a link has fetch.window.bytes and throttled.rate'],
  [
    /^ssl\.((key|trust)store\.(password|type)|protocol|provider|cipher\.suites|enabled\.protocols|(key|trust)manager\.algorithm)$|^ssl\.key\.password$/,
    'certificates and keys are in PEM files without a password',
  ],
  [
    /^sasl\.jaas\.config$/,
    'a link has sasl.username, and sasl.password.location names a file with the password on every broker',
  ],
];

/** Only for keys that MirrorMaker alone has. */
export const ownMakerAnswer = (key: string): string | undefined => answerIn(OWN, key);

/** Undefined for what is no key in MirrorMaker's file, as far as is known here. */
export const makerAnswer = (key: string): string | undefined => ownMakerAnswer(key) ?? answerIn(COMMON, key);

const answerIn = (answers: Answers, key: string): string | undefined => answers.find(([keys]) => keys.test(key))?.[1];
