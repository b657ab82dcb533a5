import { FakeClusterCli } from '../test-kit/fake-cluster-cli.js';
import { fittedTable, fittingColumns } from './fitted-table.js';

const HEAD = [
  'group',
  'topic',
  'partition',
  'current-offset',
  'log-end-offset',
  'lag',
  'lag-time',
  'consumer-id',
  'host',
];
const ROW = ['billing', 'orders', '0', '12', '14', '2', '1.0s', 'x'.repeat(22), '127.0.0.1'];

test.each([
  [200, HEAD],
  [90, HEAD.filter((title) => title !== 'consumer-id')],
  [75, HEAD.slice(0, 7)],
  [50, ['group', 'topic', 'partition', 'current-offset', 'lag']],
  [10, ['group', 'topic', 'partition', 'lag']],
])('a table that is limited to a width of %d shows the columns %j', (maxWidth, titles) => {
  expect(fittingColumns(HEAD, [ROW], maxWidth).map((column) => HEAD[column])).toEqual(titles);
});

test('a narrow table never omits essential columns, or columns that have no priority', () => {
  const head = ['group', 'consumer-id', 'host', 'depth', 'result'];
  expect(fittingColumns(head, [head], 10, ['consumer-id'])).toEqual([0, 1, 3, 4]);
});

test('on a narrow screen, a table truncates names but never the lag column', () => {
  const [head, [row]] = fittedTable(HEAD, [ROW.with(0, `a${'x'.repeat(60)}z`).with(1, 'y'.repeat(60))], 40);
  expect([head, row]).toEqual([
    ['group', 'topic', 'partition', 'lag'],
    ['axxxx…xxxxz', 'yyyyy…yyyyy', '0', '2'],
  ]);
});

describe('on a terminal', () => {
  let cli: FakeClusterCli;
  beforeEach(() => {
    cli = new FakeClusterCli({ topics: { [`orders-${'x'.repeat(40)}`]: 1 } });
  });
  afterEach(() => cli.close());
  const list = ['topics', 'list'];

  test('a table on a terminal shows the columns that fit, and lists the omitted ones', async () => {
    const environment = { NO_COLOR: '1' };
    const { out, err } = await cli.run(list, { stdoutIsTerminal: true, environment });
    expect(out).toMatch(/^TOPIC +PARTITIONS +REPLICAS\norders/);
    expect(err).toBe('omitted columns TOPIC ID; widen the terminal, or use --json\n');
    expect((await cli.run(list)).out).toMatch(/^TOPIC +PARTITIONS +REPLICAS +TOPIC ID\n/);
  });

  test.each([
    [{}, true],
    [{ NO_COLOR: '' }, true],
    [{ NO_COLOR: '1' }, false],
    [{ TERM: 'dumb' }, false],
  ])('the environment %j enables colours: %s', async (environment, isColoured) => {
    const { out } = await cli.run(list, { stdoutIsTerminal: true, environment });
    expect(out.includes('\u001B[')).toBe(isColoured);
    const described = await cli.run(['topics', 'describe'], { stdoutIsTerminal: true, environment });
    expect(described.out).toContain(isColoured ? '\u001B[1mPARTITION  LEADER  ' : '\nPARTITION  LEADER  ');
    const { err } = await cli.run(['topics', 'describe', 'gone'], { stderrIsTerminal: true, environment });
    expect(err.includes('\u001B[')).toBe(isColoured);
  });
});
